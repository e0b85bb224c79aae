//! Build script that sets two variables: `QUORID_VERSION`, the text of `quorid --version`, and
//! `QUORID_COMMIT`, the commit that the program is built from (empty if unknown). The commit comes
//! from the environment variable `QUORID_COMMIT`, or else from the repository that is checked out.

use std::{env, path::Path, process::Command};

fn main() {
    println!("cargo:rerun-if-env-changed=QUORID_COMMIT");
    let commit = env::var("QUORID_COMMIT").ok().or_else(checked_out);
    let commit = commit.unwrap_or_default();
    let version = env!("CARGO_PKG_VERSION");
    let text = match commit.as_str() {
        "" => version.to_owned(),
        commit => format!("{version} ({commit})"),
    };
    println!("cargo:rustc-env=QUORID_COMMIT={commit}");
    println!("cargo:rustc-env=QUORID_VERSION={text}");
}

/// First nine digits of the checked-out Git commit, if this package is built in a clone of its
/// repository.
fn checked_out() -> Option<String> {
    // Report no commit unless Git tracks build.rs: the sources may have been copied into an
    // unrelated repository.
    git(&["ls-files", "--error-unmatch", "build.rs"])?;
    // Git adds a line to `logs/HEAD` whenever another commit is checked out. Cargo then runs this
    // build script again.
    let log = git(&["rev-parse", "--git-path", "logs/HEAD"])?;
    if Path::new(&log).exists() {
        println!("cargo:rerun-if-changed={log}");
    }
    let commit = git(&["rev-parse", "HEAD"])?;
    commit.get(..9).map(str::to_owned)
}

fn git(arguments: &[&str]) -> Option<String> {
    let output = Command::new("git").args(arguments).output().ok()?;
    let text = String::from_utf8(output.stdout).ok()?;
    output.status.success().then(|| text.trim().to_owned())
}
