//! Entry points for the fuzz targets: decoders of external input that are otherwise private. Each
//! fuzz target is a module with two functions: `check` must not panic for any input, and `seeds`
//! returns valid inputs. fuzz/README.md lists the properties that each target checks.

pub use quorid_grpc::fuzzing as client_requests;
pub use quorid_ldap::fuzzing as ldap_requests;
pub use quorid_net::ports::fuzzing as forwarded_headers;
pub use quorid_node::fuzzing::{peer_messages, snapshots};
pub use quorid_scim::fuzzing as scim_requests;
pub use quorid_state::fuzzing::log_entries;
pub use quorid_web::fuzzing as console_uploads;

pub use crate::backup::fuzzing as backups;
