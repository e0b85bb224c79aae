//! The accounts of an LDIF file while they wait for the file's end, at which references can be resolved.
//!
//! They are compressed in memory. A temporary file would put their passwords on a disk.

use quorid_api::Attribute;
use serde::{Deserialize, Serialize};

use crate::frontend::files::{
    account::ParsedAccount,
    lines::{InvalidImportLine, ParsedImportLine},
};

/// Number of lines that are compressed together.
const BLOCK_LINES: usize = 1_000;

const OWN_DATA: &str = "lines are encoded and decoded in memory, by the same code";

/// A list of import lines.
#[derive(Default)]
pub(in crate::frontend::files) struct CompressedImportLines {
    blocks: Vec<Box<[u8]>>,
    /// The lines after the last block.
    rest: Vec<ParsedImportLine>,
}

impl CompressedImportLines {
    pub(super) fn push(&mut self, line: ParsedImportLine) {
        self.rest.push(line);
        if self.rest.len() == BLOCK_LINES {
            self.blocks.push(compress(std::mem::take(&mut self.rest)));
        }
    }

    /// Calls `change` for each line, in order.
    pub(super) fn update(&mut self, mut change: impl FnMut(&mut ParsedImportLine)) {
        for block in &mut self.blocks {
            let mut lines = decompress(block);
            lines.iter_mut().for_each(&mut change);
            *block = compress(lines);
        }
        self.rest.iter_mut().for_each(change);
    }

    pub(in crate::frontend::files) fn into_lines(
        self,
    ) -> impl Iterator<Item = ParsedImportLine> + Send {
        let blocks = self.blocks.into_iter();
        blocks.flat_map(|block| decompress(&block)).chain(self.rest)
    }
}

/// An import line with types that `serde` knows: its number, its end in bytes, and its account or its error.
#[derive(Serialize, Deserialize)]
struct EncodedLine(u64, u64, Result<EncodedAccount, (String, String)>);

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
    groups: Vec<String>,
    left_out: Vec<String>,
}

fn compress(lines: Vec<ParsedImportLine>) -> Box<[u8]> {
    let encode = |line: ParsedImportLine| {
        let content = line.content.map(EncodedAccount::from);
        let content = content.map_err(|bad| (bad.login_name, bad.message));
        EncodedLine(line.number, line.bytes, content)
    };
    let lines: Vec<_> = lines.into_iter().map(encode).collect();
    let json = serde_json::to_vec(&lines).expect(OWN_DATA);
    zstd::bulk::compress(&json, 1)
        .expect(OWN_DATA)
        .as_slice()
        .into()
}

fn decompress(block: &[u8]) -> Vec<ParsedImportLine> {
    let json = zstd::decode_all(block).expect(OWN_DATA);
    let lines: Vec<EncodedLine> = serde_json::from_slice(&json).expect(OWN_DATA);
    let decode = |EncodedLine(number, bytes, content)| ParsedImportLine {
        number,
        bytes,
        content: content
            .map(ParsedAccount::from)
            .map_err(|(name, message)| InvalidImportLine::invalid(&name, message)),
    };
    lines.into_iter().map(decode).collect()
}

impl From<ParsedAccount> for EncodedAccount {
    fn from(it: ParsedAccount) -> Self {
        let attributes = it.attributes.into_iter();
        Self {
            id: it.id.map(uuid::Uuid::into_bytes),
            attributes: attributes.map(|it| (it.name, it.values)).collect(),
            login_name: it.login_name,
            real_name: it.real_name,
            service: it.service,
            assign_posix_number: it.assign_posix_number,
            password: it.password,
            password_hash: it.password_hash,
            replaces_password: it.replaces_password,
            groups: it.groups,
            left_out: it.left_out,
        }
    }
}

impl From<EncodedAccount> for ParsedAccount {
    fn from(it: EncodedAccount) -> Self {
        let attributes = it.attributes.into_iter();
        Self {
            id: it.id.map(uuid::Uuid::from_bytes),
            attributes: attributes
                .map(|(name, values)| Attribute { name, values })
                .collect(),
            login_name: it.login_name,
            real_name: it.real_name,
            service: it.service,
            assign_posix_number: it.assign_posix_number,
            password: it.password,
            password_hash: it.password_hash,
            replaces_password: it.replaces_password,
            groups: it.groups,
            left_out: it.left_out,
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
        };
        ParsedImportLine {
            number,
            bytes: number * 100,
            content: match number % 7 {
                0 => Err(InvalidImportLine::invalid(&text("login"), text("message"))),
                _ => Ok(account),
            },
        }
    }

    #[test]
    fn lines_come_back_whole_and_in_order_from_blocks_and_the_rest() {
        let mut lines = CompressedImportLines::default();
        (0..2_500).for_each(|number| lines.push(line(number)));
        assert_eq!((lines.blocks.len(), lines.rest.len()), (2, 500));
        lines.update(|line| line.bytes += 1);
        let lines: Vec<_> = lines.into_lines().collect();
        assert_eq!(lines.len(), 2_500);
        for (number, found) in (0..).zip(lines) {
            assert_eq!((found.number, found.bytes), (number, number * 100 + 1));
            assert!(found.content == line(number).content, "line {number}");
        }
    }
}
