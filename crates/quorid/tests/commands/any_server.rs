//! Test of clients that reach only one server of the cluster, which is not the leader.

use std::time::Duration;

use quorid_api::{
    AccountName, AttributeEdit, Client, ClientConfig, HistoryOf, NewAccount, Read, UpdateAccount,
};
use tokio::{sync::watch, task::JoinSet, time::timeout};

use crate::directory::CliTestCluster;

/// Time limit for every step of the test. It is long, so that a busy machine does not cause a
/// failure.
const PATIENCE: Duration = Duration::from_secs(60);
const WRITERS: u64 = 6;
const CHANGES: u64 = 80;

/// Test client that creates an account and sets its title to 1, 2, 3 and so on, with one request
/// for each.
async fn write(client: Client, username: String, made: watch::Sender<u64>) {
    let new = NewAccount {
        login_name: username.clone(),
        real_name: "Somebody".to_owned(),
        ..NewAccount::default()
    };
    client.create_account(new).await.expect("created");
    for number in 1..=CHANGES {
        let mut change = UpdateAccount::of(AccountName::Login(username.clone()));
        change.edits = vec![AttributeEdit::replace("title", [number.to_string()])];
        let changed = client.update_account(change).await.expect("changed");
        assert_eq!(changed.attributes[0].values, [number.to_string()]);
        made.send_modify(|made| *made += 1);
    }
}

/// All titles that an account has had, the oldest first, from the history of its changes.
async fn titles(client: &Client, username: String) -> Vec<String> {
    let of = HistoryOf::Account(AccountName::Login(username));
    let history = client.list_history(&of, 1000, "", Read::Linearizable).await;
    let changes = history.expect("read").changes.into_iter().rev();
    let edits = changes.flat_map(|change| change.attributes);
    let titles = edits.filter(|edit| edit.attribute == "title");
    titles.flat_map(|edit| edit.after).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn changes_at_other_servers_are_made_once_each_when_the_leader_is_killed() {
    let mut directory = CliTestCluster::on_three().await;
    let cluster = &mut directory.cluster;
    let leader = cluster.wait_ready(PATIENCE).await.expect("a leader");
    let others: Vec<usize> = (0..3).filter(|server| *server != leader).collect();
    let client = |server| {
        let config = ClientConfig {
            any_server: true,
            deadline: PATIENCE,
            ..cluster.admin_config().expect("a configuration")
        };
        let config = cluster.reaching_only(server, config);
        Client::new(config.expect("a configuration")).expect("a client")
    };
    let reader = client(others[0]);
    let made = watch::Sender::new(0);
    let mut writers = JoinSet::new();
    for (writer, server) in (0..WRITERS).zip(others.iter().cycle()) {
        let made = made.clone();
        writers.spawn(write(client(*server), format!("writer{writer}"), made));
    }
    let mut some = made.subscribe();
    let some = timeout(PATIENCE, some.wait_for(|made| *made >= CHANGES));
    drop(some.await.expect("in time").expect("they write"));
    cluster.kill9(leader).await.expect("killed");
    let before = *made.borrow();
    assert!(before < WRITERS * CHANGES / 2, "{before} were made before");
    writers.join_all().await;

    let all: Vec<_> = (1..=CHANGES).map(|number| number.to_string()).collect();
    for writer in 0..WRITERS {
        assert_eq!(titles(&reader, format!("writer{writer}")).await, all);
    }
}
