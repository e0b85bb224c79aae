//! The log segments of one server or cluster, in a folder beside its backups.
//!
//! A *segment* is a file with consecutive log entries, whose name has their revisions. The folder
//! is in a *place*: the backup directory or the bucket.

use std::time::Duration;

use quorid_outbound::bucket::Client;

use super::{Place, Result, bucket, folder::Folder};
use crate::backup::names::SegmentName;

/// Timeout after which a request to the bucket is retried. Waiting longer would lose changes.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);
/// Number of files that one step removes, so that it ends in time on a network share.
const REMOVE_BATCH_SIZE: usize = 500;

pub(super) struct SegmentStore {
    name_prefix: String,
    backend: Backend,
}

enum Backend {
    Bucket(Box<Client>),
    Directory(Folder),
}

impl SegmentStore {
    pub(super) fn new(place: &Place<'_>, timeline: u32) -> Result<Self> {
        let name_prefix = place.name_prefix(timeline);
        let backend = match &place.job.bucket {
            Some(settings) => {
                let client = bucket::connect(settings, place.frontend)?;
                Backend::Bucket(Box::new(client.with_timeout(REQUEST_TIMEOUT)))
            }
            None => Backend::Directory(place.folder.subfolder(&SegmentName::folder(&name_prefix))),
        };
        Ok(Self {
            name_prefix,
            backend,
        })
    }

    /// Returns the segments that end at this revision or later, sorted by their first revision.
    pub(super) async fn list(&self, revision: u64) -> Result<Vec<SegmentName>> {
        let names = match &self.backend {
            Backend::Bucket(client) => {
                let name_prefix = self.path(&self.name_prefix);
                let listed = client
                    .list(&name_prefix, &SegmentName::start(&name_prefix, revision))
                    .await?;
                let names = listed.iter().filter_map(|(name, _)| name.rsplit_once('/'));
                names.map(|(_, name)| name.to_owned()).collect()
            }
            Backend::Directory(folder) => {
                let mut names = folder.names().await?;
                let is_own = |name: &str| SegmentName::parse(name, &self.name_prefix, 0).is_some();
                folder.remove_unfinished(&names, is_own).await;
                let start = SegmentName::start(&self.name_prefix, revision);
                names.retain(|name| *name > start);
                names
            }
        };
        let segments = names
            .iter()
            .filter_map(|name| SegmentName::parse(name, &self.name_prefix, 0));
        let mut segments: Vec<_> = segments
            .filter(|segment| segment.last >= revision)
            .collect();
        segments.sort_by_key(|segment| segment.first);
        Ok(segments)
    }

    /// Creates the folder, if the place is a directory.
    pub(super) async fn create(&self) -> Result<()> {
        match &self.backend {
            Backend::Bucket(_) => Ok(()),
            Backend::Directory(folder) => folder.create().await,
        }
    }

    pub(super) async fn put(&self, name: String, content: Vec<u8>) -> Result<()> {
        match &self.backend {
            Backend::Bucket(client) => Ok(client.put(&self.path(&name), content.into()).await?),
            Backend::Directory(folder) => {
                folder.create().await?;
                folder.put(name, content).await
            }
        }
    }

    /// Removes the segments that a backup of this revision makes unnecessary. A segment that ends
    /// exactly at that revision is kept, so that a server reverted to a VM snapshot finds it.
    pub(super) async fn remove_until(&self, revision: u64) -> Result<()> {
        let old = self
            .list(0)
            .await?
            .into_iter()
            .filter(|segment| segment.last < revision);
        let names: Vec<_> = old.map(|segment| segment.name().to_owned()).collect();
        match &self.backend {
            Backend::Bucket(client) => {
                for name in names {
                    // `delete` returns false if the access key may not delete.
                    if !client.delete(&self.path(&name)).await? {
                        break;
                    }
                }
            }
            Backend::Directory(folder) => {
                for names in names.chunks(REMOVE_BATCH_SIZE) {
                    folder.remove(names.to_vec()).await?;
                }
            }
        }
        Ok(())
    }

    fn path(&self, name: &str) -> String {
        format!("{}/{name}", SegmentName::folder(&self.name_prefix))
    }
}
