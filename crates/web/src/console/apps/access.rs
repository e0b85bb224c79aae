//! The sections of an app's page that state who has access, and which OAuth flows the app can use.

use http::StatusCode;
use quorid_directory::{
    AttributeValue, DirectoryObject, EditAction, FeatureLevel, OPEN_TO, OPENS_APP, ObjectId,
    ObjectSelector,
    access::{EVERYBODY, GROUPS, OpenTo},
    app::{App, Kind},
    client::{self, Flow},
    is_app,
};
use quorid_service::{Reader, ServiceError};

use super::{GroupPicker, page, path, reference};
use crate::{
    console::{
        Reply,
        model::subject::{self, find_group},
        visit::Visit,
    },
    html::page::{ButtonForm, HtmlTable, HtmlTableCell, PageForm, PageSection},
    url::Url,
};

pub(super) fn flows(app: &DirectoryObject, level: FeatureLevel) -> PageSection {
    let kinds: Vec<_> = client::kinds(app).collect();
    let mut flows: Vec<_> = client::flows(app, level).map(Flow::as_str).collect();
    if flows.is_empty() {
        flows.push("none");
    }
    let section = PageSection::new("How it gets tokens")
        .fact("Type", kinds.join(", "))
        .fact("Flows", flows.join(", "));
    if !is_app(app) {
        return section;
    }
    let needs_pkce = client::needs_pkce(app);
    section.fact("PKCE", if needs_pkce { "required" } else { "optional" })
}

/// Creates the section with an app's assigned groups, and the section that gives all users access.
pub(super) async fn groups(
    reader: &Reader,
    app: &DirectoryObject,
    picker: &GroupPicker,
) -> Result<(PageSection, Option<PageSection>), ServiceError> {
    let to = Url::AppGroups(app.id).to_string();
    let open_to = reader.open_to(app).await?;
    let is_app = App::parse(app).kinds().contains(&Kind::App);
    let lead = match (&open_to, open_to.groups().len()) {
        (OpenTo::Everybody, _) if is_app => {
            "All users have access to this app. Once you add a group, only its members do."
        }
        (OpenTo::Everybody, _) => {
            "Anyone who is granted a scope can get tokens. Once you add a group, only its \
             members can."
        }
        (_, 0) => "No user has access, because no group is assigned.",
        _ if !is_app => "Only members of these groups get tokens for the API.",
        (_, 1) => {
            "Only members of this group have access. If you remove the group, no user has access."
        }
        _ => "Only members of these groups have access.",
    };
    let rows = open_to.groups().iter().map(|group| {
        let remove = ButtonForm::new(to.clone(), "Remove")
            .about(group.name())
            .hidden("remove", group.id);
        vec![subject::link(group), HtmlTableCell::button(Some(remove))]
    });
    let table = HtmlTable::new(&["Group", "Action"], "", rows);
    let add = PageForm::new(to.clone(), "Add").field(picker.field("add", "Add a group", ""));
    let groups = PageSection::new("Who has access")
        .lead(lead)
        .table(table)
        .form(add);
    let allow_all = (open_to != OpenTo::Everybody).then(|| {
        let open = PageForm::new(to, "Allow all users")
            .hidden("open", EVERYBODY)
            .quiet();
        PageSection::new("Without groups")
            .lead("This removes the assigned groups and gives all users access.")
            .form(open)
    });
    Ok((groups, allow_all))
}

/// Assigns a group to the app, unassigns one, or gives all users access.
pub(crate) async fn change(
    visit: &Visit,
    selector: &ObjectSelector,
) -> Result<Reply, ServiceError> {
    let reader = visit.reader().await?;
    let app = subject::get(&reader, selector)?;
    let open_to = reader.open_to(&app).await?;
    let name = visit.form.get("add").trim();
    let added = find_group(&reader, name)?;
    drop(reader);
    // An assignment is stored on the group, in its attribute `OPENS_APP`. The app's attribute
    // `OPEN_TO` says whether only the assigned groups have access, or everybody.
    let edit_group = |group, action| visit.edit(ObjectSelector::GroupId(group), OPENS_APP, action);
    let remove = |group| edit_group(group, EditAction::Remove(vec![reference(&app.id)]));
    if visit.form.get("open") == EVERYBODY {
        // Allow everyone before removing the groups, so that their members never lose access.
        set_open_to(visit, selector, EVERYBODY).await?;
        for group in open_to.groups() {
            remove(group.id).await?;
        }
    } else if let Ok(group) = visit.form.get("remove").parse::<ObjectId>() {
        remove(group).await?;
    } else if let Some(group) = added {
        edit_group(group.id, EditAction::Add(vec![reference(&app.id)])).await?;
        // Assigning a group normally restricts the app to its groups. If the group already listed
        // the app, the edit above changed nothing, so restrict the app explicitly.
        if app.text(OPEN_TO) == EVERYBODY {
            set_open_to(visit, selector, GROUPS).await?;
        }
    } else {
        let text = format!("There is no group \"{name}\". Nothing was changed.");
        let page = page(visit, selector, None).await?;
        return Ok(page.error(StatusCode::NOT_FOUND, text).into());
    }
    Ok(Reply::To(path(&app.id).done("saved")))
}

async fn set_open_to(visit: &Visit, app: &ObjectSelector, value: &str) -> Result<(), ServiceError> {
    let action = EditAction::Replace(vec![AttributeValue::Text(value.to_owned())]);
    visit.edit(app.clone(), OPEN_TO, action).await
}
