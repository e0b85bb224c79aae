//! Parser for search filters that users write, such as `department=Sales and not title=*`.

use super::{SearchFilter, WildcardTextPattern};
use crate::model::{
    Time,
    object::unix_ms,
    schema::{Schema, SchemaAttribute, UnknownAttributeError},
    syntax::ValueError,
    value::AttributeValue,
};

impl SearchFilter {
    /// Maximum length of a search filter's text, in bytes.
    pub const BYTES_MAX: usize = 4096;
    /// Maximum number of conditions in a search filter.
    pub const TERMS_MAX: usize = 32;
    /// Maximum nesting depth of parentheses and `not` in a search filter.
    pub const DEPTH_MAX: usize = 16;

    /// Parses a search filter such as `department=Sales and not (title=Head* or phone=*)`.
    ///
    /// `attribute=value` matches objects that have the value, `attribute=begin*` those with a value
    /// that begins with the text, and `attribute=*` those with any value. A value needs double
    /// quotes if it has spaces, parentheses or a literal `*`. Inside quotes, `\"` stands for `"`
    /// and `\\` for `\`. `not` binds more tightly than `and`, and `and` more tightly than `or`.
    /// `last_login>=2026-10-01` matches accounts that have logged in since that day.
    pub fn parse(schema: &Schema, text: &str) -> Result<Self, InvalidSearchFilter> {
        Self::parse_in_mode(schema, text, Mode::Search)
    }

    /// Like [`parse`](Self::parse), but keeps values and prefixes exactly as written.
    pub(super) fn parse_verbatim(schema: &Schema, text: &str) -> Result<Self, InvalidSearchFilter> {
        Self::parse_in_mode(schema, text, Mode::Verbatim)
    }

    fn parse_in_mode(schema: &Schema, text: &str, mode: Mode) -> Result<Self, InvalidSearchFilter> {
        if text.len() > Self::BYTES_MAX {
            return Err(InvalidSearchFilter::TooLong { bytes: text.len() });
        }
        let mut parser = Parser {
            schema,
            text,
            cursor: 0,
            condition_count: 0,
            mode,
        };
        let filter = parser.parse_or(0)?;
        match parser.peek() {
            None => Ok(filter),
            Some(_) => Err(parser.unexpected("`and`, `or` or the end")),
        }
    }
}

/// Error for a text that is not a valid search filter.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum InvalidSearchFilter {
    /// The text of the search filter is too long.
    #[error(
        "the filter is {bytes} bytes long; the maximum is {}",
        SearchFilter::BYTES_MAX
    )]
    TooLong {
        /// Length of the search filter's text in bytes.
        bytes: usize,
    },
    /// Parentheses or `not` are nested too deeply in the search filter.
    #[error(
        "the filter is nested more than {} deep at position {position}",
        SearchFilter::DEPTH_MAX
    )]
    TooDeep {
        /// Byte position in the search filter's text, counted from 1.
        position: usize,
    },
    /// The search filter has too many conditions.
    #[error(
        "the filter has more than {} conditions; split it into several searches",
        SearchFilter::TERMS_MAX
    )]
    TooMany,
    /// Syntax error in a search filter: the parser expected something else at this position.
    #[error(
        "at position {position} of the filter, expected {expected}; for example: department=\"Field Sales\" and not \
         title=*"
    )]
    Syntax {
        /// Byte position in the search filter's text, counted from 1.
        position: usize,
        /// Description of the text that the filter parser expected.
        expected: &'static str,
    },
    /// The search filter names an attribute that the schema does not have.
    #[error(transparent)]
    Attribute(#[from] UnknownAttributeError),
    /// The search filter compares an attribute with a text that is not a valid value of it.
    #[error("{}: {why}", attribute.replace('_', " "))]
    Value {
        /// Name of the attribute with the invalid value.
        attribute: String,
        /// Reason why the value is not valid for the attribute.
        why: ValueError,
    },
}

struct Parser<'t> {
    schema: &'t Schema,
    text: &'t str,
    /// Byte offset of the parser in the filter text.
    cursor: usize,
    condition_count: usize,
    mode: Mode,
}

/// How the parser treats values.
#[derive(Clone, Copy)]
enum Mode {
    /// Values and prefixes are normalized.
    Search,
    /// For the rules of groups, which are stored and must always mean the same. Values and
    /// prefixes stay as written, because normalizing depends on Unicode tables, which may differ
    /// between servers.
    Verbatim,
}

/// The right side of a filter condition `attribute=value`.
enum Operand {
    /// `*`
    Any,
    /// `begin*`, without the `*`.
    Prefix(String),
    /// A word, or a quoted string without its quotes and escapes.
    Equal(String),
}

impl<'t> Parser<'t> {
    fn parse_or(&mut self, depth: usize) -> Result<SearchFilter, InvalidSearchFilter> {
        let mut filters = vec![self.parse_and(depth)?];
        while self.consume_keyword("or") {
            filters.push(self.parse_and(depth)?);
        }
        Ok(combine(filters, SearchFilter::Or))
    }

    fn parse_and(&mut self, depth: usize) -> Result<SearchFilter, InvalidSearchFilter> {
        let mut filters = vec![self.parse_unary(depth)?];
        while self.consume_keyword("and") {
            filters.push(self.parse_unary(depth)?);
        }
        Ok(combine(filters, SearchFilter::And))
    }

    fn parse_unary(&mut self, depth: usize) -> Result<SearchFilter, InvalidSearchFilter> {
        if depth > SearchFilter::DEPTH_MAX {
            let position = self.cursor + 1;
            return Err(InvalidSearchFilter::TooDeep { position });
        }
        if self.consume_keyword("not") {
            return Ok(SearchFilter::Not(Box::new(self.parse_unary(depth + 1)?)));
        }
        if self.peek() != Some('(') {
            return self.condition();
        }
        self.cursor += 1;
        let filter = self.parse_or(depth + 1)?;
        if self.peek() != Some(')') {
            return Err(self.unexpected("`)`, `and` or `or`"));
        }
        self.cursor += 1;
        Ok(filter)
    }

    fn condition(&mut self) -> Result<SearchFilter, InvalidSearchFilter> {
        self.condition_count += 1;
        if self.condition_count > SearchFilter::TERMS_MAX {
            return Err(InvalidSearchFilter::TooMany);
        }
        let name = self.attribute_name()?;
        if name == "last_login" && self.peek() == Some('>') {
            return self.logged_in_since();
        }
        if self.peek() != Some('=') {
            return Err(self.unexpected("`=` and a value"));
        }
        self.cursor += 1;
        let attribute = self.schema.by_name_or_alias(name)?;
        let number = attribute.number;
        Ok(match (self.operand()?, self.mode) {
            (Operand::Any, _) => SearchFilter::Present { attribute: number },
            (Operand::Prefix(prefix), Mode::Search) => SearchFilter::Like {
                attribute: number,
                like: WildcardTextPattern::new(&prefix, &[], ""),
            },
            // `new` would convert the prefix to lower case.
            (Operand::Prefix(prefix), Mode::Verbatim) => SearchFilter::Like {
                attribute: number,
                like: WildcardTextPattern {
                    prefix,
                    ..WildcardTextPattern::any()
                },
            },
            (Operand::Equal(text), Mode::Search) => {
                SearchFilter::equal(number, parse_value(attribute, &text)?)
            }
            (Operand::Equal(text), Mode::Verbatim) => {
                SearchFilter::equal(number, AttributeValue::Text(text))
            }
        })
    }

    fn attribute_name(&mut self) -> Result<&'t str, InvalidSearchFilter> {
        self.skip_whitespace();
        let rest = self.rest();
        let length = rest
            .find(|c: char| !c.is_alphanumeric() && !"_-".contains(c))
            .unwrap_or(rest.len());
        if length == 0 {
            return Err(self.unexpected("an attribute name"));
        }
        self.cursor += length;
        Ok(&rest[..length])
    }

    /// Parses the rest of a condition after `last_login`, such as `>=2026-10-01`.
    fn logged_in_since(&mut self) -> Result<SearchFilter, InvalidSearchFilter> {
        const DAY_BYTES: usize = "2026-10-01".len();
        let invalid = || self.unexpected("`>=` and a date such as 2026-10-01");
        let after_operator = self.rest().strip_prefix(">=").ok_or_else(invalid)?;
        let operand = after_operator.trim_start();
        let (day, rest) = operand.split_at_checked(DAY_BYTES).ok_or_else(invalid)?;
        let midnight_ms = unix_ms(&format!("{day}T00:00:00Z")).ok_or_else(invalid)?;
        self.cursor = self.text.len() - rest.len();
        Ok(SearchFilter::LoggedInSince(Time(midnight_ms)))
    }

    fn operand(&mut self) -> Result<Operand, InvalidSearchFilter> {
        if self.peek() == Some('"') {
            return self.quoted().map(Operand::Equal);
        }
        let rest = self.rest();
        let is_delimiter = |c: char| c.is_whitespace() || "()\"".contains(c);
        let word = &rest[..rest.find(is_delimiter).unwrap_or(rest.len())];
        if word.is_empty() {
            return Err(self.unexpected("a value, `*` or a quoted string"));
        }
        let operand = match word.split_once('*') {
            None => Operand::Equal(word.to_owned()),
            Some(("", "")) => Operand::Any,
            Some((prefix, "")) => Operand::Prefix(prefix.to_owned()),
            Some(_) => {
                return Err(self.unexpected("a quoted value, or a value with `*` only at the end"));
            }
        };
        self.cursor += word.len();
        Ok(operand)
    }

    /// Parses a quoted string. The cursor must be at the opening quote.
    fn quoted(&mut self) -> Result<String, InvalidSearchFilter> {
        let mut text = String::new();
        let mut characters = self.rest().char_indices().skip(1);
        while let Some((offset, c)) = characters.next() {
            match c {
                '"' => {
                    self.cursor += offset + 1;
                    return Ok(text);
                }
                '\\' => match characters.next() {
                    Some((_, c @ ('"' | '\\'))) => text.push(c),
                    _ => {
                        self.cursor += offset;
                        return Err(self.unexpected("`\\\"` or `\\\\`"));
                    }
                },
                c => text.push(c),
            }
        }
        self.cursor = self.text.len();
        Err(self.unexpected("`\"`"))
    }

    /// Consumes this keyword if the filter text continues with it, in upper or lower case. Returns
    /// whether it did.
    fn consume_keyword(&mut self, keyword: &str) -> bool {
        self.skip_whitespace();
        let Some((word, after)) = self.rest().split_at_checked(keyword.len()) else {
            return false;
        };
        let ends_word = |c: char| c.is_whitespace() || c == '(';
        let is_whole_word = after.is_empty() || after.starts_with(ends_word);
        let is_keyword = is_whole_word && word.eq_ignore_ascii_case(keyword);
        if is_keyword {
            self.cursor += keyword.len();
        }
        is_keyword
    }

    /// Skips white space in the filter text and returns the next character without consuming it.
    fn peek(&mut self) -> Option<char> {
        self.skip_whitespace();
        self.rest().chars().next()
    }

    fn skip_whitespace(&mut self) {
        let rest = self.rest();
        self.cursor += rest.len() - rest.trim_start().len();
    }

    fn rest(&self) -> &'t str {
        &self.text[self.cursor..]
    }

    fn unexpected(&self, expected: &'static str) -> InvalidSearchFilter {
        let position = self.cursor + 1;
        InvalidSearchFilter::Syntax { position, expected }
    }
}

/// Joins the filters with `many`, which is `And` or `Or`. A single filter is returned as it is.
fn combine(
    mut filters: Vec<SearchFilter>,
    many: fn(Vec<SearchFilter>) -> SearchFilter,
) -> SearchFilter {
    match filters.len() {
        1 => filters.swap_remove(0),
        _ => many(filters),
    }
}

fn parse_value(
    attribute: &SchemaAttribute,
    text: &str,
) -> Result<AttributeValue, InvalidSearchFilter> {
    attribute
        .syntax
        .parse(text)
        .map_err(|why| InvalidSearchFilter::Value {
            attribute: attribute.name.to_string(),
            why,
        })
}
