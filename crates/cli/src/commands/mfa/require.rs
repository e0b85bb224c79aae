//! `quorid mfa require` and `quorid mfa waive`: set and remove login requirements.

use clap::{ArgGroup, Args};
use quorid_admin::{
    apps::stored::to_service,
    authentication::requirement::{Impact, Scope, WITHOUT_SSO},
    model::names::Names,
};
use quorid_api::{
    AccountName, AttributeEdit, Client, Error, GroupName, MemberChanges, Read, SettingChange,
    UpdateAccount, UpdateGroup,
};
use quorid_directory::{DirectorySetting, LoginRequirement, is_api, is_app};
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

pub(super) async fn require(args: RequireLoginArgs, context: &Context) -> CommandResult {
    let client = &context.client;
    let dry_run = args.requirement.dry_run;
    if client.sso().await?.issuer.is_empty() {
        return Err(
            CommandFailure::usage(WITHOUT_SSO).hint("quorid sso init https://id.example.org")
        );
    }
    let stored = StoredLoginRequirement::read(&args.requirement, client).await?;
    let affected = Impact::read(client, stored.requirement, &stored.scope()).await?;
    if !context.out.is_json() && !affected.users.is_empty() {
        context.out.line(users_table(&affected))?;
    }
    context.out.warn_all(affected.warnings());
    if !stored.is_set {
        let needs_confirmation = !dry_run && !args.yes && !affected.users.is_empty();
        if needs_confirmation {
            let question = format!("Require {}?", stored.description());
            let refusal =
                "nothing was changed: the requirement affects users, so it needs confirmation";
            confirm(question, refusal).await?;
        }
        stored.change(true, &context.client(dry_run)).await?;
    }
    let mut json = stored.json(true, dry_run, client);
    json["persons"] = json!(affected.users);
    json["tokens_needed"] = affected.need_tokens().into();
    let done = match (stored.is_set, dry_run) {
        (true, _) => "already required:",
        (false, true) => "would require",
        (false, false) => "required",
    };
    let text = format!("{done} {}", escape(&stored.description()));
    context.out.result(&json, text)
}

pub(super) async fn waive(args: RequirementOptions, context: &Context) -> CommandResult {
    let stored = StoredLoginRequirement::read(&args, &context.client).await?;
    if stored.is_set {
        stored.change(false, &context.client(args.dry_run)).await?;
    }
    let json = stored.json(false, args.dry_run, &context.client);
    let done = match (stored.is_set, args.dry_run) {
        (false, _) => "not required:",
        (true, true) => "would waive",
        (true, false) => "waived",
    };
    let text = format!("{done} {}", escape(&stored.description()));
    context.out.result(&json, text)
}

/// Whether a cluster setting that is a flag is on.
async fn is_enabled(setting: DirectorySetting, client: &Client) -> CommandResult<bool> {
    let name = setting.as_str();
    let settings = client.settings().await?;
    Ok(settings
        .iter()
        .any(|stored| stored.name == name && stored.value != 0))
}

fn users_table(affected: &Impact) -> String {
    let mut table = TextTable::new(&["affected user", "has MFA"]);
    for user in &affected.users {
        table.row([&*user.login_name, yes_or_no(user.has_second_factor)]);
    }
    table.to_string()
}

/// Group, app or setting of the directory that stores a requirement for logins.
enum LoginRequirementHolder {
    /// The group with this name stores the requirement in an attribute.
    Group(String),
    /// The app with this username stores the requirement in an attribute.
    App(String),
    /// This setting of the directory stores the requirement for all users with a role.
    Roles(DirectorySetting),
    /// This setting of the directory stores the requirement for all users.
    Everybody(DirectorySetting),
}

/// A requirement for logins as the directory stores it before the command's change.
struct StoredLoginRequirement {
    requirement: LoginRequirement,
    holder: LoginRequirementHolder,
    is_set: bool,
    /// The names that the built-in attributes have in this directory.
    names: Names,
}

impl StoredLoginRequirement {
    async fn read(options: &RequirementOptions, client: &Client) -> CommandResult<Self> {
        let requirement = if options.fresh_login {
            LoginRequirement::FreshLogin
        } else {
            LoginRequirement::SecondFactor
        };
        let names = Names::read(client, Read::Linearizable).await?;
        let (holder, is_set) = if let Some(name) = &options.group {
            let name = GroupName::meant_by(name);
            let group = client.get_group(&name, Read::Linearizable).await?;
            let is_set = names.is_set(&group.attributes, requirement.attribute());
            (LoginRequirementHolder::Group(group.group_name), is_set)
        } else if let Some(name) = &options.app {
            let app = AccountName::meant_by(name);
            let mut app = client.get_account(&app, Read::Linearizable).await?;
            names.normalize(&mut app.attributes);
            let service = to_service(&app);
            // An API can require MFA, but not re-authentication.
            let applies = is_app(&service) || (is_api(&service) && !options.fresh_login);
            if !applies {
                let why = format!("`{name}` is not an app, because it has no redirect URI");
                return Err(CommandFailure::usage(why).hint("quorid app list"));
            }
            let is_set = requirement.is_set_by(&service);
            (LoginRequirementHolder::App(app.login_name), is_set)
        } else if options.everybody
            // Only MFA has such a setting, but clap rejects --everybody with --reauthenticate.
            && let Some(setting) = requirement.setting_for_everybody()
        {
            let is_set = is_enabled(setting, client).await?;
            (LoginRequirementHolder::Everybody(setting), is_set)
        } else {
            // --roles is the only option left.
            let setting = requirement.setting_for_roles();
            let is_set = is_enabled(setting, client).await?;
            (LoginRequirementHolder::Roles(setting), is_set)
        };
        Ok(Self {
            requirement,
            holder,
            is_set,
            names,
        })
    }

    fn scope(&self) -> Scope {
        match &self.holder {
            LoginRequirementHolder::Group(name) => {
                let name = GroupName::Name(name.clone());
                Scope::Group(Some(name), MemberChanges::default())
            }
            LoginRequirementHolder::App(name) => Scope::App(AccountName::Login(name.clone())),
            LoginRequirementHolder::Roles(_) => Scope::Roles,
            LoginRequirementHolder::Everybody(_) => Scope::Everybody,
        }
    }

    /// Sets the requirement if `is_required`, or else removes it.
    async fn change(&self, is_required: bool, client: &Client) -> Result<(), Error> {
        let attribute = self.names.by_number(self.requirement.attribute());
        let edits = vec![if is_required {
            AttributeEdit::replace(attribute, ["true".to_owned()])
        } else {
            AttributeEdit::clear(attribute)
        }];
        match &self.holder {
            LoginRequirementHolder::Group(name) => {
                let change = UpdateGroup {
                    group: GroupName::Name(name.clone()),
                    etag: None,
                    edits,
                    request_id: None,
                };
                client.update_group(change).await.map(drop)
            }
            LoginRequirementHolder::App(name) => {
                let unchanged = UpdateAccount::of(AccountName::Login(name.clone()));
                let change = UpdateAccount { edits, ..unchanged };
                client.update_account(change).await.map(drop)
            }
            LoginRequirementHolder::Roles(setting) | LoginRequirementHolder::Everybody(setting) => {
                // Settings have no server-side dry run.
                if client.is_dry_run() {
                    return Ok(());
                }
                let change = SettingChange {
                    name: setting.as_str().to_owned(),
                    value: Some(is_required.into()),
                };
                client.change_settings(vec![change], None).await.map(drop)
            }
        }
    }

    /// Describes the requirement, as in `MFA for the group staff`.
    fn description(&self) -> String {
        let what = match self.requirement {
            LoginRequirement::SecondFactor => "MFA",
            LoginRequirement::FreshLogin => "re-authentication",
        };
        match &self.holder {
            LoginRequirementHolder::Group(name) => format!("{what} for the group {name}"),
            LoginRequirementHolder::App(name) => format!("{what} for the app {name}"),
            LoginRequirementHolder::Roles(_) => format!("{what} for all users with a role"),
            LoginRequirementHolder::Everybody(_) => format!("{what} for all users"),
        }
    }

    /// JSON output after the requirement was set or removed.
    fn json(&self, is_required: bool, dry_run: bool, client: &Client) -> Value {
        let (kind, name) = match &self.holder {
            LoginRequirementHolder::Group(name) => ("group", name.as_str()),
            LoginRequirementHolder::App(name) => ("app", name.as_str()),
            LoginRequirementHolder::Roles(_) => ("roles", ""),
            LoginRequirementHolder::Everybody(_) => ("everybody", ""),
        };
        json!({
            "requirement": match self.requirement {
                LoginRequirement::SecondFactor => "second_factor",
                LoginRequirement::FreshLogin => "fresh_login",
            },
            "of": kind,
            "name": name,
            "required": is_required,
            "changed": is_required != self.is_set,
            "dry_run": dry_run,
            "revision": client.session_revision(),
        })
    }
}
