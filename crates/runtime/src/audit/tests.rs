//! Tests of the audit log with renamed files, full disks and an unresponsive syslog.

use std::{
    fs,
    os::unix::{fs::symlink, net::UnixDatagram},
    time::Instant,
};

use super::*;
use crate::seams::SystemClock;

fn metrics() -> Arc<AuditMetrics> {
    let stuck = IntGauge::new("stuck", "stuck").unwrap();
    let lost = IntCounter::new("lost", "lost").unwrap();
    Arc::new(AuditMetrics::new(stuck, lost))
}

fn line(id: usize) -> AuditLine {
    AuditLine {
        id: id.to_string(),
        ..AuditLine::of_server("test")
    }
}

fn start(path: &Path) -> AuditLineQueue {
    let to = AuditLogDestination::File(path.to_owned());
    let health = metrics();
    AuditLineQueue::start(&to, None, "n1", Arc::new(SystemClock), health).expect("started")
}

async fn stuck_becomes(audit: &AuditLineQueue, stuck: i64) {
    let deadline = Instant::now() + Duration::from_secs(20);
    while audit.health.stuck.get() != stuck {
        assert!(Instant::now() < deadline, "it never is {stuck}");
        tokio::time::sleep(RETRY_PAUSE / 10).await;
    }
}

/// Reads the field `id` of each line of an audit log file.
fn ids(path: &Path) -> Vec<String> {
    let text = fs::read_to_string(path).expect("a file");
    let lines = text.lines().map(|line| {
        let line: serde_json::Value = serde_json::from_str(line).expect("JSON");
        assert_eq!(line["server"], "n1");
        line["id"].as_str().expect("an id").to_owned()
    });
    lines.collect()
}

#[tokio::test]
async fn lines_continue_in_a_new_file_after_log_rotation() {
    let dir = tempfile::tempdir().expect("a directory");
    let (path, old) = (dir.path().join("audit.log"), dir.path().join("audit.log.1"));
    let audit = start(&path);
    audit.write(line(1)).await;
    fs::rename(&path, &old).expect("moved");
    audit.write(line(2)).await;
    audit.write(line(3)).await;
    assert_eq!(ids(&old), ["1"]);
    assert_eq!(ids(&path), ["2", "3"]);
}

#[tokio::test]
async fn a_flood_of_denied_requests_pushes_out_no_other_line() {
    const BYTES_MAX: u64 = 8_000;
    let dir = tempfile::tempdir().expect("a directory");
    let path = dir.path().join("audit.log");
    let to = AuditLogDestination::File(path.clone());
    let audit = AuditLineQueue::start(&to, Some(BYTES_MAX), "n1", Arc::new(SystemClock), metrics());
    let audit = audit.expect("started");
    audit.write(line(0)).await;
    for id in 1..=200 {
        let denied = AuditLine {
            outcome: AuditedRequestOutcome::Refused,
            ..line(id)
        };
        audit.write(denied).await;
    }
    audit.write(line(201)).await;

    let kept = ids(&path);
    assert_eq!(kept[..2], ["0", "1"]);
    assert_eq!(kept.last().expect("a line"), "201");
    let overflow = ids(&dir.path().join("audit.log.denied"));
    assert_eq!(overflow.last().expect("a line"), "200");
    let files = fs::read_dir(dir.path()).expect("listed").flatten();
    let bytes: u64 = files
        .map(|file| file.metadata().expect("a file").len())
        .sum();
    assert!(bytes < BYTES_MAX / 2, "{bytes}");
}

#[tokio::test]
async fn a_full_disk_delays_no_request_and_lines_are_written_later() {
    let dir = tempfile::tempdir().expect("a directory");
    let path = dir.path().join("audit.log");
    symlink("/dev/full", &path).expect("linked");
    let audit = start(&path);
    // The writer thread removes the first audit line from the queue and keeps retrying it, so this
    // line does not count towards the queue's limit.
    audit.add(line(0));
    stuck_becomes(&audit, 1).await;
    // Overfills the audit log's queue by ten lines, which are dropped. The log reports its recovery
    // only when the queue is empty again.
    for id in 1..=WAITING_MAX + 10 {
        audit.add(line(id));
    }
    assert_eq!(audit.health.lost.get(), 10);

    fs::remove_file(&path).expect("removed");
    stuck_becomes(&audit, 0).await;
    let expected: Vec<_> = (0..=WAITING_MAX).map(|id| id.to_string()).collect();
    assert!(
        ids(&path) == expected,
        "not all lines, or not in their order"
    );
}

#[test]
fn an_incomplete_line_is_ended_before_the_next_one() {
    let dir = tempfile::tempdir().expect("a directory");
    let path = dir.path().join("audit.log");
    fs::write(&path, "{\"torn").expect("written");
    let mut file = sink::AuditLogFile::open(&path, None).expect("opened");
    let mut lines = b"{}\n{}\n".to_vec();
    file.write(&mut lines).expect("written");
    assert!(lines.is_empty());
    let text = fs::read_to_string(&path).expect("a file");
    assert_eq!(text, "{\"torn\n{}\n{}\n");
}

#[tokio::test]
async fn an_unresponsive_syslog_delays_callers_only_briefly() {
    let dir = tempfile::tempdir().expect("a directory");
    let path = dir.path().join("log");
    let syslog = UnixDatagram::bind(&path).expect("bound");
    let health = metrics();
    let sink = AuditLineSink::syslog(&path).expect("opened");
    let audit = AuditLineQueue::begin(
        sink,
        "syslog".to_owned(),
        "n1",
        Arc::new(SystemClock),
        health,
    );
    let audit = audit.expect("started");
    // Linux buffers some datagrams for a receiver that does not read them, so the test sends lines
    // until one fails.
    let deadline = Instant::now() + Duration::from_secs(60);
    let mut written = 0;
    while audit.health.stuck.get() == 0 {
        assert!(Instant::now() < deadline, "syslog takes everything");
        audit.write(line(written)).await;
        written += 1;
    }
    for _ in 0..written {
        syslog.recv(&mut [0; 1000]).expect("a message");
    }
    assert_eq!(audit.health.lost.get(), 0);
}

#[test]
fn syslog_gets_a_message_for_each_line() {
    let dir = tempfile::tempdir().expect("a directory");
    let path = dir.path().join("log");
    assert!(AuditLineSink::syslog(&path).is_err(), "nobody listens");
    let syslog = UnixDatagram::bind(&path).expect("bound");
    let mut sink = AuditLineSink::syslog(&path).expect("opened");
    sink.write(&mut b"{\"a\":1}\n{\"b\":2}\n".to_vec())
        .expect("sent");
    for expected in ["{\"a\":1}", "{\"b\":2}"] {
        let mut message = [0; 100];
        let bytes = syslog.recv(&mut message).expect("a message");
        let message = String::from_utf8_lossy(&message[..bytes]);
        let expected = format!("<86>quorid[{}]: {expected}", std::process::id());
        assert_eq!(message, expected);
    }
}

#[test]
fn a_bounded_log_keeps_its_newest_lines_in_two_files() {
    let folder = tempfile::tempdir().expect("a folder");
    let path = folder.path().join("audit.log");
    let mut file = sink::AuditLogFile::open(&path, Some(16)).expect("opened");
    for number in 100..105 {
        file.write(&mut format!("{number}\n").into_bytes())
            .expect("written");
    }
    let texts = ["audit.log.1", "audit.log"]
        .map(|name| fs::read_to_string(folder.path().join(name)).expect("read"));
    assert_eq!(texts, ["102\n103\n", "104\n"]);
}
