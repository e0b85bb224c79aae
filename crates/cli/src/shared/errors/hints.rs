//! Hints for failed commands, in terms of the commands and options of this program.
//!
//! A hint is printed after `try: `, so it is often not a complete sentence.

use quorid_api::{Endpoint, Obstacle, Reason, Rejected, TlsError, tls::Remedy};
use quorid_node::secrets::ADVICE;

const REACH: &str =
    "check that the servers are running and that --servers lists their client addresses";
const STATUS: &str = "quorid cluster status, to see which servers are responding";
pub(crate) const STALE: &str =
    "--consistency stale, for read commands: a single server then responds from its local copy";
pub(crate) const LOOK: &str = "check whether the change was made before you rerun the command";
const ADDRESS: &str = "host:port, such as 127.0.0.1:7400";
/// Hint for users who have not configured a connection to a cluster yet.
pub(crate) const BEGIN: &str = "quorid login URL to use a cluster, quorid init to create one, quorid join if you \
    have an invitation, or quorid demo to try one; if root ran init or join, run this command as root";
/// Hint for a server or a health check that was started without a configuration file.
pub(crate) const SERVER_CONFIG: &str =
    "--config /etc/quorid/quorid.toml, which quorid init and quorid join write";
pub(crate) const NEW_DIRECTORY: &str = "another directory, or one that does not exist yet";
pub(crate) const ACCOUNTS: &str = "quorid bench create --count 10000";

/// Hint for a request that a server rejected, if there is one.
#[allow(
    clippy::wildcard_enum_match_arm,
    reason = "most reasons need no hint, because the message says what to do"
)]
pub(crate) fn of_refusal(rejected: &Rejected) -> Option<String> {
    let detail = |key| rejected.metadata.get(key).map(String::as_str);
    let hint = match rejected.reason {
        Reason::PasswordNeeded => {
            "--password to be prompted for the password, or --password-stdin or --password-file"
        }
        Reason::LoginNeeded => {
            "quorid login URL, or again with --user USERNAME, or with an admin's --cert and --key"
        }
        Reason::OperatorNeeded => {
            "again with an admin's --cert and --key (`quorid cert admin` creates them)"
        }
        Reason::CertificateRevoked => {
            "again with another certificate (`quorid cert admin` creates one)"
        }
        Reason::NotPermitted if detail("visible_attributes").is_some() => {
            let needed = detail("visible_attributes")?;
            &format!(
                "again with --user USERNAME, using a service account or a user who has a role; or, \
                 as an admin, make the attribute visible to everyone: quorid cluster settings \
                 --set visible_attributes={needed}"
            )
        }
        // The account cannot have SSH keys until its username is confirmed.
        Reason::NotPermitted if detail("unconfirmed").is_some() => {
            "as a user manager, if no host has a local account with that name: quorid user modify NAME --set \
             confirmed_login_name=NAME"
        }
        // The message says what to do.
        Reason::NotPermitted if detail("rule").is_some() => return None,
        Reason::NotPermitted => {
            "again with an admin's --cert and --key, or with --user USERNAME, using an account \
             that has the required role"
        }
        Reason::SecretMissing => {
            &format!("--without-secret, to back up everything else now; then {ADVICE}")
        }
        Reason::TokenNotFound => "quorid token list",
        Reason::WrongToken => {
            "quorid login URL to log in again, or quorid token create for a new token"
        }
        Reason::SecondFactorNeeded => {
            "quorid login URL, which asks for MFA in a browser; or QUORID_TOKEN, with a token from the web console or \
             from an admin's `quorid token create`; users manage their own MFA methods in the web console"
        }
        Reason::OutOfScope if detail("scope").is_some() => {
            "quorid token create --scope write, for a token that allows changes, or quorid login URL without --read-only"
        }
        Reason::InsufficientStorage => {
            "quorid cluster status to check disk usage, then free up space or enlarge the disks. \
             Deleting and purging still work"
        }
        Reason::FeatureLevel => "quorid cluster raise-level, as an admin",
        Reason::ServerNotFound | Reason::ServerExists | Reason::LevelTooLow => {
            "quorid cluster status"
        }
        // `held` is `deleted` if a deleted object still owns the value, and `reserved` if the value
        // is reserved. Otherwise an existing account (`account_id`) or a group has it.
        Reason::LoginNameTaken | Reason::ValueTaken => match (detail("held"), detail("account_id"))
        {
            (Some("deleted"), _) => {
                "quorid get deleted to find the deleted object, then quorid restore to restore it \
                 or quorid purge to erase it"
            }
            (Some(_), _) => {
                "quorid get reserved, to see when the reservation expires; an admin can release \
                 the name now with quorid free-name"
            }
            (None, Some(holder)) => &format!("quorid user show {holder}"),
            (None, None) => detail("group_id").and(Some("quorid group list --output json"))?,
        },
        Reason::ChangesGone => {
            let floor = detail("floor_revision")?;
            &format!("quorid changes --since {floor}")
        }
        Reason::ChangedSince => {
            let id = detail("account_id").or(detail("group_id"))?;
            &format!("quorid history {id}")
        }
        Reason::DeletedNotFound => "quorid get deleted, then use a name or UUID from that list",
        Reason::NotReserved => "quorid get reserved, to list the reserved names",
        Reason::ChangeNotFound => "quorid changes, to list the changes",
        Reason::AccountNotFound => "quorid user list or quorid app list, to see all names",
        Reason::ReferenceInvalid => "quorid user list, to see all usernames",
        Reason::GroupNotFound => "quorid group list, to see all groups",
        Reason::UnknownAttribute | Reason::AttributeExists => "quorid schema list",
        _ if rejected.code == quorid_api::Code::Unimplemented => {
            "upgrade all servers first, or use the version of quorid that they run"
        }
        _ => return None,
    };
    Some(hint.to_owned())
}

/// Hints for a request that no server could execute, depending on what prevented it.
pub(crate) fn of_unavailable(obstacle: Obstacle) -> &'static [&'static str] {
    match obstacle {
        Obstacle::Unreachable => &[REACH],
        Obstacle::Silent => &[STATUS],
        Obstacle::LeaderSilent | Obstacle::NoLeader | Obstacle::NoMajority => &[STATUS, STALE],
        Obstacle::Busy => &["again later"],
        Obstacle::Behind => &[STALE],
    }
}

/// Hint for an invalid server address: the address that was probably meant, or else an example.
pub(crate) fn of_address(given: &str) -> String {
    let host = given.split_once("://").map_or(given, |(_, host)| host);
    let host = host.split('/').next().unwrap_or_default();
    let candidates = [host.to_owned(), format!("{host}:7400")];
    candidates
        .into_iter()
        .find(|address| address.parse::<Endpoint>().is_ok())
        .unwrap_or_else(|| ADDRESS.to_owned())
}

/// Hint for a login whose public URL does not seem to serve gRPC.
pub(crate) fn without_grpc(url: &str) -> String {
    format!(
        "if {url} is a reverse proxy, it does not forward gRPC, which all commands except quorid api \
         need; add a server's client port: quorid login {url} --servers HOST:7400 --ca ca.crt"
    )
}

pub(crate) fn of_tls(error: &TlsError) -> &'static str {
    match error {
        TlsError::File(_) => {
            "check --ca, --cert and --key; `quorid init` and `quorid join` put these files into ~/.config/quorid"
        }
        TlsError::Incomplete { .. } => "specify both --cert and --key, or neither",
        TlsError::Handshake { remedy, .. } => match remedy {
            Remedy::Authority => "specify the cluster's own CA certificate with --ca",
            Remedy::Dates => {
                "check the clocks of both hosts; renew the server's certificate with `quorid cert`"
            }
            Remedy::Name => {
                "use an address that is in the server's certificate, or renew the certificate with this address added"
            }
            Remedy::Port => "check the port: it must be the server's client address",
            Remedy::OwnCertificate => {
                "check that --cert and --key were issued by the cluster's CA and are still valid, and that the port \
                 is the client port; for a new certificate, run `quorid admin recover` on a server"
            }
            Remedy::Operator => "specify an admin certificate with --cert and --key",
        },
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_invalid_address_gets_the_one_that_was_meant() {
        for (given, hint) in [
            ("https://one:7400", "one:7400"),
            ("https://one:7400/", "one:7400"),
            ("https://one", "one:7400"),
            ("https://[::1]:7401", "[::1]:7401"),
            ("[::1]", "[::1]:7400"),
            ("one", "one:7400"),
            ("::1", ADDRESS),
            ("one:0", ADDRESS),
            ("", ADDRESS),
        ] {
            assert_eq!(of_address(given), hint, "{given}");
        }
    }
}
