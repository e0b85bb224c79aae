//! Test email, by which admins check the email settings of a server. The web console and the API
//! share it.

use std::time::Duration;

use quorid_languages::Language;
use quorid_outbound::email::{Email, EmailError};
use quorid_service::ServiceError;
use tokio::time::timeout;
use tracing::{info, warn};

use crate::call::Call;

/// Time limit for a test email. It is shorter than a client's default deadline, so that the reason
/// reaches the admin.
const SENT_WITHIN: Duration = Duration::from_secs(25);

/// Why a test email was not sent.
#[derive(Debug, thiserror::Error)]
pub enum TestEmailError {
    /// This server has no email settings.
    #[error("no mail server is configured")]
    NotConfigured,
    /// The SMTP server did not accept the email in time.
    #[error(
        "the mail server did not respond within {} s; port 465 needs the setting mail.tls = \"implicit\"",
        SENT_WITHIN.as_secs()
    )]
    Timeout,
    /// Sending failed.
    #[error(transparent)]
    Send(#[from] EmailError),
}

impl Call<'_> {
    /// Sends one email for an admin, without a retry. The inner error says why the SMTP server has
    /// not accepted it.
    pub async fn send_test_email(
        self,
        to: &str,
    ) -> Result<Result<(), TestEmailError>, ServiceError> {
        self.service
            .cluster()
            .authorize_test_email(self.caller, to)
            .await?;
        if self.caller.dry_run {
            return Ok(self
                .frontend
                .email()
                .map(drop)
                .ok_or(TestEmailError::NotConfigured));
        }
        let sent = self.deliver_test_email(to).await;
        match &sent {
            Ok(()) => info!(event = "test_mailed", to, "sent a test email to {to:?}"),
            Err(error) => {
                let why = error.to_string();
                warn!(
                    event = "mail_failed",
                    to, why, "failed to send a test email to {to:?}: {why}"
                );
            }
        }
        Ok(sent)
    }

    async fn deliver_test_email(self, to: &str) -> Result<(), TestEmailError> {
        let email_client = self.frontend.email().ok_or(TestEmailError::NotConfigured)?;
        let brand = email_client.brand(&self.frontend.service);
        let email = Email::new(
            Language::ENGLISH,
            &format!("Test email from {}", brand.name),
        )
        .paragraph("An admin requested this test. Your email settings work.")
        .fact("Sent by server", &self.frontend.name.to_string());
        match timeout(SENT_WITHIN, email_client.send(to, &brand, &email)).await {
            Ok(sent) => Ok(sent?),
            Err(_) => Err(TestEmailError::Timeout),
        }
    }
}
