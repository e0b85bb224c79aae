//! Tests of the start and the end of a server.

use std::{path::PathBuf, sync::Arc};

use quorid_runtime::seams::{Executor, Seams, SystemClock, TcpNetwork, ThreadRandom};
use quorid_storage::DataDirectory;
use tokio::{runtime::Handle, sync::mpsc, time::timeout};

use super::harness::{DEADLINE, TestCluster, create};
use crate::{StartingClusterNode, is_panic};

/// A thread pool that reports for each work item whether the log had a file before and after it.
struct LogObservingPool {
    log: PathBuf,
    observations: mpsc::UnboundedSender<(bool, bool)>,
}

impl Executor for LogObservingPool {
    fn run(&self, work: Box<dyn FnOnce() + Send>) {
        let has_file = || {
            self.log
                .read_dir()
                .is_ok_and(|mut entries| entries.next().is_some())
        };
        let before = has_file();
        work();
        // Sending fails once the test has its observation.
        let _ = self.observations.send((before, has_file()));
    }

    fn connection_runtime(&self) -> Handle {
        Handle::current()
    }
}

/// Opening a long log takes minutes, and the main thread must notify systemd's watchdog meanwhile.
#[tokio::test]
async fn the_log_is_opened_in_the_thread_pool() {
    let cluster = TestCluster::new(1).await;
    let config = cluster.config(0);
    let (observations, mut observed) = mpsc::unbounded_channel();
    let log = config.data_dir.join("log");
    let outside = Seams {
        disk: Arc::new(DataDirectory::open(&config.data_dir).expect("a data directory")),
        network: Arc::new(TcpNetwork),
        clock: Arc::new(SystemClock),
        entropy: Arc::new(ThreadRandom),
        threads: Arc::new(LogObservingPool { log, observations }),
        public_authorities: Vec::new(),
    };
    let tls = cluster.tls(&config.own.name).client_config_peers();
    let starting = StartingClusterNode::new(config, outside, tls).expect("a start");
    let started = timeout(DEADLINE, starting.start()).await;
    let _node = started.expect("in time").expect("started");
    assert_eq!(observed.recv().await, Some((false, true)));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_panic_of_the_state_machine_stops_the_server() {
    let mut cluster = TestCluster::new(1).await;
    cluster.start(&[0]).await;
    cluster.write(0..1).await;
    let (_, node) = cluster.leader().await;

    let panicked = node.raft().with_state_machine::<_, ()>(|_| panic!("a bug"));
    panicked.await.expect_err("no result");
    node.propose(create(1)).await.expect_err("not applied");

    let fault = timeout(DEADLINE, node.fatal()).await.expect("it stops");
    assert!(is_panic(&fault), "{fault}");
}
