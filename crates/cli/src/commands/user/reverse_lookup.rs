//! `quorid reverse-lookup`: shows the account with a UUID.

use clap::Args;
use quorid_api::AccountName;
use quorid_formats::parse_uuid;
use uuid::Uuid;

use crate::{
    commands::user::lookup,
    shared::{consistency::ConsistencyOptions, context::Context, errors::CommandResult},
};

pub(crate) const EXAMPLES: &str = "\
Examples:
  quorid reverse-lookup 0198f3a2-7c41-7d60-8a55-0d2f6b1c9e77
  quorid reverse-lookup \"$(quorid user create ana 'Ana Lima')\"";

#[derive(Args, Debug)]
pub(crate) struct LookupByUuidArgs {
    /// UUID of the account to show
    #[arg(value_name = "UUID", value_parser = uuid)]
    id: Uuid,
    #[command(flatten)]
    read: ConsistencyOptions,
}

fn uuid(text: &str) -> Result<Uuid, String> {
    parse_uuid(text).map_err(|why| format!("{why}; to look up a username, use `quorid user show`"))
}

pub(crate) async fn run(args: LookupByUuidArgs, context: &Context) -> CommandResult {
    lookup::show(AccountName::Id(args.id), args.read.read(context)?, context).await
}
