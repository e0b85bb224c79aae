//! Adds the secrets and the logos from the files that a document names.

use std::path::{Path, PathBuf};

use quorid_api::Password;
use quorid_directory::SsoConfiguration;

use super::file::Document;
use crate::{Error, Files, Result, model::entry::Entry, trim_secret};

/// A larger file is probably not the intended one. The limits of the servers are lower.
const SECRET_BYTES_MAX: usize = 64 * 1024;

pub(super) fn load(document: &mut Document, files: &dyn Files) -> Result {
    let token = |file: &Option<PathBuf>, place: &str| -> Result<_> {
        let secret = read_secret(file.as_deref(), place, files)?;
        Ok(secret.map(|secret| Password::from(secret.reveal().trim())))
    };
    for Entry { place, value } in &mut document.app {
        value.secret = token(&value.secret_file, place)?;
    }
    for Entry { place, value } in &mut document.provider {
        value.secret = token(&value.secret_file, place)?;
    }
    for Entry { place, value } in &mut document.receiver {
        value.secret = token(&value.secret_file, place)?;
        value.header = token(&value.header_file, place)?;
    }
    for Entry { place, value } in &mut document.source {
        // Unlike a token, a bind password may start or end with a space.
        value.secret = read_secret(value.secret_file.as_deref(), place, files)?;
    }
    if let Some(Entry { place, value }) = &mut document.mail {
        value.secret = token(&value.secret_file, place)?;
    }
    if let Some(Entry { place, value }) = &mut document.backups {
        value.secret = token(&value.secret_file, place)?;
    }
    if let Some(Entry { place, value }) = &mut document.sso {
        value.image = read_logo(value.logo.as_deref(), place, files)?;
        value.dark_image = read_logo(value.dark_logo.as_deref(), place, files)?;
    }
    Ok(())
}

fn read_secret(file: Option<&Path>, place: &str, files: &dyn Files) -> Result<Option<Password>> {
    let Some(file) = file else { return Ok(None) };
    let text = files
        .read(file)
        .map_err(|why| unreadable(file, place, why))?;
    check_size(text.len(), SECRET_BYTES_MAX, file, place)?;
    match trim_secret(&text) {
        "" => Err(unreadable(file, place, "it is empty")),
        secret => Ok(Some(Password::from(secret))),
    }
}

fn read_logo(file: Option<&Path>, place: &str, files: &dyn Files) -> Result<Option<Vec<u8>>> {
    let Some(file) = file else { return Ok(None) };
    // An empty image removes the logo.
    if file.as_os_str().is_empty() {
        return Ok(Some(Vec::new()));
    }
    let bytes_max = SsoConfiguration::LOGO_BYTES_MAX;
    let image = files
        .read_bytes(file, bytes_max)
        .map_err(|why| unreadable(file, place, why))?;
    check_size(image.len(), bytes_max, file, place)?;
    Ok(Some(image))
}

fn check_size(bytes: usize, bytes_max: usize, file: &Path, place: &str) -> Result {
    if bytes > bytes_max {
        return Err(unreadable(
            file,
            place,
            format!("it is larger than {bytes_max} bytes"),
        ));
    }
    Ok(())
}

fn unreadable(file: &Path, place: &str, why: impl std::fmt::Display) -> Error {
    Error::input(format!("{place}: cannot read `{}`: {why}", file.display()))
}
