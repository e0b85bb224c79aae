//! Turns a record into the edits of its account.
//!
//! The planner calls this with the snapshot, and the run calls it again with the current account. A
//! restriction that an admin sets during a run is therefore kept.
//!
//! A source *claims* an account by writing its own ID, or its key for the user, to an attribute. A
//! *hold* is the mark by which it keeps a user disabled.
//!
//! A *record* is a user as the source has it. Its *status* says whether and when the user may log
//! in. The source is a file in `Mode::Sync`, an LDAP server that is being replaced in
//! `Mode::Migration`, an LDAP server that is synced on a schedule in `Mode::Live`, and a Keycloak
//! export in `Mode::Realm`.

use std::collections::{HashMap, HashSet};

use quorid_api::{Account, Attribute, AttributeEdit};
use quorid_directory::{
    EXTERNAL_ID, HOLDS, MANAGED_BY, MIGRATED_STATE, PASSWORD_SOURCE, SOURCE_ATTRIBUTES, SOURCE_ID,
    SOURCE_PASSWORD_TIME, SOURCE_REVOCATIONS, Schema,
};
use quorid_formats::{SERVICE, account::ParsedAccount, keycloak};

use super::{
    Mode, Source,
    status::{self, Presence, SourceState, Status},
    text,
};
use crate::{
    Result,
    import::{Import, difference::AccountDiff},
    model::{names::values, schema::supports},
};

/// The rules by which a source writes accounts.
#[derive(Clone)]
pub(in crate::import) struct Writer {
    pub(super) schema: Schema,
    pub(super) source: Source,
    /// Whether the feature level has `source_attributes`, `source_revocations` and
    /// `source_password_time`.
    pub(super) supports_bookkeeping: bool,
    /// Name of the source in a user's holds, a membership's origins and `source_attributes`.
    pub(super) origin: String,
    /// Ids of the accounts whose status this run leaves alone, because it awaits approval.
    pub(super) held_back: HashSet<String>,
    /// Usernames of the deleted accounts by id, for messages.
    pub(in crate::import) deleted: HashMap<String, String>,
}

impl Writer {
    pub(super) async fn new(import: &Import, source: Source) -> Result<Self> {
        let Import { client, schema, .. } = import;
        let origin = match source.mode {
            Mode::Sync | Mode::Live | Mode::Realm => source.id.clone(),
            Mode::Migration => format!("migrate:{}", source.id),
        };
        let supports_bookkeeping = supports(client, SOURCE_ATTRIBUTES).await?;
        Ok(Self {
            origin,
            supports_bookkeeping,
            deleted: HashMap::new(),
            held_back: HashSet::new(),
            schema: schema.clone(),
            source,
        })
    }

    /// The [key](Source::key) among the attributes of a record or an account.
    pub(super) fn key(&self, attributes: &[Attribute]) -> Option<String> {
        self.source.key(&self.schema, attributes)
    }

    /// Adds the source's claim to a record, and drops invalid values and what only the source
    /// itself may write.
    pub(super) fn prepare(&self, record: &mut ParsedAccount) {
        self.claim(record);
        self.leave_out_invalid(record);
    }

    /// Removes the attributes that a record must not set, and adds the one that ties the account to
    /// this source.
    fn claim(&self, record: &mut ParsedAccount) {
        // Removes an attribute from the record, and returns its values.
        let mut take = |number| {
            let name = self.schema.name(number).name;
            let taken = record.attributes.extract_if(.., |known| known.name == name);
            taken
                .flat_map(|attribute| attribute.values)
                .collect::<Vec<_>>()
        };
        // The sync keeps its own notes in these, so a record must not forge them.
        for number in [HOLDS, SOURCE_ATTRIBUTES, SOURCE_REVOCATIONS] {
            take(number);
        }
        if self.source.mode != Mode::Live || !self.supports_bookkeeping {
            take(SOURCE_PASSWORD_TIME);
        }
        if self.source.mode != Mode::Realm {
            take(MIGRATED_STATE);
        }
        // The attribute that claims the account, and its values.
        let (number, values) = match self.source.mode {
            // The realm's reader writes the claim and the state for the next run itself.
            Mode::Realm => return,
            Mode::Sync => {
                take(MANAGED_BY);
                (MANAGED_BY, vec![self.source.id.clone()])
            }
            // The key becomes `SOURCE:KEY`, and joins the record's other external ids.
            Mode::Migration => {
                let keys = take(SOURCE_ID).into_iter();
                let keys = keys.map(|key| format!("{}:{key}", self.source.id));
                (EXTERNAL_ID, keys.chain(take(EXTERNAL_ID)).collect())
            }
            Mode::Live => {
                for number in [PASSWORD_SOURCE, MANAGED_BY, EXTERNAL_ID] {
                    take(number);
                }
                let keys = take(SOURCE_ID).into_iter();
                let keys = keys.map(|key| format!("{}:{key}", self.source.key_prefix()));
                // A live source checks passwords itself, so its records bring no credentials.
                record.password = None;
                record.password_hash = None;
                record.credentials = None;
                record.id = None;
                record.is_foreign = false;
                record.groups.clear();
                (PASSWORD_SOURCE, keys.collect())
            }
        };
        if !values.is_empty() {
            let name = self.schema.name(number).name.into_owned();
            record.attributes.push(Attribute { name, values });
        }
    }

    pub(super) fn status(&self, record: &ParsedAccount) -> Status {
        match self.source.mode {
            Mode::Sync => Status::from_record(record, Some(Presence::Listed)),
            Mode::Migration | Mode::Live => Status::from_record(record, Some(Presence::Active)),
            // A realm fills `migrated_state` with digests, which leaves no room to remember who set
            // a date. Its dates are therefore ordinary attributes.
            Mode::Realm => Status::from_record(record, None).without_dates(),
        }
    }

    /// Whether these values of a record are written through its status.
    fn is_status(&self, name: &str, values: &[String]) -> bool {
        status::is_status_value(name, values)
            && (self.source.mode != Mode::Realm || name == "disabled")
    }

    /// Turns a prepared record into a new account.
    pub(super) fn complete_new(&self, record: &mut ParsedAccount) {
        let blank = Account {
            kind: if record.is_new_service() { SERVICE } else { "" }.to_owned(),
            ..Account::default()
        };
        let edits = self.status_edits(&blank, &self.status(record));
        record.id = None;
        record
            .attributes
            .retain(|attribute| !self.is_status(&attribute.name, &attribute.values));
        record.attributes.extend(status::apply_edits(&[], &edits));
    }

    /// The changes that a prepared record makes to its account.
    pub(in crate::import) fn diff(&self, account: &Account, record: &ParsedAccount) -> AccountDiff {
        let mut diff = self.diff_values(account, record);
        let external_id = self.schema.name(EXTERNAL_ID).name;
        // Two kinds of edits need a correction: that of the source's key, and those of the status.
        diff.edits.retain_mut(|edit| {
            // Other tools store their ids in the same attribute, so add the key instead of
            // replacing them, and only if the account does not have one yet.
            if edit.attribute == external_id
                && let [key] = edit.values.as_slice()
                && self.source.is_own_id(key)
            {
                *edit = AttributeEdit::add(&external_id, [key.clone()]);
                return self.key(&account.attributes).is_none();
            }
            // `status_edits` below replaces the plain edits of `disabled` and the dates.
            !self.is_status(&edit.attribute, &edit.values)
        });
        diff.edits
            .extend(self.status_edits(account, &self.status(record)));
        diff
    }

    /// Makes the next run compare a record again after one of its values was dropped. Only a realm
    /// needs this, because it skips unchanged records.
    pub(in crate::import) fn retry_next_time(&self, record: &mut ParsedAccount) {
        let name = self.schema.name(MIGRATED_STATE).name;
        let mut attributes = record.attributes.iter_mut();
        // A realm's `migrated_state` is one value: digests, separated by spaces. The first is that
        // of the profile. It is replaced with `-`, which matches no real one.
        if self.source.mode == Mode::Realm
            && let Some(state) = attributes.find(|attribute| attribute.name == name)
            && let Some((_, rest)) = state.values.concat().split_once(' ')
        {
            state.values = vec![format!("- {rest}")];
        }
    }

    /// The edits that give an account a status, and update the source's state.
    pub(super) fn status_edits(&self, account: &Account, status: &Status) -> Vec<AttributeEdit> {
        if self.held_back.contains(&account.id) {
            return Vec::new();
        }
        let Self { schema, source, .. } = self;
        let attributes = &account.attributes;
        let is_claimed = source.has_claimed(schema, attributes);
        let stored_state = text(schema, attributes, MIGRATED_STATE);
        // Service accounts have no holds.
        let hold = (account.kind != SERVICE).then_some(self.origin.as_str());
        let has_owner = || !values(attributes, &schema.name(MANAGED_BY).name).is_empty();
        // `migrated_state` belongs to whoever manages the account.
        let mut state = match source.mode {
            // A realm only reads it here, because its reader writes it.
            Mode::Realm => {
                let mut state = SourceState::from_flag(keycloak::was_disabled(stored_state));
                return status.edits(schema, hold, attributes, &mut state);
            }
            // An LDAP source neither reads nor writes it if `managed_by` is set.
            Mode::Migration | Mode::Live if has_owner() => {
                return status.edits(schema, hold, attributes, &mut SourceState::default());
            }
            // A file that is only now claiming the account overwrites it.
            Mode::Sync if !is_claimed => SourceState::default(),
            Mode::Sync | Mode::Migration | Mode::Live => SourceState::parse(stored_state),
        };
        let mut edits = status.edits(schema, hold, attributes, &mut state);
        // The source is claiming the account now. Record that it has seen the expiry, so that later
        // runs attribute any that it did not write to an admin.
        if !is_claimed && status.end.is_some() {
            state.track_expiry();
        }
        if account.kind != SERVICE && state.to_string() != stored_state {
            edits.push(state.edit(schema));
        }
        edits
    }
}
