//! The icon of an app: its URL, and the page on which admins change it.

use std::sync::Arc;

use axum::{body::Body, response::Response};
use http::{StatusCode, request::Parts};
use quorid_directory::{LoginPageAppearance, ObjectId, Role};
use quorid_service::{AppIconChange, ServiceError, SsoUpdate};

use super::path;
use crate::{
    Web,
    console::{
        file_forms::FileForm, for_admins_only, not_found_page, site::appearance, visit::Visit,
    },
    html::{
        page::{AppLinkTile, HtmlFormField, Page, PageForm, PageSection},
        problem::InvalidInput,
    },
    url::Url,
};

const FORM: FileForm = FileForm {
    role: Role::Operator,
    bytes_max: LoginPageAppearance::ICON_BYTES_MAX,
    too_large: "Nothing was changed: the icon is larger than 32 KiB. Choose an SVG file, or an image of 128 by 128 \
        pixels.",
    page: show,
};

fn app_id(visit: &Visit) -> Option<ObjectId> {
    let (_, id) = visit.route.as_ref()?;
    id.parse().ok()
}

pub(crate) fn show(visit: &Visit) -> Result<Page, ServiceError> {
    if !visit.has(Role::Operator) {
        return Ok(for_admins_only(Page::new("Icon")));
    }
    let name = app_id(visit).map(|id| visit.service().sso().api_name(&id));
    let Some((id, name)) = app_id(visit).zip(name.transpose()?.flatten()) else {
        return Ok(not_found_page(visit));
    };
    let icon = visit.web.app_icon(&id);
    let help = "PNG, JPEG, WebP or SVG, up to 32 KiB. A square image fits best.";
    let remove = HtmlFormField::checkbox("remove", "Remove the icon", false);
    let form = PageForm::new(Url::SetIcon(id), "Save")
        .field(HtmlFormField::file("icon", "New icon").with_help(help))
        .field(icon.is_some().then_some(remove));
    let done = if visit.query.get("done") == "saved" {
        "Saved."
    } else {
        ""
    };
    let page = Page::new(format!("Icon of {name}")).with_success(done);
    let section = PageSection {
        tiles: vec![AppLinkTile {
            name,
            to: path(&id).into(),
            icon,
            ..AppLinkTile::default()
        }],
        ..PageSection::default().lead("Users see this tile on the My apps page.")
    };
    Ok(page
        .link("Back to the app", path(&id))
        .section(section)
        .form(form))
}

pub(crate) async fn change(web: &Arc<Web>, head: &Parts, body: Body) -> Response {
    let (visit, file) = match FORM.read(web, head, body).await {
        Ok(read) => read,
        Err(refusal) => return refusal,
    };
    let file = file
        .map(|file| file.content.to_vec())
        .filter(|content| !content.is_empty());
    // An empty image removes the icon. An uploaded file takes precedence over the checkbox.
    let image = file.or(visit.form.find("remove").map(|_| Vec::new()));
    let Some((id, image)) = app_id(&visit).zip(image) else {
        let text = "Nothing was changed: choose an image file.";
        return FORM.refuse(&visit, StatusCode::UNPROCESSABLE_ENTITY, text);
    };
    let update = AppIconChange::parse(id, image).map(|icon| SsoUpdate {
        app_icon: Some(icon),
        ..SsoUpdate::default()
    });
    let update = update.map_err(|why| InvalidInput(why.to_string()));
    appearance::save(&FORM, &visit, update, Url::SetIcon(id).done("saved")).await
}
