//! Tables whose keys and values have Rust types.
//!
//! Each method is exactly one operation on the stored rows. A table stays a plain [`StateTable`] if
//! its records are spread over key and value, or if it is only read by key prefix.

use std::marker::PhantomData;

use quorid_directory::{ObjectId, RequestId, Revision, Time, TokenId};
use quorid_storage::{
    Fault, SnapshotRowValidatorFn, StateReadView, StateTable, StateTableReader, TableKeyValueTypes,
    TableWriteBatch,
};

use crate::{scan::first_rows, table};

/// A type that is stored as the key or as the value of a row.
pub(crate) trait RowBytes {
    fn row_bytes(&self) -> impl AsRef<[u8]>;
}

/// Implements [`RowBytes`] for each listed type, from the expression that encodes it.
macro_rules! row_bytes {
    ($($Type:ty: |$value:ident| $bytes:expr;)*) => {$(
        impl $crate::typed_table::RowBytes for $Type {
            fn row_bytes(&self) -> impl AsRef<[u8]> {
                let $value = self;
                $bytes
            }
        }
    )*};
}
pub(crate) use row_bytes;

row_bytes! {
    (): |_empty| [0_u8; 0];
    str: |text| text.as_bytes();
    ObjectId: |id| id.as_bytes();
    RequestId: |id| id.as_bytes();
    TokenId: |id| id.as_bytes();
    u64: |number| number.to_be_bytes();
    Revision: |revision| revision.0.to_be_bytes();
    Time: |time| time.0.to_be_bytes();
}

impl<A: RowBytes, B: RowBytes> RowBytes for (A, B) {
    fn row_bytes(&self) -> impl AsRef<[u8]> {
        [self.0.row_bytes().as_ref(), self.1.row_bytes().as_ref()].concat()
    }
}

/// A table that maps keys of the type `K` to values of the type `V`. Without `V`, it is a set of
/// keys.
pub(crate) struct Table<K: ?Sized, V = ()> {
    /// The same table as `quorid_storage` knows it, with bytes as keys and values.
    pub(crate) raw: StateTable,
    decode: fn(&[u8]) -> Result<V, Fault>,
    key: PhantomData<K>,
}

impl<K: RowBytes + ?Sized, V: RowBytes> Table<K, V> {
    /// Defines a table with the defaults of [`table`]. `decode` reads a value.
    pub(crate) const fn new(
        number: u32,
        name: &'static str,
        decode: fn(&[u8]) -> Result<V, Fault>,
        check_row: SnapshotRowValidatorFn,
    ) -> Self {
        Self {
            raw: table(number, name, check_row),
            decode,
            key: PhantomData,
        }
    }

    /// Sets [`StateTable::shape`].
    pub(crate) const fn with_shape(mut self, shape: TableKeyValueTypes) -> Self {
        self.raw.shape = shape;
        self
    }

    /// Sets [`StateTable::check_whole`].
    pub(crate) const fn with_check(
        mut self,
        check: fn(&StateReadView) -> Result<(), Fault>,
    ) -> Self {
        self.raw.check_whole = check;
        self
    }

    /// Sets [`StateTable::is_scattered`].
    pub(crate) const fn scattered(mut self) -> Self {
        self.raw.is_scattered = true;
        self
    }

    pub(crate) fn get(&self, rows: &impl StateTableReader, key: &K) -> Result<Option<V>, Fault> {
        rows.get(&self.raw, key.row_bytes().as_ref(), self.decode)
    }

    /// Whether the table has this key. Does not decode the value.
    pub(crate) fn contains(&self, rows: &impl StateTableReader, key: &K) -> Result<bool, Fault> {
        let row = rows.get(&self.raw, key.row_bytes().as_ref(), |_| Ok(()))?;
        Ok(row.is_some())
    }

    /// All values, in the order of their keys.
    pub(crate) fn all(&self, rows: &impl StateTableReader) -> Result<Vec<V>, Fault> {
        let decode = |_: &[u8], value: &[u8]| (self.decode)(value);
        first_rows(rows, &self.raw, None, usize::MAX, decode)
    }

    /// Up to `limit` values whose keys follow `key`, in the order of their keys.
    pub(crate) fn values_after(
        &self,
        rows: &impl StateTableReader,
        key: &K,
        limit: usize,
    ) -> Result<Vec<V>, Fault> {
        let key = key.row_bytes();
        let decode = |_: &[u8], value: &[u8]| (self.decode)(value);
        first_rows(rows, &self.raw, Some(key.as_ref()), limit, decode)
    }

    /// Adds up `count` over all values.
    pub(crate) fn sum(&self, view: &StateReadView, count: impl Fn(V) -> u64) -> Result<u64, Fault> {
        let mut sum = 0;
        view.scan(&self.raw, None, |_, value| {
            sum += count((self.decode)(value)?);
            Ok(true)
        })?;
        Ok(sum)
    }

    pub(crate) fn put(
        &self,
        batch: &mut TableWriteBatch<'_>,
        key: &K,
        value: &V,
    ) -> Result<(), Fault> {
        let value = value.row_bytes();
        batch.insert(&self.raw, key.row_bytes().as_ref(), value.as_ref())
    }

    pub(crate) fn remove(&self, batch: &mut TableWriteBatch<'_>, key: &K) -> Result<(), Fault> {
        batch.remove(&self.raw, key.row_bytes().as_ref())
    }
}

impl<K: RowBytes> Table<K> {
    /// Defines a table whose values are empty.
    pub(crate) const fn of_keys(
        number: u32,
        name: &'static str,
        check_row: SnapshotRowValidatorFn,
    ) -> Self {
        Self::new(number, name, |_| Ok(()), check_row)
    }

    pub(crate) fn insert(&self, batch: &mut TableWriteBatch<'_>, key: &K) -> Result<(), Fault> {
        self.put(batch, key, &())
    }
}
