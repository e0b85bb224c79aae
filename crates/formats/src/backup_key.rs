//! Public keys for which backups are encrypted, in the format of the `age` tool.

#![allow(
    deprecated,
    reason = "files are encrypted for the X25519 keys that people have"
)]

use std::{fmt, str::FromStr};

use age::secrecy::ExposeSecret as _;
use zeroize::Zeroizing;

/// Public key for which a backup is encrypted, as printed by `age-keygen`.
#[derive(Clone)]
pub enum BackupPublicKey {
    /// X25519 public key: `age1...`
    Classic(age::x25519::Recipient),
    /// Post-quantum public key: `age1pq1...`
    PostQuantum(Box<age::pq::Recipient>),
}

/// Error for a text that is not a valid public key of age.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error(
    "`{0}` is not an age recipient; use the value of the `# public key:` line in the age-keygen file"
)]
pub struct InvalidBackupPublicKey(String);

impl FromStr for BackupPublicKey {
    type Err = InvalidBackupPublicKey;

    fn from_str(text: &str) -> Result<Self, InvalidBackupPublicKey> {
        let text = text.trim();
        // If the user confused the public key with the secret key, the error message must not
        // repeat the secret key.
        let invalid_key = || match text.get(.."AGE-SECRET-KEY-".len()) {
            Some(prefix) if prefix.eq_ignore_ascii_case("AGE-SECRET-KEY-") => {
                InvalidBackupPublicKey("AGE-SECRET-KEY-...".to_owned())
            }
            Some(_) | None => InvalidBackupPublicKey(text.to_owned()),
        };
        match text.parse() {
            Ok(classic) => Ok(Self::Classic(classic)),
            Err(_) => {
                let post_quantum = text.parse().map_err(|_| invalid_key())?;
                Ok(Self::PostQuantum(Box::new(post_quantum)))
            }
        }
    }
}

impl fmt::Display for BackupPublicKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Classic(recipient) => recipient.fmt(f),
            Self::PostQuantum(recipient) => recipient.fmt(f),
        }
    }
}

impl fmt::Debug for BackupPublicKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl PartialEq for BackupPublicKey {
    fn eq(&self, other: &Self) -> bool {
        self.to_string() == other.to_string()
    }
}

impl Eq for BackupPublicKey {}

impl BackupPublicKey {
    /// Makes a key pair. Returns the public key, and the private one as text.
    #[must_use]
    pub fn generate() -> (Self, Zeroizing<String>) {
        // The `age` of Debian 12 and Ubuntu 24.04 knows no post-quantum keys.
        let key = age::x25519::Identity::generate();
        let text = key.to_string().expose_secret().to_owned();
        (Self::Classic(key.to_public()), Zeroizing::new(text))
    }

    /// Whether a backup can be encrypted for all of these. They must be of one kind.
    #[must_use]
    pub fn can_combine(keys: &[Self]) -> bool {
        let is_classic = |key: &Self| matches!(key, Self::Classic(_));
        keys.iter().all(is_classic) || !keys.iter().any(is_classic)
    }

    /// The key as a recipient for the `age` library.
    #[must_use]
    pub fn as_age(&self) -> &dyn age::Recipient {
        match self {
            Self::Classic(recipient) => recipient,
            Self::PostQuantum(recipient) => &**recipient,
        }
    }
}
