//! The lists of the console, and which objects belong to each. Apps and identity providers have
//! their own pages, so no bulk action reaches them.

use quorid_directory::{AccountType, DirectoryObject, ObjectKind};

use crate::url::Url;

/// A list page of the console.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum ListKind {
    #[default]
    Users,
    ServiceAccounts,
    Groups,
}

impl ListKind {
    /// Returns the list that shows an object, or `None` for an app or an identity provider.
    pub(crate) fn for_object(object: &DirectoryObject) -> Option<Self> {
        match AccountType::from_object(object) {
            None => Some(Self::Groups),
            Some(AccountType::User) => Some(Self::Users),
            Some(AccountType::ServiceAccount) => Some(Self::ServiceAccounts),
            Some(AccountType::App | AccountType::Provider) => None,
        }
    }

    pub(super) fn object_kinds(self) -> &'static [ObjectKind] {
        match self {
            Self::Users => ObjectKind::USERS,
            Self::ServiceAccounts => ObjectKind::SERVICES,
            Self::Groups => ObjectKind::GROUPS,
        }
    }

    /// The catalogue message with the list's title.
    pub(super) fn title(self) -> &'static str {
        match self {
            Self::Users => "frame-users",
            Self::ServiceAccounts => "frame-service-accounts",
            Self::Groups => "frame-groups",
        }
    }

    pub(crate) fn url(self) -> Url<'static> {
        match self {
            Self::Users => Url::Accounts,
            Self::ServiceAccounts => Url::ServiceAccounts,
            Self::Groups => Url::Groups,
        }
    }

    /// The target of the list's bulk actions.
    pub(super) fn selection_url(self) -> Url<'static> {
        if self == Self::ServiceAccounts {
            Url::ServiceAccountSelection
        } else {
            Url::Selection
        }
    }
}
