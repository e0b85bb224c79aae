//! The forms of the pages *Provisioning*. Those that decide where data goes need the admin's
//! confirmation.

use quorid_admin::provisioning::describe_findings;
use quorid_api::{AccountName, Client, Read};
use quorid_directory::{
    EditAction, ObjectId, ObjectSelector, Revision,
    provisioning::{Control, Destination, Protocol, TargetId},
};
use quorid_service::{
    ServiceError,
    provisioning::{Error, check_secret, webhook_secret},
};
use zeroize::Zeroizing;

use super::{Action, app_page, header_field, new_page, protocol, protocol_url, token_field};
use crate::{
    console::{Reply, authentication::confirmation, not_found_page, visit::Visit},
    html::{
        forms::ACTION,
        page::{HtmlTable, HtmlTableCell, Page, PageForm, PageLink, PageSection},
        problem,
    },
    url::Url,
};

pub(super) fn refuse(page: Page, error: &Error) -> Reply {
    Reply::Page(match error {
        Error::Invalid(why) => page.invalid_input(problem::sentence(why)),
        Error::Failed(error) => page.service_error(error),
    })
}

/// Shows the form for a new target, or adds the target.
pub(crate) async fn add(visit: &Visit) -> Result<Reply, ServiceError> {
    let Some(protocol) = protocol(visit) else {
        return Ok(not_found_page(visit).into());
    };
    let (spec, page) = new_page(visit, protocol);
    if !visit.is_form_submission() {
        return Ok(Reply::Page(page));
    }
    let secret = match secret(visit, protocol) {
        Ok(secret) => secret,
        Err(error) => return Ok(refuse(page, &error)),
    };
    // A target receives directory data, so the admin confirms with a password or a recent login.
    let confirmed_caller = match confirmation::caller(visit) {
        Ok(caller) => caller,
        Err(error) => return Ok(refuse(page, &Error::from(error))),
    };
    let client = visit.client_as(confirmed_caller);
    let target = match spec
        .add(&secret, visit.form.get("header").trim(), &client)
        .await
    {
        Ok(target) => target,
        Err(error) => return Ok(page.plan_error(&error)?.into()),
    };
    let warnings = spec.warnings(&client).await;
    let warnings = warnings.unwrap_or_else(|error| vec![error.message]);
    // The secret is already stored and must be shown, so ignore a failure to read the app's id.
    let app = app_id(&client, &target.app).await;
    let next = app.map_or(Url::Provisioning, Url::Targets);
    let page = match (protocol, app) {
        (Protocol::Webhook, _) => secret_page(next, &secret),
        // A redirect would lose the warnings.
        (Protocol::Scim, Some(app)) if !warnings.is_empty() => {
            app_page(visit, app).await?.with_success("Saved.")
        }
        (Protocol::Scim, _) => return Ok(Reply::To(next.done("saved"))),
    };
    Ok(Reply::Page(page.with_warnings(&warnings)))
}

/// Looks up the id of an app. `None` if the request fails.
async fn app_id(client: &Client, name_or_id: &str) -> Option<ObjectId> {
    let name = AccountName::meant_by(name_or_id);
    let account = client.get_account(&name, Read::Linearizable).await.ok()?;
    account.id.parse().ok()
}

/// The token in the form, or a new secret for webhooks.
fn secret(visit: &Visit, protocol: Protocol) -> Result<Zeroizing<String>, Error> {
    let secret = match protocol {
        Protocol::Scim => Zeroizing::new(visit.form.get("token").trim().to_owned()),
        Protocol::Webhook => webhook_secret(&visit.service().random_bytes()),
    };
    check_secret(protocol, &secret).map(|()| secret)
}

fn secret_page(next: Url<'_>, secret: &str) -> Page {
    let lead = "The endpoint verifies webhooks with this secret. It is shown only once.";
    Page::new("Secret for webhooks")
        .button("I have copied it", next)
        .section(PageSection::default().lead(lead).setting("Secret", secret))
}

pub(crate) async fn replace_secret(visit: &Visit, app: ObjectId) -> Result<Reply, ServiceError> {
    let Some(protocol) = protocol(visit) else {
        return Ok(not_found_page(visit).into());
    };
    let form = PageForm::new(Url::TargetSecret(app), "Replace the secret")
        .hidden("protocol", protocol)
        .field((protocol == Protocol::Scim).then(token_field))
        .field(confirmation::field(visit));
    let page = Page::new("Replace the secret").link("Cancel", Url::Targets(app));
    let page = with_destination(visit, (app, protocol), page, form).await?;
    if !visit.is_form_submission() {
        return Ok(Reply::Page(page));
    }
    let replace = async {
        let caller = confirmation::caller(visit)?;
        let secret = secret(visit, protocol)?;
        let target = (&ObjectSelector::AccountId(app), protocol);
        let deliveries = visit.service().deliveries();
        deliveries
            .set_secret(
                &caller,
                target,
                &secret,
                Some(shown_destination(visit)),
                None,
            )
            .await?;
        Ok(match protocol {
            Protocol::Scim => Reply::To(Url::Targets(app).done("saved")),
            Protocol::Webhook => Reply::Page(secret_page(Url::Targets(app), &secret)),
        })
    };
    Ok(replace.await.unwrap_or_else(|error| refuse(page, &error)))
}

pub(crate) async fn replace_header(visit: &Visit, app: ObjectId) -> Result<Reply, ServiceError> {
    let form = PageForm::new(Url::TargetHeader(app), "Replace the header")
        .field(header_field())
        .field(confirmation::field(visit));
    let page = Page::new("Replace the header")
        .lead("Leave the field empty to remove the current header.")
        .link("Cancel", Url::Targets(app));
    let page = with_destination(visit, (app, Protocol::Webhook), page, form).await?;
    if !visit.is_form_submission() {
        return Ok(Reply::Page(page));
    }
    let replace = async {
        let caller = confirmation::caller(visit)?;
        let target = (&ObjectSelector::AccountId(app), Protocol::Webhook);
        let header = visit.form.get("header").trim();
        visit
            .service()
            .deliveries()
            .set_header(
                &caller,
                target,
                header,
                Some(shown_destination(visit)),
                None,
            )
            .await?;
        Ok(Reply::To(Url::Targets(app).done("saved")))
    };
    Ok(replace.await.unwrap_or_else(|error| refuse(page, &error)))
}

/// Adds the form for a secret or a header to a page, with the target's current destination.
async fn with_destination(
    visit: &Visit,
    (app, protocol): (ObjectId, Protocol),
    page: Page,
    form: PageForm,
) -> Result<Page, ServiceError> {
    let deliveries = visit.service().deliveries();
    let targets = deliveries.list(&visit.caller, None).await?.value;
    let id = TargetId { app, protocol };
    let Some(target) = targets.iter().find(|target| target.id == id) else {
        return Ok(page.form(form));
    };
    let Destination { url, token_url } = Destination::for_app(&target.account, protocol);
    let lead = if token_url.is_empty() {
        format!("Requests go to {url}.")
    } else {
        format!("Requests go to {url}, with tokens from {token_url}.")
    };
    let form = form.hidden("url", url).hidden("token-url", token_url);
    Ok(page.section(PageSection::default().lead(lead).form(form)))
}

/// The destination that the admin saw on the submitted form.
fn shown_destination(visit: &Visit) -> Destination {
    Destination {
        url: visit.form.get("url").to_owned(),
        token_url: visit.form.get("token-url").to_owned(),
    }
}

/// Tests a target, and shows what was found on its page.
async fn test(visit: &Visit, app: ObjectId, protocol: Protocol) -> Result<Reply, ServiceError> {
    let client = visit.client();
    let app_by_id = AccountName::meant_by(&app.to_string());
    let tested = client.examine_receiver(&app_by_id, protocol.as_str()).await;
    let page = app_page(visit, app).await?;
    Ok(match tested {
        Ok(findings) if findings.error.is_empty() => Reply::Page(
            page.with_success("The test succeeded.")
                .with_warnings(&describe_findings(&findings)),
        ),
        Ok(findings) => {
            let why = format!("the test failed: {}", findings.error);
            refuse(page, &Error::Invalid(why))
        }
        Err(error) => page.plan_error(&error.into())?.into(),
    })
}

/// Executes the action of a button on the page of an app's targets.
pub(crate) async fn control(visit: &Visit, app: ObjectId) -> Result<Reply, ServiceError> {
    let Some(protocol) = protocol(visit) else {
        return Ok(not_found_page(visit).into());
    };
    if let Ok(Action::Test) = visit.form.get(ACTION).parse() {
        return test(visit, app, protocol).await;
    }
    match try_control(visit, &ObjectSelector::AccountId(app), protocol).await {
        Ok(done) => Ok(Reply::To(Url::Targets(app).done(done))),
        Err(error) => Ok(refuse(app_page(visit, app).await?, &error)),
    }
}

/// Executes the form's action, and returns the value for the query parameter `done`.
async fn try_control(
    visit: &Visit,
    app: &ObjectSelector,
    protocol: Protocol,
) -> Result<&'static str, Error> {
    let service = visit.service();
    let caller = &visit.caller;
    // The field has the number of approved changes for `Approve`, and a revision for `Rewind`.
    let number = || {
        let number = visit.form.get("number").trim().parse();
        number.map_err(|_| Error::Invalid("the revision must be a number".to_owned()))
    };
    let control = match visit.form.get(ACTION).parse() {
        Ok(Action::Pause) => Control::Pause,
        Ok(Action::Resume) => Control::Resume,
        Ok(Action::Compare) => Control::Compare,
        Ok(Action::Approve) => Control::Approve(number()?),
        Ok(Action::Rewind) => Control::Rewind(Revision(number()?)),
        // A target is removed by clearing the app's attribute with its URL.
        Ok(Action::Remove) => {
            visit
                .edit(app.clone(), protocol.url_attribute(), EditAction::Clear)
                .await?;
            return Ok("saved");
        }
        // `control` handles tests itself. An unknown action does nothing, and shows no message.
        Ok(Action::Test) | Err(_) => return Ok(""),
    };
    service
        .deliveries()
        .control(caller, (app, protocol), control, None)
        .await
        .map(|_| "saved")
}

/// Shows what would be sent to a target next or, with the parameter `existing`, the users whose
/// account there is not managed by Quorid.
pub(crate) async fn plan(visit: &Visit, app: ObjectId) -> Result<Reply, ServiceError> {
    let Some(protocol) = protocol(visit) else {
        return Ok(not_found_page(visit).into());
    };
    let lists_existing_users = visit.query.find("existing").is_some();
    let page = if lists_existing_users {
        Page::new("Existing users").lead(
            "As of the last comparison, these users have an active \
            app account that is not managed by Quorid.",
        )
    } else {
        Page::new("Dry run").lead("This is a preview of what would be sent next. Nothing was sent.")
    };
    let page = page.link("Back", Url::Targets(app));
    let target = (&ObjectSelector::AccountId(app), protocol);
    let deliveries = visit.service().deliveries();
    let after = visit.query.get("after");
    let preview = deliveries.preview(&visit.caller, target, after, lists_existing_users);
    let preview = match preview.await {
        Ok(preview) => preview.value,
        Err(error) => return Ok(refuse(page, &error)),
    };
    let rows = preview.intentions.into_iter().map(|intention| {
        let action = intention.action.replace('_', " ");
        let cells = [action, intention.name, intention.detail];
        cells.map(HtmlTableCell::text).into()
    });
    let more = (!preview.next.is_empty()).then(|| {
        let mut url = protocol_url(Url::TargetPlan(app), protocol);
        if lists_existing_users {
            url += "&existing";
        }
        PageLink::new("Next page", format!("{url}&after={}", preview.next))
    });
    let empty = if more.is_some() {
        "Nothing so far."
    } else if lists_existing_users {
        "There are no more."
    } else {
        "There is nothing more to send."
    };
    let detail = if lists_existing_users {
        "ID in the app"
    } else if protocol == Protocol::Scim {
        "Group"
    } else {
        "Revision"
    };
    let table = HtmlTable {
        more,
        ..HtmlTable::new(&["Action", "Name", detail], empty, rows)
    };
    Ok(Reply::Page(page.table(table)))
}
