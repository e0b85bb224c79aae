//! The operating system's user that an installed server runs as.

use std::{fs, path::Path, process::Command};

use crate::shared::errors::{CommandFailure, CommandResult, IntoCommandFailure as _};

const NAME: &str = "quorid";

/// User id and group id of a user of the operating system.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct UnixUser {
    pub(super) id: u32,
    pub(super) group: u32,
}

/// Finds the user `quorid` of the operating system, or creates it. None if the system has no
/// command to create users; the server then runs as root.
pub(super) fn find_or_create(home: &Path) -> CommandResult<Option<UnixUser>> {
    if let Some(user) = lookup()? {
        return Ok(Some(user));
    }
    let output = Command::new("useradd")
        .args([
            "--system",
            "--user-group",
            "--no-create-home",
            "--shell",
            "/usr/sbin/nologin",
            "--home-dir",
        ])
        .arg(home)
        .args(["--comment", "Quorid server", NAME])
        .output();
    match output {
        Ok(output) if !output.status.success() => {
            let why = String::from_utf8_lossy(&output.stderr).trim().to_owned();
            Err(CommandFailure::io(format!(
                "cannot create the system user {NAME}: {why}"
            )))
        }
        // `Err` means that `useradd` could not be run. The lookup then finds no user.
        Ok(_) | Err(_) => lookup(),
    }
}

fn lookup() -> CommandResult<Option<UnixUser>> {
    let passwd = fs::read_to_string("/etc/passwd").or_failure(CommandFailure::io, "/etc/passwd")?;
    Ok(parse_passwd(&passwd))
}

fn parse_passwd(passwd: &str) -> Option<UnixUser> {
    passwd.lines().find_map(|line| {
        let fields: Vec<_> = line.split(':').collect();
        let [NAME, _, id, group, ..] = fields[..] else {
            return None;
        };
        Some(UnixUser {
            id: id.parse().ok()?,
            group: group.parse().ok()?,
        })
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_server_s_user_is_found_by_the_whole_name() {
        let passwd =
            "root:x:0:0::/root:/bin/sh\nquorid2:x:5:5::/:/bin/sh\nquorid:x:995:990::/:/bin/sh\n";
        assert_eq!(
            parse_passwd(passwd),
            Some(UnixUser {
                id: 995,
                group: 990
            })
        );
        assert_eq!(parse_passwd("quorid2:x:5:5::/:/bin/sh"), None);
    }
}
