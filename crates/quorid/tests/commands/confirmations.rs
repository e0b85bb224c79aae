//! Tests of commands that cannot be undone.

use std::{fs::File, process::Command};

use crate::directory::{CliTestCluster, program};

#[tokio::test(flavor = "multi_thread")]
async fn a_script_changes_nothing_without_a_confirmation() {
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
        "cluster revoke admin ana",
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
    assert_ne!(state(), before);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_former_setting_is_ignored_in_a_file_and_cannot_be_set() {
    let directory = CliTestCluster::start().await;
    let file = directory.write_file(
        "old.toml",
        "[settings]\nconfirmations = 1\nhistory = \"45d\"\n",
    );
    directory.succeed(&["apply", &file]);
    let settings = directory.succeed(&["cluster", "settings"]);
    assert!(
        settings.contains("45d") && !settings.contains("confirmations"),
        "{settings}"
    );
    let set = directory.run(&["cluster", "settings", "--set", "confirmations=0"]);
    assert!(!set.status.success());
}

#[tokio::test(flavor = "multi_thread")]
#[cfg_attr(not(target_os = "linux"), ignore = "needs `script` of util-linux")]
async fn at_a_terminal_a_command_asks() {
    let directory = CliTestCluster::start().await;
    let admin = directory.admin(&[]);
    for (answer, is_done) in [("n\n", false), ("y\n", true)] {
        let output = Command::new("script")
            .args([
                "-qec",
                "\"$PROGRAM\" cluster revoke admin olga",
                "/dev/null",
            ])
            .env_clear()
            .envs(
                admin
                    .get_envs()
                    .filter_map(|(name, value)| Some((name, value?))),
            )
            .env("PROGRAM", program())
            .stdin(File::open(directory.write_file("answer", answer)).expect("opened"))
            .output()
            .expect("script runs");
        let screen = String::from_utf8_lossy(&output.stdout);
        assert!(screen.contains("Continue?"), "{screen}");
        assert_eq!(output.status.success(), is_done, "{screen}");
        assert_eq!(
            directory.succeed(&["cluster", "revoke"]).contains("olga"),
            is_done
        );
    }
}
