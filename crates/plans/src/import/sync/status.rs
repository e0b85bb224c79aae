//! Disables and enables users, and sets their end dates. No other module of a sync does.
//!
//! **Invariant:** a source lifts only what it has set. It disables a user with its own hold,
//! and remembers the rest in `migrated_state`. For a user who was disabled before holds existed,
//! that memory is also the only sign of who has set `disabled`.

use std::fmt;

use quorid_api::{Attribute, AttributeEdit, proto::attribute_edit::Action};
use quorid_directory::{
    AccountBar, AttributeSyntax, DISABLED, HOLDS, Hold, MIGRATED_STATE, Schema, is_true,
};
use quorid_formats::account::ParsedAccount;
use quorid_runtime::seams::{Clock as _, SystemClock};

use super::{set, text};
use crate::names::values;

pub(super) const EXPIRES: &str = "expires";
const VALID_FROM: &str = "valid_from";

/// What a source says about a user's access. The default says nothing.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Status {
    pub(super) presence: Option<Presence>,
    pub(super) end: Option<End>,
    start: Option<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Presence {
    Active,
    /// The source has the user, without a status.
    Listed,
    Inactive,
    /// The source no longer has the user.
    Missing,
}

/// An end date. The normal form of times sorts like the times, and before `Never`.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum End {
    At(String),
    #[default]
    Never,
}

/// What a source remembers about a user: the words of `migrated_state`, in at most 64 bytes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Memory {
    /// Why the source has disabled the user: `Inactive` or `Missing`.
    cause: Option<Presence>,
    /// The end that the source has written. `None` until it has seen the account with an end date.
    end: Option<End>,
    /// An admin's later end, which the source's has replaced.
    replaced: End,
}

impl Status {
    pub(super) fn missing() -> Self {
        Self {
            presence: Some(Presence::Missing),
            ..Self::default()
        }
    }

    /// Reads a record. `implied` applies if it has no status. Invalid values say nothing.
    pub(super) fn from_record(record: &ParsedAccount, implied: Option<Presence>) -> Self {
        let value = |name| values(&record.attributes, name).first();
        let time = |name| normal(AttributeSyntax::Time, value(name)?);
        let presence = match value("disabled") {
            Some(flag) => normal(AttributeSyntax::Flag, flag).map(|flag| {
                if is_true(&flag) {
                    Presence::Inactive
                } else {
                    Presence::Active
                }
            }),
            None => implied,
        };
        let is_open = value(EXPIRES).is_none() && record.cleared.iter().any(|name| name == EXPIRES);
        Self {
            presence,
            end: time(EXPIRES).map(End::At).or(is_open.then_some(End::Never)),
            start: time(VALID_FROM),
        }
    }

    /// The part that keeps the user from logging in now, if there is one.
    pub(super) fn restriction(&self, schema: &Schema) -> Option<Self> {
        let bars = |name, time: &str| bar(schema, &[attribute(name, time)]).is_some();
        let restriction = Self {
            presence: self.presence.filter(|presence| presence.disables()),
            end: self
                .end
                .clone()
                .filter(|end| matches!(end, End::At(time) if bars(EXPIRES, time))),
            start: self.start.clone().filter(|time| bars(VALID_FROM, time)),
        };
        (restriction != Self::default()).then_some(restriction)
    }

    /// A restriction that disables the user and sets no date.
    pub(super) fn disabled(&self) -> Self {
        Self {
            presence: self.presence.or(Some(Presence::Missing)),
            ..Self::default()
        }
    }

    /// This status without its dates.
    pub(super) fn without_dates(self) -> Self {
        Self {
            presence: self.presence,
            ..Self::default()
        }
    }

    /// Whether the user has left, as opposed to not having started yet.
    pub(super) fn has_left(&self, schema: &Schema) -> bool {
        self.restriction(schema)
            .is_some_and(|restriction| restriction.presence.is_some() || restriction.end.is_some())
    }

    /// The edits that give an account this status, as far as it is the source's to decide.
    /// `hold` is the source's, if the account can have holds.
    pub(super) fn edits(
        &self,
        schema: &Schema,
        hold: Option<&str>,
        account: &[Attribute],
        memory: &mut Memory,
    ) -> Vec<AttributeEdit> {
        let start = self
            .start
            .clone()
            .filter(|start| values(account, VALID_FROM).first() != Some(start))
            .map(|start| AttributeEdit::replace(VALID_FROM, [start]));
        let edits = [
            self.presence_edit(schema, hold, account, memory),
            self.end_edit(account, memory),
            start,
        ];
        edits.into_iter().flatten().collect()
    }

    fn presence_edit(
        &self,
        schema: &Schema,
        hold: Option<&str>,
        account: &[Attribute],
        memory: &mut Memory,
    ) -> Option<AttributeEdit> {
        let presence = self.presence?;
        let is_disabled = is_true(text(schema, account, DISABLED));
        let attribute = schema.name(HOLDS).name;
        let holds = values(account, &attribute);
        // A flag from below the level of holds has none. The server checks whose it really is.
        let is_own = holds.iter().any(|value| Some(value.as_str()) == hold)
            || holds.is_empty() && is_disabled && memory.cause.is_some();
        if presence.disables() {
            let edit = match hold {
                _ if is_own => None,
                Some(hold) => Some(AttributeEdit::add(&attribute, [hold.to_owned()])),
                None => (!is_disabled).then(|| set(schema, DISABLED, "true")),
            };
            if edit.is_some() || is_own && presence == Presence::Inactive {
                memory.cause = Some(presence);
            }
            return edit;
        }
        // Being listed again ends an absence, but not a termination.
        if is_own && presence == Presence::Listed && memory.cause != Some(Presence::Missing) {
            return None;
        }
        memory.cause = None;
        is_own.then(|| match hold {
            Some(hold) => AttributeEdit::remove(&attribute, [hold.to_owned()]),
            None => AttributeEdit::clear(&schema.name(DISABLED).name),
        })
    }

    /// The earlier of the source's end and an admin's applies.
    fn end_edit(&self, account: &[Attribute], memory: &mut Memory) -> Option<AttributeEdit> {
        let wanted = self.end.as_ref()?;
        let stored = End::from_attributes(account);
        // Without a memory, as after an upgrade, an end that equals the source's is the source's.
        let admins = if *memory.end.as_ref().unwrap_or(wanted) == stored {
            memory.replaced.clone()
        } else {
            stored.clone()
        };
        let end = wanted.min(&admins).clone();
        if *wanted < admins {
            memory.end = Some(wanted.clone());
            memory.replaced = admins;
        } else if memory.end.is_some() {
            memory.end = Some(End::Never);
            memory.replaced = End::Never;
        }
        match end {
            _ if end == stored => None,
            End::At(time) => Some(AttributeEdit::replace(EXPIRES, [time])),
            End::Never => Some(AttributeEdit::clear(EXPIRES)),
        }
    }

    /// Explains why an account, after the run, has less access than this status grants.
    pub(super) fn shortfall(&self, schema: &Schema, account: &[Attribute]) -> Option<String> {
        if self.presence.is_none() || self.has_left(schema) {
            return None;
        }
        let bar = bar(schema, account);
        if bar == Some(AccountBar::Disabled) {
            let holds = values(account, &schema.name(HOLDS).name).iter();
            let holds = Hold::list(true, holds.map(String::as_str));
            let holds = holds
                .iter()
                .map(Hold::to_string)
                .collect::<Vec<_>>()
                .join(", ");
            return Some(format!(
                "the user stays disabled ({holds}) until you run `quorid enable`"
            ));
        }
        let stored = End::from_attributes(account);
        let End::At(time) = &stored else {
            return None;
        };
        let fix = "use `quorid modify --clear expires`";
        match &self.end {
            Some(end) if stored < *end => Some(format!(
                "the account still expires at {time}, because this source did not set that expiry; {fix}"
            )),
            None if bar == Some(AccountBar::Expired) => Some(format!(
                "the account expired at {time} and stays expired, because the row has no end date field; {fix}"
            )),
            Some(_) | None => None,
        }
    }
}

impl Presence {
    fn disables(self) -> bool {
        matches!(self, Self::Inactive | Self::Missing)
    }
}

impl End {
    pub(super) fn from_attributes(account: &[Attribute]) -> Self {
        let time = values(account, EXPIRES).first();
        time.cloned().map_or(Self::Never, Self::At)
    }
}

impl Memory {
    pub(super) fn parse(text: &str) -> Self {
        let mut memory = Self::default();
        for word in text.split(' ') {
            match word.split_once('=').unwrap_or((word, "")) {
                ("absent", "") => memory.cause = Some(Presence::Missing),
                ("inactive", "") => memory.cause = Some(Presence::Inactive),
                ("end", "none") => memory.end = Some(End::Never),
                ("end", time) => memory.end = Some(End::At(time.to_owned())),
                ("was", time) => memory.replaced = End::At(time.to_owned()),
                _ => {}
            }
        }
        memory
    }

    /// The memory of a source that knows only whether it has disabled the user.
    pub(super) fn from_flag(has_disabled: bool) -> Self {
        Self {
            cause: has_disabled.then_some(Presence::Inactive),
            ..Self::default()
        }
    }

    /// Notes that any end which the source has not written is an admin's from now on.
    pub(super) fn watch_end(&mut self) {
        self.end.get_or_insert_default();
    }

    /// The edit that stores this memory.
    pub(super) fn edit(&self, schema: &Schema) -> AttributeEdit {
        if *self == Self::default() {
            AttributeEdit::clear(&schema.name(MIGRATED_STATE).name)
        } else {
            set(schema, MIGRATED_STATE, &self.to_string())
        }
    }
}

impl fmt::Display for Memory {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut words = Vec::new();
        match self.cause {
            Some(Presence::Missing) => words.push("absent".to_owned()),
            Some(Presence::Inactive) => words.push("inactive".to_owned()),
            Some(Presence::Active | Presence::Listed) | None => {}
        }
        match &self.end {
            Some(End::At(time)) => words.push(format!("end={time}")),
            Some(End::Never) => words.push("end=none".to_owned()),
            None => {}
        }
        if let End::At(time) = &self.replaced {
            words.push(format!("was={time}"));
        }
        f.write_str(&words.join(" "))
    }
}

/// Explains why an account has less access than the line of a plain import states.
pub(in crate::import) fn shortfall(
    schema: &Schema,
    line: &ParsedAccount,
    account: &[Attribute],
) -> Option<String> {
    Status::from_record(line, None).shortfall(schema, account)
}

/// Whether [`Status::edits`] decides on these values of a record. Invalid values are sent as they
/// are, so that the server rejects the record.
pub(super) fn decides(name: &str, values: &[String]) -> bool {
    let syntax = match name {
        "disabled" => AttributeSyntax::Flag,
        EXPIRES | VALID_FROM => AttributeSyntax::Time,
        _ => return false,
    };
    values.iter().all(|value| syntax.parse(value).is_ok())
}

/// What keeps an account with these attributes from logging in now.
pub(super) fn bar(schema: &Schema, account: &[Attribute]) -> Option<AccountBar> {
    AccountBar::evaluate(|number| text(schema, account, number), SystemClock.now())
}

/// Predicts the attributes of an account after edits, with `disabled` following the holds.
pub(super) fn after(
    schema: &Schema,
    account: &[Attribute],
    edits: &[AttributeEdit],
) -> Vec<Attribute> {
    let mut attributes = edited(account, edits);
    let holds = schema.name(HOLDS).name;
    if edits.iter().any(|edit| edit.attribute == holds) {
        let is_held = !values(&attributes, &holds).is_empty();
        attributes = edited(&attributes, &[set(schema, DISABLED, &is_held.to_string())]);
    }
    attributes
}

/// Applies edits literally.
pub(super) fn edited(account: &[Attribute], edits: &[AttributeEdit]) -> Vec<Attribute> {
    let mut attributes = account.to_vec();
    for edit in edits {
        let mut values = values(&attributes, &edit.attribute).to_vec();
        match edit.action() {
            Action::Add => values.extend(edit.values.iter().cloned()),
            Action::Remove => values.retain(|value| !edit.values.contains(value)),
            Action::Replace | Action::Clear => values.clone_from(&edit.values),
            Action::Assign | Action::Unspecified => {}
        }
        attributes.retain(|attribute| attribute.name != edit.attribute);
        if !values.is_empty() {
            let name = edit.attribute.clone();
            attributes.push(Attribute { name, values });
        }
    }
    attributes
}

fn attribute(name: &str, value: &str) -> Attribute {
    Attribute {
        name: name.to_owned(),
        values: vec![value.to_owned()],
    }
}

fn normal(syntax: AttributeSyntax, text: &str) -> Option<String> {
    Some(syntax.parse(text).ok()?.to_string())
}
