//! The effect of feature level 16 (`SAFE_DEFAULTS`) on apps that do not list their flows.
//!
//! From that level on, such apps have only the flows of a browser login. So that no app breaks,
//! the server first finds the other flows that an app uses, and stores them in its `client_flow`.
//! It does so before it raises the level, because a single command must not read all grants.

use std::collections::BTreeSet;

use super::{Flow, flows};
use crate::{
    apps::app::is_app,
    authentication::token::TokenId,
    engine::{level::FeatureLevel, view::StateView},
    model::{id::ObjectId, object::DirectoryObject, schema::WORKLOAD},
};

/// Number of rows in one read.
const PAGE_ROWS: usize = 1024;

/// The flows that an app has by default now, but not at feature level 16.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Narrowing {
    /// The app's service account.
    pub app: DirectoryObject,
    /// Those that show signs of use. The app keeps them, because they are stored.
    pub kept_flows: Vec<Flow>,
    /// Those that show no sign of use. The app loses them.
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
    let device_apps = apps_with_device_logins(view)?;
    let mut cursor = ObjectId::MIN;
    loop {
        let objects = view.objects_after(&cursor, PAGE_ROWS)?;
        let Some(last) = objects.last() else {
            return Ok(narrowings);
        };
        cursor = last.id;
        for app in objects.into_iter().filter(is_app) {
            // Tokens from the client credentials flow are not stored, so their use is inferred: an
            // app is a member of groups, or has a workload, only in order to get them.
            let uses_m2m = !view.groups_of(&app.id)?.is_empty() || app.has(WORKLOAD);
            let is_in_use = |flow: &Flow| match flow {
                Flow::DeviceCode => device_apps.contains(&app.id),
                Flow::ClientCredentials => uses_m2m,
                // An app has token exchange only if it was set up as an API that calls another,
                // which is sign enough. The browser flows remain defaults, and never get here.
                Flow::TokenExchange | Flow::AuthorizationCode | Flow::RefreshToken => true,
            };
            let (kept_flows, lost_flows): (Vec<_>, Vec<_>) = flows(&app, level)
                .filter(|flow| flow.check(&app, FeatureLevel::SAFE_DEFAULTS).is_err())
                .partition(is_in_use);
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
fn apps_with_device_logins<V: StateView>(view: &V) -> Result<BTreeSet<ObjectId>, V::Error> {
    let mut apps = BTreeSet::new();
    let mut cursor = TokenId::from_bytes([0; 8]);
    loop {
        let tokens = view.tokens_after(&cursor, PAGE_ROWS)?;
        let Some(last) = tokens.last() else {
            return Ok(apps);
        };
        cursor = last.id;
        let grants = tokens.iter().filter_map(|token| token.grant.as_ref());
        apps.extend(
            grants
                .filter(|grant| grant.device.is_some())
                .map(|grant| grant.app),
        );
    }
}
