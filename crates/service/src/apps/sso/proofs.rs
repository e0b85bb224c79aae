//! Tokens that are bound to a key of their client (DPoP, RFC 9449).

use quorid_directory::{DirectoryObject, NEEDS_DPOP};
use quorid_oidc::{OauthAccessTokenClaims, OauthError, OauthErrorCode, ProofKey, ProofTarget};

use super::{AuthenticatedClient, GrantError, Issuer, Sso};

impl Sso<'_> {
    /// Verifies the values of a request's header `DPoP`.
    pub fn verify_proof(
        self,
        issuer: &Issuer,
        headers: &[&[u8]],
        target: ProofTarget<'_>,
    ) -> Result<Option<ProofKey>, GrantError> {
        if headers.is_empty() {
            return Ok(None);
        }
        let now_ms = self.service.clock.now().0;
        Ok(ProofKey::verify(headers, &issuer.url, target, now_ms)?)
    }

    /// Checks that a token is presented as it was issued: with a proof of its key if it is bound,
    /// and as a bearer token otherwise. `proof` has the headers and the request if the scheme was
    /// `DPoP`.
    pub fn check_holder(
        self,
        issuer: &Issuer,
        claims: &OauthAccessTokenClaims,
        proof: Option<(&[&[u8]], ProofTarget<'_>)>,
    ) -> Result<(), OauthError> {
        let refuse = |code, text| Err(OauthError::new(code, text).about_dpop());
        let invalid_token = |text| refuse(OauthErrorCode::InvalidToken, text);
        let (key, (headers, target)) = match (&claims.key, proof) {
            (None, None) => return Ok(()),
            (None, Some(_)) => return invalid_token("The access token is not bound to a key."),
            (Some(_), None) => {
                return invalid_token(
                    "The access token is bound to a key. Send it with the DPoP scheme.",
                );
            }
            (Some(key), Some(proof)) => (key, proof),
        };
        let proved = ProofKey::verify(headers, &issuer.url, target, self.service.clock.now().0);
        match proved.map_err(OauthError::about_dpop)? {
            None => refuse(
                OauthErrorCode::InvalidDpopProof,
                "The request has no DPoP proof.",
            ),
            Some(other) if other != *key => {
                invalid_token("The access token is bound to another key.")
            }
            Some(_) => Ok(()),
        }
    }
}

impl AuthenticatedClient {
    /// Fails if the client itself, or the API of its token, needs a proof and the request has none.
    pub(super) fn check_proof_for(&self, service: &DirectoryObject) -> Result<(), GrantError> {
        if self.proof_key.is_none() && service.is_set(NEEDS_DPOP) {
            return Err(GrantError::NoProof);
        }
        Ok(())
    }

    /// Fails unless the request has proved the key to which its code or its refresh token is bound.
    pub(super) fn check_binding(&self, bound: Option<&ProofKey>) -> Result<(), GrantError> {
        match (bound, &self.proof_key) {
            (Some(_), None) => Err(GrantError::NoProof),
            (Some(bound), Some(proved)) if bound != proved => Err(GrantError::OtherKey),
            _ => Ok(()),
        }
    }
}
