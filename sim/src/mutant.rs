//! Bugs that the simulation can plant, to test that its checks find them.

use std::sync::OnceLock;

use quorid_directory::PlantedBug;
use quorid_storage::PlantedStorageBug;

use crate::settings::SimulationSettings;

/// A bug that a simulation run can contain on purpose: in the simulated disks, the test clients or
/// the servers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum SimInjectedBug {
    /// Deliberate bug: the Raft log acknowledges entries before they are synced
    AckBeforeSync,
    /// Deliberate bug: the Raft log loses votes at a power cut
    VoteNotSaved,
    /// Deliberate bug: a disk sync of the server's state does nothing
    StateNotSynced,
    /// Deliberate bug: the Raft log sometimes loses a synced entry at a power cut
    FlushedEntryLost,
    /// Deliberate bug: the renaming of an installed snapshot is not synced, so a power cut may undo
    /// it
    SnapshotNameNotSynced,
    /// Deliberate bug: truncated entries of the Raft log return after a power cut, and replace
    /// newer ones
    TruncationNotSaved,
    /// Deliberate bug: test clients use stale reads where they should use linearizable ones
    StaleAnswer,
    /// Deliberate bug: test clients retry a request with a new request id
    RequestIdForgotten,
    /// Deliberate bug: the clocks drift by more than read leases allow
    DriftBeyondMargin,
    // The remaining bugs are described at `PlantedBug` and `PlantedStorageBug`.
    RenameSkipsUniqueness,
    NameNotNormalised,
    UuidChanges,
    RequestActsAgain,
    SnapshotForgetsRequests,
    SnapshotSwapNotSynced,
    ReadSkipsBarrier,
    LeaderNotAsked,
    VoteHeldForGood,
    LeaseEndsWithoutDeath,
    CommandAppliedTwice,
    NumberGivenTwice,
    EditSkippedByFollower,
    DisabledLogsIn,
    CodeRedeemedAgain,
    AppLoginUnchecked,
    CodeAcceptedTwice,
    AssertionAcceptedTwice,
    SecretSkipsBarrier,
    FieldIgnored,
    RightOutlives,
    TombstoneFreesName,
    RoomIgnored,
    ChangeMissing,
    ChangeTwice,
    CursorSkipsBatch,
    AppLoginUnrecorded,
    ReadUnsettled,
    ChecksumNotCompared,
    SumNotCompared,
    OldCopyAdmitted,
    JointConsensusLeft,
    RemovedServerContinues,
    SuspensionForgotten,
    SuspendedMembershipCounts,
    LateRequestStays,
    RequestUnannounced,
    WebhookLost,
    LeaseIgnoresFloor,
    HoldersNotAwaited,
    RetrySkipsHolders,
    EarlierLeasesIgnored,
    RefusalIsLocal,
    ArchiveTrustsRevisions,
    RestoreTrustsDates,
    ScheduleTrustsDates,
    WriteOvertakesCheckpoint,
    PageCacheTrusted,
    SyncMarkIgnored,
    HeadOvertakesBlocks,
    RenamedBeforeSync,
}

/// Bugs that can also be planted when only the storage of one server is simulated.
pub(crate) const OF_STORAGE: [SimInjectedBug; 12] = [
    SimInjectedBug::AckBeforeSync,
    SimInjectedBug::VoteNotSaved,
    SimInjectedBug::StateNotSynced,
    SimInjectedBug::SnapshotNameNotSynced,
    SimInjectedBug::SnapshotSwapNotSynced,
    SimInjectedBug::FlushedEntryLost,
    SimInjectedBug::SuspendedMembershipCounts,
    SimInjectedBug::WriteOvertakesCheckpoint,
    SimInjectedBug::PageCacheTrusted,
    SimInjectedBug::SyncMarkIgnored,
    SimInjectedBug::HeadOvertakesBlocks,
    SimInjectedBug::RenamedBeforeSync,
];

/// Bugs that only the scenario for backups can find.
pub(crate) const OF_BACKUPS: [SimInjectedBug; 3] = [
    SimInjectedBug::ArchiveTrustsRevisions,
    SimInjectedBug::RestoreTrustsDates,
    SimInjectedBug::ScheduleTrustsDates,
];

static MUTANT: OnceLock<Option<SimInjectedBug>> = OnceLock::new();

/// Chooses the bug that this process plants. Only the first call has an effect.
pub(crate) fn plant(mutant: Option<SimInjectedBug>) {
    let planted = *MUTANT.get_or_init(|| mutant);
    if let Some(bug) = planted.and_then(SimInjectedBug::of_the_servers) {
        quorid_directory::plant(bug);
    }
    if let Some(bug) = planted.and_then(SimInjectedBug::of_the_storage) {
        quorid_storage::plant(bug);
    }
}

impl SimInjectedBug {
    /// Returns whether this bug is planted in the running simulation.
    pub(crate) fn is_planted(self) -> bool {
        MUTANT.get() == Some(&Some(self))
    }

    /// Whether a run with these settings uses the feature that has this bug.
    #[expect(
        clippy::wildcard_enum_match_arm,
        reason = "trying every seed is only slower"
    )]
    pub(crate) fn applies_to(self, settings: &SimulationSettings) -> bool {
        match self {
            Self::DriftBeyondMargin
            | Self::LeaseIgnoresFloor
            | Self::HoldersNotAwaited
            | Self::RetrySkipsHolders
            | Self::EarlierLeasesIgnored
            | Self::RefusalIsLocal => settings.has_read_leases(),
            Self::LateRequestStays | Self::RequestUnannounced | Self::WebhookLost => {
                settings.has_deliveries()
            }
            Self::JointConsensusLeft | Self::RemovedServerContinues | Self::SuspensionForgotten => {
                !settings.spares().is_empty()
            }
            Self::FieldIgnored => !settings.older.is_empty(),
            Self::RightOutlives => settings.closed,
            _ => true,
        }
    }

    fn of_the_servers(self) -> Option<PlantedBug> {
        match self {
            Self::AckBeforeSync
            | Self::VoteNotSaved
            | Self::StateNotSynced
            | Self::FlushedEntryLost
            | Self::SnapshotNameNotSynced
            | Self::TruncationNotSaved
            | Self::StaleAnswer
            | Self::RequestIdForgotten
            | Self::DriftBeyondMargin
            | Self::SnapshotForgetsRequests
            | Self::SnapshotSwapNotSynced
            | Self::ChecksumNotCompared
            | Self::WriteOvertakesCheckpoint
            | Self::PageCacheTrusted
            | Self::SyncMarkIgnored
            | Self::HeadOvertakesBlocks
            | Self::RenamedBeforeSync
            | Self::ReadUnsettled => None,
            Self::RenameSkipsUniqueness => Some(PlantedBug::RenameSkipsUniqueness),
            Self::NameNotNormalised => Some(PlantedBug::NameNotNormalised),
            Self::UuidChanges => Some(PlantedBug::UuidChanges),
            Self::RequestActsAgain => Some(PlantedBug::RequestActsAgain),
            Self::ReadSkipsBarrier => Some(PlantedBug::ReadSkipsBarrier),
            Self::LeaderNotAsked => Some(PlantedBug::LeaderNotAsked),
            Self::VoteHeldForGood => Some(PlantedBug::VoteHeldForGood),
            Self::LeaseEndsWithoutDeath => Some(PlantedBug::LeaseEndsWithoutDeath),
            Self::CommandAppliedTwice => Some(PlantedBug::CommandAppliedTwice),
            Self::NumberGivenTwice => Some(PlantedBug::NumberGivenTwice),
            Self::EditSkippedByFollower => Some(PlantedBug::EditSkippedByFollower),
            Self::DisabledLogsIn => Some(PlantedBug::DisabledLogsIn),
            Self::CodeRedeemedAgain => Some(PlantedBug::CodeRedeemedAgain),
            Self::AppLoginUnchecked => Some(PlantedBug::AppLoginUnchecked),
            Self::CodeAcceptedTwice => Some(PlantedBug::CodeAcceptedTwice),
            Self::AssertionAcceptedTwice => Some(PlantedBug::AssertionAcceptedTwice),
            Self::SecretSkipsBarrier => Some(PlantedBug::SecretSkipsBarrier),
            Self::FieldIgnored => Some(PlantedBug::FieldIgnored),
            Self::RightOutlives => Some(PlantedBug::RightOutlives),
            Self::TombstoneFreesName => Some(PlantedBug::TombstoneFreesName),
            Self::RoomIgnored => Some(PlantedBug::RoomIgnored),
            Self::ChangeMissing => Some(PlantedBug::ChangeMissing),
            Self::ChangeTwice => Some(PlantedBug::ChangeTwice),
            Self::CursorSkipsBatch => Some(PlantedBug::CursorSkipsBatch),
            Self::AppLoginUnrecorded => Some(PlantedBug::AppLoginUnrecorded),
            Self::SumNotCompared => Some(PlantedBug::SumNotCompared),
            Self::OldCopyAdmitted => Some(PlantedBug::OldCopyAdmitted),
            Self::JointConsensusLeft => Some(PlantedBug::JointConsensusLeft),
            Self::RemovedServerContinues => Some(PlantedBug::RemovedServerContinues),
            Self::SuspensionForgotten => Some(PlantedBug::SuspensionForgotten),
            Self::SuspendedMembershipCounts => Some(PlantedBug::SuspendedMembershipCounts),
            Self::LateRequestStays => Some(PlantedBug::LateRequestStays),
            Self::RequestUnannounced => Some(PlantedBug::RequestUnannounced),
            Self::WebhookLost => Some(PlantedBug::WebhookLost),
            Self::LeaseIgnoresFloor => Some(PlantedBug::LeaseIgnoresFloor),
            Self::HoldersNotAwaited => Some(PlantedBug::HoldersNotAwaited),
            Self::RetrySkipsHolders => Some(PlantedBug::RetrySkipsHolders),
            Self::EarlierLeasesIgnored => Some(PlantedBug::EarlierLeasesIgnored),
            Self::RefusalIsLocal => Some(PlantedBug::RefusalIsLocal),
            Self::ArchiveTrustsRevisions => Some(PlantedBug::ArchiveTrustsRevisions),
            Self::RestoreTrustsDates => Some(PlantedBug::RestoreTrustsDates),
            Self::ScheduleTrustsDates => Some(PlantedBug::ScheduleTrustsDates),
        }
    }

    fn of_the_storage(self) -> Option<PlantedStorageBug> {
        match self {
            // With this bug, a snapshot lacks its last non-empty table.
            Self::SnapshotForgetsRequests => Some(PlantedStorageBug::SnapshotForgetsATable),
            Self::SnapshotSwapNotSynced => Some(PlantedStorageBug::SnapshotSwapNotSynced),
            Self::ReadUnsettled => Some(PlantedStorageBug::ReadUnsettled),
            Self::ChecksumNotCompared => Some(PlantedStorageBug::ChecksumNotCompared),
            Self::WriteOvertakesCheckpoint => Some(PlantedStorageBug::WriteOvertakesCheckpoint),
            Self::PageCacheTrusted => Some(PlantedStorageBug::PageCacheTrusted),
            Self::SyncMarkIgnored => Some(PlantedStorageBug::SyncMarkIgnored),
            Self::HeadOvertakesBlocks => Some(PlantedStorageBug::HeadOvertakesBlocks),
            Self::RenamedBeforeSync => Some(PlantedStorageBug::RenamedBeforeSync),
            Self::AckBeforeSync
            | Self::VoteNotSaved
            | Self::StateNotSynced
            | Self::FlushedEntryLost
            | Self::SnapshotNameNotSynced
            | Self::TruncationNotSaved
            | Self::StaleAnswer
            | Self::RequestIdForgotten
            | Self::DriftBeyondMargin
            | Self::RenameSkipsUniqueness
            | Self::NameNotNormalised
            | Self::UuidChanges
            | Self::RequestActsAgain
            | Self::ReadSkipsBarrier
            | Self::LeaderNotAsked
            | Self::VoteHeldForGood
            | Self::LeaseEndsWithoutDeath
            | Self::CommandAppliedTwice
            | Self::NumberGivenTwice
            | Self::EditSkippedByFollower
            | Self::DisabledLogsIn
            | Self::CodeRedeemedAgain
            | Self::AppLoginUnchecked
            | Self::CodeAcceptedTwice
            | Self::AssertionAcceptedTwice
            | Self::SecretSkipsBarrier
            | Self::FieldIgnored
            | Self::RightOutlives
            | Self::TombstoneFreesName
            | Self::RoomIgnored
            | Self::ChangeMissing
            | Self::ChangeTwice
            | Self::CursorSkipsBatch
            | Self::AppLoginUnrecorded
            | Self::SumNotCompared
            | Self::JointConsensusLeft
            | Self::RemovedServerContinues
            | Self::SuspensionForgotten
            | Self::SuspendedMembershipCounts
            | Self::LateRequestStays
            | Self::RequestUnannounced
            | Self::WebhookLost
            | Self::LeaseIgnoresFloor
            | Self::HoldersNotAwaited
            | Self::RetrySkipsHolders
            | Self::EarlierLeasesIgnored
            | Self::RefusalIsLocal
            | Self::ArchiveTrustsRevisions
            | Self::RestoreTrustsDates
            | Self::ScheduleTrustsDates
            | Self::OldCopyAdmitted => None,
        }
    }
}
