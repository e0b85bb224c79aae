//! Test mail, by which admins check the mail settings of a server. The web console and the API share it.

use std::time::Duration;

use quorid_languages::Language;
use quorid_outbound::mail::{Email, MailError};
use quorid_service::{Caller, ServiceError};
use tokio::time::timeout;
use tracing::{info, warn};

use super::Frontend;

/// Time limit for a test mail. It is shorter than a client's default deadline, so that the reason reaches the admin.
const SENT_WITHIN: Duration = Duration::from_secs(25);

/// Why a test email was not sent.
#[derive(Debug, thiserror::Error)]
pub enum TestMailError {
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
    Send(#[from] MailError),
}

impl Frontend {
    /// Sends one mail for an admin, without a retry. The inner error says why the mail server has not accepted it.
    pub async fn send_test_mail(
        &self,
        caller: &Caller,
        to: &str,
    ) -> Result<Result<(), TestMailError>, ServiceError> {
        self.service
            .cluster()
            .authorize_test_mail(caller, to)
            .await?;
        let sent = self.deliver_test_mail(to).await;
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

    async fn deliver_test_mail(&self, to: &str) -> Result<(), TestMailError> {
        let mail = self.mail().ok_or(TestMailError::NotConfigured)?;
        let brand = mail.brand(&self.service);
        let email = Email::new(
            Language::ENGLISH,
            &format!("Test email from {}", brand.name),
        )
        .paragraph("An admin requested this test. Your email settings work.")
        .fact("Sent by server", &self.name.to_string());
        match timeout(SENT_WITHIN, mail.send(to, &brand, &email)).await {
            Ok(sent) => Ok(sent?),
            Err(_) => Err(TestMailError::Timeout),
        }
    }
}
