//! Tests of usernames and email addresses as people write them.

use serde_json::json;

use crate::{directory::CliTestCluster, import::counts};

#[tokio::test(flavor = "multi_thread")]
async fn an_import_does_not_merge_users_whose_names_or_addresses_differ_in_spelling() {
    const PASSWORD: &str = "quiet harbour 41";
    let directory = CliTestCluster::start().await;
    let user = |name, more: &str| {
        format!("dn: uid={name},dc=x\nobjectClass: person\ncn: Kaya\n{more}\n\n")
    };
    let text = [
        user("İsmail", &format!("userPassword: {PASSWORD}")),
        user("ismail", "mail: other@example.org"),
        user("ana.lima", "uidNumber: 5001\nmail: ana@münchen.example"),
        user("ben", "mail: ana@xn--mnchen-3ya.example"),
        "dn: cn=admins,dc=x\nobjectClass: groupOfNames\nmember: uid=ismail,dc=x\n".to_owned(),
    ];
    for (options, expected) in [
        (&["--dry-run"][..], [2, 0, 0, 2]),
        (&["--in-flight", "1"], [2, 0, 0, 2]),
        (&["--update"], [0, 0, 2, 2]),
    ] {
        let (exit, summary, stderr) = directory.import_text("a.ldif", &text.concat(), options);
        assert_eq!(
            (exit, counts(&summary)),
            (7, expected),
            "{options:?}: {stderr}"
        );
    }
    let ismail = directory.lookup("ismail");
    assert_eq!(
        (&ismail["attributes"], &ismail["groups"]),
        (&json!({}), &json!([]))
    );
    let own = directory.run_as(
        "ismail",
        PASSWORD,
        &["modify", "ismail", "--set", "locale=tr"],
    );
    assert!(own.status.success(), "{own:?}");
    let found = directory.succeed(&["get", "users", "--where", "mail=ana@xn--mnchen-3ya.example"]);
    assert_eq!(found, "ana.lima\n");
}
