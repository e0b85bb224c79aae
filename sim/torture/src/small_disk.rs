//! A small file system for one server, in an image file. A test can fill it completely.

use std::{
    fs::{self, File},
    io,
    path::{Path, PathBuf},
    process::Command,
};

use anyhow::{Context as _, bail};
use rustix::{
    fs::{FallocateFlags, fallocate},
    io::Errno,
};

/// Size of the small test file system in bytes. It holds the whole Raft log of a test. Unused
/// blocks of the image take no disk space.
const BYTES: u64 = 512 << 20;
/// Block size of the small test file system, in bytes.
const BLOCK: u64 = 4096;
const BALLAST: &str = "ballast";

/// A small file system, mounted at a server's data directory and unmounted on drop. If this program
/// is killed, the kernel removes the mount with its namespace.
pub(crate) struct DiskFullTestFileSystem {
    mounted: PathBuf,
}

impl DiskFullTestFileSystem {
    /// Creates a file system in the file `image`, and mounts it at the directory `on`, which is
    /// created.
    pub(crate) fn mount(image: &Path, on: &Path) -> anyhow::Result<Self> {
        let file =
            File::create_new(image).with_context(|| format!("making {}", image.display()))?;
        file.set_len(BYTES).context("making a small disk")?;
        fs::create_dir_all(on).with_context(|| format!("making {}", on.display()))?;
        // No blocks are reserved for root, because the servers may run as root and could use them.
        let block = BLOCK.to_string();
        run(Command::new("mkfs.ext4")
            .args(["-q", "-m", "0", "-b", &block])
            .arg(image))?;
        run(Command::new("mount")
            .args(["-o", "loop"])
            .arg(image)
            .arg(on))?;
        Ok(Self {
            mounted: on.to_owned(),
        })
    }

    /// Fills the small test disk completely with one large file. Blocks that a server frees later
    /// can be used again.
    pub(crate) fn fill(&self) -> anyhow::Result<()> {
        let ballast = File::create(self.ballast()).context("making ballast")?;
        let (mut length, mut step) = (0, BYTES);
        while step >= BLOCK {
            match fallocate(&ballast, FallocateFlags::empty(), length, step) {
                Ok(()) => length += step,
                Err(Errno::NOSPC) => step /= 2,
                Err(Errno::INTR) => {}
                Err(error) => return Err(error).context("filling a small disk"),
            }
        }
        Ok(())
    }

    /// Removes the large file that fills the test disk, so that the disk has free space again.
    pub(crate) fn free(&self) -> io::Result<()> {
        match fs::remove_file(self.ballast()) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
            Ok(()) | Err(_) => Ok(()),
        }
    }

    fn ballast(&self) -> PathBuf {
        self.mounted.join(BALLAST)
    }

    /// Checks that a small test disk can be created, filled and freed on this machine.
    pub(crate) fn try_out(directory: &Path) -> anyhow::Result<()> {
        let on = directory.join("disk-tried");
        let disk = Self::mount(&directory.join("disk-tried.img"), &on)?;
        disk.fill()?;
        let full = fs::write(on.join("more"), [0x51; 2 * BLOCK as usize]);
        match full {
            Err(error) if error.kind() == io::ErrorKind::StorageFull => {}
            Err(error) => {
                return Err(error)
                    .context("a write to the full disk failed with an unexpected error");
            }
            Ok(()) => bail!("a write to the full disk succeeded"),
        }
        disk.free().context("removing ballast")?;
        fs::write(on.join("more"), [0x51; 2 * BLOCK as usize]).context("using a freed disk")
    }
}

impl Drop for DiskFullTestFileSystem {
    fn drop(&mut self) {
        // A lazy unmount works although a server may still use the disk. The server ends soon
        // after.
        let _ = run(Command::new("umount").arg("--lazy").arg(&self.mounted));
    }
}

fn run(command: &mut Command) -> anyhow::Result<()> {
    let program = command.get_program().to_owned();
    let program = program.display();
    let output = command
        .output()
        .with_context(|| format!("cannot run {program}"))?;
    if output.status.success() {
        return Ok(());
    }
    let said = String::from_utf8_lossy(&output.stderr);
    bail!("{program} failed: {}", said.trim().replace('\n', ", "))
}
