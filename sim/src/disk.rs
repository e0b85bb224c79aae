//! Simulated disk of a server. It keeps the synced content and the unsynced writes apart, and
//! decides at a power cut which of the unsynced writes survive.

mod log;
mod state;

use std::{
    collections::BTreeMap,
    io,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

use quorid_storage::{
    DAMAGED_STATE, DIFFERING_STATE, Disk, DurableRaftLog, LogOptions, RandomAccessStateFile,
    ServerIdentity,
};

use self::{
    log::{OpenSimRaftLog, SimRaftLog},
    state::{OpenSimStateFile, SimDiskFile},
};
pub(crate) use self::{
    log::{SimRaftLogContent, SimRaftLogWrite},
    state::SECTOR_BYTES,
};
use quorid_history::chance::SeededRandomGenerator;

use crate::{mutant::SimInjectedBug, observer::SimulationRunRecorder, trace::note};

/// Normal duration of a flush of the simulated Raft log in ms: minimum and maximum.
pub(crate) const USUAL_FLUSH_MS: (u64, u64) = (1, 4);

/// Free space in bytes that a simulated disk reports when it is nearly full (below the reserve that
/// a server keeps), and normally (above that reserve).
const LOW_BYTES: u64 = 32 << 20;
const FREE_BYTES: u64 = 1 << 40;

/// A simulated disk. Clones share the same content, which outlives the server process.
#[derive(Clone)]
pub(crate) struct SimDisk(Arc<Mutex<SimDiskState>>);

struct SimDiskState {
    server: String,
    chance: SeededRandomGenerator,
    observer: SimulationRunRecorder,
    /// Number of the current power-on period of the simulated disk, or 0 while the power is off. A
    /// file handle from an earlier period returns errors.
    power: u64,
    powered: u64,
    /// Number of disk operations until a power cut interrupts the next one. `None` if no power cut
    /// is scheduled.
    power_cut_in: Option<u64>,
    /// If true, the next flush of the simulated Raft log fails.
    sync_fails: bool,
    /// True after the server received an error from a disk sync.
    sync_failed: bool,
    /// If true, flushes of the simulated Raft log do not finish.
    stalled: bool,
    /// If true, writes to the simulated disk fail because it is full.
    full: bool,
    /// If true, the simulated disk reports less free space than the servers' reserve.
    low: bool,
    /// True after the server received an error because its disk is full.
    found_full: bool,
    /// True if the state's files on the simulated disk had flipped bits when the server started, or
    /// got them since.
    decayed: bool,
    flush_ms: (u64, u64),
    stored: SimDiskContent,
    /// Original content of the server's simulated disk, kept while an empty disk replaces it.
    own_content: Option<SimDiskContent>,
    /// Copy of the disk's content at its first power cut after the cluster had formed. It later
    /// simulates a restore from an outdated backup.
    copy: Option<SimDiskContent>,
    cuts: SimDiskDataLossCounts,
}

/// Content of a simulated disk: the server's identity, the cluster secrets, the Raft log, and the
/// files of the state.
#[derive(Default)]
pub(crate) struct SimDiskContent {
    identity: Option<ServerIdentity>,
    cluster_secrets: Vec<[u8; 32]>,
    log: SimRaftLog,
    names: BTreeMap<String, u64>,
    files: BTreeMap<u64, SimDiskFile>,
    /// Removed file names, each with the id of the file, whose removal is not synced yet. A power
    /// cut may restore them.
    removed: Vec<(String, u64)>,
    /// Renamed files whose new names are not synced yet.
    renamed: Vec<SimUnsyncedFileRename>,
    next_file: u64,
}

impl SimDiskContent {
    /// Copies the durable content of the simulated disk, without unsynced writes.
    fn copy(&self) -> Self {
        Self {
            identity: self.identity.clone(),
            cluster_secrets: self.cluster_secrets.clone(),
            log: self.log.copy(),
            names: self.names.clone(),
            files: self.files.clone(),
            next_file: self.next_file,
            ..Self::default()
        }
    }
}

/// A renamed file. A power cut may undo the renaming until it is synced.
struct SimUnsyncedFileRename {
    from: String,
    to: String,
    file: u64,
    /// Id of the file that had the new name before the renaming, if there was one.
    replaced: Option<u64>,
}

/// Counters of the data that a simulated disk has lost by power cuts and failed syncs so far.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct SimDiskDataLossCounts {
    /// Number of power cuts that interrupted a disk operation.
    pub(crate) in_operation: u64,
    /// Number of writes to the state file that were lost completely.
    pub(crate) writes_lost: u64,
    /// Number of writes to the state file that were lost in part.
    pub(crate) writes_torn: u64,
    /// Number of Raft log records that power cuts have lost.
    pub(crate) log_lost: u64,
    /// Number of times that a sync of the Raft log failed.
    pub(crate) syncs_failed: u64,
    /// Number of files that replaced another file by renaming. Each is an installed snapshot.
    pub(crate) renamed: u64,
}

impl SimDisk {
    pub(crate) fn new(
        server: &str,
        chance: SeededRandomGenerator,
        observer: SimulationRunRecorder,
    ) -> Self {
        Self(Arc::new(Mutex::new(SimDiskState {
            server: server.to_owned(),
            chance,
            observer,
            power: 0,
            powered: 0,
            power_cut_in: None,
            sync_fails: false,
            sync_failed: false,
            stalled: false,
            full: false,
            low: false,
            found_full: false,
            decayed: false,
            flush_ms: USUAL_FLUSH_MS,
            stored: SimDiskContent::default(),
            own_content: None,
            copy: None,
            cuts: SimDiskDataLossCounts::default(),
        })))
    }

    /// Turns the power of the simulated disk on, and returns the disk for a new server process.
    pub(crate) fn power_on(&self) -> PoweredOnSimDisk {
        let mut platter = self.lock();
        platter.powered += 1;
        platter.power = platter.powered;
        platter.power_cut_in = None;
        platter.sync_fails = false;
        platter.sync_failed = false;
        platter.found_full = false;
        platter.decayed = !platter.stored.files.values().all(SimDiskFile::is_whole);
        PoweredOnSimDisk {
            disk: self.clone(),
            power: platter.power,
        }
    }

    /// Cuts the power of the simulated disk. Unsynced writes may be lost.
    pub(crate) fn power_off(&self) {
        let mut platter = self.lock();
        let waiting = platter.cut();
        let identity = platter.stored.identity.as_ref();
        if platter.copy.is_none() && identity.is_some_and(|identity| identity.formed) {
            platter.copy = Some(platter.stored.copy());
        }
        drop(platter);
        drop(waiting);
    }

    /// Replaces the disk's content by the old copy, while the power is off. Returns false if there
    /// is no copy.
    pub(crate) fn replace_by_copy(&self) -> bool {
        let mut platter = self.lock();
        let Some(copy) = platter.copy.take() else {
            return false;
        };
        let own = std::mem::replace(&mut platter.stored, copy);
        platter.own_content.get_or_insert(own);
        true
    }

    /// Copies the disk's content, while the power is off.
    pub(crate) fn snapshot(&self) -> SimDiskContent {
        self.lock().stored.copy()
    }

    /// Goes back to a snapshot, while the power is off.
    pub(crate) fn revert(&self, snapshot: SimDiskContent) {
        self.lock().stored = snapshot;
    }

    /// Returns whether there is an old copy of the disk's content.
    pub(crate) fn has_copy(&self) -> bool {
        self.lock().copy.is_some()
    }

    /// Schedules a power cut that interrupts a disk operation, after `operations` more have
    /// finished.
    pub(crate) fn schedule_power_cut(&self, operations: u64) {
        self.lock().power_cut_in = Some(operations);
    }

    /// Returns the names of all files that contain the server's state.
    pub(crate) fn names(&self) -> Vec<String> {
        self.lock().stored.names.keys().cloned().collect()
    }

    /// Makes the next flush of the Raft log fail. Its data may be lost, and the disk then returns
    /// an error for every operation.
    pub(crate) fn fail_next_sync(&self) {
        self.lock().sync_fails = true;
    }

    /// Returns whether the server received an error from a disk sync.
    pub(crate) fn sync_failed(&self) -> bool {
        self.lock().sync_failed
    }

    /// Stops or resumes all flushes of the Raft log.
    pub(crate) fn set_stalled(&self, stalled: bool) {
        self.lock().stalled = stalled;
    }

    /// Makes every write fail because the simulated disk is full, or ends that state.
    pub(crate) fn set_full(&self, full: bool) {
        self.lock().full = full;
    }

    /// Lets the simulated disk report little free space, or enough again. Writes succeed in both
    /// cases.
    pub(crate) fn set_low(&self, low: bool) {
        self.lock().low = low;
    }

    /// Returns whether the server may end because of its disk: the power is off, the disk was full
    /// or damaged, or another disk is attached.
    pub(crate) fn gave_reason_to_end(&self) -> bool {
        let platter = self.lock();
        platter.power == 0 || platter.found_full || platter.decayed || platter.own_content.is_some()
    }

    /// Flips random bits in the files of the server's state.
    pub(crate) fn flip_bits(&self, bits: u64) {
        let mut platter = self.lock();
        let SimDiskState {
            chance,
            stored,
            decayed,
            ..
        } = &mut *platter;
        for image in stored.files.values_mut().filter(|image| image.len() > 0) {
            for _ in 0..bits {
                let at = chance.in_range(0..=image.len() - 1);
                let bit = chance.in_range(0..=7);
                if let (Ok(at), Ok(bit)) = (usize::try_from(at), u8::try_from(bit)) {
                    image.flip(at, bit);
                    *decayed = true;
                }
            }
        }
    }

    /// Restores the flipped bits in the files of the server's state. Bytes that the server has
    /// written since then are correct already.
    pub(crate) fn mend_bits(&self) {
        for image in self.lock().stored.files.values_mut() {
            image.mend();
        }
    }

    /// Replaces the server's disk by an empty one, while the power is off. The content of its own
    /// disk is kept for later.
    pub(crate) fn replace_by_empty(&self) {
        let mut platter = self.lock();
        let own = std::mem::take(&mut platter.stored);
        platter.own_content.get_or_insert(own);
    }

    /// Attaches the server's own disk again, while the power is off. Returns whether the server
    /// wrote votes or log entries to the empty disk.
    pub(crate) fn put_back(&self) -> bool {
        let mut platter = self.lock();
        let Some(own) = platter.own_content.take() else {
            return false;
        };
        let other = std::mem::replace(&mut platter.stored, own);
        !other.log.is_blank()
    }

    pub(crate) fn is_on(&self) -> bool {
        self.lock().power != 0
    }

    pub(crate) fn set_flush_ms(&self, flush_ms: (u64, u64)) {
        self.lock().flush_ms = flush_ms;
    }

    pub(crate) fn cuts(&self) -> SimDiskDataLossCounts {
        self.lock().cuts
    }

    fn lock(&self) -> MutexGuard<'_, SimDiskState> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl SimDiskState {
    /// Counts a disk operation. Returns an error if the power is off, or if the scheduled power cut
    /// happens now.
    fn operate(&mut self, power: u64) -> io::Result<()> {
        self.check(power)?;
        match &mut self.power_cut_in {
            Some(0) => {
                self.cuts.in_operation += 1;
                // The callbacks are dropped without a call, because a server without power never
                // learns the result of a flush.
                drop(self.cut());
                Err(no_power())
            }
            Some(left) => {
                *left -= 1;
                Ok(())
            }
            None => Ok(()),
        }
    }

    /// Returns an error if the simulated disk is full.
    fn take_space(&mut self) -> io::Result<()> {
        if !self.full {
            return Ok(());
        }
        self.found_full = true;
        Err(io::Error::from(io::ErrorKind::StorageFull))
    }

    fn check(&self, power: u64) -> io::Result<()> {
        if self.power == power {
            Ok(())
        } else {
            Err(no_power())
        }
    }

    /// Makes a disk sync fail. Returns the callbacks that must report the error. There are none if
    /// the sync only covered the commit position.
    fn fail_sync(&mut self) -> Vec<quorid_storage::RaftLogFlushCallback> {
        let waiting = self.cut();
        self.cuts.syncs_failed += 1;
        self.sync_failed = !waiting.is_empty();
        waiting
    }

    /// Makes removals and renamings of files on the simulated disk durable.
    fn sync_names(&mut self) {
        self.stored.removed.clear();
        if !SimInjectedBug::SnapshotNameNotSynced.is_planted() {
            self.stored.renamed.clear();
        }
    }

    /// Cuts the power of the simulated disk, and decides which unsynced writes survive. Returns the
    /// callbacks of unfinished flushes.
    fn cut(&mut self) -> Vec<quorid_storage::RaftLogFlushCallback> {
        if self.power == 0 {
            return Vec::new();
        }
        self.power = 0;
        self.power_cut_in = None;
        self.sync_fails = false;
        let stored = &mut self.stored;
        while let Some(renamed) = stored.renamed.pop() {
            // Renamings reach the disk in order, so they are undone from the last one backwards.
            if self.chance.percent(50) {
                stored.renamed.clear();
                break;
            }
            stored.names.insert(renamed.from, renamed.file);
            match renamed.replaced {
                Some(file) => stored.names.insert(renamed.to, file),
                None => stored.names.remove(&renamed.to),
            };
        }
        for (name, file) in stored.removed.drain(..) {
            if !stored.names.contains_key(&name) && self.chance.percent(50) {
                stored.names.insert(name, file);
            }
        }
        let kept: Vec<u64> = stored.names.values().copied().collect();
        stored.files.retain(|file, _| kept.contains(file));
        let before = self.cuts;
        for file in stored.files.values_mut() {
            let (lost, torn) = file.cut(&mut self.chance);
            self.cuts.writes_lost += lost;
            self.cuts.writes_torn += torn;
        }
        let (log_lost, waiting) = stored.log.cut(&mut self.chance);
        self.cuts.log_lost += log_lost;
        note!(
            "{} loses power: state: {} writes lost and {} torn; log: {log_lost} records lost",
            self.server,
            self.cuts.writes_lost - before.writes_lost,
            self.cuts.writes_torn - before.writes_torn,
        );
        waiting
    }
}

fn no_power() -> io::Error {
    io::Error::other("the simulated disk has no power")
}

/// The simulated disk as one server process sees it, from power-on to power-off.
pub(crate) struct PoweredOnSimDisk {
    disk: SimDisk,
    power: u64,
}

impl PoweredOnSimDisk {
    fn platter(&self) -> io::Result<MutexGuard<'_, SimDiskState>> {
        let platter = self.disk.lock();
        platter.check(self.power)?;
        Ok(platter)
    }
}

impl Disk for PoweredOnSimDisk {
    fn open_log(&self, _: &LogOptions) -> io::Result<Arc<dyn DurableRaftLog>> {
        let platter = self.platter()?;
        platter
            .stored
            .log
            .opened(&platter.server, &platter.observer);
        drop(platter);
        Ok(Arc::new(OpenSimRaftLog::open(
            self.disk.clone(),
            self.power,
        )))
    }

    fn open_state(&self, name: &str, empty: bool) -> io::Result<Box<dyn RandomAccessStateFile>> {
        let mut platter = self.platter()?;
        platter.sync_names();
        let next = platter.stored.next_file;
        let file = *platter.stored.names.entry(name.to_owned()).or_insert(next);
        if file == next {
            platter.stored.next_file += 1;
        }
        let image = platter.stored.files.entry(file).or_default();
        if empty {
            *image = SimDiskFile::default();
        }
        Ok(Box::new(OpenSimStateFile::new(
            self.disk.clone(),
            self.power,
            file,
        )))
    }

    fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        let mut platter = self.platter()?;
        platter.operate(self.power)?;
        if [DAMAGED_STATE, DIFFERING_STATE].contains(&to) && !platter.decayed {
            platter.observer.saw_violation(format!(
                "{} treated its state as damaged, although no bit of it had flipped",
                platter.server
            ));
        }
        let file = platter.stored.names.remove(from);
        let file = file.ok_or_else(|| io::Error::from(io::ErrorKind::NotFound))?;
        let replaced = platter.stored.names.insert(to.to_owned(), file);
        platter.stored.renamed.push(SimUnsyncedFileRename {
            from: from.to_owned(),
            to: to.to_owned(),
            file,
            replaced,
        });
        // Renaming a file counts as two disk operations. The second one is the sync of the folder.
        platter.operate(self.power)?;
        platter.sync_names();
        platter.cuts.renamed += 1;
        Ok(())
    }

    fn remove(&self, name: &str) -> io::Result<()> {
        let mut platter = self.platter()?;
        if let Some(file) = platter.stored.names.remove(name) {
            platter.stored.removed.push((name.to_owned(), file));
        }
        Ok(())
    }

    fn remove_all(&self, beginning: &str) -> io::Result<()> {
        let names: Vec<String> = self.platter()?.stored.names.keys().cloned().collect();
        for name in names.iter().filter(|name| name.starts_with(beginning)) {
            self.remove(name)?;
        }
        Ok(())
    }

    fn identity(&self) -> io::Result<Option<ServerIdentity>> {
        Ok(self.platter()?.stored.identity.clone())
    }

    fn save_identity(&self, identity: &ServerIdentity) -> io::Result<()> {
        let mut platter = self.platter()?;
        platter.operate(self.power)?;
        platter.stored.identity = Some(identity.clone());
        platter.sync_names();
        Ok(())
    }

    fn cluster_secrets(&self) -> io::Result<Vec<[u8; 32]>> {
        Ok(self.platter()?.stored.cluster_secrets.clone())
    }

    fn save_cluster_secrets(&self, secrets: &[[u8; 32]]) -> io::Result<()> {
        let mut platter = self.platter()?;
        platter.operate(self.power)?;
        platter.stored.cluster_secrets = secrets.to_vec();
        platter.sync_names();
        Ok(())
    }

    fn state_bytes(&self) -> u64 {
        self.platter().map_or(0, |platter| {
            platter.stored.files.values().map(SimDiskFile::len).sum()
        })
    }

    fn free_bytes(&self) -> io::Result<u64> {
        let platter = self.platter()?;
        Ok(match (platter.full, platter.low) {
            (true, _) => 0,
            (false, true) => LOW_BYTES,
            (false, false) => FREE_BYTES,
        })
    }

    fn check_not_replaced(&self) -> io::Result<()> {
        Ok(())
    }
}
