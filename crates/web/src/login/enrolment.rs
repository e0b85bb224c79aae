//! Guides a user who needs MFA to the pages that add or confirm an MFA method.

use quorid_directory::has_second_factor;
use quorid_languages::Language;
use quorid_service::SessionUser;

use crate::{Web, html::page::PageSection, login, url::Url};

/// Returns the URL path at which a user adds a second factor, and then continues at `next`.
pub(crate) fn path(next: &str) -> String {
    with_next(Url::Factors, next)
}

pub(crate) fn with_next(url: Url<'_>, next: &str) -> String {
    let mut query = form_urlencoded::Serializer::new(String::new());
    match next {
        "" => url.into(),
        next => url.with_query(query.append_pair("next", next).finish()),
    }
}

/// Tells a user how to get a confirmed second factor. After an emailed link, the browser continues
/// at `next`.
pub(crate) fn how_to_confirm(
    web: &Web,
    language: Language,
    user: &SessionUser,
    next: &str,
) -> PageSection {
    let gets_email = web
        .working_methods(&user.account.id)
        .is_ok_and(|methods| methods.reset_email);
    let source = web.service.sources().password_source(&user.account);
    let has_source = source.is_ok_and(|source| source.is_some());
    let get_link = match (has_source, gets_email) {
        (false, true) => "factors-confirm-by-mail",
        (false, false) => "factors-confirm-by-administrator",
        (true, true) => "factors-confirm-source-by-mail",
        (true, false) => "factors-confirm-source-by-administrator",
    };
    let lead = language.text("factors-confirm-lead");
    let section = PageSection::new(language.text("factors-confirm"))
        .lead(lead)
        .item(language.text(get_link))
        .item(language.text(if has_source {
            "factors-confirm-source-open"
        } else {
            "factors-confirm-open"
        }))
        .item(if has_second_factor(&user.account) {
            language.text("factors-confirm-log-in")
        } else {
            language.text("factors-confirm-add")
        });
    if !gets_email {
        return section;
    }
    section.quiet_action(
        language.text("factors-confirm-get-link"),
        login::help::url(next, false),
    )
}
