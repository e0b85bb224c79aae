//! Encoding and decoding of LDAP messages on a connection, with limits for size and time.

#[cfg(test)]
mod test_port;

use std::{io, time::Duration};

use bytes::BytesMut;
use futures_util::{SinkExt, StreamExt as _};
use ldap3_lber::{
    common::TagClass,
    structure::{PL, StructureTag},
    universal::Types,
};
use ldap3_proto::{
    LdapCodec,
    proto::{LdapExtendedResponse, LdapMsg, LdapOp, LdapResultCode},
};
use quorid_net::ports::{
    IDLE, LargeResponseLimit, LargeResponsePermits, MaybeTlsStream, OPENING_TIMEOUT, Remote,
};
use quorid_runtime::seams::BoxedIo;
use tokio::time::{Instant, timeout, timeout_at};
use tokio_util::codec::{Decoder, Encoder, Framed};
use zeroize::Zeroize as _;

use super::{ber, controls::UndecodedLdapControl, results::LdapError, session::Failure};

/// Maximum nesting depth of the BER values in an LDAP message. Each level of a search filter adds
/// one.
pub(super) const DEPTH_MAX: usize = 64;
/// Maximum size in bytes of an LDAP message from an unauthenticated client. A larger message is
/// called *long*: it needs a login, and waits for a memory reservation before it is read.
const SHORT_BYTES_MAX: usize = 32 * 1024;
/// Maximum size in bytes of an LDAP message from an authenticated client. A large group with all
/// its members fits.
const LONG_BYTES_MAX: usize = 4 * 1024 * 1024;
/// Maximum time from the first to the last byte of an LDAP message that a client sends.
const RECEIVE_TIMEOUT: Duration = Duration::from_secs(60);
/// Maximum time until an LDAP client accepts sent data. After this time, the server closes the
/// connection.
const SEND_TIMEOUT: Duration = Duration::from_secs(60);
/// Maximum size in bytes of a connection's buffer that is reused for the next LDAP request.
const KEPT_BYTES_MAX: usize = 64 * 1024;
/// OID of the Notice of Disconnection (RFC 4511, 4.4.1).
const NOTICE_OF_DISCONNECTION: &str = "1.3.6.1.4.1.1466.20036";
/// BER tags of all LDAP request types (RFC 4511, 4.2 to 4.14), and whether the request's value is
/// constructed.
const REQUESTS: [(u64, bool); 10] = [
    (0, true),   // bind
    (2, false),  // unbind
    (3, true),   // search
    (6, true),   // modify
    (8, true),   // add
    (10, false), // delete
    (12, true),  // modify DN
    (14, true),  // compare
    (16, false), // abandon
    (23, true),  // extended
];

/// Reads requests from an LDAP connection and writes responses to it.
pub(super) struct LdapMessageStream {
    io: Framed<MaybeTlsStream, LdapRequestDecoder>,
    remote: Remote,
    memory_limit: LargeResponseLimit,
    /// Memory reservation for the current LDAP request, if the request or its response is long.
    reservation: Option<LargeResponsePermits>,
    /// Maximum time to wait for the client's next request: `OPENING_TIMEOUT` for the first one,
    /// then `IDLE`.
    idle_timeout: Duration,
}

/// LDAP request with its controls.
#[derive(Debug)]
pub(super) struct LdapRequest {
    pub(super) id: i32,
    pub(super) op: LdapOp,
    pub(super) controls: Vec<UndecodedLdapControl>,
}

impl LdapMessageStream {
    pub(super) fn new(
        stream: MaybeTlsStream,
        remote: Remote,
        memory_limit: LargeResponseLimit,
    ) -> Self {
        Self {
            io: Framed::new(stream, LdapRequestDecoder::up_to(SHORT_BYTES_MAX)),
            remote,
            memory_limit,
            reservation: None,
            idle_timeout: OPENING_TIMEOUT,
        }
    }

    /// Sets whether the connection accepts long LDAP messages. Only authenticated clients may send
    /// them.
    pub(super) fn allow_long_messages(&mut self, may_be_long: bool) {
        self.io.codec_mut().bytes_max = if may_be_long {
            LONG_BYTES_MAX
        } else {
            SHORT_BYTES_MAX
        };
    }

    /// Returns the next LDAP request of the client. `None` if the client has disconnected or was
    /// idle for too long.
    pub(super) async fn next(&mut self) -> Option<io::Result<LdapRequest>> {
        self.reservation = None;
        shrink_if_empty(self.io.read_buffer_mut());
        shrink_if_empty(self.io.write_buffer_mut());
        let mut deadline = Instant::now() + self.idle_timeout;
        loop {
            // Both a timeout and the end of the stream return `None`.
            match timeout_at(deadline, self.io.next()).await.ok()?? {
                Ok(LdapDecodeProgress::Started) => deadline = Instant::now() + RECEIVE_TIMEOUT,
                Ok(LdapDecodeProgress::Long) => {
                    self.reserve_memory().await;
                    self.io.codec_mut().has_reservation = true;
                }
                Ok(LdapDecodeProgress::Whole(request)) => {
                    self.idle_timeout = IDLE;
                    return Some(Ok(*request));
                }
                Err(error) => return Some(Err(error)),
            }
        }
    }

    /// Waits for a memory reservation for a long LDAP request or response, unless the connection
    /// has one. The reservation ends after the client has read the response.
    pub(super) async fn reserve_memory(&mut self) {
        if self.reservation.is_none() {
            self.reservation = Some(self.remote.reserve_response(&self.memory_limit).await);
        }
    }

    /// Whether the client has already sent a part of its next LDAP request.
    pub(super) fn has_more(&self) -> bool {
        !self.io.read_buffer().is_empty()
    }

    /// Whether the client has closed its sending side of the connection. Such a client counts as
    /// disconnected, because LDAP clients close both sides at once. While requests are unread, the
    /// closed side may go unnoticed.
    pub(super) fn has_hung_up(&self) -> bool {
        match self.io.get_ref() {
            // `MaybeTlsStream` is an `Either`: `Left` has TLS, and `Right` does not.
            MaybeTlsStream::Left(encrypted) => encrypted.get_ref().0.has_hung_up(),
            MaybeTlsStream::Right(plain) => plain.has_hung_up(),
        }
    }

    /// Returns the unencrypted connection for the TLS handshake after a StartTLS request. `None` if
    /// unencrypted data follows the request, because this data must not count as part of the
    /// encrypted session.
    pub(super) fn into_stream(self) -> Option<BoxedIo> {
        let parts = self.io.into_parts();
        parts.read_buf.is_empty().then(|| match parts.io {
            MaybeTlsStream::Right(plain) => plain.into_io(),
            encrypted @ MaybeTlsStream::Left(_) => Box::new(encrypted),
        })
    }

    /// Writes an LDAP message to the send buffer. The buffer is sent when it is full or flushed.
    pub(super) async fn queue(&mut self, id: i32, op: LdapOp) -> Result<(), Failure> {
        self.feed(LdapMsg::new(id, op)).await
    }

    /// Writes an LDAP message, or some raw bytes of a message, to the send buffer.
    pub(super) async fn feed<M>(&mut self, message: M) -> Result<(), Failure>
    where
        LdapRequestDecoder: Encoder<M, Error = io::Error>,
    {
        let fed = timeout(SEND_TIMEOUT, self.io.feed(message)).await;
        fed.ok().and_then(Result::ok).ok_or(Failure::Disconnected)
    }

    pub(super) async fn flush(&mut self) -> Result<(), Failure> {
        let flush = SinkExt::<LdapMsg>::flush(&mut self.io);
        let flushed = timeout(SEND_TIMEOUT, flush).await;
        flushed
            .ok()
            .and_then(Result::ok)
            .ok_or(Failure::Disconnected)
    }

    /// Sends an LDAP Notice of Disconnection with a result code and the reason.
    pub(super) async fn notice(&mut self, code: LdapResultCode, why: &str) {
        let response = LdapOp::ExtendedResponse(LdapExtendedResponse {
            res: LdapError::new(code, why).into(),
            name: Some(NOTICE_OF_DISCONNECTION.to_owned()),
            value: None,
        });
        // The id 0 marks a message that answers no request (RFC 4511, 4.4). A write error means
        // that the client has already disconnected, so it needs no notice.
        if self.queue(0, response).await.is_ok() {
            let _ = self.flush().await;
        }
    }
}

/// Replaces a large, empty buffer by a small one, so that an idle connection does not keep the
/// memory.
fn shrink_if_empty(buffer: &mut BytesMut) {
    if buffer.is_empty() && buffer.capacity() > KEPT_BYTES_MAX {
        *buffer = BytesMut::with_capacity(KEPT_BYTES_MAX / 8);
    }
}

/// Result of decoding a part of an LDAP message.
#[derive(Debug)]
pub(super) enum LdapDecodeProgress {
    /// The first bytes of an LDAP message have arrived.
    Started,
    /// A long LDAP message has begun. The server must reserve memory before it reads the rest.
    Long,
    Whole(Box<LdapRequest>),
}

/// Decoder for LDAP messages that accepts only requests. The library `ldap3_proto` would print
/// unexpected messages to standard output. It also encodes the responses, because `Framed` takes
/// one codec for both directions.
pub(super) struct LdapRequestDecoder {
    bytes_max: usize,
    /// Whether the decoder has already reported the start of the current LDAP message.
    has_started: bool,
    /// Whether memory is reserved for the current LDAP message.
    has_reservation: bool,
}

impl LdapRequestDecoder {
    /// Creates a decoder that refuses LDAP messages of more than `bytes_max` bytes.
    pub(super) fn up_to(bytes_max: usize) -> Self {
        Self {
            bytes_max,
            has_started: false,
            has_reservation: false,
        }
    }

    /// Reports the start of an incomplete message, only once, because it starts `RECEIVE_TIMEOUT`.
    fn report_start(&mut self, received: &[u8]) -> Option<LdapDecodeProgress> {
        if received.is_empty() || self.has_started {
            return None;
        }
        self.has_started = true;
        Some(LdapDecodeProgress::Started)
    }
}

impl Decoder for LdapRequestDecoder {
    type Item = LdapDecodeProgress;
    type Error = io::Error;

    fn decode(&mut self, bytes: &mut BytesMut) -> io::Result<Option<LdapDecodeProgress>> {
        let Some(size) = message_size(bytes)? else {
            return Ok(self.report_start(bytes));
        };
        if size > self.bytes_max {
            let why = format!("a message can be at most {} bytes", self.bytes_max);
            return Err(io::Error::other(why));
        }
        // The caller reserves memory, sets `has_reservation`, and then decodes again.
        if size > SHORT_BYTES_MAX && !self.has_reservation {
            return Ok(Some(LdapDecodeProgress::Long));
        }
        if size > bytes.len() {
            return Ok(self.report_start(bytes));
        }
        self.has_started = false;
        self.has_reservation = false;
        let mut message = bytes.split_to(size);
        let request = ber::read(&message).and_then(parse_request);
        // The raw LDAP message is wiped, because it may contain a password and its buffer lives as
        // long as the connection.
        message.zeroize();
        let why = "the message is not an LDAP request";
        let request = request.ok_or_else(|| io::Error::other(why))?;
        Ok(Some(LdapDecodeProgress::Whole(Box::new(request))))
    }
}

impl Encoder<LdapMsg> for LdapRequestDecoder {
    type Error = io::Error;

    fn encode(&mut self, message: LdapMsg, bytes: &mut BytesMut) -> io::Result<()> {
        LdapCodec::default().encode(message, bytes)
    }
}

impl Encoder<Vec<u8>> for LdapRequestDecoder {
    type Error = io::Error;

    fn encode(&mut self, part: Vec<u8>, bytes: &mut BytesMut) -> io::Result<()> {
        bytes.extend_from_slice(&part);
        Ok(())
    }
}

/// Total size of the next LDAP message in bytes. `None` if its length field is still incomplete.
fn message_size(bytes: &[u8]) -> io::Result<Option<usize>> {
    let [tag, rest @ ..] = bytes else {
        return Ok(None);
    };
    let why = "an LDAP message must be a BER sequence that begins with its length";
    let malformed = || io::Error::other(why);
    if *tag != ber::SEQUENCE {
        return Err(malformed());
    }
    let Some((first, rest)) = rest.split_first() else {
        return Ok(None);
    };
    // In the short form of a length, these bits are the length. In the long form, they count the
    // bytes that hold it. The 2 below is for the tag and the byte `first`.
    let low_bits = usize::from(first & 0x7f);
    match first {
        0..=0x7f => Ok(Some(2 + low_bits)),
        // The length byte 0x80 means an indefinite length, which LDAP forbids (RFC 4511, 5.1).
        0x81..=0x88 => Ok(rest.get(..low_bits).map(|length| {
            let length = length.iter().fold(0_usize, |length, byte| {
                length.saturating_mul(256).saturating_add((*byte).into())
            });
            length.saturating_add(2 + low_bits)
        })),
        _ => Err(malformed()),
    }
}

/// Parses a message: an id, an operation and optional controls. `None` if it is malformed or not a
/// request. The controls are taken off first, because this crate decodes them itself.
fn parse_request(message: StructureTag) -> Option<LdapRequest> {
    let mut parts = message.expect_constructed()?;
    let controls = match parts.as_slice() {
        [_id, _operation, _controls] => parts.pop().and_then(UndecodedLdapControl::all)?,
        _ => Vec::new(),
    };
    let operation = parts.get_mut(1)?;
    let is_constructed = matches!(operation.payload, PL::C(_));
    if operation.class != TagClass::Application
        || !REQUESTS.contains(&(operation.id, is_constructed))
    {
        return None;
    }
    replace_binary_values(operation);
    let message = StructureTag {
        class: TagClass::Universal,
        id: Types::Sequence as u64,
        payload: PL::C(parts),
    };
    let message = LdapMsg::try_from(message).ok()?;
    Some(LdapRequest {
        id: message.msgid,
        op: message.op,
        controls,
    })
}

/// Replaces bind passwords and filter values that are not UTF-8. LDAP allows any octets there, but
/// `ldap3_proto` would reject the whole message. The replacements give the correct outcome: the
/// bind fails, and the filter condition is undefined.
fn replace_binary_values(request: &mut StructureTag) {
    const BIND: u64 = 0;
    const SEARCH: u64 = 3;
    let PL::C(parts) = &mut request.payload else {
        return;
    };
    match (request.id, parts.as_mut_slice()) {
        (BIND, [_version, _name, password])
            if ber::is_tagged(password, 0) && ber::has_binary_text(password) =>
        {
            // The tag 0 is that of a simple bind. `zeroize` also empties the vector, so the
            // password becomes a single NUL. No password has a control character, so this one is
            // wrong for every account.
            if let PL::P(bytes) = &mut password.payload {
                bytes.zeroize();
                bytes.push(0);
            }
        }
        // The filter is the last field of a search request but one; the attributes follow it.
        (SEARCH, [.., filter, _]) => ber::undefine_binary_conditions(filter),
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use quorid_net::ports::{PlaintextConnectionPolicy, PortProtocolConfig};

    use super::{test_port::lifetime, *};

    fn decoded(
        requests: &mut LdapRequestDecoder,
        message: &[u8],
    ) -> io::Result<Option<LdapDecodeProgress>> {
        requests.decode(&mut BytesMut::from(message))
    }

    #[test]
    fn only_requests_are_passed_to_the_library() {
        let unbind = [0x30, 0x05, 0x02, 0x01, 0x03, 0x42, 0x00];
        let long = [0x30, 0x84, 0, 0, 0, 5, 0x02, 0x01, 0x03, 0x42, 0x00];
        for message in [&unbind[..], &long] {
            let mut requests = LdapRequestDecoder::up_to(100);
            for end in 0..=message.len() {
                let decoded = decoded(&mut requests, &message[..end]).expect("a request");
                let expected = match end {
                    // The decoder reports the start of an LDAP message only once, at the first
                    // byte.
                    1 => matches!(decoded, Some(LdapDecodeProgress::Started)),
                    end if end == message.len() => {
                        matches!(decoded, Some(LdapDecodeProgress::Whole(_)))
                    }
                    _ => decoded.is_none(),
                };
                assert!(expected, "{end}: {decoded:?}");
            }
        }
        let unknown = [0x30, 0x05, 0x02, 0x01, 0x01, 0x71, 0x00];
        assert!(decoded(&mut LdapRequestDecoder::up_to(100), &unknown).is_err());
    }

    #[tokio::test(start_paused = true)]
    async fn silent_clients_and_unfinished_messages_are_disconnected() {
        let protocol = || PortProtocolConfig {
            handler: Box::new(|stream, remote, _| {
                Box::pin(async move {
                    let mut wire =
                        LdapMessageStream::new(stream, remote, LargeResponseLimit::default());
                    while let Some(Ok(_)) = wire.next().await {}
                    None
                })
            }),
            without_tls: PlaintextConnectionPolicy::Served,
        };
        let unbind = [0x30, 0x05, 0x02, 0x01, 0x03, 0x42, 0x00];
        for (said, expected) in [
            (&unbind[..3], RECEIVE_TIMEOUT),
            (&unbind, IDLE),
            (&[&unbind[..], &unbind[..3]].concat(), RECEIVE_TIMEOUT),
        ] {
            let lived = lifetime(protocol(), said).await;
            assert_eq!(lived.as_secs(), expected.as_secs(), "{said:?}");
        }
    }

    #[test]
    fn too_long_message_is_refused_at_its_length_field() {
        let mut requests = LdapRequestDecoder::up_to(SHORT_BYTES_MAX);
        for length in [
            &[0x84, 0xff, 0xff, 0xff, 0xff][..],
            &[0x88, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff],
            &[0x83, 0, 0x80, 1],
            &[0x80],
            &[0xff],
        ] {
            let message = [&[0x30], length].concat();
            let decoded = decoded(&mut requests, &message);
            assert!(decoded.is_err(), "{message:?}: {decoded:?}");
        }
        // After a login, the decoder accepts a long LDAP message once memory is reserved for it.
        let mut requests = LdapRequestDecoder::up_to(LONG_BYTES_MAX);
        let message = [0x30, 0x83, 0, 0x80, 1];
        let incoming = decoded(&mut requests, &message).expect("taken");
        assert!(
            matches!(incoming, Some(LdapDecodeProgress::Long)),
            "{incoming:?}"
        );
        requests.has_reservation = true;
        let incoming = decoded(&mut requests, &message).expect("taken");
        assert!(
            matches!(incoming, Some(LdapDecodeProgress::Started)),
            "{incoming:?}"
        );
    }
}
