//! The forms of the pages *Deliveries*. Those that decide where data goes need the operator's confirmation.

use http::StatusCode;
use quorid_directory::{
    AttributeEdit, AttributeNumber, AttributeSyntax, AttributeValue, EditAction, LOGIN_NAME,
    LoginName, ObjectId, ObjectKind, ObjectSelector, Revision, SCIM_ADOPTS, SCIM_DELETES,
    delivery::{Control, Protocol},
};
use quorid_service::{
    Caller, ChangeRequest, CreateRequest, ServiceError, SsoAvailability,
    deliveries::{Error, State, check_secret, webhook_secret},
};
use zeroize::Zeroizing;

use super::{app_page, new_page, of, token_field};
use crate::{
    console::{Reply, confirmation, visit::Visit},
    html::{
        page::{HtmlTable, HtmlTableCell, Page, PageForm, PageLink, PageSection},
        problem,
    },
    url::Url,
};

fn refuse(page: Page, error: &Error) -> Reply {
    Reply::Page(match error {
        Error::Invalid(why) => page.error(StatusCode::UNPROCESSABLE_ENTITY, problem::sentence(why)),
        Error::Failed(error) => page.error(problem::status(error), problem::text(error)),
    })
}

fn edit(attribute: AttributeNumber, value: Option<AttributeValue>) -> AttributeEdit {
    AttributeEdit {
        attribute,
        action: value.map_or(EditAction::Clear, |it| EditAction::Replace(vec![it])),
    }
}

pub(super) async fn add(visit: &Visit, protocol: Protocol) -> Result<Reply, ServiceError> {
    Ok(try_add(visit, protocol)
        .await
        .unwrap_or_else(|error| refuse(new_page(visit, protocol), &error)))
}

async fn try_add(visit: &Visit, protocol: Protocol) -> Result<Reply, Error> {
    let (service, form) = (visit.service(), &visit.form);
    let address = AttributeSyntax::WebAddress.parse(form.get("address"));
    let address = address.map_err(|why| Error::Invalid(format!("address: {why}")))?;
    let name = LoginName::parse(form.get("app").trim())
        .map_err(|why| Error::Invalid(format!("app: {why}")))?;
    let (secret, caller) = (secret(visit, protocol)?, confirmation::caller(visit)?);
    if matches!(service.sso().availability()?, SsoAvailability::Off) {
        return Err(Error::Invalid(
            "set up single sign-on first, because its keys encrypt the receiver's secret"
                .to_owned(),
        ));
    }
    let named = ObjectSelector::LoginName(name.clone());
    let mut edits = vec![edit(protocol.address(), Some(address))];
    let found = visit.reading().await?.find(&named)?;
    let app = match (found, protocol) {
        (None, Protocol::Scim) => {
            return Err(Error::Invalid(format!("no app has the client ID `{name}`")));
        }
        (None, Protocol::Webhook) => {
            edits.push(edit(
                LOGIN_NAME,
                Some(AttributeValue::Text(name.to_string())),
            ));
            service
                .create(&caller, CreateRequest::new(ObjectKind::Service, edits))
                .await?
                .value
                .object
                .id
        }
        (Some(app), _) => {
            let receivers = service
                .deliveries()
                .list(&visit.caller, Some(&named))
                .await?
                .value;
            if receivers
                .iter()
                .any(|it| it.id.protocol == protocol && it.state != State::NoSecret)
            {
                return Err(Error::Invalid(format!(
                    "`{name}` has such a receiver already"
                )));
            }
            let flag = |attribute, field| {
                edit(
                    attribute,
                    form.find(field)
                        .map(|_| AttributeValue::Text("true".to_owned())),
                )
            };
            if protocol == Protocol::Scim {
                edits.extend([flag(SCIM_ADOPTS, "adopt"), flag(SCIM_DELETES, "delete")]);
            }
            service
                .modify(
                    &caller,
                    ChangeRequest::new(ObjectSelector::AccountId(app.id), edits),
                )
                .await?;
            app.id
        }
    };
    // Nothing is sent before the secret is set.
    if form.find("paused").is_some() {
        let receiver = (&ObjectSelector::AccountId(app), protocol);
        service
            .deliveries()
            .control(&caller, receiver, Control::Pause, None)
            .await?;
    }
    set_secret(visit, &caller, (app, protocol), &secret).await
}

/// The token in the form, or a new secret for webhooks.
fn secret(visit: &Visit, protocol: Protocol) -> Result<Zeroizing<String>, Error> {
    let secret = match protocol {
        Protocol::Scim => Zeroizing::new(visit.form.get("token").trim().to_owned()),
        Protocol::Webhook => webhook_secret(&visit.service().random_bytes()),
    };
    check_secret(protocol, &secret).map(|()| secret)
}

async fn set_secret(
    visit: &Visit,
    caller: &Caller,
    (app, protocol): (ObjectId, Protocol),
    secret: &str,
) -> Result<Reply, Error> {
    let receiver = (&ObjectSelector::AccountId(app), protocol);
    visit
        .service()
        .deliveries()
        .set_secret(caller, receiver, secret, None)
        .await?;
    if protocol == Protocol::Scim {
        return Ok(Reply::To(Url::Receivers(app).done("saved")));
    }
    let lead = "The receiver verifies the webhooks with this secret. It is shown only now.";
    let page = Page::new("Secret for webhooks").button("I have copied it", Url::Receivers(app));
    Ok(Reply::Page(page.section(
        PageSection::default().lead(lead).setting("Secret", secret),
    )))
}

pub(super) async fn replace_secret(
    visit: &Visit,
    app: ObjectId,
    protocol: Protocol,
) -> Result<Reply, ServiceError> {
    let form = PageForm {
        to: Url::ReceiverSecret(app).into(),
        hidden: vec![("protocol", protocol.to_string())],
        fields: (protocol == Protocol::Scim)
            .then(token_field)
            .into_iter()
            .chain(confirmation::field(visit))
            .collect(),
        submit: "Replace the secret",
        ..PageForm::default()
    };
    let page = Page::new("Replace the secret")
        .link("Cancel", Url::Receivers(app))
        .section(PageSection::default().form(form));
    if !visit.is_form() {
        return Ok(Reply::Page(page));
    }
    let replace = async {
        set_secret(
            visit,
            &confirmation::caller(visit)?,
            (app, protocol),
            &secret(visit, protocol)?,
        )
        .await
    };
    Ok(replace.await.unwrap_or_else(|error| refuse(page, &error)))
}

pub(super) async fn control(
    visit: &Visit,
    app: ObjectId,
    protocol: Protocol,
) -> Result<Reply, ServiceError> {
    match try_control(visit, &ObjectSelector::AccountId(app), protocol).await {
        Ok(done) => Ok(Reply::To(Url::Receivers(app).done(done))),
        Err(error) => Ok(refuse(app_page(visit, app).await?, &error)),
    }
}

/// Returns the keyword of the success.
async fn try_control(
    visit: &Visit,
    app: &ObjectSelector,
    protocol: Protocol,
) -> Result<&'static str, Error> {
    let (service, caller) = (visit.service(), &visit.caller);
    let number = || {
        visit
            .form
            .get("number")
            .trim()
            .parse()
            .map_err(|_| Error::Invalid("the revision is no number".to_owned()))
    };
    let control = match visit.form.get("do") {
        "pause" => Control::Pause,
        "resume" => Control::Resume,
        "compare" => Control::Compare,
        "approve" => Control::Approve(number()?),
        "rewind" => Control::Rewind(Revision(number()?)),
        "test" => {
            let sent = visit.web.test_receiver(caller, app, protocol).await?;
            return sent
                .map(|()| "tested")
                .map_err(|why| Error::Invalid(format!("the test has failed: {why}")));
        }
        "remove" => {
            service
                .modify(
                    caller,
                    ChangeRequest::new(app.clone(), vec![edit(protocol.address(), None)]),
                )
                .await?;
            return Ok("saved");
        }
        _ => return Ok(""),
    };
    service
        .deliveries()
        .control(caller, (app, protocol), control, None)
        .await
        .map(|_| "saved")
}

pub(super) async fn plan(
    visit: &Visit,
    app: ObjectId,
    protocol: Protocol,
) -> Result<Reply, ServiceError> {
    let page = Page::new("Dry run")
        .lead("What the receiver would get next. Nothing was sent.")
        .link("Back", Url::Receivers(app));
    let receiver = (&ObjectSelector::AccountId(app), protocol);
    let preview = match visit
        .service()
        .deliveries()
        .preview(&visit.caller, receiver, visit.query.get("after"))
        .await
    {
        Ok(preview) => preview.value,
        Err(error) => return Ok(refuse(page, &error)),
    };
    let rows = preview.intentions.into_iter().map(|it| {
        [it.action.replace('_', " "), it.name, it.detail]
            .map(HtmlTableCell::text)
            .into()
    });
    let more = (!preview.next.is_empty()).then(|| {
        PageLink::new(
            "Next page",
            format!(
                "{}&after={}",
                of(Url::ReceiverPlan(app), protocol),
                preview.next
            ),
        )
    });
    let empty = if more.is_some() {
        "Nothing so far."
    } else {
        "There is nothing more to send."
    };
    let detail = if protocol == Protocol::Scim {
        "Group"
    } else {
        "Revision"
    };
    let table = HtmlTable {
        more,
        ..HtmlTable::new(&["Action", "Name", detail], empty, rows)
    };
    Ok(Reply::Page(
        page.section(PageSection::default().table(table)),
    ))
}
