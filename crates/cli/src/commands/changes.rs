//! `quorid changes`, `quorid history` and `quorid revert`: show changes of the directory with their
//! authors and the earlier values, and undo a change.

mod start;

use std::pin::pin;

use clap::Args;
use futures_util::StreamExt as _;
use quorid_admin::{
    json::{
        Json,
        terms::{standard_certificates, standard_changed_value},
    },
    site::settings::format_duration,
};
use quorid_api::{
    AccountName, AttributeChange, Change, Error, GroupName, HistoryOf, Read, Reason, Since,
    proto::{
        ListHistoryResponse, RevertChangeRequest, TokenChange,
        change::{Done, Password},
    },
};
use quorid_directory::{DirectorySetting, Schema, SettingValueUnit, VisibleAttributes};
use start::Start;

use crate::shared::{
    consistency::ConsistencyOptions,
    context::Context,
    errors::{CommandFailure, CommandResult},
    record::{author, if_empty, prefixed, time, with_remark},
    terminal::{STRONG, escape},
};

/// Maximum number of changes that `history` requests at once.
const PAGE_SIZE_MAX: u32 = 1000;

pub(crate) const CHANGES_EXAMPLES: &str = "\
Examples:
  quorid changes                             all retained changes, one per line, oldest first
  quorid changes --since 4711 --output json  one JSON object per line
  quorid changes --since 2026-12-01
  quorid changes --follow                    new changes, until Ctrl-C
  quorid changes --since 4711 --follow       fails over to another server if one stops";

pub(crate) const HISTORY_EXAMPLES: &str = "\
Examples:
  quorid history ana                         newest change first
  quorid history group:staff
  quorid history 0199e0f2-7c3a-7b52-9a4e-0c5f3f1f2a10   works even long after deletion
  quorid history ana --limit 10 --output json";

pub(crate) const REVERT_EXAMPLES: &str = "\
Examples:
  quorid history ana                         shows the revision of each change to ana
  quorid revert 4711                         undoes revision 4711, and prints the resulting change";

#[derive(Args, Debug)]
pub(crate) struct ListChangesArgs {
    /// Show only changes after this revision, or since this date or time (UTC, unless you specify
    /// an offset)
    #[arg(long, value_name = "REVISION|DATE")]
    since: Option<Start>,
    /// Keep running and show each new change; without --since, show only changes made from now on
    #[arg(long)]
    follow: bool,
    #[command(flatten)]
    read: ConsistencyOptions,
}

#[derive(Args, Debug)]
pub(crate) struct ShowObjectHistoryArgs {
    /// Account or group whose changes are shown: a username, an email address, `group:NAME` or a
    /// UUID
    #[arg(value_name = "NAME")]
    of: String,
    /// Maximum number of changes to show
    #[arg(long, value_name = "NUMBER")]
    limit: Option<usize>,
    #[command(flatten)]
    read: ConsistencyOptions,
}

#[derive(Args, Debug)]
pub(crate) struct RevertChangeArgs {
    /// Revision of the change to undo, as shown by `history` and `changes`
    revision: u64,
}

pub(crate) async fn revert(args: RevertChangeArgs, context: &Context) -> CommandResult {
    let request = RevertChangeRequest {
        revision: args.revision,
        ..RevertChangeRequest::default()
    };
    let change = context.client.call(request).await?;
    context.out.result(&Json(&change), to_text_block(&change))
}

pub(crate) async fn changes(args: ListChangesArgs, context: &Context) -> CommandResult {
    let read = args.read.read(context)?;
    let since = match args.since {
        Some(start) => Some(start.revision(read, context).await?),
        None => None,
    };
    if args.follow {
        if read != Read::Linearizable {
            return Err(CommandFailure::usage(
                "--follow cannot be used with --min-revision, or with --consistency session or stale; use --since to \
                 start at a revision",
            ));
        }
        return follow(since, context).await;
    }
    let mut since = since.unwrap_or(0);
    loop {
        // A page size of 0 selects the server's default.
        let page = context.client.list_changes(since, 0, read).await?;
        for change in &page.changes {
            print_line(change, context)?;
        }
        since = page.revision;
        if !page.more {
            return context.out.flush();
        }
    }
}

async fn follow(since: Option<u64>, context: &Context) -> CommandResult {
    let since = since.map_or(Since::Now, Since::Revision);
    let mut batches = pin!(context.client.watch_changes(since));
    while let Some(batch) = batches.next().await {
        for change in &batch?.changes {
            print_line(change, context)?;
        }
        context.out.flush()?;
    }
    Ok(())
}

pub(crate) async fn history(args: ShowObjectHistoryArgs, context: &Context) -> CommandResult {
    let read = args.read.read(context)?;
    let mut remaining = args.limit.unwrap_or(usize::MAX);
    // An account may be given by email address too, which `user_at` resolves.
    let mut object = match parse_object_name(&args.of) {
        HistoryOf::Account(_) => HistoryOf::Account(context.user_at(&args.of, read).await?),
        group @ HistoryOf::Group(_) => group,
    };
    let mut page_token = String::new();
    let mut is_first = true;
    while remaining > 0 {
        let page_size = u32::try_from(remaining).map_or(PAGE_SIZE_MAX, |n| n.min(PAGE_SIZE_MAX));
        let client = &context.client;
        let token = page_token.as_str();
        let list = move |of: HistoryOf| async move {
            client.list_history(&of, page_size, token, read).await
        };
        let page = history_page(&mut object, list).await?;
        for change in &page.changes {
            context
                .out
                .record(is_first, &Json(change), || to_text_block(change))?;
            is_first = false;
        }
        remaining = remaining.saturating_sub(page.changes.len());
        page_token = page.next_page_token;
        if page_token.is_empty() {
            if page.older_are_gone {
                context.out.note("older changes are no longer retained");
            }
            break;
        }
    }
    context.out.flush()
}

/// Requests one page of the history of `object` with `list`. If no account has its UUID but a group
/// does, `object` becomes that group.
async fn history_page<F>(
    object: &mut HistoryOf,
    list: impl Fn(HistoryOf) -> F,
) -> Result<ListHistoryResponse, Error>
where
    F: Future<Output = Result<ListHistoryResponse, Error>>,
{
    let result = list(object.clone()).await;
    let is_no_account = matches!(
        &result,
        Err(Error::Rejected(rejection))
            if matches!(rejection.reason, Reason::AccountNotFound | Reason::WrongKind)
    );
    let HistoryOf::Account(AccountName::Id(id)) = *object else {
        return result;
    };
    if !is_no_account {
        return result;
    }
    *object = HistoryOf::Group(GroupName::Id(id));
    match list(object.clone()).await {
        // The error for the account is reported, because a UUID is more often that of an account.
        Err(Error::Rejected(_)) => result,
        group_result => group_result,
    }
}

/// Parses the name of an account or group on the command line: a username, `group:` with the name
/// of a group, or a UUID. A UUID is returned as that of an account, although it may be that of a
/// group.
pub(crate) fn parse_object_name(name: &str) -> HistoryOf {
    if let Some(group) = name.strip_prefix("group:") {
        return HistoryOf::Group(GroupName::meant_by(group));
    }
    HistoryOf::Account(AccountName::meant_by(name))
}

/// Kind of the object that a resource name of the API refers to: `groups/0199...` is a group.
fn kind(name: &str) -> &'static str {
    match name.split_once('/').map_or(name, |(list, _)| list) {
        "groups" => "group",
        "schema" => "attribute",
        "reserved_names" => "reserved name",
        "settings" => "settings",
        "level" => "level",
        "certificates" => "certificates",
        "sso" => "sso",
        "restore" => "restore",
        _ => "account",
    }
}

fn action(change: &Change) -> &'static str {
    match change.done() {
        Done::Created => "created",
        Done::Deleted => "deleted",
        Done::Restored => "restored",
        Done::Purged => "purged",
        Done::Changed | Done::Unspecified => "changed",
    }
}

/// Prints a change of the directory on one line, as text or JSON.
pub(crate) fn print_line(change: &Change, context: &Context) -> CommandResult {
    if context.out.is_json() {
        return context.out.json(&Json(change));
    }
    let details = prefixed(": ", &details(change).join("; "));
    context.out.line(format!(
        "{}  {}  {}  {}{details}",
        change.revision,
        time(change.time),
        escape(&describe_author(change)),
        escape(&summary(change)),
    ))
}

/// Describes a change of the directory in several lines of text.
fn to_text_block(change: &Change) -> String {
    let head = format!(
        "{STRONG}{}{STRONG:#}  {} by {}",
        time(change.time),
        escape(&summary(change)),
        escape(&describe_author(change))
    );
    let revision = format!("  revision {}", change.revision);
    let details = details(change)
        .into_iter()
        .map(|detail| format!("  {detail}"));
    let lines: Vec<String> = [head, revision].into_iter().chain(details).collect();
    lines.join("\n")
}

pub(crate) fn describe_author(change: &Change) -> String {
    author(&change.actor, &change.actor_login_name) + &prefixed(" from ", &change.address)
}

/// Says what happened to which object, as in `account ana created`.
pub(crate) fn summary(change: &Change) -> String {
    let name = if_empty(&change.display_name, &change.id);
    let done = action(change);
    // For a change of the directory as a whole, `name` already says what kind of thing changed.
    match kind(&change.name) {
        "settings" | "level" | "reserved name" | "sso" => format!("{name} {done}"),
        "certificates" => format!("{} revoked", standard_certificates(name)),
        "restore" => format!("{name} restored from a backup"),
        kind => format!("{kind} {name} {done}"),
    }
}

/// Describes each attribute, password, group membership and token that one change of the directory
/// affected. Control characters are escaped, so the texts are safe on a terminal.
fn details(change: &Change) -> Vec<String> {
    let is_settings_change = kind(&change.name) == "settings";
    let attributes = change.attributes.iter().map(|attribute| {
        if is_settings_change {
            describe_values(&with_units(attribute))
        } else {
            describe_values(attribute)
        }
    });
    let mut details: Vec<String> = attributes.collect();
    match change.password() {
        Password::Set => details.push("password set".to_owned()),
        Password::Removed => details.push("password removed".to_owned()),
        Password::Unspecified | Password::Kept => {}
    }
    for member in &change.members {
        let sign = if member.added { '+' } else { '-' };
        let name = escape(if_empty(&member.display_name, &member.id));
        details.push(format!("member {sign} {} {name}", kind(&member.name)));
    }
    // `ends` lists the memberships whose expiry changed. One without an expiry became permanent,
    // unless the same change added or removed that member.
    for end in &change.ends {
        let name = escape(if_empty(&end.display_name, &end.id));
        if end.after.is_some() {
            details.push(format!("{name} until {}", time(end.after)));
        } else if change.members.iter().all(|member| member.id != end.id) {
            details.push(format!("{name} permanently"));
        }
    }
    if !change.reason.is_empty() {
        details.push(format!("reason: {}", escape(&change.reason)));
    }
    for (what, groups) in [
        ("left group", &change.groups_left),
        ("is in group", &change.groups_joined),
    ] {
        for id in groups.iter().map(|name| name.trim_start_matches("groups/")) {
            let group = change.groups.iter().find(|group| group.id == id);
            let name = group.map_or(id, |group| group.name.as_str());
            details.push(format!("{what} {}", escape(name)));
        }
    }
    let tokens = change.tokens.iter().map(token_detail);
    details.extend(tokens.map(|text| escape(&text).into_owned()));
    if change.reverts != 0 {
        details.push(format!("reverts {}", change.reverts));
    }
    details
}

/// Describes a token or an MFA method that a change created or revoked.
pub(crate) fn token_detail(token: &TokenChange) -> String {
    let (token_verb, mfa_verb) = if token.created {
        ("created", "added")
    } else {
        ("revoked", "removed")
    };
    let name = with_remark(&token.id, &token.label);
    match token.purpose.as_str() {
        "passkey" => format!("passkey {name} {mfa_verb}"),
        "totp" => format!("authenticator app {mfa_verb}"),
        "recovery_code" => format!("recovery codes {token_verb}"),
        "remembered_device" => format!("remembered device {name} {mfa_verb}"),
        "password_link" => format!("password reset link {name} {token_verb}"),
        _ => format!("token {name} {token_verb}"),
    }
}

/// Formats the values of a changed directory setting as `quorid cluster settings` does: `30d`
/// instead of 2592000000 ms.
fn with_units(change: &AttributeChange) -> AttributeChange {
    let setting = DirectorySetting::parse(&change.attribute);
    let unit = setting.map(DirectorySetting::unit);
    let display = |value: &String| match (value.parse(), &unit) {
        (Ok(ms), Ok(SettingValueUnit::Milliseconds)) => format_duration(ms),
        (Ok(bits), Ok(SettingValueUnit::Categories)) => VisibleAttributes(bits).to_string(),
        _ => value.clone(),
    };
    AttributeChange {
        attribute: change.attribute.clone(),
        before: change.before.iter().map(display).collect(),
        after: change.after.iter().map(display).collect(),
        shadowed: change.shadowed,
    }
}

/// Describes the old and new values of a changed attribute, as in `phone: +351 21 -> +351 22`. If
/// the old values are unknown, only the new ones are shown.
fn describe_values(change: &AttributeChange) -> String {
    let name = Schema::standard_name(&change.attribute).replace('_', " ");
    let name = escape(&name);
    let display = |values: &[String]| {
        let values = values
            .iter()
            .map(|value| standard_changed_value(&change.attribute, value));
        let values: Vec<_> = values.map(escape).collect();
        values.join(", ")
    };
    match (change.before.as_slice(), change.after.as_slice()) {
        ([], after) => format!("{name}: {}", display(after)),
        (before, []) => format!("{name}: {} -> nothing", display(before)),
        (before, after) => format!("{name}: {} -> {}", display(before), display(after)),
    }
}

#[cfg(test)]
mod tests {
    use std::{collections::BTreeMap, future::ready};

    use quorid_api::{Code, Rejected, proto::MemberChange};
    use uuid::Uuid;

    use super::*;

    fn change() -> Change {
        let attribute = |name: &str, before: &[&str], after: &[&str]| AttributeChange {
            attribute: name.to_owned(),
            before: before.iter().map(ToString::to_string).collect(),
            after: after.iter().map(ToString::to_string).collect(),
            shadowed: false,
        };
        Change {
            revision: 17,
            time: Some(prost_types::Timestamp {
                seconds: 1_795_000_000,
                nanos: 0,
            }),
            actor: "operator olga".to_owned(),
            address: "127.0.0.1:50000".to_owned(),
            done: Done::Changed.into(),
            name: "accounts/0199".to_owned(),
            id: "0199".to_owned(),
            display_name: "ana\u{1b}[2J".to_owned(),
            attributes: vec![
                attribute("phone", &["+351 21"], &["+351 22", "+351 23"]),
                attribute("real_name", &[], &["Ana"]),
                attribute("title", &["Head"], &[]),
            ],
            password: Password::Set.into(),
            members: vec![MemberChange {
                name: "groups/0200".to_owned(),
                id: "0200".to_owned(),
                display_name: "staff".to_owned(),
                added: true,
                ..MemberChange::default()
            }],
            tokens: vec![TokenChange {
                id: "3f9c".to_owned(),
                label: "web1".to_owned(),
                created: true,
                purpose: "program".to_owned(),
            }],
            ..Change::default()
        }
    }

    #[test]
    fn a_change_is_shown_with_earlier_values_and_escaped_control_characters() {
        let text = anstream::adapter::strip_str(&to_text_block(&change())).to_string();
        assert_eq!(
            text,
            "2026-11-18T11:06:40Z  account ana\\u{1b}[2J changed by admin certificate \"olga\" from \
             127.0.0.1:50000\n\
             \x20 revision 17\n\
             \x20 phone: +351 21 -> +351 22, +351 23\n\
             \x20 full name: Ana\n\
             \x20 title: Head -> nothing\n\
             \x20 password set\n\
             \x20 member + group staff\n\
             \x20 token 3f9c (web1) created"
        );
    }

    #[test]
    fn changed_settings_are_shown_in_readable_units() {
        let whole = |name: &str, attribute: &str, before: &[&str], after: &str| Change {
            name: name.to_owned(),
            display_name: name.to_owned(),
            attributes: vec![AttributeChange {
                attribute: attribute.to_owned(),
                before: before.iter().map(ToString::to_string).collect(),
                after: vec![after.to_owned()],
                shadowed: false,
            }],
            ..Change::default()
        };
        for (change, done, values) in [
            (
                whole("settings", "history", &["34560000000"], "7776000000"),
                "settings changed",
                "history: 400d -> 90d",
            ),
            (
                whole("settings", "history_bytes", &["1073741824"], "1048576"),
                "settings changed",
                "history bytes: 1073741824 -> 1048576",
            ),
            (
                whole("certificates", "issued_until", &[], "2026-11-18T11:06:40Z"),
                "certificates revoked",
                "issued until: 2026-11-18T11:06:40Z",
            ),
        ] {
            assert_eq!(summary(&change), done);
            assert_eq!(details(&change), [values]);
        }
    }

    #[test]
    fn json_has_what_the_text_has() {
        let json = quorid_admin::json::to_value(&change());
        assert_eq!(json["revision"], 17);
        assert_eq!(json["done"], "changed");
        assert_eq!(json["password"], "set");
        assert_eq!(json["attributes"][0]["before"][0], "+351 21");
        assert_eq!(json["members"][0]["added"], true);
        assert_eq!(json["reverts"], 0);
    }

    #[test]
    fn a_change_of_single_sign_on_has_its_own_kind() {
        let change = Change {
            name: "sso".to_owned(),
            display_name: "single sign-on".to_owned(),
            ..Change::default()
        };
        assert_eq!(kind(&change.name), "sso");
        assert_eq!(summary(&change), "single sign-on changed");
    }

    #[tokio::test]
    async fn a_later_page_of_a_group_reports_its_own_error() {
        let rejected = |reason| {
            Error::Rejected(Rejected {
                code: Code::NotFound,
                reason,
                message: String::new(),
                metadata: BTreeMap::new(),
            })
        };
        let id = Uuid::from_u128(1);
        let mut object = HistoryOf::Account(AccountName::Id(id));
        let first = history_page(&mut object, |of| match of {
            HistoryOf::Account(_) => ready(Err(rejected(Reason::AccountNotFound))),
            HistoryOf::Group(_) => ready(Ok(ListHistoryResponse::default())),
        });
        first.await.expect("the group's first page");
        assert_eq!(object, HistoryOf::Group(GroupName::Id(id)));

        let second = history_page(&mut object, |_| ready(Err(rejected(Reason::GroupNotFound))));
        let Err(Error::Rejected(rejection)) = second.await else {
            panic!("the second page was not rejected");
        };
        assert_eq!(rejection.reason, Reason::GroupNotFound);
    }

    #[test]
    fn usernames_group_names_and_uuids_are_told_apart() {
        let id = "0199e0f2-7c3a-7b52-9a4e-0c5f3f1f2a10";
        let uuid = Uuid::try_parse(id).expect("a UUID");
        for (of, expected) in [
            (
                "ana",
                HistoryOf::Account(AccountName::Login("ana".to_owned())),
            ),
            (
                "group:Head office",
                HistoryOf::Group(GroupName::Name("Head office".to_owned())),
            ),
            (id, HistoryOf::Account(AccountName::Id(uuid))),
        ] {
            assert_eq!(parse_object_name(of), expected);
        }
    }
}
