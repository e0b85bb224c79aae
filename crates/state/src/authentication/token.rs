//! Tables of tokens: tokens by their ids, and an index of the tokens of each account.
//!
//! A token is any stored credential of an account other than its password: an API token, a session,
//! an OAuth grant, a client secret or an MFA method, for example. `TokenPurpose` says which.

use prost::Message as _;
use quorid_directory::{
    AccessOrigin, AccountToken, AdminAccess, ApiAccess, Creator, GrantState, NewAdminToken,
    NewTokenSpec, OauthAppGrant, ObjectId, SecondFactorKind, TokenEffect, TokenId, TokenLabel,
    TokenPurpose, TokenScope, TokenSecretDigest, cli_client,
};
use quorid_storage::{
    Fault, IntoStorageFault as _, StateReadView, StateTable, StateTableReader, TableWriteBatch,
};

use super::tokens_by_app;
use crate::{
    codec::{
        ProtobufFieldCodec, encode_as, load, stored, stored_oneof, stored_struct, stored_variants,
    },
    field::{ensure_valid, inconsistent, missing, object_id},
    model::object,
    proto,
    scan::rows_with_prefix,
    table,
    typed_table::{Table, row_bytes},
};

/// Tokens. Key: token id (8 bytes). Value: `Token`.
pub(crate) const TABLE: Table<TokenId, AccountToken> = Table::new(17, "tokens", decode, check_row);

/// Index of tokens by account, stored as `tokens_of`. Key: account id (16 bytes) and token id (8
/// bytes). Value: empty.
pub(crate) const OF_ACCOUNT: StateTable = StateTable {
    check_whole,
    ..table(18, "tokens_of", check_of_account)
};

const READING: &str = "reading a stored token";

/// Checks that a token belongs to an account. A snapshot loads the objects first.
fn check_row(batch: &TableWriteBatch<'_>, key: &[u8], value: &[u8]) -> Result<(), Fault> {
    let token = decode(value)?;
    let account = object::find(batch, &token.account)?;
    let has_account = account.is_some_and(|account| account.kind.is_account());
    // No account is stored for the built-in client.
    let is_cli_login =
        token.account == cli_client::ID && token.purpose == TokenPurpose::DeviceLogin;
    let is_valid = token.id == token_id(key)? && (has_account || is_cli_login);
    let why = "a token belongs to no account, or is stored under another id";
    ensure_valid(is_valid, why)
}

/// Checks that a row of `tokens_of` (tokens by account) belongs to a token of this account. A
/// snapshot loads the tokens first.
fn check_of_account(batch: &TableWriteBatch<'_>, key: &[u8], value: &[u8]) -> Result<(), Fault> {
    let (account, id) = account_and_id(key)?;
    let token = TABLE.get(batch, &id)?;
    let is_valid = token.is_some_and(|token| token.account == account) && value.is_empty();
    let why = "a token is listed for an account that does not have it";
    ensure_valid(is_valid, why)
}

/// Checks that every token has a row in `tokens_of`. `check_of_account` has checked that every
/// row of `tokens_of` has a token.
fn check_whole(view: &StateReadView) -> Result<(), Fault> {
    let tokens = view.count(&TABLE.raw)?;
    let of_accounts = view.count(&OF_ACCOUNT)?;
    if tokens != of_accounts {
        return inconsistent(format!(
            "there are {tokens} tokens, but accounts have {of_accounts}"
        ));
    }
    Ok(())
}

/// The tokens of an account, in the order of their ids.
pub(crate) fn of_account(
    rows: &impl StateTableReader,
    account: &ObjectId,
) -> Result<Vec<AccountToken>, Fault> {
    rows_with_prefix(rows, &OF_ACCOUNT, account.as_bytes(), |key, _| {
        token_in_row(rows, key)
    })
}

/// The token that a row of `tokens_of` lists.
fn token_in_row(rows: &impl StateTableReader, key: &[u8]) -> Result<AccountToken, Fault> {
    let (_, id) = account_and_id(key)?;
    TABLE.get(rows, &id)?.ok_or_else(|| missing("token"))
}

/// Calls `row` for each token after the position `after`, in the order of account id and token
/// id, until `row` returns false.
pub(crate) fn scan(
    rows: &impl StateTableReader,
    after: Option<(ObjectId, TokenId)>,
    mut row: impl FnMut(AccountToken) -> Result<bool, Fault>,
) -> Result<(), Fault> {
    let after = after.map(|(account, id)| key(&account, &id));
    rows.scan(&OF_ACCOUNT, after.as_deref(), |key, _| {
        row(token_in_row(rows, key)?)
    })
}

/// Stores a token and lists it for its account. The caller adds it to `tokens_by_app`, because that
/// depends on the feature level.
pub(crate) fn put(batch: &mut TableWriteBatch<'_>, token: &AccountToken) -> Result<(), Fault> {
    TABLE.put(batch, &token.id, token)?;
    batch.insert(&OF_ACCOUNT, &key(&token.account, &token.id), &[])
}

/// Removes a token from its table and from both indexes.
pub(crate) fn remove(batch: &mut TableWriteBatch<'_>, id: &TokenId) -> Result<(), Fault> {
    let token = TABLE.get(batch, id)?.ok_or_else(|| missing("token"))?;
    batch.remove(&OF_ACCOUNT, &key(&token.account, id))?;
    tokens_by_app::remove(batch, &token)?;
    TABLE.remove(batch, id)
}

fn key(account: &ObjectId, id: &TokenId) -> Vec<u8> {
    [account.as_bytes().as_slice(), id.as_bytes()].concat()
}

fn account_and_id(key: &[u8]) -> Result<(ObjectId, TokenId), Fault> {
    let (account, id) = key.split_at_checked(16).unwrap_or_default();
    Ok((object_id(account)?, token_id(id)?))
}

pub(crate) fn token_id(bytes: &[u8]) -> Result<TokenId, Fault> {
    Ok(TokenId::from_bytes(bytes.try_into().or_fault(READING)?))
}

fn decode(bytes: &[u8]) -> Result<AccountToken, Fault> {
    let token = AccountToken::load(proto::Token::decode(bytes).or_fault(READING)?)?;
    check_grant(token.purpose, token.grant.as_ref())?;
    if token.purpose == TokenPurpose::AdminAccess && token.access.is_none() {
        return Err(missing("token.access"));
    }
    Ok(token)
}

/// Checks that a token has an OAuth grant if and only if its purpose is `Grant`, and that the
/// grant's scopes are not too long.
fn check_grant(purpose: TokenPurpose, grant: Option<&OauthAppGrant>) -> Result<(), Fault> {
    let needs_grant = purpose == TokenPurpose::Grant;
    match grant {
        None if needs_grant => Err(missing("token.grant")),
        Some(grant) if !needs_grant || grant.scopes.len() > OauthAppGrant::SCOPES_BYTES_MAX => {
            let why = "its grant does not match its purpose, or is too long";
            Err(Fault::new(READING, why))
        }
        None | Some(_) => Ok(()),
    }
}

row_bytes! { AccountToken: |token| encode_as::<proto::Token>(token); }

stored_struct! {
    AccountToken as Token {
        id, account, purpose, scope, label, digest, created, expires as expires_ms, used_at as used_ms, idle_max_ms,
        grant, api, login, credential, epoch, is_trusted, provider, access, creator,
    }
}

stored_struct! {
    OauthAppGrant as AppGrant {
        app, session, scopes, logged_in as logged_in_ms, previous_digest as previous, state,
        changed_at as changed_ms, device, subject, additional_apis as further_apis, acr,
        is_transient, indexes_session,
    }
}

stored_struct! { AdminAccess as AdminAccess, required as "admin_access" { client, origin } }

stored_oneof! {
    AccessOrigin as admin_access::Origin, required as "admin_access.origin" {
        Grant(id) => Grant(id),
        Credential(id) => Credential(id),
    }
}

stored_oneof! {
    Creator as creator::Credential in Creator.credential, required as "creator" {
        Certificate => Certificate(proto::Nothing {}),
        Password => Password(proto::Nothing {}),
        Session(id) => Session(id),
        ApiToken(id) => ApiToken(id),
        AccessToken { id, access } => AccessToken(proto::CreatorAccessToken { id, access }),
    }
}

stored_struct! {
    NewAdminToken as IssueAdminToken { id, digest, account, scope, expires as expires_ms, access }
}

stored! {
    Box<NewAdminToken> as proto::IssueAdminToken: |token| NewAdminToken::store(token), |field| Ok(Self::new(load(field)?));
}

stored_struct! { ApiAccess as ApiAccess { api, scopes, is_optional } }

stored_struct! { TokenEffect as TokenChange { id, purpose, label, created } }

stored! {
    TokenId as Vec<u8>: |id| id.as_bytes().to_vec(), |field| token_id(&field);
    TokenSecretDigest as Vec<u8>:
        |digest| digest.as_bytes().to_vec(), |field| field.as_slice().try_into().map(Self::from_bytes).or_fault(READING);
    // A missing digest is stored as no bytes.
    Option<TokenSecretDigest> as Vec<u8>:
        |digest| digest.as_ref().map_or_else(Vec::new, TokenSecretDigest::store),
        |field| (!field.is_empty()).then(|| load(field)).transpose();
    TokenLabel as String:
        |label| label.as_str().to_owned(), |field| Self::from_stored(field).ok_or_else(|| missing("token.label"));
    // A required scope is stored like the optional one below, but `Unspecified` is a fault.
    TokenScope as i32: |scope| Some(*scope).store(), |field| Option::load(field)?.ok_or_else(|| missing("token.scope"));
}

stored_variants! {
    Option<TokenScope> as Scope, READING {
        Read => Some(TokenScope::Read),
        Write => Some(TokenScope::Write),
        Unspecified => None,
    }
}

stored_variants! {
    GrantState as GrantState, READING {
        Approved => Approved,
        Redeemed => Redeemed,
        Rotated => Rotated,
        Revoked => Revoked,
        Expired => Expired,
        Evicted => Evicted,
    }
}

stored_variants! {
    TokenPurpose as Purpose, READING, required as "token.purpose" {
        Program => Program,
        Session => Session,
        PasswordLink => PasswordLink,
        ClientSecret => ClientSecret,
        Grant => Grant,
        DeviceLogin => DeviceLogin,
        Passkey => SecondFactor(SecondFactorKind::Passkey),
        Totp => SecondFactor(SecondFactorKind::Totp),
        RecoveryCode => SecondFactor(SecondFactorKind::RecoveryCode),
        RememberedDevice => RememberedDevice,
        ProviderSecret => ProviderSecret,
        AdminAccess => AdminAccess,
    }
}

/// A token that a command creates. The spec has no account: the codec of `Operation::CreateToken`
/// in `engine/command.rs` stores and loads that field of the message.
impl ProtobufFieldCodec<proto::CreateToken> for NewTokenSpec {
    fn store(&self) -> proto::CreateToken {
        proto::CreateToken {
            account: None,
            id: self.id.store(),
            digest: self.digest.store(),
            purpose: self.purpose.store(),
            scope: self.scope.store(),
            label: self.label.store(),
            lifetime_ms: self.lifetime_ms,
            grant: self.grant.store(),
            api: self.api.store(),
        }
    }

    fn load(message: proto::CreateToken) -> Result<Self, Fault> {
        let token = Self {
            purpose: load(message.purpose)?,
            id: load(message.id)?,
            digest: load(message.digest)?,
            scope: Option::load(message.scope)?.ok_or_else(|| missing("create_token.scope"))?,
            label: load(message.label)?,
            lifetime_ms: message.lifetime_ms,
            grant: load(message.grant)?,
            api: load(message.api)?,
        };
        check_grant(token.purpose, token.grant.as_ref())?;
        Ok(token)
    }
}
