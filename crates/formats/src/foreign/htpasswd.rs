//! Files of `htpasswd`: a name and a hash on each line.

use quorid_passwords::is_hash;

use super::{Entry, member};
use crate::{json::JsonObjectMembers, lines::InvalidImportLine};

/// Whether a line has a name and a hash. A DES hash has 13 characters and no scheme prefix.
pub(super) fn is_entry(line: &str) -> bool {
    let is_des = |hash: &str| {
        hash.len() == 13
            && hash
                .bytes()
                .all(|byte| byte.is_ascii_alphanumeric() || b"./".contains(&byte))
    };
    let mut fields = line.split(':');
    let (Some(name), Some(hash)) = (fields.next(), fields.next()) else {
        return false;
    };
    !name.contains([',', ';', '\t']) && (is_hash(hash) || is_des(hash))
}

pub(super) fn read(text: &str) -> Vec<Entry> {
    let line_end = if text.contains('\n') { '\n' } else { '\r' };
    let lines = (1..).zip(text.split_terminator(line_end).map(str::trim));
    let entries = lines.filter(|(_, line)| !line.is_empty() && !line.starts_with('#'));
    entries
        .map(|(number, line)| (number, entry(line)))
        .collect()
}

fn entry(line: &str) -> Result<JsonObjectMembers, InvalidImportLine> {
    match line.split(':').collect::<Vec<_>>()[..] {
        // nginx allows a comment after the hash.
        [name, hash] | [name, hash, _] => Ok(JsonObjectMembers(vec![
            member("login_name", name),
            member("password_hash", hash),
        ])),
        // `/etc/shadow` has further fields, of which one says when an account expires.
        [name, _, ..] => Err(InvalidImportLine::new(
            name,
            "an htpasswd line must contain only a name and a hash; convert this file to CSV",
        )),
        [] | [_] => Err(InvalidImportLine::new(
            "",
            "an htpasswd line must have a colon between name and hash",
        )),
    }
}
