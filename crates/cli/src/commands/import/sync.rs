//! Options of `quorid import --sync`.

use clap::Args;
use quorid_admin::import::{Action, SyncOptions, sync::Source};
use quorid_directory::SourceSettings;

#[derive(Args, Debug)]
pub(super) struct SyncArgs {
    /// Like --update, but also disable users who were in earlier files from this source and are
    /// missing from this one; SOURCE is a name such as hr
    #[arg(long, value_name = "SOURCE", value_parser = source_name)]
    pub(super) sync: Option<String>,
    /// With --sync, allow up to this many users to be disabled, be removed from a group or regain a
    /// role. Required if the sync affects more than two users and more than 10% of users, or if
    /// anyone would lose or regain a role
    #[arg(long, value_name = "NUMBER", requires = "sync")]
    approve: Option<usize>,
    /// With --sync, allow rows to take over existing accounts that have credentials. Also allows an
    /// account to be both renamed and enabled in one run, and users to swap usernames
    #[arg(long, requires = "sync")]
    adopt: bool,
    /// With --sync, do not create users who are inactive or whose end date has passed
    #[arg(long, requires = "sync")]
    skip_inactive: bool,
}

pub(crate) fn source_name(text: &str) -> Result<String, String> {
    SourceSettings::check_name(text)
        .map_err(|why| format!("{why}, as in: quorid import people.csv --sync hr"))
}

impl SyncArgs {
    pub(super) fn action(&self) -> Action {
        let Some(name) = &self.sync else {
            return Action::Import {
                rejects_seeds: false,
            };
        };
        Action::Sync(SyncOptions {
            source: Source::file(name, self.adopt, self.skip_inactive),
            approved: self.approve.unwrap_or(0),
            has_referrals: false,
        })
    }
}
