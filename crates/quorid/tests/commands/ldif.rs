//! Tests that import LDIF files of other LDAP servers, and export LDIF files for them.

use serde_json::{Value, json};

use crate::directory::CliTestCluster;

const OPENLDAP: &str = include_str!("files/slapcat.ldif");

const USERS: &str = r#"{"login_name":"ana","real_name":"Ana Lima","given_name":"Ana","family_name":"Lima","mail":["ana@example.org","a@example.org"],"phone":"+351 21 000","manager":"ben","posix_number":70001,"home":"/srv/ana","zone":"Europe/Lisbon","badge_number":"B 7"}
{"login_name":"ben","real_name":"Ben Okri","description":"two\nlines ","posix_number":70002,"expires":"2040-12-31T18:00:00Z","disabled":"true"}
{"login_name":"zoë","real_name":"Zoë","mail":"zoë@example.org","external_id":["okta:1","x"],"shell":"/bin/sh"}
{"login_name":"gitea","kind":"service","mail":"git@example.org","posix_number":70003,"ssh_public_key":"ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIOMqqnkVzrm0SdG6UOoqKLsabgH5C9okWi0dh2l9GKJl git"}
"#;

const GROUPS: &str = r#"{"group_name":"staff","attributes":{"description":["All"],"posix_number":["70010"]},"members":["ana","gitea","zoë"],"member_groups":["Head office"]}
{"group_name":"Head office","attributes":{"role":["reader"]},"members":["ben"]}
{"group_name":"nobody"}
"#;

/// Numbers of created, updated, unchanged and rejected entries in the summary of an import: first
/// of accounts, then of groups.
fn counts(summary: &Value) -> [[u64; 4]; 2] {
    let names = ["created", "updated", "unchanged", "rejected"];
    let count = |counts: &Value, name| counts[name].as_u64().expect("a count");
    [summary, &summary["groups"]].map(|counts| names.map(|name| count(counts, name)))
}

#[tokio::test(flavor = "multi_thread")]
async fn exported_entries_are_imported_unchanged() {
    let directory = CliTestCluster::start().await;
    directory.succeed(&["schema", "create", "badge_number"]);
    let users = directory.write_file("people.jsonl", USERS);
    directory.succeed(&["import", &users]);
    let groups = directory.write_file("groups.jsonl", GROUPS);
    directory.succeed(&["group", "import", &groups]);
    let export = || directory.succeed(&["export", "--format", "ldif"]);
    let before = export();
    let file = directory.write_file("all.ldif", &before);

    let (exit, again) = directory.import(&[&file, "--update"]);
    assert_eq!(exit, Some(0));
    assert_eq!(counts(&again), [[0, 0, 4, 0], [0, 0, 3, 0]]);

    for name in ["ana", "ben", "zoë", "gitea"] {
        directory.erase(name);
    }
    for name in ["staff", "Head office", "nobody"] {
        directory.erase_group(name);
    }
    for options in [&["--dry-run"][..], &[]] {
        let (exit, summary) = directory.import(&[&[file.as_str()], options].concat());
        assert_eq!(exit, Some(0), "{options:?}: {summary}");
        let expected = [[4, 0, 0, 0], [3, 0, 0, 0]];
        assert_eq!(counts(&summary), expected, "{options:?}");
        assert_eq!(summary["passed_over"], 4);
    }
    // Exported entries and group members are in the order of their ids. The ids of the imported
    // accounts differ from the original ones, so both exports are sorted.
    let entries = |text: &str| {
        let entries = text.split("\n\n").map(|entry| {
            let mut lines: Vec<_> = entry.lines().map(str::to_owned).collect();
            lines.sort();
            lines
        });
        let mut entries: Vec<_> = entries.collect();
        entries.sort();
        entries
    };
    assert_eq!(entries(&export()), entries(&before));
}

#[tokio::test(flavor = "multi_thread")]
async fn users_and_groups_of_another_server_come_with_their_passwords() {
    let directory = CliTestCluster::start().await;
    let file = directory.write_file("directory", OPENLDAP);
    let output = directory.run(&["import", &file]);
    let errors = String::from_utf8_lossy(&output.stderr);
    assert_eq!(output.status.code(), Some(2), "{errors}");
    assert!(
        errors.contains("attributes not recognized: `jpegphoto`, `roomnumber`"),
        "{errors}"
    );
    assert_eq!(directory.succeed(&["get", "users"]), "");

    let ignored = ["--ignore", "jpegPhoto", "--ignore", "roomNumber"];
    let rejected = directory.file("rejected.csv");
    let rejected = rejected.to_string_lossy();
    for options in [&["--dry-run"][..], &[]] {
        let how = [
            &[file.as_str(), "--rejected", &rejected],
            &ignored[..],
            options,
        ]
        .concat();
        let (exit, summary) = directory.import(&how);
        assert_eq!(exit, Some(7));
        let expected = [[2, 0, 0, 1], [2, 0, 0, 1]];
        assert_eq!(counts(&summary), expected, "{options:?}");
        let refused = std::fs::read_to_string(&*rejected).expect("a file");
        for line in [
            "eve,INVALID_PASSWORD_HASH",
            "group:staff,INVALID_LINE,\"its member `cn=nobody,dc=example,dc=org` is not among the accounts",
        ] {
            assert!(refused.contains(line), "{line} in {refused}");
        }
    }
    let ana = directory.lookup("ana");
    let groups = ana["groups"].as_array().expect("groups");
    assert!(
        groups.len() == 2 && groups.contains(&json!("staff")),
        "{ana}"
    );
    assert_eq!(ana["attributes"]["posix_number"], 1001);
    assert_eq!(directory.lookup("ben")["disabled"], true);
    let password = directory.write_file("password", "Initial pw ü1");
    directory.succeed(&["check-password", "ana", "--password-file", &password]);
}

#[tokio::test(flavor = "multi_thread")]
async fn entries_refer_to_each_other_across_the_blocks_of_the_temporary_file() {
    let directory = CliTestCluster::start().await;
    let user = |number: usize| {
        let manager = match number {
            0 => "manager: cn=Person 259,dc=org\n",
            _ => "",
        };
        format!("dn: cn=Person {number},dc=org\nobjectClass: person\nuid: p{number}\n{manager}\n")
    };
    let group = "dn: cn=first,dc=org\nobjectClass: groupOfNames\nmember: cn=Person 0,dc=org\n\n";
    let users: String = (0..260).map(user).collect();
    let file = directory.write_file("people.ldif", &format!("{group}{users}"));
    let (exit, summary) = directory.import(&[&file]);
    assert_eq!(exit, Some(0), "{summary}");
    assert_eq!(counts(&summary), [[260, 0, 0, 0], [1, 0, 0, 0]]);
    let first = directory.lookup("p0");
    assert_eq!(first["groups"], json!(["first"]));
    let manager = &directory.lookup("p259")["id"];
    assert_eq!(first["attributes"]["manager"], *manager, "{first}");
}
