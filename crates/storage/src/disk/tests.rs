use std::{env, os::unix::fs::chown};

use tempfile::TempDir;

use super::*;
use crate::limited_process;

/// Whether the advice in an error message is to give up the data directory.
fn loses(remedy: &str) -> bool {
    remedy.contains("quorid cluster replace")
}

fn why_not(opened: io::Result<Arc<dyn DurableRaftLog>>) -> io::Error {
    match opened {
        Ok(_) => panic!("it was opened"),
        Err(error) => error,
    }
}

#[test]
fn only_damage_is_a_reason_to_replace_the_server() {
    let folder = TempDir::new().expect("a folder");
    let directory = DataDirectory::open(folder.path()).expect("a directory");
    let options = LogOptions::default();
    drop(directory.open_log(&options).expect("a log"));
    let log = folder.path().join(LOG);
    let file = crate::wal::tests::last_log_file(folder.path());

    let whole = fs::read(&file).expect("read");
    fs::write(&file, [[0xff; 64].as_slice(), &whole].concat()).expect("damaged");
    let damaged = why_not(directory.open_log(&options));
    assert!(loses(remedy(&damaged, false)), "{damaged}");

    fs::rename(&log, folder.path().join("elsewhere")).expect("moved");
    fs::write(&log, "").expect("a file in its place");
    let elsewhere = why_not(directory.open_log(&options));
    assert!(!loses(remedy(&elsewhere, false)), "{elsewhere}");
    let shown = log.display().to_string();
    assert!(elsewhere.to_string().starts_with(&shown), "{elsewhere}");
}

#[test]
fn an_inaccessible_identity_is_not_reported_as_damaged() {
    let folder = TempDir::new().expect("a folder");
    let hint = || {
        let error = DataDirectory::open(folder.path()).expect_err("no identity");
        (error.hint(), error.to_string())
    };
    let identity = folder.path().join(IDENTITY);
    fs::create_dir(&identity).expect("a folder in its place");
    let (unreadable, why) = hint();
    assert!(!loses(unreadable), "{why}");
    fs::remove_dir(&identity).expect("removed");
    fs::write(&identity, "{").expect("half of it");
    let (damaged, why) = hint();
    assert!(loses(damaged), "{why}");
}

#[test]
fn an_identity_that_root_writes_belongs_to_the_owner_of_the_directory() {
    let folder = TempDir::new().expect("a folder");
    let directory = DataDirectory::open(folder.path()).expect("a directory");
    // Other users than root cannot change the owner of a file.
    if geteuid().is_root() {
        chown(folder.path(), Some(12_345), Some(12_346)).expect("given away");
    }
    directory
        .save_identity(&ServerIdentity::default())
        .expect("written");
    let owner = |path: &Path| {
        let found = fs::metadata(path).expect("a file");
        (found.uid(), found.gid())
    };
    assert_eq!(owner(&folder.path().join(IDENTITY)), owner(folder.path()));
}

#[test]
fn cluster_secrets_are_private_and_a_damaged_file_is_named() {
    let folder = TempDir::new().expect("a folder");
    let directory = DataDirectory::open(folder.path()).expect("a directory");
    assert!(directory.cluster_secrets().expect("no file").is_empty());
    let secrets = [[1; 32], [2; 32]];
    directory.save_cluster_secrets(&secrets).expect("written");
    assert_eq!(directory.cluster_secrets().expect("read"), secrets);
    let path = folder.path().join(CLUSTER_SECRETS);
    let mode = fs::metadata(&path).expect("a file").permissions().mode();
    assert_eq!(mode & 0o777, 0o600);

    fs::write(&path, b"something else").expect("damaged");
    let error = directory.cluster_secrets().expect_err("damaged");
    assert!(error.to_string().contains(&path.display().to_string()));
    drop(directory);
    let directory = DataDirectory::open(folder.path()).expect("it opens");
    directory.save_cluster_secrets(&secrets).expect("replaced");
    assert_eq!(directory.cluster_secrets().expect("read"), secrets);
}

#[test]
fn an_inaccessible_file_is_reported_with_its_owner() {
    let folder = TempDir::new().expect("a folder");
    let this = geteuid().as_raw();
    // Only root can change the owner of a file. For other users, the test checks `/`, which belongs
    // to root.
    let (path, owner) = if geteuid().is_root() {
        let file = folder.path().join("log");
        fs::write(&file, "").expect("a file");
        chown(&file, Some(12_345), None).expect("given away");
        (folder.path().to_owned(), 12_345)
    } else {
        (PathBuf::from("/"), 0)
    };
    let denied = with_cause(&path, &io::ErrorKind::PermissionDenied.into());
    let text = denied.to_string();
    assert!(
        text.contains(&format!("belongs to user {owner}, ")),
        "{text}"
    );
    assert!(text.contains(&format!("runs as user {this}")), "{text}");
    assert!(!loses(remedy(&denied, false)));
}

/// Environment variable that tells the test to run in a process with a low limit of open files.
const FEW_FILES: &str = "QUORID_TEST_FEW_FILES";

#[test]
fn too_few_open_files_are_named_and_no_reason_to_remove_anything() {
    if env::var_os(FEW_FILES).is_none() {
        limited_process::passes(
            "ulimit -n 40",
            module_path!(),
            "too_few_open_files_are_named_and_no_reason_to_remove_anything",
            (FEW_FILES, "1"),
        );
        return;
    }
    let folder = TempDir::new().expect("a folder");
    let directory = DataDirectory::open(folder.path()).expect("a directory");
    let mut open = Vec::new();
    while let Ok(file) = File::open(folder.path()) {
        open.push(file);
    }
    let error = why_not(directory.open_log(&LogOptions::default()));
    drop(open);
    assert!(
        error.to_string().contains("limited to 40 open files"),
        "{error}"
    );
    assert!(!loses(remedy(&error, false)), "{error}");
}
