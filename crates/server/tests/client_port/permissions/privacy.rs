//! Tests of the setting `visible_attributes`: what each caller sees of another user, on every
//! interface.

use ldap3_proto::{
    control::LdapControl,
    proto::{LdapOp, LdapSearchScope},
};
use quorid_api::proto::{
    AccountKinds, AddAttributeRequest, AttributeDefinition, ChangeMembersRequest,
    ChangeSettingsRequest, CreatePasswordLinkRequest, DeleteGroupRequest, GetAccountRequest,
    GetGroupRequest, GetSettingsRequest, ListAccountsRequest, ListGroupsRequest,
    ListMembersRequest, RaiseLevelRequest, SettingChange, groups_client::GroupsClient,
    schema_client::SchemaClient, tokens_client::TokensClient,
};
use quorid_directory::{FeatureLevel, VisibleAttributes};
use quorid_runtime::access::AccessMode;
use tonic::transport::Channel;

use super::{group, join, new_user};
use crate::{
    changes::set,
    console::log_in_as,
    ldap::client::{LdapTestClient, search},
    scim::{ScimTestClient, filtered},
    support::{LDAP_BASE, TestServer, accounts, cluster, metadata, refusal, with_login},
};

const SSH_KEY: &str =
    "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIOMqqnkVzrm0SdG6UOoqKLsabgH5C9okWi0dh2l9GKJl";

/// The attributes of the user otto: the categories that show one, its name, its value, and the
/// interfaces that have it (`g` gRPC, `l` LDAP, `s` SCIM, `c` console).
const ATTRIBUTES: &[(&str, &str, &str, &str)] = &[
    ("mail", "mail", "otto@private.example", "glsc"),
    ("phone", "phone", "+15550100177", "glsc"),
    ("title", "title", "Treasurer", "glsc"),
    ("department", "department", "Payroll", "glsc"),
    ("description", "description", "Sabbatical", "glsc"),
    ("locale", "locale", "mi-NZ", "glsc"),
    ("zone", "zone", "Pacific/Auckland", "glsc"),
    ("ssh_public_key", "ssh_public_key", SSH_KEY, "glsc"),
    ("posix", "shell", "/bin/tcsh", "glsc"),
    ("state ssh_public_key posix", "expires", "2091-06-15", "gsc"),
    ("custom", "badge", "Marigold", "glsc"),
];

/// Searches that find otto only if the caller may see the data: its categories, the interface, and
/// the filter.
const SEARCHES: &[(&str, char, &str)] = &[
    ("mail", 'g', "mail=otto@private.example"),
    ("mail", 'g', "mail=otto@*"),
    ("title", 'g', "title=Treasurer"),
    ("phone", 'g', "phone=*"),
    ("mail", 'l', "(mail=otto@private.example)"),
    ("mail", 'l', "(mail=*private*)"),
    ("title", 'l', "(&(uid=otto)(title=Tre*))"),
    (
        "groups",
        'l',
        "(memberOf=cn=union,ou=groups,dc=example,dc=org)",
    ),
    (
        "state ssh_public_key posix",
        'l',
        "(&(uid=otto)(!(nsAccountLock=TRUE)))",
    ),
    (
        "state ssh_public_key posix",
        's',
        "userName eq \"otto\" and active eq true",
    ),
    ("mail", 's', "emails.value eq \"otto@private.example\""),
    ("title", 's', "title sw \"Tre\""),
    ("mail", 'c', "accounts?q=private"),
    ("department", 'c', "accounts?department=Payroll"),
    ("groups", 'c', "accounts?group=union"),
];

/// Callers that see everything, whatever the setting says: accounts with a role, a service, and
/// otto.
const UNRESTRICTED: [&str; 6] = [
    "opal:secret",
    "mona:secret",
    "hedy:secret",
    "rita:secret",
    "gitea:secret",
    "otto:secret",
];
/// The only caller without a role who is another user.
const XENA: &str = "xena:secret";

pub(crate) async fn set_visible_attributes(admin: &Channel, categories: &str) {
    let categories: VisibleAttributes = categories.parse().expect("categories");
    let request = ChangeSettingsRequest {
        changes: vec![SettingChange {
            name: "visible_attributes".to_owned(),
            value: Some(categories.0),
        }],
        request_id: String::new(),
    };
    cluster(admin)
        .change_settings(request)
        .await
        .expect("changed");
}

/// Creates the callers and otto's attributes. Otto is in the group `union`, which is a member of
/// xena's group `chess`. Returns the ids of otto and of `chess`.
async fn fill(admin: &Channel) -> [String; 2] {
    let (mut users, mut groups) = (accounts(admin), GroupsClient::new(admin.clone()));
    let mut otto = String::new();
    for name in ["opal", "mona", "hedy", "rita", "xena", "gitea", "otto"] {
        let mut request = new_user(name, "secret");
        if let Some(account) = request.account.as_mut().filter(|_| name == "gitea") {
            account.kind = "service".to_owned();
            account.real_name.clear();
        }
        otto = users
            .create_account(request)
            .await
            .expect("made")
            .into_inner()
            .id;
    }
    let mut chess = String::new();
    for (name, role, member) in [
        ("operators", Some("operator"), "opal"),
        ("managers", Some("user_manager"), "mona"),
        ("desk", Some("help_desk"), "hedy"),
        ("readers", Some("reader"), "rita"),
        ("union", None, "otto"),
        ("chess", None, "xena"),
    ] {
        chess = groups
            .create_group(group(name, role))
            .await
            .expect("made")
            .into_inner()
            .id;
        groups
            .change_members(join(name, member))
            .await
            .expect("joined");
    }
    let nested = ChangeMembersRequest {
        add: vec!["groups/name:union".to_owned()],
        ..join("chess", "")
    };
    groups.change_members(nested).await.expect("joined");
    let badge = AddAttributeRequest {
        attribute: Some(AttributeDefinition {
            name: "badge".to_owned(),
            kinds: vec!["account".to_owned()],
            syntax: "line".to_owned(),
            ..AttributeDefinition::default()
        }),
        ..AddAttributeRequest::default()
    };
    SchemaClient::new(admin.clone())
        .add_attribute(badge)
        .await
        .expect("added");
    for (_, attribute, value, _) in ATTRIBUTES {
        set(admin, "otto", attribute, value).await;
    }
    [otto, chess]
}

/// One caller's connections to all interfaces. They stay open while the setting changes.
struct AllInterfacesTestClient<'s> {
    server: &'s TestServer,
    login: &'static str,
    grpc: Channel,
    ldap: LdapTestClient,
    scim: ScimTestClient<'s>,
    /// Cookie of the session in the web console. `None` for a service.
    cookie: Option<String>,
}

impl<'s> AllInterfacesTestClient<'s> {
    async fn log_in(servers: &'s [TestServer; 1], login: &'static str) -> Self {
        let [server] = servers;
        let (name, password) = login.split_once(':').expect("a login");
        let mut ldap = LdapTestClient::stranger(server).await;
        ldap.bind(&format!("uid={name},{LDAP_BASE}"), password)
            .await;
        Self {
            server,
            login,
            grpc: server.connect_without_certificate().await,
            ldap,
            scim: ScimTestClient::new(servers, Some(login)),
            cookie: match name {
                "gitea" => None,
                _ => Some(log_in_as(server, name, password).await.expect("logged in")),
            },
        }
    }

    async fn page(&self, path: &str) -> String {
        let cookie = self.cookie.as_deref().expect("a session");
        self.server
            .get_with(&format!("/console/{path}"), &[cookie])
            .await
    }

    /// The answers of an interface to all requests that show otto or groups.
    async fn read_everything(&mut self, interface: char, [otto, chess]: &[String; 2]) -> String {
        match interface {
            'g' => self.read_by_grpc().await,
            'l' => {
                let entries = self.ldap.search(LDAP_BASE, "(objectClass=*)").await.entries;
                let attributes = entries.iter().flat_map(|entry| &entry.attributes);
                let values = attributes
                    .flat_map(|attribute| &attribute.vals)
                    .map(|value| String::from_utf8_lossy(value));
                values.collect::<Vec<_>>().join(" ")
            }
            's' => {
                let mut text = String::new();
                for path in [
                    "/Users",
                    &format!("/Users/{otto}"),
                    "/Groups",
                    &format!("/Groups/{chess}"),
                ] {
                    text += &self.scim.get(path).await.body.to_string();
                }
                text
            }
            _ => {
                let mut text = String::new();
                for path in [
                    "accounts",
                    "accounts?sort=mail",
                    &format!("accounts/{otto}"),
                    "groups",
                    &format!("groups/{chess}"),
                    "suggestions?kind=members&q=uni",
                    "suggestions?kind=departments&q=P",
                ] {
                    text += &self.page(path).await;
                }
                text
            }
        }
    }

    async fn read_by_grpc(&self) -> String {
        let (mut users, mut groups) = (accounts(&self.grpc), GroupsClient::new(self.grpc.clone()));
        let otto = GetAccountRequest {
            name: "accounts/login:otto".to_owned(),
            with_groups: true,
            read: None,
        };
        let otto = users
            .get_account(with_login(self.login, otto))
            .await
            .expect("read");
        let all = users
            .list_accounts(with_login(self.login, ListAccountsRequest::default()))
            .await
            .expect("read");
        let listed = groups
            .list_groups(with_login(self.login, ListGroupsRequest::default()))
            .await
            .expect("read");
        let members = ListMembersRequest {
            name: "groups/name:chess".to_owned(),
            ..ListMembersRequest::default()
        };
        let members = groups
            .list_members(with_login(self.login, members))
            .await
            .expect("read");
        let union = GetGroupRequest {
            name: "groups/name:union".to_owned(),
            ..GetGroupRequest::default()
        };
        let union = groups.get_group(with_login(self.login, union)).await.ok();
        format!("{otto:?} {all:?} {listed:?} {members:?} {union:?}")
    }

    async fn finds_otto(&mut self, interface: char, filter: &str) -> bool {
        match interface {
            'g' => {
                let request = ListAccountsRequest {
                    filter: filter.to_owned(),
                    ..ListAccountsRequest::default()
                };
                let found = accounts(&self.grpc)
                    .list_accounts(with_login(self.login, request))
                    .await;
                if let Err(status) = &found
                    && status.message().contains("visible_attributes")
                {
                    return false;
                }
                found
                    .expect("read")
                    .into_inner()
                    .accounts
                    .iter()
                    .any(|account| account.login_name == "otto")
            }
            'l' => self.ldap.found(filter).await.contains("otto"),
            's' => self.scim.get(&filtered("/Users", filter)).await.body["totalResults"] == 1,
            _ => self
                .page(filter)
                .await
                .split_once("<tbody")
                .is_some_and(|(_, rows)| rows.contains(">otto<")),
        }
    }

    /// Checks that each interface shows and finds exactly the data whose category `is_visible`
    /// accepts.
    async fn check(&mut self, setting: &str, ids: &[String; 2], is_visible: impl Fn(&str) -> bool) {
        let interfaces = if self.cookie.is_some() { "glsc" } else { "gls" };
        for interface in interfaces.chars() {
            let case = format!("{} on interface {interface} with {setting}", self.login);
            let text = self.read_everything(interface, ids).await;
            assert!(
                text.contains("otto") && text.contains("chess"),
                "{case}: {text}"
            );
            assert_eq!(
                text.contains("union"),
                is_visible("groups"),
                "groups: {case}: {text}"
            );
            for (categories, attribute, value, interfaces) in ATTRIBUTES {
                let expected =
                    interfaces.contains(interface) && categories.split(' ').any(&is_visible);
                assert_eq!(
                    text.contains(value),
                    expected,
                    "{attribute}: {case}: {text}"
                );
            }
            for (categories, _, filter) in SEARCHES.iter().filter(|search| search.1 == interface) {
                assert_eq!(
                    self.finds_otto(interface, filter).await,
                    categories.split(' ').any(&is_visible),
                    "{filter}: {case}"
                );
            }
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_user_without_a_role_sees_only_the_categories_of_the_setting() {
    let servers = [TestServer::start(AccessMode::Closed).await];
    let admin = servers[0].connect_as_admin().await;
    let ids = fill(&admin).await;
    let mut xena = AllInterfacesTestClient::log_in(&servers, XENA).await;
    xena.check("the default", &ids, |_| false).await;

    let categories = ATTRIBUTES
        .iter()
        .filter_map(|attribute| attribute.0.split(' ').next());
    for setting in categories.chain(["groups", "all", "none"]) {
        set_visible_attributes(&admin, setting).await;
        xena.check(setting, &ids, |category| {
            [category, "all"].contains(&setting)
        })
        .await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn staff_services_and_the_user_itself_are_not_restricted() {
    let servers = [TestServer::start(AccessMode::Closed).await];
    let ids = fill(&servers[0].connect_as_admin().await).await;
    for login in UNRESTRICTED {
        let mut client = AllInterfacesTestClient::log_in(&servers, login).await;
        client.check("the default", &ids, |_| true).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_existing_directory_keeps_its_behaviour_until_an_admin_changes_it() {
    let server = TestServer::start_at_level(FeatureLevel(11)).await;
    fill(&server.connect_as_admin().await).await;
    let server = server.upgraded().await;
    let (admin, stranger) = (
        server.connect_as_admin().await,
        server.connect_without_certificate().await,
    );
    let sees_email = async || {
        let otto = GetAccountRequest {
            name: "accounts/login:otto".to_owned(),
            ..GetAccountRequest::default()
        };
        let otto = accounts(&stranger)
            .get_account(with_login(XENA, otto))
            .await;
        otto.expect("read")
            .into_inner()
            .attributes
            .iter()
            .any(|attribute| attribute.name == "mail")
    };
    assert!(sees_email().await);

    cluster(&admin)
        .raise_level(RaiseLevelRequest::default())
        .await
        .expect("raised");
    assert!(sees_email().await);
    let settings = cluster(&admin)
        .get_settings(GetSettingsRequest {})
        .await
        .expect("read")
        .into_inner()
        .settings;
    let value = |name| {
        let found = settings.iter().find(|setting| setting.name == name);
        found.map(|setting| setting.value)
    };
    assert_eq!(
        (value("log_archive"), value("confirmations")),
        (Some(1), None)
    );

    set_visible_attributes(&admin, "none").await;
    assert!(!sees_email().await);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_refusal_does_not_tell_a_user_who_has_a_role() {
    let server = TestServer::start(AccessMode::Closed).await;
    fill(&server.connect_as_admin().await).await;
    let mut tokens = TokensClient::new(server.connect_without_certificate().await);
    for name in ["otto", "opal"] {
        let request = CreatePasswordLinkRequest {
            account: format!("accounts/login:{name}"),
            ..CreatePasswordLinkRequest::default()
        };
        let refused = tokens.create_password_link(with_login(XENA, request)).await;
        assert_eq!(
            metadata(refused.map(drop))["role"],
            "user_manager",
            "{name}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_hidden_group_gets_the_answers_of_one_that_does_not_exist() {
    let server = TestServer::start(AccessMode::Closed).await;
    fill(&server.connect_as_admin().await).await;
    let mut groups = GroupsClient::new(server.connect_without_certificate().await);
    let mut answers = Vec::new();
    for group_name in ["union", "nowhere"] {
        let name = format!("groups/name:{group_name}");
        let get = GetGroupRequest {
            name: name.clone(),
            ..GetGroupRequest::default()
        };
        let members = ListMembersRequest {
            name: name.clone(),
            ..ListMembersRequest::default()
        };
        let delete = DeleteGroupRequest {
            name,
            ..DeleteGroupRequest::default()
        };
        answers.push([
            refusal(groups.get_group(with_login(XENA, get)).await),
            refusal(groups.list_members(with_login(XENA, members)).await),
            refusal(groups.delete_group(with_login(XENA, delete)).await),
            refusal(
                groups
                    .change_members(with_login(XENA, join(group_name, "xena")))
                    .await,
            ),
            refusal(
                groups
                    .create_group(with_login(XENA, group(group_name, None)))
                    .await,
            ),
        ]);
    }
    assert_eq!(answers[0], answers[1]);
}

#[tokio::test(flavor = "multi_thread")]
async fn searches_and_their_pages_do_not_reveal_that_a_user_is_in_hidden_groups() {
    let servers = [TestServer::start(AccessMode::Closed).await];
    fill(&servers[0].connect_as_admin().await).await;
    let AllInterfacesTestClient {
        mut ldap, mut scim, ..
    } = AllInterfacesTestClient::log_in(&servers, XENA).await;
    let union = ScimTestClient::admin(&servers)
        .get(&filtered("/Groups", "displayName eq \"union\""))
        .await;
    let by_id = format!("groups.value eq {}", union.body["Resources"][0]["id"]);
    assert_eq!(
        scim.get(&filtered("/Users", &by_id)).await.body["totalResults"],
        0
    );
    assert!(!ldap.found("(memberOf=*)").await.contains("opal"));

    // The account opal is only in a hidden group, and gitea is in none.
    let mut has_next_page = Vec::new();
    for member in ["uid=opal,ou=people", "uid=gitea,ou=services"] {
        let filter = format!("(|(uid=xena)(member={member},{LDAP_BASE}))");
        let request =
            LdapOp::SearchRequest(search(LDAP_BASE, LdapSearchScope::Subtree, &filter, &[]));
        let page = LdapControl::SimplePagedResults {
            size: 1,
            cookie: Vec::new(),
        };
        let answer = ldap.ask_with(request, vec![page]).await;
        has_next_page.push(answer.cookie.is_some_and(|cookie| !cookie.is_empty()));
    }
    assert_eq!(has_next_page[0], has_next_page[1]);
}

/// Returns the usernames on all pages of xena's search, or `needs` and the setting that the error
/// asks for.
async fn search_as_xena(channel: &Channel, kinds: AccountKinds, filter: &str) -> String {
    let mut request = ListAccountsRequest {
        filter: filter.to_owned(),
        kinds: kinds.into(),
        page_size: 1,
        ..ListAccountsRequest::default()
    };
    let mut names = Vec::new();
    loop {
        let page = accounts(channel)
            .list_accounts(with_login(XENA, request.clone()))
            .await;
        let Ok(page) = page else {
            return format!("needs {}", metadata(page)["visible_attributes"]);
        };
        let page = page.into_inner();
        names.extend(page.accounts.into_iter().map(|account| account.login_name));
        if page.next_page_token.is_empty() {
            names.sort();
            return names.join(" ");
        }
        request.page_token = page.next_page_token;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_search_that_needs_a_hidden_attribute_fails_instead_of_finding_nothing() {
    use AccountKinds::{Persons, Services, Unspecified as All};

    let server = TestServer::start(AccessMode::Closed).await;
    let admin = server.connect_as_admin().await;
    fill(&admin).await;
    set(&admin, "xena", "mail", "xena@example.org").await;
    set(&admin, "gitea", "mail", "git@example.org").await;
    let channel = server.connect_without_certificate().await;
    for (kinds, filter, expected) in [
        (All, "mail=otto@private.example", "needs mail"),
        (All, "mail=nobody@private.example", "needs mail"),
        (Persons, "not mail=*", "needs mail"),
        (Persons, "not (mail=* or login_name=rita)", "needs mail"),
        (All, "login_name=otto and shell=*", "needs posix"),
        (All, "title=Tre* or badge=M*", "needs title,custom"),
        (All, "mail=xena@example.org", "xena"),
        (All, "mail=git@example.org", "gitea"),
        (All, "mail=*", "gitea xena"),
        (All, "login_name=xena and title=*", ""),
        (All, "login_name=ot* or mail=ot*", "otto"),
        (All, "login_name=zz* or mail=zz*", ""),
        (Services, "mail=otto@private.example", ""),
        (All, "redirect_uri=* and disabled=true", ""),
        (All, "employee_number=7", ""),
    ] {
        assert_eq!(
            search_as_xena(&channel, kinds, filter).await,
            expected,
            "{filter}"
        );
    }
}
