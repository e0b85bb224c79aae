//! Events in the servers' log files: the JSON lines that have a field `event`.

use std::{
    fs::{self, File},
    io::{self, Read as _, Seek as _, SeekFrom},
    path::{Path, PathBuf},
    time::{SystemTime, UNIX_EPOCH},
};

use prost_types::Timestamp;
use serde_json::{Map, Value};

use super::{IntoTestbedIoError as _, TestbedResult};

/// An event from the log of a server.
#[derive(Debug, Clone, PartialEq)]
pub struct LogEvent {
    /// Time of the event, by the clock of the server's machine.
    pub at: SystemTime,
    /// Index of the server that logged the event.
    pub server: usize,
    /// Type of the event: `elected`, `follows`, `leader_gone`, `leader_lost`, `candidate`,
    /// `stepped_down`, `snapshot_installed` and others.
    pub event: String,
    /// Description of the log event for people.
    pub message: String,
    fields: Map<String, Value>,
}

impl LogEvent {
    /// Creates an event with the present time that does not come from a server's log.
    pub fn new(server: usize, event: &str, message: impl Into<String>) -> Self {
        Self {
            at: SystemTime::now(),
            server,
            event: event.to_owned(),
            message: message.into(),
            fields: Map::new(),
        }
    }

    /// Parses a line of a server's JSON log. `None` if the line is not JSON or has no event.
    pub fn parse(server: usize, line: &str) -> Option<Self> {
        let Value::Object(mut fields) = serde_json::from_str(line).ok()? else {
            return None;
        };
        let mut take = |key| match fields.remove(key) {
            Some(Value::String(text)) => Some(text),
            Some(_) | None => None,
        };
        let at = take("timestamp")?.parse::<Timestamp>().ok()?;
        Some(Self {
            at: SystemTime::try_from(at).unwrap_or(UNIX_EPOCH),
            server,
            event: take("event")?,
            message: take("message").unwrap_or_default(),
            fields,
        })
    }

    /// Value of a numeric field of the log event, such as `term` or `revision`.
    pub fn number(&self, field: &str) -> Option<u64> {
        self.fields.get(field)?.as_u64()
    }

    /// Value of a text field of the log event, such as `leader`.
    pub fn text(&self, field: &str) -> Option<&str> {
        self.fields.get(field)?.as_str()
    }

    /// Whether the log event has this type, such as `elected`.
    pub fn is(&self, event: &str) -> bool {
        self.event == event
    }
}

/// Reader of new events in the logs of all servers.
#[derive(Debug)]
pub struct LogReader {
    /// Path of each server's log file, and the number of bytes that were read from it.
    logs: Vec<(PathBuf, u64)>,
}

impl LogReader {
    /// Creates a reader that skips the events which the logs already contain.
    pub(super) fn at_end(logs: impl Iterator<Item = PathBuf>) -> TestbedResult<Self> {
        let mut reader = Self {
            logs: logs.map(|log| (log, 0)).collect(),
        };
        reader.new_events()?;
        Ok(reader)
    }

    /// Returns the events that the servers have logged since the last call, in the order of time.
    pub fn new_events(&mut self) -> TestbedResult<Vec<LogEvent>> {
        let mut events = Vec::new();
        for (server, (log, offset)) in self.logs.iter_mut().enumerate() {
            let (new_events, end) = read_from(server, log, *offset).or_cannot("read", &*log)?;
            *offset = end;
            events.extend(new_events);
        }
        events.sort_by_key(|event| event.at);
        Ok(events)
    }
}

/// Reads all events of a server's log. Returns none if the log file does not exist yet.
pub(super) fn read(server: usize, log: &Path) -> io::Result<Vec<LogEvent>> {
    read_from(server, log, 0).map(|(events, _)| events)
}

/// Reads the events of a server's log from the byte `start` on. Also returns the position after the
/// last complete line.
fn read_from(server: usize, log: &Path, start: u64) -> io::Result<(Vec<LogEvent>, u64)> {
    let mut file = match File::open(log) {
        Ok(file) => file,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok((Vec::new(), start)),
        Err(error) => return Err(error),
    };
    file.seek(SeekFrom::Start(start))?;
    let mut bytes = Vec::new();
    file.read_to_end(&mut bytes)?;
    let complete_bytes = bytes
        .iter()
        .rposition(|byte| *byte == b'\n')
        .map_or(0, |end| end + 1);
    let text = String::from_utf8_lossy(&bytes[..complete_bytes]);
    let event = |line| LogEvent::parse(server, line);
    Ok((
        text.lines().filter_map(event).collect(),
        start + complete_bytes as u64,
    ))
}

/// Last lines of a server's log for an error message. Events are replaced by their messages.
pub(super) fn last_words(log: &Path) -> String {
    const LINES: usize = 3;
    let Ok(bytes) = fs::read(log) else {
        return "nothing".to_owned();
    };
    let text = String::from_utf8_lossy(&bytes);
    let message = |line: &str| {
        LogEvent::parse(0, line).map_or_else(|| line.to_owned(), |event| event.message)
    };
    let mut lines: Vec<String> = text.lines().rev().take(LINES).map(message).collect();
    lines.reverse();
    if lines.is_empty() {
        "nothing".to_owned()
    } else {
        lines.join(" | ")
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    const FOLLOWS: &str = r#"{"timestamp":"2026-11-22T11:00:00.250123Z","level":"INFO","event":"follows","term":3,"leader":"s2","message":"s2 leads in term 3","target":"quorid_node::cluster"}"#;

    #[test]
    fn an_event_has_its_time_message_and_fields() {
        let event = LogEvent::parse(1, FOLLOWS).expect("an event");
        let since_1970 = event.at.duration_since(UNIX_EPOCH).expect("later");
        assert_eq!(since_1970, Duration::from_micros(1_795_345_200_250_123));
        assert_eq!(event.server, 1);
        assert!(event.is("follows"));
        assert_eq!(event.message, "s2 leads in term 3");
        assert_eq!(event.number("term"), Some(3));
        assert_eq!(event.text("leader"), Some("s2"));
        assert_eq!(event.number("leader"), None);
    }

    #[test]
    fn other_lines_and_incomplete_ones_are_not_events() {
        let table = [
            "",
            "error: cannot listen on 127.0.0.1:7400",
            r#"{"timestamp":"2026-11-22T11:00:00.25Z","level":"INFO","message":"waiting"}"#,
            r#"{"timestamp":"yesterday","event":"elected","message":"?"}"#,
            &FOLLOWS[..FOLLOWS.len() - 1],
            "[1]",
        ];
        for line in table {
            assert_eq!(LogEvent::parse(0, line), None, "{line}");
        }
    }

    #[test]
    fn the_last_lines_of_a_log_are_summarized_by_their_messages() {
        let dir = tempfile::tempdir().expect("directory");
        let log = dir.path().join("s1.log");
        assert_eq!(last_words(&log), "nothing");
        fs::write(&log, format!("a\nb\n{FOLLOWS}\nerror: no")).expect("written");
        assert_eq!(last_words(&log), "b | s2 leads in term 3 | error: no");
        assert_eq!(read(7, &log).expect("read").len(), 1);
    }

    #[test]
    fn new_events_returns_each_event_once_when_its_line_is_complete() {
        let dir = tempfile::tempdir().expect("directory");
        let log = dir.path().join("s1.log");
        let written = |text: &str| fs::write(&log, text).expect("written");
        let line = format!("{FOLLOWS}\n");
        written(&line);
        let mut reader = LogReader::at_end([log.clone()].into_iter()).expect("read");
        let mut new_events = || reader.new_events().expect("read").len();
        assert_eq!(new_events(), 0);
        written(&format!("{line}{FOLLOWS}"));
        assert_eq!(new_events(), 0);
        written(&format!("{line}{line}{line}"));
        assert_eq!(new_events(), 2);
        assert_eq!(new_events(), 0);
    }
}
