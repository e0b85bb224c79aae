//! Connections of unauthenticated test clients to a server. They send bytes that no client library
//! would send.

use std::{
    io,
    net::{IpAddr, Ipv4Addr, SocketAddr},
    path::Path,
    sync::Arc,
    time::Duration,
};

use anyhow::{Context as _, bail};
use clap::ValueEnum;
use quorid_api::{
    BoxedIo, Connector, Endpoint,
    proto::{
        Consistency, ExchangeRequest, GetAccountRequest, ListAccountsRequest, ReadOptions,
        exchange_request::Request as Asked,
    },
};
use quorid_runtime::seams::BoxFuture;
use rustls::{ClientConfig, RootCertStore, pki_types::ServerName};
use rustls_pki_types::{CertificateDer, pem::PemObject as _};
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::{TcpSocket, TcpStream},
    time::sleep,
};
use tokio_rustls::{TlsConnector, client::TlsStream};

use crate::{ldap, login_name};

/// Pause before an unauthenticated test client replaces a connection that has ended.
const PAUSE: Duration = Duration::from_secs(1);
/// Pause between two requests of the test clients that send slowly.
const BETWEEN: Duration = Duration::from_millis(250);
/// Number of requests that a test client sends without reading a response.
pub(crate) const REQUESTS: u32 = 100;
/// Initial HTTP/2 flow-control window of a connection, in bytes (RFC 9113, 6.9.2).
const WINDOW: usize = 65_535;

/// Behavior of the unauthenticated test clients on their connections.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum UnauthenticatedTestClientBehavior {
    /// Connect to another program, which closes the connections: measures how much the clients
    /// alone load the machine
    Elsewhere,
    /// Connect to the server and send nothing
    Silent,
    /// Complete the TLS handshake and send no request
    Idle,
    /// Request lists of accounts and read no response
    Unread,
    /// Request short lists of accounts one after the other, and accept only the first byte of each
    FirstByte,
    /// Request longer lists of accounts one after the other, and read no response
    Patient,
    /// Request accounts at a revision of the directory that does not exist yet
    Waiting,
    /// Begin 100 requests of maximum length and complete none of them
    Unended,
    /// Send requests on 100 bidirectional gRPC streams and read no response
    Streams,
    /// Send only HTTP/2 pings
    Pings,
    /// Send only HTTP/2 settings
    Settings,
    /// Complete the TLS handshake on the LDAP port and send no request
    LdapIdle,
    /// Search for all entries over LDAP and read no response
    LdapUnread,
    /// Begin an LDAP message of maximum length and do not complete it
    LdapUnended,
    /// Send only LDAP abandon requests, for requests that do not exist
    LdapAbandoned,
    /// Search with LDAP filters of maximum depth
    LdapDeep,
}

impl UnauthenticatedTestClientBehavior {
    pub(crate) fn speaks_ldap(self) -> bool {
        match self {
            Self::LdapIdle
            | Self::LdapUnread
            | Self::LdapUnended
            | Self::LdapAbandoned
            | Self::LdapDeep => true,
            Self::Elsewhere
            | Self::Silent
            | Self::Idle
            | Self::Unread
            | Self::FirstByte
            | Self::Patient
            | Self::Waiting
            | Self::Unended
            | Self::Streams
            | Self::Pings
            | Self::Settings => false,
        }
    }
}

/// Connector that uses a given loopback address as the client's address, so that each test client
/// can have its own. All of 127.0.0.0/8 belongs to this machine.
pub(crate) struct LoopbackSourceAddressConnector(pub(crate) Ipv4Addr);

impl LoopbackSourceAddressConnector {
    async fn reach(&self, server: &Endpoint) -> io::Result<TcpStream> {
        let host: IpAddr = server.host().parse().map_err(io::Error::other)?;
        let socket = TcpSocket::new_v4()?;
        socket.bind((self.0, 0).into())?;
        let stream = socket.connect(SocketAddr::new(host, server.port())).await?;
        stream.set_nodelay(true)?;
        Ok(stream)
    }
}

impl Connector for LoopbackSourceAddressConnector {
    fn connect<'a>(&'a self, server: &'a Endpoint) -> BoxFuture<'a, io::Result<BoxedIo>> {
        Box::pin(async move { Ok(Box::new(self.reach(server).await?) as BoxedIo) })
    }
}

/// A group of unauthenticated test clients with the same behavior.
pub(crate) struct UnauthenticatedTestClients {
    kind: UnauthenticatedTestClientBehavior,
    server: Endpoint,
    tls: TlsConnector,
    words: TestClientTrafficScript,
}

/// Data that a test client sends on a connection.
#[derive(Default)]
pub(crate) struct TestClientTrafficScript {
    /// Data that a test client sends once, at the beginning of a connection.
    pub(crate) greeting: Vec<u8>,
    /// Requests that a test client sends one after the other, with pauses.
    pub(crate) then: Vec<Vec<u8>>,
    /// Data that a test client sends repeatedly, without pauses.
    pub(crate) more: Vec<u8>,
    /// Data that test clients which read nothing send once per second. Only a failed write tells
    /// them that the server has closed the connection.
    pub(crate) sign_of_life: Vec<u8>,
}

impl UnauthenticatedTestClients {
    pub(crate) fn new(
        kind: UnauthenticatedTestClientBehavior,
        server: Endpoint,
        authority: &Path,
        revision: u64,
    ) -> anyhow::Result<Self> {
        let mut roots = RootCertStore::empty();
        let authority = CertificateDer::from_pem_file(authority).context("the authority")?;
        roots.add(authority)?;
        let provider = Arc::new(quorid_api::tls::provider());
        let mut tls = ClientConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()?
            .with_root_certificates(roots)
            .with_no_client_auth();
        if !kind.speaks_ldap() {
            tls.alpn_protocols = vec![b"h2".to_vec()];
        }
        Ok(Self {
            kind,
            server,
            tls: TlsConnector::from(Arc::new(tls)),
            words: if kind.speaks_ldap() {
                ldap::words(kind)?
            } else {
                words(kind, revision)?
            },
        })
    }

    /// Connects to the tested server from one client address, and reconnects whenever the
    /// connection has ended.
    pub(crate) async fn stay(self: Arc<Self>, home: LoopbackSourceAddressConnector) {
        loop {
            // The server is expected to refuse or close connections in this test, so errors are
            // ignored.
            let _ended = self.connect(&home).await;
            sleep(PAUSE).await;
        }
    }

    async fn connect(&self, home: &LoopbackSourceAddressConnector) -> io::Result<()> {
        let mut stream = home.reach(&self.server).await?;
        if matches!(
            self.kind,
            UnauthenticatedTestClientBehavior::Elsewhere
                | UnauthenticatedTestClientBehavior::Silent
        ) {
            return stream.read_u8().await.map(drop);
        }
        let host: IpAddr = self.server.host().parse().map_err(io::Error::other)?;
        let stream = self.tls.connect(ServerName::from(host), stream).await?;
        self.talk(stream).await
    }

    async fn talk(&self, mut stream: TlsStream<TcpStream>) -> io::Result<()> {
        stream.write_all(&self.words.greeting).await?;
        stream.flush().await?;
        for words in &self.words.then {
            sleep(BETWEEN).await;
            stream.write_all(words).await?;
            stream.flush().await?;
        }
        while !self.words.sign_of_life.is_empty() {
            sleep(PAUSE).await;
            stream.write_all(&self.words.sign_of_life).await?;
            stream.flush().await?;
        }
        let (mut answers, mut requests) = tokio::io::split(stream);
        let speak = async {
            while !self.words.more.is_empty() {
                requests.write_all(&self.words.more).await?;
            }
            std::future::pending().await
        };
        let mut sink = tokio::io::sink();
        tokio::select! {
            ended = tokio::io::copy(&mut answers, &mut sink) => ended.map(drop),
            ended = speak => ended,
        }
    }
}

/// Returns the data that an unauthenticated test client sends on an HTTP/2 connection.
fn words(
    kind: UnauthenticatedTestClientBehavior,
    revision: u64,
) -> anyhow::Result<TestClientTrafficScript> {
    // HTTP/2 flow-control windows for responses: `for_each` for a single request stream,
    // `more_for_all` for the whole connection.
    let for_each = if matches!(
        kind,
        UnauthenticatedTestClientBehavior::FirstByte | UnauthenticatedTestClientBehavior::Streams
    ) {
        1
    } else {
        i32::MAX
    };
    let windows = [&[0, 4][..], &for_each.to_be_bytes()].concat();
    let more_for_all = (i32::MAX - 65_535).to_be_bytes();
    let mut greeting = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n".to_vec();
    greeting.extend(frame(4, 0, 0, &windows));
    greeting.extend(frame(8, 0, 0, &more_for_all));
    let (mut then, mut more, mut sign_of_life) = (Vec::new(), Vec::new(), Vec::new());
    match kind {
        UnauthenticatedTestClientBehavior::Elsewhere
        | UnauthenticatedTestClientBehavior::Silent
        | UnauthenticatedTestClientBehavior::Idle => {}
        UnauthenticatedTestClientBehavior::LdapIdle
        | UnauthenticatedTestClientBehavior::LdapUnread
        | UnauthenticatedTestClientBehavior::LdapUnended
        | UnauthenticatedTestClientBehavior::LdapAbandoned
        | UnauthenticatedTestClientBehavior::LdapDeep => bail!("{kind:?} does not use HTTP/2"),
        UnauthenticatedTestClientBehavior::FirstByte
        | UnauthenticatedTestClientBehavior::Patient => {
            let list = ListAccountsRequest {
                // Choose the page size so that the response is just under 64 KiB (280 accounts) or
                // just under 16 KiB (70 accounts).
                page_size: if kind == UnauthenticatedTestClientBehavior::Patient {
                    280
                } else {
                    70
                },
                ..ListAccountsRequest::default()
            };
            then.extend((0..REQUESTS).map(call("Accounts/ListAccounts", &list)));
            sign_of_life = frame(6, 0, 0, &[7; 8]);
        }
        UnauthenticatedTestClientBehavior::Unread => {
            let list = call("Accounts/ListAccounts", &ListAccountsRequest::default());
            greeting.extend((0..REQUESTS).flat_map(list));
            sign_of_life = frame(6, 0, 0, &[7; 8]);
        }
        UnauthenticatedTestClientBehavior::Waiting => {
            let read = ReadOptions {
                consistency: Consistency::AtLeastRevision.into(),
                min_revision: revision + 1_000_000,
            };
            let get = GetAccountRequest {
                name: format!("accounts/login:{}", login_name(0)),
                read: Some(read),
                ..GetAccountRequest::default()
            };
            greeting.extend((0..REQUESTS).flat_map(call("Accounts/GetAccount", &get)));
        }
        UnauthenticatedTestClientBehavior::Unended => {
            let (headers, _) = request("Accounts/GetAccount", &GetAccountRequest::default());
            let length = u32::try_from(WINDOW)?.to_be_bytes();
            let mut begun = [&[0][..], &length].concat();
            begun.resize(WINDOW / REQUESTS as usize, 0);
            for number in 0..REQUESTS {
                greeting.extend(frame(1, END_HEADERS, 2 * number + 1, &headers));
                greeting.extend(frame(0, 0, 2 * number + 1, &begun));
            }
        }
        UnauthenticatedTestClientBehavior::Streams => {
            let get = |id| ExchangeRequest {
                id,
                request: Some(Asked::GetAccount(GetAccountRequest {
                    name: format!("accounts/login:{}", login_name(0)),
                    ..GetAccountRequest::default()
                })),
                ..ExchangeRequest::default()
            };
            let (headers, _) = request("Requests/Exchange", &get(0));
            let asked = (1..=10).flat_map(|id| request("Requests/Exchange", &get(id)).1);
            let asked: Vec<_> = asked.collect();
            for number in 0..REQUESTS {
                greeting.extend(frame(1, END_HEADERS, 2 * number + 1, &headers));
                greeting.extend(frame(0, 0, 2 * number + 1, &asked));
            }
            sign_of_life = frame(6, 0, 0, &[7; 8]);
        }
        UnauthenticatedTestClientBehavior::Pings => more = frame(6, 0, 0, &[7; 8]).repeat(1_000),
        UnauthenticatedTestClientBehavior::Settings => {
            more = frame(4, 0, 0, &windows).repeat(1_000)
        }
    }
    Ok(TestClientTrafficScript {
        greeting,
        then,
        more,
        sign_of_life,
    })
}

const END_STREAM: u8 = 1;
const END_HEADERS: u8 = 4;

/// Encodes an HTTP/2 frame (RFC 9113, 4.1).
fn frame(kind: u8, flags: u8, stream: u32, payload: &[u8]) -> Vec<u8> {
    let length = u32::try_from(payload.len()).expect("a short frame");
    let mut frame = length.to_be_bytes()[1..].to_vec();
    frame.extend([kind, flags]);
    frame.extend(stream.to_be_bytes());
    frame.extend(payload);
    frame
}

/// Returns a function that encodes a gRPC call, given the number of the call on its connection.
fn call<M: prost::Message>(method: &str, message: &M) -> impl Fn(u32) -> Vec<u8> + use<M> {
    let (headers, message) = request(method, message);
    move |number| {
        let stream = 2 * number + 1;
        let begun = frame(1, END_HEADERS, stream, &headers);
        [begun, frame(0, END_STREAM, stream, &message)].concat()
    }
}

/// Encodes the HTTP/2 headers and the data of a gRPC call.
fn request(method: &str, message: &impl prost::Message) -> (Vec<u8>, Vec<u8>) {
    let mut headers = Vec::new();
    for (name, value) in [
        (":method", "POST"),
        (":scheme", "https"),
        (":path", &format!("/quorid.v1.{method}")),
        (":authority", "quorid"),
        ("content-type", "application/grpc"),
        ("te", "trailers"),
    ] {
        // The HTTP/2 header field is encoded without indexing (RFC 7541, 6.2.2).
        headers.push(0);
        for text in [name, value] {
            headers.push(u8::try_from(text.len()).expect("a short text"));
            headers.extend(text.as_bytes());
        }
    }
    let message = message.encode_to_vec();
    let length = u32::try_from(message.len()).expect("a short message");
    (
        headers,
        [&[0][..], &length.to_be_bytes(), &message].concat(),
    )
}
