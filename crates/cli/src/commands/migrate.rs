//! `quorid migrate`: copies accounts and groups from an LDAP server that Quorid will replace.

use std::{
    path::{Path, PathBuf},
    sync::Arc,
};

use clap::{Args, Subcommand};
use quorid_admin::{
    import::{
        Action, SyncOptions,
        sync::{Mode, Source},
    },
    sources::{
        connection::{LdapConnection, LdapServerAddress},
        reader,
        reader::{Entries, Query},
    },
};
use quorid_api::{Password, pem};
use quorid_formats::entries::{LdifImportConverter, LdifUsernamesError};

use crate::{
    commands::{
        import::{
            self, AccountImportFileReader, AccountImportOptions, ENTRIES, EncryptedSpool,
            SourceInfo,
        },
        schema,
    },
    shared::{
        context::Context,
        errors::{CommandFailure, CommandResult},
        password,
        run::ClientArgs,
    },
};

const LDAP_EXAMPLES: &str = "\
Examples:
  quorid migrate ldap ldaps://ldap.example.org --dry-run
  quorid migrate ldap ldap://ldap.example.org --bind cn=admin,dc=example,dc=org \\
    --bind-password-file admin.password --rejected rejected.csv
  quorid migrate ldap ldap://ldap.example.org --user-filter '(&(objectClass=person)(!(ou=former)))'
  quorid migrate ldap ldaps://ldap.example.org --replace-passwords --delete

Users are copied with their password hashes, if the --bind user can read them. Groups are copied with their members.
Attributes are mapped in the same way as in an LDIF import with `quorid import`.

You can repeat the migration until you switch to Quorid. Users are matched by the immutable ID of their LDAP entry
(objectGUID, nsUniqueId or entryUUID), even after a rename. Users who are gone from the LDAP server are disabled,
and the values and memberships that it no longer has are removed.
No user is deleted without --delete, and no password is replaced without --replace-passwords.
If entries are rejected, the rest is still imported and the exit code is 7.";

#[derive(Debug, Subcommand)]
pub(crate) enum MigrateCliCommand {
    /// Copies users and groups from an LDAP server; safe to rerun
    #[command(after_help = LDAP_EXAMPLES)]
    Ldap(Box<ClientArgs<LdapMigrationArgs>>),
    /// Copies a realm exported with `kc.sh export`; safe to rerun
    #[command(after_help = import::keycloak::EXAMPLES)]
    Keycloak(Box<ClientArgs<import::keycloak::KeycloakArgs>>),
}

#[derive(Args, Debug)]
pub(crate) struct LdapMigrationArgs {
    /// The LDAP server: ldap://HOST[:PORT], which is used with StartTLS, or ldaps://HOST[:PORT]
    url: LdapServerAddress,
    /// CA certificate of the LDAP server (PEM) [default: the CAs that this host trusts]
    #[arg(long, value_name = "FILE")]
    ldap_ca: Option<PathBuf>,
    /// Use ldap:// without TLS: anyone on the network path can read everything, including passwords
    #[arg(long)]
    without_tls: bool,
    /// Bind DN for the LDAP server; prompts for its password unless you use --bind-password-file or
    /// --bind-password-stdin
    #[arg(long, value_name = "DN")]
    bind: Option<String>,
    /// File with the bind password
    #[arg(long, value_name = "FILE", requires = "bind")]
    bind_password_file: Option<PathBuf>,
    /// Read the bind password from standard input
    #[arg(long, requires = "bind", conflicts_with = "bind_password_file")]
    bind_password_stdin: bool,
    /// Search base [default: the base DN that the LDAP server reports]
    #[arg(long, value_name = "DN")]
    base: Option<String>,
    /// LDAP filter for users
    #[arg(
        long = "user-filter",
        value_name = "FILTER",
        default_value = reader::USERS
    )]
    people: String,
    /// LDAP filter for groups
    #[arg(
        long,
        value_name = "FILTER",
        default_value = reader::GROUPS
    )]
    groups: String,
    #[command(flatten)]
    options: AccountImportOptions,
    /// Replace passwords in Quorid with those from the LDAP server
    #[arg(long)]
    replace_passwords: bool,
    /// Delete all Quorid users who were not found on the LDAP server, and remove group members who
    /// are not in the corresponding LDAP group
    #[arg(long)]
    delete: bool,
    /// Allow up to this many users to be disabled as missing, leave a group or regain a role.
    /// Required if that affects more than two users and more than 10% of users, or if anyone would
    /// regain a role
    #[arg(long, value_name = "NUMBER")]
    approve: Option<usize>,
    /// Disable or delete missing users even if the LDAP server returns referrals to other servers,
    /// whose users are not read
    #[arg(long)]
    ignore_referrals: bool,
    /// Source name under which the users' LDAP entry IDs are stored; use a new name for a different
    /// or rebuilt LDAP server
    #[arg(long, value_name = "NAME", default_value = "ldap", value_parser = source_name)]
    source: String,
    /// After the first run, allow LDAP entries to take over existing accounts that have
    /// credentials. Also allows an account to be both renamed and enabled in one run, and users to
    /// swap usernames
    #[arg(long)]
    adopt: bool,
}

/// File with the CAs that a Linux system trusts.
const SYSTEM_CA_BUNDLE: &str = "/etc/ssl/certs/ca-certificates.crt";

pub(crate) async fn ldap(args: LdapMigrationArgs, context: &Context) -> CommandResult {
    let query = Query::new(args.base.clone(), &args.people, &args.groups)?;
    let schema = schema::load_schema(context).await?;
    let updates_existing = true;
    let columns = args.options.columns(schema, updates_existing)?;
    // Connect to the LDAP server, and read all users and groups.
    let password = match &args.bind {
        Some(_) => Some(bind_password(&args)?),
        None => None,
    };
    let ca = args.ldap_ca.as_deref();
    let ca = ca.unwrap_or(Path::new(SYSTEM_CA_BUNDLE));
    let needs_tls = args.url.needs_tls(args.without_tls);
    let roots = needs_tls
        .then(|| pem::trusted(ca).map(Arc::new))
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
        content: mut entries,
        base,
        referrals,
    } = query.read(&mut server, converter).await?;
    // Referrals are not followed, so the users behind them would look as if they had left.
    let has_referrals = !referrals.is_empty() && !args.ignore_referrals;
    for why in referrals {
        if args.delete && !args.ignore_referrals {
            let why = format!("{why}, so Quorid cannot determine which users to delete");
            return Err(CommandFailure::usage(why)
                .hint("--ignore-referrals, if none of your users are behind the referral"));
        }
        context.out.warn(&why);
    }
    if args.replace_passwords {
        entries.replace_passwords();
    }
    if args.delete {
        entries.delete_others().map_err(|error| match error {
            LdifUsernamesError::Nameless(entry) => {
                let why = format!(
                    "entry {entry} of {name} has no username, so Quorid cannot determine which \
                     users to delete"
                );
                let hint =
                    "run the same command without --delete to see what is wrong with the entry";
                CommandFailure::usage(why).hint(hint)
            }
            LdifUsernamesError::Empty => {
                let why = format!(
                    "{name} returned no users under `{base}`, so --delete would delete all users"
                );
                let hint = "check --user-filter, --base and the permissions of the --bind user";
                CommandFailure::usage(why).hint(hint)
            }
            LdifUsernamesError::Unreadable(error) => {
                CommandFailure::input(format!("{name}: {error}"))
            }
        })?;
    }
    // Import the entries in the same way as an LDIF file.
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
        AccountImportFileReader::from_ldif(entries),
        origin,
        args.options,
        &columns,
        None,
        Action::Sync(SyncOptions {
            source,
            approved: args.approve.unwrap_or(0),
            has_referrals,
        }),
        context,
    )
    .await
}

fn source_name(text: &str) -> Result<String, &'static str> {
    import::source_name(text).map_err(|_| "use a short name of letters, digits and hyphens")
}

fn bind_password(args: &LdapMigrationArgs) -> CommandResult<Password> {
    match (&args.bind_password_file, args.bind_password_stdin) {
        (Some(file), _) => password::from_file(file),
        (None, true) => password::from_line(&mut std::io::stdin().lock()),
        (None, false) => password::ask(
            "Bind password: ",
            "--bind-password-file or --bind-password-stdin",
        ),
    }
}
