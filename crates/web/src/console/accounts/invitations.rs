//! Invitations of accounts by email: the actions of the page *Invitations*, and the parts that
//! other pages have for them.

mod page;

use std::collections::BTreeMap;

use http::StatusCode;
use quorid_directory::{
    AccountInvitation, DirectoryObject, InvitationObstacle, InvitationStage, InvitationState,
    ObjectId, ObjectKind, ObjectSelector, Role, SearchFilter,
};
use quorid_frontend::links::NO_SMTP_SERVER;
use quorid_languages::Language;
use quorid_service::{Caller, InvitationQuery, ReadConsistency, Reader, ServiceError};
use strum::{Display, EnumString};

use crate::{
    console::{
        Reply,
        model::subject::{self, FormOutcome},
        visit::Visit,
    },
    html::{
        forms::ACTION,
        page::{HtmlFormField, Page, PageForm, PageSection},
        problem,
    },
    url::Url,
};

/// Name of the checkbox on the page *New account*.
const FIELD: &str = "invite";

/// A change of the invitations of some accounts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Display, EnumString)]
#[strum(serialize_all = "lowercase")]
pub(crate) enum Action {
    /// Invites the users who have not been sent an invitation yet.
    #[strum(serialize = "everybody")]
    Invite,
    /// Also invites the users who have already been sent one.
    #[strum(serialize = "again")]
    InviteAgain,
    Cancel,
}

impl Action {
    /// The query parameter that tells the page *Invitations* how many accounts were changed.
    fn count_parameter(self) -> &'static str {
        match self {
            Self::Invite | Self::InviteAgain => "invited",
            Self::Cancel => "cancelled",
        }
    }
}

/// Counts of the accounts that an action has changed or skipped.
#[derive(Default)]
struct Tally {
    done: usize,
    skipped: BTreeMap<InvitationObstacle, usize>,
}

/// Describes the pending invitation of an account, for visitors who may read it.
pub(crate) async fn status(
    visit: &Visit,
    account: &DirectoryObject,
) -> Result<Option<String>, ServiceError> {
    if !visit.has(Role::HelpDesk) {
        return Ok(None);
    }
    let selectors = [ObjectSelector::AccountId(account.id)];
    let invitations = visit.service().account_invitations();
    let query = InvitationQuery::Accounts(&selectors);
    let listed = invitations.list(&visit.caller, query, ReadConsistency::Stale);
    let Some(item) = listed.await?.value.page.items.pop() else {
        return Ok(None);
    };
    let message = match item.invitation.state {
        InvitationState::Answered { .. } => return Ok(None),
        InvitationState::Waiting => "desk-status-waiting",
        InvitationState::Deferred { .. } => "desk-status-deferred",
        InvitationState::Failed { .. } => "desk-status-failed",
        InvitationState::Sent { .. } if item.is_expired => "desk-status-expired",
        InvitationState::Sent { .. } => "desk-status-sent",
    };
    let expires = item
        .expires()
        .map(|time| visit.translated_time(time))
        .unwrap_or_default();
    let values = [
        ("address", item.invitation.address.as_str()),
        ("time", &visit.translated_time(item.time())),
        ("why", &item.reason()),
        ("expires", &expires),
    ];
    Ok(Some(visit.language.format(message, &values)))
}

/// Whether a form to [`Url::Invitation`] would invite the account, for the first time or again.
pub(crate) async fn may_invite(
    visit: &Visit,
    account: &DirectoryObject,
) -> Result<bool, ServiceError> {
    let invitations = visit.service().account_invitations();
    Ok(visit.web.email().is_some() && invitations.may_invite(&visit.caller, account).await?)
}

/// Creates the checkbox for the page *New account*, if the server can send email.
pub(crate) fn field(visit: &Visit) -> Option<HtmlFormField> {
    let is_checked = !visit.is_form_submission() || visit.form.find(FIELD).is_some();
    let help = "A user with an email address and no password gets a link to choose a passkey or a password.";
    visit
        .web
        .email()
        .map(|_| HtmlFormField::checkbox(FIELD, "Send an invitation", is_checked).with_help(help))
}

/// Invites a new account if its [`field`] is selected. The error is for the account's page.
pub(crate) async fn after_creation(
    visit: &Visit,
    id: ObjectId,
) -> Result<(), (StatusCode, String)> {
    if visit.form.find(FIELD).is_none() || visit.web.email().is_none() {
        return Ok(());
    }
    let accounts = subject::account_selectors([id]);
    let (status, why) = match apply(visit, &visit.caller, Action::Invite, &accounts).await {
        Err(error) => (problem::status(&error), problem::text(&error)),
        Ok(tally) if tally.skipped.contains_key(&InvitationObstacle::NoAddress) => {
            (StatusCode::OK, "The user has no email address.".to_owned())
        }
        Ok(_) => return Ok(()),
    };
    let text = format!("The user was created, but not invited. {why}");
    Err((status, text))
}

/// Creates the section for the result of an import. `form` invites the new accounts.
pub(crate) fn after_import(visit: &Visit, form: PageForm) -> PageSection {
    let section = PageSection::new("Invitations");
    if visit.web.email().is_none() {
        return section.lead(no_email_text(Language::ENGLISH));
    }
    let lead =
        "Each new user with an email address and no password gets a link that is valid for a week.";
    section.lead(lead).form(form)
}

/// Invites one account, or cancels its invitation. The browser returns to the page of the form.
/// The inner `Err` is the status and the message with which the account's page is shown again.
pub(crate) async fn change(
    visit: &Visit,
    selector: &ObjectSelector,
) -> Result<FormOutcome, ServiceError> {
    // The button on the account's page names no action, and both invites and resends.
    let action = visit.form.get(ACTION).parse();
    let action = action.unwrap_or(Action::InviteAgain);
    if let Some(reply) = no_smtp_error(visit, action) {
        return Ok(Ok(reply));
    }
    let tally = apply(visit, &visit.caller, action, std::slice::from_ref(selector)).await?;
    // Only the buttons on the page *Invitations* send `state`, the filter of the list to return to.
    // Other forms are on the account's page.
    if let Some(state) = visit.form.find("state") {
        return Ok(Ok(page::redirect_to_result(action, &tally, Some(state))));
    }
    let Some(obstacle) = tally.skipped.keys().next() else {
        return Ok(Ok(Reply::To(subject::path_of(selector).into())));
    };
    let status = match obstacle {
        InvitationObstacle::NotPermitted => StatusCode::FORBIDDEN,
        InvitationObstacle::NotFound
        | InvitationObstacle::NotPerson
        | InvitationObstacle::CanLogIn
        | InvitationObstacle::Inactive
        | InvitationObstacle::NoAddress
        | InvitationObstacle::AlreadyInvited
        | InvitationObstacle::NotInvited => StatusCode::UNPROCESSABLE_ENTITY,
    };
    let why = obstacle_text(visit.language, *obstacle);
    let text = visit.language.format("desk-unchanged", &[("why", why)]);
    Ok(Err((status, text)))
}

/// Shows the page *Invitations*. With the query parameter `do`, asks to confirm an action on all
/// invitations; the confirmation form then executes it.
pub(crate) async fn route(visit: &Visit) -> Result<Reply, ServiceError> {
    let Some(choice) = visit.form.find(ACTION).or(visit.query.find(ACTION)) else {
        return page::show(visit).await;
    };
    let invitations = visit.service().account_invitations();
    // Fails unless the visitor may invite users.
    invitations.inviter(&visit.caller).await?;
    let Ok(action) = choice.parse() else {
        return Ok(Reply::To(Url::Invitations.into()));
    };
    let accounts = match action {
        Action::Invite => users_without_password(visit).await?,
        Action::InviteAgain | Action::Cancel => pending_invitees(visit).await?,
    };
    let form = PageForm {
        to: Url::Invitations.into(),
        hidden: vec![(ACTION, action.to_string())],
        ..PageForm::default()
    };
    confirm(visit, action, &accounts, form).await
}

/// Shows what an action would do, with `form` to repeat the request. Executes the action once it is
/// confirmed.
pub(crate) async fn confirm(
    visit: &Visit,
    action: Action,
    accounts: &[ObjectSelector],
    mut form: PageForm,
) -> Result<Reply, ServiceError> {
    // Without an SMTP server there is nothing to confirm, and `execute` returns the error page.
    if visit.form.find("confirmed").is_some() || no_smtp_error(visit, action).is_some() {
        return execute(visit, action, accounts).await;
    }
    let mut caller = visit.caller.clone();
    caller.dry_run = true;
    let tally = apply(visit, &caller, action, accounts).await?;
    form.hidden.push(("confirmed", "yes".to_owned()));
    Ok(page::confirmation(visit.language, action, &tally, form).into())
}

/// Executes an action, and leads to the page *Invitations*, which has the result and the progress.
pub(crate) async fn execute(
    visit: &Visit,
    action: Action,
    accounts: &[ObjectSelector],
) -> Result<Reply, ServiceError> {
    if let Some(reply) = no_smtp_error(visit, action) {
        return Ok(reply);
    }
    let tally = apply(visit, &visit.caller, action, accounts).await?;
    Ok(page::redirect_to_result(action, &tally, None))
}

/// Returns the error page if an action would send email, and the server cannot. Visitors without
/// the help desk role get `None`, because the service denies their request anyway.
fn no_smtp_error(visit: &Visit, action: Action) -> Option<Reply> {
    if action == Action::Cancel || visit.web.email().is_some() || !visit.has(Role::HelpDesk) {
        return None;
    }
    let page = Page::translated(visit.language, "desk-invitations");
    Some(page.invalid_input(no_email_text(visit.language)).into())
}

fn obstacle_text(language: Language, obstacle: InvitationObstacle) -> &'static str {
    language.text(match obstacle {
        InvitationObstacle::NotFound => "desk-skip-not-found",
        InvitationObstacle::NotPerson => "desk-skip-not-person",
        InvitationObstacle::CanLogIn => "desk-skip-can-log-in",
        InvitationObstacle::Inactive => "desk-skip-inactive",
        InvitationObstacle::NoAddress => "desk-skip-no-address",
        InvitationObstacle::NotPermitted => "desk-skip-not-permitted",
        InvitationObstacle::AlreadyInvited => "desk-skip-already-invited",
        InvitationObstacle::NotInvited => "desk-skip-not-invited",
    })
}

/// Says that no SMTP server is set up. In English, this is the message that other interfaces give.
fn no_email_text(language: Language) -> String {
    if language != Language::ENGLISH {
        return language.text("desk-no-mail-server").to_owned();
    }
    problem::sentence(&NO_SMTP_SERVER.replace('`', ""))
}

/// Executes an action in batches, or only counts its outcomes if `caller` makes dry runs.
async fn apply(
    visit: &Visit,
    caller: &Caller,
    action: Action,
    accounts: &[ObjectSelector],
) -> Result<Tally, ServiceError> {
    let invitations = visit.service().account_invitations();
    let mut tally = Tally::default();
    for chunk in accounts.chunks(AccountInvitation::BATCH_MAX) {
        let outcomes = if action == Action::Cancel {
            invitations.cancel(caller, chunk, None).await?
        } else {
            let again = action == Action::InviteAgain;
            invitations.request(caller, chunk, again, None).await?
        };
        for outcome in outcomes.value {
            match outcome.obstacle {
                None => tally.done += 1,
                Some(obstacle) => *tally.skipped.entry(obstacle).or_default() += 1,
            }
        }
        tokio::task::yield_now().await;
    }
    Ok(tally)
}

/// Finds all accounts that match both `filter` and `accepts`. Only their ids are kept, so there
/// may be any number.
pub(crate) async fn matching(
    reader: &Reader,
    filter: SearchFilter,
    accepts: impl Fn(&DirectoryObject) -> bool,
) -> Result<Vec<ObjectSelector>, ServiceError> {
    let mut search = reader.search(filter, None).await?;
    let mut ids = Vec::new();
    while !search.has_ended() {
        let found = reader.next(&mut search, usize::MAX).await?;
        let accepted = found.iter().filter(|account| accepts(account));
        ids.extend(accepted.map(|account| account.id));
    }
    Ok(subject::account_selectors(ids))
}

async fn users_without_password(visit: &Visit) -> Result<Vec<ObjectSelector>, ServiceError> {
    let reader = visit.reader().await?;
    let users = &[ObjectKind::User];
    let has_no_password = |account: &DirectoryObject| account.password_version.is_none();
    matching(&reader, SearchFilter::Kinds(users), has_no_password).await
}

async fn pending_invitees(visit: &Visit) -> Result<Vec<ObjectSelector>, ServiceError> {
    let invitations = visit.service().account_invitations();
    let mut ids = Vec::new();
    loop {
        let query = InvitationQuery::Page {
            stages: &InvitationStage::UNANSWERED,
            after: ids.last().copied(),
            limit: AccountInvitation::BATCH_MAX,
        };
        let listed = invitations.list(&visit.caller, query, ReadConsistency::Stale);
        let page = listed.await?.value.page;
        ids.extend(page.items.iter().map(|item| item.invitation.account));
        if page.next.is_none() {
            return Ok(subject::account_selectors(ids));
        }
        tokio::task::yield_now().await;
    }
}
