//! Calls about tokens, which API clients use instead of passwords.

use std::time::Duration;

use futures_util::Stream;
use uuid::Uuid;

use crate::{
    AccountName, Client, Error, Read,
    client::{pages, request_id},
    proto::{
        CreateTokenRequest, CreateTokenResponse, ListSessionsRequest, ListTokensRequest,
        RevokeAllSessionsRequest, RevokeTokensRequest, Session, Token,
        revoke_tokens_request::Tokens,
    },
};

/// Purpose of the tokens with which apps prove their identity in single sign-on.
const CLIENT_SECRET: &str = "client_secret";

/// Parameters of a new token.
#[derive(Clone, Debug)]
pub struct NewToken {
    /// Account that owns the new token.
    pub account: AccountName,
    /// Scope of the new token, `read` or `write`; empty means `read`.
    pub scope: String,
    /// Description of the new token that users see.
    pub label: String,
    /// Time until the token expires, in whole seconds. With `None`, it does not expire.
    pub lifetime: Option<Duration>,
    /// Request id from [`Client::fresh_request_id`](crate::Client::fresh_request_id), which all
    /// retries share. With `None`, the library generates one. If an earlier call with this id has
    /// created the token, the call fails with `REQUEST_REUSED`: its text cannot be returned again.
    pub request_id: Option<Uuid>,
}

impl NewToken {
    /// Creates the parameters of a read-only token that has no label and does not expire.
    #[must_use]
    pub fn of(account: AccountName) -> Self {
        Self {
            account,
            scope: String::new(),
            label: String::new(),
            lifetime: None,
            request_id: None,
        }
    }
}

/// Selects the tokens that a call revokes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TokenName {
    /// The call revokes the token with this id.
    Id(String),
    /// The call revokes all tokens of this account.
    Of(AccountName),
}

impl Client {
    /// Creates a token. Only this response contains the token's text.
    pub async fn create_token(&self, new: NewToken) -> Result<CreateTokenResponse, Error> {
        self.create_token_for(new, "").await
    }

    /// Creates a client secret, with which an app proves its identity in single sign-on. The
    /// account is the app's service account; the scope has no effect. Only this response contains
    /// the text of the secret. Only for admins.
    pub async fn create_client_secret(&self, new: NewToken) -> Result<CreateTokenResponse, Error> {
        self.create_token_for(new, CLIENT_SECRET).await
    }

    async fn create_token_for(
        &self,
        new: NewToken,
        purpose: &str,
    ) -> Result<CreateTokenResponse, Error> {
        let request = CreateTokenRequest {
            account: new.account.to_string(),
            scope: new.scope,
            label: new.label,
            lifetime_s: new.lifetime.map_or(0, |lifetime| lifetime.as_secs().max(1)),
            lifetime: None,
            // The client generates the secret of the token, so that a retry returns the same token
            // as the first attempt.
            secret: rand::random::<[u8; 32]>().to_vec(),
            request_id: request_id(new.request_id),
            purpose: purpose.to_owned(),
        };
        self.write(request).await
    }

    /// Streams the tokens of one account or of all accounts. The stream reads page by page, with
    /// the client's deadline for each page, and ends at the first error.
    pub fn tokens(
        &self,
        of: Option<&AccountName>,
        read: Read,
    ) -> impl Stream<Item = Result<Token, Error>> + Send + use<> {
        self.tokens_for("", of, read)
    }

    /// Streams the client secrets of one app or of all apps, like [`tokens`](Self::tokens).
    pub fn client_secrets(
        &self,
        of: Option<&AccountName>,
        read: Read,
    ) -> impl Stream<Item = Result<Token, Error>> + Send + use<> {
        self.tokens_for(CLIENT_SECRET, of, read)
    }

    /// Streams the grants of one account or of all accounts, like [`tokens`](Self::tokens). A grant
    /// is the access that an app got by a login with single sign-on. Its label is the client id of
    /// the app.
    pub fn app_grants(
        &self,
        of: Option<&AccountName>,
        read: Read,
    ) -> impl Stream<Item = Result<Token, Error>> + Send + use<> {
        self.tokens_for("grant", of, read)
    }

    /// Streams the grants that have ended, but whose apps may still have a session of their own,
    /// like [`app_grants`](Self::app_grants).
    pub fn ended_app_grants(
        &self,
        of: Option<&AccountName>,
        read: Read,
    ) -> impl Stream<Item = Result<Token, Error>> + Send + use<> {
        self.tokens_for("ended_grant", of, read)
    }

    fn tokens_for(
        &self,
        purpose: &'static str,
        of: Option<&AccountName>,
        read: Read,
    ) -> impl Stream<Item = Result<Token, Error>> + Send + use<> {
        let account = of.map(ToString::to_string).unwrap_or_default();
        pages(self.clone(), move |client, page_token| {
            let account = account.clone();
            async move {
                let request = ListTokensRequest {
                    account,
                    page_size: 0,
                    page_token,
                    read: Some(client.read_options(read)),
                    purpose: purpose.to_owned(),
                };
                let page = client.read(read, request).await?;
                Ok((page.tokens, page.next_page_token))
            }
        })
    }

    /// Returns a user's active browser sessions and app logins, the newest first.
    /// [`revoke_tokens`](Self::revoke_tokens) revokes one by its id.
    pub async fn sessions(&self, user: &AccountName, read: Read) -> Result<Vec<Session>, Error> {
        let request = ListSessionsRequest {
            user: user.to_string(),
            read: Some(self.read_options(read)),
        };
        Ok(self.read(read, request).await?.sessions)
    }

    /// Revokes all browser sessions and app logins of a user. API tokens stay valid.
    pub async fn revoke_all_sessions(
        &self,
        user: &AccountName,
        request: Option<Uuid>,
    ) -> Result<(), Error> {
        let request = RevokeAllSessionsRequest {
            user: user.to_string(),
            request_id: request_id(request),
        };
        self.write(request).await
    }

    /// Revokes tokens. Once this call has succeeded, every server refuses the revoked tokens.
    pub async fn revoke_tokens(
        &self,
        tokens: &TokenName,
        request: Option<Uuid>,
    ) -> Result<(), Error> {
        let tokens = match tokens {
            TokenName::Id(id) => Tokens::TokenId(id.clone()),
            TokenName::Of(account) => Tokens::Account(account.to_string()),
        };
        let request = RevokeTokensRequest {
            tokens: Some(tokens),
            request_id: request_id(request),
        };
        self.write(request).await
    }
}
