//! Standard health service `grpc.health.v1.Health`. Its status is "serving" while this server knows the Raft leader and
//! is not shutting down.

use std::sync::Arc;

use quorid_frontend::{Frontend, methods::API_SERVICES};
use quorid_net::ports::ShutdownPhase;
use tonic_health::{
    ServingStatus,
    pb::health_server::{Health, HealthServer},
    server::HealthReporter,
};

/// Service name that stands for the whole server in health checks.
const WHOLE_SERVER: &str = "";

/// Creates the gRPC health service and starts a task that updates its status.
pub(super) fn service(frontend: &Arc<Frontend>) -> HealthServer<impl Health> {
    let (reporter, service) = tonic_health::server::health_reporter();
    tokio::spawn(follow(Arc::clone(frontend), reporter));
    service
}

async fn follow(frontend: Arc<Frontend>, reporter: HealthReporter) {
    let mut cluster = frontend.service.cluster().watch();
    let mut phase = frontend.phase.clone();
    loop {
        let knows_leader = cluster.borrow_and_update().leader_member().is_some();
        let serves = *phase.borrow_and_update() == ShutdownPhase::Serving;
        let status = if knows_leader && serves {
            ServingStatus::Serving
        } else {
            ServingStatus::NotServing
        };
        let services = API_SERVICES.iter().map(String::as_str);
        for name in services.chain([WHOLE_SERVER]) {
            reporter.set_service_status(name, status).await;
        }
        let ended = tokio::select! {
            changed = cluster.changed() => changed.is_err(),
            changed = phase.changed() => changed.is_err(),
        };
        if ended {
            return;
        }
    }
}
