//! Options of `quorid import` that describe the export of an HR system.

use clap::Args;
use quorid_formats::{DateFormat, Preset, ReadOptions};

#[derive(Args, Debug)]
pub(super) struct LayoutArgs {
    /// Expect the column names that this system uses in its exports; implies --ignore-others
    #[arg(long, value_enum, value_name = "SYSTEM")]
    preset: Option<Preset>,
    /// Order of day, month and year, for ambiguous dates such as 01/02/2026
    #[arg(long, value_enum, value_name = "ORDER")]
    date_format: Option<DateFormat>,
    /// Time zone of the file's dates, such as America/Los_Angeles [default: UTC]
    #[arg(long, value_name = "ZONE")]
    time_zone: Option<String>,
    /// Users with this status can log in; may be given more than once
    #[arg(long = "active-status", value_name = "WORD")]
    active_statuses: Vec<String>,
    /// Users with this status are disabled; may be given more than once
    #[arg(long = "inactive-status", value_name = "WORD")]
    inactive_statuses: Vec<String>,
    /// Derive missing usernames from a template, such as '{given_name}.{family_name}'
    #[arg(long, value_name = "TEMPLATE")]
    username: Option<String>,
    /// Skip rows that are missing the value from which their username is derived, such as the email
    /// address. With --sync, a user whose row is skipped counts as missing
    #[arg(long)]
    skip_without_username: bool,
}

impl LayoutArgs {
    pub(super) fn add_to(self, options: ReadOptions) -> ReadOptions {
        ReadOptions {
            preset: self.preset,
            date_format: self.date_format,
            time_zone: self.time_zone,
            active_statuses: self.active_statuses,
            inactive_statuses: self.inactive_statuses,
            username: self.username,
            skip_without_username: self.skip_without_username,
            ..options
        }
    }
}
