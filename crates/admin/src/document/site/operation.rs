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
        file::{Document, Whole},
        resource::Resource,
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
    entry: Option<&Entry<Resource<MailSettings>>>,
    before: MailSettings,
    fingerprint: &str,
) -> Option<Step> {
    let after = entry
        .map(|entry| email_settings(&entry.value, &before))
        .unwrap_or_default();
    let secret = entry.and_then(|entry| entry.value.secret.as_ref());
    let mut changes = compare(&Resource::new(before), &Resource::new(after.clone()));
    changes.extend(new_secret(secret, fingerprint));
    let request = ChangeSiteRequest {
        mail: Some(after),
        mail_secret: reveal(secret),
        ..ChangeSiteRequest::default()
    };
    let mut step = step("mail", entry.map(|entry| &entry.place), changes, request)?;
    // Only the table in a file is called `mail`.
    step.difference.kind = "email";
    Some(step)
}

/// Like [`email_step`], for the table `[backups]`.
fn backups_step(
    entry: Option<&Entry<Resource<BackupSettings>>>,
    before: BackupSettings,
    fingerprint: &str,
) -> Option<Step> {
    let after = entry
        .map(|entry| backup_settings(&entry.value, &before))
        .unwrap_or_default();
    let secret = entry.and_then(|entry| entry.value.secret.as_ref());
    let drops_recipients = after.recipients.is_empty() && !before.recipients.is_empty();
    let mut changes = compare(&Resource::new(before), &Resource::new(after.clone()));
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
    document.mail = stored.mail.map(|email| Resource::new(email).into());
    let backups = stored
        .backups
        .filter(|backups| *backups != BackupSettings::default());
    document.backups = backups.map(|backups| Resource::new(backups).into());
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
pub(super) fn new_secret(given: Option<&Password>, stored: &str) -> Option<Change> {
    (secret_fingerprint(given?.reveal().as_bytes()) != stored)
        .then(|| Change::without_values("secret"))
}

pub(super) fn reveal(secret: Option<&Password>) -> String {
    secret.map_or("", Password::reveal).to_owned()
}

/// The settings that an entry asks for. Omitted keys are reset, unless `keeps_omitted` is set, as
/// it is for an export of another cluster.
fn email_settings(entry: &Resource<MailSettings>, stored: &MailSettings) -> MailSettings {
    // The values for the keys that the entry omits.
    let base = if !entry.keeps_omitted {
        MailSettings::default()
    } else if entry.message.server == stored.server {
        stored.clone()
    } else {
        // The stored credentials are not for this server.
        MailSettings {
            invitations_per_minute: stored.invitations_per_minute,
            ..MailSettings::default()
        }
    };
    let mut settings = entry.merged_with(&base);
    if !entry.has("tls") {
        settings.tls = "starttls".to_owned();
    }
    settings
}

/// Like [`email_settings`], for backups.
fn backup_settings(entry: &Resource<BackupSettings>, stored: &BackupSettings) -> BackupSettings {
    let mut base = if !entry.keeps_omitted {
        BackupSettings::default()
    } else if !entry.has("bucket") || entry.message.bucket == stored.bucket {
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
    if entry.has("access_key") || entry.has("role") {
        base.access_key.clear();
        base.role.clear();
    }
    let mut settings = entry.merged_with(&base);
    if settings.recipients.is_empty() {
        settings.recipients = base.recipients;
    }
    settings
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_foreign_export_keeps_only_the_backup_settings_that_still_apply() {
        let parse = |keys: &str| toml::from_str::<Resource<BackupSettings>>(keys).expect("valid");
        let stored = parse("recipients = ['r']\nkeep = 3\nbucket = 'a'\naccess_key = 'k'").message;
        for (keys, expected) in [
            (
                "recipients = []",
                "keep = 3\nbucket = 'a'\naccess_key = 'k'",
            ),
            ("keep = 0", "bucket = 'a'\naccess_key = 'k'"),
            (
                "role = 'instance'",
                "keep = 3\nbucket = 'a'\nrole = 'instance'",
            ),
            ("bucket = 'b'", "keep = 3\nbucket = 'b'"),
        ] {
            let mut entry = parse(keys);
            assert_eq!(backup_settings(&entry, &stored), entry.message, "{keys}");
            entry.keeps_omitted = true;
            let expected = parse(&format!("recipients = ['r']\n{expected}")).message;
            assert_eq!(backup_settings(&entry, &stored), expected, "{keys}");
        }
    }
}
