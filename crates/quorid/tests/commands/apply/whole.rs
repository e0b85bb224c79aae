//! Tests of files that own their objects whole, and of the ways back from a mistake.

use quorid_test_support::browser::PASSWORD;

use super::{FILE, names};
use crate::directory::{CliTestCluster, words};

/// Makes a file whole. It must then say who may call the API.
fn whole(file: &str) -> String {
    format!("whole = 'entries'\n{file}").replace("api = ", "everybody = true\napi = ")
}

impl CliTestCluster {
    fn apply_text(&self, text: &str, options: &[&str]) -> Vec<String> {
        names(&self.apply(&self.write_file("quorid.toml", text), options).1)
    }

    /// The exit code and standard error of a run.
    fn try_text(&self, text: &str, options: &[&str]) -> (Option<i32>, String) {
        let ended =
            self.run(&[&["apply", &self.write_file("quorid.toml", text)], options].concat());
        (
            ended.status.code(),
            String::from_utf8_lossy(&ended.stderr).into_owned(),
        )
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_removed_line_revokes_only_in_a_whole_file_and_is_named_otherwise() {
    let (directory, _) = CliTestCluster::for_file().await;
    let more = FILE.replace(
        "groups = [\"staff\"]\n",
        "groups = [\"staff\"]\nroles = { admin = [\"writers\"] }\ncalls = [\"orders\"]\n",
    );
    directory.apply_text(&more, &[]);
    let has_permissions = || {
        let role = directory
            .succeed(&["app", "preview", "wiki", "ben"])
            .contains("admin");
        [
            role,
            !directory.lookup("wiki")["attributes"]["calls_api"].is_null(),
        ]
    };
    let (exit, errors) = directory.try_text(FILE, &["--check"]);
    assert!(
        exit == Some(0) && errors.contains("not in the file: calls_api, roles"),
        "{errors}"
    );
    directory.apply_text(FILE, &[]);
    assert_eq!(has_permissions(), [true; 2]);

    let whole = whole(FILE);
    let plan = directory.succeed(&[
        "apply",
        &directory.write_file("quorid.toml", &whole),
        "--dry-run",
    ]);
    assert!(plan.contains("orders") && plan.contains("admin"), "{plan}");
    assert_eq!(directory.apply_text(&whole, &[]), ["change app wiki"]);
    assert_eq!(has_permissions(), [false; 2]);

    let (exit, errors) = directory.try_text(&whole.replace("groups = [\"staff\"]\n", ""), &[]);
    assert!(
        exit == Some(2) && errors.contains("who has access"),
        "{errors}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn the_secret_file_of_a_whole_file_ends_the_secret_that_the_first_run_printed() {
    let (directory, _) = CliTestCluster::for_file().await;
    let without = directory.write_file(
        "first.toml",
        &FILE.replace("secret_file = \"wiki.secret\"\n", ""),
    );
    let (_, done) = directory.apply(&without, &[]);
    let wiki = done
        .iter()
        .find(|line| line["kind"] == "app" && line["name"] == "wiki")
        .expect("the app");
    let printed = wiki["client_secret"].as_str().expect("a secret");
    assert!(directory.accepts_secret(printed).await);
    let (_, errors) = directory.try_text(FILE, &[]);
    assert!(errors.contains("not in the file: the secrets"), "{errors}");
    directory.apply_text(&whole(FILE), &[]);
    assert!(
        !directory.accepts_secret(printed).await && directory.accepts_secret(super::SECRET).await
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn the_earlier_file_undoes_a_prune_and_a_rename_keeps_the_members() {
    let (directory, _) = CliTestCluster::for_file().await;
    let team = |name: &str| format!("{FILE}\n[[group]]\nname = {name}\n");
    let first = team("'team'");
    directory.apply_text(&first, &[]);
    directory.succeed(&["group", "add", "team", "cleo"]);
    assert_eq!(
        directory.apply_text(FILE, &["--prune"]),
        ["delete group team"]
    );
    assert!(directory.groups_of("cleo").is_empty());
    for (text, groups) in [
        (&first, "team"),
        (&team("'crew'\nformer_names = ['team']"), "crew"),
        (&first, "team"),
    ] {
        directory.apply_text(text, &["--prune", "--dry-run"]);
        directory.apply_text(text, &["--prune"]);
        assert_eq!(directory.groups_of("cleo"), [groups]);
        assert!(
            directory
                .apply_text(text, &["--prune", "--check"])
                .is_empty()
        );
    }

    // All objects come back with their secrets, and with the groups of the apps.
    let before = directory.succeed(&["export", "--format", "toml"]);
    directory.apply_text("managed_by = 'git'", &["--prune"]);
    assert!(!directory.accepts_secret(super::SECRET).await);
    directory.apply_text(&first, &["--prune"]);
    assert_eq!(directory.succeed(&["export", "--format", "toml"]), before);
    assert!(directory.accepts_secret(super::SECRET).await);
    assert_eq!(directory.groups_of("cleo"), ["team"]);

    directory.apply_text(FILE, &["--prune"]);
    let (exit, errors) = directory.try_text("managed_by = 'other'\n[[group]]\nname = 'team'", &[]);
    assert!(
        exit != Some(0) && directory.groups_of("cleo").is_empty(),
        "{errors}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_whole_file_that_takes_everything_or_the_last_admin_needs_force() {
    let (directory, _) = CliTestCluster::for_file().await;
    let with = |members: &str| {
        whole(&format!(
            "{FILE}\n[[group]]\nname = 'ops'\nmembers = [{members}]\nattributes = {{ role = 'operator' }}"
        ))
    };
    directory.apply_text(&with("'ana', 'ben'"), &[]);
    directory.waive_mfa_for_roles();
    let before = directory.all_changes();
    for (text, part) in [
        (whole("managed_by = 'git'"), "objects would be deleted"),
        (with(""), "no admin account would remain"),
    ] {
        for options in [&["--prune"][..], &["--prune", "--dry-run"]] {
            let (exit, errors) = directory.try_text(&text, options);
            assert!(
                exit == Some(2) && errors.contains(part) && errors.contains("--force"),
                "{errors}"
            );
        }
    }
    let file = directory.write_file("quorid.toml", &with("'ben'"));
    let own = directory.run_as("ana", PASSWORD, &["apply", &file]);
    let errors = String::from_utf8_lossy(&own.stderr);
    assert!(errors.contains("`ana` is applying the file"), "{errors}");
    assert_eq!(directory.all_changes(), before);

    assert_eq!(
        directory.apply_text(&with("'ben'"), &[]),
        ["change group ops"]
    );
    assert_eq!(
        directory.apply_text(&with(""), &["--force"]),
        ["change group ops"]
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn several_files_count_as_one_and_may_not_contradict_each_other() {
    let (directory, file) = CliTestCluster::for_file().await;
    let team = directory.write_file(
        "team.toml",
        "[[group]]\nname = 'team'\nmember_groups = ['writers']",
    );
    directory.apply(&file, &[&team]);
    assert_eq!(directory.groups_of("ben"), ["staff", "team", "writers"]);
    assert_eq!(
        directory.apply(&team, &[&file, "--prune", "--check"]),
        (0, Vec::new())
    );
    let before = directory.all_changes();
    for text in [
        "managed_by = 'other'",
        "[[group]]\nname = 'Staff'",
        "[settings]\nhistory = '1d'",
    ] {
        let ended = directory.run(&["apply", &file, &directory.write_file("team.toml", text)]);
        let errors = String::from_utf8_lossy(&ended.stderr);
        assert!(
            ended.status.code() == Some(2) && errors.contains("team.toml"),
            "{errors}"
        );
    }
    assert_eq!(directory.all_changes(), before);
}

/// Starts a cluster with single sign-on and an app, and runs these commands.
async fn site(commands: &[&str]) -> CliTestCluster {
    let site = CliTestCluster::start().await;
    let common = [
        "sso init https://id.example.org",
        "app create wiki --redirect-uri https://wiki.example.org/callback --everybody",
    ];
    for command in common.iter().chain(commands) {
        site.succeed(&words(command));
    }
    site
}

#[tokio::test(flavor = "multi_thread")]
async fn an_export_removes_what_it_omits_only_on_its_own_cluster() {
    let email = "email set --host localhost:1 --tls none --from id@example.org --no-test";
    let history = "cluster settings --set history=3650d";
    let staging = site(&[]).await;
    let production = site(&[
        history,
        &format!("{email} --invitations-per-minute 5"),
        "backup set --new-key --keep 90 --every-minutes 600",
        "sso modify --help-contact help@example.org",
        "app modify wiki --pkce",
    ])
    .await;
    let before = production.portable_export();
    let without_tables = staging.succeed(&words("export --format toml"));
    staging.succeed(&words(email));
    staging.succeed(&words("backup set --keep 90"));
    let with_fewer_keys = staging.succeed(&words("export --format toml"));

    for export in [&without_tables, &with_fewer_keys] {
        let (exit, errors) = production.try_text(export, &[]);
        assert_eq!(production.portable_export(), before);
        assert!(
            exit == Some(0) && errors.contains("another cluster"),
            "{errors}"
        );
        let (exit, errors) = production.try_text(export, &["--check"]);
        assert_eq!(exit, Some(1));
        assert!(errors.contains("delete its exported_from"), "{errors}");
    }

    staging.succeed(&words(history));
    let (_, errors) = staging.try_text(&without_tables, &[]);
    assert_eq!(
        staging.succeed(&words("export --format toml")),
        without_tables
    );
    for name in ["history", "[mail]", "[backups]"] {
        assert!(errors.contains(&format!("resets {name}")), "{errors}");
    }

    // A file that names no cluster is whole everywhere.
    production.apply_text(&staging.portable_export(), &[]);
    assert_eq!(production.portable_export(), staging.portable_export());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_foreign_export_drops_what_only_its_own_cluster_accepts() {
    let staging = site(&[
        "group create staff",
        "app modify wiki --group staff",
        "modify wiki --set open_to=everybody --set public_client=true --set allows_registration=true",
    ])
    .await;
    let production = site(&["app modify wiki --public"]).await;
    let export = staging.succeed(&words("export --format toml"));
    let leftovers = ["groups = [\"staff\"]", "consent = false"];
    assert!(
        leftovers.iter().all(|line| export.contains(line)),
        "{export}"
    );

    production.apply_text(&export, &["--force"]);
    let copy = production.succeed(&words("export --format toml"));
    assert!(leftovers.iter().all(|line| !copy.contains(line)), "{copy}");
    assert!(copy.contains("registration = true"), "{copy}");
    let (code, said) = production.try_text(&export, &["--check"]);
    assert_eq!(code, Some(0), "{said}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_foreign_export_skips_unknown_users_but_does_not_remove_the_last_admin() {
    let admins = "group create admins --set role=operator --member";
    let staging = site(&["create ana Ana", &format!("{admins} ana")]).await;
    let production = site(&["create ben Ben", &format!("{admins} ben")]).await;
    let export = staging.succeed(&words("export --format toml"));

    let (exit, errors) = production.try_text(&export, &[]);
    assert!(exit == Some(2) && errors.contains("--force"), "{errors}");
    assert_eq!(
        production.apply_text(&export, &["--force"]),
        ["change group admins"]
    );
}
