//! Tests with slow servers and slow links. They run on a paused clock.

use std::{io, sync::Arc, time::Duration};

use futures_util::{StreamExt as _, future::BoxFuture};
use quorid_api::{BoxedIo, Client, ClientConfig, Connector, Endpoint, NewAccount, Read};
use tokio::{
    io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _, duplex, split},
    time::{Instant, sleep},
};

use crate::fake::{FakeCluster, FakeServerResponseOverride, within};

/// Delays of a link with large buffers: for connecting, and for each KiB in either direction.
#[derive(Clone, Copy, Debug, Default)]
struct Delays {
    connect_ms: u64,
    upload_ms: u64,
    download_ms: u64,
}

struct SlowLink(FakeCluster, Delays);

impl Connector for SlowLink {
    fn connect<'a>(&'a self, server: &'a Endpoint) -> BoxFuture<'a, io::Result<BoxedIo>> {
        let Self(fake, delays) = self;
        Box::pin(async move {
            sleep(Duration::from_millis(delays.connect_ms)).await;
            let (from_server, to_server) = split(fake.connect(server).await?);
            let (near, far) = duplex(1 << 20);
            let (from_client, to_client) = split(far);
            tokio::spawn(relay(from_client, to_server, delays.upload_ms));
            tokio::spawn(relay(from_server, to_client, delays.download_ms));
            Ok(Box::new(near) as BoxedIo)
        })
    }
}

async fn relay(
    mut from: impl AsyncRead + Unpin,
    mut to: impl AsyncWrite + Unpin,
    delay_ms: u64,
) -> io::Result<()> {
    let mut buffer = [0; 1024];
    while let count @ 1.. = from.read(&mut buffer).await? {
        sleep(Duration::from_millis(delay_ms)).await;
        to.write_all(&buffer[..count]).await?;
    }
    to.shutdown().await
}

fn config(fake: &FakeCluster, delays: Delays) -> ClientConfig {
    ClientConfig {
        connector: Some(Arc::new(SlowLink(fake.clone(), delays))),
        ..fake.config([2])
    }
}

/// An account of this size. The fake server sends it back.
fn account(kib: usize) -> NewAccount {
    NewAccount {
        login_name: "a".repeat(kib << 10),
        ..NewAccount::default()
    }
}

#[tokio::test(start_paused = true)]
async fn a_change_that_is_slower_than_one_attempt_succeeds() {
    for (delay_ms, attempts) in [(2_200, 2), (13_000, 3)] {
        let fake = FakeCluster::start();
        let client = fake.client([2]).with_deadline(Duration::from_secs(20));
        client.cluster().await.unwrap();
        fake.slow_down(2, Duration::from_millis(delay_ms));

        client.create_account(account(1)).await.unwrap();

        let at_leader = fake.asked().into_iter().filter(|id| *id == 2);
        assert_eq!(at_leader.count(), attempts);
    }
}

#[tokio::test(start_paused = true)]
async fn a_timeout_at_one_server_does_not_extend_the_attempt_at_another() {
    let fake = FakeCluster::start();
    for id in 1..=3 {
        fake.next(id, [FakeServerResponseOverride::Hang]);
    }
    let start = Instant::now();

    fake.client(1..=3)
        .list_accounts(0, "", Read::Stale)
        .await
        .unwrap();

    assert_eq!(start.elapsed().as_secs(), 3 * 2);
}

#[tokio::test(start_paused = true)]
async fn an_upload_that_delays_pings_succeeds() {
    let delays = Delays {
        upload_ms: 20,
        ..Delays::default()
    };
    let fake = FakeCluster::start();
    let client = Client::new(config(&fake, delays)).unwrap();
    client.create_account(account(300)).await.unwrap();

    // Pings detect a silent server again afterwards.
    fake.cut(2);
    let start = Instant::now();
    client
        .server_status(&crate::fake::address(2), false, 0)
        .await
        .unwrap_err();
    assert!(start.elapsed() < Duration::from_secs(5));
}

#[tokio::test(start_paused = true)]
async fn a_download_that_delays_pings_keeps_its_connection() {
    let delays = Delays {
        download_ms: 250,
        ..Delays::default()
    };
    let fake = FakeCluster::start();
    let mut config = config(&fake, delays);
    config.attempt_timeout = config.deadline;

    Client::new(config)
        .unwrap()
        .create_account(account(40))
        .await
        .unwrap();

    assert_eq!(fake.asked(), [2]);
}

#[tokio::test(start_paused = true)]
async fn a_slow_name_lookup_only_delays_the_call() {
    let delays = Delays {
        connect_ms: 5_500,
        ..Delays::default()
    };
    let client = Client::new(config(&FakeCluster::start(), delays)).unwrap();
    client.create_account(account(1)).await.unwrap();
}

fn slow_cluster() -> FakeCluster {
    let fake = FakeCluster::start();
    for id in 1..=3 {
        fake.slow_down(id, Duration::from_secs(3));
    }
    fake
}

#[tokio::test(start_paused = true)]
async fn slow_servers_can_be_watched() {
    let mut views = Box::pin(slow_cluster().client([1]).watch_cluster());
    assert_eq!(within(views.next()).await.unwrap().leader_id, 2);
}

#[tokio::test(start_paused = true)]
async fn slow_servers_deliver_a_backup() {
    let mut backup = slow_cluster()
        .client([1])
        .backup(Read::Stale)
        .await
        .unwrap();
    assert!(backup.next().await.unwrap().is_some());
}
