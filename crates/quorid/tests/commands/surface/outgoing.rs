//! Messages that servers send to other programs, and the checks that each kind has a sample.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, Mutex},
};

use base64::{Engine as _, prelude::BASE64_STANDARD};
use quorid_presets::SAML_PRESETS;
use quorid_test_support::{
    app::{App, CALLBACK, text},
    browser::{Browser, PASSWORD, between},
    http::Server,
    receiver::{Receiver, Request},
    snapshot::{assert_kept, recorded},
};
use serde_json::{Value, json};

use super::{Facts, commands::wait_for_wiki, log_in, run, sources, start};

/// Source files that send requests by HTTP, each with the snapshot that has their samples.
const SENDERS: [(&str, Option<&str>); 14] = [
    // Kubernetes defines these requests, and `make kubernetes-test` sends them to a real cluster.
    ("cli/src/commands/platform/kubernetes/api.rs", None),
    // Asks Quorid's own servers.
    ("cli/src/commands/platform/probe.rs", None),
    // Fetches a public document.
    ("cli/src/shared/files.rs", None),
    // Asks Quorid's own servers.
    ("frontend/src/doctor.rs", None),
    // RFC 8555 defines these requests, and `make acme-test` sends them to a real CA.
    ("outbound/src/acme/transport.rs", None),
    // S3 defines these requests, and `make bucket-test` sends them to a real server.
    ("outbound/src/bucket.rs", None),
    // AWS defines these requests, and `make recovery-test` sends them to a mock.
    ("outbound/src/bucket/role.rs", None),
    ("outbound/src/logout_notices.rs", Some("logout-notices.txt")),
    // RFC 6749 defines these requests, and the tests of the file compare them byte for byte.
    ("outbound/src/oauth.rs", None),
    (
        "outbound/src/provisioning/scim/remote.rs",
        Some("scim-requests.txt"),
    ),
    ("outbound/src/provisioning/webhook.rs", Some("webhooks.txt")),
    // OTLP defines these messages, and the names of spans are no promise.
    ("runtime/src/traces/export.rs", None),
    // The providers of `make golden-test` get these requests.
    ("service/src/providers/remote.rs", None),
    // Asks Quorid's own servers.
    ("web/src/console/site/domain.rs", None),
];

#[test]
fn every_sender_has_samples() {
    let sources = sources::all();
    let senders = sources
        .iter()
        .filter(|(_, text)| text.contains("http_client") && text.contains("Request::"));
    assert_eq!(
        senders.map(|(path, _)| path.as_str()).collect::<Vec<_>>(),
        SENDERS.map(|(path, _)| path),
        "record the messages of a new sender, and add it to SENDERS"
    );
    for snapshot in SENDERS.iter().filter_map(|(_, snapshot)| *snapshot) {
        assert!(!recorded(snapshot).is_empty(), "{snapshot}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn webhooks_stay() {
    let directory = start().await;
    directory.set_up_sso();
    let mut receiver = Receiver::listen(|_| String::new()).await;
    directory.write_file("password", PASSWORD);
    // So many long names make a message too large for their list.
    let crowd: Vec<_> = (0..900).map(|number| format!("p{number:030}")).collect();
    let file = format!("login_name,real_name\n{},P\n", crowd.join(",P\n"));
    directory.succeed(&["import", &directory.write_file("crowd.csv", &file)]);
    run(
        &directory,
        &format!(
            "provisioning create audit --webhook {} --event login",
            receiver.url
        ),
    );
    run(&directory, "provisioning test audit");
    run(&directory, "create ana Ana --password-file password");
    let at = Server(&directory.cluster, 0);
    Browser::default().log_in(at, "ana").await;
    let change = run(&directory, "modify ana --set title=Cook").remove(0);
    let revision = u64::from_str_radix(text(&change, "etag"), 16).expect("a version");
    for command in [
        &format!("revert {revision}"),
        "modify ana --remove-password",
        "service create ci",
        "token create ci --label web",
        "group create staff --member ci",
        &format!("group add staff {}", crowd.join(" ")),
        "group add staff ana --for 1d --reason ticket",
        "group add staff ana --for 2d --reason ticket",
        "delete ana",
        "restore ana",
        "service delete ci",
        "restore ci",
        "group delete staff",
        "restore group:staff",
        "modify ana anna",
        "free-name ana",
        "delete anna",
        "purge anna --yes",
        "service delete ci",
        "purge ci --yes",
        "group delete staff",
        "purge group:staff --yes",
        "cluster settings --set lockout=10m",
        "cluster revoke admin gone --yes",
        "sso modify --name Example",
        "schema create badge",
    ] {
        run(&directory, command);
    }

    let mut facts = Facts::default();
    while !facts
        .0
        .contains("directory.changed: .data.name = \"schema\"")
    {
        let request = receiver.next().await.expect("a webhook");
        let body: Value = serde_json::from_str(request.body()).expect("JSON");
        let kind = text(&body, "type");
        facts.add_headers(request.method().as_str(), &request);
        facts.add(kind, &body);
        let key = if kind == "directory.changed" {
            "name"
        } else {
            "password"
        };
        if let Some(word) = body["data"].get(key) {
            facts.walk(&format!("{kind}: .data.{key}"), word, true);
        }
    }
    // A new cluster has neither a gap nor a lower level. The samples of these two are in the tests
    // of `message.rs`. A restore is not among the stored changes, from which webhooks are made.
    facts.assert_cover(
        "outbound/src/provisioning/webhook",
        &["gap", "level", "restore", "webhooks_lost"],
    );
    assert_kept(
        "webhooks.txt",
        &facts.0,
        "Receivers miss changes or refuse them. Send the old type, key or header beside the new one.",
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn requests_to_scim_targets_stay() {
    let directory = start().await;
    directory.set_up_sso();
    let mut receiver = Receiver::listen(scim_app()).await;
    directory.write_file("token", "the-token-of-the-wiki");
    for command in [
        "create ana Ana --set given_name=Ana --set family_name=Lima --set mail=ana@example.org --set title=Cook \
         --set locale=en-GB --set zone=Europe/Lisbon",
        "group create staff --member ana",
        "group create spare",
        &format!("app create wiki --redirect-uri {CALLBACK} --group staff --group spare"),
    ] {
        run(&directory, command);
    }

    let add = format!(
        "provisioning create wiki --scim {} --secret-file token --adopt --delete",
        receiver.url
    );
    let mut facts = Facts::default();
    for (command, awaited) in [
        (add.as_str(), &["PATCH /Groups/ID: add members"][..]),
        (
            "modify ana --set mail=lima@example.org",
            &["PATCH /Users/ID: replace emails"],
        ),
        (
            "modify ana --set title=Chef --set mail=ana@example.org",
            &["PUT /Users/ID"],
        ),
        (
            "group rename staff crew",
            &["PATCH /Groups/ID: replace displayName"],
        ),
        (
            "group remove crew ana",
            &[
                "PATCH /Groups/ID: remove",
                "PATCH /Users/ID: replace active",
            ],
        ),
        ("delete ana", &[]),
        ("purge ana --yes", &["DELETE /Users/ID"]),
        (
            "provisioning compare wiki",
            &["GET /Users?startIndex", "GET /Groups/ID"],
        ),
        ("group delete crew", &[]),
        ("purge group:crew --yes", &["DELETE /Groups/ID"]),
    ] {
        run(&directory, command);
        for beginning in awaited {
            while !facts.0.iter().any(|fact| fact.starts_with(beginning)) {
                let request = receiver.next().await;
                facts.add_scim(&request.unwrap_or_else(|| panic!("{command}: no {beginning}")));
            }
        }
        wait_for_wiki(&directory, |shown| shown["state"] == "current").await;
    }
    // These are values, names in answers, and events of the log.
    let not_sent = "00000000-0000-0000-0000-000000000000 Resources creations_held deactivations_held existing_users_found \
        false groups invalidPath meta mutability nextCursor noTarget object_refused patch receiver_compared resources \
        supported totalResults";
    facts.assert_cover(
        "outbound/src/provisioning/scim/",
        &not_sent.split(' ').collect::<Vec<_>>(),
    );
    assert_kept(
        "scim-requests.txt",
        &facts.0,
        "Apps lose attributes, or keep people who have left. Keep the form of each request.",
    );
}

/// A SCIM app that has a user `known` and a group `spare` of its own. It ignores a `PATCH` of a
/// title, and lists all resources for any filter. The id of a new resource is its `externalId`.
pub(crate) fn scim_app() -> impl Fn(&Request) -> String + Clone + Send + Sync {
    let resources = Arc::new(Mutex::new(BTreeMap::from([
        (
            "/Groups/1".to_owned(),
            json!({"id": "1", "displayName": "spare"}),
        ),
        (
            "/Users/1".to_owned(),
            json!({"id": "1", "userName": "known"}),
        ),
    ])));
    move |request| {
        let mut resources = resources.lock().expect("no answer has panicked");
        let path = request.uri().path();
        let mut body: Value = serde_json::from_str(request.body()).unwrap_or_default();
        let answer = match (request.method().as_str(), resources.get_mut(path)) {
            ("POST", _) if ["/Users", "/Groups"].contains(&path) => {
                body["id"] = body["externalId"].clone();
                resources.insert(format!("{path}/{}", text(&body, "id")), body.clone());
                body
            }
            ("PUT", Some(resource)) => {
                resource.clone_from(&body);
                body
            }
            ("DELETE", _) => resources.remove(path).unwrap_or(json!({})),
            (_, Some(resource)) => {
                for operation in body["Operations"].as_array().into_iter().flatten() {
                    match operation["path"].as_str() {
                        Some(name @ ("active" | "displayName" | "externalId")) => {
                            resource[name] = operation["value"].clone()
                        }
                        Some(path) if path.starts_with("emails[") => {
                            resource["emails"][0]["value"] = operation["value"].clone()
                        }
                        Some(_) | None => {}
                    }
                }
                resource.clone()
            }
            (_, None) => {
                let listed = resources.iter().filter(|(at, _)| at.starts_with(path));
                let listed: Vec<_> = listed.map(|(_, resource)| resource).collect();
                json!({"totalResults": listed.len(), "Resources": listed})
            }
        };
        answer.to_string()
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn saml_responses_and_backchannel_logouts_stay() {
    let directory = start().await;
    directory.set_up_sso();
    let mut browser = log_in(&directory).await;
    let at = Server(&directory.cluster, 0);
    let mut apps = vec![(
        "default",
        format!("--saml-entity urn:crm --redirect-uri {CALLBACK}"),
    )];
    for preset in SAML_PRESETS {
        apps.push((
            preset.name,
            format!("--preset {} --tenant 123456789012", preset.name),
        ));
    }
    let mut facts = Facts::default();
    for (name, options) in apps {
        run(
            &directory,
            &format!("app create {name} --everybody {options} --role admin=staff"),
        );
        let page = browser.open(at, &format!("/saml/start?app={name}")).await;
        let field = between(page.body(), "name=\"SAMLResponse\" value=\"", "\"");
        let xml = BASE64_STANDARD.decode(field).expect("base64");
        facts.add_xml(name, str::from_utf8(&xml).expect("text"));
    }
    assert_kept(
        "saml.txt",
        &facts.0,
        "Apps refuse logins, or lose the names and roles of people. Send the old attribute beside the new one.",
    );

    let mut receiver = Receiver::listen(|_| String::new()).await;
    let add = format!(
        "app create notes --everybody --redirect-uri {CALLBACK} --backchannel-logout {}",
        receiver.url
    );
    let app = App(run(&directory, &add).remove(0));
    app.redeem(at, &browser.open(at, &app.authorization()).await)
        .await;
    browser.log_out(at).await;
    let request = receiver.next().await.expect("a logout notice");
    let mut facts = Facts::default();
    facts.add_headers(request.method().as_str(), &request);
    for (name, _) in request
        .body()
        .split('&')
        .filter_map(|field| field.split_once('='))
    {
        facts
            .0
            .insert(format!("{}: field {name}", request.method()));
    }
    assert_kept(
        "logout-notices.txt",
        &facts.0,
        "People stay logged in at apps. Keep the form of the request.",
    );
}

impl Facts {
    fn add_headers(&mut self, name: &str, request: &Request) {
        for (header, value) in request.headers() {
            let value = value.to_str().expect("text");
            self.0.insert(match header.as_str() {
                "host" | "content-length" | "connection" => continue,
                "accept" | "content-type" | "user-agent" => {
                    format!("{name}: header {header} = {value}")
                }
                _ => format!("{name}: header {header}"),
            });
        }
    }

    fn add_scim(&mut self, request: &Request) {
        let target = request
            .uri()
            .to_string()
            .replace("%20", " ")
            .replace("%22", "\"");
        let target = match target.rsplit_once('/') {
            Some((kind, _)) if !kind.is_empty() => format!("{kind}/ID"),
            _ => without_quoted(&target),
        };
        let name = format!("{} {target}", request.method());
        self.add_headers(&name, request);
        let Ok(body) = serde_json::from_str::<Value>(request.body()) else {
            return;
        };
        self.add(&name, &body);
        self.walk(&format!("{name}: .schemas"), &body["schemas"], true);
        if let Some(addresses) = body.get("emails") {
            self.walk(&format!("{name}: .emails"), addresses, true);
        }
        for operation in body["Operations"].as_array().into_iter().flatten() {
            let path = without_quoted(operation["path"].as_str().unwrap_or("without a path"));
            self.0
                .insert(format!("{name}: {} {path}", text(operation, "op")));
        }
    }

    /// Adds the elements with their attributes, and the values of those that name a claim, a format
    /// or an algorithm.
    fn add_xml(&mut self, name: &str, xml: &str) {
        let tags = xml
            .split('<')
            .filter_map(|rest| Some(rest.split_once('>')?.0));
        for tag in tags.filter(|tag| !tag.starts_with('/')) {
            let (element, attributes) = tag.split_once(' ').unwrap_or((tag, ""));
            self.0.insert(format!("{name}: {element}"));
            for (key, value) in attributes
                .split("\" ")
                .filter_map(|pair| pair.split_once("=\""))
            {
                self.0.insert(match key {
                    "Algorithm" | "Format" | "Method" | "Name" | "NameFormat" | "Value" => {
                        format!("{name}: {element} {key} = {}", value.trim_end_matches('"'))
                    }
                    _ => format!("{name}: {element} {key}"),
                });
            }
        }
    }

    /// Fails for each method and each one-word string of a module that no sample has, such as a new
    /// type or key.
    fn assert_cover(&self, module: &str, exceptions: &[&str]) {
        let is_letter = |letter: char| letter.is_ascii_alphanumeric() || "-_".contains(letter);
        let known = self
            .0
            .iter()
            .flat_map(|fact| fact.split(|letter| !is_letter(letter)));
        let known: BTreeSet<_> = known.chain([""]).collect();
        let sources = sources::all();
        let mut words = BTreeSet::new();
        for (_, text) in sources.iter().filter(|(path, _)| path.starts_with(module)) {
            let strings = text
                .lines()
                .flat_map(|line| line.split('"').skip(1).step_by(2));
            let names = strings.filter(|string| {
                string
                    .chars()
                    .all(|letter| is_letter(letter) || letter == '.')
            });
            words.extend(names.flat_map(|name| name.split('.')));
            let methods = text.split("Method::").skip(1);
            words.extend(methods.filter_map(|rest| rest.split(|letter| !is_letter(letter)).next()));
        }
        assert_eq!(
            words.difference(&known).copied().collect::<Vec<_>>(),
            exceptions,
            "{module} has words that are in no sample; add a step that makes a server send them"
        );
    }
}

/// Replaces each text in quotes by `VALUE`.
fn without_quoted(text: &str) -> String {
    text.split('"').step_by(2).collect::<Vec<_>>().join("VALUE")
}
