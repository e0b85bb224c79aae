//! `quorid backup show`, `set` and `now`: the state and the settings of scheduled backups.
//!
//! A *place* is a location that backups are written to: a server's backup directory, or the bucket.
//! A *recipient* is the public half of a backup key. The cluster also stores its CA key encrypted
//! (*sealed*) to the recipients, so changing the backup key means encrypting the CA key again.

use std::{process::ExitCode, time::Duration};

use clap::{Args, Subcommand};
use indicatif::HumanBytes;
use quorid_admin::json::{self, Json};
use quorid_api::proto::{
    BackupPlace, BackupStatus, ChangeCertificatesRequest, GetBackupsRequest, SealedCaKey,
    StartBackupRequest, UpdateBackupsRequest,
};
use quorid_directory::Time;
use quorid_formats::backup_key::BackupPublicKey;
use quorid_frontend::backups::{LACKS_SECRET, archive_problem, recoverable_time_ms};
use quorid_lab::table::TextTable;
use tokio::time::{Instant, sleep};

use crate::{
    commands::cert::ca_key::{self, CaKeyOptions},
    shared::{
        context::Context,
        errors::{Cause, CommandFailure, CommandResult, rejects_setting},
        flags::Flags,
        options::ConnectionOptions,
        record::{now_ms, optional_time},
        run::{ClientArgs, NoArgs, client},
        terminal::escape,
    },
};

/// Advice for a key that is shown once.
pub(crate) const KEY_ADVICE: &str = "save this key now, somewhere other than this host: no server has a copy, \
     and backups cannot be decrypted without it";
/// Interval at which `now` polls for the result. The servers cache their reports for this long.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// Time after which `now` stops waiting.
const WAIT_MAX: Duration = Duration::from_secs(60 * 60);

const SHOW_EXAMPLES: &str = "\
Examples:
  quorid backup show
  quorid backup show --output json | jq .gap         null if a backup would survive the loss of a host";

const SET_EXAMPLES: &str = "\
Examples:
  quorid backup set --bucket https://s3.example.org/backups/quorid --access-key ID --secret-file secret.txt
  quorid backup set --bucket https://backups.s3.eu-west-1.amazonaws.com/quorid --region eu-west-1 --role instance
  quorid backup set --every-minutes 360 --keep 28
  quorid backup set --new-key               replaces the key, and shows the new one once
  quorid backup set --bucket ''             stops sending backups to the bucket

The settings apply to all servers at once. Bucket settings are saved only if the bucket passes a test. A [backup]
table in a server's configuration file takes precedence for that server's backup directory. Requires single sign-on.";

const NOW_EXAMPLES: &str = "\
Examples:
  quorid backup now                         before an upgrade

The exit code is 1 if the backup fails in any location.";

#[derive(Debug, Subcommand)]
pub(crate) enum BackupsCommand {
    /// Shows each location's last backup and latest recovery point
    #[command(after_help = SHOW_EXAMPLES)]
    Show(ClientArgs<NoArgs>),
    /// Sets the backup schedule, encryption key or S3 bucket
    #[command(after_help = SET_EXAMPLES)]
    Set(Box<ClientArgs<SetArgs>>),
    /// Creates a backup in each location, and waits until it is done
    #[command(after_help = NOW_EXAMPLES)]
    Now(ClientArgs<NoArgs>),
}

#[derive(Args, Debug)]
pub(crate) struct SetArgs {
    #[command(flatten)]
    flags: Flags<UpdateBackupsRequest>,
    /// Encrypt to this age public key instead of the current keys; can be repeated
    #[arg(long = "recipient", value_name = "AGE1...")]
    recipients: Vec<BackupPublicKey>,
    /// Encrypt to a new key instead of the current keys; the new key is shown only once
    #[arg(long)]
    new_key: bool,
    /// Remove the current keys. Backups then use the key from `quorid init` if a server has one,
    /// and are otherwise not encrypted
    #[arg(long, conflicts_with_all = ["recipients", "new_key"])]
    no_recipients: bool,
    #[command(flatten)]
    ca: CaKeyOptions,
    /// Change the backup key even though both the old backup key and the CA key are lost
    #[arg(long)]
    old_key_lost: bool,
}

impl BackupsCommand {
    pub(crate) fn run(self, connection: ConnectionOptions) -> ExitCode {
        match self {
            Self::Show(command) => client(connection, command, async |_, context| {
                show(&context.client.call(GetBackupsRequest {}).await?, context)
            }),
            Self::Set(command) => client(connection, *command, set),
            Self::Now(command) => {
                client(connection, command, async |_, context| now(context).await)
            }
        }
    }
}

async fn set(args: SetArgs, context: &Context) -> CommandResult {
    let (mut request, mut given) = args.flags.read()?;
    let new_key = args.new_key.then(BackupPublicKey::generate);
    let new_public_key = new_key.as_ref().map(|(public, _)| public);
    let recipients = args.recipients.iter().chain(new_public_key);
    let recipients: Vec<_> = recipients.map(ToString::to_string).collect();
    let changes_key = !recipients.is_empty();

    // Change the key in three steps, so that the current backup key always decrypts the CA key: add
    // copies of the CA key for the new recipients, change the settings, and drop the old copies.
    let mut new_ca_copies = Vec::new();
    if changes_key {
        new_ca_copies =
            add_ca_recipients(&args.ca, args.old_key_lost, &recipients, context).await?;
        let backups = request.backups.get_or_insert_default();
        backups.settings.get_or_insert_default().recipients = recipients;
    }
    if changes_key || args.no_recipients {
        given.paths.push("recipients".to_owned());
    }
    request.update_mask = Some(given);
    let private = new_key.as_ref().map(|(_, private)| private.as_str());
    let changed = context.client.call(request).await;
    // After `Unavailable` the outcome is unknown, and this is the only copy of the private key.
    if let (Err(quorid_api::Error::Unavailable(_)), Some(private)) = (&changed, private) {
        context.out.warn(&format!(
            "the new key may be in use already, so save it: {private}"
        ));
    }
    let saved = changed.map_err(|error| {
        let needs_key = !changes_key && rejects_setting(&error, "backups.recipients");
        CommandFailure::from(error).hints(needs_key.then_some("--new-key, or --recipient AGE1..."))
    })?;
    let mut json = json::to_value(&saved);
    json["backup_key"] = private.into();
    let text = private.map_or_else(String::new, |private| {
        format!("backup key  {private}\n            {KEY_ADVICE}\n")
    });
    context.out.result(
        &json,
        text + "saved for all servers; see `quorid backup show` for the results",
    )?;

    // Storing only the new copies of the CA key drops the old ones. Do so only after the new backup
    // key has been printed.
    context.out.flush()?;
    if !new_ca_copies.is_empty()
        && let Err(failure) = store_ca_key(new_ca_copies, context).await
    {
        let why = failure.message;
        context.out.warn(&format!(
            "the old key still decrypts the CA key: {why}; try: quorid cert manage"
        ));
    }
    Ok(())
}

/// Encrypts the cluster's CA key to the new backup keys too, so that both old and new keys work
/// during the rotation. Returns the copies for the new keys, or none if the cluster does not keep
/// the CA key or it cannot be decrypted here.
async fn add_ca_recipients(
    ca: &CaKeyOptions,
    is_old_key_lost: bool,
    recipients: &[String],
    context: &Context,
) -> CommandResult<Vec<SealedCaKey>> {
    let status = context.client.certificates().await?;
    if status.ca_key.is_empty() {
        return Ok(Vec::new());
    }
    // `is_only_ca_key` means that no file has the CA key, so the servers reject backup keys that
    // cannot decrypt their copy. Clear it, because the CA key is lost anyway.
    if is_old_key_lost {
        let change = ChangeCertificatesRequest {
            is_only_ca_key: Some(false),
            ..ChangeCertificatesRequest::default()
        };
        context.client.change_certificates(change).await?;
        return Ok(Vec::new());
    }
    let has_ca_key_file = quorid_net::certs::CertPaths::authority(ca.dir(context))
        .key
        .exists();
    // The CA key is in a file on another host, and the old backup key was not given. Warn instead
    // of asking for it: the change cannot lose the CA key.
    if !status.is_only_ca_key && !has_ca_key_file && ca.keys.identities.is_empty() {
        context.out.warn("the CA key stays encrypted to the old backup key; keep that key until you have run: quorid \
            cert manage");
        return Ok(Vec::new());
    }
    let trusted_ca = ca.trusted_ca(context).await;
    let trusted_ca = trusted_ca.map_err(|failure| {
        failure.hint("--old-key-lost, if the old backup key is lost for good")
    })?;
    let new = ca_key::seal_to(&trusted_ca, recipients)?;
    let mut old_and_new = status.ca_key;
    // Drop the old copies that `new` replaces, and those of another CA.
    old_and_new.retain(|old| {
        new.iter()
            .all(|new| new.recipient != old.recipient && new.ca_fingerprint == old.ca_fingerprint)
    });
    old_and_new.extend_from_slice(&new);
    store_ca_key(old_and_new, context).await?;
    Ok(new)
}

/// Replaces all encrypted copies of the CA key that the cluster stores.
async fn store_ca_key(ca_key: Vec<SealedCaKey>, context: &Context) -> CommandResult {
    let change = ChangeCertificatesRequest {
        ca_key,
        ..ChangeCertificatesRequest::default()
    };
    context.client.change_certificates(change).await?;
    Ok(())
}

async fn now(context: &Context) -> CommandResult {
    let client = &context.client;
    let before = client.call(GetBackupsRequest {}).await?;
    // Fail if there is nowhere to write to. `warning` describes what the backups are missing.
    if before.locations.is_empty() && bucket_url(&before).is_none() {
        return Err(CommandFailure::usage(before.warning)
            .hint("quorid backup set --bucket URL, or quorid backup FILE"));
    }
    // Every place must now get a backup of `due_revision` or later. A server sets `tried_revision`
    // once it has tried, with or without success.
    let due_revision = client
        .call(StartBackupRequest::default())
        .await?
        .due_revision;
    let deadline = Instant::now() + WAIT_MAX;
    let (status, is_finished) = loop {
        sleep(POLL_INTERVAL).await;
        let status = client.call(GetBackupsRequest {}).await?;
        let places = &status.locations;
        // A configured bucket is among the places only once a server reports on it.
        let is_reported = |bucket: &String| places.iter().any(|place| place.location == *bucket);
        let is_tried = |place: &BackupPlace| place.tried_revision >= due_revision;
        let is_finished =
            bucket_url(&status).is_none_or(is_reported) && places.iter().all(is_tried);
        if is_finished || Instant::now() >= deadline {
            break (status, is_finished);
        }
    };
    show(&status, context)?;
    let has_old_backup = |place: &BackupPlace| place.revision < due_revision;
    if !is_finished || status.locations.iter().any(has_old_backup) {
        let why = "the backup failed in at least one location";
        return Err(CommandFailure::check_failed(Cause::CheckFailed, why));
    }
    Ok(())
}

fn bucket_url(status: &BackupStatus) -> Option<&String> {
    Some(&status.settings.as_ref()?.bucket).filter(|bucket| !bucket.is_empty())
}

fn show(status: &BackupStatus, context: &Context) -> CommandResult {
    let places = &status.locations;
    let mut table = TextTable::new(&[
        "server",
        "location",
        "last backup",
        "size",
        "every",
        "recoverable until",
    ]);
    for place in places {
        let name = format!("{}: {}", place.server, place.location);
        let warn = |problem: &str| context.out.warn(&format!("{name}: {problem}"));
        if !place.error.is_empty() {
            warn(&format!("the last backup failed: {}", place.error));
        }
        if place.lacks_secret {
            warn(&format!("{LACKS_SECRET}; try: quorid backup set --new-key"));
        }
        if let Some(problem) = archive_problem(place, Time(now_ms())) {
            warn(&problem);
        }
        let time = |ms| optional_time(ms).unwrap_or_else(|| "none".to_owned());
        let size = HumanBytes(place.bytes).to_string();
        table.row([
            &*escape(&place.server),
            &escape(&place.location),
            &time(place.time_ms),
            &size,
            &format!("{} min", place.every_minutes),
            &time(recoverable_time_ms(place)),
        ]);
    }
    let is_unarchived =
        |place: &BackupPlace| !place.recipients.is_empty() && place.archive.is_none();
    if !context.out.is_json() && !places.is_empty() && places.iter().all(is_unarchived) {
        context.out.note("changes since the last backup are not archived; try: quorid cluster settings --set log_archive=1");
    }
    let verdict = match status.warning.as_str() {
        "" => "a recent backup that includes the keys was verified, and would survive the loss of a host"
            .to_owned(),
        gap => format!("MISSING: {}", escape(gap)),
    };
    let table = if places.is_empty() {
        String::new()
    } else {
        format!("{table}\n\n")
    };
    context.show(&Json(status), table + &verdict)
}
