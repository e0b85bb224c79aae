//! Files that `quorid init` and `quorid join` write on a host, for a server or an admin.

pub(crate) mod admin;
mod configuration;
mod given_files;
pub(crate) mod keepalived;
mod listen;
mod start;
mod user;

use std::{
    fmt::Display,
    fs,
    io::{self, ErrorKind},
    net::{Ipv4Addr, TcpListener},
    os::unix::fs::{PermissionsExt as _, chown},
    path::{Path, PathBuf},
};

use clap::Args;
use quorid_net::{
    certs::{CertPaths, write_file},
    named_server::NamedServer,
};
use quorid_server::{config::FallbackConfigSection, first_server::is_in_use};

use self::{
    given_files::{FileCopy, GivenFiles},
    user::UnixUser,
};
pub(crate) use self::{listen::local_addresses, start::LaunchMethod};
use crate::shared::errors::{CommandFailure, CommandResult, IntoCommandFailure as _};

pub(crate) const SYSTEM_DIR: &str = "/etc/quorid";
const SYSTEM_DATA_DIR: &str = "/var/lib/quorid";
/// Paths outside the data directory that the systemd unit lets the server write to.
const SYSTEM_BACKUP_DIR: &str = "/var/backups/quorid";
const SYSTEM_AUDIT_LOG: &str = "/var/log/quorid/audit.log";
/// File in the server's configuration directory that exists while the server joins a cluster. It
/// contains the id of the invitation.
const JOINING: &str = "joining";

/// Headings in the help of `quorid init` and `quorid join`.
pub(crate) const DOMAIN_HEADING: &str = "Domain";
pub(crate) const EMAIL_HEADING: &str = "Email";

/// Options for the directories and ports of a new server.
#[derive(Args, Clone, Debug)]
pub(crate) struct ServerInstallOptions {
    /// Directory for the server's configuration and certificates
    #[arg(long, value_name = "DIR", default_value = SYSTEM_DIR)]
    dir: PathBuf,
    /// Directory for the server's data
    #[arg(long, value_name = "DIR", default_value = SYSTEM_DATA_DIR)]
    pub(crate) data_dir: PathBuf,
    /// Port for client connections [default: 7400; with --public-cert, the port in --url, or 443 if
    /// the URL has none]
    #[arg(long, value_name = "PORT")]
    pub(crate) client_port: Option<u16>,
    /// Port for connections from the other servers
    #[arg(long, value_name = "PORT", default_value_t = 7401)]
    peer_port: u16,
    /// Port that a reverse proxy connects to, if you use one [default: 7480, or the same as the
    /// other servers]
    #[arg(long, value_name = "PORT", value_parser = clap::value_parser!(u16).range(1..))]
    pub(crate) proxy_port: Option<u16>,
    /// Only write the server's files, without starting the server
    #[arg(long)]
    pub(crate) no_start: bool,
    /// Replace the configuration and certificates of a previous server on this host
    #[arg(long)]
    pub(crate) force: bool,
    #[command(flatten)]
    pub(crate) files: GivenFiles,
    /// Whether the server runs only during the command: as the same user, and with its log on
    /// stderr.
    #[arg(skip)]
    pub(crate) is_temporary: bool,
}

/// A server installed on this host: its files, and the system user that runs it.
pub(crate) struct LocalServerInstallation {
    options: ServerInstallOptions,
    name: String,
    /// User of the operating system that the server runs as. None for the user who runs this
    /// command.
    user: Option<UnixUser>,
    /// Whether an earlier, interrupted run of `quorid join` has started the server.
    is_running: bool,
    /// The files that the user gave as options, to be copied into the configuration directory.
    copies: Vec<FileCopy>,
}

impl LocalServerInstallation {
    /// Creates the directories of a new server. Fails if this host already has a server. An
    /// interrupted `quorid join` can be resumed with the same invitation. `invitation` is its ID.
    /// If given, it marks the installation as incomplete until [`finish`](Self::finish);
    /// `quorid init --unattended` passes an ID of its own for that purpose.
    pub(crate) fn begin(
        options: &ServerInstallOptions,
        name: &str,
        invitation: Option<&str>,
    ) -> CommandResult<Self> {
        let absolute = |path: &Path| {
            std::path::absolute(path).or_failure(CommandFailure::usage, path.display())
        };
        let options = ServerInstallOptions {
            dir: absolute(&options.dir)?,
            data_dir: absolute(&options.data_dir)?,
            ..options.clone()
        };
        let copies = options.files.read()?;
        let earlier_invitation = fs::read_to_string(options.dir.join(JOINING)).ok();
        let is_resuming = invitation.is_some() && earlier_invitation.as_deref() == invitation;
        if !is_resuming {
            options.check_no_other_server()?;
            // A configuration file passes that check only with `--force`.
            options.remove_old_server(name)?;
        }
        let is_running = is_resuming && is_in_use(&options.data_dir);
        if !options.no_start && !is_running {
            options.check_ports_free()?;
        }
        let user = if options.is_system_install() && rustix::process::geteuid().is_root() {
            user::find_or_create(&options.data_dir)?
        } else {
            None
        };
        let installation = Self {
            options,
            name: name.to_owned(),
            user,
            is_running,
            copies,
        };
        for dir in [&installation.options.dir, &installation.tls_dir()] {
            installation.make_dir(dir, 0o750)?;
            installation.assign_to_server_group(dir)?;
        }
        if let Some(invitation) = invitation {
            let marker = installation.options.dir.join(JOINING);
            write_file(&marker, invitation, 0o600, true)?;
        }
        Ok(installation)
    }

    /// Marks the server's installation as complete: the server is a member of the cluster, or the
    /// user will start it later.
    pub(crate) fn finish(&self) -> CommandResult {
        remove(&self.options.dir.join(JOINING))
    }

    /// A server installation for tests and fuzz targets, whose files are never written.
    #[cfg(any(test, feature = "fuzzing"))]
    pub(crate) fn for_fuzzing(name: &str) -> Self {
        Self {
            options: ServerInstallOptions {
                dir: SYSTEM_DIR.into(),
                data_dir: SYSTEM_DATA_DIR.into(),
                client_port: None,
                peer_port: 7401,
                proxy_port: None,
                no_start: true,
                force: false,
                files: GivenFiles::default(),
                is_temporary: false,
            },
            name: name.to_owned(),
            user: None,
            is_running: false,
            copies: Vec::new(),
        }
    }

    fn make_dir(&self, dir: &Path, mode: u32) -> CommandResult {
        let result = fs::create_dir_all(dir)
            .and_then(|()| fs::set_permissions(dir, fs::Permissions::from_mode(mode)));
        result.map_err(|error| {
            let why = format!("cannot create {}: {error}", dir.display());
            if error.kind() == ErrorKind::PermissionDenied {
                CommandFailure::usage(why)
                    .hint("run the same command as root, or use --dir and --data-dir with directories that you own")
            } else {
                CommandFailure::io(why)
            }
        })
    }

    /// Makes root the owner of a file and assigns it to the server's group, so the server can read
    /// it.
    fn assign_to_server_group(&self, path: &Path) -> CommandResult {
        let Some(user) = &self.user else {
            return Ok(());
        };
        chown(path, Some(0), Some(user.group)).or_failure(CommandFailure::io, path.display())
    }

    /// Lets only the owner and the server read a file.
    fn restrict_to_server(&self, path: &Path) -> CommandResult {
        let mode = if self.user.is_some() { 0o640 } else { 0o600 };
        fs::set_permissions(path, fs::Permissions::from_mode(mode))
            .or_failure(CommandFailure::io, path.display())?;
        self.assign_to_server_group(path)
    }

    fn tls_dir(&self) -> PathBuf {
        self.options.dir.join("tls")
    }

    pub(crate) fn data_dir(&self) -> &Path {
        &self.options.data_dir
    }

    /// Directory for backups. Without systemd, it is inside the data directory, because only that
    /// is known to be writable, as in a container.
    pub(crate) fn backup_dir(&self) -> PathBuf {
        if start::uses_systemd(self) {
            SYSTEM_BACKUP_DIR.into()
        } else {
            self.data_dir()
                .join(FallbackConfigSection::BACKUP_DIRECTORY)
        }
    }

    fn audit_log(&self) -> PathBuf {
        if start::uses_systemd(self) {
            SYSTEM_AUDIT_LOG.into()
        } else {
            self.data_dir().join(FallbackConfigSection::AUDIT_LOG)
        }
    }

    pub(crate) fn config(&self) -> PathBuf {
        self.options.config()
    }

    /// Whether an earlier, interrupted run of `quorid join` has started the server.
    pub(crate) fn is_running(&self) -> bool {
        self.is_running
    }

    /// Paths of the server's certificate and private key.
    pub(crate) fn certificate(&self) -> CertPaths {
        CertPaths::named(&self.tls_dir(), &self.name)
    }

    /// Returns the server's name and addresses, given the `host` at which others reach it.
    pub(crate) fn server(&self, host: &str) -> NamedServer {
        NamedServer {
            name: self.name.clone(),
            client_address: with_port(host, self.options.client_port()),
            peer_address: with_port(host, self.options.peer_port),
        }
    }

    /// Writes the server's certificates and then its configuration file, so that an existing
    /// configuration file implies the certificates. The private key must already be at its path in
    /// [`certificate`](Self::certificate). `authorities` has the CA certificates, as PEM.
    pub(crate) fn write(
        &self,
        certificate: &str,
        authorities: &str,
        config: &str,
    ) -> CommandResult {
        let differs = |on_disk: String| on_disk != config;
        if self.is_running && fs::read_to_string(self.config()).is_ok_and(differs) {
            let why = "a server from an earlier run is still running with another configuration";
            return Err(CommandFailure::usage(why).hint("stop it, and run the same command again"));
        }
        self.make_server_owned_dir(self.data_dir())?;
        if start::uses_systemd(self) {
            self.make_server_owned_dir(&self.backup_dir())?;
        }
        let files = self.certificate();
        self.restrict_to_server(&files.key)?;
        self.write_copies()?;
        write_file(&files.certificate, certificate, 0o644, true)?;
        write_file(&self.tls_dir().join("ca.crt"), authorities, 0o644, true)?;
        write_file(&self.config(), config, 0o640, true)?;
        self.assign_to_server_group(&self.config())
    }

    /// Creates a directory, and makes the server's user the owner of the directory and its content.
    fn make_server_owned_dir(&self, dir: &Path) -> CommandResult {
        self.make_dir(dir, 0o700)?;
        match &self.user {
            Some(user) => chown_recursive(dir, user).or_failure(CommandFailure::io, dir.display()),
            None => Ok(()),
        }
    }
}

impl ServerInstallOptions {
    /// Whether a server was installed here completely.
    pub(crate) fn is_installed(&self) -> bool {
        self.config().exists() && !self.dir.join(JOINING).exists()
    }

    /// Whether this is a permanent installation in the default directory.
    fn is_system_install(&self) -> bool {
        self.dir == Path::new(SYSTEM_DIR) && !self.is_temporary
    }

    fn config(&self) -> PathBuf {
        self.dir.join("quorid.toml")
    }

    fn client_port(&self) -> u16 {
        let has_public_cert = self.files.public_cert.is_some();
        self.client_port
            .unwrap_or(if has_public_cert { 443 } else { 7400 })
    }

    /// Fails if a configuration file exists and `--force` is not given, or if the data directory is
    /// not empty.
    pub(crate) fn check_no_other_server(&self) -> CommandResult {
        let config = self.config();
        if config.exists() && !self.force {
            let config = config.display();
            let why = format!("there is already a server on this host: {config}");
            let hint = "another --dir and --data-dir; or --force, if that server is gone for good";
            return Err(CommandFailure::usage(why).hint(hint));
        }
        // The folder in which a restore rebuilds the state does not count as content.
        let is_content = |entry: io::Result<fs::DirEntry>| match entry {
            Ok(entry) => entry.file_name() != quorid_server::restore::rebuild::FOLDER,
            Err(_) => true,
        };
        if fs::read_dir(&self.data_dir).is_ok_and(|mut entries| entries.any(is_content)) {
            let data_dir = self.data_dir.display();
            let why = format!("the data directory {data_dir} is not empty");
            let hint = "if the server that used it is gone for good, move its contents elsewhere; otherwise use \
                another --data-dir";
            return Err(CommandFailure::usage(why).hint(hint));
        }
        Ok(())
    }

    /// Removes the private key of an earlier server, which other users may know, and then the
    /// server's configuration.
    fn remove_old_server(&self, name: &str) -> CommandResult {
        let config = self.config();
        if !config.exists() {
            return Ok(());
        }
        remove(&CertPaths::named(&self.dir.join("tls"), name).key)?;
        remove(&config)
    }

    fn check_ports_free(&self) -> CommandResult {
        let ports = [
            (self.client_port(), "--client-port"),
            (self.peer_port, "--peer-port"),
        ];
        let proxy_port = self.proxy_port.map(|port| (port, "--proxy-port"));
        for (port, option) in ports.into_iter().chain(proxy_port) {
            TcpListener::bind((Ipv4Addr::UNSPECIFIED, port)).map_err(|error| {
                let why = format!("cannot listen on port {port} of this host: {error}");
                CommandFailure::usage(why).hint(format!(
                    "stop the process that is using the port, or choose another port: {option} PORT"
                ))
            })?;
        }
        Ok(())
    }
}

/// Joins a host and a port, with brackets around an IPv6 address.
pub(crate) fn with_port(host: &str, port: impl Display) -> String {
    if host.contains(':') {
        format!("[{host}]:{port}")
    } else {
        format!("{host}:{port}")
    }
}

fn remove(file: &Path) -> CommandResult {
    match fs::remove_file(file) {
        Err(error) if error.kind() != ErrorKind::NotFound => {
            let why = format!("cannot remove {}: {error}", file.display());
            Err(CommandFailure::io(why))
        }
        Ok(()) | Err(_) => Ok(()),
    }
}

fn chown_recursive(path: &Path, user: &UnixUser) -> io::Result<()> {
    chown(path, Some(user.id), Some(user.group))?;
    if path.is_dir() {
        for entry in fs::read_dir(path)? {
            chown_recursive(&entry?.path(), user)?;
        }
    }
    Ok(())
}
