//! Web console list of the deleted accounts and groups that can be restored.

use quorid_directory::{ObjectKind, Role};
use quorid_languages::Language;
use quorid_service::{ReadConsistency, ServiceError};

use crate::{
    console::{
        Reply,
        model::{
            labels,
            lists::PAGE,
            subject::{path, selector},
        },
        visit::Visit,
    },
    html::page::{ButtonForm, HtmlTable, HtmlTableCell, Page},
    url::{Url, below_console},
};

pub(crate) async fn list(visit: &Visit) -> Result<Reply, ServiceError> {
    let after = visit.query.get("after").parse().ok();
    let listed =
        visit
            .service()
            .history()
            .deleted(&visit.caller, after, PAGE, ReadConsistency::Stale);
    let listed = listed.await?.value;
    let rows = listed.items.into_iter().map(|item| {
        let object = item.shown.object;
        let restore = ButtonForm::new(Url::Restore, "Restore")
            .about(object.name())
            .hidden("object", path(object.kind, object.id));
        vec![
            if object.kind == ObjectKind::User {
                HtmlTableCell::link(object.name(), Url::Deprovisioning(object.id))
            } else {
                HtmlTableCell::text(object.name())
            },
            HtmlTableCell::text(labels::object_type(Language::ENGLISH, &object)),
            HtmlTableCell::text(visit.time(item.deleted.time)),
            HtmlTableCell::text(visit.time(item.until)),
            HtmlTableCell::button(visit.has(Role::UserManager).then_some(restore)),
        ]
    });
    let head = &["Name", "Type", "Deleted", "Restorable until", "Action"];
    let table = HtmlTable::new(
        head,
        "There are no deleted users or groups that can be restored.",
        rows,
    );
    let mut page = Page::new("Deleted").table(table);
    if let Some(last) = listed.next {
        page = page.link(
            "Next page",
            Url::Deleted.with_query(format!("after={last}")),
        );
    }
    Ok(Reply::Page(page))
}

pub(crate) async fn restore(visit: &Visit) -> Result<Reply, ServiceError> {
    let object = visit.form.get("object");
    let Some(target) = selector(below_console(object)) else {
        return Ok(Reply::To(Url::Deleted.into()));
    };
    let restored = visit
        .service()
        .history()
        .restore(&visit.caller, target, None)
        .await?;
    let object = restored.value.object;
    Ok(Reply::To(path(object.kind, object.id).done("restored")))
}
