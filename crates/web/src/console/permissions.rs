//! The page *Roles*: what each role allows, and the groups that grant it.

use quorid_directory::{
    AttributeEdit, AttributeValue, DirectoryObject, EditAction, GroupName, ObjectId, ObjectKind,
    ObjectSelector, ROLE, Role, SearchFilter,
};
use quorid_languages::Language;
use quorid_service::{CreateRequest, Reader, ServiceError};

use super::{
    Reply,
    model::{
        fields::role_label,
        subject::{find_group, link, path},
    },
    visit::Visit,
};
use crate::{
    html::{
        page::{
            ButtonForm, HtmlFormField, HtmlTable, HtmlTableCell, Page, PageForm, PageSection,
            SuggestionKind,
        },
        problem,
    },
    url::Url,
};

/// Maximum number of groups that the page lists for a role.
const GROUPS_MAX: usize = 25;

fn description(role: Role) -> &'static str {
    match role {
        Role::Reader => "Sees all users and groups, with all their details.",
        Role::Auditor => {
            "Sees everything a reader sees, plus access reports, events and all changes. Cannot change anything."
        }
        Role::HelpDesk => {
            "Also sets passwords, resets MFA and revokes sessions, but only for users without a \
             role."
        }
        Role::UserManager => {
            "Also creates, changes and deletes users and groups without a role, and reads all changes."
        }
        Role::Operator => {
            "Has full access, including roles, apps and servers. The API calls this role operator."
        }
    }
}

/// Returns the groups that grant one of these roles.
pub(super) async fn groups(
    reader: &Reader,
    roles: &[Role],
) -> Result<Vec<DirectoryObject>, ServiceError> {
    let each = roles
        .iter()
        .map(|role| SearchFilter::equal(ROLE, value(*role)));
    reader
        .groups_by_name(SearchFilter::Or(each.collect()))
        .await
}

/// Returns the group that makes the visitor an admin, if no other does. This page must not take the
/// role away from that group, or the last admin could lock everybody out with one click. The
/// group's *Edit* form can still do so.
async fn only_admin_group(
    visit: &Visit,
    reader: &Reader,
) -> Result<Option<ObjectId>, ServiceError> {
    let own = reader.memberships(&visit.visitor.account.id)?;
    let mut groups = groups(reader, &[Role::Operator]).await?;
    groups.retain(|group| own.iter().any(|own_group| own_group.id == group.id));
    Ok(match groups.as_slice() {
        [only] => Some(only.id),
        _ => None,
    })
}

fn value(role: Role) -> AttributeValue {
    AttributeValue::Text(role.as_str().to_owned())
}

pub(super) async fn page(visit: &Visit) -> Result<Page, ServiceError> {
    let reader = visit.reader().await?;
    let mut page = Page::new("Roles").lead(
        "Users inherit roles from all their groups. To give a user a role, add them to a \
            group that grants it.",
    );
    if visit.query.get("done") == "saved" {
        page = page.with_success("Saved.");
    }
    let protected_group = only_admin_group(visit, &reader).await?;
    for role in Role::ALL.into_iter().rev() {
        let groups = groups(&reader, &[role]).await?;
        let rows = groups.iter().take(GROUPS_MAX).map(|group| {
            let remove = ButtonForm::new(Url::Roles, "Remove role")
                .about(format!("from {}", group.name()))
                .hidden("role", role.as_str())
                .hidden("remove", group.id);
            let is_protected = role == Role::Operator && protected_group == Some(group.id);
            vec![
                link(group),
                HtmlTableCell::button((!is_protected).then_some(remove)),
            ]
        });
        let table = HtmlTable::new(&["Group", "Action"], "No group grants this role.", rows);
        let mut lead = description(role).to_owned();
        if groups.len() > GROUPS_MAX {
            lead += &format!(
                " Showing the first {GROUPS_MAX} of {} groups.",
                groups.len()
            );
        }
        page = page.section(
            PageSection::new(role_label(Language::ENGLISH, role))
                .lead(lead)
                .table(table)
                .half(),
        );
    }
    Ok(page.section(PageSection::new("Assign a role to a group").form(form(visit))))
}

fn form(visit: &Visit) -> PageForm {
    PageForm::new(Url::Roles, "Assign role")
        .field(
            HtmlFormField::new("role", "Role", visit.form.get("role")).with_choices(
                Role::ALL.map(|role| (role.as_str(), role_label(Language::ENGLISH, role))),
            ),
        )
        .field(
            HtmlFormField::new("group", "Group", visit.form.get("group"))
                .with_help("The group is created if it does not exist.")
                .required()
                .with_suggestions(SuggestionKind::Groups),
        )
}

/// Gives a role to a group and shows the group's members, or takes a role away.
pub(super) async fn change(visit: &Visit) -> Result<Reply, ServiceError> {
    let reject = async |why: String| Ok(Reply::Page(page(visit).await?.invalid_input(why)));
    let Some(role) = Role::parse(visit.form.get("role")) else {
        return reject("Choose a role.".to_owned()).await;
    };
    if let Ok(id) = visit.form.get("remove").parse() {
        if role == Role::Operator
            && only_admin_group(visit, &visit.reader().await?).await? == Some(id)
        {
            return reject("Nothing was changed: you would no longer be an admin.".to_owned())
                .await;
        }
        let remove = EditAction::Remove(vec![value(role)]);
        let group = ObjectSelector::GroupId(id);
        visit.edit(group, ROLE, remove).await?;
        return Ok(Reply::To(Url::Roles.done("saved")));
    }
    let name = match GroupName::parse(visit.form.get("group").trim()) {
        Ok(name) => name,
        Err(why) => return reject(problem::sentence(&why.to_string())).await,
    };
    let action = EditAction::Add(vec![value(role)]);
    let found = find_group(&visit.reader().await?, name.as_str())?;
    let id = match found {
        Some(group) => {
            let target = ObjectSelector::GroupId(group.id);
            visit.edit(target, ROLE, action).await?;
            group.id
        }
        None => {
            let add_role = AttributeEdit {
                attribute: ROLE,
                action,
            };
            let edits = vec![add_role, AttributeEdit::group_name(&name)];
            let request = CreateRequest::new(ObjectKind::Group, edits);
            let created = visit.service().objects().create(&visit.caller, request);
            created.await?.value.object.id
        }
    };
    Ok(Reply::To(path(ObjectKind::Group, id).done("saved")))
}
