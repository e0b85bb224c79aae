//! `quorid join`: uses an invitation to become a server or an admin. The private key is generated
//! on this host and never leaves it.
//!
//! The *inviter* is a running `quorid cluster invite` or `quorid admin invite`, and this command is
//! the *invitee*. The servers relay messages between the two. The invitee first asks for a
//! certificate. Once that is installed, it repeats the request with `settled` set, which lets the
//! inviter add a new server to the cluster.

use std::{
    io::{self, IsTerminal as _},
    net::UdpSocket,
    time::Duration,
};

use clap::Args;
use quorid_api::{
    Client, ClientConfig, Error, TlsError,
    proto::{
        Invitation, InvitedAnswer, InvitedRequest, SharedSettings, TakeRequest,
        invitation::Invited, invited_answer::Refusal,
    },
    tls::Remedy,
};
use quorid_lab::interrupted;
use quorid_net::{
    certs::{self, CertError, NewCertificateSubject, write_file},
    named_server::NamedServer,
};
use serde_json::json;
use tokio::time::{Instant, sleep};

use crate::{
    commands::health::{is_ready, wait_ready_for_browsers},
    shared::{
        errors::{Cause, CommandFailure, CommandResult, IntoCommandFailure as _},
        installation::{
            LaunchMethod, LocalServerInstallation, ServerInstallOptions, admin::ClientDirOption,
            keepalived::FloatingIp,
        },
        run::runtime,
        terminal::{CliOutputWriter, escape, escape_path},
    },
};

pub(crate) const EXAMPLES: &str = "\
Examples:
  quorid join quorid1-...                    run as root to add a server, or as yourself to become an admin
  quorid join < token.txt                    hides the token from other users of this host

`quorid cluster invite` and `quorid admin invite` print the full `quorid join` command. Keep the invite command
running until `quorid join` has finished. If `quorid join` is interrupted, run it again.";

/// Interval between polls for the inviter's answer, and for the server's readiness.
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// Time without a message from `quorid cluster invite` or `quorid admin invite` after which that
/// command is assumed to have exited. Longer than it needs to find a new leader.
const INVITER_TIMEOUT: Duration = Duration::from_secs(5);

/// Time for a member to find its leader and catch up. It keeps trying after the command fails.
const READY_TIMEOUT: Duration = Duration::from_secs(60);

#[derive(Args, Debug)]
pub(crate) struct JoinClusterArgs {
    /// Invitation token; if omitted, it is read from standard input
    token: Option<String>,
    /// When joining as a server: host name or IP address at which clients and other servers reach
    /// this host; the first value is the advertised address [default: the IP address from which
    /// this host reaches the cluster]
    #[arg(long = "host", value_name = "HOST")]
    hosts: Vec<String>,
    #[command(flatten)]
    install: ServerInstallOptions,
    #[command(flatten)]
    admin: ClientDirOption,
}

pub(crate) fn run(args: &JoinClusterArgs, out: CliOutputWriter) -> CommandResult {
    let token = match &args.token {
        Some(token) => token.clone(),
        None => read_token()?,
    };
    let invitation = Invitation::parse(&token).map_err(|error| {
        CommandFailure::usage(error.to_string())
            .hint("copy the whole line that the invite command printed")
    })?;
    runtime()?.block_on(async {
        tokio::select! {
            biased;
            done = join(&invitation, args, out) => done,
            () = interrupted() => Err(CommandFailure::interrupted()),
        }
    })
}

fn read_token() -> CommandResult<String> {
    if io::stdin().is_terminal() {
        return Err(CommandFailure::usage("the token is missing")
            .hint("quorid cluster invite NAME, as an admin, to get a token"));
    }
    quorid_formats::text::read_text(io::stdin()).or_cannot_read("the token")
}

/// Fails if the name of the invited server or admin cannot be in a certificate. This is checked
/// before any file is written, because file names contain the name.
pub(crate) fn check_invited(invited: &Invited) -> Result<(), CertError> {
    match invited {
        Invited::Server(name) => certs::check_server_name(name),
        Invited::Operator(name) => certs::check_applicant(&NewCertificateSubject::Admin(name)),
    }
}

async fn join(
    invitation: &Invitation,
    args: &JoinClusterArgs,
    out: CliOutputWriter,
) -> CommandResult {
    if let Some(invited) = &invitation.invited {
        check_invited(invited)?;
    }
    let config = ClientConfig::new(&invitation.servers).with_tls(invitation.tls());
    let invitee = InviteeClient {
        invitation,
        client: Client::new(config)?,
        base_request: InvitedRequest::of_new_run(),
    };
    match &invitation.invited {
        Some(Invited::Server(name)) => join_as_server(&invitee, name, args, out).await,
        Some(Invited::Operator(name)) => join_as_admin(&invitee, name, args, out).await,
        None => Err(CommandFailure::usage(
            "the token is not a server or admin invitation",
        )),
    }
}

async fn join_as_server(
    invitee: &InviteeClient<'_>,
    name: &str,
    args: &JoinClusterArgs,
    out: CliOutputWriter,
) -> CommandResult {
    let hosts = if args.hosts.is_empty() {
        vec![invitee.own_address()?]
    } else {
        args.hosts.clone()
    };
    certs::check_applicant(&NewCertificateSubject::Server {
        name,
        hosts: &hosts,
    })?;
    args.install.files.check_certificate(None)?;
    let invitation_id = invitee.invitation.id_text();
    let installed = LocalServerInstallation::begin(&args.install, name, Some(&invitation_id))?;
    let server = installed.server(&hosts[0]);
    server
        .check()
        .or_failure(CommandFailure::usage, "cannot join as this server")?;
    // An earlier run of `quorid join` may have been interrupted when the server was already a
    // member of the cluster. Then the server is running, or only has to be started. `started` is
    // `None` if the user starts the server later.
    let started = if installed.is_running() && is_ready(&installed.config()).await {
        Some(LaunchMethod::AlreadyRunning)
    } else if installed.config().exists() && invitee.is_member(&server).await? {
        resume(&installed, args.install.no_start).await?
    } else {
        let starts_later = args.install.no_start;
        become_member(invitee, &installed, &server, hosts, starts_later, out).await?
    };
    installed.finish()?;
    let file = installed.config();
    if out.is_json() {
        return out.json(&json!({
            "server": name,
            "config": file,
            "member": started.is_some(),
            "process": started.and_then(|started| started.process()),
        }));
    }
    out.line(match started {
        None => format!(
            "{name} has its certificate; start it with: quorid serve --config {}",
            escape_path(&file)
        ),
        Some(started) => format!(
            "{name} is a member of cluster {}, and serves clients at {}{}",
            escape(&invitee.invitation.cluster_id),
            escape(&server.client_address),
            started.as_process()
        ),
    })
}

/// Gets a certificate for the invited server, writes the server's files, and starts the server.
/// Returns None if the user starts it later.
async fn become_member(
    invitee: &InviteeClient<'_>,
    installed: &LocalServerInstallation,
    server: &NamedServer,
    hosts: Vec<String>,
    starts_later: bool,
    out: CliOutputWriter,
) -> CommandResult<Option<LaunchMethod>> {
    let request = InvitedRequest {
        public_key: certs::key_of(&installed.certificate().key)?,
        hosts,
        client_address: server.client_address.clone(),
        peer_address: server.peer_address.clone(),
        starts_later,
        ..invitee.base_request.clone()
    };
    let (answer, shared) = invitee.require_answer(&request).await?;
    let config = installed.configuration(server, "join = true", &shared);
    installed.write(&answer.certificate, &answer.authorities, &config)?;
    // Warn about features that the other servers have and this one is missing.
    out.warn_all(installed.gaps(&shared));
    let settled = InvitedRequest {
        settled: true,
        ..request
    };
    if starts_later {
        // All files are written, so it does not matter if this message to the inviter is lost.
        let _ = invitee.ask(&settled).await;
        return Ok(None);
    }
    let started = installed.start()?;
    // The server is running, so the inviter can now add it to the cluster.
    let joined = match invitee.ask(&settled).await {
        Ok(Some(_)) => Ok(()),
        // The inviter's answer was lost, for example in a leader failure. The new server is ready,
        // so it has joined the cluster anyway.
        Ok(None) if is_ready(&installed.config()).await => Ok(()),
        Ok(None) => Err(inactive_invitation()),
        Err(failure) => Err(failure),
    };
    if let Err(failure) = joined {
        // Stop the new server, because the user may give it another address for the next try.
        started.stop()?;
        return Err(failure);
    }
    let has_floating_ip = share_floating_ip(installed, &shared, out);
    wait_ready(installed).await?;
    if (has_floating_ip || shared.has_acme)
        && let Err(failure) = wait_ready_for_browsers(&installed.config(), has_floating_ip).await
    {
        out.warn(&format!(
            "browsers cannot use this server yet: {}",
            failure.message
        ));
    }
    Ok(Some(started))
}

/// Configures keepalived as on the other hosts. Returns whether it was started.
fn share_floating_ip(
    installed: &LocalServerInstallation,
    shared: &SharedSettings,
    out: CliOutputWriter,
) -> bool {
    // There is no address to parse if the cluster has no floating IP.
    let Ok(address) = shared.floating_ip.parse() else {
        return false;
    };
    let floating = FloatingIp::new(address, None);
    let started = floating.and_then(|floating| floating.install(&installed.config()));
    if let Err(failure) = &started {
        out.warn(&format!(
            "this host cannot take over the floating IP: {}; fix the problem, then run: quorid \
             keepalived {address} --install",
            failure.message
        ));
    }
    started.is_ok()
}

/// Starts a server that became a member during an earlier run. The invitation may have ended, and
/// the cluster may have no majority without this server.
async fn resume(
    installed: &LocalServerInstallation,
    starts_later: bool,
) -> CommandResult<Option<LaunchMethod>> {
    if starts_later {
        return Ok(None);
    }
    let started = installed.start()?;
    wait_ready(installed).await?;
    Ok(Some(started))
}

/// Waits until the server can serve logins.
async fn wait_ready(installed: &LocalServerInstallation) -> CommandResult {
    let deadline = Instant::now() + READY_TIMEOUT;
    while !is_ready(&installed.config()).await {
        if Instant::now() >= deadline {
            let why = "the server is a member of the cluster and was started, but is not ready yet";
            return Err(CommandFailure::unavailable(Cause::Unavailable, why)
                .hint(installed.log_command())
                .hint("run the same command again to keep waiting"));
        }
        sleep(POLL_INTERVAL).await;
    }
    Ok(())
}

async fn join_as_admin(
    invitee: &InviteeClient<'_>,
    name: &str,
    args: &JoinClusterArgs,
    out: CliOutputWriter,
) -> CommandResult {
    let folder = args.admin.begin()?;
    let files = folder.certificate(name);
    let request = InvitedRequest {
        public_key: certs::key_of(&files.key)?,
        ..invitee.base_request.clone()
    };
    let (answer, _) = invitee.require_answer(&request).await?;
    write_file(&files.certificate, &answer.certificate, 0o644, true)?;
    write_file(&folder.dir.join("ca.crt"), &answer.authorities, 0o644, true)?;
    folder.write_config(name, &invitee.invitation.servers)?;
    let settled = InvitedRequest {
        settled: true,
        ..request
    };
    // All files are written, so it does not matter if this message to the inviter is lost.
    let _ = invitee.ask(&settled).await;
    let config = folder.dir.join("client.toml");
    let path = escape_path(&config);
    let text = format!("credentials for admin {name} saved to {path}; try: quorid cluster status");
    out.result(&json!({ "admin": name, "config": config }), text)
}

/// Client with which an invitee sends requests to the command that invited it.
struct InviteeClient<'a> {
    invitation: &'a Invitation,
    client: Client,
    /// Fields shared by all requests during one run of `quorid join`.
    base_request: InvitedRequest,
}

impl InviteeClient<'_> {
    /// Sends a request to the inviter, and repeats it until there is an answer. Returns the answer
    /// and the settings that the servers share, or `None` if the inviter is not running. Fails if
    /// the inviter rejects the request.
    async fn ask(
        &self,
        request: &InvitedRequest,
    ) -> CommandResult<Option<(InvitedAnswer, SharedSettings)>> {
        let sealed = self.invitation.seal_request(request);
        let mut inviter_last_seen = Instant::now();
        loop {
            let request = TakeRequest {
                invitation_id: self.invitation.id(),
                request: sealed.clone(),
            };
            let response = self.client.take_invitation(request).await;
            let response = response.map_err(connection_failure)?;
            if let Some(answer) = self.invitation.open_answer(&sealed, &response.answer) {
                return match refusal(&answer) {
                    None => Ok(Some((answer, response.settings.unwrap_or_default()))),
                    Some(refused) => Err(refused),
                };
            }
            // `held` means that an inviter still keeps the invitation open.
            if response.held {
                inviter_last_seen = Instant::now();
            } else if inviter_last_seen.elapsed() >= INVITER_TIMEOUT {
                return Ok(None);
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    /// Like [`ask`](Self::ask), but fails if the inviting command is not running.
    async fn require_answer(
        &self,
        request: &InvitedRequest,
    ) -> CommandResult<(InvitedAnswer, SharedSettings)> {
        self.ask(request).await?.ok_or_else(inactive_invitation)
    }

    async fn is_member(&self, server: &NamedServer) -> CommandResult<bool> {
        let cluster = self.client.cluster().await.map_err(connection_failure)?;
        Ok(cluster
            .servers
            .iter()
            .any(|member| member.name == server.name && member.peer_address == server.peer_address))
    }

    /// Returns this host's IP address on the route to the cluster. Connecting a UDP socket finds it
    /// without sending anything.
    fn own_address(&self) -> CommandResult<String> {
        let local_ip_for = |server: &String| {
            let any = if server.starts_with('[') {
                "[::]:0"
            } else {
                "0.0.0.0:0"
            };
            let socket = UdpSocket::bind(any).ok()?;
            socket.connect(server).ok()?;
            Some(socket.local_addr().ok()?.ip().to_string())
        };
        let mut servers = self.invitation.servers.iter();
        servers.find_map(local_ip_for).ok_or_else(|| {
            CommandFailure::usage(
                "cannot find an IP address from which this host can reach the cluster",
            )
            .hint("--host HOST")
        })
    }
}

/// Returns the failure to report if the inviter has rejected the request.
pub(crate) fn refusal(answer: &InvitedAnswer) -> Option<CommandFailure> {
    let hint = match answer.refusal() {
        Refusal::Unspecified => return None,
        Refusal::Over => "ask for another invitation",
        Refusal::Hosts => {
            "the same command with --host HOST, where HOST is this host's name or IP address"
        }
        Refusal::NotReady => {
            "correct the problem, and run the same command again: the invitation is still valid"
        }
    };
    let why = format!("the invitation was rejected: {}", answer.why);
    Some(CommandFailure::check_failed(Cause::Invitation, why).hint(hint))
}

/// Converts a connection error of `quorid join` to a failure. The usual hints are replaced, because
/// options such as `--ca` do not help with an invitation.
fn connection_failure(error: Error) -> CommandFailure {
    let hint = match &error {
        Error::Tls(TlsError::Handshake {
            remedy: Remedy::Authority,
            ..
        }) => {
            "ask for another invitation: this one is for another cluster, or the cluster's CA has since been replaced"
        }
        Error::Unavailable(_) => {
            "check that this host can reach the servers, and run the same command again"
        }
        Error::Rejected(_) | Error::Tls(_) | Error::InvalidServer(_) => return error.into(),
    };
    let mut failure = CommandFailure::from(error);
    failure.hints = vec![hint.to_owned()];
    failure
}

fn inactive_invitation() -> CommandFailure {
    let why = "this invitation is not active: it was already used, it has expired, or the command that printed it \
        has exited";
    CommandFailure::check_failed(Cause::Invitation, why).hint(
        "quorid cluster invite NAME or quorid admin invite NAME, as an admin; keep it running until this command has \
         finished",
    )
}
