//! Compares a whole file with the directory, and makes the changes in an order in which every name
//! exists when it is needed.

mod checks;
mod dangers;
mod draft;
mod entries;
mod identities;
mod leftovers;
mod rules;

use std::{collections::BTreeSet, time::SystemTime};

use quorid_api::{
    Account, Attribute, Client, Error as ApiError, MemberChanges, MemberName, Reason,
};
use quorid_directory::{Schema, provisioning::Protocol};

use self::{entries::Wanted, identities::Identity, leftovers::Leftovers};
use super::{
    difference::{Action, Difference},
    directory::{Directory, Kind, is_reference, key},
    file::Document,
    members,
    object::Object,
    secrets::Secrets,
    site, targets,
};
use crate::{
    Change, Error, Files, Result,
    app::{
        batch::Batch,
        plan::{Mode, Outcome, Planned},
    },
    members::change_members,
};

/// Receives the results of a plan. An error stops it.
pub trait Progress {
    /// Error of the interface.
    type Error: From<Error>;

    /// A difference was applied. `secret` is a newly generated client secret.
    fn done(&mut self, difference: &Difference, secret: Option<&str>) -> Result<(), Self::Error>;

    /// An app has failed. The other apps are still changed.
    fn failed(&mut self, app: &str, error: Error) -> Result<(), Self::Error>;

    /// A change has a consequence that its author may not expect.
    fn warn(&mut self, warning: &str);
}

/// Options for a run.
#[derive(Clone, Copy)]
pub struct Options {
    /// Whether owned objects are deleted if the document no longer has them.
    pub prunes: bool,
    /// The current time.
    pub now: SystemTime,
}

/// All changes that make the directory equal to a document.
pub struct Plan<'a> {
    document: &'a Document,
    options: Options,
    files: &'a dyn Files,
    /// The directory, with planned group renames applied.
    directory: Directory,
    /// The schema with the attributes of the document.
    schema: Schema,
    /// Renamed and restored objects. The other steps are planned again after these.
    identities: Vec<Identity>,
    /// Steps that objects depend on, such as single sign-on and attributes.
    first: Vec<site::Step>,
    objects: Vec<Step>,
    apps: Batch,
    targets: Vec<targets::Step>,
    /// Applied after the objects, because a new source starts to sync immediately.
    sources: site::Sources,
    /// Applied last, because they may impose stricter requirements on the admin who runs the plan.
    settings: Option<site::Step>,
    /// Services before groups, which may grant access to them.
    pruned: Vec<(Kind, Difference)>,
    leftovers: Leftovers,
    /// Listed users who do not exist.
    absent: BTreeSet<String>,
    /// Number of stored memberships that the lists of the document decide.
    compared_members: usize,
    /// Warnings about the rules of groups.
    warnings: Vec<String>,
}

/// A group, a service, an app or a provider that differs.
struct Step {
    wanted: Wanted,
    difference: Difference,
    members: MemberChanges,
    secrets: Secrets,
}

impl<'a> Plan<'a> {
    /// Checks the document, and compares it. Changes nothing.
    pub async fn new(
        document: &'a Document,
        options: Options,
        client: &Client,
        files: &'a dyn Files,
    ) -> Result<Self> {
        let mut directory = Directory::read(client).await?;
        let mut identities = identities::renamed(document, &mut directory, client).await?;
        let (attributes, schema) = site::attributes(document, &directory.schema)?;
        let first: Vec<_> = site::sso(document, client)
            .await?
            .into_iter()
            .chain(site::email_and_backups(document, client).await?)
            .chain(attributes)
            .collect();
        let mut wanted = entries::read(document, &options, &schema, &directory, client).await?;
        identities.extend(identities::restored(&wanted, document, &directory, client).await?);

        let mut unlisted = leftovers::unlisted(&wanted, &directory);
        let owned = unlisted.extract_if(.., |(_, stored)| {
            options.prunes && Some(directory.owner(stored)) == document.managed_by.as_deref()
        });
        let mut pruned = Vec::new();
        for (kind, stored) in owned.collect::<Vec<_>>() {
            pruned.push((
                kind,
                leftovers::deletion(kind, stored, &directory, client).await?,
            ));
        }
        let absent =
            checks::references(document, &wanted, &pruned, &directory, &schema, client).await?;
        let planned = planned(&wanted, &identities, &first, &directory);
        let apps = Batch::new(&document.app, mode(document), planned, client, files).await?;
        for wanted in &mut wanted {
            wanted.complete(&apps, &absent);
        }

        let mut leftovers = Leftovers::default();
        leftovers
            .add_directory(document, &unlisted, &directory, client)
            .await?;
        let mut sources = site::Sources::compare(document, client, files).await?;
        leftovers.differences.append(&mut sources.surplus);
        let mut plan = Self {
            targets: Vec::new(),
            sources,
            settings: site::settings(document, client).await?,
            document,
            options,
            files,
            directory,
            schema,
            identities,
            first,
            objects: Vec::new(),
            apps,
            pruned,
            leftovers,
            absent,
            compared_members: 0,
            warnings: Vec::new(),
        };
        plan.compare_targets(client).await?;
        for wanted in wanted {
            plan.compare(wanted, client).await?;
        }
        Ok(plan)
    }

    /// Adds the step for an entry, if it differs.
    async fn compare(&mut self, wanted: Wanted, client: &Client) -> Result {
        let object = &wanted.object;
        let (mut members, compared) = object
            .members
            .changes(client, &self.directory, &object.name)
            .await?;
        self.compared_members += compared;
        self.follow_rule(client, object, &mut members).await?;
        let directory = &self.directory;
        let stored = object.stored(directory);
        let stored_app = if wanted.label == "app" { stored } else { None };
        let mut secrets = Secrets::read(client, stored_app, object.secret.as_ref()).await?;
        if object.secret.is_none() {
            secrets.generated.append(&mut secrets.outdated);
        } else if object.is_whole {
            secrets.outdated.append(&mut secrets.generated);
        }
        self.leftovers.add_object(
            self.document,
            &wanted,
            &secrets,
            &self.apps,
            (directory, &self.schema),
        );

        let app = wanted
            .app(&self.apps)
            .filter(|app| app.outcome() == Outcome::Changed);
        let mut fields = Object::describe(&object.changes(&self.schema, stored), stored);
        fields.extend(
            wanted
                .provider
                .iter()
                .flat_map(|provider| provider.changes.clone()),
        );
        fields.extend(app.iter().flat_map(|app| app.changes.clone()));
        fields.extend((members != MemberChanges::default()).then(|| members::to_change(&members)));
        fields.extend((!secrets.are_equal()).then(|| Change::without_values("secret")));
        let groups = app
            .iter()
            .flat_map(|app| app.changed_groups())
            .map(|group| Kind::Group.history(&group));
        let sources = groups.chain([object.kind.history(&object.name)]).collect();
        let difference = Difference::new(wanted.label, &object.name, stored.is_none(), fields);
        self.objects.extend(difference.map(|difference| Step {
            difference: Difference {
                sources,
                ..difference
            },
            wanted,
            members,
            secrets,
        }));
        Ok(())
    }

    async fn compare_targets(&mut self, client: &Client) -> Result {
        let (document, directory) = (self.document, &self.directory);
        if document.receiver.is_empty() && !self.options.prunes && document.whole.is_none() {
            return Ok(());
        }
        let stored = client.receivers(None).await?;
        for entry in &document.receiver {
            self.targets.extend(
                targets::Step::new(&entry.value, &entry.place, directory, &stored)
                    .map_err(|error| error.after(&entry.place))?,
            );
        }
        let services = document.service.iter().map(|entry| &entry.value.name);
        let apps = document.app.iter().map(|entry| &entry.value.name);
        let providers = document.provider.iter().map(|entry| &entry.value.name);
        let listed: BTreeSet<_> = services
            .chain(apps)
            .chain(providers)
            .map(|name| key(name))
            .collect();
        let surplus = stored.iter().filter(|target| {
            listed.contains(&key(&target.app)) && leftovers::is_unlisted(target, document)
        });
        for target in surplus {
            let Some(protocol) = Protocol::parse(&target.protocol) else {
                continue;
            };
            let removal = targets::Step::removal(target, protocol, &directory.schema)?;
            let owner = directory
                .get(Kind::Service, &target.app)
                .map(|app| directory.owner(app));
            if self.options.prunes && owner == document.managed_by.as_deref() {
                self.targets.push(removal);
            } else if document.whole.is_some() {
                self.leftovers.differences.push(removal.difference);
            }
        }
        Ok(())
    }

    /// The differences that no run removes, although the file is whole: an account that was
    /// disabled manually, an additional secret, or an object that is not pruned.
    pub fn leftovers(&self) -> &[Difference] {
        &self.leftovers.differences
    }

    /// A sentence for each stored item that is not compared, because the file is not whole or does
    /// not own it.
    pub fn uncompared(&self) -> &[String] {
        &self.leftovers.remarks
    }

    /// The users whom a whole file lists, and who do not exist.
    pub fn absent_users(&self) -> impl Iterator<Item = &String> {
        self.absent.iter()
    }

    /// Whether an entry refers to a deleted object, which the server cannot validate until it is
    /// restored.
    fn is_restored(&self, object: &Object) -> bool {
        self.identities.iter().any(
            |Identity {
                 difference, kind, ..
             }| {
                difference.action == Action::Restore
                    && *kind == object.kind
                    && difference.name == object.name
            },
        )
    }

    /// The warnings of the groups, the apps, single sign-on and the settings.
    pub fn warnings(&self) -> impl Iterator<Item = &String> {
        let site_warnings = self
            .first
            .iter()
            .chain(&self.settings)
            .flat_map(|step| &step.warnings);
        site_warnings
            .chain(&self.warnings)
            .chain(self.apps.iter().flat_map(|app| &app.warnings))
    }

    /// Everything that differs, in the order in which it is changed.
    pub fn differences(&self) -> impl Iterator<Item = &Difference> {
        let first = self.first.iter().map(|step| &step.difference);
        let objects = self
            .objects
            .iter()
            .filter(|step| !self.is_restored(&step.wanted.object));
        let objects = objects.map(|step| &step.difference);
        let targets = self.targets.iter().map(|step| &step.difference);
        let identities = self.identities.iter().map(|identity| &identity.difference);
        identities
            .chain(first)
            .chain(objects)
            .chain(targets)
            .chain(self.sources.steps.iter().map(|step| &step.difference))
            .chain(self.settings.iter().map(|step| &step.difference))
            .chain(self.pruned.iter().map(|pruned| &pruned.1))
    }

    /// Has the server validate each object, omitting references to anything that does not exist
    /// yet.
    pub async fn validate(&self, client: &Client) -> Result {
        self.sources.validate(client).await?;
        let client = client.dry_run();
        let added = site::added_attributes(&self.first);
        for Step {
            wanted: Wanted { object, .. },
            ..
        } in &self.objects
        {
            if self.is_restored(object) {
                continue;
            }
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
        if self.identities.is_empty() {
            return self.execute_steps(client, progress).await;
        }
        for identity in &self.identities {
            identity.execute(client).await?;
            progress.done(&identity.difference, None)?;
        }
        let plan = Self::new(self.document, self.options, client, self.files).await?;
        plan.execute_steps(client, progress).await
    }

    async fn execute_steps<P: Progress>(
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
        // Remove these members only now, so that users who move to an app's new group keep their
        // sessions.
        let added_elsewhere = self.added_members();
        self.remove_members(client, |member| {
            added_elsewhere.contains(&member.to_string())
        })
        .await?;
        for step in &self.targets {
            step.execute(client).await?;
            progress.done(&step.difference, None)?;
        }
        for step in self.sources.steps.iter().chain(&self.settings) {
            step.execute(client, progress).await?;
        }
        for (kind, difference) in &self.pruned {
            self.prune(*kind, &difference.name, client).await?;
            progress.done(difference, None)?;
        }
        Ok(())
    }

    /// Creates all objects before setting references between them. Adds members before removing
    /// any, because even a brief loss of access ends a session. Members who also join another group
    /// are removed later.
    async fn execute_objects(&self, client: &Client) -> Result {
        if self.objects.is_empty() {
            return Ok(());
        }
        for Step {
            wanted, secrets, ..
        } in &self.objects
        {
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
                if let Some(request) = secrets.addition(&object.name, object.secret.as_ref()) {
                    client.import_client_secret_with(request).await?;
                }
                secrets.revoke_outdated(client).await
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
        let added_elsewhere = self.added_members();
        self.remove_members(client, |member| {
            !added_elsewhere.contains(&member.to_string())
        })
        .await
    }

    /// The names of all members that join a group.
    fn added_members(&self) -> BTreeSet<String> {
        let members = self.objects.iter().flat_map(|step| &step.members.add);
        members.map(MemberName::to_string).collect()
    }

    /// Adds members. If the old and new nesting together would form a cycle or be too deep, removes
    /// the old nesting first.
    async fn add_members(&self, client: &Client, group: &str, members: &[MemberName]) -> Result {
        let additions = MemberChanges {
            add: members.to_vec(),
            ..MemberChanges::default()
        };
        match change_members(client, group, additions.clone()).await {
            Err(ApiError::Rejected(rejection))
                if matches!(rejection.reason, Reason::GroupCycle | Reason::LimitExceeded) =>
            {
                self.remove_members(client, |member| matches!(member, MemberName::Group(_)))
                    .await?;
                Ok(change_members(client, group, additions).await?)
            }
            added => Ok(added?),
        }
    }

    /// Makes the planned removals of the members that `is_due` selects.
    async fn remove_members(
        &self,
        client: &Client,
        should_remove: impl Fn(&MemberName) -> bool,
    ) -> Result {
        for step in &self.objects {
            let object = &step.wanted.object;
            let mut removals = MemberChanges {
                remove: step.members.remove.clone(),
                ..MemberChanges::default()
            };
            removals.remove.retain(&should_remove);
            change_members(client, &object.name, removals)
                .await
                .map_err(|error| Error::from(error).after(&object.place))?;
        }
        Ok(())
    }

    /// Plans the apps again, now that their accounts and groups exist, and applies them. Also
    /// generates the secret of an app that is missing only that.
    async fn execute_apps<P: Progress>(
        &self,
        client: &Client,
        progress: &mut P,
    ) -> Result<(), P::Error> {
        if self.document.app.is_empty() {
            return Ok(());
        }
        let apps = Batch::new(
            &self.document.app,
            mode(self.document),
            Planned::default(),
            client,
            self.files,
        )
        .await?;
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

    /// Deletes an object that was owned at planning time. Sends no etag, because the run's own
    /// changes to members and grants may have changed it.
    async fn prune(&self, kind: Kind, name: &str, client: &Client) -> Result {
        let stored = self.directory.get(kind, name);
        stored
            .expect("only stored objects are pruned")
            .delete(kind, client)
            .await
    }

    fn without_references(&self, mut changes: Vec<Attribute>) -> Vec<Attribute> {
        changes.retain(|change| {
            change.values.is_empty() || !self.schema.by_name(&change.name).is_ok_and(is_reference)
        });
        changes
    }
}

fn mode(document: &Document) -> Mode {
    if document.whole.is_some() {
        Mode::Whole
    } else {
        Mode::Replace
    }
}

/// The names that the apps may use although the directory does not have them yet.
fn planned(
    wanted: &[Wanted],
    identities: &[Identity],
    first: &[site::Step],
    directory: &Directory,
) -> Planned {
    let new = |label| {
        let objects = wanted.iter().filter(move |wanted| wanted.label == label);
        let new = objects.filter(|wanted| wanted.object.stored(directory).is_none());
        new.map(|wanted| key(&wanted.object.name)).collect()
    };
    let identities_with = |kind, action| {
        let all = identities
            .iter()
            .filter(move |identity| identity.kind == kind && identity.difference.action == action);
        all.map(|identity| (key(&identity.difference.name), identity))
    };
    let service = |identity: &Identity| Account {
        id: identity.id.clone(),
        attributes: identity.attributes.clone(),
        ..Account::default()
    };
    Planned {
        apis: BTreeSet::new(),
        groups: new("group"),
        providers: new("provider"),
        attributes: site::added_attributes(first),
        renamed: identities_with(Kind::Group, Action::Change)
            .map(|(name, group)| (name, group.id.clone()))
            .collect(),
        restored: identities_with(Kind::Service, Action::Restore)
            .map(|(name, identity)| (name, service(identity)))
            .collect(),
    }
}
