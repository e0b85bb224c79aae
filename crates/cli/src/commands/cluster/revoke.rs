//! `quorid cluster revoke`: revokes the certificates of a server or an admin.

use std::{
    path::{Path, PathBuf},
    time::Duration,
};

use clap::{Args, ValueEnum};
use quorid_admin::json::terms::standard_actor;
use quorid_api::{
    Revocation, pem,
    proto::{ListRevocationsRequest, RevokeCertificatesRequest, revocation::Holder},
};
use quorid_lab::table::TextTable;
use quorid_net::tls;
use serde_json::json;

use crate::shared::{
    confirmation::ConfirmationOption,
    context::Context,
    errors::{CommandFailure, CommandResult},
    record::{now_ms, time_of_seconds},
    terminal::escape,
};

pub(crate) const EXAMPLES: &str = "\
Examples:
  quorid cluster revoke                                  lists the revocations
  quorid cluster revoke admin ana
  quorid cluster revoke server s2 --except certs/s2.crt  after s2 has switched to this certificate

Revokes all certificates issued for this name so far. With --except, revokes only those issued before the specified
certificate. Certificates issued later are valid. A server shuts down if its own certificate is revoked. Without
--except, the command asks for confirmation. Requires an admin certificate.";

#[derive(Args, Debug)]
pub(crate) struct RevokeCertificatesArgs {
    /// Whether to revoke server or admin certificates
    #[arg(requires = "name")]
    role: Option<HolderRole>,
    /// Name of the server or admin whose certificates are revoked
    name: Option<String>,
    /// Do not revoke this certificate or any issued after it
    #[arg(long, value_name = "FILE", requires = "name")]
    except: Option<PathBuf>,
    #[command(flatten)]
    confirmation: ConfirmationOption,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum HolderRole {
    Server,
    #[value(name = "admin")]
    Admin,
}

impl HolderRole {
    fn label(self, name: &str) -> String {
        match self {
            Self::Server => format!("server {name}"),
            Self::Admin => format!("admin {name}"),
        }
    }

    fn holder(self, name: String) -> Holder {
        match self {
            Self::Server => Holder::Server(name),
            Self::Admin => Holder::Operator(name),
        }
    }
}

pub(super) async fn run(args: RevokeCertificatesArgs, context: &Context) -> CommandResult {
    let revoked = match (args.role, args.name) {
        (Some(role), Some(name)) => {
            if args.except.is_none() {
                let effect = match role {
                    HolderRole::Server => "stops",
                    HolderRole::Admin => "is locked out",
                };
                let consequence = format!("{name} {effect} until it has a new certificate");
                args.confirmation.require(&consequence, context).await?;
            }
            let issued_until_ms = match &args.except {
                Some(file) => issued_before(file, &role.label(&name))?,
                None => now_ms(),
            };
            let revocation = Revocation {
                holder: Some(role.holder(name)),
                issued_until_ms,
            };
            let request = RevokeCertificatesRequest {
                revocation: Some(revocation),
                ..RevokeCertificatesRequest::default()
            };
            let revoked = context.client.call(request).await?;
            wait_for_next_second(issued_until_ms).await;
            revoked
        }
        (_, _) => context.client.call(ListRevocationsRequest {}).await?,
    };
    show(&revoked.revocations, context)
}

/// Waits until the clock has left the second of `revoked_ms`. Certificate issue times are whole
/// seconds, so a certificate issued right after the command would otherwise be revoked too.
pub(super) async fn wait_for_next_second(revoked_ms: u64) {
    while now_ms() / 1_000 == revoked_ms / 1_000 {
        let remaining_ms = 1_000 - now_ms() % 1_000;
        tokio::time::sleep(Duration::from_millis(remaining_ms)).await;
    }
}

/// Time in ms just before the certificate in a file was issued. Fails if the certificate belongs to
/// another server or admin.
fn issued_before(file: &Path, holder: &str) -> CommandResult<u64> {
    let chain = pem::certificates("the --except certificate", file)
        .map_err(|error| CommandFailure::usage(error.to_string()))?;
    let file = file.display();
    let Some(issued) = chain.first().and_then(tls::issuance_of) else {
        let why = format!("{file} is neither a server certificate nor an admin certificate");
        return Err(CommandFailure::usage(why));
    };
    let found = standard_actor(&issued.holder.to_string()).into_owned();
    if found != holder {
        let why = format!(
            "{file} is the certificate of {}, not of {holder}",
            escape(&found)
        );
        return Err(CommandFailure::usage(why));
    }
    Ok(issued.issued_at.0.saturating_sub(1))
}

fn show(revoked: &[Revocation], context: &Context) -> CommandResult {
    let rows = revoked.iter().filter_map(|revocation| {
        let (role, name) = match revocation.holder.as_ref()? {
            Holder::Server(name) => ("server", name),
            Holder::Operator(name) => ("admin", name),
        };
        let issued_until = time_of_seconds(revocation.issued_until_ms / 1_000);
        Some((role, name, issued_until))
    });
    if context.out.is_json() {
        let rows = rows.map(
            |(role, name, issued_until)| json!({ "role": role, "name": name, "issued_until": issued_until }),
        );
        return context.out.json(&rows.collect::<Vec<_>>());
    }
    if revoked.is_empty() {
        return context.out.line("no certificates have been revoked");
    }
    let mut table = TextTable::new(&["role", "name", "rejected if issued up to"]);
    for (role, name, issued_until) in rows {
        table.row([role, name, &issued_until]);
    }
    context.out.line(table.to_string())
}
