//! Stores the flows that each app uses, before feature level 16 restricts the default flows.

use quorid_directory::{
    AttributeEdit, AttributeValue, CLIENT_FLOW, EditAction, FeatureLevel, HashChange,
    ObjectSelector, Operation, Principal, client::narrowings,
};

use super::Cluster;
use crate::{Caller, ServiceError};

impl Cluster<'_> {
    /// Writes the OAuth flows that an app uses into its `client_flow` attribute, if the defaults of
    /// level 16 (`SAFE_DEFAULTS`) would no longer allow them.
    ///
    /// Does nothing unless raising the level to `to` would reach level 16 now. After a failure, the
    /// next call stores the flows of the remaining apps.
    pub(super) async fn keep_used_flows(
        self,
        caller: &Caller,
        principal: &Principal,
        to: Option<FeatureLevel>,
    ) -> Result<(), ServiceError> {
        let service = self.service;
        let level = service.node.read()?.level()?;
        if level >= FeatureLevel::SAFE_DEFAULTS
            || service.node.common_level(to).await? < FeatureLevel::SAFE_DEFAULTS
        {
            return Ok(());
        }
        service.read_barrier(caller).await?;
        let apps = narrowings(&service.node.read()?)?;
        for narrowing in apps {
            let Some(flows) = narrowing.stated_flows() else {
                continue;
            };
            let values = flows
                .iter()
                .map(|flow| AttributeValue::Text(flow.to_string()));
            let operation = Operation::Change {
                target: ObjectSelector::AccountId(narrowing.app.id),
                expected_version: Some(narrowing.app.version),
                edits: vec![AttributeEdit {
                    attribute: CLIENT_FLOW,
                    action: EditAction::Replace(values.collect()),
                }],
                verifier: HashChange::Keep,
                members: None,
            };
            service
                .execute(caller, principal.clone(), None, operation)
                .await?;
        }
        Ok(())
    }
}
