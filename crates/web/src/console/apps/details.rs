//! The form with the attributes of an app, an API or a machine.

use std::collections::BTreeSet;

use quorid_directory::{AttributeNumber, DirectoryObject, is_app};
use quorid_service::{Reader, ServiceError};

use super::{Kind, path, saml};
use crate::{
    console::{
        model::fields::{self, WebFormWithErrors},
        visit::Visit,
    },
    html::page::{FormInputType, HtmlFormField, PageForm, PageSection},
};

const ALL: &[Kind] = &[Kind::App, Kind::Api, Kind::Machine];
const APPS: &[Kind] = &[Kind::App];
const APIS: &[Kind] = &[Kind::Api];
/// The kinds to which tokens are addressed.
const AUDIENCES: &[Kind] = &[Kind::App, Kind::Api];

/// Wording of the form field for an attribute.
struct Field {
    attribute: &'static str,
    /// Kinds whose page has the field.
    kinds: &'static [Kind],
    label: &'static str,
    /// Replaces the help text that the attribute has on other pages, unless it is empty.
    help: &'static str,
    /// Labels for the values false and true of a boolean attribute. Empty for other attributes.
    choices: [&'static str; 2],
}

const fn text(
    attribute: &'static str,
    kinds: &'static [Kind],
    label: &'static str,
    help: &'static str,
) -> Field {
    Field {
        attribute,
        kinds,
        label,
        help,
        choices: ["", ""],
    }
}

const fn flag(
    attribute: &'static str,
    kinds: &'static [Kind],
    label: &'static str,
    choices: [&'static str; 2],
) -> Field {
    Field {
        choices,
        ..text(attribute, kinds, label, "")
    }
}

/// The sections of the form, each with its fields. All other attributes are edited on the page of the service account.
const SECTIONS: &[(&str, &[Field])] = &[
    ("Name", NAME),
    ("Login", LOGIN),
    ("SAML", SAML),
    ("API", API),
    ("Tokens", TOKENS),
    ("Access", ACCESS),
];

const NAME: &[Field] = &[
    text("app_name", ALL, "Name", "As people see it, such as Gitea."),
    text(
        "login_name",
        ALL,
        "Client ID",
        "A short name such as gitea. The program's settings and the grants of groups refer to it.",
    ),
    text("client_alias", ALL, "Further client IDs", ""),
];

const LOGIN: &[Field] = &[
    text(
        "app_address",
        APPS,
        "Start page",
        "Where people open the app, such as https://git.example.org/.",
    ),
    text(
        "redirect_uri",
        APPS,
        "Redirect URIs",
        "Where a login returns to the app. Its documentation may call this a callback URL. One on each line.",
    ),
    flag(
        "public_client",
        APPS,
        "The app runs",
        [
            "on a server, and keeps a client secret",
            "in browsers, on phones or desktops, without a secret",
        ],
    ),
    flag(
        "asks_consent",
        APPS,
        "Before the app gets data",
        ["nobody is asked", "each person is asked"],
    ),
    flag(
        "allows_registration",
        APPS,
        "Programs that register themselves",
        ["do not get this app", "get this app's client ID"],
    ),
    text(
        "logout_uri",
        APPS,
        "Addresses after a logout",
        "Where a logout returns to the app. One on each line.",
    ),
    text(
        "logout_notice_address",
        APPS,
        "Address for logout notices",
        "Where the app learns that a session has ended (back-channel logout).",
    ),
];

const SAML: &[Field] = &[
    text(
        "saml_entity",
        APPS,
        "Entity ID of the app",
        "Its assertion consumers are the redirect URIs.",
    ),
    text(
        "saml_attribute",
        APPS,
        "Attributes",
        "One on each line, such as mail={email}. Without any, the app gets the usual claims by their names.",
    ),
    text(
        "saml_requested_attribute",
        APPS,
        "Well-known attributes",
        "Names that it gets too, such as urn:oid:2.5.4.42. One on each line.",
    ),
    text(
        "saml_scope",
        APPS,
        "Scope",
        "Your domain. With one, the app gets eduPersonPrincipalName and subject-id.",
    ),
    text(
        "saml_consumer_index",
        APPS,
        "Indexes of the consumers",
        "One on each line, such as 1=https://wiki.example.org/acs.",
    ),
    text(
        "saml_relay_state",
        APPS,
        "RelayState",
        "For logins that begin on the page Apps.",
    ),
    flag(
        "saml_strict",
        APPS,
        "Parts of a request that cannot be met",
        ["are ignored", "refuse the login"],
    ),
    text(
        "saml_key",
        APPS,
        "Signing key",
        "Its id, while the key is replaced. If this is empty, the oldest key signs.",
    ),
];

const API: &[Field] = &[
    text("api_address", APIS, "Address", ""),
    text("api_scope", APIS, "Scopes", ""),
];

const TOKENS: &[Field] = &[
    text("calls_api", ALL, "APIs that it calls", ""),
    text("subject", AUDIENCES, "The claim sub is", ""),
    text("claim", AUDIENCES, "Further claims", ""),
    text("staff_claim", AUDIENCES, "Claims with data for staff", ""),
    text(
        "mapped_claim",
        AUDIENCES,
        "Claims with other names, and constants",
        "One on each line, such as realm_access.roles={roles} or tenant=acme.",
    ),
    text("group_filter", AUDIENCES, "Groups that it learns of", ""),
    text(
        "id_token_lifetime",
        APPS,
        "Lifetime of ID tokens",
        "From 1m to 24h, such as 8h. If this is empty, it is one hour.",
    ),
    text(
        "access_token_lifetime",
        ALL,
        "Lifetime of access tokens",
        "From 1m to 24h. If this is empty, it is ten minutes.",
    ),
    text(
        "refresh_token_lifetime",
        AUDIENCES,
        "Lifetime of refresh tokens",
        "Counted from the login, such as 8h or 90d. If this is empty, they last while they are used.",
    ),
    text(
        "signing_algorithm",
        AUDIENCES,
        "Signing algorithm",
        "Every app accepts RS256. Some must be configured for ES256.",
    ),
];

const ACCESS: &[Field] = &[
    text("client_flow", ALL, "Flows", ""),
    flag(
        "needs_pkce",
        APPS,
        "PKCE",
        ["required only without a client secret", "required"],
    ),
    flag(
        "needs_dpop",
        ALL,
        "Tokens that are bound to a key (DPoP)",
        ["possible", "required"],
    ),
    flag(
        "needs_pushed_requests",
        APPS,
        "Pushed requests (PAR)",
        ["possible", "required"],
    ),
    text("client_key", ALL, "Public keys", ""),
    text(
        "client_keys_address",
        ALL,
        "Address of its public keys",
        "Its jwks_uri. The servers fetch the keys, and follow their rotation.",
    ),
    flag(
        "allows_endpoint_audience",
        ALL,
        "Audience of its assertions",
        [
            "the issuer",
            "also the token endpoint: another server that it uses could pose as it",
        ],
    ),
    text("workload", ALL, "Workloads", ""),
    flag(
        "needs_second_factor",
        AUDIENCES,
        "Second factor",
        ["not required by this app", "required"],
    ),
    flag(
        "needs_fresh_login",
        APPS,
        "Fresh login",
        ["not required by this app", "required"],
    ),
    flag(
        "needs_confirmed_name",
        AUDIENCES,
        "Names that people chose at a provider",
        ["get in", "get in once they are confirmed"],
    ),
    flag(
        "disabled",
        ALL,
        "State",
        ["active", "disabled: no logins and no tokens"],
    ),
];

impl Field {
    fn worded(&self, field: HtmlFormField) -> HtmlFormField {
        let [unset, set] = self.choices;
        // A boolean attribute can be off by being absent or `false`. The "off" choice keeps the
        // stored variant, so that saving the form changes nothing.
        let unset_value = if field.value == "false" { "false" } else { "" };
        let input = match set {
            "" => field.input,
            _ => FormInputType::choice(vec![(unset_value, unset), ("true", set)]),
        };
        HtmlFormField {
            label: self.label.to_owned(),
            help: match self.help {
                "" => field.help,
                help => Some(help.to_owned()),
            },
            input,
            ..field
        }
    }
}

/// Gives the input for a built-in attribute the wording that it has on the pages of apps.
pub(super) fn worded(attribute: &str, input: HtmlFormField) -> HtmlFormField {
    let mut all = SECTIONS.iter().flat_map(|(_, fields)| *fields);
    match all.find(|field| field.attribute == attribute) {
        Some(field) => field.worded(input),
        None => input,
    }
}

pub(super) fn section(
    visit: &Visit,
    reading: &Reader,
    app: &DirectoryObject,
    may: &BTreeSet<AttributeNumber>,
    given: Option<&WebFormWithErrors<'_>>,
) -> Result<PageSection, ServiceError> {
    let kinds = Kind::all_of(app);
    let mut inputs = fields::fields(reading, &visit.zone, app, may, given)?;
    let mut input = |field: &Field| {
        let name = fields::name(reading.schema().by_usual_name(field.attribute)?);
        let at = inputs.iter().position(|input| input.name == name)?;
        let mut input = field.worded(inputs.swap_remove(at));
        input.is_required |= field.attribute == "redirect_uri" && is_app(app);
        Some(input)
    };
    let mut ordered = Vec::new();
    for (legend, fields) in SECTIONS {
        let mut legend = Some(*legend);
        let fields = fields
            .iter()
            .filter(|field| saml::shows(app, field.attribute));
        let fields = fields.filter(|field| kinds.iter().any(|it| field.kinds.contains(it)));
        ordered.extend(fields.filter_map(&mut input).map(|input| HtmlFormField {
            legend: legend.take(),
            ..input
        }));
    }
    Ok(PageSection::new("Details").form(PageForm {
        to: path(&app.id).into(),
        hidden: vec![("version", app.version.etag())],
        fields: ordered,
        submit: "Save",
        has_dry_run: true,
        ..PageForm::default()
    }))
}
