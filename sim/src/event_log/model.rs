//! A model of the event log: a plain list, from which nothing is removed.

use std::collections::BTreeMap;

use anyhow::{bail, ensure};
use quorid_directory::{
    Command, CommandReply, FeatureLevel, MemoryState, ObjectId, ObjectView as _, Revision,
    StateView as _, decide,
    events::{Event, EventId, LogUpdate},
};
use quorid_history::witness::CommittedRaftLog;
use quorid_state::{decode_command, level_of_membership};
use quorid_storage::LogPayload;

/// The events of a sequence of commands. No run is long enough for events to expire.
#[derive(Clone, Default)]
pub(crate) struct ExpectedLog {
    events: Vec<(EventId, Event)>,
    /// The revision of each object's first purge.
    purges: BTreeMap<ObjectId, Revision>,
    /// The first command that left the directory at a feature level with an event log.
    first_command: Option<Revision>,
}

impl ExpectedLog {
    pub(super) fn replay(committed: &CommittedRaftLog) -> anyhow::Result<Self> {
        let mut log = Self::default();
        let mut directory = MemoryState::new();
        for (&index, (_, payload)) in committed {
            match payload {
                LogPayload::Command(bytes) => {
                    log.execute(&mut directory, Revision(index), decode_command(bytes)?);
                }
                LogPayload::Membership(bytes) if index == 0 => {
                    directory = MemoryState::at_level(level_of_membership(bytes)?);
                }
                LogPayload::Blank | LogPayload::Membership(_) => {}
            }
        }
        Ok(log)
    }

    /// Executes a command in the directory, and appends its events.
    pub(crate) fn execute(
        &mut self,
        directory: &mut MemoryState,
        revision: Revision,
        command: Command,
    ) -> CommandReply {
        let Ok(decision) = decide(&*directory, revision, &command);
        for change in &decision.events {
            directory.apply(change);
        }
        let Ok(level) = directory.level();
        if level < FeatureLevel::EVENTS {
            return decision.reply();
        }
        self.first_command.get_or_insert(revision);
        let Ok(now) = directory.clock();
        let update = LogUpdate::derive(command, &decision, now);
        if let Some(object) = update.purged {
            self.purges.entry(object).or_insert(revision);
        }
        for (index, mut event) in (0..).zip(update.events) {
            if let Some(account) = event.account
                && !directory.objects().contains_key(&account)
                && !directory.tombstones().contains_key(&account)
            {
                event.anonymize();
            }
            self.events.push((EventId { revision, index }, event));
        }
        decision.reply()
    }

    /// Whether all commands after this revision have events.
    pub(super) fn has_begun(&self, revision: Revision) -> bool {
        self.first_command.is_some_and(|first| first <= revision)
    }

    /// Checks that `found` has each event up to `last` once, in order. An event that a purge erases
    /// may be missing, and must be missing if the purge is not after `purged_until`.
    pub(crate) fn check(
        &self,
        found: &[EventId],
        last: EventId,
        purged_until: Revision,
    ) -> anyhow::Result<()> {
        let mut found = found.iter().copied().peekable();
        for (id, event) in self.events.iter().take_while(|(id, _)| *id <= last) {
            if found.next_if_eq(id).is_some() {
                let is_due = |purge: Revision| (id.revision..=purged_until).contains(&purge);
                ensure!(
                    !self.is_erased(event, is_due),
                    "event {id} has outlived a purge: {event:?}"
                );
            } else if !self.is_erased(event, |_| true) {
                match found.peek() {
                    Some(other) => bail!("event {other} is in the place of {id}: {event:?}"),
                    None => bail!("event {id} is missing: {event:?}"),
                }
            }
        }
        if let Some(other) = found.next() {
            bail!("event {other} is repeated, or no command has recorded it");
        }
        Ok(())
    }

    /// Whether the purges whose revisions `applies` accepts erase the event.
    fn is_erased(&self, event: &Event, applies: impl Fn(Revision) -> bool) -> bool {
        let is_purged = |id: &ObjectId| self.purges.get(id).is_some_and(|purge| applies(*purge));
        !event.clone().erase(is_purged)
    }
}
