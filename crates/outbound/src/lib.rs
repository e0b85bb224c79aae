//! What a Quorid server sends on its own initiative: mail to people and requests to apps.
//!
//! This crate is internal: its public items may change in any version.

pub mod logout_notices;
pub mod mail;
