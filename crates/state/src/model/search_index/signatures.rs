//! A Bloom filter of each row's texts. It excludes most rows without reading their texts.
//!
//! A *row* is the entry of one object in the search index, and its *signature* is this filter. Rows
//! are grouped in blocks of up to 64, so that one `Rows` word has a bit for each row of a block.
//!
//! The filters are stored by bit, not by row, so a search reads only the few columns that its text
//! sets.

use super::block::Rows;

const BITS: usize = 1 << u8::BITS;

/// The positions of the signature bits that a text sets: an 8-bit hash of each run of three, two
/// and one bytes. The most selective are first.
pub(super) fn bits(text: &[u8]) -> impl Iterator<Item = u8> {
    let runs = [3, 2, 1].into_iter().flat_map(|size| text.windows(size));
    runs.map(|run| {
        // The leading 1 distinguishes runs of different lengths. The hash is the top byte of a
        // product with 2^32 divided by the golden ratio (Fibonacci hashing).
        let number = run.iter().fold(1, |all, byte| all << 8 | u32::from(*byte));
        number.wrapping_mul(0x9E37_79B1).to_be_bytes()[0]
    })
}

/// The filter of one row.
pub(super) struct Signature([bool; BITS]);

impl Signature {
    pub(super) fn from_texts<'a>(texts: impl Iterator<Item = &'a [u8]>) -> Self {
        let mut set = [false; BITS];
        for bit in texts.flat_map(bits) {
            set[usize::from(bit)] = true;
        }
        Self(set)
    }
}

/// For each bit and each block, the rows that have the bit.
#[derive(Debug)]
pub(super) struct Signatures(Vec<Vec<Rows>>);

impl Default for Signatures {
    fn default() -> Self {
        Self(vec![Vec::new(); BITS])
    }
}

impl Signatures {
    pub(super) const BYTES_PER_BLOCK: usize = BITS * size_of::<Rows>();

    /// Removes the rows that are missing one of the bits. `rows` has one entry for each block,
    /// starting at block `first`.
    pub(super) fn narrow(&self, bits: &[u8], first: usize, rows: &mut [Rows]) {
        for bit in bits {
            let mut remaining = 0;
            for (rows, set) in rows.iter_mut().zip(&self.0[usize::from(*bit)][first..]) {
                *rows &= set;
                remaining |= *rows;
            }
            if remaining == 0 {
                return;
            }
        }
    }

    /// Inserts a row into a block that is not full.
    pub(super) fn insert(&mut self, block: usize, row: usize, signature: &Signature) {
        let earlier_rows = (1 << row) - 1;
        for (column, is_set) in self.0.iter_mut().zip(signature.0) {
            let rows = column[block];
            column[block] =
                (rows & earlier_rows) | (Rows::from(is_set) << row) | ((rows & !earlier_rows) << 1);
        }
    }

    pub(super) fn remove(&mut self, block: usize, row: usize) {
        let earlier_rows = (1 << row) - 1;
        for column in &mut self.0 {
            let rows = column[block];
            column[block] = (rows & earlier_rows) | ((rows >> 1) & !earlier_rows);
        }
    }

    /// Adds a block after the last one.
    pub(super) fn push(&mut self) {
        for column in &mut self.0 {
            grow(column);
            column.push(0);
        }
    }

    /// Moves the rows of a block from `row` on into a new block after it.
    pub(super) fn split(&mut self, block: usize, row: usize) {
        for column in &mut self.0 {
            grow(column);
            column.insert(block + 1, column[block] >> row);
            column[block] &= (1 << row) - 1;
        }
    }

    pub(super) fn remove_block(&mut self, block: usize) {
        for column in &mut self.0 {
            column.remove(block);
        }
    }
}

/// Makes room for one more block. Doubling would waste up to a fifth of the index's memory.
fn grow(column: &mut Vec<Rows>) {
    if column.len() == column.capacity() {
        column.reserve_exact(column.len() / 8 + 8);
    }
}
