//! `quorid bench`: measures the throughput and the latencies of a cluster.

mod comparison;
mod report;

use std::time::Duration;

use clap::{Args, ValueEnum};
use quorid_lab::{
    compare::{self, ComparisonBenchmarkOptions, ComparisonKind},
    load::{
        LoadTestConnections, LoadTestLookupOptions, LoadTestOptions, LoadTestRequestKind,
        PreparedLoadTest,
    },
};
use quorid_server::serve::allow_open_files;

use crate::shared::{
    consistency::ConsistencyOptions,
    context::Context,
    errors::{Cause, CommandFailure, CommandResult},
    options::{parse_duration, value_name},
};

pub(crate) const EXAMPLES: &str = "\
Examples:
  quorid bench create --clients 64 --seconds 10
  quorid bench create --count 100000 --prefix load
  quorid bench lookup --clients 1            latency with no concurrent requests
  quorid bench lookup --clients 256 --connections 4
  quorid bench lookup --consistency stale
  quorid bench mixed --reads 90 --output json
  quorid bench member --names 100000         adds members to a large group, compared with account changes
  quorid bench groups                        lookups with 1,000 groups, compared with lookups without them
  quorid bench mail --names 1000000          lookups by email address, compared with lookups by username
  quorid bench title --names 100000          searches by title, compared with lookups by username

The created accounts are not deleted. They are about 250 bytes each, named <prefix>-<key> in random order. `member`,
`groups`, `mail` and `title` require an admin. These workloads compare two kinds of requests in alternating rounds.
RATIO is the time for the second kind divided by the time for the first (median of all rounds). LONGEST GAP is the
longest time in which no request at all succeeded.";

/// Kind of requests that `quorid bench` sends.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Workload {
    /// Create accounts without a password
    Create,
    /// Look up random accounts by username
    Lookup,
    /// Look up accounts and create others, in the ratio set by --reads
    Mixed,
    /// Compare adding members to a large group with changing accounts
    Member,
    /// Compare account lookups with and without groups
    Groups,
    /// Compare lookups by email address with lookups by username
    Mail,
    /// Compare indexed searches by title with lookups by username
    Title,
}

#[derive(Args, Debug)]
pub(crate) struct BenchArgs {
    /// Type of request to measure
    #[arg(value_enum, default_value_t = Workload::Create)]
    kind: Workload,
    /// Number of concurrent clients; each has its own session and sends one request after another
    #[arg(long, value_name = "NUMBER", default_value_t = 64,
        value_parser = clap::value_parser!(u32).range(1..=100_000))]
    clients: u32,
    /// Duration of the benchmark, after which no new requests are sent [default: 10, or no limit
    /// with --count]
    #[arg(long, value_name = "SECONDS", value_parser = parse_duration)]
    seconds: Option<Duration>,
    /// Number of requests to send; in a comparison, the number of each kind per round
    #[arg(long, value_name = "NUMBER", value_parser = clap::value_parser!(u64).range(1..))]
    count: Option<u64>,
    /// Number of rounds of a comparison; each round measures both kinds of requests [default: 11]
    #[arg(long, value_name = "NUMBER", value_parser = clap::value_parser!(u32).range(1..=1_000))]
    rounds: Option<u32>,
    /// Number of connections that all clients share [default: one for every 16 clients]
    #[arg(long, value_name = "NUMBER", value_parser = clap::value_parser!(u32).range(1..=16_384))]
    connections: Option<u32>,
    /// Username prefix for the created accounts
    #[arg(long, default_value = "bench")]
    prefix: String,
    /// Percentage of requests that are lookups in the `mixed` workload
    #[arg(long, value_name = "PERCENT", default_value_t = 90,
        value_parser = clap::value_parser!(u8).range(0..=100))]
    reads: u8,
    /// Number of accounts that lookups choose from; for the `member` workload, the size of the
    /// group
    #[arg(long, value_name = "NUMBER", default_value_t = 10_000,
        value_parser = clap::value_parser!(u32).range(1..=10_000_000))]
    names: u32,
    #[command(flatten)]
    read: ConsistencyOptions,
}

/// Number of benchmark clients that share a connection, unless `--connections` is given.
const CLIENTS_PER_CONNECTION: u32 = 16;
/// Maximum number of requests of each kind in a round, when a benchmark compares two kinds of
/// requests. All of them are prepared in memory before the measurement starts.
const ROUND_REQUESTS_MAX: u64 = 1_000_000;
/// Default number of rounds in which a benchmark compares two kinds of requests.
const DEFAULT_ROUNDS: u32 = 11;

impl BenchArgs {
    /// Number of connections that the benchmark opens, which is at most the number of its clients.
    fn connections(&self) -> u32 {
        self.connections
            .unwrap_or_else(|| self.clients.div_ceil(CLIENTS_PER_CONNECTION))
            .min(self.clients)
    }
}

pub(crate) async fn run(args: BenchArgs, context: &Context) -> CommandResult {
    allow_open_files();
    let connections = (0..args.connections())
        .map(|_| context.another_client())
        .collect::<Result<Vec<_>, _>>()?;
    if args.read.is_leased() {
        connections
            .iter()
            .for_each(quorid_api::Client::use_read_leases);
    }
    let connections = LoadTestConnections::new(connections)?;
    let run_load = |kind| load(&args, kind, &connections, context);
    let run_comparison = |pair| compare(&args, pair, &connections, context);
    match args.kind {
        Workload::Create => run_load(LoadTestRequestKind::Create).await,
        Workload::Lookup => run_load(LoadTestRequestKind::Lookup).await,
        Workload::Mixed => run_load(LoadTestRequestKind::Mixed).await,
        Workload::Member => run_comparison(ComparisonKind::Member).await,
        Workload::Groups => run_comparison(ComparisonKind::Groups).await,
        Workload::Mail => run_comparison(ComparisonKind::Email).await,
        Workload::Title => run_comparison(ComparisonKind::Title).await,
    }
}

/// Sends the requests of one workload, and reports their throughput and latencies.
async fn load(
    args: &BenchArgs,
    kind: LoadTestRequestKind,
    connections: &LoadTestConnections,
    context: &Context,
) -> CommandResult {
    if args.rounds.is_some() {
        return Err(CommandFailure::usage(
            "--rounds applies only to `member`, `groups`, `mail` and `title`, which compare two \
             kinds of requests; use --seconds or --count",
        ));
    }
    let options = LoadTestOptions {
        kind,
        clients: args.clients,
        duration: args.seconds,
        count: args.count,
        prefix: args.prefix.clone(),
        reads_percent: args.reads,
    };
    let lookups = LoadTestLookupOptions {
        read: args.read.read(context)?,
        names_max: args.names as usize,
        name_error: |error| Cause::from_error(error).to_string(),
    };
    let load = PreparedLoadTest::prepare(options, lookups, &context.client, connections).await?;
    let progress = report::progress(context.out);
    let measured = load
        .run(|message| {
            progress.set_message(message);
            progress.tick();
        })
        .await?;
    progress.finish_and_clear();
    report::show(args, &measured, context.out)?;
    if connections.created_names_only() {
        context.out.warn(
            "the accounts were created without attributes, which is faster; run `bench` as an admin to measure \
             complete accounts",
        );
    }
    measured
        .into_result()
        .map_err(|error| CommandFailure::from(error).after("not a single request succeeded"))
}

/// Measures the two kinds of requests of `pair` in alternating rounds, and reports their ratio.
async fn compare(
    args: &BenchArgs,
    pair: ComparisonKind,
    connections: &LoadTestConnections,
    context: &Context,
) -> CommandResult {
    if args.seconds.is_some() {
        return Err(CommandFailure::usage(format!(
            "--seconds does not apply to `{}`, which sends the same number of requests of each kind; use --count and \
             --rounds",
            value_name(&args.kind)
        )));
    }
    let count = args.count.unwrap_or_else(|| pair.default_requests());
    if count > ROUND_REQUESTS_MAX {
        return Err(CommandFailure::usage(format!(
            "--count {count} exceeds the limit of {ROUND_REQUESTS_MAX} requests per round; lower it, and raise --rounds"
        )));
    }
    let options = ComparisonBenchmarkOptions {
        pair,
        clients: args.clients,
        rounds: args.rounds.unwrap_or(DEFAULT_ROUNDS),
        requests: usize::try_from(count).unwrap_or(usize::MAX),
        accounts: args.names as usize,
        prefix: args.prefix.clone(),
        read: args.read.read(context)?,
    };
    let progress = report::progress(context.out);
    let compared = compare::run(&options, connections, |step| {
        progress.set_message(step);
        progress.tick();
    })
    .await?;
    progress.finish_and_clear();
    comparison::show(&value_name(&args.kind), &options, &compared, context.out)
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;

    #[derive(Parser)]
    struct BenchArgsTestParser {
        #[command(flatten)]
        args: BenchArgs,
    }

    #[test]
    fn sixteen_clients_share_a_connection_unless_the_connections_are_given() {
        for (line, connections) in [
            ("bench", 4),
            ("bench lookup --clients 1", 1),
            ("bench lookup --clients 16", 1),
            ("bench mixed --clients 17", 2),
            ("bench create --clients 256", 16),
            ("bench create --clients 256 --connections 256", 256),
            ("bench create --clients 3 --connections 4", 3),
        ] {
            match BenchArgsTestParser::try_parse_from(line.split_whitespace()) {
                Ok(BenchArgsTestParser { args }) => {
                    assert_eq!(args.connections(), connections, "{line}")
                }
                Err(error) => panic!("{line}: {error}"),
            }
        }
    }
}
