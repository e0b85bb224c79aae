//! Tests that `quorid source` and `quorid apply` manage the same settings. No LDAP server is
//! contacted: the source stays paused, and no change asks for a test.

use serde_json::Value;

use crate::directory::{CliTestCluster, words};

#[tokio::test(flavor = "multi_thread")]
async fn commands_and_files_change_the_same_source_and_never_print_its_password() {
    let site = CliTestCluster::start().await;
    site.set_up_sso();
    let password = site.write_file("password", "bind-s3cret");
    let add = format!(
        "source add corp ldaps://localhost:1 --bind cn=reader --bind-password-file {password} \
         --store-passwords --paused --skip-test"
    );
    site.succeed(&words(&add));
    assert_eq!(site.refuse(&words(&add)), (Some(1), "VALUE_TAKEN".into()));

    let modify = "source modify corp --store-passwords=false --skip-test --output json";
    let shown: Value = serde_json::from_str(&site.succeed(&words(modify))).expect("JSON");
    assert_eq!(shown["store_passwords"], false);
    assert_eq!(shown["bind_dn"], "cn=reader");
    assert_eq!(shown["status"], "paused");
    assert_eq!(shown["interval"], "15m");
    let key = site.write_file(
        "key.pem",
        "-----BEGIN CERTIFICATE-----\n-----BEGIN PRIVATE KEY-----",
    );
    for (flags, reason) in [
        ("--every 90s", "USAGE"),
        ("--every 0m", "USAGE"),
        ("--user-filter (cn=\"ana\")", "USAGE"),
        (
            &*format!("--bind= --bind-password-file {password}"),
            "USAGE",
        ),
        (&*format!("--ldap-ca {key}"), "INPUT"),
    ] {
        let line = format!("source modify corp --skip-test {flags}");
        assert_eq!(
            site.refuse(&words(&line)),
            (Some(2), reason.into()),
            "{flags}"
        );
    }
    let moved = "source modify corp --url ldaps://localhost:2 --skip-test";
    assert_eq!(site.refuse(&words(moved)).0, Some(1), "needs the password");

    let export = site.succeed(&words("export --format toml"));
    assert!(export.contains("[[source]]") && !export.contains("bind-s3cret"));
    let file = site.write_file("site.toml", &export);
    site.succeed(&["apply", &file, "--check"]);
    site.succeed(&words("source modify corp --every 2h"));
    assert_eq!(site.refuse(&["apply", &file, "--check"]).1, "DIFFERS");
    assert_eq!(
        site.succeed(&["apply", &file]),
        "changed the source corp: every\n"
    );

    site.write_file("rotated", "new-s3cret");
    let rotated = export.replace("[[source]]", "[[source]]\nsecret_file = 'rotated'");
    let rotated = site.write_file("rotated.toml", &rotated);
    let planned = site.succeed(&["apply", &rotated, "--dry-run"]);
    assert!(planned.contains("source corp: secret") && !planned.contains("s3cret"));

    let (unlisted, _) = export.split_once("[[source]]").expect("a source");
    let unlisted = site.write_file("unlisted.toml", unlisted);
    site.succeed(&["apply", &unlisted]);
    assert_eq!(site.refuse(&["apply", &unlisted, "--check"]).1, "DIFFERS");

    site.succeed(&words("source remove corp"));
    let missing = site.refuse(&words("source show corp"));
    assert_eq!(missing, (Some(3), "NO_SOURCE".into()));
}
