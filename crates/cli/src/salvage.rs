//! `quorid salvage`: lists the changes that a stopped server has and the cluster lacks, and makes them again.

mod net_effect;
mod redo;

use std::{
    collections::HashSet,
    path::{Path, PathBuf},
};

use clap::Args;
use quorid_api::{Change, Client, Error, Read, Reason, proto::change::Password};
use quorid_directory::Revision;
use quorid_server::{
    frontend::grpc::change_message,
    salvage::{DirectoryCopy, DirectoryCopyError},
};

use super::{
    changes,
    context::CliClientAndOutput,
    errors::{CliFailureReasonCode, CommandFailure, CommandResult, IntoCommandFailure as _},
    terminal::escape,
};

pub(crate) const EXAMPLES: &str = "\
Examples:
  quorid salvage /var/lib/quorid                  lists the changes that the cluster lacks
  quorid salvage /var/lib/quorid --apply          makes them again
  quorid salvage /var/lib/quorid/differing.redb   reads a state that a server has set aside

For a server that has stopped because it may have the only copy of acknowledged changes, or one that
was left out by `quorid recover`. Its files are only read. Values that were changed in the cluster
since stay as they are, and accounts and groups that are created again get new ids.";

const READING: &str = "cannot read the changes";

#[derive(Args, Debug)]
pub(crate) struct SalvageChangesArgs {
    /// Data directory of a stopped server, or a state file that a server has set aside
    #[arg(value_name = "PATH")]
    path: PathBuf,
    /// Make the missing changes in the cluster
    #[arg(long)]
    apply: bool,
}

/// Result of comparing the history of a copy with that of the cluster.
#[derive(Default)]
struct HistoryDifference {
    /// Changes that only the copy has, the oldest first.
    lost: Vec<Change>,
    has_common_change: bool,
    /// Ids of the accounts whose password has changed in the cluster since the histories parted.
    new_passwords: HashSet<String>,
    /// Ids of a group and a member, for each membership that has changed in the cluster since then.
    changed_memberships: HashSet<(String, String)>,
}

pub(crate) async fn run(args: SalvageChangesArgs, context: &CliClientAndOutput) -> CommandResult {
    let (client, out) = (&context.client, context.out);
    let copy = open(&args.path)?;
    let difference = compare(&copy, client).await?;
    let cluster_id = client.cluster().await?.cluster_id;
    if !difference.has_common_change && copy.cluster_id != Some(cluster_id) {
        return Err(CommandFailure::usage(
            "this data has no change in common with the cluster, so it may be that of another one",
        ));
    }
    for change in &difference.lost {
        changes::line(change, context)?;
    }
    out.flush()?;
    let (Some(last), count) = (difference.lost.last(), difference.lost.len()) else {
        out.note("the cluster has every change of this data");
        return Ok(());
    };
    let Revision(committed) = copy.committed;
    if last.revision > committed {
        out.note(&format!(
            "changes after revision {committed} may never have been acknowledged"
        ));
    }
    if !args.apply {
        out.note(&format!(
            "the cluster lacks these changes ({count}); to make them again, add --apply"
        ));
        return Ok(());
    }
    let left = redo::redo(client, &copy, &difference).await?;
    for problem in &left {
        out.warn(&escape(problem));
    }
    if left.is_empty() {
        out.note(&format!(
            "the cluster has the effect of these changes ({count}) now"
        ));
        return Ok(());
    }
    let message = format!("everything else was brought back; warnings: {}", left.len());
    Err(CommandFailure::partly_done(
        CliFailureReasonCode::NotSalvaged,
        message,
    ))
}

fn open(path: &Path) -> CommandResult<DirectoryCopy> {
    DirectoryCopy::open(path).map_err(|error| match error {
        DirectoryCopyError::Directory(error) => {
            CommandFailure::usage(error.to_string()).hint(error.hint())
        }
        DirectoryCopyError::Fault(fault) => CommandFailure::input(fault.to_string()),
    })
}

/// Reads both histories in the order of revisions, from the first revision that both still have.
async fn compare(copy: &DirectoryCopy, client: &Client) -> CommandResult<HistoryDifference> {
    let own_after = |after: u64| {
        let change = copy.change_after(Revision(after));
        let change = change.or_failure(CommandFailure::input, READING)?;
        CommandResult::Ok(change.as_ref().map(change_message))
    };
    let Revision(mut since) = copy.floor().or_failure(CommandFailure::input, READING)?;
    let mut page = match client.list_changes(since, 0, Read::Linearizable).await {
        Err(Error::Rejected(rejected)) if rejected.reason == Reason::ChangesGone => {
            let page = client.list_changes(0, 0, Read::Linearizable).await?;
            let first = page.changes.first();
            since = first.map_or(page.revision, |change| change.revision - 1);
            page
        }
        page => page?,
    };
    let mut difference = HistoryDifference::default();
    let mut own = own_after(since)?;
    loop {
        for theirs in &page.changes {
            let mut is_common = false;
            while let Some(change) = own.take_if(|it| it.revision <= theirs.revision) {
                own = own_after(change.revision)?;
                is_common = is_same(&change, theirs);
                if !is_common {
                    difference.lost.push(change);
                }
            }
            difference.has_common_change |= is_common;
            if !is_common || !difference.lost.is_empty() {
                difference.note_later(theirs);
            }
        }
        if !page.more {
            break;
        }
        page = client
            .list_changes(page.revision, 0, Read::Linearizable)
            .await?;
    }
    while let Some(change) = own {
        own = own_after(change.revision)?;
        difference.lost.push(change);
    }
    Ok(difference)
}

/// Whether two records describe the same change. A purge may have removed names and values from one of them.
fn is_same(one: &Change, other: &Change) -> bool {
    (one.revision, one.time, &one.name) == (other.revision, other.time, &other.name)
}

impl HistoryDifference {
    fn note_later(&mut self, change: &Change) {
        if matches!(change.password(), Password::Set | Password::Removed) {
            self.new_passwords.insert(change.id.clone());
        }
        let members = change.members.iter();
        let memberships = members.map(|member| (change.id.clone(), member.id.clone()));
        self.changed_memberships.extend(memberships);
    }
}
