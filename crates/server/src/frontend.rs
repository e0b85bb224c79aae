//! Client interfaces of the server: gRPC, LDAP, SCIM, the web console and plain HTTP.
//!
//! Each client interface parses requests into the types of `quorid_directory`, calls the service, and encodes the
//! response. The interfaces do not decide the rules for accounts and rights.

pub mod console;
mod cookies;
mod envelope;
mod factor_reset;
pub mod files;
pub mod grpc;
pub mod http;
pub mod ldap;
mod route_table;
pub mod scim;
mod servers;
mod sso;

use std::sync::Arc;

use quorid_directory::{ClientAddress, CommonName};
use tokio::{sync::watch, time::Instant};

pub use self::servers::ClusterStatusReportCache;
use crate::{
    access::AccessDenied,
    config::{ClusterWideSettings, SsoSettings},
    mail::MailClient,
    metrics::Metrics,
    ports::{
        ConcurrentLargeResponseLimit, LogMessageRateLimiter, RemotePartyInfoAndLimits,
        ShutdownPhase,
    },
    seams::ServerWorkExecutor,
    service::{
        DirectoryService, Fault, ForwardOrRefusePolicy, RequestingClient, ServiceError,
        SsoAvailability,
    },
    tls::{CertificateExpiryMonitor, TlsCertificateHolderRole},
    traces::RequestTracer,
};

/// State and services that all client interfaces share.
pub struct SharedFrontendServices {
    /// Name of the server that runs this front end.
    pub name: String,
    /// Settings that a new server receives, so that it can be configured like this one.
    pub shared: ClusterWideSettings,
    /// Whether the web console is enabled.
    pub console: bool,
    /// Host and port of the web console, for links in mails and API responses.
    pub console_address: String,
    /// Whether `console_address` is only the default, this server's address for clients.
    pub has_default_console_address: bool,
    /// Settings of the endpoints for single sign-on.
    pub sso: SsoSettings,
    /// Service layer, which authenticates clients, reads the directory and proposes commands.
    pub service: Arc<DirectoryService>,
    /// Sender of mails. `None` if no mail server is configured.
    pub mail: Option<Arc<MailClient>>,
    /// Metrics of this server.
    pub metrics: Arc<Metrics>,
    /// Exporter of request traces. `None` if tracing is disabled.
    pub traces: Option<RequestTracer>,
    /// Expiry times of this server's certificates.
    pub expiry: CertificateExpiryMonitor,
    /// Phase of the server: whether it is serving or shutting down.
    pub phase: watch::Receiver<ShutdownPhase>,
    /// Limits the number of large responses that are held in memory until clients have read them.
    pub long_answers: ConcurrentLargeResponseLimit,
    /// Limit for log messages about apps with a wrong client secret.
    pub refused_apps: LogMessageRateLimiter,
    /// Time at which the server started.
    pub started: Instant,
    /// Folder for this server's scheduled backups. Empty if no backups are scheduled.
    pub backup_directory: String,
    /// Status of all servers in the cluster, cached for a second.
    pub servers: ClusterStatusReportCache,
    /// Import files that were uploaded to this server's web console.
    pub imports: console::WebConsoleImportsByAccount,
    /// Counts of open web console pages that receive live updates.
    pub live_pages: console::OpenLivePageCountsByAccount,
    /// Thread pool for work that would block the thread of a connection.
    pub threads: Arc<dyn ServerWorkExecutor>,
}

impl SharedFrontendServices {
    /// Creates the routes of the client port: gRPC, SCIM, the web console and plain HTTP. The URL path of a request
    /// decides which interface answers.
    pub fn router(self: &Arc<Self>) -> axum::Router {
        let router = http::add_routes(grpc::router(self), self)
            .merge(scim::router(self))
            .merge(sso::router(self));
        match self.console {
            true => router.merge(console::router(self)),
            false => router.merge(console::files_router(self)),
        }
    }

    /// URL of the web console page that sets a new password with a one-time code. With `with_names`, the URL is for the
    /// owner of a new account, who also enters their name there.
    fn password_link(&self, code: &str, with_names: bool) -> String {
        let path = match with_names {
            true => console::WELCOME,
            false => console::NEW_PASSWORD,
        };
        // The link omits the default HTTPS port, as browsers do.
        let address = format!("{}/", self.console_address).replacen(":443/", "/", 1);
        format!("https://{address}console/{path}/{code}")
    }

    /// URL for a new password that a person gets by mail. By default it is at the issuer, because the
    /// cookies that lead back to an app and confirm a factor belong to that host.
    fn mailed_link(&self, code: &str) -> String {
        match self.service.sso() {
            Ok(SsoAvailability::Ready(sso)) if self.has_default_console_address => sso
                .issuer
                .url(&format!("/console/{}/{code}", console::NEW_PASSWORD)),
            Ok(_) | Err(_) => self.password_link(code, false),
        }
    }

    fn phase(&self) -> ShutdownPhase {
        *self.phase.borrow()
    }
}

/// HTTP methods and paths of all endpoints except gRPC, such as `GET /console/accounts/{id}`.
pub fn routes() -> impl Iterator<Item = (&'static str, String)> {
    let http = http::routes().into_iter();
    let http = http.map(|(path, _)| ("GET", path.to_owned()));
    let pages = console::routes().into_iter().chain(sso::routes());
    http.chain(scim::routes()).chain(pages)
}

/// Identifies the client of a request from a browser or an app. Operators' certificates are ignored, because anybody at
/// an unattended browser could use them.
fn caller_without_certificate(
    remote: &RemotePartyInfoAndLimits,
) -> Result<RequestingClient, ServiceError> {
    Ok(RequestingClient {
        operator: None,
        certificate: None,
        in_browser: true,
        ..caller(remote)?
    })
}

/// Identifies the client of a request by its connection: address and certificate, without a login.
fn caller(remote: &RemotePartyInfoAndLimits) -> Result<RequestingClient, ServiceError> {
    if remote.is_revoked() {
        return Err(AccessDenied::CertificateRevoked.into());
    }
    let address = ClientAddress::parse(&remote.address.to_string())
        .map_err(|error| Fault::new("reading a connection's address", error))?;
    let operator = match &remote.holder {
        TlsCertificateHolderRole::Operator(name) => Some(CommonName::of_certificate(name)),
        TlsCertificateHolderRole::Server(_) | TlsCertificateHolderRole::Other => None,
    };
    Ok(RequestingClient {
        address,
        certificate: remote.certificate.clone().filter(|_| operator.is_some()),
        operator,
        login: None,
        principal: None,
        if_not_leader: ForwardOrRefusePolicy::Forward,
        state_is_current: false,
        dry_run: false,
        checks_second_factor: false,
        in_browser: false,
    })
}
