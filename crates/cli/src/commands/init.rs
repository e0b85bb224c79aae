//! `quorid init`: creates a single-server cluster on this host, and its first admin.

mod ca;
mod https;
mod own_address;
mod proxy;
mod recovery;
mod report;
pub(crate) mod site;

use std::net::Ipv4Addr;

use clap::{Args, builder::PossibleValuesParser};
use quorid_api::{
    Client,
    proto::{
        ChangeCertificatesRequest, ChangeSiteRequest, SharedFallback, SharedMailSettings,
        SharedSettings,
    },
};
use quorid_directory::Time;
use quorid_languages::Language;
use quorid_ldap::LdapTreeLayout;
use quorid_net::{
    certs::{self, LEAF_DAYS},
    named_server::NamedServer,
};
use quorid_node::RaftTimingPreset;
use quorid_oidc::OidcIssuerUrl;
use quorid_runtime::access::AccessMode;
use quorid_server::first_server::begin_cluster;

use self::{
    ca::ClusterCa,
    https::HttpsOptions,
    proxy::ProxyLines,
    recovery::{BackupKeys, BackupSource, RecoveryOptions},
    report::Report,
    site::{DomainOptions, EmailOptions},
};
use crate::{
    commands::{acme, sso::OPEN_ACCESS_WARNING},
    shared::{
        errors::{CommandFailure, CommandResult, IntoCommandFailure as _},
        installation::{
            LocalServerInstallation, ServerInstallOptions,
            admin::{AdminCredentialsFolder, ClientDirOption},
            keepalived::FloatingIp,
        },
        record::now_ms,
        run::runtime,
        terminal::CliOutputWriter,
    },
};

pub(crate) const EXAMPLES: &str = "\
Examples:
  quorid init --url https://id.example.org --acme --agree-tos
  quorid init --url https://id.example.org --behind-proxy
  quorid init --url https://id.example.org --public-cert fullchain.pem --public-key privkey.pem
  quorid init s1 --host 10.0.0.1             sets up a cluster that has no public URL
  quorid init --from-backup monday.backup --identity key.txt     after losing all hosts
  quorid init --from-backup https://s3.example.org/backups/quorid --access-key ID --identity key.txt
  quorid init --from-backup /mnt/backups --identity key.txt --until 2027-01-04T09:30:00Z --drill
  quorid cluster invite s2                   prints the command to run on the second server

Creates the cluster's certificate authority (CA), installs and starts the first server, and makes you an admin of the
cluster. If you run it as root on a host with systemd, the server also starts at boot. The server creates encrypted
backups every day. The backup key, which also decrypts the cluster's copy of the CA key, is shown only once. Without
--acme, the CA key is also written to ~/.config/quorid: see docs/operations/certificates.md for where to keep it.";

/// Name of the admin that `quorid init` creates.
pub(crate) const ADMIN: &str = "admin";
const PROXY_PORT: u16 = 7480;
/// The ports for LDAP with TLS and with StartTLS.
const LDAP_PORTS: [u32; 2] = [636, 389];

#[derive(Args, Debug)]
pub(crate) struct InitClusterArgs {
    /// Name of the new server
    #[arg(default_value = "s1")]
    name: String,
    /// Host name or IP address at which clients and other servers reach this host; may be repeated.
    /// The first value is the advertised address. All values are included in the server certificate
    /// [default with --url: this host's IP address]
    #[arg(long = "host", value_name = "HOST", required_unless_present_any = ["url", "from_backup"])]
    hosts: Vec<String>,
    /// Permission to look up and create accounts: `open` allows anyone, `closed` allows only admins
    /// and logged-in users
    #[arg(long, value_enum, default_value_t)]
    access: AccessMode,
    /// Raft timeout preset. Choose by the round-trip time between servers: `lan` up to 30 ms,
    /// `busy` up to 150 ms or for overloaded hosts, `wan` up to 375 ms
    #[arg(long, value_enum, default_value = "lan")]
    timing: RaftTimingPreset,
    /// Fallback language for pages and emails, used if none of the user's languages is supported
    /// [default: en]
    #[arg(long, value_parser = PossibleValuesParser::new(Language::all().map(Language::tag)))]
    language: Option<String>,
    /// Also serve LDAP, on port 636 with TLS and on port 389 with StartTLS; BASE is the base DN,
    /// such as dc=example,dc=org
    #[arg(long, value_name = "BASE")]
    ldap: Option<String>,
    /// For containers: set up the server, save the backup key to a file, and then stop the server.
    /// Does nothing if the server is already installed
    #[arg(long, conflicts_with_all = ["no_start", "floating_ip"])]
    unattended: bool,
    #[command(flatten)]
    domain: DomainOptions,
    #[command(flatten)]
    email: EmailOptions,
    #[command(flatten)]
    install: ServerInstallOptions,
    #[command(flatten)]
    admin: ClientDirOption,
    #[command(flatten)]
    https: HttpsOptions,
    #[command(flatten)]
    recovery: RecoveryOptions,
}

impl InitClusterArgs {
    /// The options for the installation, with the default port for the public URL unless ACME is
    /// used.
    fn install_options(
        &self,
        url: Option<&OidcIssuerUrl>,
        uses_acme: bool,
    ) -> ServerInstallOptions {
        let mut install = self.install.clone();
        install.is_temporary = self.unattended;
        if !uses_acme && let Some(url) = url {
            // Without a certificate of its own, the server is behind a reverse proxy. With one, it
            // serves the URL's port itself.
            if install.files.public_cert.is_none() {
                install.proxy_port.get_or_insert(PROXY_PORT);
            } else {
                install.client_port.get_or_insert(url.port());
            }
        }
        install
    }

    fn hosts(&self) -> Vec<String> {
        if self.hosts.is_empty() {
            let address = own_address::find().unwrap_or(Ipv4Addr::LOCALHOST);
            vec![address.to_string()]
        } else {
            self.hosts.clone()
        }
    }

    /// The subject of the new server's certificate.
    fn server_subject<'a>(&'a self, hosts: &'a [String]) -> certs::NewCertificateSubject<'a> {
        certs::NewCertificateSubject::Server {
            name: &self.name,
            hosts,
        }
    }

    /// The settings of the configuration file, without email.
    fn settings(
        &self,
        install: &ServerInstallOptions,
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
            ldap_ports: if self.ldap.is_some() {
                LDAP_PORTS.to_vec()
            } else {
                Vec::new()
            },
            http_listen: install
                .proxy_port
                .map_or_else(String::new, |port| format!("127.0.0.1:{port}")),
            http_proxies: vec!["127.0.0.1".to_owned()],
            url: url.map(ToString::to_string).unwrap_or_default(),
            language: self.language.clone().unwrap_or_default(),
            // The `[fallback]` table has choices that apply only until other settings, such as the
            // cluster-wide backup keys, override them.
            fallback: Some(SharedFallback {
                has_url: url.is_some(),
                // By default, a server keeps backups and an audit log in its data directory. One
                // switch controls both, so turn it off if either is unwanted.
                without_defaults: backup_recipients.is_empty() || self.recovery.no_audit_log,
                backup_recipients,
                has_audit_log: !self.recovery.no_audit_log,
            }),
            ..SharedSettings::default()
        }
    }
}

pub(crate) fn run(args: &InitClusterArgs, out: CliOutputWriter) -> CommandResult {
    if args.unattended && args.install.is_installed() {
        out.note("the server is already installed");
        return Ok(());
    }
    // Validate the options and the backup first, so that a mistake leaves nothing installed.
    let plan = Plan::new(args, out)?;
    let url = plan.url.as_ref();
    let backup = plan.backup.as_ref();
    let admin = if backup.is_some() {
        // Only a restore with `--force` may replace the admin's existing client configuration.
        let hint = "--force, if that configuration belongs to the lost cluster";
        let admin = args.admin.begin_or_replace(args.install.force);
        admin.map_err(|failure| failure.hint(hint))?
    } else {
        args.admin.begin()?
    };
    // The cluster can keep the CA key only if there is a backup key to encrypt (seal) it to, and a
    // running server to send it to.
    let can_seal = !plan.keys.recipients.is_empty() && !args.install.no_start;
    let prefers_no_key_file = plan.uses_acme;
    let ca = ClusterCa::choose(&admin, backup, can_seal, prefers_no_key_file, out)?;

    // Write the installation. With `--unattended`, `run_id` marks it as incomplete until
    // `installation.finish()`.
    let run_id = args.unattended.then(|| format!("init {}", now_ms()));
    let mut installation =
        LocalServerInstallation::begin(&plan.install_options, &args.name, run_id.as_deref())?;
    let cluster = plan.write_files(&ca, &admin, &mut installation)?;
    let mut report = Report {
        cluster_id: cluster.id,
        server: cluster.server,
        installed: &installation,
        admin_dir: &admin.dir,
        url,
        proxy: cluster.proxy,
        floating_ip: plan.floating_ip.as_ref().map(|floating| floating.address),
        backup,
        keys: plan.keys,
        key_file: None,
        has_ca_file: !ca.is_only_in_cluster,
        started: None,
        link: None,
    };
    if args.unattended {
        report.write_key_file()?;
    }
    // Start the server, and make the changes that need it to be running.
    let runtime = runtime()?;
    let setup = Setup {
        args,
        ca: &ca,
        email_request: cluster.email_request,
        acme_request: plan.acme_request,
        floating_ip: plan.floating_ip,
    };
    let client = runtime
        .block_on(setup.run(&admin, &mut report, out))
        .inspect_err(|_| {
            // The report will not be printed, but the configuration already uses the backup key.
            report.warn_with_new_key(out);
            // The cluster may not have stored the CA key yet, so write it to a file.
            if ca.is_only_in_cluster && ca.authority.save_key(&admin.dir).is_ok() {
                out.warn(&format!(
                    "the CA key was written to {}",
                    ca.files.key.display()
                ));
            }
        })?;
    if url.is_some() && args.access.anonymous_can_write() {
        out.warn(OPEN_ACCESS_WARNING);
    }
    if let Some(backup) = backup {
        backup.advise(plan.email.is_some(), ca.is_reused, out);
    }
    // The backup key is shown before the wait, which the user may interrupt.
    report.print(out)?;
    let mut acme_result = Ok(());
    let waits_for_acme = plan.uses_acme && !args.recovery.drill;
    if waits_for_acme && let (Some(client), Some(url)) = (&client, url) {
        out.flush()?;
        out.note(&format!("waiting for the certificate for {}", url.host()));
        acme_result = runtime
            .block_on(acme::wait(client, out))
            .map(|_| out.note(&format!("{url} is ready")));
    }

    if !args.unattended {
        return acme_result.map_err(|failure| failure.after("the server is installed"));
    }
    // Only report an ACME failure: the server must still start, and retries the order itself.
    if let Err(failure) = acme_result {
        out.failure(&failure);
    }
    // An unattended run only sets the server up, so it stops the server that it started.
    if let Some(started) = report.started.take() {
        started.stop()?;
    }
    installation.finish()
}

/// What `quorid init` will install, after validation of the options and the backup.
struct Plan<'a> {
    args: &'a InitClusterArgs,
    /// The backup to restore; `None` for an empty cluster.
    backup: Option<BackupSource<'a>>,
    /// The public URL: from `--url`, or else from the backup.
    url: Option<OidcIssuerUrl>,
    uses_acme: bool,
    acme_request: ChangeCertificatesRequest,
    floating_ip: Option<FloatingIp>,
    install_options: ServerInstallOptions,
    /// The names in the server's certificate. The first one is the advertised address.
    hosts: Vec<String>,
    email: Option<SharedMailSettings>,
    keys: BackupKeys,
}

/// A cluster whose files are written, but whose server has not been started.
struct NewCluster {
    id: String,
    server: NamedServer,
    proxy: Option<ProxyLines>,
    /// The email settings, if they are not in the configuration file and must still be sent.
    email_request: Option<ChangeSiteRequest>,
}

impl<'a> Plan<'a> {
    fn new(args: &'a InitClusterArgs, out: CliOutputWriter) -> CommandResult<Self> {
        let backup = args.recovery.open_backup(&args.install, out)?;
        let url = args.domain.url()?.cloned();
        let url = url.or_else(|| backup.as_ref().and_then(BackupSource::url));
        // The backup's ACME settings stay in use unless the options choose another way to serve
        // HTTPS.
        let restored_acme = backup.as_ref().and_then(BackupSource::acme);
        let has_other_https = args.domain.behind_proxy || args.install.files.public_cert.is_some();
        let uses_acme = args.https.acme || (restored_acme.is_some() && !has_other_https);
        let acme_request = ChangeCertificatesRequest {
            remove_acme: restored_acme.is_some() && !uses_acme,
            ..args.https.request(url.as_ref(), restored_acme)?
        };
        let floating_ip = args.https.floating_ip()?;
        let install_options = args.install_options(url.as_ref(), uses_acme);
        let hosts = args.hosts();
        if let Some(base) = &args.ldap {
            LdapTreeLayout::new(base)
                .or_failure(CommandFailure::usage, "--ldap takes a distinguished name")?;
        }
        certs::check_applicant(&args.server_subject(&hosts))?;
        install_options
            .files
            .check_certificate(url.as_ref().map(OidcIssuerUrl::host))?;
        let email = args.email.settings(&install_options)?;
        let keys = args.recovery.backup_keys(backup.as_ref())?;
        Ok(Self {
            args,
            backup,
            url,
            uses_acme,
            acme_request,
            floating_ip,
            install_options,
            hosts,
            email,
            keys,
        })
    }

    /// Writes the certificates, the data directory and the configuration file.
    fn write_files(
        &self,
        ca: &ClusterCa,
        admin: &AdminCredentialsFolder,
        installation: &mut LocalServerInstallation,
    ) -> CommandResult<NewCluster> {
        let args = self.args;
        let url = self.url.as_ref();
        let server = installation.server(&self.hosts[0]);
        server
            .check()
            .or_failure(CommandFailure::usage, "cannot set up this server")?;

        // A restore with the same CA revokes the old cluster's server certificates up to this time.
        // Issue times are whole seconds, so it is just before the current second: the certificate
        // issued next must stay valid.
        let before_certificate = Time(now_ms() / 1_000 * 1_000 - 1);
        let subject = args.server_subject(&self.hosts);
        let (certificate, authorities) = issue_certificates(&subject, ca, installation, admin)?;
        let mut settings = args.settings(&self.install_options, url, self.keys.recipients.clone());
        // Prefer storing email as a cluster setting, which backups include. That requires single
        // sign-on, which is set up only with `--url`, and only on a running server. A URL from the
        // backup does not count.
        let has_url_option = args.domain.url()?.is_some();
        let email = self.email.clone();
        let mut email_request = None;
        if has_url_option && !args.install.no_start {
            email_request =
                email.map(|email| EmailOptions::request(email, installation.take_email_password()));
        } else {
            settings.mail = email;
        }
        let bootstrap_line = format!("initial_servers = [\"{server}\"]");
        let config = installation.configuration(&server, &bootstrap_line, &settings);
        let id = match &self.backup {
            Some(backup) => {
                let revoke_until = ca.is_reused.then_some(before_certificate);
                let restored = backup.restore(
                    installation.data_dir(),
                    server.clone(),
                    revoke_until,
                    &self.keys,
                )?;
                restored.identity.cluster_id
            }
            None => begin_cluster(installation.data_dir(), &args.name)
                .map_err(|error| CommandFailure::usage(error.to_string()).hint(error.hint()))?,
        };
        installation.write(&certificate, &authorities, &config)?;
        let proxy = match url {
            Some(url) if self.install_options.proxy_port.is_some() => {
                Some(ProxyLines::new(url, &settings.http_listen))
            }
            _ => None,
        };
        Ok(NewCluster {
            id,
            server,
            proxy,
            email_request,
        })
    }
}

/// Writes the CA's files and the admin's certificate. Returns the server's certificate and the
/// CA's, both as PEM.
fn issue_certificates(
    applicant: &certs::NewCertificateSubject<'_>,
    ca: &ClusterCa,
    installation: &LocalServerInstallation,
    admin: &AdminCredentialsFolder,
) -> CommandResult<(String, String)> {
    ca.save(admin)?;
    // A CA that was read from files keeps a copy of each server's certificate beside them.
    let ca_from_files = certs::CertificateAuthority::read(&admin.dir).ok();
    let authority = ca_from_files.as_ref().unwrap_or(&ca.authority);
    authority.issue_admin(ADMIN, &admin.certificate(ADMIN), LEAF_DAYS)?;
    let public_key = certs::key_of(&installation.certificate().key)?;
    let certificate = authority.sign_for(applicant, &public_key, LEAF_DAYS)?;
    let path = &ca.files.certificate;
    let authorities =
        std::fs::read_to_string(path).or_failure(CommandFailure::io, path.display())?;
    Ok((certificate, authorities))
}

/// The steps of `quorid init` that need a running server.
struct Setup<'a> {
    args: &'a InitClusterArgs,
    ca: &'a ClusterCa,
    email_request: Option<ChangeSiteRequest>,
    /// The change of the ACME settings. The default value means that there is none.
    acme_request: ChangeCertificatesRequest,
    floating_ip: Option<FloatingIp>,
}

impl Setup<'_> {
    /// Starts the server and sets it up, unless the user starts it later. Then writes the admin's
    /// configuration. Returns a client of the running server, or `None` with `--no-start`.
    async fn run(
        self,
        admin: &AdminCredentialsFolder,
        report: &mut Report<'_>,
        out: CliOutputWriter,
    ) -> CommandResult<Option<Client>> {
        let servers = [report.server.client_address.clone()];
        let mut running_client = None;
        if !self.args.install.no_start {
            report.started = Some(report.installed.start()?);
            let client = admin.client(ADMIN, &servers)?;
            let done = self.configure(&client, report, out).await;
            done.map_err(|failure| failure.hint(report.installed.log_command()))?;
            running_client = Some(client);
        }
        admin.write_config(ADMIN, &servers)?;
        Ok(running_client)
    }

    async fn configure(
        self,
        client: &Client,
        report: &mut Report<'_>,
        out: CliOutputWriter,
    ) -> CommandResult {
        // The client retries its first request until the new server has become leader of its
        // cluster.
        client.settings().await?;
        // Stores the encrypted CA key, and the server's certificate renewals, in the cluster.
        self.ca.hand_over(client, &report.keys.recipients).await?;
        // A restored backup already contains single sign-on, email and the first admin.
        if report.backup.is_none() {
            if let Some(sso) = self.args.domain.sso()? {
                client.change_sso(sso).await?;
            }
            if let Some(request) = self.email_request {
                let changed = client.change_site(request).await;
                changed.map_err(|error| {
                    CommandFailure::from(error).hint("quorid email set, once the server is running")
                })?;
            }
            report.link = Some(client.create_operator_link(None).await?);
        }
        if let Some(floating_ip) = &self.floating_ip {
            https::take_floating_ip(floating_ip, &report.installed.config(), out).await;
        }
        if self.acme_request != ChangeCertificatesRequest::default() {
            client.change_certificates(self.acme_request).await?;
        }
        Ok(())
    }
}
