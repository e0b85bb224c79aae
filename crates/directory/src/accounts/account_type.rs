//! The types of accounts that admins manage separately.

use crate::{
    apps::app::is_oauth_client,
    model::object::{DirectoryObject, ObjectKind},
    providers::is_provider,
    provisioning::has_provisioning_target,
};

/// What an account is used for. All types but `User` are stored as [`ObjectKind::Service`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AccountType {
    /// A user.
    User,
    /// An account with which an application logs in to Quorid, for example via LDAP or the API.
    ServiceAccount,
    /// An OAuth or SAML client, an API, a SCIM target or a webhook endpoint.
    App,
    /// An upstream identity provider.
    Provider,
}

impl AccountType {
    /// Returns the type of an account, or `None` for a group.
    pub fn from_object(object: &DirectoryObject) -> Option<Self> {
        Some(match object.kind {
            ObjectKind::Group => return None,
            ObjectKind::User => Self::User,
            ObjectKind::Service if is_provider(object) => Self::Provider,
            ObjectKind::Service if is_oauth_client(object) || has_provisioning_target(object) => {
                Self::App
            }
            ObjectKind::Service => Self::ServiceAccount,
        })
    }
}
