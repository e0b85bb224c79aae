//! Receipts: which receivers have confirmed the present state of an account.
//!
//! A receipt follows from the replicated state alone, so a client that waits for one can go on at any server.

use std::time::Duration;

use quorid_directory::{
    Action, DirectoryHistoryReader as _, DirectoryObject, ObjectKind, ObjectSelector, Revision,
    delivery::{Protocol, ReceiverId},
};
use quorid_storage::Fault;
use tokio::time::{Instant, sleep};

use super::{Deliveries, ReceiverView, State};
use crate::{AtRevision, Caller, ServiceError};

/// Longest time for which one request waits.
const WAIT_MAX: Duration = Duration::from_secs(2);
/// Shortest time between two readings. Each makes a busy server commit its batch.
const PAUSE: Duration = Duration::from_millis(1);

/// The answers of all receivers that an account concerns.
#[derive(Debug)]
pub struct Receipt {
    /// Revision of the last change of the account or of its memberships.
    pub revision: Revision,
    /// An answer for each receiver, in the order of the apps' names.
    pub confirmations: Vec<Confirmation>,
}

/// The answer of one receiver.
#[derive(Debug)]
pub struct Confirmation {
    /// App and protocol.
    pub id: ReceiverId,
    /// Login name of the app.
    pub app: String,
    /// Reason why it has not confirmed; `None` if it has.
    pub obstacle: Option<String>,
    /// Whether it may still confirm without an operator's help.
    pub is_pending: bool,
}

impl Deliveries<'_> {
    /// Returns the receipt of an account, which may be deleted. Waits up to `wait` while an answer is pending.
    pub async fn receipt(
        self,
        caller: &Caller,
        account: &ObjectSelector,
        wait: Duration,
    ) -> Result<AtRevision<Receipt>, ServiceError> {
        self.service.read_barrier_if_leader_answers(caller).await?;
        self.service
            .authorize(caller, Action::ReadHistory(None), "reading receipts")
            .await?;
        let until = Instant::now() + wait.min(WAIT_MAX);
        loop {
            let receipt = self.read_receipt(account)?;
            let left = until.saturating_duration_since(Instant::now());
            if left.is_zero() || receipt.value.confirmations.iter().all(|it| !it.is_pending) {
                return Ok(receipt);
            }
            sleep(PAUSE).await;
            self.wait_beyond(receipt.revision, left).await?;
        }
    }

    fn read_receipt(self, account: &ObjectSelector) -> Result<AtRevision<Receipt>, ServiceError> {
        let view = self.service.node.read()?;
        let (revision, account) = match (view.find(account)?, view.find_deleted(account)?) {
            (Ok(account), _) => (account.version, account),
            (_, Ok(deleted)) => (deleted.revision, deleted.object),
            (Err(missing), _) => return Err(ServiceError::rejected(missing, view.revision()?)),
        };
        let of_groups = view.mentions(&account.id, None, 1)?;
        let revision = of_groups.into_iter().fold(revision, Revision::max);
        let mut confirmations = Vec::new();
        for receiver in self.views(&view)? {
            confirmations.extend(receiver.confirmation(&account, revision)?);
        }
        confirmations.sort_by(|a, b| a.app.cmp(&b.app));
        AtRevision::read_from(
            &view,
            Receipt {
                revision,
                confirmations,
            },
        )
    }
}

impl ReceiverView {
    /// `None` if the receiver has nothing to do with the account, or with its change at `revision`.
    fn confirmation(
        &self,
        account: &DirectoryObject,
        revision: Revision,
    ) -> Result<Option<Confirmation>, Fault> {
        let (id, progress) = (self.receiver.id, &self.receiver.progress);
        let answer = |obstacle, is_pending| {
            let app = self.app.login_name().to_owned();
            Ok(Some(Confirmation {
                id,
                app,
                obstacle,
                is_pending,
            }))
        };
        let mut error = None;
        let is_confirmed = match id.protocol {
            Protocol::Webhook if revision <= self.receiver.since => return Ok(None),
            Protocol::Webhook
                if progress.lost_after < revision && revision <= progress.lost_until =>
            {
                return answer(
                    Some(
                        "changes of that time were skipped, or no longer in the history".to_owned(),
                    ),
                    false,
                );
            }
            Protocol::Webhook => revision <= progress.cursor,
            Protocol::Scim => {
                let steps = self.scope()?.plan(&account.id)?.steps;
                // Until its lists are read, the receiver may have anybody.
                if steps.is_empty()
                    && (progress.read.is_some() || account.kind != ObjectKind::Person)
                {
                    return Ok(None);
                }
                let copies = steps.iter().filter_map(|it| it.copy.as_ref());
                error = copies.map(|it| it.error.clone()).find(|it| !it.is_empty());
                !steps.is_empty() && steps.iter().all(|it| it.is_confirmed())
            }
        };
        if is_confirmed {
            return answer(None, false);
        }
        let status = self.status(0)?;
        let obstacle = match (status.state, error) {
            (state, Some(error)) if !state.is_stopped() => error,
            (State::Current | State::Comparing, _) => "it has not answered yet".to_owned(),
            _ => status.explanation(),
        };
        answer(Some(obstacle), !status.state.is_stopped())
    }
}
