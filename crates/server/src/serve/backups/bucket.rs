//! Scheduled backups in an S3 bucket.
//!
//! A backup is written to a local file first, so that a slow bucket does not hold the state. It
//! counts once its *mark*, an empty object, says that it was read back.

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
use crate::backup::names::{MARK, Made};

/// Name of the local file.
const SPOOLED: &str = "next.backup";

/// Creates a client with the site's credentials.
pub(super) fn connect(settings: &Bucket, frontend: &Frontend) -> Result<Client> {
    let secret = match settings.role {
        Some(_) => Some(Zeroizing::default()),
        None => frontend.service.sso().site_secret(&settings.secret),
    };
    let access = Access::new(
        settings,
        &secret.ok_or(ScheduledBackupFailure::BucketSecret)?,
    );
    let clock = Arc::clone(&frontend.clock);
    Ok(Client::new(settings, access, &frontend.apps, clock)?)
}

/// Removes the local file that a killed process has left. The next backup reports any problem.
pub(super) async fn clear_spool(spool: &Folder) {
    if let Ok(names) = spool.names().await {
        let spooled = names.into_iter().filter(|name| name.starts_with(SPOOLED));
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

    /// Returns name and size of the backups that have a mark.
    pub(super) async fn list(&self, beginning: &str) -> Result<Vec<(String, u64)>> {
        let (marked, _) = self.marked_and_others(beginning).await?;
        Ok(marked
            .into_iter()
            .map(|made| (made.name, made.bytes))
            .collect())
    }

    /// Reads the beginning of an object.
    pub(super) async fn read_header(&self, path: &str) -> Result<Vec<u8>> {
        Ok(self.client.range(path, 0).await?)
    }

    async fn marked_and_others(&self, beginning: &str) -> Result<(Vec<Made>, Vec<Made>)> {
        let objects = self.client.list(beginning, "").await?;
        let marked: BTreeSet<_> = objects
            .iter()
            .filter_map(|(name, _)| name.strip_suffix(MARK))
            .collect();
        let mut all: Vec<_> = objects
            .iter()
            .filter_map(|(name, bytes)| Made::named(name, *bytes))
            .filter_map(|(origin, made)| origin.is_bucket().then_some(made))
            .collect();
        all.sort();
        Ok(all
            .into_iter()
            .partition(|made| marked.contains(made.name.as_str())))
    }

    /// Stores a backup and its mark. Returns its size.
    pub(super) async fn write(&self, name: &str, backup: NewBackup) -> Result<u64> {
        let bytes = self.spool.write(SPOOLED, backup).await?;
        let stored = async {
            self.send(name, bytes).await?;
            self.compare(name, bytes).await?;
            self.client
                .put(&format!("{name}{MARK}"), Bytes::new())
                .await?;
            Ok(bytes)
        };
        let stored = stored.await;
        self.spool.remove(vec![SPOOLED.to_owned()]).await?;
        stored
    }

    async fn send(&self, name: &str, bytes: u64) -> Result<()> {
        let part = async |offset| {
            self.spool
                .read(SPOOLED, offset, PART_BYTES)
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
            // The first error says more.
            let _ = upload.abort().await;
        }
        sent
    }

    async fn compare(&self, name: &str, bytes: u64) -> Result<()> {
        for offset in (0..bytes).step_by(RANGE_BYTES) {
            if self.client.range(name, offset).await?
                != self.spool.read(SPOOLED, offset, RANGE_BYTES).await?
            {
                return Err(Error::Differs.into());
            }
        }
        Ok(())
    }

    /// Removes what failed attempts have left: incomplete uploads, and backups without a mark.
    pub(super) async fn clean_up(&self, beginning: &str) -> Result<()> {
        // Not every key or server can list uploads. A lifecycle rule removes them there.
        let _ = self.client.abort_uploads(beginning).await;
        let (marked, others) = self.marked_and_others(beginning).await?;
        for other in others.iter().rev() {
            if self.client.delete(&other.name).await? {
                continue;
            }
            // This read is a probe. Its failure cancels the upload, so that copies which can be
            // neither verified nor deleted do not pile up.
            if marked.last() < Some(other) {
                self.client.range(&other.name, 0).await?;
            }
            break;
        }
        Ok(())
    }

    /// Removes these backups, if the key is allowed to.
    pub(super) async fn remove(&self, names: Vec<String>) -> Result<()> {
        for name in names {
            if !self.client.delete(&format!("{name}{MARK}")).await? {
                break;
            }
            self.client.delete(&name).await?;
        }
        Ok(())
    }
}
