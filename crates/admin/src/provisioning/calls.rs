//! gRPC service `quorid.v1.Deliveries`: provisioning targets, and deprovisioning statuses.
//!
//! The API uses older names: a *receiver* is a provisioning target, which is an app's SCIM server
//! or webhook. A *receipt* is a deprovisioning status: which apps have confirmed that a user lost
//! access. To *tick off* an app is to mark its deprovisioning as done manually.

use std::time::Duration;

use quorid_api::proto::{
    self, ControlReceiverRequest, GetReceiptRequest, ListReceiversRequest, ListReceiversResponse,
    PreviewDeliveriesRequest, PreviewDeliveriesResponse, TestReceiverRequest, TestReceiverResponse,
    TickOffRequest, control_receiver_request::Control as RequestedControl,
};
use quorid_directory::{
    Revision,
    provisioning::{Control, Features, Protocol},
};
use quorid_service::{
    AtRevision,
    provisioning::{Answer, Confirmation, DeprovisioningStatus, FailedItem, Intention, Status},
};
use zeroize::Zeroizing;

use crate::{
    call::{Call, CallResult},
    convert,
    convert::timestamp,
    status::RequestError,
};

impl Call<'_> {
    pub(crate) async fn list_receivers(
        self,
        request: ListReceiversRequest,
    ) -> CallResult<ListReceiversResponse> {
        let app = (!request.app.is_empty())
            .then(|| convert::account_name(&request.app))
            .transpose()?;
        let listed = self
            .service
            .deliveries()
            .list(self.caller, app.as_ref())
            .await?;
        Ok(listed.map(|all| ListReceiversResponse {
            receivers: all.into_iter().map(target).collect(),
        }))
    }

    pub(crate) async fn control_receiver(
        self,
        request: ControlReceiverRequest,
    ) -> CallResult<proto::Receiver> {
        let selector = (
            &convert::account_name(&request.app)?,
            protocol(&request.protocol)?,
        );
        let deliveries = self.service.deliveries();
        let id = convert::request_id(&request.request_id)?;
        let control = match request.control {
            Some(RequestedControl::Pause(())) => Control::Pause,
            Some(RequestedControl::Resume(())) => Control::Resume,
            Some(RequestedControl::Compare(())) => Control::Compare,
            Some(RequestedControl::Approve(count)) => Control::Approve(count),
            Some(RequestedControl::Rewind(revision)) => Control::Rewind(Revision(revision)),
            Some(RequestedControl::Secret(secret)) => {
                let secret = Zeroizing::new(secret);
                return Ok(deliveries
                    .set_secret(self.caller, selector, &secret, id)
                    .await?
                    .map(target));
            }
            Some(RequestedControl::Header(header)) => {
                let header = Zeroizing::new(header);
                return Ok(deliveries
                    .set_header(self.caller, selector, &header, id)
                    .await?
                    .map(target));
            }
            None => {
                return Err(RequestError::Message(
                    "the request's `control` is missing or unknown to this server".to_owned(),
                )
                .into());
            }
        };
        Ok(deliveries
            .control(self.caller, selector, control, id)
            .await?
            .map(target))
    }

    pub(crate) async fn test_receiver(
        self,
        request: TestReceiverRequest,
    ) -> CallResult<TestReceiverResponse> {
        let app = convert::account_name(&request.app)?;
        let protocol = protocol(&request.protocol)?;
        let sent = self
            .frontend
            .test_target(self.caller, &app, protocol)
            .await?;
        let value = match sent {
            Ok(findings) => TestReceiverResponse {
                error: String::new(),
                lacks: missing_features(findings.lacks),
                // `namesakes` are users with an active account at the target that Quorid does not
                // manage.
                existing: findings.namesakes,
                read_all: findings.is_complete,
                advice: findings.advice,
            },
            Err(error) => TestReceiverResponse {
                error: error.to_string(),
                ..TestReceiverResponse::default()
            },
        };
        Ok(AtRevision {
            value,
            revision: self.service.revision(),
        })
    }

    pub(crate) async fn preview_deliveries(
        self,
        request: PreviewDeliveriesRequest,
    ) -> CallResult<PreviewDeliveriesResponse> {
        let selector = (
            &convert::account_name(&request.app)?,
            protocol(&request.protocol)?,
        );
        let preview = self
            .service
            .deliveries()
            .preview(self.caller, selector, &request.page_token, request.existing)
            .await?;
        let planned = |Intention {
                           action,
                           name,
                           detail,
                       }| proto::PlannedDelivery {
            action: action.to_owned(),
            name,
            detail,
        };
        Ok(preview.map(|preview| PreviewDeliveriesResponse {
            deliveries: preview.intentions.into_iter().map(planned).collect(),
            next_page_token: preview.next,
        }))
    }

    pub(crate) async fn get_receipt(
        self,
        request: GetReceiptRequest,
    ) -> CallResult<proto::Receipt> {
        let account = convert::account_name(&request.account)?;
        let wait = Duration::from_millis(request.wait_ms.into());
        let deliveries = self.service.deliveries();
        Ok(deliveries
            .deprovisioning_status(self.caller, &account, wait, request.ask)
            .await?
            .map(receipt))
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
}

fn protocol(name: &str) -> Result<Protocol, RequestError> {
    Protocol::parse(name)
        .ok_or_else(|| RequestError::Message("`protocol` is neither scim nor webhook".to_owned()))
}

fn target(status: Status) -> proto::Receiver {
    let failure = |item: FailedItem| proto::FailedDelivery {
        id: item.id.to_string(),
        name: item.name,
        group: item.group,
        error: item.error,
        retry_time: Some(timestamp(item.retry)),
    };
    proto::Receiver {
        explanation: status.explanation(),
        app: status.app,
        protocol: status.id.protocol.to_string(),
        address: status.address,
        secret_fingerprint: status.secret_fingerprint,
        state: status.state.as_str().to_owned(),
        cursor: status.progress.cursor.0,
        lag_ms: status.lag_ms,
        last_error_time: (!status.progress.error.is_empty())
            .then(|| timestamp(status.progress.error_time)),
        last_error: status.progress.error,
        accounts: status.accounts,
        failed: status.failed,
        failures: status.failed_items.into_iter().map(failure).collect(),
        held: status.progress.pending_deactivations,
        read_time: status.progress.last_listing.map(timestamp),
        held_creations: status.progress.pending_creations,
        existing: status.namesakes,
        lacks: missing_features(status.lacks),
        header_fingerprint: status.header_fingerprint,
    }
}

fn missing_features(features: Features) -> Vec<proto::LackingFeature> {
    let missing_features = features.iter().map(|feature| proto::LackingFeature {
        name: feature.as_str().to_owned(),
        fallback: feature.fallback().to_owned(),
    });
    missing_features.collect()
}

fn receipt(receipt: DeprovisioningStatus) -> proto::Receipt {
    proto::Receipt {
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
    proto::Confirmation {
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
    }
}
