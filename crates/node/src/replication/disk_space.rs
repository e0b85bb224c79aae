//! Free disk space of all servers. While less than a majority of the servers has enough space, the
//! cluster refuses commands that make the directory larger. Otherwise servers with equal disks
//! would all run out of space and stop at the same time.

use std::{collections::BTreeMap, fmt, sync::Arc, time::Duration};

use futures_util::future::join_all;
use parking_lot::Mutex;
use quorid_net::named_server::NamedServer;
use quorid_storage::Disk;
use tokio::{
    sync::watch,
    time::{Instant, timeout},
};
use tracing::{info, warn};

use crate::{
    ClusterNodeConfig, NodeParts,
    peer::{network::PeerClientFactory, wire::proto},
    tasks::ticker,
    types::{current_members, voters},
};

/// Interval at which a server checks its free disk space and asks the other servers for theirs.
/// Under full load, a disk loses about 30 MB in this time.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// Time-out for another server's answer with its free disk space. The server is asked again in the
/// next round.
const ANSWER_TIMEOUT: Duration = Duration::from_millis(500);
/// Time without an answer after which a voter counts as having no free disk space.
const SILENCE_MAX: Duration = Duration::from_secs(30);

/// Free space on the disk of a server's data directory.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DiskSpace {
    /// Path of the server's data directory.
    pub data_dir: String,
    /// Number of free bytes on the disk of the data directory.
    pub free_bytes: u64,
    /// Number of bytes that should stay free on the disk, so that deletions and the cluster's own
    /// work remain possible.
    pub reserve_bytes: u64,
    /// True if the disk is low on space. Becomes true when the free space falls below the reserve,
    /// and false again when it is a quarter more than the reserve.
    pub is_low: bool,
}

/// Formats the free and the needed disk space, as in `12 MiB free in /var/lib/quorid, but needs 320
/// MiB`.
impl fmt::Display for DiskSpace {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mebibytes = |bytes: u64| bytes >> 20;
        write!(
            f,
            "{} MiB free in {}, but needs {} MiB",
            mebibytes(self.free_bytes),
            self.data_dir,
            mebibytes(required_bytes(self.is_low, self.reserve_bytes))
        )
    }
}

/// Reason why the cluster refuses commands that make the directory larger: no majority of the
/// voters has enough free disk space.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DiskShortage {
    /// Names and free disk space of the voters that are low on space; at least one voter.
    pub low: Vec<(String, DiskSpace)>,
    /// Names of the voters that do not answer the question for their free disk space.
    pub silent: Vec<String>,
}

impl DiskShortage {
    /// Names of the voters that need more free disk space, such as `n1, n2`.
    #[must_use]
    pub fn servers(&self) -> String {
        let names: Vec<&str> = self.low.iter().map(|(name, _)| name.as_str()).collect();
        names.join(", ")
    }
}

/// Formats the servers that are low on disk space, with their data directories and free space, for
/// admins.
impl fmt::Display for DiskShortage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let low = self
            .low
            .iter()
            .map(|(name, space)| format!("{name} has {space}"));
        let silent = self
            .silent
            .iter()
            .map(|name| format!("{name} does not answer"));
        let parts: Vec<String> = low.chain(silent).collect();
        f.write_str(&parts.join("; "))
    }
}

/// Checks this server's free disk space, and keeps the result of the last check.
pub(crate) struct DiskMonitor {
    disk: Arc<dyn Disk>,
    status: Mutex<DiskSpace>,
}

impl DiskMonitor {
    pub(crate) fn new(disk: Arc<dyn Disk>, config: &ClusterNodeConfig) -> Self {
        let monitor = Self {
            disk,
            status: Mutex::new(DiskSpace {
                data_dir: config.data_dir.display().to_string(),
                free_bytes: 0,
                reserve_bytes: config.disk_reserve_bytes,
                is_low: false,
            }),
        };
        monitor.refresh();
        monitor
    }

    /// The free disk space of this server at the last check.
    pub(crate) fn status(&self) -> DiskSpace {
        self.status.lock().clone()
    }

    /// The response to another server that asks for this server's free disk space.
    pub(crate) fn answer(&self) -> proto::RoomResponse {
        let status = self.status();
        proto::RoomResponse {
            data_dir: status.data_dir,
            free_bytes: status.free_bytes,
            reserve_bytes: status.reserve_bytes,
            is_low: status.is_low,
        }
    }

    /// Checks the free space of this server's disk. If the check fails, the result of the last
    /// check stays, because the next write will report the error.
    fn refresh(&self) {
        let Ok(free_bytes) = self.disk.free_bytes() else {
            return;
        };
        let mut status = self.status.lock();
        let was_low = status.is_low;
        status.free_bytes = free_bytes;
        status.is_low = free_bytes < required_bytes(was_low, status.reserve_bytes);
        match (was_low, status.is_low) {
            (false, true) => warn!(
                event = "disk_low",
                free_bytes,
                "low disk space: this server has {status}; enlarge the disk or free up space, \
                 because a server stops when its disk is full"
            ),
            (true, false) => info!(
                event = "disk_has_room",
                free_bytes, "disk space is sufficient again: {status}"
            ),
            (true, true) | (false, false) => {}
        }
    }
}

/// Number of free bytes that a disk needs to count as having enough space. A disk that was low
/// needs a quarter more than the reserve, so that the result does not change back and forth.
fn required_bytes(was_low: bool, reserve_bytes: u64) -> u64 {
    if was_low {
        reserve_bytes.saturating_add(reserve_bytes / 4)
    } else {
        reserve_bytes
    }
}

/// Free disk space of a voter, as far as this server knows it.
#[derive(Debug, Clone)]
enum VoterDisk {
    /// The voter has enough free space.
    Room,
    Low(DiskSpace),
    /// The voter has not answered for longer than [`SILENCE_MAX`].
    Silent,
}

/// For each other voter by server id, the time and the result of its last answer.
type LastAnswers = BTreeMap<u64, (Instant, VoterDisk)>;

/// Returns the reason to refuse commands that make the directory larger, if there is one. Full
/// disks of a minority are no reason, because the other servers can commit without them.
fn judge(voters: Vec<(String, VoterDisk)>) -> Option<DiskShortage> {
    let majority = voters.len() / 2 + 1;
    let with_room = voters
        .iter()
        .filter(|(_, disk)| matches!(disk, VoterDisk::Room))
        .count();
    let mut low = Vec::new();
    let mut silent = Vec::new();
    for (name, disk) in voters {
        match disk {
            VoterDisk::Room => {}
            VoterDisk::Low(space) => low.push((name, space)),
            VoterDisk::Silent => silent.push(name),
        }
    }
    // Silent voters alone are no shortage: without a majority, nothing is committed anyway.
    (with_room < majority && !low.is_empty()).then_some(DiskShortage { low, silent })
}

/// Checks this server's free disk space and asks the other voters for theirs, at regular intervals.
/// Every server does this, so that each can report a shortage and a new leader knows of it at once.
pub(crate) async fn watch_disks(
    parts: Arc<NodeParts>,
    shortage: watch::Sender<Option<Arc<DiskShortage>>>,
) {
    let peers = &parts.peers;
    let mut timer = ticker(CHECK_INTERVAL);
    let mut last_answers = LastAnswers::new();
    loop {
        timer.tick().await;
        let monitor = Arc::clone(&parts.local.disk_space);
        let refresh = move || monitor.refresh();
        if parts.threads.run_in_pool(refresh).await.is_err() {
            return;
        }
        let members = current_members(&parts.raft);
        let voters = voters(members.membership());
        let others = voters.iter().filter(|(id, _)| *id != peers.this());
        let requests = others.map(|(id, server)| async { (*id, ask(peers, *id, server).await) });
        let answers = join_all(requests).await;
        last_answers.retain(|id, _| voters.iter().any(|(voter, _)| voter == id));
        record_answers(&mut last_answers, answers);
        let statuses = voters.iter().map(|(id, server)| {
            let disk = match last_answers.get(id) {
                Some((at, _)) if at.elapsed() > SILENCE_MAX => VoterDisk::Silent,
                Some((_, disk)) => disk.clone(),
                // Every other voter has an entry, so this is the server itself.
                None => classify(parts.local.disk_space.status()),
            };
            (server.name.clone(), disk)
        });
        let current = judge(statuses.collect()).map(Arc::new);
        let before = shortage.send_replace(current.clone());
        log_change(before.as_deref(), current.as_deref());
    }
}

/// Records the answers of one round, in which `None` stands for a voter that did not answer.
fn record_answers(last_answers: &mut LastAnswers, answers: Vec<(u64, Option<VoterDisk>)>) {
    let now = Instant::now();
    for (id, answer) in answers {
        // A voter that has never answered counts as having room until `SILENCE_MAX` has passed.
        let last = last_answers.entry(id).or_insert((now, VoterDisk::Room));
        if let Some(disk) = answer {
            *last = (now, disk);
        }
    }
}

/// Logs the beginning and the end of a shortage.
fn log_change(before: Option<&DiskShortage>, current: Option<&DiskShortage>) {
    match (before, current) {
        (None, Some(shortage)) => warn!(
            event = "creates_refused",
            "the cluster is rejecting new accounts, groups and members until a majority of the \
             servers have enough disk space; {shortage}"
        ),
        (Some(_), None) => info!(
            event = "creates_accepted",
            "a majority of the servers have enough disk space: the cluster accepts new \
             accounts, groups and members again"
        ),
        (Some(_), Some(_)) | (None, None) => {}
    }
}

fn classify(space: DiskSpace) -> VoterDisk {
    if space.is_low {
        VoterDisk::Low(space)
    } else {
        VoterDisk::Room
    }
}

/// Asks another voter for its free disk space. Returns `None` if the voter does not answer.
async fn ask(peers: &PeerClientFactory, id: u64, server: &NamedServer) -> Option<VoterDisk> {
    let mut client = peers.vote_client(id, server);
    let answer = timeout(ANSWER_TIMEOUT, client.room(proto::RoomRequest {})).await;
    let answer = answer.ok()?.ok()?.into_inner();
    Some(classify(DiskSpace {
        data_dir: answer.data_dir,
        free_bytes: answer.free_bytes,
        reserve_bytes: answer.reserve_bytes,
        is_low: answer.is_low,
    }))
}

#[cfg(test)]
mod tests {
    use super::*;

    const MIB: u64 = 1 << 20;

    fn low(free_bytes: u64) -> VoterDisk {
        VoterDisk::Low(DiskSpace {
            data_dir: "/data".to_owned(),
            free_bytes,
            reserve_bytes: 256 * MIB,
            is_low: true,
        })
    }

    #[test]
    fn creates_are_refused_only_if_no_majority_has_room_and_some_disk_is_low() {
        use VoterDisk::{Room, Silent};
        let cases = [
            (vec![Room], false),
            (vec![low(0)], true),
            (vec![Room, Room, Room], false),
            (vec![low(0), Room, Room], false),
            (vec![low(0), low(0), Room], true),
            (vec![low(0), low(0), low(0)], true),
            // One of three voters does not answer, so a majority needs free disk space on both of
            // the other two.
            (vec![low(0), Silent, Room], true),
            (vec![Room, Silent, Room], false),
            // Without a majority, no command can be committed, so there is no need to refuse
            // commands because of full disks.
            (vec![Room, Silent, Silent], false),
            (vec![low(0), Room], true),
            (vec![low(0), low(0), Room, Room, Room], false),
            (vec![low(0), Silent, low(0), Room, Room], true),
        ];
        for (voters, refused) in cases {
            let shown = format!("{voters:?}");
            let voters = voters.into_iter().map(|space| ("s".to_owned(), space));
            assert_eq!(judge(voters.collect()).is_some(), refused, "{shown}");
        }
    }

    #[test]
    fn a_disk_that_was_low_needs_a_quarter_more_than_the_reserve() {
        for (was_low, free, reserve, expected) in [
            (false, 256, 256, false),
            (false, 255, 256, true),
            (true, 256, 256, true),
            (true, 319, 256, true),
            (true, 320, 256, false),
            // No disk is low on space if the configured reserve is 0.
            (false, 0, 0, false),
            (false, u64::MAX - 1, u64::MAX, true),
        ] {
            assert_eq!(
                free < required_bytes(was_low, reserve),
                expected,
                "{free} {reserve}"
            );
        }
    }

    #[test]
    fn admins_read_which_server_directory_and_figures() {
        let voters = [
            ("n1", low(12 * MIB)),
            ("n2", VoterDisk::Silent),
            ("n3", VoterDisk::Room),
        ];
        let voters = voters.map(|(name, space)| (name.to_owned(), space));
        let shortage = judge(voters.into()).expect("no majority has room");
        assert_eq!(
            shortage.to_string(),
            "n1 has 12 MiB free in /data, but needs 320 MiB; n2 does not answer"
        );
        assert_eq!(shortage.servers(), "n1");
    }
}
