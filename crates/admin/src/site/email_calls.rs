//! gRPC service `quorid.v1.Mail`: tests of a server's email settings.

use quorid_api::proto::{SendTestMailRequest, SendTestMailResponse};
use quorid_directory::AttributeSyntax;
use quorid_service::AtRevision;

use crate::{
    call::{Call, CallResult},
    status::RequestError,
};

impl Call<'_> {
    pub(crate) async fn send_test_mail(
        self,
        request: SendTestMailRequest,
    ) -> CallResult<SendTestMailResponse> {
        let to = AttributeSyntax::Mail.parse(&request.to);
        let to = to.map_err(|why| RequestError::Value {
            attribute: "mail".to_owned(),
            why,
        })?;
        let (frontend, to) = (self.frontend, to.to_string());
        let sent = frontend.send_test_email(self.caller, &to).await?;
        let email = frontend.email();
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
