//! Deliberate bugs in the storage. The simulation switches them on to test that its checks find
//! them.
//!
//! They exist only with the feature `planted-bugs`, which no release build has. Without it, the
//! compiler removes their code.

/// A deliberate bug in the storage that the simulation must find.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[doc(hidden)]
#[allow(unreachable_pub, reason = "public with the feature only")]
pub enum PlantedStorageBug {
    /// Deliberate bug: snapshots omit the last table that has rows.
    SnapshotForgetsATable,
    /// Deliberate bug: a received snapshot replaces the state before it is on disk.
    SnapshotSwapNotSynced,
    /// Deliberate bug: readers see only committed batches, although later batches were already
    /// acknowledged to clients.
    ReadUnsettled,
    /// Deliberate bug: checksums of the state are not verified when it is read.
    ChecksumNotCompared,
    /// Deliberate bug: writes to the state do not wait for a checkpoint that is not on disk yet.
    WriteOvertakesCheckpoint,
    /// Deliberate bug: the log is opened with what a failed sync has left in the page cache.
    PageCacheTrusted,
    /// Deliberate bug: the end of the log is not compared with its sync mark.
    SyncMarkIgnored,
    /// Deliberate bug: only `redb` orders the state's first block after the blocks it refers to.
    HeadOvertakesBlocks,
    /// Deliberate bug: the identity and the cluster secrets are replaced by unsynced files.
    RenamedBeforeSync,
}

#[cfg(feature = "planted-bugs")]
static PLANTED: std::sync::OnceLock<PlantedStorageBug> = std::sync::OnceLock::new();

/// Activates a deliberate bug until the process ends. Only the first call has an effect.
#[cfg(feature = "planted-bugs")]
#[doc(hidden)]
pub fn plant(bug: PlantedStorageBug) {
    PLANTED.get_or_init(|| bug);
}

/// Whether the deliberate bug is active.
#[cfg(feature = "planted-bugs")]
pub(crate) fn is_planted(bug: PlantedStorageBug) -> bool {
    PLANTED.get() == Some(&bug)
}

/// Always false, because the program was built without deliberate bugs.
#[cfg(not(feature = "planted-bugs"))]
pub(crate) const fn is_planted(_: PlantedStorageBug) -> bool {
    false
}
