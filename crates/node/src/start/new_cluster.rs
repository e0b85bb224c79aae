//! Creates a new cluster of one server from the state of another cluster, for `quorid restore` and
//! `quorid recover`. The server must not be running.

use std::{collections::BTreeMap, io, sync::mpsc};

use openraft::EntryPayload;
use quorid_directory::{FeatureLevel, Revision};
use quorid_net::named_server::NamedServer;
use quorid_runtime::seams::RandomByteSource;
use quorid_state::DirectoryStore;
use quorid_storage::{
    DIRECTORY_FORMATS, Disk, DurableRaftLog, Fault, IdentityFileClusterMember,
    IntoStorageFault as _, LogPayload, RaftLogFlushCallback, RaftLogPosition, ServerIdentity,
    StoredRaftVote,
};

use super::bootstrap::new_cluster_id;
use crate::{
    peer::wire,
    replication::state_machine::store_membership,
    types::{RaftMember, RaftMembership, StoredMembership},
};

/// Number of revisions that a cluster skips after a restore or a recovery. Clients may have seen
/// revisions of changes that the old cluster lost, so no other change may get these revisions. The
/// number is more than a cluster needs in a week, and the digits of the old revision stay
/// recognizable.
const SKIPPED_REVISIONS: u64 = 10_000_000_000;

/// Upper limit for Raft terms, revisions and server ids. Request ids have 60 bits for a revision.
const NUMBER_MAX: u64 = 1 << 60;

/// Number of log entries that are applied to the state in one transaction.
const BATCH_ENTRIES: usize = 1024;

/// The activity that a fault of [`begin_new_cluster`] names.
const BEGINNING: &str = "beginning a new cluster";

/// Applies consecutive log entries to the directory's state.
pub fn apply_entries(
    state: &DirectoryStore,
    entries: &[(RaftLogPosition, LogPayload)],
) -> Result<(), Fault> {
    let mut batches = entries.chunks(BATCH_ENTRIES);
    batches.try_for_each(|batch| apply_batch(state, batch))
}

fn apply_batch(
    state: &DirectoryStore,
    entries: &[(RaftLogPosition, LogPayload)],
) -> Result<(), Fault> {
    state.write(|changes| {
        for (at, payload) in entries.iter().cloned() {
            let entry = wire::entry(at, payload)?;
            match entry.payload {
                EntryPayload::Blank => changes.applied(at),
                EntryPayload::Normal(proposal) => drop(changes.command(at, &proposal.0)?),
                EntryPayload::Membership(membership) => {
                    store_membership(changes, entry.log_id, membership)?;
                }
            }
        }
        Ok(())
    })
}

/// The id and the addresses of the cluster's only member; `None` if the state knows no member or
/// several.
pub fn sole_member(state: &DirectoryStore) -> Result<Option<(u64, NamedServer)>, Fault> {
    let stored = state.read()?.position()?.membership;
    let stored = wire::decode_stored_membership(&stored)?;
    let mut members = stored.membership().nodes();
    match (members.next(), members.next()) {
        (Some((id, member)), None) => Ok(Some((*id, member.server.clone()))),
        _ => Ok(None),
    }
}

/// Converts the directory's state and the log into those of a new cluster with one member. The
/// member gets a server id that was never used.
pub fn begin_new_cluster(
    disk: &dyn Disk,
    log: &dyn DurableRaftLog,
    state: &DirectoryStore,
    server: NamedServer,
    entropy: &dyn RandomByteSource,
) -> Result<ServerIdentity, Fault> {
    let view = state.read()?;
    let log_state = log.state();
    let applied = view.position()?.applied.unwrap_or_default();
    let terms = [
        applied.term,
        log_state.last.map_or(0, |at| at.term),
        log_state.vote.map_or(0, |vote| vote.term),
    ];
    // The position of the new cluster's first membership, after everything in the old cluster.
    let at = RaftLogPosition {
        term: increment(terms.into_iter().max().unwrap_or(0), 1)?,
        index: increment(applied.index, SKIPPED_REVISIONS)?,
    };
    let id = increment(view.server_id_max()?, 1)?;

    // The state gets a membership in which this server is the only voter.
    let level = FeatureLevel::SUPPORTED;
    let member = RaftMember {
        server: server.clone(),
        level,
    };
    let membership = RaftMembership::new(vec![[id].into()], BTreeMap::from([(id, member)]));
    let membership = membership.or_fault(BEGINNING)?;
    let stored = StoredMembership::new(Some(wire::log_id(at)), membership);
    let stored = wire::encode_stored_membership(&stored);
    drop(view);
    state.write(|changes| {
        changes.skip_revisions(Revision(applied.index), Revision(at.index))?;
        changes.membership(at, &stored, id, level)
    })?;
    state.checkpoint()?;

    // The log gets a vote in the new cluster's first term, so that the server never votes or
    // appends entries in an earlier term. Purging then removes the old cluster's entries.
    let vote = StoredRaftVote {
        term: at.term,
        candidate: id,
        committed: false,
    };
    write_durably(|done| log.save_vote(vote, done)).or_fault(BEGINNING)?;
    write_durably(|done| log.purge(at, done)).or_fault(BEGINNING)?;

    let identity = ServerIdentity {
        format_version: DIRECTORY_FORMATS.newest,
        cluster_id: new_cluster_id(entropy),
        server_id: id,
        name: server.name.clone(),
        formed: true,
        member_as_of: Some(at.index),
        members: vec![IdentityFileClusterMember {
            server_id: id,
            name: server.name,
            peer_address: server.peer_address,
            client_address: server.client_address,
            ..IdentityFileClusterMember::default()
        }],
        ..ServerIdentity::default()
    };
    disk.save_identity(&identity).or_fault(BEGINNING)?;
    Ok(identity)
}

/// Adds to a term, revision or server id. These may come from a damaged or forged backup, so the
/// sum is checked against a limit.
fn increment(number: u64, by: u64) -> Result<u64, Fault> {
    let next = number.checked_add(by).filter(|next| *next < NUMBER_MAX);
    next.ok_or_else(|| {
        let why =
            format!("a revision, term or server id is {number}, which is too large to increment");
        Fault::new(BEGINNING, why)
    })
}

/// Writes to the Raft log and waits until the data is on disk.
fn write_durably(write: impl FnOnce(RaftLogFlushCallback) -> io::Result<()>) -> io::Result<()> {
    let (sender, receiver) = mpsc::channel();
    write(Box::new(move |result| drop(sender.send(result))))?;
    receiver.recv().map_err(io::Error::other)?
}
