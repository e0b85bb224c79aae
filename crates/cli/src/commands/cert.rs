//! `quorid cert`: creates and shows the TLS certificates of a cluster.

pub(crate) mod ca_key;
pub(crate) mod manage;

use std::{
    env,
    path::{Path, PathBuf},
    process::ExitCode,
};

use clap::{Args, Subcommand};
use quorid_net::certs::{
    self, CA_DAYS, CertError, CertOptions, CertPaths, CertificateDetails, DAYS_MAX, LEAF_DAYS,
};
use serde_json::{Value, json};

use crate::shared::{
    errors::{CommandFailure, CommandResult},
    options::ConnectionOptions,
    record::{Fields, now_ms, time_of_seconds},
    run::{ClientArgs, OfflineCommandArgs, client, offline},
    settings::{self, dir_of},
    terminal::CliOutputWriter,
};

#[derive(Debug, Subcommand)]
pub(crate) enum CertCliCommand {
    /// Creates a cluster's certificate authority (CA)
    #[command(after_help = CA_EXAMPLES)]
    Ca(OfflineCommandArgs<CreateCaCertificateArgs>),
    /// Creates a server's certificate
    #[command(after_help = SERVER_EXAMPLES)]
    Server(OfflineCommandArgs<ServerCertArgs>),
    /// Creates an admin certificate
    #[command(name = "admin", after_help = ADMIN_EXAMPLES)]
    Admin(OfflineCommandArgs<AdminCertArgs>),
    /// Turns on CA recovery and automatic server certificate renewal
    #[command(after_help = manage::EXAMPLES)]
    Manage(Box<ClientArgs<manage::ManageArgs>>),
    /// Shows a certificate's names, role, expiry and fingerprint
    #[command(after_help = SHOW_EXAMPLES)]
    Show(OfflineCommandArgs<ShowCertificateArgs>),
}

const CA_EXAMPLES: &str = "\
Examples:
  quorid cert ca --out certs                 certs/ca.crt and certs/ca.key

Keep ca.key away from the servers: anyone who has it can issue certificates for servers and admins.";
const SERVER_EXAMPLES: &str = "\
Examples:
  quorid cert server s1 --host s1.example --host 10.0.0.1 --ca certs --out certs
  quorid cert server s1 --ca certs --force                       renews it, with the same hosts";
const ADMIN_EXAMPLES: &str = "\
Examples:
  quorid cert admin admin --ca certs
  quorid cluster status --cert certs/admin.crt --key certs/admin.key";
const SHOW_EXAMPLES: &str = "\
Examples:
  quorid cert show certs/s1.crt";

#[derive(Args, Debug)]
pub(crate) struct CreateCaCertificateArgs {
    /// Directory for the CA certificate (ca.crt) and private key (ca.key)
    #[arg(long, value_name = "DIR")]
    out: PathBuf,
    /// Days until the CA certificate expires
    #[arg(long, value_name = "NUMBER", default_value_t = CA_DAYS,
        value_parser = clap::value_parser!(u32).range(1..=i64::from(DAYS_MAX)))]
    days: u32,
}

/// Arguments that `quorid cert server` and `quorid cert admin` share.
#[derive(Args, Debug)]
pub(crate) struct LeafCertificateArgs {
    /// Directory with the CA's ca.crt and ca.key [default: the current directory if it has ca.crt,
    /// else the directory of QUORID_CA, else ~/.config/quorid]
    #[arg(long, value_name = "DIR")]
    ca: Option<PathBuf>,
    /// Directory for the new certificate and its private key [default: same as --ca]
    #[arg(long, value_name = "DIR")]
    out: Option<PathBuf>,
    /// Days until the new certificate expires; capped at the CA's expiry
    #[arg(long, value_name = "NUMBER", default_value_t = LEAF_DAYS,
        value_parser = clap::value_parser!(u32).range(1..=i64::from(DAYS_MAX)))]
    days: u32,
    /// Replace an existing certificate for the same name
    #[arg(long)]
    force: bool,
}

#[derive(Args, Debug)]
pub(crate) struct ServerCertArgs {
    /// Name of the server, as given to `quorid serve`
    name: String,
    /// Hostname or IP address at which clients reach the server; can be repeated [default with
    /// --force: the hosts of the replaced certificate]
    #[arg(long = "host", value_name = "HOST", required_unless_present = "force")]
    hosts: Vec<String>,
    #[command(flatten)]
    leaf: LeafCertificateArgs,
}

#[derive(Args, Debug)]
pub(crate) struct AdminCertArgs {
    /// Name of the admin, which appears in logs
    name: String,
    #[command(flatten)]
    leaf: LeafCertificateArgs,
}

#[derive(Args, Debug)]
pub(crate) struct ShowCertificateArgs {
    /// Certificate file to show (PEM)
    file: PathBuf,
}

impl CertCliCommand {
    pub(crate) fn run(self, connection: &ConnectionOptions) -> ExitCode {
        match self {
            Self::Ca(command) => offline(connection, command, |args, out| {
                print_paths(&certs::make_ca(&args.out, args.days)?, out)
            }),
            Self::Server(command) => offline(connection, command, |args, out| {
                args.leaf.create(out, |options| {
                    certs::make_server(&args.name, &args.hosts, options)
                })
            }),
            Self::Admin(command) => offline(connection, command, |args, out| {
                args.leaf
                    .create(out, |options| certs::make_admin(&args.name, options))
            }),
            Self::Manage(command) => client(connection.clone(), *command, manage::run),
            Self::Show(command) => offline(connection, command, |args, out| {
                show(&certs::inspect(&args.file)?, out)
            }),
        }
    }
}

impl LeafCertificateArgs {
    /// Creates a certificate with `sign`, using the CA from `--ca` or from the default directory.
    fn create(
        &self,
        out: CliOutputWriter,
        sign: impl FnOnce(&CertOptions) -> Result<CertPaths, CertError>,
    ) -> CommandResult {
        let default_dir = default_ca_dir();
        let ca_dir = match &self.ca {
            // Also accept a file, because `--ca` is the CA certificate in all other commands.
            Some(file) if file.is_file() => dir_of(file).to_owned(),
            Some(dir) => dir.clone(),
            None => default_dir.clone().unwrap_or_else(|| ".".into()),
        };
        let options = CertOptions {
            out_dir: self.out.as_ref().unwrap_or(&ca_dir).clone(),
            ca_dir,
            days: self.days,
            force: self.force,
        };
        match sign(&options) {
            Ok(files) => print_paths(&files, out),
            Err(error @ CertError::Authority { .. }) => {
                Err(CommandFailure::from(error)
                    .hint(ca_hint(&options.ca_dir, default_dir.as_deref())))
            }
            Err(error) => Err(error.into()),
        }
    }
}

/// Returns the first default directory that contains a CA certificate.
fn default_ca_dir() -> Option<PathBuf> {
    let client_ca_dir = env::var_os("QUORID_CA").map(|file| dir_of(Path::new(&file)).to_owned());
    let config_dir = settings::default_config_dir(&|name| env::var_os(name));
    let mut dirs = [Some(".".into()), client_ca_dir, config_dir]
        .into_iter()
        .flatten();
    dirs.find(|dir| has_ca(dir))
}

fn has_ca(dir: &Path) -> bool {
    CertPaths::authority(dir).certificate.exists()
}

/// Hint for a CA that cannot sign. Suggests creating a CA only if none is found, because an
/// existing cluster would reject a new CA's certificates.
fn ca_hint(tried: &Path, default_dir: Option<&Path>) -> String {
    if has_ca(tried) {
        return "run this on the host that has ca.key, or pass its directory with --ca; on a server, `quorid admin \
            recover --save-ca-key` writes ca.key"
            .to_owned();
    }
    let Some(default_dir) = default_dir else {
        let hint = "--ca DIR, with the directory of your cluster's ca.crt and ca.key";
        return format!("{hint}; or, only if you are setting up a new cluster, quorid cert ca");
    };
    format!(
        "the same command without --ca: your CA is in {}",
        default_dir.display()
    )
}

fn print_paths(files: &CertPaths, out: CliOutputWriter) -> CommandResult {
    let json = json!({ "certificate": files.certificate, "key": files.key });
    let text = format!("{}\n{}", files.certificate.display(), files.key.display());
    out.result(&json, text)
}

fn show(certificates: &[CertificateDetails], out: CliOutputWriter) -> CommandResult {
    let now_seconds = (now_ms() / 1_000).cast_signed();
    for (index, details) in certificates.iter().enumerate() {
        out.record(index == 0, &to_json(details, now_seconds), || {
            to_text(details, now_seconds)
        })?;
    }
    Ok(())
}

fn to_json(details: &CertificateDetails, now_seconds: i64) -> Value {
    json!({
        "name": details.name,
        "role": details.purpose.as_str(),
        "hosts": details.hosts,
        "issuer": details.issuer,
        "not_before": time_of_seconds(details.not_before),
        "not_after": time_of_seconds(details.not_after),
        "expired": details.not_after < now_seconds,
        "fingerprint_sha256": details.fingerprint,
    })
}

fn to_text(details: &CertificateDetails, now_seconds: i64) -> String {
    let seconds_left = details.not_after - now_seconds;
    let validity = if seconds_left < 0 {
        "EXPIRED".to_owned()
    } else {
        format!("{} days left", seconds_left / 86_400)
    };
    let valid_to = time_of_seconds(details.not_after);
    let mut rows = Fields::default();
    rows.push("name", &details.name);
    rows.push("role", details.purpose.as_str());
    rows.push("hosts", &details.hosts.join(", "));
    rows.push("issuer", &details.issuer);
    rows.push("valid from", &time_of_seconds(details.not_before));
    rows.push("valid to", &format!("{valid_to} ({validity})"));
    rows.push("SHA-256", &details.fingerprint);
    rows.to_text()
}

#[cfg(test)]
mod tests {
    use quorid_net::certs::CertificatePurpose;

    use super::*;

    #[test]
    fn certificate_is_shown_with_role_hosts_and_expiry() {
        let details = CertificateDetails {
            name: "s1".to_owned(),
            purpose: CertificatePurpose::Server,
            hosts: vec!["10.0.0.1".to_owned(), "s1.server.quorid".to_owned()],
            issuer: "Quorid cluster CA".to_owned(),
            not_before: 1_795_000_000,
            not_after: 1_795_000_000 + 20 * 86_400,
            fingerprint: "ab:cd".to_owned(),
            public_key: Vec::new(),
        };
        let text = to_text(&details, 1_795_000_000 + 86_400);
        let text = anstream::adapter::strip_str(&text).to_string();
        assert!(text.contains("role        server"), "{text}");
        assert!(text.contains("10.0.0.1, s1.server.quorid"), "{text}");
        assert!(text.contains("(19 days left)"), "{text}");
        let late = details.not_after + 1;
        assert!(to_text(&details, late).contains("EXPIRED"));
        assert_eq!(to_json(&details, late)["expired"], true);
    }
}
