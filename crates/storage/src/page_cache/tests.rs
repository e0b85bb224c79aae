//! Tests with the real page cache, on ext4 in an image file. `make disk-test` runs them in a mount
//! namespace.

use std::{
    fs,
    os::unix::fs::FileExt as _,
    process::Command,
    sync::{Arc, mpsc},
};

use tempfile::TempDir;

use crate::{
    DataDirectory, Disk as _, DurableRaftLog, LogOptions, ReadOnlyDataDirectory, disk,
    wal::tests::{append, entries},
};

/// A mounted file system on a loop device.
struct Image(TempDir);

impl Image {
    fn new() -> Self {
        let image = Self(TempDir::new().expect("a folder"));
        // The image is on a tmpfs, which can be made too small for it. A journal would make a
        // failed write final.
        image.run(
            "mkdir disk mounted && mount -t tmpfs none disk && truncate -s 16M disk/image &&
             mkfs.ext4 -q -b 4096 -O ^has_journal -E lazy_itable_init=0 disk/image && mount -o loop disk/image mounted",
        );
        image
    }

    fn shell(&self, script: &str) -> Command {
        let mut command = Command::new("sh");
        command.args(["-c", script]).current_dir(self.0.path());
        command
    }

    fn run(&self, script: &str) {
        let status = self.shell(script).status().expect("a shell");
        assert!(status.success(), "{script}");
    }

    fn directory(&self) -> DataDirectory {
        DataDirectory::open(&self.0.path().join("mounted/data")).expect("a directory")
    }

    fn log(&self) -> Arc<dyn DurableRaftLog> {
        let log = self.directory().open_log(&LogOptions::default());
        log.expect("a log")
    }

    /// Runs `work` while the disk fails all writes to blocks of zeros.
    fn failing<T>(&self, work: impl FnOnce() -> T) -> T {
        self.run(
            "sync -f mounted && fallocate --dig-holes disk/image &&
             mount -o remount,size=$(du -k disk/image | cut -f1)k disk",
        );
        let result = work();
        self.run("mount -o remount,size=32M disk");
        result
    }

    fn reboot(&self) {
        self.run("umount mounted && mount -o loop disk/image mounted");
    }

    /// Changes the first entry of the log on the disk, and not in the cache.
    fn damage_first_entry(&self) {
        let path = self.0.path().join("disk/image");
        let content = fs::read(&path).expect("read");
        let at = content
            .windows(100)
            .position(|window| window == [b'x'; 100]);
        let file = disk::private().open(path).expect("opened");
        let written = file.write_all_at(b"y", at.expect("an entry") as u64);
        written.expect("written");
    }
}

impl Drop for Image {
    fn drop(&mut self) {
        // If this fails, the mounts end with their namespace.
        let _ = self.shell("umount -l mounted disk").status();
    }
}

#[test]
#[ignore = "needs root and loop devices"]
fn entries_that_a_restart_finds_after_a_failed_sync_survive_a_reboot() {
    let image = Image::new();
    let log = image.log();
    append(&*log, 0, 3);
    let failed = image.failing(|| {
        let (done, flushed) = mpsc::channel();
        let done = Box::new(move |result| drop(done.send(result)));
        log.append(entries(3, 200), done).expect("queued");
        flushed.recv().expect("told")
    });
    failed.expect_err("the sync fails");
    drop(log);

    let log = image.log();
    let next = log.state().last.expect("an entry").index + 1;
    append(&*log, next, 210 - next);
    drop(log);
    image.reboot();
    assert_eq!(
        image.log().read(0, u64::MAX).expect("read"),
        entries(0, 210)
    );
}

#[test]
#[ignore = "needs root and loop devices"]
fn a_state_is_opened_without_the_writes_of_a_failed_sync() {
    let image = Image::new();
    let open = || {
        image
            .directory()
            .open_state("state", false)
            .expect("a file")
    };
    let file = open();
    file.write(0, &[0; 4096]).expect("written");
    let failed = image.failing(|| file.write(0, &[1; 4096]).and_then(|()| file.sync_data()));
    failed.expect_err("the sync fails");
    drop(file);
    let mut found = [9];
    open().read(0, &mut found).expect("read");
    assert_eq!(found, [0]);
}

#[test]
#[ignore = "needs root and loop devices"]
fn the_scrub_finds_damage_that_the_cache_hides() {
    let image = Image::new();
    let log = image.log();
    (0..100).for_each(|index| append(&*log, index, 1));
    assert!(log.scrub().expect("scrubbed").is_none());
    image.damage_first_entry();
    assert!(log.scrub().expect("scrubbed").is_some());
}

#[test]
#[ignore = "needs root and loop devices"]
fn a_check_finds_damage_that_the_cache_hides() {
    let image = Image::new();
    append(&*image.log(), 0, 100);
    image.damage_first_entry();
    let directory = ReadOnlyDataDirectory::open(&image.0.path().join("mounted/data"));
    let directory = directory.expect("a directory");
    directory.evict();
    directory.log().expect_err("damaged");
}
