//! Reading the CBOR maps (RFC 8949) that authenticators send.

use cbor4ii::core::{
    Value,
    dec::{Decode as _, Read as _},
    utils::SliceReader,
};

/// Entries of a CBOR map.
pub(super) struct CborMap(Vec<(Value, Value)>);

impl CborMap {
    /// Decodes `N` consecutive maps. Returns `None` if the bytes contain anything else.
    pub(super) fn decode<const N: usize>(bytes: &[u8]) -> Option<[Self; N]> {
        // `SliceReader` limits the depth of nesting, so no input overflows the stack.
        let mut reader = SliceReader::new(bytes);
        let mut maps = Vec::new();
        for _ in 0..N {
            let Value::Map(entries) = Value::decode(&mut reader).ok()? else {
                return None;
            };
            maps.push(Self(entries));
        }
        let is_at_end = reader.fill(1).ok()?.as_ref().is_empty();
        if is_at_end {
            maps.try_into().ok()
        } else {
            None
        }
    }

    pub(super) fn integer(&self, key: &Value) -> Option<i128> {
        let Value::Integer(integer) = self.get(key)? else {
            return None;
        };
        Some(*integer)
    }

    pub(super) fn bytes(&self, key: &Value) -> Option<&[u8]> {
        let Value::Bytes(bytes) = self.get(key)? else {
            return None;
        };
        Some(bytes)
    }

    /// Returns the value of a key that occurs exactly once.
    fn get(&self, key: &Value) -> Option<&Value> {
        let mut entries = self.0.iter().filter(|(candidate, _)| candidate == key);
        let (_, value) = entries.next()?;
        entries.next().is_none().then_some(value)
    }
}
