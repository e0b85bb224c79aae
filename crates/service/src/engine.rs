//! What every use case runs through: the read path, the write path, the audit log and periodic
//! tasks.

pub(crate) mod audit;
pub(crate) mod deadlines;
pub(crate) mod disk_limits;
pub(crate) mod housekeeping;
pub(crate) mod keys;
pub(crate) mod read_path;
pub(crate) mod write_path;
