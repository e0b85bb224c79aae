//! Groups, with their members, rules and access requests.

mod calls;
pub mod members;
mod membership_calls;
mod request_calls;
pub mod rule;
