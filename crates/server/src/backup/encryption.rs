//! Keys for encrypting and decrypting backup files, in the format of the program `age`.

// The age library deprecates its X25519 keys in favour of newer ones, but people still have such
// keys.
#![allow(
    deprecated,
    reason = "files are encrypted for the keys that people have"
)]

use std::{fmt, io, path::Path, str::FromStr};

use age::{Encryptor, IdentityFile};
use quorid_formats::text::read_text;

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
    "`{0}` is not an age recipient; the line that begins with `# public key:` in a file of age-keygen has one"
)]
pub struct InvalidBackupPublicKey(String);

impl FromStr for BackupPublicKey {
    type Err = InvalidBackupPublicKey;

    fn from_str(text: &str) -> Result<Self, InvalidBackupPublicKey> {
        let text = text.trim();
        // If the user confused the public key with the secret key, the error message must not
        // repeat the secret key.
        let bad = || match text.get(..15) {
            Some(secret) if secret.eq_ignore_ascii_case("AGE-SECRET-KEY-") => {
                InvalidBackupPublicKey("AGE-SECRET-KEY-...".to_owned())
            }
            Some(_) | None => InvalidBackupPublicKey(text.to_owned()),
        };
        match text.parse() {
            Ok(classic) => Ok(Self::Classic(classic)),
            Err(_) => {
                let newer = text.parse().map_err(|_| bad())?;
                Ok(Self::PostQuantum(Box::new(newer)))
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
    fn as_age(&self) -> &dyn age::Recipient {
        match self {
            Self::Classic(recipient) => recipient,
            Self::PostQuantum(recipient) => &**recipient,
        }
    }
}

/// Private keys for decrypting backups.
#[derive(Default)]
pub struct BackupDecryptionKeys(Vec<Box<dyn age::Identity + Send + Sync>>);

/// Prints the number of private keys for debugging, never the keys.
impl fmt::Debug for BackupDecryptionKeys {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Keys({})", self.0.len())
    }
}

impl BackupDecryptionKeys {
    /// Adds the private keys of a file that `age-keygen` wrote.
    pub fn add_file(&mut self, path: &Path) -> io::Result<()> {
        let text = zeroize::Zeroizing::new(read_text(std::fs::File::open(path)?)?);
        let identities = IdentityFile::from_buffer(text.trim().as_bytes())?.into_identities();
        self.0.extend(identities.map_err(io::Error::other)?);
        Ok(())
    }

    pub(super) fn each(&self) -> impl Iterator<Item = &dyn age::Identity> {
        self.0.iter().map(|key| &**key as &dyn age::Identity)
    }
}

/// Starts to encrypt a backup for the recipients.
///
/// A backup is read again after it was written, to verify the file, but the server has none of the
/// recipients' private keys. So a temporary key is added as another recipient. That key is returned
/// for the verification and never stored.
pub(super) fn encrypt(
    recipients: &[BackupPublicKey],
) -> io::Result<(Encryptor, BackupDecryptionKeys)> {
    // One age file cannot be encrypted for X25519 and post-quantum keys at once, so the temporary
    // key has the kind of the first recipient's key.
    let (own, key): (BackupPublicKey, Box<dyn age::Identity + Send + Sync>) =
        match recipients.first() {
            Some(BackupPublicKey::PostQuantum(_)) => {
                let key = age::pq::Identity::generate();
                let own = BackupPublicKey::PostQuantum(Box::new(key.to_public()));
                (own, Box::new(key))
            }
            Some(BackupPublicKey::Classic(_)) | None => {
                let key = age::x25519::Identity::generate();
                (BackupPublicKey::Classic(key.to_public()), Box::new(key))
            }
        };
    let all = recipients.iter().chain([&own]).map(BackupPublicKey::as_age);
    let encryptor = Encryptor::with_recipients(all).map_err(io::Error::other)?;
    Ok((encryptor, BackupDecryptionKeys(vec![key])))
}
