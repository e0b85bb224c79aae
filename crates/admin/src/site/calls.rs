//! gRPC services `Site`, `Certificates` and `Doctor`: settings of all servers, and their checks.

use std::time::Duration;

use quorid_api::proto::{
    AcmeSettings, AcmeStatus, CertificateStatus, ChangeCertificatesRequest, ChangeSiteRequest,
    Check, DeleteAcmeRequest, GetCertificatesRequest, GetSiteRequest, RenewAcmeRequest,
    RunChecksRequest, RunChecksResponse, SiteSettings, UpdateAcmeRequest,
};
use quorid_service::AtRevision;

use super::acme;
use crate::{
    call::{Call, CallResult},
    patch,
    status::RequestError,
};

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

    pub(crate) async fn update_acme(self, request: UpdateAcmeRequest) -> CallResult<AcmeStatus> {
        let status = self.frontend.certificates(self.caller).await?.value;
        let stored = status.acme.and_then(|acme| acme.settings);
        let stored = stored.unwrap_or_default();
        let directory = merge_acme(stored.clone(), &request)?.directory;
        let settings = merge_acme(acme::inherited(stored, &directory), &request)?;
        let change = ChangeCertificatesRequest {
            acme: Some(settings.clone()),
            eab_key: request.eab_key,
            agree_tos: request.agree_tos,
            ..ChangeCertificatesRequest::default()
        };
        let mut changed = self.change_acme(change).await?;
        if self.caller.dry_run {
            changed.value.settings = Some(settings);
        }
        Ok(changed)
    }

    pub(crate) async fn delete_acme(self, _: DeleteAcmeRequest) -> CallResult<()> {
        let change = ChangeCertificatesRequest {
            remove_acme: true,
            ..ChangeCertificatesRequest::default()
        };
        Ok(self.change_acme(change).await?.map(drop))
    }

    pub(crate) async fn renew_acme(self, request: RenewAcmeRequest) -> CallResult<AcmeStatus> {
        let Some(call) = self.first_attempt(&request.request_id, &request).await? else {
            let status = self.frontend.certificates(self.caller).await?;
            return Ok(status.map(|status| status.acme.unwrap_or_default()));
        };
        let change = ChangeCertificatesRequest {
            renew_now: true,
            ..ChangeCertificatesRequest::default()
        };
        let changed = self.change_acme(change).await?;
        call.use_up_key().await;
        Ok(changed)
    }

    async fn change_acme(self, change: ChangeCertificatesRequest) -> CallResult<AcmeStatus> {
        let changed = self.change_certificates(change).await?;
        Ok(changed.map(|status| status.acme.unwrap_or_default()))
    }

    pub(crate) async fn run_checks(self, _: RunChecksRequest) -> CallResult<RunChecksResponse> {
        // Accept no cached server reports, because the caller may just have applied a fix.
        let checks = Box::pin(self.frontend.run_checks(self.caller, Duration::ZERO)).await?;
        let checks: Vec<Check> = checks.into_iter().map(Into::into).collect();
        let healthy = !checks.iter().any(Check::is_problem);
        Ok(AtRevision {
            value: RunChecksResponse { checks, healthy },
            revision: self.service.revision(),
        })
    }

    pub(crate) async fn get_site(self, _: GetSiteRequest) -> CallResult<SiteSettings> {
        Ok(self.site().await?)
    }

    pub(crate) async fn change_site(self, request: ChangeSiteRequest) -> CallResult<SiteSettings> {
        self.store_site(&request).await?;
        Ok(self.site().await?)
    }
}

fn merge_acme(
    stored: AcmeSettings,
    request: &UpdateAcmeRequest,
) -> Result<AcmeSettings, RequestError> {
    let stored = UpdateAcmeRequest {
        acme: Some(AcmeStatus {
            settings: Some(stored),
            ..AcmeStatus::default()
        }),
        ..UpdateAcmeRequest::default()
    };
    let merged = patch::merge(&stored, request, request.update_mask.as_ref())?;
    Ok(merged
        .acme
        .and_then(|acme| acme.settings)
        .unwrap_or_default())
}
