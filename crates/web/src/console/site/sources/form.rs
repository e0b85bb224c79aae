//! The form that adds an LDAP source, or changes the settings of a source.

use quorid_api::proto::{LdapSourceSettings, SetSourceRequest, SourceSettings};
use quorid_service::ServiceError;

use super::{find, reply};
use crate::{
    console::{Reply, authentication::confirmation, not_found_page, site, visit::Visit},
    html::page::{BoundFields, FormInputType, Page, PageForm, PageSection},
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
    answer(visit, page, Url::NewSource, settings, false).await
}

pub(crate) async fn edit(visit: &Visit, name: &str) -> Result<Reply, ServiceError> {
    let Some((source, settings)) = find(visit, name).await? else {
        return Ok(not_found_page(visit).into());
    };
    let page = Page::new(format!("Edit {}", settings.name)).link("Cancel", Url::Source(name));
    let has_secret = !source.bind_password_fingerprint.is_empty();
    answer(visit, page, Url::EditSource(name), settings, has_secret).await
}

/// Shows, tests or saves the form. The settings of a new source have no name.
async fn answer(
    visit: &Visit,
    mut page: Page,
    to: Url<'_>,
    mut settings: SourceSettings,
    has_secret: bool,
) -> Result<Reply, ServiceError> {
    let is_new = settings.name.is_empty();
    let mut bound = BoundFields::new(visit.is_form_submission().then_some(&visit.form));
    if is_new {
        bound
            .text("name", "Name", &mut settings.name)
            .require()
            .help("Letters, digits, hyphens and underscores, such as ad. It cannot be changed.");
    }
    let label = if settings.ldap.is_some() {
        "Minutes between syncs (15 if empty)"
    } else {
        "Expected minutes between syncs (a day if empty)"
    };
    let mut invalid = None;
    let every = &mut settings.every_minutes;
    site::number(&mut bound, ("every", label), every, &mut invalid);
    let mut skip_test = false;
    if let Some(ldap) = &mut settings.ldap {
        ldap_fields(&mut bound, ldap, has_secret);
        bound.flag("skip-test", "Save without testing", &mut skip_test);
        if visit.web.issuer().is_none() {
            let warning = "a bind password can be saved only after single sign-on is set up, on the Appearance page";
            page = page.with_warnings(&[warning.to_owned()]);
        }
    }
    if let Some(field) = confirmation::field(visit) {
        bound.add(field).legend("Confirmation");
    }
    let page = page.form(PageForm {
        fields: bound.fields,
        dry_run: settings.ldap.is_some().then_some("Test connection"),
        ..PageForm::new(to, "Save")
    });
    if !visit.is_form_submission() {
        return Ok(page.into());
    }
    if is_new && find(visit, &settings.name).await?.is_some() {
        invalid = Some(format!("the source `{}` already exists", settings.name));
    }
    if let Some(why) = invalid {
        let text = site::unchanged(&why);
        return Ok(page.invalid_input(text).into());
    }
    let next = Url::Source(&settings.name).done(if is_new { "added" } else { "saved" });
    let test_only = visit.form.find(PageForm::DRY_RUN).is_some();
    let request = SetSourceRequest {
        settings: Some(settings),
        bind_password: visit.form.get(site::SECRET).to_owned(),
        skip_test: skip_test && !test_only,
        test_only,
        create: is_new,
    };
    let result = async {
        let caller = confirmation::caller(visit)?;
        visit.call_as(&caller).save_source(request).await
    };
    match Box::pin(result).await {
        Ok(tested) if test_only => Ok(with_test_results(page, tested.value.test_results).into()),
        result => reply(result, page, next),
    }
}

fn with_test_results(mut page: Page, results: Vec<String>) -> Page {
    let section = PageSection::new("Test results").items(results);
    page.sections.insert(0, section);
    page.with_success(
        "The connection works. Nothing has been saved yet: enter the passwords again, and save.",
    )
}

fn ldap_fields(bound: &mut BoundFields<'_>, ldap: &mut LdapSourceSettings, has_secret: bool) {
    bound
        .lines("urls", "Server URLs", &mut ldap.urls)
        .require()
        .help("Replicas of one directory, one per line, such as ldaps://dc1.example.org. An ldap:// URL uses StartTLS.");
    bound
        .text("bind-dn", "Bind DN", &mut ldap.bind_dn)
        .help("The service account that reads the directory. Leave it empty to read anonymously.");
    bound.add(site::secret_field("Bind password", has_secret));
    bound
        .text("base", "Search base", &mut ldap.base)
        .help("Leave it empty to use the base DN that the LDAP server reports.");
    let mut ca = ldap.ca.clone();
    bound
        .text("ca", "CA certificates", &mut ca)
        .fold("TLS")
        .input(FormInputType::Lines)
        .help("In PEM format. Leave it empty to use the system CAs.");
    // Browsers change line endings, and a changed CA requires the bind password to be entered
    // again. So keep the stored text if only white space differs.
    if !ca.split_whitespace().eq(ldap.ca.split_whitespace()) {
        ldap.ca = ca.replace('\r', "");
    }
    let label = "Use ldap:// without StartTLS (loopback addresses only)";
    bound.flag("without-tls", label, &mut ldap.without_tls);
    let help = "An LDAP filter (RFC 4515). Leave it empty for the default.";
    bound
        .text("user-filter", "User filter", &mut ldap.user_filter)
        .fold("Filters and attributes")
        .help(help);
    bound
        .text("group-filter", "Group filter", &mut ldap.group_filter)
        .help(help);
    bound
        .lines("mappings", "Additional attributes", &mut ldap.mappings)
        .help("LDAP_ATTRIBUTE=FIELD, one per line.");
    bound
        .lines("ignored", "Ignored attributes", &mut ldap.ignored)
        .help("LDAP attributes that are not read, one per line.");
    bound
        .flag("store-passwords", "Store passwords at login", &mut ldap.store_passwords)
        .fold("Advanced")
        .help("Stores a password hash, which is used only after the source is removed. You can then retire the \
            directory without resetting passwords.");
}
