//! Reapplies lost changes with ordinary requests. Values that have since changed in the cluster are
//! left alone.
//!
//! The *copy* is the data of the stopped server, and *lost* changes are those that only the copy
//! has. A `NetEffect` combines all lost changes of one object. An object that they created gets a
//! new ID when it is created again in the cluster.

use std::collections::{BTreeMap, HashMap};

use quorid_api::{
    Account, AccountName, Attribute, AttributeEdit, ChangeMembers, Client, DeleteAccount,
    DeleteGroup, Error, Group, GroupName, HistoryOf as ObjectName, MemberName, NewAccount,
    NewGroup, Password, PasswordChange, Read, Reason, TokenName, UpdateAccount, UpdateGroup,
};
use quorid_directory::{ObjectId, RequestId, Revision};
use quorid_formats::account::POSIX_NUMBER_NAME;
use quorid_server::salvage::DirectoryCopy;
use uuid::Uuid;

use super::{
    HistoryDifference, LaterChanges, READ_ERROR,
    net_effect::{self, NetEffect},
};
use crate::{
    commands::changes,
    shared::{
        errors::{CommandFailure, CommandResult, IntoCommandFailure as _},
        record::by_name,
    },
};

const LOGIN_NAME: &str = "login_name";
const REAL_NAME: &str = "real_name";
const GROUP_NAME: &str = "group_name";

/// Reapplies the lost changes. Returns a warning for each part that could not be reapplied.
pub(super) async fn redo(
    client: &Client,
    copy: &DirectoryCopy,
    difference: &HistoryDifference,
) -> CommandResult<Vec<String>> {
    let effects = net_effect::combine(copy.schema(), &difference.lost);
    let created = effects.iter().filter(|effect| effect.is_created);
    // A change without an object ID concerns the whole directory, and is never reapplied.
    let directory_changes = difference.lost.iter().filter(|change| change.id.is_empty());
    let mut redo = LostChangeWriter {
        client,
        copy,
        difference,
        new_ids: created.map(|effect| (effect.id.clone(), None)).collect(),
        warnings: directory_changes
            .map(|change| format!("{}: repeat this manually", changes::summary(change)))
            .collect(),
    };
    // Order matters. Deletions and renames come first, to free names that new objects may need.
    // References and members come last, because they need the new objects' IDs.
    let (new, existing): (Vec<_>, Vec<_>) = effects.iter().partition(|effect| effect.is_created);
    for effect in existing {
        let result = redo.delete_restore_or_rename(effect).await;
        redo.warn_if_rejected(effect, result)?;
    }
    for effect in new {
        let result = redo.create(effect).await;
        redo.warn_if_rejected(effect, result)?;
    }
    for effect in effects.iter().filter(|effect| !effect.is_deleted) {
        let result = redo.apply_remaining(effect).await;
        redo.warn_if_rejected(effect, result)?;
    }
    Ok(redo.warnings)
}

struct LostChangeWriter<'a> {
    client: &'a Client,
    copy: &'a DirectoryCopy,
    difference: &'a HistoryDifference,
    /// For each object that the lost changes created, its id in the cluster once it has one.
    new_ids: HashMap<String, Option<Uuid>>,
    warnings: Vec<String>,
}

/// An account or a group as the cluster has it.
struct ClusterObject {
    id: Uuid,
    etag: String,
    values: BTreeMap<String, Vec<String>>,
}

/// The lost changes of one object's attributes, split by whether they can be reapplied.
struct AttributePlan {
    /// Name and new values of each attribute that has not changed in the cluster since.
    edits: Vec<(String, Vec<String>)>,
    /// Attributes that have changed in the cluster too, or that refer to an object that could not
    /// be created again.
    conflicts: Vec<String>,
}

impl<'a> LostChangeWriter<'a> {
    /// Turns a rejection that affects only one object into a warning. Other failures are returned.
    fn warn_if_rejected(&mut self, effect: &NetEffect, result: CommandResult) -> CommandResult {
        match result {
            Err(failure) if failure.concerns_one_object() => {
                self.warn(effect, &failure.message);
                Ok(())
            }
            result => result,
        }
    }

    fn warn(&mut self, effect: &NetEffect, why: &str) {
        let kind = if effect.is_group { "group" } else { "account" };
        self.warnings.push(format!("{kind} {}: {why}", effect.name));
    }

    /// The ID that an object of the copy has in the cluster. Only objects that the lost changes
    /// created have a different one, or `None` while they have not been created again.
    fn id_in_cluster(&self, id: &str) -> Option<Uuid> {
        match self.new_ids.get(id) {
            Some(new_id) => *new_id,
            None => Uuid::try_parse(id).ok(),
        }
    }

    /// The cluster's changes of an object since the histories diverged. `id` is the object's id in
    /// the cluster.
    fn later_changes(&self, id: Uuid) -> Option<&'a LaterChanges> {
        self.difference.later.get(&id.to_string())
    }

    /// Deletes, restores or renames an object that the cluster knows.
    async fn delete_restore_or_rename(&mut self, effect: &NetEffect) -> CommandResult {
        let Some(id) = self.id_in_cluster(&effect.id) else {
            return Ok(());
        };
        let name = object_name(effect, id);
        let later = self.later_changes(id);
        let exists = self.find(&name).await?.is_some();
        // Repeat a deletion or a restore only if the cluster has not changed the object since.
        if exists && effect.is_deleted {
            if later.is_some() {
                let why = "not deleted, because it has since been changed in the cluster";
                self.warn(effect, why);
            } else {
                self.delete(&name).await?;
            }
        } else if !exists && !effect.is_deleted && effect.is_restored && later.is_none() {
            drop(self.client.restore(&name, None).await?);
        }
        if effect.is_purged && !later.is_some_and(|later| later.is_purged) {
            let why =
                format!("it was purged, which cannot be undone; repeat that manually for ID {id}");
            self.warn(effect, &why);
        }
        // Only rename here. `apply_remaining` sets the other attributes.
        if !effect.is_deleted
            && let Some(current) = self.find(&name).await?
        {
            let mut edits = self.plan_attributes(effect, &current).edits;
            edits.retain(|(attribute, _)| [LOGIN_NAME, GROUP_NAME].contains(&attribute.as_str()));
            self.update(effect, &current, edits, PasswordChange::Keep)
                .await?;
        }
        Ok(())
    }

    async fn delete(&self, name: &ObjectName) -> Result<(), Error> {
        match name.clone() {
            ObjectName::Account(name) => self.client.delete_account(DeleteAccount::of(name)).await,
            ObjectName::Group(group) => {
                let delete = DeleteGroup {
                    group,
                    etag: None,
                    request_id: None,
                };
                self.client.delete_group(delete).await
            }
        }
    }

    /// Creates an object again, without its references to other new objects.
    async fn create(&mut self, effect: &NetEffect) -> CommandResult {
        let has_no_new_reference =
            |values: &[String]| !values.iter().any(|value| self.new_ids.contains_key(value));
        let values: BTreeMap<_, _> = (effect.attributes.iter())
            .filter(|(_, change)| !change.after.is_empty() && has_no_new_reference(&change.after))
            .map(|(attribute, change)| (attribute.clone(), change.after.clone()))
            .collect();
        let derived = self.derived_request_ids(effect)?;
        let id = match self.try_create(effect, values.clone(), derived).await? {
            // The derived request IDs may have expired, or may replay a rejection from an earlier
            // run, so retry with new ones.
            Err(Error::Rejected(_)) => self.try_create(effect, values, [None, None]).await??,
            created => created?,
        };
        self.new_ids.insert(effect.id.clone(), Some(id));
        Ok(())
    }

    /// Request IDs for the two attempts of `try_create`. They are the same in each run of the
    /// command, so that a second run gets the object that the first one created.
    fn derived_request_ids(&self, effect: &NetEffect) -> CommandResult<[Option<Uuid>; 2]> {
        // A request ID consists of a revision and 64 random bits. Take those from the old object
        // ID, and flip one for the second attempt.
        let (_, random) = id_in_copy(effect)?.uuid().as_u64_pair();
        let last_common = Revision(self.difference.last_common.unwrap_or(0));
        Ok([random, random ^ 1].map(|random| Some(RequestId::new(last_common, random).uuid())))
    }

    /// Creates an object. If a unique value is taken in the cluster, retries with the next free
    /// POSIX number instead of the old one. The array has the request IDs for the two attempts.
    ///
    /// The outer error is a failure to read the copy. The inner one is the cluster's response.
    async fn try_create(
        &self,
        effect: &NetEffect,
        mut values: BTreeMap<String, Vec<String>>,
        [first_id, second_id]: [Option<Uuid>; 2],
    ) -> CommandResult<Result<Uuid, Error>> {
        let assign_posix_number = false;
        let first_attempt = self.send_create(effect, values.clone(), assign_posix_number, first_id);
        match first_attempt.await? {
            Err(Error::Rejected(rejection))
                if rejection.reason == Reason::ValueTaken
                    && values.remove(POSIX_NUMBER_NAME).is_some() =>
            {
                let assign_posix_number = true;
                self.send_create(effect, values, assign_posix_number, second_id)
                    .await
            }
            created => Ok(created),
        }
    }

    /// Sends one request for `try_create`, with the same nested result.
    async fn send_create(
        &self,
        effect: &NetEffect,
        mut values: BTreeMap<String, Vec<String>>,
        assign_posix_number: bool,
        request_id: Option<Uuid>,
    ) -> CommandResult<Result<Uuid, Error>> {
        // The request has separate fields for the names.
        values.remove(LOGIN_NAME);
        values.remove(GROUP_NAME);
        let full_name = values.remove(REAL_NAME);
        let attributes = values
            .into_iter()
            .map(|(name, values)| Attribute { name, values });
        let attributes = attributes.collect();
        if effect.is_group {
            let new = NewGroup {
                group_name: effect.name.clone(),
                attributes,
                assign_posix_number,
                request_id,
            };
            let created = self.client.create_group(new).await;
            return Ok(created.map(|group| ClusterObject::from_group(group).id));
        }
        let service = self.copy.is_service(&id_in_copy(effect)?);
        let new = NewAccount {
            login_name: effect.name.clone(),
            // The attribute has at most one value.
            real_name: full_name.unwrap_or_default().concat(),
            service: service.or_failure(CommandFailure::input, READ_ERROR)?,
            attributes,
            assign_posix_number,
            password_hash: self.password_hash(effect)?,
            request_id,
            ..NewAccount::default()
        };
        let created = self.client.create_account(new).await;
        Ok(created.map(|account| ClusterObject::from_account(account).id))
    }

    fn password_hash(&self, effect: &NetEffect) -> CommandResult<Option<Password>> {
        let hash = self.copy.password_hash(&id_in_copy(effect)?);
        let hash = hash.or_failure(CommandFailure::input, READ_ERROR)?;
        Ok(hash.map(|hash| hash.as_str().into()))
    }

    /// The last pass, once all objects exist: reapplies attributes, password, tokens and members.
    async fn apply_remaining(&mut self, effect: &NetEffect) -> CommandResult {
        let Some(id) = self.id_in_cluster(&effect.id) else {
            return Ok(());
        };
        let Some(current) = self.find(&object_name(effect, id)).await? else {
            self.warn(effect, "it was deleted in the cluster");
            return Ok(());
        };
        let AttributePlan { edits, conflicts } = self.plan_attributes(effect, &current);
        for attribute in conflicts {
            let why = format!(
                "{attribute} keeps its value in the cluster; the salvaged value is not applied"
            );
            self.warn(effect, &why);
        }
        let password = self.plan_password(effect, id)?;
        let updated = self.update(effect, &current, edits, password).await;
        self.warn_if_rejected(effect, updated.map_err(CommandFailure::from))?;
        self.change_tokens(effect).await?;
        self.change_members(effect, id).await
    }

    /// Decides whether to reapply a lost password change, and warns if the cluster's change wins.
    fn plan_password(&mut self, effect: &NetEffect, id: Uuid) -> CommandResult<PasswordChange> {
        // A new account has already received its password in `send_create`.
        if !effect.has_new_password || effect.is_created {
            return Ok(PasswordChange::Keep);
        }
        let later = self.later_changes(id);
        if later.is_some_and(|later| later.has_new_password) {
            let why = "its password is unchanged, because it has since been set in the cluster \
                by a user or by an earlier run of this command";
            self.warn(effect, why);
            return Ok(PasswordChange::Keep);
        }
        let hash = self.password_hash(effect)?;
        Ok(hash.map_or(PasswordChange::Remove, PasswordChange::SetHash))
    }

    /// A three-way merge of each attribute: its values `before` the lost changes are the base, and
    /// the two sides are its values `after` them and its current values in the cluster.
    fn plan_attributes(&self, effect: &NetEffect, current: &ClusterObject) -> AttributePlan {
        // Translates a reference to a recreated object to its new ID; `None` if it has none.
        let in_cluster = |value: &String| match self.new_ids.get(value) {
            Some(new_id) => new_id.map(|id| id.to_string()),
            None => Some(value.clone()),
        };
        let mut edits = Vec::new();
        let mut conflicts = Vec::new();
        let later = self.later_changes(current.id);
        let is_untouched =
            |attribute| !later.is_some_and(|later| later.attributes.contains(attribute));
        for (attribute, values) in &effect.attributes {
            let current_values = current.values.get(attribute).cloned().unwrap_or_default();
            let salvaged: Option<Vec<_>> = values.after.iter().map(in_cluster).collect();
            match salvaged {
                // The cluster already has the values, or the lost changes cancel each other out.
                Some(after) if after == current_values || after == values.before => {}
                Some(after) if current_values == values.before && is_untouched(attribute) => {
                    edits.push((attribute.clone(), after))
                }
                Some(_) | None => conflicts.push(attribute.clone()),
            }
        }
        AttributePlan { edits, conflicts }
    }

    async fn update(
        &self,
        effect: &NetEffect,
        current: &ClusterObject,
        edits: Vec<(String, Vec<String>)>,
        password: PasswordChange,
    ) -> Result<(), Error> {
        if edits.is_empty() && matches!(password, PasswordChange::Keep) {
            return Ok(());
        }
        let edit = |(attribute, values): (String, Vec<String>)| {
            if values.is_empty() {
                AttributeEdit::clear(&attribute)
            } else {
                AttributeEdit::replace(&attribute, values)
            }
        };
        let edits = edits.into_iter().map(edit).collect();
        let etag = Some(current.etag.clone());
        match object_name(effect, current.id) {
            ObjectName::Group(group) => {
                let update = UpdateGroup {
                    group,
                    etag,
                    edits,
                    request_id: None,
                };
                self.client.update_group(update).await.map(drop)
            }
            ObjectName::Account(account) => {
                let update = UpdateAccount {
                    etag,
                    edits,
                    password,
                    ..UpdateAccount::of(account)
                };
                self.client.update_account(update).await.map(drop)
            }
        }
    }

    /// Revokes tokens again. New tokens and all changes of MFA methods only produce a warning.
    async fn change_tokens(&mut self, effect: &NetEffect) -> CommandResult {
        for token in effect.tokens.values() {
            let is_factor = ["passkey", "totp", "recovery_code", "remembered_device"]
                .contains(&token.purpose.as_str());
            if token.created || is_factor {
                let why = format!("{}: repeat this manually", changes::token_detail(token));
                self.warn(effect, &why);
                continue;
            }
            let name = TokenName::Id(token.id.clone());
            let revoked = absent_is_none(self.client.revoke_tokens(&name, None).await);
            self.warn_if_rejected(effect, revoked.map(drop).map_err(CommandFailure::from))?;
        }
        Ok(())
    }

    /// Changes members one at a time, so that a deleted member does not block the others.
    async fn change_members(&mut self, effect: &NetEffect, group: Uuid) -> CommandResult {
        // Expiries are never reapplied. Members who were also added or removed follow below.
        for id in effect.expiries.keys() {
            if !effect.members.contains_key(id) {
                let why =
                    format!("the membership expiry of {id} was changed: repeat this manually");
                self.warn(effect, &why);
            }
        }
        for member in effect.members.values() {
            let name = &member.display_name;
            // A member without a name is deleted in the copy.
            if name.is_empty() {
                continue;
            }
            // `expiries` tells for each member whether the membership now expires.
            let is_temporary = effect.expiries.get(&member.id) == Some(&true);
            if member.added && is_temporary {
                let why = format!("{name} was a temporary member, and is not added again");
                self.warn(effect, &why);
                continue;
            }
            let Some(id) = self.id_in_cluster(&member.id) else {
                self.warn(effect, &format!("its member {name} is missing"));
                continue;
            };
            // If the cluster has changed this membership since, its change wins.
            if let Some(later) = self.later_changes(group)
                && let Some(&is_member) = later.members.get(&id.to_string())
            {
                if is_member != member.added {
                    let why = "is left unchanged, because it has since been changed in the cluster";
                    self.warn(effect, &format!("the membership of {name} {why}"));
                }
                continue;
            }
            let members = vec![if member.name.starts_with("groups/") {
                MemberName::Group(GroupName::Id(id))
            } else {
                MemberName::Account(AccountName::Id(id))
            }];
            let (add, remove) = if member.added {
                (members, Vec::new())
            } else {
                (Vec::new(), members)
            };
            let change = ChangeMembers {
                group: GroupName::Id(group),
                etag: None,
                add,
                remove,
                request_id: None,
            };
            let changed = self.client.change_members(change).await;
            self.warn_if_rejected(effect, changed.map(drop).map_err(CommandFailure::from))?;
        }
        Ok(())
    }

    async fn find(&self, name: &ObjectName) -> Result<Option<ClusterObject>, Error> {
        absent_is_none(match name {
            ObjectName::Account(name) => {
                let account = self.client.get_account(name, Read::Linearizable).await;
                account.map(ClusterObject::from_account)
            }
            ObjectName::Group(name) => {
                let group = self.client.get_group(name, Read::Linearizable).await;
                group.map(ClusterObject::from_group)
            }
        })
    }
}

impl ClusterObject {
    fn from_account(account: Account) -> Self {
        let names = [
            (LOGIN_NAME, account.login_name),
            (REAL_NAME, account.real_name),
        ];
        Self::new(&account.id, account.etag, names, account.attributes)
    }

    fn from_group(group: Group) -> Self {
        let names = [(GROUP_NAME, group.group_name)];
        Self::new(&group.id, group.etag, names, group.attributes)
    }

    fn new(
        id: &str,
        etag: String,
        names: impl IntoIterator<Item = (&'static str, String)>,
        attributes: Vec<Attribute>,
    ) -> Self {
        let names = names.into_iter().filter(|(_, name)| !name.is_empty());
        let names = names.map(|(attribute, name)| (attribute.to_owned(), vec![name]));
        Self {
            id: Uuid::try_parse(id).unwrap_or_default(),
            etag,
            values: names.chain(by_name(attributes)).collect(),
        }
    }
}

fn object_name(effect: &NetEffect, id: Uuid) -> ObjectName {
    if effect.is_group {
        ObjectName::Group(GroupName::Id(id))
    } else {
        ObjectName::Account(AccountName::Id(id))
    }
}

fn id_in_copy(effect: &NetEffect) -> CommandResult<ObjectId> {
    let id = Uuid::try_parse(&effect.id).or_failure(CommandFailure::input, READ_ERROR)?;
    Ok(ObjectId::from_bytes(id.into_bytes()))
}

fn absent_is_none<T>(result: Result<T, Error>) -> Result<Option<T>, Error> {
    let absent = [
        Reason::AccountNotFound,
        Reason::GroupNotFound,
        Reason::DeletedNotFound,
        Reason::TokenNotFound,
    ];
    match result {
        Err(Error::Rejected(rejected)) if absent.contains(&rejected.reason) => Ok(None),
        result => result.map(Some),
    }
}
