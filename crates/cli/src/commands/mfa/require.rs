//! `quorid mfa require` and `quorid mfa waive`: set and remove login requirements.

use clap::{ArgGroup, Args};
use quorid_admin::authentication::{
    policy::plan::{Plan, Scope, check_sso},
    requirement::Impact,
};
use quorid_api::Client;
use quorid_directory::LoginRequirement;
use quorid_lab::table::TextTable;
use serde_json::{Value, json};

use crate::shared::{
    context::Context,
    errors::CommandResult,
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
    async fn plan(&self, client: &Client) -> CommandResult<Plan> {
        let requirement = if self.fresh_login {
            LoginRequirement::FreshLogin
        } else {
            LoginRequirement::SecondFactor
        };
        let scope = match (&self.group, &self.app) {
            (Some(group), _) => Scope::Group(group.clone()),
            (None, Some(app)) => Scope::App(app.clone()),
            (None, None) if self.everybody => Scope::Everybody,
            (None, None) => Scope::Roles,
        };
        Ok(Plan::read(client, requirement, scope).await?)
    }
}

pub(super) async fn require(args: RequireLoginArgs, context: &Context) -> CommandResult {
    let client = &context.client;
    let dry_run = args.requirement.dry_run;
    check_sso(client).await?;
    let plan = args.requirement.plan(client).await?;
    let affected = plan.impact(client).await?;
    if !context.out.is_json() && !affected.users.is_empty() {
        context.out.line(users_table(&affected))?;
    }
    context.out.warn_all(affected.warnings());
    if !plan.is_set {
        let needs_confirmation = !dry_run && !args.yes && !affected.users.is_empty();
        if needs_confirmation {
            let question = format!("Require {}?", description(&plan));
            let refusal =
                "nothing was changed: the requirement affects users, so it needs confirmation";
            confirm(question, refusal).await?;
        }
        plan.change(&context.client(dry_run), true, None).await?;
    }
    let mut json = to_json(&plan, true, dry_run, client);
    json["persons"] = json!(affected.users);
    json["tokens_needed"] = affected.need_tokens().into();
    let done = match (plan.is_set, dry_run) {
        (true, _) => "already required:",
        (false, true) => "would require",
        (false, false) => "required",
    };
    let text = format!("{done} {}", escape(&description(&plan)));
    context.out.result(&json, text)
}

pub(super) async fn waive(args: RequirementOptions, context: &Context) -> CommandResult {
    let plan = args.plan(&context.client).await?;
    if plan.is_set {
        plan.change(&context.client(args.dry_run), false, None)
            .await?;
    }
    let json = to_json(&plan, false, args.dry_run, &context.client);
    let done = match (plan.is_set, args.dry_run) {
        (false, _) => "not required:",
        (true, true) => "would waive",
        (true, false) => "waived",
    };
    let text = format!("{done} {}", escape(&description(&plan)));
    context.out.result(&json, text)
}

fn users_table(affected: &Impact) -> String {
    let mut table = TextTable::new(&["affected user", "has MFA"]);
    for user in &affected.users {
        table.row([&*user.login_name, yes_or_no(user.has_second_factor)]);
    }
    table.to_string()
}

/// Describes a policy, as in `MFA for the group staff`.
fn description(plan: &Plan) -> String {
    let what = match plan.requirement {
        LoginRequirement::SecondFactor => "MFA",
        LoginRequirement::FreshLogin => "re-authentication",
    };
    match &plan.scope {
        Scope::Group(name) => format!("{what} for the group {name}"),
        Scope::App(name) => format!("{what} for the app {name}"),
        Scope::Roles => format!("{what} for all users with a role"),
        Scope::Everybody => format!("{what} for all users"),
    }
}

/// JSON output after the policy was set or removed.
fn to_json(plan: &Plan, is_required: bool, dry_run: bool, client: &Client) -> Value {
    let (kind, name) = match &plan.scope {
        Scope::Group(name) => ("group", name.as_str()),
        Scope::App(name) => ("app", name.as_str()),
        Scope::Roles => ("roles", ""),
        Scope::Everybody => ("everybody", ""),
    };
    json!({
        "requirement": match plan.requirement {
            LoginRequirement::SecondFactor => "second_factor",
            LoginRequirement::FreshLogin => "fresh_login",
        },
        "of": kind,
        "name": name,
        "required": is_required,
        "changed": is_required != plan.is_set,
        "dry_run": dry_run,
        "revision": client.session_revision(),
    })
}
