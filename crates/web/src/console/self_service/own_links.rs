//! The page *Linked accounts*, on which users add and remove their links to providers.
//!
//! A link ties the account to an account at an upstream identity provider, with which the user can
//! then log in.

use http::{HeaderMap, StatusCode, header};
use quorid_directory::{Rejection, providers::Refusal};
use quorid_oidc::OidcIssuerUrl;
use quorid_service::{ReadConsistency, ServiceError, providers::Intent};

use super::profile;
use crate::{
    console::{Reply, visit::Visit},
    html::page::{ButtonForm, HtmlTable, HtmlTableCell, Page, forwarding_page},
    login::{self, providers},
    url::Url,
};

/// Shows the page, or handles its forms. The field `link` has the name of a provider to link, and
/// `unlink` has the id of one to unlink.
pub(crate) async fn answer(visit: &Visit, headers: &HeaderMap) -> Result<Reply, ServiceError> {
    let service = visit.service();
    let language = visit.language;
    if !visit.is_form_submission() {
        return page(visit).await.map(Reply::Page);
    }
    // A link is a login method, so changing one needs a login as recent and strong as changing MFA.
    if !service.factors().may_begin_factor_change(&visit.visitor) {
        return Ok(Reply::To(login::path(
            &Url::OwnLinks.done("confirmed"),
            true,
        )));
    }
    let Ok(provider) = visit.form.get("unlink").parse() else {
        // The visitor adds a link. The provider's response will arrive at the issuer's host, and
        // needs cookies that were set there. So a visitor on another host first moves to that one.
        let origin = headers
            .get(header::ORIGIN)
            .and_then(|origin| origin.to_str().ok());
        if let Some(sso) = visit.web.issuer()
            && let Some(origin) = origin.and_then(|origin| OidcIssuerUrl::normalize(origin).ok())
            && origin.host() != sso.url.host()
        {
            let url = sso.url.url(&Url::OwnLinks.to_string());
            return Ok(Reply::LoginPage(forwarding_page(language, url)));
        }
        let name = visit.form.get("link");
        let back = Url::OwnLinks.to_string();
        let intent = Intent::Link(&visit.visitor);
        let departure = providers::depart(&visit.web, &visit.caller, headers, name, intent, &back);
        return Ok(match departure.await {
            // After a form, the directive `form-action` would block a redirect to the provider.
            Ok((url, cookies)) => {
                Reply::LoginPage(forwarding_page(language, url)).with_cookies(cookies)
            }
            Err(error) => Reply::Page(providers::failure(language, &error, &back)),
        });
    };
    match service
        .providers()
        .unlink(&visit.caller, &profile::selector(visit), provider)
        .await
    {
        Ok(()) => Ok(Reply::To(Url::OwnLinks.done("unlinked"))),
        Err(ServiceError::Rejected {
            rejection: Rejection::Provider(Refusal::LastLoginMethod),
            ..
        }) => {
            let page = page(visit)
                .await?
                .error(StatusCode::CONFLICT, language.text("providers-last-way"));
            let page = page.link(language.text("password-first"), Url::OwnPassword);
            Ok(Reply::Page(page.link(
                language.text("factors-add-passkey"),
                Url::AddPasskey,
            )))
        }
        Err(error) => Err(error),
    }
}

async fn page(visit: &Visit) -> Result<Page, ServiceError> {
    let providers = visit.service().providers();
    let language = visit.language;
    let selector = profile::selector(visit);
    let links = providers.links(&visit.caller, &selector, ReadConsistency::Stale);
    let links = links.await?.value;
    // A user who is bound to one provider is not offered further links.
    let is_bound = providers
        .sole_login_provider(&visit.visitor.account)?
        .is_some();
    let row = |label: &str, account: Vec<String>, action, field| {
        let button = ButtonForm {
            name: language.text(action),
            about: label.to_owned(),
            to: Url::OwnLinks.into(),
            hidden: vec![field],
        };
        vec![
            HtmlTableCell::text(label),
            HtmlTableCell::lines(account),
            HtmlTableCell::button(Some(button)),
        ]
    };
    let mut rows = Vec::new();
    for link in &links {
        let text_or_message = |text: &str, id| match text {
            "" => language.text(id).to_owned(),
            text => text.to_owned(),
        };
        let mut account = vec![text_or_message(&link.label, "providers-linked")];
        account.extend((!link.is_usable).then(|| language.text("providers-unusable").to_owned()));
        rows.push(row(
            &text_or_message(&link.provider_label, "providers-removed"),
            account,
            "providers-unlink",
            ("unlink", link.provider.to_string()),
        ));
    }
    for offer in providers.offers()? {
        if !is_bound
            && !links
                .iter()
                .any(|link| link.provider_name == offer.name && link.is_usable)
        {
            rows.push(row(
                &offer.label,
                vec![language.text("providers-no-link").to_owned()],
                "providers-link",
                ("link", offer.name),
            ));
        }
    }
    let head =
        ["providers-provider", "providers-account", "sessions-action"].map(|id| language.text(id));
    let table = HtmlTable::new(&head, language.text("providers-none"), rows);
    Ok(Page::translated(language, "providers-title")
        .lead(language.text(if is_bound {
            "providers-bound"
        } else {
            "providers-lead"
        }))
        .with_success(match visit.query.get("done") {
            "linked" => language.text("providers-done-linked"),
            "unlinked" => language.text("providers-done-unlinked"),
            "confirmed" => language.text("factors-done-confirmed"),
            _ => "",
        })
        .table(table))
}
