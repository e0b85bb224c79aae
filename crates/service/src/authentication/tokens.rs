//! API tokens and client secrets: creating, listing and revoking them.

use quorid_directory::{
    AccountToken, Action, ChangeMetadata, Effect, LOGIN_NAME, NewTokenSpec, ObjectKind,
    ObjectSelector, ObjectView as _, Operation, PasswordSource, Principal, Rejection, RequestId,
    Revision, StateView as _, TokenId, TokenLabel, TokenPurpose, TokenScope, TokenSecret,
    TokenSecretDigest, TokenSelector,
};
use quorid_state::{ApiTokenCursor, ReadView};
use quorid_storage::Fault;
use tracing::info;
use zeroize::Zeroizing;

use crate::{
    AtRevision, Caller, DirectoryService, ListPage, LoginCredentials, ReadConsistency,
    SCAN_STEP_MAX, ServiceError, model::objects::or_rejected,
};

/// Request to create an API token, a client secret, or the token of a password link.
#[derive(Debug)]
pub struct TokenCreationRequest {
    /// Account to which the token will belong.
    pub account: ObjectSelector,
    /// Purpose of the token, which limits the interfaces that accept it.
    pub purpose: TokenPurpose,
    /// Scope of the token: the actions that a client may execute with it.
    pub scope: TokenScope,
    /// Description of the token that users can read.
    pub label: TokenLabel,
    /// Validity of the token in ms. None if the token is valid until it is revoked.
    pub lifetime_ms: Option<u64>,
    /// Secret of the token, which the client created so that a retry gets the same token. If it is
    /// missing, the server creates a secret.
    pub secret: Option<TokenSecret>,
    /// Request id from the client. Without one, the server creates an id, and a retry counts as a
    /// new request.
    pub request: Option<RequestId>,
}

impl TokenCreationRequest {
    /// Creates the replicated operation for the new token. The operation contains only the digest
    /// of the token's secret.
    pub(crate) fn operation(self, id: TokenId, secret: &TokenSecret) -> Operation {
        Operation::CreateToken {
            token: self.spec(id, secret.digest()),
            account: self.account,
        }
    }

    pub(super) fn spec(&self, id: TokenId, digest: TokenSecretDigest) -> NewTokenSpec {
        NewTokenSpec {
            id,
            digest,
            purpose: self.purpose,
            scope: self.scope,
            label: self.label.clone(),
            lifetime_ms: self.lifetime_ms,
            grant: None,
            api: None,
        }
    }
}

/// New access token with its secret.
#[derive(Debug)]
pub struct NewTokenWithSecret {
    /// Access token as it is stored, without its secret.
    pub shown: TokenWithUsername,
    /// Text of the access token, for the client that will use it. The text contains the secret and
    /// cannot be read again later. Empty in a dry run.
    pub text: Zeroizing<String>,
    /// Whether an LDAP source checks the account's password, so that a link only confirms MFA
    /// methods.
    pub only_confirms: bool,
}

/// Access token with the username of its account.
#[derive(Debug)]
pub struct TokenWithUsername {
    /// Access token as it is stored, without its secret.
    pub token: AccountToken,
    /// Username of the access token's account.
    pub login_name: String,
}

impl TokenWithUsername {
    pub(super) fn read(view: &ReadView, token: AccountToken) -> Result<Self, Fault> {
        let username = view.text_of(&token.account, LOGIN_NAME)?;
        let login_name = username.unwrap_or_default();
        Ok(Self { token, login_name })
    }
}

/// The service's operations for creating, listing and revoking tokens.
#[derive(Clone, Copy)]
pub struct Tokens<'a> {
    service: &'a DirectoryService,
}

impl DirectoryService {
    /// Returns the operations for creating, listing and revoking tokens.
    #[must_use]
    pub fn tokens(&self) -> Tokens<'_> {
        Tokens { service: self }
    }
}

impl Tokens<'_> {
    /// Creates an access token. Only this response contains the token's secret.
    pub async fn create(
        self,
        caller: &Caller,
        new: TokenCreationRequest,
    ) -> Result<AtRevision<NewTokenWithSecret>, ServiceError> {
        let principal = self
            .authorize_creation(caller, &new.account, new.purpose)
            .await?;
        let (id, generated) = self.generate();
        let secret = new.secret.clone().unwrap_or(generated);
        let spec = new.spec(id, secret.digest());
        let created = self.store(caller, principal, &new, spec).await?;
        let view = self.service.node.read()?;
        let only_confirms = match view.object(&created.value.token.account)? {
            Some(account) => PasswordSource::find(&view, &account)?.is_some(),
            None => false,
        };
        Ok(created.map(|shown| NewTokenWithSecret {
            only_confirms,
            text: if caller.dry_run {
                Zeroizing::default()
            } else {
                secret.text(shown.token.id)
            },
            shown,
        }))
    }

    /// Checks that the client may create a token with this purpose for an account.
    pub async fn authorize_creation(
        self,
        caller: &Caller,
        account: &ObjectSelector,
        purpose: TokenPurpose,
    ) -> Result<Principal, ServiceError> {
        self.service.refresh_permissions(caller).await?;
        let found = self.service.node.read()?.find(account)?;
        let action = match &found {
            Ok(account) => Some(Action::CreateToken(account, purpose)),
            // The account is missing. With `None`, every client that has logged in may learn that,
            // as the help desk must after mistyping a username for a password link.
            Err(_) if purpose == TokenPurpose::PasswordLink => None,
            // For other tokens, only clients that may create service accounts learn it.
            Err(_) => Some(Action::Create(ObjectKind::Service, &[])),
        };
        self.service
            .permissions()
            .authorize_for_account(caller, action, "creating a token")
            .await
    }

    /// Proposes the token `spec` for an authorized request, and returns it as it is stored. In a
    /// dry run, returns what would be stored.
    pub(super) async fn store(
        self,
        caller: &Caller,
        principal: Principal,
        new: &TokenCreationRequest,
        spec: NewTokenSpec,
    ) -> Result<AtRevision<TokenWithUsername>, ServiceError> {
        let by = principal.actor();
        let operation = Operation::CreateToken {
            account: new.account.clone(),
            token: spec.clone(),
        };
        let proposed = self
            .service
            .propose_any(caller, principal, new.request, operation);
        let created = proposed.await?;
        let Effect::Object(change) = created.effect else {
            let why = "the outcome names no object";
            return Err(Fault::new("creating a token", why).into());
        };
        let view = self.service.node.read()?;
        if caller.dry_run {
            let stamp = ChangeMetadata {
                time: self.service.clock.now(),
                actor: by,
                client: caller.address.clone(),
            };
            let token = spec.to_token(change.id, stamp);
            return Ok(created.answer(TokenWithUsername::read(&view, token)?));
        }
        // A repeated request finds the access token of the first attempt by its digest. The id
        // cannot be used, because the retry has created a new one.
        let mut tokens = view.tokens_of(&change.id)?.into_iter();
        let Some(token) = tokens.find(|token| token.digest == spec.digest) else {
            let token = token_created_at(&view, change.version)?;
            return Err(ServiceError::AlreadyCreated { token });
        };
        let id = token.id;
        let account = token.account;
        let purpose = token.purpose.as_str();
        info!(event = "token_created", token = %id, purpose, %account, %by, "{by} created the token {id} for account {account}");
        Ok(created.answer(TokenWithUsername::read(&view, token)?))
    }

    /// Creates the random id and secret of a new token.
    pub(crate) fn generate(self) -> (TokenId, TokenSecret) {
        let id = self.service.random_bytes();
        let mut random = Zeroizing::new([0; 32]);
        self.service.entropy.fill(random.as_mut_slice());
        (TokenId::from_bytes(id), TokenSecret::new(*random))
    }

    /// Returns up to `limit` access tokens with this purpose that follow the token `after`, for one
    /// account or for all accounts. A page may have fewer tokens than `limit` although more follow.
    pub async fn list(
        self,
        caller: &Caller,
        purpose: TokenPurpose,
        owner: Option<&ObjectSelector>,
        after: Option<ApiTokenCursor>,
        limit: usize,
        consistency: ReadConsistency,
    ) -> Result<AtRevision<ListPage<TokenWithUsername, ApiTokenCursor>>, ServiceError> {
        self.service.wait_until_fresh(caller, consistency).await?;
        let found = match owner {
            Some(selector) => Some(self.service.node.read()?.find(selector)?),
            None => None,
        };
        // Clients that may read the change history of an account may also list its access tokens.
        let account = found.as_ref().and_then(|found| found.as_ref().ok());
        let action = Action::ReadHistory(account.map(|account| account.id));
        self.service
            .permissions()
            .authorize(caller, action, "reading tokens")
            .await?;
        let view = self.service.node.read()?;
        let revision = view.revision()?;
        let has_purpose = |token: &AccountToken| token.purpose == purpose;
        let (tokens, next) = match found {
            Some(Err(missing)) => return Err(ServiceError::rejected(missing, revision)),
            // An account never has more access tokens than fit on a page.
            Some(Ok(account)) => {
                let mut tokens = view.tokens_of(&account.id)?;
                tokens.retain(has_purpose);
                (tokens, None)
            }
            None => view.tokens(after, limit, SCAN_STEP_MAX, has_purpose)?,
        };
        let shown = tokens
            .into_iter()
            .map(|token| TokenWithUsername::read(&view, token));
        let items = shown.collect::<Result<_, _>>()?;
        AtRevision::read_from(&view, ListPage { items, next })
    }

    /// Revokes the selected tokens. After the response, no server accepts them.
    pub async fn revoke(
        self,
        caller: &Caller,
        tokens: TokenSelector,
        request: Option<RequestId>,
    ) -> Result<AtRevision<()>, ServiceError> {
        self.service.refresh_permissions(caller).await?;
        let principal = match self.self_revoked_principal(caller, request)? {
            Some(principal) => principal,
            None => self.authorize_revocation(caller, &tokens).await?,
        };
        self.propose_revocation(caller, principal, tokens, request)
            .await
    }

    /// Revokes a token only if it belongs to `owner` and has one of these purposes. Any other token
    /// counts as missing.
    pub async fn revoke_owned(
        self,
        caller: &Caller,
        owner: &ObjectSelector,
        purposes: &[TokenPurpose],
        id: TokenId,
        request: Option<RequestId>,
    ) -> Result<AtRevision<()>, ServiceError> {
        self.service.refresh_permissions(caller).await?;
        let all = TokenSelector::AllOfAccount(owner.clone());
        let principal = self.authorize_revocation(caller, &all).await?;
        self.service.read_barrier(caller).await?;
        {
            let view = self.service.node.read()?;
            let owner = or_rejected(&view, view.find(owner)?)?;
            // A missing token is left to the state machine, because this may be a retry.
            if let Some(token) = view.token(&id)?
                && (token.account != owner.id || !purposes.contains(&token.purpose))
            {
                let missing = Rejection::TokenNotFound { token: id };
                return Err(ServiceError::rejected(missing, view.revision()?));
            }
        }
        self.propose_revocation(caller, principal, TokenSelector::Id(id), request)
            .await
    }

    async fn propose_revocation(
        self,
        caller: &Caller,
        principal: Principal,
        tokens: TokenSelector,
        request: Option<RequestId>,
    ) -> Result<AtRevision<()>, ServiceError> {
        let by = principal.actor();
        let what = match &tokens {
            TokenSelector::Id(id) => id.to_string(),
            TokenSelector::AllOfAccount(account) => format!("all of {account}"),
            TokenSelector::LoginsOfAccount(account) => format!("all sessions of {account}"),
        };
        let operation = Operation::RevokeTokens { tokens };
        let proposed = self
            .service
            .propose_any(caller, principal, request, operation);
        let revoked = proposed.await?;
        if !caller.dry_run {
            info!(event = "token_revoked", token = what, %by, "{by} revoked tokens: {what}");
        }
        Ok(revoked.answer(()))
    }

    /// Detects a client that used a token to revoke this same token, and repeats the request
    /// because the first response was lost. Returns the principal of the revoked token. This is
    /// safe: only the client knows the request id, and the retry only returns the first answer
    /// again. An idempotency key is not secret, and does not qualify.
    fn self_revoked_principal(
        self,
        caller: &Caller,
        request: Option<RequestId>,
    ) -> Result<Option<Principal>, ServiceError> {
        let (Some(LoginCredentials::Token { token, .. }), Some(request)) = (&caller.login, request)
        else {
            return Ok(None);
        };
        let view = self.service.node.read()?;
        if request.is_key() || caller.admin.is_some() || view.token(&token.id)?.is_some() {
            return Ok(None);
        }
        let outcome = view.outcome(&request)?;
        Ok(match outcome.map(|outcome| outcome.result) {
            Some(Ok(Effect::Object(change))) => Some(Principal::Token {
                id: token.id,
                account: change.id,
            }),
            Some(Ok(Effect::Directory) | Err(_)) | None => None,
        })
    }

    pub(crate) async fn authorize_revocation(
        self,
        caller: &Caller,
        tokens: &TokenSelector,
    ) -> Result<Principal, ServiceError> {
        const WHAT: &str = "revoking a token";
        let view = self.service.node.read()?;
        let account = match tokens {
            TokenSelector::AllOfAccount(selector) | TokenSelector::LoginsOfAccount(selector) => {
                view.find(selector)?.ok()
            }
            TokenSelector::Id(id) => match view.token(id)? {
                Some(token) => view.object(&token.account)?,
                None => None,
            },
        };
        drop(view);
        let action = match (&account, tokens) {
            (Some(account), _) => Some(Action::RevokeTokens(account)),
            // The token does not exist, and `None` admits every client that has logged in. The
            // command is still proposed, because an earlier attempt may have revoked the token.
            // Token ids are random, so the response reveals nothing.
            (None, TokenSelector::Id(_)) => None,
            // Only clients that may create service accounts learn that the account is missing.
            (None, TokenSelector::AllOfAccount(_) | TokenSelector::LoginsOfAccount(_)) => {
                Some(Action::Create(ObjectKind::Service, &[]))
            }
        };
        let permissions = self.service.permissions();
        permissions
            .authorize_for_account(caller, action, WHAT)
            .await
    }
}

/// Finds the id of the token that the change with this revision has created.
fn token_created_at(view: &ReadView, revision: Revision) -> Result<Option<TokenId>, Fault> {
    let mut id = None;
    view.changes(Revision(revision.0.saturating_sub(1)), |found, record| {
        if found == revision
            && let Some(record) = record.object()
        {
            let created = record.tokens.iter().find(|token| token.created);
            id = created.map(|token| token.id);
        }
        Ok(false)
    })?;
    Ok(id)
}
