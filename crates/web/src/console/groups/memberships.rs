//! Memberships on the pages of the web console: the groups of an account, and the members of a
//! group.

use http::StatusCode;
use quorid_directory::{
    DirectoryObject, GroupMemberEdits, GroupMembership, GroupName, ObjectId, ObjectKind,
    ObjectSelector, Origin, REAL_NAME, Role, TimedMembers, Username, parse_reason,
};
use quorid_languages::Language;
use quorid_service::{AllowedObjectActions, ChangeRequest, Reader, ServiceError};

use crate::{
    console::{
        Reply,
        model::{
            fields::role_labels,
            labels,
            lists::{PAGE, scan::by_text},
            subject::{FormOutcome, avatar, find_group, link, path, path_of, selector},
        },
        visit::Visit,
    },
    html::{
        icons::Icon,
        page::{
            Avatar, ButtonForm, HtmlFormField, HtmlTable, HtmlTableCell, PageForm, PageLink,
            PageSection, SuggestionKind, UnfinishedSearchNotice, non_empty,
        },
    },
    url::{Url, below_console, encode_query},
};

/// Maximum number of groups that the page of their member lists.
const GROUPS_MAX: usize = 100;
/// Choices for the length of a new membership, in hours.
const DURATIONS_HOURS: [u64; 5] = [1, 8, 24, 168, 720];
const HOUR_MS: u64 = 60 * 60 * 1_000;
/// Value of the field `term` for a membership that has a reason but no expiry.
const PERMANENT: &str = "permanent";

/// Creates the page section with the groups of an account or group, and the roles that they grant.
pub(crate) fn groups(
    visit: &Visit,
    reader: &Reader,
    object: &DirectoryObject,
) -> Result<PageSection, ServiceError> {
    let language = visit.language;
    let to = Url::GroupsOf(object.id).to_string();
    let may_manage = object.kind.is_account() && visit.has(Role::UserManager);
    // The object's own roles, if it is a group. The loop adds those that its groups grant.
    let mut roles = role_labels(language, object);
    let mut rows = Vec::new();
    let mut groups = reader.memberships(&object.id)?;
    groups.sort_by_cached_key(|group| group.name.to_lowercase());
    for group in groups {
        let stored = reader.object(&group.id)?;
        let granted: Vec<_> = stored
            .iter()
            .flat_map(|group| role_labels(language, group))
            .collect();
        roles.extend(granted.iter().map(|role| {
            language.format("desk-role-from", &[("role", role), ("group", &group.name)])
        }));
        let remove = (may_manage && group.is_direct).then(|| {
            ButtonForm::new(to.clone(), language.text("desk-remove"))
                .about(language.format("desk-remove-from", &[("group", &group.name)]))
                .hidden("remove", path(ObjectKind::Group, group.id))
        });
        let membership = if group.is_direct {
            let direct = language.text("desk-direct");
            describe_membership(visit, reader, &group.id, object.kind, &object.id, direct)?
        } else {
            language.text("desk-indirect").to_owned()
        };
        let mut row = vec![
            HtmlTableCell::link(&group.name, Url::Group(group.id))
                .with_avatar(Avatar::with_icon(&group.name, Icon::Group)),
            HtmlTableCell::text(membership),
            HtmlTableCell::lines(granted),
        ];
        row.extend(may_manage.then(|| HtmlTableCell::button(remove)));
        rows.push(row);
    }
    // A visitor who may not see all groups may be missing roles too, so the lead then names none.
    let sees_all = reader.shows_all_groups() || object.id == visit.visitor.account.id;
    let mut lead = match roles.as_slice() {
        _ if !sees_all => language.text("desk-shared-groups").to_owned(),
        [] => language.text("desk-no-roles").to_owned(),
        roles => language.format("desk-its-roles", &[("roles", &roles.join(", "))]),
    };
    if rows.len() > GROUPS_MAX {
        lead += ". ";
        lead += &language.plural(
            "desk-first-groups",
            rows.len() as u64,
            &[("shown", &GROUPS_MAX.to_string())],
        );
    }
    let mut head = vec![
        language.text("desk-group"),
        language.text("desk-membership"),
        language.text("desk-roles"),
    ];
    head.extend(may_manage.then(|| language.text("sessions-action")));
    let empty = if sees_all {
        language.text("desk-no-groups")
    } else {
        language.text("desk-there-are-none")
    };
    let table = HtmlTable::new(&head, empty, rows.into_iter().take(GROUPS_MAX));
    let section = PageSection::new(language.text("desk-groups-and-roles"))
        .lead(lead)
        .table(table);
    if !may_manage {
        return Ok(section);
    }
    let label = language.text("desk-add-to-group");
    Ok(section.form(add_form(language, to, label, "", SuggestionKind::Groups)))
}

/// Describes a direct membership and its expiry. It names the membership's *origins*, which are
/// what added the member: an admin, a rule, an identity provider or a source. If it is only manual,
/// the text is `manual_label`.
fn describe_membership(
    visit: &Visit,
    reader: &Reader,
    group: &ObjectId,
    kind: ObjectKind,
    member: &ObjectId,
    manual_label: &str,
) -> Result<String, ServiceError> {
    let language = visit.language;
    let label = |origin: &Origin| match origin {
        Origin::Manual => language.text("desk-origin-manual").to_owned(),
        Origin::Rule => language.text("desk-origin-rule").to_owned(),
        Origin::Provider(name) => language.format("desk-origin-provider", &[("name", name)]),
        Origin::Source(name) => language.format("desk-origin-source", &[("name", name)]),
    };
    let what = match reader.origins(group, kind, member)?.as_slice() {
        [] | [Origin::Manual] => manual_label.to_owned(),
        origins => origins.iter().map(label).collect::<Vec<_>>().join(", "),
    };
    Ok(match reader.membership_end(group, member)? {
        Some(expiry) => {
            let time = visit.translated_time(expiry);
            language.format("desk-until", &[("what", &what), ("time", &time)])
        }
        None => what,
    })
}

/// Creates the form that adds a membership. Its field `term` is the duration, as [`save`] reads it.
fn add_form(
    language: Language,
    to: String,
    label: &str,
    help: &str,
    kind: SuggestionKind,
) -> PageForm {
    let hours =
        DURATIONS_HOURS.map(|hours| (hours.to_string(), language.duration(hours * HOUR_MS)));
    let mut terms = vec![("", language.text("desk-no-end"))];
    terms.extend(
        hours
            .iter()
            .map(|(value, label)| (value.as_str(), label.as_str())),
    );
    terms.push((PERMANENT, language.text("desk-permanent")));
    PageForm::new(to, language.text("desk-add"))
        .field(HtmlFormField {
            help: non_empty(help),
            is_required: true,
            suggestions: Some(kind),
            ..HtmlFormField::new("add", label, "")
        })
        .field(HtmlFormField::new("term", language.text("desk-term"), "").with_choices(terms))
        .field(HtmlFormField::new(
            "reason",
            language.text("desk-reason"),
            "",
        ))
}

/// Creates the page sections with the members of a group. With a search text, they list the
/// accounts and groups that match, whether they are members or not.
pub(crate) async fn members(
    visit: &Visit,
    reader: &Reader,
    group: &DirectoryObject,
    allowed: &AllowedObjectActions,
) -> Result<Vec<PageSection>, ServiceError> {
    let language = visit.language;
    let text = visit.query.get("q").trim();
    let table = match text {
        "" => all_members(visit, reader, group, allowed).await?,
        text => search_results(visit, reader, group, allowed, text).await?,
    };
    let search = PageForm::search(path(group.kind, group.id), language.text("desk-search"))
        .field(HtmlFormField::new(
            "q",
            language.text("desk-find-members"),
            text,
        ))
        .quiet();
    let mut sections = vec![
        PageSection::new(language.text("desk-members"))
            .form(search)
            .table(table),
    ];
    if allowed.members {
        let help = language.text("desk-add-member-help");
        let form = add_form(
            language,
            Url::Members(group.id).into(),
            language.text("desk-add-member"),
            help,
            SuggestionKind::Members,
        );
        sections.insert(0, PageSection::default().form(form));
    }
    Ok(sections)
}

async fn all_members(
    visit: &Visit,
    reader: &Reader,
    group: &DirectoryObject,
    allowed: &AllowedObjectActions,
) -> Result<HtmlTable, ServiceError> {
    let language = visit.language;
    // Members are ordered by kind and id, so the parameters `kind` and `after` together give the
    // membership after which this page begins.
    let kind_byte = visit.query.get("kind").parse().ok();
    let kind = kind_byte.and_then(ObjectKind::from_byte);
    let after = kind.zip(visit.query.get("after").parse().ok());
    let after = after.map(|(kind, member)| GroupMembership {
        group: group.id,
        kind,
        member,
    });
    let (memberships, has_more) = reader.members_page(&group.id, after, PAGE).await?;
    let mut rows = Vec::new();
    for membership in &memberships {
        let member = &membership.member;
        let yes = language.text("desk-yes");
        let direct = describe_membership(visit, reader, &group.id, membership.kind, member, yes)?;
        if let Some(object) = reader.object(member)? {
            rows.push(row(language, group, allowed, &object, Some(&direct), ""));
        }
    }
    let mut table = member_table(language, allowed, "desk-no-members", rows);
    if has_more && let Some(last) = memberships.last() {
        let to = format!(
            "{}?kind={}&after={}",
            path(group.kind, group.id),
            last.kind.byte(),
            last.member
        );
        table.more = Some(PageLink::new(language.text("desk-more-members"), to));
    }
    Ok(table)
}

/// Creates the table of the accounts and groups that match a text, with the direct members first.
async fn search_results(
    visit: &Visit,
    reader: &Reader,
    group: &DirectoryObject,
    allowed: &AllowedObjectActions,
    text: &str,
) -> Result<HtmlTable, ServiceError> {
    let language = visit.language;
    // Each match, after the description of its direct membership if it has one.
    let mut found = Vec::new();
    let mut is_partial = false;
    for (kinds, limit) in [(ObjectKind::ACCOUNTS, PAGE), (ObjectKind::GROUPS, PAGE / 4)] {
        let objects = by_text(reader, kinds, text, limit).await?;
        is_partial |= objects.len() == limit;
        for object in objects.into_iter().filter(|object| object.id != group.id) {
            let memberships = reader.memberships(&object.id)?;
            let is_member = memberships
                .iter()
                .any(|membership| membership.id == group.id && membership.is_direct);
            let yes = language.text("desk-yes");
            let direct = is_member.then(|| {
                describe_membership(visit, reader, &group.id, object.kind, &object.id, yes)
            });
            found.push((direct.transpose()?, object));
        }
    }
    // `false` sorts first, so direct members are at the top.
    found.sort_by_key(|(direct, _)| direct.is_none());
    let rows = found
        .iter()
        .map(|(direct, object)| row(language, group, allowed, object, direct.as_deref(), text))
        .collect();
    let mut table = member_table(language, allowed, "desk-nothing-found", rows);
    if is_partial {
        let query = encode_query(&[("q", text), ("group", group.name()), ("complete", "yes")]);
        table.unfinished = Some(UnfinishedSearchNotice {
            text: language.text("desk-members-unfinished"),
            link: PageLink::new(
                language.text("desk-all-members"),
                Url::Accounts.with_query(query),
            ),
        });
    }
    Ok(table)
}

/// Creates the table for rows from [`row`]. `empty` is the id of the message for no rows.
fn member_table(
    language: Language,
    allowed: &AllowedObjectActions,
    empty: &'static str,
    rows: Vec<Vec<HtmlTableCell>>,
) -> HtmlTable {
    let mut head = vec!["desk-name", "desk-name-or-kind", "desk-direct-member"];
    head.extend(allowed.members.then_some("sessions-action"));
    let head: Vec<_> = head.into_iter().map(|id| language.text(id)).collect();
    HtmlTable::new(&head, language.text(empty), rows)
}

/// Creates the row of an account or group. `membership_text` describes its direct membership, and
/// is `None` if it has none. The row's button returns to the results for `search_text`.
fn row(
    language: Language,
    group: &DirectoryObject,
    allowed: &AllowedObjectActions,
    object: &DirectoryObject,
    membership_text: Option<&str>,
    search_text: &str,
) -> Vec<HtmlTableCell> {
    let (name, field) = if membership_text.is_some() {
        (language.text("desk-remove"), "remove")
    } else {
        (language.text("desk-add"), "add-object")
    };
    let mut button = ButtonForm::new(Url::Members(group.id), name)
        .about(object.name())
        .hidden(field, path(object.kind, object.id));
    if !search_text.is_empty() {
        button.hidden.push(("q", search_text.to_owned()));
    }
    let about = match object.kind {
        ObjectKind::User => object.text(REAL_NAME),
        ObjectKind::Group | ObjectKind::Service => labels::object_type(language, object),
    };
    let mut row = vec![
        link(object).with_avatar(avatar(object)),
        HtmlTableCell::text(about),
        HtmlTableCell::text(membership_text.unwrap_or(language.text("desk-no"))),
    ];
    row.extend(allowed.members.then(|| HtmlTableCell::button(Some(button))));
    row
}

/// Adds a member to a group, or removes one, by a form on the group's page.
pub(crate) async fn change_members(
    visit: &Visit,
    group: &ObjectSelector,
) -> Result<FormOutcome, ServiceError> {
    let mut members = GroupMemberEdits::default();
    // The buttons in the table send an object's path; the field `add` has a typed name.
    members.remove.extend(selector_in_field(visit, "remove"));
    members.add.extend(selector_in_field(visit, "add-object"));
    if let Some(input) = visit.form.find("add") {
        match find_member(&visit.reader().await?, input)? {
            Ok(member) => members.add.push(member),
            Err(error) => return Ok(reject(error)),
        }
    }
    save(visit, group, group.clone(), members).await
}

/// Adds an account to a group, or removes it from one, by a form on the account's page.
pub(crate) async fn change_groups(
    visit: &Visit,
    account: &ObjectSelector,
) -> Result<FormOutcome, ServiceError> {
    let mut members = GroupMemberEdits::default();
    if let Some(group) = selector_in_field(visit, "remove")
        && group.kind() == ObjectKind::Group
    {
        members.remove.push(account.clone());
        return save(visit, account, group, members).await;
    }
    members.add.push(account.clone());
    let found = find_changeable_group(visit, &visit.reader().await?, visit.form.get("add")).await?;
    match found {
        Ok(group) => save(visit, account, group, members).await,
        Err(error) => Ok(reject(error)),
    }
}

/// The object whose page path is in a form field.
fn selector_in_field(visit: &Visit, field: &str) -> Option<ObjectSelector> {
    selector(below_console(visit.form.find(field)?))
}

/// Changes the members of a group, and returns to the page of the object `return_to`.
///
/// If the form's field `term` is empty, this is a plain edit. Otherwise the members are added with
/// a reason, for `term` hours or, if it is `permanent`, without an expiry.
async fn save(
    visit: &Visit,
    return_to: &ObjectSelector,
    group: ObjectSelector,
    members: GroupMemberEdits,
) -> Result<FormOutcome, ServiceError> {
    let term = visit.form.get("term");
    if term.is_empty() {
        edit_members(visit, group, members).await?;
    } else {
        let invalid = |why: String| reject((StatusCode::UNPROCESSABLE_ENTITY, why));
        let reason = match parse_reason(visit.form.get("reason")) {
            Ok(reason) => reason,
            Err(why) => return Ok(invalid(format!("Reason: {why}."))),
        };
        let duration_ms = match term.parse::<u32>() {
            Ok(hours) if hours > 0 => Some(u64::from(hours) * HOUR_MS),
            Err(_) if term == PERMANENT => None,
            Ok(_) | Err(_) => return Ok(invalid("Choose a time.".to_owned())),
        };
        let timed = TimedMembers {
            group,
            expected_version: None,
            members: members.add,
            duration_ms,
            expires: None,
            reason,
        };
        let groups = visit.service().groups();
        groups.add_timed_members(&visit.caller, timed, None).await?;
    }
    let query = form_urlencoded::Serializer::new(String::new())
        .append_pair("done", "saved")
        .extend_pairs(visit.form.find("q").map(|text| ("q", text)))
        .finish();
    Ok(Ok(Reply::To(path_of(return_to).with_query(query))))
}

/// Adds members to a group without an expiry, or removes members.
pub(crate) async fn edit_members(
    visit: &Visit,
    group: ObjectSelector,
    members: GroupMemberEdits,
) -> Result<(), ServiceError> {
    let mut change = ChangeRequest::new(group, Vec::new());
    change.members = Some(members);
    visit.modify(change).await
}

fn reject((status, why): (StatusCode, String)) -> FormOutcome {
    Err((status, format!("{why} Nobody was added.")))
}

/// Finds a group whose members the visitor may change. Returns a message for the visitor if there
/// is none.
pub(crate) async fn find_changeable_group(
    visit: &Visit,
    reader: &Reader,
    input: &str,
) -> Result<Result<ObjectSelector, (StatusCode, String)>, ServiceError> {
    let input = input.trim();
    let forbidden = (
        StatusCode::FORBIDDEN,
        format!("You do not have permission to change the members of \"{input}\"."),
    );
    // Anyone but a user manager gets the same error for a missing group as for a forbidden one.
    let Some(group) = find_group(reader, input)? else {
        if !visit.has(Role::UserManager) {
            return Ok(Err(forbidden));
        }
        let text = format!("There is no group named \"{input}\".");
        return Ok(Err((StatusCode::NOT_FOUND, text)));
    };
    if !visit.allowed_actions(&group).await?.members {
        return Ok(Err(forbidden));
    }
    Ok(Ok(ObjectSelector::GroupId(group.id)))
}

/// Finds the account or group with a name that a visitor typed: `ana`, `account:ana` or
/// `group:staff`. Returns a message for the visitor if there is none.
///
/// An account and a group can have the same name. Guessing could add the wrong one, so the visitor
/// has to choose.
pub(crate) fn find_member(
    reader: &Reader,
    input: &str,
) -> Result<Result<ObjectSelector, (StatusCode, String)>, ServiceError> {
    let input = input.trim();
    let account = |name: &str| Username::parse(name).ok().map(ObjectSelector::Username);
    let group = |name: &str| GroupName::parse(name).ok().map(ObjectSelector::GroupName);
    let candidates = match input.split_once(':') {
        Some(("account", name)) => [account(name), None],
        Some(("group", name)) => [None, group(name)],
        Some(_) | None => [account(input), group(input)],
    };
    let mut found = Vec::new();
    for selector in candidates.into_iter().flatten() {
        if reader.find(&selector)?.is_some() {
            found.push(selector);
        }
    }
    Ok(match found.as_slice() {
        [member] => Ok(member.clone()),
        // Only an input without a prefix can match both.
        [_, _, ..] => Err((
            StatusCode::CONFLICT,
            format!("A user and a group have this name: enter account:{input} or group:{input}."),
        )),
        [] => Err((
            StatusCode::NOT_FOUND,
            format!("There is no user or group named \"{input}\"."),
        )),
    })
}
