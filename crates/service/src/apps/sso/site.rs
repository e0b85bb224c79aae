//! Reads and changes the settings of the site, and encrypts their secrets.

use quorid_directory::{BackupSchedule, Revision, Site, SiteEmail, StateView as _};
use zeroize::Zeroizing;

use super::{Sso, SsoAvailability, SsoUpdateError};
use crate::{AtRevision, Caller, ServiceError};

/// Purpose under which the secrets of SMTP server and bucket are encrypted.
const SECRET: &str = "site secret";

/// A change of the site's settings. Fields that are `None` keep their value.
#[derive(Debug, Default)]
pub struct SiteUpdate {
    /// The new SMTP server. `Some(None)` removes it.
    pub mail: Option<Option<SiteEmail>>,
    /// The new schedule of backups.
    pub backups: Option<BackupSchedule>,
    /// Whether a backup is due even if the schedule is unchanged.
    pub requests_backup: bool,
}

impl SiteUpdate {
    /// Applies the change to `site`. `next_revision` is the earliest revision that the change can
    /// get. If a backup is due, backups from before that revision count as outdated.
    pub(super) fn apply(&self, site: &mut Site, next_revision: Revision) {
        if let Some(email) = &self.mail {
            site.mail.clone_from(email);
        }
        let changed = self
            .backups
            .as_ref()
            .filter(|backups| **backups != site.backups);
        if self.requests_backup || changed.is_some() {
            site.backup_due = Some(next_revision);
        }
        if let Some(backups) = changed {
            site.backups = backups.clone();
        }
    }
}

impl Sso<'_> {
    /// Returns the current settings of the site to an admin.
    pub async fn current_site(self, caller: &Caller) -> Result<AtRevision<Site>, ServiceError> {
        let what = "reading the email and backup settings";
        self.service.read_as_admin(caller, what).await?;
        let site = self.site()?.unwrap_or_default();
        AtRevision::read_from(&self.service.node.read()?, site)
    }

    /// Returns the settings of the site as this server knows them; `None` without single sign-on.
    pub fn site(self) -> Result<Option<Site>, ServiceError> {
        Ok(match self.availability()? {
            SsoAvailability::Off => None,
            SsoAvailability::Ready(issuer) => Some(issuer.site.clone()),
            SsoAvailability::SecretMissing => {
                let stored = self.service.node.read()?.sso_configuration()?;
                stored.map(|configuration| configuration.site)
            }
        })
    }

    /// Encrypts a secret of the site's settings.
    pub fn wrap_site_secret(self, secret: &str) -> Result<Vec<u8>, SsoUpdateError> {
        match self.availability()? {
            SsoAvailability::Off => Err(SsoUpdateError::NoIssuer),
            SsoAvailability::SecretMissing => Err(ServiceError::SecretMissing.into()),
            SsoAvailability::Ready(issuer) => Ok(self.encrypt(&issuer, SECRET, secret.as_bytes())),
        }
    }

    /// Decrypts a secret of the site's settings. `None` if there is none, or this server does not
    /// have the cluster secret.
    #[must_use]
    pub fn site_secret(self, wrapped: &[u8]) -> Option<Zeroizing<String>> {
        let Ok(SsoAvailability::Ready(issuer)) = self.availability() else {
            return None;
        };
        let secret = issuer.decrypt(SECRET, wrapped)?;
        Some(Zeroizing::new(
            String::from_utf8_lossy(&secret).into_owned(),
        ))
    }
}
