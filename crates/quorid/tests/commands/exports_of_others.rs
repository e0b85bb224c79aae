//! Tests that import the exports of other directories: nobody gets in who has left, and nobody
//! stays out who has not.

use serde_json::{Value, json};

use crate::{directory::CliTestCluster, import::counts};

const ACTIVE_DIRECTORY: &str = "\
dn: CN=Ana Lima,OU=Staff,DC=example,DC=org
changetype: add
objectClass: person
objectClass: user
cn: Ana Lima
objectGUID:: /wABAg==
userAccountControl: 66048
accountExpires: 9223372036854775807
sAMAccountName: ana

dn: CN=Ben Okri,OU=Left,DC=example,DC=org
objectClass: person
cn: Ben Okri
userAccountControl: 514
accountExpires: 133800000000000000
sAMAccountName: ben

dn: CN=PC1,OU=Computers,DC=example,DC=org
objectClass: person
objectClass: computer
cn: PC1
sAMAccountName: PC1$

dn: CN=Maths\\, upper school,OU=Groups,DC=example,DC=org
objectClass: group
cn: Maths, upper school
sAMAccountName: Maths
member: CN=Ana Lima,OU=Staff,DC=example,DC=org
";

impl CliTestCluster {
    /// Imports a text as a file with this name. Returns the exit code, the summary, and standard
    /// error.
    pub(crate) fn import_text(
        &self,
        name: &str,
        text: &str,
        options: &[&str],
    ) -> (i32, Value, String) {
        let file = self.write_file(name, text);
        let ended = self.run(&[&["import", &file, "--output", "json"], options].concat());
        let stdout = String::from_utf8_lossy(&ended.stdout);
        let summary = stdout
            .lines()
            .last()
            .and_then(|line| serde_json::from_str(line).ok());
        let stderr = String::from_utf8_lossy(&ended.stderr).into_owned();
        (
            ended.status.code().expect("an exit code"),
            summary.unwrap_or_default(),
            stderr,
        )
    }

    fn attribute(&self, username: &str, name: &str) -> Value {
        self.lookup(username)["attributes"][name].clone()
    }
}

fn user(name: &str, unit: &str, more: &str) -> String {
    format!(
        "dn: uid={name},ou={unit},dc=x\nobjectClass: inetOrgPerson\nuid: {name}\ncn: {name} of {unit}\n{more}\n"
    )
}

fn group(name: &str, unit: &str, more: &str) -> String {
    format!("dn: cn={name},ou={unit},dc=x\nobjectClass: groupOfNames\ncn: {name}\n{more}\n")
}

#[tokio::test(flavor = "multi_thread")]
async fn accounts_that_active_directory_has_disabled_stay_so_and_computers_are_left_out() {
    let directory = CliTestCluster::start().await;
    let (exit, summary, stderr) = directory.import_text("ad.ldf", ACTIVE_DIRECTORY, &[]);
    assert_eq!((exit, counts(&summary)), (0, [2, 0, 0, 0]), "{stderr}");
    assert_eq!(directory.lookup("ana")["attributes"], json!({}));
    assert_eq!(
        directory.lookup("ana")["groups"],
        json!(["Maths, upper school"])
    );
    assert_eq!(directory.lookup("ben")["disabled"], true);
    assert_eq!(
        directory.attribute("ben", "expires"),
        "2024-12-30T02:40:00Z"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn columns_that_say_who_is_active_are_read_and_never_ignored_unnoticed() {
    let directory = CliTestCluster::start().await;
    for (name, text) in [
        (
            "entra.csv",
            "userPrincipalName,displayName,accountEnabled,city\na@x.org,A,True,\nb@x.org,B,False,\n",
        ),
        (
            "ad.csv",
            "#TYPE ADUser\n\"SamAccountName\",\"Surname\",\"Enabled\"\na@x.org,A,WAHR\nb@x.org,B,FALSCH\n",
        ),
        (
            "google.csv",
            "First Name [Required],Email Address [Required],Password [Required],Status [READ ONLY]\n\
             A,a@x.org,****,Active\nB,b@x.org,****,Suspended\n",
        ),
        (
            "keycloak.json",
            "{\n\"realm\": \"x\", \"groups\": [{\"name\": \"g\"}],\n\"users\": [\n\
             {\"username\": \"a@x.org\", \"firstName\": \"A\", \"enabled\": true, \"credentials\": [{}]},\n\
             {\"username\": \"b@x.org\", \"firstName\": \"B\", \"enabled\": false}]}\n",
        ),
    ] {
        let (exit, summary, stderr) = directory.import_text(name, text, &["--ignore-others"]);
        assert_eq!(
            (exit, counts(&summary)),
            (0, [2, 0, 0, 0]),
            "{name}: {stderr}"
        );
        let disabled = ["a@x.org", "b@x.org"].map(|name| directory.lookup(name)["disabled"].take());
        assert_eq!(disabled, [false, true], "{name}");
        ["a@x.org", "b@x.org"]
            .iter()
            .for_each(|name| directory.erase(name));
    }
    for (column, options, part) in [
        (
            "Login blocked",
            &["--ignore-others"][..],
            "may mark users who must not log in",
        ),
        (
            "accountEnabled",
            &["--map", "accountEnabled=disabled"],
            "opposite meaning",
        ),
    ] {
        let (exit, _, stderr) = directory.import_text(
            "a.csv",
            &format!("login_name,real_name,{column}\na,A,true\n"),
            options,
        );
        assert!(exit == 2 && stderr.contains(part), "{column}: {stderr}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn users_and_groups_of_one_name_in_different_units_are_not_merged() {
    let directory = CliTestCluster::start().await;
    let text = [
        user("sam", "people", ""),
        user("sam", "former", ""),
        user("dora", "people", ""),
        group("admins", "web", "member: uid=sam,ou=people,dc=x\n"),
        group("Admins", "db", "member: uid=dora,ou=people,dc=x\n"),
        group("alumni", "web", "member: uid=sam,ou=former,dc=x\n"),
    ];
    for options in [
        &["--dry-run"][..],
        &["--update", "--in-flight", "1"],
        &["--update"],
    ] {
        let (exit, _, stderr) = directory.import_text("two.ldif", &text.concat(), options);
        assert_eq!(exit, 7, "{stderr}");
        for dn in [
            "uid=sam,ou=former",
            "uid=sam,ou=people",
            "cn=Admins,ou=db",
            "cn=admins,ou=web",
        ] {
            assert!(stderr.contains(dn), "{dn}: {stderr}");
        }
    }
    let sam = directory.lookup("sam");
    assert_eq!(
        (&sam["full_name"], &sam["groups"]),
        (&json!("sam of people"), &json!(["admins"]))
    );
    assert_eq!(directory.lookup("dora")["groups"], json!([]));
}

#[tokio::test(flavor = "multi_thread")]
async fn an_account_joins_its_primary_group_of_an_earlier_file() {
    let directory = CliTestCluster::start().await;
    let ops = group("ops", "groups", "gidNumber: 5100\nou: Head office\n");
    assert_eq!(
        directory
            .import_text("g.ldif", &ops, &["--map", "ou=department"])
            .0,
        0
    );
    let (exit, _, stderr) = directory.import_text(
        "p.ldif",
        &user("op", "people", "uidNumber: 5001\ngidNumber: 5100\n"),
        &[],
    );
    assert_eq!(
        (exit, &directory.lookup("op")["groups"]),
        (0, &json!(["ops"])),
        "{stderr}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn an_invalid_descriptive_value_is_named_and_keeps_nobody_out() {
    let directory = CliTestCluster::start().await;
    let text = "login_name,real_name,phone,manager,expires\nana,Ana,\"ask Ben\n112\",nobody,\nben,Ben,,,soon\n";
    for (options, expected) in [
        (&["--dry-run"][..], [1, 0, 0, 1]),
        (&[], [1, 0, 0, 1]),
        (&[], [0, 0, 1, 1]),
    ] {
        let (exit, summary, stderr) = directory.import_text("a.csv", text, options);
        assert_eq!(
            (exit, counts(&summary), &summary["invalid_values"]),
            (7, expected, &json!(2)),
            "{stderr}"
        );
        assert!(
            stderr.contains("phone `ask Ben`") && stderr.contains("manager `nobody`"),
            "{stderr}"
        );
    }
    assert_eq!(
        directory.lookup("ana")["attributes"],
        json!({"phone": ["112"]})
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn managers_may_come_later_or_in_a_circle_at_two_changes_for_a_line() {
    let directory = CliTestCluster::start().await;
    let lines = (0..30).map(|number| format!("p{number},P,p{}\n", (number + 1) % 30));
    let text = format!(
        "login_name,real_name,manager\n{}",
        lines.collect::<String>()
    );
    // As after an interrupted import, one account exists without its manager.
    directory.succeed(&["create", "p7", "P"]);
    let revision = || {
        directory.lookup("p7")["revision"]
            .as_u64()
            .expect("a revision")
    };
    let before = revision();
    let (exit, summary, stderr) = directory.import_text("a.csv", &text, &[]);
    assert_eq!((exit, counts(&summary)), (0, [29, 1, 0, 0]), "{stderr}");
    assert!(revision() - before <= 2 * 30);
    for (username, manager) in [("p7", "p8"), ("p29", "p0")] {
        assert_eq!(
            directory.attribute(username, "manager"),
            directory.lookup(manager)["id"]
        );
    }
    assert_eq!(
        counts(&directory.import_text("a.csv", &text, &[]).1),
        [0, 0, 30, 0]
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_file_of_accounts_names_their_groups() {
    let directory = CliTestCluster::start().await;
    directory.succeed(&["group", "create", "Lisbon, Porto"]);
    let text = "login_name,real_name,groups\nana,Ana,\"staff; Lisbon, Porto\"\nben,Ben,Staff\ncleo,Cleo,\"staff, sales\"\n";
    let (exit, summary, stderr) = directory.import_text("a.csv", text, &[]);
    assert!(
        exit == 7 && stderr.contains("separate multiple groups with semicolons"),
        "{stderr}"
    );
    assert_eq!(counts(&summary["groups"]), [1, 1, 0, 0]);
    let groups = ["ana", "ben", "cleo"]
        .map(|name| directory.lookup(name)["groups"].as_array().map(Vec::len));
    assert_eq!(groups, [Some(2), Some(1), Some(0)]);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_update_changes_a_full_name_that_consists_of_the_names() {
    let directory = CliTestCluster::start().await;
    let text =
        "login_name,real_name,given_name,family_name\nana,,Ana,Lima\nben,Dr. Okri,Ben,Okri\n";
    assert_eq!(directory.import_text("a.csv", text, &[]).0, 0);
    assert_eq!(
        directory
            .import_text(
                "b.csv",
                "login_name,family_name\nana,Ro\nben,Ro\n",
                &["--update"]
            )
            .0,
        0
    );
    assert_eq!(
        ["ana", "ben"].map(|name| directory.lookup(name)["full_name"].clone()),
        ["Ana Ro", "Dr. Okri"]
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn no_untidy_file_lets_in_somebody_who_has_left() {
    const ENTRY: &str = "dn: uid=ana,dc=x\nobjectClass: inetOrgPerson\nuid: ana\ncn: Ana\n";
    let directory = CliTestCluster::start().await;
    for (name, text, options, expected) in [
        (
            "a.csv",
            "login_name,real_name,Deactivated\nana,Ana,yes\n",
            &["--ignore-others"][..],
            2,
        ),
        (
            "b.csv",
            "login_name,real_name,title,disabled\nana,Ana,true\n",
            &[],
            7,
        ),
        (
            "c.csv",
            "login_name,real_name,active,disabled\nana,Ana,false,false\n",
            &[],
            0,
        ),
        (
            "d.csv",
            "login_name,real_name,Status\nana,Ana,true\n",
            &["--map", "Status=disabled"],
            0,
        ),
        (
            "e.ldif",
            &format!("{ENTRY} \nnsAccountLock: true\n"),
            &[],
            0,
        ),
        (
            "f.ldif",
            &format!("{ENTRY}state: active\nnsAccountLock: true\n"),
            &["--map", "state=active"],
            0,
        ),
    ] {
        let (exit, _, stderr) = directory.import_text(name, text, options);
        assert_eq!(exit, expected, "{name}: {stderr}");
        if exit == 0 {
            assert_eq!(directory.lookup("ana")["disabled"], true, "{name}");
            directory.erase("ana");
        }
        assert_eq!(directory.succeed(&["get", "users"]), "", "{name}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_second_page_of_json_is_not_dropped_without_a_message() {
    let directory = CliTestCluster::start().await;
    let page = |name| {
        format!("{{\"value\":[{{\"login_name\":\"{name}\",\"real_name\":\"A\"}}],\"next\":[]}}\n")
    };
    let (exit, _, stderr) = directory.import_text("a.json", &(page("ana") + &page("ben")), &[]);
    assert!(
        exit != 0 && stderr.contains("another array or object"),
        "{stderr}"
    );
    let line = r#"{"data":[{"a":1}],"login_name":"cleo","real_name":"Cleo"}"#;
    let (exit, summary, stderr) = directory.import_text("b.jsonl", line, &["--ignore", "data"]);
    assert_eq!((exit, counts(&summary)), (0, [1, 0, 0, 0]), "{stderr}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rejected_entry_adds_no_namesake_to_its_primary_group() {
    let directory = CliTestCluster::start().await;
    directory.succeed(&["create", "ana", "Ana"]);
    directory.succeed(&["group", "create", "ops", "--set", "posix_number=5100"]);
    let text = "dn: uid=ana,dc=x\nobjectClass: inetOrgPerson\nuid: ana\ncn: Somebody Else\ngidNumber: 5100\n";
    let (exit, _, stderr) = directory.import_text("a.ldif", text, &[]);
    assert_eq!(exit, 7, "{stderr}");
    assert!(!directory.succeed(&["group", "show", "ops"]).contains("ana"));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_last_line_of_an_account_names_its_manager() {
    let directory = CliTestCluster::start().await;
    directory.succeed(&["create", "zoe", "Zoe"]);
    let text = "login_name,real_name,manager\nana,Ana,ben\nana,Ana,zoe\nben,Ben,\n";
    let (exit, _, stderr) = directory.import_text("a.csv", text, &["--update", "--in-flight", "1"]);
    assert_eq!(exit, 0, "{stderr}");
    assert_eq!(
        directory.lookup("ana")["attributes"]["manager"],
        directory.lookup("zoe")["id"]
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn the_advice_for_a_column_about_logins_keeps_out_who_has_left() {
    let directory = CliTestCluster::start().await;
    for (name, file, text) in [
        (
            "ana",
            "a.csv",
            "login_name,real_name,LockedOut,suspended\nana,Ana,true,false\n",
        ),
        (
            "ben",
            "b.json",
            r#"{"login_name":"ben","real_name":"Ben","LockedOut":true,"archived":false}"#,
        ),
        (
            "cleo",
            "c.ldif",
            "dn: uid=cleo,dc=x\ncn: Cleo\nLockedOut: FALSE\nnsAccountLock: true\n",
        ),
    ] {
        let (exit, _, stderr) = directory.import_text(file, text, &[]);
        assert!(exit != 0 && !stderr.contains("--ignore"), "{stderr}");
        let advice = stderr.split('\'').nth(1).expect("a mapping");
        let (exit, _, stderr) = directory.import_text(file, text, &["--map", advice]);
        assert_eq!(exit, 0, "{stderr}");
        assert_eq!(directory.lookup(name)["disabled"], true, "{name}");
    }
    let text = "login_name,real_name,LockedOut\ndan,Dan,true\n";
    let (exit, _, stderr) = directory.import_text("d.csv", text, &["--ignore", "LockedOut"]);
    assert!(
        exit == 0 && stderr.contains("`LockedOut` is ignored"),
        "{stderr}"
    );
}
