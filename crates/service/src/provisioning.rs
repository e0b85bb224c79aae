//! Provisioning of apps via SCIM and webhooks: the admins' operations, and those of the leader's
//! senders.
//!
//! `quorid-outbound` sends the requests. Only this module decrypts the targets' secrets for it.
//!
//! A *target* is an app's SCIM server or webhook endpoint. Its *cursor* is the revision up to which
//! the changes were delivered. The leader runs a *sender* for each target.

mod offboardings;
mod preview;
mod receipt;
mod rechecks;
mod sending;
mod status;
mod webhooks;

use data_encoding::BASE64;
use quorid_directory::{
    FeatureLevel, ObjectSelector, Operation, Principal, RequestId, Revision, StateView as _,
    provisioning::{Control, ControlRequest, Destination, Protocol, TargetId},
};
use quorid_storage::Fault;
use zeroize::Zeroizing;

pub(crate) use self::{offboardings::KnownDepartures, rechecks::RecheckQueue};
pub use self::{
    offboardings::{OffboardingCursor, Offboardings},
    preview::{Intention, Preview},
    receipt::{Answer, Confirmation, DeprovisioningStatus, MarkedDone},
    sending::{Backlog, DecryptedTarget, SenderWork, TargetView},
    status::{FailedItem, State, Status},
    webhooks::{Pending, WebhookBacklog},
};
use crate::{
    AtRevision, Caller, DirectoryService, Issuer, ServiceError, SsoAvailability,
    model::objects::or_rejected,
};

/// Purpose under which the secrets of targets are encrypted.
const SECRET: &str = "receiver secret";
const SECRET_BYTES_MAX: usize = 4_096;
/// Headers that the server or HTTP itself sets, and that admins cannot override.
const RESERVED_HEADERS: [&str; 9] = [
    "connection",
    "content-length",
    "content-type",
    "host",
    "transfer-encoding",
    "user-agent",
    "webhook-id",
    "webhook-signature",
    "webhook-timestamp",
];
/// Prefix of a secret for webhooks. The key follows in Base64.
const WEBHOOK_PREFIX: &str = "whsec_";

/// The service's operations for provisioning via SCIM and webhooks.
#[derive(Clone, Copy)]
pub struct Deliveries<'a> {
    service: &'a DirectoryService,
}

/// Reason why a request about a target has failed.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The request cannot work as it is. The text says what to change.
    #[error("{0}")]
    Invalid(String),
    /// The request failed for a reason that is not specific to deliveries.
    #[error(transparent)]
    Failed(#[from] ServiceError),
}

impl From<Fault> for Error {
    fn from(fault: Fault) -> Self {
        Self::Failed(fault.into())
    }
}

/// Formats random bytes as a secret for webhooks.
#[must_use]
pub fn webhook_secret(key: &[u8; 32]) -> Zeroizing<String> {
    Zeroizing::new(format!("{WEBHOOK_PREFIX}{}", BASE64.encode(key)))
}

/// The signing key in a secret for webhooks; `None` if the text is no such secret.
#[must_use]
pub fn webhook_key(secret: &str) -> Option<Zeroizing<Vec<u8>>> {
    let key = BASE64
        .decode(secret.strip_prefix(WEBHOOK_PREFIX)?.as_bytes())
        .ok()?;
    Some(Zeroizing::new(key)).filter(|key| (24..=64).contains(&key.len()))
}

/// Checks the format of a target's secret. The error never contains the secret.
pub fn check_secret(protocol: Protocol, secret: &str) -> Result<(), Error> {
    let is_token = (1..=SECRET_BYTES_MAX).contains(&secret.len())
        && secret.bytes().all(|byte| byte.is_ascii_graphic());
    match protocol {
        Protocol::Scim if !is_token => {
            invalid("the token must be one word of up to 4,096 ASCII characters, without `Bearer`")
        }
        Protocol::Webhook if webhook_key(secret).is_none() => {
            invalid("the secret must be `whsec_` followed by 24 to 64 bytes in Base64")
        }
        Protocol::Scim | Protocol::Webhook => Ok(()),
    }
}

/// Checks a header for webhooks, and returns it as `name: value`. An empty text means no header.
/// The error never contains the header.
pub fn normalize_header(text: &str) -> Result<Zeroizing<String>, Error> {
    if text.is_empty() {
        return Ok(Zeroizing::default());
    }
    let (name, value) = text.split_once(':').unwrap_or_default();
    let value = value.trim();
    let is_value = (1..=SECRET_BYTES_MAX).contains(&value.len())
        && value
            .bytes()
            .all(|byte| byte == b' ' || byte.is_ascii_graphic());
    match name.trim().parse::<http::HeaderName>() {
        Ok(name) if RESERVED_HEADERS.contains(&name.as_str()) => {
            invalid(format!("the server sets the header {name} itself"))
        }
        Ok(name) if is_value => Ok(Zeroizing::new(format!("{name}: {value}"))),
        Ok(_) | Err(_) => {
            invalid("the header must be one line of ASCII, such as `Authorization: Bearer TOKEN`")
        }
    }
}

impl DirectoryService {
    /// Returns the operations for deliveries to apps.
    #[must_use]
    pub fn deliveries(&self) -> Deliveries<'_> {
        Deliveries { service: self }
    }
}

impl Deliveries<'_> {
    /// Applies a control command to a target. For [`Control::SetSecret`], use
    /// [`set_secret`](Self::set_secret).
    pub async fn control(
        self,
        caller: &Caller,
        target: (&ObjectSelector, Protocol),
        control: Control,
        request: Option<RequestId>,
    ) -> Result<AtRevision<Status>, Error> {
        self.control_at(caller, target, control, None, request)
            .await
    }

    /// Like [`control`](Self::control), but only if the target has `destination`, if that is set.
    async fn control_at(
        self,
        caller: &Caller,
        (app, protocol): (&ObjectSelector, Protocol),
        mut control: Control,
        mut destination: Option<Destination>,
        request: Option<RequestId>,
    ) -> Result<AtRevision<Status>, Error> {
        let (principal, id) = self.find(caller, app, protocol).await?;
        match (&mut control, protocol) {
            (Control::Compare | Control::Approve(_), Protocol::Webhook) => {
                return invalid("only a SCIM target can be compared");
            }
            (Control::Rewind(_), Protocol::Scim) => {
                return invalid("only webhooks can be rewound; compare a SCIM target instead");
            }
            (Control::SetHeader(_), Protocol::Scim) => {
                return invalid("only webhooks can have a header");
            }
            (Control::Rewind(to), Protocol::Webhook) => *to = self.rewind_point(id, *to)?,
            _ => {}
        }
        // Servers of the previous release cannot check it, and a dry run has not stored the URL.
        if caller.dry_run || self.service.node.read()?.level()? < FeatureLevel::SAFE_DEFAULTS {
            destination = None;
        }
        let app = ObjectSelector::AccountId(id.app);
        let operation = Operation::ControlTarget(ControlRequest {
            app,
            protocol,
            control,
            destination,
        });
        let accepted = self
            .service
            .propose_any(caller, principal, request, operation)
            .await?;
        let view = self.view(id)?.ok_or_else(|| no_target(protocol))?;
        Ok(accepted.answer(view.status()?))
    }

    /// Sets the bearer token of a SCIM target, or the signing secret of webhooks. A caller that has
    /// just stored the target's URLs passes them as `destination`.
    pub async fn set_secret(
        self,
        caller: &Caller,
        (app, protocol): (&ObjectSelector, Protocol),
        secret: &str,
        destination: Option<Destination>,
        request: Option<RequestId>,
    ) -> Result<AtRevision<Status>, Error> {
        // Authorize before the secret is checked and encrypted, although `control` does it again.
        let (_, id) = self.find(caller, app, protocol).await?;
        check_secret(protocol, secret)?;
        let control = Control::SetSecret(self.encrypt(secret)?);
        let status = self
            .control_at(caller, (app, protocol), control, destination, request)
            .await?;
        self.check_key_reuse(caller, id, request, |target| {
            target
                .secrets
                .first()
                .is_some_and(|(current, _)| current.as_str() == secret)
        })?;
        Ok(status)
    }

    /// Sets the header with which a webhook endpoint authenticates the sender. An empty value
    /// removes it. `destination` is as in [`set_secret`](Self::set_secret).
    pub async fn set_header(
        self,
        caller: &Caller,
        (app, protocol): (&ObjectSelector, Protocol),
        header: &str,
        destination: Option<Destination>,
        request: Option<RequestId>,
    ) -> Result<AtRevision<Status>, Error> {
        // Authorize first, as in `set_secret`.
        let (_, id) = self.find(caller, app, protocol).await?;
        let header = normalize_header(header)?;
        let encrypted = if header.is_empty() {
            Vec::new()
        } else {
            self.encrypt(&header)?
        };
        let control = Control::SetHeader(encrypted);
        let status = self
            .control_at(caller, (app, protocol), control, destination, request)
            .await?;
        self.check_key_reuse(caller, id, request, |target| {
            target.header.as_str() == header.as_str()
        })?;
        Ok(status)
    }

    /// Fails if a request with an idempotency key was accepted, but the target lacks its secret.
    /// Fingerprints omit secrets, so a reused key would otherwise report success for any secret.
    fn check_key_reuse(
        self,
        caller: &Caller,
        id: TargetId,
        request: Option<RequestId>,
        has_secret: impl FnOnce(&DecryptedTarget) -> bool,
    ) -> Result<(), Error> {
        if let Some(key) = request.filter(RequestId::is_key)
            && !caller.dry_run
            && let Some(view) = self.view(id)?
            && let Ok(target) = self.decrypt_target(&view)?
            && !has_secret(&target)
        {
            return Err(self.service.reused(key).into());
        }
        Ok(())
    }

    fn encrypt(self, secret: &str) -> Result<Vec<u8>, Error> {
        let issuer = match self.service.sso().availability()? {
            SsoAvailability::Ready(issuer) => issuer,
            SsoAvailability::SecretMissing => return Err(ServiceError::SecretMissing.into()),
            SsoAvailability::Off => {
                let why = "SCIM and webhook secrets are encrypted with the single sign-on keys; set up single \
                    sign-on first";
                return invalid(why);
            }
        };
        let sso = self.service.sso();
        Ok(sso.encrypt(&issuer, SECRET, secret.as_bytes()))
    }

    /// Returns the target, with its URL and secrets, for an admin's test message.
    pub async fn test_target(
        self,
        caller: &Caller,
        app: &ObjectSelector,
        protocol: Protocol,
    ) -> Result<DecryptedTarget, Error> {
        let (_, id) = self.find(caller, app, protocol).await?;
        let view = self.view(id)?.ok_or_else(|| no_target(protocol))?;
        self.decrypt_target(&view)?.or_else(invalid)
    }

    /// Checks that the client is an admin, and finds a target in the newest state.
    async fn find(
        self,
        caller: &Caller,
        app: &ObjectSelector,
        protocol: Protocol,
    ) -> Result<(Principal, TargetId), Error> {
        let principal = self
            .service
            .permissions()
            .authorize_admin(caller, "managing provisioning")
            .await?;
        self.service.read_barrier(caller).await?;
        let view = self.service.node.read()?;
        let app = or_rejected(&view, view.find(app)?)?.id;
        let target = view.provisioning_target(&TargetId { app, protocol })?;
        Ok((principal, target.ok_or_else(|| no_target(protocol))?.id))
    }

    /// Rounds the revision of a rewind down to the last change. A webhook with subscriptions keeps
    /// the exact revision, because events lie between the changes.
    fn rewind_point(self, id: TargetId, revision: Revision) -> Result<Revision, Error> {
        let view = self.service.node.read()?;
        let newest = view.revision()?;
        if revision > newest {
            return invalid(format!("the directory is only at revision {newest}"));
        }
        let target = view.provisioning_target(&id)?;
        if target.is_some_and(|target| !target.progress.subscriptions.is_empty()) {
            return Ok(revision);
        }
        Ok(webhooks::last_change_until(&view, revision)?)
    }
}

/// Decrypts a target's secret or header. `None` if no secret of this cluster has encrypted it.
fn decrypt(issuer: &Issuer, bytes: &[u8]) -> Option<Zeroizing<String>> {
    let plain = issuer.decrypt(SECRET, bytes)?;
    Some(Zeroizing::new(str::from_utf8(&plain).ok()?.to_owned()))
}

fn invalid<T>(why: impl Into<String>) -> Result<T, Error> {
    Err(Error::Invalid(why.into()))
}

fn no_target(protocol: Protocol) -> Error {
    Error::Invalid(format!(
        "the app has no {protocol}_address; add the SCIM target or webhook first"
    ))
}
