//! Tests of the gRPC service `Factors` with users who have second factors.

use quorid_api::proto::{
    ListFactorsRequest, ListFactorsResponse, ResetFactorsRequest, ResetFactorsResponse,
    ValidateRequest, factors_client::FactorsClient, requests_client::RequestsClient,
    validate_request::Request as Change, validate_response::Result as Validated,
};
use quorid_factors::TestAuthenticator;
use quorid_outbound::email::MailTlsMode;
use quorid_runtime::access::AccessMode;
use tonic::Code;

use super::{
    LOGIN, TestTotpApp, add_passkey, ana_with_totp, assert_logged_in, enter_code, second_page,
};
use crate::{
    console::{create_ana, email},
    sso::testbed::SsoTestbed,
    support::{TestServer, refusal, request_id},
};

fn list_request() -> ListFactorsRequest {
    ListFactorsRequest {
        account: "accounts/login:ana".to_owned(),
        read: None,
    }
}

fn reset_request() -> ResetFactorsRequest {
    ResetFactorsRequest {
        account: "accounts/login:ana".to_owned(),
        request_id: request_id(),
        reinvite: false,
    }
}

async fn factors_of_ana(testbed: &SsoTestbed) -> ListFactorsResponse {
    let mut client = FactorsClient::new(testbed.admin.clone());
    let listed = client.list_factors(list_request()).await;
    listed.expect("listed").into_inner()
}

async fn reset(testbed: &SsoTestbed, request: ResetFactorsRequest) -> ResetFactorsResponse {
    let mut client = FactorsClient::new(testbed.admin.clone());
    let reset = client.reset_factors(request).await;
    reset.expect("reset").into_inner()
}

/// Returns whether a dry run of a reset finds second factors of ana.
async fn dry_run_finds_factors(testbed: &SsoTestbed) -> bool {
    let request = Some(Change::ResetFactors(reset_request()));
    let mut client = RequestsClient::new(testbed.admin.clone());
    let validated = client.validate(ValidateRequest { request }).await;
    let Some(Validated::FactorsReset(reset)) = validated.expect("valid").into_inner().result else {
        panic!("another change was validated");
    };
    assert_eq!((reset.mail_sent, &*reset.mail_error), (false, ""));
    reset.had_factors
}

#[tokio::test]
async fn the_list_has_factors_unused_codes_devices_and_the_lock_of_codes() {
    let (testbed, app, mut own) = ana_with_totp(SsoTestbed::start().await).await;
    testbed.pass_s(1);
    add_passkey(&mut own, &mut TestAuthenticator::new([1; 32])).await;
    let listed = factors_of_ana(&testbed).await;
    let factors = listed.factors.iter();
    let factors: Vec<_> = factors
        .map(|factor| (&*factor.kind, &*factor.label, factor.last_use_time))
        .collect();
    assert_eq!(factors, [("totp", "", None), ("passkey", "Laptop", None)]);
    assert_eq!((listed.recovery_codes_left, listed.devices.len()), (10, 0));
    assert_eq!((listed.required, listed.codes_unlock_time), (false, None));

    for (code, remember) in [
        (app.next_code(&testbed), "yes"),
        (app.recovery_codes[0].clone(), ""),
    ] {
        let mut browser = testbed.browser();
        let page = second_page(&mut browser, LOGIN).await;
        let fields = [("code", code.as_str()), ("remember", remember)];
        let fields = &fields[..if remember.is_empty() { 1 } else { 2 }];
        assert_logged_in(browser.press(&page, "Continue", fields).await);
    }
    let listed = factors_of_ana(&testbed).await;
    assert!(listed.factors[0].last_use_time.is_some(), "{listed:?}");
    assert_eq!((listed.recovery_codes_left, listed.devices.len()), (9, 1));

    let mut browser = testbed.browser();
    let page = second_page(&mut browser, LOGIN).await;
    for tries in 0.. {
        if factors_of_ana(&testbed).await.codes_unlock_time.is_some() {
            break;
        }
        assert!(tries < 20, "wrong codes never lock the app");
        enter_code(&mut browser, &page, &app.wrong_code(&testbed)).await;
    }
    testbed.pass_s(7 * 24 * 3_600);
    assert_eq!(factors_of_ana(&testbed).await.codes_unlock_time, None);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_reset_emails_the_owner_and_its_retry_keeps_newer_factors() {
    let (server, mut emails) = email::with_email(MailTlsMode::Starttls).await;
    let (testbed, _, _) = ana_with_totp(SsoTestbed::with(vec![server]).await).await;
    assert!(dry_run_finds_factors(&testbed).await);
    assert_eq!(factors_of_ana(&testbed).await.factors.len(), 1);
    assert!(emails.is_empty());

    let request = reset_request();
    let first = reset(&testbed, request.clone()).await;
    let expected = ResetFactorsResponse {
        login_name: "ana".to_owned(),
        had_factors: true,
        mail_address: "ana@example.org".to_owned(),
        mail_sent: true,
        mail_error: String::new(),
    };
    assert_eq!(first, expected);
    let text = email::next(&mut emails).await;
    for part in [
        "To: ana@example.org",
        "Subject: Your MFA methods were reset",
    ] {
        assert!(text.contains(part), "{text}");
    }
    // The reset is the latest change of the directory, which a dry run must not take for its own.
    assert!(!dry_run_finds_factors(&testbed).await);
    let listed = factors_of_ana(&testbed).await;
    assert_eq!((listed.factors.len(), listed.recovery_codes_left), (0, 0));
    let second = reset(&testbed, reset_request()).await;
    assert_eq!((second.had_factors, second.mail_sent), (false, false));
    assert!(emails.is_empty());

    let mut browser = testbed.browser_of_ana().await;
    TestTotpApp::add(&testbed, &mut browser, "/console/factors/totp").await;
    assert_eq!(reset(&testbed, request).await, expected);
    assert_eq!(factors_of_ana(&testbed).await.factors.len(), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_reset_is_valid_if_its_email_is_refused_and_says_why() {
    let (server, emails) = email::with_email(MailTlsMode::Implicit).await;
    let (testbed, _, _) = ana_with_totp(SsoTestbed::with(vec![server]).await).await;
    testbed.set("ana", "mail", "gone@example.org").await;

    let reset = reset(&testbed, reset_request()).await;

    assert_eq!((reset.had_factors, reset.mail_sent), (true, false));
    assert!(reset.mail_error.contains("no such mailbox"), "{reset:?}");
    assert!(emails.is_empty());
    assert_eq!(factors_of_ana(&testbed).await.factors, []);
}

#[tokio::test]
async fn an_open_directory_neither_lists_nor_resets_factors_without_a_login() {
    let server = TestServer::start(AccessMode::Open).await;
    create_ana(&server).await;
    let mut client = FactorsClient::new(server.connect_without_certificate().await);
    let (listed, _) = refusal(client.list_factors(list_request()).await);
    let (reset, _) = refusal(client.reset_factors(reset_request()).await);
    assert_eq!(
        [listed, reset],
        [Code::Unauthenticated, Code::PermissionDenied]
    );
}
