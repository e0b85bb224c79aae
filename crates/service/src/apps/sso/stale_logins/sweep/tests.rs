use std::{ops::Range, sync::Arc};

use quorid_directory::{
    AccountToken, AttributeEdit, ChangeAuthor, ChangeMetadata, ClientAddress, Command, CommonName,
    DirectorySetting, FullName, GroupMemberEdits, GroupName, HashChange, LoginMethod,
    OauthAppGrant, ObjectKind, ObjectSelector, Operation, Principal, RequestId, SettingChange,
    StateChangeEvent, TokenLabel, TokenPurpose, TokenScope, TokenSecretDigest, Username,
};
use quorid_state::{DirectoryStore, encode_command};
use quorid_storage::{DataDirectory, RaftLogPosition, StateStoreOptions};
use tempfile::TempDir;

use super::*;

const NOW: Time = Time(1_800_000_000_000);
const ACCOUNTS: Range<u64> = 1..1_300;
/// The members of `STAFF`, who take two steps. `STAFF` is in `USERS`.
const MANY: Range<u64> = 1..1_200;
/// The members of `TEAM`.
const FEW: Range<u64> = 1_250..1_253;
const USERS: u64 = 2_001;
const STAFF: u64 = 2_002;
const TEAM: u64 = 2_003;

fn id(number: u64) -> ObjectId {
    ObjectId::from_bytes(u128::from(number).to_be_bytes())
}

fn ids(numbers: Range<u64>) -> BTreeSet<ObjectId> {
    numbers.map(id).collect()
}

/// A directory in which everybody has a grant of a deleted app, so that each visit finds a stale
/// login.
struct Site {
    store: DirectoryStore,
    revision: u64,
    _folder: TempDir,
}

impl Site {
    fn new() -> Self {
        let folder = tempfile::tempdir().unwrap();
        let disk = Arc::new(DataDirectory::open(&folder.path().join("data")).unwrap());
        let store = DirectoryStore::open(disk, StateStoreOptions::default()).unwrap();
        let mut site = Self {
            store,
            revision: 0,
            _folder: folder,
        };
        for number in ACCOUNTS {
            let edits = vec![
                AttributeEdit::username(&Username::parse(&format!("p{number}")).unwrap()),
                AttributeEdit::full_name(&FullName::parse("Some One").unwrap()),
            ];
            site.run(Operation::Create {
                id: id(number),
                kind: ObjectKind::User,
                edits,
                verifier: None,
                members: Vec::new(),
            });
        }
        let mut grants =
            ACCOUNTS.map(|number| StateChangeEvent::TokenStored(Box::new(grant(number))));
        site.store
            .write(|state| grants.try_for_each(|event| state.record(&event)))
            .unwrap();
        let accounts =
            |numbers: Range<u64>| numbers.map(id).map(ObjectSelector::AccountId).collect();
        for (group, members) in [
            (STAFF, accounts(MANY)),
            (TEAM, accounts(FEW)),
            (USERS, vec![ObjectSelector::GroupId(id(STAFF))]),
        ] {
            let edits = vec![AttributeEdit::group_name(
                &GroupName::parse(&format!("g{group}")).unwrap(),
            )];
            site.run(Operation::Create {
                id: id(group),
                kind: ObjectKind::Group,
                edits,
                verifier: None,
                members,
            });
        }
        site
    }

    fn run(&mut self, operation: Operation) {
        let command = Command {
            request: RequestId::new(Revision(self.revision), 0),
            time: NOW,
            client: ClientAddress::server(),
            principal: Principal::Admin(CommonName::from_certificate("olga")),
            operation,
        };
        self.revision += 1;
        let at = RaftLogPosition {
            term: 1,
            index: self.revision,
        };
        let reply = self
            .store
            .write(|state| state.command(at, &encode_command(&command)));
        reply.unwrap().outcome.result.unwrap();
    }

    fn new_leader(&self) -> Sweep {
        Sweep::resume(&self.store.read().unwrap(), NOW).unwrap()
    }

    /// Makes a step at a time at which a new leader stores its cursor.
    fn step(&mut self, sweep: &mut Sweep) -> Step {
        let step = sweep
            .step(&self.store.read().unwrap(), NOW.after(NOTE_INTERVAL_MS))
            .unwrap();
        if let Some(cursor) = step.cursor {
            self.run(Operation::NoteSweep(cursor));
        }
        step
    }

    fn visited(&mut self, sweep: &mut Sweep) -> BTreeSet<ObjectId> {
        let mut visited = BTreeSet::new();
        loop {
            let step = self.step(sweep);
            visited.extend(step.stale);
            if step.pace == Pace::Idle {
                return visited;
            }
        }
    }
}

fn grant(number: u64) -> AccountToken {
    let token = TokenId::from_bytes(number.to_be_bytes());
    AccountToken {
        id: token,
        account: id(number),
        purpose: TokenPurpose::Grant,
        scope: TokenScope::Read,
        label: TokenLabel::default(),
        digest: TokenSecretDigest::from_bytes([0; 32]),
        created: ChangeMetadata {
            time: NOW,
            actor: ChangeAuthor::Account(id(number)),
            client: ClientAddress::unknown(),
        },
        expires: None,
        used_at: None,
        idle_max_ms: None,
        grant: Some(OauthAppGrant::new(
            id(9_999),
            TokenId::from_bytes([9; 8]),
            "offline_access".to_owned(),
            NOW,
        )),
        api: None,
        login: LoginMethod::default(),
        credential: None,
        epoch: Revision(0),
        is_trusted: None,
        provider: None,
        access: None,
        creator: None,
    }
}

fn delete(group: u64) -> Operation {
    Operation::Delete {
        target: ObjectSelector::GroupId(id(group)),
        expected_version: None,
    }
}

#[test]
fn a_change_visits_those_whom_it_concerns_also_across_a_failover() {
    let mut site = Site::new();
    let first = site.step(&mut site.new_leader());
    assert_eq!(
        first.stale.into_iter().collect::<BTreeSet<_>>(),
        ids(1..1_025)
    );
    let mut sweep = site.new_leader();
    assert_eq!(
        site.visited(&mut sweep),
        ids(1_025..ACCOUNTS.end),
        "the pass continues"
    );

    site.run(Operation::Change {
        target: ObjectSelector::GroupId(id(USERS)),
        expected_version: None,
        edits: Vec::new(),
        verifier: HashChange::Keep,
        members: Some(GroupMemberEdits {
            add: Vec::new(),
            remove: vec![ObjectSelector::GroupId(id(STAFF))],
        }),
    });
    let begun = site.step(&mut sweep);
    assert!(begun.cursor.is_some() && begun.pace == Pace::Urgent);
    let mut sweep = site.new_leader();
    assert_eq!(
        site.visited(&mut sweep),
        ids(MANY),
        "an unfinished group is not lost"
    );

    let setting =
        SettingChange::new(DirectorySetting::EverybodyNeedsSecondFactor, Some(1)).unwrap();
    let outer = Operation::Create {
        id: id(2_004),
        kind: ObjectKind::Group,
        edits: vec![AttributeEdit::group_name(
            &GroupName::parse("outer").unwrap(),
        )],
        verifier: None,
        members: vec![ObjectSelector::GroupId(id(USERS))],
    };
    for (change, concerned) in [
        (delete(TEAM), FEW),
        (delete(STAFF), MANY),
        (outer, 0..0),
        (delete(USERS), ACCOUNTS),
        (Operation::Configure(vec![setting]), ACCOUNTS),
    ] {
        site.run(change);
        assert_eq!(site.visited(&mut sweep), ids(concerned));
    }
}
