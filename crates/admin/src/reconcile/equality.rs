//! Decides whether an attribute has its requested values already.

use std::collections::BTreeSet;

use quorid_api::{Attribute, proto::ReferencedAccount};
use quorid_directory::{AttributeSyntax, CLIENT_ALIAS, Schema};

use crate::model::names::name_key;

/// The differences between requested and stored values that count.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Equality {
    /// For apps, whose values are parsed already. Order counts only for the first client alias,
    /// which is the client id that is shown. A stored `false` equals no value.
    Text,
    /// For `apply` and realms. Compares normal forms in any order, and references as names. A false
    /// flag equals no value.
    Normalized,
    /// For imports. Ignores order and spelling, as the directory does for unique values.
    Key,
    /// For syncs, which mirror their source. Order and case count, except for references.
    Exact,
}

impl Equality {
    /// Whether the `stored` values equal the requested ones. `referenced` has the accounts that
    /// they refer to by id.
    pub(crate) fn holds(
        self,
        schema: &Schema,
        requested: &Attribute,
        stored: &[String],
        referenced: &[ReferencedAccount],
    ) -> bool {
        let texts = &requested.values;
        if stored == texts {
            return true;
        }
        // The server must reject an unknown attribute.
        let Ok(definition) = schema.by_name(&requested.name) else {
            return false;
        };
        let syntax = definition.syntax;
        match self {
            Self::Text if texts.is_empty() => {
                syntax == AttributeSyntax::Flag && stored == ["false"]
            }
            Self::Text => {
                texts.len() == stored.len()
                    && texts.iter().all(|text| stored.contains(text))
                    && (definition.number != CLIENT_ALIAS || texts.first() == stored.first())
            }
            Self::Normalized => normalized(syntax, texts) == normalized(syntax, stored),
            Self::Exact if !syntax.is_reference() => is_stored_as(syntax, texts, stored),
            Self::Key | Self::Exact => {
                let key = |text: &String| key(syntax, &requested.name, text, referenced);
                let keys = |texts: &[String]| texts.iter().map(key).collect::<BTreeSet<_>>();
                keys(texts) == keys(stored)
            }
        }
    }
}

/// The normal forms of values, without a false flag.
fn normalized(syntax: AttributeSyntax, texts: &[String]) -> BTreeSet<String> {
    let texts = texts
        .iter()
        .filter(|text| syntax != AttributeSyntax::Flag || *text != "false");
    let normal = |text: &String| {
        if syntax.is_reference() {
            return name_key(text);
        }
        let value = syntax.parse(text);
        value.map_or_else(|_| text.clone(), |value| value.to_string())
    };
    texts.map(normal).collect()
}

/// The key under which all spellings of a value are equal. `None` if the value is invalid.
fn key(
    syntax: AttributeSyntax,
    attribute: &str,
    text: &str,
    referenced: &[ReferencedAccount],
) -> Option<Vec<u8>> {
    let mut value = syntax.parse(text).ok()?;
    // A reference is stored as an id, but may be requested by username. Compare both as ids.
    let is_named = |account: &&ReferencedAccount| {
        account.attribute == attribute && value.as_text() == Some(&account.login_name)
    };
    if let Some(account) = referenced.iter().find(is_named) {
        value = syntax.parse(&account.id).ok()?;
    }
    Some(syntax.folded_key(&value))
}

/// Compares values in order, in normal form and without duplicates.
fn is_stored_as(syntax: AttributeSyntax, texts: &[String], stored: &[String]) -> bool {
    let mut keys = BTreeSet::new();
    let mut normalized = Vec::new();
    for text in texts {
        let Ok(value) = syntax.parse(text) else {
            return false;
        };
        if keys.insert(syntax.key(&value)) {
            normalized.push(syntax.fold(&value.to_string()));
        }
    }
    stored.iter().map(|text| syntax.fold(text)).eq(normalized)
}

#[cfg(test)]
mod tests {
    use super::{Equality::*, *};

    #[test]
    fn each_equality_ignores_its_own_differences() {
        let schema = Schema::builtin();
        let list = |text: &str| {
            text.split_whitespace()
                .map(str::to_owned)
                .collect::<Vec<_>>()
        };
        let id = "0198c0de-0000-7000-8000-000000000001";
        let referenced = [ReferencedAccount {
            attribute: "manager".to_owned(),
            id: id.to_owned(),
            login_name: "ana".to_owned(),
        }];
        // The last column has the equalities that hold.
        for (name, requested, stored, expected) in [
            ("description", "a b", "b a", "Text Normalized Key"),
            ("mail", "a@x.de", "a@x.de b@x.de", ""),
            ("description", "A", "a", "Key"),
            ("description", "e\u{301}", "é", "Normalized Key Exact"),
            ("client_alias", "a b", "b a", "Normalized Key"),
            ("disabled", "", "false", "Text Normalized"),
            ("disabled", "false", "", "Normalized"),
            ("disabled", "", "true", ""),
            ("manager", "ana", id, "Key Exact"),
            ("manager", "ben", id, ""),
        ] {
            let requested = Attribute {
                name: name.to_owned(),
                values: list(requested),
            };
            let stored = list(stored);
            let holding: Vec<_> = [Text, Normalized, Key, Exact]
                .iter()
                .filter(|equality| equality.holds(schema, &requested, &stored, &referenced))
                .map(|equality| format!("{equality:?}"))
                .collect();
            assert_eq!(holding.join(" "), expected, "{requested:?}, {stored:?}");
        }
    }
}
