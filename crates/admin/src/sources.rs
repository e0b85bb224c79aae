//! LDAP servers as sources of users: the client that `quorid migrate ldap` and the servers share,
//! password checks, and the sync of a stored source.
//!
//! **Invariant:** no text that a user types becomes part of a filter or a DN. A login finds its
//! entry by the immutable ID that the sync has stored.
//!
//! **Invariant:** referrals are never followed, and any other incomplete result is an error.

mod aliases;
mod calls;
mod client;
pub mod connection;
pub mod filter;
mod live;
pub mod reader;
mod replicas;
mod report;
pub(crate) mod spec;
mod stored;

pub use self::client::Client;
