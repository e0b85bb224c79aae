//! gRPC service `quorid.v1.Site`: scheduled backups.

use quorid_api::proto::{
    BackupStatus, ChangeSiteRequest, GetBackupsRequest, SiteSettings, StartBackupRequest,
    UpdateBackupsRequest,
};

use super::backups;
use crate::{
    call::{Call, CallResult},
    patch,
};

impl Call<'_> {
    pub(crate) async fn get_backups(self, _: GetBackupsRequest) -> CallResult<BackupStatus> {
        Ok(self.site().await?.map(status))
    }

    pub(crate) async fn update_backups(
        self,
        request: UpdateBackupsRequest,
    ) -> CallResult<BackupStatus> {
        let site = self.site().await?.value;
        let recipients = backups::recipients(&site);
        let stored = UpdateBackupsRequest {
            backups: Some(status(site)),
            ..UpdateBackupsRequest::default()
        };
        let mask = request.update_mask.as_ref();
        let merged = patch::merge("UpdateBackupsRequest", &stored, &request, mask)?;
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
        let mut changed = self.change_site(change).await?.map(status);
        if self.caller.dry_run {
            changed.value.settings = Some(settings);
        }
        Ok(changed)
    }

    pub(crate) async fn start_backup(self, _: StartBackupRequest) -> CallResult<BackupStatus> {
        let change = ChangeSiteRequest {
            back_up_now: true,
            ..ChangeSiteRequest::default()
        };
        Ok(self.change_site(change).await?.map(status))
    }
}

fn status(site: SiteSettings) -> BackupStatus {
    BackupStatus {
        settings: site.backups,
        warning: site.backup_gap,
        due_revision: site.backup_due_revision,
        locations: site.report.unwrap_or_default().places,
    }
}
