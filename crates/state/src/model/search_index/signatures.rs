//! A Bloom filter of each row's texts. It excludes most rows without reading their texts.
//!
//! A *row* is the entry of one object in the search index, and its *signature* is this filter. Rows
//! are grouped in blocks of up to 64, so that one `Rows` word has a bit for each row of a block.
//!
//! The filters are stored by bit, not by row: for each of the 256 bits, a bitmap says which rows
//! have it. So a search reads only the few bitmaps of the bits that its text sets.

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

/// The signatures of all rows. `self.0[bit][block]` is the set of the block's rows with that bit.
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
            let bitmap = &self.0[usize::from(*bit)][first..];
            for (rows, rows_with_bit) in rows.iter_mut().zip(bitmap) {
                *rows &= rows_with_bit;
                remaining |= *rows;
            }
            if remaining == 0 {
                return;
            }
        }
    }

    /// Inserts a row into a block that is not full. The later rows move up by one bit.
    pub(super) fn insert(&mut self, block: usize, row: usize, signature: &Signature) {
        let earlier_rows = (1 << row) - 1;
        for (bitmap, is_set) in self.0.iter_mut().zip(signature.0) {
            let rows = bitmap[block];
            bitmap[block] =
                (rows & earlier_rows) | (Rows::from(is_set) << row) | ((rows & !earlier_rows) << 1);
        }
    }

    /// Removes a row from a block. The later rows move down by one bit.
    pub(super) fn remove(&mut self, block: usize, row: usize) {
        let earlier_rows = (1 << row) - 1;
        for bitmap in &mut self.0 {
            let rows = bitmap[block];
            bitmap[block] = (rows & earlier_rows) | ((rows >> 1) & !earlier_rows);
        }
    }

    /// Adds a block after the last one.
    pub(super) fn push(&mut self) {
        for bitmap in &mut self.0 {
            grow(bitmap);
            bitmap.push(0);
        }
    }

    /// Moves the rows of a block from `row` on into a new block after it.
    pub(super) fn split(&mut self, block: usize, row: usize) {
        for bitmap in &mut self.0 {
            grow(bitmap);
            bitmap.insert(block + 1, bitmap[block] >> row);
            bitmap[block] &= (1 << row) - 1;
        }
    }

    pub(super) fn remove_block(&mut self, block: usize) {
        for bitmap in &mut self.0 {
            bitmap.remove(block);
        }
    }
}

/// Makes room for one more block. Doubling would waste up to a fifth of the index's memory.
fn grow(bitmap: &mut Vec<Rows>) {
    if bitmap.len() == bitmap.capacity() {
        bitmap.reserve_exact(bitmap.len() / 8 + 8);
    }
}
