//! Keeps the members of the cluster equal to the pods of the StatefulSet.
//!
//! **Invariant:** a member is replaced only if an empty server responds in its place, never merely
//! because it is unreachable.
//!
//! **Invariant:** a volume is deleted only right after its member was removed. Any other volume may
//! hold the last copy of the data.

use futures_util::future::join_all;
use quorid_api::{AddServerRequest, Client, ClusterView, ReplaceServerRequest, Server};
use quorid_net::named_server::NamedServer;

use super::{SERVERS_MAX, SERVERS_MIN, api::Api};
use crate::{
    commands::platform::probe::{Probe, State},
    shared::errors::CommandResult,
};

pub(super) struct Members<'a> {
    pub(super) api: &'a Api,
    pub(super) client: &'a Client,
    pub(super) probe: &'a Probe,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Step {
    Add,
    Replace,
    Remove,
    /// Nothing can be done, for this reason.
    Report(&'static str),
}

/// Chooses the step for a pod that should run, or `None` if it needs none. `members` are the
/// cluster members with the pod's name.
fn next_step(members: &[&Server], state: State) -> Option<Step> {
    let has_voter = members.iter().any(|member| member.voter);
    match (state, members.len()) {
        (State::Unreachable, _) => Some(Step::Report("is not responding")),
        (State::HasData, 0) => Some(Step::Report("has data, but is not a member")),
        (State::Empty, 0) => Some(Step::Add),
        // An empty member has lost its volume. A second member with the same name is left over from
        // an interrupted replacement.
        (State::Empty, _) | (State::HasData, 2..) => Some(Step::Replace),
        // A learner is left over from an interrupted addition, so add it again.
        (State::HasData, _) => (!has_voter).then_some(Step::Add),
    }
}

/// Chooses the step for a member whose pod is scaled away.
fn removal_step(state: State) -> Step {
    // Wait until the pod has stopped. A removed server exits immediately, while proxies would keep
    // sending it requests until its shutdown delay has passed.
    match state {
        State::Unreachable => Step::Remove,
        State::Empty | State::HasData => Step::Report("is stopping"),
    }
}

impl Members<'_> {
    /// Makes at most one change, and returns a status line. `servers` are all servers that the
    /// StatefulSet can have, by ordinal.
    pub(super) async fn reconcile(
        &self,
        statefulset: &str,
        servers: &[NamedServer],
        view: &ClusterView,
    ) -> CommandResult<String> {
        let replicas = self.api.statefulset(statefulset).await?.replicas;
        if !(SERVERS_MIN..=SERVERS_MAX).contains(&replicas) {
            return Ok(format!(
                "not changing any members: the number of replicas must be between {SERVERS_MIN} and {SERVERS_MAX}"
            ));
        }
        let members_named_as = |server: &NamedServer| {
            view.servers
                .iter()
                .filter(|member| member.name == server.name)
                .collect::<Vec<_>>()
        };
        let steps = servers.iter().enumerate().map(async |(ordinal, server)| {
            let members = members_named_as(server);
            if ordinal < replicas {
                next_step(&members, self.probe.state(server).await)
            } else if members.is_empty() {
                None
            } else {
                Some(removal_step(self.probe.state(server).await))
            }
        });
        let steps = join_all(steps).await;
        let mut status = format!("the cluster has {} members", view.servers.len());
        for (server, step) in servers.iter().zip(steps) {
            let name = &server.name;
            let done = match step {
                None => continue,
                Some(Step::Report(problem)) => {
                    status += &format!("; {name} {problem}");
                    continue;
                }
                Some(Step::Add) => {
                    let request = AddServerRequest {
                        server_name: name.clone(),
                        client_address: server.client_address.clone(),
                        peer_address: server.peer_address.clone(),
                        learner: false,
                    };
                    self.client.add_server(request).await?;
                    "added"
                }
                Some(Step::Replace) => {
                    let request = ReplaceServerRequest {
                        server_name: name.clone(),
                        ..ReplaceServerRequest::default()
                    };
                    self.client.replace_server(request).await?;
                    "replaced"
                }
                Some(Step::Remove) => {
                    self.client.remove_server(name).await?;
                    // The volume's data is now unusable, and would prevent a later pod from
                    // joining.
                    self.api.delete_claim(name).await?;
                    "removed"
                }
            };
            return Ok(format!("{done} {name}"));
        }
        Ok(status)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_empty_server_replaces_a_member() {
        use State::{Empty, HasData, Unreachable};
        use Step::{Add, Replace, Report};
        let voter = &Server {
            voter: true,
            ..Server::default()
        };
        let learner = &Server::default();
        let silent = Some(Report("is not responding"));
        let foreign = Some(Report("has data, but is not a member"));
        for (entries, state, expected) in [
            (&[voter][..], HasData, None),
            (&[voter], Unreachable, silent),
            (&[voter], Empty, Some(Replace)),
            (&[voter, learner], HasData, Some(Replace)),
            (&[voter, learner], Unreachable, silent),
            (&[], Empty, Some(Add)),
            (&[], Unreachable, silent),
            (&[], HasData, foreign),
            (&[learner], HasData, Some(Add)),
            (&[learner], Empty, Some(Replace)),
        ] {
            assert_eq!(next_step(entries, state), expected, "{entries:?} {state:?}");
        }
    }

    #[test]
    fn a_surplus_member_is_removed_only_after_it_has_stopped() {
        assert_eq!(removal_step(State::Unreachable), Step::Remove);
        assert_ne!(removal_step(State::HasData), Step::Remove);
    }
}
