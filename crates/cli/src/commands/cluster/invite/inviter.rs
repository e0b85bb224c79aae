//! Keeps an invitation open, and signs a certificate for the host that uses it.
//!
//! The *inviter* is this command, and the *invitee* is `quorid join` on the other host. They do not
//! connect to each other: the inviter polls the leader, which relays their messages. The invitee
//! first sends its public key and receives a certificate. Once it has installed that, it sends a
//! final request, with `settled` set.
//!
//! A request is rejected with `Refusal::Over` if the invitee cannot use the invitation any more.
//! `Refusal::Hosts` lets it try again; it covers bad host names and addresses, and failed signing.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use quorid_admin::json::terms::standard_actor;
use quorid_api::{
    ClusterView, Endpoint, Error, pem,
    proto::{
        HoldRequest, HoldResponse, Invitation, InvitedAnswer, InvitedRequest, invitation::Invited,
        invited_answer::Refusal,
    },
};
use quorid_net::{
    certs::{CertificateAuthority, LEAF_DAYS, NewCertificateSubject},
    named_server::NamedServer,
};
use rustls_pki_types::{CertificateDer, pem::PemObject as _};
use serde_json::json;
use sha2::{Digest as _, Sha256};
use tokio::time::{Instant, sleep};

use super::InviteCommandOptions;
use crate::commands::cert::manage;
use crate::shared::{
    context::Context,
    errors::{Cause, CommandFailure, CommandResult, IntoCommandFailure as _},
    record::time_of_seconds,
};

/// Interval at which the leader is polled for requests from the invitee.
const POLL_INTERVAL: Duration = Duration::from_millis(300);

/// Interval at which the inviting command renews its invitation at the leader while it waits for
/// other work, such as adding the server.
const RENEW_INTERVAL: Duration = Duration::from_secs(3);

/// An invitation that the running command keeps open at the leader.
pub(super) struct InviterSession<'a> {
    context: &'a Context,
    invitation: Invitation,
    invited: Invited,
    authority: CertificateAuthority,
    certificate_days: u32,
    /// Lifetime of the invitation. It starts again when a certificate is issued.
    lifetime: Duration,
    deadline: Instant,
    /// Name of each server in the cluster, and the host at which clients reach it.
    other_servers: Vec<(String, String)>,
    /// The host that has used the invitation, if any.
    invitee: Option<Invitee>,
    /// The invitee's last request and the answer to it, each authenticated with the invitation's
    /// secret.
    last_request: Vec<u8>,
    last_answer: Vec<u8>,
}

/// What the leader does with the invitation after an exchange of messages.
#[derive(Clone, Copy, PartialEq, Eq)]
enum AfterExchange {
    KeepOpen,
    Close,
}

struct Invitee {
    public_key: Vec<u8>,
    /// IP address from which the invitee connected.
    from: String,
    /// The last certificate issued to the invitee, as PEM.
    certificate: String,
}

/// Builds an answer that rejects the invitee's request.
pub(super) fn refused(refusal: Refusal, why: String) -> InvitedAnswer {
    InvitedAnswer {
        refusal: refusal.into(),
        why,
        ..InvitedAnswer::default()
    }
}

impl<'a> InviterSession<'a> {
    /// Checks that the certificate authority can sign certificates, and prints the invitation
    /// token.
    pub(super) async fn new(
        invited: Invited,
        args: &InviteCommandOptions,
        view: &ClusterView,
        context: &'a Context,
    ) -> CommandResult<Self> {
        let authority = args.ca.trusted_ca(context).await?;
        let ca_certs =
            pem::authorities(&context.ca).or_failure(CommandFailure::input, "cannot invite")?;
        let now = SystemTime::now().duration_since(UNIX_EPOCH);
        let fingerprints = ca_certs.iter().map(|ca| Sha256::digest(ca).to_vec());
        let servers = view.servers.iter();
        let invitation = Invitation {
            authorities: fingerprints.collect(),
            servers: servers
                .clone()
                .map(|server| server.client_address.clone())
                .collect(),
            cluster_id: view.cluster_id.clone(),
            expires: (now.unwrap_or_default() + args.valid).as_secs(),
            ..Invitation::new(invited.clone())
        };
        let inviter = Self {
            context,
            invitation,
            invited,
            authority,
            certificate_days: args.days,
            lifetime: args.valid,
            deadline: Instant::now() + args.valid,
            other_servers: servers
                .map(|server| (server.name.clone(), host_of(&server.client_address)))
                .collect(),
            invitee: None,
            last_request: Vec::new(),
            last_answer: Vec::new(),
        };
        inviter.print_token()?;
        Ok(inviter)
    }

    /// Allows the invited server's certificate to have the host names of the lost server that it
    /// replaces.
    pub(super) fn allow_hosts_of(&mut self, lost: &str) {
        self.other_servers.retain(|(name, _)| name != lost);
    }

    fn print_token(&self) -> CommandResult {
        let token = self.invitation.token();
        let expires = time_of_seconds(self.invitation.expires);
        if self.context.out.is_json() {
            let invited = standard_actor(&self.invited.to_string()).into_owned();
            let json = json!({ "invited": invited, "token": token, "expires": expires });
            return self.context.out.json(&json);
        }
        let where_to_run = match &self.invited {
            Invited::Server(_) => "on the new host, as root",
            Invited::Operator(_) => "on the new admin's computer",
        };
        self.context.out.note(&format!(
            "run the next line {where_to_run}: it works once and expires at {expires}; keep this command \
             running in the meantime"
        ));
        self.context.out.line(format!("quorid join {token}"))
    }

    /// Issues a certificate to the first host that uses the invitation token, again on each retry,
    /// and rejects all other hosts. Returns the invitee's final request, which it sends once it has
    /// written all its files.
    pub(super) async fn certify(&mut self) -> CommandResult<InvitedRequest> {
        loop {
            let (request, from) = self.next_request().await?;
            let has_same_key = |invitee: &Invitee| invitee.public_key == request.public_key;
            let is_final = request.settled && self.invitee.as_ref().is_some_and(has_same_key);
            let answer = if is_final {
                match self.address_error(&request) {
                    None => return Ok(request),
                    Some(why) => refused(Refusal::Hosts, why),
                }
            } else {
                self.certificate_for(&request, from)?
            };
            self.answer(&answer).await;
        }
    }

    /// Explains why the invited server's addresses are invalid. None if they are valid. The
    /// addresses are checked because they are part of commands that users paste into a shell.
    fn address_error(&self, request: &InvitedRequest) -> Option<String> {
        let Invited::Server(name) = &self.invited else {
            return None;
        };
        let server = NamedServer {
            name: name.clone(),
            client_address: request.client_address.clone(),
            peer_address: request.peer_address.clone(),
        };
        server.check().err().map(|why| why.to_string())
    }

    /// Answers a request from the IP address `from` with a certificate or a refusal. The invitation
    /// is bound to the first public key that gets a certificate.
    fn certificate_for(
        &mut self,
        request: &InvitedRequest,
        from: String,
    ) -> CommandResult<InvitedAnswer> {
        let invited = &self.invited;
        if let Some(invitee) = &self.invitee
            && invitee.public_key != request.public_key
        {
            let first = &invitee.from;
            self.context.out.warn(&format!(
                "{from} also has the token for {invited}, which was already used from {first}; if you do not \
                 recognize one of these IP addresses, run: {}",
                revoke_command(invited)
            ));
            let why = format!("it was already used from {first}");
            return Ok(refused(Refusal::Over, why));
        }
        if let Some(why) = host_conflict(&self.other_servers, &request.hosts, &from) {
            return Ok(refused(Refusal::Hosts, why));
        }
        let applicant = match invited {
            Invited::Server(name) => NewCertificateSubject::Server {
                name,
                hosts: &request.hosts,
            },
            Invited::Operator(name) => NewCertificateSubject::Admin(name),
        };
        let signed =
            self.authority
                .sign_for(&applicant, &request.public_key, self.certificate_days);
        let certificate = match signed {
            Ok(certificate) => certificate,
            Err(error) => return Ok(refused(Refusal::Hosts, error.to_string())),
        };
        let authorities = std::fs::read_to_string(&self.context.ca);
        let authorities = authorities.or_cannot_read("the CA certificate")?;
        let hosts = match request.hosts.as_slice() {
            [] => String::new(),
            hosts => format!(" for {}", hosts.join(", ")),
        };
        self.context.out.note(&format!(
            "{invited} connected from {from}, and received a certificate{hosts}"
        ));
        // Extend the invitation, so that the invitee has time to complete its installation.
        self.deadline = Instant::now() + self.lifetime;
        self.invitee = Some(Invitee {
            public_key: request.public_key.clone(),
            from,
            certificate: certificate.clone(),
        });
        Ok(InvitedAnswer {
            certificate,
            authorities,
            ..InvitedAnswer::default()
        })
    }

    /// Waits for a new request from the invitee. Returns it with the sender's IP address.
    async fn next_request(&mut self) -> CommandResult<(InvitedRequest, String)> {
        loop {
            match self.exchange(AfterExchange::KeepOpen).await {
                Ok(relayed) if relayed.request != self.last_request => {
                    // Ignore a request that is not authenticated with the invitation's secret.
                    if let Some(request) = self.invitation.open_request(&relayed.request) {
                        self.last_request = relayed.request;
                        self.last_answer.clear();
                        return Ok((request, host_of(&relayed.client_address)));
                    }
                }
                // No new request has arrived, or the cluster is unavailable, for example without a
                // leader.
                Ok(_) | Err(Error::Unavailable(_)) => {}
                Err(error) => return Err(error.into()),
            }
            if Instant::now() >= self.deadline {
                let _ = self.exchange(AfterExchange::Close).await;
                return Err(self.expired());
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    fn expired(&self) -> CommandFailure {
        let invited = &self.invited;
        match &self.invitee {
            None => {
                let why = format!("the invitation for {invited} expired unused");
                CommandFailure::check_failed(Cause::Invitation, why).hint("create a new invitation")
            }
            Some(Invitee { from, .. }) => {
                let why = format!(
                    "{invited} has a certificate, but `quorid join` did not finish on {from}"
                );
                CommandFailure::check_failed(Cause::Invitation, why).hint(format!(
                    "{}, and then create a new invitation",
                    revoke_command(invited)
                ))
            }
        }
    }

    /// Runs a future, and keeps the invitation open at the leader until the future completes.
    pub(super) async fn while_open<T>(&self, future: impl Future<Output = T>) -> T {
        let keep_alive = async {
            loop {
                // A failed renewal of the invitation is ignored, because the next round of the loop
                // tries again.
                let _ = self.exchange(AfterExchange::KeepOpen).await;
                sleep(RENEW_INTERVAL).await;
            }
        };
        tokio::select! {
            done = future => done,
            never = keep_alive => never,
        }
    }

    /// Stores renewals (certificates signed in advance) for the new member, if the cluster manages
    /// its certificates and `--days` is the default. A failure does not undo the join.
    pub(super) async fn add_renewals(&self, name: &str) {
        let client = &self.context.client;
        let Some(invitee) = &self.invitee else { return };
        let (Ok(status), Ok(certificate)) = (
            client.certificates().await,
            CertificateDer::from_pem_slice(invitee.certificate.as_bytes()),
        ) else {
            return;
        };
        // The cluster manages its certificates if it keeps the CA key or a server has renewals.
        let mut servers = status.servers.iter();
        let is_managed =
            !status.ca_key.is_empty() || servers.any(|server| server.renewals_signed_ms > 0);
        if is_managed
            && self.certificate_days == LEAF_DAYS
            && let Err(failure) =
                manage::renew(client, &self.authority, status, name, &certificate).await
        {
            let why = failure.message;
            self.context.out.warn(&format!(
                "the certificate of {name} will not renew automatically: {why}; try: quorid cert manage"
            ));
        }
    }

    /// Tells the invitee that it has joined the cluster. If this message is lost, the invitee
    /// detects that itself.
    pub(super) async fn confirm_joined(self) {
        self.close(&InvitedAnswer::default()).await;
    }

    /// Answers the invitee's last request, and closes the invitation.
    pub(super) async fn close(mut self, answer: &InvitedAnswer) {
        self.seal(answer);
        let _ = self.exchange(AfterExchange::Close).await;
    }

    /// Answers the invitee's last request.
    pub(super) async fn answer(&mut self, answer: &InvitedAnswer) {
        self.seal(answer);
        // Ignore a failure: the next renewal of the invitation sends the answer again.
        let _ = self.exchange(AfterExchange::KeepOpen).await;
    }

    /// Authenticates `answer` with the invitation's secret, and keeps it for the next `exchange`.
    fn seal(&mut self, answer: &InvitedAnswer) {
        self.last_answer = self.invitation.seal_answer(&self.last_request, answer);
    }

    /// Sends the last answer for the invitee to the leader, and fetches the invitee's latest
    /// request. This also renews the invitation, and is how a newly elected leader learns of it.
    async fn exchange(&self, then: AfterExchange) -> Result<HoldResponse, Error> {
        let hold = HoldRequest {
            invitation_id: self.invitation.id(),
            invited: self.invited.to_string(),
            request: self.last_request.clone(),
            answer: self.last_answer.clone(),
            last: then == AfterExchange::Close,
        };
        self.context.client.hold_invitation(hold).await
    }
}

/// Returns an error message if clients reach another server at one of `hosts`, because the new
/// server could then impersonate it. `localhost` and the invitee's own IP address, `from`, are
/// exempt, so that servers on the same host can share an address.
fn host_conflict(
    other_servers: &[(String, String)],
    hosts: &[String],
    from: &str,
) -> Option<String> {
    let is_requested = |host: &String| hosts.iter().any(|known| known.eq_ignore_ascii_case(host));
    let mut other_servers = other_servers.iter();
    let (name, host) = other_servers
        .find(|(_, host)| is_requested(host) && host != from && host != "localhost")?;
    Some(format!("clients reach server {name} at {host}"))
}

/// Host name or IP address in the address of a server, without the port.
pub(crate) fn host_of(address: &str) -> String {
    let endpoint = address.parse::<Endpoint>();
    endpoint.map_or_else(|_| address.to_owned(), |uri| uri.host().to_owned())
}

fn revoke_command(invited: &Invited) -> String {
    let role = match invited {
        Invited::Server(_) => "server",
        Invited::Operator(_) => "admin",
    };
    format!("quorid cluster revoke {role} {}", invited.name())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_another_server_itself_gets_a_certificate_for_its_host() {
        let other_servers = [
            ("s1".to_owned(), host_of("10.0.0.1:7400")),
            ("s2".to_owned(), host_of("[fd00::2]:7400")),
            ("s3".to_owned(), host_of("S3.lan:7400")),
        ];
        for (host, from, is_refused) in [
            ("10.0.0.1", "10.0.0.4", true),
            ("10.0.0.1", "10.0.0.1", false),
            ("fd00::2", "fd00::4", true),
            ("s3.lan", "10.0.0.4", true),
            ("10.0.0.4", "10.0.0.4", false),
        ] {
            let hosts = ["s4.lan".to_owned(), host.to_owned()];
            let refused = host_conflict(&other_servers, &hosts, from);
            assert_eq!(refused.is_some(), is_refused, "{host} from {from}");
        }
    }
}
