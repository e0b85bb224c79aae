//! The JSON of commands, and the check that every command of the command line's definition has a
//! record.

use std::{
    collections::BTreeSet,
    fs,
    time::{Duration, Instant},
};

use quorid_api::proto::{AcmeSettings, ChangeCertificatesRequest};
use quorid_lab::testbed::free_ports;
use quorid_test_support::{
    app::{CALLBACK, text},
    browser::PASSWORD,
    receiver::{Receiver, Request},
    smtp::SmtpServer,
    snapshot::{assert_kept, recorded},
};
use serde_json::{Value, json};

use super::{Facts, outgoing::scim_app, run};
use crate::directory::{CliTestCluster, testbed};

const PATIENCE: Duration = Duration::from_secs(120);

/// Strings that are `null` until a background job sets them. They are recorded as strings.
const SET_IN_BACKGROUND: [&str; 5] = [
    "compare_time",
    "lag",
    "last_error",
    "last_error_time",
    "last_success_time",
];

/// Commands that have no option `--output`.
const WITHOUT_JSON: [&str; 4] = ["completions", "health", "man-pages", "serve"];

/// Commands that need an ACME CA. They print the JSON of `acme show`, by the same function.
const LIKE_ACME_SHOW: [&str; 2] = ["acme renew", "acme set"];

/// Commands that need a public URL. `make rest-tokens-test` runs them.
const IN_LOGIN_TEST: [&str; 4] = ["api", "login", "logout", "whoami"];

/// Commands that need a bucket or Kubernetes. `make platform-test` checks their JSON, if they print
/// any.
const IN_PLATFORM_TEST: [&str; 5] = [
    "platform apply",
    "platform certificates",
    "platform configure",
    "platform kubernetes",
    "platform restore",
];

/// Commands that need more servers or do not end by themselves, each with its item in
/// `make golden-test`.
const IN_GOLDEN_TEST: [(&str, &str); 11] = [
    ("admin invite", "operator invite"),
    ("bench", "bench create"),
    ("cluster add", "cluster add"),
    ("cluster invite", "cluster invite"),
    ("cluster move", "cluster move"),
    ("cluster remove", "cluster remove"),
    ("cluster replace", "cluster replace"),
    ("cluster transfer", "cluster transfer"),
    ("demo", "demo"),
    ("init", "init"),
    ("join", "join as a server"),
];

#[tokio::test(flavor = "multi_thread")]
async fn every_command_has_recorded_json_that_stays() {
    let ports = free_ports(4).expect("ports");
    let [ldap, https, http, closed] =
        [0, 1, 2, 3].map(|index| format!("127.0.0.1:{}", ports[index]));
    // The record has nulls that only a new cluster prints.
    let builder = testbed()
        .restored(false)
        .servers(1)
        .setting("ldap.listen", vec![ldap.clone()])
        .setting("acme.https_listen", https)
        .setting("acme.http_listen", http)
        .setting("ldap.base", "dc=example,dc=org");
    let (_email, cluster) = SmtpServer::with_cluster(builder).await;
    let mut recorder = Recorder {
        directory: CliTestCluster { cluster },
        commands: runnable(&quorid_cli::command(), "quorid"),
        facts: Facts::default(),
    };
    recorder.directory.set_up_sso();
    recorder.objects();
    recorder.requests();
    recorder.files(&ldap);
    recorder.sources(&ldap);
    recorder.providers().await;
    recorder.deliveries().await;
    recorder.site().await;
    recorder.certificates(&closed).await;
    recorder.servers().await;
    assert_kept(
        "commands.txt",
        &recorder.facts.0,
        "Scripts that read them get null. Print the old key, with the same type, beside the new one.",
    );

    let mut missing = recorder.commands;
    for fact in ["commands.txt", "sso-commands.txt", "apis.txt"]
        .into_iter()
        .flat_map(recorded)
    {
        missing.remove(fact.split(':').next().unwrap_or_default());
    }
    let golden = include_str!("../../../../../compatibility/data/directory-0.1.0.json");
    let golden: Value = serde_json::from_str(golden).expect("JSON");
    for (command, item) in IN_GOLDEN_TEST {
        assert!(golden[item]["output"][0].is_object(), "{item}");
        missing.remove(&format!("quorid {command}"));
    }
    for command in [&LIKE_ACME_SHOW[..], &IN_LOGIN_TEST, &IN_PLATFORM_TEST].concat() {
        missing.remove(&format!("quorid {command}"));
    }
    assert_eq!(
        missing.into_iter().collect::<Vec<_>>(),
        WITHOUT_JSON.map(|command| format!("quorid {command}")),
        "commands have no recorded JSON; add a step for each to this test, and run `make surface`"
    );
}

/// Full names of the commands that do something by themselves.
fn runnable(command: &clap::Command, name: &str) -> BTreeSet<String> {
    let mut names = BTreeSet::new();
    if !command.has_subcommands() || command.get_positionals().next().is_some() {
        names.insert(name.to_owned());
    }
    for inner in command.get_subcommands() {
        names.extend(runnable(inner, &format!("{name} {}", inner.get_name())));
    }
    names
}

struct Recorder {
    directory: CliTestCluster,
    commands: BTreeSet<String>,
    facts: Facts,
}

impl Recorder {
    fn objects(&mut self) {
        self.directory.write_file("password", PASSWORD);
        let ana = self.note("create ana Ana --set mail=ana@example.org --password-file password");
        let key = "ssh_public_key=ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIOMqqnkVzrm0SdG6UOoqKLsabgH5C9okWi0dh2l9GKJl";
        self.directory.succeed(&["modify", "ana", "--set", key]);
        let changed = self.note("modify ana --set title=Cook");
        self.note_all(&[
            &format!("revert {}", changed["revision"]),
            "group create staff --member ana --set description=All",
            &format!("reverse-lookup {}", text(&ana, "id")),
            "lookup ana",
            "ssh-keys ana",
            "create ben Ben --set mail=ben@example.org",
            "group add staff ben --for 1d --reason ticket",
            "group show staff",
            "group remove staff ben",
            "group create crew",
            "group rule crew department=Crew",
            "group modify crew --set description=Few",
            "group rename crew team",
            "group delete team",
            "service create ci",
            "service list",
            "service show ci",
            "service disable ci",
            "service enable ci",
            "token create ci --label web --expires 90d",
            "token list ci",
            "token revoke --all ci",
            "service delete ci",
            "restore ci",
            "email test ana@example.org",
            "invitation send ben",
            "invitation list",
            "invitation cancel ben",
            "password-link ben",
            "modify ben benno",
            "get reserved",
            "free-name ben",
            "delete benno",
            "get deleted",
            "get all",
            "get groups",
            "export",
            "group export",
            "schema create badge",
            "schema list",
            "history ana",
            "changes",
            "events",
            "purge benno --yes",
            "check-password ana --password-file password",
            "logins ana",
            "logins",
            "logins --all",
            "group create audit --set role=auditor --member ana",
            "access ana",
            "access ana --since 2001-01-01",
            "group delete audit",
            "export --with groups,factors,last-login",
            "disable ana --dry-run",
            "user create cleo Cleo",
            "user list",
            "user show cleo",
            "user modify cleo --set title=Cook",
            "user disable cleo",
            "user enable cleo",
            "user delete cleo",
            "group list",
            "user inactive --after 90d",
            "service modify ci --set description=Builds",
            "schema create floor_number",
            "sso modify --name Example",
        ]);
    }

    fn requests(&mut self) {
        let as_ana = "--user ana --user-password-file password";
        for group in ["choir", "band", "club"] {
            run(
                &self.directory,
                &format!("group create {group} --set takes_requests=true"),
            );
            self.note(&format!("group request {group} --reason music {as_ana}"));
        }
        self.note_all(&[
            "group requests",
            "group approve choir ana",
            "group deny band ana",
            &format!("group withdraw club {as_ana}"),
        ]);
    }

    fn files(&mut self, ldap: &str) {
        let site = "managed_by = \"git\"\n[[group]]\nname = \"committers\"\nmembers = [\"ana\"]\n";
        self.directory.write_file("site.toml", site);
        self.directory
            .write_file("people.csv", "login_name,real_name,floor\nleo,Leo,1\n");
        self.directory
            .write_file("groups.csv", "group_name,members\npilots,leo\n");
        self.note_all(&[
            "import people.csv --ignore-others --dry-run",
            "import people.csv --ignore-others",
            "group import groups.csv",
            &format!(
                "migrate ldap ldap://{ldap} --ldap-ca certs/ca.crt --bind uid=ana,ou=people,dc=example,dc=org \
                 --bind-password-file password --dry-run"
            ),
            "apply site.toml --dry-run",
            "apply site.toml",
        ]);
    }

    /// The source is the cluster's own LDAP server. It stays paused, so nothing is imported.
    fn sources(&mut self, ldap: &str) {
        self.note_all(&[
            &format!(
                "source add corp ldap://{ldap} --ldap-ca certs/ca.crt --bind-password-file password \
                 --bind uid=ana,ou=people,dc=example,dc=org --paused"
            ),
            "source modify corp --every 1h",
            "source test corp",
            "source sync corp --dry-run",
            "source list",
            "source show corp",
            "source remove corp",
        ]);
    }

    async fn providers(&mut self) {
        let provider = Receiver::listen(provider_answer).await;
        let realm = json!({
            "realm": "office",
            "groups": [{"name": "office", "path": "/office"}],
            "clients": [{"clientId": "chat", "publicClient": true, "redirectUris": [CALLBACK]}],
            "identityProviders": [{"alias": "parent", "providerId": "oidc", "enabled": true, "config": {
                "issuer": provider.url, "clientId": "id", "clientSecret": "s3cret",
            }}],
            "users": [{
                "id": "6f1d2c3b-4a59-4e68-9b77-000000000001", "username": "kai", "enabled": true, "groups": ["/office"],
                "federatedIdentities": [{"identityProvider": "parent", "userId": "1", "userName": "kai"}],
            }],
        });
        self.directory.write_file("secret", "s3cret");
        self.directory.write_file("realm.json", &realm.to_string());
        self.note_all(&[
            "migrate keycloak realm.json --dry-run",
            "migrate keycloak realm.json",
            "provider links kai",
            "provider unlink parent kai",
            &format!("provider create github --issuer {} --client-id id --secret-file secret --organization acme", provider.url),
            "provider list",
            "provider show github",
            "provider test parent",
            "provider delete github",
            &format!("app create crm --everybody --saml-entity urn:crm --redirect-uri {CALLBACK}"),
            "app show crm",
            &format!("app create shop --everybody --redirect-uri {CALLBACK}"),
            "app modify shop --pkce",
            "app delete shop",
            &format!("provider create partner --issuer {} --client-id id --secret-file secret", provider.url),
            "provider modify partner --client-id other",
            "provider delete partner",
        ]);
        let keys = self.note("sso saml-key add");
        self.note(&format!(
            "sso saml-key remove {}",
            text(&keys["saml_keys"][1], "id")
        ));
    }

    async fn deliveries(&mut self) {
        let receiver = Receiver::listen(scim_app()).await;
        // The threshold holds the removal of so many.
        let users: Vec<_> = (0..14)
            .map(|number| format!("p{number},P,floor\n"))
            .collect();
        self.directory.write_file(
            "floor.csv",
            &format!("login_name,real_name,groups\n{}", users.concat()),
        );
        self.directory.write_file("token", "the-token-of-the-wiki");
        self.note_all(&[
            "import floor.csv",
            "create known Known",
            "group add pilots --group floor",
            &format!("app create forum --redirect-uri {CALLBACK} --group pilots"),
            &format!("app create wiki --redirect-uri {CALLBACK} --group pilots"),
            &format!(
                "provisioning create wiki --scim {} --secret-file token --paused",
                receiver.url
            ),
            "provisioning plan wiki",
            "provisioning test wiki",
            "provisioning resume wiki",
        ]);
        wait_for_wiki(&self.directory, |shown| {
            shown["accounts"] == 15 && shown["state"] == "current"
        })
        .await;
        self.note_all(&[
            "disable leo --wait",
            "provisioning status leo",
            "provisioning mark-done leo forum",
            "provisioning existing wiki",
            "enable leo",
            "group remove pilots --group floor",
        ]);
        wait_for_wiki(&self.directory, |shown| shown["held_deactivations"] == 14).await;
        let added = self.note(&format!(
            "provisioning create audit --webhook {} --paused",
            receiver.url
        ));
        self.note_all(&[
            "provisioning show wiki",
            "provisioning list",
            "provisioning approve wiki 14",
            "provisioning compare wiki",
            "provisioning pause wiki",
            "provisioning modify wiki --adopt",
            "provisioning secret audit",
            "provisioning header audit --remove",
            &format!("provisioning rewind audit {}", added["revision"]),
            "provisioning delete wiki",
            &format!(
                "provisioning create log --webhook {} --paused",
                receiver.url
            ),
            "provisioning delete log",
        ]);
    }

    async fn site(&mut self) {
        self.note("cluster status");
        let (config, cluster) = (self.directory.file("s1.toml"), &mut self.directory.cluster);
        cluster.stop(0).await.expect("stopped");
        let settings = fs::read_to_string(&config).expect("a configuration");
        fs::write(config, settings + "[backup]\ndirectory = \"backups\"\n").expect("written");
        cluster.start(0).await.expect("started");
        cluster.wait_ready(PATIENCE).await.expect("ready");
        self.directory
            .add_user_with_passkey("pia", "--set mail=pia@example.org")
            .await;
        self.note_all(&[
            "email set --host localhost:25 --from id@example.org --no-test",
            "email show",
            "email remove",
            "backup set --new-key",
            "backup now",
            "backup set --keep 7",
            "backup now",
            "backup show",
            "backup list",
            "backup list backups",
            "sso init https://localhost --replace --dry-run",
        ]);
        run(&self.directory, "sso init https://localhost --replace");
        self.note("sso reinvite --dry-run");
    }

    /// `closed` is an address at which nothing listens.
    async fn certificates(&mut self, closed: &str) {
        let key = run(&self.directory, "backup set --new-key").remove(0);
        self.directory
            .write_file("backup-key.txt", text(&key, "backup_key"));
        self.note("cert manage");
        let deadline = Instant::now() + PATIENCE;
        let mut polls = tokio::time::interval(Duration::from_millis(50));
        while !self.directory.file("s1/ca-key.sealed").exists() {
            assert!(
                Instant::now() < deadline,
                "the server has not saved the CA key"
            );
            polls.tick().await;
        }
        fs::copy(
            self.directory.file("s1.toml"),
            self.directory.file("quorid.toml"),
        )
        .expect("copied");
        let acme = ChangeCertificatesRequest {
            acme: Some(AcmeSettings {
                directory: format!("https://{closed}/directory"),
                ..AcmeSettings::default()
            }),
            agree_tos: true,
            ..ChangeCertificatesRequest::default()
        };
        let client = self.directory.cluster.admin().expect("a client");
        client.change_certificates(acme).await.expect("ACME is on");
        wait_for(&self.directory, "acme show", |shown| {
            shown["error"].is_string()
        })
        .await;
        self.note_all(&[
            "admin recover --dir . --client-dir recovered --identity backup-key.txt",
            "admin take-backup-key --client-dir .",
            "keepalived 10.0.0.100 --interface eth0",
            "acme show",
            "acme off",
            "platform wait",
            "doctor",
        ]);
    }

    async fn servers(&mut self) {
        self.note_all(&[
            "cert ca --out authority",
            "cert server s9 --host s9.example.org --ca authority",
            "cert admin olga --ca authority",
            "cert show authority/s9.crt",
            "cluster status",
            "cluster leader",
            "cluster verify",
            "cluster settings",
            "cluster revoke admin gone --yes",
            "cluster raise-level",
            "backup monday.backup --unencrypted",
            "backup verify monday.backup",
            "create lost Lost",
        ]);
        self.directory.cluster.stop(0).await.expect("stopped");
        fs::rename(self.directory.file("s1"), self.directory.file("former")).expect("moved");
        self.note_all(&[
            "check former",
            "restore monday.backup --server-config s1.toml",
        ]);
        self.directory.cluster.start(0).await.expect("started");
        self.directory
            .cluster
            .wait_ready(PATIENCE)
            .await
            .expect("ready");
        self.note_all(&["salvage former", "recover former --yes"]);
    }

    fn note_all(&mut self, lines: &[&str]) {
        for line in lines {
            self.note(line);
        }
    }

    /// Runs a command, adds its output to the facts, and returns the first object.
    fn note(&mut self, line: &str) -> Value {
        let typed = format!("quorid {line} ");
        let name = self
            .commands
            .iter()
            .rfind(|name| typed.starts_with(&format!("{name} ")));
        let mut objects = run(&self.directory, line);
        for object in &objects {
            let mut object = object.clone();
            for key in SET_IN_BACKGROUND {
                if let Some(value) = object.get_mut(key).filter(|value| value.is_null()) {
                    *value = "".into();
                }
            }
            self.facts.add(name.expect("a command"), &object);
        }
        objects.remove(0)
    }
}

/// The discovery document of a provider, which is also its key set.
fn provider_answer(request: &Request) -> String {
    let issuer = format!(
        "http://{}",
        request.headers()["host"].to_str().expect("text")
    );
    json!({
        "issuer": issuer, "authorization_endpoint": issuer, "token_endpoint": issuer, "jwks_uri": issuer,
        "keys": [{
            "kty": "EC", "crv": "P-256",
            "x": "f83OJ3D2xF1Bg8vub9tLe1gHMzV76e8Tus9uPHvRVEU", "y": "x_FEzRu9m36HLN_tue659LNpXW6pCyStikYjKIWI5a0",
        }],
    })
    .to_string()
}

/// Waits until the output of `provisioning show wiki` meets a condition.
pub(super) async fn wait_for_wiki(directory: &CliTestCluster, condition: fn(&Value) -> bool) {
    wait_for(directory, "provisioning show wiki", condition).await;
}

async fn wait_for(directory: &CliTestCluster, command: &str, condition: fn(&Value) -> bool) {
    let deadline = Instant::now() + PATIENCE;
    let mut polls = tokio::time::interval(Duration::from_millis(100));
    loop {
        polls.tick().await;
        let shown = run(directory, command).remove(0);
        if condition(&shown) {
            return;
        }
        assert!(Instant::now() < deadline, "{shown}");
    }
}
