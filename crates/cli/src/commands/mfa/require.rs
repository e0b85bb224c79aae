//! `quorid mfa require` and `quorid mfa waive`: set and remove login requirements.

use clap::{ArgGroup, Args};
use quorid_admin::{authentication::policy::plan::check_sso, json::Json};
use quorid_api::{
    Error, Reason,
    proto::{
        PolicyChange, PolicyImpact, RemovePolicyRequest, SetPolicyRequest,
        policy::{Requirement, Scope},
    },
};
use quorid_lab::table::TextTable;

use crate::shared::{
    context::Context,
    errors::{CommandFailure, CommandResult},
    record::yes_or_no,
    terminal::{confirm, escape},
};

/// Options that select a requirement for logins, and the group, the app or the roles that it is
/// for.
#[derive(Args, Debug)]
#[command(group(ArgGroup::new("holder").required(true).args(["group", "app", "roles", "everybody"])))]
pub(crate) struct RequirementOptions {
    /// The requirement applies to the members of this group, including those of nested groups
    #[arg(long, value_name = "GROUP_NAME")]
    group: Option<String>,
    /// The requirement applies to logins to this app
    #[arg(long, value_name = "NAME")]
    app: Option<String>,
    /// The requirement applies to all users with a role
    #[arg(long)]
    roles: bool,
    /// The requirement applies to all users, including future ones
    #[arg(long, conflicts_with = "fresh_login")]
    everybody: bool,
    /// The requirement is for re-authentication (logging in again before opening an app) instead of
    /// MFA
    #[arg(long = "reauthenticate")]
    fresh_login: bool,
    /// Change nothing, and print what would be done
    #[arg(long)]
    dry_run: bool,
}

#[derive(Args, Debug)]
pub(crate) struct RequireLoginArgs {
    #[command(flatten)]
    requirement: RequirementOptions,
    /// Do not ask for confirmation, even if users are affected
    #[arg(long)]
    yes: bool,
}

impl RequirementOptions {
    fn request(&self, dry_run: bool) -> SetPolicyRequest {
        let requirement = if self.fresh_login {
            Requirement::Reauthentication
        } else {
            Requirement::Mfa
        };
        let scope = match (&self.group, &self.app) {
            (Some(_), _) => Scope::Group,
            (None, Some(_)) => Scope::App,
            (None, None) if self.everybody => Scope::Everybody,
            (None, None) => Scope::Roles,
        };
        SetPolicyRequest {
            requirement: requirement.into(),
            scope: scope.into(),
            name: self.group.clone().or(self.app.clone()).unwrap_or_default(),
            dry_run,
            request_id: String::new(),
        }
    }

    /// Describes the policy, as in `MFA for the group staff`.
    fn description(&self) -> String {
        let what = if self.fresh_login {
            "re-authentication"
        } else {
            "MFA"
        };
        match (&self.group, &self.app) {
            (Some(name), _) => format!("{what} for the group {name}"),
            (None, Some(name)) => format!("{what} for the app {name}"),
            (None, None) if self.everybody => format!("{what} for all users"),
            (None, None) => format!("{what} for all users with a role"),
        }
    }

    fn report(&self, done: &str, change: &PolicyChange, context: &Context) -> CommandResult {
        let text = format!("{done} {}", escape(&self.description()));
        context.show(&Json(change), text)
    }
}

pub(super) async fn require(args: RequireLoginArgs, context: &Context) -> CommandResult {
    let client = &context.client;
    let options = &args.requirement;
    check_sso(client).await?;
    let mut change = client.call(options.request(true)).await.map_err(failure)?;
    let impact = change.impact.clone().unwrap_or_default();
    if !context.out.is_json() && impact.user_count > 0 {
        context.out.line(users_table(&impact))?;
    }
    context.out.warn_all(&impact.warnings);
    if change.changed && !options.dry_run {
        if !args.yes && impact.user_count > 0 {
            let question = format!("Require {}?", options.description());
            let refusal =
                "nothing was changed: the requirement affects users, so it needs confirmation";
            confirm(question, refusal).await?;
        }
        change.changed = client.call(options.request(false)).await?.changed;
    }
    let done = match (change.changed, options.dry_run) {
        (false, _) => "already required:",
        (true, true) => "would require",
        (true, false) => "required",
    };
    options.report(done, &change, context)
}

pub(super) async fn waive(options: RequirementOptions, context: &Context) -> CommandResult {
    let policy = options.request(options.dry_run);
    let request = RemovePolicyRequest {
        requirement: policy.requirement,
        scope: policy.scope,
        name: policy.name,
        dry_run: policy.dry_run,
        request_id: policy.request_id,
    };
    let change = context.client.call(request).await.map_err(failure)?;
    let done = match (change.changed, options.dry_run) {
        (false, _) => "not required:",
        (true, true) => "would waive",
        (true, false) => "waived",
    };
    options.report(done, &change, context)
}

/// Reports an invalid target, such as a user in `--app`, as a usage error.
fn failure(error: Error) -> CommandFailure {
    if let Error::Rejected(why) = &error
        && why.reason == Reason::InvalidValue
    {
        return CommandFailure::usage(&why.message).hint("quorid app list");
    }
    error.into()
}

fn users_table(impact: &PolicyImpact) -> String {
    let mut table = TextTable::new(&["affected user", "has MFA"]);
    for user in &impact.users {
        table.row([&*user.login_name, yes_or_no(user.has_mfa)]);
    }
    table.to_string()
}
