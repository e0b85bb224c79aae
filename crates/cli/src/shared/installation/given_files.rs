//! Files that the user gives to a new server: a public certificate, and the password for an SMTP
//! server.
//!
//! They are copied, because the server's user and its systemd unit can rarely read the originals.

use std::{fs, path::PathBuf};

use clap::Args;
use quorid_net::{certs::write_file, tls::PublicCertPaths};

use super::{DOMAIN_HEADING, EMAIL_HEADING, LocalServerInstallation};
use crate::shared::errors::{CommandFailure, CommandResult, IntoCommandFailure as _};

/// Paths of the copies, relative to the configuration file.
pub(super) const PUBLIC_CERT: &str = "tls/fullchain.pem";
pub(super) const PUBLIC_KEY: &str = "tls/privkey.pem";
pub(super) const EMAIL_PASSWORD: &str = "mail.password";

#[derive(Args, Clone, Debug, Default)]
pub(crate) struct GivenFiles {
    /// Publicly trusted certificate for the domain, including intermediate certificates (PEM); the
    /// file is copied
    #[arg(long, value_name = "FILE", requires = "public_key", help_heading = DOMAIN_HEADING)]
    pub(crate) public_cert: Option<PathBuf>,
    /// Private key for --public-cert (PEM); the file is copied
    #[arg(long, value_name = "FILE", requires = "public_cert", help_heading = DOMAIN_HEADING)]
    public_key: Option<PathBuf>,
    /// File containing the SMTP password, or the client secret if the cluster uses XOAUTH2; the
    /// file is copied
    #[arg(long, value_name = "FILE", help_heading = EMAIL_HEADING)]
    pub(crate) mail_password_file: Option<PathBuf>,
}

/// Content of a given file, with the path of its copy.
pub(super) struct FileCopy {
    path: &'static str,
    content: String,
}

impl GivenFiles {
    /// Checks that a given certificate belongs to its key, and is for `host` if that is known.
    pub(crate) fn check_certificate(&self, host: Option<&str>) -> CommandResult {
        let Some((cert, key)) = self.public_cert.clone().zip(self.public_key.clone()) else {
            return Ok(());
        };
        let checked = PublicCertPaths { cert, key }.check(host);
        checked.map_err(|error| CommandFailure::usage(error.to_string()))
    }

    /// Reads each file once, because it may be a pipe.
    pub(super) fn read(&self) -> CommandResult<Vec<FileCopy>> {
        let mut copies = Vec::new();
        for (path, given) in [
            (PUBLIC_CERT, &self.public_cert),
            (PUBLIC_KEY, &self.public_key),
            (EMAIL_PASSWORD, &self.mail_password_file),
        ] {
            let Some(given) = given else { continue };
            let content = fs::read_to_string(given).or_cannot_read(given.display())?;
            copies.push(FileCopy { path, content });
        }
        Ok(copies)
    }
}

impl LocalServerInstallation {
    /// Returns the password for the SMTP server instead of copying its file. It is empty if none
    /// was given.
    pub(crate) fn take_email_password(&mut self) -> String {
        let is_password = |copy: &mut FileCopy| copy.path == EMAIL_PASSWORD;
        let copy = self.copies.extract_if(.., is_password).next();
        let text = copy.map(|copy| copy.content).unwrap_or_default();
        text.trim_start_matches('\u{feff}').trim_end().to_owned()
    }

    pub(super) fn write_copies(&self) -> CommandResult {
        for FileCopy { path, content } in &self.copies {
            let path = self.options.dir.join(path);
            write_file(&path, content, 0o600, true)?;
            self.restrict_to_server(&path)?;
        }
        Ok(())
    }
}
