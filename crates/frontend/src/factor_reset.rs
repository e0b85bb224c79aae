//! Reset of an account's second factors, with a mail to its owner. The web console and the API share it.

use quorid_directory::{ObjectSelector, RequestId};
use quorid_service::{AtRevision, Caller, SecondFactorReset, ServiceError};
use tracing::{info, warn};

use super::Frontend;

/// Whether the owner of an account was told by mail that their second factors were reset.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum FactorResetMailOutcome {
    /// The mail server has accepted the mail.
    Sent,
    /// The account had no second factor, so nothing has changed.
    NotNeeded,
    /// No mail was sent, for this reason.
    NotSent(String),
}

impl Frontend {
    /// Resets the second factors of an account, and tells its owner. A reset stays valid if the mail fails.
    pub async fn reset_factors(
        &self,
        caller: &Caller,
        account: ObjectSelector,
        request: Option<RequestId>,
    ) -> Result<(AtRevision<SecondFactorReset>, FactorResetMailOutcome), ServiceError> {
        let reset = self
            .service
            .factors()
            .reset(caller, account, request)
            .await?;
        if !reset.value.had_factors || caller.dry_run {
            return Ok((reset, FactorResetMailOutcome::NotNeeded));
        }
        let account = &reset.value.login_name;
        let outcome = match self.mail_reset(&reset.value).await {
            Ok(()) => {
                info!(
                    event = "reset_mailed",
                    account, "a reset of second factors was mailed for {account:?}"
                );
                FactorResetMailOutcome::Sent
            }
            Err(why) => {
                warn!(
                    event = "mail_failed",
                    account, why, "a reset of second factors was not mailed for {account:?}: {why}"
                );
                FactorResetMailOutcome::NotSent(why)
            }
        };
        Ok((reset, outcome))
    }

    async fn mail_reset(&self, reset: &SecondFactorReset) -> Result<(), String> {
        let mail = self.mail().ok_or("no mail server is configured")?;
        if reset.mail_address.is_empty() {
            return Err("the account has no mail address".to_owned());
        }
        let (language, site) = (mail.language(&reset.locale), mail.site(&self.service));
        let values = [("name", reset.login_name.as_str()), ("site", &site)];
        let text = language.format("notice-factors-reset-mail", &values) + "\n";
        let sent = mail.send(
            &reset.mail_address,
            language.text("notice-factors-reset"),
            text,
        );
        sent.await.map_err(|why| why.to_string())
    }
}
