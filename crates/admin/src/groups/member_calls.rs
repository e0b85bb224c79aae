//! The methods of `quorid.v1.Directory` that add and remove members.

use std::time::Duration;

use quorid_api::{
    AccountName, GroupName,
    proto::{
        self, AddMembersRequest, ChangeMembersRequest, DirectoryGroup, NewMembers,
        RemoveMemberRequest,
    },
};
use quorid_directory::{GroupMemberEdits, ObjectKind, ObjectSelector, TimedMembers};
use quorid_service::{ChangeRequest, ReadConsistency};

use super::resource_calls::message;
use crate::{
    call::{Call, CallResult},
    convert,
    model::resource::wrong_kind,
    status::{CallError, RequestError},
};

/// Maximum number of members in a request. One with a request ID must fit into a single command.
const MEMBERS_MAX: usize = 1_000;
/// Longest temporary membership, in ms.
const DURATION_MAX_MS: u64 = 100 * 365 * 24 * 60 * 60 * 1_000;

impl Call<'_> {
    pub(crate) async fn add_members(
        self,
        request: AddMembersRequest,
    ) -> CallResult<DirectoryGroup> {
        let group = convert::group_name(&request.name)?;
        let expected_version = convert::expected_version(&request.etag)?;
        let id = convert::request_id(&request.request_id)?;
        let has_term = has_term(&request)?;
        let members = self.new_members(request.new_members).await?;
        if members.is_empty() {
            return Err(RequestError::expected("members", "at least one member").into());
        }
        let changed = if has_term {
            let expires = request.expire_time.map(|time| {
                let range = self.service.time()..self.service.time().after(DURATION_MAX_MS);
                let time = convert::parse_time(time).filter(|time| range.contains(time));
                time.ok_or_else(|| {
                    RequestError::expected("expire_time", "a time within the next 100 years")
                })
            });
            let timed = TimedMembers {
                group,
                expected_version,
                members,
                duration_ms: request.duration.map(duration_ms).transpose()?,
                expires: expires.transpose()?,
                reason: convert::reason(&request.reason)?,
            };
            let groups = self.service.groups();
            groups.add_timed_members(self.caller, timed, id).await?
        } else {
            let change = ChangeRequest {
                expected_version,
                members: Some(GroupMemberEdits {
                    add: members,
                    remove: Vec::new(),
                }),
                request: id,
                ..ChangeRequest::new(group, Vec::new())
            };
            self.service.objects().modify(self.caller, change).await?
        };
        let mut group = changed.map(|shown| message(&shown));
        self.clear_provisional(&mut group.value.etag, None);
        Ok(group)
    }

    pub(crate) async fn remove_member(self, request: RemoveMemberRequest) -> CallResult<()> {
        let mut is_group = request.kind() == proto::ObjectKind::Group;
        if !is_group && let Ok(id) = request.member.parse() {
            let objects = self.service.objects();
            let reader = objects.reader(self.caller, ReadConsistency::Linearizable);
            let member = reader.await?.object(&id)?;
            is_group = member.is_some_and(|member| member.kind == ObjectKind::Group);
        }
        let member = if is_group {
            GroupName::meant_by(&request.member).to_string()
        } else {
            AccountName::meant_by(&request.member).to_string()
        };
        let change = ChangeMembersRequest {
            name: request.name,
            etag: request.etag,
            remove: vec![member],
            request_id: request.request_id,
            ..ChangeMembersRequest::default()
        };
        Ok(self.change_members(change).await?.map(drop))
    }

    /// Parses the lists of a request, and rejects an account that is in the list of the other kind.
    pub(super) async fn new_members(
        self,
        lists: Option<NewMembers>,
    ) -> Result<Vec<ObjectSelector>, CallError> {
        let lists = lists.unwrap_or_default();
        let count = lists.members.len() + lists.member_services.len() + lists.member_groups.len();
        if count > MEMBERS_MAX {
            return Err(
                RequestError::expected("members", "at most 1,000 members in one request").into(),
            );
        }
        let objects = self.service.objects();
        let reader = objects.reader(self.caller, ReadConsistency::Linearizable);
        let reader = reader.await?;
        let mut members = Vec::new();
        for (field, kind, names) in [
            ("members", ObjectKind::User, &lists.members),
            (
                "member_services",
                ObjectKind::Service,
                &lists.member_services,
            ),
        ] {
            for name in names {
                let account = convert::account_name(name)?;
                if let Some(message) = wrong_kind(&reader, kind, &account)? {
                    return Err(RequestError::Field { field, message }.into());
                }
                members.push(account);
            }
        }
        for name in &lists.member_groups {
            members.push(convert::group_name(name)?);
        }
        Ok(members)
    }
}

/// Whether a request says how long its memberships last. Fails if it does so in several ways.
fn has_term(request: &AddMembersRequest) -> Result<bool, RequestError> {
    let terms = [
        request.expire_time.is_some(),
        request.duration.is_some(),
        request.permanent,
    ];
    let why = match terms.into_iter().filter(|is_set| *is_set).count() {
        0 if request.reason.is_empty() => return Ok(false),
        0 => "`reason` requires `expire_time`, `duration` or `permanent`",
        1 => return Ok(true),
        _ => "specify only one of `expire_time`, `duration` and `permanent`",
    };
    Err(RequestError::Message(why.to_owned()))
}

fn duration_ms(duration: prost_types::Duration) -> Result<u64, RequestError> {
    let duration = Duration::try_from(duration).ok();
    duration
        .and_then(|duration| u64::try_from(duration.as_millis()).ok())
        .filter(|ms| (1_000..=DURATION_MAX_MS).contains(ms))
        .ok_or_else(|| RequestError::expected("duration", "between one second and 100 years"))
}
