//! Adds and tests the provisioning targets of an app.
//!
//! A *target* is a SCIM server or a webhook endpoint to which changes are sent. The API calls it a
//! `Receiver`.

mod calls;
mod offboarding_calls;
mod options;
mod target_calls;

use quorid_api::{
    AccountName, AttributeEdit, Client, Error as ApiError, Read, Reason, Receiver,
    proto::{TestReceiverResponse, control_receiver_request::Control},
};
use quorid_directory::{AttributeSyntax, WEBHOOK_EVENTS, is_same_origin, provisioning::Protocol};
use quorid_runtime::seams::{RandomByteSource as _, ThreadRandom};
use quorid_service::provisioning::{State, check_secret, normalize_header, webhook_secret};
use zeroize::Zeroizing;

pub(crate) use self::options::event_types;
pub use self::{offboarding_calls::task_status, options::ScimOptions};
use crate::{
    Error, Result,
    model::{
        names::Names,
        requests::{account_update, new_service, replace_or_clear},
        schema::supports,
    },
};

/// Maximum number of users that a warning names.
const NAMED_MAX: usize = 10;

/// Requested properties of a new target.
#[derive(Debug)]
pub struct TargetSpec {
    /// Name or id of its app, which is a service account. For a webhook, a missing app is created.
    pub app: String,
    /// How changes are sent.
    pub protocol: Protocol,
    /// Base URL of the SCIM server, or URL of the webhook.
    pub address: String,
    /// Only for SCIM.
    pub scim: ScimOptions,
    /// Only for webhooks: the types of events to send in addition to changes.
    pub events: Vec<String>,
    /// Whether nothing is sent before an admin resumes it.
    pub paused: bool,
}

impl TargetSpec {
    fn checked_address(&self) -> Result<String> {
        let address = AttributeSyntax::WebAddress.parse(&self.address);
        let address =
            address.map_err(|why| Error::invalid(format!("URL: {why}")).with_field("url"))?;
        Ok(address.to_string())
    }

    /// Adds the target. `secret` is the SCIM token or the webhook's secret. `header` is for
    /// webhooks, and may be empty. Nothing is sent before the secret is set, which is the last
    /// step.
    pub async fn add(&self, secret: &str, header: &str, client: &Client) -> Result<Receiver> {
        if let Some(preview) = self.prepare(secret, header, client).await? {
            return Ok(preview);
        }
        self.set_credential(Control::Secret(secret.to_owned()), client)
            .await
    }

    /// Sets the secret or the header, unless another admin has changed the URLs by now.
    async fn set_credential(&self, credential: Control, client: &Client) -> Result<Receiver> {
        let app = self.app_account();
        let protocol = self.protocol.as_str();
        Ok(client
            .set_target_credential(&app, protocol, credential, &self.address, self.token_url())
            .await?)
    }

    /// The OAuth token URL; empty if there is none.
    fn token_url(&self) -> &str {
        match self.protocol {
            Protocol::Scim => self.scim.token_address.as_deref().unwrap_or_default(),
            Protocol::Webhook => "",
        }
    }

    /// Runs all steps of [`add`](Self::add) but the last. In a dry run, returns its result.
    async fn prepare(
        &self,
        secret: &str,
        header: &str,
        client: &Client,
    ) -> Result<Option<Receiver>> {
        let protocol = self.protocol;
        let address = self.checked_address()?;
        check_secret(protocol, secret).map_err(|why| Error::invalid(why.to_string()))?;
        let header = normalize_header(header).map_err(|why| Error::invalid(why.to_string()))?;
        self.scim.attributes()?;
        event_types(&self.events)?;
        if client.sso().await?.issuer.is_empty() {
            let why = "SCIM target and webhook secrets are encrypted with the single sign-on keys, but single \
                sign-on is not set up";
            return Err(Error::invalid(why).hint("quorid sso init --help"));
        }
        let is_new_app = self.prepare_app(client).await?;
        // In a dry run, a new app was not created, so it cannot be changed.
        if is_new_app && client.is_dry_run() {
            return Ok(Some(self.preview(address)));
        }
        let app = self.app_account();
        let edits = self.edits(client).await?;
        client
            .update_account(account_update(app.clone(), edits))
            .await?;
        if client.is_dry_run() {
            return Ok(Some(self.preview(address)));
        }
        if self.paused {
            client
                .control_receiver(&app, protocol.as_str(), Control::Pause(()))
                .await?;
        }
        if !header.is_empty() {
            self.set_credential(Control::Header(header.to_string()), client)
                .await?;
        }
        Ok(None)
    }

    /// The edits that store the URL and the options in the app.
    async fn edits(&self, client: &Client) -> Result<Vec<AttributeEdit>> {
        let names = Names::read(client, Read::Stale).await?;
        let attribute = names.by_number(self.protocol.url_attribute());
        let mut edits = vec![AttributeEdit::replace(attribute, [self.checked_address()?])];
        if self.protocol == Protocol::Scim {
            for (number, values) in self.scim.attributes()? {
                edits.push(replace_or_clear(names.by_number(number), values));
            }
        } else if !self.events.is_empty() || supports(client, WEBHOOK_EVENTS).await? {
            // Below the attribute's feature level, even clearing it would be rejected.
            let types = event_types(&self.events)?;
            edits.push(replace_or_clear(names.by_number(WEBHOOK_EVENTS), types));
        }
        Ok(edits)
    }

    /// The result of a dry run.
    fn preview(&self, address: String) -> Receiver {
        Receiver {
            app: self.app.clone(),
            protocol: self.protocol.to_string(),
            address,
            events: self.events.clone(),
            ..Receiver::default()
        }
    }

    /// Parses `app` as an id if it is a UUID, and otherwise as a name.
    fn app_account(&self) -> AccountName {
        AccountName::meant_by(&self.app)
    }

    /// Rejects an app that already has a target for this protocol. For a webhook, creates the app
    /// if it is missing, and then returns true.
    async fn prepare_app(&self, client: &Client) -> Result<bool> {
        let Self { app, protocol, .. } = self;
        // A target without a secret does not count: an earlier `add` ended before its last step,
        // and this one completes it.
        let is_complete = |target: &Receiver| {
            target.protocol == protocol.as_str() && target.state != State::NoSecret.as_str()
        };
        match client.receivers(Some(&self.app_account())).await {
            Ok(targets) if targets.iter().any(is_complete) => Err(Error::invalid(format!(
                "{app} already has a {protocol} endpoint"
            ))
            .hint(format!("quorid provisioning secret {app}"))
            .hint(format!(
                "quorid service modify {app} --set {protocol}_address=URL"
            ))),
            Ok(_) => Ok(false),
            // Create a missing app only for a webhook. A new app has no access restrictions, so
            // with SCIM a typo in its name would provision every user.
            Err(ApiError::Rejected(why))
                if why.reason == Reason::AccountNotFound && *protocol == Protocol::Webhook =>
            {
                client.create_account(new_service(app, Vec::new())).await?;
                Ok(true)
            }
            Err(error) => Err(error.into()),
        }
    }

    /// Tests the added target if it uses SCIM, and returns what the admin should know.
    pub async fn warnings(&self, client: &Client) -> Result<Vec<String>> {
        match self.protocol {
            Protocol::Scim => test_new_target(&self.app_account(), self.scim.adopt, client).await,
            Protocol::Webhook => Ok(Vec::new()),
        }
    }
}

/// Tests a SCIM target that was just added, and returns what the admin should know.
pub async fn test_new_target(
    app: &AccountName,
    adopts: bool,
    client: &Client,
) -> Result<Vec<String>> {
    let findings = client
        .examine_receiver(app, Protocol::Scim.as_str())
        .await?;
    let mut warnings = Vec::new();
    if !findings.error.is_empty() {
        warnings.push(format!(
            "the endpoint was added, but its test failed: {}",
            findings.error
        ));
    }
    if !adopts {
        warnings.extend(existing_users(&findings));
    }
    Ok(warnings)
}

/// Whether a target keeps its SCIM token or its header with this URL and this token URL, which is
/// empty if there is none.
pub(crate) fn keeps_credential(stored: &Receiver, url: &str, token_url: &str) -> bool {
    let options = stored.options.as_ref();
    let stored_token_url = options.map_or("", |options| &options.token_address);
    is_same_origin(&stored.address, url) && is_same_origin(stored_token_url, token_url)
}

/// Generates a secret for signing webhooks.
#[must_use]
pub fn generate_webhook_secret() -> Zeroizing<String> {
    let mut key = Zeroizing::new([0; 32]);
    ThreadRandom.fill(key.as_mut_slice());
    webhook_secret(&key)
}

/// Formats the findings of a successful target test for the admin.
#[must_use]
pub fn describe_findings(findings: &TestReceiverResponse) -> Vec<String> {
    let missing = findings
        .lacks
        .iter()
        .map(|feature| format!("it is missing {}: {}", feature.name, feature.fallback));
    let advice = findings.advice.iter().cloned();
    missing
        .chain(advice)
        .chain(existing_users(findings))
        .collect()
}

/// The warning about accounts in the app that Quorid did not create. `None` if there are none.
fn existing_users(findings: &TestReceiverResponse) -> Option<String> {
    let names = &findings.existing;
    if names.is_empty() {
        return None;
    }
    let count = if findings.read_all {
        names.len().to_string()
    } else {
        format!("at least {}", names.len())
    };
    let named = names[..names.len().min(NAMED_MAX)].join(", ");
    let ellipsis = if names.len() > NAMED_MAX { ", ..." } else { "" };
    Some(format!(
        "users whose account in the app was not created by Quorid: {count} \
        ({named}{ellipsis}); Quorid takes over these accounts only if scim_adopts is set"
    ))
}
