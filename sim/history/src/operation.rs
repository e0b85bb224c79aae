//! Types for the record of the requests that test clients send and of the answers that they get.

use std::{collections::BTreeMap, fmt};

use quorid_api::Reason;
use quorid_directory::{GroupName, RequestId, Username};

/// One call of the client library, including its retries, and the answer.
#[derive(Debug, Clone)]
pub struct RecordedClientOperation {
    /// Name of the test client that made the call.
    pub client: String,
    /// Account as which the client logged in. `None` if the client used an admin's certificate.
    pub login: Option<TestClientCredentials>,
    /// Request that the client sent.
    pub request: TestClientRequest,
    /// Number of the cell, which is the set of usernames that the operation uses. Operations of
    /// different cells cannot affect each other.
    pub cell: u64,
    /// Time at which the client called the library, as a logical timestamp that orders the events
    /// of all clients.
    pub called_at: u64,
    /// Time at which the client got the answer, as a logical timestamp that orders the events of
    /// all clients.
    pub returned_at: u64,
    /// Time at which the client got the answer, in ms on the clock of the test environment.
    pub returned_ms: u64,
    /// Highest log index that any server considered committed when the answer arrived.
    pub committed: u64,
    /// Answer that the test client got.
    pub answer: TestClientResponse,
}

/// Username and password that a client sends with a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TestClientCredentials {
    /// Username of the account as which the test client logs in.
    pub login_name: &'static str,
    /// Password that the test client sends. It may be wrong: another account's, or a replaced one.
    pub password: &'static str,
}

/// A request of a test client, with its arguments.
#[derive(Debug, Clone)]
pub enum TestClientRequest {
    /// Create an account.
    Create {
        /// Id of the request, which is the same for all retries.
        request: RequestId,
        /// Username of the new account.
        login_name: UsernameWithAlternateSpelling,
        /// Full name of the new account.
        real_name: String,
        /// Whether the new account gets a POSIX number.
        numbered: bool,
    },
    /// Change the username of an account.
    Rename {
        /// Id of the request, which is the same for all retries.
        request: RequestId,
        /// Account to rename.
        account: TestRequestAccountSelector,
        /// New username of the account.
        to: UsernameWithAlternateSpelling,
    },
    /// Delete an account.
    Delete {
        /// Id of the request, which is the same for all retries.
        request: RequestId,
        /// Account to delete.
        account: TestRequestAccountSelector,
    },
    /// Set or clear an attribute of an account.
    Edit {
        /// Id of the request, which is the same for all retries.
        request: RequestId,
        /// Account whose attribute changes.
        account: TestRequestAccountSelector,
        /// Name of the account attribute that the client sets or clears.
        attribute: &'static str,
        /// New value of the account attribute. `None` clears it.
        value: Option<String>,
    },
    /// Set the password of an account.
    SetPassword {
        /// Id of the request, which is the same for all retries.
        request: RequestId,
        /// Account whose password is set.
        account: TestRequestAccountSelector,
        /// New password of the account.
        password: &'static str,
    },
    /// Create a group.
    CreateGroup {
        /// Id of the request, which is the same for all retries.
        request: RequestId,
        /// Name of the new group.
        group: GroupName,
        /// Whether the new group gets a POSIX number.
        numbered: bool,
        /// Role that the group gives to its members, such as `user_manager`.
        role: Option<&'static str>,
    },
    /// Delete a group.
    DeleteGroup {
        /// Id of the request, which is the same for all retries.
        request: RequestId,
        /// Group to delete.
        group: GroupName,
    },
    /// Add an account to a group, or remove it from the group.
    ChangeMember {
        /// Id of the request, which is the same for all retries.
        request: RequestId,
        /// Group whose members change.
        group: GroupName,
        /// Account to add to the group or to remove from it.
        account: TestRequestAccountSelector,
        /// True to add the account to the group, false to remove it.
        joins: bool,
    },
    /// List the members of a group.
    ListMembers {
        /// Group whose members are listed.
        group: GroupName,
        /// Read consistency that the client requests.
        freshness: TestClientReadConsistency,
    },
    /// Add an attribute to the schema of the directory.
    DefineAttribute {
        /// Id of the request, which is the same for all retries.
        request: RequestId,
        /// Name of the new attribute.
        attribute: String,
    },
    /// Restore a deleted account.
    Restore {
        /// Id of the request, which is the same for all retries.
        request: RequestId,
        /// Deleted account to restore.
        account: TestRequestAccountSelector,
    },
    /// Permanently erase a deleted account.
    Purge {
        /// Id of the request, which is the same for all retries.
        request: RequestId,
        /// Deleted account to erase.
        account: TestRequestAccountSelector,
    },
    /// End the reservation of a username that its last owner gave up.
    FreeName {
        /// Id of the request, which is the same for all retries.
        request: RequestId,
        /// Username whose reservation ends.
        name: UsernameWithAlternateSpelling,
    },
    /// Change the retention settings for deleted objects and for released usernames.
    ChangeRetention {
        /// Id of the request, which is the same for all retries.
        request: RequestId,
        /// Time in ms during which deleted objects can be restored.
        tombstones_ms: u64,
        /// Time in ms during which a released username stays reserved for its last owner.
        names_ms: u64,
    },
    /// Raise the feature level of the directory to the highest one that all servers support.
    RaiseLevel,
    /// Log in by checking the password of an account. The request always contains the correct
    /// password.
    LogIn {
        /// Account that logs in.
        account: TestRequestAccountSelector,
        /// Read consistency that the client requests.
        freshness: TestClientReadConsistency,
    },
    /// Look up an account.
    LookUp {
        /// Account to look up.
        account: TestRequestAccountSelector,
        /// Read consistency that the client requests.
        freshness: TestClientReadConsistency,
    },
}

/// A username in canonical form, and one of its equivalent spellings. The server normalises upper
/// case and full-width letters.
#[derive(Clone, PartialEq, Eq)]
pub struct UsernameWithAlternateSpelling {
    /// Canonical form of the username, as the directory stores it.
    pub login_name: Username,
    /// Spelling of the username that the client sends.
    pub spelled: String,
}

impl fmt::Debug for UsernameWithAlternateSpelling {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?}", self.spelled)
    }
}

/// Reference to an account in a request, by UUID or by username.
#[derive(Debug, Clone)]
pub enum TestRequestAccountSelector {
    /// UUID of the account that the request refers to, as text.
    Id(String),
    /// Username of the account that the request refers to.
    Name(UsernameWithAlternateSpelling),
}

/// Read consistency that a client asks for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TestClientReadConsistency {
    /// Linearizable read: the answer includes every change that was acknowledged before the
    /// request.
    Linearizable,
    /// Read at a minimum revision: the answer includes all changes up to it.
    AtLeast(u64),
    /// Stale read: the answer may lack any number of recent changes.
    Stale,
}

/// Answer to a request, as the test client got it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum TestClientResponse {
    /// The answer contains the account or group that was read or changed.
    Account {
        /// Content of the account or group at the answer's revision.
        account: AccountOrGroupSeenByTestClient,
        /// Revision of the directory at which the server answered.
        revision: u64,
    },
    /// The answer lists the members of a group.
    Members {
        /// UUIDs of the group's members, as text, in the order of the answer.
        members: Vec<String>,
        /// Revision of the directory at which the server answered.
        revision: u64,
    },
    /// The answer confirms that an account or group was deleted.
    Deleted {
        /// Revision of the directory that the deletion created.
        revision: u64,
    },
    /// The answer confirms a change of the whole directory, such as a new attribute or setting.
    Directory {
        /// Revision of the directory that the change created.
        revision: u64,
    },
    /// The answer contains the feature level of the directory.
    Level {
        /// Feature level that the server reported.
        level: u32,
        /// Revision of the directory at which the server answered.
        revision: u64,
    },
    /// The server refused the request because it breaks a rule of the directory.
    Rejected {
        /// Reason for the refusal of the request, as the server gave it.
        reason: Reason,
        /// Revision of the directory at which the server answered.
        revision: u64,
    },
    /// The client got no answer before its deadline.
    Unavailable {
        /// True if the requested change may have been made although the client got no answer.
        unknown: bool,
    },
}

/// An account or a group, with the fields that a client sees.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct AccountOrGroupSeenByTestClient {
    /// UUID of the account or group, as text.
    pub id: String,
    /// Username of the account, or name of the group.
    pub login_name: String,
    /// Full name of the account. Empty for a group.
    pub real_name: String,
    /// Etag of the account or group, which is the revision of its last change in hexadecimal.
    pub version: String,
    /// Values of all attributes except the names, by attribute name.
    pub attributes: BTreeMap<String, Vec<String>>,
}

impl AccountOrGroupSeenByTestClient {
    /// The id and the version, which are all that a purge leaves.
    pub(crate) fn erased(&self) -> Self {
        Self {
            id: self.id.clone(),
            login_name: String::new(),
            real_name: String::new(),
            version: self.version.clone(),
            attributes: BTreeMap::new(),
        }
    }

    /// Whether this is `whole`, possibly without some of its attributes.
    pub(crate) fn is_part_of(&self, whole: &Self) -> bool {
        let mut part = whole.clone();
        part.attributes
            .retain(|name, _| self.attributes.contains_key(name));
        *self == part
    }
}

/// Converts an account from the client library into the form that the checks compare.
pub fn shown(account: quorid_api::Account) -> AccountOrGroupSeenByTestClient {
    AccountOrGroupSeenByTestClient {
        id: account.id,
        login_name: account.login_name,
        real_name: account.real_name,
        version: account.etag,
        attributes: values(account.attributes),
    }
}

/// Converts a group from the client library into the form that the checks compare.
pub(crate) fn shown_group(group: quorid_api::Group) -> AccountOrGroupSeenByTestClient {
    AccountOrGroupSeenByTestClient {
        id: group.id,
        login_name: group.group_name,
        real_name: String::new(),
        version: group.etag,
        attributes: values(group.attributes),
    }
}

fn values(attributes: Vec<quorid_api::Attribute>) -> BTreeMap<String, Vec<String>> {
    let pair = |attribute: quorid_api::Attribute| (attribute.name, attribute.values);
    attributes.into_iter().map(pair).collect()
}

impl AccountOrGroupSeenByTestClient {
    /// Returns whether the account is disabled, so that it cannot log in.
    pub(crate) fn is_disabled(&self) -> bool {
        self.attributes
            .get("disabled")
            .is_some_and(|values| values == &["true"])
    }
}

impl TestClientRequest {
    /// Returns the name that the report uses for this type of request.
    pub fn kind(&self) -> &'static str {
        match self {
            Self::Create { .. } => "create",
            Self::Rename { .. } => "rename",
            Self::Delete { .. } => "delete",
            Self::Edit {
                attribute: "disabled",
                value: Some(_),
                ..
            } => "disable",
            Self::Edit {
                attribute: "disabled",
                ..
            } => "enable",
            Self::Edit { .. } => "edit",
            Self::SetPassword { .. } => "set a password",
            Self::CreateGroup { .. } => "create a group",
            Self::DeleteGroup { .. } => "delete a group",
            Self::ChangeMember { joins: true, .. } => "add a member",
            Self::ChangeMember { joins: false, .. } => "remove a member",
            Self::ListMembers { .. } => "list members",
            Self::DefineAttribute { .. } => "define an attribute",
            Self::Restore { .. } => "restore",
            Self::Purge { .. } => "purge",
            Self::FreeName { .. } => "free a name",
            Self::ChangeRetention { .. } => "change settings",
            Self::RaiseLevel => "raise the level",
            Self::LogIn { .. } => "log in",
            Self::LookUp { freshness, .. } => match freshness {
                TestClientReadConsistency::Linearizable => "look up, linearizable",
                TestClientReadConsistency::AtLeast(_) => "look up, at least a revision",
                TestClientReadConsistency::Stale => "look up, stale",
            },
        }
    }

    /// Returns the request id of a change. `None` for a read, and for raising the feature level.
    pub fn request(&self) -> Option<RequestId> {
        match self {
            Self::Create { request, .. }
            | Self::Rename { request, .. }
            | Self::Edit { request, .. }
            | Self::SetPassword { request, .. }
            | Self::CreateGroup { request, .. }
            | Self::DeleteGroup { request, .. }
            | Self::ChangeMember { request, .. }
            | Self::DefineAttribute { request, .. }
            | Self::Restore { request, .. }
            | Self::Purge { request, .. }
            | Self::FreeName { request, .. }
            | Self::ChangeRetention { request, .. }
            | Self::Delete { request, .. } => Some(*request),
            Self::RaiseLevel
            | Self::LookUp { .. }
            | Self::LogIn { .. }
            | Self::ListMembers { .. } => None,
        }
    }
}

impl TestClientResponse {
    /// Returns the directory revision of the answer. `None` if there was no answer.
    pub fn revision(&self) -> Option<u64> {
        match self {
            Self::Account { revision, .. }
            | Self::Deleted { revision }
            | Self::Members { revision, .. }
            | Self::Directory { revision }
            | Self::Level { revision, .. }
            | Self::Rejected { revision, .. } => Some(*revision),
            Self::Unavailable { .. } => None,
        }
    }

    /// Returns the name that the report uses for this result of a request.
    pub fn kind(&self) -> &'static str {
        match self {
            Self::Account { .. }
            | Self::Deleted { .. }
            | Self::Members { .. }
            | Self::Directory { .. }
            | Self::Level { .. } => "done",
            Self::Rejected { .. } => "rejected",
            Self::Unavailable { unknown: true } => "unknown",
            Self::Unavailable { unknown: false } => "unavailable",
        }
    }
}
