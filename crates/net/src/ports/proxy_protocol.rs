//! Reads the PROXY protocol, version 2, by which a load balancer first sends the address of its
//! client.

use std::{io, net::SocketAddr};

use proxy_header::{ParseConfig, ProxyHeader};
use tokio::io::{AsyncRead, AsyncReadExt as _};

/// Size of the fixed part of a PROXY protocol header: signature, version, address family, and
/// length of the rest.
const FIXED_BYTES: usize = 16;
const SIGNATURE: &[u8] = b"\r\n\r\n\0\r\nQUIT\n";
/// Maximum size of the variable part of a PROXY protocol header. Addresses need 36 bytes, and load
/// balancers add more fields.
const REST_BYTES_MAX: usize = 2048;

/// Reason why the client address of a connection through a load balancer is unknown.
#[derive(Debug, thiserror::Error)]
pub(super) enum ProxyProtocolHeaderError {
    /// The load balancer closed the connection without sending data, for example after a health
    /// check.
    #[error("it was closed without any data")]
    Silent,
    #[error(
        "its address is in proxy_protocol_from, but it did not start with a PROXY protocol version 2 header; \
         configure the load balancer to send one (HAProxy: send-proxy-v2), or remove the address from the setting"
    )]
    NoHeader,
    #[error("this server cannot serve it: {0}")]
    Unserved(io::Error),
    #[error("its PROXY protocol header is not valid: {0}")]
    Invalid(String),
}

/// Reads the PROXY protocol header that a load balancer sends before the data of its client.
/// Returns none if the load balancer itself is the client.
pub(super) async fn origin(
    mut connection: impl AsyncRead + Unpin,
) -> Result<Option<SocketAddr>, ProxyProtocolHeaderError> {
    let mut header = vec![0; FIXED_BYTES];
    let (first_byte, rest) = header.split_at_mut(1);
    match connection.read(first_byte).await {
        Ok(1) => {}
        Ok(_) | Err(_) => return Err(ProxyProtocolHeaderError::Silent),
    }
    // The first byte is checked alone: a client that starts with TLS may send fewer bytes than the
    // PROXY header has, and then wait for an answer.
    if first_byte[0] != SIGNATURE[0] {
        return Err(ProxyProtocolHeaderError::NoHeader);
    }
    let cut_off = |error: io::Error| ProxyProtocolHeaderError::Invalid(error.to_string());
    connection.read_exact(rest).await.map_err(cut_off)?;
    if !header.starts_with(SIGNATURE) {
        return Err(ProxyProtocolHeaderError::NoHeader);
    }
    // The last two bytes of the fixed part are the length of the variable part.
    let rest_bytes = usize::from(u16::from_be_bytes([header[14], header[15]]));
    if rest_bytes > REST_BYTES_MAX {
        let what = format!("it has {rest_bytes} bytes; the maximum is {REST_BYTES_MAX}");
        return Err(ProxyProtocolHeaderError::Invalid(what));
    }
    header.resize(FIXED_BYTES + rest_bytes, 0);
    let rest = &mut header[FIXED_BYTES..];
    connection.read_exact(rest).await.map_err(cut_off)?;
    let config = ParseConfig {
        include_tlvs: false,
        allow_v1: false,
        allow_v2: true,
    };
    let parsed = ProxyHeader::parse(&header, config);
    let (parsed, _) =
        parsed.map_err(|error| ProxyProtocolHeaderError::Invalid(error.to_string()))?;
    let source = parsed.proxied_address().map(|address| address.source);
    Ok(source.map(|source| SocketAddr::new(source.ip().to_canonical(), source.port())))
}

#[cfg(test)]
mod tests {
    use proxy_header::ProxiedAddress;

    use super::*;

    fn header(source: &str) -> Vec<u8> {
        let source: SocketAddr = source.parse().expect("an address");
        let header = ProxyHeader::with_address(ProxiedAddress::stream(source, source));
        let mut bytes = Vec::new();
        header.encode_v2(&mut bytes).expect("encoded");
        bytes
    }

    #[tokio::test]
    async fn a_load_balancer_sends_the_address_of_its_client() {
        for address in ["192.0.2.7:50000", "[2001:db8::7]:50000"] {
            let sent = [&header(address)[..], b"\x16\x03\x01"].concat();
            let mut sent = sent.as_slice();
            let origin = origin(&mut sent).await.expect("announced");
            assert_eq!(origin, address.parse().ok());
            assert_eq!(sent, b"\x16\x03\x01", "what the client says is left");
        }
        let mapped = header("[::ffff:192.0.2.7]:1");
        let origin_of_mapped = origin(mapped.as_slice()).await.expect("announced");
        assert_eq!(origin_of_mapped, "192.0.2.7:1".parse().ok());
        let own = [SIGNATURE, b"\x20\0\0\0"].concat();
        assert_eq!(origin(own.as_slice()).await.expect("announced"), None);
    }

    #[tokio::test]
    async fn a_load_balancer_must_send_a_valid_header() {
        let valid = header("192.0.2.7:50000");
        for cut in 1..valid.len() {
            let cut_off = origin(&valid[..cut]).await;
            assert!(
                matches!(cut_off, Err(ProxyProtocolHeaderError::Invalid(_))),
                "{cut_off:?}"
            );
        }
        assert!(matches!(
            origin(&b""[..]).await,
            Err(ProxyProtocolHeaderError::Silent)
        ));
        for other in [
            &b"\x16\x03\x01 a client that speaks TLS"[..],
            b"PROXY TCP4 192.0.2.7 192.0.2.8 1 2\r\n",
            b"\r\n\r\n and something else",
        ] {
            let refused = origin(other).await;
            assert!(
                matches!(refused, Err(ProxyProtocolHeaderError::NoHeader)),
                "{refused:?}"
            );
        }
        let too_long = [SIGNATURE, b"\x21\x11\xff\xff"].concat();
        let refused = origin(too_long.as_slice()).await.expect_err("too long");
        assert!(refused.to_string().contains("65535 bytes"), "{refused}");
        let unknown = [SIGNATURE, b"\x11\x11\0\0"].concat();
        assert!(origin(unknown.as_slice()).await.is_err());
    }
}
