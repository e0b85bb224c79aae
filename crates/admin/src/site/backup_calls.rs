//! gRPC service `quorid.v1.Site`: scheduled backups.

use quorid_api::proto::{
    BackupStatus, ChangeSiteRequest, GetBackupsRequest, SiteSettings, StartBackupRequest,
    UpdateBackupsRequest,
};

use super::backups;
use crate::{
    call::{Call, CallResult},
    convert, patch,
};

impl Call<'_> {
    pub(crate) async fn get_backups(self, _: GetBackupsRequest) -> CallResult<BackupStatus> {
        let etag = self.site_etag().await?;
        Ok(self.site().await?.map(|site| status(site, etag)))
    }

    pub(crate) async fn update_backups(
        self,
        request: UpdateBackupsRequest,
    ) -> CallResult<BackupStatus> {
        let site = self.site().await?.value;
        let recipients = backups::recipients(&site);
        let stored = UpdateBackupsRequest {
            backups: Some(status(site, String::new())),
            ..UpdateBackupsRequest::default()
        };
        let mask = request.update_mask.as_ref();
        let merged = patch::merge(&stored, &request, mask)?;
        let mut settings = merged
            .backups
            .and_then(|status| status.settings)
            .unwrap_or_default();
        // Backups in a bucket must be encrypted, by default to the keys that are in use.
        if settings.recipients.is_empty() && !settings.bucket.is_empty() {
            settings.recipients = recipients;
        }
        let change = ChangeSiteRequest {
            backups: Some(settings.clone()),
            bucket_secret: request.secret,
            skip_test: request.skip_test,
            ..ChangeSiteRequest::default()
        };
        let version = convert::expected_version(&request.etag)?;
        self.store_site_at(&change, version).await?;
        let mut changed = self.get_backups(GetBackupsRequest {}).await?;
        if self.caller.dry_run {
            changed.value.settings = Some(settings);
        }
        Ok(changed)
    }

    pub(crate) async fn start_backup(
        self,
        request: StartBackupRequest,
    ) -> CallResult<BackupStatus> {
        if let Some(call) = self.first_attempt(&request.request_id, &request).await? {
            let change = ChangeSiteRequest {
                back_up_now: true,
                ..ChangeSiteRequest::default()
            };
            self.store_site(&change).await?;
            call.use_up_key().await;
        }
        self.get_backups(GetBackupsRequest {}).await
    }
}

fn status(site: SiteSettings, etag: String) -> BackupStatus {
    BackupStatus {
        etag,
        settings: site.backups,
        warning: site.backup_gap,
        due_revision: site.backup_due_revision,
        locations: site.report.unwrap_or_default().places,
    }
}
