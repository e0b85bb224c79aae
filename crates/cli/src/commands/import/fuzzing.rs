//! Fuzz target for import files. The first byte of an input selects the format: 2 for LDIF, 4 for
//! the files of htpasswd and Authelia, other even numbers for CSV, odd ones for JSON. From 128 on,
//! columns are renamed as by `--map`. The second byte is the size of the pieces in which the file
//! is read. The rest is the file.

use std::io::{self, BufRead, BufReader, Read};

use quorid_directory::Schema;
use quorid_formats::{
    AccountFileFormat,
    account::ParsedAccount,
    columns::{ImportColumnRules, mapping},
    ldif::LdifWriter,
    lines::AccountImportFileReader,
    text::TextDecodingReader,
};
use serde_json::json;

use crate::shared::destination::csv_line;

/// Maximum size of a line in an import file, in bytes. Longer lines are refused.
const LINE_BYTES_MAX: usize = 64 << 10;

const FOREIGN_KIND: u8 = 4;
const MAPPED_KINDS: u8 = 128;

/// Checks an import file: it has the same lines whatever the size of the pieces in which it is
/// read, each line ends at its reported position, and an accepted line is accepted again after it
/// was written to a file.
pub fn check(data: &[u8]) {
    let Some((&[kind, piece], file)) = data.split_first_chunk::<2>() else {
        return;
    };
    let format = format_of(kind);
    let whole = read(file, kind);
    let pieces = BufReader::new(Pieces {
        file,
        bytes: piece.max(1),
    });
    assert_eq!(shown(&read(pieces, kind)), shown(&whole));
    // The positions in the files of htpasswd and Authelia are only estimates for the progress bar.
    let (Ok(items), false) = (whole, kind == FOREIGN_KIND) else {
        return;
    };
    let (mut line_before, mut bytes_before) = (0, 0);
    let mut text = Vec::new();
    let mut decoder = TextDecodingReader::open(file).expect("it was opened before");
    decoder.read_to_end(&mut text).expect("it is in memory");
    // The array may be within an object.
    let is_array = format == AccountFileFormat::Jsonl && text.contains(&b'[');
    for item in items {
        let Ok((number, bytes, content)) = item else {
            break;
        };
        assert!(
            number > line_before || is_array && number == line_before,
            "line {number} after {line_before}"
        );
        // If no empty line follows an LDIF entry, the reader ends it with the first line of the
        // next one.
        assert!(
            bytes > bytes_before || format == AccountFileFormat::Ldif && bytes == bytes_before,
            "{bytes} bytes after {bytes_before}"
        );
        (line_before, bytes_before) = (number, bytes);
        let end = usize::try_from(bytes).expect("a length");
        let ends_line = matches!(text[..end].last(), Some(b'\n' | b'\r'));
        assert!(
            end == text.len() || ends_line || is_array,
            "line {number} ends after {end} bytes"
        );
        if let Ok(line) = content {
            assert_ne!(line.password.as_deref(), Some(""));
            let hash = line.password_hash.is_some() || line.service == Some(true);
            let has_more = !line.groups.is_empty() || !line.left_out.is_empty();
            // Reading trims names, and removes one mark for spreadsheets.
            let names = [
                line.login_name.as_str(),
                line.real_name.as_deref().unwrap_or("x"),
            ];
            let is_plain = |name: &&str| {
                !name.is_empty() && !name.starts_with(['\'', '=']) && name.trim() == *name
            };
            let is_plain = names.iter().all(is_plain) && line.warning().is_none();
            if line.attributes.is_empty()
                && !line.assign_posix_number
                && !hash
                && !has_more
                && is_plain
            {
                written_again(&line, format);
            }
        }
    }
}

/// A file that arrives in small pieces, as from a pipe.
struct Pieces<'a> {
    file: &'a [u8],
    bytes: u8,
}

impl Read for Pieces<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        Read::take(&mut self.file, self.bytes.into()).read(buffer)
    }
}

/// Number, end position in bytes and content of each line in an import file, or the error that
/// ended the file. The outer error concerns the whole file.
type ParsedImportLines =
    Result<Vec<Result<(u64, u64, Result<ParsedAccount, String>), String>>, String>;

fn format_of(kind: u8) -> AccountFileFormat {
    match kind % MAPPED_KINDS {
        2 => AccountFileFormat::Ldif,
        kind if kind % 2 == 0 => AccountFileFormat::Csv,
        _ => AccountFileFormat::Jsonl,
    }
}

fn read(input: impl BufRead, kind: u8) -> ParsedImportLines {
    let format = format_of(kind);
    // A CSV file must have each column that is renamed.
    let maps: &[&str] = if kind >= MAPPED_KINDS {
        &["Name=real_name", "Name=given_name", "e-mail=mail"]
    } else {
        &[]
    };
    let maps = maps.iter().map(|text| mapping(text).expect("a mapping"));
    let columns = ImportColumnRules::new(
        Schema::builtin(),
        maps.collect(),
        vec!["ignored".to_owned()],
        false,
    )?;
    let input = TextDecodingReader::open(input)?;
    let lines = if format == AccountFileFormat::Csv && kind != FOREIGN_KIND {
        AccountImportFileReader::open_csv(input, &columns)?
    } else {
        AccountImportFileReader::open(input, format, columns)?
    };
    Ok(lines
        .map(|line| {
            let line = line.map_err(|error| format!("{error:?}: {error}"))?;
            let content = line.content.map_err(|bad| format!("{bad:?}"));
            Ok((line.number, line.bytes, content))
        })
        .collect())
}

fn shown(read: &ParsedImportLines) -> String {
    format!("{read:?}")
}

fn written_again(line: &ParsedAccount, format: AccountFileFormat) {
    let (kind, header, text) = match format {
        AccountFileFormat::Csv => {
            let password = line.password.as_deref().unwrap_or_default();
            let full_name = line.real_name.as_deref().unwrap_or_default();
            let values = [password, full_name, &line.login_name];
            // Skip the round-trip check for a CSV row whose values are all empty, because an import
            // ignores such rows.
            if values.iter().all(|value| value.trim_ascii().is_empty()) {
                return;
            }
            // No export has passwords, so an import removes no mark from them.
            if quorid_formats::with_text_mark(password) != password {
                return;
            }
            let text = csv_line(&values);
            (0, b"password,real_name,login_name\n".to_vec(), text)
        }
        AccountFileFormat::Jsonl => {
            let text = json!({
                "login_name": line.login_name,
                "real_name": line.real_name.clone().unwrap_or_default(),
                "password": line.password,
            });
            (1, Vec::new(), format!("{text}\n").into_bytes())
        }
        AccountFileFormat::Ldif => {
            let mut text = LdifWriter::default();
            text.entry("uid=,dc=example");
            text.attribute("uid", &line.login_name);
            text.attribute("cn", line.real_name.as_deref().unwrap_or_default());
            text.attribute("userPassword", line.password.as_deref().unwrap_or_default());
            (2, Vec::new(), text.take())
        }
    };
    // Skip the round-trip check if quoting has made the line longer than an import accepts.
    if text.len() > LINE_BYTES_MAX {
        return;
    }
    let file = [header, text].concat();
    let again = read(file.as_slice(), kind).expect("lines");
    let [Ok((_, _, Ok(again)))] = again.as_slice() else {
        panic!("{again:?} in place of {line:?}");
    };
    assert_eq!(again, line);
}

fn utf16(text: &str) -> Vec<u8> {
    text.encode_utf16().flat_map(u16::to_le_bytes).collect()
}

/// Initial inputs for the fuzzer: files with valid and invalid lines.
pub fn seeds() -> Vec<Vec<u8>> {
    const CSV: &str = "login_name,real_name,password,ignored\nana,Ana Lima,secret,1\n\
                       \"a, \"\"b\"\"\",\"two\nlines\",,\r\nben,Ben\n\"x\"y,z,,\n";
    const JSON: &str = r#"{"login_name":"ana","real_name":"Ana","password":"p","ignored":{"a":[1]}}
{"login_name":"ben","real_name":"\u00e9"}
{"login_name":"ben","unknown":1}
nonsense
"#;
    const LDIF: &str = "version: 1\n\ndn: uid=ana,ou=people,dc=org\nobjectClass: inetOrgPerson\ncn:: QW5h\nsn: Li\n ma\n\
                        # quorid-lacks: sn\nuserPassword: secret\n# quorid-has: expires: 20261231180000Z\n\n\
                        dn: cn=staff,dc=org\nobjectClass: groupOfNames\nmember: uid=ana,ou=people,dc=org\ngidNumber: 7\n";
    const HTPASSWD: &str = "# people\nana:$apr1$lZL6V/ci$eIMz/iKDkbtys/uU7LEK00\n\
                            ben:{SHA}5en6G6MezRroT3XKqkdPOmY/BfQ=:a comment\n";
    const AUTHELIA: &str = "---\nusers:\n  ana:\n    displayname: \"Ana\"\n    email: ana@example.org\n    \
                            password: '$argon2id$v=19$m=64,t=3,p=1$MDEyMzQ1Njc4OWFiY2RlZg$J8lM7XPRk6qo4qF4KjLF4g'\n    \
                            groups: [staff]\n  ben: {disabled: true}\n";
    const AUTH0_AND_OKTA: &str = r#"{"user_id":"auth0|1","email":"a@example.org","email_verified":true,"multifactor":[]}
{"_id":{"$oid":"1"},"tenant":"t","identifiers":[{"type":"email","value":"b@example.org","verified":true}]}
{"id":"00u1","status":"ACTIVE","profile":{"login":"cleo","firstName":"Cleo","mobilePhone":"+1 555 0100"}}
"#;
    let seed = |format: u8, file: &str| [&[format, 7], file.as_bytes()].concat();
    vec![
        seed(0, CSV),
        seed(0, &format!("\u{feff}{CSV}")),
        seed(0, "real_name,login_name\nb,\"a"),
        seed(
            MAPPED_KINDS,
            "version:1,,\nlogin_name,Name,E-mail\na,A B,a@example.org\n",
        ),
        seed(0, "id,etag,login_name,real_name\n0199,1f,a"),
        seed(1, JSON),
        seed(
            MAPPED_KINDS + 1,
            "{\"login_name\":\"a\",\"name\":\"A\",\"e-mail\":[\"a@example.org\"]}",
        ),
        seed(1, &format!("\u{feff}{JSON}")),
        seed(1, "{\"login_name\":\"a\""),
        seed(1, "[{\"login_name\":\"a\",\n\"real_name\":\"]\"},{}]"),
        seed(0, "sep=;\r\nlogin_name;real_name;\r\na;\"A;\";\r\n;;\r\n"),
        seed(0, "login_name\treal_name\ra\tA\r"),
        [&[0, 7][..], b"\xff\xfe", &utf16(CSV)].concat(),
        seed(2, LDIF),
        seed(FOREIGN_KIND, HTPASSWD),
        seed(FOREIGN_KIND, AUTHELIA),
        seed(1, AUTH0_AND_OKTA),
    ]
}

/// The fuzzer finds nothing in files that are refused at their header.
#[test]
fn each_kind_has_a_seed_with_an_account() {
    let seeds = seeds();
    for kind in [0, 1, 2, FOREIGN_KIND, MAPPED_KINDS, MAPPED_KINDS + 1] {
        let files = seeds.iter().filter(|seed| seed[0] == kind);
        let mut lines = files.flat_map(|seed| read(&seed[2..], kind)).flatten();
        assert!(
            lines.any(|line| matches!(line, Ok((_, _, Ok(_))))),
            "{kind}"
        );
    }
}

#[test]
fn the_corpus_passes() {
    quorid_corpus::replay("import_files", check, seeds);
}
