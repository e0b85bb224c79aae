//! Conversion of access tokens and password links between gRPC messages and types of the directory.

use quorid_api::proto::{
    CreatePasswordLinkRequest, CreatePasswordLinkResponse, CreateTokenRequest, Token, TokenCreator,
    revoke_tokens_request::Tokens,
};
use quorid_directory::{
    AccessOrigin, ChangeAuthor, Creator, TokenLabel, TokenPurpose, TokenScope, TokenSecret,
    TokenSelector,
};
use quorid_service::{NewTokenWithSecret, TokenCreationRequest, TokenWithUsername};
use zeroize::Zeroizing;

use super::{RequestError, account_name, escaped, request_id, timestamp};

/// Converts a gRPC request to create an access token. The default scope of the token is `read`.
pub(crate) fn new_token(
    mut request: CreateTokenRequest,
) -> Result<TokenCreationRequest, RequestError> {
    let scope = match request.scope.as_str() {
        "" => Some(TokenScope::Read),
        word => TokenScope::parse(word),
    };
    let secret = Zeroizing::new(std::mem::take(&mut request.secret));
    Ok(TokenCreationRequest {
        account: account_name(&request.account)?,
        purpose: token_purpose(&request.purpose, CREATABLE)?,
        scope: scope.ok_or_else(|| {
            let words = TokenScope::ALL.map(TokenScope::as_str).join(" or ");
            let given = escaped(&request.scope);
            RequestError::Field {
                field: "scope",
                message: format!("scope is `{given}`; use {words}"),
            }
        })?,
        label: TokenLabel::parse(&request.label).map_err(|why| RequestError::Argument {
            field: "label",
            why,
        })?,
        lifetime_ms: match request.lifetime_s {
            0 => None,
            seconds => Some(seconds.saturating_mul(1_000)),
        },
        secret: parse_secret(&secret)?,
        request: request_id(&request.request_id)?,
    })
}

/// Kinds of tokens that gRPC clients can create: API tokens, and client secrets.
const CREATABLE: &[TokenPurpose] = &[TokenPurpose::Program, TokenPurpose::ClientSecret];
/// Kinds of tokens that gRPC clients can list.
const LISTABLE: &[TokenPurpose] = &[
    TokenPurpose::Program,
    TokenPurpose::ClientSecret,
    TokenPurpose::Grant,
];
/// Purpose under which the API lists OAuth grants that are no longer valid. They are stored with
/// [`TokenPurpose::Grant`], like valid ones.
const ENDED_GRANT: &str = "ended_grant";

/// Parses the purpose of the tokens to list. The flag is true if only ended grants are requested.
pub(crate) fn listed_purpose(text: &str) -> Result<(TokenPurpose, bool), RequestError> {
    if text == ENDED_GRANT {
        return Ok((TokenPurpose::Grant, true));
    }
    Ok((token_purpose(text, LISTABLE)?, false))
}

/// Parses the token purpose in a gRPC request, which must be one of `allowed`. The default is an
/// API token.
fn token_purpose(text: &str, allowed: &[TokenPurpose]) -> Result<TokenPurpose, RequestError> {
    if text.is_empty() {
        return Ok(TokenPurpose::Program);
    }
    let found = allowed
        .iter()
        .copied()
        .find(|purpose| purpose.as_str() == text);
    found.ok_or_else(|| {
        let words: Vec<_> = allowed.iter().map(|purpose| purpose.as_str()).collect();
        let words = words.join(" or ");
        RequestError::Field {
            field: "purpose",
            message: format!("purpose is `{}`; use {words}", escaped(text)),
        }
    })
}

/// Converts a gRPC request for a link with which a user sets a new password. The link is valid for
/// a week at most.
pub(crate) fn new_password_link(
    mut request: CreatePasswordLinkRequest,
) -> Result<TokenCreationRequest, RequestError> {
    let secret = Zeroizing::new(std::mem::take(&mut request.secret));
    let lifetime_ms = match request.lifetime_s {
        0 => None,
        seconds => Some(seconds.saturating_mul(1_000)),
    };
    // `None`, the default lifetime, compares as less than any `Some`.
    if lifetime_ms > Some(TokenCreationRequest::LINK_MS_MAX) {
        let why = "lifetime_s is more than a week; create a new link when you need one";
        return Err(RequestError::Message(why.to_owned()));
    }
    Ok(TokenCreationRequest::password_link(
        account_name(&request.account)?,
        lifetime_ms,
        parse_secret(&secret)?,
        request_id(&request.request_id)?,
    ))
}

/// Creates the gRPC response with a password link.
pub(crate) fn password_link(url: String, link: &NewTokenWithSecret) -> CreatePasswordLinkResponse {
    CreatePasswordLinkResponse {
        url,
        expire_time: link.shown.token.expires.map(timestamp),
        only_confirms_mfa: link.only_confirms,
    }
}

fn parse_secret(bytes: &[u8]) -> Result<Option<TokenSecret>, RequestError> {
    if bytes.is_empty() {
        return Ok(None);
    }
    let secret = bytes.try_into().map_err(|_| {
        let why = format!("secret must be 32 bytes, not {}", bytes.len());
        RequestError::Message(why)
    });
    Ok(Some(TokenSecret::new(secret?)))
}

/// Converts the selection of access tokens to revoke: a single token, or all tokens of an account.
pub(crate) fn revoked_tokens(tokens: Option<Tokens>) -> Result<TokenSelector, RequestError> {
    match tokens {
        Some(Tokens::TokenId(id)) => Ok(TokenSelector::Id(id.parse()?)),
        Some(Tokens::Account(name)) => Ok(TokenSelector::AllOfAccount(account_name(&name)?)),
        None => {
            let why = "nothing to revoke; specify a token_id or an account";
            Err(RequestError::Message(why.to_owned()))
        }
    }
}

/// Converts an access token to a gRPC message, without the digest of the token's secret.
pub(crate) fn token(shown: &TokenWithUsername) -> Token {
    let token = &shown.token;
    Token {
        id: token.id.to_string(),
        account: format!("accounts/{}", token.account),
        login_name: shown.login_name.clone(),
        label: token.label.as_str().to_owned(),
        scope: token.scope.to_string(),
        create_time: Some(timestamp(token.created.time)),
        create_actor: token.created.author(),
        expire_time: token.expires.map(timestamp),
        last_use_day: token.used_at.map(timestamp),
        purpose: if token.is_ended_grant() {
            ENDED_GRANT
        } else {
            token.purpose.as_str()
        }
        .to_owned(),
        creator: token
            .creator
            .as_ref()
            .map(|credential| creator(credential, &token.created.actor)),
    }
}

/// Describes the credential with which `author` created a token.
fn creator(credential: &Creator, author: &ChangeAuthor) -> TokenCreator {
    let mut message = TokenCreator {
        kind: credential.kind().to_owned(),
        ..TokenCreator::default()
    };
    match credential {
        Creator::Certificate | Creator::Password => {
            message.id = match author {
                ChangeAuthor::Admin(name) => name.to_string(),
                ChangeAuthor::Account(id) => id.to_string(),
                ChangeAuthor::Unauthenticated => String::new(),
            };
        }
        Creator::Session(id) | Creator::ApiToken(id) => message.id = id.to_string(),
        Creator::AccessToken { id, access } => {
            message.id = id.to_string();
            message.app_id = access.client.to_string();
            message.origin_id = match &access.origin {
                AccessOrigin::Grant(id) => id.to_string(),
                AccessOrigin::Credential(id) => id.clone(),
            };
        }
    }
    message
}
