//! Settings of the whole site: domain, email, backups and certificates.

pub mod backup_stream;
pub mod backups;
mod calls;
pub mod domain;
mod email_calls;
pub mod settings;
