//! Compares a whole file with the directory, and makes the changes in an order in which every name exists when it is needed.

mod checks;
mod entries;

use std::collections::BTreeSet;

use quorid_api::{
    AccountName, Attribute, Client, DeleteAccount, DeleteGroup, Error, GroupName, MemberChanges,
    MemberName, Reason, Receiver,
};
use quorid_directory::{Schema, delivery::Protocol};

use self::entries::Wanted;
use super::{
    Document,
    difference::{Action, Difference},
    directory::{Directory, Kind, is_reference, key},
    object::SecretChange,
    receivers, site,
};
use crate::shared::{
    app::{Planned, plans::Plans},
    context::Context,
    errors::{CommandFailure, CommandResult},
    member_changes::change_members,
};

#[derive(Clone, Copy)]
pub(crate) struct Options {
    /// Whether owned objects are deleted if the document no longer has them.
    pub(crate) prunes: bool,
    /// Whether the document comes from another server. It then takes over no object, and removes no attribute.
    pub(crate) is_migration: bool,
}

/// All changes that make the directory equal to a document.
pub(crate) struct Plan<'a> {
    document: &'a Document,
    directory: Directory,
    /// The schema with the attributes of the document.
    schema: Schema,
    /// Single sign-on and attributes, which objects need.
    first: Vec<site::Step>,
    objects: Vec<Step>,
    apps: Plans,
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
    pub(crate) async fn new(
        document: &'a Document,
        options: Options,
        context: &Context,
    ) -> CommandResult<Self> {
        let (client, directory) = (&context.client, Directory::read(context).await?);
        let (attributes, schema) = site::attributes(document, directory.schema)?;
        let first = Vec::from_iter(
            site::sso(document, context)
                .await?
                .into_iter()
                .chain(attributes),
        );
        let wanted = entries::read(document, options, &schema, &directory, context).await?;
        let pruned = if options.prunes {
            surplus(document, &wanted, &directory)
        } else {
            Vec::new()
        };
        checks::references(document, &wanted, &pruned, (&directory, &schema), client).await?;
        let new = |label| {
            wanted
                .iter()
                .filter(move |it: &&Wanted| it.label == label)
                .map(|it| &it.object)
                .filter(|it| it.stored(&directory).is_none())
        };
        let planned = Planned {
            apis: BTreeSet::new(),
            groups: new("group").map(|it| key(&it.name)).collect(),
            providers: new("provider").map(|it| key(&it.name)).collect(),
            attributes: site::added_attributes(&first),
        };
        let apps = Plans::new(&document.app, planned, context).await?;
        let mut objects = Vec::new();
        for wanted in wanted {
            objects.extend(Step::new(wanted, &apps, (&directory, &schema), context).await?);
        }
        Ok(Self {
            receivers: compare_receivers(document, options, &pruned, &directory, context).await?,
            settings: site::settings(document, context).await?,
            document,
            directory,
            schema,
            first,
            objects,
            apps,
            pruned,
        })
    }

    pub(crate) fn differences(&self) -> impl Iterator<Item = &Difference> {
        let first = self.first.iter().map(|it| &it.difference);
        let objects = self.objects.iter().map(|it| &it.difference);
        let receivers = self.receivers.iter().map(|it| &it.difference);
        first
            .chain(objects)
            .chain(receivers)
            .chain(self.settings.iter().map(|it| &it.difference))
            .chain(self.pruned.iter().map(|it| &it.1))
    }

    /// Lets the servers validate each object, without what refers to things that do not exist yet.
    pub(crate) async fn validate(&self, context: &Context) -> CommandResult {
        let (client, added) = (context.client(true), site::added_attributes(&self.first));
        for Step {
            wanted: Wanted { object, .. },
            ..
        } in &self.objects
        {
            let stored = object.stored(&self.directory);
            let mut changes = self.without_references(object.changes(&self.schema, stored));
            changes.retain(|it| !added.contains(&it.name));
            object
                .send(&client, stored, changes)
                .await
                .map_err(|it| it.after(&object.place))?;
        }
        self.apps.validate(context).await
    }

    /// Prints what [`execute`](Self::execute) would do.
    pub(crate) fn show(&self, context: &Context) -> CommandResult {
        self.differences()
            .try_for_each(|it| it.show(false, "", context))
    }

    pub(crate) async fn execute(&self, context: &Context) -> CommandResult {
        let done = async {
            for step in &self.first {
                step.execute(context).await?;
            }
            self.execute_objects(context).await?;
            self.execute_apps(context).await?;
            // Only now, so that those who move along with an app keep their logins.
            let movers = self.joining();
            self.remove_members(&context.client, |member| {
                movers.contains(&member.to_string())
            })
            .await?;
            for step in &self.receivers {
                step.execute(context).await?;
            }
            if let Some(step) = &self.settings {
                step.execute(context).await?;
            }
            self.prune(context).await
        };
        done.await.map_err(|it: CommandFailure| {
            if it.hints.is_empty() {
                it.hint("the same command again; it continues where it stopped")
            } else {
                it
            }
        })
    }

    /// All objects exist before any refers to another. Members join before others leave, because a login that loses its
    /// access for a moment has ended. Those who also join a group do not leave yet.
    async fn execute_objects(&self, context: &Context) -> CommandResult {
        let client = &context.client;
        if self.objects.is_empty() {
            return Ok(());
        }
        for Step { wanted, secret, .. } in &self.objects {
            let (object, stored) = (&wanted.object, wanted.object.stored(&self.directory));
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
            done.await.map_err(|it| it.after(&object.place))?;
        }
        let directory = Directory::read(context).await?;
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
                .map_err(|it: CommandFailure| it.after(&object.place))?;
        }
        let movers = self.joining();
        self.remove_members(client, |member| !movers.contains(&member.to_string()))
            .await?;
        for step in self
            .objects
            .iter()
            .filter(|step| step.wanted.label != "app")
        {
            step.difference.show(true, "", context)?;
        }
        Ok(())
    }

    /// The names of all members that join a group.
    fn joining(&self) -> BTreeSet<String> {
        let members = self.objects.iter().flat_map(|step| &step.members.add);
        members.map(MemberName::to_string).collect()
    }

    /// If the old and the new nesting together would be a cycle or too deep, the old one is removed first.
    async fn add_members(
        &self,
        client: &Client,
        group: &str,
        members: &[MemberName],
    ) -> CommandResult {
        let joining = MemberChanges {
            add: members.to_vec(),
            ..MemberChanges::default()
        };
        match change_members(client, group, joining.clone()).await {
            Err(Error::Rejected(rejection))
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
    ) -> CommandResult {
        for step in &self.objects {
            let object = &step.wanted.object;
            let mut leaving = MemberChanges {
                remove: step.members.remove.clone(),
                ..MemberChanges::default()
            };
            leaving.remove.retain(&is_due);
            change_members(client, &object.name, leaving)
                .await
                .map_err(|error| CommandFailure::from(error).after(&object.place))?;
        }
        Ok(())
    }

    /// Plans the apps again, now that their accounts and groups exist. An app that lacks only its secret gets that too.
    async fn execute_apps(&self, context: &Context) -> CommandResult {
        if self.document.app.is_empty() {
            return Ok(());
        }
        let show = |name: &str, secret: &str| {
            let step = self
                .objects
                .iter()
                .find(|it| it.wanted.label == "app" && key(&it.difference.name) == name);
            let only_secret = Difference::of(
                "app",
                name,
                false,
                Vec::from_iter((!secret.is_empty()).then(|| "secret".to_owned())),
            );
            step.map(|it| &it.difference)
                .or(only_secret.as_ref())
                .map_or(Ok(()), |it| it.show(true, secret, context))
        };
        Plans::new(&self.document.app, Planned::default(), context)
            .await?
            .execute(context, &show)
            .await
    }

    /// Deletes what was owned when the plan was made. Its own changes of members and grants may have changed the etag.
    async fn prune(&self, context: &Context) -> CommandResult {
        for (kind, difference) in &self.pruned {
            let id = &self
                .directory
                .get(*kind, &difference.name)
                .expect("only stored objects are pruned")
                .id;
            let deleted = match kind {
                Kind::Group => {
                    context
                        .client
                        .delete_group(DeleteGroup {
                            group: GroupName::meant_by(id),
                            etag: None,
                            request_id: None,
                        })
                        .await
                }
                Kind::Service => {
                    context
                        .client
                        .delete_account(DeleteAccount::of(AccountName::meant_by(id)))
                        .await
                }
            };
            deleted.map_err(|it| {
                CommandFailure::from(it).after(&format!("cannot delete `{}`", difference.name))
            })?;
            difference.show(true, "", context)?;
        }
        Ok(())
    }

    fn without_references(&self, mut changes: Vec<Attribute>) -> Vec<Attribute> {
        changes.retain(|it| {
            it.values.is_empty() || !self.schema.by_name(&it.name).is_ok_and(is_reference)
        });
        changes
    }
}

impl Step {
    async fn new(
        wanted: Wanted,
        apps: &Plans,
        (directory, schema): (&Directory, &Schema),
        context: &Context,
    ) -> CommandResult<Option<Self>> {
        let (object, stored) = (&wanted.object, wanted.object.stored(directory));
        let members = object
            .members
            .changes(&context.client, directory, &object.name)
            .await?;
        let secret = object.secret_change(&context.client, stored).await?;
        let app = apps
            .difference(&object.name)
            .filter(|_| wanted.label == "app");
        let mut fields =
            Vec::from_iter(object.changes(schema, stored).into_iter().map(|it| it.name));
        fields.extend(wanted.provider.iter().flat_map(|it| it.fields.clone()));
        fields.extend(app.iter().flat_map(|it| it.fields.clone()));
        fields.extend((members != MemberChanges::default()).then(|| "members".to_owned()));
        fields.extend((!secret.is_empty()).then(|| "secret".to_owned()));
        let groups = app
            .iter()
            .filter(|it| !it.is_new)
            .flat_map(|it| &it.groups)
            .map(|it| Kind::Group.history(it));
        let sources = groups.chain([object.kind.history(&object.name)]).collect();
        let difference = Difference::of(wanted.label, &object.name, stored.is_none(), fields);
        Ok(difference.map(|it| Self {
            difference: Difference { sources, ..it },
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
            .map(|it| (it.object.kind, key(&it.object.name))),
    );
    let owned = directory
        .objects
        .iter()
        .filter(|(_, it)| Some(directory.owner(it)) == document.managed_by.as_deref());
    let surplus = owned
        .filter(|(name, _)| !names.contains(name))
        .map(|((kind, _), it)| {
            let label = if *kind == Kind::Group {
                "group"
            } else {
                "service"
            };
            (
                *kind,
                Difference {
                    kind: label,
                    name: it.name.clone(),
                    action: Action::Delete,
                    fields: Vec::new(),
                    sources: vec![kind.history(&it.id)],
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
    context: &Context,
) -> CommandResult<Vec<receivers::Step>> {
    let prunes = options.prunes && !options.is_migration;
    if document.receiver.is_empty() && !prunes {
        return Ok(Vec::new());
    }
    let (stored, mut steps) = (context.client.receivers(None).await?, Vec::new());
    for entry in &document.receiver {
        steps.extend(
            receivers::Step::new(&entry.value, &entry.place, directory, &stored)
                .map_err(|it| it.after(&entry.place))?,
        );
    }
    let is_surplus = |receiver: &&Receiver| {
        let mut entries = document
            .receiver
            .iter()
            .filter(|it| key(&it.value.app) == key(&receiver.app));
        directory
            .get(Kind::Service, &receiver.app)
            .map(|it| directory.owner(it))
            == document.managed_by.as_deref()
            && !entries
                .any(|it| it.value.scim.is_some() == (receiver.protocol == Protocol::Scim.as_str()))
            && pruned
                .iter()
                .all(|(kind, it)| *kind == Kind::Group || it.name != receiver.app)
    };
    for receiver in stored.iter().filter(|_| prunes).filter(is_surplus) {
        let removal = Protocol::parse(&receiver.protocol)
            .map(|it| receivers::Step::removal(receiver, it, directory.schema));
        steps.extend(removal.transpose()?);
    }
    Ok(steps)
}
