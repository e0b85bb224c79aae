//! gRPC service `quorid.v1.Mail`: the email settings, and their test.

use quorid_api::proto::{
    ChangeSiteRequest, DeleteEmailRequest, EmailStatus, GetEmailRequest, MailSettings,
    SendTestMailRequest, SendTestMailResponse, UpdateEmailRequest,
};
use quorid_directory::AttributeSyntax;
use quorid_service::AtRevision;

use crate::{
    call::{Call, CallResult},
    convert, patch,
    status::RequestError,
};

impl Call<'_> {
    pub(crate) async fn get_email(self, _: GetEmailRequest) -> CallResult<EmailStatus> {
        let etag = self.site_etag().await?;
        Ok(self.site().await?.map(|site| EmailStatus {
            etag,
            settings: Some(site.mail.unwrap_or_default()),
            has_secret: !site.mail_secret_fingerprint.is_empty(),
            overridden_by: site.report.unwrap_or_default().servers_with_own_mail,
        }))
    }

    pub(crate) async fn update_email(self, request: UpdateEmailRequest) -> CallResult<EmailStatus> {
        let stored = UpdateEmailRequest {
            email: Some(self.get_email(GetEmailRequest {}).await?.value),
            ..UpdateEmailRequest::default()
        };
        let mask = request.update_mask.as_ref();
        let merged = patch::merge(&stored, &request, mask)?;
        let email = merged.email.unwrap_or_default();
        let change = ChangeSiteRequest {
            mail: email.settings.clone(),
            mail_secret: request.secret,
            skip_test: request.skip_test,
            ..ChangeSiteRequest::default()
        };
        let version = convert::expected_version(&request.etag)?;
        self.store_site_at(&change, version).await?;
        if self.caller.dry_run {
            return self.at_current_revision(email);
        }
        self.get_email(GetEmailRequest {}).await
    }

    pub(crate) async fn delete_email(self, request: DeleteEmailRequest) -> CallResult<()> {
        let change = ChangeSiteRequest {
            mail: Some(MailSettings::default()),
            ..ChangeSiteRequest::default()
        };
        let version = convert::expected_version(&request.etag)?;
        self.store_site_at(&change, version).await?;
        self.at_current_revision(())
    }

    pub(crate) async fn send_test_mail(
        self,
        request: SendTestMailRequest,
    ) -> CallResult<SendTestMailResponse> {
        let to = AttributeSyntax::Mail.parse(&request.to);
        let to = to.map_err(|why| RequestError::Argument { field: "to", why })?;
        let to = to.to_string();
        let mut sent = Ok(());
        if let Some(call) = self.first_attempt(&request.request_id, &request).await? {
            sent = self.send_test_email(&to).await?;
            if sent.is_ok() {
                call.use_up_key().await;
            }
        }
        let email = self.frontend.email();
        Ok(AtRevision {
            value: SendTestMailResponse {
                mail_server: email.map_or_else(String::new, |email| email.settings.server()),
                error: sent
                    .err()
                    .map_or_else(String::new, |error| error.to_string()),
            },
            revision: self.service.revision(),
        })
    }
}
