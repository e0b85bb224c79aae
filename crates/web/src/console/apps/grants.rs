//! The scopes of an API and the roles of an app, with the groups that grant them.
//!
//! A group grants one by having the value `APP:NAME` in its attribute `grants`. `NAME` is a scope
//! if the API declares it, and a role otherwise.

use http::StatusCode;
use quorid_directory::{
    API_SCOPE, DirectoryObject, EditAction, GRANTS, ObjectId, ObjectSelector,
    app::{App, Kind},
    grant_value,
};
use quorid_service::{Reader, ServiceError};

use super::{GRANTED, GroupPicker, find, page, path};
use crate::{
    console::{
        Reply,
        model::{fields, subject},
        visit::Visit,
    },
    html::page::{ButtonForm, HtmlFormField, HtmlTable, HtmlTableCell, PageForm, PageSection},
    url::Url,
};

/// One value of a group's attribute `grants`.
struct Grant<'a> {
    value: String,
    group: &'a DirectoryObject,
}

/// Creates the section "Scopes" for an API, and "Roles" for an app or an API.
pub(super) async fn sections(
    visit: &Visit,
    reader: &Reader,
    app: &DirectoryObject,
    picker: &GroupPicker,
) -> Result<(Option<PageSection>, Option<PageSection>), ServiceError> {
    let groups = reader.groups_that_grant(app.username()).await?;
    let prefix = format!("{}:", app.username());
    let mut grants = Vec::new();
    for group in &groups {
        let values = group.values(GRANTS).iter().map(ToString::to_string);
        let values = values.filter(|value| value.starts_with(&prefix));
        grants.extend(values.map(|value| Grant { value, group }));
    }
    grants.sort_by(|a, b| (&a.value, a.group.name()).cmp(&(&b.value, b.group.name())));

    let scopes = app.values(API_SCOPE).iter().map(ToString::to_string);
    let scopes: Vec<_> = scopes.collect();
    let scope_values = scopes
        .iter()
        .map(|scope| grant_value(app.username(), scope));
    let scope_values: Vec<_> = scope_values.collect();
    // Each scope gets a row for each group that grants it, or one row that says "none".
    let mut scope_rows = Vec::new();
    for (scope, value) in scopes.iter().zip(&scope_values) {
        let granting = grants.iter().filter(|grant| grant.value == *value);
        let mut rows: Vec<_> = granting.map(|grant| row(app, scope, grant)).collect();
        if rows.is_empty() {
            let cells = [scope.as_str(), "none", ""].map(HtmlTableCell::text);
            rows.push(cells.into());
        }
        scope_rows.extend(rows);
    }
    let role_grants = grants
        .iter()
        .filter(|grant| !scope_values.contains(&grant.value));

    let kinds = App::parse(app).kinds();
    let rows = role_grants.map(|grant| row(app, &grant.value[prefix.len()..], grant));
    let has_roles = kinds.iter().any(|kind| *kind != Kind::Machine);
    let roles = has_roles.then(|| roles_section(visit, app, picker, rows));
    let is_api = kinds.contains(&Kind::Api);
    let scopes = is_api.then(|| scopes_section(visit, app, picker, &scopes, scope_rows));
    Ok((scopes, roles))
}

fn row(app: &DirectoryObject, name: &str, grant: &Grant<'_>) -> Vec<HtmlTableCell> {
    let Grant { value, group } = grant;
    let remove = ButtonForm::new(Url::Grants(app.id), "Remove")
        .about(format!("{name} from {}", group.name()))
        .hidden("remove", group.id)
        .hidden("grant", value);
    vec![
        HtmlTableCell::text(name),
        subject::link(group),
        HtmlTableCell::button(Some(remove)),
    ]
}

fn scopes_section(
    visit: &Visit,
    api: &DirectoryObject,
    picker: &GroupPicker,
    scopes: &[String],
    rows: Vec<Vec<HtmlTableCell>>,
) -> PageSection {
    let table = HtmlTable::new(&["Scope", "Group", "Action"], "", rows);
    let section = PageSection::new("Scopes").table(table);
    if scopes.is_empty() {
        return section.lead(
            "This API has no scopes, so no grant is needed to get its tokens. Add scopes under Details.",
        );
    }
    let scope = HtmlFormField::new("scope", "Scope", visit.form.get("scope"))
        .with_choices(scopes.iter().map(|scope| (scope.as_str(), scope.as_str())));
    section
        .lead(
            "Users and M2M applications get the scopes granted to their groups. They need at \
            least one scope to get a token.",
        )
        .form(form(visit, api, picker, scope, "Grant scope"))
}

fn roles_section(
    visit: &Visit,
    app: &DirectoryObject,
    picker: &GroupPicker,
    rows: impl Iterator<Item = Vec<HtmlTableCell>>,
) -> PageSection {
    let role = HtmlFormField::new("role", "Role", visit.form.get("role"))
        .with_help("The role name that the app expects, such as admin.")
        .required();
    PageSection::new("Roles")
        .lead("The roles claim lists the roles granted to a user's groups.")
        .table(HtmlTable::new(&["Role", "Group", "Action"], "", rows))
        .form(form(visit, app, picker, role, "Grant role"))
}

fn form(
    visit: &Visit,
    app: &DirectoryObject,
    picker: &GroupPicker,
    granted: HtmlFormField,
    submit: &'static str,
) -> PageForm {
    // The group field is named `scope-group` or `role-group`, because the name is also an HTML id
    // and one page can have both forms.
    let name = format!("{}-group", granted.name);
    let group = picker.field(&name, "For the group", visit.form.get(&name));
    PageForm::new(Url::Grants(app.id), submit)
        .field(granted)
        .field(group)
}

/// Lets a group grant a scope or a role, or removes such a grant.
pub(crate) async fn change(
    visit: &Visit,
    selector: &ObjectSelector,
) -> Result<Reply, ServiceError> {
    let reader = visit.reader().await?;
    let app = find(&reader, selector)?;
    let edit = parse_form(visit, &reader, &app)?;
    drop(reader);
    match edit {
        Ok((group, action)) => {
            let group = ObjectSelector::GroupId(group);
            visit.edit(group, GRANTS, action).await?;
            Ok(Reply::To(path(&app.id).done(GRANTED)))
        }
        Err((status, why)) => {
            let page = page(visit, selector, None).await?;
            let text = format!("{why} Nothing was changed.");
            Ok(Reply::Page(page.error(status, text)))
        }
    }
}

/// A group and the edit of its grants, or the status and text of an error.
type GrantEdit = Result<(ObjectId, EditAction), (StatusCode, String)>;

/// Reads from the form which grant of which group it adds or removes.
fn parse_form(
    visit: &Visit,
    reader: &Reader,
    app: &DirectoryObject,
) -> Result<GrantEdit, ServiceError> {
    let form = &visit.form;
    let parse = |text: &str| match fields::parse(reader, GRANTS, text) {
        Ok(value) => Ok(vec![value]),
        Err(why) => Err((StatusCode::UNPROCESSABLE_ENTITY, why.to_string())),
    };
    if let Ok(group) = form.get("remove").parse::<ObjectId>() {
        return Ok(parse(form.get("grant")).map(|value| (group, EditAction::Remove(value))));
    }
    let field = form.find("scope").map_or("role", |_| "scope");
    let name = form.get(&format!("{field}-group")).trim();
    let Some(group) = subject::find_group(reader, name)? else {
        let text = format!("There is no group \"{name}\".");
        return Ok(Err((StatusCode::NOT_FOUND, text)));
    };
    let grant = grant_value(app.username(), form.get(field).trim());
    Ok(parse(&grant).map(|value| (group.id, EditAction::Add(value))))
}
