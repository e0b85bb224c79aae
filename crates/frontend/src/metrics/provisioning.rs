//! Metrics of the provisioning targets: the SCIM servers and webhooks that changes are sent to.

use prometheus::IntGaugeVec;
use quorid_service::provisioning::Status;

use super::registry::{Registry, Sampled as _};

/// Name, help and value of a gauge.
type Gauge = (&'static str, &'static str, fn(&Status) -> u64);

const GAUGES: [Gauge; 6] = [
    (
        "quorid_delivery_lag_seconds",
        "Age of the oldest change not yet sent to a SCIM target or webhook, or how long requests \
         to it have been failing",
        |status| status.lag_ms / 1_000,
    ),
    (
        "quorid_delivery_failed_objects",
        "Users, groups and memberships that a SCIM target has not accepted",
        |status| status.failed,
    ),
    (
        "quorid_delivery_held_deactivations",
        "Deactivations awaiting admin approval",
        |status| status.progress.pending_deactivations,
    ),
    (
        "quorid_delivery_held_creations",
        "Creations awaiting admin approval",
        |status| status.progress.pending_creations,
    ),
    (
        "quorid_delivery_existing_users",
        "Users whose account at a SCIM target is active but not managed by Quorid",
        |status| status.namesakes,
    ),
    (
        "quorid_delivery_stopped",
        "1 if a SCIM target or webhook is paused, disabled or has no secret",
        |status| status.state.is_stopped().into(),
    ),
];

/// One gauge for each entry of [`GAUGES`], in the same order, with a series for each target.
#[derive(Debug)]
pub(super) struct Deliveries([IntGaugeVec; GAUGES.len()]);

impl Deliveries {
    pub(super) fn new(registry: &mut Registry) -> Self {
        Self(GAUGES.map(|(name, help, _)| registry.add(name, help, &["app", "protocol"])))
    }

    /// Replaces all values, so that a removed target has none.
    pub(super) fn set(&self, targets: &[Status]) {
        for (gauge, (_, _, value)) in self.0.iter().zip(GAUGES) {
            gauge.reset();
            for status in targets {
                let labels = [status.app.as_str(), status.id.protocol.as_str()];
                gauge.with_label_values(&labels).update(value(status));
            }
        }
    }
}
