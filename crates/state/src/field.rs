//! Ids in the keys and values of rows, and the faults for rows that are invalid.

use quorid_directory::{ObjectId, RequestId};
use quorid_storage::{Fault, IntoStorageFault as _};

pub(super) fn object_id(bytes: &[u8]) -> Result<ObjectId, Fault> {
    Ok(ObjectId::from_bytes(sixteen(bytes, "object id")?))
}

pub(super) fn request_id(bytes: &[u8]) -> Result<RequestId, Fault> {
    RequestId::from_bytes(sixteen(bytes, "request id")?).or_fault("reading a stored request id")
}

/// Reads exactly 16 bytes. `what` names them in the fault.
pub(super) fn sixteen(bytes: &[u8], what: &'static str) -> Result<[u8; 16], Fault> {
    let why = |_| format!("{} bytes, not 16", bytes.len());
    let id = bytes.try_into().map_err(why);
    id.or_fault(format_args!("reading a {what}"))
}

pub(super) fn missing(field: &'static str) -> Fault {
    Fault::new(format!("reading {field}"), "it is missing")
}

/// Returns the fault for a row of a received snapshot that contradicts its key or other rows.
pub(super) fn invalid_row<T>(why: impl Into<String>) -> Result<T, Fault> {
    Err(Fault::new("storing a received snapshot", why.into()))
}

/// Rejects a row of a received snapshot with the reason `why`, unless it is valid.
pub(super) fn ensure_valid(is_valid: bool, why: &str) -> Result<(), Fault> {
    if is_valid { Ok(()) } else { invalid_row(why) }
}

/// Returns the fault for stored tables that contradict each other.
pub(super) fn inconsistent<T>(why: impl Into<String>) -> Result<T, Fault> {
    Err(Fault::new("reading the state", why.into()))
}
