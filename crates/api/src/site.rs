//! Calls about settings of all servers: email, scheduled backups and certificates; and their
//! checks.

pub(crate) mod backup;

use std::time::Duration;

use crate::{
    Client, Error, Read,
    proto::{
        CertificateStatus, ChangeCertificatesRequest, ChangeSiteRequest, Check,
        GetCertificatesRequest, GetSiteRequest, RunChecksRequest, SiteSettings,
    },
    transport::retries::{CallRoutingAndRetryPolicy, CallTargetServers, FailedCallTries},
};

/// Time for which the checks look for a leader that the first server did not know.
const LEADER_WAIT: Duration = Duration::from_secs(4);

impl Check {
    /// Whether the status is `warning` or `failed`.
    #[must_use]
    pub fn is_problem(&self) -> bool {
        matches!(self.status.as_str(), "warning" | "failed")
    }
}

impl Client {
    /// Returns the settings for email and backups, and the state of the backups. Only for admins.
    pub async fn site(&self) -> Result<SiteSettings, Error> {
        self.read(Read::Linearizable, GetSiteRequest {}).await
    }

    /// Changes the settings for email or backups, and returns the new ones. Only for admins.
    pub async fn change_site(&self, change: ChangeSiteRequest) -> Result<SiteSettings, Error> {
        // The server tests the SMTP server or the bucket before it responds, which can take long.
        self.long_write(change).await
    }

    /// Returns the state of ACME, of the servers' certificates and of CA recovery. Only for admins.
    pub async fn certificates(&self) -> Result<CertificateStatus, Error> {
        self.read(Read::Linearizable, GetCertificatesRequest::default())
            .await
    }

    /// Returns the public keys to which backups are encrypted. Only a linearizable read needs a
    /// leader; any other may be stale. Only for admins.
    pub async fn backup_recipients(&self, read: Read) -> Result<Vec<String>, Error> {
        let stale = read != Read::Linearizable;
        let status = self.read(read, GetCertificatesRequest { stale }).await?;
        Ok(status.backup_recipients)
    }

    /// Changes the settings for certificates, and returns the new state. Only for admins.
    pub async fn change_certificates(
        &self,
        change: ChangeCertificatesRequest,
    ) -> Result<CertificateStatus, Error> {
        self.write_without_id(change).await
    }

    /// Runs the checks of `quorid doctor`, even without a quorum. Only for admins.
    pub async fn run_checks(&self) -> Result<Vec<Check>, Error> {
        let mut tries = FailedCallTries::default();
        let plan = self.plan(CallTargetServers::Any, false);
        let checks = self
            .call_with_trail(&plan, RunChecksRequest {}, &mut tries)
            .await?
            .checks;
        let is_quorum_failure = |check: &Check| check.id == "quorum" && check.status == "failed";
        if !checks.iter().any(is_quorum_failure) {
            return Ok(checks);
        }
        // The server that responded may be cut off from a majority that still works. If a leader
        // can be found, its checks are the better result.
        let plan = CallRoutingAndRetryPolicy {
            deadline: LEADER_WAIT,
            ..self.long_call_plan(CallTargetServers::Leader, false)
        };
        let leader_response = self
            .call_with_trail(&plan, RunChecksRequest {}, &mut tries)
            .await;
        Ok(leader_response.map_or(checks, |response| response.checks))
    }
}
