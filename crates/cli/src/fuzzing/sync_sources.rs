//! Fuzz target for sync sources: HR exports, and the settings and responses of LDAP servers.
//!
//! The first three bytes of an input select the file format, the preset and the date format. The
//! rest is text: a username template on the first line, then the file. Each line is also parsed as
//! an LDAP filter, a server URL and an attribute description.

use clap::ValueEnum as _;
use quorid_admin::sources::{connection::LdapServerAddress, filter};
use quorid_directory::Schema;
use quorid_formats::{
    AccountFileFormat, DateFormat, Preset, ReadOptions, columns::ImportColumnRules,
    ldap::ValueRange, lines::AccountImportFileReader, text::TextDecodingReader,
};

/// Checks that no parser panics, that a URL round-trips, and that range retrieval always advances.
pub fn check(data: &[u8]) {
    let Some((&selectors, text)) = data.split_first_chunk() else {
        return;
    };
    let text = String::from_utf8_lossy(text);
    let _ = count_users(selectors, &text);
    for line in text.lines() {
        let _ = filter::parse(line);
        if let Ok(address) = line.parse::<LdapServerAddress>() {
            assert_eq!(address.to_string().parse(), Ok(address));
        }
        if let Ok(Some(range)) = ValueRange::parse(line) {
            assert!(range.next.is_none_or(|next| next > range.start));
        }
    }
}

/// Reads an HR export, and returns the number of valid users.
fn count_users([format, preset, dates]: [u8; 3], text: &str) -> Result<usize, String> {
    let (template, file) = text.split_once('\n').unwrap_or(("", text));
    let options = ReadOptions {
        preset: select(Preset::value_variants(), preset),
        date_format: select(DateFormat::value_variants(), dates),
        time_zone: Some("Europe/Berlin".to_owned()),
        username: (!template.is_empty()).then(|| template.to_owned()),
        ..ReadOptions::default()
    };
    let columns = ImportColumnRules::with_options(Schema::builtin(), &options, true)?;
    let input = TextDecodingReader::open(file.as_bytes())?;
    let rows = if format % 2 == 0 {
        AccountImportFileReader::open_csv(input, &columns)?
    } else {
        AccountImportFileReader::open(input, AccountFileFormat::Jsonl, columns)?
    };
    let rows = rows.map_while(Result::ok);
    Ok(rows.filter(|row| row.content.is_ok()).count())
}

/// Maps a byte to one of the variants, or to none of them.
fn select<T: Copy>(variants: &[T], byte: u8) -> Option<T> {
    let index = usize::from(byte) % (variants.len() + 1);
    variants.get(index).copied()
}

const CSV: &str = "{given_name}.{family_name}\n\
    First Name,Last Name,Work Email,Status,Hire Date,Termination Date\n\
    Ana,Lima,ana@example.org,Active,31/12/2026,2027-06-30\n";
const JSON: &str = r#"
{"employees":[{"firstName":"Ana","surname":"Lima","email":"ana@example.org",
"work":{"title":"Clerk","startDate":"2026-12-31"},"internal":{"status":"Active"}}]}"#;
const LDAP: &str = "\n(&(objectClass=user)(!(userAccountControl:1.2.840.113556.1.4.803:=2)))\n\
    (|(cn=Ana\\20L*)(cn=\"Ana Lima\")(uidNumber>=7))\n\
    ldaps://ldap.example.org\nldap://[::1]:1389/\nmember;range=0-1499\nmember;range=1500-*\n";

/// Initial inputs: a CSV and a JSON file for each preset, and lines for the LDAP parsers.
pub fn seeds() -> Vec<Vec<u8>> {
    let seed = |selectors: [u8; 3], text: &str| [&selectors, text.as_bytes()].concat();
    let presets = (0..).take(Preset::value_variants().len());
    presets
        .flat_map(|preset| [seed([0, preset, 0], CSV), seed([1, preset, 0], JSON)])
        .chain([seed([0; 3], LDAP)])
        .collect()
}

/// The fuzzer finds nothing in files that are rejected as a whole.
#[test]
fn each_file_format_has_a_seed_with_a_user() {
    for (format, file) in [(0, CSV), (1, JSON)] {
        let counts: Vec<_> = (0..6)
            .map(|preset| count_users([format, preset, 0], file))
            .collect();
        assert!(counts.contains(&Ok(1)), "{counts:?}");
    }
}

#[test]
fn the_corpus_passes() {
    quorid_corpus::replay("sync_sources", check, seeds);
}
