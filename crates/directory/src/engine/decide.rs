//! Executes commands, each request at most once. The outcome is stored and returned to every retry
//! of the request.
//!
//! Calls of `is_planted` switch on deliberate bugs for the simulation. In a release build they are
//! always false.

use crate::{
    accounts::account_invitation::follow_account,
    apps::access::keep_apps_closed,
    authentication::token::continues_session,
    engine::{
        command::{Command, NewId, RequestFingerprint},
        deadline::follow_validity,
        destinations::follow_destinations,
        event::{CommandOutcome, CommandReply, Effect, ObjectChangeSummary, StateChangeEvent},
        execute::{Execution, ExecutionError, OperationExecution},
        level::FeatureLevel,
        planted::{PlantedBug, has_small_steps, is_planted},
        rejection::Rejection,
        view::StateView,
    },
    groups::{
        delegation, origins::forget_origins, ruled_groups::follow_rules,
        suspended::remove_unrestorable,
    },
    history::{
        deleted::remove_expired,
        keys::remember_key,
        recorded::HistoryRecord,
        redaction::continue_redaction,
        retention::{Retention, forget_changes, forget_outcomes, forget_timed_outcomes},
    },
    model::{ChangeMetadata, Revision, Time, id::RequestEpoch, object::DirectoryObject},
    provisioning::{follow_addresses, follow_departure, follow_rename},
};

/// The result of a command: the answer for the client and the events to store.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Decision {
    /// Outcome of the command, which is the answer to the client.
    pub outcome: CommandOutcome,
    /// The object that the command changed, in its state after the change, or before its deletion.
    /// `None` if the command changed no object, or if the answer is that of an earlier execution.
    pub object: Option<DirectoryObject>,
    /// Changes of the state that the command causes. They must be stored together, in this order.
    pub events: Vec<StateChangeEvent>,
}

impl Decision {
    /// Result for a command that is not executed. Its outcome is a rejection or the stored outcome
    /// of an earlier execution.
    fn without_execution(outcome: CommandOutcome, events: Vec<StateChangeEvent>) -> Self {
        Self {
            outcome,
            object: None,
            events,
        }
    }

    /// Whether the command was executed and accepted. A retry of a successful request has a
    /// successful result too, but stores no outcome.
    pub(crate) fn is_first_success(&self) -> bool {
        let records_outcome = |event: &_| matches!(event, StateChangeEvent::OutcomeRecorded { .. });
        self.outcome.result.is_ok() && self.events.iter().any(records_outcome)
    }

    /// Converts the decision to the answer for the client, which contains no events.
    pub fn reply(self) -> CommandReply {
        CommandReply {
            outcome: self.outcome,
            object: self.object,
        }
    }
}

/// Computes the result of a command without changing the state. `revision` is the log index of the
/// command.
///
/// The result depends on the state and the command alone, not on how commands are batched.
pub fn decide<V: StateView>(
    view: &V,
    revision: Revision,
    command: &Command,
) -> Result<Decision, V::Error> {
    let mut retention = Retention::STANDARD;
    if has_small_steps() {
        // The simulation lowers these limits, so that small groups run the code for large ones.
        retention.ended_memberships_max = 0;
        retention.redacted_bytes_max = 0;
        retention.settled_members_max = 1;
    }
    decide_with(&retention, view, revision, command)
}

/// Like [`decide`], with other limits for the retention of outcomes and history, for tests and
/// simulations.
pub fn decide_with<V: StateView>(
    retention: &Retention,
    view: &V,
    revision: Revision,
    command: &Command,
) -> Result<Decision, V::Error> {
    if let Some(needed) = command.required_level()
        && needed > view.level()?
        && !is_planted(PlantedBug::FieldIgnored)
    {
        return reject_for_level(retention, view, revision, command.time, needed);
    }
    let fingerprint = command.fingerprint();
    let (now, events) = set_clock(retention, view, command.time)?;
    let to_outcome = |result| CommandOutcome {
        fingerprint,
        revision,
        result,
    };

    // A retry gets the stored outcome, and is not executed again.
    if let Some(stored) = view.outcome(&command.outcome_id())?
        && !is_planted(PlantedBug::RequestActsAgain)
    {
        let outcome = if stored.fingerprint == fingerprint {
            stored
        } else {
            to_outcome(Err(request_reused(command)))
        };
        return Ok(Decision::without_execution(outcome, events));
    }

    // The request has no stored outcome. If its id is so old that the outcome may have been
    // removed, it must be rejected, because it might otherwise be executed twice.
    let age_check = match command.request.made_at() {
        RequestEpoch::Revision(seen) => retention.check_revision(seen, revision),
        RequestEpoch::Time(time) => retention.check_time(time, view.timed_requests_floor()?, now),
        RequestEpoch::Key => Ok(()),
    };
    if let Err(rejection) = age_check {
        let outcome = to_outcome(Err(rejection));
        return Ok(Decision::without_execution(outcome, events));
    }

    if id_is_in_use(view, command)? {
        let outcome = to_outcome(Err(request_reused(command)));
        return Ok(Decision::without_execution(outcome, events));
    }

    execute_new_request(retention, view, revision, command, fingerprint, now, events)
}

/// Executes a request that has no stored outcome. `now` is the directory's clock, and `events`
/// already has the event that sets it, if any.
fn execute_new_request<V: StateView>(
    retention: &Retention,
    view: &V,
    revision: Revision,
    command: &Command,
    fingerprint: RequestFingerprint,
    now: Time,
    mut events: Vec<StateChangeEvent>,
) -> Result<Decision, V::Error> {
    let to_outcome = |result| CommandOutcome {
        fingerprint,
        revision,
        result,
    };

    let stamp = ChangeMetadata {
        time: now,
        actor: command.principal.actor(),
        client: command.client.clone(),
    };
    let execution = OperationExecution {
        view,
        revision,
        stamp,
        principal: &command.principal,
        retention,
    };
    // `follow_rules` adds the consequences for rule-based groups, and may reject the operation.
    let executed = execution
        .execute(&command.operation)
        .and_then(|executed| follow_rules(view, &command.principal, &command.operation, executed));
    let (result, object, recorded) = match executed {
        Ok(mut executed) => {
            let effect = add_events(view, now, revision, &mut executed, &mut events)?;
            let object = executed.object.map(|(_, object)| object);
            (Ok(effect), object, executed.record)
        }
        Err(ExecutionError::ReadFailed(error)) => return Err(error),
        // This rejection is not stored as the request's outcome: a retry may succeed, for example
        // with the right password or from a client that has the permission. An idempotency
        // key is free again after any rejection.
        Err(ExecutionError::Rejected(rejection))
            if rejection.may_succeed_later() || command.request.is_key() =>
        {
            let outcome = to_outcome(Err(rejection));
            return Ok(Decision::without_execution(outcome, events));
        }
        Err(ExecutionError::Rejected(rejection)) => (Err(rejection), None, None),
    };

    let outcome = to_outcome(result);

    // Each command that gets here does a bounded amount of cleanup, so that no single command has
    // to do all of it: expired tombstones and reserved names, the memberships of deleted large
    // groups, the origins of memberships, and the history of purged objects.
    remove_expired(view, now, &mut events)?;
    remove_unrestorable(view, &mut events)?;
    events.extend(forget_origins(view, &events)?);
    continue_redaction(view, &mut events)?;

    // Store the outcome and the history record, and remove old ones that need not be kept.
    events.push(StateChangeEvent::OutcomeRecorded {
        request: command.outcome_id(),
        outcome: outcome.clone(),
    });
    forget_outcomes(retention, view, revision, &mut events)?;
    match command.request.made_at() {
        RequestEpoch::Revision(_) => {}
        RequestEpoch::Time(_) => forget_timed_outcomes(retention, view, &mut events)?,
        RequestEpoch::Key => remember_key(retention, view, revision, command, &mut events)?,
    }
    let record_bytes = recorded.as_ref().map_or(0, |record| record.bytes());
    events.extend(recorded.map(|record| StateChangeEvent::ChangeRecorded { revision, record }));
    forget_changes(retention, view, now, record_bytes, &mut events)?;
    Ok(Decision {
        outcome,
        object,
        events,
    })
}

/// Moves the events of an accepted operation to `events`, and adds those that keep dependent state
/// consistent with it: access to apps, invitations, deadlines, membership requests and
/// provisioning. Returns the effect that the client is told.
fn add_events<V: StateView>(
    view: &V,
    now: Time,
    revision: Revision,
    executed: &mut Execution,
    events: &mut Vec<StateChangeEvent>,
) -> Result<Effect, V::Error> {
    events.append(&mut executed.events);
    if let Some(record) = executed.record_mut() {
        events.extend(keep_apps_closed(view, revision, record)?);
    }
    let Some((change_kind, changed)) = &executed.object else {
        return Ok(Effect::Directory);
    };
    events.extend(follow_account(view, now, revision, *change_kind, changed)?);
    if let Some(record) = executed.record.as_deref().and_then(HistoryRecord::object)
        && view.level()? >= FeatureLevel::DEADLINES
    {
        events.extend(follow_validity(record, changed));
        events.extend(delegation::follow(view, record, changed)?);
        events.extend(follow_addresses(view, revision, record, changed)?);
        events.extend(follow_departure(view, revision, record, changed, events)?);
        events.extend(follow_rename(view, record, events)?);
        follow_destinations(view, revision, record, events)?;
    }
    let summary = ObjectChangeSummary::new(*change_kind, changed);
    Ok(Effect::Object(summary))
}

/// Rejects a command whose feature level is above that of the directory. This needs only the
/// command's time, so a server that cannot decode the rest of the command computes the same result.
pub fn reject_above_level<V: StateView>(
    view: &V,
    revision: Revision,
    time: Time,
    needed: FeatureLevel,
) -> Result<Decision, V::Error> {
    reject_for_level(&Retention::STANDARD, view, revision, time, needed)
}

fn reject_for_level<V: StateView>(
    retention: &Retention,
    view: &V,
    revision: Revision,
    time: Time,
    needed: FeatureLevel,
) -> Result<Decision, V::Error> {
    let (_, events) = set_clock(retention, view, time)?;
    let current = view.level()?;
    let outcome = CommandOutcome {
        // A dummy fingerprint is enough: this rejection is not stored, so no retry is compared with
        // it.
        fingerprint: RequestFingerprint::from_bytes([0; 16]),
        revision,
        result: Err(Rejection::FeatureLevel { needed, current }),
    };
    Ok(Decision::without_execution(outcome, events))
}

/// The directory's clock after a command with the given time, and the event that stores the clock
/// if it changes.
///
/// The system clocks of two leaders may differ a little. Then the directory's clock stops until the
/// new leader's clock has caught up, so that times of changes never decrease. A directory clock
/// that is far ahead is set back.
fn set_clock<V: StateView>(
    retention: &Retention,
    view: &V,
    time: Time,
) -> Result<(Time, Vec<StateChangeEvent>), V::Error> {
    let clock = view.clock()?;
    let behind_ms = clock.0.saturating_sub(time.0);
    let now = if behind_ms > retention.behind_max_ms {
        time
    } else {
        clock.max(time)
    };
    let event = (now != clock).then_some(StateChangeEvent::ClockSet { now });
    Ok((now, event.into_iter().collect()))
}

fn request_reused(command: &Command) -> Rejection {
    Rejection::RequestReused {
        request: command.request,
    }
}

/// Whether the id of a new object or token is already in use. Ids are random, so this should never
/// happen. If it does, the command changes nothing and stores no outcome, and a new request gets
/// another id.
fn id_is_in_use<V: StateView>(view: &V, command: &Command) -> Result<bool, V::Error> {
    for new_id in command.operation.preconditions().new_ids {
        let is_taken = match new_id {
            // The memberships of a deleted large group can stay stored longer than its tombstone.
            NewId::Object(id) => {
                view.object(&id)?.is_some()
                    || view.tombstone(&id)?.is_some()
                    || view.suspended_groups()?.contains(&id)
            }
            NewId::Token(id) => view.token(&id)?.is_some(),
            NewId::Login { token, owner } => {
                let owner = owner.or(command.principal.account());
                match view.token(&token.id)? {
                    Some(stored) => !continues_session(view, owner, &stored, token)?,
                    None => false,
                }
            }
        };
        if is_taken {
            return Ok(true);
        }
    }
    Ok(false)
}
