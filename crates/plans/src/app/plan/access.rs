//! Ensures that only `everybody` opens an app or an API to all users.

use quorid_directory::{
    DirectoryObject,
    access::{EVERYBODY, GROUPS, OpenTo, is_unrestricted},
    app::{App, Kind},
};

use super::{Mode, attributes::StoredApp};
use crate::{
    Error, Result,
    app::{attribute::OPEN_TO, groups::AppGroups, spec::CheckedSpec, stored::to_service},
};

const FILE_HINT: &str = "everybody = true, or groups = [\"NAME\"], or everybody = false for nobody";

/// Sets `open_to` where the request implies it, and rejects a request that creates an app without
/// specifying who has access.
pub(super) fn resolve(
    spec: &mut CheckedSpec,
    stored: StoredApp<'_>,
    after: &DirectoryObject,
    access: &AppGroups,
) -> Result {
    let app = App::parse(after);
    if !app.is_audience() || (spec.has_groups() && !spec.everybody) {
        return Ok(());
    }
    let name = &spec.name;
    let before = to_service(stored.account);
    let is_open = access.open_to(stored.account) == OpenTo::Everybody;
    let has_groups = access.groups_of(&stored.account.id).next().is_some();
    // Without `open_to`, a required scope or a group, a service is open to everybody.
    let becomes_unrestricted = is_unrestricted(after) && !is_unrestricted(&before) && !has_groups;
    // Whether the request sets `open_to` itself, as `everybody = false` does.
    let is_explicit = spec
        .requested(OPEN_TO)
        .is_some_and(|values| !values.is_empty());
    // Version 0.3 exported an open app with `groups = []`, so such an entry keeps it open.
    spec.everybody |= spec.is_legacy_export && spec.groups.is_some() && is_open && !is_explicit;
    if spec.everybody {
        if becomes_unrestricted {
            spec.set(OPEN_TO, vec![EVERYBODY.to_owned()]);
        }
    } else if spec.groups.is_none() && stored.mode == Mode::Whole && app.kind != Kind::Machine {
        let why = "a file with `whole` set must specify who has access";
        return Err(Error::input(why).hint(FILE_HINT));
    } else if spec.groups.is_some() && !is_explicit {
        // The request has `groups = []`: one with groups has returned above.
        if is_open && App::parse(&before).kind != Kind::Machine {
            let why = format!("`{name}` is open to everyone, and `groups = []` would close it");
            return Err(Error::input(why).hint(FILE_HINT));
        }
        spec.set(OPEN_TO, vec![GROUPS.to_owned()]);
    } else if becomes_unrestricted {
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
