//! Conditions of a search in the event log.

use core::net::IpAddr;

use super::{Event, EventKind};
use crate::{ObjectId, Time};

/// Whether an event reports a success or a failure.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Outcome {
    /// The login, request or check succeeded.
    Success,
    /// The login or check failed, the request was denied, or events are missing.
    Failure,
}

impl Outcome {
    /// Name in the API.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Success => "success",
            Self::Failure => "failure",
        }
    }

    /// Finds an outcome by its name.
    pub fn parse(name: &str) -> Option<Self> {
        let mut all = [Self::Success, Self::Failure].into_iter();
        all.find(|outcome| outcome.as_str() == name)
    }
}

/// Conditions that an event must all meet. The default matches every event.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct EventFilter {
    /// The event's account or target.
    pub account: Option<ObjectId>,
    /// The event's app or target.
    pub app: Option<ObjectId>,
    /// The event's IP address.
    pub address: Option<IpAddr>,
    /// The allowed kinds; empty allows all.
    pub kinds: Vec<EventKind>,
    /// The event's outcome.
    pub outcome: Option<Outcome>,
    /// The earliest time.
    pub since: Option<Time>,
    /// The first time that no longer matches.
    pub until: Option<Time>,
}

impl EventFilter {
    /// Whether the event meets all conditions.
    pub fn matches(&self, event: &Event) -> bool {
        let is_either = |wanted: Option<ObjectId>, own: Option<ObjectId>| {
            wanted.is_none() || wanted == own || wanted == event.target
        };
        is_either(self.account, event.account)
            && is_either(self.app, event.app)
            && (self.address.is_none() || self.address == event.address)
            && self.allows(event.kind, event.outcome())
            && self.overlaps(event.time, event.time)
    }

    /// Whether events of this kind and outcome can match.
    pub fn allows(&self, kind: EventKind, outcome: Outcome) -> bool {
        (self.kinds.is_empty() || self.kinds.contains(&kind))
            && self.outcome.is_none_or(|wanted| wanted == outcome)
    }

    /// Whether events from `earliest` to `latest` can match.
    pub fn overlaps(&self, earliest: Time, latest: Time) -> bool {
        self.since.is_none_or(|since| since <= latest)
            && self.until.is_none_or(|until| earliest < until)
    }
}
