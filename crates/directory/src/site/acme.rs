//! State of the public certificate that the leader orders via ACME (RFC 8555), and when it orders.
//!
//! **Invariant:** an attempt is stored before the CA is contacted, and an order before it is used.
//! So neither failovers nor a restart loop create more orders than the back-off allows.
//!
//! The *cluster secret* encrypts the private keys in the state. Each `secret` below is only its
//! fingerprint, which shows whether it has been replaced since.

use crate::model::Time;

const SECOND_MS: u64 = 1_000;
const MINUTE_MS: u64 = 60 * SECOND_MS;
const HOUR_MS: u64 = 60 * MINUTE_MS;
const DAY_MS: u64 = 24 * HOUR_MS;

/// Pauses after consecutive attempts; the last one repeats. Let's Encrypt allows five failed
/// validations per hour.
const BACKOFF_MS: [u64; 6] = [
    10 * SECOND_MS,
    2 * MINUTE_MS,
    10 * MINUTE_MS,
    30 * MINUTE_MS,
    HOUR_MS,
    3 * HOUR_MS,
];
/// Longest pause that a CA can request. A longer stored one comes from a wrong clock.
const PAUSE_MAX_MS: u64 = 7 * DAY_MS;
/// Certificates with at most this lifetime are renewed after half of it.
const SHORT_LIVED_MS: u64 = 10 * DAY_MS;

/// ACME settings and progress. All keys are encrypted with the cluster secret.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Acme {
    /// The admin's choices.
    pub settings: AcmeSettings,
    /// The account at the CA, once it exists.
    pub account: Option<AcmeAccount>,
    /// The certificate in use.
    pub certificate: Option<PublicCertificate>,
    /// The attempts since the last success.
    pub attempts: AcmeAttempts,
    /// The order in progress.
    pub order: Option<AcmeOrder>,
}

/// The CA, and how to order from it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct AcmeSettings {
    /// URL of the CA's directory.
    pub directory: String,
    /// Contact address; may be empty.
    pub email: String,
    /// PEM roots for the directory's HTTPS certificate; empty for the system's.
    pub root: String,
    /// Key id for external account binding; empty without it.
    pub eab_id: String,
    /// MAC key for external account binding.
    pub eab_key: Vec<u8>,
    /// Certificate profile; empty for the CA's default.
    pub profile: String,
}

/// An account at the CA.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AcmeAccount {
    /// The account URL.
    pub url: String,
    /// The private key, in PKCS#8.
    pub key: Vec<u8>,
    /// The contact address that the CA has.
    pub email: String,
    /// Fingerprint of the cluster secret at the key's creation.
    pub secret: Vec<u8>,
}

/// A certificate for browsers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PublicCertificate {
    /// The name for which it was ordered.
    pub host: String,
    /// PEM, with the intermediates.
    pub chain: String,
    /// The private key, in PKCS#8.
    pub key: Vec<u8>,
    /// Fingerprint of the cluster secret at the key's creation.
    pub secret: Vec<u8>,
    /// Time at which it arrived.
    pub received: Time,
    /// End of its validity.
    pub expires: Time,
    /// Whether an admin has asked for a new one.
    pub is_outdated: bool,
}

/// Consecutive attempts to get a certificate.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct AcmeAttempts {
    /// The name that they were for.
    pub host: String,
    /// Their number, including a running one.
    pub count: u32,
    /// The number of those whose validation failed.
    pub failed_validations: u32,
    /// Earliest time of the next one.
    pub retry_at: Time,
    /// Why the last one failed; empty while one runs.
    pub error: String,
}

/// An order at the CA.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AcmeOrder {
    /// The order URL.
    pub url: String,
    /// Key of the future certificate, PKCS#8.
    pub key: Vec<u8>,
    /// Fingerprint of the cluster secret at the key's creation.
    pub secret: Vec<u8>,
    /// The response to the current challenge (RFC 8555, section 8.1); empty before it is known.
    pub key_authorization: String,
}

impl PublicCertificate {
    /// Time of the regular renewal: after two thirds of the lifetime, or half of a short one.
    pub fn renews_at(&self) -> Time {
        let lifetime_ms = self.expires.0.saturating_sub(self.received.0);
        self.received.after(if lifetime_ms <= SHORT_LIVED_MS {
            lifetime_ms / 2
        } else {
            lifetime_ms / 3 * 2
        })
    }
}

impl Acme {
    /// Shortest remaining validity of an acceptable certificate. With less, renewals would loop.
    pub const LIFETIME_MIN_MS: u64 = 10 * SECOND_MS;

    /// Whether a new certificate is needed. `secret` is the fingerprint of the current cluster
    /// secret. If that was replaced, the key that the old one encrypted may be stolen.
    pub fn needs_certificate(&self, host: &str, secret: &[u8], now: Time) -> bool {
        self.certificate.as_ref().is_none_or(|certificate| {
            certificate.is_outdated
                || certificate.host != host
                || certificate.secret != secret
                || certificate.renews_at() <= now
        })
    }

    /// Whether the leader should contact the CA now. The back-off delays neither an interrupted
    /// order nor the first attempt for another host name.
    pub fn is_due(&self, host: &str, secret: &[u8], now: Time) -> bool {
        let attempts = &self.attempts;
        let is_from_wrong_clock = now.after(PAUSE_MAX_MS) < attempts.retry_at;
        let has_waited = attempts.retry_at <= now || is_from_wrong_clock;
        self.needs_certificate(host, secret, now)
            && (attempts.host != host || has_waited || self.is_interrupted())
    }

    /// Whether an order was started and has neither succeeded nor failed, as after a failover.
    /// Success removes the order, whereas a failure sets `error`.
    fn is_interrupted(&self) -> bool {
        self.order.is_some() && self.attempts.error.is_empty()
    }

    /// Starts an attempt, or continues an interrupted one.
    pub fn begin(&mut self, host: &str, secret: &[u8], now: Time) {
        if self.attempts.host != host {
            self.order = None;
            self.attempts = AcmeAttempts {
                host: host.to_owned(),
                ..AcmeAttempts::default()
            };
        }
        // Drop an order whose key was created under an earlier cluster secret.
        self.order.take_if(|order| order.secret != secret);
        if !self.is_interrupted() {
            self.attempts.count = self.attempts.count.saturating_add(1);
            self.attempts.error.clear();
            // Set in advance, so that the back-off also applies if the leader dies before it has
            // stored an order. Once there is one, the next leader continues it at once.
            self.attempts.retry_at = now.after(self.backoff_ms());
        }
    }

    /// Ends an attempt that failed. `retry_after_ms` is the pause that the CA requested.
    pub fn fail(&mut self, error: String, retry_after_ms: u64, now: Time) {
        let pause_ms = self.backoff_ms().max(retry_after_ms.min(PAUSE_MAX_MS));
        self.attempts.retry_at = now.after(pause_ms);
        self.attempts.error = error;
    }

    /// Ends an attempt with a new certificate.
    pub fn succeed(&mut self, certificate: PublicCertificate) {
        self.certificate = Some(certificate);
        self.attempts = AcmeAttempts::default();
        self.order = None;
    }

    /// Makes an order due now, ignoring the back-off. A failed order is replaced.
    pub fn renew_now(&mut self) {
        if !self.is_interrupted() {
            self.order = None;
        }
        self.attempts = AcmeAttempts {
            host: std::mem::take(&mut self.attempts.host),
            // This count selects the challenge type. Keep it, so that the type that just failed is
            // not tried first again.
            failed_validations: self.attempts.failed_validations,
            ..AcmeAttempts::default()
        };
        if let Some(certificate) = &mut self.certificate {
            certificate.is_outdated = true;
        }
    }

    /// Applies new settings. The current certificate stays in use until its successor arrives.
    pub fn configure(&mut self, settings: AcmeSettings) {
        let old = &self.settings;
        let is_other_account = old.directory != settings.directory || old.eab_id != settings.eab_id;
        if is_other_account {
            self.account = None;
        }
        if is_other_account || old.profile != settings.profile {
            // `renew_now` would keep a running order, but that was placed with the old settings.
            self.order = None;
            self.renew_now();
        } else if !self.attempts.error.is_empty() {
            // The new settings may fix the last failure, so do not wait for the back-off.
            self.renew_now();
        }
        self.settings = settings;
    }

    /// The pause that follows the latest attempt, which `attempts.count` already includes.
    fn backoff_ms(&self) -> u64 {
        let earlier = self.attempts.count.saturating_sub(1) as usize;
        BACKOFF_MS[earlier.min(BACKOFF_MS.len() - 1)]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const HOST: &str = "id.example.org";
    const SECRET: &[u8] = b"secret";

    fn with_certificate(lifetime_ms: u64) -> Acme {
        let mut acme = Acme::default();
        acme.succeed(PublicCertificate {
            host: HOST.to_owned(),
            chain: String::new(),
            key: Vec::new(),
            secret: SECRET.to_vec(),
            received: Time(0),
            expires: Time(lifetime_ms),
            is_outdated: false,
        });
        acme
    }

    #[test]
    fn a_renewal_replaces_a_failed_order_and_keeps_a_running_one() {
        for error in ["", "it timed out"] {
            let mut acme = Acme::default();
            acme.begin(HOST, SECRET, Time(0));
            acme.order = Some(AcmeOrder {
                url: String::new(),
                key: Vec::new(),
                secret: SECRET.to_vec(),
                key_authorization: String::new(),
            });
            acme.attempts.failed_validations = 1;
            acme.attempts.error = error.to_owned();
            acme.renew_now();
            assert_eq!(acme.order.is_some(), error.is_empty());
            assert_eq!(acme.attempts.failed_validations, 1);
        }
    }

    #[test]
    fn a_leader_that_dies_in_every_attempt_makes_few_of_them() {
        let mut acme = Acme::default();
        let mut attempts = Vec::new();
        for second in 0..24 * 3_600 {
            if acme.is_due(HOST, SECRET, Time(second * SECOND_MS)) {
                acme.begin(HOST, SECRET, Time(second * SECOND_MS));
                attempts.push(second);
            }
        }
        assert_eq!(attempts[..6], [0, 10, 130, 730, 2_530, 6_130]);
        assert_eq!(attempts.len(), 13);
    }

    #[test]
    fn an_interrupted_order_continues_at_once_and_a_failed_one_waits() {
        let mut acme = Acme::default();
        acme.begin(HOST, SECRET, Time(0));
        acme.order = Some(AcmeOrder {
            url: String::new(),
            key: Vec::new(),
            secret: SECRET.to_vec(),
            key_authorization: String::new(),
        });
        assert!(acme.is_due(HOST, SECRET, Time(1)));
        acme.begin(HOST, SECRET, Time(1));
        assert_eq!((acme.attempts.count, acme.order.is_some()), (1, true));

        acme.fail("rate limit".to_owned(), HOUR_MS, Time(0));
        assert!(!acme.is_due(HOST, SECRET, Time(HOUR_MS - 1)));
        assert!(acme.is_due(HOST, SECRET, Time(HOUR_MS)));
        assert!(acme.is_due("new.example.org", SECRET, Time(1)));
    }

    #[test]
    fn a_certificate_is_replaced_by_age_name_or_cluster_secret() {
        for (lifetime_days, host, secret, day, expected) in [
            (90, HOST, SECRET, 59, false),
            (90, HOST, SECRET, 60, true),
            (6, HOST, SECRET, 2, false),
            (6, HOST, SECRET, 3, true),
            (90, "new.example.org", SECRET, 0, true),
            (90, HOST, b"new secret", 0, true),
        ] {
            let acme = with_certificate(lifetime_days * DAY_MS);
            let is_due = acme.is_due(host, secret, Time(day * DAY_MS));
            assert_eq!(is_due, expected, "{lifetime_days} {host} {day}");
        }
    }
}
