//! The page of an account, and the pages that set its password, disable it or reset its MFA
//! methods. Messages whose ids begin with `desk-` are those of the help desk's pages.

mod access;
mod activity;
mod logins;

use quorid_api::Draft;
use quorid_directory::{
    DEPARTMENT, DISABLED, DirectoryObject, HOLDS, Hold, MAIL, ObjectId, ObjectKind, ObjectSelector,
    REAL_NAME, Role, app::App, has_second_factor, is_oauth_client, providers::is_provider,
};
use quorid_languages::Language;
use quorid_service::{AllowedObjectActions, Reader, ServiceError};

pub(crate) use self::activity::end_sessions;
use super::invitations;
use crate::{
    console::{
        apps::{self, reports},
        authentication::{factor_reset, links, new_password},
        events,
        groups::{memberships, review},
        model::{
            lists::columns::AccountState,
            subject::{self, Subject},
        },
        provisioning,
        visit::Visit,
    },
    html::page::{ButtonForm, Page, PageForm, PageLink, PageSection, TAB},
    url::Url,
};

const APPS_TAB: &str = "apps";
const SECURITY_TAB: &str = "security";

/// Returns the URL of the tab with a user's applications and offboarding tasks.
pub(crate) fn apps_url(account: ObjectId) -> String {
    Url::Account(account).with_query(format_args!("{TAB}={APPS_TAB}"))
}

/// Creates the page of an account: a header with the actions that the visitor may take, and tabs.
pub(crate) async fn page(visit: &Visit, subject: &Subject) -> Result<Page, ServiceError> {
    let Subject {
        reader,
        object: account,
        allowed,
    } = subject;
    let language = visit.language;
    let full_name = account.text(REAL_NAME);
    let (title, username) = match full_name {
        "" => (account.name(), ""),
        _ => (full_name, account.name()),
    };
    let mut summary = vec![username, account.text(MAIL), account.text(DEPARTMENT)];
    summary.retain(|text| !text.is_empty());
    let mut page = Page::new(title)
        .language(language)
        .lead(summary.join(" \u{b7} "));
    page.avatar = Some(subject::avatar(account));
    let state = AccountState::for_account(reader, account);
    page.badges.extend(state.map(|state| state.badge(language)));
    page = with_links(page, visit, account, allowed);
    if invitations::may_invite(visit, account).await? {
        page.buttons.push(ButtonForm::new(
            Url::Invitation(account.id),
            language.text("desk-send-invitation"),
        ));
    }
    if account.id != visit.visitor.account.id {
        page.buttons
            .extend(state_buttons(language, reader, account, allowed));
        if allowed.attributes.contains(&DISABLED) && !account.is_set(DISABLED) {
            page = page.danger(
                language.text("desk-disable"),
                Url::DisableAccount(account.id),
            );
        }
        if allowed.delete {
            page = page.danger(language.text("desk-delete"), Url::DeleteAccount(account.id));
        }
    }
    add_tabs(&mut page, visit, subject).await?;
    Ok(page)
}

/// Adds the tabs and opens one. Some of their sections also add buttons or warnings to the header.
async fn add_tabs(page: &mut Page, visit: &Visit, subject: &Subject) -> Result<(), ServiceError> {
    let language = visit.language;
    let reader = &subject.reader;
    let account = &subject.object;
    let activity = activity::read(page, visit, subject).await?;
    let details = subject::facts(visit, reader, account)?;
    let profile = match activity.methods {
        Some(methods) => vec![details.half(), methods.half()],
        None => vec![details],
    };
    page.add_tab("profile", language.text("desk-profile"), profile);
    let groups = memberships::groups(visit, reader, account)?;
    page.add_tab("groups", language.text("frame-groups"), [groups]);
    let offboarding_tasks = provisioning::receipt::account_section(page, visit, account).await?;
    let has_tasks = offboarding_tasks.is_some();
    let access_diagram = access::section(visit, account).await?;
    let apps = offboarding_tasks
        .into_iter()
        .chain(access_diagram)
        .chain(activity.apps);
    page.add_tab(APPS_TAB, language.text("frame-applications"), apps);
    page.add_tab(
        SECURITY_TAB,
        language.text("desk-security"),
        activity.security,
    );
    // Auditors may not open the page of an app, so its service account shows the logins too.
    if is_oauth_client(account) {
        let logins = events::app_section(visit, reader, account).await?;
        page.add_tab("logins", "Logins", logins);
    }
    if subject.allowed.history {
        let history = Url::AccountHistory(account.id);
        page.tabs
            .push(PageLink::new(language.text("desk-activity"), history));
    }
    // Right after an account was disabled, show its offboarding tasks.
    let tab = match visit.query.get("done") {
        "disabled" if has_tasks => APPS_TAB,
        _ => visit.tab(),
    };
    page.open_tab(&Url::Account(account.id).to_string(), tab);
    Ok(())
}

/// Adds the links to the pages about the account that the visitor may open.
fn with_links(
    mut page: Page,
    visit: &Visit,
    account: &DirectoryObject,
    allowed: &AllowedObjectActions,
) -> Page {
    let language = visit.language;
    if !allowed.attributes.is_empty() {
        page = page.button(language.text("profile-edit"), Url::EditAccount(account.id));
    }
    if allowed.password {
        page = page.link(
            language.text("desk-new-password"),
            Url::SetPassword(account.id),
        );
    }
    // For a user of an LDAP source, the same page offers a link that confirms their MFA methods.
    if allowed.confirmation_link {
        page = page.link(
            language.text("desk-confirm-title"),
            Url::SetPassword(account.id),
        );
    }
    if allowed.factors && has_second_factor(account) {
        page = page.link(
            language.text("desk-reset-factors"),
            Url::ResetFactors(account.id),
        );
    }
    if allowed.history {
        page = page.link(language.text("profile-tokens"), Url::Tokens(account.id));
    }
    page.links.extend(reports::link(visit, &page, account));
    if is_provider(account) && visit.has(Role::Operator) {
        page = page.link(
            language.text("desk-provider"),
            Url::Provider(account.username()),
        );
    }
    if is_oauth_client(account) && visit.has(Role::Operator) {
        let kind = App::parse(account).kinds()[0];
        page = page.link(kind.title(), apps::path(&account.id));
    }
    page
}

/// Creates the buttons that unlock an account, enable it, or keep it disabled. Each sends one field
/// of the form behind *Edit*, where the field of an attribute is named `a-ATTRIBUTE`. An empty
/// value clears the attribute.
fn state_buttons(
    language: Language,
    reader: &Reader,
    account: &DirectoryObject,
    allowed: &AllowedObjectActions,
) -> Vec<ButtonForm> {
    let may_change = |name| {
        let row = reader.schema().by_builtin_name(name);
        row.is_some_and(|row| allowed.attributes.contains(&row.number))
    };
    let button = |name, field, value: &str| {
        ButtonForm::new(Url::Account(account.id), name)
            .hidden("version", account.version.etag())
            .hidden(field, value)
    };
    let mut buttons = Vec::new();
    if may_change("locked_until") && account.is_locked(reader.now()) {
        buttons.push(button(language.text("desk-unlock"), "a-locked_until", ""));
    }
    if may_change("disabled") && account.is_set(DISABLED) {
        buttons.push(button(language.text("desk-enable"), "a-disabled", ""));
    }
    // A hold is one reason why a user is disabled. If all holds belong to SCIM clients or synced
    // sources, these can enable the user at any time by lifting them. A manual hold prevents that.
    let holds = account.holds();
    let has_only_synced_holds = !holds.is_empty() && holds.iter().all(Hold::is_reapplied);
    // The field is `a-holds` only if the built-in attribute has not been renamed at this site.
    let may_send_holds = may_change("holds") && reader.schema().name(HOLDS).name == "holds";
    if may_send_holds && has_only_synced_holds {
        let lines = holds.iter().chain([&Hold::Manual]).map(Hold::to_string);
        let lines = lines.collect::<Vec<_>>().join("\n");
        let name = language.text("desk-keep-disabled");
        buttons.push(button(name, "a-holds", &lines));
    }
    buttons
}

/// Creates the page on which the help desk gives an account a password reset link or a new
/// password.
pub(crate) async fn password_page(
    visit: &Visit,
    selector: &ObjectSelector,
) -> Result<Page, ServiceError> {
    let language = visit.language;
    let Subject {
        object, allowed, ..
    } = Subject::read(visit, selector).await?;
    // A user of an LDAP source gets a link that confirms their MFA methods instead.
    if allowed.confirmation_link {
        let page = action_page(language, "desk-confirm-title", &object);
        let lead = language.text("desk-confirm-lead");
        return Ok(page.section(
            PageSection::default()
                .lead(lead)
                .form(links::form(visit, &object)),
        ));
    }
    let page = action_page(language, "desk-new-password", &object);
    if !allowed.password {
        return Ok(page.lead(language.text("desk-no-password-right")));
    }
    let form = PageForm {
        username: Some(object.username().to_owned()),
        fields: vec![new_password::field(
            visit.service(),
            language,
            Some(&object),
        )],
        ..PageForm::new(
            Url::SetPassword(object.id),
            language.text("desk-set-password"),
        )
    };
    let lead = language.text("desk-set-yourself-lead");
    Ok(page.section(links::section(visit, &object)).section(
        PageSection::new(language.text("desk-set-yourself"))
            .lead(lead)
            .form(form),
    ))
}

/// Creates the page that shows what an account would lose, with the button that disables it.
pub(crate) async fn disable_page(
    visit: &Visit,
    selector: &ObjectSelector,
) -> Result<Page, ServiceError> {
    let Subject {
        object, allowed, ..
    } = Subject::read(visit, selector).await?;
    let language = visit.language;
    let page = action_page(language, "desk-disable", &object);
    if !allowed.attributes.contains(&DISABLED) {
        return Ok(page.forbidden("problem-forbidden"));
    }
    // A drafting client only collects the change, from which the report computes its effects.
    let client = visit.client();
    let draft = Draft::default();
    let drafted = reports::draft_disabling(&client.drafting(&draft), &object, true).await;
    let form = PageForm::new(Url::Account(object.id), language.text("desk-disable"))
        .hidden("version", object.version.etag())
        .hidden("a-disabled", "true")
        .danger();
    let mut effects = reports::effects(&client, &draft, drafted).await;
    effects.items.extend(review::lost_owners(visit, &[object])?);
    Ok(page
        .lead(language.text("desk-disable-lead"))
        .section(effects.form(form)))
}

/// Creates the page that asks before the second factors of an account are reset.
pub(crate) async fn reset_page(
    visit: &Visit,
    selector: &ObjectSelector,
) -> Result<Page, ServiceError> {
    let language = visit.language;
    let Subject {
        object, allowed, ..
    } = Subject::read(visit, selector).await?;
    let page = action_page(language, "desk-reset-factors", &object);
    Ok(if allowed.factors && has_second_factor(&object) {
        page.section(factor_reset::section(language, &object))
    } else {
        page.lead(language.text("desk-no-reset-right"))
    })
}

/// Creates an empty page for an action on an account. `action` is the message id of its title.
fn action_page(language: Language, action: &'static str, account: &DirectoryObject) -> Page {
    let back = subject::path(ObjectKind::User, account.id);
    Page::new(format!("{}: {}", language.text(action), account.name()))
        .language(language)
        .link(language.text("desk-back"), back)
}
