//! The commands, with a file or a folder for each.

pub(crate) mod access;
pub(crate) mod acme;
pub(crate) mod admin;
pub(crate) mod api;
pub(crate) mod app;
pub(crate) mod apply;
pub(crate) mod backup;
pub(crate) mod bench;
pub(crate) mod cert;
pub(crate) mod changes;
pub(crate) mod check;
pub(crate) mod cluster;
pub(crate) mod completions;
pub(crate) mod deleted;
pub(crate) mod doctor;
pub(crate) mod email;
pub(crate) mod events;
pub(crate) mod export;
pub(crate) mod get;
pub(crate) mod group;
pub(crate) mod health;
pub(crate) mod import;
pub(crate) mod init;
pub(crate) mod invitation;
pub(crate) mod join;
pub(crate) mod keepalived;
pub(crate) mod login;
pub(crate) mod logins;
pub(crate) mod man_pages;
pub(crate) mod mfa;
pub(crate) mod migrate;
pub(crate) mod platform;
pub(crate) mod provider;
pub(crate) mod provisioning;
pub(crate) mod recover;
pub(crate) mod restore;
pub(crate) mod salvage;
pub(crate) mod schema;
pub(crate) mod serve;
pub(crate) mod service;
pub(crate) mod source;
pub(crate) mod sso;
pub(crate) mod token;
pub(crate) mod user;
pub(crate) mod whoami;

use std::process::ExitCode;

use clap::Subcommand;
use quorid_lab::demo;
use quorid_server::config::ServeArgs;

use crate::shared::{
    options::ConnectionOptions,
    run::{ClientArgs, NoArgs, OfflineCommandArgs, client, local, offline},
};
use user::{check_password, lookup, password_link, reverse_lookup, ssh_keys};

#[derive(Debug, Subcommand)]
pub(crate) enum CliCommand {
    /// Runs a server until it is stopped
    #[command(after_help = serve::EXAMPLES)]
    Serve(Box<ServeArgs>),
    /// Creates, modifies and shows users
    #[command(name = "user", subcommand)]
    User(user::UserCommand),
    #[command(flatten)]
    UserVerb(user::Verb),
    /// Shows an account by username, email address or UUID
    #[command(after_help = lookup::EXAMPLES)]
    Lookup(ClientArgs<lookup::LookupAccountArgs>),
    /// Shows an account by UUID
    #[command(after_help = reverse_lookup::EXAMPLES)]
    ReverseLookup(ClientArgs<reverse_lookup::LookupByUuidArgs>),
    /// Prints an active account's SSH keys, for sshd
    #[command(after_help = ssh_keys::EXAMPLES)]
    SshKeys(ClientArgs<ssh_keys::ShowSshKeysArgs>),
    /// Prints a password reset link
    #[command(after_help = password_link::EXAMPLES)]
    PasswordLink(ClientArgs<password_link::PasswordLinkArgs>),
    /// Invites users by email, and lists pending invitations
    #[command(subcommand)]
    Invitation(invitation::InvitationCommand),
    /// Manages identity providers for users and workloads
    #[command(subcommand)]
    Provider(provider::ProviderCommand),
    /// Manages provisioning to apps via SCIM and webhooks
    #[command(name = "provisioning", subcommand)]
    Provisioning(provisioning::ProvisioningCommand),
    /// Lists accounts, groups or deleted objects
    #[command(after_help = get::EXAMPLES)]
    Get(ClientArgs<get::ListObjectsArgs>),
    /// Shows the audit log of directory changes
    #[command(after_help = changes::CHANGES_EXAMPLES)]
    Changes(ClientArgs<changes::ListChangesArgs>),
    /// Shows the change history of an account or group
    #[command(after_help = changes::HISTORY_EXAMPLES)]
    History(ClientArgs<changes::ShowObjectHistoryArgs>),
    /// Shows who has access to what, why, and since when
    #[command(after_help = access::EXAMPLES)]
    Access(ClientArgs<access::AccessArgs>),
    /// Shows recent and failed logins, with their reasons
    #[command(after_help = logins::EXAMPLES)]
    Logins(ClientArgs<logins::LoginsArgs>),
    /// Searches, exports and follows logins and other events
    #[command(after_help = events::EXAMPLES)]
    Events(ClientArgs<events::EventsArgs>),
    /// Undoes one change from the audit log
    #[command(after_help = changes::REVERT_EXAMPLES)]
    Revert(ClientArgs<changes::RevertChangeArgs>),
    /// Undeletes an account or group, or restores a backup
    #[command(after_help = deleted::RESTORE_EXAMPLES)]
    Restore(Box<ClientArgs<deleted::RestoreArgs>>),
    /// Permanently erases a deleted account or group
    #[command(after_help = deleted::PURGE_EXAMPLES)]
    Purge(ClientArgs<deleted::PurgeObjectArgs>),
    /// Releases a reserved username
    #[command(after_help = deleted::FREE_NAME_EXAMPLES)]
    FreeName(ClientArgs<deleted::ReleaseArgs>),
    /// Creates, modifies and shows groups
    #[command(subcommand)]
    Group(group::GroupCliCommand),
    /// Creates and shows service accounts
    #[command(subcommand)]
    Service(service::ServiceCommand),
    /// Creates, lists and revokes access tokens
    #[command(subcommand)]
    Token(token::AccessTokenSubcommand),
    /// Lists and resets MFA methods, and requires MFA
    #[command(name = "mfa", subcommand)]
    Mfa(mfa::MfaCommand),
    /// Registers and manages apps, APIs and M2M apps
    #[command(subcommand)]
    App(app::AppCommand),
    /// Sets up single sign-on (OpenID Connect)
    #[command(subcommand)]
    Sso(sso::SsoCliCommand),
    /// Lists and creates attributes of accounts and groups
    #[command(subcommand)]
    Schema(schema::SchemaCliCommand),
    /// Verifies an account's password
    #[command(after_help = check_password::EXAMPLES)]
    CheckPassword(ClientArgs<check_password::CheckPasswordArgs>),
    /// Imports accounts from a CSV, JSON Lines or LDIF file
    #[command(after_help = import::EXAMPLES)]
    Import(ClientArgs<import::ImportAccountsArgs>),
    /// Syncs users from LDAP directories, and monitors HR files
    #[command(subcommand)]
    Source(source::SourceCommand),
    /// Exports all accounts to a CSV, JSON Lines or LDIF file
    #[command(after_help = export::EXAMPLES)]
    Export(ClientArgs<export::ExportAccountsArgs>),
    /// Applies a configuration file
    #[command(after_help = apply::EXAMPLES)]
    Apply(ClientArgs<apply::ApplyArgs>),
    /// Migrates from an LDAP server or a Keycloak realm
    #[command(subcommand)]
    Migrate(migrate::MigrateCliCommand),
    /// Creates, lists and schedules backups
    #[command(after_help = backup::EXAMPLES)]
    Backup(Box<backup::BackupCliCommand>),
    /// Creates a new cluster, with its first server on this host
    #[command(after_help = init::EXAMPLES)]
    Init(Box<OfflineCommandArgs<init::InitClusterArgs>>),
    /// Joins a cluster as a server or an admin, by invitation
    #[command(after_help = join::EXAMPLES)]
    Join(Box<OfflineCommandArgs<join::JoinClusterArgs>>),
    /// Logs in to a cluster with a browser, or as a CI job
    #[command(after_help = login::LOGIN_EXAMPLES)]
    Login(ClientArgs<login::LoginArgs>),
    /// Revokes and deletes the stored login
    #[command(after_help = login::LOGOUT_EXAMPLES)]
    Logout(ClientArgs<NoArgs>),
    /// Shows the account that commands run as
    #[command(after_help = whoami::EXAMPLES)]
    Whoami(ClientArgs<NoArgs>),
    /// Makes any call of the JSON API
    #[command(after_help = api::EXAMPLES)]
    Api(ClientArgs<api::ApiArgs>),
    /// Manages the cluster's servers and settings
    #[command(subcommand)]
    Cluster(cluster::ClusterCliCommand),
    /// Shows, sets and tests the email settings
    #[command(name = "email", subcommand)]
    Email(email::EmailCliCommand),
    /// Creates and shows the cluster's certificates
    #[command(subcommand)]
    Cert(cert::CertCliCommand),
    /// Probes whether the running server on this host is ready
    #[command(after_help = health::EXAMPLES)]
    Health(Box<health::HealthArgs>),
    /// Finds what would break in the cluster if a host were lost
    #[command(after_help = doctor::EXAMPLES)]
    Doctor(ClientArgs<NoArgs>),
    /// Gets the HTTPS certificate from Let's Encrypt or another CA
    #[command(subcommand)]
    Acme(acme::AcmeCommand),
    /// Invites admins, and recovers admin access
    #[command(subcommand)]
    Admin(admin::AdminCommand),
    /// Sets up a cluster unattended, for the Helm chart and Terraform
    #[command(subcommand)]
    Platform(platform::PlatformCommand),
    /// Configures a floating IP for browser failover
    #[command(after_help = keepalived::EXAMPLES)]
    Keepalived(OfflineCommandArgs<keepalived::KeepalivedArgs>),
    /// Checks a stopped server's data files for damage
    #[command(after_help = check::EXAMPLES)]
    Check(OfflineCommandArgs<check::CheckDataDirectoryArgs>),
    /// Rebuilds a cluster that lost its majority, from one survivor
    #[command(after_help = recover::EXAMPLES)]
    Recover(OfflineCommandArgs<recover::RecoverClusterArgs>),
    /// Copies lost changes from a stopped server into the cluster
    #[command(after_help = salvage::EXAMPLES)]
    Salvage(ClientArgs<salvage::SalvageChangesArgs>),
    /// Starts three local servers, for trying out Quorid
    #[command(after_help = demo::EXAMPLES)]
    Demo(OfflineCommandArgs<demo::DemoCommandArgs>),
    /// Measures throughput and latency
    #[command(after_help = bench::EXAMPLES)]
    Bench(ClientArgs<bench::BenchArgs>),
    /// Prints a shell completion script
    #[command(after_help = completions::EXAMPLES)]
    Completions(completions::ShellCompletionsArgs),
    /// Writes a manual page for each command
    #[command(after_help = man_pages::EXAMPLES)]
    ManPages(man_pages::GenerateManPagesArgs),
}

impl CliCommand {
    /// Runs the command. `outer` has the connection options that were given before the command's
    /// name. `definition` builds the `clap` definition of the whole command line, for completions
    /// and manual pages.
    pub(crate) fn run(
        self,
        outer: ConnectionOptions,
        definition: fn() -> clap::Command,
    ) -> ExitCode {
        match self {
            Self::Serve(command) => local(&outer, None, |_| serve::run(*command)),
            Self::User(command) => command.run(outer),
            Self::UserVerb(verb) => verb.run(outer),
            Self::Lookup(command) => client(outer, command, lookup::run),
            Self::SshKeys(command) => client(outer, command, ssh_keys::run),
            Self::ReverseLookup(command) => client(outer, command, reverse_lookup::run),
            Self::PasswordLink(command) => client(outer, command, password_link::run),
            Self::Get(command) => client(outer, command, get::run),
            Self::Changes(command) => client(outer, command, changes::changes),
            Self::Revert(command) => client(outer, command, changes::revert),
            Self::History(command) => client(outer, command, changes::history),
            Self::Access(command) => client(outer, command, access::run),
            Self::Logins(command) => client(outer, command, logins::run),
            Self::Events(command) => client(outer, command, events::run),
            // `quorid restore` restores a backup if an option such as `--data-dir` is given, and
            // otherwise a deleted account or group.
            Self::Restore(command) if command.args.server.are_given() => {
                let options = command.options.over(outer);
                local(&options, None, |out| {
                    restore::run(&command.args.of, &command.args.server, out)
                })
            }
            Self::Restore(command) => client(outer, *command, deleted::restore),
            Self::Purge(command) => client(outer, command, deleted::purge),
            Self::FreeName(command) => client(outer, command, deleted::free_name),
            Self::CheckPassword(command) => client(outer, command, check_password::run),
            Self::Import(command) => client(outer, command, import::run),
            Self::Migrate(migrate::MigrateCliCommand::Ldap(command)) => {
                client(outer, *command, migrate::ldap)
            }
            Self::Migrate(migrate::MigrateCliCommand::Keycloak(command)) => {
                client(outer, *command, import::keycloak::run)
            }
            Self::Apply(command) if command.args.schema => local(&outer, None, |out| {
                out.line(quorid_admin::document::SCHEMA.trim_end())
            }),
            Self::Apply(command) => client(outer, command, apply::run),
            Self::Export(command) => client(outer, command, export::run),
            Self::Bench(command) => client(outer, command, bench::run),
            Self::Backup(command) => command.run(outer),
            Self::Cluster(command) => command.run(outer),
            Self::Group(command) => command.run(outer),
            Self::Service(command) => command.run(outer),
            Self::Token(command) => command.run(outer),
            Self::Invitation(command) => command.run(outer),
            Self::Provider(command) => command.run(outer),
            Self::Provisioning(command) => command.run(outer),
            Self::Mfa(command) => command.run(outer),
            Self::App(command) => command.run(outer),
            Self::Sso(command) => command.run(outer),
            Self::Schema(command) => command.run(outer),
            Self::Cert(command) => command.run(&outer),
            Self::Source(command) => command.run(outer),
            Self::Email(command) => command.run(outer),
            Self::Init(command) => offline(&outer, *command, init::run),
            Self::Join(command) => offline(&outer, *command, join::run),
            Self::Login(command) => login::login(outer, command),
            Self::Logout(command) => login::logout(outer, command),
            Self::Whoami(command) => client(outer, command, whoami::run),
            Self::Api(command) => client(outer, command, api::run),
            Self::Check(command) => offline(&outer, command, check::run),
            Self::Recover(command) => offline(&outer, command, recover::run),
            Self::Salvage(command) => client(outer, command, salvage::run),
            Self::Health(args) => local(&outer, None, |out| health::run(&args, out)),
            Self::Doctor(command) => client(outer, command, doctor::run),
            Self::Acme(command) => command.run(outer),
            Self::Admin(command) => command.run(outer),
            Self::Platform(command) => command.run(outer),
            Self::Keepalived(command) => offline(&outer, command, keepalived::run),
            Self::Demo(command) => local(&outer, Some(command.display), |out| {
                Ok(demo::run(command.args, out.screen())?)
            }),
            Self::Completions(args) => {
                local(&outer, None, |_| completions::run(&args, definition()))
            }
            Self::ManPages(args) => local(&outer, None, |_| man_pages::run(&args, &definition())),
        }
    }
}
