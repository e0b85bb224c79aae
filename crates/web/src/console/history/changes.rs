//! Web console pages with recorded changes: the history of an object and the latest changes of the
//! directory. Visitors can undo changes there.

mod filter;

use quorid_directory::{
    AttributeSyntax, AttributeValue, ChangeAuthor, ChangeMetadata, ChangeRecord,
    DirectoryWideChange, HistoryRecord, ObjectChangeKind, ObjectKind, ObjectSelector,
    PasswordEffect, Revision, Schema, SchemaAttribute, SecondFactorKind, SettingValueUnit,
    TokenPurpose, VisibleAttributes,
};
use quorid_service::{
    ChangePageLimits, ChangeSearch, ObjectHistoryCursor, ReadConsistency, Reader, ServiceError,
    VisibleChange,
};

use crate::{
    console::{
        Reply,
        model::{fields, subject::path},
        visit::Visit,
    },
    html::page::{
        ButtonForm, HtmlTable, HtmlTableCell, Page, PageLink, PageSection, UnfinishedSearchNotice,
        shortened,
    },
    url::Url,
};

/// Size of a page of changes in the web console. Additional members of a change are only counted.
const PAGE: ChangePageLimits = ChangePageLimits {
    changes: 40,
    member_names: 20,
};

/// Length after which a value, such as an SSH key, is cut off.
const VALUE_CHARS_MAX: usize = 80;

/// Shows the changes of one account or group.
pub(crate) async fn history(
    visit: &Visit,
    selector: &ObjectSelector,
) -> Result<Reply, ServiceError> {
    // The history merges two lists: the object's own changes, and its *mentions*, which are changes
    // of other objects that concern it. The cursor has the next revision of each.
    let revision_in = |name| visit.query.get(name).parse().ok().map(Revision);
    let own = revision_in("own");
    let mention = revision_in("mention");
    let from = (own.is_some() || mention.is_some()).then_some(ObjectHistoryCursor { own, mention });
    let service = visit.service();
    let history =
        service
            .history()
            .of_object(&visit.caller, selector, from, PAGE, ReadConsistency::Stale);
    let history = history.await?.value;
    let id = match selector {
        ObjectSelector::AccountId(id) | ObjectSelector::GroupId(id) => *id,
        ObjectSelector::Username(_) | ObjectSelector::GroupName(_) => {
            return Ok(Reply::To(Url::Console.into()));
        }
    };
    let mut page = Page::new("Activity").link("Back", path(selector.kind(), id));
    if let Some(next) = history.next {
        let query: Vec<_> = [("own", next.own), ("mention", next.mention)]
            .into_iter()
            .filter_map(|(name, revision)| Some(format!("{name}={}", revision?)))
            .collect();
        let url = if selector.kind() == ObjectKind::Group {
            Url::GroupHistory(id)
        } else {
            Url::AccountHistory(id)
        };
        page = page.link("Older changes", url.with_query(query.join("&")));
    }
    let mut section = PageSection::default().table(table(visit, history.changes).await?);
    if history.is_truncated {
        section = section.lead("Older changes are no longer kept.");
    }
    Ok(Reply::Page(page.section(section)))
}

/// Web console page with the latest changes of the whole directory that match the visitor's
/// filters.
pub(crate) async fn latest(visit: &Visit) -> Result<Reply, ServiceError> {
    let filter = filter::parse(visit, &visit.reader().await?)?;
    let search = ChangeSearch {
        until: visit.query.get("until").parse().ok().map(Revision),
        before: filter::before(visit),
        matches: &|record| filter.matches(record),
        is_complete: visit.query.get("complete") == "yes",
        fits_message: false,
    };
    let latest = visit
        .service()
        .history()
        .latest_changes(&visit.caller, PAGE, search)
        .await?;
    let found = latest.value;
    // The search stopped before the page was full, although there are older changes.
    let is_unfinished = found.next.is_some() && found.changes.len() < PAGE.changes;
    let mut table = table(visit, found.changes).await?;
    table.empty = "No changes found.";
    let older = found
        .next
        .map(|next| filter::url(visit, Some(next), /* is_complete */ false));
    table.more = older.map(|url| PageLink::new("Older changes", url));
    table.unfinished = is_unfinished.then(|| UnfinishedSearchNotice {
        text: "The search is not finished: only recent changes were searched.",
        link: PageLink::new(
            "Search all changes",
            filter::url(visit, search.until, /* is_complete */ true),
        ),
    });
    let section = PageSection::default()
        .form(filter::form(visit))
        .table(table);
    Ok(Reply::Page(Page {
        // Only the first page without filters updates itself.
        is_live: visit.query.is_empty(),
        revision: Some(latest.revision),
        ..Page::new("Activity").section(section)
    }))
}

/// Undoes the change whose revision the form names. Redirects to the object, or to *Activity* if
/// the undo has deleted it or concerns no object.
pub(crate) async fn revert(visit: &Visit) -> Result<Reply, ServiceError> {
    let revision = visit.form.get("revision").parse().unwrap_or_default();
    let undone = visit
        .service()
        .history()
        .revert(&visit.caller, Revision(revision), None)
        .await?;
    Ok(Reply::To(match undone.value.record.object() {
        Some(record) if record.change_kind != ObjectChangeKind::Deleted => {
            path(record.kind, record.id).done("reverted")
        }
        Some(_) | None => Url::Changes.into(),
    }))
}

async fn table(visit: &Visit, changes: Vec<VisibleChange>) -> Result<HtmlTable, ServiceError> {
    let revertible = visit
        .service()
        .history()
        .revertible(&visit.caller, &changes)
        .await?;
    let reader = visit.reader().await?;
    let rows = changes.into_iter().map(|change| {
        let stamp = change.record.stamp();
        let mut time_and_address = vec![visit.time(stamp.time)];
        // `address` tells whether the change has a client address that the visitor may see.
        if change.address {
            time_and_address.push(stamp.client.without_port());
        }
        let (object, description) = match &change.record {
            HistoryRecord::Object(record) => (
                object_cell(record),
                describe_object_change(visit, &reader, &change, record)?,
            ),
            HistoryRecord::Directory(record) => (
                HtmlTableCell::text("the directory"),
                describe_directory_change(&record.change),
            ),
        };
        let undo = ButtonForm::new(Url::Revert, "Undo")
            .about(format!("the change of revision {}", change.revision))
            .hidden("revision", change.revision);
        let undo = revertible.contains(&change.revision).then_some(undo);
        Ok(vec![
            HtmlTableCell::lines(time_and_address),
            HtmlTableCell::text(author(&change)),
            object,
            HtmlTableCell::lines(description),
            HtmlTableCell::button(undo),
        ])
    });
    let rows = rows.collect::<Result<Vec<_>, ServiceError>>()?;
    let head = &["Time", "Changed by", "Object", "Change", "Action"];
    Ok(HtmlTable::new(head, "Nothing was changed.", rows))
}

/// Names who made a change.
fn author(change: &VisibleChange) -> String {
    let stamp = change.record.stamp();
    if stamp.is_by_server() {
        return ChangeMetadata::SERVER_LABEL.to_owned();
    }
    if let ChangeAuthor::Admin(name) = &stamp.actor {
        return format!("admin certificate \"{name}\"");
    }
    // `change.actor` is the username of the author, and `stamp.actor` is the author's identity.
    name_or_id(&change.actor, &stamp.actor)
}

/// Creates the cell with the name of the changed object: a link, unless the change deleted it.
fn object_cell(record: &ChangeRecord) -> HtmlTableCell {
    let url = match record.change_kind {
        ObjectChangeKind::Created | ObjectChangeKind::Changed | ObjectChangeKind::Restored => {
            Some(path(record.kind, record.id))
        }
        ObjectChangeKind::Deleted | ObjectChangeKind::Purged => None,
    };
    HtmlTableCell {
        to: url.map(String::from),
        ..HtmlTableCell::text(name_or_id(record.name.as_str(), &record.id))
    }
}

/// An unknown name is empty in the history, such as that of a deleted member.
fn name_or_id(name: &str, id: &impl ToString) -> String {
    if name.is_empty() {
        id.to_string()
    } else {
        name.to_owned()
    }
}

/// Describes a change of an object, with a line for each part. `record` is the one in `change`.
fn describe_object_change(
    visit: &Visit,
    reader: &Reader,
    change: &VisibleChange,
    record: &ChangeRecord,
) -> Result<Vec<String>, ServiceError> {
    let mut lines = match record.change_kind {
        ObjectChangeKind::Created => vec!["created".to_owned()],
        ObjectChangeKind::Changed => Vec::new(),
        ObjectChangeKind::Deleted => vec!["deleted".to_owned()],
        ObjectChangeKind::Restored => vec!["restored".to_owned()],
        ObjectChangeKind::Purged => vec!["erased".to_owned()],
    };
    if let Some(reverts) = record.reverts {
        lines.push(format!("undid the change of revision {reverts}"));
    }
    // The page does not show the attributes of a deleted object, which are only recorded for
    // restoring it.
    if record.change_kind != ObjectChangeKind::Deleted {
        for (number, values) in &record.attributes {
            let attribute = change.schema.by_number(*number);
            let text = |values| format_values(visit, reader, attribute, values);
            let name = attribute_name(&change.schema, *number);
            let mut line = format!("{name}: {}", text(&values.after)?);
            if !values.before.is_empty() {
                line += &format!(", before: {}", text(&values.before)?);
            }
            lines.push(line);
        }
    }
    match record.password {
        PasswordEffect::Kept => {}
        PasswordEffect::Set { .. } => lines.push("Password: set".to_owned()),
        PasswordEffect::Removed { .. } => lines.push("Password: removed".to_owned()),
    }
    lines.extend(describe_memberships(visit, reader, change, record)?);
    for token in &record.tokens {
        let done = if token.created { "created" } else { "revoked" };
        lines.push(match token.purpose {
            TokenPurpose::PasswordLink => format!("Password reset link {done}"),
            TokenPurpose::ClientSecret => format!("Client secret {} {done}", token.id),
            TokenPurpose::SecondFactor(SecondFactorKind::Passkey) => {
                format!("Passkey {done}: {}", token.label.as_str())
            }
            TokenPurpose::SecondFactor(SecondFactorKind::Totp) => {
                format!("Authenticator app {done}")
            }
            TokenPurpose::SecondFactor(SecondFactorKind::RecoveryCode) => {
                format!("Recovery codes {done}")
            }
            TokenPurpose::ProviderSecret => format!("Identity provider secret {done}"),
            TokenPurpose::Program
            | TokenPurpose::RememberedDevice
            | TokenPurpose::Session
            | TokenPurpose::Grant
            | TokenPurpose::AdminAccess
            | TokenPurpose::DeviceLogin => {
                format!("Token {} {done}: {}", token.id, token.label.as_str())
            }
        });
    }
    Ok(lines)
}

/// Describes the memberships that a change has added or removed, their expiries, and the reason.
fn describe_memberships(
    visit: &Visit,
    reader: &Reader,
    change: &VisibleChange,
    record: &ChangeRecord,
) -> Result<Vec<String>, ServiceError> {
    let mut lines = Vec::new();
    // `change.members` and `change.ends` have the names for the record's lists, in the same order.
    for (member, name) in record.members.iter().zip(&change.members) {
        let name = name_or_id(name, &member.member);
        lines.push(if member.added {
            format!("New member: {name}")
        } else {
            format!("Removed member: {name}")
        });
    }
    // `own_memberships` are the groups that the object itself joined or left: by their rules, or by
    // being restored or deleted. The last case is not listed.
    if record.change_kind != ObjectChangeKind::Deleted {
        for (group, joined) in record.own_memberships() {
            let name = reader
                .object(&group)?
                .map_or_else(|| group.to_string(), |group| group.name().to_owned());
            lines.push(if joined {
                format!("Joined: {name}")
            } else {
                format!("Left: {name}")
            });
        }
    }
    // `ends` has the memberships whose expiry has changed. A removed expiry is shown only if the
    // member was not also added or removed, which already has its line.
    for (end, name) in record.ends.iter().zip(&change.ends) {
        let is_added_or_removed = || record.members.iter().any(|edit| edit.member == end.member);
        if let Some(expiry) = end.after {
            lines.push(format!("Member until {}: {name}", visit.time(expiry)));
        } else if !is_added_or_removed() {
            lines.push(format!("Permanent member: {name}"));
        }
    }
    if !record.reason.is_empty() {
        lines.push(format!("Reason: {}", record.reason));
    }
    // `change.members` has the names of only the first `PAGE.member_names` members.
    let unnamed = record.members.len() - change.members.len();
    if unnamed > 0 {
        lines.push(format!("More membership changes: {unnamed}"));
    }
    Ok(lines)
}

/// Formats the values of an attribute on one line, with times in the visitor's time zone.
fn format_values(
    visit: &Visit,
    reader: &Reader,
    attribute: Option<&SchemaAttribute>,
    values: &[AttributeValue],
) -> Result<String, ServiceError> {
    let mut texts = Vec::new();
    for value in values {
        let text = match attribute {
            Some(attribute) if attribute.syntax == AttributeSyntax::Time => {
                visit.zone.format_value(&value.to_string())
            }
            Some(attribute) => fields::shown_value(reader, attribute, value)?,
            None => value.to_string(),
        };
        texts.push(shortened(&text, VALUE_CHARS_MAX));
    }
    Ok(if texts.is_empty() {
        "no value".to_owned()
    } else {
        texts.join(", ")
    })
}

fn attribute_name(schema: &Schema, number: quorid_directory::AttributeNumber) -> String {
    let attribute = schema.by_number(number);
    attribute.map_or_else(|| schema.name(number).to_string(), fields::label)
}

fn describe_directory_change(change: &DirectoryWideChange) -> Vec<String> {
    match change {
        DirectoryWideChange::Settings(records) => {
            let line = |diff: &quorid_directory::SettingDiff| {
                let [after, before] = [diff.after, diff.before].map(|value| {
                    if diff.setting.unit() == SettingValueUnit::Categories {
                        VisibleAttributes(value).to_string()
                    } else {
                        value.to_string()
                    }
                });
                format!("Setting {}: {after}, before: {before}", diff.setting)
            };
            records.iter().map(line).collect()
        }
        DirectoryWideChange::AttributeDefined(name) => vec![format!("New attribute: {name}")],
        DirectoryWideChange::LevelRaised { before, after } => {
            vec![format!("Feature level: {}, before: {}", after.0, before.0)]
        }
        DirectoryWideChange::NameFreed { owner } => {
            vec![format!(
                "The username that was reserved for account {owner} can be used again"
            )]
        }
        DirectoryWideChange::Revoked(revocation) => {
            vec![format!("Certificates revoked: {}", revocation.holder)]
        }
        DirectoryWideChange::Restored(restore) => {
            vec![format!(
                "Restored from a backup. Changes since {} were lost.",
                restore.lost_since
            )]
        }
        DirectoryWideChange::SsoConfigured {
            issuer,
            keys,
            settings,
        } => {
            let mut lines: Vec<_> = settings
                .iter()
                .map(|name| format!("The settings for {name} have changed"))
                .collect();
            lines.push(format!(
                "Single sign-on: {issuer}, with {keys} signing keys"
            ));
            lines
        }
    }
}
