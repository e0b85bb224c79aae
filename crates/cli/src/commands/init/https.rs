//! Options of `quorid init` for built-in HTTPS and the floating IP.

use std::{
    env,
    net::{Ipv4Addr, TcpListener},
    path::{Path, PathBuf},
    time::Duration,
};

use clap::Args;
use quorid_admin::site::acme::inherited;
use quorid_api::proto::{AcmeSettings, ChangeCertificatesRequest};
use quorid_frontend::certificates::check_acme;
use quorid_oidc::OidcIssuerUrl;
use tokio::time::{Instant, sleep};

use crate::{
    commands::acme::ask_for_consent,
    shared::{
        errors::{CommandFailure, CommandResult, IntoCommandFailure as _},
        files::read_file,
        installation::{DOMAIN_HEADING, keepalived::FloatingIp},
        password,
        terminal::CliOutputWriter,
    },
};

/// Time for keepalived to check the server and take the address.
const FLOATING_IP_TIMEOUT: Duration = Duration::from_secs(20);

#[derive(Args, Debug)]
#[command(next_help_heading = DOMAIN_HEADING)]
pub(super) struct HttpsOptions {
    /// Get a certificate for --url from Let's Encrypt, serve HTTPS on port 443, and redirect port
    /// 80 to HTTPS
    #[arg(long, conflicts_with = "no_start")]
    pub(super) acme: bool,
    /// Accept the terms of service of the ACME CA
    #[arg(long, requires = "acme")]
    agree_tos: bool,
    /// Contact email address to give to the ACME CA
    #[arg(long, value_name = "ADDRESS", requires = "acme")]
    acme_email: Option<String>,
    /// Directory URL of another ACME CA
    #[arg(long, value_name = "URL", requires = "acme")]
    acme_directory: Option<String>,
    /// Private root CA that signed the ACME directory's HTTPS certificate (PEM)
    #[arg(long, value_name = "FILE", requires = "acme")]
    acme_root: Option<PathBuf>,
    /// Key ID for external account binding
    #[arg(long, value_name = "ID", requires_all = ["acme", "acme_eab_key_file"])]
    acme_eab_id: Option<String>,
    /// File with the MAC key for external account binding
    #[arg(long, value_name = "FILE", requires = "acme_eab_id")]
    acme_eab_key_file: Option<PathBuf>,
    /// Certificate profile, such as shortlived
    #[arg(long, value_name = "NAME", requires = "acme")]
    acme_profile: Option<String>,
    /// Floating IP: an unused IPv4 address in this host's subnet. keepalived assigns it to a host
    /// whose server is ready
    #[arg(long, value_name = "ADDRESS", conflicts_with = "no_start")]
    floating_ip: Option<Ipv4Addr>,
}

impl HttpsOptions {
    /// Returns the request that turns ACME on. Checks all that it can before anything is installed.
    pub(super) fn request(
        &self,
        url: Option<&OidcIssuerUrl>,
        stored: Option<AcmeSettings>,
    ) -> CommandResult<ChangeCertificatesRequest> {
        if !self.acme {
            return Ok(ChangeCertificatesRequest::default());
        }
        let url = url
            .ok_or_else(|| CommandFailure::usage("--acme needs a public URL").hint("--url URL"))?;
        let request = self.acme_request(stored.unwrap_or_default())?;
        let settings = request.acme.clone().unwrap_or_default();
        check_acme(url.host(), &settings, &request.eab_key)
            .map_err(|error| CommandFailure::usage(error.to_string()))?;
        // Check that the HTTPS port can be bound, unless the environment sets another listen
        // address. Port 80 is not checked, because it only serves the redirect.
        if env::var_os("QUORID_ACME_HTTPS_LISTEN").is_none()
            && let Err(error) = TcpListener::bind((Ipv4Addr::UNSPECIFIED, url.port()))
        {
            let why = format!("cannot listen on port {}: {error}", url.port());
            return Err(CommandFailure::usage(why).hint(
                "run this as root, and stop the process that is using the port; or use --behind-proxy",
            ));
        }
        Ok(request)
    }

    /// Merges the options with the settings of a backup, because no server runs yet.
    fn acme_request(&self, stored: AcmeSettings) -> CommandResult<ChangeCertificatesRequest> {
        let directory = self.acme_directory.as_ref().unwrap_or(&stored.directory);
        let mut settings = inherited(stored.clone(), directory);
        settings.email = self.acme_email.clone().unwrap_or(settings.email);
        settings.eab_id = self.acme_eab_id.clone().unwrap_or(settings.eab_id);
        settings.profile = self.acme_profile.clone().unwrap_or(settings.profile);
        if let Some(path) = &self.acme_root {
            settings.root = read_file(path).or_cannot_read(path.display())?;
            if settings.root.trim().is_empty() {
                return Err(CommandFailure::input(
                    "the ACME root certificate file is empty",
                ));
            }
        }
        let eab_key = password::from_optional_file(self.acme_eab_key_file.as_deref())?;
        let is_new_ca = settings.directory != stored.directory;
        if is_new_ca && !self.agree_tos {
            ask_for_consent(&settings.directory)?;
        }
        Ok(ChangeCertificatesRequest {
            acme: Some(settings),
            eab_key: eab_key.map_or_else(String::new, |key| key.reveal().to_owned()),
            agree_tos: is_new_ca,
            ..ChangeCertificatesRequest::default()
        })
    }

    /// Returns the floating IP, if one is given. Fails if this host cannot use it.
    pub(super) fn floating_ip(&self) -> CommandResult<Option<FloatingIp>> {
        let Some(address) = self.floating_ip else {
            return Ok(None);
        };
        if is_local(address) {
            let why = format!("this host already has the address {address}");
            return Err(CommandFailure::usage(why).hint("an unused IP address in the same subnet"));
        }
        let floating = FloatingIp::new(address, None)?;
        floating.check_installable()?;
        Ok(Some(floating))
    }
}

/// Starts keepalived, and waits until this host has the floating IP, which the ACME CA connects to.
pub(super) async fn take_floating_ip(floating: &FloatingIp, config: &Path, out: CliOutputWriter) {
    let address = floating.address;
    if let Err(failure) = floating.install(config) {
        return out.warn(&format!(
            "{}; fix the problem, then run: quorid keepalived {address} --install",
            failure.message
        ));
    }
    let deadline = Instant::now() + FLOATING_IP_TIMEOUT;
    while !is_local(address) {
        if Instant::now() >= deadline {
            return out.warn(&format!(
                "keepalived has not assigned {address} to this host; see the \
                keepalived log, and check that no other host has the address"
            ));
        }
        sleep(Duration::from_millis(100)).await;
    }
}

/// Whether this host has the address. Checks the route's source address, because with
/// `ip_nonlocal_bind` any address can be bound.
fn is_local(address: Ipv4Addr) -> bool {
    // Connecting a UDP socket only selects a route and sends nothing, so the port does not matter.
    let socket = std::net::UdpSocket::bind((Ipv4Addr::UNSPECIFIED, 0));
    let source = socket.and_then(|socket| {
        socket
            .connect((address, 9))
            .and_then(|()| socket.local_addr())
    });
    source.is_ok_and(|source| source.ip() == address)
}
