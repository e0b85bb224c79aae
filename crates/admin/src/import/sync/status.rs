//! Disables and enables users, and sets their end dates. No other module of a sync does.
//!
//! **Invariant:** a source lifts only the restrictions that it has set. It disables a user with its
//! own hold, and tracks the rest in `migrated_state`. For a user who was disabled before holds
//! existed, that state is also the only record of who set `disabled`.
//!
//! A *hold* is a value of the attribute `holds` that names who has disabled the user. The user
//! stays disabled until all holds are lifted.
//!
//! A *record* is a user as the source has it, and `account` is the attributes of an account.

use std::{borrow::Cow, fmt};

use quorid_api::{Attribute, AttributeEdit};
use quorid_directory::{
    AttributeSyntax, DISABLED, HOLDS, Hold, LoginBlock, MIGRATED_STATE, Schema, is_true,
};
use quorid_formats::account::ParsedAccount;
use quorid_runtime::seams::{Clock as _, SystemClock};

use super::{set, text};
use crate::model::names::{apply_edit, single_value, values};

pub(super) const EXPIRES: &str = "expires";
const VALID_FROM: &str = "valid_from";

/// What a source says about a user's access. The default says nothing.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Status {
    pub(super) presence: Option<Presence>,
    /// The value for `expires`. `None` if the source does not state one.
    pub(super) end: Option<Expiry>,
    /// The value for `valid_from`. `None` if the source does not state one.
    start: Option<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Presence {
    /// The source says that the user is enabled.
    Active,
    /// The source has the user, without a status.
    Listed,
    /// The source says that the user is disabled.
    Inactive,
    /// The source no longer has the user.
    Missing,
}

/// An expiry date. Normalized times sort chronologically, and before `Never`.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Expiry {
    At(String),
    #[default]
    Never,
}

/// A source's state for one user, stored as words in `migrated_state` (at most 64 bytes).
///
/// If an admin has set `expires` to June and the source then says March, the account gets March,
/// `end` is March and `replaced` is June. If the source drops its date, June applies again.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct SourceState {
    /// Why the source has disabled the user: `Inactive` or `Missing`.
    cause: Option<Presence>,
    /// The expiry that the source has written. `None` until it has seen the account with an end
    /// date.
    end: Option<Expiry>,
    /// A later expiry that an admin had set, and that the source's has replaced.
    replaced: Expiry,
}

impl Status {
    pub(super) fn missing() -> Self {
        Self {
            presence: Some(Presence::Missing),
            ..Self::default()
        }
    }

    /// Reads a record. `implied` applies if it has no status. Invalid values are ignored.
    pub(super) fn from_record(record: &ParsedAccount, implied: Option<Presence>) -> Self {
        let value = |name| values(&record.attributes, name).first();
        let time = |name| normalize(AttributeSyntax::Time, value(name)?);
        let presence = match value("disabled") {
            Some(flag) => normalize(AttributeSyntax::Flag, flag).map(|flag| {
                if is_true(&flag) {
                    Presence::Inactive
                } else {
                    Presence::Active
                }
            }),
            None => implied,
        };
        let clears_expiry =
            value(EXPIRES).is_none() && record.cleared.iter().any(|name| name == EXPIRES);
        Self {
            presence,
            end: time(EXPIRES)
                .map(Expiry::At)
                .or(clears_expiry.then_some(Expiry::Never)),
            start: time(VALID_FROM),
        }
    }

    /// The part that keeps the user from logging in now, if there is one.
    pub(super) fn restriction(&self, schema: &Schema) -> Option<Self> {
        let blocks_login =
            |name, time: &str| login_block(schema, &[single_value(name, time)]).is_some();
        let restriction = Self {
            presence: self.presence.filter(|presence| presence.disables()),
            end: self
                .end
                .clone()
                .filter(|end| matches!(end, Expiry::At(time) if blocks_login(EXPIRES, time))),
            start: self
                .start
                .clone()
                .filter(|time| blocks_login(VALID_FROM, time)),
        };
        (restriction != Self::default()).then_some(restriction)
    }

    /// For a [`restriction`](Self::restriction), the one that disables the user and sets no date.
    /// If it had only dates, the user counts as missing, so that being listed enables them again.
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

    /// The edits that give an account this status, as far as the source controls it. `hold` is the
    /// source's hold, if the account can have holds.
    pub(super) fn edits(
        &self,
        schema: &Schema,
        hold: Option<&str>,
        account: &[Attribute],
        state: &mut SourceState,
    ) -> Vec<AttributeEdit> {
        let start = self
            .start
            .clone()
            .filter(|start| values(account, VALID_FROM).first() != Some(start))
            .map(|start| AttributeEdit::replace(VALID_FROM, [start]));
        let edits = [
            self.presence_edit(schema, hold, account, state),
            self.expiry_edit(account, state),
            start,
        ];
        edits.into_iter().flatten().collect()
    }

    /// The edit that disables or enables the user, if one is needed. Updates `state.cause`.
    fn presence_edit(
        &self,
        schema: &Schema,
        hold: Option<&str>,
        account: &[Attribute],
        state: &mut SourceState,
    ) -> Option<AttributeEdit> {
        let presence = self.presence?;
        let is_disabled = is_true(text(schema, account, DISABLED));
        let holds_name = schema.name(HOLDS).name;
        let holds = values(account, &holds_name);
        let has_own_hold = holds.iter().any(|value| Some(value.as_str()) == hold);
        // If `disabled` is set without any hold, only the state shows that the source has set it.
        // The server verifies who really did.
        let has_own_flag = holds.is_empty() && is_disabled && state.cause.is_some();
        let is_disabled_by_source = has_own_hold || has_own_flag;
        match (presence, is_disabled_by_source) {
            (Presence::Inactive | Presence::Missing, false) => {
                let edit = match hold {
                    Some(hold) => AttributeEdit::add(&holds_name, [hold.to_owned()]),
                    // An account that cannot have holds gets the flag `disabled` instead.
                    None if !is_disabled => set(schema, DISABLED, "true"),
                    None => return None,
                };
                state.cause = Some(presence);
                Some(edit)
            }
            (Presence::Inactive, true) => {
                state.cause = Some(Presence::Inactive);
                None
            }
            // The cause stays: a terminated user who drops out of the source is still terminated.
            (Presence::Missing, true) => None,
            // Being listed again enables a user who was missing, but not one who was terminated.
            (Presence::Listed, true) if state.cause != Some(Presence::Missing) => None,
            (Presence::Active | Presence::Listed, _) => {
                state.cause = None;
                is_disabled_by_source.then(|| match hold {
                    Some(hold) => AttributeEdit::remove(&holds_name, [hold.to_owned()]),
                    None => AttributeEdit::clear(&schema.name(DISABLED).name),
                })
            }
        }
    }

    /// Applies the earlier of the source's expiry and an admin's.
    fn expiry_edit(&self, account: &[Attribute], state: &mut SourceState) -> Option<AttributeEdit> {
        let source_expiry = self.end.as_ref()?;
        let stored = Expiry::from_attributes(account);
        // If the stored expiry is the one that the source wrote, the admin's is the one that it
        // replaced. Otherwise an admin has set the stored one. Without `state.end` (after an
        // upgrade, for example), an expiry that equals the source's is attributed to the source.
        let last_written = state.end.as_ref().unwrap_or(source_expiry);
        let admin_expiry = if *last_written == stored {
            state.replaced.clone()
        } else {
            stored.clone()
        };
        let end = source_expiry.min(&admin_expiry).clone();
        // Remember the admin's expiry while the source's overrides it, so that it applies again if
        // the source extends or removes its own.
        if *source_expiry < admin_expiry {
            state.end = Some(source_expiry.clone());
            state.replaced = admin_expiry;
        } else if state.end.is_some() {
            // The admin's expiry applies, so the source has none in effect.
            state.end = Some(Expiry::Never);
            state.replaced = Expiry::Never;
        }
        if end == stored {
            return None;
        }
        match end {
            Expiry::At(time) => Some(AttributeEdit::replace(EXPIRES, [time])),
            Expiry::Never => Some(AttributeEdit::clear(EXPIRES)),
        }
    }

    /// Explains why an account, after the run, has less access than this status grants.
    pub(super) fn access_warning(&self, schema: &Schema, account: &[Attribute]) -> Option<String> {
        if self.presence.is_none() || self.has_left(schema) {
            return None;
        }
        let block = login_block(schema, account);
        let is_disabled = block == Some(LoginBlock::Disabled);
        if is_disabled {
            let holds = values(account, &schema.name(HOLDS).name).iter();
            let holds = Hold::list(is_disabled, holds.map(String::as_str));
            let holds: Vec<_> = holds.iter().map(Hold::to_string).collect();
            let holds = holds.join(", ");
            return Some(format!(
                "the user stays disabled ({holds}) until you enable them"
            ));
        }
        let stored = Expiry::from_attributes(account);
        let Expiry::At(time) = &stored else {
            return None;
        };
        let fix = "clear its expires attribute";
        match &self.end {
            Some(end) if stored < *end => Some(format!(
                "the account still expires at {time}, because this source did not set that expiry; {fix}"
            )),
            None if block == Some(LoginBlock::Expired) => Some(format!(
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

impl Expiry {
    pub(super) fn from_attributes(account: &[Attribute]) -> Self {
        let time = values(account, EXPIRES).first();
        time.cloned().map_or(Self::Never, Self::At)
    }
}

impl SourceState {
    /// Parses a value of `migrated_state`, such as `inactive end=TIME was=TIME`. Unknown words are
    /// ignored.
    pub(super) fn parse(text: &str) -> Self {
        let mut state = Self::default();
        for word in text.split(' ') {
            match word.split_once('=').unwrap_or((word, "")) {
                ("absent", "") => state.cause = Some(Presence::Missing),
                ("inactive", "") => state.cause = Some(Presence::Inactive),
                ("end", "none") => state.end = Some(Expiry::Never),
                ("end", time) => state.end = Some(Expiry::At(time.to_owned())),
                ("was", time) => state.replaced = Expiry::At(time.to_owned()),
                _ => {}
            }
        }
        state
    }

    /// The state of a source that tracks only whether it has disabled the user.
    pub(super) fn from_flag(has_disabled: bool) -> Self {
        Self {
            cause: has_disabled.then_some(Presence::Inactive),
            ..Self::default()
        }
    }

    /// From now on, attributes any expiry that the source did not write to an admin.
    pub(super) fn track_expiry(&mut self) {
        self.end.get_or_insert_default();
    }

    /// The edit that stores this state.
    pub(super) fn edit(&self, schema: &Schema) -> AttributeEdit {
        if *self == Self::default() {
            AttributeEdit::clear(&schema.name(MIGRATED_STATE).name)
        } else {
            set(schema, MIGRATED_STATE, &self.to_string())
        }
    }
}

impl fmt::Display for SourceState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut words = Vec::new();
        match self.cause {
            Some(Presence::Missing) => words.push("absent".to_owned()),
            Some(Presence::Inactive) => words.push("inactive".to_owned()),
            Some(Presence::Active | Presence::Listed) | None => {}
        }
        match &self.end {
            Some(Expiry::At(time)) => words.push(format!("end={time}")),
            Some(Expiry::Never) => words.push("end=none".to_owned()),
            None => {}
        }
        if let Expiry::At(time) = &self.replaced {
            words.push(format!("was={time}"));
        }
        f.write_str(&words.join(" "))
    }
}

/// Explains why an account has less access than the line of a plain import states.
pub(in crate::import) fn access_warning(
    schema: &Schema,
    line: &ParsedAccount,
    account: &[Attribute],
) -> Option<String> {
    Status::from_record(line, None).access_warning(schema, account)
}

/// Whether these values of a record are part of its status, and so are written by
/// [`Status::edits`]. Invalid values are not: they are sent as they are, so that the server rejects
/// the record.
pub(super) fn is_status_value(name: &str, values: &[String]) -> bool {
    let syntax = match name {
        "disabled" => AttributeSyntax::Flag,
        EXPIRES | VALID_FROM => AttributeSyntax::Time,
        _ => return false,
    };
    values.iter().all(|value| syntax.parse(value).is_ok())
}

/// What keeps an account with these attributes from logging in now.
pub(super) fn login_block(schema: &Schema, account: &[Attribute]) -> Option<LoginBlock> {
    LoginBlock::evaluate(|number| text(schema, account, number), SystemClock.now())
}

/// Predicts the attributes of an account after edits, with `disabled` following the holds.
pub(super) fn predict<'a>(
    schema: &Schema,
    account: &'a [Attribute],
    edits: &[AttributeEdit],
) -> Cow<'a, [Attribute]> {
    if edits.is_empty() {
        return Cow::Borrowed(account);
    }
    let mut attributes = apply_edits(account, edits);
    let holds = schema.name(HOLDS).name;
    if edits.iter().any(|edit| edit.attribute == holds) {
        let is_held = !values(&attributes, &holds).is_empty();
        attributes = apply_edits(&attributes, &[set(schema, DISABLED, &is_held.to_string())]);
    }
    Cow::Owned(attributes)
}

/// Applies edits to the attributes of an account. Unlike [`predict`], it derives nothing.
pub(super) fn apply_edits(account: &[Attribute], edits: &[AttributeEdit]) -> Vec<Attribute> {
    let mut attributes = account.to_vec();
    for edit in edits {
        let mut values = values(&attributes, &edit.attribute).to_vec();
        apply_edit(&mut values, edit);
        attributes.retain(|attribute| attribute.name != edit.attribute);
        if !values.is_empty() {
            let name = edit.attribute.clone();
            attributes.push(Attribute { name, values });
        }
    }
    attributes
}

fn normalize(syntax: AttributeSyntax, text: &str) -> Option<String> {
    Some(syntax.parse(text).ok()?.to_string())
}
