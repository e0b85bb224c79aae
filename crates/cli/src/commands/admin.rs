//! `quorid admin`: invites admins, and restores admin access with the backup key.

use std::{fs, path::PathBuf, process::ExitCode};

use clap::{Args, Subcommand};
use quorid_net::certs::{self, CertPaths, LEAF_DAYS, NewCertificateSubject, write_file};
use quorid_server::{
    certificate_files::read_ca_key,
    config::{ServeArgs, ValidatedServerConfig},
    first_server::known_members,
};
use serde_json::json;

use crate::{
    commands::{backup::BackupDecryptionOptions, cert::ca_key, cluster::invite},
    shared::{
        errors::{CommandFailure, CommandResult, IntoCommandFailure as _},
        installation::{SYSTEM_DIR, admin::ClientDirOption},
        options::ConnectionOptions,
        run::{ClientArgs, OfflineCommandArgs, client, offline},
        terminal::{CliOutputWriter, escape_path},
    },
};

/// File in the admin's directory to which `init --unattended` writes the backup key.
pub(crate) const BACKUP_KEY_FILE: &str = "backup-key.txt";

const RECOVER_EXAMPLES: &str = "\
Examples:
  quorid admin recover                       as root on any server; asks for the backup key
  quorid admin recover --identity key.txt --save-ca-key

Decrypts the cluster's copy of the CA key, and signs a new admin certificate with it. The command works without a
quorum, even while the server is stopped.";

const TAKE_EXAMPLES: &str = "\
Examples:
  quorid admin take-backup-key               then save the key in a password manager";

#[derive(Debug, Subcommand)]
pub(crate) enum AdminCommand {
    /// Invites an admin, and prints the `join` command
    #[command(after_help = invite::ADMIN_EXAMPLES)]
    Invite(ClientArgs<invite::InviteAdminArgs>),
    /// Creates an admin certificate on a server, using the backup key
    #[command(after_help = RECOVER_EXAMPLES)]
    Recover(OfflineCommandArgs<RecoverArgs>),
    /// Prints and deletes the backup key saved by `init --unattended`
    #[command(after_help = TAKE_EXAMPLES)]
    TakeBackupKey(OfflineCommandArgs<ClientDirOption>),
}

#[derive(Args, Debug)]
pub(crate) struct RecoverArgs {
    /// Name of the admin, which appears in logs [default: admin@SERVER]
    name: Option<String>,
    #[command(flatten)]
    keys: BackupDecryptionOptions,
    /// Directory with the server's configuration
    #[arg(long, value_name = "DIR", default_value = SYSTEM_DIR)]
    dir: PathBuf,
    #[command(flatten)]
    admin: ClientDirOption,
    /// Also write ca.key, for `quorid cert`
    #[arg(long)]
    save_ca_key: bool,
    /// Replace a client.toml that belongs to another cluster
    #[arg(long)]
    force: bool,
}

impl AdminCommand {
    pub(crate) fn run(self, outer: ConnectionOptions) -> ExitCode {
        match self {
            Self::Invite(command) => client(outer, command, invite::admin),
            Self::Recover(command) => offline(&outer, command, recover),
            Self::TakeBackupKey(command) => offline(&outer, command, take_backup_key),
        }
    }
}

fn recover(args: &RecoverArgs, out: CliOutputWriter) -> CommandResult {
    let config = ValidatedServerConfig::load(&ServeArgs {
        config: Some(args.dir.join("quorid.toml")),
        ..ServeArgs::default()
    });
    let config = config.map_err(|error| {
        CommandFailure::from(error).hint("run this as root on a server, or pass --dir")
    })?;
    let name = args
        .name
        .clone()
        .unwrap_or_else(|| format!("admin@{}", config.own.name));
    certs::check_applicant(&NewCertificateSubject::Admin(&name))?;
    let encrypted_ca_keys = read_ca_key(&config.data_dir);
    let encrypted_ca_keys =
        encrypted_ca_keys.or_failure(CommandFailure::io, "cannot read the encrypted CA key")?;
    if encrypted_ca_keys.is_empty() {
        return Err(
            CommandFailure::usage("this server has no encrypted copy of the CA key").hint(
                "run this on another server, or run `quorid cert manage` on the host that \
                    has ca.key",
            ),
        );
    }
    let ca = ca_key::recover(
        encrypted_ca_keys.iter().map(Vec::as_slice),
        &args.keys,
        &config.tls.ca,
    )?;

    // Write the admin's credentials. Existing ones of the same cluster are replaced.
    let folder = args.admin.begin_or_replace(true)?;
    let files = CertPaths::authority(&folder.dir);
    let existing_cas = quorid_api::pem::authorities(&files.certificate);
    let is_for_other_cluster = existing_cas.is_ok_and(|cas| !cas.contains(ca.certificate()));
    if is_for_other_cluster && !args.force {
        let why = format!("{} belongs to another cluster", folder.dir.display());
        return Err(CommandFailure::usage(why).hint("another --client-dir, or --force"));
    }
    // Even `--force` never replaces a CA key, because the file may be its only copy.
    if args.save_ca_key && files.key.exists() && !ca_key::file_contains_key(&files.key, &ca) {
        let why = format!(
            "{} exists, and is not the CA key of this cluster",
            files.key.display()
        );
        return Err(CommandFailure::usage(why).hint("another --client-dir, or move that file"));
    }
    let roots = fs::read_to_string(&config.tls.ca)
        .or_failure(CommandFailure::io, config.tls.ca.display())?;
    write_file(&files.certificate, &roots, 0o644, true)?;
    ca.issue_admin(&name, &folder.certificate(&name), LEAF_DAYS)?;
    if args.save_ca_key && !files.key.exists() {
        ca.save_key(&folder.dir)?;
    }
    // List this server first in the client configuration.
    let mut servers = known_members(&config.data_dir);
    servers.retain(|address| *address != config.own.client_address);
    servers.insert(0, config.own.client_address);
    folder.write_config(&name, &servers)?;

    let path = folder.dir.join("client.toml");
    let text = format!(
        "saved the credentials of {name} to {}; try: quorid doctor",
        escape_path(&path)
    );
    out.result(&json!({ "admin": name, "config": path }), text)
}

fn take_backup_key(admin: &ClientDirOption, out: CliOutputWriter) -> CommandResult {
    let path = admin.begin_or_replace(true)?.dir.join(BACKUP_KEY_FILE);
    let key = fs::read_to_string(&path).map(zeroize::Zeroizing::new);
    let key = key.or_cannot_read(path.display())?;
    out.result(&json!({ "backup_key": key.trim() }), key.trim())?;
    // Delete the file only after the key has really been printed.
    out.flush()?;
    fs::remove_file(&path).or_failure(CommandFailure::io, path.display())
}
