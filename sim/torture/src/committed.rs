//! Reads the Raft logs of stopped servers from their data directories, and compares them.

use std::{collections::BTreeMap, path::Path};

use anyhow::Context as _;
use quorid_history::witness::CommittedRaftLog;
use quorid_storage::{
    DataDirectory, Disk as _, LogOptions, LogPayload, RaftLogPosition, RaftLogSummary,
};

/// Raft log of one stopped server.
pub(crate) struct StoppedServerRaftLog {
    name: String,
    state: RaftLogSummary,
    entries: Vec<(RaftLogPosition, LogPayload)>,
    /// Log indexes of checkpoints that were ahead of the Raft log when the server started.
    ahead: Vec<u64>,
}

/// Reads the Raft log of a stopped server. `ahead` are the log indexes of checkpoints that were
/// ahead of the log at a start.
pub(crate) fn read(
    name: &str,
    data_dir: &Path,
    ahead: Vec<u64>,
) -> anyhow::Result<StoppedServerRaftLog> {
    let read = || {
        let log = DataDirectory::open(data_dir)?.open_log(&LogOptions::default())?;
        Ok::<_, anyhow::Error>(StoppedServerRaftLog {
            name: name.to_owned(),
            state: log.state(),
            entries: log.read(0, u64::MAX)?,
            ahead,
        })
    };
    read().with_context(|| format!("reading the log of {name}"))
}

/// Merges the Raft logs of all servers into the committed log, and returns it with all violations.
/// Each server must have applied everything up to `applied`.
pub(crate) fn compare(
    logs: &[StoppedServerRaftLog],
    applied: u64,
) -> (CommittedRaftLog, Vec<String>) {
    let mut committed = CommittedRaftLog::new();
    let mut violations = Vec::new();
    // Log entries by term and index. These two identify an entry, because a term has at most one
    // leader.
    let mut made: BTreeMap<RaftLogPosition, &LogPayload> = BTreeMap::new();
    // Server id of the leader of each Raft term.
    let mut leaders: BTreeMap<u64, u64> = BTreeMap::new();
    for log in logs {
        let name = &log.name;
        let begin = match log.state.purged {
            None => 0,
            // After `kill -9`, the server's state had committed entries that its own Raft log had
            // lost. The log then starts again after the checkpoint.
            Some(purged) if log.ahead.contains(&purged.index) => purged.index + 1,
            Some(purged) => {
                violations.push(format!(
                    "the log of {name} was purged up to entry {purged}, but must be complete"
                ));
                0
            }
        };
        if let Some(vote) = log.state.vote.filter(|vote| vote.committed) {
            let leader = *leaders.entry(vote.term).or_insert(vote.candidate);
            if leader != vote.candidate {
                violations.push(format!(
                    "two leaders in term {}, according to {name}",
                    vote.term
                ));
            }
        }
        let end = begin + log.entries.len() as u64;
        if end <= applied {
            violations.push(format!(
                "{name} applied entry {applied}, but its log ends before entry {end}"
            ));
        }
        let own = log.state.committed.map_or(0, |last| last.index);
        for ((at, payload), expected) in log.entries.iter().zip(begin..) {
            if at.index != expected {
                violations.push(format!(
                    "{name} lacks entry {expected}; its next one is {at}"
                ));
                break;
            }
            if *made.entry(*at).or_insert(payload) != payload {
                violations.push(format!(
                    "entry {at} of {name} differs from that of other servers"
                ));
            }
            if at.index > own.max(applied) {
                continue;
            }
            let known = committed
                .entry(at.index)
                .or_insert_with(|| (at.term, payload.clone()));
            if (known.0, &known.1) != (at.term, payload) {
                violations.push(format!(
                    "committed logs differ at index {}: the entry has term {}, but {} on {name}",
                    at.index, known.0, at.term
                ));
            }
        }
    }
    for log in logs {
        if let Some(purged) = log.state.purged
            && let Some((term, _)) = committed.get(&purged.index)
            && *term != purged.term
        {
            let name = &log.name;
            violations.push(format!(
                "the log of {name} starts after entry {purged}, which has term {term} on other servers"
            ));
        }
    }
    (committed, violations)
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use quorid_directory::{
        AttributeEdit, ClientAddress, Command, CommonName, FullName, ObjectId, ObjectKind,
        Operation as Change, Principal, RequestId, Revision, Time, Username,
    };
    use quorid_history::{
        AccountOrGroupSeenByTestClient, RecordedClientOperation, TestClientRequest,
        TestClientResponse, chance::SeededRandomGenerator, witness,
    };
    use quorid_state::encode_command;
    use quorid_storage::StoredRaftVote;

    use super::*;

    const NOW_MS: u64 = 1_750_000_000_000;

    fn username(number: u8) -> Username {
        Username::parse(&format!("name-{number}")).unwrap()
    }

    fn create(number: u8) -> Command {
        let mut chance = SeededRandomGenerator::new(u64::from(number), "requests");
        Command {
            request: RequestId::new(Revision(0), chance.next()),
            time: Time(NOW_MS),
            client: ClientAddress::parse("127.0.0.1:1").unwrap(),
            principal: Principal::Admin(CommonName::from_certificate("olga")),
            operation: Change::Create {
                id: ObjectId::from_bytes([number; 16]),
                kind: ObjectKind::User,
                edits: vec![
                    AttributeEdit::username(&username(number)),
                    AttributeEdit::full_name(&FullName::parse("Somebody").unwrap()),
                ],
                verifier: None,
                members: Vec::new(),
            },
        }
    }

    fn entry(number: u8) -> LogPayload {
        LogPayload::Command(Bytes::from(encode_command(&create(number))))
    }

    fn server(name: &str, entries: &[(u64, LogPayload)]) -> StoppedServerRaftLog {
        let at = |index: usize| RaftLogPosition {
            term: entries[index].0,
            index: index as u64,
        };
        let placed = entries.iter().enumerate();
        let placed = placed.map(|(index, (_, payload))| (at(index), payload.clone()));
        StoppedServerRaftLog {
            name: name.to_owned(),
            entries: placed.collect(),
            state: RaftLogSummary {
                last: Some(at(entries.len() - 1)),
                committed: Some(at(entries.len() - 1)),
                ..RaftLogSummary::default()
            },
            ahead: Vec::new(),
        }
    }

    /// Test data: a Raft log in which one client creates two accounts, one after the other.
    fn log() -> Vec<(u64, LogPayload)> {
        let payloads = [LogPayload::Blank, entry(1), entry(2)];
        payloads.map(|payload| (1, payload)).into()
    }

    fn acknowledged(number: u8) -> RecordedClientOperation {
        let command = create(number);
        let Change::Create { id, .. } = command.operation else {
            panic!("it is a creation");
        };
        let username = username(number);
        let index = u64::from(number);
        let name = quorid_history::UsernameWithAlternateSpelling {
            spelled: username.as_str().to_owned(),
            login_name: username,
        };
        RecordedClientOperation {
            login: None,
            client: "a".to_owned(),
            request: TestClientRequest::Create {
                request: command.request,
                login_name: name.clone(),
                real_name: "Somebody".to_owned(),
                numbered: false,
            },
            cell: 1,
            called_at: 2 * index,
            returned_at: 2 * index + 1,
            returned_ms: NOW_MS + index,
            committed: u64::MAX,
            answer: TestClientResponse::Account {
                account: AccountOrGroupSeenByTestClient {
                    id: id.to_string(),
                    login_name: name.spelled,
                    real_name: "Somebody".to_owned(),
                    version: format!("{index:x}"),
                    attributes: BTreeMap::new(),
                },
                revision: index,
            },
        }
    }

    fn check(log: &[(u64, LogPayload)]) -> Vec<String> {
        let servers = [server("s1", log), server("s2", log)];
        let (committed, mut violations) = compare(&servers, 2);
        let history = [acknowledged(1), acknowledged(2)];
        violations.extend(witness::check(&committed, &history, &[], None, None).violations);
        violations
    }

    #[test]
    fn logs_that_agree_with_each_other_and_the_history_are_fine() {
        assert_eq!(check(&log()), Vec::<String>::new());
    }

    #[test]
    fn an_acknowledged_change_that_is_in_no_log_is_found() {
        let mut lost = log();
        lost[2] = (1, LogPayload::Blank);
        let violations = check(&lost);
        let told = |violation: &String| violation.starts_with("an acknowledged change is lost");
        assert!(violations.iter().any(told), "{violations:?}");
    }

    #[test]
    fn logs_that_differ_are_found() {
        let mut other = log();
        other[2] = (1, entry(3));
        let mut later = log();
        later[2] = (2, entry(2));
        let short = log()[..2].to_vec();
        let table = [
            (other, "entry 2@1 of s2 differs from that of other servers"),
            (
                later,
                "committed logs differ at index 2: the entry has term 1, but 2 on s2",
            ),
            (short, "s2 applied entry 2, but its log ends before entry 2"),
        ];
        for (log_of_s2, expected) in table {
            let (_, violations) = compare(&[server("s1", &log()), server("s2", &log_of_s2)], 2);
            let told = |violation: &String| violation.starts_with(expected);
            assert!(violations.iter().any(told), "{expected}: {violations:?}");
        }
    }

    #[test]
    fn logs_that_were_cut_and_second_leaders_are_found() {
        let vote = |candidate| StoredRaftVote {
            term: 4,
            candidate,
            committed: true,
        };
        let mut servers = [server("s1", &log()), server("s2", &log())];
        servers[0].state.vote = Some(vote(1));
        servers[1].state.vote = Some(vote(2));
        servers[1].entries.remove(0);
        servers[1].state.purged = Some(RaftLogPosition { term: 1, index: 0 });
        let (_, violations) = compare(&servers, 1);
        for expected in [
            "the log of s2 was purged up to entry",
            "two leaders in term 4",
            "s2 lacks entry 0",
        ] {
            let told = |violation: &String| violation.starts_with(expected);
            assert!(violations.iter().any(told), "{expected}: {violations:?}");
        }
    }

    #[test]
    fn a_log_may_begin_behind_a_checkpoint_that_its_end_was_lost_before() {
        let mut servers = [server("s1", &log()), server("s2", &log())];
        servers[1].entries.remove(0);
        servers[1].state.purged = Some(RaftLogPosition { term: 1, index: 0 });
        servers[1].ahead = vec![0];
        let (committed, violations) = compare(&servers, 2);
        assert_eq!(violations, Vec::<String>::new());
        assert_eq!(committed.len(), 3);
        servers[1].state.purged = Some(RaftLogPosition { term: 9, index: 0 });
        let (_, violations) = compare(&servers, 2);
        assert_eq!(
            violations,
            ["the log of s2 starts after entry 0@9, which has term 1 on other servers"]
        );
        // Only the Raft log of s2 is compared now. It starts after entry 0, so that entry is in no
        // compared log.
        servers.swap(0, 1);
        let (committed, _) = compare(&servers[..1], 2);
        let told = witness::check(&committed, &[], &[], None, None).violations;
        let missing = "log entry 0 is missing: no server was seen to commit it";
        assert!(told.iter().any(|told| told == missing), "{told:?}");
    }

    #[test]
    fn what_wasnt_committed_may_differ() {
        let mut behind = server("s2", &[log(), vec![(1, entry(3))]].concat());
        behind.state.committed = Some(RaftLogPosition { term: 1, index: 2 });
        let ahead = server("s1", &[log(), vec![(2, LogPayload::Blank)]].concat());
        let (committed, violations) = compare(&[ahead, behind], 2);
        assert_eq!(violations, Vec::<String>::new());
        assert_eq!(committed.get(&3), Some(&(2, LogPayload::Blank)));
    }
}
