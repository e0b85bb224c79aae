//! Compares what servers and commands emit with the snapshots in `compatibility/surface/`.
//!
//! The tests only drive the program, so `QUORID_TEST_PROGRAM` can name a released one.

mod commands;
pub(crate) mod outgoing;
mod sources;
mod stored;

use quorid_lab::testbed::Testbed;
use quorid_test_support::{
    ISSUER,
    app::{App, CALLBACK, decode, text, user_info},
    browser::Browser,
    http::{Server, json},
    notices::Notices,
    proxy::{self, Visit},
    snapshot::{PublicApiSnapshotLines, assert_kept},
};
use serde_json::Value;

use crate::{
    apis::CLIENT_KEY,
    directory::{CliTestCluster, program},
};

/// Keys whose values are a vocabulary that programs match on.
const VOCABULARY: &[&str] = &[
    "acr",
    "alg",
    "algorithm",
    "amr",
    "crv",
    "error",
    "kind",
    "kty",
    "of",
    "outcome",
    "requirement",
    "token_type",
    "typ",
    "use",
];

#[tokio::test(flavor = "multi_thread")]
async fn claims_documents_and_headers_stay() {
    let directory = start().await;
    directory.set_up_sso();
    let mut browser = log_in(&directory).await;
    let mut notices = Notices::listen().await;
    let add = format!(
        "app create notes --everybody --flow authorization_code --flow refresh_token --flow device_code --redirect-uri {CALLBACK} --backchannel-logout {}",
        notices.url
    );
    let app = App(run(&directory, &add).remove(0));
    // An unconfirmed factor gives `mfa` only at an app that requires one.
    run(&directory, "mfa require --app notes --yes");
    directory.succeed(proxy::ADD);
    let (at, mut facts) = (Server(&directory.cluster, 0), Facts::default());

    for (name, path) in [
        ("discovery", "/.well-known/openid-configuration"),
        ("jwks", "/oauth2/jwks"),
    ] {
        facts.add(name, &json(&at.send(path, &[], &[]).await));
    }
    let back = browser.open(at, &app.authorization()).await;
    let tokens = app.redeem(at, &back).await;
    facts.add_tokens("code", &tokens);
    facts.add_tokens("refresh", &app.refresh(at, &tokens).await);
    facts.add("userinfo", &user_info(at, &tokens).await);
    for kind in ["access_token", "refresh_token"] {
        let form = [("token", text(&tokens, kind))];
        let answer = app.post(at, "/oauth2/introspect", &form).await;
        facts.add(&format!("introspection of {kind}"), &answer);
    }

    let codes = app.device_codes(at).await;
    facts.add("device codes", &codes);
    facts.add("token error", &app.poll(at, &codes).await);
    let page = browser
        .open(at, text(&codes, "verification_uri_complete"))
        .await;
    browser.press(at, &page, "Log in", &[]).await;
    facts.add_tokens("device", &app.poll(at, &codes).await);

    let verdict = Visit::log_in([at; 2], &mut browser).await.verdict(at).await;
    for (name, value) in verdict.headers() {
        if name.as_str().starts_with("remote-") {
            let value = String::from_utf8_lossy(value.as_bytes());
            facts.0.insert(format!("forward-auth: {name} = {value}"));
        }
    }

    browser.log_out(at).await;
    facts.add_token("logout_token", &notices.next().await);
    facts.add("token error", &app.refresh(at, &tokens).await);
    facts.add("userinfo error", &user_info(at, &tokens).await);
    assert_kept(
        "sso.txt",
        &facts.0,
        "Apps refuse logins, or lose the names and groups of people. Send the old claim, key or header beside the new one.",
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn the_json_of_commands_stays() {
    let directory = start().await;
    let mut facts = Facts::default();
    let mut note = |command: &str| {
        let words = command.split(' ');
        let forms = words
            .clone()
            .filter(|word| ["--dry-run", "--revoke"].contains(word));
        let name = words.take(2).chain(forms).collect::<Vec<_>>().join(" ");
        // Both commands print the same JSON.
        let name = name.replace("app modify", "app create");
        let mut lines = run(&directory, command);
        for line in &lines {
            facts.add(&format!("quorid {name}"), line);
        }
        lines.remove(0)
    };
    note(&format!("sso init {ISSUER}"));
    log_in(&directory).await;
    directory.succeed(&["token", "create", "ana"]);
    // One app of the file fails, because a deleted account keeps its name.
    directory.succeed(&["create", "reserved", "Gone"]);
    directory.succeed(&["delete", "reserved"]);
    let apps = r#"app = [
        { name = "gitea", url = "https://git.example.org", groups = ["staff"], display_name = "Code" },
        { name = "kubelogin", everybody = true },
        { name = "reserved", everybody = true, redirect_uris = ["https://app.example.org/"] },
    ]"#;
    directory.write_file("apps.toml", apps);
    for command in [
        "sso modify --name Example",
        "sso show",
        "app create gitea --url https://git.example.org --group staff --dry-run",
        "app create gitea --url https://git.example.org --group staff",
        "app modify gitea --logout-uri https://git.example.org/bye --dry-run",
        "app modify gitea --logout-uri https://git.example.org/bye",
        "app modify gitea",
        "app list",
        "app show gitea",
        "app icon gitea --remove",
        "app apply apps.toml --dry-run",
        "app apply apps.toml",
        "app delete kubelogin --dry-run",
        "app delete kubelogin",
        "mfa list ana",
        "mfa require --group staff --dry-run",
        "mfa require --group staff --yes",
        "mfa require --app gitea --reauthenticate --yes",
        "mfa require --roles --yes",
        "mfa waive --group staff --dry-run",
        "mfa waive --group staff",
        "mfa reset ana --dry-run",
        "mfa reset ana",
        "sso rekey --yes",
    ] {
        note(command);
    }
    let secret = note("app secret gitea");
    note(&format!(
        "app secret gitea --revoke {}",
        text(&secret, "id")
    ));
    assert_kept(
        "sso-commands.txt",
        &facts.0,
        "Scripts that read them get null. Print the old key, with the same type, beside the new one.",
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn tokens_for_apis_and_the_json_of_their_commands_stay() {
    let directory = start().await;
    directory.set_up_sso();
    let mut browser = log_in(&directory).await;
    let (at, mut facts) = (Server(&directory.cluster, 0), Facts::default());
    directory.write_file("public.pem", CLIENT_KEY);
    let url = "https://app.example.org/client.json";
    let document = serde_json::json!({"client_id": url, "redirect_uris": [CALLBACK]});
    directory.write_file("client.json", &document.to_string());
    let mut note = |command: &str| {
        let name = command.split(' ').take(2).collect::<Vec<_>>().join(" ");
        let mut lines = run(&directory, command);
        for line in &lines {
            facts.add(&format!("quorid {name}"), line);
        }
        App(lines.remove(0))
    };
    note("app create billing --api urn:billing --scope read=staff");
    let orders = note(
        "app create orders --api urn:orders --scope read=staff --calls billing --subject mail",
    );
    let machine = note("app create reports --calls orders");
    let app = note(&format!(
        "app create portal --everybody --redirect-uri {CALLBACK} --calls orders --role admin=staff --claim language=locale \
         --staff-claim number=phone --group-filter st* --client-id Portal"
    ));
    run(&directory, "group add staff reports");
    run(&directory, "mfa require --app portal --yes");
    for command in [
        &format!(
            "app create assistant --everybody --document {url} --document-file client.json --client-key public.pem"
        ),
        "app list",
        "app show assistant",
        "app show orders",
        "app show portal",
        "app preview portal ana",
        "app preview reports --scope unknown",
    ] {
        note(command);
    }

    let back = browser.open(at, &app.authorization()).await;
    let tokens = app.redeem(at, &back).await;
    facts.add_tokens("code", &tokens);
    let form = [("grant_type", "client_credentials")];
    let own = machine.post(at, "/oauth2/token", &form).await;
    let form = [
        (
            "grant_type",
            "urn:ietf:params:oauth:grant-type:token-exchange",
        ),
        (
            "subject_token_type",
            "urn:ietf:params:oauth:token-type:access_token",
        ),
        ("subject_token", text(&tokens, "access_token")),
    ];
    let exchanged = orders.post(at, "/oauth2/token", &form).await;
    for (grant, answer) in [("client credentials", &own), ("exchange", &exchanged)] {
        facts.add(&format!("tokens by {grant}"), answer);
        facts.add_token(
            &format!("access_token by {grant}"),
            text(answer, "access_token"),
        );
    }
    for (holder, answer) in [("person", &tokens), ("machine", &own)] {
        let form = [("token", text(answer, "access_token"))];
        let answer = orders.post(at, "/oauth2/introspect", &form).await;
        assert_eq!(answer["active"], true, "{holder}");
        facts.add(&format!("introspection for a {holder}"), &answer);
    }
    assert_kept(
        "apis.txt",
        &facts.0,
        "APIs refuse tokens, or scripts get null. Send the old claim or key, with the same type, beside the new one.",
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn columns_of_exports_keep_their_positions() {
    let directory = start().await;
    run(&directory, "schema create custom --of accounts,groups");
    let mut facts = PublicApiSnapshotLines::new();
    for command in [&["export"][..], &["group", "export"]] {
        let header = directory.succeed(&[command, &["--format", "csv"]].concat());
        for (position, column) in (1..).zip(header.trim().split(',')) {
            facts.insert(format!(
                "quorid {}: {position:03} {column}",
                command.join(" ")
            ));
        }
    }
    assert_kept(
        "columns.txt",
        &facts,
        "Scripts that count columns get other values. Append new columns.",
    );
}

async fn start() -> CliTestCluster {
    // A single server does not need the time-outs `busy`.
    let cluster = Testbed::builder(program())
        .servers(1)
        .start()
        .await
        .expect("a cluster");
    CliTestCluster { cluster }
}

/// Creates a user with a value for every claim, who logs in with a second factor and has the device
/// remembered.
async fn log_in(directory: &CliTestCluster) -> Browser {
    let code = directory.add_user_with_totp("ana").await.next_code();
    for command in [
        "modify ana --set given_name=Ana --set family_name=Lima --set mail=ana@example.org --set phone=112 \
         --set locale=en-GB --set zone=Europe/Lisbon",
        "group create staff --member ana",
        "group create Évora,Faro --member ana",
    ] {
        run(directory, command);
    }
    let (at, mut browser) = (Server(&directory.cluster, 0), Browser::default());
    let page = browser.log_in(at, "ana").await;
    let fields = [("code", &*code), ("remember", "yes")];
    browser.press(at, &page, "Continue", &fields).await;
    browser
}

/// Returns the JSON lines that a command prints, also if it fails in part.
fn run(directory: &CliTestCluster, command: &str) -> Vec<Value> {
    let words: Vec<_> = command.split(' ').chain(["--output", "json"]).collect();
    let output = directory
        .admin(&words)
        .current_dir(directory.cluster.directory())
        .output();
    let output = output.expect("the command runs");
    assert!(!output.stdout.is_empty(), "{command}: {output:?}");
    let lines = serde_json::Deserializer::from_slice(&output.stdout).into_iter();
    lines.collect::<Result<_, _>>().expect("JSON")
}

/// Lines such as `userinfo: .groups[] string`, with paths as `jq` writes them.
#[derive(Default)]
struct Facts(PublicApiSnapshotLines);

impl Facts {
    /// Adds an answer of the token endpoint, and the tokens in it.
    fn add_tokens(&mut self, grant: &str, answer: &Value) {
        self.add(&format!("tokens by {grant}"), answer);
        for kind in ["id_token", "access_token"] {
            self.add_token(&format!("{kind} by {grant}"), text(answer, kind));
        }
    }

    fn add_token(&mut self, name: &str, token: &str) {
        let [header, claims] = decode(token);
        self.add(&format!("{name}, header"), &header);
        self.add(name, &claims);
    }

    fn add(&mut self, name: &str, document: &Value) {
        self.walk(&format!("{name}: "), document, name == "discovery");
    }

    /// Adds the types of all values below `path`. With `is_fixed`, the values are promised too,
    /// except `false`: what is not supported may become so.
    fn walk(&mut self, path: &str, value: &Value, is_fixed: bool) {
        let kind = match value {
            Value::Object(fields) if !fields.is_empty() => {
                for (key, field) in fields {
                    let is_message = field.as_str().is_some_and(|text| text.contains(": "));
                    let is_word =
                        !field.is_object() && !is_message && VOCABULARY.contains(&key.as_str());
                    self.walk(&format!("{path}.{key}"), field, is_fixed || is_word);
                }
                return;
            }
            Value::Array(items) => {
                for item in items {
                    self.walk(&format!("{path}[]"), item, is_fixed);
                }
                "array"
            }
            Value::Object(_) => "object",
            Value::String(_) => "string",
            Value::Number(_) => "number",
            Value::Bool(_) => "boolean",
            Value::Null => "null",
        };
        self.0.insert(format!("{path} {kind}"));
        if is_fixed && (value.is_string() || *value == true) {
            self.0.insert(format!("{path} = {value}"));
        }
    }
}
