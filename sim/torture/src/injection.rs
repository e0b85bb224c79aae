//! Fault injection for the disk syncs of a running server: strace makes them fail or delays them.

use std::{
    fs,
    os::unix::fs::PermissionsExt as _,
    path::{Path, PathBuf},
    process::Stdio,
    time::Duration,
};

use anyhow::{Context as _, bail, ensure};
use rustix::process::{Pid, Signal, kill_process};
use tempfile::TempDir;
use tokio::{
    io::{AsyncBufReadExt as _, BufReader},
    process::{Child, Command},
    time::timeout,
};

/// System calls that sync Raft log, state and identity of a server to the disk.
const SYNCS: &str = "fsync,fdatasync,sync_file_range,msync,syncfs,sync";
/// Time limit for strace to attach to a process or to end.
const PATIENCE: Duration = Duration::from_secs(20);

/// An strace process that is attached to a server and injects faults into its disk syncs. When this
/// value is dropped, strace ends, and the syncs work normally again.
pub(crate) struct FsyncFaultInjectorProcess {
    strace: Child,
    output: PathBuf,
}

impl FsyncFaultInjectorProcess {
    /// Makes disk syncs of a process fail with EIO, without executing them. `after` syncs of each
    /// thread succeed before. With `once`, only one sync of a thread fails, otherwise all that
    /// follow.
    pub(crate) async fn fail(
        process: u32,
        after: u64,
        once: bool,
        output: PathBuf,
    ) -> anyhow::Result<Self> {
        let more = if once { "" } else { "+" };
        let how = format!("error=EIO:when={}{more}", after + 1);
        Self::attach(process, &how, output).await
    }

    /// Delays each disk sync of a process.
    pub(crate) async fn delay(process: u32, by: Duration, output: PathBuf) -> anyhow::Result<Self> {
        let how = format!("delay_enter={}", by.as_micros());
        Self::attach(process, &how, output).await
    }

    async fn attach(process: u32, how: &str, output: PathBuf) -> anyhow::Result<Self> {
        let mut strace = Command::new("strace")
            .args(["-f", "-p", &process.to_string(), "-o"])
            .arg(&output)
            .args(["-e", &format!("trace={SYNCS}")])
            .args(["-e", &format!("inject={SYNCS}:{how}")])
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(Stdio::piped())
            .kill_on_drop(true)
            .spawn()
            .context("cannot run strace")?;
        let said = strace
            .stderr
            .take()
            .context("reading the messages of strace")?;
        let mut lines = BufReader::new(said).lines();
        let attached = async {
            let mut all = String::new();
            while let Some(line) = lines.next_line().await? {
                if line.contains("attached") {
                    return Ok(());
                }
                all.push_str(&line);
            }
            bail!("strace cannot attach: {all}")
        };
        timeout(PATIENCE, attached)
            .await
            .context("strace did not attach in time")??;
        // All further messages of strace are read, because it blocks when the pipe is full.
        tokio::spawn(async move { while let Ok(Some(_)) = lines.next_line().await {} });
        Ok(Self { strace, output })
    }

    /// Returns the number of disk syncs that failed or were delayed so far.
    pub(crate) fn hits(&self) -> anyhow::Result<usize> {
        hits(&self.output)
    }

    /// Detaches strace from the server, and returns the number of disk syncs that failed or were
    /// delayed.
    pub(crate) async fn end(mut self) -> anyhow::Result<usize> {
        if let Some(id) = self.strace.id() {
            let id = i32::try_from(id).ok().and_then(Pid::from_raw);
            let id = id.context("strace's process id")?;
            kill_process(id, Signal::TERM).context("ending strace")?;
        }
        timeout(PATIENCE, self.strace.wait())
            .await
            .context("strace did not end in time")?
            .context("waiting for strace")?;
        self.hits()
    }

    /// Checks that strace can inject faults on this machine, with a `sleep` process as the target.
    pub(crate) async fn try_out(directory: &Path) -> anyhow::Result<()> {
        let mut victim = Command::new("sleep")
            .arg("60")
            .kill_on_drop(true)
            .spawn()
            .context("a process to try strace on")?;
        let id = victim.id().context("its id")?;
        let output = directory.join("strace-tried.txt");
        let injection = Self::fail(id, 0, false, output).await?;
        let hits = injection.end().await?;
        ensure!(
            hits == 0,
            "strace reports {hits} syncs of a process that makes none"
        );
        victim.kill().await.context("ending a process")
    }
}

fn hits(output: &Path) -> anyhow::Result<usize> {
    let text = fs::read_to_string(output);
    let text = text.with_context(|| format!("reading {}", output.display()))?;
    let hit = |line: &&str| line.contains("(INJECTED)") || line.contains("(DELAYED)");
    Ok(text.lines().filter(hit).count())
}

/// A program whose disk syncs are slow from its start. strace stops this program only at syncs. A
/// program to which strace is attached later is stopped at every system call, which costs more
/// time.
pub(crate) struct SlowFsyncTestProgram {
    directory: TempDir,
}

impl SlowFsyncTestProgram {
    /// Creates a script that starts the program with a delay for each disk sync.
    pub(crate) fn new(program: &Path, by: Duration) -> anyhow::Result<Self> {
        let directory = tempfile::Builder::new().prefix("quorid-").tempdir();
        let slow = Self {
            directory: directory.context("making a directory")?,
        };
        let (output, us) = (slow.directory.path().display(), by.as_micros());
        let program = program.display();
        // With `-D`, strace is not the parent of the program. So the process that runs this script
        // becomes the program itself, and strace ends with it.
        let script = format!(
            "#!/bin/sh\nexec strace -D -f --seccomp-bpf -qq -o '{output}/strace-'$$ -e trace={SYNCS} \
             -e inject={SYNCS}:delay_enter={us} '{program}' \"$@\"\n"
        );
        let path = slow.path();
        fs::write(&path, script).context("writing a script")?;
        fs::set_permissions(&path, fs::Permissions::from_mode(0o700))
            .context("making the script executable")?;
        Ok(slow)
    }

    pub(crate) fn path(&self) -> PathBuf {
        self.directory.path().join("program")
    }

    /// Returns the number of disk syncs that were delayed so far.
    pub(crate) fn hits(&self) -> anyhow::Result<usize> {
        let mut count = 0;
        for file in fs::read_dir(self.directory.path()).context("reading a directory")? {
            let file = file.context("reading a directory")?.path();
            if file != self.path() {
                count += hits(&file)?;
            }
        }
        Ok(count)
    }
}
