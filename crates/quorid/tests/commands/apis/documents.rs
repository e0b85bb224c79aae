//! Tests of apps that are registered from a client ID metadata document.

use std::{convert::Infallible, path::PathBuf, sync::Arc};

use http::{Request, Response, StatusCode, header};
use hyper::{body::Incoming, server::conn::http1, service::service_fn};
use hyper_util::rt::TokioIo;
use quorid_api::pem;
use quorid_net::certs::{self, CertOptions};
use serde_json::json;
use tokio::net::TcpListener;
use tokio_rustls::{TlsAcceptor, rustls::ServerConfig};

use super::{CLIENT_KEY, files::apply};
use crate::directory::CliTestCluster;

fn document(url: &str, redirect_uri: &str) -> String {
    let grants = ["authorization_code", "urn:example:unknown"];
    json!({"client_id": url, "client_name": "Assistant", "redirect_uris": [redirect_uri], "grant_types": grants})
        .to_string()
}

/// Serves documents by HTTPS until the test ends. Returns the origin, and the file of the site's
/// CA.
async fn serve(directory: &CliTestCluster) -> (String, PathBuf) {
    let folder = directory.file("site");
    let authority = certs::make_ca(&folder, 1).expect("an authority");
    let hosts = ["127.0.0.1".to_owned()];
    let files = certs::make_server("site", &hosts, &CertOptions::in_dir(&folder)).expect("made");
    let chain = pem::certificates("a certificate", &files.certificate).expect("read");
    let config = ServerConfig::builder_with_provider(Arc::new(quorid_api::tls::provider()))
        .with_safe_default_protocol_versions()
        .expect("versions of TLS")
        .with_no_client_auth()
        .with_single_cert(chain, pem::private_key(&files.key).expect("read"));
    let acceptor = TlsAcceptor::from(Arc::new(config.expect("a key that fits")));
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
    let origin = format!("https://{}", listener.local_addr().expect("an address"));
    let body = document(
        &format!("{origin}/client.json"),
        "https://a.example.org/callback",
    );
    let service = service_fn(move |request: Request<Incoming>| {
        let response = match request.uri().path() {
            "/moved.json" => Response::builder()
                .status(StatusCode::FOUND)
                .header(header::LOCATION, "/client.json"),
            _ => Response::builder(),
        };
        let response = response.body(body.clone()).expect("a response");
        async { Ok::<_, Infallible>(response) }
    });
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            if let Ok(stream) = acceptor.accept(stream).await {
                let stream = TokioIo::new(stream);
                tokio::spawn(http1::Builder::new().serve_connection(stream, service.clone()));
            }
        }
    });
    (origin, authority.certificate)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_document_is_copied_once_from_its_own_trusted_url() {
    let directory = CliTestCluster::with_groups().await;
    let (origin, authority) = serve(&directory).await;
    let url = format!("{origin}/client.json");
    let add = |url: &str, trusted: &PathBuf, options: &[&str]| {
        let words = [
            &[
                "app",
                "create",
                "assistant",
                "--document",
                url,
                "--everybody",
            ],
            options,
        ]
        .concat();
        let output = directory
            .admin(&words)
            .env("SSL_CERT_FILE", trusted)
            .output();
        let output = output.expect("the command runs");
        let text = String::from_utf8([output.stdout, output.stderr].concat());
        (output.status.code(), text.expect("text"))
    };
    let before = directory.revision();
    for (url, trusted, exit, part) in [
        (
            url.clone(),
            &directory.cluster.authority(),
            5,
            "certificate",
        ),
        (url.replace("https", "http"), &authority, 2, "needs https"),
        (format!("{origin}/moved.json"), &authority, 5, "302"),
        (format!("{origin}/copy.json"), &authority, 2, "client_id"),
    ] {
        let (code, text) = add(&url, trusted, &[]);
        assert!(code == Some(exit) && text.contains(part), "{url}: {text}");
    }
    let (_, text) = add(&url, &authority, &["--dry-run"]);
    assert!(text.contains("logins redirect to a.example.org"), "{text}");
    assert_eq!(directory.revision(), before);

    let (code, text) = add(&url, &authority, &[]);
    assert_eq!(code, Some(0), "{text}");
    let shown = directory.object("app show assistant");
    for (key, expected) in [
        ("client_ids", json!([url])),
        ("display_name", json!("Assistant")),
        ("redirect_uris", json!(["https://a.example.org/callback"])),
        ("public", json!(true)),
        ("consent", json!(true)),
        ("secrets", json!([])),
    ] {
        assert_eq!(shown[key], expected, "{key}");
    }

    // This command does not trust the site, so it would fail if it fetched the document again.
    let file = format!("[[app]]\nname = \"assistant\"\ndocument = \"{url}\"\n");
    let applied = |file: &str| apply(&directory, file, &[]).1["assistant"].clone();
    assert_eq!(applied(&file)["outcome"], "unchanged");

    let copy = document(&url, "https://b.example.org/callback");
    let copy = copy.replacen(
        '{',
        "\u{feff}{\r\n\"token_endpoint_auth_method\": \"private_key_jwt\",",
        1,
    );
    directory.write_file("copy.json", &copy);
    directory.write_file("public.pem", CLIENT_KEY);
    let file = file + "document_file = \"copy.json\"\n";
    assert_eq!(apply(&directory, &file, &[]).0, Some(2));
    let changed = applied(&(file + "keys = [\"public.pem\"]\n"));
    assert_eq!(changed["redirect_hosts"], json!(["b.example.org"]));
    assert_eq!(changed["public"], false);
    assert_eq!(changed["client_secret"], "");
}
