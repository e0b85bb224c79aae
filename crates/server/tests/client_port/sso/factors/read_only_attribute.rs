//! Tests that SCIM, LDAP and the API show the attribute `second_factors`, and that none of them
//! changes it.

use ldap3_proto::proto::{LdapModifyType, LdapOp, LdapResultCode, LdapSearchScope};
use quorid_api::proto::{Account, AttributeEdit, GetAccountRequest, UpdateAccountRequest};
use serde_json::{Value, json};
use tonic::Code;

use super::ana_with_totp;
use crate::{
    ldap::client::{LdapTestClient, search, values},
    scim::ScimTestClient,
    sso::testbed::SsoTestbed,
    support::{accounts, refusal},
};

const ANA: &str = "uid=ana,ou=people,dc=example,dc=org";
const EXTENSION: &str = "urn:ietf:params:scim:schemas:extension:quorid:2.0:User";

#[tokio::test]
async fn the_api_shows_second_factors_and_refuses_an_edit() {
    let (testbed, _, _) = ana_with_totp(SsoTestbed::start().await).await;
    let (mut client, name) = (accounts(&testbed.admin), "accounts/login:ana".to_owned());
    let clear = UpdateAccountRequest {
        account: Some(Account {
            name: name.clone(),
            ..Account::default()
        }),
        edits: vec![AttributeEdit::clear("second_factors")],
        ..UpdateAccountRequest::default()
    };
    let refused = refusal(client.update_account(clear).await);
    assert_eq!(
        refused,
        (Code::InvalidArgument, "SCHEMA_VIOLATION".to_owned())
    );
    let get = GetAccountRequest {
        name,
        ..GetAccountRequest::default()
    };
    let ana = client.get_account(get).await.expect("read").into_inner();
    let shown = ana
        .attributes
        .iter()
        .find(|attribute| attribute.name == "second_factors");
    assert_eq!(shown.expect("the attribute").values, ["totp"]);
}

#[tokio::test]
async fn ldap_shows_second_factors_as_an_operational_attribute() {
    let (testbed, _, _) = ana_with_totp(SsoTestbed::start().await).await;
    let mut ldap = LdapTestClient::admin(&testbed.servers[0]).await;
    for action in [
        LdapModifyType::Add,
        LdapModifyType::Replace,
        LdapModifyType::Delete,
    ] {
        let refused = ldap
            .modify(ANA, &[(action, ("second-factors", "totp"))])
            .await;
        assert_eq!(refused, LdapResultCode::ConstraintViolation);
    }
    let mut read = async |dn, wanted, name| {
        let request = search(dn, LdapSearchScope::Base, "(objectClass=*)", &[wanted]);
        let answer = ldap
            .ask_with(LdapOp::SearchRequest(request), Vec::new())
            .await;
        values(&answer.entries[0], name)
    };
    for (wanted, expected) in [
        ("second-factors", &["totp"][..]),
        ("+", &["totp"]),
        ("*", &[]),
    ] {
        assert_eq!(
            read(ANA, wanted, "second-factors").await,
            expected,
            "{wanted}"
        );
    }
    let types = read("cn=Subschema", "attributeTypes", "attributeTypes").await;
    let is_read_only = |name: &str| {
        let described = types
            .iter()
            .find(|definition| definition.contains(&format!("NAME '{name}'")));
        described
            .expect("described")
            .contains("NO-USER-MODIFICATION")
    };
    assert!(is_read_only("second-factors") && !is_read_only("needs-second-factor"));
}

#[tokio::test]
async fn scim_ignores_second_factors_in_resources_and_refuses_their_path() {
    let (testbed, _, _) = ana_with_totp(SsoTestbed::start().await).await;
    let mut scim = ScimTestClient::admin(&testbed.servers);
    let schema = scim.get(&format!("/Schemas/{EXTENSION}")).await.body;
    let mut described = schema["attributes"].as_array().expect("a list").iter();
    let described = described.find(|attribute| attribute["name"] == "second_factors");
    assert_eq!(described.expect("described")["mutability"], "readOnly");

    let user = |name: &str| json!({"userName": name, EXTENSION: {"second_factors": ["passkey"]}});
    let ben = scim.ask("POST", "/Users", user("ben")).await;
    assert_eq!((ben.status, &ben.body[EXTENSION]), (201, &Value::Null));

    let users = scim
        .get("/Users?filter=userName%20eq%20%22ana%22")
        .await
        .body;
    let ana = format!(
        "/Users/{}",
        users["Resources"][0]["id"].as_str().expect("an id")
    );
    let path = format!("{EXTENSION}:second_factors");
    let patch = |operation: Value| ("PATCH", json!({"Operations": [operation]}));
    for ((method, body), is_refused) in [
        (("PUT", user("ana")), false),
        (patch(json!({"op": "replace", "value": user("ana")})), false),
        (
            patch(json!({"op": "add", "value": {&path: ["passkey"]}})),
            false,
        ),
        (patch(json!({"op": "remove", "path": EXTENSION})), false),
        (
            patch(json!({"op": "add", "path": path, "value": ["passkey"]})),
            true,
        ),
        (patch(json!({"op": "remove", "path": path})), true),
    ] {
        let answer = scim.ask(method, &ana, body.clone()).await;
        if is_refused {
            assert_eq!(answer.body["scimType"], "mutability", "{body}")
        } else {
            assert!(answer.status < 300, "{body}: {answer:?}")
        }
        let stored = scim.get(&ana).await.body;
        assert_eq!(
            stored[EXTENSION]["second_factors"],
            json!(["totp"]),
            "{body}"
        );
    }
}
