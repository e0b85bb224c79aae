//! Web console page of a group, and the forms to create, change and delete accounts and groups.

use http::StatusCode;
use quorid_api::Draft;
use quorid_directory::{
    AccountType, DESCRIPTION, DISABLED, LOGIN_NAME, MEMBER_RULE, ObjectKind, ObjectSelector,
    Revision, delegation::Review, is_oauth_client,
};
use quorid_languages::Language;
use quorid_service::{ChangeRequest, CreateRequest, PasswordChange, ServiceError};

use super::{
    fields::{self, FormFieldErrors, RejectedForm},
    labels,
    lists::ListKind,
    subject::{
        self, FormOutcome, Subject, avatar, delete_section, facts, is_app_page, is_profile, path,
        path_here, path_of,
    },
};
use crate::{
    console::{
        Reply,
        accounts::{account, invitations},
        apps::{self, reports},
        authentication::new_password,
        groups::{memberships, review},
        self_service::profile,
        visit::Visit,
    },
    html::{
        page::{HtmlFormField, Page, PageForm, PageLink, SuggestionKind, shortened},
        problem,
    },
    url::Url,
};

pub(crate) async fn show(visit: &Visit, selector: &ObjectSelector) -> Result<Reply, ServiceError> {
    let page = page(visit, selector, None).await?;
    let done = success_message(page.language, visit.query.get("done"));
    Ok(Reply::Page(page.with_success(done)))
}

/// Message of the web console after a successful action. The URL contains only a keyword, so that a
/// link cannot make the page show other text.
fn success_message(language: Language, keyword: &str) -> &'static str {
    match keyword {
        "saved" | apps::GRANTED | apps::SECRET_REVOKED => language.text("profile-saved"),
        "disabled" => language.text("desk-was-disabled"),
        "created" => language.text("desk-was-created"),
        "password" => language.text("profile-password-changed"),
        "sessions" => language.text("desk-sessions-ended"),
        "restored" => language.text("desk-was-restored"),
        "reverted" => language.text("desk-was-undone"),
        _ => "",
    }
}

/// Creates the page of an object. The request's path decides whether that is an app's page or the
/// visitor's profile. Any other account or group gets its own page, or its *Edit* page if there is
/// a rejected form, `submitted`, to show again.
pub(crate) async fn page(
    visit: &Visit,
    selector: &ObjectSelector,
    submitted: Option<RejectedForm<'_>>,
) -> Result<Page, ServiceError> {
    if is_app_page(visit) {
        return apps::page(visit, selector, submitted).await;
    }
    if is_profile(visit) {
        return profile::form_page(visit, submitted).await;
    }
    if submitted.is_some() {
        return form_page(visit, selector, submitted).await;
    }
    let subject = Subject::read(visit, selector).await?;
    if subject.object.kind.is_account() {
        account::page(visit, &subject).await
    } else {
        group_page(visit, &subject).await
    }
}

/// Returns the reply of a form that succeeded, or else the object's page with the form's error.
pub(crate) async fn after_form(
    visit: &Visit,
    selector: &ObjectSelector,
    outcome: FormOutcome,
) -> Result<Reply, ServiceError> {
    match outcome {
        Ok(reply) => Ok(reply),
        Err((status, text)) => Ok(page(visit, selector, None)
            .await?
            .error(status, text)
            .into()),
    }
}

async fn group_page(visit: &Visit, subject: &Subject) -> Result<Page, ServiceError> {
    let Subject {
        reader,
        object: group,
        allowed,
    } = subject;
    let language = visit.language;
    let mut page = Page::new(group.name())
        .language(language)
        .lead(shortened(group.text(DESCRIPTION), 200));
    page.avatar = Some(avatar(group));
    if !allowed.attributes.is_empty() {
        page = page.button(language.text("profile-edit"), Url::EditGroup(group.id));
    }
    if allowed.attributes.contains(&MEMBER_RULE) {
        page = page.link(language.text("desk-rule"), Url::GroupRule(group.id));
    }
    if allowed.members && Review::for_group(group).is_some() {
        page = page.link(language.text("owners-title"), Url::Review(group.id));
    }
    page.links.extend(reports::link(visit, &page, group));
    if allowed.delete {
        page = page.danger(language.text("desk-delete"), Url::DeleteGroup(group.id));
    }
    let members = memberships::members(visit, reader, group, allowed).await?;
    page.add_tab("members", language.text("desk-members"), members);
    let groups = memberships::groups(visit, reader, group)?;
    page.add_tab("groups", language.text("desk-member-of"), [groups]);
    let details = facts(visit, reader, group)?;
    page.add_tab("details", language.text("profile-details"), [details]);
    if allowed.history {
        let history = Url::GroupHistory(group.id);
        page.tabs
            .push(PageLink::new(language.text("desk-activity"), history));
    }
    page.open_tab(&Url::Group(group.id).to_string(), visit.tab());
    Ok(page)
}

/// Creates the page behind *Edit*, with the attributes that the visitor may change.
pub(crate) async fn form_page(
    visit: &Visit,
    selector: &ObjectSelector,
    submitted: Option<RejectedForm<'_>>,
) -> Result<Page, ServiceError> {
    let language = visit.language;
    let Subject {
        reader,
        object,
        mut allowed,
    } = Subject::read(visit, selector).await?;
    // A rule has its own page, with a preview.
    allowed.attributes.remove(&MEMBER_RULE);
    let back = path(object.kind, object.id);
    let title = language.format("desk-edit-title", &[("name", object.name())]);
    let mut page = Page::new(title)
        .language(language)
        .link(language.text("profile-cancel"), back);
    let fields = fields::fields(
        &reader,
        &visit.zone,
        &object,
        &allowed.attributes,
        submitted.as_ref(),
    )?;
    if fields.is_empty() {
        return Ok(page.lead(language.text("desk-nothing-to-edit")));
    }
    let mut fields = fields::in_sections(reader.schema(), &object, fields);
    labels::translate_for_staff(
        language,
        reader.schema(),
        &visit.zone,
        &mut fields,
        submitted.as_ref(),
    );
    page = page.form(
        PageForm::new(back, language.text("profile-save"))
            .hidden("version", object.version.etag())
            .hidden(fields::ZONE_FIELD, visit.zone.name())
            .fields(fields),
    );
    if allowed.delete {
        let to = if object.kind == ObjectKind::Group {
            Url::DeleteGroup(object.id)
        } else {
            Url::DeleteAccount(object.id)
        };
        page = page.section(delete_section(visit, language, to, &object));
    }
    Ok(page)
}

/// Version of the object from which the web console form was created. The form has it in
/// hexadecimal.
fn version(visit: &Visit) -> Option<Revision> {
    let digits = visit.form.get("version");
    u64::from_str_radix(digits, 16).ok().map(Revision)
}

/// Changes attributes of an object, unless another client has changed it since the web console form
/// was created.
pub(crate) async fn change(
    visit: &Visit,
    selector: &ObjectSelector,
) -> Result<Reply, ServiceError> {
    let reader = visit.reader().await?;
    let object = subject::get(&reader, selector)?;
    // The pages of apps are not translated.
    let language = if is_app_page(visit) {
        Language::ENGLISH
    } else {
        visit.language
    };
    let edits = fields::edits(&reader, Some(&object), object.kind, &visit.form)?;
    // What a page needs to show the entered values again, after an error or a dry run.
    let submitted = || RejectedForm {
        language,
        form: &visit.form,
        errors: FormFieldErrors::new(),
        is_conflict: false,
    };
    // A conflict is reported before invalid values.
    if version(visit) != Some(object.version) {
        return conflict_page(visit, selector, submitted()).await;
    }
    let edits = match edits {
        Ok(edits) => edits,
        Err(errors) => {
            let mut submitted = submitted();
            submitted.errors = errors;
            let page = page(visit, selector, Some(submitted)).await?;
            let text = language.text("profile-not-saved");
            return Ok(page.invalid_input(text).into());
        }
    };
    if edits.is_empty() && !apps::plan::is_dry_run(visit) {
        return Ok(Reply::To(path_here(visit, selector).into()));
    }
    let mut warnings = Vec::new();
    // Check the edits of an app as the command line would. The check returns a plan: a dry run
    // shows it and saves nothing, and otherwise only its warnings are kept. The form of a service
    // account can make it an app, so it is checked too.
    let may_become_app = object.kind == ObjectKind::Service && !is_oauth_client(&object);
    if is_app_page(visit) || may_become_app {
        match apps::plan::check_edits(visit, &object, &edits).await {
            Ok(Some(plan)) if apps::plan::is_dry_run(visit) => {
                let mut page = page(visit, selector, Some(submitted())).await?;
                apps::plan::show(visit, &plan, &mut page).await;
                return Ok(Reply::Page(page));
            }
            Ok(Some(plan)) => warnings.extend(plan.warnings),
            Ok(None) => {}
            Err(error) => {
                let (status, text) = problem::plan_failure(&error)?;
                let page = page(visit, selector, Some(submitted())).await?;
                return Ok(page.error(status, text).into());
            }
        }
    }
    // Save the edits. `expected_version` detects a change since the check above.
    let change = ChangeRequest {
        expected_version: Some(object.version),
        ..ChangeRequest::new(selector.clone(), edits)
    };
    let objects = visit.service().objects();
    let is_disabled = match objects.modify(&visit.caller, change).await {
        Ok(changed) => changed.value.object.is_set(DISABLED),
        Err(error) if problem::is_session_ended(&error) => return Err(error),
        Err(error) if problem::is_conflict(&error) => {
            return conflict_page(visit, selector, submitted()).await;
        }
        Err(error) => {
            let page = page(visit, selector, Some(submitted())).await?;
            let text = problem::text_in(language, &error);
            return Ok(page.error(problem::status(&error), text).into());
        }
    };
    // A redirect would lose the warnings, so respond with the page itself.
    if !warnings.is_empty() {
        let page = page(visit, selector, None).await?;
        let page = page.with_success(success_message(language, "saved"));
        return Ok(page.with_warnings(&warnings).into());
    }
    let is_offboarded = is_disabled && !object.is_set(DISABLED) && object.kind == ObjectKind::User;
    let done = if is_offboarded { "disabled" } else { "saved" };
    Ok(Reply::To(path_here(visit, selector).done(done)))
}

/// Shows the form again, with the values that another client has stored in the meantime.
async fn conflict_page(
    visit: &Visit,
    selector: &ObjectSelector,
    mut submitted: RejectedForm<'_>,
) -> Result<Reply, ServiceError> {
    submitted.is_conflict = true;
    let text = submitted.language.text("profile-conflict");
    let page = page(visit, selector, Some(submitted)).await?;
    Ok(page.error(StatusCode::CONFLICT, text).into())
}

/// Sets the password of an account other than the visitor's own.
pub(crate) async fn set_password(
    visit: &Visit,
    selector: &ObjectSelector,
) -> Result<Reply, ServiceError> {
    let password = match new_password::parse(visit.language, &visit.form) {
        Ok(password) => password,
        Err(why) => {
            let page = account::password_page(visit, selector).await?;
            return Ok(page.invalid_input(why.to_string()).into());
        }
    };
    let change = ChangeRequest {
        password: PasswordChange::Set(password),
        ..ChangeRequest::new(selector.clone(), Vec::new())
    };
    match visit.modify(change).await {
        Ok(()) => Ok(Reply::To(path_of(selector).done("password"))),
        Err(error) if problem::is_session_ended(&error) => Err(error),
        Err(error) => {
            let page = account::password_page(visit, selector).await?;
            Ok(page.service_error(&error).into())
        }
    }
}

/// Number of accounts after which the page before a deletion stops counting, so that it appears at
/// once.
const EFFECTS_MAX: u32 = 1_000;

/// Creates the page that shows who would lose what access by a deletion, above the delete button.
/// The button sends its form to `to`.
pub(crate) async fn deletion_page(
    visit: &Visit,
    selector: &ObjectSelector,
    to: Url<'_>,
) -> Result<Page, ServiceError> {
    let Subject {
        object, allowed, ..
    } = Subject::read(visit, selector).await?;
    let page =
        Page::new(format!("Delete {}", object.name())).link("Cancel", path_here(visit, selector));
    if !allowed.delete {
        return Ok(page.error(
            StatusCode::FORBIDDEN,
            "You do not have permission to delete this.",
        ));
    }
    let client = visit.client();
    let draft = Draft::counting_up_to(EFFECTS_MAX);
    let drafted = reports::draft_deletion(&client.drafting(&draft), &object).await;
    let mut button = delete_section(visit, Language::ENGLISH, to, &object);
    // Remove the section's link to the effects of the deletion, which are on this page.
    button.action = None;
    let mut effects = reports::effects(&client, &draft, drafted).await;
    if object.kind == ObjectKind::User {
        effects.items.extend(review::lost_owners(visit, &[object])?);
    }
    Ok(page.section(effects).section(button))
}

pub(crate) async fn delete(
    visit: &Visit,
    selector: &ObjectSelector,
) -> Result<Reply, ServiceError> {
    let object = visit.reader().await?.find(selector)?;
    visit.delete(selector.clone(), version(visit)).await?;
    // Only admins can delete a provider, so the visitor may see their list.
    if object.as_ref().and_then(AccountType::from_object) == Some(AccountType::Provider) {
        return Ok(Reply::To(Url::Providers.done("removed")));
    }
    let list = if object.as_ref().is_some_and(is_oauth_client) || is_app_page(visit) {
        Url::AllApps
    } else {
        let kind = object.as_ref().and_then(ListKind::for_object);
        kind.unwrap_or(ListKind::Users).url()
    };
    Ok(Reply::To(list.done("deleted")))
}

/// Creates the web console form for a new account or group with its most important attributes. The
/// other attributes can be set later on the page of the new object.
pub(crate) async fn new(visit: &Visit, kind: ObjectKind) -> Result<Page, ServiceError> {
    new_page(visit, kind, FormFieldErrors::new()).await
}

async fn new_page(
    visit: &Visit,
    kind: ObjectKind,
    errors: FormFieldErrors,
) -> Result<Page, ServiceError> {
    let reader = visit.reader().await?;
    // Users and service accounts share one URL, and a parameter tells them apart.
    let is_group = kind == ObjectKind::Group;
    let is_service = !is_group && visit.parameter("kind") == "service";
    let (title, attributes): (_, &[&str]) = if is_group {
        ("New group", &["group_name", "description"])
    } else if is_service {
        ("New service account", &["login_name", "description"])
    } else {
        ("New user", &["login_name", "real_name", "mail"])
    };
    let rows = attributes
        .iter()
        .filter_map(|name| reader.schema().by_name(name).ok());
    let mut fields: Vec<_> = rows
        .map(|row| {
            let mut field = fields::field(row);
            field.value = visit.form.get(&field.name).to_owned();
            field.error = errors.get(&row.number).cloned();
            if row.number == LOGIN_NAME {
                field.autocomplete = Some("username");
                field.legend = Some("Name");
            }
            field
        })
        .collect();
    if is_group {
        fields.push(
            HtmlFormField::lines("members", "Members", visit.form.get("members"))
                .with_help("Optional. Usernames and group names.")
                .with_suggestions(SuggestionKind::Members),
        );
    } else {
        let help = if is_service {
            "Optional. Only for apps that cannot use a token."
        } else {
            "Optional. You can instead give the user a link to set a password."
        };
        fields.push(HtmlFormField {
            legend: Some("Login"),
            help: Some(help.to_owned()),
            is_required: false,
            ..new_password::field(visit.service(), Language::ENGLISH, None)
        });
        if !is_service {
            fields.extend(invitations::field(visit));
        }
        fields.push(HtmlFormField {
            legend: Some("Memberships"),
            help: Some("Optional. One name per line.".to_owned()),
            suggestions: Some(SuggestionKind::Groups),
            ..HtmlFormField::lines("groups", "Groups", visit.form.get("groups"))
        });
    }
    let to = if is_group {
        Url::NewGroup
    } else {
        Url::NewAccount
    };
    let mut form = PageForm::new(to, "Create").fields(fields);
    if is_service {
        form = form.hidden("kind", "service");
    }
    Ok(Page::new(title).form(form))
}

/// Creates a group or an account. For `ObjectKind::User`, the form may ask for a service account.
pub(crate) async fn create(visit: &Visit, kind: ObjectKind) -> Result<Reply, ServiceError> {
    let is_group = kind == ObjectKind::Group;
    let kind = match visit.form.get("kind") {
        "service" if !is_group => ObjectKind::Service,
        _ => kind,
    };
    let reader = visit.reader().await?;
    let edits = match fields::edits(&reader, None, kind, &visit.form)? {
        Ok(edits) => edits,
        Err(errors) => {
            let page = new_page(visit, kind, errors).await?;
            let text = "Nothing was created: correct the highlighted fields.";
            return Ok(page.invalid_input(text).into());
        }
    };
    // The form of a group names its members, and that of an account names its groups.
    let mut related = Vec::new();
    let names = visit.form.get(if is_group { "members" } else { "groups" });
    for name in names.lines().filter(|name| !name.trim().is_empty()) {
        let found = if is_group {
            memberships::find_member(&reader, name)?
        } else {
            memberships::find_changeable_group(visit, &reader, name).await?
        };
        match found {
            Ok(object) => related.push(object),
            Err((status, why)) => {
                drop(reader);
                let text = format!("{why} Nothing was created.");
                return reject_creation(visit, kind, status, text).await;
            }
        }
    }
    drop(reader);
    let (members, groups) = if is_group {
        (related, Vec::new())
    } else {
        (Vec::new(), related)
    };
    let password = match visit.form.get("new-password") {
        "" => None,
        _ => match new_password::parse(Language::ENGLISH, &visit.form) {
            Ok(password) => Some(password),
            Err(why) => {
                let status = StatusCode::UNPROCESSABLE_ENTITY;
                return reject_creation(visit, kind, status, why.to_string()).await;
            }
        },
    };
    let new = CreateRequest {
        members,
        password,
        ..CreateRequest::new(kind, edits)
    };
    let id = match visit.service().objects().create(&visit.caller, new).await {
        Ok(created) => created.value.object.id,
        Err(error) if problem::is_session_ended(&error) => return Err(error),
        Err(error) => {
            let status = problem::status(&error);
            return reject_creation(visit, kind, status, problem::text(&error)).await;
        }
    };
    // The object exists from here on, so later errors are shown on its own page. Only the form of
    // an account offers groups to join and an invitation, so `account` is not used for a group.
    let account = ObjectSelector::AccountId(id);
    for group in groups {
        let join = ChangeRequest::adding_member(group, account.clone());
        if let Err(error) = visit.modify(join).await {
            let page = page(visit, &account, None).await?;
            let text = format!(
                "The account was created, but could not be added to all the groups. {}",
                problem::text(&error)
            );
            return Ok(page.error(problem::status(&error), text).into());
        }
    }
    let outcome = invitations::after_creation(visit, id).await;
    let outcome = outcome.map(|()| Reply::To(path(kind, id).done("created")));
    after_form(visit, &account, outcome).await
}

/// Shows the form for a new object again, with an error.
async fn reject_creation(
    visit: &Visit,
    kind: ObjectKind,
    status: StatusCode,
    text: String,
) -> Result<Reply, ServiceError> {
    Ok(new(visit, kind).await?.error(status, text).into())
}
