//! gRPC service `quorid.v1.Deliveries`: the state of provisioning targets, and commands for them.
//!
//! The API calls a provisioning target, which is an app's SCIM server or webhook, a *receiver*.

use quorid_api::proto::{
    self, ControlReceiverRequest, ListReceiversRequest, ListReceiversResponse,
    PreviewDeliveriesRequest, PreviewDeliveriesResponse, TestReceiverRequest, TestReceiverResponse,
    control_receiver_request::Control as RequestedControl,
};
use quorid_directory::{
    DirectoryObject, Revision, SCIM_ADOPTS, SCIM_BRAKES_CREATION, SCIM_CLIENT_ID, SCIM_DELETES,
    SCIM_LACKS, SCIM_SCOPE, SCIM_TOKEN_ADDRESS, SCIM_USER_NAME, WEBHOOK_EVENTS,
    provisioning::{Control, Destination, Features, Protocol},
};
use quorid_outbound::provisioning::Findings;
use quorid_service::{
    AtRevision,
    provisioning::{FailedItem, Intention, Status},
};
use zeroize::Zeroizing;

use super::options::standard_user_name;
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
        let destination = (!request.expected_url.is_empty()).then(|| Destination {
            url: request.expected_url.trim().to_owned(),
            token_url: request.expected_token_url.trim().to_owned(),
        });
        let control = match request.control {
            Some(RequestedControl::Pause(())) => Control::Pause,
            Some(RequestedControl::Resume(())) => Control::Resume,
            Some(RequestedControl::Compare(())) => Control::Compare,
            Some(RequestedControl::Approve(count)) => Control::Approve(count),
            Some(RequestedControl::Rewind(revision)) => Control::Rewind(Revision(revision)),
            Some(RequestedControl::Secret(secret)) => {
                let secret = Zeroizing::new(secret);
                return Ok(deliveries
                    .set_secret(self.caller, selector, &secret, destination, id)
                    .await?
                    .map(target));
            }
            Some(RequestedControl::Header(header)) => {
                let header = Zeroizing::new(header);
                return Ok(deliveries
                    .set_header(self.caller, selector, &header, destination, id)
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

    /// Sends test requests to a target, without a retry.
    pub(crate) async fn test_receiver(
        self,
        request: TestReceiverRequest,
    ) -> CallResult<TestReceiverResponse> {
        self.target(&request.app, &request.protocol).await?;
        let app = convert::account_name(&request.app)?;
        let protocol = protocol(&request.protocol)?;
        let deliveries = self.service.deliveries();
        let target = deliveries.test_target(self.caller, &app, protocol).await?;
        let sent = if self.caller.dry_run {
            Ok(Findings::default())
        } else {
            let frontend = self.frontend;
            quorid_outbound::provisioning::test(&frontend.service, &frontend.http_client, target)
                .await
        };
        let value = match sent {
            Ok(findings) => TestReceiverResponse {
                error: String::new(),
                lacks: missing_features(findings.lacks),
                // `namesakes` are users with an active account at the target that Quorid does not
                // manage.
                existing: findings.namesakes,
                read_all: findings.is_complete,
                advice: findings.advice,
                protocol: request.protocol,
            },
            Err(error) => TestReceiverResponse {
                error: error.to_string(),
                protocol: request.protocol,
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
        self.target(&request.app, &request.protocol).await?;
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
            protocol: request.protocol.clone(),
        };
        Ok(preview.map(|preview| PreviewDeliveriesResponse {
            deliveries: preview.intentions.into_iter().map(planned).collect(),
            next_page_token: preview.next,
        }))
    }
}

pub(super) fn protocol(name: &str) -> Result<Protocol, RequestError> {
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
    let is_scim = status.id.protocol == Protocol::Scim;
    let events = if is_scim {
        Vec::new()
    } else {
        let events = status.account.texts(WEBHOOK_EVENTS);
        events.map(str::to_owned).collect()
    };
    proto::Receiver {
        events,
        options: is_scim.then(|| options(&status.account)),
        explanation: status.explanation(),
        etag: status.account.version.etag(),
        app: status.app,
        protocol: status.id.protocol.to_string(),
        address: status.address,
        secret_fingerprint: status.secret_fingerprint,
        state: status.state.as_str().to_owned(),
        cursor: status.progress.cursor.0,
        lag_ms: status.lag_ms,
        lag: (status.lag_ms > 0).then(|| prost_types::Duration {
            seconds: status.lag_ms.div_ceil(1_000).cast_signed(),
            nanos: 0,
        }),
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
        has_header: status.has_header,
        header_fingerprint: status.header_fingerprint,
    }
}

fn options(app: &DirectoryObject) -> proto::TargetOptions {
    let text = |attribute| app.text(attribute).to_owned();
    let list = |attribute| app.texts(attribute).map(str::to_owned).collect();
    proto::TargetOptions {
        adopt: app.is_set(SCIM_ADOPTS),
        delete: app.is_set(SCIM_DELETES),
        user_name: standard_user_name(app.text(SCIM_USER_NAME)).to_owned(),
        unused_features: list(SCIM_LACKS),
        brake_creation: app.is_set(SCIM_BRAKES_CREATION),
        token_address: text(SCIM_TOKEN_ADDRESS),
        client_id: text(SCIM_CLIENT_ID),
        scopes: list(SCIM_SCOPE),
    }
}

fn missing_features(features: Features) -> Vec<proto::LackingFeature> {
    let missing_features = features.iter().map(|feature| proto::LackingFeature {
        name: feature.as_str().to_owned(),
        fallback: feature.fallback().to_owned(),
    });
    missing_features.collect()
}
