//! Classifies commands by their effect on a server that holds a read lease and has not applied them
//! yet.
//!
//! **Invariant:** a server that has not applied an [`Impact::Login`] accepts nothing that it would
//! deny after applying it. Each operation and event that is not listed here is an
//! [`Impact::Change`].
//!
//! A server with a read lease answers reads without asking the leader, so a change is acknowledged
//! only once the lease holders know of it. A login can skip that wait, because it revokes nothing.

use crate::{
    AccountToken, Command, Decision, Operation, StateChangeEvent, StateView, Time, TokenPurpose,
};

/// The effect of a command on the answers of other servers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Impact {
    /// The command only yields an answer: it was rejected, or is a retry. That answer may depend on
    /// an earlier change.
    Answer,
    /// The command begins or uses a login, or records the leader's progress, and revokes nothing.
    Login,
    /// Any other command.
    Change,
}

impl Impact {
    /// Classifies a command. `view` does not have its events yet.
    pub fn classify<V: StateView>(
        view: &V,
        command: &Command,
        decision: &Decision,
    ) -> Result<Self, V::Error> {
        let is_executed = decision.is_first_success();
        if is_executed && !may_be_login(&command.operation) {
            return Ok(Self::Change);
        }
        for event in &decision.events {
            if !revokes_nothing(view, command.time, event)? {
                return Ok(Self::Change);
            }
        }
        Ok(if is_executed {
            Self::Login
        } else {
            Self::Answer
        })
    }
}

/// Whether an operation can be an [`Impact::Login`], which includes the records of the leader's
/// progress. Its events decide whether it is one.
fn may_be_login(operation: &Operation) -> bool {
    matches!(
        operation,
        Operation::CreateToken { .. }
            | Operation::LogIn(_)
            | Operation::Provider(_)
            | Operation::UseAssertion(_)
            | Operation::NoteTokenUse { .. }
            | Operation::NoteLogin { .. }
            | Operation::NoteSweep(_)
            | Operation::Events(_)
            | Operation::Notify(_)
            | Operation::ForgetBackchannelLogouts(_)
            | Operation::ReportDeliveries(_)
    )
}

#[allow(
    clippy::wildcard_enum_match_arm,
    reason = "waiting for the holders is always safe"
)]
/// Whether an event takes no access away, so that a server which has not applied it accepts nothing
/// that it should deny.
fn revokes_nothing<V: StateView>(
    view: &V,
    now: Time,
    event: &StateChangeEvent,
) -> Result<bool, V::Error> {
    Ok(match event {
        StateChangeEvent::TokenStored(token) => match view.token(&token.id)? {
            // The token is new.
            None => token.purpose.is_login() || token.purpose == TokenPurpose::RememberedDevice,
            Some(before) => {
                is_unusable(view, now, &before)? || differs_only_in_usage(before, token)
            }
        },
        StateChangeEvent::TokenRemoved { id } => view
            .token(id)?
            .map_or(Ok(true), |before| is_unusable(view, now, &before))?,
        // Only the state machine accepts an assertion, so no other server needs to know that it is
        // used.
        StateChangeEvent::AssertionStored(_)
        | StateChangeEvent::AssertionRemoved { .. }
        | StateChangeEvent::LastLoginStored { .. }
        | StateChangeEvent::ChecklistSet { .. }
        | StateChangeEvent::DeadlineStored(_)
        | StateChangeEvent::DeadlineRemoved(_)
        | StateChangeEvent::BackchannelLogoutStored(_)
        | StateChangeEvent::BackchannelLogoutRemoved { .. }
        | StateChangeEvent::SweepCursorStored(_)
        | StateChangeEvent::NotificationsStored(_)
        | StateChangeEvent::TargetStored(_)
        | StateChangeEvent::CopySet { .. }
        | StateChangeEvent::ChangeForgotten { .. }
        | StateChangeEvent::OutcomeRecorded { .. }
        | StateChangeEvent::OutcomeForgotten { .. }
        | StateChangeEvent::KeyQueued(_)
        | StateChangeEvent::KeyDequeued(_)
        | StateChangeEvent::TimedRequestsFloorRaised { .. }
        | StateChangeEvent::ClockSet { .. } => true,
        _ => false,
    })
}

/// Whether a token no longer grants any access. A login removes such tokens.
fn is_unusable<V: StateView>(view: &V, now: Time, token: &AccountToken) -> Result<bool, V::Error> {
    if token.has_ended(view, now)? || token.is_ended_grant() {
        return Ok(true);
    }
    // A grant that does not outlive its session is also unusable once that session is over.
    let Some(grant) = token
        .grant
        .as_ref()
        .filter(|grant| !grant.outlives_session())
    else {
        return Ok(false);
    };
    Ok(view
        .token(&grant.session)?
        .is_none_or(|session| session.is_expired(now)))
}

/// Whether the tokens differ only in the time of last use and the replay protection counters.
fn differs_only_in_usage(mut before: AccountToken, after: &AccountToken) -> bool {
    before.used_at = after.used_at;
    if let (Some(before), Some(after)) = (&mut before.credential, &after.credential) {
        before.next_step = after.next_step;
        before.sign_count = after.sign_count;
    }
    // Setting `used_at` of a pending device login denies that login, so it is more than a use.
    before == *after && after.purpose != TokenPurpose::DeviceLogin
}
