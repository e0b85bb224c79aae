//! Keys for encrypting and decrypting backup files, in the format of the `age` tool.

// The age library deprecates its X25519 keys in favour of newer ones, but users still have such
// keys.
#![allow(
    deprecated,
    reason = "files are encrypted for the keys that people have"
)]

use std::{
    fmt,
    io::{self, Read as _, Write as _},
    path::Path,
};

use age::{Decryptor, Encryptor, IdentityFile};
use quorid_formats::{backup_key::BackupPublicKey, text::read_text};
use quorid_node::HistoryChecksum;
use zeroize::Zeroizing;

use super::header::encryptor;

/// Private keys for decrypting backups.
#[derive(Default)]
pub struct BackupDecryptionKeys {
    private: Vec<Box<dyn age::Identity + Send + Sync>>,
    /// The public keys that belong to the keys from `add_file` and `add_text`.
    pub public: Vec<BackupPublicKey>,
}

/// Prints the number of private keys for debugging, never the keys.
impl fmt::Debug for BackupDecryptionKeys {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Keys({})", self.private.len())
    }
}

impl BackupDecryptionKeys {
    /// Adds the private keys of a file that `age-keygen` wrote.
    pub fn add_file(&mut self, path: &Path) -> io::Result<()> {
        let text = Zeroizing::new(read_text(std::fs::File::open(path)?)?);
        self.add_text(&text)
    }

    /// Adds the private keys in a text.
    pub fn add_text(&mut self, text: &str) -> io::Result<()> {
        let file = IdentityFile::from_buffer(text.trim().as_bytes())?;
        let mut public = Vec::new();
        file.write_recipients_file(&mut public)
            .map_err(io::Error::other)?;
        let public = String::from_utf8_lossy(&public);
        self.public.extend(public.lines().flat_map(str::parse));
        self.private
            .extend(file.into_identities().map_err(io::Error::other)?);
        Ok(())
    }

    /// Decrypts a small age file. `None` if it is for other keys, or damaged.
    pub fn open(&self, ciphertext: &[u8]) -> Option<Zeroizing<Vec<u8>>> {
        let decryptor = Decryptor::new(ciphertext).ok()?;
        let mut plaintext = Zeroizing::new(Vec::new());
        decryptor
            .decrypt(self.identities())
            .ok()?
            .read_to_end(&mut plaintext)
            .ok()?;
        Some(plaintext)
    }

    pub(super) fn identities(&self) -> impl Iterator<Item = &dyn age::Identity> {
        self.private.iter().map(|key| &**key as &dyn age::Identity)
    }
}

/// Encrypts a small secret to one backup key.
pub fn seal(recipient: &BackupPublicKey, plaintext: &[u8]) -> io::Result<Vec<u8>> {
    let mut writer = encryptor([recipient], None)?.wrap_output(Vec::new())?;
    writer.write_all(plaintext)?;
    writer.finish()
}

/// Starts to encrypt a backup for the recipients.
///
/// A backup is read again after it was written, to verify the file, but the server has none of the
/// recipients' private keys. So a temporary key is added as another recipient. That key is returned
/// for the verification and never stored.
pub(super) fn encrypt(
    recipients: &[BackupPublicKey],
    history: Option<HistoryChecksum>,
) -> io::Result<(Encryptor, BackupDecryptionKeys)> {
    // One age file cannot be encrypted for X25519 and post-quantum keys at once, so the temporary
    // key has the kind of the first recipient's key.
    let (temporary_recipient, key): (BackupPublicKey, Box<dyn age::Identity + Send + Sync>) =
        match recipients.first() {
            Some(BackupPublicKey::PostQuantum(_)) => {
                let key = age::pq::Identity::generate();
                let temporary_recipient = BackupPublicKey::PostQuantum(Box::new(key.to_public()));
                (temporary_recipient, Box::new(key))
            }
            Some(BackupPublicKey::Classic(_)) | None => {
                let key = age::x25519::Identity::generate();
                (BackupPublicKey::Classic(key.to_public()), Box::new(key))
            }
        };
    let encryptor = encryptor(recipients.iter().chain([&temporary_recipient]), history)?;
    let keys = BackupDecryptionKeys {
        private: vec![key],
        public: Vec::new(),
    };
    Ok((encryptor, keys))
}
