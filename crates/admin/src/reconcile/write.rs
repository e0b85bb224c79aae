//! Turns the edits of a group or a service account into requests.

use std::collections::BTreeMap;

use quorid_api::{
    Account, AccountName, Attribute, AttributeEdit, ChangeMembers, Client, Group, GroupName,
    MemberChanges, NewGroup, proto::attribute_edit::Action,
};
use uuid::Uuid;

use crate::{
    Error, Result,
    groups::members::{NAMES_BYTES_MAX, parts},
    model::requests::{account_update, group_update, new_service},
};

/// The effect of a write on its object.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Effect {
    /// It is new.
    Created,
    /// It exists, and is changed.
    Updated,
    /// It already matches its spec.
    Unchanged,
}

impl Effect {
    pub(crate) fn new(is_new: bool, has_changes: bool) -> Self {
        if is_new {
            Self::Created
        } else if has_changes {
            Self::Updated
        } else {
            Self::Unchanged
        }
    }
}

/// The creation or the update of one object. An update without changes sends nothing.
#[derive(Debug, Default)]
pub(crate) struct Write<'a> {
    /// The name of the object, or the id of an existing one.
    pub(crate) name: &'a str,
    pub(crate) is_new: bool,
    pub(crate) edits: Vec<AttributeEdit>,
    /// The etag that the object must have for the edits.
    pub(crate) etag: Option<&'a str>,
    /// Request ID of an account's update.
    pub(crate) request_id: Option<Uuid>,
    /// The source, such as `import:hr`, on whose behalf a write without edits changes members. A
    /// member that it removes stays if someone else has added it too. Empty for an ordinary change.
    pub(crate) origin: &'a str,
}

/// The result of [`Write::send_with_members`].
#[derive(Default)]
pub(crate) struct SavedGroup {
    /// The group after the last accepted request.
    pub(crate) group: Option<Group>,
    /// The errors of the rejected members, by their indexes. Removals count first.
    pub(crate) rejected: BTreeMap<usize, Error>,
}

impl<'a> Write<'a> {
    /// Creates an unconditional update.
    pub(crate) fn update(name: &'a str, edits: Vec<AttributeEdit>) -> Self {
        Self {
            name,
            edits,
            ..Self::default()
        }
    }

    /// Creates the object if there is no `id`, and else updates it.
    pub(crate) fn new(name: &'a str, id: Option<&'a str>, edits: Vec<AttributeEdit>) -> Self {
        Self {
            is_new: id.is_none(),
            ..Self::update(id.unwrap_or(name), edits)
        }
    }

    /// Writes a service account. Returns it, unless there was nothing to send.
    pub(crate) async fn send_service(&self, client: &Client) -> Result<Option<Account>> {
        if self.is_new {
            let service = new_service(self.name, self.initial_attributes());
            return Ok(Some(client.create_account(service).await?));
        }
        if self.edits.is_empty() {
            return Ok(None);
        }
        let mut change = account_update(AccountName::meant_by(self.name), self.edits.clone());
        change.etag = self.etag.map(str::to_owned);
        change.request_id = self.request_id;
        Ok(Some(client.update_account(change).await?))
    }

    /// Like [`send_service`](Self::send_service), for a group.
    pub(crate) async fn send_group(&self, client: &Client) -> Result<Option<Group>> {
        self.send_batch(client, MemberChanges::default()).await
    }

    /// Writes a group and its members in one request.
    async fn send_batch(&self, client: &Client, members: MemberChanges) -> Result<Option<Group>> {
        let group = GroupName::meant_by(self.name);
        let saved = if self.is_new {
            let new = NewGroup {
                group_name: self.name.to_owned(),
                attributes: self.initial_attributes(),
                assign_posix_number: self
                    .edits
                    .iter()
                    .any(|edit| edit.action() == Action::Assign),
                request_id: None,
            };
            client.create_group_with_members(new, members.add).await?
        } else if !self.edits.is_empty() {
            let mut change = group_update(group, self.edits.clone());
            change.etag = self.etag.map(str::to_owned);
            client.update_group_with_members(change, members).await?
        } else if members != MemberChanges::default() {
            let change = ChangeMembers {
                group,
                etag: None,
                add: members.add,
                remove: members.remove,
                request_id: None,
            };
            client.change_members_as(self.origin, change).await?
        } else {
            return Ok(None);
        };
        Ok(Some(saved))
    }

    /// Writes a group with any number of members, in one request if their names fit into one. A
    /// rejected member does not block the others, and with `skips_denied`, nor does a denied one.
    pub(crate) async fn send_with_members(
        mut self,
        client: &Client,
        members: MemberChanges,
        skips_denied: bool,
    ) -> Result<SavedGroup> {
        let mut saved = SavedGroup::default();
        let mut index = 0;
        // A stack, with the next batch on top.
        let mut batches = parts(members, NAMES_BYTES_MAX);
        batches.reverse();
        while let Some(batch) = batches.pop() {
            let count = batch.add.len() + batch.remove.len();
            let error = match self.send_batch(client, batch.clone()).await {
                Ok(group) => {
                    saved.group = group;
                    index += count;
                    // Later requests only change members. A dry run repeats the creation, because
                    // the group still does not exist.
                    if !self.is_new || !client.is_dry_run() {
                        self.is_new = false;
                        self.edits.clear();
                    }
                    continue;
                }
                Err(error) if count > 0 && error.rejects_one_line(skips_denied) => error,
                Err(error) => return Err(error),
            };
            let may_concern_group =
                saved.group.is_none() && (self.is_new || !self.edits.is_empty());
            if count == 1 && !may_concern_group {
                saved.rejected.insert(index, error);
                index += 1;
                continue;
            }
            // Find the cause: retry without members, and then with one member at a time.
            batches.extend(parts(batch, 0).into_iter().rev());
            if may_concern_group {
                batches.push(MemberChanges::default());
            }
        }
        Ok(saved)
    }

    /// The attributes of a new object.
    fn initial_attributes(&self) -> Vec<Attribute> {
        let edits = self.edits.iter().filter(|edit| !edit.values.is_empty());
        let attribute = |edit: &AttributeEdit| Attribute {
            name: edit.attribute.clone(),
            values: edit.values.clone(),
        };
        edits.map(attribute).collect()
    }
}
