//! `quorid restore` of a backup or of an old data directory: makes the data directory of the first
//! server of a new cluster.

use std::path::{Path, PathBuf};

use clap::Args;
use quorid_net::named_server::NamedServer;
use quorid_node::secrets::ADVICE;
use quorid_runtime::seams::{Clock as _, SystemClock};
use quorid_server::{
    config::{ServeArgs, ServerSettings, ValidatedServerConfig},
    restore::{BackupRestoreSummary, NonCanonicalAccount, RestoreOptions, Revocations, restore},
};
use serde_json::json;

use crate::{
    commands::backup::{BackupDecryptionOptions, archive::ArchiveOptions},
    shared::{
        errors::{CommandFailure, CommandResult},
        record::time_of_ms,
        terminal::{CliOutputWriter, escape, escape_path},
    },
};

/// Credentials and access that become valid again if the changes that revoked them are lost.
pub(crate) const REVIVED: &str = "old passwords, API tokens, client secrets, MFA methods, recovery codes, disabled \
    and deleted accounts, group memberships, revoked certificates and replaced signing keys";
pub(crate) const DRILL: &str = "this is a drill: the restored server opens no outgoing connections \
    and makes no scheduled backups; it has the real signing keys, so protect it like production \
    and delete it afterwards";
/// The credentials that every restore revokes.
pub(crate) const LOGINS: &str =
    "sessions, access and refresh tokens, remembered devices and password reset links";

/// Options for the server whose data directory is made from a backup or an old data directory. This
/// needs no running cluster.
#[derive(Args, Debug, Default)]
#[command(next_help_heading = "Options for a backup")]
pub(crate) struct TargetOptions {
    /// Server configuration file from which to read the data directory, name and addresses
    #[arg(long, value_name = "FILE")]
    server_config: Option<PathBuf>,
    /// Data directory to create; the server must not be running
    #[arg(long, value_name = "DIR")]
    data_dir: Option<PathBuf>,
    /// Name of the restored server, as in its certificate
    #[arg(long, requires = "data_dir")]
    name: Option<String>,
    /// Address at which clients reach the restored server
    #[arg(long, value_name = "HOST:PORT", requires = "data_dir")]
    client_address: Option<String>,
    /// Address at which other servers reach the restored server
    #[arg(long, value_name = "HOST:PORT", requires = "data_dir")]
    peer_address: Option<String>,
    #[command(flatten)]
    source: SourceOptions,
}

/// Options that open a backup, and choose what is restored.
#[derive(Args, Debug, Default)]
pub(crate) struct SourceOptions {
    /// Restore a test copy, which opens no outgoing connections and shows a drill banner on every
    /// page
    #[arg(long)]
    drill: bool,
    #[command(flatten)]
    keys: BackupDecryptionOptions,
    #[command(flatten)]
    archive: ArchiveOptions,
}

impl TargetOptions {
    /// Whether the options ask for the restoration of a backup, and not of a deleted account or
    /// group.
    pub(crate) fn are_given(&self) -> bool {
        self.server_config.is_some()
            || self.data_dir.is_some()
            || self.source.drill
            || self.source.archive.are_given()
    }

    /// Returns the data directory to create, and the name and addresses of its server.
    fn server(&self) -> CommandResult<(PathBuf, NamedServer)> {
        if let Some(path) = &self.server_config {
            let args = ServeArgs {
                config: Some(path.clone()),
                settings: ServerSettings {
                    data_dir: self.data_dir.clone(),
                    ..ServerSettings::default()
                },
                ..ServeArgs::default()
            };
            let config = ValidatedServerConfig::load(&args)?;
            return Ok((config.data_dir, config.own));
        }
        let required = |value: &Option<_>, option: &str| {
            value.clone().ok_or_else(|| {
                CommandFailure::usage(format!("{option} is missing")).hint(
                    "--server-config FILE, which provides the data directory, name and addresses",
                )
            })
        };
        let server = NamedServer {
            name: required(&self.name, "--name")?,
            client_address: required(&self.client_address, "--client-address")?,
            peer_address: required(&self.peer_address, "--peer-address")?,
        };
        let directory = self.data_dir.clone().unwrap_or_default();
        Ok((directory, server))
    }
}

pub(crate) fn run(file: &str, options: &TargetOptions, out: CliOutputWriter) -> CommandResult {
    let (directory, server) = options.server()?;
    restore_as(file, &options.source, &directory, server, out)
}

/// Creates the data directory of `server`, and reports the result.
pub(crate) fn restore_as(
    file: &str,
    options: &SourceOptions,
    directory: &Path,
    server: NamedServer,
    out: CliOutputWriter,
) -> CommandResult {
    let keys = options.keys.keys()?;
    // If `file` is a bucket or a directory with backups, the state is first rebuilt from a backup
    // and the archived log entries. Otherwise `file` is restored as it is.
    let chosen = options.archive.choose(file.as_ref())?;
    let rebuilt = chosen
        .map(|chosen| chosen.rebuild(&keys, directory, out))
        .transpose()?;
    let now = SystemClock.now();
    let restore_options = RestoreOptions {
        now,
        is_drill: options.drill,
        revocations: Revocations::default(),
    };
    let restored = match &rebuilt {
        Some(rebuilt) => rebuilt.install(server, &restore_options),
        None => restore(file.as_ref(), &keys, directory, server, &restore_options),
    };
    let restored =
        restored.map_err(|error| CommandFailure::usage(error.to_string()).hints(error.hint()))?;
    if options.drill {
        out.note(DRILL);
    } else {
        advise(out);
    }
    if restored.lacks_secret {
        out.warn(&format!(
            "the backup does not contain the cluster secret, so users cannot log in to apps or use MFA; {ADVICE}"
        ));
    }
    let BackupRestoreSummary {
        content,
        identity,
        revision,
        replaced,
        noncanonical,
        lacks_secret,
        ..
    } = restored;
    for NonCanonicalAccount {
        id,
        login_name: username,
    } in noncanonical
    {
        out.warn(&format!(
            "account {id} cannot be found by its username, {username}, because usernames are now normalized \
             differently; to rename it: quorid user modify {id} NEW_USERNAME"
        ));
    }
    if out.is_json() {
        return out.json(&json!({
            "cluster_id": identity.cluster_id,
            "server_id": identity.server_id,
            "server": identity.name,
            "data_dir": directory,
            "backup_revision": content.revision,
            "revision": revision,
            "accounts": content.accounts,
            "groups": content.groups,
            "digest": content.digest,
            "replaced": replaced,
            "backup": rebuilt.as_ref().map_or(file, |rebuilt| &rebuilt.base.name),
            "restored_time": time_of_ms(content.time.0),
            "drill": options.drill,
            "lacks_cluster_secret": lacks_secret,
        }));
    }
    out.line(format!(
        "restored  revision {}, {} accounts, {} groups, digest {}\ncluster   {}: new, with one server, {}, \
         continuing at revision {revision}",
        content.revision,
        content.accounts,
        content.groups,
        content.digest,
        identity.cluster_id,
        escape(&identity.name),
    ))?;
    if let Some(replaced) = replaced {
        out.line(format!(
            "kept      {}: the previous files; remove them once the new cluster works",
            escape_path(&replaced),
        ))?;
    }
    out.line(format!(
        "ready     {}: start the server, and add others with `quorid cluster add`",
        escape_path(directory),
    ))
}

/// Reports what a restore revokes, and what becomes valid again.
pub(crate) fn advise(out: CliOutputWriter) {
    out.note(&format!("all {LOGINS} were revoked"));
    out.note(&format!(
        "anything else that was revoked or used up by a lost change is valid again: {REVIVED}; \
         repeat those changes from the audit log"
    ));
}
