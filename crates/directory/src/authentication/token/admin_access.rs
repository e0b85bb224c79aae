//! Admin access tokens: OAuth access tokens for the [admin API](admin_api).
//!
//! Unlike other access tokens, each of them is stored, with the digest of its signed text. So it
//! can be revoked on its own, the rules can check it when they apply a command, and nothing else
//! that the issuer's keys sign can take its place.

use super::{AccountToken, TokenId, TokenLabel, TokenPurpose, TokenScope, TokenSecretDigest};
use crate::{
    accounts::last_login::login_event,
    apps::{
        admin_api,
        cli_client::{find_client, require_client},
    },
    authentication::factor::LoginMethod,
    engine::{
        execute::{OperationExecution, RuleResult, find_account, reject},
        rejection::Rejection,
        view::{ObjectView, StateView},
    },
    model::{Time, id::ObjectId},
};

/// Maximum number of admin access tokens of one account. One more replaces the oldest.
const TOKENS_MAX: usize = 256;

/// The client that got an admin access token, and how.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AdminAccess {
    /// The app that the user logged in to, or the M2M app.
    pub client: ObjectId,
    /// The token ends with this login or credential.
    pub origin: AccessOrigin,
}

/// The login or credential with which a client got an admin access token.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum AccessOrigin {
    /// A user's login to the client.
    Grant(TokenId),
    /// The id of an M2M app's client secret, key or workload.
    Credential(String),
}

/// An admin access token that a server has signed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NewAdminToken {
    /// Random id, which is also the claim `jti`.
    pub id: TokenId,
    /// SHA-256 digest of the signed token.
    pub digest: TokenSecretDigest,
    /// The user or M2M app whose permissions the token has.
    pub account: ObjectId,
    /// Operations that the token allows.
    pub scope: TokenScope,
    /// Time from which the token is invalid.
    pub expires: Time,
    /// The client that gets the token, and how.
    pub access: AdminAccess,
}

impl<V: StateView> OperationExecution<'_, V> {
    /// Stores an admin access token, and removes the account's expired ones.
    pub(crate) fn issue_admin_token(self, new: &NewAdminToken) -> RuleResult<V> {
        let view = self.view;
        let now = self.stamp.time;
        let account = find_account(view, new.account)?;
        let client = require_client(view, new.access.client)?;
        let login = match &new.access.origin {
            AccessOrigin::Grant(id) => view.token(id)?.map(|grant| grant.login),
            AccessOrigin::Credential(_) => None,
        };
        let purpose = TokenPurpose::AdminAccess;
        let mut token = AccountToken {
            scope: new.scope,
            label: TokenLabel::from_stored(client.username().to_owned()).unwrap_or_default(),
            expires: Some(new.expires),
            login: login.unwrap_or(LoginMethod::Password),
            epoch: view.login_epoch()?,
            access: Some(new.access.clone()),
            ..AccountToken::new(new.id, new.digest, purpose, account.id, self.stamp.clone())
        };
        // Saves the command that would record the first use.
        token.used_at = Some(token.rounded_use_time(now));
        if !account.may_log_in(now) || token.has_ended(view, now)? {
            return reject(Rejection::TokenEnded { token: new.id });
        }

        let mut earlier = view.tokens_at(&account.id, None)?;
        earlier.retain(|other| other.purpose == purpose);
        let (mut removed, mut valid): (Vec<_>, Vec<_>) =
            earlier.into_iter().partition(|other| other.is_expired(now));
        valid.sort_by_key(|other| (other.created.time, other.id));
        let surplus = (valid.len() + 1).saturating_sub(TOKENS_MAX);
        removed.extend(valid.into_iter().take(surplus));

        let mut events: Vec<_> = removed.iter().map(AccountToken::removal).collect();
        events.push(token.into_event());
        events.extend(login_event(view, account.id, now)?);
        Ok(self.without_record(events))
    }
}

impl AccountToken {
    /// Whether this is an admin access token whose keys, client, login or client secret have ended.
    ///
    /// The server that receives the token checks more, as for introspection: keys and workloads of
    /// the client, and the user's access to it.
    pub(super) fn has_lost_access<O: ObjectView>(
        &self,
        objects: &O,
        now: Time,
    ) -> Result<bool, O::Error> {
        let Some(access) = &self.access else {
            return Ok(false);
        };
        if self.epoch != objects.login_epoch()? {
            return Ok(true);
        }
        let Some(client) = find_client(objects, &access.client)? else {
            return Ok(true);
        };
        if !client.may_log_in(now) || !admin_api::is_called_by(&client) {
            return Ok(true);
        }
        let is_origin_valid = match &access.origin {
            AccessOrigin::Grant(id) => self.has_valid_login(objects, id, now)?,
            AccessOrigin::Credential(id) => match id.parse() {
                Ok(secret) => self.valid_token(objects, &secret, now)?.is_some(),
                // Only the id of a client secret is a token id.
                Err(_) => true,
            },
        };
        Ok(!is_origin_valid)
    }

    /// Whether a grant of this token's user is active, and so is its session if it needs one.
    fn has_valid_login<O: ObjectView>(
        &self,
        objects: &O,
        grant: &TokenId,
        now: Time,
    ) -> Result<bool, O::Error> {
        let token = self.valid_token(objects, grant, now)?;
        let Some(grant) = token.and_then(|token| token.grant) else {
            return Ok(false);
        };
        if grant.state.is_final() {
            return Ok(false);
        }
        Ok(grant.outlives_session() || self.valid_token(objects, &grant.session, now)?.is_some())
    }

    /// Returns another token of the same account, unless it has ended.
    fn valid_token<O: ObjectView>(
        &self,
        objects: &O,
        id: &TokenId,
        now: Time,
    ) -> Result<Option<Self>, O::Error> {
        let Some(token) = objects.token(id)? else {
            return Ok(None);
        };
        // No access token rests on another one, which also bounds the recursion.
        if token.account != self.account || token.access.is_some() {
            return Ok(None);
        }
        if token.has_ended(objects, now)? {
            return Ok(None);
        }
        Ok(Some(token))
    }
}
