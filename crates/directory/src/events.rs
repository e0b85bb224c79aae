//! The event log: logins, tokens, denials, changes and admin actions, in the order of the Raft log.
//!
//! An event that accompanies a command, such as a new session, is derived from that command
//! ([`LogUpdate`]). Servers collect all other events and propose them in batches
//! ([`Step::Record`]).
//!
//! **Invariant:** an event has ids and fixed words, but no name of a user and no text that a client
//! typed. A rename therefore changes no event, and a purge finds all events of an account.
//!
//! **Invariant:** the id of an event never changes, and later events have higher ids.

mod filter;
mod kinds;
mod update;

use core::net::IpAddr;
use std::{fmt, str::FromStr};

pub use self::{
    filter::{EventFilter, Outcome},
    kinds::{EventKind, Interface, LoginFailure, LoginWay},
    update::{LogUpdate, Step},
};
use crate::{ObjectId, Revision, Time, TokenId};

/// Id of an event, which is also its position in the log. Its text form is `4711-0`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct EventId {
    /// Revision of the command that recorded the event.
    pub revision: Revision,
    /// Number of the event among those of its command.
    pub index: u32,
}

impl EventId {
    /// The position after all events.
    pub const MAX: Self = Self::end_of(Revision(u64::MAX));

    /// The position after all events of a revision.
    pub const fn end_of(revision: Revision) -> Self {
        let index = u32::MAX;
        Self { revision, index }
    }
}

impl fmt::Display for EventId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}", self.revision, self.index)
    }
}

impl FromStr for EventId {
    type Err = InvalidEventId;

    fn from_str(text: &str) -> Result<Self, InvalidEventId> {
        let (revision, index) = text.split_once('-').ok_or(InvalidEventId)?;
        Ok(Self {
            revision: Revision(revision.parse().map_err(|_| InvalidEventId)?),
            index: index.parse().map_err(|_| InvalidEventId)?,
        })
    }
}

/// Error for a text that is not an event id.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("this is not an event ID: an ID has two numbers, such as 4711-0")]
pub struct InvalidEventId;

/// Something that happened once, or several times in the same way within about a second.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Event {
    /// Time of the first occurrence. Times need not increase along the log.
    pub time: Time,
    /// The kind of event.
    pub kind: EventKind,
    /// Number of occurrences. For a gap, the number of omitted events, or 0 if that is unknown.
    pub count: u64,
    /// The account that logged in, got the token or made the request; `None` if it is unknown.
    pub account: Option<ObjectId>,
    /// The app that was opened, or that asked for the token.
    pub app: Option<ObjectId>,
    /// The account or group that the request concerned. For a token, its API.
    pub target: Option<ObjectId>,
    /// The browser session, or the token that authenticated the request.
    pub session: Option<TokenId>,
    /// IP address of the client.
    pub address: Option<IpAddr>,
    /// Sign-in method. For an app login, the method with which its session began.
    pub method: Option<LoginWay>,
    /// Interface of the request. Changes have none.
    pub interface: Option<Interface>,
    /// Reason why a login failed.
    pub failure: Option<LoginFailure>,
    /// Action, usually as the audit log names it, or the name of a check. Logins have none.
    pub action: String,
    /// Name of the admin certificate or the source that made the request, if one did.
    pub admin: String,
    /// Further facts in the server's own words, at most [`Self::DETAIL_BYTES_MAX`] long.
    pub detail: String,
}

impl Event {
    /// Maximum length of `detail` in bytes.
    pub const DETAIL_BYTES_MAX: usize = 256;

    /// Creates a single occurrence without any optional field.
    pub const fn new(kind: EventKind, time: Time) -> Self {
        Self {
            time,
            kind,
            count: 1,
            account: None,
            app: None,
            target: None,
            session: None,
            address: None,
            method: None,
            interface: None,
            failure: None,
            action: String::new(),
            admin: String::new(),
            detail: String::new(),
        }
    }

    /// Whether the event reports a success or a failure.
    pub const fn outcome(&self) -> Outcome {
        let is_bad = matches!(
            self.kind,
            EventKind::Denial | EventKind::CheckFailed | EventKind::Gap
        );
        if is_bad || self.failure.is_some() {
            Outcome::Failure
        } else {
            Outcome::Success
        }
    }

    /// Removes the data that identifies the client.
    pub const fn anonymize(&mut self) {
        self.account = None;
        self.session = None;
        self.address = None;
    }

    /// Applies purges to the event, and returns whether it stays in the log. An event in which a
    /// purged account acted on something else stays without that account, and so does the purge.
    pub fn erase(&mut self, is_purged: impl Fn(&ObjectId) -> bool) -> bool {
        let is_purge = self.kind == EventKind::Change && self.action == update::PURGE;
        if self.target.as_ref().is_some_and(&is_purged) && self.concerns_target() && !is_purge {
            return false;
        }
        if !self.account.as_ref().is_some_and(is_purged) {
            return true;
        }
        self.anonymize();
        matches!(
            self.kind,
            EventKind::Change | EventKind::AdminAction | EventKind::AdminAdded
        )
    }

    /// Whether the event is about its target. A token is about its subject, not about its API.
    const fn concerns_target(&self) -> bool {
        !self.kind.is_login()
    }
}
