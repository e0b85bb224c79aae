//! Set-up of single sign-on, and the rotation of its signing keys.

use std::{
    sync::{Arc, Weak},
    time::Duration,
};

use quorid_directory::{
    DirectoryHistoryReader as _, DirectoryRecord, DirectoryWideChange, HistoryRecord,
    LoginPageAppearance, ObjectView as _, Operation, Principal, RequestId, Revision,
    SigningKeyRotationStep, Site, SsoConfiguration, SsoSigningKey, StateView as _, is_app,
};
use quorid_oidc::{
    ClusterSecret, JwtSigningAlgorithm, JwtSigningKey, OidcIssuerUrl, SignatureNonces, generate_key,
};
use quorid_runtime::seams::Executor;
use quorid_saml::Certificate;
use quorid_storage::{Fault, IntoStorageFault as _};
use tokio::time::sleep;
use tracing::{info, warn};
use zeroize::Zeroizing;

use super::{
    AppIconChange, LoginPageAppearanceChange, SiteUpdate, Sso, SsoAvailability,
    issuer::{EARLIER_SECRET, PRIVATE_KEY},
};
use crate::{AtRevision, Caller, DirectoryService, ServiceError};

/// Interval at which the leader checks whether the signing keys must change.
const ROTATION_INTERVAL: Duration = Duration::from_secs(600);
/// Maximum number of attempts to store the configuration of single sign-on, if concurrent changes
/// conflict.
const ATTEMPTS_MAX: usize = 5;

/// Requested change of the configuration of single sign-on. Fields that are `None` keep their
/// value.
#[derive(Debug, Default)]
pub struct SsoUpdate {
    /// New issuer URL: the common address at which browsers and apps reach the cluster.
    pub issuer: Option<OidcIssuerUrl>,
    /// Whether the request may replace an existing issuer URL. All apps must then be reconfigured.
    pub replaces_issuer: bool,
    /// Change of the login page's appearance.
    pub appearance: LoginPageAppearanceChange,
    /// New icon of an app.
    pub app_icon: Option<AppIconChange>,
    /// Change of email and backups.
    pub site: SiteUpdate,
    /// Whether a new cluster secret and new signing keys replace the present ones at once, for
    /// example after a server was stolen. All codes and tokens of apps become invalid.
    pub renews_keys: bool,
    /// Id of a request that renews the keys, so that a retry does not renew them again.
    pub renewal_request: Option<RequestId>,
    /// If set, the change fails unless the configuration has this version.
    pub expected_version: Option<Revision>,
    /// Minimum number of SAML keys. Missing keys are generated.
    pub saml_keys_min: usize,
    /// Id of a SAML key to remove, or empty. The only remaining key is never removed.
    pub removed_saml_key: String,
}

/// Reason why the configuration of single sign-on was not changed.
#[derive(Debug, thiserror::Error)]
pub enum SsoUpdateError {
    /// Single sign-on is not set up yet, and the request has no issuer URL.
    #[error(
        "single sign-on is not set up; specify the public URL at which browsers reach all servers, such as \
         https://id.example.org"
    )]
    NoIssuer,
    /// The request has another issuer URL but does not confirm the replacement, after which all
    /// apps must be reconfigured.
    #[error(
        "the issuer is {issuer}; if it changes, all apps must be reconfigured, and passkeys do not \
         work on another domain; to change it anyway, explicitly request that it be replaced"
    )]
    IssuerIsSet {
        /// Issuer URL that is configured now.
        issuer: String,
    },
    /// The account that should get an icon is not an app.
    #[error(
        "only an app can have an icon; this account is not an app, because it has no redirect URI"
    )]
    NoApp,
    /// The icons of all apps would exceed their limit.
    #[error(
        "all app icons together are limited to {} KiB; use a smaller file, or remove another icon",
        LoginPageAppearance::ALL_ICONS_BYTES_MAX / 1024
    )]
    IconsTooLarge,
    /// A setting of the site is invalid, or does not work.
    #[error("{why}")]
    Invalid {
        /// Name of the setting, such as `mail.server`.
        setting: &'static str,
        /// The cause.
        why: String,
    },
    /// Every attempt to store the configuration conflicted with a concurrent change.
    #[error("someone else changed the configuration at the same time; try again")]
    ChangedMeanwhile,
    /// The configuration does not have the version that the request expects.
    #[error("the settings have changed since they were read; read them again")]
    VersionMismatch,
    /// The request failed for a reason that is not specific to single sign-on.
    #[error(transparent)]
    Failed(#[from] ServiceError),
}

impl From<Fault> for SsoUpdateError {
    fn from(fault: Fault) -> Self {
        Self::Failed(fault.into())
    }
}

/// Configuration of single sign-on, without its private keys.
#[derive(Debug)]
pub struct SsoConfigurationOverview {
    /// Stored configuration; `None` if single sign-on was never set up.
    pub configuration: Option<SsoConfiguration>,
    /// Whether this server has the cluster secret, which it needs to log users in to apps.
    pub has_secret: bool,
}

impl DirectoryService {
    /// Starts a task that rotates the signing keys whenever this server is the Raft leader. The
    /// task ends when the server stops.
    pub fn rotate_signing_keys_when_due(self: &Arc<Self>, threads: Arc<dyn Executor>) {
        // The key rotation task holds only a weak reference to the service, so that it does not
        // keep a stopped server alive.
        let service: Weak<Self> = Arc::downgrade(self);
        threads.connection_runtime().spawn(async move {
            loop {
                sleep(ROTATION_INTERVAL).await;
                let Some(service) = service.upgrade() else {
                    return;
                };
                service.sso().rotate_signing_keys_or_warn(&threads).await;
            }
        });
    }
}

impl Sso<'_> {
    /// Returns the configuration of single sign-on.
    pub async fn overview(
        self,
        caller: &Caller,
    ) -> Result<AtRevision<SsoConfigurationOverview>, ServiceError> {
        let what = "reading the single sign-on configuration";
        self.service.read_as_admin(caller, what).await?;
        self.read_overview()
    }

    /// Sets up single sign-on or changes its configuration. Returns the new one.
    pub async fn configure(
        self,
        caller: &Caller,
        change: SsoUpdate,
        threads: &Arc<dyn Executor>,
    ) -> Result<AtRevision<SsoConfigurationOverview>, SsoUpdateError> {
        // The initial setup and a renewal of the keys create a cluster secret, which only the
        // leader can share. `authorize_cluster_change` also checks that this server leads.
        let is_initial_setup =
            change.issuer.is_some() && matches!(self.availability()?, SsoAvailability::Off);
        let permissions = self.service.permissions();
        let principal = if is_initial_setup || change.renews_keys {
            permissions.authorize_cluster_change(caller).await?
        } else {
            permissions
                .authorize_admin(caller, "changing the cluster")
                .await?
        };
        for _ in 0..ATTEMPTS_MAX {
            self.service.read_barrier(caller).await?;
            if let Some(request) = change.renewal_request
                && self.has_renewed_keys(request, &principal)?
            {
                return Ok(self.read_overview()?);
            }
            let stored = self.service.node.read()?.sso_configuration()?;
            // The command has no effect unless the configuration still has this version.
            if let Some(expected) = change.expected_version
                && stored
                    .as_ref()
                    .is_none_or(|stored| stored.version != expected)
            {
                return Err(SsoUpdateError::VersionMismatch);
            }
            let new = self
                .apply_update(caller, stored.clone(), &change, threads)
                .await?;
            if stored.as_ref() == Some(&new) {
                return Ok(self.read_overview()?);
            }
            let operation = Operation::ConfigureSso(Box::new(new.clone()));
            let accepted = self
                .service
                .propose_any(caller, principal.clone(), change.renewal_request, operation)
                .await?;
            if caller.dry_run {
                return Ok(accepted.answer(SsoConfigurationOverview {
                    configuration: Some(new),
                    has_secret: true,
                }));
            }
            // The update has no effect if a concurrent change came first, so read the result and
            // compare everything except its version.
            let current = self.service.node.read()?.sso_configuration()?;
            let is_applied = current.is_some_and(|current| {
                new == SsoConfiguration {
                    version: new.version,
                    ..current
                }
            });
            if is_applied {
                info!(
                    event = "sso_configured",
                    issuer = new.issuer,
                    "configured single sign-on with issuer {}",
                    new.issuer
                );
                return Ok(self.read_overview()?);
            }
        }
        Err(SsoUpdateError::ChangedMeanwhile)
    }

    /// Whether an earlier attempt of this request has renewed the keys. The state machine cannot
    /// recognize the retry, because it is based on a later version of the configuration. Fails if
    /// the request id was used for anything else.
    fn has_renewed_keys(
        self,
        request: RequestId,
        principal: &Principal,
    ) -> Result<bool, ServiceError> {
        let view = self.service.node.read()?;
        let Some(outcome) = view.outcome(&request.scoped_to(&principal.actor()))? else {
            return Ok(false);
        };
        // Only the history knows the renewals before the last. No other change of the configuration
        // is proposed with a client's request id.
        let is_renewal = outcome.revision == view.login_epoch()?
            || matches!(
                view.recorded(outcome.revision)?,
                Some(HistoryRecord::Directory(DirectoryRecord {
                    change: DirectoryWideChange::SsoConfigured { .. },
                    ..
                }))
            );
        if !is_renewal {
            return Err(self.service.reused(request));
        }
        Ok(true)
    }

    /// Computes the configuration that a change leads to. The initial setup and `renews_keys`
    /// create a cluster secret and signing keys, and share the secret with the other servers. A
    /// dry run stores no secret.
    async fn apply_update(
        self,
        caller: &Caller,
        stored: Option<SsoConfiguration>,
        change: &SsoUpdate,
        threads: &Arc<dyn Executor>,
    ) -> Result<SsoConfiguration, SsoUpdateError> {
        let issuer = choose_issuer(stored.as_ref(), change)?;
        let version = stored.as_ref().map_or(Revision(0), |stored| stored.version);
        let mut appearance = stored
            .as_ref()
            .map(|stored| stored.appearance.clone())
            .unwrap_or_default();
        change.appearance.apply(&mut appearance);
        if let Some(icon) = &change.app_icon {
            self.set_icon(icon, &mut appearance)?;
        }
        let site = self.changed_site(stored.as_ref(), change)?;
        let mut saml_keys_min = change.saml_keys_min;
        if let Some(mut current) = stored {
            // If SAML is in use, at least one key must exist afterwards, even after a renewal.
            if !current.saml_keys.is_empty() {
                saml_keys_min = saml_keys_min.max(1);
            }
            // Usually the secret and the signing keys stay, and at most the SAML keys change.
            if !change.renews_keys {
                remove_saml_key(&mut current, &change.removed_saml_key);
                if current.saml_keys.len() < saml_keys_min {
                    let secret = self.service.node.secret(current.secret);
                    let secret = secret.ok_or(ServiceError::SecretMissing)?;
                    self.add_saml_keys(&mut current, saml_keys_min, &secret, threads)
                        .await?;
                }
                return Ok(SsoConfiguration {
                    issuer,
                    appearance,
                    site,
                    ..current
                });
            }
            // The present secret encrypts the seeds of authenticator apps. Fetch it, so that
            // `earlier_secrets` can keep it; otherwise those seeds would be lost.
            if !caller.dry_run {
                self.service.node.obtain_secret(current.secret).await?;
            }
        }
        // This is the initial setup or a renewal, so generate a new secret and new keys.
        let mut random = Zeroizing::new([0; 32]);
        self.service.entropy.fill(random.as_mut_slice());
        let secret = ClusterSecret::new(*random);
        let mut new = SsoConfiguration {
            issuer,
            secret: secret.fingerprint(),
            earlier_secrets: self.earlier_secrets(&secret)?,
            keys: Vec::new(),
            saml_keys: Vec::new(),
            appearance,
            site,
            version,
        };
        for algorithm in JwtSigningAlgorithm::ALL {
            new.publish_key(self.new_signing_key(algorithm, &secret, threads).await?);
        }
        self.add_saml_keys(&mut new, saml_keys_min, &secret, threads)
            .await?;
        // The secret must be on the disks of a majority before a command names it.
        if !caller.dry_run {
            let shared = self.service.node.share_secret(secret).await;
            shared.map_err(ServiceError::from)?;
        }
        Ok(new)
    }

    /// Returns the site settings after a change. A new cluster secret makes a backup due, and an
    /// issuer on a new host retires the old host.
    fn changed_site(
        self,
        stored: Option<&SsoConfiguration>,
        change: &SsoUpdate,
    ) -> Result<Site, Fault> {
        let mut site = stored.map(|stored| stored.site.clone()).unwrap_or_default();
        let next_revision = Revision(self.service.node.read()?.revision()?.0 + 1);
        change.site.apply(&mut site, next_revision);
        // Earlier backups do not contain the new cluster secret.
        if stored.is_none() || change.renews_keys {
            site.backup_due = Some(next_revision);
        }
        let old = stored.and_then(|stored| OidcIssuerUrl::parse_stored(&stored.issuer).ok());
        if let Some((old, new)) = old.zip(change.issuer.as_ref())
            && old.host() != new.host()
        {
            site.retire_host(old.host(), self.service.clock.now());
        }
        Ok(site)
    }

    /// Sets or removes an app's icon. A deleted app keeps its icon for a restore, until the space
    /// is needed for another icon.
    fn set_icon(
        self,
        icon: &AppIconChange,
        appearance: &mut LoginPageAppearance,
    ) -> Result<(), SsoUpdateError> {
        if icon.image.is_empty() {
            appearance.app_icons.remove(&icon.app);
            return Ok(());
        }
        let view = self.service.node.read()?;
        if !view
            .object(&icon.app)?
            .is_some_and(|object| is_app(&object))
        {
            return Err(SsoUpdateError::NoApp);
        }
        appearance.app_icons.insert(icon.app, icon.image.clone());
        // Drop the icons of deleted apps, but only until the rest fit.
        for app in appearance.app_icons.keys().copied().collect::<Vec<_>>() {
            if !appearance.icons_fit() && view.object(&app)?.is_none() {
                appearance.app_icons.remove(&app);
            }
        }
        if !appearance.icons_fit() {
            return Err(SsoUpdateError::IconsTooLarge);
        }
        Ok(())
    }

    /// Encrypts the present cluster secret and its predecessors with a new one, so that
    /// authenticator apps keep working.
    fn earlier_secrets(self, new: &ClusterSecret) -> Result<Vec<Vec<u8>>, ServiceError> {
        let SsoAvailability::Ready(issuer) = self.availability()? else {
            return Ok(Vec::new());
        };
        let all = issuer.earlier_secrets.iter().chain([&*issuer.secret]);
        // Keep the newest `EARLIER_SECRETS_MAX`. The `+ 1` is the present secret.
        let drop_count = (issuer.earlier_secrets.len() + 1)
            .saturating_sub(SsoConfiguration::EARLIER_SECRETS_MAX);
        let encrypt = |secret: &ClusterSecret| {
            new.wrap(EARLIER_SECRET, self.service.random_bytes(), secret.expose())
        };
        Ok(all.skip(drop_count).map(encrypt).collect())
    }

    /// Generates a key for signing tokens. This needs up to a second of processor time, so it runs
    /// in the thread pool.
    async fn new_signing_key(
        self,
        algorithm: JwtSigningAlgorithm,
        secret: &ClusterSecret,
        threads: &Arc<dyn Executor>,
    ) -> Result<SsoSigningKey, Fault> {
        const GENERATING: &str = "generating a signing key";
        let entropy = Arc::clone(&self.service.entropy);
        let generate = move || generate_key(algorithm, &mut |bytes| entropy.fill(bytes));
        let private = threads.run_in_pool(generate).await?;
        let key = JwtSigningKey::from_pkcs8(algorithm, &private, SignatureNonces::Repeatable)
            .or_fault(GENERATING)?;
        let salt = self.service.random_bytes();
        Ok(SsoSigningKey {
            algorithm: algorithm.as_str().to_owned(),
            public: key.public().to_bytes(),
            private: secret.wrap(PRIVATE_KEY, salt, &private),
            published: self.service.clock.now(),
            signs_from: None,
            replaced: None,
        })
    }

    /// Adds keys for SAML until there are `count`.
    async fn add_saml_keys(
        self,
        configuration: &mut SsoConfiguration,
        count: usize,
        secret: &ClusterSecret,
        threads: &Arc<dyn Executor>,
    ) -> Result<(), Fault> {
        while configuration.saml_keys.len() < count.min(SsoConfiguration::SAML_KEYS_MAX) {
            let key = self
                .new_signing_key(JwtSigningAlgorithm::Rs256, secret, threads)
                .await?;
            let private = secret
                .unwrap_bytes(PRIVATE_KEY, &key.private)
                .unwrap_or_default();
            // A SAML key stores its certificate in place of the bare public key.
            let Certificate(public) = Certificate::issue(&private, key.published.0)
                .or_fault("creating a SAML certificate")?;
            configuration
                .saml_keys
                .push(SsoSigningKey { public, ..key });
        }
        Ok(())
    }

    fn read_overview(self) -> Result<AtRevision<SsoConfigurationOverview>, ServiceError> {
        let view = self.service.node.read()?;
        let configuration = view.sso_configuration()?;
        let secret = configuration
            .as_ref()
            .and_then(|configuration| self.service.node.secret(configuration.secret));
        let overview = SsoConfigurationOverview {
            has_secret: secret.is_some(),
            configuration,
        };
        AtRevision::read_from(&view, overview)
    }

    /// Whether an admin has replaced the keys within this time, in ms.
    pub fn has_keys_younger_than(self, age_ms: u64) -> bool {
        let replaced_at = || {
            let view = self.service.node.read().ok()?;
            // The epoch is 0 until the keys are replaced for the first time.
            if view.login_epoch().ok()? == Revision(0) {
                return None;
            }
            // A replacement discards all keys, so the oldest one was published then or later.
            Some(view.sso_configuration().ok()??.keys.first()?.published)
        };
        replaced_at().is_some_and(|time| self.service.clock.now() < time.after(age_ms))
    }

    /// Rotates the signing keys that are due, if this server is the leader. Generates a key for
    /// each algorithm that has none.
    pub async fn rotate_signing_keys(
        self,
        threads: &Arc<dyn Executor>,
    ) -> Result<(), ServiceError> {
        if self.service.node.check_leader().is_err() {
            return Ok(());
        }
        for algorithm in JwtSigningAlgorithm::ALL {
            self.rotate_keys_of(algorithm, threads).await?;
        }
        Ok(())
    }

    /// Rotates the signing keys that are due, and logs a failure. The leader retries later.
    pub async fn rotate_signing_keys_or_warn(self, threads: &Arc<dyn Executor>) {
        if let Err(error) = self.rotate_signing_keys(threads).await {
            warn!(
                event = "signing_keys_failed",
                "cannot rotate the signing keys: {error}"
            );
        }
    }

    async fn rotate_keys_of(
        self,
        algorithm: JwtSigningAlgorithm,
        threads: &Arc<dyn Executor>,
    ) -> Result<(), ServiceError> {
        let name = algorithm.as_str();
        let now = self.service.clock.now();
        let Some(mut configuration) = self.service.node.read()?.sso_configuration()? else {
            return Ok(());
        };
        let Some(step) = configuration.next_rotation_step(name, now) else {
            return Ok(());
        };
        let Some(secret) = self.service.node.secret(configuration.secret) else {
            return Ok(());
        };
        let what = match step {
            SigningKeyRotationStep::Publish => {
                configuration.publish_key(self.new_signing_key(algorithm, &secret, threads).await?);
                "published the next key"
            }
            SigningKeyRotationStep::Activate => {
                configuration.activate_newest_key(name, now);
                "activated the next key"
            }
            SigningKeyRotationStep::Remove => {
                configuration.remove_oldest_key(name);
                "removed the previous key"
            }
        };
        self.service
            .propose_own(Operation::ConfigureSso(Box::new(configuration)))
            .await?;
        info!(
            event = "signing_keys",
            "single sign-on signing keys for {name}: {what}"
        );
        Ok(())
    }
}

/// Returns the issuer URL after a change. Another URL replaces the stored one only if the request
/// confirms that.
fn choose_issuer(
    stored: Option<&SsoConfiguration>,
    change: &SsoUpdate,
) -> Result<String, SsoUpdateError> {
    match (stored, &change.issuer) {
        (None, None) => Err(SsoUpdateError::NoIssuer),
        (Some(stored), None) => Ok(stored.issuer.clone()),
        (Some(stored), Some(new)) if new.as_str() != stored.issuer && !change.replaces_issuer => {
            let issuer = stored.issuer.clone();
            Err(SsoUpdateError::IssuerIsSet { issuer })
        }
        (_, Some(new)) => Ok(new.as_str().to_owned()),
    }
}

/// Removes the SAML key with this id, unless it is the only one.
fn remove_saml_key(configuration: &mut SsoConfiguration, id: &str) {
    let keys = &mut configuration.saml_keys;
    if keys.len() > 1 {
        keys.retain(|key| Certificate(key.public.clone()).id() != id);
    }
}
