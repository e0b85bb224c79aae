//! Retention of the outcomes of requests with an idempotency key.
//!
//! A key does not tell its age, so it counts as new once its outcome is removed. Outcomes are
//! therefore removed only to make room for later keys of the same queue, the oldest first.
//!
//! Only accepted requests are remembered. A rejected one has changed nothing, and scripts repeat it
//! with the same key after fixing the cause.

use crate::{
    ChangeAuthor, Command, RequestId, Retention, Revision, Role, StateChangeEvent, StateView,
    roles_of,
};

/// A list of remembered keys, in the order of their revisions. There are two, so that ordinary
/// users cannot push out the keys of admins and make their retries apply twice.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum KeyQueue {
    /// Keys of admin certificates, and of accounts with a role that can change other accounts.
    Privileged,
    /// Keys of all other clients.
    Ordinary,
}

/// Position of a remembered key in its queue.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct QueuedKey {
    /// The queue that has the key.
    pub queue: KeyQueue,
    /// Revision of the command that had the key.
    pub revision: Revision,
    /// Id under which the outcome is stored.
    pub request: RequestId,
}

/// Queues the key of an accepted command. If the queue is full, forgets its oldest key.
pub(crate) fn remember_key<V: StateView>(
    retention: &Retention,
    view: &V,
    revision: Revision,
    command: &Command,
    events: &mut Vec<StateChangeEvent>,
) -> Result<(), V::Error> {
    let queue = queue_for(view, &command.principal.actor())?;
    if view.key_count(queue)? > retention.later_keys_max
        && let Some(oldest) = view.oldest_key(queue)?
    {
        let request = oldest.request;
        events.push(StateChangeEvent::OutcomeForgotten { request });
        events.push(StateChangeEvent::KeyDequeued(oldest));
    }
    events.push(StateChangeEvent::KeyQueued(QueuedKey {
        queue,
        revision,
        request: command.outcome_id(),
    }));
    Ok(())
}

fn queue_for<V: StateView>(view: &V, client: &ChangeAuthor) -> Result<KeyQueue, V::Error> {
    let is_privileged = match client {
        ChangeAuthor::Unauthenticated => false,
        ChangeAuthor::Admin(_) => true,
        ChangeAuthor::Account(id) => roles_of(view, id)?
            .iter()
            .any(|role| matches!(role, Role::HelpDesk | Role::UserManager | Role::Operator)),
    };
    Ok(if is_privileged {
        KeyQueue::Privileged
    } else {
        KeyQueue::Ordinary
    })
}
