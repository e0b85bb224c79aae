//! Plans and sends the requests that register or change a single sign-on app.
//!
//! Their order ensures that an interruption never gives access to the wrong people. Repeating the
//! command sends only the requests that are still needed.

use std::collections::BTreeSet;

use quorid_api::{
    Account, AccountName, Attribute, AttributeEdit, Client, Code, Error, Group, GroupName,
    NewAccount, NewToken, Read, UpdateAccount, UpdateGroup,
};

use super::{
    presets::SsoAppPreset,
    record::{
        APP_ADDRESS, APP_NAME, AllowedGroupsByApp, LOGOUT_URI, OPENS_APP, PUBLIC_CLIENT,
        REDIRECT_URI, account_name, values,
    },
    secret,
    spec::{AppSpec, ValidatedAppSpec},
};
use crate::{
    builtin::Names,
    context::Context,
    errors::{CommandFailure, CommandResult},
    record::SERVICE,
};

/// Whether a command adds to the addresses and groups of an existing app, or replaces them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ExistingAppUpdateMode {
    /// The requested addresses and groups are added to those that the app has.
    Add,
    /// The requested addresses and groups replace those that the app has.
    Replace,
}

/// Validated changes of the directory that register or change a single sign-on app.
#[derive(Debug)]
pub(super) struct SsoAppChangePlan {
    pub(super) spec: ValidatedAppSpec,
    /// Service account of the app; `None` if it does not exist yet.
    present: Option<Account>,
    edits: Vec<AttributeEdit>,
    names: Names,
    /// Groups whose members get access to the app.
    added_groups: Vec<Group>,
    /// Ids of groups whose members lose access to the app.
    removed_groups: Vec<String>,
    /// Names of all groups whose members may log in to the app after the planned changes.
    pub(super) groups: Vec<String>,
}

/// Result of a command that registers or changes an app.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum SsoAppChangeOutcome {
    Created,
    /// The app existed and was changed; contains the names of the changed properties.
    Changed(Vec<String>),
    Unchanged,
}

/// State of an app after a command has registered or changed it.
#[derive(Debug)]
pub(super) struct SsoAppRegistrationResult {
    pub(super) outcome: SsoAppChangeOutcome,
    pub(super) account: Account,
    pub(super) is_public: bool,
    /// New client secret; `None` if the app is public or has one already.
    pub(super) secret: Option<String>,
}

impl SsoAppChangePlan {
    /// Plans the changes for an app: validates its requested properties and compares them with the
    /// directory. Changes nothing.
    pub(super) async fn new(
        spec: AppSpec,
        mode: ExistingAppUpdateMode,
        access: &AllowedGroupsByApp,
        context: &Context,
    ) -> CommandResult<Self> {
        let mut spec = spec.check()?;
        let name = AccountName::Login(spec.name.clone());
        let names = Names::read(&context.client, Read::Linearizable).await?;
        let present = match context.client.get_account(&name, Read::Linearizable).await {
            Ok(mut account) => {
                names.normalize(&mut account.attributes);
                Some(account)
            }
            Err(Error::Rejected(why)) if why.code == Code::NotFound => None,
            Err(error) => return Err(error.into()),
        };
        if present.as_ref().is_some_and(|it| it.kind != SERVICE) {
            let why = format!("`{}` is the account of a person", spec.name);
            return Err(CommandFailure::usage(why).hint("another name for the app"));
        }
        let is_stored = |attribute| present.iter().any(|it| !values(it, attribute).is_empty());
        if spec.values(REDIRECT_URI).is_empty() && !is_stored(REDIRECT_URI) {
            let why = format!("the app `{}` needs a redirect URI", spec.name);
            return Err(CommandFailure::usage(why)
                .hint("--redirect-uri, as the app's documentation names it")
                .hint("--preset and --url, for the programs that `quorid app add --help` lists"));
        }
        for (attribute, template) in spec.preset.into_iter().flat_map(SsoAppPreset::defaults) {
            let at = |url: &str| template.replace("{url}", url.trim_end_matches('/'));
            // A value that the preset has set moves with the app's address.
            let is_default = present.iter().any(|account| {
                let mut urls = values(account, APP_ADDRESS).iter();
                urls.any(|url| values(account, attribute) == [at(url)])
            });
            // An app that is in use may rely on the lifetime of its tokens and sessions, so it gets only a name.
            let is_missing =
                !is_stored(attribute) && (attribute == APP_NAME || !is_stored(REDIRECT_URI));
            if (is_default || is_missing) && spec.values(attribute).is_empty() {
                spec.attributes.push((attribute, vec![at(&spec.url)]));
            }
        }
        let edits = match &present {
            Some(account) => edits(&spec, account, mode),
            None => Vec::new(),
        };
        let mut plan = Self {
            spec,
            present,
            edits,
            names,
            added_groups: Vec::new(),
            removed_groups: Vec::new(),
            groups: Vec::new(),
        };
        plan.compare_groups(mode, access, context).await?;
        Ok(plan)
    }

    async fn compare_groups(
        &mut self,
        mode: ExistingAppUpdateMode,
        access: &AllowedGroupsByApp,
        context: &Context,
    ) -> CommandResult {
        let id = self.present.as_ref().map_or("", |it| it.id.as_str());
        let present: Vec<_> = access.groups_of(id).collect();
        let mut wanted = BTreeSet::new();
        for name in self.spec.groups.iter().flatten() {
            let name = GroupName::meant_by(name);
            let group = context.client.get_group(&name, Read::Linearizable).await?;
            if wanted.insert(group.id.clone()) && !present.iter().any(|it| it.id == group.id) {
                self.added_groups.push(group);
            }
        }
        let replaces = mode == ExistingAppUpdateMode::Replace && self.spec.groups.is_some();
        for group in present {
            match replaces && !wanted.contains(&group.id) {
                true => self.removed_groups.push(group.id.clone()),
                false => self.groups.push(group.group_name.clone()),
            }
        }
        let added = self.added_groups.iter();
        self.groups.extend(added.map(|it| it.group_name.clone()));
        Ok(())
    }

    /// Sends the planned requests that register or change the app.
    pub(super) async fn execute(
        &self,
        context: &Context,
    ) -> CommandResult<SsoAppRegistrationResult> {
        let account = match &self.present {
            Some(account) => account.clone(),
            None => self.create(context, false).await?,
        };
        let finished = self.finish(account, context).await;
        finished.map_err(|failure| match self.present {
            Some(_) => failure,
            None => {
                let done = format!("the service account `{}` was created, but", self.spec.name);
                failure
                    .after(&done)
                    .hint("the same command again; it continues where it stopped")
            }
        })
    }

    async fn finish(
        &self,
        account: Account,
        context: &Context,
    ) -> CommandResult<SsoAppRegistrationResult> {
        let client = &context.client;
        let id = account.id.clone();
        let added = self.added_groups.iter().map(|group| {
            let edit = AttributeEdit::add(self.names.actual(OPENS_APP), [id.clone()]);
            (group.id.as_str(), edit)
        });
        let removed = self.removed_groups.iter().map(|group| {
            let edit = AttributeEdit::remove(self.names.actual(OPENS_APP), [id.clone()]);
            (group.as_str(), edit)
        });
        for (group, edit) in added.chain(removed) {
            let change = UpdateGroup {
                group: GroupName::meant_by(group),
                etag: None,
                edits: vec![edit],
                request_id: None,
            };
            client.update_group(change).await?;
        }
        let edits = match &self.present {
            Some(_) => self.edits.clone(),
            None => edits(&self.spec, &account, ExistingAppUpdateMode::Add),
        };
        let account = match edits.is_empty() {
            true => account,
            false => self.update(client, &account, edits).await?,
        };
        let is_public = values(&account, PUBLIC_CLIENT) == ["true"];
        let secrets = secret::list(&account, Read::Linearizable, context).await?;
        let secret = match is_public || !secrets.is_empty() {
            true => None,
            false => {
                let created = client.create_client_secret(NewToken::of(account_name(&account)));
                Some(created.await?.text)
            }
        };
        Ok(SsoAppRegistrationResult {
            outcome: self.outcome(),
            account,
            is_public,
            secret,
        })
    }

    /// Asks the servers to validate the planned changes of the app, without making them.
    pub(super) async fn validate(&self, context: &Context) -> CommandResult<SsoAppChangeOutcome> {
        let client = context.client(true);
        match &self.present {
            None => {
                self.create(context, true).await?;
            }
            Some(_) if self.edits.is_empty() => {}
            Some(account) => {
                self.update(&client, account, self.edits.clone()).await?;
            }
        }
        Ok(self.outcome())
    }

    /// Creates the app's service account, still without redirect URIs, so that nobody can log in to
    /// the app before its groups are set. In a dry run, the servers validate all attributes.
    async fn create(&self, context: &Context, dry_run: bool) -> CommandResult<Account> {
        let attributes = self.spec.attributes.iter();
        let attributes = attributes
            .filter(|(name, values)| !values.is_empty() && (dry_run || *name != REDIRECT_URI));
        let attributes = attributes.map(|(name, values)| Attribute {
            name: self.names.actual(name).to_owned(),
            values: values.clone(),
        });
        let new = NewAccount {
            login_name: self.spec.name.clone(),
            service: true,
            attributes: attributes.collect(),
            ..NewAccount::default()
        };
        let mut account = context.client(dry_run).create_account(new).await?;
        self.names.normalize(&mut account.attributes);
        Ok(account)
    }

    async fn update(
        &self,
        client: &Client,
        account: &Account,
        mut edits: Vec<AttributeEdit>,
    ) -> CommandResult<Account> {
        for edit in &mut edits {
            edit.attribute = self.names.actual(&edit.attribute).to_owned();
        }
        let change = UpdateAccount {
            edits,
            ..UpdateAccount::of(account_name(account))
        };
        let mut account = client.update_account(change).await?;
        self.names.normalize(&mut account.attributes);
        Ok(account)
    }

    fn outcome(&self) -> SsoAppChangeOutcome {
        if self.present.is_none() {
            return SsoAppChangeOutcome::Created;
        }
        let mut changed: Vec<_> = self.edits.iter().map(|it| it.attribute.clone()).collect();
        if !self.added_groups.is_empty() || !self.removed_groups.is_empty() {
            changed.push("groups".to_owned());
        }
        match changed.is_empty() {
            true => SsoAppChangeOutcome::Unchanged,
            false => SsoAppChangeOutcome::Changed(changed),
        }
    }
}

/// Attribute edits that give an app's service account the requested values.
fn edits(
    spec: &ValidatedAppSpec,
    account: &Account,
    mode: ExistingAppUpdateMode,
) -> Vec<AttributeEdit> {
    let edit = |(name, wanted): &(&'static str, Vec<String>)| {
        let present = values(account, name);
        let only_adds =
            mode == ExistingAppUpdateMode::Add && [REDIRECT_URI, LOGOUT_URI].contains(name);
        let missing = wanted.iter().filter(|it| !present.contains(it));
        let missing: Vec<_> = missing.cloned().collect();
        if missing.is_empty() && (only_adds || wanted.len() == present.len()) {
            None
        } else if only_adds {
            Some(AttributeEdit::add(name, missing))
        } else if wanted.is_empty() {
            Some(AttributeEdit::clear(name))
        } else {
            Some(AttributeEdit::replace(name, wanted.iter().cloned()))
        }
    };
    spec.attributes.iter().filter_map(edit).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn attribute(name: &str, values: &[&str]) -> Attribute {
        Attribute {
            name: name.to_owned(),
            values: values.iter().map(|it| (*it).to_owned()).collect(),
        }
    }

    #[test]
    fn only_what_differs_is_changed() {
        let account = Account {
            attributes: vec![
                attribute(
                    REDIRECT_URI,
                    &["https://a.example/old", "https://a.example/new"],
                ),
                attribute(PUBLIC_CLIENT, &["true"]),
                attribute(APP_NAME, &["Wiki"]),
            ],
            ..Account::default()
        };
        let spec = AppSpec {
            name: "wiki".to_owned(),
            redirect_uris: vec!["https://a.example/new".to_owned()],
            public: Some(false),
            consent: Some(false),
            display_name: Some("Our wiki".to_owned()),
            ..AppSpec::default()
        };
        let spec = spec.check().expect("valid");
        let rest = [
            AttributeEdit::replace(APP_NAME, ["Our wiki".to_owned()]),
            AttributeEdit::clear(PUBLIC_CLIENT),
        ];
        assert_eq!(edits(&spec, &account, ExistingAppUpdateMode::Add), rest);
        let uris = AttributeEdit::replace(REDIRECT_URI, ["https://a.example/new".to_owned()]);
        let expected = [vec![uris], rest.to_vec()].concat();
        assert_eq!(
            edits(&spec, &account, ExistingAppUpdateMode::Replace),
            expected
        );
    }
}
