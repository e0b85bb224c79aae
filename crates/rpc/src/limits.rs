//! How large a request may be and how long it may take, in gRPC and JSON alike.

use std::time::Duration;

use quorid_api::{BULK_METHODS, Draft};
use quorid_directory::SsoConfiguration;
use quorid_frontend::Frontend;
use quorid_service::Caller;

/// Maximum size in bytes of a request message, for most services.
pub(crate) const MESSAGE_BYTES_MAX: usize = 64 * 1024;
/// Maximum size in bytes of a file that staff upload. An HR file of 100,000 users has about 30 MB.
const BULK_BYTES_MAX: usize = 128 << 20;

/// Maximum time for a call. A deadline from the client can only shorten the time.
pub(crate) const DEADLINE_MAX: Duration = Duration::from_secs(60);
/// Maximum time for a call that changes the members of the Raft cluster. A new server receives the
/// whole directory in this time.
const MEMBERS_DEADLINE_MAX: Duration = Duration::from_secs(120);
const BULK_DEADLINE_MAX: Duration = Duration::from_hours(1);

/// Methods that change the members of the Raft cluster.
const MEMBERS_METHODS: [&str; 4] = [
    "/quorid.v1.Cluster/AddServer",
    "/quorid.v1.Cluster/MoveServer",
    "/quorid.v1.Cluster/RemoveServer",
    "/quorid.v1.Cluster/ReplaceServer",
];

/// Returns the maximum time for the method at a gRPC path.
pub(crate) fn deadline_max(path: &str) -> Duration {
    if BULK_METHODS.contains(&path) {
        BULK_DEADLINE_MAX
    } else if MEMBERS_METHODS.contains(&path) {
        MEMBERS_DEADLINE_MAX
    } else {
        DEADLINE_MAX
    }
}

/// Returns the maximum size of a request for the method at a gRPC path.
pub(crate) async fn message_bytes_max(
    frontend: &Frontend,
    path: &str,
    caller: Option<&Caller>,
) -> usize {
    if BULK_METHODS.contains(&path)
        && let Some(caller) = caller
        && frontend.service.permissions().may_upload(caller).await
    {
        BULK_BYTES_MAX
    } else if path.starts_with("/quorid.v1.Reports/") {
        Draft::BYTES_MAX
    } else if path.starts_with("/quorid.v1.Sso/") || path.starts_with("/quorid.v1.Apps/") {
        // These messages can contain the login page's two logos, or an app's metadata.
        MESSAGE_BYTES_MAX + 2 * SsoConfiguration::LOGO_BYTES_MAX
    } else {
        MESSAGE_BYTES_MAX
    }
}

#[cfg(test)]
mod tests {
    use quorid_frontend::methods::METHODS;

    use super::*;

    #[test]
    fn changes_of_members_may_take_longer() {
        for path in MEMBERS_METHODS {
            assert_eq!(deadline_max(path), MEMBERS_DEADLINE_MAX, "{path}");
            assert!(METHODS.contains(&path[1..]), "{path} is not a method");
        }
        for path in [
            "/quorid.v1.Cluster/TransferLeadership",
            "/quorid.v1.Accounts/CreateAccount",
        ] {
            assert_eq!(deadline_max(path), DEADLINE_MAX, "{path}");
        }
    }
}
