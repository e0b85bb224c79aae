//! A test cluster with functions that run `quorid` commands against it.

use std::{
    env,
    path::PathBuf,
    process::{Command, Output},
};

use quorid_lab::testbed::{Testbed, TestbedBuilder};
use quorid_node::RaftTimingPreset;
use serde_json::Value;

/// Path of the `quorid` program under test: the binary that was built with the tests, or the one in
/// `QUORID_TEST_PROGRAM`.
pub(crate) fn program() -> PathBuf {
    let other = env::var_os("QUORID_TEST_PROGRAM");
    other.map_or_else(|| env!("CARGO_BIN_EXE_quorid").into(), PathBuf::from)
}

/// Configures a cluster whose leader stays on a busy machine, and that accepts short passwords.
pub(crate) fn testbed() -> TestbedBuilder {
    Testbed::builder(program())
        .timing(RaftTimingPreset::Busy)
        .default_setting("password.length_min", 8)
        .restored(env::var_os("QUORID_TEST_RESTORED").is_some())
}

pub(crate) fn words(line: &str) -> Vec<&str> {
    line.split(' ').collect()
}

/// A test cluster, against which tests run `quorid` commands.
pub(crate) struct CliTestCluster {
    pub(crate) cluster: Testbed,
}

impl CliTestCluster {
    /// Starts a test cluster of one server.
    pub(crate) async fn start() -> Self {
        let cluster = testbed().servers(1).start().await.expect("a cluster");
        Self { cluster }
    }

    /// Starts a test cluster of three servers.
    pub(crate) async fn on_three() -> Self {
        let cluster = testbed().start().await.expect("a cluster");
        Self { cluster }
    }

    pub(crate) fn file(&self, name: &str) -> PathBuf {
        self.cluster.directory().join(name)
    }

    /// Writes a file in the test cluster's directory. Returns its path as an argument for a
    /// command.
    pub(crate) fn write_file(&self, name: &str, content: &str) -> String {
        let path = self.file(name);
        std::fs::write(&path, content).expect("written");
        path.to_string_lossy().into_owned()
    }

    /// Runs a `quorid` command that authenticates with the admin's certificate.
    pub(crate) fn run(&self, arguments: &[&str]) -> Output {
        self.admin(arguments).output().expect("the command runs")
    }

    /// Prepares a `quorid` command that authenticates with the admin's certificate, without
    /// starting it.
    pub(crate) fn admin(&self, arguments: &[&str]) -> Command {
        let files = self.cluster.admin_files();
        let mut command = self.command(arguments);
        command
            .env("QUORID_CERT", files.certificate)
            .env("QUORID_KEY", files.key);
        command
    }

    /// Runs a `quorid` command that authenticates by a username and a password.
    pub(crate) fn run_as(&self, username: &str, password: &str, arguments: &[&str]) -> Output {
        self.command(arguments)
            .env("QUORID_USER", username)
            .env("QUORID_USER_PASSWORD", password)
            .output()
            .expect("the command runs")
    }

    fn command(&self, arguments: &[&str]) -> Command {
        let home = self.file("home");
        let mut command = Command::new(program());
        command
            .args(arguments)
            .env_clear()
            .env("QUORID_SERVERS", self.cluster.client_addresses().join(","))
            .env("QUORID_CA", self.cluster.authority())
            .env("XDG_CACHE_HOME", home.join("cache"))
            .env("XDG_CONFIG_HOME", home.join("config"));
        command
    }

    pub(crate) fn succeed(&self, arguments: &[&str]) -> String {
        let output = self.run(arguments);
        let errors = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.success(), "{arguments:?}: {errors}");
        String::from_utf8(output.stdout).expect("text")
    }

    pub(crate) fn lookup(&self, username: &str) -> Value {
        let json = self.succeed(&["lookup", username, "--output", "json"]);
        serde_json::from_str(&json).expect("JSON")
    }

    /// Names of all groups of an account, sorted.
    pub(crate) fn groups_of(&self, username: &str) -> Vec<String> {
        let groups = self.lookup(username)["groups"].take();
        let mut groups: Vec<String> = serde_json::from_value(groups).expect("names");
        groups.sort();
        groups
    }

    /// Deletes an account and then erases it, so that it cannot be restored.
    pub(crate) fn erase(&self, username: &str) {
        self.succeed(&["delete", username]);
        self.succeed(&["purge", username, "--yes"]);
    }

    /// Deletes a group and then erases it, so that it cannot be restored.
    pub(crate) fn erase_group(&self, name: &str) {
        self.succeed(&["group", "delete", name]);
        self.succeed(&["purge", &format!("group:{name}"), "--yes"]);
    }

    /// Runs a `quorid` command that must fail. Returns its exit code and the `reason` of its JSON
    /// error.
    pub(crate) fn refuse(&self, arguments: &[&str]) -> (Option<i32>, String) {
        let output = self.run(&[arguments, &["--output", "json"]].concat());
        let error: Value = serde_json::from_slice(&output.stderr).expect("an error as JSON");
        let reason = error["reason"].as_str().expect("a reason");
        (output.status.code(), reason.to_owned())
    }
}
