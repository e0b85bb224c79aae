//! `quorid mfa`: lists and resets users' MFA methods, and sets authentication policies.

mod require;

use std::process::ExitCode;

use clap::{Args, Subcommand};
use quorid_admin::json::{self, Json};
use quorid_api::{
    ListFactorsResponse, NewPasswordLink,
    proto::{ListFactorsRequest, ResetFactorsRequest},
};
use quorid_lab::table::TextTable;

use crate::commands::user::password_link;
use crate::shared::{
    consistency::ConsistencyOptions,
    context::Context,
    errors::CommandResult,
    options::ConnectionOptions,
    record::{Fields, if_empty, time, yes_or_no},
    run::{ClientArgs, client},
    terminal::escape,
};

use require::{RequireLoginArgs, RequirementOptions};

const LIST_EXAMPLES: &str = "\
Examples:
  quorid mfa list ana
  quorid mfa list ana --output json | jq .recovery_codes_left
  quorid get users --where 'not second_factors=*'    users without MFA";

const RESET_EXAMPLES: &str = "\
Examples:
  quorid mfa reset ana --dry-run
  quorid mfa reset ana
  quorid mfa reset ana --link             for a lost passkey, including your own

First verify that the request comes from the user: after a reset, the password alone is enough to log in. The user's
sessions are revoked, and the user is notified by email. The help desk can reset MFA for users who have no role;
admins can reset it for anyone. A user who has no password needs the link from --link to log in again.";

const REQUIRE_EXAMPLES: &str = "\
Examples:
  quorid mfa require --group staff --dry-run      lists the affected users
  quorid mfa require --group staff                asks for confirmation if any users are affected
  quorid mfa require --roles --yes
  quorid mfa require --everybody
  quorid mfa require --app vault --reauthenticate

Users without an MFA method must add one at their next browser login. Unless you use --app, LDAP, SCIM and the API
reject the passwords of the affected users, who must use tokens instead. Requires admin access and single sign-on.";

const WAIVE_EXAMPLES: &str = "\
Examples:
  quorid mfa waive --group staff
  quorid mfa waive --app vault --reauthenticate

Requirements for other groups, apps and roles still apply. Users keep their MFA methods, and are still asked for them.";

#[derive(Debug, Subcommand)]
pub(crate) enum MfaCommand {
    /// Lists a user's MFA methods and remembered devices
    #[command(after_help = LIST_EXAMPLES)]
    List(ClientArgs<ListFactorsArgs>),
    /// Removes all of a user's MFA methods, so they can start over
    #[command(after_help = RESET_EXAMPLES)]
    Reset(ClientArgs<ResetFactorsArgs>),
    /// Enforces MFA or re-authentication for a group, app or roles
    #[command(after_help = REQUIRE_EXAMPLES)]
    Require(ClientArgs<RequireLoginArgs>),
    /// Removes an MFA or re-authentication requirement
    #[command(after_help = WAIVE_EXAMPLES)]
    Waive(ClientArgs<RequirementOptions>),
}

#[derive(Args, Debug)]
pub(crate) struct ListFactorsArgs {
    /// Username, email address or UUID of the user whose MFA methods are listed
    account: String,
    #[command(flatten)]
    read: ConsistencyOptions,
}

#[derive(Args, Debug)]
pub(crate) struct ResetFactorsArgs {
    /// Username, email address or UUID of the user whose MFA methods are removed
    account: String,
    /// Also print a link that lets the user set up a new passkey or password
    #[arg(long, conflicts_with = "dry_run")]
    link: bool,
    /// Change nothing, and print what would be done
    #[arg(long)]
    dry_run: bool,
}

impl MfaCommand {
    pub(crate) fn run(self, outer: ConnectionOptions) -> ExitCode {
        match self {
            Self::List(c) => client(outer, c, list),
            Self::Reset(c) => client(outer, c, reset),
            Self::Require(c) => client(outer, c, require::require),
            Self::Waive(c) => client(outer, c, require::waive),
        }
    }
}

async fn list(args: ListFactorsArgs, context: &Context) -> CommandResult {
    let read = args.read.read(context)?;
    let account = context.user_at(&args.account, read).await?;
    let request = ListFactorsRequest {
        account: account.to_string(),
        read: Some(context.client.read_options(read)),
    };
    let response = context.client.call(request).await?;
    context.show(&Json(&response), factors_text(&response))
}

fn factors_text(response: &ListFactorsResponse) -> String {
    let factor_count = match response.factors.len() {
        0 => "none".to_owned(),
        number => number.to_string(),
    };
    let codes_left = format!("{} left", response.recovery_codes_left);
    let mut rows = Fields::default();
    rows.push("username", &response.login_name);
    rows.push("MFA methods", &factor_count);
    rows.push("required", yes_or_no(response.required));
    rows.push("recovery codes", &codes_left);
    rows.push("codes locked until", &time(response.codes_unlock_time));
    if response.factors.is_empty() && response.devices.is_empty() {
        return rows.to_text();
    }
    let mut table = TextTable::new(&["kind", "name", "created", "last used"]);
    let mut row = |kind: &str, label: &str, created, used| {
        table.row([kind, label, &time(created), if_empty(&time(used), "never")]);
    };
    for factor in &response.factors {
        row(
            &factor.kind,
            &factor.label,
            factor.create_time,
            factor.last_use_time,
        );
    }
    for device in &response.devices {
        row(
            "remembered device",
            &device.label,
            device.create_time,
            device.last_use_time,
        );
    }
    format!("{}\n\n{table}", rows.to_text())
}

async fn reset(args: ResetFactorsArgs, context: &Context) -> CommandResult {
    let client = context.client(args.dry_run);
    let account = context.user(&args.account).await?;
    let request = ResetFactorsRequest {
        account: account.to_string(),
        ..ResetFactorsRequest::default()
    };
    let reset = client.call(request).await?;
    if !reset.mail_error.is_empty() {
        let name = &reset.login_name;
        let why = &reset.mail_error;
        let warning = format!("no email was sent: {why}; tell {name} about the reset yourself");
        context.out.warn(&warning);
    }
    let mut link = None;
    if args.link {
        let new = NewPasswordLink::of(account);
        link = Some(client.create_password_link(new).await?);
    }
    if context.out.is_json() {
        let mut json = json::to_value(&reset);
        json["url"] = link.map(|link| link.url).into();
        return context.show(&json, String::new());
    }
    let name = escape(&reset.login_name);
    let address = escape(&reset.mail_address);
    context.out.line(if !reset.had_factors {
        format!("{name} has no MFA methods")
    } else if args.dry_run {
        format!("would reset MFA for {name}")
    } else if reset.mail_sent {
        format!("reset MFA for {name}, and sent an email to {address}")
    } else {
        format!("reset MFA for {name}")
    })?;
    link.map_or(Ok(()), |link| password_link::show(&link, context))
}
