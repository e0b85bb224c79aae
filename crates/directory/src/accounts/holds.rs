//! Holds: the reasons why an account is disabled, one for each writer that disabled it.
//!
//! **Invariant:** `disabled` is true exactly while an account has a hold. Setting `disabled` adds
//! the manual hold, and unsetting it lifts all holds. An automatic writer never edits `disabled`:
//! it adds and removes its own value of `holds`.
//!
//! The manual hold is stored in `holds` only together with other holds. Otherwise it is implied:
//! `disabled` is set and `holds` is empty. An account that only admins have disabled thus looks as
//! it did below feature level 15, which introduced holds.
//!
//! A *writer* is whoever disables accounts: an admin, or an automatic one such as the inactivity
//! check, a SCIM client or the sync of a source. See [`Hold`].

use std::{borrow::Cow, fmt};

use crate::{
    accounts::inactivity,
    engine::{
        command::Principal,
        event::ObjectChangeKind,
        execute::{ExecutionError, reject_violation},
        level::FeatureLevel,
        view::{ObjectView, StateView},
    },
    history::{change_record::ChangeRecord, versions::last_change_where},
    model::{
        ChangeAuthor, Revision, Time,
        edit::{AttributeEdit, EditAction},
        id::ObjectId,
        object::{DirectoryObject, ObjectKind, SchemaViolation},
        schema::{DISABLED, EXTERNAL_ID, HOLDS, MANAGED_BY, MIGRATED_STATE},
        value::{AttributeValue, is_true},
    },
    permissions::{Role, has_permanent_admin, roles_of},
    sources::is_source,
};

/// Maximum number of holds on one account. One slot is reserved for the manual hold.
pub(crate) const HOLDS_MAX: usize = 16;
/// Prefix of the name of a Keycloak migration, in `managed_by` and in holds. The realm follows.
pub const KEYCLOAK_SOURCE: &str = "keycloak:";

/// A reason why an account is disabled.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Hold {
    /// An admin disabled the account.
    Manual,
    /// The user did not log in for the time in the setting `dormant_after`.
    Inactivity,
    /// The SCIM client with this username deactivated the user.
    Scim(String),
    /// A source or a script disabled the user. It is named as in `managed_by`, such as `import:hr`.
    Source(String),
}

impl Hold {
    /// Parses a value of the attribute `holds`.
    pub fn parse(text: &str) -> Self {
        match (text, text.strip_prefix("scim:")) {
            ("manual", _) => Self::Manual,
            ("inactivity", _) => Self::Inactivity,
            (_, Some(client)) => Self::Scim(client.to_owned()),
            (_, None) => Self::Source(text.to_owned()),
        }
    }

    /// The holds of an account with this flag and these values of `holds`.
    pub fn list<'a>(is_disabled: bool, stored: impl IntoIterator<Item = &'a str>) -> Vec<Self> {
        let mut holds: Vec<_> = stored.into_iter().map(Self::parse).collect();
        if is_disabled && holds.is_empty() {
            holds.push(Self::Manual);
        }
        holds
    }

    /// Whether its writer adds this hold again at its next run, after an admin has lifted it.
    pub fn is_reapplied(&self) -> bool {
        match self {
            Self::Manual | Self::Inactivity => false,
            Self::Scim(_) => true,
            // A Keycloak migration copies only what has changed in the realm.
            Self::Source(source) => !source.starts_with(KEYCLOAK_SOURCE),
        }
    }

    /// The edit that adds this hold.
    pub fn add(&self) -> AttributeEdit {
        edit(EditAction::Add(vec![self.value()]))
    }

    /// The edit that lifts this hold, and no other.
    pub fn lift(&self) -> AttributeEdit {
        edit(EditAction::Remove(vec![self.value()]))
    }

    fn value(&self) -> AttributeValue {
        AttributeValue::Text(self.to_string())
    }
}

/// Formats the value of the attribute `holds`.
impl fmt::Display for Hold {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Manual => f.write_str("manual"),
            Self::Inactivity => f.write_str("inactivity"),
            Self::Scim(client) => write!(f, "scim:{client}"),
            Self::Source(source) => f.write_str(source),
        }
    }
}

fn edit(action: EditAction) -> AttributeEdit {
    AttributeEdit {
        attribute: HOLDS,
        action,
    }
}

impl DirectoryObject {
    /// The reasons why the account is disabled; empty if it is not.
    pub fn holds(&self) -> Vec<Hold> {
        Hold::list(self.is_set(DISABLED), self.texts(HOLDS))
    }

    /// Disables the account until an admin enables it, whatever other holds are lifted.
    pub(crate) fn hold_manually(&mut self) {
        self.set_disabled();
        // Without other holds, the manual one is implied.
        if let Some(holds) = self.attributes.get_mut(&HOLDS)
            && !holds.contains(&Hold::Manual.value())
        {
            holds.push(Hold::Manual.value());
        }
    }

    fn set_disabled(&mut self) {
        let flag = AttributeValue::Text("true".to_owned());
        self.attributes.insert(DISABLED, vec![flag]);
    }

    /// Restores the invariant after an edit of `disabled` or `holds`. `before` are the holds that
    /// the account had until then.
    pub(crate) fn settle_holds(
        &mut self,
        before: Vec<Hold>,
        edit: &AttributeEdit,
    ) -> Result<(), SchemaViolation> {
        let unsets_disabled = edit.attribute != HOLDS && !self.is_set(DISABLED);
        let mut holds: Vec<Hold> = Vec::new();
        // Unsetting `disabled` lifts all holds.
        if !unsets_disabled {
            holds.extend(self.texts(HOLDS).map(Hold::parse));
            if is_held_manually_after(edit, &before) && !holds.contains(&Hold::Manual) {
                holds.push(Hold::Manual);
            }
        }
        let automatic_count = holds.iter().filter(|hold| **hold != Hold::Manual).count();
        // One of the `HOLDS_MAX` slots is reserved for the manual hold.
        if automatic_count >= HOLDS_MAX {
            let values_max = HOLDS_MAX - 1;
            return Err(SchemaViolation::TooMany { values_max });
        }
        // The manual hold is stored only together with others.
        let stored: &[Hold] = if automatic_count == 0 { &[] } else { &holds };
        self.set_values(HOLDS, stored.iter().map(Hold::value).collect());
        // Derive `disabled` from the holds.
        if holds.is_empty() && self.is_set(DISABLED) {
            self.attributes.remove(&DISABLED);
        } else if !holds.is_empty() && !self.is_set(DISABLED) {
            self.set_disabled();
        }
        Ok(())
    }

    /// Whether the SCIM client with this account created the user, or gave it an external ID.
    /// Such an ID starts with the client's username and a colon.
    fn is_provisioned_by(&self, client: &Self) -> bool {
        let prefix = format!("{}:", client.username());
        client.kind == ObjectKind::Service
            && self.kind == ObjectKind::User
            && (self.created.actor == ChangeAuthor::Account(client.id)
                || self.texts(EXTERNAL_ID).any(|id| id.starts_with(&prefix)))
    }
}

/// Whether an edit adds the manual hold, or keeps the one in `before`. That hold may be implied, so
/// the stored values do not tell. Not for an edit that unsets `disabled`.
fn is_held_manually_after(edit: &AttributeEdit, before: &[Hold]) -> bool {
    let had_manual = before.contains(&Hold::Manual);
    if edit.attribute != HOLDS {
        // Setting `disabled` adds the manual hold. A removal that left it set changes nothing.
        return had_manual || !matches!(edit.action, EditAction::Remove(_));
    }
    match &edit.action {
        EditAction::Remove(lifted) => had_manual && !lifted.contains(&Hold::Manual.value()),
        // New values replace the manual hold too. If they list it, it is among the stored values.
        EditAction::Replace(values) => had_manual && values.is_empty(),
        EditAction::Add(_) | EditAction::Clear | EditAction::Assign => had_manual,
    }
}

/// Whether these edits only add or lift the hold of the SCIM client that provisioned the user.
/// A user manager may do that even to a user with a role.
pub(crate) fn is_own_hold<O: ObjectView>(
    objects: &O,
    client: &ObjectId,
    user: &DirectoryObject,
    edits: &[AttributeEdit],
) -> Result<bool, O::Error> {
    let [edit] = edits else {
        return Ok(false);
    };
    Ok(edit.attribute == HOLDS
        && objects.object(client)?.is_some_and(|client| {
            let hold = Hold::Scim(client.username().to_owned());
            user.is_provisioned_by(&client) && [hold.add(), hold.lift()].contains(edit)
        }))
}

/// If an account is disabled without a stored hold, prepends an edit that stores the hold of the
/// writer that disabled it, according to the history. This migrates accounts disabled below feature
/// level 15. `edits` must already be authorized.
pub(crate) fn migrate_hold<'a, V: StateView>(
    view: &V,
    account: &DirectoryObject,
    edits: &'a [AttributeEdit],
) -> Result<Cow<'a, [AttributeEdit]>, V::Error> {
    let touches_holds = |edit: &AttributeEdit| {
        let mut texts = edit
            .action
            .values()
            .iter()
            .filter_map(AttributeValue::as_text);
        edit.attribute == HOLDS || (edit.attribute == DISABLED && texts.any(is_true))
    };
    // `holds()` is `[Manual]` exactly if the account is disabled without a stored hold.
    if !edits.iter().any(touches_holds)
        || account.holds() != [Hold::Manual]
        || view.level()? < FeatureLevel::HOLDS
    {
        return Ok(Cow::Borrowed(edits));
    }
    // Find the change that disabled the account. If `holds` was changed with it or later, holds
    // were already in use, so the manual hold is real and there is nothing to migrate.
    let changes_disabled_or_holds = |record: &ChangeRecord| {
        record.attributes.contains_key(&DISABLED) || record.attributes.contains_key(&HOLDS)
    };
    let hold = match last_change_where(view, Revision(0), account, changes_disabled_or_holds)? {
        Some((_, record)) if !record.attributes.contains_key(&HOLDS) => {
            disabling_writer(view, account, &record)?
        }
        Some(_) | None => None,
    };
    Ok(match hold {
        Some(hold) => {
            let store_hold = AttributeEdit::set(HOLDS, hold.value());
            Cow::Owned([&[store_hold], edits].concat())
        }
        None => Cow::Borrowed(edits),
    })
}

/// The automatic writer that disabled an account in this change, if the record proves one.
fn disabling_writer<O: ObjectView>(
    objects: &O,
    account: &DirectoryObject,
    record: &ChangeRecord,
) -> Result<Option<Hold>, O::Error> {
    if record.stamp.is_by_server() && record.reason == inactivity::REASON {
        return Ok(Some(Hold::Inactivity));
    }
    // Below the feature level of holds, a sync set `migrated_state` to `absent…` or `inactive…` for
    // the users whom it disabled.
    let is_absent_or_inactive = |values: &[AttributeValue]| {
        let state = values.first().and_then(AttributeValue::as_text);
        state.is_some_and(|state| state.starts_with("absent") || state.starts_with("inactive"))
    };
    let state_change = record.attributes.get(&MIGRATED_STATE);
    let source = account.text(MANAGED_BY);
    let is_by_sync = source.starts_with("import:")
        && state_change.is_some_and(|change| is_absent_or_inactive(&change.after));
    // A Keycloak migration is recognized by any change of `migrated_state` in the same record. A
    // restore record lists all attributes, so it proves nothing.
    let is_by_migration = source.starts_with(KEYCLOAK_SOURCE)
        && state_change.is_some()
        && record.change_kind != ObjectChangeKind::Restored;
    if is_by_sync || is_by_migration {
        return Ok(Some(Hold::Source(source.to_owned())));
    }
    let ChangeAuthor::Account(author) = &record.stamp.actor else {
        return Ok(None);
    };
    let client = objects.object(author)?;
    let client = client.filter(|client| account.is_provisioned_by(client));
    Ok(client.map(|client| Hold::Scim(client.username().to_owned())))
}

/// Rejects a hold that would lock out the last admin. A client with an admin certificate is an
/// admin itself, so it may always add one.
pub(crate) fn check_last_admin<V: StateView>(
    view: &V,
    now: Time,
    principal: &Principal,
    account: &DirectoryObject,
    edits: &[AttributeEdit],
) -> Result<(), ExecutionError<V::Error>> {
    let adds_hold =
        |edit: &AttributeEdit| edit.attribute == HOLDS && matches!(edit.action, EditAction::Add(_));
    // The sync of a source also runs as `Principal::Admin`, but is not exempt.
    let has_admin_certificate = matches!(principal, Principal::Admin(name) if !is_source(name));
    if !edits.iter().any(adds_hold) || has_admin_certificate {
        return Ok(());
    }
    let is_active_admin =
        account.may_log_in(now) && roles_of(view, &account.id)?.contains(&Role::Operator);
    if is_active_admin && !has_permanent_admin(view, now, |other| Ok(other.id != account.id))? {
        return reject_violation(view.schema(), HOLDS, SchemaViolation::LastAdmin);
    }
    Ok(())
}
