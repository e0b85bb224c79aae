//! Imports single lines: creates the account of a line, updates it, or finds it unchanged.
//!
//! A *line* is the record of one account in the file. A *reference* is an attribute that names
//! another account, such as `manager`. A *sync* is an import that makes the directory follow a
//! source; it has matched its lines to accounts in advance.
//!
//! A line passes through these methods, each of which adds one concern:
//!
//! 1. `import_account` sets aside references to missing accounts, and builds the result.
//! 2. `write_with_mfa` keeps MFA in force.
//! 3. `write` leaves out a password that is not acceptable.
//! 4. `write_as_given` calls `create`, `update` or, in a sync, `update_partially`.

mod mfa;
mod partial;

use std::{
    collections::HashSet,
    sync::atomic::{AtomicBool, Ordering},
};

use parking_lot::Mutex;
use quorid_api::{
    Account, AccountName, Attribute, Client, Error as ApiError, NewAccount, Password, Read, Reason,
    proto::{ImportCredentialsRequest, import_credentials_request::Person},
};
use quorid_directory::{AttributeSyntax, FORMER_SUBJECT, Schema};
use quorid_formats::{
    SERVICE,
    account::{POSIX_NUMBER_NAME, ParsedAccount},
    entries::{LdifGroup, stored_username},
};
use uuid::Uuid;

pub(super) use self::mfa::MfaGroup;
use super::{
    Import,
    difference::{
        AccountDiff, has_factor, is_missing_reference, is_reference, matches_new_account,
    },
    ledger::content_hash,
    pace::PasswordRequestLimit,
    refusal::ReleasedValues,
    report::{Effect, ImportResult, Rejection},
    sync::{PrivilegedRules, Writer, access_warning},
};
use crate::{
    Error, ErrorKind, Result,
    model::{
        names::{single_value, values},
        requests::{find_account, first_account_where},
    },
};

/// Maximum number of attempts to import a line whose account is changed by other clients at the
/// same time.
pub(super) const ATTEMPTS_MAX: usize = 8;

/// Result of importing one line.
pub(super) enum LineOutcome {
    /// The account was imported: the result, the line, and its references that are not set yet.
    Done(ImportResult, Box<ParsedAccount>, Vec<Attribute>),
    /// A line cannot be imported.
    Rejected(Rejection),
    /// Importing the line failed in a way that stops the whole import.
    Stopped(Error),
}

/// Result of importing a line: its effect, the names of the fields that the line sets, and the
/// account.
type AccountImportResult = (Effect, Vec<String>, Account);

/// Creates and updates the accounts of an import.
pub(super) struct AccountImporter {
    pub(super) client: Client,
    pub(super) schema: Schema,
    /// Whether the import changes accounts that exist already.
    pub(super) update: bool,
    /// Whether a permission error rejects only its line. Otherwise it stops the import.
    pub(super) skips_denied: bool,
    /// Rules of privileged groups. No change may make an existing account match one.
    pub(super) privileged_rules: PrivilegedRules,
    /// The rules by which a sync's source writes accounts; `None` in a plain import. In a sync, a
    /// line has an id if and only if its account exists.
    pub(super) writer: Option<Writer>,
    /// The unique values that a sync has removed from their holders, so that others can get them.
    pub(super) released: ReleasedValues,
    /// The group for users whose MFA methods could not be imported.
    pub(super) mfa_group: MfaGroup,
    /// Values of references whose accounts are known to exist.
    valid_references: Mutex<HashSet<String>>,
    /// Usernames of lines that were rejected because another account has them, in any spelling.
    namesakes: Mutex<HashSet<String>>,
    passwords: PasswordRequestLimit,
    /// Whether the previous line's account already existed. If so, the next one probably does too,
    /// and looking it up first saves the server from hashing a password needlessly.
    last_existed: AtomicBool,
}

impl AccountImporter {
    /// Creates an importer.
    pub(super) fn new(import: &Import) -> Self {
        Self {
            client: import.client.clone(),
            schema: import.schema.clone(),
            update: import.update,
            skips_denied: import.skips_denied,
            privileged_rules: PrivilegedRules::default(),
            writer: None,
            released: ReleasedValues::new(),
            mfa_group: MfaGroup::Shared(tokio::sync::Mutex::default()),
            valid_references: Mutex::default(),
            namesakes: Mutex::default(),
            passwords: PasswordRequestLimit::up_to(import.in_flight),
            last_existed: AtomicBool::new(false),
        }
    }

    pub(super) fn is_sync(&self) -> bool {
        self.writer.is_some()
    }

    /// The outcome of a failed line. A failure that concerns more than this line stops the import,
    /// because other lines would fail too.
    pub(super) fn failed(&self, username: String, failure: Error) -> LineOutcome {
        Rejection::from_error(username, failure, self.skips_denied)
            .map_or_else(LineOutcome::Stopped, LineOutcome::Rejected)
    }

    /// Imports the account of one line, without its references to accounts that do not exist yet.
    pub(super) async fn import(&self, mut line: ParsedAccount) -> LineOutcome {
        match self.import_account(&mut line).await {
            Ok((result, references)) => LineOutcome::Done(result, Box::new(line), references),
            Err(failure) => self.failed(line.login_name, failure),
        }
    }

    async fn import_account(
        &self,
        line: &mut ParsedAccount,
    ) -> Result<(ImportResult, Vec<Attribute>)> {
        let content = content_hash((
            line.new_full_name(),
            line.assign_posix_number,
            &line.attributes,
        ));
        // References to accounts that do not exist yet are set after all lines.
        let mut references = self.take_unknown_references(line).await?;
        let (mut effect, mut fields, account) = self.write_with_mfa(line).await?;
        // A sync does not report the attributes in which it keeps its own state.
        if let Some(writer) = &self.writer {
            fields.retain(|field| !writer.is_bookkeeping(field));
            if fields.is_empty() {
                effect = Effect::Unchanged;
            }
        }
        if effect == Effect::Unchanged {
            // An interrupted import may have created the account without setting its references.
            let missing = line
                .attributes
                .iter()
                .filter(|attribute| is_missing_reference(&self.schema, &account, attribute));
            references.extend(missing.cloned());
        }
        let mut result = ImportResult {
            id: account.id,
            real_name: account.real_name,
            content,
            ..ImportResult::new(effect, account.login_name.clone(), fields)
        };
        // The plan of a sync has its own warnings.
        if !self.is_sync() {
            result.warning = access_warning(&self.schema, line, &account.attributes);
        }
        if effect != Effect::Unchanged {
            // A dry run checks these attributes for conflicts between lines, so they include the
            // username, but not a POSIX number that the server chooses.
            result.attributes = account.attributes;
            if line.assign_posix_number {
                let attributes = &mut result.attributes;
                attributes.retain(|attribute| attribute.name != POSIX_NUMBER_NAME);
            }
            let username = single_value("login_name", &account.login_name);
            result.attributes.push(username);
        }
        Ok((result, references))
    }

    /// Writes the account of a line, without its password if that is a digest or too weak.
    async fn write(&self, line: &mut ParsedAccount) -> Result<AccountImportResult> {
        // `why` is the reason to leave the password out. Any other result of the write is final.
        let why = if line.has_digest_as_password() {
            "it looks like a hash without a scheme; put hashes in password_hash, with their scheme prefix"
                .to_owned()
        } else {
            match self.write_as_given(line).await {
                Err(error) if self.can_retry_without_password(&error) => error.message,
                result => return result,
            }
        };
        // If anonymous writes are allowed, anyone could take over an account without a password.
        if !self.client.leader_status().await?.denies_anonymous_writes {
            let why = format!("the password is not accepted: {why}");
            return Err(Error::refused(Reason::WeakPassword, why));
        }
        line.drop_password();
        let (effect, fields, account) = self.write_as_given(line).await?;
        // There is nothing to report if the account has a password that the line does not replace.
        if !account.has_password {
            line.left_out
                .push(format!("the password was left out: {why}"));
        } else if line.replaces_password {
            line.left_out.push(format!(
                "the password was left out, and the old one still works: {why}"
            ));
        }
        Ok((effect, fields, account))
    }

    fn can_retry_without_password(&self, error: &Error) -> bool {
        error.is_rejection(&Reason::WeakPassword)
            || (self.is_sync() && error.is_rejection(&Reason::InvalidPasswordHash))
    }

    /// Writes a line with whatever password it has, in the way that the kind of import requires.
    async fn write_as_given(&self, line: &mut ParsedAccount) -> Result<AccountImportResult> {
        if let Some(writer) = &self.writer {
            self.update_partially(writer, line).await
        } else if self.update {
            self.update(line).await
        } else {
            self.create(line).await
        }
    }

    /// Removes the attributes from a line that refer to an account which does not exist, and
    /// returns them.
    async fn take_unknown_references(
        &self,
        line: &mut ParsedAccount,
    ) -> Result<Vec<Attribute>, ApiError> {
        let mut unknown = Vec::new();
        let attributes = line.attributes.iter();
        for attribute in attributes.filter(|attribute| is_reference(&self.schema, attribute)) {
            for value in &attribute.values {
                if !self.exists(value).await? {
                    unknown.push(attribute.clone());
                    break;
                }
            }
        }
        line.attributes
            .retain(|attribute| !unknown.contains(attribute));
        line.deferred
            .extend(unknown.iter().map(|attribute| attribute.name.clone()));
        Ok(unknown)
    }

    /// Whether there is an account with this username or id.
    pub(super) async fn exists(&self, reference: &str) -> Result<bool, ApiError> {
        let Ok(reference) = AttributeSyntax::Reference.parse(reference) else {
            return Ok(false);
        };
        let reference = reference.to_string();
        if self.valid_references.lock().contains(&reference) {
            return Ok(true);
        }
        let exists = self
            .account(&AccountName::meant_by(&reference))
            .await?
            .is_some_and(|account| account.login_name == reference || account.id == reference);
        if exists {
            self.valid_references.lock().insert(reference);
        }
        Ok(exists)
    }

    /// Runs a request for a line, within the limit for passwords if the line has one.
    async fn with_password_limit<T>(
        &self,
        line: &ParsedAccount,
        request: impl Future<Output = T>,
    ) -> T {
        if line.password.is_some() {
            self.passwords.run(request).await
        } else {
            request.await
        }
    }

    /// Creates the account of a line, together with its MFA methods and links.
    async fn send_new(&self, line: &ParsedAccount) -> Result<Account, ApiError> {
        let mut new = new_account(line);
        if let Some(writer) = &self.writer {
            new.attributes.extend(writer.initial_ownership(line));
        }
        let Some(credentials) = &line.credentials else {
            let request = self.client.create_account(new);
            return self.with_password_limit(line, request).await;
        };
        let credentials = credentials.values.clone();
        let request = self.client.create_with_credentials(new, credentials);
        self.with_password_limit(line, request).await
    }

    /// Creates the account of a line. An existing account counts as unchanged if it matches the
    /// line, and is an error otherwise.
    async fn create(&self, line: &ParsedAccount) -> Result<AccountImportResult> {
        if self.last_existed.load(Ordering::Relaxed) {
            let name = AccountName::Login(line.login_name.clone());
            if let Ok(Some(account)) = self.account(&name).await
                && matches_new_account(&self.schema, &account, line)
            {
                return Ok((Effect::Unchanged, Vec::new(), account));
            }
            self.last_existed.store(false, Ordering::Relaxed);
        }
        let rejected = match self.send_new(line).await {
            Ok(account) => return Ok((Effect::Created, fields_of_new(line), account)),
            Err(ApiError::Rejected(rejected)) if rejected.reason == Reason::LoginNameTaken => {
                rejected
            }
            Err(error) => return Err(error.into()),
        };
        // The username is taken. That is no error if an earlier run has imported this line.
        let holder = rejected.metadata.get("account_id");
        let name = match holder.and_then(|id| Uuid::try_parse(id).ok()) {
            Some(id) => AccountName::Id(id),
            None => AccountName::Login(line.login_name.clone()),
        };
        let account = self.account(&name).await?;
        self.check_spelling(line, account.as_ref())?;
        if let Some(account) = &account
            && self.kind_differs(account, line)
        {
            return Err(kind_mismatch_error(account));
        }
        let Some(account) =
            account.filter(|account| matches_new_account(&self.schema, account, line))
        else {
            return Err(ApiError::from(rejected).into());
        };
        self.last_existed.store(true, Ordering::Relaxed);
        Ok((Effect::Unchanged, Vec::new(), account))
    }

    /// Updates the account that a line of the import file describes, or creates it. Tries again if
    /// another client does the same at the same time.
    async fn update(&self, line: &ParsedAccount) -> Result<AccountImportResult> {
        let mut tries = 0;
        loop {
            tries += 1;
            let (result, effect, fields) = match self.find(line).await? {
                Some(account) if self.kind_differs(&account, line) => {
                    return Err(kind_mismatch_error(&account));
                }
                Some(mut account) => {
                    let difference = match &self.writer {
                        Some(writer) => writer.diff(&account, line),
                        None => AccountDiff::new(&self.schema, &account, line)
                            .preserving_holds(&self.schema, &account),
                    };
                    let mut fields = difference.fields();
                    let needs_update_request = !fields.is_empty();
                    // Import MFA methods first, so that a new password never works without them.
                    if let Some(credentials) = &line.credentials
                        && (credentials.replace || !has_factor(&self.schema, &account))
                    {
                        fields.push("credentials".to_owned());
                        if !self.client.is_dry_run() {
                            let name = AccountName::meant_by(&account.id);
                            let request = ImportCredentialsRequest {
                                person: Some(Person::Account(name.to_string())),
                                credentials: Some(credentials.values.clone()),
                                ..ImportCredentialsRequest::default()
                            };
                            account = self.client.call(request).await?;
                        }
                    }
                    if fields.is_empty() {
                        return Ok((Effect::Unchanged, fields, account));
                    }
                    if !needs_update_request {
                        // Only the MFA methods have changed.
                        return Ok((Effect::Updated, fields, account));
                    }
                    let change = self
                        .privileged_rules
                        .check(&self.client, &self.schema, difference.change(&account))
                        .await?;
                    let request = self.client.update_account(change);
                    let result = self.with_password_limit(line, request).await;
                    (result, Effect::Updated, fields)
                }
                None => {
                    check_new_account(line)?;
                    let created = self.send_new(line).await;
                    (created, Effect::Created, fields_of_new(line))
                }
            };
            match result {
                Ok(account) => return Ok((effect, fields, account)),
                Err(ApiError::Rejected(rejected))
                    if tries < ATTEMPTS_MAX && is_concurrent_change(effect, &rejected.reason) => {}
                Err(error) => return Err(error.into()),
            }
        }
    }

    /// Returns true if the existing account is a user and the import line describes a service
    /// account, or the reverse. If the line of an update does not state a kind, it matches both.
    fn kind_differs(&self, account: &Account, line: &ParsedAccount) -> bool {
        let matches_both = self.update && line.service.is_none();
        !matches_both && line.is_new_service() != (account.kind == SERVICE)
    }

    /// Finds the account that a line of the import file describes, by its id, by its id at another
    /// server, or else by its username.
    async fn find(&self, line: &ParsedAccount) -> Result<Option<Account>> {
        if self.is_sync() {
            // The planner has already matched the line. Ignore an account that has taken the
            // username since.
            let Some(id) = line.id else { return Ok(None) };
            let name = AccountName::Id(id);
            let account = self.client.get_account(&name, Read::Linearizable).await?;
            return Ok(Some(account));
        }
        if let Some(id) = line.id
            && let Some(account) = self.account(&AccountName::Id(id)).await?
        {
            return Ok(Some(account));
        }
        if let Some(subject) = self.foreign_subject(line) {
            let attribute = self.schema.name(FORMER_SUBJECT).name;
            let filter = format!("{attribute}={}", serde_json::Value::from(subject));
            if let Some(account) = first_account_where(&self.client, &filter).await? {
                self.check_subject(line, &account)?;
                return Ok(Some(account));
            }
        }
        if line.login_name.is_empty() {
            return Ok(None);
        }
        let name = AccountName::Login(line.login_name.clone());
        let account = self.account(&name).await?;
        self.check_spelling(line, account.as_ref())?;
        if let Some(account) = &account {
            self.check_subject(line, account)?;
        }
        Ok(account)
    }

    /// The id that a record has at another identity server.
    fn foreign_subject<'a>(&self, line: &'a ParsedAccount) -> Option<&'a str> {
        if !line.is_foreign {
            return None;
        }
        let subjects = values(&line.attributes, &self.schema.name(FORMER_SUBJECT).name);
        subjects.first().map(|subject| subject.trim())
    }

    /// Rejects a record from another server if the account was not imported from it: anyone could
    /// have signed up there with the same username.
    fn check_subject(&self, line: &ParsedAccount, account: &Account) -> Result {
        let Some(subject) = self.foreign_subject(line) else {
            return Ok(());
        };
        let attribute = self.schema.name(FORMER_SUBJECT).name;
        if values(&account.attributes, &attribute) == [subject] {
            return Ok(());
        }
        let why = format!(
            "the account `{}` does not come from the record `{subject}`; if you are sure that they \
             are the same user, set the account's {attribute} to that value",
            account.login_name
        );
        Err(Error::refused(Reason::LoginNameTaken, why))
    }

    /// Rejects a line whose username differs from the account's only in spelling. In the source
    /// system, `İnci` and `inci` may be two users, and neither must get the other's email address
    /// or groups.
    fn check_spelling(&self, line: &ParsedAccount, account: Option<&Account>) -> Result {
        let name = stored_username(&line.login_name);
        let fold = |name: &str| AttributeSyntax::LoginName.fold(name);
        let differs =
            |other: &&Account| other.login_name != name && fold(&other.login_name) == fold(&name);
        let Some(Account { id, .. }) = account.filter(differs) else {
            return Ok(());
        };
        let why = format!(
            "username `{name}` differs from the username of account {id} only in `İ` and `i`; use \
             that account's spelling, or choose another username"
        );
        self.namesakes.lock().insert(name);
        Err(Error::refused(Reason::LoginNameTaken, why))
    }

    /// Keeps groups from getting the wrong user, where [`Self::check_spelling`] has rejected a
    /// member's line. Moves such members from `group.line.members`, which are added, to
    /// `group.members`, which are reported as unknown.
    pub(super) fn leave_out_namesakes(&self, groups: &mut [LdifGroup]) {
        let namesakes = self.namesakes.lock();
        if namesakes.is_empty() {
            return;
        }
        for group in groups {
            let is_namesake = |name: &mut String| namesakes.contains(&stored_username(name));
            group
                .members
                .extend(group.line.members.extract_if(.., is_namesake));
        }
    }

    pub(super) async fn account(&self, name: &AccountName) -> Result<Option<Account>, ApiError> {
        find_account(&self.client, name).await
    }
}

/// Whether a change was rejected because another client has created, changed or deleted the account
/// meanwhile.
fn is_concurrent_change(effect: Effect, reason: &Reason) -> bool {
    match effect {
        Effect::Created => *reason == Reason::LoginNameTaken,
        Effect::Updated => [Reason::EtagMismatch, Reason::AccountNotFound].contains(reason),
        Effect::Unchanged => false,
    }
}

/// Fails if a line of the import file is missing the fields that a new account needs. Called when
/// an update finds no account for the line.
fn check_new_account(line: &ParsedAccount) -> Result {
    if line.id.is_none() && line.login_name.is_empty() {
        let why = "the line has neither an id nor a username";
        return Err(Error::new(ErrorKind::InvalidLine, why));
    }
    let why = match (line.id, line.stated_full_name()) {
        (Some(id), _) if line.login_name.is_empty() => {
            format!("there is no account {id}, and the line has no username to create one")
        }
        // Without a name and a password, the line is more likely a change with a mistyped username.
        (_, None) if !line.states_password() => format!(
            "there is no account with the username `{}`, and the line has no full name to create one",
            line.login_name
        ),
        (_, _) => return Ok(()),
    };
    Err(Error::refused(Reason::AccountNotFound, why))
}

/// Failure for an import line whose username belongs to an existing account with other values.
/// Uses the same message as the server.
pub(super) fn already_exists(account: &Account) -> Error {
    let why = format!(
        "username `{}` already belongs to account {}; choose another one",
        account.login_name, account.id
    );
    Error::refused(Reason::LoginNameTaken, why)
}

fn kind_mismatch_error(account: &Account) -> Error {
    let why = format!(
        "username `{}` belongs to account {} of kind {}, and the kind cannot be changed; choose \
         another name, or specify that kind",
        account.login_name, account.id, account.kind
    );
    Error::new(ErrorKind::KindDiffers, why)
}

/// Returns the names of all fields that an account gets if this line of the import file creates it.
fn fields_of_new(line: &ParsedAccount) -> Vec<String> {
    let attributes = line
        .attributes
        .iter()
        .map(|attribute| attribute.name.as_str());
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
        real_name: line.new_full_name(),
        service: line.is_new_service(),
        attributes: line.attributes.clone(),
        assign_posix_number: line.assign_posix_number,
        password: line.password.clone().map(Password::from),
        password_hash: line.password_hash.clone().map(Password::from),
        request_id: None,
    }
}
