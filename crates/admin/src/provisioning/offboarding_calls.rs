//! gRPC service `quorid.v1.Deliveries`: offboarding checklists.
//!
//! The API calls a checklist a *receipt*. To *tick off* an app is to mark its task as done.

use std::time::Duration;

use quorid_api::proto::{
    self, CheckOffboardingRequest, GetOffboardingRequest, GetReceiptRequest,
    ListOffboardingsRequest, ListOffboardingsResponse, TickOffRequest, confirmation::Status,
};
use quorid_service::provisioning::{Answer, Confirmation, DeprovisioningStatus};

use crate::{
    call::{Call, CallResult},
    convert::{self, pages, timestamp},
    status::RequestError,
};

/// Longest time for which `GetReceipt` waits. Its clients repeat the call.
const RECEIPT_WAIT_MAX: Duration = Duration::from_secs(2);

impl Call<'_> {
    pub(crate) async fn get_receipt(
        self,
        request: GetReceiptRequest,
    ) -> CallResult<proto::Receipt> {
        let wait = Duration::from_millis(request.wait_ms.into()).min(RECEIPT_WAIT_MAX);
        self.checklist(&request.account, wait, request.ask).await
    }

    pub(crate) async fn get_offboarding(
        self,
        request: GetOffboardingRequest,
    ) -> CallResult<proto::Receipt> {
        // A read must have no effect, and only a dry run queries no target.
        let mut caller = self.caller.clone();
        caller.dry_run = true;
        let asks_anew = false;
        Call::new(self.frontend, &caller)
            .checklist(&request.account, wait(request.wait)?, asks_anew)
            .await
    }

    pub(crate) async fn check_offboarding(
        self,
        request: CheckOffboardingRequest,
    ) -> CallResult<proto::Receipt> {
        let asks_anew = true;
        self.checklist(&request.account, wait(request.wait)?, asks_anew)
            .await
    }

    pub(crate) async fn list_offboardings(
        self,
        request: ListOffboardingsRequest,
    ) -> CallResult<ListOffboardingsResponse> {
        let cursor = pages::OFFBOARDINGS.start(&request.page_token)?;
        let limit = convert::page_size(request.page_size)?;
        let page = self
            .service
            .deliveries()
            .open_offboardings(self.caller, cursor, limit)
            .await?;
        let offboardings = page
            .open
            .into_iter()
            .map(|(user, status)| proto::Offboarding {
                user_id: user.to_string(),
                checklist: Some(receipt(status)),
            });
        self.at_current_revision(ListOffboardingsResponse {
            offboardings: offboardings.collect(),
            next_page_token: pages::OFFBOARDINGS.token(page.next),
        })
    }

    pub(crate) async fn tick_off(self, request: TickOffRequest) -> CallResult<proto::Receipt> {
        let account = convert::account_name(&request.account)?;
        let app = convert::account_name(&request.app)?;
        let id = convert::request_id(&request.request_id)?;
        let deliveries = self.service.deliveries();
        Ok(deliveries
            .mark_done(self.caller, (&account, &app), !request.undo, id)
            .await?
            .map(receipt))
    }

    async fn checklist(
        self,
        account: &str,
        wait: Duration,
        asks_anew: bool,
    ) -> CallResult<proto::Receipt> {
        let account = convert::account_name(account)?;
        let deliveries = self.service.deliveries();
        Ok(deliveries
            .deprovisioning_status(self.caller, &account, wait, asks_anew)
            .await?
            .map(receipt))
    }
}

fn wait(requested: Option<prost_types::Duration>) -> Result<Duration, RequestError> {
    Duration::try_from(requested.unwrap_or_default())
        .map_err(|_| RequestError::Message("`wait` must not be negative".to_owned()))
}

fn receipt(receipt: DeprovisioningStatus) -> proto::Receipt {
    proto::Receipt {
        open_tasks: receipt.open_tasks() as u64,
        has_left: receipt.has_left,
        login_name: receipt.login_name,
        change_revision: receipt.revision.0,
        confirmations: receipt
            .confirmations
            .into_iter()
            .map(confirmation)
            .collect(),
        by_hand: receipt.manual_tasks.into_iter().map(confirmation).collect(),
    }
}

fn confirmation(confirmation: Confirmation) -> proto::Confirmation {
    let mut task = proto::Confirmation {
        protocol: confirmation
            .protocol
            .map(|protocol| protocol.to_string())
            .unwrap_or_default(),
        confirmed: matches!(confirmation.answer, Answer::Confirmed(_)),
        no_account_found: matches!(confirmation.answer, Answer::NoAccountFound { .. }),
        pending: confirmation.is_pending(),
        reason: confirmation
            .answer
            .obstacle()
            .unwrap_or_default()
            .to_owned(),
        remark: match confirmation.answer {
            Answer::Confirmed(remark) | Answer::NoAccountFound { remark, .. } => remark,
            Answer::Pending(_) | Answer::Unasked { .. } | Answer::Open(_) => String::new(),
        },
        tick_time: confirmation.tick.as_ref().map(|tick| timestamp(tick.time)),
        ticked_by: confirmation.tick.map(|tick| tick.by).unwrap_or_default(),
        app: confirmation.app,
        ..proto::Confirmation::default()
    };
    task.set_status(task_status(&task));
    task
}

/// Derives the status of a task from its other fields, which servers of the previous release also
/// send.
#[must_use]
pub fn task_status(task: &proto::Confirmation) -> Status {
    // If no account was found but the user had access to the app, `reason` says what to do, and the
    // app counts as a manual step.
    if task.no_account_found && task.reason.is_empty() {
        Status::NoAccountFound
    } else if task.confirmed {
        Status::Confirmed
    } else if !task.ticked_by.is_empty() {
        Status::MarkedDone
    } else if task.no_account_found || task.protocol.is_empty() {
        Status::ManualStep
    } else if task.pending {
        Status::Pending
    } else {
        Status::NotConfirmed
    }
}
