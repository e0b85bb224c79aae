//! Tests of servers whose state on disk is damaged, missing or wrong, or whose log has lost
//! entries.

use std::{
    fs,
    os::unix::fs::FileExt as _,
    path::{Path, PathBuf},
};

use quorid_state::encode_command;
use quorid_storage::{DAMAGED_STATE, DIFFERING_STATE, StateStoreOptions};
use tokio::time::timeout;

use super::harness::{DEADLINE, TestCluster, create, wait};
use crate::{ServerStartError, StartRefusal};

/// Starts a cluster of three servers with accounts, whose logs are cut at each checkpoint. Also
/// returns the number of a follower.
async fn with_accounts() -> (TestCluster, usize) {
    let mut cluster = TestCluster::new(3).await;
    cluster.keep = 5;
    // Without a cache, every read of the state comes from the disk, so that damage is found.
    cluster.store = StateStoreOptions {
        cache_bytes: 0,
        ..StateStoreOptions::default()
    };
    cluster.start(&[0, 1, 2]).await;
    let (number, _) = cluster.leader().await;
    let revision = cluster.write(0..300).await;
    cluster.all_at(revision).await;
    let follower = (number + 1) % 3;
    log_is_cut(&cluster, follower).await;
    (cluster, follower)
}

/// Waits until a server has removed the first 100 entries of its Raft log.
async fn log_is_cut(cluster: &TestCluster, number: usize) {
    let node = cluster.running[&number].node.clone();
    wait("a log that is cut", || {
        let status = node.status().expect("a status");
        (status.purged > 100).then_some(())
    })
    .await;
}

fn directory(cluster: &TestCluster, number: usize) -> PathBuf {
    cluster.folder.path().join(&cluster.servers[number].name)
}

/// Creates accounts with the numbers in `more`, and checks that all three servers have the same
/// state.
async fn all_are_equal(cluster: &TestCluster, more: std::ops::Range<u64>) {
    let revision = cluster.write(more).await;
    cluster.all_at(revision).await;
    let digests = cluster.digests();
    assert!(digests.windows(2).all(|pair| pair[0] == pair[1]));
    assert_eq!(digests.len(), 3);
}

/// Kills a server, damages its data directory and starts the server again. Checks that its state
/// then equals that of the other servers.
async fn is_equal_after(
    cluster: &mut TestCluster,
    server: usize,
    damage: impl FnOnce(&Path),
    more: std::ops::Range<u64>,
) {
    cluster.kill_and_wait(server).await;
    damage(&directory(cluster, server));
    cluster.start(&[server]).await;
    all_are_equal(cluster, more).await;
}

/// Overwrites 16 bytes of a file every `step` bytes, beginning at `from`.
fn overwrite(path: &Path, from: u64, step: usize) {
    let file = fs::OpenOptions::new().write(true).open(path);
    let file = file.expect("the file");
    let size = file.metadata().expect("its size").len();
    for at in (from..size.saturating_sub(16)).step_by(step) {
        file.write_all_at(b"not what I wrote", at).expect("written");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn a_server_with_a_damaged_or_missing_state_fetches_it_from_another_one() {
    let (mut cluster, follower) = with_accounts().await;
    let damages: [fn(&Path); 5] = [
        |state| overwrite(state, 0, 4096),
        |state| overwrite(state, 20_000, 4096),
        |state| fs::write(state, "").expect("emptied"),
        |state| fs::remove_file(state).expect("removed"),
        |state| {
            let file = fs::OpenOptions::new().write(true).open(state);
            let file = file.expect("the file");
            let size = file.metadata().expect("its size").len();
            file.set_len(size / 2).expect("cut off");
        },
    ];
    for (damage, round) in damages.into_iter().zip(1..) {
        let damage = |data: &Path| damage(&data.join("state.redb"));
        is_equal_after(
            &mut cluster,
            follower,
            damage,
            round * 1000..round * 1000 + 10,
        )
        .await;
        log_is_cut(&cluster, follower).await;
    }
    // The file with the damaged state is deleted once the server has a complete state again.
    cluster.kill(follower);
    cluster.start(&[follower]).await;
    assert!(!directory(&cluster, follower).join(DAMAGED_STATE).exists());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn a_server_that_fetches_a_state_of_a_later_term_stores_a_vote_of_that_term() {
    let (mut cluster, follower) = with_accounts().await;
    let (number, leader) = cluster.leader().await;
    let earlier_term = leader.state().term;
    cluster.kill_and_wait(follower).await;
    fs::remove_file(directory(&cluster, follower).join("state.redb")).expect("removed");
    let successor = &cluster.servers[3 - number - follower].name;
    let transferred = leader.transfer_leadership(Some(successor)).await;
    transferred.expect("handed over");
    let revision = cluster.write(300..310).await;
    cluster.all_at(revision).await;

    // The follower reaches the others, but no leader reaches the follower.
    let (_runtime, start) = cluster.starting(cluster.config(follower)).await;
    cluster.set_refusing(&cluster.servers[follower].peer_address, true);
    let started = timeout(DEADLINE, start).await.expect("in time");
    let node = started.expect("no panic").expect("started");

    let fetched = node.parts().store.durable().applied.expect("a state");
    let vote = node.parts().log.state().vote.expect("a vote");
    assert!(fetched.term > earlier_term);
    assert!(vote.term >= fetched.term, "{vote:?}, {fetched:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn a_running_server_with_a_damaged_state_stops_before_it_answers() {
    let (mut cluster, follower) = with_accounts().await;
    let state = directory(&cluster, follower).join("state.redb");
    let node = cluster.running[&follower].node.clone();
    overwrite(&state, 20_000, 4096);
    let fault = timeout(DEADLINE, node.fatal()).await.expect("it ends");
    assert!(
        fault.to_string().contains("not what was written"),
        "{fault}"
    );
    assert!(fault.is_damage());
    assert!(!state.exists());
    drop(node);
    is_equal_after(&mut cluster, follower, |_| (), 1000..1010).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn a_server_whose_state_differs_from_the_majority_stops_and_fetches_it() {
    let (mut cluster, follower) = with_accounts().await;
    let (_, leader) = cluster.leader().await;
    let command = create(500);
    let outcome = cluster.propose(command.clone()).await;
    cluster.all_at(outcome.revision).await;
    let node = cluster.running[&follower].node.clone();
    let store = &node.parts().store;
    store
        .write(|state| state.plant_outcome(&encode_command(&command)))
        .expect("a row more than the others have");
    cluster.write(501..502).await;
    let fault = timeout(DEADLINE, node.fatal()).await.expect("it ends");
    assert!(
        fault.to_string().contains("not that of the majority"),
        "{fault}"
    );
    wait("a comparison by the leader", || {
        let leading = leader.status().expect("a status");
        (leading.comparisons > 0).then_some(())
    })
    .await;
    drop(node);
    for more in [1000..1010, 1010..1020] {
        is_equal_after(&mut cluster, follower, |_| (), more).await;
        assert!(directory(&cluster, follower).join(DIFFERING_STATE).exists());
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn running_servers_replace_a_damaged_log_file_and_start_again_with_everything() {
    for servers in [&[0][..], &[0, 1, 2]] {
        let mut cluster = TestCluster::new(servers.len()).await;
        cluster.keep = 100_000;
        cluster.start(servers).await;
        let revision = cluster.write(0..50).await;
        cluster.all_at(revision).await;
        let digests = cluster.digests();
        for &number in servers {
            let file = directory(&cluster, number).join("log/r-00_000_000_000_000_000_000.wal");
            overwrite(&file, 0, usize::MAX);
            wait("the removal of the file", || (!file.exists()).then_some(())).await;
            let status = cluster.running[&number].node.status().expect("a status");
            assert_eq!(status.damaged_log_files, 1);
        }
        for &number in servers {
            cluster.kill_and_wait(number).await;
        }
        cluster.start(servers).await;
        cluster.all_at(revision).await;
        assert_eq!(cluster.digests(), digests);
        cluster.write(50..60).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn a_server_whose_log_ends_before_its_state_is_refused() {
    let mut cluster = TestCluster::new(3).await;
    // No server cuts its log, so none sends a snapshot. An installed snapshot may be ahead of the
    // log.
    cluster.keep = 100_000;
    cluster.start(&[0, 1, 2]).await;
    let follower = (cluster.leader().await.0 + 1) % 3;
    let revision = cluster.write(0..300).await;
    cluster.all_at(revision).await;
    cluster.kill_and_wait(follower).await;
    let log = directory(&cluster, follower).join("log");
    let copy = cluster.folder.path().join("copy");
    fs::create_dir(&copy).expect("a folder");
    for file in fs::read_dir(&log).expect("the log") {
        let file = file.expect("a file");
        fs::copy(file.path(), copy.join(file.file_name())).expect("copied");
    }
    cluster.start(&[follower]).await;
    let revision = cluster.write(300..350).await;
    cluster.all_at(revision).await;
    let node = cluster.running[&follower].node.clone();
    wait("a checkpoint", || {
        let status = node.status().expect("a status");
        (status.checkpoint >= revision.0).then_some(())
    })
    .await;
    drop(node);
    cluster.kill_and_wait(follower).await;
    fs::remove_dir_all(&log).expect("removed");
    fs::rename(&copy, &log).expect("the older log");
    let (_runtime, start) = cluster.starting(cluster.config(follower)).await;
    let refused = timeout(DEADLINE, start)
        .await
        .expect("in time")
        .expect("no panic");
    let error = refused.err().expect("refused");
    assert!(
        matches!(
            error,
            ServerStartError::Refused(StartRefusal::LogBehind { .. })
        ),
        "{error}"
    );
    assert!(error.hint().is_some_and(|hint| hint.contains("replace")));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn a_server_whose_data_directory_is_removed_or_replaced_stops() {
    /// Renames the folder first, because the server may create files in it meanwhile.
    fn remove(folder: &Path) {
        let gone = folder.with_extension("gone");
        fs::rename(folder, &gone).expect("renamed");
        fs::remove_dir_all(gone).expect("removed");
    }
    let takers: [fn(&Path); 4] = [
        remove,
        |data| remove(&data.join("log")),
        |data| fs::remove_file(data.join("state.redb")).expect("removed"),
        |data| {
            let kept = data.with_extension("kept");
            fs::rename(data, &kept).expect("renamed");
            fs::create_dir_all(data.join("log")).expect("made");
            for file in ["lock", "state.redb"] {
                fs::copy(kept.join(file), data.join(file)).expect("copied");
            }
        },
    ];
    for take_away in takers {
        let mut cluster = TestCluster::new(3).await;
        cluster.start(&[0, 1, 2]).await;
        let (number, leader) = cluster.leader().await;
        cluster.write(0..20).await;
        take_away(&directory(&cluster, number));
        let fault = timeout(DEADLINE, leader.fatal()).await.expect("it ends");
        let text = fault.to_string();
        // A write of the server's identity may miss the directory before the periodic look does.
        let causes = [
            "looking for the data directory",
            "writing the server's identity: No such file",
        ];
        assert!(causes.iter().any(|cause| text.contains(cause)), "{text}");
        // The process of a real server would end after this fault, so the test drops the node.
        drop(leader);
        cluster.kill(number);
        cluster.write(20..40).await;
    }
}
