//! The keys that a client publishes. Servers follow their rotation as for a provider.

use quorid_directory::DirectoryObject;
use quorid_oidc::{ClientAssertion, OauthError, OauthErrorCode, SignedAssertion};

use super::{Error, ProtocolError, Providers, remote::Source};

impl Providers<'_> {
    /// Verifies the signature of an assertion with the keys at a client's `client_keys_address`.
    pub(crate) async fn verify_by_published_keys(
        self,
        client: &DirectoryObject,
        assertion: &ClientAssertion,
    ) -> Result<SignedAssertion, OauthError> {
        let verify = |keys: &_| assertion.signed_with_published(keys);
        let signed = self.with_keys(Source::Client(client), verify).await;
        signed.map_err(|why| {
            if matches!(why, Error::Protocol(ProtocolError::UnknownKey)) {
                let text =
                    "The client_assertion is not signed by any key that this client publishes.";
                return OauthError::new(OauthErrorCode::InvalidClient, text);
            }
            why.for_client("The client_assertion")
        })
    }
}
