//! Text and JSON output for single sign-on apps.

use std::{collections::BTreeMap, future::ready};

use futures_util::TryStreamExt as _;
use quorid_api::{Account, AccountName, Client, Code, Error, Group, Read};
use quorid_directory::{
    AttributeValue, DirectoryObject, Schema,
    access::OpenTo,
    client::{self, Flow},
    is_api, is_app,
};
use serde::Serialize;

use super::{grants::Grants, keys::fingerprint, secrets::SecretRecord};
use crate::shared::{
    builtin::Names,
    context::Context,
    errors::{CommandFailure, CommandResult},
    record::{self, Fields, SERVICE, by_name},
};

/// Usual names of the attributes that make a service account an app. [`Names`] translates requests and responses.
pub(crate) const REDIRECT_URI: &str = "redirect_uri";
pub(crate) const LOGOUT_URI: &str = "logout_uri";
pub(crate) const LOGOUT_NOTICE_ADDRESS: &str = "logout_notice_address";
pub(crate) const APP_ADDRESS: &str = "app_address";
pub(crate) const APP_NAME: &str = "app_name";
pub(crate) const PUBLIC_CLIENT: &str = "public_client";
pub(crate) const ASKS_CONSENT: &str = "asks_consent";
pub(crate) const ID_TOKEN_LIFETIME: &str = "id_token_lifetime";
pub(crate) const SIGNING_ALGORITHM: &str = "signing_algorithm";
pub(crate) const API_ADDRESS: &str = "api_address";
pub(crate) const API_SCOPE: &str = "api_scope";
pub(crate) const CALLS_API: &str = "calls_api";
pub(crate) const CLAIM: &str = "claim";
pub(crate) const STAFF_CLAIM: &str = "staff_claim";
pub(crate) const GROUP_FILTER: &str = "group_filter";
pub(crate) const SUBJECT: &str = "subject";
pub(crate) const CLIENT_ALIAS: &str = "client_alias";
pub(crate) const CLIENT_KEY: &str = "client_key";
pub(crate) const WORKLOAD: &str = "workload";
pub(crate) const ALLOWS_REGISTRATION: &str = "allows_registration";
pub(crate) const OPEN_TO: &str = "open_to";
pub(crate) const CLIENT_FLOW: &str = "client_flow";
pub(crate) const NEEDS_PKCE: &str = "needs_pkce";
pub(crate) const SAML_ENTITY: &str = "saml_entity";
pub(crate) const SAML_ATTRIBUTE: &str = "saml_attribute";
pub(crate) const SAML_KEY: &str = "saml_key";
/// Name of the group attribute that lists the apps to which the group's members may log in.
pub(crate) const OPENS_APP: &str = "opens_app";
/// Name of the group attribute that lists the scopes and roles of the group's members.
pub(crate) const GRANTS: &str = "grants";

/// Attributes of which each makes a service account usable: as an app, an API or a machine.
pub(crate) const ENABLING: [&str; 3] = [REDIRECT_URI, API_ADDRESS, CALLS_API];

/// The groups that open apps, or grant scopes and roles.
#[derive(Debug)]
pub(crate) struct AppGroups(Vec<Group>);

impl AppGroups {
    /// Finds the groups with access to each app. Reads all groups, because the directory cannot
    /// search groups by app.
    pub(crate) async fn read(context: &Context, read: Read) -> CommandResult<Self> {
        let names = Names::read(&context.client, read).await?;
        let concerns_apps = |group: &Group| {
            let has = |name| !record::values(&group.attributes, name).is_empty();
            ready(has(OPENS_APP) || has(GRANTS))
        };
        let groups = context.client.groups(read).map_ok(|mut group| {
            names.normalize(&mut group.attributes);
            group
        });
        Ok(Self(groups.try_filter(concerns_apps).try_collect().await?))
    }

    pub(crate) fn all(&self) -> impl Iterator<Item = &Group> {
        self.0.iter()
    }

    /// To whom an app is open, with the names of its groups.
    pub(crate) fn open_to(&self, app: &Account) -> OpenTo<String> {
        let names = self
            .groups_of(&app.id)
            .map(|group| group.group_name.clone());
        OpenTo::new(&values(app, OPEN_TO).concat(), names.collect())
    }

    pub(crate) fn groups_of(&self, app_id: &str) -> impl Iterator<Item = &Group> {
        let apps = |attributes| record::values(attributes, OPENS_APP).iter();
        self.0
            .iter()
            .filter(move |group| apps(&group.attributes).any(|id| id == app_id))
    }
}

/// An app, as its service account describes it.
#[derive(Debug, Serialize)]
pub(crate) struct SsoAppCliOutput {
    /// Name of the app, which is a client id.
    pub(crate) name: String,
    id: String,
    pub(crate) display_name: String,
    pub(crate) address: String,
    redirect_uris: Vec<String>,
    logout_uris: Vec<String>,
    logout_notice_address: String,
    /// Whether the app is a public OAuth client, which cannot store a client secret safely.
    public: bool,
    /// Whether users must consent before the app gets their data.
    consent: bool,
    /// Time for which the app's ID tokens are valid, such as `8h`. Empty for the default.
    id_token_lifetime: String,
    /// Name of the algorithm that signs the app's tokens. Empty for the default.
    signing_algorithm: String,
    disabled: bool,
    /// Names of the groups whose members may open the app. Empty if everybody may, or nobody.
    groups: Vec<String>,
    /// Whether everybody may open it.
    everybody: bool,
    /// Its parts: `app`, `agent`, `api`, `machine` and `provider`.
    kinds: Vec<&'static str>,
    /// The flows by which it can get tokens.
    flows: Vec<&'static str>,
    /// Whether its logins need PKCE.
    pkce: bool,
    /// Further client ids.
    client_ids: Vec<String>,
    /// Audience of the tokens, if the service is an API.
    pub(crate) api: String,
    #[serde(flatten)]
    grants: Grants,
    /// Names of the APIs that it calls.
    calls: Vec<String>,
    /// Attributes by the names of their claims.
    claims: BTreeMap<String, String>,
    staff_claims: BTreeMap<String, String>,
    group_filter: Vec<String>,
    /// Attribute that is the claim `sub`. Empty for the default.
    subject: String,
    /// SHA-256 of each client key.
    key_fingerprints: Vec<String>,
    /// Provider and subject of the tokens that replace a client secret.
    workloads: Vec<String>,
    /// Whether clients that register themselves get this app's client id.
    registration: bool,
    /// Entity id of an app that uses SAML.
    saml_entity: String,
    saml_attributes: Vec<String>,
    saml_key: String,
}

impl SsoAppCliOutput {
    /// `apis` has the APIs that the app calls.
    pub(crate) fn new(account: Account, access: &AppGroups, apis: &[Account]) -> Self {
        let grants = Grants::of(&account, access);
        let calls = call_names(&account, apis);
        let [claims, staff_claims] = [CLAIM, STAFF_CLAIM].map(|attribute| {
            let pairs = values(&account, attribute).iter();
            let pairs = pairs.filter_map(|it| it.split_once('='));
            pairs
                .map(|(name, source)| (name.to_owned(), source.to_owned()))
                .collect()
        });
        let open_to = access.open_to(&account);
        let service = to_service(&account);
        let mut attributes = by_name(account.attributes);
        let mut all = |name: &str| attributes.remove(name).unwrap_or_default();
        let mut first = |name: &str| all(name).into_iter().next().unwrap_or_default();
        Self {
            name: account.login_name,
            id: account.id,
            display_name: first(APP_NAME),
            address: first(APP_ADDRESS),
            logout_notice_address: first(LOGOUT_NOTICE_ADDRESS),
            public: first(PUBLIC_CLIENT) == "true",
            consent: first(ASKS_CONSENT) == "true",
            id_token_lifetime: first(ID_TOKEN_LIFETIME),
            signing_algorithm: first(SIGNING_ALGORITHM),
            disabled: first("disabled") == "true",
            api: first(API_ADDRESS),
            subject: first(SUBJECT),
            registration: first(ALLOWS_REGISTRATION) == "true",
            saml_entity: first(SAML_ENTITY),
            saml_key: first(SAML_KEY),
            saml_attributes: all(SAML_ATTRIBUTE),
            client_ids: all(CLIENT_ALIAS),
            group_filter: all(GROUP_FILTER),
            key_fingerprints: all(CLIENT_KEY).iter().map(|it| fingerprint(it)).collect(),
            workloads: all(WORKLOAD),
            redirect_uris: all(REDIRECT_URI),
            logout_uris: all(LOGOUT_URI),
            groups: open_to.groups().to_vec(),
            everybody: open_to == OpenTo::Everybody && (is_app(&service) || is_api(&service)),
            kinds: client::kinds(&service).collect(),
            flows: client::flows(&service).map(Flow::as_str).collect(),
            pkce: client::needs_pkce(&service),
            grants,
            calls,
            claims,
            staff_claims,
        }
    }

    /// Describes who may open the app.
    pub(crate) fn open_to(&self) -> String {
        if self.redirect_uris.is_empty() && self.api.is_empty() {
            return "nobody: a machine".to_owned();
        }
        let needs_scope = self.redirect_uris.is_empty() && !self.grants.api_scopes.is_empty();
        open_to(self.everybody, &self.groups, needs_scope)
    }

    pub(crate) fn rows(&self, secrets: &[SecretRecord]) -> Fields {
        let yes = |flag| if flag { "yes" } else { "" };
        let mut rows = Fields::default();
        rows.push("id", &self.id);
        rows.push("client id", &self.name);
        rows.all("client id", &self.client_ids);
        rows.push("SAML entity id", &self.saml_entity);
        rows.all("SAML attribute", &self.saml_attributes);
        rows.push("SAML key", &self.saml_key);
        rows.push("display name", &self.display_name);
        rows.push("address", &self.address);
        rows.all("redirect URI", &self.redirect_uris);
        rows.all("logout URI", &self.logout_uris);
        rows.push("logout notice", &self.logout_notice_address);
        rows.push("open to", &self.open_to());
        rows.push("kind", &self.kinds.join(", "));
        rows.push("flows", &self.flows.join(", "));
        rows.push("needs PKCE", yes(self.pkce));
        rows.push("API audience", &self.api);
        self.grants.add_rows(&mut rows);
        rows.all("calls API", &self.calls);
        for (title, claims) in [("claim", &self.claims), ("staff claim", &self.staff_claims)] {
            for (name, attribute) in claims {
                rows.push(title, &format!("{name}={attribute}"));
            }
        }
        rows.all("group filter", &self.group_filter);
        rows.push("subject", &self.subject);
        rows.push("public client", yes(self.public));
        rows.push("asks consent", yes(self.consent));
        rows.push("registration", yes(self.registration));
        rows.push("ID token lifetime", &self.id_token_lifetime);
        rows.push("signing algorithm", &self.signing_algorithm);
        rows.push("disabled", yes(self.disabled));
        for key in &self.key_fingerprints {
            rows.push("client key", &format!("SHA-256 {key}"));
        }
        rows.all("workload", &self.workloads);
        for secret in secrets {
            rows.push("client secret", &secret.to_text());
        }
        rows
    }
}

/// Describes who may open an app with these groups.
pub(crate) fn open_to(everybody: bool, groups: &[String], needs_scope: bool) -> String {
    match groups {
        [] if !everybody => "nobody: it has no group".to_owned(),
        [] if needs_scope => "everybody with a scope".to_owned(),
        [] => "everybody".to_owned(),
        groups => groups.join(", "),
    }
}

/// Finds an app, an API or a machine by its name. Fails for other accounts.
pub(crate) async fn find(name: &str, read: Read, context: &Context) -> CommandResult<Account> {
    let mut account = context
        .client
        .get_account(&AccountName::meant_by(name), read)
        .await?;
    Names::read(&context.client, read)
        .await?
        .normalize(&mut account.attributes);
    if is_client(&account) {
        Ok(account)
    } else {
        let name = &account.login_name;
        let failure = CommandFailure::usage(format!(
            "`{name}` is not an app: it has no redirect URI, is no API, and calls none"
        ));
        Err(failure.hint("quorid app list"))
    }
}

/// Reads an account, with the usual names of attributes. `None` if it does not exist.
pub(crate) async fn get(
    name: &AccountName,
    read: Read,
    names: &Names,
    client: &Client,
) -> Result<Option<Account>, Error> {
    match client.get_account(name, read).await {
        Ok(mut account) => {
            names.normalize(&mut account.attributes);
            Ok(Some(account))
        }
        Err(Error::Rejected(why)) if why.code == Code::NotFound => Ok(None),
        Err(error) => Err(error),
    }
}

/// Reads the APIs that an app calls, without deleted ones.
pub(crate) async fn called_apis(
    app: &Account,
    read: Read,
    names: &Names,
    client: &Client,
) -> Result<Vec<Account>, Error> {
    let mut apis = Vec::new();
    for id in values(app, CALLS_API) {
        apis.extend(get(&AccountName::meant_by(id), read, names, client).await?);
    }
    Ok(apis)
}

/// Names of the APIs that an app calls. One that is not among `apis`, such as a deleted one, stays an id.
pub(crate) fn call_names(app: &Account, apis: &[Account]) -> Vec<String> {
    let name = |id: &String| {
        let api = apis.iter().find(|api| api.id == *id);
        api.map_or(id, |api| &api.login_name).clone()
    };
    values(app, CALLS_API).iter().map(name).collect()
}

/// The client id to give to an app: its first alias, or its name.
pub(crate) fn client_id(app: &Account) -> &str {
    values(app, CLIENT_ALIAS).first().unwrap_or(&app.login_name)
}

/// Whether an account is an app, an API or a machine.
pub(crate) fn is_client(account: &Account) -> bool {
    account.kind == SERVICE && ENABLING.iter().any(|it| !values(account, it).is_empty())
}

/// The built-in attributes of an account, in the form that the rules of the directory take.
pub(crate) fn to_service(account: &Account) -> DirectoryObject {
    let attributes = account.attributes.iter().filter_map(|attribute| {
        let row = Schema::builtin().by_usual_name(&attribute.name)?;
        Some((
            row.number,
            attribute
                .values
                .iter()
                .cloned()
                .map(AttributeValue::Text)
                .collect(),
        ))
    });
    DirectoryObject::draft_service(attributes.collect())
}

/// Values of an attribute of an account.
pub(crate) fn values<'a>(account: &'a Account, attribute: &str) -> &'a [String] {
    record::values(&account.attributes, attribute)
}

/// Refers to an account by its id, so that API calls still find it if it is renamed meanwhile.
pub(crate) fn account_name(account: &Account) -> AccountName {
    AccountName::meant_by(&account.id)
}
