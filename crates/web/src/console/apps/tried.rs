//! Unregistered redirect URIs that a migrated app has tried, and the buttons that accept or dismiss
//! them.

use quorid_directory::{
    DirectoryObject, EditAction, ObjectSelector,
    client::{AddressKind, TriedAddress, awaits_redirect_uri},
};
use quorid_service::ServiceError;

use super::page;
use crate::{
    console::{
        Reply,
        model::{fields, subject},
        visit::Visit,
    },
    html::page::{ButtonForm, HtmlTable, HtmlTableCell, PageSection},
    url::Url,
};

/// Value of the form field `kind` for a URL to which the browser returns after a logout.
const LOGOUT: &str = "logout";

/// Creates the section, if there is a URL to accept or the app has none yet.
pub(super) fn section(app: &DirectoryObject) -> Option<PageSection> {
    let mut rows = Vec::new();
    // Only a limited number of tried URLs is listed for each kind.
    let mut is_full = false;
    for kind in AddressKind::ALL {
        let (name, purpose) = match kind {
            AddressKind::Login => ("login", "after a login"),
            AddressKind::Logout => (LOGOUT, "after a logout"),
        };
        is_full |= kind.pending_addresses(app).count() == TriedAddress::LISTED_MAX;
        for address in kind.pending_addresses(app) {
            let button = |label, field| {
                HtmlTableCell::button(Some(
                    ButtonForm::new(Url::RedirectUris(app.id), label)
                        .about(address)
                        .hidden("kind", name)
                        .hidden(field, address),
                ))
            };
            rows.push(vec![
                HtmlTableCell::text(address),
                HtmlTableCell::text(purpose),
                button("Accept", "add"),
                button("Dismiss", "dismiss"),
            ]);
        }
    }
    if rows.is_empty() && !awaits_redirect_uri(app) {
        return None;
    }
    let mut lead =
        "These URLs match a pattern that your previous identity server allowed. Anyone can cause \
                    a URL to appear here, so accept only URLs that belong to the app. Whoever \
                    controls an accepted URL receives users' logins."
            .to_owned();
    if is_full {
        lead += " The list is full. Dismiss a URL to make room.";
    }
    let table = HtmlTable::new(
        &["URL", "Use", "Accept", "Dismiss"],
        "The app has no redirect URI yet. Start a login from the app, then reload this page.",
        rows,
    );
    Some(
        PageSection::new("URLs that the app has tried")
            .lead(lead)
            .table(table),
    )
}

/// Accepts or dismisses a URL. The page that rejects an unregistered redirect URI has such a button
/// too.
pub(crate) async fn change(
    visit: &Visit,
    selector: &ObjectSelector,
) -> Result<Reply, ServiceError> {
    let kind = if visit.form.get("kind") == LOGOUT {
        AddressKind::Logout
    } else {
        AddressKind::Login
    };
    let dismissed = visit.form.find("dismiss");
    let text = dismissed.unwrap_or(visit.form.get("add"));
    let parsed = fields::parse(&visit.reader().await?, kind.registered_attribute(), text);
    let Ok(address) = parsed else {
        let text = "This is not a valid redirect URI. Nothing was changed.";
        let page = page(visit, selector, None).await?;
        return Ok(Reply::Page(page.invalid_input(text)));
    };
    let (attribute, action) = match dismissed {
        Some(_) => (kind.tried_attribute(), EditAction::Remove(vec![address])),
        None => (kind.registered_attribute(), EditAction::Add(vec![address])),
    };
    visit.edit(selector.clone(), attribute, action).await?;
    Ok(Reply::To(subject::path_here(visit, selector).done("saved")))
}
