//! Sessions of the web console. A session is a token that the browser sends with each request.

use std::collections::BTreeSet;

use quorid_directory::{
    AccountToken, ClientAddress, DirectoryObject, DirectorySetting, LoginMethod, LoginRequirement,
    ObjectId, ObjectSelector, ObjectView as _, PresentedToken, Rejection, RequestId, Role,
    StateView as _, Time, TokenId, TokenPurpose, TokenSelector, roles_of,
};
use quorid_runtime::access::AccessDenied;

use super::{Authenticated, recent_logins::LoginReader};
use crate::{
    AtRevision, Caller, DirectoryService, LoginCredentials, ReadConsistency, ServiceError,
};

/// User of a web console session.
#[derive(Debug)]
pub struct SessionUser {
    /// Id of the session's token.
    pub session: TokenId,
    /// Time of the login that began the web console session.
    pub logged_in: Time,
    /// How the user proved their identity at that login.
    pub login: LoginMethod,
    /// Whether the user needs a second factor and has none. Until they add one, the session allows
    /// nothing else.
    pub must_add_factor: bool,
    /// Account of the web console's user.
    pub account: DirectoryObject,
    /// Roles that the user's account has through its groups. Empty while `must_add_factor` is set.
    pub roles: BTreeSet<Role>,
}

/// A user's valid browser session, or login to an app.
#[derive(Debug)]
pub struct ActiveLogin {
    /// The session or the grant, without its IP address if the client may not see that.
    pub token: AccountToken,
    /// Username of the app's service account. `None` for a browser session.
    pub app: Option<String>,
}

/// Time limits of sessions in a browser, which admins can change.
#[derive(Debug, Clone, Copy)]
pub struct BrowserSessionTimeLimits {
    /// Time without a request after which a session ends, in ms.
    pub idle_ms: u64,
    /// Maximum duration of a session, in ms.
    pub lifetime_ms: u64,
}

/// The service's operations for browser sessions.
#[derive(Clone, Copy)]
pub struct Sessions<'a> {
    service: &'a DirectoryService,
}

impl DirectoryService {
    /// Returns the operations for browser sessions.
    #[must_use]
    pub fn sessions(&self) -> Sessions<'_> {
        Sessions { service: self }
    }
}

impl Sessions<'_> {
    /// Returns the time limits of new sessions.
    pub fn time_limits(self) -> Result<BrowserSessionTimeLimits, ServiceError> {
        let view = self.service.node.read()?;
        Ok(BrowserSessionTimeLimits {
            idle_ms: view.setting(DirectorySetting::SessionIdle)?,
            lifetime_ms: view.setting(DirectorySetting::SessionLifetime)?,
        })
    }

    /// Authenticates a web console request by its session. Returns the client with the principal of
    /// the session, and the user. Returns none if the session has ended.
    ///
    /// The result includes every logout and revocation that any server acknowledged before. An
    /// invalid session does not count as a wrong password, because browsers also send old session
    /// tokens.
    pub async fn authenticate(
        self,
        caller: &Caller,
        session: PresentedToken,
    ) -> Result<Option<(Caller, SessionUser)>, ServiceError> {
        self.service.read_barrier(caller).await?;
        // A very recent session may not have reached this server. `find_login` then looks again.
        let found = self
            .service
            .find_login(|| self.verify_session(&session), Option::is_some)
            .await?;
        let Some((token, user)) = found else {
            return Ok(None);
        };
        // Every request for a web console page counts as a use of the session.
        let Authenticated { principal, .. } =
            self.service
                .authenticator()
                .accept_token(caller, &token, &user.account);
        let authenticated = Caller {
            login: Some(LoginCredentials::Token {
                login_name: None,
                token: session,
                purpose: TokenPurpose::Session,
            }),
            principal: Some(principal),
            state_is_current: true,
            // This matters only if the request also checks a password. Unless the session began
            // with MFA, that password has the limits of one given without a second factor.
            checks_second_factor: token.login.is_multi_factor(),
            ..caller.clone()
        };
        Ok(Some((authenticated, user)))
    }

    /// Returns the user of a web console session by this server's own state, without counting a use
    /// of the session. This is for pages that update themselves.
    pub fn local_user(self, session: &PresentedToken) -> Result<Option<SessionUser>, ServiceError> {
        Ok(self.verify_session(session)?.map(|(_, user)| user))
    }

    /// Returns the stored token and the user of a valid session, by this server's own state.
    fn verify_session(
        self,
        session: &PresentedToken,
    ) -> Result<Option<(AccountToken, SessionUser)>, ServiceError> {
        let view = self.service.node.read()?;
        let authenticator = self.service.authenticator();
        let verified =
            authenticator.verify_token_and_account(&view, session, TokenPurpose::Session)?;
        let Some((token, account)) = verified else {
            return Ok(None);
        };
        let must_add_factor = !token.login.is_multi_factor()
            && LoginRequirement::SecondFactor.applies_to(&view, &account.id)?;
        let roles = if must_add_factor {
            BTreeSet::new()
        } else {
            roles_of(&view, &account.id)?
        };
        let user = SessionUser {
            session: token.id,
            logged_in: token.created.time,
            login: token.login,
            must_add_factor,
            account,
            roles,
        };
        Ok(Some((token, user)))
    }

    /// Finds a session by this server's own state, even if it has timed out.
    pub fn stored_session(self, id: &TokenId) -> Result<Option<AccountToken>, ServiceError> {
        let stored = self.service.node.read()?.token(id)?;
        Ok(stored.filter(|token| token.purpose == TokenPurpose::Session))
    }

    /// Finds the session whose id and secret a cookie has, by this server's own state. The session
    /// may have timed out, so finding one does not authenticate the client.
    pub fn cookie_session(
        self,
        cookie: &PresentedToken,
    ) -> Result<Option<AccountToken>, ServiceError> {
        Ok(self
            .stored_session(&cookie.id)?
            .filter(|session| session.digest == cookie.digest))
    }

    /// Returns the id of the browser's session if a new login of this account continues it. An idle
    /// session is continued too, so that a later logout reaches its apps; the state machine revokes
    /// its grants.
    pub(crate) fn continued_session(
        self,
        account: &ObjectId,
        cookie: &PresentedToken,
    ) -> Result<Option<TokenId>, ServiceError> {
        let session = self.cookie_session(cookie)?;
        let Some(session) = session.filter(|session| session.account == *account) else {
            return Ok(None);
        };
        // A session is finished after its lifetime, or if it is from an earlier login epoch.
        let epoch = self.service.node.read()?.login_epoch()?;
        let is_continued = !session.is_finished(epoch, self.service.clock.now());
        Ok(is_continued.then_some(session.id))
    }

    /// Returns the web console sessions of the user, the latest first.
    pub async fn list_own(self, caller: &Caller) -> Result<Vec<AccountToken>, ServiceError> {
        let principal = self.service.authenticator().authenticate(caller).await?;
        let account = principal.account().ok_or(AccessDenied::LoginNeeded)?;
        self.list(caller, &account).await
    }

    /// Returns the sessions of an account whose logins the client may read, the latest first.
    pub async fn list(
        self,
        caller: &Caller,
        account: &ObjectId,
    ) -> Result<Vec<AccountToken>, ServiceError> {
        let selector = ObjectSelector::AccountId(*account);
        let reader = self.service.logins().authorize(caller, &selector).await?;
        self.active_sessions(&reader)
    }

    /// Like [`list`](Self::list), together with the account's logins to apps.
    pub async fn list_with_apps(
        self,
        caller: &Caller,
        account: &ObjectSelector,
        consistency: ReadConsistency,
    ) -> Result<AtRevision<Vec<ActiveLogin>>, ServiceError> {
        self.service.wait_until_fresh(caller, consistency).await?;
        let reader = self.service.logins().authorize(caller, account).await?;
        let revision = self.service.revision();
        let sessions = self.active_sessions(&reader)?.into_iter();
        let mut logins: Vec<_> = sessions
            .map(|token| ActiveLogin { token, app: None })
            .collect();
        for (app, grants) in self.service.sso().apps_with_grants(&reader.account)? {
            for grant in grants {
                let mut token = grant.token.clone();
                if !reader.sees_addresses {
                    token.created.client = ClientAddress::unknown();
                }
                let app = Some(app.login_name.clone());
                logins.push(ActiveLogin { token, app });
            }
        }
        logins.sort_by_key(|login| std::cmp::Reverse(login.token.created.time));
        Ok(AtRevision {
            value: logins,
            revision,
        })
    }

    fn active_sessions(self, reader: &LoginReader) -> Result<Vec<AccountToken>, ServiceError> {
        let now = self.service.clock.now();
        let view = self.service.node.read()?;
        let mut sessions = Vec::new();
        for mut token in view.tokens_at(&reader.account, None)? {
            if token.purpose == TokenPurpose::Session && !token.has_ended(&view, now)? {
                if !reader.sees_addresses {
                    token.created.client = ClientAddress::unknown();
                }
                sessions.push(token);
            }
        }
        sessions.sort_by_key(|session| std::cmp::Reverse(session.created.time));
        Ok(sessions)
    }

    /// Finds all sessions of an account by this server's own state, including timed-out ones.
    pub(crate) fn stored_sessions(
        self,
        account: &ObjectId,
    ) -> Result<Vec<AccountToken>, ServiceError> {
        let mut tokens = self.service.node.read()?.tokens_at(account, None)?;
        tokens.retain(|token| token.purpose == TokenPurpose::Session);
        Ok(tokens)
    }

    /// Revokes all sessions, app logins, tokens and links of a user. For the user, and for those
    /// who may set the password.
    pub async fn revoke_all(self, caller: &Caller, account: &ObjectId) -> Result<(), ServiceError> {
        let all = TokenSelector::AllOfAccount(ObjectSelector::AccountId(*account));
        self.service.tokens().revoke(caller, all, None).await?;
        Ok(())
    }

    /// Revokes a browser session or an app login of an account. Any other id counts as missing.
    pub async fn revoke_login(
        self,
        caller: &Caller,
        account: &ObjectSelector,
        id: TokenId,
        request: Option<RequestId>,
    ) -> Result<AtRevision<()>, ServiceError> {
        let purposes = [TokenPurpose::Session, TokenPurpose::Grant];
        self.service
            .tokens()
            .revoke_owned(caller, account, &purposes, id, request)
            .await
    }

    /// Ends a web console session of the user. Succeeds if it has ended already.
    pub async fn revoke(self, caller: &Caller, session: TokenId) -> Result<(), ServiceError> {
        let selector = TokenSelector::Id(session);
        match self.service.tokens().revoke(caller, selector, None).await {
            Ok(_) => Ok(()),
            Err(ServiceError::Rejected {
                rejection: Rejection::TokenNotFound { .. },
                ..
            }) => Ok(()),
            Err(error) => Err(error),
        }
    }
}
