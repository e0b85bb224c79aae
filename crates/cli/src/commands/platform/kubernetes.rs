//! `quorid platform kubernetes`: the operator of the Helm chart.
//!
//! Each round compares the Secrets, the StatefulSet and the cluster, and makes the next missing
//! change. The operator keeps no state, and the servers do not depend on it.

pub(super) mod api;
pub(super) mod apply;
mod members;
mod secrets;

use std::time::Duration;

use clap::Args;
use quorid_api::{Client, Revocation, proto::ListRevocationsRequest};
use quorid_lab::interrupted;
use quorid_net::{certs::CertPaths, named_server::NamedServer};
use tokio::time::Instant;

use self::{api::Api, secrets::Secrets};
use super::{
    Poll,
    credentials::Files,
    probe::Probe,
    setup::{self, SiteOptions},
};
use crate::{
    commands::init::ADMIN,
    shared::{
        errors::CommandResult,
        installation::admin::{AdminCredentialsFolder, ClientDirOption},
        terminal::CliOutputWriter,
    },
};

pub(super) const EXAMPLES: &str = "\
Examples:
  quorid platform kubernetes quorid --domain quorid.identity.svc --url https://id.example.org \\
      --admin-secret quorid-operator --server-secret quorid-certificates --backup-key-secret quorid-backup-key

Runs until it is stopped, in a pod deployed by the Helm chart. It creates missing Secrets, sets up single sign-on,
adds and removes servers to match the StatefulSet's replica count, and replaces servers that have lost their volume.
See docs/operations/kubernetes.md.";

/// Number of servers that form the cluster, and that the operator never removes.
const SERVERS_MIN: usize = 3;
/// Scaling down stops all excess pods at once. With more than five servers, the remaining three
/// would not be a majority.
const SERVERS_MAX: usize = 5;
/// Interval at which the setup is checked, such as for a backup key that an admin has replaced.
const SETUP_INTERVAL: Duration = Duration::from_secs(20);

#[derive(Args, Debug)]
pub(crate) struct OperatorArgs {
    /// Name of the StatefulSet
    name: String,
    /// DNS domain of the StatefulSet's pods, such as quorid.identity.svc
    #[arg(long)]
    domain: String,
    /// Additional host name for the certificates of all servers; may be given several times
    #[arg(long = "host", value_name = "HOST")]
    hosts: Vec<String>,
    /// Secret with the admin's certificate and the CA
    #[arg(long, value_name = "NAME")]
    admin_secret: String,
    /// Secret with the certificates of the servers
    #[arg(long, value_name = "NAME")]
    server_secret: String,
    /// Secret with the backup key
    #[arg(long, value_name = "NAME")]
    backup_key_secret: String,
    /// Treat this Secret (one of the three above) as externally managed, and never write to it; may
    /// be given several times
    #[arg(long = "external-secret", value_name = "NAME")]
    external_secrets: Vec<String>,
    #[command(flatten)]
    site: SiteOptions,
    #[command(flatten)]
    admin: ClientDirOption,
}

impl OperatorArgs {
    /// All servers that the StatefulSet can have, by ordinal.
    fn servers(&self) -> Vec<NamedServer> {
        let names = (0..SERVERS_MAX).map(|ordinal| format!("{}-{ordinal}", self.name));
        names
            .map(|name| NamedServer {
                client_address: format!("{}:7400", self.host_of(&name)),
                peer_address: format!("{}:7401", self.host_of(&name)),
                name,
            })
            .collect()
    }

    fn host_of(&self, pod: &str) -> String {
        format!("{pod}.{}", self.domain)
    }
}

pub(super) async fn run(args: &OperatorArgs, out: CliOutputWriter) -> CommandResult {
    let may_replace = true;
    let mut operator = Operator {
        args,
        api: Api::in_pod()?,
        admin: args.admin.begin_or_replace(may_replace)?,
        session: None,
        revoked: Vec::new(),
        out,
    };
    let mut poll = Poll::new(out);
    let rounds = async {
        loop {
            let status = operator.reconcile().await;
            poll.pause(status.unwrap_or_else(|failure| failure.to_text().replace("\n ", ";")))
                .await;
        }
    };
    tokio::select! {
        () = rounds => {}
        () = interrupted() => {}
    }
    Ok(())
}

struct Operator<'a> {
    args: &'a OperatorArgs,
    api: Api,
    admin: AdminCredentialsFolder,
    session: Option<Session>,
    /// The cluster's certificate revocations as of the last round.
    revoked: Vec<Revocation>,
    out: CliOutputWriter,
}

/// Access to the cluster with one version of the admin's Secret.
struct Session {
    files: Files,
    client: Client,
    probe: Probe,
    last_setup: Option<SetupCheck>,
}

/// Result of [`setup::run`], which is reused for [`SETUP_INTERVAL`].
struct SetupCheck {
    checked_at: Instant,
    /// What an admin still has to do.
    notes: Vec<String>,
}

impl Operator<'_> {
    /// Runs one round, and returns a status line.
    async fn reconcile(&mut self) -> CommandResult<String> {
        let Self { args, out, .. } = *self;
        let secrets = Secrets {
            args,
            api: &self.api,
            dir: &self.admin.dir,
            out,
        };
        let files = secrets.ensure(&self.revoked).await?;
        let servers = args.servers();
        // Create a new client whenever the admin's Secret has changed.
        let session = match &mut self.session {
            Some(session) if session.files == files => session,
            outdated => {
                let initial = servers[..SERVERS_MIN].iter();
                let addresses: Vec<_> = initial
                    .map(|server| server.client_address.clone())
                    .collect();
                self.admin.write_config(ADMIN, &addresses)?;
                outdated.insert(Session {
                    files,
                    probe: Probe::new(&CertPaths::authority(&self.admin.dir).certificate)?,
                    client: self.admin.client(ADMIN, &addresses)?,
                    last_setup: None,
                })
            }
        };

        let view = match session.client.cluster().await {
            Ok(view) => view,
            Err(error) => {
                // Drop the client: it is bound to the first cluster it saw, and a restore creates a
                // new one.
                self.session = None;
                return Ok(format!("waiting for the servers: {error}"));
            }
        };
        let members = members::Members {
            api: &self.api,
            client: &session.client,
            probe: &session.probe,
        };
        // Reconcile the members, then check the setup. An error in `status` is returned only at the
        // end, so that neither step blocks the other.
        let status = members.reconcile(&args.name, &servers, &view).await;
        if let Ok(revoked) = session.client.call(ListRevocationsRequest {}).await {
            self.revoked = revoked.revocations;
        }
        let check = match &mut session.last_setup {
            Some(check) if check.checked_at.elapsed() < SETUP_INTERVAL => check,
            outdated => {
                let client = &session.client;
                let notes = setup::run(client, &args.site, &self.admin.dir, &secrets, out).await?;
                outdated.insert(SetupCheck {
                    checked_at: Instant::now(),
                    notes,
                })
            }
        };
        Ok([&[status?], check.notes.as_slice()].concat().join("; "))
    }
}
