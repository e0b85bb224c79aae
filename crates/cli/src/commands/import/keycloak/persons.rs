//! Imports the persons of an export, and reports what they lose.

use std::{pin::pin, sync::Arc};

use futures_util::{StreamExt as _, future::OptionFuture};
use quorid_formats::{
    FilePosition,
    account::ParsedAccount,
    entries::normal_name,
    keycloak::{PersonRules, User},
};
use quorid_plans::import::{
    Import,
    accounts::{AccountImporter, LineOutcome},
    report::{Effect, Imported, Rejection, Report as _},
};
use tokio::sync::mpsc;
use uuid::Uuid;

use super::{
    Report,
    census::{Census, Exception, subject},
    files::Export,
    memberships::Memberships,
    sender::Sender,
};
use crate::shared::errors::{CommandFailure, CommandResult};

/// A person, ready to be sent.
struct Item {
    file: String,
    position: FilePosition,
    login_name: String,
    /// Id of the account, if it exists.
    id: Option<Uuid>,
    action: Action,
    left_out: Vec<String>,
    unread: Vec<String>,
    /// Indexes of the groups to join.
    groups: Vec<usize>,
}

enum Action {
    /// Nothing has changed in Keycloak.
    Keep,
    Send {
        line: Box<ParsedAccount>,
        needs_factor: bool,
    },
    /// A dry run cannot validate the line before a deletion or a restoration.
    Assume(Effect),
    Reject(String),
}

/// `factor_group` is the group of those who must add a second factor; `None` if it is left out.
pub(super) async fn import(
    export: Export,
    rules: PersonRules,
    census: Census,
    factor_group: Option<String>,
    import: &Import,
    memberships: &mut Memberships,
    report: &mut Report,
) -> CommandResult {
    let (items, receiver) = mpsc::channel(import.in_flight);
    let sender = Arc::new(Sender {
        importer: AccountImporter::new(import),
        client: import.client.clone(),
        schema: rules.columns.schema,
        factor_group,
    });
    let is_dry_run = import.client.is_dry_run();
    let reader = std::thread::spawn(move || {
        let mut numbers = 0..;
        export.persons(|file, position, user| {
            let exception = numbers
                .next()
                .and_then(|number| census.exceptions.get(&number));
            let item = Item {
                file: format!(" (in {file})"),
                position,
                ..item(user, exception, &rules, &census, is_dry_run)
            };
            items
                .blocking_send(item)
                .map_err(|_| CommandFailure::interrupted())
        })
    });
    send(receiver, &sender, import.in_flight, memberships, report).await?;
    reader
        .join()
        .map_err(|_| CommandFailure::fault("the thread that reads the files panicked"))?
}

fn item(
    user: User,
    exception: Option<&Exception>,
    rules: &PersonRules,
    census: &Census,
    is_dry_run: bool,
) -> Item {
    let mut item = Item {
        file: String::new(),
        position: super::NO_LINE,
        login_name: user.username.clone(),
        id: None,
        action: Action::Keep,
        left_out: Vec::new(),
        unread: Vec::new(),
        groups: Vec::new(),
    };
    let mut person = rules.person(&user);
    let known = census.known.get(&subject(&person.subject));
    match exception {
        Some(Exception::Rejected(why)) => {
            item.action = Action::Reject(why.clone());
            return item;
        }
        Some(Exception::Taken { mail, name }) => {
            if *mail {
                person.lose_mail();
            }
            if let Some(known) = known.filter(|_| *name) {
                person.keep_name(&known.login_name);
            }
        }
        Some(Exception::Successor) | None => {}
    }
    item.id = known.map(|known| known.id);
    item.login_name.clone_from(&person.account.login_name);
    item.left_out = std::mem::take(&mut person.account.left_out);
    item.unread = std::mem::take(&mut person.unread);
    let needs_factor = person.needs_factor;
    item.groups = match known {
        Some(known) => known.groups.clone(),
        None => person
            .groups
            .iter()
            .copied()
            .chain(needs_factor.then_some(rules.site.factor_group()))
            .collect(),
    };
    let must_wait = matches!(exception, Some(Exception::Successor))
        || known.is_some_and(|known| known.is_deleted);
    if is_dry_run && must_wait {
        item.action = Action::Assume(if known.is_some() {
            Effect::Updated
        } else {
            Effect::Created
        });
    } else if known.is_none_or(|known| *known.state != person.state()) {
        let line = Box::new(ParsedAccount {
            id: item.id,
            ..person.into_line(rules, known.map(|known| &*known.state))
        });
        item.action = Action::Send { line, needs_factor };
    }
    item
}

async fn send(
    receiver: mpsc::Receiver<Item>,
    sender: &Arc<Sender>,
    in_flight: usize,
    memberships: &mut Memberships,
    report: &mut Report,
) -> CommandResult {
    let outcomes = tokio_stream::wrappers::ReceiverStream::new(receiver).map(async |mut item| {
        let (task, outcome) = match std::mem::replace(&mut item.action, Action::Keep) {
            Action::Keep => (None, None),
            Action::Send { line, needs_factor } => {
                let sender = Arc::clone(sender);
                (
                    Some(tokio::spawn(async move {
                        sender.send(*line, needs_factor).await
                    })),
                    None,
                )
            }
            Action::Assume(effect) => {
                let object = Imported::new(effect, item.login_name.clone(), Vec::new());
                (
                    None,
                    Some(LineOutcome::Done(object, Box::default(), Vec::new())),
                )
            }
            Action::Reject(why) => (
                None,
                Some(LineOutcome::Rejected(Rejection::invalid(
                    &item.login_name,
                    why,
                ))),
            ),
        };
        (item, OptionFuture::from(task).await.or(outcome.map(Ok)))
    });
    let mut outcomes = pin!(outcomes.buffered(in_flight));
    while let Some((item, outcome)) = outcomes.next().await {
        report.place = item.file;
        let mut has_arrived = true;
        match outcome
            .transpose()
            .map_err(|error| CommandFailure::fault(format!("a task ended: {error}")))?
        {
            None => report.unchanged(item.position),
            Some(LineOutcome::Done(object, ..)) => report.record(item.position, object)?,
            Some(LineOutcome::Rejected(mut line)) => {
                line.login_name.clone_from(&item.login_name);
                report.rejected(item.position, line)?;
                item.id.into_iter().for_each(|id| memberships.hold(id));
                has_arrived = item.id.is_some();
            }
            Some(LineOutcome::Stopped(failure)) => return Err(failure.into()),
        }
        for message in item.left_out {
            report.left_out(item.position, &item.login_name, message)?;
        }
        for unread in item.unread {
            report.passed_over.value(unread);
        }
        if has_arrived {
            let person = item
                .id
                .map_or_else(|| normal_name(&item.login_name), |id| id.to_string());
            memberships.add(person, &item.groups);
        }
    }
    report.place.clear();
    Ok(())
}
