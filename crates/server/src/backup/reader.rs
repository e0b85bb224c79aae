//! Reads backup files. The lengths in a file are checked before memory is allocated, so a few
//! megabytes of memory suffice for any file, even a malicious one.
//!
//! A file consists of *parts*: one head, chunks of the state's rows, and one tail with their
//! totals.

use std::{
    fmt,
    io::{self, BufRead as _, BufReader, Read},
};

use age::{DecryptError, Decryptor};
use bytes::Bytes;
use data_encoding::HEXLOWER;
use prost::Message as _;
use quorid_admin::site::backup_stream::chunk_of;
use quorid_api::proto::{BackupHead, BackupPart, backup_part::Part};
use quorid_directory::{Certificates, FeatureLevel, SsoConfiguration};
use quorid_state::DirectoryStore;
use quorid_storage::{Fault, ROW_FORMATS, SnapshotChunk, SnapshotTotals};
use zstd::Decoder;

use super::{
    BackupDecryptionKeys, MAGIC, PART_BYTES_MAX,
    header::{self, AGE},
};

/// First bytes of a file that was compressed with zstd.
const ZSTD: [u8; 4] = [0x28, 0xb5, 0x2f, 0xfd];
/// Largest accepted zstd window, as the binary logarithm of its size in bytes (8 MiB). It limits
/// the memory for decompressing a backup. The server's own backups use 2 MiB.
const WINDOW_LOG_MAX: u32 = 23;

/// Reason why a backup file cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum BackupFileError {
    /// The given file is not a backup.
    #[error("it is not a quorid backup")]
    Foreign,
    /// The backup file is encrypted, and no private key was given.
    #[error("it is encrypted, and no key was provided")]
    Encrypted,
    /// The backup file is encrypted for other keys than the given private keys.
    #[error("it is encrypted, and none of the provided keys can decrypt it")]
    OtherKeys,
    /// The backup file ends before the backup is complete.
    #[error("it is incomplete: the file ends too early")]
    Truncated,
    /// A checksum or the structure of the backup file is wrong.
    #[error("it is damaged: {0}")]
    Damaged(String),
    /// This version of the program does not support the format of the backup.
    #[error("it has format version {found}, but this version of quorid restores {ROW_FORMATS}")]
    Format {
        /// Format version of the backup file, which this version of the program cannot read.
        found: u32,
    },
    /// The directory in the backup has a higher feature level than this version of the program
    /// supports.
    #[error(
        "its directory is at feature level {found}, but this version of quorid supports {} at most",
        FeatureLevel::SUPPORTED
    )]
    Level {
        /// Feature level of the directory from which the backup was made.
        found: FeatureLevel,
    },
    /// Reading the backup file failed.
    #[error("cannot read it: {0}")]
    Io(io::Error),
}

impl BackupFileError {
    /// Suggestion for the admin on how to solve the problem with the backup file, if there is
    /// one.
    #[must_use]
    pub fn hint(&self) -> Option<&'static str> {
        match self {
            Self::Encrypted | Self::OtherKeys => Some(
                "--identity FILE, with the key shown by `quorid init` or `quorid backup set --new-key`, or one that \
                 age-keygen generated for a recipient",
            ),
            Self::Truncated | Self::Damaged(_) => Some("another copy of it, or an earlier backup"),
            Self::Format { .. } | Self::Level { .. } => {
                Some("the version of quorid that made it, or a newer one")
            }
            Self::Foreign | Self::Io(_) => None,
        }
    }

    pub(crate) fn damaged(why: impl fmt::Display) -> Self {
        Self::Damaged(why.to_string())
    }

    /// Converts an error from reading the decrypted or decompressed content of a backup. The
    /// libraries report damage as `InvalidData` or `Other`.
    pub(super) fn from_io(error: io::Error) -> Self {
        use io::ErrorKind::{InvalidData, Other, UnexpectedEof};
        let kind = error.kind();
        if kind == UnexpectedEof {
            Self::Truncated
        } else if [InvalidData, Other].contains(&kind) {
            Self::damaged(error)
        } else {
            Self::Io(error)
        }
    }
}

impl From<Fault> for BackupFileError {
    fn from(fault: Fault) -> Self {
        Self::damaged(fault)
    }
}

impl From<DecryptError> for BackupFileError {
    fn from(error: DecryptError) -> Self {
        if let DecryptError::Io(error) = error {
            return Self::from_io(error);
        }
        if matches!(error, DecryptError::NoMatchingKeys) {
            return Self::OtherKeys;
        }
        Self::damaged(error)
    }
}

/// The decrypted and decompressed content of a backup or a log segment.
pub(super) type Content<'r> = BufReader<Decoder<'static, BufReader<Box<dyn Read + 'r>>>>;

/// Reads a backup file part by part.
pub struct BackupReader<'r> {
    from: Content<'r>,
    /// First part of the backup, with its format version, origin and revision.
    pub head: BackupHead,
    is_encrypted: bool,
    /// Number and checksum of all rows in the backup; none until the end of the backup was read.
    totals: Option<SnapshotTotals>,
}

impl<'r> BackupReader<'r> {
    /// Opens a backup file. If the file is encrypted, it is decrypted with these private keys.
    pub fn open(
        from: impl Read + 'r,
        keys: &BackupDecryptionKeys,
    ) -> Result<Self, BackupFileError> {
        let (mut from, is_encrypted) = open_content(from, keys, MAGIC)?;
        let Part::Head(head) = next_part(&mut from)? else {
            return Err(out_of_order());
        };
        if !ROW_FORMATS.supports(head.format_version) {
            let found = head.format_version;
            return Err(BackupFileError::Format { found });
        }
        if head.level > FeatureLevel::SUPPORTED.0 {
            let found = FeatureLevel(head.level);
            return Err(BackupFileError::Level { found });
        }
        Ok(Self {
            from,
            head,
            is_encrypted,
            totals: None,
        })
    }

    /// Reads the next chunk of rows from the backup. Returns none at the end of the backup.
    pub fn next_chunk(&mut self) -> Result<Option<SnapshotChunk>, BackupFileError> {
        if self.totals.is_some() {
            return Ok(None);
        }
        match next_part(&mut self.from)? {
            Part::Rows(rows) => Ok(Some(chunk_of(rows))),
            Part::Tail(tail) => {
                expect_end(&mut self.from)?;
                self.totals = Some(SnapshotTotals {
                    rows: tail.rows,
                    crc32: tail.crc32,
                });
                Ok(None)
            }
            Part::Head(_) => Err(out_of_order()),
        }
    }

    /// Returns the number and the checksum of all rows in the backup.
    ///
    /// # Panics
    ///
    /// If [`next_chunk`](Self::next_chunk) has not reached the end of the backup yet.
    #[must_use]
    pub fn totals(&self) -> SnapshotTotals {
        self.totals.expect("the tail was read")
    }
}

/// Decrypts and decompresses a file, and checks that it starts with `magic`. Also returns whether
/// the file is encrypted.
pub(super) fn open_content<'r>(
    from: impl Read + 'r,
    keys: &BackupDecryptionKeys,
    magic: &[u8; 16],
) -> Result<(Content<'r>, bool), BackupFileError> {
    let (compressed, is_encrypted) = decrypt(from, keys)?;
    let mut compressed = BufReader::new(compressed);
    // A single `fill_buf` returns at least the four bytes of the zstd signature, unless the
    // decrypted content is shorter.
    let first = compressed.fill_buf().map_err(BackupFileError::from_io)?;
    if !first.starts_with(&ZSTD) {
        return Err(BackupFileError::Foreign);
    }
    let mut decoder = Decoder::with_buffer(compressed).map_err(BackupFileError::Io)?;
    decoder
        .window_log_max(WINDOW_LOG_MAX)
        .map_err(BackupFileError::Io)?;
    let mut content = BufReader::new(decoder.single_frame());
    let mut actual_magic = [0; MAGIC.len()];
    content
        .read_exact(&mut actual_magic)
        .map_err(BackupFileError::from_io)?;
    if actual_magic != *magic {
        return Err(BackupFileError::Foreign);
    }
    Ok((content, is_encrypted))
}

/// Returns the decrypted bytes of a file, and whether it is encrypted. An unencrypted file is
/// passed through.
fn decrypt<'r>(
    from: impl Read + 'r,
    keys: &BackupDecryptionKeys,
) -> Result<(Box<dyn Read + 'r>, bool), BackupFileError> {
    let mut from = BufReader::new(from);
    // A file that is encrypted with age begins with `AGE`. The bytes that are read to find this out
    // are put back in front of the rest, in `file`.
    let mut first_bytes = Vec::new();
    from.by_ref()
        .take(AGE.len() as u64)
        .read_to_end(&mut first_bytes)
        .map_err(BackupFileError::Io)?;
    let is_encrypted = first_bytes == AGE;
    if is_encrypted {
        // This limits the size of the header before age parses it.
        header::read_rest(&mut from, &mut first_bytes)?;
    }
    let file = io::Cursor::new(first_bytes).chain(from);
    if !is_encrypted {
        return Ok((Box::new(file), is_encrypted));
    }
    let decryptor = Decryptor::new_buffered(file)?;
    if keys.identities().next().is_none() {
        return Err(BackupFileError::Encrypted);
    }
    let decrypted = decryptor.decrypt(keys.identities())?;
    Ok((Box::new(decrypted), is_encrypted))
}

/// Fails if data follows the content, or if the checks at the end of the file fail.
pub(super) fn expect_end(content: &mut Content<'_>) -> Result<(), BackupFileError> {
    // Read both the decompressed and the decrypted stream to the end. Only then does zstd verify
    // its checksum, and age its end marker.
    let expect_eof = |from: &mut dyn Read| match from.read(&mut [0]) {
        Ok(0) => Ok(()),
        Ok(_) => Err(BackupFileError::damaged(
            "it has unexpected data at the end",
        )),
        Err(error) => Err(BackupFileError::from_io(error)),
    };
    expect_eof(content)?;
    let decrypted = content.get_mut().get_mut();
    expect_eof(decrypted)
}

fn out_of_order() -> BackupFileError {
    BackupFileError::damaged("its parts are out of order")
}

/// Reads one part of a backup: its length as 4 bytes, big-endian, then the protobuf message.
fn next_part(from: &mut impl Read) -> Result<Part, BackupFileError> {
    let mut length = [0; 4];
    from.read_exact(&mut length)
        .map_err(BackupFileError::from_io)?;
    let length = u32::from_be_bytes(length);
    if length > PART_BYTES_MAX {
        return Err(BackupFileError::Damaged(format!(
            "a part of {length} bytes"
        )));
    }
    let mut bytes = Vec::new();
    from.take(length.into())
        .read_to_end(&mut bytes)
        .map_err(BackupFileError::from_io)?;
    if bytes.len() < length as usize {
        return Err(BackupFileError::Truncated);
    }
    let part = BackupPart::decode(Bytes::from(bytes)).map_err(BackupFileError::damaged)?;
    part.part.ok_or_else(out_of_order)
}

/// Summary of a verified backup.
#[derive(Debug, Clone, PartialEq)]
pub struct VerifiedBackupSummary {
    /// First part of the verified backup, with its format version, origin and revision.
    pub head: BackupHead,
    /// Number and checksum of all rows in the backup.
    pub totals: SnapshotTotals,
    /// Total size of all rows in the backup, in bytes.
    pub bytes: u64,
    /// SHA-256 of the replicated state in the backup, in hexadecimal. A server at the same revision
    /// has the same digest.
    pub digest: String,
    /// Whether the file is encrypted.
    pub is_encrypted: bool,
    /// Whether single sign-on is set up in the backup's directory, and the backup has no cluster
    /// secret.
    pub lacks_secret: bool,
    /// The issuer URL of single sign-on; `None` if single sign-on is not set up.
    pub issuer: Option<String>,
    /// Whether email is configured in the site settings. Backups never include the configuration
    /// file.
    pub has_mail: bool,
    /// Public keys for scheduled backups, if they are configured in the site settings.
    pub recipients: Vec<String>,
    /// The cluster's certificates.
    pub certificates: Certificates,
}

impl VerifiedBackupSummary {
    /// Creates the summary of a state. The fields that describe a file (`is_encrypted`, `totals`
    /// and `bytes`) are false or zero.
    pub(crate) fn new(
        head: BackupHead,
        sso: Option<SsoConfiguration>,
        certificates: Certificates,
        digest: String,
    ) -> Self {
        Self {
            is_encrypted: false,
            lacks_secret: sso.is_some() && head.cluster_secret.is_none(),
            has_mail: sso.as_ref().is_some_and(|sso| sso.site.mail.is_some()),
            recipients: sso
                .as_ref()
                .map(|sso| sso.site.backups.recipients.clone())
                .unwrap_or_default(),
            issuer: sso.map(|sso| sso.issuer),
            certificates,
            head,
            totals: SnapshotTotals::default(),
            bytes: 0,
            digest,
        }
    }

    /// The cluster secret in the backup. Only encrypted backups contain it.
    #[must_use]
    pub fn cluster_secret(&self) -> Option<[u8; 32]> {
        cluster_secret(&self.head)
    }
}

fn cluster_secret(head: &BackupHead) -> Option<[u8; 32]> {
    let secret = head.cluster_secret.as_ref()?;
    secret.value.as_slice().try_into().ok()
}

/// Verifies a whole backup without storing it. If the verification succeeds, the rows are exactly
/// those of the server that made the backup.
pub fn check(
    from: impl Read,
    keys: &BackupDecryptionKeys,
) -> Result<VerifiedBackupSummary, BackupFileError> {
    let mut reader = BackupReader::open(from, keys)?;
    if reader.head.cluster_secret.is_some() && cluster_secret(&reader.head).is_none() {
        return Err(BackupFileError::damaged(
            "its cluster secret has the wrong length",
        ));
    }
    let mut verifier = DirectoryStore::check_snapshot();
    let mut sso = None;
    let mut certificates = None;
    while let Some(chunk) = reader.next_chunk()? {
        verifier.add(&chunk)?;
        sso = sso.or(DirectoryStore::sso_in(&chunk)?);
        certificates = certificates.or(quorid_state::certificates_in(&chunk)?);
    }
    let totals = reader.totals();
    let content = verifier.finish(totals)?;
    if content.applied.map_or(0, |at| at.index) != reader.head.revision {
        return Err(BackupFileError::damaged(
            "its rows do not match its stated revision",
        ));
    }
    let digest = HEXLOWER.encode(&content.digest);
    Ok(VerifiedBackupSummary {
        is_encrypted: reader.is_encrypted,
        totals,
        bytes: content.bytes,
        ..VerifiedBackupSummary::new(reader.head, sso, certificates.unwrap_or_default(), digest)
    })
}
