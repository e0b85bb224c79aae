//! `quorid init`: makes a new cluster of one server on this machine, and its first operator.

mod own_address;
mod proxy;
mod site;

use std::net::Ipv4Addr;

use clap::{Args, builder::PossibleValuesParser};
use quorid_api::{
    Client, ClientConfig, ClientTlsFiles,
    proto::{CreatePasswordLinkResponse, SharedSettings},
    tls,
};
use quorid_languages::Language;
use quorid_ldap::LdapTreeLayout;
use quorid_net::certs::{self, AUTHORITY_DAYS, CertOptions, CertPaths, LEAF_DAYS};
use quorid_node::RaftTimingPreset;
use quorid_runtime::access::AccessMode;
use quorid_server::first_server::begin_cluster;
use serde_json::json;
use tokio::runtime::Runtime;

use self::{
    proxy::ProxyLines,
    site::{MailOptions, PublicNameOptions},
};
use crate::{
    commands::sso::OPEN_ACCESS_WARNING,
    shared::{
        errors::{CommandFailure, CommandResult, IntoCommandFailure as _},
        installation::{LocalServerInstallation, ServerInstallOptions, operator::ClientDirOption},
        record::time,
        terminal::{CliOutputWriter, escape},
    },
};

pub(crate) const EXAMPLES: &str = "\
Examples:
  quorid init --url https://id.example.org --behind-proxy
  quorid init --url https://id.example.org --public-cert fullchain.pem --public-key privkey.pem
  quorid init s1 --host 10.0.0.1             without a public name
  quorid cluster invite s2                   prints the command to run on the second server

Creates the cluster's certificate authority (CA), installs and starts the first server, and makes you an operator
(administrator) of the cluster. As root on a machine with systemd, the server also starts at boot. The CA's private
key, ca.key, is written to ~/.config/quorid: see docs/operations/certificates.md for where to keep it.";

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
    #[arg(long = "host", value_name = "HOST", required_unless_present = "url")]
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
}

impl InitClusterArgs {
    /// The options for the installation, with the ports that the public name needs.
    fn place(&self) -> ServerInstallOptions {
        let mut place = self.place.clone();
        match &self.public_name.url {
            Some(_) if self.public_name.behind_proxy => {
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
}

pub(crate) fn run(args: &InitClusterArgs, out: CliOutputWriter) -> CommandResult {
    let (place, hosts, url) = (args.place(), args.hosts(), args.public_name.url.as_ref());
    if let Some(base) = &args.ldap {
        LdapTreeLayout::below(base)
            .or_failure(CommandFailure::usage, "--ldap takes a distinguished name")?;
    }
    let applicant = certs::NewCertificateSubject::Server {
        name: &args.name,
        hosts: &hosts,
    };
    certs::check_applicant(&applicant)?;
    place.files.check_certificate(url.map(|it| it.host()))?;
    let mail = args.mail.settings(&place)?;
    let operator = args.operator.begin()?;
    let installed = LocalServerInstallation::begin(&place, &args.name, None)?;
    let server = installed.server(&hosts[0]);
    server
        .check()
        .or_failure(CommandFailure::usage, "cannot set up this server")?;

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
    let certificate = certs::sign_for(&applicant, &public_key, &operator.dir, LEAF_DAYS)?;
    let authorities = std::fs::read_to_string(&authority.certificate);
    let authorities =
        authorities.or_failure(CommandFailure::io, authority.certificate.display())?;

    let timing = args.timing.timing();
    let http_listen = place.proxy_port.map(|port| format!("127.0.0.1:{port}"));
    let shared = SharedSettings {
        access: args.access.to_string(),
        self_rename: false,
        heartbeat_ms: timing.heartbeat_ms,
        election_min_ms: timing.election_min_ms,
        election_max_ms: timing.election_max_ms,
        ldap_base: args.ldap.clone().unwrap_or_default(),
        ldap_ports: args.ldap.iter().flat_map(|_| [636, 389]).collect(),
        http_listen: http_listen.clone().unwrap_or_default(),
        http_proxies: vec!["127.0.0.1".to_owned()],
        url: url.map(ToString::to_string).unwrap_or_default(),
        mail,
        language: args.language.clone().unwrap_or_default(),
        ..SharedSettings::default()
    };
    let beginning = format!("initial_servers = [\"{server}\"]");
    let config = installed.configuration(&server, &beginning, &shared);
    let cluster_id = begin_cluster(installed.data_dir(), &args.name)
        .map_err(|error| CommandFailure::usage(error.to_string()).hint(error.hint()))?;
    installed.write(&certificate, &authorities, &config)?;
    let servers = [server.client_address.clone()];
    let (mut started, mut link) = (None, None);
    if !args.place.no_start {
        started = Some(installed.start()?);
        let files = operator.certificate(OPERATOR);
        let tls = tls::load(&ClientTlsFiles {
            ca: authority.certificate.clone(),
            cert: Some(files.certificate),
            key: Some(files.key),
        })?;
        let client = Client::new(ClientConfig::new(&servers).with_tls(tls))?;
        let runtime = Runtime::new().or_failure(CommandFailure::io, "cannot start")?;
        let made = runtime.block_on(set_up(&client, &args.public_name));
        link = Some(made.map_err(|failure| failure.hint(installed.log_command()))?);
    }
    operator.write_config(OPERATOR, &servers)?;
    if url.is_some() && args.access.anonymous_can_write() {
        out.warn(OPEN_ACCESS_WARNING);
    }

    let proxy = url.zip(http_listen);
    let proxy = proxy.map(|(url, upstream)| ProxyLines::new(url, &upstream));
    let (name, key) = (escape(&args.name), authority.key.display().to_string());
    if out.is_json() {
        return out.json(&json!({
            "cluster_id": cluster_id,
            "server": args.name,
            "client_address": server.client_address,
            "config": installed.config(),
            "authority_key": authority.key,
            "process": started.and_then(|it| it.process()),
            "operator_link": link.map(|link| link.url),
            "url": url.map(ToString::to_string),
            "proxy": proxy,
        }));
    }
    let state = match started {
        None => format!(
            "start it with: quorid serve --config {}",
            escape(&installed.config().display().to_string())
        ),
        Some(started) => format!(
            "serves clients at {}{}",
            server.client_address,
            started.as_process()
        ),
    };
    let browser = match link {
        None => "quorid password-link --new-operator, once it runs".to_owned(),
        Some(link) => format!(
            "{}\n           makes you an operator there too: good once, until {}",
            escape(&link.url),
            time(link.expire_time)
        ),
    };
    if let Some(proxy) = &proxy {
        out.line(proxy.to_text())?;
    }
    let next = match url {
        None => "quorid cluster invite s2",
        Some(_) if place.no_start => "quorid sso init, once it runs",
        Some(_) if proxy.is_some() => "give your proxy the lines above, and open the link",
        Some(_) => "open the link",
    };
    out.line(format!(
        "server     {name}: {state}\n\
         operator   {OPERATOR}: you, by {}\n\
         browser    {browser}\n\
         authority  {}: whoever has this file can make servers and operators\n\
         next       {next}",
        escape(&operator.dir.join("client.toml").display().to_string()),
        escape(&key)
    ))
}

/// Sets up single sign-on if there is a public name, and creates the link for the first operator's account.
async fn set_up(
    client: &Client,
    public_name: &PublicNameOptions,
) -> CommandResult<CreatePasswordLinkResponse> {
    // The client retries its first request until the new server has become leader of its cluster.
    client.settings().await?;
    if let Some(sso) = public_name.sso() {
        client.change_sso(sso).await?;
    }
    Ok(client.create_operator_link(None).await?)
}
