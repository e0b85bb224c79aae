//! `quorid salvage`: lists the changes that exist on a stopped server but not in the cluster, and
//! reapplies them.
//!
//! The stopped server's data is the *copy*. The changes that only the copy has are *lost*.

mod net_effect;
mod redo;

use std::{
    collections::{HashMap, HashSet},
    path::{Path, PathBuf},
};

use clap::Args;
use quorid_admin::change_message;
use quorid_api::{
    Change, Client, Error, Read, Reason,
    proto::{
        ListChangesResponse,
        change::{Done, Password},
    },
};
use quorid_directory::Revision;
use quorid_server::salvage::{DirectoryCopy, DirectoryCopyError};

use crate::{
    commands::changes,
    shared::{
        context::Context,
        errors::{Cause, CommandFailure, CommandResult, IntoCommandFailure as _},
        terminal::escape,
    },
};

pub(crate) const EXAMPLES: &str = "\
Examples:
  quorid salvage /var/lib/quorid                  lists the changes that the cluster is missing
  quorid salvage /var/lib/quorid --apply          reapplies them to the cluster
  quorid salvage /var/lib/quorid/differing.redb   reads a state file that a server has set aside

Use this command if a server has shut itself down because it might have the only remaining copy of acknowledged
changes, or if `quorid recover` left a server out. The server's files are not modified. Values that have since been
changed in the cluster are kept. Accounts and groups that are recreated get new IDs.";

const READ_ERROR: &str = "cannot read the changes";

#[derive(Args, Debug)]
pub(crate) struct SalvageChangesArgs {
    /// Data directory of a stopped server, or a state file that a server has set aside
    #[arg(value_name = "PATH")]
    path: PathBuf,
    /// Reapply the missing changes to the cluster
    #[arg(long)]
    apply: bool,
}

/// Result of comparing the history of a copy with that of the cluster.
#[derive(Default)]
struct HistoryDifference {
    /// Changes that only the copy has, the oldest first.
    lost: Vec<Change>,
    /// Revision of the last change that both have.
    last_common: Option<u64>,
    /// The cluster's changes since the histories diverged, by the id of the changed object.
    later: HashMap<String, LaterChanges>,
}

/// The parts of an object that have changed in the cluster.
#[derive(Default)]
struct LaterChanges {
    attributes: HashSet<String>,
    has_new_password: bool,
    /// For each member by its id, whether its last change added it.
    members: HashMap<String, bool>,
    is_purged: bool,
}

pub(crate) async fn run(args: SalvageChangesArgs, context: &Context) -> CommandResult {
    let client = &context.client;
    let out = context.out;
    let copy = open(&args.path)?;
    let difference = compare(&copy, client).await?;
    let cluster_id = client.cluster().await?.cluster_id;
    if difference.last_common.is_none() && copy.cluster_id != Some(cluster_id) {
        return Err(CommandFailure::usage(
            "this data has no history in common with the cluster, so it may belong to another \
             cluster",
        ));
    }
    for change in &difference.lost {
        changes::print_line(change, context)?;
    }
    out.flush()?;
    let count = difference.lost.len();
    let Some(last) = difference.lost.last() else {
        out.note("the cluster already has every change in this data");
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
            "the cluster is missing these changes ({count}); to reapply them, add --apply"
        ));
        return Ok(());
    }
    let warnings = redo::redo(client, &copy, &difference).await?;
    out.warn_all(warnings.iter().map(|warning| escape(warning)));
    if warnings.is_empty() {
        out.note(&format!(
            "these changes ({count}) are now applied to the cluster"
        ));
        return Ok(());
    }
    let count = warnings.len();
    let message = format!("everything else was reapplied; warnings: {count}");
    Err(CommandFailure::partly_done(Cause::NotSalvaged, message))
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
    let local_after = |after: u64| {
        let change = copy.change_after(Revision(after));
        let change = change.or_failure(CommandFailure::input, READ_ERROR)?;
        CommandResult::Ok(change.as_ref().map(change_message))
    };
    // The copy has all changes after `floor`.
    let Revision(floor) = copy.floor().or_failure(CommandFailure::input, READ_ERROR)?;
    // Start at 1 or later: when asked for changes after revision 0, the cluster does not report
    // that older ones were pruned. This skips nothing, because revision 1 has no change.
    let floor = floor.max(1);
    let (since, mut page) = first_page(client, floor).await?;
    // Merge the two histories by revision. `local` is the next change of the copy, and `remote`
    // that of the cluster. Once a change is lost, the histories have diverged, and all further
    // changes of the cluster count as `later` ones.
    let mut difference = HistoryDifference::default();
    let mut local = local_after(since)?;
    loop {
        for remote in &page.changes {
            // Consume the copy's changes up to this revision. Only the last one can match `remote`.
            let mut is_common = false;
            while let Some(change) = local.take_if(|local| local.revision <= remote.revision) {
                local = local_after(change.revision)?;
                is_common = is_same(&change, remote);
                if !is_common {
                    difference.lost.push(change);
                }
            }
            if is_common && difference.lost.is_empty() {
                difference.last_common = Some(remote.revision);
            } else {
                difference.record_later(remote);
            }
        }
        if !page.more {
            break;
        }
        page = client
            .list_changes(page.revision, 0, Read::Linearizable)
            .await?;
    }
    // The changes up to `since` could not be compared. Only a common change after them shows that
    // the cluster had them too.
    let has_older_changes = local_after(floor)?.is_some_and(|first| first.revision <= since);
    if has_older_changes && difference.last_common.is_none() {
        return Err(CommandFailure::input(format!(
            "cannot tell which changes the cluster is missing, because its history begins after revision {since}; \
             keep this data"
        )));
    }
    // The rest of the copy's history is newer than the cluster's last change.
    while let Some(change) = local {
        local = local_after(change.revision)?;
        difference.lost.push(change);
    }
    Ok(difference)
}

/// Reads the first page of the cluster's changes to compare. Also returns the revision after which
/// it starts: `floor`, unless the cluster has already pruned changes after that.
async fn first_page(client: &Client, floor: u64) -> CommandResult<(u64, ListChangesResponse)> {
    // A page size of 0 selects the default.
    match client.list_changes(floor, 0, Read::Linearizable).await {
        Err(Error::Rejected(rejected)) if rejected.reason == Reason::ChangesGone => {
            // Revision 0 asks for all changes that the cluster still has.
            let page = client.list_changes(0, 0, Read::Linearizable).await?;
            let oldest = page.changes.first();
            let since = oldest.map_or(page.revision, |change| change.revision - 1);
            Ok((since, page))
        }
        page => Ok((floor, page?)),
    }
}

/// Whether two records describe the same change. `name` is the object's resource name, such as
/// `groups/ID`. Display names and values are ignored, because a purge may have removed them.
fn is_same(one: &Change, other: &Change) -> bool {
    (one.revision, one.time, &one.name) == (other.revision, other.time, &other.name)
}

impl HistoryDifference {
    /// Records a change that the cluster made after the histories diverged.
    fn record_later(&mut self, change: &Change) {
        let later = self.later.entry(change.id.clone()).or_default();
        later.has_new_password |= matches!(change.password(), Password::Set | Password::Removed);
        later.is_purged |= change.done() == Done::Purged;
        for attribute in &change.attributes {
            later.attributes.insert(attribute.attribute.clone());
        }
        for member in &change.members {
            later.members.insert(member.id.clone(), member.added);
        }
    }
}
