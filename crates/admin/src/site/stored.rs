//! Reads, tests and changes the site's settings for email and backups. The web console and the API
//! share this.
//!
//! The *site's settings* are stored in the replicated state, as part of the configuration of single
//! sign-on. So they apply to all servers, and can be changed only once an issuer is set.

use std::{sync::Arc, time::Duration};

use quorid_api::proto::{self, BackupSettings, ChangeSiteRequest, SiteSettings};
use quorid_directory::{BackupSchedule, Bucket, BucketRole, Revision, SiteEmail};
use quorid_formats::backup_key::BackupPublicKey;
use quorid_frontend::{backups, invalid};
use quorid_languages::Language;
use quorid_outbound::{
    bucket,
    email::{EmailSettings, MailTlsMode},
};
use quorid_service::{
    AtRevision, ServiceError, SiteUpdate, SsoUpdate, SsoUpdateError, hide_fingerprint,
    secret_fingerprint,
};
use tokio::time::timeout;
use zeroize::Zeroizing;

use crate::call::Call;

/// Time limit for trying an SMTP server or a bucket. Both together stay below a client's default
/// deadline.
const TEST_TIMEOUT: Duration = Duration::from_secs(12);

impl Call<'_> {
    /// Returns the settings to an admin, with the reports of all servers.
    pub async fn site(self) -> Result<AtRevision<SiteSettings>, ServiceError> {
        let sso = self.service.sso();
        let site = sso.current_site(self.caller).await?;
        let is_read_only = self.service.permissions().is_read_only(self.caller).await?;
        let report = self.frontend.all_servers().await?.site();
        let fingerprint = |wrapped: Option<&Vec<u8>>| {
            let secret = wrapped.and_then(|wrapped| sso.site_secret(wrapped));
            let mut fingerprint =
                secret.map_or_else(String::new, |secret| secret_fingerprint(secret.as_bytes()));
            if is_read_only {
                hide_fingerprint(&mut fingerprint);
            }
            fingerprint
        };
        Ok(site.map(|site| SiteSettings {
            mail_secret_fingerprint: fingerprint(site.mail.as_ref().map(|email| &email.secret)),
            bucket_secret_fingerprint: fingerprint(
                site.backups.bucket.as_ref().map(|bucket| &bucket.secret),
            ),
            mail: site.mail.map(email_message),
            backups: Some(backups_message(site.backups)),
            backup_gap: self
                .frontend
                .backup_gap(&report.places)
                .unwrap_or_default()
                .to_owned(),
            backup_due_revision: site.backup_due.map_or(0, |due| due.0),
            report: Some(report),
        }))
    }

    /// Returns the etag of the site's settings and the appearance; empty without single sign-on.
    /// Read it first, so that it is never newer than the settings.
    pub async fn site_etag(self) -> Result<String, ServiceError> {
        let stored = self.service.sso().overview(self.caller).await?.value;
        let etag = stored.configuration.map(|stored| stored.version.etag());
        Ok(etag.unwrap_or_default())
    }

    /// Validates and stores new settings. Unless `request.skip_test` is set, this server first
    /// tests the SMTP server and the bucket.
    pub async fn store_site(self, request: &ChangeSiteRequest) -> Result<(), SsoUpdateError> {
        self.store_site_at(request, None).await
    }

    /// Like [`store_site`](Self::store_site), but only if the settings have this version.
    pub(super) async fn store_site_at(
        self,
        request: &ChangeSiteRequest,
        expected_version: Option<Revision>,
    ) -> Result<(), SsoUpdateError> {
        let sso = self.service.sso();
        // This comes first, because the tests contact servers that the caller names.
        let permissions = self.service.permissions();
        permissions
            .authorize_admin(self.caller, "changing the email and backup settings")
            .await?;
        let stored = sso.current_site(self.caller).await?.value;
        // The settings are part of the single sign-on configuration, which needs an issuer.
        if sso.site()?.is_none() {
            return Err(SsoUpdateError::NoIssuer);
        }
        if request.back_up_now && self.service.cluster().is_drill() {
            return Err(invalid("back_up_now", backups::DRILL));
        }
        let mut site = SiteUpdate {
            requests_backup: request.back_up_now,
            ..SiteUpdate::default()
        };
        if let Some(email) = &request.mail {
            site.mail = Some(self.checked_email(email, request, stored.mail).await?);
        }
        if let Some(backups) = &request.backups {
            let schedule = self.checked_backups(backups, request, stored.backups);
            site.backups = Some(schedule.await?);
        }
        let update = SsoUpdate {
            site,
            expected_version,
            ..SsoUpdate::default()
        };
        sso.configure(self.caller, update, &self.frontend.threads)
            .await
            .map(drop)
    }

    /// Validates and tests email settings, and returns them with the encrypted secret. Returns
    /// `None` if `requested` is empty, which removes the settings.
    async fn checked_email(
        self,
        requested: &proto::MailSettings,
        request: &ChangeSiteRequest,
        stored: Option<SiteEmail>,
    ) -> Result<Option<SiteEmail>, SsoUpdateError> {
        if *requested == proto::MailSettings::default() {
            return Ok(None);
        }
        let mut email = site_email(requested.clone());
        let settings = EmailSettings::parse(&email, Language::default())
            .map_err(|error| invalid(error.key, error))?;
        let mut secret = Zeroizing::default();
        if !email.user.is_empty() {
            // Reuse the stored secret only for the same server, user and token endpoint. Otherwise
            // an admin could have it sent to a server of their own.
            let reusable = stored.filter(|stored| {
                stored.server == email.server
                    && stored.user == email.user
                    && stored.token_address == email.token_address
            });
            let found =
                self.resolve_secret(&request.mail_secret, reusable.map(|stored| stored.secret))?;
            let why = "the password for the mail server is missing; enter it again when you change \
                the server or the user";
            (secret, email.secret) = found.ok_or_else(|| invalid("mail.secret", why))?;
        }
        let failed = |why: String| {
            let why = format!("the mail server {} does not work: {why}", email.server);
            invalid("mail.server", why)
        };
        let client = self
            .frontend
            .mailer
            .client_for(settings, &secret)
            .map_err(|why| failed(why.to_string()))?;
        if !request.skip_test {
            let tested = with_test_timeout(Box::pin(client.test())).await;
            tested.map_err(|why| failed(why.to_string()))?;
        }
        Ok(Some(email))
    }

    /// Validates backup settings, and tests their S3 bucket if they have one. The `recipients` are
    /// the backup keys: the public keys to which backups are encrypted.
    async fn checked_backups(
        self,
        requested: &BackupSettings,
        request: &ChangeSiteRequest,
        stored: BackupSchedule,
    ) -> Result<BackupSchedule, SsoUpdateError> {
        let mut schedule = parse_schedule(requested)?;
        let certificates = self.service.certificates().stored()?;
        let is_new_key =
            !schedule.recipients.is_empty() && schedule.recipients != stored.recipients;
        // The cluster stores its CA key encrypted to a backup key. If that is the only copy, one of
        // the new backup keys must still decrypt it.
        if is_new_key
            && certificates.is_only_ca_key
            && !certificates.is_sealed_to(&schedule.recipients)
        {
            return Err(invalid(
                "backups.recipients",
                "the only copy of the CA key is encrypted to the current backup key; change the key with `quorid \
                 backup set`, which re-encrypts the CA key",
            ));
        }
        if requested.bucket.is_empty() {
            return Ok(schedule);
        }
        if schedule.recipients.is_empty() {
            return Err(invalid(
                "backups.recipients",
                "backups in a bucket must be encrypted, so they need a recipient",
            ));
        }
        let mut bucket = Bucket {
            url: requested.bucket.clone(),
            region: requested.region.clone(),
            access_key: requested.access_key.clone(),
            secret: Vec::new(),
            role: parse_role(requested)?,
            is_virtual_hosted: requested.virtual_hosted,
        };
        let mut secret = Zeroizing::default();
        // Without a role, the bucket needs an access key and its secret. The stored secret is
        // reused only for the same access key.
        if bucket.role.is_none() {
            let reusable = stored
                .bucket
                .filter(|stored| stored.access_key == requested.access_key);
            let found =
                self.resolve_secret(&request.bucket_secret, reusable.map(|stored| stored.secret))?;
            let why = "the bucket needs an access key and its secret, or a role";
            (secret, bucket.secret) = match found {
                Some(found) if !requested.access_key.is_empty() => found,
                Some(_) | None => return Err(invalid("backups.access_key", why)),
            };
        }
        let failed =
            |why: String| invalid("backups.bucket", format!("the bucket does not work: {why}"));
        let access = bucket::Access::new(&bucket, &secret);
        let client = bucket::Client::new(
            &bucket,
            access,
            &self.frontend.http_client,
            Arc::clone(&self.frontend.clock),
        );
        let client = client.map_err(|why| failed(why.to_string()))?;
        // The test writes an object, which a dry run must not do.
        if !request.skip_test && !self.caller.dry_run {
            let tested = with_test_timeout(Box::pin(client.test())).await;
            tested.map_err(|why| failed(why.to_string()))?;
        }
        schedule.bucket = Some(bucket);
        Ok(schedule)
    }

    /// Chooses between the secret that an admin has entered (`given`, in clear text) and the one
    /// that is `stored` (encrypted).
    ///
    /// The stored one is kept if `given` is empty, or is the same secret, so that its ciphertext
    /// does not change. Returns `None` if `given` is empty and no stored secret can be decrypted.
    pub(crate) fn resolve_secret(
        self,
        given: &str,
        stored: Option<Vec<u8>>,
    ) -> Result<Option<Secret>, SsoUpdateError> {
        let sso = self.service.sso();
        let stored = stored.and_then(|wrapped| Some((sso.site_secret(&wrapped)?, wrapped)));
        if given.is_empty() || stored.as_ref().is_some_and(|(secret, _)| **secret == given) {
            return Ok(stored);
        }
        let encrypted = sso.wrap_site_secret(given)?;
        Ok(Some((given.to_owned().into(), encrypted)))
    }
}

/// A secret in both forms: its clear text for immediate use, and its ciphertext for storage.
pub(crate) type Secret = (Zeroizing<String>, Vec<u8>);

/// Why an SMTP server or a bucket failed its test.
#[derive(Debug, thiserror::Error)]
enum TestError<E> {
    #[error("{0}")]
    Failed(E),
    #[error("it did not respond within {} s", TEST_TIMEOUT.as_secs())]
    Timeout,
}

async fn with_test_timeout<E>(
    test: impl Future<Output = Result<(), E>>,
) -> Result<(), TestError<E>> {
    match timeout(TEST_TIMEOUT, test).await {
        Ok(tested) => tested.map_err(TestError::Failed),
        Err(_) => Err(TestError::Timeout),
    }
}

/// Validates the backup settings, except for the bucket.
fn parse_schedule(requested: &BackupSettings) -> Result<BackupSchedule, SsoUpdateError> {
    const RECIPIENTS: &str = "backups.recipients";
    let keys = requested.recipients.iter().map(|key| key.parse());
    let keys: Vec<BackupPublicKey> = keys
        .collect::<Result<_, _>>()
        .map_err(|why| invalid(RECIPIENTS, why))?;
    if !BackupPublicKey::can_combine(&keys) {
        return Err(invalid(
            RECIPIENTS,
            "post-quantum recipients cannot be combined with others",
        ));
    }
    for (setting, value, max) in [
        (
            "backups.every_minutes",
            requested.every_minutes,
            BackupSchedule::EVERY_MINUTES_MAX,
        ),
        ("backups.keep", requested.keep, BackupSchedule::KEEP_MAX),
    ] {
        if value > max {
            let why = format!("{setting}: {value} exceeds {max}");
            return Err(invalid(setting, why));
        }
    }
    Ok(BackupSchedule {
        recipients: keys.iter().map(ToString::to_string).collect(),
        every_minutes: requested.every_minutes,
        keep: requested.keep,
        bucket: None,
    })
}

/// Returns the role that gives access to the bucket in place of an access key, if one is requested.
fn parse_role(requested: &BackupSettings) -> Result<Option<BucketRole>, SsoUpdateError> {
    const ROLE: &str = "backups.role";
    if requested.role.is_empty() {
        return Ok(None);
    }
    if !requested.access_key.is_empty() {
        return Err(invalid(
            ROLE,
            "specify either an access key or a role for the bucket, not both",
        ));
    }
    let role = BucketRole::from_name(&requested.role);
    role.map(Some)
        .ok_or_else(|| invalid(ROLE, "the role must be `instance` or `web-identity`"))
}

fn site_email(email: proto::MailSettings) -> SiteEmail {
    SiteEmail {
        server: email.server,
        from: email.from,
        tls: if email.tls.is_empty() {
            MailTlsMode::default().as_str().to_owned()
        } else {
            email.tls
        },
        user: email.user,
        token_address: email.token_address,
        client_id: email.client_id,
        scope: email.scope,
        invitations_per_minute: email.invitations_per_minute,
        secret: Vec::new(),
    }
}

fn email_message(email: SiteEmail) -> proto::MailSettings {
    proto::MailSettings {
        server: email.server,
        from: email.from,
        tls: email.tls,
        user: email.user,
        token_address: email.token_address,
        client_id: email.client_id,
        scope: email.scope,
        invitations_per_minute: email.invitations_per_minute,
    }
}

fn backups_message(schedule: BackupSchedule) -> BackupSettings {
    let bucket = schedule.bucket.unwrap_or_default();
    BackupSettings {
        recipients: schedule.recipients,
        every_minutes: schedule.every_minutes,
        keep: schedule.keep,
        bucket: bucket.url,
        region: bucket.region,
        access_key: bucket.access_key,
        role: bucket.role.map_or("", BucketRole::as_str).to_owned(),
        virtual_hosted: bucket.is_virtual_hosted,
    }
}
