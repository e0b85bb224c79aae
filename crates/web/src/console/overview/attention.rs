//! The list *Needs attention*: failed checks of `quorid doctor`, offboarding tasks, stuck
//! provisioning, requests and invitations. Each entry is a `Step`.
//!
//! A check with the status `Todo` is a setup step that is still open. Those are listed separately,
//! under *Finish setup*.

use quorid_directory::{Role, provisioning::Pause};
use quorid_frontend::{
    doctor::{Check, Status, Topic},
    servers::STATUS_AGE_MAX,
};
use quorid_languages::Language;
use quorid_service::{ServiceError, provisioning::State};

use crate::{
    console::{navigation, provisioning::offboardings, visit::Visit},
    html::{
        page::{PageLink, PageSection, Step, Tone},
        problem,
    },
    url::Url,
};

/// Runs the checks, which only admins get.
pub(super) async fn checks(visit: &Visit) -> Result<Vec<Check>, ServiceError> {
    if !visit.has(Role::Operator) {
        return Ok(Vec::new());
    }
    Box::pin(visit.web.run_checks(&visit.caller, STATUS_AGE_MAX)).await
}

/// Creates the list, and for an admin the list of the remaining setup steps.
pub(super) async fn sections(
    visit: &Visit,
    language: Language,
    mut checks: Vec<Check>,
    lost_servers: &[String],
) -> Result<(PageSection, Option<PageSection>), ServiceError> {
    // `stuck_provisioning` lists each target, with a link.
    checks.retain(|check| check.topic != Topic::Provisioning);
    let is_about_admins = |check: &Check| check.topic == Topic::AdminRecovery;
    // A missing admin recovery does not fail `quorid doctor`, but can lock everybody out, so show
    // it as a warning.
    for check in &mut checks {
        if check.status == Status::Todo && is_about_admins(check) {
            check.status = Status::Warning;
        }
    }
    // A lost server is only a warning for `quorid doctor`, but the next loss may stop all logins.
    let is_server_lost = !lost_servers.is_empty();
    for check in &mut checks {
        if is_server_lost && check.topic == Topic::Quorum && check.status == Status::Warning {
            check.status = Status::Failed;
        }
    }
    // Lost servers head the list, where they are never folded. Admin recovery follows.
    checks.sort_by_key(|check| {
        let is_outage = check.topic == Topic::Quorum && check.status == Status::Failed;
        (!is_outage, !is_about_admins(check))
    });
    let with_status = |status, tone| {
        let checks = checks.iter().filter(move |check| check.status == status);
        checks.map(move |check| step(visit, check, tone, lost_servers))
    };
    let mut section = PageSection::new(language.text("desk-attention"));
    section.steps.extend(with_status(Status::Failed, Tone::Bad));
    section.steps.extend(tasks(visit, language).await?);
    section
        .steps
        .extend(with_status(Status::Warning, Tone::Warning));
    if section.steps.is_empty() {
        section = section.lead(language.text("desk-no-attention"));
    }
    let steps: Vec<_> = with_status(Status::Todo, Tone::Plain).collect();
    if steps.is_empty() {
        return Ok((section, None));
    }
    let passed = checks.iter().filter(|check| check.status == Status::Ok);
    let lead = format!(
        "{} of {} checks pass. Warnings and failures are listed under Needs attention.",
        passed.count(),
        checks.len()
    );
    let setup = PageSection {
        steps,
        ..PageSection::new("Finish setup").lead(lead)
    };
    Ok((section, Some(setup)))
}

/// The open tasks that the visitor may complete.
async fn tasks(visit: &Visit, language: Language) -> Result<Vec<Step>, ServiceError> {
    let service = visit.service();
    let mut steps = Vec::new();
    if visit.has(Role::UserManager) {
        steps = offboardings::steps(visit).await?;
    }
    if visit.has(Role::Operator) {
        steps.extend(stuck_provisioning(visit)?);
    }
    navigation::count_requests(visit).await;
    let requests = visit.waiting_requests.get().copied().unwrap_or(0) as u64;
    let invitations = service.account_invitations().counts()?;
    let undelivered = invitations.deferred + invitations.failed;
    let pending = invitations.waiting + invitations.sent;
    if requests > 0 {
        steps.push(Step {
            title: language.text("frame-requests").to_owned(),
            text: language.plural("desk-waiting-requests", requests, &[]),
            fix: None,
            action: PageLink::new(language.text("desk-review"), Url::Requests),
            tone: Tone::Warning,
        });
    }
    let invitation_step = |message_id, count, tone| Step {
        title: language.text("desk-invitations").to_owned(),
        text: language.plural(message_id, count, &[]),
        fix: None,
        action: PageLink::new(language.text("desk-show-invitations"), Url::Invitations),
        tone,
    };
    if undelivered > 0 {
        steps.push(invitation_step(
            "desk-undelivered",
            undelivered,
            Tone::Warning,
        ));
    }
    if pending > 0 {
        steps.push(invitation_step("desk-pending", pending, Tone::Plain));
    }
    Ok(steps)
}

/// The SCIM targets and webhooks that are not receiving changes or have failed objects, except
/// those that an admin has paused or disabled.
fn stuck_provisioning(visit: &Visit) -> Result<Vec<Step>, ServiceError> {
    let mut statuses = visit.service().deliveries().statuses()?;
    statuses.retain(|status| match status.state {
        State::Paused(Pause::Operator) | State::Disabled | State::Comparing | State::Behind => {
            false
        }
        State::Paused(Pause::Restored | Pause::Gone)
        | State::NoSecret
        | State::Failing
        | State::Held => true,
        State::Current => status.failed > 0,
    });
    let steps = statuses.into_iter().map(|status| Step {
        title: format!("Provisioning of {}", status.app),
        text: problem::sentence(&status.explanation()),
        fix: None,
        action: PageLink::new("Show provisioning", Url::Targets(status.id.app)),
        tone: Tone::Warning,
    });
    Ok(steps.collect())
}

/// Creates the list entry for a check. Its fix is given as text only if the console has no page for
/// it.
fn step(visit: &Visit, check: &Check, tone: Tone, lost_servers: &[String]) -> Step {
    let title = match (check.topic, lost_servers) {
        (Topic::Quorum, [name]) => format!("Server {name}"),
        (Topic::Quorum, [_, _, ..]) => format!("Servers {}", lost_servers.join(", ")),
        _ => check.topic.title().to_owned(),
    };
    let action = action(visit, check);
    let mut text = problem::sentence(&check.summary);
    let mut fix = action.is_none().then(|| check.fix.clone());
    // Advice that leads up to a command is not code.
    if action.is_none()
        && let Some((advice, arguments)) = check.fix.split_once(": quorid ")
    {
        let advice = problem::sentence(advice);
        text.extend([" ", advice.trim_end_matches('.'), ":"]);
        fix = Some(format!("quorid {arguments}"));
    }
    Step {
        title,
        text,
        fix,
        action: action.unwrap_or_else(|| PageLink::new("Show servers", Url::Cluster)),
        tone,
    }
}

/// Returns the page with the fix, if the console has one.
fn action(visit: &Visit, check: &Check) -> Option<PageLink> {
    let is_setup = check.status == Status::Todo;
    let has_few_servers = || visit.service().cluster().watch().borrow().servers.len() < 3;
    Some(match check.topic {
        Topic::Quorum if check.status != Status::Failed && has_few_servers() => {
            PageLink::new("Add a server", Url::Invite)
        }
        Topic::PublicUrl | Topic::Failover if is_setup => {
            PageLink::new("Set the URL", Url::Appearance)
        }
        Topic::Backups => PageLink::new("Set up backups", Url::Backups),
        Topic::Sources => PageLink::new("Show sources", Url::Sources),
        // The open setup step is that no admin has an email address.
        Topic::Email if is_setup => PageLink::new("Show users", Url::Accounts),
        Topic::Email => PageLink::new("Set up email", Url::Email),
        Topic::Organization => PageLink::new("Set the name", Url::Appearance),
        Topic::Users => PageLink::new("Import users", Url::Import),
        Topic::Apps => PageLink::new("Add an app", Url::NewApp),
        Topic::AdminRecovery => PageLink::new("Set up recovery", Url::Factors),
        Topic::Quorum
        | Topic::PublicUrl
        | Topic::Failover
        | Topic::Certificates
        | Topic::CaRecovery
        | Topic::Clocks
        | Topic::FeatureLevel
        | Topic::EventLog
        | Topic::Provisioning
        | Topic::Disks => return None,
    })
}
