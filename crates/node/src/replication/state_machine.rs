//! The state machine of `openraft`: it applies committed log entries to the directory's state.
//!
//! **Invariant:** the log is sent and applied in pieces of bounded size, however far a server is
//! behind. A batch also ends after 2,500 changed rows. At a start, `openraft` reads the log 64
//! entries at a time.
//!
//! `is_planted` and the names that end in `_by_bug` concern deliberate bugs that only the
//! simulation switches on. In a release, they are always false.

use std::{collections::VecDeque, io, sync::Arc};

use futures_util::{Stream, TryStreamExt as _};
use openraft::{
    EntryPayload, OptionalSend, RaftSnapshotBuilder,
    storage::{ApplyResponder, EntryResponder, RaftStateMachine},
};
use quorid_directory::{
    FeatureLevel, Impact, LOGIN_NAME, Operation, PlantedBug, RequestId, is_planted,
};
use quorid_runtime::seams::Executor;
use quorid_state::{
    DirectoryStore, PartlyDecodedLogCommand, StateWriteBatch, decode_command, encode_command,
};
use quorid_storage::{Fault, IntoStorageFault as _, StatePosition};
use tokio::{task::yield_now, time::Instant};
use tracing::info;

use super::{
    checkpoints::{CheckpointWriter, SyncedIndex},
    log_store::{RaftLogStore, trace_entries},
};
use crate::{
    peer::wire,
    reads::read_lease::Leases,
    snapshot::RaftSnapshotData,
    types::{
        ApplyResult, RaftEntry, RaftLogId, RaftMembership, RaftSnapshot, RaftSnapshotMetadata,
        StoredMembership, TypeConfig,
    },
};

/// Maximum number of log entries that are applied in one transaction. Applying so many takes some
/// milliseconds.
const BATCH_ENTRIES_MAX: usize = 256;
/// Size of the commands at which a batch ends, in bytes.
const BATCH_BYTES: usize = 64 << 10;
/// Number of changed rows at which a batch ends. A command of a few bytes can change thousands of
/// memberships.
const BATCH_ROWS: usize = 2_500;
/// Size from which a command may name hundreds of objects, in bytes.
const LARGE_COMMAND_BYTES: usize = 4 << 10;

/// Applies committed log entries to the directory's state, in batches.
pub(crate) struct StateMachine {
    /// The log from which the commands of entries are loaded. `None` if no Raft engine runs, and
    /// the caller passes entries that include their commands.
    log: Option<RaftLogStore>,
    store: Arc<DirectoryStore>,
    threads: Arc<dyn Executor>,
    checkpoints: CheckpointWriter,
    /// The highest feature level that this server supports.
    supports: FeatureLevel,
    leases: Arc<Leases>,
}

impl StateMachine {
    /// `synced_index` is the index up to which the log is synced to disk. Checkpoints do not go
    /// beyond it.
    pub(crate) fn new(
        log: Option<RaftLogStore>,
        store: Arc<DirectoryStore>,
        threads: Arc<dyn Executor>,
        synced_index: SyncedIndex,
        supports: FeatureLevel,
        leases: Arc<Leases>,
    ) -> Self {
        let checkpoints =
            CheckpointWriter::new(Arc::clone(&store), Arc::clone(&threads), synced_index);
        Self {
            log,
            store,
            threads,
            checkpoints,
            supports,
            leases,
        }
    }

    /// Writes the checkpoints of the directory's state.
    pub(crate) fn checkpoints(&self) -> &CheckpointWriter {
        &self.checkpoints
    }

    /// Applies log entries on the thread for commands, and answers the clients that wait for them.
    /// The caller has limited the number and size of the entries. They take several transactions if
    /// they change more than [`BATCH_ROWS`] rows.
    async fn apply_in_batches(
        &self,
        mut pending: VecDeque<EntryResponder<TypeConfig>>,
    ) -> Result<(), Fault> {
        while !pending.is_empty() {
            let began = Instant::now();
            let writer_guard = self.store.lock_writer().await;
            let applier = Applier {
                store: Arc::clone(&self.store),
                supports: self.supports,
                leases: Arc::clone(&self.leases),
            };
            // The closure takes `pending` to the other thread, and returns what is left of it.
            let apply = move || {
                let _writer_guard = writer_guard;
                applier
                    .apply_batch(&mut pending, began)
                    .map(|answers| (answers, pending))
            };
            let applied = self.threads.apply(apply).await;
            // Propagate a panic to the engine, because the server may only restart if the engine
            // has ended with one.
            let (answers, rest) = applied.expect("applying commands does not panic")?;
            pending = rest;
            // `last_sum` gives the index of the last applied entry, with the checksum after it.
            if let Some((index, _)) = self.store.last_sum() {
                self.record_applied(index);
            }
            for (responder, result) in answers {
                responder.send(result);
            }
            // A quick batch completes without yielding, so yield here to keep a series of them from
            // delaying heartbeats.
            yield_now().await;
        }
        Ok(())
    }

    fn record_applied(&self, index: u64) {
        if let Some(log) = &self.log {
            log.record_applied(index);
        }
    }

    /// Reads from the state in the thread pool, because the consensus thread must not use it.
    async fn read<T: Send + 'static>(
        &self,
        read: fn(&DirectoryStore) -> Result<T, Fault>,
    ) -> Result<T, Fault> {
        let store = Arc::clone(&self.store);
        self.threads.run_in_pool(move || read(&store)).await?
    }
}

/// A client that waits for an entry, and the outcome of its command.
type Answer = (ApplyResponder<TypeConfig>, ApplyResult);

/// The part of the state machine that waits for the disk.
struct Applier {
    store: Arc<DirectoryStore>,
    supports: FeatureLevel,
    leases: Arc<Leases>,
}

impl Applier {
    /// Applies entries from the front of `pending` in one transaction, until `BATCH_ROWS` rows have
    /// changed. The other entries stay in `pending`.
    fn apply_batch(
        &self,
        pending: &mut VecDeque<EntryResponder<TypeConfig>>,
        began: Instant,
    ) -> Result<Vec<Answer>, Fault> {
        if pending
            .iter()
            .any(|(entry, _)| command_bytes(entry) >= LARGE_COMMAND_BYTES)
        {
            // Open a view for readers to share during a long batch. Otherwise their threads would
            // block until it ends.
            self.store.view()?;
        }
        let mut answers = Vec::new();
        let first = pending.front().map_or(0, |(entry, _)| entry.log_id.index);
        let mut last = first;
        let applies_twice_by_bug = is_planted(PlantedBug::CommandAppliedTwice)
            && self.store.durable().applied == self.store.read()?.position()?.applied;
        let (old_level, new_level) = self.store.write(|state| {
            let old_level = state.level()?;
            while state.changed_rows() < BATCH_ROWS
                && let Some((entry, responder)) = pending.pop_front()
            {
                last = entry.log_id.index;
                let answer =
                    self.apply_entry(state, entry, responder, began, applies_twice_by_bug)?;
                answers.extend(answer);
            }
            let new_level = state.level()?;
            self.check_level(new_level)?;
            Ok((old_level, new_level))
        })?;
        if new_level != old_level {
            info!(
                event = "level_raised",
                level = new_level.0,
                "the directory is at feature level {new_level}"
            );
        }
        trace_entries("applied", first, last);
        Ok(answers)
    }

    /// Applies one entry within a transaction. There is a `responder`, and so an answer, only if a
    /// client waits for the entry at this server.
    fn apply_entry(
        &self,
        state: &mut StateWriteBatch<'_, '_>,
        entry: RaftEntry,
        responder: Option<ApplyResponder<TypeConfig>>,
        began: Instant,
        applies_twice_by_bug: bool,
    ) -> Result<Option<Answer>, Fault> {
        let at = wire::log_pos(&entry.log_id);
        // `impact` says whether read leases must learn of the entry. An entry without a command has
        // the impact of a rejected command, `Answer`: it changes nothing.
        let (reply, impact) = match entry.payload {
            EntryPayload::Blank => {
                state.applied(at);
                (None, Impact::Answer)
            }
            EntryPayload::Normal(proposal)
                if (responder.is_none() && is_skipped_by_bug(&proposal.0)?)
                    || self.is_ignored_by_bug(&proposal.0)? =>
            {
                state.applied(at);
                (None, Impact::Answer)
            }
            EntryPayload::Normal(proposal) => {
                let (reply, impact) = state.command_with_impact(at, &proposal.0)?;
                if responder.is_none() && is_planted(PlantedBug::SumNotCompared) {
                    state.plant_outcome(&proposal.0)?;
                }
                if applies_twice_by_bug {
                    state.command(at, &as_another_request(&proposal.0)?)?;
                }
                (Some(reply), impact)
            }
            EntryPayload::Membership(membership) => {
                store_membership(state, entry.log_id, membership)?;
                (None, Impact::Answer)
            }
        };
        // Tell the read leases within the transaction, before any reader can see the entry.
        self.leases.applied(at, impact, state.read_lease());
        let result = ApplyResult {
            reply,
            impact,
            began,
        };
        Ok(responder.map(|responder| (responder, result)))
    }

    /// Returns a fault, which stops the server, if the directory's feature level is above the
    /// highest one that the server supports.
    fn check_level(&self, level: FeatureLevel) -> Result<(), Fault> {
        let supports = self.supports;
        if level > supports && !is_planted(PlantedBug::FieldIgnored) {
            let why = format!(
                "the directory was raised to feature level {level}, but this version of quorid \
                 supports {supports} at most; install the version that the other servers run"
            );
            return Err(Fault::new("applying the log", why));
        }
        Ok(())
    }

    /// Returns true if a bug that is injected for testing makes this server skip a command that
    /// needs a higher feature level than it supports.
    fn is_ignored_by_bug(&self, command: &[u8]) -> Result<bool, Fault> {
        if !is_planted(PlantedBug::FieldIgnored) {
            return Ok(false);
        }
        Ok(PartlyDecodedLogCommand::read(command)?.level() > self.supports)
    }
}

impl RaftStateMachine<TypeConfig> for StateMachine {
    type SnapshotData = RaftSnapshotData;
    type SnapshotBuilder = RaftCheckpointBuilder;

    async fn applied_state(&mut self) -> Result<(Option<RaftLogId>, StoredMembership), io::Error> {
        let durable = self.read(|store| store.read()?.position()).await?;
        self.record_applied(durable.applied.map_or(0, |at| at.index));
        let meta = snapshot_metadata(&durable)?;
        Ok((meta.last_log_id, meta.last_membership))
    }

    async fn apply<Strm>(&mut self, mut entries: Strm) -> Result<(), io::Error>
    where
        Strm: Stream<Item = Result<EntryResponder<TypeConfig>, io::Error>> + Unpin + OptionalSend,
    {
        let mut pending = VecDeque::new();
        let mut bytes = 0;
        while let Some((entry, responder)) = entries.try_next().await? {
            let entry = match &self.log {
                Some(log) => log.load_command(entry).await?,
                None => entry,
            };
            bytes += command_bytes(&entry);
            pending.push_back((entry, responder));
            if pending.len() == BATCH_ENTRIES_MAX || bytes >= BATCH_BYTES {
                self.apply_in_batches(std::mem::take(&mut pending)).await?;
                bytes = 0;
            }
        }
        Ok(self.apply_in_batches(pending).await?)
    }

    async fn get_snapshot_builder(&mut self) -> Self::SnapshotBuilder {
        RaftCheckpointBuilder(self.checkpoints.clone())
    }

    async fn install_snapshot(
        &mut self,
        meta: &RaftSnapshotMetadata,
        snapshot: RaftSnapshotData,
    ) -> Result<(), io::Error> {
        let loaded = match snapshot {
            RaftSnapshotData::Incoming(loaded) => *loaded,
            RaftSnapshotData::Outgoing(mut reader) => {
                // In tests, a snapshot may come from another state on this host. Its rows were not
                // sent over the network, so they are copied here.
                let mut loader = self.store.loader()?;
                while let Some(chunk) = reader.next_chunk()? {
                    loader.add(&chunk)?;
                }
                loader.finish(reader.totals())?
            }
            // At a restart, `openraft` restores state machines that are only in memory from the
            // last snapshot. This state is on disk and already has everything that its checkpoint
            // has, so nothing is restored.
            RaftSnapshotData::Checkpoint => {
                let (applied, _) = self.applied_state().await?;
                if applied >= meta.last_log_id {
                    return Ok(());
                }
                return Err(io::Error::other(
                    "a checkpoint of this state is newer than the state",
                ));
            }
        };
        let writer_guard = self.store.lock_writer().await;
        let store = Arc::clone(&self.store);
        let leases = Arc::clone(&self.leases);
        let install = move || {
            let _writer_guard = writer_guard;
            let durable = store.install(loaded)?;
            // The read leases have not seen the entries that the snapshot includes.
            leases.opened(&store).map(|()| durable)
        };
        let durable = self.threads.run_in_pool(install).await??;
        let revision = durable.applied.map_or(0, |at| at.index);
        self.record_applied(revision);
        info!(
            event = "snapshot_installed",
            revision, "snapshot installed at revision {revision}"
        );
        Ok(())
    }

    async fn get_current_snapshot(&mut self) -> Result<Option<RaftSnapshot>, io::Error> {
        let reader = self.read(|store| store.snapshot()).await?;
        let meta = snapshot_metadata(reader.position())?;
        if meta.last_log_id.is_none() {
            return Ok(None);
        }
        Ok(Some(RaftSnapshot {
            meta,
            snapshot: RaftSnapshotData::Outgoing(Box::new(reader)),
        }))
    }
}

/// Writes a checkpoint of the directory's state, so that the Raft engine may remove the log entries
/// before it.
pub(crate) struct RaftCheckpointBuilder(CheckpointWriter);

impl RaftSnapshotBuilder<TypeConfig> for RaftCheckpointBuilder {
    type SnapshotData = RaftSnapshotData;

    async fn build_snapshot(&mut self) -> Result<RaftSnapshot, io::Error> {
        let durable = self.0.write().await?;
        let meta = snapshot_metadata(&durable)?;
        Ok(RaftSnapshot {
            meta,
            snapshot: RaftSnapshotData::Checkpoint,
        })
    }
}

fn command_bytes(entry: &RaftEntry) -> usize {
    match &entry.payload {
        EntryPayload::Normal(command) => command.0.len(),
        EntryPayload::Blank | EntryPayload::Membership(_) => 0,
    }
}

/// Stores the cluster membership of a log entry in the directory's state.
pub(crate) fn store_membership(
    state: &mut StateWriteBatch<'_, '_>,
    log_id: RaftLogId,
    membership: RaftMembership,
) -> Result<(), Fault> {
    let server_id_max = membership.nodes().map(|(id, _)| *id).max().unwrap_or(0);
    let stored = StoredMembership::new(Some(log_id), membership);
    let bytes = wire::encode_stored_membership(&stored);
    let level = wire::level_of(stored.membership());
    state.membership(wire::log_pos(&log_id), &bytes, server_id_max, level)
}

/// The last applied entry and the membership of a state, in the types of the Raft engine.
pub(crate) fn snapshot_metadata(position: &StatePosition) -> Result<RaftSnapshotMetadata, Fault> {
    Ok(RaftSnapshotMetadata {
        last_log_id: position.applied.map(wire::log_id),
        last_membership: wire::decode_stored_membership(&position.membership)?,
    })
}

/// Returns true if a bug that is injected for testing skips this command on servers where no client
/// waits for its answer. The bug affects changes of attributes other than usernames.
fn is_skipped_by_bug(command: &[u8]) -> Result<bool, Fault> {
    if !is_planted(PlantedBug::EditSkippedByFollower) {
        return Ok(false);
    }
    let Operation::Change { edits, members, .. } = decode_command(command)?.operation else {
        return Ok(false);
    };
    Ok(members.is_none() && edits.iter().all(|edit| edit.attribute != LOGIN_NAME))
}

/// Copies a command with another request id, so that it is executed a second time. Simulations
/// inject this bug to test that their checks detect it.
fn as_another_request(command: &[u8]) -> Result<Vec<u8>, Fault> {
    let mut command = decode_command(command)?;
    let other = command.request.uuid().as_u128() ^ 1;
    let other = RequestId::from_uuid(uuid::Uuid::from_u128(other));
    command.request = other.or_fault("planting a bug")?;
    Ok(encode_command(&command))
}
