//! Plans and sends the requests that register or change an app, an API or an M2M app.
//!
//! Their order ensures that an interruption never gives access to the wrong users. Repeating the
//! command sends only the requests that are still needed.
//!
//! An app is stored as a service account. Its *spec* has the requested properties, and a *grant*
//! gives a group one of its scopes or roles. A plan is applied in two steps: [`Plan::prepare`],
//! then [`Plan::finish`]. A single app is applied by [`save()`] instead.

mod access;
mod attributes;
mod checks;
mod client_ids;
mod draft;
mod groups;
mod omitted;
mod saml;
mod save;

use std::{
    collections::{BTreeMap, BTreeSet},
    pin::pin,
};

use futures_util::TryStreamExt as _;
use quorid_api::{
    Account, AccountName, AttributeEdit, Client, NewToken, Read, Reason, SsoConfiguration,
    UpdateGroup,
};
use quorid_directory::{
    Schema,
    access::EVERYBODY,
    app::{App, Kind, Protocol},
    claim_source, is_api, stored_claim,
};
use quorid_formats::SERVICE;

pub(crate) use self::save::changed_meanwhile;
pub use self::save::{Intent, Request, Saved, save};
use self::{attributes::StoredApp, groups::GroupChanges, save::is_unfinished};
use super::{
    attribute::{
        API_SCOPE, CALLS_API, CLAIM, CLIENT_KEY, ENABLING, MAPPED_CLAIM, OPEN_TO, REDIRECT_URI,
        SAML_ATTRIBUTE, SAML_KEY, STAFF_CLAIM, TOKEN_FORMAT, WORKLOAD,
    },
    groups::AppGroups,
    keys,
    metadata::redirect_hosts,
    spec::{CheckedSpec, claim_name, distinct},
    stored::{self, account_name, to_service, values},
    warnings,
};
use crate::{
    Change, Effect, Error, ErrorKind, Files, Result,
    model::{names::Names, requests::ensure_saml_key, schema},
    providers,
    reconcile::Write,
};

/// Whether a command adds to the lists of an existing app, such as addresses and groups, or
/// replaces them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mode {
    /// The requested values are added to those that the app has. An empty list clears them.
    Add,
    /// The requested values replace those that the app has.
    Replace,
    /// Like [`Replace`](Self::Replace), and the app loses what the spec leaves out.
    Whole,
}

/// The names of things that do not exist yet, and that the same command creates.
#[derive(Clone, Debug, Default)]
pub struct PlannedNames {
    /// Names of APIs.
    pub apis: BTreeSet<String>,
    /// Names of groups, in lower case.
    pub groups: BTreeSet<String>,
    /// Names of providers.
    pub providers: BTreeSet<String>,
    /// Names of custom attributes.
    pub attributes: BTreeSet<String>,
    /// Maps the new name of each renamed group, in lower case, to the group's id.
    pub renamed: BTreeMap<String, String>,
    /// The deleted services that are restored, by name.
    pub restored: BTreeMap<String, Account>,
}

/// The changes of the directory that register or change an app.
#[derive(Debug)]
pub struct Plan {
    /// The properties that were requested.
    pub spec: CheckedSpec,
    mode: Mode,
    /// Service account of the app; `None` if it does not exist yet.
    existing: Option<Account>,
    edits: Vec<AttributeEdit>,
    /// Edits of custom attributes. Only [`save()`] sets any.
    custom: Vec<AttributeEdit>,
    names: Names,
    group_changes: GroupChanges,
    /// Called APIs that the same command registers, and claims of attributes that it adds.
    planned_values: Vec<String>,
    /// Settings that are allowed, but rarely intended.
    pub warnings: Vec<String>,
    /// The properties that change, with their old and new values.
    pub changes: Vec<Change>,
    /// The stored properties that the spec leaves out, and that stay.
    pub omitted: Vec<&'static str>,
    /// The kind of client that the account is after the change.
    pub kind: Kind,
    /// Whether it is then an API whose tokens require a granted scope.
    pub needs_scope: bool,
    /// Hosts of the redirect URIs, if the app has a metadata document.
    pub redirect_hosts: Vec<String>,
}

/// An account whose groups are set. Only such an account may become usable.
#[derive(Debug)]
pub struct PreparedApp(Account);

/// State of an app after a command has registered or changed it.
#[derive(Debug)]
pub struct RegisteredApp {
    /// The service account after the change.
    pub account: Account,
    /// The APIs for which it gets tokens.
    pub called_apis: Vec<Account>,
    /// Whether it has no client secret.
    pub is_public: bool,
    /// New client secret; `None` if the app is public, or has a key or a secret already.
    pub secret: Option<String>,
    /// Single sign-on with its keys for SAML, if the app uses SAML.
    pub saml: Option<SsoConfiguration>,
}

impl Plan {
    /// Plans a single app. Changes nothing.
    pub async fn single(
        spec: CheckedSpec,
        mode: Mode,
        client: &Client,
        files: &dyn Files,
    ) -> Result<Self> {
        let access = AppGroups::read(client, Read::Linearizable).await?;
        let planned = PlannedNames {
            apis: spec.api_name().into_iter().collect(),
            ..PlannedNames::default()
        };
        Self::new(spec, mode, &access, &planned, client, files).await
    }

    /// Plans the changes for an app by comparing it with the directory. Changes nothing.
    pub async fn new(
        mut spec: CheckedSpec,
        mode: Mode,
        access: &AppGroups,
        planned: &PlannedNames,
        client: &Client,
        files: &dyn Files,
    ) -> Result<Self> {
        let name = AccountName::Login(spec.name.clone());
        let names = Names::read(client, Read::Linearizable).await?;
        let existing = stored::get(&name, Read::Linearizable, &names, client).await?;
        if existing
            .as_ref()
            .is_some_and(|account| account.kind != SERVICE)
        {
            let why = format!("`{}` is a user account", spec.name);
            return Err(Error::invalid(why)
                .with_field("name")
                .hint("another name for the app"));
        }
        // A new app is compared with an empty account.
        let account = &existing.clone().unwrap_or_default();
        let stored = StoredApp { account, mode };
        resolve_claims(&mut spec, planned, client).await?;
        // Note the references to APIs and attributes that this command has yet to create.
        let mut planned_values =
            resolve_calls(&mut spec, account, &planned.apis, &names, client).await?;
        for claim in spec.values(CLAIM).iter().chain(spec.values(STAFF_CLAIM)) {
            // A claim has the form `NAME=ATTRIBUTE`.
            if let Some((_, attribute)) = claim.split_once('=')
                && planned.attributes.contains(attribute)
            {
                planned_values.push(claim.clone());
            }
        }
        // Complete the spec from files and defaults, and check the service that would result.
        let omitted = stored.handle_omitted(&mut spec, access);
        stored.load(&mut spec, files).await?;
        stored.add_defaults(&mut spec);
        let after = stored.service_after(&spec, &names);
        checks::check(&spec, &to_service(account), &after)?;
        let mut warnings = saml::complete(&mut spec, stored)?;
        warnings.append(&mut spec.warnings);
        // New references to SAML keys and identity providers must exist, and client IDs be free.
        check_references(&spec, account, planned, client).await?;
        client_ids::check(&spec, account, &names, client).await?;
        let redirect_uris = stored.after(&spec, REDIRECT_URI);
        let app = App::parse(&after);
        let kind = app.kind;
        // Decide who has access.
        if let Some(mut deleted) = planned.restored.get(&spec.name).cloned() {
            // Validate access against the deleted app, so that it is not restored with its former
            // access only to have its entry rejected afterwards.
            names.normalize(&mut deleted.attributes);
            let restored = StoredApp {
                account: &deleted,
                mode,
            };
            let after_restore = restored.service_after(&spec, &names);
            access::resolve(&mut spec, restored, &after_restore, access)?;
        } else {
            access::resolve(&mut spec, stored, &after, access)?;
        }
        // The spec is final. Compare it with the stored groups and attributes.
        let group_changes = GroupChanges::new(&spec, stored, &app, access, planned, client).await?;
        warnings
            .extend(warnings::for_request(&spec, account, &redirect_uris, &names, client).await?);
        warnings.extend_from_slice(&group_changes.warnings);
        let edits = stored.edits(&spec);
        let mut changes = Change::from_edits(&account.attributes, &edits);
        for change in &mut changes {
            make_readable(change, &names, client).await?;
        }
        changes.extend_from_slice(&group_changes.changes);
        Ok(Self {
            redirect_hosts: match &spec.document {
                Some(_) => redirect_hosts(&redirect_uris),
                None => Vec::new(),
            },
            group_changes,
            warnings,
            changes,
            omitted,
            edits,
            custom: Vec::new(),
            spec,
            mode,
            existing,
            names,
            planned_values,
            kind,
            needs_scope: app.needs_scope(),
        })
    }

    /// Names of all groups whose members may log in to the app after the planned changes.
    pub fn groups(&self) -> &[String] {
        &self.group_changes.open_to
    }

    /// Whether everyone has access to the app after the planned changes. Never true for an M2M app,
    /// to which no user logs in.
    pub fn is_for_everybody(&self) -> bool {
        self.group_changes.everybody && self.kind != Kind::Machine
    }

    /// Asks the servers to validate the planned changes of the app, without making them.
    pub async fn validate(&self, client: &Client) -> Result {
        self.validated(client).await.map(drop)
    }

    /// Like [`validate`](Self::validate), and returns the account as it would be.
    async fn validated(&self, client: &Client) -> Result<Account> {
        let client = client.dry_run();
        // The servers would reject a reference to something that does not exist yet.
        let is_planned = |attribute: &str, value: &String| match attribute {
            CALLS_API | CLAIM | STAFF_CLAIM => self.planned_values.contains(value),
            // A template can name a claim that is left out here.
            MAPPED_CLAIM | SAML_ATTRIBUTE => self
                .planned_values
                .iter()
                .any(|claim| value.contains(&format!("{{{}}}", claim_name(claim)))),
            _ => false,
        };
        if let Some(account) = &self.existing {
            let mut edits = self.edits.clone();
            edits.retain_mut(|edit| {
                // Drop an edit that had only planned values, because an edit without values would
                // clear the attribute.
                let was_empty = edit.values.is_empty();
                edit.values
                    .retain(|value| !is_planned(&edit.attribute, value));
                was_empty || !edit.values.is_empty()
            });
            let mut write = self.write(&account.id, edits);
            write.edits.extend_from_slice(&self.custom);
            self.send(write, account, &client).await
        } else {
            self.create(&client, is_planned).await
        }
    }

    /// Creates the account, which nobody can use yet, and changes the groups. After each request, a
    /// user has only permissions that they had before or will have afterwards.
    pub async fn prepare(&self, client: &Client) -> Result<PreparedApp> {
        // Otherwise, the last request could be rejected after the groups have changed.
        self.validate(client).await?;
        let account = match &self.existing {
            Some(account) => account.clone(),
            None => {
                // Leave out the attributes that make the app usable. `finish` sets them.
                let is_enabling = |attribute: &str, _: &String| {
                    ENABLING.contains(&attribute) || attribute == TOKEN_FORMAT
                };
                self.create(client, is_enabling).await?
            }
        };
        let prepared = self.change_groups(account, client).await;
        prepared
            .map(PreparedApp)
            .map_err(|failure| self.interrupted(failure))
    }

    /// Gives and takes the groups' access, scopes and roles.
    async fn change_groups(&self, account: Account, client: &Client) -> Result<Account> {
        // The order matters. Apart from grants that only move between groups, old grants are
        // revoked before access changes, and new ones are granted afterwards. So nobody combines
        // old access with new grants, or the reverse.
        let changes = &self.group_changes;
        update_groups(client, changes.moved_grants(&self.names)).await?;
        update_groups(client, changes.revocations(&self.names)).await?;
        // An API without scopes needs no grant, so it gets its scopes before more groups get access
        // to it.
        let mut scope_edits = self.edits_for(&account);
        let is_api_already = is_api(&to_service(&account));
        scope_edits.retain(|edit| {
            is_api_already && edit.attribute == API_SCOPE && !edit.values.is_empty()
        });
        let write = self.write(&account.id, scope_edits);
        let account = self.send(write, &account, client).await?;
        // This precedes the removal of the groups, so that their members keep their sessions.
        if changes.opens_to_all {
            let write = self.write(&account.id, vec![open_to_everybody()]);
            write.send_service(client).await?;
        }
        update_groups(client, changes.access(&account.id, &self.names)).await?;
        update_groups(client, changes.grants(&self.names)).await?;
        Ok(account)
    }

    /// Sets the remaining attributes, which make a new app usable, and
    /// [registers](Self::register) it.
    pub async fn finish(
        &self,
        PreparedApp(account): PreparedApp,
        client: &Client,
    ) -> Result<RegisteredApp> {
        let write = self.write(&account.id, self.edits_for(&account));
        let updated = self.send(write, &account, client).await;
        let account = updated.map_err(|failure| self.interrupted(failure))?;
        self.register(account, client).await
    }

    /// Gives a saved app a client secret if it needs one, and reads what its settings refer to.
    pub async fn register(&self, account: Account, client: &Client) -> Result<RegisteredApp> {
        let read = Read::Linearizable;
        let registered = async {
            let called_apis = stored::called_apis(&account, read, &self.names, client).await?;
            let service = to_service(&account);
            let app = App::parse(&service);
            let secrets = client.client_secrets(Some(&account_name(&account)), read);
            let has_secret = pin!(secrets).try_next().await?.is_some();
            let saml = if app.protocol == Protocol::Oauth {
                None
            } else {
                Some(ensure_saml_key(client).await?)
            };
            let secret = if has_secret || !app.needs_secret() {
                None
            } else {
                let created = client.create_client_secret(NewToken::of(account_name(&account)));
                Some(created.await?.text)
            };
            Ok(RegisteredApp {
                account,
                called_apis,
                is_public: app.is_public,
                secret,
                saml,
            })
        };
        registered
            .await
            .map_err(|failure| self.interrupted(failure))
    }

    /// The update with these edits. They use the default names of attributes, which it translates
    /// to the directory's current ones. `app` is an id or a name.
    fn write<'a>(&self, app: &'a str, mut edits: Vec<AttributeEdit>) -> Write<'a> {
        for edit in &mut edits {
            edit.attribute = self.names.actual(&edit.attribute).to_owned();
        }
        Write::update(app, edits)
    }

    /// Adds to an error that the new service account exists, and how to resume.
    fn interrupted(&self, failure: Error) -> Error {
        if self.existing.is_some() {
            return failure;
        }
        let context = format!("the service account `{}` was created, but", self.spec.name);
        failure
            .context(&context)
            .hint("the same command again; it resumes where it stopped")
    }

    /// The edits that `account`, as it is now, still needs to match the spec.
    fn edits_for(&self, account: &Account) -> Vec<AttributeEdit> {
        let mode = self.mode;
        StoredApp { account, mode }.edits(&self.spec)
    }

    /// Creates the app's service account, without the values for which `omits` is true.
    async fn create(
        &self,
        client: &Client,
        omits: impl Fn(&str, &String) -> bool,
    ) -> Result<Account> {
        let edits = self.spec.attributes.iter().map(|(name, values)| {
            let values = values.iter().filter(|value| !omits(name, value));
            AttributeEdit::replace(name, values.cloned())
        });
        let mut write = self.write(&self.spec.name, edits.collect());
        write.is_new = true;
        write.edits.extend_from_slice(&self.custom);
        self.send(write, &Account::default(), client).await
    }

    /// Sends a write, and returns the account as it is afterwards.
    async fn send(&self, write: Write<'_>, before: &Account, client: &Client) -> Result<Account> {
        let Some(mut account) = write.send_service(client).await? else {
            return Ok(before.clone());
        };
        self.names.normalize(&mut account.attributes);
        Ok(account)
    }

    /// Whether the spec determines an attribute, by a key or by a file that it refers to.
    pub(crate) fn decides(&self, attribute: &str) -> bool {
        self.spec.requested(attribute).is_some()
            || (attribute == CLIENT_KEY && self.spec.document.is_some())
    }

    /// Ids of the groups that change.
    pub(crate) fn changed_groups(&self) -> Vec<String> {
        self.group_changes.ids().cloned().collect()
    }

    /// The effect of executing the plan.
    pub fn effect(&self) -> Effect {
        let is_new = self.existing.as_ref().is_none_or(is_unfinished);
        Effect::new(is_new, !self.changes.is_empty())
    }
}

fn open_to_everybody() -> AttributeEdit {
    AttributeEdit::replace(OPEN_TO, [EVERYBODY.to_owned()])
}

/// Replaces the ids of APIs by their names, and keys by their fingerprints.
async fn make_readable(change: &mut Change, names: &Names, client: &Client) -> Result {
    for value in change.old.iter_mut().chain(&mut change.new) {
        if change.name == CLIENT_KEY {
            *value = format!("SHA-256 {}", keys::fingerprint(value));
        } else if change.name == CALLS_API {
            let api = stored::get_api(value, Read::Linearizable, names, client).await?;
            *value = api.map_or_else(|| value.clone(), |api| api.login_name);
        }
    }
    Ok(())
}

/// Fails if the spec newly refers to a SAML key or an identity provider that does not exist. A
/// provider that the same command creates is accepted.
async fn check_references(
    spec: &CheckedSpec,
    account: &Account,
    planned: &PlannedNames,
    client: &Client,
) -> Result {
    if let [key] = spec.values(SAML_KEY)
        && !values(account, SAML_KEY).contains(key)
    {
        check_saml_key(key, client).await?;
    }
    for workload in spec.values(WORKLOAD) {
        if !values(account, WORKLOAD).contains(workload)
            && let Some((name, _)) = workload.split_once(':')
            && !planned.providers.contains(name)
        {
            providers::find(name, client).await?;
        }
    }
    Ok(())
}

async fn check_saml_key(id: &str, client: &Client) -> Result {
    if client.sso().await?.saml_keys.iter().any(|key| key.id == id) {
        return Ok(());
    }
    let why = format!("there is no SAML key with the ID `{id}`");
    Err(Error::invalid(why)
        .with_field("saml_key")
        .hint("quorid sso show"))
}

/// Gives the attributes in claims their stored names, so that the claims can be compared with the
/// stored ones.
async fn resolve_claims(spec: &mut CheckedSpec, planned: &PlannedNames, client: &Client) -> Result {
    let builtin = Schema::builtin();
    for (list, claims) in &mut spec.attributes {
        let Ok(list) = builtin.by_name(list) else {
            continue;
        };
        for claim in claims {
            // A custom attribute takes precedence, even if this command has yet to create it.
            if let Some(name) = claim_source(list.number, claim)
                && builtin.stored_name(name) != name
                && !planned.attributes.contains(name)
            {
                let schema = schema::read(client, Read::Linearizable).await?;
                *claim = stored_claim(&schema, list.number, claim);
            }
        }
    }
    Ok(())
}

/// Sets `calls_api` to the ids of the called APIs. APIs that do not exist yet keep their names,
/// which are also returned.
async fn resolve_calls(
    spec: &mut CheckedSpec,
    account: &Account,
    planned_apis: &BTreeSet<String>,
    names: &Names,
    client: &Client,
) -> Result<Vec<String>> {
    let Some(calls) = &spec.calls else {
        return Ok(Vec::new());
    };
    let mut references = Vec::new();
    let mut planned = Vec::new();
    for name in calls {
        let existing = stored::get_api(name, Read::Linearizable, names, client).await?;
        let reference = match existing {
            Some(api) if is_api(&to_service(&api)) => api.id,
            // The app may keep an existing reference to a service that is no longer an API.
            Some(other) if values(account, CALLS_API).contains(&other.id) => other.id,
            _ if planned_apis.contains(name) => {
                planned.push(name.clone());
                name.clone()
            }
            _ => {
                let why = format!("there is no API `{name}`");
                let failure = Error::new(ErrorKind::NotFound(Reason::AccountNotFound), why);
                return Err(failure.with_field("calls").hint(
                    "quorid app create NAME --api URL --scope SCOPE=GROUP, to register an API",
                ));
            }
        };
        references.push(reference);
    }
    spec.set(CALLS_API, distinct(references));
    Ok(planned)
}

async fn update_groups(client: &Client, changes: Vec<UpdateGroup>) -> Result {
    for change in changes {
        client.update_group(change).await?;
    }
    Ok(())
}
