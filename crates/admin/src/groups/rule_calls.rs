//! The methods of `quorid.v1.Directory` for the rule of a group.

use quorid_api::{
    GroupName, Reason,
    proto::{PreviewGroupRuleRequest, RuleEffect, SetGroupRuleRequest, UpdateGroupRequest},
};
use quorid_directory::ObjectSelector;

use super::rule::Plan;
use crate::{
    Error,
    call::{Call, CallResult},
    convert,
    status::CallError,
};

/// Maximum number of usernames in each list of a response.
const LISTED_MAX: usize = 1_000;

impl Call<'_> {
    pub(crate) async fn preview_group_rule(
        self,
        request: PreviewGroupRuleRequest,
    ) -> CallResult<RuleEffect> {
        let plan = self.plan_rule(&request.name, &request.rule).await?;
        self.at_current_revision(effect(&plan))
    }

    pub(crate) async fn set_group_rule(
        self,
        request: SetGroupRuleRequest,
    ) -> CallResult<RuleEffect> {
        let plan = self.plan_rule(&request.name, &request.rule).await?;
        if let Err(error) = plan.check_threshold(request.approve as usize) {
            let count = plan.leaving.len();
            let message = format!("{error}; preview the rule, then set `approve` to {count}");
            return Err(Error::refused(Reason::LimitExceeded, message).into());
        }
        let planned_at = self.service.revision();
        let update = UpdateGroupRequest {
            name: plan.change.group.to_string(),
            etag: request.etag,
            edits: plan.change.edits.clone(),
            request_id: request.request_id,
            ..UpdateGroupRequest::default()
        };
        let updated = self.update_group(update).await?;
        // A retry gets the revision of its first execution. The group may have another rule by now.
        let is_retry = updated.revision <= planned_at;
        if !self.caller.dry_run && !is_retry {
            plan.update_members(&self.client()).await?;
        }
        self.at_current_revision(effect(&plan))
    }

    async fn plan_rule(self, name: &str, rule: &str) -> Result<Plan, CallError> {
        let group = match convert::group_name(name)? {
            ObjectSelector::GroupName(name) => GroupName::Name(name.as_str().to_owned()),
            ObjectSelector::GroupId(id) => GroupName::Id(id.uuid()),
            ObjectSelector::AccountId(_) | ObjectSelector::Username(_) => {
                unreachable!("the name of a group selects no account")
            }
        };
        let rule = Some(rule.trim()).filter(|rule| !rule.is_empty());
        Ok(Plan::new(&self.client(), group, rule).await?)
    }
}

fn effect(plan: &Plan) -> RuleEffect {
    let listed = |names: &[String]| names.iter().take(LISTED_MAX).cloned().collect();
    RuleEffect {
        joining: listed(&plan.joining),
        leaving: listed(&plan.leaving),
        joining_count: plan.joining.len() as u64,
        leaving_count: plan.leaving.len() as u64,
        staying_count: plan.staying as u64,
        needs_approval: plan.check_threshold(0).is_err(),
        warnings: plan.warning.into_iter().map(str::to_owned).collect(),
    }
}
