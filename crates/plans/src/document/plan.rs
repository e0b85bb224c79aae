//! Compares a whole file with the directory, and makes the changes in an order in which every name exists when it is needed.

mod checks;
mod entries;

use std::collections::BTreeSet;

use quorid_api::{
    AccountName, Attribute, Client, DeleteAccount, DeleteGroup, Error as ApiError, GroupName,
    MemberChanges, MemberName, Reason, Receiver,
};
use quorid_directory::{Schema, delivery::Protocol};

use self::entries::Wanted;
use super::{
    difference::{Action, Difference},
    directory::{Directory, Kind, is_reference, key},
    file::Document,
    members,
    object::SecretChange,
    receivers, site,
};
use crate::{
    Change, Error, Files, Result,
    app::{
        batch::Batch,
        plan::{Outcome, Planned},
    },
    members::change_members,
};

/// Receives the results of a plan. An error stops it.
pub trait Progress {
    /// Error of the interface.
    type Error: From<Error>;

    /// A difference is gone. `secret` is a client secret that was generated.
    fn done(&mut self, difference: &Difference, secret: Option<&str>) -> Result<(), Self::Error>;

    /// An app has failed. The other apps are still changed.
    fn failed(&mut self, app: &str, error: Error) -> Result<(), Self::Error>;

    /// A change has a consequence that its author may not expect.
    fn warn(&mut self, warning: &str);
}

/// The kind of a run.
#[derive(Clone, Copy)]
pub struct Options {
    /// Whether owned objects are deleted if the document no longer has them.
    pub prunes: bool,
    /// Whether the document comes from another server. It then takes over no object, and removes no attribute.
    pub is_migration: bool,
}

/// All changes that make the directory equal to a document.
pub struct Plan<'a> {
    document: &'a Document,
    files: &'a dyn Files,
    directory: Directory,
    /// The schema with the attributes of the document.
    schema: Schema,
    /// Single sign-on and attributes, which objects need.
    first: Vec<site::Step>,
    objects: Vec<Step>,
    apps: Batch,
    receivers: Vec<receivers::Step>,
    /// They come last, because they may ask more of the operator who applies them.
    settings: Option<site::Step>,
    /// Services before groups, which may open them.
    pruned: Vec<(Kind, Difference)>,
}

/// A group, a service, an app or a provider that differs.
struct Step {
    wanted: Wanted,
    difference: Difference,
    members: MemberChanges,
    secret: SecretChange,
}

impl<'a> Plan<'a> {
    /// Checks the document, and compares it. Changes nothing.
    pub async fn new(
        document: &'a Document,
        options: Options,
        client: &Client,
        files: &'a dyn Files,
    ) -> Result<Self> {
        let directory = Directory::read(client).await?;
        let (attributes, schema) = site::attributes(document, &directory.schema)?;
        let first = Vec::from_iter(
            site::sso(document, client)
                .await?
                .into_iter()
                .chain(attributes),
        );
        let wanted = entries::read(document, options, &schema, &directory, client).await?;
        let pruned = if options.prunes {
            surplus(document, &wanted, &directory)
        } else {
            Vec::new()
        };
        checks::references(document, &wanted, &pruned, &directory, &schema, client).await?;
        let new = |label| {
            wanted
                .iter()
                .filter(move |wanted: &&Wanted| wanted.label == label)
                .map(|wanted| &wanted.object)
                .filter(|object| object.stored(&directory).is_none())
        };
        let planned = Planned {
            apis: BTreeSet::new(),
            groups: new("group").map(|object| key(&object.name)).collect(),
            providers: new("provider").map(|object| key(&object.name)).collect(),
            attributes: site::added_attributes(&first),
        };
        let apps = Batch::new(&document.app, planned, client, files).await?;
        let mut objects = Vec::new();
        for wanted in wanted {
            objects.extend(Step::new(wanted, &apps, &directory, &schema, client).await?);
        }
        Ok(Self {
            receivers: compare_receivers(document, options, &pruned, &directory, client).await?,
            settings: site::settings(document, client).await?,
            document,
            files,
            directory,
            schema,
            first,
            objects,
            apps,
            pruned,
        })
    }

    /// The warnings of the apps.
    pub fn warnings(&self) -> impl Iterator<Item = &String> {
        self.apps.iter().flat_map(|app| &app.warnings)
    }

    /// Everything that differs, in the order in which it is changed.
    pub fn differences(&self) -> impl Iterator<Item = &Difference> {
        let first = self.first.iter().map(|step| &step.difference);
        let objects = self.objects.iter().map(|step| &step.difference);
        let receivers = self.receivers.iter().map(|step| &step.difference);
        first
            .chain(objects)
            .chain(receivers)
            .chain(self.settings.iter().map(|step| &step.difference))
            .chain(self.pruned.iter().map(|pruned| &pruned.1))
    }

    /// Lets the servers validate each object, without what refers to things that do not exist yet.
    pub async fn validate(&self, client: &Client) -> Result {
        let client = client.dry_run();
        let added = site::added_attributes(&self.first);
        for Step {
            wanted: Wanted { object, .. },
            ..
        } in &self.objects
        {
            let stored = object.stored(&self.directory);
            let mut changes = self.without_references(object.changes(&self.schema, stored));
            changes.retain(|change| !added.contains(&change.name));
            object
                .send(&client, stored, changes)
                .await
                .map_err(|error| error.after(&object.place))?;
        }
        self.apps.validate(&client).await
    }

    /// Makes the changes.
    pub async fn execute<P: Progress>(
        &self,
        client: &Client,
        progress: &mut P,
    ) -> Result<(), P::Error> {
        for step in &self.first {
            step.execute(client, progress).await?;
        }
        self.execute_objects(client).await?;
        for step in self
            .objects
            .iter()
            .filter(|step| step.wanted.label != "app")
        {
            progress.done(&step.difference, None)?;
        }
        self.execute_apps(client, progress).await?;
        // Only now, so that those who move along with an app keep their logins.
        let movers = self.joining();
        self.remove_members(client, |member| movers.contains(&member.to_string()))
            .await?;
        for step in &self.receivers {
            step.execute(client).await?;
            progress.done(&step.difference, None)?;
        }
        if let Some(step) = &self.settings {
            step.execute(client, progress).await?;
        }
        for (kind, difference) in &self.pruned {
            self.prune(*kind, &difference.name, client).await?;
            progress.done(difference, None)?;
        }
        Ok(())
    }

    /// All objects exist before any refers to another. Members join before others leave, because a login that loses its
    /// access for a moment has ended. Those who also join a group do not leave yet.
    async fn execute_objects(&self, client: &Client) -> Result {
        if self.objects.is_empty() {
            return Ok(());
        }
        for Step { wanted, secret, .. } in &self.objects {
            let object = &wanted.object;
            let stored = wanted.object.stored(&self.directory);
            let done = async {
                if let Some(saving) = &wanted.provider {
                    return saving.send(client).await;
                }
                object
                    .send(
                        client,
                        stored,
                        self.without_references(object.changes(&self.schema, stored)),
                    )
                    .await?;
                object.send_secret(client, secret).await
            };
            done.await.map_err(|error| error.after(&object.place))?;
        }
        let directory = Directory::read(client).await?;
        for Step {
            wanted: Wanted { object, .. },
            members,
            ..
        } in &self.objects
        {
            let done = async {
                let stored = object.stored(&directory);
                object
                    .send(client, stored, object.changes(&self.schema, stored))
                    .await?;
                self.add_members(client, &object.name, &members.add).await
            };
            done.await
                .map_err(|error: Error| error.after(&object.place))?;
        }
        let movers = self.joining();
        self.remove_members(client, |member| !movers.contains(&member.to_string()))
            .await
    }

    /// The names of all members that join a group.
    fn joining(&self) -> BTreeSet<String> {
        let members = self.objects.iter().flat_map(|step| &step.members.add);
        members.map(MemberName::to_string).collect()
    }

    /// If the old and the new nesting together would be a cycle or too deep, the old one is removed first.
    async fn add_members(&self, client: &Client, group: &str, members: &[MemberName]) -> Result {
        let joining = MemberChanges {
            add: members.to_vec(),
            ..MemberChanges::default()
        };
        match change_members(client, group, joining.clone()).await {
            Err(ApiError::Rejected(rejection))
                if matches!(rejection.reason, Reason::GroupCycle | Reason::LimitExceeded) =>
            {
                self.remove_members(client, |member| matches!(member, MemberName::Group(_)))
                    .await?;
                Ok(change_members(client, group, joining).await?)
            }
            added => Ok(added?),
        }
    }

    /// Makes the planned removals of the members that `is_due` selects.
    async fn remove_members(
        &self,
        client: &Client,
        is_due: impl Fn(&MemberName) -> bool,
    ) -> Result {
        for step in &self.objects {
            let object = &step.wanted.object;
            let mut leaving = MemberChanges {
                remove: step.members.remove.clone(),
                ..MemberChanges::default()
            };
            leaving.remove.retain(&is_due);
            change_members(client, &object.name, leaving)
                .await
                .map_err(|error| Error::from(error).after(&object.place))?;
        }
        Ok(())
    }

    /// Batch the apps again, now that their accounts and groups exist. An app that lacks only its secret gets that too.
    async fn execute_apps<P: Progress>(
        &self,
        client: &Client,
        progress: &mut P,
    ) -> Result<(), P::Error> {
        if self.document.app.is_empty() {
            return Ok(());
        }
        let apps = Batch::new(&self.document.app, Planned::default(), client, self.files).await?;
        let executed = apps.execute(client, |plan, result| {
            let name = &plan.spec.name;
            let secret = match result {
                Ok((app, _)) => app.secret,
                Err(error) => return progress.failed(name, error),
            };
            let mut steps = self.objects.iter();
            let step = steps
                .find(|step| step.wanted.label == "app" && key(&step.difference.name) == *name);
            let changes = secret.iter().map(|_| Change::without_values("secret"));
            let only_secret = Difference::new("app", name, false, changes.collect());
            match step.map(|step| &step.difference).or(only_secret.as_ref()) {
                Some(difference) => progress.done(difference, secret.as_deref()),
                None => Ok(()),
            }
        });
        executed.await
    }

    /// Deletes what was owned when the plan was made. Its own changes of members and grants may have changed the etag.
    async fn prune(&self, kind: Kind, name: &str, client: &Client) -> Result {
        let stored = self.directory.get(kind, name);
        let id = &stored.expect("only stored objects are pruned").id;
        let deleted = match kind {
            Kind::Group => {
                let removal = DeleteGroup {
                    group: GroupName::meant_by(id),
                    etag: None,
                    request_id: None,
                };
                client.delete_group(removal).await
            }
            Kind::Service => {
                let removal = DeleteAccount::of(AccountName::meant_by(id));
                client.delete_account(removal).await
            }
        };
        deleted.map_err(|error| Error::from(error).after(&format!("cannot delete `{name}`")))
    }

    fn without_references(&self, mut changes: Vec<Attribute>) -> Vec<Attribute> {
        changes.retain(|change| {
            change.values.is_empty() || !self.schema.by_name(&change.name).is_ok_and(is_reference)
        });
        changes
    }
}

impl Step {
    async fn new(
        wanted: Wanted,
        apps: &Batch,
        directory: &Directory,
        schema: &Schema,
        client: &Client,
    ) -> Result<Option<Self>> {
        let object = &wanted.object;
        let stored = wanted.object.stored(directory);
        let members = object
            .members
            .changes(client, directory, &object.name)
            .await?;
        let secret = object.secret_change(client, stored).await?;
        let app = apps
            .iter()
            .find(|app| wanted.label == "app" && app.spec.name.eq_ignore_ascii_case(&object.name));
        let app = app.filter(|app| app.outcome() == Outcome::Changed);
        let attributes = object.changes(schema, stored).into_iter().map(|attribute| {
            let before = stored.and_then(|stored| stored.attributes.get(&attribute.name));
            Change::between(
                &attribute.name,
                before.map_or(&[], Vec::as_slice),
                &attribute.values,
            )
        });
        let mut fields = Vec::from_iter(attributes);
        fields.extend(
            wanted
                .provider
                .iter()
                .flat_map(|provider| provider.changes.clone()),
        );
        fields.extend(app.iter().flat_map(|app| app.changes.clone()));
        fields.extend((members != MemberChanges::default()).then(|| members::shown(&members)));
        fields.extend((!secret.is_empty()).then(|| Change::without_values("secret")));
        let groups = app
            .iter()
            .flat_map(|app| app.changed_groups())
            .map(|group| Kind::Group.history(&group));
        let sources = groups.chain([object.kind.history(&object.name)]).collect();
        let difference = Difference::new(wanted.label, &object.name, stored.is_none(), fields);
        Ok(difference.map(|difference| Self {
            difference: Difference {
                sources,
                ..difference
            },
            wanted,
            members,
            secret,
        }))
    }
}

/// The objects that the document owns, and no longer has.
fn surplus(
    document: &Document,
    wanted: &[Wanted],
    directory: &Directory,
) -> Vec<(Kind, Difference)> {
    let names = BTreeSet::from_iter(
        wanted
            .iter()
            .map(|wanted| (wanted.object.kind, key(&wanted.object.name))),
    );
    let owned = directory
        .objects
        .iter()
        .filter(|(_, stored)| Some(directory.owner(stored)) == document.managed_by.as_deref());
    let surplus = owned
        .filter(|(name, _)| !names.contains(name))
        .map(|((kind, _), stored)| {
            let label = if *kind == Kind::Group {
                "group"
            } else {
                "service"
            };
            (
                *kind,
                Difference {
                    kind: label,
                    name: stored.name.clone(),
                    action: Action::Delete,
                    changes: Vec::new(),
                    sources: vec![kind.history(&stored.id)],
                },
            )
        });
    surplus.rev().collect()
}

async fn compare_receivers(
    document: &Document,
    options: Options,
    pruned: &[(Kind, Difference)],
    directory: &Directory,
    client: &Client,
) -> Result<Vec<receivers::Step>> {
    let prunes = options.prunes && !options.is_migration;
    if document.receiver.is_empty() && !prunes {
        return Ok(Vec::new());
    }
    let stored = client.receivers(None).await?;
    let mut steps = Vec::new();
    for entry in &document.receiver {
        steps.extend(
            receivers::Step::new(&entry.value, &entry.place, directory, &stored)
                .map_err(|error| error.after(&entry.place))?,
        );
    }
    let is_surplus = |receiver: &&Receiver| {
        let mut entries = document
            .receiver
            .iter()
            .filter(|entry| key(&entry.value.app) == key(&receiver.app));
        directory
            .get(Kind::Service, &receiver.app)
            .map(|app| directory.owner(app))
            == document.managed_by.as_deref()
            && !entries.any(|entry| {
                entry.value.scim.is_some() == (receiver.protocol == Protocol::Scim.as_str())
            })
            && pruned
                .iter()
                .all(|(kind, stored)| *kind == Kind::Group || stored.name != receiver.app)
    };
    for receiver in stored.iter().filter(|_| prunes).filter(is_surplus) {
        let removal = Protocol::parse(&receiver.protocol)
            .map(|app| receivers::Step::removal(receiver, app, &directory.schema));
        steps.extend(removal.transpose()?);
    }
    Ok(steps)
}
