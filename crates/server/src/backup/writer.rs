//! Writes backup files, compressed and optionally encrypted.

use std::io::{self, Write};

use age::stream::StreamWriter;
use prost::Message as _;
use quorid_api::proto::{BackupHead, BackupPart, backup_part::Part};
use quorid_node::HistoryChecksum;
use zstd::Encoder;

use super::{BackupDecryptionKeys, BackupPublicKey, MAGIC, PART_BYTES_MAX, encryption::encrypt};

/// Default zstd compression level of backups. Higher levels take much longer and save only a few
/// percent.
const COMPRESSION_LEVEL: i32 = 3;

/// Writes a backup file part by part.
pub struct BackupWriter<W: Write> {
    encoder: Encoder<'static, Sink<W>>,
}

/// Output file of a backup, with or without encryption.
enum Sink<W: Write> {
    Plain(W),
    Encrypted(Box<StreamWriter<W>>),
}

impl<W: Write> Write for Sink<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        match self {
            Self::Plain(output) => output.write(bytes),
            Self::Encrypted(output) => output.write(bytes),
        }
    }

    fn flush(&mut self) -> io::Result<()> {
        match self {
            Self::Plain(output) => output.flush(),
            Self::Encrypted(output) => output.flush(),
        }
    }
}

impl<W: Write> BackupWriter<W> {
    /// Starts a backup file that the owners of these public keys can decrypt. Without keys, the
    /// file is not encrypted. The returned private keys are for [verifying](super::check) the file.
    pub fn new(
        output: W,
        recipients: &[BackupPublicKey],
    ) -> io::Result<(Self, BackupDecryptionKeys)> {
        Self::with_history(output, recipients, None)
    }

    /// Like [`new`](Self::new). If the file is encrypted, also stores `history` in its header.
    pub(crate) fn with_history(
        output: W,
        recipients: &[BackupPublicKey],
        history: Option<HistoryChecksum>,
    ) -> io::Result<(Self, BackupDecryptionKeys)> {
        let (sink, keys) = if recipients.is_empty() {
            (Sink::Plain(output), BackupDecryptionKeys::default())
        } else {
            let (encryptor, keys) = encrypt(recipients, history)?;
            let output = encryptor.wrap_output(output)?;
            (Sink::Encrypted(Box::new(output)), keys)
        };
        let encoder = begin_content(sink, MAGIC)?;
        Ok((Self { encoder }, keys))
    }

    /// Appends one part of the backup to the file. Leaves out the cluster secret if the file is not
    /// encrypted.
    pub fn write(&mut self, part: &BackupPart) -> io::Result<()> {
        let bytes = match (&part.part, self.encoder.get_ref()) {
            (Some(Part::Head(head)), Sink::Plain(_)) => {
                let head = BackupHead {
                    cluster_secret: None,
                    ..head.clone()
                };
                let part = Some(Part::Head(head));
                BackupPart { part }.encode_to_vec()
            }
            (_, Sink::Plain(_) | Sink::Encrypted(_)) => part.encode_to_vec(),
        };
        let length = u32::try_from(bytes.len()).ok();
        let length = length
            .filter(|length| *length <= PART_BYTES_MAX)
            .ok_or_else(|| io::Error::other("a row of the directory is too large for a backup"))?;
        self.encoder.write_all(&length.to_be_bytes())?;
        self.encoder.write_all(&bytes)
    }

    /// Completes the backup file. Call it after the last part was written.
    pub fn finish(self) -> io::Result<W> {
        match self.encoder.finish()? {
            Sink::Plain(output) => Ok(output),
            Sink::Encrypted(output) => output.finish(),
        }
    }
}

/// Begins the compressed content of a backup or a log segment, whose first bytes are `magic`.
pub(super) fn begin_content<W: Write>(output: W, magic: &[u8]) -> io::Result<Encoder<'static, W>> {
    let mut encoder = Encoder::new(output, COMPRESSION_LEVEL)?;
    encoder.include_checksum(true)?;
    encoder.write_all(magic)?;
    Ok(encoder)
}
