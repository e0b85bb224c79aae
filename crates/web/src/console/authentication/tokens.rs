//! Web console page with the access tokens of an account, which apps and scripts use instead of a
//! password.

use http::StatusCode;
use quorid_directory::{
    ObjectSelector, TokenId, TokenLabel, TokenPurpose, TokenScope, TokenSelector,
};
use quorid_service::{NewTokenWithSecret, ReadConsistency, ServiceError, TokenCreationRequest};

use super::confirmation;
use crate::{
    console::{Reply, visit::Visit},
    html::{
        page::{
            ButtonForm, HtmlFormField, HtmlTable, HtmlTableCell, Page, PageForm, PageSection, day,
            time,
        },
        problem,
    },
    url::Url,
};

const DAY_MS: u64 = 24 * 60 * 60 * 1_000;
/// Choices for the lifetime of a new access token: form value, label, and milliseconds.
const LIFETIMES: [(&str, &str, Option<u64>); 4] = [
    ("90", "90 days", Some(90 * DAY_MS)),
    ("365", "a year", Some(365 * DAY_MS)),
    ("7", "a week", Some(7 * DAY_MS)),
    ("never", "until it is revoked", None),
];

pub(crate) async fn show(visit: &Visit, selector: &ObjectSelector) -> Result<Reply, ServiceError> {
    Ok(Reply::Page(page(visit, selector).await?))
}

async fn page(visit: &Visit, selector: &ObjectSelector) -> Result<Page, ServiceError> {
    let to = page_url(selector);
    let table = table(visit, selector, TokenPurpose::Program, &to).await?;
    let reader = visit.reader().await?;
    let account = reader.find(selector)?;
    let may_create = match &account {
        Some(account) => visit.allowed_actions(account).await?.tokens,
        None => false,
    };
    let lead = "Apps and scripts log in with a token instead of a password.";
    let title = account.as_ref().map_or("", |account| account.username());
    let mut page = Page::new(format!("Tokens of {title}"))
        .link("Back", to.trim_end_matches("/tokens"))
        .section(PageSection::default().lead(lead).table(table));
    if may_create {
        page = page.section(PageSection::new("New token").form(form(visit, &to)));
    }
    Ok(page)
}

/// Creates the table of an account's access tokens (`TokenPurpose::Program`) or client secrets,
/// depending on `purpose`. The buttons that revoke a token post to the URL path `to`.
pub(crate) async fn table(
    visit: &Visit,
    selector: &ObjectSelector,
    purpose: TokenPurpose,
    to: &str,
) -> Result<HtmlTable, ServiceError> {
    let tokens = visit.service().tokens();
    let owner = Some(selector);
    let stale = ReadConsistency::Stale;
    let listed = tokens.list(&visit.caller, purpose, owner, None, usize::MAX, stale);
    let is_client_secret = purpose == TokenPurpose::ClientSecret;
    let rows = listed.await?.value.items.into_iter().map(|shown| {
        let token = shown.token;
        let kind = if is_client_secret {
            "client secret"
        } else {
            "token"
        };
        let revoke = ButtonForm::new(to, "Revoke")
            .about(format!("{kind} {}", token.id))
            .hidden("revoke", token.id);
        let mut name = vec![token.label.as_str().to_owned(), token.id.to_string()];
        name.retain(|line| !line.is_empty());
        // The server stores only the day of an access token's last use, so `used_at` has no time.
        let mut row = vec![
            HtmlTableCell::lines(name),
            HtmlTableCell::text(time(token.created.time)),
            HtmlTableCell::text(token.expires.map_or("never".to_owned(), time)),
            HtmlTableCell::text(token.used_at.map_or("never".to_owned(), day)),
            HtmlTableCell::button(Some(revoke)),
        ];
        if !is_client_secret {
            row.insert(1, HtmlTableCell::text(token.scope.to_string()));
        }
        row
    });
    Ok(if is_client_secret {
        let head = &["Client secret", "Created", "Expires", "Last used", "Action"];
        HtmlTable::new(
            head,
            "No client secrets. The app cannot log users in until it has one.",
            rows,
        )
    } else {
        let head = &[
            "Token",
            "Access",
            "Created",
            "Expires",
            "Last used",
            "Action",
        ];
        HtmlTable::new(head, "This account has no tokens.", rows)
    })
}

/// URL path of the page with the tokens of an account.
fn page_url(selector: &ObjectSelector) -> String {
    match selector {
        ObjectSelector::AccountId(id) | ObjectSelector::GroupId(id) => Url::Tokens(*id).into(),
        ObjectSelector::Username(_) | ObjectSelector::GroupName(_) => Url::Console.into(),
    }
}

fn form(visit: &Visit, to: &str) -> PageForm {
    let scopes = vec![("read", "read"), ("write", "read and write")];
    let lifetimes = LIFETIMES.iter().map(|(value, name, _)| (*value, *name));
    let submitted = |name| visit.form.get(name).to_owned();
    PageForm::new(to, "Create token")
        .field(
            HtmlFormField::new("label", "Purpose", submitted("label"))
                .with_help("Optional. For example, the host that uses the token."),
        )
        .field(HtmlFormField::new("scope", "Access", submitted("scope")).with_choices(scopes))
        .field(
            HtmlFormField::new("lifetime", "Valid for", submitted("lifetime"))
                .with_choices(lifetimes),
        )
        .field(confirmation::field(visit))
}

/// Revokes the token whose id is in the form field `revoke`. Returns false if the field has no
/// valid id.
pub(crate) async fn revoke(visit: &Visit) -> Result<bool, ServiceError> {
    let Ok(id) = visit.form.get("revoke").parse::<TokenId>() else {
        return Ok(false);
    };
    let token = TokenSelector::Id(id);
    let tokens = visit.service().tokens();
    tokens.revoke(&visit.caller, token, None).await?;
    Ok(true)
}

/// Revokes an access token, or creates one and shows it once, for a web console form.
pub(crate) async fn change(
    visit: &Visit,
    selector: &ObjectSelector,
) -> Result<Reply, ServiceError> {
    if revoke(visit).await? {
        return Ok(Reply::To(page_url(selector)));
    }
    match create(visit, selector, TokenPurpose::Program).await {
        Ok(created) => {
            let token = &created.shown.token;
            let section = PageSection::default()
                .setting("Token", created.text.as_str())
                .fact("ID", token.id)
                .fact(
                    "Expires",
                    token.expires.map_or("when it is revoked".to_owned(), time),
                );
            let page = Page::new("New token")
                .lead("Copy it now: it is shown only once, and no server stores it.")
                .section(section)
                .link("Back to the tokens", page_url(selector));
            Ok(Reply::Page(page))
        }
        Err(error) => {
            let page = page(visit, selector).await?;
            let (status, text) = error.status_and_text();
            Ok(Reply::Page(page.error(status, text)))
        }
    }
}

/// Reason why an access token could not be created in the web console.
pub(crate) enum CreateError {
    Service(ServiceError),
    Label(quorid_directory::ValueError),
}

impl CreateError {
    /// HTTP status and message with which the web console shows this error.
    pub(crate) fn status_and_text(&self) -> (StatusCode, String) {
        match self {
            Self::Service(error) => (problem::status(error), problem::text(error)),
            Self::Label(why) => (
                StatusCode::UNPROCESSABLE_ENTITY,
                format!("Nothing was created. Purpose: {why}."),
            ),
        }
    }
}

impl<E: Into<ServiceError>> From<E> for CreateError {
    fn from(error: E) -> Self {
        Self::Service(error.into())
    }
}

/// Creates an access token or a client secret. It outlives the session, so the form needs a
/// [`confirmation`].
///
/// Client secrets do not expire, because an expired one would break all logins to the app.
pub(crate) async fn create(
    visit: &Visit,
    selector: &ObjectSelector,
    purpose: TokenPurpose,
) -> Result<NewTokenWithSecret, CreateError> {
    let form = &visit.form;
    let label = TokenLabel::parse(form.get("label").trim()).map_err(CreateError::Label)?;
    let mut lifetimes = LIFETIMES.iter();
    let lifetime = lifetimes.find(|(value, ..)| *value == form.get("lifetime"));
    let (.., lifetime_ms) = lifetime.unwrap_or(&LIFETIMES[0]);
    let caller = confirmation::caller(visit)?;
    let new = TokenCreationRequest {
        account: selector.clone(),
        purpose,
        scope: TokenScope::parse(form.get("scope")).unwrap_or(TokenScope::Read),
        label,
        lifetime_ms: if purpose == TokenPurpose::Program {
            *lifetime_ms
        } else {
            None
        },
        secret: None,
        request: None,
    };
    let created = visit.service().tokens().create(&caller, new).await?;
    Ok(created.value)
}
