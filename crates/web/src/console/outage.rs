//! The pages for browsers at a server that cannot reach a majority of the cluster.

use axum::response::Response;
use http::{HeaderMap, HeaderValue, StatusCode, header};
use quorid_directory::Role;
use quorid_languages::Language;
use quorid_service::NotReady;

use super::{add_security_headers, anonymous_response};
use crate::{
    Web,
    html::page::{Page, PageSection},
    login::session,
};

/// Time without a leader after which a floating IP has moved away from this server.
const FAILOVER_MS: u64 = 10_000;
const MESSAGE: &str = "problem-no-majority";

impl Web {
    /// Responds to a browser that must not wait for a leader. If `reloads`, the browser asks again
    /// by itself, and may then reach another server.
    pub async fn no_majority_response(&self, headers: &HeaderMap, reloads: bool) -> Response {
        let mut page = page(self.language(headers));
        // Asking the other servers takes time. If the floating IP moved meanwhile, the browser
        // would get no response.
        if has_failover_passed(self) {
            page = with_advice(page, self, headers).await;
        }
        // An admin needs time to read the advice.
        let seconds = if page.sections.is_empty() { "1" } else { "30" };
        let mut response = anonymous_response(page.with_branding(self).into(), headers);
        add_security_headers(&mut response);
        if reloads {
            let seconds = HeaderValue::from_static(seconds);
            response.headers_mut().insert(header::REFRESH, seconds);
        }
        response
    }
}

fn has_failover_passed(web: &Web) -> bool {
    // A server that has had no leader since its start may have no period.
    let periods = web.metrics.leadership_periods();
    periods.first().is_none_or(|latest| {
        latest.leader.is_none() && latest.since.after(FAILOVER_MS) <= web.service.time()
    })
}

/// Creates the page that every visitor may see.
pub(super) fn page(language: Language) -> Page {
    Page::translated(language, "problem-title-unavailable")
        .error(StatusCode::SERVICE_UNAVAILABLE, language.text(MESSAGE))
}

/// Tells the visitor of the login page in advance if a login cannot succeed at this server.
pub(super) fn with_warning(page: Page, web: &Web) -> Page {
    if web.service.cluster().check_ready() != Err(NotReady::NoLeader) {
        return page;
    }
    let text = page.language.text(MESSAGE);
    page.error(StatusCode::OK, text)
}

/// Adds the names of the unreachable servers and the next steps, if the visitor is an admin.
pub(super) async fn with_advice(page: Page, web: &Web, headers: &HeaderMap) -> Page {
    if !web.console || !is_admin(web, headers) {
        return page;
    }
    let Ok(servers) = web.all_servers().await else {
        return page;
    };
    let lost: Vec<&str> = servers
        .members
        .iter()
        .filter(|server| server.status_report.is_err())
        .map(|server| server.member.server.name.as_str())
        .collect();
    let lead = if lost.is_empty() {
        format!("{} reaches all servers, but knows no leader.", web.name)
    } else {
        format!("{} cannot reach {}.", web.name, lost.join(", "))
    };
    let advice = PageSection::new("What to do")
        .lead(lead)
        .item(
            "Run “quorid cluster status” on another server. If the others have a leader, repair \
             this server's network connection.",
        )
        .item("Start the servers that are down. The cluster then recovers by itself.")
        .item("Only if a majority of the servers is permanently lost, use “quorid recover”.");
    // The advice is not translated, and a page has one language.
    self::page(Language::ENGLISH).section(advice)
}

/// Whether the request has an admin's session according to this server's own state, which may not
/// have the latest revocations. That is enough for the names of servers.
fn is_admin(web: &Web, headers: &HeaderMap) -> bool {
    let Some((token, _)) = session::token(headers) else {
        return false;
    };
    let user = web.service.sessions().local_user(&token).ok().flatten();
    user.is_some_and(|user| user.roles.contains(&Role::Operator))
}
