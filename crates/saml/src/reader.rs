//! Reads foreign XML within limits.

use roxmltree::{Document, Node, ParsingOptions};

/// Reason why a request or an app's metadata is refused.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// The parameter is no Base64, or cannot be inflated.
    #[error("it is not XML in Base64, deflated or not")]
    Encoding,
    /// The XML exceeds this number of bytes, or has too many parts.
    #[error("it has more than {} KiB, or too many elements or attributes", .0 / 1024)]
    TooLarge(usize),
    /// The XML is not well-formed, or has a DTD.
    #[error("it is not acceptable XML: {0}")]
    Xml(String),
    /// The XML is not the expected message.
    #[error("{0}")]
    Content(&'static str),
}

/// Parses XML without a DTD. `parts_max` limits nodes and attributes, and so the parser's recursion and time.
pub(crate) fn parse(text: &str, bytes_max: usize, parts_max: u16) -> Result<Document<'_>, Error> {
    let attributes = text.bytes().filter(|it| *it == b'=');
    if text.len() > bytes_max || attributes.count() > usize::from(parts_max) {
        return Err(Error::TooLarge(bytes_max));
    }
    let options = ParsingOptions {
        allow_dtd: false,
        nodes_limit: parts_max.into(),
        ..ParsingOptions::default()
    };
    let parsed =
        Document::parse_with_options(text.trim_start_matches('\u{feff}').trim_start(), options);
    if matches!(parsed, Err(roxmltree::Error::NodesLimitReached)) {
        return Err(Error::TooLarge(bytes_max));
    }
    parsed.map_err(|error| Error::Xml(error.to_string()))
}

pub(crate) fn children<'a, 'i>(
    parent: Node<'a, 'i>,
    name: (&'static str, &'static str),
) -> impl Iterator<Item = Node<'a, 'i>> {
    parent.children().filter(move |it| it.has_tag_name(name))
}

/// All text of an element. A comment within it does not end it.
pub(crate) fn text(element: Node<'_, '_>) -> String {
    let parts = element
        .children()
        .filter(Node::is_text)
        .filter_map(|it| it.text());
    parts.collect::<String>().trim().to_owned()
}

pub(crate) fn flag(element: Node<'_, '_>, attribute: &str) -> bool {
    matches!(
        element.attribute(attribute).map(str::trim),
        Some("true" | "1")
    )
}
