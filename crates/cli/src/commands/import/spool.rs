//! Temporary storage for the accounts of an LDIF file or an LDAP server, which are imported only
//! after the last entry was read.
//!
//! The accounts contain passwords. So the file has no name, and its content is encrypted with a key
//! that exists only in this process. Without a temporary directory, or when its disk is full, the
//! blocks stay in memory.

use std::{fs::File, io, os::unix::fs::FileExt as _};

use quorid_formats::entries::ImportBlockStorage;
use ring::{
    aead::{Aad, CHACHA20_POLY1305, LessSafeKey, NONCE_LEN, Nonce, UnboundKey},
    rand::{SystemRandom, generate},
};

/// Blocks of accounts in an encrypted temporary file.
pub(crate) struct EncryptedSpool {
    /// `None` if no temporary file could be created.
    file: Option<File>,
    file_bytes: u64,
    key: LessSafeKey,
    blocks: Vec<EncryptedBlock>,
}

enum EncryptedBlock {
    InFile { offset: u64, bytes: usize },
    InMemory(Vec<u8>),
}

impl EncryptedSpool {
    /// Creates an empty spool in the directory for temporary files (`TMPDIR`).
    pub(crate) fn new() -> Box<Self> {
        Box::new(Self::in_file(tempfile::tempfile().ok()))
    }

    fn in_file(file: Option<File>) -> Self {
        let key = generate::<[u8; 32]>(&SystemRandom::new());
        let key = key.expect("the operating system provides random bytes");
        let key = UnboundKey::new(&CHACHA20_POLY1305, &key.expose());
        Self {
            file,
            file_bytes: 0,
            key: LessSafeKey::new(key.expect("the cipher takes a key of 32 bytes")),
            blocks: Vec::new(),
        }
    }
}

/// The nonce of a block is its number. Each number is encrypted once, and each spool has a key of
/// its own.
fn nonce(number: usize) -> Nonce {
    let mut nonce = [0; NONCE_LEN];
    nonce[..8].copy_from_slice(&(number as u64).to_le_bytes());
    Nonce::assume_unique_for_key(nonce)
}

impl ImportBlockStorage for EncryptedSpool {
    fn append(&mut self, mut block: Vec<u8>) {
        block.reserve_exact(CHACHA20_POLY1305.tag_len());
        self.key
            .seal_in_place_append_tag(nonce(self.blocks.len()), Aad::empty(), &mut block)
            .expect("a block is far below the cipher's limit of 256 GiB");
        let offset = self.file_bytes;
        let bytes = block.len();
        if let Some(file) = &self.file
            && file.write_all_at(&block, offset).is_ok()
        {
            self.file_bytes += bytes as u64;
            self.blocks.push(EncryptedBlock::InFile { offset, bytes });
        } else {
            self.blocks.push(EncryptedBlock::InMemory(block));
        }
    }

    fn read(&mut self, number: usize) -> io::Result<Vec<u8>> {
        let failed = |why: String| {
            io::Error::other(format!("cannot read the import's temporary file: {why}"))
        };
        let mut block = match &self.blocks[number] {
            EncryptedBlock::InMemory(block) => block.clone(),
            EncryptedBlock::InFile { offset, bytes } => {
                let file = self.file.as_ref().expect("the block was written to it");
                let mut block = vec![0; *bytes];
                let read = file.read_exact_at(&mut block, *offset);
                read.map_err(|error| failed(error.to_string()))?;
                block
            }
        };
        let plain = self
            .key
            .open_in_place(nonce(number), Aad::empty(), &mut block);
        let bytes = plain.map_err(|_| failed("it is damaged".to_owned()))?.len();
        block.truncate(bytes);
        Ok(block)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const BLOCKS: [&[u8]; 3] = [b"open sesame", b"", b"open sesame"];

    fn filled(file: Option<File>) -> EncryptedSpool {
        let mut spool = EncryptedSpool::in_file(file);
        BLOCKS.iter().for_each(|block| spool.append(block.to_vec()));
        spool
    }

    fn blocks(spool: &mut EncryptedSpool) -> io::Result<Vec<Vec<u8>>> {
        (0..BLOCKS.len()).map(|number| spool.read(number)).collect()
    }

    #[test]
    fn blocks_are_in_the_file_and_encrypted() {
        let file = tempfile::NamedTempFile::new().expect("a file");
        let mut spool = filled(file.reopen().ok());
        assert_eq!(blocks(&mut spool).expect("read"), BLOCKS);
        let stored = std::fs::read(file.path()).expect("read");
        assert_eq!(stored.len(), 22 + 3 * CHACHA20_POLY1305.tag_len());
        assert!(!stored.windows(6).any(|window| window == b"sesame"));
        assert_ne!(stored[..11], stored[43..54], "equal blocks differ");
    }

    #[test]
    fn blocks_stay_in_memory_if_the_file_is_missing_or_cannot_be_written() {
        let file = tempfile::NamedTempFile::new().expect("a file");
        let read_only = File::open(file.path()).expect("opened");
        for file in [None, Some(read_only)] {
            assert_eq!(blocks(&mut filled(file)).expect("read"), BLOCKS);
        }
    }

    #[test]
    fn a_damaged_file_is_an_error() {
        let file = tempfile::NamedTempFile::new().expect("a file");
        let mut spool = filled(file.reopen().ok());
        file.as_file().write_all_at(b"damage", 0).expect("written");
        let error = blocks(&mut spool).expect_err("damaged").to_string();
        assert_eq!(
            error,
            "cannot read the import's temporary file: it is damaged"
        );
    }
}
