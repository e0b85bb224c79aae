//! Random steps. They depend only on the seed and the model, never on the server.

use std::collections::BTreeSet;

use rand::{RngExt as _, SeedableRng as _, rngs::StdRng};

use super::model::{APIS, APPS, GROUPS, Key, Login, Model, SCOPES, USERS, name_attribute};

const STEPS: usize = 140;
/// Number of plans that are drawn at most. About every second one has all rare cases.
const DRAWS_MAX: usize = 40;
/// Number of random steps among which a missing case is sought at once.
const CANDIDATES: usize = 30;
/// Number of differences from the baseline at which every step is a repair. Without repairs, soon
/// nobody gets in.
const DIFFERENCES_MAX: usize = 24;
/// The same while a case is missing. Most cases need a login that they can end.
const DIFFERENCES_MAX_IN_SEARCH: usize = 8;

const ACCOUNTS: [Key; 9] = [
    "ana", "ben", "gitea", "portal", "agent", "crm", "orders", "billing", "reports",
];
const MEMBERS: [Key; 4] = ["ana", "ben", "agent", "reports"];
const CLIENTS: [Key; 6] = ["gitea", "portal", "agent", "crm", "orders", "reports"];
const CALLS: [(Key, Key); 4] = [
    ("portal", "orders"),
    ("reports", "orders"),
    ("agent", "billing"),
    ("orders", "billing"),
];
const FLOWS: [&str; 4] = [
    "authorization_code",
    "client_credentials",
    "refresh_token",
    "token_exchange",
];
const RENAMES: [(Key, &str); 6] = [
    ("ana", "lima"),
    ("ben", "benno"),
    ("portal", "intranet"),
    ("crm", "leads"),
    ("billing", "invoices"),
    ("staff", "office"),
];
const GRANTS: [&str; 12] = [
    "billing:auditor",
    "billing:read",
    "billing:write",
    "crm:sales",
    "gitea:admin",
    "gitea:user",
    "intranet:owner",
    "invoices:write",
    "orders:clerk",
    "orders:read",
    "orders:write",
    "portal:editor",
];

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Step {
    /// Replaces the values of an attribute. They are in order.
    Set(Key, &'static str, Vec<&'static str>),
    Expire(Key, Option<u64>),
    Join {
        group: Key,
        member: Key,
        end_s: Option<u64>,
    },
    Leave {
        group: Key,
        member: Key,
    },
    Delete(Key),
    Restore(Key),
    /// Ben logs in, with or without the claim that `guests` follows.
    ProviderAdmits {
        has_claim: bool,
    },
    /// Ben tries to log in, and is outside of the provider's restriction.
    ProviderRefuses,
    /// Seconds pass.
    Pass(u64),
    /// Reverts the last change, which must have the effect of this step.
    Undo(Box<Step>),
}

/// Steps to a directory in which everybody gets in.
pub(super) fn baseline() -> Vec<Step> {
    let mut steps = vec![
        Step::Set("ana", "mail", vec!["ana@example.org"]),
        Step::Set("ben", "mail", vec!["ben@example.org"]),
        Step::Set("gitea", "subject", vec!["login_name"]),
        Step::Set("portal", "subject", vec!["mail"]),
        Step::Set("team", "opens_app", vec!["crm"]),
        Step::Set("staff", "opens_app", vec!["gitea", "orders"]),
        Step::Set("admins", "opens_app", vec!["portal"]),
        Step::Set("guests", "opens_app", vec![]),
        Step::Set("guests", "grants", vec![]),
        Step::Set(
            "team",
            "grants",
            vec!["billing:write", "crm:sales", "gitea:user"],
        ),
        Step::Set(
            "staff",
            "grants",
            vec!["billing:read", "orders:clerk", "orders:read"],
        ),
        Step::Set(
            "admins",
            "grants",
            vec!["gitea:admin", "orders:write", "portal:editor"],
        ),
        Step::Set("reports", "needs_dpop", vec![]),
        Step::ProviderAdmits { has_claim: true },
    ];
    let memberships = [
        ("guests", "ben"),
        ("team", "guests"),
        ("team", "ana"),
        ("staff", "team"),
        ("staff", "agent"),
        ("staff", "reports"),
        ("admins", "ana"),
    ];
    for group in GROUPS {
        for member in MEMBERS.into_iter().chain(GROUPS) {
            steps.push(if memberships.contains(&(group, member)) {
                Step::Join {
                    group,
                    member,
                    end_s: None,
                }
            } else {
                Step::Leave { group, member }
            });
        }
    }
    steps.extend(
        ["gitea", "crm", "orders"].map(|service| Step::Set(service, "open_to", vec!["groups"])),
    );
    steps.extend(CALLS.map(|(client, api)| Step::Set(client, "calls_api", vec![api])));
    steps.extend(
        ["portal", "agent", "billing"]
            .map(|service| Step::Set(service, "open_to", vec!["everybody"])),
    );
    steps.extend(RENAMES.map(|(key, _)| Step::Set(key, name_attribute(key), vec![key])));
    steps.extend(CLIENTS.map(|client| Step::Set(client, "client_flow", vec![])));
    steps.extend(ACCOUNTS.map(|account| Step::Set(account, "disabled", vec![])));
    steps.extend(ACCOUNTS.map(|account| Step::Expire(account, None)));
    steps.extend(ACCOUNTS.into_iter().chain(GROUPS).map(Step::Restore));
    steps
}

/// Returns random steps in which each [rare case](rare_cases) occurs.
pub(super) fn plan(seed: u64, start: &Model) -> Vec<Step> {
    let rng = &mut StdRng::seed_from_u64(seed);
    let mut missed = Vec::new();
    for _ in 0..DRAWS_MAX {
        match draw(rng, start) {
            Ok(steps) => return steps,
            Err(cases) => missed.push(cases),
        }
    }
    panic!("each plan lacks rare cases: {missed:?}");
}

/// Draws steps, and prefers those that are a missing case. Fails with the cases that have not
/// occurred.
fn draw(rng: &mut StdRng, start: &Model) -> Result<Vec<Step>, BTreeSet<&'static str>> {
    let mut state = State::new(start.clone());
    let mut missing: BTreeSet<_> = rare_cases(&state, &Step::Pass(0), &state)
        .into_iter()
        .map(|(case, _)| case)
        .collect();
    let mut steps = Vec::new();
    let mut undo = None;
    for _ in 0..STEPS {
        let model = &state.model;
        let mut repairs = baseline();
        repairs.retain(|step| model.allows(step));
        let differences_max = if missing.is_empty() {
            DIFFERENCES_MAX
        } else {
            DIFFERENCES_MAX_IN_SEARCH
        };
        let mut step = match &undo {
            Some(undo) if rng.random_bool(0.25) => Step::clone(undo),
            _ if rng.random_range(0..differences_max) < repairs.len() => pick(rng, &repairs),
            _ => allowed_step(rng, model),
        };
        if !missing.is_empty() {
            let mut candidates = undo
                .into_iter()
                .chain((0..CANDIDATES).map(|_| allowed_step(rng, model)));
            step = candidates
                .find(|step| !state.cases(step).is_disjoint(&missing))
                .unwrap_or(step);
            missing = &missing - &state.cases(&step);
        }
        undo = model
            .opposite(&step)
            .map(|opposite| Step::Undo(Box::new(opposite)));
        state = state.after(&step);
        undo = undo.filter(|undo| state.model.allows(undo));
        steps.push(step);
    }
    if missing.is_empty() {
        Ok(steps)
    } else {
        Err(missing)
    }
}

fn allowed_step(rng: &mut StdRng, model: &Model) -> Step {
    loop {
        let step = random_step(rng, model);
        if model.allows(&step) {
            return step;
        }
    }
}

fn random_step(rng: &mut StdRng, model: &Model) -> Step {
    let account = pick(rng, &ACCOUNTS);
    let service = pick(rng, &[&APPS[..], &APIS].concat());
    let level = rng.random_range(0..GROUPS.len());
    let group = GROUPS[level];
    let member = pick(rng, &[&MEMBERS, &GROUPS[..level]].concat());
    // Round times let the clock stop exactly at an end.
    let end_s = Some(model.now_s + pick(rng, &[100, 200, 400, 900]));
    let toggle = |key, attribute, value| {
        let old: BTreeSet<_> = model.values(key, attribute).iter().copied().collect();
        Step::Set(
            key,
            attribute,
            (&old ^ &BTreeSet::from([value]))
                .into_iter()
                .collect::<Vec<_>>(),
        )
    };
    match rng.random_range(0..35) {
        0 => Step::Join {
            group,
            member,
            end_s: None,
        },
        1..=4 => Step::Join {
            group,
            member,
            end_s,
        },
        5..=7 => Step::Leave { group, member },
        8 | 9 => toggle(group, "opens_app", service),
        10 => Step::Set(group, "opens_app", vec![]),
        11 | 12 => toggle(group, "grants", pick(rng, &GRANTS)),
        13 | 14 => Step::Set(
            service,
            "open_to",
            vec![pick(rng, &["everybody", "groups"])],
        ),
        15 => Step::Set(
            service,
            "subject",
            vec![pick(rng, &["id", "mail", "login_name"])],
        ),
        16 | 17 => {
            let flows = FLOWS.into_iter().filter(|_| rng.random_bool(0.6)).collect();
            Step::Set(pick(rng, &CLIENTS), "client_flow", flows)
        }
        18 => {
            // An app without any API would ignore the address of a deleted one, and log users in
            // without it.
            let (client, _) = pick(rng, &CALLS);
            Step::Set(client, "calls_api", vec!["archive"])
        }
        19 => toggle(account, "disabled", "true"),
        20 | 21 => Step::Expire(account, end_s),
        22 => {
            let (key, name) = pick(rng, &RENAMES);
            Step::Set(key, name_attribute(key), vec![name])
        }
        23 => Step::Set(
            "ana",
            "mail",
            pick(rng, &[vec![], vec!["lima@example.org"]]),
        ),
        24 => Step::Delete(account),
        25 | 26 => Step::Delete(group),
        27 => Step::ProviderAdmits {
            has_claim: rng.random(),
        },
        28 => Step::ProviderRefuses,
        29 => Step::Set(
            pick(rng, &ACCOUNTS[2..]),
            "access_token_lifetime",
            vec![pick(rng, &["2m", "30m"])],
        ),
        30 => toggle(service, "mapped_claim", "access.roles={roles}"),
        31 => toggle("reports", "needs_dpop", "true"),
        _ => Step::Pass(pick(rng, &[100, 200, 600])),
    }
}

fn pick<T: Clone>(rng: &mut StdRng, choices: &[T]) -> T {
    choices[rng.random_range(0..choices.len())].clone()
}

/// A model, and the logins that it allows, with user and app.
struct State {
    model: Model,
    logins: Vec<(Key, Key, Login)>,
}

impl State {
    fn new(model: Model) -> Self {
        let pairs = USERS
            .into_iter()
            .flat_map(|user| APPS.map(|app| (user, app)));
        let logins = pairs
            .filter_map(|(user, app)| Some((user, app, model.login(user, app)?)))
            .collect();
        Self { model, logins }
    }

    fn after(&self, step: &Step) -> Self {
        let mut model = self.model.clone();
        model.apply(step);
        Self::new(model)
    }

    fn cases(&self, step: &Step) -> BTreeSet<&'static str> {
        let cases = rare_cases(self, step, &self.after(step));
        cases
            .into_iter()
            .filter_map(|(case, occurs)| occurs.then_some(case))
            .collect()
    }

    /// The logins with tokens that the other state lacks, or has under another subject.
    fn logins_beyond(&self, other: &Self) -> Vec<(Key, Key)> {
        let identify = |(user, app, login): &(Key, Key, Login)| (*user, *app, login.app.subject);
        let others: Vec<_> = other.logins.iter().map(identify).collect();
        let own = self
            .logins
            .iter()
            .map(identify)
            .filter(|login| !others.contains(login));
        own.filter_map(|(user, app, _)| (app != "crm").then_some((user, app)))
            .collect()
    }
}

/// The cases that every run must have, and whether a step is one.
fn rare_cases(before: &State, step: &Step, after: &State) -> Vec<(&'static str, bool)> {
    let old = &before.model;
    let new = &after.model;
    let lost = before.logins_beyond(after);
    let gained = after.logins_beyond(before);
    let ends_login = !lost.is_empty();
    let is_undo = matches!(step, Step::Undo(_));
    let is_time = matches!(step, Step::Pass(_));
    let sets = |wanted| matches!(*step, Step::Set(_, attribute, _) if attribute == wanted);
    let has_expired = |account| new.expiry(account) <= new.now_s;
    let takes_last_group = |app| {
        !old.opening_groups(app).is_empty()
            && new.opening_groups(app).is_empty()
            && !new.is_open_to_everybody(app)
    };
    let token_ends_with = |account| {
        let mut tokens = after
            .logins
            .iter()
            .filter_map(|(_, _, login)| login.api.as_ref());
        tokens.any(|access| {
            access.until_s == new.expiry(account) && access.until_s <= new.now_s + 600
        })
    };
    let agent_has_scopes = new.call("agent", "agent", "billing", &SCOPES).is_some();
    let orders_has_token = old
        .client_credentials("reports", "orders", &["read"])
        .is_some();
    let exchanges = |model: &Model| {
        model.has_flow("orders", "token_exchange")
            && model
                .call("reports", "orders", "billing", &["read"])
                .is_some()
    };
    // Ben gets into the portal only because it is open to everybody.
    let has_idle_group = |model: &Model| {
        model.opening_groups("portal") == ["admins"]
            && !model.groups("ben").contains_key("admins")
            && model.login("ben", "portal").is_some()
    };
    vec![
        (
            "an app loses its last group",
            lost.iter().any(|&(_, app)| takes_last_group(app)),
        ),
        (
            "an app's first group is undone",
            is_undo && APPS.into_iter().any(takes_last_group),
        ),
        ("the only group is not deleted", old.refuses(step)),
        (
            "a nested group leaves",
            ends_login && matches!(step, Step::Leave { member, .. } if GROUPS.contains(member)),
        ),
        (
            "a membership runs out",
            is_time
                && lost
                    .iter()
                    .any(|(user, _)| new.groups(user).len() < old.groups(user).len()),
        ),
        (
            "a person expires",
            is_time && lost.iter().any(|&(user, _)| has_expired(user)),
        ),
        (
            "a token ends with its person",
            USERS.into_iter().any(token_ends_with),
        ),
        (
            "a token ends with its API",
            APIS.into_iter().any(token_ends_with),
        ),
        ("a rename ends a login", ends_login && sets("login_name")),
        ("disabling ends a login", ends_login && sets("disabled")),
        ("a login loses its flow", ends_login && sets("client_flow")),
        (
            "the provider refuses",
            ends_login && *step == Step::ProviderRefuses,
        ),
        (
            "a claim is gone",
            ends_login && matches!(step, Step::ProviderAdmits { .. }),
        ),
        (
            "a subject returns",
            is_undo && gained.iter().any(|login| lost.contains(login)),
        ),
        (
            "an API returns",
            is_undo
                && !ends_login
                && gained.iter().any(|(user, app)| {
                    old.has_flow(app, "authorization_code") && old.access(user, app, None).is_some()
                }),
        ),
        (
            "an app is deleted",
            lost.iter().any(|(_, app)| !new.exists(app)),
        ),
        (
            "an app is restored",
            gained.iter().any(|(_, app)| !old.exists(app)),
        ),
        (
            "a group is deleted",
            ends_login && matches!(step, Step::Delete(key) if GROUPS.contains(key)),
        ),
        (
            "a group is restored",
            !gained.is_empty()
                && GROUPS
                    .iter()
                    .any(|group| new.exists(group) && !old.exists(group)),
        ),
        (
            "a group of an open app is deleted",
            *step == Step::Delete("admins")
                && has_idle_group(old)
                && new.login("ben", "portal").is_some(),
        ),
        (
            "a group of an open app is restored",
            !old.exists("admins") && has_idle_group(new),
        ),
        (
            "an agent has no list of flows",
            agent_has_scopes && new.values("agent", "client_flow").is_empty(),
        ),
        (
            "an agent may act alone",
            agent_has_scopes && new.has_flow("agent", "client_credentials"),
        ),
        (
            "an exchange is lost",
            orders_has_token && exchanges(old) && !exchanges(new),
        ),
    ]
}
