//! `quorid init`: makes a new cluster of one server on this machine, and its first operator.

mod own_address;
mod proxy;
mod recovery;
mod report;
mod site;

use std::net::Ipv4Addr;

use clap::{Args, builder::PossibleValuesParser};
use quorid_api::{
    Client, ClientConfig, ClientTlsFiles,
    proto::{ChangeSiteRequest, CreatePasswordLinkResponse, SharedFallback, SharedSettings},
    tls,
};
use quorid_languages::Language;
use quorid_ldap::LdapTreeLayout;
use quorid_net::certs::{self, AUTHORITY_DAYS, CertOptions, CertPaths, LEAF_DAYS};
use quorid_node::RaftTimingPreset;
use quorid_oidc::OidcIssuerUrl;
use quorid_runtime::access::AccessMode;
use quorid_server::first_server::begin_cluster;
use tokio::runtime::Runtime;

use self::{
    proxy::ProxyLines,
    recovery::{RecoveryOptions, Source},
    report::Report,
    site::{MailOptions, PublicNameOptions},
};
use crate::{
    commands::sso::OPEN_ACCESS_WARNING,
    shared::{
        errors::{CommandFailure, CommandResult, IntoCommandFailure as _},
        installation::{
            LocalServerInstallation, ServerInstallOptions,
            operator::{ClientDirOption, OperatorCredentialsFolder},
        },
        terminal::CliOutputWriter,
    },
};

pub(crate) const EXAMPLES: &str = "\
Examples:
  quorid init --url https://id.example.org --behind-proxy
  quorid init --url https://id.example.org --public-cert fullchain.pem --public-key privkey.pem
  quorid init s1 --host 10.0.0.1             without a public name
  quorid init --from-backup monday.backup --identity key.txt     after the loss of all machines
  quorid cluster invite s2                   prints the command to run on the second server

Creates the cluster's certificate authority (CA), installs and starts the first server, and makes you an operator
(administrator) of the cluster. As root on a machine with systemd, the server also starts at boot. The CA's private
key, ca.key, is written to ~/.config/quorid: see docs/operations/certificates.md for where to keep it. The server
makes encrypted backups every day, and their key is shown once.";

/// Name of the operator that `quorid init` creates.
const OPERATOR: &str = "admin";
const PROXY_PORT: u16 = 7480;

#[derive(Args, Debug)]
pub(crate) struct InitClusterArgs {
    /// Name of the new server
    #[arg(default_value = "s1")]
    name: String,
    /// A host name or IP address under which clients and other servers reach this machine; may be given more than once:
    /// the first is advertised to them, and all are in the server's certificate [default with --url: this machine's IP address]
    #[arg(long = "host", value_name = "HOST", required_unless_present_any = ["url", "from_backup"])]
    hosts: Vec<String>,
    /// Who may look up and create accounts: with `open` anyone, with `closed` only operators and users who log in
    #[arg(long, value_enum, default_value_t)]
    access: AccessMode,
    /// Raft time-outs for round trips between servers of up to 30 ms (lan), 150 ms (busy) or 375 ms (wan); busy also suits
    /// overloaded machines
    #[arg(long, value_enum, default_value = "lan")]
    timing: RaftTimingPreset,
    /// Language of pages and mails for people who ask for none that Quorid has [default: en]
    #[arg(long, value_parser = PossibleValuesParser::new(Language::all().map(Language::tag)))]
    language: Option<String>,
    /// Also serve LDAP, on port 636 with TLS and on port 389 with StartTLS; BASE is the distinguished name above all
    /// entries, such as dc=example,dc=org
    #[arg(long, value_name = "BASE")]
    ldap: Option<String>,
    #[command(flatten)]
    public_name: PublicNameOptions,
    #[command(flatten)]
    mail: MailOptions,
    #[command(flatten)]
    place: ServerInstallOptions,
    #[command(flatten)]
    operator: ClientDirOption,
    #[command(flatten)]
    recovery: RecoveryOptions,
}

impl InitClusterArgs {
    /// The options for the installation, with the ports that the public name needs.
    fn place(&self, url: Option<&OidcIssuerUrl>) -> ServerInstallOptions {
        let mut place = self.place.clone();
        match url {
            Some(_) if place.files.public_cert.is_none() => {
                _ = place.proxy_port.get_or_insert(PROXY_PORT)
            }
            Some(url) => _ = place.client_port.get_or_insert(url.port()),
            None => {}
        }
        place
    }

    fn hosts(&self) -> Vec<String> {
        if self.hosts.is_empty() {
            vec![
                own_address::find()
                    .unwrap_or(Ipv4Addr::LOCALHOST)
                    .to_string(),
            ]
        } else {
            self.hosts.clone()
        }
    }

    /// The settings of the configuration file, without mail.
    fn settings(
        &self,
        place: &ServerInstallOptions,
        url: Option<&OidcIssuerUrl>,
        backup_recipients: Vec<String>,
    ) -> SharedSettings {
        let timing = self.timing.timing();
        SharedSettings {
            access: self.access.to_string(),
            self_rename: false,
            heartbeat_ms: timing.heartbeat_ms,
            election_min_ms: timing.election_min_ms,
            election_max_ms: timing.election_max_ms,
            ldap_base: self.ldap.clone().unwrap_or_default(),
            ldap_ports: self.ldap.iter().flat_map(|_| [636, 389]).collect(),
            http_listen: place
                .proxy_port
                .map_or_else(String::new, |port| format!("127.0.0.1:{port}")),
            http_proxies: vec!["127.0.0.1".to_owned()],
            url: url.map(ToString::to_string).unwrap_or_default(),
            language: self.language.clone().unwrap_or_default(),
            fallback: Some(SharedFallback {
                has_url: url.is_some(),
                backup_recipients,
                has_audit_log: !self.recovery.no_audit_log,
            }),
            ..SharedSettings::default()
        }
    }
}

pub(crate) fn run(args: &InitClusterArgs, out: CliOutputWriter) -> CommandResult {
    let source = args.recovery.source()?;
    let url = args
        .public_name
        .url
        .clone()
        .or_else(|| source.as_ref().and_then(Source::url));
    let url = url.as_ref();
    let place = args.place(url);
    let hosts = args.hosts();
    if let Some(base) = &args.ldap {
        LdapTreeLayout::below(base)
            .or_failure(CommandFailure::usage, "--ldap takes a distinguished name")?;
    }
    let applicant = certs::NewCertificateSubject::Server {
        name: &args.name,
        hosts: &hosts,
    };
    certs::check_applicant(&applicant)?;
    place
        .files
        .check_certificate(url.map(OidcIssuerUrl::host))?;
    let mail = args.mail.settings(&place)?;
    let has_mail = mail.is_some();
    let keys = args.recovery.backup_keys(source.as_ref())?;
    let operator = args
        .operator
        .begin_or_replace(source.is_some() && place.force);
    let operator = operator.map_err(|failure| {
        failure.hints(
            source
                .as_ref()
                .map(|_| "--force, if that is the lost cluster"),
        )
    })?;
    let mut installed = LocalServerInstallation::begin(&place, &args.name, None)?;
    let server = installed.server(&hosts[0]);
    server
        .check()
        .or_failure(CommandFailure::usage, "cannot set up this server")?;

    let authority = CertPaths::authority(&operator.dir);
    let keeps_authority = authority.key.exists();
    let (certificate, authorities) = certify(&applicant, &installed, &operator)?;
    let mut shared = args.settings(&place, url, keys.recipients.clone());
    // As a setting of the site, mail is in the backups. That needs single sign-on, which only a running server sets up.
    let mut site = None;
    if args.public_name.url.is_some() && !place.no_start {
        site = mail.map(|mail| MailOptions::request(mail, installed.take_mail_password()));
    } else {
        shared.mail = mail;
    }
    let beginning = format!("initial_servers = [\"{server}\"]");
    let config = installed.configuration(&server, &beginning, &shared);
    let cluster_id = match &source {
        Some(source) => {
            source
                .restore(installed.data_dir(), server.clone())?
                .identity
                .cluster_id
        }
        None => begin_cluster(installed.data_dir(), &args.name)
            .map_err(|error| CommandFailure::usage(error.to_string()).hint(error.hint()))?,
    };
    installed.write(&certificate, &authorities, &config)?;
    let mut report = Report {
        cluster_id,
        server,
        installed: &installed,
        operator_dir: &operator.dir,
        url,
        proxy: url
            .filter(|_| place.proxy_port.is_some())
            .map(|url| ProxyLines::new(url, &shared.http_listen)),
        source: source.as_ref(),
        keys,
        started: None,
        link: None,
    };
    let finished = finish(args, site, &operator, &mut report);
    finished.inspect_err(|_| report.save_key(out))?;
    if url.is_some() && args.access.anonymous_can_write() {
        out.warn(OPEN_ACCESS_WARNING);
    }
    if let Some(source) = &source {
        source.advise(has_mail, keeps_authority, out);
    }
    report.print(out)
}

/// Makes the authority, unless there is one, and the operator's certificate. Returns the server's and the authority's.
fn certify(
    applicant: &certs::NewCertificateSubject<'_>,
    installed: &LocalServerInstallation,
    operator: &OperatorCredentialsFolder,
) -> CommandResult<(String, String)> {
    let authority = CertPaths::authority(&operator.dir);
    if !authority.key.exists() {
        certs::make_ca(&operator.dir, AUTHORITY_DAYS)?;
    }
    let shown = CertOptions {
        force: true,
        ..CertOptions::in_dir(&operator.dir)
    };
    certs::make_operator(OPERATOR, &shown)?;
    let public_key = certs::key_of(&installed.certificate().key)?;
    let certificate = certs::sign_for(applicant, &public_key, &operator.dir, LEAF_DAYS)?;
    let authorities = std::fs::read_to_string(&authority.certificate);
    Ok((
        certificate,
        authorities.or_failure(CommandFailure::io, authority.certificate.display())?,
    ))
}

/// Starts the server and sets it up, unless the user starts it later. Then writes the operator's configuration.
fn finish(
    args: &InitClusterArgs,
    site: Option<ChangeSiteRequest>,
    operator: &OperatorCredentialsFolder,
    report: &mut Report<'_>,
) -> CommandResult {
    let servers = [report.server.client_address.clone()];
    if !args.place.no_start {
        report.started = Some(report.installed.start()?);
        let files = operator.certificate(OPERATOR);
        let tls = tls::load(&ClientTlsFiles {
            ca: CertPaths::authority(&operator.dir).certificate,
            cert: Some(files.certificate),
            key: Some(files.key),
        })?;
        let client = Client::new(ClientConfig::new(&servers).with_tls(tls))?;
        let runtime = Runtime::new().or_failure(CommandFailure::io, "cannot start")?;
        let made = runtime.block_on(set_up(&client, args, site));
        report.link = made.map_err(|failure| failure.hint(report.installed.log_command()))?;
    }
    operator.write_config(OPERATOR, &servers)
}

/// Sets up single sign-on and mail, and creates the link for the first operator's account. A backup has all of them.
async fn set_up(
    client: &Client,
    args: &InitClusterArgs,
    site: Option<ChangeSiteRequest>,
) -> CommandResult<Option<CreatePasswordLinkResponse>> {
    // The client retries its first request until the new server has become leader of its cluster.
    client.settings().await?;
    if args.recovery.from_backup.is_some() {
        return Ok(None);
    }
    if let Some(sso) = args.public_name.sso() {
        client.change_sso(sso).await?;
    }
    if let Some(site) = site {
        let changed = client.change_site(site).await;
        changed.map_err(|error| {
            CommandFailure::from(error).hint("quorid mail set, once the server runs")
        })?;
    }
    Ok(Some(client.create_operator_link(None).await?))
}
