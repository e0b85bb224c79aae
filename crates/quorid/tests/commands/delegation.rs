//! Tests of a delegated group at the command line.

use quorid_test_support::browser::PASSWORD;

use crate::directory::CliTestCluster;

#[tokio::test(flavor = "multi_thread")]
async fn an_owner_answers_requests_and_changes_only_her_group() {
    let directory = CliTestCluster::start().await;
    let password = directory.write_file("password", PASSWORD);
    for name in ["olga", "ana", "ben"] {
        directory.succeed(&["create", name, "Somebody", "--password-file", &password]);
    }
    let file = "[[group]]\nname = 'other'\n[[group]]\nname = 'team'\n\
                attributes = { owned_by = ['olga'], takes_requests = true, review_period = '90d' }";
    let file = directory.write_file("groups.toml", file);
    directory.succeed(&["apply", &file]);
    for (user, command, succeeds, expected) in [
        ("ana", "request team --reason quarter", true, "requested"),
        ("ana", "request team --reason again", false, "already"),
        ("ana", "approve team ana", false, "this is for"),
        ("ben", "requests", true, "no requests"),
        ("olga", "requests", true, "quarter"),
        ("olga", "approve team ana", true, "is a member"),
        ("ana", "requests", true, "approved"),
        ("olga", "show team", true, "until"),
        ("olga", "add team ben --permanent", false, "review period"),
        ("olga", "add team ben", true, "team"),
        ("olga", "remove team ana", true, "team"),
        ("olga", "add other ben", false, "this is for"),
        ("olga", "modify team --set role=operator", false, "only"),
    ] {
        let mut arguments = vec!["group"];
        arguments.extend(command.split(' '));
        arguments.extend(["--user", user, "--user-password-file", &password]);
        let output = directory.run(&arguments);
        let text = String::from_utf8([output.stdout, output.stderr].concat()).expect("text");
        assert!(
            output.status.success() == succeeds && text.contains(expected),
            "{user} {command}: {text}"
        );
    }
    directory.succeed(&["apply", &file, "--check"]);
}
