//! The queue of emails about delegated groups, which the leader sends.
//!
//! A queue entry is a [`Notice`]. It only names a request or a group: the recipients and the
//! content are read from the state when the email is sent.

use quorid_directory::{
    DirectoryObject, ObjectId, ObjectView as _, Operation, StateView as _, Time,
    delegation::{Notice, RequestState, Review, Step, owners},
};
use quorid_state::ReadView;
use quorid_storage::Fault;

use super::{Offer, ShownRequest, due_members, show};
use crate::{Delegation, Recipient, ServiceError};

/// Maximum number of owners to notify, because an owning group may contain all users.
const OWNERS_MAX: usize = 50;

/// The content and the recipients of a notice.
#[derive(Debug)]
pub struct GroupEmail {
    /// Id of the group.
    pub group: ObjectId,
    /// Name of the group.
    pub group_name: String,
    /// Name of the requested access: the apps that the group gives access to, and the group.
    pub access: String,
    /// The occasion of the email.
    pub topic: Topic,
    /// The recipients. Each gets a separate email.
    pub recipients: Vec<Recipient>,
}

/// The subject of a [`GroupEmail`].
#[derive(Debug)]
pub enum Topic {
    /// Somebody asks for membership.
    Asked {
        /// The request.
        shown: ShownRequest,
        /// Length of the membership that an approval gives; `None` if it does not expire.
        duration_ms: Option<u64>,
    },
    /// The recipient's request was approved.
    Approved {
        /// Expiry of the membership.
        end: Option<Time>,
    },
    /// The recipient's request was refused.
    Refused,
    /// Memberships expire soon.
    Review {
        /// Number of these memberships.
        count: usize,
        /// The earliest expiry.
        first_end: Time,
    },
}

impl Delegation<'_> {
    /// The queued notice that follows `after`, or the first. Followers get none.
    pub fn next_group_notice(self, after: Option<&Notice>) -> Result<Option<Notice>, Fault> {
        if self.service.node.check_leader().is_err() {
            return Ok(None);
        }
        self.service.node.read()?.next_group_notice(after)
    }

    /// The email for a notice; `None` if there is nothing to send.
    pub fn group_email(self, notice: Notice) -> Result<Option<GroupEmail>, ServiceError> {
        let view = self.service.node.read()?;
        let id = match notice {
            Notice::Asked(key) | Notice::Answered(key) => key.group,
            Notice::Review(group) => group,
        };
        let Some(group) = view.object(&id)? else {
            return Ok(None);
        };
        let now = self.service.clock.now();
        let Some(topic) = topic(&view, now, notice, &group)? else {
            return Ok(None);
        };
        let mut accounts = match notice {
            Notice::Answered(key) => view.object(&key.account)?.into_iter().collect::<Vec<_>>(),
            Notice::Asked(_) | Notice::Review(_) => owners(&view, now, &group, OWNERS_MAX)?,
        };
        // An owner who has made the request is not asked to answer it.
        if let Notice::Asked(key) = notice {
            accounts.retain(|owner| owner.id != key.account);
        }
        Ok(Some(GroupEmail {
            group: id,
            group_name: group.group_name().to_owned(),
            access: Offer::title(self.offer(&id)?.as_ref(), group.group_name()),
            topic,
            recipients: accounts
                .iter()
                .map(Recipient::new)
                .filter(|recipient| !recipient.address.is_empty())
                .collect(),
        }))
    }

    /// Removes a notice from the queue. Fails unless this server is the leader.
    pub async fn finish_group_notice(self, notice: Notice) -> Result<(), ServiceError> {
        self.service
            .propose_own(Operation::Delegation(Step::Emailed(notice)))
            .await
    }
}

/// The topic of the email for a notice. `None` if the notice is obsolete, for example because the
/// request was withdrawn.
fn topic(
    view: &ReadView,
    now: Time,
    notice: Notice,
    group: &DirectoryObject,
) -> Result<Option<Topic>, Fault> {
    Ok(match notice {
        Notice::Asked(key) => match key.find(view)? {
            Some(request) if request.is_open(now) => {
                show(view, request, true)?.map(|shown| Topic::Asked {
                    shown,
                    duration_ms: Review::for_group(group).map(|review| review.period_ms),
                })
            }
            Some(_) | None => None,
        },
        Notice::Answered(key) => match key.find(view)?.map(|request| request.state) {
            Some(RequestState::Approved) => Some(Topic::Approved {
                end: view.membership_end(&key.group, &key.account)?,
            }),
            Some(RequestState::Refused) => Some(Topic::Refused),
            Some(RequestState::Open | RequestState::Withdrawn) | None => None,
        },
        Notice::Review(_) => {
            let due = due_members(view, now, group)?;
            due.first().map(|&(first_end, _)| Topic::Review {
                count: due.len(),
                first_end,
            })
        }
    })
}
