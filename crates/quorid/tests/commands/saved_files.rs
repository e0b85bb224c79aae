//! Tests of files as people and spreadsheets save them: each gives the clean file's result, or a
//! message with the cause.

use serde_json::json;

use crate::{directory::CliTestCluster, import::counts};

#[tokio::test(flavor = "multi_thread")]
async fn spaces_titles_and_empty_fields_make_no_difference() {
    let directory = CliTestCluster::start().await;
    let entry =
        "objectClass: inetOrgPerson \nuid: ana\ncn: Lima, Ana\nuserPassword: quiet harbour 41";
    for (name, text) in [
        (
            "a.csv",
            "login_name, real_name, password\nana, \"Lima, Ana\", quiet harbour 41\n",
        ),
        (
            "b.csv",
            "Login Name,Real Name,password,title\n ana ,\"Lima, Ana\" ,quiet harbour 41, \n",
        ),
        (
            "c.csv",
            "Staff 2026\n;;\nlogin_name;real_name;password;title\nana;Lima, Ana;quiet harbour 41;\n",
        ),
        (
            "d.csv",
            "login_name|real_name|password\nana|Lima, Ana|quiet harbour 41||\nlogin_name|real_name|password\n",
        ),
        (
            "e.ldif",
            &format!(
                "dn: dc=x\nobjectClass: domain\n \ndn: uid=ana,dc=x\n{entry}\n \ndn: ou=y,dc=x\n"
            ),
        ),
    ] {
        let (exit, summary, stderr) = directory.import_text(name, text, &[]);
        assert_eq!(
            (exit, counts(&summary)),
            (0, [1, 0, 0, 0]),
            "{name}: {stderr}"
        );
        let ana = directory.lookup("ana");
        assert_eq!(
            (&ana["full_name"], &ana["attributes"]),
            (&json!("Lima, Ana"), &json!({})),
            "{name}"
        );
        assert!(
            directory
                .run_as("ana", "quiet harbour 41", &["lookup", "ana"])
                .status
                .success(),
            "{name}"
        );
        directory.erase("ana");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn what_may_be_a_mistake_is_named() {
    let directory = CliTestCluster::start().await;
    for (name, text, expected, part) in [
        (
            "a.csv",
            "login_name,real_name,password\nana,Ana,quiet harbour 41 \n",
            0,
            "ends with a space",
        ),
        (
            "b.csv",
            "login_name,real_name\n'ben','Ben'\n",
            0,
            "single quotes",
        ),
        (
            "c.csv",
            "login_name,real_name\njose,Jos\u{fffd}\n",
            7,
            "U+FFFD",
        ),
        (
            "c.ldif",
            "dn: uid=bea,dc=x\ncn: Bea Ro\nsn: Ro",
            0,
            "line 3: the file ends without a line break",
        ),
        ("d.ldif", "dn: uid=dan,dc=x\ncn: Dan\ns", 2, "cut off"),
        ("d.jsonl", "\n", 2, "empty"),
        ("e.ldif", "version: 1\n", 2, "empty"),
        (
            "f.ldif",
            "dn: uid=ana,dc=x\ruid: ana\r",
            2,
            "carriage return",
        ),
        (
            "g.jsonl",
            "{\"login_name\":\"ana\"}\r{\"login_name\":\"ben\"}\r",
            7,
            "carriage return",
        ),
    ] {
        let (exit, _, stderr) = directory.import_text(name, text, &[]);
        assert!(
            exit == expected && stderr.contains(part),
            "{name}: {exit}: {stderr}"
        );
    }
    let refused = directory.run(&["group", "create", "staff\u{200b}"]);
    let why = String::from_utf8_lossy(&refused.stderr);
    assert!(why.contains("U+200B"), "{why}");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_export_has_no_formula_and_is_imported_unchanged() {
    let directory = CliTestCluster::start().await;
    directory.succeed(&["create", "ana", "=1+1", "--set", "phone=+351 21"]);
    directory.succeed(&["group", "create", "@all", "--member", "ana"]);
    let groups = directory.succeed(&["group", "export", "--format", "csv"]);
    assert!(groups.contains("\n'@all,"), "{groups}");
    let text = directory.succeed(&["export", "--with", "groups"]);
    assert!(
        text.contains("ana,'=1+1,") && text.contains(",'+351 21,"),
        "{text}"
    );
    // Exports of earlier versions have no marks.
    for text in [text.replace('\'', ""), text] {
        let (exit, summary, stderr) = directory.import_text("a.csv", &text, &[]);
        assert_eq!((exit, counts(&summary)), (0, [0, 0, 1, 0]), "{stderr}");
    }
    assert_eq!(
        directory.succeed(&["group", "export", "--format", "csv"]),
        groups
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn an_endless_file_is_refused_as_a_password_configuration_or_certificate() {
    let directory = CliTestCluster::start().await;
    for option in ["--password-file", "--config", "--ca"] {
        let output = directory.run(&["create", "ana", "Ana", option, "/dev/zero"]);
        let stderr = String::from_utf8_lossy(&output.stderr);
        assert_eq!(output.status.code(), Some(2), "{option}: {stderr}");
        assert!(
            stderr.contains("is it the right file?"),
            "{option}: {stderr}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_file_in_a_legacy_code_page_needs_its_encoding() {
    let directory = CliTestCluster::start().await;
    let import = |command: &[&str], content: &[u8]| {
        let file = directory.file("saved.csv");
        std::fs::write(&file, content).expect("written");
        let output = directory.run(&[command, &[&file.to_string_lossy()]].concat());
        (
            output.status.code(),
            String::from_utf8(output.stderr).expect("text"),
        )
    };

    let czech = b"login_name;real_name\r\njiri;Ji\xf8\xed \xc8ern\xfd\r\n";
    let (code, notes) = import(&["import"], czech);
    assert!(code == Some(7) && notes.contains("--encoding"), "{notes}");
    let (code, notes) = import(&["import", "--encoding", "windows-1250"], czech);
    assert_eq!(code, Some(0), "{notes}");
    assert_eq!(directory.lookup("jiri")["full_name"], "Jiří Černý");

    let groups = b"group_name;description\r\nsales;B\xfcro\r\n";
    let (code, notes) = import(&["group", "import", "--encoding", "windows-1252"], groups);
    assert_eq!(code, Some(0), "{notes}");
    assert!(
        directory
            .succeed(&["group", "show", "sales"])
            .contains("Büro")
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn skipped_rows_do_not_keep_a_sync_from_disabling_missing_users() {
    let directory = CliTestCluster::start().await;
    let sync = |rows: &str, options: &[&str]| {
        let text = format!("Employee ID,First Name,Email - Work\n1,Ana,ana@example.org\n{rows}");
        let options = [&["--sync", "hr", "--preset", "workday"], options].concat();
        let (exit, _, stderr) = directory.import_text("hr.csv", &text, &options);
        (exit, stderr)
    };
    let is_disabled = || directory.lookup("ben@example.org")["disabled"] == true;
    let (exit, stderr) = sync("2,Ben,ben@example.org", &[]);
    assert!(exit == 0 && !is_disabled(), "{stderr}");

    let (exit, stderr) = sync("3,Cy,\n", &[]);
    assert!(
        exit == 2 && stderr.contains("`Email - Work` is empty"),
        "{stderr}"
    );

    let (exit, stderr) = sync("3,Cy,\nTotal,2,\n", &["--skip-without-username"]);
    assert!(exit == 0 && is_disabled(), "{stderr}");
    assert!(
        stderr.contains("line 3: skipped") && stderr.contains("line 4: skipped"),
        "{stderr}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn yaml_documents_and_der_certificates_are_rejected_with_the_needed_format() {
    let directory = CliTestCluster::start().await;
    let source = [
        "source",
        "add",
        "corp",
        "ldaps://127.0.0.1:1",
        "--skip-test",
        "--ldap-ca",
    ];
    for (command, name, content, part) in [
        (
            &["apply"][..],
            "site.yaml",
            &b"group:\n- name: a\n"[..],
            "only TOML and JSON",
        ),
        (&source, "corp.cer", b"\x30\x82\x01\x7f\x30\x82", "PEM"),
    ] {
        let file = directory.file(name);
        std::fs::write(&file, content).expect("written");
        let output = directory.run(&[command, &[&file.to_string_lossy()]].concat());
        let stderr = String::from_utf8_lossy(&output.stderr);
        assert!(
            !output.status.success() && stderr.contains(part),
            "{stderr}"
        );
    }
}
