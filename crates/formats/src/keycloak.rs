//! The files of `kc.sh export`: a realm with or without its users, several realms, or a part of a
//! realm's users.
//!
//! [`read`] streams the users, because they need not fit into memory. [`Site`] translates the rest
//! of a realm, and [`TranslatedUser`] one user.
//!
//! **Invariant:** nobody gets more access than in Keycloak. Each key is translated, known to be
//! harmless (`keys.rs`), or reported. A client with a restriction that is not translated is
//! disabled.

mod clients;
mod credentials;
mod flows;
mod groups;
mod keys;
mod providers;
mod realm;
mod record;
mod roles;
mod site;
mod survey;
mod user;

use std::{
    cell::Cell,
    fmt,
    io::{self, BufRead, BufReader, Read},
    ops::ControlFlow,
};

use serde::{
    Deserialize as _, Deserializer,
    de::{DeserializeSeed, Error as _, MapAccess, SeqAccess, Visitor},
};

pub use self::{
    clients::{Client, Secret},
    credentials::Password,
    groups::{Group, numbered},
    providers::Provider,
    realm::{Realm, User},
    record::{Note, Record, digest},
    site::Site,
    survey::Survey,
    user::{CLAIMED_VALUES_MAX, TranslatedUser, UserRules, was_disabled},
};
use crate::{FilePosition, text::TextDecodingReader, without_hashes};

/// Callback for each user, with the index of its realm in the file. It can stop the reading.
pub type UserSink<'a> = dyn FnMut(usize, FilePosition, User) -> ControlFlow<()> + 'a;

/// Reads a file, and returns its realms without their users. An error names its line.
pub fn read(input: impl BufRead, sink: &mut UserSink<'_>) -> Result<Vec<Realm>, String> {
    let position = Cell::new(FilePosition { line: 1, bytes: 0 });
    let input = Counting {
        input: BufReader::new(TextDecodingReader::open(input)?),
        position: &position,
    };
    let mut json = serde_json::Deserializer::from_reader(input);
    let mut reader = Reader {
        position: &position,
        sink,
        realms: Vec::new(),
    };
    match json.deserialize_any(&mut reader).and_then(|()| json.end()) {
        Ok(()) => Ok(reader.realms),
        Err(error) if error.is_eof() => Err(format!(
            "line {}: the file ends too early: is it cut off?",
            error.line()
        )),
        Err(error) => Err(without_hashes(&format!("not a Keycloak export: {error}"))),
    }
}

/// Input that knows its position. The JSON parser reads one byte at a time.
struct Counting<'a, R> {
    input: R,
    position: &'a Cell<FilePosition>,
}

impl<R: Read> Read for Counting<'_, R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let length = self.input.read(buffer)?;
        let FilePosition { line, bytes } = self.position.get();
        let breaks = buffer[..length]
            .iter()
            .filter(|byte| **byte == b'\n')
            .count();
        self.position.set(FilePosition {
            line: line + breaks as u64,
            bytes: bytes + length as u64,
        });
        Ok(length)
    }
}

/// Visitor for a file: it passes each user to `sink`, and collects the rest of each realm.
struct Reader<'a, 's> {
    position: &'a Cell<FilePosition>,
    sink: &'a mut UserSink<'s>,
    realms: Vec<Realm>,
}

impl<'de> Visitor<'de> for &mut Reader<'_, '_> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a realm, or a list of realms")
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut realms: A) -> Result<(), A::Error> {
        while realms.next_element_seed(&mut *self)?.is_some() {}
        Ok(())
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<(), A::Error> {
        let mut realm = Realm::default();
        while let Some(key) = map.next_key::<String>()? {
            if key == "users" {
                map.next_value_seed(Users(self))?;
            } else {
                realm.read(key, &mut map)?;
            }
        }
        if realm.name.is_empty() {
            // `missing_field` would add backticks, and the API hides quoted text.
            return Err(A::Error::custom("the field 'realm' is missing"));
        }
        self.realms.push(realm);
        Ok(())
    }
}

impl<'de> DeserializeSeed<'de> for &mut Reader<'_, '_> {
    type Value = ();

    fn deserialize<D: Deserializer<'de>>(self, json: D) -> Result<(), D::Error> {
        json.deserialize_map(self)
    }
}

/// The list of a realm's users.
struct Users<'r, 'a, 's>(&'r mut Reader<'a, 's>);

impl<'de> DeserializeSeed<'de> for Users<'_, '_, '_> {
    type Value = ();

    fn deserialize<D: Deserializer<'de>>(self, json: D) -> Result<(), D::Error> {
        json.deserialize_seq(self)
    }
}

impl<'de> Visitor<'de> for Users<'_, '_, '_> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a list of users")
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut users: A) -> Result<(), A::Error> {
        while let Some((position, user)) =
            users.next_element_seed(PositionedUser(self.0.position))?
        {
            // The current realm is pushed only after its last key, so `realms.len()` is its index.
            if (self.0.sink)(self.0.realms.len(), position, user).is_break() {
                return Err(A::Error::custom("reading was stopped"));
            }
        }
        Ok(())
    }
}

/// A user, with the position at which it begins.
struct PositionedUser<'a>(&'a Cell<FilePosition>);

impl<'de> DeserializeSeed<'de> for PositionedUser<'_> {
    type Value = (FilePosition, User);

    fn deserialize<D: Deserializer<'de>>(self, json: D) -> Result<Self::Value, D::Error> {
        Ok((self.0.get(), User::deserialize(json)?))
    }
}
