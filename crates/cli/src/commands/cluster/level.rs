//! `quorid cluster raise-level`: raises the feature level after an upgrade, so that changes can use new features.

use clap::Args;
use quorid_api::Client;
use serde_json::json;

use crate::shared::{confirmation::ConfirmationOption, context::Context, errors::CommandResult};

pub(crate) const EXAMPLES: &str = "\
Examples:
  quorid cluster raise-level                 to the highest level that every server supports
  quorid cluster raise-level 2

Raise the level only after every server runs the new version. Once it is raised, servers that run an older version
cannot be members of the cluster. The level cannot be lowered. Requires an admin certificate.";

#[derive(Args, Debug)]
pub(crate) struct RaiseFeatureLevelArgs {
    /// New feature level of the directory [default: the highest one that every server supports]
    #[arg(value_parser = clap::value_parser!(u32).range(1..))]
    level: Option<u32>,
    #[command(flatten)]
    confirmation: ConfirmationOption,
}

pub(super) async fn run(args: RaiseFeatureLevelArgs, context: &Context) -> CommandResult {
    if !args.confirmation.yes && would_rise(args.level, context).await? {
        let consequence = "servers of older versions can no longer be members";
        args.confirmation.require(consequence, context).await?;
    }
    let level = context.client.raise_level(args.level).await?;
    let line = format!("the directory is at feature level {level}");
    context.out.result(&json!({ "level": level }), line)
}

/// Whether the level of the directory is below the wanted one, and the leader supports that. True if that is unknown.
async fn would_rise(wanted: Option<u32>, context: &Context) -> CommandResult<bool> {
    let Some((level, supported)) = of_leader(&context.client).await? else {
        return Ok(true);
    };
    Ok((level + 1..=supported).contains(&wanted.unwrap_or(supported)))
}

/// Returns the level of the directory, and the highest one that the leader supports. `None` if no leader answers, which
/// is no error: it may have just stopped, and requests wait for the next one.
pub(crate) async fn of_leader(client: &Client) -> CommandResult<Option<(u32, u32)>> {
    let view = client.cluster().await?;
    let Some(leader) = view.servers.iter().find(|it| it.id == view.leader_id) else {
        return Ok(None);
    };
    let status = client.server_status(&leader.client_address, false, 0).await;
    Ok(status.ok().map(|it| (it.level, it.supported_level)))
}
