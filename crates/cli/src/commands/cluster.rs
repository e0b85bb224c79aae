//! `quorid cluster`: shows the servers and the leader, and changes the membership, the settings and
//! the feature level.

pub(crate) mod catch_up;
mod digest;
pub(crate) mod invite;
mod leader;
mod level;
pub(crate) mod members;
mod revoke;
pub(crate) mod settings;
pub(crate) mod status;
mod verify;

use std::process::ExitCode;

use clap::Subcommand;

use crate::shared::{
    options::ConnectionOptions,
    run::{ClientArgs, NoArgs, client},
};

#[derive(Debug, Subcommand)]
pub(crate) enum ClusterCliCommand {
    /// Shows the status of every server
    #[command(after_help = status::EXAMPLES)]
    Status(ClientArgs<status::ClusterStatusArgs>),
    /// Shows the cluster's leader, or watches for leader changes
    #[command(after_help = leader::EXAMPLES)]
    Leader(ClientArgs<leader::ShowLeaderArgs>),
    /// Adds a server that was started with --join to the cluster
    #[command(after_help = members::ADD_EXAMPLES)]
    Add(ClientArgs<members::AddServerArgs>),
    /// Invites a new server, and prints the `join` command
    #[command(after_help = invite::SERVER_EXAMPLES)]
    Invite(ClientArgs<invite::InviteServerArgs>),
    /// Permanently removes a server from the cluster
    #[command(after_help = members::REMOVE_EXAMPLES)]
    Remove(ClientArgs<members::RemoveServerArgs>),
    /// Replaces a lost server with a new one
    #[command(after_help = members::REPLACE_EXAMPLES)]
    Replace(ClientArgs<members::ReplaceServerArgs>),
    /// Updates a server's addresses after its host or port changes
    #[command(after_help = members::MOVE_EXAMPLES)]
    Move(ClientArgs<members::ChangeServerAddressesArgs>),
    /// Makes another server the leader of the cluster
    #[command(after_help = members::TRANSFER_EXAMPLES)]
    Transfer(ClientArgs<members::TransferLeadershipArgs>),
    /// Checks and compares the servers' copies of the directory
    #[command(after_help = verify::EXAMPLES)]
    Verify(ClientArgs<NoArgs>),
    /// Shows or changes the cluster-wide directory settings
    #[command(after_help = settings::EXAMPLES)]
    Settings(ClientArgs<settings::SettingsArgs>),
    /// Revokes server or admin certificates, or lists revocations
    #[command(after_help = revoke::EXAMPLES)]
    Revoke(ClientArgs<revoke::RevokeCertificatesArgs>),
    /// Raises the feature level to enable an upgrade's new features
    #[command(after_help = level::EXAMPLES)]
    RaiseLevel(ClientArgs<level::RaiseFeatureLevelArgs>),
}

impl ClusterCliCommand {
    pub(crate) fn run(self, connection: ConnectionOptions) -> ExitCode {
        match self {
            Self::Status(command) => client(connection, command, status::run),
            Self::Leader(command) => client(connection, command, leader::run),
            Self::Add(command) => client(connection, command, members::add),
            Self::Invite(command) => client(connection, command, invite::server),
            Self::Remove(command) => client(connection, command, members::remove),
            Self::Replace(command) => client(connection, command, members::replace),
            Self::Move(command) => client(connection, command, members::move_server),
            Self::Transfer(command) => client(connection, command, members::transfer),
            Self::Verify(command) => client(connection, command, async |_, context| {
                verify::run(context).await
            }),
            Self::Settings(command) => client(connection, command, settings::run),
            Self::Revoke(command) => client(connection, command, revoke::run),
            Self::RaiseLevel(command) => client(connection, command, level::run),
        }
    }
}
