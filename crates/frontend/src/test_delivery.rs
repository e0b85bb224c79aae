//! Test messages, by which admins check a provisioning target. The web console and the API share
//! them.

use quorid_directory::{ObjectSelector, provisioning::Protocol};
use quorid_outbound::provisioning::{Findings, TestError};
use quorid_service::{Caller, provisioning::Error};

use super::Frontend;

impl Frontend {
    /// Sends test requests to an app's SCIM target or webhook for an admin, without a retry. The
    /// outer error means that the test could not start; the inner one says why it failed.
    pub async fn test_target(
        &self,
        caller: &Caller,
        app: &ObjectSelector,
        protocol: Protocol,
    ) -> Result<Result<Findings, TestError>, Error> {
        let target = self
            .service
            .deliveries()
            .test_target(caller, app, protocol)
            .await?;
        if caller.dry_run {
            return Ok(Ok(Findings::default()));
        }
        Ok(quorid_outbound::provisioning::test(&self.service, &self.http_client, target).await)
    }
}
