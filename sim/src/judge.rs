//! A simulated admin, called the judge. While faults are injected, it transfers leadership as
//! the fault plan says, and changes the members. Afterwards it checks that the cluster recovers.

use std::{sync::Arc, time::Duration};

use anyhow::Context as _;
use futures_util::{StreamExt as _, future::join};
use quorid_api::{Client, Error, NewAccount, Read, Reason};
use quorid_directory::{FeatureLevel, RequestId, Revision};
use quorid_history::{AccountOrGroupSeenByTestClient, chance::SeededRandomGenerator, shown};
use tokio::{
    sync::Semaphore,
    time::{Instant, sleep, sleep_until, timeout_at},
};

use crate::{
    clients::connect,
    disk::SimDisk,
    member_changes::change_members,
    middlebox::{SimConnectionRefusalReason, SimNetworkMiddlebox},
    observer::{SimDiskRollbackFaultPhase, SimulationRunRecorder},
    plan::{ScheduledSimFault, SimFault},
    provisioning,
    seams::true_time_ms,
    settings::{CLIENT_HOSTS, CLIENT_PORT, FOLLOWER_HOSTS, SimulationSettings, WORKERS},
    trace::note,
};

pub(crate) const HOST: &str = "judge";

/// Username of the account that is created last in a simulation run. Subscribers to the change
/// stream and the reader of the event log stop when they receive it.
pub(crate) const LAST_ACCOUNT: &str = "judge";

/// Maximum time from the last fault until the cluster acknowledges a change and all servers have
/// equal states.
const RECOVERY_MAX: Duration = Duration::from_secs(20);

/// Pause between the recovery of the cluster and the checks that follow. It is long enough for all
/// delayed effects of earlier faults, such as a connection over a cut network link.
const SETTLED: Duration = Duration::from_secs(5);
/// Number of times that the leader's connections are reset and its port refuses new ones, to check
/// that this causes no election.
const MEDDLINGS: u32 = 3;
/// Pause between two resets of the leader's connections. It is longer than the time for which a
/// follower probes the leader's closed port, and shorter than the leader lease.
const BETWEEN_MEDDLINGS: Duration = Duration::from_millis(250);

/// Result of the final checks of a simulation run, and counters of the transfers of leadership.
#[derive(Debug, Default)]
pub(crate) struct SimFinalCheckReport {
    pub(crate) transfers_done: u64,
    pub(crate) transfers_refused: u64,
    /// All accounts of the directory, listed after the last change of the run.
    pub(crate) accounts: Vec<AccountOrGroupSeenByTestClient>,
    /// Time in ms from the last fault until the cluster acknowledged a change.
    pub(crate) served_after_ms: u64,
    /// Time in ms from the last fault until all servers had equal states.
    pub(crate) equal_after_ms: u64,
}

pub(crate) struct SimFinalChecker {
    pub(crate) settings: SimulationSettings,
    pub(crate) plan: Vec<ScheduledSimFault>,
    pub(crate) observer: SimulationRunRecorder,
    pub(crate) middlebox: SimNetworkMiddlebox,
    pub(crate) receiver: provisioning::App,
    pub(crate) disks: Vec<SimDisk>,
    /// Semaphore that gets one permit for each test client that has finished.
    pub(crate) done: Arc<Semaphore>,
    /// Semaphore that gets one permit for each subscriber to the change stream that has received
    /// the last change.
    pub(crate) followed: Arc<Semaphore>,
}

impl SimFinalChecker {
    pub(crate) async fn run(self) -> anyhow::Result<SimFinalCheckReport> {
        let begun = Instant::now();
        let client = connect(&self.settings)?.with_deadline(RECOVERY_MAX);
        let mut verdict = SimFinalCheckReport::default();
        let faults_end = Duration::from_millis(self.settings.faults_end_ms());
        let changed = change_members(&self.settings, &client, &self.observer);
        let changed = timeout_at(begun + faults_end + RECOVERY_MAX, changed);
        let (changed, ()) = join(changed, self.hand_over(&client, begun, &mut verdict)).await;
        changed.with_context(|| {
            let seen = self.observer.lock();
            format!(
                "the changes of members were not complete in time: the last one is {:?}, and {:?} have ended",
                seen.membership, seen.left
            )
        })?;
        sleep_until(begun + faults_end).await;
        let deadline = Instant::now() + RECOVERY_MAX;
        let ended = Instant::now();
        let all = u32::try_from(WORKERS * CLIENT_HOSTS.len() + 2).context("few clients")?;
        let permits = timeout_at(deadline, self.done.acquire_many(all)).await;
        permits
            .context("the clients did not finish in time after the faults ended")??
            .forget();

        if self.all_are_new() {
            timeout_at(deadline, raise_level(&client)).await.context(
                "the feature level could not be raised in time, although all servers were upgraded",
            )?;
        }
        let mut chance = SeededRandomGenerator::new(self.settings.seed, "judge");
        let account = NewAccount {
            login_name: LAST_ACCOUNT.to_owned(),
            real_name: "The last one".to_owned(),
            request_id: Some(RequestId::new(Revision(0), chance.next()).uuid()),
            ..NewAccount::default()
        };
        let probe = client.with_new_session();
        let last = timeout_at(deadline, probe.create_account(account))
            .await
            .context("no change was acknowledged in time after the faults ended")?
            .context("no change was acknowledged in time after the faults ended")?;
        let since = |ended: Instant| u64::try_from(ended.elapsed().as_millis()).unwrap_or(u64::MAX);
        verdict.served_after_ms = since(ended);
        note!(
            "judge: the cluster acknowledges changes again, revision {}",
            probe.last_revision()
        );
        timeout_at(deadline, self.converge(&client, probe.last_revision()))
            .await
            .context("the servers did not reach equal states in time after the faults ended")??;
        verdict.equal_after_ms = since(ended);
        let all = u32::try_from(FOLLOWER_HOSTS.len()).context("few followers")?;
        let permits = timeout_at(deadline, self.followed.acquire_many(all)).await;
        permits
            .context("not all subscribers to the change stream received the last change in time")??
            .forget();
        if self.all_are_new() {
            timeout_at(deadline, self.wait_for_event_reader())
                .await
                .context("the reader of the event log did not receive the last change in time")?;
        }
        let mut accounts = Box::pin(client.accounts(Read::Linearizable));
        while let Some(account) = accounts.next().await {
            verdict
                .accounts
                .push(shown(account.context("listing all accounts")?));
        }
        note!("judge: {} accounts", verdict.accounts.len());
        self.disturb_leader().await;
        if self.settings.has_deliveries() {
            let (client, app, observer) =
                (client.clone(), self.receiver.clone(), self.observer.clone());
            let revision = u64::from_str_radix(&last.etag, 16).context("an etag is a revision")?;
            provisioning::Admin {
                client,
                app,
                observer,
            }
            .check(&self.plan, revision)
            .await?;
        }
        timeout_at(Instant::now() + RECOVERY_MAX, self.check_low_disks(&client))
            .await
            .context(
                "the servers did not notice in time that their disks had little space, or enough again",
            )?;
        self.copy_back().await;
        Ok(verdict)
    }

    async fn wait_for_event_reader(&self) {
        while !self.observer.lock().events.is_complete() {
            sleep(Duration::from_millis(10)).await;
        }
    }

    /// Lets one server start with an old copy of its disk, and waits until the server has ended.
    /// The server must not take part in the cluster, because it lacks votes and entries that it
    /// acknowledged.
    async fn copy_back(&self) {
        self.observer.lock().old_copy = SimDiskRollbackFaultPhase::Wanted;
        while self.observer.lock().old_copy != SimDiskRollbackFaultPhase::Over {
            sleep(Duration::from_millis(10)).await;
        }
    }

    /// Checks that the cluster creates no account while all disks have little free space.
    async fn check_low_disks(&self, client: &Client) {
        self.set_low(client, true).await;
        let account = NewAccount {
            login_name: "one-too-many".to_owned(),
            real_name: "One Too Many".to_owned(),
            ..NewAccount::default()
        };
        match client.create_account(account).await {
            Err(Error::Rejected(refused)) if refused.reason == Reason::InsufficientStorage => {}
            other => self.observer.saw_violation(format!(
                "an account was not refused although all disks had little free space: {other:?}"
            )),
        }
        self.set_low(client, false).await;
    }

    /// Changes the free space of all disks, and waits until every server reports whether it refuses
    /// new accounts.
    async fn set_low(&self, client: &Client, low: bool) {
        self.disks.iter().for_each(|disk| disk.set_low(low));
        for server in self.settings.servers {
            let address = format!("{server}:{CLIENT_PORT}");
            loop {
                let status = client.server_status(&address, false, 0).await;
                if status.is_ok_and(|status| status.creates_refused == low) {
                    break;
                }
                sleep(Duration::from_millis(100)).await;
            }
        }
    }

    /// Resets connections of the leader and makes its port refuse new ones. The leader must stay
    /// leader in the same term, because its process runs and all servers can reach it.
    async fn disturb_leader(&self) {
        sleep(SETTLED).await;
        let Some((leader, before)) = self.observer.leader_and_highest_term() else {
            return;
        };
        let servers = self.settings.servers;
        let leader = servers[usize::try_from(leader - 1).expect("an index fits")];
        for _ in 0..MEDDLINGS {
            let reset = self.middlebox.reset(leader);
            note!("judge: {reset} connections of {leader} are reset");
            if reset == 0 {
                let why = format!("{leader} is the leader, but has no connections to reset");
                self.observer.saw_violation(why);
            }
            sleep(BETWEEN_MEDDLINGS).await;
            note!("judge: the port of {leader} refuses");
            self.middlebox
                .set_refusing(leader, SimConnectionRefusalReason::Blocked, true);
            sleep(BETWEEN_MEDDLINGS).await;
            self.middlebox
                .set_refusing(leader, SimConnectionRefusalReason::Blocked, false);
            sleep(BETWEEN_MEDDLINGS).await;
        }
        let after = self.observer.leader_and_highest_term();
        if after.is_none_or(|(_, after)| after != before) {
            self.observer.saw_violation(format!(
                "{leader} led in term {before} and was reachable; only its \
                 connections were reset, or new ones refused. Now the leader and term are {after:?}"
            ));
        }
    }

    /// Returns whether all servers run the newest version at the end of the run.
    fn all_are_new(&self) -> bool {
        self.settings.older.iter().all(|older| {
            let upgrades =
                |scheduled: &ScheduledSimFault| matches!(scheduled.fault, SimFault::Upgrade { server } if server == *older);
            self.plan.iter().any(upgrades)
        })
    }

    async fn hand_over(&self, client: &Client, begun: Instant, verdict: &mut SimFinalCheckReport) {
        let servers = self.settings.servers;
        for planned in &self.plan {
            let SimFault::Transfer { to, .. } = planned.fault else {
                continue;
            };
            sleep_until(begun + Duration::from_millis(planned.from_ms)).await;
            let client = client.with_deadline(Duration::from_millis(500));
            match client.transfer_leadership(Some(servers[to])).await {
                Ok(view) => {
                    verdict.transfers_done += 1;
                    note!(
                        "judge: leadership handed to {}, term {}",
                        servers[to],
                        view.term
                    );
                }
                Err(error) => {
                    verdict.transfers_refused += 1;
                    note!(
                        "judge: leadership was not transferred to {}: {error}",
                        servers[to]
                    );
                }
            }
        }
    }

    /// Waits until all servers have the same copy of the directory, at `revision` or later.
    async fn converge(&self, client: &Client, revision: u64) -> anyhow::Result<()> {
        let client = client.with_deadline(Duration::from_secs(3));
        let servers = self.settings.servers;
        loop {
            let mut digests = Vec::new();
            for server in servers {
                let address = format!("{server}:{CLIENT_PORT}");
                match client.server_status(&address, true, revision).await {
                    Ok(status) => digests.push((status.applied_index, status.digest)),
                    Err(error) => note!("judge: no status of {server}: {error}"),
                }
            }
            let same = digests.windows(2).all(|pair| pair[0].1 == pair[1].1);
            let index = digests.windows(2).all(|pair| pair[0].0 == pair[1].0);
            if digests.len() == servers.len() && same {
                note!("judge: all servers have the digest {}", digests[0].1);
                return Ok(());
            }
            if digests.len() == servers.len() && index {
                self.observer.saw_violation(format!(
                    "servers have different states at the same log index: {digests:?}"
                ));
                return Ok(());
            }
            note!("judge: the states are not equal yet at {}", true_time_ms());
            sleep(Duration::from_millis(100)).await;
        }
    }
}

/// Requests the highest feature level until the directory has that level.
async fn raise_level(client: &Client) {
    let client = client.with_deadline(Duration::from_secs(2));
    loop {
        match client.raise_level(None).await {
            Ok(level) if level == FeatureLevel::SUPPORTED.0 => return,
            Ok(level) => note!("judge: the feature level is only {level}"),
            Err(error) => note!("judge: the feature level was not raised: {error}"),
        }
        sleep(Duration::from_millis(100)).await;
    }
}
