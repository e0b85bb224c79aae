//! Compares the users of an export with the accounts of the directory, before anything changes.
//!
//! Names and addresses are kept as hashes of 64 bits. A collision only refuses a name or leaves out an address.

use std::{
    collections::{HashMap, HashSet},
    pin::pin,
};

use futures_util::TryStreamExt as _;
use quorid_api::{Account, Read, proto::deleted_object::Object};
use quorid_directory::{AttributeSyntax, FORMER_SUBJECT, MAIL, MANAGED_BY, MIGRATED_STATE, Schema};
use quorid_formats::{
    entries::normal_name,
    keycloak::{Person, PersonRules},
};
use quorid_plans::{document::migration::MIGRATED, import::ledger::content_hash, names::values};
use sha2::{Digest as _, Sha256};
use uuid::Uuid;

use super::{files::Export, leavers::DELETED_STATE};
use crate::shared::{context::Context, errors::CommandResult};

/// A subject, as a digest. It selects an account, so it must not collide.
pub(super) type Subject = [u8; 16];

pub(super) fn subject(text: &str) -> Subject {
    let digest = Sha256::digest(text);
    std::array::from_fn(|at| digest[at])
}

/// A person with a former subject.
pub(super) struct Known {
    pub(super) id: Uuid,
    pub(super) login_name: Box<str>,
    /// The attribute `migrated_state`.
    pub(super) state: Box<str>,
    /// Whether an earlier run for this realm has made the account.
    pub(super) is_owned: bool,
    /// Whether something else manages the account, such as the migration of another realm.
    is_foreign: bool,
    /// Whether an earlier run has deleted the account.
    pub(super) is_deleted: bool,
    pub(super) is_exported: bool,
    /// Whether Keycloak has disabled the person since the last run.
    pub(super) is_newly_disabled: bool,
    /// Whether another user of the export has the account's name or address.
    pub(super) is_succeeded: bool,
    /// Indexes of the groups that the person is still to join.
    pub(super) groups: Vec<usize>,
}

/// The way in which a user of the export differs from its record.
pub(super) enum Exception {
    /// It is not imported, for this reason.
    Rejected(String),
    /// Its mail address, its new login name, or both belong to other accounts.
    Taken { mail: bool, name: bool },
    /// It gets the name or the address of a person whom the run deletes.
    Successor,
}

#[derive(Default)]
pub(super) struct Census {
    pub(super) known: HashMap<Subject, Known>,
    /// By the number of the user in the export.
    pub(super) exceptions: HashMap<usize, Exception>,
    /// Whether anybody must add a second factor.
    pub(super) lacks_factors: bool,
    /// The name of a realm besides this one that has accounts here.
    other_realm: Option<String>,
    /// Whether this realm has an account here.
    is_present: bool,
    /// The subject of the holder of each login name and address.
    holders: HashMap<u64, Subject>,
}

impl Census {
    /// Reads the accounts, also those that an earlier run of this `owner` has deleted.
    pub(super) async fn of_directory(
        owner: &str,
        schema: &Schema,
        context: &Context,
    ) -> CommandResult<Self> {
        let mut census = Self::default();
        let mut accounts = pin!(context.client.accounts(Read::Linearizable));
        while let Some(account) = accounts.try_next().await? {
            census.add(&account, owner, schema, false);
        }
        let mut deleted = pin!(context.client.deleted(Read::Linearizable));
        while let Some(deleted) = deleted.try_next().await? {
            if let Some(Object::Account(account)) = deleted.object
                && values(&account.attributes, &schema.name(MIGRATED_STATE).name) == [DELETED_STATE]
            {
                census.add(&account, owner, schema, true);
            }
        }
        Ok(census)
    }

    fn add(&mut self, account: &Account, owner: &str, schema: &Schema, is_deleted: bool) {
        let all = |attribute| values(&account.attributes, &schema.name(attribute).name);
        let first = |attribute| all(attribute).first().map_or("", String::as_str);
        if first(MANAGED_BY) == owner {
            self.is_present = true;
        } else if let Some(realm) = first(MANAGED_BY)
            .strip_prefix(MIGRATED)
            .filter(|_| !is_deleted)
        {
            self.other_realm.get_or_insert_with(|| realm.to_owned());
        }
        let own = subject(first(FORMER_SUBJECT));
        let keys = all(MAIL)
            .iter()
            .map(|address| mail_key(address))
            .chain([name_key(&account.login_name)]);
        self.holders.extend(keys.map(|key| (key, own)));
        if let (false, Ok(id)) = (first(FORMER_SUBJECT).is_empty(), account.id.parse()) {
            let known = Known {
                id,
                login_name: account.login_name.as_str().into(),
                state: first(MIGRATED_STATE).into(),
                is_owned: first(MANAGED_BY) == owner,
                is_foreign: !["", owner].contains(&first(MANAGED_BY)),
                is_deleted,
                is_exported: false,
                is_newly_disabled: false,
                is_succeeded: false,
                groups: Vec::new(),
            };
            self.known.insert(own, known);
        }
    }

    /// The realm to which the first run for this one would add it.
    pub(super) fn other_realm(&self) -> Option<&str> {
        self.other_realm.as_deref().filter(|_| !self.is_present)
    }

    /// Whether an earlier run has brought people.
    pub(super) fn has_owned(&self) -> bool {
        self.known
            .values()
            .any(|known| known.is_owned && !known.is_deleted)
    }

    /// Compares the users of the export. `deletes` says that those whom it lacks will be deleted.
    pub(super) fn compare(
        &mut self,
        export: &Export,
        rules: &PersonRules,
        deletes: bool,
    ) -> CommandResult {
        let mut seen = HashSet::new();
        let mut conflicts = Vec::new();
        let mut numbers = 0..;
        export.persons(|_, _, user| {
            let number = numbers.next().expect("the numbers do not end");
            let mut person = rules.person(&user);
            person
                .groups
                .extend(person.needs_factor.then_some(rules.site.factor_group()));
            match self.enter(&person, &mut seen) {
                Ok([None, None]) => {}
                Ok(holders) => conflicts.push((number, holders, person.subject, user.username)),
                Err(why) => drop(self.exceptions.insert(number, Exception::Rejected(why))),
            }
            Ok(())
        })?;
        // Only now is it known who has left.
        for (number, holders, id, name) in conflicts {
            let [has_lost_name, has_lost_mail] =
                holders.map(|holder| holder.is_some_and(|holder| !self.succeed(&holder, deletes)));
            let exception = if has_lost_name && !self.known.contains_key(&subject(&id)) {
                Exception::Rejected(self.advice(holders[0], &name, &id))
            } else if has_lost_name || has_lost_mail {
                Exception::Taken {
                    mail: has_lost_mail,
                    name: has_lost_name,
                }
            } else {
                Exception::Successor
            };
            self.exceptions.insert(number, exception);
        }
        self.holders = HashMap::new();
        Ok(())
    }

    /// Returns the other holders of the person's name and address.
    fn enter(
        &mut self,
        person: &Person,
        seen: &mut HashSet<Subject>,
    ) -> Result<[Option<Subject>; 2], String> {
        if person.subject.is_empty() {
            return Err("it has no id, so the file was not written by `kc.sh export`".to_owned());
        }
        let own = subject(&person.subject);
        if !seen.insert(own) {
            return Err("its id is there twice, and the first user with it counts".to_owned());
        }
        if let Some(known) = self.known.get_mut(&own) {
            if known.is_foreign {
                return Err(format!(
                    "its id is that of account {}, whose `managed_by` names another realm or source",
                    known.id
                ));
            }
            known.is_exported = true;
            known.is_newly_disabled = person.was_disabled_since(&known.state);
            known.groups.clone_from(&person.groups);
        }
        self.lacks_factors |= person.needs_factor;
        let keys = [
            Some(name_key(&person.account.login_name)),
            person.mail().map(mail_key),
        ];
        Ok(keys.map(|key| {
            Some(*self.holders.entry(key?).or_insert(own)).filter(|holder| *holder != own)
        }))
    }

    /// Marks a person whom the run deletes as one whose name and address pass on. Returns whether the holder is such a one.
    fn succeed(&mut self, holder: &Subject, deletes: bool) -> bool {
        let absent = self
            .known
            .get_mut(holder)
            .filter(|known| deletes && known.is_owned && !known.is_exported);
        absent.map(|known| known.is_succeeded = true).is_some()
    }

    fn advice(&self, holder: Option<Subject>, name: &str, id: &str) -> String {
        match holder.and_then(|holder| self.known.get(&holder)) {
            Some(known) if known.is_owned && !known.is_exported => "its name is taken by a person whom Keycloak no longer has; --delete replaces that account".to_owned(),
            Some(_) | None => format!(
                "its name is taken; rename one of them, or delete the account here and free its name. Only if they are the same person: quorid modify '{name}' --set 'former_subject={id}'"
            ),
        }
    }
}

fn name_key(login_name: &str) -> u64 {
    content_hash((
        "name",
        AttributeSyntax::LoginName.fold(&normal_name(login_name)),
    ))
}

fn mail_key(address: &str) -> u64 {
    let key = AttributeSyntax::Mail
        .parse(address)
        .map(|it| AttributeSyntax::Mail.folded_key(&it));
    content_hash(("mail", key.unwrap_or_default()))
}
