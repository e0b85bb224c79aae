//! Settings of the whole site: domain, email, backups and certificates.

pub mod acme;
pub mod appearance;
mod backup_calls;
pub mod backup_stream;
pub mod backups;
mod calls;
pub mod domain;
mod domain_calls;
mod email_calls;
mod saml_keys;
pub mod settings;
mod settings_calls;
mod sso_calls;
pub(crate) mod stored;
pub mod test_email;
