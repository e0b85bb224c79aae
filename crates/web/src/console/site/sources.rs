//! Pages on which admins see the sources of users, and sync, pause or remove them.
//!
//! A source is an LDAP directory or an HR file from which users and groups are synced. The leader
//! syncs an LDAP source in the background, so these pages only request a sync, and later show its
//! result. A preview is a sync that changes nothing.

pub(crate) mod form;

use quorid_api::proto::{SetSourceRequest, Source, SourceRun, SourceSettings, SyncSourceRequest};
use quorid_directory::Time;
use quorid_languages::Language;
use quorid_service::{ServiceError, SsoUpdateError};

use crate::{
    console::{Reply, authentication::confirmation, not_found_page, site, visit::Visit},
    html::{
        forms::ACTION,
        page::{
            Badge, BoundFields, ButtonForm, FormInputType, HtmlFormField, HtmlTable, HtmlTableCell,
            Page, PageForm, PageSection, Tone,
        },
        problem,
    },
    url::Url,
};

pub(crate) async fn list(visit: &Visit) -> Result<Page, ServiceError> {
    let sources = visit.call().sources().await?.value.sources;
    let rows = sources.iter().filter_map(|source| {
        let settings = source.settings.as_ref()?;
        Some(vec![
            HtmlTableCell::link(&settings.name, Url::Source(&settings.name)),
            HtmlTableCell::text(type_label(settings)),
            HtmlTableCell::badge(status(source, settings)),
            HtmlTableCell::text(last_success(visit, source)),
        ])
    });
    let head = &["Name", "Type", "Status", "Last success"];
    let table = HtmlTable::new(head, "There are no sources yet.", rows);
    Ok(Page::new("Sources")
        .lead("Users and groups are synced from these directories and HR files. A file appears here after its first quorid import --sync.")
        .with_success(success_message(visit))
        .button("Add an LDAP source", Url::NewSource)
        .table(table))
}

/// Shows a source, or executes one of the buttons on its page.
pub(crate) async fn show(visit: &Visit, name: &str) -> Result<Reply, ServiceError> {
    let Some((source, settings)) = find(visit, name).await? else {
        return Ok(not_found_page(visit).into());
    };
    let page = page(visit, &source, &settings);
    let (result, next) = match visit.form.get(ACTION) {
        "preview" => {
            let request = SyncSourceRequest {
                name: settings.name.clone(),
                dry_run: true,
                ..SyncSourceRequest::default()
            };
            let result = Box::pin(visit.call().request_sync(&request)).await;
            (result, Url::Source(&settings.name).into())
        }
        action @ ("pause" | "resume") => {
            // Skip the connection test, so that a source can be paused while its servers are down.
            let request = SetSourceRequest {
                settings: Some(SourceSettings {
                    paused: action == "pause",
                    ..settings.clone()
                }),
                skip_test: true,
                ..SetSourceRequest::default()
            };
            let result = Box::pin(visit.call().save_source(request)).await;
            (result, Url::Source(&settings.name).done(action))
        }
        _ => return Ok(page.into()),
    };
    reply(result, page, next)
}

fn page(visit: &Visit, source: &Source, settings: &SourceSettings) -> Page {
    let name = settings.name.as_str();
    let button =
        |label, action: &str| ButtonForm::new(Url::Source(name), label).hidden(ACTION, action);
    let mut page = Page::new(name).with_success(success_message(visit));
    page.badges.push(status(source, settings));
    if is_running(source) {
        page = page
            .lead("A sync or preview is running. Refresh this page to see its result.")
            .button("Refresh", Url::Source(name));
    } else if settings.ldap.is_some() {
        page = page.button("Sync now", Url::SyncSource(name));
        page.buttons.push(button("Preview", "preview"));
    }
    page.buttons.push(if settings.paused {
        button("Resume", "resume")
    } else {
        button("Pause", "pause")
    });
    let interval = Language::ENGLISH.duration(u64::from(source.interval_minutes) * 60_000);
    let mut facts = PageSection::default()
        .fact("Type", type_label(settings))
        .fact("Interval", interval)
        .fact("Last success", last_success(visit, source));
    if let Some(ldap) = &settings.ldap {
        facts = facts.fact("Servers", ldap.urls.join("\n"));
    }
    page.sections.push(facts);
    for (title, run) in [
        ("Last sync", &source.last_run),
        ("Last preview", &source.preview),
    ] {
        page.sections
            .extend(run.as_ref().map(|run| run_section(visit, title, run)));
    }
    page.link("Edit", Url::EditSource(name))
        .link("Remove", Url::RemoveSource(name))
}

fn run_section(visit: &Visit, title: &str, run: &SourceRun) -> PageSection {
    let ended = run.end_time.map(|time| format_time(visit, time.seconds));
    let mut section = PageSection::new(title).fact("Finished", ended.unwrap_or_default());
    section = if run.error.is_empty() {
        section.state("Result", Tone::Good.badge("succeeded"))
    } else {
        section
            .state("Result", Tone::Bad.badge("failed"))
            .fact("Error", problem::sentence(&run.error))
    };
    if !run.summary.is_empty() {
        section = section.fact("Summary", &run.summary);
    }
    for (label, count) in [
        ("Users who lose access", run.losses),
        ("Rejected records", run.rejected),
    ] {
        if count > 0 {
            section = section.fact(label, count);
        }
    }
    if run.details.is_empty() {
        return section;
    }
    let rows = run
        .details
        .iter()
        .map(|line| vec![HtmlTableCell::text(line)]);
    section.table(HtmlTable::new(&["Details"], "", rows))
}

/// Shows the options for a sync of an LDAP source, or asks the leader for one.
pub(crate) async fn sync(visit: &Visit, name: &str) -> Result<Reply, ServiceError> {
    let found = find(visit, name).await?;
    let Some((source, settings)) = found.filter(|(_, settings)| settings.ldap.is_some()) else {
        return Ok(not_found_page(visit).into());
    };
    let name = settings.name.as_str();
    let preview = unapplied_preview(&source);
    let mut bound = BoundFields::new(visit.is_form_submission().then_some(&visit.form));
    if let Some(losses) = preview.map(|run| run.losses).filter(|losses| *losses > 0) {
        // The checkbox submits the number that the admin saw, so a later preview cannot raise what
        // they approve.
        let label = format!(
            "Approve the number of users who will lose access or regain a role, as previewed: \
            {losses}"
        );
        bound
            .add(HtmlFormField::new("approve", &label, losses.to_string()))
            .input(FormInputType::Checkbox { is_checked: false })
            .help("Without approval, a sync that exceeds the deletion threshold fails.");
    }
    let mut adopt = false;
    bound
        .flag("adopt", "Adopt existing users", &mut adopt)
        .help(
            "Links directory entries to matching accounts, even if those accounts can already \
            log in. Anyone who knows an entry's password can then log in to that account, so \
            preview this first.",
        );
    let form = PageForm {
        fields: bound.fields,
        dry_run: Some("Preview"),
        ..PageForm::new(Url::SyncSource(name), "Sync now")
    };
    let mut page = Page::new(format!("Sync {name}"))
        .lead("These options apply to this sync only. A preview changes nothing.")
        .link("Cancel", Url::Source(name))
        .form(form);
    page.sections
        .extend(preview.map(|run| run_section(visit, "Last preview", run)));
    if !visit.is_form_submission() {
        return Ok(page.into());
    }
    // An unchecked box sends no field, which approves nobody.
    let Ok(approve) = visit.form.find("approve").map_or(Ok(0), str::parse) else {
        let text = "Nothing was changed. The approved number of users is not a valid number.";
        return Ok(page.invalid_input(text).into());
    };
    let request = SyncSourceRequest {
        name: name.to_owned(),
        dry_run: visit.form.find(PageForm::DRY_RUN).is_some(),
        approve,
        adopt,
    };
    let result = Box::pin(visit.call().request_sync(&request)).await;
    reply(result, page, Url::Source(name).into())
}

/// Returns the last preview, unless a sync has succeeded since.
fn unapplied_preview(source: &Source) -> Option<&SourceRun> {
    let preview = source.preview.as_ref()?;
    let previewed = preview.end_time.map(|time| (time.seconds, time.nanos));
    let synced = source
        .last_success_time
        .map(|time| (time.seconds, time.nanos));
    // `None`, for a source that was never synced, is less than any time.
    (previewed > synced).then_some(preview)
}

/// Shows the consequences of removing a source, or removes it.
pub(crate) async fn remove(visit: &Visit, name: &str) -> Result<Reply, ServiceError> {
    let Some((_, settings)) = find(visit, name).await? else {
        return Ok(not_found_page(visit).into());
    };
    let name = settings.name.as_str();
    let mut section = PageSection::default()
        .item("The source's users and groups are kept.")
        .item("Users that this source has disabled remain disabled.");
    section = if settings.ldap.is_some() {
        section
            .item("Syncs stop, so users who leave the directory are no longer disabled here.")
            .item("The directory no longer checks passwords. Only passwords that were stored at login work; other users need a passkey or a password reset link.")
    } else {
        section.item(
            "You are no longer alerted when a sync is overdue. Syncing the file again adds the source back.",
        )
    };
    let form = PageForm::new(Url::RemoveSource(name), "Remove source")
        .field(confirmation::field(visit))
        .danger();
    let page = Page::new(format!("Remove {name}"))
        .link("Cancel", Url::Source(name))
        .section(section.form(form));
    if !visit.is_form_submission() {
        return Ok(page.into());
    }
    let removed = async {
        let caller = confirmation::caller(visit)?;
        visit.call_as(&caller).remove_source_named(name).await
    };
    reply(Box::pin(removed).await, page, Url::Sources.done("removed"))
}

/// Finds a source by name. Its settings are moved out of it, and returned beside it.
async fn find(visit: &Visit, name: &str) -> Result<Option<(Source, SourceSettings)>, ServiceError> {
    let sources = visit.call().sources().await?.value.sources;
    Ok(sources.into_iter().find_map(|mut source| {
        let settings = source.settings.take()?;
        let is_named = settings.name.eq_ignore_ascii_case(name);
        is_named.then_some((source, settings))
    }))
}

/// Redirects to `next` after a change, or shows the page with the reason for its failure.
fn reply<T>(
    result: Result<T, SsoUpdateError>,
    page: Page,
    next: String,
) -> Result<Reply, ServiceError> {
    let Err(error) = result else {
        return Ok(Reply::To(next));
    };
    let (status, text) = site::failure(error)?;
    Ok(page.error(status, text).into())
}

fn success_message(visit: &Visit) -> &'static str {
    match visit.query.get("done") {
        "added" => "The source was added, and is paused. Preview it, sync it, and then resume it.",
        "saved" => "The settings were saved.",
        "pause" => "The source is paused: there are no scheduled syncs or overdue alerts.",
        "resume" => "The source was resumed.",
        "removed" => "The source was removed.",
        _ => "",
    }
}

fn type_label(settings: &SourceSettings) -> &'static str {
    if settings.ldap.is_some() {
        "LDAP"
    } else {
        "File"
    }
}

/// Whether a sync or preview was requested, and the leader has not reported its result yet.
fn is_running(source: &Source) -> bool {
    source.pending_request != 0
}

fn status(source: &Source, settings: &SourceSettings) -> Badge {
    match &source.last_run {
        _ if is_running(source) => Tone::Plain.badge("running"),
        _ if settings.paused => Tone::Plain.badge("paused"),
        _ if source.overdue => Tone::Bad.badge("overdue"),
        Some(run) if run.error.is_empty() => Tone::Good.badge("ok"),
        Some(_) => Tone::Warning.badge("failing"),
        None => Tone::Plain.badge("not synced yet"),
    }
}

fn last_success(visit: &Visit, source: &Source) -> String {
    match source.last_success_time {
        Some(time) => format_time(visit, time.seconds),
        None => "never".to_owned(),
    }
}

fn format_time(visit: &Visit, seconds: i64) -> String {
    visit.time(Time(u64::try_from(seconds).unwrap_or_default() * 1_000))
}
