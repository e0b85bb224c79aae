//! The form that adds an LDAP source, or changes the settings of a source.

use quorid_api::proto::{
    CreateSourceRequest, LdapSourceSettings, SetSourceRequest, Source, SourceSettings,
    UpdateSourceRequest,
};
use quorid_service::ServiceError;

use super::find;
use crate::{
    console::{
        Reply, authentication::confirmation, model::message_form::MessageForm, not_found_page,
        site, visit::Visit,
    },
    html::page::{HtmlFormField, Page, PageForm, PageSection},
    url::Url,
};

pub(crate) async fn add(visit: &Visit) -> Result<Reply, ServiceError> {
    let settings = SourceSettings {
        paused: true,
        ldap: Some(LdapSourceSettings::default()),
        ..SourceSettings::default()
    };
    let page = Page::new("Add an LDAP source")
        .lead("Sync users and groups from Active Directory or OpenLDAP. The source starts paused, so that you can preview it first.")
        .link("Cancel", Url::Sources);
    answer(visit, page, Url::NewSource, Source::default(), settings).await
}

pub(crate) async fn edit(visit: &Visit, name: &str) -> Result<Reply, ServiceError> {
    let Some((source, settings)) = find(visit, name).await? else {
        return Ok(not_found_page(visit).into());
    };
    let page = Page::new(format!("Edit {}", settings.name)).link("Cancel", Url::Source(name));
    answer(visit, page, Url::EditSource(name), source, settings).await
}

/// Shows, tests or saves the form. The settings of a new source have no name.
async fn answer(
    visit: &Visit,
    mut page: Page,
    to: Url<'_>,
    mut source: Source,
    stored: SourceSettings,
) -> Result<Reply, ServiceError> {
    let is_new = stored.name.is_empty();
    let name = if is_new {
        visit.form.get("name").trim()
    } else {
        &stored.name
    };
    let has_secret = !source.bind_password_fingerprint.is_empty();
    let etag = source.etag.clone();
    source.settings = Some(stored.clone());
    let shown = UpdateSourceRequest {
        source: Some(source),
        ..UpdateSourceRequest::default()
    };
    let mut inputs = MessageForm::new(&shown, visit.is_form_submission().then_some(&visit.form));
    let mut form = PageForm::new(to, "Save");
    let every = inputs.input("every");
    if stored.ldap.is_some() {
        every.help("Time between syncs, such as 30m or 6h. The default is 15 minutes.");
        inputs.input("urls").require();
        site::explain_secret(inputs.input("bind_password"), has_secret);
        inputs.input("store_passwords").help(
            "Stores a password hash, which is used only after the source is removed. You can then \
            retire the directory without resetting passwords.",
        );
        form.dry_run = Some("Test connection");
        if visit.web.issuer().is_none() {
            let warning = "a bind password can be saved only after single sign-on is set up, on the Appearance page";
            page = page.with_warnings(&[warning.to_owned()]);
        }
    } else {
        every.help("Expected time between syncs, such as 6h or 7d. The default is a day.");
        inputs.keep_only("every");
    }
    let read = inputs.read::<UpdateSourceRequest>();
    let name_field = HtmlFormField::new("name", "Name", name)
        .with_help("Letters, digits, hyphens and underscores, such as ad. It cannot be changed.")
        .with_autocomplete("off");
    let form = form
        .field(is_new.then(|| name_field.required()))
        .fields(inputs.into_fields());
    let page = page.form(site::finish(form, visit, &etag));
    if !visit.is_form_submission() {
        return Ok(page.into());
    }
    let (mut request, mask) = match read {
        Ok(read) => read,
        Err(error) => return Ok(page.plan_error(&error)?.into()),
    };
    // A password may begin or end with a space.
    request.bind_password = visit.form.get("bind_password").to_owned();
    let source = request.source.get_or_insert_default();
    let settings = source.settings.get_or_insert_default();
    name.clone_into(&mut settings.name);
    settings.paused = stored.paused;
    if let Some(stored) = &stored.ldap {
        let ldap = settings.ldap.get_or_insert_default();
        // Without URLs, the API would create a file source.
        if ldap.urls.is_empty() {
            return Ok(page.invalid_input("Enter at least one server URL.").into());
        }
        // Browsers change line endings, and a changed CA requires the bind password to be entered
        // again. So keep the stored text if only white space differs.
        ldap.ca = if ldap.ca.split_whitespace().eq(stored.ca.split_whitespace()) {
            stored.ca.clone()
        } else {
            ldap.ca.replace('\r', "")
        };
    }
    if visit.form.find(PageForm::DRY_RUN).is_some() {
        let request = SetSourceRequest {
            settings: Some(settings.clone()),
            bind_password: request.bind_password,
            skip_test: false,
            test_only: true,
            create: is_new,
        };
        return test(visit, page, request).await;
    }
    let saved = if is_new {
        let request = CreateSourceRequest {
            source: request.source,
            bind_password: request.bind_password,
            skip_test: request.skip_test,
            ..CreateSourceRequest::default()
        };
        site::save(visit, request).await?
    } else {
        request.update_mask = Some(mask);
        request.etag = visit.form.get(site::VERSION).to_owned();
        site::save(visit, request).await?
    };
    Ok(match saved {
        Ok(()) => Reply::To(Url::Source(name).done(if is_new { "added" } else { "saved" })),
        Err((status, text)) => page.error(status, text).into(),
    })
}

/// Tests settings that are not saved yet, and adds the results to the page.
async fn test(
    visit: &Visit,
    mut page: Page,
    request: SetSourceRequest,
) -> Result<Reply, ServiceError> {
    let tested = async {
        let caller = confirmation::caller(visit)?;
        visit.call_as(&caller).save_source(request).await
    };
    let results = match Box::pin(tested).await {
        Ok(tested) => tested.value.test_results,
        Err(error) => {
            let (status, text) = site::failure(error)?;
            return Ok(page.error(status, text).into());
        }
    };
    let section = PageSection::new("Test results").items(results);
    page.sections.insert(0, section);
    let text =
        "The connection works. Nothing has been saved yet: enter the passwords again, and save.";
    Ok(page.with_success(text).into())
}
