//! Tests of `quorid app` for APIs, machines and claims.

mod access;
mod documents;
mod files;
mod providers;
mod rekey;

use std::{env, process::Command};

use quorid_test_support::app::{decode, text};
use serde_json::{Value, json};

use crate::directory::CliTestCluster;

/// A public key of P-256, and its SHA-256 by OpenSSL.
pub(crate) const CLIENT_KEY: &str = include_str!("files/client-key.pem");
const FINGERPRINT: &str = "0364d696b52a29cfbd9f2ba9e97ed024bda0fe86939a217b38a399e16e43624c";
const BILLING: &str = "app create billing --api https://billing.example.org \
    --scope billing:read=staff --scope billing:write=accounting";

impl CliTestCluster {
    /// Starts a server that is its own issuer, with `ana` in the group `staff` and `ben` in
    /// `accounting`.
    async fn with_groups() -> Self {
        let directory = Self::start().await;
        let issuer = format!("https://{}", directory.cluster.client_address(0));
        directory.succeed(&["sso", "init", &issuer]);
        for command in [
            "create ana Ana --set mail=ana@example.org --set department=Sales --set employee_number=7",
            "create ben Ben",
            "group create staff --member ana",
            "group create accounting --member ben",
        ] {
            directory.printed(command);
        }
        directory
    }

    /// Runs a command whose words have no spaces, and returns its text.
    fn printed(&self, command: &str) -> String {
        self.succeed(&command.split(' ').collect::<Vec<_>>())
    }

    /// The same, for a command that prints one JSON object.
    fn object(&self, command: &str) -> Value {
        serde_json::from_str(&self.printed(&format!("{command} --output json"))).expect("JSON")
    }

    /// Runs a command that must fail, and returns its exit code and its errors.
    fn errors(&self, command: &str) -> (Option<i32>, String) {
        let output = self.run(&command.split(' ').collect::<Vec<_>>());
        assert!(!output.status.success(), "{command}");
        let errors = String::from_utf8(output.stderr).expect("text");
        (output.status.code(), errors)
    }

    /// Revision of the last change. That of the directory also rises with each batch of events.
    fn revision(&self) -> Value {
        let changes = self.printed("changes --output json");
        let last = changes.lines().last().expect("a change");
        serde_json::from_str::<Value>(last).expect("JSON")["revision"].take()
    }

    /// Runs a line in an admin's shell, and returns its output.
    fn paste(&self, line: &str) -> String {
        let quorid = self.admin(&[]);
        let settings = quorid.get_envs();
        let output = Command::new("sh")
            .args(["-c", &format!("quorid() {{ \"$0\" \"$@\"; }}; {line}")])
            .arg(quorid.get_program())
            .env_clear()
            .env("PATH", env::var_os("PATH").expect("a PATH"))
            .envs(settings.filter_map(|(name, value)| Some((name, value?))))
            .output()
            .expect("a shell");
        assert!(output.status.success(), "{line}: {output:?}");
        String::from_utf8(output.stdout).expect("text")
    }
}

/// Returns the rest of the line that begins with `start`.
fn after<'a>(text: &'a str, start: &str) -> &'a str {
    let found = text.lines().find_map(|line| line.strip_prefix(start));
    found
        .unwrap_or_else(|| panic!("no {start} in {text}"))
        .trim()
}

#[tokio::test(flavor = "multi_thread")]
async fn the_printed_commands_give_a_machine_a_token_that_its_api_accepts() {
    let directory = CliTestCluster::with_groups().await;
    let group = "Ana's $HOME";
    directory.succeed(&["group", "create", group]);
    let api = directory.printed(BILLING);
    directory.succeed(&[
        "app",
        "modify",
        "billing",
        "--scope",
        &format!("audit={group}"),
    ]);
    let machine = directory.printed("app create reports --calls billing");
    let curl = |arguments: &str| -> Value {
        serde_json::from_str(&directory.paste(&format!("curl {arguments}"))).expect("JSON")
    };
    let token = || curl(after(&machine, "curl"));
    assert_eq!(token()["error"], "invalid_scope");

    directory.paste(after(&machine, "For audit of billing:"));
    let answer = token();
    let access_token = text(&answer, "access_token");
    let [header, claims] = decode(access_token);
    assert_eq!(header["alg"], "ES256");
    assert_eq!(claims["scope"], "audit");
    assert_eq!(claims["aud"], after(&api, "audience"));
    assert_eq!(claims["iss"], after(&api, "issuer"));
    let previewed = directory.object("app preview reports")["access_token"].clone();
    for claim in ["sub", "aud", "scope", "client_id"] {
        assert_eq!(previewed[claim], claims[claim], "{claim}");
    }

    let ca = format!("--cacert '{}'", directory.cluster.authority().display());
    let keys = curl(&format!("{ca} {}", after(&api, "JWKS URL")));
    let keys = keys["keys"].as_array().expect("keys");
    assert!(keys.iter().any(|key| key["kid"] == header["kid"]));
    let is_active = |secret: &str| {
        let (id, url) = (after(&api, "client id"), after(&api, "introspection URL"));
        curl(&format!(
            "{ca} -u {id}:{secret} {url} -d token={access_token}"
        ))["active"]
            .clone()
    };
    assert_eq!(is_active(after(&api, "client secret")), true);

    let listed = directory.printed("app list");
    assert!(after(&listed, "billing").contains("https://billing.example.org"));
    assert!(after(&listed, "reports").contains("an M2M app"));
    let secret = directory.printed("app secret billing");
    directory.printed("app delete reports");
    assert_eq!(token()["error"], "invalid_client");
    assert_eq!(is_active(secret.trim()), false);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_app_gets_its_claims_and_the_preview_says_who_is_refused() {
    let directory = CliTestCluster::with_groups().await;
    directory.printed(BILLING);
    directory.printed("group create git-core --member ana");
    let add = "app create Portal --everybody --redirect-uri https://portal.example.org/callback --calls billing --role admin=staff \
        --claim dept=department --staff-claim no=employee_number --group-filter git-* --subject mail --client-id urn:portal";
    assert_eq!(directory.object(add)["client_id"], "urn:portal");
    assert_eq!(directory.object(add)["outcome"], "unchanged");
    let preset =
        directory.printed("app create Grafana --everybody --url https://grafana.example.org");
    assert_eq!(after(&preset, "client id"), after(&preset, "client_id ="));
    let shown = directory.object("app show Portal");
    for (key, expected) in [
        ("name", json!("portal")),
        ("client_ids", json!(["urn:portal", "Portal"])),
        ("calls", json!(["billing"])),
        ("subject", json!("email")),
        ("roles", json!({"admin": ["staff"]})),
        ("claims", json!({"dept": "department"})),
        ("staff_claims", json!({"no": "employee_number"})),
    ] {
        assert_eq!(shown[key], expected, "{key}");
    }
    let shown = directory.printed("app show billing");
    assert_eq!(after(&shown, "API scope"), "billing:read, granted by staff");

    let ana = directory.object("app preview portal ana");
    for (claim, expected) in [
        ("sub", json!("ana@example.org")),
        ("roles", json!(["admin"])),
        ("groups", json!(["git-core"])),
        ("dept", json!("Sales")),
        ("no", json!("7")),
    ] {
        assert_eq!(ana["id_token"][claim], expected, "{claim}");
    }
    let read = directory.printed("app preview portal ana --scope billing:read");
    assert!(read.starts_with("ana has access to portal"), "{read}");
    assert_eq!(after(&read, "scope"), "billing:read");
    for (request, cause) in [
        ("ana --scope billing:write", "scope"),
        ("ana --resource https://other.example.org", "API"),
        ("ben", "mail"),
    ] {
        let command = format!("app preview portal {request}");
        let preview = directory.object(&command);
        assert_eq!(preview["allowed"], false, "{request}");
        assert_eq!(preview["access_token"], Value::Null);
        let refusal = text(&preview, "refusal");
        assert!(refusal.contains(cause), "{refusal}");
        assert!(directory.printed(&command).contains(refusal));
    }
    assert_eq!(directory.errors("app preview portal nobody").0, Some(3));

    let changed = directory.printed(
        "app modify portal --claim dept=real_name --role viewer=staff --id-token-lifetime 2h",
    );
    let is_new_value =
        |line: &str| line.starts_with("  id_token_lifetime:") && line.ends_with("2h");
    assert!(changed.lines().any(is_new_value), "{changed}");
    let shown = directory.object("app show portal");
    assert_eq!(shown["claims"], json!({"dept": "full_name"}));
    let shown = directory.printed("app show portal");
    assert_eq!(shown.matches("allowed flows").count(), 1, "{shown}");
    let claims = &directory.object("app preview portal ana")["id_token"];
    assert_eq!(claims["dept"], "Ana");
    assert_eq!(claims["roles"], json!(["admin", "viewer"]));

    // An empty value clears a list, and other lists still grow.
    let cleared = directory.object(
        "app modify portal --role= --claim= --group-filter= --calls= --client-id urn:other",
    );
    for (key, expected) in [
        ("roles", json!({})),
        ("claims", json!({})),
        ("group_filter", json!([])),
        ("calls", json!([])),
        ("staff_claims", json!({"no": "employee_number"})),
        ("client_ids", json!(["urn:portal", "Portal", "urn:other"])),
    ] {
        assert_eq!(cleared[key], expected, "{key}");
    }

    // An empty value before others replaces only that list.
    directory.printed(
        "app modify portal --role admin=staff --group-filter a-* --map-claim a=x --claim dept=department",
    );
    let replaced = directory.object(
        "app modify portal --role= --role viewer=staff --group-filter= --group-filter b-* \
         --map-claim= --map-claim b=y --claim nick=real_name",
    );
    for (key, expected) in [
        ("roles", json!({"viewer": ["staff"]})),
        ("group_filter", json!(["b-*"])),
        ("mapped_claims", json!(["b=y"])),
        ("claims", json!({"dept": "department", "nick": "full_name"})),
    ] {
        assert_eq!(replaced[key], expected, "{key}");
    }

    // What a command prints can be sent back, and changes nothing.
    let patch = |body: &Value| {
        let file = directory.write_file("app.json", &body.to_string());
        directory.run(&["api", "-X", "PATCH", "/apps/reports", "--input", &file])
    };
    for command in [
        "app create reports --calls billing",
        "app modify reports --access-token-lifetime 5m",
        "app show reports",
    ] {
        let patched = patch(&directory.object(command));
        assert!(patched.status.success(), "{command}: {patched:?}");
        let app: Value = serde_json::from_slice(&patched.stdout).expect("JSON");
        assert_eq!(app["plan"]["items"], json!([]), "{command}");
    }
    let rejected = patch(&json!({"client_secret": "chosen"}));
    assert!(!rejected.status.success(), "{rejected:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn wrong_options_change_nothing_and_a_private_key_is_not_shown() {
    let directory = CliTestCluster::with_groups().await;
    directory.printed(&format!("{BILLING} --client-id invoices"));
    let key = directory.write_file("public.pem", CLIENT_KEY);
    let private = directory.cluster.admin_files().key;
    let private_text = std::fs::read_to_string(&private).expect("a key");
    let secret_line = private_text.lines().nth(1).expect("a line of base64");
    let bare = directory.write_file("bare.pem", secret_line);
    let app = "--everybody --redirect-uri https://a.example.org/";
    let before = directory.revision();
    for (command, exit, part) in [
        ("create a --scope read", 2, "only APIs"),
        ("create a --api urn:a --scope openid", 2, "OpenID Connect"),
        ("create a --api urn:a --scope read=nobody", 3, "nobody"),
        (
            "create a --api https://BILLING.example.org/ --everybody",
            1,
            "address",
        ),
        (
            "create a --api urn:a --client-id billing",
            2,
            "app `billing`",
        ),
        ("create invoices --api urn:a", 2, "app `billing`"),
        ("create a --calls ana", 3, "no API `ana`"),
        ("create a --calls billing --public", 2, "redirect URI"),
        ("create a --calls billing --registration", 2, "redirect URI"),
        (
            &format!("modify billing {app} --registration"),
            2,
            "without its secret",
        ),
        (
            "create a --calls billing --group staff",
            2,
            "quorid group add",
        ),
        (&format!("create a {app} --role admin"), 2, "NAME=GROUP"),
        (&format!("create a {app} --claim sub=mail"), 2, "claim"),
        (
            &format!("create a {app} --claim a=mail --claim a=title"),
            2,
            "twice",
        ),
        (
            &format!("create a {app} --claim no=employee_number"),
            1,
            "staff",
        ),
        (
            &format!("create a {app} --public --client-key {key}"),
            2,
            "public",
        ),
        (
            &format!("modify billing {app} --role read=accounting"),
            2,
            "scope",
        ),
        (
            "modify billing --scope read=accounting --claim a=b",
            1,
            "attribute",
        ),
        (
            &format!("modify billing --client-key {}", private.display()),
            2,
            "private key",
        ),
        (
            &format!("modify billing --client-key {bare}"),
            2,
            "public key",
        ),
    ] {
        let (code, errors) = directory.errors(&format!("app {command}"));
        assert!(
            code == Some(exit) && errors.contains(part),
            "{command}: {errors}"
        );
        assert!(!errors.contains(secret_line), "{errors}");
    }
    let pasted = directory.run(&["app", "modify", "billing", "--client-key", &private_text]);
    let errors = String::from_utf8_lossy(&pasted.stderr);
    assert!(errors.contains("by its file name") && !errors.contains(secret_line));
    assert_eq!(directory.revision(), before);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_service_is_removed_again_if_its_groups_cannot_be_set() {
    let directory = CliTestCluster::with_groups().await;
    // A group without room for another grant interrupts the command after the account was created.
    let full: String = (0..256).map(|n| format!(" --add grants=old:{n}")).collect();
    directory.printed(&format!("group modify staff{full}"));
    let add = format!(
        "{BILLING} --calls billing --everybody --redirect-uri https://billing.example.org/callback"
    );
    let (_, errors) = directory.errors(&add);
    assert!(errors.contains("grants"), "{errors}");
    let services = directory.printed("service list");
    assert!(!services.contains("billing"), "{services}");

    directory.printed("group modify staff --set grants=old:read");
    let continued = directory.object(&add);
    assert_eq!(continued["scopes"]["billing:read"], json!(["staff"]));
    assert_eq!(continued["calls"], json!(["billing"]));
    assert_ne!(continued["client_secret"], "");

    let old = directory.object("app create old --api urn:old --scope read");
    assert_eq!(old["scopes"]["read"], json!([]));
}

#[tokio::test(flavor = "multi_thread")]
async fn an_api_can_require_a_second_factor() {
    let directory = CliTestCluster::start().await;
    directory.set_up_sso();
    directory.succeed(&[
        "app",
        "create",
        "billing",
        "--everybody",
        "--api",
        "https://billing.example.org",
    ]);
    let is_required = || directory.lookup("billing")["attributes"]["needs_second_factor"] == true;
    directory.succeed(&["mfa", "require", "--app", "billing", "--yes"]);
    assert!(is_required());
    directory.succeed(&["mfa", "waive", "--app", "billing"]);
    assert!(!is_required());
}
