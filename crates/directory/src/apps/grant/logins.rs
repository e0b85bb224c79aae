//! Revocation and expiry of sessions and grants, and the resulting back-channel logouts.
//!
//! A *session* is a user's login in a browser, and a *grant* is their login to an app from such a
//! session. Both are stored as tokens of the account, and together they are its *logins*. Each is
//! valid only in the *epoch* in which it began. A new epoch starts when an admin replaces the keys
//! of single sign-on.
//!
//! An app keeps a session of its own, which outlasts its grant. So a grant that has *ended* (it is
//! in a final state) stays stored as a record that the app must be notified, until another grant
//! serves that purpose. Removing a session sends a back-channel logout to each app that has a grant
//! from it, in any state.
//!
//! An idle session stays stored until its lifetime expires. It gives no access, but the user may be
//! working in an app that never contacts the server, and a back-channel logout would sign them out
//! there.

use std::collections::{BTreeMap, BTreeSet};

use super::{GrantState, InvalidGrant, OauthAppGrant, check_grant};
use crate::{
    apps::{
        access::{self, Applicant, Target},
        sso::{backchannel_logouts, takes_backchannel_logouts},
    },
    authentication::token::{AccountToken, TokenId, TokenPurpose},
    engine::{
        deadline::session_deadline,
        event::StateChangeEvent,
        execute::{OperationExecution, RuleResult},
        level::FeatureLevel,
        view::StateView,
    },
    groups::members::DirectoryLimit,
    model::{Revision, Time, id::ObjectId},
};

impl<V: StateView> OperationExecution<'_, V> {
    /// Ends the sessions and grants of an account that became invalid without a command for that
    /// account.
    pub(crate) fn end_stale_logins(self, account: &ObjectId) -> RuleResult<V> {
        let events = stale_login_events(self.view, self.stamp.time, account)?;
        Ok(self.without_record(events))
    }
}

/// Whether [`Operation::EndStaleLogins`](crate::Operation::EndStaleLogins) would change anything
/// for this account.
pub fn has_stale_logins<V: StateView>(
    view: &V,
    now: Time,
    account: &ObjectId,
) -> Result<bool, V::Error> {
    Ok(!stale_login_events(view, now, account)?.is_empty())
}

fn stale_login_events<V: StateView>(
    view: &V,
    now: Time,
    account: &ObjectId,
) -> Result<Vec<StateChangeEvent>, V::Error> {
    let tokens = view.tokens_of(account)?;
    let mut events = Vec::new();
    // Handle the tokens whose identity provider is disabled or deleted. Sessions and grants among
    // them are revoked below, so that their apps are notified. Others are just removed.
    let mut orphans = BTreeSet::new();
    for token in &tokens {
        if !token.has_lost_provider(view, now)? {
            continue;
        }
        if token.purpose.is_login() {
            orphans.insert(token.id);
        } else {
            events.push(token.removal());
        }
    }
    events.extend(Logins::new(view, now, *account, tokens).end_stale(&orphans)?);
    Ok(events)
}

/// The sessions and grants of one account, while a command changes them.
pub(crate) struct Logins<'a, V> {
    view: &'a V,
    now: Time,
    account: ObjectId,
    /// The sessions and grants as they are stored.
    before: BTreeMap<TokenId, AccountToken>,
    /// The working copy. [`into_events`](Self::into_events) stores how it differs from `before`.
    tokens: BTreeMap<TokenId, AccountToken>,
    /// Removed sessions and grants whose apps get a back-channel logout.
    to_notify: Vec<AccountToken>,
    /// Whether [`for_new`](Self::for_new) has left the grants of some apps unread. Then no session
    /// may be removed, because the unread grants would not end with it.
    is_partial: bool,
}

impl<'a, V: StateView> Logins<'a, V> {
    pub(crate) fn for_account(
        view: &'a V,
        now: Time,
        account: &ObjectId,
    ) -> Result<Self, V::Error> {
        Ok(Self::new(view, now, *account, view.tokens_of(account)?))
    }

    /// Prepares to [`add`](Self::add) `new`. The caller has read the account's `sessions`.
    ///
    /// Usually this reads only the grants of the app for which `new` is a grant, if it is one. It
    /// reads all grants if they may be affected: if a session will be removed, or if `new`
    /// *continues* a session, that is, replaces the one with the same id.
    pub(crate) fn for_new(
        view: &'a V,
        now: Time,
        new: &AccountToken,
        sessions: Vec<AccountToken>,
    ) -> Result<Self, V::Error> {
        let evicts_session = new.grant.is_none() && sessions.len() >= DirectoryLimit::Tokens.max();
        let is_continued_or_finished =
            |session: &AccountToken| session.id == new.id || session.is_finished(new.epoch, now);
        if view.level()? < FeatureLevel::BOUNDED_WORK
            || evicts_session
            || sessions.iter().any(is_continued_or_finished)
        {
            return Self::for_account(view, now, &new.account);
        }
        let mut tokens = sessions;
        if let Some(app) = new.app() {
            tokens.extend(view.tokens_at(&new.account, Some(app))?);
        }
        Ok(Self {
            is_partial: true,
            ..Self::new(view, now, new.account, tokens)
        })
    }

    fn new(view: &'a V, now: Time, account: ObjectId, tokens: Vec<AccountToken>) -> Self {
        let tokens = tokens.into_iter().filter(|token| token.purpose.is_login());
        let tokens: BTreeMap<_, _> = tokens.map(|token| (token.id, token)).collect();
        Self {
            view,
            now,
            account,
            before: tokens.clone(),
            tokens,
            to_notify: Vec::new(),
            is_partial: false,
        }
    }

    /// Adds a session or a grant. At the limit, it replaces the least recently used of its kind:
    /// rejecting it would let forgotten browsers lock the user out.
    pub(crate) fn add(&mut self, new: AccountToken) {
        self.expire(new.epoch);
        // Sessions count towards one limit. Grants count separately for each app, and separately
        // with and without offline access.
        let limit_key = |token: &AccountToken| {
            token
                .grant
                .as_ref()
                .map(|grant| (grant.app, grant.outlives_session()))
        };
        let shares_limit = |token: &&AccountToken| {
            token.id != new.id && limit_key(token) == limit_key(&new) && !token.is_ended_grant()
        };
        let same_kind: Vec<_> = self.tokens.values().filter(shares_limit).collect();
        if same_kind.len() >= DirectoryLimit::Tokens.max()
            && let Some(oldest) = same_kind.iter().min_by_key(|token| token.last_use())
        {
            let id = oldest.id;
            match new.grant {
                Some(_) => self.end_grant(&id, GrantState::Evicted),
                None => self.end_session(&id, GrantState::Evicted),
            }
        }
        self.tokens.insert(new.id, new);
    }

    /// Ends the sessions and grants that have expired or belong to an earlier epoch.
    pub(crate) fn expire(&mut self, epoch: Revision) {
        if !self.is_partial {
            self.end_finished_sessions(epoch);
        }
        let has_expired = |token: &AccountToken| token.is_expired(self.now) || token.epoch != epoch;
        let has_lost_session = |grant: &OauthAppGrant| {
            !grant.outlives_session() && self.tokens.get(&grant.session).is_none_or(has_expired)
        };
        let is_expired_grant = |token: &AccountToken| {
            let grant = token.grant.as_ref();
            grant.is_some_and(|grant| has_expired(token) || has_lost_session(grant))
        };
        for id in self.ids(is_expired_grant) {
            self.end_grant(&id, GrantState::Expired);
        }
    }

    /// Revokes a session or a grant. A grant whose app accepts back-channel logouts is removed, and
    /// the app is notified. Any other grant only becomes `Revoked`.
    pub(crate) fn revoke(&mut self, id: &TokenId) -> Result<(), V::Error> {
        let Some(token) = self.tokens.get(id) else {
            return Ok(());
        };
        match token.grant.as_ref().map(|grant| grant.app) {
            None => self.end_session(id, GrantState::Revoked),
            Some(app) if takes_backchannel_logouts(self.view, &app)? => {
                self.to_notify.extend(self.tokens.remove(id));
            }
            Some(_) => self.end_grant(id, GrantState::Revoked),
        }
        Ok(())
    }

    /// Ends a grant without notifying its app. Does nothing for a session.
    pub(super) fn end_grant(&mut self, id: &TokenId, state: GrantState) {
        if let Some(token) = self.tokens.get_mut(id)
            && let Some(grant) = &mut token.grant
        {
            grant.enter(state, self.now);
        }
    }

    /// Removes a session and notifies its apps. The grants that do not outlive it enter `state`.
    fn end_session(&mut self, id: &TokenId, state: GrantState) {
        self.to_notify.extend(self.tokens.remove(id));
        for token in self.tokens.values_mut() {
            if let Some(grant) = &mut token.grant
                && grant.session == *id
                && !grant.outlives_session()
            {
                grant.enter(state, self.now);
            }
        }
    }

    /// Removes the sessions whose lifetime or epoch is over, and the idle ones without grants.
    fn end_finished_sessions(&mut self, epoch: Revision) {
        let with_grants: BTreeSet<_> = self.grants().map(|(_, grant)| grant.session).collect();
        // Unlike `is_finished`, `is_expired` also covers the idle timeout.
        let is_removable = |token: &AccountToken| {
            token.is_finished(epoch, self.now)
                || (token.is_expired(self.now) && !with_grants.contains(&token.id))
        };
        for id in self.ids(|token| token.purpose == TokenPurpose::Session && is_removable(token)) {
            self.end_session(&id, GrantState::Expired);
        }
    }

    /// Ends the sessions and grants that expiry, new keys or a directory change have invalidated.
    /// `orphans` are those that have lost their identity provider.
    fn end_stale(mut self, orphans: &BTreeSet<TokenId>) -> Result<Vec<StateChangeEvent>, V::Error> {
        if self.tokens.is_empty() {
            return Ok(Vec::new());
        }
        let epoch = self.view.login_epoch()?;
        let account = self.view.object(&self.account)?;
        // An account that cannot log in loses all its sessions and grants.
        let lost = match account.filter(|account| account.may_log_in(self.now)) {
            Some(account) => {
                self.grants_without_access(&Applicant::read(self.view, account, self.now)?)?
            }
            None => self.tokens.keys().copied().collect(),
        };
        let is_revoked = |token: &AccountToken| {
            token.epoch != epoch || lost.contains(&token.id) || orphans.contains(&token.id)
        };
        for id in self.ids(is_revoked) {
            self.revoke(&id)?;
        }
        self.end_finished_sessions(epoch);
        self.into_events()
    }

    /// Returns the grants whose user has lost access, for the caller to revoke and notify.
    ///
    /// The exception is a denied grant whose app has a valid grant in the same session, because a
    /// back-channel logout would end both. It is revoked here, silently, and is not returned.
    fn grants_without_access(&mut self, user: &Applicant) -> Result<BTreeSet<TokenId>, V::Error> {
        let mut lost = BTreeSet::new();
        if self.view.level()? < FeatureLevel::STATED_ACCESS {
            for (token, grant) in self.grants() {
                if self.is_out_of_scope(user, &grant.app)? {
                    lost.insert(token.id);
                }
            }
            return Ok(lost);
        }
        let mut with_valid_grant = BTreeSet::new();
        let mut denied = Vec::new();
        for (token, grant) in self.grants() {
            // A back-channel logout addresses one app in one session.
            let app_session = (grant.app, grant.session);
            match check_grant(self.view, user, token, self.now)? {
                Ok(_) => {
                    with_valid_grant.insert(app_session);
                }
                Err(InvalidGrant::Refused(_)) => denied.push((token.id, app_session)),
                Err(invalid) if invalid.is_loss() => {
                    lost.insert(token.id);
                }
                // The grant has only ended or timed out, so the app's own session may continue.
                Err(_) => {}
            }
        }
        for (id, app_session) in denied {
            if with_valid_grant.contains(&app_session) {
                self.end_grant(&id, GrantState::Revoked);
            } else {
                lost.insert(id);
            }
        }
        Ok(lost)
    }

    /// Whether the user would not be provisioned to the app. This is the only loss of access for
    /// which a grant is revoked below `STATED_ACCESS`.
    fn is_out_of_scope(&self, user: &Applicant, app: &ObjectId) -> Result<bool, V::Error> {
        if let Some(app) = self.view.object(app)? {
            let target = Target::Provisioning(&app);
            return Ok(access::decide(self.view, user, target, self.now)?.is_err());
        }
        // The app no longer exists, so decide by the groups that still list it; if there are none,
        // it counts as open to all. A *stranger*, an account that an unauthenticated client may
        // control, is out of scope in any case.
        let groups = access::assigned_groups(self.view, app)?;
        Ok(user.is_stranger
            || (!groups.is_empty() && user.memberships_in(&groups).next().is_none()))
    }

    /// The back-channel logouts, and the events that store the changes.
    pub(crate) fn into_events(mut self) -> Result<Vec<StateChangeEvent>, V::Error> {
        self.remove_redundant_grants();
        let mut events = backchannel_logouts(self.view, self.now, &self.account, &self.to_notify)?;
        if self.view.level()? >= FeatureLevel::BOUNDED_WORK {
            // Update the stored deadlines of the sessions to match the working copy.
            let [before, after] = [&self.before, &self.tokens].map(|tokens| {
                tokens
                    .values()
                    .filter_map(session_deadline)
                    .collect::<BTreeSet<_>>()
            });
            let removed = before.difference(&after).copied();
            events.extend(removed.map(StateChangeEvent::DeadlineRemoved));
            let added = after.difference(&before).copied();
            events.extend(added.map(StateChangeEvent::DeadlineStored));
        }
        // Store the new and changed tokens. Those that are then left in `before` were removed.
        for (id, token) in self.tokens {
            if self.before.remove(&id).as_ref() != Some(&token) {
                events.push(token.into_event());
            }
        }
        let removed = self.before.into_keys();
        events.extend(removed.map(|id| StateChangeEvent::TokenRemoved { id }));
        Ok(events)
    }

    /// Removes the ended grants that no back-channel logout needs. An ended grant stays if:
    ///
    /// - no better grant represents its app in its session, and that session is stored, so that
    ///   the end of the session notifies the app; or
    /// - no better grant represents its app at all, and it has not expired, so that disabling the
    ///   account still notifies the app.
    fn remove_redundant_grants(&mut self) {
        let mut grants: Vec<_> = self.grants().collect();
        let has_session = |grant: &OauthAppGrant| self.tokens.contains_key(&grant.session);
        // Rank the grants: active ones are best, then those whose session exists, then the most
        // recently used. The loop visits the best first, so each app, and each pair of app and
        // session, is represented by its best grant.
        grants.sort_by_key(|(token, grant)| {
            (
                !grant.state.is_final(),
                has_session(grant),
                token.last_use(),
            )
        });
        let mut apps = BTreeSet::new();
        let mut app_sessions = BTreeSet::new();
        let mut redundant = Vec::new();
        for (token, grant) in grants.into_iter().rev() {
            let is_best_of_app = apps.insert(grant.app);
            let is_best_of_session = app_sessions.insert((grant.app, grant.session));
            let represents_app = is_best_of_app && !token.is_expired(self.now);
            let represents_session = is_best_of_session && has_session(grant);
            if grant.state.is_final() && !represents_app && !represents_session {
                redundant.push(token.id);
            }
        }
        for id in redundant {
            self.tokens.remove(&id);
        }
    }

    fn grants(&self) -> impl Iterator<Item = (&AccountToken, &OauthAppGrant)> {
        let tokens = self.tokens.values();
        tokens.filter_map(|token| Some((token, token.grant.as_ref()?)))
    }

    fn ids(&self, is_selected: impl Fn(&AccountToken) -> bool) -> Vec<TokenId> {
        let selected = self.tokens.values().filter(|token| is_selected(token));
        selected.map(|token| token.id).collect()
    }
}
