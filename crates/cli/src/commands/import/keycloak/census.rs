//! Compares the users of an export with the accounts of the directory, before anything changes.
//!
//! Names and addresses are kept as hashes of 64 bits. A collision only refuses a name or leaves out an address.

use std::{
    collections::{HashMap, HashSet},
    pin::pin,
};

use futures_util::TryStreamExt as _;
use quorid_api::Read;
use quorid_directory::{AttributeSyntax, FORMER_SUBJECT, MAIL, MANAGED_BY, MIGRATED_STATE};
use quorid_formats::{
    entries::normal_name,
    keycloak::{Person, PersonRules},
};
use quorid_plans::{import::ledger::content_hash, names::values};
use sha2::{Digest as _, Sha256};
use uuid::Uuid;

use super::files::Export;
use crate::shared::{
    context::Context,
    errors::{CommandFailure, CommandResult},
};

/// Number of problems that an error lists.
const PROBLEMS_MAX: usize = 10;

/// A subject, as a digest. It selects an account, so it must not collide.
pub(super) type Subject = [u8; 16];

pub(super) fn subject(text: &str) -> Subject {
    let digest = Sha256::digest(text);
    std::array::from_fn(|at| digest[at])
}

/// A person with a former subject.
pub(super) struct Known {
    pub(super) id: Uuid,
    /// The attribute `migrated_state`.
    pub(super) state: Box<str>,
    /// Whether an earlier run for this realm has made the account.
    pub(super) is_owned: bool,
    /// Whether something else manages the account, such as the migration of another realm.
    is_foreign: bool,
    pub(super) is_exported: bool,
}

#[derive(Default)]
pub(super) struct Census {
    pub(super) known: HashMap<Subject, Known>,
    /// Persons whose mail address belongs to another account.
    pub(super) without_mail: HashSet<Subject>,
    /// Whether anybody must add a second factor.
    pub(super) lacks_factors: bool,
}

impl Census {
    /// Fails if a user cannot be told from another account, or names a group that the realm lacks.
    pub(super) async fn take(
        export: &Export,
        rules: &PersonRules,
        context: &Context,
    ) -> CommandResult<Self> {
        let (mut census, schema) = (Self::default(), rules.columns.schema);
        let [former, owner, state, mail] =
            [FORMER_SUBJECT, MANAGED_BY, MIGRATED_STATE, MAIL].map(|it| schema.name(it).name);
        // The holder of each login name and address, by a hash of the holder's subject.
        let mut holders = HashMap::new();
        let mut accounts = pin!(context.client.accounts(Read::Linearizable));
        while let Some(account) = accounts.try_next().await? {
            let first = |name: &str| {
                values(&account.attributes, name)
                    .first()
                    .map_or("", String::as_str)
            };
            let addresses = values(&account.attributes, &mail)
                .iter()
                .map(|it| mail_key(it));
            holders.extend(
                addresses
                    .chain([name_key(&account.login_name)])
                    .map(|it| (it, content_hash(first(&former)))),
            );
            if let (false, Ok(id)) = (first(&former).is_empty(), account.id.parse()) {
                let known = Known {
                    id,
                    state: first(&state).into(),
                    is_owned: first(&owner) == rules.owner,
                    is_foreign: !["", &rules.owner].contains(&first(&owner)),
                    is_exported: false,
                };
                census.known.insert(subject(first(&former)), known);
            }
        }
        let (mut problems, mut count, mut seen) = (Vec::new(), 0, HashSet::new());
        export.persons(|file, position, user| {
            let checked = rules
                .person(&user)
                .and_then(|person| census.enter(&person, &mut holders, &mut seen));
            if let Err(why) = checked {
                count += 1;
                problems.extend(
                    (count <= PROBLEMS_MAX).then(|| {
                        format!("{file}, line {} ({}): {why}", position.line, user.username)
                    }),
                );
            }
            Ok(())
        })?;
        problems.iter().for_each(|it| context.out.warn(it));
        match count {
            0 => Ok(census),
            count => Err(CommandFailure::input(format!(
                "nothing was changed, because {count} of the users cannot be imported"
            ))),
        }
    }

    fn enter(
        &mut self,
        person: &Person,
        holders: &mut HashMap<u64, u64>,
        seen: &mut HashSet<Subject>,
    ) -> Result<(), String> {
        let (id, name, own) = (
            &person.subject,
            &person.account.login_name,
            content_hash(person.subject.as_str()),
        );
        if id.is_empty() {
            return Err("it has no id, so the file was not written by `kc.sh export`".to_owned());
        }
        if !seen.insert(subject(id)) {
            return Err(
                "its id is there twice; does the directory have files of two exports?".to_owned(),
            );
        }
        if *holders.entry(name_key(name)).or_insert(own) != own {
            return Err(format!(
                "its name is taken; rename one of them, or delete the account here and free its name. Only if they are the same person: quorid modify '{name}' --set 'former_subject={id}'"
            ));
        }
        if person
            .mail()
            .is_some_and(|it| *holders.entry(mail_key(it)).or_insert(own) != own)
        {
            self.without_mail.insert(subject(id));
        }
        if let Some(known) = self.known.get_mut(&subject(id)) {
            if known.is_foreign {
                return Err(format!(
                    "its id is that of account {}, whose `managed_by` names another realm or source",
                    known.id
                ));
            }
            known.is_exported = true;
        }
        self.lacks_factors |= person.needs_factor;
        Ok(())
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
