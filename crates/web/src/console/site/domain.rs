//! Web console page on which admins change the domain, and re-invite the users whom the change has
//! locked out.
//!
//! Passkeys work only on the domain for which they were created. A user is locked out if none of
//! their passkeys works on the domain, and they have no other MFA method. `StrandedUsers` lists the
//! affected users, and the pending invitations that link to a previous domain.

use std::time::Duration;

use axum::body::Bytes;
use http::Request;
use quorid_admin::site::domain::{Reinvitation, StrandedUsers};
use quorid_api::{ChangeSsoRequest, Client};
use quorid_net::tls::client_config_probe;
use quorid_oidc::{InvalidOidcIssuerUrl, OidcIssuerUrl};
use quorid_runtime::http_client;
use quorid_service::ServiceError;

use crate::{
    console::{Reply, authentication::confirmation, site, visit::Visit},
    html::{
        page::{HtmlFormField, Page, PageForm, PageSection},
        problem,
    },
    url::Url,
};

const TITLE: &str = "Domain";
/// Timeout for checking that the new domain reaches a server.
const PROBE_TIMEOUT: Duration = Duration::from_secs(5);
/// Maximum number of users that one request invites, so that it does not time out.
const INVITATIONS_MAX: usize = 25;

/// Shows the overview, previews a change to the `url` in the query, or handles a submitted form.
pub(crate) async fn answer(visit: &Visit) -> Result<Reply, ServiceError> {
    let Some(sso) = visit.web.issuer() else {
        return Ok(site::without_sso(visit, TITLE).unwrap_or_default().into());
    };
    let current = sso.url.as_str();
    let client = visit.client();
    let page = if visit.is_form_submission() {
        match confirmation::caller(visit) {
            Ok(caller) => submit(visit, current, &visit.client_as(caller)).await,
            Err(error) if problem::is_session_ended(&error) => return Err(error),
            Err(error) => Ok(base_page().service_error(&error)),
        }
    } else if let Some(url) = visit.query.find("url") {
        preview(visit, url, &client).await
    } else {
        overview(visit, current, &client).await
    };
    Ok(Reply::Page(match page {
        Ok(page) => page,
        Err(error) => base_page().plan_error(&error)?,
    }))
}

fn base_page() -> Page {
    Page::new(TITLE).link("Back", Url::Domain)
}

async fn overview(visit: &Visit, current: &str, client: &Client) -> quorid_admin::Result<Page> {
    let mut page = Page::new(TITLE)
        .lead("Apps and passkeys are bound to the URL at which browsers reach the servers.");
    let stranded = StrandedUsers::find(current, client).await?;
    let mut items = Vec::new();
    if !stranded.locked_out.is_empty() {
        items.push(format!(
            "These users have passkeys only for a previous domain: {}. Their passkeys and \
             passwords will be removed, and they will get an email with a link to set up their \
             login again.",
            stranded.names()
        ));
    }
    if !stranded.invitations.is_empty() {
        items.push(format!(
            "These pending invitations link to a previous domain and will be resent: {}.",
            stranded.invited_names()
        ));
    }
    if !items.is_empty() {
        let section = PageSection::new("Affected users")
            .lead("Do this once the new domain is final.")
            .items(items);
        page = page.section(section.form(
            PageForm::new(Url::Domain, "Invite them again").field(confirmation::field(visit)),
        ));
    }
    let form = PageForm::query(Url::Domain, "Preview changes")
        .field(HtmlFormField::new("url", "New URL", current).required());
    Ok(page.section(
        PageSection::new("Change the URL")
            .fact("Current URL", current)
            .form(form),
    ))
}

async fn preview(visit: &Visit, url: &str, client: &Client) -> quorid_admin::Result<Page> {
    let mut warnings = StrandedUsers::find(url, client).await?.warnings();
    // A `url` in this server's configuration file takes precedence over the new domain, unless it
    // comes from the file's table `fallback`.
    let config = &visit.web.shared;
    if config.url.is_some() && !config.fallback.has_url {
        warnings.push("links keep the old domain until you remove the setting `url` from each server's configuration".to_owned());
    }
    let form = PageForm::new(Url::Domain, "Change the domain")
        .hidden("url", url)
        .field(confirmation::field(visit))
        .danger();
    let lead = format!(
        "DNS must point the domain to the servers, and the servers need a certificate for that \
         domain. Nothing has been changed yet: {url}"
    );
    let section = PageSection::new("Impact")
        .form(form)
        .items(problem::sentences(&warnings));
    Ok(base_page().lead(lead).section(section))
}

/// Changes the domain to the form's `url`. The form without that field re-invites users instead.
async fn submit(visit: &Visit, current: &str, client: &Client) -> quorid_admin::Result<Page> {
    let Some(url) = visit.form.find("url") else {
        return invite(visit, current, client).await;
    };
    if let Err(why) = probe(visit, current, url).await {
        let text = format!(
            "Nothing was changed: this server cannot reach the new URL ({why}). If only browsers can reach it, run \
             quorid sso init with --replace."
        );
        return Ok(base_page().invalid_input(text));
    }
    let change = ChangeSsoRequest {
        issuer: url.to_owned(),
        replace_issuer: true,
        ..ChangeSsoRequest::default()
    };
    let issuer = client.change_sso(change).await?.issuer;
    Ok(base_page().with_success(&format!(
        "The public URL is now {issuer}. Update it in all apps."
    )))
}

#[derive(Debug, thiserror::Error)]
enum ProbeError {
    #[error(transparent)]
    Url(#[from] InvalidOidcIssuerUrl),
    #[error(transparent)]
    Request(#[from] http_client::Error),
}

/// Checks that the new URL is reachable. Otherwise an admin could not undo the change in the
/// console.
async fn probe(visit: &Visit, current: &str, url: &str) -> Result<(), ProbeError> {
    let new = OidcIssuerUrl::normalize(url)?;
    let mut client = visit.web.http_client.clone().with_timeout(PROBE_TIMEOUT);
    let certificates = visit.service().certificates().stored();
    let uses_acme = certificates.is_ok_and(|stored| stored.acme.is_some());
    let requested = if uses_acme {
        // With ACME, the new domain gets its certificate only after the change, so connect to the
        // new host but request the current URL.
        let current = OidcIssuerUrl::normalize(current)?;
        let target = format!("{}:{}", new.host(), current.port());
        client = client.with_tls(client_config_probe()).with_target(&target);
        current
    } else {
        new
    };
    client
        .send(Request::get(requested.url("/healthz")), Bytes::new())
        .await?;
    Ok(())
}

/// Resends the invitations that link to a previous domain, and re-invites locked-out users.
async fn invite(visit: &Visit, current: &str, client: &Client) -> quorid_admin::Result<Page> {
    let mut stranded = StrandedUsers::find(current, client).await?;
    let resent = stranded.resend_invitations(client).await?;
    let mut warnings: Vec<_> = resent.iter().filter_map(not_invited).collect();
    // Inviting a user again resets their login methods, which would end the visitor's own session.
    let own_id = visit.visitor.account.id.to_string();
    for visitor in stranded.locked_out.extract_if(.., |user| user.id == own_id) {
        warnings.push(format!(
            "for yourself, run: quorid mfa reset {} --link",
            visitor.login_name
        ));
    }
    let reinvited = stranded
        .reinvite(INVITATIONS_MAX, Some(own_id.as_str()), client)
        .await?;
    warnings.extend(reinvited.iter().filter_map(not_invited));
    if !stranded.locked_out.is_empty() {
        warnings.push(format!(
            "{} more users have not been invited yet: go back and repeat this step, or run quorid sso reinvite",
            stranded.locked_out.len()
        ));
    }
    let results = resent.iter().chain(&reinvited);
    let invited = results.filter(|user| user.sent.is_ok()).count();
    Ok(base_page()
        .with_success(&format!("Invitations being sent: {invited}."))
        .with_warnings(&warnings))
}

/// Returns the warning for a user who got no invitation.
fn not_invited(user: &Reinvitation) -> Option<String> {
    let why = user.sent.as_ref().err()?;
    Some(format!("`{}` was not invited: {why}", user.login_name))
}
