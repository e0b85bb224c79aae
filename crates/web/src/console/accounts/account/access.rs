//! Diagram of a user's access. It is built from the access report, so it matches what a login would
//! decide.

use std::{collections::BTreeMap, pin::pin};

use futures_util::TryStreamExt as _;
use quorid_api::{
    AccountName,
    proto::{AccessQuery, ListAccessRequest},
};
use quorid_directory::{DirectoryObject, ObjectKind, ObjectSelector, Role};
use quorid_service::ServiceError;

use crate::{
    console::{apps, model::subject, visit::Visit},
    html::{
        icons::Icon,
        page::{AccessMap, Avatar, Node, PageSection},
        problem,
    },
};

/// Maximum number of entries in the diagram.
const ENTRIES_MAX: usize = 40;

/// Creates the diagram that leads from a user through their groups to their apps and roles. `None`
/// for a visitor who may not read the access report, and for a service account.
pub(super) async fn section(
    visit: &Visit,
    user: &DirectoryObject,
) -> Result<Option<PageSection>, ServiceError> {
    if !visit.has(Role::Auditor) || user.kind != ObjectKind::User {
        return Ok(None);
    }
    let language = visit.language;
    let mut section = PageSection::new(language.text("desk-access"));
    let request = ListAccessRequest {
        query: Some(AccessQuery {
            account: AccountName::Id(user.id.uuid()).to_string(),
            ..AccessQuery::default()
        }),
        ..ListAccessRequest::default()
    };
    let client = visit.client();
    let mut entries = match pin!(client.access(request)).try_next().await {
        Ok(response) => response.unwrap_or_default().entries,
        Err(error) => {
            let (_, text) = problem::plan_failure(&error.into())?;
            return Ok(Some(section.lead(text)));
        }
    };
    entries.retain(|entry| {
        entry
            .resource
            .as_ref()
            .is_some_and(|resource| resource.kind != "group")
    });
    if entries.is_empty() {
        return Ok(Some(section.lead(language.text("desk-no-access"))));
    }
    if entries.len() > ENTRIES_MAX {
        let shown = ENTRIES_MAX.to_string();
        section = section.lead(language.plural(
            "desk-first-rows",
            entries.len() as u64,
            &[("shown", &shown)],
        ));
    }
    let reader = visit.reader().await?;
    // Group the apps and roles by path: the chain of groups through which the user gets them. The
    // empty path stands for those that all users have.
    let mut by_path = BTreeMap::<Vec<String>, Vec<Node>>::new();
    for entry in entries.into_iter().take(ENTRIES_MAX) {
        let resource = entry.resource.unwrap_or_default();
        let app = match resource.id.parse() {
            Ok(id) => reader.find(&ObjectSelector::AccountId(id))?,
            Err(_) => None,
        };
        // An entry that names no app is a role.
        let node = || match &app {
            Some(app) => Node::new(apps::display_name(app), apps::avatar(visit, app)),
            None => {
                let name = language.format("desk-role", &[("role", &resource.name)]);
                Node::new(&name, Avatar::with_icon(&name, Icon::Key))
            }
        };
        let everybody = entry.paths.is_empty().then(Vec::new);
        let paths = entry.paths.into_iter().map(|path| path.groups);
        for path in paths.chain(everybody) {
            by_path.entry(path).or_default().push(node());
        }
    }
    let groups = by_path.into_iter().map(|(path, apps)| {
        let name = match path.as_slice() {
            [] => language.text("frame-all-users").to_owned(),
            groups => groups.join(" \u{2192} "),
        };
        let group = Node::new(&name, Avatar::with_icon(&name, Icon::Group));
        (group, apps)
    });
    let column_titles =
        ["frame-users", "frame-groups", "frame-applications"].map(|id| language.text(id));
    let user = Node::new(user.name(), subject::avatar(user));
    section.map = Some(AccessMap::new(column_titles, user, groups.collect()));
    Ok(Some(section))
}
