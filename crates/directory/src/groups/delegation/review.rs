//! Reviews: memberships expire unless an owner renews them. Owners are reminded in advance.

use super::Notice;
use crate::{
    engine::{deadline::DueTask, event::StateChangeEvent, view::ObjectView},
    history::change_record::ChangeRecord,
    model::{
        HOUR_MS, Time, id::ObjectId, object::DirectoryObject, schema::REVIEW_PERIOD,
        syntax::duration_ms,
    },
};

const WEEK_MS: u64 = 7 * 24 * HOUR_MS;

/// The schedule of a group's reviews.
#[derive(Debug, Clone, Copy)]
pub struct Review {
    /// Length of the memberships that owners and approvals give.
    pub period_ms: u64,
}

impl Review {
    /// `None` if the group has no `review_period`.
    pub fn for_group(group: &DirectoryObject) -> Option<Self> {
        duration_ms(group.text(REVIEW_PERIOD)).map(|period_ms| Self { period_ms })
    }

    /// Whether a membership that expires at `end` is due for review, which is the case during its
    /// last two reminder intervals.
    pub fn is_due(self, end: Time, now: Time) -> bool {
        end <= now.after(2 * self.interval_ms())
    }

    /// Time between two reminders to the owners.
    fn interval_ms(self) -> u64 {
        (self.period_ms / 4).clamp(HOUR_MS, WEEK_MS)
    }

    /// Reminders fall on fixed times, so scheduling one twice for a group yields the same deadline.
    /// The group id spreads the reminders of different groups over the interval.
    fn next_reminder(self, group: ObjectId, now: Time) -> StateChangeEvent {
        let interval_ms = self.interval_ms();
        let (_, low_bits) = group.uuid().as_u64_pair();
        let offset_ms = low_bits % interval_ms;
        // The time since the previous reminder was due.
        let since_reminder_ms = (now.0 % interval_ms + offset_ms) % interval_ms;
        StateChangeEvent::DeadlineStored(
            DueTask::RemindOwners(group).at(now.after(interval_ms - since_reminder_ms)),
        )
    }
}

/// Begins the reminders of a group that gets a review period, or is restored with one.
pub(super) fn follow(record: &ChangeRecord, group: &DirectoryObject) -> Option<StateChangeEvent> {
    if !record.attributes.contains_key(&REVIEW_PERIOD) {
        return None;
    }
    Some(Review::for_group(group)?.next_reminder(group.id, record.stamp.time))
}

/// Queues a reminder and schedules the next, as long as the group has reviews.
pub(crate) fn remind<O: ObjectView>(
    view: &O,
    now: Time,
    group: ObjectId,
) -> Result<Vec<StateChangeEvent>, O::Error> {
    let notice = Notice::Review(group);
    let Some(review) = view.object(&group)?.as_ref().and_then(Review::for_group) else {
        return Ok(vec![StateChangeEvent::GroupNoticeRemoved(notice)]);
    };
    let queued = StateChangeEvent::GroupNoticeStored(notice);
    Ok(vec![queued, review.next_reminder(group, now)])
}
