//! Cache in which client commands store the addresses of a cluster's servers and the highest
//! revision that they have seen.
//!
//! The cache files may be deleted at any time. Errors of reading or writing them are only logged.

use std::{
    ffi::OsString,
    fs,
    io::{self, Write as _},
    path::{Path, PathBuf},
};

use data_encoding::HEXLOWER;
use quorid_api::Endpoint;
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

/// Maximum number of server addresses in the client's cache: more than a cluster has, and few
/// enough to try all of them.
const SERVERS_MAX: usize = 64;
/// Maximum size of the client's cache file in bytes. A larger file was not written by this program.
const BYTES_MAX: u64 = 64 * 1024;

/// Path and content of the client's cache file for one cluster.
#[derive(Debug, Default)]
pub(crate) struct ClusterCache {
    path: Option<PathBuf>,
    content: CacheEntry,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
struct CacheEntry {
    servers: Vec<String>,
    revision: u64,
}

impl ClusterCache {
    /// Loads the cache file of the cluster with these servers and this certificate authority.
    /// Another CA means another cluster, even at the same addresses.
    pub(crate) fn load(cache_dir: Option<PathBuf>, servers: &[String], ca: &[u8]) -> Self {
        let Some(dir) = cache_dir else {
            return Self::default();
        };
        let path = dir
            .join("quorid")
            .join(format!("{}.json", file_stem(servers, ca)));
        let content = read(&path).unwrap_or_else(|error| {
            if error.kind() != io::ErrorKind::NotFound {
                tracing::info!(path = %path.display(), %error, "cannot use the cached server list");
            }
            CacheEntry::default()
        });
        Self {
            path: Some(path),
            content,
        }
    }

    /// The given server addresses, followed by those in the cache, which earlier runs have stored.
    pub(crate) fn merged_with(&self, given: &[String]) -> Vec<String> {
        let mut servers = given.to_vec();
        for server in &self.content.servers {
            if !servers.contains(server) && server.parse::<Endpoint>().is_ok() {
                servers.push(server.clone());
            }
        }
        servers.truncate(SERVERS_MAX.max(given.len()));
        servers
    }

    /// Highest revision that earlier runs of the program have seen. 0 if the cache has none.
    pub(crate) fn revision(&self) -> u64 {
        self.content.revision
    }

    /// Stores the server addresses and the highest revision in the client's cache, for later runs.
    pub(crate) fn store(self, mut servers: Vec<String>, revision: u64) {
        servers.truncate(SERVERS_MAX);
        let content = CacheEntry { servers, revision };
        let Some(path) = self.path else { return };
        if content == self.content {
            return;
        }
        match write(&path, &content) {
            Ok(()) => tracing::debug!(path = %path.display(), "stored the list of servers"),
            Err(error) => {
                tracing::info!(path = %path.display(), %error, "cannot cache the server list");
            }
        }
    }
}

/// Directory for the user's cache files: `XDG_CACHE_HOME`, or else `~/.cache`.
pub(crate) fn cache_dir(environment: &dyn Fn(&str) -> Option<OsString>) -> Option<PathBuf> {
    let dir = |name: &str| {
        environment(name)
            .map(PathBuf::from)
            .filter(|path| path.is_absolute())
    };
    dir("XDG_CACHE_HOME").or_else(|| Some(dir("HOME")?.join(".cache")))
}

fn file_stem(servers: &[String], ca: &[u8]) -> String {
    let mut sorted: Vec<_> = servers.iter().map(String::as_str).collect();
    sorted.sort_unstable();
    let mut hash = Sha256::new();
    hash.update(sorted.join(","));
    hash.update([0]);
    hash.update(ca);
    HEXLOWER.encode(&hash.finalize()[..16])
}

fn read(path: &Path) -> io::Result<CacheEntry> {
    if fs::metadata(path)?.len() > BYTES_MAX {
        return Err(io::Error::other("the file is too big"));
    }
    Ok(serde_json::from_slice(&fs::read(path)?)?)
}

/// Writes the client's cache file atomically. If two processes write it at the same time, the last
/// one wins.
fn write(path: &Path, content: &CacheEntry) -> io::Result<()> {
    let dir = path.parent().expect("the file is in a directory");
    fs::create_dir_all(dir)?;
    let mut file = tempfile::NamedTempFile::new_in(dir)?;
    serde_json::to_writer(&mut file, content)?;
    file.flush()?;
    file.persist(path)?;
    Ok(())
}

#[cfg(test)]
#[allow(clippy::unwrap_used, reason = "a test that cannot go on fails")]
mod tests {
    use super::*;

    fn servers(list: &[&str]) -> Vec<String> {
        list.iter().map(|server| (*server).to_owned()).collect()
    }

    fn load(dir: &Path, ca: &[u8]) -> ClusterCache {
        ClusterCache::load(Some(dir.to_owned()), &servers(&["one:1", "two:2"]), ca)
    }

    #[test]
    fn servers_and_revision_are_found_again_behind_the_given_ones() {
        let dir = tempfile::tempdir().unwrap();
        load(dir.path(), b"ca").store(servers(&["two:2", "three:3"]), 42);
        let kept = load(dir.path(), b"ca");
        assert_eq!(
            kept.merged_with(&servers(&["one:1", "two:2"])),
            ["one:1", "two:2", "three:3"]
        );
        assert_eq!(kept.revision(), 42);
    }

    #[test]
    fn another_ca_is_another_cluster() {
        let dir = tempfile::tempdir().unwrap();
        load(dir.path(), b"ca").store(servers(&["three:3"]), 42);
        let kept = load(dir.path(), b"other");
        assert_eq!(kept.merged_with(&servers(&["one:1"])), ["one:1"]);
        assert_eq!(kept.revision(), 0);
    }

    #[test]
    fn damaged_file_and_bad_addresses_are_ignored() {
        let dir = tempfile::tempdir().unwrap();
        load(dir.path(), b"ca").store(servers(&["three:3", "nonsense"]), 1);
        let kept = load(dir.path(), b"ca");
        assert_eq!(kept.merged_with(&servers(&["one:1"])), ["one:1", "three:3"]);
        fs::write(kept.path.unwrap(), b"{\"serv").unwrap();
        let kept = load(dir.path(), b"ca");
        assert_eq!(kept.merged_with(&servers(&["one:1"])), ["one:1"]);
    }

    #[test]
    fn directory_that_cannot_be_written_is_no_failure() {
        let file = tempfile::NamedTempFile::new().unwrap();
        load(file.path(), b"ca").store(servers(&["three:3"]), 1);
        ClusterCache::load(None, &[], b"").store(servers(&["three:3"]), 1);
    }
}
