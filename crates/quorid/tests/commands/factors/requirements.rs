//! Tests that every command which sets a requirement for logins tells whom it affects.

use quorid_test_support::browser::PASSWORD;
use serde_json::{Value, json};

use super::json_of;
use crate::directory::{CliTestCluster, words};

/// Starts a server on which only ana has a second factor. The group `staff` has ana, the app `wiki`
/// and the group `interns`, which has ben and a role. Eve is in no group.
async fn with_staff() -> CliTestCluster {
    let directory = CliTestCluster::start().await;
    directory.set_up_sso();
    directory.add_user_with_totp("ana").await;
    for command in [
        "create ben Ben",
        "create eve Eve",
        "create wiki --service --set redirect_uri=https://wiki.example.org/in --set open_to=everybody",
        "group create interns --member ben --set role=reader",
        "group create staff --member ana --member wiki --member group:interns",
    ] {
        directory.succeed(&words(command));
    }
    directory
}

/// Runs a command that must succeed, and returns its standard error.
fn warnings(directory: &CliTestCluster, command: &str) -> String {
    let output = directory.run(&words(command));
    let warnings = String::from_utf8(output.stderr).expect("text");
    assert!(output.status.success(), "{command}: {warnings}");
    warnings
}

/// Returns the usernames that a dry run of `quorid mfa require` lists, separated by spaces.
fn affected(directory: &CliTestCluster, options: &str) -> String {
    let planned = json_of(
        directory,
        &words(&format!("mfa require {options} --dry-run")),
    );
    let users = planned["impact"]["users"]
        .as_array()
        .expect("a list")
        .iter();
    let names: Vec<_> = users.filter_map(|user| user["username"].as_str()).collect();
    names.join(" ")
}

#[tokio::test(flavor = "multi_thread")]
async fn a_dry_run_lists_the_affected_users_and_changes_nothing() {
    let directory = with_staff().await;
    let before = directory.succeed(&["changes"]);
    for (options, expected) in [
        ("--group staff", "ana ben"),
        ("--group staff --reauthenticate", "ana ben"),
        ("--roles", "ben"),
        ("--everybody", "ana ben eve"),
        ("--app wiki", "ben eve"),
        ("--app wiki --reauthenticate", "ana ben eve"),
    ] {
        assert_eq!(affected(&directory, options), expected, "{options}");
    }
    assert_eq!(
        warnings(&directory, "mfa require --group staff --dry-run"),
        "warning: 1 user must set up MFA at the next browser login: ben\n\
         warning: 2 users must use a token for LDAP, SCIM and the API, which reject a password alone, and \
         tokens that were created with one: ana, ben\n"
    );
    assert_eq!(directory.succeed(&["changes"]), before);

    directory.succeed(&words("group modify staff --set opens_app=wiki"));
    assert_eq!(affected(&directory, "--app wiki"), "ben");
    let no_app = directory.refuse(&words("mfa require --app eve"));
    assert_eq!(no_app, (Some(2), "USAGE".to_owned()));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_requirement_needs_a_confirmation_only_if_somebody_is_affected() {
    let directory = with_staff().await;
    for options in [
        "--group staff",
        "--app wiki",
        "--roles",
        "--roles --reauthenticate",
    ] {
        let run = |command: &str| json_of(&directory, &words(&format!("mfa {command} {options}")));
        let unconfirmed = directory.run(&words(&format!("mfa require {options}")));
        assert_eq!(unconfirmed.status.code(), Some(2), "{options}");
        let commands = [
            "waive",
            "require --yes",
            "require",
            "waive --dry-run",
            "waive",
            "waive",
        ];
        let changed = commands.map(|command| run(command)["changed"] == true);
        assert_eq!(
            changed,
            [false, true, false, true, true, false],
            "{options}"
        );
    }
    directory.succeed(&words("group create empty"));
    assert_eq!(warnings(&directory, "mfa require --group empty"), "");

    let lookup = || directory.run_as("ana", PASSWORD, &words("lookup ana --output json"));
    assert!(lookup().status.success());
    directory.succeed(&words("mfa require --group staff --yes"));
    assert_eq!(
        json_of(&directory, &words("mfa list ben"))["required"],
        true
    );
    let error: Value = serde_json::from_slice(&lookup().stderr).expect("an error as JSON");
    assert_eq!(
        [&error["reason"], &error["exit_code"]],
        [&json!("SECOND_FACTOR_NEEDED"), &json!(4)]
    );
    assert!(
        error["hints"].to_string().contains("quorid token create"),
        "{error}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn general_commands_print_the_same_warnings() {
    let directory = with_staff().await;
    for (command, options) in [
        (
            "group modify staff --set needs_second_factor=true",
            "--group staff",
        ),
        (
            "group modify staff --set needs-fresh-login=TRUE --dry-run",
            "--group staff --reauthenticate",
        ),
        (
            "group modify staff --add needs_second_factor=true --remove-member ana",
            "--group interns",
        ),
        (
            "group create new --set needs_second_factor=true --member ben",
            "--group interns",
        ),
        ("modify wiki --set needs_second_factor=true", "--app wiki"),
        (
            "cluster settings --set roles_need_second_factor=1",
            "--roles",
        ),
        (
            "cluster settings --set everybody_needs_second_factor=1",
            "--everybody",
        ),
        (
            "cluster settings --set roles_need_fresh_login=1",
            "--roles --reauthenticate",
        ),
    ] {
        let expected = warnings(&directory, &format!("mfa require {options} --dry-run"));
        assert!(expected.contains("ben"), "{options}: {expected}");
        assert_eq!(warnings(&directory, command), expected, "{command}");
    }
    for command in [
        "group modify staff --remove needs_second_factor=true",
        "modify wiki --set needs_second_factor=false",
        "cluster settings --set roles_need_second_factor=0",
    ] {
        assert_eq!(warnings(&directory, command), "", "{command}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn without_single_sign_on_a_requirement_is_refused_or_warned_about() {
    let directory = CliTestCluster::start().await;
    directory.succeed(&words("group create staff"));
    let refused = directory.run(&words("mfa require --group staff --yes"));
    let error = String::from_utf8_lossy(&refused.stderr);
    assert!(
        refused.status.code() == Some(2) && error.contains("quorid sso init"),
        "{error}"
    );
    let warned = warnings(
        &directory,
        "group modify staff --set needs_second_factor=true",
    );
    assert!(warned.contains("quorid sso init"), "{warned}");
    let waived = directory.succeed(&words("mfa waive --group staff"));
    assert_eq!(waived, "waived MFA for the group staff\n");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_requirement_for_everybody_also_holds_for_later_users_until_it_is_waived() {
    let directory = with_staff().await;
    let is_required = |name| json_of(&directory, &["mfa", "list", name])["required"] == true;
    directory.succeed(&words("mfa require --everybody --yes"));
    directory.succeed(&words("create zoe Zoe"));
    assert_eq!(["eve", "zoe"].map(is_required), [true, true]);
    directory.succeed(&words("mfa waive --everybody"));
    assert_eq!(["eve", "zoe"].map(is_required), [false, false]);
}
