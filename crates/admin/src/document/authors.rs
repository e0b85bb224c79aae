//! Finds the change in the history that caused a difference between a file and the directory, so
//! that `quorid apply --check` can name its author.

use quorid_api::{Change, Client, Code, Error as ApiError, Read};
use quorid_directory::ChangeMetadata;

use super::{
    difference::{Action, Difference},
    providers,
};
use crate::Result;

/// Number of changes that are read of each object.
const CHANGES_MAX: u32 = 200;
/// Number of revisions that are searched for a setting, which has no history of its own.
const REVISIONS_MAX: u64 = 100_000;

/// Returns the most recent change that can have caused the difference.
pub(super) async fn last_change(
    difference: &Difference,
    client: &Client,
) -> Result<Option<Change>> {
    let mut candidates = Vec::new();
    for object in &difference.histories {
        match client
            .list_history(object, CHANGES_MAX, "", Read::Linearizable)
            .await
        {
            // A history lists the newest change first.
            Ok(page) => {
                let mut changes = page.changes.into_iter();
                candidates.extend(changes.find(|change| may_cause(change, difference)));
            }
            Err(ApiError::Rejected(why)) if why.code == Code::NotFound => {}
            Err(error) => return Err(error.into()),
        }
    }
    // Settings and sources have no history of their own, so search all recent changes for them.
    let is_in_settings = difference.histories.is_empty()
        && (difference.action == Action::Change || difference.kind == "source");
    let mut revision = client.last_revision().saturating_sub(REVISIONS_MAX);
    let mut has_more = is_in_settings;
    while has_more {
        let page = match client.list_changes(revision, 0, Read::Linearizable).await {
            // The history does not go back that far. Revision 0 means its oldest entry.
            Err(ApiError::Rejected(_)) if revision > 0 => {
                client.list_changes(0, 0, Read::Linearizable).await?
            }
            page => page?,
        };
        revision = page.revision;
        has_more = page.more;
        // A change of the settings belongs to no object, so it has no id. The newest is last.
        let is_cause = |change: &Change| change.id.is_empty() && may_cause(change, difference);
        candidates.extend(page.changes.into_iter().rfind(is_cause));
    }
    Ok(candidates.into_iter().max_by_key(|change| change.revision))
}

fn may_cause(change: &Change, difference: &Difference) -> bool {
    if difference.kind == "source" {
        return is_of_source(change, &difference.name);
    }
    // If only one side has the object, no fields were compared, and any change counts.
    let fields = difference.fields();
    let is_provider = difference.kind == "provider";
    difference.action != Action::Change
        || fields.iter().any(|field| {
            touches(change, field) || (is_provider && touches(change, &providers::attribute(field)))
        })
}

/// Whether a change concerns this source. The history does not say which of its settings changed.
fn is_of_source(change: &Change, name: &str) -> bool {
    let label = format!("source {name}");
    let mut edits = change.attributes.iter();
    edits.any(|edit| edit.attribute == "settings" && edit.after.contains(&label))
}

/// Whether a change affects a field of an entry. Most fields are named like their attribute.
fn touches(change: &Change, field: &str) -> bool {
    let attribute = match field {
        "members" => return !change.members.is_empty(),
        "secret" => return !change.tokens.is_empty(),
        "groups" => "opens_app",
        field => field,
    };
    change
        .attributes
        .iter()
        .any(|edit| edit.attribute == attribute)
}

/// Describes the author of a change for display. `actor` is its form in the API, and `username` is
/// empty unless it is an account that still exists.
pub fn author(actor: &str, username: &str) -> String {
    match (actor.strip_prefix("operator "), username) {
        (Some(name), _) => format!("admin certificate \"{name}\""),
        (None, "") if actor == ChangeMetadata::SERVER => ChangeMetadata::SERVER_LABEL.to_owned(),
        (None, "") => actor.to_owned(),
        (None, name) => name.to_owned(),
    }
}
