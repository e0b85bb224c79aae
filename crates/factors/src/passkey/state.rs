//! The state between the two steps of a passkey registration or login.

use super::read_array;

/// Operation for which a challenge was issued.
pub(super) enum PasskeyCeremonyKind {
    Registration {
        owner: [u8; 16],
        is_passwordless: bool,
    },
    PasswordlessLogin,
    SecondFactorLogin,
}

/// Decoded form of [`PasskeyChallenge::state`](super::PasskeyChallenge::state). A server of another
/// version may read it during an upgrade, so a new layout needs a new first byte.
pub(super) struct PasskeyCeremonyState {
    pub(super) ceremony: PasskeyCeremonyKind,
    pub(super) challenge: [u8; 32],
    /// SHA-256 of the credential ids that a registration excludes or a login allows.
    pub(super) id_digests: Vec<[u8; 32]>,
}

impl PasskeyCeremonyState {
    /// The first byte is the ceremony: 1 for a registration, 4 for a passwordless one, 2 for a
    /// passwordless login, 3 for a second factor. A registration's owner, the challenge and the
    /// digests follow.
    pub(super) fn encode(&self) -> Vec<u8> {
        let (tag, owner): (u8, &[u8]) = match &self.ceremony {
            PasskeyCeremonyKind::Registration {
                owner,
                is_passwordless,
            } => (if *is_passwordless { 4 } else { 1 }, owner),
            PasskeyCeremonyKind::PasswordlessLogin => (2, &[]),
            PasskeyCeremonyKind::SecondFactorLogin => (3, &[]),
        };
        [
            &[tag],
            owner,
            &self.challenge,
            self.id_digests.as_flattened(),
        ]
        .concat()
    }

    pub(super) fn decode(mut bytes: &[u8]) -> Option<Self> {
        let ceremony = match read_array(&mut bytes)? {
            [tag @ (1 | 4)] => PasskeyCeremonyKind::Registration {
                owner: read_array(&mut bytes)?,
                is_passwordless: tag == 4,
            },
            [2] => PasskeyCeremonyKind::PasswordlessLogin,
            [3] => PasskeyCeremonyKind::SecondFactorLogin,
            _ => return None,
        };
        let challenge = read_array(&mut bytes)?;
        let (id_digests, rest) = bytes.as_chunks();
        rest.is_empty().then(|| Self {
            ceremony,
            challenge,
            id_digests: id_digests.to_vec(),
        })
    }
}
