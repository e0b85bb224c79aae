//! Web console page of an account or group, and the forms to create, change and delete these objects.

use http::StatusCode;
use quorid_directory::{
    ClearTextPassword, DirectoryObject, GroupMemberEdits, LOGIN_NAME, LoginName, ObjectKind,
    ObjectSelector, Rejection, Revision, Role, ValidatedGroupName, has_second_factor, is_app,
};

use super::{
    WebConsoleResponse, apps, factor_reset,
    fields::{self, FormFieldErrors, WebFormWithErrors},
    links,
    page::{
        ButtonForm, FormInputType, HtmlFormField, HtmlTable, HtmlTableCell, PageForm, PageSection,
        WebConsolePage, time,
    },
    problem,
    visit::LoggedInConsoleRequest,
};
use crate::service::{
    AccessCheckedDirectoryReader, AllowedObjectActions, DirectoryService, ObjectChangeRequest,
    ObjectCreationRequest, ObjectDeletionRequest, ReadConsistency, RequestedPasswordChange,
    ServiceError,
};

/// Maximum number of group members on a web console page.
const MEMBERS_MAX: usize = 200;

/// URL path of the web console page for an account or group.
pub(super) fn path(kind: ObjectKind, id: impl std::fmt::Display) -> String {
    match kind {
        ObjectKind::Person | ObjectKind::Service => format!("/console/accounts/{id}"),
        ObjectKind::Group => format!("/console/groups/{id}"),
    }
}

fn path_of(named: &ObjectSelector) -> String {
    match named {
        ObjectSelector::AccountId(id) => path(ObjectKind::Person, id),
        ObjectSelector::GroupId(id) => path(ObjectKind::Group, id),
        ObjectSelector::LoginName(_) | ObjectSelector::GroupName(_) => "/console".to_owned(),
    }
}

/// URL path of the page from which the visitor acted on an object. An app has two pages: its own,
/// and that of its service account.
pub(super) fn path_here(visit: &LoggedInConsoleRequest, named: &ObjectSelector) -> String {
    if let ObjectSelector::AccountId(id) = named
        && is_app_page(visit)
    {
        return apps::path(id);
    }
    path_of(named)
}

fn is_app_page(visit: &LoggedInConsoleRequest) -> bool {
    visit.path.starts_with("apps/")
}

pub(super) async fn show(
    visit: &LoggedInConsoleRequest,
    named: &ObjectSelector,
) -> Result<WebConsoleResponse, ServiceError> {
    let page = page(visit, named, None).await?;
    Ok(WebConsoleResponse::Page(
        page.done(done(visit.query.get("done"))),
    ))
}

/// Message of the web console after a successful action. The URL contains only a keyword, so that a link cannot make
/// the page show other text.
fn done(what: &str) -> &'static str {
    match what {
        "saved" => "Saved.",
        "created" => "Created.",
        "password" => "The password was changed. Sessions that began with the old one have ended.",
        "restored" => "Restored.",
        "reverted" => "The change was undone.",
        _ => "",
    }
}

pub(super) fn missing(
    reading: &AccessCheckedDirectoryReader,
    named: &ObjectSelector,
) -> ServiceError {
    let object = named.clone();
    ServiceError::rejected(Rejection::NotFound { object }, reading.revision())
}

async fn page(
    visit: &LoggedInConsoleRequest,
    named: &ObjectSelector,
    given: Option<WebFormWithErrors<'_>>,
) -> Result<WebConsolePage, ServiceError> {
    if is_app_page(visit) {
        return apps::page(visit, named, given).await;
    }
    let reading = visit.reading().await?;
    let found = reading.find(named)?;
    let object = found.ok_or_else(|| missing(&reading, named))?;
    let allowed = visit.service().allowed(&visit.caller, &object).await?;
    let is_self = object.id == visit.visitor.account.id;
    let mut page = WebConsolePage::new(object.name());
    if is_self {
        page = page
            .link("Change password", "/console/password")
            .link("Second factors", "/console/factors")
            .link("Sessions", "/console/sessions");
        if visit.has_apps() {
            page = page.link("Connected apps", "/console/apps");
        }
    }
    if allowed.history {
        let to = |rest: &str| format!("{}/{rest}", path(object.kind, object.id));
        page = page.link("History", to("history"));
        if object.kind.is_account() {
            page = page.link("Tokens", to("tokens"));
        }
    }
    if is_app(&object) && visit.has(Role::Operator) {
        page = page.link("App", apps::path(&object.id));
    }
    let fields = fields::fields(&reading, &object, &allowed.attributes, given.as_ref())?;
    if !fields.is_empty() {
        page = page.section(PageSection::new("Details").form(PageForm {
            to: path(object.kind, object.id),
            hidden: vec![("version", object.version.etag())],
            fields,
            submit: "Save",
            ..PageForm::default()
        }));
    }
    page = page.section(facts(&reading, &object, &allowed)?);
    page = page.section(roles(&reading, &object)?);
    if object.kind == ObjectKind::Group {
        page = page.section(members(visit, named, &allowed).await?);
    }
    if object.kind.is_account() && allowed.password {
        page = page.section(PageSection::new("New password").form(PageForm {
            to: format!("{}/password", path(object.kind, object.id)),
            username: object.login_name().to_owned(),
            fields: vec![new_password(visit.service())],
            submit: "Set password",
            ..PageForm::default()
        }));
        page = page.section(links::section(visit, &object));
    }
    if allowed.factors && has_second_factor(&object) {
        page = page.section(factor_reset::section(&object));
    }
    if allowed.delete {
        page = page.section(delete_section(&path(object.kind, object.id), &object));
    }
    Ok(page)
}

/// Creates the "Delete" section for the page of an account or group. `at` is the URL path of that
/// page.
pub(super) fn delete_section(at: &str, object: &DirectoryObject) -> PageSection {
    let lead = "For a while, you can restore it on the page Deleted.";
    PageSection::new("Delete").lead(lead).form(PageForm {
        to: format!("{at}/delete"),
        hidden: vec![("version", object.version.etag())],
        submit: "Delete",
        is_danger: true,
        ..PageForm::default()
    })
}

/// Creates the page section with the attributes that the visitor can read but not change.
fn facts(
    reading: &AccessCheckedDirectoryReader,
    object: &DirectoryObject,
    allowed: &AllowedObjectActions,
) -> Result<PageSection, ServiceError> {
    let mut section = PageSection::new("About");
    for row in reading.schema().rows() {
        let value = fields::shown(reading, row, object)?;
        if !value.is_empty() && !allowed.attributes.contains(&row.number) {
            section = section.fact(&fields::label(row), value);
        }
    }
    if object.kind.is_account() {
        section = section.fact("State", state(reading, object));
    }
    Ok(section
        .fact("Created", time(object.created.time))
        .fact("Last change", time(object.changed.time))
        .fact("Id", object.id))
}

/// Describes in words whether the account can log in.
pub(super) fn state(
    reading: &AccessCheckedDirectoryReader,
    object: &DirectoryObject,
) -> &'static str {
    match object.password_version {
        _ if !reading.lets_in(object) => "disabled, expired, or not valid yet",
        _ if object.is_locked(reading.now()) => "locked after wrong passwords",
        None => "without a password",
        Some(_) => "active",
    }
}

/// Creates the page section with the roles of an account or group, and the groups that grant these roles.
fn roles(
    reading: &AccessCheckedDirectoryReader,
    object: &DirectoryObject,
) -> Result<PageSection, ServiceError> {
    let roles = reading.roles_of(&object.id)?;
    let names: Vec<_> = roles.iter().map(|role| role.as_str()).collect();
    let (names, is_group) = (names.join(", "), object.kind == ObjectKind::Group);
    let lead = match names.as_str() {
        "" if is_group => "It gives its members no role.".to_owned(),
        "" => "It has no role. It can read the directory and change some of its own attributes."
            .to_owned(),
        names if is_group => format!("It gives its members these roles: {names}."),
        names => format!("It has these roles from its groups: {names}."),
    };
    let role = reading.schema().by_name("role").ok();
    let mut rows = Vec::new();
    for group in reading.memberships(&object.id)? {
        let gives = match (role, reading.object(&group.id)?) {
            (Some(role), Some(group)) => fields::shown(reading, role, &group)?,
            (None, _) | (_, None) => String::new(),
        };
        let gives = gives.lines().map(str::to_owned).collect();
        rows.push(vec![
            HtmlTableCell::link(group.name, path(ObjectKind::Group, group.id)),
            HtmlTableCell::lines(gives),
        ]);
    }
    let table = HtmlTable::new(&["Group", "Roles"], "It is in no group.", rows.into_iter());
    Ok(PageSection::new("Groups and roles").lead(lead).table(table))
}

async fn members(
    visit: &LoggedInConsoleRequest,
    named: &ObjectSelector,
    allowed: &AllowedObjectActions,
) -> Result<PageSection, ServiceError> {
    let service = visit.service();
    let listed = service.members(
        &visit.caller,
        named,
        None,
        MEMBERS_MAX,
        ReadConsistency::Stale,
    );
    let listed = listed.await?.value;
    let rows = listed.items.into_iter().map(|member| {
        let remove = allowed.members.then(|| ButtonForm {
            name: "Remove",
            about: member.name.clone(),
            to: format!("{}/members", path_of(named)),
            hidden: vec![("remove", path(member.kind, member.id))],
        });
        vec![
            HtmlTableCell::link(member.name, path(member.kind, member.id)),
            HtmlTableCell::text(member.kind.to_string()),
            HtmlTableCell::button(remove),
        ]
    });
    let table = HtmlTable::new(&["Name", "Kind", "Action"], "It has no members.", rows);
    let mut section = PageSection::new("Members").table(table);
    if listed.next.is_some() {
        section = section.lead(format!(
            "The first {MEMBERS_MAX}. `quorid group show` lists all of them."
        ));
    }
    if allowed.members {
        section = section.form(PageForm {
            to: format!("{}/members", path_of(named)),
            fields: vec![HtmlFormField {
                help: "A login name or the name of a group. The members of that group become members too."
                    .to_owned(),
                is_required: true,
                ..HtmlFormField::new("add", "Add a member", "")
            }],
            submit: "Add",
            ..PageForm::default()
        });
    }
    Ok(section)
}

/// Version of the object from which the web console form was created.
fn version(visit: &LoggedInConsoleRequest) -> Option<Revision> {
    let digits = visit.form.get("version");
    u64::from_str_radix(digits, 16).ok().map(Revision)
}

/// Changes attributes of an object, unless another client has changed it since the web console form was created.
pub(super) async fn change(
    visit: &LoggedInConsoleRequest,
    named: &ObjectSelector,
) -> Result<WebConsoleResponse, ServiceError> {
    let reading = visit.reading().await?;
    let found = reading.find(named)?;
    let object = found.ok_or_else(|| missing(&reading, named))?;
    let again = |wrong, is_conflict| WebFormWithErrors {
        form: &visit.form,
        wrong,
        is_conflict,
    };
    let expected = version(visit);
    let refused = match fields::edits(&reading, Some(&object), object.kind, &visit.form)? {
        _ if expected != Some(object.version) => None,
        Err(wrong) => {
            let page = page(visit, named, Some(again(wrong, false))).await?;
            let text = "Nothing was saved: see the fields that are marked.";
            return Ok(WebConsoleResponse::Page(
                page.error(StatusCode::UNPROCESSABLE_ENTITY, text),
            ));
        }
        Ok(edits) if edits.is_empty() => {
            return Ok(WebConsoleResponse::To(path_here(visit, named)));
        }
        Ok(edits) => {
            let service = visit.service();
            let change = ObjectChangeRequest {
                expected_version: expected,
                ..ObjectChangeRequest::new(named.clone(), edits)
            };
            match service.modify(&visit.caller, change).await {
                Ok(_) => {
                    return Ok(WebConsoleResponse::To(format!(
                        "{}?done=saved",
                        path_here(visit, named)
                    )));
                }
                Err(error) if problem::is_session_ended(&error) => return Err(error),
                Err(error) if problem::is_conflict(&error) => None,
                Err(error) => Some(error),
            }
        }
    };
    let page = page(
        visit,
        named,
        Some(again(FormFieldErrors::new(), refused.is_none())),
    )
    .await?;
    Ok(WebConsoleResponse::Page(match refused {
        Some(error) => page.error(problem::status(&error), problem::text(&error)),
        None => page.error(
            StatusCode::CONFLICT,
            "Nothing was saved, because somebody else has saved changes since you opened this page. Below are your \
             values, with the current ones beside them. Save again to use your values. Fields that you have not edited \
             stay as they are.",
        ),
    }))
}

/// Adds a member to a group, or removes a member, for a web console form.
pub(super) async fn change_members(
    visit: &LoggedInConsoleRequest,
    named: &ObjectSelector,
) -> Result<WebConsoleResponse, ServiceError> {
    let mut members = GroupMemberEdits::default();
    if let Some(member) = visit.form.find("remove") {
        let member = selector(member.trim_start_matches("/console/"));
        members.remove.extend(member);
    } else {
        match find_member(&visit.reading().await?, visit.form.get("add"))? {
            Ok(member) => members.add.push(member),
            Err((status, why)) => {
                let page = page(visit, named, None).await?;
                let text = format!("{why} Nobody was added.");
                return Ok(WebConsoleResponse::Page(page.error(status, text)));
            }
        }
    }
    let change = ObjectChangeRequest {
        members: Some(members),
        ..ObjectChangeRequest::new(named.clone(), Vec::new())
    };
    visit.service().modify(&visit.caller, change).await?;
    Ok(WebConsoleResponse::To(format!(
        "{}?done=saved",
        path_of(named)
    )))
}

/// Finds the account or group with a name that a visitor typed: `ana`, `account:ana` or `group:staff`. Returns a message
/// for the visitor if there is none.
///
/// An account and a group can have the same name. Guessing could add the wrong one, so the visitor has to choose.
fn find_member(
    reading: &AccessCheckedDirectoryReader,
    typed: &str,
) -> Result<Result<ObjectSelector, (StatusCode, String)>, ServiceError> {
    let typed = typed.trim();
    let (kind, name) = match typed.split_once(':') {
        Some((kind @ ("account" | "group"), name)) => (kind, name),
        Some(_) | None => ("", typed),
    };
    let account = LoginName::parse(name).ok().map(ObjectSelector::LoginName);
    let group = ValidatedGroupName::parse(name)
        .ok()
        .map(ObjectSelector::GroupName);
    let account = account.filter(|_| kind != "group");
    let group = group.filter(|_| kind != "account");
    let mut found = Vec::new();
    for named in [account, group].into_iter().flatten() {
        if reading.find(&named)?.is_some() {
            found.push(named);
        }
    }
    Ok(match (found.pop(), found.is_empty()) {
        (Some(member), true) => Ok(member),
        (Some(_), false) => Err((
            StatusCode::CONFLICT,
            format!(
                "There is an account and a group with this name: write account:{name} or group:{name}."
            ),
        )),
        (None, _) => Err((
            StatusCode::NOT_FOUND,
            format!("No account and no group is called \"{typed}\"."),
        )),
    })
}

/// Parses the URL path of an account's or group's web console page, without `/console/`.
pub(super) fn selector(path: &str) -> Option<ObjectSelector> {
    let (kind, id) = path.split_once('/')?;
    match kind {
        "accounts" => id.parse().ok().map(ObjectSelector::AccountId),
        "groups" => id.parse().ok().map(ObjectSelector::GroupId),
        _ => None,
    }
}

/// Sets the password of an account other than the visitor's own.
pub(super) async fn set_password(
    visit: &LoggedInConsoleRequest,
    named: &ObjectSelector,
) -> Result<WebConsoleResponse, ServiceError> {
    let refused = match ClearTextPassword::parse(visit.form.get("new-password")) {
        Err(why) => (
            StatusCode::UNPROCESSABLE_ENTITY,
            problem::sentence(&why.to_string()),
        ),
        Ok(password) => {
            let change = ObjectChangeRequest {
                password: RequestedPasswordChange::Set(password),
                ..ObjectChangeRequest::new(named.clone(), Vec::new())
            };
            match visit.service().modify(&visit.caller, change).await {
                Ok(_) => {
                    return Ok(WebConsoleResponse::To(format!(
                        "{}?done=password",
                        path_of(named)
                    )));
                }
                Err(error) if problem::is_session_ended(&error) => return Err(error),
                Err(error) => (problem::status(&error), problem::text(&error)),
            }
        }
    };
    let page = page(visit, named, None).await?;
    Ok(WebConsoleResponse::Page(page.error(refused.0, refused.1)))
}

pub(super) async fn delete(
    visit: &LoggedInConsoleRequest,
    named: &ObjectSelector,
) -> Result<WebConsoleResponse, ServiceError> {
    let removal = ObjectDeletionRequest {
        target: named.clone(),
        expected_version: version(visit),
        current_password: None,
        request: None,
    };
    visit.service().delete(&visit.caller, removal).await?;
    let list = match named.kind() {
        _ if is_app_page(visit) => "apps/all",
        ObjectKind::Group => "groups",
        ObjectKind::Person | ObjectKind::Service => "accounts",
    };
    Ok(WebConsoleResponse::To(format!(
        "/console/{list}?done=deleted"
    )))
}

/// Creates the web console form for a new account or group with its most important attributes. The other attributes can
/// be set later on the page of the new object.
pub(super) async fn new(
    visit: &LoggedInConsoleRequest,
    is_group: bool,
) -> Result<WebConsoleResponse, ServiceError> {
    Ok(WebConsoleResponse::Page(
        new_page(visit, is_group, FormFieldErrors::new()).await?,
    ))
}

async fn new_page(
    visit: &LoggedInConsoleRequest,
    is_group: bool,
    wrong: FormFieldErrors,
) -> Result<WebConsolePage, ServiceError> {
    let reading = visit.reading().await?;
    let names: &[&str] = match is_group {
        true => &["group_name", "description"],
        false => &["login_name", "real_name", "mail"],
    };
    let rows = names
        .iter()
        .filter_map(|name| reading.schema().by_name(name).ok());
    let mut fields: Vec<_> = rows
        .map(|row| {
            let mut field = fields::field(row);
            field.value = visit.form.get(&field.name).to_owned();
            field.error = wrong.get(&row.number).cloned().unwrap_or_default();
            // A real name is required for people, but not for service accounts, which this web console form can also
            // create.
            field.is_required &= row.kinds.contains(&ObjectKind::Service) || is_group;
            if row.number == LOGIN_NAME {
                field.autocomplete = "username";
            }
            field
        })
        .collect();
    let (title, to) = match is_group {
        true => ("New group", "/console/groups/new"),
        false => ("New account", "/console/accounts/new"),
    };
    if is_group {
        fields.push(HtmlFormField {
            help: "Optional. Names of accounts and groups, one in a line.".to_owned(),
            input: FormInputType::Lines,
            ..HtmlFormField::new("members", "Members", visit.form.get("members"))
        });
    } else {
        let kinds = vec![("person", "a person"), ("service", "a service")];
        fields.push(HtmlFormField {
            input: FormInputType::Choice(kinds),
            ..HtmlFormField::new("kind", "For", visit.form.get("kind"))
        });
        fields.push(HtmlFormField {
            help: "Optional. Without a password, nobody can log in to this account.".to_owned(),
            is_required: false,
            ..new_password(visit.service())
        });
    }
    let form = PageForm {
        to: to.to_owned(),
        fields,
        submit: "Create",
        ..PageForm::default()
    };
    Ok(WebConsolePage::new(title).section(PageSection::default().form(form)))
}

pub(super) async fn create(
    visit: &LoggedInConsoleRequest,
    is_group: bool,
) -> Result<WebConsoleResponse, ServiceError> {
    let kind = match visit.form.get("kind") {
        _ if is_group => ObjectKind::Group,
        "service" => ObjectKind::Service,
        _ => ObjectKind::Person,
    };
    let reading = visit.reading().await?;
    let edits = match fields::edits(&reading, None, kind, &visit.form)? {
        Ok(edits) => edits,
        Err(wrong) => {
            let page = new_page(visit, is_group, wrong).await?;
            let text = "Nothing was created: see the fields that are marked.";
            return Ok(WebConsoleResponse::Page(
                page.error(StatusCode::UNPROCESSABLE_ENTITY, text),
            ));
        }
    };
    let mut members = Vec::new();
    let typed = visit.form.get("members").lines();
    for name in typed.filter(|name| is_group && !name.trim().is_empty()) {
        match find_member(&reading, name)? {
            Ok(member) => members.push(member),
            Err((status, why)) => {
                let page = new_page(visit, is_group, FormFieldErrors::new()).await?;
                let text = format!("{why} Nothing was created.");
                return Ok(WebConsoleResponse::Page(page.error(status, text)));
            }
        }
    }
    drop(reading);
    let password = match visit.form.get("new-password") {
        "" => Ok(None),
        text => ClearTextPassword::parse(text).map(Some),
    };
    let refused = match password {
        Err(why) => (
            StatusCode::UNPROCESSABLE_ENTITY,
            problem::sentence(&why.to_string()),
        ),
        Ok(password) => {
            let service = visit.service();
            let new = ObjectCreationRequest {
                members,
                password,
                ..ObjectCreationRequest::new(kind, edits)
            };
            match service.create(&visit.caller, new).await {
                Ok(created) => {
                    let id = created.value.object.id;
                    return Ok(WebConsoleResponse::To(format!(
                        "{}?done=created",
                        path(kind, id)
                    )));
                }
                Err(error) if problem::is_session_ended(&error) => return Err(error),
                Err(error) => (problem::status(&error), problem::text(&error)),
            }
        }
    };
    let page = new_page(visit, is_group, FormFieldErrors::new()).await?;
    Ok(WebConsoleResponse::Page(page.error(refused.0, refused.1)))
}

/// Creates the form field in which the visitor enters a new password.
pub(super) fn new_password(service: &DirectoryService) -> HtmlFormField {
    let length_min = service.password_length_min();
    HtmlFormField {
        help: format!(
            "At least {length_min} characters of any kind, for example four words, without the login name."
        ),
        password_length_min: Some(length_min),
        input: FormInputType::NewPassword,
        autocomplete: "new-password",
        is_required: true,
        ..HtmlFormField::new("new-password", "New password", "")
    }
}
