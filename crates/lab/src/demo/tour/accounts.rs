//! A chapter in the tour of `quorid demo`: accounts are imported, looked up, renamed, deleted and
//! restored.

use std::{fs, path::PathBuf};

use futures_util::TryStreamExt as _;
use quorid_api::{Account, AccountName, Read};
use serde_json::json;

use super::{TourState, ledger::Ledger};
use crate::error::{IoErrorContextExt as _, LabError, LabResult};

/// Sample accounts, built into the program so that it needs no files.
const SAMPLES: &str = include_str!("../../../../../samples/accounts.csv");
/// Exit code of a `quorid` command that did not find the account.
const NOT_FOUND: i32 = 3;
/// Username of the account that the tour of `quorid demo` looks up, if it exists.
const PREFERRED: &str = "joão.brandão";

pub(super) async fn run(tour: &mut TourState<'_>, samples: Option<PathBuf>) -> LabResult {
    tour.narrator
        .chapter("accounts", "Users are imported and looked up")?;
    tour.narrator.say(
        "A client is configured with one or more servers and discovers the others and the leader from them. The \
         leader writes each change to its log and sends it to the followers. It acknowledges a change once a \
         majority, here two of three servers, has it on disk. Some of the sample users have a password. Password \
         hashing is deliberately slow, so these users take most of the time.",
    )?;
    import(tour, samples).await?;
    let account = pick(tour).await?;
    lookup(tour, &account).await?;
    rename_and_delete(tour, &account).await
}

/// Imports `samples`, or else the built-in `SAMPLES`, and starts the tour's ledger: the list of
/// accounts that every server must have from now on.
async fn import(tour: &mut TourState<'_>, samples: Option<PathBuf>) -> LabResult {
    let file = match samples {
        Some(file) => file,
        None => {
            let file = tour.cluster.directory().join("accounts.csv");
            fs::write(&file, SAMPLES).or_fail(format_args!("cannot write {}", file.display()))?;
            file
        }
    };
    let output = match tour.cluster.command() {
        None => tour.show(&["import", &file.to_string_lossy()]).await?,
        // The `quorid` command runs on another machine, which does not have the import file.
        Some(_) => {
            let output = tour.commands.run_on(&["import", "-"], &file).await?;
            tour.narrator.command(&output.line, &output.text)?;
            output
        }
    };
    let client = tour.cluster.admin()?;
    let accounts: Vec<Account> = client.accounts(Read::Linearizable).try_collect().await?;
    let expected_summary = format!("{} created", accounts.len());
    // On a busy machine, the output of the import may also contain a line about waiting.
    let summary = output.text.lines().find(|line| line.contains(" created"));
    let summary = summary.unwrap_or(&output.text).to_owned();
    tour.narrator.figures(json!({"imported": accounts.len()}));
    tour.narrator.check(
        output.exit == Some(0) && summary.contains(&expected_summary) && !accounts.is_empty(),
        "the sample users are imported",
        summary,
    )?;
    tour.ledger = Ledger::begin(accounts);
    Ok(())
}

/// Selects the account that the tour of `quorid demo` looks up.
async fn pick(tour: &TourState<'_>) -> LabResult<Account> {
    let client = tour.cluster.admin()?;
    let preferred = AccountName::Login(PREFERRED.to_owned());
    if let Ok(account) = client.get_account(&preferred, Read::Linearizable).await {
        return Ok(account);
    }
    let page = client.list_accounts(1, "", Read::Linearizable).await?;
    page.accounts.into_iter().next().ok_or(LabError::NoSample)
}

async fn lookup(tour: &mut TourState<'_>, account: &Account) -> LabResult {
    tour.narrator
        .say("A user can be looked up by username or by UUID, which never changes.")?;
    let by_name = tour.show(&["lookup", &account.login_name]).await?;
    let by_id = tour.show(&["reverse-lookup", &account.id]).await?;
    let is_same = by_name.exit == Some(0) && by_name.text == by_id.text;
    tour.narrator.check(
        is_same && by_name.text.contains(&account.id),
        "both lookups show the same user",
        account.id.clone(),
    )
}

async fn rename_and_delete(tour: &mut TourState<'_>, account: &Account) -> LabResult {
    let new_name = format!("{}.renamed", account.login_name);
    let client = tour.cluster.admin()?;
    let id = account.id.parse().map(AccountName::Id).map_err(|_| {
        LabError::fault(format!("a server gave the malformed UUID `{}`", account.id))
    })?;
    tour.show(&["modify", &account.login_name, &new_name])
        .await?;
    let renamed = client.get_account(&id, Read::Linearizable).await?;
    let old_lookup = tour.show(&["lookup", &account.login_name]).await?;
    tour.ledger.rename(&account.id, &new_name);
    tour.narrator.check(
        renamed.login_name == new_name && old_lookup.exit == Some(NOT_FOUND),
        "a renamed user keeps their UUID, and the old username is not found",
        format!("{} is now {new_name}", account.login_name),
    )?;
    tour.show(&["delete", &new_name]).await?;
    let deleted_lookup = tour.show(&["reverse-lookup", &account.id]).await?;
    tour.narrator.check(
        deleted_lookup.exit == Some(NOT_FOUND),
        "a deleted user is not found",
        format!("{new_name} can be restored for 30 days"),
    )?;
    tour.show(&["restore", &new_name]).await?;
    let restored = client.get_account(&id, Read::Linearizable).await?;
    tour.narrator.check(
        restored.login_name == new_name && restored.create_time == renamed.create_time,
        "a restored user is the one that was deleted",
        format!("{} users exist", tour.ledger.len()),
    )
}
