//! Tests of the rules for new passwords in all interfaces of a server, and of the forms that set a password.

use ldap3_proto::proto::{LdapModifyType, LdapResultCode};
use quorid_api::proto::{
    Account, CreateAccountRequest, UpdateAccountRequest, groups_client::GroupsClient,
};
use quorid_server::access::AnonymousAccessMode;
use serde_json::json;
use tonic::Status;

use super::{OWN, create_ana, header, hidden, links, log_in, status};
use crate::{
    ldap::client::LdapTestClient,
    rights::{group, join},
    scim::ScimTestClient,
    support::{TestServer, accounts, refusal},
};

async fn create(server: &TestServer, login_name: &str, password: &str) -> Result<Account, Status> {
    let request = CreateAccountRequest {
        account: Some(Account {
            login_name: login_name.to_owned(),
            real_name: "Somebody".to_owned(),
            ..Account::default()
        }),
        password: password.to_owned(),
        ..CreateAccountRequest::default()
    };
    let mut client = accounts(&server.connect_as_operator().await);
    Ok(client.create_account(request).await?.into_inner())
}

/// Makes ana an operator, and returns the cookie of her session.
async fn ana_as_operator(server: &TestServer) -> String {
    create_ana(server).await;
    let mut groups = GroupsClient::new(server.connect_as_operator().await);
    let created = groups.create_group(group("operators", Some("operator")));
    created.await.expect("created");
    let joined = groups.change_members(join("operators", "ana"));
    joined.await.expect("joined");
    log_in(server, "sesame").await.expect("logged in")
}

#[tokio::test(flavor = "multi_thread")]
async fn every_interface_refuses_a_password_with_the_login_name() {
    const WEAK: &str = "words-of-OLGA";
    let server = TestServer::start(AnonymousAccessMode::Closed).await;
    let cookie = ana_as_operator(&server).await;
    assert_eq!(
        refusal(create(&server, "olga", WEAK).await).1,
        "WEAK_PASSWORD"
    );
    let olga = create(&server, "olga", "banana bread")
        .await
        .expect("created");
    let mut client = accounts(&server.connect_as_operator().await);
    for (name, renamed) in [
        (&*olga.name, ""),
        ("accounts/login:olga", "vera"),
        ("accounts/login:ana", "words"),
    ] {
        let change = UpdateAccountRequest {
            account: Some(Account {
                name: name.to_owned(),
                login_name: renamed.to_owned(),
                ..Account::default()
            }),
            new_password: WEAK.to_owned(),
            ..UpdateAccountRequest::default()
        };
        let (_, reason) = refusal(client.update_account(change).await);
        assert_eq!(reason, "WEAK_PASSWORD", "{name}");
    }

    let mut ldap = LdapTestClient::operator(&server).await;
    let dn = |name| format!("uid={name},ou=people,dc=example,dc=org");
    let password = ("userPassword", WEAK);
    let added = ldap.add(&dn("words"), &[("cn", "Words"), password]).await;
    let changed = ldap
        .modify(&dn("olga"), &[(LdapModifyType::Replace, password)])
        .await;
    assert_eq!(added, LdapResultCode::ConstraintViolation);
    assert_eq!(changed, LdapResultCode::ConstraintViolation);

    let mut scim = ScimTestClient::operator(std::slice::from_ref(&server));
    let own = format!("/Users/{}", olga.id);
    for (method, path, name) in [("POST", "/Users", "words"), ("PUT", &own, "olga")] {
        let answer = scim
            .ask(method, path, json!({"userName": name, "password": WEAK}))
            .await;
        let detail = answer.body["detail"].as_str().unwrap_or_default();
        assert!(
            answer.status == 400 && detail.contains("login name"),
            "{answer:?}"
        );
    }

    let page = server.get_with("/console", &[&cookie]).await;
    let (seal, of_olga) = (
        hidden(&page, "seal"),
        format!("accounts/{}/password", olga.id),
    );

    let mut pages = vec![links::set(&server, &links::link(&server, false).await, "ANA").await];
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
        assert!(page.contains("password contains the login name"), "{page}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_nist_setting_refuses_short_and_predictable_passwords() {
    for nist in [false, true] {
        let server = TestServer::start_changed(AnonymousAccessMode::Closed, |settings| {
            settings.password.length_min = None;
            settings.password.nist = Some(nist);
        })
        .await;
        for (name, password) in [("ana", "fourteen signs"), ("ben", "passwordpassword")] {
            let created = create(&server, name, password).await;
            assert_eq!(created.is_err(), nist, "{password}");
        }
        create(&server, "eve", "fifteen letters")
            .await
            .expect("created");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn password_managers_find_and_understand_the_forms_for_new_passwords() {
    let server = TestServer::start_changed(AnonymousAccessMode::Closed, |settings| {
        settings.password.length_min = Some(5);
    })
    .await;
    let cookie = ana_as_operator(&server).await;
    let olga = create(&server, "olga", "").await.expect("created");
    let redirect = server.get("/.well-known/change-password").await;
    assert_eq!(
        (status(&redirect), header(&redirect, "location")),
        ("303", "/console/password")
    );

    for (path, username) in [
        ("/console/password".to_owned(), "ana"),
        (format!("/console/accounts/{}", olga.id), "olga"),
        ("/console/accounts/new".to_owned(), ""),
        (links::link(&server, false).await, "ana"),
    ] {
        let page = server.get_with(&path, &[&cookie]).await;
        let form = page
            .split("<form ")
            .find(|it| it.contains("name=\"new-password\""));
        let inputs: Vec<_> = form.expect("a form").split("<input ").collect();
        let with = |text: &str| {
            inputs
                .iter()
                .filter(|it| it.contains(text))
                .collect::<Vec<_>>()
        };
        let names = with("autocomplete=\"username\"");
        let value = format!("value=\"{username}\"");
        assert!(names.len() == 1 && names[0].contains(&value), "{page}");
        let length = if username == "ana" { 15 } else { 5 };
        let rules = &format!(
            "minlength=\"{length}\" passwordrules=\"minlength: {length}; allowed: unicode;\""
        );
        assert!(!with(rules).is_empty(), "{page}");
        assert_eq!(with("autocomplete=\"new-password\""), with(rules));
    }
}
