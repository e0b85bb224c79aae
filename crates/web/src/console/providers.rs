//! The pages *Identity providers*, on which admins add, change and remove providers, and the linked
//! accounts on a user's page.
//!
//! A *link* connects a user with their account at a provider. A *workload* is a program that
//! authenticates with a token from a provider.

mod form;

use std::mem::take;

use quorid_api::{
    Provider, Request,
    proto::{CreateProviderRequest, UpdateProviderRequest},
};
use quorid_directory::ObjectSelector;
use quorid_service::{
    ReadConsistency, ServiceError,
    providers::{Error, Preset, State, Status, untestable_reason},
};
use strum::{Display, EnumString};

use super::{
    Reply,
    authentication::confirmation,
    model::{message_form::MessageForm, subject::Subject},
    not_found_page, site,
    visit::Visit,
};
use crate::{
    html::{
        forms::ACTION,
        page::{
            Badge, ButtonForm, HtmlFormField, HtmlTable, HtmlTableCell, Page, PageForm, PageLink,
            PageSection, Tone,
        },
        problem,
    },
    url::Url,
};

/// The forms on the page of a provider.
#[derive(Clone, Copy, PartialEq, Eq, Display, EnumString)]
#[strum(serialize_all = "lowercase")]
enum Action {
    Save,
    Test,
    Remove,
}

/// Shows an error of a provider as a page.
pub(super) fn or_error_page(answer: Result<Reply, Error>) -> Result<Reply, ServiceError> {
    match answer {
        Ok(reply) => Ok(reply),
        Err(Error::Service(error)) => Err(error),
        Err(error) => Ok(error_reply(
            Page::new("Identity providers").link("Back", Url::Providers),
            &error,
        )),
    }
}

fn error_reply(page: Page, error: &Error) -> Reply {
    Reply::Page(if let Error::Service(error) = error {
        page.service_error(error)
    } else {
        page.invalid_input(problem::sentence(&error.to_string()))
    })
}

pub(super) async fn list(visit: &Visit) -> Result<Reply, Error> {
    let providers = visit
        .service()
        .providers()
        .list(&visit.caller, None)
        .await?
        .value;
    let rows = providers.iter().map(|provider| {
        vec![
            HtmlTableCell::link(
                &provider.settings.name,
                Url::Provider(&provider.settings.name),
            ),
            HtmlTableCell::text(&provider.settings.issuer),
            HtmlTableCell::badge(badge(&provider.state)),
            HtmlTableCell::text(link_count(provider)),
        ]
    });
    let table = HtmlTable::new(
        &["Name", "Issuer", "Status", "Linked accounts"],
        "There are no identity providers yet.",
        rows,
    );
    let choices = Preset::ALL.map(|preset| {
        PageLink::new(
            form::title(preset),
            Url::NewProvider.with_query(format!("preset={}", preset.as_str())),
        )
    });
    Ok(Page::new("Identity providers")
        .lead("Users can log in with their account at an identity provider. Workloads can authenticate with the \
            provider's tokens.")
        .with_success(if visit.query.get("done") == "removed" {
            "The provider was removed. You can restore it from the Deleted page for a limited time."
        } else {
            ""
        })
        .table(table)
        .section(PageSection {
            choices: choices.into(),
            ..PageSection::new("Add a provider")
        })
        .into())
}

fn badge(state: &State) -> Badge {
    let tone = match state {
        State::Active | State::WorkloadsOnly => Tone::Good,
        State::NoSecret | State::Disabled => Tone::Warning,
        State::Invalid(_) => Tone::Bad,
    };
    tone.badge(state.as_str().replace('_', " "))
}

fn link_count(status: &Status) -> String {
    match status.links {
        Status::LINKS_MAX => format!("{} or more", status.links),
        links => links.to_string(),
    }
}

pub(super) async fn new(visit: &Visit) -> Result<Reply, Error> {
    let providers = visit.service().providers();
    let Some(preset) = Preset::parse(visit.parameter("preset")) else {
        return Ok(Reply::To(Url::Providers.into()));
    };
    let submission = visit.is_form_submission().then_some(&visit.form);
    let defaults = form::defaults(preset);
    let initial = defaults.settings.clone().unwrap_or_default();
    let name = submission.map_or(initial.name.as_str(), |form| form.get("name").trim());
    let shown = CreateProviderRequest {
        provider: Some(defaults),
        ..CreateProviderRequest::default()
    };
    let mut inputs = MessageForm::new(&shown, submission);
    form::adjust_new(&mut inputs, preset);
    let request = inputs
        .read::<CreateProviderRequest>()
        .map(|(mut request, _)| {
            let provider = request.provider.get_or_insert_default();
            let settings = provider.settings.get_or_insert_default();
            name.clone_into(&mut settings.name);
            // The inputs already have the scopes and quirks of a preset such as `okta`.
            settings.preset.clone_from(&initial.preset);
            if preset == Preset::Entra && !settings.issuer.contains("://") {
                provider.tenant = take(&mut settings.issuer);
            }
            request
        });
    let name_field = HtmlFormField::new("name", "Name", name)
        .with_help("Used in commands and URLs, such as google.")
        .with_autocomplete("off");
    let form = PageForm::new(Url::NewProvider, "Add the provider")
        .hidden("preset", preset.as_str())
        .field(name_field.required());
    let form = form::finish(form, inputs, visit, "");
    let name = if name.is_empty() { "NAME" } else { name };
    let registration = PageSection::new("At the provider")
        .lead(format!(
            "{} The redirect URI ends with the name that you choose below.",
            preset.registration()
        ))
        .setting("Redirect URI", providers.redirect_uri(name)?);
    let page = Page::new(format!("New provider: {}", form::title(preset)))
        .link("Cancel", Url::Providers)
        .section(registration)
        .section(PageSection::new("Settings").form(form));
    if !visit.is_form_submission() {
        return Ok(Reply::Page(page));
    }
    Ok(save(visit, request, page).await?)
}

/// Sends the request of a form. If that fails, shows `page` with the error.
async fn save(
    visit: &Visit,
    request: Result<impl Request<Response = Provider>, quorid_admin::Error>,
    page: Page,
) -> Result<Reply, ServiceError> {
    let client = match confirmation::caller(visit) {
        Ok(caller) => visit.client_as(caller),
        Err(error) => return Ok(page.service_error(&error).into()),
    };
    let request = match request {
        Ok(request) => request,
        Err(error) => return Ok(page.plan_error(&error)?.into()),
    };
    Ok(match Box::pin(client.call(request)).await {
        Ok(provider) => {
            let name = provider.settings.unwrap_or_default().name;
            Reply::To(Url::Provider(&name).done("saved"))
        }
        Err(error) => {
            let (status, text) = site::call_failure(error)?;
            page.error(status, text).into()
        }
    })
}

/// Shows the page of a provider, or executes one of its forms.
pub(super) async fn show(visit: &Visit, name: &str) -> Result<Reply, Error> {
    let providers = visit.service().providers();
    let caller = &visit.caller;
    let Some(status) = providers.list(caller, Some(name)).await?.value.pop() else {
        return Ok(Reply::Page(not_found_page(visit)));
    };
    let action = visit.form.get(ACTION).parse();
    let shown = UpdateProviderRequest {
        provider: Some(quorid_admin::providers::message(status.clone())),
        ..UpdateProviderRequest::default()
    };
    let submission = (action == Ok(Action::Save)).then_some(&visit.form);
    let mut inputs = MessageForm::new(&shown, submission);
    form::adjust(&mut inputs, status.settings.preset);
    let request = inputs
        .read::<UpdateProviderRequest>()
        .map(|(mut request, mask)| {
            let provider = request.provider.get_or_insert_default();
            provider.settings.get_or_insert_default().name = status.id.to_string();
            request.update_mask = Some(mask);
            request.etag = visit.form.get(site::VERSION).to_owned();
            request
        });
    let form = PageForm::new(Url::Provider(name), "Save");
    let form = form::finish(form, inputs, visit, &status.version.etag());
    let page = page(visit, &status, form);
    let result = match action {
        Ok(Action::Save) => return Ok(save(visit, request, page).await?),
        Ok(Action::Test) => {
            let result = providers.test(caller, name).await;
            result.map(|()| Reply::To(Url::Provider(name).done("tested")))
        }
        Ok(Action::Remove) => {
            let target = ObjectSelector::AccountId(status.id);
            visit.delete(target, None).await?;
            Ok(Reply::To(Url::Providers.done("removed")))
        }
        Err(_) => return Ok(Reply::Page(page)),
    };
    Ok(result.unwrap_or_else(|error| error_reply(page, &error)))
}

fn page(visit: &Visit, status: &Status, form: PageForm) -> Page {
    let name = &status.settings.name;
    let to = Url::Provider(name);
    let mut facts =
        PageSection::default().fact("Status", problem::sentence(status.state.explanation()));
    if status.state != State::WorkloadsOnly {
        facts = facts
            .setting("Redirect URI", &status.redirect_uri)
            .fact("Linked accounts", link_count(status));
    }
    let remove = PageForm::new(to, "Remove the provider").hidden(ACTION, Action::Remove);
    let removal = PageSection::new("Remove")
        .lead("Users without another login method are locked out, and the provider's workloads can no longer get \
            tokens. Existing sessions continue.")
        .form(remove.danger());
    let test_fetches_keys =
        untestable_reason(status.settings.preset, &status.settings.keys).is_none();
    let mut page = Page::new(name)
        .with_success(match visit.query.get("done") {
            "saved" => "The provider was saved.",
            "tested" if !test_fetches_keys => "The settings are valid. Nothing was fetched, so only a login or a workload \
                token can test this provider.",
            "tested" => "This server has read the provider's endpoints and keys. To test the client secret, log in \
                via the provider.",
            _ => "",
        })
        .link("Service account", Url::Account(status.id))
        .section(facts)
        .section(PageSection::new("Settings").form(form))
        .section(removal);
    page.badges.push(badge(&status.state));
    let test = ButtonForm::new(to, "Test").hidden(ACTION, Action::Test);
    page.buttons.push(test);
    page
}

/// Creates the section with the links of a user, if there are any.
pub(super) async fn links_section(
    visit: &Visit,
    subject: &Subject,
) -> Result<Option<PageSection>, ServiceError> {
    let language = visit.language;
    let selector = ObjectSelector::AccountId(subject.object.id);
    let links = visit
        .service()
        .providers()
        .links(&visit.caller, &selector, ReadConsistency::Stale)
        .await?
        .value;
    let rows = links.iter().map(|link| {
        let name = if link.provider_name.is_empty() {
            language.text("desk-removed-provider")
        } else {
            &link.provider_name
        };
        let button = subject.allowed.factors.then(|| {
            ButtonForm::new(
                Url::LinksOf(subject.object.id),
                language.text("desk-unlink"),
            )
            .about(name)
            .hidden("provider", link.provider)
        });
        let state = if link.is_usable {
            Tone::Good.badge(language.text("desk-usable"))
        } else {
            Tone::Warning.badge(language.text("desk-not-usable"))
        };
        vec![
            HtmlTableCell::text(name),
            HtmlTableCell::text(&link.label),
            HtmlTableCell::badge(state),
            HtmlTableCell::button(button),
        ]
    });
    let table = HtmlTable::new(
        &[
            language.text("desk-provider"),
            language.text("desk-account-there"),
            language.text("desk-state"),
            language.text("sessions-action"),
        ],
        "",
        rows,
    );
    let section =
        PageSection::new(language.text("desk-linked")).lead(language.text("desk-linked-lead"));
    Ok((!links.is_empty()).then(|| section.table(table)))
}

/// Removes a link of another user.
pub(super) async fn unlink(
    visit: &Visit,
    selector: &ObjectSelector,
) -> Result<Reply, ServiceError> {
    let account = Subject::read(visit, selector).await?.object;
    let Ok(provider) = visit.form.get("provider").parse() else {
        return Ok(Reply::Page(not_found_page(visit)));
    };
    visit
        .service()
        .providers()
        .unlink(&visit.caller, selector, provider)
        .await?;
    Ok(Reply::To(Url::Account(account.id).done("saved")))
}
