//! Checks an account's password for a client, and hashes new passwords.

use quorid_directory::{
    AttributeEdit, AttributeValue, ClearTextPassword, DirectoryObject, LOGIN_NAME, MAIL, ObjectId,
    ObjectSelector, ObjectView as _, PasswordContext, PlantedBug, Principal, REAL_NAME,
    StateView as _, StoredHash, has_second_factor, is_planted,
};
use quorid_passwords::{PasswordHashPriority, PasswordHashingError, Scope};
use quorid_runtime::access::AccessDenied;

use crate::{
    AtRevision, Caller, DirectoryService, FailedLoginCounts, ReadConsistency, ServiceError,
    VisibleObject,
    authentication::{guard::LoginAttempt, usernames::find_by_username_or_alias},
    permissions::visibility::Visibility,
};

/// The service's operations for checking, hashing and resetting passwords.
#[derive(Clone, Copy)]
pub struct Passwords<'a> {
    pub(super) service: &'a DirectoryService,
    pub(super) state: &'a super::State,
}

impl DirectoryService {
    /// Returns the operations for checking, hashing and resetting passwords.
    #[must_use]
    pub fn passwords(&self) -> Passwords<'_> {
        Passwords {
            service: self,
            state: &self.authentication,
        }
    }
}

impl Passwords<'_> {
    /// Verifies the password of an account. Returns the account if the password is correct and the
    /// account may log in.
    ///
    /// If unauthenticated clients may not read the directory, a missing account causes the same
    /// error, after the same time, as a wrong password. Only admins learn that the account is
    /// missing.
    pub async fn check_password(
        self,
        caller: &Caller,
        selector: &ObjectSelector,
        password: ClearTextPassword,
        consistency: ReadConsistency,
    ) -> Result<AtRevision<VisibleObject>, ServiceError> {
        self.service.wait_until_fresh(caller, consistency).await?;
        let view = self.service.node.read()?;
        let revision = view.revision()?;
        // A name that is no username may still be a login alias.
        let found = match (view.find(selector)?, selector) {
            (Err(missing), ObjectSelector::Username(name)) => {
                find_by_username_or_alias(&view, name)?.ok_or(missing)
            }
            (found, _) => found,
        };
        let may_reveal_missing = self.service.access.anonymous_can_read() || caller.admin.is_some();
        if let Err(missing) = &found
            && may_reveal_missing
        {
            return Err(ServiceError::rejected(missing.clone(), revision));
        }
        // Without a stored hash, the check below takes the usual time and fails.
        let verifier = match &found {
            Ok(account) if self.may_log_in(account) => view.verifier(&account.id)?,
            Ok(_) | Err(_) => None,
        };
        let visibility = Visibility::all(view.schema());
        drop(view);
        let attempt = LoginAttempt {
            caller,
            selector,
            account: found.as_ref().ok(),
            passwords: &[&password],
            verifier: verifier.clone(),
            is_proven: false,
        };
        let is_correct = self.verify_password(attempt).await?;
        let account = match found {
            Ok(account) if is_correct => account,
            Ok(_) | Err(_) => return Err(AccessDenied::WrongPassword.into()),
        };
        let id = account.id;
        let principal = Principal::Account {
            id,
            password: account.password_version.unwrap_or(revision),
        };
        self.service
            .factors()
            .check_password_is_enough(caller, &principal)?;
        self.service.accounts().record_login(caller, id).await?;
        self.service.logins().password_accepted(caller, id);
        // Storing a new hash changes the account, so the response then shows the changed one.
        let rehash = self.rehash_if_outdated(caller, &account, password, verifier);
        if let Some(rehashed) = rehash.await {
            return Ok(rehashed);
        }
        let value = self.service.with_references(visibility.show(account))?;
        Ok(AtRevision { value, revision })
    }

    /// Takes as long as a password check, so that the response time does not reveal that there was
    /// no password to check.
    pub(crate) async fn simulate_check(
        self,
        password: ClearTextPassword,
        priority: PasswordHashPriority,
        scope: Scope<'_>,
    ) -> Result<(), ServiceError> {
        self.state
            .passwords
            .verify(password, None, priority, scope)
            .await?;
        Ok(())
    }

    /// Whether the account may log in now: it is not disabled, and the current time is within its
    /// period of validity.
    pub(crate) fn may_log_in(self, account: &DirectoryObject) -> bool {
        account.may_log_in(self.service.clock.now()) || is_planted(PlantedBug::DisabledLogsIn)
    }

    /// Returns the numbers of failed logins at this server.
    #[must_use]
    pub fn failed_logins(self) -> FailedLoginCounts {
        self.state.guard.failed_logins()
    }

    /// Number of passwords that this server is hashing or that wait to be hashed.
    #[must_use]
    pub fn passwords_in_flight(self) -> usize {
        self.state.passwords.in_flight()
    }

    /// Minimum length of a new password for this account, or for a new one, in characters.
    #[must_use]
    pub fn length_min(self, account: Option<&DirectoryObject>) -> usize {
        self.state
            .passwords
            .length_min(account.is_some_and(has_second_factor))
    }

    /// Checks that a new password is hard to guess, and hashes it. In a dry run, returns a
    /// placeholder for the hash. The password is compared with the account's current names, and
    /// with those that `edits` give it.
    pub(crate) async fn hash_new_password(
        self,
        caller: &Caller,
        password: ClearTextPassword,
        current: Option<&DirectoryObject>,
        edits: &[AttributeEdit],
    ) -> Result<StoredHash, ServiceError> {
        let names = |attribute| -> Vec<&str> {
            let edits = edits.iter().filter(|edit| edit.attribute == attribute);
            let new = edits.flat_map(|edit| edit.action.values());
            let current = current.iter().flat_map(|account| account.values(attribute));
            new.chain(current)
                .filter_map(AttributeValue::as_text)
                .collect()
        };
        let sso = self.service.node.read()?.sso_configuration()?;
        let site_name = sso.map(|sso| sso.appearance.name).unwrap_or_default();
        let context = PasswordContext {
            usernames: names(LOGIN_NAME),
            full_names: names(REAL_NAME),
            emails: names(MAIL),
            site_name: &site_name,
        };
        password
            .check_strength(self.length_min(current), &context)
            .map_err(PasswordHashingError::Weak)?;
        if caller.dry_run {
            return Ok(self.state.passwords.placeholder());
        }
        let priority = PasswordHashPriority::for_new_password(&caller.address);
        // A new account has no id yet, so the usernames identify the account to the hash pool.
        let usernames = context.usernames.join(" ");
        let scope = caller.scope(usernames.as_bytes());
        Ok(self.state.passwords.hash(password, priority, scope).await?)
    }

    /// Whether a password matches a hash that the client has set itself. This is not a login, so a
    /// mismatch does not count as a failure.
    pub(crate) async fn matches(
        self,
        caller: &Caller,
        account: ObjectId,
        password: ClearTextPassword,
        hash: Option<StoredHash>,
    ) -> Result<bool, ServiceError> {
        let priority = PasswordHashPriority::for_new_password(&caller.address);
        let scope = caller.scope(account.as_bytes());
        let passwords = &self.state.passwords;
        Ok(passwords.verify(password, hash, priority, scope).await?)
    }
}
