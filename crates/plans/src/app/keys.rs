//! Public keys with which a client proves its identity instead of a secret (`private_key_jwt`).

use std::path::Path;

use base64::{Engine as _, prelude::BASE64_STANDARD};
use data_encoding::HEXLOWER;
use quorid_directory::{AttributeSyntax, OauthSyntax};
use sha2::{Digest as _, Sha256};

use crate::{Error, Files, Result};

const EXTRACT: &str = "openssl pkey -in private.pem -pubout -out public.pem";

/// Reads a PEM file with a public key, and returns the value of the attribute. Errors never quote the content.
pub fn read(path: &Path, files: &dyn Files) -> Result<String> {
    if path.to_string_lossy().contains("-----BEGIN") {
        let why = "a client key is given as the name of its file, not as its text";
        return Err(Error::invalid(why));
    }
    let text = files
        .read(path)
        .map_err(|why| Error::input(why.to_string()));
    let key = text.and_then(|text| parse(&text));
    key.map_err(|error| {
        error.after(&format!(
            "cannot use {}",
            files.describe("the client key", path)
        ))
    })
}

fn parse(text: &str) -> Result<String> {
    if text.contains("PRIVATE KEY") {
        let why =
            "the file has a private key, which must stay with the client; give its public key";
        return Err(Error::input(why).hint(EXTRACT));
    }
    let key = AttributeSyntax::Oauth(OauthSyntax::PublicKey).parse(text);
    key.map(|key| key.to_string())
        .map_err(|why| Error::input(why.to_string()).hint(EXTRACT))
}

/// SHA-256 of a stored key, as `openssl pkey -pubin -in public.pem -outform der | sha256sum` prints it.
pub fn fingerprint(key: &str) -> String {
    let der = BASE64_STANDARD.decode(key).unwrap_or_default();
    HEXLOWER.encode(&Sha256::digest(der))
}
