//! Values that the script of the web console suggests while the visitor types a name.

use std::collections::BTreeSet;

use quorid_directory::{DEPARTMENT, ObjectKind, REAL_NAME, SearchFilter};
use quorid_service::{Reader, ServiceError};

use super::lists::scan::by_text;
use crate::{
    console::{Reply, visit::Visit},
    html::page::SuggestionKind,
};

const SUGGESTIONS_MAX: usize = 10;
/// Number of users whose departments are compared. Many of them have the same one.
const DEPARTMENT_HOLDERS_MAX: usize = 512;

/// Responds with one suggestion per line: the value, a tab, and a description.
pub(crate) async fn list(visit: &Visit) -> Result<Reply, ServiceError> {
    let reader = visit.reader().await?;
    let input = visit.query.get("q").trim();
    let is_requested = |kind: SuggestionKind| visit.query.get("kind") == kind.as_str();
    let mut lines = Vec::new();
    if is_requested(SuggestionKind::Departments) {
        lines = departments(&reader, input).await?;
    }
    for (kind, kinds) in [
        (SuggestionKind::Groups, ObjectKind::GROUPS),
        (SuggestionKind::Accounts, ObjectKind::ACCOUNTS),
        (SuggestionKind::Users, ObjectKind::USERS),
    ] {
        // Members can be groups or accounts, and the accounts already include the users.
        if is_requested(kind)
            || (is_requested(SuggestionKind::Members) && kind != SuggestionKind::Users)
        {
            let found = by_text(&reader, kinds, input, SUGGESTIONS_MAX).await?;
            lines.extend(found.iter().map(|object| match object.kind {
                ObjectKind::Group => format!("{}\tgroup", object.name()),
                ObjectKind::User | ObjectKind::Service => {
                    format!("{}\t{}", object.name(), object.text(REAL_NAME))
                }
            }));
        }
    }
    Ok(Reply::Text(lines.join("\n")))
}

async fn departments(reader: &Reader, input: &str) -> Result<Vec<String>, ServiceError> {
    let search = reader
        .search(SearchFilter::Kinds(ObjectKind::USERS), None)
        .await?;
    let users = reader.find_by_prefix(&search, DEPARTMENT, input, DEPARTMENT_HOLDERS_MAX)?;
    let departments: BTreeSet<_> = users.iter().map(|user| user.text(DEPARTMENT)).collect();
    Ok(departments
        .into_iter()
        .take(SUGGESTIONS_MAX)
        .map(str::to_owned)
        .collect())
}
