//! gRPC service `quorid.v1.Deliveries`: a provisioning target as a resource.

use quorid_api::{
    AccountName, AttributeEdit, Read, Reason, Receiver, UpdateAccount,
    proto::{self, TargetWithSecret, UpdateTargetRequest, control_receiver_request::Control},
};
use quorid_directory::provisioning::Protocol;
use quorid_service::{
    AtRevision,
    provisioning::{State, check_secret, normalize_header},
    secret_fingerprint,
};
use tonic::Code;
use zeroize::Zeroizing;

use super::{ScimOptions, TargetSpec, calls::protocol, generate_webhook_secret, keeps_credential};
use crate::{
    Error, ErrorKind,
    call::{Call, CallResult},
    model::{names::Names, requests::account_update},
    patch,
    status::CallError,
};

impl Call<'_> {
    pub(crate) async fn get_target(self, request: proto::GetTargetRequest) -> CallResult<Receiver> {
        self.target(&request.app, &request.protocol).await
    }

    pub(crate) async fn create_target(
        self,
        request: proto::CreateTargetRequest,
    ) -> CallResult<TargetWithSecret> {
        let permissions = self.service.permissions();
        permissions
            .authorize_admin(self.caller, "managing provisioning")
            .await?;
        let call = self.first_attempt(&request.request_id, &request).await?;
        let target = request.target.unwrap_or_default();
        let app = AccountName::meant_by(&target.app).to_string();
        let Some(call) = call else {
            let stored = self.target(&app, &target.protocol).await?;
            return Ok(stored.map(|target| TargetWithSecret {
                target: Some(target),
                secret: String::new(),
            }));
        };
        // `add` completes a target without a secret, and reports the other errors itself.
        if let Ok(existing) = self.target(&app, &target.protocol).await
            && existing.value.state != State::NoSecret.as_str()
        {
            let why = format!("{} already has a {} target", target.app, target.protocol);
            return Err(CallError::already_exists(Reason::TargetExists, why));
        }
        let preset = Some(request.preset).filter(|preset| !preset.is_empty());
        let mut spec = spec(&target, preset, &request.header)?;
        spec.paused = request.paused;
        let secret = Secret::new(spec.protocol, request.secret);
        // The errors of `add` name no field.
        check_secret(spec.protocol, &secret.text)
            .map_err(|why| CallError::invalid_setting("secret", why))?;
        normalize_header(&request.header)
            .map_err(|why| CallError::invalid_setting("header", why))?;
        let preview = Box::pin(spec.prepare(&secret.text, &request.header, &self.client())).await?;
        if let Some(mut added) = preview {
            added.options = target.options;
            return self.at_current_revision(TargetWithSecret {
                target: Some(added),
                secret: String::new(),
            });
        }
        let control = Control::Secret(secret.text.to_string());
        let id = call.last_command().map(|id| id.to_string());
        self.set_target_credential(&app, &spec, control, id.unwrap_or_default())
            .await?;
        call.use_up_key().await;
        let stored = self.target(&app, &target.protocol).await?;
        Ok(stored.map(|target| secret.into_response(target)))
    }

    pub(crate) async fn update_target(self, request: UpdateTargetRequest) -> CallResult<Receiver> {
        let permissions = self.service.permissions();
        permissions
            .authorize_admin(self.caller, "managing provisioning")
            .await?;
        let given = request.target.clone().unwrap_or_default();
        let app = AccountName::meant_by(&given.app);
        let Some(call) = self.first_attempt(&request.request_id, &request).await? else {
            return self.target(&app.to_string(), &given.protocol).await;
        };
        let old = self.target(&app.to_string(), &given.protocol).await?.value;
        let stored = UpdateTargetRequest {
            target: Some(old.clone()),
            ..UpdateTargetRequest::default()
        };
        let mask = request.update_mask.as_ref();
        let merged = patch::merge(&stored, &request, mask)?;
        let target = merged.target.unwrap_or_default();
        let secret = Zeroizing::new(request.secret);
        let spec = spec(&target, None, &merged.header)?;
        let client = self.client();
        let edits = spec.edits(&client).await?;
        let sets_header = spec.protocol == Protocol::Webhook
            && mask.is_some_and(|mask| mask.paths.iter().any(|path| path == "header"));
        // Validate the credentials now, so that a rejected request changes nothing.
        normalize_header(&merged.header)
            .map_err(|why| CallError::invalid_setting("header", why))?;
        if !secret.is_empty() {
            check_secret(spec.protocol, &secret)
                .map_err(|why| CallError::invalid_setting("secret", why))?;
        }
        check_destination(&old, &spec, !secret.is_empty(), sets_header)?;

        let update = UpdateAccount {
            etag: Some(request.etag).filter(|etag| !etag.is_empty()),
            ..account_update(app.clone(), edits)
        };
        let app = app.to_string();
        let set = |credential| self.set_target_credential(&app, &spec, credential, String::new());
        if sets_header && old.address != target.address {
            // Neither URL may get the header of the other, so the webhook has none in between.
            client.dry_run().update_account(update.clone()).await?;
            let no_header = Control::Header(String::new());
            self.control(app.clone(), given.protocol, no_header, String::new())
                .await?;
        }
        client.update_account(update).await?;
        if sets_header {
            set(Control::Header(merged.header)).await?;
        }
        if !secret.is_empty() {
            set(Control::Secret(secret.to_string())).await?;
        }
        call.use_up_key().await;
        if self.caller.dry_run {
            return self.at_current_revision(target);
        }
        self.target(&app, &target.protocol).await
    }

    pub(crate) async fn delete_target(self, request: proto::DeleteTargetRequest) -> CallResult<()> {
        let Some(call) = self.first_attempt(&request.request_id, &request).await? else {
            return self.at_current_revision(());
        };
        let target = self.target(&request.app, &request.protocol).await?.value;
        let app = AccountName::meant_by(&target.app);
        let client = self.client();
        let names = Names::read(&client, Read::Stale).await?;
        // A target exists as long as its app has its URL.
        let url = names.by_number(protocol(&target.protocol)?.url_attribute());
        let edits = vec![AttributeEdit::clear(url)];
        let update = UpdateAccount {
            etag: Some(request.etag).filter(|etag| !etag.is_empty()),
            request_id: call.last_command().map(|id| id.uuid()),
            ..account_update(app, edits)
        };
        client.update_account(update).await?;
        call.use_up_key().await;
        self.at_current_revision(())
    }

    pub(crate) async fn set_target_secret(
        self,
        request: proto::SetTargetSecretRequest,
    ) -> CallResult<TargetWithSecret> {
        let protocol = protocol(&request.protocol)?;
        let secret = Secret::new(protocol, request.secret);
        let target = self.target(&request.app, &request.protocol).await?.value;
        check_secret(protocol, &secret.text)
            .map_err(|why| CallError::invalid_setting("secret", why))?;
        let mut control = proto::ControlReceiverRequest {
            app: request.app.clone(),
            protocol: request.protocol.clone(),
            request_id: request.request_id,
            control: Some(Control::Secret(secret.text.to_string())),
            ..proto::ControlReceiverRequest::default()
        };
        if !request.etag.is_empty() {
            if request.etag.trim_matches('"') != target.etag {
                let why = "the target has changed since it was read; check its URL and try again";
                return Err(Error::rejected(Code::Aborted, Reason::EtagMismatch, why).into());
            }
            // The rules check the URLs, in case another admin changes them right now.
            control.expected_url = target.address;
            control.expected_token_url = target.options.unwrap_or_default().token_address;
        }
        self.control_receiver(control).await?;
        let stored = self.target(&request.app, &request.protocol).await?;
        Ok(stored.map(|target| secret.into_response(target)))
    }

    pub(crate) async fn pause_target(
        self,
        request: proto::PauseTargetRequest,
    ) -> CallResult<Receiver> {
        let control = Control::Pause(());
        self.control(request.app, request.protocol, control, request.request_id)
            .await
    }

    pub(crate) async fn resume_target(
        self,
        request: proto::ResumeTargetRequest,
    ) -> CallResult<Receiver> {
        let control = Control::Resume(());
        self.control(request.app, request.protocol, control, request.request_id)
            .await
    }

    pub(crate) async fn compare_target(
        self,
        request: proto::CompareTargetRequest,
    ) -> CallResult<Receiver> {
        let control = Control::Compare(());
        self.control(request.app, request.protocol, control, request.request_id)
            .await
    }

    pub(crate) async fn approve_target(
        self,
        request: proto::ApproveTargetRequest,
    ) -> CallResult<Receiver> {
        let control = Control::Approve(request.count);
        self.control(request.app, request.protocol, control, request.request_id)
            .await
    }

    pub(crate) async fn rewind_target(
        self,
        request: proto::RewindTargetRequest,
    ) -> CallResult<Receiver> {
        let control = Control::Rewind(request.revision);
        self.control(request.app, request.protocol, control, request.request_id)
            .await
    }

    async fn control(
        self,
        app: String,
        protocol: String,
        control: Control,
        request_id: String,
    ) -> CallResult<Receiver> {
        // `ControlReceiver` reports a missing target as an invalid setting.
        self.target(&app, &protocol).await?;
        self.control_receiver(proto::ControlReceiverRequest {
            app,
            protocol,
            request_id,
            control: Some(control),
            ..proto::ControlReceiverRequest::default()
        })
        .await
    }

    /// Sets the secret or the header, unless another admin has changed the URLs of `spec` by now.
    async fn set_target_credential(
        self,
        app: &str,
        spec: &TargetSpec,
        credential: Control,
        request_id: String,
    ) -> CallResult<Receiver> {
        self.control_receiver(proto::ControlReceiverRequest {
            app: app.to_owned(),
            protocol: spec.protocol.to_string(),
            request_id,
            control: Some(credential),
            expected_url: spec.address.clone(),
            expected_token_url: spec.token_url().to_owned(),
        })
        .await
    }

    /// Reads a target for an admin, or fails with `TARGET_NOT_FOUND`. `app` is a resource name.
    pub(super) async fn target(self, app: &str, protocol_name: &str) -> CallResult<Receiver> {
        let protocol = protocol(protocol_name)?;
        // An empty name would list the targets of all apps.
        crate::convert::account_name(app)?;
        let request = proto::ListReceiversRequest {
            app: app.to_owned(),
        };
        let AtRevision { value, revision } = self.list_receivers(request).await?;
        let mut targets = value.receivers.into_iter();
        let found = targets.find(|target| target.protocol == protocol.as_str());
        let value = found.ok_or_else(|| {
            let why = format!("the app has no {protocol} target");
            Error::new(ErrorKind::NotFound(Reason::TargetNotFound), why)
        })?;
        Ok(AtRevision { value, revision })
    }
}

/// Rejects a new destination for a target's stored credential unless the request replaces it. The
/// rules would remove the credential, which would stop the target.
fn check_destination(
    stored: &Receiver,
    new: &TargetSpec,
    sets_secret: bool,
    sets_header: bool,
) -> Result<(), CallError> {
    if keeps_credential(stored, &new.address, new.token_url()) {
        return Ok(());
    }
    let missing = match new.protocol {
        Protocol::Scim if !sets_secret && !stored.secret_fingerprint.is_empty() => "secret",
        Protocol::Webhook if !sets_header && !stored.header_fingerprint.is_empty() => "header",
        Protocol::Scim | Protocol::Webhook => return Ok(()),
    };
    let why = format!(
        "the {missing} is missing; send it again when you change the scheme, host or port of a URL"
    );
    Err(CallError::invalid_setting(missing, why))
}

/// Converts a target to a spec. Fails if it has options of the other protocol.
fn spec(target: &Receiver, preset: Option<String>, header: &str) -> Result<TargetSpec, CallError> {
    let protocol = protocol(&target.protocol)?;
    let options = target.options.clone().unwrap_or_default();
    let optional = |text: String| Some(text).filter(|text| !text.is_empty());
    let scim = ScimOptions {
        preset,
        adopt: options.adopt,
        delete: options.delete,
        user_name: optional(options.user_name),
        no_groups: false,
        lacks: options.unused_features,
        brake_creation: options.brake_creation,
        token_address: optional(options.token_address),
        client_id: optional(options.client_id),
        scope: options.scopes,
    };
    if protocol == Protocol::Webhook && scim != ScimOptions::default() {
        return Err(CallError::invalid_setting(
            "protocol",
            "a webhook takes no SCIM options",
        ));
    }
    if protocol == Protocol::Scim && !header.is_empty() {
        return Err(CallError::invalid_setting(
            "header",
            "only webhooks can have a header",
        ));
    }
    if protocol == Protocol::Scim && !target.events.is_empty() {
        return Err(CallError::invalid_setting(
            "protocol",
            "only webhooks can subscribe to events",
        ));
    }
    Ok(TargetSpec {
        app: target.app.clone(),
        protocol,
        address: target.address.clone(),
        scim,
        events: target.events.clone(),
        paused: false,
    })
}

/// A target's secret, from the request or generated.
struct Secret {
    text: Zeroizing<String>,
    is_generated: bool,
}

impl Secret {
    fn new(protocol: Protocol, given: String) -> Self {
        let is_generated = protocol == Protocol::Webhook && given.is_empty();
        let text = if is_generated {
            generate_webhook_secret()
        } else {
            Zeroizing::new(given)
        };
        Self { text, is_generated }
    }

    /// Reveals a generated secret only if it was stored, which it is not by a retry or a dry run.
    fn into_response(self, target: Receiver) -> TargetWithSecret {
        let is_stored = target.secret_fingerprint == secret_fingerprint(self.text.as_bytes());
        TargetWithSecret {
            target: Some(target),
            secret: if self.is_generated && is_stored {
                self.text.to_string()
            } else {
                String::new()
            },
        }
    }
}
