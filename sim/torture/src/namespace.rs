//! Runs this program in its own mount and process namespaces. When it ends for any reason, the
//! kernel removes its mounts, loop devices and stopped servers.

use std::{
    env,
    os::unix::process::CommandExt as _,
    process::{Command, Stdio},
};

/// Hidden command-line option that marks the second start of this program, inside the Linux
/// namespaces.
pub(crate) const INSIDE: &str = "--inside";

/// Starts this program again with the same arguments, in new Linux namespaces. Returns only if that
/// is not possible, with the reason.
pub(crate) fn enter() -> String {
    let tried = unshare()
        .arg("true")
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .output();
    match tried {
        Err(error) => return format!("cannot run unshare: {error}"),
        Ok(output) if !output.status.success() => {
            let said = String::from_utf8_lossy(&output.stderr);
            return format!("namespaces are not available: {}", said.trim());
        }
        Ok(_) => {}
    }
    match env::current_exe() {
        Ok(program) => unshare()
            .arg(program)
            .args(env::args_os().skip(1))
            .arg(INSIDE)
            .exec()
            .to_string(),
        Err(error) => format!("cannot find this program's file: {error}"),
    }
}

fn unshare() -> Command {
    let mut command = Command::new("unshare");
    command.args(["--mount", "--propagation", "private"]);
    command.args(["--pid", "--fork", "--kill-child", "--mount-proc", "--"]);
    command
}
