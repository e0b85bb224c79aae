//! LDAP client for load tests: bind, add and search requests, encoded by hand. Each client has its
//! own connection.

use std::{io, path::Path, sync::Arc};

use anyhow::{Context as _, bail};
use quorid_lab::{
    LabError,
    load::{BenchAccount, FailedLoadTestRequest, LoadTestClient, LoadTestThreads},
};
use rustls::{ClientConfig, RootCertStore, pki_types::ServerName};
use rustls_pki_types::{CertificateDer, pem::PemObject as _};
use tokio::{
    io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _, BufReader},
    net::TcpStream,
    runtime::Handle,
    sync::Mutex,
};
use tokio_rustls::TlsConnector;

use crate::{BaselineLoadTestRequestKind, EtcdOrLdapLoadTestArgs};

const BASE: &str = "ou=people,dc=bench";
const PASSWORD: &str = "bench";

const SEQUENCE: u8 = 0x30;
const SET: u8 = 0x31;
const BOOLEAN: u8 = 0x01;
const INTEGER: u8 = 0x02;
const OCTETS: u8 = 0x04;
const ENUMERATED: u8 = 0x0a;
const BIND: u8 = 0x60;
const BIND_DONE: u8 = 0x61;
const SIMPLE: u8 = 0x80;
const SEARCH: u8 = 0x63;
const ENTRY: u8 = 0x64;
const SEARCH_DONE: u8 = 0x65;
const EQUAL: u8 = 0xa3;
const ADD: u8 = 0x68;
const ADD_DONE: u8 = 0x69;

trait LdapLoadTestByteStream: AsyncRead + AsyncWrite + Send + Unpin {}
impl<T: AsyncRead + AsyncWrite + Send + Unpin> LdapLoadTestByteStream for T {}

/// LDAP client for load tests, with its own connection.
pub(crate) struct LdapLoadTestClient {
    stream: Mutex<BufReader<Box<dyn LdapLoadTestByteStream>>>,
    /// Whether the client measures binds with a password instead of searches.
    binds: bool,
}

pub(crate) async fn sessions(
    options: &EtcdOrLdapLoadTestArgs,
    threads: &LoadTestThreads,
) -> anyhow::Result<Vec<(LdapLoadTestClient, Handle)>> {
    let server = options.servers.first().context("no server")?;
    let tls = options.ca.as_deref().map(connector).transpose()?;
    let mut sessions = Vec::new();
    for _ in 0..options.clients {
        let thread = threads.next();
        let connecting = connect(server.clone(), tls.clone());
        let connected = thread.spawn(connecting).await?;
        let stream = connected.with_context(|| format!("cannot connect to {server}"))?;
        let session = LdapLoadTestClient {
            stream: Mutex::new(BufReader::new(stream)),
            binds: options.kind == BaselineLoadTestRequestKind::Bind,
        };
        let answers = session.call(bind(&options.bind), BIND_DONE).await?;
        if answers.result != 0 {
            bail!("the bind was refused with result code {}", answers.result);
        }
        sessions.push((session, thread));
    }
    Ok(sessions)
}

fn connector(ca: &Path) -> anyhow::Result<TlsConnector> {
    let mut roots = RootCertStore::empty();
    let authority = CertificateDer::from_pem_file(ca).context("the authority")?;
    roots.add(authority)?;
    let provider = Arc::new(quorid_api::tls::provider());
    let config = ClientConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()?
        .with_root_certificates(roots)
        .with_no_client_auth();
    Ok(TlsConnector::from(Arc::new(config)))
}

async fn connect(
    server: String,
    tls: Option<TlsConnector>,
) -> io::Result<Box<dyn LdapLoadTestByteStream>> {
    let stream = TcpStream::connect(&server).await?;
    stream.set_nodelay(true)?;
    let Some(tls) = tls else {
        return Ok(Box::new(stream));
    };
    let host = server.rsplit_once(':').map_or("", |(host, _)| host);
    let name = ServerName::try_from(host.to_owned()).map_err(io::Error::other)?;
    Ok(Box::new(tls.connect(name, stream).await?))
}

/// Encodes an LDAP bind request with the password that all test accounts have.
fn bind(dn: &str) -> Vec<u8> {
    let bind = [number(INTEGER, 3), text(dn), tagged(SIMPLE, PASSWORD)];
    tagged(BIND, bind.concat())
}

/// Returns the usernames of accounts that the LDAP server already contains.
pub(crate) async fn known_names(
    sessions: &[(LdapLoadTestClient, Handle)],
    names_max: usize,
) -> anyhow::Result<Vec<String>> {
    let (session, _) = sessions.first().context("no client")?;
    let answers = session
        .call(search("objectClass", "inetOrgPerson", "1.1"), SEARCH_DONE)
        .await?;
    let names = answers.entries.iter().filter_map(|name| {
        let (name, _) = name.strip_prefix("uid=")?.split_once(',')?;
        Some(name.to_owned())
    });
    Ok(names.take(names_max).collect())
}

impl LoadTestClient for LdapLoadTestClient {
    async fn create(&self, account: &BenchAccount) -> Result<(), FailedLoadTestRequest> {
        let surname = account.real_name.rsplit(' ').next().unwrap_or_default();
        // The server adds the id, and when and by whom the entry was created and changed.
        let attributes = [
            attribute("objectClass", "inetOrgPerson"),
            attribute("uid", &account.login_name),
            attribute("cn", &account.real_name),
            attribute("sn", surname),
            attribute("mail", &account.mail),
            attribute("telephoneNumber", &account.phone),
            attribute("departmentNumber", &account.department),
            attribute("preferredLanguage", account.locale),
            attribute("description", account.description),
        ]
        .concat();
        let name = format!("uid={},{BASE}", account.login_name);
        let request = [text(&name), tagged(SEQUENCE, attributes)].concat();
        let answers = self.call(tagged(ADD, request), ADD_DONE).await;
        let answers = answers.map_err(|error| wrong(error.to_string()))?;
        match answers.result {
            0 => Ok(()),
            result => Err(wrong(format!("{name}: result code {result}"))),
        }
    }

    async fn lookup(&self, username: String) -> Result<(), FailedLoadTestRequest> {
        if self.binds {
            let request = bind(&format!("uid={username},{BASE}"));
            let answers = self.call(request, BIND_DONE).await;
            return match answers.map_err(|error| wrong(error.to_string()))?.result {
                0 => Ok(()),
                result => Err(wrong(format!("{username}: result code {result}"))),
            };
        }
        let answers = self.call(search("uid", &username, "*"), SEARCH_DONE).await;
        let answers = answers.map_err(|error| wrong(error.to_string()))?;
        match (answers.result, answers.entries.len()) {
            (0, 1) => Ok(()),
            (result, found) => Err(wrong(format!(
                "{username}: result code {result}, {found} entries"
            ))),
        }
    }
}

fn wrong(what: String) -> FailedLoadTestRequest {
    FailedLoadTestRequest {
        name: "WRONG".to_owned(),
        error: Box::new(LabError::Fault(what)),
    }
}

/// Result code of an LDAP request, and the entries that it found.
struct LdapLoadTestResponse {
    result: u8,
    /// Distinguished names of the LDAP entries that a search found.
    entries: Vec<String>,
}

impl LdapLoadTestClient {
    /// Sends an LDAP request and reads its responses. `last` is the tag of the final response.
    async fn call(&self, request: Vec<u8>, last: u8) -> io::Result<LdapLoadTestResponse> {
        let mut stream = self.stream.lock().await;
        let message = tagged(SEQUENCE, [number(INTEGER, 1), request].concat());
        stream.write_all(&message).await?;
        let mut entries = Vec::new();
        loop {
            let (_, message) = read_value(&mut stream).await?;
            let mut rest = &message[..];
            let (_, _id) = next(&mut rest)?;
            let (kind, mut content) = next(&mut rest)?;
            let (_, first) = next(&mut content)?;
            if kind == last {
                let result = first.first().copied().unwrap_or(u8::MAX);
                return Ok(LdapLoadTestResponse { result, entries });
            }
            if kind == ENTRY {
                entries.push(String::from_utf8_lossy(first).into_owned());
            }
        }
    }
}

/// Encodes an LDAP search request for the entries whose attribute has this value.
fn search(attribute: &str, value: &str, wanted: &str) -> Vec<u8> {
    let request = [
        text(BASE),
        number(ENUMERATED, 2),
        number(ENUMERATED, 0),
        number(INTEGER, 0),
        number(INTEGER, 0),
        number(BOOLEAN, 0),
        tagged(EQUAL, [text(attribute), text(value)].concat()),
        tagged(SEQUENCE, text(wanted)),
    ];
    tagged(SEARCH, request.concat())
}

fn attribute(name: &str, value: &str) -> Vec<u8> {
    tagged(SEQUENCE, [text(name), tagged(SET, text(value))].concat())
}

fn text(value: &str) -> Vec<u8> {
    tagged(OCTETS, value)
}

fn number(tag: u8, value: u8) -> Vec<u8> {
    tagged(tag, [value])
}

/// Encodes a BER value: tag, length and content. The content must be shorter than 64 KiB.
fn tagged(tag: u8, content: impl AsRef<[u8]>) -> Vec<u8> {
    let content = content.as_ref();
    let [.., high, low] = content.len().to_be_bytes();
    let mut value = match (high, low) {
        (0, 0..0x80) => vec![tag, low],
        _ => vec![tag, 0x82, high, low],
    };
    value.extend_from_slice(content);
    value
}

async fn read_value(
    stream: &mut BufReader<Box<dyn LdapLoadTestByteStream>>,
) -> io::Result<(u8, Vec<u8>)> {
    let tag = stream.read_u8().await?;
    let mut length = usize::from(stream.read_u8().await?);
    if length >= 0x80 {
        let bytes = length - 0x80;
        length = 0;
        for _ in 0..bytes {
            length = length << 8 | usize::from(stream.read_u8().await?);
        }
    }
    let mut content = vec![0; length];
    stream.read_exact(&mut content).await?;
    Ok((tag, content))
}

/// Splits the first BER value off the input, and returns its tag and content.
fn next<'b>(bytes: &mut &'b [u8]) -> io::Result<(u8, &'b [u8])> {
    let cut_short = || io::Error::from(io::ErrorKind::UnexpectedEof);
    let (&[tag, length], mut rest) = bytes.split_first_chunk().ok_or_else(cut_short)?;
    let mut length = usize::from(length);
    if length >= 0x80 {
        let (high, low) = rest.split_at_checked(length - 0x80).ok_or_else(cut_short)?;
        length = high
            .iter()
            .fold(0, |length, &byte| length << 8 | usize::from(byte));
        rest = low;
    }
    let (value, rest) = rest.split_at_checked(length).ok_or_else(cut_short)?;
    *bytes = rest;
    Ok((tag, value))
}
