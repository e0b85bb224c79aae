//! The way to a provider and back, and answers that must not log anybody in.

use serde_json::json;

use super::{LOGIN, Mock, Site, SsoTestbed, assert_is, assert_page, upstream_user, with};
use crate::sso::testbed::{document, verified};

#[tokio::test(flavor = "multi_thread")]
async fn a_login_to_an_app_begins_at_one_server_and_ends_at_others() {
    let site = Site::with(SsoTestbed::start_three().await).await;
    let mut browser = site.browser();
    let at_provider = site
        .depart(&mut browser, &site.gitea.authorization(&[]))
        .await;
    browser.http = site.http[1].clone();
    let code = browser
        .open(&site.approve(at_provider, &upstream_user("ben")))
        .await
        .code();
    let (_, tokens) = site.gitea.redeem(&site.http[2], &code).await;
    let (_, keys) = document(&site.http().get("/oauth2/jwks").await);
    let (_, claims) = verified(&tokens["id_token"], &keys).expect("signed");
    assert_eq!(
        (&claims["email"], &claims["amr"]),
        (&json!("ben@example.org"), &json!(["fed"]))
    );
    let ben = site.account("ben").await.expect("created");
    assert_eq!((&*ben.real_name, ben.has_password), ("Some One", false));
    assert_is(
        site.log_in(&with(
            upstream_user("ben"),
            json!({ "email": "renamed@example.org" }),
        ))
        .await,
        "ben",
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_wrong_token_or_user_gets_a_page_with_the_cause_and_no_account() {
    let site = Site::start().await;
    let mut audit = site.servers[0].audit();
    for (changes, status, cause) in [
        (
            json!({ "iss": "https://other.example" }),
            424,
            "has the issuer",
        ),
        (
            json!({ "aud": "another-client" }),
            424,
            "not for the client id",
        ),
        (json!({ "nonce": "other" }), 424, "nonce"),
        (json!({ "exp": 1 }), 424, "expired"),
        (json!({ "sub": "" }), 424, "no subject"),
        (
            json!({ "email_verified": false }),
            403,
            "no verified email address",
        ),
        (
            json!({ "email": "ben@<b>.example" }),
            403,
            "“&#60;b&#62;.example”, which is not in provider_admits",
        ),
    ] {
        let mut browser = site.browser();
        assert_page(
            site.log_in_at(&mut browser, LOGIN, &with(upstream_user("ben"), changes))
                .await,
            status,
            cause,
        );
        assert_eq!(browser.cookie, None);
    }
    for (algorithm, cause) in [
        ("none", "algorithm “none”"),
        ("HS256", "algorithm “HS256”"),
        ("RS256", "not signed by any key"),
    ] {
        site.acme.state().header = Some(json!({ "alg": algorithm }));
        assert_page(site.log_in(&upstream_user("ben")).await, 424, cause);
    }
    site.acme.state().header = None;
    site.change(|settings| settings.admits = vec!["department=Sales".to_owned()])
        .await;
    let unverified = with(
        upstream_user("ben"),
        json!({ "email_verified": false, "preferred_username": "ben" }),
    );
    assert_page(
        site.log_in(&unverified).await,
        403,
        "Verify your email address",
    );
    site.save(site.settings(), "wrong").await.expect("saved");
    assert_page(
        site.log_in(&upstream_user("ben")).await,
        424,
        "rejected the client id or its secret",
    );
    assert_eq!(site.account("ben").await, None);
    let lines = audit
        .until(|line| {
            line["reason"]
                .as_str()
                .is_some_and(|reason| reason.contains("its secret"))
        })
        .await;
    assert_eq!(
        lines
            .iter()
            .filter(|line| line["action"] == "provider_login")
            .count(),
        12,
        "{lines:?}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_callback_works_once_in_its_own_browser_and_for_its_own_provider() {
    let site = Site::start().await;
    let other = Mock::start().await;
    site.change(|settings| {
        (settings.name, settings.label, settings.issuer) =
            ("other".to_owned(), "Other".to_owned(), other.issuer.clone())
    })
    .await;
    let mut browser = site.browser();
    let at_provider = site.depart(&mut browser, LOGIN).await;
    let callback = site.approve(at_provider, &upstream_user("ben"));

    let mut victim = site.browser();
    site.depart(&mut victim, LOGIN).await;
    assert_page(
        victim.open(&callback).await,
        400,
        "began in another browser",
    );
    assert_page(
        browser
            .clone()
            .open(&callback.replace("/acme?", "/other?"))
            .await,
        424,
        "began at a different identity provider",
    );
    assert_page(
        browser
            .clone()
            .open(&format!("{callback}&iss={}", other.issuer))
            .await,
        424,
        "is from the issuer",
    );
    assert_page(
        browser
            .clone()
            .open(&format!("{callback}&error=access_denied"))
            .await,
        403,
        "canceled",
    );
    assert_eq!(site.account("ben").await, None);

    let mut thief = browser.clone();
    assert_is(browser.open(&callback).await, "ben");
    assert_page(
        browser.open(&callback).await,
        400,
        "began in another browser",
    );
    // With a copy of the cookie, the spent code only leads to the provider, and only once.
    let again = thief.open(&callback).await.app();
    let spent = format!("/login/callback/acme?code=spent&state={}", again["state"]);
    assert_page(thief.open(&spent).await, 424, "rejected the code");
    assert_eq!(thief.cookie, None);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_code_of_another_login_is_useless_and_an_attempt_expires() {
    let site = Site::start().await;
    let (mut ben, mut thief) = (site.browser(), site.browser());
    let at_provider = site.depart(&mut ben, LOGIN).await;
    let callback = site.approve(at_provider, &upstream_user("ben"));
    let own = site.depart(&mut thief, LOGIN).await.app();
    let (with_code, _) = callback.split_once("&state=").expect("a state");
    thief
        .open(&format!("{with_code}&state={}", own["state"]))
        .await
        .app();
    assert_eq!(thief.cookie, None);
    site.pass_s(30 * 60);
    assert_page(ben.open(&callback).await, 400, "took too long");
}

#[tokio::test(flavor = "multi_thread")]
async fn new_keys_are_fetched_at_once_but_only_once_a_minute() {
    let site = Site::start().await;
    assert_is(site.log_in(&upstream_user("ben")).await, "ben");
    let fetches = site.acme.state().key_fetches;
    site.acme.state().key = 1;
    assert_is(site.log_in(&upstream_user("ben")).await, "ben");
    site.acme.state().key = 2;
    assert_page(
        site.log_in(&upstream_user("ben")).await,
        424,
        "not signed by any key",
    );
    assert_eq!(site.acme.state().key_fetches, fetches + 1);
    site.pass_s(60);
    assert_is(site.log_in(&upstream_user("ben")).await, "ben");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_provider_that_is_down_keeps_nobody_else_out() {
    let site = Site::start().await;
    site.acme.state().is_down = true;
    assert_page(
        site.depart(&mut site.browser(), LOGIN).await,
        424,
        &format!("The request to {}/.well-known", site.acme.issuer),
    );
    site.browser_of_ana().await;
    site.acme.state().is_down = false;
    site.pass_s(5);
    let mut browser = site.browser();
    let at_provider = site.depart(&mut browser, LOGIN).await;
    site.acme.state().is_down = true;
    assert_page(
        browser
            .open(&site.approve(at_provider, &upstream_user("ben")))
            .await,
        424,
        "is not responding",
    );
    assert_eq!(site.account("ben").await, None);
    let metrics = site.servers[0].get("/metrics").await;
    assert!(
        metrics.contains("quorid_provider_logins_total{result=\"failed\"} 2"),
        "{metrics}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn github_admits_the_members_of_an_organisation_by_their_ids() {
    let site = Site::start().await;
    site.change(|settings| {
        (settings.preset, settings.admits) =
            ("github".to_owned(), vec!["organisation=acme".to_owned()])
    })
    .await;
    let user = |id: u64, login: &str, organisation: &str| {
        json!({
            "user": { "id": id, "login": login, "email": "ana@example.org" },
            "emails": [{ "email": format!("{id}@home.example"), "verified": true, "primary": true }],
            "orgs": [{ "login": organisation }],
        })
    };
    assert_eq!(
        site.depart(&mut site.browser(), LOGIN).await.app()["scope"],
        "user:email read:org"
    );
    assert_page(
        site.log_in(&user(1, "Ben", "other")).await,
        403,
        "not in provider_admits",
    );
    assert_is(site.log_in(&user(1, "Ben", "Acme")).await, "ben");
    assert_eq!(site.values("ben", "mail").await, ["1@home.example"]);
    assert_is(site.log_in(&user(1, "renamed", "Acme")).await, "ben");
    assert_page(
        site.log_in(&user(2, "ben", "Acme")).await,
        409,
        "already has this username or email address",
    );
    assert_page(
        site.log_in(&user(1, "ben", "other")).await,
        403,
        "not in provider_admits",
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn google_and_entra_are_restricted_by_their_own_claims() {
    let site = Site::start().await;
    site.change(|settings| {
        (settings.preset, settings.admits) =
            ("google".to_owned(), vec!["hd=example.org".to_owned()])
    })
    .await;
    assert_page(
        site.log_in(&upstream_user("ben")).await,
        403,
        "no claim “hd”",
    );
    assert_is(
        site.log_in(&with(upstream_user("ben"), json!({ "hd": "example.org" })))
            .await,
        "ben",
    );

    let tenant = "11111111-2222-3333-4444-555555555555";
    let issuer = format!("{}/{tenant}/v2.0", site.acme.issuer);
    site.change(|settings| {
        (settings.preset, settings.issuer, settings.admits) =
            ("entra".to_owned(), issuer.clone(), Vec::new())
    })
    .await;
    // The administrator of a tenant can give a user any address.
    let cleo = json!({ "iss": issuer, "tid": tenant, "oid": "1", "sub": "a", "preferred_username": "cleo@acme.example", "email": "ana@example.org" });
    assert_page(
        site.log_in(&with(cleo.clone(), json!({ "tid": "other" })))
            .await,
        424,
        "from the tenant",
    );
    assert_is(site.log_in(&cleo).await, "cleo");
    assert_eq!(site.values("cleo", "mail").await, [""; 0]);
    assert_is(
        site.log_in(&with(cleo, json!({ "sub": "b" }))).await,
        "cleo",
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn the_guests_of_a_tenant_need_an_option() {
    let site = Site::start().await;
    let tenant = "11111111-2222-3333-4444-555555555555";
    let issuer = format!("{}/{tenant}/v2.0", site.acme.issuer);
    site.change(|settings| {
        settings.preset = "entra".to_owned();
        settings.issuer.clone_from(&issuer);
        settings.admits.clear();
    })
    .await;
    let member = json!({ "iss": issuer, "tid": tenant, "oid": "1", "sub": "a", "preferred_username": "carla" });
    let guest = with(member.clone(), json!({ "idp": "live.com" }));
    for claims in [&guest, &with(member.clone(), json!({ "acct": 1 }))] {
        assert_page(site.log_in(claims).await, 403, "guest of the tenant");
    }
    assert_eq!(site.account("carla").await, None);
    for home in [
        json!({ "idp": issuer }),
        json!({ "idp": format!("https://sts.windows.net/{tenant}/") }),
        json!({ "idp": "live.com", "acct": 0 }),
    ] {
        assert_is(site.log_in(&with(member.clone(), home)).await, "carla");
    }
    assert_page(site.log_in(&guest).await, 403, "guest of the tenant");
    site.set("acme", "provider_allows_guests", "true").await;
    assert_is(site.log_in(&guest).await, "carla");
}
