//! The protocols of second factors, as functions without I/O or clock. Times and secrets are
//! arguments.
//!
//! - [`TotpSeed`] computes and checks the one-time codes of an authenticator app (RFC 6238).
//!   [`QrCodeImage`] shows the seed to the app.
//! - [`RecoveryCode`] is the replacement for a lost factor.
//! - [`RelyingParty`] registers passkeys and verifies logins with them (WebAuthn).
//!
//! The crate keeps no state. The caller must accept each time step, recovery code and challenge
//! only once.

mod passkey;
mod qr_code;
mod recovery_code;
#[cfg(feature = "test-authenticator")]
mod test_authenticator;
mod totp;
mod typed;

#[cfg(any(test, feature = "fuzzing"))]
pub use passkey::fuzzing;
pub use passkey::{
    ImportedPasskey, PasskeyAssertion, PasskeyChallenge, PasskeyError, PasskeyOwner,
    RegisteredPasskey, RelyingParty, VerifiedPasskeyAssertion,
};
pub use qr_code::QrCodeImage;
pub use recovery_code::RecoveryCode;
#[cfg(feature = "test-authenticator")]
pub use test_authenticator::TestAuthenticator;
pub use totp::{TotpSeed, is_totp_code};

use zeroize::Zeroizing;

/// Splits a secret text into groups of four characters, for a user to type.
fn in_groups_of_four(text: &str, separator: char) -> Zeroizing<String> {
    // A string that grows would leave copies of the secret in freed memory.
    let mut groups = Zeroizing::new(String::with_capacity(2 * text.len()));
    for (index, character) in text.chars().enumerate() {
        if index > 0 && index % 4 == 0 {
            groups.push(separator);
        }
        groups.push(character);
    }
    groups
}
