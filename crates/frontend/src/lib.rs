//! Shared code of the interfaces (gRPC, LDAP, SCIM and the web): state, callers, the request
//! envelope and metrics.
//!
//! Each interface parses requests into the types of `quorid_directory`, calls the service, and
//! encodes the response. The interfaces do not decide the rules for accounts and permissions.
//!
//! This crate is internal: its public items may change in any version.

pub mod backups;
mod callers;
pub mod certificates;
pub mod doctor;
pub mod envelope;
pub mod http_status;
pub mod links;
pub mod methods;
pub mod metrics;
pub mod notifications;
pub mod route_table;
pub mod servers;
pub mod transfers;

use std::sync::Arc;

use quorid_api::proto::SharedFallback;
use quorid_net::{
    ports::{LargeResponseLimit, ReverseProxyPortSettings, ShutdownPhase},
    tls::CertificateExpiryMonitor,
};
use quorid_outbound::email::{EmailClient, EmailSettings, Mailer};
use quorid_runtime::{
    access::AccessMode,
    seams::{Clock, Executor},
    source::IpNetwork,
    traces::RequestTracer,
};
use quorid_service::{DirectoryService, SsoUpdateError, Timing};
use tokio::{
    sync::{Semaphore, watch},
    time::Instant,
};

pub use self::{
    callers::{caller, caller_of, caller_without_certificate, login},
    servers::StatusCache,
};
use crate::{backups::BackupPlaces, metrics::Metrics, transfers::TransferSlots};

/// State and services that all client interfaces share.
pub struct Frontend {
    /// Name of the server that runs this front end.
    pub name: String,
    /// Settings that a new server receives, so that it can be configured like this one.
    pub shared: ClusterWideSettings,
    /// Host and port of the web console, for links in emails and API responses.
    pub console_address: String,
    /// Whether links use the host and port of the OIDC issuer instead of `console_address`. True if
    /// `console_address` is not configured, and was derived from the setting `fallback.url`.
    pub console_follows_issuer: bool,
    /// Whether `console_address` is only the default, this server's address for clients.
    pub has_default_console_address: bool,
    /// Service layer, which authenticates clients, reads the directory and proposes commands.
    pub service: Arc<DirectoryService>,
    /// Provides the email client for the settings in effect; see [`Self::email`].
    pub mailer: Arc<Mailer>,
    /// The time of day.
    pub clock: Arc<dyn Clock>,
    /// HTTP client for outgoing requests, such as test messages to apps and backups to an S3
    /// bucket.
    pub http_client: quorid_runtime::http_client::Client,
    /// Metrics of this server.
    pub metrics: Arc<Metrics>,
    /// The networks that may read the metrics without an admin's certificate. `None` for all.
    pub metrics_from: Option<Vec<IpNetwork>>,
    /// Exporter of request traces. `None` if tracing is disabled.
    pub traces: Option<RequestTracer>,
    /// Expiry times of this server's certificates.
    pub expiry: CertificateExpiryMonitor,
    /// Phase of the server: whether it is serving or shutting down.
    pub phase: watch::Receiver<ShutdownPhase>,
    /// Limits the number of large responses that are held in memory until clients have read them.
    pub large_responses: LargeResponseLimit,
    /// Has a permit for each import that may run now, of [`Self::IMPORTS_MAX`].
    pub imports: Arc<Semaphore>,
    /// The [`Self::UPLOADS_MAX`] slots for calls with a file.
    pub uploads: TransferSlots,
    /// The [`Self::EXPORTS_MAX`] slots for exports.
    pub exports: TransferSlots,
    /// Time at which the server started.
    pub started: Instant,
    /// State of this server's scheduled backups.
    pub backups: BackupPlaces,
    /// State of this server's public ports and floating IP.
    pub entrance: certificates::Entrance,
    /// Status of all servers in the cluster, cached for a second.
    pub servers: StatusCache,
    /// Thread pool for work that would block the thread of a connection.
    pub threads: Arc<dyn Executor>,
}

impl Frontend {
    /// Maximum number of imports that run at the same time. Each has its file in memory.
    pub const IMPORTS_MAX: usize = 4;
    /// Maximum number of calls that receive or process an uploaded file at the same time.
    pub const UPLOADS_MAX: usize = 8;
    /// Maximum number of exports that run at the same time. Each builds its file in memory.
    pub const EXPORTS_MAX: usize = 4;

    /// The client for the email settings in effect. `None` if this server sends no email.
    #[must_use]
    pub fn email(&self) -> Option<Arc<EmailClient>> {
        self.mailer.client(&self.service)
    }

    /// The current phase of the shutdown.
    #[must_use]
    pub fn phase(&self) -> ShutdownPhase {
        *self.phase.borrow()
    }
}

/// Creates the error for an invalid value of `setting`.
pub fn invalid(setting: &'static str, why: impl ToString) -> SsoUpdateError {
    SsoUpdateError::Invalid {
        setting,
        why: why.to_string(),
    }
}

/// Settings that should be equal on all servers of a cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ClusterWideSettings {
    /// Access mode of the directory: whether clients without a login may read and change it.
    pub access: AccessMode,
    /// True if accounts without a role may change their own usernames in a closed directory.
    pub self_rename: bool,
    /// Heartbeat interval and election time-outs of Raft.
    pub timing: Timing,
    /// Base DN of the LDAP entries; empty if LDAP is disabled.
    pub ldap_base: String,
    /// Port numbers of the LDAP interface.
    pub ldap_ports: Vec<u32>,
    /// Minimum length of a new password, in characters.
    pub password_length_min: Option<usize>,
    /// Address at which this server listens for clients. A new server derives its own from it.
    pub client_listen: String,
    /// Address at which this server listens for other servers.
    pub peer_listen: String,
    /// Addresses at which this server listens for LDAP.
    pub ldap_listen: Vec<String>,
    /// Port for reverse proxies; none if it is disabled.
    pub http: Option<ReverseProxyPortSettings>,
    /// Whether the server has a setting that only makes sense behind a load balancer.
    pub has_load_balancer: bool,
    /// Public URL at which browsers and apps reach all servers, in the form of an OIDC issuer URL;
    /// none if it is not set.
    pub url: Option<String>,
    /// Tag of the default language of pages and emails.
    pub language: &'static str,
    /// Email settings of the configuration file; none if it has none.
    pub mail: Option<EmailSettings>,
    /// The `fallback` table of the configuration file: values that `quorid init` chose, which apply
    /// only where no other setting overrides them.
    pub fallback: SharedFallback,
}
