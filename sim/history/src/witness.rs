//! Checks every answer to a client by a replay of the committed log. The replay uses the
//! directory's own rules, and must explain every answer in an order that agrees with real time.

mod answers;
mod changes;
mod groups;
mod kept;
mod permissions;
mod reasons;
mod replay;
mod rules;

use std::{collections::BTreeMap, time::Duration};

use quorid_directory::{DirectoryObject, ObjectKind, REAL_NAME};
use quorid_storage::LogPayload;

use self::{groups::other_attributes, replay::DirectoryModelFromCommittedLog};
use crate::{
    follower::ChangesReceivedBySubscriber,
    linearizability,
    operation::{AccountOrGroupSeenByTestClient, RecordedClientOperation},
};

/// Committed Raft log entries by index. Each has its term and payload.
pub type CommittedRaftLog = BTreeMap<u64, (u64, LogPayload)>;

/// Result of the check that replays the committed log.
#[derive(Debug, Default)]
pub struct CommittedLogCheckReport {
    /// Descriptions of the defects that the replay of the committed log found.
    pub violations: Vec<String>,
    /// Number of client requests that changed something.
    pub mutating: u64,
    /// Number of commands in the committed log.
    pub commands: u64,
    /// Number of times that the memberships of a group were suspended.
    pub suspensions: u64,
    /// Ids of the sessions whose back-channel logouts were removed from the directory.
    pub forgotten_notices: Vec<String>,
}

/// Checks the history of a whole test run against the committed log: the answers to clients, the
/// changes that subscribers received, and `listed`, the accounts at the end of the run, if known.
/// It also runs the [linearizability] check, which gives up after `patience`.
pub fn check(
    log: &CommittedRaftLog,
    operations: &[RecordedClientOperation],
    followed: &[ChangesReceivedBySubscriber],
    listed: Option<&[AccountOrGroupSeenByTestClient]>,
    patience: Option<Duration>,
) -> CommittedLogCheckReport {
    let mut checked = CommittedLogCheckReport::default();
    let Some(replay) = DirectoryModelFromCommittedLog::replay(log, operations, &mut checked) else {
        return checked;
    };
    let floors = MinimumReadRevisionByTime::from_operations(operations);
    for operation in operations {
        if let Err(why) = replay.explains(operation, floors.before(operation.called_at)) {
            checked.violations.push(format!("{why}: {operation:?}"));
        }
        let request = operation.request.request();
        if request.is_some_and(|request| replay.change_counts.contains_key(&request)) {
            checked.mutating += 1;
        }
    }
    let not_given = followed
        .iter()
        .filter_map(|change| replay.explains_followed(change).err());
    checked.violations.extend(not_given);
    if let Some(listed) = listed {
        let expected: Vec<AccountOrGroupSeenByTestClient> = {
            let objects = replay.model.objects().values();
            objects
                .filter(|object| object.kind.is_account())
                .map(shown)
                .collect()
        };
        if listed != expected {
            checked.violations.push(format!(
                "at the end the cluster lists {listed:?}, but the replayed log has {expected:?}"
            ));
        }
    }
    let effect = |request| replay.effect(request);
    let not_linear = linearizability::check(operations, effect, patience);
    checked.violations.extend(not_linear);
    checked
}

/// For each logical time, the highest revision that any client had received by then. Linearizable
/// reads that begin later must not return an older state.
struct MinimumReadRevisionByTime(BTreeMap<u64, u64>);

impl MinimumReadRevisionByTime {
    fn from_operations(operations: &[RecordedClientOperation]) -> Self {
        let mut answered: Vec<(u64, u64)> = operations
            .iter()
            .filter_map(|operation| Some((operation.returned_at, operation.answer.revision()?)))
            .collect();
        answered.sort_unstable();
        let mut highest = 0;
        Self(
            answered
                .into_iter()
                .map(|(moment, revision)| {
                    highest = revision.max(highest);
                    (moment, highest)
                })
                .collect(),
        )
    }

    fn before(&self, moment: u64) -> u64 {
        let last = self.0.range(..moment).next_back();
        last.map_or(0, |(_, revision)| *revision)
    }
}

fn shown(account: &DirectoryObject) -> AccountOrGroupSeenByTestClient {
    AccountOrGroupSeenByTestClient {
        id: account.id.to_string(),
        login_name: match account.kind {
            ObjectKind::User | ObjectKind::Service => account.username().to_owned(),
            ObjectKind::Group => account.group_name().to_owned(),
        },
        real_name: account.text(REAL_NAME).to_owned(),
        version: format!("{:x}", account.version.0),
        attributes: other_attributes(account),
    }
}
