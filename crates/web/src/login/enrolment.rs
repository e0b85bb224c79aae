//! Guides a user who needs MFA to the pages that add or confirm an MFA method.
//!
//! Whoever knows the password can add a method, so an *unconfirmed* method counts as MFA only at
//! apps that themselves require MFA. A user gets a confirmed one with the help of a password reset
//! link.

use quorid_directory::has_second_factor;
use quorid_languages::Language;
use quorid_service::SessionUser;

use crate::{
    Web,
    html::page::PageSection,
    login,
    url::{Url, encode_query},
};

/// Returns the URL path at which a user adds a second factor, and then continues at `next`.
pub(crate) fn path(next: &str) -> String {
    with_next(Url::Factors, next)
}

/// Adds the parameter `next` to a URL, unless it is empty.
pub(crate) fn with_next(url: Url<'_>, next: &str) -> String {
    match next {
        "" => url.into(),
        next => url.with_query(encode_query(&[("next", next)])),
    }
}

/// Tells a user how to get a confirmed second factor. After an emailed link, the browser continues
/// at `next`.
pub(crate) fn confirmation_advice(
    web: &Web,
    language: Language,
    user: &SessionUser,
    next: &str,
) -> PageSection {
    let gets_email = web
        .working_methods(&user.account.id)
        .is_ok_and(|methods| methods.reset_email);
    let source = web.service.sources().password_source(&user.account);
    let has_ldap_password = source.is_ok_and(|source| source.is_some());
    let get_link = match (has_ldap_password, gets_email) {
        (false, true) => "factors-confirm-by-mail",
        (false, false) => "factors-confirm-by-administrator",
        (true, true) => "factors-confirm-source-by-mail",
        (true, false) => "factors-confirm-source-by-administrator",
    };
    let open_link = if has_ldap_password {
        "factors-confirm-source-open"
    } else {
        "factors-confirm-open"
    };
    let finish = if has_second_factor(&user.account) {
        "factors-confirm-log-in"
    } else {
        "factors-confirm-add"
    };
    let section = PageSection::new(language.text("factors-confirm"))
        .lead(language.text("factors-confirm-lead"))
        .item(language.text(get_link))
        .item(language.text(open_link))
        .item(language.text(finish));
    if !gets_email {
        return section;
    }
    section.quiet_action(
        language.text("factors-confirm-get-link"),
        login::help::url(next, false),
    )
}
