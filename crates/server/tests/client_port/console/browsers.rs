//! Tests of the web console in text browsers, and below a path of a reverse proxy.

use quorid_runtime::access::AccessMode;

use super::{OWN, create_ana, header, log_in, set, status};
use crate::{
    ldap::client::LdapTestClient,
    permissions::{group, join},
    support::TestServer,
};

const LOGIN: &str = "name=ana&password=sesame";

#[tokio::test(flavor = "multi_thread")]
async fn text_browsers_log_in_unless_the_form_is_of_another_site() {
    let server = TestServer::start(AccessMode::Closed).await;
    create_ana(&server).await;
    for (sent, expected) in [
        ("Referer: https://localhost/console/login", "303"),
        ("User-Agent: Links", "303"),
        ("Referer: https://localhost.evil.example/", "403"),
        ("Origin: null", "403"),
    ] {
        assert_eq!(
            status(&server.post("/console/login", &[sent], LOGIN).await),
            expected,
            "{sent}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn every_address_has_the_path_that_a_proxy_has_removed() {
    const PREFIX: &str = "X-Forwarded-Prefix: /id";
    let server = TestServer::start(AccessMode::Closed).await;
    create_ana(&server).await;
    set(&server, "title", "a href=\"/b").await;
    assert_eq!(
        header(&server.get_with("/", &[PREFIX]).await, "location"),
        "/id/console"
    );
    let logged_in = server.post("/console/login", &[OWN, PREFIX], LOGIN).await;
    assert_eq!(header(&logged_in, "location"), "/id/console");
    let cookie = log_in(&server, "sesame").await.expect("logged in");
    let page = server.get_with("/console", &[&cookie, PREFIX]).await;
    let addresses: Vec<_> = page.split("=\"/").skip(1).collect();
    assert!(
        addresses.len() > 5
            && addresses
                .iter()
                .all(|address| address.starts_with("id/console")),
        "{page}"
    );
    assert!(page.contains(";/b"), "a user's text stays as it is: {page}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_password_cannot_be_undone_and_has_no_button_for_that() {
    use ldap3_proto::proto::LdapModifyType::Replace;
    use quorid_api::proto::groups_client::GroupsClient;

    let server = TestServer::start(AccessMode::Closed).await;
    create_ana(&server).await;
    let mut groups = GroupsClient::new(server.connect_as_admin().await);
    groups
        .create_group(group("ops", Some("operator")))
        .await
        .expect("created");
    groups
        .change_members(join("ops", "ana"))
        .await
        .expect("joined");
    let buttons = async |password| {
        let cookie = log_in(&server, password).await.expect("logged in");
        let page = server.get_with("/console/changes", &[&cookie]).await;
        page.matches(">Undo<").count()
    };
    let before = buttons("sesame").await;
    let password = (Replace, ("userPassword", "quiet harbour"));
    let mut admin = LdapTestClient::admin(&server).await;
    admin
        .modify("uid=ana,ou=people,dc=example,dc=org", &[password])
        .await;
    // Only the new membership can be undone: it prevents undoing the creation of the account and of
    // the group.
    assert_eq!((before, buttons("quiet harbour").await), (1, 1));
}
