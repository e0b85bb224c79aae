//! Transactions over all tables, the encoding of commands and outcomes, and the tables that belong
//! to no single feature.

pub(crate) mod command;
pub(crate) mod deadline;
#[cfg(any(test, feature = "model"))]
pub(crate) mod difference;
pub(crate) mod dry_run;
pub(crate) mod keys;
pub(crate) mod level;
pub(crate) mod lookups;
pub(crate) mod membership;
pub(crate) mod outcome;
pub(crate) mod read_view;
pub(crate) mod rejection;
pub(crate) mod single_values;
pub(crate) mod write_batch;
