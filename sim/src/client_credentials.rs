//! A simulated machine that gets tokens for an API by the client credentials grant, over HTTP.
//!
//! In each round an admin gives the machine a client secret or a key, and revokes it again. The
//! machine asks for tokens before, during and after the revocation, and sends one client assertion
//! to several servers.

use std::time::Duration;

use anyhow::Context as _;
use base64::{Engine as _, prelude::BASE64_URL_SAFE_NO_PAD};
use futures_util::future::{join, join_all};
use quorid_api::{
    AccountName, Attribute, AttributeEdit, Client, Error, NewAccount, NewToken, Reason, TokenName,
    UpdateAccount,
};
use quorid_history::chance::SeededRandomGenerator;
use quorid_oidc::{JwtSigningAlgorithm, JwtSigningKey, SignatureNonces, generate_key};
use serde_json::{Value as Json, json};
use tokio::time::sleep;
use uuid::Uuid;

use crate::{
    http,
    observer::SimulationRunRecorder,
    seams::true_time_ms,
    settings::SimulationSettings,
    sso::{ISSUER, TOKEN},
    trace::note,
};

const API: &str = "billing";
const MACHINE: &str = "reports";
/// Address of the machine. Its revoked secrets count as wrong guesses, which must not delay the
/// logins of users.
const FORWARDED_FOR: &str = "X-Forwarded-For: 192.0.2.8";
/// Lifetimes of client assertions in seconds. The first ends during a run, and the second only by a
/// wrong clock.
const LIFETIMES_S: [u64; 3] = [3, 60, LONG_LIFETIME_S];
/// A lifetime that exceeds every error of a clock.
const LONG_LIFETIME_S: u64 = 600;
/// Pause before the admin repeats a request.
const RETRY_PAUSE: Duration = Duration::from_millis(100);

/// Names of the report's counters for machines. None of them may be 0 after simulating many seeds.
pub(crate) const FIGURES: [&str; 7] = [
    BY_SECRET,
    BY_ASSERTION,
    ACCEPTED_BY_ONE,
    REFUSED_LATER,
    IN_FAILOVER,
    DURING_REVOCATION,
    REFUSED_AFTER,
];
const BY_SECRET: &str = "machines: tokens for a client secret";
const BY_ASSERTION: &str = "machines: tokens for an assertion";
const ACCEPTED_BY_ONE: &str = "machines: assertions accepted by one server and refused by another";
const REFUSED_LATER: &str = "machines: assertions refused when sent again";
const IN_FAILOVER: &str = "machines: assertions refused when sent again after a failover";
const DURING_REVOCATION: &str = "machines: tokens during a revocation";
const REFUSED_AFTER: &str = "machines: requests refused after a revocation";

/// Credential of the machine whose creation was acknowledged.
enum Credential {
    Secret { id: String, text: String },
    Key,
}

/// Answer of a server to a request for a token.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Answer {
    /// An access token with this claim `rev`.
    Token { revision: u64 },
    /// The error `invalid_client`.
    Refused,
    /// No response in time, or another error. An assertion may be used up.
    Unknown,
}

impl Answer {
    fn revision(&self) -> Option<u64> {
        match self {
            Self::Token { revision } => Some(*revision),
            Self::Refused | Self::Unknown => None,
        }
    }
}

/// The simulated machine, and the admin who creates and revokes its credentials.
pub(crate) struct MachineWorkload {
    settings: SimulationSettings,
    observer: SimulationRunRecorder,
    chance: SeededRandomGenerator,
    /// It has a session of its own, so its last revision is that of its last request.
    admin: Client,
    /// One key serves all rounds, because an unoptimised build is slow to generate one.
    key: JwtSigningKey,
    public_key_pem: String,
    /// Requests whose assertions have got a token.
    used: Vec<String>,
}

impl MachineWorkload {
    pub(crate) fn new(
        settings: &SimulationSettings,
        observer: &SimulationRunRecorder,
        admin: &Client,
    ) -> anyhow::Result<Self> {
        let mut chance = SeededRandomGenerator::new(settings.seed, MACHINE);
        let algorithm = JwtSigningAlgorithm::Es256;
        let private = generate_key(algorithm, &mut |bytes| chance.fill(bytes));
        let pair = rcgen::KeyPair::try_from(private.as_slice()).context("reading a new key")?;
        Ok(Self {
            settings: settings.clone(),
            observer: observer.clone(),
            chance,
            admin: admin.with_new_session(),
            key: JwtSigningKey::from_pkcs8(algorithm, &private, SignatureNonces::Repeatable)?,
            public_key_pem: pair.public_key_pem(),
            used: Vec::new(),
        })
    }

    /// Runs rounds until `there_is_time` returns false. Single sign-on must be set up.
    pub(crate) async fn run(mut self, there_is_time: impl Fn() -> bool) {
        let api = [
            ("api_address", "https://billing.example.org"),
            ("signing_algorithm", "ES256"),
            ("open_to", "everybody"),
        ];
        for (name, attributes) in [(API, &api[..]), (MACHINE, &[("calls_api", API)])] {
            let create = async || create_service(&self.admin, name, attributes).await;
            until_acknowledged(&self.admin, &create, &there_is_time).await;
        }
        while there_is_time() {
            self.round(&there_is_time).await;
            sleep(Duration::from_millis(self.chance.in_range(20..=400))).await;
        }
    }

    /// Simulates the life of one credential. Returns `None` if faults prevent its creation or its
    /// revocation.
    async fn round(&mut self, there_is_time: &impl Fn() -> bool) -> Option<()> {
        let credential = self.create_credential(there_is_time).await?;
        let created = self.admin.last_revision();
        note!("{MACHINE} has a new credential at revision {created}");
        let mut answers = match &credential {
            Credential::Secret { .. } => self.use_secret(&credential).await,
            Credential::Key => self.use_assertion().await,
        };

        let [form, late_form] = [(); 2].map(|()| self.form(&credential, LONG_LIFETIME_S));
        let server = *self.chance.choose(self.settings.servers);
        // Either request may begin first, by up to a few messages.
        let lead_max_ms = 4 * self.settings.latency_max_ms;
        let leads = [(); 2].map(|()| Duration::from_millis(self.chance.in_range(0..=lead_max_ms)));
        let asked = async {
            sleep(leads[0]).await;
            self.ask(server, &form).await
        };
        let revoked = async {
            sleep(leads[1]).await;
            let revoked = self.revoke(&credential, there_is_time).await?;
            note!("the credential of {MACHINE} is revoked at revision {revoked}");
            self.check_refused(&late_form).await;
            Some(revoked)
        };
        let (meanwhile, revoked) = join(asked, revoked).await;
        let revoked = revoked?;

        if meanwhile.revision().is_some() {
            self.observer.count(DURING_REVOCATION);
        }
        answers.push(meanwhile);
        for revision in answers.iter().filter_map(Answer::revision) {
            self.observer.count(match credential {
                Credential::Secret { .. } => BY_SECRET,
                Credential::Key => BY_ASSERTION,
            });
            if !(created..revoked).contains(&revision) {
                self.observer.saw_violation(format!(
                    "a token has the rev {revision}, but its credential was created at {created} and revoked at {revoked}"
                ));
            }
        }
        Some(())
    }

    async fn create_credential(&mut self, there_is_time: &impl Fn() -> bool) -> Option<Credential> {
        if self.chance.percent(50) {
            // A secret whose creation is not acknowledged stays unused.
            let new = NewToken::of(AccountName::meant_by(MACHINE));
            let created = self.admin.create_client_secret(new).await.ok()?;
            let (id, text) = (created.token?.id, created.text);
            return Some(Credential::Secret { id, text });
        }
        let request = self.admin.new_request_id();
        let edit = AttributeEdit::replace("client_key", [self.public_key_pem.clone()]);
        let add = async || self.edit(edit.clone(), request).await;
        until_acknowledged(&self.admin, &add, there_is_time).await?;
        Some(Credential::Key)
    }

    /// Revokes a credential, and returns the revision of that change.
    async fn revoke(
        &self,
        credential: &Credential,
        there_is_time: &impl Fn() -> bool,
    ) -> Option<u64> {
        // All attempts have one request id, so that none of them takes effect in a later round.
        let request = self.admin.new_request_id();
        let revoke = async || match credential {
            Credential::Secret { id, .. } => {
                let secret = TokenName::Id(id.clone());
                self.admin.revoke_tokens(&secret, Some(request)).await
            }
            Credential::Key => self.edit(AttributeEdit::clear("client_key"), request).await,
        };
        until_acknowledged(&self.admin, &revoke, there_is_time).await
    }

    async fn edit(&self, edit: AttributeEdit, request: Uuid) -> Result<(), Error> {
        let change = UpdateAccount {
            edits: vec![edit],
            request_id: Some(request),
            ..UpdateAccount::of(AccountName::meant_by(MACHINE))
        };
        self.admin.update_account(change).await.map(drop)
    }

    /// Sends a valid secret to two servers. Neither may refuse it.
    async fn use_secret(&mut self, secret: &Credential) -> Vec<Answer> {
        let form = self.form(secret, 0);
        let answers = self.ask_two_servers(&form).await;
        if answers.contains(&Answer::Refused) {
            let why = "a client secret was refused after its creation was acknowledged";
            self.observer.saw_violation(why.to_owned());
        }
        // A server that is cut off during the pause knows the secret, but misses its revocation.
        sleep(Duration::from_millis(self.chance.in_range(0..=1000))).await;
        answers.into()
    }

    /// Sends one assertion to two servers, and after a pause to two servers again. At most one may
    /// answer with a token.
    async fn use_assertion(&mut self) -> Vec<Answer> {
        self.replay_old_assertion().await;
        let lifetime_s = *self.chance.choose(&LIFETIMES_S);
        let form = self.form(&Credential::Key, lifetime_s);
        let elections = self.observer.lock().leaders.len();
        let first = self.ask_two_servers(&form).await;
        // Most pauses are long enough for an election.
        sleep(Duration::from_millis(self.chance.in_range(200..=1500))).await;
        let is_after_failover = self.observer.lock().leaders.len() > elections;
        let second = self.ask_two_servers(&form).await;

        let answers = [first, second].concat();
        let tokens = answers.iter().filter_map(Answer::revision).count();
        if tokens > 1 {
            let why = format!("{MACHINE} got {tokens} tokens for one assertion");
            self.observer.saw_violation(why);
        }
        self.used.extend((tokens > 0).then_some(form));
        // A wrong clock is reason enough to refuse a short-lived assertion.
        if lifetime_s < LONG_LIFETIME_S {
            return answers;
        }
        if first == [Answer::Refused; 2] {
            let why = "two servers refused a new assertion of a valid key";
            self.observer.saw_violation(why.to_owned());
        }
        if first.iter().any(|outcome| outcome.revision().is_some()) {
            if first.contains(&Answer::Refused) {
                self.observer.count(ACCEPTED_BY_ONE);
            }
            if second.contains(&Answer::Refused) {
                self.observer.count(REFUSED_LATER);
                if is_after_failover {
                    self.observer.count(IN_FAILOVER);
                }
            }
        }
        answers
    }

    /// Sends an assertion of an earlier round again. Its key is valid again, and its id may have
    /// been removed.
    async fn replay_old_assertion(&mut self) {
        if self.used.is_empty() {
            return;
        }
        let server = *self.chance.choose(self.settings.servers);
        let form = self.chance.choose(&self.used);
        match self.ask(server, form).await {
            Answer::Token { .. } => {
                let why = format!("{server} accepted an assertion of an earlier round again");
                self.observer.saw_violation(why);
            }
            Answer::Refused => self.observer.count(REFUSED_LATER),
            Answer::Unknown => {}
        }
    }

    /// Checks that no server gives a token for a credential whose revocation was acknowledged.
    async fn check_refused(&self, form: &str) {
        let servers = self.settings.servers;
        let answers = join_all(servers.iter().map(|server| self.ask(server, form))).await;
        for (server, answer) in servers.iter().zip(answers) {
            match answer {
                Answer::Token { .. } => self.observer.saw_violation(format!(
                    "{server} gave {MACHINE} a token after the revocation of its credential"
                )),
                Answer::Refused => self.observer.count(REFUSED_AFTER),
                Answer::Unknown => {}
            }
        }
    }

    /// Returns a request for a token. For the key, it has a new assertion with this lifetime.
    fn form(&mut self, credential: &Credential, lifetime_s: u64) -> String {
        let grant = format!("grant_type=client_credentials&client_id={MACHINE}");
        if let Credential::Secret { text, .. } = credential {
            return format!("{grant}&client_secret={text}");
        }
        let claims = json!({
            "iss": MACHINE,
            "sub": MACHINE,
            "aud": ISSUER,
            "jti": format!("{:016x}", self.chance.next()),
            "exp": true_time_ms() / 1000 + lifetime_s,
        });
        format!(
            "{grant}&client_assertion_type=urn:ietf:params:oauth:client-assertion-type:jwt-bearer&client_assertion={}",
            self.key.sign("JWT", &claims)
        )
    }

    async fn ask_two_servers(&mut self, form: &str) -> [Answer; 2] {
        let [a, b] = self.settings.two_servers(&mut self.chance);
        join(self.ask(a, form), self.ask(b, form)).await.into()
    }

    async fn ask(&self, server: &str, form: &str) -> Answer {
        let Some(response) = http::ask(server, TOKEN, &[FORWARDED_FOR], form).await else {
            return Answer::Unknown;
        };
        // With the token in the trace, a signature that does not repeat fails the check of
        // determinism.
        let (status, body) = (response.status(), &response.body);
        note!("{MACHINE} asks {server} for a token: {status} {body}");
        match (status, revision_of(body)) {
            (200, Some(revision)) => Answer::Token { revision },
            (200 | 400, _) => {
                let why = format!("{server} answered a valid request of {MACHINE} with {body}");
                self.observer.saw_violation(why);
                Answer::Unknown
            }
            (401, _) => Answer::Refused,
            _ => Answer::Unknown,
        }
    }
}

/// Returns the claim `rev` of the access token in a response, if the token is signed by ES256.
fn revision_of(response: &str) -> Option<u64> {
    let response: Json = serde_json::from_str(response).ok()?;
    let mut parts = response["access_token"].as_str()?.split('.').map(|part| {
        serde_json::from_slice::<Json>(&BASE64_URL_SAFE_NO_PAD.decode(part).ok()?).ok()
    });
    let (header, claims) = (parts.next()??, parts.next()??);
    claims["rev"].as_u64().filter(|_| header["alg"] == "ES256")
}

async fn create_service(
    admin: &Client,
    name: &str,
    attributes: &[(&str, &str)],
) -> Result<(), Error> {
    let attributes = attributes.iter().map(|(name, value)| Attribute {
        name: (*name).to_owned(),
        values: vec![(*value).to_owned()],
    });
    let service = NewAccount {
        login_name: name.to_owned(),
        service: true,
        attributes: attributes.collect(),
        ..NewAccount::default()
    };
    match admin.create_account(service).await {
        // An earlier attempt has created it.
        Err(Error::Rejected(rejection)) if rejection.reason == Reason::LoginNameTaken => Ok(()),
        created => created.map(drop),
    }
}

/// Repeats a request of the admin until it is acknowledged, and returns its revision. Returns
/// `None` if there is no more time.
async fn until_acknowledged(
    admin: &Client,
    request: &impl AsyncFn() -> Result<(), Error>,
    there_is_time: &impl Fn() -> bool,
) -> Option<u64> {
    while there_is_time() {
        match request().await {
            Ok(()) => return Some(admin.last_revision()),
            Err(error) => note!("a change for {MACHINE} is not acknowledged: {error}"),
        }
        sleep(RETRY_PAUSE).await;
    }
    None
}
