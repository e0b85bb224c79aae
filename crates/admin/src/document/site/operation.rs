//! The tables `[mail]` and `[backups]` of a file.

use std::collections::BTreeSet;

use quorid_api::{
    Client, Password,
    proto::{BackupSettings, ChangeSiteRequest, MailSettings},
};
use quorid_service::secret_fingerprint;
use serde::Serialize;
use serde_json::Value;

use super::{Request, Step, omission_warning};
use crate::{
    Change, Result,
    document::{
        difference::Difference,
        file::{BackupsEntry, Document, MailEntry, Whole},
    },
    model::entry::{Entry, non_default},
};

const NO_RECIPIENTS_WARNING: &str = "without `recipients`, backups revert to the key from `quorid init` if a server has one; \
    otherwise they are not encrypted";

/// Compares email and backups. With `whole = "directory"`, an omitted table clears its settings.
pub(in crate::document) async fn email_and_backups(
    document: &Document,
    client: &Client,
) -> Result<Vec<Step>> {
    let is_whole = document.whole == Some(Whole::Directory);
    if document.mail.is_none() && document.backups.is_none() && !is_whole {
        return Ok(Vec::new());
    }
    let stored = client.site().await?;
    let mut steps = Vec::new();
    if document.mail.is_some() || is_whole {
        let before = stored.mail.unwrap_or_default();
        let fingerprint = &stored.mail_secret_fingerprint;
        steps.extend(email_step(document.mail.as_ref(), before, fingerprint));
    }
    if document.backups.is_some() || is_whole {
        let before = stored.backups.unwrap_or_default();
        let fingerprint = &stored.bucket_secret_fingerprint;
        steps.extend(backups_step(document.backups.as_ref(), before, fingerprint));
    }
    Ok(steps)
}

/// Compares the table `[mail]` with the stored settings and the stored secret's `fingerprint`.
fn email_step(
    entry: Option<&Entry<MailEntry>>,
    before: MailSettings,
    fingerprint: &str,
) -> Option<Step> {
    let after = entry
        .map(|entry| email_settings(&entry.value, &before))
        .unwrap_or_default();
    let secret = entry.and_then(|entry| entry.value.secret.as_ref());
    let mut changes = compare(&email_entry(before), &email_entry(after.clone()));
    changes.extend(new_secret(secret, fingerprint));
    let request = ChangeSiteRequest {
        mail: Some(after),
        mail_secret: reveal(secret),
        ..ChangeSiteRequest::default()
    };
    step("mail", entry.map(|entry| &entry.place), changes, request)
}

/// Like [`email_step`], for the table `[backups]`.
fn backups_step(
    entry: Option<&Entry<BackupsEntry>>,
    before: BackupSettings,
    fingerprint: &str,
) -> Option<Step> {
    let after = entry
        .map(|entry| backup_settings(&entry.value, &before))
        .unwrap_or_default();
    let secret = entry.and_then(|entry| entry.value.secret.as_ref());
    let drops_recipients = after.recipients.is_empty() && !before.recipients.is_empty();
    let mut changes = compare(&backups_entry(before), &backups_entry(after.clone()));
    changes.extend(new_secret(secret, fingerprint));
    let request = ChangeSiteRequest {
        backups: Some(after),
        bucket_secret: reveal(secret),
        ..ChangeSiteRequest::default()
    };
    let mut step = step("backups", entry.map(|entry| &entry.place), changes, request)?;
    if drops_recipients {
        step.warnings.push(NO_RECIPIENTS_WARNING.to_owned());
    }
    Some(step)
}

/// Adds the stored settings to a document, without their secrets.
pub(in crate::document) async fn export(document: &mut Document, client: &Client) -> Result {
    let stored = client.site().await?;
    document.mail = stored.mail.map(|email| email_entry(email).into());
    let backups = stored
        .backups
        .filter(|backups| *backups != BackupSettings::default());
    document.backups = backups.map(|backups| backups_entry(backups).into());
    Ok(())
}

/// The step for the table `kind`, if it has changes. `place` is `None` if the file omits the table,
/// which resets its settings.
fn step(
    kind: &'static str,
    place: Option<&String>,
    changes: Vec<Change>,
    request: ChangeSiteRequest,
) -> Option<Step> {
    let reset_warning = place
        .is_none()
        .then(|| omission_warning(&format!("[{kind}]")));
    Some(Step {
        difference: Difference::changed(kind, "", changes)?,
        warnings: reset_warning.into_iter().collect(),
        place: place.map_or(kind, String::as_str).to_owned(),
        request: Request::Site(Box::new(request)),
    })
}

/// Returns a change for each key whose value differs. The entries are serialized, so that the keys
/// have the names that they have in a file.
pub(super) fn compare<T: Serialize>(old: &T, new: &T) -> Vec<Change> {
    fn texts(value: &Value) -> Vec<String> {
        match value {
            Value::Null => Vec::new(),
            Value::Array(values) => values.iter().flat_map(texts).collect(),
            Value::String(text) => non_default(text.clone()).into_iter().collect(),
            Value::Bool(_) | Value::Number(_) | Value::Object(_) => vec![value.to_string()],
        }
    }
    let entries = [old, new].map(|entry| serde_json::to_value(entry).unwrap_or_default());
    let keys = entries
        .iter()
        .filter_map(Value::as_object)
        .flat_map(|entry| entry.keys());
    let changes = keys.collect::<BTreeSet<_>>().into_iter().filter_map(|key| {
        let [old, new] = entries.each_ref().map(|entry| texts(&entry[key]));
        (old != new).then(|| Change::between(key, &old, &new))
    });
    changes.collect()
}

/// The change to display if the file's secret does not have the `stored` fingerprint.
fn new_secret(given: Option<&Password>, stored: &str) -> Option<Change> {
    (secret_fingerprint(given?.reveal().as_bytes()) != stored)
        .then(|| Change::without_values("secret"))
}

fn reveal(secret: Option<&Password>) -> String {
    secret.map_or("", Password::reveal).to_owned()
}

/// The settings that an entry asks for. Omitted keys are reset, unless `keeps_omitted` is set, as
/// it is for an export of another cluster.
fn email_settings(entry: &MailEntry, stored: &MailSettings) -> MailSettings {
    // The values for the keys that the entry omits.
    let base = if !entry.keeps_omitted {
        MailSettings::default()
    } else if entry.server == stored.server {
        stored.clone()
    } else {
        // The stored credentials are not for this server.
        MailSettings {
            invitations_per_minute: stored.invitations_per_minute,
            ..MailSettings::default()
        }
    };
    MailSettings {
        server: entry.server.clone(),
        from: entry.from.clone(),
        tls: entry.tls.clone().unwrap_or_else(|| "starttls".to_owned()),
        user: entry.user.clone().unwrap_or(base.user),
        token_address: entry.token_address.clone().unwrap_or(base.token_address),
        client_id: entry.client_id.clone().unwrap_or(base.client_id),
        scope: entry.scope.clone().unwrap_or(base.scope),
        invitations_per_minute: entry
            .invitations_per_minute
            .unwrap_or(base.invitations_per_minute),
    }
}

fn email_entry(email: MailSettings) -> MailEntry {
    MailEntry {
        server: email.server,
        from: email.from,
        tls: non_default(email.tls),
        user: non_default(email.user),
        token_address: non_default(email.token_address),
        client_id: non_default(email.client_id),
        scope: non_default(email.scope),
        invitations_per_minute: non_default(email.invitations_per_minute),
        ..MailEntry::default()
    }
}

/// Like [`email_settings`], for backups.
fn backup_settings(entry: &BackupsEntry, stored: &BackupSettings) -> BackupSettings {
    let base = if !entry.keeps_omitted {
        BackupSettings::default()
    } else if entry
        .bucket
        .as_ref()
        .is_none_or(|bucket| *bucket == stored.bucket)
    {
        stored.clone()
    } else {
        // The stored region and credentials are not for this bucket.
        BackupSettings {
            region: String::new(),
            access_key: String::new(),
            role: String::new(),
            virtual_hosted: false,
            ..stored.clone()
        }
    };
    // An access key and a role replace each other: naming either drops the stored pair.
    let (access_key, role) = match (entry.access_key.clone(), entry.role.clone()) {
        (None, None) => (base.access_key, base.role),
        (key, role) => (key.unwrap_or_default(), role.unwrap_or_default()),
    };
    BackupSettings {
        recipients: non_default(entry.recipients.clone()).unwrap_or(base.recipients),
        every_minutes: entry.every_minutes.unwrap_or(base.every_minutes),
        keep: entry.keep.unwrap_or(base.keep),
        bucket: entry.bucket.clone().unwrap_or(base.bucket),
        region: entry.region.clone().unwrap_or(base.region),
        access_key,
        role,
        virtual_hosted: entry.virtual_hosted.unwrap_or(base.virtual_hosted),
    }
}

fn backups_entry(backups: BackupSettings) -> BackupsEntry {
    BackupsEntry {
        recipients: backups.recipients,
        every_minutes: non_default(backups.every_minutes),
        keep: non_default(backups.keep),
        bucket: non_default(backups.bucket),
        region: non_default(backups.region),
        access_key: non_default(backups.access_key),
        role: non_default(backups.role),
        virtual_hosted: non_default(backups.virtual_hosted),
        ..BackupsEntry::default()
    }
}
