//! Test clients, a record of their requests and answers, and the checks of that record. The module
//! [witness] replays the committed log and compares every answer with it. The module
//! [linearizability] searches for a linear order of the operations without using the log. The
//! simulator and `quorid-torture` share this crate.

pub mod chance;
mod follower;
pub mod linearizability;
mod operation;
pub mod report;
pub mod witness;
mod worker;

pub use follower::{
    ChangesReceivedBySubscriber, TestSubscriberChangeBatch, TestSubscriberChangeSequence,
};
pub use operation::{
    AccountOrGroupSeenByTestClient, RecordedClientOperation, TestClientCredentials,
    TestClientReadConsistency, TestClientRequest, TestClientResponse, TestRequestAccountSelector,
    UsernameWithAlternateSpelling, shown,
};
pub use worker::{
    LoggedInTestClient, PASSWORDS, STAFF, StaleReadProbeCounts, StaleReadProber, TestClient,
    TestClientEnvironment, TestClientOptions,
};
