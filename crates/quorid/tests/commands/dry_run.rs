//! Tests of `--dry-run` for single changes and for imports of groups.

use serde_json::Value;

use crate::directory::CliTestCluster;

#[tokio::test(flavor = "multi_thread")]
async fn a_dry_run_prints_what_would_be_and_changes_nothing() {
    let directory = CliTestCluster::start().await;
    directory.succeed(&["create", "ana", "Ana"]);
    directory.succeed(&["group", "create", "staff", "--member", "ana"]);
    let everything = || directory.succeed(&["export", "--format", "ldif"]);
    let before = everything();
    for (words, part) in [
        (&["create", "Ben", "Ben"][..], "ben"),
        (&["modify", "ana", "--set", "title=Head"], "Head"),
        (&["delete", "ana"], "would delete ana"),
        (&["group", "create", "dev", "--member", "ana"], "dev"),
        (
            &["group", "modify", "staff", "--set", "description=All"],
            "All",
        ),
        (&["group", "remove", "staff", "ana"], "staff"),
        (&["group", "rename", "staff", "crew"], "crew"),
        (&["group", "delete", "staff"], "would delete staff"),
    ] {
        let text = directory.succeed(&[words, &["--dry-run"]].concat());
        assert!(text.contains(part), "{words:?}: {text}");
    }
    for (words, reason) in [
        (&["create", "ana", "Ana"][..], "LOGIN_NAME_TAKEN"),
        (
            &["modify", "ben", "--set", "title=Head"],
            "ACCOUNT_NOT_FOUND",
        ),
        (&["group", "add", "staff", "ben"], "ACCOUNT_NOT_FOUND"),
        (&["group", "create", "Staff"], "VALUE_TAKEN"),
    ] {
        let (_, refused) = directory.refuse(&[words, &["--dry-run"]].concat());
        assert_eq!(refused, reason, "{words:?}");
    }
    assert_eq!(everything(), before);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_dry_run_of_groups_has_the_result_of_the_import() {
    let directory = CliTestCluster::start().await;
    for name in ["ana", "ben"] {
        directory.succeed(&["create", name, "Somebody"]);
    }
    directory.succeed(&["group", "create", "staff", "--set", "description=Old"]);
    directory.succeed(&["group", "create", "same"]);
    let file = directory.write_file(
        "groups.csv",
        "group_name;description;members;member_groups;posix_number\n\
         staff;New;ana;dev;\n\
         dev;;\"ana\nben\nnobody\";;70001\n\
         same;;;;\n\
         twin;;;;70001\n\
         a\u{200b}b;;ana;;\n",
    );
    let import = |options: &[&str]| {
        let output = directory.run(&[&["group", "import", &file], options].concat());
        let text = String::from_utf8(output.stdout).expect("text");
        let errors = String::from_utf8(output.stderr).expect("text");
        (output.status.code(), text, errors)
    };
    let description = || directory.succeed(&["group", "show", "staff"]);
    let (exit, text, errors) = import(&["--dry-run", "--update"]);
    assert_eq!(exit, Some(7), "{errors}");
    for line in [
        "line 2 (group:staff): would be updated: description, members",
        "line 3 (group:dev): would be created with group_name, posix_number, members",
        "line 6 (group:same): unchanged",
        "dry run: 1 created, 1 updated, 1 unchanged, 3 rejected; nothing was changed",
    ] {
        assert!(text.contains(line), "{line} in {text}");
    }
    for part in [
        "line 3 (group:dev): ",
        "`nobody`",
        "line 7 (group:twin): VALUE_TAKEN",
        "line 8 (group:a",
    ] {
        assert!(errors.contains(part), "{part} in {errors}");
    }
    assert_eq!(directory.succeed(&["get", "groups"]), "same\nstaff\n");
    assert!(description().contains("Old"));

    let (exit, text, errors) = import(&["--update"]);
    assert_eq!(exit, Some(7), "{errors}");
    assert!(
        text.starts_with("1 created, 1 updated, 1 unchanged, 3 rejected"),
        "{text}"
    );
    assert!(description().contains("New"));
    let (_, text, _) = import(&["--output", "json"]);
    let summary: Value = serde_json::from_str(&text).expect("JSON");
    let counts = ["created", "already_there", "rejected"].map(|key| summary[key].clone());
    assert_eq!(counts, [0, 3, 3].map(Value::from));
}

#[tokio::test(flavor = "multi_thread")]
async fn lines_of_a_dry_run_are_compared_as_the_import_compares_them() {
    let directory = CliTestCluster::start().await;
    directory.succeed(&["create", "zoe", "Zoe"]);
    directory.succeed(&["create", "ana", "Ana", "--set", "manager=zoe"]);
    let users = "login_name,real_name,manager\nben,Ben,\nana,Ana,ben\n";
    let users = directory.write_file("people.csv", users);
    let groups = "group_name,members\nStaff,ana\nstaff,ana\n";
    let groups = directory.write_file("groups.csv", groups);
    for (words, exit, errors) in [
        (&["import", &users][..], 7, "LOGIN_NAME_TAKEN"),
        (&["group", "import", &groups], 0, ""),
    ] {
        for options in [&["--dry-run"][..], &[]] {
            let output = directory.run(&[words, options].concat());
            let told = String::from_utf8(output.stderr).expect("text");
            assert_eq!(output.status.code(), Some(exit), "{words:?}: {told}");
            assert!(told.contains(errors), "{words:?}: {told}");
        }
    }
}
