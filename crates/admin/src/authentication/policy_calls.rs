//! gRPC service `quorid.v1.Factors`: authentication policies.

use quorid_api::{
    AccountName, GroupName, Reason,
    proto::{
        self, ListPoliciesRequest, ListPoliciesResponse, PolicyChange, PolicyImpact, PolicyUser,
        RemovePolicyRequest, SetPolicyRequest, policy::Requirement,
    },
};
use quorid_directory::{LoginRequirement, has_second_factor};
use quorid_service::{ReadConsistency, Reader, ServiceError};

use super::{
    policy::{self, Policy, PolicyError, Scope},
    requirement::{AffectedUser, Impact},
};
use crate::{
    Error, ErrorKind,
    call::{Call, CallResult},
    convert,
    status::{CallError, RequestError},
};

/// Maximum size of the list of affected users, in bytes. gRPC clients accept 4 MiB by default.
const USERS_BYTES_MAX: usize = 3_000_000;
/// Size of an encoded [`PolicyUser`] apart from the username, in bytes.
const USER_OVERHEAD_BYTES: usize = 8;
/// Number of users that one step of a search returns.
const SEARCH_STEP: usize = 1_000;

impl Call<'_> {
    pub(crate) async fn list_policies(
        self,
        _: ListPoliciesRequest,
    ) -> CallResult<ListPoliciesResponse> {
        let policies = Policy::list(self.service, self.caller, usize::MAX).await?;
        self.at_current_revision(ListPoliciesResponse {
            policies: policies.iter().map(message).collect(),
        })
    }

    pub(crate) async fn set_policy(self, request: SetPolicyRequest) -> CallResult<PolicyChange> {
        self.change_policy(request, true).await
    }

    pub(crate) async fn remove_policy(
        self,
        request: RemovePolicyRequest,
    ) -> CallResult<PolicyChange> {
        let request = SetPolicyRequest {
            requirement: request.requirement,
            scope: request.scope,
            name: request.name,
            dry_run: request.dry_run,
            request_id: request.request_id,
        };
        self.change_policy(request, false).await
    }

    async fn change_policy(
        self,
        request: SetPolicyRequest,
        is_required: bool,
    ) -> CallResult<PolicyChange> {
        let id = convert::request_id(&request.request_id)?;
        let mut caller = self.caller.clone();
        caller.dry_run |= request.dry_run;
        policy::authorize(self.service, &caller).await?;
        let objects = self.service.objects();
        let reader = objects.reader(&caller, ReadConsistency::Linearizable);
        let policy = parse(&reader.await?, &request)?;
        let changed = policy
            .change(self.frontend, &caller, is_required, id)
            .await?;
        let impact = if is_required && caller.dry_run {
            let reader = objects.reader(&caller, ReadConsistency::Stale).await?;
            Some(impact(&reader, &policy).await?)
        } else {
            None
        };
        self.at_current_revision(PolicyChange {
            policy: Some(message(&policy)),
            changed,
            impact,
        })
    }
}

fn parse(reader: &Reader, request: &SetPolicyRequest) -> Result<Policy, CallError> {
    use proto::policy::Scope as Requested;
    let invalid = |field, expected| CallError::from(RequestError::expected(field, expected));
    let requirement = match request.requirement() {
        Requirement::Mfa => LoginRequirement::SecondFactor,
        Requirement::Reauthentication => LoginRequirement::FreshLogin,
        Requirement::Unspecified => return Err(invalid("requirement", "mfa or reauthentication")),
    };
    let name = request.name.as_str();
    let find = |selector, reason, kind| -> Result<_, CallError> {
        let missing = || {
            Error::new(
                ErrorKind::NotFound(reason),
                format!("there is no {kind} `{name}`"),
            )
        };
        Ok(reader.find(&selector)?.ok_or_else(missing)?)
    };
    let scope = match (request.scope(), name) {
        (Requested::Unspecified, _) => {
            return Err(invalid("scope", "everybody, roles, group or app"));
        }
        (Requested::Everybody, "") => Scope::Everybody,
        (Requested::Roles, "") => Scope::Roles,
        (Requested::Everybody | Requested::Roles, _) => {
            return Err(invalid("name", "no name for this scope"));
        }
        (Requested::Group | Requested::App, "") => {
            return Err(invalid("name", "the name or ID of the group or app"));
        }
        (Requested::Group, _) => {
            let group = convert::group_name(&GroupName::meant_by(name).to_string())?;
            Scope::Group(find(group, Reason::GroupNotFound, "group")?)
        }
        (Requested::App, _) => {
            let app = convert::account_name(&AccountName::meant_by(name).to_string())?;
            Scope::App(find(app, Reason::AccountNotFound, "app")?)
        }
    };
    Ok(Policy { requirement, scope })
}

async fn impact(reader: &Reader, policy: &Policy) -> Result<PolicyImpact, ServiceError> {
    let filter = policy.affected_users(reader).await?;
    let mut search = reader.search(filter, None).await?;
    let mut users = Vec::new();
    while !search.has_ended() {
        let found = reader.next(&mut search, SEARCH_STEP).await?;
        users.extend(found.iter().map(|user| AffectedUser {
            login_name: user.username().to_owned(),
            has_second_factor: has_second_factor(user),
        }));
    }
    let impact = Impact::among(users, policy.requirement, policy.is_for_app());
    let without_mfa = impact.users.iter().filter(|user| !user.has_second_factor);
    let mut bytes = 0;
    let listed = impact.users.iter().take_while(|user| {
        bytes += user.login_name.len() + USER_OVERHEAD_BYTES;
        bytes <= USERS_BYTES_MAX
    });
    let listed = listed.map(|user| PolicyUser {
        login_name: user.login_name.clone(),
        has_mfa: user.has_second_factor,
    });
    Ok(PolicyImpact {
        user_count: impact.users.len() as u64,
        without_mfa_count: without_mfa.count() as u64,
        users: listed.collect(),
        tokens_needed: impact.need_tokens(),
        warnings: impact.warnings(),
    })
}

fn message(policy: &Policy) -> proto::Policy {
    let requirement = match policy.requirement {
        LoginRequirement::SecondFactor => Requirement::Mfa,
        LoginRequirement::FreshLogin => Requirement::Reauthentication,
    };
    let scope = match policy.scope {
        Scope::Everybody => proto::policy::Scope::Everybody,
        Scope::Roles => proto::policy::Scope::Roles,
        Scope::Group(_) => proto::policy::Scope::Group,
        Scope::App(_) => proto::policy::Scope::App,
    };
    proto::Policy {
        requirement: requirement.into(),
        scope: scope.into(),
        name: policy
            .object()
            .map_or("", |object| object.name())
            .to_owned(),
    }
}

impl From<PolicyError> for CallError {
    fn from(error: PolicyError) -> Self {
        match error {
            PolicyError::NotForEverybody | PolicyError::NotAnApp(_) => {
                Error::invalid(error.to_string()).into()
            }
            PolicyError::WithoutSso => {
                Error::refused(Reason::InvalidSetting, error.to_string()).into()
            }
            PolicyError::Plan(error) => error.into(),
            PolicyError::Failed(error) => error.into(),
        }
    }
}
