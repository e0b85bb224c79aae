//! gRPC service `quorid.v1.Events`: follows and searches the event log.

use std::time::Duration;

use prost_types::Timestamp;
use quorid_api::{
    AccountName,
    proto::{
        EventFilter, ListEventsRequest, ListEventsResponse, SearchEventsRequest,
        SearchEventsResponse,
    },
};
use quorid_directory::{
    ObjectSelector, Rejection, Time,
    events::{EventId, EventKind, Outcome},
};
use quorid_net::ports::ShutdownPhase;
use quorid_service::{EventQuery, ServiceError};

use super::to_message;
use crate::{
    apps::stored::not_found,
    call::{Call, CallResult},
    convert::{self, pages},
    status::{CallError, RequestError},
};

/// Maximum time of a long poll. It leaves half of a call's time limit for the rest of the call.
const WAIT_MAX: Duration = Duration::from_secs(30);

impl Call<'_> {
    pub(crate) async fn list_events(
        self,
        request: ListEventsRequest,
    ) -> CallResult<ListEventsResponse> {
        let query = query(request.filter.unwrap_or_default())?;
        let limit = convert::page_size(request.page_size)?;
        let wait = wait(request.wait)?;
        let consistency = convert::consistency(request.read)?;
        let events = self.service.events();
        let (after, wait) = match request.after.as_str() {
            "" | "start" => (None, wait),
            // If a long poll failed, its retry would mean a later `now`, and skip events.
            "now" => {
                let end = events.end(self.caller, consistency).await?;
                (Some(end), Duration::ZERO)
            }
            text => (Some(cursor(text)?), wait),
        };
        let feed = |wait| events.feed(self.caller, &query, after, limit, wait, consistency);
        let mut phase = self.frontend.phase.clone();
        let page = tokio::select! {
            biased;
            page = feed(wait) => Some(page),
            () = ShutdownPhase::Closing.reached(&mut phase) => None,
        };
        // A shutdown waits for running requests, so it ends a long poll with an ordinary page.
        let page = match page {
            Some(page) => page,
            None => feed(Duration::ZERO).await,
        };
        let page = page.map_err(|error| explain(error, &query))?;
        Ok(page.map(|page| ListEventsResponse {
            events: page.events.into_iter().map(to_message).collect(),
            cursor: page.cursor.to_string(),
            has_more: page.has_more,
        }))
    }

    pub(crate) async fn search_events(
        self,
        request: SearchEventsRequest,
    ) -> CallResult<SearchEventsResponse> {
        let query = query(request.filter.unwrap_or_default())?;
        let limit = convert::page_size(request.page_size)?;
        let before = pages::EVENTS.start(&request.page_token)?;
        let consistency = convert::consistency(request.read)?;
        let events = self.service.events();
        let page = events.search(self.caller, &query, before, limit, consistency);
        let page = page.await.map_err(|error| explain(error, &query))?;
        Ok(page.map(|page| SearchEventsResponse {
            events: page.events.into_iter().map(to_message).collect(),
            next_page_token: pages::EVENTS.token(page.next),
            log_start_time: page.log_start.map(convert::timestamp),
        }))
    }
}

fn query(filter: EventFilter) -> Result<EventQuery, RequestError> {
    let since = time("since", filter.since)?;
    let until = time("until", filter.until)?;
    if since.zip(until).is_some_and(|(since, until)| since > until) {
        return Err(RequestError::expected("since", "a time before `until`"));
    }
    let user = "an ID or a username (in gRPC, accounts/{id} or accounts/login:{login_name})";
    let account = optional("user", &filter.user, user, |name| {
        convert::account_name(name).ok()
    })?;
    let app = optional("app", &filter.app, "the ID or name of an app", |name| {
        convert::account_name(&AccountName::meant_by(name).to_string()).ok()
    })?;
    let address = optional("ip_address", &filter.ip_address, "an IP address", |text| {
        text.parse().ok()
    })?;
    let outcomes = "success or failure";
    let outcome = optional("outcome", &filter.outcome, outcomes, Outcome::parse)?;
    let kinds = filter.r#type.into_iter().map(|name| {
        let expected = "a type of event, such as login, app_login, token, denial or change";
        EventKind::parse(&name).ok_or_else(|| RequestError::expected("type", expected))
    });
    Ok(EventQuery {
        account,
        app,
        address,
        kinds: kinds.collect::<Result<_, _>>()?,
        outcome,
        since,
        until,
    })
}

/// Parses a field that is empty if the client has omitted it.
fn optional<T>(
    field: &'static str,
    text: &str,
    expected: &'static str,
    parse: impl FnOnce(&str) -> Option<T>,
) -> Result<Option<T>, RequestError> {
    if text.is_empty() {
        return Ok(None);
    }
    let value = parse(text).ok_or_else(|| RequestError::expected(field, expected))?;
    Ok(Some(value))
}

fn time(field: &'static str, time: Option<Timestamp>) -> Result<Option<Time>, RequestError> {
    let invalid = || RequestError::expected(field, "a time in 1970 or later");
    time.map(|time| convert::parse_time(time).ok_or_else(invalid))
        .transpose()
}

fn cursor(text: &str) -> Result<EventId, RequestError> {
    let expected = "a cursor such as 4711-0, `start` or `now`";
    text.parse()
        .map_err(|_| RequestError::expected("after", expected))
}

fn wait(requested: Option<prost_types::Duration>) -> Result<Duration, RequestError> {
    let wait = Duration::try_from(requested.unwrap_or_default()).ok();
    wait.filter(|wait| *wait <= WAIT_MAX)
        .ok_or_else(|| RequestError::expected("wait", "a duration of up to 30s"))
}

/// Words the errors that would otherwise speak of an account or a change.
fn explain(error: ServiceError, query: &EventQuery) -> CallError {
    if let ServiceError::Rejected {
        rejection: Rejection::NotFound { object },
        ..
    } = &error
        && query.app.as_ref() == Some(object)
        && let ObjectSelector::Username(name) = object
    {
        return not_found(name.as_str()).into();
    }
    if !matches!(error, ServiceError::NoChange { .. }) {
        return error.into();
    }
    let message = "after: this cursor is beyond the end of the log, so it is from another cluster; \
        begin again with `start` or `now`";
    CallError::from(RequestError::Field {
        field: "after",
        message: message.to_owned(),
    })
}
