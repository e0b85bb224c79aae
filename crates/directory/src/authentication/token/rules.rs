//! Rules for creating, using and revoking tokens.
//!
//! A *grant* is the token of a user's login to an app. Sessions and grants together are *logins*.
//! From the feature level `GRANT_STATES` on, [`Logins`] adds and removes them; the code for lower
//! levels remains so that old log entries replay with the same result.

use std::cmp::Reverse;

use crate::{
    accounts::last_login::login_event,
    apps::{
        claim::changeable_subject, cli_client::require_client, grant::Logins,
        sso::backchannel_logouts,
    },
    authentication::{
        factor::{LoginMethod, has_second_factor},
        token::{
            AccountToken, NewTokenSpec, TokenEffect, TokenId, TokenPurpose, origin::record_origin,
        },
    },
    engine::{
        command::{ObjectSelector, Principal, TokenSelector},
        event::StateChangeEvent,
        execute::{
            Execution, ExecutionError, OperationExecution, RuleResult, find, reject, reject_kind,
            reject_violation,
        },
        level::FeatureLevel,
        planted::{PlantedBug, is_planted},
        rejection::Rejection,
        view::StateView,
    },
    groups::members::{DirectoryLimit, check_limit},
    history::change_record::ChangeRecord,
    model::{
        ChangeAuthor, ChangeMetadata, Time,
        id::ObjectId,
        object::{DirectoryObject, LoginBlock, ObjectKind, SchemaViolation},
        schema::DISABLED,
    },
    permissions::Action,
    provisioning::note_login,
    site::settings::DirectorySetting,
};

/// Minimum time between two password reset links that unauthenticated clients can have emailed to
/// one account, in ms. Without it, these clients could fill the mailbox.
const EMAILED_PAUSE_MS: u64 = 15 * 60 * 1_000;

impl<V: StateView> OperationExecution<'_, V> {
    /// Creates a token for an account, if the client is permitted to.
    pub(crate) fn request_token(
        self,
        account: &ObjectSelector,
        token: &NewTokenSpec,
    ) -> RuleResult<V> {
        let account = if token.purpose == TokenPurpose::DeviceLogin
            && let ObjectSelector::AccountId(app) = account
        {
            require_client(self.view, *app)?
        } else {
            find(self.view, account)?
        };
        if token.grant.is_none() || !is_planted(PlantedBug::AppLoginUnchecked) {
            self.authorize(Action::CreateToken(&account, token.purpose))?;
        }
        if let Some(grant) = &token.grant {
            self.check_new_grant(grant, token.api.as_ref())?;
        }
        self.create_token(account, token)
    }

    /// Creates a token for an account and removes the account's expired tokens.
    pub(crate) fn create_token(
        self,
        account: DirectoryObject,
        new: &NewTokenSpec,
    ) -> RuleResult<V> {
        if !account.kind.is_account() {
            return reject_kind(&account, ObjectKind::User);
        }
        if new.purpose == TokenPurpose::Session && has_second_factor(&account) {
            return reject(Rejection::SecondFactorNeeded {
                account: account.id,
            });
        }
        if new.purpose == TokenPurpose::PasswordLink {
            self.check_new_reset_link(&account)?;
        }
        // A grant inherits the login method of its session.
        let session = match &new.grant {
            Some(grant) => self.view.token(&grant.session)?,
            None => None,
        };
        let login = session.map(|session| session.login).unwrap_or_default();
        let events = self.new_token_events(&account, new, login)?;
        let mut effects = Vec::new();
        for event in &events {
            if let StateChangeEvent::TokenStored(token) = event
                && is_recorded(token)
            {
                effects.push(TokenEffect::creation(token));
            }
        }
        Ok(self.token_result(account, effects, events))
    }

    /// Rejects a new password reset link that the account could not use.
    fn check_new_reset_link(&self, account: &DirectoryObject) -> RuleResult<V, ()> {
        let view = self.view;
        // If an LDAP source checks the password, a link cannot set it. From `SAFE_DEFAULTS` on, the
        // link still serves to confirm the user's MFA methods, unless users create it for
        // themselves, which proves nothing. `check_local_password` passes all local passwords.
        let is_own = self.stamp.actor == ChangeAuthor::Account(account.id);
        if is_own || view.level()? < FeatureLevel::SAFE_DEFAULTS {
            crate::sources::check_local_password(view, account)?;
        }
        let block = account.login_block(self.stamp.time);
        if matches!(block, Some(LoginBlock::Disabled | LoginBlock::Expired))
            && view.level()? >= FeatureLevel::SAFE_DEFAULTS
        {
            return reject_violation(view.schema(), DISABLED, SchemaViolation::LinkWhileDisabled);
        }
        Ok(())
    }

    /// Revokes tokens of an account.
    pub(crate) fn revoke_tokens(
        self,
        account: DirectoryObject,
        tokens: &[AccountToken],
    ) -> RuleResult<V> {
        if tokens.is_empty() {
            return Ok(Execution::unchanged(account));
        }
        let events = revocation_events(self.view, self.stamp.time, &account.id, tokens)?;
        let recorded = tokens.iter().filter(|token| is_recorded(token));
        let effects = recorded.map(TokenEffect::revocation).collect();
        Ok(self.token_result(account, effects, events))
    }

    /// Stores the time of a token's last use. The history gets no record of it.
    pub(crate) fn store_token_use(self, id: &TokenId) -> RuleResult<V> {
        let now = self.stamp.time;
        let token = self.view.token(id)?;
        let Some(mut token) = token.filter(|token| token.should_store_use(now)) else {
            return Ok(self.no_change());
        };
        // A use must not revive a session or a grant that has timed out.
        let is_expiry_final = self.view.level()? >= FeatureLevel::GRANT_STATES;
        if is_expiry_final && token.purpose.is_login() && token.is_expired(now) {
            return Ok(self.no_change());
        }
        let account = token.account;
        let purpose = token.purpose;
        let app = token.app().copied();
        token.used_at = Some(token.rounded_use_time(now));
        let mut events = vec![token.into_event()];
        // Using one of these tokens counts as the account's last login.
        let login_purposes = [
            TokenPurpose::Program,
            TokenPurpose::Session,
            TokenPurpose::Grant,
            TokenPurpose::ClientSecret,
        ];
        if login_purposes.contains(&purpose) {
            events.extend(login_event(self.view, account, now)?);
        }
        if let Some(app) = app
            && let Some(account) = self.view.object(&account)?
        {
            events.extend(note_login(self.view, &account, app, now)?);
        }
        Ok(self.without_record(events))
    }

    /// The result of a change of tokens. `tokens` lists the creations and revocations that the
    /// history records. If it is empty, the account gets no new version either.
    pub(crate) fn token_result(
        self,
        mut account: DirectoryObject,
        tokens: Vec<TokenEffect>,
        mut events: Vec<StateChangeEvent>,
    ) -> Execution {
        if tokens.is_empty() {
            return self.without_record(events);
        }
        let before = account.clone();
        account.set_version(self.revision, self.stamp);
        events.insert(0, StateChangeEvent::ObjectStored(account.clone()));
        let record = ChangeRecord {
            tokens,
            ..ChangeRecord::between(Some(&before), &account)
        };
        Execution::object(account, record, events)
    }
}

/// Whether a new session may have the id of a stored one: the same account logs in again in the
/// same browser. The session gets a new secret and login time, and the apps that were opened in it
/// keep their access.
pub(crate) fn continues_session<V: StateView>(
    view: &V,
    owner: Option<ObjectId>,
    stored: &AccountToken,
    new: &NewTokenSpec,
) -> Result<bool, V::Error> {
    Ok(stored.purpose == TokenPurpose::Session
        && new.purpose == TokenPurpose::Session
        && owner == Some(stored.account)
        && view.level()? >= FeatureLevel::CONTINUED_SESSIONS)
}

impl<V: StateView> OperationExecution<'_, V> {
    /// Events that store a new token, and remove the account's expired tokens and those that the
    /// new one replaces.
    pub(crate) fn new_token_events(
        &self,
        account: &DirectoryObject,
        new: &NewTokenSpec,
        login: LoginMethod,
    ) -> Result<Vec<StateChangeEvent>, ExecutionError<V::Error>> {
        let view = self.view;
        let stamp = &self.stamp;
        let now = stamp.time;
        let has_own_idle_time =
            new.purpose == TokenPurpose::Session && view.level()? >= FeatureLevel::SSO;
        let idle_max_ms = if has_own_idle_time {
            Some(view.setting(DirectorySetting::SessionIdle)?)
        } else {
            None
        };
        let mut grant = new.grant.clone();
        if let Some(grant) = &mut grant {
            grant.subject = view
                .object(&grant.app)?
                .and_then(|app| changeable_subject(&app, account));
        }
        let mut token = AccountToken {
            idle_max_ms,
            grant,
            login,
            ..new.to_token(account.id, stamp.clone())
        };
        if new.purpose.is_login() {
            token.epoch = view.login_epoch()?;
        }
        if view.level()? >= FeatureLevel::SAFE_DEFAULTS {
            record_origin(view, self.principal, account, &mut token)?;
        }

        // Remove the tokens that have expired or are replaced.
        let has_grant_states = view.level()? >= FeatureLevel::GRANT_STATES;
        let (sessions, others) = if has_grant_states {
            // `Logins` is responsible for sessions and grants. It reads the grants itself.
            let non_grants = view.tokens_at(&account.id, None)?.into_iter();
            non_grants.partition(|token| token.purpose.is_login())
        } else {
            (Vec::new(), view.tokens_of(&account.id)?)
        };
        let replaced = replaced_tokens::<V::Error>(stamp, others, new, has_grant_states)?;
        let mut events: Vec<_> = replaced.into_iter().map(removed).collect();
        if has_grant_states && new.purpose.is_login() {
            let mut logins = Logins::for_new(view, now, &token, sessions)?;
            logins.add(token);
            events.extend(logins.into_events()?);
        } else {
            events.push(token.into_event());
        }
        // A grant for a device uses up the device's pending login.
        let device_login = new.grant.as_ref().and_then(|grant| grant.device);
        events.extend(device_login.map(removed));
        if new.purpose == TokenPurpose::Session {
            events.extend(login_event(view, account.id, now)?);
        }
        if let Some(grant) = &new.grant {
            events.extend(note_login(view, account, grant.app, now)?);
        }
        Ok(events)
    }
}

/// The ids of those `tokens` of an account that have expired or that `new` replaces. Rejects `new`
/// if it exceeds a limit and may not replace another token.
///
/// With `has_grant_states`, `tokens` has no sessions or grants: they are left to [`Logins`].
fn replaced_tokens<E>(
    stamp: &ChangeMetadata,
    tokens: Vec<AccountToken>,
    new: &NewTokenSpec,
    has_grant_states: bool,
) -> Result<Vec<TokenId>, ExecutionError<E>> {
    let now = stamp.time;
    let (expired, mut others): (Vec<_>, Vec<_>) =
        tokens.into_iter().partition(|token| token.is_expired(now));
    let orphans = others.iter().filter(|token| is_orphan(token, &others));
    let mut ended: Vec<_> = expired
        .iter()
        .chain(orphans)
        .map(|token| token.id)
        .collect();
    // The limits below apply to each purpose separately.
    others.retain(|token| token.purpose == new.purpose && token.id != new.id);
    match new.purpose {
        TokenPurpose::Program
        | TokenPurpose::ClientSecret
        | TokenPurpose::SecondFactor(_)
        | TokenPurpose::AdminAccess
        | TokenPurpose::ProviderSecret => {
            check_limit(DirectoryLimit::Tokens, others.len() + 1)?;
        }
        // Anybody can begin a device login. Evict one from the IP address that has the most, so
        // that one client cannot cancel the logins of others.
        TokenPurpose::DeviceLogin
            if has_grant_states && others.len() >= DirectoryLimit::Tokens.max() =>
        {
            ended.extend(oldest_from_busiest_host(&others));
        }
        // If the account has the maximum number of tokens, a new session or login to an app
        // replaces the oldest one. Refusing the login would let old sessions in other browsers lock
        // the user out.
        TokenPurpose::Session
        | TokenPurpose::Grant
        | TokenPurpose::DeviceLogin
        | TokenPurpose::RememberedDevice => {
            if others.len() >= DirectoryLimit::Tokens.max()
                && let Some(oldest) = others
                    .iter()
                    .min_by_key(|token| (token.created.time, token.id))
                && !ended.contains(&oldest.id)
            {
                ended.push(oldest.id);
            }
        }
        // A password reset link that an unauthenticated client requests replaces only earlier links
        // that such clients requested, not links that the help desk has created.
        TokenPurpose::PasswordLink if stamp.actor == ChangeAuthor::Unauthenticated => {
            let is_recent = |link: &AccountToken| now < link.created.time.after(EMAILED_PAUSE_MS);
            if others.iter().any(is_recent) {
                let limit = DirectoryLimit::MailedLinks;
                return reject(Rejection::LimitExceeded { limit });
            }
            others.retain(|link| link.created.actor == ChangeAuthor::Unauthenticated);
            ended.extend(others.iter().map(|link| link.id));
        }
        // A new password reset link replaces all earlier ones of the account.
        TokenPurpose::PasswordLink => ended.extend(others.iter().map(|token| token.id)),
    }
    Ok(ended)
}

/// The id of the oldest token from the IP address that has created the most of these tokens.
fn oldest_from_busiest_host(tokens: &[AccountToken]) -> Option<TokenId> {
    let hosts: Vec<_> = tokens
        .iter()
        .map(|token| token.created.client.host())
        .collect();
    let count_from = |host: &Option<_>| hosts.iter().filter(|other| *other == host).count();
    let with_hosts = tokens.iter().zip(&hosts);
    let oldest =
        with_hosts.min_by_key(|(token, host)| (Reverse(count_from(host)), token.created.time));
    oldest.map(|(token, _)| token.id)
}

/// Whether `token` is a grant that ends with its browser session, and that session is not among the
/// `valid` tokens.
fn is_orphan(token: &AccountToken, valid: &[AccountToken]) -> bool {
    token.grant.as_ref().is_some_and(|grant| {
        !grant.outlives_session() && !valid.iter().any(|session| session.id == grant.session)
    })
}

/// Finds the tokens that a request selects, and the account that owns them. Selecting a session
/// also selects the grants that apps received in that session.
/// Second factors are never selected: they have their own operations.
pub(crate) fn find_tokens<V: StateView>(
    view: &V,
    selector: &TokenSelector,
) -> Result<(DirectoryObject, Vec<AccountToken>), ExecutionError<V::Error>> {
    match selector {
        TokenSelector::AllOfAccount(account) => {
            let account = find(view, account)?;
            let mut tokens = view.tokens_of(&account.id)?;
            tokens.retain(|token| token.second_factor().is_none());
            Ok((account, tokens))
        }
        TokenSelector::LoginsOfAccount(account) => {
            let account = find(view, account)?;
            let mut tokens = view.tokens_of(&account.id)?;
            tokens.retain(|token| token.purpose.is_login());
            Ok((account, tokens))
        }
        TokenSelector::Id(id) => {
            let missing = || ExecutionError::Rejected(Rejection::TokenNotFound { token: *id });
            let token = view
                .token(id)?
                .filter(|token| token.second_factor().is_none());
            let token = token.ok_or_else(missing)?;
            let account = view.object(&token.account)?.ok_or_else(missing)?;
            let is_also_revoked = |other: &AccountToken| {
                let grant = other.grant.as_ref();
                grant.is_some_and(|grant| grant.session == *id && !grant.outlives_session())
            };
            let is_session = token.purpose == TokenPurpose::Session;
            let mut tokens = vec![token];
            if is_session {
                let others = view.tokens_of(&account.id)?.into_iter();
                tokens.extend(others.filter(is_also_revoked));
            }
            Ok((account, tokens))
        }
    }
}

/// Whether a client revokes the grant, session, link or admin access token with which it has
/// authenticated. That needs no permissions, and works after a time-out too, so that the session's
/// apps are notified.
pub(crate) fn revokes_itself(
    level: FeatureLevel,
    principal: &Principal,
    selector: &TokenSelector,
    selected: &[AccountToken],
) -> bool {
    let Principal::Token { id, account } = principal else {
        return false;
    };
    // `selected` comes from `find_tokens`, which lists a session before its grants.
    match selected {
        [token] if token.purpose == TokenPurpose::Grant => token.id == *id,
        [token] if token.purpose == TokenPurpose::AdminAccess => token.id == *id,
        [token] if token.purpose == TokenPurpose::PasswordLink => {
            level >= FeatureLevel::SAFE_DEFAULTS && *selector == TokenSelector::Id(*id)
        }
        [token, ..] if token.purpose == TokenPurpose::Session => {
            level >= FeatureLevel::GRANT_STATES
                && *selector == TokenSelector::Id(*id)
                && token.account == *account
        }
        _ => false,
    }
}

/// Events that remove the selected tokens of an account, and notify apps of the logins that end.
pub(crate) fn end_tokens<V: StateView>(
    view: &V,
    now: Time,
    account: &ObjectId,
    is_selected: impl Fn(&AccountToken) -> bool,
) -> Result<Vec<StateChangeEvent>, V::Error> {
    let mut ended = view.tokens_of(account)?;
    ended.retain(is_selected);
    revocation_events(view, now, account, &ended)
}

/// Events that revoke these tokens of an account, and notify apps of the logins that end.
pub(crate) fn revocation_events<V: StateView>(
    view: &V,
    now: Time,
    account: &ObjectId,
    tokens: &[AccountToken],
) -> Result<Vec<StateChangeEvent>, V::Error> {
    let has_logins = tokens.iter().any(|token| token.purpose.is_login());
    if !has_logins || view.level()? < FeatureLevel::GRANT_STATES {
        let mut events = backchannel_logouts(view, now, account, tokens)?;
        events.extend(tokens.iter().map(AccountToken::removal));
        return Ok(events);
    }
    let mut logins = Logins::for_account(view, now, account)?;
    let mut events = Vec::new();
    for token in tokens {
        if token.purpose.is_login() {
            logins.revoke(&token.id)?;
        } else {
            events.push(token.removal());
        }
    }
    events.extend(logins.into_events()?);
    Ok(events)
}

fn removed(id: TokenId) -> StateChangeEvent {
    StateChangeEvent::TokenRemoved { id }
}

/// Whether the history records the creation and revocation of a token. It does not for sessions,
/// logins to apps, and password reset links that unauthenticated clients requested: any client can
/// read how often an account changed, so recording these would reveal the account's activity.
fn is_recorded(token: &AccountToken) -> bool {
    match token.purpose {
        TokenPurpose::Program
        | TokenPurpose::ClientSecret
        | TokenPurpose::SecondFactor(_)
        | TokenPurpose::ProviderSecret => true,
        TokenPurpose::PasswordLink => token.created.actor != ChangeAuthor::Unauthenticated,
        TokenPurpose::Session
        | TokenPurpose::Grant
        | TokenPurpose::DeviceLogin
        | TokenPurpose::AdminAccess
        | TokenPurpose::RememberedDevice => false,
    }
}
