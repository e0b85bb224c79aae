//! `quorid user inactive`: lists the users who have not logged in for long.

use std::time::Duration;

use clap::Args;
use quorid_admin::json::Json;
use quorid_api::proto::ListDormantAccountsRequest;
use quorid_lab::table::TextTable;

use crate::shared::{
    context::Context,
    errors::{CommandFailure, CommandResult},
    record::{if_empty, time},
};

pub(super) const EXAMPLES: &str = "\
Examples:
  quorid user inactive --after 90d                  a dry run
  quorid cluster settings --set dormant_after=90d   warns inactive users, then disables them 14 days later
  quorid user inactive                              who has been warned, and their deadlines
  quorid user modify ana --set never_dormant=true   exempts ana";

#[derive(Args, Debug)]
pub(crate) struct InactiveArgs {
    /// Time without a login, such as 90d [default: the dormant_after setting]
    #[arg(long, value_name = "DURATION", value_parser = humantime::parse_duration)]
    after: Option<Duration>,
}

pub(super) async fn run(args: InactiveArgs, context: &Context) -> CommandResult {
    let after = args.after.unwrap_or_default();
    let after_ms = u64::try_from(after.as_millis()).unwrap_or(u64::MAX);
    let request = ListDormantAccountsRequest { after_ms };
    let report = context.client.call(request).await?;
    if report.after_ms == 0 {
        return Err(CommandFailure::usage(
            "the dormant_after setting is 0, so no user counts as inactive",
        )
        .hint("--after 90d, for a dry run"));
    }
    let total = report.total;
    if report.held {
        context.out.warn(&format!(
            "too many users are inactive, so none are warned or disabled; to approve this many: quorid cluster \
             settings --set dormant_limit={total}"
        ));
    }
    let mut table = TextTable::new(&["username", "last login", "disabled at", "email"]);
    for account in &report.accounts {
        let last_login = time(account.last_login_day);
        let deadline = time(account.disable_time);
        table.row([
            account.login_name.as_str(),
            last_login.split_once('T').map_or("none", |(day, _)| day),
            if_empty(&deadline, "not warned"),
            if account.has_mail {
                "yes"
            } else {
                "no address"
            },
        ]);
    }
    let text = if total == 0 {
        "no inactive users".to_owned()
    } else {
        format!("{table}\n{total} in total")
    };
    context.out.result(&Json(&report), text)
}
