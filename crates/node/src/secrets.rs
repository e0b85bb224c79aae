//! The cluster secrets: their storage and distribution. This file looks for a missing secret in
//! damaged files, and has the advice for admins.
//!
//! A *cluster secret* is 32 random bytes that encrypt the signing keys and TOTP seeds in the state.
//! Each server keeps it in a file; the state names it only by its fingerprint.

pub(crate) mod secret_store;
pub(crate) mod share_secrets;

use quorid_oidc::ClusterSecret;

/// Advice on recovering a missing cluster secret, with the harmless options first.
pub const ADVICE: &str = "start a server that has the secret. Alternatively, take the \
    cluster-secrets file from that server or from an encrypted backup restored elsewhere, and put \
    it in the data directory as cluster-secrets.copy, readable by the server. Only if no copy is \
    left, run `quorid sso rekey`, which permanently invalidates all authenticator apps. You must \
    then re-enter the secrets for email, the bucket, identity providers, SCIM targets and webhooks";

/// Finds the secret with this fingerprint.
pub fn find(candidates: Vec<[u8; 32]>, fingerprint: [u8; 16]) -> Option<ClusterSecret> {
    let mut secrets = candidates.into_iter().map(ClusterSecret::new);
    secrets.find(|secret| secret.fingerprint() == fingerprint)
}
