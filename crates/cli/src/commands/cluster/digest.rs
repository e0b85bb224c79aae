//! Compares the servers' copies of the directory, by their digests at one revision.
//!
//! A server reports two values. Its `digest` covers its state at the revision that it has applied
//! by then, which may be past the requested one. Its `row_sum` is a checksum over all rows at
//! exactly the requested revision, and is empty if the server no longer remembers it.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use quorid_api::ClusterView;
use serde_json::{Value, json};

use super::status::{ClusterMemberStatus, StatusQuery, answers, request_statuses};
use crate::shared::{
    context::Context,
    errors::{Cause, CommandFailure, CommandResult},
    terminal::escape,
};

/// Maximum number of times that all servers are asked for digests of the directory. A server that
/// has just started does not know the digests of earlier revisions, so the next attempt asks for a
/// later revision.
const ATTEMPTS_MAX: u32 = 20;
const RETRY_DELAY: Duration = Duration::from_millis(200);

/// Digests of the servers' copies of the directory at one revision.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Digests {
    revision: u64,
    /// Name of each server that answered, with the digest of its copy of the directory. The digest
    /// is the one that `quorid check` prints. If clients changed the directory during the
    /// comparison, it is a checksum over all rows instead, which servers remember for earlier
    /// revisions.
    by_server: Vec<(String, String)>,
    /// Whether the servers were compared by checksums over all rows, and not by the digests that
    /// `quorid check` prints.
    uses_checksums: bool,
    /// Whether two servers that had applied the same revision reported different digests. That
    /// revision may be later than `revision`, where the checksums would not show the difference.
    differ_at_same_revision: bool,
    /// Name of each server that sent no digest of its copy of the directory, and the reason.
    missing: Vec<(String, String)>,
}

/// Asks all servers for digests of the directory, until all reachable servers answer for the same
/// revision.
pub(super) async fn compare(
    view: &ClusterView,
    members: &[ClusterMemberStatus],
    context: &Context,
) -> CommandResult<Digests> {
    let mut revision = highest_applied(members);
    for attempt in 0..ATTEMPTS_MAX {
        if attempt > 0 {
            tokio::time::sleep(RETRY_DELAY).await;
        }
        let statuses = request_statuses(view, context, StatusQuery::Digest(revision)).await;
        if answers(&statuses).next().is_none() {
            break;
        }
        let all_know_revision = answers(&statuses).all(|(_, status)| !status.row_sum.is_empty());
        if all_know_revision {
            return Ok(collect(&statuses, revision));
        }
        revision = highest_applied(&statuses);
    }
    // `request_statuses` keeps only the text of an error, so ask again to get a rejection's reason.
    let rejection = first_rejection(view, context, revision).await;
    Err(rejection.unwrap_or_else(|| {
        CommandFailure::unavailable(
            Cause::RevisionsDiffer,
            format!(
                "the servers could not be compared: they did not report the same revision in {ATTEMPTS_MAX} attempts"
            ),
        )
        .hint("again, once all servers are up")
    }))
}

/// Requests the digests again and returns the first rejection, for example because the client is
/// not an admin. `None` if a server sends its digest.
async fn first_rejection(
    view: &ClusterView,
    context: &Context,
    revision: u64,
) -> Option<CommandFailure> {
    for server in &view.servers {
        let status = context
            .client
            .server_status(&server.client_address, true, revision);
        match status.await {
            Ok(_) => return None,
            Err(quorid_api::Error::Rejected(rejected)) => return Some(rejected.into()),
            Err(_) => {}
        }
    }
    None
}

fn highest_applied(members: &[ClusterMemberStatus]) -> u64 {
    let indexes = answers(members).map(|(_, status)| status.applied_index);
    indexes.max().unwrap_or(0)
}

fn collect(members: &[ClusterMemberStatus], revision: u64) -> Digests {
    let mut digests = Digests {
        revision,
        by_server: Vec::new(),
        uses_checksums: answers(members).any(|(_, status)| status.applied_index != revision),
        differ_at_same_revision: false,
        missing: Vec::new(),
    };
    let mut digest_by_revision = BTreeMap::new();
    for member in members {
        let name = member.server.name.clone();
        match &member.status {
            Ok(status) => {
                let digest = digest_by_revision
                    .entry(status.applied_index)
                    .or_insert(&status.digest);
                digests.differ_at_same_revision |= **digest != status.digest;
                let value = if digests.uses_checksums {
                    &status.row_sum
                } else {
                    &status.digest
                };
                digests.by_server.push((name, value.clone()));
            }
            Err(reason) => digests.missing.push((name, reason.clone())),
        }
    }
    digests
}

impl Digests {
    fn are_equal(&self) -> bool {
        let distinct: BTreeSet<_> = self.by_server.iter().map(|(_, digest)| digest).collect();
        distinct.len() == 1
            && !self.differ_at_same_revision
            && !self.by_server.iter().any(|(_, digest)| digest.is_empty())
    }

    /// Fails unless every server sent a digest and all digests are equal.
    pub(super) fn check_equal(&self) -> CommandResult {
        let names = |list: &[(String, String)]| {
            let names: Vec<_> = list.iter().map(|(name, _)| name.as_str()).collect();
            names.join(", ")
        };
        let revision = self.revision;
        if !self.are_equal() {
            let servers = names(&self.by_server);
            let why = format!("the directories of {servers} differ at revision {revision}");
            return Err(CommandFailure::check_failed(Cause::DigestsDiffer, why));
        }
        if !self.missing.is_empty() {
            let why = format!(
                "{} could not be compared; the others have the same data at revision {revision}",
                names(&self.missing)
            );
            return Err(CommandFailure::unavailable(Cause::NotCompared, why));
        }
        Ok(())
    }

    pub(super) fn to_text(&self) -> String {
        let mut text = if self.uses_checksums {
            format!(
                "checksums at revision {} (used instead of digests because the directory changed \
                 during the comparison):",
                self.revision
            )
        } else {
            format!("digests at revision {}:", self.revision)
        };
        for (name, digest) in &self.by_server {
            text.push_str(&format!("\n  {}  {}", escape(name), escape(digest)));
        }
        for (name, reason) in &self.missing {
            text.push_str(&format!("\n  {}  none: {}", escape(name), escape(reason)));
        }
        text.push_str(match (self.are_equal(), self.missing.is_empty()) {
            (true, true) => "\nall equal",
            (true, false) => "\nequal on all servers that could be compared",
            (false, _) => "\nNOT EQUAL",
        });
        text
    }

    pub(super) fn to_json(&self) -> Value {
        let answered = self
            .by_server
            .iter()
            .map(|(name, digest)| (name, Some(digest)));
        let missing = self.missing.iter().map(|(name, _)| (name, None));
        let servers: BTreeMap<_, _> = answered.chain(missing).collect();
        json!({"revision": self.revision, "equal": self.are_equal(), "servers": servers})
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used, reason = "a test that cannot go on fails")]
mod tests {
    use quorid_api::ServerStatus;

    use super::*;
    use crate::{commands::cluster::status::tests::member, shared::errors::CliExitCode};

    fn digests(by_server: &[Option<&str>]) -> Digests {
        let members: Vec<_> = by_server
            .iter()
            .zip(1..)
            .map(|(digest, id)| {
                let status = digest.map(|digest| ServerStatus {
                    applied_index: 7,
                    digest: digest.to_owned(),
                    row_sum: digest.to_owned(),
                    ..ServerStatus::default()
                });
                member(id, status.ok_or_else(|| "gone".to_owned()))
            })
            .collect();
        collect(&members, 7)
    }

    #[test]
    fn only_equal_digests_of_all_servers_are_a_success() {
        assert!(
            digests(&[Some("a"), Some("a"), Some("a")])
                .check_equal()
                .is_ok()
        );
        let differ = digests(&[Some("a"), Some("b"), Some("a")]);
        assert_eq!(
            differ.check_equal().unwrap_err().exit,
            CliExitCode::Rejected
        );
        assert!(differ.to_text().ends_with("NOT EQUAL"));
        let missing = digests(&[Some("a"), None, Some("a")]);
        let failure = missing.check_equal().unwrap_err();
        assert_eq!(failure.exit, CliExitCode::Unavailable);
        assert!(failure.message.starts_with("s2 "), "{}", failure.message);
        assert!(digests(&[Some(""), Some("")]).check_equal().is_err());
    }

    #[test]
    fn the_digests_are_those_of_quorid_check_unless_changes_went_on() {
        let status = |applied_index| ServerStatus {
            applied_index,
            digest: format!("all at {applied_index}"),
            row_sum: "sum at 7".to_owned(),
            ..ServerStatus::default()
        };
        for (applied, shown) in [
            ([7, 7], "digests at revision 7:\n  s1  all at 7"),
            ([7, 9], "checksums at revision 7"),
        ] {
            let members = [(1, applied[0]), (2, applied[1])];
            let members = members.map(|(id, applied)| member(id, Ok(status(applied))));
            let digests = collect(&members, 7);
            assert!(
                digests.to_text().starts_with(shown),
                "{}",
                digests.to_text()
            );
            assert!(digests.check_equal().is_ok());
        }
    }

    #[test]
    fn json_names_revision_and_servers() {
        let json = digests(&[Some("a"), None]).to_json();
        assert_eq!(json["revision"], 7);
        assert_eq!(json["servers"]["s1"], "a");
        assert_eq!(json["servers"]["s2"], Value::Null);
    }
}
