//! The check of SCIM targets and webhook endpoints.

use quorid_directory::provisioning::Pause;
use quorid_service::provisioning::State;

use super::{Finding, list, warning};

pub(super) const FIX: &str = "quorid provisioning list";

/// A SCIM target or a webhook endpoint.
#[derive(Debug, Clone)]
pub(in crate::doctor) struct Target {
    pub(in crate::doctor) app: String,
    pub(in crate::doctor) state: State,
}

impl Target {
    /// Says why the app gets no changes, unless an admin has caused that or knows it.
    pub(super) fn trouble(&self) -> Option<String> {
        let why = match self.state {
            State::Failing => "is failing",
            State::Held => "is waiting for an admin to approve a mass change",
            State::Paused(Pause::Gone) => "is paused because the endpoint returned 410 Gone",
            State::Paused(Pause::Operator | Pause::Restored)
            | State::Disabled
            | State::NoSecret
            | State::Comparing
            | State::Behind
            | State::Current => return None,
        };
        Some(format!("provisioning of {} {why}", self.app))
    }
}

pub(super) fn check(targets: &[Target]) -> Finding {
    let troubles = list(targets.iter().filter_map(Target::trouble));
    if troubles.is_empty() {
        return Ok("no SCIM target or webhook is failing or waiting for approval".to_owned());
    }
    warning(troubles, FIX)
}
