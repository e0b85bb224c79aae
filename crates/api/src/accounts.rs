//! Parameters of the API calls about accounts.

pub(crate) mod inactivity;
pub(crate) mod invitations;

use std::fmt;

use base64::{Engine as _, prelude::BASE64_STANDARD};
use http::HeaderValue;
use uuid::Uuid;
use zeroize::Zeroizing;

use crate::proto::{self, Attribute, AttributeEdit, attribute_edit::Action};

/// Names an account in a call, by its id or its username.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum AccountName {
    /// Id of the account, which never changes.
    Id(Uuid),
    /// Username of the account, in upper or lower case.
    Login(String),
}

impl fmt::Display for AccountName {
    /// Formats the account's name for the API: `accounts/{id}` or `accounts/login:{login_name}`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Id(id) => write!(f, "accounts/{id}"),
            Self::Login(name) => write!(f, "accounts/login:{name}"),
        }
    }
}

impl AccountName {
    /// Interprets user input: a UUID is the id of an account, any other text a username. No
    /// username has the form of a UUID.
    #[must_use]
    pub fn meant_by(text: &str) -> Self {
        match Uuid::try_parse(text) {
            Ok(id) => Self::Id(id),
            Err(_) => Self::Login(text.to_owned()),
        }
    }
}

impl From<Uuid> for AccountName {
    fn from(id: Uuid) -> Self {
        Self::Id(id)
    }
}

/// Consistency of a read: how fresh the returned data must be, and which servers may answer.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Read {
    /// The read sees every change that was acknowledged before the call. The leader answers.
    #[default]
    Linearizable,
    /// The read sees every change up to the given revision. Any server answers, once it has applied
    /// that revision.
    AtLeast(u64),
    /// The read sees every change that this client and its clones have read or made, up to
    /// [`Client::session_revision`](crate::Client::session_revision). Any server answers.
    Session,
    /// The read sees the current state of the server that answers, which may be old. Any server
    /// answers at once.
    Stale,
}

impl Read {
    pub(crate) fn options(self, session_revision: u64) -> proto::ReadOptions {
        let (consistency, min_revision) = match self {
            Self::Linearizable => (proto::Consistency::Linearizable, 0),
            Self::AtLeast(revision) => (proto::Consistency::AtLeastRevision, revision),
            Self::Session => (proto::Consistency::AtLeastRevision, session_revision),
            Self::Stale => (proto::Consistency::Stale, 0),
        };
        proto::ReadOptions {
            consistency: consistency.into(),
            min_revision,
        }
    }
}

/// A password. The `Debug` output does not contain it, and its memory is wiped when it is dropped.
#[derive(Clone, PartialEq, Eq)]
pub struct Password(Zeroizing<String>);

impl Password {
    /// The password in clear text.
    pub fn reveal(&self) -> &str {
        &self.0
    }
}

impl From<String> for Password {
    fn from(password: String) -> Self {
        Self(password.into())
    }
}

impl From<&str> for Password {
    fn from(password: &str) -> Self {
        password.to_owned().into()
    }
}

impl fmt::Debug for Password {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Password(..)")
    }
}

/// Username and password, or a [bearer token](Self::bearer), with which a client authenticates as
/// an account.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Credentials {
    /// Username of the account. Empty for a bearer token.
    pub login_name: String,
    /// Password of the account, or one of its tokens.
    pub password: Password,
}

impl Credentials {
    /// Creates credentials from an API token or an admin access token, which need no username.
    pub fn bearer(token: impl Into<Password>) -> Self {
        Self {
            login_name: String::new(),
            password: token.into(),
        }
    }

    /// Returns the value of the header `Authorization`, for example for the JSON API. It is marked
    /// as sensitive, so that it is not logged.
    pub fn to_header(&self) -> HeaderValue {
        let secret = self.password.reveal();
        // Other text cannot be a token. It is encoded like a password, and the server rejects it.
        let is_token =
            self.login_name.is_empty() && secret.bytes().all(|byte| byte.is_ascii_graphic());
        let value = if is_token {
            format!("Bearer {secret}")
        } else {
            let pair = format!("{}:{secret}", self.login_name);
            format!("Basic {}", BASE64_STANDARD.encode(pair))
        };
        let mut value = HeaderValue::from_str(&value).expect("the text is printable ASCII");
        value.set_sensitive(true);
        value
    }
}

/// An account to create. The server assigns its id.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NewAccount {
    /// Username of the new account, unique in the directory.
    pub login_name: String,
    /// Name of the account's owner for display; empty for a service.
    pub real_name: String,
    /// Whether the account is a service account rather than a user.
    pub service: bool,
    /// Other attributes of the account; docs/reference/attributes.md lists them.
    pub attributes: Vec<Attribute>,
    /// Whether to assign the directory's next POSIX number to the account. Only for admins.
    pub assign_posix_number: bool,
    /// Initial password of the account. If the servers have `access = "open"`, every client can
    /// change the account of a user that has neither a password nor a role.
    pub password: Option<Password>,
    /// Hash of the account's password from another system, instead of `password`. Only for admins.
    pub password_hash: Option<Password>,
    /// Request id from [`Client::fresh_request_id`](crate::Client::fresh_request_id), which all
    /// retries share. With `None`, the library generates one.
    pub request_id: Option<Uuid>,
}

/// How a call changes the password of an account.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum PasswordChange {
    /// The account's password stays unchanged.
    #[default]
    Keep,
    /// The account gets this new password.
    Set(Password),
    /// The account gets this password hash, computed by another system. Only for admins.
    SetHash(Password),
    /// The account's password is removed.
    Remove,
}

/// A change of an account. Attributes whose field is `None` stay unchanged.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UpdateAccount {
    /// The account to change.
    pub account: AccountName,
    /// Expected etag of the account. The call fails with `ETAG_MISMATCH` if the account has another
    /// etag.
    pub etag: Option<String>,
    /// New username of the account; `None` keeps the current one.
    pub login_name: Option<String>,
    /// New full name of the account; `None` keeps the current one.
    pub real_name: Option<String>,
    /// Edits of other attributes of the account, applied in this order.
    pub edits: Vec<AttributeEdit>,
    /// Change of the account's password.
    pub password: PasswordChange,
    /// Current password of the account. Not needed if the client is an admin, has a role that
    /// allows the change, or is logged in with this password.
    pub current_password: Option<Password>,
    /// Request id from [`Client::fresh_request_id`](crate::Client::fresh_request_id), which all
    /// retries share. With `None`, the library generates one.
    pub request_id: Option<Uuid>,
}

impl UpdateAccount {
    /// Creates an empty change of `account`. The caller sets the fields to change.
    pub fn of(account: AccountName) -> Self {
        Self {
            account,
            etag: None,
            login_name: None,
            real_name: None,
            edits: Vec::new(),
            password: PasswordChange::Keep,
            current_password: None,
            request_id: None,
        }
    }
}

impl AttributeEdit {
    /// An edit that adds values to an attribute.
    pub fn add(attribute: &str, values: impl IntoIterator<Item = String>) -> Self {
        Self::new(attribute, Action::Add, values)
    }

    /// An edit that removes values from an attribute.
    pub fn remove(attribute: &str, values: impl IntoIterator<Item = String>) -> Self {
        Self::new(attribute, Action::Remove, values)
    }

    /// An edit that replaces all values of an attribute.
    pub fn replace(attribute: &str, values: impl IntoIterator<Item = String>) -> Self {
        Self::new(attribute, Action::Replace, values)
    }

    /// An edit that removes all values of an attribute.
    pub fn clear(attribute: &str) -> Self {
        Self::new(attribute, Action::Clear, [])
    }

    /// An edit that assigns the directory's next free POSIX number to the attribute `posix_number`,
    /// unless the attribute has a value.
    pub fn assign(attribute: &str) -> Self {
        Self::new(attribute, Action::Assign, [])
    }

    fn new(attribute: &str, action: Action, values: impl IntoIterator<Item = String>) -> Self {
        Self {
            attribute: attribute.to_owned(),
            action: action.into(),
            values: values.into_iter().collect(),
        }
    }
}

/// Parameters for the deletion of an account.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeleteAccount {
    /// The account to delete.
    pub account: AccountName,
    /// Expected etag of the account. The call fails with `ETAG_MISMATCH` if the account has another
    /// etag.
    pub etag: Option<String>,
    /// Current password of the account. Not needed if the client is an admin, has a role that
    /// allows the deletion, or is logged in with this password.
    pub current_password: Option<Password>,
    /// Request id from [`Client::fresh_request_id`](crate::Client::fresh_request_id), which all
    /// retries share. With `None`, the library generates one.
    pub request_id: Option<Uuid>,
}

impl DeleteAccount {
    /// Creates the parameters for deleting `account`, without an expected etag.
    pub fn of(account: AccountName) -> Self {
        Self {
            account,
            etag: None,
            current_password: None,
            request_id: None,
        }
    }
}
