//! GitHub, which has OAuth but no ID tokens. Its API gives the claims.

use serde_json::{Value, json};

use super::{Claims, Error, Metadata, Preset, Request, Settings, Tokens, invalid, object, text};

/// Maximum number of entries on a page of the API. Only the first page is read.
const PAGE_MAX: usize = 100;

/// GitHub's endpoints. It has no discovery document.
pub fn metadata(settings: &Settings) -> Metadata {
    Metadata {
        authorization: format!("{}/login/oauth/authorize", settings.base()),
        token: format!("{}/login/oauth/access_token", settings.base()),
        posts_secret: true,
        ..Metadata::default()
    }
}

/// The requests for the user, their addresses and, with the scope `read:org`, their organisations.
pub fn requests(settings: &Settings, tokens: &Tokens) -> Vec<Request> {
    let api = if settings.base() == Preset::Github.issuer() {
        "https://api.github.com".to_owned()
    } else {
        format!("{}/api/v3", settings.base())
    };
    let mut paths = vec![
        "user".to_owned(),
        format!("user/emails?per_page={PAGE_MAX}"),
    ];
    if settings.all_scopes().contains(&"read:org") {
        paths.push(format!("user/orgs?per_page={PAGE_MAX}"));
    }
    paths
        .iter()
        .map(|path| tokens.request(format!("{api}/{path}")))
        .collect()
}

/// Builds claims from the responses to [`requests`]. The subject is the numeric id, because a
/// username can be reassigned.
pub fn claims(settings: &Settings, responses: &[Vec<u8>]) -> Result<Claims, Error> {
    let [user, emails, organisations @ ..] = responses else {
        return invalid("GitHub did not respond");
    };
    let user = object(user, "GitHub's user")?;
    let Some(id) = user.get("id").and_then(Value::as_u64) else {
        return invalid("the GitHub user has no numeric id");
    };
    let list = |json: &[u8]| {
        serde_json::from_slice::<Vec<Claims>>(json)
            .or_else(|_| invalid("GitHub's response is not a list"))
    };
    let mut emails = list(emails)?;
    let has_flag = |address: &Claims, flag| address.get(flag) == Some(&Value::Bool(true));
    // An address is admitted if a rule in `settings.admits` names its domain. It is preferred to
    // the primary one, because users often have a work email address in addition to a private
    // primary one.
    let is_admitted = |address: &Claims| {
        let domain = text(address, "email")
            .split_once('@')
            .map(|(_, domain)| settings.preset.domain(domain));
        domain.is_some_and(|domain| settings.admits.contains(&domain))
    };
    // Prefer a verified address, then one in an admitted domain, then the primary one.
    emails.sort_by_key(|address| {
        (
            !has_flag(address, "verified"),
            !is_admitted(address),
            !has_flag(address, "primary"),
        )
    });
    let mut claims = Claims::from_iter([
        ("iss".to_owned(), json!(settings.issuer)),
        ("sub".to_owned(), json!(id.to_string())),
        ("preferred_username".to_owned(), json!(text(&user, "login"))),
        ("name".to_owned(), json!(text(&user, "name"))),
    ]);
    if let Some(address) = emails.first() {
        claims.insert("email".to_owned(), json!(text(address, "email")));
        claims.insert(
            "email_verified".to_owned(),
            json!(has_flag(address, "verified")),
        );
    }
    if let Some(organisations) = organisations.first() {
        let names = list(organisations)?
            .into_iter()
            .map(|organisation| text(&organisation, "login").to_ascii_lowercase());
        claims.insert("organisation".to_owned(), names.collect());
    }
    Ok(claims)
}
