//! The state machine: commands, their execution, and the resulting events. It dispatches to the
//! feature folders, which hold the rules.

pub(crate) mod command;
pub(crate) mod deadline;
pub(crate) mod decide;
pub(crate) mod destinations;
pub(crate) mod draft;
pub(crate) mod event;
pub(crate) mod execute;
pub(crate) mod impact;
pub(crate) mod level;
#[cfg(feature = "model")]
pub(crate) mod memory;
pub(crate) mod planted;
pub(crate) mod rejection;
pub(crate) mod view;
