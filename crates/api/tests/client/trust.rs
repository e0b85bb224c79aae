//! Tests of TLS connections: the certificates that the client accepts, and the errors for other
//! certificates.

use std::{io, path::Path, sync::Arc, time::Duration};

use futures_util::stream;
use quorid_api::{
    Client, ClientConfig, ClientTlsFiles, Error, TlsError,
    proto::{
        self, ClusterView, ServerStatus,
        cluster_server::{Cluster, ClusterServer},
    },
    tls,
};
use rcgen::{
    BasicConstraints, CertificateParams, CertifiedIssuer, DnType, ExtendedKeyUsagePurpose, IsCa,
    KeyPair, date_time_ymd,
};
use rustls::{
    RootCertStore, ServerConfig,
    server::{NoClientAuth, WebPkiClientVerifier, danger::ClientCertVerifier},
};
use rustls_pki_types::{PrivateKeyDer, PrivatePkcs8KeyDer};
use tokio::{io::copy_bidirectional, net::TcpListener};
use tokio_rustls::TlsAcceptor;
use tonic::{Request, Response, Status};

type TestCertificateAuthority = CertifiedIssuer<'static, KeyPair>;

fn ca() -> TestCertificateAuthority {
    let mut params = CertificateParams::default();
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    params.distinguished_name.push(DnType::CommonName, "a CA");
    CertifiedIssuer::self_signed(params, KeyPair::generate().unwrap()).unwrap()
}

fn leaf(ca: &TestCertificateAuthority, name: &str, expired: bool) -> (rcgen::Certificate, KeyPair) {
    let mut params = CertificateParams::new([name.to_owned()]).unwrap();
    params.extended_key_usages = vec![
        ExtendedKeyUsagePurpose::ServerAuth,
        ExtendedKeyUsagePurpose::ClientAuth,
    ];
    if expired {
        params.not_before = date_time_ymd(2001, 1, 1);
        params.not_after = date_time_ymd(2002, 1, 1);
    }
    let key = KeyPair::generate().unwrap();
    (params.signed_by(&key, ca).unwrap(), key)
}

/// Creates a client for the servers at these addresses that trusts `ca` and authenticates with the
/// certificate `own`.
fn client<'a>(
    dir: &Path,
    addresses: impl Into<Vec<&'a str>>,
    ca: &TestCertificateAuthority,
    own: Option<&(rcgen::Certificate, KeyPair)>,
) -> Client {
    let write = |name: &str, pem: String| {
        let path = dir.join(name);
        std::fs::write(&path, pem).unwrap();
        path
    };
    let settings = tls::load(&ClientTlsFiles {
        ca: write("ca.pem", ca.pem()),
        cert: own.map(|(cert, _)| write("own.pem", cert.pem())),
        key: own.map(|(_, key)| write("own.key", key.serialize_pem())),
    });
    Client::new(ClientConfig::new(addresses.into()).with_tls(settings.unwrap())).unwrap()
}

/// Starts a fake server with TLS on a free port and returns its address.
async fn serve(
    (cert, key): (rcgen::Certificate, KeyPair),
    clients: Arc<dyn ClientCertVerifier>,
) -> String {
    let key = PrivateKeyDer::from(PrivatePkcs8KeyDer::from(key.serialize_der()));
    let mut config = ServerConfig::builder_with_provider(Arc::new(tls::provider()))
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_client_cert_verifier(clients)
        .with_single_cert(vec![cert.der().clone()], key)
        .unwrap();
    config.alpn_protocols = vec![b"h2".to_vec()];
    let acceptor = TlsAcceptor::from(Arc::new(config));
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let streams = stream::unfold((listener, acceptor), |(listener, acceptor)| async {
        loop {
            let (stream, _) = listener.accept().await.unwrap();
            if let Ok(mut stream) = acceptor.accept(stream).await {
                // tonic accepts only stream types that it knows, so the data passes through a
                // duplex stream.
                let (mut near, far) = tokio::io::duplex(1 << 16);
                tokio::spawn(async move { copy_bidirectional(&mut stream, &mut near).await });
                return Some((Ok::<_, io::Error>(far), (listener, acceptor)));
            }
        }
    });
    let serving = tonic::transport::Server::builder()
        .add_service(ClusterServer::new(FakeSingleServerCluster))
        .serve_with_incoming(streams);
    tokio::spawn(serving);
    address
}

fn asks_for(ca: &TestCertificateAuthority) -> Arc<dyn ClientCertVerifier> {
    let mut roots = RootCertStore::empty();
    roots.add(ca.der().clone()).unwrap();
    let provider = Arc::new(tls::provider());
    WebPkiClientVerifier::builder_with_provider(Arc::new(roots), provider)
        .build()
        .unwrap()
}

/// Returns the TLS error of a call. The error must arrive at once, not at the deadline.
async fn refused(client: &Client) -> String {
    let told = tokio::time::timeout(Duration::from_secs(10), client.cluster()).await;
    match told.expect("a TLS error is reported at once") {
        Err(Error::Tls(error @ TlsError::Handshake { .. })) => error.to_string(),
        other => panic!("{other:?}"),
    }
}

#[tokio::test]
async fn servers_and_admins_of_the_same_ca_trust_each_other() {
    let (dir, ca) = (tempfile::tempdir().unwrap(), ca());
    let address = serve(leaf(&ca, "127.0.0.1", false), asks_for(&ca)).await;
    let own = leaf(&ca, "operator", false);

    let view = client(dir.path(), [&*address], &ca, Some(&own))
        .cluster()
        .await
        .unwrap();
    assert_eq!(view.cluster_id, "alone");
}

#[tokio::test]
async fn an_invalid_server_certificate_is_reported() {
    let (dir, ours, theirs) = (tempfile::tempdir().unwrap(), ca(), ca());
    for (leaf, problem) in [
        (
            leaf(&theirs, "127.0.0.1", false),
            "not issued by the trusted CA",
        ),
        (leaf(&ours, "127.0.0.1", true), "has expired"),
        (leaf(&ours, "127.0.0.2", false), "not valid for `127.0.0.1`"),
    ] {
        let address = serve(leaf, Arc::new(NoClientAuth)).await;
        let told = refused(&client(dir.path(), [&*address], &ours, None)).await;
        for part in [problem, &*address] {
            assert!(told.contains(part), "{told}");
        }
    }
}

#[tokio::test]
async fn an_invalid_server_certificate_is_reported_even_if_another_server_is_down() {
    let (dir, ours, theirs) = (tempfile::tempdir().unwrap(), ca(), ca());
    let down = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let down = down.local_addr().unwrap().to_string();
    for (leaf, problem) in [
        (
            leaf(&theirs, "127.0.0.1", false),
            "not issued by the trusted CA",
        ),
        (leaf(&ours, "127.0.0.1", true), "has expired"),
    ] {
        let address = serve(leaf, Arc::new(NoClientAuth)).await;
        let told = refused(&client(dir.path(), [&*address, &*down], &ours, None)).await;
        assert!(told.contains(problem), "{told}");
    }
}

#[tokio::test]
async fn a_missing_or_untrusted_client_certificate_is_reported() {
    let (dir, ours, theirs) = (tempfile::tempdir().unwrap(), ca(), ca());
    let address = serve(leaf(&ours, "127.0.0.1", false), asks_for(&ours)).await;

    let told = refused(&client(dir.path(), [&*address], &ours, None)).await;
    assert!(told.contains("requires a client certificate"), "{told}");

    let own = leaf(&theirs, "operator", false);
    let told = refused(&client(dir.path(), [&*address], &ours, Some(&own))).await;
    assert!(
        told.contains("rejected this client's certificate"),
        "{told}"
    );
}

#[tokio::test]
async fn a_server_without_tls_is_reported() {
    let (dir, ca) = (tempfile::tempdir().unwrap(), ca());
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string();
    tokio::spawn(async move {
        loop {
            let (mut stream, _) = listener.accept().await.unwrap();
            let hello = b"220 mail.example ESMTP ready\r\n";
            tokio::io::AsyncWriteExt::write_all(&mut stream, hello)
                .await
                .unwrap();
            tokio::spawn(async move { tokio::io::copy(&mut stream, &mut tokio::io::sink()).await });
        }
    });
    let told = refused(&client(dir.path(), [&*address], &ca, None)).await;
    assert!(told.contains("does not speak TLS"), "{told}");
}

#[test]
fn unusable_certificate_and_key_files_are_reported() {
    let (dir, ca) = (tempfile::tempdir().unwrap(), ca());
    let good = dir.path().join("ca.pem");
    std::fs::write(&good, ca.pem()).unwrap();
    let empty = dir.path().join("empty.pem");
    std::fs::write(&empty, "").unwrap();
    let missing = dir.path().join("missing.pem");
    let files = |ca: &Path, cert: Option<&Path>, key: Option<&Path>| ClientTlsFiles {
        ca: ca.to_owned(),
        cert: cert.map(Into::into),
        key: key.map(Into::into),
    };
    for (files, parts) in [
        (
            files(&missing, None, None),
            ["missing.pem", "CA certificate"],
        ),
        (
            files(&empty, None, None),
            ["empty.pem", "no PEM certificate"],
        ),
        (
            files(&good, Some(&good), Some(&empty)),
            ["empty.pem", "private key"],
        ),
        (
            files(&good, Some(&good), None),
            ["needs its private key", "only the certificate"],
        ),
    ] {
        let told = tls::load(&files).unwrap_err().to_string();
        for part in parts {
            assert!(told.contains(part), "{told}");
        }
    }
}

/// A cluster of one fake server, which answers only `GetCluster` and `WatchCluster`.
struct FakeSingleServerCluster;

fn alone() -> ClusterView {
    ClusterView {
        cluster_id: "alone".to_owned(),
        servers: vec![proto::Server::default()],
        ..ClusterView::default()
    }
}

type TrustTestRpcResult<T> = Result<Response<T>, Status>;

#[tonic::async_trait]
impl Cluster for FakeSingleServerCluster {
    async fn get_cluster(
        &self,
        _: Request<proto::GetClusterRequest>,
    ) -> TrustTestRpcResult<ClusterView> {
        Ok(Response::new(alone()))
    }

    type WatchClusterStream = stream::Iter<std::iter::Once<Result<ClusterView, Status>>>;

    async fn watch_cluster(
        &self,
        _: Request<proto::WatchClusterRequest>,
    ) -> TrustTestRpcResult<Self::WatchClusterStream> {
        Ok(Response::new(stream::iter(std::iter::once(Ok(alone())))))
    }

    async fn list_servers(
        &self,
        _: Request<proto::ListServersRequest>,
    ) -> TrustTestRpcResult<proto::ListServersResponse> {
        Err(Status::unimplemented("not asked for"))
    }

    async fn get_setting_values(
        &self,
        _: Request<proto::GetSettingValuesRequest>,
    ) -> TrustTestRpcResult<proto::SettingValues> {
        Err(Status::unimplemented("not asked for"))
    }

    async fn update_settings(
        &self,
        _: Request<proto::UpdateSettingsRequest>,
    ) -> TrustTestRpcResult<proto::SettingValues> {
        Err(Status::unimplemented("not asked for"))
    }

    async fn get_server(
        &self,
        _: Request<proto::GetServerRequest>,
    ) -> TrustTestRpcResult<ServerStatus> {
        Err(Status::unimplemented("not asked for"))
    }

    async fn add_server(
        &self,
        _: Request<proto::AddServerRequest>,
    ) -> TrustTestRpcResult<ClusterView> {
        Err(Status::unimplemented("not asked for"))
    }

    async fn remove_server(
        &self,
        _: Request<proto::RemoveServerRequest>,
    ) -> TrustTestRpcResult<ClusterView> {
        Err(Status::unimplemented("not asked for"))
    }

    async fn replace_server(
        &self,
        _: Request<proto::ReplaceServerRequest>,
    ) -> TrustTestRpcResult<ClusterView> {
        Err(Status::unimplemented("not asked for"))
    }

    async fn move_server(
        &self,
        _: Request<proto::MoveServerRequest>,
    ) -> TrustTestRpcResult<ClusterView> {
        Err(Status::unimplemented("not asked for"))
    }

    async fn transfer_leadership(
        &self,
        _: Request<proto::TransferLeadershipRequest>,
    ) -> TrustTestRpcResult<ClusterView> {
        Err(Status::unimplemented("not asked for"))
    }

    async fn get_settings(
        &self,
        _: Request<proto::GetSettingsRequest>,
    ) -> TrustTestRpcResult<proto::Settings> {
        Err(Status::unimplemented("not asked for"))
    }

    async fn change_settings(
        &self,
        _: Request<proto::ChangeSettingsRequest>,
    ) -> TrustTestRpcResult<proto::Settings> {
        Err(Status::unimplemented("not asked for"))
    }

    async fn revoke_certificates(
        &self,
        _: Request<proto::RevokeCertificatesRequest>,
    ) -> TrustTestRpcResult<proto::Revocations> {
        Err(Status::unimplemented("not asked for"))
    }

    async fn list_revocations(
        &self,
        _: Request<proto::ListRevocationsRequest>,
    ) -> TrustTestRpcResult<proto::Revocations> {
        Err(Status::unimplemented("not asked for"))
    }

    async fn raise_level(
        &self,
        _: Request<proto::RaiseLevelRequest>,
    ) -> TrustTestRpcResult<proto::RaiseLevelResponse> {
        Err(Status::unimplemented("not asked for"))
    }

    type BackupStream = stream::Empty<Result<proto::BackupPart, Status>>;

    async fn backup(
        &self,
        _: Request<proto::BackupRequest>,
    ) -> TrustTestRpcResult<Self::BackupStream> {
        Err(Status::unimplemented("not asked for"))
    }
}
