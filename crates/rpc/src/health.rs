//! Standard health service `grpc.health.v1.Health`. Its status follows `/readyz`.

use std::{sync::Arc, time::Duration};

use quorid_frontend::{Frontend, methods::API_SERVICES};
use quorid_net::ports::ShutdownPhase;
use tokio::time::sleep;
use tonic_health::{
    ServingStatus,
    pb::health_server::{Health, HealthServer},
    server::HealthReporter,
};

/// Service name that stands for the whole server in health checks.
const WHOLE_SERVER: &str = "";
/// Interval at which a ready server checks that it is still ready.
const CHECK_INTERVAL: Duration = Duration::from_millis(500);

/// Creates the gRPC health service and starts a task that updates its status.
pub(super) fn service(frontend: &Arc<Frontend>) -> HealthServer<impl Health> {
    let (reporter, service) = tonic_health::server::health_reporter();
    tokio::spawn(follow(Arc::clone(frontend), reporter));
    service
}

async fn follow(frontend: Arc<Frontend>, reporter: HealthReporter) {
    let cluster = frontend.service.cluster();
    let mut phase = frontend.phase.clone();
    loop {
        let is_ready = cluster.check_ready().is_ok();
        let is_serving = *phase.borrow_and_update() == ShutdownPhase::Serving;
        let status = if is_ready && is_serving {
            ServingStatus::Serving
        } else {
            ServingStatus::NotServing
        };
        let services = API_SERVICES.iter().map(String::as_str);
        for name in services.chain([WHOLE_SERVER]) {
            reporter.set_service_status(name, status).await;
        }
        if !is_serving {
            return;
        }
        tokio::select! {
            () = cluster.wait_ready(), if !is_ready => {}
            () = sleep(CHECK_INTERVAL) => {}
            changed = phase.changed() => if changed.is_err() { return },
        }
    }
}
