//! Adding second factors to the account of the user who is logged in.
//!
//! A `receipt` proves that the browser has used a password reset link. Without a valid one, the new
//! factor is stored as [unconfirmed](super::confirmation): a stolen password may have been enough
//! to add it, so it does not count as MFA at every app.
//!
//! An enrolment takes two requests. The first returns its state *sealed*, that is, encrypted with
//! the cluster secret, and the browser sends it back with the second.

use quorid_directory::{
    DirectoryObject, Effect, FactorCredential, NewSecondFactor, Operation, REAL_NAME,
    SecondFactorKind, StateView as _, TokenId, TokenLabel, TokenSecretDigest, check_factor_change,
    has_second_factor,
};
use quorid_factors::{PasskeyChallenge, PasskeyOwner, RecoveryCode, RegisteredPasskey, TotpSeed};
use zeroize::Zeroizing;

use super::{
    Factors, PasskeyPrompt, SecondFactorError, login::passkey_verifiers, sealed::SecondFactorStep,
};
use crate::{Caller, SessionUser};

/// Purpose under which the seeds of authenticator apps are encrypted with the cluster secret.
pub(super) const TOTP_SEED: &str = "totp seed";
const RECOVERY_CODES: usize = 10;
/// Time that a user may need to add a second factor, for instance to install an app, in ms.
const ENROLMENT_MS: u64 = 15 * 60 * 1_000;

/// New recovery codes as the user must write them down. The servers keep only their digests.
pub type RecoveryCodeTexts = Vec<Zeroizing<String>>;

/// Seed for an authenticator app that is not a second factor yet: the user must first enter one of
/// its codes.
pub struct TotpEnrolment {
    /// The seed as a URI, for the QR code.
    pub uri: Zeroizing<String>,
    /// The seed as text, for typing.
    pub text: Zeroizing<String>,
    /// The seed encrypted, which the browser returns with the first code.
    pub sealed: String,
}

impl Factors<'_> {
    /// Whether the user's login is recent and strong enough to begin a change of their second
    /// factors.
    #[must_use]
    pub fn may_begin_factor_change(self, user: &SessionUser) -> bool {
        // The login must still be recent enough when the user finishes, up to `ENROLMENT_MS` later.
        let deadline = self.service.clock.now().after(ENROLMENT_MS);
        check_factor_change(&user.account, (user.logged_in, user.login), deadline).is_ok()
    }

    /// Creates a seed for an authenticator app. With `sealed` from an earlier call, returns that
    /// seed again, because the user's app may have it already.
    pub fn begin_totp_enrolment(
        self,
        user: &SessionUser,
        sealed: Option<&str>,
    ) -> Result<TotpEnrolment, SecondFactorError> {
        let earlier = sealed.and_then(|sealed| self.open_seed(user, sealed).ok());
        let seed = earlier.unwrap_or_else(|| TotpSeed::new(self.service.random_bytes()));
        let revision = self.service.node.applied();
        let step = SecondFactorStep::TotpEnrolment;
        let issuer = self.issuer()?;
        Ok(TotpEnrolment {
            uri: seed.uri(issuer.organisation(), user.account.username()),
            text: seed.text(),
            sealed: self.seal_step(step, Some(user.account.id), revision, seed.expose())?,
        })
    }

    fn open_seed(self, user: &SessionUser, sealed: &str) -> Result<TotpSeed, SecondFactorError> {
        let seed = self.open_enrolment(SecondFactorStep::TotpEnrolment, user, sealed)?;
        TotpSeed::from_bytes(&seed).ok_or(SecondFactorError::Expired)
    }

    /// Returns the data of a sealed step, if it was sealed for this user.
    fn open_enrolment(
        self,
        step: SecondFactorStep,
        user: &SessionUser,
        sealed: &str,
    ) -> Result<Zeroizing<Vec<u8>>, SecondFactorError> {
        let state = self.open_step(step, sealed)?;
        if state.account == Some(user.account.id) {
            Ok(state.data)
        } else {
            Err(SecondFactorError::Expired)
        }
    }

    /// Adds an authenticator app if `code` is its current code. Returns recovery codes if it is the
    /// first second factor.
    pub async fn add_totp(
        self,
        caller: &Caller,
        user: &SessionUser,
        sealed: &str,
        code: &str,
        receipt: &str,
    ) -> Result<RecoveryCodeTexts, SecondFactorError> {
        let seed = self.open_seed(user, sealed)?;
        let time_step = seed.matching_step(code, self.service.clock.now().0);
        let time_step = time_step.ok_or(SecondFactorError::WrongCode)?;
        let mut factor = self.totp_factor(&seed)?;
        // The code that was just entered must not work again at a login.
        factor.credential.next_step = time_step + 1;
        factor.credential.is_unconfirmed = !self.is_receipt_of(receipt, &user.account.id)?;
        self.add_factor(caller, user, Some(factor)).await
    }

    /// The record of an authenticator app. Its `verifier` is the encrypted seed.
    pub(super) fn totp_factor(self, seed: &TotpSeed) -> Result<NewSecondFactor, SecondFactorError> {
        let secret = &self.issuer()?.secret;
        Ok(NewSecondFactor {
            id: TokenId::from_bytes(self.service.random_bytes()),
            kind: SecondFactorKind::Totp,
            label: TokenLabel::default(),
            digest: TokenSecretDigest::from_bytes(*secret.derive(TOTP_SEED, seed.expose())),
            credential: FactorCredential {
                verifier: secret.wrap(TOTP_SEED, self.service.random_bytes(), seed.expose()),
                ..FactorCredential::default()
            },
        })
    }

    /// Creates the WebAuthn request to register a passkey for the user. Also returns the issuer
    /// URL, at which the passkey works.
    pub fn begin_passkey_enrolment(
        self,
        user: &SessionUser,
    ) -> Result<(PasskeyPrompt, String), SecondFactorError> {
        let account = &user.account;
        let is_passwordless = account.password_version.is_none();
        let challenge = self.begin_registration(account, is_passwordless)?;
        let step = SecondFactorStep::PasskeyEnrolment;
        let prompt = self.sealed_prompt(step, Some(account.id), challenge)?;
        Ok((prompt, self.issuer()?.url.to_string()))
    }

    /// Creates the WebAuthn challenge for a new passkey. `is_passwordless` means that the account
    /// has no password, so the passkey must be able to log in alone.
    pub(super) fn begin_registration(
        self,
        account: &DirectoryObject,
        is_passwordless: bool,
    ) -> Result<PasskeyChallenge, SecondFactorError> {
        let owner = PasskeyOwner {
            id: *account.id.as_bytes(),
            login_name: account.username(),
            display_name: account.text(REAL_NAME),
        };
        let tokens = self.service.node.read()?.tokens_at(&account.id, None)?;
        let existing = passkey_verifiers(&tokens);
        let random = self.service.random_bytes();
        let issuer = self.issuer()?;
        let party = issuer.relying_party()?;
        Ok(if is_passwordless {
            party.begin_passwordless_registration(&owner, &existing, random)?
        } else {
            party.begin_registration(&owner, &existing, random)?
        })
    }

    /// Adds the passkey that a browser has made. Returns recovery codes if it is the first second
    /// factor.
    pub async fn add_passkey(
        self,
        caller: &Caller,
        user: &SessionUser,
        label: TokenLabel,
        (challenge, response): (&str, &str),
        receipt: &str,
    ) -> Result<RecoveryCodeTexts, SecondFactorError> {
        let state = self.open_enrolment(SecondFactorStep::PasskeyEnrolment, user, challenge)?;
        let is_unconfirmed = !self.is_receipt_of(receipt, &user.account.id)?;
        let factor = self.finish_registration(&state, response, label, is_unconfirmed)?;
        self.add_factor(caller, user, Some(factor)).await
    }

    /// Verifies the browser's `response` against the decrypted `state` of the challenge from
    /// [`begin_registration`](Self::begin_registration), and returns the record of the passkey.
    pub(super) fn finish_registration(
        self,
        state: &[u8],
        response: &str,
        label: TokenLabel,
        is_unconfirmed: bool,
    ) -> Result<NewSecondFactor, SecondFactorError> {
        let issuer = self.issuer()?;
        let passkey = issuer
            .relying_party()?
            .finish_registration(state, response)?;
        let mut factor = self.passkey_factor(passkey, label);
        factor.credential.is_unconfirmed = is_unconfirmed;
        Ok(factor)
    }

    pub(super) fn passkey_factor(
        self,
        passkey: RegisteredPasskey,
        label: TokenLabel,
    ) -> NewSecondFactor {
        NewSecondFactor {
            id: TokenId::from_bytes(self.service.random_bytes()),
            kind: SecondFactorKind::Passkey,
            label,
            digest: TokenSecretDigest::from_bytes(passkey.id_digest),
            credential: FactorCredential {
                verifier: passkey.stored,
                sign_count: passkey.sign_count,
                is_synced: passkey.is_synced,
                ..FactorCredential::default()
            },
        }
    }

    /// Replaces the user's recovery codes. Returns an empty list if the user has no second factor.
    pub async fn renew_recovery_codes(
        self,
        caller: &Caller,
        user: &SessionUser,
    ) -> Result<RecoveryCodeTexts, SecondFactorError> {
        self.add_factor(caller, user, None).await
    }

    /// Adds a second factor. New recovery codes come with the first factor, or alone if `factor` is
    /// `None`.
    async fn add_factor(
        self,
        caller: &Caller,
        user: &SessionUser,
        factor: Option<NewSecondFactor>,
    ) -> Result<RecoveryCodeTexts, SecondFactorError> {
        let needs_codes = factor.is_none() || !has_second_factor(&user.account);
        let count = if needs_codes { RECOVERY_CODES } else { 0 };
        let codes: Vec<_> = (0..count)
            .map(|_| RecoveryCode::new(self.service.random_bytes()))
            .collect();
        let code_factors = codes.iter().map(|code| NewSecondFactor {
            id: TokenId::from_bytes(self.service.random_bytes()),
            kind: SecondFactorKind::RecoveryCode,
            label: TokenLabel::default(),
            digest: TokenSecretDigest::from_bytes(code.digest(user.account.id.as_bytes())),
            credential: FactorCredential::default(),
        });
        let operation = Operation::AddFactors(factor.into_iter().chain(code_factors).collect());
        let principal = self.service.authenticator().authenticate(caller).await?;
        let added = self.service.submit(caller, principal, operation).await?;
        // The rules store nothing if the same factor was added before. Then these recovery codes do
        // not work. If they were stored, the account's version is the revision of this command.
        let is_stored =
            matches!(added.effect, Effect::Object(change) if change.version == added.revision);
        if !is_stored {
            return Ok(Vec::new());
        }
        Ok(codes.iter().map(RecoveryCode::text).collect())
    }
}
