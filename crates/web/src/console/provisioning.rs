//! The pages *Provisioning*, on which admins add, monitor and change SCIM targets and webhooks.
//!
//! A *target* is the SCIM server or the webhook endpoint of an app. An app has at most one of each.
//! `Status::namesakes` counts the users who have an active account there that Quorid does not
//! manage. The pages call them existing users.

pub(super) mod actions;
pub(super) mod offboardings;
pub(super) mod receipt;

use quorid_admin::provisioning::{ScimOptions, TargetSpec};
use quorid_directory::{
    ObjectId, ObjectKind, ObjectSelector, WEBHOOK_EVENTS, provisioning::Protocol,
};
use quorid_presets::SCIM_PRESETS;
use quorid_service::{
    ServiceError,
    provisioning::{State, Status},
};
use strum::{Display, EnumString};

use super::{authentication::confirmation, model::subject, visit::Visit};
use crate::{
    html::{
        forms::ACTION,
        page::{
            Badge, BoundFields, ButtonForm, FormInputType, HtmlFormField, HtmlTable, HtmlTableCell,
            Page, PageForm, PageSection, SuggestionKind, Tone,
        },
        problem,
    },
    url::{Url, encode_query},
};

/// The choices for `scim_user_name`.
pub(super) const USER_NAMES: [(&str, &str); 3] = [
    ("", "not set: determined by the preset or the app's subject"),
    ("login_name", "the username"),
    ("mail", "the email address"),
];

/// The forms on the page of an app's targets.
#[derive(Clone, Copy, Display, EnumString)]
#[strum(serialize_all = "lowercase")]
enum Action {
    Approve,
    Compare,
    Pause,
    Remove,
    Resume,
    Rewind,
    Test,
}

/// The protocol that the form or the URL names.
fn protocol(visit: &Visit) -> Option<Protocol> {
    Protocol::parse(visit.parameter("protocol"))
}

pub(super) async fn list(visit: &Visit) -> Result<Page, ServiceError> {
    let targets = visit
        .service()
        .deliveries()
        .list(&visit.caller, None)
        .await?
        .value;
    let rows = targets.iter().map(|target| {
        vec![
            HtmlTableCell::link(&target.app, Url::Targets(target.id.app)),
            HtmlTableCell::text(label(target.id.protocol)),
            HtmlTableCell::badge(badge(target)),
            HtmlTableCell::text(format!("{} s", target.lag_ms / 1_000)),
            HtmlTableCell::text(problem::sentence(&target.explanation())),
        ]
    });
    let table = HtmlTable::new(
        &["App", "Method", "Status", "Lag", "Details"],
        "There are no SCIM targets or webhooks yet.",
        rows,
    );
    let page = Page::new("Provisioning")
        .lead("SCIM creates, updates and deactivates users in an app. A webhook receives every change in the directory.")
        .button("Add a SCIM target", protocol_url(Url::NewTarget, Protocol::Scim))
        .link("Add a webhook", protocol_url(Url::NewTarget, Protocol::Webhook))
        .table(table);
    Ok(page.live())
}

fn protocol_url(url: Url<'_>, protocol: Protocol) -> String {
    url.with_query(format!("protocol={protocol}"))
}

fn label(protocol: Protocol) -> &'static str {
    match protocol {
        Protocol::Scim => "SCIM",
        Protocol::Webhook => "Webhook",
    }
}

fn badge(status: &Status) -> Badge {
    let tone = match status.state {
        State::Current if status.failed == 0 => Tone::Good,
        State::Comparing | State::Behind => Tone::Plain,
        State::Current | State::Paused(_) | State::Disabled | State::NoSecret => Tone::Warning,
        State::Failing | State::Held => Tone::Bad,
    };
    tone.badge(status.state.as_str().replace('_', " "))
}

/// Creates the page for a new target, and the target's spec. `BoundFields` ties each form field to
/// a field of the spec: it shows the spec's value, after storing the sent one there if the request
/// is a form submission.
fn new_page(visit: &Visit, protocol: Protocol) -> (TargetSpec, Page) {
    let mut spec = TargetSpec {
        app: visit.query.get("app").to_owned(),
        protocol,
        address: visit.query.get("address").to_owned(),
        scim: ScimOptions {
            brake_creation: true,
            ..ScimOptions::default()
        },
        events: Vec::new(),
        paused: false,
    };
    let (title, lead, app_help, address_help) = match protocol {
        Protocol::Scim => (
            "Add a SCIM target",
            "The app receives all users who have access to it, and the groups assigned to it. If \
             the app allows all users, it receives every user.",
            "The client ID of an existing app.",
            "The base URL of the app's SCIM server, without /Users.",
        ),
        Protocol::Webhook => (
            "Add a webhook",
            "The endpoint receives every change in the directory, with all attributes. Passwords and secrets are never sent.",
            "The client ID of an app, or a name for a new service account.",
            "For example https://audit.example.org/hook.",
        ),
    };
    let mut form = BoundFields::new(visit.is_form_submission().then_some(&visit.form));
    form.text("app", "App", &mut spec.app)
        .help(app_help)
        .require()
        .suggestions = Some(SuggestionKind::Accounts);
    form.text("address", "URL", &mut spec.address)
        .help(address_help)
        .require();
    if protocol == Protocol::Scim {
        form.add(token_field());
        bind_preset(&mut form, &mut spec.scim);
    } else {
        form.add(header_field());
        form.words("events", "Events", &mut spec.events).help(
            "Event types to send in addition to changes, separated by spaces: login, app_login, \
            token, denial, admin_action, admin_added, check_failed, check_recovered or gap. Events \
            cover all users and apps, and include IP addresses.",
        );
    }
    form.flag("paused", "Start paused", &mut spec.paused)
        .help("Lets you review a dry run before anything is sent.");
    if protocol == Protocol::Scim {
        bind_options(&mut form, &mut spec.scim);
        bind_oauth(&mut form, &mut spec.scim);
    }
    if let Some(field) = confirmation::field(visit) {
        form.add(field).legend("Confirmation");
    }
    let form = PageForm::new(Url::NewTarget, "Add")
        .hidden("protocol", protocol)
        .fields(form.fields);
    let page = Page::new(title).section(PageSection::default().lead(lead).form(form));
    (spec, page)
}

fn bind_preset(form: &mut BoundFields<'_>, options: &mut ScimOptions) {
    let presets = SCIM_PRESETS
        .iter()
        .map(|preset| (preset.name, preset.title));
    form.optional("preset", "Preset", &mut options.preset)
        .input(FormInputType::choice(
            [("", "another app")].into_iter().chain(presets),
        ));
}

fn bind_options(form: &mut BoundFields<'_>, options: &mut ScimOptions) {
    form.optional("user_name", "Username in the app", &mut options.user_name)
        .fold("Users and groups")
        .input(FormInputType::choice(USER_NAMES));
    form.flag("no_groups", "Send users only", &mut options.no_groups);
    form.flag("adopt", "Adopt existing users", &mut options.adopt)
        .help(
            "Takes over active users and groups that already exist in the app, if their names \
            match.",
        );
    form.flag("delete", "Delete after a purge", &mut options.delete)
        .help("Otherwise, users in the app are only deactivated.");
    form.flag(
        "brake_creation",
        "Hold mass creation",
        &mut options.brake_creation,
    )
    .help("After the first run, creating many users at once requires approval.");
}

fn bind_oauth(form: &mut BoundFields<'_>, options: &mut ScimOptions) {
    form.optional(
        "token_address",
        "Token endpoint",
        &mut options.token_address,
    )
    .help("Needed only if the app gives you a client ID and a client secret instead of a token.")
    .fold("OAuth");
    form.optional("client_id", "Client ID", &mut options.client_id);
    form.words("scope", "Scopes", &mut options.scope);
}

fn header_field() -> HtmlFormField {
    let help = "If the endpoint requires authentication, enter the header to send, such as \
                Authorization: Bearer TOKEN. It will not be shown again.";
    HtmlFormField::password("header", "Header", "off").with_help(help)
}

fn token_field() -> HtmlFormField {
    let help = "The bearer token or client secret that the app has given you. It is never shown \
                again.";
    HtmlFormField::password("token", "Token", "off")
        .with_help(help)
        .required()
}

/// Creates the page of an app's targets, with a link to add each one that it does not have.
pub(super) async fn app_page(visit: &Visit, app: ObjectId) -> Result<Page, ServiceError> {
    let selector = ObjectSelector::AccountId(app);
    let targets = visit
        .service()
        .deliveries()
        .list(&visit.caller, Some(&selector))
        .await?
        .value;
    let name = visit
        .reader()
        .await?
        .name_of(ObjectKind::Service, &app)?
        .unwrap_or_default();
    let mut page = Page::new(format!("Provisioning of {name}"))
        .link("Service account", subject::path(ObjectKind::Service, app));
    if visit.query.get("done") == "saved" {
        page = page.with_success("Saved.");
    }
    for protocol in Protocol::ALL {
        match targets.iter().find(|target| target.id.protocol == protocol) {
            Some(status) => page = with_target(page, visit, status),
            None => {
                let query = encode_query(&[("protocol", protocol.as_str()), ("app", &name)]);
                page = page.link(
                    &format!("Add {}", label(protocol)),
                    Url::NewTarget.with_query(query),
                );
            }
        }
    }
    Ok(page)
}

/// Adds the sections with the status, the actions and the failed objects of a target.
fn with_target(page: Page, visit: &Visit, status: &Status) -> Page {
    let app = status.id.app;
    let protocol = status.id.protocol;
    let progress = &status.progress;
    let mut section = PageSection::new(label(protocol))
        .lead(problem::sentence(&status.explanation()))
        .state("Status", badge(status))
        .fact("URL", &status.address)
        .fact("Confirmed up to", format!("revision {}", progress.cursor))
        .fact("Lag", format!("{} s", status.lag_ms / 1_000));
    if !progress.error.is_empty() {
        section = section.fact(
            "Last error",
            format!("{}: {}", visit.time(progress.error_time), progress.error),
        );
    }
    if protocol == Protocol::Scim {
        let compared = progress
            .last_listing
            .map_or("not yet".to_owned(), |time| visit.time(time));
        section = section
            .fact("Active users", status.accounts)
            .fact("Failed objects", status.failed)
            .fact("Existing users", status.namesakes)
            .fact("Last comparison", compared);
        // For each SCIM feature that the target is missing, say what is done instead.
        for feature in status.lacks.iter() {
            section = section.fact(
                &format!("Does not support {}", feature.as_str()),
                feature.fallback(),
            );
        }
    } else {
        let events: Vec<_> = status.account.texts(WEBHOOK_EVENTS).collect();
        if !events.is_empty() {
            section = section.fact("Events", events.join(", "));
        }
        let help = "Provisioning continues from this revision: later changes are sent again, and earlier ones are \
            skipped.";
        section = section.form(
            PageForm::new(Url::Targets(app), "Rewind")
                .hidden("protocol", protocol)
                .hidden(ACTION, Action::Rewind)
                .field(
                    HtmlFormField::new("number", "Revision", "")
                        .with_help(help)
                        .required(),
                )
                .quiet(),
        );
    }
    let page = page.section(section.table(action_table(status)));
    if status.failed_items.is_empty() {
        return page;
    }
    let rows = status.failed_items.iter().map(|item| {
        let retry = visit.time(item.retry);
        let cells = [&item.name, &item.group, &item.error, &retry];
        cells.map(HtmlTableCell::text).into()
    });
    let mut table = HtmlTable::new(&["Name", "In group", "Error", "Next attempt"], "", rows);
    let shown = status.failed_items.len() as u64;
    table.range = (shown < status.failed).then(|| format!("1\u{2013}{shown} of {}", status.failed));
    page.section(PageSection::new("Failed objects").table(table))
}

/// Creates a row for each action that applies in the target's state.
fn action_table(status: &Status) -> HtmlTable {
    let app = status.id.app;
    let protocol = status.id.protocol;
    let deactivations = status.progress.pending_deactivations;
    let creations = status.progress.pending_creations;
    // Mass changes that exceed the threshold wait for approval. *Approve* sends their number in the
    // field `number`, so that it approves no more than the admin has seen. The other buttons send
    // it too, but their actions ignore it.
    let pending = deactivations + creations;
    let approval = match creations {
        0 => format!("Deactivates {pending} users in the app. The dry run lists them."),
        _ => format!(
            "Creates {creations} and deactivates {deactivations} users in the app. The dry run lists them."
        ),
    };
    let is_paused = matches!(status.state, State::Paused(_));
    let button = |name, action: Action| {
        HtmlTableCell::button(Some(
            ButtonForm::new(Url::Targets(app), name)
                .about(label(protocol))
                .hidden("protocol", protocol)
                .hidden(ACTION, action)
                .hidden("number", pending),
        ))
    };
    let link = |name, url| HtmlTableCell::link(name, protocol_url(url, protocol));
    let mut rows = Vec::new();
    let mut add = |action, effect: &str| rows.push(vec![action, HtmlTableCell::text(effect)]);
    if pending > 0 {
        add(button("Approve", Action::Approve), &approval);
    }
    if is_paused {
        let effect = "Continues where provisioning stopped.";
        add(button("Resume", Action::Resume), effect);
    } else {
        if status.failed > 0 || status.state == State::Failing {
            // Resuming a target that is not paused makes it retry at once.
            let effect = "Retries now instead of waiting for the next attempt.";
            add(button("Try again", Action::Resume), effect);
        }
        let effect = "Nothing is sent until you resume.";
        add(button("Pause", Action::Pause), effect);
    }
    let effect = "Sends test requests that do not change anything.";
    add(button("Test", Action::Test), effect);
    let effect = "Lists what would be sent next.";
    add(link("Dry run", Url::TargetPlan(app)), effect);
    if status.namesakes > 0 {
        let url = format!("{}&existing", protocol_url(Url::TargetPlan(app), protocol));
        let effect = "Lists the users whose account in the app is not managed by Quorid.";
        add(HtmlTableCell::link("Existing users", url), effect);
    }
    let replace_secret = link("Replace the secret", Url::TargetSecret(app));
    if protocol == Protocol::Scim {
        let effect = "Reads the app's users and groups now, and repairs the differences.";
        add(button("Compare", Action::Compare), effect);
        add(replace_secret, "Sets a new token.");
    } else {
        let effect = if status.header_fingerprint.is_empty() {
            "The webhooks have no authentication header."
        } else {
            "The webhooks have an authentication header."
        };
        add(link("Replace the header", Url::TargetHeader(app)), effect);
        let effect = "For one day, webhooks are also signed with the old secret.";
        add(replace_secret, effect);
    }
    if is_paused {
        let effect = "Stops provisioning. The app keeps its current data.";
        add(button("Remove", Action::Remove), effect);
    }
    HtmlTable::new(&["Action", "Effect"], "", rows)
}
