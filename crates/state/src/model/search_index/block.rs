//! The names and change stamps of up to 64 objects, packed for a fast scan.
//!
//! A *row* is the entry of one object, and its *stamp* is the time and revision of the object's
//! last change.

use quorid_directory::{
    AttributeNumber, DESCRIPTION, DirectoryObject, FAMILY_NAME, GIVEN_NAME, GROUP_NAME, LOGIN_NAME,
    MAIL, ObjectId, ObjectKind, REAL_NAME, Revision, Schema, Time, key_variants, searchable_texts,
};

use super::{signatures::Signature, variants::Variant};

/// The attributes whose texts are in the index. Those that often contain the others come first,
/// because `pack` stores a text only if it is not a part of the earlier ones.
pub(super) const ATTRIBUTES: [AttributeNumber; 7] = [
    MAIL,
    REAL_NAME,
    LOGIN_NAME,
    GIVEN_NAME,
    FAMILY_NAME,
    GROUP_NAME,
    DESCRIPTION,
];

/// No stored index lists service accounts, so their rows get a synthetic value that a search can
/// find. It has the position after the last of the [`ATTRIBUTES`], and the text [`SERVICE_TEXT`].
pub(super) const SERVICE_COLUMN: u8 = ATTRIBUTES.len() as u8;
pub(super) const SERVICE_TEXT: &str = "\0svc";

/// A set of rows in a block, with one bit for each.
pub(super) type Rows = u64;
pub(super) const ROWS_MAX: usize = Rows::BITS as usize;
/// Flag in the first byte of a packed row, whose other bits are the number of values. If it is set,
/// the starts and lengths of the values take two bytes each, instead of one.
const WIDE: u8 = 0x80;

/// The positions of these rows, in ascending order.
pub(super) fn positions(mut rows: Rows) -> impl Iterator<Item = usize> {
    std::iter::from_fn(move || {
        let position = (rows != 0).then(|| rows.trailing_zeros() as usize);
        // Clear the lowest set bit.
        rows &= rows.wrapping_sub(1);
        position
    })
}

/// When an object was last written.
#[derive(Debug, Default, Clone, Copy)]
pub(super) struct Stamp {
    pub(super) time: Time,
    pub(super) version: Revision,
}

/// One object, ready to be stored.
pub(super) struct Row {
    stamp: Stamp,
    pub(super) signature: Signature,
    pub(super) variants: Vec<Variant>,
    /// The values of the object, in three parts:
    ///
    /// 1. A header byte: the number of values, and the flag [`WIDE`].
    /// 2. An entry for each value: the position of its attribute in [`ATTRIBUTES`] (one byte), then
    ///    the start and the length of its text in part 3 (one or two bytes each, little-endian).
    /// 3. The texts, which values may share.
    ///
    /// Empty if the values are too many or too long for this layout.
    packed: Vec<u8>,
}

impl Row {
    pub(super) fn new(schema: &Schema, object: &DirectoryObject) -> Self {
        let mut values = Vec::new();
        for (position, attribute) in (0..).zip(ATTRIBUTES) {
            let texts = searchable_texts(schema, object, attribute);
            values.extend(texts.into_iter().map(|text| (position, text)));
        }
        if object.kind == ObjectKind::Service {
            values.push((SERVICE_COLUMN, SERVICE_TEXT.to_owned()));
        }
        let packed = pack(&values);
        Self {
            stamp: Stamp {
                time: object.changed.time.max(object.created.time),
                version: object.version,
            },
            signature: Signature::from_texts(values.iter().map(|(_, text)| text.as_bytes())),
            variants: key_variants(schema, object),
            packed: packed.unwrap_or_default(),
        }
    }
}

/// Encodes pairs of attribute position and text in the layout of `Row::packed`. `None` if they do
/// not fit.
fn pack(values: &[(u8, String)]) -> Option<Vec<u8>> {
    let count = u8::try_from(values.len())
        .ok()
        .filter(|count| *count < WIDE)?;
    let mut texts = String::new();
    let mut entries = Vec::new();
    for (attribute, text) in values {
        // Reuse the text if it is already there. A family name is usually a part of the full name,
        // and a username of the email address.
        let start = texts.find(text.as_str()).unwrap_or_else(|| {
            texts.push_str(text);
            texts.len() - text.len()
        });
        entries.push((
            *attribute,
            u16::try_from(start).ok()?,
            u16::try_from(text.len()).ok()?,
        ));
    }
    let (flag, width) = if texts.len() > u8::MAX.into() {
        (WIDE, 2)
    } else {
        (0, 1)
    };
    let mut packed = vec![count | flag];
    for (attribute, start, length) in entries {
        packed.push(attribute);
        packed.extend(&start.to_le_bytes()[..width]);
        packed.extend(&length.to_le_bytes()[..width]);
    }
    packed.extend(texts.as_bytes());
    Some(packed)
}

/// Rows in the order of their ids, with a column for each field.
#[derive(Debug, Default)]
pub(super) struct Block {
    ids: Vec<ObjectId>,
    stamps: Vec<Stamp>,
    /// An upper bound: no row has a later time or version. Removing a row does not lower it.
    newest: Stamp,
    /// The end of each row in `packed`.
    ends: Vec<u32>,
    packed: Vec<u8>,
}

impl Block {
    pub(super) fn ids(&self) -> &[ObjectId] {
        &self.ids
    }

    pub(super) fn last_id(&self) -> ObjectId {
        *self.ids.last().expect("empty blocks are removed")
    }

    pub(super) fn is_full(&self) -> bool {
        self.ids.len() == ROWS_MAX
    }

    pub(super) fn all_rows(&self) -> Rows {
        Rows::MAX >> (ROWS_MAX - self.ids.len())
    }

    pub(super) fn bytes(&self) -> usize {
        let row = size_of::<ObjectId>() + size_of::<Stamp>() + size_of::<u32>();
        self.ids.len() * row + self.packed.len()
    }

    /// The rows whose stamp passes a monotonic test: if a stamp passes, all later ones must pass.
    pub(super) fn rows_by_stamp(&self, passes: impl Fn(&Stamp) -> bool) -> Rows {
        // If even the upper bound fails, no row can pass.
        if passes(&self.newest) {
            rows_where(&self.stamps, passes)
        } else {
            0
        }
    }

    /// Whether a value of a row passes a test, which gets the position of its attribute in
    /// [`ATTRIBUTES`]. A row whose values could not be packed always passes, so that no match is
    /// missed.
    pub(super) fn any_value(&self, row: usize, passes: impl Fn(u8, &[u8]) -> bool) -> bool {
        let packed = &self.packed[self.start(row)..self.start(row + 1)];
        let Some((header, rest)) = packed.split_first() else {
            return true;
        };
        let count = usize::from(header & !WIDE);
        let width = if header & WIDE == 0 { 1 } else { 2 };
        let little_endian = |bytes: &[u8]| {
            bytes
                .iter()
                .rfold(0, |all, byte| all << 8 | usize::from(*byte))
        };
        // Each entry has one byte for the attribute's position, then `width` bytes each for the
        // start and the length of its text.
        let entry_bytes = 1 + 2 * width;
        let (entries, texts) = rest.split_at(count * entry_bytes);
        entries.chunks_exact(entry_bytes).any(|entry| {
            let start = little_endian(&entry[1..=width]);
            let length = little_endian(&entry[1 + width..]);
            passes(entry[0], &texts[start..start + length])
        })
    }

    /// The offset of a row in `packed`.
    fn start(&self, row: usize) -> usize {
        row.checked_sub(1)
            .map_or(0, |before| self.ends[before] as usize)
    }

    /// Inserts a row at its position in the order of ids. The block must not be full.
    pub(super) fn insert(&mut self, at: usize, id: ObjectId, row: &Row) {
        let start = self.start(at);
        self.packed.splice(start..start, row.packed.iter().copied());
        // The new row begins as an empty one. The loop then moves its end and all later ones.
        self.ends.insert(at, offset(start));
        for end in &mut self.ends[at..] {
            *end += offset(row.packed.len());
        }
        self.ids.insert(at, id);
        self.stamps.insert(at, row.stamp);
        self.newest.time = self.newest.time.max(row.stamp.time);
        self.newest.version = self.newest.version.max(row.stamp.version);
        if self.is_full() {
            self.shrink();
        }
    }

    pub(super) fn remove(&mut self, at: usize) {
        let removed = self.packed.drain(self.start(at)..self.start(at + 1)).len();
        self.ends.remove(at);
        for end in &mut self.ends[at..] {
            *end -= offset(removed);
        }
        self.ids.remove(at);
        self.stamps.remove(at);
    }

    /// Returns the rows from `at` on as a new block.
    pub(super) fn split_off(&mut self, at: usize) -> Self {
        let start = self.ends[at - 1];
        let upper = Self {
            ids: self.ids.split_off(at),
            stamps: self.stamps.split_off(at),
            newest: self.newest,
            ends: self.ends.drain(at..).map(|end| end - start).collect(),
            packed: self.packed.split_off(start as usize),
        };
        self.shrink();
        upper
    }

    fn shrink(&mut self) {
        self.ids.shrink_to_fit();
        self.stamps.shrink_to_fit();
        self.ends.shrink_to_fit();
        self.packed.shrink_to_fit();
    }
}

fn offset(bytes: usize) -> u32 {
    u32::try_from(bytes).expect("a block has a few MiB at most")
}

/// The set of rows whose field in `column` passes. Row 0 is the lowest bit.
fn rows_where<T>(column: &[T], passes: impl Fn(&T) -> bool) -> Rows {
    let rows = column.iter().rev();
    rows.fold(0, |all, field| all << 1 | Rows::from(passes(field)))
}
