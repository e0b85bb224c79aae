//! A group, a client or a provider as the values that a migration sets.

use std::{collections::BTreeMap, fmt::Write as _};

use quorid_directory::{AttributeNumber, AttributeSyntax, OauthSyntax, Schema};
use sha2::{Digest as _, Sha256};

/// An object of a realm, translated.
#[derive(Debug, Default)]
pub struct Record {
    /// Its id in Keycloak, by which a later run finds it.
    pub source_id: String,
    /// Its own name in Keycloak. The object is renamed in Quorid only when this name changes.
    pub source_name: String,
    /// The name that it gets here, if that is free.
    pub name: String,
    /// Its attributes, with their values in normal form.
    pub attributes: BTreeMap<AttributeNumber, Vec<String>>,
    /// Everything that could not be migrated.
    pub notes: Vec<Note>,
}

/// A part of an object that could not be migrated.
#[derive(Debug, PartialEq, Eq)]
pub struct Note {
    /// The rest of a sentence about the object.
    pub text: String,
    /// A command that fixes it: the words before and after the object's name.
    pub command: Option<(&'static str, String)>,
}

impl Record {
    pub(super) fn new(source_id: String, source_name: &str, name: String) -> Self {
        Self {
            source_id,
            source_name: source_name.to_owned(),
            name,
            ..Self::default()
        }
    }

    /// Adds a value, or notes why it is left out. An empty text is ignored.
    pub(super) fn put(&mut self, attribute: AttributeNumber, text: &str) {
        if let Err(why) = self.try_put(attribute, text) {
            let name = Schema::builtin().name(attribute).name;
            self.note(format!("loses the {name} `{text}`: {why}"));
        }
    }

    /// Adds a value, or returns why it cannot be stored.
    pub(super) fn try_put(&mut self, attribute: AttributeNumber, text: &str) -> Result<(), String> {
        if text.is_empty() {
            return Ok(());
        }
        let row = Schema::builtin()
            .by_number(attribute)
            .expect("the attribute is built in");
        let value = row
            .syntax
            .parse(text)
            .map_err(|why| why.to_string())?
            .to_string();
        // `admin ` must not become the role `admin`.
        if row.syntax == AttributeSyntax::Oauth(OauthSyntax::Verbatim) && value != text {
            return Err("it begins or ends with a space".to_owned());
        }
        let values = self.attributes.entry(attribute).or_default();
        if values.contains(&value) {
            return Ok(());
        }
        if values.len() == row.values_max {
            return Err("there are too many values".to_owned());
        }
        values.push(value);
        Ok(())
    }

    pub(super) fn put_flag(&mut self, attribute: AttributeNumber, is_set: bool) {
        self.put(attribute, if is_set { "true" } else { "" });
    }

    /// The values of an attribute.
    pub fn values(&self, attribute: AttributeNumber) -> &[String] {
        self.attributes.get(&attribute).map_or(&[], Vec::as_slice)
    }

    pub(super) fn note(&mut self, text: impl Into<String>) {
        self.add_note(text.into(), None);
    }

    /// Adds a note with the command that fixes it, which is shown as `quorid COMMAND NAME OPTIONS`.
    pub(super) fn advise(
        &mut self,
        text: impl Into<String>,
        command: &'static str,
        options: impl Into<String>,
    ) {
        self.add_note(text.into(), Some((command, options.into())));
    }

    fn add_note(&mut self, text: String, command: Option<(&'static str, String)>) {
        let note = Note { text, command };
        if !self.notes.contains(&note) {
            self.notes.push(note);
        }
    }
}

impl Note {
    /// The text, with the command for an object of this name.
    #[must_use]
    pub fn to_text(&self, name: &str) -> String {
        match &self.command {
            Some((command, options)) => format!("{}: quorid {command} {name} {options}", self.text)
                .trim_end()
                .to_owned(),
            None => self.text.clone(),
        }
    }
}

/// The first bytes of a digest of some texts, in hexadecimal digits.
#[must_use]
pub fn digest(parts: &[&str], bytes: usize) -> String {
    let digest = Sha256::digest(serde_json::to_vec(parts).expect("texts are JSON"));
    digest[..bytes]
        .iter()
        .fold(String::new(), |mut text, byte| {
            write!(text, "{byte:02x}").expect("a string takes any text");
            text
        })
}
