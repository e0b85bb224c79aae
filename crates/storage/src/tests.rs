//! Tests of data directories that are in use or have an unknown format.

use std::sync::Arc;

use tempfile::TempDir;

use super::*;

pub(crate) fn disk(folder: &TempDir) -> Arc<dyn Disk> {
    Arc::new(DataDirectory::open(&folder.path().join("data")).expect("a data directory"))
}

#[test]
fn a_second_server_on_the_same_data_directory_is_refused() {
    let folder = TempDir::new().expect("folder");
    let _first = disk(&folder);
    let second = DataDirectory::open(&folder.path().join("data")).expect_err("refused");
    assert!(matches!(second, DataDirError::Locked { .. }), "{second}");
}

#[test]
fn a_data_directory_of_an_unknown_format_is_refused() {
    let folder = TempDir::new().expect("folder");
    let identity = ServerIdentity {
        format_version: DIRECTORY_FORMATS.newest + 1,
        cluster_id: "c".to_owned(),
        server_id: 1,
        name: "s1".to_owned(),
        ..ServerIdentity::default()
    };
    disk(&folder).save_identity(&identity).expect("saved");
    let error = DataDirectory::open(&folder.path().join("data")).expect_err("refused");
    assert!(
        matches!(
            error,
            DataDirError::Format { found, .. } if found == DIRECTORY_FORMATS.newest + 1
        ),
        "{error}"
    );
}
