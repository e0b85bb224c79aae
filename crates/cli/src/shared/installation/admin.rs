//! An admin's credentials on this host: certificates, and `client.toml`, which points to them.

use std::{env, fs, io, path::PathBuf};

use clap::Args;
use quorid_api::{Client, ClientConfig, ClientTlsFiles, tls};
use quorid_net::certs::{CertPaths, write_file};

use crate::shared::{
    errors::{CommandFailure, CommandResult, IntoCommandFailure as _},
    login::Login,
    settings,
};

#[derive(Args, Clone, Debug)]
pub(crate) struct ClientDirOption {
    /// Directory for the admin's certificates and client.toml [default: ~/.config/quorid]
    #[arg(long, value_name = "DIR")]
    client_dir: Option<PathBuf>,
}

/// Directory with an admin's certificates and `client.toml`.
#[derive(Debug)]
pub(crate) struct AdminCredentialsFolder {
    pub(crate) dir: PathBuf,
    /// Whether existing files may be overwritten.
    pub(crate) replaces: bool,
}

impl ClientDirOption {
    /// Returns the directory for an admin's files. Fails if it already has the configuration of a
    /// client.
    pub(crate) fn begin(&self) -> CommandResult<AdminCredentialsFolder> {
        self.begin_or_replace(false)
    }

    /// Like [`begin`](Self::begin), but allows an existing configuration if `replaces` is set.
    pub(crate) fn begin_or_replace(&self, replaces: bool) -> CommandResult<AdminCredentialsFolder> {
        let default_dir = || settings::default_config_dir(&|name| env::var_os(name));
        let Some(dir) = self.client_dir.clone().or_else(default_dir) else {
            return Err(
                CommandFailure::usage("there is no home directory").hint("--client-dir DIR")
            );
        };
        let config = dir.join("client.toml");
        if config.exists() && !replaces {
            let why = format!(
                "a client configuration for a cluster already exists: {}",
                config.display()
            );
            return Err(CommandFailure::usage(why).hint(
                "--client-dir DIR with another directory, then pass --config DIR/client.toml \
                    to later commands",
            ));
        }
        Ok(AdminCredentialsFolder { dir, replaces })
    }
}

impl AdminCredentialsFolder {
    /// Paths of the admin's certificate and private key.
    pub(crate) fn certificate(&self, name: &str) -> CertPaths {
        CertPaths::named(&self.dir, name)
    }

    /// Creates a client that authenticates with the certificate of the admin `name`.
    pub(crate) fn client(&self, name: &str, servers: &[String]) -> CommandResult<Client> {
        let files = self.certificate(name);
        let tls = tls::load(&ClientTlsFiles {
            ca: CertPaths::authority(&self.dir).certificate,
            cert: Some(files.certificate),
            key: Some(files.key),
        })?;
        Ok(Client::new(ClientConfig::new(servers).with_tls(tls))?)
    }

    /// Writes `client.toml`, the configuration file that every client command reads. Paths in it
    /// are relative to its directory.
    pub(crate) fn write_config(&self, name: &str, servers: &[String]) -> CommandResult {
        let quoted = |text: &String| toml::Value::from(text.as_str()).to_string();
        let servers: Vec<_> = servers.iter().map(quoted).collect();
        let text = format!(
            "servers = [{}]\nca = \"ca.crt\"\ncert = \"{name}.crt\"\nkey = \"{name}.key\"\n",
            servers.join(", ")
        );
        let path = self.dir.join("client.toml");
        write_file(&path, &text, 0o600, self.replaces)?;
        // A stored login would override the new file, and send commands to another cluster.
        let login = Login::path_for(&path);
        match fs::remove_file(&login) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            result => result.or_failure(
                CommandFailure::io,
                format!("cannot delete {}", login.display()),
            ),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_new_configuration_deletes_the_login_that_would_override_it() {
        let dir = tempfile::tempdir().expect("a directory");
        let login = dir.path().join("client.login");
        fs::write(&login, "{}").expect("a file");
        let folder = AdminCredentialsFolder {
            dir: dir.path().to_owned(),
            replaces: false,
        };
        assert!(folder.write_config("ana", &["new:7400".to_owned()]).is_ok());
        assert!(!login.exists());
    }
}
