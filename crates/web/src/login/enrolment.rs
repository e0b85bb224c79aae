//! Leads a person whose login lacks a second factor to the pages that add or confirm one.

use quorid_directory::{MAIL, has_second_factor};
use quorid_service::SessionUser;

use crate::{
    Web,
    html::page::{PageAction, PageSection},
    login,
    url::Url,
};

/// Returns the URL path at which a person adds a second factor, and then continues at `next`.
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

/// Tells a person how to get a confirmed second factor. After a mailed link, the browser continues at `next`.
pub(crate) fn how_to_confirm(web: &Web, user: &SessionUser, next: &str) -> PageSection {
    let gets_mail =
        web.mail.is_some() && user.roles.is_empty() && !user.account.text(MAIL).is_empty();
    let lead = "Some applications do not accept a second factor that was added with the password alone, because a \
                thief of the password could have added it. To confirm that it is you:";
    let section = PageSection::new("Confirm your second factor")
        .lead(lead)
        .item(if gets_mail {
            "Get a link for a new password, by mail or from your administrator."
        } else {
            "Ask your administrator for a link for a new password."
        })
        .item("Open the link in this browser, and set a password.")
        .item(if has_second_factor(&user.account) {
            "Log in with your second factor."
        } else {
            "Add a passkey or an authenticator app within an hour."
        });
    if !gets_mail {
        return section;
    }
    section.action(PageAction {
        name: "Get a link by mail",
        to: login::forgotten_path(next),
        is_quiet: true,
    })
}
