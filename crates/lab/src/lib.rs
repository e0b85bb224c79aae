//! Clusters of real servers for demonstrations, tests and measurements.
//!
//! [`testbed`] runs real servers that can be killed and cut off from the network. [`demo`] is the
//! command `quorid demo`. [`load`] and [`compare`] make the requests of `quorid bench`.

pub mod compare;
pub mod demo;
mod error;
pub mod load;
mod signals;
pub mod table;
pub mod terminal;
pub mod testbed;

pub use error::{LabError, LabResult};
pub use signals::interrupted;
