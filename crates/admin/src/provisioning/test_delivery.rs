//! Test messages, by which admins check a provisioning target. The web console and the API share
//! them.

use quorid_directory::{ObjectSelector, provisioning::Protocol};
use quorid_outbound::provisioning::{Findings, TestError};
use quorid_service::provisioning::Error;

use crate::call::Call;

impl Call<'_> {
    /// Sends test requests to an app's SCIM target or webhook for an admin, without a retry. The
    /// outer error means that the test could not start; the inner one says why it failed.
    pub(super) async fn test_target(
        self,
        app: &ObjectSelector,
        protocol: Protocol,
    ) -> Result<Result<Findings, TestError>, Error> {
        let target = self
            .service
            .deliveries()
            .test_target(self.caller, app, protocol)
            .await?;
        if self.caller.dry_run {
            return Ok(Ok(Findings::default()));
        }
        Ok(quorid_outbound::provisioning::test(
            &self.frontend.service,
            &self.frontend.http_client,
            target,
        )
        .await)
    }
}
