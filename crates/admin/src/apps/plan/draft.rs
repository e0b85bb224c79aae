//! The requests of plans that affect access, collected in a draft.
//!
//! A *draft* is a list of requests that are not executed. The server uses it to preview who would
//! gain or lose access.

use quorid_api::{Client, Draft};

use super::{Plan, open_to_everybody, update_groups};
use crate::{
    Result,
    apps::attribute::{CLAIM, STAFF_CLAIM, WORKLOAD},
};

impl Plan {
    /// Adds the changes of apps and of their groups to a draft. Sends nothing.
    pub async fn draft(plans: &[&Self], client: &Client, draft: &Draft) -> Result {
        let drafting = client.drafting(draft);
        for plan in plans {
            if plan.existing.is_none() {
                // Omit all attributes here. `draft_changes` sets them once all accounts exist.
                plan.create(&drafting, |_, _| true).await?;
            }
        }
        for plan in plans {
            plan.draft_changes(&drafting).await?;
        }
        Ok(())
    }

    /// Drafts everything except the creation of the account.
    pub(crate) async fn draft_changes(&self, drafting: &Client) -> Result {
        let groups = &self.group_changes;
        let app = self
            .existing
            .as_ref()
            .map_or(&self.spec.name, |account| &account.id);
        update_groups(drafting, groups.revocations(&self.names)).await?;
        update_groups(drafting, groups.access(app, &self.names)).await?;
        update_groups(drafting, groups.grants(&self.names)).await?;
        let mut edits = self.edits_for(&self.existing.clone().unwrap_or_default());
        // These may name attributes and providers that do not exist yet.
        edits.retain(|edit| ![CLAIM, STAFF_CLAIM, WORKLOAD].contains(&edit.attribute.as_str()));
        edits.extend(groups.opens_to_all.then(open_to_everybody));
        self.write(app, edits).send_service(drafting).await?;
        Ok(())
    }
}
