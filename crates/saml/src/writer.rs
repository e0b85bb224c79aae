//! Writes XML in the form of Exclusive XML Canonicalization 1.0, so that it can be signed as it is.
//!
//! The form is simple because every element has a prefix, and no attribute has one.

use std::collections::BTreeMap;

use crate::{ASSERTION, METADATA, PROTOCOL, SIGNATURE};

/// A prefix, and the namespace that it always stands for.
pub(crate) type Namespace = (&'static str, &'static str);
pub(crate) const DS: Namespace = ("ds", SIGNATURE);
pub(crate) const MD: Namespace = ("md", METADATA);
pub(crate) const SAML: Namespace = ("saml", ASSERTION);
pub(crate) const SHIBMD: Namespace = ("shibmd", "urn:mace:shibboleth:metadata:1.0");
pub(crate) const SAMLP: Namespace = ("samlp", PROTOCOL);

/// A character that XML 1.0 cannot express.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("the value {text:?} has the character U+{:04X}, which XML forbids", u32::from(*.character))]
pub struct ForbiddenCharacter {
    text: String,
    character: char,
}

/// An element with either text or other elements.
pub(crate) struct Element {
    namespace: Namespace,
    name: &'static str,
    attributes: BTreeMap<&'static str, String>,
    text: String,
    pub(crate) children: Vec<Element>,
}

impl Element {
    pub(crate) fn new(namespace: Namespace, name: &'static str) -> Self {
        Self {
            namespace,
            name,
            attributes: BTreeMap::new(),
            text: String::new(),
            children: Vec::new(),
        }
    }

    pub(crate) fn attribute(self, name: &'static str, value: &str) -> Self {
        self.optional(name, Some(value))
    }

    /// Adds the attribute if `value` is `Some`.
    pub(crate) fn optional(mut self, name: &'static str, value: Option<&str>) -> Self {
        self.attributes
            .extend(value.map(|value| (name, value.to_owned())));
        self
    }

    pub(crate) fn text(self, text: &str) -> Self {
        Self {
            text: text.to_owned(),
            ..self
        }
    }

    pub(crate) fn child(self, child: Self) -> Self {
        self.children([child])
    }

    pub(crate) fn children(mut self, children: impl IntoIterator<Item = Self>) -> Self {
        self.children.extend(children);
        self
    }

    /// Returns the canonical XML of this element and its descendants, as if it were the root.
    pub(crate) fn canonical(&self) -> Result<String, ForbiddenCharacter> {
        let mut xml = String::new();
        self.write(&mut xml, &mut Vec::new())?;
        Ok(xml)
    }

    /// Appends the element to `xml`. `declared` has the namespaces of its ancestors, which
    /// canonical XML does not declare again.
    fn write(
        &self,
        xml: &mut String,
        declared: &mut Vec<Namespace>,
    ) -> Result<(), ForbiddenCharacter> {
        let (prefix, uri) = self.namespace;
        xml.extend(["<", prefix, ":", self.name]);
        if !declared.contains(&self.namespace) {
            xml.extend([" xmlns:", prefix, "=\"", uri, "\""]);
        }
        for (name, value) in &self.attributes {
            xml.extend([" ", name, "=\""]);
            escape(value, /* is_attribute */ true, xml)?;
            xml.push('"');
        }
        xml.push('>');
        escape(&self.text, /* is_attribute */ false, xml)?;
        declared.push(self.namespace);
        for child in &self.children {
            child.write(xml, declared)?;
        }
        declared.pop();
        xml.extend(["</", prefix, ":", self.name, ">"]);
        Ok(())
    }
}

/// Escapes as Canonical XML 1.0 does (section 2.3).
fn escape(text: &str, is_attribute: bool, xml: &mut String) -> Result<(), ForbiddenCharacter> {
    for character in text.chars() {
        match (character, is_attribute) {
            ('&', _) => xml.push_str("&amp;"),
            ('<', _) => xml.push_str("&lt;"),
            ('\r', _) => xml.push_str("&#xD;"),
            ('>', false) => xml.push_str("&gt;"),
            ('"', true) => xml.push_str("&quot;"),
            ('\t', true) => xml.push_str("&#x9;"),
            ('\n', true) => xml.push_str("&#xA;"),
            ('\t' | '\n' | ' '..='\u{fffd}' | '\u{10000}'.., _) => xml.push(character),
            _ => {
                return Err(ForbiddenCharacter {
                    text: text.to_owned(),
                    character,
                });
            }
        }
    }
    Ok(())
}
