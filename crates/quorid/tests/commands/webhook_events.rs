//! Webhooks that subscribe to events.

use quorid_test_support::{
    browser::{Browser, PASSWORD},
    http::Server,
    receiver::Receiver,
};
use serde_json::Value;

use crate::{
    directory::CliTestCluster,
    webhook_addresses::{run, start},
};

/// Starts a server with the users `ana` and `bob`, in addition to the staff of [`start`].
async fn site() -> CliTestCluster {
    let directory = start("closed").await;
    let password = directory.write_file("password", PASSWORD);
    for name in ["ana", "bob"] {
        let command = format!("create {name} Somebody --password-file {password}");
        run(&directory, &command);
    }
    directory
}

async fn add_webhook(directory: &CliTestCluster, arguments: &str) -> Receiver {
    let endpoint = Receiver::listen(|_| String::new()).await;
    let command = format!("provisioning create {arguments} --webhook {}", endpoint.url);
    run(directory, &command);
    endpoint
}

async fn log_in(directory: &CliTestCluster, username: &str) {
    let at = Server(&directory.cluster, 0);
    let mut browser = Browser::default();
    browser.log_in(at, username).await;
    assert!(browser.is_logged_in(at).await);
}

/// Creates a group, and returns the `webhook-id` and the body of each message before its own.
/// Changes of service accounts are omitted, because they set up the webhooks.
async fn messages_until(
    directory: &CliTestCluster,
    endpoint: &mut Receiver,
    group: &str,
) -> Vec<(String, Value)> {
    run(directory, &format!("group create {group}"));
    let mut messages = Vec::new();
    loop {
        let request = endpoint.next().await.expect("a webhook");
        let id = request.headers()["webhook-id"].to_str().expect("ASCII");
        let body: Value = serde_json::from_str(request.body()).expect("JSON");
        if body["data"]["name"] == group {
            return messages;
        }
        let kind = body["type"].as_str().expect("a type");
        if !kind.starts_with("service.") {
            messages.push((id.to_owned(), body));
        }
    }
}

/// The type of each message, with its user or its object.
fn summary(messages: &[(String, Value)]) -> Vec<String> {
    let line = |body: &Value| {
        let name = body["data"].get("username");
        let name = name.unwrap_or(&body["data"]["name"]);
        format!("{} {name}", body["type"]).replace('"', "")
    };
    messages.iter().map(|(_, body)| line(body)).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn only_a_subscribed_webhook_gets_new_logins_in_order_with_changes() {
    let directory = site().await;
    log_in(&directory, "bob").await;
    let mut siem = add_webhook(&directory, "siem --event login").await;
    let mut plain = add_webhook(&directory, "plain").await;

    log_in(&directory, "ana").await;
    run(&directory, "modify ana --set title=Cook");
    log_in(&directory, "bob").await;

    let messages = messages_until(&directory, &mut siem, "first").await;
    assert_eq!(
        summary(&messages),
        ["event.login ana", "person.changed ana", "event.login bob"]
    );
    let (id, login) = &messages[0];
    let event_id = login["data"]["id"].as_str().expect("an ID");
    assert!(id.ends_with(&format!("_{event_id}")), "{id}");
    assert_eq!(login["data"]["outcome"], "success");
    assert_eq!(login["data"]["ip_address"], "127.0.0.1");
    for field in ["reason", "target_id", "target"] {
        assert_eq!(login["data"].get(field), Some(&Value::Null), "{field}");
    }
    assert_eq!(
        summary(&messages_until(&directory, &mut plain, "second").await),
        ["person.changed ana", "group.created first"]
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_paused_webhook_catches_up_and_a_rewind_repeats_an_event_with_its_id() {
    let directory = site().await;
    let mut siem = add_webhook(&directory, "siem --event login --paused").await;
    log_in(&directory, "ana").await;
    log_in(&directory, "bob").await;
    let plan = run(&directory, "provisioning plan siem");
    assert_eq!(plan.matches("send login").count(), 2, "{plan}");

    run(&directory, "provisioning resume siem");
    let messages = messages_until(&directory, &mut siem, "first").await;
    assert_eq!(summary(&messages), ["event.login ana", "event.login bob"]);

    let first_id = messages[0].1["data"]["id"].as_str().expect("an ID");
    let (revision, _) = first_id.split_once('-').expect("two numbers");
    run(&directory, &format!("provisioning rewind siem {revision}"));
    let repeated = messages_until(&directory, &mut siem, "second").await;
    assert_eq!(
        summary(&repeated),
        ["event.login bob", "group.created first"]
    );
    assert_eq!(repeated[0], messages[1]);
}

#[tokio::test(flavor = "multi_thread")]
async fn only_an_admin_can_subscribe() {
    let directory = site().await;
    let _endpoint = add_webhook(&directory, "siem").await;
    run(&directory, "service create later");
    for command in [
        "service modify siem --set webhook_events=token",
        "provisioning modify siem --event login",
        "service modify later --set webhook_events=login",
    ] {
        let arguments: Vec<_> = command.split(' ').collect();
        let by_manager = directory.run_as("mona", PASSWORD, &arguments);
        assert!(!by_manager.status.success(), "{command}");
        let by_admin = directory.run_as("olga", PASSWORD, &arguments);
        assert!(by_admin.status.success(), "{command}: {by_admin:?}");
    }
    let subscriptions = || {
        let shown = run(&directory, "provisioning show siem --output json");
        serde_json::from_str::<Value>(&shown).expect("JSON")["events"].to_string()
    };
    assert_eq!(subscriptions(), r#"["login"]"#);
    directory.succeed(&["provisioning", "modify", "siem", "--event", ""]);
    assert_eq!(subscriptions(), "[]");
}
