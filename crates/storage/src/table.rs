//! Definitions of the state's tables, and their representation in `redb`.

use std::{fmt, ops::Bound, str::Utf8Error};

use redb::{
    Key, ReadOnlyTable, ReadTransaction, ReadableTable, TableDefinition, Value, WriteTransaction,
};

use super::{Fault, IntoStorageFault as _, StateReadView, TableWriteBatch};

/// The tables of a state, in the order of their numbers. The first table contains the single
/// values, such as counters.
pub type StateTableDefinitions = &'static [&'static StateTable];

/// Checks the key and the value of a table row from a snapshot. The batch contains the rows that
/// were received before.
pub type SnapshotRowValidatorFn = fn(&TableWriteBatch<'_>, &[u8], &[u8]) -> Result<(), Fault>;

/// Definition of a table in the state. Its rows have a key and a value, and are ordered by key.
#[derive(Debug)]
pub struct StateTable {
    /// Number of the table in snapshots. A number is never reused for another table.
    pub number: u32,
    /// Name of the table in the database file and in errors.
    pub name: &'static str,
    /// Types of the table's keys and values.
    pub shape: TableKeyValueTypes,
    /// Whether new keys fall at random places in the table. Each new row would then change a page
    /// of its own, so such rows are worth [deferring](TableWriteBatch::allow_deferring): they wait
    /// in memory and are merged into the table together.
    pub is_scattered: bool,
    /// Which part of the table the digest covers: the SHA-256 hash of the replicated state, which
    /// servers compare.
    pub digested: TableDigestCoverage,
    /// Rejects a row from a snapshot that no server would write. All tables with lower numbers are
    /// complete by then.
    pub check_row: SnapshotRowValidatorFn,
    /// Rejects a received state if the rows of this table are inconsistent with other rows. Each
    /// single row was checked before.
    pub check_whole: fn(&StateReadView) -> Result<(), Fault>,
}

impl StateTable {
    /// Text for a [`Fault`]: the failed operation, with the name of the table.
    pub(crate) fn operation(&self, what: &'static str) -> impl fmt::Display {
        let name = self.name;
        fmt::from_fn(move |f| write!(f, "{what} {name}"))
    }

    /// Converts a new row to the types of `redb`.
    pub(crate) fn typed<'a, K: Datum, V: Datum>(
        &self,
        key: &'a [u8],
        value: &'a [u8],
    ) -> Result<(K::SelfType<'a>, V::SelfType<'a>), Fault> {
        let storing = &self.operation("storing in");
        Ok((
            K::decode(key).or_fault(storing)?,
            V::decode(value).or_fault(storing)?,
        ))
    }

    /// Refuses a row that `redb` could not store.
    pub(crate) fn check_shape(&self, key: &[u8], value: &[u8]) -> Result<(), Fault> {
        match self.shape {
            TableKeyValueTypes::IdToBytes => self
                .typed::<RedbIdBytes, RedbByteSlice>(key, value)
                .map(drop),
            TableKeyValueTypes::BytesToId => self
                .typed::<RedbByteSlice, RedbIdBytes>(key, value)
                .map(drop),
            TableKeyValueTypes::TextToBytes => self
                .typed::<RedbTextKey, RedbByteSlice>(key, value)
                .map(drop),
            TableKeyValueTypes::BytesToBytes => Ok(()),
        }
    }
}

/// Types of a table's keys and values in `redb`. An id has 16 bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TableKeyValueTypes {
    /// The keys of the table are ids, the values are bytes.
    IdToBytes,
    /// The keys of the table are bytes, the values are ids.
    BytesToId,
    /// The keys of the table are UTF-8 text, the values are bytes.
    TextToBytes,
    /// The keys and the values of the table are bytes.
    BytesToBytes,
}

/// Which part of a table the digest of the state covers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TableDigestCoverage {
    /// The digest covers all rows of the table.
    Rows,
    /// The state's digest covers only the named counters in this table. They are hashed after the
    /// rows of all other tables, and a missing counter is hashed as 0.
    Numbers {
        /// Names of the counters that the digest always covers, because every program version has
        /// them.
        always: &'static [&'static str],
        /// Names of counters that later program versions added. The digest omits them while they
        /// are 0, so that servers of earlier versions compute the same digest.
        once_set: &'static [&'static str],
    },
}

/// An id. This is a reference, although `redb` stores a plain `[u8; 16]` in the same way, because
/// it converts and compares the plain array byte by byte, with allocations.
type RedbIdBytes = &'static [u8; 16];
type RedbByteSlice = &'static [u8];
type RedbTextKey = &'static str;

/// An open `redb` table. Its variant depends on the types of keys and values.
pub(crate) enum OpenRedbTable<A, B, C, D> {
    IdToBytes(A),
    BytesToId(B),
    TextToBytes(C),
    BytesToBytes(D),
}

pub(crate) type RedbReadTable = OpenRedbTable<
    ReadOnlyTable<RedbIdBytes, RedbByteSlice>,
    ReadOnlyTable<RedbByteSlice, RedbIdBytes>,
    ReadOnlyTable<RedbTextKey, RedbByteSlice>,
    ReadOnlyTable<RedbByteSlice, RedbByteSlice>,
>;
pub(crate) type RedbWriteTable<'t> = OpenRedbTable<
    redb::Table<'t, RedbIdBytes, RedbByteSlice>,
    redb::Table<'t, RedbByteSlice, RedbIdBytes>,
    redb::Table<'t, RedbTextKey, RedbByteSlice>,
    redb::Table<'t, RedbByteSlice, RedbByteSlice>,
>;

/// Evaluates the same expression for every variant of an open `redb` table.
macro_rules! for_any {
    ($opened:expr, $table:ident => $body:expr) => {
        match $opened {
            OpenRedbTable::IdToBytes($table) => $body,
            OpenRedbTable::BytesToId($table) => $body,
            OpenRedbTable::TextToBytes($table) => $body,
            OpenRedbTable::BytesToBytes($table) => $body,
        }
    };
}
pub(crate) use for_any;

/// Opens a `redb` table. `$transaction` can be a read or a write transaction.
macro_rules! open_with {
    ($transaction:expr, $table:expr) => {{
        let table: &StateTable = $table;
        let opened = match table.shape {
            TableKeyValueTypes::IdToBytes => $transaction
                .open_table(TableDefinition::new(table.name))
                .map(OpenRedbTable::IdToBytes),
            TableKeyValueTypes::BytesToId => $transaction
                .open_table(TableDefinition::new(table.name))
                .map(OpenRedbTable::BytesToId),
            TableKeyValueTypes::TextToBytes => $transaction
                .open_table(TableDefinition::new(table.name))
                .map(OpenRedbTable::TextToBytes),
            TableKeyValueTypes::BytesToBytes => $transaction
                .open_table(TableDefinition::new(table.name))
                .map(OpenRedbTable::BytesToBytes),
        };
        opened.or_fault(table.operation("opening"))
    }};
}

pub(crate) fn open_to_read(
    transaction: &ReadTransaction,
    table: &'static StateTable,
) -> Result<RedbReadTable, Fault> {
    open_with!(transaction, table)
}

pub(crate) fn open_to_write<'t>(
    transaction: &'t WriteTransaction,
    table: &'static StateTable,
) -> Result<RedbWriteTable<'t>, Fault> {
    open_with!(transaction, table)
}

/// Reason why bytes are not a valid key or value of a table.
#[derive(Debug, thiserror::Error)]
pub(crate) enum InvalidDatum {
    #[error("{0} bytes, not 16")]
    IdLength(usize),
    #[error("{0}")]
    Text(Utf8Error),
}

/// The key or the value of a table row in the representation of `redb`.
pub(crate) trait Datum: Value + 'static {
    /// Converts bytes to a key or a value, or returns the reason why they are invalid. `redb`
    /// panics when it reads back invalid keys or values, so they must be refused here.
    fn decode(bytes: &[u8]) -> Result<Self::SelfType<'_>, InvalidDatum>;

    fn bytes<'a, 'b: 'a>(cell: &'a Self::SelfType<'b>) -> &'a [u8];
}

impl Datum for RedbIdBytes {
    fn decode(bytes: &[u8]) -> Result<Self::SelfType<'_>, InvalidDatum> {
        bytes
            .try_into()
            .map_err(|_| InvalidDatum::IdLength(bytes.len()))
    }

    fn bytes<'a, 'b: 'a>(cell: &'a Self::SelfType<'b>) -> &'a [u8] {
        *cell
    }
}

impl Datum for RedbByteSlice {
    fn decode(bytes: &[u8]) -> Result<Self::SelfType<'_>, InvalidDatum> {
        Ok(bytes)
    }

    fn bytes<'a, 'b: 'a>(cell: &'a Self::SelfType<'b>) -> &'a [u8] {
        cell
    }
}

impl Datum for RedbTextKey {
    fn decode(bytes: &[u8]) -> Result<Self::SelfType<'_>, InvalidDatum> {
        str::from_utf8(bytes).map_err(InvalidDatum::Text)
    }

    fn bytes<'a, 'b: 'a>(cell: &'a Self::SelfType<'b>) -> &'a [u8] {
        cell.as_bytes()
    }
}

pub(crate) fn get<K: Key + Datum, V: Datum, T>(
    opened: &impl ReadableTable<K, V>,
    table: &StateTable,
    key: &[u8],
    read: impl FnOnce(&[u8]) -> Result<T, Fault>,
) -> Result<Option<T>, Fault> {
    let key = K::decode(key).or_fault(table.operation("reading"))?;
    match opened.get(key).or_fault(table.operation("reading"))? {
        Some(row) => read(V::bytes(&row.value())).map(Some),
        None => Ok(None),
    }
}

/// Gets the key and the value of each row in a scan, and returns whether to continue. It is a trait
/// object, because a copy of [`scan`] for each caller and type of table makes the build much
/// longer.
pub(crate) type RowVisitor<'a> = dyn FnMut(&[u8], &[u8]) -> Result<bool, Fault> + 'a;

/// Passes the table's rows after the key `after` to `row`, in order, until `row` returns false.
pub(crate) fn scan<K: Key + Datum, V: Datum>(
    opened: &impl ReadableTable<K, V>,
    table: &StateTable,
    after: Option<&[u8]>,
    row: &mut RowVisitor<'_>,
) -> Result<(), Fault> {
    // Without a start key, the first row is read alone, because most callers need only one row.
    // Reading a range would also search for the end of the range.
    let first;
    let from = match after {
        Some(key) => K::decode(key).or_fault(table.operation("reading"))?,
        None => {
            let Some((key, value)) = opened.first().or_fault(table.operation("reading"))? else {
                return Ok(());
            };
            if !row(K::bytes(&key.value()), V::bytes(&value.value()))? {
                return Ok(());
            }
            first = key;
            first.value()
        }
    };
    let rows = opened
        .range((Bound::Excluded(from), Bound::Unbounded))
        .or_fault(table.operation("reading"))?;
    for found in rows {
        let (key, value) = found.or_fault(table.operation("reading"))?;
        let (key, value) = (key.value(), value.value());
        if !row(K::bytes(&key), V::bytes(&value))? {
            break;
        }
    }
    Ok(())
}
