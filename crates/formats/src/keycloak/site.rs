//! All that a realm becomes besides its persons, and a list of what it does not.

use std::collections::BTreeSet;

use quorid_directory::LoginName;
use serde_json::Value;

use super::{
    Client, Group, Provider, Realm, clients,
    groups::Groups,
    providers,
    realm::{User, text},
};

/// Client scopes that every realm has.
const USUAL_SCOPES: &str = "AuthnContextClassRef acr address basic email microprofile-jwt offline_access organization phone \
    profile role_list roles saml_organization service_account web-origins";

/// Members of a realm that are left out if they have a value, each with what to do instead.
const LEFT_OUT: [(&str, &str); 11] = [
    ("smtpServer", "set `mail` in each server's configuration"),
    (
        "passwordPolicy",
        "set `password` in each server's configuration",
    ),
    ("loginTheme", "`quorid sso set` takes name, colour and logo"),
    (
        "registrationAllowed",
        "invite people, or let a provider create their accounts",
    ),
    (
        "bruteForceProtected",
        "wrong passwords are always limited; see `quorid cluster settings`",
    ),
    (
        "ssoSessionMaxLifespan",
        "the times of sessions are in `quorid cluster settings`",
    ),
    ("defaultGroups", "new people join no group by themselves"),
    (
        "identityProviderMappers",
        "a group can follow a claim, by `follows_claim`",
    ),
    ("organizations", "use groups"),
    ("localizationTexts", "the texts of pages are fixed"),
    (
        "userFederationProviders",
        "`quorid migrate ldap` copies an LDAP server",
    ),
];

/// The groups, clients and providers of a realm.
pub struct Site {
    /// The clients of OpenID Connect.
    pub clients: Vec<Client>,
    /// The providers that can be used.
    pub providers: Vec<Provider>,
    /// A sentence for each thing that is left out, or needs a further step.
    pub notes: Vec<String>,
    pub(super) verifies_mail: bool,
    groups: Groups,
}

/// The login names that clients and providers have got.
pub(super) struct Names<'a> {
    is_person: &'a dyn Fn(&str) -> bool,
    given: BTreeSet<String>,
}

impl Names<'_> {
    /// Makes a login name from an id. It gets the suffix if somebody else in the realm has that name.
    pub(super) fn give(&mut self, id: &str, suffix: &str) -> String {
        let id = id
            .rsplit_once("://")
            .map_or(id, |(_, rest)| rest)
            .to_ascii_lowercase();
        let plain = id.replace(
            |it: char| !it.is_ascii_alphanumeric() && !"._-".contains(it),
            "-",
        );
        let base: String = plain.trim_matches(['-', '.']).chars().take(48).collect();
        let numbered = (2..).map(|number| format!("{suffix}-{number}"));
        let mut names = [base.clone(), format!("{base}-{suffix}")]
            .into_iter()
            .chain(numbered);
        let is_free = |name: &String| {
            LoginName::parse(name).is_ok()
                && !(self.is_person)(name)
                && self.given.insert(name.clone())
        };
        names.find(is_free).expect("the numbers do not end")
    }
}

impl Site {
    /// Translates a realm. `is_person` says whether one of its users has a login name.
    pub fn new(realm: &Realm, is_person: &dyn Fn(&str) -> bool) -> Self {
        let (mut notes, mut names) = (
            Vec::new(),
            Names {
                is_person,
                given: BTreeSet::new(),
            },
        );
        let providers = providers::translate(realm, &mut names, &mut notes);
        let clients = clients::translate(realm, &mut names, &mut notes);
        let groups = Groups::new(realm, &clients, &mut notes);
        note_rest(realm, &mut notes);
        Self {
            clients,
            providers,
            notes,
            groups,
            verifies_mail: realm.rest.get("verifyEmail") == Some(&true.into()),
        }
    }

    /// The groups, and one for each role.
    pub fn groups(&self) -> &[Group] {
        &self.groups.all
    }

    /// The indexes of a user's groups, and remarks on roles that are left out. Fails if the realm lacks one of the groups.
    pub(super) fn memberships(
        &self,
        user: &User,
        remarks: &mut Vec<String>,
    ) -> Result<Vec<usize>, String> {
        self.groups.of(user, remarks)
    }
}

fn note_rest(realm: &Realm, notes: &mut Vec<String>) {
    let is_set = |value: &Value| match value {
        Value::Null => false,
        Value::Bool(flag) => *flag,
        Value::Number(_) => true,
        Value::String(text) => !text.is_empty(),
        Value::Array(all) => !all.is_empty(),
        Value::Object(all) => !all.is_empty(),
    };
    let set = LEFT_OUT
        .iter()
        .filter(|(key, _)| realm.rest.get(*key).is_some_and(is_set));
    notes.extend(set.map(|(key, advice)| format!("the realm's `{key}` is left out: {advice}")));
    let mut list = |what: &str, names: Vec<&Value>, advice: &str| {
        let names = Vec::from_iter(names.into_iter().filter_map(Value::as_str));
        notes.extend(
            (!names.is_empty())
                .then(|| format!("the {what} `{}` are left out: {advice}", names.join("`, `"))),
        );
    };
    let flows = realm
        .list("authenticationFlows")
        .filter(|it| it["builtIn"] == false && it["topLevel"] == true);
    list(
        "flows",
        flows.map(|it| &it["alias"]).collect(),
        "groups open apps, and require second factors",
    );
    let scopes = realm.list("clientScopes").map(|it| &it["name"]);
    list(
        "client scopes",
        scopes
            .filter(|name| !USUAL_SCOPES.split(' ').any(|it| *name == it))
            .collect(),
        "APIs have scopes, and apps have claims",
    );
    let inner = |key: &str, member: &str| {
        realm
            .rest
            .get(key)
            .and_then(|it| it[member].as_array())
            .into_iter()
            .flatten()
            .map(|it| &it["name"])
            .collect()
    };
    list(
        "user federations",
        inner("components", "org.keycloak.storage.UserStorageProvider"),
        "`quorid migrate ldap` copies an LDAP server",
    );
    list(
        "client policies",
        inner("clientPolicies", "policies"),
        "there is nothing like them",
    );
    if realm.rest.get("enabled") == Some(&false.into()) {
        notes.push(
            "the realm is disabled in Keycloak, but its people and clients can log in here"
                .to_owned(),
        );
    }
    if realm.federated_users > 0 {
        notes.push(format!(
            "{} users of a user federation are left out, with their second factors",
            realm.federated_users
        ));
    }
    let mut steps = realm.list("authenticationFlows").filter(|it| {
        ["forms", text(&realm.rest, "browserFlow")]
            .iter()
            .any(|alias| it["alias"] == *alias)
    });
    let requires_code = |step: &Value| {
        step["requirement"] == "REQUIRED"
            && (step["authenticator"] == "auth-otp-form"
                || step["flowAlias"]
                    .as_str()
                    .is_some_and(|it| it.contains("Conditional")))
    };
    if steps.any(|flow| {
        flow["authenticationExecutions"]
            .as_array()
            .is_some_and(|all| all.iter().any(requires_code))
    }) {
        notes.push("Keycloak asked everybody for a second factor; `quorid factor require --everybody` does that".to_owned());
    }
}
