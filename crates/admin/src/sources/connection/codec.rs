//! The client's codec. It also reads the password policy control of bind responses
//! (draft-behera-ldap-password-policy, 6.2), whose value `ldap3_proto` discards.

use std::io;

use bytes::BytesMut;
use ldap3_lber::{common::TagClass, parse::parse_tag, structure::StructureTag};
use ldap3_proto::{
    LdapCodec,
    proto::{LdapMsg, LdapOp, LdapResult, LdapResultCode},
};
use tokio_util::codec::{Decoder, Encoder};

/// Maximum size of an LDAP message in bytes. The largest message is the entry of a group with all
/// its members.
const MESSAGE_BYTES_MAX: usize = 64 << 20;
/// Maximum nesting of the BER encoding.
const DEPTH_MAX: usize = 64;
/// OID of the password policy control. The next two constants are values of its `error` field.
const PASSWORD_POLICY: &[u8] = b"1.3.6.1.4.1.42.2.27.8.5.1";
const PASSWORD_EXPIRED: u8 = 0;
const CHANGE_AFTER_RESET: u8 = 2;
/// Context tag of `controls` in an LDAP message (RFC 4511, 4.1.1).
const CONTROLS_TAG: u64 = 0;
/// Context tag of `error` in the value of the password policy control.
const ERROR_TAG: u64 = 1;
/// Active Directory's `ERROR_PASSWORD_EXPIRED` and `ERROR_PASSWORD_MUST_CHANGE`.
const WINDOWS_ERRORS: [&str; 2] = ["data 532", "data 773"];

pub(super) struct Codec {
    inner: LdapCodec,
    /// Whether the last request was a bind, so that the response may have the control.
    is_binding: bool,
    /// The error in the password policy control of the last bind response.
    policy_error: Option<u8>,
}

impl Codec {
    pub(super) fn new() -> Self {
        Self {
            inner: LdapCodec::new(Some(MESSAGE_BYTES_MAX), Some(DEPTH_MAX)),
            is_binding: false,
            policy_error: None,
        }
    }

    /// Whether the password of the last bind has expired or must be changed. `result` is the result
    /// of that bind. Servers report this only if the password is correct, whereas they report a
    /// lockout for any password.
    pub(super) fn is_expired(&self, result: &LdapResult) -> bool {
        if let Some(PASSWORD_EXPIRED | CHANGE_AFTER_RESET) = self.policy_error {
            return true;
        }
        // Active Directory gives the reason in the diagnostic message instead.
        let mut parts = result.message.split(',');
        result.code == LdapResultCode::InvalidCredentials
            && parts.any(|part| WINDOWS_ERRORS.contains(&part.trim()))
    }
}

impl Encoder<LdapMsg> for Codec {
    type Error = io::Error;

    fn encode(&mut self, message: LdapMsg, buffer: &mut BytesMut) -> io::Result<()> {
        self.is_binding = matches!(message.op, LdapOp::BindRequest(_));
        self.inner.encode(message, buffer)
    }
}

impl Decoder for Codec {
    type Item = LdapMsg;
    type Error = io::Error;

    fn decode(&mut self, buffer: &mut BytesMut) -> io::Result<Option<LdapMsg>> {
        // Read the control first, because `inner` consumes the message.
        if self.is_binding {
            self.policy_error = policy_error(buffer);
        }
        self.inner.decode(buffer)
    }
}

/// The error in the password policy control of the message at the start of `bytes`.
fn policy_error(bytes: &[u8]) -> Option<u8> {
    let controls = field(bytes, CONTROLS_TAG)?.expect_constructed()?;
    // A control is a sequence of an OID, an optional criticality and a value, so the value is last.
    let value = controls.into_iter().find_map(|control| {
        let parts = control.expect_constructed()?.into_iter();
        let mut parts = parts.filter_map(StructureTag::expect_primitive);
        if parts.next()? != PASSWORD_POLICY {
            return None;
        }
        parts.next_back()
    })?;
    // `error` is an enumeration, so its last byte is its whole value.
    field(&value, ERROR_TAG)?.expect_primitive()?.pop()
}

/// The field with this context tag in the sequence at the start of `bytes`.
fn field(bytes: &[u8], tag: u64) -> Option<StructureTag> {
    let (_, sequence) = parse_tag(bytes, DEPTH_MAX).ok()?;
    let mut fields = sequence.expect_constructed()?.into_iter();
    fields.find_map(|field| field.match_class(TagClass::Context)?.match_id(tag))
}

#[cfg(test)]
mod tests {
    use LdapResultCode::{InvalidCredentials, Success};
    use ldap3_proto::{control::LdapControl, proto::LdapBindResponse};

    use super::*;

    fn is_expired(code: LdapResultCode, message: &str, policy: Option<&[u8]>) -> bool {
        let res = LdapResult {
            code,
            matcheddn: String::new(),
            message: message.to_owned(),
            referral: Vec::new(),
        };
        let control = policy.map(|value| LdapControl::Unknown {
            oid: String::from_utf8_lossy(PASSWORD_POLICY).into_owned(),
            criticality: false,
            value: Some(value.to_vec()),
        });
        let response = LdapMsg {
            msgid: 1,
            op: LdapOp::BindResponse(LdapBindResponse {
                res: res.clone(),
                saslcreds: None,
            }),
            ctrl: control.into_iter().collect(),
        };
        let mut buffer = BytesMut::new();
        LdapCodec::default().encode(response, &mut buffer).unwrap();
        let mut codec = Codec::new();
        codec.is_binding = true;
        assert!(codec.decode(&mut buffer).unwrap().is_some());
        codec.is_expired(&res)
    }

    #[test]
    fn only_two_errors_of_active_directory_mean_an_expired_password() {
        for data in ["532", "773", "52e", "533", "701", "775", "7730"] {
            let message = format!(
                "80090308: LdapErr: DSID-0C090532, comment: AcceptSecurityContext error, data {data}, v1db1"
            );
            let expected = ["532", "773"].contains(&data);
            assert_eq!(
                is_expired(InvalidCredentials, &message, None),
                expected,
                "{data}"
            );
        }
    }

    #[test]
    fn only_two_errors_of_a_password_policy_mean_an_expired_password() {
        let table: [(&str, _, &[u8], _); 6] = [
            ("expired", InvalidCredentials, &[0x30, 3, 0x81, 1, 0], true),
            ("reset", Success, &[0x30, 3, 0x81, 1, 2], true),
            ("locked", InvalidCredentials, &[0x30, 3, 0x81, 1, 1], false),
            (
                "grace login",
                Success,
                &[0x30, 5, 0xa0, 3, 0x81, 1, 0],
                false,
            ),
            ("no error", Success, &[0x30, 0], false),
            ("truncated", InvalidCredentials, &[0x30, 3, 0x81], false),
        ];
        for (case, code, value, expected) in table {
            assert_eq!(is_expired(code, "", Some(value)), expected, "{case}");
        }
    }
}
