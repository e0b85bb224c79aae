//! How large a request may be and how long it may take, in gRPC and JSON alike.

use std::time::Duration;

use quorid_admin::status;
use quorid_api::{BULK_METHODS, Draft};
use quorid_directory::SsoConfiguration;
use quorid_frontend::Frontend;
use quorid_service::Caller;
use tokio::sync::SemaphorePermit;
use tonic::Status;

/// Maximum size in bytes of a request message, for most services.
pub(crate) const MESSAGE_BYTES_MAX: usize = 64 * 1024;
/// Maximum size in bytes of a file to import. An HR file of 100,000 users has about 30 MB.
const IMPORT_BYTES_MAX: usize = 128 << 20;
/// Maximum size in bytes of a configuration with its files. It is much lower, because parsed JSON
/// can take many times the memory of its text.
const APPLY_BYTES_MAX: usize = 8 << 20;

/// Maximum time for a call. A deadline from the client can only shorten the time.
pub(crate) const DEADLINE_MAX: Duration = Duration::from_secs(60);
/// Maximum time for a call that changes the members of the Raft cluster. A new server receives the
/// whole directory in this time.
const MEMBERS_DEADLINE_MAX: Duration = Duration::from_secs(120);
const BULK_DEADLINE_MAX: Duration = Duration::from_hours(1);

const IMPORT_METHOD: &str = "/quorid.v1.Bulk/ImportFile";
const APPLY_METHODS: [&str; 2] = [
    "/quorid.v1.Documents/ApplyDocument",
    "/quorid.v1.Documents/ApplyBundle",
];
const EXPORT_PREFIX: &str = "/quorid.v1.Documents/Export";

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

/// Authorizes a call that sends or fetches a file, before its request is read, and limits how many
/// of them run at once. The call must keep the permit. Other methods need none.
pub(crate) async fn admit_transfer<'a>(
    frontend: &'a Frontend,
    path: &str,
    caller: &Caller,
) -> Result<Option<SemaphorePermit<'a>>, Status> {
    let service = &frontend.service;
    // The futures are boxed, so that they do not enlarge that of every call.
    let (authorized, permits) = if path == IMPORT_METHOD {
        let check = service.permissions().authorize_import(caller);
        (Box::pin(check).await, &frontend.uploads)
    } else if APPLY_METHODS.contains(&path) {
        let what = "applying a configuration";
        let check = service.permissions().authorize_admin(caller, what);
        (Box::pin(check).await.map(drop), &frontend.uploads)
    } else if path.starts_with(EXPORT_PREFIX) {
        let check = service.authorize_auditor(caller, "exporting the directory");
        (Box::pin(check).await.map(drop), &frontend.exports)
    } else {
        return Ok(None);
    };
    authorized.map_err(status::to_status)?;
    let busy = |_| status::busy("this server is transferring too many files".to_owned());
    permits.try_acquire().map(Some).map_err(busy)
}

/// Returns the maximum size of a request that has passed [`admit_transfer`].
pub(crate) fn message_bytes_max(path: &str) -> usize {
    if path == IMPORT_METHOD {
        IMPORT_BYTES_MAX
    } else if APPLY_METHODS.contains(&path) {
        APPLY_BYTES_MAX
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
    fn only_methods_that_take_a_file_accept_large_requests() {
        let is_large = |path: &&str| message_bytes_max(path) > 1 << 20;
        let mut large: Vec<_> = BULK_METHODS.iter().copied().filter(is_large).collect();
        large.sort_unstable();
        assert_eq!(large, [IMPORT_METHOD, APPLY_METHODS[1], APPLY_METHODS[0]]);
        let is_export = |path: &&str| path.starts_with(EXPORT_PREFIX);
        assert_eq!(BULK_METHODS.iter().copied().filter(is_export).count(), 3);
    }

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
