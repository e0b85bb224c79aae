//! Ensures that only `everybody` opens an app or an API to all users.

use quorid_directory::{
    access::{GROUPS, OpenTo},
    app::{App, Kind},
};

use super::{Mode, attributes::Stored};
use crate::{
    Error, Result,
    app::{
        attribute::OPEN_TO,
        edits::needs_no_grant,
        groups::AppGroups,
        spec::CheckedSpec,
        stored::{to_service, values},
    },
};

const FILE_HINT: &str = "everybody = true, or groups = [\"NAME\"], or everybody = false for nobody";

/// Closes an app whose list of groups is empty, and rejects a request that would open an app
/// without saying so.
pub(super) fn settle(
    spec: &mut CheckedSpec,
    stored: Stored<'_>,
    after: &App<'_>,
    access: &AppGroups,
) -> Result {
    if !after.is_audience() || spec.everybody || spec.has_groups() {
        return Ok(());
    }
    let name = &spec.name;
    let service = to_service(stored.account);
    let before = App::parse(&service);
    let is_open = access.open_to(stored.account) == OpenTo::Everybody;
    if spec.groups.is_none() && stored.mode == Mode::Whole && after.kind != Kind::Machine {
        let why = "a file with `whole` set must specify who has access";
        return Err(Error::input(why).hint(FILE_HINT));
    }
    match spec.requested(OPEN_TO) {
        // A form has cleared the attribute.
        Some([]) if !is_open && access.groups_of(&stored.account.id).next().is_none() => {
            let why = format!("specify who has access to `{name}`: groups, or everyone");
            return Err(Error::invalid(why));
        }
        Some([_, ..]) => return Ok(()),
        Some([]) | None => {}
    }
    if spec.groups.is_some() {
        if is_open && spec.is_legacy_export {
            spec.everybody = true;
        } else if is_open && before.kind != Kind::Machine {
            let why = format!("`{name}` is open to everyone, and `groups = []` would close it");
            return Err(Error::input(why).hint(FILE_HINT));
        } else {
            spec.set(OPEN_TO, vec![GROUPS.to_owned()]);
        }
        return Ok(());
    }
    let is_stated = !values(stored.account, OPEN_TO).is_empty();
    if is_open && !is_stated && needs_no_grant(after) && !needs_no_grant(&before) {
        let hint = if stored.mode == Mode::Add {
            "--group GROUP, or --everybody"
        } else {
            FILE_HINT
        };
        let why = format!("specify who has access to `{name}`: groups, or everyone");
        return Err(Error::invalid(why).hint(hint));
    }
    Ok(())
}
