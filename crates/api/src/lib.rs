//! The Quorid API: protobuf definitions, generated types and the client library.
//!
//! A [`Client`] is configured with some servers of a cluster and learns the others from them. It
//! finds the leader, follows elections while it is connected, and retries a call until a server has
//! executed or refused it, or the deadline has passed. All retries of a change carry the same
//! request id, so the change is made only once.
//!
//! Structs generated from protobuf ([`proto`] and its re-exports) gain fields in new versions. End
//! their literals with `..Default::default()` and their patterns with `..`.
//!
//! The example uses an admin certificate. For a token at a cluster's public URL, see
//! [`Credentials::bearer`] and [`tls::system`].
//!
//! ```no_run
//! use std::path::PathBuf;
//!
//! use quorid_api::{AccountName, Client, ClientConfig, Error, NewAccount, Read, Reason, ClientTlsFiles, tls};
//!
//! # async fn example() -> Result<(), Error> {
//! let tls = tls::load(&ClientTlsFiles {
//!     ca: PathBuf::from("ca.pem"),
//!     cert: Some(PathBuf::from("operator.pem")),
//!     key: Some(PathBuf::from("operator.key")),
//! })?;
//! let client = Client::new(ClientConfig::new(["127.0.0.1:7401", "127.0.0.1:7402"]).with_tls(tls))?;
//!
//! let new = NewAccount {
//!     login_name: "ana".to_owned(),
//!     real_name: "Ana Horvat".to_owned(),
//!     ..NewAccount::default()
//! };
//! match client.create_account(new).await {
//!     Ok(account) => println!("{}", account.id),
//!     Err(Error::Rejected(no)) if no.reason == Reason::LoginNameTaken => {
//!         println!("{} has it already", no.metadata["account_id"]);
//!     }
//!     Err(error) => return Err(error),
//! }
//!
//! // Any server can answer, but only with a state that includes the new account.
//! let ana = AccountName::Login("ana".to_owned());
//! println!("{}", client.get_account(&ana, Read::Session).await?.real_name);
//! # Ok(())
//! # }
//! ```

mod accounts;
mod apps;
mod authentication;
mod call;
mod client;
mod cluster;
mod config;
mod error;
#[cfg(feature = "fuzzing")]
pub mod fuzzing;
mod groups;
mod history;
mod model;
pub mod pem;
mod providers;
mod provisioning;
mod reason;
mod site;
mod sources;
pub mod tls;
mod transport;

pub use accounts::{
    AccountName, Credentials, DeleteAccount, NewAccount, Password, PasswordChange, Read,
    UpdateAccount, invitations::INVITATIONS_MAX,
};
pub use apps::reports::Draft;
pub use authentication::{
    password_links::NewPasswordLink,
    tokens::{NewToken, TokenName},
};
pub use call::{ListRequest, Request};
pub use client::Client;
pub use cluster::invitations::InvalidToken;
pub use config::{ClientConfig, OnDelay};
pub use error::{Error, FailedTry, InvalidServer, Obstacle, Rejected, Unavailable};
pub use groups::{
    ChangeMembers, DeleteGroup, GroupName, MemberChanges, MemberName, NewGroup, UpdateGroup,
};
pub use history::changes::{ChangesBatch, HistoryOf, Since};
pub use proto::{
    Account, AccountInvitation, AccountKinds, AddServerRequest, Attribute, AttributeChange,
    AttributeDefinition, AttributeEdit, Change, ChangeSsoRequest, ClusterView, CountLoginsResponse,
    DeletedObject, Group, InvitationCounts, InvitationResult, ListAccountsResponse,
    ListFactorsResponse, ListGroupsResponse, ListLoginsResponse, ListMembersResponse, LoginEntry,
    LoginHour, Member, MoveServerRequest, PlannedDelivery, Provider, ProviderLink,
    ProviderSettings, Receipt, Receiver, RememberedDevice, ReplaceServerRequest, ReservedName,
    ResetFactorsResponse, Revocation, SecondFactor, Server, ServerRole, ServerStatus, Setting,
    SettingChange, SsoConfiguration, Token,
};
pub use reason::Reason;
pub use site::backup::Backup;
pub use tls::{ClientTls, ClientTlsFiles, TlsError};
pub use tonic::Code;
pub use transport::{
    connect::{BoxedIo, Connector, Io, TcpConnector, connect_tcp, race_addresses},
    endpoint::Endpoint,
    rpc::SHORT_PAGE,
};
#[doc(hidden)]
pub use transport::{encoded, local::LocalServer};

/// Messages and services generated from the protobuf files in `proto/quorid/v1`.
#[allow(
    missing_docs,
    unreachable_pub,
    unused_qualifications,
    clippy::all,
    clippy::allow_attributes_without_reason,
    clippy::wildcard_enum_match_arm,
    reason = "generated from proto/, where the documentation is"
)]
pub mod proto {
    tonic::include_proto!("quorid.v1");
}

/// The `Debug` output does not contain the client secret.
impl std::fmt::Debug for proto::PlanItem {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(
            f,
            "PlanItem({} {} {}, ..)",
            self.action, self.kind, self.name
        )
    }
}

/// Name of the request header that determines how a follower handles a call that needs the leader.
/// With the value `refuse`, the follower returns the error `NOT_LEADER` with the leader's address.
/// Otherwise the follower serves the call with the help of the leader.
pub const IF_NOT_LEADER_HEADER: &str = "quorid-if-not-leader";

/// Compiled protobuf descriptors of the API, for gRPC server reflection.
pub const FILE_DESCRIPTOR_SET: &[u8] = include_bytes!(concat!(env!("OUT_DIR"), "/descriptors.bin"));

/// Paths of the methods that may take long.
#[doc(hidden)]
pub const BULK_METHODS: &[&str] = include!(concat!(env!("OUT_DIR"), "/bulk.rs"));
