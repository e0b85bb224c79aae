//! Hints for failed commands, in terms of the commands and options of this program.

use quorid_api::{Endpoint, Obstacle, Reason, Rejected, TlsError, tls::Remedy};
use quorid_node::secrets::ADVICE;

const REACH: &str = "check that the servers run and that --servers names their client addresses";
const STATUS: &str = "quorid cluster status shows which servers answer";
pub(crate) const STALE: &str =
    "--consistency stale, in commands that read: one server then answers from its own copy";
pub(crate) const LOOK: &str = "check whether the change was made before you repeat the command";
const ADDRESS: &str = "host:port, such as 127.0.0.1:7400";
/// Hint for users who have not configured a connection to a cluster yet.
pub(crate) const BEGIN: &str = "quorid init to create a cluster, quorid join to become an operator of one, or \
                                quorid demo to try one; if root ran init or join, run this command as root";
/// Hint for a server or a health check that was started without a configuration file.
pub(crate) const SERVER_CONFIG: &str =
    "--config /etc/quorid/quorid.toml, which quorid init and quorid join write";
pub(crate) const NEW_DIRECTORY: &str = "another directory, or one that does not exist yet";
pub(crate) const ACCOUNTS: &str = "quorid bench create --count 10000";

/// Hint for a request that a server refused. None if the command line has no suggestion.
#[allow(
    clippy::wildcard_enum_match_arm,
    reason = "most reasons need no hint, because the message says what to do"
)]
pub(crate) fn of_refusal(rejected: &Rejected) -> Option<String> {
    let detail = |key| rejected.metadata.get(key).map(String::as_str);
    let hint = match rejected.reason {
        Reason::PasswordNeeded => {
            "--password asks for it; --password-stdin and --password-file read it"
        }
        Reason::LoginNeeded => {
            "the same with --user LOGIN, or with --cert and --key of an operator"
        }
        Reason::OperatorNeeded => {
            "the same with --cert and --key of an operator (`quorid cert admin` makes them)"
        }
        Reason::CertificateRevoked => {
            "the same with another certificate (`quorid cert admin` makes them)"
        }
        Reason::NotPermitted if detail("visible_attributes").is_some() => {
            let needed = detail("visible_attributes")?;
            &format!(
                "the same with --user LOGIN of a service or of an account with a role; or, as an operator, show it \
                 to everybody: quorid cluster settings --set visible_attributes={needed}"
            )
        }
        Reason::NotPermitted if detail("unconfirmed").is_some() => {
            "as a user manager, if no host has a local account of that name: quorid modify NAME --set confirmed_login_name=NAME"
        }
        // The message says what to do.
        Reason::NotPermitted if detail("rule").is_some() => return None,
        Reason::NotPermitted => {
            "the same with --cert and --key of an operator, or with --user LOGIN of an account \
             that has the required role"
        }
        Reason::SecretMissing => &format!("--without-secret, to save all else now; then {ADVICE}"),
        Reason::TokenNotFound => "quorid token list",
        Reason::WrongToken => "quorid token create, for a new token",
        Reason::SecondFactorNeeded => {
            "the same with a token of the account as its password (from the web console, or an operator's \
             `quorid token create`), or with --cert and --key of an operator; people change their own second \
             factors in the web console"
        }
        Reason::OutOfScope if detail("scope").is_some() => {
            "quorid token create --scope write, for a token that allows changes"
        }
        Reason::InsufficientStorage => {
            "quorid cluster status shows the disks; free space on them, or make them larger. Deleting and \
             purging still work"
        }
        Reason::FeatureLevel => "quorid cluster raise-level, as an operator",
        Reason::ServerNotFound | Reason::ServerExists | Reason::LevelTooLow => {
            "quorid cluster status"
        }
        Reason::LoginNameTaken | Reason::ValueTaken => match (detail("held"), detail("account_id"))
        {
            (Some("deleted"), _) => {
                "quorid get deleted; quorid restore restores the deleted object, quorid purge erases it"
            }
            (Some(_), _) => {
                "quorid get reserved shows when the reservation ends; quorid free-name, as an operator, ends it now"
            }
            (None, Some(holder)) => &format!("quorid reverse-lookup {holder}"),
            (None, None) => "quorid get groups --output json",
        },
        Reason::ChangesGone => {
            let floor = detail("floor_revision")?;
            &format!("quorid changes --since {floor}")
        }
        Reason::ChangedSince => {
            let id = detail("account_id").or(detail("group_id"))?;
            &format!("quorid history {id}")
        }
        Reason::DeletedNotFound => "quorid get deleted lists what can be restored",
        Reason::NotReserved => "quorid get reserved lists the names",
        Reason::ChangeNotFound => "quorid changes lists the changes",
        Reason::AccountNotFound | Reason::ReferenceInvalid => "quorid get users lists the accounts",
        Reason::GroupNotFound => "quorid get groups lists the groups",
        Reason::UnknownAttribute | Reason::AttributeExists => "quorid schema list",
        _ if rejected.code == quorid_api::Code::Unimplemented => {
            "upgrade all servers to this version, then: quorid cluster raise-level"
        }
        _ => return None,
    };
    Some(hint.to_owned())
}

/// Hints for a request that no server answered, by the cause.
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
    let meant = [host.to_owned(), format!("{host}:7400")];
    let mut meant = meant.into_iter();
    let meant = meant.find(|address| address.parse::<Endpoint>().is_ok());
    meant.unwrap_or_else(|| ADDRESS.to_owned())
}

pub(crate) fn of_tls(error: &TlsError) -> &'static str {
    match error {
        TlsError::File(_) => {
            "check --ca, --cert and --key; `quorid init` and `quorid join` put these files into ~/.config/quorid"
        }
        TlsError::Incomplete { .. } => "give both --cert and --key, or neither",
        TlsError::Handshake { remedy, .. } => match remedy {
            Remedy::Authority => "give the certificate of the cluster's own authority with --ca",
            Remedy::Dates => {
                "check the clocks of both machines; renew the server's certificate with \
                 `quorid cert`"
            }
            Remedy::Name => {
                "use an address that is in the server's certificate, or renew it with this host added"
            }
            Remedy::Port => "check the port: it must be the server's client address",
            Remedy::OwnCertificate => {
                "check that --cert and --key were issued by the cluster's authority and are still valid, and that the \
                 port is the one for clients; for a new certificate, run `quorid admin recover` on a server"
            }
            Remedy::Operator => "give an operator's certificate with --cert and --key",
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
