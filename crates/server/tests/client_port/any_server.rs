//! Tests of gRPC clients that do not look for the leader, such as clients behind a load balancer.
//! Every server must answer such clients.

use std::time::Duration;

use prost_types::FieldMask;
use quorid_api::{
    IF_NOT_LEADER_HEADER,
    proto::{
        Account, AddAttributeRequest, ApplyDocumentRequest, AttributeDefinition, AttributeEdit,
        ChangeMembersRequest, CheckPasswordRequest, CreateAccountRequest, CreateGroupRequest,
        DeleteAccountRequest, FreeNameRequest, GetAccountRequest, GetSettingsRequest,
        GetSsoRequest, Group, ListAccountsRequest, ListAttributesRequest, ListChangesRequest,
        ListHistoryRequest, ListMembersRequest, PurgeRequest, RestoreRequest, RevertChangeRequest,
        Revocation, RevokeCertificatesRequest, UpdateAccountRequest,
        accounts_client::AccountsClient, attribute_edit::Action, changes_client::ChangesClient,
        deleted_client::DeletedClient, documents_client::DocumentsClient,
        groups_client::GroupsClient, revocation::Holder, schema_client::SchemaClient,
        sso_client::SsoClient,
    },
};
use quorid_runtime::access::AccessMode;
use tokio::{task::JoinSet, time::sleep};
use tonic::{Code, Request, metadata::MetadataValue, transport::Channel};
use tonic_health::pb::{
    HealthCheckRequest, health_check_response::ServingStatus, health_client::HealthClient,
};

use crate::support::{
    TestServer, accounts, change_setting, cluster, metadata, refusal, revision, with_login,
};

const NAME: &str = "accounts/login:ana";

fn creation(username: &str) -> CreateAccountRequest {
    CreateAccountRequest {
        account: Some(Account {
            login_name: username.to_owned(),
            real_name: "Somebody".to_owned(),
            ..Account::default()
        }),
        password: "open millet".to_owned(),
        ..CreateAccountRequest::default()
    }
}

fn look_up(username: &str) -> GetAccountRequest {
    GetAccountRequest {
        name: format!("accounts/login:{username}"),
        ..GetAccountRequest::default()
    }
}

fn titled(title: &str) -> UpdateAccountRequest {
    UpdateAccountRequest {
        account: Some(Account {
            name: NAME.to_owned(),
            ..Account::default()
        }),
        edits: vec![AttributeEdit {
            attribute: "title".to_owned(),
            action: Action::Replace.into(),
            values: vec![title.to_owned()],
        }],
        ..UpdateAccountRequest::default()
    }
}

fn guess(username: &str, password: &str) -> CheckPasswordRequest {
    CheckPasswordRequest {
        name: format!("accounts/login:{username}"),
        password: password.to_owned(),
        read: None,
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn accounts_are_changed_and_read_at_servers_that_do_not_lead() {
    let [leader, follower, other] = TestServer::start_three(AccessMode::Closed).await;
    // A load balancer sends requests to the server that answers 200 on `/leader`.
    for (server, status) in [(&leader, "200"), (&follower, "503"), (&other, "503")] {
        let answer = server.get("/leader").await;
        assert!(
            answer.starts_with(&format!("HTTP/1.1 {status} ")),
            "{answer}"
        );
    }
    let mut admin = accounts(&follower.connect_as_admin().await);
    let created = admin.create_account(creation("ana")).await;
    let created = created.expect("created");
    let made_at = revision(created.metadata());
    let created = created.into_inner();
    assert_eq!(created.create_actor, "operator root");
    assert!(created.create_address.starts_with("127.0.0.1:"));

    // Every server must return an acknowledged change at once, not only the server that received
    // it.
    let mut elsewhere = accounts(&other.connect_as_admin().await);
    let seen = elsewhere.get_account(look_up("ana")).await.expect("found");
    assert!(revision(seen.metadata()) >= made_at);
    assert_eq!(seen.into_inner(), created);
    for (number, title) in ["Chair", "Chair emerita"].into_iter().enumerate() {
        let [at, then_at] = match number {
            0 => [&mut admin, &mut elsewhere],
            _ => [&mut elsewhere, &mut admin],
        };
        at.update_account(titled(title)).await.expect("changed");
        let seen = then_at.get_account(look_up("ana")).await.expect("found");
        assert_eq!(seen.into_inner().attributes[0].values, [title]);
    }

    // A client without a certificate can log in at every server.
    let mut ana = accounts(&follower.connect_without_certificate().await);
    let right = ana.check_password(guess("ana", "open millet")).await;
    right.expect("right");
    let renewed = UpdateAccountRequest {
        new_password: "open barley".to_owned(),
        update_mask: Some(FieldMask {
            paths: vec!["password".to_owned()],
        }),
        edits: Vec::new(),
        ..titled("")
    };
    let renewed = ana
        .update_account(with_login("ana:open millet", renewed))
        .await;
    renewed.expect("changed by the account itself");
    let mut ana = accounts(&other.connect_without_certificate().await);
    let list = ListAccountsRequest::default();
    let listed = ana.list_accounts(with_login("ana:open barley", list)).await;
    assert_eq!(listed.expect("listed").into_inner().accounts.len(), 1);
    let delete = DeleteAccountRequest {
        name: NAME.to_owned(),
        current_password: "open barley".to_owned(),
        ..DeleteAccountRequest::default()
    };
    let denied = refusal(ana.delete_account(delete.clone()).await);
    assert_eq!(denied, (Code::PermissionDenied, "NOT_PERMITTED".to_owned()));
    admin.delete_account(delete).await.expect("deleted");
    let gone = refusal(admin.get_account(look_up("ana")).await);
    assert_eq!(gone, (Code::NotFound, "ACCOUNT_NOT_FOUND".to_owned()));

    let forwarded = "quorid_forwarded_total{outcome=\"answered\"} ";
    assert!(
        !follower
            .get("/metrics")
            .await
            .contains(&format!("{forwarded}0\n"))
    );
    assert!(
        leader
            .get("/metrics")
            .await
            .contains(&format!("{forwarded}0\n"))
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn groups_schema_history_and_settings_are_changed_and_read_at_a_server_that_does_not_lead() {
    let [_leader, follower, _other] = TestServer::start_three(AccessMode::Closed).await;
    let channel = follower.connect_as_admin().await;
    let mut users = accounts(&channel);
    let mut groups = GroupsClient::new(channel.clone());
    let mut changes = ChangesClient::new(channel.clone());
    let mut deleted = DeletedClient::new(channel.clone());
    let mut schema = SchemaClient::new(channel.clone());
    let mut servers = cluster(&channel);

    users
        .create_account(creation("ana"))
        .await
        .expect("created");
    let staff = CreateGroupRequest {
        group: Some(Group {
            group_name: "staff".to_owned(),
            ..Group::default()
        }),
        ..CreateGroupRequest::default()
    };
    groups.create_group(staff).await.expect("created");
    let join = ChangeMembersRequest {
        name: "groups/name:staff".to_owned(),
        add: vec![NAME.to_owned()],
        ..ChangeMembersRequest::default()
    };
    groups.change_members(join).await.expect("joined");
    let members = ListMembersRequest {
        name: "groups/name:staff".to_owned(),
        ..ListMembersRequest::default()
    };
    let members = groups.list_members(members).await.expect("listed");
    assert_eq!(members.into_inner().members[0].login_name, "ana");

    let badge = AddAttributeRequest {
        attribute: Some(AttributeDefinition {
            name: "badge".to_owned(),
            kinds: vec!["account".to_owned()],
            syntax: "line".to_owned(),
            ..AttributeDefinition::default()
        }),
        ..AddAttributeRequest::default()
    };
    schema.add_attribute(badge).await.expect("added");
    let known = schema
        .list_attributes(ListAttributesRequest::default())
        .await;
    let known = known.expect("listed").into_inner().attributes;
    assert!(known.iter().any(|attribute| attribute.name == "badge"));

    let changed = users.update_account(titled("Chair")).await;
    let revert = RevertChangeRequest {
        revision: revision(changed.expect("changed").metadata()),
        ..RevertChangeRequest::default()
    };
    changes.revert_change(revert).await.expect("undone");
    let history = ListHistoryRequest {
        name: NAME.to_owned(),
        ..ListHistoryRequest::default()
    };
    let history = changes.list_history(history).await.expect("listed");
    assert_eq!(history.into_inner().changes.len(), 4);

    let delete = DeleteAccountRequest {
        name: NAME.to_owned(),
        ..DeleteAccountRequest::default()
    };
    users.delete_account(delete.clone()).await.expect("deleted");
    let restore = RestoreRequest {
        name: NAME.to_owned(),
        ..RestoreRequest::default()
    };
    deleted.restore(restore).await.expect("restored");
    users.delete_account(delete).await.expect("deleted");
    let purge = PurgeRequest {
        name: NAME.to_owned(),
        ..PurgeRequest::default()
    };
    deleted.purge(purge).await.expect("erased");
    // After an account was renamed, its old username stays reserved for some time. The request
    // `FreeName` ends the reservation.
    let again = users.create_account(creation("ana")).await;
    again.expect("created");
    let rename = UpdateAccountRequest {
        account: Some(Account {
            name: NAME.to_owned(),
            login_name: "anna".to_owned(),
            ..Account::default()
        }),
        ..UpdateAccountRequest::default()
    };
    users.update_account(rename).await.expect("renamed");
    let free = FreeNameRequest {
        login_name: "ana".to_owned(),
        ..FreeNameRequest::default()
    };
    deleted.free_name(free).await.expect("freed");

    change_setting(&channel, "lockout_failures", Some(7)).await;
    let settings = servers.get_settings(GetSettingsRequest {}).await;
    let settings = settings.expect("read").into_inner().settings;
    let set = settings
        .iter()
        .find(|setting| setting.name == "lockout_failures");
    assert_eq!(set.expect("a setting").value, 7);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_client_that_finds_the_leader_itself_is_told_its_address() {
    let [leader, follower, _other] = TestServer::start_three(AccessMode::Closed).await;
    let mut admin = accounts(&follower.connect_as_admin().await);
    let mut ask = async |answer: &'static str| {
        let mut request = Request::new(creation("ana"));
        let headers = request.metadata_mut();
        headers.insert(IF_NOT_LEADER_HEADER, MetadataValue::from_static(answer));
        admin.create_account(request).await
    };
    let refused = metadata(ask("refuse").await);
    assert_eq!(refused["leader_address"], leader.address());
    ask("forward").await.expect("created");
}

#[tokio::test(flavor = "multi_thread")]
async fn wrong_passwords_at_different_servers_are_counted_together() {
    let [leader, one, other] = TestServer::start_three(AccessMode::Closed).await;
    let channel = one.connect_as_admin().await;
    // The lock lasts for minutes. The first delay alone can end between two requests on a busy
    // machine.
    change_setting(&channel, "lockout_failures", Some(3)).await;
    let mut admin = accounts(&channel);
    admin
        .create_account(creation("ana"))
        .await
        .expect("created");
    let servers = [
        one.connect_without_certificate().await,
        other.connect_without_certificate().await,
        leader.connect_without_certificate().await,
    ];
    let mut servers = servers.map(|server| accounts(&server));
    for username in ["ana", "nobody"] {
        // After the third wrong password, further logins are refused for some time.
        for (server, password) in ["123456", "password", "qwerty"].into_iter().enumerate() {
            let answer = servers[server]
                .check_password(guess(username, password))
                .await;
            let wrong = (Code::Unauthenticated, "WRONG_PASSWORD".to_owned());
            assert_eq!(refusal(answer), wrong, "{username}: {password}");
        }
        for server in &mut servers {
            let answer = server.check_password(guess(username, "open millet")).await;
            let held_up = (Code::ResourceExhausted, "TOO_MANY_FAILURES".to_owned());
            assert_eq!(refusal(answer), held_up, "{username}");
        }
    }
}

/// Creates 100 accounts with one request for each, and does not repeat failed requests. Returns the
/// number of accounts.
async fn create_all(mut server: AccountsClient<Channel>, writer: usize) -> usize {
    for number in 0..100 {
        let created = server.create_account(creation(&format!("w{writer}n{number}")));
        created.await.expect("the next leader executes it");
    }
    100
}

#[tokio::test(flavor = "multi_thread")]
async fn requests_go_on_at_the_next_leader_while_the_old_one_is_stopped() {
    let [leader, one, other] = TestServer::start_three(AccessMode::Closed).await;
    let mut writers = JoinSet::new();
    for writer in 0..8 {
        let server = [&one, &other][writer % 2];
        writers.spawn(create_all(
            accounts(&server.connect_as_admin().await),
            writer,
        ));
    }
    let mut changes = ChangesClient::new(one.connect_as_admin().await);
    let mut count = async || {
        let since = ListChangesRequest::default();
        let listed = changes.list_changes(since).await.expect("listed");
        listed.into_inner().changes.len()
    };
    while count().await < 100 {
        sleep(Duration::from_millis(5)).await;
    }
    assert!(
        count().await < 600,
        "the leader is stopped while requests are in progress"
    );
    leader.server.stop().await.expect("stopped");
    let made: usize = writers.join_all().await.into_iter().sum();
    assert_eq!(
        (made, count().await),
        (800, 800),
        "each account exists once"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn an_admin_whose_certificate_was_revoked_changes_nothing_at_a_server_that_is_behind() {
    let [leader, follower, _other] = TestServer::start_three(AccessMode::Closed).await;
    let mut servers = cluster(&leader.connect_as_admin().await);
    for number in 0..10 {
        let name = format!("olga{number}");
        let files = leader.ca.admin(&name);
        let channel = follower.connect(Some(&files)).await.expect("connected");
        let mut olga = accounts(&channel);
        let before = olga.create_account(creation(&format!("before{number}")));
        before.await.expect("created");

        let revocation = Revocation {
            holder: Some(Holder::Operator(name)),
            ..Revocation::default()
        };
        let revoke = RevokeCertificatesRequest {
            revocation: Some(revocation),
            ..RevokeCertificatesRequest::default()
        };
        servers.revoke_certificates(revoke).await.expect("revoked");
        // The follower learns only from the leader's next message that the revocation is committed.
        let after = olga
            .create_account(creation(&format!("after{number}")))
            .await;
        after.expect_err("revoked");
    }
    let mut root = accounts(&leader.connect_as_admin().await);
    for number in 0..10 {
        root.get_account(look_up(&format!("before{number}")))
            .await
            .expect("found");
        let after = root.get_account(look_up(&format!("after{number}"))).await;
        assert_eq!(refusal(after).0, Code::NotFound);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_server_without_a_majority_answers_no_quorum() {
    let [leader, other, alone] = TestServer::start_three(AccessMode::Closed).await;
    leader.server.stop().await.expect("stopped");
    other.server.stop().await.expect("stopped");
    let mut admin = accounts(&alone.connect_as_admin().await);
    let no_majority = (Code::Unavailable, "NO_QUORUM".to_owned());
    let read = admin.get_account(look_up("ana")).await;
    assert_eq!(refusal(read), no_majority);
    let created = admin.create_account(creation("ana")).await;
    assert_eq!(refusal(created), no_majority);
}

/// Plans run at the server that was asked, but only the leader can create the cluster secret.
#[tokio::test(flavor = "multi_thread")]
async fn a_follower_sets_up_and_shows_single_sign_on() {
    let [leader, follower, _other] = TestServer::start_three(AccessMode::Closed).await;
    let channel = follower.connect_as_admin().await;
    let apply = ApplyDocumentRequest {
        document: "[sso]\nissuer = \"https://id.example.org\"\n".into(),
        ..ApplyDocumentRequest::default()
    };
    let mut documents = DocumentsClient::new(channel.clone());
    let plan = documents.apply_document(apply).await.expect("applied");
    assert_eq!(plan.into_inner().error, None);
    let mut audit = leader.audit();
    let lines = audit.until(|line| line["action"] == "configure_sso").await;
    assert_eq!(lines.last().expect("a line")["actor"], "operator root");

    let mut admin = SsoClient::new(channel);
    let shown = admin.get_sso(GetSsoRequest {}).await.expect("shown");
    assert_eq!(shown.into_inner().issuer, "https://id.example.org");

    let mut for_leader = Request::new(GetSsoRequest {});
    let refuse = MetadataValue::from_static("refuse");
    for_leader
        .metadata_mut()
        .insert(IF_NOT_LEADER_HEADER, refuse);
    let refused = admin.get_sso(for_leader).await.expect_err("refused");
    assert_eq!(refused.code(), Code::Unavailable);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_server_fails_health_checks_but_serves_clients_during_its_shutdown_delay() {
    let servers = TestServer::start_three_changed(AccessMode::Closed, |settings| {
        settings.shutdown_delay_ms = Some(60_000);
    });
    let [leader, _one, _other] = servers.await;
    let channel = leader.connect_as_admin().await;
    let mut view = leader.server.cluster();

    let requests = async {
        let handed_over = view.wait_for(|state| state.leader.is_some() && !state.leads());
        drop(handed_over.await.expect("it runs"));
        let mut health = HealthClient::new(channel.clone());
        let health = health.check(HealthCheckRequest::default()).await;
        assert_eq!(
            health.expect("a status").get_ref().status(),
            ServingStatus::NotServing
        );
        accounts(&channel)
            .create_account(creation("ana"))
            .await
            .expect("created");
    };

    tokio::select! {
        stopped = leader.server.stop() => panic!("it has stopped early: {stopped:?}"),
        () = requests => {}
    }
}
