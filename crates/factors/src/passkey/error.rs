//! Errors of passkey registration and login.

/// Reason why a passkey cannot be registered or used. The messages contain no text from the
/// browser.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum PasskeyError {
    /// The issuer is not an origin.
    #[error("passkeys need an issuer such as https://id.example.org, without a path")]
    InvalidIssuer,
    /// The host of the issuer is an IP address, which cannot be an RP ID.
    #[error(
        "passkeys need an issuer with a host name; browsers do not allow passkeys on an IP address"
    )]
    IssuerIsIpAddress,
    /// The state is not the result of the matching `begin_*` call.
    #[error("the passkey request is malformed or belongs to another step; reload the page")]
    InvalidState,
    /// The stored record of a passkey cannot be decoded.
    #[error("a stored passkey is corrupt, or was written by a newer version of the server")]
    InvalidRecord,
    /// The named part of the browser's response is missing or cannot be decoded.
    #[error("the browser sent a passkey response with invalid {0}")]
    MalformedResponse(&'static str),
    /// The public key has an algorithm or size that was not offered.
    #[error(
        "the passkey has an unsupported key; ES256, Ed25519 and RS256 with 2048 to 8192 bits are supported"
    )]
    UnsupportedKey,
    /// The account already has a passkey with this credential id.
    #[error("this passkey is already registered for the account")]
    AlreadyRegistered,
    /// The client data has the type of another operation.
    #[error("the browser responded to a different type of passkey request; reload the page")]
    WrongType,
    /// The client data has another challenge than the state.
    #[error("the passkey responded to a different request; reload the page")]
    WrongChallenge,
    /// The page that used the passkey has another origin than the issuer.
    #[error("the passkey was used at a URL other than {expected}; open that URL")]
    WrongOrigin {
        /// Origin of the issuer.
        expected: String,
    },
    /// The page that used the passkey is a frame in a page of another origin.
    #[error("the passkey was used in a frame of another website; open the page in its own tab")]
    CrossOrigin,
    /// The authenticator data has the hash of another RP ID.
    #[error("the passkey belongs to another website")]
    WrongRelyingParty,
    /// The flag UP is not set.
    #[error("the passkey was used without confirmation; try again and confirm on the device")]
    UserNotPresent,
    /// The flag UV is not set, and the passkey is the only factor.
    #[error("the passkey did not check a PIN, fingerprint or face; log in with the password first")]
    UserNotVerified,
    /// The credential id is not the stored one, or not among those that the login allowed.
    #[error("this passkey is not registered for the account")]
    WrongPasskey,
    /// The user handle is missing or is not the account of the registration.
    #[error("the passkey does not identify the account it was registered for")]
    WrongOwner,
    /// The signature does not match the stored public key.
    #[error("the passkey's signature is invalid")]
    WrongSignature,
    /// The flag BE differs from its value at registration.
    #[error(
        "the passkey's backup eligibility (whether it can be copied to other devices) has changed; remove it and \
         register it again"
    )]
    BackupEligibilityChanged,
}
