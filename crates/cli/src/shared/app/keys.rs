//! Public keys with which a client proves its identity instead of a secret (`private_key_jwt`).

use std::{fs::File, path::Path};

use base64::{Engine as _, prelude::BASE64_STANDARD};
use data_encoding::HEXLOWER;
use quorid_directory::{AttributeSyntax, OauthSyntax};
use quorid_formats::text::read_text;
use sha2::{Digest as _, Sha256};

use crate::shared::errors::{CommandFailure, CommandResult, IntoCommandFailure as _};

const EXTRACT: &str = "openssl pkey -in private.pem -pubout -out public.pem";

/// Reads a PEM file with a public key, and returns the value of the attribute. Errors never quote the content.
pub(crate) fn read(path: &Path) -> CommandResult<String> {
    let name = path.display().to_string();
    if name.contains("-----BEGIN") {
        let why = "a client key is given as the name of its file, not as its text";
        return Err(CommandFailure::usage(why));
    }
    let doing = format!("cannot use the client key `{name}`");
    let text = File::open(path).and_then(read_text);
    let text = text.or_failure(CommandFailure::input, &doing)?;
    parse(&text).map_err(|failure| failure.after(&doing))
}

fn parse(text: &str) -> CommandResult<String> {
    if text.contains("PRIVATE KEY") {
        let why =
            "the file has a private key, which must stay with the client; give its public key";
        return Err(CommandFailure::input(why).hint(EXTRACT));
    }
    let key = AttributeSyntax::Oauth(OauthSyntax::PublicKey).parse(text);
    key.map(|key| key.to_string())
        .map_err(|why| CommandFailure::input(why.to_string()).hint(EXTRACT))
}

/// SHA-256 of a stored key, as `openssl pkey -pubin -in public.pem -outform der | sha256sum` prints it.
pub(crate) fn fingerprint(key: &str) -> String {
    let der = BASE64_STANDARD.decode(key).unwrap_or_default();
    HEXLOWER.encode(&Sha256::digest(der))
}
