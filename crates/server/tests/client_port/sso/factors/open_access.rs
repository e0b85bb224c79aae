//! Tests of logins to apps in a directory in which strangers create and take accounts.

use quorid_api::proto::{
    Account, CreateAccountRequest, ResetFactorsRequest, UpdateAccountRequest,
    factors_client::FactorsClient,
};
use quorid_factors::TestAuthenticator;
use quorid_runtime::access::AccessMode;
use tonic::transport::Channel;

use super::{LOGIN, add_passkey};
use crate::{
    sso::testbed::SsoTestbed,
    support::{TestServer, accounts},
};

async fn create(by: &Channel, name: &str, password: &str) {
    let request = CreateAccountRequest {
        account: Some(Account {
            login_name: name.to_owned(),
            real_name: "Some One".to_owned(),
            ..Account::default()
        }),
        password: password.to_owned(),
        ..CreateAccountRequest::default()
    };
    accounts(by).create_account(request).await.expect("created");
}

async fn set_password(by: &Channel, name: &str) {
    let request = UpdateAccountRequest {
        account: Some(Account {
            name: format!("accounts/login:{name}"),
            ..Account::default()
        }),
        new_password: "sesame".to_owned(),
        ..UpdateAccountRequest::default()
    };
    accounts(by).update_account(request).await.expect("set");
}

/// Lets a stranger create `admin` and take `ben`, and checks that only ana gets into an app.
async fn with_strangers(server: TestServer) -> SsoTestbed {
    let stranger = server.connect_without_certificate().await;
    let testbed = SsoTestbed::with(vec![server]).await;
    create(&stranger, "admin", "sesame").await;
    create(&testbed.admin, "ben", "").await;
    set_password(&stranger, "ben").await;
    for name in ["admin", "ben"] {
        assert_refused(&testbed, name).await;
    }
    testbed
        .tokens(&testbed.gitea, &mut testbed.browser_of_ana().await, &[])
        .await;
    testbed
}

async fn assert_refused(testbed: &SsoTestbed, name: &str) {
    let mut browser = testbed.browser();
    browser.log_in(LOGIN, name).await;
    let silent = testbed.gitea.authorization(&[("prompt", "none")]);
    assert_eq!(
        browser.open(&silent).await.error(),
        "access_denied",
        "{name}"
    );
}

#[tokio::test]
async fn an_account_of_a_stranger_opens_apps_only_without_his_factors_and_password() {
    let testbed = with_strangers(TestServer::start(AccessMode::Open).await).await;
    let mut browser = testbed.browser();
    browser.log_in(LOGIN, "ben").await;
    add_passkey(&mut browser, &mut TestAuthenticator::new([1; 32])).await;

    set_password(&testbed.admin, "ben").await;
    let reset = ResetFactorsRequest {
        account: "accounts/login:ben".to_owned(),
        ..ResetFactorsRequest::default()
    };
    FactorsClient::new(testbed.admin.clone())
        .reset_factors(reset)
        .await
        .expect("reset");
    assert_refused(&testbed, "ben").await;

    for name in ["admin", "ben"] {
        set_password(&testbed.admin, name).await;
        let mut browser = testbed.browser();
        browser.log_in(LOGIN, name).await;
        testbed.tokens(&testbed.gitea, &mut browser, &[]).await;
    }
}
