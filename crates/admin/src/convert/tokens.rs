//! Conversion of access tokens and password links between gRPC messages and types of the directory.

use prost_types::Duration;
use quorid_api::proto::{
    CreatePasswordLinkRequest, CreatePasswordLinkResponse, CreateTokenRequest, Session, Token,
    TokenCreator, revoke_tokens_request::Tokens,
};
use quorid_directory::{
    AccessOrigin, ChangeAuthor, Creator, OauthAppGrant, TokenLabel, TokenPurpose, TokenScope,
    TokenSecret, TokenSelector,
};
use quorid_service::{ActiveLogin, NewTokenWithSecret, TokenCreationRequest, TokenWithUsername};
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
        label: label(&request.label)?,
        lifetime_ms: lifetime_ms(request.lifetime, request.lifetime_s)?,
        secret: parse_secret(&secret)?,
        request: request_id(&request.request_id)?,
    })
}

/// Converts the fields of a request for a client secret. `seconds` is the older form of `lifetime`.
pub(crate) fn new_client_secret(
    app: &str,
    label_text: &str,
    lifetime: Option<Duration>,
    seconds: u64,
) -> Result<TokenCreationRequest, RequestError> {
    Ok(TokenCreationRequest {
        account: account_name(app)?,
        purpose: TokenPurpose::ClientSecret,
        scope: TokenScope::Read,
        label: label(label_text)?,
        lifetime_ms: lifetime_ms(lifetime, seconds)?,
        secret: None,
        request: None,
    })
}

fn label(text: &str) -> Result<TokenLabel, RequestError> {
    TokenLabel::parse(text).map_err(|why| RequestError::Argument {
        field: "label",
        why,
    })
}

/// Maximum of the field `lifetime`: 100 years, in seconds.
const LIFETIME_S_MAX: u64 = 36_525 * 24 * 60 * 60;

/// Converts the fields `lifetime` and `lifetime_s`, of which a request may have one.
fn lifetime_ms(lifetime: Option<Duration>, seconds: u64) -> Result<Option<u64>, RequestError> {
    let Some(lifetime) = lifetime else {
        return Ok((seconds > 0).then(|| seconds.saturating_mul(1_000)));
    };
    if seconds > 0 {
        return Err(RequestError::expected(
            "lifetime",
            "either lifetime or lifetime_s",
        ));
    }
    // Zero is rejected, so that a miscalculated lifetime does not create a permanent token.
    match u64::try_from(lifetime.seconds) {
        Ok(seconds @ 1..=LIFETIME_S_MAX) => Ok(Some(seconds * 1_000)),
        Ok(_) | Err(_) => Err(RequestError::expected(
            "lifetime",
            "a duration from 1 second to 100 years",
        )),
    }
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
    let lifetime_ms = lifetime_ms(request.lifetime, request.lifetime_s)?;
    // `None`, the default lifetime, compares as less than any `Some`.
    if lifetime_ms > Some(TokenCreationRequest::LINK_MS_MAX) {
        if request.lifetime.is_some() {
            return Err(RequestError::expected("lifetime", "at most a week"));
        }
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

/// Converts a browser session or an app login to a gRPC message.
pub(crate) fn session(ActiveLogin { token, app }: ActiveLogin) -> Session {
    let began = token.created.time;
    let grant = token.grant.as_ref();
    let (kind, browser) = match grant {
        Some(_) => ("app", ""),
        None => ("browser", token.label.as_str()),
    };
    let ip_address = token.created.client.ip();
    Session {
        id: token.id.to_string(),
        kind: kind.to_owned(),
        browser: browser.to_owned(),
        app: app.unwrap_or_default(),
        parent_id: grant.map_or_else(String::new, |grant| grant.session.to_string()),
        offline_access: grant.is_some_and(OauthAppGrant::outlives_session),
        mfa: token.login.is_multi_factor(),
        ip_address: ip_address.map_or_else(String::new, |address| address.to_string()),
        create_time: Some(timestamp(began)),
        last_use_time: Some(timestamp(token.used_at.unwrap_or(began).max(began))),
        expire_time: Some(timestamp(token.end())),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_lifetime_is_one_second_to_100_years_in_one_of_two_fields() {
        let duration = |seconds| Some(Duration { seconds, nanos: 0 });
        assert_eq!(lifetime_ms(None, 0), Ok(None));
        assert_eq!(lifetime_ms(None, 60), Ok(Some(60_000)));
        assert_eq!(lifetime_ms(duration(60), 0), Ok(Some(60_000)));
        assert!(lifetime_ms(duration(60), 60).is_err());
        for seconds in [0, -1, i64::MIN, i64::MAX] {
            assert!(lifetime_ms(duration(seconds), 0).is_err(), "{seconds}");
        }
    }
}
