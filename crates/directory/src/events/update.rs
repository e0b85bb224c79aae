//! The effect of a command on the event log.

use super::{Event, EventKind, Interface, LoginWay};
use crate::{
    AccountToken, AttributeLabel, ChangeAuthor, ChangeRecord, Command, DISABLED, Decision,
    DirectoryWideChange, HistoryRecord, ObjectChangeKind, ObjectId, Operation, PasswordEffect,
    PlantedBug, Principal, Schema, StateChangeEvent, Time, TokenId, TokenPurpose, is_planted,
    providers,
};

/// Action of the event for a purge.
pub(super) const PURGE: &str = "purge";

/// An operation on the event log. Only servers propose it; clients cannot.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Step {
    /// Appends events that a server has collected, at most [`Self::EVENTS_MAX`].
    Record(Vec<Event>),
    /// Does a bounded part of the pending work: it erases the events of purged accounts, and
    /// removes those beyond the size limit.
    Tidy {
        /// Whether events beyond the age limit are removed too. The leader holds that back while it
        /// distrusts its clock.
        expires: bool,
    },
}

impl Step {
    /// Maximum number of events in one command.
    pub const EVENTS_MAX: usize = 2_048;
}

/// The changes that a command makes in the event log, from the feature level `EVENTS` on.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct LogUpdate {
    /// The events to append. Their indexes are their positions in this list.
    pub events: Vec<Event>,
    /// An object whose events are erased.
    pub purged: Option<ObjectId>,
    /// The value of `expires`, if the command is a [`Step::Tidy`].
    pub tidy: Option<bool>,
}

impl LogUpdate {
    /// Derives the update from a decided command. `now` is the directory's clock after it. A
    /// rejected command and a retry change nothing.
    pub fn derive(command: Command, decision: &Decision, now: Time) -> Self {
        let mut update = Self::default();
        if !decision.is_first_success() {
            return update;
        }
        let login_id = new_login(&command.operation);
        for stored in &decision.events {
            if let StateChangeEvent::ChangeRecorded { record, .. } = stored {
                update.events.push(change(record, &command.principal));
                let purge = record.object();
                let purge = purge.filter(|record| record.change_kind == ObjectChangeKind::Purged);
                update.purged = purge.map(|record| record.id);
            } else if let StateChangeEvent::TokenStored(token) = stored
                && login_id == Some(token.id)
                && !(is_planted(PlantedBug::AppLoginUnrecorded) && token.grant.is_some())
            {
                update.events.push(Event {
                    address: command.client.ip(),
                    ..login(token, now)
                });
            } else if let StateChangeEvent::NotificationsStored(_) = stored
                && let Operation::Notify(notified) = &command.operation
            {
                let events = notified.news.iter().map(|news| news.event(now));
                update.events.extend(events);
            }
        }
        match command.operation.into_event_step() {
            Some(Step::Record(events)) => {
                update.events = events;
                for event in &mut update.events {
                    // An event from the future would keep all later ones from expiring.
                    event.time = event.time.min(now);
                    let end = event.detail.floor_char_boundary(Event::DETAIL_BYTES_MAX);
                    event.detail.truncate(end);
                }
            }
            Some(Step::Tidy { expires }) => update.tidy = Some(expires),
            None => {}
        }
        update
    }
}

impl Operation {
    fn into_event_step(self) -> Option<Step> {
        let Self::Events(step) = self else {
            return None;
        };
        Some(step)
    }
}

/// Id of the session, the grant or the admin access token that an operation creates.
fn new_login(operation: &Operation) -> Option<TokenId> {
    if let Operation::CreateToken { token, .. } = operation {
        return token.purpose.is_login().then_some(token.id);
    }
    if let Operation::LogIn(login) = operation {
        return Some(login.session.id);
    }
    if let Operation::AddFirstPasskey(first) = operation {
        return Some(first.session.id);
    }
    if let Operation::Provider(step) = operation
        && let providers::Step::LogIn { session, .. } = &**step
    {
        return Some(session.id);
    }
    if let Operation::IssueAdminToken(token) = operation {
        return Some(token.id);
    }
    None
}

/// The event for a new session, grant or admin access token.
fn login(token: &AccountToken, now: Time) -> Event {
    let mut event = Event {
        account: Some(token.account),
        session: Some(token.id),
        method: Some(LoginWay::from(token.login)),
        interface: Some(Interface::Web),
        ..Event::new(EventKind::Login, now)
    };
    if let Some(grant) = &token.grant {
        event.kind = EventKind::AppLogin;
        event.app = Some(grant.app);
        event.session = Some(grant.session);
    } else if token.purpose == TokenPurpose::AdminAccess {
        event.kind = EventKind::Token;
        event.app = token.access.as_ref().map(|access| access.client);
        event.method = None;
        event.action = "issue_admin_token".to_owned();
    }
    event
}

/// The event for a record of the history, which has the details under the event's revision.
fn change(record: &HistoryRecord, principal: &Principal) -> Event {
    let stamp = record.stamp();
    let mut event = Event {
        address: stamp.address().and_then(|address| address.ip()),
        target: record.object().map(|changed| changed.id),
        action: action(record).to_owned(),
        detail: detail(record),
        ..Event::new(EventKind::Change, stamp.time)
    };
    match &stamp.actor {
        ChangeAuthor::Unauthenticated => {}
        ChangeAuthor::Admin(name) => event.admin = name.to_string(),
        ChangeAuthor::Account(id) => event.account = Some(*id),
    }
    if let Principal::Token { id, .. } = principal {
        event.session = Some(*id);
    }
    event
}

/// Says what changed, without values, as in `account: disabled, password`.
fn detail(record: &HistoryRecord) -> String {
    let change = match record {
        HistoryRecord::Object(record) => return object_detail(record),
        HistoryRecord::Directory(record) => &record.change,
    };
    let mut detail = String::new();
    if let DirectoryWideChange::Settings(changed) = change {
        detail.push_str("settings");
        for diff in changed {
            append(&mut detail, diff.setting.as_str());
        }
    }
    detail
}

fn object_detail(record: &ChangeRecord) -> String {
    let mut detail = record.kind.to_string();
    if record.change_kind != ObjectChangeKind::Changed {
        return detail;
    }
    if let Some(disabled) = record.attributes.get(&DISABLED) {
        let is_disabled = disabled
            .after
            .iter()
            .any(|value| value.as_text() == Some("true"));
        append(
            &mut detail,
            if is_disabled { "disabled" } else { "enabled" },
        );
    }
    for (name, has_changed) in [
        ("password", record.password != PasswordEffect::Kept),
        ("tokens", !record.tokens.is_empty()),
        (
            "members",
            !record.members.is_empty() || !record.ends.is_empty(),
        ),
    ] {
        if has_changed {
            append(&mut detail, name);
        }
    }
    for &number in record.attributes.keys() {
        // Custom attributes come last. Their names are text that a client typed.
        if number.is_custom() {
            append(&mut detail, "custom attributes");
            break;
        }
        if number != DISABLED {
            let label = AttributeLabel::from(number);
            append(&mut detail, Schema::standard_name(&label.name));
        }
    }
    detail
}

/// Adds a name to the list in a detail, unless the detail would become too long.
fn append(detail: &mut String, name: &str) {
    let separator = if detail.contains(':') { ", " } else { ": " };
    if detail.len() + separator.len() + name.len() <= Event::DETAIL_BYTES_MAX {
        detail.extend([separator, name]);
    }
}

fn action(record: &HistoryRecord) -> &'static str {
    match record {
        HistoryRecord::Object(record) => match record.change_kind {
            ObjectChangeKind::Created => "create",
            ObjectChangeKind::Changed if !record.members.is_empty() => "change_members",
            ObjectChangeKind::Changed => "change",
            ObjectChangeKind::Deleted => "delete",
            ObjectChangeKind::Restored => "restore",
            ObjectChangeKind::Purged => PURGE,
        },
        HistoryRecord::Directory(record) => match record.change {
            DirectoryWideChange::Settings(_) => "change_settings",
            DirectoryWideChange::AttributeDefined(_) => "add_attribute",
            DirectoryWideChange::LevelRaised { .. } => "raise_level",
            DirectoryWideChange::NameFreed { .. } => "free_name",
            DirectoryWideChange::Revoked(_) => "revoke",
            DirectoryWideChange::SsoConfigured { .. } => "configure_sso",
            DirectoryWideChange::Restored(_) => "restore_backup",
        },
    }
}
