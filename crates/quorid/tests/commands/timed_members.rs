//! Tests of memberships that end, with a real server: the command line, tokens, and the page
//! *Temporary access*.

use quorid_test_support::{
    app::{App, CALLBACK, decode, text},
    browser::{Browser, PASSWORD},
    http::Server,
};
use serde_json::Value;

use crate::directory::CliTestCluster;

fn run(directory: &CliTestCluster, command: &str) -> String {
    directory.succeed(&command.split(' ').collect::<Vec<_>>())
}

fn add_app(directory: &CliTestCluster, options: &str) -> App {
    let printed = run(directory, &format!("app create {options} --output json"));
    App(serde_json::from_str(&printed).expect("JSON"))
}

/// Number of seconds for which a token is valid.
fn lifetime(tokens: &Value, name: &str) -> u64 {
    let [_, claims] = decode(text(tokens, name));
    claims["exp"].as_u64().expect("an end") - claims["iat"].as_u64().expect("a time")
}

#[tokio::test(flavor = "multi_thread")]
async fn tokens_end_no_later_than_a_membership_that_they_rely_on() {
    let directory = CliTestCluster::start().await;
    directory.set_up_sso();
    let password = directory.write_file("password", PASSWORD);
    directory.succeed(&["create", "ana", "Ana", "--password-file", &password]);
    for group in ["admins", "other"] {
        run(&directory, &format!("group create {group}"));
    }
    let app = add_app(
        &directory,
        &format!("git --redirect-uri {CALLBACK} --group admins"),
    );
    run(
        &directory,
        "app create billing --api urn:billing --scope read=admins",
    );
    let machine = add_app(&directory, "reports --calls billing");
    let (at, mut browser) = (Server(&directory.cluster, 0), Browser::default());
    let of_machine = async || {
        machine
            .post(at, "/oauth2/token", &[("grant_type", "client_credentials")])
            .await
    };

    run(&directory, "group add admins ana reports");
    run(&directory, "group add other reports --for 200s");
    run(&directory, "group create spare --set grants=billing:read");
    run(&directory, "group add spare reports --for 200s");
    assert!(lifetime(&of_machine().await, "access_token") > 200);

    run(&directory, "group add admins ana reports --for 200s");
    browser.log_in(at, "ana").await;
    let tokens = app
        .redeem(at, &browser.open(at, &app.authorization()).await)
        .await;
    let renewed = app.refresh(at, &tokens).await;
    for tokens in [&tokens, &renewed, &of_machine().await] {
        assert!(lifetime(tokens, "access_token") <= 200, "{tokens}");
        assert!(
            tokens["expires_in"]
                .as_u64()
                .is_some_and(|seconds| seconds <= 200),
            "{tokens}"
        );
    }
    assert!(lifetime(&tokens, "id_token") <= 200);

    let since = directory.lookup("ana")["revision"].to_string();
    run(&directory, "group remove spare reports");
    run(&directory, "group add admins ana reports --for 1s");
    let mut follower = directory.admin(&["changes", "--follow", "--since", &since]);
    let mut follower = follower
        .stdout(std::process::Stdio::piped())
        .spawn()
        .expect("started");
    let lines = std::io::BufRead::lines(std::io::BufReader::new(
        follower.stdout.take().expect("a pipe"),
    ));
    let has_ended = lines
        .map_while(Result::ok)
        .any(|line| line.contains("the time is over"));
    follower
        .kill()
        .and_then(|()| follower.wait())
        .expect("ended");
    assert!(has_ended);
    assert_eq!(app.refresh(at, &renewed).await["error"], "invalid_grant");
    assert_eq!(of_machine().await["access_token"], Value::Null);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_export_makes_no_membership_permanent() {
    let directory = CliTestCluster::start().await;
    for command in [
        "create ana Ana",
        "create ben Ben",
        "group create admins --member ben",
        "group add admins ana --for 2h",
    ] {
        run(&directory, command);
    }
    assert!(run(&directory, "group show admins --output json").contains(r#""expire_time":"2"#));
    let exported = run(&directory, "group export");
    assert!(
        exported.contains("ben") && !exported.contains("ana"),
        "{exported}"
    );
    for bad in [
        "--for 0s",
        "--for soon",
        "--for 1h --permanent",
        "--reason why",
    ] {
        let arguments = format!("group add admins ana {bad}");
        assert_eq!(
            directory
                .run(&arguments.split(' ').collect::<Vec<_>>())
                .status
                .code(),
            Some(2),
            "{bad}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_user_joins_in_the_console_only_with_a_confirmed_second_factor() {
    let directory = CliTestCluster::start().await;
    directory.set_up_sso();
    let totp = directory.add_user_with_totp("ana").await;
    run(&directory, "group create oncall --member ana");
    run(
        &directory,
        "group create admins --set may_join=oncall --set role=operator",
    );
    let (at, mut browser) = (Server(&directory.cluster, 0), Browser::default());
    let page = browser.log_in(at, "ana").await;
    browser
        .press(at, &page, "Continue", &[("code", &totp.next_code())])
        .await;
    let page = browser.open(at, "/console/access").await;
    assert!(page.body().contains("ask an admin"), "{page:?}");

    let id = run(&directory, "group show admins --output json");
    let choice = format!(
        "{} 30",
        text(&serde_json::from_str(&id).expect("JSON"), "id")
    );
    let form = [("choice", &*choice), ("reason", "<b>outage</b>")];

    run(&directory, "mfa reset ana");
    let page = browser
        .open(at, run(&directory, "password-link ana").trim())
        .await;
    let password = [
        ("new-password", "four more words"),
        ("again", "four more words"),
    ];
    browser
        .press(at, &page, "Set password and log in", &password)
        .await;
    let totp = browser.add_totp([at; 2]).await;
    let mut browser = Browser::default();
    let page = browser.open(at, "/console/login").await;
    let page = browser
        .press(
            at,
            &page,
            "Log in",
            &[("name", "ana"), ("password", "four more words")],
        )
        .await;
    browser
        .press(at, &page, "Continue", &[("code", &totp.next_code())])
        .await;
    let page = browser.open(at, "/console/access").await;
    let refused = browser.press(at, &page, "Join", &form[..1]).await;
    assert!(refused.body().contains("Give a reason"), "{refused:?}");
    let page = browser.press(at, &page, "Join", &form).await;
    assert!(run(&directory, "group show admins").contains("ana"));
    let history = browser.open(at, "/console/changes").await;
    assert!(
        history.body().contains("outage") && !history.body().contains("<b>outage"),
        "{history:?}"
    );

    // As an admin now, she adds a webhook.
    let new = browser
        .open(at, "/console/deliveries/new?protocol=webhook")
        .await;
    let fields = [
        ("app", "audit"),
        ("address", "https://audit.example.org/"),
        ("paused", "yes"),
        ("password", "four more words"),
    ];
    let added = browser.press(at, &new, "Add", &fields).await;
    assert!(added.body().contains("whsec_"), "{added:?}");
    assert!(run(&directory, "provisioning list").contains("paused"));

    let leave = choice.replace(" 30", " 0");
    assert!(
        page.body().contains(&format!("value=\"{leave}\"")),
        "{page:?}"
    );
    browser
        .press(at, &page, "Join", &[("choice", &leave)])
        .await;
    assert_eq!(browser.open(at, "/console/deliveries").await.status(), 403);
}
