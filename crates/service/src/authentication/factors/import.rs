//! Imports the credentials that users and apps had at another identity server.

use quorid_directory::{
    DirectoryObject, FORMER_SUBJECT, Import, ImportedAccount, ImportedCredentials, ObjectId,
    ObjectKind, ObjectSelector, ObjectView as _, Operation, PresentedToken, RequestId, TokenLabel,
    Username,
    providers::{Link, is_provider},
};
use quorid_factors::{PasskeyAssertion, RegisteredPasskey, TotpSeed};
use quorid_state::ReadView;
use quorid_storage::Fault;

use super::{Factors, SecondFactorError};
use crate::{
    AtRevision, Caller, CreateRequest, ServiceError, TokenCreationRequest, TokenWithUsername,
    VisibleObject, model::objects::or_rejected,
};

const IMPORTING: &str = "importing credentials";
/// Maximum number of identity providers to which one import links a user.
const LINKS_MAX: usize = 16;

/// The user who gets imported credentials.
pub enum ImportTarget {
    /// A user who is created with them.
    New(CreateRequest),
    /// A user who exists.
    Existing(ObjectSelector),
}

/// Credentials as another server has exported them.
pub struct ForeignCredentials {
    /// Seed of an authenticator app.
    pub seed: Option<TotpSeed>,
    /// Passkeys with their labels.
    pub passkeys: Vec<(RegisteredPasskey, TokenLabel)>,
    /// Name of a provider, the user's subject there, and their name there. An empty subject removes
    /// the link.
    pub links: Vec<(Username, String, String)>,
}

/// Reason why an import has failed.
#[derive(Debug, thiserror::Error)]
pub enum ImportError {
    /// The request cannot work as it is. The text says what to change.
    #[error("{0}")]
    Invalid(String),
    /// Any other reason.
    #[error(transparent)]
    Failed(#[from] ServiceError),
}

impl From<Fault> for ImportError {
    fn from(fault: Fault) -> Self {
        Self::Failed(fault.into())
    }
}

impl From<SecondFactorError> for ImportError {
    fn from(error: SecondFactorError) -> Self {
        if let SecondFactorError::Failed(error) = error {
            return error.into();
        }
        Self::Invalid(error.to_string())
    }
}

impl Factors<'_> {
    /// Gives a user second factors, and links to accounts at identity providers. The factors
    /// replace those of earlier imports.
    pub async fn import(
        self,
        caller: &Caller,
        target: ImportTarget,
        foreign: ForeignCredentials,
        request: Option<RequestId>,
    ) -> Result<AtRevision<VisibleObject>, ImportError> {
        let service = self.service;
        let admin = service
            .permissions()
            .authorize_admin(caller, IMPORTING)
            .await?;
        service.check_before_proposal(caller, request).await?;
        // `convert` looks up providers by name, and must find one that was just created.
        if !foreign.links.is_empty() {
            service.read_barrier(caller).await?;
        }
        let credentials = self.convert(foreign)?;
        let account = match target {
            ImportTarget::Existing(selector) => ImportedAccount::Existing(selector),
            ImportTarget::New(new) if new.kind != ObjectKind::User => {
                return Err(ImportError::Invalid(
                    "only users can have MFA methods and linked accounts".to_owned(),
                ));
            }
            ImportTarget::New(CreateRequest {
                edits,
                password,
                mut verifier,
                ..
            }) => {
                let id = service.objects().new_object_id();
                if let Some(password) = password {
                    let hash = service
                        .passwords()
                        .hash_new_password(caller, password, None, &edits);
                    verifier = Some(hash.await?);
                }
                ImportedAccount::New {
                    id,
                    verifier,
                    edits,
                }
            }
        };
        let operation = Operation::Import(Box::new(Import {
            account,
            credentials,
        }));
        service.check_growth(caller, request, &operation).await?;
        Ok(service.propose(caller, admin, request, operation).await?)
    }

    /// Converts exported credentials into records of the directory. Skips repeated passkeys.
    /// A link with an empty subject becomes a request to unlink that provider.
    fn convert(self, foreign: ForeignCredentials) -> Result<ImportedCredentials, ImportError> {
        let mut credentials = ImportedCredentials::default();
        if let Some(seed) = &foreign.seed {
            credentials.factors.push(self.totp_factor(seed)?);
        }
        for (passkey, label) in foreign.passkeys {
            let factor = self.passkey_factor(passkey, label);
            let factors = &mut credentials.factors;
            if factors.iter().all(|known| known.digest != factor.digest) {
                factors.push(factor);
            }
        }
        let view = self.service.node.read()?;
        for (name, subject, label) in foreign.links {
            let provider = view
                .find(&ObjectSelector::Username(name.clone()))?
                .ok()
                .filter(is_provider);
            let provider = provider.ok_or_else(|| {
                ImportError::Invalid(format!("there is no identity provider `{name}`"))
            })?;
            let links = &mut credentials.links;
            let is_duplicate = links.iter().any(|link| link.provider == provider.id);
            if subject.is_empty() {
                credentials.unlinked.push(provider.id);
            } else if links.len() < LINKS_MAX && !is_duplicate {
                links.push(Link::new(&provider, &subject, &label));
            } else {
                return Err(ImportError::Invalid(format!(
                    "a user can be linked to at most {LINKS_MAX} identity providers, once to each"
                )));
            }
        }
        Ok(credentials)
    }

    /// Gives an app a client secret that an admin has chosen. Succeeds if the app has it already.
    /// `allows_short` waives the minimum length, for a secret from another server.
    pub async fn import_client_secret(
        self,
        caller: &Caller,
        mut new: TokenCreationRequest,
        secret: &str,
        allows_short: bool,
    ) -> Result<AtRevision<TokenWithUsername>, ImportError> {
        let service = self.service;
        let admin = service
            .permissions()
            .authorize_admin(caller, IMPORTING)
            .await?;
        service.read_barrier(caller).await?;
        let spec = {
            let view = service.node.read()?;
            let app = or_rejected(&view, view.find(&new.account)?)?;
            let chosen = if allows_short || PresentedToken::can_be_chosen(secret) {
                PresentedToken::from_chosen_secret(&app.id, secret)
            } else {
                None
            };
            let Some(PresentedToken { id, digest }) = chosen else {
                let why = format!(
                    "a client secret needs {} to 512 ASCII characters without spaces",
                    PresentedToken::CHOSEN_CHARS_MIN
                );
                return Err(ImportError::Invalid(why));
            };
            if let Some(token) = view.token(&id)?.filter(|token| token.digest == digest) {
                let shown = TokenWithUsername::read(&view, token)?;
                return Ok(AtRevision::read_from(&view, shown)?);
            }
            // The token is derived from the app's id, so it must not follow a rename.
            new.account = ObjectSelector::AccountId(app.id);
            new.spec(id, digest)
        };
        Ok(service.tokens().store(caller, admin, &new, spec).await?)
    }
}

/// The account that a passkey names by its user handle: its id, or for an imported passkey the id
/// that it had at the other server.
pub(super) fn passkey_owner(
    view: &ReadView,
    assertion: &PasskeyAssertion,
) -> Result<Option<DirectoryObject>, Fault> {
    if let Some(id) = assertion.user()
        && let Some(object) = view.object(&ObjectId::from_bytes(id))?
    {
        return Ok(object.kind.is_account().then_some(object));
    }
    match assertion.imported_user_id() {
        Some(subject) => view.holder_of(FORMER_SUBJECT, subject),
        None => Ok(None),
    }
}
