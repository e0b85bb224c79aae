//! Tests of the rules for new passwords in all interfaces of a server, and of the forms that set a password.

use ldap3_proto::proto::{
    LdapAddRequest, LdapModify, LdapModifyRequest, LdapModifyType, LdapOp,
    LdapPasswordModifyRequest, LdapResultCode,
};
use quorid_api::proto::{
    Account, CreateAccountRequest, UpdateAccountRequest, groups_client::GroupsClient,
};
use quorid_runtime::access::AccessMode;
use serde_json::json;
use tonic::Status;

use super::{OWN, create_ana, header, hidden, links, log_in, status};
use crate::{
    ldap::client::{LdapTestClient, attribute},
    rights::{group, join},
    scim::ScimTestClient,
    support::{TestServer, accounts, refusal},
};

const WEAK: &str = "many-words-of-OLGA";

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
async fn programs_are_warned_of_a_password_with_a_name_and_refused_with_nist() {
    for nist in [false, true] {
        let server = TestServer::start_changed(AccessMode::Closed, |settings| {
            settings.password.length_min = None;
            settings.password.nist = Some(nist);
        })
        .await;
        let olga = create(&server, "olga", "warm banana bread")
            .await
            .expect("created");
        assert!(olga.warnings.is_empty());
        create(&server, "ana", "").await.expect("created");

        let mut client = accounts(&server.connect_as_operator().await);
        let mut answers = vec![create(&server, "many", WEAK).await];
        for (name, login_name, real_name) in [
            ("olga", "", ""),
            ("ana", "", WEAK),
            ("ana", "of-olga", "Ana"),
        ] {
            let change = UpdateAccountRequest {
                account: Some(Account {
                    name: format!("accounts/login:{name}"),
                    login_name: login_name.to_owned(),
                    real_name: real_name.to_owned(),
                    ..Account::default()
                }),
                new_password: WEAK.to_owned(),
                ..UpdateAccountRequest::default()
            };
            answers.push(
                client
                    .update_account(change)
                    .await
                    .map(|it| it.into_inner()),
            );
        }
        for (answer, name) in
            answers
                .into_iter()
                .zip(["username", "username", "user's name", "username"])
        {
            if nist {
                assert_eq!(refusal(answer).1, "WEAK_PASSWORD");
            } else {
                assert!(answer.expect("accepted").warnings[0].contains(name));
            }
        }

        let mut ldap = LdapTestClient::operator(&server).await;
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
            let code = if nist {
                LdapResultCode::ConstraintViolation
            } else {
                LdapResultCode::Success
            };
            assert!(
                result.code == code && result.message.contains("username"),
                "{result:?}"
            );
        }

        let mut scim = ScimTestClient::operator(std::slice::from_ref(&server));
        let own = format!("/Users/{}", olga.id);
        for (method, path, name, done) in
            [("POST", "/Users", "word", 201), ("PUT", &own, "olga", 200)]
        {
            let answer = scim
                .ask(method, path, json!({"userName": name, "password": WEAK}))
                .await;
            assert_eq!(answer.status, if nist { 400 } else { done }, "{answer:?}");
            let text = answer.body["detail"]
                .as_str()
                .unwrap_or_else(|| &answer.headers["warning"]);
            assert!(text.contains("username"), "{answer:?}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn every_page_refuses_a_password_with_the_login_name() {
    let server = TestServer::start(AccessMode::Closed).await;
    // Operators have stricter rules, so ana first tries without a role.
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
    let cookie = ana_as_operator(&server).await;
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
async fn the_nist_setting_refuses_short_and_predictable_passwords() {
    for nist in [false, true] {
        let server = TestServer::start_changed(AccessMode::Closed, |settings| {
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
    let server = TestServer::start_changed(AccessMode::Closed, |settings| {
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
        (format!("/console/accounts/{}/password", olga.id), "olga"),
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
