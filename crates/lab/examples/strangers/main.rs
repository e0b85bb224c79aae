//! Measures the effect of unauthenticated clients on a server: its memory, the latency of other clients, and elections.
//!
//!     cargo run --release -p quorid-lab --example strangers -- target/release/quorid
//!
//! Three servers run on this machine. The unauthenticated clients also run here, with the lowest priority (`nice` 19),
//! so that they use only the processor time that the servers leave.

#![allow(clippy::print_stdout, reason = "the figures are what it is run for")]

mod connections;
mod guessers;
mod ldap;
mod timing;

use std::{
    fs,
    net::{Ipv4Addr, TcpListener},
    path::PathBuf,
    sync::{Arc, LazyLock},
    thread,
    time::{Duration, Instant},
};

use anyhow::{Context as _, bail};
use clap::{Parser, ValueEnum as _};
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use quorid_api::{AccountName, Client, Endpoint, NewAccount, Read};
use quorid_lab::{load::AccountSeries, testbed::Testbed};
use quorid_server::serve::allow_open_files;
use tokio::{
    runtime::{Builder, Runtime},
    task::JoinSet,
    time::sleep,
};

use self::connections::{
    LoopbackSourceAddressConnector, UnauthenticatedTestClientBehavior, UnauthenticatedTestClients,
};

const PATIENCE: Duration = Duration::from_secs(60);
/// Duration of the measurement before the unauthenticated clients connect, for comparison.
const QUIET: Duration = Duration::from_secs(10);
/// Time limit for the server to release memory after the unauthenticated clients have disconnected.
const GIVEN_BACK: Duration = Duration::from_secs(120);
/// Number of accounts in the test cluster, as in a large company. The accounts take most of an idle server's memory.
const ACCOUNTS: u16 = 50_000;
/// Number of accounts that the load test creates at the same time.
const AT_ONCE: usize = 256;
/// Number of test connections that come from the same client address.
const OF_ONE: u32 = 100;
const SAMPLE: Duration = Duration::from_millis(100);
pub(crate) const PASSWORD: &str = "open sesame, please";
static SERIES: LazyLock<AccountSeries> = LazyLock::new(|| AccountSeries::new("user"));

/// Connects unauthenticated test clients to a server and measures their effect
#[derive(Parser)]
struct UnauthenticatedLoadTestArgs {
    /// Path of a release build of `quorid`
    program: PathBuf,
    /// Behaviors of the test clients, also `guessers` and `timing` [default: all]
    kinds: Vec<String>,
    /// Number of connections of the unauthenticated test clients
    #[arg(long, default_value_t = 10_000)]
    connections: u32,
    /// Duration of the test of each behavior in seconds
    #[arg(long, default_value_t = 60)]
    seconds: u64,
    /// Number of test clients that guess passwords
    #[arg(long, default_value_t = 1_000)]
    guessers: u16,
    /// Number of passwords to try for accounts and for unknown names, in the test `timing`
    #[arg(long, default_value_t = 5_000)]
    tries: usize,
}

fn main() -> anyhow::Result<()> {
    let options = UnauthenticatedLoadTestArgs::parse();
    allow_open_files();
    let own = Builder::new_multi_thread().enable_all().build()?;
    let strangers = Builder::new_multi_thread()
        .enable_all()
        .on_thread_start(|| {
            // The threads of the test clients have the lowest priority, as if the clients ran on another machine. On
            // Linux each thread has its own priority.
            let _unchanged = rustix::process::nice(19);
        })
        .build()?;
    let run = async {
        let wanted =
            |name: &str| options.kinds.is_empty() || options.kinds.iter().any(|it| it == name);
        let mut known = vec!["timing".to_owned(), "guessers".to_owned()];
        let mut kinds = Vec::new();
        for kind in UnauthenticatedTestClientBehavior::value_variants() {
            let name = kind.to_possible_value().context("a kind without name")?;
            if wanted(name.get_name()) {
                kinds.push(*kind);
            }
            known.push(name.get_name().to_owned());
        }
        if let Some(unknown) = options.kinds.iter().find(|it| !known.contains(it)) {
            bail!("unknown behavior `{unknown}`; try: {}", known.join(", "));
        }
        if !kinds.is_empty() {
            let mut open = cluster(&options, "open").await?;
            for kind in kinds {
                println!("{}", visit(kind, &mut open, &options, &strangers).await?);
            }
        }
        if wanted("timing") || wanted("guessers") {
            let closed = cluster(&options, "closed").await?;
            if wanted("timing") {
                println!("{}", timing::compare(&closed, options.tries).await?);
            }
            // Run the password-guessing test last, because it locks accounts.
            if wanted("guessers") {
                let beside = cluster(&options, "closed").await?;
                let came = guessers::come(&closed, &beside, &options, &strangers);
                println!("{}", came.await?);
            }
        }
        anyhow::Ok(())
    };
    let ran = own.block_on(run);
    strangers.shutdown_background();
    ran
}

/// Starts a test cluster and creates accounts. Unauthenticated clients can look them up if `access` is `open`.
async fn cluster(options: &UnauthenticatedLoadTestArgs, access: &str) -> anyhow::Result<Testbed> {
    let cluster = Testbed::builder(&options.program)
        .setting("access", access)
        .setting("ldap.base", ldap::BASE)
        .start()
        .await?;
    let operator = cluster.operator()?;
    let create = |number: u16| {
        let account = NewAccount {
            password: (number < guessers::PEOPLE).then(|| PASSWORD.into()),
            ..SERIES.account(number.into()).to_request()
        };
        let operator = operator.clone();
        async move { operator.create_account(account).await.map(drop) }
    };
    // Accounts with a password are created first. Password hashing is slow and would delay the creation of the other
    // accounts if they were mixed.
    for numbers in [0..guessers::PEOPLE, guessers::PEOPLE..ACCOUNTS] {
        let creating = stream::iter(numbers).map(|number| Ok(create(number)));
        let creating = creating.try_buffer_unordered(AT_ONCE);
        creating.try_collect::<()>().await?;
    }
    Ok(cluster)
}

pub(crate) fn login_name(number: u16) -> String {
    SERIES.account(number.into()).login_name
}

/// Looks one account up repeatedly. Returns the 99th percentile of the latency.
pub(crate) async fn lookups(client: &Client, during: Duration) -> anyhow::Result<Duration> {
    let (start, mut took) = (Instant::now(), Vec::new());
    let name = AccountName::Login(login_name(0));
    while start.elapsed() < during {
        let asked = Instant::now();
        client.get_account(&name, Read::Linearizable).await?;
        took.push(asked.elapsed());
    }
    took.sort_unstable();
    Ok(took[took.len() * 99 / 100])
}

/// Resident memory of a process in MiB.
fn memory(process: u32) -> anyhow::Result<u64> {
    let status = fs::read_to_string(format!("/proc/{process}/status"))?;
    let resident = status.lines().find_map(|line| line.strip_prefix("VmRSS:"));
    let kib = resident.and_then(|it| it.trim().strip_suffix("kB"));
    let kib: u64 = kib.context("no VmRSS")?.trim().parse()?;
    Ok(kib / 1024)
}

async fn most_memory(process: u32, during: Duration) -> anyhow::Result<u64> {
    let (start, mut most) = (Instant::now(), 0);
    while start.elapsed() < during {
        most = most.max(memory(process)?);
        sleep(SAMPLE).await;
    }
    Ok(most)
}

/// Connects a new client with an operator's certificate every second. Returns the longest time until the first
/// response.
async fn operators(cluster: &Testbed, during: Duration) -> anyhow::Result<Duration> {
    let (start, mut longest) = (Instant::now(), Duration::ZERO);
    while start.elapsed() < during {
        let asked = Instant::now();
        cluster.operator()?.cluster().await?;
        longest = longest.max(asked.elapsed());
        sleep(Duration::from_secs(1)).await;
    }
    Ok(longest)
}

/// Starts a TCP listener that accepts connections and closes them at once.
fn elsewhere() -> anyhow::Result<Endpoint> {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
    let address = listener.local_addr()?;
    thread::spawn(move || listener.incoming().for_each(drop));
    Ok(address.to_string().parse()?)
}

async fn visit(
    kind: UnauthenticatedTestClientBehavior,
    cluster: &mut Testbed,
    options: &UnauthenticatedLoadTestArgs,
    runtime: &Runtime,
) -> anyhow::Result<String> {
    let leader = cluster.wait_ready(PATIENCE).await?;
    let process = cluster.process_id(leader).context("the leader runs here")?;
    let client = cluster.operator()?;
    let during = Duration::from_secs(options.seconds);
    let before = lookups(&client, QUIET).await?;
    let quiet = memory(process)?;
    let status = cluster.status(leader).await?;

    let server = if kind.speaks_ldap() {
        cluster.ldap_address(leader).context("it speaks LDAP")?
    } else {
        cluster.client_address(leader)
    };
    let server = if kind == UnauthenticatedTestClientBehavior::Elsewhere {
        elsewhere()?
    } else {
        server.parse()?
    };
    let strangers =
        UnauthenticatedTestClients::new(kind, server, &cluster.authority(), status.applied_index)?;
    let strangers = Arc::new(strangers);
    let mut staying = JoinSet::new();
    for number in 0..options.connections {
        let [_, _, high, low] = (number / OF_ONE + 1).to_be_bytes();
        let home = LoopbackSourceAddressConnector(Ipv4Addr::new(127, 2, high, low));
        staying.spawn_on(Arc::clone(&strangers).stay(home), runtime.handle());
    }
    let (meanwhile, most, operator) = tokio::try_join!(
        lookups(&client, during),
        most_memory(process, during),
        operators(cluster, during),
    )?;
    staying.shutdown().await;
    let gone = Instant::now();
    let mut after = memory(process)?;
    // A server thread releases memory only while it handles requests, so lookups are sent until the memory has shrunk.
    while after > quiet + quiet / 10 && gone.elapsed() < GIVEN_BACK {
        lookups(&client, SAMPLE).await?;
        after = memory(process)?;
    }
    let given_back = gone.elapsed();
    let elections = cluster.status(leader).await?.term - status.term;
    let ms = |it: Duration| it.as_secs_f64() * 1e3;
    Ok(format!(
        "{kind:?}: memory before, highest, after {:.0} s: {quiet}, {most}, {after} MiB; p99 of \
         lookups before, during: {:.2}, {:.2} ms; a new operator is answered within {:.0} ms; \
         elections: {elections}",
        given_back.as_secs_f64(),
        ms(before),
        ms(meanwhile),
        ms(operator),
    ))
}
