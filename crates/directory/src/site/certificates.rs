//! Replicated certificates: the encrypted CA key, renewals for servers, and the ACME certificate.
//!
//! **Invariant:** no server can sign a certificate. The CA key is encrypted to the backup key, and
//! an admin's command signs all renewals in advance.
//!
//! **Invariant:** a command that removes renewals also revokes them.
//!
//! A *renewal* is a future certificate of a server. The *backup key* is the `age` key pair to which
//! backups are encrypted.

use crate::{
    authentication::revocation::{HolderName, HolderRevocation},
    engine::{
        event::StateChangeEvent,
        execute::{OperationExecution, RuleResult},
        view::StateView,
    },
    history::recorded::DirectoryWideChange,
    model::{CommonName, DAY_MS, Revision, Time},
    permissions::Action,
    site::acme::Acme,
};

/// The cluster's certificates. They are stored as one row.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Certificates {
    /// Revision of the last change; 0 before the first.
    pub version: Revision,
    /// Revision from which a new backup is due: an earlier one is missing the current CA key, the
    /// ACME settings or the first certificate.
    pub backup_due: Revision,
    /// The CA's certificate and key, encrypted once for each backup key.
    pub ca_key: Vec<SealedKey>,
    /// Whether this is the only copy of the CA key. If so, the backup key cannot change without the
    /// CA key.
    pub is_only_ca_key: bool,
    /// At most one entry per server.
    pub renewals: Vec<Renewals>,
    /// `None` unless the cluster gets its public certificate via ACME.
    pub acme: Option<Acme>,
    /// The newest certificate that each admin has used.
    pub admins: Vec<AdminCertificate>,
    /// The expiry warnings that were sent, for items that have not expired yet.
    pub warnings: Vec<SentWarning>,
}

/// A private key that is encrypted with `age`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SealedKey {
    /// Public half of the backup key that decrypts it.
    pub recipient: String,
    /// A binary `age` file.
    pub ciphertext: Vec<u8>,
    /// SHA-256 of the CA's certificate.
    pub ca_fingerprint: Vec<u8>,
}

/// Future certificates for a server's current key.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Renewals {
    /// Name of the server.
    pub server: CommonName,
    /// Time at which they were signed.
    pub signed: Time,
    /// DER, in the order of their validity.
    pub certificates: Vec<Vec<u8>>,
}

/// An admin certificate that a server has seen.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AdminCertificate {
    /// Name of the admin.
    pub name: CommonName,
    /// Time of issue.
    pub issued: Time,
    /// End of its validity.
    pub expires: Time,
}

/// The last warning that admins got about an item.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SentWarning {
    /// As in [`Expiring::item`].
    pub item: String,
    /// Expiry of the item. A successor with the same name gets its own warnings.
    pub expires: Time,
    /// The number of days before the expiry at which the warning was due.
    pub days: u32,
}

/// A certificate or secret that will expire.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Expiring {
    /// Noun phrase that identifies it, such as `the certificate of admin ana`.
    pub item: String,
    /// Start of its validity; `Time(0)` if unknown.
    pub begins: Time,
    /// End of its validity.
    pub expires: Time,
    /// What an admin should do.
    pub fix: String,
}

impl Expiring {
    /// Days before the expiry at which admins are warned.
    const THRESHOLDS_DAYS: [u32; 3] = [1, 7, 30];

    /// Returns the lowest threshold that has been reached, in days. Short-lived items reach none
    /// before the last quarter of their lifetime.
    pub fn threshold(&self, now: Time) -> Option<u32> {
        let remaining_ms = self.expires.0.saturating_sub(now.0);
        let lifetime_ms = self.expires.0.saturating_sub(self.begins.0);
        if remaining_ms > lifetime_ms / 4 {
            return None;
        }
        let mut thresholds = Self::THRESHOLDS_DAYS.into_iter();
        thresholds.find(|days| remaining_ms <= u64::from(*days) * DAY_MS)
    }
}

impl Certificates {
    /// Maximum number of tracked admin certificates, and of tracked warnings.
    const TRACKED_MAX: usize = 1_000;

    /// Whether one of these backup keys decrypts the CA key.
    pub fn is_sealed_to(&self, recipients: &[String]) -> bool {
        let mut keys = self.ca_key.iter();
        keys.any(|key| recipients.contains(&key.recipient))
    }

    /// Returns the renewals of a server.
    pub fn renewals_of(&self, server: &str) -> Option<&Renewals> {
        let mut all = self.renewals.iter();
        all.find(|renewals| renewals.server.as_str() == server)
    }

    /// Tracks an admin certificate, unless a newer one with that name is known.
    pub fn track_admin(&mut self, certificate: AdminCertificate) {
        let mut known = self.admins.iter_mut();
        if let Some(known) = known.find(|known| known.name == certificate.name) {
            if known.issued < certificate.issued {
                *known = certificate;
            }
        } else if self.admins.len() < Self::TRACKED_MAX {
            self.admins.push(certificate);
        }
    }

    /// Returns the warning about an item that is due and was not sent yet.
    pub fn due_warning(&self, expiring: &Expiring, now: Time) -> Option<SentWarning> {
        if now >= expiring.expires {
            return None;
        }
        let days = expiring.threshold(now)?;
        // A warning for fewer days is more urgent, so it also covers this one.
        let was_sent = self.warnings.iter().any(|sent| {
            sent.item == expiring.item && sent.expires == expiring.expires && sent.days <= days
        });
        let has_room = self.warnings.len() < Self::TRACKED_MAX;
        (has_room && !was_sent).then(|| SentWarning {
            item: expiring.item.clone(),
            expires: expiring.expires,
            days,
        })
    }

    /// Records a sent warning in place of the earlier ones about that item.
    pub fn record_warning(&mut self, warning: SentWarning) {
        self.warnings.retain(|sent| sent.item != warning.item);
        self.warnings.push(warning);
    }

    /// Stops tracking the admin certificates and warnings that have expired.
    pub fn forget_expired(&mut self, now: Time) {
        self.admins.retain(|admin| now < admin.expires);
        self.warnings.retain(|sent| now < sent.expires);
    }

    /// Whether a new backup is due after the change from `stored` to `self`: the CA key, the ACME
    /// settings or the existence of an ACME certificate has changed.
    fn outdates_backups(&self, stored: &Self) -> bool {
        let acme = |certificates: &Self| {
            let acme = certificates.acme.as_ref();
            acme.map(|acme| (acme.settings.clone(), acme.certificate.is_some()))
        };
        self.ca_key != stored.ca_key || acme(self) != acme(stored)
    }

    /// Whether only an admin may make the change from `stored` to `self`. Servers themselves run
    /// ACME orders, track expiries, and drop the renewals of former members.
    fn needs_admin(&self, stored: &Self) -> bool {
        let settings =
            |certificates: &Self| certificates.acme.as_ref().map(|acme| acme.settings.clone());
        let mut renewals = self.renewals.iter();
        self.ca_key != stored.ca_key
            || self.is_only_ca_key != stored.is_only_ca_key
            || settings(self) != settings(stored)
            || renewals.any(|renewals| !stored.renewals.contains(renewals))
    }
}

impl<V: StateView> OperationExecution<'_, V> {
    /// Replaces the certificates. Changes nothing if the stored ones have changed since they were
    /// read.
    pub(crate) fn configure_certificates(self, new: &Certificates) -> RuleResult<V> {
        let stored = self.view.certificates()?;
        if stored.version != new.version {
            return Ok(self.no_change());
        }
        // Only an admin's change gets a history record. It appears as a change of the single
        // sign-on settings, so there is none unless single sign-on is set up.
        let mut change = None;
        if new.needs_admin(&stored) {
            self.check_permissions(Action::Operate)?;
            let sso = self.view.sso_configuration()?;
            change = sso.map(|sso| DirectoryWideChange::SsoConfigured {
                issuer: sso.issuer,
                keys: sso.keys.len(),
                settings: vec!["certificates".to_owned()],
            });
        }
        let mut events = Vec::new();
        // Revoke the renewals that are removed or replaced by newer ones, unless they are revoked
        // already. A revocation covers all that were signed for the server until then.
        for old in &stored.renewals {
            let holder = HolderName::renewals_of(&old.server);
            let successor = new.renewals_of(old.server.as_str());
            let is_dropped = successor.is_none_or(|successor| successor.signed > old.signed);
            // `None`, for a holder without revocations, is less than any `Some`.
            if is_dropped && self.view.revoked_until(&holder)? < Some(old.signed) {
                events.push(StateChangeEvent::Revoked(HolderRevocation {
                    holder,
                    issued_until: old.signed,
                }));
            }
        }
        let mut certificates = Box::new(new.clone());
        certificates.version = self.revision;
        certificates.backup_due = if new.outdates_backups(&stored) {
            self.revision
        } else {
            stored.backup_due
        };
        events.push(StateChangeEvent::CertificatesStored(certificates));
        Ok(self.directory_result(change, events))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn day(day: u64) -> Time {
        Time(day * DAY_MS)
    }

    /// Returns the days on which a warning about an item with this lifetime is sent.
    fn warned_on(lifetime_days: u64) -> Vec<u64> {
        let expiring = Expiring {
            item: "the CA".to_owned(),
            begins: day(0),
            expires: day(lifetime_days),
            fix: String::new(),
        };
        let mut certificates = Certificates::default();
        let mut days: Vec<_> = (0..lifetime_days + 5).collect();
        days.retain(|today| {
            certificates.forget_expired(day(*today));
            let warning = certificates.due_warning(&expiring, day(*today));
            warning
                .map(|sent| certificates.record_warning(sent))
                .is_some()
        });
        days
    }

    #[test]
    fn each_threshold_warns_once_and_only_in_the_last_quarter() {
        assert_eq!(warned_on(825), [795, 818, 824]);
        assert_eq!(warned_on(30), [23, 29]);
        assert_eq!(warned_on(6), [5]);
    }

    #[test]
    fn only_the_newest_certificate_of_an_admin_is_tracked() {
        let issued_on = |issued| AdminCertificate {
            name: CommonName::from_certificate("ana"),
            issued: day(issued),
            expires: day(issued + 30),
        };
        let mut certificates = Certificates::default();
        for issued in [1, 3, 2] {
            certificates.track_admin(issued_on(issued));
        }
        assert_eq!(certificates.admins, [issued_on(3)]);
    }
}
