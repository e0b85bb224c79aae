//! The documents and files in a request.

use std::{collections::HashMap, io, path::Path};

use futures_util::future::BoxFuture;
use quorid_api::proto::Bundle;
use quorid_formats::text::read_text;

use super::file::Document;
use crate::{Error, Files, Result};

const DOCUMENTS_MAX: usize = 256;
/// Maximum size of all documents together. The parsers limit their depth.
const DOCUMENT_BYTES_MAX: usize = 4 << 20;

/// The content of each file, by the path that documents use for it.
#[derive(Default)]
pub(super) struct Uploads(HashMap<String, Vec<u8>>);

/// The content of each document, with its name for messages.
pub(super) type Texts = Vec<(String, Vec<u8>)>;

/// Separates the documents, in the order of their names, from the files that they refer to.
pub(super) fn unpack(bundle: Bundle) -> Result<(Texts, Uploads)> {
    let mut files = bundle.binary_files;
    for (path, text) in bundle.files {
        if files.contains_key(&path) {
            let why = format!("`{path}` is in both `files` and `binary_files`");
            return Err(Error::invalid(why));
        }
        files.insert(path, text.into_bytes());
    }
    let documents = bundle.documents.into_iter();
    let mut texts: Texts = documents
        .map(|(name, text)| (format!("`{name}`"), text.into_bytes()))
        .collect();
    texts.sort();
    Ok((texts, Uploads(files)))
}

/// Parses the documents. This can be too slow for an async thread.
pub(super) fn parse(texts: Texts) -> Result<Vec<(String, Document)>> {
    if texts.is_empty() || texts.len() > DOCUMENTS_MAX {
        let why = format!("`documents` needs 1 to {DOCUMENTS_MAX} entries");
        return Err(Error::invalid(why));
    }
    if texts.iter().map(|(_, text)| text.len()).sum::<usize>() > DOCUMENT_BYTES_MAX {
        let why = format!(
            "the configuration is larger than {} MiB",
            DOCUMENT_BYTES_MAX >> 20
        );
        return Err(Error::invalid(why));
    }
    let mut documents = Vec::new();
    for (name, bytes) in texts {
        let text = read_text(bytes.as_slice())
            .map_err(|why| Error::input(format!("cannot read {name}: {why}")))?;
        let document = Document::parse(&text, &name)?;
        documents.push((name, document));
    }
    Ok(documents)
}

impl Uploads {
    fn get(&self, path: &Path) -> io::Result<&[u8]> {
        let content = path.to_str().and_then(|path| self.0.get(path));
        let why = "the request has no such file; send it in the `files` of a bundle";
        content
            .map(Vec::as_slice)
            .ok_or_else(|| io::Error::new(io::ErrorKind::NotFound, why))
    }
}

impl Files for Uploads {
    fn read(&self, path: &Path) -> io::Result<String> {
        read_text(self.get(path)?)
    }

    fn read_bytes(&self, path: &Path, _: usize) -> io::Result<Vec<u8>> {
        self.get(path).map(<[u8]>::to_vec)
    }

    fn fetch<'a>(&'a self, _: &'a str) -> BoxFuture<'a, Result<Vec<u8>>> {
        let why = "servers never fetch it; set `document_file`, and send a copy in a bundle";
        Box::pin(async move { Err(Error::input(why)) })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn huge_and_deeply_nested_documents_are_rejected() {
        let nested = "[".repeat(100_000);
        for text in [
            format!("[settings]\nhistory = {nested}"),
            format!("[settings]\n{}a = 1", "a.".repeat(100_000)),
            format!("{{\"settings\": {{\"history\": {nested}"),
            format!("managed_by = 'git'{}", " ".repeat(DOCUMENT_BYTES_MAX)),
        ] {
            assert!(parse(vec![(String::new(), text.into_bytes())]).is_err());
        }
    }

    #[test]
    fn a_file_on_the_server_is_never_read() {
        let path = Path::new(concat!(env!("CARGO_MANIFEST_DIR"), "/Cargo.toml"));
        let error = Uploads::default().read(path).unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::NotFound);
    }
}
