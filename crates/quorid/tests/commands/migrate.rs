//! Tests of `quorid migrate ldap`, with another cluster as the LDAP server.

mod ranges;

use std::collections::BTreeSet;

use quorid_lab::testbed::free_ports;
use serde_json::{Value, json};

use crate::directory::{CliTestCluster, testbed};

const USERS_CSV: &str = "login_name,real_name,family_name,manager,password,disabled\n\
                      ana,Ana Lima,Lima,ben,,\nben,Ben Okri,Okri,,,true\nreader,A Program,Program,,Initial pw 1,\n";

/// Source and target cluster of a migration test, and the options with which `quorid migrate ldap`
/// connects to the source.
struct MigrationTestClusters {
    from: CliTestCluster,
    to: CliTestCluster,
    address: String,
    ca: String,
    password: String,
}

impl MigrationTestClusters {
    async fn start() -> Self {
        let port = free_ports(1).expect("a port")[0];
        let cluster = testbed()
            .servers(1)
            .setting("ldap.listen", vec![format!("127.0.0.1:{port}")])
            .setting("ldap.base", "dc=example,dc=org");
        let cluster = cluster.start().await.expect("a cluster");
        let from = CliTestCluster { cluster };
        // The migration logs in as a user without a role.
        from.succeed(&["cluster", "settings", "--set", "visible_attributes=all"]);
        let to = CliTestCluster::start().await;
        Self {
            address: format!("ldap://127.0.0.1:{port}"),
            ca: from.cluster.authority().to_string_lossy().into_owned(),
            password: to.write_file("password", "Initial pw 1"),
            from,
            to,
        }
    }

    /// Runs `quorid migrate ldap`. Returns its exit code and its summary.
    fn run(&self, options: &[&str]) -> (Option<i32>, Value) {
        let command = ["migrate", "ldap", &self.address, "--ldap-ca", &self.ca];
        let login = ["--bind", "uid=reader,ou=people,dc=example,dc=org"];
        let password = ["--bind-password-file", &self.password, "--output", "json"];
        let output = self
            .to
            .run(&[&command, &login[..], &password, options].concat());
        let text = String::from_utf8_lossy(&output.stdout).into_owned();
        let summary = text.lines().last().map(serde_json::from_str);
        let errors = String::from_utf8_lossy(&output.stderr);
        let summary = summary.unwrap_or_else(|| panic!("{errors}"));
        (output.status.code(), summary.expect("JSON"))
    }

    /// Runs `quorid migrate ldap`. Returns the numbers of created, updated, unchanged and deleted
    /// accounts, then of created, updated and unchanged groups.
    fn counts(&self, options: &[&str]) -> ([u64; 4], [u64; 3]) {
        let (exit, summary) = self.run(options);
        assert_eq!(exit, Some(0), "{summary}");
        let count = |counts: &Value, name| counts[name].as_u64().unwrap_or_default();
        let of = |counts: &Value| ["created", "updated", "unchanged"].map(|key| count(counts, key));
        let [created, updated, unchanged] = of(&summary);
        let deleted = count(&summary, "deleted");
        (
            [created, updated, unchanged, deleted],
            of(&summary["groups"]),
        )
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_repeated_migration_copies_later_changes() {
    let migration = MigrationTestClusters::start().await;
    let MigrationTestClusters { from, to, .. } = &migration;
    let users_file = from.write_file("people.csv", USERS_CSV);
    from.succeed(&["import", &users_file]);
    from.succeed(&["group", "create", "staff", "--set", "description=All"]);
    from.succeed(&["group", "create", "dev"]);
    from.succeed(&["group", "add", "staff", "ana", "--group", "dev"]);
    from.succeed(&["group", "add", "dev", "ben"]);

    assert_eq!(migration.counts(&["--dry-run"]), ([3, 0, 0, 0], [2, 0, 0]));
    assert_eq!(to.succeed(&["get", "users"]), "");
    assert_eq!(migration.counts(&[]), ([3, 0, 0, 0], [2, 0, 0]));
    assert_eq!(migration.counts(&[]), ([0, 0, 3, 0], [0, 0, 2]));
    let (ana, ben) = (to.lookup("ana"), to.lookup("ben"));
    assert_eq!(ana["attributes"]["manager"], ben["id"]);
    assert_eq!(ana["groups"], json!(["staff"]));
    assert_eq!(ben["disabled"], true);
    assert_eq!(ben["groups"], json!(["dev", "staff"]));

    to.succeed(&["create", "zoe", "Zoe"]);
    to.succeed(&["create", "gitea", "--service"]);
    from.succeed(&["modify", "ana", "--full-name", "Ana Okri"]);
    from.succeed(&["group", "remove", "staff", "ana"]);
    from.succeed(&["delete", "ben"]);
    to.succeed(&["group", "add", "dev", "ana"]);
    assert_eq!(migration.counts(&[]), ([0, 1, 1, 0], [0, 2, 0]));
    assert_eq!(to.lookup("ana")["full_name"], "Ana Okri");
    assert_eq!(to.groups_of("ben"), [""; 0]);
    let members = to.succeed(&["group", "show", "staff"]);
    assert!(!members.contains("ana"), "{members}");
    assert_eq!(to.groups_of("ana"), ["dev", "staff"], "added in Quorid");

    for options in [&["--delete", "--dry-run"][..], &["--delete"]] {
        assert_eq!(
            migration.counts(options),
            ([0, 0, 2, 2], [0, 1, 1]),
            "{options:?}"
        );
    }
    let users = to.succeed(&["get", "users"]);
    let users: BTreeSet<_> = users.lines().collect();
    assert_eq!(users, BTreeSet::from(["ana", "reader"]));
    assert_eq!(to.succeed(&["get", "services"]), "gitea\n");
    assert_eq!(to.lookup("ana")["groups"], json!([]));
}

#[tokio::test(flavor = "multi_thread")]
async fn missing_users_are_disabled_within_the_deletion_threshold() {
    let migration = MigrationTestClusters::start().await;
    let MigrationTestClusters { from, to, .. } = &migration;
    let users = format!("{USERS_CSV}cy,Cy,,,,\ndi,Di,,,,\ned,Ed,,,,\n");
    from.succeed(&["import", &from.write_file("people.csv", &users)]);
    to.succeed(&["create", "local", "Local"]);
    migration.counts(&[]);
    let holds = |name| to.lookup(name)["attributes"]["holds"].clone();
    let leavers = ["cy", "di", "ed"];
    for name in leavers {
        from.succeed(&["delete", name]);
    }
    from.succeed(&["disable", "ana"]);

    assert_eq!(migration.run(&[]).0, Some(2));
    assert_eq!(leavers.map(holds), [const { Value::Null }; 3]);
    assert_eq!(holds("ana"), json!(["migrate:ldap"]));

    from.succeed(&["restore", "ed"]);
    migration.counts(&[]);
    assert_eq!(["cy", "di"].map(holds), [holds("ana"), holds("ana")]);
    assert_eq!(["ed", "local"].map(holds), [Value::Null, Value::Null]);

    from.succeed(&["restore", "cy"]);
    migration.counts(&[]);
    assert_eq!(to.lookup("cy")["disabled"], false);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_account_follows_its_entry_and_not_its_name() {
    let migration = MigrationTestClusters::start().await;
    let MigrationTestClusters { from, to, .. } = &migration;
    from.succeed(&["import", &from.write_file("people.csv", USERS_CSV)]);
    from.succeed(&["create", "cy", "Cy Leaver"]);
    assert_eq!(migration.counts(&[]).0, [4, 0, 0, 0]);
    let ben = to.lookup("ben");
    let leaver = to.lookup("cy");

    from.succeed(&["modify", "ana", "alima"]);
    from.succeed(&["enable", "ben"]);
    from.succeed(&["delete", "cy"]);
    from.succeed(&["purge", "cy", "--yes"]);
    from.succeed(&["create", "cy", "Cy Successor"]);
    from.succeed(&["group", "create", "payroll", "--member", "cy"]);
    assert_eq!(migration.run(&[]).0, Some(7));

    assert_eq!(to.lookup("alima")["attributes"]["manager"], ben["id"]);
    assert_eq!(to.lookup("ben")["disabled"], false);
    assert_eq!(to.lookup("cy")["full_name"], "Cy Leaver");
    assert_eq!(to.lookup("cy")["groups"], json!([]));

    assert_eq!(migration.run(&["--delete"]).1["deleted"], 1);
    to.succeed(&["purge", "cy", "--yes"]);
    assert_eq!(migration.counts(&[]).0, [1, 0, 3, 0]);
    assert_ne!(to.lookup("cy")["id"], leaver["id"]);
    assert_eq!(to.lookup("cy")["groups"], json!(["payroll"]));
}

#[tokio::test(flavor = "multi_thread")]
async fn an_error_of_the_ldap_server_is_reported_with_a_hint() {
    let migration = MigrationTestClusters::start().await;
    let run = |options: &[&str]| {
        let output = migration.to.run(&[&["migrate", "ldap"], options].concat());
        let errors = String::from_utf8_lossy(&output.stderr).into_owned();
        (output.status.code(), errors)
    };
    let address = migration.address.as_str();
    let wrong = migration.to.write_file("wrong", "wrong");
    let login = [
        "--bind",
        "uid=ana,dc=example,dc=org",
        "--bind-password-file",
        &wrong,
    ];
    let trusted = [address, "--ldap-ca", &migration.ca];
    for (options, exit, part) in [
        (&["ldap.example.org"][..], 2, "use a URL such as ldaps://"),
        (&[address][..], 5, "--ldap-ca"),
        (
            &[&trusted, &login[..]].concat(),
            2,
            "the name or the password is wrong",
        ),
        (
            &[&trusted[..], &["--user-filter", "x"]].concat(),
            2,
            "not a valid LDAP filter",
        ),
    ] {
        let (code, errors) = run(options);
        assert!(
            code == Some(exit) && errors.contains(part),
            "{options:?}: {code:?} {errors}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn second_factors_are_not_migrated() {
    let migration = MigrationTestClusters::start().await;
    let users_file = migration.from.write_file("people.csv", USERS_CSV);
    migration.from.succeed(&["import", &users_file]);
    // With a role, the account that the migration binds as sees the attribute `second-factors`.
    let readers = [
        "group",
        "create",
        "readers",
        "--set",
        "role=reader",
        "--member",
        "reader",
    ];
    migration.from.succeed(&readers);
    migration.from.set_up_sso();
    migration.from.add_user_with_totp("eve").await;

    assert_eq!(migration.counts(&[]).0, [4, 0, 0, 0]);

    assert_eq!(
        migration.to.lookup("eve")["attributes"]["second_factors"],
        Value::Null
    );
}
