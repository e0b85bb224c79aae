//! Public keys with which a client authenticates instead of using a secret (`private_key_jwt`).

use std::path::Path;

use base64::{Engine as _, prelude::BASE64_STANDARD};
use data_encoding::HEXLOWER;
use quorid_directory::{AttributeSyntax, OauthSyntax};
use quorid_oidc::provider::KeySet;
use sha2::{Digest as _, Sha256};

use crate::{Error, Files, Result};

const EXTRACT_HINT: &str = "openssl pkey -in private.pem -pubout -out public.pem";

/// Reads a PEM file or a JSON Web Key Set, and returns the values of the attribute. Errors never
/// quote the content.
pub fn read(path: &Path, files: &dyn Files) -> Result<Vec<String>> {
    if path.to_string_lossy().contains("-----BEGIN") {
        let why = "specify a client key by its file name, not its contents";
        return Err(Error::invalid(why));
    }
    let text = files
        .read(path)
        .map_err(|why| Error::input(why.to_string()));
    let key = text.and_then(|text| parse(&text));
    let name = files.describe("the client key", path);
    key.map_err(|error| error.context(&format!("cannot use {name}")))
}

fn parse(text: &str) -> Result<Vec<String>> {
    if text.trim_start().starts_with('{') {
        return parse_key_set(text);
    }
    if text.contains("PRIVATE KEY") {
        let why = "the file contains a private key, which must stay with the client; provide its public key";
        return Err(Error::input(why).hint(EXTRACT_HINT));
    }
    let key = normalize(text).map_err(|error| error.hint(EXTRACT_HINT))?;
    Ok(vec![key])
}

/// The form in which a public key is stored.
fn normalize(text: &str) -> Result<String> {
    let key = AttributeSyntax::Oauth(OauthSyntax::PublicKey).parse(text);
    let key = key.map_err(|why| Error::input(why.to_string()))?;
    Ok(key.to_string())
}

/// Converts a JSON Web Key Set to values of the attribute.
pub(super) fn parse_key_set(json: &str) -> Result<Vec<String>> {
    let keys = KeySet::parse(json.as_bytes())
        .map_err(|why| Error::input(why.to_string()))?
        .to_spki();
    if keys.is_empty() {
        return Err(Error::input("the key set has no key for RS256 or ES256"));
    }
    keys.iter().map(|key| normalize(key)).collect()
}

/// SHA-256 of a stored key, as `openssl pkey -pubin -in public.pem -outform der | sha256sum` prints
/// it.
pub fn fingerprint(key: &str) -> String {
    let der = BASE64_STANDARD.decode(key).unwrap_or_default();
    HEXLOWER.encode(&Sha256::digest(der))
}
