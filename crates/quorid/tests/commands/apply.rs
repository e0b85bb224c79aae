//! Tests of `quorid apply`, and of the file that `quorid export` writes for it.

mod drift;
mod round_trip;
mod whole;

use std::{
    io::{BufRead as _, BufReader},
    process::Stdio,
};

use quorid_test_support::{app::App, browser::PASSWORD, http::Server};
use serde_json::{Value, json};

use crate::directory::CliTestCluster;

const SECRET: &str = "c9JdB4nYs7FgA1uEVq3hT8xLw2ZpR6mK";
const FILE: &str = r#"managed_by = "git"

[settings]
history = "45d"

[sso]
issuer = "https://id.example.org"
name = "Büro <1>"

[[attribute]]
name = "cost_center"
syntax = "text"

[[group]]
name = "staff"
members = ["ana"]
member_groups = ["writers"]
attributes = { description = "Everybody" }

[[group]]
name = "writers"
members = ["ben"]
member_services = ["backup"]

[[service]]
name = "backup"
attributes = { description = "Nightly backups" }

[[provider]]
name = "github"
client_id = "quorid"
secret_file = "provider.secret"

[[app]]
name = "wiki"
redirect_uris = ["https://app.example.org/callback"]
groups = ["staff"]
secret_file = "wiki.secret"

[[app]]
name = "orders"
api = "https://orders.example.org"
scopes = { read = ["staff"] }

[[receiver]]
app = "wiki"
webhook = "https://127.0.0.1:1/hook"
secret_file = "hook.secret"
"#;

impl CliTestCluster {
    /// Starts a cluster with the users and the secrets that the file names. Returns the file's path
    /// too.
    async fn for_file() -> (Self, String) {
        let directory = Self::start().await;
        let users = format!("login_name,password\nana,{PASSWORD}\nben,{PASSWORD}\ncleo,\n");
        assert_eq!(directory.import_text("persons.csv", &users, &[]).0, 0);
        directory.write_file("wiki.secret", &format!("{SECRET}\r\n"));
        directory.write_file("provider.secret", "secret at the provider\n");
        directory.write_file("hook.secret", &format!("whsec_{SECRET}\n"));
        let file = directory.write_file("quorid.toml", FILE);
        (directory, file)
    }

    /// The configuration as TOML, without the cluster's ID.
    pub(crate) fn portable_export(&self) -> String {
        let export = self.succeed(&["export", "--format", "toml"]);
        let lines = export.split_inclusive('\n');
        lines
            .filter(|line| !line.starts_with("exported_from"))
            .collect()
    }

    /// Returns the exit code, and the differences that the command prints.
    fn apply(&self, file: &str, options: &[&str]) -> (i32, Vec<Value>) {
        let ended = self.run(&[&["apply", file, "--output", "json"], options].concat());
        let exit = ended.status.code().expect("an exit code");
        assert!(exit < 2, "{}", String::from_utf8_lossy(&ended.stderr));
        let lines = serde_json::Deserializer::from_slice(&ended.stdout).into_iter();
        (exit, lines.collect::<Result<_, _>>().expect("JSON"))
    }

    async fn accepts_secret(&self, secret: &str) -> bool {
        let app = App(json!({"client_id": "wiki", "client_secret": secret}));
        let answer = app
            .refresh(Server(&self.cluster, 0), &json!({"refresh_token": "none"}))
            .await;
        answer["error"] != "invalid_client"
    }
}

fn names(differences: &[Value]) -> Vec<String> {
    let name = |step: &Value| {
        ["action", "kind", "name"]
            .map(|key| step[key].as_str().expect("text"))
            .join(" ")
    };
    differences.iter().map(name).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_file_is_applied_once_and_an_export_changes_nothing() {
    let (directory, file) = CliTestCluster::for_file().await;
    let before = directory.all_changes();
    let (_, planned) = directory.apply(&file, &["--dry-run"]);
    assert_eq!(directory.all_changes(), before);
    for (name, property, value) in [
        ("staff", "description", "Everybody"),
        ("writers", "members", "ben"),
        ("wiki", "groups", "staff"),
        ("cost_center", "syntax", "text"),
    ] {
        let step = planned.iter().find(|step| step["name"] == name);
        let changes = step.expect("a step")["changes"].as_array().expect("a list");
        let is_shown = |change: &Value| {
            change["name"] == property && change["new"].to_string().contains(value)
        };
        assert!(changes.iter().any(is_shown), "{name}: {changes:?}");
    }
    let (exit, done) = directory.apply(&file, &[]);
    let [mut planned, mut done] = [names(&planned), names(&done)];
    planned.sort();
    done.sort();
    assert_eq!((exit, done.len(), &done), (0, 10, &planned));
    assert_eq!(directory.groups_of("ben"), ["staff", "writers"]);
    assert!(directory.accepts_secret(SECRET).await);

    directory.succeed(&[
        "app",
        "create",
        "gitea",
        "--url",
        "https://git.example.org",
        "--group",
        "writers",
    ]);
    directory.succeed(&["group", "create", "desk", "--set", "role=user_manager"]);
    let exported = directory.succeed(&["export", "--format", "toml"]);
    assert!(
        !exported.contains(SECRET) && exported.contains("gitea"),
        "{exported}"
    );
    let before = directory.all_changes();
    for file in [&file, &directory.write_file("exported.toml", &exported)] {
        assert_eq!(directory.apply(file, &[]), (0, Vec::new()), "{exported}");
    }
    assert_eq!(directory.all_changes(), before);

    let other = SECRET.to_lowercase();
    directory.write_file("wiki.secret", &other);
    directory.write_file("provider.secret", "the next secret");
    assert_eq!(
        names(&directory.apply(&file, &["--check"]).1),
        ["change provider github", "change app wiki"]
    );
    directory.apply(&file, &[]);
    assert!(directory.accepts_secret(&other).await && !directory.accepts_secret(SECRET).await);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_check_names_who_made_a_difference_and_pruning_spares_what_the_file_never_had() {
    let (directory, file) = CliTestCluster::for_file().await;
    directory.apply(&file, &[]);
    directory.succeed(&["group", "create", "desk", "--set", "role=operator"]);
    directory.waive_mfa_for_roles();
    directory.succeed(&["group", "add", "desk", "ana"]);
    assert_eq!(
        directory.apply(&file, &["--check", "--prune"]),
        (0, Vec::new())
    );
    assert!(
        directory
            .run_as("ana", PASSWORD, &["group", "add", "writers", "ana"])
            .status
            .success()
    );
    directory.succeed(&["modify", "ben", "--set", "title=Writer"]);
    let (exit, found) = directory.apply(&file, &["--check"]);
    assert_eq!(
        (exit, names(&found)),
        (1, vec!["change group writers".to_owned()])
    );
    assert_eq!(found[0]["last_change"]["actor_username"], "ana");

    let smaller = FILE
        .replace("member_services = [\"backup\"]\n", "")
        .replace(
            "[[service]]\nname = \"backup\"\nattributes = { description = \"Nightly backups\" }\n",
            "",
        );
    directory.write_file("quorid.toml", &smaller);
    assert_eq!(
        names(&directory.apply(&file, &[]).1),
        ["change group writers"]
    );
    assert_eq!(
        names(&directory.apply(&file, &["--prune"]).1),
        ["delete service backup"]
    );
    assert_eq!(directory.groups_of("ana"), ["desk", "staff"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_bad_file_changes_nothing_and_its_error_has_the_line() {
    let (directory, file) = CliTestCluster::for_file().await;
    let before = directory.all_changes();
    for (good, bad, message) in [
        (
            "member_services",
            "services",
            "line 23: invalid TOML: unknown field `services`",
        ),
        (
            "members = [\"ben\"]",
            "member_groups = [\"staff\"]",
            "would contain itself",
        ),
        ("[\"ben\"]", "[\"bem\"]", "line 20: group `writers`"),
        (
            "name = \"orders\"",
            "name = \"cleo\"",
            "line 40: app `cleo`",
        ),
        (
            "groups = [\"staff\"]",
            "groups = [\"stuff\"]",
            "line 34: app `wiki`",
        ),
        ("hook.secret", "none.secret", "line 45: receiver"),
        ("wiki.secret", "provider.secret", "line 34: app `wiki`"),
        ("45d", "soon", "line 4"),
    ] {
        directory.write_file("quorid.toml", &FILE.replace(good, bad));
        let ended = directory.run(&["apply", &file]);
        let errors = String::from_utf8_lossy(&ended.stderr);
        assert!(
            !ended.status.success() && errors.contains("quorid.toml") && errors.contains(message),
            "{bad}: {errors}"
        );
        assert_eq!(directory.all_changes(), before, "{bad}");
    }
}

/// Each run is killed as soon as the servers have taken one more change, until a run has nothing to
/// do.
#[tokio::test(flavor = "multi_thread")]
async fn runs_that_are_killed_converge() {
    let (directory, file) = CliTestCluster::for_file().await;
    let mut kills = 0;
    loop {
        // The count precedes the check, because a request of the killed run may still make the last
        // change.
        let seen = directory.all_changes().lines().count();
        if directory.apply(&file, &["--check"]).0 == 0 {
            break;
        }
        let mut follower =
            directory.admin(&["changes", "--since", "0", "--follow", "--output", "json"]);
        let mut follower = follower.stdout(Stdio::piped()).spawn().expect("started");
        let mut changes = BufReader::new(follower.stdout.take().expect("a pipe")).lines();
        changes.nth(seen - 1);
        let mut run = directory
            .admin(&["apply", &file])
            .stdout(Stdio::null())
            .spawn()
            .expect("started");
        changes.next();
        for process in [&mut run, &mut follower] {
            process.kill().expect("killed");
            process.wait().expect("ended");
        }
        kills += 1;
        assert!(kills < 60, "the runs make no progress");
    }
    assert!(directory.accepts_secret(SECRET).await);
    assert_eq!(directory.groups_of("ben"), ["staff", "writers"]);
    assert_eq!(directory.apply(&file, &[]), (0, Vec::new()));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_user_joins_the_new_group_before_leaving_the_old_one() {
    let (directory, _) = CliTestCluster::for_file().await;
    for [old, new] in [["'ana'", ""], ["", "'ana'"]] {
        let groups = format!(
            "[[group]]\nname = 'old'\nmembers = [{old}]\n[[group]]\nname = 'new'\nmembers = [{new}]"
        );
        directory.succeed(&["apply", &directory.write_file("groups.toml", &groups)]);
    }
    let changes = directory.succeed(&["changes", "--output", "json"]);
    let last: Value =
        serde_json::from_str(changes.lines().last().expect("a change")).expect("JSON");
    assert_eq!(last["members"][0]["added"], false, "{changes}");
    assert_eq!(directory.groups_of("ana"), ["new"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_team_leaves_its_old_group_after_the_app_has_moved_and_nesting_can_turn_around() {
    let (directory, _) = CliTestCluster::for_file().await;
    let apply = |[old, new, team]: [&str; 3], opens: &str| {
        let file = format!(
            "[[group]]\nname = 'old'\nmember_groups = [{old}]\n[[group]]\nname = 'new'\nmember_groups = [{new}]\n\
             [[group]]\nname = 'team'\nmembers = ['ana']\nmember_groups = [{team}]\n\
             [sso]\nissuer = 'https://id.example.org'\n\
             [[app]]\nname = 'wiki'\nredirect_uris = ['https://app.example.org/callback']\ngroups = ['{opens}']"
        );
        let file = directory.write_file("groups.toml", &file);
        directory.apply(&file, &[]);
        assert_eq!(directory.apply(&file, &["--check"]), (0, Vec::new()));
    };
    apply(["'team'", "", ""], "old");
    apply(["", "'team'", ""], "new");
    let changes = directory.all_changes();
    let last: Value =
        serde_json::from_str(changes.lines().last().expect("a change")).expect("JSON");
    assert_eq!(last["members"][0]["added"], false, "{changes}");

    apply(["'team'", "", "'new'"], "new");
    assert_eq!(directory.groups_of("ana"), ["old", "team"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_file_does_not_open_its_service_after_the_loss_of_the_last_group() {
    let (directory, file) = CliTestCluster::for_file().await;
    directory.apply(&file, &[]);
    directory.succeed(&["group", "create", "others", "--set", "opens_app=backup"]);
    directory.succeed(&["group", "modify", "others", "--clear", "opens_app"]);
    assert_eq!(directory.apply(&file, &[]), (0, Vec::new()));
    let service = directory.succeed(&["lookup", "backup", "--output", "json"]);
    assert!(service.contains("open_to"), "{service}");
}
