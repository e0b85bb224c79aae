//! Access to the files and documents that a spec names.

use std::{
    io,
    path::{Path, PathBuf},
};

use futures_util::future::BoxFuture;
use quorid_directory::PresentedToken;

use crate::{Error, Result};

/// Provides the files that a spec refers to: from disk and network in the CLI, and from the form in
/// the console.
pub trait Files: Sync {
    /// Returns the text of a file.
    fn read(&self, path: &Path) -> io::Result<String>;

    /// Returns the content of a binary file. May stop one byte past `bytes_max`.
    fn read_bytes(&self, path: &Path, _bytes_max: usize) -> io::Result<Vec<u8>> {
        self.read(path).map(String::into_bytes)
    }

    /// Names a file in a message. `what` is its use, such as `the metadata`.
    fn describe(&self, what: &str, path: &Path) -> String {
        format!("{what} `{}`", path.display())
    }

    /// Fetches a document by its URL. Servers never do.
    fn fetch<'a>(&'a self, _url: &'a str) -> BoxFuture<'a, Result<Vec<u8>>> {
        Box::pin(async {
            Err(Error::invalid(
                "documents can only be fetched from the command line",
            ))
        })
    }
}

/// Texts that a form or a request has in place of files. The name of each is its position.
#[derive(Default)]
pub struct Pasted(Vec<String>);

impl Pasted {
    /// Adds a text, and returns its name for a spec.
    pub fn add(&mut self, text: &str) -> PathBuf {
        self.0.push(text.to_owned());
        (self.0.len() - 1).to_string().into()
    }
}

impl Files for Pasted {
    fn read(&self, path: &Path) -> io::Result<String> {
        let position = path.to_str().and_then(|name| name.parse::<usize>().ok());
        let text = position.and_then(|position| self.0.get(position));
        text.cloned().ok_or(io::ErrorKind::NotFound.into())
    }

    fn describe(&self, what: &str, _: &Path) -> String {
        what.to_owned()
    }
}

/// A source without files, for specs that name none.
pub(crate) struct NoFiles;

impl Files for NoFiles {
    fn read(&self, _: &Path) -> io::Result<String> {
        Err(io::ErrorKind::NotFound.into())
    }
}

/// Removes the byte order mark and line endings that editors and shells add. Whitespace is trimmed
/// only from tokens, because it can be part of a password.
#[must_use]
pub fn trim_secret(text: &str) -> &str {
    let text = text
        .trim_start_matches('\u{feff}')
        .trim_end_matches(['\r', '\n']);
    match PresentedToken::parse(text.trim()) {
        Some(_) => text.trim(),
        None => text,
    }
}
