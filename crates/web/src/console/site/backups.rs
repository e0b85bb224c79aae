//! Web console pages on which admins see the scheduled backups, and choose their schedule, key and
//! bucket.

use http::StatusCode;
use quorid_api::proto::{BackupPlace, BackupStatus, ChangeSiteRequest, UpdateBackupsRequest};
use quorid_directory::Time;
use quorid_formats::backup_key::BackupPublicKey;
use quorid_frontend::backups::{LACKS_SECRET, archive_problem, recoverable_time_ms};
use quorid_service::{ServiceError, SsoUpdateError};

use crate::{
    console::{Reply, cluster::format_size, model::message_form::MessageForm, site, visit::Visit},
    html::{
        page::{
            ButtonForm, FormInputType, HtmlFormField, HtmlTable, HtmlTableCell, Page, PageForm,
            PageSection,
        },
        problem,
    },
    url::Url,
};

/// Shows the state of the backups, or asks for one now.
pub(crate) async fn answer(visit: &Visit) -> Result<Reply, ServiceError> {
    let mut page = Page::new("Backups")
        .lead(
            "If all hosts are lost, you can restore everything from an encrypted backup and \
            its key: quorid init --from-backup",
        )
        .button("Edit settings", Url::BackupSettings);
    if visit.is_form_submission() {
        let request = ChangeSiteRequest {
            back_up_now: true,
            ..ChangeSiteRequest::default()
        };
        match Box::pin(visit.call().store_site(&request)).await {
            Ok(()) => return Ok(Reply::To(Url::Backups.done("due"))),
            Err(SsoUpdateError::Failed(error)) => return Err(error),
            Err(why) => {
                page = page.error(StatusCode::CONFLICT, problem::sentence(&why.to_string()))
            }
        }
    }
    if visit.query.get("done") == "due" {
        page = page
            .with_success("A backup is being made in each location. Reload this page to see it.");
    }
    let places = visit.web.all_servers().await?.site().places;
    if !places.is_empty() {
        let button = ButtonForm::new(Url::Backups, "Back up now");
        page.buttons.push(button);
    }
    Ok(page
        .section(PageSection {
            title: None,
            ..section(visit, &places)
        })
        .into())
}

/// Lists the backup locations, and the problems of each.
pub(crate) fn section(visit: &Visit, places: &[BackupPlace]) -> PageSection {
    let rows = places.iter().map(|place| {
        let last = match place.time_ms {
            0 => vec!["none yet".to_owned()],
            ms => vec![visit.time(Time(ms)), format_size(place.bytes)],
        };
        let problems = problems(visit, place);
        let recoverable = match recoverable_time_ms(place) {
            0 => String::new(),
            ms => visit.time(Time(ms)),
        };
        vec![
            HtmlTableCell::text(&place.server),
            HtmlTableCell::text(&place.location),
            HtmlTableCell::lines(last),
            HtmlTableCell::text(&recoverable),
            HtmlTableCell::lines(problems),
        ]
    });
    let head = &[
        "Server",
        "Location",
        "Last backup",
        "Recoverable until",
        "Problems",
    ];
    // `backup_gap` says why the backups would not suffice after the loss of a host.
    let lead = match visit.web.backup_gap(places) {
        // The empty table already says that there are no backups.
        Some(_) if places.is_empty() => String::new(),
        Some(gap) => problem::sentence(gap),
        None => {
            "A recent backup, including the keys, was verified and would survive the loss of a host."
                .to_owned()
        }
    };
    let empty = "No server makes scheduled backups.";
    PageSection::new("Backups")
        .lead(lead)
        .table(HtmlTable::new(head, empty, rows))
}

/// Returns a sentence for each problem of a backup location.
fn problems(visit: &Visit, place: &BackupPlace) -> Vec<String> {
    let failure = Some(place.error.as_str()).filter(|error| !error.is_empty());
    let missing_secret = place.lacks_secret.then_some(LACKS_SECRET);
    let archive = archive_problem(place, visit.service().time());
    let problems = [failure, missing_secret, archive.as_deref()];
    problems
        .into_iter()
        .flatten()
        .map(problem::sentence)
        .collect()
}

/// Shows or saves the form for schedule, key and bucket.
pub(crate) async fn settings(visit: &Visit) -> Result<Reply, ServiceError> {
    const TITLE: &str = "Backup settings";
    if let Some(page) = site::without_sso(visit, TITLE) {
        return Ok(page.into());
    }
    let etag = visit.call().site_etag().await?;
    let stored = visit.call().site().await?.value;
    let mut backups = stored.backups.clone().unwrap_or_default();
    backups.recipients = quorid_admin::site::backups::recipients(&stored);
    let has_secret = !backups.access_key.is_empty();
    let submission = visit.is_form_submission().then_some(&visit.form);
    let generate_key = match submission {
        Some(form) => form.find("new-key").is_some(),
        None => backups.recipients.is_empty(),
    };
    let shown = UpdateBackupsRequest {
        backups: Some(BackupStatus {
            settings: Some(backups),
            ..BackupStatus::default()
        }),
        ..UpdateBackupsRequest::default()
    };
    let inputs = MessageForm::new(&shown, submission);
    let read = inputs.read::<UpdateBackupsRequest>();
    let fields = fields(inputs, has_secret, generate_key);
    let form = PageForm::new(Url::BackupSettings, "Test and save").fields(fields);
    let page = Page::new(TITLE)
        .lead("These settings apply to all servers, unless a server's configuration file overrides them. A backup \
            directory can be set only in that file.")
        .form(site::finish(form, visit, &etag));
    if !visit.is_form_submission() {
        return Ok(page.into());
    }
    let (mut request, mask) = match read {
        Ok(read) => read,
        Err(error) => return Ok(page.plan_error(&error)?.into()),
    };
    let new_key_pair = generate_key.then(BackupPublicKey::generate);
    if let Some((public, _)) = &new_key_pair {
        let backups = request.backups.get_or_insert_default();
        let settings = backups.settings.get_or_insert_default();
        settings.recipients.push(public.to_string());
    }
    request.update_mask = Some(mask);
    request.etag = visit.form.get(site::VERSION).to_owned();
    if let Err((status, text)) = site::save(visit, request).await? {
        return Ok(page.error(status, text).into());
    }
    // A new private key is stored nowhere, so this response must show it instead of redirecting.
    let Some((_, private)) = new_key_pair else {
        return Ok(Reply::To(Url::Backups.done("due")));
    };
    let lead = "Save this key in a password manager now. It is not stored on any server, and the \
        backups cannot be decrypted without it.";
    let page = Page::new("Key for backups")
        .lead(lead)
        .link("I have saved it", Url::Backups.done("due"));
    Ok(page
        .section(PageSection::default().setting("Key", private.as_str()))
        .into())
}

fn fields(mut inputs: MessageForm, has_secret: bool, generate_key: bool) -> Vec<HtmlFormField> {
    inputs.input("recipients").help(
        "Public age keys, one per line. Anyone with a matching private key can decrypt the \
        backups. If empty, the key from quorid init is used.",
    );
    // The API's help for these describes partial updates, which a form does not make.
    for key in ["access_key", "role"] {
        inputs.input(key).help = None;
    }
    inputs
        .input("virtual_hosted")
        .help("This is detected for Amazon S3.");
    inputs.input("role").input(FormInputType::choice([
        ("", "none: use the access key"),
        ("instance", "instance, on EC2"),
        ("web-identity", "web-identity, on Kubernetes"),
    ]));
    site::explain_secret(inputs.input("secret"), has_secret);
    let mut fields = inputs.into_fields();
    let keys = fields.iter().position(|field| field.name == "recipients");
    let new_key =
        HtmlFormField::checkbox("new-key", "Add a new key, and show it once", generate_key);
    fields.insert(keys.expect("the form has this input") + 1, new_key);
    fields
}
