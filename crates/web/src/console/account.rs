//! The page of an account, which answers the help desk's questions and has the actions at the top, and its page for a new
//! password.

mod activity;

use quorid_directory::{
    DEPARTMENT, DISABLED, DirectoryObject, MAIL, ObjectKind, ObjectSelector, REAL_NAME, Role,
    has_second_factor, is_oauth_client, provider::is_provider,
};
use quorid_languages::Language;
use quorid_service::{AllowedObjectActions, Reader, ServiceError};

pub(super) use self::activity::end_sessions;
use super::{
    apps, deliveries, factor_reset, invitations, links,
    lists::columns::AccountState,
    memberships, new_password,
    subject::{self, Subject},
    visit::Visit,
};
use crate::{
    html::page::{ButtonForm, Page, PageForm, PageSection},
    url::Url,
};

pub(super) async fn page(visit: &Visit, subject: &Subject) -> Result<Page, ServiceError> {
    let Subject {
        reading,
        object: account,
        allowed,
    } = subject;
    let about = [REAL_NAME, DEPARTMENT, MAIL].map(|it| account.text(it));
    let about: Vec<_> = about.into_iter().filter(|it| !it.is_empty()).collect();
    let mut page = Page::new(account.name()).lead(about.join(" \u{b7} "));
    let state = AccountState::of(reading, account);
    page.badges.extend(state.map(|it| it.badge(account)));
    page = with_links(page, visit, account, allowed);
    if invitations::may_invite(visit, account).await? {
        page.buttons.push(ButtonForm {
            name: "Send invitation",
            about: String::new(),
            to: Url::Invitation(account.id).into(),
            hidden: Vec::new(),
        });
    }
    if account.id != visit.visitor.account.id {
        page.buttons.extend(switches(reading, account, allowed));
    }
    page = page.section(subject::facts(visit, reading, account)?);
    activity::add(&mut page, visit, subject).await?;
    deliveries::receipt::add(&mut page, visit, account).await?;
    Ok(page.section(memberships::groups(visit, reading, account)?))
}

fn with_links(
    mut page: Page,
    visit: &Visit,
    account: &DirectoryObject,
    allowed: &AllowedObjectActions,
) -> Page {
    if !allowed.attributes.is_empty() {
        page = page.button("Edit", Url::EditAccount(account.id));
    }
    if allowed.password {
        page = page.link("New password", Url::SetPassword(account.id));
    }
    if allowed.factors && has_second_factor(account) {
        page = page.link("Reset second factors", Url::ResetFactors(account.id));
    }
    if allowed.history {
        page = page
            .link("History", Url::AccountHistory(account.id))
            .link("Tokens", Url::Tokens(account.id));
    }
    if is_provider(account) && visit.has(Role::Operator) {
        page = page.link("Provider", Url::Provider(account.login_name()));
    }
    if is_oauth_client(account) && visit.has(Role::Operator) {
        let kind = apps::Kind::all_of(account)[0];
        page = page.link(kind.title(), apps::path(&account.id));
    }
    page
}

/// Creates the buttons that unlock, disable or enable an account. Each sends one field of the form behind *Edit*.
fn switches(
    reading: &Reader,
    account: &DirectoryObject,
    allowed: &AllowedObjectActions,
) -> Vec<ButtonForm> {
    let may_change = |name| {
        let row = reading.schema().by_usual_name(name);
        row.is_some_and(|row| allowed.attributes.contains(&row.number))
    };
    let button = |name, field, value: &str| ButtonForm {
        name,
        about: String::new(),
        to: Url::Account(account.id).into(),
        hidden: vec![
            ("version", account.version.etag()),
            (field, value.to_owned()),
        ],
    };
    let mut buttons = Vec::new();
    if may_change("locked_until") && account.is_locked(reading.now()) {
        buttons.push(button("Unlock", "a-locked_until", ""));
    }
    if may_change("disabled") {
        buttons.push(if account.text(DISABLED) == "true" {
            button("Enable", "a-disabled", "")
        } else {
            button("Disable", "a-disabled", "true")
        });
    }
    buttons
}

/// Creates the page on which the help desk gives an account a link for a new password, or a password.
pub(super) async fn password_page(
    visit: &Visit,
    named: &ObjectSelector,
) -> Result<Page, ServiceError> {
    let Subject {
        object, allowed, ..
    } = Subject::read(visit, named).await?;
    let page = action_page("New password", &object);
    if !allowed.password {
        return Ok(page.lead("You may not set the password of this account."));
    }
    let form = PageForm {
        to: Url::SetPassword(object.id).into(),
        username: Some(object.login_name().to_owned()),
        fields: vec![new_password::field(
            visit.service(),
            Language::ENGLISH,
            Some(&object.id),
        )?],
        submit: "Set password",
        ..PageForm::default()
    };
    let lead = "Then you know the password too, so prefer the link. The account's sessions end.";
    Ok(page
        .section(links::section(visit, &object))
        .section(PageSection::new("Set it yourself").lead(lead).form(form)))
}

/// Creates the page that asks before the second factors of an account are reset.
pub(super) async fn reset_page(
    visit: &Visit,
    named: &ObjectSelector,
) -> Result<Page, ServiceError> {
    let Subject {
        object, allowed, ..
    } = Subject::read(visit, named).await?;
    let page = action_page("Reset second factors", &object);
    Ok(if allowed.factors && has_second_factor(&object) {
        page.section(factor_reset::section(&object))
    } else {
        page.lead("This account has no second factors that you may reset.")
    })
}

fn action_page(action: &str, account: &DirectoryObject) -> Page {
    let back = subject::path(ObjectKind::Person, account.id);
    Page::new(format!("{action}: {}", account.name())).link("Back to the account", back)
}
