//! Users and service accounts, with their invitations.

mod calls;
pub(crate) mod confirmation;
mod invitation_calls;
pub mod reserved;
