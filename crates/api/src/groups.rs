//! API calls about groups, and their parameters.

mod memberships;

use std::fmt;

use futures_util::Stream;
use uuid::Uuid;

use crate::{
    AccountName, Attribute, AttributeEdit, Client, Error, Read,
    client::{pages, request_id},
    proto::{
        ChangeMembersRequest, CreateGroupRequest, DeleteGroupRequest, GetGroupRequest, Group,
        ListGroupsRequest, Member, UpdateGroupRequest,
    },
};

/// Names a group in a call, by its id or its name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum GroupName {
    /// Id of the group, which never changes.
    Id(Uuid),
    /// Name of the group, in upper or lower case.
    Name(String),
}

impl GroupName {
    /// Interprets user input: a UUID is the id of a group, any other text a group name. No group
    /// name has the form of a UUID.
    #[must_use]
    pub fn meant_by(text: &str) -> Self {
        match Uuid::try_parse(text) {
            Ok(id) => Self::Id(id),
            Err(_) => Self::Name(text.to_owned()),
        }
    }
}

impl fmt::Display for GroupName {
    /// Formats the group's name for the API: `groups/{id}` or `groups/name:{group_name}`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Id(id) => write!(f, "groups/{id}"),
            Self::Name(name) => write!(f, "groups/name:{name}"),
        }
    }
}

/// Names a member of a group in a call: an account or another group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum MemberName {
    /// The member is an account.
    Account(AccountName),
    /// The member is a group.
    Group(GroupName),
}

impl fmt::Display for MemberName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Account(account) => account.fmt(f),
            Self::Group(group) => group.fmt(f),
        }
    }
}

/// A group to create. The server assigns its id.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NewGroup {
    /// Name of the new group, unique among groups.
    pub group_name: String,
    /// Other attributes of the group; docs/reference/attributes.md lists them.
    pub attributes: Vec<Attribute>,
    /// Whether to assign the directory's next POSIX number to the group. Only for admins.
    pub assign_posix_number: bool,
    /// Request id from [`Client::fresh_request_id`](crate::Client::fresh_request_id), which all
    /// retries share. With `None`, the library generates one.
    pub request_id: Option<Uuid>,
}

/// A change of a group's attributes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UpdateGroup {
    /// The group to change.
    pub group: GroupName,
    /// Expected etag of the group. The call fails with `ETAG_MISMATCH` if the group has another
    /// etag.
    pub etag: Option<String>,
    /// Edits of the group's attributes, applied in this order. An edit of the attribute
    /// `group_name` renames the group.
    pub edits: Vec<AttributeEdit>,
    /// Request id from [`Client::fresh_request_id`](crate::Client::fresh_request_id), which all
    /// retries share. With `None`, the library generates one.
    pub request_id: Option<Uuid>,
}

/// Members to add to a group and to remove from it, together with a change of its attributes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct MemberChanges {
    /// Accounts and groups to add to the group.
    pub add: Vec<MemberName>,
    /// Accounts and groups to remove from the group.
    pub remove: Vec<MemberName>,
}

/// A change of a group's members.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ChangeMembers {
    /// The group to change.
    pub group: GroupName,
    /// Expected etag of the group. The call fails with `ETAG_MISMATCH` if the group has another
    /// etag.
    pub etag: Option<String>,
    /// Accounts and groups to add to the group as members.
    pub add: Vec<MemberName>,
    /// Members to remove from the group.
    pub remove: Vec<MemberName>,
    /// Request id from [`Client::fresh_request_id`](crate::Client::fresh_request_id), which all
    /// retries share. With `None`, the library generates one.
    pub request_id: Option<Uuid>,
}

/// Parameters for the deletion of a group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeleteGroup {
    /// The group to delete.
    pub group: GroupName,
    /// Expected etag of the group. The call fails with `ETAG_MISMATCH` if the group has another
    /// etag.
    pub etag: Option<String>,
    /// Request id from [`Client::fresh_request_id`](crate::Client::fresh_request_id), which all
    /// retries share. With `None`, the library generates one.
    pub request_id: Option<Uuid>,
}

fn names(members: &[MemberName]) -> Vec<String> {
    members.iter().map(ToString::to_string).collect()
}

impl Client {
    /// Returns a group with the names of the groups that it is a member of. A group that the client
    /// may not see is not found.
    pub async fn get_group(&self, name: &GroupName, read: Read) -> Result<Group, Error> {
        let request = GetGroupRequest {
            name: name.to_string(),
            read: Some(self.read_options(read)),
            with_groups: true,
        };
        self.read(read, request).await
    }

    /// Streams all groups that the client may see, in the order of their names. The stream reads
    /// page by page, with the client's deadline for each page, and ends at the first error.
    pub fn groups(&self, read: Read) -> impl Stream<Item = Result<Group, Error>> + Send + use<> {
        pages(self.clone(), move |client, page_token| async move {
            let request = ListGroupsRequest {
                page_size: 0,
                page_token,
                read: Some(client.read_options(read)),
            };
            let page = client.read(read, request).await?;
            Ok((page.groups, page.next_page_token))
        })
    }

    /// Streams the direct members of a group. The stream reads page by page, with the client's
    /// deadline for each page, and ends at the first error.
    pub fn members(
        &self,
        group: GroupName,
        read: Read,
    ) -> impl Stream<Item = Result<Member, Error>> + Send + use<> {
        self.members_among(&group, &[], read)
    }

    /// Creates a group without members and returns it with its id.
    pub async fn create_group(&self, group: NewGroup) -> Result<Group, Error> {
        self.create_group_with_members(group, Vec::new()).await
    }

    /// Creates a group together with its members, and returns it with its id. If a member is
    /// refused, no group is created.
    pub async fn create_group_with_members(
        &self,
        group: NewGroup,
        members: Vec<MemberName>,
    ) -> Result<Group, Error> {
        let request = CreateGroupRequest {
            group: Some(Group {
                group_name: group.group_name,
                attributes: group.attributes,
                ..Group::default()
            }),
            request_id: request_id(group.request_id),
            assign_posix_number: group.assign_posix_number,
            members: names(&members),
        };
        self.write(request).await
    }

    /// Changes a group's attributes and returns the group after the change.
    pub async fn update_group(&self, change: UpdateGroup) -> Result<Group, Error> {
        self.update_group_with_members(change, MemberChanges::default())
            .await
    }

    /// Changes attributes and members of a group, and returns its new state. If a part is refused,
    /// nothing is changed.
    pub async fn update_group_with_members(
        &self,
        change: UpdateGroup,
        members: MemberChanges,
    ) -> Result<Group, Error> {
        if change.edits.is_empty() && members != MemberChanges::default() {
            let MemberChanges { add, remove } = members;
            let change = ChangeMembers {
                group: change.group,
                etag: change.etag,
                add,
                remove,
                request_id: change.request_id,
            };
            return self.change_members(change).await;
        }
        let request = UpdateGroupRequest {
            name: change.group.to_string(),
            etag: change.etag.unwrap_or_default(),
            edits: change.edits,
            request_id: request_id(change.request_id),
            add_members: names(&members.add),
            remove_members: names(&members.remove),
        };
        self.write(request).await
    }

    /// Adds members to a group and removes others: either all of these changes are made, or none.
    /// Returns the group after the change.
    pub async fn change_members(&self, change: ChangeMembers) -> Result<Group, Error> {
        self.change_members_as("", change).await
    }

    /// Like [`change_members`](Self::change_members), on behalf of a source such as `import:hr`. A
    /// membership records who added it, so a member that this source removes stays in the group if
    /// an admin or another source has added it too.
    pub async fn change_members_as(
        &self,
        source: &str,
        change: ChangeMembers,
    ) -> Result<Group, Error> {
        let request = ChangeMembersRequest {
            name: change.group.to_string(),
            etag: change.etag.unwrap_or_default(),
            add: names(&change.add),
            remove: names(&change.remove),
            request_id: request_id(change.request_id),
            source: source.to_owned(),
        };
        self.write(request).await
    }

    /// Deletes a group, but not its members. For a limited time, [`restore`](Self::restore) can
    /// restore the group.
    pub async fn delete_group(&self, removal: DeleteGroup) -> Result<(), Error> {
        let request = DeleteGroupRequest {
            name: removal.group.to_string(),
            etag: removal.etag.unwrap_or_default(),
            request_id: request_id(removal.request_id),
        };
        self.write(request).await
    }
}
