//! Runs a test again in a separate process with resource limits, such as a maximum file size.

use std::{env, process::Command};

/// Runs one test in a new process and panics unless it passes. `shell` is the shell command that
/// sets the limits, `module` is the test's `module_path!()`, and the environment variable
/// `variable` tells the test that it runs in that process.
pub(crate) fn passes(shell: &str, module: &str, test: &str, variable: (&str, &str)) {
    let (_, path) = module.split_once("::").expect("a module of a crate");
    let output = Command::new("bash")
        .args(["-c", &format!("{shell}; exec \"$@\""), "bash"])
        .arg(env::current_exe().expect("this program"))
        .args(["--exact", &format!("{path}::{test}"), "--nocapture"])
        .env(variable.0, variable.1)
        .output()
        .expect("bash");
    let stdout = String::from_utf8_lossy(&output.stdout);
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{stdout}{stderr}");
    assert!(stdout.contains("1 passed"), "{stdout}");
}
