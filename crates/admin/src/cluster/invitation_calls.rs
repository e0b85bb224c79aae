//! gRPC service `quorid.v1.Invitations`, which relays messages between the command that invites a
//! new server and that server.
//!
//! The inviting admin keeps the invitation open with `Hold`. The invited host submits a certificate
//! request with `Take`. `Hold` returns that request to the admin, a later `Hold` delivers the
//! answer, and a later `Take` fetches it. Both messages are authenticated with the invitation's
//! secret, which no server knows.

use quorid_api::proto::{
    HoldRequest, HoldResponse, SharedMailSettings, SharedSettings, TakeRequest, TakeResponse,
};
use quorid_outbound::email::EmailSettings;
use quorid_service::{Exchange, InvitationId, InviteCommandMessage};

use crate::{
    call::{Call, CallResult},
    status::RequestError,
};

impl Call<'_> {
    pub(crate) async fn hold(self, request: HoldRequest) -> CallResult<HoldResponse> {
        let id = id(&request.invitation_id)?;
        let exchange = Exchange {
            request: request.request,
            answer: request.answer,
        };
        let message = InviteCommandMessage {
            answer: (!exchange.answer.is_empty()).then_some(exchange),
            last: request.last,
        };
        let invitations = self.service.invitations();
        let waiting = invitations.renew(self.caller, id, &request.invited, message);
        let response = waiting.await?.map(|waiting| HoldResponse {
            request: waiting.request,
            client_address: waiting.from.to_string(),
        });
        self.at_current_revision(response.unwrap_or_default())
    }

    pub(crate) async fn take(self, request: TakeRequest) -> CallResult<TakeResponse> {
        let id = id(&request.invitation_id)?;
        let invitations = self.service.invitations();
        let taken = invitations.submit_request(self.caller, &id, request.request)?;
        let shared = &self.frontend.shared;
        // This call needs no login, so addresses and email settings are sent only after the
        // inviting admin has answered the certificate request.
        let private_settings = match taken.answer {
            None => SharedSettings::default(),
            Some(_) => SharedSettings {
                client_listen: shared.client_listen.clone(),
                peer_listen: shared.peer_listen.clone(),
                ldap_listen: shared.ldap_listen.clone(),
                http_listen: shared
                    .http
                    .as_ref()
                    .map_or_else(String::new, |http| http.listen.clone()),
                http_proxies: shared
                    .http
                    .iter()
                    .flat_map(|http| &http.proxies)
                    .map(ToString::to_string)
                    .collect(),
                url: self.frontend.url().unwrap_or_default(),
                fallback: Some(shared.fallback.clone()),
                mail: shared.mail.as_ref().map(shared_email),
                language: shared.language.to_owned(),
                floating_ip: self.frontend.entrance.floating_ip(),
                has_acme: self
                    .service
                    .certificates()
                    .stored()
                    .is_ok_and(|stored| stored.acme.is_some()),
                ..SharedSettings::default()
            },
        };
        self.at_current_revision(TakeResponse {
            held: taken.is_open,
            answer: taken.answer.unwrap_or_default(),
            settings: Some(SharedSettings {
                access: shared.access.to_string(),
                self_rename: shared.self_rename,
                heartbeat_ms: shared.timing.heartbeat_ms,
                election_min_ms: shared.timing.election_min_ms,
                election_max_ms: shared.timing.election_max_ms,
                ldap_base: shared.ldap_base.clone(),
                ldap_ports: shared.ldap_ports.clone(),
                password_length_min: shared.password_length_min.unwrap_or_default() as u64,
                has_password_length_min: shared.password_length_min.is_some(),
                ..private_settings
            }),
        })
    }
}

/// Converts email settings to those that a new server gets. Password and client secret are not
/// among them.
#[must_use]
pub fn shared_email(email: &EmailSettings) -> SharedMailSettings {
    let authorities = email.authorities.as_ref();
    let oauth = email.oauth.as_ref();
    SharedMailSettings {
        server: email.server(),
        from: email.from.to_string(),
        tls: email.tls.as_str().to_owned(),
        user: email.user.clone().unwrap_or_default(),
        authorities: authorities.map_or_else(String::new, |path| path.display().to_string()),
        token_address: oauth.map_or_else(String::new, |oauth| oauth.token_address.clone()),
        client_id: oauth.map_or_else(String::new, |oauth| oauth.client_id.clone()),
        scope: oauth.map_or_else(String::new, |oauth| oauth.scope.clone()),
    }
}

fn id(bytes: &[u8]) -> Result<InvitationId, RequestError> {
    InvitationId::try_from(bytes).map_err(|_| {
        let why = format!("invitation_id must be 32 bytes, not {}", bytes.len());
        RequestError::Message(why)
    })
}
