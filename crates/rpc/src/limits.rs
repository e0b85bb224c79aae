//! How large a request may be and how long it may take, in gRPC and JSON alike.

use std::time::Duration;

use axum::body::{Body, BodyDataStream, Bytes};
use futures_util::{TryStreamExt as _, stream};
use quorid_admin::status::{self, RequestError};
use quorid_api::{BULK_METHODS, Draft};
use quorid_directory::SsoConfiguration;
use quorid_frontend::{Frontend, transfers::TransferPermit};
use quorid_service::Caller;
use tokio::time::{Instant, timeout_at};
use tonic::Status;

/// Maximum size in bytes of a request message, for most services.
pub(crate) const MESSAGE_BYTES_MAX: usize = 64 * 1024;
/// Maximum size in bytes of a file to import. An HR file of 100,000 users has about 30 MB.
const IMPORT_BYTES_MAX: usize = 128 << 20;
/// Maximum size in bytes of a configuration with its files. It is much lower, because parsed JSON
/// can take many times the memory of its text.
const APPLY_BYTES_MAX: usize = 8 << 20;

/// Maximum size of an app, whose SAML metadata can have 1 MiB before JSON escapes it.
const APP_BYTES_MAX: usize = 2 << 20;

/// Maximum time for a call. A deadline from the client can only shorten the time.
pub(crate) const DEADLINE_MAX: Duration = Duration::from_secs(60);
/// Maximum time for a call that changes the members of the Raft cluster. A new server receives the
/// whole directory in this time.
const MEMBERS_DEADLINE_MAX: Duration = Duration::from_secs(120);
const BULK_DEADLINE_MAX: Duration = Duration::from_hours(1);

/// A call with a permit for a transfer must send this many bytes, or the rest of its request, in
/// each [`STEP_TIME_MAX`]. Otherwise a stalled client would keep its permit for an hour.
const STEP_BYTES: usize = 256 << 10;
const STEP_TIME_MAX: Duration = Duration::from_secs(30);

const IMPORT_METHODS: [&str; 2] = ["/quorid.v1.Bulk/ImportFile", "/quorid.v1.Bulk/ImportGroups"];
const REALM_METHOD: &str = "/quorid.v1.Bulk/ImportRealm";
const APPLY_METHODS: [&str; 2] = [
    "/quorid.v1.Documents/ApplyDocument",
    "/quorid.v1.Documents/ApplyBundle",
];
const APP_METHODS: [&str; 2] = ["/quorid.v1.Apps/CreateApp", "/quorid.v1.Apps/UpdateApp"];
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
/// of them run at once. The call must keep the permit, and read its request through
/// [`require_progress`]. Other methods need no permit.
pub(crate) async fn admit_transfer<'a>(
    frontend: &'a Frontend,
    path: &str,
    caller: &Caller,
) -> Result<Option<TransferPermit<'a>>, Status> {
    let service = &frontend.service;
    // The futures are boxed, so that they do not enlarge that of every call.
    let (authorized, slots) = if IMPORT_METHODS.contains(&path) {
        let check = service.permissions().authorize_import(caller);
        (Box::pin(check).await, &frontend.uploads)
    } else if path == REALM_METHOD {
        let what = "migrating a realm";
        let check = service.permissions().authorize_admin(caller, what);
        (Box::pin(check).await, &frontend.uploads)
    } else if APPLY_METHODS.contains(&path) {
        let what = "applying a configuration";
        let check = service.permissions().authorize_admin(caller, what);
        (Box::pin(check).await, &frontend.uploads)
    } else if path.starts_with(EXPORT_PREFIX) {
        let check = service.authorize_auditor(caller, "exporting the directory");
        (Box::pin(check).await, &frontend.exports)
    } else if APP_METHODS.contains(&path) {
        // Only admins may send that much. They need no permit, so that tools can run many at once.
        let check = service
            .permissions()
            .authorize_admin(caller, "changing an app");
        Box::pin(check).await.map_err(status::to_status)?;
        return Ok(None);
    } else {
        return Ok(None);
    };
    let principal = authorized.map_err(status::to_status)?;
    let Some(permit) = slots.try_acquire(principal.actor()) else {
        let why = "this server is transferring too many files, for you or in total";
        return Err(status::busy(why.to_owned()));
    };
    Ok(Some(permit))
}

/// Makes a request body fail with a [`Status`] if it arrives too slowly.
pub(crate) fn require_progress(body: Body) -> Body {
    let upload = Upload {
        chunks: body.into_data_stream(),
        step_bytes: 0,
        deadline: Instant::now() + STEP_TIME_MAX,
    };
    Body::from_stream(stream::try_unfold(upload, Upload::next_chunk))
}

struct Upload {
    chunks: BodyDataStream,
    /// Number of bytes that have arrived in the current step.
    step_bytes: usize,
    /// End of the current step.
    deadline: Instant,
}

impl Upload {
    async fn next_chunk(mut self) -> Result<Option<(Bytes, Self)>, axum::Error> {
        let Ok(next) = timeout_at(self.deadline, self.chunks.try_next()).await else {
            return Err(axum::Error::new(too_slow()));
        };
        let Some(chunk) = next? else {
            return Ok(None);
        };
        self.step_bytes += chunk.len();
        if self.step_bytes >= STEP_BYTES {
            self.step_bytes = 0;
            self.deadline = Instant::now() + STEP_TIME_MAX;
        }
        Ok(Some((chunk, self)))
    }
}

fn too_slow() -> Status {
    let message = format!(
        "the request arrives too slowly; send at least {} KiB every {} s",
        STEP_BYTES >> 10,
        STEP_TIME_MAX.as_secs()
    );
    let field = "body";
    RequestError::Field { field, message }.into()
}

/// Returns the maximum size of a request that has passed [`admit_transfer`].
pub(crate) fn message_bytes_max(path: &str) -> usize {
    if IMPORT_METHODS.contains(&path) || path == REALM_METHOD {
        IMPORT_BYTES_MAX
    } else if APPLY_METHODS.contains(&path) {
        APPLY_BYTES_MAX
    } else if APP_METHODS.contains(&path) {
        APP_BYTES_MAX
    } else if path.starts_with("/quorid.v1.Reports/") {
        Draft::BYTES_MAX
    } else if path.starts_with("/quorid.v1.Sso/") || path.starts_with("/quorid.v1.Apps/") {
        // These messages can contain the login page's two logos, or an app's icon.
        MESSAGE_BYTES_MAX + 2 * SsoConfiguration::LOGO_BYTES_MAX
    } else {
        MESSAGE_BYTES_MAX
    }
}

#[cfg(test)]
mod tests {
    use std::convert::Infallible;

    use axum::body::to_bytes;
    use futures_util::StreamExt as _;
    use quorid_frontend::methods::METHODS;
    use tokio::time::sleep;

    use super::*;

    /// Reads a body of ten chunks, each of which takes two thirds of a step.
    async fn upload(chunk_bytes: usize) -> Result<Bytes, axum::Error> {
        let chunks = stream::iter(0..10).then(move |_| async move {
            sleep(STEP_TIME_MAX * 2 / 3).await;
            Ok::<_, Infallible>(vec![0_u8; chunk_bytes])
        });
        to_bytes(require_progress(Body::from_stream(chunks)), usize::MAX).await
    }

    #[tokio::test(start_paused = true)]
    async fn an_upload_may_take_long_but_must_not_trickle() {
        assert_eq!(upload(STEP_BYTES).await.unwrap().len(), 10 * STEP_BYTES);

        let error = upload(1).await.unwrap_err();
        let status = Status::try_from_error(Box::new(error)).unwrap();
        assert_eq!(status.message(), too_slow().message());
    }

    #[test]
    fn only_methods_that_take_a_file_accept_large_requests() {
        let is_large = |path: &&str| message_bytes_max(path) > 1 << 20;
        let mut large: Vec<_> = BULK_METHODS.iter().copied().filter(is_large).collect();
        large.sort_unstable();
        let [file, groups] = IMPORT_METHODS;
        let [document, bundle] = APPLY_METHODS;
        assert_eq!(large, [file, groups, REALM_METHOD, bundle, document]);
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
