//! Classification of commands by their effect on a server with a read lease that lacks them.
//!
//! **Invariant:** a server that lacks an [`Impact::Login`] accepts nothing that it would refuse
//! with it. Each operation and event that is not listed here is an [`Impact::Change`].

use crate::{
    AccountToken, Command, Decision, Operation, StateChangeEvent, StateView, Time, TokenPurpose,
};

/// The effect of a command on the answers of other servers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Impact {
    /// The command was refused, or is a retry. Its answer may rest on an earlier change.
    Answer,
    /// The command begins or uses a login, or notes the leader's progress, and ends nothing.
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
        let is_first = |event: &_| matches!(event, StateChangeEvent::OutcomeRecorded { .. });
        let is_executed = decision.outcome.result.is_ok() && decision.events.iter().any(is_first);
        if is_executed && !may_be_login(&command.operation) {
            return Ok(Self::Change);
        }
        for event in &decision.events {
            if !ends_nothing(view, command.time, event)? {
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
            | Operation::ForgetBackchannelLogouts(_)
            | Operation::ReportDeliveries(_)
    )
}

#[allow(
    clippy::wildcard_enum_match_arm,
    reason = "waiting for the holders is always safe"
)]
fn ends_nothing<V: StateView>(
    view: &V,
    now: Time,
    event: &StateChangeEvent,
) -> Result<bool, V::Error> {
    Ok(match event {
        StateChangeEvent::TokenStored(token) => match view.token(&token.id)? {
            None => token.purpose.is_login() || token.purpose == TokenPurpose::RememberedDevice,
            Some(before) => is_over(view, now, &before)? || is_only_used(before, token),
        },
        StateChangeEvent::TokenRemoved { id } => view
            .token(id)?
            .map_or(Ok(true), |before| is_over(view, now, &before))?,
        // Only the rules accept an assertion, so no other server needs to know that it is used.
        StateChangeEvent::AssertionStored(_)
        | StateChangeEvent::AssertionRemoved { .. }
        | StateChangeEvent::LastLoginStored { .. }
        | StateChangeEvent::ChecklistSet { .. }
        | StateChangeEvent::DeadlineStored(_)
        | StateChangeEvent::DeadlineRemoved(_)
        | StateChangeEvent::BackchannelLogoutStored(_)
        | StateChangeEvent::BackchannelLogoutRemoved { .. }
        | StateChangeEvent::SweepCursorStored(_)
        | StateChangeEvent::TargetStored(_)
        | StateChangeEvent::CopySet { .. }
        | StateChangeEvent::ChangeForgotten { .. }
        | StateChangeEvent::OutcomeRecorded { .. }
        | StateChangeEvent::OutcomeForgotten { .. }
        | StateChangeEvent::TimedRequestsFloorRaised { .. }
        | StateChangeEvent::ClockSet { .. } => true,
        _ => false,
    })
}

/// Whether a token opens nothing any more. A login clears such tokens away.
fn is_over<V: StateView>(view: &V, now: Time, token: &AccountToken) -> Result<bool, V::Error> {
    if token.has_ended(view, now)? || token.is_ended_grant() {
        return Ok(true);
    }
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

/// Whether only the time of the last use differs, and the counters by which the rules refuse a
/// replay.
fn is_only_used(mut before: AccountToken, after: &AccountToken) -> bool {
    before.used = after.used;
    if let (Some(before), Some(after)) = (&mut before.credential, &after.credential) {
        before.next_step = after.next_step;
        before.sign_count = after.sign_count;
    }
    // The use of a device's pending login is its refusal.
    before == *after && after.purpose != TokenPurpose::DeviceLogin
}
