//! Creates or changes one app, for the API and the console.
//!
//! A revision changes one object, so a creation takes several: an *unfinished* account without
//! options, then its groups, then the *commit*, which sets all options. The description of an
//! unfinished account identifies the requested options, so only a request for the same ones can
//! complete it.

use std::{panic::resume_unwind, pin::pin};

use data_encoding::HEXLOWER;
use futures_util::TryStreamExt as _;
use quorid_api::{
    Account, AccountName, Attribute, AttributeEdit, Client, Code, DeleteAccount, HistoryOf, Read,
    Reason,
};
use quorid_formats::SERVICE;
use sha2::{Digest as _, Sha256};
use uuid::Uuid;

use super::{Mode, Plan};
use crate::{
    Change, Error, ErrorKind, Files, Result,
    apps::{
        attribute::{DESCRIPTION, OPEN_TO, SAML_ENTITY},
        spec::CheckedSpec,
        stored::{self, account_name, is_client, values},
    },
    document::app_attributes,
    model::{
        names::single_value,
        requests::{ensure_saml_key, find_account, new_service, replace_or_clear},
        schema,
    },
};

/// Beginning of the description of an unfinished account.
const UNFINISHED: &str = "App whose creation is not finished:";

/// A request's expectation about the app's name, and its treatment of stored lists.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Intent {
    /// Creates an app whose name is free.
    Create,
    /// Like `Create`, but also accepts an app that has the requested options already, or an unused
    /// service account. A command can thus be repeated to get the client secret that it missed.
    CreateOrResume,
    /// Changes an existing app, or turns a service account into one.
    Modify(Mode),
}

/// A request to create or change one app.
#[derive(Debug)]
pub struct Request {
    /// The requested options.
    pub spec: CheckedSpec,
    /// Whether the app is new.
    pub intent: Intent,
    /// Whether to only validate the request.
    pub dry_run: bool,
    /// The etag that the app's account must have.
    pub etag: Option<String>,
    /// Request ID of the commit.
    pub id: Option<Uuid>,
}

impl Request {
    /// Creates a request without an etag or an ID.
    pub fn new(spec: CheckedSpec, intent: Intent, dry_run: bool) -> Self {
        Self {
            spec,
            intent,
            dry_run,
            etag: None,
            id: None,
        }
    }
}

/// The result of a [`Request`].
#[derive(Debug)]
pub struct Saved {
    /// The changes that were made, or would be in a dry run.
    pub plan: Plan,
    /// The account after these changes.
    pub account: Account,
}

/// Validates and executes a request. Creates no client secret: see [`Plan::register`].
///
/// Once the first change is sent, the work continues even if the future is dropped.
pub async fn save(request: Request, client: &Client, files: &dyn Files) -> Result<Saved> {
    let plan = plan(request.spec, request.intent, client, files).await?;
    let stored_etag = plan.existing.as_ref().map(|account| &account.etag);
    if request.etag.is_some() && request.etag.as_ref() != stored_etag {
        return Err(changed_meanwhile(&plan.spec.name));
    }
    let account = plan.validated(client).await?;
    if request.dry_run {
        return Ok(Saved { plan, account });
    }
    let client = client.clone();
    let task = tokio::spawn(async move {
        if plan.spec.requested(SAML_ENTITY).is_some() {
            ensure_saml_key(&client).await?;
        }
        let account = match plan.existing.clone() {
            Some(account) if !is_unfinished(&account) => {
                let is_conditional = request.etag.is_some();
                plan.modify(account, is_conditional, request.id, &client)
                    .await?
            }
            Some(_) | None => plan.create_or_undo(request.id, &client).await?,
        };
        Ok(Saved { plan, account })
    });
    task.await
        .unwrap_or_else(|error| match error.try_into_panic() {
            Ok(panic) => resume_unwind(panic),
            Err(_) => Err(Error::new(ErrorKind::Fault, "the process is shutting down")),
        })
}

/// Whether an account looks like what an interrupted creation leaves. Anyone who may set its
/// description can make it look so.
pub(super) fn is_unfinished(account: &Account) -> bool {
    let mut descriptions = values(account, DESCRIPTION).iter();
    account.kind == SERVICE
        && !is_client(account)
        && descriptions.any(|text| text.starts_with(UNFINISHED))
}

/// The error for a request whose etag is out of date.
pub(crate) fn changed_meanwhile(name: &str) -> Error {
    let why = format!("the app `{name}` has changed since it was read; read it again");
    Error::rejected(Code::Aborted, Reason::EtagMismatch, why)
}

/// Compares the spec with the directory, and checks the result against the intent.
async fn plan(
    mut spec: CheckedSpec,
    intent: Intent,
    client: &Client,
    files: &dyn Files,
) -> Result<Plan> {
    let name = spec.name.clone();
    // This precedes the plan, whose errors would distract from a wrong name.
    let found = find_account(client, &AccountName::Login(name.clone())).await?;
    let mode = match (intent, found) {
        (Intent::Create, Some(account)) if !is_unfinished(&account) => return Err(taken(&name)),
        (Intent::Create | Intent::CreateOrResume, _) => Mode::Add,
        (Intent::Modify(mode), Some(_)) => mode,
        (Intent::Modify(_), None) => return Err(stored::not_found(&name)),
    };
    let mut custom = Vec::new();
    if !spec.additional.is_empty() {
        let schema = schema::read(client, Read::Linearizable).await?;
        custom = app_attributes::add_to_spec(&mut spec, &schema)?;
    }
    let mut plan = Plan::single(spec, mode, client, files).await?;
    plan.add_custom(custom);
    plan.check_intent(intent, client).await?;
    Ok(plan)
}

fn taken(name: &str) -> Error {
    let why = format!("the name `{name}` already belongs to an account; choose another one");
    Error::rejected(Code::AlreadyExists, Reason::LoginNameTaken, why).with_field("name")
}

impl Plan {
    /// Adds the custom attributes that differ from the stored ones.
    fn add_custom(&mut self, attributes: Vec<Attribute>) {
        let account = self.existing.clone().unwrap_or_default();
        for attribute in attributes {
            let stored = values(&account, &attribute.name);
            if stored != attribute.values {
                self.changes
                    .push(Change::between(&attribute.name, stored, &attribute.values));
                let edit = replace_or_clear(&attribute.name, attribute.values);
                self.custom.push(edit);
            }
        }
    }

    /// Rejects a creation that would change an app, or take over an account.
    async fn check_intent(&self, intent: Intent, client: &Client) -> Result {
        let name = &self.spec.name;
        let exists = |what: &str| {
            let why = format!("the {what} `{name}` already exists");
            Error::rejected(Code::AlreadyExists, Reason::LoginNameTaken, why)
        };
        match (intent, &self.existing) {
            (Intent::Modify(_), None) => Err(stored::not_found(name)),
            (Intent::Modify(_), Some(_)) | (_, None) => Ok(()),
            (_, Some(account)) if is_unfinished(account) => {
                if self.is_in_use(account, client).await? {
                    return Err(taken(name));
                }
                if values(account, DESCRIPTION) == [self.unfinished_description()] {
                    return Ok(());
                }
                let why = format!(
                    "another request is creating `{name}` with different options, or was \
                     interrupted; repeat that request, or delete and purge the service account"
                );
                let code = Code::AlreadyExists;
                Err(Error::rejected(code, Reason::LoginNameTaken, why))
            }
            (Intent::Create, Some(_)) => Err(taken(name)),
            (Intent::CreateOrResume, Some(account)) if is_client(account) => {
                if self.changes.is_empty() {
                    return Ok(());
                }
                Err(exists("app").hint(format!("quorid app modify {name}")))
            }
            (Intent::CreateOrResume, Some(account)) => {
                if !self.is_in_use(account, client).await? {
                    return Ok(());
                }
                Err(exists("service account").hint(format!(
                    "another name; or quorid app modify {name}, to turn it into an app that keeps \
                     its tokens and groups"
                )))
            }
        }
    }

    /// Whether a service account has credentials, groups, or attributes that the spec does not set.
    async fn is_in_use(&self, account: &Account, client: &Client) -> Result<bool> {
        let is_expected = |name: &str| {
            name == OPEN_TO || self.decides(name) || (name == DESCRIPTION && is_unfinished(account))
        };
        let mut attributes = account.attributes.iter();
        if account.has_password || attributes.any(|attribute| !is_expected(&attribute.name)) {
            return Ok(true);
        }
        let name = account_name(account);
        let with_groups = client.get_account_with_groups(&name, Read::Linearizable);
        if !with_groups.await?.groups.is_empty() {
            return Ok(true);
        }
        let tokens = client.tokens(Some(&name), Read::Linearizable);
        let secrets = client.client_secrets(Some(&name), Read::Linearizable);
        Ok(pin!(tokens).try_next().await?.is_some() || pin!(secrets).try_next().await?.is_some())
    }

    /// The description of the unfinished account. Equal requests have the same one.
    fn unfinished_description(&self) -> String {
        let digest = Sha256::digest(format!("{:?}{:?}", self.spec, self.custom));
        format!("{UNFINISHED} {}", HEXLOWER.encode(&digest[..16]))
    }

    async fn modify(
        &self,
        account: Account,
        is_conditional: bool,
        id: Option<Uuid>,
        client: &Client,
    ) -> Result<Account> {
        if self.group_changes.is_empty() {
            return self.commit(account, is_conditional, id, client).await;
        }
        // The commit is unconditional, because the changes of the groups can change the etag.
        let account = self.change_groups(account, client).await?;
        self.commit(account, false, id, client).await
    }

    async fn create_or_undo(&self, id: Option<Uuid>, client: &Client) -> Result<Account> {
        let name = &self.spec.name;
        let unfinished = match &self.existing {
            Some(account) => account.clone(),
            None => {
                let description = single_value(DESCRIPTION, &self.unfinished_description());
                let new = new_service(name, vec![description]);
                client.create_account(new).await?
            }
        };
        let selector = account_name(&unfinished);
        let created = async {
            self.change_groups(unfinished, client).await?;
            // An equal request may have completed the account or removed it.
            let account = self.read_unfinished(&selector, client).await?;
            let account = account.ok_or_else(|| taken(name))?;
            self.commit(account, true, id, client).await
        };
        let failure = match created.await {
            Ok(account) => return Ok(account),
            Err(failure) if failure.is_rejection(&Reason::EtagMismatch) => taken(name),
            Err(failure) => failure,
        };
        // The request that has created the account may still complete it, or it is not ours at all.
        if self.existing.is_some() {
            return Err(failure);
        }
        match self.undo(&selector, client).await {
            Ok(()) => Err(failure),
            Err(_) => Err(failure
                .context(&format!("the creation of `{name}` is unfinished"))
                .hint("the same command again; it resumes where it stopped")),
        }
    }

    /// Removes an account and its grants, unless it has become an app.
    async fn undo(&self, selector: &AccountName, client: &Client) -> Result {
        let Some(account) = self.read_unfinished(selector, client).await? else {
            return Ok(());
        };
        // This comes first: the etag lets either the deletion or a commit succeed, never both.
        let deletion = DeleteAccount {
            etag: Some(account.etag),
            ..DeleteAccount::of(selector.clone())
        };
        client.delete_account(deletion).await?;
        for change in self.group_changes.undo(&account.id, &self.names) {
            // A group that is gone, or that rejects the change, has nothing to undo.
            if let Err(error) = client.update_group(change).await.map_err(Error::from)
                && !error.concerns_one_object()
            {
                return Err(error);
            }
        }
        // A deleted account keeps its name until it is purged.
        let deleted = HistoryOf::Account(selector.clone());
        Ok(client.purge(&deleted, None).await?)
    }

    async fn read_unfinished(
        &self,
        selector: &AccountName,
        client: &Client,
    ) -> Result<Option<Account>> {
        let account = stored::get(selector, Read::Linearizable, &self.names, client).await?;
        Ok(account.filter(is_unfinished))
    }

    /// Sets the account's remaining attributes in one command.
    async fn commit(
        &self,
        account: Account,
        is_conditional: bool,
        id: Option<Uuid>,
        client: &Client,
    ) -> Result<Account> {
        let mut edits = self.edits_for(&account);
        if is_unfinished(&account) && self.spec.requested(DESCRIPTION).is_none() {
            edits.push(AttributeEdit::clear(DESCRIPTION));
        }
        let mut write = self.write(&account.id, edits);
        write.edits.extend_from_slice(&self.custom);
        if write.edits.is_empty() && id.is_some() {
            // This edit has no effect, but lets the cluster record the request ID.
            let absent = [UNFINISHED.to_owned()];
            write.edits.push(AttributeEdit::remove(DESCRIPTION, absent));
        }
        write.etag = is_conditional.then_some(&account.etag);
        write.request_id = id;
        self.send(write, &account, client).await
    }
}
