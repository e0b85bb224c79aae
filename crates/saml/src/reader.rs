//! Parses untrusted XML within limits.

use roxmltree::{Document, Node, ParsingOptions};

/// Reason why a request or an app's metadata is rejected.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// The parameter is not Base64, or cannot be inflated.
    #[error("it is not Base64-encoded XML (plain or deflated)")]
    Encoding,
    /// The XML exceeds a limit, which has this number and unit.
    #[error("it has more than {0} {1}")]
    TooLarge(usize, &'static str),
    /// The XML is not well-formed, or has a DTD.
    #[error("it is not acceptable XML: {0}")]
    Xml(String),
    /// The XML is not the expected message.
    #[error("{0}")]
    Content(&'static str),
}

/// Maximum number of nested elements. The parser recurses.
const DEPTH_MAX: usize = 32;
/// Maximum number of attributes of one element. The parser compares each with all others.
const ATTRIBUTES_MAX: usize = 128;

/// Parses XML without a DTD. Its size bounds the number of nodes.
pub(crate) fn parse(text: &str, kib_max: usize) -> Result<Document<'_>, Error> {
    if text.len() > kib_max * 1024 {
        return Err(Error::TooLarge(kib_max, "KiB"));
    }
    check_shape(text)?;
    let options = ParsingOptions {
        allow_dtd: false,
        ..ParsingOptions::default()
    };
    Document::parse_with_options(text.trim_start_matches('\u{feff}').trim_start(), options)
        .map_err(|error| Error::Xml(error.to_string()))
}

/// Enforces `DEPTH_MAX` and `ATTRIBUTES_MAX` with a cheap scan, before the parser sees the text.
///
/// The scan may miscount after a malformed tag. That is harmless, because the parser never gets
/// past such a tag.
fn check_shape(mut text: &str) -> Result<(), Error> {
    // How comments, CDATA sections and processing instructions begin (after `<`) and end. A `<`
    // inside them starts no tag.
    const SKIPPED: [(&str, &str); 3] = [("!--", "-->"), ("![CDATA[", "]]>"), ("?", "?>")];
    let mut depth = 0_usize;
    while let Some((_, tag)) = text.split_once('<') {
        let skipped = SKIPPED.iter().find(|(start, _)| tag.starts_with(start));
        if let Some((start, end)) = skipped {
            text = tag[start.len()..].split_once(end).unwrap_or_default().1;
            continue;
        }
        let (attributes, length) = scan_tag(tag);
        if attributes > ATTRIBUTES_MAX {
            return Err(Error::TooLarge(ATTRIBUTES_MAX, "attributes in one element"));
        }
        if tag.starts_with('/') {
            depth = depth.saturating_sub(1);
        } else if !tag[..length].ends_with('/') {
            depth += 1;
        }
        if depth > DEPTH_MAX {
            return Err(Error::TooLarge(DEPTH_MAX, "levels of elements"));
        }
        text = &tag[length..];
    }
    Ok(())
}

/// Returns the number of a tag's attributes, counted by their quoted values, and the tag's length
/// up to the `>`. `tag` is the text after the `<`.
fn scan_tag(tag: &str) -> (usize, usize) {
    let mut attributes = 0;
    let mut quote = None;
    for (at, byte) in tag.bytes().enumerate() {
        match (quote, byte) {
            (Some(open), _) if open == byte => quote = None,
            (None, b'"' | b'\'') => {
                quote = Some(byte);
                attributes += 1;
            }
            (None, b'>') => return (attributes, at),
            _ => {}
        }
    }
    (attributes, tag.len())
}

/// Returns the child elements with this `name`, which is a namespace URI and a local name.
pub(crate) fn children<'a, 'i>(
    parent: Node<'a, 'i>,
    name: (&'static str, &'static str),
) -> impl Iterator<Item = Node<'a, 'i>> {
    parent
        .children()
        .filter(move |child| child.has_tag_name(name))
}

/// Returns the trimmed text of an element. The parts around an XML comment are joined, so that an
/// inserted comment cannot truncate a value.
pub(crate) fn text(element: Node<'_, '_>) -> String {
    let parts = element
        .children()
        .filter(Node::is_text)
        .filter_map(|child| child.text());
    parts.collect::<String>().trim().to_owned()
}

/// Reads a boolean XML attribute. A missing attribute is false.
pub(crate) fn flag(element: Node<'_, '_>, attribute: &str) -> bool {
    matches!(
        element.attribute(attribute).map(str::trim),
        Some("true" | "1")
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nothing_hides_the_depth_of_a_document() {
        for level in [
            "<a>",
            r#"<a b="/>">"#,
            "<a b='\"/>'>",
            "<a><!--</a>-->",
            "<a><!--></a>-->",
            "<a><![CDATA[</a>]]>",
            "<a><?b </a>?>",
        ] {
            let nested = |depth| format!("{}{}", level.repeat(depth), "</a>".repeat(depth));
            assert!(parse(&nested(DEPTH_MAX), 32).is_ok(), "{level}");
            let error = parse(&nested(DEPTH_MAX + 1), 32).unwrap_err().to_string();
            assert_eq!(error, "it has more than 32 levels of elements", "{level}");
        }
    }

    #[test]
    fn only_the_size_limits_the_number_of_elements() {
        let flat = |count| format!("<a>{}</a>", "<b c='d'/>\n".repeat(count));
        assert!(parse(&flat(2_900), 32).is_ok());
        assert_eq!(
            parse(&flat(3_000), 32).unwrap_err(),
            Error::TooLarge(32, "KiB")
        );
    }
}
