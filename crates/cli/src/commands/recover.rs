//! `quorid recover`: makes a new cluster from the data of one server, if a majority of the servers
//! is lost for good. It can also record new addresses of all members, if they can no longer find
//! each other.
//!
//! The *survivor* is the stopped server whose data directory the new cluster is made from.

use std::{
    io::{self, IsTerminal as _},
    path::PathBuf,
};

use clap::Args;
use quorid_net::named_server::NamedServer;
use quorid_node::addresses::set_addresses;
use quorid_runtime::seams::{Clock as _, SystemClock};
use quorid_server::recover::{
    ClusterRecoveryError, ClusterRecoverySummary, SurvivingServerSummary, inspect, recover,
};
use serde_json::json;

use crate::{
    commands::restore::{LOGINS as LOGIN_CREDENTIALS, REVIVED as REVIVED_ACCESS},
    shared::{
        errors::{CommandFailure, CommandResult},
        record::time_of_ms,
        terminal::{CliOutputWriter, escape, escape_path, read_answer, require_confirmation},
    },
};

pub(crate) const EXAMPLES: &str = "\
Examples:
  quorid recover /var/lib/quorid             explains which changes may be lost, and asks first
  quorid recover /var/lib/quorid --yes
  quorid recover /var/lib/quorid --addresses s1=10.0.1.1:7401,10.0.1.1:7400 \\
      s2=10.0.1.2:7401,10.0.1.2:7400 s3=10.0.1.3:7401,10.0.1.3:7400

Use this only if a majority of the servers is permanently lost, or if a single-server cluster has a damaged log or
identity. If the other servers might come back, wait for them instead, so that no changes are lost. The server must be
stopped. If several servers survive, choose the one whose log ends with the highest entry, as shown by `quorid check`.

With --addresses, the command only records new addresses: it creates no new cluster, and nothing is lost. Stop all
servers, then run it on each one. If only some members move, use `quorid cluster move` instead.";

/// Words that the user has to type to confirm `quorid recover`.
const CONFIRMATION: &str = "the others are lost";
/// Shorter confirmation, accepted if there are no other servers.
const SOLE_CONFIRMATION: &str = "recover";

#[derive(Args, Debug)]
pub(crate) struct RecoverClusterArgs {
    /// Data directory of a stopped server
    #[arg(value_name = "DIR")]
    directory: PathBuf,
    /// Do not ask for confirmation that the other servers are lost
    #[arg(long)]
    yes: bool,
    /// Continue if the log is damaged after the last checkpoint, discarding all changes from the
    /// damaged point onward
    #[arg(long, conflicts_with = "addresses")]
    accept_loss: bool,
    /// Instead of recovering, record new addresses for all cluster members, each as
    /// NAME=PEER_ADDRESS,CLIENT_ADDRESS
    #[arg(long, num_args = 1.., value_name = "SERVER", conflicts_with = "yes")]
    addresses: Vec<NamedServer>,
}

pub(crate) fn run(args: &RecoverClusterArgs, out: CliOutputWriter) -> CommandResult {
    if !args.addresses.is_empty() {
        return save_addresses(args, out);
    }
    let failure =
        |error: ClusterRecoveryError| CommandFailure::usage(error.to_string()).hints(error.hint());
    let survivor = inspect(&args.directory, args.accept_loss).map_err(failure)?;
    for line in warning(&survivor).lines() {
        out.note(line);
    }
    if !args.yes {
        confirm(survivor.others.is_empty())?;
    }
    let now = SystemClock.now();
    let recovered = recover(&args.directory, args.accept_loss, now).map_err(failure)?;
    show(&recovered, args, out)
}

fn save_addresses(args: &RecoverClusterArgs, out: CliOutputWriter) -> CommandResult {
    set_addresses(&args.directory, &args.addresses)
        .map_err(|error| CommandFailure::usage(error.to_string()).hints(error.hint()))?;
    if out.is_json() {
        let servers: Vec<String> = args.addresses.iter().map(ToString::to_string).collect();
        return out.json(&json!({ "data_dir": args.directory, "servers": servers }));
    }
    out.line(
        "addresses saved; do the same on the other servers, update the addresses in their configuration files, and \
         start them",
    )
}

/// Explains what the recovery keeps, loses and revokes. The user reads this before confirming.
fn warning(survivor: &SurvivingServerSummary) -> String {
    let last_kept = survivor.last.unwrap_or_default();
    let committed = survivor.committed.map_or(0, |at| at.index);
    let cluster = match &survivor.cluster_id {
        Some(id) => format!("cluster {id}"),
        None => "a cluster whose ID is lost".to_owned(),
    };
    let others = match survivor.others.as_slice() {
        [] => "no other servers".to_owned(),
        others => others.join(", "),
    };
    let mut lines = vec![format!(
        "This creates a new cluster from the data of {}, server {} of {cluster}. Other servers of \
         the old cluster: {others}.\n- Kept: everything up to entry {} of term {}. Entries up to \
         {committed} are known to have reached a majority. Some later entries may never have been \
         acknowledged, but others were, so all are kept.",
        survivor.server.name, survivor.server_id, last_kept.index, last_kept.term,
    )];
    // First report what the survivor's own log has lost, then what only the other servers had.
    lines.extend(own_log_loss(survivor));
    if !survivor.others.is_empty() {
        lines.push(
            "- Missing: changes that the lost servers acknowledged and this one never received. \
             There is no way to tell whether there are any.\n- The other servers of the old \
             cluster can never rejoin with their existing data. Move their data directories aside \
             before they join the new cluster."
                .to_owned(),
        );
    }
    if survivor.may_lack_changes() {
        lines.push(format!(
            "- Anything revoked or used up by a missing change is valid again: {REVIVED_ACCESS}. Repeat those changes from \
             the audit log."
        ));
    }
    lines.push(format!("- All {LOGIN_CREDENTIALS} will be revoked."));
    lines.join("\n")
}

/// Describes what the survivor's own log has lost. `None` if it has no known loss but there were
/// other servers: they may have had more changes, so the user gets no reassurance.
fn own_log_loss(survivor: &SurvivingServerSummary) -> Option<String> {
    if let Some(loss) = &survivor.loss {
        return Some(format!("- Lost: {loss}."));
    }
    let line = if survivor.is_log_behind {
        "- Lost: changes after the last checkpoint, if there were any. The end of the log is gone."
    } else if !survivor.others.is_empty() {
        return None;
    } else if survivor.is_end_proven {
        "- Nothing is lost."
    } else {
        "- No loss is known. Damage at the very end of this log would look like a power failure, so check the \
         most recent changes."
    };
    Some(line.to_owned())
}

/// Asks the user to confirm that the other servers are lost. Fails if the typed words are wrong, or
/// if there is no terminal.
fn confirm(is_sole_server: bool) -> CommandResult {
    let (words, why) = if is_sole_server {
        (SOLE_CONFIRMATION, "this creates a new cluster")
    } else {
        (
            CONFIRMATION,
            "the lost servers will not be able to rejoin with their existing data",
        )
    };
    // The longer `CONFIRMATION` is accepted for a sole server too.
    let confirms = |answer: String| {
        [words, CONFIRMATION]
            .iter()
            .any(|expected| answer.eq_ignore_ascii_case(expected))
    };
    let prompt = format!("To continue, type `{words}`: ");
    let is_confirmed = io::stdin().is_terminal() && read_answer(&prompt).is_some_and(confirms);
    let refusal = format!("nothing was changed: {why}, so confirmation is required");
    require_confirmation(is_confirmed, &refusal)
}

fn show(
    recovered: &ClusterRecoverySummary,
    args: &RecoverClusterArgs,
    out: CliOutputWriter,
) -> CommandResult {
    // `last` is the last recovered revision of the old cluster. The new one starts at `revision`.
    let ClusterRecoverySummary {
        identity,
        last,
        revision,
        last_change,
        accounts,
        groups,
        digest,
        replaced,
    } = recovered;
    let changed = time_of_ms(last_change.0);
    if out.is_json() {
        return out.json(&json!({
            "cluster_id": identity.cluster_id,
            "server_id": identity.server_id,
            "server": identity.name,
            "data_dir": args.directory,
            "last_revision": last,
            "last_change": changed,
            "revision": revision,
            "accounts": accounts,
            "groups": groups,
            "digest": digest,
            "replaced": replaced,
        }));
    }
    let old_data_line = replaced.as_deref().map_or_else(String::new, |replaced| {
        format!(
            "\nold data  {}: remove it once the new cluster works",
            escape_path(replaced)
        )
    });
    out.line(format!(
        "recovered revision {last}, last changed at {changed}: {accounts} accounts, {groups} groups, digest \
         {digest}\ncluster   {}: new, with one server, {}, continuing at revision {revision}{old_data_line}\nready     \
         start the server, and add others with `quorid cluster add`",
        identity.cluster_id,
        escape(&identity.name),
    ))
}
