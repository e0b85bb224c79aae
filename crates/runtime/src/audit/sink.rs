//! Destinations of audit log lines: a file or the syslog socket.

use std::{
    fs::{self, File, OpenOptions},
    io::{self, ErrorKind, Write as _},
    os::unix::{
        fs::{FileExt as _, MetadataExt as _, OpenOptionsExt as _},
        net::UnixDatagram,
    },
    path::{Path, PathBuf},
    process,
};

use super::{AuditLogDestination, WRITE_TIMEOUT};

/// Path of the Unix socket of syslog or journald.
const SYSLOG_SOCKET: &str = "/dev/log";
/// Syslog priority of audit log lines: facility `authpriv`, severity `info`.
const SYSLOG_PRIORITY: u8 = 10 * 8 + 6;
/// Denied requests may fill 1/`DENIED_SHARE` of a file. Their overflow files get the same fraction
/// of the size limit.
const DENIED_SHARE: u64 = 4;

pub(super) enum AuditLineSink {
    File(AuditLogFile),
    Syslog {
        socket: UnixDatagram,
        /// Path of the syslog socket. The path is resolved for each message, because the syslog
        /// daemon may restart.
        path: PathBuf,
    },
}

impl AuditLineSink {
    pub(super) fn open(to: &AuditLogDestination, bytes_max: Option<u64>) -> io::Result<Self> {
        match to {
            AuditLogDestination::File(path) => AuditLogFile::open(path, bytes_max).map(Self::File),
            AuditLogDestination::Syslog => Self::syslog(Path::new(SYSLOG_SOCKET)),
        }
    }

    pub(super) fn syslog(path: &Path) -> io::Result<Self> {
        let socket = UnixDatagram::unbound()?;
        socket.set_write_timeout(Some(WRITE_TIMEOUT))?;
        let path = path.to_owned();
        // The socket is connected once at startup, so that a missing syslog daemon is reported then
        // and not with the first line.
        UnixDatagram::unbound()?.connect(&path)?;
        Ok(Self::Syslog { socket, path })
    }

    /// Counts the line of a denied request. Returns false if such lines have used up their share of
    /// the current file.
    pub(super) fn admit_denial(&mut self, bytes: usize) -> bool {
        let Self::File(file) = self else {
            return true;
        };
        file.denied_bytes += bytes as u64;
        // The current file gets half of `bytes_max`, and its predecessor the other half.
        file.bytes_max
            .is_none_or(|bytes_max| file.denied_bytes <= bytes_max / 2 / DENIED_SHARE)
    }

    /// Writes the lines that `admit_denial` did not admit to `<name>.denied`, and removes them from
    /// the buffer.
    pub(super) fn write_overflow(&self, lines: &mut Vec<u8>) -> io::Result<()> {
        match self {
            Self::File(file) if !lines.is_empty() => {
                let bytes_max = file.bytes_max.map(|bytes_max| bytes_max / DENIED_SHARE);
                AuditLogFile::open(&file.path.with_added_extension("denied"), bytes_max)?
                    .write(lines)
            }
            Self::File(_) | Self::Syslog { .. } => Ok(()),
        }
    }

    /// Writes audit log lines to their destination, and removes the written lines from the buffer.
    pub(super) fn write(&mut self, lines: &mut Vec<u8>) -> io::Result<()> {
        match self {
            Self::File(file) => file.write(lines),
            Self::Syslog { socket, path } => {
                while let Some(end) = lines.iter().position(|byte| *byte == b'\n') {
                    let mut message = format!("<{SYSLOG_PRIORITY}>quorid[{}]: ", process::id());
                    message += &String::from_utf8_lossy(&lines[..end]);
                    socket.send_to(message.as_bytes(), &*path)?;
                    lines.drain(..=end);
                }
                Ok(())
            }
        }
    }
}

/// Audit log file that log rotation may rename. The server then continues in a new file under the
/// old name.
pub(super) struct AuditLogFile {
    path: PathBuf,
    file: File,
    /// True if the audit log file ends with an incomplete line, because the disk was full.
    torn: bool,
    /// Limit for this file and its predecessor together. At half of it, the file is renamed to
    /// `<name>.1`.
    bytes_max: Option<u64>,
    /// Size of the lines of denied requests since this file was opened.
    denied_bytes: u64,
}

impl AuditLogFile {
    pub(super) fn open(path: &Path, bytes_max: Option<u64>) -> io::Result<Self> {
        let mut options = OpenOptions::new();
        let options = options.read(true).append(true).create(true).mode(0o640);
        let file = options.open(path)?;
        let bytes = file.metadata()?.len();
        let mut last_byte = *b"\n";
        if let Some(at) = bytes.checked_sub(1) {
            file.read_exact_at(&mut last_byte, at)?;
        }
        Ok(Self {
            path: path.to_owned(),
            file,
            torn: last_byte != *b"\n",
            bytes_max,
            denied_bytes: 0,
        })
    }

    pub(super) fn write(&mut self, lines: &mut Vec<u8>) -> io::Result<()> {
        if self.was_moved()? {
            *self = Self::open(&self.path, self.bytes_max)?;
        }
        if let Some(bytes_max) = self.bytes_max {
            let bytes = self.file.metadata()?.len();
            if bytes > 0 && bytes + lines.len() as u64 > bytes_max / 2 {
                fs::rename(&self.path, self.path.with_added_extension("1"))?;
                *self = Self::open(&self.path, self.bytes_max)?;
            }
        }
        if self.torn {
            // Ends the incomplete line in the file. The whole line is still in the buffer and is
            // written again.
            self.file.write_all(b"\n")?;
            self.torn = false;
        }
        let mut written = 0;
        let mut result = Ok(());
        while written < lines.len() && result.is_ok() {
            match self.file.write(&lines[written..]) {
                Ok(0) => result = Err(ErrorKind::WriteZero.into()),
                Ok(bytes) => written += bytes,
                Err(error) if error.kind() == ErrorKind::Interrupted => {}
                Err(error) => result = Err(error),
            }
        }
        let complete_bytes = lines[..written].iter().rposition(|byte| *byte == b'\n');
        let complete_bytes = complete_bytes.map_or(0, |end| end + 1);
        self.torn = complete_bytes < written;
        lines.drain(..complete_bytes);
        result
    }

    /// Returns true if the path of the audit log now leads to another file or to none, for example
    /// after log rotation.
    fn was_moved(&self) -> io::Result<bool> {
        let open = self.file.metadata()?;
        match fs::metadata(&self.path) {
            Ok(named) => Ok((named.dev(), named.ino()) != (open.dev(), open.ino())),
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(true),
            Err(error) => Err(error),
        }
    }
}
