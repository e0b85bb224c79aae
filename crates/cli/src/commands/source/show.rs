//! `quorid source list` and `quorid source show`. A source is an HR file or an LDAP server from
//! which users are synced. Quorid can store the passwords that an LDAP source has checked.

use quorid_admin::sources::spec::format_interval;
use quorid_api::proto::{LdapSourceSettings, Source, SourceList, SourceRun, SourceSettings};
use quorid_lab::table::TextTable;
use serde_json::{Value, json};

use super::{NameArgs, read};
use crate::shared::{
    context::Context,
    errors::CommandResult,
    record::{Fields, time, yes_or_no},
    run::NoArgs,
};

/// Maximum number of users without a stored password that text output lists.
const LISTED_USERS_MAX: usize = 20;

pub(super) async fn list(_: NoArgs, context: &Context) -> CommandResult {
    let sources = context.client.sources().await?;
    if context.out.is_json() {
        let mut sources = sources.iter();
        return sources.try_for_each(|source| context.out.json(&to_json(source)));
    }
    let mut table = TextTable::new(&["name", "kind", "status", "every", "last success"]);
    for source in &sources {
        let settings = source.settings.clone().unwrap_or_default();
        table.row([
            settings.name.as_str(),
            kind(&settings),
            status(source),
            &format_interval(source.interval_minutes),
            &last_success(source),
        ]);
    }
    context.out.line(table.to_string())
}

pub(super) async fn show(args: NameArgs, context: &Context) -> CommandResult {
    let source = read(&args.name, context).await?;
    let settings = source.settings.clone().unwrap_or_default();
    let mut rows = Fields::default();
    rows.push("name", &settings.name);
    rows.push("kind", kind(&settings));
    rows.push("status", status(&source));
    rows.push("every", &format_interval(source.interval_minutes));
    if let Some(ldap) = &settings.ldap {
        push_ldap(&mut rows, ldap);
    }
    rows.push("last success", &last_success(&source));
    if let Some(run) = &source.last_run {
        rows.push("last sync", &time(run.end_time));
        rows.push("result", &run.summary);
        rows.push("error", &run.error);
        rows.all("details", &run.details);
    }
    let mut json = to_json(&source);
    if settings.ldap.is_some_and(|ldap| ldap.store_passwords) {
        let list = context.client.unstored_passwords(&settings.name).await?;
        rows.push("no stored password", &unstored(&list));
        json["unstored_count"] = json!(list.unstored_count);
        json["unstored_users"] = json!(list.unstored_users);
    }
    context.out.result(&json, rows.to_text())
}

/// Formats the number of users without a stored password, and the first few usernames.
pub(super) fn unstored(list: &SourceList) -> String {
    let count = list.unstored_count;
    if count == 0 {
        return "0".to_owned();
    }
    let listed = &list.unstored_users[..list.unstored_users.len().min(LISTED_USERS_MAX)];
    let has_more = count > listed.len() as u64;
    let ellipsis = if has_more { ", ..." } else { "" };
    format!("{count} ({}{ellipsis})", listed.join(", "))
}

fn push_ldap(rows: &mut Fields, ldap: &LdapSourceSettings) {
    rows.all("URL", &ldap.urls);
    let tls = if ldap.without_tls {
        "off for ldap://"
    } else if ldap.ca.is_empty() {
        "system CAs"
    } else {
        "custom CA"
    };
    rows.push("TLS", tls);
    rows.push("bind DN", &ldap.bind_dn);
    rows.push("base", &ldap.base);
    rows.push("user filter", &ldap.user_filter);
    rows.push("group filter", &ldap.group_filter);
    rows.all("mapping", &ldap.mappings);
    rows.all("ignored", &ldap.ignored);
    rows.push("store passwords", yes_or_no(ldap.store_passwords));
}

pub(super) fn to_json(source: &Source) -> Value {
    let settings = source.settings.clone().unwrap_or_default();
    let ldap = settings.ldap.as_ref().map(|ldap| {
        json!({
            "urls": ldap.urls,
            "ca": ldap.ca,
            "without_tls": ldap.without_tls,
            "bind_dn": ldap.bind_dn,
            "base": ldap.base,
            "user_filter": ldap.user_filter,
            "group_filter": ldap.group_filter,
            "mappings": ldap.mappings,
            "ignored": ldap.ignored,
            "store_passwords": ldap.store_passwords,
        })
    });
    json!({
        "name": settings.name,
        "kind": kind(&settings),
        "status": status(source),
        "every_minutes": source.interval_minutes,
        "paused": settings.paused,
        "overdue": source.overdue,
        "ldap": ldap,
        "last_success_time": time(source.last_success_time),
        "last_run": source.last_run.as_ref().map(run_json),
        "preview": source.preview.as_ref().map(run_json),
    })
}

pub(super) fn run_json(run: &SourceRun) -> Value {
    json!({
        "dry_run": run.dry_run,
        "end_time": time(run.end_time),
        "error": run.error,
        "summary": run.summary,
        "losses": run.losses,
        "rejected": run.rejected,
        "details": run.details,
    })
}

fn kind(settings: &SourceSettings) -> &'static str {
    if settings.ldap.is_some() {
        "ldap"
    } else {
        "file"
    }
}

/// The first state that applies, in the order listed. A source is new until its first sync.
fn status(source: &Source) -> &'static str {
    let settings = source.settings.as_ref();
    match &source.last_run {
        _ if settings.is_some_and(|settings| settings.paused) => "paused",
        Some(run) if !run.error.is_empty() => "failed",
        _ if source.overdue => "overdue",
        Some(_) => "ok",
        None => "new",
    }
}

fn last_success(source: &Source) -> String {
    let last = source.last_success_time;
    last.map_or_else(|| "never".to_owned(), |last| last.to_string())
}
