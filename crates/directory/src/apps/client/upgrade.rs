//! The effect of feature level 16 on apps that do not list their flows.
//!
//! From that level on, such apps have only the flows of a browser login. Before the server raises
//! the level, it stores the other flows that an app uses in its `client_flow`, so that no command
//! has to read all grants.

use std::collections::BTreeSet;

use super::{Flow, flows};
use crate::{
    apps::app::is_app,
    authentication::token::TokenId,
    engine::{level::FeatureLevel, view::StateView},
    model::{id::ObjectId, object::DirectoryObject, schema::WORKLOAD},
};

/// Number of rows in one read.
const PAGE: usize = 1024;

/// The flows that an app would lose at feature level 16, unless they are stored.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Narrowing {
    /// The app's service account.
    pub app: DirectoryObject,
    /// The flows that show signs of use, and are therefore stored.
    pub kept_flows: Vec<Flow>,
    /// The other flows.
    pub lost_flows: Vec<Flow>,
}

impl Narrowing {
    /// The values to store in `client_flow`; `None` if the default is enough.
    pub fn stated_flows(&self) -> Option<Vec<Flow>> {
        (!self.kept_flows.is_empty()).then(|| [&Flow::BROWSER_FLOWS[..], &self.kept_flows].concat())
    }
}

/// Lists the apps whose default flows shrink when the level is raised to 16. Reads all objects and
/// tokens.
pub fn narrowings<V: StateView>(view: &V) -> Result<Vec<Narrowing>, V::Error> {
    let level = view.level()?;
    let mut narrowings = Vec::new();
    if level >= FeatureLevel::SAFE_DEFAULTS {
        return Ok(narrowings);
    }
    let with_devices = apps_with_devices(view)?;
    let mut after = ObjectId::MIN;
    loop {
        let objects = view.objects_after(&after, PAGE)?;
        let Some(last) = objects.last() else {
            return Ok(narrowings);
        };
        after = last.id;
        for app in objects.into_iter().filter(is_app) {
            // Tokens from the client credentials flow are not stored, so their use is inferred: an
            // app is a member of groups, or has a workload, only in order to get them.
            let uses_m2m = !view.groups_of(&app.id)?.is_empty() || app.has(WORKLOAD);
            let (kept_flows, lost_flows): (Vec<_>, Vec<_>) = flows(&app, level)
                .filter(|flow| flow.check(&app, FeatureLevel::SAFE_DEFAULTS).is_err())
                .partition(|flow| match flow {
                    Flow::DeviceCode => with_devices.contains(&app.id),
                    Flow::ClientCredentials => uses_m2m,
                    // Only an app that was set up as an API and calls another can exchange tokens.
                    Flow::TokenExchange | Flow::AuthorizationCode | Flow::RefreshToken => true,
                });
            if !kept_flows.is_empty() || !lost_flows.is_empty() {
                narrowings.push(Narrowing {
                    app,
                    kept_flows,
                    lost_flows,
                });
            }
        }
    }
}

/// The apps with a stored device login, including one that has ended.
fn apps_with_devices<V: StateView>(view: &V) -> Result<BTreeSet<ObjectId>, V::Error> {
    let mut apps = BTreeSet::new();
    let mut after = TokenId::from_bytes([0; 8]);
    loop {
        let tokens = view.tokens_after(&after, PAGE)?;
        let Some(last) = tokens.last() else {
            return Ok(apps);
        };
        after = last.id;
        let grants = tokens.iter().filter_map(|token| token.grant.as_ref());
        apps.extend(
            grants
                .filter(|grant| grant.device.is_some())
                .map(|grant| grant.app),
        );
    }
}
