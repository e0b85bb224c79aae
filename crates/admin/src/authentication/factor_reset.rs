//! Reset of an account's second factors, with an email to its owner. The web console and the API
//! share it.

use quorid_directory::ObjectSelector;
use quorid_outbound::email::{Email, EmailError};
use quorid_service::{AtRevision, SecondFactorReset, ServiceError};
use tracing::{info, warn};

use crate::call::Call;

/// Whether the owner of an account was told by email that their second factors were reset.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum FactorResetEmailOutcome {
    /// The SMTP server has accepted the email.
    Sent,
    /// The account had no second factor, or an invitation will tell its owner.
    NotNeeded,
    /// No email was sent, for this reason.
    NotSent(String),
}

#[derive(Debug, thiserror::Error)]
enum NotifyError {
    #[error("no mail server is configured")]
    NotConfigured,
    #[error("the user has no email address")]
    NoAddress,
    #[error(transparent)]
    Send(#[from] EmailError),
}

impl Call<'_> {
    /// Resets the second factors of an account, and notifies its owner. A reset stays valid if the
    /// email fails.
    pub async fn reset_mfa(
        self,
        account: ObjectSelector,
    ) -> Result<(AtRevision<SecondFactorReset>, FactorResetEmailOutcome), ServiceError> {
        let factors = self.service.factors();
        let reset = factors.reset(self.caller, account, None).await?;
        let outcome = self.notify_owner(&reset.value).await;
        Ok((reset, outcome))
    }

    pub(super) async fn notify_owner(self, reset: &SecondFactorReset) -> FactorResetEmailOutcome {
        if !reset.had_factors || self.caller.dry_run {
            return FactorResetEmailOutcome::NotNeeded;
        }
        if reset.is_keyed_retry {
            let why = "a retry sends no email; the first request may have sent one";
            return FactorResetEmailOutcome::NotSent(why.to_owned());
        }
        let account = &reset.owner.login_name;
        match self.email_reset(reset).await {
            Ok(()) => {
                info!(
                    event = "reset_mailed",
                    account, "sent an MFA reset email to {account:?}"
                );
                FactorResetEmailOutcome::Sent
            }
            Err(error) => {
                let why = error.to_string();
                warn!(
                    event = "mail_failed",
                    account, why, "failed to send an MFA reset email to {account:?}: {why}"
                );
                FactorResetEmailOutcome::NotSent(why)
            }
        }
    }

    async fn email_reset(self, reset: &SecondFactorReset) -> Result<(), NotifyError> {
        let email_client = self.frontend.email().ok_or(NotifyError::NotConfigured)?;
        let owner = &reset.owner;
        if owner.address.is_empty() {
            return Err(NotifyError::NoAddress);
        }
        let language = email_client.language(&owner.locale);
        let brand = email_client.brand(&self.frontend.service);
        let email = Email::new(language, language.text("notice-factors-reset"))
            .greet(&owner.name)
            .paragraph(&language.format("notice-factors-reset-lead", &[("site", &brand.name)]))
            .paragraph(language.text("notice-factors-reset-next"))
            .paragraph(language.text("notice-factors-reset-unexpected"))
            .fact(language.text("email-username"), &owner.login_name);
        Ok(email_client.send(&owner.address, &brand, &email).await?)
    }
}
