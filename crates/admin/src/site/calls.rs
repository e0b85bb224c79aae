//! gRPC services `Site`, `Certificates` and `Doctor`: settings of all servers, and their checks.

use std::time::Duration;

use quorid_api::proto::{
    CertificateStatus, ChangeCertificatesRequest, ChangeSiteRequest, GetCertificatesRequest,
    GetSiteRequest, RunChecksRequest, RunChecksResponse, SiteSettings,
};
use quorid_service::AtRevision;

use crate::call::{Call, CallResult};

impl Call<'_> {
    pub(crate) async fn get_certificates(
        self,
        request: GetCertificatesRequest,
    ) -> CallResult<CertificateStatus> {
        let certificates = self.service.certificates();
        let stored = if request.stale {
            certificates.local(self.caller).await?
        } else {
            certificates.current(self.caller).await?
        };
        Ok(self.frontend.certificate_status(stored).await?)
    }

    pub(crate) async fn change_certificates(
        self,
        request: ChangeCertificatesRequest,
    ) -> CallResult<CertificateStatus> {
        self.frontend
            .change_certificates(self.caller, &request)
            .await?;
        Ok(self.frontend.certificates(self.caller).await?)
    }

    pub(crate) async fn run_checks(self, _: RunChecksRequest) -> CallResult<RunChecksResponse> {
        // Accept no cached server reports, because the caller may just have applied a fix.
        let checks = Box::pin(self.frontend.run_checks(self.caller, Duration::ZERO)).await?;
        Ok(AtRevision {
            value: RunChecksResponse {
                checks: checks.into_iter().map(Into::into).collect(),
            },
            revision: self.service.revision(),
        })
    }

    pub(crate) async fn get_site(self, _: GetSiteRequest) -> CallResult<SiteSettings> {
        Ok(self.frontend.site(self.caller).await?)
    }

    pub(crate) async fn change_site(self, request: ChangeSiteRequest) -> CallResult<SiteSettings> {
        self.frontend.change_site(self.caller, &request).await?;
        Ok(self.frontend.site(self.caller).await?)
    }
}
