//! gRPC services `Site`, `Certificates` and `Doctor`: settings of all servers, and their checks.

use std::time::Duration;

use quorid_api::proto::{
    CertificateStatus, ChangeCertificatesRequest, ChangeSiteRequest, GetCertificatesRequest,
    GetSiteRequest, RunChecksRequest, RunChecksResponse, SiteSettings,
};
use quorid_service::AtRevision;

use super::call::{GrpcCall, GrpcResult};

impl GrpcCall<'_> {
    pub(super) async fn get_certificates(
        self,
        request: GetCertificatesRequest,
    ) -> GrpcResult<CertificateStatus> {
        let certificates = self.service.certificates();
        let stored = if request.stale {
            certificates.local(self.caller).await?
        } else {
            certificates.current(self.caller).await?
        };
        Ok(self.frontend.certificate_status(stored).await?)
    }

    pub(super) async fn change_certificates(
        self,
        request: ChangeCertificatesRequest,
    ) -> GrpcResult<CertificateStatus> {
        self.frontend
            .change_certificates(self.caller, &request)
            .await?;
        Ok(self.frontend.certificates(self.caller).await?)
    }

    pub(super) async fn run_checks(self, _: RunChecksRequest) -> GrpcResult<RunChecksResponse> {
        // Accept no cached server reports, because the caller may just have applied a fix.
        let checks = Box::pin(self.frontend.run_checks(self.caller, Duration::ZERO)).await?;
        Ok(AtRevision {
            value: RunChecksResponse {
                checks: checks.into_iter().map(Into::into).collect(),
            },
            revision: self.service.revision(),
        })
    }

    pub(super) async fn get_site(self, _: GetSiteRequest) -> GrpcResult<SiteSettings> {
        Ok(self.frontend.site(self.caller).await?)
    }

    pub(super) async fn change_site(self, request: ChangeSiteRequest) -> GrpcResult<SiteSettings> {
        self.frontend.change_site(self.caller, &request).await?;
        Ok(self.frontend.site(self.caller).await?)
    }
}
