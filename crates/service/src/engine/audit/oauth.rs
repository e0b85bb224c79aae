//! Events and audit lines for the requests of OAuth clients that propose no command.

use std::fmt::Display;

use quorid_directory::{
    ChangeAuthor, DirectoryObject, LoginMethod, ObjectId, TokenId,
    events::{Event, EventKind, LoginFailure, LoginWay},
};
use quorid_oidc::OauthAccessTokenClaims;
use quorid_runtime::audit::{AuditLine, AuditedRequestOutcome};

use super::{LoginDetails, operations::object_line};
use crate::{Audit, AuthenticatedClient, Caller, GrantError, GrantRefusal, SsoApp, providers};

/// Maximum length of a client id in a line, in characters.
const CLIENT_ID_MAX: usize = 200;
/// Minimum time between two events for registrations of one app, in ms. Anybody can register, and
/// no budget limits successes.
const REGISTRATION_PAUSE_MS: u64 = 5 * 60 * 1_000;

/// An M2M token or an exchanged token.
#[derive(Clone, Copy)]
pub(crate) struct IssuedToken<'a> {
    pub(crate) action: &'static str,
    pub(crate) subject: &'a DirectoryObject,
    pub(crate) api: Option<ObjectId>,
    /// The sign-in method and the session of the subject, if that is a user.
    pub(crate) login: Option<(LoginMethod, TokenId)>,
    pub(crate) claims: &'a OauthAccessTokenClaims,
    /// Whether a command has stored the token, as for the admin API.
    pub(crate) has_command: bool,
}

impl<'a> Audit<'a> {
    /// Records a token. The event has no `jti`, so that repeats are combined.
    pub(crate) fn token_issued(
        self,
        caller: &Caller,
        client: &AuthenticatedClient,
        token: IssuedToken<'_>,
    ) {
        let mut event = Event {
            account: Some(token.subject.id),
            app: Some(client.app.id),
            target: token.api,
            action: token.action.to_owned(),
            ..self.new_event(EventKind::Token, caller)
        };
        if let Some((method, session)) = token.login {
            event.method = Some(method.into());
            event.session = Some(session);
        } else if let Some(secret) = client.secret_id() {
            event.method = Some(LoginWay::ClientSecret);
            event.session = Some(secret);
        }
        self.write_line(caller, &event, || {
            let claims = token.claims;
            let api = claims.api.as_ref();
            let mut added = vec![format!("token {}", claims.id)];
            added.extend(api.map(|api| format!("audience {}", api.audience)));
            added.push(format!("scope {}", claims.scope()));
            Some(AuditLine {
                action: token.action,
                outcome: AuditedRequestOutcome::Done,
                actor: ChangeAuthor::Account(client.app.id).to_string(),
                actor_login_name: client.app.login_name.clone(),
                token: client.credential.clone().unwrap_or_default(),
                app: client.app.login_name.clone(),
                added,
                revision: api.map_or(0, |api| api.revision),
                ..object_line(token.subject)
            })
        });
        if !token.has_command || !self.derives_events() {
            self.service.events().record(event);
        }
    }

    /// Records that registration has handed out a client id.
    pub(crate) fn client_registered(self, caller: &Caller, client_id: &str) {
        let request = self.client_request(caller, "register_client", client_id);
        let event = request.event(EventKind::AdminAction);
        request.write_line(&event, None);
        let Some(app) = event.app else {
            return;
        };
        let mut registrations = self.state.registrations.lock();
        registrations.retain(|_, last| event.time < last.after(REGISTRATION_PAUSE_MS));
        if registrations.contains_key(&app) {
            return;
        }
        registrations.insert(app, event.time);
        drop(registrations);
        self.service.events().record(event);
    }

    /// Records a denied request of an app. The client id is the one that the request has claimed.
    pub fn client_refused(
        self,
        caller: &Caller,
        action: &'static str,
        client_id: &str,
        reason: &dyn Display,
    ) {
        let request = self.client_request(caller, action, client_id);
        let event = request.event(EventKind::Denial);
        request.write_line(&event, Some(reason));
        self.service.events().record(event);
    }

    /// Like [`client_refused`](Self::client_refused), for an error of OAuth. `code` is the error
    /// code that the client gets.
    pub fn grant_refused(
        self,
        caller: &Caller,
        action: &'static str,
        client_id: &str,
        error: &GrantError,
        code: &'static str,
    ) {
        if let Some(event) = self.denied_app_login(caller, error) {
            let reason = error.to_string();
            let details = LoginDetails {
                reason: Some(&reason),
                ..LoginDetails::default()
            };
            self.record_login(caller, event, details);
            return;
        }
        let request = self.client_request(caller, action, client_id);
        let mut event = request.event(EventKind::Denial);
        code.clone_into(&mut event.detail);
        if ["issue_token", "exchange_token"].contains(&action)
            && let Some(client) = &request.client
            && let Some(failure) = self.token_failure(client, error)
        {
            event.kind = EventKind::Token;
            event.account = Some(client.id);
            event.failure = Some(failure);
        }
        request.write_line(&event, Some(error));
        // The check of the secret has recorded a failed login.
        if !matches!(error, GrantError::WrongSecret { .. }) {
            self.service.events().record(event);
        }
    }

    /// Records a failed login via an identity provider, whose name is the one in the request.
    pub fn provider_refused(self, caller: &Caller, provider: &str, error: &providers::Error) {
        let request = ClientRequest {
            audit: self,
            caller,
            action: "provider_login",
            client_id: provider,
            client: None,
        };
        let mut event = request.event(EventKind::Denial);
        event.method = Some(LoginWay::Provider);
        request.write_line(&event, Some(error));
        if !error.has_login_event() {
            self.service.events().record(event);
        }
    }

    /// The event for a code or a refresh token whose user has no access to the app.
    fn denied_app_login(self, caller: &Caller, error: &GrantError) -> Option<Event> {
        let (GrantError::Code(why) | GrantError::RefreshToken(why) | GrantError::DeviceCode(why)) =
            error
        else {
            return None;
        };
        let GrantRefusal::NoAccess {
            user,
            app,
            session,
            method,
            refusal,
        } = *why
        else {
            return None;
        };
        Some(Event {
            account: Some(user),
            app: Some(app),
            session: Some(session),
            method: method.map(LoginWay::from),
            failure: Some(refusal.into()),
            // The request usually comes from the app's server, whose address the user may not see.
            address: None,
            ..self.new_event(EventKind::AppLogin, caller)
        })
    }

    /// The failure that fits a denied token request of a known client, if one does.
    fn token_failure(self, client: &SsoApp, error: &GrantError) -> Option<LoginFailure> {
        if let GrantError::Api(refusal) = error {
            return Some((*refusal).into());
        }
        if matches!(error, GrantError::Flow(_)) {
            return Some(LoginFailure::AppClosed);
        }
        if matches!(error, GrantError::UnknownTarget(_)) {
            return Some(LoginFailure::NoApiAccess);
        }
        let block = client.account.login_block(self.service.clock.now());
        block.map(LoginFailure::from)
    }

    fn client_request(
        self,
        caller: &'a Caller,
        action: &'static str,
        client_id: &'a str,
    ) -> ClientRequest<'a> {
        ClientRequest {
            audit: self,
            caller,
            action,
            client_id,
            client: self.service.sso().claimed_client(client_id),
        }
    }
}

/// A request that anybody can make in the name of a client.
struct ClientRequest<'a> {
    audit: Audit<'a>,
    caller: &'a Caller,
    action: &'static str,
    /// The claimed client id. It is the client's own text, so no event has it.
    client_id: &'a str,
    /// The client with that id, enabled or not.
    client: Option<SsoApp>,
}

impl ClientRequest<'_> {
    fn event(&self, kind: EventKind) -> Event {
        Event {
            app: self.client.as_ref().map(|client| client.id),
            action: self.action.to_owned(),
            ..self.audit.new_event(kind, self.caller)
        }
    }

    /// Writes the line, within the rate limit for denials. A request without a `refusal` succeeded.
    fn write_line(&self, event: &Event, refusal: Option<&dyn Display>) {
        self.audit.write_line(self.caller, event, || {
            let app = self.client.as_ref().map(|client| client.login_name.clone());
            let mut line = AuditLine {
                action: self.action,
                outcome: AuditedRequestOutcome::Done,
                actor_login_name: self.client_id.chars().take(CLIENT_ID_MAX).collect(),
                app: app.unwrap_or_default(),
                left_out: self.audit.admit_refusal()?,
                is_anonymous: true,
                ..AuditLine::default()
            };
            if let Some(reason) = refusal {
                line.outcome = AuditedRequestOutcome::Refused;
                line.set_reason(&reason.to_string());
            }
            Some(line)
        });
    }
}
