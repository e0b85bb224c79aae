//! Sources of users: reads and changes them, and checks passwords at LDAP sources.
//!
//! A *source* is an HR file or an LDAP server from which users are synced.

use std::{
    collections::HashMap,
    sync::{Arc, OnceLock, atomic::AtomicBool},
};

use parking_lot::Mutex;
use quorid_directory::{
    ClearTextPassword, DirectoryObject, FeatureLevel, LdapSource, ObjectId, Operation,
    PasswordSource, RequestId, Revision, Schema, SourceStep, StateView as _, SyncSource,
    lacks_stored_password,
};
use quorid_runtime::{
    seams::BoxFuture,
    turns::{SEARCHES, turn},
};
use tokio::sync::Semaphore;
use tracing::warn;
use zeroize::Zeroizing;

use crate::{AtRevision, Caller, DirectoryService, ServiceError};

/// Maximum number of password checks that one server runs at one source at the same time.
const BINDS_MAX: usize = 64;
/// Number of objects that a search reads at once.
const OBJECTS_PER_VIEW: usize = 256;

/// A source's answer to a user's password.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BindOutcome {
    /// The user can log in.
    Accepted,
    /// The password is right, but it has expired or must be changed first.
    PasswordExpired,
    /// The password is wrong, or the source denies the login for another reason, possibly
    /// regardless of the password.
    Denied,
}

/// The client for LDAP sources. The service itself speaks no wire format.
pub trait SourceClient: Send + Sync {
    /// Checks the settings without any request. An error has the name of a setting and the cause.
    fn validate(&self, source: &LdapSource, schema: &Schema) -> Result<(), (&'static str, String)>;

    /// Reads users at every URL, and returns a line about each. An error says which one fails, and
    /// why.
    fn test<'a>(
        &'a self,
        source: &'a LdapSource,
        secret: &'a str,
    ) -> BoxFuture<'a, Result<Vec<String>, String>>;

    /// Binds as the entry whose immutable ID is `key`, if it is a user of the source. `secret` is
    /// the password of the source's service account. An error says why no server is reachable.
    /// `is_sent` is set before the password is sent, which happens at most once.
    fn bind<'a>(
        &'a self,
        source: &'a LdapSource,
        secret: &'a str,
        key: &'a str,
        password: &'a str,
        is_sent: &'a AtomicBool,
    ) -> BoxFuture<'a, Result<BindOutcome, String>>;
}

#[derive(Default)]
pub(crate) struct State {
    client: OnceLock<Box<dyn SourceClient>>,
    /// Limits concurrent binds for each source by name, so that a hanging source does not block the
    /// others.
    binds: Mutex<HashMap<String, Arc<Semaphore>>>,
}

/// The service's operations for the sources of users.
#[derive(Clone, Copy)]
pub struct Sources<'a> {
    service: &'a DirectoryService,
}

impl DirectoryService {
    /// Returns the operations for the sources of users.
    #[must_use]
    pub fn sources(&self) -> Sources<'_> {
        Sources { service: self }
    }
}

impl<'a> Sources<'a> {
    /// Sets the client for LDAP sources. Only the first call has an effect.
    pub fn set_client(self, client: Box<dyn SourceClient>) {
        self.service.sources.client.get_or_init(|| client);
    }

    /// Returns the client for LDAP sources.
    pub fn client(self) -> Result<&'a dyn SourceClient, ServiceError> {
        let client = self.service.sources.client.get();
        client
            .map(Box::as_ref)
            .ok_or(ServiceError::SourceUnavailable)
    }

    /// Decrypts the password of a source's service account; empty if it reads anonymously.
    pub fn bind_password(self, source: &LdapSource) -> Result<Zeroizing<String>, &'static str> {
        if source.bind_dn.is_empty() {
            return Ok(Zeroizing::default());
        }
        let secret = self.service.sso().site_secret(&source.secret);
        secret.ok_or("this server cannot decrypt the bind password; set it again")
    }

    /// Returns the sources as this server knows them.
    pub fn stored(self) -> Result<Vec<SyncSource>, ServiceError> {
        Ok(self.service.node.read()?.sources()?)
    }

    /// Whether an LDAP source checks the passwords of some users.
    pub fn has_ldap(self) -> Result<bool, ServiceError> {
        let sources = self.stored()?;
        Ok(sources.iter().any(|source| source.settings.ldap.is_some()))
    }

    /// Whether the feature level is high enough for changes that expect a version.
    pub fn has_versions(self) -> Result<bool, ServiceError> {
        Ok(self.service.node.read()?.level()? >= FeatureLevel::SAFE_DEFAULTS)
    }

    /// Returns the current sources to an admin.
    pub async fn current(
        self,
        caller: &Caller,
    ) -> Result<AtRevision<Vec<SyncSource>>, ServiceError> {
        let what = "reading the sources";
        let view = self.service.read_as_admin(caller, what).await?;
        AtRevision::read_from(&view, view.sources()?)
    }

    /// Returns the sorted usernames of a source's enabled users who have no stored password.
    /// The caller must be authorized.
    pub async fn users_without_stored_password(
        self,
        caller: &Caller,
        source: &str,
    ) -> Result<Vec<String>, ServiceError> {
        let now = self.service.clock.now();
        let mut names = Vec::new();
        let mut next = Some(ObjectId::from_bytes([0; 16]));
        while let Some(after) = next {
            turn(&SEARCHES, caller.source()).await;
            let view = self.service.node.read()?;
            let users = view.objects_after(&after, OBJECTS_PER_VIEW)?;
            next = users.last().map(|last| last.id);
            for user in users.iter().filter(|user| user.may_log_in(now)) {
                if lacks_stored_password(&view, user, source)? {
                    names.push(user.username().to_owned());
                }
            }
        }
        names.sort();
        Ok(names)
    }

    /// Makes an admin's change, and returns its revision.
    pub async fn change(
        self,
        caller: &Caller,
        mut step: SourceStep,
        request: Option<RequestId>,
    ) -> Result<Revision, ServiceError> {
        let what = "changing a source";
        // Servers of the previous release know no `Create`.
        let is_old_level = self.service.node.read()?.level()? < FeatureLevel::SAFE_DEFAULTS;
        if is_old_level && let SourceStep::Create(settings) = &step {
            step = SourceStep::Set(settings.clone());
        }
        let operation = Operation::Source(Box::new(step));
        let proposed = self
            .service
            .propose_as_admin(caller, what, request, operation);
        let (accepted, _) = proposed.await?;
        Ok(accepted.revision)
    }

    /// Returns the source that checks a user's password, if there is one.
    pub fn password_source(
        self,
        user: &DirectoryObject,
    ) -> Result<Option<PasswordSource>, ServiceError> {
        if user.values(quorid_directory::PASSWORD_SOURCE).is_empty() {
            return Ok(None);
        }
        Ok(PasswordSource::find(&self.service.node.read()?, user)?)
    }

    /// Checks a password at a source. Only the brute-force protection may call this.
    pub(crate) async fn bind(
        self,
        source: &PasswordSource,
        password: &ClearTextPassword,
        is_sent: &AtomicBool,
    ) -> Result<BindOutcome, ServiceError> {
        let state = &self.service.sources;
        let PasswordSource { name, ldap, key } = source;
        let new_limit = || Arc::new(Semaphore::new(BINDS_MAX));
        let binds = Arc::clone(
            state
                .binds
                .lock()
                .entry(name.clone())
                .or_insert_with(new_limit),
        );
        let checked = async {
            let _permit = binds
                .try_acquire()
                .map_err(|_| "too many password checks are already waiting for this source")?;
            let client = state.client.get().ok_or("this server has no LDAP client")?;
            let secret = self.bind_password(ldap)?;
            client
                .bind(ldap, &secret, key, password.as_typed(), is_sent)
                .await
        };
        // The cause names hosts, so only the log has it.
        checked.await.map_err(|why: String| {
            warn!(
                event = "source_unavailable",
                source = name,
                "cannot check a password at the source {name}: {why}"
            );
            ServiceError::SourceUnavailable
        })
    }
}
