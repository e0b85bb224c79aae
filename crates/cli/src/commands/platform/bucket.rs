//! `quorid platform certificates` and `configure`: the first boot of cloud instances that share a
//! private bucket.
//!
//! The bucket has `servers/NAME/` for each server, and `admin/`. Its access policy keeps them
//! apart: the first server writes all of them, but each server reads only its own.

use std::{net::ToSocketAddrs as _, path::Path, time::Duration};

use clap::Args;
use quorid_api::Endpoint;
use quorid_formats::backup_key::BackupPublicKey;
use quorid_net::{certs::write_file, named_server::NamedServer};
use quorid_outbound::bucket::Client;
use quorid_server::{config::ValidatedServerConfig, first_server::has_data};
use serde_json::json;

use super::{
    Poll, ServerOption,
    credentials::{self, CA_CERT, CA_KEY},
    setup::{self, KeyStore, SiteOptions},
};
use crate::{
    commands::{admin::BACKUP_KEY_FILE, init::ADMIN},
    shared::{
        bucket::BucketOptions,
        context::Context,
        errors::{CommandFailure, CommandResult, IntoCommandFailure as _},
        installation::admin::{AdminCredentialsFolder, ClientDirOption},
        terminal::CliOutputWriter,
    },
};

pub(super) const CERTIFICATES_EXAMPLES: &str = "\
Examples:
  quorid platform certificates https://setup.s3.eu-west-1.amazonaws.com --region eu-west-1 --role instance \\
      --server-config /etc/quorid/quorid.toml

Waits for ca.crt, server.crt and server.key in servers/NAME/, and writes them to the paths in the configuration. In a
new cluster, the first of the initial servers creates and uploads these files for all servers. It also uploads the
admin's files to admin/, and leaves a copy of them in --client-dir for `quorid platform configure`.";
pub(super) const CONFIGURE_EXAMPLES: &str = "\
Examples:
  quorid platform configure https://setup.s3.eu-west-1.amazonaws.com --region eu-west-1 --role instance \\
      --url https://id.example.org

Uploads backup-key.txt and first-login.txt to admin/. The first admin's login link is single-use and valid for a
day.";

const SERVER_CERT: &str = "server.crt";
const SERVER_KEY: &str = "server.key";
const FIRST_LOGIN: &str = "first-login.txt";
const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);

#[derive(Args, Debug)]
struct SetupBucket {
    /// URL of the bucket for certificates and keys
    bucket: String,
    #[command(flatten)]
    access: BucketOptions,
}

#[derive(Args, Debug)]
pub(crate) struct CertificatesArgs {
    #[command(flatten)]
    bucket: SetupBucket,
    #[command(flatten)]
    server: ServerOption,
    #[command(flatten)]
    admin: ClientDirOption,
}

#[derive(Args, Debug)]
pub(crate) struct ConfigureArgs {
    #[command(flatten)]
    bucket: SetupBucket,
    #[command(flatten)]
    site: SiteOptions,
}

pub(super) async fn certificates(args: &CertificatesArgs, out: CliOutputWriter) -> CommandResult {
    let config = args.server.load()?;
    let may_replace = true;
    let admin = args.admin.begin_or_replace(may_replace)?;
    let store = Store::open(&args.bucket, &admin.dir)?;
    let own_prefix = format!("servers/{}/", config.own.name);
    let files = [
        (CA_CERT, &config.tls.ca),
        (SERVER_CERT, &config.tls.cert),
        (SERVER_KEY, &config.tls.key),
    ];
    let object = |name: &str| format!("{own_prefix}{name}");
    let has_own_files = |objects: &[String]| {
        files
            .iter()
            .all(|(name, _)| objects.contains(&object(name)))
    };
    let mut poll = Poll::new(out);
    loop {
        // A new IAM role can take a minute to become effective, so keep waiting after errors.
        let status = match store.object_names().await {
            Ok(objects) if has_own_files(&objects) => break,
            Ok(objects) if should_create_certificates(&config, &admin, &objects) => {
                create_certificates(&store, &config, &admin, &objects).await?;
                out.note("created the CA and the certificates");
                continue;
            }
            Ok(_) => format!("waiting for {own_prefix} in the bucket"),
            Err(failure) => failure.message,
        };
        poll.pause(status).await;
    }
    for (name, path) in files {
        write_file(path, &store.get(&object(name)).await?, 0o600, true)?;
    }
    let text = format!("installed the certificate of {}", config.own.name);
    out.result(&json!({ "server": config.own.name }), text)
}

/// Whether this server should create the certificates: it must be the first initial server, and
/// either it has already started creating them or there is no sign of an existing cluster.
fn should_create_certificates(
    config: &ValidatedServerConfig,
    admin: &AdminCredentialsFolder,
    objects: &[String],
) -> bool {
    let Some((first, others)) = config.initial_servers.split_first() else {
        return false;
    };
    if *first != config.own {
        return false;
    }
    let has_started_creating = admin.dir.join(CA_KEY).exists();
    if has_started_creating {
        return true;
    }
    let has_certificates = objects
        .iter()
        .any(|name| name.starts_with("servers/") || name.starts_with("admin/"));
    // An empty bucket is not enough, because the certificates of an older cluster may never have
    // been in it. So also look for local data and for running servers.
    !has_certificates && !has_data(&config.data_dir) && !others.iter().any(is_listening)
}

fn is_listening(server: &NamedServer) -> bool {
    let mut addresses = server
        .client_address
        .to_socket_addrs()
        .into_iter()
        .flatten();
    addresses.any(|address| std::net::TcpStream::connect_timeout(&address, CONNECT_TIMEOUT).is_ok())
}

/// Uploads the admin's files, and those of each server that has no certificate among the bucket's
/// `objects`. This server's own certificate goes last, and so marks completion.
async fn create_certificates(
    store: &Store<'_>,
    config: &ValidatedServerConfig,
    admin: &AdminCredentialsFolder,
    objects: &[String],
) -> CommandResult {
    let mut files = credentials::issue_admin(&admin.dir)?;
    let servers = config.initial_servers.iter();
    let addresses: Vec<_> = servers
        .clone()
        .map(|server| server.client_address.clone())
        .collect();
    admin.write_config(ADMIN, &addresses)?;
    let client_config = credentials::read(&admin.dir.join("client.toml"))?;
    files.insert("client.toml".to_owned(), client_config);
    for (name, content) in &files {
        store.put(&format!("admin/{name}"), content).await?;
    }
    // This server is the first initial server, so the reverse order puts it last.
    for server in servers.rev() {
        let object = |name| format!("servers/{}/{name}", server.name);
        // Keep what an interrupted run uploaded for another server. The certificate is uploaded
        // last, so its other files are there too. This server's files are known to be incomplete.
        if objects.contains(&object(SERVER_CERT)) && *server != config.own {
            continue;
        }
        let endpoint: Endpoint = server.client_address.parse()?;
        let hosts = [endpoint.host().to_owned()];
        let (certificate, key) = credentials::issue_server(&admin.dir, &server.name, &hosts)?;
        store.put(&object(CA_CERT), &files[CA_CERT]).await?;
        store.put(&object(SERVER_KEY), &key).await?;
        store.put(&object(SERVER_CERT), &certificate).await?;
    }
    Ok(())
}

pub(super) async fn configure(args: ConfigureArgs, context: &Context) -> CommandResult {
    let dir = context.ca_dir();
    let store = Store::open(&args.bucket, dir)?;
    for note in setup::run(&context.client, &args.site, dir, &store, context.out).await? {
        context.out.note(&note);
    }
    let object = format!("admin/{FIRST_LOGIN}");
    if !store.object_names().await?.contains(&object) {
        let link = context.client.create_operator_link(None).await?;
        store.put(&object, &format!("{}\n", link.url)).await?;
    }
    let text = format!("the link for the first admin is in {object}");
    context.out.result(&json!({ "first_login": object }), text)
}

/// The bucket, and the local copy of the admin's files.
struct Store<'a> {
    client: Client,
    admin_dir: &'a Path,
}

impl<'a> Store<'a> {
    fn open(bucket: &SetupBucket, admin_dir: &'a Path) -> CommandResult<Self> {
        let client = bucket.access.client(&bucket.bucket)?;
        Ok(Self { client, admin_dir })
    }

    async fn object_names(&self) -> CommandResult<Vec<String>> {
        // No prefix and no name to start after: list everything.
        let objects = self.client.list("", "").await;
        let objects = objects.or_failure(CommandFailure::io, "cannot list the bucket")?;
        Ok(objects.into_iter().map(|(name, _)| name).collect())
    }

    async fn get(&self, name: &str) -> CommandResult<String> {
        // One range from offset 0 covers these small files.
        let content = self.client.range(name, 0).await;
        let content = content.or_failure(CommandFailure::io, format!("cannot download {name}"))?;
        String::from_utf8(content).or_failure(CommandFailure::input, name)
    }

    async fn put(&self, name: &str, content: &str) -> CommandResult {
        let sent = self.client.put(name, content.to_owned().into()).await;
        sent.or_failure(CommandFailure::io, format!("cannot upload {name}"))
    }
}

impl KeyStore for Store<'_> {
    async fn backup_key(&self, may_create: bool) -> CommandResult<Option<String>> {
        let path = self.admin_dir.join(BACKUP_KEY_FILE);
        let object = format!("admin/{BACKUP_KEY_FILE}");
        if !path.exists() {
            if !may_create {
                return Ok(None);
            }
            // A new key would overwrite the one in the bucket, which older backups may need.
            if self.object_names().await?.contains(&object) {
                let why = format!("the bucket already has {object}");
                return Err(
                    CommandFailure::usage(why).hint(format!("copy it to {}", path.display()))
                );
            }
            let (_, private_key) = BackupPublicKey::generate();
            write_file(&path, &private_key, 0o600, false)?;
        }
        let key = credentials::read(&path)?;
        // Upload an existing key too: an earlier run may have stopped right after writing it.
        if may_create {
            self.put(&object, &key).await?;
        }
        Ok(Some(key))
    }
}
