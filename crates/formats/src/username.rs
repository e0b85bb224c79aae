//! Usernames for files that have none, from a template such as `{given_name}.{family_name}`.

use quorid_directory::Username;
use unicode_normalization::{UnicodeNormalization as _, char::decompose_canonical};

use super::account::ParsedAccount;

const PLACEHOLDERS: &str =
    "{email}, {email_local}, {given_name}, {family_name} or {employee_number}";

/// A parsed value of `--username`.
#[derive(Clone, Debug)]
pub(crate) struct Template(Vec<Part>);

#[derive(Clone, Debug)]
enum Part {
    Text(String),
    /// A placeholder. `chars_max` is `usize::MAX` unless it has a limit, as in `{given_name:1}`.
    Value {
        source: Source,
        chars_max: usize,
    },
}

#[derive(Clone, Copy, Debug)]
enum Source {
    Email,
    EmailLocal,
    GivenName,
    FamilyName,
    EmployeeNumber,
}

impl Template {
    /// The template `{email}`.
    pub(crate) fn email() -> Self {
        Self(vec![Part::Value {
            source: Source::Email,
            chars_max: usize::MAX,
        }])
    }

    pub(crate) fn parse(text: &str) -> Result<Self, String> {
        let invalid = |why: &str| {
            format!(
                "--username `{text}` {why}; use {PLACEHOLDERS}, as in \
                 '{{given_name:1}}{{family_name}}'"
            )
        };
        // The first piece is literal text. Each later one has the form `placeholder}literal`.
        let mut pieces = text.split('{');
        let mut parts = vec![Part::Text(pieces.next().unwrap_or_default().to_owned())];
        for piece in pieces {
            let (placeholder, literal) = piece
                .split_once('}')
                .ok_or_else(|| invalid("has an unclosed `{`"))?;
            let value = Part::parse(placeholder).ok_or_else(|| {
                invalid(&format!("has the unknown placeholder {{{placeholder}}}"))
            })?;
            parts.extend([value, Part::Text(literal.to_owned())]);
        }
        if parts.len() == 1 {
            return Err(invalid("has no placeholder"));
        }
        Ok(Self(parts))
    }

    /// Names of the attributes that the template needs.
    pub(crate) fn attributes(&self) -> impl Iterator<Item = &'static str> {
        self.0.iter().filter_map(|part| match part {
            Part::Text(_) => None,
            Part::Value { source, .. } => Some(source.attribute()),
        })
    }

    /// Name of the first attribute that the template needs, and that a row does not have.
    pub(crate) fn missing(&self, account: &ParsedAccount) -> Option<&'static str> {
        self.0.iter().find_map(|part| match part {
            Part::Text(_) => None,
            Part::Value { source, .. } => {
                source.value(account).is_none().then(|| source.attribute())
            }
        })
    }

    /// Returns the username of a row, or `None` if a value is [missing](Self::missing).
    pub(crate) fn render(&self, account: &ParsedAccount) -> Result<Option<String>, String> {
        let mut name = String::new();
        for part in &self.0 {
            match part {
                Part::Text(text) => name.push_str(text),
                Part::Value { source, chars_max } => {
                    let Some(value) = source.value(account) else {
                        return Ok(None);
                    };
                    name.extend(value.chars().take(*chars_max));
                }
            }
        }
        match Username::parse(&name) {
            Ok(name) => Ok(Some(name.as_str().to_owned())),
            Err(why) => Err(format!("the derived username `{name}` is invalid: {why}")),
        }
    }
}

impl Part {
    /// Parses `given_name`, or `given_name:1` for its first letter.
    fn parse(placeholder: &str) -> Option<Self> {
        let (name, chars_max) = match placeholder.split_once(':') {
            Some((name, count)) => (name, count.parse().ok().filter(|count| *count > 0)?),
            None => (placeholder, usize::MAX),
        };
        let source = match name {
            "email" | "mail" => Source::Email,
            "email_local" => Source::EmailLocal,
            "given_name" => Source::GivenName,
            "family_name" => Source::FamilyName,
            "employee_number" => Source::EmployeeNumber,
            _ => return None,
        };
        Some(Self::Value { source, chars_max })
    }
}

impl Source {
    fn attribute(self) -> &'static str {
        match self {
            Self::Email | Self::EmailLocal => "mail",
            Self::GivenName => "given_name",
            Self::FamilyName => "family_name",
            Self::EmployeeNumber => "employee_number",
        }
    }

    fn value(self, account: &ParsedAccount) -> Option<String> {
        let value = account.value(self.attribute())?;
        let value = match self {
            Self::Email | Self::EmployeeNumber => value.to_owned(),
            Self::EmailLocal => value.rsplit_once('@')?.0.to_owned(),
            Self::GivenName | Self::FamilyName => simplified(value),
        };
        (!value.is_empty()).then_some(value)
    }
}

/// A name in lower case, without spaces, punctuation other than hyphens, and the accents of Latin
/// letters. Other scripts are kept.
fn simplified(name: &str) -> String {
    let mut simple = String::new();
    for letter in name.nfc().flat_map(char::to_lowercase) {
        // The first part of the canonical decomposition is the letter without its accents.
        let mut base = None;
        decompose_canonical(letter, |part| base = base.or(Some(part)));
        // A base that is not ASCII is ignored, so that other scripts keep their marks.
        match base.filter(char::is_ascii).unwrap_or(letter) {
            'ß' => simple.push_str("ss"),
            'æ' => simple.push_str("ae"),
            'œ' => simple.push_str("oe"),
            'þ' => simple.push_str("th"),
            'ø' => simple.push('o'),
            'ł' => simple.push('l'),
            'đ' | 'ð' => simple.push('d'),
            'ı' => simple.push('i'),
            '-' => simple.push('-'),
            // Drop the typographic apostrophe, and combining accents that NFC left separate.
            '’' | '\u{300}'..='\u{36f}' => {}
            other if other.is_whitespace() || other.is_ascii_punctuation() => {}
            other => simple.push(other),
        }
    }
    simple
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_lose_latin_accents_spaces_and_punctuation() {
        for (name, expected) in [
            ("Zoë O’Neill-Smith, Jr.", "zoeoneill-smithjr"),
            ("Jose\u{301} Groß", "josegross"),
            ("İnci Łukasz Søren", "incilukaszsoren"),
            ("Андрей", "андрей"),
            ("민준", "민준"),
        ] {
            assert_eq!(simplified(name), expected);
        }
    }

    #[test]
    fn invalid_templates_name_their_fault() {
        for (text, part) in [
            ("ana", "no placeholder"),
            ("{email", "unclosed"),
            ("{first}", "unknown placeholder {first}"),
            ("{given_name:0}", "unknown placeholder"),
        ] {
            let why = Template::parse(text).unwrap_err();
            assert!(why.contains(part), "{text}: {why}");
        }
    }
}
