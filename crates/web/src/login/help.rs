//! The page *Can't log in?*. It depends only on the site's settings, so it reveals no account.

use quorid_languages::Language;

use super::{AGAIN, path, query, safe_next_path};
use crate::{
    Web,
    html::{
        forms::FormValues,
        page::{HtmlFormField, Page, PageForm, PageSection},
    },
    url::{CONSOLE, Url},
};

/// Returns the page's URL path, with the parameters of the login that leads to it.
pub(crate) fn url(next: &str, again: bool) -> String {
    Url::Forgotten.with_query(query(next, again))
}

pub(crate) fn page(web: &Web, language: Language, parameters: &FormValues) -> Page {
    let next = safe_next_path(parameters.get("next"));
    // App and device logins return to their own login page.
    let back = if !next.starts_with(CONSOLE) {
        next.to_owned()
    } else if web.console {
        path(next, parameters.find(AGAIN).is_some())
    } else {
        Url::Login.into()
    };
    let mut page = Page::translated(language, "login-help")
        .link(language.text("login-help-back"), back)
        .section(password(web, language, next));
    page.sections.extend(providers(web, language));
    page.sections.extend(lost_factor(web, language));
    // The footer of every page has the help contact.
    let contact = PageSection::new(language.text("login-help-contact"));
    page.section(contact.lead(language.text("login-help-contact-lead")))
}

fn password(web: &Web, language: Language, next: &str) -> PageSection {
    let section = PageSection::new(language.text("reset-title"));
    let lead = |id| {
        if web.service.sources().has_ldap().unwrap_or_default() {
            format!("{} {}", language.text(id), language.text("reset-at-source"))
        } else {
            language.text(id).to_owned()
        }
    };
    if !web.sends_reset_email() {
        return section.lead(lead("reset-unavailable"));
    }
    section.lead(lead("reset-lead")).form(
        PageForm::new(Url::Forgotten, language.text("reset-submit"))
            .hidden("next", next)
            .field(
                HtmlFormField::new("name", language.text("login-name"), "")
                    .with_help(language.text("reset-exceptions"))
                    .with_autocomplete("username")
                    .required(),
            ),
    )
}

fn providers(web: &Web, language: Language) -> Option<PageSection> {
    let offers = web.service.providers().offers().ok()?;
    let labels: Vec<_> = offers.into_iter().map(|offer| offer.label).collect();
    (!labels.is_empty()).then(|| {
        let labels = labels.join(", ");
        PageSection::new(language.text("login-help-provider"))
            .lead(language.format("login-help-provider-lead", &[("providers", &labels)]))
    })
}

/// `None` without single sign-on, which MFA needs.
fn lost_factor(web: &Web, language: Language) -> Option<PageSection> {
    web.issuer()?;
    let mut lead = language.text("login-help-lost-lead").to_owned();
    if web.sends_reset_email() {
        lead = format!("{lead} {}", language.text("login-help-no-password"));
    }
    Some(PageSection::new(language.text("login-help-lost")).lead(lead))
}
