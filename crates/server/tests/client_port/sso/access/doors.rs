//! Asks the server in every way whether somebody gets in, and compares its answers with the model.

use std::{
    collections::{BTreeMap, BTreeSet},
    mem::take,
};

use base64::{Engine as _, prelude::BASE64_STANDARD};
use http::header::LOCATION;
use prost_types::Timestamp;
use quorid_api::proto::{
    PreviewClaimsRequest, PreviewDeliveriesRequest, deliveries_client::DeliveriesClient,
    sso_client::SsoClient,
};
use serde_json::{Value, json};
use tokio::net::TcpListener;

use super::{
    model::{APPS, Access, Key, Login, MACHINES, Origin, SCOPES, Subject, Token, USERS, asked_api},
    notices::{self, AppSession},
    world::{SESSION_S, World, address},
};
use crate::sso::{
    apis::text,
    browser::{TestBrowserRedirectEnd as End, between},
    forward_auth::{PAGE, Visitor},
    testbed::ISSUER,
};

/// Apps with a SCIM target. They have no secret for it, so nothing is sent, and the plan has
/// everybody in scope.
const TARGETS: [Key; 2] = ["gitea", "crm"];

/// What the apps and APIs hold between steps.
pub(super) struct Doors {
    listener: TcpListener,
    /// Valid logins, by user and app.
    grants: BTreeMap<(Key, Key), Grant>,
    /// Ended logins whose access has not returned yet.
    ended: Vec<Grant>,
    /// Tokens for APIs from the last check, with their text.
    tokens: Vec<(Token, Value)>,
}

/// A login by OpenID Connect.
struct Grant {
    user: Key,
    subject: Subject,
    session: AppSession,
    access_token: Value,
    refresh_token: Value,
    /// The user's login at the same app's proxy.
    visitor: Option<Visitor>,
}

impl Doors {
    pub(super) async fn new(world: &World) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let host = listener.local_addr().expect("an address");
        for app in ["gitea", "portal", "agent"] {
            world
                .site
                .set(
                    app,
                    "logout_notice_address",
                    &format!("http://{host}/logout"),
                )
                .await;
        }
        for app in TARGETS {
            world
                .site
                .set(app, "scim_address", &format!("http://{host}/{app}"))
                .await;
        }
        Self {
            listener,
            grants: BTreeMap::new(),
            ended: Vec::new(),
            tokens: Vec::new(),
        }
    }

    /// Checks all doors. Returns each account that the server lets in, with the service.
    pub(super) async fn check(&mut self, world: &World) -> BTreeSet<(Key, Key)> {
        for (token, jwt) in take(&mut self.tokens) {
            check_introspection(world, &token, &jwt).await;
            if token.api == "orders" {
                self.check_exchange(world, token, &jwt).await;
            }
        }
        self.check_ends(world).await;
        let mut admitted = BTreeSet::new();
        for user in USERS {
            for app in APPS {
                check_preview(world, user, app).await;
                let is_admitted = if app == "crm" {
                    check_saml(world, user, app).await
                } else {
                    self.check_login(world, user, app).await
                };
                admitted.extend(is_admitted.then_some((user, app)));
            }
            self.check_proxy(world, user).await;
        }
        for (client, api) in MACHINES {
            if self.check_client_credentials(world, client, api).await {
                admitted.insert((client, api));
            }
        }
        for app in TARGETS.into_iter().filter(|app| world.model.exists(app)) {
            check_deliveries(world, app).await;
        }
        admitted
    }

    /// Logins end at once, with a notice, and stay ended when the access returns.
    async fn check_ends(&mut self, world: &World) {
        let has_access = |grant: &Grant| {
            world
                .model
                .keeps_login(grant.user, grant.session.app, grant.subject)
        };
        for grant in self.ended.extract_if(.., |grant| has_access(grant)) {
            grant.check_refused(world, "is revived").await;
        }
        let mut ended = Vec::new();
        for (key, grant) in take(&mut self.grants) {
            if has_access(&grant) {
                self.grants.insert(key, grant);
            } else {
                grant.check_refused(world, "has not ended").await;
                ended.push(grant.session.clone());
                self.ended.push(grant);
            }
        }
        let live: Vec<_> = self
            .grants
            .values()
            .map(|grant| grant.session.clone())
            .collect();
        notices::check(world, &self.listener, &ended, &live).await;
    }

    /// Begins a login. The app refreshes its earlier one if it can, and otherwise redeems the code.
    async fn check_login(&mut self, world: &World, user: Key, app: Key) -> bool {
        let door = format!("login of {user} to {app}");
        let expected = world.model.login(user, app);
        let end = authorize(world, user, app).await;
        let code = parameter(&end, "code");
        assert_eq!(code.is_some(), expected.is_some(), "{door}: {end:?}");
        let Some((code, login)) = code.zip(expected) else {
            return false;
        };
        let may_refresh = world.model.has_flow(app, "refresh_token");
        if let Some(grant) = self.grants.get_mut(&(user, app))
            && let Some(answer) = grant.refresh(world).await
        {
            let door = format!("refresh of {user} at {app}");
            assert_eq!(answer["error"].is_null(), may_refresh, "{door}: {answer}");
            if may_refresh {
                grant.access_token = answer["access_token"].clone();
                self.check_login_tokens(world, &door, user, app, login, &answer);
                return true;
            }
        }
        let (status, answer) = world.client(app).redeem(world.site.http(), code).await;
        assert_eq!(status, 200, "{door}: {answer}");
        assert_eq!(
            answer["refresh_token"].is_string(),
            may_refresh,
            "{door}: {answer}"
        );
        let grant = Grant {
            user,
            subject: login.app.subject,
            session: AppSession {
                app,
                claims: world.claims(&answer["id_token"]),
            },
            access_token: answer["access_token"].clone(),
            refresh_token: answer["refresh_token"].clone(),
            visitor: self
                .grants
                .remove(&(user, app))
                .and_then(|grant| grant.visitor),
        };
        self.grants.insert((user, app), grant);
        self.check_login_tokens(world, &door, user, app, login, &answer);
        true
    }

    fn check_login_tokens(
        &mut self,
        world: &World,
        door: &str,
        user: Key,
        app: Key,
        login: Login,
        answer: &Value,
    ) {
        let now_s = world.model.now_s;
        let claims = world.claims(&answer["id_token"]);
        assert_claims(world, door, &claims, &login.app);
        assert_mapped_roles(world, door, app, &claims);
        assert_eq!(
            expiry(world, &claims),
            login.app.until_s.min(now_s + 3_600),
            "{door}: exp of the ID token"
        );
        if let Some(((api, _), access)) = asked_api(app).zip(login.api) {
            let origin = Origin::Login(login.app.subject);
            self.check_token(
                world,
                door,
                Some(Token {
                    account: user,
                    client: app,
                    api,
                    origin,
                    access,
                }),
                answer,
            );
        } else {
            let claims = world.claims(&answer["access_token"]);
            assert_eq!(
                expiry(world, &claims),
                login.app.until_s.min(world.model.token_end_s(app, app)),
                "{door}: exp"
            );
        }
    }

    async fn check_proxy(&mut self, world: &World, user: Key) {
        let mut visitor = Visitor::new(world.browser(user));
        let Some(grant) = self.grants.get_mut(&(user, "gitea")) else {
            let response = visitor.ask(PAGE, &[]).await;
            assert!(
                !response.status().is_success(),
                "the proxy lets {user} pass"
            );
            if let Some(login) = response.headers().get(LOCATION) {
                let path = login.to_str().expect("text").trim_start_matches(ISSUER);
                let end = visitor.browser.open(path).await;
                assert_eq!(
                    parameter(&end, "code"),
                    None,
                    "login of {user} at the proxy"
                );
            }
            return;
        };
        if grant.visitor.is_none() {
            visitor.log_in(PAGE).await;
        }
        let response = grant.visitor.get_or_insert(visitor).ask(PAGE, &[]).await;
        assert_eq!(response.status(), 200, "{user} at the proxy");
        assert_eq!(response.headers()["remote-user"], world.model.name(user));
    }

    async fn check_client_credentials(&mut self, world: &World, client: Key, api: Key) -> bool {
        let fields = [
            ("grant_type", "client_credentials"),
            ("resource", &address(api)),
        ];
        let answer = world.post(client, "/oauth2/token", &fields).await;
        let access = world.model.client_credentials(client, api, &SCOPES);
        // No request here has a proof.
        let is_bearer_allowed = world.model.values(client, "needs_dpop").is_empty();
        let expected = access.filter(|_| is_bearer_allowed).map(|access| Token {
            account: client,
            client,
            api,
            origin: Origin::Secret,
            access,
        });
        self.check_token(
            world,
            &format!("client credentials of {client}"),
            expected,
            &answer,
        );
        answer["access_token"].is_string()
    }

    async fn check_exchange(&mut self, world: &World, source: Token, jwt: &Value) {
        let door = format!("exchange of {source:?}");
        let api = "billing";
        let fields = [
            (
                "grant_type",
                "urn:ietf:params:oauth:grant-type:token-exchange",
            ),
            (
                "subject_token_type",
                "urn:ietf:params:oauth:token-type:access_token",
            ),
            ("subject_token", text(jwt)),
            ("resource", &address(api)),
        ];
        let answer = world.post(source.api, "/oauth2/token", &fields).await;
        let access = world
            .model
            .introspect(&source)
            .and_then(|_| world.model.exchange(&source, api, &SCOPES));
        let expected = access.map(|access| Token {
            account: source.account,
            client: source.api,
            api,
            origin: Origin::Exchange(Box::new(source)),
            access,
        });
        self.check_token(world, &door, expected, &answer);
    }

    /// Compares an answer with the expected token for an API, and keeps the token for the next
    /// check.
    fn check_token(&mut self, world: &World, door: &str, expected: Option<Token>, answer: &Value) {
        let jwt = &answer["access_token"];
        assert_eq!(jwt.is_string(), expected.is_some(), "{door}: {answer}");
        if let Some(mut token) = expected {
            token.access = token
                .access
                .limit(world.model.token_end_s(token.client, token.api));
            let claims = world.claims(jwt);
            assert_mapped_roles(world, door, token.api, &claims);
            assert_claims(world, door, &claims, &token.access);
            assert_eq!(claims["aud"], address(token.api), "{door}");
            assert_eq!(expiry(world, &claims), token.access.until_s, "{door}: exp");
            self.tokens.push((token, jwt.clone()));
        }
    }
}

impl Grant {
    async fn refresh(&self, world: &World) -> Option<Value> {
        let fields = [
            ("grant_type", "refresh_token"),
            ("refresh_token", self.refresh_token.as_str()?),
        ];
        Some(world.post(self.session.app, "/oauth2/token", &fields).await)
    }

    async fn check_refused(&self, world: &World, fault: &str) {
        let fault = format!("the login of {} to {} {fault}", self.user, self.session.app);
        let (status, _) = world.site.http().user_info(&self.access_token).await;
        assert_eq!(status, 401, "userinfo: {fault}");
        if let Some(answer) = self.refresh(world).await {
            assert!(answer["error"].is_string(), "refresh: {fault}");
        }
        if let Some(visitor) = &self.visitor {
            assert!(!visitor.clone().passes(PAGE).await, "proxy: {fault}");
        }
    }
}

async fn check_introspection(world: &World, token: &Token, jwt: &Value) {
    let door = format!("introspection of {token:?}");
    let answer = world
        .post(token.api, "/oauth2/introspect", &[("token", text(jwt))])
        .await;
    let expected = world.model.introspect(token);
    assert_eq!(
        answer["active"] == true,
        expected.is_some(),
        "{door}: {answer}"
    );
    if let Some(access) = expected {
        assert_claims(world, &door, &answer, &access);
    }
}

async fn check_saml(world: &World, user: Key, app: Key) -> bool {
    let door = format!("SAML login of {user}");
    let model = &world.model;
    let end = world
        .browser(user)
        .open(&format!("/saml/start?app={}", model.name(app)))
        .await;
    let response = parameter(&end, "SAMLResponse");
    let expected = model.login(user, app);
    assert_eq!(response.is_some(), expected.is_some(), "{door}: {end:?}");
    let Some((response, login)) = response.zip(expected) else {
        return false;
    };
    let xml = String::from_utf8(BASE64_STANDARD.decode(response).expect("base64")).expect("text");
    let attribute = |name| {
        let element = between(&xml, &format!(" Name=\"{name}\""), "</saml:Attribute>");
        element_texts(&element.unwrap_or_default(), "<saml:AttributeValue")
    };
    let claims =
        json!({ "sub": element_texts(&xml, "<saml:NameID").first(), "roles": attribute("roles") });
    assert_claims(world, &door, &claims, &login.app);
    let groups = model.groups(user);
    let names: BTreeSet<_> = groups
        .keys()
        .map(|group| model.name(group).to_owned())
        .collect();
    assert_eq!(attribute("groups"), names, "{door}");
    let [logged_in_s, end_s] = ["AuthnInstant", "SessionNotOnOrAfter"].map(|name| {
        let time = between(&xml, &format!("{name}=\""), "\"").expect(name);
        world.model_time(time.parse::<Timestamp>().expect("a time").seconds)
    });
    let until_s = login.app.until_s.min(logged_in_s + SESSION_S);
    assert_eq!(
        end_s,
        groups.into_values().fold(until_s, u64::min),
        "{door}: end of the session"
    );
    true
}

async fn check_preview(world: &World, user: Key, app: Key) {
    if !world.model.exists(user) || !world.model.exists(app) {
        return;
    }
    let door = format!("preview of {user} at {app}");
    let request = PreviewClaimsRequest {
        app: world.resource(app),
        account: world.resource(user),
        scope: scope(app),
        resource: resource(app),
    };
    let preview = SsoClient::new(world.site.admin.clone())
        .preview_claims(request)
        .await;
    let preview = preview.expect("a preview").into_inner();
    let expected = world.model.preview(user, app);
    assert_eq!(
        preview.refusal.is_empty(),
        expected.is_some(),
        "{door}: {preview:?}"
    );
    let Some(login) = expected else {
        return;
    };
    let parse = |json: &str| serde_json::from_str::<Value>(json).expect("JSON");
    let claims = if app == "crm" {
        let assertion = parse(&preview.assertion_json);
        json!({ "sub": assertion["NameID"], "roles": assertion["roles"] })
    } else {
        parse(&preview.id_token_json)
    };
    assert_claims(world, &door, &claims, &login.app);
    if let Some(access) = login.api {
        assert_claims(world, &door, &parse(&preview.access_token_json), &access);
    }
}

async fn check_deliveries(world: &World, app: Key) {
    let request = PreviewDeliveriesRequest {
        app: world.resource(app),
        protocol: "scim".to_owned(),
        ..PreviewDeliveriesRequest::default()
    };
    let plan = DeliveriesClient::new(world.site.admin.clone())
        .preview_deliveries(request)
        .await;
    let plan = plan.expect("a plan").into_inner().deliveries;
    let created = plan.iter().filter(|delivery| delivery.action == "create");
    let expected = USERS
        .into_iter()
        .filter(|user| world.model.is_delivered(user, app));
    assert_eq!(
        created
            .map(|delivery| delivery.name.as_str())
            .collect::<BTreeSet<_>>(),
        expected
            .map(|user| world.model.name(user))
            .collect::<BTreeSet<_>>(),
        "deliveries to {app}"
    );
}

/// Sends a user's browser through a login, and consents if asked.
async fn authorize(world: &World, user: Key, app: Key) -> End {
    let mut browser = world.browser(user);
    let path = world
        .client(app)
        .authorization(&[("scope", &scope(app)), ("resource", &resource(app))]);
    let end = browser.open(&path).await;
    if let End::Page { html, .. } = &end
        && html.contains(">Allow<")
    {
        return browser.press(html, "Allow", &[]).await;
    }
    end
}

fn scope(app: Key) -> String {
    match asked_api(app) {
        Some((_, scopes)) => format!("openid offline_access {}", scopes.join(" ")),
        None => "openid".to_owned(),
    }
}

fn resource(app: Key) -> String {
    asked_api(app)
        .map(|(api, _)| address(api))
        .unwrap_or_default()
}

fn parameter<'a>(end: &'a End, name: &str) -> Option<&'a str> {
    match end {
        End::App { parameters, .. } => parameters.get(name).map(String::as_str),
        End::Page { status, html } => {
            assert!(*status < 500, "{html}");
            None
        }
    }
}

/// Compares the subject, and the roles or the scopes of an API.
#[track_caller]
fn assert_mapped_roles(world: &World, door: &str, service: Key, claims: &Value) {
    let is_mapped = !world.model.values(service, "mapped_claim").is_empty();
    let expected = is_mapped.then(|| claims.get("roles").cloned().unwrap_or(json!([])));
    assert_eq!(
        claims["access"]["roles"],
        json!(expected),
        "{door}: mapped roles"
    );
}

fn assert_claims(world: &World, door: &str, claims: &Value, expected: &Access) {
    assert_eq!(claims["sub"], world.sub(expected.subject), "{door}: sub");
    let roles = claims["roles"].as_array().into_iter().flatten().map(text);
    let scopes = claims["scope"].as_str().unwrap_or_default().split(' ');
    let mut permissions: Vec<_> = scopes
        .filter(|scope| SCOPES.contains(scope))
        .chain(roles)
        .collect();
    permissions.sort_unstable();
    assert_eq!(
        permissions, expected.permissions,
        "{door}: roles and scopes"
    );
}

fn expiry(world: &World, claims: &Value) -> u64 {
    world.model_time(claims["exp"].as_i64().expect("an expiry"))
}

fn element_texts(xml: &str, start_tag: &str) -> BTreeSet<String> {
    xml.split(start_tag)
        .skip(1)
        .filter_map(|element| between(element, ">", "<"))
        .collect()
}
