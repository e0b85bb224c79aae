//! Tests of the directory's change history over gRPC: lists of changes, the history of an object,
//! and the stream of changes.

use std::{collections::BTreeSet, pin::pin};

use futures_util::FutureExt as _;
use quorid_api::proto::{
    Account, AttributeEdit, Change, ChangeMembersRequest, CreateAccountRequest, CreateGroupRequest,
    DeleteAccountRequest, GetChangeRequest, Group, ListChangesRequest, ListHistoryRequest,
    RevertChangeRequest, UpdateAccountRequest, WatchChangesRequest, WatchChangesResponse,
    attribute_edit::Action,
    change::{Done, Password},
    changes_client::ChangesClient,
    groups_client::GroupsClient,
};
use quorid_directory::Revision;
use quorid_runtime::access::AccessMode;
use quorid_service::{ChangePageLimits, ChangeSearch};
use tonic::{Code, Streaming, transport::Channel};

use crate::{
    permissions::{group, join},
    support::{TestServer, accounts, admin_caller, basic, refusal, revision, with_login},
};

fn changes(channel: &Channel) -> ChangesClient<Channel> {
    ChangesClient::new(channel.clone())
}

async fn create(channel: &Channel, username: &str) -> (Account, u64) {
    let request = CreateAccountRequest {
        account: Some(Account {
            login_name: username.to_owned(),
            real_name: "Somebody".to_owned(),
            ..Account::default()
        }),
        password: "secret".to_owned(),
        ..CreateAccountRequest::default()
    };
    let created = accounts(channel).create_account(request).await;
    let created = created.expect("created");
    let revision = revision(created.metadata());
    (created.into_inner(), revision)
}

pub(crate) async fn set(channel: &Channel, username: &str, attribute: &str, value: &str) -> u64 {
    let request = UpdateAccountRequest {
        account: Some(Account {
            name: format!("accounts/login:{username}"),
            ..Account::default()
        }),
        edits: vec![AttributeEdit {
            attribute: attribute.to_owned(),
            action: Action::Replace.into(),
            values: vec![value.to_owned()],
        }],
        ..UpdateAccountRequest::default()
    };
    let changed = accounts(channel).update_account(request).await;
    revision(changed.expect("changed").metadata())
}

/// Makes six changes: creates Ana, Ben and the group staff, adds both accounts to the group, gives
/// Ana a title, and deletes Ben. Returns both accounts and the revisions.
async fn story(admin: &Channel) -> (Account, Account, Vec<u64>) {
    let (ana, first) = create(admin, "ana").await;
    let (ben, second) = create(admin, "ben").await;
    let mut groups = GroupsClient::new(admin.clone());
    let staff = CreateGroupRequest {
        group: Some(Group {
            group_name: "staff".to_owned(),
            ..Group::default()
        }),
        ..CreateGroupRequest::default()
    };
    let made = groups.create_group(staff).await.expect("made");
    let join = ChangeMembersRequest {
        name: "groups/name:staff".to_owned(),
        add: vec![ana.name.clone(), ben.name.clone()],
        ..ChangeMembersRequest::default()
    };
    let joined = groups.change_members(join).await.expect("joined");
    let titled = set(admin, "ana", "title", "Head").await;
    let delete = DeleteAccountRequest {
        name: ben.name.clone(),
        ..DeleteAccountRequest::default()
    };
    let deleted = accounts(admin).delete_account(delete).await;
    let revisions = vec![
        first,
        second,
        revision(made.metadata()),
        revision(joined.metadata()),
        titled,
        revision(deleted.expect("deleted").metadata()),
    ];
    (ana, ben, revisions)
}

fn revisions(changes: &[Change]) -> Vec<u64> {
    changes.iter().map(|change| change.revision).collect()
}

fn history_request(name: &str) -> ListHistoryRequest {
    ListHistoryRequest {
        name: name.to_owned(),
        ..ListHistoryRequest::default()
    }
}

async fn history(channel: &Channel, name: &str) -> Vec<Change> {
    let listed = changes(channel).list_history(history_request(name)).await;
    listed.expect("listed").into_inner().changes
}

#[tokio::test(flavor = "multi_thread")]
async fn every_change_is_listed_once_and_in_order_with_what_was_there_before() {
    let server = TestServer::start(AccessMode::Closed).await;
    let admin = server.connect_as_admin().await;
    let (ana, ben, made) = story(&admin).await;
    set(&admin, "ana", "title", "Head").await; // An unchanged value creates no record in the history.
    let listed = |since, size| ListChangesRequest {
        since_revision: since,
        page_size: size,
        ..ListChangesRequest::default()
    };
    let all = changes(&admin).list_changes(listed(0, 0)).await;
    let all = all.expect("listed").into_inner();
    assert_eq!(revisions(&all.changes), made);
    assert!(!all.more && all.revision >= made[5], "{}", all.revision);
    let two = changes(&admin).list_changes(listed(made[0], 2)).await;
    let two = two.expect("listed").into_inner();
    assert_eq!(revisions(&two.changes), made[1..3]);
    assert_eq!((two.more, two.revision), (true, made[2]));

    let first = &all.changes[0];
    assert_eq!(
        (first.done(), first.password()),
        (Done::Created, Password::Set)
    );
    assert_eq!((&first.id, first.display_name.as_str()), (&ana.id, "ana"));
    assert_eq!(first.actor, "operator root");
    assert!(!first.address.is_empty());
    assert_eq!(first.attributes[0].attribute, "login_name");
    assert_eq!(first.attributes[0].after, ["ana"]);
    let members: Vec<_> = all.changes[3].members.iter().collect();
    assert_eq!(members.len(), 2);
    assert!(members.iter().all(|member| member.added));
    let gone = &all.changes[5];
    assert_eq!((gone.done(), gone.groups_left.len()), (Done::Deleted, 1));
    assert!(
        gone.attributes
            .iter()
            .all(|attribute| attribute.after.is_empty())
    );

    let one = GetChangeRequest {
        revision: made[4],
        read: None,
    };
    let titled = changes(&admin).get_change(one).await;
    let titled = titled.expect("there").into_inner();
    assert_eq!(titled, all.changes[4]);
    assert_eq!(titled.attributes[0].attribute, "title");
    assert!(titled.attributes[0].before.is_empty());

    assert_eq!(
        revisions(&history(&admin, &ana.name).await),
        [made[4], made[3], made[0]]
    );
    assert_eq!(
        revisions(&history(&admin, &ben.name).await),
        [made[5], made[3], made[1]],
        "also after the deletion"
    );
    assert_eq!(
        revisions(&history(&admin, "groups/name:staff").await),
        [made[5], made[3], made[2]]
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_history_is_read_in_pages() {
    let server = TestServer::start(AccessMode::Closed).await;
    let admin = server.connect_as_admin().await;
    let (ana, _, made) = story(&admin).await;
    let (mut seen, mut token) = (Vec::new(), String::new());
    loop {
        let request = ListHistoryRequest {
            page_size: 1,
            page_token: token,
            ..history_request(&ana.name)
        };
        let page = changes(&admin).list_history(request).await;
        let page = page.expect("listed").into_inner();
        assert!(page.changes.len() <= 1);
        seen.extend(revisions(&page.changes));
        token = page.next_page_token;
        if token.is_empty() {
            assert!(!page.older_are_gone);
            break;
        }
    }
    assert_eq!(seen, [made[4], made[3], made[0]]);
    let bad = ListHistoryRequest {
        page_token: "x".to_owned(),
        ..history_request(&ana.name)
    };
    let (_, reason) = refusal(changes(&admin).list_history(bad).await);
    assert_eq!(reason, "INVALID_PAGE_TOKEN");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_account_reads_its_own_history_and_no_others() {
    for access in [AccessMode::Closed, AccessMode::Open] {
        let server = TestServer::start(access).await;
        let (admin, stranger) = (
            server.connect_as_admin().await,
            server.connect_without_certificate().await,
        );
        let (ana, ben, made) = story(&admin).await;
        create(&admin, "cleo").await;
        let mut asked = changes(&stranger);
        let own = asked.list_history(with_login(
            "ana:secret",
            history_request("accounts/login:ana"),
        ));
        let own = own.await.expect("her own").into_inner().changes;
        assert_eq!(revisions(&own), [made[4], made[3], made[0]]);
        assert!(!own[0].address.is_empty(), "of a change of her own");
        assert!(own[1].address.is_empty(), "of a change of the group");
        let seen: Vec<_> = own[1].members.iter().map(|member| &member.id).collect();
        assert_eq!(seen, [&ana.id], "nobody else who joined");

        let one = |revision| GetChangeRequest {
            revision,
            read: None,
        };
        let read = asked.get_change(with_login("ana:secret", one(made[3])));
        assert_eq!(read.await.expect("hers").into_inner(), own[1]);
        for revision in [made[1], 99_999] {
            let refused = asked
                .get_change(with_login("ana:secret", one(revision)))
                .await;
            let refused = refusal(refused);
            assert_eq!(refused.0, Code::PermissionDenied, "{refused:?}");
        }
        for name in [&ben.name, &"accounts/login:cleo".to_owned()] {
            let others = asked.list_history(with_login("ana:secret", history_request(name)));
            assert_eq!(refusal(others.await).0, Code::PermissionDenied, "{name}");
        }
        let all = asked.list_changes(with_login("ana:secret", ListChangesRequest::default()));
        assert_eq!(refusal(all.await).0, Code::PermissionDenied);
        let nobody = asked.list_history(history_request(&ana.name)).await;
        assert_eq!(refusal(nobody).0, Code::PermissionDenied, "{access}");
    }
}

async fn watch(channel: &Channel, request: WatchChangesRequest) -> Streaming<WatchChangesResponse> {
    let watch = changes(channel).watch_changes(request).await;
    watch.expect("watching").into_inner()
}

async fn next(stream: &mut Streaming<WatchChangesResponse>) -> WatchChangesResponse {
    stream
        .message()
        .await
        .expect("going on")
        .expect("a message")
}

#[tokio::test(flavor = "multi_thread")]
async fn a_subscriber_gets_each_change_once_from_its_start_revision() {
    let server = TestServer::start(AccessMode::Closed).await;
    let admin = server.connect_as_admin().await;
    let (_, _, made) = story(&admin).await;
    let oldest = WatchChangesRequest {
        from_the_oldest: true,
        ..WatchChangesRequest::default()
    };
    let mut all = watch(&admin, oldest).await;
    let first = next(&mut all).await;
    assert_eq!(revisions(&first.changes), made);
    let mut now = watch(&admin, WatchChangesRequest::default()).await;
    let begins = next(&mut now).await;
    assert_eq!(begins.changes, []);
    let mut later = watch(
        &admin,
        WatchChangesRequest {
            since_revision: made[4],
            from_the_oldest: false,
        },
    )
    .await;
    assert_eq!(revisions(&next(&mut later).await.changes), made[5..]);

    let (_, cleo) = create(&admin, "cleo").await;
    for stream in [&mut all, &mut now, &mut later] {
        let heard = next(stream).await;
        assert_eq!(revisions(&heard.changes), [cleo]);
        assert!(heard.revision >= cleo);
    }
    let text = server.get("/metrics").await;
    assert!(text.contains("quorid_changes_watchers 3"), "{text}");
    assert!(text.contains("quorid_changes 7"), "{text}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_right_that_is_taken_away_ends_the_watch() {
    let server = TestServer::start(AccessMode::Closed).await;
    let (admin, stranger) = (
        server.connect_as_admin().await,
        server.connect_without_certificate().await,
    );
    create(&admin, "mona").await;
    let mut groups = GroupsClient::new(admin.clone());
    let managers = CreateGroupRequest {
        group: Some(Group {
            group_name: "managers".to_owned(),
            attributes: vec![quorid_api::Attribute {
                name: "role".to_owned(),
                values: vec!["user_manager".to_owned()],
            }],
            ..Group::default()
        }),
        ..CreateGroupRequest::default()
    };
    groups.create_group(managers).await.expect("made");
    let member = |add: &[&str], remove: &[&str]| ChangeMembersRequest {
        name: "groups/name:managers".to_owned(),
        add: add.iter().map(ToString::to_string).collect(),
        remove: remove.iter().map(ToString::to_string).collect(),
        ..ChangeMembersRequest::default()
    };
    let mona = ["accounts/login:mona"];
    groups.change_members(member(&mona, &[])).await.expect("in");
    let request = with_login("mona:secret", WatchChangesRequest::default());
    let watch = changes(&stranger).watch_changes(request).await;
    let mut watch = watch.expect("watching").into_inner();
    next(&mut watch).await;
    set(&admin, "mona", "title", "Head").await;
    let heard = next(&mut watch).await;
    assert!(
        heard.changes[0].address.is_empty(),
        "addresses are for operators"
    );
    groups
        .change_members(member(&[], &mona))
        .await
        .expect("out");
    let ended = watch.message().await.expect_err("ended");
    assert_eq!(ended.code(), Code::PermissionDenied, "{ended:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_shutdown_soon_ends_change_streams_with_a_reason() {
    let server = TestServer::start(AccessMode::Closed).await;
    let admin = server.connect_as_admin().await;
    let mut stream = watch(&admin, WatchChangesRequest::default()).await;
    next(&mut stream).await;
    let began = std::time::Instant::now();
    let (stopped, end) = tokio::join!(server.server.stop(), async {
        loop {
            match stream.message().await {
                Ok(Some(_)) => {}
                Ok(None) => panic!("ended without a reason"),
                Err(status) => break status,
            }
        }
    });
    stopped.expect("stopped");
    assert_eq!(end.code(), Code::Unavailable, "{end:?}");
    assert!(began.elapsed().as_secs() < 5, "{:?}", began.elapsed());
}

fn undo(revision: u64) -> RevertChangeRequest {
    RevertChangeRequest {
        revision,
        request_id: String::new(),
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_change_can_be_reverted_by_those_with_the_right_to_the_opposite_one() {
    let server = TestServer::start(AccessMode::Closed).await;
    let (admin, stranger) = (
        server.connect_as_admin().await,
        server.connect_without_certificate().await,
    );
    let (ana, _, made) = story(&admin).await;
    let phoned = set(&admin, "ana", "phone", "+351 21").await;
    let by_ana = |revision| with_login("ana:secret", undo(revision));
    let mut asked = changes(&stranger);
    let managers = refusal(asked.revert_change(by_ana(made[4])).await);
    assert_eq!(
        managers,
        (Code::PermissionDenied, "NOT_PERMITTED".to_owned())
    );
    let others = refusal(asked.revert_change(by_ana(made[1])).await);
    assert_eq!(others.0, Code::PermissionDenied);
    let nobody = refusal(asked.revert_change(undo(phoned)).await);
    assert_eq!(nobody.0, Code::PermissionDenied);
    let undone = asked.revert_change(by_ana(phoned)).await;
    let undone = undone.expect("her own phone").into_inner();
    assert_eq!((undone.reverts, &undone.id), (phoned, &ana.id));
    assert_eq!(undone.actor, format!("account {}", ana.id));
    assert_eq!(undone.attributes[0].before, ["+351 21"]);

    let mut asked = changes(&admin);
    let again = refusal(asked.revert_change(undo(phoned)).await);
    assert_eq!(again, (Code::Aborted, "CHANGED_SINCE".to_owned()));
    let back = asked.revert_change(undo(made[5])).await;
    let back = back.expect("it can be restored").into_inner();
    assert_eq!((back.done(), back.reverts), (Done::Restored, made[5]));
    assert_eq!(back.groups_joined.len(), 1);
    let nothing = refusal(asked.revert_change(undo(99_999)).await);
    assert_eq!(nothing, (Code::NotFound, "CHANGE_NOT_FOUND".to_owned()));
}

#[tokio::test(flavor = "multi_thread")]
async fn owners_cannot_revert_a_rename_where_they_cannot_rename() {
    let server = TestServer::start(AccessMode::Closed).await;
    let (admin, stranger) = (
        server.connect_as_admin().await,
        server.connect_without_certificate().await,
    );
    create(&admin, "ana").await;
    let renamed = set(&admin, "ana", "login_name", "anna").await;
    let request = with_login("anna:secret", undo(renamed));
    let refused = refusal(changes(&stranger).revert_change(request).await);
    assert_eq!(refused.0, Code::PermissionDenied, "{refused:?}");
    let back = changes(&admin).revert_change(undo(renamed)).await;
    assert_eq!(back.expect("undone").into_inner().display_name, "ana");
}

/// Creates the group `all` and 200 accounts, which then join and leave it by turns in `count`
/// changes. Returns the revisions of these changes.
pub(crate) async fn large_changes(admin: &Channel, count: usize) -> Vec<u64> {
    let mut names = Vec::new();
    for number in 0..200 {
        names.push(create_without_password(admin, &format!("member{number}")).await);
    }
    let mut groups = GroupsClient::new(admin.clone());
    groups.create_group(group("all", None)).await.expect("made");
    let (mut add, mut remove, mut revisions) = (names, Vec::new(), Vec::new());
    for _ in 0..count {
        let request = ChangeMembersRequest {
            name: "groups/name:all".to_owned(),
            add: add.clone(),
            remove: remove.clone(),
            ..ChangeMembersRequest::default()
        };
        let changed = groups.change_members(request).await.expect("changed");
        revisions.push(revision(changed.metadata()));
        (add, remove) = (remove, add);
    }
    revisions
}

/// Creates an account, and returns its resource name.
pub(crate) async fn create_without_password(admin: &Channel, username: &str) -> String {
    let request = CreateAccountRequest {
        account: Some(Account {
            login_name: username.to_owned(),
            real_name: "Somebody".to_owned(),
            ..Account::default()
        }),
        ..CreateAccountRequest::default()
    };
    let created = accounts(admin).create_account(request).await;
    created.expect("created").into_inner().name
}

#[tokio::test(flavor = "multi_thread")]
async fn the_history_of_a_large_group_has_several_pages_with_every_change_and_member() {
    let server = TestServer::start(AccessMode::Closed).await;
    let admin = server.connect_as_admin().await;
    let mut made = large_changes(&admin, 60).await;

    let first = changes(&admin)
        .list_history(history_request("groups/name:all"))
        .await;
    let first = first.expect("listed").into_inner();
    assert!(!first.next_page_token.is_empty());
    let request = ListHistoryRequest {
        page_token: first.next_page_token,
        ..history_request("groups/name:all")
    };
    let second = changes(&admin).list_history(request).await;
    let mut all = [first.changes, second.expect("listed").into_inner().changes].concat();

    assert_eq!(all.pop().map(|change| change.done()), Some(Done::Created));
    made.reverse();
    assert_eq!(revisions(&all), made);
    assert!(all.iter().all(|change| change.members.len() == 200));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_change_is_revertible_although_others_are_made_meanwhile() {
    let server = TestServer::start(AccessMode::Closed).await;
    let admin = server.connect_as_admin().await;
    create(&admin, "olga").await;
    let mut groups = GroupsClient::new(admin.clone());
    let admins = groups.create_group(group("operators", Some("operator")));
    admins.await.expect("made");
    let joined = groups.change_members(join("operators", "olga"));
    joined.await.expect("joined");
    let login = quorid_frontend::login(&basic("olga:secret")).expect("a login");
    let caller = admin_caller().without_certificate().with_login(Some(login));
    let service = server.server.service();
    let caller = service
        .authenticator()
        .begin_change(&caller)
        .await
        .expect("authenticated");
    let (_, created) = create(&admin, "ana").await;
    let limits = ChangePageLimits {
        changes: 1,
        member_names: 0,
    };
    let latest = service
        .history()
        .latest_changes(&caller, limits, ChangeSearch::ALL)
        .await;
    let latest = latest.expect("read").value.changes;

    let mut revertible = pin!(service.history().revertible(&caller, &latest));
    assert!(
        revertible.as_mut().now_or_never().is_none(),
        "it waits for its turn"
    );
    create(&admin, "ben").await;
    let revertible = revertible.await.expect("answered");
    assert_eq!(revertible, BTreeSet::from([Revision(created)]));
}
