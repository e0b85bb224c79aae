//! The directory's state on disk: accounts, groups and other replicated records. Each kind of
//! record has a file of its own. The tables are in `quorid_storage`, which knows only ordered keys
//! and bytes.
//!
//! **Invariant:** `storage` knows bytes and their order, not their meaning. One list, `TABLES`,
//! defines the name of each table, how its rows are checked, and whether it is part of the digest:
//! the hash of the replicated state, which servers compare.
//!
//! This crate is internal: its public items may change in any version.

mod accounts;
mod apps;
mod authentication;
mod codec;
mod engine;
mod events;
mod field;
mod groups;
mod history;
mod model;
mod notifications;
mod providers;
mod provisioning;
mod scan;
mod site;
mod sources;
#[cfg(test)]
mod tests;
mod typed_table;

use std::{
    ops::Deref,
    sync::{Arc, OnceLock, Weak},
};

use parking_lot::{Mutex, RwLock};
use quorid_directory::{FeatureLevel, Revision, Schema};
use quorid_runtime::revoked::RevocationList;
use quorid_storage::{
    Disk, Fault, SnapshotReader, SnapshotReadyToInstall, SnapshotRowValidatorFn, SnapshotVerifier,
    StatePosition, StateReadView, StateStore, StateStoreOptions, StateTable, StateTableDefinitions,
    StateTableReader, TableDigestCoverage, TableKeyValueTypes,
};
use tokio::sync::watch;

#[cfg(any(test, feature = "fuzzing"))]
pub mod fuzzing;

use self::{
    accounts::{account_invitation, last_login},
    apps::{assertion, sso},
    authentication::{revocation, token, tokens_by_app, verifier},
    engine::{deadline, keys, outcome, single_values},
    groups::{delegation, group_cache::GroupCache, member, rule_cache, staged},
    history::{change, expirations, redaction, tombstone},
    model::{counts, index, object, schema, search_index::SearchIndex, unique},
    provisioning::{checklist, touched::Touched},
};
pub use self::{
    engine::{
        command::{PartlyDecodedLogCommand, decode_command, encode_command, encode_command_for},
        level::{first_level, level_of_membership},
        membership::MembershipServerIds,
        outcome::{decode_reply, encode_reply},
        read_view::{ApiTokenCursor, ObjectHistoryCursor, ObjectHistoryPage, ReadView},
        write_batch::StateWriteBatch,
    },
    events::{EventLogExtent, EventPage, EventRange, decode_events, encode_events},
    groups::{member::GroupMembersStep, settle::settle_committed_changes},
    model::{
        object::SearchPageLimits, search_index::Prefilter, search_source::SearchCandidateSource,
    },
    site::certificates_in,
};

/// All tables of the directory's state on disk, in the order in which a snapshot sends them. The
/// check of a row may use only the tables before its own.
const TABLES: StateTableDefinitions = &[
    &single_values::TABLE,
    &schema::TABLE,
    &object::TABLE.raw,
    &unique::TABLE.raw,
    &index::TABLE,
    &verifier::TABLE.raw,
    &member::TABLE.raw,
    &member::GROUPS_OF,
    &tombstone::TABLE.raw,
    &tombstone::FORMER.raw,
    &expirations::RESERVED.raw,
    &expirations::TABLE.raw,
    &change::TABLE.raw,
    &change::MENTIONS,
    &outcome::TABLE.raw,
    &revocation::TABLE.raw,
    &token::TABLE.raw,
    &token::OF_ACCOUNT,
    &sso::TABLE,
    &sso::NOTICES,
    &member::SUSPENDED.raw,
    &redaction::TABLE.raw,
    &last_login::TABLE.raw,
    &staged::TABLE.raw,
    &staged::MEMBERS,
    &assertion::TABLE,
    &account_invitation::TABLE.raw,
    &account_invitation::WAITING,
    &account_invitation::DEFERRED,
    &account_invitation::SENT,
    &account_invitation::FAILED,
    &deadline::ENDS.raw,
    &deadline::TABLE.raw,
    &provisioning::TABLE.raw,
    &provisioning::COPIES,
    &provisioning::DUE,
    &tokens_by_app::TABLE,
    &checklist::TABLE.raw,
    &delegation::REQUESTS,
    &delegation::NOTICES.raw,
    &site::CERTIFICATES,
    &groups::origins::TABLE,
    &sources::TABLE.raw,
    &keys::OUTCOMES.raw,
    &keys::PRIVILEGED.raw,
    &keys::ORDINARY.raw,
    &events::NEW,
    &events::BLOCKS,
    &events::index::TABLE,
    &events::PURGED.raw,
    &notifications::TABLE,
];

/// Memory limit of the search index, as a multiple of the cache size. The default fits a million
/// users.
const SEARCH_INDEX_FACTOR: usize = 10;

/// Defines a table in the usual way: keys and values are bytes, the digest covers all rows, and a
/// snapshot is valid if `check_row` accepts each row.
const fn table(number: u32, name: &'static str, check_row: SnapshotRowValidatorFn) -> StateTable {
    StateTable {
        number,
        name,
        shape: TableKeyValueTypes::BytesToBytes,
        is_scattered: false,
        digested: TableDigestCoverage::Rows,
        check_row,
        check_whole: |_| Ok(()),
    }
}

/// Code that is generated from `proto/state.proto`.
#[allow(
    missing_docs,
    unused_qualifications,
    clippy::all,
    clippy::allow_attributes_without_reason,
    clippy::wildcard_enum_match_arm,
    reason = "generated from proto/, where the documentation is"
)]
pub mod proto {
    include!(concat!(env!("OUT_DIR"), "/quorid.state.v1.rs"));
}

/// The directory's state on disk. The methods for checkpoints and snapshots are on `StateStore`.
#[derive(Debug)]
pub struct DirectoryStore {
    store: StateStore,
    /// The schema (all attribute definitions) after the last change, cached for read transactions
    /// and write batches.
    schema: RwLock<Schema>,
    rule_cache: rule_cache::RuleCache,
    /// The view that was opened last, and its group cache. Readers of the same view share the
    /// cache.
    group_cache: Mutex<(Weak<StateReadView>, Arc<GroupCache>)>,
    search_index: Arc<SearchIndex>,
    /// The objects whose deprovisioning status may have changed recently.
    touched: Arc<Touched>,
    /// The list of revoked certificates that the TLS listeners use, if one was registered.
    revoked: OnceLock<RevocationList>,
    /// Fingerprint of the cluster secret that single sign-on uses, after the last change.
    current_secret: watch::Sender<Option<[u8; 16]>>,
    is_drill: watch::Sender<bool>,
}

impl DirectoryStore {
    /// Opens the directory's state on disk, or creates an empty one. After a crash, the opened
    /// state is that of the last checkpoint.
    pub fn open(disk: Arc<dyn Disk>, options: StateStoreOptions) -> Result<Self, Fault> {
        let search_index =
            SearchIndex::new(options.cache_bytes.saturating_mul(SEARCH_INDEX_FACTOR));
        let store = StateStore::open(disk, TABLES, options)?;
        let view = store.view()?;
        let schema = RwLock::new(schema::read(&*view)?);
        let current_secret = current_secret(&*view)?;
        let is_drill = watch::Sender::new(is_drill(&*view)?);
        drop(view);
        Ok(Self {
            is_drill,
            store,
            schema,
            rule_cache: rule_cache::RuleCache::default(),
            group_cache: Mutex::default(),
            search_index: Arc::new(search_index),
            touched: Arc::default(),
            revoked: OnceLock::new(),
            current_secret: watch::Sender::new(current_secret),
        })
    }

    /// Opens a read transaction on the current state of the directory. The caller should drop it
    /// soon: the database cannot reuse old pages while a reader may need them.
    pub fn read(&self) -> Result<ReadView, Fault> {
        let view = self.store.view()?;
        let schema = schema::as_of(&*view, self.schema())?;
        let (cached_view, group_cache) = &mut *self.group_cache.lock();
        // A different view gets an empty group cache. The `Weak` does not keep the old transaction
        // open, but does keep its address from being reused, so comparing addresses is safe.
        if cached_view.as_ptr() != Arc::as_ptr(&view) {
            *cached_view = Arc::downgrade(&view);
            *group_cache = Arc::default();
        }
        Ok(ReadView {
            rows: view,
            schema,
            rule_cache: self.rule_cache.clone(),
            group_cache: Arc::clone(group_cache),
            search_index: Arc::clone(&self.search_index),
            touched: Arc::clone(&self.touched),
        })
    }

    /// Memory of the search index in bytes. It is 0 until a search needs it, and if it has outgrown
    /// its limit.
    #[must_use]
    pub fn search_index_bytes(&self) -> usize {
        self.search_index.bytes()
    }

    /// The current schema: built-in attributes and the attributes that admins have added.
    pub fn schema(&self) -> Schema {
        self.schema.read().clone()
    }

    /// Registers a list of revoked certificates for the TLS listeners. Each later revocation
    /// updates the list.
    pub fn register_revocations(&self, list: &RevocationList) -> Result<(), Fault> {
        let registered = self.revoked.get_or_init(|| list.clone());
        registered.set(revocation::all(&*self.store.view()?)?);
        Ok(())
    }

    /// Fingerprint of the cluster secret that single sign-on uses. The receiver is notified of
    /// every change.
    #[must_use]
    pub fn current_secret(&self) -> watch::Receiver<Option<[u8; 16]>> {
        self.current_secret.subscribe()
    }

    /// Whether the last restore was a drill: a test of a backup, in which the cluster opens no
    /// outgoing connections. A new server learns this with its first snapshot.
    #[must_use]
    pub fn is_drill(&self) -> watch::Receiver<bool> {
        self.is_drill.subscribe()
    }

    fn set_current_secret(&self, fingerprint: Option<[u8; 16]>) {
        self.current_secret.send_if_modified(|current| {
            let is_new = *current != fingerprint;
            *current = fingerprint;
            is_new
        });
    }

    /// Replaces the directory's state by a loaded snapshot. Open read transactions continue to read
    /// the old state.
    pub fn install(&self, loaded: SnapshotReadyToInstall) -> Result<StatePosition, Fault> {
        // Set the drill flag first, so that no reader sees the rows of a drill without it.
        self.is_drill
            .send_replace(is_drill(&self.store.view_of(&loaded)?)?);
        // The search index and `touched` describe the old state, so no reader may use them during
        // the switch. `reset` takes the oldest revision that they may serve: `None` and the highest
        // revision both disable them. Afterwards they serve readers from the new revision on.
        self.search_index.reset(None);
        self.touched.reset(Revision(u64::MAX));
        let position = self.store.install(loaded)?;
        let view = self.store.view()?;
        let revision = single_values::applied_revision(&view)?;
        self.search_index.reset(Some(revision));
        self.touched.reset(revision);
        *self.schema.write() = schema::read(&*view)?;
        self.set_current_secret(current_secret(&*view)?);
        if let Some(revoked) = self.revoked.get() {
            revoked.set(revocation::all(&*view)?);
        }
        Ok(position)
    }

    /// The revision of this state's last change, if a loaded snapshot should have that change in
    /// its history and does not.
    pub fn last_change_missing_in(
        &self,
        loaded: &SnapshotReadyToInstall,
    ) -> Result<Option<Revision>, Fault> {
        change::last_missing_in(&*self.store.view()?, &self.store.view_of(loaded)?)
    }

    /// The current feature level of the directory.
    pub fn level(&self) -> Result<FeatureLevel, Fault> {
        self.read()?.level()
    }

    /// The feature level of the directory that is in a snapshot.
    pub fn level_of(snapshot: &SnapshotReader) -> Result<FeatureLevel, Fault> {
        single_values::level(snapshot.rows())
    }

    /// The number of accounts and the number of groups in a snapshot.
    pub fn counts_of(snapshot: &SnapshotReader) -> Result<(u64, u64), Fault> {
        counts::accounts_and_groups(snapshot.rows())
    }

    /// Fingerprint of the cluster secret that single sign-on uses according to a snapshot.
    pub fn current_secret_of(snapshot: &SnapshotReader) -> Result<Option<[u8; 16]>, Fault> {
        current_secret(snapshot.rows())
    }

    /// The configuration of single sign-on, if it is among these rows of a snapshot.
    pub fn sso_in(
        chunk: &quorid_storage::SnapshotChunk,
    ) -> Result<Option<quorid_directory::SsoConfiguration>, Fault> {
        if chunk.table != sso::TABLE.number {
            return Ok(None);
        }
        chunk.values.first().map(|row| sso::decode(row)).transpose()
    }

    /// Starts a check of a snapshot. The check reads all rows of the snapshot and stores nothing.
    #[must_use]
    pub fn check_snapshot() -> SnapshotVerifier {
        SnapshotVerifier::new(TABLES)
    }

    /// Runs the function `work` in one write transaction on the directory's state. If `work` fails,
    /// nothing is stored. `work` must record the position in the Raft log with
    /// [`StateWriteBatch::applied`].
    pub fn write<T>(
        &self,
        work: impl FnOnce(&mut StateWriteBatch<'_, '_>) -> Result<T, Fault>,
    ) -> Result<T, Fault> {
        let (result, updates) = self.store.write(|rows| {
            let schema = schema::as_of(rows, self.schema())?;
            let mut batch = StateWriteBatch::begin(rows, schema, self.rule_cache.clone())?;
            let result = work(&mut batch)?;
            Ok((result, batch.finish(&self.search_index, &self.touched)?))
        })?;
        // The transaction has succeeded. In `updates`, `None` means that a value has not changed.
        if let Some(schema) = updates.schema {
            *self.schema.write() = schema;
        }
        if updates.current_secret.is_some() {
            self.set_current_secret(updates.current_secret);
        }
        if let (Some(all), Some(revoked)) = (updates.revoked, self.revoked.get()) {
            revoked.set(all);
        }
        Ok(result)
    }
}

fn current_secret(rows: &impl StateTableReader) -> Result<Option<[u8; 16]>, Fault> {
    let sso = sso::configuration(rows)?;
    Ok(sso.map(|sso| sso.secret))
}

fn is_drill(rows: &impl StateTableReader) -> Result<bool, Fault> {
    Ok(single_values::restores(rows)?
        .last()
        .is_some_and(|restore| restore.is_drill))
}

impl Deref for DirectoryStore {
    type Target = StateStore;

    fn deref(&self) -> &StateStore {
        &self.store
    }
}
