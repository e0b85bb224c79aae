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
    pub(super) replicated: Arc<ReplicatedCertificates>,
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
    error: String,
}

/// An open public port. Dropping it closes the port.
struct OpenPort {
    /// The requested port number. A listen setting may override it.
    number: u16,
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
                _ => {}
            }
            drop(frontend);
            tokio::select! {
                Ok(()) = phase.changed() => {}
                () = sleep(TICK) => {}
            }
        }
    }

    /// Puts the ACME certificate and this server's renewals into use, and saves the certificate
    /// files. Whatever fails is tried again at the next tick.
    async fn install(&self, frontend: &Frontend, stored: &Certificates, installed: &mut Installed) {
        let certificate = stored
            .acme
            .as_ref()
            .and_then(|acme| acme.certificate.as_ref());
        if certificate != installed.certificate.as_ref() {
            // The cluster secret may arrive after the certificate.
            let parsed = certificate.and_then(|certificate| {
                let keys = frontend.service.certificates().acme_keys().ok()?;
                let key = keys.open(&certificate.key)?;
                AcmeCertificate::parse(&certificate.host, &certificate.chain, &key).ok()
            });
            // Install the parsed certificate, or remove the old one if the state has none.
            if parsed.is_some() || certificate.is_none() {
                self.replicated.set_acme(parsed);
                installed.certificate = certificate.cloned();
            }
        }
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
            let opened = self.open("https", &self.settings.https_listen, number, protocol);
            installed.https = opened.await.map_err(&mut record_error).ok();
        }
        if is_acme_enabled && installed.http.is_none() {
            let protocol = PortProtocolConfig {
                without_tls: PlaintextConnectionPolicy::Served,
                ..PortProtocolConfig::http(routes::redirect_router(frontend))
            };
            let opened = self.open("redirect", &self.settings.http_listen, 80, protocol);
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

    async fn open(
        &self,
        name: &'static str,
        listen_address: &Option<String>,
        number: u16,
        protocol: PortProtocolConfig,
    ) -> anyhow::Result<OpenPort> {
        let setting = if name == "https" {
            "acme.https_listen"
        } else {
            "acme.http_listen"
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
        drop(opener.serve(name, listener, self.tls.clone(), protocol));
        Ok(OpenPort { number, phase })
    }
}

impl Installed {
    /// Logs an error, unless it is the same as the last one.
    fn report(&mut self, error: String) {
        if error != self.error {
            warn!(event = "certificates_failed", "{error}");
            self.error = error;
        }
    }
}
