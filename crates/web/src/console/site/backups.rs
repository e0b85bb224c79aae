//! Web console pages on which admins see the scheduled backups, and choose their schedule, key and
//! bucket.

use http::StatusCode;
use quorid_api::proto::{BackupPlace, BackupSettings, ChangeSiteRequest};
use quorid_directory::Time;
use quorid_formats::backup_key::BackupPublicKey;
use quorid_frontend::backups::{LACKS_SECRET, archive_problem, recoverable_time_ms};
use quorid_service::{ServiceError, SsoUpdateError};

use crate::{
    console::{Reply, authentication::confirmation, cluster::format_size, site, visit::Visit},
    html::{
        page::{
            BoundFields, ButtonForm, HtmlFormField, HtmlTable, HtmlTableCell, Page, PageForm,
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
    let stored = visit.call().site().await?.value;
    let mut backups = stored.backups.clone().unwrap_or_default();
    backups.recipients = quorid_admin::site::backups::recipients(&stored);
    let mut generate_key = backups.recipients.is_empty();
    let mut input_error = None;
    let fields = fields(visit, &mut backups, &mut generate_key, &mut input_error);
    let form = PageForm::new(Url::BackupSettings, "Test and save").fields(fields);
    let page = Page::new(TITLE)
        .lead("These settings apply to all servers, unless a server's configuration file overrides them. A backup \
            directory can be set only in that file.")
        .form(form);
    if !visit.is_form_submission() {
        return Ok(page.into());
    }
    let new_key_pair = generate_key.then(BackupPublicKey::generate);
    backups
        .recipients
        .extend(new_key_pair.iter().map(|(public, _)| public.to_string()));
    let request = ChangeSiteRequest {
        backups: Some(backups),
        bucket_secret: visit.form.get(site::SECRET).trim().to_owned(),
        ..ChangeSiteRequest::default()
    };
    if let Err((status, text)) = site::save(visit, &request, input_error).await? {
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

/// Creates the form's fields. If the form was submitted, also reads it into `backups` and
/// `generate_key`, and stores an input error in `input_error`.
fn fields(
    visit: &Visit,
    backups: &mut BackupSettings,
    generate_key: &mut bool,
    input_error: &mut Option<String>,
) -> Vec<HtmlFormField> {
    let mut bound = BoundFields::new(visit.is_form_submission().then_some(&visit.form));
    let has_access_key = !backups.access_key.is_empty();
    site::number(
        &mut bound,
        ("every", "Minutes between backups (a day if empty)"),
        &mut backups.every_minutes,
        input_error,
    );
    site::number(
        &mut bound,
        ("keep", "Backups to keep (7 if empty)"),
        &mut backups.keep,
        input_error,
    );
    bound.lines("recipients", "Public keys", &mut backups.recipients)
        .fold("Encryption")
        .help("Public age keys, one per line. Anyone with a matching private key can decrypt the backups. If empty, \
            the key from quorid init is used.");
    bound.flag("new-key", "Add a new key, and show it once", generate_key);
    bound.text("bucket", "URL", &mut backups.bucket)
        .fold("S3 bucket")
        .help("Endpoint, bucket and folder, such as https://s3.example.org/backups/quorid. Leave it empty for none.");
    bound.text("region", "Region (us-east-1 if empty)", &mut backups.region);
    bound.flag(
        "virtual-hosted",
        "The URL's host name includes the bucket (detected for Amazon S3)",
        &mut backups.virtual_hosted,
    );
    bound.text("key-id", "Access key", &mut backups.access_key);
    bound.add(site::secret_field("Secret key", has_access_key));
    bound.text("role", "IAM role", &mut backups.role)
        .help("To use a role instead of an access key, enter instance (on EC2) or web-identity (on Kubernetes).");
    if let Some(field) = confirmation::field(visit) {
        bound.add(field).legend("Confirmation");
    }
    bound.fields
}
