//! The reconciler.

pub mod difference;
