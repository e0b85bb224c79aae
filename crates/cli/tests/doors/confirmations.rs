//! Tests of commands that cannot be undone: without a terminal they need `--yes`.

use crate::directory::CliTestCluster;

#[tokio::test(flavor = "multi_thread")]
async fn a_command_that_cannot_be_undone_changes_nothing_without_a_confirmation() {
    let directory = CliTestCluster::on_three().await;
    directory.succeed(&["sso", "init", "https://id.example.org"]);
    let state = || {
        let servers = directory
            .succeed(&["cluster", "status", "--output", "json"])
            .matches("\"client_address\"")
            .count();
        (
            servers,
            directory.succeed(&["cluster", "revoke"]),
            directory.succeed(&["sso", "show"]),
        )
    };
    let before = state();
    for command in [
        "cluster remove s3",
        "cluster replace s3",
        "cluster invite s4 --replace s3",
        "cluster revoke server s3",
        "cluster revoke operator ana",
        "sso rekey",
    ] {
        let output = directory.run(&command.split(' ').collect::<Vec<_>>());
        let errors = String::from_utf8_lossy(&output.stderr);
        assert!(
            !output.status.success() && errors.contains("--yes"),
            "{command}: {errors}"
        );
        assert_eq!(state(), before, "{command}");
    }

    directory.succeed(&["sso", "rekey", "--yes"]);
    let rekeyed = state();
    assert_ne!(rekeyed, before);

    // Clusters that are older than the setting have the value 0, so that their scripts keep working.
    directory.succeed(&["cluster", "settings", "--set", "confirmations=0"]);
    let output = directory.run(&["sso", "rekey"]);
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(
        output.status.success() && errors.contains("confirmations=1"),
        "{errors}"
    );
    assert_ne!(state(), rekeyed);
}
