//! Makes the directory follow a source of users, such as an HR export, an LDAP server or a
//! Keycloak realm.
//!
//! A [`Planner`] reads the directory once and takes the source's records from any reader. The
//! resulting [`Plan`] disables first, then adds, and removes last, so that a user who changes
//! groups keeps access to an app that both grant.
//!
//! A *record* is a user as the source has it, and a *row* is a record after matching. A *key* is
//! the immutable id by which the source knows a user. The source has *claimed* an account if a run
//! has tied the account to it, and *adopts* an existing account by claiming it. The *deletion
//! threshold* limits how many users a run may take access from without approval. A *replica* is one
//! of the LDAP servers of a source.
//!
//! **Invariant:** nothing changes before the whole source was read and matched.
//!
//! **Invariant:** a source lifts only the restrictions that it has set (`status`), and removes the
//! attributes that it has written and no longer has (`ownership`).
//!
//! **Invariant:** the order of the records does not matter (`conflicts`, `groups::naming`).
//!
//! **Invariant:** an invalid value drops only that value, and an invalid record blocks only its own
//! user. A record that is rejected for what it grants still revokes access (`withdrawals`).
//!
//! **Invariant:** access that one replica has revoked does not return through another (`replicas`).
//!
//! **Invariant:** a user with a role is enabled again only with approval.
//!
//! **Invariant:** no request is sent for an unchanged user.

mod conflicts;
mod deletions;
mod error;
mod file;
mod groups;
mod matching;
mod members;
mod ownership;
mod plan;
mod planner;
mod privileges;
mod realm;
mod replicas;
mod returning;
mod run;
mod snapshot;
mod status;
mod withdrawals;
mod writer;

use quorid_api::{Attribute, AttributeEdit};
use quorid_directory::{AttributeNumber, EXTERNAL_ID, MANAGED_BY, PASSWORD_SOURCE, Schema};

pub(crate) use self::replicas::{Doubt, Replica};
pub use self::{
    plan::Plan,
    planner::Planner,
    realm::{RealmPlan, RealmPlanner, Standing},
    run::Outcome,
};
pub(super) use self::{privileges::PrivilegedRules, status::access_warning, writer::Writer};
use crate::model::names::values;

/// Prefix of the ID of a live source.
const LIVE_PREFIX: &str = "ldap:";
/// Prefix of the ID of a source of files.
const FILE_PREFIX: &str = "import:";
const EMPLOYEE_NUMBER: &str = "employee_number";

/// A source of users, with the options of this run.
#[derive(Clone, Debug)]
pub struct Source {
    /// Identifies the source in the directory, such as `import:hr` or `ldap`.
    pub id: String,
    /// How far the source is authoritative.
    pub mode: Mode,
    /// Whether the run may hand over accounts that have credentials: adopt one after the first
    /// run, rename and enable one, or swap usernames.
    pub adopts: bool,
    /// Whether an inactive record without an account is skipped instead of created.
    pub skips_inactive: bool,
}

/// How far a source is authoritative.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mode {
    /// The source owns its users and groups through `managed_by`, and its key is the employee
    /// number. Missing users are disabled, within the deletion threshold, and nobody gets a role.
    Sync,
    /// The source is being replaced, so it owns nothing. Missing users are disabled, within the
    /// deletion threshold. Records have their key in `source_id`, and accounts keep it in
    /// `external_id`.
    Migration,
    /// The leader syncs the source on a schedule, and it checks its users' passwords. It owns its
    /// groups, and missing users are disabled, within the deletion threshold. Records have their
    /// key in `source_id`, and accounts keep it in `password_source`, which only admins write. So
    /// the source may give roles.
    Live,
    /// A Keycloak realm that is being replaced. It owns its users through `managed_by`, finds them
    /// only by `former_subject`, and disables missing users, within the deletion threshold.
    Realm,
}

impl Mode {
    /// Whether an admin runs the source until it is replaced. Its terminations and dynamic groups
    /// then do not count toward the deletion threshold.
    fn is_migration(self) -> bool {
        matches!(self, Self::Migration | Self::Realm)
    }

    fn is_ldap(self) -> bool {
        matches!(self, Self::Migration | Self::Live)
    }
}

impl Source {
    /// The source of files with this name, such as `hr`.
    #[must_use]
    pub fn file(name: &str, adopts: bool, skips_inactive: bool) -> Self {
        Self {
            id: format!("{FILE_PREFIX}{name}"),
            mode: Mode::Sync,
            adopts,
            skips_inactive,
        }
    }

    /// The name that [`file`](Self::file) was given. `None` for other sources.
    pub(super) fn file_name(&self) -> Option<&str> {
        self.id.strip_prefix(FILE_PREFIX)
    }

    /// The stored LDAP source with this name.
    pub(crate) fn live(name: &str, adopts: bool) -> Self {
        Self {
            id: format!("{LIVE_PREFIX}{name}"),
            mode: Mode::Live,
            adopts,
            skips_inactive: true,
        }
    }

    /// The text before the `:` in the keys that accounts store.
    fn key_prefix(&self) -> &str {
        match self.id.strip_prefix(LIVE_PREFIX) {
            Some(name) if self.mode == Mode::Live => name,
            _ => &self.id,
        }
    }

    /// The immutable key among the attributes of a record or an account, in comparable form.
    fn key(&self, schema: &Schema, attributes: &[Attribute]) -> Option<String> {
        let own_id = |number| {
            let mut ids = values(attributes, &schema.name(number).name).iter();
            ids.find(|id| self.is_own_id(id))
        };
        let key = match self.mode {
            Mode::Sync => values(attributes, EMPLOYEE_NUMBER).first(),
            Mode::Migration => own_id(EXTERNAL_ID),
            Mode::Live => own_id(PASSWORD_SOURCE),
            Mode::Realm => None,
        };
        Some(key?.trim().to_ascii_lowercase())
    }

    fn key_name(&self) -> &'static str {
        match self.mode {
            Mode::Sync => "employee number",
            Mode::Migration | Mode::Live | Mode::Realm => "id at the source",
        }
    }

    /// Whether a stored id has the form `PREFIX:…`, with the prefix of this LDAP source.
    fn is_own_id(&self, key: &str) -> bool {
        let rest = key.strip_prefix(self.key_prefix());
        self.mode.is_ldap() && rest.is_some_and(|rest| rest.starts_with(':'))
    }

    /// Whether an earlier run has claimed the account with these attributes.
    fn has_claimed(&self, schema: &Schema, attributes: &[Attribute]) -> bool {
        match self.mode {
            Mode::Sync | Mode::Realm => text(schema, attributes, MANAGED_BY) == self.id,
            Mode::Migration | Mode::Live => self.key(schema, attributes).is_some(),
        }
    }
}

/// The first value of a built-in attribute; empty if there is none.
fn text<'a>(schema: &Schema, attributes: &'a [Attribute], number: AttributeNumber) -> &'a str {
    values(attributes, &schema.name(number).name)
        .first()
        .map_or("", String::as_str)
}

/// The edit that gives a built-in attribute one value.
fn set(schema: &Schema, number: AttributeNumber, value: &str) -> AttributeEdit {
    AttributeEdit::replace(&schema.name(number).name, [value.to_owned()])
}

/// A temporary name for an account or group while its old name moves to another one. It is a valid
/// POSIX name.
fn interim_name(id: &str) -> String {
    format!("swap-{}", &id[id.len().saturating_sub(12)..])
}
