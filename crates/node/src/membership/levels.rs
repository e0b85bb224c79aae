//! Raises the feature level of the directory, after asking the members which levels they support.
//!
//! The *feature level* determines which commands may be in the log. A server applies only those of
//! levels that its version supports.

use std::time::Duration;

use futures_util::future::join_all;
use quorid_directory::{Command, CommandOutcome, FeatureLevel};
use quorid_storage::Fault;
use tokio::time::Instant;

use super::changes::{GreetingError, MembershipError};
use crate::{RaftNode, cluster::ClusterMember, start::start_refusal::StartRefusal};

/// The time after a server's start in which the level does not rise automatically, so that an
/// upgrade can be rolled back. It is monotonic: a clock that jumps cannot shorten it.
#[derive(Debug, Clone, Copy)]
pub(crate) struct LevelHold {
    started: Instant,
    length: Duration,
}

impl LevelHold {
    pub(crate) fn begin(length: Duration) -> Self {
        Self {
            started: Instant::now(),
            length,
        }
    }

    pub(crate) fn is_active(self) -> bool {
        !self.remaining().is_zero()
    }

    pub(crate) fn remaining(self) -> Duration {
        self.length.saturating_sub(self.started.elapsed())
    }
}

/// A member's answer about feature levels.
struct LevelSupport {
    highest: FeatureLevel,
    /// True while the member's [`LevelHold`] is active.
    is_held: bool,
}

impl RaftNode {
    /// Raises the level with the command that `command` creates, if every member supports it.
    /// Without `to`, takes the highest level that all support. Returns the level and the outcome.
    pub async fn raise_level(
        &self,
        to: Option<FeatureLevel>,
        command: impl FnOnce(FeatureLevel) -> Command,
    ) -> Result<(FeatureLevel, CommandOutcome), MembershipError> {
        let _guard = self.begin_change().await?;
        let to = self.common_level(to).await?;
        let reply = self.propose(command(to)).await?;
        Ok((to, reply.outcome))
    }

    /// Checks that all members support the level `to`. Without `to`, returns the highest level that
    /// all support.
    pub async fn common_level(
        &self,
        to: Option<FeatureLevel>,
    ) -> Result<FeatureLevel, MembershipError> {
        let mut common = self.config().supports;
        for (member, support) in self.level_support().await {
            let refusal = |why| MembershipError::LevelNotSupported {
                name: member.server.name.clone(),
                why,
            };
            let highest = support.map_err(|error| refusal(error.to_string()))?.highest;
            if to.is_some_and(|to| to > highest) {
                return Err(refusal(format!(
                    "supports level {highest} at most; install a newer version of quorid there first"
                )));
            }
            common = common.min(highest);
        }
        Ok(to.unwrap_or(common))
    }

    /// The level of the directory on this server. `None` until it has applied an entry.
    pub fn applied_level(&self) -> Result<Option<FeatureLevel>, Fault> {
        let view = self.read()?;
        if view.position()?.applied.is_none() {
            return Ok(None);
        }
        view.level().map(Some)
    }

    /// The lowest level at which this server serves clients.
    #[must_use]
    pub fn oldest_served(&self) -> FeatureLevel {
        self.config().oldest_served()
    }

    /// The highest level that this server supports.
    #[must_use]
    pub fn supported_level(&self) -> FeatureLevel {
        self.config().supports
    }

    /// Whether this server started with data below [`oldest_served`](Self::oldest_served), or joins
    /// a cluster whose level it does not know yet.
    #[must_use]
    pub fn may_have_old_data(&self) -> bool {
        self.inner.may_have_old_data
    }

    /// Checks that a majority of the voters supports [`oldest_served`](Self::oldest_served). The
    /// others stop when they apply that level.
    pub async fn check_majority_upgraded(&self) -> Result<(), MembershipError> {
        let mut voters = self.level_support().await;
        voters.retain(|(member, _)| member.voter);
        let voter_count = voters.len();
        let mut obstacles = Vec::new();
        for (member, support) in voters {
            let why = match support {
                Ok(support) if support.highest >= self.oldest_served() => continue,
                Ok(_) => format!("runs a version before 0.5; {}", StartRefusal::UPGRADE_STEP),
                Err(_) => "does not answer; start a majority of the servers".to_owned(),
            };
            let name = member.server.name;
            obstacles.push(MembershipError::LevelNotSupported { name, why });
        }
        // A minority of outdated or silent voters is acceptable. Otherwise one of them is reported.
        if obstacles.len() * 2 < voter_count {
            return Ok(());
        }
        obstacles.pop().map_or(Ok(()), Err)
    }

    /// Whether every member supports this server's highest level, and none holds it back.
    pub async fn is_next_level_due(&self) -> bool {
        if self.parts().local.level_hold.is_active() {
            return false;
        }
        let agrees =
            |support: LevelSupport| support.highest >= self.supported_level() && !support.is_held;
        let mut members = self.level_support().await.into_iter();
        members.all(|(_, support)| support.is_ok_and(agrees))
    }

    /// Asks all members which feature levels they support.
    async fn level_support(&self) -> Vec<(ClusterMember, Result<LevelSupport, GreetingError>)> {
        let state = self.state();
        let answers = state.servers.iter().map(|member| self.ask_level(member));
        let answers = join_all(answers).await;
        state.servers.iter().cloned().zip(answers).collect()
    }

    async fn ask_level(&self, member: &ClusterMember) -> Result<LevelSupport, GreetingError> {
        if member.id == self.state().own_id {
            return Ok(LevelSupport {
                highest: self.supported_level(),
                is_held: self.parts().local.level_hold.is_active(),
            });
        }
        let hello = self.greet_member(member).await?;
        Ok(LevelSupport {
            highest: FeatureLevel(hello.level),
            is_held: hello.holds_level,
        })
    }
}
