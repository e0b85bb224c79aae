//! Imports the persons of an export and their memberships, and reports what they lose.

use std::{
    collections::{BTreeMap, HashMap},
    pin::pin,
    sync::Arc,
};

use futures_util::{StreamExt as _, TryStreamExt as _};
use quorid_api::{
    AccountName, Client, DeleteAccount, GroupName, MemberChanges, MemberName, Read, Reason,
};
use quorid_formats::{
    FilePosition, account::ParsedAccount, entries::normal_name, keycloak::PersonRules,
};
use quorid_lab::interrupted;
use quorid_plans::{
    import::{
        Import,
        accounts::{AccountImporter, LineOutcome},
        report::{Effect, GROUP, Imported, Recorder, Report as _},
    },
    members::change_members,
};
use tokio::sync::mpsc;
use uuid::Uuid;

use super::{
    KeycloakArgs,
    census::{Census, subject},
    document::factor_group,
    files::Export,
    sender::Sender,
};
use crate::{
    commands::import::{
        SourceInfo,
        report::{ImportProgressReporter, LINES},
    },
    shared::{
        context::Context,
        destination::CliOutputDestination,
        errors::{CommandFailure, CommandResult},
    },
};

/// Number of persons who get all their groups before the next ones. Their rows fit into a server's cache, whereas each
/// group of a large realm would touch most pages of the state.
const WINDOW_PERSONS: usize = 20_000;

/// A person, ready to be sent.
struct Item {
    file: String,
    position: FilePosition,
    login_name: String,
    /// Id of the account, if it exists.
    id: Option<Uuid>,
    /// `None` if nothing has changed in Keycloak.
    line: Option<ParsedAccount>,
    needs_factor: bool,
    left_out: Vec<String>,
    unread: Vec<String>,
    /// Indexes of groups. The one after the realm's is the group for a second factor.
    groups: Vec<usize>,
}

/// The persons who have an account now, and the groups that they belong in.
#[derive(Default)]
struct Memberships {
    /// Each person's id, or the login name of a new one.
    persons: Vec<Box<str>>,
    /// Indexes into `persons`, by the index of the group.
    members: BTreeMap<usize, Vec<usize>>,
}

pub(super) async fn import(
    export: Export,
    rules: PersonRules,
    census: Census,
    args: &KeycloakArgs,
    context: &Context,
) -> CommandResult {
    let (how, schema) = (&args.how, rules.columns.schema);
    let origin = SourceInfo {
        name: format!("`{}`", args.path.display()),
        bytes: Some(export.bytes()),
        unit: LINES,
    };
    let rejected = match &how.rejected {
        Some(path) => Some(CliOutputDestination::open(Some(path), true).await?),
        None => None,
    };
    let import = Import {
        client: context.client(how.dry_run),
        schema: schema.clone(),
        in_flight: usize::from(how.in_flight),
        update: true,
        creates_groups: true,
        rejects_denied: false,
    };
    let report = ImportProgressReporter::new(context.out, &origin, rejected, how.dry_run)?;
    let mut report = Recorder::new(report, &import);
    let mut groups = Vec::from_iter(rules.site.groups().iter().map(|it| it.name.clone()));
    let factor_group = factor_group(&export);
    groups.push(factor_group.clone());
    let absent = Vec::from_iter(
        census
            .known
            .values()
            .filter(|it| it.is_owned && !it.is_exported)
            .map(|it| it.id),
    );
    let Import {
        client, in_flight, ..
    } = &import;
    let (items, receiver) = mpsc::channel(*in_flight);
    let reader = std::thread::spawn(move || read(&export, &rules, &census, &items));
    let importer = AccountImporter::new(&import);
    let sender = Arc::new(Sender {
        importer,
        client: client.clone(),
        schema,
        factor_group,
    });
    let done = async {
        let memberships = send(receiver, &sender, *in_flight, &mut report).await?;
        reader
            .join()
            .map_err(|_| CommandFailure::fault("the thread that reads the files panicked"))??;
        remove_absent(client, absent, args.delete, &mut report).await?;
        report.begin_groups();
        memberships.set(client, &groups, &mut report).await
    };
    let ended = tokio::select! {
        ended = done => ended,
        () = interrupted() => Err(CommandFailure::interrupted()),
    };
    report.into_report().finish(&origin.name, ended.err())
}

fn read(
    export: &Export,
    rules: &PersonRules,
    census: &Census,
    sender: &mpsc::Sender<Item>,
) -> CommandResult {
    export.persons(|file, position, user| {
        let mut person = rules
            .person(&user)
            .map_err(|why| CommandFailure::input(format!("{file} has changed meanwhile: {why}")))?;
        let key = subject(&person.subject);
        if census.without_mail.contains(&key) {
            person.lose_mail();
        }
        let known = census.known.get(&key);
        let mut groups = std::mem::take(&mut person.groups);
        groups.extend(person.needs_factor.then_some(rules.site.groups().len()));
        let (left_out, unread) = (
            std::mem::take(&mut person.account.left_out),
            std::mem::take(&mut person.unread),
        );
        let has_changed = known.is_none_or(|it| *it.state != person.state());
        let (id, needs_factor) = (known.map(|it| it.id), person.needs_factor);
        let line = has_changed.then(|| ParsedAccount {
            id,
            ..person.into_line(rules, known.map(|it| &*it.state))
        });
        let item = Item {
            file: format!(" (in {file})"),
            position,
            login_name: user.username,
            id,
            line,
            needs_factor,
            left_out,
            unread,
            groups,
        };
        sender
            .blocking_send(item)
            .map_err(|_| CommandFailure::interrupted())
    })
}

async fn send(
    receiver: mpsc::Receiver<Item>,
    sender: &Arc<Sender>,
    in_flight: usize,
    report: &mut Recorder<ImportProgressReporter>,
) -> CommandResult<Memberships> {
    let outcomes = tokio_stream::wrappers::ReceiverStream::new(receiver).map(async |mut item| {
        let (sender, needs_factor) = (Arc::clone(sender), item.needs_factor);
        let task = item
            .line
            .take()
            .map(|line| tokio::spawn(async move { sender.send(line, needs_factor).await }));
        (item, futures_util::future::OptionFuture::from(task).await)
    });
    let (mut outcomes, mut memberships) =
        (pin!(outcomes.buffered(in_flight)), Memberships::default());
    while let Some((item, outcome)) = outcomes.next().await {
        report.place = item.file;
        let exists = match outcome
            .transpose()
            .map_err(|error| CommandFailure::fault(format!("a task ended: {error}")))?
        {
            None => {
                report.unchanged(item.position);
                true
            }
            Some(LineOutcome::Done(object, ..)) => {
                report.record(item.position, object)?;
                true
            }
            Some(LineOutcome::Rejected(mut line)) => {
                line.login_name.clone_from(&item.login_name);
                report.rejected(item.position, line)?;
                item.id.is_some()
            }
            Some(LineOutcome::Stopped(failure)) => return Err(failure.into()),
        };
        for message in item.left_out {
            report.left_out(item.position, &item.login_name, message)?;
        }
        for name in item.unread {
            report.passed_over.value(format!("the attribute {name}"));
        }
        if exists {
            let person = item
                .id
                .map_or_else(|| normal_name(&item.login_name), |it| it.to_string());
            item.groups.into_iter().for_each(|it| {
                memberships
                    .members
                    .entry(it)
                    .or_default()
                    .push(memberships.persons.len())
            });
            memberships.persons.push(person.into());
        }
    }
    report.place.clear();
    Ok(memberships)
}

/// Deletes the persons whom the realm no longer has, or names them.
async fn remove_absent(
    client: &Client,
    absent: Vec<Uuid>,
    deletes: bool,
    report: &mut Recorder<ImportProgressReporter>,
) -> CommandResult {
    for name in absent.into_iter().map(AccountName::Id) {
        let account = client.get_account(&name, Read::Linearizable).await?;
        if deletes {
            client
                .delete_account(DeleteAccount {
                    etag: Some(account.etag),
                    ..DeleteAccount::of(name)
                })
                .await?;
            report.deleted(&account.login_name)?;
        } else {
            let why = "Keycloak no longer has this person, who can still log in here; --delete deletes the account";
            report.left_out(
                FilePosition { line: 0, bytes: 0 },
                &account.login_name,
                why.to_owned(),
            )?;
        }
    }
    Ok(())
}

impl Memberships {
    /// Gives each group exactly its persons of the export. Other members stay.
    async fn set(
        mut self,
        client: &Client,
        groups: &[String],
        report: &mut Recorder<ImportProgressReporter>,
    ) -> CommandResult {
        let indexes: HashMap<&str, usize> = self.persons.iter().map(|it| &**it).zip(0..).collect();
        let member =
            |index: &usize| MemberName::Account(AccountName::meant_by(&self.persons[*index]));
        let mut changes = Vec::new();
        for (index, group) in groups.iter().enumerate() {
            let wanted = self.members.remove(&index).unwrap_or_default();
            let mut present = Vec::new();
            let mut members =
                pin!(client.members(GroupName::Name(group.clone()), Read::Linearizable));
            loop {
                match members.try_next().await {
                    Ok(Some(it)) => present.extend(
                        indexes
                            .get(it.id.as_str())
                            .or(indexes.get(it.login_name.as_str())),
                    ),
                    Ok(None) => break,
                    // A dry run has not created it, or nobody needs a second factor.
                    Err(quorid_api::Error::Rejected(why))
                        if why.reason == Reason::GroupNotFound =>
                    {
                        break;
                    }
                    Err(error) => return Err(error.into()),
                }
            }
            present.sort_unstable();
            let outside = |these: &[usize], those: &[usize]| {
                Vec::from_iter(
                    these
                        .iter()
                        .copied()
                        .filter(|it| those.binary_search(it).is_err()),
                )
            };
            let (joining, leaving) = (outside(&wanted, &present), outside(&present, &wanted));
            if joining.is_empty() && leaving.is_empty() {
                continue;
            }
            changes.push((group, joining, leaving));
        }
        let starts = (0..self.persons.len()).step_by(WINDOW_PERSONS);
        for start in starts.filter(|_| !client.is_dry_run()) {
            let window = |persons: &[usize]| {
                let [from, to] = [start, start + WINDOW_PERSONS]
                    .map(|bound| persons.partition_point(|it| *it < bound));
                Vec::from_iter(persons[from..to].iter().map(member))
            };
            for (group, joining, leaving) in &changes {
                let members = MemberChanges {
                    add: window(joining),
                    remove: window(leaving),
                };
                change_members(client, group, members).await?;
            }
        }
        for (group, joining, leaving) in changes {
            let fields = vec![format!("{} join, {} leave", joining.len(), leaving.len())];
            let object = Imported::new(Effect::Updated, format!("{GROUP}{group}"), fields);
            report.record(FilePosition { line: 0, bytes: 0 }, object)?;
        }
        Ok(())
    }
}
