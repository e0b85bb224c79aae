//! Logins and their failures.

mod kinds;

pub use self::kinds::{Interface, LoginFailure, LoginWay};
