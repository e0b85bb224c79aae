//! Groups, with their members, rules and access requests.

mod calls;
mod member_calls;
pub mod members;
mod membership_calls;
mod request_calls;
mod resource_calls;
pub mod rule;
mod rule_calls;
