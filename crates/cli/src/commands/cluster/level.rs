//! `quorid cluster raise-level`: raises the feature level after an upgrade, so that changes can use
//! new features.

use clap::Args;
use quorid_api::Client;
use quorid_directory::{DirectorySetting, FeatureLevel};
use serde_json::json;

use super::leader::leader_of;
use crate::shared::{
    confirmation::ConfirmationOption, context::Context, errors::CommandResult,
    terminal::escape_lines,
};

pub(crate) const EXAMPLES: &str = "\
Examples:
  quorid cluster raise-level --dry-run       lists the users, tokens and apps that are affected
  quorid cluster raise-level                 to the highest level that every server supports
  quorid cluster raise-level 16

The level also rises automatically, a day after the last server is upgraded; the server setting raise_level_after
changes that time. Once it is raised, servers that run an older version cannot be members of the cluster. The level
cannot be lowered. Requires an admin certificate.";

#[derive(Args, Debug)]
pub(crate) struct RaiseFeatureLevelArgs {
    /// New feature level of the directory [default: the highest one that every server supports]
    #[arg(value_parser = clap::value_parser!(u32).range(1..))]
    level: Option<u32>,
    /// Change nothing, and list the users, tokens and apps that the highest level affects
    #[arg(long, conflicts_with = "level")]
    dry_run: bool,
    #[command(flatten)]
    confirmation: ConfirmationOption,
}

pub(super) async fn run(args: RaiseFeatureLevelArgs, context: &Context) -> CommandResult {
    if args.dry_run {
        let effects = effects(context).await?;
        let text = match effects.as_slice() {
            [] => "no users, tokens or apps are affected".to_owned(),
            effects => escape_lines(effects),
        };
        let json = json!({ "dry_run": true, "affected": effects });
        return context.out.result(&json, text);
    }
    if would_raise_level(args.level, context).await? {
        for effect in effects(context).await? {
            context.out.note(&effect);
        }
        let consequence = "servers of older versions can no longer be members";
        args.confirmation.require(consequence, context).await?;
    }
    let level = context.client.raise_level(args.level).await?;
    if args.level.is_none() && level < FeatureLevel::SUPPORTED.0 {
        context.out.warn("some servers run an older version and do not support a higher level; see: quorid cluster status");
    }
    note_visible_attributes(context).await;
    let line = format!("the directory is at feature level {level}");
    context.out.result(&json!({ "level": level }), line)
}

/// Describes the users, tokens and apps that the highest level affects, as `quorid doctor` does.
async fn effects(context: &Context) -> CommandResult<Vec<String>> {
    let checks = context.client.run_checks().await?.into_iter();
    let level_checks = checks.filter(|check| check.id == "feature_level");
    Ok(level_checks.flat_map(|check| check.details).collect())
}

/// Prints a note if users can see all attributes, as in clusters that predate that setting. Only an
/// admin knows whether apps depend on it.
async fn note_visible_attributes(context: &Context) {
    let visible = DirectorySetting::VisibleAttributes;
    let settings = context.client.settings().await.unwrap_or_default();
    let shows_all = settings
        .iter()
        .any(|setting| setting.name == visible.as_str() && setting.value == visible.max_value());
    if shows_all {
        context.out.note(&format!(
            "every user can see the attributes of all other users; to show only names, read \
             docs/reference/permissions.md#what-users-can-see, and run: quorid cluster settings --reset {visible}"
        ));
    }
}

/// Whether the requested level is above the current one and the leader supports it. Returns true if
/// that is unknown.
async fn would_raise_level(requested: Option<u32>, context: &Context) -> CommandResult<bool> {
    let Some((current, supported)) = leader_levels(&context.client).await? else {
        return Ok(true);
    };
    Ok((current + 1..=supported).contains(&requested.unwrap_or(supported)))
}

/// Returns the current feature level and the highest one that the leader supports. `None` if no
/// leader responds. That is not an error: the leader may have just stopped, and requests wait for
/// the next one.
async fn leader_levels(client: &Client) -> CommandResult<Option<(u32, u32)>> {
    let view = client.cluster().await?;
    let Some(leader) = leader_of(&view) else {
        return Ok(None);
    };
    let status = client.server_status(&leader.client_address, false, 0).await;
    Ok(status
        .ok()
        .map(|status| (status.level, status.supported_level)))
}
