//! The requests of plans that affect access, collected in a draft.

use quorid_api::{AccountName, AttributeEdit, Client, Draft, UpdateAccount};
use quorid_directory::access::EVERYBODY;

use super::{Plan, send};
use crate::{
    Result,
    app::attribute::{CLAIM, OPEN_TO, STAFF_CLAIM, WORKLOAD},
};

impl Plan {
    /// Adds the changes of apps and of their groups to a draft. Sends nothing.
    pub async fn draft(plans: &[&Self], client: &Client, draft: &Draft) -> Result {
        let drafting = client.drafting(draft);
        for plan in plans {
            if plan.existing.is_none() {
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
        send(drafting, groups.revocations(&self.names)).await?;
        send(drafting, groups.access(app, &self.names)).await?;
        send(drafting, groups.grants(&self.names)).await?;
        let mut edits = self.edits_for(&self.existing.clone().unwrap_or_default());
        // These may name attributes and providers that do not exist yet.
        edits.retain(|edit| ![CLAIM, STAFF_CLAIM, WORKLOAD].contains(&edit.attribute.as_str()));
        edits.extend(
            groups
                .opens_to_all
                .then(|| AttributeEdit::replace(OPEN_TO, [EVERYBODY.to_owned()])),
        );
        for edit in &mut edits {
            edit.attribute = self.names.actual(&edit.attribute).to_owned();
        }
        if !edits.is_empty() {
            drafting
                .update_account(UpdateAccount {
                    edits,
                    ..UpdateAccount::of(AccountName::meant_by(app))
                })
                .await?;
        }
        Ok(())
    }
}
