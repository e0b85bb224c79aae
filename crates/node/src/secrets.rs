//! The cluster secrets: their storage and distribution. This file looks for a missing secret in
//! damaged files, and has the advice for admins.

pub(crate) mod secret_store;
pub(crate) mod share_secrets;

use quorid_oidc::ClusterSecret;

/// The ways to get a missing cluster secret back, the harmless ones first.
pub const ADVICE: &str = "start a server that has the secret; or copy the file cluster-secrets of such a server, or of \
    an encrypted backup that you restore elsewhere, into the data directory as cluster-secrets.copy, readable by the \
    server; only if no copy is left, run `quorid sso rekey`, which ends all authenticator apps for good, and \
    then set the secrets for mail, the bucket, providers and receivers again";

/// Finds the secret with this fingerprint.
pub fn find(candidates: Vec<[u8; 32]>, fingerprint: [u8; 16]) -> Option<ClusterSecret> {
    let mut secrets = candidates.into_iter().map(ClusterSecret::new);
    secrets.find(|secret| secret.fingerprint() == fingerprint)
}
