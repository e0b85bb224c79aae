//! Imports single lines: creates the account of a line, updates it, or finds it unchanged.

use std::{
    collections::HashSet,
    sync::atomic::{AtomicBool, Ordering},
};

use parking_lot::Mutex;
use quorid_api::{
    Account, AccountName, Attribute, Client, Error, NewAccount, Password, Read, Reason,
};
use quorid_directory::{AttributeSyntax, Schema};
use quorid_formats::{
    account::{POSIX_NUMBER_NAME, ParsedAccount},
    entries::{LdifGroup, normal_name},
};
use uuid::Uuid;

use super::{
    bad_line::RejectedLineWithReason,
    difference::{AccountDiff, has_factor, is_as_new, is_missing_reference, is_reference},
    dry_run::content_hash,
    pace::PasswordRequestLimit,
};
use crate::shared::{
    errors::{Cause, CommandFailure},
    record::SERVICE,
};

/// Maximum number of attempts to import a line whose account is changed by other clients at the same time.
const TRIES: usize = 8;

/// Result of importing one line.
pub(super) enum ImportLineOutcome {
    /// The account was imported: the result, the line, and its references that are not set yet.
    Done(ObjectImportResult, Box<ParsedAccount>, Vec<Attribute>),
    Rejected(RejectedLineWithReason),
    /// Importing the line failed in a way that stops the whole import.
    Stopped(CommandFailure),
}

impl ImportLineOutcome {
    /// Any failure that concerns more than one line stops the import, because other lines would fail too.
    fn of_failure(login_name: String, failure: CommandFailure) -> Self {
        RejectedLineWithReason::of_failure(login_name, failure)
            .map_or_else(Self::Stopped, Self::Rejected)
    }
}

/// An account or a group after its import, or after a dry run as it would be if it were imported.
#[derive(Debug)]
pub(super) struct ObjectImportResult {
    pub(super) effect: ObjectImportEffect,
    /// Login name of the account, or `group:` and the name of the group.
    pub(super) name: String,
    /// Names of the fields that the import sets in this account or group.
    pub(super) fields: Vec<String>,
    /// Attributes of the imported account or group, except a POSIX number that the server assigns.
    /// Empty if the import does not change the object.
    pub(super) attributes: Vec<Attribute>,
    /// Hash of the import line, by which a dry run recognizes repeated lines.
    pub(super) content: u64,
    /// Warnings of the server.
    pub(super) warnings: Vec<String>,
}

/// Effect of an import on an account or a group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ObjectImportEffect {
    Created,
    Updated,
    Unchanged,
}

/// Result of importing a line: its effect, the names of the fields that the line sets, and the account.
type AccountImportResult = (ObjectImportEffect, Vec<String>, Account);

impl ObjectImportResult {
    /// Adds a field name to the list of fields that the import sets in this account or group.
    pub(super) fn adds(&mut self, field: &str) {
        if !self.fields.iter().any(|it| it == field) {
            self.fields.push(field.to_owned());
        }
        if self.effect == ObjectImportEffect::Unchanged {
            self.effect = ObjectImportEffect::Updated;
        }
    }
}

/// Creates and updates the accounts of an import.
pub(super) struct AccountImporter {
    pub(super) client: Client,
    pub(super) schema: &'static Schema,
    /// Whether the import changes accounts that exist already.
    pub(super) update: bool,
    /// Values of references whose accounts are known to exist.
    existing: Mutex<HashSet<String>>,
    /// Login names of lines that were rejected because an account has another spelling of them.
    namesakes: Mutex<HashSet<String>>,
    passwords: PasswordRequestLimit,
    /// Whether the account of the last imported line existed already. Then the next account probably exists too, so it
    /// is looked up first. This saves the server from hashing a password that is not needed.
    last_existed: AtomicBool,
}

impl AccountImporter {
    /// Creates an importer. In a dry run, `client` only validates changes.
    pub(super) fn new(
        client: Client,
        schema: &'static Schema,
        update: bool,
        in_flight: usize,
    ) -> Self {
        Self {
            client,
            schema,
            update,
            existing: Mutex::default(),
            namesakes: Mutex::default(),
            passwords: PasswordRequestLimit::up_to(in_flight),
            last_existed: AtomicBool::new(false),
        }
    }

    /// Imports the account of one line, without its references to accounts that do not exist yet.
    pub(super) async fn import(&self, mut line: ParsedAccount) -> ImportLineOutcome {
        match self.import_account(&mut line).await {
            Ok((object, references)) => ImportLineOutcome::Done(object, Box::new(line), references),
            Err(failure) => ImportLineOutcome::of_failure(line.login_name, failure),
        }
    }

    /// Like [`import`](Self::import) with `update`, for a line that has an id exactly if its account exists. So a new one
    /// needs no lookup, and never changes an account that has its name.
    pub(super) async fn import_known(&self, line: ParsedAccount) -> ImportLineOutcome {
        if line.id.is_some() {
            return self.import(line).await;
        }
        match self.send_new(&line).await {
            Ok(account) => {
                let object = ObjectImportResult {
                    effect: ObjectImportEffect::Created,
                    name: account.login_name,
                    fields: fields_of_new(&line),
                    attributes: Vec::new(),
                    content: 0,
                    warnings: account.warnings,
                };
                ImportLineOutcome::Done(object, Box::new(line), Vec::new())
            }
            Err(error) => ImportLineOutcome::of_failure(line.login_name, error.into()),
        }
    }

    async fn import_account(
        &self,
        line: &mut ParsedAccount,
    ) -> Result<(ObjectImportResult, Vec<Attribute>), CommandFailure> {
        let content = content_hash((
            line.new_real_name(),
            line.assign_posix_number,
            &line.attributes,
        ));
        let mut references = self.take_unknown_references(line).await?;
        let (effect, fields, account) = if self.update {
            self.update(line).await?
        } else {
            self.create(line).await?
        };
        if effect == ObjectImportEffect::Unchanged {
            // An import that was interrupted has created the account, but not set its references.
            let missing = line
                .attributes
                .iter()
                .filter(|it| is_missing_reference(self.schema, &account, it));
            references.extend(missing.cloned());
        }
        let mut object = ObjectImportResult {
            effect,
            name: account.login_name.clone(),
            fields,
            attributes: Vec::new(),
            content,
            warnings: account.warnings,
        };
        if effect != ObjectImportEffect::Unchanged {
            object.attributes = account.attributes;
            let is_assigned =
                |it: &Attribute| line.assign_posix_number && it.name == POSIX_NUMBER_NAME;
            object.attributes.retain(|it| !is_assigned(it));
            object.attributes.push(Attribute {
                name: "login_name".to_owned(),
                values: vec![account.login_name],
            });
        }
        Ok((object, references))
    }

    /// Removes the attributes from a line that refer to an account which does not exist, and returns them.
    async fn take_unknown_references(
        &self,
        line: &mut ParsedAccount,
    ) -> Result<Vec<Attribute>, Error> {
        let mut unknown = Vec::new();
        for attribute in line
            .attributes
            .iter()
            .filter(|it| is_reference(self.schema, it))
        {
            for value in &attribute.values {
                if !self.exists(value).await? {
                    unknown.push(attribute.clone());
                    break;
                }
            }
        }
        line.attributes.retain(|it| !unknown.contains(it));
        Ok(unknown)
    }

    /// Whether there is an account with this login name or id.
    pub(super) async fn exists(&self, reference: &str) -> Result<bool, Error> {
        let Ok(reference) = AttributeSyntax::Reference
            .parse(reference)
            .map(|it| it.to_string())
        else {
            return Ok(false);
        };
        if self.existing.lock().contains(&reference) {
            return Ok(true);
        }
        let exists = self
            .account(&AccountName::meant_by(&reference))
            .await?
            .is_some_and(|it| it.login_name == reference || it.id == reference);
        self.existing.lock().extend(exists.then_some(reference));
        Ok(exists)
    }

    /// Runs a request for a line, within the limit for passwords if the line has one.
    async fn paced<T>(&self, line: &ParsedAccount, request: impl Future<Output = T>) -> T {
        if line.password.is_some() {
            self.passwords.run(request).await
        } else {
            request.await
        }
    }

    /// Creates the account of a line, together with its second factors and links.
    async fn send_new(&self, line: &ParsedAccount) -> Result<Account, Error> {
        let new = new_account(line);
        match &line.credentials {
            Some(it) => {
                self.paced(
                    line,
                    self.client.create_with_credentials(new, it.values.clone()),
                )
                .await
            }
            None => self.paced(line, self.client.create_account(new)).await,
        }
    }

    async fn create(&self, line: &ParsedAccount) -> Result<AccountImportResult, CommandFailure> {
        if self.last_existed.load(Ordering::Relaxed) {
            let name = AccountName::Login(line.login_name.clone());
            if let Ok(Some(account)) = self.account(&name).await
                && is_as_new(self.schema, &account, line)
            {
                return Ok((ObjectImportEffect::Unchanged, Vec::new(), account));
            }
            self.last_existed.store(false, Ordering::Relaxed);
        }
        let rejected = match self.send_new(line).await {
            Ok(account) => return Ok((ObjectImportEffect::Created, fields_of_new(line), account)),
            Err(Error::Rejected(rejected)) if rejected.reason == Reason::LoginNameTaken => rejected,
            Err(error) => return Err(error.into()),
        };
        let holder = rejected.metadata.get("account_id");
        let holder = holder.and_then(|id| Uuid::try_parse(id).ok());
        let name = holder.map_or_else(
            || AccountName::Login(line.login_name.clone()),
            AccountName::Id,
        );
        let account = self.account(&name).await?;
        self.check_spelling(line, account.as_ref())?;
        if let Some(account) = account.as_ref().filter(|it| self.kind_differs(it, line)) {
            return Err(other_kind(account));
        }
        let Some(account) = account.filter(|it| is_as_new(self.schema, it, line)) else {
            return Err(rejected.into());
        };
        self.last_existed.store(true, Ordering::Relaxed);
        Ok((ObjectImportEffect::Unchanged, Vec::new(), account))
    }

    /// Updates the account that a line of the import file describes, or creates it. Tries again if another client does
    /// the same at the same time.
    async fn update(&self, line: &ParsedAccount) -> Result<AccountImportResult, CommandFailure> {
        let mut tries = 0;
        loop {
            tries += 1;
            let (made, done, fields) = match self.find(line).await? {
                Some(account) if self.kind_differs(&account, line) => {
                    return Err(other_kind(&account));
                }
                Some(mut account) => {
                    let difference = AccountDiff::of(self.schema, &account, line);
                    let mut fields = difference.fields();
                    let is_same = fields.is_empty();
                    // Factors come first, so that a new password never works without them.
                    if let Some(credentials) = line
                        .credentials
                        .as_ref()
                        .filter(|it| it.replace || !has_factor(self.schema, &account))
                    {
                        fields.push("credentials".to_owned());
                        if !self.client.is_dry_run() {
                            account = self
                                .client
                                .import_credentials(
                                    &AccountName::meant_by(&account.id),
                                    credentials.values.clone(),
                                )
                                .await?;
                        }
                    }
                    if is_same {
                        let effect = if fields.is_empty() {
                            ObjectImportEffect::Unchanged
                        } else {
                            ObjectImportEffect::Updated
                        };
                        return Ok((effect, fields, account));
                    }
                    let changed = self.client.update_account(difference.change(&account));
                    (
                        self.paced(line, changed).await,
                        ObjectImportEffect::Updated,
                        fields,
                    )
                }
                None => {
                    check_new_account(line)?;
                    let created = self.send_new(line).await;
                    (created, ObjectImportEffect::Created, fields_of_new(line))
                }
            };
            match made {
                Ok(account) => return Ok((done, fields, account)),
                Err(Error::Rejected(rejected))
                    if tries < TRIES && is_concurrent_change(done, &rejected.reason) => {}
                Err(error) => return Err(error.into()),
            }
        }
    }

    /// Returns true if the existing account is a person and the import line describes a service account, or the
    /// reverse. If the line of an update does not state a kind, it fits both.
    fn kind_differs(&self, account: &Account, line: &ParsedAccount) -> bool {
        let is_service = account.kind == SERVICE;
        match line.service {
            None if self.update => false,
            Some(_) | None => line.is_new_service() != is_service,
        }
    }

    /// Finds the account that a line of the import file describes, by its id or else by its login name.
    async fn find(&self, line: &ParsedAccount) -> Result<Option<Account>, CommandFailure> {
        if let Some(id) = line.id
            && let Some(account) = self.account(&AccountName::Id(id)).await?
        {
            return Ok(Some(account));
        }
        if line.login_name.is_empty() {
            return Ok(None);
        }
        let name = AccountName::Login(line.login_name.clone());
        let account = self.account(&name).await?;
        self.check_spelling(line, account.as_ref())?;
        Ok(account)
    }

    /// Rejects a line whose login name the account has in another spelling. Where the file comes from, `İnci` and `inci`
    /// may be two people, and neither must get the address or the groups of the other.
    fn check_spelling(
        &self,
        line: &ParsedAccount,
        account: Option<&Account>,
    ) -> Result<(), CommandFailure> {
        let name = normal_name(&line.login_name);
        let fold = |name: &str| AttributeSyntax::LoginName.fold(name);
        let differs = |it: &&Account| it.login_name != name && fold(&it.login_name) == fold(&name);
        let Some(Account { id, .. }) = account.filter(differs) else {
            return Ok(());
        };
        let why = format!(
            "login name `{name}` differs from that of account {id} only in `İ` and `i`; spell it like that account, \
             or choose another one"
        );
        self.namesakes.lock().insert(name);
        Err(CommandFailure::check_failed(
            Reason::LoginNameTaken.into(),
            why,
        ))
    }

    /// Marks the members as unknown whose lines were rejected for their spelling.
    pub(super) fn leave_out_namesakes(&self, groups: &mut [LdifGroup]) {
        let namesakes = self.namesakes.lock();
        for group in groups.iter_mut().filter(|_| !namesakes.is_empty()) {
            let is_namesake = |name: &mut String| namesakes.contains(&normal_name(name));
            group
                .members
                .extend(group.line.members.extract_if(.., is_namesake));
        }
    }

    pub(super) async fn account(&self, name: &AccountName) -> Result<Option<Account>, Error> {
        match self.client.get_account(name, Read::Linearizable).await {
            Ok(account) => Ok(Some(account)),
            Err(Error::Rejected(rejected)) if rejected.reason == Reason::AccountNotFound => {
                Ok(None)
            }
            Err(error) => Err(error),
        }
    }
}

/// Whether a change was refused because another client has created, changed or deleted the account meanwhile.
fn is_concurrent_change(done: ObjectImportEffect, reason: &Reason) -> bool {
    match done {
        ObjectImportEffect::Created => *reason == Reason::LoginNameTaken,
        ObjectImportEffect::Updated => {
            [Reason::EtagMismatch, Reason::AccountNotFound].contains(reason)
        }
        ObjectImportEffect::Unchanged => false,
    }
}

/// Fails if a line of the import file lacks the fields that a new account needs. Called when an update finds no account
/// for the line.
fn check_new_account(line: &ParsedAccount) -> Result<(), CommandFailure> {
    if line.id.is_none() && line.login_name.is_empty() {
        let why = "the line has neither an id nor a login_name";
        return Err(CommandFailure::check_failed(Cause::InvalidLine, why));
    }
    let why = match (line.id, line.stated_real_name()) {
        (Some(id), _) if line.login_name.is_empty() => {
            format!("there is no account {id}, and the line has no login_name to make one")
        }
        // Without a name and a password, the line is more likely a change with a mistyped login name.
        (_, None) if line.password.is_none() && line.password_hash.is_none() => format!(
            "there is no account with the login name `{}`, and the line has no real_name to make one",
            line.login_name
        ),
        (_, _) => return Ok(()),
    };
    Err(CommandFailure::check_failed(
        Cause::Reason(Reason::AccountNotFound),
        why,
    ))
}

/// Failure for an import line whose login name belongs to an existing account with other values.
/// Uses the same message as the server.
pub(super) fn already_exists(account: &Account) -> CommandFailure {
    CommandFailure::check_failed(
        Reason::LoginNameTaken.into(),
        format!(
            "login name `{}` already belongs to account {}; choose another one",
            account.login_name, account.id
        ),
    )
}

fn other_kind(account: &Account) -> CommandFailure {
    let Account {
        login_name,
        id,
        kind,
        ..
    } = account;
    CommandFailure::check_failed(
        Cause::KindDiffers,
        format!(
            "login name `{login_name}` belongs to account {id} of the kind {kind}, and a kind never changes; \
             choose another name, or give that kind"
        ),
    )
}

/// Returns the names of all fields that an account gets if this line of the import file creates it.
fn fields_of_new(line: &ParsedAccount) -> Vec<String> {
    let attributes = line.attributes.iter().map(|it| it.name.as_str());
    let number = line.assign_posix_number.then_some(POSIX_NUMBER_NAME);
    let has_password = line.password.is_some() || line.password_hash.is_some();
    let names = ["login_name", "real_name"].into_iter().chain(attributes);
    let names = names
        .chain(number)
        .chain(has_password.then_some("password"))
        .chain(line.credentials.as_ref().map(|_| "credentials"));
    names.map(str::to_owned).collect()
}

fn new_account(line: &ParsedAccount) -> NewAccount {
    NewAccount {
        login_name: line.login_name.clone(),
        real_name: line.new_real_name(),
        service: line.is_new_service(),
        attributes: line.attributes.clone(),
        assign_posix_number: line.assign_posix_number,
        password: line.password.clone().map(Password::from),
        password_hash: line.password_hash.clone().map(Password::from),
        request_id: None,
    }
}
