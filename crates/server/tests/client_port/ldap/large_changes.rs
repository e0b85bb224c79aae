//! Tests of requests that change so many members of a group that they are staged.

use std::{
    pin::pin,
    time::{Duration, Instant},
};

use futures_util::FutureExt as _;
use ldap3_proto::proto::{LdapModifyType, LdapResultCode};
use quorid_directory::{
    DirectoryLimit, GroupMemberEdits, GroupName, ObjectSelector, Rejection, Revision, Username,
};
use quorid_runtime::access::AccessMode;
use quorid_service::{
    Caller, ChangeRequest, DeleteRequest, DirectoryService, ReadConsistency, ServiceError,
};
use serde_json::json;

use super::{
    client::{LdapTestClient, filled, values},
    long_lists::{MANY, add_users, dn},
};
use crate::{
    scim::ScimTestClient,
    support::{LDAP_BASE, TestServer, admin_caller},
};

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow: make long-tests"]
async fn ldap_and_scim_change_all_of_5001_members_or_none() {
    const COUNT: usize = 5_001;
    let servers = [TestServer::start(AccessMode::Closed).await];
    let [server] = &servers;
    let mut admin = filled(server).await;
    add_users(server, COUNT).await;
    let (channel, mut audit) = (server.connect_as_admin().await, server.audit());
    let members = async |admin: &mut LdapTestClient| {
        let found = admin.search(LDAP_BASE, "(cn=many)").await.entries;
        found.first().map(|entry| values(entry, "member").len())
    };
    let everybody = (0..COUNT).map(dn).collect::<Vec<_>>().join("|");
    let with_unknown = format!("{everybody}|{}", dn(COUNT * 10));
    let (ok, unknown) = (LdapResultCode::Success, LdapResultCode::NoSuchObject);

    assert_eq!(admin.add(MANY, &[("member", &with_unknown)]).await, unknown);
    assert_eq!(members(&mut admin).await, None);
    audit.new_ones(&channel).await;
    assert_eq!(admin.add(MANY, &[("member", &everybody)]).await, ok);
    let lines = audit.new_ones(&channel).await;
    let actions: Vec<_> = lines
        .iter()
        .filter_map(|line| line["action"].as_str())
        .collect();
    assert_eq!(actions, [&["stage_members"; 6][..], &["create"]].concat());
    assert_eq!(members(&mut admin).await, Some(COUNT));

    // The cycle is found by the commit, after all removals were staged.
    let cycle = [(LdapModifyType::Replace, ("member", MANY))];
    assert_eq!(
        admin.modify(MANY, &cycle).await,
        LdapResultCode::ConstraintViolation
    );
    assert_eq!(members(&mut admin).await, Some(COUNT));

    let mut scim = ScimTestClient::admin(&servers);
    let path = "/Groups?filter=displayName%20eq%20%22many%22&attributes=id";
    let id = &scim.get(path).await.body["Resources"][0]["id"];
    let path = format!("/Groups/{}", id.as_str().expect("an id"));
    let emptied = json!({"displayName": "nobody", "members": []});
    let answer = scim.ask("PUT", &path, emptied).await;
    assert_eq!(
        (answer.status, &answer.body["displayName"]),
        (200, &json!("nobody"))
    );
    assert_eq!(answer.body["members"].as_array().map_or(0, Vec::len), 0);
    assert_eq!(answer.body["meta"], scim.get(&path).await.body["meta"]);
}

/// Number of accounts in the test of interruptions. It exceeds the 1,000 members that a commit
/// writes to the history.
const USERS: usize = 1_200;

/// An admin who calls the service directly, and so can stop a request between two of its commands.
struct ServiceTestClient<'s> {
    service: &'s DirectoryService,
    caller: Caller,
    group: ObjectSelector,
}

impl<'s> ServiceTestClient<'s> {
    fn new(server: &'s TestServer, dry_run: bool) -> Self {
        let mut caller = admin_caller();
        caller.dry_run = dry_run;
        Self {
            service: server.server.service(),
            caller,
            group: ObjectSelector::GroupName(GroupName::parse("many").expect("valid")),
        }
    }

    /// Adds or removes all accounts. Each is named five times, so that the request is staged.
    async fn change_all(&self, added: bool) -> Result<(), ServiceError> {
        let name = |number| Username::parse(&format!("p{}", number % USERS)).expect("valid");
        let all = (0..5 * USERS).map(name).map(ObjectSelector::Username);
        let (add, remove) = all.partition(|_| added);
        let request = ChangeRequest {
            members: Some(GroupMemberEdits { add, remove }),
            ..ChangeRequest::new(self.group.clone(), Vec::new())
        };
        self.service
            .objects()
            .modify(&self.caller, request)
            .await
            .map(drop)
    }

    /// The directory's revision and the number of members. Asserts that the group is either empty
    /// or complete.
    async fn read(&self) -> (Revision, usize) {
        let page = self.service.groups().members(
            &self.caller,
            &self.group,
            &[],
            None,
            USERS,
            ReadConsistency::Stale,
        );
        let page = page.await.expect("read");
        let count = page.value.items.len();
        assert!([0, USERS].contains(&count), "{count} members");
        (page.revision, count)
    }

    /// Begins to change all accounts, and drops the request when `is_reached` accepts the result of
    /// [`read`](Self::read).
    async fn interrupt(&self, added: bool, is_reached: impl Fn((Revision, usize)) -> bool) {
        let mut request = pin!(self.change_all(added));
        loop {
            let (revision, count) = self.read().await;
            if is_reached((revision, count)) {
                return;
            }
            // A read can yield, and the leader can finish the change meanwhile.
            if self.service.cluster().status().expect("a status").applied <= revision.0 {
                let result = (&mut request).now_or_never();
                assert!(result.is_none(), "the request has ended: {result:?}");
            }
            tokio::task::yield_now().await;
        }
    }

    /// Number of members in the history records after a revision.
    async fn recorded_since(&self, since: Revision) -> usize {
        let page = self
            .service
            .history()
            .changes(&self.caller, since, 100, ReadConsistency::Stale);
        let changes = page.await.expect("read").value.changes;
        changes.iter().map(|change| change.members.len()).sum()
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn fewer_members_are_staged_if_they_are_in_many_groups() {
    let server = TestServer::start(AccessMode::Closed).await;
    let mut admin = filled(&server).await;
    add_users(&server, 2).await;
    for number in 0..40 {
        let group = MANY.replace("many", &format!("g{number}"));
        let code = admin.add(&group, &[("member", &dn(1))]).await;
        assert_eq!(code, LdapResultCode::Success);
    }
    let code = admin.add(MANY, &[("description", "Empty")]).await;
    assert_eq!(code, LdapResultCode::Success);
    let channel = server.connect_as_admin().await;
    let mut audit = server.audit();
    let client = ServiceTestClient::new(&server, false);

    // One account that is named 3,000 times stands for as many. With 40 groups each, a step
    // takes 625.
    for (name, expected_steps) in [("p0", 0), ("p1", 5)] {
        let member = ObjectSelector::Username(Username::parse(name).expect("valid"));
        let request = ChangeRequest {
            members: Some(GroupMemberEdits {
                add: vec![member; 3_000],
                remove: Vec::new(),
            }),
            ..ChangeRequest::new(client.group.clone(), Vec::new())
        };
        client
            .service
            .objects()
            .modify(&client.caller, request)
            .await
            .expect("added");
        let lines = audit.new_ones(&channel).await;
        let steps = lines
            .iter()
            .filter(|line| line["action"] == "stage_members");
        assert_eq!(steps.count(), expected_steps, "{name}");
    }
    let found = admin.search(LDAP_BASE, "(cn=many)").await.entries;
    assert_eq!(values(&found[0], "member").len(), 2);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_request_with_more_than_5000_groups_as_members_is_refused() {
    let server = TestServer::start(AccessMode::Closed).await;
    let client = ServiceTestClient::new(&server, false);
    let request = ChangeRequest {
        members: Some(GroupMemberEdits {
            add: vec![client.group.clone(); 5_001],
            remove: Vec::new(),
        }),
        ..ChangeRequest::new(client.group.clone(), Vec::new())
    };
    let refused = client
        .service
        .objects()
        .modify(&client.caller, request)
        .await
        .map(drop);
    assert!(
        matches!(
            refused,
            Err(ServiceError::Rejected {
                rejection: Rejection::LimitExceeded {
                    limit: DirectoryLimit::SubgroupsChangedAtOnce
                },
                ..
            })
        ),
        "{refused:?}"
    );
}

/// Waits for a result of the leader's periodic work.
async fn wait_for_leader(is_done: impl AsyncFn() -> bool) {
    let deadline = Instant::now() + Duration::from_secs(90);
    while !is_done().await {
        assert!(
            Instant::now() < deadline,
            "the leader has not finished the change"
        );
        tokio::time::sleep(Duration::from_millis(200)).await;
    }
}

/// Consensus shares the thread of this test. Otherwise one poll of a request could pass several of
/// its commands.
#[tokio::test]
async fn an_interrupted_change_is_discarded_before_its_commit_and_completed_after_it() {
    let server = TestServer::start(AccessMode::Closed).await;
    let mut admin = filled(&server).await;
    let code = admin.add(MANY, &[("description", "All of them")]).await;
    assert_eq!(code, LdapResultCode::Success);
    add_users(&server, USERS).await;
    let [client, dry_run] =
        [false, true].map(|is_dry_run| ServiceTestClient::new(&server, is_dry_run));

    server.wait_for_events().await;
    let (began, _) = client.read().await;
    dry_run.change_all(true).await.expect("valid");
    assert_eq!(client.read().await, (began, 0));
    for _ in 0..16 {
        let (before, _) = client.read().await;
        client
            .interrupt(true, |(revision, _)| revision > before)
            .await;
    }
    let refused = client.change_all(true).await;
    assert!(
        matches!(
            refused,
            Err(ServiceError::Rejected {
                rejection: Rejection::StagingFailed { .. },
                ..
            })
        ),
        "{refused:?}"
    );
    let metrics = server.get("/metrics").await;
    assert!(metrics.contains("quorid_staged_changes 16\n"), "{metrics}");
    server.clock.advance(Duration::from_secs(61));
    wait_for_leader(async || dry_run.change_all(true).await.is_ok()).await;
    assert_eq!(
        (client.read().await.1, client.recorded_since(began).await),
        (0, 0)
    );

    client.interrupt(true, |(_, count)| count == USERS).await;
    wait_for_leader(async || client.recorded_since(began).await == USERS).await;

    client.interrupt(false, |(_, count)| count == 0).await;
    let found = admin.search(LDAP_BASE, "(cn=many)").await.entries;
    let names: Vec<_> = found[0]
        .attributes
        .iter()
        .map(|attribute| attribute.atype.as_str())
        .collect();
    assert!(
        names.contains(&"cn") && !names.contains(&"member"),
        "{names:?}"
    );

    // A deletion does not wait for the leader: it settles the members itself.
    let deletion = DeleteRequest {
        target: client.group.clone(),
        expected_version: None,
        current_password: None,
        request: None,
    };
    client
        .service
        .objects()
        .delete(&client.caller, deletion)
        .await
        .expect("deleted");
    assert_eq!(client.recorded_since(began).await, 2 * USERS);
}
