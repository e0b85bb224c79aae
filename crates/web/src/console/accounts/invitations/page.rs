//! The page *Invitations*: progress, and pending invitations.
//!
//! An invitation is *waiting* until its email is sent, *deferred* after a temporary error, then
//! *sent* or *failed*, and *answered* once the user has accepted it. The query parameter `state`
//! limits the list to one of these stages.

use http::StatusCode;
use quorid_directory::{InvitationObstacle, InvitationStage, ObjectId, ObjectKind};
use quorid_languages::Language;
use quorid_service::{
    InvitationCounts, InvitationList, InvitationQuery, ReadConsistency, ServiceError,
    ShownInvitation,
};

use super::{Action, Tally, no_email_text, obstacle_text};
use crate::{
    console::{Reply, model::subject::path, visit::Visit},
    html::{
        forms::ACTION,
        page::{ButtonForm, HtmlTable, HtmlTableCell, Page, PageForm, PageLink, PageSection, Tone},
    },
    url::Url,
};

/// Number of invitations on a page. Each has two forms, and perhaps an error of the SMTP server.
const ROWS: usize = 25;

pub(super) async fn show(visit: &Visit) -> Result<Reply, ServiceError> {
    let language = visit.language;
    let stage = InvitationStage::parse_unanswered(visit.query.get("state"));
    let stages = stage.map_or(InvitationStage::UNANSWERED.to_vec(), |stage| vec![stage]);
    let after = visit.query.get("after").parse().ok();
    let list = list(visit, &stages, after, ROWS).await?;
    let counts = list.counts;
    let mut page = Page::translated(language, "desk-invitations")
        .lead(language.text("desk-invitations-lead"))
        .with_success(&result_text(visit));
    page = with_actions(page, visit, counts);
    // These problems are shown as errors, although the request itself has succeeded.
    if visit.web.email().is_none() {
        page = page.error(StatusCode::OK, no_email_text(language));
    } else if let Some(why) = deferral_reason(visit).await? {
        let text = language.format("desk-some-deferred", &[("why", &why)]);
        page = page.error(StatusCode::OK, text);
    }
    let progress =
        PageSection::new(language.text("desk-progress")).table(progress(language, counts));
    Ok(page
        .section(progress)
        .section(table(visit, stage, &list))
        .live()
        .into())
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

/// The error of the first deferred email, as an example for all. `None` if none is deferred.
async fn deferral_reason(visit: &Visit) -> Result<Option<String>, ServiceError> {
    let deferred = list(visit, &[InvitationStage::Deferred], None, 1).await?;
    Ok(deferred.page.items.first().map(ShownInvitation::reason))
}

/// Adds the links to the pages that confirm an action on all invitations.
fn with_actions(mut page: Page, visit: &Visit, counts: InvitationCounts) -> Page {
    let language = visit.language;
    let can_email = visit.web.email().is_some();
    let sent_or_failed = counts.sent + counts.failed;
    let to = |action: Action| url(None, &[format!("{ACTION}={action}")]);
    if can_email {
        page = page.button(language.text("desk-invite-all"), to(Action::Invite));
    }
    if can_email && sent_or_failed > 0 {
        page = page.link(
            language.text("desk-send-all-again"),
            to(Action::InviteAgain),
        );
    }
    if sent_or_failed + counts.waiting + counts.deferred > 0 {
        page = page.link(language.text("desk-cancel-all"), to(Action::Cancel));
    }
    page
}

/// Creates the row of counts, which link to their lists.
fn progress(language: Language, counts: InvitationCounts) -> HtmlTable {
    // The counts are in the order of `InvitationStage::UNANSWERED`.
    let unanswered = [counts.waiting, counts.deferred, counts.sent, counts.failed];
    let unanswered = unanswered.into_iter().zip(InvitationStage::UNANSWERED);
    let mut cells: Vec<_> = unanswered
        .map(|(count, stage)| HtmlTableCell::link(count.to_string(), url(Some(stage), &[])))
        .collect();
    cells.push(HtmlTableCell::text(counts.answered.to_string()));
    let head = [
        language.text("desk-count-waiting"),
        language.text("desk-count-deferred"),
        language.text("desk-count-sent"),
        language.text("desk-count-failed"),
        language.text("desk-count-answered"),
    ];
    HtmlTable::new(&head, "", [cells])
}

fn table(visit: &Visit, stage: Option<InvitationStage>, list: &InvitationList) -> PageSection {
    let language = visit.language;
    let rows = list.page.items.iter().map(|item| row(visit, stage, item));
    let head = [
        language.text("profile-login-name"),
        language.text("desk-mail"),
        language.text("desk-state"),
        language.text("profile-details"),
        language.text("desk-again"),
        language.text("desk-withdraw"),
    ];
    let empty = match stage {
        Some(_) => language.text("desk-none-in-stage"),
        None => language.text("desk-none-open"),
    };
    let more = |id: ObjectId| {
        PageLink::new(
            language.text("desk-next-page"),
            url(stage, &[format!("after={id}")]),
        )
    };
    let mut title = language.text("desk-not-answered").to_owned();
    if let Some(stage) = stage {
        title = format!("{title}: {}", stage_text(language, stage));
    }
    PageSection::new(&title).table(HtmlTable {
        more: list.page.next.map(more),
        ..HtmlTable::new(&head, empty, rows)
    })
}

fn row(
    visit: &Visit,
    stage_filter: Option<InvitationStage>,
    item: &ShownInvitation,
) -> Vec<HtmlTableCell> {
    let language = visit.language;
    let id = item.invitation.account;
    let stage = item.invitation.state.stage();
    let tone = match stage {
        InvitationStage::Failed => Tone::Bad,
        InvitationStage::Deferred => Tone::Warning,
        InvitationStage::Sent if item.is_expired => Tone::Warning,
        InvitationStage::Sent | InvitationStage::Answered => Tone::Good,
        InvitationStage::Waiting => Tone::Plain,
    };
    let mut details = vec![visit.translated_time(item.time())];
    if !item.is_expired
        && let Some(expires) = item.expires()
    {
        let time = visit.translated_time(expires);
        details.push(language.format("desk-valid-until", &[("time", &time)]));
    }
    details.extend(Some(item.reason()).filter(|reason| !reason.is_empty()));
    let button = |name, action: Action| {
        ButtonForm::new(Url::Invitation(id), name)
            .about(&item.login_name)
            .hidden(ACTION, action)
            .hidden("state", stage_filter.map_or("", |stage| stage.as_str()))
    };
    let label = if item.is_expired {
        language.text("desk-stage-expired")
    } else {
        stage_text(language, stage)
    };
    let resend = button(language.text("desk-send-again"), Action::InviteAgain);
    let withdraw = button(language.text("desk-withdraw"), Action::Cancel);
    let may_resend = visit.web.email().is_some() && !InvitationStage::QUEUED.contains(&stage);
    vec![
        HtmlTableCell::link(&item.login_name, path(ObjectKind::User, id)),
        HtmlTableCell::text(&item.invitation.address),
        HtmlTableCell::badge(tone.badge(label)),
        HtmlTableCell::lines(details),
        HtmlTableCell::button(may_resend.then_some(resend)),
        HtmlTableCell::button(Some(withdraw)),
    ]
}

fn stage_text(language: Language, stage: InvitationStage) -> &'static str {
    language.text(match stage {
        InvitationStage::Waiting => "desk-stage-waiting",
        InvitationStage::Deferred => "desk-stage-deferred",
        InvitationStage::Sent => "desk-stage-sent",
        InvitationStage::Failed => "desk-stage-failed",
        InvitationStage::Answered => "desk-stage-answered",
    })
}

/// The URL of this page, limited to a stage, with additional parameters as `NAME=VALUE`.
fn url(stage: Option<InvitationStage>, parameters: &[String]) -> String {
    let state = stage.map(|stage| format!("state={}", stage.as_str()));
    let all: Vec<_> = state.into_iter().chain(parameters.to_vec()).collect();
    let separator = if all.is_empty() { "" } else { "?" };
    format!("{}{separator}{}", Url::Invitations, all.join("&"))
}

/// Redirects to the list, limited to the stage `state` if it names one, with the result of an
/// action. The URL has only numbers, so that a link cannot make the page show other text.
pub(super) fn redirect_to_result(action: Action, tally: &Tally, state: Option<&str>) -> Reply {
    let stage = state.and_then(InvitationStage::parse_unanswered);
    let skipped = tally
        .skipped
        .iter()
        .map(|(obstacle, n)| (obstacle.as_str(), *n));
    let numbers = [(action.count_parameter(), tally.done)]
        .into_iter()
        .chain(skipped);
    let numbers: Vec<_> = numbers.map(|(name, n)| format!("{name}={n}")).collect();
    Reply::To(url(stage, &numbers))
}

/// Describes the counts that [`redirect_to_result`] has put in the URL; empty if it has none.
fn result_text(visit: &Visit) -> String {
    let language = visit.language;
    let number = |name| visit.query.get(name).parse().ok();
    let messages = [
        (Action::Invite, "desk-invited"),
        (Action::Cancel, "desk-cancelled"),
    ];
    let done = messages.map(|(action, message)| {
        number(action.count_parameter()).map(|n| language.plural(message, n, &[]))
    });
    let skipped = InvitationObstacle::ALL.map(|obstacle| {
        let why = obstacle_text(language, obstacle);
        number(obstacle.as_str()).map(|n| language.plural("desk-skipped", n, &[("why", why)]))
    });
    let sentences: Vec<_> = done.into_iter().chain(skipped).flatten().collect();
    sentences.join(" ")
}

/// Creates the page that asks before an action on many accounts.
pub(super) fn confirmation(
    language: Language,
    action: Action,
    tally: &Tally,
    form: PageForm,
) -> Page {
    let (title, lead, count_label) = match action {
        Action::Invite | Action::InviteAgain => (
            "desk-send-invitations",
            "desk-send-lead",
            "desk-will-invite",
        ),
        Action::Cancel => (
            "desk-cancel-invitations",
            "desk-cancel-lead",
            "desk-will-cancel",
        ),
    };
    let mut section = PageSection::default()
        .lead(language.text(lead))
        .fact(language.text(count_label), tally.done);
    for (obstacle, count) in &tally.skipped {
        let why = obstacle_text(language, *obstacle);
        section = section.fact(&language.format("desk-will-skip", &[("why", why)]), count);
    }
    section.form = (tally.done > 0).then_some(PageForm {
        submit: language.text(title),
        is_danger: action == Action::Cancel,
        ..form
    });
    Page::translated(language, title)
        .link(language.text("desk-all-invitations"), Url::Invitations)
        .section(section)
}
