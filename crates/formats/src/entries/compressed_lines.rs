//! The accounts of an LDIF file while they wait for the file's end, at which references can be
//! resolved. They are compressed in blocks, and the caller decides where the blocks are stored.

use std::io;

use quorid_api::Attribute;
use serde::{Deserialize, Serialize};

use crate::{
    account::{Credentials, ParsedAccount},
    lines::{ImportReadError, InvalidImportLine, ParsedImportLine},
};

/// Number of lines that are compressed together.
const BLOCK_LINES: usize = 250;

const OWN_DATA: &str = "a storage returns a block unchanged, and the same code encoded it";

/// Storage for the accounts of an LDIF import, in numbered blocks. The blocks contain passwords, so
/// they must not reach a disk unencrypted.
pub trait ImportBlockStorage: Send {
    /// Stores a block under the next number. The first number is 0.
    fn append(&mut self, block: Vec<u8>);

    /// Returns the block with this number, unchanged.
    fn read(&mut self, number: usize) -> io::Result<Vec<u8>>;
}

/// Stores the blocks of an LDIF import in memory.
#[derive(Default)]
pub struct ImportBlocksInMemory(Vec<Vec<u8>>);

impl ImportBlockStorage for ImportBlocksInMemory {
    fn append(&mut self, block: Vec<u8>) {
        self.0.push(block);
    }

    fn read(&mut self, number: usize) -> io::Result<Vec<u8>> {
        Ok(self.0[number].clone())
    }
}

/// A list of import lines.
pub(super) struct CompressedImportLines {
    storage: Box<dyn ImportBlockStorage>,
    /// Line number of the first line of each block.
    first_lines: Vec<u64>,
    /// The lines after the last block.
    rest: Vec<ParsedImportLine>,
}

impl CompressedImportLines {
    pub(super) fn new(storage: Box<dyn ImportBlockStorage>) -> Self {
        Self {
            storage,
            first_lines: Vec::new(),
            rest: Vec::new(),
        }
    }

    pub(super) fn push(&mut self, line: ParsedImportLine) {
        self.rest.push(line);
        if self.rest.len() == BLOCK_LINES {
            self.first_lines.push(self.rest[0].number);
            let lines = std::mem::take(&mut self.rest);
            self.storage.append(compress(lines));
        }
    }

    /// Calls `visit` for each line, in order.
    pub(super) fn for_each(
        &mut self,
        mut visit: impl FnMut(&ParsedImportLine),
    ) -> Result<(), ImportReadError> {
        for number in 0..self.first_lines.len() {
            self.block(number)?.iter().for_each(&mut visit);
        }
        self.rest.iter().for_each(visit);
        Ok(())
    }

    /// Returns the lines in order. An unreadable block yields one error instead of its lines.
    pub(super) fn into_lines(
        mut self,
    ) -> impl Iterator<Item = Result<ParsedImportLine, ImportReadError>> + Send {
        let rest = std::mem::take(&mut self.rest);
        let blocks = (0..self.first_lines.len()).map(move |number| self.block(number));
        blocks.chain([Ok(rest)]).flat_map(|block| match block {
            Ok(lines) => lines.into_iter().map(Ok).collect(),
            Err(error) => vec![Err(error)],
        })
    }

    fn block(&mut self, number: usize) -> Result<Vec<ParsedImportLine>, ImportReadError> {
        match self.storage.read(number) {
            Ok(block) => Ok(decompress(&block)),
            Err(error) => Err(ImportReadError::io(self.first_lines[number], &error)),
        }
    }
}

/// An import line with types that `serde` knows: its number, its end in bytes, and its account or
/// its error.
#[derive(Serialize, Deserialize)]
struct EncodedLine(u64, u64, Result<EncodedAccount, (String, String, String)>);

#[derive(Serialize, Deserialize)]
struct EncodedAccount {
    id: Option<[u8; 16]>,
    login_name: String,
    real_name: Option<String>,
    service: Option<bool>,
    attributes: Vec<(String, Vec<String>)>,
    assign_posix_number: bool,
    password: Option<String>,
    password_hash: Option<String>,
    replaces_password: bool,
    is_foreign: bool,
    has_lost_factor: bool,
    totp_seed: Option<Vec<u8>>,
    groups: Vec<String>,
    left_out: Vec<String>,
    invalid_attributes: Vec<String>,
}

fn compress(lines: Vec<ParsedImportLine>) -> Vec<u8> {
    let encode = |line: ParsedImportLine| {
        let content = line.content.map(EncodedAccount::from);
        let content = content.map_err(|bad| (bad.login_name, bad.message, bad.source_id));
        EncodedLine(line.number, line.bytes, content)
    };
    let lines: Vec<_> = lines.into_iter().map(encode).collect();
    let json = serde_json::to_vec(&lines).expect(OWN_DATA);
    let mut block = zstd::bulk::compress(&json, 1).expect(OWN_DATA);
    block.shrink_to_fit();
    block
}

fn decompress(block: &[u8]) -> Vec<ParsedImportLine> {
    let json = zstd::decode_all(block).expect(OWN_DATA);
    let lines: Vec<EncodedLine> = serde_json::from_slice(&json).expect(OWN_DATA);
    let decode = |EncodedLine(number, bytes, content)| ParsedImportLine {
        number,
        bytes,
        content: content
            .map(ParsedAccount::from)
            .map_err(|(username, message, source_id)| InvalidImportLine {
                login_name: username,
                message,
                source_id,
            }),
    };
    lines.into_iter().map(decode).collect()
}

impl From<ParsedAccount> for EncodedAccount {
    fn from(account: ParsedAccount) -> Self {
        let attributes = account.attributes.into_iter();
        Self {
            id: account.id.map(uuid::Uuid::into_bytes),
            totp_seed: account
                .credentials
                .map(|credentials| credentials.values.totp_seed),
            attributes: attributes
                .map(|attribute| (attribute.name, attribute.values))
                .collect(),
            login_name: account.login_name,
            real_name: account.real_name,
            service: account.service,
            assign_posix_number: account.assign_posix_number,
            password: account.password,
            password_hash: account.password_hash,
            replaces_password: account.replaces_password,
            is_foreign: account.is_foreign,
            has_lost_factor: account.has_lost_factor,
            groups: account.groups,
            left_out: account.left_out,
            invalid_attributes: account.invalid_attributes,
        }
    }
}

impl From<EncodedAccount> for ParsedAccount {
    fn from(account: EncodedAccount) -> Self {
        let attributes = account.attributes.into_iter();
        Self {
            id: account.id.map(uuid::Uuid::from_bytes),
            credentials: account.totp_seed.map(Credentials::from_seed),
            cleared: Vec::new(),
            has_derived_name: false,
            invalid_attributes: account.invalid_attributes,
            invalid_date: None,
            nulls: Vec::new(),
            deferred: Vec::new(),
            attributes: attributes
                .map(|(name, values)| Attribute { name, values })
                .collect(),
            login_name: account.login_name,
            real_name: account.real_name,
            service: account.service,
            assign_posix_number: account.assign_posix_number,
            password: account.password,
            password_hash: account.password_hash,
            replaces_password: account.replaces_password,
            is_foreign: account.is_foreign,
            has_lost_factor: account.has_lost_factor,
            groups: account.groups,
            left_out: account.left_out,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn line(number: u64) -> ParsedImportLine {
        let text = |field: &str| format!("{field} \"{number}\"");
        let account = ParsedAccount {
            id: Some(uuid::Uuid::from_u128(number.into())),
            credentials: Some(Credentials::from_seed(vec![7; 20])),
            cleared: Vec::new(),
            has_derived_name: false,
            invalid_attributes: vec![text("invalid")],
            invalid_date: None,
            nulls: Vec::new(),
            deferred: Vec::new(),
            login_name: text("login"),
            real_name: Some(text("real")),
            service: Some(number.is_multiple_of(2)),
            attributes: vec![Attribute {
                name: text("attribute"),
                values: vec![text("value"), String::new()],
            }],
            assign_posix_number: number.is_multiple_of(3),
            password: Some(text("password")),
            password_hash: Some(text("hash")),
            replaces_password: number.is_multiple_of(5),
            groups: vec![text("group")],
            left_out: vec![text("left out")],
            is_foreign: number.is_multiple_of(11),
            has_lost_factor: number.is_multiple_of(13),
        };
        ParsedImportLine {
            number,
            bytes: number * 100,
            content: match number % 7 {
                0 => Err(InvalidImportLine::new(&text("login"), text("message"))),
                _ => Ok(account),
            },
        }
    }

    #[test]
    fn lines_come_back_whole_and_in_order_from_blocks_and_the_rest() {
        let mut lines = CompressedImportLines::new(Box::<ImportBlocksInMemory>::default());
        (0..600).for_each(|number| lines.push(line(number)));
        assert_eq!((lines.first_lines.len(), lines.rest.len()), (2, 100));
        let mut numbers = Vec::new();
        lines
            .for_each(|line| numbers.push(line.number))
            .expect("read");
        assert_eq!(numbers, (0..600).collect::<Vec<_>>());
        let lines: Vec<_> = lines.into_lines().flatten().collect();
        assert_eq!(lines.len(), 600);
        for (number, found) in (0..).zip(lines) {
            assert_eq!((found.number, found.bytes), (number, number * 100));
            assert!(found.content == line(number).content, "line {number}");
        }
    }

    struct UnreadableBlocks;

    impl ImportBlockStorage for UnreadableBlocks {
        fn append(&mut self, _: Vec<u8>) {}

        fn read(&mut self, _: usize) -> io::Result<Vec<u8>> {
            Err(io::Error::other("disk failure"))
        }
    }

    #[test]
    fn an_unreadable_block_is_an_error_at_its_first_line() {
        let mut lines = CompressedImportLines::new(Box::new(UnreadableBlocks));
        (5..305).for_each(|number| lines.push(line(number)));
        assert!(lines.for_each(|_| {}).is_err());
        let first = lines.into_lines().next().expect("an item");
        let message = first.expect_err("unreadable").to_string();
        assert_eq!(message, "line 5: cannot be read: disk failure");
    }
}
