//! A simulated app with a SCIM server and a webhook endpoint. It delays some requests, and refuses
//! some.

use std::{
    collections::{BTreeMap, BTreeSet},
    io,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use quorid_history::chance::SeededRandomGenerator;
use serde_json::{Value, json};
use tokio::time::sleep;
use turmoil::net::{TcpListener, TcpStream};

use crate::{
    http::{self, SimHttpMessage},
    observer::SimulationRunRecorder,
    seams::true_time_ms,
    settings::SimulationSettings,
    trace::note,
};

pub(crate) const HOST: &str = "chat";
const DELAY_MAX_MS: u64 = 3_000;

pub(super) const OVERTAKEN: &str = "deliveries: late requests that followed newer ones";
pub(super) const REPEATED: &str = "deliveries: repeated webhooks";

/// The data of the app, which the admin reads too.
#[derive(Clone, Default)]
pub(crate) struct App(Arc<Mutex<State>>);

#[derive(Default)]
struct State {
    /// Users and groups by their paths.
    resources: BTreeMap<String, Value>,
    /// Ids of the users in the only group.
    members: BTreeSet<String>,
    /// Number of changes of each user name so far.
    writes: BTreeMap<String, u64>,
    /// User names of the delayed requests.
    delayed: Vec<String>,
    /// Revision of the last webhook.
    last: Option<u64>,
}

impl App {
    fn lock(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn delayed(&self) -> Vec<String> {
        self.lock().delayed.clone()
    }

    pub(super) fn last_revision(&self) -> u64 {
        self.lock().last.unwrap_or_default()
    }

    /// The display names of the active users by their user names, and the user names of the group's
    /// members.
    pub(super) fn users(&self) -> (BTreeMap<String, String>, BTreeSet<String>) {
        let state = self.lock();
        let active = state
            .resources
            .values()
            .filter(|resource| resource["active"] == true);
        let members = state
            .resources
            .values()
            .filter(|resource| state.members.contains(&text(&resource["id"])));
        (
            active
                .map(|user| (text(&user["userName"]), text(&user["displayName"])))
                .collect(),
            members.map(|member| text(&member["userName"])).collect(),
        )
    }

    /// Serves requests. It misbehaves only until the faults end.
    pub(crate) async fn serve(
        self,
        settings: SimulationSettings,
        observer: SimulationRunRecorder,
    ) -> turmoil::Result {
        let mut chance = SeededRandomGenerator::new(settings.seed, HOST);
        let listener = TcpListener::bind(("0.0.0.0", 80)).await?;
        let began_ms = true_time_ms();
        loop {
            let (stream, _) = listener.accept().await?;
            let misbehaves = true_time_ms() < began_ms + settings.faults_end_ms();
            let delay_ms =
                (misbehaves && chance.percent(40)).then(|| chance.in_range(100..=DELAY_MAX_MS));
            let refuses = misbehaves && chance.percent(2);
            let (app, observer) = (self.clone(), observer.clone());
            // After an error, the leader sends the request again.
            tokio::spawn(async move { app.exchange(stream, delay_ms, refuses, &observer).await });
        }
    }

    async fn exchange(
        &self,
        mut stream: TcpStream,
        delay_ms: Option<u64>,
        refuses: bool,
        observer: &SimulationRunRecorder,
    ) -> io::Result<()> {
        let request = http::receive(&mut stream).await?;
        if refuses {
            return http::respond(stream, "503 Service Unavailable", "").await;
        }
        let (method, path) = request.method_and_path();
        let body: Value = serde_json::from_str(&request.body).unwrap_or_default();
        if path == "/hook" {
            self.lock().follow(&body, observer);
            return http::respond(stream, "200 OK", "").await;
        }
        let user = text(&self.lock().resources.get(path).unwrap_or(&body)["userName"]);
        if method != "GET" && !user.is_empty() {
            if let Some(ms) = delay_ms {
                self.delay(&user, ms, observer).await;
            }
            *self.lock().writes.entry(user).or_default() += 1;
        }
        let (status, answer) = self.lock().execute(&request, body);
        note!(
            "the app executes {method} {path} {}: {status}",
            request.body
        );
        http::respond(stream, status, &answer.to_string()).await
    }

    async fn delay(&self, user: &str, ms: u64, observer: &SimulationRunRecorder) {
        let writes = self.lock().writes.get(user).copied();
        self.lock().delayed.push(user.to_owned());
        sleep(Duration::from_millis(ms)).await;
        let mut state = self.lock();
        state.delayed.retain(|other| other != user);
        if state.writes.get(user).copied() != writes {
            observer.count(OVERTAKEN);
        }
    }
}

impl State {
    /// Checks the chain of webhooks as the reference tells targets to.
    fn follow(&mut self, message: &Value, observer: &SimulationRunRecorder) {
        let (revision, previous) = (message["revision"].as_u64(), message["previous"].as_u64());
        if revision <= self.last {
            return observer.count(REPEATED);
        }
        if self.last.is_some() && previous != self.last {
            observer.saw_violation(format!(
                "after the webhook of revision {:?} came {message}",
                self.last
            ));
        }
        self.last = revision;
    }

    fn execute(&mut self, request: &SimHttpMessage, mut body: Value) -> (&'static str, Value) {
        let (method, target) = request.method_and_path();
        let (path, query) = target.split_once('?').unwrap_or((target, ""));
        let mut of_kind = self
            .resources
            .iter()
            .filter(|(at, _)| at.starts_with(path))
            .map(|(_, resource)| resource);
        match (method, self.resources.get(path).cloned()) {
            ("GET", None) if !query.is_empty() => {
                let is_asked = |resource: &&Value| {
                    !query.contains("filter=") || query.contains(&text(&resource["externalId"]))
                };
                let found: Vec<_> = of_kind.filter(is_asked).collect();
                (
                    "200 OK",
                    json!({"totalResults": found.len(), "Resources": found}),
                )
            }
            ("GET", Some(mut resource)) => {
                resource["members"] = self
                    .members
                    .iter()
                    .map(|member| json!({"value": member}))
                    .collect();
                ("200 OK", resource)
            }
            ("POST", _) if of_kind.any(|resource| resource["externalId"] == body["externalId"]) => {
                ("409 Conflict", json!({}))
            }
            ("POST", _) => {
                let id = self.resources.len().to_string();
                body["id"] = id.as_str().into();
                self.resources.insert(format!("{path}/{id}"), body.clone());
                ("201 Created", body)
            }
            ("PUT", Some(_)) => {
                self.resources.insert(path.to_owned(), body.clone());
                ("200 OK", body)
            }
            ("PATCH", Some(mut resource)) => {
                for operation in body["Operations"].as_array().into_iter().flatten() {
                    self.patch(&mut resource, operation);
                }
                self.resources.insert(path.to_owned(), resource.clone());
                ("200 OK", resource)
            }
            _ => ("404 Not Found", json!({})),
        }
    }

    fn patch(&mut self, resource: &mut Value, operation: &Value) {
        let (path, value) = (text(&operation["path"]), &operation["value"]);
        if let Some(id) = path.split('"').nth(1) {
            self.members.remove(id);
        } else if let Some(members) = value.as_array() {
            self.members
                .extend(members.iter().map(|member| text(&member["value"])));
        } else if let Some((outer, inner)) = path.split_once('.') {
            resource[outer][inner] = value.clone();
        } else {
            resource[path] = value.clone();
        }
    }
}

fn text(value: &Value) -> String {
    value.as_str().unwrap_or_default().to_owned()
}
