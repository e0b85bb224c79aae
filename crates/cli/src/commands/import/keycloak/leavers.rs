//! The persons whom Keycloak has disabled or no longer has, and those who come back.

use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use quorid_api::{
    AccountName, AttributeEdit, Client, DeleteAccount, Error, HistoryOf, UpdateAccount,
};
use quorid_directory::MIGRATED_STATE;
use quorid_plans::{
    import::{Import, report::Report as _},
    reserved,
};

use super::{
    NO_LINE, Report,
    census::{Census, Known},
};
use crate::shared::errors::CommandResult;

/// The `migrated_state` of a person whom a run has deleted. It differs in each part from any other, so a run that has the
/// person again sends everything: a restored account has no second factors.
pub(super) const DELETED_STATE: &str = "- - - -";
/// Number of persons who are disabled at the same time.
const IN_FLIGHT: usize = 32;

/// Disables those whom Keycloak has disabled since the last run.
pub(super) async fn disable(census: &Census, client: &Client) -> CommandResult {
    let disabled = census
        .known
        .values()
        .filter(|known| known.is_newly_disabled && !known.is_deleted && !client.is_dry_run());
    let updates = stream::iter(disabled).map(|known| client.update_account(disabling(known)));
    Ok(updates
        .buffer_unordered(IN_FLIGHT)
        .try_for_each(async |_| Ok(()))
        .await?)
}

/// Deletes the persons whom the realm no longer has, or names them.
pub(super) async fn remove(
    census: &Census,
    deletes: bool,
    import: &Import,
    report: &mut Report,
) -> CommandResult {
    let mut absent: Vec<_> = census
        .known
        .values()
        .filter(|known| known.is_owned && !known.is_exported)
        .collect();
    absent.retain(|known| !known.is_deleted || known.is_succeeded);
    absent.sort_by_key(|known| &known.login_name);
    for known in absent {
        let why = if deletes {
            match delete(known, import)
                .await
                .map_err(quorid_plans::Error::from)
            {
                Ok(()) if known.is_deleted => continue,
                Ok(()) => {
                    report.deleted(&known.login_name)?;
                    continue;
                }
                Err(error) if error.concerns_one_object() => {
                    format!("the account was not deleted: {error}")
                }
                Err(error) => return Err(error.into()),
            }
        } else {
            "Keycloak no longer has this person, who can still log in here; --delete deletes the account".to_owned()
        };
        report.left_out(NO_LINE, &known.login_name, why)?;
    }
    Ok(())
}

/// Restores those whom an earlier run has deleted, and whom the realm has again. They stay disabled until their update.
pub(super) async fn restore(census: &Census, client: &Client) -> CommandResult {
    for known in census
        .known
        .values()
        .filter(|known| known.is_deleted && known.is_exported)
    {
        client
            .restore(&HistoryOf::Account(AccountName::Id(known.id)), None)
            .await?;
    }
    Ok(())
}

/// A deleted account keeps its name and addresses, so one with a successor gives them up before.
async fn delete(known: &Known, import: &Import) -> Result<(), Error> {
    let client = &import.client;
    let account = AccountName::Id(known.id);
    if client.is_dry_run() && known.is_deleted {
        return Ok(());
    }
    if known.is_deleted {
        client
            .restore(&HistoryOf::Account(account.clone()), None)
            .await?;
    }
    let mut change = disabling(known);
    let state = import.schema.name(MIGRATED_STATE).name;
    change
        .edits
        .push(AttributeEdit::replace(&state, [DELETED_STATE.to_owned()]));
    if known.is_succeeded {
        change.login_name = Some(format!("former-{}", known.id.simple()));
        change.edits.push(AttributeEdit::clear("mail"));
    }
    client.update_account(change).await?;
    if known.is_succeeded && !client.is_dry_run() {
        reserved::free(client, &known.login_name).await?;
    }
    client.delete_account(DeleteAccount::of(account)).await
}

fn disabling(known: &Known) -> UpdateAccount {
    UpdateAccount {
        edits: vec![AttributeEdit::replace("disabled", ["true".to_owned()])],
        ..UpdateAccount::of(AccountName::Id(known.id))
    }
}
