//! The JSON form of the API's messages. The JSON API, the command line, configuration files and the
//! console's forms all follow it.

#![expect(
    missing_docs,
    reason = "for most parts of a shape, a comment would repeat the name"
)]

pub mod reader;
pub mod shape;
pub mod writer;

/// A JSON value that does not fit its field.
#[derive(Debug, thiserror::Error)]
#[error("{}: {why}", path.join("."))]
pub struct Invalid {
    /// Keys that lead to the value, the outermost first.
    pub path: Vec<String>,
    pub why: String,
}

impl Invalid {
    fn new(key: &str, why: &str) -> Self {
        Self {
            path: vec![key.to_owned()],
            why: why.to_owned(),
        }
    }

    /// A value has the wrong type. The callers up the stack add the [path](Self::within).
    fn expected(what: &str) -> Self {
        Self {
            path: Vec::new(),
            why: format!("expected {what}"),
        }
    }

    /// Puts a key in front of the path.
    pub fn within(mut self, key: &str) -> Self {
        self.path.insert(0, key.to_owned());
        self
    }
}
