//! Scheduled backups in an S3 bucket.
//!
//! A backup is written to a local directory first, the *spool*, so that a slow bucket does not keep
//! a view of the state open. It only counts once it has a *marker*, an empty object written after
//! verification.

use std::{collections::BTreeSet, sync::Arc};

use bytes::Bytes;
use quorid_directory::Bucket;
use quorid_frontend::Frontend;
use quorid_outbound::bucket::{Access, Client, Error, PART_BYTES, RANGE_BYTES};
use zeroize::Zeroizing;

use super::{
    Result, ScheduledBackupFailure,
    folder::{Folder, NewBackup},
};
use crate::backup::names::{Backup, VERIFIED_SUFFIX};

/// Name of the local file.
const SPOOL_FILE: &str = "next.backup";

/// Creates a client with the site's credentials.
pub(super) fn connect(settings: &Bucket, frontend: &Frontend) -> Result<Client> {
    // With a role, the credentials come from that role, so the settings have no secret to decrypt.
    let secret = match settings.role {
        Some(_) => Some(Zeroizing::default()),
        None => frontend.service.sso().site_secret(&settings.secret),
    };
    let secret = secret.ok_or(ScheduledBackupFailure::BucketSecret)?;
    let access = Access::new(settings, &secret);
    let clock = Arc::clone(&frontend.clock);
    Ok(Client::new(settings, access, &frontend.http_client, clock)?)
}

/// Removes the local file that a killed process has left. The next backup reports any problem.
pub(super) async fn clear_spool(spool: &Folder) {
    if let Ok(names) = spool.names().await {
        let spooled = names
            .into_iter()
            .filter(|name| name.starts_with(SPOOL_FILE));
        let _ = spool.remove(spooled.collect()).await;
    }
}

pub(super) struct BucketStore<'a> {
    client: Client,
    spool: &'a Folder,
}

impl<'a> BucketStore<'a> {
    pub(super) fn new(settings: &Bucket, frontend: &Frontend, spool: &'a Folder) -> Result<Self> {
        let client = connect(settings, frontend)?;
        Ok(Self { client, spool })
    }

    /// Returns name and size of the backups that have a marker.
    pub(super) async fn list(&self, name_prefix: &str) -> Result<Vec<(String, u64)>> {
        let (verified, _) = self.verified_and_unverified(name_prefix).await?;
        Ok(verified
            .into_iter()
            .map(|backup| (backup.name, backup.bytes))
            .collect())
    }

    /// Reads the first bytes of an object.
    pub(super) async fn read_header(&self, path: &str) -> Result<Vec<u8>> {
        Ok(self.client.range(path, 0).await?)
    }

    async fn verified_and_unverified(
        &self,
        name_prefix: &str,
    ) -> Result<(Vec<Backup>, Vec<Backup>)> {
        let objects = self.client.list(name_prefix, "").await?;
        let verified: BTreeSet<_> = objects
            .iter()
            .filter_map(|(name, _)| name.strip_suffix(VERIFIED_SUFFIX))
            .collect();
        let mut all: Vec<_> = objects
            .iter()
            .filter_map(|(name, bytes)| Backup::from_name(name, *bytes))
            .filter_map(|(origin, backup)| origin.is_bucket().then_some(backup))
            .collect();
        all.sort();
        Ok(all
            .into_iter()
            .partition(|backup| verified.contains(backup.name.as_str())))
    }

    /// Stores a backup and its marker. Returns its size.
    pub(super) async fn write(&self, name: &str, backup: NewBackup) -> Result<u64> {
        let bytes = self.spool.write(SPOOL_FILE, backup).await?;
        let stored = async {
            self.send(name, bytes).await?;
            self.verify(name, bytes).await?;
            let marker = format!("{name}{VERIFIED_SUFFIX}");
            self.client.put(&marker, Bytes::new()).await?;
            Ok(bytes)
        };
        // Remove the local file whether or not the upload succeeds.
        let stored = stored.await;
        self.spool.remove(vec![SPOOL_FILE.to_owned()]).await?;
        stored
    }

    /// Uploads the local file: in one request if it fits, else as a multipart upload.
    async fn send(&self, name: &str, bytes: u64) -> Result<()> {
        let part = async |offset| {
            self.spool
                .read(SPOOL_FILE, offset, PART_BYTES)
                .await
                .map(Bytes::from)
        };
        if bytes <= PART_BYTES as u64 {
            return Ok(self.client.put(name, part(0).await?).await?);
        }
        let mut upload = self.client.upload(name).await?;
        let sent = async {
            for offset in (0..bytes).step_by(PART_BYTES) {
                upload.add(part(offset).await?).await?;
            }
            Ok(upload.complete().await?)
        };
        let sent = sent.await;
        if sent.is_err() {
            // Report the upload error rather than a failure to abort.
            let _ = upload.abort().await;
        }
        sent
    }

    /// Downloads the uploaded object, and compares it with the local file.
    async fn verify(&self, name: &str, bytes: u64) -> Result<()> {
        for offset in (0..bytes).step_by(RANGE_BYTES) {
            if self.client.range(name, offset).await?
                != self.spool.read(SPOOL_FILE, offset, RANGE_BYTES).await?
            {
                return Err(Error::Mismatch.into());
            }
        }
        Ok(())
    }

    /// Removes what failed attempts have left: incomplete uploads, and backups without a marker.
    pub(super) async fn clean_up(&self, name_prefix: &str) -> Result<()> {
        // Some access keys and providers cannot list uploads. There, a lifecycle rule must remove
        // them.
        let _ = self.client.abort_uploads(name_prefix).await;
        let (verified, unverified) = self.verified_and_unverified(name_prefix).await?;
        for backup in unverified.iter().rev() {
            let may_delete = self.client.delete(&backup.name).await?;
            if may_delete {
                continue;
            }
            // The access key is not allowed to delete, so the older backups stay too. If the last
            // attempt left this one, check that the key can at least read it. An error cancels the
            // next upload, so that backups that can be neither verified nor deleted do not pile up.
            let is_newest = verified.last().is_none_or(|last| last < backup);
            if is_newest {
                self.client.range(&backup.name, 0).await?;
            }
            break;
        }
        Ok(())
    }

    /// Removes these backups, if the access key has permission.
    pub(super) async fn remove(&self, names: Vec<String>) -> Result<()> {
        for name in names {
            let marker = format!("{name}{VERIFIED_SUFFIX}");
            // The marker goes first, so that none outlives its backup. `delete` returns false if
            // the access key may not delete.
            if !self.client.delete(&marker).await? {
                break;
            }
            self.client.delete(&name).await?;
        }
        Ok(())
    }
}
