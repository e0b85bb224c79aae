//! Exports accounts and groups as files that can be imported again.

mod calls;
mod entries;
mod extras;
mod groups;
pub mod record;
mod report;

use std::collections::BTreeMap;

use futures_util::{StreamExt as _, TryStreamExt as _};
use quorid_api::{AccountKinds, Attribute, Client, Read};
use quorid_formats::{csv_line, is_read_only_attribute};
use quorid_runtime::terminal::escape_json;
use serde::Serialize;

use self::{
    entries::LdifExporter,
    extras::{Cell, Extras},
    record::Record,
};
pub use self::{extras::Extra, groups::groups, report::report};
use crate::{Error, ErrorKind, Result, model::schema};

/// Base DN of an LDIF export that names none.
pub const DEFAULT_BASE: &str = "dc=example,dc=org";

/// An account as a line of JSON.
#[derive(Serialize)]
struct Line<'a> {
    #[serde(flatten)]
    record: Record,
    #[serde(flatten)]
    extras: BTreeMap<&'a str, Cell>,
}

/// Receives an export.
pub trait Sink {
    /// Error of the interface.
    type Error: From<Error> + From<quorid_api::Error>;

    /// Appends a header, a line or an LDIF entry. An error stops the export.
    fn add(&mut self, record: &[u8]) -> Result<(), Self::Error>;

    /// Something is left out of the export.
    fn warn(&mut self, warning: &str);
}

/// The content of an LDIF export.
pub struct Counts {
    /// Number of users and service accounts.
    pub accounts: u64,
    /// Number of groups.
    pub groups: u64,
}

/// Writes all accounts as CSV or JSON Lines, and returns their number. `with` adds columns.
pub async fn accounts<S: Sink>(
    is_csv: bool,
    with: Vec<Extra>,
    read: Read,
    client: &Client,
    sink: &mut S,
) -> Result<u64, S::Error> {
    // An outdated schema could lack a column.
    let schema = &schema::read(client, if is_csv { Read::Linearizable } else { read }).await?;
    let mut accounts = if with.contains(&Extra::LastLogin) {
        let all = AccountKinds::Unspecified;
        client.accounts_with_last_login(all, read).boxed()
    } else {
        client.accounts(read).boxed()
    };
    let extras = &Extras::read(with, is_csv, schema, read, client, sink).await?;
    let mut count = 0;
    if is_csv {
        let mut columns = Record::columns(schema);
        columns.extend(extras.columns());
        sink.add(&csv_line(&columns))?;
    }
    while let Some(mut account) = accounts.try_next().await? {
        let cells = extras.cells(&account);
        let is_exported = |attribute: &Attribute| !is_read_only_attribute(schema, &attribute.name);
        account.attributes.retain(is_exported);
        let record = Record::from(account);
        let line = if is_csv {
            let mut values = record.values(schema);
            values.extend(cells.into_iter().map(Cell::into_text));
            csv_line(&values)
        } else {
            let extras = extras.columns().zip(cells).collect();
            json_line(&Line { record, extras })?
        };
        sink.add(&line)?;
        count += 1;
    }
    Ok(count)
}

/// Writes all accounts and groups as LDIF entries below the DN `base`.
pub async fn ldif<S: Sink>(
    base: &str,
    read: Read,
    client: &Client,
    sink: &mut S,
) -> Result<Counts, S::Error> {
    let schema = schema::read(client, Read::Linearizable).await?;
    LdifExporter::new(client, read, &schema, base)?
        .write(sink)
        .await
}

/// Formats a line of JSON that is safe to print on a terminal.
pub fn json_line(record: &impl Serialize) -> Result<Vec<u8>> {
    let json = serde_json::to_string(record)
        .map_err(|why| Error::new(ErrorKind::Fault, format!("cannot write JSON: {why}")))?;
    Ok((escape_json(json) + "\n").into_bytes())
}
