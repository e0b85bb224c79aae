//! The login that `quorid login` stores for later commands.
//!
//! **Invariant:** its token is sent only to the addresses that are stored with it, and to the
//! cluster members that they name. No option, variable or configuration file changes them.

use std::{
    fs,
    io::{self, Write as _},
    os::unix::fs::MetadataExt as _,
    path::{Path, PathBuf},
    time::{SystemTime, UNIX_EPOCH},
};

use data_encoding::BASE64URL_NOPAD;
use quorid_api::{ClientTls, ClientTlsFiles, Password, Reason, TlsError, tls};
use quorid_oidc::OidcIssuerUrl;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use tempfile::NamedTempFile;

use crate::shared::{
    errors::{CommandFailure, CommandResult, IntoCommandFailure as _},
    files::read_file,
    record::time_of_seconds,
    settings::{ClientSettings, dir_of},
};

/// An admin access token, and the cluster that issued it. Has no `Debug`, because of the token.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Login {
    /// The cluster's public URL.
    pub(crate) url: String,
    pub(crate) token: String,
    /// Unix time at which the token expires.
    pub(crate) expires_at_s: u64,
    /// The M2M app of a workload's login. `None` for a user's login.
    pub(crate) app: Option<String>,
    /// File with CAs. At `url`, those of the system are trusted too.
    pub(crate) ca: Option<PathBuf>,
    /// Addresses for gRPC. If there are none, the public URL is used.
    pub(crate) servers: Vec<String>,
    pub(crate) any_server: bool,
}

impl Login {
    /// Returns the file of the login. Each configuration file has its own.
    pub(crate) fn path(settings: &ClientSettings) -> Option<PathBuf> {
        settings.config.as_deref().map(Self::path_for)
    }

    pub(crate) fn path_for(config: &Path) -> PathBuf {
        config.with_extension("login")
    }

    /// Reads this user's stored login, which may have expired.
    pub(crate) fn load(path: &Path) -> CommandResult<Option<Self>> {
        // In a shared directory, another user's file could direct commands to that user's server.
        let own_uid = rustix::process::geteuid().as_raw();
        if fs::symlink_metadata(path).is_ok_and(|file| file.uid() != own_uid) {
            return Ok(None);
        }
        let name = format!("the login in `{}`", path.display());
        let text = match read_file(path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            text => text.or_cannot_read(&name)?,
        };
        // The parser's error is omitted, because it could quote the token.
        serde_json::from_str(&text).map(Some).map_err(|_| {
            CommandFailure::input(format!("{name} is corrupt"))
                .hint("quorid login URL, or delete the file")
        })
    }

    /// Replaces the stored login. The file has mode 0600 from its creation on.
    pub(crate) fn store(&self, path: &Path) -> CommandResult {
        let write = || -> io::Result<()> {
            let dir = dir_of(path);
            fs::create_dir_all(dir)?;
            let mut file = NamedTempFile::new_in(dir)?;
            file.write_all(&serde_json::to_vec(self)?)?;
            file.persist(path)?;
            Ok(())
        };
        write().map_err(|error| {
            let why = format!("cannot store the login in `{}`: {error}", path.display());
            CommandFailure::write_failed(why, &error)
        })
    }

    pub(crate) fn issuer(&self) -> CommandResult<OidcIssuerUrl> {
        OidcIssuerUrl::parse(&self.url).or_failure(CommandFailure::input, "the stored login")
    }

    /// Returns the TLS configuration for gRPC. A public CA must not vouch for a client port.
    pub(crate) fn grpc_tls(&self) -> Result<ClientTls, TlsError> {
        match &self.ca {
            Some(ca) if !self.servers.is_empty() => tls::load(&ClientTlsFiles {
                ca: ca.clone(),
                cert: None,
                key: None,
            }),
            Some(_) | None => tls::system(self.ca.as_deref()),
        }
    }

    pub(crate) fn has_expired(&self) -> bool {
        self.expires_at_s <= now_s()
    }

    pub(crate) fn expire_time(&self) -> String {
        time_of_seconds(self.expires_at_s)
    }

    /// Returns `settings` with the servers and credentials of this login. Fails if it has expired.
    pub(crate) fn apply_to(&self, settings: &ClientSettings) -> CommandResult<ClientSettings> {
        if self.has_expired() {
            let why = format!("your login expired at {}", self.expire_time());
            return Err(CommandFailure::denied(Reason::LoginNeeded, why)
                .hint(format!("quorid login {}, or quorid logout", self.url)));
        }
        let mut settings = ClientSettings {
            servers: self.servers.clone(),
            // Only the cluster's CA verifies the addresses of the other servers.
            any_server: self.any_server || self.ca.is_none(),
            ca: settings.explicit_ca.clone().or_else(|| self.ca.clone()),
            cert: None,
            key: None,
            user: None,
            token: Some(Password::from(self.token.as_str())),
            ..settings.clone()
        };
        if self.servers.is_empty() {
            let issuer = self.issuer()?;
            settings.servers = vec![format!("{}:{}", issuer.host(), issuer.port())];
            settings.any_server = true;
        }
        Ok(settings)
    }
}

/// The current Unix time.
pub(crate) fn now_s() -> u64 {
    let now = SystemTime::now().duration_since(UNIX_EPOCH);
    now.unwrap_or_default().as_secs()
}

/// Reads a claim of an access token, without verifying the token.
pub(crate) fn claim(token: &str, name: &str) -> Option<String> {
    let payload = token.split('.').nth(1)?;
    let payload = BASE64URL_NOPAD.decode(payload.as_bytes()).ok()?;
    let claims: Value = serde_json::from_slice(&payload).ok()?;
    claims.get(name)?.as_str().map(str::to_owned)
}
