//! Values with several spellings: a username with `i` or with the lower case of `İ`, and an email
//! address whose domain is in Unicode or in Punycode.
//!
//! Values are stored and indexed as they were given, because a directory may have two spellings
//! with different owners from before [`FeatureLevel::SPELLINGS`]. Nothing here uses Unicode tables:
//! Punycode is arithmetic (RFC 3492).

use std::borrow::Cow;

use idna::punycode;

use crate::{
    engine::{level::FeatureLevel, view::StateView},
    model::{
        edit::{AttributeEdit, EditAction},
        id::ObjectId,
        object::{DirectoryObject, UniqueValueKey},
        schema::Schema,
        syntax::AttributeSyntax,
        value::AttributeValue,
    },
};

const DOT_ABOVE: char = '\u{307}';
/// The lower case of `İ`. It looks like `i`.
const DOTTED_I: &str = "i\u{307}";
/// Begins a domain label that is encoded in Punycode.
const ACE_PREFIX: &str = "xn--";

/// Maximum number of other spellings that a look-up follows at once. It bounds the rows that a
/// command reads, and covers all spellings of a name with six `i`.
const BRANCHES_MAX: usize = 64;

impl AttributeSyntax {
    /// The text that all spellings of a value share: a username with plain `i`, an email address
    /// with a Unicode domain.
    pub fn fold(self, text: &str) -> String {
        let form = if self == Self::Mail {
            Form::Unicode
        } else {
            Form::Ascii
        };
        let parts = parts(self, text);
        parts.iter().map(|part| part.spelled(form)).collect()
    }

    /// Like [`key`](Self::key), but equal for all spellings of a value.
    pub fn folded_key(self, value: &AttributeValue) -> Vec<u8> {
        match value {
            AttributeValue::Text(text) => self.key(&AttributeValue::Text(self.fold(text))),
            AttributeValue::Number(_) => self.key(value),
        }
    }

    /// The spellings of a value that users type, other than `text`: the folded one, and the one in
    /// ASCII.
    pub(crate) fn respell(self, text: &str) -> Vec<String> {
        if text.is_ascii() && !text.contains(ACE_PREFIX) {
            return Vec::new();
        }
        let parts = parts(self, text);
        let ascii = parts.iter().map(|part| part.spelled(Form::Ascii)).collect();
        let mut all = vec![self.fold(text), ascii];
        all.dedup();
        all.retain(|spelling| spelling != text);
        all
    }
}

/// The other stored spellings that count as this unique value, each with its owner. If the exact
/// spelling has an owner, even a deleted or former one, only that owner's spellings count.
/// Otherwise they count only if they all have the same owner.
pub fn aliases<V: StateView>(
    view: &V,
    key: &UniqueValueKey,
) -> Result<Vec<(String, ObjectId)>, V::Error> {
    let mut others = stored_spellings(view, key)?;
    let Some(&(_, first_owner)) = others.first() else {
        return Ok(others);
    };
    match view.unique_value_owner(key)? {
        Some(exact_owner) => others.retain(|(_, owner)| *owner == exact_owner),
        None if others.iter().any(|(_, owner)| *owner != first_owner) => others.clear(),
        None => {}
    }
    Ok(others)
}

/// The other spellings of a unique value that the index has, each with its owner.
pub(crate) fn stored_spellings<V: StateView>(
    view: &V,
    key: &UniqueValueKey,
) -> Result<Vec<(String, ObjectId)>, V::Error> {
    let row = view.schema().by_number(key.attribute);
    let (Some(row), Ok(text)) = (row, str::from_utf8(&key.key)) else {
        return Ok(Vec::new());
    };
    let parts = parts(row.syntax, text);
    if parts.iter().all(|part| part.other.is_none()) || view.level()? < FeatureLevel::SPELLINGS {
        return Ok(Vec::new());
    }
    // Each part can double the possible spellings, so build them part by part, and follow only the
    // prefixes (`branches`) that exist in the index. The first branch is the spelling of `key`
    // itself: it does not count towards `BRANCHES_MAX`, and is left out of the result.
    let mut branches = vec![String::new()];
    for part in &parts {
        // Each branch continues with `part.text`, and may fork one that continues with the other
        // spelling. The forks already end with this part, and the range does not include them.
        for index in 0..branches.len() {
            if let Some(other) = &part.other {
                let branch = format!("{}{other}", branches[index]);
                if branches.len() <= BRANCHES_MAX && view.has_unique_prefix(&key.with(&branch))? {
                    branches.push(branch);
                }
            }
            branches[index].push_str(part.text);
        }
    }
    let mut found = Vec::new();
    for branch in branches.into_iter().skip(1) {
        let owner = view.unique_value_owner(&key.with(&branch))?;
        found.extend(owner.map(|owner| (branch, owner)));
    }
    Ok(found)
}

/// Extends edits that remove an email address so that they also remove the stored spelling, unless
/// the object has the given spelling.
pub(crate) fn respell_removals(
    schema: &Schema,
    object: &DirectoryObject,
    edits: &mut Cow<'_, [AttributeEdit]>,
) {
    let removes = |edit: &AttributeEdit| matches!(edit.action, EditAction::Remove(_));
    if !edits.iter().any(removes) {
        return;
    }
    for edit in edits.to_mut() {
        let syntax = AttributeSyntax::Mail;
        let row = schema.by_number(edit.attribute);
        if let EditAction::Remove(removed) = &mut edit.action
            && row.is_some_and(|row| row.syntax == syntax)
        {
            let stored = object.values(edit.attribute);
            let stored_keys: Vec<_> = stored.iter().map(|value| syntax.key(value)).collect();
            // The folded keys of the removed addresses that the object does not have as spelled.
            let unmatched_keys: Vec<_> = removed
                .iter()
                .filter(|value| !stored_keys.contains(&syntax.key(value)))
                .map(|value| syntax.folded_key(value))
                .collect();
            let is_other_spelling =
                |value: &&AttributeValue| unmatched_keys.contains(&syntax.folded_key(value));
            removed.extend(stored.iter().filter(is_other_spelling).cloned());
        }
    }
}

/// A piece of a value. If it has another spelling, exactly one of the two is ASCII.
struct Part<'a> {
    /// The piece as it is spelled in the value.
    text: &'a str,
    other: Option<Cow<'static, str>>,
}

impl<'a> Part<'a> {
    fn fixed(text: &'a str) -> Self {
        Self { text, other: None }
    }

    /// The spelling of this part in the given form. A part with one spelling returns that.
    fn spelled(&self, form: Form) -> &str {
        match (form, self.other.as_deref()) {
            (Form::Ascii, Some(other)) if other.is_ascii() => other,
            (Form::Unicode, Some(other)) if !other.is_ascii() => other,
            _ => self.text,
        }
    }
}

/// One of the two spellings of a [`Part`].
#[derive(Clone, Copy)]
enum Form {
    Ascii,
    Unicode,
}

/// Splits a value into the pieces that can each have another spelling, and those between them.
fn parts(syntax: AttributeSyntax, text: &str) -> Vec<Part<'_>> {
    if syntax == AttributeSyntax::LoginName {
        name_parts(text)
    } else if syntax == AttributeSyntax::Mail {
        address_parts(text)
    } else {
        vec![Part::fixed(text)]
    }
}

/// Splits a username so that each `i`, with any combining dots after it, is a part of its own.
fn name_parts(mut name: &str) -> Vec<Part<'_>> {
    let mut parts = Vec::new();
    while let Some(at) = name.find('i') {
        let rest = name[at + 1..].trim_start_matches(DOT_ABOVE);
        let text = &name[at..name.len() - rest.len()];
        let other = match text {
            "i" => Some(DOTTED_I.into()),
            DOTTED_I => Some("i".into()),
            _ => None,
        };
        parts.extend([Part::fixed(&name[..at]), Part { text, other }]);
        name = rest;
    }
    parts.push(Part::fixed(name));
    parts
}

/// Splits an email address so that each label of its domain is a part of its own.
fn address_parts(address: &str) -> Vec<Part<'_>> {
    // Punycode takes quadratic time, and searches can contain texts of any length.
    if address.len() > AttributeSyntax::Mail.bytes_max() {
        return vec![Part::fixed(address)];
    }
    let Some(at) = address.rfind('@') else {
        return vec![Part::fixed(address)];
    };
    let (local, domain) = address.split_at(at + 1);
    let mut parts = vec![Part::fixed(local)];
    for text in domain.split('.') {
        let other = other_label(text).map(Cow::Owned);
        parts.extend([Part { text, other }, Part::fixed(".")]);
    }
    // Remove the dot after the last label.
    parts.pop();
    parts
}

/// Converts a label of a domain from Unicode to Punycode or back. `None` if it has one spelling
/// only.
fn other_label(label: &str) -> Option<String> {
    if !label.is_ascii() {
        return Some(format!("{ACE_PREFIX}{}", punycode::encode_str(label)?));
    }
    let encoded = label.strip_prefix(ACE_PREFIX)?;
    let decoded = punycode::decode_to_string(encoded)?;
    // `xn--example-` decodes to `example`, which is another domain.
    (!decoded.is_ascii() && punycode::encode_str(&decoded)? == encoded).then_some(decoded)
}
