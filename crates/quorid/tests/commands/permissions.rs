//! Tests of roles: accounts with a role log in by password and change other accounts.

use serde_json::Value;

use crate::directory::CliTestCluster;

async fn directory() -> CliTestCluster {
    let directory = CliTestCluster::start().await;
    let password = directory.file("password");
    std::fs::write(&password, "open millet").expect("written");
    let password = password.to_string_lossy();
    for name in ["mona", "hedy", "ben"] {
        directory.succeed(&["create", name, name, "--password-file", &password]);
    }
    for (group, role, member) in [
        ("managers", "role=user_manager", "mona"),
        ("desk", "role=help_desk", "hedy"),
    ] {
        directory.succeed(&["group", "create", group, "--set", role]);
        directory.succeed(&["group", "add", group, member]);
    }
    directory
}

#[tokio::test(flavor = "multi_thread")]
async fn a_user_manager_makes_and_changes_accounts_and_groups() {
    let directory = directory().await;
    for words in [
        &["create", "cleo", "Cleo", "--set", "mail=cleo@example.org"][..],
        &["modify", "ben", "--set", "title=Engineer"],
        &["modify", "ben", "--set", "disabled=true"],
        &["group", "create", "team"],
        &["group", "add", "team", "cleo", "ben"],
        &["group", "rename", "team", "crew"],
        &["delete", "cleo"],
    ] {
        let output = directory.run_as("mona", "open millet", words);
        assert!(output.status.success(), "{words:?}: {output:?}");
    }
    let text = directory.succeed(&["lookup", "ben"]);
    for (row, author) in [
        ("created", " by admin certificate "),
        ("changed", " by mona from "),
    ] {
        let mut lines = text.lines();
        assert!(
            lines.any(|line| line.starts_with(row) && line.contains(author)),
            "{text}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_admin_who_names_an_account_by_user_acts_as_that_account() {
    let directory = directory().await;
    let password = directory.file("password").to_string_lossy().into_owned();
    let as_ben = ["--user", "ben", "--user-password-file", &password];
    let output = directory.run(&[&["create", "cleo", "Cleo"][..], &as_ben].concat());
    assert_eq!(output.status.code(), Some(4), "{output:?}");
    let ben = directory.lookup("ben");
    let id = ben["id"].as_str().expect("an id");
    let output = directory.run(&[&["lookup", id][..], &as_ben].concat());
    assert!(output.status.success(), "{output:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_refusal_names_the_role_that_is_needed_and_changes_nothing() {
    let directory = directory().await;
    for (login, words, part) in [
        (
            "mona",
            &["modify", "hedy", "--set", "title=x"][..],
            "admins only",
        ),
        ("mona", &["delete", "hedy"], "admins only"),
        (
            "mona",
            &["modify", "ben", "--posix"],
            "posix number can be changed by admins only",
        ),
        ("mona", &["group", "add", "desk", "ben"], "admins only"),
        (
            "hedy",
            &["modify", "ben", "--set", "title=x"],
            "title can be changed by user managers and admins only",
        ),
        (
            "hedy",
            &["create", "cleo", "Cleo"],
            "user managers and admins only",
        ),
        ("ben", &["group", "add", "managers", "ben"], "admins only"),
    ] {
        let everything = || {
            ["users", "groups"].map(|what| directory.succeed(&["get", what, "--output", "json"]))
        };
        let before = everything();
        let output = directory.run_as(login, "open millet", words);
        let errors = String::from_utf8_lossy(&output.stderr);
        assert_eq!(output.status.code(), Some(4), "{words:?}: {errors}");
        assert!(errors.contains(part), "{words:?}: {errors}");
        assert!(errors.contains("--user USERNAME"), "{words:?}: {errors}");
        assert_eq!(everything(), before, "{words:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_help_desk_sets_new_passwords() {
    let directory = directory().await;
    let password = directory.file("new");
    std::fs::write(&password, "another one").expect("written");
    let words = ["modify", "ben", "--new-password-file"];
    let path = password.to_string_lossy();
    let reset = directory.run_as("hedy", "open millet", &[&words[..], &[&path]].concat());
    assert!(reset.status.success(), "{reset:?}");
    let words = ["check-password", "ben", "--password-file", &path];
    directory.succeed(&words);
}

#[tokio::test(flavor = "multi_thread")]
async fn settings_of_the_directory_are_shown_changed_by_admins_and_put_back() {
    let directory = directory().await;
    let shown = || {
        let text = directory.succeed(&["cluster", "settings", "--output", "json"]);
        let settings: Value = serde_json::from_str(&text).expect("JSON");
        settings[0].clone()
    };
    let (name, default) = (Value::from("history"), Value::from(34_560_000_000_u64));
    assert_eq!((&shown()["name"], &shown()["value"]), (&name, &default));
    let set = &["cluster", "settings", "--set", "history=36h"];
    directory.succeed(set);
    assert_eq!(shown()["value"], Value::from(129_600_000));
    let refused = directory.run_as("mona", "open millet", set);
    assert_eq!(refused.status.code(), Some(4), "{refused:?}");
    for (assignment, part) in [
        ("histories=1d", "there is no setting `histories`"),
        (
            "history=1s",
            "history cannot be 1000 ms; expected 3600000 ms to ",
        ),
        ("history=x", "`x` is not a valid value for history"),
        ("history", "such as history=90d"),
    ] {
        let output = directory.run(&["cluster", "settings", "--set", assignment]);
        let text = String::from_utf8_lossy(&output.stderr);
        assert!(!output.status.success() && text.contains(part), "{text}");
    }
    directory.succeed(&["cluster", "settings", "--reset", "history"]);
    assert_eq!(shown()["value"], default);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_account_that_an_admin_creates_does_not_get_the_full_name_of_the_admin() {
    let directory = CliTestCluster::start().await;
    directory.succeed(&["create", "bob"]);
    assert_eq!(directory.lookup("bob")["full_name"], "bob");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_hint_for_a_search_by_a_hidden_attribute_allows_it_and_hides_nothing() {
    let directory = CliTestCluster::start().await;
    let password = directory.write_file("password", "open millet");
    directory.succeed(&["create", "ana", "Ana", "--password-file", &password]);
    directory.succeed(&[
        "create",
        "ben",
        "Ben",
        "--set",
        "shell=/bin/sh",
        "--set",
        "title=Cook",
    ]);
    directory.succeed(&["cluster", "settings", "--set", "visible_attributes=title"]);
    let search =
        |filter| directory.run_as("ana", "open millet", &["get", "users", "--where", filter]);

    let refused = search("shell=/bin/sh");
    assert!(!refused.status.success());
    let errors = String::from_utf8_lossy(&refused.stderr);
    let (_, hint) = errors.split_once(": quorid ").expect("a command");
    directory.succeed(&hint.split_whitespace().collect::<Vec<_>>());
    assert_eq!(search("shell=/bin/sh and title=Cook").stdout, b"ben\n");
}
