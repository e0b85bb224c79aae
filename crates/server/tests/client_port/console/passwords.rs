//! Tests of the rules for new passwords in all interfaces of a server, and of the forms that set a
//! password.

use ldap3_proto::proto::{
    LdapAddRequest, LdapModify, LdapModifyRequest, LdapModifyType, LdapOp,
    LdapPasswordModifyRequest, LdapResultCode,
};
use quorid_api::proto::{
    Account, CreateAccountRequest, GetAccountRequest, UpdateAccountRequest,
    groups_client::GroupsClient,
};
use quorid_runtime::access::AccessMode;
use serde_json::json;
use tonic::Status;

use super::{OWN, create_ana, header, hidden, links, log_in, status};
use crate::{
    ldap::client::{LdapTestClient, attribute},
    permissions::{group, join},
    scim::ScimTestClient,
    support::{TestServer, accounts, refusal},
};

const WEAK: &str = "many-words-of-OLGA";

async fn create(server: &TestServer, username: &str, password: &str) -> Result<Account, Status> {
    let request = CreateAccountRequest {
        account: Some(Account {
            login_name: username.to_owned(),
            real_name: "Somebody".to_owned(),
            ..Account::default()
        }),
        password: password.to_owned(),
        ..CreateAccountRequest::default()
    };
    let mut client = accounts(&server.connect_as_admin().await);
    Ok(client.create_account(request).await?.into_inner())
}

/// Makes ana an admin, and returns the cookie of her session.
async fn ana_as_admin(server: &TestServer) -> String {
    create_ana(server).await;
    let mut groups = GroupsClient::new(server.connect_as_admin().await);
    let created = groups.create_group(group("operators", Some("operator")));
    created.await.expect("created");
    let joined = groups.change_members(join("operators", "ana"));
    joined.await.expect("joined");
    log_in(server, "sesame").await.expect("logged in")
}

#[tokio::test(flavor = "multi_thread")]
async fn no_interface_stores_a_password_with_a_name() {
    let server = TestServer::start(AccessMode::Closed).await;
    let olga = create(&server, "olga", "warm banana bread")
        .await
        .expect("created");
    create(&server, "ana", "").await.expect("created");
    assert_eq!(
        refusal(create(&server, "many", WEAK).await).1,
        "WEAK_PASSWORD"
    );

    let mut client = accounts(&server.connect_as_admin().await);
    for (name, username, full_name) in [
        ("olga", "", ""),
        ("ana", "", WEAK),
        ("ana", "of-olga", "Ana"),
    ] {
        let change = UpdateAccountRequest {
            account: Some(Account {
                name: format!("accounts/login:{name}"),
                login_name: username.to_owned(),
                real_name: full_name.to_owned(),
                ..Account::default()
            }),
            new_password: WEAK.to_owned(),
            ..UpdateAccountRequest::default()
        };
        assert_eq!(
            refusal(client.update_account(change).await).1,
            "WEAK_PASSWORD"
        );
    }

    let mut ldap = LdapTestClient::admin(&server).await;
    let dn = |name| format!("uid={name},ou=people,dc=example,dc=org");
    let password = attribute(("userPassword", WEAK));
    let extended = LdapPasswordModifyRequest {
        user_identity: Some(dn("olga")),
        old_password: None,
        new_password: Some(WEAK.to_owned()),
    };
    for request in [
        LdapOp::AddRequest(LdapAddRequest {
            dn: dn("words"),
            attributes: vec![attribute(("cn", "Words")), password.clone()],
        }),
        LdapOp::ModifyRequest(LdapModifyRequest {
            dn: dn("olga"),
            changes: vec![LdapModify {
                operation: LdapModifyType::Replace,
                modification: password,
            }],
        }),
        LdapOp::ExtendedRequest(extended.into()),
    ] {
        let result = ldap.ask(request).await;
        assert_eq!(result.code, LdapResultCode::ConstraintViolation);
        assert!(result.message.contains("username"), "{result:?}");
    }

    let mut scim = ScimTestClient::admin(std::slice::from_ref(&server));
    let own = format!("/Users/{}", olga.id);
    let rejected = scim
        .ask("PUT", &own, json!({"userName": "olga", "password": WEAK}))
        .await;
    assert_eq!(rejected.status, 400, "{rejected:?}");
    // Provisioning goes on without the password, for a leaver and for a new user.
    let leaver = json!({"userName": "olga", "password": WEAK, "active": false});
    assert_eq!(scim.ask("PUT", &own, leaver).await.body["active"], false);
    let created = scim
        .ask(
            "POST",
            "/Users",
            json!({"userName": "word", "password": WEAK}),
        )
        .await;
    assert!(
        created.headers["warning"].contains("username"),
        "{created:?}"
    );
    let request = GetAccountRequest {
        name: "accounts/login:word".to_owned(),
        ..GetAccountRequest::default()
    };
    let word = client.get_account(request).await.expect("created");
    assert!(!word.into_inner().has_password);
}

#[tokio::test(flavor = "multi_thread")]
async fn scim_creates_no_user_without_their_password_in_an_open_directory() {
    let server = TestServer::start(AccessMode::Open).await;
    let mut scim = ScimTestClient::admin(std::slice::from_ref(&server));
    for (password, status) in [(WEAK, 400), ("warm banana bread", 201)] {
        let user = json!({"userName": "olga", "password": password});
        let answer = scim.ask("POST", "/Users", user).await;
        assert_eq!(answer.status, status, "{answer:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn every_page_refuses_a_password_with_the_username() {
    let server = TestServer::start(AccessMode::Closed).await;
    create_ana(&server).await;
    let mut pages = vec![links::set(&server, &links::link(&server, false).await, "ANA").await];
    let cookie = log_in(&server, "sesame").await.expect("logged in");
    let page = server.get_with("/console", &[&cookie]).await;
    let form = format!(
        "seal={}&password=sesame&new-password=Ana",
        hidden(&page, "seal")
    );
    pages.push(
        server
            .post("/console/password", &[&cookie, OWN], &form)
            .await,
    );

    let server = TestServer::start(AccessMode::Closed).await;
    let cookie = ana_as_admin(&server).await;
    let olga = create(&server, "olga", "banana bread")
        .await
        .expect("created");
    let page = server.get_with("/console", &[&cookie]).await;
    let (seal, of_olga) = (
        hidden(&page, "seal"),
        format!("accounts/{}/password", olga.id),
    );
    pages.push(links::set(&server, &links::link(&server, false).await, "ANA").await);
    for (path, form) in [
        ("password", "password=sesame&new-password=Ana".to_owned()),
        (&of_olga, format!("new-password={WEAK}")),
        (
            "accounts/new",
            format!("a-login_name=words&a-real_name=W&new-password={WEAK}"),
        ),
    ] {
        let (path, form) = (format!("/console/{path}"), format!("seal={seal}&{form}"));
        pages.push(server.post(&path, &[&cookie, OWN], &form).await);
    }
    for page in pages {
        assert!(page.contains("password contains the"), "{page}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn short_and_predictable_passwords_are_rejected_by_default() {
    let server = TestServer::start_changed(AccessMode::Closed, |settings| {
        settings.password.length_min = None;
    })
    .await;
    for password in ["fourteen signs", "passwordpassword", "quorid-2026-01-01"] {
        let rejected = refusal(create(&server, "ana", password).await);
        assert_eq!(rejected.1, "WEAK_PASSWORD", "{password}");
    }
    create(&server, "ana", "fifteen letters")
        .await
        .expect("created");
}

#[tokio::test(flavor = "multi_thread")]
async fn password_managers_find_and_understand_the_forms_for_new_passwords() {
    let server = TestServer::start_changed(AccessMode::Closed, |settings| {
        settings.password.length_min = Some(5);
    })
    .await;
    let cookie = ana_as_admin(&server).await;
    let olga = create(&server, "olga", "").await.expect("created");
    let redirect = server.get("/.well-known/change-password").await;
    assert_eq!(
        (status(&redirect), header(&redirect, "location")),
        ("303", "/console/password")
    );

    for (path, username) in [
        ("/console/password".to_owned(), "ana"),
        (format!("/console/accounts/{}/password", olga.id), "olga"),
        ("/console/accounts/new".to_owned(), ""),
        (links::link(&server, false).await, "ana"),
    ] {
        let page = server.get_with(&path, &[&cookie]).await;
        let form = page
            .split("<form ")
            .find(|form| form.contains("name=\"new-password\""));
        let inputs: Vec<_> = form.expect("a form").split("<input ").collect();
        let with = |text: &str| {
            inputs
                .iter()
                .filter(|input| input.contains(text))
                .collect::<Vec<_>>()
        };
        let names = with("autocomplete=\"username\"");
        let value = format!("value=\"{username}\"");
        assert!(names.len() == 1 && names[0].contains(&value), "{page}");
        let rules = "minlength=\"5\" passwordrules=\"minlength: 5; allowed: unicode;\"";
        assert!(!with(rules).is_empty(), "{page}");
        assert_eq!(with("autocomplete=\"new-password\""), with(rules));
    }
}
