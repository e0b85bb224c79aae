//! Simulates the browser flow of a client, to find out what it requires for a login.
//!
//! A Keycloak flow is a tree of *steps*: authenticators, conditions and subflows. The simulation
//! walks it with only a session, only a password, or a password and a TOTP code, and sees which of
//! them pass. A *level* is Keycloak's level of authentication, a number that clients request by an
//! ACR value.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use super::{
    Realm,
    realm::{self, list, or_fallback, text},
    record::digest,
};

/// Steps that a password passes.
const PASSWORD_STEPS: [&str; 4] = [
    "auth-username-password-form",
    "auth-username-form",
    "auth-password-form",
    "allow-access-authenticator",
];
const CODE_STEP: &str = "auth-otp-form";
/// Steps that offer another sign-in method or another kind of factor, and impose no other
/// restriction.
const OTHER_STEPS: [&str; 7] = [
    "auth-cookie",
    "auth-spnego",
    "identity-provider-redirector",
    "organization",
    "webauthn-authenticator",
    "webauthn-authenticator-passwordless",
    "auth-recovery-authn-code-form",
];
/// Runs a subflow only for users who have set up one of its authenticators.
const USER_CONFIGURED_CONDITION: &str = "conditional-user-configured";
/// Runs a subflow only if its level is needed.
const LEVEL_CONDITION: &str = "conditional-level-of-authentication";
/// Skips the second factor after a passkey.
const NO_PASSKEY_CONDITION: &str = "conditional-credential";
/// Maximum number of steps in a flow, including its subflows. Only a damaged file has more.
const STEPS_MAX: usize = 256;

/// The weakest login that a client accepts.
#[derive(Debug, Default)]
pub(super) struct Requirements {
    /// Whether a password is not enough, even if all required unknown steps let the user pass.
    pub(super) needs_factor: bool,
    /// Whether a session is not enough.
    pub(super) needs_fresh_login: bool,
    /// The levels that the client can request, as values of `acr_level`.
    pub(super) levels: Vec<String>,
    /// A requirement that Quorid cannot enforce or does not recognize, as a reason for the admin.
    pub(super) restriction: Option<String>,
    /// A digest of all steps, with their settings.
    pub(super) digest: String,
}

/// Finds out what the client's browser flow requires. That is the flow that the client names, or
/// else the realm's.
pub(super) fn requirements(realm: &Realm, client: &realm::Client) -> Requirements {
    let overrides = client.rest.get("authenticationFlowBindingOverrides");
    let override_id = overrides
        .and_then(|flows| flows["browser"].as_str())
        .filter(|id| !id.is_empty());
    let realm_alias = or_fallback(text(&realm.rest, "browserFlow"), "browser");
    let flow = match override_id {
        Some(id) => realm
            .list("authenticationFlows")
            .find(|flow| flow["id"] == id),
        None => find(realm, realm_alias),
    };
    let client_level = requested_level(realm, client);
    // The export may not have the flow. If it is Keycloak's built-in one, only a requested level
    // above 1 calls for MFA. What any other flow required is unknown.
    let Some(flow) = flow else {
        let is_built_in = (override_id, realm_alias) == (None, "browser");
        return Requirements {
            needs_factor: client_level > 1,
            restriction: (!is_built_in).then(|| "its login flow is not in the export".to_owned()),
            ..Requirements::default()
        };
    };
    let alias = flow["alias"].as_str().unwrap_or_default();
    let mut all_steps = Vec::new();
    if let Err(subflow) = flatten(realm, flow, &mut all_steps) {
        return Requirements {
            restriction: Some(format!(
                "the flow `{subflow}` within `{alias}` is missing or repeated"
            )),
            ..Requirements::default()
        };
    }
    let passes_with = |level, proof| {
        Login {
            realm,
            level,
            proof,
            has_run_level: false,
        }
        .passes(flow)
    };
    let passes = |proof| passes_with(client_level, proof);
    let max_ages = max_ages(realm, &all_steps);
    let levels = acr_levels(realm, client, &max_ages, passes_with);
    // The highest level of the flow that does not exceed the client's applies, or else the flow's
    // lowest. If its maximum age is 0, a session never satisfies it.
    let effective_level = max_ages
        .range(..=client_level)
        .next_back()
        .or(max_ages.first_key_value());
    let expires_at_once = effective_level.is_some_and(|(_, seconds)| *seconds == Some(0));
    // Quorid cannot enforce a flow that has an unknown step, or that even a password and a code do
    // not pass.
    let unknown_steps = unknown_authenticators(&all_steps);
    let restriction = if !unknown_steps.is_empty() {
        let names = unknown_steps.join("`, `");
        Some(format!(
            "`{names}` in the flow `{alias}` decided who gets in"
        ))
    } else if !passes(Proof::Code) {
        Some(format!(
            "the flow `{alias}` let nobody in by a password and a code"
        ))
    } else {
        None
    };
    let descriptions = all_steps.iter().map(|step| {
        json!([
            step["authenticator"],
            step["requirement"],
            settings(realm, step)
        ])
    });
    Requirements {
        needs_factor: !passes(Proof::Password),
        needs_fresh_login: restriction.is_none() && (expires_at_once || !passes(Proof::Session)),
        levels,
        restriction,
        digest: digest(&[&descriptions.collect::<Value>().to_string()], 8),
    }
}

/// The authenticators and conditions among these steps that the simulation does not know.
fn unknown_authenticators<'a>(all_steps: &[&'a Value]) -> Vec<&'a str> {
    let leaves = all_steps
        .iter()
        .copied()
        .filter(|step| !step["flowAlias"].is_string());
    leaves
        .map(authenticator)
        .filter(|name| !is_known(name))
        .collect()
}

/// Each level of a flow, with the seconds for which a session keeps it, if the flow sets them.
fn max_ages(realm: &Realm, all_steps: &[&Value]) -> BTreeMap<u64, Option<u64>> {
    let conditions = all_steps
        .iter()
        .filter(|step| authenticator(step) == LEVEL_CONDITION);
    conditions
        .filter_map(|step| {
            let settings = settings(realm, step)?;
            Some((
                number(&settings["loa-condition-level"])?,
                number(&settings["loa-max-age"]),
            ))
        })
        .collect()
}

/// The levels that a client can request, as values of `acr_level`: `NAME=STRENGTH[:MAX_AGE]`.
/// `passes_with` says whether a proof passes the flow when a level is requested.
fn acr_levels(
    realm: &Realm,
    client: &realm::Client,
    max_ages: &BTreeMap<u64, Option<u64>>,
    passes_with: impl Fn(u64, Proof) -> bool,
) -> Vec<String> {
    // A client can request a level by its number or by a name. The client's names are added last,
    // so they override the realm's.
    let numbers = max_ages.keys().map(|level| (level.to_string(), *level));
    let mut levels: BTreeMap<_, _> = numbers.collect();
    for map in level_maps(realm, client).iter().rev() {
        let named = map.as_object().into_iter().flatten();
        levels.extend(named.filter_map(|(name, level)| Some((name.clone(), number(level)?))));
    }
    // Give each level the weakest login that passes it: a password (`pwd`), MFA (`mfa`), or else a
    // phishing-resistant one (`phr`).
    let values = levels.into_iter().map(|(name, level)| {
        // Keycloak refuses a level above those of the flow.
        let is_reachable = level <= max_ages.keys().copied().max().unwrap_or(1);
        let strength = if is_reachable && passes_with(level, Proof::Password) {
            "pwd"
        } else if is_reachable && passes_with(level, Proof::Code) {
            "mfa"
        } else {
            "phr"
        };
        match max_ages.get(&level).copied().flatten() {
            Some(seconds) => format!("{name}={strength}:{seconds}"),
            None => format!("{name}={strength}"),
        }
    });
    values.collect()
}

/// The highest level that a client's settings request, or 0 if they request none. An unknown name
/// counts as the highest possible level.
fn requested_level(realm: &Realm, client: &realm::Client) -> u64 {
    let maps = level_maps(realm, client);
    let names = ["minimum.acr.value", "default.acr.values"].map(|key| client.attribute(key));
    let names = names
        .iter()
        .flat_map(|names| names.split("##"))
        .filter(|name| !name.is_empty());
    let levels = names.map(|name| {
        maps.iter()
            .find_map(|map| number(&map[name]))
            .or(name.parse().ok())
    });
    levels
        .map(|level| level.unwrap_or(u64::MAX))
        .max()
        .unwrap_or_default()
}

/// The client's and the realm's numbers for the names of levels.
fn level_maps(realm: &Realm, client: &realm::Client) -> [Value; 2] {
    let of_realm = realm
        .nested("attributes", "acr.loa.map")
        .and_then(Value::as_str);
    let maps = [
        &client.attribute("acr.loa.map"),
        of_realm.unwrap_or_default(),
    ];
    maps.map(|map| serde_json::from_str(map).unwrap_or_default())
}

/// Collects the steps of a flow and of its subflows. The error is the alias of a subflow that is
/// missing, occurs twice or exceeds `STEPS_MAX`. After a success, the simulation meets no cycle.
fn flatten<'a>(realm: &'a Realm, flow: &'a Value, all: &mut Vec<&'a Value>) -> Result<(), &'a str> {
    for step in steps(flow) {
        let alias = step["flowAlias"].as_str();
        let is_repeated = all
            .iter()
            .any(|earlier| earlier["flowAlias"].as_str() == alias);
        all.push(step);
        if let Some(alias) = alias {
            if is_repeated || all.len() >= STEPS_MAX {
                return Err(alias);
            }
            flatten(realm, find(realm, alias).ok_or(alias)?, all)?;
        }
    }
    Ok(())
}

fn is_known(name: &str) -> bool {
    PASSWORD_STEPS.contains(&name)
        || OTHER_STEPS.contains(&name)
        || [
            CODE_STEP,
            USER_CONFIGURED_CONDITION,
            LEVEL_CONDITION,
            NO_PASSKEY_CONDITION,
        ]
        .contains(&name)
}

fn settings<'a>(realm: &'a Realm, step: &Value) -> Option<&'a Value> {
    let mut all = realm.list("authenticatorConfig");
    all.find(|known| known["alias"] == step["authenticatorConfig"])?
        .get("config")
}

/// The credentials that a simulated user presents.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Proof {
    /// Only the cookie of a session.
    Session,
    /// Only a password.
    Password,
    /// A password and the code of an authenticator app.
    Code,
}

impl Proof {
    fn passes(self, authenticator: &str) -> bool {
        match self {
            Self::Session => ["auth-cookie", "allow-access-authenticator"].contains(&authenticator),
            Self::Password => PASSWORD_STEPS.contains(&authenticator),
            Self::Code => PASSWORD_STEPS.contains(&authenticator) || authenticator == CODE_STEP,
        }
    }
}

/// An attempt to pass a flow.
struct Login<'a> {
    realm: &'a Realm,
    /// The level that the client asks for.
    level: u64,
    proof: Proof,
    /// Whether the subflow of any level has run. The first one runs whatever level is requested.
    has_run_level: bool,
}

impl Login<'_> {
    /// Whether the login passes `flow`. If a flow has required steps, its alternative steps are
    /// ignored. A flow in which no step runs fails.
    fn passes(&mut self, flow: &Value) -> bool {
        let is_required = |step: &&Value| {
            step["requirement"] == "REQUIRED" || step["requirement"] == "CONDITIONAL"
        };
        let (required, others): (Vec<_>, Vec<_>) = steps(flow)
            .filter(|step| !is_condition(step))
            .partition(is_required);
        if required.is_empty() {
            let mut alternatives = others
                .into_iter()
                .filter(|step| step["requirement"] == "ALTERNATIVE");
            return alternatives.any(|step| self.passes_step(step));
        }
        let mut has_run = false;
        for step in required {
            if step["requirement"] == "REQUIRED" || self.enters_conditional(step) {
                if !self.passes_step(step) {
                    return false;
                }
                has_run = true;
            }
        }
        has_run
    }

    fn passes_step(&mut self, step: &Value) -> bool {
        match subflow(self.realm, step) {
            Some(flow) => self.passes(flow),
            None => {
                let name = authenticator(step);
                // An unknown step disables the app anyway. Let it pass here, so that it does not
                // hide what the other steps require.
                self.proof.passes(name) || (!is_known(name) && step["requirement"] == "REQUIRED")
            }
        }
    }

    /// Whether the login enters a conditional subflow: it has conditions, and all of them hold.
    /// Entering the subflow of a level sets `has_run_level`.
    fn enters_conditional(&mut self, step: &Value) -> bool {
        let Some(flow) = subflow(self.realm, step) else {
            return false;
        };
        let conditions: Vec<_> = steps(flow).filter(|step| is_condition(step)).collect();
        if conditions.is_empty() || !conditions.iter().all(|step| self.meets(step, flow)) {
            return false;
        }
        self.has_run_level |= conditions
            .iter()
            .any(|condition| authenticator(condition) == LEVEL_CONDITION);
        true
    }

    /// Whether the login meets a condition of the subflow `flow`.
    fn meets(&self, condition: &Value, flow: &Value) -> bool {
        match authenticator(condition) {
            // The simulated user has set up only what `proof` passes.
            USER_CONFIGURED_CONDITION => {
                steps(flow).any(|step| self.proof.passes(authenticator(step)))
            }
            LEVEL_CONDITION => {
                let level = settings(self.realm, condition)
                    .and_then(|config| number(&config["loa-condition-level"]));
                // A condition without a readable level counts as level 2.
                !self.has_run_level || level.unwrap_or(2) <= self.level
            }
            // `NO_PASSKEY_CONDITION` holds, because no `Proof` is a passkey. An unknown condition
            // is assumed to hold.
            _ => true,
        }
    }
}

/// Whether the realm's flow for clients accepts a secret, and has only Keycloak's own steps, each
/// as an alternative. A flow that is not in the export is assumed to do so.
pub(super) fn accepts_secrets(realm: &Realm) -> bool {
    let Some(flow) = find(realm, text(&realm.rest, "clientAuthenticationFlow")) else {
        return true;
    };
    let is_built_in_alternative = |step: &Value| {
        step["requirement"] == "ALTERNATIVE"
            && [
                "client-secret",
                "client-jwt",
                "client-secret-jwt",
                "client-x509",
                "federated-jwt",
            ]
            .contains(&authenticator(step))
    };
    steps(flow).all(is_built_in_alternative)
        && steps(flow).any(|step| authenticator(step) == "client-secret")
}

fn find<'a>(realm: &'a Realm, alias: &str) -> Option<&'a Value> {
    realm
        .list("authenticationFlows")
        .find(|flow| flow["alias"] == alias)
}

fn subflow<'a>(realm: &'a Realm, step: &Value) -> Option<&'a Value> {
    find(realm, step["flowAlias"].as_str()?)
}

/// The steps of a flow that are not disabled.
fn steps(flow: &Value) -> impl Iterator<Item = &Value> {
    list(flow.get("authenticationExecutions")).filter(|step| step["requirement"] != "DISABLED")
}

fn authenticator(step: &Value) -> &str {
    step["authenticator"].as_str().unwrap_or_default()
}

fn is_condition(step: &Value) -> bool {
    authenticator(step).starts_with("conditional-")
}

fn number(value: &Value) -> Option<u64> {
    value.as_u64().or_else(|| value.as_str()?.parse().ok())
}
