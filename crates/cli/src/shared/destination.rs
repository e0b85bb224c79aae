//! Output destinations of commands: a file that appears when it is complete, a device or a pipe, or
//! standard output.

use std::{
    fs::{self, File, OpenOptions},
    io::{self, BufWriter, Write},
    os::{
        fd::{AsFd, OwnedFd},
        unix::fs::{FileTypeExt as _, MetadataExt as _},
    },
    path::{Path, PathBuf},
};

pub(crate) use quorid_formats::csv_line;
use quorid_runtime::atomic_file::{AtomicFileError, AtomicFileWriter, partial_path};
use tokio::task::spawn_blocking;

use crate::shared::{
    errors::{CommandFailure, CommandResult, IntoCommandFailure as _},
    terminal::stdout_failed,
};

/// Argument that stands for standard input or standard output in place of a file name.
const STDIO: &str = "-";

/// Open destination for the output of a command: standard output, a file, a device or a pipe.
pub(crate) enum CliOutputDestination {
    /// The output is written to standard output.
    Stdout(BufWriter<io::Stdout>),
    /// A regular output file. It has a temporary name until it is complete, and is removed if the
    /// command fails before.
    File(AtomicFileWriter),
    /// A device or a pipe as output, which is written to directly and never replaced.
    Special(PathBuf, BufWriter<File>),
}

impl CliOutputDestination {
    /// Opens the file, device or pipe at `path`; standard output if the path is None or `-`. With
    /// `replace`, an existing regular file is replaced when the output is complete; otherwise it is
    /// an error.
    pub(crate) async fn open(path: Option<&Path>, replace: bool) -> CommandResult<Self> {
        let Some(path) = path.filter(|path| *path != Path::new(STDIO)) else {
            return Ok(Self::Stdout(BufWriter::new(io::stdout())));
        };
        match AtomicFileWriter::create(path, replace) {
            Ok(file) => Ok(Self::File(file)),
            Err(AtomicFileError::Special(_)) => Self::special(path.to_owned()).await,
            Err(error) => Err(error.into()),
        }
    }

    /// Like [`open`](Self::open), and always replaces an existing file.
    pub(crate) async fn overwrite(path: Option<&Path>) -> CommandResult<Self> {
        Self::open(path, true).await
    }

    /// Opens a device or a pipe for output. Opening a pipe blocks until another process reads it,
    /// so it runs in a separate thread and Ctrl-C still ends the command.
    async fn special(path: PathBuf) -> CommandResult<Self> {
        let target = path.clone();
        // The output is appended, because a path such as /dev/stderr may stand for another
        // program's open file, which already has content.
        let opened = spawn_blocking(move || OpenOptions::new().append(true).open(target));
        let opened = opened
            .await
            .or_failure(CommandFailure::fault, "opening a file")?;
        match opened {
            Ok(file) => Ok(Self::Special(path, BufWriter::new(file))),
            Err(error) => Err(not_written(Some(&path), error)),
        }
    }

    /// Writes all bytes to the output destination. The error message names the destination.
    pub(crate) fn add(&mut self, bytes: &[u8]) -> CommandResult {
        let written = self.write_all(bytes);
        written.map_err(|error| not_written(self.path(), error))
    }

    /// Completes the output; a regular file gets its final name. Returns the path, or None for
    /// standard output.
    pub(crate) fn finish(mut self) -> CommandResult<Option<PathBuf>> {
        let path = self.path().map(Path::to_owned);
        let finished = match self {
            Self::Stdout(_) | Self::Special(..) => self.flush(),
            Self::File(file) => file.put_in_place(),
        };
        finished.map_err(|error| not_written(path.as_deref(), error))?;
        Ok(path)
    }

    fn path(&self) -> Option<&Path> {
        match self {
            Self::Stdout(_) => None,
            Self::File(file) => Some(file.path()),
            Self::Special(path, _) => Some(path),
        }
    }
}

impl Write for CliOutputDestination {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        match self {
            Self::Stdout(writer) => writer.write(bytes),
            Self::File(file) => file.write(bytes),
            Self::Special(_, writer) => writer.write(bytes),
        }
    }

    fn flush(&mut self) -> io::Result<()> {
        match self {
            Self::Stdout(writer) => writer.flush(),
            Self::File(file) => file.flush(),
            Self::Special(_, writer) => writer.flush(),
        }
    }
}

/// Fails if writing the output would overwrite the input: if both are the same file, also under
/// different names, or if the input is the temporary file of the output. `option` is the name of
/// the output's option, for the error message.
pub(crate) fn check_not_overwritten(input: &Path, output: &Path, option: &str) -> CommandResult {
    let input_id = file_id(input, io::stdin());
    let temp_id = partial_path(output).and_then(|temp_path| file_id(&temp_path, io::stdout()));
    let is_overwritten =
        input_id.is_some() && (input_id == file_id(output, io::stdout()) || input_id == temp_id);
    if !is_overwritten {
        return Ok(());
    }
    let input = input.display();
    let output = output.display();
    let why = format!("{option} `{output}` would overwrite the input file `{input}`");
    Err(CommandFailure::usage(why).hint(format!("{option} with another name")))
}

/// Returns the device and inode of a file or a pipe, to detect a command whose output would
/// overwrite its input. None for a character device, such as a terminal or /dev/null, because it
/// can be input and output at once. If `path` is `-`, `stream` is examined instead.
fn file_id(path: &Path, stream: impl AsFd) -> Option<(u64, u64)> {
    let metadata = if path == Path::new(STDIO) {
        let stream: OwnedFd = stream.as_fd().try_clone_to_owned().ok()?;
        File::from(stream).metadata()
    } else {
        fs::metadata(path)
    };
    // A file that does not exist cannot be the same as another file. A file that cannot be read is
    // refused when it is opened.
    let metadata = metadata.ok()?;
    (!metadata.file_type().is_char_device()).then(|| (metadata.dev(), metadata.ino()))
}

/// Failure of a write to the file at `path`, or to standard output if there is no path.
pub(crate) fn not_written(path: Option<&Path>, error: io::Error) -> CommandFailure {
    let Some(path) = path else {
        return stdout_failed(error);
    };
    let why = format!("cannot write `{}`: {error}", path.display());
    CommandFailure::write_failed(why, &error)
}

impl From<AtomicFileError> for CommandFailure {
    fn from(error: AtomicFileError) -> Self {
        let message = error.to_string();
        match error {
            AtomicFileError::Exists(_) => Self::usage(message).hint("another name, or --replace"),
            AtomicFileError::Directory(directory) => {
                Self::usage(message).hint(format!("a file name, such as {directory}/accounts"))
            }
            AtomicFileError::Special(_) | AtomicFileError::Busy(_) => {
                Self::usage(message).hint("another name")
            }
            AtomicFileError::Io { error, .. } => Self::write_failed(message, &error),
        }
    }
}
