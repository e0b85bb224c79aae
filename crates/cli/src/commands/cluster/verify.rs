//! `quorid cluster verify`: has every server check its copy of the directory, and compares the copies.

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

Every server reads its whole directory and checks it. Then the copies are compared at one revision; writes can
continue meanwhile. Exit code 0 only if all servers answered and have the same data. `quorid check` checks a stopped
server.";

pub(super) async fn run(context: &Context) -> CommandResult {
    let view = context.client.cluster().await?;
    let members = request_statuses(&view, context, StatusQuery::Started).await;
    let digests = digest::compare(&view, &members, context).await?;
    context.out.result(&digests.to_json(), digests.to_text())?;
    digests.check_equal()
}
