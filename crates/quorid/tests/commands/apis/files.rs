//! Tests of `quorid app apply` with APIs and machines.

use std::collections::BTreeMap;

use quorid_test_support::app::text;
use serde_json::{Value, json};

use super::{CLIENT_KEY, FINGERPRINT};
use crate::directory::CliTestCluster;

/// Each service comes before the API that it calls, and the two APIs call each other.
const APPS: &str = r#"
[[app]]
name = "reports"
calls = ["billing"]
keys = ["reports.pem"]

[[app]]
name = "portal"
everybody = true
redirect_uris = ["https://portal.example.org/callback"]
calls = ["billing", "orders"]
roles = { admin = ["staff"], viewer = ["staff", "accounting"] }
claims = { dept = "department" }
staff_claims = { no = "employee_number" }
group_filter = ["git-*"]
subject = "login_name"
client_ids = ["One", "Two"]
registration = true

[[app]]
name = "orders"
everybody = true
api = "https://orders.example.org"
calls = ["billing"]

[[app]]
name = "billing"
api = "https://billing.example.org"
calls = ["orders"]
scopes = { "billing:read" = ["staff"], "billing:write" = ["accounting"], audit = [] }
"#;

/// Text as Notepad saves it.
fn of_windows(text: &str) -> String {
    format!("\u{feff}{}", text.replace('\n', "\r\n"))
}

/// Applies a file. Returns the exit code, and the output for each app by its name.
pub(super) fn apply(
    directory: &CliTestCluster,
    apps: &str,
    options: &[&str],
) -> (Option<i32>, BTreeMap<String, Value>) {
    let file = directory.write_file("apps.toml", &of_windows(apps));
    let output = directory.run(&[&["app", "apply", &file, "--output", "json"], options].concat());
    let lines = serde_json::Deserializer::from_slice(&output.stdout).into_iter::<Value>();
    let lines = lines.map(|line| line.expect("JSON"));
    let apps = lines.map(|app| (text(&app, "name").to_owned(), app));
    (output.status.code(), apps.collect())
}

/// The outcomes for billing, orders, portal and reports.
fn outcomes(directory: &CliTestCluster, apps: &str, options: &[&str]) -> Vec<Value> {
    let apps = apply(directory, apps, options).1.into_values();
    apps.map(|app| app["outcome"].clone()).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_file_defines_apis_in_any_order_and_replaces_what_it_lists() {
    let directory = CliTestCluster::with_groups().await;
    directory.write_file("reports.pem", &of_windows(CLIENT_KEY));
    let before = directory.revision();
    let twice = APPS.replace("orders.example", "billing.example");
    assert_eq!(apply(&directory, &twice, &[]).0, Some(2));
    assert_eq!(outcomes(&directory, APPS, &["--dry-run"]), ["created"; 4]);
    assert_eq!(directory.revision(), before);

    let (exit, apps) = apply(&directory, APPS, &[]);
    assert_eq!(exit, Some(0), "{apps:?}");
    let has_secret = apps.values().map(|app| app["client_secret"] != "");
    assert_eq!(has_secret.collect::<Vec<_>>(), [true, true, false, false]);
    assert_eq!(apps["orders"]["calls"], json!(["billing"]));
    assert_eq!(apps["billing"]["calls"], json!(["orders"]));
    let reports = directory.object("app show reports");
    assert_eq!(reports["key_fingerprints"], json!([FINGERPRINT]));
    let before = directory.revision();
    assert_eq!(outcomes(&directory, APPS, &[]), ["unchanged"; 4]);
    assert_eq!(directory.revision(), before);

    directory.printed("group modify staff --add grants=billing-old:read");
    let fewer = r#"app = [
        { name = "portal", calls = ["orders"], roles = { viewer = ["accounting"] }, claims = {}, client_ids = ["Two", "One"] },
        { name = "billing", scopes = { "billing:read" = ["accounting"] } },
    ]"#;
    assert_eq!(outcomes(&directory, fewer, &["--dry-run"]), ["changed"; 2]);
    assert_eq!(outcomes(&directory, fewer, &[]), ["changed"; 2]);
    assert_eq!(outcomes(&directory, fewer, &[]), ["unchanged"; 2]);
    let grants =
        |group| directory.object(&format!("group show {group}"))["attributes"]["grants"].clone();
    assert_eq!(grants("staff"), json!(["billing-old:read"]));
    assert_eq!(
        grants("accounting"),
        json!(["portal:viewer", "billing:read"])
    );
    let portal = directory.object("app show portal");
    for (key, expected) in [
        ("calls", json!(["orders"])),
        ("claims", json!({})),
        ("client_ids", json!(["Two", "One"])),
        ("staff_claims", json!({"no": "employee_number"})),
        ("registration", json!(true)),
        ("consent", json!(true)),
    ] {
        assert_eq!(portal[key], expected, "{key}");
    }

    // The API's new scopes are refused, so no new machine may call it.
    let failing = r#"app = [
        { name = "mirror", calls = ["orders"] },
        { name = "orders", scopes = { read = [] }, claims = { a = "unknown" } },
    ]"#;
    assert_eq!(outcomes(&directory, failing, &[]), ["failed"; 2]);
    assert_eq!(directory.lookup("mirror")["attributes"], json!({}));
}
