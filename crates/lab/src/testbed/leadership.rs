//! Waits until the servers of a test cluster agree on a leader.

use std::time::Duration;

use quorid_api::{Read, ServerRole};

use super::{ConditionWait, Testbed, TestbedResult};

/// Too few servers follow one leader.
#[derive(Debug, thiserror::Error)]
#[error("{} answered: {}", .responses.len(), .responses.join(", "))]
struct NoLeader {
    /// Name, role and term of each server that responded.
    responses: Vec<String>,
}

impl Testbed {
    /// Waits until all reachable servers follow one leader and the leader answers linearizable
    /// reads. Returns the leader's index.
    pub async fn wait_ready(&mut self, time_limit: Duration) -> TestbedResult<usize> {
        let all = self.reachable().count();
        self.wait_for_leader(all, time_limit).await
    }

    /// Waits until a majority of all servers follows one leader and the leader answers linearizable
    /// reads. Returns the leader's index.
    pub async fn leader(&mut self, time_limit: Duration) -> TestbedResult<usize> {
        let majority = self.len() / 2 + 1;
        self.wait_for_leader(majority, time_limit).await
    }

    async fn wait_for_leader(
        &mut self,
        followers_min: usize,
        time_limit: Duration,
    ) -> TestbedResult<usize> {
        let wait = ConditionWait::begin(
            format!("a leader that {followers_min} servers follow"),
            time_limit,
        );
        loop {
            self.check_none_exited()?;
            let last_state = match self.agreed_leader(followers_min).await {
                Ok(leader) => {
                    let client = self.admin.with_deadline(wait.time_left());
                    match client.list_accounts(1, "", Read::Linearizable).await {
                        Ok(_) => return Ok(leader),
                        Err(error) => error.to_string(),
                    }
                }
                Err(error) => error.to_string(),
            };
            wait.pause(last_state).await?;
        }
    }

    /// Returns the index of the leader that at least `followers_min` servers follow now. The leader
    /// counts as one of them.
    async fn agreed_leader(&self, followers_min: usize) -> Result<usize, NoLeader> {
        let statuses = self.statuses().await;
        let leader = statuses
            .iter()
            // A leader that has lost its majority reports a `leader_id` of 0.
            .filter(|(_, status)| status.role() == ServerRole::Leader && status.leader_id != 0)
            .max_by_key(|(_, status)| status.term);
        if let Some((leader, leader_status)) = leader {
            let agreed = statuses.iter().filter(|(_, status)| {
                (status.term, status.leader_id) == (leader_status.term, leader_status.leader_id)
            });
            if agreed.count() >= followers_min {
                return Ok(*leader);
            }
        }
        let responses: Vec<_> = statuses
            .iter()
            .map(|(server, status)| {
                let role = status
                    .role()
                    .as_str_name()
                    .trim_start_matches("SERVER_ROLE_");
                format!("{} {role} term {}", self.name(*server), status.term)
            })
            .collect();
        Err(NoLeader { responses })
    }
}
