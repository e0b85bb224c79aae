//! Follows the replicated certificates on every server: installs them, and opens the ports for
//! ACME.
//!
//! The *public ports* are HTTPS for browsers, and port 80 for HTTP-01 challenges and redirects.
//! They are open only while ACME is on. *Renewals* are the future certificates of a server, which
//! an admin has signed in advance.

use std::{
    path::PathBuf,
    sync::{Arc, Weak},
    time::Duration,
};

use axum::Router;
use quorid_directory::{Certificates, PublicCertificate, Revision};
use quorid_frontend::{Frontend, certificates::PublicPorts};
use quorid_net::{
    ports::{PlaintextConnectionPolicy, PortProtocolConfig, ShutdownPhase},
    tls::{ReplicatedCertificates, acme::AcmeCertificate},
};
use rustls::ServerConfig;
use tokio::{sync::watch, time::sleep};
use tracing::{info, warn};

use super::client_ports::{ClientPortOpener, bind};
use crate::{certificate_files, config::AcmeConfigSection, routes};

/// Interval at which the state is compared with what is installed.
const TICK: Duration = Duration::from_millis(500);

/// Task that keeps a server's certificates and public ports in step with the state.
pub(super) struct PublicPortTask {
    pub(super) frontend: Weak<Frontend>,
    pub(super) opener: ClientPortOpener,
    pub(super) tls: watch::Receiver<Arc<ServerConfig>>,
    /// The certificates from the state that this server's TLS connections use.
    pub(super) replicated: Arc<ReplicatedCertificates>,
    /// Routes of the HTTPS port.
    pub(super) router: Router,
    pub(super) settings: AcmeConfigSection,
    pub(super) client_port: u16,
    pub(super) data_dir: PathBuf,
}

/// What the task has installed.
#[derive(Default)]
struct Installed {
    /// Version of the certificates whose files are written.
    version: Revision,
    certificate: Option<PublicCertificate>,
    https: Option<OpenPort>,
    http: Option<OpenPort>,
    last_logged_error: String,
}

#[derive(Clone, Copy)]
enum PortKind {
    Https,
    /// Plain HTTP, for challenges and redirects.
    Redirect,
}

/// An open public port. Dropping it closes the port.
struct OpenPort {
    /// The requested port number. A listen setting may override it.
    number: u16,
    /// Each port has a channel of its own, so that it can close while the server keeps running.
    /// The task forwards the server's phase to it.
    phase: watch::Sender<ShutdownPhase>,
}

impl PublicPortTask {
    /// Runs until the server closes its connections.
    pub(super) async fn run(self) {
        let mut phase = self.opener.phase.clone();
        let mut installed = Installed::default();
        while let Some(frontend) = self.frontend.upgrade() {
            let current = *phase.borrow_and_update();
            for port in [&installed.https, &installed.http].into_iter().flatten() {
                port.phase.send_replace(current);
            }
            match (current, frontend.service.certificates().stored()) {
                (ShutdownPhase::Closing, _) => return,
                (ShutdownPhase::Serving, Ok(stored)) => {
                    self.install(&frontend, &stored, &mut installed).await;
                    self.open_ports(&frontend, stored.acme.is_some(), &mut installed)
                        .await;
                }
                // A shutdown has begun, or the state cannot be read: leave everything as it is.
                _ => {}
            }
            drop(frontend);
            tokio::select! {
                Ok(()) = phase.changed() => {}
                () = sleep(TICK) => {}
            }
        }
    }

    /// Puts the stored ACME certificate into use, or removes the old one if the state has none.
    fn install_acme(&self, frontend: &Frontend, stored: &Certificates, installed: &mut Installed) {
        let certificate = stored
            .acme
            .as_ref()
            .and_then(|acme| acme.certificate.as_ref());
        if certificate == installed.certificate.as_ref() {
            return;
        }
        let parsed = certificate.and_then(|certificate| {
            let keys = frontend.service.certificates().acme_keys().ok()?;
            let key = keys.open(&certificate.key)?;
            AcmeCertificate::parse(&certificate.host, &certificate.chain, &key).ok()
        });
        // The cluster secret that decrypts the key may arrive after the certificate. Keep the old
        // certificate, and try again at the next tick.
        if certificate.is_some() && parsed.is_none() {
            return;
        }
        self.replicated.set_acme(parsed);
        installed.certificate = certificate.cloned();
    }

    /// Puts the ACME certificate and this server's renewals into use, and saves the certificate
    /// files. Whatever fails is tried again at the next tick.
    async fn install(&self, frontend: &Frontend, stored: &Certificates, installed: &mut Installed) {
        self.install_acme(frontend, stored, installed);
        if stored.version == installed.version {
            return;
        }
        // If the state has no renewals for this server, keep the present ones: a server that is
        // catching up may already use a renewal that its state does not have yet.
        if let Some(renewals) = stored.renewals_of(&frontend.name) {
            self.replicated.set_renewals(renewals.certificates.clone());
        }
        let data_dir = self.data_dir.clone();
        let name = frontend.name.clone();
        let certificates = stored.clone();
        let save = move || certificate_files::save(&data_dir, &name, &certificates);
        match frontend.threads.run_in_pool(save).await {
            Ok(Ok(())) => installed.version = stored.version,
            Ok(Err(error)) => installed.report(error.to_string()),
            // The pool has shut down, or the task has panicked.
            Err(_) => {}
        }
    }

    /// Opens and closes the public ports to match the settings. The HTTPS port is that of the
    /// issuer URL, and needs no listener of its own if it is the client port.
    async fn open_ports(
        &self,
        frontend: &Arc<Frontend>,
        is_acme_enabled: bool,
        installed: &mut Installed,
    ) {
        let mut https_port = None;
        if is_acme_enabled {
            // The issuer is unavailable until its new keys arrive.
            let Some(issuer) = frontend.issuer() else {
                return;
            };
            https_port = Some(issuer.url.port());
        }
        let uses_client_port =
            self.settings.https_listen.is_none() && https_port == Some(self.client_port);
        let https_port = if uses_client_port { None } else { https_port };
        // Close the ports that are no longer wanted, by dropping them.
        installed
            .https
            .take_if(|open| Some(open.number) != https_port);
        if !is_acme_enabled {
            installed.http = None;
        }

        let mut errors = Vec::new();
        let mut record_error = |error: anyhow::Error| errors.push(format!("{error:#}"));
        if let (Some(number), None) = (https_port, &installed.https) {
            let protocol = PortProtocolConfig::http(self.router.clone());
            let opened = self.open(PortKind::Https, number, protocol);
            installed.https = opened.await.map_err(&mut record_error).ok();
        }
        if is_acme_enabled && installed.http.is_none() {
            let protocol = PortProtocolConfig {
                without_tls: PlaintextConnectionPolicy::Served,
                ..PortProtocolConfig::http(routes::redirect_router(frontend))
            };
            let opened = self.open(PortKind::Redirect, 80, protocol);
            installed.http = opened.await.map_err(record_error).ok();
        }
        let error = errors.join("; ");
        if !error.is_empty() {
            installed.report(error.clone());
        }
        frontend.entrance.note_ports(PublicPorts {
            serves_https: uses_client_port || installed.https.is_some(),
            error,
            expires_ms: self.replicated.acme().map_or(0, |acme| acme.expires.0),
        });
    }

    /// Listens on the address in the port's setting, or else on port `number` of all interfaces.
    async fn open(
        &self,
        kind: PortKind,
        number: u16,
        protocol: PortProtocolConfig,
    ) -> anyhow::Result<OpenPort> {
        let (name, setting, listen_address) = match kind {
            PortKind::Https => ("https", "acme.https_listen", &self.settings.https_listen),
            PortKind::Redirect => ("redirect", "acme.http_listen", &self.settings.http_listen),
        };
        let network = &*self.opener.network;
        let address = listen_address
            .clone()
            .unwrap_or_else(|| format!("[::]:{number}"));
        let (listener, address) = bind(network, setting, &address).await?;
        info!(event = "listening", port = name, %address, "listening for browsers on {address}");
        let (phase, phase_receiver) = watch::channel(ShutdownPhase::Serving);
        let opener = ClientPortOpener {
            phase: phase_receiver,
            ..self.opener.clone()
        };
        // Detach the task. It ends through its phase channel.
        drop(opener.serve(name, listener, self.tls.clone(), protocol));
        Ok(OpenPort { number, phase })
    }
}

impl Installed {
    /// Logs an error, unless it is the same as the last one.
    fn report(&mut self, error: String) {
        if error != self.last_logged_error {
            warn!(event = "certificates_failed", "{error}");
            self.last_logged_error = error;
        }
    }
}
