//! Copies the groups, clients and providers of a Keycloak realm, and updates them in later runs.
//!
//! The *source* is the Keycloak realm, and a *record* is one of its groups, clients or providers.
//! Each record becomes an *object* in the directory: a group or a service account. An *orphan* is
//! an object of this migration whose record is gone. The *baseline* of an object lists what the
//! last run has set in it. A variable named `client` is the API client, not a Keycloak client.
//!
//! **Invariant:** a record is matched by its id at the source, and a run removes only what an
//! earlier run has set.
//!
//! **Invariant:** restrictions are sent first. If a record fails, its object is deactivated, the
//! failure is reported, and the run continues.
//!
//! `formats/src/keycloak` translates the realm into a [`Site`] of records without I/O, and
//! `import/keycloak` hands its users to the importer.

mod baseline;
mod groups;
mod matching;
mod renames;
mod services;
mod values;

use std::{
    collections::{BTreeMap, BTreeSet},
    time::SystemTime,
};

use quorid_api::{Client, MemberChanges};
use quorid_directory::{
    AttributeNumber, CLIENT_ALIAS, FeatureLevel, MACHINE_SUBJECT, MAIL, MIGRATED_VALUES,
    SAML_ENTITY, SOURCE_ID,
};
use quorid_formats::keycloak::{self, Site};

use self::{
    matching::{Match, Matcher, State},
    values::{DeactivationCause, Values},
};
use super::{
    difference::{Action, Difference},
    directory::{DeletedObject, Directory, Kind, StoredObject},
    members::{self, CurrentMembers},
    object::Object,
    plan::Progress,
};
use crate::{Change, Error, ErrorKind, Result, model::requests::ensure_saml_key, reconcile::Write};

/// Baseline key for the object's name at the source.
const NAME: &str = "name";
/// Baseline key that marks an object as removed from the source. Its value is always empty.
const ORPHANED: &str = "gone";
/// Attributes whose values must be unique among services.
const UNIQUE: [AttributeNumber; 4] = [CLIENT_ALIAS, SAML_ENTITY, MACHINE_SUBJECT, MAIL];

/// Options for a run.
#[derive(Clone, Copy)]
pub struct Options {
    /// The kind that the difference of a created or changed client has.
    pub client_kind: &'static str,
    /// Whether objects that the source no longer has are deleted. Otherwise they are deactivated.
    pub deletes: bool,
    /// Whether client secrets below the usual length are kept.
    pub allows_short_secrets: bool,
    /// The cluster's feature level, as far as it matters. A run sets no attribute of a higher one.
    pub level: FeatureLevel,
    /// The current time.
    pub now: SystemTime,
}

/// The list of a realm to which a record belongs.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Section {
    Providers,
    Clients,
    Groups,
}

impl Section {
    fn kind(self) -> Kind {
        match self {
            Self::Providers | Self::Clients => Kind::Service,
            Self::Groups => Kind::Group,
        }
    }
}

/// The records of a realm, each with its object in the directory.
pub struct Migration<'a> {
    /// The realm's records. `providers`, `clients` and `groups` match them by index.
    site: &'a Site,
    /// The value of `managed_by` that marks an object as this migration's.
    owner: &'a str,
    options: Options,
    directory: Directory,
    providers: Vec<Match>,
    clients: Vec<Match>,
    groups: Vec<Match>,
    /// Ids of the objects that earlier runs have created, and that the source no longer has.
    orphans: Vec<(Kind, String)>,
}

/// The objects that the users of a realm refer to.
pub struct Targets {
    /// For each group of the site, its id or the name of a new one. `None` if it is skipped.
    pub groups: Vec<Option<String>>,
    /// The name of each provider of the site. `None` if it is skipped.
    pub providers: Vec<Option<String>>,
}

impl<'a> Migration<'a> {
    /// Matches the records. Changes nothing.
    pub async fn new(
        site: &'a Site,
        owner: &'a str,
        options: Options,
        client: &Client,
    ) -> Result<Self> {
        let directory = Directory::read(client).await?;
        let deleted = DeletedObject::read(client).await?;
        let mut matcher = Matcher::new(owner, &directory, &deleted);
        matcher.mark_ambiguous_names(site.groups());
        let providers: Vec<_> = site
            .providers
            .iter()
            .map(|provider| matcher.find(Section::Providers, &provider.record))
            .collect();
        let clients: Vec<_> = site
            .clients
            .iter()
            .map(|client| matcher.find(Section::Clients, &client.record))
            .collect();
        let groups: Vec<_> = site
            .groups()
            .iter()
            .map(|group| matcher.find(Section::Groups, &group.record))
            .collect();
        let matched_ids: BTreeSet<_> = providers
            .iter()
            .chain(&clients)
            .chain(&groups)
            .filter_map(Match::id)
            .collect();
        // `objects` sorts groups first. Reverse it to remove services before the groups that may
        // grant access to them.
        let owned = directory
            .objects
            .iter()
            .rev()
            .filter(|(_, stored)| directory.owner(stored) == owner);
        let orphans = owned.filter(|(_, stored)| !matched_ids.contains(stored.id.as_str()));
        Ok(Self {
            orphans: orphans
                .map(|((kind, _), stored)| (*kind, stored.id.clone()))
                .collect(),
            site,
            owner,
            options,
            directory,
            providers,
            clients,
            groups,
        })
    }

    /// The groups and providers as they are now, or after [`execute`](Self::execute).
    pub fn targets(&self) -> Targets {
        let group = |matched: &Match| (!matched.is_skipped()).then(|| matched.id_or_name().into());
        let provider = |matched: &Match| (!matched.is_skipped()).then(|| matched.name.clone());
        Targets {
            groups: self.groups.iter().map(group).collect(),
            providers: self.providers.iter().map(provider).collect(),
        }
    }

    /// The ids of the groups that exist, each with its index in the site. The index is `None` if
    /// the source no longer has the group.
    pub fn stored_groups(&self) -> impl Iterator<Item = (&str, Option<usize>)> {
        let existing = self
            .groups
            .iter()
            .enumerate()
            .filter_map(|(index, matched)| Some((matched.id()?, Some(index))));
        let orphans = self.orphans.iter().filter(|(kind, _)| *kind == Kind::Group);
        existing.chain(orphans.map(|(_, id)| (id.as_str(), None)))
    }

    /// The name of a group of the site.
    pub fn group_name(&self, index: usize) -> &str {
        &self.groups[index].name
    }

    /// Restores the objects that an earlier run has deleted, and that the source has again. They
    /// remain deactivated.
    pub async fn restore<P: Progress>(
        &mut self,
        client: &Client,
        progress: &mut P,
    ) -> Result<(), P::Error> {
        let services = self
            .providers
            .iter_mut()
            .chain(&mut self.clients)
            .map(|matched| (Kind::Service, matched));
        for (kind, matched) in
            services.chain(self.groups.iter_mut().map(|matched| (Kind::Group, matched)))
        {
            let State::Deleted(id) = &matched.state else {
                continue;
            };
            match client.restore(&kind.history(id), None).await {
                Ok(_) => {
                    let restore =
                        Difference::one_sided(Action::Restore, kind.label(), &matched.name);
                    progress.done(&restore, None)?;
                    if !client.is_dry_run() {
                        matched.state = State::Stored(id.clone());
                    }
                }
                Err(error) => matched.state = State::Skipped(tolerate_record_error(error.into())?),
            }
        }
        self.refresh(client).await.map_err(Into::into)
    }

    /// Makes the changes, or lets the servers validate them if the client is for a dry run. The
    /// caller must already have removed the users who leave a group. The MFA group is created only
    /// if `needs_factor_group` is set.
    pub async fn execute<P: Progress>(
        &mut self,
        needs_factor_group: bool,
        client: &Client,
        progress: &mut P,
    ) -> Result<(), P::Error> {
        let site = self.site;
        // First take away what the source no longer grants, so that a run that stops early has
        // already revoked it. The additions are only planned here, and made in the last step.
        let current = self.current_members(client).await?;
        let mut member_changes = Vec::new();
        for (group, matched) in site.groups().iter().zip(&self.groups) {
            let stored = self.stored(matched);
            member_changes.push(
                self.remove_members(Some(group), stored, &current, client)
                    .await?,
            );
        }
        self.remove_orphans(&current, client, progress).await?;
        self.refresh(client).await?;
        // Rename before any client is saved, so that the old client ids are free for reuse.
        for index in 0..self.clients.len() {
            match self.rename(index, client).await {
                Ok(Some(difference)) => progress.done(&difference, None)?,
                Ok(None) => {}
                Err(error) => {
                    self.report(Section::Clients, index, Err(error), client, progress)
                        .await?;
                }
            }
        }

        // Save providers, clients and then groups, whose grants refer to the clients.
        for (index, provider) in site.providers.iter().enumerate() {
            let matched = &self.providers[index];
            let result =
                send_unless_skipped(matched, self.send_provider(provider, matched, client)).await;
            self.report(Section::Providers, index, result, client, progress)
                .await?;
        }
        // Send existing clients first: one may release the client id that a new one needs.
        let mut order: Vec<_> = site.clients.iter().enumerate().collect();
        order.sort_by_key(|(index, _)| self.clients[*index].id().is_none());
        for (index, source) in order {
            let matched = &self.clients[index];
            let mut warnings = Vec::new();
            let requests = self.send_client(source, matched, client, &mut warnings);
            let result = send_unless_skipped(matched, requests).await;
            let name = &source.record.source_name;
            for warning in warnings {
                progress.warn(&format!("the client `{name}` {warning}"));
            }
            self.report(Section::Clients, index, result, client, progress)
                .await?;
        }
        let uses_saml = |source: &keycloak::Client| !source.record.values(SAML_ENTITY).is_empty();
        if !client.is_dry_run() && site.clients.iter().any(uses_saml) {
            ensure_saml_key(client).await.map_err(Error::from)?;
        }
        for (index, group) in site.groups().iter().enumerate() {
            let matched = &self.groups[index];
            let is_unused_mfa_group = index == site.factor_group() && !needs_factor_group;
            if is_unused_mfa_group && matched.id().is_none() {
                continue;
            }
            let planned = &member_changes[index];
            let member_change =
                (*planned != MemberChanges::default()).then(|| members::to_change(planned));
            let result =
                send_unless_skipped(matched, self.send_group(group, matched, client)).await;
            let result = result.map(|changes| changes.into_iter().chain(member_change).collect());
            self.report(Section::Groups, index, result, client, progress)
                .await?;
        }
        if !client.is_dry_run() {
            self.add_members(&member_changes, client, progress).await?;
        }
        Ok(())
    }

    /// Reads the services and groups in each of the [`stored_groups`](Self::stored_groups).
    async fn current_members(&self, client: &Client) -> Result<BTreeMap<String, CurrentMembers>> {
        let names = self
            .stored_groups()
            .filter_map(|(id, _)| Some(self.directory.by_id(id)?.name.clone()))
            .collect();
        CurrentMembers::without_users(client, &self.directory, names).await
    }

    /// Adds the planned members. A cycle of roles fails only one of them.
    async fn add_members<P: Progress>(
        &self,
        members: &[MemberChanges],
        client: &Client,
        progress: &mut P,
    ) -> Result<(), P::Error> {
        for (index, group) in self.site.groups().iter().enumerate() {
            let matched = &self.groups[index];
            if matched.is_skipped() {
                continue;
            }
            let added = self.members_to_add(group, &members[index].add);
            let write = Write::update(matched.id_or_name(), Vec::new());
            let saved = write
                .send_with_members(client, added.clone(), false)
                .await?;
            let difference = Difference::one_sided(Action::Change, "group", &matched.name);
            for (member, error) in saved.rejected {
                let name = members::name(&added.add[member]);
                let context = format!("its member `{name}` is missing");
                progress.failed(&difference, error.context(&context))?;
            }
        }
        Ok(())
    }

    /// Deactivates the objects that the source no longer has, and deletes or reports them.
    async fn remove_orphans<P: Progress>(
        &mut self,
        current: &BTreeMap<String, CurrentMembers>,
        client: &Client,
        progress: &mut P,
    ) -> Result<(), P::Error> {
        for (kind, id) in &self.orphans {
            if *kind == Kind::Group {
                let stored = self.directory.by_id(id);
                self.remove_members(None, stored, current, client).await?;
            }
        }
        self.refresh(client).await?;
        for (kind, id) in &self.orphans {
            let Some(stored) = self.directory.by_id(id) else {
                continue;
            };
            let deletion = Difference::one_sided(Action::Delete, kind.label(), &stored.name);
            match self.remove_orphan(*kind, stored, client).await {
                Ok(()) => progress.done(&deletion, None)?,
                Err(error) => progress.failed(&deletion, tolerate_record_error(error)?)?,
            }
        }
        Ok(())
    }

    /// Deactivates an orphan, and then deletes it. Returns an error if the options do not allow the
    /// deletion, so that the admin learns of the object.
    async fn remove_orphan(&self, kind: Kind, stored: &StoredObject, client: &Client) -> Result {
        let object = self.deactivation(kind, stored, DeactivationCause::Orphaned)?;
        object
            .apply(client, &self.directory.schema, Some(stored))
            .await?;
        let source_id = self.directory.text(stored, SOURCE_ID);
        // The group of a role that all users or none have is not needed, so it is deleted even
        // without `deletes`.
        if self.options.deletes || self.site.has_spare_role(source_id) {
            return stored.delete(kind, client).await;
        }
        let state = match kind {
            Kind::Group => "has lost its Keycloak members and roles",
            Kind::Service => "is disabled",
        };
        let why = format!(
            "Keycloak no longer has this {}, so it {state}; the delete option deletes it",
            kind.label()
        );
        Err(Error::new(ErrorKind::InvalidLine, why))
    }

    /// The unique attributes to clear before a service is deleted, so that another client can use
    /// their values. Empty if this run does not delete.
    fn released_values(&self, stored: &StoredObject) -> Values {
        let attributes = UNIQUE.into_iter().filter(|attribute| {
            self.options.deletes && !self.directory.values(stored, *attribute).is_empty()
        });
        attributes
            .map(|attribute| (attribute, Vec::new()))
            .collect()
    }

    /// Whether a client needs the name or a unique value of an orphan that this run deletes. A dry
    /// run deletes nothing, so it cannot validate such a client.
    fn waits_for_deletion(&self, source: &keycloak::Client) -> bool {
        let orphans = self
            .orphans
            .iter()
            .filter_map(|(_, id)| self.directory.by_id(id));
        let mut identifiers = orphans.flat_map(|stored| {
            UNIQUE
                .iter()
                .flat_map(|attribute| self.directory.values(stored, *attribute))
                .chain([&stored.name])
        });
        self.options.deletes && identifiers.any(|value| uses_identifier(source, value))
    }

    /// Sends an object, and returns the changes to display.
    async fn send(
        &self,
        object: &Object,
        stored: Option<&StoredObject>,
        client: &Client,
    ) -> Result<Vec<Change>> {
        object.apply(client, &self.directory.schema, stored).await?;
        Ok(self.describe(object, stored))
    }

    /// The changes of an object, without the migration's bookkeeping attributes.
    fn describe(&self, object: &Object, stored: Option<&StoredObject>) -> Vec<Change> {
        let names = &self.directory.names;
        let hidden = [names.by_number(SOURCE_ID), names.by_number(MIGRATED_VALUES)];
        let mut changes = object.describe(&self.directory.schema, stored);
        changes.retain(|change| !hidden.contains(&change.name.as_str()));
        changes
    }

    /// Reports the result of the record with this index. If it failed, deactivates its object, and
    /// skips the record for the rest of the run.
    async fn report<P: Progress>(
        &mut self,
        section: Section,
        index: usize,
        result: Result<Vec<Change>>,
        client: &Client,
        progress: &mut P,
    ) -> Result<(), P::Error> {
        let site = self.site;
        let kind = section.kind();
        let (label, record) = match section {
            Section::Providers => ("provider", &site.providers[index].record),
            Section::Clients => ("client", &site.clients[index].record),
            Section::Groups => ("group", &site.groups()[index].record),
        };
        let client_kind = self.options.client_kind;
        let matched = self.match_mut(section, index);
        let name = matched.name.clone();
        // Messages call a group by its name in Quorid, and other records by their Keycloak names.
        let title = match kind {
            Kind::Group => &name,
            Kind::Service => &record.source_name,
        };
        for note in &record.notes {
            progress.warn(&format!("the {label} `{title}` {}", note.to_text(&name)));
        }
        let error = match result {
            Ok(changes) => {
                let label = if section == Section::Clients {
                    client_kind
                } else {
                    label
                };
                let is_new = matches!(matched.state, State::New);
                let difference = Difference::new(label, &name, is_new, changes);
                return difference.map_or(Ok(()), |difference| progress.done(&difference, None));
            }
            Err(error) => tolerate_record_error(error)?,
        };
        let action = matched.id().map_or(Action::Create, |_| Action::Change);
        let outcome = match matched.id().map(str::to_owned) {
            Some(id) => {
                self.deactivate_failed(kind, &id, client).await?;
                match kind {
                    Kind::Group => "grants nothing until a later run can update it",
                    Kind::Service => "is disabled until a later run can update it",
                }
            }
            None => "is left out",
        };
        let context = format!("the {label} `{title}` {outcome}");
        let difference = Difference::one_sided(action, label, &name);
        progress.failed(&difference, error.clone().context(&context))?;
        self.match_mut(section, index).state = State::Skipped(error);
        Ok(())
    }

    /// Deactivates the object of a failed record, so that it keeps no access that the source may
    /// have revoked. Reads it again, because some of the record's requests may have changed it.
    async fn deactivate_failed(&self, kind: Kind, id: &str, client: &Client) -> Result {
        let directory = Directory::read(client).await?;
        if let Some(stored) = directory.by_id(id) {
            let object = self.deactivation(kind, stored, DeactivationCause::Failed)?;
            self.send(&object, Some(stored), client).await?;
        }
        Ok(())
    }

    fn match_mut(&mut self, section: Section, index: usize) -> &mut Match {
        match section {
            Section::Providers => &mut self.providers[index],
            Section::Clients => &mut self.clients[index],
            Section::Groups => &mut self.groups[index],
        }
    }

    async fn refresh(&mut self, client: &Client) -> Result {
        self.directory = Directory::read(client).await?;
        Ok(())
    }

    fn stored(&self, matched: &Match) -> Option<&StoredObject> {
        self.directory.by_id(matched.id()?)
    }

    fn owns(&self, stored: &StoredObject) -> bool {
        self.directory.owner(stored) == self.owner
    }
}

/// Runs a record's requests, unless the record is skipped or (in a dry run) still deleted.
async fn send_unless_skipped(
    matched: &Match,
    requests: impl Future<Output = Result<Vec<Change>>>,
) -> Result<Vec<Change>> {
    match &matched.state {
        State::Skipped(error) => Err(error.clone()),
        State::Deleted(_) => Ok(Vec::new()),
        State::New | State::Stored(_) => requests.await,
    }
}

/// Returns `Ok(error)` if the error affects only one record, and `Err(error)` if it must abort the
/// run.
fn tolerate_record_error(error: Error) -> Result<Error> {
    if error.concerns_one_object() || matches!(error.kind, ErrorKind::Input) {
        Ok(error)
    } else {
        Err(error)
    }
}

/// Whether a client uses `value` as its client id or its subject.
fn uses_identifier(source: &keycloak::Client, value: &String) -> bool {
    source.record.source_name == *value
        || [MACHINE_SUBJECT, MAIL]
            .iter()
            .any(|attribute| source.record.values(*attribute).contains(value))
}
