//! Tests that import the export of an HR system into a cluster.

use serde_json::json;

use crate::{directory::CliTestCluster, import::counts};

/// Ben's manager comes later in the file, and Cy has left.
const BAMBOOHR: &str = include_str!("../../../../samples/hr/bamboohr.csv");

#[tokio::test(flavor = "multi_thread")]
async fn preset_imports_usernames_dates_and_managers() {
    let directory = CliTestCluster::start().await;
    let import = |text: &str, more: &[&str]| {
        let options = ["--preset", "bamboohr", "--username", "{given_name}"];
        directory.import_text("hr.csv", text, &[&options, more].concat())
    };

    let (exit, summary, stderr) = import(BAMBOOHR, &["--dry-run"]);
    assert_eq!((exit, counts(&summary)), (7, [2, 0, 0, 1]), "{stderr}");
    assert!(stderr.contains("--date-format"), "{stderr}");

    let dates = ["--date-format", "mdy", "--time-zone", "America/Denver"];
    for (more, expected) in [
        (&["--dry-run"][..], [3, 0, 0, 0]),
        (&[], [3, 0, 0, 0]),
        (&[], [0, 0, 3, 0]),
        (&["--sync", "hr"], [0, 3, 0, 0]),
        (&["--sync", "hr"], [0, 0, 3, 0]),
    ] {
        let (exit, summary, stderr) = import(BAMBOOHR, &[&dates, more].concat());
        assert_eq!((exit, counts(&summary)), (0, expected), "{more:?} {stderr}");
    }
    let text = "Employee #,First Name,Termination Date\n101,Zoë,01/02/2026\n";
    let (exit, _, stderr) = import(text, &["--sync", "hr", "--dry-run"]);
    assert!(exit == 7 && stderr.contains("--date-format"), "{stderr}");

    let ben = &directory.lookup("ben")["attributes"];
    assert_eq!(ben["expires"], "2036-12-19T07:00:00Z");
    assert_eq!(ben["manager"], directory.lookup("zoe")["id"]);

    let text = "First Name,Work Email,supervisorEmail,supervisorId\n\
                Di,di@example.org,zoe.lima@example.org,\nEd,ed@example.org,,999\n";
    let (exit, _, stderr) = import(text, &[]);
    assert_eq!(exit, 7, "{stderr}");
    assert!(stderr.contains("`employee number 999`"), "{stderr}");
    let di = &directory.lookup("di")["attributes"];
    assert_eq!(di["manager"], ben["manager"]);

    // Ben changes his name, and a namesake of Zoë joins.
    let text = "Employee #,First Name,Work Email\n102,Benjamin,\n104,Zoe,other@example.org\n";
    let (exit, summary, stderr) = import(text, &["--update"]);
    assert_eq!((exit, counts(&summary)), (7, [0, 1, 0, 1]), "{stderr}");
    assert_eq!(directory.lookup("ben")["full_name"], "Benjamin Okri");
    let zoe = &directory.lookup("zoe")["attributes"];
    assert_eq!(zoe["email"], json!(["zoe.lima@example.org"]));

    // A sync removes the old manager even if the new one is unknown.
    let text = "Employee #,First Name,supervisorId\n101,Zoë,\n102,Ben,999\n103,Cy,\n";
    let (_, _, stderr) = import(text, &["--sync", "hr"]);
    let ben = &directory.lookup("ben")["attributes"];
    assert!(ben["manager"].is_null(), "{ben} {stderr}");
}
