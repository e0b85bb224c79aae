//! Tests of servers that must not run as members: with an older copy of their data directory,
//! beside a server with a copy, or after their removal.

use std::{
    fs,
    path::{Path, PathBuf},
};

use futures_util::FutureExt as _;
use quorid_net::named_server::NamedServer;
use quorid_storage::{DataDirError, ServerIdentity};
use tokio::time::timeout;

use super::harness::{DEADLINE, TestCluster, free_address, wait};
use crate::{
    ServerStartError, StartRefusal,
    membership::addresses::{MemberAddressUpdateError, set_addresses},
};

fn directory(cluster: &TestCluster, number: usize) -> PathBuf {
    cluster.folder.path().join(&cluster.servers[number].name)
}

fn copy(from: &Path, to: &Path) {
    fs::create_dir_all(to).expect("a folder");
    for entry in fs::read_dir(from).expect("a folder") {
        let entry = entry.expect("an entry");
        let to = to.join(entry.file_name());
        if entry.file_type().expect("a type").is_dir() {
            copy(&entry.path(), &to);
        } else {
            fs::copy(entry.path(), to).expect("copied");
        }
    }
}

/// Starts a cluster of three servers with accounts. Also returns the number of a follower.
async fn three() -> (TestCluster, usize) {
    let mut cluster = TestCluster::new(3).await;
    cluster.start(&[0, 1, 2]).await;
    let (number, _) = cluster.leader().await;
    let revision = cluster.write(0..20).await;
    cluster.all_at(revision).await;
    (cluster, (number + 1) % 3)
}

/// Gives a stopped server a copy of another data directory. Returns the new path of the server's
/// own directory.
async fn replace_directory(cluster: &TestCluster, number: usize, other: &Path) -> PathBuf {
    cluster.wait_for_disk(number).await;
    let own = directory(cluster, number);
    let kept = PathBuf::from(format!("{}-kept", other.display()));
    fs::rename(&own, &kept).expect("renamed");
    copy(other, &own);
    kept
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn a_server_with_an_older_copy_of_its_data_directory_stops_whoever_leads() {
    // The old copy is detected in both cases: a surviving leader knows the follower's progress from
    // replication, and a new leader knows it from the members' periodic greeting messages.
    for leader_dies in [false, true] {
        let (mut cluster, follower) = three().await;
        let (number, _) = cluster.leader().await;
        let own = directory(&cluster, follower);
        let older = own.with_extension("older");
        cluster.kill_and_wait(follower).await;
        copy(&own, &older);
        cluster.start(&[follower]).await;
        let revision = cluster.write(20..40).await;
        cluster.all_at(revision).await;
        let third = 3 - number - follower;
        // The others learn of the follower's second start from its greetings. One that had not
        // heard of it would admit the copy, and would then rightly refuse the original, which lacks
        // whatever the copy has acknowledged.
        for other in [number, third] {
            let knows = cluster.roll(other);
            wait("a greeting of the follower", || {
                (knows.reported_progress(follower as u64 + 1).index >= revision.0).then_some(())
            })
            .await;
        }
        if leader_dies {
            cluster.kill(number);
        }
        cluster.kill(follower);
        let newest = replace_directory(&cluster, follower, &older).await;
        // The start itself fails if another server answers before it is complete.
        let (runtime, start) = cluster.starting(cluster.config(follower)).await;
        let started = timeout(DEADLINE, start).await.expect("in time");
        let text = match started.expect("no panic") {
            Ok(node) => {
                let fault = timeout(DEADLINE, node.fatal()).await;
                fault.expect("it ends").to_string()
            }
            Err(refused) => refused.to_string(),
        };
        assert!(text.contains("less on its disk than it"), "{text}");
        // With its own data directory instead of the older copy, the server can run again.
        drop(runtime);
        replace_directory(&cluster, follower, &newest).await;
        cluster.start(&[follower]).await;
        let revision = cluster.write(40..60).await;
        cluster.all_at(revision).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn an_older_copy_with_an_entry_of_a_later_term_stays_when_the_only_copy_returns() {
    for crashes in [false, true] {
        let (mut cluster, restored) = three().await;
        let (only, absent) = ((restored + 2) % 3, (restored + 1) % 3);
        let (id, older) = (restored as u64 + 1, cluster.folder.path().join("older"));
        cluster.kill_and_wait(restored).await;
        copy(&directory(&cluster, restored), &older);
        // If this server learned of the next start, it would recognise the older copy.
        cluster.kill_and_wait(absent).await;
        cluster.start(&[restored]).await;
        let lost = cluster.write(20..40).await;
        wait("the only copy to store what both have", || {
            let text = fs::read(directory(&cluster, only).join("identity.json")).ok()?;
            let identity: ServerIdentity = serde_json::from_slice(&text).ok()?;
            let known = identity.members.get(restored)?.acknowledged.index;
            let own = cluster.roll(only).introduction(id).own?.index;
            (known.min(own) >= lost.0).then_some(())
        })
        .await;
        let term = cluster.running[&only].node.state().term;
        cluster.kill_and_wait(only).await;
        cluster.kill(restored);
        replace_directory(&cluster, restored, &older).await;

        cluster.checkpoint_interval = 10 * DEADLINE;
        cluster.start(&[restored, absent]).await;
        loop {
            let (_, leader) = cluster.leader().await;
            if leader.state().term > term {
                break;
            }
            drop(leader.transfer_leadership(None).await);
        }
        cluster.write(40..41).await;
        if crashes {
            cluster.kill(absent);
            cluster.kill(restored);
            cluster.start(&[restored]).await;
        }

        cluster.start(&[only]).await;
        let greeting = cluster.roll(only).introduction(id);
        let admitted = cluster
            .roll(restored)
            .admit(&greeting, &cluster.servers[only].name);
        assert_eq!(admitted, Ok(()));
        if crashes {
            cluster.start(&[absent]).await;
        }
        let fault = timeout(DEADLINE, cluster.running[&only].node.fatal()).await;
        let fault = fault.expect("it ends").to_string();
        assert!(fault.contains("the only copy"), "{fault}");
        cluster.kill(only);
        cluster.write(41..42).await;
        assert!(
            cluster
                .roll(restored)
                .wait_membership_end()
                .now_or_never()
                .is_none()
        );
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn a_copy_does_not_run_beside_its_original() {
    let (mut cluster, follower) = three().await;
    let own = directory(&cluster, follower);
    cluster.kill_and_wait(follower).await;
    let beside = NamedServer {
        name: cluster.servers[follower].name.clone(),
        peer_address: free_address().await,
        client_address: "127.0.0.1:77".to_owned(),
    };
    let copied = own.with_extension("copy");
    copy(&own, &copied);
    cluster.start(&[follower]).await;
    let revision = cluster.write(20..40).await;
    cluster.all_at(revision).await;

    let config = crate::ClusterNodeConfig {
        own: beside,
        ..cluster.config(follower)
    };
    let (_runtime, start) = cluster.starting_in(&copied, config).await;
    let refused = timeout(DEADLINE, start).await.expect("in time");
    let error = refused.expect("no panic").err().expect("refused");
    assert!(
        matches!(
            error,
            ServerStartError::Refused(StartRefusal::Copied { .. })
        ),
        "{error}"
    );
    let revision = cluster.write(40..60).await;
    cluster.all_at(revision).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn a_removed_server_stops_and_does_not_start_again() {
    let (mut cluster, follower) = three().await;
    let (_, leader) = cluster.leader().await;
    let name = cluster.servers[follower].name.clone();
    let removed = cluster.running[&follower].node.clone();
    leader.remove_server(&name).await.expect("removed");
    let fault = timeout(DEADLINE, removed.fatal()).await.expect("it ends");
    assert!(fault.to_string().contains("was removed"), "{fault}");
    drop(removed);
    cluster.kill(follower);
    let (_runtime, start) = cluster.starting(cluster.config(follower)).await;
    let refused = timeout(DEADLINE, start).await.expect("in time");
    let error = refused.expect("no panic").err().expect("refused");
    assert!(
        matches!(
            error,
            ServerStartError::Refused(StartRefusal::Removed { .. })
        ),
        "{error}"
    );
    cluster.write(20..40).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn a_cluster_restarts_after_all_addresses_were_changed_on_each_server() {
    let (mut cluster, _) = three().await;
    for number in 0..3 {
        cluster.kill(number);
    }
    for server in &mut cluster.servers {
        server.peer_address = free_address().await;
        server.client_address = format!("127.0.0.2:{}", server.name.len());
    }
    let servers = cluster.servers.clone();
    let tell = async |number, servers: &[NamedServer]| {
        let directory = directory(&cluster, number);
        wait("the data directory to be free", || {
            let told = set_addresses(&directory, servers);
            let locked = matches!(
                &told,
                Err(MemberAddressUpdateError::Directory(
                    DataDirError::Locked { .. }
                ))
            );
            (!locked).then_some(told)
        })
        .await
    };
    let mistaken = tell(0, &servers[1..]).await.expect_err("one is missing");
    let mistaken = mistaken.to_string();
    assert!(mistaken.contains("given for s2, s3"), "{mistaken}");
    for number in 0..3 {
        tell(number, &servers).await.expect("told");
    }
    cluster.start(&[0, 1, 2]).await;
    let (_, leader) = cluster.leader().await;
    let revision = cluster.write(20..40).await;
    cluster.all_at(revision).await;
    wait("the log to have the addresses", || {
        let known = leader.state();
        let known = known.servers.iter().map(|member| &member.server);
        known.eq(&servers).then_some(())
    })
    .await;
}
