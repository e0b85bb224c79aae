//! Which credential created an API token or a client secret. After a leak, this shows what else
//! must be revoked.

use strum::IntoStaticStr;

use super::{AdminAccess, TokenId, TokenPurpose};
use crate::engine::{command::Principal, view::ObjectView};

/// The credential that created a token. Its holder is the author of the token's creation.
#[derive(Debug, Clone, PartialEq, Eq, IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum Creator {
    /// An admin certificate.
    Certificate,
    /// An account's password.
    Password,
    /// A browser session.
    Session(TokenId),
    /// An API token.
    ApiToken(TokenId),
    /// An admin access token.
    AccessToken {
        /// Id of the access token.
        id: TokenId,
        /// Its client and origin, which are needed long after the token has expired.
        access: AdminAccess,
    },
}

impl Creator {
    /// Describes the credential with which a client has authenticated.
    pub(super) fn from_principal<O: ObjectView>(
        view: &O,
        principal: &Principal,
    ) -> Result<Option<Self>, O::Error> {
        Ok(match principal {
            Principal::Unauthenticated => None,
            Principal::Admin(_) => Some(Self::Certificate),
            Principal::Account { .. } => Some(Self::Password),
            Principal::Token { id, .. } => view.token(id)?.map(|token| match token.access {
                Some(access) => Self::AccessToken { id: *id, access },
                None if token.purpose == TokenPurpose::Session => Self::Session(*id),
                None => Self::ApiToken(*id),
            }),
        })
    }

    /// Name of the credential's kind in the API.
    pub fn kind(&self) -> &'static str {
        self.into()
    }
}
