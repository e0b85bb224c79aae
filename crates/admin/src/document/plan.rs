//! Compares a configuration file (a *document*) with the directory, and makes the changes in an
//! order in which every name exists when it is needed.
//!
//! A file *owns* the objects that have its `managed_by`. To *prune* is to delete the owned objects
//! that it no longer lists. A file is *whole* if it sets `whole`, and so claims to be complete:
//! what it omits is removed or reported. A *target* is a SCIM target or a webhook.

mod checks;
mod dangers;
mod draft;
mod entries;
mod identities;
mod leftovers;
mod rules;

use std::{collections::BTreeSet, time::SystemTime};

use quorid_api::{
    Account, AttributeEdit, Client, Error as ApiError, MemberChanges, MemberName, Reason,
};
use quorid_directory::{Schema, provisioning::Protocol};

use self::{entries::Spec, identities::IdentityChange, leftovers::Leftovers};
use super::{
    difference::{Action, Difference},
    directory::{Directory, Kind, StoredObject, is_reference},
    file::Document,
    members::{self, CurrentMembers},
    object::Object,
    secrets::Secrets,
    site, targets,
};
use crate::{
    Change, Effect, Error, Files, Result,
    apps::{
        batch::Batch,
        plan::{Mode, PlannedNames},
    },
    groups::members::{add_members, change_members},
    model::names::name_key,
};

/// Receives the results of a plan. An error stops it.
pub trait Progress {
    /// Error of the interface.
    type Error: From<Error>;

    /// A difference was applied. `secret` is a newly generated client secret.
    fn done(&mut self, difference: &Difference, secret: Option<&str>) -> Result<(), Self::Error>;

    /// A difference was not applied. The run continues with the others.
    fn failed(&mut self, difference: &Difference, error: Error) -> Result<(), Self::Error>;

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
    identities: Vec<IdentityChange>,
    /// Steps that objects depend on, such as single sign-on and attributes.
    prerequisites: Vec<site::Step>,
    objects: Vec<Step>,
    apps: Batch,
    targets: Vec<targets::Step>,
    /// Applied after the objects, because a new source starts to sync immediately.
    sources: site::Sources,
    /// Applied last, because they may impose stricter requirements on the admin who runs the plan.
    settings: Option<site::Step>,
    /// The objects to delete. Services come before groups, which may grant access to them.
    pruned: Vec<(Kind, Difference)>,
    /// What the directory has beyond the file, and the run leaves alone.
    leftovers: Leftovers,
    /// Listed users who do not exist.
    absent: BTreeSet<String>,
    /// Number of stored memberships that were compared with the document. `dangers` measures the
    /// removals against it.
    compared_members: usize,
    /// Warnings about the rules of groups.
    warnings: Vec<String>,
}

/// A group, a service, an app or a provider that differs.
struct Step {
    spec: Spec,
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
        // Renames come first: they are applied to `directory`, so the rest sees the new names.
        let mut identities = identities::find_renames(document, &mut directory, client).await?;
        let (attributes, schema) = site::attributes(document, &directory.schema)?;
        let prerequisites: Vec<_> = site::sso(document, client)
            .await?
            .into_iter()
            .chain(site::email_and_backups(document, client).await?)
            .chain(attributes)
            .collect();
        // Read the entries, and find what is restored and pruned. Only then is it known which names
        // will exist, so that references can be checked.
        let mut specs = entries::read(document, &options, &schema, &directory, client).await?;
        identities.extend(identities::find_restores(&specs, document, &directory, client).await?);
        let mut unlisted = leftovers::unlisted(&specs, &directory);
        let to_prune = unlisted.extract_if(.., |(_, stored)| {
            options.prunes && is_owned(document, &directory, stored)
        });
        let mut pruned = Vec::new();
        for (kind, stored) in to_prune.collect::<Vec<_>>() {
            let deletion = leftovers::deletion(kind, stored, &directory, client).await?;
            pruned.push((kind, deletion));
        }
        let absent =
            checks::references(document, &specs, &pruned, &directory, &schema, client).await?;
        let planned = planned_names(&specs, &identities, &prerequisites, &directory);
        let apps = Batch::new(&document.app, mode(document), planned, client, files).await?;
        for spec in &mut specs {
            spec.exclude_app_attributes(&apps);
            spec.drop_absent_users(&absent);
        }

        // Record what the run leaves alone, and compare the remaining parts.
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
            prerequisites,
            objects: Vec::new(),
            apps,
            pruned,
            leftovers,
            absent,
            compared_members: 0,
            warnings: Vec::new(),
        };
        plan.compare_targets(client).await?;
        // Bulk reads have no usernames, so a group that lists users is read on its own.
        let names = specs
            .iter()
            .filter(|spec| spec.object.members.lists_only_non_users())
            .map(|spec| spec.object.name.clone())
            .collect();
        let mut current = CurrentMembers::without_users(client, &plan.directory, names).await?;
        for spec in specs {
            let members = current.remove(&spec.object.name);
            plan.compare(spec, members, client).await?;
        }
        Ok(plan)
    }

    /// Adds the step for an entry, if it differs. `current` has its members if they have been read.
    async fn compare(
        &mut self,
        spec: Spec,
        current: Option<CurrentMembers>,
        client: &Client,
    ) -> Result {
        let object = &spec.object;
        let (mut members, compared) = object
            .members
            .changes(client, &self.directory, &object.name, current)
            .await?;
        self.compared_members += compared;
        self.follow_rule(client, object, &mut members).await?;
        let directory = &self.directory;
        let stored = object.stored(directory);
        let stored_app = if spec.is_app() { stored } else { None };
        let mut secrets = Secrets::read(client, stored_app, object.secret.as_ref()).await?;
        // The run revokes the `outdated` secrets (so far, those that a file supplied earlier), and
        // keeps the `generated` ones. An entry without a secret revokes none, and a whole entry
        // with a secret revokes all others.
        if object.secret.is_none() {
            secrets.generated.append(&mut secrets.outdated);
        } else if object.removes_omitted {
            secrets.outdated.append(&mut secrets.generated);
        }
        self.leftovers.add_object(
            self.document,
            &spec,
            &secrets,
            &self.apps,
            directory,
            &self.schema,
        );

        let app = spec
            .app(&self.apps)
            .filter(|app| stored.is_none() || app.effect() == Effect::Updated);
        let mut changes = object.describe(&self.schema, stored);
        if let Some(provider) = &spec.provider {
            changes.extend_from_slice(&provider.changes);
        }
        changes.extend(app.iter().flat_map(|app| app.changes.clone()));
        changes.extend((members != MemberChanges::default()).then(|| members::to_change(&members)));
        changes.extend((!secrets.is_up_to_date()).then(|| Change::without_values("secret")));
        let is_new = stored.is_none();
        // The restore is reported in place of the step, so it must show what the step sets.
        if let Some(index) = self.restore_index(object) {
            self.identities[index]
                .difference
                .changes
                .clone_from(&changes);
        }
        if let Some(mut difference) = Difference::new(spec.label, &object.name, is_new, changes) {
            // No change of a group can have caused a missing app.
            let changed_app = if is_new { None } else { app };
            for group in changed_app.iter().flat_map(|app| app.changed_groups()) {
                difference.histories.push(Kind::Group.history(&group));
            }
            difference.histories.push(object.kind.history(&object.name));
            self.objects.push(Step {
                spec,
                difference,
                members,
                secrets,
            });
        }
        Ok(())
    }

    /// Adds the steps for targets. A stored target that the file omits, although it lists its app,
    /// is removed if the app is owned and the run prunes. Otherwise a whole file reports it.
    async fn compare_targets(&mut self, client: &Client) -> Result {
        let document = self.document;
        let directory = &self.directory;
        if document.receiver.is_empty() && !self.options.prunes && document.whole.is_none() {
            return Ok(());
        }
        let stored = client.receivers(None).await?;
        for entry in &document.receiver {
            let step = targets::Step::new(&entry.value, &entry.place, directory, &stored);
            self.targets
                .extend(step.map_err(|error| error.context(&entry.place))?);
        }
        let services = document.service.iter().map(|entry| &entry.value.name);
        let apps = document.app.iter().map(|entry| &entry.value.name);
        let providers = document.provider.iter().map(|entry| &entry.value.name);
        let listed: BTreeSet<_> = services
            .chain(apps)
            .chain(providers)
            .map(|name| name_key(name))
            .collect();
        let surplus = stored.iter().filter(|target| {
            listed.contains(&name_key(&target.app)) && leftovers::is_unlisted(target, document)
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

    /// Whether the run restores this object. The server cannot validate its entry until then.
    fn is_restored(&self, object: &Object) -> bool {
        self.restore_index(object).is_some()
    }

    fn restore_index(&self, object: &Object) -> Option<usize> {
        self.identities.iter().position(|identity| {
            identity.difference.action == Action::Restore
                && identity.kind == object.kind
                && identity.difference.name == object.name
        })
    }

    /// The warnings of the groups, the apps, single sign-on and the settings.
    pub fn warnings(&self) -> impl Iterator<Item = &String> {
        let site_warnings = self
            .prerequisites
            .iter()
            .chain(&self.settings)
            .flat_map(|step| &step.warnings);
        site_warnings
            .chain(&self.warnings)
            .chain(self.apps.iter().flat_map(|app| &app.warnings))
    }

    /// Everything that differs, in the order in which it is changed.
    pub fn differences(&self) -> impl Iterator<Item = &Difference> {
        let prerequisites = self.prerequisites.iter().map(|step| &step.difference);
        let objects = self
            .objects
            .iter()
            .filter(|step| !self.is_restored(&step.spec.object));
        let objects = objects.map(|step| &step.difference);
        let targets = self.targets.iter().map(|step| &step.difference);
        let identities = self.identities.iter().map(|identity| &identity.difference);
        identities
            .chain(prerequisites)
            .chain(objects)
            .chain(targets)
            .chain(self.sources.steps.iter().map(|step| &step.difference))
            .chain(self.settings.iter().map(|step| &step.difference))
            .chain(self.pruned.iter().map(|(_, deletion)| deletion))
    }

    /// Has the server validate each object, omitting references to anything that does not exist
    /// yet.
    pub async fn validate(&self, client: &Client) -> Result {
        self.sources.validate(client).await?;
        let client = client.dry_run();
        // The server does not know the attributes that the file adds to the schema yet.
        let added = site::added_attributes(&self.prerequisites);
        for step in &self.objects {
            let object = &step.spec.object;
            if self.is_restored(object) {
                continue;
            }
            let stored = object.stored(&self.directory);
            let mut edits = self.without_references(object.edits(&self.schema, stored));
            edits.retain(|edit| !added.contains(&edit.attribute));
            object
                .send(&client, stored, edits)
                .await
                .map_err(|error| error.context(&object.place))?;
        }
        self.apps.validate(&client).await
    }

    /// Makes the changes. After renames and restores, plans the other steps again.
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
        for step in &self.prerequisites {
            step.execute(client, progress).await?;
        }
        self.execute_objects(client).await?;
        for step in &self.objects {
            // `execute_apps` reports the apps.
            if !step.spec.is_app() {
                progress.done(&step.difference, None)?;
            }
        }
        self.execute_apps(client, progress).await?;
        // `execute_objects` has postponed the removal of members who also join another group. Do
        // it now, so that users who move to an app's new group keep their sessions.
        let joining = self.added_members();
        self.remove_members(client, |member| joining.contains(&member.to_string()))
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
        for step in &self.objects {
            let object = &step.spec.object;
            let stored = object.stored(&self.directory);
            let result = async {
                if let Some(provider) = &step.spec.provider {
                    return provider.send(client).await;
                }
                let edits = self.without_references(object.edits(&self.schema, stored));
                object.send(client, stored, edits).await?;
                if let Some(request) = step.secrets.addition(&object.name, object.secret.as_ref()) {
                    client.import_client_secret(request).await?;
                }
                step.secrets.revoke_outdated(client).await
            };
            result.await.map_err(|error| error.context(&object.place))?;
        }
        // All objects exist now, so a second pass can set their references and members.
        let directory = Directory::read(client).await?;
        for step in &self.objects {
            let object = &step.spec.object;
            let result = async {
                let stored = object.stored(&directory);
                object.apply(client, &self.schema, stored).await?;
                self.add_members(client, &object.name, &step.members.add)
                    .await
            };
            result.await.map_err(|error| error.context(&object.place))?;
        }
        let joining = self.added_members();
        self.remove_members(client, |member| !joining.contains(&member.to_string()))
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
        match add_members(client, group, members.to_vec()).await {
            Err(ApiError::Rejected(rejection))
                if matches!(rejection.reason, Reason::GroupCycle | Reason::LimitExceeded) =>
            {
                self.remove_members(client, |member| matches!(member, MemberName::Group(_)))
                    .await?;
                Ok(add_members(client, group, members.to_vec()).await?)
            }
            added => Ok(added?),
        }
    }

    /// Makes the planned removals of the members that `should_remove` selects.
    async fn remove_members(
        &self,
        client: &Client,
        should_remove: impl Fn(&MemberName) -> bool,
    ) -> Result {
        for step in &self.objects {
            let object = &step.spec.object;
            let mut removals = MemberChanges {
                remove: step.members.remove.clone(),
                ..MemberChanges::default()
            };
            removals.remove.retain(&should_remove);
            change_members(client, &object.name, removals)
                .await
                .map_err(|error| Error::from(error).context(&object.place))?;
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
        let mode = mode(self.document);
        let entries = &self.document.app;
        let apps = Batch::new(entries, mode, PlannedNames::default(), client, self.files).await?;
        let executed = apps.execute(client, |plan, result| {
            let name = &plan.spec.name;
            let mut steps = self.objects.iter();
            let step =
                steps.find(|step| step.spec.is_app() && name_key(&step.difference.name) == *name);
            let secret = match result {
                Ok((app, _)) => app.secret,
                Err(error) => {
                    let action = step.map_or(Action::Change, |step| step.difference.action);
                    return progress.failed(&Difference::one_sided(action, "app", name), error);
                }
            };
            // An app without a step is reported only if it got a new secret.
            let changes = secret.iter().map(|_| Change::without_values("secret"));
            let only_secret = Difference::changed("app", name, changes.collect());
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

    /// Drops the edits that set a reference, whose object may not exist yet.
    fn without_references(&self, mut edits: Vec<AttributeEdit>) -> Vec<AttributeEdit> {
        edits.retain(|edit| {
            edit.values.is_empty() || !self.schema.by_name(&edit.attribute).is_ok_and(is_reference)
        });
        edits
    }
}

/// Whether the object has the document's `managed_by`. A document without one owns nothing.
fn is_owned(document: &Document, directory: &Directory, stored: &StoredObject) -> bool {
    document.managed_by.as_deref() == Some(directory.owner(stored))
}

fn mode(document: &Document) -> Mode {
    if document.whole.is_some() {
        Mode::Whole
    } else {
        Mode::Replace
    }
}

/// The names that the apps may use although the directory does not have them yet.
fn planned_names(
    specs: &[Spec],
    identities: &[IdentityChange],
    prerequisites: &[site::Step],
    directory: &Directory,
) -> PlannedNames {
    let new_names = |label| {
        let objects = specs.iter().filter(move |spec| spec.label == label);
        let new = objects.filter(|spec| spec.object.stored(directory).is_none());
        new.map(|spec| name_key(&spec.object.name)).collect()
    };
    let identities_with = |kind, action| {
        let all = identities
            .iter()
            .filter(move |identity| identity.kind == kind && identity.difference.action == action);
        all.map(|identity| (name_key(&identity.difference.name), identity))
    };
    let service = |identity: &IdentityChange| Account {
        id: identity.id.clone(),
        attributes: identity.attributes.clone(),
        ..Account::default()
    };
    PlannedNames {
        apis: BTreeSet::new(),
        groups: new_names("group"),
        providers: new_names("provider"),
        attributes: site::added_attributes(prerequisites),
        renamed: identities_with(Kind::Group, Action::Change)
            .map(|(name, group)| (name, group.id.clone()))
            .collect(),
        restored: identities_with(Kind::Service, Action::Restore)
            .map(|(name, identity)| (name, service(identity)))
            .collect(),
    }
}
