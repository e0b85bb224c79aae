//! Effect of removing a server on the fault tolerance of the cluster.

use crate::proto::ClusterView;

impl ClusterView {
    /// Describes the failures that the cluster would no longer survive without this server; `None`
    /// if it would survive as many as before.
    #[must_use]
    pub fn cost_of_removal(&self, name: &str) -> Option<String> {
        let voters = || self.servers.iter().filter(|server| server.voter);
        let others: Vec<_> = voters().filter(|server| server.name != name).collect();
        // The number of voters that can fail while a majority remains.
        let may_fail = |voters: usize| voters.saturating_sub(1) / 2;
        let before = may_fail(voters().count());
        let after = may_fail(others.len());
        let cost = match others.as_slice() {
            [] => return None, // Servers refuse to remove the last voter.
            // The server is not a voter, so its removal does not affect the quorum.
            all if all.len() == voters().count() => return None,
            [last] => format!(
                "only {} will store the directory, so only backups will protect against losing its disk",
                last.name
            ),
            _ if after == before => return None,
            others => {
                let left = others.len();
                let after = match after {
                    0 => "none".to_owned(),
                    after => after.to_string(),
                };
                format!(
                    "{left} servers remain, and the number of servers that may fail drops from \
                     {before} to {after}; if more than that fail, changes and linearizable reads \
                     stop"
                )
            }
        };
        Some(format!("removing {name}: {cost}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::proto::Server;

    /// A view of a cluster with this many voters and one learner, which has the highest id.
    fn view(voters: u64) -> ClusterView {
        let server = |id| Server {
            id,
            name: format!("s{id}"),
            voter: id <= voters,
            ..Server::default()
        };
        ClusterView {
            servers: (1..=voters + 1).map(server).collect(),
            ..ClusterView::default()
        }
    }

    #[test]
    fn a_removal_warns_of_the_failures_that_the_cluster_no_longer_survives() {
        for (voters, name, warns) in [
            (
                5,
                "s1",
                Some("4 servers remain, and the number of servers that may fail drops from 2 to 1"),
            ),
            (4, "s1", None),
            (
                3,
                "s1",
                Some(
                    "2 servers remain, and the number of servers that may fail drops from 1 to none",
                ),
            ),
            (2, "s1", Some("only s2 will store the directory")),
            (1, "s1", None),
            (3, "s4", None),
            (3, "typo", None),
        ] {
            let cost = view(voters).cost_of_removal(name);
            let expected = cost.as_deref().zip(warns);
            assert_eq!(cost.is_some(), warns.is_some(), "{voters} {name}");
            assert!(
                expected.is_none_or(|(cost, warns)| cost.contains(warns)),
                "{cost:?}"
            );
        }
    }
}
