//! Simulated users who log in to an app by single sign-on, over HTTP.
//!
//! The app redeems each authorization code at two servers at the same moment. Each user is
//! disabled or logged out before, during or after the redemption.

use std::time::Duration;

use base64::{Engine as _, prelude::BASE64_URL_SAFE_NO_PAD};
use futures_util::future::{join, join3};
use quorid_api::{
    AccountName, Attribute, AttributeEdit, ChangeSsoRequest, Client, Error, NewAccount, Reason,
    SettingChange, TokenName, UpdateAccount,
};
use quorid_directory::{DirectorySetting, Revision, events::EventKind};
use quorid_history::{TestClientEnvironment as _, chance::SeededRandomGenerator};
use serde_json::Value as Json;
use tokio::time::{sleep, timeout};
use turmoil::net::TcpListener;

use crate::{
    clients::connect,
    event_log::Login,
    http,
    observer::SimulationRunRecorder,
    settings::{APP_HOST, BROWSER_HOST, SimulationSettings},
    trace::note,
};

pub(crate) const ISSUER: &str = "https://id.example.org";
const USERS: [&str; 2] = ["sara", "tomas"];
pub(crate) const PASSWORD: &str = "seventh-sesame";
/// Port on which the simulated app receives back-channel logouts.
const APP_PORT: u16 = 80;
/// Redirect URI of the simulated app, in plain and in URL-encoded form.
const REDIRECT_URI: [&str; 2] = [
    "https://wiki.example.org/callback",
    "https%3A%2F%2Fwiki.example.org%2Fcallback",
];
/// PKCE verifier and its challenge, from RFC 7636, appendix B.
const VERIFIER: &str = "dBjftJeZ4CVP-mB92K27uhbUJU1p1r_wW1gFWFOEjXk";
const CHALLENGE: &str = "E9Melhoa2OwvFrEMTJguCHaoeK1t8URWbuGJSstw-cM";
/// HTTP method and path of the OAuth token endpoint.
pub(crate) const TOKEN: &str = "POST /oauth2/token";
/// Time-out for one attempt of the simulated admin to set up single sign-on.
const SETUP_TIMEOUT: Duration = Duration::from_secs(6);
/// Deadline for one attempt of a request by the simulated admin, who repeats the request until
/// it succeeds.
const ADMIN_DEADLINE: Duration = Duration::from_secs(2);

/// Names of the report's counters for single sign-on. None of them may be 0 after simulating many
/// seeds.
pub(crate) const FIGURES: [&str; 4] = [REDEEMED_TWICE, REFUSED_AFTER, RENEWED_TWICE, TOLD];
const REDEEMED_TWICE: &str = "single sign-on: codes that two servers redeemed";
const REFUSED_AFTER: &str = "single sign-on: requests refused after the end of a session";
const RENEWED_TWICE: &str = "single sign-on: refresh tokens that two servers renewed";
const TOLD: &str = "single sign-on: notices that a session has ended";

/// Moment at which a user is disabled or logged out, relative to the app's redemption of the
/// authorization code.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum SimAccessRevocationTiming {
    Before,
    Meanwhile,
    Afterwards,
}

/// OAuth tokens that the simulated app has received.
struct SimOauthAppTokens {
    access: String,
    refresh: String,
}

/// A browser session that has just begun.
pub(crate) struct Session {
    id: String,
    /// The request that leads on to the app.
    pub(crate) resume: String,
    /// The header with the session's cookie.
    pub(crate) cookie: String,
}

/// Simulated users of single sign-on: the users, the app that they log in to, and the admin who
/// disables them.
pub(crate) struct SimSsoWorkload {
    settings: SimulationSettings,
    observer: SimulationRunRecorder,
    chance: SeededRandomGenerator,
    admin: Client,
}

impl SimSsoWorkload {
    pub(crate) fn new(
        settings: &SimulationSettings,
        observer: &SimulationRunRecorder,
    ) -> anyhow::Result<Self> {
        Ok(Self {
            settings: settings.clone(),
            observer: observer.clone(),
            chance: SeededRandomGenerator::new(settings.seed, BROWSER_HOST),
            admin: connect(settings)?.with_deadline(ADMIN_DEADLINE),
        })
    }

    /// Returns a client of the simulated admin, with a short deadline.
    pub(crate) fn admin(&self) -> Client {
        self.admin.clone()
    }

    /// Sets up single sign-on, and retries after failures. Gives up when `there_is_time` returns
    /// false.
    pub(crate) async fn set_up_when_possible(&mut self, there_is_time: impl Fn() -> bool) {
        while there_is_time() {
            match timeout(SETUP_TIMEOUT, self.set_up()).await {
                Ok(Ok(())) => break,
                Ok(Err(error)) => note!("single sign-on is not set up: {error}"),
                Err(_) => note!("single sign-on is not set up in time"),
            }
            sleep(Duration::from_millis(500)).await;
        }
    }

    /// Lets users use the app until `there_is_time` returns false.
    pub(crate) async fn run(mut self, there_is_time: impl Fn() -> bool) {
        while there_is_time() {
            let pause = self.chance.in_range(20..=300);
            sleep(Duration::from_millis(pause)).await;
            self.use_app(&there_is_time).await;
        }
    }

    async fn set_up(&mut self) -> Result<(), Error> {
        // The clients with roles have only passwords. Raising the level to 16 undoes this.
        let waiver = SettingChange {
            name: DirectorySetting::RolesNeedSecondFactor.as_str().to_owned(),
            value: Some(0),
        };
        self.admin.change_settings(vec![waiver], None).await?;
        let issuer = ChangeSsoRequest {
            issuer: ISSUER.to_owned(),
            ..ChangeSsoRequest::default()
        };
        self.admin.change_sso(issuer).await?;
        let attribute = |name: &str, value: &str| Attribute {
            name: name.to_owned(),
            values: vec![value.to_owned()],
        };
        let app = NewAccount {
            login_name: APP_HOST.to_owned(),
            service: true,
            attributes: vec![
                attribute("redirect_uri", REDIRECT_URI[0]),
                attribute("public_client", "true"),
                attribute("open_to", "everybody"),
                attribute(
                    "logout_notice_address",
                    &format!("http://{APP_HOST}/logout"),
                ),
            ],
            ..NewAccount::default()
        };
        let users = USERS.map(|name| NewAccount {
            login_name: name.to_owned(),
            real_name: name.to_owned(),
            password: Some(PASSWORD.into()),
            ..NewAccount::default()
        });
        for account in users.into_iter().chain([app]) {
            match self.admin.create_account(account).await {
                Ok(_) => {}
                // An earlier attempt of the set-up has already created the account.
                Err(Error::Rejected(rejection)) if rejection.reason == Reason::LoginNameTaken => {}
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }

    fn server(&mut self) -> &'static str {
        self.chance.choose::<&str>(self.settings.servers)
    }

    /// Simulates one user who logs in to the app, uses it, and is disabled or logged out.
    async fn use_app(&mut self, there_is_time: &impl Fn() -> bool) {
        let user = *self.chance.choose(&USERS);
        let admin = self.admin.clone();
        let enable = async || edit(&admin, user, AttributeEdit::clear("disabled")).await;
        let Some((session, code)) = self.log_in(user).await else {
            // The login may have failed because an earlier, timed-out request to disable the user
            // took effect late. So the user is enabled again.
            until_done("enabled", &enable, there_is_time).await;
            return;
        };
        let end = *self.chance.choose(&[
            SimAccessRevocationTiming::Before,
            SimAccessRevocationTiming::Meanwhile,
            SimAccessRevocationTiming::Afterwards,
        ]);
        let disables = self.chance.percent(60);
        note!("{user} gets a code; disabled: {disables}, {end:?}");
        let redemption = format!(
            "grant_type=authorization_code&code={code}&redirect_uri={}&code_verifier={VERIFIER}&client_id={APP_HOST}",
            REDIRECT_URI[1]
        );
        let [a, b] = self.settings.two_servers(&mut self.chance);
        let after = Revision(self.observer.highest_committed());
        let redeem = join(tokens(a, &redemption), tokens(b, &redemption));
        let end_access = async || {
            if disables {
                let disabled = AttributeEdit::replace("disabled", ["true".to_owned()]);
                edit(&admin, user, disabled).await
            } else {
                let all = TokenName::Of(AccountName::meant_by(user));
                admin.revoke_tokens(&all, None).await
            }
        };
        let ended = until_done("without access", &end_access, there_is_time);
        let ((first, second), has_ended) = match end {
            SimAccessRevocationTiming::Before => {
                let has_ended = ended.await;
                (redeem.await, has_ended)
            }
            SimAccessRevocationTiming::Meanwhile => join(redeem, ended).await,
            SimAccessRevocationTiming::Afterwards => {
                let received = redeem.await;
                if let Some(tokens) = received.0.as_ref().or(received.1.as_ref()) {
                    self.renew(tokens).await;
                }
                (received, ended.await)
            }
        };
        if first.is_some() || second.is_some() {
            self.observer.lock().events.add_login(Login {
                kind: EventKind::AppLogin,
                session,
                after,
            });
        }
        if let (Some(first), Some(second)) = (&first, &second) {
            self.observer.count(REDEEMED_TWICE);
            if first.refresh != second.refresh {
                let why = format!("{a} and {b} gave different logins for one code of {user}");
                self.observer.saw_violation(why);
            }
        }
        if !has_ended {
            return;
        }
        let received = first.or(second);
        if end == SimAccessRevocationTiming::Before && received.is_some() {
            let why = format!("a code of {user} gave tokens after the end of the session");
            self.observer.saw_violation(why);
        }
        self.check_refused(user, &redemption, received.as_ref())
            .await;
        if disables {
            until_done("enabled", &enable, there_is_time).await;
        }
    }

    /// Logs a user in to the app like a browser, with a random server for each request. Returns
    /// the id of the session, and the authorization code.
    async fn log_in(&mut self, user: &str) -> Option<(String, String)> {
        let observer = self.observer.clone();
        let session = begin_session(user, &observer, || self.server()).await?;
        let response = http::ask(self.server(), &session.resume, &[&session.cookie], "").await?;
        let (_, code) = response.header("location")?.split_once("?code=")?;
        Some((session.id, code.split('&').next()?.to_owned()))
    }

    /// Sends the app's refresh token to two servers at the same moment. Both must return the same
    /// new refresh token.
    async fn renew(&mut self, received: &SimOauthAppTokens) {
        let form = renewal(received);
        let [a, b] = self.settings.two_servers(&mut self.chance);
        let (first, second) = join(tokens(a, &form), tokens(b, &form)).await;
        if let (Some(first), Some(second)) = (first, second) {
            self.observer.count(RENEWED_TWICE);
            if first.refresh != second.refresh {
                let why = format!("{a} and {b} gave different refresh tokens for the same one");
                self.observer.saw_violation(why);
            }
        }
    }

    /// Checks that no server gives the app tokens or data of a user whose session has ended.
    async fn check_refused(
        &mut self,
        user: &str,
        redemption: &str,
        tokens: Option<&SimOauthAppTokens>,
    ) {
        let server = self.server();
        let bearer = tokens.map(|tokens| format!("Authorization: Bearer {}", tokens.access));
        let user_info = async {
            match &bearer {
                Some(bearer) => http::ask(server, "GET /oauth2/userinfo", &[bearer], "").await,
                None => None,
            }
        };
        let renewal = async {
            match tokens {
                Some(tokens) => http::ask(server, TOKEN, &[], &renewal(tokens)).await,
                None => None,
            }
        };
        let redemption = http::ask(server, TOKEN, &[], redemption);
        let (redeemed, renewed, data) = join3(redemption, renewal, user_info).await;
        for (what, answer) in [
            ("a code", redeemed),
            ("a refresh token", renewed),
            ("an access token", data),
        ] {
            match answer.map(|answer| answer.status()) {
                Some(200) => {
                    let why =
                        format!("{server} accepted {what} of {user} after the end of the session");
                    self.observer.saw_violation(why);
                }
                Some(400..=499) => self.observer.count(REFUSED_AFTER),
                Some(_) | None => {}
            }
        }
    }
}

/// Logs a user in at the login page.
pub(crate) async fn begin_session(
    user: &str,
    observer: &SimulationRunRecorder,
    mut server: impl FnMut() -> &'static str,
) -> Option<Session> {
    let opened = format!(
        "GET /oauth2/authorize?client_id={APP_HOST}&response_type=code&scope=openid%20profile&redirect_uri={}\
         &code_challenge={CHALLENGE}&code_challenge_method=S256",
        REDIRECT_URI[1]
    );
    let login = http::ask(server(), &opened, &[], "").await?;
    let (_, request) = login.header("location")?.split_once("/login?request=")?;
    let form = format!("request={request}&name={user}&password={PASSWORD}");
    let from_page = ["Sec-Fetch-Site: same-origin"];
    let after = Revision(observer.highest_committed());
    let session = http::ask(server(), "POST /login", &from_page, &form).await?;
    let cookie = session.header("set-cookie")?.split(';').next()?;
    // The cookie has a token, which begins with its id.
    let (_, token) = cookie.split_once("=quorid_")?;
    let (id, _) = token.split_once('_')?;
    observer.lock().events.add_login(Login {
        kind: EventKind::Login,
        session: id.to_owned(),
        after,
    });
    Some(Session {
        id: id.to_owned(),
        resume: format!("GET /oauth2/resume?request={request}"),
        cookie: format!("Cookie: {cookie}"),
    })
}

fn renewal(tokens: &SimOauthAppTokens) -> String {
    let refresh = &tokens.refresh;
    format!("grant_type=refresh_token&refresh_token={refresh}&client_id={APP_HOST}")
}

/// Sends a form to a server's OAuth token endpoint. Returns `None` if the server refuses or does
/// not answer.
async fn tokens(server: &str, form: &str) -> Option<SimOauthAppTokens> {
    let answer = http::ask(server, TOKEN, &[], form).await?;
    note!("the app asks {server} for tokens: {}", answer.status());
    let tokens: Json = serde_json::from_str(&answer.body).ok()?;
    let text = |name: &str| Some(tokens.get(name)?.as_str()?.to_owned());
    Some(SimOauthAppTokens {
        access: text("access_token")?,
        refresh: text("refresh_token")?,
    })
}

/// Repeats a request of the admin until it is acknowledged. Returns false if there is no more time.
async fn until_done(
    state: &str,
    request: &impl AsyncFn() -> Result<(), Error>,
    there_is_time: &impl Fn() -> bool,
) -> bool {
    while there_is_time() {
        match request().await {
            Ok(()) => {
                note!("the person is {state}");
                return true;
            }
            Err(error) => note!("the person may not be {state}: {error}"),
        }
        sleep(Duration::from_millis(50)).await;
    }
    false
}

async fn edit(admin: &Client, user: &str, edit: AttributeEdit) -> Result<(), Error> {
    let change = UpdateAccount {
        edits: vec![edit],
        ..UpdateAccount::of(AccountName::meant_by(user))
    };
    admin.update_account(change).await.map(drop)
}

/// Runs the simulated app's HTTP server, which receives back-channel logouts. It
/// refuses some of them at random.
pub(crate) async fn receive_notices(seed: u64, observer: SimulationRunRecorder) -> turmoil::Result {
    let mut chance = SeededRandomGenerator::new(seed, APP_HOST);
    let listener = TcpListener::bind(("0.0.0.0", APP_PORT)).await?;
    loop {
        let (mut stream, _) = listener.accept().await?;
        let accepts = chance.percent(70);
        let observer = observer.clone();
        tokio::spawn(async move {
            let status = if accepts {
                "200 OK"
            } else {
                "503 Service Unavailable"
            };
            // An error means that the Quorid server has closed the connection. That server sends
            // the back-channel logout again later.
            let Ok(request) = http::receive(&mut stream).await else {
                return;
            };
            if http::respond(stream, status, "").await.is_err() {
                return;
            }
            let Some(session) = session_of(&request.body) else {
                let why = format!("the app received no logout token, but {}", request.body);
                return observer.saw_violation(why);
            };
            note!("the app learns that session {session} has ended: {status}");
            if accepts {
                observer.count(TOLD);
                observer.lock().told.insert(session);
            }
        });
    }
}

/// Returns the session id from the logout token in a back-channel logout request.
fn session_of(form: &str) -> Option<String> {
    let claims = form.strip_prefix("logout_token=")?.split('.').nth(1)?;
    let claims = BASE64_URL_SAFE_NO_PAD.decode(claims).ok()?;
    let claims: Json = serde_json::from_slice(&claims).ok()?;
    Some(claims.get("sid")?.as_str()?.to_owned())
}
