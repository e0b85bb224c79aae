//! `quorid backup`: writes the whole directory to one file, verifies such files, and manages the
//! scheduled backups.

pub(crate) mod archive;
mod list;
pub(crate) mod scheduled;

use std::{
    fs::File,
    io,
    path::{Path, PathBuf},
    process::ExitCode,
};

use clap::{Args, Subcommand};
use indicatif::{HumanBytes, ProgressBar};
use quorid_api::{Read, proto::backup_part::Part};
use quorid_server::backup::{
    BackupDecryptionKeys, BackupFileError, BackupPublicKey, BackupWriter, VerifiedBackupSummary,
    check,
};
use serde_json::{Value, json};
use tokio::task::spawn_blocking;

use crate::shared::{
    consistency::ConsistencyOptions,
    context::Context,
    destination::{CliOutputDestination, not_written},
    errors::{Cause, CommandFailure, CommandResult, IntoCommandFailure as _},
    options::ConnectionOptions,
    password,
    record::time_of_ms,
    run::{ClientArgs, OfflineCommandArgs, client, offline},
    terminal::{CliOutputWriter, escape, escape_path},
};

pub(crate) const EXAMPLES: &str = "\
Examples:
  quorid backup show                                  the state of the scheduled backups
  quorid backup now
  quorid backup monday.backup                         encrypted to the cluster's backup key
  quorid backup monday.backup --recipient age1...     to another key: see `age-keygen`
  quorid backup - | ssh archive 'cat > monday.backup'
  quorid backup verify monday.backup
  quorid init --from-backup monday.backup --identity key.txt

A backup contains IDs, password hashes, groups and history, but no server private keys. Only an encrypted backup
contains the cluster secret, which decrypts the single sign-on keys. The cluster keeps serving requests during a
backup. The backup is taken from a follower whenever one is available.";

const VERIFY_EXAMPLES: &str = "\
Examples:
  quorid backup verify monday.backup
  quorid backup verify monday.backup --identity key.txt
  quorid backup verify - < monday.backup

Reads the whole backup and changes nothing. The printed digest matches the one that `quorid check` or a server reports
at the same revision.";

#[derive(Args, Debug)]
#[command(args_conflicts_with_subcommands = true, subcommand_negates_reqs = true)]
pub(crate) struct BackupCliCommand {
    #[command(subcommand)]
    pub(crate) task: Option<BackupSubcommand>,
    #[command(flatten)]
    pub(crate) args: CreateBackupArgs,
    #[command(flatten)]
    pub(crate) options: ConnectionOptions,
}

impl BackupCliCommand {
    pub(crate) fn run(self, outer: ConnectionOptions) -> ExitCode {
        let args = self.args;
        let options = self.options;
        match self.task {
            Some(task) => task.run(outer),
            None => client(outer, ClientArgs { args, options }, run),
        }
    }
}

impl BackupSubcommand {
    pub(crate) fn run(self, outer: ConnectionOptions) -> ExitCode {
        match self {
            Self::Scheduled(command) => command.run(outer),
            Self::List(command) => list::run(outer, *command),
            Self::Verify(command) => offline(&outer, command, verify),
        }
    }
}

#[derive(Debug, Subcommand)]
pub(crate) enum BackupSubcommand {
    #[command(flatten)]
    Scheduled(scheduled::BackupsCommand),
    /// Lists scheduled backups and the periods that can be restored
    #[command(after_help = list::EXAMPLES)]
    List(Box<ClientArgs<list::ListArgs>>),
    /// Checks whether a backup file is complete and intact
    #[command(after_help = VERIFY_EXAMPLES)]
    Verify(OfflineCommandArgs<BackupVerifyArgs>),
}

#[derive(Args, Debug)]
pub(crate) struct CreateBackupArgs {
    /// Backup file to write, or `-` for standard output. The name must contain `.` or `/`. The file
    /// appears only once the backup is complete and verified
    #[arg(value_name = "FILE", required = true)]
    file: Option<PathBuf>,
    // Accept extra arguments, or clap would report the word after a mistyped subcommand as the
    // error.
    #[arg(hide = true)]
    surplus: Vec<String>,
    /// Encrypt the backup to this age public key; can be repeated [default: the cluster's backup
    /// key]
    #[arg(long = "recipient", value_name = "AGE1...")]
    recipients: Vec<BackupPublicKey>,
    /// Write the backup, including all password hashes, without encryption. It cannot restore
    /// signing keys or authenticator apps
    #[arg(long, conflicts_with = "recipients")]
    unencrypted: bool,
    /// Omit the cluster secret from an encrypted backup. Without this option, the backup fails if
    /// no server has the secret
    #[arg(long)]
    without_secret: bool,
    /// Replace the backup file if it exists
    #[arg(long)]
    replace: bool,
    #[command(flatten)]
    read: ConsistencyOptions,
}

#[derive(Args, Debug)]
pub(crate) struct BackupVerifyArgs {
    /// Backup file to verify; `-` for standard input
    #[arg(value_name = "FILE")]
    file: PathBuf,
    #[command(flatten)]
    keys: BackupDecryptionOptions,
}

/// Options with the private keys that decrypt a backup.
#[derive(Args, Debug, Default)]
pub(crate) struct BackupDecryptionOptions {
    /// File with the backup key, which is an age private key; can be repeated
    #[arg(long = "identity", value_name = "FILE")]
    pub(crate) identities: Vec<PathBuf>,
}

impl BackupDecryptionOptions {
    /// Returns the given keys, or else asks for one at a terminal. `None` if that is impossible.
    pub(crate) fn keys_or_ask(&self) -> Result<Option<BackupDecryptionKeys>, CommandFailure> {
        let mut keys = self.keys()?;
        if self.identities.is_empty() {
            if !password::can_ask() {
                return Ok(None);
            }
            ask_key(&mut keys)?;
        }
        Ok(Some(keys))
    }

    pub(crate) fn keys(&self) -> Result<BackupDecryptionKeys, CommandFailure> {
        let mut keys = BackupDecryptionKeys::default();
        for path in &self.identities {
            let added = keys.add_file(path);
            added.or_cannot_read(format!("keys from `{}`", path.display()))?;
        }
        Ok(keys)
    }
}

/// Asks for a backup key at the terminal, and adds it.
pub(crate) fn ask_key(keys: &mut BackupDecryptionKeys) -> CommandResult {
    let key = password::ask("Backup key: ", "--identity FILE")?;
    keys.add_text(key.reveal()).map_err(|_| {
        CommandFailure::input("not a backup key: backup keys begin with AGE-SECRET-KEY-")
    })
}

pub(crate) async fn run(args: CreateBackupArgs, context: &Context) -> CommandResult {
    // `None` stands for standard output.
    let path = args.file.filter(|path| path != Path::new("-"));
    if let Some(path) = &path {
        reject_bare_word(path)?;
    }
    if let Some(word) = args.surplus.first() {
        let why = format!("unexpected argument `{}`", escape(word));
        return Err(CommandFailure::usage(why).hint("quorid backup --help"));
    }
    let read = args.read.read(context)?;
    // The public keys to encrypt to. There are none exactly with `--unencrypted`.
    let recipients = if args.recipients.is_empty() && !args.unencrypted {
        cluster_recipients(read, context).await?
    } else {
        args.recipients
    };
    let write_failure = |error| not_written(path.as_deref(), error);
    let destination = CliOutputDestination::open(path.as_deref(), args.replace).await?;
    let wants_secret = !args.unencrypted && !args.without_secret;
    let mut backup = if wants_secret {
        context.client.backup_with_secret(read).await?
    } else {
        context.client.backup(read).await?
    };
    let (mut writer, verification_keys) =
        BackupWriter::new(destination, &recipients).map_err(write_failure)?;

    // Copy the backup to the destination. Only its tail proves that it is complete.
    let progress = ProgressBar::new_spinner();
    let mut rows = 0;
    let mut is_complete = false;
    while let Some(part) = backup.next().await? {
        writer.write(&part).map_err(write_failure)?;
        match part.part {
            Some(Part::Rows(batch)) => rows += batch.keys.len(),
            Some(Part::Tail(_)) => is_complete = true,
            Some(Part::Head(_)) | None => {}
        }
        progress.set_message(format!("{rows} rows"));
        progress.tick();
    }
    if !is_complete {
        let server = backup.server();
        let message = format!("server {server} stopped sending the backup before it was complete");
        return Err(CommandFailure::unavailable(Cause::Unavailable, message).hint("again"));
    }
    let mut destination = writer.finish().map_err(write_failure)?;

    // Read a regular file back and verify it, before `destination.finish()` gives it its final
    // name. Standard output and special files cannot be read back.
    let verified = match &mut destination {
        CliOutputDestination::Stdout(_) | CliOutputDestination::Special(..) => None,
        CliOutputDestination::File(file) => {
            progress.set_message("verifying the backup");
            let written = file.read_back().map_err(write_failure)?;
            let bytes = written.metadata().map_err(write_failure)?.len();
            Some((verify_written(written, verification_keys).await?, bytes))
        }
    };
    destination.finish()?;
    progress.finish_and_clear();

    // Only a verified file gets a report.
    let (Some(path), Some((summary, bytes))) = (&path, verified) else {
        return Ok(());
    };
    let out = context.out;
    if out.is_json() {
        let mut json = to_json(&summary);
        json["file"] = json!(path);
        json["file_bytes"] = json!(bytes);
        return out.json(&json);
    }
    let key_lines: String = recipients
        .iter()
        .map(|recipient| format!("\nkey       {recipient}"))
        .collect();
    out.line(format!(
        "{}{key_lines}\n{} written to {} and verified",
        to_text(&summary),
        HumanBytes(bytes),
        escape_path(path)
    ))
}

/// Verifies a backup that was just written. That blocks, so it runs in a separate thread and Ctrl-C
/// still ends the command.
async fn verify_written(
    written: impl io::Read + Send + 'static,
    keys: BackupDecryptionKeys,
) -> CommandResult<VerifiedBackupSummary> {
    let joined = spawn_blocking(move || check(written, &keys)).await;
    let checked = joined.or_failure(CommandFailure::fault, "checking the backup")?;
    checked.or_failure(CommandFailure::io, "the written backup is damaged")
}

/// Rejects a file name that is more likely a mistyped or misplaced subcommand.
fn reject_bare_word(file: &Path) -> CommandResult {
    let word = file.to_string_lossy();
    if word.contains(['.', '/']) {
        return Ok(());
    }
    // After an option, clap takes a subcommand for the file's name.
    let failure = if BackupSubcommand::has_subcommand(&word) {
        let why = format!("`{word}` is a subcommand, so its options come after it");
        CommandFailure::usage(why).hint(format!("quorid backup {word} [OPTIONS]"))
    } else {
        CommandFailure::usage(format!("`{}` is not a subcommand", escape(&word)))
            .hint("quorid backup --help")
    };
    Err(failure.hint(format!(
        "quorid backup ./{}, to write a backup to a file of that name",
        escape(&word)
    )))
}

/// Returns the public keys of the scheduled backups. Fails if there are none.
async fn cluster_recipients(read: Read, context: &Context) -> CommandResult<Vec<BackupPublicKey>> {
    let recipients = context.client.backup_recipients(read).await?;
    if recipients.is_empty() {
        return Err(CommandFailure::usage(
            "the cluster has no backup key, and a backup contains all password hashes",
        )
        .hint("quorid backup set --new-key")
        .hint("--recipient AGE1..., or --unencrypted"));
    }
    let keys = recipients.iter().map(|key| key.parse());
    keys.collect::<Result<_, _>>()
        .or_failure(CommandFailure::fault, "reading the cluster's backup key")
}

pub(crate) fn verify(args: &BackupVerifyArgs, out: CliOutputWriter) -> CommandResult {
    let keys = args.keys.keys()?;
    let path = args.file.display();
    let summary = if args.file == Path::new("-") {
        check(io::stdin().lock(), &keys)
    } else {
        let opened = File::open(&args.file).map_err(BackupFileError::Io);
        opened.and_then(|file| check(file, &keys))
    };
    let summary = summary
        .map_err(|error| CommandFailure::input(format!("`{path}`: {error}")).hints(error.hint()))?;
    let intact_part = if summary.lacks_secret {
        "the rest"
    } else {
        "all"
    };
    let text = format!("{}\n{intact_part} is intact", to_text(&summary));
    out.result(&to_json(&summary), text)
}

fn to_text(backup: &VerifiedBackupSummary) -> String {
    let head = &backup.head;
    let secret_line = if backup.lacks_secret {
        "\nMISSING   the cluster secret: this backup cannot restore signing keys or authenticator apps on its own"
    } else {
        ""
    };
    let email_line = if backup.issuer.is_some() && !backup.has_mail {
        "\nemail     not included: backups contain only email settings that were saved with \
         `quorid email set`"
    } else {
        ""
    };
    format!(
        "backup    of cluster {} by {}, {}\nstate     revision {}, {} accounts, {} groups, digest {}{email_line}{secret_line}",
        escape(&head.cluster_id),
        escape(&head.server),
        time_of_ms(head.time_ms),
        head.revision,
        head.accounts,
        head.groups,
        backup.digest
    )
}

fn to_json(backup: &VerifiedBackupSummary) -> Value {
    let head = &backup.head;
    json!({
        "cluster_id": head.cluster_id,
        "server": head.server,
        "time": time_of_ms(head.time_ms),
        "revision": head.revision,
        "level": head.level,
        "accounts": head.accounts,
        "groups": head.groups,
        "rows": backup.totals.rows,
        "bytes": backup.bytes,
        "digest": backup.digest,
        "has_cluster_secret": backup.cluster_secret().is_some(),
        "lacks_cluster_secret": backup.lacks_secret,
        "issuer": backup.issuer,
        "has_email": backup.has_mail,
    })
}
