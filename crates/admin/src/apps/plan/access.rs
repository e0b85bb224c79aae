//! Ensures that only `everybody` opens an app or an API to all users.

use quorid_directory::{
    DirectoryObject,
    access::{EVERYBODY, GROUPS, OpenTo, is_unrestricted},
    app::{App, Kind},
};

use super::{Mode, attributes::StoredApp};
use crate::{
    Error, Result,
    apps::{attribute::OPEN_TO, groups::AppGroups, spec::CheckedSpec, stored::to_service},
};

const FILE_HINT: &str = "everybody = true, or groups = [\"NAME\"], or everybody = false for nobody";

/// What a request says about who has access.
enum RequestedAccess {
    /// `everybody = true`.
    Everybody,
    /// At least one group.
    Groups,
    /// `groups = []` together with a value for `open_to`, which `everybody = false` sets.
    ExplicitOpenTo,
    /// `groups = []` alone.
    EmptyGroups,
    /// Neither `groups` nor `everybody = true`.
    Omitted,
}

/// Sets `open_to` where the request implies it. Rejects a request that would open or close an app
/// without saying so. `after` is the service account with the request applied.
///
/// Also sets `spec.everybody` for an old export that means it: see [`requested_access`].
pub(super) fn resolve(
    spec: &mut CheckedSpec,
    stored: StoredApp<'_>,
    after: &DirectoryObject,
    access: &AppGroups,
) -> Result {
    let app = App::parse(after);
    // Only a service for which tokens are issued can have groups.
    if !app.is_audience() {
        return Ok(());
    }
    let name = &spec.name;
    let before = to_service(stored.account);
    let was_open = access.open_to(stored.account) == OpenTo::Everybody;
    let had_groups = access.groups_of(&stored.account.id).next().is_some();
    // Without `open_to`, a required scope or a group, a service is open to everybody.
    let becomes_unrestricted = is_unrestricted(after) && !is_unrestricted(&before) && !had_groups;
    match requested_access(spec, was_open) {
        RequestedAccess::Everybody => {
            spec.everybody = true;
            if becomes_unrestricted {
                spec.set(OPEN_TO, vec![EVERYBODY.to_owned()]);
            }
        }
        RequestedAccess::EmptyGroups => {
            // A service that was neither an app nor an API, such as a new one, had no users.
            if was_open && App::parse(&before).kind != Kind::Machine {
                let why = format!("`{name}` is open to everyone, and `groups = []` would close it");
                return Err(Error::input(why).with_field("groups").hint(FILE_HINT));
            }
            spec.set(OPEN_TO, vec![GROUPS.to_owned()]);
        }
        // `Machine` is here a client from Keycloak without a redirect URI: no user logs in to it.
        RequestedAccess::Omitted if stored.mode == Mode::Whole && app.kind != Kind::Machine => {
            let why = "a file with `whole` set must specify who has access";
            return Err(Error::input(why).hint(FILE_HINT));
        }
        RequestedAccess::Omitted | RequestedAccess::ExplicitOpenTo if becomes_unrestricted => {
            let hint = match stored.mode {
                Mode::Add => "--group GROUP, or --everybody",
                Mode::Replace | Mode::Whole => FILE_HINT,
            };
            let why = format!("specify who has access to `{name}`: groups, or everybody");
            return Err(Error::invalid(why).with_field("groups").hint(hint));
        }
        RequestedAccess::Groups | RequestedAccess::Omitted | RequestedAccess::ExplicitOpenTo => {}
    }
    Ok(())
}

/// `was_open` is whether the stored app is open to everybody.
fn requested_access(spec: &CheckedSpec, was_open: bool) -> RequestedAccess {
    match spec.groups.as_deref() {
        _ if spec.everybody => RequestedAccess::Everybody,
        None => RequestedAccess::Omitted,
        Some([_, ..]) => RequestedAccess::Groups,
        Some([]) if !spec.values(OPEN_TO).is_empty() => RequestedAccess::ExplicitOpenTo,
        // Version 0.3 exported an open app with `groups = []`, so such an entry keeps it open.
        Some([]) if spec.is_legacy_export && was_open => RequestedAccess::Everybody,
        Some([]) => RequestedAccess::EmptyGroups,
    }
}
