//! Starts servers inside the test process, and connects clients to them.

use std::{
    collections::HashMap,
    io,
    path::PathBuf,
    sync::{
        Arc, Mutex, OnceLock,
        atomic::{AtomicU64, Ordering},
    },
    time::{Duration, Instant},
};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use futures_util::future::join_all;
use hyper::client::conn::http2;
use hyper_util::rt::{TokioExecutor, TokioIo};
use quorid_api::proto::{
    ChangeSettingsRequest, DeleteAccountRequest, ExchangeRequest, ExchangeResponse, SettingChange,
    accounts_client::AccountsClient, cluster_client::ClusterClient,
    exchange_request::Request as Asked, exchange_response::Answer as Answered,
    requests_client::RequestsClient,
};
use quorid_directory::{ClientAddress, CommonName, FeatureLevel, RequestId, Revision, Time};
use quorid_net::{
    named_server::NamedServer,
    tls::{ServerTls, ServerTlsFilePaths},
};
use quorid_node::RaftTimingPreset;
use quorid_runtime::{
    access::AccessMode,
    audit::AuditLogDestination,
    seams::{
        BoxFuture, BoxedIo, Clock, ConnectionListener, Network, Seams, SystemClock,
        SystemThreadExecutor, TcpNetwork, ThreadRandom,
    },
};
use quorid_server::{
    config::{
        LdapConfigSection, PasswordConfigSection, ServerSettings, TlsConfigSection,
        ValidatedServerConfig,
    },
    serve::RunningServer,
};
use quorid_service::Caller;
use quorid_storage::{DataDirError, DataDirectory};
use rustls::{ClientConfig, RootCertStore};
use rustls_pki_types::{CertificateDer, PrivateKeyDer, ServerName, pem::PemObject as _};
use serde_json::Value;
use tokio::{
    io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _},
    net::TcpStream,
    time::interval,
};
use tokio_rustls::{TlsConnector, client::TlsStream};
use tonic::{
    Code, Request, Status,
    metadata::MetadataMap,
    transport::{Channel, Endpoint},
};
use tonic_types::StatusExt as _;

use crate::certificates::ClientPortTestCa;

/// Network that opens its listeners in advance. So the servers know each other's ports before they
/// start, and no other process can occupy the ports.
#[derive(Default)]
struct PreboundPortsTestNetwork(Mutex<HashMap<String, Box<dyn ConnectionListener>>>);

impl PreboundPortsTestNetwork {
    /// Opens a listener on a free port, and keeps it for the server that will use its address.
    async fn hold(&self) -> String {
        self.hold_at("127.0.0.1:0").await
    }

    async fn hold_at(&self, address: &str) -> String {
        let listener = TcpNetwork.bind(address).await.expect("a port");
        let address = listener.local_addr().expect("an address").to_string();
        let mut held = self.0.lock().expect("no panic");
        held.insert(address.clone(), listener);
        address
    }
}

impl Network for PreboundPortsTestNetwork {
    fn connect<'a>(&'a self, address: &'a str) -> BoxFuture<'a, io::Result<BoxedIo>> {
        TcpNetwork.connect(address)
    }

    fn bind<'a>(
        &'a self,
        address: &'a str,
    ) -> BoxFuture<'a, io::Result<Box<dyn ConnectionListener>>> {
        let held = self.0.lock().expect("no panic").remove(address);
        Box::pin(async { held.ok_or_else(|| io::ErrorKind::AddrInUse.into()) })
    }
}

/// Clock that all servers of a test share. It shows the real time plus an offset that the test can
/// increase.
#[derive(Default)]
pub(crate) struct TestClock {
    ahead_ms: AtomicU64,
    stopped_at: OnceLock<Time>,
}

impl TestClock {
    /// Stops the clock at the next whole second. From then on, only [`Self::advance`] moves it.
    pub(crate) fn stop(&self) {
        self.stopped_at
            .get_or_init(|| Time(SystemClock.now().0.next_multiple_of(1_000)));
    }

    pub(crate) fn advance(&self, by: Duration) {
        let ms = u64::try_from(by.as_millis()).expect("a short time");
        self.ahead_ms.fetch_add(ms, Ordering::Relaxed);
    }
}

impl Clock for TestClock {
    fn now(&self) -> Time {
        self.stopped_at
            .get()
            .copied()
            .unwrap_or_else(|| SystemClock.now())
            .after(self.ahead_ms.load(Ordering::Relaxed))
    }
}

/// Base DN of the LDAP tree in the tests.
pub(crate) const LDAP_BASE: &str = "dc=example,dc=org";

pub(crate) struct TestServer {
    pub(crate) ca: Arc<ClientPortTestCa>,
    /// Address of the test server's LDAP port.
    pub(crate) ldap: String,
    /// Address of the test server's port for reverse proxies.
    pub(crate) http: String,
    pub(crate) server: RunningServer,
    pub(crate) clock: Arc<TestClock>,
    /// The one thread that serves the connections of this server.
    pub(crate) threads: Arc<SystemThreadExecutor>,
}

impl TestServer {
    pub(crate) async fn start(access: AccessMode) -> Self {
        Self::start_with(access, false).await
    }

    /// Starts a test server. `self_rename` allows accounts without a role to change their own
    /// usernames.
    pub(crate) async fn start_with(access: AccessMode, self_rename: bool) -> Self {
        let change = |settings: &mut ServerSettings| settings.self_rename = Some(self_rename);
        Self::start_changed(access, change).await
    }

    /// Starts a test server after the function `change` has changed its settings.
    pub(crate) async fn start_changed(
        access: AccessMode,
        change: impl Fn(&mut ServerSettings),
    ) -> Self {
        let [server] = start_servers(access, change, FeatureLevel::SUPPORTED).await;
        server
    }

    /// Starts a test server that supports no higher feature level than this one, like an older
    /// version. Below the oldest served level, it only stands in for the release that stored old
    /// data.
    pub(crate) async fn start_at_level(level: FeatureLevel) -> Self {
        let [server] = start_servers(AccessMode::Closed, |_| {}, level).await;
        server
    }

    /// Restarts the server of [`Self::start_at_level`] with support for all feature levels. It has
    /// no ports for LDAP and reverse proxies then.
    pub(crate) async fn upgraded(self) -> Self {
        self.restarted(|_| {}).await
    }

    /// Like [`Self::upgraded`], and calls `meanwhile` while the server is stopped.
    pub(crate) async fn restarted(self, meanwhile: impl FnOnce(&NamedServer)) -> Self {
        self.restarted_with(|_| {}, meanwhile).await
    }

    /// Like [`Self::restarted`], with other settings.
    pub(crate) async fn restarted_with(
        self,
        change: impl Fn(&mut ServerSettings),
        meanwhile: impl FnOnce(&NamedServer),
    ) -> Self {
        let state = Arc::clone(&self.server.cluster().borrow());
        let members = [state.leader_member().expect("a leader").server.clone()];
        self.server.stop().await.expect("stopped");
        meanwhile(&members[0]);
        let (own, network) = (&members[0], Arc::new(PreboundPortsTestNetwork::default()));
        network.hold_at(&own.peer_address).await;
        network.hold_at(&own.client_address).await;
        let settings = (AccessMode::Closed, change);
        let outside = (network, Arc::clone(&self.clock), Arc::clone(&self.threads));
        let level = FeatureLevel::SUPPORTED;
        let server = start_server(settings, &self.ca, outside, own, &members, level).await;
        let mut cluster = server.cluster();
        let led = cluster.wait_for(|state| state.leads());
        led.await.expect("a leader");
        Self { server, ..self }
    }

    /// Starts a cluster of three servers, and returns the leader first.
    pub(crate) async fn start_three(access: AccessMode) -> [Self; 3] {
        Self::start_three_changed(access, |_| {}).await
    }

    /// Starts a cluster of three servers after `change` has changed the settings of each. Returns
    /// the leader first.
    pub(crate) async fn start_three_changed(
        access: AccessMode,
        change: impl Fn(&mut ServerSettings),
    ) -> [Self; 3] {
        let mut servers = start_servers(access, change, FeatureLevel::SUPPORTED).await;
        servers.sort_by_key(|server| !server.server.cluster().borrow().leads());
        servers
    }

    pub(crate) fn address(&self) -> &str {
        self.server.client_address()
    }

    /// Waits until the events of all answered requests of this server are in the log.
    pub(crate) async fn wait_for_events(&self) {
        let events = self.server.service().events();
        let are_replicated = async || events.buffer_counts().waiting == 0;
        wait_until("the events are replicated", are_replicated).await;
    }

    /// Waits for the log entry with which the leader notes the first admin.
    pub(crate) async fn wait_for_first_admin(&self) {
        let notifications = self.server.service().notifications();
        let is_noted = async || !notifications.stored().expect("read").admins.is_empty();
        wait_until("the first admin is noted", is_noted).await;
    }

    /// Number of log entries, apart from this server's batches of events.
    pub(crate) async fn entries_without_events(&self) -> u64 {
        self.wait_for_events().await;
        let service = self.server.service();
        service.revision().0 - service.events().buffer_counts().batches
    }

    /// Returns a reader of the test server's audit log.
    pub(crate) fn audit(&self) -> AuditLogTestReader {
        AuditLogTestReader {
            path: self.ca.dir.path().join("audit.log"),
            read: 0,
        }
    }

    /// Connects a gRPC client without a certificate to the test server.
    pub(crate) async fn connect_without_certificate(&self) -> Channel {
        self.connect(None).await.expect("connected")
    }

    /// Connects a gRPC client with an admin's certificate to the test server.
    pub(crate) async fn connect_as_admin(&self) -> Channel {
        let files = self.ca.admin("root");
        self.connect(Some(&files)).await.expect("connected")
    }

    pub(crate) async fn connect(
        &self,
        files: Option<&ServerTlsFilePaths>,
    ) -> Result<Channel, String> {
        let config = client_config(&self.ca, files, b"h2");
        let address = self.address().to_owned();
        let connector = tower::service_fn(move |_: http::Uri| {
            let (config, address) = (Arc::clone(&config), address.clone());
            async move { tls(&address, config).await.map(TokioIo::new) }
        });
        Endpoint::from_static("http://localhost")
            // The flow-control window is the smallest that HTTP/2 allows, so that longer answers
            // wait at the server until the client reads them.
            .initial_stream_window_size(65_535)
            .connect_with_connector(connector)
            .await
            .map_err(|error| format!("{error:?}"))
    }

    /// Opens an HTTP/2 connection without a certificate, as browsers and apps do.
    pub(crate) async fn connect_http(&self) -> http2::SendRequest<String> {
        let config = client_config(&self.ca, None, b"h2");
        let stream = tls(self.address(), config).await.expect("connected");
        let connected = http2::handshake(TokioExecutor::new(), TokioIo::new(stream)).await;
        let (requests, connection) = connected.expect("a handshake");
        tokio::spawn(connection);
        requests
    }

    /// Connects to the LDAP port of the test server with TLS.
    pub(crate) async fn ldap_stream(
        &self,
        files: Option<&ServerTlsFilePaths>,
    ) -> TlsStream<TcpStream> {
        let stream = TcpStream::connect(&self.ldap).await.expect("connected");
        stream.set_nodelay(true).expect("an option");
        self.ldap_tls(files, stream).await
    }

    /// Does the TLS handshake on an open connection to the LDAP port.
    pub(crate) async fn ldap_tls<I: AsyncRead + AsyncWrite + Unpin>(
        &self,
        files: Option<&ServerTlsFilePaths>,
        stream: I,
    ) -> TlsStream<I> {
        let mut config = ClientConfig::clone(&client_config(&self.ca, files, b""));
        config.alpn_protocols.clear();
        let name = ServerName::try_from("localhost").expect("a name");
        let connector = TlsConnector::from(Arc::new(config));
        connector.connect(name, stream).await.expect("a handshake")
    }

    /// Sends a GET request over HTTP/1.1 to the test server, and returns the whole response.
    pub(crate) async fn get(&self, path: &str) -> String {
        self.get_with(path, &[]).await
    }

    /// Sends a GET request with additional headers to the test server, and returns the whole
    /// response.
    pub(crate) async fn get_with(&self, path: &str, headers: &[&str]) -> String {
        self.asked("GET", path, headers, b"").await
    }

    /// Sends a form over HTTP/1.1 to the test server, and returns the whole response.
    pub(crate) async fn post(
        &self,
        path: &str,
        headers: &[&str],
        form: &(impl AsRef<[u8]> + ?Sized),
    ) -> String {
        self.asked("POST", path, headers, form.as_ref()).await
    }

    async fn asked(&self, method: &str, path: &str, headers: &[&str], body: &[u8]) -> String {
        let length = format!("Content-Length: {}", body.len());
        let fixed = ["Host: localhost", "Connection: close", &length];
        let headers = [&fixed[..], headers].concat().join("\r\n");
        let head = format!("{method} {path} HTTP/1.1\r\n{headers}\r\n\r\n");
        self.http(None, &[head.as_bytes(), body].concat()).await
    }

    /// Sends an HTTP/1 request, and returns everything that the server sends until the connection
    /// ends.
    pub(crate) async fn http(
        &self,
        files: Option<&ServerTlsFilePaths>,
        request: &(impl AsRef<[u8]> + ?Sized),
    ) -> String {
        let mut stream = self.begin_http(files, request).await;
        let mut answer = Vec::new();
        stream.read_to_end(&mut answer).await.expect("answered");
        String::from_utf8(answer).expect("text")
    }

    /// Sends an HTTP/1 request, and returns the connection, from which the response can be read.
    pub(crate) async fn begin_http(
        &self,
        files: Option<&ServerTlsFilePaths>,
        request: &(impl AsRef<[u8]> + ?Sized),
    ) -> TlsStream<TcpStream> {
        let config = client_config(&self.ca, files, b"http/1.1");
        let mut stream = tls(self.address(), config).await.expect("connected");
        stream.write_all(request.as_ref()).await.expect("sent");
        stream
    }
}

/// Reader of a server's audit log that is still being written.
pub(crate) struct AuditLogTestReader {
    path: PathBuf,
    read: usize,
}

impl AuditLogTestReader {
    /// Returns the new audit log lines of all requests that were answered so far. To find the end,
    /// it sends one more request, whose line is the last one.
    pub(crate) async fn new_ones(&mut self, admin: &Channel) -> Vec<Value> {
        let marker = DeleteAccountRequest {
            name: "accounts/login:marker".to_owned(),
            ..DeleteAccountRequest::default()
        };
        refusal(accounts(admin).delete_account(marker).await);
        let mut lines = self.until(|line| line["display_name"] == "marker").await;
        lines.pop();
        lines
    }

    /// Reads new audit log lines up to the first one that `is_meant` accepts. Waits for that line,
    /// because the server may write it after it has answered the request.
    pub(crate) async fn until(&mut self, is_meant: impl Fn(&Value) -> bool) -> Vec<Value> {
        let deadline = Instant::now() + Duration::from_secs(20);
        let mut lines = Vec::new();
        loop {
            let text = std::fs::read_to_string(&self.path).expect("an audit log");
            while let Some(end) = text[self.read..].find('\n') {
                let line = &text[self.read..][..end];
                self.read += end + 1;
                lines.push(serde_json::from_str(line).expect("JSON"));
                if lines.last().is_some_and(&is_meant) {
                    return lines;
                }
            }
            assert!(Instant::now() < deadline, "no such line after {lines:?}");
            tokio::time::sleep(Duration::from_millis(2)).await;
        }
    }
}

/// Starts the servers of one test cluster, and waits until all of them know the same leader.
pub(crate) async fn start_servers<const N: usize>(
    access: AccessMode,
    change: impl Fn(&mut ServerSettings),
    supports: FeatureLevel,
) -> [TestServer; N] {
    let ca = Arc::new(ClientPortTestCa::new());
    let network = Arc::new(PreboundPortsTestNetwork::default());
    let clock = Arc::new(TestClock::default());
    let (mut members, mut others) = (Vec::new(), Vec::new());
    for number in 1..=N {
        others.push((network.hold().await, network.hold().await));
        members.push(NamedServer {
            name: format!("n{number}"),
            peer_address: network.hold().await,
            client_address: network.hold().await,
        });
    }
    let threads = [(); N].map(|()| Arc::new(SystemThreadExecutor::start(1).expect("threads")));
    let starting = members.iter().zip(&others).zip(&threads);
    let starting = starting.map(|((own, (ldap, http)), threads)| {
        let network = Arc::clone(&network);
        let change = |settings: &mut ServerSettings| {
            settings.ldap = LdapConfigSection {
                listen: Some(vec![ldap.clone()]),
                base: Some(LDAP_BASE.to_owned()),
                ..LdapConfigSection::default()
            };
            settings.http_listen = Some(http.clone());
            change(settings);
        };
        let outside = (network, Arc::clone(&clock), Arc::clone(threads));
        start_server((access, change), &ca, outside, own, &members, supports)
    });
    let servers = join_all(starting).await;
    for server in &servers {
        let mut cluster = server.cluster();
        let led = cluster.wait_for(|state| state.leader_member().is_some());
        led.await.expect("a leader");
        server.service().cluster().wait_ready().await;
    }
    let servers = servers.into_iter().zip(others).zip(threads);
    let servers = servers.map(|((server, (ldap, http)), threads)| TestServer {
        ca: Arc::clone(&ca),
        ldap,
        http,
        server,
        clock: Arc::clone(&clock),
        threads,
    });
    let servers: Vec<_> = servers.collect();
    servers.try_into().ok().expect("as many as were started")
}

async fn start_server(
    (access, change): (AccessMode, impl Fn(&mut ServerSettings)),
    ca: &ClientPortTestCa,
    (network, clock, threads): (
        Arc<PreboundPortsTestNetwork>,
        Arc<TestClock>,
        Arc<SystemThreadExecutor>,
    ),
    own: &NamedServer,
    members: &[NamedServer],
    supports: FeatureLevel,
) -> RunningServer {
    let tls = ca.server(&own.name);
    let mut settings = ServerSettings {
        name: Some(own.name.clone()),
        data_dir: Some(ca.dir.path().join(&own.name)),
        client_listen: Some(own.client_address.clone()),
        peer_listen: Some(own.peer_address.clone()),
        initial_servers: Some(members.to_vec()),
        form_alone: Some(members.len() == 1),
        tls: TlsConfigSection {
            ca: Some(tls.ca.clone()),
            cert: Some(tls.cert.clone()),
            key: Some(tls.key.clone()),
            ..TlsConfigSection::default()
        },
        audit_log: Some(AuditLogDestination::File(ca.dir.path().join("audit.log"))),
        access: Some(access),
        timing: Some(RaftTimingPreset::Busy),
        password: PasswordConfigSection {
            memory_kib: Some(8),
            iterations: Some(1),
            length_min: Some(1),
            ..PasswordConfigSection::default()
        },
        ..ServerSettings::default()
    };
    settings.fallback.defaults = Some(false);
    change(&mut settings);
    let mut config = ValidatedServerConfig::from_settings(settings).expect("configuration");
    config.supports = supports;
    let tls = ServerTls::load(&config.tls).expect("certificates");
    let outside = Seams {
        disk: Arc::new(open_when_unlocked(&config).await),
        network,
        clock,
        entropy: Arc::new(ThreadRandom),
        threads,
        public_authorities: Vec::new(),
    };
    let server = RunningServer::start(config, &tls, outside, || {}).await;
    server.expect("started")
}

/// Opens a server's data directory. After a stop, tasks of the same process may hold its lock for a
/// moment.
async fn open_when_unlocked(config: &ValidatedServerConfig) -> DataDirectory {
    let deadline = Instant::now() + Duration::from_secs(30);
    loop {
        match DataDirectory::open(&config.data_dir) {
            Err(DataDirError::Locked { .. }) if Instant::now() < deadline => {
                tokio::time::sleep(Duration::from_millis(5)).await;
            }
            opened => return opened.expect("directory"),
        }
    }
}

pub(crate) async fn tls(
    address: &str,
    config: Arc<ClientConfig>,
) -> io::Result<TlsStream<TcpStream>> {
    let name = ServerName::try_from("localhost").expect("a name");
    let stream = TcpStream::connect(address).await?;
    // Without TCP_NODELAY, each request would wait for the acknowledgement of its first packet.
    stream.set_nodelay(true)?;
    TlsConnector::from(config).connect(name, stream).await
}

pub(crate) fn client_config(
    ca: &ClientPortTestCa,
    files: Option<&ServerTlsFilePaths>,
    protocol: &[u8],
) -> Arc<ClientConfig> {
    let mut roots = RootCertStore::empty();
    let root = CertificateDer::from_pem_file(ca.dir.path().join("ca.crt")).expect("CA");
    roots.add(root).expect("CA");
    let provider = Arc::new(quorid_api::tls::provider());
    let builder = ClientConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .expect("versions")
        .with_root_certificates(roots);
    let mut config = match files {
        None => builder.with_no_client_auth(),
        Some(files) => {
            let certificate = CertificateDer::from_pem_file(&files.cert).expect("certificate");
            let key = PrivateKeyDer::from_pem_file(&files.key).expect("key");
            builder
                .with_client_auth_cert(vec![certificate], key)
                .expect("fits")
        }
    };
    config.alpn_protocols = vec![protocol.to_vec()];
    Arc::new(config)
}

pub(crate) fn accounts(channel: &Channel) -> AccountsClient<Channel> {
    AccountsClient::new(channel.clone())
}

pub(crate) fn cluster(channel: &Channel) -> ClusterClient<Channel> {
    ClusterClient::new(channel.clone())
}

/// Returns the value of the `authorization` header for a login with this name and password.
pub(crate) fn basic(login: &str) -> String {
    format!("Basic {}", STANDARD.encode(login))
}

/// Adds a username and a password to the headers of a request.
pub(crate) fn with_login<T>(login: &str, message: T) -> Request<T> {
    let mut request = Request::new(message);
    let value = basic(login).parse().expect("ASCII");
    request.metadata_mut().insert("authorization", value);
    request
}

/// Returns the code and the reason of a gRPC error. Panics if the error has no revision.
#[track_caller]
pub(crate) fn refusal<T: std::fmt::Debug>(result: Result<T, Status>) -> (Code, String) {
    let status = result.expect_err("refused");
    revision(status.metadata());
    let info = status.get_details_error_info();
    let reason = info
        .unwrap_or_else(|| panic!("no reason in {status:?}"))
        .reason;
    (status.code(), reason)
}

#[track_caller]
pub(crate) fn metadata<T: std::fmt::Debug>(result: Result<T, Status>) -> HashMap<String, String> {
    let status = result.expect_err("refused");
    status.get_details_error_info().expect("a reason").metadata
}

#[track_caller]
pub(crate) fn revision(metadata: &MetadataMap) -> u64 {
    let header = metadata.get("quorid-revision").expect("a revision");
    header.to_str().expect("ASCII").parse().expect("a number")
}

pub(crate) fn request_id() -> String {
    let (_, random) = uuid::Uuid::now_v7().as_u64_pair();
    RequestId::new(Revision(0), random).to_string()
}

/// Sends one request on a new `Exchange` stream, and returns the answer to it.
pub(crate) async fn exchange(
    channel: &Channel,
    login: Option<&str>,
    asked: Asked,
) -> Result<Answered, Status> {
    let requests = tokio_stream::once(ExchangeRequest {
        id: 7,
        request: Some(asked),
        ..ExchangeRequest::default()
    });
    let requests = match login {
        Some(login) => with_login(login, requests),
        None => Request::new(requests),
    };
    let mut answers = RequestsClient::new(channel.clone())
        .exchange(requests)
        .await?
        .into_inner();
    let answer = answers.message().await?.expect("an answer");
    assert_eq!(answer.id, 7);
    assert!(answers.message().await?.is_none(), "one answer");
    outcome(answer)
}

/// Converts an answer on an `Exchange` stream into the result of a single gRPC call.
pub(crate) fn outcome(answer: ExchangeResponse) -> Result<Answered, Status> {
    match answer.answer.expect("an answer or an error") {
        Answered::Error(error) => {
            let mut metadata = MetadataMap::new();
            metadata.insert("quorid-revision", answer.revision.into());
            Err(Status::with_details_and_metadata(
                Code::from_i32(error.code),
                error.message,
                error.details.into(),
                metadata,
            ))
        }
        answered @ (Answered::Account(_)
        | Answered::Accounts(_)
        | Answered::Group(_)
        | Answered::Deleted(_)) => Ok(answered),
    }
}

/// An admin who calls the service directly.
pub(crate) fn admin_caller() -> Caller {
    let mut caller = Caller::new(ClientAddress::parse("192.0.2.1:40000").expect("valid"));
    caller.admin = Some(CommonName::from_certificate("olga"));
    caller
}

/// Changes a setting of the directory. `None` restores its default.
pub(crate) async fn change_setting(admin: &Channel, name: &str, value: Option<u64>) {
    let name = name.to_owned();
    let request = ChangeSettingsRequest {
        changes: vec![SettingChange { name, value }],
        ..ChangeSettingsRequest::default()
    };
    cluster(admin)
        .change_settings(request)
        .await
        .expect("changed");
}

pub(crate) async fn wait_until(what: &str, condition: impl AsyncFn() -> bool) {
    let deadline = Instant::now() + Duration::from_secs(120);
    let mut polls = interval(Duration::from_millis(25));
    while !condition().await {
        assert!(Instant::now() < deadline, "timed out before {what}");
        polls.tick().await;
    }
}
