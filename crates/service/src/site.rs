//! The cluster's certificates: reads and changes them, and encrypts the keys for ACME. `upgrade`
//! previews the next feature level.

mod expiring;
mod upgrade;

use std::{collections::BTreeMap, sync::Arc};

use parking_lot::RwLock;
use quorid_directory::{
    Action, AdminCertificate, Certificates, CommonName, HolderName, Operation, StateView as _, Time,
};
use quorid_node::IfNotLeader;
use zeroize::Zeroizing;

pub(crate) use self::expiring::server_caller;
use crate::{
    AtRevision, Caller, DirectoryService, Issuer, ServiceError, SsoAvailability, SsoUpdateError,
};

/// Maximum number of attempts to store a change that conflicts with others.
const ATTEMPTS_MAX: usize = 5;
/// Purpose under which the cluster secret encrypts the keys for ACME.
const ACME_KEY: &str = "ACME key";

/// The service's operations for the cluster's certificates.
#[derive(Clone, Copy)]
pub struct ClusterCertificates<'a> {
    service: &'a DirectoryService,
}

/// The newest certificate with which each admin has called this process.
#[derive(Default)]
pub(crate) struct State {
    seen_admins: RwLock<BTreeMap<CommonName, AdminCertificate>>,
}

/// The public URL, and the cluster secret that encrypts the keys for its certificate.
pub struct AcmeKeys<'a> {
    service: &'a DirectoryService,
    issuer: Arc<Issuer>,
}

impl DirectoryService {
    /// Returns the operations for the cluster's certificates.
    #[must_use]
    pub fn certificates(&self) -> ClusterCertificates<'_> {
        ClusterCertificates { service: self }
    }
}

impl<'a> ClusterCertificates<'a> {
    /// Returns the certificates as this server knows them.
    pub fn stored(self) -> Result<Certificates, ServiceError> {
        Ok(self.service.node.read()?.certificates()?)
    }

    /// Returns the current certificates to an admin.
    pub async fn current(self, caller: &Caller) -> Result<AtRevision<Certificates>, ServiceError> {
        let what = "reading the cluster's certificates";
        self.service.read_as_admin(caller, what).await?;
        self.visible_to(caller).await
    }

    /// Returns the certificates to an admin from this server's own state, without a read barrier,
    /// so they may be stale.
    pub async fn local(self, caller: &Caller) -> Result<AtRevision<Certificates>, ServiceError> {
        let what = "reading the cluster's certificates";
        let permissions = self.service.permissions();
        permissions
            .authorize(caller, Action::ReadConfiguration, what)
            .await?;
        self.visible_to(caller).await
    }

    /// Reads the certificates for an admin. A read-only token does not get the encrypted CA key:
    /// together with a backup key, it could issue admin certificates.
    async fn visible_to(self, caller: &Caller) -> Result<AtRevision<Certificates>, ServiceError> {
        let is_read_only = self.service.permissions().is_read_only(caller).await?;
        let view = self.service.node.read()?;
        let mut certificates = view.certificates()?;
        if is_read_only {
            for key in &mut certificates.ca_key {
                key.ciphertext.clear();
            }
        }
        AtRevision::read_from(&view, certificates)
    }

    /// Checks that the client is an admin. With an admin certificate, this works without a quorum.
    pub async fn authorize_checks(self, caller: &Caller) -> Result<(), ServiceError> {
        self.service.read_barrier_if_leader_answers(caller).await?;
        let permissions = self.service.permissions();
        let authorized =
            permissions.authorize(caller, Action::ReadConfiguration, "checking the cluster");
        authorized.await.map(drop)
    }

    /// Applies an admin's change; the server's own go through [`update`](Self::update). `edit` runs
    /// again if another change came first.
    pub async fn change(
        self,
        caller: &Caller,
        edit: impl Fn(&mut Certificates) -> Result<(), SsoUpdateError>,
    ) -> Result<(), SsoUpdateError> {
        let permissions = self.service.permissions();
        let principal = permissions
            .authorize_admin(caller, "changing the cluster's certificates")
            .await?;
        for _ in 0..ATTEMPTS_MAX {
            self.service.read_barrier(caller).await?;
            let stored = self.stored()?;
            let mut new = stored.clone();
            edit(&mut new)?;
            if new == stored {
                return Ok(());
            }
            // Only after the comparison, so that the seen certificates alone cause no command.
            self.add_seen_admins(&mut new);
            let operation = Operation::ConfigureCertificates(Box::new(new));
            let proposed = self.service.submit(caller, principal.clone(), operation);
            let accepted = proposed.await?;
            // The change has taken effect only if the stored version is the revision of its
            // command. Otherwise another change has intervened, so try again.
            if caller.dry_run || accepted.revision == self.stored()?.version {
                return Ok(());
            }
        }
        Err(SsoUpdateError::ChangedMeanwhile)
    }

    /// Applies a change on behalf of this server, and returns the result. `edit` sees the current
    /// state, and runs again if another change came first.
    pub async fn update(
        self,
        if_not_leader: IfNotLeader,
        edit: impl Fn(&mut Certificates),
    ) -> Result<Certificates, SsoUpdateError> {
        for _ in 0..ATTEMPTS_MAX {
            self.service.await_committed(if_not_leader).await?;
            let stored = self.stored()?;
            let mut new = stored.clone();
            edit(&mut new);
            if new == stored {
                return Ok(stored);
            }
            let operation = Operation::ConfigureCertificates(Box::new(new));
            let command = self.service.own_command(operation);
            let accepted = self.service.propose_command(if_not_leader, command).await?;
            let stored = self.stored()?;
            // As in `change`, any other version means that another change has intervened.
            if accepted.revision == stored.version {
                return Ok(stored);
            }
        }
        Err(SsoUpdateError::ChangedMeanwhile)
    }

    /// Returns the host name and the key authorization of the pending ACME challenge, in this
    /// order.
    pub async fn challenge(self) -> Option<(String, String)> {
        self.service
            .await_committed(IfNotLeader::Forward)
            .await
            .ok()?;
        let acme = self.stored().ok()?.acme?;
        let key_authorization = acme.order?.key_authorization;
        (!key_authorization.is_empty()).then_some((acme.attempts.host, key_authorization))
    }

    /// Returns the time up to which the renewals of a server are revoked.
    pub fn renewals_revoked_until(self, server: &CommonName) -> Result<Time, ServiceError> {
        let holder = HolderName::renewals_of(server);
        let until = self.service.node.read()?.revoked_until(&holder)?;
        Ok(until.unwrap_or_default())
    }

    /// Returns the keys for ACME.
    pub fn acme_keys(self) -> Result<AcmeKeys<'a>, SsoUpdateError> {
        match self.service.sso().availability()? {
            SsoAvailability::Off => Err(SsoUpdateError::NoIssuer),
            SsoAvailability::SecretMissing => Err(ServiceError::KeysPending.into()),
            SsoAvailability::Ready(issuer) => Ok(AcmeKeys {
                service: self.service,
                issuer,
            }),
        }
    }

    /// Adds the admin certificates that this server has seen, and then removes what has expired.
    pub fn add_seen_admins(self, certificates: &mut Certificates) {
        for admin in self.service.site.seen_admins.read().values() {
            certificates.track_admin(admin.clone());
        }
        certificates.forget_expired(self.service.time());
    }

    /// Remembers the client's admin certificate, for the warning before it expires.
    pub(crate) fn note_caller(self, caller: &Caller) {
        let (Some(name), Some(certificate)) = (&caller.admin, &caller.certificate) else {
            return;
        };
        let seen = &self.service.site.seen_admins;
        let is_known = seen
            .read()
            .get(name)
            .is_some_and(|known| known.issued >= certificate.issued_at);
        if !is_known {
            let admin = AdminCertificate {
                name: name.clone(),
                issued: certificate.issued_at,
                expires: certificate.expires,
            };
            seen.write().insert(name.clone(), admin);
        }
    }
}

impl AcmeKeys<'_> {
    /// The host name of the public URL.
    #[must_use]
    pub fn host(&self) -> &str {
        self.issuer.url.host()
    }

    /// Fingerprint of the current cluster secret.
    #[must_use]
    pub fn secret(&self) -> Vec<u8> {
        self.issuer.secret.fingerprint().to_vec()
    }

    /// Encrypts a key.
    #[must_use]
    pub fn wrap(&self, key: &[u8]) -> Vec<u8> {
        self.service.sso().encrypt(&self.issuer, ACME_KEY, key)
    }

    /// Decrypts a key. `None` if its cluster secret is lost.
    #[must_use]
    pub fn open(&self, wrapped: &[u8]) -> Option<Zeroizing<Vec<u8>>> {
        self.issuer.decrypt(ACME_KEY, wrapped)
    }
}
