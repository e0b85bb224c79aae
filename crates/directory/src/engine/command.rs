//! Commands: the write requests that the Raft log replicates.
//!
//! A *verifier* is a password hash.

mod fingerprint;
mod operation;

use std::fmt;

use crate::{
    authentication::token::{AccountToken, TokenId, TokenPurpose},
    engine::{
        rejection::Rejection,
        view::{ObjectView, StateView},
    },
    history::deleted::Tombstone,
    model::{
        ChangeAuthor, ClientAddress, CommonName, Revision, StoredHash, Time,
        edit::{AttributeEdit, EditAction},
        id::{ObjectId, RequestId},
        name::{GroupName, Username},
        object::{DirectoryObject, ObjectKind, UniqueValueKey},
        schema::{DISABLED, EXPIRES, GROUP_NAME, HOLDS, ROLE, SSH_PUBLIC_KEY},
        spelling::aliases,
        syntax::AttributeSyntax,
    },
};

pub use fingerprint::RequestFingerprint;
pub(crate) use operation::NewId;
pub use operation::Operation;

/// A replicated write request: an operation, the client that asks for it, and the time.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Command {
    /// Request id, chosen by the client. Every retry of the request has the same id.
    pub request: RequestId,
    /// Time on the leader's clock when it proposed this command.
    pub time: Time,
    /// Network address of the client that sent the request.
    pub client: ClientAddress,
    /// Identity that the client has proved, for example with a password or a certificate.
    pub principal: Principal,
    /// The change of the directory that the client asks for.
    pub operation: Operation,
}

impl Command {
    /// The id under which the outcome of the request is stored.
    pub fn outcome_id(&self) -> RequestId {
        if !self.request.is_key() {
            return self.request;
        }
        self.request.scoped_to(&self.principal.actor())
    }
}

/// Members that a command adds to a group, and members that it removes.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct GroupMemberEdits {
    /// Accounts and groups to add to the group. No error if one is a member already.
    pub add: Vec<ObjectSelector>,
    /// Accounts and groups to remove from the group, even if `add` names them too. No error if one
    /// is not a member.
    pub remove: Vec<ObjectSelector>,
}

/// A change of a group that concerns only its members. Up to feature level 6, members could only be
/// changed alone, so such a change still has its own form in the log, in fingerprints and in the
/// audit log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct MembersOnlyChange<'a> {
    /// The group to change.
    pub group: &'a ObjectSelector,
    /// Reject the change unless the group has this version; `None` accepts any version.
    pub expected_version: Option<Revision>,
    /// Accounts and groups to add to the group and to remove from it.
    pub members: &'a GroupMemberEdits,
}

impl Operation {
    /// Whether back-pressure may delay the operation. Two kinds may be delayed: creations, and
    /// changes that cannot revoke access directly.
    pub fn is_deferrable(&self) -> bool {
        let Self::Change {
            edits,
            verifier,
            members,
            ..
        } = self
        else {
            return matches!(self, Self::Create { .. });
        };
        let may_revoke = |edit: &AttributeEdit| {
            matches!(edit.action, EditAction::Remove(_) | EditAction::Clear)
                || [DISABLED, HOLDS, EXPIRES, ROLE, SSH_PUBLIC_KEY].contains(&edit.attribute)
        };
        matches!(verifier, HashChange::Keep)
            && members
                .as_ref()
                .is_none_or(|members| members.remove.is_empty())
            && !edits.iter().any(may_revoke)
    }

    /// Returns the change of members if the operation changes nothing but the members of a group.
    pub fn as_members_only(&self) -> Option<MembersOnlyChange<'_>> {
        let Self::Change {
            target: group,
            expected_version,
            edits,
            verifier: HashChange::Keep,
            members: Some(members),
        } = self
        else {
            return None;
        };
        edits.is_empty().then_some(MembersOnlyChange {
            group,
            expected_version: *expected_version,
            members,
        })
    }
}

/// How a request names an account or a group: by id or by name.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum ObjectSelector {
    /// Selects the account with this id.
    AccountId(ObjectId),
    /// Selects the account that has this username when the command is applied.
    Username(Username),
    /// Selects the group with this id.
    GroupId(ObjectId),
    /// Selects the group that has this name when the command is applied.
    GroupName(GroupName),
}

impl ObjectSelector {
    /// Selects an object by its id.
    pub fn from_id(kind: ObjectKind, id: ObjectId) -> Self {
        match kind {
            ObjectKind::User | ObjectKind::Service => Self::AccountId(id),
            ObjectKind::Group => Self::GroupId(id),
        }
    }

    /// Whether this selector can name objects of the given kind. An account id, for example, never
    /// names a group.
    pub fn can_name(&self, kind: ObjectKind) -> bool {
        match self {
            Self::AccountId(_) | Self::Username(_) => kind.is_account(),
            Self::GroupId(_) | Self::GroupName(_) => kind == ObjectKind::Group,
        }
    }

    /// Kind of object that this selector names. For account selectors it is `User`, although the
    /// account may be a service.
    pub fn kind(&self) -> ObjectKind {
        match self {
            Self::AccountId(_) | Self::Username(_) => ObjectKind::User,
            Self::GroupId(_) | Self::GroupName(_) => ObjectKind::Group,
        }
    }

    /// Whether an object that was looked up with this selector has the selected name: the index of
    /// unique values also leads to former owners of a name. A lookup by id needs no such check.
    fn matches(&self, object: &DirectoryObject) -> bool {
        match self {
            Self::AccountId(_) | Self::GroupId(_) => true,
            Self::Username(name) => object.username() == name.as_str(),
            Self::GroupName(name) => {
                let key = UniqueValueKey::group_name(name);
                let mut keys = object.values(GROUP_NAME).iter();
                keys.any(|value| AttributeSyntax::GroupName.key(value) == key.key)
            }
        }
    }

    /// Looks up the object that this selector names. Rejects objects that do not exist or are of
    /// the wrong kind.
    ///
    /// `owner_of` returns the id of the object that owns a unique value, and `read_object` the
    /// object with an id. The outer error is that of a failed read.
    pub fn find<E>(
        &self,
        owner_of: impl FnOnce(&UniqueValueKey) -> Result<Option<ObjectId>, E>,
        read_object: impl FnOnce(&ObjectId) -> Result<Option<DirectoryObject>, E>,
    ) -> Result<Result<DirectoryObject, Rejection>, E> {
        let id = match self {
            Self::AccountId(id) | Self::GroupId(id) => Some(*id),
            Self::Username(name) => owner_of(&UniqueValueKey::username(name))?,
            Self::GroupName(name) => owner_of(&UniqueValueKey::group_name(name))?,
        };
        let found = match id {
            Some(id) => read_object(&id)?,
            None => None,
        };
        let found = found.filter(|object| self.matches(object));
        Ok(match found {
            None => Err(Rejection::NotFound {
                object: self.clone(),
            }),
            Some(object) if self.can_name(object.kind) => Ok(object),
            Some(object) => Err(Rejection::WrongKind {
                id: object.id,
                expected: self.kind(),
                actual: object.kind,
            }),
        })
    }

    /// Like [`find`](Self::find), but a username also leads to the account that has one of its
    /// [`aliases`]: another stored spelling that counts as the same name. With `read_object`, the
    /// caller decides whether existing or deleted objects are found.
    pub fn find_with_aliases<V: StateView>(
        &self,
        view: &V,
        mut read_object: impl FnMut(&ObjectId) -> Result<Option<DirectoryObject>, V::Error>,
    ) -> Result<Result<DirectoryObject, Rejection>, V::Error> {
        let found = self.find(|key| view.unique_value_owner(key), &mut read_object)?;
        if let (Err(_), Self::Username(name)) = (&found, self) {
            for (alias, owner) in aliases(view, &UniqueValueKey::username(name))? {
                if let Some(account) = read_object(&owner)?
                    && account.username() == alias
                {
                    return Ok(Ok(account));
                }
            }
        }
        Ok(found)
    }

    /// Finds the deleted object that this selector names. Rejects objects that cannot be restored
    /// or are of the wrong kind.
    pub fn find_deleted<V: StateView>(
        &self,
        view: &V,
    ) -> Result<Result<Tombstone, Rejection>, V::Error> {
        // The lookup returns only the object inside a tombstone. It stops at the first match, so on
        // success that object's tombstone is the last one read.
        let mut last_tombstone = None;
        let lookup = self.find_with_aliases(view, |id| {
            last_tombstone = view.tombstone(id)?;
            Ok(last_tombstone
                .as_ref()
                .map(|tombstone| tombstone.object.clone()))
        })?;
        Ok(match (lookup, last_tombstone) {
            (Ok(_), Some(tombstone)) => Ok(tombstone),
            (Err(rejection @ Rejection::WrongKind { .. }), _) => Err(rejection),
            (Ok(_) | Err(_), _) => Err(Rejection::NotDeleted {
                object: self.clone(),
            }),
        })
    }
}

/// Formats the selector for messages: `account 0189...` or `` account named `ana` ``.
impl fmt::Display for ObjectSelector {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::AccountId(id) => write!(f, "account {id}"),
            Self::Username(name) => write!(f, "account named `{name}`"),
            Self::GroupId(id) => write!(f, "group {id}"),
            Self::GroupName(name) => write!(f, "group `{name}`"),
        }
    }
}

/// How a request selects tokens: by token id or by account.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum TokenSelector {
    /// Selects the token with this id.
    Id(TokenId),
    /// Selects all tokens of an account.
    AllOfAccount(ObjectSelector),
    /// Selects the browser sessions of an account, and its logins to apps.
    LoginsOfAccount(ObjectSelector),
}

/// The identity that a client has proved, and the proof. The state machine looks up its permissions
/// when it applies the command, so a permission that was revoked earlier has no effect.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Principal {
    /// An unauthenticated client. The access settings may allow such clients to read or write.
    Unauthenticated,
    /// A client that has proved its identity with an admin's certificate.
    Admin(CommonName),
    /// A client that has proved the password of an account.
    Account {
        /// Id of the account whose password the client has proved.
        id: ObjectId,
        /// Revision that set the password with which the client logged in. If the password has
        /// changed since, the command is rejected.
        password: Revision,
    },
    /// A client that has presented a token of an account.
    Token {
        /// Id of the token that the client has presented.
        id: TokenId,
        /// Id of the account that owns the token.
        account: ObjectId,
    },
}

impl Principal {
    /// The author of a change as the history records it: without the proof of identity.
    pub fn actor(&self) -> ChangeAuthor {
        match self {
            Self::Unauthenticated => ChangeAuthor::Unauthenticated,
            Self::Admin(name) => ChangeAuthor::Admin(name.clone()),
            Self::Account { id, .. } | Self::Token { account: id, .. } => {
                ChangeAuthor::Account(*id)
            }
        }
    }

    /// The stored token that the client has presented, if any. Its validity is not checked.
    pub(crate) fn token<O: ObjectView>(&self, view: &O) -> Result<Option<AccountToken>, O::Error> {
        match self {
            Self::Token { id, .. } => view.token(id),
            Self::Unauthenticated | Self::Admin(_) | Self::Account { .. } => Ok(None),
        }
    }

    /// Like [`actor`](Self::actor), but a request with a password reset link is attributed to the
    /// link's creator.
    pub(crate) fn responsible_author<O: ObjectView>(
        &self,
        view: &O,
    ) -> Result<ChangeAuthor, O::Error> {
        Ok(match self.token(view)? {
            Some(token) if token.purpose == TokenPurpose::PasswordLink => token.created.actor,
            Some(_) | None => self.actor(),
        })
    }

    /// Id of the authenticated account; `None` for admins with a certificate and for
    /// unauthenticated clients.
    pub fn account(&self) -> Option<ObjectId> {
        match self {
            Self::Unauthenticated | Self::Admin(_) => None,
            Self::Account { id, .. } | Self::Token { account: id, .. } => Some(*id),
        }
    }
}

/// How a change affects the password verifier (the stored hash) of an account.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum HashChange {
    /// Leaves the account's password unchanged.
    Keep,
    /// Sets a new password, given as its hash.
    Set(StoredHash),
    /// Replaces the stored hash by another hash of the same password, for example by a stronger
    /// one. Only servers propose this change; clients cannot.
    Rehash(StoredHash),
    /// Removes the password of the account.
    Remove,
}
