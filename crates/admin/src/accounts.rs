//! Users and service accounts, with their invitations.

mod calls;
pub(crate) mod confirmation;
mod invitation_calls;
pub mod reserved;
mod service_calls;
mod user_calls;
