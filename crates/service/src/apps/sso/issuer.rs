//! The issuer: its URL, the cluster secret and the decrypted signing keys.

use std::{ops::Deref, sync::Arc};

use parking_lot::Mutex;
use quorid_directory::{
    LoginPageAppearance, PlantedBug, Revision, Site, SsoConfiguration, SsoSigningKey,
    StateView as _, Time, TokenId, TokenSecret, is_planted,
};
use quorid_factors::{PasskeyError, RelyingParty};
use quorid_oidc::{
    ClusterSecret, InvalidJwtSigningKey, InvalidOidcIssuerUrl, JwtSigningAlgorithm, JwtSigningKey,
    JwtVerificationKey, OidcIssuerUrl, SignatureNonces,
};
use quorid_saml::Certificate;
use quorid_storage::IntoStorageFault as _;
use zeroize::Zeroizing;

use super::{Sso, tokens::VerifiedTokens};
use crate::{Caller, DomainChange, Freshness, IfNotLeader, ServiceError};

/// Purpose under which private signing keys are encrypted with the cluster secret.
pub(super) const PRIVATE_KEY: &str = "signing key";

/// Purpose under which earlier cluster secrets are encrypted with the current one.
pub(super) const EARLIER_SECRET: &str = "earlier secret";

/// OpenID Connect issuer of this directory, as this server knows it. It may be stale, so it has no
/// method that signs or verifies a token: those need a [`CurrentIssuer`].
pub struct Issuer {
    /// Issuer URL: the common address at which browsers and apps reach the cluster.
    pub url: OidcIssuerUrl,
    /// Cluster secret. It encrypts authorization requests and authorization codes, which pass
    /// through the browser.
    pub(crate) secret: Arc<ClusterSecret>,
    /// Key that signs new tokens by RS256.
    rs256_key: Arc<JwtSigningKey>,
    /// Key that signs new tokens by ES256. There is none below feature level 9.
    es256_key: Option<Arc<JwtSigningKey>>,
    /// Public keys for verifying all signed tokens that have not expired.
    pub public_keys: Vec<JwtVerificationKey>,
    /// Keys that sign SAML, the oldest first.
    saml_keys: Vec<(Certificate, Arc<JwtSigningKey>)>,
    /// Appearance of the login page.
    pub appearance: LoginPageAppearance,
    pub(super) site: Site,
    /// Former cluster secrets, with which stored data may still be encrypted.
    pub(super) earlier_secrets: Vec<ClusterSecret>,
    /// Cache of the tokens verified with these keys. It is dropped when the keys change.
    pub(super) verified_tokens: VerifiedTokens,
    /// Version of the stored configuration from which this issuer was built.
    version: Revision,
}

impl Issuer {
    /// The certificates of the keys that sign SAML, the oldest first.
    pub fn saml_certificates(&self) -> impl Iterator<Item = &Certificate> {
        self.saml_keys.iter().map(|(certificate, _)| certificate)
    }

    /// Returns the certificate for an app whose `saml_key` attribute is `id`. An empty or unknown
    /// `id` selects the oldest key.
    #[must_use]
    pub fn saml_certificate(&self, id: &str) -> Option<&Certificate> {
        self.saml_key(id).map(|(certificate, _)| certificate)
    }

    /// The key with this id, or else the oldest.
    fn saml_key(&self, id: &str) -> Option<&(Certificate, Arc<JwtSigningKey>)> {
        let chosen = self
            .saml_keys
            .iter()
            .find(|(certificate, _)| !id.is_empty() && certificate.id() == id);
        chosen.or(self.saml_keys.first())
    }

    /// Name of the organisation for authenticator apps and passkeys: that of the login page, or
    /// else the issuer's host.
    pub fn organisation(&self) -> &str {
        if !self.appearance.name.is_empty() {
            return &self.appearance.name;
        }
        // In `https://host:port`, the host follows the third separator.
        let mut parts = self.url.as_str().split(['/', ':']);
        parts.nth(3).unwrap_or_default()
    }

    /// Returns the host that the issuer had when a passkey or a password reset link was `created`.
    #[must_use]
    pub fn passkey_host(&self, created: Time) -> &str {
        self.site.former_host_at(created).unwrap_or(self.url.host())
    }

    /// The latest change of the host; `None` if there was none.
    pub(crate) fn domain_change(&self) -> Option<DomainChange> {
        Some(DomainChange {
            from: self.site.former_hosts.last()?.host.clone(),
            to: self.url.host().to_owned(),
        })
    }

    /// The time at which the issuer first had its present host.
    pub(crate) fn host_start(&self) -> Time {
        self.site.host_start(self.url.host())
    }

    /// Returns the verifier of passkeys, which are bound to the issuer's host.
    pub(crate) fn relying_party(&self) -> Result<RelyingParty, PasskeyError> {
        RelyingParty::new(self.url.as_str(), self.organisation())
    }

    /// Decrypts stored bytes with the current cluster secret or an earlier one.
    pub(crate) fn decrypt(&self, purpose: &str, bytes: &[u8]) -> Option<Zeroizing<Vec<u8>>> {
        let mut secrets = [&*self.secret].into_iter().chain(&self.earlier_secrets);
        secrets.find_map(|secret| secret.unwrap_bytes(purpose, bytes))
    }
}

/// The issuer as it was after a read barrier. So no request uses a key that was withdrawn before it
/// arrived, except for the checks of tokens that `sso.stale_reads` allows without a leader.
pub struct CurrentIssuer(Arc<Issuer>);

impl Deref for CurrentIssuer {
    type Target = Issuer;

    fn deref(&self) -> &Issuer {
        &self.0
    }
}

impl CurrentIssuer {
    /// Key that signs new tokens by an algorithm. Falls back to the key for RS256, which OpenID
    /// Connect requires of every issuer.
    pub(super) fn signing_key(&self, algorithm: JwtSigningAlgorithm) -> &Arc<JwtSigningKey> {
        match algorithm {
            JwtSigningAlgorithm::Rs256 => &self.rs256_key,
            JwtSigningAlgorithm::Es256 => self.es256_key.as_ref().unwrap_or(&self.rs256_key),
        }
    }

    /// Key that signs for an app whose attribute `saml_key` is `id`. [`Issuer`] exposes only the
    /// certificate, so that a stale issuer cannot sign.
    pub(super) fn saml_signing_key(&self, id: &str) -> Option<&(Certificate, Arc<JwtSigningKey>)> {
        self.saml_key(id)
    }

    /// Derives the id of a token. Every server gets the same one.
    pub(super) fn derive_id(&self, purpose: &str, seed: &[u8]) -> TokenId {
        let bytes = self.secret.derive(purpose, seed);
        TokenId::from_bytes(std::array::from_fn(|at| bytes[at]))
    }

    /// Derives the secret of a token. Every server gets the same one.
    pub(super) fn derive_secret(&self, purpose: &str, seed: &[u8]) -> TokenSecret {
        TokenSecret::new(*self.secret.derive(purpose, seed))
    }
}

/// Cache of the issuer, so that its keys are decrypted again only after the configuration has
/// changed. It is stored with the last revision at which the configuration was found unchanged.
#[derive(Default)]
pub(crate) struct SsoIssuerCache(Mutex<Option<(Revision, Arc<Issuer>)>>);

/// Whether this server can log users in to apps.
pub enum SsoAvailability {
    /// Single sign-on was never set up.
    Off,
    /// This server cannot do single sign-on, because it has not received the cluster secret yet.
    /// Another server may have it.
    SecretMissing,
    /// Single sign-on is available: this server can issue and verify tokens.
    Ready(Arc<Issuer>),
}

impl Sso<'_> {
    /// Passes a read barrier. Returns the issuer, and a `Caller` with which later steps of the
    /// request skip the barrier.
    pub async fn current_issuer(
        self,
        caller: &Caller,
    ) -> Result<(CurrentIssuer, Caller), ServiceError> {
        let caller = self.service.after_read_barrier(caller).await?;
        Ok((self.issuer_behind_barrier()?, caller))
    }

    /// Like [`current_issuer`](Self::current_issuer), but accepts stale state while no leader
    /// answers. For sites that have enabled `sso.stale_reads`.
    pub async fn current_issuer_if_leader_answers(
        self,
        caller: &Caller,
    ) -> Result<CurrentIssuer, ServiceError> {
        self.service.read_barrier_if_leader_answers(caller).await?;
        self.issuer_behind_barrier()
    }

    /// Returns the issuer for the leader's own work. Fails at other servers.
    pub async fn current_issuer_of_leader(self) -> Result<CurrentIssuer, ServiceError> {
        self.service
            .node
            .read_barrier_anywhere(IfNotLeader::Refuse, Freshness::Settled)
            .await?;
        self.issuer_behind_barrier()
    }

    /// Returns the issuer without a barrier, if the simulation has planted that bug.
    #[doc(hidden)]
    #[must_use]
    pub fn planted_issuer(self) -> Option<CurrentIssuer> {
        if !is_planted(PlantedBug::SecretSkipsBarrier) {
            return None;
        }
        self.issuer_behind_barrier().ok()
    }

    /// Treats the local issuer as current. The caller must have passed a read barrier.
    pub(super) fn issuer_behind_barrier(self) -> Result<CurrentIssuer, ServiceError> {
        match self.availability()? {
            SsoAvailability::Ready(issuer) => Ok(CurrentIssuer(issuer)),
            SsoAvailability::Off | SsoAvailability::SecretMissing => Err(ServiceError::KeysPending),
        }
    }

    /// Returns the OpenID Connect issuer with its keys if single sign-on is available. Reads this
    /// server's own state, which may be stale.
    pub fn availability(self) -> Result<SsoAvailability, ServiceError> {
        let view = self.service.node.read()?;
        let revision = view.revision()?;
        let mut cached = self.service.sso.issuer.0.lock();
        // The cached issuer is valid if nothing has changed since the last check, which saves a
        // read, or if the changes have not touched the configuration.
        if let Some((checked_at, issuer)) = &mut *cached
            && (*checked_at == revision || view.sso_version()? == Some(issuer.version))
        {
            *checked_at = revision;
            return Ok(SsoAvailability::Ready(Arc::clone(issuer)));
        }
        let Some(stored) = view.sso_configuration()? else {
            return Ok(SsoAvailability::Off);
        };
        let Some(secret) = self.service.node.secret(stored.secret) else {
            return Ok(SsoAvailability::SecretMissing);
        };
        let nonces = if self.service.entropy.is_seeded() {
            SignatureNonces::Repeatable
        } else {
            SignatureNonces::Random
        };
        let issuer =
            Arc::new(decrypt_issuer(stored, secret, nonces).or_fault("reading the signing keys")?);
        *cached = Some((revision, Arc::clone(&issuer)));
        Ok(SsoAvailability::Ready(issuer))
    }

    /// Encrypts a secret for the replicated state. [`Issuer::decrypt`] reverses it.
    pub(crate) fn encrypt(self, issuer: &Issuer, purpose: &str, secret: &[u8]) -> Vec<u8> {
        let salt = self.service.random_bytes();
        issuer.secret.wrap(purpose, salt, secret)
    }

    /// Encrypts content that a browser or an app will send back.
    pub(crate) fn seal(self, issuer: &Issuer, purpose: &str, content: &[u8]) -> String {
        issuer
            .secret
            .seal(purpose, self.service.random_bytes(), content)
    }
}

/// Reason why the stored configuration yields no issuer.
#[derive(Debug, thiserror::Error)]
enum IssuerError {
    #[error("the cluster secret does not decrypt the signing key")]
    WrongSecret,
    #[error("{0}")]
    SigningKey(InvalidJwtSigningKey),
    #[error("there is no signing key")]
    NoSigningKey,
    #[error("a public key is damaged")]
    PublicKey,
    #[error("{0}")]
    Url(InvalidOidcIssuerUrl),
}

fn decrypt_issuer(
    stored: SsoConfiguration,
    secret: Arc<ClusterSecret>,
    nonces: SignatureNonces,
) -> Result<Issuer, IssuerError> {
    let decrypt = |key: &SsoSigningKey, algorithm| {
        let private = secret.unwrap_bytes(PRIVATE_KEY, &key.private);
        let private = private.ok_or(IssuerError::WrongSecret)?;
        JwtSigningKey::from_pkcs8(algorithm, &private, nonces)
            .map(Arc::new)
            .map_err(IssuerError::SigningKey)
    };
    let decrypt_active = |algorithm: JwtSigningAlgorithm| {
        stored
            .signing_key(algorithm.as_str())
            .map(|key| decrypt(key, algorithm))
            .transpose()
    };
    let mut saml_keys = Vec::new();
    for key in &stored.saml_keys {
        let private = decrypt(key, JwtSigningAlgorithm::Rs256)?;
        saml_keys.push((Certificate(key.public.clone()), private));
    }
    let rs256_key = decrypt_active(JwtSigningAlgorithm::Rs256)?;
    let es256_key = decrypt_active(JwtSigningAlgorithm::Es256)?;
    let public_keys = stored
        .keys
        .iter()
        .map(|key| JwtVerificationKey::from_bytes(&key.public).ok_or(IssuerError::PublicKey));
    let earlier = stored.earlier_secrets.iter().filter_map(|bytes| {
        let bytes = secret.unwrap_bytes(EARLIER_SECRET, bytes)?;
        Some(ClusterSecret::new(bytes.as_slice().try_into().ok()?))
    });
    Ok(Issuer {
        earlier_secrets: earlier.collect(),
        verified_tokens: VerifiedTokens::default(),
        url: OidcIssuerUrl::parse_stored(&stored.issuer).map_err(IssuerError::Url)?,
        rs256_key: rs256_key.ok_or(IssuerError::NoSigningKey)?,
        es256_key,
        saml_keys,
        public_keys: public_keys.collect::<Result<_, _>>()?,
        appearance: stored.appearance,
        site: stored.site,
        secret,
        version: stored.version,
    })
}
