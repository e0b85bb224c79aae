//! Common parts of the tests that measure Raft time-outs: the settings of the servers, and the
//! clients that send requests.

use std::{str::FromStr, time::Duration};

use anyhow::{Context as _, bail, ensure};
use clap::Args;
use quorid_api::{Client, Read};
use quorid_lab::{
    load::{
        LoadTestConnections, LoadTestLookupOptions, LoadTestOptions, LoadTestRequestKind,
        LoadTestResult, PreparedLoadTest, QuoridLoadTestClient,
    },
    testbed::{Testbed, TestbedBuilder},
};

/// Number of test clients that share a connection, like the tasks of one program.
const CLIENTS_PER_CONNECTION: u32 = 16;
/// Maximum number of already existing accounts that the test clients look up. They also look up the
/// accounts that they create.
const NAMES_MAX: usize = 10_000;

/// Options for tests that measure Raft time-outs.
#[derive(Debug, Clone, Args)]
pub(crate) struct RaftTimeoutTestOptions {
    /// Raft time-outs of the measured servers in ms: heartbeat, shortest and longest election
    /// time-out [default: those of the program]
    #[arg(long, value_name = "H,E,M")]
    time_outs: Option<TestedRaftTimeouts>,
    /// Number of clients that send requests during a measurement
    #[arg(long, value_name = "N", default_value_t = 64, value_parser = clap::value_parser!(u32).range(1..=1024))]
    clients: u32,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct TestedRaftTimeouts([u32; 3]);

impl FromStr for TestedRaftTimeouts {
    type Err = anyhow::Error;

    fn from_str(text: &str) -> anyhow::Result<Self> {
        let all: Result<Vec<u32>, _> = text.split(',').map(str::parse).collect();
        let all = all.context("three numbers are needed, such as 60,200,400")?;
        match all[..] {
            [heartbeat, min, max] => Ok(Self([heartbeat, min, max])),
            _ => bail!(
                "expected three numbers, such as 60,200,400, but got {}",
                all.len()
            ),
        }
    }
}

impl RaftTimeoutTestOptions {
    /// Configures servers with the Raft time-outs to measure.
    pub(crate) fn settings(&self, builder: TestbedBuilder) -> TestbedBuilder {
        let Some(TestedRaftTimeouts([heartbeat, min, max])) = self.time_outs else {
            return builder;
        };
        builder
            .setting("heartbeat_ms", heartbeat)
            .setting("election_min_ms", min)
            .setting("election_max_ms", max)
    }

    /// Returns an error if `--time-outs` was given. Call this for servers on a stage (hosts that
    /// deploy/hosts/lab.sh makes), which already have their settings.
    pub(crate) fn refuse_time_outs(&self) -> anyhow::Result<()> {
        ensure!(
            self.time_outs.is_none(),
            "--time-outs is not for the servers of a stage\n\
             try: settings of the stage, such as deploy/hosts/stage.sh 'heartbeat_ms = 60' -- ..."
        );
        Ok(())
    }

    pub(crate) fn clients(&self) -> u32 {
        self.clients
    }

    /// Connects the test clients to a cluster.
    pub(crate) fn connect(&self, cluster: &Testbed) -> anyhow::Result<RaftTimeoutTestClients> {
        let connections = 0..self.clients.div_ceil(CLIENTS_PER_CONNECTION);
        let connections = connections.map(|_| cluster.admin());
        Ok(RaftTimeoutTestClients {
            connections: LoadTestConnections::new(connections.collect::<Result<_, _>>()?)?,
            lister: cluster.admin()?,
            count: self.clients,
        })
    }
}

/// Test clients that send requests without pauses.
pub(crate) struct RaftTimeoutTestClients {
    connections: LoadTestConnections,
    lister: Client,
    count: u32,
}

impl RaftTimeoutTestClients {
    /// Prepares the requests of all test clients, so that the load test can start at once.
    pub(crate) async fn load(
        &self,
        kind: LoadTestRequestKind,
        reads_percent: u8,
        lasts: Duration,
    ) -> anyhow::Result<PreparedLoadTest<QuoridLoadTestClient>> {
        let options = LoadTestOptions {
            kind,
            clients: self.count,
            duration: Some(lasts),
            count: None,
            prefix: "timing".to_owned(),
            reads_percent,
        };
        let reading = LoadTestLookupOptions {
            read: Read::Linearizable,
            names_max: NAMES_MAX,
            name_error: |error| error.to_string(),
        };
        let load =
            PreparedLoadTest::prepare(options, reading, &self.lister, &self.connections).await;
        load.context("preparing the load")
    }
}

/// Returns a violation if client requests failed during the load test. Clients retry, so no request
/// should fail.
pub(crate) fn failures(what: &str, measured: &LoadTestResult) -> Option<String> {
    (measured.failures() > 0).then(|| format!("{what}: requests failed: {:?}", measured.errors))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn time_outs_are_three_numbers() {
        let read = |text: &str| text.parse::<TestedRaftTimeouts>().ok();
        assert_eq!(read("60,200,400"), Some(TestedRaftTimeouts([60, 200, 400])));
        for other in [
            "",
            "60",
            "60,200",
            "60,200,400,500",
            "60,200,x",
            "60, 200,400",
        ] {
            assert_eq!(read(other), None, "{other}");
        }
    }
}
