//! `quorid cluster raise-level`: raises the feature level after an upgrade, so that changes can use new features.

use clap::Args;
use serde_json::json;

use crate::{context::CliClientAndOutput, errors::CommandResult};

pub(crate) const EXAMPLES: &str = "\
Examples:
  quorid cluster raise-level                 to the highest level that every server supports
  quorid cluster raise-level 2

Raise the level when every server runs the new version, because older versions can then no longer be members.
It cannot be lowered. Needs an operator's certificate.";

#[derive(Args, Debug)]
pub(crate) struct RaiseFeatureLevelArgs {
    /// New feature level of the directory [default: the highest one that every server supports]
    #[arg(value_parser = clap::value_parser!(u32).range(1..))]
    level: Option<u32>,
}

pub(super) async fn run(
    args: RaiseFeatureLevelArgs,
    context: &CliClientAndOutput,
) -> CommandResult {
    let level = context.client.raise_level(args.level).await?;
    let line = format!("the directory is at feature level {level}");
    context.out.result(&json!({ "level": level }), line)
}
