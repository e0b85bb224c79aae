//! Tokens, sessions, MFA methods and login requirements.

mod factor_calls;
pub mod factor_reset;
mod import_calls;
mod login_calls;
pub mod policy;
mod policy_calls;
pub mod requirement;
mod secret_calls;
mod session_calls;
mod token_calls;
