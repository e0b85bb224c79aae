//! `quorid mfa require` and `quorid mfa waive`: set and remove login requirements.

use clap::{ArgGroup, Args};
use quorid_api::{
    Client, Error, Reason,
    proto::{
        Policy, PolicyChange, PolicyImpact, RemovePolicyRequest, SetPolicyRequest,
        policy::{Requirement, Scope},
    },
};
use quorid_lab::table::TextTable;
use serde_json::{Value, json};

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
    fn policy(&self) -> Policy {
        let requirement = if self.fresh_login {
            Requirement::Reauthentication
        } else {
            Requirement::Mfa
        };
        let (scope, name) = match (&self.group, &self.app) {
            (Some(group), _) => (Scope::Group, group.as_str()),
            (None, Some(app)) => (Scope::App, app.as_str()),
            (None, None) if self.everybody => (Scope::Everybody, ""),
            (None, None) => (Scope::Roles, ""),
        };
        Policy {
            requirement: requirement.into(),
            scope: scope.into(),
            name: name.to_owned(),
        }
    }
}

pub(super) async fn require(args: RequireLoginArgs, context: &Context) -> CommandResult {
    let client = &context.client;
    let dry_run = args.requirement.dry_run;
    let requested = args.requirement.policy();
    let request = |dry_run| SetPolicyRequest {
        requirement: requested.requirement,
        scope: requested.scope,
        name: requested.name.clone(),
        dry_run,
        request_id: String::new(),
    };
    let PolicyChange {
        policy,
        changed,
        impact,
    } = client.set_policy(request(true)).await.map_err(failure)?;
    let policy = policy.unwrap_or_default();
    let impact = impact.unwrap_or_default();
    if !context.out.is_json() && !impact.users.is_empty() {
        context.out.line(users_table(&impact))?;
    }
    let listed = impact.users.len() as u64;
    if listed < impact.user_count {
        let count = impact.user_count;
        let note = format!("only the first {listed} of {count} affected users are listed");
        context.out.note(&note);
    }
    context.out.warn_all(impact.warnings);
    if changed && !dry_run {
        if !args.yes && impact.user_count > 0 {
            let question = format!("Require {}?", description(&policy));
            let refusal =
                "nothing was changed: the requirement affects users, so it needs confirmation";
            confirm(question, refusal).await?;
        }
        client.set_policy(request(false)).await.map_err(failure)?;
    }
    let mut json = to_json(&policy, changed, dry_run, client);
    json["required"] = true.into();
    json["persons"] = impact
        .users
        .iter()
        .map(|user| json!({"login_name": user.login_name, "has_second_factor": user.has_mfa}))
        .collect();
    json["tokens_needed"] = impact.tokens_needed.into();
    let done = match (changed, dry_run) {
        (false, _) => "already required:",
        (true, true) => "would require",
        (true, false) => "required",
    };
    let text = format!("{done} {}", escape(&description(&policy)));
    context.out.result(&json, text)
}

pub(super) async fn waive(args: RequirementOptions, context: &Context) -> CommandResult {
    let client = &context.client;
    let requested = args.policy();
    let request = RemovePolicyRequest {
        requirement: requested.requirement,
        scope: requested.scope,
        name: requested.name,
        dry_run: args.dry_run,
        request_id: String::new(),
    };
    let removed = client.remove_policy(request).await.map_err(failure)?;
    let policy = removed.policy.unwrap_or_default();
    let mut json = to_json(&policy, removed.changed, args.dry_run, client);
    json["required"] = false.into();
    let done = match (removed.changed, args.dry_run) {
        (false, _) => "not required:",
        (true, true) => "would waive",
        (true, false) => "waived",
    };
    let text = format!("{done} {}", escape(&description(&policy)));
    context.out.result(&json, text)
}

/// Reports missing single sign-on, and an account that is not an app, as usage errors.
fn failure(error: Error) -> CommandFailure {
    let Error::Rejected(rejected) = &error else {
        return error.into();
    };
    let hint = if rejected.reason == Reason::InvalidSetting {
        "quorid sso init https://id.example.org"
    } else if rejected.reason == Reason::InvalidValue {
        "quorid app list"
    } else {
        return error.into();
    };
    CommandFailure::usage(rejected.message.clone()).hint(hint)
}

fn users_table(impact: &PolicyImpact) -> String {
    let mut table = TextTable::new(&["affected user", "has MFA"]);
    for user in &impact.users {
        table.row([&*user.login_name, yes_or_no(user.has_mfa)]);
    }
    table.to_string()
}

/// Describes a policy, as in `MFA for the group staff`.
fn description(policy: &Policy) -> String {
    let what = match policy.requirement() {
        Requirement::Mfa | Requirement::Unspecified => "MFA",
        Requirement::Reauthentication => "re-authentication",
    };
    let name = &policy.name;
    match policy.scope() {
        Scope::Group => format!("{what} for the group {name}"),
        Scope::App => format!("{what} for the app {name}"),
        Scope::Roles => format!("{what} for all users with a role"),
        Scope::Everybody | Scope::Unspecified => format!("{what} for all users"),
    }
}

/// The JSON output that setting and removing a policy have in common.
fn to_json(policy: &Policy, changed: bool, dry_run: bool, client: &Client) -> Value {
    json!({
        "requirement": match policy.requirement() {
            Requirement::Mfa | Requirement::Unspecified => "second_factor",
            Requirement::Reauthentication => "fresh_login",
        },
        "of": match policy.scope() {
            Scope::Group => "group",
            Scope::App => "app",
            Scope::Roles => "roles",
            Scope::Everybody | Scope::Unspecified => "everybody",
        },
        "name": policy.name,
        "changed": changed,
        "dry_run": dry_run,
        "revision": client.session_revision(),
    })
}
