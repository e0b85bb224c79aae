//! Retries of requests with an idempotency key that the state machine alone cannot recognize.

use data_encoding::HEXLOWER;
use quorid_directory::{
    ChangeAuthor, ClearTextPassword, CommandOutcome, Effect, FeatureLevel, ObjectId,
    ObjectView as _, Operation, Principal, Rejection, RequestFingerprint, RequestId, Revision,
    StateView as _, StoredHash,
};
use sha2::{Digest as _, Sha256};

use crate::{AtRevision, Caller, DirectoryService, ServiceError, SsoAvailability, VisibleObject};

const CONFIGURING: &str = "changing the configuration";

/// A request with an idempotency key that takes several commands.
#[derive(Clone, Copy)]
pub struct KeyedRequest {
    pub(crate) key: RequestId,
    /// Fingerprint of the whole request.
    pub(crate) fingerprint: RequestFingerprint,
}

impl KeyedRequest {
    /// The id for the command that completes the request. It lets a retry find that command even
    /// if the server has stopped before [`DirectoryService::record_request`].
    #[must_use]
    pub fn last_command(self) -> RequestId {
        let fingerprint = HEXLOWER.encode(self.fingerprint.as_bytes());
        RequestId::from_key(&format!("{} {fingerprint}", self.key)).expect("the text is short")
    }
}

/// The password that an accepted request has asked for.
pub(crate) struct RequestedPassword<'a> {
    pub(crate) account: ObjectId,
    /// Revision of the request's outcome.
    pub(crate) revision: Revision,
    pub(crate) hash: &'a StoredHash,
    /// `None` if the client has sent the hash.
    pub(crate) text: Option<&'a ClearTextPassword>,
}

/// Result of comparing a [`RequestedPassword`] with the one that the first attempt has set.
#[derive(PartialEq, Eq)]
pub(crate) enum PasswordComparison {
    Same,
    Different,
    /// The password of the first attempt has been replaced or removed since.
    Unknown,
}

impl DirectoryService {
    /// Begins an admin's request that takes several commands or none. `content` is its method and
    /// message. Returns `None` if an earlier attempt has succeeded, and fails if the key was used
    /// for another request.
    pub async fn begin_request(
        &self,
        caller: &Caller,
        key: RequestId,
        content: &[u8],
    ) -> Result<Option<KeyedRequest>, ServiceError> {
        let permissions = self.permissions();
        permissions.authorize_admin(caller, CONFIGURING).await?;
        // The fingerprint needs the current cluster secret.
        self.read_barrier(caller).await?;
        let request = KeyedRequest {
            key,
            fingerprint: self.request_fingerprint(content)?,
        };
        // The rules check the feature level and the key.
        let trial = Caller {
            dry_run: true,
            ..caller.clone()
        };
        self.record_request(&trial, request).await?;
        for id in [key, request.last_command()] {
            if self.stored_outcome(caller, id).await?.is_some() {
                return Ok(None);
            }
        }
        Ok(Some(request))
    }

    /// Returns the feature level that this server has applied.
    pub fn level(&self) -> Result<FeatureLevel, ServiceError> {
        Ok(self.node.read()?.level()?)
    }

    /// Uses up the key of a request that has succeeded.
    pub async fn record_request(
        &self,
        caller: &Caller,
        request: KeyedRequest,
    ) -> Result<(), ServiceError> {
        let operation = Operation::RecordRequest(request.fingerprint);
        self.propose_as_admin(caller, CONFIGURING, Some(request.key), operation)
            .await?;
        Ok(())
    }

    /// Hashes a request with the cluster secret, so that no backup lets its reader test guesses of
    /// the request's passwords. Without single sign-on, a request that has one fails.
    fn request_fingerprint(&self, content: &[u8]) -> Result<RequestFingerprint, ServiceError> {
        let mut digest: [u8; 32] = Sha256::digest(content).into();
        match self.sso().availability()? {
            SsoAvailability::Ready(issuer) => digest = *issuer.secret.derive("request", &digest),
            SsoAvailability::SecretMissing => return Err(ServiceError::SecretMissing),
            SsoAvailability::Off => {}
        }
        let prefix = digest.first_chunk::<16>().expect("the digest has 32 bytes");
        Ok(RequestFingerprint::from_bytes(*prefix))
    }

    /// Whether the cluster has stored an outcome for this client's idempotency key. The request is
    /// then a retry, or reuses the key. `false` for a request without a key.
    pub async fn is_key_used(
        &self,
        caller: &Caller,
        request: Option<RequestId>,
    ) -> Result<bool, ServiceError> {
        let key = request.filter(RequestId::is_key);
        self.has_outcome(caller, key).await
    }

    /// Like [`is_key_used`](Self::is_key_used), but also for a request id that is a UUID.
    pub async fn has_outcome(
        &self,
        caller: &Caller,
        request: Option<RequestId>,
    ) -> Result<bool, ServiceError> {
        let Some(request) = request else {
            return Ok(false);
        };
        self.read_barrier(caller).await?;
        Ok(self.stored_outcome(caller, request).await?.is_some())
    }

    /// The stored outcome of a request of this client, in this server's state.
    pub(crate) async fn stored_outcome(
        &self,
        caller: &Caller,
        request: RequestId,
    ) -> Result<Option<CommandOutcome>, ServiceError> {
        let id = self.outcome_id(caller, request).await?;
        Ok(self.node.read()?.outcome(&id)?)
    }

    /// The id under which the outcome of a request of this client is stored.
    pub(crate) async fn outcome_id(
        &self,
        caller: &Caller,
        request: RequestId,
    ) -> Result<RequestId, ServiceError> {
        let client = match &caller.admin {
            Some(name) => ChangeAuthor::Admin(name.clone()),
            None if request.is_key() && caller.has_login() => {
                self.authenticator().authenticate(caller).await?.actor()
            }
            None => ChangeAuthor::Unauthenticated,
        };
        Ok(request.scoped_to(&client))
    }

    /// The response to an earlier attempt that changed an object, if this server has applied one.
    pub(crate) fn first_response(
        &self,
        caller: &Caller,
        principal: &Principal,
        request: KeyedRequest,
    ) -> Result<Option<AtRevision<VisibleObject>>, ServiceError> {
        let view = self.node.read()?;
        let Some(outcome) = view.outcome(&request.key.scoped_to(&principal.actor()))? else {
            return Ok(None);
        };
        let is_retry = outcome.fingerprint == request.fingerprint;
        match outcome.result {
            Ok(Effect::Object(change)) if is_retry => Ok(Some(AtRevision {
                value: self.show_changed(caller, principal, view.object_after_change(&change)?)?,
                revision: outcome.revision,
            })),
            Ok(_) | Err(_) => Err(self.reused(request.key)),
        }
    }

    /// Compares the password of an accepted request with the stored one. Fingerprints omit
    /// passwords, so a reused key would otherwise report success for a password that was never set.
    pub(crate) async fn compare_password(
        &self,
        caller: &Caller,
        requested: RequestedPassword<'_>,
    ) -> Result<PasswordComparison, ServiceError> {
        let view = self.node.read()?;
        let stored = view.verifier(&requested.account)?;
        let account = view.object(&requested.account)?;
        drop(view);
        if stored.as_ref() == Some(requested.hash) {
            return Ok(PasswordComparison::Same);
        }
        // Never compare with a later password, which would let the client guess it.
        if account.and_then(|account| account.password_version) != Some(requested.revision) {
            return Ok(PasswordComparison::Unknown);
        }
        if let Some(text) = requested.text
            && self
                .passwords()
                .matches(caller, requested.account, text.clone(), stored)
                .await?
        {
            return Ok(PasswordComparison::Same);
        }
        Ok(PasswordComparison::Different)
    }

    /// The error for a request id that another request has used.
    pub(crate) fn reused(&self, request: RequestId) -> ServiceError {
        ServiceError::rejected(Rejection::RequestReused { request }, self.node.applied())
    }
}
