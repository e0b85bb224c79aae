//! Invitations: the token that an admin gives to a new server or admin, and the messages between
//! the admin's host and the invited one.
//!
//! The secret in the token never leaves these two hosts. Their messages pass through a server,
//! which can neither forge nor change them: each message contains an HMAC with a key derived from
//! the secret, and an answer is valid only for its own request.
//!
//! To *seal* a message is to prefix it with that HMAC. Messages are not encrypted.

use std::fmt;

use base64::{Engine as _, prelude::BASE64_URL_SAFE_NO_PAD};
use hmac::{Hmac, KeyInit as _, Mac as _};
use prost::Message;
use sha2::{Digest as _, Sha256};

use crate::{
    Client, ClientTls, Error, Read,
    proto::{
        HoldRequest, HoldResponse, Invitation, InvitedAnswer, InvitedRequest, TakeRequest,
        TakeResponse, invitation::Invited,
    },
    tls,
};

/// Prefix of every invitation token. The number is the version of the token format.
const PREFIX: &str = "quorid1-";
/// Length of the checksum at the end of an invitation token, in bytes.
const CHECKSUM_BYTES: usize = 4;
/// Length of the HMAC that authenticates an invitation message, in bytes.
const SEAL_BYTES: usize = 32;
/// Length of the secret in an invitation token, in bytes.
const SECRET_BYTES: usize = 16;

/// Error for a text that is not a valid invitation token.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidToken {
    /// The text does not begin with the prefix of invitation tokens.
    #[error("this is not an invitation token: a token begins with `{PREFIX}`")]
    Other,
    /// The invitation token is incomplete or has a typing error.
    #[error("the token is incomplete or mistyped")]
    Damaged,
}

impl Invitation {
    /// Creates an invitation with a new random secret.
    pub fn new(invited: Invited) -> Self {
        Self {
            secret: rand::random::<[u8; SECRET_BYTES]>().to_vec(),
            invited: Some(invited),
            ..Self::default()
        }
    }

    /// Text of the invitation token for the invited user: letters, digits, `-` and `_`.
    pub fn token(&self) -> String {
        let mut bytes = self.encode_to_vec();
        let checksum = Sha256::digest(&bytes);
        bytes.extend(&checksum[..CHECKSUM_BYTES]);
        format!("{PREFIX}{}", BASE64_URL_SAFE_NO_PAD.encode(bytes))
    }

    /// Parses the invitation token in a text. The token may be broken into lines, quoted as in an
    /// email, or have text around it, such as the command that it was printed with.
    pub fn parse(token: &str) -> Result<Self, InvalidToken> {
        /// Maximum number of characters after a token that look like a part of it.
        const WORDS_CHARS_MAX: usize = 200;
        let is_between_lines = |c: char| c.is_whitespace() || c == '>';
        let text: String = token.split(is_between_lines).collect();
        let (_, rest) = text.split_once(PREFIX).ok_or(InvalidToken::Other)?;
        let is_base64 = |c: &char| c.is_ascii_alphanumeric() || "-_".contains(*c);
        let rest: String = rest.chars().take_while(is_base64).collect();
        // The whitespace is gone, so words that follow the token look like more of it. Try shorter
        // and shorter prefixes: only the real token has a valid checksum.
        let mut ends = (1..=rest.len()).rev().take(WORDS_CHARS_MAX);
        ends.find_map(|end| Self::from_base64(&rest[..end]).ok())
            .ok_or(InvalidToken::Damaged)
    }

    fn from_base64(rest: &str) -> Result<Self, InvalidToken> {
        let bytes = BASE64_URL_SAFE_NO_PAD.decode(rest);
        let bytes = bytes.map_err(|_| InvalidToken::Damaged)?;
        let end = bytes.len().checked_sub(CHECKSUM_BYTES);
        let (content, checksum) = bytes.split_at(end.ok_or(InvalidToken::Damaged)?);
        if Sha256::digest(content)[..CHECKSUM_BYTES] != *checksum {
            return Err(InvalidToken::Damaged);
        }
        let invitation = Self::decode(content).map_err(|_| InvalidToken::Damaged)?;
        if invitation.secret.len() == SECRET_BYTES && invitation.invited.is_some() {
            Ok(invitation)
        } else {
            Err(InvalidToken::Damaged)
        }
    }

    /// Id by which servers identify the invitation. It does not reveal the secret.
    pub fn id(&self) -> Vec<u8> {
        self.seal(b"id", b"")
    }

    /// Id of the invitation in hexadecimal.
    pub fn id_text(&self) -> String {
        self.id().iter().map(|byte| format!("{byte:02x}")).collect()
    }

    /// TLS configuration that trusts only the certificate authorities in the invitation token.
    pub fn tls(&self) -> ClientTls {
        tls::trusting_fingerprints(&self.authorities)
    }

    /// Encodes a certificate request and authenticates it with the secret of this invitation.
    pub fn seal_request(&self, request: &InvitedRequest) -> Vec<u8> {
        let message = request.encode_to_vec();
        [self.seal(b"request", &message), message].concat()
    }

    /// Decodes a certificate request; `None` if it was not authenticated with the secret of this
    /// invitation.
    pub fn open_request(&self, sealed: &[u8]) -> Option<InvitedRequest> {
        let message = self.unseal(b"request", b"", sealed)?;
        InvitedRequest::decode(message).ok()
    }

    /// Encodes the answer to an encoded certificate request and authenticates it with the secret of
    /// this invitation.
    pub fn seal_answer(&self, request: &[u8], answer: &InvitedAnswer) -> Vec<u8> {
        let message = answer.encode_to_vec();
        let request_digest = Sha256::digest(request);
        let seal = self.seal(b"answer", &[&request_digest, &message[..]].concat());
        [seal, message].concat()
    }

    /// Decodes the answer to a certificate request; `None` if it was not authenticated with the
    /// secret of this invitation, or is the answer to another request.
    pub fn open_answer(&self, request: &[u8], sealed: &[u8]) -> Option<InvitedAnswer> {
        let message = self.unseal(b"answer", &Sha256::digest(request), sealed)?;
        InvitedAnswer::decode(message).ok()
    }

    /// Returns the HMAC of `message` for one purpose.
    fn seal(&self, purpose: &[u8], message: &[u8]) -> Vec<u8> {
        self.mac(purpose, message).finalize().into_bytes().to_vec()
    }

    /// Verifies the HMAC at the start of `sealed`, and returns the message after it. The HMAC also
    /// covers `context`, which is not part of `sealed`.
    fn unseal<'a>(&self, purpose: &[u8], context: &[u8], sealed: &'a [u8]) -> Option<&'a [u8]> {
        let (seal, message) = sealed.split_at_checked(SEAL_BYTES)?;
        let expected = self.mac(purpose, &[context, message].concat());
        expected.verify_slice(seal).is_ok().then_some(message)
    }

    /// HMAC of an invitation message. Each purpose has a separate key, so that a request, for
    /// example, is not valid as an answer.
    fn mac(&self, purpose: &[u8], message: &[u8]) -> Hmac<Sha256> {
        let keyed = |key: &[u8], message: &[u8]| {
            let mac = Hmac::<Sha256>::new_from_slice(key);
            mac.expect("HMAC takes keys of any length")
                .chain_update(message)
        };
        let key = keyed(&self.secret, purpose).finalize().into_bytes();
        keyed(&key, message)
    }
}

impl InvitedRequest {
    /// Creates an empty certificate request with a new random id for this run of `quorid join`.
    pub fn of_new_run() -> Self {
        Self {
            run: rand::random::<[u8; SECRET_BYTES]>().to_vec(),
            ..Self::default()
        }
    }
}

/// The `Debug` output of an invitation names the invited server or admin, but omits the secret.
impl fmt::Debug for Invitation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Invitation")
            .field("invited", &self.invited)
            .finish_non_exhaustive()
    }
}

impl fmt::Debug for Invited {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl Invited {
    /// Name of the invited server or admin.
    pub fn name(&self) -> &str {
        match self {
            Self::Server(name) | Self::Operator(name) => name,
        }
    }
}

impl fmt::Display for Invited {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Server(name) => write!(f, "server {name}"),
            Self::Operator(name) => write!(f, "operator {name}"),
        }
    }
}

impl Client {
    /// Renews an invitation at the leader for a limited time. If `request` contains an answer to a
    /// certificate request, the leader passes it to the invited host. Returns that host's latest
    /// certificate request.
    pub async fn hold_invitation(&self, request: HoldRequest) -> Result<HoldResponse, Error> {
        self.read(Read::Linearizable, request).await
    }

    /// Sends an invited host's certificate request to the leader, which passes it to the inviting
    /// admin. Returns the admin's answer if it has already arrived.
    pub async fn take_invitation(&self, request: TakeRequest) -> Result<TakeResponse, Error> {
        self.read(Read::Linearizable, request).await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn invitation() -> Invitation {
        Invitation {
            authorities: vec![vec![7; 32]],
            servers: vec!["10.0.0.1:7400".to_owned()],
            ..Invitation::new(Invited::Server("s4".to_owned()))
        }
    }

    #[test]
    fn a_token_survives_line_breaks_and_no_mistake() {
        let invitation = invitation();
        let token = invitation.token();
        let (begin, end) = token.split_at(40);
        for pasted in [
            format!(" {begin}\n  {end}\n"),
            format!("> {begin}\r\n> {end}\r\n"),
            format!("\u{feff}\"{token}\""),
            format!("quorid join {token} --dir /var/lib/quorid"),
        ] {
            assert_eq!(
                Invitation::parse(&pasted).as_ref(),
                Ok(&invitation),
                "{pasted}"
            );
        }
        for damaged in [
            begin.to_owned(),
            token.replacen(end, &end[1..], 1),
            PREFIX.to_owned(),
        ] {
            assert_eq!(Invitation::parse(&damaged), Err(InvalidToken::Damaged));
        }
        assert_eq!(Invitation::parse("s4"), Err(InvalidToken::Other));
    }

    #[test]
    fn nobody_without_the_secret_asks_answers_or_changes_an_answer() {
        let invitation = invitation();
        let request = InvitedRequest {
            public_key: vec![1, 2, 3],
            ..InvitedRequest::default()
        };
        let sealed = invitation.seal_request(&request);
        assert_eq!(invitation.open_request(&sealed), Some(request.clone()));
        let another = self::invitation();
        assert_eq!(another.open_request(&sealed), None);
        let mut changed = sealed.clone();
        *changed.last_mut().expect("bytes") ^= 1;
        assert_eq!(invitation.open_request(&changed), None);
        assert_eq!(invitation.open_request(&sealed[..20]), None);

        let answer = InvitedAnswer {
            certificate: "a certificate".to_owned(),
            ..InvitedAnswer::default()
        };
        let answered = invitation.seal_answer(&sealed, &answer);
        assert_eq!(invitation.open_answer(&sealed, &answered), Some(answer));
        // An answer is valid only for its own request, and a request is not valid as an answer.
        assert_eq!(invitation.open_answer(&changed, &answered), None);
        assert_eq!(invitation.open_answer(&sealed, &sealed), None);
        assert_eq!(invitation.open_request(&answered), None);
    }
}
