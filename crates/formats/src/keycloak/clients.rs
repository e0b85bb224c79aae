//! Clients of a realm. Each becomes a service account, which is an app if it has an exact redirect URI.

use std::collections::BTreeMap;

use quorid_directory::{PresentedToken, Schema};
use serde_json::Value;

use super::{
    Realm,
    realm::{self, is_placeholder, text},
    site::Names,
};

/// The clients of Keycloak's own pages and APIs.
const OWN: [&str; 7] = [
    "account",
    "account-console",
    "admin-cli",
    "admin-permissions",
    "broker",
    "realm-management",
    "security-admin-console",
];

/// A client of OpenID Connect.
pub struct Client {
    /// Its client id in Keycloak.
    pub id: String,
    /// Login name of its service account.
    pub name: String,
    /// Its attributes, by their usual names. An empty list clears one.
    pub attributes: BTreeMap<&'static str, Vec<String>>,
    /// Its secret, if that can be kept.
    pub secret: Option<String>,
    /// The beginnings of its redirect URIs that end with `*`.
    pub wildcards: Vec<String>,
    /// Whether a flow of its own has decided who gets in, so that it must begin disabled.
    pub has_flow: bool,
    /// The roles of the realm that it learns; `None` for all.
    pub(super) realm_roles: Option<Vec<String>>,
}

/// Whether a client is a part of Keycloak. The realm `master` has one for each realm.
pub(super) fn is_own(realm: &Realm, client_id: &str) -> bool {
    OWN.contains(&client_id) || realm.name == "master" && client_id.ends_with("-realm")
}

pub(super) fn translate(
    realm: &Realm,
    names: &mut Names<'_>,
    notes: &mut Vec<String>,
) -> Vec<Client> {
    let mut clients = Vec::new();
    for client in realm
        .clients
        .iter()
        .filter(|it| !is_own(realm, &it.client_id))
    {
        let id = &client.client_id;
        match text(&client.rest, "protocol") {
            "" | "openid-connect" => {
                let name = names.give(id, "app");
                let mut note = |text: String| notes.push(format!("the client `{id}` {text}"));
                clients.push(Client::new(realm, client, name, &mut note));
            }
            "saml" => notes.push(format!("the client `{id}` is left out: it uses SAML; add it by `quorid app add NAME --metadata FILE`")),
            other => notes.push(format!("the client `{id}` is left out: its protocol is `{other}`")),
        }
    }
    clients
}

impl Client {
    fn new(
        realm: &Realm,
        client: &realm::Client,
        name: String,
        note: &mut dyn FnMut(String),
    ) -> Self {
        let (id, root) = (
            client.client_id.clone(),
            text(&client.rest, "rootUrl").trim_end_matches('/'),
        );
        let absolute = |uri: &str| {
            if uri.starts_with('/') {
                format!("{root}{uri}")
            } else {
                uri.to_owned()
            }
        };
        let has_logins =
            client.flag("standardFlowEnabled", true) && !client.flag("bearerOnly", false);
        let uris = client
            .redirect_uris
            .iter()
            .filter(|_| has_logins)
            .map(|it| absolute(it));
        let (patterns, uris): (Vec<_>, Vec<_>) = uris.partition(|it| it.contains('*'));
        if !patterns.is_empty() {
            note(format!(
                "loses the redirect URIs `{}`; give exact ones: quorid app add {name} --redirect-uri URL",
                patterns.join("`, `")
            ));
        }
        let logouts = text(&client.attributes, "post.logout.redirect.uris").split("##");
        let logouts = logouts.flat_map(|it| {
            if it == "+" {
                uris.clone()
            } else {
                vec![absolute(it)]
            }
        });
        let flag = |is_set: bool| Vec::from_iter(is_set.then(|| "true".to_owned()));
        let one = |text: &str| vec![text.to_owned()];
        let is_public = client.flag("publicClient", false);
        let mut attributes = BTreeMap::new();
        for (attribute, values) in [
            ("client_alias", one(if id == name { "" } else { &id })),
            (
                "app_name",
                one(Some(text(&client.rest, "name"))
                    .filter(|it| !it.starts_with("${"))
                    .unwrap_or_default()),
            ),
            ("app_address", one(&absolute(text(&client.rest, "baseUrl")))),
            (
                "logout_uri",
                logouts
                    .filter(|it| !it.contains('*') && it != "-")
                    .collect(),
            ),
            ("redirect_uri", uris.clone()),
            (
                "logout_notice_address",
                one(text(&client.attributes, "backchannel.logout.url")),
            ),
            (
                "signing_algorithm",
                one(text(&client.attributes, "id.token.signed.response.alg")),
            ),
            ("public_client", flag(is_public)),
            ("asks_consent", flag(client.flag("consentRequired", false))),
            ("disabled", flag(!client.flag("enabled", true))),
            ("subject", one("former_subject")),
        ] {
            let row = Schema::builtin()
                .by_name(attribute)
                .expect("the attribute is built in");
            let mut kept = Vec::new();
            for value in values.into_iter().filter(|it| !it.is_empty()) {
                match row.syntax.parse(&value) {
                    Ok(_) if kept.contains(&value) => {}
                    Ok(_) if kept.len() == row.values_max => {
                        note(format!("loses the {attribute} `{value}`: it has too many"))
                    }
                    Ok(_) => kept.push(value),
                    Err(why) => note(format!("loses the {attribute} `{value}`: {why}")),
                }
            }
            attributes.insert(attribute, kept);
        }
        let has_flow = client
            .rest
            .get("authenticationFlowBindingOverrides")
            .is_some_and(|it| it["browser"].as_str().is_some_and(|it| !it.is_empty()));
        if has_flow {
            note(format!(
                "loses the flow that decided who gets in, so give it groups. A new app begins disabled: quorid enable {name}"
            ));
        }
        note_features(client, &name, note);
        let mapped = realm
            .list("scopeMappings")
            .filter(|it| it["client"] == id.as_str());
        let mapped = mapped
            .filter_map(|it| it["roles"].as_array())
            .flatten()
            .filter_map(Value::as_str);
        Self {
            secret: (!is_public).then(|| secret(client, &name, note)).flatten(),
            wildcards: patterns
                .iter()
                .filter_map(|it| it.strip_suffix('*'))
                .map(str::to_owned)
                .collect(),
            realm_roles: (!client.flag("fullScopeAllowed", true))
                .then(|| mapped.map(str::to_owned).collect()),
            id,
            name,
            attributes,
            has_flow,
        }
    }
}

fn secret(client: &realm::Client, name: &str, note: &mut dyn FnMut(String)) -> Option<String> {
    let kind = text(&client.rest, "clientAuthenticatorType");
    if !["", "client-secret"].contains(&kind) {
        note(format!(
            "has used `{kind}`; give it a key or a secret: quorid app add {name} --client-key FILE"
        ));
        return None;
    }
    let is_kept = PresentedToken::can_be_chosen(&client.secret) && !is_placeholder(&client.secret);
    if !is_kept && !client.flag("bearerOnly", false) {
        let least = PresentedToken::CHOSEN_CHARS_MIN;
        note(format!(
            "needs a new secret, because the export has none of {least} characters: quorid app secret {name}"
        ));
    }
    is_kept.then(|| client.secret.clone())
}

fn note_features(client: &realm::Client, name: &str, note: &mut dyn FnMut(String)) {
    for (key, text) in [
        (
            "serviceAccountsEnabled",
            format!(
                "gets tokens for itself only for an API, and without its old roles: quorid app add {name} --calls API"
            ),
        ),
        (
            "bearerOnly",
            format!("is an API, which needs an address: quorid app add {name} --api URL"),
        ),
        (
            "directAccessGrantsEnabled",
            "loses the password grant".to_owned(),
        ),
        ("implicitFlowEnabled", "loses the implicit flow".to_owned()),
        (
            "authorizationServicesEnabled",
            "loses its authorization services".to_owned(),
        ),
    ] {
        if client.flag(key, false) {
            note(text);
        }
    }
    let mappers = client
        .rest
        .get("protocolMappers")
        .and_then(Value::as_array)
        .into_iter()
        .flatten();
    let mappers = mappers.filter(|it| it["protocolMapper"] != "oidc-usersessionmodel-note-mapper");
    let mappers = Vec::from_iter(mappers.filter_map(|it| it["name"].as_str()));
    if !mappers.is_empty() {
        note(format!(
            "loses the mappers `{}`; `quorid app preview {name} PERSON` shows its claims",
            mappers.join("`, `")
        ));
    }
}
