//! The translation of a realm except its users, with notes on what is left out.
//!
//! The `Survey` summarizes all users of the export: their names, attributes and roles. A
//! *restriction* is a Keycloak rule about access that Quorid cannot enforce; the migration disables
//! the clients that it applies to.

use std::collections::{BTreeMap, BTreeSet};

use quorid_directory::Username;
use serde_json::{Value, json};

use super::{
    Client, Group, Provider, Realm, Survey, clients, flows,
    groups::Groups,
    keys, providers,
    realm::{User, list},
    record::digest,
    roles::Roles,
    user::ADDED_PREFIX,
};
use crate::columns::{AccountField, ImportColumnRules};

/// The newest version of Keycloak whose behaviour the translation follows.
const NEWEST_KNOWN: [u32; 2] = [26, 7];

/// The groups, clients and providers of a realm.
pub struct Site {
    /// The clients of OpenID Connect and SAML.
    pub clients: Vec<Client>,
    /// The providers that can be used.
    pub providers: Vec<Provider>,
    /// A sentence for each part of the realm itself that is left out.
    pub notes: Vec<String>,
    /// The Keycloak user attributes that mappers put into claims, each with the name of the custom
    /// attribute that is added to Quorid's schema for it.
    pub claimed_attributes: BTreeMap<String, String>,
    /// Idle timeout and maximum lifetime of a session, in seconds.
    pub session_limits_s: [Option<u64>; 2],
    pub(super) verifies_email: bool,
    groups: Groups,
}

/// The inputs for translating a client.
pub(super) struct Context<'a> {
    pub(super) realm: &'a Realm,
    pub(super) survey: &'a Survey,
    pub(super) roles: &'a Roles<'a>,
    /// The realm's restrictions that Quorid cannot enforce. They apply to every client.
    pub(super) restrictions: Vec<String>,
    /// A digest of the realm's client policies and profiles, by which a later run notices changes.
    pub(super) rules: String,
    columns: &'a ImportColumnRules<'a>,
    claimed_attributes: BTreeMap<String, String>,
}

impl Context<'_> {
    /// The Quorid attribute that holds a Keycloak user attribute for use in claims; `None` if no
    /// user has it. Unless `--map` names one, a new custom attribute is recorded in
    /// `claimed_attributes`.
    pub(super) fn claim_attribute(&mut self, name: &str) -> Result<Option<String>, String> {
        if !self.survey.attributes.contains(name) {
            return Ok(None);
        }
        if self.columns.ignores(name) {
            return Err(format!("the attribute `{name}` is ignored"));
        }
        if let [AccountField::Attribute(row), ..] = self.columns.mapped(name)[..] {
            return Ok(Some(row.name.to_string()));
        }
        let added = custom_attribute_name(name);
        self.claimed_attributes
            .insert(name.to_owned(), added.clone());
        Ok(Some(added))
    }
}

/// The name of the custom attribute that is added to Quorid's schema for a Keycloak user attribute.
fn custom_attribute_name(name: &str) -> String {
    let is_plain = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '_';
    let mut plain: String = name
        .to_ascii_lowercase()
        .chars()
        .filter(|c| is_plain(*c))
        .take(40)
        .collect();
    // The digest keeps names apart that are simplified to the same text.
    if plain != name {
        plain = format!("{plain}_{}", digest(&[name], 3));
    }
    format!("{ADDED_PREFIX}{plain}")
}

/// Allocates usernames for clients and providers.
pub(super) struct Names<'a> {
    survey: &'a Survey,
    allocated: BTreeSet<String>,
}

impl Names<'_> {
    /// Derives a free username from a client ID or a provider alias, and reserves it. Tries `ID`,
    /// then `ID-SUFFIX`, then `SUFFIX-2`, `SUFFIX-3` and so on.
    pub(super) fn allocate(&mut self, id: &str, suffix: &str) -> String {
        // An ID may be a URL, such as a SAML entity ID. Its scheme is dropped.
        let id = id
            .rsplit_once("://")
            .map_or(id, |(_, rest)| rest)
            .to_ascii_lowercase();
        let plain = id.replace(
            |c: char| !c.is_ascii_alphanumeric() && !"._-".contains(c),
            "-",
        );
        let base: String = plain.trim_matches(['-', '.']).chars().take(48).collect();
        let numbered = (2..).map(|number| format!("{suffix}-{number}"));
        let mut names = [base.clone(), format!("{base}-{suffix}")]
            .into_iter()
            .chain(numbered);
        let try_reserve = |name: &String| {
            Username::parse(name).is_ok()
                && !self.survey.has_user(name)
                && self.allocated.insert(name.clone())
        };
        names.find(try_reserve).expect("the numbers do not end")
    }
}

impl Site {
    /// Translates a realm. `columns` has the options `--map` and `--ignore`.
    #[must_use]
    pub fn new(realm: &Realm, survey: &Survey, columns: &ImportColumnRules<'_>) -> Self {
        let mut notes = Vec::new();
        let mut names = Names {
            survey,
            allocated: BTreeSet::new(),
        };
        let roles = Roles::new(realm, survey);
        let policies = json!(["clientPolicies", "clientProfiles"].map(|key| realm.rest.get(key)));
        let mut context = Context {
            realm,
            survey,
            roles: &roles,
            restrictions: restrictions(realm),
            rules: digest(&[&policies.to_string()], 8),
            columns,
            claimed_attributes: BTreeMap::new(),
        };
        let providers = providers::translate(realm, &mut names, &mut notes);
        let clients = clients::translate(&mut context, &mut names, &mut notes);
        note_untranslated(realm, &mut notes);
        Self {
            groups: Groups::new(realm, &roles, &clients, survey),
            clients,
            providers,
            notes,
            claimed_attributes: context.claimed_attributes,
            session_limits_s: ["ssoSessionIdleTimeout", "ssoSessionMaxLifespan"]
                .map(|key| realm.seconds(key)),
            verifies_email: realm.flag("verifyEmail") == Some(true),
        }
    }

    /// The realm's groups, the groups that stand for its roles, and the
    /// [`factor_group`](Self::factor_group).
    #[must_use]
    pub fn groups(&self) -> &[Group] {
        &self.groups.all
    }

    /// Index of the group of users whose MFA methods could not be imported. They must enroll at
    /// their next login.
    #[must_use]
    pub fn factor_group(&self) -> usize {
        self.groups.all.len() - 1
    }

    /// Whether this is the source ID of a built-in role that needs no group, because all users or
    /// none have it.
    #[must_use]
    pub fn has_spare_role(&self, source_id: &str) -> bool {
        self.groups.spare_roles.contains(source_id)
    }

    /// The indexes of a user's groups, and remarks on those that are left out.
    pub(super) fn memberships(&self, user: &User, remarks: &mut Vec<String>) -> Vec<usize> {
        self.groups.indexes_for(user, remarks)
    }
}

/// The restrictions of a realm that hold for all its clients, and are not translated.
fn restrictions(realm: &Realm) -> Vec<String> {
    let mut restrictions = Vec::new();
    if realm.flag("enabled") == Some(false) {
        restrictions.push("the realm is disabled".to_owned());
    }
    if !flows::accepts_secrets(realm) {
        restrictions
            .push("the realm had its own flow for the authentication of clients".to_owned());
    }
    let policies = list(realm.nested("clientPolicies", "policies"));
    let enabled = policies.filter(|policy| policy["enabled"] != false);
    restrictions.extend(enabled.map(|policy| {
        let name = policy["name"].as_str().unwrap_or_default();
        format!("the client policy `{name}` may have restricted it")
    }));
    restrictions
}

/// Adds a note for each setting of the realm itself that is left out or works differently here.
fn note_untranslated(realm: &Realm, notes: &mut Vec<String>) {
    // `keys::others` yields the keys that are set but not in the given list of known ones, and
    // `keys::loss` finds the advice for a feature that Quorid is known not to have.
    let mut unknown = Vec::new();
    for key in keys::others(&realm.rest, keys::REALM) {
        match keys::loss(&keys::REALM_LOSSES, key) {
            Some(advice) => notes.push(format!("the realm's `{key}` is left out: {advice}")),
            None => unknown.push(key),
        }
    }
    if let Some(Value::Object(attributes)) = realm.rest.get("attributes") {
        let others = keys::others(attributes, keys::REALM_ATTRIBUTES);
        unknown.extend(others.filter(|key| !keys::has(keys::REALM, key)));
    }
    let mut note_left_out = |what: &str, names: Vec<&str>, advice: &str| {
        if !names.is_empty() {
            let names = names.join("`, `");
            notes.push(format!("the {what} `{names}` are left out: {advice}"));
        }
    };
    note_left_out(
        "realm's settings",
        unknown,
        "Quorid does not recognize them",
    );
    let federations = realm.nested("components", "org.keycloak.storage.UserStorageProvider");
    let names = list(federations).filter_map(|federation| federation["name"].as_str());
    note_left_out(
        "user federations",
        names.collect(),
        "after this migration, copy users from the LDAP server with `quorid migrate ldap`",
    );
    let [major, minor, _] = realm.version();
    if [major, minor] > NEWEST_KNOWN {
        notes.push(format!(
            "the export is from Keycloak {major}.{minor}, and Quorid does not know about restrictions that became \
             defaults after {}.{}; read Keycloak's upgrade notes",
            NEWEST_KNOWN[0], NEWEST_KNOWN[1]
        ));
    }
    if realm.flag("enabled") == Some(false) {
        notes.push("the realm is disabled in Keycloak, but its users can log in here".to_owned());
    }
    if realm.seconds("offlineSessionIdleTimeout").is_some() {
        notes.push("offline tokens expire in Quorid after 30 days of inactivity; a client's `offline_token_lifetime` \
            limits their total lifetime".to_owned());
    }
    if realm.federated_users > 0 {
        notes.push(format!(
            "{} federated users are left out, along with their MFA methods",
            realm.federated_users
        ));
    }
}
