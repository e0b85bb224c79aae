//! `quorid cluster verify`: has every server check its copy of the directory, and compares the
//! copies.

use super::{
    digest,
    status::{StatusQuery, request_statuses},
};
use crate::shared::{context::Context, errors::CommandResult};

pub(crate) const EXAMPLES: &str = "\
Examples:
  quorid cluster verify
  quorid cluster verify --timeout 10m        for directories with millions of accounts
  quorid cluster verify --output json

Each server reads and checks its entire copy of the directory. The copies are then compared at the same revision,
without blocking writes. The exit code is 0 only if all servers respond and have the same data. To check a stopped
server, use `quorid check`.";

pub(super) async fn run(context: &Context) -> CommandResult {
    let view = context.client.cluster().await?;
    let members = request_statuses(&view, context, StatusQuery::Started).await;
    let digests = digest::compare(&view, &members, context).await?;
    context.out.result(&digests.to_json(), digests.to_text())?;
    digests.check_equal()
}
