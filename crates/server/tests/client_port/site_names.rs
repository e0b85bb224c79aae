//! Tests of a site whose attributes have the names of built-in ones.

use ldap3_proto::proto::{LdapModifyType, LdapOp, LdapResultCode, LdapSearchScope};
use quorid_api::proto::{
    AddAttributeRequest, AttributeDefinition, ListAccountsRequest, RaiseLevelRequest,
    schema_client::SchemaClient,
};
use quorid_directory::FeatureLevel;
use quorid_runtime::access::AccessMode;
use tonic::transport::Channel;

use crate::{
    changes::set,
    ldap::client::{LdapTestClient, search, values},
    permissions::new_user,
    scim::{ScimTestClient, filtered},
    support::{LDAP_BASE, TestServer, accounts, cluster},
};

pub(crate) async fn define(admin: &Channel, name: &str) {
    let request = AddAttributeRequest {
        attribute: Some(AttributeDefinition {
            name: name.to_owned(),
            kinds: vec!["account".to_owned()],
            syntax: "line".to_owned(),
            ..AttributeDefinition::default()
        }),
        ..AddAttributeRequest::default()
    };
    SchemaClient::new(admin.clone())
        .add_attribute(request)
        .await
        .expect(name);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_attribute_keeps_its_values_when_an_upgrade_brings_a_built_in_one_of_its_name() {
    let server = TestServer::start_at_level(FeatureLevel(5)).await;
    let admin = server.connect_as_admin().await;
    accounts(&admin)
        .create_account(new_user("ana", ""))
        .await
        .expect("created");
    define(&admin, "app_name").await;
    set(&admin, "ana", "app_name", "ours").await;

    let server = server.upgraded().await;
    let admin = server.connect_as_admin().await;
    cluster(&admin)
        .raise_level(RaiseLevelRequest::default())
        .await
        .expect("raised");
    let request = ListAccountsRequest {
        filter: "app_name=ours and not quorid_app_name=*".to_owned(),
        ..ListAccountsRequest::default()
    };
    let found = accounts(&admin).list_accounts(request).await.expect("read");
    assert_eq!(found.into_inner().accounts.len(), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn in_ldap_and_scim_a_name_means_the_attribute_of_the_site() {
    let servers = [TestServer::start(AccessMode::Closed).await];
    let admin = servers[0].connect_as_admin().await;
    accounts(&admin)
        .create_account(new_user("ana", ""))
        .await
        .expect("created");
    let mut ldap = LdapTestClient::admin(&servers[0]).await;
    let mut scim = ScimTestClient::admin(&servers);
    let dn = format!("uid=ana,ou=people,{LDAP_BASE}");
    for name in ["surname", "userid", "second_factors"] {
        define(&admin, name).await;
        let in_ldap = &*name.replace('_', "-");
        let changed = ldap
            .modify(&dn, &[(LdapModifyType::Replace, (in_ldap, "ours"))])
            .await;
        assert_eq!(changed, LdapResultCode::Success, "{name}");
        let request = search(
            &dn,
            LdapSearchScope::Base,
            &format!("({in_ldap}=ours)"),
            &[in_ldap],
        );
        let found = ldap
            .ask_with(LdapOp::SearchRequest(request), Vec::new())
            .await;
        assert_eq!(values(&found.entries[0], in_ldap), ["ours"]);

        let filter =
            format!("urn:ietf:params:scim:schemas:extension:quorid:2.0:User:{name} eq \"ours\"");
        assert_eq!(
            scim.get(&filtered("/Users", &filter)).await.body["totalResults"],
            1,
            "{name}"
        );
    }
}
