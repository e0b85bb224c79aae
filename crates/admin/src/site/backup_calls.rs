//! gRPC service `quorid.v1.Site`: scheduled backups.

use quorid_api::proto::{
    BackupSettings, BackupStatus, ChangeSiteRequest, GetBackupsRequest, SiteSettings,
    StartBackupRequest, UpdateBackupsRequest,
};

use super::backups;
use crate::{
    call::{Call, CallResult},
    convert, patch,
    status::RequestError,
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
        let stored = site.backups.unwrap_or_default();
        let given = merge(BackupSettings::default(), &request)?;
        let mut settings = merge(inherited(stored, &given), &request)?;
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

fn merge(
    stored: BackupSettings,
    request: &UpdateBackupsRequest,
) -> Result<BackupSettings, RequestError> {
    let stored = UpdateBackupsRequest {
        backups: Some(BackupStatus {
            settings: Some(stored),
            ..BackupStatus::default()
        }),
        ..UpdateBackupsRequest::default()
    };
    let merged = patch::merge(&stored, request, request.update_mask.as_ref())?;
    Ok(merged
        .backups
        .and_then(|status| status.settings)
        .unwrap_or_default())
}

/// Returns the stored settings without those that the given ones make obsolete.
fn inherited(mut stored: BackupSettings, given: &BackupSettings) -> BackupSettings {
    // An access key and a role are alternatives.
    if !given.access_key.is_empty() {
        stored.role.clear();
    }
    if !given.role.is_empty() {
        stored.access_key.clear();
    }
    // The addressing style depends on the URL.
    if !given.bucket.is_empty() && given.bucket != stored.bucket {
        stored.virtual_hosted = false;
    }
    stored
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_access_key_and_a_role_replace_each_other() {
        let none = BackupSettings::default();
        let key = BackupSettings {
            access_key: "id".to_owned(),
            ..BackupSettings::default()
        };
        let role = BackupSettings {
            role: "instance".to_owned(),
            ..BackupSettings::default()
        };
        for (stored, given, expected) in [
            (&key, &role, &none),
            (&role, &key, &none),
            (&key, &none, &key),
            (&role, &none, &role),
        ] {
            assert_eq!(inherited(stored.clone(), given), *expected);
        }
    }

    #[test]
    fn only_a_new_bucket_resets_the_addressing_style() {
        let bucket = |url: &str, virtual_hosted| BackupSettings {
            bucket: url.to_owned(),
            virtual_hosted,
            ..BackupSettings::default()
        };
        for (url, is_kept) in [
            ("", true),
            ("https://a.example", true),
            ("https://b.example", false),
        ] {
            let settings = inherited(bucket("https://a.example", true), &bucket(url, false));
            assert_eq!(settings.virtual_hosted, is_kept, "{url}");
        }
    }
}
