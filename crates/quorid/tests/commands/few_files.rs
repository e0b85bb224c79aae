//! Test of servers with a low limit of open files, to which many clients connect.

use std::{
    fs, io,
    net::{Ipv4Addr, SocketAddr},
    os::unix::fs::PermissionsExt as _,
};

use quorid_lab::testbed::Testbed;
use quorid_node::RaftTimingPreset;
use tokio::{
    io::AsyncReadExt as _,
    net::TcpSocket,
    task::JoinSet,
    time::{Duration, Instant, sleep},
};

use crate::directory::CliTestCluster;

const PATIENCE: Duration = Duration::from_secs(60);

/// Writes a script that starts `quorid` with this limit of open files. Returns the script's path.
fn limited(folder: &tempfile::TempDir, files: u32) -> std::path::PathBuf {
    let path = folder.path().join("quorid");
    let quorid = env!("CARGO_BIN_EXE_quorid");
    let script = format!("#!/bin/sh\nulimit -n {files}\nexec '{quorid}' \"$@\"\n");
    fs::write(&path, script).expect("written");
    fs::set_permissions(&path, fs::Permissions::from_mode(0o700)).expect("a program");
    path
}

/// Test client that connects to a server from one address again and again, and never sends
/// anything.
async fn stay(home: Ipv4Addr, server: SocketAddr) -> io::Result<()> {
    loop {
        let socket = TcpSocket::new_v4()?;
        socket.bind((home, 0).into())?;
        // Ignore a refused or closed connection: the loop connects again.
        if let Ok(mut stream) = socket.connect(server).await {
            let _ended = stream.read_u8().await;
        }
        sleep(Duration::from_secs(1)).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn connections_leave_a_leader_the_files_that_it_needs() {
    const FILES: u32 = 256;
    let folder = tempfile::tempdir().expect("a folder");
    let cluster = Testbed::builder(limited(&folder, FILES)).timing(RaftTimingPreset::Busy);
    let mut cluster = cluster.start().await.expect("a cluster");
    let leader = cluster.wait_ready(PATIENCE).await.expect("a leader");
    let term = cluster.status(leader).await.expect("its status").term;
    let process = cluster.process_id(leader).expect("it runs here");
    let server: SocketAddr = cluster.client_address(leader).parse().expect("an address");
    let open = || fs::read_dir(format!("/proc/{process}/fd")).map_or(0, Iterator::count);

    let (quiet, mut strangers) = (open(), JoinSet::new());
    for number in 1..u8::try_from(FILES - 1).expect("few") {
        // Each test client has its own IP address, because a server accepts only a limited number
        // of connections from one address.
        strangers.spawn(stay(Ipv4Addr::new(127, 3, 0, number), server));
    }
    let deadline = Instant::now() + PATIENCE;
    while open() < quiet + 100 {
        assert!(Instant::now() < deadline, "the strangers do not come");
        sleep(Duration::from_millis(10)).await;
    }
    let mut directory = CliTestCluster { cluster };
    directory.succeed(&["create", "ana", "Ana Lima"]);
    // Despite the many client connections, the server must still be able to open the files that it
    // needs for a backup.
    let backup = directory.file("backup");
    directory.succeed(&["backup", &backup.to_string_lossy(), "--unencrypted"]);
    let still = directory.cluster.wait_ready(PATIENCE).await;
    let status = directory.cluster.status(leader).await.expect("its status");
    assert_eq!((still.expect("a leader"), status.term), (leader, term));
    assert!(open() >= quiet + 100, "the strangers are gone");
}
