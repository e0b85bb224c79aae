//! The options of a SCIM target, and the features that it may not support.

use strum::{EnumString, IntoStaticStr, VariantArray};

use crate::{
    apps::claim::Subject,
    model::{
        object::DirectoryObject,
        schema::{
            AttributeNumber, SCIM_ADOPTS, SCIM_BRAKES_CREATION, SCIM_CLIENT_ID, SCIM_DELETES,
            SCIM_LACKS, SCIM_SCOPE, SCIM_TOKEN_ADDRESS, SCIM_USER_NAME,
        },
    },
};

/// The attributes of an app that configure its SCIM target.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Options {
    /// Whether the target's users and groups with equal names are taken over.
    pub adopts_existing: bool,
    /// Whether purged objects are deleted at the target.
    pub deletes_purged: bool,
    /// Whether mass creation waits for an admin's approval, as mass deactivation does.
    pub limits_creation: bool,
    /// The source of `userName`.
    pub user_name: UserName,
    /// Features that are never tried.
    pub missing_features: Features,
    /// The client that exchanges the secret for access tokens. Without one, the secret is the
    /// token.
    pub oauth: Option<OauthClient>,
}

/// This directory as a client of a target's authorization server (RFC 6749, section 4.4).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OauthClient {
    /// URL of the token endpoint.
    pub token_address: String,
    /// The client id. The client secret is the target's secret.
    pub client_id: String,
    /// The scopes, separated by spaces.
    pub scope: String,
}

/// The attribute that a target gets as `userName`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, EnumString, IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum UserName {
    /// The username.
    #[default]
    LoginName,
    /// The first email address.
    Mail,
}

/// A part of SCIM that some targets do not support. The numbers are stored.
#[derive(Debug, Clone, Copy, PartialEq, Eq, EnumString, IntoStaticStr, VariantArray)]
#[strum(serialize_all = "snake_case")]
pub enum Feature {
    /// `/Groups`.
    Groups = 0,
    /// The method `PATCH`.
    Patch = 1,
    /// The method `PUT`.
    Put = 2,
    /// `GET` of one resource by its id.
    Read = 3,
    /// A search by `externalId`.
    ExternalIdFilter = 4,
    /// A search by `userName` or `displayName`.
    NameFilter = 5,
    /// A search by email address.
    MailFilter = 6,
    /// A `PATCH` with the path `active`.
    ActivePath = 7,
    /// A `PATCH` with the paths of a user's other attributes.
    UserPaths = 8,
    /// A `PATCH` with the path of a group's name.
    GroupPath = 9,
    /// A `PATCH` without a path.
    PathlessPatch = 10,
    /// The removal of a member by the path `members[value eq ...]`.
    MemberFilter = 11,
    /// The members in a group that is read.
    MemberList = 12,
}

/// A set of [`Feature`]s, as bits.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Features(pub u32);

impl Options {
    /// The attributes that [`for_app`](Self::for_app) reads, except `subject`.
    pub const ATTRIBUTES: [AttributeNumber; 8] = [
        SCIM_ADOPTS,
        SCIM_DELETES,
        SCIM_USER_NAME,
        SCIM_LACKS,
        SCIM_BRAKES_CREATION,
        SCIM_TOKEN_ADDRESS,
        SCIM_CLIENT_ID,
        SCIM_SCOPE,
    ];

    /// Reads the options of an app.
    pub fn for_app(app: &DirectoryObject) -> Self {
        // An app that knows users by their email address gets it as user name too.
        let default_user_name = match Subject::chosen_by(app) {
            Subject::Email => UserName::Mail,
            Subject::Id | Subject::Username | Subject::Former => UserName::LoginName,
        };
        let oauth = app
            .texts(SCIM_TOKEN_ADDRESS)
            .next()
            .map(|address| OauthClient {
                token_address: address.to_owned(),
                client_id: app.text(SCIM_CLIENT_ID).to_owned(),
                scope: app.texts(SCIM_SCOPE).collect::<Vec<_>>().join(" "),
            });
        Self {
            adopts_existing: app.is_set(SCIM_ADOPTS),
            deletes_purged: app.is_set(SCIM_DELETES),
            limits_creation: app.is_set(SCIM_BRAKES_CREATION),
            user_name: app
                .text(SCIM_USER_NAME)
                .parse()
                .unwrap_or(default_user_name),
            missing_features: app.texts(SCIM_LACKS).flat_map(str::parse).collect(),
            oauth,
        }
    }
}

impl Feature {
    /// Name in `scim_lacks` and in the API.
    pub fn as_str(self) -> &'static str {
        self.into()
    }

    /// The fallback for the feature, as text for admins.
    pub fn fallback(self) -> &'static str {
        match self {
            Self::Groups => "only users are sent",
            Self::Patch => "resources are read, modified and sent back with PUT",
            Self::Put => "changes are sent with PATCH",
            Self::Read => "resources are read with a search",
            Self::ExternalIdFilter => "users and groups are found by their names",
            Self::NameFilter => "a search reads the whole list",
            Self::MailFilter => {
                "the daily comparison finds other users with the same email address"
            }
            Self::ActivePath | Self::UserPaths | Self::GroupPath => {
                "these changes are sent without a path, or with PUT"
            }
            Self::PathlessPatch => "changes are sent with paths, or with PUT",
            Self::MemberFilter => "members to remove are listed as values",
            Self::MemberList => "a comparison cannot check memberships",
        }
    }

    fn bit(self) -> u32 {
        1 << self as u32
    }
}

impl Features {
    /// Whether the set has this feature.
    pub fn contains(self, feature: Feature) -> bool {
        self.0 & feature.bit() != 0
    }

    /// Adds a feature.
    pub fn insert(&mut self, feature: Feature) {
        self.0 |= feature.bit();
    }

    /// Removes a feature.
    pub fn remove(&mut self, feature: Feature) {
        self.0 &= !feature.bit();
    }

    /// The features of both sets.
    #[must_use]
    pub fn union(self, other: Self) -> Self {
        Self(self.0 | other.0)
    }

    /// The features in the order of their numbers.
    pub fn iter(self) -> impl Iterator<Item = Feature> {
        let all = Feature::VARIANTS.iter().copied();
        all.filter(move |feature| self.contains(*feature))
    }
}

impl FromIterator<Feature> for Features {
    fn from_iter<I: IntoIterator<Item = Feature>>(features: I) -> Self {
        Self(
            features
                .into_iter()
                .fold(0, |bits, feature| bits | feature.bit()),
        )
    }
}
