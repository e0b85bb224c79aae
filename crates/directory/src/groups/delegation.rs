//! Delegated groups: their owners, requests for membership, and reviews.
//!
//! An *owner* is an account that may change the members of a group without having a role. The
//! group's attributes `owned_by` and `owned_by_group` name its owners. Users can ask to join a
//! group, and such a request is stored until a deadline removes it. In a group with a *review*, the
//! memberships that owners grant expire, and a recurring deadline reminds the owners to renew them.
//! Emails wait in a replicated queue, from which the leader sends them.
//!
//! **Invariant:** an owner cannot grant a role.
//! [`Action::ChangeMembers`](crate::Action::ChangeMembers) is never granted to owners, so an
//! operation is denied to them unless it calls `change_as_owner`. That function rejects changes of
//! *privileged* groups: those whose members have a role or can get one. `tests/rules/promotion.rs`
//! checks that only admins give roles.

mod owners;
mod requests;
mod review;

use strum::IntoStaticStr;

pub use self::owners::{Authority, authority, is_owner, owned_groups, owners};
pub(crate) use self::owners::{Term, check_cycle};
pub(crate) use self::requests::expire;
pub use self::requests::{
    Request, RequestKey, RequestState, may_request, offered_apps, requestable_groups,
    takes_requests,
};
pub use self::review::Review;
pub(crate) use self::review::remind;
use crate::{
    engine::{
        command::ObjectSelector,
        event::StateChangeEvent,
        execute::{ExecutionError, OperationExecution, RuleResult, reject},
        rejection::Rejection,
        view::StateView,
    },
    history::change_record::ChangeRecord,
    model::{id::ObjectId, object::DirectoryObject},
};

/// An operation on requests for membership.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Step {
    /// Asks to add the client to a group.
    Ask {
        /// A group with `takes_requests`.
        group: ObjectSelector,
        /// One line for the owners, and after an approval for the history.
        reason: String,
    },
    /// Withdraws the client's open request for this group.
    Withdraw(ObjectSelector),
    /// Approves or denies an open request.
    Answer {
        /// The requested group.
        group: ObjectSelector,
        /// The user who has asked.
        account: ObjectSelector,
        /// Whether the user becomes a member.
        approves: bool,
    },
    /// Removes a notice from the queue. Only servers propose this step.
    Emailed(Notice),
}

/// An entry of the queue of emails. Recipients and text are derived from the state when it is sent.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Notice {
    /// Notifies the owners of a request.
    Asked(RequestKey),
    /// Notifies a user of the decision on their request.
    Answered(RequestKey),
    /// Notifies the owners of this group of memberships that expire soon, if there are any.
    Review(ObjectId),
}

/// Reason why a request for membership, a decision or an owner's change is rejected.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error, IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum Refusal {
    /// The client would admit or renew itself.
    #[error(
        "you cannot approve, add or renew your own membership; ask another owner or a user manager"
    )]
    OwnMembership,
    /// An owner would change a privileged group.
    #[error("this group is privileged, so only admins can change its members")]
    Privileged,
    /// An owner tried to add or remove a group that is not already a direct member.
    #[error("owners can add accounts, but not groups; ask a user manager")]
    OtherGroup,
    /// An owner tried to grant a membership that lasts longer than the group's review period.
    #[error("the membership would outlast the group's review period; choose a shorter duration")]
    BeyondReview,
    /// The group does not exist or takes no requests, or the account cannot ask.
    #[error("there is no such group, or it does not accept requests from this account")]
    NotRequestable,
    /// The reason of a request is empty or too long.
    #[error("a request needs a reason: one line of up to 256 bytes")]
    ReasonNeeded,
    /// The user is a direct member.
    #[error("you are already a member of this group")]
    AlreadyMember,
    /// An earlier request for the group is pending, or was closed too recently.
    #[error(
        "you have already requested to join this group; wait for a decision, or try again one day after the request \
         was denied or withdrawn"
    )]
    AlreadyAsked,
    /// The user or the group has reached the limit of requests.
    #[error(
        "there are too many requests from you or for this group; try again once some have been \
         approved or denied, or try again tomorrow"
    )]
    TooManyRequests,
    /// No request is open.
    #[error(
        "there is no such pending request; it may have been approved, denied or withdrawn, or it may have expired"
    )]
    NoRequest,
}

impl<V: StateView> OperationExecution<'_, V> {
    pub(crate) fn delegation_step(self, step: &Step) -> RuleResult<V> {
        match step {
            Step::Ask { group, reason } => self.ask_for_membership(group, reason),
            Step::Withdraw(group) => self.withdraw_request(group),
            Step::Answer {
                group,
                account,
                approves,
            } => self.answer_request(group, account, *approves),
            Step::Emailed(notice) => {
                Ok(self.without_record(vec![StateChangeEvent::GroupNoticeRemoved(*notice)]))
            }
        }
    }
}

/// The events that keep requests and reminders consistent with a change of an object.
pub(crate) fn follow<V: StateView>(
    view: &V,
    record: &ChangeRecord,
    object: &DirectoryObject,
) -> Result<Vec<StateChangeEvent>, V::Error> {
    let mut events = requests::follow(view, record, object)?;
    events.extend(review::follow(record, object));
    Ok(events)
}

fn refuse<T, E>(refusal: Refusal) -> Result<T, ExecutionError<E>> {
    reject(Rejection::Delegation(refusal))
}
