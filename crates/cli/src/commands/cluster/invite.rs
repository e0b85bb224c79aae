//! `quorid cluster invite` and `quorid admin invite`: print an invitation token, and sign a
//! certificate for the host that uses it.
//!
//! The command runs until the invitation is used, because only this host has the CA key. See
//! docs/decisions/certificates.md.

mod inviter;

use std::time::Duration;

use clap::Args;
use quorid_api::{
    AddServerRequest, ClusterView, Error, Reason, ReplaceServerRequest,
    proto::{InvitedRequest, invitation::Invited, invited_answer::Refusal},
};
use quorid_net::certs::{self, DAYS_MAX, LEAF_DAYS, NewCertificateSubject};
use serde_json::json;

pub(crate) use self::inviter::host_of;
use self::inviter::{InviterSession, refused};
use crate::{
    commands::{
        cert::ca_key::CaKeyOptions,
        cluster::{catch_up, members},
    },
    shared::{
        confirmation::ConfirmationOption,
        context::Context,
        errors::{CommandFailure, CommandResult},
        options::parse_duration,
        terminal::escape,
    },
};

pub(crate) const SERVER_EXAMPLES: &str = "\
Examples:
  quorid cluster invite s4                   prints the command to run on the new host, and waits for s4 to join
  quorid cluster invite s4 --replace s3      s4 replaces s3, which is lost

Requires an admin certificate. The new certificate is signed on this host, so you also need ca.key or the backup
key.";
pub(crate) const ADMIN_EXAMPLES: &str = "\
Examples:
  quorid admin invite ana --days 30       prints the command for Ana, and waits for her to run it

Requires an admin certificate. The new certificate is signed on this host, so you also need ca.key or the backup
key.";

#[derive(Args, Debug)]
pub(crate) struct InviteAdminArgs {
    /// Name of the invited admin, which appears in logs
    name: String,
    #[command(flatten)]
    invitation: InviteCommandOptions,
}

#[derive(Args, Debug)]
pub(crate) struct InviteServerArgs {
    /// Name of the invited server
    name: String,
    /// Name of a lost server that the new one replaces; the new server may have the same name
    #[arg(long, value_name = "LOST")]
    replace: Option<String>,
    /// Add the server as a learner, which gets every change and serves reads, but never votes
    #[arg(long, conflicts_with = "replace")]
    learner: bool,
    #[command(flatten)]
    invitation: InviteCommandOptions,
    #[command(flatten)]
    confirmation: ConfirmationOption,
}

/// Options of all commands that create invitations.
#[derive(Args, Debug)]
pub(crate) struct InviteCommandOptions {
    /// Lifetime of the invitation token, such as 10m or 2h
    #[arg(long, value_name = "DURATION", default_value = "1h", value_parser = parse_duration)]
    valid: Duration,
    #[command(flatten)]
    ca: CaKeyOptions,
    /// Days until the invitee's certificate expires; capped at the CA's expiry
    #[arg(long, value_name = "NUMBER", default_value_t = LEAF_DAYS,
        value_parser = clap::value_parser!(u32).range(1..=i64::from(DAYS_MAX)))]
    days: u32,
}

/// How an invited server becomes a member of the cluster: as an additional server, or in place of a
/// lost one.
enum JoinMode {
    Added { learner: bool },
    InPlaceOf(String),
}

impl JoinMode {
    fn choose(args: &InviteServerArgs, view: &ClusterView) -> CommandResult<Self> {
        let is_member = |name: &str| view.servers.iter().any(|server| server.name == name);
        let name = &args.name;
        match &args.replace {
            Some(lost) if !is_member(lost) => {
                let why = format!("the cluster has no server named {lost}");
                Err(CommandFailure::usage(why).hint("quorid cluster status"))
            }
            Some(lost) if lost != name && is_member(name) => Err(name_taken(name)),
            Some(lost) => Ok(Self::InPlaceOf(lost.clone())),
            None if is_member(name) => Err(name_taken(name)),
            None => Ok(Self::Added {
                learner: args.learner,
            }),
        }
    }

    /// Command with which the user can add the invited server to the cluster later.
    fn command(&self, name: &str, request: &InvitedRequest) -> String {
        let what = match self {
            Self::Added { learner: false } => format!("add {name}"),
            Self::Added { learner: true } => format!("add {name} --learner"),
            Self::InPlaceOf(lost) => format!("replace {lost} --name {name}"),
        };
        let client = &request.client_address;
        let peers = &request.peer_address;
        format!("quorid cluster {what} --client-address {client} --peer-address {peers}")
    }
}

fn name_taken(name: &str) -> CommandFailure {
    let why = format!("the cluster already has a server named {name}");
    CommandFailure::usage(why).hint(format!(
        "another name; or, if that server is lost, --replace {name}"
    ))
}

pub(crate) async fn server(args: InviteServerArgs, context: &Context) -> CommandResult {
    let view = context.client.cluster().await?;
    let mode = JoinMode::choose(&args, &view)?;
    // Reject an invalid server name before printing the invitation.
    let hosts = ["localhost".to_owned()];
    certs::check_applicant(&NewCertificateSubject::Server {
        name: &args.name,
        hosts: &hosts,
    })?;
    if let Some(lost) = &args.replace {
        members::confirm_replacement(lost, &args.confirmation, context).await?;
    }
    let name = args.name.clone();
    let mut inviter =
        InviterSession::new(Invited::Server(args.name), &args.invitation, &view, context).await?;
    if let JoinMode::InPlaceOf(lost) = &mode {
        inviter.allow_hosts_of(lost);
    }
    loop {
        let request = inviter.certify().await?;
        // The server is not running yet, so it cannot be added now. Print the command for later.
        if request.starts_later {
            inviter.confirm_joined().await;
            let command = mode.command(&name, &request);
            let next = json!({ "server": name, "member": false, "next": command });
            let line =
                format!("{name} has its certificate; after you start the server, run: {command}");
            return context.out.result(&next, escape(&line));
        }
        let joined = inviter.while_open(join(&mode, &name, &request, context));
        let error = match joined.await {
            Ok(view) => {
                inviter.add_renewals(&name).await;
                inviter.confirm_joined().await;
                return members::show(&view, context);
            }
            Err(error) => error,
        };
        let is_taken = matches!(&error, Error::Rejected(why) if why.reason == Reason::ServerExists);
        let failure = CommandFailure::from(error);
        // A conflict with an existing server is final, so close the invitation.
        if is_taken {
            let why = failure.message.clone();
            inviter.close(&refused(Refusal::Over, why)).await;
            return Err(failure);
        }
        // The invitation stays open after a failure, because the user may start the server again
        // with another address, or open a firewall for it.
        context.out.warn(&failure.message);
        let answer = refused(Refusal::NotReady, failure.message);
        inviter.answer(&answer).await;
    }
}

pub(crate) async fn admin(args: InviteAdminArgs, context: &Context) -> CommandResult {
    certs::check_applicant(&NewCertificateSubject::Admin(&args.name))?;
    let view = context.client.cluster().await?;
    let name = args.name.clone();
    let invited = Invited::Operator(args.name);
    let mut inviter = InviterSession::new(invited, &args.invitation, &view, context).await?;
    inviter.certify().await?;
    inviter.confirm_joined().await;
    let text = format!("{} is now an admin", escape(&name));
    context.out.result(&json!({ "admin": name }), text)
}

/// Adds a running server to the cluster. Returns when a voter has received the whole directory; a
/// learner may still be catching up.
async fn join(
    mode: &JoinMode,
    name: &str,
    request: &InvitedRequest,
    context: &Context,
) -> Result<ClusterView, Error> {
    let (client_address, peer_address) =
        (request.client_address.clone(), request.peer_address.clone());
    match mode {
        JoinMode::Added { learner } => {
            let request = AddServerRequest {
                server_name: name.to_owned(),
                client_address,
                peer_address,
                learner: *learner,
            };
            match catch_up::add(request, None, context).await {
                // Only the request for a learner ends this way. The learner is a member already,
                // and catches up by itself.
                Err(error) if catch_up::is_catching_up(&error) => context.client.cluster().await,
                added => added,
            }
        }
        JoinMode::InPlaceOf(lost) => {
            let request = ReplaceServerRequest {
                server_name: lost.clone(),
                new_server_name: name.to_owned(),
                client_address,
                peer_address,
            };
            catch_up::replace(request, None, context).await
        }
    }
}
