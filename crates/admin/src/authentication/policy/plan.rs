//! Sets or removes a policy, for the API and the console.

use quorid_api::{
    AccountName, AttributeEdit, Client, GroupName, Read, SettingChange, UpdateAccount, UpdateGroup,
};
use quorid_directory::{DirectorySetting, LoginRequirement, RequestId};
use uuid::Uuid;

use super::{PolicyError, can_hold};
use crate::{
    Error, Result, apps::stored::to_service, authentication::requirement::WITHOUT_SSO,
    model::names::Names,
};

/// The users to whom a policy applies.
pub enum Scope {
    /// All users.
    Everybody,
    /// The users who have a role.
    Roles,
    /// The members of the group with this name, including those of nested groups.
    Group(String),
    /// The users who log in to the app, or for the API, with this name.
    App(String),
}

/// A policy as the directory stores it before a change.
pub struct Plan {
    /// The policy's requirement.
    pub requirement: LoginRequirement,
    /// Its target. A group or an app has its stored name, even if it was given by ID.
    pub scope: Scope,
    /// Whether the policy was set when it was read.
    pub is_set: bool,
    /// The names that the built-in attributes have in this directory.
    names: Names,
}

impl Plan {
    /// Reads whether a policy is set. Rejects a requirement that does not exist for the scope.
    pub async fn read(
        client: &Client,
        requirement: LoginRequirement,
        scope: Scope,
    ) -> Result<Self> {
        let names = Names::read(client, Read::Linearizable).await?;
        let (scope, is_set) = match scope {
            Scope::Everybody => {
                let setting = setting_for_everybody(requirement)?;
                (Scope::Everybody, is_enabled(client, setting).await?)
            }
            Scope::Roles => {
                let setting = requirement.setting_for_roles();
                (Scope::Roles, is_enabled(client, setting).await?)
            }
            Scope::Group(name) => {
                let name = GroupName::meant_by(&name);
                let group = client.get_group(&name, Read::Linearizable).await?;
                let is_set = names.is_set(&group.attributes, requirement.attribute());
                (Scope::Group(group.group_name), is_set)
            }
            Scope::App(name) => {
                let app = AccountName::meant_by(&name);
                let mut app = client.get_account(&app, Read::Linearizable).await?;
                names.normalize(&mut app.attributes);
                let service = to_service(&app);
                if !can_hold(&service, requirement) {
                    let why = PolicyError::NotAnApp(app.login_name).to_string();
                    return Err(Error::invalid(why).hint("quorid app list"));
                }
                (Scope::App(app.login_name), requirement.is_set_by(&service))
            }
        };
        Ok(Self {
            requirement,
            scope,
            is_set,
            names,
        })
    }

    /// Sets the policy if `is_required`, or else removes it. Supports dry runs.
    pub async fn change(
        &self,
        client: &Client,
        is_required: bool,
        request: Option<RequestId>,
    ) -> Result {
        let request_id = request.as_ref().map(RequestId::uuid);
        let attribute = self.names.by_number(self.requirement.attribute());
        let edits = vec![if is_required {
            AttributeEdit::replace(attribute, ["true".to_owned()])
        } else {
            AttributeEdit::clear(attribute)
        }];
        match &self.scope {
            Scope::Everybody => {
                let setting = setting_for_everybody(self.requirement)?;
                change_setting(client, setting, is_required, request_id).await?;
            }
            Scope::Roles => {
                let setting = self.requirement.setting_for_roles();
                change_setting(client, setting, is_required, request_id).await?;
            }
            Scope::Group(name) => {
                let change = UpdateGroup {
                    group: GroupName::Name(name.clone()),
                    etag: None,
                    edits,
                    request_id,
                };
                client.update_group(change).await?;
            }
            Scope::App(name) => {
                let unchanged = UpdateAccount::of(AccountName::Login(name.clone()));
                let change = UpdateAccount {
                    edits,
                    request_id,
                    ..unchanged
                };
                client.update_account(change).await?;
            }
        }
        Ok(())
    }
}

/// Checks that single sign-on is set up, without which users cannot meet a requirement.
pub async fn check_sso(client: &Client) -> Result {
    if client.sso().await?.issuer.is_empty() {
        return Err(Error::invalid(WITHOUT_SSO).hint("quorid sso init https://id.example.org"));
    }
    Ok(())
}

fn setting_for_everybody(requirement: LoginRequirement) -> Result<DirectorySetting> {
    let setting = requirement.setting_for_everybody();
    setting.ok_or_else(|| Error::invalid(PolicyError::NotForEverybody.to_string()))
}

async fn is_enabled(client: &Client, setting: DirectorySetting) -> Result<bool> {
    let name = setting.as_str();
    let settings = client.settings().await?;
    Ok(settings
        .iter()
        .any(|stored| stored.name == name && stored.value != 0))
}

async fn change_setting(
    client: &Client,
    setting: DirectorySetting,
    is_on: bool,
    request_id: Option<Uuid>,
) -> Result {
    // `ChangeSettings` has no dry run.
    if client.is_dry_run() {
        return Ok(());
    }
    let change = SettingChange {
        name: setting.as_str().to_owned(),
        value: Some(is_on.into()),
    };
    client.change_settings(vec![change], request_id).await?;
    Ok(())
}
