//! Lists, sets and removes authentication policies.
//!
//! A *policy* requires MFA or re-authentication of some users. For everybody and for roles, it is a
//! directory setting; for a group or an app, it is a flag on that object.
//!
//! [`Policy`] reads a server's own directory. All interfaces write through [`plan::Plan`].

pub mod plan;

use std::sync::Arc;

use quorid_directory::{
    AttributeValue, DirectoryObject, DirectorySetting, LoginRequirement, ObjectKind, ROLE,
    RequestId, Role, SECOND_FACTORS, SearchFilter, access::OpenTo, is_api, is_app,
};
use quorid_frontend::Frontend;
use quorid_service::{
    Caller, DirectoryService, ReadConsistency, Reader, ServiceError, SettingValue, SsoAvailability,
};

use self::plan::Plan;
use super::requirement::WITHOUT_SSO;

/// A requirement for the logins of some users. It may or may not be set.
pub struct Policy {
    /// The policy's requirement.
    pub requirement: LoginRequirement,
    /// Its target.
    pub scope: Scope,
}

/// The users to whom a policy applies.
pub enum Scope {
    /// All users.
    Everybody,
    /// The users who have a role.
    Roles,
    /// The members of this group, including those of nested groups.
    Group(DirectoryObject),
    /// The users who log in to this app, or for this API.
    App(DirectoryObject),
}

/// Reason why a policy was not set or removed.
#[derive(Debug, thiserror::Error)]
pub enum PolicyError {
    /// There is no setting that requires re-authentication of everybody.
    #[error("re-authentication can be required only for roles, a group or an app")]
    NotForEverybody,
    /// Users do not log in to the account with this name.
    #[error("`{0}` is not an app, because it has no redirect URI")]
    NotAnApp(String),
    /// Users could not meet the requirement.
    #[error("{}", WITHOUT_SSO)]
    WithoutSso,
    /// A request of the plan has failed.
    #[error(transparent)]
    Plan(#[from] crate::Error),
    /// Any other reason.
    #[error(transparent)]
    Failed(#[from] ServiceError),
}

impl Policy {
    /// Returns the policies that are set, with at most `limit` groups and apps for each
    /// requirement.
    pub async fn list(
        service: &DirectoryService,
        caller: &Caller,
        limit: usize,
    ) -> Result<Vec<Self>, ServiceError> {
        let settings = service.cluster().settings(caller).await?.value;
        // Reading the settings has waited for all acknowledged changes.
        let objects = service.objects();
        let reader = objects.reader(caller, ReadConsistency::Stale).await?;
        let mut policies = Vec::new();
        for requirement in LoginRequirement::ALL {
            for scope in [Scope::Everybody, Scope::Roles] {
                let policy = Self { requirement, scope };
                if policy.is_enabled_in(&settings) {
                    policies.push(policy);
                }
            }
            let enabled = AttributeValue::Text("true".to_owned());
            let has_flag = SearchFilter::equal(requirement.attribute(), enabled);
            for object in reader.all(has_flag, limit).await? {
                let scope = if object.kind == ObjectKind::Group {
                    Scope::Group(object)
                } else {
                    Scope::App(object)
                };
                policies.push(Self { requirement, scope });
            }
        }
        Ok(policies)
    }

    /// Rejects a requirement that does not exist for the scope.
    pub fn validate(&self) -> Result<(), PolicyError> {
        match &self.scope {
            Scope::Everybody if self.setting().is_none() => Err(PolicyError::NotForEverybody),
            Scope::App(app) if !can_hold(app, self.requirement) => {
                Err(PolicyError::NotAnApp(app.name().to_owned()))
            }
            Scope::Everybody | Scope::Roles | Scope::Group(_) | Scope::App(_) => Ok(()),
        }
    }

    /// Sets the policy if `is_required`, or else removes it. Returns whether that was a change.
    pub async fn change(
        &self,
        frontend: &Arc<Frontend>,
        caller: &Caller,
        is_required: bool,
        request: Option<RequestId>,
    ) -> Result<bool, PolicyError> {
        let service = &frontend.service;
        authorize(service, caller).await?;
        self.validate()?;
        if is_required && matches!(service.sso().availability()?, SsoAvailability::Off) {
            return Err(PolicyError::WithoutSso);
        }
        // A dry run is a property of the caller, so the server validates changes of settings too.
        let client = crate::client(frontend, caller.clone());
        let scope = match &self.scope {
            Scope::Everybody => plan::Scope::Everybody,
            Scope::Roles => plan::Scope::Roles,
            Scope::Group(group) => plan::Scope::Group(group.id.to_string()),
            Scope::App(app) => plan::Scope::App(app.id.to_string()),
        };
        let plan = Plan::read(&client, self.requirement, scope).await?;
        // With a used key, the command returns the first result, or rejects another request.
        if plan.is_set == is_required && !service.is_key_used(caller, request).await? {
            return Ok(false);
        }
        plan.change(&client, is_required, request).await?;
        Ok(true)
    }

    /// Creates the filter for the users whose logins the policy changes.
    pub async fn affected_users(&self, reader: &Reader) -> Result<SearchFilter, ServiceError> {
        let mut conditions = vec![SearchFilter::Kinds(ObjectKind::USERS)];
        match &self.scope {
            Scope::Everybody => {}
            Scope::Roles => {
                let has_role = Role::ALL.map(|role| {
                    SearchFilter::equal(ROLE, AttributeValue::Text(role.as_str().to_owned()))
                });
                let groups = reader.groups_by_name(SearchFilter::Or(has_role.into()));
                conditions.push(member_of_any(&groups.await?));
            }
            Scope::Group(group) => conditions.push(member_of_any(std::slice::from_ref(group))),
            Scope::App(app) => {
                if let OpenTo::Groups(groups) = reader.open_to(app).await? {
                    conditions.push(member_of_any(&groups));
                }
                // Users who have MFA are already asked for it at every app.
                if self.requirement == LoginRequirement::SecondFactor {
                    conditions.push(SearchFilter::Not(Box::new(SearchFilter::Present {
                        attribute: SECOND_FACTORS,
                    })));
                }
            }
        }
        Ok(SearchFilter::And(conditions))
    }

    /// Whether the policy applies only to opening one app.
    pub fn is_for_app(&self) -> bool {
        matches!(self.scope, Scope::App(_))
    }

    /// The group or app that stores the policy, if it is for one.
    pub fn object(&self) -> Option<&DirectoryObject> {
        match &self.scope {
            Scope::Group(object) | Scope::App(object) => Some(object),
            Scope::Everybody | Scope::Roles => None,
        }
    }

    fn setting(&self) -> Option<DirectorySetting> {
        match self.scope {
            Scope::Everybody => self.requirement.setting_for_everybody(),
            Scope::Roles => Some(self.requirement.setting_for_roles()),
            Scope::Group(_) | Scope::App(_) => None,
        }
    }

    fn is_enabled_in(&self, settings: &[SettingValue]) -> bool {
        let mut enabled = settings.iter().filter(|entry| entry.value != 0);
        enabled.any(|entry| Some(entry.setting) == self.setting())
    }
}

/// Checks that the client may change policies.
pub(super) async fn authorize(
    service: &DirectoryService,
    caller: &Caller,
) -> Result<(), ServiceError> {
    let what = "changing an authentication policy";
    service.permissions().authorize_admin(caller, what).await?;
    Ok(())
}

/// Whether an account can be the scope of a requirement.
fn can_hold(account: &DirectoryObject, requirement: LoginRequirement) -> bool {
    // A flag that is set must stay removable, even if its account is no longer an app.
    if is_app(account) || requirement.is_set_by(account) {
        return true;
    }
    // An API can require MFA, but not re-authentication.
    is_api(account) && requirement == LoginRequirement::SecondFactor
}

fn member_of_any(groups: &[DirectoryObject]) -> SearchFilter {
    let each = groups.iter().map(|group| SearchFilter::MemberOf {
        group: group.id,
        at_any_depth: true,
    });
    SearchFilter::Or(each.collect())
}
