//! Sessions of the web console. A session is a token that the browser sends with each request.
//!
//! The replicated rules decide whether an action is allowed. This module evaluates the rules in
//! advance, so that a page of the web console only offers actions that the user may execute.

use std::collections::BTreeSet;

use quorid_directory::{
    AccountToken, Action, AttributeEdit, AttributeNumber, ClientAddress, DirectoryObject,
    DirectorySetting, EditAction, FeatureLevel, LOGIN_NAME, LoginMethod, LoginRequirement,
    ObjectId, ObjectSelector, ObjectView as _, PasswordAction, PresentedToken, Principal,
    Rejection, Role, StateView as _, Time, TokenId, TokenPurpose, TokenSelector, WriteAccess,
    authorize, roles_of,
};
use quorid_runtime::access::AccessDenied;

use crate::{Caller, DirectoryService, LoginCredentials, ServiceError};

/// User of a web console session.
#[derive(Debug)]
pub struct SessionUser {
    /// Id of the session's token.
    pub session: TokenId,
    /// Time of the login that began the web console session.
    pub logged_in: Time,
    /// How the user proved their identity at that login.
    pub login: LoginMethod,
    /// Whether the user needs a second factor and has none. Until they add one, the session allows nothing else.
    pub must_add_factor: bool,
    /// Account of the web console's user.
    pub account: DirectoryObject,
    /// Roles that the user's account has through its groups.
    pub roles: BTreeSet<Role>,
}

/// Actions that a web console user may execute on an object now.
#[derive(Debug, Default)]
pub struct AllowedObjectActions {
    /// Attributes of the object that the user may change.
    pub attributes: BTreeSet<AttributeNumber>,
    /// Whether the user may set a new password for the account.
    pub password: bool,
    /// Whether the user may reset the second factors of the account.
    pub factors: bool,
    /// Whether the user may change the members of the object, if it is a group.
    pub members: bool,
    /// Whether the user may delete the object.
    pub delete: bool,
    /// Whether the user may read the change history of the object.
    pub history: bool,
    /// Whether the user may read the logins, sessions and connected apps of the account.
    pub logins: bool,
    /// Whether the user may end the sessions of the account.
    pub sessions: bool,
    /// Whether the user may create access tokens for the account after entering their password
    /// again, or after a new login if they have none.
    pub tokens: bool,
}

/// Time limits of sessions in a browser, which operators can change.
#[derive(Debug, Clone, Copy)]
pub struct BrowserSessionTimeLimits {
    /// Time without a request after which a session ends, in ms.
    pub idle_ms: u64,
    /// Maximum duration of a session, in ms.
    pub lifetime_ms: u64,
}

impl DirectoryService {
    /// Returns the time limits of new sessions.
    pub fn session_time_limits(&self) -> Result<BrowserSessionTimeLimits, ServiceError> {
        let view = self.node.read()?;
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
    pub async fn visitor(
        &self,
        caller: &Caller,
        session: PresentedToken,
    ) -> Result<Option<(Caller, SessionUser)>, ServiceError> {
        self.read_barrier(caller).await?;
        let owner = self.find_login(|| self.session_owner(&session), Option::is_some);
        let Some((token, visitor)) = owner.await? else {
            return Ok(None);
        };
        // Every request for a web console page counts as a use of the session.
        let (principal, _) = self.token_used(caller, &token, &visitor.account)?;
        let known = Caller {
            login: Some(LoginCredentials::Token {
                login_name: None,
                token: session,
                purpose: TokenPurpose::Session,
            }),
            principal: Some(principal),
            state_is_current: true,
            checks_second_factor: token.login.is_multi_factor(),
            ..caller.clone()
        };
        Ok(Some((known, visitor)))
    }

    /// Returns the user of a web console session by this server's own state, without counting a use
    /// of the session. This is for pages that update themselves.
    pub fn visitor_by_own_state(
        &self,
        session: &PresentedToken,
    ) -> Result<Option<SessionUser>, ServiceError> {
        Ok(self.session_owner(session)?.map(|(_, visitor)| visitor))
    }

    fn session_owner(
        &self,
        session: &PresentedToken,
    ) -> Result<Option<(AccountToken, SessionUser)>, ServiceError> {
        let view = self.node.read()?;
        let good = self.good_token(&view, None, session, TokenPurpose::Session)?;
        let Some((token, account)) = good else {
            return Ok(None);
        };
        let must_add_factor = !token.login.is_multi_factor()
            && LoginRequirement::SecondFactor.applies_to(&view, &account.id)?;
        let roles = if must_add_factor {
            BTreeSet::new()
        } else {
            roles_of(&view, &account.id)?
        };
        let visitor = SessionUser {
            session: token.id,
            logged_in: token.created.time,
            login: token.login,
            must_add_factor,
            account,
            roles,
        };
        Ok(Some((token, visitor)))
    }

    /// Finds a session by this server's own state, also if it has timed out.
    pub fn stored_session(&self, id: &TokenId) -> Result<Option<AccountToken>, ServiceError> {
        let stored = self.node.read()?.token(id)?;
        Ok(stored.filter(|it| it.purpose == TokenPurpose::Session))
    }

    /// Finds the session of a cookie like [`stored_session`](Self::stored_session). That proves no login.
    pub fn cookie_session(
        &self,
        cookie: &PresentedToken,
    ) -> Result<Option<AccountToken>, ServiceError> {
        Ok(self
            .stored_session(&cookie.id)?
            .filter(|it| it.digest == cookie.digest))
    }

    /// Returns the id of the browser's session if a new login of this account continues it. An idle session is continued
    /// too, so that a later logout reaches its apps; the rules end its grants.
    pub(crate) fn continued_session(
        &self,
        account: &ObjectId,
        cookie: &PresentedToken,
    ) -> Result<Option<TokenId>, ServiceError> {
        let Some(session) = self
            .cookie_session(cookie)?
            .filter(|it| it.account == *account)
        else {
            return Ok(None);
        };
        let (view, now) = (self.node.read()?, self.clock.now());
        let needed = if session.is_expired(now) {
            FeatureLevel::GRANT_STATES
        } else {
            FeatureLevel::CONTINUED_SESSIONS
        };
        let goes_on = view.level()? >= needed && !session.is_finished(view.login_epoch()?, now);
        Ok(goes_on.then_some(session.id))
    }

    /// Returns the web console sessions of the user, the latest first.
    pub async fn sessions(&self, caller: &Caller) -> Result<Vec<AccountToken>, ServiceError> {
        let principal = self.authenticate(caller).await?;
        let account = principal.account().ok_or(AccessDenied::LoginNeeded)?;
        self.sessions_of(caller, &account).await
    }

    /// Returns the sessions of an account whose logins the client may read, the latest first.
    pub async fn sessions_of(
        &self,
        caller: &Caller,
        account: &ObjectId,
    ) -> Result<Vec<AccountToken>, ServiceError> {
        let named = ObjectSelector::AccountId(*account);
        let reader = self.logins().authorize(caller, &named).await?;
        let now = self.clock.now();
        let view = self.node.read()?;
        let mut sessions = Vec::new();
        for mut token in view.tokens_at(account, None)? {
            if token.purpose == TokenPurpose::Session && !token.has_ended(&view, now)? {
                if !reader.sees_addresses {
                    token.created.client = ClientAddress::unknown();
                }
                sessions.push(token);
            }
        }
        sessions.sort_by_key(|it| std::cmp::Reverse(it.created.time));
        Ok(sessions)
    }

    /// Ends all web console sessions of the user, the current one last.
    pub async fn end_sessions(&self, caller: &Caller) -> Result<(), ServiceError> {
        let principal = self.authenticate(caller).await?;
        let account = principal.account().ok_or(AccessDenied::LoginNeeded)?;
        self.end_each(caller, &account, |it| it.purpose == TokenPurpose::Session)
            .await
    }

    /// Ends all sessions of an account and the access of all its apps, which get logout notices, and forgets its
    /// remembered devices. Tokens of programs stay. For the account itself, and for those who may set its password.
    pub async fn end_sessions_of(
        &self,
        caller: &Caller,
        account: &ObjectId,
    ) -> Result<(), ServiceError> {
        self.update_rights(caller).await?;
        let named = ObjectSelector::AccountId(*account);
        let principal = self
            .who_revokes(caller, &TokenSelector::AllOfAccount(named))
            .await?;
        // The grants come last, because a session can create new ones until it has ended.
        if principal.account() != Some(*account) {
            self.end_each(caller, account, |it| it.purpose == TokenPurpose::Session)
                .await?;
        }
        self.end_each(caller, account, |it| {
            [TokenPurpose::Session, TokenPurpose::RememberedDevice].contains(&it.purpose)
                || it.grant.is_some() && !it.is_ended_grant()
        })
        .await
    }

    /// Revokes the selected tokens of an account, the client's own one last. Sessions that have timed out are ended too,
    /// because their apps may still be open.
    async fn end_each(
        &self,
        caller: &Caller,
        account: &ObjectId,
        is_selected: fn(&AccountToken) -> bool,
    ) -> Result<(), ServiceError> {
        let own = match &caller.login {
            Some(LoginCredentials::Token { token, .. }) => Some(token.id),
            Some(LoginCredentials::Password { .. } | LoginCredentials::Verified { .. }) | None => {
                None
            }
        };
        let mut tokens = self.node.read()?.tokens_of(account)?;
        tokens.retain(is_selected);
        tokens.sort_by_key(|it| Some(it.id) == own);
        for token in tokens {
            self.end_session(caller, token.id).await?;
        }
        self.await_settled().await;
        Ok(())
    }

    /// Ends a web console session of the user. Succeeds if it has ended already.
    pub async fn end_session(&self, caller: &Caller, session: TokenId) -> Result<(), ServiceError> {
        let which = TokenSelector::Id(session);
        match self.revoke_tokens(caller, which, None).await {
            Ok(_) => Ok(()),
            Err(ServiceError::Rejected {
                rejection: Rejection::TokenNotFound { .. },
                ..
            }) => Ok(()),
            Err(error) => Err(error),
        }
    }

    /// Whether an account has the role `operator`.
    pub fn is_operator(&self, account: &ObjectId) -> Result<bool, ServiceError> {
        Ok(roles_of(&self.node.read()?, account)?.contains(&Role::Operator))
    }

    /// Returns the actions that a web console user may execute on an object. The state machine
    /// checks the rights again when an action is executed.
    pub async fn allowed_actions(
        &self,
        caller: &Caller,
        object: &DirectoryObject,
    ) -> Result<AllowedObjectActions, ServiceError> {
        let principal = self.authenticate(caller).await?;
        let view = self.node.read()?;
        let now = self.clock.now();
        let may = |action: Action<'_>| authorize(&view, now, &principal, action);
        let is_itself = principal.account() == Some(object.id);
        let renames = !is_itself || self.renames_itself(&view, &object.id)?;
        let itself = match principal.account() {
            Some(id) => view.object(&id)?,
            None => None,
        };
        // A person without a password confirms by a new login instead, so the session is judged as if it had just begun.
        let began = match &principal {
            Principal::Token { id, .. } => view.token(id)?.map(|it| it.created.time),
            Principal::Unauthenticated | Principal::Operator(_) | Principal::Account { .. } => None,
        };
        let confirmed = itself.map(|itself| match itself.password_version {
            Some(password) => (
                Principal::Account {
                    id: itself.id,
                    password,
                },
                now,
            ),
            None => (principal.clone(), began.unwrap_or(now)),
        });
        let create = Action::CreateToken(object, TokenPurpose::Program);
        let history = may(Action::ReadHistory(Some(object.id)))?.is_ok();
        let sessions = object.kind.is_account() && may(Action::RevokeTokens(object))?.is_ok();
        let mut allowed = AllowedObjectActions {
            tokens: match confirmed {
                Some((principal, time)) => authorize(&view, time, &principal, create)?.is_ok(),
                None => false,
            },
            attributes: BTreeSet::new(),
            password: !is_itself && may(Action::Change(object, &[], PasswordAction::Set))?.is_ok(),
            factors: !is_itself && may(Action::ChangeFactors(object))?.is_ok(),
            members: may(Action::ChangeMembers(object))?.is_ok(),
            delete: may(Action::Delete(object))?.is_ok(),
            history,
            logins: sessions || history && object.kind.is_account(),
            sessions,
        };
        // Whether a user may change an attribute depends only on the roles that may change it, and
        // on whether it is the login name. So one check for each combination is enough.
        let mut answers: Vec<((WriteAccess, bool), bool)> = Vec::new();
        for row in view.schema().rows() {
            if !row.kinds.contains(&object.kind) || row.number == LOGIN_NAME && !renames {
                continue;
            }
            let asked = (row.changed_by, row.number == LOGIN_NAME);
            let known = answers.iter().find(|(it, _)| *it == asked);
            let is_allowed = match known {
                Some((_, is_allowed)) => *is_allowed,
                None => {
                    let edit = AttributeEdit {
                        attribute: row.number,
                        action: EditAction::Clear,
                    };
                    let change = Action::Change(object, &[edit], PasswordAction::Keep);
                    let is_allowed = may(change)?.is_ok();
                    answers.push((asked, is_allowed));
                    is_allowed
                }
            };
            if is_allowed {
                allowed.attributes.insert(row.number);
            }
        }
        Ok(allowed)
    }
}
