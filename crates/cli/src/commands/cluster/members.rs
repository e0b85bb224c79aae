//! `quorid cluster add`, `remove`, `replace`, `move` and `transfer`: change the members of the
//! cluster, their addresses and the leader.

use std::time::Duration;

use clap::Args;
use quorid_api::{
    AddServerRequest, ClusterView, Endpoint, MoveServerRequest, ReplaceServerRequest,
};
use quorid_lab::table::TextTable;
use serde_json::{Value, json};
use tokio::time::timeout;

use super::{catch_up, revoke::wait_for_next_second};
use crate::shared::{
    confirmation::ConfirmationOption,
    context::Context,
    errors::{CommandResult, hints},
    password::can_ask,
    record::now_ms,
    terminal::confirm,
};

/// Time without a response after which a server that is to be replaced counts as lost.
const PROBE_TIMEOUT: Duration = Duration::from_secs(1);

pub(crate) const ADD_EXAMPLES: &str = "\
Examples:
  quorid cluster add s4 --client-address 10.0.0.4:7400 --peer-address 10.0.0.4:7401
  quorid cluster add far --learner --client-address far:7400 --peer-address far:7401

Start the new server with `quorid serve --join` first. The command waits up to --timeout for a new voter to
catch up. Requires an admin certificate.";
pub(crate) const REMOVE_EXAMPLES: &str = "\
Examples:
  quorid cluster remove s3                   asks for confirmation, and warns if fault tolerance drops
  quorid cluster remove s3 --yes

Revokes the server's certificates. Its ID is never reused. Requires an admin certificate.";
pub(crate) const REPLACE_EXAMPLES: &str = "\
Examples:
  quorid cluster replace s3                  the same host with an empty data directory
  quorid cluster replace s3 --name s4 --client-address 10.0.0.4:7400 --peer-address 10.0.0.4:7401

Revokes the old server's certificates, except one that the new server uses too. Asks for confirmation if the old
server is still running. Requires an admin certificate.";
pub(crate) const MOVE_EXAMPLES: &str = "\
Examples:
  quorid cluster move s3 --client-address 10.0.1.3:7400 --peer-address 10.0.1.3:7401

First update the addresses in the server's configuration, and start the server with its existing data directory.
Requires an admin certificate.";
pub(crate) const TRANSFER_EXAMPLES: &str = "\
Examples:
  quorid cluster transfer s2
  quorid cluster transfer                    to the most up-to-date follower

Requires an admin certificate.";

#[derive(Args, Debug)]
pub(crate) struct AddServerArgs {
    /// Name of the new server, as it appears in its certificate
    name: String,
    /// Address at which clients reach the new server
    #[arg(long, value_name = "HOST:PORT", value_parser = address)]
    client_address: String,
    /// Address at which the other servers reach the new server
    #[arg(long, value_name = "HOST:PORT", value_parser = address)]
    peer_address: String,
    /// Add the server as a learner, which gets every change and serves reads, but never votes
    #[arg(long)]
    learner: bool,
}

#[derive(Args, Debug)]
pub(crate) struct RemoveServerArgs {
    /// Name of the server to remove
    name: String,
    #[command(flatten)]
    confirmation: ConfirmationOption,
}

#[derive(Args, Debug)]
pub(crate) struct ReplaceServerArgs {
    /// Name of the lost server
    lost: String,
    /// Name of the new server [default: same as the lost server]
    #[arg(long, value_name = "NAME")]
    name: Option<String>,
    /// Address at which clients reach the new server [default: same as the lost server]
    #[arg(long, value_name = "HOST:PORT", value_parser = address)]
    client_address: Option<String>,
    /// Address at which the other servers reach the new server [default: same as the lost server]
    #[arg(long, value_name = "HOST:PORT", value_parser = address)]
    peer_address: Option<String>,
    #[command(flatten)]
    confirmation: ConfirmationOption,
}

#[derive(Args, Debug)]
pub(crate) struct ChangeServerAddressesArgs {
    /// Name of the server whose addresses have changed
    name: String,
    /// New address at which clients reach the server [default: unchanged]
    #[arg(long, value_name = "HOST:PORT", value_parser = address, required_unless_present = "peer_address")]
    client_address: Option<String>,
    /// New address at which the other servers reach the server [default: unchanged]
    #[arg(long, value_name = "HOST:PORT", value_parser = address)]
    peer_address: Option<String>,
}

#[derive(Args, Debug)]
pub(crate) struct TransferLeadershipArgs {
    /// Name of the new leader [default: the most up-to-date follower]
    #[arg(value_name = "NAME")]
    to: Option<String>,
}

pub(super) async fn add(args: AddServerArgs, context: &Context) -> CommandResult {
    let request = AddServerRequest {
        server_name: args.name,
        client_address: args.client_address,
        peer_address: args.peer_address,
        learner: args.learner,
    };
    let view = catch_up::add(request, context.timeout, context).await?;
    show(&view, context)
}

pub(super) async fn remove(args: RemoveServerArgs, context: &Context) -> CommandResult {
    let view = context.client.cluster().await?;
    // `Some` if the cluster would survive fewer failures without this server.
    let tolerance_warning = view.cost_of_removal(&args.name);
    if let Some(tolerance_warning) = &tolerance_warning {
        context.out.warn(&format!(
            "{tolerance_warning}. To replace the server instead, run: quorid cluster replace {}",
            args.name
        ));
    }
    // At a terminal, the question about fault tolerance replaces the usual confirmation. An unknown
    // name needs neither, because the leader rejects it.
    let is_member = view.servers.iter().any(|server| server.name == args.name);
    if tolerance_warning.is_some() && !args.confirmation.yes && can_ask() {
        let question = format!("Remove {} anyway?", args.name);
        confirm(question, "nothing was changed").await?;
    } else if is_member {
        let consequence = format!(
            "{} will stop, and its data directory and certificates cannot be used again",
            args.name
        );
        args.confirmation.require(&consequence, context).await?;
    }
    let view = context.client.remove_server(&args.name).await?;
    // The removal revokes the server's certificates up to the current second. Wait, so that a
    // certificate issued right after this command is valid.
    wait_for_next_second(now_ms()).await;
    show(&view, context)
}

pub(super) async fn replace(args: ReplaceServerArgs, context: &Context) -> CommandResult {
    confirm_replacement(&args.lost, &args.confirmation, context).await?;
    // For an empty name or address, the leader uses that of the lost server.
    let request = ReplaceServerRequest {
        server_name: args.lost,
        new_server_name: args.name.unwrap_or_default(),
        client_address: args.client_address.unwrap_or_default(),
        peer_address: args.peer_address.unwrap_or_default(),
    };
    let view = catch_up::replace(request, context.timeout, context).await?;
    show(&view, context)
}

/// Requires a confirmation if the server that is to be replaced is still running.
pub(crate) async fn confirm_replacement(
    lost: &str,
    confirmation: &ConfirmationOption,
    context: &Context,
) -> CommandResult {
    if confirmation.yes || !is_running(lost, context).await? {
        return Ok(());
    }
    let consequence = format!("{lost} is still running, and will stop permanently");
    confirmation.require(&consequence, context).await
}

/// Whether the voter with this name responds with its own server ID. An empty replacement server at
/// the same address does not. Learners are not probed, and count as not running.
async fn is_running(name: &str, context: &Context) -> CommandResult<bool> {
    let view = context.client.cluster().await?;
    let mut servers = view.servers.iter();
    let Some(voter) = servers.find(|server| server.name == name && server.voter) else {
        return Ok(false);
    };
    let address = &voter.client_address;
    let with_digest = false;
    let min_revision = 0;
    let request = context
        .client
        .server_status(address, with_digest, min_revision);
    let Ok(Ok(status)) = timeout(PROBE_TIMEOUT, request).await else {
        return Ok(false);
    };
    Ok(status.server.is_some_and(|server| server.id == voter.id))
}

pub(super) async fn move_server(
    args: ChangeServerAddressesArgs,
    context: &Context,
) -> CommandResult {
    // An empty address stays as it is.
    let request = MoveServerRequest {
        server_name: args.name,
        client_address: args.client_address.unwrap_or_default(),
        peer_address: args.peer_address.unwrap_or_default(),
    };
    show(&context.client.move_server(request).await?, context)
}

pub(super) async fn transfer(args: TransferLeadershipArgs, context: &Context) -> CommandResult {
    let successor = args.to.as_deref();
    let view = context.client.transfer_leadership(successor).await?;
    show(&view, context)
}

pub(crate) fn show(view: &ClusterView, context: &Context) -> CommandResult {
    context.out.result(&view_json(view), view_table(view))
}

pub(crate) fn view_json(view: &ClusterView) -> Value {
    let servers: Vec<_> = view
        .servers
        .iter()
        .map(|server| {
            json!({
                "id": server.id,
                "name": server.name,
                "client_address": server.client_address,
                "peer_address": server.peer_address,
                "voter": server.voter,
                "leader": server.id == view.leader_id,
            })
        })
        .collect();
    json!({"cluster_id": view.cluster_id, "term": view.term, "servers": servers})
}

pub(crate) fn view_table(view: &ClusterView) -> String {
    let mut table = TextTable::new(&["server", "id", "role", "clients", "peers"]);
    for server in &view.servers {
        let role = match (server.id == view.leader_id, server.voter) {
            (true, _) => "leader",
            (false, true) => "voter",
            (false, false) => "learner",
        };
        let clients = &server.client_address;
        let peers = &server.peer_address;
        table.row([&*server.name, &server.id.to_string(), role, clients, peers]);
    }
    table.to_string()
}

/// Validates a `HOST:PORT` argument, and returns it as it was typed.
fn address(text: &str) -> Result<String, String> {
    text.parse::<Endpoint>()
        .map(|_| text.to_owned())
        .map_err(|error| format!("{error}; try: {}", hints::of_address(text)))
}

#[cfg(test)]
mod tests {
    use quorid_api::Server;

    use super::*;

    /// Test data: a cluster with `voters` voting servers and one learner, in which server 2 is the
    /// leader.
    fn view(voters: u64) -> ClusterView {
        let server = |id| Server {
            id,
            name: format!("s{id}"),
            client_address: format!("s{id}:7400"),
            peer_address: format!("s{id}:7401"),
            voter: id <= voters,
        };
        ClusterView {
            cluster_id: "c".to_owned(),
            term: 3,
            leader_id: 2,
            servers: (1..=voters + 1).map(server).collect(),
            answered_by: 2,
        }
    }

    #[test]
    fn members_are_shown_with_their_role() {
        let view = view(2);
        assert_eq!(
            view_table(&view),
            "SERVER  ID  ROLE     CLIENTS  PEERS\n\
             s1      1   voter    s1:7400  s1:7401\n\
             s2      2   leader   s2:7400  s2:7401\n\
             s3      3   learner  s3:7400  s3:7401"
        );
        assert_eq!(view_json(&view)["servers"][1]["leader"], true);
    }
}
