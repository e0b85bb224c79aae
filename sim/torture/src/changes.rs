//! Test in which clients change accounts while leaders are killed. Subscribers to the change stream
//! must receive every change once and in order, across all failovers.

use std::{
    collections::BTreeMap,
    future,
    sync::{Arc, atomic::Ordering},
};

use anyhow::Context as _;
use quorid_api::{
    AccountName, AttributeEdit, Client, DeleteAccount, NewAccount, UpdateAccount,
    proto::change::Done,
};
use quorid_history::{ChangesReceivedBySubscriber, report::TestRunReport, witness};
use quorid_lab::testbed::Testbed;
use tokio::{
    sync::{mpsc, oneshot},
    task::JoinSet,
    time::{Instant, timeout},
};

use crate::{
    campaign::{self, LocalOrRemoteTestServers, PATIENCE},
    under_load::{self, CLIENTS, LeaderKillTestPlan, TestWriteProgressCounters},
};

/// Username of the account that the test creates last. Subscribers to the change stream stop when
/// they receive it.
const LAST: &str = "the-last-one";

/// A change of an account that the cluster acknowledged.
#[derive(Debug)]
struct AcknowledgedAccountChange {
    revision: u64,
    done: Done,
    id: String,
    login_name: String,
}

/// Command that moves a subscriber of the change stream to another server: a client for that
/// server, and a channel that reports the first message from it.
type TestSubscriberReconnectCommand = (Client, oneshot::Sender<()>);

/// Makes `changes` changes of accounts on a new cluster while its leaders are killed, and checks
/// that the subscribers received them.
pub(crate) async fn run(
    servers: &LocalOrRemoteTestServers,
    changes: u64,
    kills: u64,
) -> anyhow::Result<TestRunReport> {
    let mut cluster = under_load::cluster(servers, campaign::with_whole_log).await?;
    // Test clients use the same usernames again, so deleted accounts must not reserve them.
    cluster.disable_retention(PATIENCE).await?;
    let begun = Instant::now();
    let progress = Arc::new(TestWriteProgressCounters::default());
    let mut followers = JoinSet::new();
    followers.spawn(follow("from the beginning", cluster.admin()?));
    let (late, so_far) = (cluster.admin()?, Arc::clone(&progress));
    followers.spawn(async move {
        so_far.reaches(changes / 2).await?;
        follow("begun late", late).await
    });
    let (moves, next) = mpsc::channel(1);
    followers.spawn(follow_from_server_to_server(next));
    let leader = cluster.leader(PATIENCE).await?;
    go_to(&moves, &cluster, leader).await?;
    let mut clients = JoinSet::new();
    for number in 1..=CLIENTS {
        let client = cluster.admin()?.with_deadline(PATIENCE);
        clients.spawn(change(number, client, changes, Arc::clone(&progress)));
    }
    let mut report = TestRunReport::default();
    let load = LeaderKillTestPlan {
        what: "changes",
        changes,
        kills,
    };
    let to_leader = async |cluster: &Testbed, leader: usize| go_to(&moves, cluster, leader).await;
    load.kill_leaders(&mut cluster, &progress, &mut report, to_leader)
        .await?;
    let mut acknowledged = Vec::new();
    while let Some(made) = clients.join_next().await {
        let (made, failed) = made.context("a client failed")?;
        acknowledged.extend(made);
        report.violations.extend(failed);
    }
    let client = cluster.admin()?.with_deadline(PATIENCE);
    client.create_account(new_account(LAST)).await?;
    let all = timeout(PATIENCE, followers.join_all()).await;
    let followed = all.context("the subscribers did not receive the last change in time")?;
    let followed = followed.into_iter().collect::<anyhow::Result<Vec<_>>>()?;
    let applied = under_load::check_servers(&mut cluster, &mut report).await?;
    let listed = campaign::all_accounts(&client).await?;
    cluster.stop_all().await?;
    let committed = campaign::committed_log(&cluster, applied, &mut report)?;
    let checked = witness::check(&committed, &[], &followed, Some(&listed), None);
    report.violations.extend(checked.violations);
    for followed in &followed {
        let given = followed.changes().count() as u64;
        report.violations.extend(lacks(followed, &acknowledged));
        report.add("changes: given to followers", given);
        println!(
            "changes: the subscriber `{}` received {given}",
            followed.name
        );
    }
    report.add("changes: acknowledged", acknowledged.len() as u64);
    let count = acknowledged.len();
    println!(
        "{:>8.1?}  {count} changes made and received",
        begun.elapsed()
    );
    under_load::keep_if_wrong(&mut cluster, &report);
    Ok(report)
}

/// Subscribes to the change stream and records all changes up to the last one, across all
/// failovers.
async fn follow(name: &str, client: Client) -> anyhow::Result<ChangesReceivedBySubscriber> {
    let mut followed = ChangesReceivedBySubscriber::since(name, 0);
    let until_the_last = followed.follow(&client, || u64::MAX, |batch| is_last(&batch.changes));
    until_the_last.await.context("following the changes")?;
    Ok(followed)
}

/// Records the change stream up to the last change. Each order on `moves` makes the subscriber
/// continue at another server, from the last received revision.
async fn follow_from_server_to_server(
    mut moves: mpsc::Receiver<TestSubscriberReconnectCommand>,
) -> anyhow::Result<ChangesReceivedBySubscriber> {
    let mut followed = ChangesReceivedBySubscriber::since("from server to server", 0);
    let mut here = moves.recv().await.context("no server to subscribe to")?;
    loop {
        let (client, arrived) = here;
        let mut arrived = Some(arrived);
        let until_the_last = followed.follow(
            &client,
            || u64::MAX,
            |batch| {
                arrived.take().map(|arrived| arrived.send(()));
                is_last(&batch.changes)
            },
        );
        let next = async {
            match moves.recv().await {
                Some(next) => next,
                None => future::pending().await,
            }
        };
        here = tokio::select! {
            ended = until_the_last => {
                ended.context("following the changes")?;
                return Ok(followed);
            }
            next = next => next,
        };
    }
}

/// Moves the subscriber to the leader, which is killed next. Returns after the subscriber has
/// received a message from that server.
async fn go_to(
    moves: &mpsc::Sender<TestSubscriberReconnectCommand>,
    cluster: &Testbed,
    leader: usize,
) -> anyhow::Result<()> {
    // The client is configured with the leader's address only. It learns the other servers'
    // addresses before the leader is killed.
    let mut config = cluster.admin_config()?;
    config.servers = vec![cluster.client_address(leader).to_owned()];
    let (tell, told) = oneshot::channel();
    moves.send((Client::new(config)?, tell)).await?;
    let heard = timeout(PATIENCE, told).await;
    heard.context("a subscriber received nothing from the leader in time")??;
    Ok(())
}

fn is_last(changes: &[quorid_api::Change]) -> bool {
    changes.iter().any(|change| change.display_name == LAST)
}

/// Test client that creates, changes and deletes accounts until enough changes were started.
/// Returns the acknowledged changes, and descriptions of failed requests.
async fn change(
    number: u64,
    client: Client,
    changes: u64,
    progress: Arc<TestWriteProgressCounters>,
) -> (Vec<AcknowledgedAccountChange>, Vec<String>) {
    let (mut made, mut failed) = (Vec::new(), Vec::new());
    // UUID of the account that the test client changes now, and the number of changes that were
    // made to it.
    let (mut id, mut steps) = (String::new(), 0);
    while progress.begun.fetch_add(1, Ordering::Relaxed) < changes {
        match step(number, &client, &id, steps).await {
            Ok(done) => {
                progress.acknowledged.fetch_add(1, Ordering::Relaxed);
                id.clone_from(&done.id);
                steps = (steps + 1) % 4;
                made.push(done);
            }
            // Every failed request is a violation: the client retries until its deadline, which is
            // longer than any election.
            Err(error) => {
                failed.push(format!(
                    "client {number}, step {steps} with {id}: {error:#}"
                ));
                return (made, failed);
            }
        }
    }
    (made, failed)
}

/// Makes the next of four changes to one account: create, edit, rename, delete.
async fn step(
    number: u64,
    client: &Client,
    id: &str,
    steps: u64,
) -> anyhow::Result<AcknowledgedAccountChange> {
    let (first, second) = (format!("first-{number}"), format!("second-{number}"));
    if steps == 0 {
        let account = client.create_account(new_account(&first)).await?;
        return acknowledged(Done::Created, account);
    }
    if steps == 3 {
        let account = AccountName::Login(second.clone());
        // The request uses a new client session, so the last revision of the session is that of
        // this answer alone.
        let client = client.with_new_session();
        client.delete_account(DeleteAccount::of(account)).await?;
        return Ok(AcknowledgedAccountChange {
            revision: client.last_revision(),
            done: Done::Deleted,
            id: id.to_owned(),
            login_name: second,
        });
    }
    let mut change = UpdateAccount::of(AccountName::Login(first));
    match steps {
        1 => change.edits = vec![AttributeEdit::replace("title", ["Followed".to_owned()])],
        _ => change.login_name = Some(second),
    }
    acknowledged(Done::Changed, client.update_account(change).await?)
}

fn new_account(username: &str) -> NewAccount {
    NewAccount {
        login_name: username.to_owned(),
        real_name: "Followed".to_owned(),
        ..NewAccount::default()
    }
}

fn acknowledged(
    done: Done,
    account: quorid_api::Account,
) -> anyhow::Result<AcknowledgedAccountChange> {
    Ok(AcknowledgedAccountChange {
        revision: u64::from_str_radix(&account.etag, 16).context("an etag")?,
        done,
        id: account.id,
        login_name: account.login_name,
    })
}

/// Returns a violation for each acknowledged change that a subscriber of the change stream did not
/// receive unchanged.
fn lacks(
    followed: &ChangesReceivedBySubscriber,
    acknowledged: &[AcknowledgedAccountChange],
) -> Vec<String> {
    let given = followed.changes().map(|change| (change.revision, change));
    let given: BTreeMap<_, _> = given.collect();
    let lacking = acknowledged.iter().filter(|change| {
        let found = given.get(&change.revision);
        !found.is_some_and(|found| {
            found.id == change.id
                && found.done() == change.done
                && found.display_name == change.login_name
        })
    });
    let name = &followed.name;
    lacking
        .map(|change| {
            format!("acknowledged, but not received by the subscriber {name}: {change:?}")
        })
        .collect()
}
