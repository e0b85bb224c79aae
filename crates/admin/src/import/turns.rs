//! Keeps the lines of one account in file order.

use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};

use quorid_directory::Username;
use tokio::sync::Mutex;

/// Locks by username, so that lines with the same username are imported one after the other, in the
/// order of the file.
pub(super) struct UsernameLocks(Vec<Mutex<()>>);

impl UsernameLocks {
    /// Number of locks. Usernames share them by hash, which keeps the memory constant.
    const STRIPES: usize = 1024;

    pub(super) fn new() -> Self {
        Self((0..Self::STRIPES).map(|_| Mutex::default()).collect())
    }

    pub(super) fn get(&self, username: &str) -> &Mutex<()> {
        let normal = Username::parse(username).map(|name| name.folded());
        let name = normal.as_ref().map_or(username, Username::as_str);
        let hash = BuildHasherDefault::<DefaultHasher>::new().hash_one(name);
        let stripe = usize::try_from(hash % Self::STRIPES as u64).unwrap_or_default();
        &self.0[stripe]
    }
}
