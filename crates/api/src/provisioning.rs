//! Calls about SCIM provisioning and webhooks.
//!
//! A *target* (`Receiver` in the API) is an app's SCIM server or webhook endpoint. A *delivery* is
//! one request to a target. A *receipt* is the deprovisioning status of an account: which targets
//! have confirmed its current state.

use std::time::Duration;

use futures_util::Stream;

use crate::{
    AccountName, Client, Error, Read,
    client::pages,
    proto::{
        ControlReceiverRequest, GetReceiptRequest, ListReceiversRequest, PlannedDelivery,
        PreviewDeliveriesRequest, Receipt, Receiver, TestReceiverRequest, TestReceiverResponse,
        TickOffRequest, control_receiver_request::Control,
    },
};

impl Client {
    /// Lists all targets, or those of one app with their failed objects. Only for admins.
    pub async fn receivers(&self, app: Option<&AccountName>) -> Result<Vec<Receiver>, Error> {
        let app = app.map(ToString::to_string).unwrap_or_default();
        Ok(self
            .read(Read::Stale, ListReceiversRequest { app })
            .await?
            .receivers)
    }

    /// Changes the target of an app for `scim` or `webhook`. Only for admins.
    pub async fn control_receiver(
        &self,
        app: &AccountName,
        protocol: &str,
        control: Control,
    ) -> Result<Receiver, Error> {
        let request = ControlReceiverRequest {
            app: app.to_string(),
            protocol: protocol.to_owned(),
            control: Some(control),
            ..ControlReceiverRequest::default()
        };
        self.write(request).await
    }

    /// Sets the secret or the header of a target, unless its URL or its OAuth token URL has another
    /// scheme, host or port by now. `token_url` is empty if there is none. Only for admins.
    pub async fn set_target_credential(
        &self,
        app: &AccountName,
        protocol: &str,
        credential: Control,
        url: &str,
        token_url: &str,
    ) -> Result<Receiver, Error> {
        let request = ControlReceiverRequest {
            app: app.to_string(),
            protocol: protocol.to_owned(),
            request_id: String::new(),
            control: Some(credential),
            expected_url: url.to_owned(),
            expected_token_url: token_url.to_owned(),
        };
        self.write(request).await
    }

    /// Lets the leader send a request that changes nothing at a target. Only for admins.
    pub async fn examine_receiver(
        &self,
        app: &AccountName,
        protocol: &str,
    ) -> Result<TestReceiverResponse, Error> {
        let request = TestReceiverRequest {
            app: app.to_string(),
            protocol: protocol.to_owned(),
        };
        self.long_read(request).await
    }

    /// Streams what a target would get next. Only for admins.
    pub fn planned_deliveries(
        &self,
        app: &AccountName,
        protocol: &str,
    ) -> impl Stream<Item = Result<PlannedDelivery, Error>> + Send + use<> {
        self.preview(app, protocol, false)
    }

    /// Streams the local users who have an active account at an app's SCIM target that Quorid does
    /// not manage. Only for admins.
    pub fn existing_users(
        &self,
        app: &AccountName,
    ) -> impl Stream<Item = Result<PlannedDelivery, Error>> + Send + use<> {
        self.preview(app, "scim", true)
    }

    fn preview(
        &self,
        app: &AccountName,
        protocol: &str,
        existing: bool,
    ) -> impl Stream<Item = Result<PlannedDelivery, Error>> + Send + use<> {
        let (app, protocol) = (app.to_string(), protocol.to_owned());
        pages(self.clone(), move |client, page_token| {
            let request = PreviewDeliveriesRequest {
                app: app.clone(),
                protocol: protocol.clone(),
                page_token,
                existing,
            };
            async move {
                let page = client.read(Read::Linearizable, request).await?;
                Ok((page.deliveries, page.next_page_token))
            }
        })
    }

    /// Returns which targets have confirmed the current state of an account. Waits up to `wait` for
    /// pending confirmations, even across a leader change. For user managers and admins.
    pub async fn receipt(&self, account: &AccountName, wait: Duration) -> Result<Receipt, Error> {
        self.wait_for_receipt(account, wait, false).await
    }

    /// Like [`receipt`](Self::receipt), but SCIM targets are queried again to confirm that the user
    /// is deprovisioned.
    pub async fn fresh_receipt(
        &self,
        account: &AccountName,
        wait: Duration,
    ) -> Result<Receipt, Error> {
        self.wait_for_receipt(account, wait, true).await
    }

    /// Marks a disabled, expired or deleted user as deprovisioned from an app. `is_done = false`
    /// undoes that. For user managers and admins.
    pub async fn tick_off(
        &self,
        account: &AccountName,
        app: &AccountName,
        is_done: bool,
    ) -> Result<Receipt, Error> {
        let request = TickOffRequest {
            account: account.to_string(),
            app: app.to_string(),
            undo: !is_done,
            request_id: String::new(),
        };
        self.write(request).await
    }

    /// Polls until no confirmation is pending or `wait` has passed. With `query_targets`, the first
    /// call has the SCIM targets queried again.
    async fn wait_for_receipt(
        &self,
        account: &AccountName,
        wait: Duration,
        mut query_targets: bool,
    ) -> Result<Receipt, Error> {
        /// Time for which one call waits. It is below the time limit of an attempt.
        const STEP_MS: u32 = 200;
        let until = tokio::time::Instant::now() + wait;
        loop {
            let remaining = until.saturating_duration_since(tokio::time::Instant::now());
            let wait_ms =
                u32::try_from(remaining.as_millis()).map_or(STEP_MS, |ms| ms.min(STEP_MS));
            let request = GetReceiptRequest {
                account: account.to_string(),
                wait_ms,
                ask: std::mem::take(&mut query_targets),
            };
            let receipt = self.read(Read::Linearizable, request).await?;
            let is_last_step = wait_ms < STEP_MS;
            let mut confirmations = receipt.confirmations.iter();
            let is_pending = confirmations.any(|confirmation| confirmation.pending);
            if is_last_step || !is_pending {
                return Ok(receipt);
            }
        }
    }
}
