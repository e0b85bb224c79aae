//! gRPC service `quorid.v1.Reports`: who has access, had it, or would get it.
//!
//! An entry says that a *holder* (a user or service account) has access to a *resource*, such as an
//! app or a role. Its *paths* are the chains of groups through which it has that access.

use std::{collections::BTreeMap, num::NonZeroU32};

use prost_types::Timestamp;
use quorid_api::proto::{
    self, AccessEffects, ListAccessChangesRequest, ListAccessChangesResponse, ListAccessRequest,
    ListAccessResponse, PreviewAccessRequest, validate_request::Request as Planned,
};
use quorid_directory::{
    ChangeMetadata, ObjectKind, ObjectSelector, Revision, Schema, Time,
    access::{
        Refusal,
        report::{Cause, Change, Direction, Entry, Holder, Query, Resource},
    },
};
use quorid_service::{
    AtRevision, ChangeRequest, LoginFailure, ReadConsistency, ServiceError,
    reports::{Page, Request, Step},
};

use crate::{
    call::{Call, CallResult},
    convert::{self, pages, timestamp},
    status::RequestError,
};

impl Call<'_> {
    pub(crate) async fn list_access(
        self,
        message: ListAccessRequest,
    ) -> CallResult<ListAccessResponse> {
        let mut request = parse_query(message.query.unwrap_or_default())?;
        let reports = self.service.reports(&*self.frontend.threads);
        // Admin certificates are not accounts, so they are listed separately, on the first page
        // only.
        let is_first_page = request.cursor.is_none();
        let certificates = if message.with_certificates && is_first_page {
            reports.admin_certificates(self.caller).await?
        } else {
            BTreeMap::new()
        };
        request.query.with_refused = message.with_refused;
        request.query.only_privileged = message.only_privileged;
        request.query.unused_since = message.unused_since.map(time);
        let listed = reports.entries(self.caller, request).await?;
        let mut response = self
            .convert_page(listed, |listed| ListAccessResponse {
                page: Some(page(&listed)),
                entries: listed.rows.into_iter().map(entry).collect(),
            })
            .await?;
        let certificate_entries = certificates.into_iter().map(certificate);
        response.value.entries.extend(certificate_entries);
        Ok(response)
    }

    pub(crate) async fn list_access_changes(
        self,
        message: ListAccessChangesRequest,
    ) -> CallResult<ListAccessChangesResponse> {
        let mut request = parse_query(message.query.unwrap_or_default())?;
        request.query.with_renewals = message.with_renewals;
        request.query.only_privileged = message.only_privileged;
        let since = message
            .since
            .map(time)
            .ok_or_else(|| RequestError::Message("`since` is required".to_owned()))?;
        let listed = self
            .service
            .reports(&*self.frontend.threads)
            .changes(self.caller, request, since)
            .await?;
        self.convert_page(listed, |listed| ListAccessChangesResponse {
            page: Some(page(&listed)),
            changes: listed.rows.into_iter().map(change).collect(),
        })
        .await
    }

    /// Converts a page in the thread pool. A full page takes as long as a login, and would block
    /// all other requests on this thread.
    async fn convert_page<T: Send + 'static, M: Send + 'static>(
        self,
        listed: AtRevision<Page<T>>,
        convert: fn(Page<T>) -> M,
    ) -> CallResult<M> {
        let threads = &self.frontend.threads;
        let message = threads.run_in_pool(move || listed.map(convert));
        Ok(message.await.map_err(ServiceError::from)?)
    }

    pub(crate) async fn preview_access(
        self,
        message: PreviewAccessRequest,
    ) -> CallResult<AccessEffects> {
        let schema = self
            .service
            .objects()
            .fresh_schema(self.caller, ReadConsistency::Linearizable)
            .await?;
        let mut steps = Vec::new();
        for planned in message.changes {
            steps.extend(preview_step(&schema, planned.request)?);
        }
        let effects = self
            .service
            .reports(&*self.frontend.threads)
            .effects(self.caller, steps, NonZeroU32::new(message.accounts_max))
            .await?;
        Ok(effects.map(|effects| AccessEffects {
            changes: effects.changes.into_iter().map(change).collect(),
            gaining: effects.gaining,
            losing: effects.losing,
            partial: effects.is_partial,
        }))
    }
}

/// Parses the part that all access reports share: the account and resource to report on, the point
/// in history, and the page.
fn parse_query(query: proto::AccessQuery) -> Result<Request, RequestError> {
    let account = (!query.account.is_empty()).then(|| convert::account_name(&query.account));
    Ok(Request {
        query: Query {
            account: account.transpose()?,
            resource: resource_name(&query)?,
            ..Query::default()
        },
        time: query.time.map(time),
        revision: (query.revision > 0).then_some(Revision(query.revision)),
        cursor: pages::ACCESS.start(&query.page_token)?,
        // A page size of 0 means that the client sets no limit.
        rows: if query.page_size == 0 {
            usize::MAX
        } else {
            query.page_size as usize
        },
        consistency: convert::consistency(query.read)?,
    })
}

fn resource_name(query: &proto::AccessQuery) -> Result<Option<ObjectSelector>, RequestError> {
    match (query.resource.as_str(), query.group.as_str()) {
        ("", "") => Ok(None),
        (name, "") => convert::object_name(name).map(Some),
        ("", name) => convert::group_name(name).map(Some),
        _ => Err(RequestError::Message(
            "specify either `resource` or `group`, not both".to_owned(),
        )),
    }
}

/// Converts a timestamp. Times before 1970 are clamped to the epoch.
fn time(timestamp: Timestamp) -> Time {
    let ms = timestamp
        .seconds
        .saturating_mul(1_000)
        .saturating_add(i64::from(timestamp.nanos) / 1_000_000);
    Time(ms.try_into().unwrap_or(0))
}

/// Converts a planned change, whose effect on access is to be previewed. `None` if changes of its
/// kind have no such effect. `planned` is `None` if this server does not know its kind.
fn preview_step(schema: &Schema, planned: Option<Planned>) -> Result<Option<Step>, RequestError> {
    let planned = planned.ok_or_else(|| {
        RequestError::Message("this server does not support one of the changes".to_owned())
    })?;
    Ok(Some(match planned {
        Planned::CreateAccount(request) => Step::Create(convert::new_account(schema, request)?),
        Planned::CreateGroup(request) => Step::Create(convert::new_group(schema, request)?),
        Planned::UpdateAccount(request) => Step::Change(convert::account_change(schema, request)?),
        Planned::UpdateGroup(request) => Step::Change(convert::group_change(schema, &request)?),
        Planned::DeleteAccount(request) => Step::Delete(convert::account_name(&request.name)?),
        Planned::DeleteGroup(request) => Step::Delete(convert::group_name(&request.name)?),
        Planned::ChangeMembers(request) if !request.source.is_empty() => {
            Step::ChangeSourceMembers(convert::source_members(&request)?)
        }
        Planned::ChangeMembers(request) => Step::Change(ChangeRequest {
            members: Some(convert::members(&request.add, &request.remove)?),
            ..ChangeRequest::new(convert::group_name(&request.name)?, Vec::new())
        }),
        Planned::AddTimedMembers(request) => Step::AddTimed(convert::timed_members(&request)?),
        Planned::ResetFactors(_) | Planned::SendInvitations(_) | Planned::CancelInvitations(_) => {
            return Ok(None);
        }
    }))
}

/// The entry for an admin certificate, given its name and the time of its last change to the
/// directory.
fn certificate((name, changed): (String, Time)) -> proto::AccessEntry {
    proto::AccessEntry {
        account: Some(proto::AccessHolder {
            login_name: name,
            kind: "certificate".to_owned(),
            account_kind: "certificate".to_owned(),
            ..proto::AccessHolder::default()
        }),
        resource: Some(proto::AccessResource {
            kind: "role".to_owned(),
            name: "operator (admin certificate)".to_owned(),
            ..proto::AccessResource::default()
        }),
        last_opened_day: Some(timestamp(changed.day())),
        ..proto::AccessEntry::default()
    }
}

fn page<T>(page: &Page<T>) -> proto::AccessPage {
    proto::AccessPage {
        time: Some(timestamp(page.point.time)),
        revision: page.point.revision.0,
        purged: page.purged.iter().map(ToString::to_string).collect(),
        lost_periods: page
            .restores
            .iter()
            .map(|restore| proto::LostPeriod {
                start: Some(timestamp(restore.lost_since)),
                end: Some(timestamp(restore.time)),
            })
            .collect(),
        next_page_token: pages::ACCESS.token(page.next),
    }
}

/// Converts an entry: what the holder gets at the resource, or why access is denied.
fn entry(entry: Entry) -> proto::AccessEntry {
    let message = proto::AccessEntry {
        account: Some(holder(entry.holder)),
        resource: Some(resource(entry.resource)),
        paths: paths(entry.paths),
        owners: entry.owners.into_iter().collect(),
        clients: entry.clients.into_iter().collect(),
        last_opened_day: entry.last_opened.map(timestamp),
        ..proto::AccessEntry::default()
    };
    match entry.decision {
        Ok(admission) => proto::AccessEntry {
            roles: admission.roles,
            scopes: admission.scopes,
            end_time: (admission.until != Time::NEVER).then(|| timestamp(admission.until)),
            needs_second_factor: admission.needs_factor,
            ..message
        },
        Err(refusal) => proto::AccessEntry {
            refusal: LoginFailure::from(refusal).as_str().to_owned(),
            refusal_text: refusal_text(refusal),
            ..message
        },
    }
}

/// Explains to the reader of a report why access is denied. A blocked account gets its specific
/// reason. `NotCalled` is reworded, because its own text is about a single client.
fn refusal_text(refusal: Refusal) -> String {
    if let Refusal::Blocked(block) = refusal {
        LoginFailure::from(block).label().to_owned()
    } else if refusal == Refusal::NotCalled {
        "the account has no access to any client that calls the API".to_owned()
    } else {
        refusal.to_string()
    }
}

/// Converts a change of access, with its cause: a scheduled time, or a record of the audit history.
fn change(change: Change) -> proto::AccessChange {
    let expires = change.until != Time::NEVER && change.direction != Direction::Lost;
    let message = proto::AccessChange {
        account: Some(holder(change.holder)),
        resource: Some(resource(change.resource)),
        change: <&str>::from(change.direction).to_owned(),
        end_time: expires.then(|| timestamp(change.until)),
        gained: change.gained,
        lost: change.lost,
        paths: paths(change.paths),
        ..proto::AccessChange::default()
    };
    match change.cause {
        None => message,
        Some(Cause::Time(time)) => proto::AccessChange {
            time: Some(timestamp(time)),
            actor: ChangeMetadata::SERVER.to_owned(),
            reason: "a set time has passed".to_owned(),
            ..message
        },
        Some(Cause::Record {
            revision,
            stamp,
            author_name,
            reason,
        }) => proto::AccessChange {
            time: Some(timestamp(stamp.time)),
            revision: revision.0,
            actor: stamp.author(),
            actor_login_name: author_name,
            reason,
            ..message
        },
    }
}

fn holder(holder: Holder) -> proto::AccessHolder {
    let (kind, account_kind) = if holder.kind == ObjectKind::Service {
        ("service", "service_account")
    } else {
        ("person", "user")
    };
    proto::AccessHolder {
        id: holder.id.to_string(),
        kind: kind.to_owned(),
        account_kind: account_kind.to_owned(),
        login_name: holder.login_name,
        real_name: holder.real_name,
        has_second_factor: holder.has_factor,
    }
}

fn resource(resource: Resource) -> proto::AccessResource {
    proto::AccessResource {
        id: resource.id.map(|id| id.to_string()).unwrap_or_default(),
        kind: <&str>::from(resource.kind).to_owned(),
        name: resource.name,
    }
}

fn paths(paths: Vec<Vec<String>>) -> Vec<proto::AccessPath> {
    paths
        .into_iter()
        .map(|groups| proto::AccessPath { groups })
        .collect()
}
