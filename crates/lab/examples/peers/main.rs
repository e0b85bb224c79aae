//! Runs the load test of `quorid bench` on etcd and LDAP servers, for tools/benchmarks/compare.sh.
//! Clients, usernames, records and measurements are the same as in `quorid bench`, and so is the
//! output, that of `quorid bench --output json`.

mod etcd;
mod ldap;

use std::{io::Write as _, path::PathBuf, time::Duration};

use anyhow::bail;
use clap::{Parser, ValueEnum};
use quorid_lab::load::{
    LoadTestClient, LoadTestOptions, LoadTestRequestKind, LoadTestThreads, PreparedLoadTest,
};
use tokio::runtime::Handle;

/// Load test for etcd or an LDAP server
#[derive(Parser)]
struct EtcdOrLdapLoadTestArgs {
    peer: BenchmarkBaselineProgram,
    kind: BaselineLoadTestRequestKind,
    /// Certificate of the server's certificate authority (PEM), for LDAP with TLS
    #[arg(long)]
    ca: Option<PathBuf>,
    /// Distinguished name with which LDAP clients bind
    #[arg(long, default_value = "cn=admin,dc=bench")]
    bind: String,
    /// Addresses of the measured servers, HOST:PORT; for LDAP only one
    #[arg(long, value_delimiter = ',', required = true)]
    servers: Vec<String>,
    #[arg(long, default_value_t = 64)]
    clients: u32,
    /// Number of connections that the clients share; each LDAP client has its own
    #[arg(long, default_value_t = 1)]
    connections: u32,
    #[arg(long)]
    seconds: Option<u64>,
    #[arg(long)]
    count: Option<u64>,
    /// Percentage of lookups among mixed requests
    #[arg(long, default_value_t = 95)]
    reads: u8,
    /// Number of existing accounts from which lookups choose
    #[arg(long, default_value_t = 100_000)]
    names: usize,
}

#[derive(Clone, Copy, ValueEnum)]
enum BenchmarkBaselineProgram {
    Etcd,
    Openldap,
}

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
enum BaselineLoadTestRequestKind {
    Create,
    Lookup,
    Mixed,
    /// Log in by LDAP binds as accounts that all have the password `bench`; only for LDAP
    Bind,
}

#[tokio::main]
async fn main() -> anyhow::Result<()> {
    let options = EtcdOrLdapLoadTestArgs::parse();
    if matches!(
        (options.peer, options.kind),
        (
            BenchmarkBaselineProgram::Etcd,
            BaselineLoadTestRequestKind::Bind
        )
    ) {
        bail!("etcd has no logins; use another workload");
    }
    if options.clients == 0 || options.connections == 0 {
        bail!("--clients and --connections must be at least 1");
    }
    let connections = match options.peer {
        BenchmarkBaselineProgram::Etcd => options.connections,
        BenchmarkBaselineProgram::Openldap => options.clients,
    };
    let threads = LoadTestThreads::start(connections as usize)?;
    let looks_up = options.kind != BaselineLoadTestRequestKind::Create;
    match options.peer {
        BenchmarkBaselineProgram::Etcd => {
            let sessions = etcd::sessions(&options, &threads).await?;
            let known = if looks_up {
                etcd::known_names(&sessions, options.names).await?
            } else {
                Vec::new()
            };
            measure(options, sessions, threads, known).await
        }
        BenchmarkBaselineProgram::Openldap => {
            let sessions = ldap::sessions(&options, &threads).await?;
            let known = if looks_up {
                ldap::known_names(&sessions, options.names).await?
            } else {
                Vec::new()
            };
            measure(options, sessions, threads, known).await
        }
    }
}

async fn measure(
    options: EtcdOrLdapLoadTestArgs,
    sessions: Vec<(impl LoadTestClient, Handle)>,
    threads: LoadTestThreads,
    known: Vec<String>,
) -> anyhow::Result<()> {
    let load = LoadTestOptions {
        kind: match options.kind {
            BaselineLoadTestRequestKind::Create => LoadTestRequestKind::Create,
            BaselineLoadTestRequestKind::Lookup | BaselineLoadTestRequestKind::Bind => {
                LoadTestRequestKind::Lookup
            }
            BaselineLoadTestRequestKind::Mixed => LoadTestRequestKind::Mixed,
        },
        clients: options.clients,
        duration: options.seconds.map(Duration::from_secs),
        count: options.count,
        prefix: "bench".to_owned(),
        reads_percent: options.reads,
    };
    let measured = PreparedLoadTest::new(load, sessions, threads, known)?
        .run(drop)
        .await?;
    writeln!(std::io::stdout(), "{}", measured.to_json())?;
    Ok(measured.into_result()?)
}
