//! Parameters and results of the service's operations.

use quorid_directory::{
    AttributeEdit, AttributeNumber, ChangeAuthor, ChangeMetadata, ClearTextPassword, ClientAddress,
    CommonName, DirectoryObject, EditAction, GroupMemberEdits, LOGIN_NAME, ObjectId, ObjectKind,
    ObjectSelector, PasswordAction, PresentedToken, Principal, RequestId, Revision, Schema,
    StoredHash, Time, TokenId, TokenPurpose, Username,
};
use quorid_node::{ForwardedCall, Freshness, IfNotLeader};
use quorid_oidc::SecretFromOauthClient;
use quorid_passwords::Scope;
use quorid_runtime::{revoked::Issuance, source::SourceAddress};
use quorid_state::ReadView;
use quorid_storage::Fault;

use super::{Interface, ServiceError};

/// Client that sends a request, as identified by the front end.
#[derive(Debug, Clone)]
pub struct Caller {
    /// Network address of the client.
    pub address: ClientAddress,
    /// Name in the client's verified admin certificate, if the client has one.
    pub admin: Option<CommonName>,
    /// Certificate of the client, to detect that it was revoked. None if the certificate cannot be
    /// revoked.
    pub certificate: Option<Issuance>,
    /// Login that the client sent. The server has verified it if `principal` is set.
    pub(crate) login: Option<LoginCredentials>,
    /// Principal of the client, if an earlier step of the same request has authenticated it.
    pub(crate) principal: Option<Principal>,
    /// Whether a follower forwards requests that only the Raft leader can execute, or refuses them.
    pub if_not_leader: IfNotLeader,
    /// Freshness of the request's read barriers.
    pub freshness: Freshness,
    /// Whether this server's state is known to include all changes that were acknowledged before
    /// the request. If so, the request needs no other read barrier.
    pub(crate) state_is_current: bool,
    /// Whether the client's changes are only validated: they get the result that they would have
    /// now, and nothing is changed.
    pub dry_run: bool,
    /// Whether the interface asks for a second factor where one is needed, as pages in a browser
    /// do. Other interfaces refuse the password of a user who needs one.
    pub checks_second_factor: bool,
    /// Interface of the request. On the web, stricter rules for new passwords apply.
    pub interface: Interface,
    /// The registered app whose login page sent the request, for the events of failed logins.
    pub app: Option<ObjectId>,
}

impl Caller {
    /// Creates a client without a login or a certificate. A follower forwards its requests.
    #[must_use]
    pub fn new(address: ClientAddress) -> Self {
        Self {
            address,
            admin: None,
            certificate: None,
            login: None,
            principal: None,
            if_not_leader: IfNotLeader::Forward,
            freshness: Freshness::default(),
            state_is_current: false,
            dry_run: false,
            checks_second_factor: false,
            interface: Interface::Api,
            app: None,
        }
    }

    /// Creates the client of a call that a follower has forwarded. Its permissions are checked
    /// against this server's state, and its requests are never forwarded again.
    #[must_use]
    pub fn forwarded(call: &ForwardedCall) -> Self {
        let mut caller = Self::new(call.client.clone());
        caller.if_not_leader = IfNotLeader::Refuse;
        caller.dry_run = call.dry_run;
        match &call.principal {
            Principal::Unauthenticated => {}
            Principal::Admin(name) => caller.admin = Some(name.clone()),
            Principal::Account { id, password } => {
                caller.login = Some(LoginCredentials::Verified {
                    account: *id,
                    password_version: *password,
                });
            }
            Principal::Token { id, account } => {
                caller.login = Some(LoginCredentials::ForwardedToken {
                    id: *id,
                    account: *account,
                });
            }
        }
        if caller.login.is_some() {
            caller.principal = Some(call.principal.clone());
        }
        caller
    }

    /// The login that the client has sent.
    #[must_use]
    pub fn login(&self) -> Option<&LoginCredentials> {
        self.login.as_ref()
    }

    /// Replaces the login. The service will verify the new one, even if it has authenticated the
    /// client before.
    #[must_use]
    pub fn with_login(self, login: Option<LoginCredentials>) -> Self {
        Self {
            login,
            principal: None,
            ..self
        }
    }

    /// Ignores the client's admin certificate.
    #[must_use]
    pub fn without_certificate(self) -> Self {
        Self {
            admin: None,
            certificate: None,
            ..self
        }
    }

    /// Whether the client authenticates as an account, with a password or token, and has no
    /// admin's certificate.
    pub(super) fn has_login(&self) -> bool {
        self.admin.is_none() && self.login.is_some()
    }

    /// Returns the client's identity for work that continues long after its request. The server
    /// then authenticates the client again, against the current state.
    #[must_use]
    pub fn after_request(self) -> Self {
        Self {
            principal: None,
            state_is_current: false,
            ..self
        }
    }

    /// Returns the scope within which this client's attempts for an account share one password hash
    /// computation.
    pub(super) fn scope<'a>(&self, account: &'a [u8]) -> Scope<'a> {
        let source = self.source();
        Scope { source, account }
    }

    /// Returns the client address to which limits apply: an IPv4 address, or the network of an IPv6
    /// address.
    pub(super) fn source(&self) -> Option<SourceAddress> {
        SourceAddress::parse(self.address.as_str())
    }
}

/// Credentials for an account that a client sent. They are not verified yet.
#[derive(Debug, Clone)]
pub enum LoginCredentials {
    /// Login with a username and a password.
    Password {
        /// Username that the client claims.
        login_name: Username,
        /// Password that the client sent. The server has not verified it yet.
        password: ClearTextPassword,
    },
    /// Login with an access token instead of a password.
    Token {
        /// Username of the account to which the token must belong. None if it may belong to any
        /// account.
        login_name: Option<Username>,
        /// Access token with its secret.
        token: PresentedToken,
        /// Purpose that the token must have. This keeps other interfaces from accepting a browser's
        /// session token.
        purpose: TokenPurpose,
    },
    /// Login with an OAuth access token for the admin API.
    AccessToken {
        /// The id that the token claims, and the digest of its text.
        token: PresentedToken,
        /// The signed token.
        text: SecretFromOauthClient,
    },
    /// Login whose password was verified earlier, on the same connection or in the same request. It
    /// is valid while the account has that password and may log in.
    Verified {
        /// Id of the account whose password was verified.
        account: ObjectId,
        /// Revision of the directory at which the verified password was set.
        password_version: Revision,
    },
    /// Login with a token whose secret a follower has verified, for a call that it forwards. It is
    /// valid while the token may make an admin's changes.
    ForwardedToken {
        /// Id of the verified token.
        id: TokenId,
        /// Id of the account that owns the token.
        account: ObjectId,
    },
}

impl LoginCredentials {
    /// Creates a login from a username and a password. An access token may take the place of the
    /// password.
    #[must_use]
    pub fn new(username: Username, password: ClearTextPassword) -> Self {
        match PresentedToken::parse(password.expose()) {
            Some(token) => Self::Token {
                login_name: Some(username),
                token,
                purpose: TokenPurpose::Program,
            },
            None => Self::Password {
                login_name: username,
                password,
            },
        }
    }

    /// Returns the username that the client claims, if there is one.
    #[must_use]
    pub fn username(&self) -> Option<&Username> {
        match self {
            Self::Password { login_name, .. } => Some(login_name),
            Self::Token { login_name, .. } => login_name.as_ref(),
            Self::AccessToken { .. } | Self::Verified { .. } | Self::ForwardedToken { .. } => None,
        }
    }
}

/// Required freshness of the data that a client reads.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ReadConsistency {
    /// The read includes all changes that were acknowledged before it. The Raft leader answers, or
    /// tells a follower which revision the follower must have applied.
    Linearizable,
    /// Like `Linearizable`, except that recent logins and token uses may be missing. A server with
    /// a read lease answers without contacting the leader.
    Leased,
    /// The read includes this revision. Any server answers once it has applied the revision.
    AtLeast(Revision),
    /// The read uses the current state of the server that answers, which may be old.
    Stale,
}

/// Result of an operation, with the revision at which the directory was read or changed.
#[derive(Debug, Clone)]
pub struct AtRevision<T> {
    /// Value that the operation returns.
    pub value: T,
    /// Revision of the directory that was read, or at which the change was made.
    pub revision: Revision,
}

impl<T> AtRevision<T> {
    /// Pairs a value with the revision of the view from which it was read.
    pub(super) fn read_from(view: &ReadView, value: T) -> Result<Self, ServiceError> {
        let revision = view.revision()?;
        Ok(Self { value, revision })
    }

    /// Converts the value of an operation's result and keeps the revision.
    pub fn map<U>(self, convert: impl FnOnce(T) -> U) -> AtRevision<U> {
        AtRevision {
            value: convert(self.value),
            revision: self.revision,
        }
    }
}

/// Request to create an account or a group.
#[derive(Debug, Clone)]
pub struct CreateRequest {
    /// Kind of the new object: user, service or group.
    pub kind: ObjectKind,
    /// Attributes of the new object.
    pub edits: Vec<AttributeEdit>,
    /// Members of a new group. Accounts have none.
    pub members: Vec<ObjectSelector>,
    /// Clear-text password of the new account. None for a group, for an account without a password,
    /// and if `verifier` has a password hash instead.
    pub password: Option<ClearTextPassword>,
    /// Password hash that another program computed, instead of a clear-text password.
    pub verifier: Option<StoredHash>,
    /// Request id from the client. Without one, the server creates an id, and a retry counts as a
    /// new request.
    pub request: Option<RequestId>,
}

impl CreateRequest {
    /// Creates a request for an object that has neither members nor a password.
    #[must_use]
    pub fn new(kind: ObjectKind, edits: Vec<AttributeEdit>) -> Self {
        Self {
            kind,
            edits,
            members: Vec::new(),
            password: None,
            verifier: None,
            request: None,
        }
    }

    /// Returns the username of the new account, if the request has one.
    #[must_use]
    pub fn username(&self) -> Option<String> {
        self.text(LOGIN_NAME)
    }

    /// The first value that the request gives an attribute.
    pub fn text(&self, attribute: AttributeNumber) -> Option<String> {
        let edit = self.edits.iter().find(|edit| edit.attribute == attribute)?;
        match &edit.action {
            EditAction::Replace(values) | EditAction::Add(values) => {
                Some(values.first()?.to_string())
            }
            EditAction::Remove(_) | EditAction::Clear | EditAction::Assign => None,
        }
    }
}

/// Requested change of an account's password.
#[derive(Debug, Clone)]
pub enum PasswordChange {
    /// The account keeps its password.
    Keep,
    /// The account gets this new password.
    Set(ClearTextPassword),
    /// The account gets this password hash, which another program computed.
    SetVerifier(StoredHash),
    /// The account loses its password.
    Remove,
}

impl From<&PasswordChange> for PasswordAction {
    fn from(change: &PasswordChange) -> Self {
        match change {
            PasswordChange::Keep => Self::Keep,
            PasswordChange::Set(_) | PasswordChange::SetVerifier(_) => Self::Set,
            PasswordChange::Remove => Self::Remove,
        }
    }
}

/// Request to change an account or a group. It is executed completely or not at all. Attributes
/// that it does not contain stay as they are.
#[derive(Debug, Clone)]
pub struct ChangeRequest {
    /// Account or group to change, by id or name.
    pub target: ObjectSelector,
    /// If set, the change is refused unless the object still has this version.
    pub expected_version: Option<Revision>,
    /// Requested changes of the object's attributes.
    pub edits: Vec<AttributeEdit>,
    /// Change of a group's members; none to keep them.
    pub members: Option<GroupMemberEdits>,
    /// Requested change of the account's password.
    pub password: PasswordChange,
    /// Current password of the account, by which the client proves its identity.
    pub current_password: Option<ClearTextPassword>,
    /// Request id from the client. Without one, the server creates an id, and a retry counts as a
    /// new request.
    pub request: Option<RequestId>,
}

impl ChangeRequest {
    /// Creates a request that adds an account to a group.
    #[must_use]
    pub fn adding_member(group: ObjectSelector, account: ObjectSelector) -> Self {
        let members = GroupMemberEdits {
            add: vec![account],
            remove: Vec::new(),
        };
        Self {
            members: Some(members),
            ..Self::new(group, Vec::new())
        }
    }

    /// Creates a request that changes attributes only.
    #[must_use]
    pub fn new(target: ObjectSelector, edits: Vec<AttributeEdit>) -> Self {
        Self {
            target,
            expected_version: None,
            edits,
            members: None,
            password: PasswordChange::Keep,
            current_password: None,
            request: None,
        }
    }
}

/// Request to delete an account or a group.
#[derive(Debug)]
pub struct DeleteRequest {
    /// Account or group to delete, by id or name.
    pub target: ObjectSelector,
    /// If set, the object is deleted only if it still has this version.
    pub expected_version: Option<Revision>,
    /// Current password of the account, by which the client proves its identity.
    pub current_password: Option<ClearTextPassword>,
    /// Request id from the client. Without one, the server creates an id, and a retry counts as a
    /// new request.
    pub request: Option<RequestId>,
}

/// Account or group, reduced to the data that the client may see.
#[derive(Debug)]
pub struct VisibleObject {
    /// Account or group without the attributes that the client may not see.
    pub object: DirectoryObject,
    /// Whether the client may see the network addresses from which the object was changed.
    pub addresses: bool,
    /// Attribute definitions, to convert attribute numbers to names.
    pub schema: Schema,
    /// Accounts to which attributes of the object refer, at most 16. Deleted accounts are missing.
    pub referenced: Vec<ReferencedAccount>,
    /// Usernames of the accounts that created the object and last changed it. `None` for other
    /// authors, and for deleted accounts.
    pub actors: [Option<String>; 2],
}

/// Account to which an attribute of an object refers, for example the manager of a user.
#[derive(Debug)]
pub struct ReferencedAccount {
    /// Attribute that contains the reference to the account.
    pub attribute: AttributeNumber,
    /// Id of the account to which the attribute refers.
    pub id: ObjectId,
    /// Username of the account to which the attribute refers, or the name of the group.
    pub login_name: String,
}

/// Maximum number of usernames that the server looks up for the references of one object. Each
/// look-up is a read, and a page may have a thousand objects.
const REFERENCED_MAX: usize = 16;

impl VisibleObject {
    /// Whether the object refers to accounts, by its attributes or as its authors.
    pub(super) fn has_references(&self) -> bool {
        let is_account = |stamp: &ChangeMetadata| matches!(stamp.actor, ChangeAuthor::Account(_));
        is_account(&self.object.created)
            || is_account(&self.object.changed)
            || self.object.references(&self.schema).next().is_some()
    }

    /// Username of the account that made a change of this object, if it exists.
    pub(super) fn actor_name(
        &self,
        view: &ReadView,
        stamp: &ChangeMetadata,
    ) -> Result<Option<String>, Fault> {
        match stamp.actor {
            ChangeAuthor::Account(id) if id == self.object.id => {
                Ok(Some(self.object.username().to_owned()))
            }
            ChangeAuthor::Account(id) => view.text_of(&id, LOGIN_NAME),
            ChangeAuthor::Unauthenticated | ChangeAuthor::Admin(_) => Ok(None),
        }
    }

    /// Adds the usernames of the accounts to which the object refers.
    pub(super) fn with_references(mut self, view: &ReadView) -> Result<Self, Fault> {
        self.actors = [
            self.actor_name(view, &self.object.created)?,
            self.actor_name(view, &self.object.changed)?,
        ];
        let references = self.object.references(&self.schema);
        for (attribute, id) in references.take(REFERENCED_MAX) {
            if let Some(login_name) = view.name_of(&id)? {
                self.referenced.push(ReferencedAccount {
                    attribute,
                    id,
                    login_name,
                });
            }
        }
        Ok(self)
    }
}

/// Account or group that a client requested, with the groups that contain it.
#[derive(Debug)]
pub struct ObjectWithParentGroups {
    /// Account or group, reduced to the data that the client may see.
    pub shown: VisibleObject,
    /// Names of the groups that contain the object, if the client requested them.
    pub groups: Vec<String>,
    /// Day of the account's last login, if the client requested the groups and may see it.
    pub last_login: Option<Time>,
}

/// Page of a list. `Cursor` is a position in the list.
#[derive(Debug)]
pub struct ListPage<Item, Cursor> {
    /// Entries on this page, in the order of the list.
    pub items: Vec<Item>,
    /// Position after which the next page starts. It need not be that of an entry. None on the last
    /// page.
    pub next: Option<Cursor>,
}

impl<Item, Cursor> ListPage<Item, Cursor> {
    /// Creates a page. If `more` entries follow, the next page starts after the position of the
    /// last one.
    pub(super) fn new(items: Vec<Item>, more: bool, cursor: impl FnOnce(&Item) -> Cursor) -> Self {
        let next = if more { items.last().map(cursor) } else { None };
        Self { items, next }
    }
}
