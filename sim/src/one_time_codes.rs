//! Simulated users who add an authenticator app in the web console and log in with its one-time
//! codes, over HTTP.
//!
//! Each code goes to two servers at the same moment, if possible just before the leader fails, and
//! later to two servers again. It must begin one session at most.

use std::time::Duration;

use data_encoding::BASE32_NOPAD;
use futures_util::future::join;
use quorid_api::{Client, NewAccount};
use quorid_factors::TotpSeed;
use quorid_history::chance::SeededRandomGenerator;
use tokio::time::sleep;

use crate::{
    http::{self, SimHttpMessage},
    observer::SimulationRunRecorder,
    plan::ScheduledSimFault,
    seams::{elapsed_ms, true_time_ms},
    settings::SimulationSettings,
    trace::note,
};

const PASSWORD: &str = "eighth-sesame";
/// HTTP method and path of both login forms: the one for the password and the one for the code.
const LOG_IN: &str = "POST /console/login";
/// Header by which a browser states that a page of the web console sent a form.
const SAME_ORIGIN: &str = "Sec-Fetch-Site: same-origin";
/// Duration of a TOTP time step. Servers accept the codes of the previous, the current and the next
/// step.
const STEP_MS: u64 = 30_000;
/// Number of attempts for each request before a code is entered. Each attempt goes to a random
/// server.
const ATTEMPTS: usize = 4;
/// Pause before a simulated user repeats a request.
const RETRY_PAUSE: Duration = Duration::from_millis(300);
/// Longest time for which a simulated user keeps a code back until the leader fails, in ms.
const FAULT_WAIT_MAX_MS: u64 = 3000;
/// Time before the end of the faults in which no account is created or changed, in ms. A request
/// that timed out could otherwise take effect after the final list of accounts was read.
const NO_ENROLMENT_MS: u64 = 4000;

/// Names of the report's counters for one-time codes. None of them may be 0 after simulating many
/// seeds.
pub(crate) const FIGURES: [&str; 4] = [ADDED, ACCEPTED_BY_ONE, IN_FAILOVER, REFUSED_LATER];
const ADDED: &str = "one-time codes: authenticator apps added";
const ACCEPTED_BY_ONE: &str = "one-time codes: accepted by one server and refused by another";
const IN_FAILOVER: &str = "one-time codes: used, and sent again after a failover";
const REFUSED_LATER: &str = "one-time codes: refused when sent again";

/// Answer of a simulated server to a one-time code.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum SimCodeAnswer {
    SessionBegun,
    AlreadyUsed,
    /// No response in time, or another error. The code may have begun a session.
    Unknown,
}

/// Simulated users who log in with one-time codes, one user after the other.
///
/// A run is shorter than a time step, so an authenticator app has only three valid codes: one
/// confirms the app, and two are for logins. Then a new user follows.
pub(crate) struct SimAuthenticatorUsers {
    settings: SimulationSettings,
    plan: Vec<ScheduledSimFault>,
    observer: SimulationRunRecorder,
    chance: SeededRandomGenerator,
    /// Client of the simulated admin, who creates the accounts.
    admin: Client,
}

impl SimAuthenticatorUsers {
    pub(crate) fn new(
        settings: &SimulationSettings,
        plan: &[ScheduledSimFault],
        observer: &SimulationRunRecorder,
        admin: Client,
    ) -> Self {
        Self {
            settings: settings.clone(),
            plan: plan.to_vec(),
            observer: observer.clone(),
            chance: SeededRandomGenerator::new(settings.seed, "one-time codes"),
            admin,
        }
    }

    /// Lets users add an authenticator app and log in, until the faults end. Single sign-on must be
    /// set up.
    pub(crate) async fn run(mut self) {
        let mut users = 0;
        while has_time_to_enrol(&self.settings) {
            users += 1;
            let user = format!("totp{users}");
            if self.enrol_and_log_in(&user).await.is_none() {
                note!("{user} gives up before the first login with a code");
                sleep(RETRY_PAUSE).await;
            }
        }
    }

    /// Simulates one user from the creation of the account to the last code. Returns `None` if
    /// faults prevent a step.
    async fn enrol_and_log_in(&mut self, user: &str) -> Option<()> {
        let account = NewAccount {
            login_name: user.to_owned(),
            real_name: user.to_owned(),
            password: Some(PASSWORD.into()),
            ..NewAccount::default()
        };
        self.admin.create_account(account).await.ok()?;
        let password = format!("name={user}&password={PASSWORD}");
        let (seed, confirmed_ms) = self.add_authenticator_app(&password).await?;
        note!("{user} has added an authenticator app");
        self.observer.count(ADDED);
        let verified = self.request(LOG_IN, &[SAME_ORIGIN], &password, |page| {
            hidden_field(page, "verified").map(str::to_owned)
        });
        let verified = verified.await?;
        for time_ms in [confirmed_ms + STEP_MS, confirmed_ms + 2 * STEP_MS] {
            let form = format!("verified={verified}&code={}", seed.code_at(time_ms));
            self.use_code(user, time_ms / STEP_MS, &form).await;
        }
        Some(())
    }

    /// Logs in with the form `password`, and adds an authenticator app. Returns its seed, and the
    /// Unix time in ms whose code confirmed it.
    async fn add_authenticator_app(&mut self, password: &str) -> Option<(TotpSeed, u64)> {
        let cookie = self.request(LOG_IN, &[SAME_ORIGIN], password, |response| {
            let cookie = response.header("set-cookie")?.split(';').next()?;
            Some(format!("Cookie: {cookie}"))
        });
        let cookie = cookie.await?;
        let headers = [SAME_ORIGIN, &cookie];
        let enrolment = self.request("GET /console/factors/totp", &headers, "", |page| {
            let (csrf_token, sealed) = (hidden_field(page, "seal")?, hidden_field(page, "seed")?);
            Some((
                shown_seed(page)?,
                format!("seal={csrf_token}&seed={sealed}"),
            ))
        });
        let (seed, fields) = enrolment.await?;
        let confirmed_ms = true_time_ms() - STEP_MS;
        let form = format!("{fields}&code={}", seed.code_at(confirmed_ms));
        let added = self.request("POST /console/factors/totp", &headers, &form, |response| {
            // If an earlier attempt has added the app, the server redirects instead of showing
            // recovery codes.
            let was_added = response.header("location") == Some("/console/factors?done=added");
            (was_added || response.body.contains("data-copy=\"Recovery codes\"")).then_some(())
        });
        added.await?;
        Some((seed, confirmed_ms))
    }

    /// Sends a request to random servers until `parse` accepts a response. Returns `None` if it
    /// accepts none.
    async fn request<T>(
        &mut self,
        request: &str,
        headers: &[&str],
        form: &str,
        parse: impl Fn(&SimHttpMessage) -> Option<T>,
    ) -> Option<T> {
        for _ in 0..ATTEMPTS {
            if !has_time_to_enrol(&self.settings) {
                break;
            }
            let server = *self.chance.choose(self.settings.servers);
            let response = http::ask(server, request, headers, form).await;
            if let Some(parsed) = response.as_ref().and_then(&parse) {
                return Some(parsed);
            }
            let status = response.map(|response| response.status());
            note!("{request} fails at {server}, status {status:?}");
            sleep(RETRY_PAUSE).await;
        }
        None
    }

    /// Sends the form with the code of a time step to two servers, and after a pause to two servers
    /// again. Checks that at most one of the four requests begins a session.
    async fn use_code(&mut self, user: &str, step: u64, form: &str) {
        use SimCodeAnswer::{AlreadyUsed, SessionBegun};
        self.wait_for_leader_fault().await;
        let elections = self.observer.lock().leaders.len();
        let first = self.send_to_two_servers(form).await;
        // Most pauses are long enough for an election.
        sleep(Duration::from_millis(self.chance.in_range(200..=1500))).await;
        let is_after_failover = self.observer.lock().leaders.len() > elections;
        let second = self.send_to_two_servers(form).await;
        note!("{user} enters the code of time step {step}: {first:?}, then {second:?}");

        let answers = first.iter().chain(&second);
        let sessions = answers.filter(|answer| **answer == SessionBegun).count();
        if sessions > 1 {
            let why = format!("{user} got {sessions} sessions for the code of time step {step}");
            self.observer.saw_violation(why);
        }
        for pair in [first, second] {
            if pair.contains(&SessionBegun) && pair.contains(&AlreadyUsed) {
                self.observer.count(ACCEPTED_BY_ONE);
            }
        }
        if first.contains(&SessionBegun) && second.contains(&AlreadyUsed) {
            self.observer.count(REFUSED_LATER);
            if is_after_failover {
                self.observer.count(IN_FAILOVER);
            }
        }
    }

    /// Waits until just before the next planned fault of the present leader, so that the fault
    /// interrupts a login. If that fault is too far away, waits for the maximum time.
    async fn wait_for_leader_fault(&mut self) {
        let leader = self.observer.leader_and_highest_term();
        let leader = leader.and_then(|(id, _)| usize::try_from(id - 1).ok());
        let now_ms = elapsed_ms();
        let next = self.plan.iter().find(|planned| {
            planned.from_ms > now_ms && leader.is_some_and(|leader| planned.fault.disables(leader))
        });
        // A login takes about ten messages, so the fault can strike between any two of them, or
        // just after the last.
        let login_ms = 10 * self.settings.latency_max_ms + 10;
        let early_ms = self.chance.in_range(0..=login_ms);
        let wait_ms = next.map_or(u64::MAX, |next| {
            next.from_ms.saturating_sub(now_ms + early_ms)
        });
        sleep(Duration::from_millis(wait_ms.min(FAULT_WAIT_MAX_MS))).await;
    }

    async fn send_to_two_servers(&mut self, form: &str) -> [SimCodeAnswer; 2] {
        let [a, b] = self.settings.two_servers(&mut self.chance);
        join(send_code(a, form), send_code(b, form)).await.into()
    }
}

/// Whether an account may still be created or changed.
pub(crate) fn has_time_to_enrol(settings: &SimulationSettings) -> bool {
    elapsed_ms() + NO_ENROLMENT_MS < settings.faults_end_ms()
}

async fn send_code(server: &str, form: &str) -> SimCodeAnswer {
    match http::ask(server, LOG_IN, &[SAME_ORIGIN], form).await {
        Some(response) if response.header("set-cookie").is_some() => SimCodeAnswer::SessionBegun,
        Some(response) if response.body.contains("already used") => SimCodeAnswer::AlreadyUsed,
        Some(_) | None => SimCodeAnswer::Unknown,
    }
}

/// Returns the seed that the page for a new authenticator app shows for typing.
fn shown_seed(page: &SimHttpMessage) -> Option<TotpSeed> {
    let text = between(&page.body, "data-copy=\"Key\">", '<')?.replace(' ', "");
    let bytes = BASE32_NOPAD.decode(text.as_bytes()).ok()?;
    Some(TotpSeed::new(bytes.try_into().ok()?))
}

/// Returns the value of a hidden form field on a page of the web console.
fn hidden_field<'a>(page: &'a SimHttpMessage, name: &str) -> Option<&'a str> {
    between(&page.body, &format!("name=\"{name}\" value=\""), '"')
}

fn between<'a>(text: &'a str, start: &str, end: char) -> Option<&'a str> {
    Some(text.split_once(start)?.1.split_once(end)?.0)
}
