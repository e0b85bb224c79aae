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

/// Outcome of reading the certificate files.
enum Reload {
    /// The files had new certificates, which are in use now.
    Renewed,
    Unchanged,
    /// The files cannot be used, so the old certificates stay in use.
    Rejected(TlsSetupError),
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
            if matches!(reloaded, Reload::Renewed) {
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
            if matches!(self.reload().await, Ok(Reload::Renewed)) {
                self.log_renewed();
            }
            if self.tls.is_revoked() {
                return;
            }
        }
    }

    /// Reads the server's certificate files. Fails only if the thread pool does.
    async fn reload(&self) -> Result<Reload, Fault> {
        let tls = Arc::clone(&self.tls);
        let own = self.own.clone();
        let reload = move || match tls.renew(&own) {
            Ok(true) => Reload::Renewed,
            Ok(false) => Reload::Unchanged,
            Err(error) => Reload::Rejected(error),
        };
        self.threads.run_in_pool(reload).await
    }

    /// Logs the result of reading the certificate files. If the new certificates were rejected,
    /// returns the reason.
    ///
    /// The same reason is logged only once, unless the admin sent SIGHUP: while an admin
    /// replaces the files, the new certificate and the old key do not match for a moment.
    fn log_reload(
        &self,
        reloaded: Reload,
        is_sighup: bool,
        last_error: Option<String>,
    ) -> Option<String> {
        match reloaded {
            Reload::Renewed => self.log_renewed(),
            Reload::Unchanged if is_sighup => info!(
                event = "certificates_unchanged",
                "SIGHUP: the certificate files are unchanged"
            ),
            Reload::Unchanged => {}
            Reload::Rejected(error) => {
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
