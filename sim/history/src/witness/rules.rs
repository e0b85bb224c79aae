//! Independent checks of the events that a directory command produces: unique values, group
//! memberships and outcomes.

use quorid_directory::{
    AccountToken, DirectoryObject, GroupMembership, LOGIN_NAME, OauthAppGrant, ObjectId,
    ObjectView as _, Operation, RequestId, SecondFactorKind, StateChangeEvent, TokenId,
    UniqueValueKey,
};

use super::{
    groups::has,
    replay::{DirectoryModelFromCommittedLog, as_of},
};

/// Event of a directory command that could break a rule for ids, unique values, group memberships
/// or request outcomes.
enum EventForInvariantCheck<'e> {
    /// New content of an account or group. `None` if it was deleted.
    Object(ObjectId, Option<&'e DirectoryObject>),
    /// New owner of a unique value, such as a username. `None` if the value is free.
    Unique(&'e UniqueValueKey, Option<ObjectId>),
    /// A change of a group's members. True if the member was added, false if it was removed.
    Member(&'e GroupMembership, bool),
    /// An app gets or renews an OAuth grant for the data of a user.
    AppLogin(&'e AccountToken, &'e OauthAppGrant),
    /// The directory recorded the outcome of a request, so that a retry gets the same answer.
    Outcome(&'e RequestId),
}

impl<'e> EventForInvariantCheck<'e> {
    fn from_event(event: &'e StateChangeEvent) -> Option<Self> {
        Some(match event {
            StateChangeEvent::ObjectStored(object) => Self::Object(object.id, Some(object)),
            StateChangeEvent::ObjectRemoved { id } => Self::Object(*id, None),
            StateChangeEvent::UniqueValueAssigned { key, holder } => {
                Self::Unique(key, Some(*holder))
            }
            StateChangeEvent::UniqueValueFreed { key } => Self::Unique(key, None),
            StateChangeEvent::MemberAdded(membership) => Self::Member(membership, true),
            StateChangeEvent::MemberRemoved(membership) => Self::Member(membership, false),
            StateChangeEvent::OutcomeRecorded {
                request,
                outcome: _,
            } => Self::Outcome(request),
            StateChangeEvent::TokenStored(token) => Self::AppLogin(token, token.grant.as_ref()?),
            StateChangeEvent::VerifierStored { .. }
            | StateChangeEvent::VerifierRemoved { .. }
            | StateChangeEvent::TokenRemoved { .. }
            | StateChangeEvent::InvitationStored(_)
            | StateChangeEvent::InvitationRemoved { .. }
            | StateChangeEvent::SsoConfigured(_)
            | StateChangeEvent::CertificatesStored(_)
            | StateChangeEvent::NotificationsStored(_)
            | StateChangeEvent::SourceSet { .. }
            | StateChangeEvent::LoginEpochBegun(_)
            | StateChangeEvent::SweepCursorStored(_)
            | StateChangeEvent::BackchannelLogoutStored(_)
            | StateChangeEvent::BackchannelLogoutRemoved { .. }
            | StateChangeEvent::AssertionStored(_)
            | StateChangeEvent::AssertionRemoved { .. }
            | StateChangeEvent::LastLoginStored { .. }
            | StateChangeEvent::LastLoginRemoved { .. }
            | StateChangeEvent::TombstoneStored(_)
            | StateChangeEvent::TombstoneRemoved { .. }
            | StateChangeEvent::FormerMembershipStored { .. }
            | StateChangeEvent::FormerMembershipRemoved { .. }
            | StateChangeEvent::MembershipsSuspended { .. }
            | StateChangeEvent::SuspensionEnded { .. }
            | StateChangeEvent::StagedChangeStored(_)
            | StateChangeEvent::StagedChangeRemoved { .. }
            | StateChangeEvent::StagedMemberStored { .. }
            | StateChangeEvent::StagedMemberRemoved { .. }
            | StateChangeEvent::NameReserved { .. }
            | StateChangeEvent::ReservationEnded { .. }
            | StateChangeEvent::ChangeRedacted { .. }
            | StateChangeEvent::RedactionDeferred { .. }
            | StateChangeEvent::RedactionEnded { .. }
            | StateChangeEvent::NumberCounterAdvanced { .. }
            | StateChangeEvent::MembershipEndSet { .. }
            | StateChangeEvent::OriginsSet { .. }
            | StateChangeEvent::DeadlineStored(_)
            | StateChangeEvent::DeadlineRemoved(_)
            | StateChangeEvent::TargetStored(_)
            | StateChangeEvent::TargetRemoved(_)
            | StateChangeEvent::CopySet { .. }
            | StateChangeEvent::MembershipRequestStored(_)
            | StateChangeEvent::MembershipRequestRemoved(_)
            | StateChangeEvent::GroupNoticeStored(_)
            | StateChangeEvent::GroupNoticeRemoved(_)
            | StateChangeEvent::ChecklistSet { .. }
            | StateChangeEvent::SettingChanged(_)
            | StateChangeEvent::Revoked(_)
            | StateChangeEvent::AttributeDefined(_)
            | StateChangeEvent::LevelRaised { .. }
            | StateChangeEvent::ChangeRecorded { .. }
            | StateChangeEvent::ChangeForgotten { .. }
            | StateChangeEvent::OutcomeForgotten { .. }
            | StateChangeEvent::KeyQueued(_)
            | StateChangeEvent::KeyDequeued(_)
            | StateChangeEvent::TimedRequestsFloorRaised { .. }
            | StateChangeEvent::ClockSet { .. } => return None,
        })
    }
}

impl DirectoryModelFromCommittedLog {
    /// Checks an event of a directory command against the rules for ids, unique values, group
    /// memberships and outcomes. Returns a description of the violation.
    pub(super) fn find_broken_rule(&self, event: &StateChangeEvent) -> Option<String> {
        match EventForInvariantCheck::from_event(event)? {
            EventForInvariantCheck::Object(id, Some(object)) => {
                if let Some(why) = self.find_reused_number(object) {
                    return Some(why);
                }
                let last = self.objects.get(&id)?.last()?;
                let gone = last.1.is_none() && !self.retention.has(&id);
                gone.then(|| format!("id {id} is reused after its object was erased"))
            }
            EventForInvariantCheck::Object(id, None) => {
                let there = as_of(self.objects.get(&id), u64::MAX).is_some();
                (!there).then(|| format!("object {id} was deleted, but did not exist"))
            }
            EventForInvariantCheck::Unique(key, Some(holder)) => {
                match as_of(self.unique.get(key), u64::MAX) {
                    Some(other) => Some(format!("{key:?} already belongs to {other}")),
                    None => self
                        .retention
                        .breaks_a_rule(self.model.schema(), key, holder),
                }
            }
            EventForInvariantCheck::Unique(key, None) => {
                let held = as_of(self.unique.get(key), u64::MAX).is_some();
                (!held).then(|| format!("{key:?} was freed, but had no owner"))
            }
            EventForInvariantCheck::Outcome(request) => {
                let known = self.recorded.contains(request);
                known.then(|| format!("request {} has an outcome already", request.uuid()))
            }
            EventForInvariantCheck::Member(membership, is_now) => {
                let was = self.memberships.contains(membership);
                let before = if was {
                    "was added, but existed already"
                } else {
                    "was removed, but did not exist"
                };
                (was == is_now).then(|| format!("{membership:?} {before}"))
            }
            EventForInvariantCheck::AppLogin(token, login) => {
                self.find_wrong_app_login(token, login)
            }
        }
    }

    /// Checks an app's OAuth grant independently of the server's rules for tokens. It relies on
    /// test clients redeeming one authorization code for each session. Returns a description of the
    /// violation.
    fn find_wrong_app_login(&self, token: &AccountToken, login: &OauthAppGrant) -> Option<String> {
        let (id, session) = (token.id, login.session);
        let is_valid = |id: &TokenId| self.model.tokens().contains_key(id);
        let person = as_of(self.objects.get(&token.account), u64::MAX);
        if person.is_none_or(|user| has(user, "disabled", Some("true"))) {
            let account = token.account;
            return Some(format!(
                "account {account} is disabled or deleted, but an app gets the login {id}"
            ));
        }
        match self.app_logins.get(&session) {
            Some(known) if *known != id => Some(format!(
                "the code of session {session} was redeemed for two logins to an app: {known} and {id}"
            )),
            Some(_) => {
                (!is_valid(&id)).then(|| format!("the login {id} to an app is back after its end"))
            }
            None => (!is_valid(&session))
                .then(|| format!("session {session} has ended, but an app gets the login {id}")),
        }
    }

    /// Records the session that a login with a one-time code begins. Returns a description of the
    /// violation if the same time step has begun a session before, even one whose cookie no browser
    /// received.
    pub(super) fn record_code_use(
        &mut self,
        operation: &Operation,
        events: &[StateChangeEvent],
    ) -> Option<String> {
        let Operation::LogIn(login) = operation else {
            return None;
        };
        let (app, step, session) = (login.proof.token, login.proof.step, login.session.id);
        let is_totp = self.model.tokens().get(&app)?.second_factor()? == SecondFactorKind::Totp;
        let begins_session = events.iter().any(
            |event| matches!(event, StateChangeEvent::TokenStored(token) if token.id == session),
        );
        if !is_totp || !begins_session {
            return None;
        }
        let earlier = self.sessions_by_code.insert((app, step), session)?;
        Some(format!(
            "time step {step} of the authenticator app {app} began two sessions: {earlier} and {session}"
        ))
    }

    /// Records an accepted client assertion. Returns a description of the violation if it was
    /// accepted before, even if no machine received that token. Test clients never give two
    /// assertions the same `jti`.
    pub(super) fn record_assertion_use(
        &mut self,
        operation: &Operation,
        events: &[StateChangeEvent],
    ) -> Option<String> {
        let Operation::UseAssertion(assertion) = operation else {
            return None;
        };
        let is_accepted = events.contains(&StateChangeEvent::AssertionStored(*assertion));
        (is_accepted && !self.used_assertions.insert(assertion.id))
            .then(|| format!("the client assertion {} is accepted again", assertion.id))
    }

    /// Checks the directory after all events of a command: an account or group owns its unique
    /// values, and a deleted one owns none and is in no group. Returns a description of the
    /// violation.
    pub(super) fn find_incomplete_change(&self, events: &[StateChangeEvent]) -> Option<String> {
        let holder = |key: &UniqueValueKey| as_of(self.unique.get(key), u64::MAX);
        events
            .iter()
            .find_map(|event| match EventForInvariantCheck::from_event(event)? {
                EventForInvariantCheck::Object(id, Some(object)) => {
                    let mut keys = object.unique_keys(self.model.schema());
                    let other = keys.find(|(key, _)| holder(key) != Some(&id));
                    other.map(|(key, _)| {
                        format!("{key:?} does not belong to {id}, which has this value")
                    })
                }
                EventForInvariantCheck::Object(id, None) => {
                    // After a deletion, the index of unique values still has a reserved username,
                    // and all values of an account or group that can be restored.
                    let all_kept = self.retention.has(&id);
                    let mut held = self.unique.keys().filter(|key| {
                        let kept =
                            key.is_never_reused(self.model.schema()) || key.attribute == LOGIN_NAME;
                        !kept && !all_kept
                    });
                    let left = held.find(|key| holder(key) == Some(&id));
                    let mut memberships = self.memberships.iter();
                    let is_suspended = |membership: &GroupMembership| {
                        let mark = StateChangeEvent::MembershipsSuspended {
                            group: membership.group,
                        };
                        membership.kind.is_account() && events.contains(&mark)
                    };
                    let joined = memberships.find(|membership| {
                        membership.member == id
                            || membership.group == id && !is_suspended(membership)
                    });
                    left.map(|key| format!("{key:?} still belongs to the deleted object {id}"))
                        .or_else(|| {
                            joined.map(|joined| {
                                format!("{joined:?} remains after its object was deleted")
                            })
                        })
                }
                EventForInvariantCheck::Unique(..)
                | EventForInvariantCheck::Member(..)
                | EventForInvariantCheck::AppLogin(..)
                | EventForInvariantCheck::Outcome(_) => None,
            })
    }
}
