//! Name of the operating system's user, for an account that is created without a full name.

use std::{env, fs, process::Command};

use crate::shared::errors::{CommandFailure, CommandResult};

/// The operating system's user who runs `quorid`.
#[derive(Debug, PartialEq, Eq)]
struct OperatingSystemUser {
    login: String,
    /// Full name of the operating system's user, or the username if the system has no full name.
    full_name: String,
}

/// Returns the default full name for a new account: that of the operating system user who runs
/// `quorid`. If the client is authenticated and `username` is not that user's, the account is for
/// someone else, so the username is used.
pub(crate) fn full_name(username: &str, is_authenticated: bool) -> CommandResult<String> {
    let uid = rustix::process::getuid().as_raw();
    match operating_user(uid) {
        Some(user) if !is_authenticated || user.login.eq_ignore_ascii_case(username) => {
            Ok(user.full_name)
        }
        Some(_) | None if is_authenticated => Ok(username.to_owned()),
        Some(_) | None => Err(CommandFailure::usage(format!(
            "cannot find a name for user {uid} on this system, so a full name is required"
        ))
        .hint("quorid user create USERNAME FULL_NAME")),
    }
}

/// Looks up a user of the operating system in `/etc/passwd`, then by `getent`, which also knows the
/// users of a directory service. If neither knows the user, the username comes from the
/// environment.
fn operating_user(uid: u32) -> Option<OperatingSystemUser> {
    fs::read_to_string("/etc/passwd")
        .ok()
        .and_then(|passwd| parse_passwd(uid, &passwd))
        .or_else(|| parse_passwd(uid, &getent(uid)?))
        .or_else(|| {
            let login = ["LOGNAME", "USER"]
                .into_iter()
                .filter_map(|variable| env::var(variable).ok())
                .find(|login| !login.is_empty())?;
            Some(OperatingSystemUser {
                full_name: login.clone(),
                login,
            })
        })
}

fn getent(uid: u32) -> Option<String> {
    let answer = Command::new("getent")
        .args(["passwd", &uid.to_string()])
        .output()
        .ok()?;
    String::from_utf8(answer.stdout).ok()
}

/// Finds a user of the operating system in lines of the form
/// `login:password:uid:gid:gecos:home:shell`. The full name is the text before the first comma of
/// the gecos field, in which `&` stands for the username.
fn parse_passwd(uid: u32, passwd: &str) -> Option<OperatingSystemUser> {
    passwd.lines().find_map(|line| {
        let fields: Vec<_> = line.split(':').collect();
        let [login, _, id, _, gecos, ..] = fields[..] else {
            return None;
        };
        if id.parse() != Ok(uid) || login.is_empty() {
            return None;
        }
        let full_name = gecos.split(',').next().unwrap_or_default().trim();
        Some(OperatingSystemUser {
            login: login.to_owned(),
            full_name: match full_name {
                "" => login.to_owned(),
                name => name.replace('&', &capitalised(login)),
            },
        })
    })
}

fn capitalised(login: &str) -> String {
    let mut characters = login.chars();
    characters.next().map_or_else(String::new, |first| {
        first.to_uppercase().chain(characters).collect()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    const PASSWD: &str = "\
root:x:0:0:root:/root:/bin/bash
# a comment
ana:x:1000:1000:Ana Lima,Room 7,,:/home/ana:/bin/sh
bo:x:1001:1001::/home/bo:/bin/sh
cy:x:1002:1002:& Young:/home/cy:/bin/sh
";

    #[test]
    fn the_full_name_is_used_or_else_the_username() {
        for (uid, name) in [
            (0, Some("root")),
            (1000, Some("Ana Lima")),
            (1001, Some("bo")),
            (1002, Some("Cy Young")),
            (1003, None),
        ] {
            let user = parse_passwd(uid, PASSWD);
            assert_eq!(user.map(|user| user.full_name).as_deref(), name, "{uid}");
        }
    }
}
