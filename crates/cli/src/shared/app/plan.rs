//! Plans and sends the requests that register or change an app, an API or a machine.
//!
//! Their order ensures that an interruption never gives access to the wrong people. Repeating the
//! command sends only the requests that are still needed.

mod attributes;
mod client_ids;
mod groups;

use std::collections::BTreeSet;

use quorid_api::{
    Account, AccountName, Attribute, AttributeEdit, Client, Error, NewAccount, NewToken, Read,
    Reason, UpdateAccount, UpdateGroup,
};
use quorid_directory::access::EVERYBODY;

use super::{
    document::redirect_hosts,
    record::{
        self, API_ADDRESS, API_SCOPE, AppGroups, CALLS_API, CLAIM, CLIENT_KEY, ENABLING, OPEN_TO,
        PUBLIC_CLIENT, REDIRECT_URI, SAML_KEY, STAFF_CLAIM, WORKLOAD, account_name, values,
    },
    saml, secrets,
    spec::{ValidatedAppSpec, distinct},
    warnings,
};
use crate::shared::{
    builtin::Names,
    context::Context,
    errors::{CommandFailure, CommandResult},
    record::SERVICE,
};
use attributes::Stored;
use groups::GroupChanges;

/// Whether a command adds to the lists of an existing app, such as addresses and groups, or replaces them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ExistingAppUpdateMode {
    /// The requested values are added to those that the app has.
    Add,
    /// The requested values replace those that the app has.
    Replace,
}

/// The names of things that do not exist yet, and that the same command creates.
#[derive(Clone, Debug, Default)]
pub(crate) struct Planned {
    pub(crate) apis: BTreeSet<String>,
    /// In lower case.
    pub(crate) groups: BTreeSet<String>,
    pub(crate) providers: BTreeSet<String>,
    pub(crate) attributes: BTreeSet<String>,
}

/// Validated changes of the directory that register or change a single sign-on app.
#[derive(Debug)]
pub(crate) struct SsoAppChangePlan {
    pub(crate) spec: ValidatedAppSpec,
    mode: ExistingAppUpdateMode,
    /// Service account of the app; `None` if it does not exist yet.
    present: Option<Account>,
    edits: Vec<AttributeEdit>,
    names: Names,
    group_changes: GroupChanges,
    /// Called APIs that the same command registers, and claims of attributes that it adds.
    planned_values: Vec<String>,
    warnings: Vec<String>,
    pub(crate) kind: Kind,
    /// Hosts of the redirect URIs, if the app has a metadata document.
    pub(crate) redirect_hosts: Vec<String>,
}

/// The kind of a service. An app may be an API too, and both may call APIs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    App,
    Api { has_scopes: bool },
    Machine,
}

/// Result of a command that registers or changes an app.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum SsoAppChangeOutcome {
    Created,
    /// The app existed and was changed; contains the names of the changed properties.
    Changed(Vec<String>),
    Unchanged,
}

/// An account whose groups are set. Only such an account may become usable.
#[derive(Debug)]
pub(crate) struct Prepared(Account);

/// State of an app after a command has registered or changed it.
#[derive(Debug)]
pub(crate) struct SsoAppRegistrationResult {
    pub(crate) outcome: SsoAppChangeOutcome,
    pub(crate) account: Account,
    pub(crate) called_apis: Vec<Account>,
    pub(crate) is_public: bool,
    /// New client secret; `None` if the app is public, or has a key or a secret already.
    pub(crate) secret: Option<String>,
    pub(crate) saml: Option<saml::Settings>,
}

impl SsoAppChangePlan {
    /// Plans the changes for an app by comparing it with the directory. Changes nothing.
    pub(crate) async fn new(
        mut spec: ValidatedAppSpec,
        mode: ExistingAppUpdateMode,
        access: &AppGroups,
        planned: &Planned,
        context: &Context,
    ) -> CommandResult<Self> {
        let client = &context.client;
        let name = AccountName::Login(spec.name.clone());
        let names = Names::read(client, Read::Linearizable).await?;
        let present = record::get(&name, Read::Linearizable, &names, client).await?;
        if present.as_ref().is_some_and(|it| it.kind != SERVICE) {
            let why = format!("`{}` is the account of a person", spec.name);
            return Err(CommandFailure::usage(why).hint("another name for the app"));
        }
        let account = &present.clone().unwrap_or_default();
        let stored = Stored { account, mode };
        let mut planned_values = resolve_calls(&mut spec, &planned.apis, &names, client).await?;
        let claims = spec.values(CLAIM).iter().chain(spec.values(STAFF_CLAIM));
        planned_values.extend(
            claims
                .filter(|it| {
                    it.split_once('=')
                        .is_some_and(|(_, name)| planned.attributes.contains(name))
                })
                .cloned(),
        );
        stored.load(&mut spec).await?;
        stored.add_defaults(&mut spec);
        stored.check(&spec)?;
        if let [key] = spec.values(SAML_KEY) {
            saml::check_key(key, context).await?;
        }
        for (name, _) in spec
            .values(WORKLOAD)
            .iter()
            .filter_map(|it| it.split_once(':'))
            .filter(|(name, _)| !planned.providers.contains(*name))
        {
            crate::shared::providers::find(name, context).await?;
        }
        client_ids::check(&spec, account, &names, client).await?;
        let redirect_uris = stored.after(&spec, REDIRECT_URI);
        let kind = if !redirect_uris.is_empty() {
            Kind::App
        } else if stored.after(&spec, API_ADDRESS).is_empty() {
            Kind::Machine
        } else {
            let has_scopes = !stored.after(&spec, API_SCOPE).is_empty();
            Kind::Api { has_scopes }
        };
        let hosts = spec.document.as_ref();
        Ok(Self {
            redirect_hosts: hosts.map_or_else(Vec::new, |_| redirect_hosts(&redirect_uris)),
            group_changes: GroupChanges::new(&spec, stored, access, planned, client).await?,
            warnings: warnings::of_request(&spec, account, &redirect_uris, &names, client).await?,
            edits: stored.edits(&spec),
            spec,
            mode,
            present,
            names,
            planned_values,
            kind,
        })
    }

    /// Whether the account is an app, an API or a machine already.
    pub(crate) fn is_registered(&self) -> bool {
        self.present.as_ref().is_some_and(record::is_client)
    }

    /// Names of all groups whose members may log in to the app after the planned changes.
    pub(crate) fn groups(&self) -> &[String] {
        &self.group_changes.open_to
    }

    /// Whether everybody may open the app after the planned changes.
    pub(crate) fn is_for_everybody(&self) -> bool {
        self.group_changes.everybody && self.kind != Kind::Machine
    }

    /// Asks the servers to validate the planned changes of the app, without making them. Prints the plan's warnings.
    pub(crate) async fn validate(&self, context: &Context) -> CommandResult<SsoAppChangeOutcome> {
        let client = context.client(true);
        // The servers would refuse a reference to something that does not exist yet.
        let is_planned = |attribute: &str, value: &String| {
            [CALLS_API, CLAIM, STAFF_CLAIM].contains(&attribute)
                && self.planned_values.contains(value)
        };
        if let Some(account) = &self.present {
            let mut edits = self.edits.clone();
            edits.retain_mut(
                |AttributeEdit {
                     attribute, values, ..
                 }| {
                    let clears = values.is_empty();
                    values.retain(|value| !is_planned(attribute, value));
                    clears || !values.is_empty()
                },
            );
            self.update(&client, account.clone(), edits).await?;
        } else {
            self.create(&client, is_planned).await?;
        }
        for warning in self.warnings.iter().chain(&self.group_changes.warnings) {
            context.out.warn(warning);
        }
        Ok(self.outcome())
    }

    /// Creates the account, which nobody can use yet, and changes the groups. After each request, a person has no
    /// right that is neither an old nor a new one.
    pub(crate) async fn prepare(&self, context: &Context) -> CommandResult<Prepared> {
        let client = &context.client;
        // Otherwise, the last request could be refused after the groups have changed.
        self.validate(context).await?;
        let account = match &self.present {
            Some(account) => account.clone(),
            None => {
                let is_enabling = |attribute: &str, _: &String| ENABLING.contains(&attribute);
                self.create(client, is_enabling).await?
            }
        };
        let prepared = async {
            let changes = &self.group_changes;
            send(client, changes.moved_grants(&self.names)).await?;
            send(client, changes.revocations(&self.names)).await?;
            // An API without scopes needs no grant, so it gets its scopes before more groups may open it.
            let mut scopes = self.edits_of(&account);
            scopes.retain(|it| it.attribute == API_SCOPE && !it.values.is_empty());
            let account = self.update(client, account, scopes).await?;
            if changes.opens_to_all {
                self.open_to_everybody(client, &account).await?;
            }
            send(client, changes.access(&account.id, &self.names)).await?;
            send(client, changes.grants(&self.names)).await?;
            Ok(Prepared(account))
        };
        prepared.await.map_err(|failure| self.interrupted(failure))
    }

    /// Sets the remaining attributes, which make a new app usable, and gives it a client secret if it needs one.
    pub(crate) async fn finish(
        &self,
        Prepared(account): Prepared,
        context: &Context,
    ) -> CommandResult<SsoAppRegistrationResult> {
        let (client, read) = (&context.client, Read::Linearizable);
        let finished = async {
            let edits = self.edits_of(&account);
            let account = self.update(client, account, edits).await?;
            let called_apis = record::called_apis(&account, read, &self.names, client).await?;
            let is_public = values(&account, PUBLIC_CLIENT) == ["true"];
            let has_key = [CLIENT_KEY, WORKLOAD]
                .iter()
                .any(|it| !values(&account, it).is_empty());
            let has_secret = !secrets::list(&account, read, context).await?.is_empty();
            let saml = saml::Settings::prepare(&account, context).await?;
            let secret = if is_public || has_key || has_secret || saml.is_some() {
                None
            } else {
                let created = client.create_client_secret(NewToken::of(account_name(&account)));
                Some(created.await?.text)
            };
            Ok(SsoAppRegistrationResult {
                outcome: self.outcome(),
                account,
                called_apis,
                is_public,
                secret,
                saml,
            })
        };
        finished.await.map_err(|failure| self.interrupted(failure))
    }

    /// Comes before the groups are removed, so that their members keep their logins.
    async fn open_to_everybody(&self, client: &Client, account: &Account) -> CommandResult {
        let change = UpdateAccount {
            edits: vec![AttributeEdit::replace(
                self.names.actual(OPEN_TO),
                [EVERYBODY.to_owned()],
            )],
            ..UpdateAccount::of(account_name(account))
        };
        match client.update_account(change).await {
            // Below feature level 14, the removal of the last group opens the app.
            Err(Error::Rejected(why))
                if [Reason::FeatureLevel, Reason::UnknownAttribute].contains(&why.reason) =>
            {
                Ok(())
            }
            changed => Ok(changed.map(drop)?),
        }
    }

    fn interrupted(&self, failure: CommandFailure) -> CommandFailure {
        if self.present.is_some() {
            return failure;
        }
        let done = format!("the service account `{}` was created, but", self.spec.name);
        failure
            .after(&done)
            .hint("the same command again; it continues where it stopped")
    }

    fn edits_of(&self, account: &Account) -> Vec<AttributeEdit> {
        let mode = self.mode;
        Stored { account, mode }.edits(&self.spec)
    }

    /// Creates the app's service account, without the values for which `omits` is true.
    async fn create(
        &self,
        client: &Client,
        omits: impl Fn(&str, &String) -> bool,
    ) -> CommandResult<Account> {
        let attributes = self.spec.attributes.iter().map(|(name, values)| Attribute {
            name: self.names.actual(name).to_owned(),
            values: Vec::from_iter(values.iter().filter(|it| !omits(name, it)).cloned()),
        });
        let new = NewAccount {
            login_name: self.spec.name.clone(),
            service: true,
            attributes: attributes.filter(|it| !it.values.is_empty()).collect(),
            ..NewAccount::default()
        };
        let mut account = client.create_account(new).await?;
        self.names.normalize(&mut account.attributes);
        Ok(account)
    }

    async fn update(
        &self,
        client: &Client,
        account: Account,
        mut edits: Vec<AttributeEdit>,
    ) -> CommandResult<Account> {
        if edits.is_empty() {
            return Ok(account);
        }
        for edit in &mut edits {
            edit.attribute = self.names.actual(&edit.attribute).to_owned();
        }
        let change = UpdateAccount {
            edits,
            ..UpdateAccount::of(account_name(&account))
        };
        let mut account = client.update_account(change).await?;
        self.names.normalize(&mut account.attributes);
        Ok(account)
    }

    /// Ids of the groups that change.
    pub(crate) fn changed_groups(&self) -> Vec<String> {
        self.group_changes.ids().cloned().collect()
    }

    pub(crate) fn outcome(&self) -> SsoAppChangeOutcome {
        if self.present.is_none() {
            return SsoAppChangeOutcome::Created;
        }
        let attributes = self.edits.iter().map(|it| it.attribute.clone());
        let groups = self.group_changes.changed().map(str::to_owned);
        let changed = distinct(attributes.chain(groups).collect());
        if changed.is_empty() {
            SsoAppChangeOutcome::Unchanged
        } else {
            SsoAppChangeOutcome::Changed(changed)
        }
    }
}

/// Sets `calls_api` to the ids of the called APIs. Those that are only planned stay names, which are also returned.
async fn resolve_calls(
    spec: &mut ValidatedAppSpec,
    planned_apis: &BTreeSet<String>,
    names: &Names,
    client: &Client,
) -> CommandResult<Vec<String>> {
    let Some(calls) = &spec.calls else {
        return Ok(Vec::new());
    };
    let (mut references, mut planned) = (Vec::new(), Vec::new());
    for name in calls {
        let selector = AccountName::meant_by(name);
        let found = record::get(&selector, Read::Linearizable, names, client).await?;
        let reference = match found {
            Some(api) if !values(&api, API_ADDRESS).is_empty() => api.id,
            _ if planned_apis.contains(name) => {
                planned.push(name.clone());
                name.clone()
            }
            _ => {
                let why = format!("there is no API `{name}`");
                let failure = CommandFailure::not_found(Reason::AccountNotFound, why);
                return Err(failure.hint("quorid app add NAME --api URL registers one"));
            }
        };
        references.push(reference);
    }
    spec.set(CALLS_API, distinct(references));
    Ok(planned)
}

async fn send(client: &Client, changes: Vec<UpdateGroup>) -> CommandResult {
    for change in changes {
        client.update_group(change).await?;
    }
    Ok(())
}
