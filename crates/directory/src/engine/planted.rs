//! Deliberate bugs. The simulation switches them on to test that its checks find them.
//!
//! They exist only with the feature `planted-bugs`, which no release build has. Without it, the
//! compiler removes their code.

/// A deliberate bug that the simulation must find.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[doc(hidden)]
pub enum PlantedBug {
    /// Deliberate bug: the uniqueness of usernames is not checked when an account is renamed.
    RenameSkipsUniqueness,
    /// Deliberate bug: usernames are not normalised, so two spellings of a name are two names.
    NameNotNormalised,
    /// Deliberate bug: every change of an account gives it another id.
    UuidChanges,
    /// Deliberate bug: a retry of a request is executed again.
    RequestActsAgain,
    /// Deliberate bug: a leader answers linearizable reads without asking a majority whether it
    /// still leads.
    ReadSkipsBarrier,
    /// Deliberate bug: a follower answers linearizable reads without asking the leader.
    LeaderNotAsked,
    /// Deliberate bug: a server that is asked whether its Raft vote for the leader is still current
    /// always answers yes.
    VoteHeldForGood,
    /// Deliberate bug: a follower regards any closed connection from the leader as proof that the
    /// leader's process has ended.
    LeaseEndsWithoutDeath,
    /// Deliberate bug: the first command after a restart or a checkpoint is applied twice.
    CommandAppliedTwice,
    /// Deliberate bug: a POSIX number can be assigned again after its account or group was deleted.
    NumberGivenTwice,
    /// Deliberate bug: followers ignore edits of attributes when they apply a command.
    EditSkippedByFollower,
    /// Deliberate bug: a server keeps running although its state differs from that of the majority.
    /// (To cause a difference, followers store outcomes of requests that no client made.)
    SumNotCompared,
    /// Deliberate bug: a server that restarts with an older copy of its data directory is admitted
    /// to the cluster as if it had lost no data.
    OldCopyAdmitted,
    /// Deliberate bug: the unique values of a deleted object can be assigned to other objects at
    /// once.
    TombstoneFreesName,
    /// Deliberate bug: a disabled account can log in.
    DisabledLogsIn,
    /// Deliberate bug: permissions are checked only before a command is proposed, not when it is
    /// applied.
    RightOutlives,
    /// Deliberate bug: the request id in an OAuth authorization code is ignored, so an app can
    /// redeem the same code several times.
    CodeRedeemedAgain,
    /// Deliberate bug: a user's access to an app is checked when the OAuth authorization code is
    /// issued, but not when the app redeems the code.
    AppLoginUnchecked,
    /// Deliberate bug: a one-time code or a signature of a passkey is accepted again.
    CodeAcceptedTwice,
    /// Deliberate bug: a client assertion is accepted again.
    AssertionAcceptedTwice,
    /// Deliberate bug: a server checks a client secret by its own state, without a read barrier.
    SecretSkipsBarrier,
    /// Deliberate bug: commands are executed even if the directory's feature level is too low, and
    /// a server ignores the parts that it does not support.
    FieldIgnored,
    /// Deliberate bug: accounts are created although a disk is full.
    RoomIgnored,
    /// Deliberate bug: a client that watches the stream of changes misses some of them.
    ChangeMissing,
    /// Deliberate bug: a client that resumes the stream of changes gets the last change again.
    ChangeTwice,
    /// Deliberate bug: the cursor of the event feed skips the rest of the command in which a page
    /// has ended.
    CursorSkipsBatch,
    /// Deliberate bug: a login to an app has no event.
    AppLoginUnrecorded,
    /// Deliberate bug: no leader completes a change of voters that was interrupted after its first
    /// log entry.
    JointConsensusLeft,
    /// Deliberate bug: a server keeps running after it was removed from the cluster.
    RemovedServerContinues,
    /// Deliberate bug: the deletion of a large group neither ends nor suspends the memberships of
    /// its accounts.
    SuspensionForgotten,
    /// Deliberate bug: the stored state lists a deleted large group among the groups of its
    /// accounts.
    SuspendedMembershipCounts,
    /// Deliberate bug: a SCIM object is not sent again after a request of an earlier leader may
    /// have arrived.
    LateRequestStays,
    /// Deliberate bug: a SCIM request is sent before the state records that the object's condition
    /// at the target is unknown.
    RequestUnannounced,
    /// Deliberate bug: a webhook that has failed counts as delivered.
    WebhookLost,
    /// Deliberate bug: the holder of a read lease answers before it has applied the revision that
    /// the leader has named.
    LeaseIgnoresFloor,
    /// Deliberate bug: a change is acknowledged before the holders of read leases know of it.
    HoldersNotAwaited,
    /// Deliberate bug: the answer to a retry does not wait for the holders of read leases.
    RetrySkipsHolders,
    /// Deliberate bug: a new leader does not wait for the read leases of earlier ones.
    EarlierLeasesIgnored,
    /// Deliberate bug: the holder of a read lease rejects a session that it does not know yet.
    RefusalIsLocal,
    /// Deliberate bug: a server continues an archive as soon as it has passed its last revision.
    ArchiveTrustsRevisions,
    /// Deliberate bug: a restore to a time ends at the first change with a later date.
    RestoreTrustsDates,
    /// Deliberate bug: a backup that is dated in the future counts as recent.
    ScheduleTrustsDates,
}

#[cfg(feature = "planted-bugs")]
static PLANTED: std::sync::OnceLock<PlantedBug> = std::sync::OnceLock::new();

/// Activates a deliberate bug until the process ends. Only the first call has an effect.
#[cfg(feature = "planted-bugs")]
#[doc(hidden)]
pub fn plant(bug: PlantedBug) {
    PLANTED.get_or_init(|| bug);
}

/// Whether the deliberate bug is active.
#[cfg(feature = "planted-bugs")]
#[doc(hidden)]
pub fn is_planted(bug: PlantedBug) -> bool {
    PLANTED.get() == Some(&bug)
}

/// Always false, because the program was built without deliberate bugs.
#[cfg(not(feature = "planted-bugs"))]
#[doc(hidden)]
pub const fn is_planted(_: PlantedBug) -> bool {
    false
}

#[cfg(feature = "planted-bugs")]
static HAS_SMALL_STEPS: std::sync::OnceLock<()> = std::sync::OnceLock::new();

/// Makes every group with an account count as large, and every history as long, until the process
/// ends. So a simulation with a few accounts runs the code for large ones.
#[cfg(feature = "planted-bugs")]
#[doc(hidden)]
pub fn use_small_steps() {
    HAS_SMALL_STEPS.get_or_init(|| ());
}

/// Whether a simulation has asked for small steps.
#[cfg(feature = "planted-bugs")]
pub(crate) fn has_small_steps() -> bool {
    HAS_SMALL_STEPS.get().is_some()
}

/// Always false, because the program was built without deliberate bugs.
#[cfg(not(feature = "planted-bugs"))]
pub(crate) const fn has_small_steps() -> bool {
    false
}
