//! Upstream identity providers, via which users log in and workloads prove their identity.
//!
//! A provider is a service account with a `provider_issuer`. A server verifies its tokens, and
//! proposes a [`Step`] with the provider's secret as the principal. The rules decide which account
//! the token gives access to.
//!
//! **Invariant:** only a [`Link`] leads from a provider to an account. No step compares names or
//! email addresses.
//!
//! **Invariant:** only an admin gives an account that a provider has created a way to log in
//! without it (`providers/binding.rs`). An account with a self-chosen username gets no SSH key
//! until the name is confirmed (`name_confirmation.rs`). docs/decisions/sso.md has the reasons.

mod binding;
mod link;
mod rules;

use crate::{
    authentication::{
        factor::ProviderLogin,
        token::{NewTokenSpec, TokenId},
    },
    engine::command::ObjectSelector,
    model::{
        edit::AttributeEdit,
        id::ObjectId,
        object::{DirectoryObject, ObjectKind},
        schema::{
            AttributeNumber, FOLLOWS_CLAIM, PROVIDER_ALLOWS_GUESTS, PROVIDER_ALLOWS_LOCAL_LOGINS,
            PROVIDER_CONFIRMS_NAMES, PROVIDER_ISSUER,
        },
    },
};

pub use binding::bound_to;
pub(crate) use binding::{check_binding, check_new_credential, creating_provider};
pub(crate) use link::has_usable_link;
pub use link::{Link, has_link, links};
pub(crate) use rules::{check_edits, check_linked};

/// A change that concerns a provider or a link.
#[derive(Debug, Clone, PartialEq, Eq)]
#[expect(
    clippy::large_enum_variant,
    reason = "an operation has the step in a box"
)]
pub enum Step {
    /// An admin replaces the directory's client secret at a provider.
    SetSecret {
        /// The provider's service account.
        provider: ObjectId,
        /// Random id of the token that stores the secret.
        token: TokenId,
        /// The secret, encrypted with the cluster secret.
        secret: Vec<u8>,
        /// If set, the step is rejected unless the provider has this issuer.
        issuer: Option<String>,
    },
    /// A user links their own account, shortly after a login or with a password reset link.
    Link(Link),
    /// A provider links a user that a SCIM client has created, and finds it by its external id.
    Adopt {
        /// The new link.
        link: Link,
        /// Value of the claim in `provider_links_by`.
        external_id: String,
    },
    /// A provider creates a user with a link.
    Create {
        /// The new link.
        link: Link,
        /// Random id of the account.
        id: ObjectId,
        /// Names and email address.
        edits: Vec<AttributeEdit>,
    },
    /// A provider adds a user to a group that follows its claims, or removes them. A group
    /// *follows* the claims in its `follows_claim`: the users who have one of them become members.
    Follow {
        /// The user's link.
        link: Link,
        /// The group.
        group: ObjectId,
        /// Whether the user has one of the claims that the group follows.
        is_member: bool,
    },
    /// A provider begins a session without a second factor of this directory.
    LogIn {
        /// The user's link.
        link: Link,
        /// The user.
        account: ObjectId,
        /// The new session.
        session: NewTokenSpec,
        /// What the provider has reported about the login, such as whether it used MFA.
        login: ProviderLogin,
    },
    /// A user or the help desk removes a link, which ends the user's other sessions.
    Unlink {
        /// The user.
        account: ObjectSelector,
        /// The provider, which may have been deleted.
        provider: ObjectId,
    },
    /// A provider no longer admits a linked user, which ends their logins and tokens. A bound
    /// account also loses its SSH keys.
    Revoke(Link),
}

/// A flag of a provider by which an admin lifts a restriction.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Permission {
    /// The accounts that it has created are not [bound](bound_to) to it.
    LocalLogins,
    /// It admits the guests of its tenant of Entra ID.
    Guests,
    /// The usernames of the accounts that it creates count as confirmed, although the users may
    /// have chosen them.
    Names,
}

impl Permission {
    /// All permissions.
    pub const ALL: [Self; 3] = [Self::LocalLogins, Self::Guests, Self::Names];

    /// The attribute that stores the flag.
    pub const fn attribute(self) -> AttributeNumber {
        match self {
            Self::LocalLogins => PROVIDER_ALLOWS_LOCAL_LOGINS,
            Self::Guests => PROVIDER_ALLOWS_GUESTS,
            Self::Names => PROVIDER_CONFIRMS_NAMES,
        }
    }

    /// Whether a provider has the flag.
    pub fn is_set_on(self, provider: &DirectoryObject) -> bool {
        provider.is_set(self.attribute())
    }
}

/// Reason why a [`Step`] is rejected, or a change of an account that comes from outside.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum Refusal {
    /// The provider is disabled or deleted, or has another issuer or secret by now.
    #[error("the identity provider is disabled, or was changed during the login")]
    ProviderInactive,
    /// No account has the link.
    #[error("no account is linked to this external account")]
    NotLinked,
    /// The account is disabled, expired or not valid yet.
    #[error("the linked account is disabled, has expired or is not valid yet")]
    AccountInactive,
    /// The account has a link to another account at the same provider.
    #[error(
        "the account is already linked to a different external account at this identity provider; remove that link \
         first"
    )]
    AlreadyLinked,
    /// The settings of the provider or the group do not allow the step.
    #[error("the identity provider is not allowed to do this")]
    NotAllowed,
    /// The account or the group has a role, or leads to one.
    #[error(
        "an account with a role can be linked only by its owner, and identity providers cannot add members to a \
         group with a role"
    )]
    Privileged,
    /// The user would lock themselves out.
    #[error(
        "this linked identity is the account's last login method; set a password or add a \
        passkey first"
    )]
    LastLoginMethod,
    /// The account could log in without the provider that has created it.
    #[error(
        "this account can log in only via the identity provider that created it, unless an admin allows local logins \
         for that provider"
    )]
    Bound,
    /// SSH keys would belong to a username that the user chose and nobody has confirmed.
    #[error(
        "SSH keys require a confirmed username; ask a user manager to set confirmed_login_name to this name, or \
         remove the keys"
    )]
    UnconfirmedName,
}

/// Whether an object is a provider.
pub fn is_provider(object: &DirectoryObject) -> bool {
    object.kind == ObjectKind::Service && object.has(PROVIDER_ISSUER)
}

/// The claims of a provider that make a user a member of `group`, as pairs of name and value. They
/// are stored as `provider:claim=value`.
pub fn followed_claims<'a>(
    group: &'a DirectoryObject,
    provider: &'a DirectoryObject,
) -> impl Iterator<Item = (&'a str, &'a str)> {
    group.texts(FOLLOWS_CLAIM).filter_map(|text| {
        text.strip_prefix(provider.username())?
            .strip_prefix(':')?
            .split_once('=')
    })
}
