//! `quorid migrate`: copies accounts and groups from an LDAP server that Quorid will replace.

use std::{
    path::{Path, PathBuf},
    sync::Arc,
};

use clap::{Args, Subcommand};
use quorid_api::{Password, pem};
use quorid_formats::entries::{LdifImportConverter, LdifLoginNamesError};
use quorid_plans::{
    import::sync::{Mode, Source},
    source::{
        connection::{LdapConnection, LdapServerAddress},
        reader::{self, Entries, Query},
    },
};

use crate::{
    commands::{
        import::{
            self, AccountImportFileReader, AccountImportOptions, ENTRIES, EncryptedSpool,
            SourceInfo,
        },
        schema,
    },
    shared::{context::Context, errors::CommandFailure, password, run::ClientArgs},
};

const LDAP_EXAMPLES: &str = "\
Examples:
  quorid migrate ldap ldaps://ldap.example.org --dry-run
  quorid migrate ldap ldap://ldap.example.org --bind cn=admin,dc=example,dc=org \\
    --bind-password-file admin.password --rejected rejected.csv
  quorid migrate ldap ldap://ldap.example.org --user-filter '(&(objectClass=person)(!(ou=former)))'
  quorid migrate ldap ldaps://ldap.example.org --replace-passwords --delete

People become accounts, with their password hashes if the --bind user may read them. Groups are copied
with their members. Attributes are read as `quorid import` reads them from LDIF.

You can repeat the migration until you switch to Quorid. Each account follows its entry's immutable id (objectGUID,
nsUniqueId or entryUUID), also when it is renamed. Nothing is deleted without --delete, and no password is replaced
without --replace-passwords.
Exit code 7 if entries were rejected; the rest is imported.";

#[derive(Debug, Subcommand)]
pub(crate) enum MigrateCliCommand {
    /// Copies the people and groups of an LDAP server to Quorid; may be repeated
    #[command(after_help = LDAP_EXAMPLES)]
    Ldap(Box<ClientArgs<LdapMigrationArgs>>),
    /// Copies a realm from the files of `kc.sh export`; may be repeated
    #[command(after_help = import::keycloak::EXAMPLES)]
    Keycloak(Box<ClientArgs<import::keycloak::KeycloakArgs>>),
}

#[derive(Args, Debug)]
pub(crate) struct LdapMigrationArgs {
    /// The LDAP server: ldap://HOST[:PORT], which is used with StartTLS, or ldaps://HOST[:PORT]
    url: LdapServerAddress,
    /// Certificate of the LDAP server's certificate authority (PEM) [default: the authorities that this machine trusts]
    #[arg(long, value_name = "FILE")]
    ldap_ca: Option<PathBuf>,
    /// Use ldap:// without TLS: anybody on the network path can read everything, also passwords
    #[arg(long)]
    without_tls: bool,
    /// Distinguished name for the login (bind) at the LDAP server; its password is asked for, or read by
    /// --bind-password-file or --bind-password-stdin
    #[arg(long, value_name = "DN")]
    bind: Option<String>,
    /// File with the password for the LDAP login of --bind
    #[arg(long, value_name = "FILE", requires = "bind")]
    bind_password_file: Option<PathBuf>,
    /// Read the password for the LDAP login of --bind from standard input
    #[arg(long, requires = "bind", conflicts_with = "bind_password_file")]
    bind_password_stdin: bool,
    /// Read the LDAP entries below this distinguished name [default: the base that the LDAP server reports]
    #[arg(long, value_name = "DN")]
    base: Option<String>,
    /// LDAP filter for the entries that become accounts
    #[arg(
        long = "user-filter", alias = "people",
        value_name = "FILTER",
        default_value = reader::USERS
    )]
    people: String,
    /// LDAP filter for the entries that become groups
    #[arg(
        long,
        value_name = "FILTER",
        default_value = reader::GROUPS
    )]
    groups: String,
    #[command(flatten)]
    how: AccountImportOptions,
    /// Replace passwords in Quorid by those of the LDAP server
    #[arg(long)]
    replace_passwords: bool,
    /// Delete all persons from Quorid who were not read from the LDAP server, and remove group members who are not in
    /// the LDAP server's group
    #[arg(long)]
    delete: bool,
    /// Allow --delete although the LDAP server refers to other servers, whose users are not read
    #[arg(long)]
    ignore_referrals: bool,
    /// Name under which accounts keep the ids of their entries; use another one for another or a rebuilt LDAP server
    #[arg(long, value_name = "NAME", default_value = "ldap", value_parser = source_name)]
    source: String,
    /// Let entries take over accounts that have credentials after the first run, and rename and enable an account at once
    #[arg(long)]
    adopt: bool,
}

/// File with the CAs that a Linux system trusts.
const TRUSTED: &str = "/etc/ssl/certs/ca-certificates.crt";

pub(crate) async fn ldap(args: LdapMigrationArgs, context: &Context) -> Result<(), CommandFailure> {
    let query = Query::new(args.base.clone(), &args.people, &args.groups)?;
    let schema = schema::load_schema(context).await?;
    let columns = args.how.columns(schema, true)?;
    let password = match &args.bind {
        Some(_) => Some(bind_password(&args)?),
        None => None,
    };
    let ca = args.ldap_ca.as_deref().unwrap_or(Path::new(TRUSTED));
    let roots = args
        .url
        .needs_tls(args.without_tls)
        .then(|| pem::trusted(ca).map(Arc::new));
    let roots = roots
        .transpose()
        .map_err(|why| CommandFailure::usage(why.to_string()).hint("--ldap-ca FILE"))?;
    let mut server =
        LdapConnection::open(&quorid_runtime::seams::TcpNetwork, &args.url, roots).await?;
    if let (Some(name), Some(password)) = (&args.bind, password) {
        server.bind(name, password.reveal()).await?;
    }
    let name = args.url.to_string();
    let converter = LdifImportConverter::new(columns.clone(), EncryptedSpool::new());
    let Entries {
        content: mut found,
        base,
        referrals,
    } = query.read(&mut server, converter).await?;
    for why in referrals {
        if args.delete && !args.ignore_referrals {
            return Err(CommandFailure::usage(format!(
                "{why}, so it is unknown which users to delete"
            ))
            .hint("--ignore-referrals, if none of your users are there"));
        }
        context.out.warn(&why);
    }
    if args.replace_passwords {
        found.replace_passwords();
    }
    if args.delete {
        found.delete_others().map_err(|error| match error {
            LdifLoginNamesError::Nameless(entry) => {
                let why = format!(
                    "entry {entry} of {name} has no login name, so it is unknown which accounts to delete"
                );
                CommandFailure::usage(why).hint("run the same command without --delete, which reports what is wrong with the entry")
            }
            LdifLoginNamesError::Empty => {
                let why = format!("{name} shows no users below `{base}`, so --delete would delete everybody");
                CommandFailure::usage(why).hint("check --user-filter, --base and the permissions of --bind")
            }
            LdifLoginNamesError::Unreadable(error) => CommandFailure::input(format!("{name}: {error}")),
        })?;
    }
    let origin = SourceInfo {
        name,
        bytes: None,
        unit: ENTRIES,
    };
    let source = Source {
        id: args.source,
        mode: Mode::Migration,
        adopts: args.adopt,
        skips_inactive: false,
    };
    import::import_lines(
        AccountImportFileReader::of(found),
        origin,
        args.how,
        &columns,
        None,
        import::SyncOptions::for_migration(source),
        context,
    )
    .await
}

fn source_name(text: &str) -> Result<String, &'static str> {
    import::source_name(text).map_err(|_| "use a short name of letters, digits and hyphens")
}

fn bind_password(args: &LdapMigrationArgs) -> Result<Password, CommandFailure> {
    let file: Option<&Path> = args.bind_password_file.as_deref();
    match (file, args.bind_password_stdin) {
        (Some(file), _) => password::from_file(file),
        (None, true) => password::from_line(&mut std::io::stdin().lock()),
        (None, false) => password::ask(
            "Password of --bind: ",
            "--bind-password-file or --bind-password-stdin",
        ),
    }
}
