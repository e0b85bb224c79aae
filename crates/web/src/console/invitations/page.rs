//! The page *Invitations*: progress, and who has not answered.

use http::StatusCode;
use quorid_directory::{InvitationObstacle, InvitationStage, ObjectId, ObjectKind};
use quorid_service::{
    InvitationCounts, InvitationList, InvitationQuery, ReadConsistency, ServiceError,
    ShownInvitation,
};

use super::{Action, Tally, no_mail_text};
use crate::{
    console::{Reply, subject::path, visit::Visit},
    html::{
        forms::ACTION,
        page::{ButtonForm, HtmlTable, HtmlTableCell, Page, PageForm, PageLink, PageSection, Tone},
    },
    url::Url,
};

/// Number of invitations on a page. Each has two forms, and perhaps an error of the mail server.
const ROWS: usize = 25;

pub(super) async fn show(visit: &Visit) -> Result<Reply, ServiceError> {
    let stage = InvitationStage::parse_unanswered(visit.query.get("state"));
    let stages = stage.map_or(InvitationStage::UNANSWERED.to_vec(), |it| vec![it]);
    let after = visit.query.get("after").parse().ok();
    let list = list(visit, &stages, after, ROWS).await?;
    let counts = list.counts;
    let mut page = Page::new("Invitations")
        .lead("An invitation is a mail with a link that is valid for a week. There, the person chooses a passkey or a password.")
        .with_success(&result_text(visit));
    page = with_actions(page, visit, counts);
    if visit.web.mail().is_none() {
        page = page.error(StatusCode::OK, no_mail_text());
    } else if let Some(why) = deferral(visit).await? {
        let text = format!("Some mails are not sent yet, and are tried again every minute: {why}");
        page = page.error(StatusCode::OK, text);
    }
    let progress = PageSection::new("Progress").table(progress(counts));
    Ok(Reply::Page(Page {
        is_live: true,
        ..page.section(progress).section(table(visit, stage, &list))
    }))
}

async fn list(
    visit: &Visit,
    stages: &[InvitationStage],
    after: Option<ObjectId>,
    limit: usize,
) -> Result<InvitationList, ServiceError> {
    let query = InvitationQuery::Page {
        stages,
        after,
        limit,
    };
    let invitations = visit.service().account_invitations();
    let listed = invitations.list(&visit.caller, query, ReadConsistency::Stale);
    Ok(listed.await?.value)
}

/// The error of a deferred mail.
async fn deferral(visit: &Visit) -> Result<Option<String>, ServiceError> {
    let deferred = list(visit, &[InvitationStage::Deferred], None, 1).await?;
    Ok(deferred.page.items.first().map(ShownInvitation::reason))
}

/// Adds the links to the pages that confirm an action on all invitations.
fn with_actions(mut page: Page, visit: &Visit, counts: InvitationCounts) -> Page {
    let (mails, ended) = (visit.web.mail().is_some(), counts.sent + counts.failed);
    let to = |action: Action| url(None, &[format!("{ACTION}={action}")]);
    if mails {
        page = page.button("Invite everybody who cannot log in yet", to(Action::Invite));
    }
    if mails && ended > 0 {
        page = page.link("Send all again", to(Action::InviteAgain));
    }
    if ended + counts.waiting + counts.deferred > 0 {
        page = page.link("Cancel all", to(Action::Cancel));
    }
    page
}

/// Creates the row of counts, which link to their lists.
fn progress(counts: InvitationCounts) -> HtmlTable {
    let open = [counts.waiting, counts.deferred, counts.sent, counts.failed];
    let open = open.into_iter().zip(InvitationStage::UNANSWERED);
    let mut cells: Vec<_> = open
        .map(|(count, stage)| HtmlTableCell::link(count.to_string(), url(Some(stage), &[])))
        .collect();
    cells.push(HtmlTableCell::text(counts.answered.to_string()));
    let head = ["Waiting", "Deferred", "Sent", "Failed", "Answered"];
    HtmlTable::new(&head, "", [cells].into_iter())
}

fn table(visit: &Visit, stage: Option<InvitationStage>, list: &InvitationList) -> PageSection {
    let rows = list.page.items.iter().map(|it| row(visit, stage, it));
    let head = ["Login name", "Mail", "State", "Details", "Again", "Cancel"];
    let empty = match stage {
        Some(_) => "No invitation is in this state.",
        None => {
            "No invitation is open. Invite everybody here, or select people in the list of accounts."
        }
    };
    let more = |id: ObjectId| PageLink::new("Next page", url(stage, &[format!("after={id}")]));
    let title = stage.map_or("Not answered".to_owned(), |it| {
        format!("Not answered: {}", it.as_str())
    });
    PageSection::new(&title).table(HtmlTable {
        more: list.page.next.map(more),
        ..HtmlTable::new(&head, empty, rows)
    })
}

fn row(
    visit: &Visit,
    listed: Option<InvitationStage>,
    shown: &ShownInvitation,
) -> Vec<HtmlTableCell> {
    let (id, stage) = (shown.invitation.account, shown.invitation.state.stage());
    let tone = match stage {
        InvitationStage::Failed => Tone::Bad,
        InvitationStage::Deferred => Tone::Warning,
        InvitationStage::Sent if shown.is_expired => Tone::Warning,
        InvitationStage::Sent | InvitationStage::Answered => Tone::Good,
        InvitationStage::Waiting => Tone::Plain,
    };
    let mut details = vec![visit.time(shown.time())];
    let expires = shown.expires().filter(|_| !shown.is_expired);
    details.extend(expires.map(|it| format!("valid until {}", visit.time(it))));
    details.extend(Some(shown.reason()).filter(|it| !it.is_empty()));
    let button = |name, action: Action| ButtonForm {
        name,
        about: shown.login_name.clone(),
        to: Url::Invitation(id).into(),
        hidden: vec![
            (ACTION, action.to_string()),
            ("state", listed.map_or("", |it| it.as_str()).to_owned()),
        ],
    };
    let may_repeat = visit.web.mail().is_some() && !InvitationStage::QUEUED.contains(&stage);
    vec![
        HtmlTableCell::link(&shown.login_name, path(ObjectKind::Person, id).into()),
        HtmlTableCell::text(&shown.invitation.address),
        HtmlTableCell::badge(tone.badge(shown.state_name())),
        HtmlTableCell::lines(details),
        HtmlTableCell::button(may_repeat.then(|| button("Send again", Action::InviteAgain))),
        HtmlTableCell::button(Some(button("Cancel", Action::Cancel))),
    ]
}

fn url(stage: Option<InvitationStage>, parameters: &[String]) -> String {
    let state = stage.map(|it| format!("state={}", it.as_str()));
    let all: Vec<_> = state.into_iter().chain(parameters.to_vec()).collect();
    let separator = if all.is_empty() { "" } else { "?" };
    format!("{}{separator}{}", Url::Invitations, all.join("&"))
}

/// Redirects to the list of a `state`, with the result of an action. The URL has only numbers, so that a link cannot make
/// the page show other text.
pub(super) fn result(action: Action, tally: &Tally, state: &str) -> Reply {
    let skipped = tally.skipped.iter().map(|(it, n)| (it.as_str(), *n));
    let numbers = [(action.done(), tally.done)].into_iter().chain(skipped);
    let numbers: Vec<_> = numbers.map(|(name, n)| format!("{name}={n}")).collect();
    Reply::To(url(InvitationStage::parse_unanswered(state), &numbers))
}

/// Describes the [`result`] in the page's URL; empty if it has none.
fn result_text(visit: &Visit) -> String {
    let number = |name| visit.query.get(name).parse::<usize>().ok();
    let done = [Action::Invite, Action::Cancel].map(Action::done);
    let done = done.map(|done| number(done).map(|n| format!("{n} {done}.")));
    let skipped = InvitationObstacle::ALL
        .map(|it| number(it.as_str()).map(|n| format!("{n} skipped: {it}.")));
    let sentences: Vec<_> = done.into_iter().chain(skipped).flatten().collect();
    sentences.join(" ")
}

/// Creates the page that asks before an action on many accounts.
pub(super) fn confirmation(action: Action, tally: &Tally, form: PageForm) -> Page {
    let (title, lead, submit) = match action {
        Action::Invite | Action::InviteAgain => (
            "Send invitations",
            "Nothing was sent yet. Links in earlier mails stay valid.",
            "Send invitations",
        ),
        Action::Cancel => (
            "Cancel invitations",
            "Nothing was changed yet. Mails that wait will not be sent, and all links become invalid.",
            "Cancel invitations",
        ),
    };
    let mut section = PageSection::default()
        .lead(lead)
        .fact(&format!("Will be {}", action.done()), tally.done);
    for (obstacle, count) in &tally.skipped {
        section = section.fact(&format!("Skipped: {obstacle}"), count);
    }
    section.form = (tally.done > 0).then_some(PageForm {
        submit,
        is_danger: action == Action::Cancel,
        ..form
    });
    Page::new(title)
        .link("All invitations", Url::Invitations)
        .section(section)
}
