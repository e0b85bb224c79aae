//! Keeps users with a role disabled until an admin approves their return. Somebody who left as an
//! admin may be rehired for another job.

use std::collections::HashMap;

use futures_util::TryStreamExt as _;
use quorid_api::{Client, Read};
use uuid::Uuid;

use super::{Plan, Planner, privileges::Privileges};
use crate::{Error, Result, import::report::Gain};

/// A user whom a plan enables again.
pub(super) struct ReturningUser {
    row: usize,
    id: String,
    /// The username before the run.
    name: String,
}

impl Planner {
    pub(super) fn returning(&self) -> Vec<ReturningUser> {
        let enabled = self.gains.iter().filter(|(_, gain)| gain.is_enabled);
        enabled
            .filter_map(|(&row, _)| {
                let account = self.snapshot.account(self.rows[row].account?);
                Some(ReturningUser {
                    row,
                    id: account.id,
                    name: account.login_name,
                })
            })
            .collect()
    }
}

impl Plan {
    /// Takes the return of users with a role out of the plan, unless it is approved. Returns the
    /// error that asks for approval. The rest of the plan still applies.
    pub(super) async fn hold_back_privileged(&mut self, client: &Client) -> Result<Option<Error>> {
        if self.returning.is_empty() {
            return Ok(None);
        }
        let groups: Vec<_> = client.groups(Read::Linearizable).try_collect().await?;
        let names: HashMap<_, _> = self
            .returning
            .iter()
            .map(|user| (user.id.clone(), user.name.clone()))
            .collect();
        let username = |id: Uuid| names.get(&id.to_string()).cloned();
        let privileges = Privileges::read(client, &groups, username).await?;
        self.returning
            .retain(|user| privileges.has_role(&user.name));
        // `--approve` takes one number for both kinds of users: those who lose access, and those
        // who regain a role.
        let count = self.losses.len() + self.returning.len();
        if self.returning.is_empty() || count <= self.approved {
            return Ok(None);
        }
        for user in &self.returning {
            self.writer.held_back.insert(user.id.clone());
            let warning =
                "the user has a role, and stays locked out until you approve their return";
            self.warnings.insert((user.row, warning.to_owned()));
            self.gains.entry(user.row).or_default().is_enabled = false;
        }
        self.gains.retain(|_, gain| *gain != Gain::default());
        let why = format!(
            "`{}` was not enabled: should they get their role back?",
            self.returning[0].name
        );
        let hint = format!("remove the role, or add --approve {count}");
        Ok(Some(Error::input(why).hint(hint)))
    }
}
