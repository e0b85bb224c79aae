//! Tests of the account that a spelling of a name or an address leads to, on the pages for logins and forgotten passwords.

use quorid_api::proto::RaiseLevelRequest;
use quorid_directory::FeatureLevel;

use crate::{
    guessing::create,
    support::{TestServer, accounts, cluster, operator_caller},
};

#[tokio::test(flavor = "multi_thread")]
async fn after_an_upgrade_no_login_or_link_reaches_another_account() {
    let server = TestServer::start_at_level(FeatureLevel(12)).await;
    let mut operator = accounts(&server.connect_as_operator().await);
    for (name, address) in [
        ("İsmail", "a@münchen.example"),
        ("ismail", "a@xn--mnchen-3ya.example"),
        ("İpek@example.org", "b@münchen.example"),
        ("ben", "ipek@example.org"),
    ] {
        create(&mut operator, name, &[("mail", address)]).await;
    }
    drop(operator);
    let server = server.upgraded().await;
    let mut cluster = cluster(&server.connect_as_operator().await);
    let raised = cluster.raise_level(RaiseLevelRequest::default()).await;
    raised.expect("raised");

    let (service, caller) = (server.server.service(), operator_caller());
    let resolve = async |typed: &str| {
        let name = service
            .authenticator()
            .resolve_login_name(&caller, typed)
            .await;
        name.expect("read").expect("a name").to_string()
    };
    for (typed, owner) in [
        ("a@MÜNCHEN.example", "İsmail"),
        ("a@xn--mnchen-3ya.example", "ismail"),
        ("b@xn--mnchen-3ya.example", "İpek@example.org"),
        ("ipek@example.org", "ben"),
    ] {
        assert_eq!(resolve(typed).await, owner.to_lowercase());
        let mail = service
            .passwords()
            .create_reset_mail(&caller, typed)
            .await
            .expect("read");
        assert_eq!(
            mail.expect("a link").recipient.login_name,
            owner.to_lowercase()
        );
    }
    // Separate counts of wrong passwords would reveal that the address is unknown.
    assert_eq!(
        resolve("İ@münchen.example").await,
        resolve("i@xn--mnchen-3ya.example").await
    );
}
