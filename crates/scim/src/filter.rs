//! Parser for SCIM filters and attribute paths (RFC 7644, 3.4.2.2 and 3.5.2).
//!
//! The parser has a method for each rule of this grammar. Their argument `depth` counts the
//! enclosing negations, parentheses and brackets.
//!
//! ```text
//! disjunction = conjunction { `or` conjunction }
//! conjunction = operand { `and` operand }
//! operand     = `not` operand | `(` disjunction `)` | term
//! term        = path `pr` | path OPERATOR value | path with brackets
//! path        = NAME [ `[` disjunction `]` [ `.` NAME ] ]
//! ```

use quorid_directory::SearchFilter;
use serde_json::Value as Json;

use super::{attribute_paths::AttributePath, errors::ScimError};

/// Condition in a SCIM filter, or in the brackets of a SCIM attribute path.
#[derive(Debug, Clone, PartialEq)]
pub(super) enum Condition {
    And(Vec<Condition>),
    Or(Vec<Condition>),
    Not(Box<Condition>),
    /// Condition that the attribute has a value (SCIM operator `pr`).
    Present(AttributePath),
    Compared {
        path: AttributePath,
        op: CompareOp,
        value: Json,
    },
}

/// Comparison operator of a SCIM filter.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum CompareOp {
    Equal,
    NotEqual,
    Contains,
    StartsWith,
    EndsWith,
    Greater,
    GreaterOrEqual,
    Less,
    LessOrEqual,
}

impl CompareOp {
    const ALL: [(&'static str, Self); 9] = [
        ("eq", Self::Equal),
        ("ne", Self::NotEqual),
        ("co", Self::Contains),
        ("sw", Self::StartsWith),
        ("ew", Self::EndsWith),
        ("gt", Self::Greater),
        ("ge", Self::GreaterOrEqual),
        ("lt", Self::Less),
        ("le", Self::LessOrEqual),
    ];
}

const EXAMPLE: &str = "userName eq \"ana\"";

/// Parses a SCIM filter.
pub(super) fn filter(text: &str) -> Result<Condition, ScimError> {
    let mut parser = ScimFilterParser::new(text, ScimError::invalid_filter)?;
    let condition = parser.disjunction(0)?;
    parser.expect_end("`and`, `or` or the end")?;
    Ok(condition)
}

/// Parses the path of a SCIM PATCH operation, which can contain a condition.
pub(super) fn path(text: &str) -> Result<AttributePath, ScimError> {
    let mut parser = ScimFilterParser::new(text, ScimError::invalid_path)?;
    let path = parser.path(0)?;
    parser.expect_end("the end")?;
    Ok(path)
}

struct ScimFilterParser<'t> {
    text: &'t str,
    /// Position in bytes of the next character of the SCIM filter.
    at: usize,
    /// Number of terms parsed so far, which is limited.
    terms: usize,
    make_error: fn(String) -> ScimError,
}

impl<'t> ScimFilterParser<'t> {
    /// Fails if the text is too long. The limit is the same as for filters in all other interfaces.
    fn new(text: &'t str, make_error: fn(String) -> ScimError) -> Result<Self, ScimError> {
        if text.len() > SearchFilter::BYTES_MAX {
            return Err(make_error(format!(
                "the filter is {} bytes long; the maximum is {}",
                text.len(),
                SearchFilter::BYTES_MAX
            )));
        }
        Ok(Self {
            text,
            at: 0,
            terms: 0,
            make_error,
        })
    }

    fn disjunction(&mut self, depth: usize) -> Result<Condition, ScimError> {
        let mut all = vec![self.conjunction(depth)?];
        while self.consume_word("or") {
            all.push(self.conjunction(depth)?);
        }
        Ok(combine(all, Condition::Or))
    }

    fn conjunction(&mut self, depth: usize) -> Result<Condition, ScimError> {
        let mut all = vec![self.operand(depth)?];
        while self.consume_word("and") {
            all.push(self.operand(depth)?);
        }
        Ok(combine(all, Condition::And))
    }

    /// Parses an operand of `and` or `or`: a negation, a filter in parentheses, or a term.
    fn operand(&mut self, depth: usize) -> Result<Condition, ScimError> {
        if depth > SearchFilter::DEPTH_MAX {
            let why = format!(
                "the filter is nested more than {} levels deep",
                SearchFilter::DEPTH_MAX
            );
            return Err((self.make_error)(why));
        }
        if self.consume_word("not") {
            return Ok(Condition::Not(Box::new(self.operand(depth + 1)?)));
        }
        if !self.consume_char('(') {
            return self.term(depth);
        }
        let condition = self.disjunction(depth + 1)?;
        if self.consume_char(')') {
            Ok(condition)
        } else {
            Err(self.unexpected("`)`, `and` or `or`"))
        }
    }

    /// Parses a test of one attribute, such as `title pr` or `userName eq "ana"`.
    fn term(&mut self, depth: usize) -> Result<Condition, ScimError> {
        self.terms += 1;
        if self.terms > SearchFilter::TERMS_MAX {
            let why = format!(
                "the filter has more than {} conditions; split it into several searches",
                SearchFilter::TERMS_MAX
            );
            return Err((self.make_error)(why));
        }
        let path = self.path(depth)?;
        if self.consume_word("pr") {
            return Ok(Condition::Present(path));
        }
        let Some((_, op)) = CompareOp::ALL
            .into_iter()
            .find(|(word, _)| self.consume_word(word))
        else {
            // A SCIM path with a condition in brackets, such as `emails[type eq "work"]`, needs no
            // comparison: it matches if such a value exists.
            return match path.condition {
                Some(_) => Ok(Condition::Present(path)),
                None => Err(self.unexpected("eq, ne, co, sw, ew, gt, ge, lt, le or pr")),
            };
        };
        let value = self.value()?;
        Ok(Condition::Compared { path, op, value })
    }

    fn path(&mut self, depth: usize) -> Result<AttributePath, ScimError> {
        self.skip_spaces();
        let name = self.take_while(|c| c.is_ascii_alphanumeric() || "$_-:./".contains(c));
        if name.is_empty() {
            return Err(self.unexpected("the name of an attribute"));
        }
        let mut path = AttributePath::plain(name);
        if self.rest().starts_with('[') {
            self.at += 1;
            path.condition = Some(Box::new(self.disjunction(depth + 1)?));
            if !self.consume_char(']') {
                return Err(self.unexpected("`]`, `and` or `or`"));
            }
            if self.rest().starts_with('.') {
                self.at += 1;
                let sub = self.take_while(|c| c.is_ascii_alphanumeric() || "$_-".contains(c));
                path.sub = Some(sub.to_owned());
            }
        }
        Ok(path)
    }

    /// Parses the JSON value of a comparison in a SCIM filter.
    fn value(&mut self) -> Result<Json, ScimError> {
        self.skip_spaces();
        // An unterminated string gives an empty text, which fails below as invalid JSON.
        let text = value_text(self.rest()).unwrap_or_default();
        // Entra ID capitalizes booleans in SCIM filters, as in `True`.
        let value = serde_json::from_str(text).or_else(|_| {
            let lower = text.to_ascii_lowercase();
            serde_json::from_str(&lower)
        });
        let value = value.map_err(|_| self.unexpected("a value such as \"ana\", true or 7"))?;
        self.at += text.len();
        Ok(value)
    }

    fn rest(&self) -> &'t str {
        &self.text[self.at..]
    }

    fn skip_spaces(&mut self) {
        self.take_while(|c| c == ' ');
    }

    fn take_while(&mut self, predicate: impl Fn(char) -> bool) -> &'t str {
        let rest = self.rest();
        let end = rest.find(|c| !predicate(c)).unwrap_or(rest.len());
        self.at += end;
        &rest[..end]
    }

    /// Consumes `word`, ignoring case, if it is the next word of the SCIM filter.
    fn consume_word(&mut self, word: &str) -> bool {
        self.skip_spaces();
        let rest = self.rest();
        let is_match = rest
            .get(..word.len())
            .is_some_and(|start| start.eq_ignore_ascii_case(word))
            && rest[word.len()..]
                .chars()
                .next()
                .is_none_or(|c| " ()]".contains(c));
        if is_match {
            self.at += word.len();
        }
        is_match
    }

    fn consume_char(&mut self, symbol: char) -> bool {
        self.skip_spaces();
        let is_match = self.rest().starts_with(symbol);
        if is_match {
            self.at += symbol.len_utf8();
        }
        is_match
    }

    fn expect_end(&mut self, expected: &str) -> Result<(), ScimError> {
        self.skip_spaces();
        match self.rest() {
            "" => Ok(()),
            _ => Err(self.unexpected(expected)),
        }
    }

    fn unexpected(&self, expected: &str) -> ScimError {
        let position = self.at + 1;
        (self.make_error)(format!(
            "at position {position}: expected {expected}; for example: {EXAMPLE}"
        ))
    }
}

/// Returns the JSON value at the start of `rest`: a string with its quotation marks, or else
/// everything up to a space, `)` or `]`. `None` for a string without its closing quotation mark.
fn value_text(rest: &str) -> Option<&str> {
    let Some(inside) = rest.strip_prefix('"') else {
        return rest.split([' ', ')', ']']).next();
    };
    let mut is_escaped = false;
    let inside_len = inside.find(|c| {
        let is_closing = c == '"' && !is_escaped;
        is_escaped = c == '\\' && !is_escaped;
        is_closing
    })?;
    // Include both quotation marks.
    Some(&rest[..inside_len + 2])
}

/// Returns the only condition, or else combines the conditions with `several`.
fn combine(mut all: Vec<Condition>, several: fn(Vec<Condition>) -> Condition) -> Condition {
    match all.len() {
        1 => all.remove(0),
        _ => several(all),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn equal(path: AttributePath, value: Json) -> Condition {
        Condition::Compared {
            path,
            op: CompareOp::Equal,
            value,
        }
    }

    #[test]
    fn filters_of_identity_providers_are_parsed() {
        let kind = equal(AttributePath::plain("type"), json!("work"));
        let email = AttributePath {
            condition: Some(Box::new(kind)),
            sub: Some("value".to_owned()),
            ..AttributePath::plain("emails")
        };
        for (text, expected) in [
            (
                r#"userName eq "a \"b\" (c)""#,
                equal(AttributePath::plain("userName"), json!("a \"b\" (c)")),
            ),
            (
                r#"emails[type eq "work"].value eq "ana@example.org""#,
                equal(email.clone(), json!("ana@example.org")),
            ),
            (
                r#"id eq "1" AND members Eq "2""#,
                Condition::And(vec![
                    equal(AttributePath::plain("id"), json!("1")),
                    equal(AttributePath::plain("members"), json!("2")),
                ]),
            ),
            (
                "not (title pr) or active eq False",
                Condition::Or(vec![
                    Condition::Not(Box::new(Condition::Present(AttributePath::plain("title")))),
                    equal(AttributePath::plain("active"), json!(false)),
                ]),
            ),
        ] {
            assert_eq!(filter(text).expect(text), expected, "{text}");
        }
        assert_eq!(
            path(r#"emails[type eq "work"].value"#).expect("a path"),
            email
        );
        let manager = path("urn:ietf:params:scim:schemas:extension:enterprise:2.0:User:manager");
        let manager = manager.expect("a path");
        assert_eq!((manager.attribute.as_str(), manager.sub), ("manager", None));
    }

    #[test]
    fn invalid_filter_is_refused_with_the_position() {
        let deep = format!("{}title pr{}", "(".repeat(20), ")".repeat(20));
        let many = vec!["title pr"; 33].join(" or ");
        for (text, part) in [
            ("", "position 1: expected the name"),
            ("userName", "position 9: expected eq"),
            ("userName eq ana", "position 13: expected a value"),
            ("userName eq \"ana", "position 13: expected a value"),
            ("(title pr", "position 10: expected `)`"),
            ("title pr title pr", "position 10: expected `and`"),
            ("emails[type eq 1", "position 17: expected `]`"),
            (deep.as_str(), "16 levels deep"),
            (many.as_str(), "32 conditions"),
        ] {
            let refusal = filter(text).expect_err(text);
            assert!(refusal.detail.contains(part), "{text}: {}", refusal.detail);
        }
    }
}
