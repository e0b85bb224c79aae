//! Encrypted state of a login or an enrolment, which the browser carries from one page to the next.
//!
//! The plaintext is the expiry time and the revision (8 bytes each, big-endian), the account id (16
//! bytes), and the data of the step.

use std::sync::Arc;

use quorid_directory::{ObjectId, Revision, Time};
use zeroize::Zeroizing;

use super::{Factors, SecondFactorError};
use crate::{Issuer, SsoAvailability};

/// Stands in the place of the account id if a state has none.
const NO_ACCOUNT: [u8; 16] = [0; 16];

/// Step of a login or an enrolment for which a state is encrypted. A state is valid for its own
/// step only.
#[derive(Debug, Clone, Copy)]
pub(super) enum SecondFactorStep {
    /// The password was right, and the second factor is missing.
    PasswordVerified,
    /// A provider has replaced the password, and the second factor is missing. The data is the id
    /// of the provider's secret, and the link.
    ProviderVerified,
    PasskeyLogin,
    PasskeyEnrolment,
    /// A user without a sign-in method registers a passkey via a password reset link. The data
    /// begins with the id of the link.
    FirstPasskey,
    TotpEnrolment,
    /// A password reset link was used. This state is the receipt that confirms second factors.
    LinkUsed,
}

impl SecondFactorStep {
    /// The label under which the state is encrypted. Decrypting it under another one fails.
    fn purpose(self) -> &'static str {
        match self {
            Self::PasswordVerified => "verified password",
            Self::ProviderVerified => "verified provider",
            Self::PasskeyLogin => "passkey login",
            Self::PasskeyEnrolment => "passkey enrolment",
            Self::FirstPasskey => "first passkey",
            Self::TotpEnrolment => "totp enrolment",
            Self::LinkUsed => "used password link",
        }
    }

    fn lifetime_ms(self) -> u64 {
        match self {
            Self::PasswordVerified | Self::ProviderVerified => 10 * 60 * 1_000,
            Self::PasskeyLogin
            | Self::PasskeyEnrolment
            | Self::FirstPasskey
            | Self::TotpEnrolment
            | Self::LinkUsed => 60 * 60 * 1_000,
        }
    }
}

/// State of a login with a second factor, or of the enrolment of one, between two requests of the
/// browser.
pub(super) struct SecondFactorStepState {
    /// Id of the user; `None` at a login with a passkey alone, because the passkey will name the
    /// user.
    pub(super) account: Option<ObjectId>,
    /// For `PasswordVerified` and `LinkUsed`, the version of the account's password. For other
    /// steps, the revision at which the state was encrypted.
    pub(super) revision: Revision,
    /// Depends on the step: the challenge for a passkey, the seed of a new authenticator app, the
    /// identity at a provider, or nothing.
    pub(super) data: Zeroizing<Vec<u8>>,
}

impl Factors<'_> {
    /// Returns the issuer, whose cluster secret and host name second factors need.
    pub(crate) fn issuer(self) -> Result<Arc<Issuer>, SecondFactorError> {
        match self.service.sso().availability()? {
            SsoAvailability::Ready(issuer) => Ok(issuer),
            SsoAvailability::Off => Err(SecondFactorError::NotSetUp),
            SsoAvailability::SecretMissing => Err(SecondFactorError::SecretMissing),
        }
    }

    /// Encrypts the fields of a [`SecondFactorStepState`], with the time at which it expires.
    pub(super) fn seal_step(
        self,
        step: SecondFactorStep,
        account: Option<ObjectId>,
        revision: Revision,
        data: &[u8],
    ) -> Result<String, SecondFactorError> {
        let expires = self.service.clock.now().after(step.lifetime_ms());
        let account = account.map_or(NO_ACCOUNT, |id| *id.as_bytes());
        let parts: [&[u8]; 4] = [
            &expires.0.to_be_bytes(),
            &revision.0.to_be_bytes(),
            &account,
            data,
        ];
        let content = Zeroizing::new(parts.concat());
        let secret = &self.issuer()?.secret;
        Ok(secret.seal(step.purpose(), self.service.random_bytes(), &content))
    }

    /// Decrypts the state of a step. Fails if it is damaged, has expired or is for another step.
    pub(super) fn open_step(
        self,
        step: SecondFactorStep,
        sealed: &str,
    ) -> Result<SecondFactorStepState, SecondFactorError> {
        let issuer = self.issuer()?;
        let open = || {
            let content = issuer.secret.open(step.purpose(), sealed)?;
            let (expires, rest) = content.split_first_chunk()?;
            let (revision, rest) = rest.split_first_chunk()?;
            let (account, data) = rest.split_first_chunk()?;
            let is_valid = self.service.clock.now() < Time(u64::from_be_bytes(*expires));
            is_valid.then(|| SecondFactorStepState {
                account: (*account != NO_ACCOUNT).then(|| ObjectId::from_bytes(*account)),
                revision: Revision(u64::from_be_bytes(*revision)),
                data: Zeroizing::new(data.to_vec()),
            })
        };
        open().ok_or(SecondFactorError::Expired)
    }
}
