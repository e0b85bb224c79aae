//! Reloads the TLS certificates of a running server when their files change, and warns before they
//! expire.

use std::{sync::Arc, time::Duration};

use quorid_net::{
    named_server::NamedServer,
    tls::{CertificateExpiryMonitor, ServerTls, TlsSetupError},
};
use quorid_runtime::seams::Executor;
use quorid_storage::Fault;
use tokio::{
    signal::unix::Signal,
    time::{Instant, sleep},
};
use tracing::{info, warn};

/// Interval at which the server reads its certificate files. The signal SIGHUP triggers it
/// immediately.
const RELOAD_INTERVAL: Duration = Duration::from_secs(5);
/// Interval between two warnings about the same expiring certificate.
const WARNING_INTERVAL: Duration = Duration::from_secs(24 * 3_600);

/// Task that reloads the certificates of this server, and warns before they expire.
#[derive(Clone)]
pub(super) struct CertificateReloader {
    pub(super) tls: Arc<ServerTls>,
    pub(super) own: NamedServer,
    pub(super) expiry: CertificateExpiryMonitor,
    pub(super) threads: Arc<dyn Executor>,
}

impl CertificateReloader {
    /// Reloads changed certificate files until the server stops.
    pub(super) async fn follow(self, mut hangup: Signal) {
        let mut last_error = None;
        let mut warned_at = None;
        loop {
            if warned_at.is_none_or(|at: Instant| at.elapsed() >= WARNING_INTERVAL)
                && self.warn_of_expiry()
            {
                warned_at = Some(Instant::now());
            }
            let is_sighup = tokio::select! {
                Some(()) = hangup.recv() => true,
                () = sleep(RELOAD_INTERVAL) => false,
            };
            let Ok(reloaded) = self.reload().await else {
                return;
            };
            if matches!(reloaded, Ok(true)) {
                warned_at = None;
            }
            last_error = self.log_reload(reloaded, is_sighup, last_error);
        }
    }

    /// Waits until this server's certificate is revoked and the certificate files contain no new
    /// one.
    pub(super) async fn until_revoked(&self) {
        loop {
            self.tls.until_revoked().await;
            if matches!(self.reload().await, Ok(Ok(true))) {
                self.log_renewed();
            }
            if self.tls.is_revoked() {
                return;
            }
        }
    }

    /// Reads the server's certificate files. Returns true if they had new certificates, which are
    /// in use now. The outer error comes from the thread pool, the inner one from the files.
    async fn reload(&self) -> Result<Result<bool, TlsSetupError>, Fault> {
        let tls = Arc::clone(&self.tls);
        let own = self.own.clone();
        self.threads.run_in_pool(move || tls.renew(&own)).await
    }

    /// Logs the result of reading the certificate files. If the new certificates were rejected,
    /// returns the reason.
    ///
    /// The same reason is logged only once, unless the admin sent SIGHUP: while an admin
    /// replaces the files, the new certificate and the old key do not match for a moment.
    fn log_reload(
        &self,
        reloaded: Result<bool, TlsSetupError>,
        is_sighup: bool,
        last_error: Option<String>,
    ) -> Option<String> {
        match reloaded {
            Ok(true) => self.log_renewed(),
            Ok(false) if is_sighup => info!(
                event = "certificates_unchanged",
                "SIGHUP: the certificate files are unchanged"
            ),
            Ok(false) => {}
            Err(error) => {
                let reason = error.to_string();
                if is_sighup || last_error.as_ref() != Some(&reason) {
                    warn!(
                        event = "certificates_refused",
                        "the new certificates cannot be used, so the old ones stay in use: {reason}"
                    );
                }
                return Some(reason);
            }
        }
        None
    }

    /// Logs a warning if a certificate of this server expires soon. Returns true if it has logged
    /// one.
    fn warn_of_expiry(&self) -> bool {
        let warnings = self.expiry.warnings(&self.own);
        for warning in &warnings {
            warn!(event = "certificate_expires", "{warning}");
        }
        !warnings.is_empty()
    }

    fn log_renewed(&self) {
        let expires = self.expiry.now().first_as_text();
        let authorities = self.tls.authorities();
        info!(
            event = "certificates_renewed",
            %expires,
            authorities,
            "new certificates are in use: the server certificate is valid until {expires}, and \
             {authorities} {} trusted",
            if authorities == 1 { "authority is" } else { "authorities are" }
        );
        for warning in self.tls.warnings(&self.own) {
            warn!(event = "configuration", "{warning}");
        }
    }
}
