//! The commands `quorid init` and `quorid join`: prepare the data directories of the first server
//! of a new cluster and of servers that join it.

use std::path::Path;

use quorid_node::new_cluster_id;
use quorid_runtime::seams::ThreadRandom;
use quorid_storage::{
    DIRECTORY_FORMATS, DataDirError, DataDirectory, Disk as _, ReadOnlyDataDirectory,
    ServerIdentity, remedy,
};

/// Prepares an empty data directory for the only server of a new cluster. Returns the cluster id.
///
/// The server forms the cluster at its first start. If the server is later started without this
/// directory, it refuses to form another cluster.
pub fn begin_cluster(directory: &Path, name: &str) -> Result<String, DataDirError> {
    let disk = DataDirectory::open(directory)?;
    let identity = ServerIdentity {
        format_version: DIRECTORY_FORMATS.newest,
        cluster_id: new_cluster_id(&ThreadRandom),
        server_id: 1,
        name: name.to_owned(),
        ..ServerIdentity::default()
    };
    let saved = disk.save_identity(&identity);
    saved.map_err(|error| DataDirError::Io {
        path: directory.display().to_string(),
        action: "write the identity",
        remedy: remedy(&error, /* is_alone */ true),
        error,
    })?;
    Ok(identity.cluster_id)
}

/// Returns true if a running server uses this data directory.
pub fn is_in_use(directory: &Path) -> bool {
    matches!(
        ReadOnlyDataDirectory::open(directory),
        Err(DataDirError::Locked { .. })
    )
}

/// Returns the client addresses of the members that a server knows, even while it runs.
pub fn known_members(directory: &Path) -> Vec<String> {
    let identity = quorid_storage::read_identity(directory).ok().flatten();
    let members = identity.into_iter().flat_map(|identity| identity.members);
    members.map(|member| member.client_address).collect()
}

/// Whether a data directory belongs to a cluster. Also true if its identity cannot be read.
pub fn has_data(directory: &Path) -> bool {
    directory.exists() && !matches!(quorid_storage::read_identity(directory), Ok(None))
}
