//! Reads the backups and log segments in a directory or a bucket, without a running server.
//!
//! A log *segment* is a file with consecutive Raft log entries. Replaying the segments after a
//! backup restores a later *point*, which is a revision with its time.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs::{self, File},
    io::{self, Read},
    path::{Path, PathBuf},
    time::Duration,
};

use quorid_outbound::bucket::{self, Client};
use tokio::{
    runtime::{Builder, Runtime},
    time::{Instant, sleep},
};

use super::names::{
    Backup, LOG_FOLDER, Origin, PREFIX, Point, SegmentName, VERIFIED_SUFFIX, reach,
};

/// Time for which a download waits for a bucket that is unavailable.
const OUTAGE_MAX: Duration = Duration::from_secs(10 * 60);
const RETRY_AFTER: Duration = Duration::from_secs(3);

/// A directory or a bucket with scheduled backups. Its methods block.
pub struct Archive(Location);

enum Location {
    Directory(PathBuf),
    Bucket(Box<Client>, Runtime),
}

/// The backups and segments of one timeline of one cluster.
///
/// A restore starts a new cluster. A rollback of the servers' data, such as a reverted virtual
/// machine, starts a new *timeline*, because the cluster then reuses revisions.
#[derive(Debug, Default)]
pub struct Lineage {
    /// The first characters of the cluster ID.
    pub cluster: String,
    /// Grows with each rollback of the cluster's data.
    pub timeline: u32,
    /// Whether the cluster has a later timeline.
    pub is_abandoned: bool,
    /// Sorted by revision, and never empty.
    pub backups: Vec<Backup>,
    /// Sorted by their first revision.
    pub(crate) segments: Vec<SegmentName>,
}

impl Archive {
    /// Reads a directory.
    #[must_use]
    pub fn directory(path: &Path) -> Self {
        Self(Location::Directory(path.to_owned()))
    }

    /// Reads a bucket.
    pub fn bucket(client: Client) -> io::Result<Self> {
        let runtime = Builder::new_current_thread().enable_all().build()?;
        Ok(Self(Location::Bucket(Box::new(client), runtime)))
    }

    /// Returns the lineages that have a backup, the oldest first. Reads only names.
    pub fn lineages(&self) -> io::Result<Vec<Lineage>> {
        let mut lineages = self.backups_by_lineage()?;
        if lineages.is_empty() {
            return Ok(Vec::new());
        }
        // Add each segment to its lineage. Segments without a backup cannot be restored, and are
        // ignored.
        for (path, bytes) in self.log_files()? {
            let name = path.rsplit('/').next().unwrap_or_default();
            if let Some(origin) = Origin::of_segment(name)
                && let Some(lineage) =
                    lineages.get_mut(&(origin.cluster.to_owned(), origin.timeline))
                && let Some(segment) = SegmentName::parse(name, origin.name_prefix, bytes)
            {
                // `parse` assumes the usual folder. Keep the path at which the file really is.
                lineage.segments.push(SegmentName { path, ..segment });
            }
        }
        // The map is ordered by cluster and then by timeline. So a lineage is abandoned if the next
        // one has the same cluster.
        let mut sorted = Vec::<Lineage>::new();
        for ((cluster, timeline), mut lineage) in lineages {
            lineage.backups.sort();
            lineage.segments.sort_by_key(|segment| segment.first);
            if let Some(earlier) = sorted.last_mut() {
                earlier.is_abandoned = earlier.cluster == cluster;
            }
            sorted.push(Lineage {
                cluster,
                timeline,
                ..lineage
            });
        }
        sorted.sort_by_key(|lineage| lineage.start().time);
        Ok(sorted)
    }

    /// Groups the backups by cluster and timeline. Only `backups` is set in each lineage.
    fn backups_by_lineage(&self) -> io::Result<BTreeMap<(String, u32), Lineage>> {
        let files = self.files()?;
        let verified: BTreeSet<_> = files
            .iter()
            .filter_map(|(name, _)| name.strip_suffix(VERIFIED_SUFFIX))
            .collect();
        // A backup in a bucket counts only if a marker object says that it was verified.
        let needs_marker = matches!(self.0, Location::Bucket(..));
        let mut lineages = BTreeMap::<_, Lineage>::new();
        for (name, bytes) in &files {
            if let Some((origin, backup)) = Backup::from_name(name, *bytes)
                && (!needs_marker || verified.contains(name.as_str()))
            {
                let key = (origin.cluster.to_owned(), origin.timeline);
                lineages.entry(key).or_default().backups.push(backup);
            }
        }
        Ok(lineages)
    }

    /// Opens a file or object of size `bytes`. Calls `on_retry` with the error each time the bucket
    /// is unavailable.
    pub(crate) fn open<'a>(
        &'a self,
        name: &str,
        bytes: u64,
        on_retry: &'a dyn Fn(&bucket::Error),
    ) -> io::Result<Box<dyn Read + 'a>> {
        Ok(match &self.0 {
            Location::Directory(path) => Box::new(File::open(path.join(name))?),
            Location::Bucket(client, runtime) => Box::new(Download {
                client,
                runtime,
                on_retry,
                name: name.to_owned(),
                bytes,
                offset: 0,
                range: io::Cursor::default(),
            }),
        })
    }

    /// Returns name and size of the files that may be backups.
    fn files(&self) -> io::Result<Vec<(String, u64)>> {
        match &self.0 {
            Location::Directory(root) => list_files(root, "", /* depth */ 0),
            Location::Bucket(client, runtime) => runtime
                .block_on(client.list(PREFIX, ""))
                .map_err(io::Error::other),
        }
    }

    /// Returns path and size of the files that may be segments.
    fn log_files(&self) -> io::Result<Vec<(String, u64)>> {
        let folder = format!("{LOG_FOLDER}/");
        match &self.0 {
            Location::Directory(root) if !root.join(LOG_FOLDER).try_exists()? => Ok(Vec::new()),
            Location::Directory(root) => list_files(root, &folder, /* depth */ 1),
            Location::Bucket(client, runtime) => runtime
                .block_on(client.list(&folder, ""))
                .map_err(io::Error::other),
        }
    }
}

/// Lists the files in `folder` and up to `depth` levels below it. `folder` is either an empty
/// string or ends with a slash.
fn list_files(root: &Path, folder: &str, depth: usize) -> io::Result<Vec<(String, u64)>> {
    let mut files = Vec::new();
    for entry in fs::read_dir(root.join(folder))? {
        let entry = entry?;
        let path = format!("{folder}{}", entry.file_name().display());
        match fs::metadata(entry.path()) {
            Ok(file) if file.is_file() => files.push((path, file.len())),
            Ok(file) if file.is_dir() && depth > 0 => {
                files.extend(list_files(root, &format!("{path}/"), depth - 1)?)
            }
            Ok(_) => {}
            // A running server may remove a file meanwhile.
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            Err(error) => return Err(io::Error::new(error.kind(), format!("`{path}`: {error}"))),
        }
    }
    Ok(files)
}

impl Lineage {
    /// The name by which an admin selects this lineage: the cluster ID, followed by the timeline
    /// number if the timeline is abandoned.
    #[must_use]
    pub fn label(&self) -> String {
        if self.is_abandoned {
            format!("{}.{}", self.cluster, self.timeline)
        } else {
            self.cluster.clone()
        }
    }

    /// The point of the oldest backup.
    #[must_use]
    pub fn start(&self) -> Point {
        self.backups.first().map(Backup::point).unwrap_or_default()
    }

    /// Whether there is any segment.
    #[must_use]
    pub fn has_log(&self) -> bool {
        !self.segments.is_empty()
    }

    /// The latest point according to the file names. There may be a gap before it.
    #[must_use]
    pub fn end(&self) -> Point {
        self.points().max().unwrap_or_default()
    }

    /// The points of all backups and segments, according to their file names.
    pub(crate) fn points(&self) -> impl Iterator<Item = Point> {
        let segments = self.segments.iter().map(SegmentName::point);
        self.backups.iter().map(Backup::point).chain(segments)
    }

    /// The first and last point of each period to which the cluster can be restored, according to
    /// the file names. A period begins at a backup, and ends at the first gap in the log.
    #[must_use]
    pub fn windows(&self) -> Vec<(Point, Point)> {
        let mut windows: Vec<(Point, Point)> = Vec::new();
        for point in self.backups.iter().map(Backup::point) {
            match windows.last_mut() {
                // This backup is inside the last window. If it is later than the window's end, the
                // window extends to its time.
                Some((_, end)) if point.revision <= end.revision => {
                    end.time = end.time.max(point.time)
                }
                Some(_) | None => windows.push((point, reach(point, &self.segments))),
            }
        }
        windows
    }
}

/// Reads an object in a bucket with one range request after the other.
struct Download<'a> {
    client: &'a Client,
    runtime: &'a Runtime,
    on_retry: &'a dyn Fn(&bucket::Error),
    name: String,
    /// Size of the whole object.
    bytes: u64,
    /// Position in the object at which the next range begins.
    offset: u64,
    /// The range that was downloaded last.
    range: io::Cursor<Vec<u8>>,
}

impl Download<'_> {
    async fn next_range(&self) -> io::Result<Vec<u8>> {
        let deadline = Instant::now() + OUTAGE_MAX;
        loop {
            let error = match self.client.range(&self.name, self.offset).await {
                Ok(range) => return Ok(range),
                Err(error) => error,
            };
            if error.is_missing() {
                return Err(io::Error::new(io::ErrorKind::NotFound, error));
            }
            if !error.is_transient() || Instant::now() >= deadline {
                // Avoid `ErrorKind::Other`, which `BackupReader` interprets as corruption.
                return Err(io::Error::new(io::ErrorKind::ConnectionAborted, error));
            }
            (self.on_retry)(&error);
            sleep(RETRY_AFTER).await;
        }
    }
}

impl Read for Download<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        // Download the next range once the last one is used up, unless the object has ended.
        if self.range.position() == self.range.get_ref().len() as u64 && self.offset < self.bytes {
            let range = self.runtime.block_on(self.next_range())?;
            self.offset += range.len() as u64;
            self.range = io::Cursor::new(range);
        }
        self.range.read(buffer)
    }
}
