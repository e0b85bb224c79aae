//! Identity of this server: its cluster id and server id. The server gets them once and keeps them
//! on disk.
//!
//! To *enlist* a server is to give it these ids.

use std::{
    io,
    sync::{Arc, OnceLock},
};

use parking_lot::Mutex;
use quorid_storage::{
    DIRECTORY_FORMATS, Disk, Fault, IdentityFileClusterMember, IntoStorageFault as _,
    ServerIdentity, StoredStartRefusal,
};
use tokio::sync::watch;
use tracing::info;

use super::start_refusal::StartRefusal;
use crate::tasks::first_value;

/// A cluster that an initial server without data has found to exist already.
#[derive(Debug, Clone)]
pub(crate) struct FormedCluster {
    pub(crate) cluster_id: String,
    /// The id of the member that has this server's name.
    pub(crate) former_id: Option<u64>,
}

/// Reason why this server cannot join a cluster.
#[derive(Debug, thiserror::Error)]
pub(crate) enum EnlistError {
    #[error(
        "{name} already belongs to cluster {cluster_id} as server {server_id}; \
         try: move its data directory aside"
    )]
    AlreadyMember {
        name: String,
        cluster_id: String,
        server_id: u64,
    },
    #[error("{name} has lost its data and cannot rejoin as server {server_id}")]
    DataLost { name: String, server_id: u64 },
    #[error("cannot write the identity: {0}")]
    Write(io::Error),
}

/// The cluster id and server id of this server, in memory and on disk.
pub(crate) struct IdentityStore {
    name: String,
    disk: Arc<dyn Disk>,
    known: watch::Sender<Option<ServerIdentity>>,
    /// Set when this server, while it has no identity, finds that its cluster exists already.
    formed: OnceLock<FormedCluster>,
    /// Locked while this server's identity is changed.
    write_lock: Mutex<()>,
}

impl IdentityStore {
    /// `known` is the server identity that is on disk, if there is one.
    pub(crate) fn new(name: String, disk: Arc<dyn Disk>, known: Option<ServerIdentity>) -> Self {
        Self {
            name,
            disk,
            known: watch::Sender::new(known),
            formed: OnceLock::new(),
            write_lock: Mutex::new(()),
        }
    }

    /// The cluster id and server id of this server, or `None` if it belongs to no cluster yet.
    pub(crate) fn known(&self) -> watch::Ref<'_, Option<ServerIdentity>> {
        self.known.borrow()
    }

    /// Records that the cluster exists already. From now on, any leader may add this server, but
    /// not under its former id.
    pub(crate) fn note_formed(&self, cluster: FormedCluster) {
        self.formed.get_or_init(|| cluster);
    }

    /// The existing cluster that this server has found while it had no identity.
    pub(crate) fn formed(&self) -> Option<&FormedCluster> {
        self.formed.get()
    }

    pub(crate) fn has_found_formed(&self) -> bool {
        self.formed.get().is_some()
    }

    /// Waits until this server belongs to a cluster, and returns the server's identity.
    pub(crate) async fn enlisted(&self) -> ServerIdentity {
        first_value(self.known.subscribe()).await
    }

    /// Makes this server a permanent member of a cluster. Repeating the call with the same ids
    /// succeeds, so that a request can be retried.
    pub(crate) fn enlist(&self, cluster_id: &str, server_id: u64) -> Result<(), EnlistError> {
        let _guard = self.write_lock.lock();
        if let Some(known) = self.known.borrow().as_ref() {
            if known.cluster_id == cluster_id && known.server_id == server_id {
                return Ok(());
            }
            return Err(EnlistError::AlreadyMember {
                name: known.name.clone(),
                cluster_id: known.cluster_id.clone(),
                server_id: known.server_id,
            });
        }
        // Under its former id, an empty server could undo votes and changes that it acknowledged.
        if let Some(formed) = self.formed.get()
            && formed.cluster_id == cluster_id
            && formed.former_id == Some(server_id)
        {
            return Err(EnlistError::DataLost {
                name: self.name.clone(),
                server_id,
            });
        }
        let identity = ServerIdentity {
            format_version: DIRECTORY_FORMATS.newest,
            cluster_id: cluster_id.to_owned(),
            server_id,
            name: self.name.clone(),
            ..ServerIdentity::default()
        };
        self.disk
            .save_identity(&identity)
            .map_err(EnlistError::Write)?;
        info!(
            event = "enlisted",
            cluster_id, server_id, "joined the cluster as server {server_id}"
        );
        self.known.send_replace(Some(identity));
        Ok(())
    }

    /// Records a start of this server on disk, and returns the number of starts. `mark` is the
    /// random number that identifies this start. The marks of recent starts are kept, the newest
    /// first, to tell copies of the data directory apart.
    pub(crate) fn begin(&self, mark: u64) -> Result<u64, Fault> {
        let mut starts = 0;
        self.change(|identity| {
            identity.starts += 1;
            starts = identity.starts;
            // The oldest mark moves to the front, and is overwritten there.
            identity.marks.rotate_right(1);
            identity.marks[0] = mark;
        })?;
        Ok(starts)
    }

    /// Stores the members of the cluster in the identity file, with the log index of the last
    /// membership that included this server. Also records that this server's Raft log exists.
    pub(crate) fn note_members(
        &self,
        member_as_of: Option<u64>,
        members: Vec<IdentityFileClusterMember>,
    ) -> Result<(), Fault> {
        self.change(|identity| {
            identity.formed = true;
            identity.member_as_of = member_as_of;
            identity.members = members;
        })
    }

    /// Stores that this start begins to apply the log after this checkpoint. Returns how many
    /// starts before it did the same.
    pub(crate) fn note_replay(&self, checkpoint: u64) -> Result<u32, Fault> {
        let mut earlier = 0;
        self.change(|identity| {
            if identity.replay_checkpoint == checkpoint {
                earlier = identity.replay_attempts;
            }
            identity.replay_checkpoint = checkpoint;
            identity.replay_attempts = earlier.saturating_add(1);
        })?;
        Ok(earlier)
    }

    /// Stores why this server stops being a member, so that it does not start again.
    /// [`StartRefusal::check_identity`] reads it back. Reasons other than these three are not
    /// stored.
    pub(crate) fn note_end(&self, why: &StartRefusal) -> Result<(), Fault> {
        self.change(|identity| {
            if let StartRefusal::DataLost { what, .. } = why {
                identity.start_refusal = Some(StoredStartRefusal::Outdated(what.clone()));
            } else if let StartRefusal::Diverged { what } = why {
                identity.start_refusal = Some(StoredStartRefusal::Diverged(what.clone()));
            } else if let StartRefusal::Removed { .. } = why {
                identity.removed = true;
            }
        })
    }

    /// Changes this server's identity on disk. Does nothing if the server belongs to no cluster.
    fn change(&self, change: impl FnOnce(&mut ServerIdentity)) -> Result<(), Fault> {
        let _guard = self.write_lock.lock();
        let known = self.known.borrow().clone();
        let Some(known) = known else {
            return Ok(());
        };
        let mut changed = known.clone();
        change(&mut changed);
        if changed != known {
            // If another directory has replaced this server's data directory, the changed identity
            // is not written to that directory.
            let in_place = self.disk.check_not_replaced();
            in_place.or_fault("looking for the data directory")?;
            let saved = self.disk.save_identity(&changed);
            saved.or_fault("writing the server's identity")?;
            self.known.send_replace(Some(changed));
        }
        Ok(())
    }
}
