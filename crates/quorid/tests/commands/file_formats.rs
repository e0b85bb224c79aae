//! Tests that import files in the formats in which spreadsheets and other programs write them.

use crate::{directory::CliTestCluster, import::counts};

const ADA: (&str, &str) = ("ada.l", "Ada L");
const BOB: (&str, &str) = ("bob.m", "Bob M");
const ZOE: (&str, &str) = ("zoe.u", "Zo\u{eb} \u{dc}");
const ARRAY: [(&str, &str); 3] = [("arr.1", "A"), ("arr.2", "B"), ("arr.3", "C")];

macro_rules! file {
    ($name:literal) => {
        ($name, include_bytes!(concat!("files/", $name)))
    };
}

/// Name and content of an import file for the tests.
type TestImportFile = (&'static str, &'static [u8]);
type ExpectedImportedAccounts = &'static [(&'static str, &'static str)];

/// Each import file of the tests, with the accounts in it.
const FILES: [(TestImportFile, ExpectedImportedAccounts); 8] = [
    (file!("utf16-excel.csv"), &[ADA, ZOE]),
    (file!("utf16-tab-excel.csv"), &[ADA, ZOE]),
    (file!("semicolon.csv"), &[ADA, ZOE]),
    (file!("semicolon-sep-line.csv"), &[ADA, ZOE]),
    (file!("tab.tsv"), &[ADA, ZOE]),
    (file!("mac-line-ends.csv"), &[ADA, BOB]),
    (file!("blank-rows.csv"), &[ADA]),
    (file!("array.json"), &ARRAY),
];

#[tokio::test(flavor = "multi_thread")]
async fn files_of_spreadsheets_and_programs_are_imported_as_they_are() {
    let directory = CliTestCluster::start().await;
    for ((name, content), accounts) in FILES {
        let path = directory.file(name);
        std::fs::write(&path, content).expect("written");
        let (exit, summary) = directory.import(&[&path.to_string_lossy()]);
        let created = accounts.len() as u64;
        assert_eq!(
            (exit, counts(&summary)),
            (Some(0), [created, 0, 0, 0]),
            "{name}"
        );
        for (username, full_name) in accounts {
            assert_eq!(
                directory.lookup(username)["full_name"],
                *full_name,
                "{name}"
            );
            directory.erase(username);
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_file_of_another_format_is_refused_with_the_name_of_the_format() {
    let directory = CliTestCluster::start().await;
    let cloud = include_bytes!("files/cloud-directory-template.csv");
    for (name, content, parts) in [
        (
            "people.xlsx",
            &b"PK\x03\x04..."[..],
            &["spreadsheet", "save the sheet as CSV"][..],
        ),
        (
            "people.csv.gz",
            b"\x1f\x8b\x08...",
            &["compressed", "gunzip"],
        ),
        (
            "people.json",
            b"{\n  \"login_name\": \"ana\"\n}",
            &["several lines", "jq -c"],
        ),
        (
            "cloud.csv",
            cloud,
            &[
                "columns not recognized: `Sign-in name [signIn] *`, ",
                "`Family [family]`;",
                "--map",
                "--ignore-others",
            ],
        ),
    ] {
        let path = directory.file(name);
        std::fs::write(&path, content).expect("written");
        let output = directory.run(&["import", &path.to_string_lossy()]);
        let errors = String::from_utf8_lossy(&output.stderr);
        assert_eq!(output.status.code(), Some(2), "{name}: {errors}");
        for part in parts {
            assert!(errors.contains(part), "{part} in {errors}");
        }
    }
    assert_eq!(directory.succeed(&["get", "users"]), "");
}
