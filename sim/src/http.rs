//! HTTP over the simulated network: requests of a reverse proxy to a server, and requests that an
//! app receives.

use std::{io, time::Duration};

use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    time::timeout,
};
use turmoil::net::TcpStream;

use crate::settings::HTTP_PORT;

/// Time for which a simulated HTTP client waits for a server's response.
const RESPONSE_TIMEOUT: Duration = Duration::from_millis(1500);

/// HTTP request or response, with its first line and headers apart from the body.
pub(crate) struct SimHttpMessage {
    head: String,
    pub(crate) body: String,
    /// The body as it was sent.
    pub(crate) bytes: Vec<u8>,
}

impl SimHttpMessage {
    /// Splits an HTTP message into head and body. Returns `None` if the head is incomplete.
    fn parse(bytes: &[u8]) -> Option<Self> {
        let text = String::from_utf8_lossy(bytes);
        let (head, body) = text.split_once("\r\n\r\n")?;
        Some(Self {
            head: head.to_owned(),
            body: body.to_owned(),
            bytes: bytes[head.len() + "\r\n\r\n".len()..].to_vec(),
        })
    }

    /// Returns the status code of a response.
    pub(crate) fn status(&self) -> u16 {
        let status = self.head.split(' ').nth(1);
        status.and_then(|status| status.parse().ok()).unwrap_or(0)
    }

    /// Returns the method of a request, and its path with the query.
    pub(crate) fn method_and_path(&self) -> (&str, &str) {
        let mut words = self.head.split(' ');
        (
            words.next().unwrap_or_default(),
            words.next().unwrap_or_default(),
        )
    }

    /// Returns the value of a header. `name` is in lower case.
    pub(crate) fn header(&self, name: &str) -> Option<&str> {
        let mut headers = self.head.lines().filter_map(|line| line.split_once(": "));
        let found = headers.find(|(has, _)| has.eq_ignore_ascii_case(name));
        found.map(|(_, value)| value)
    }

    fn is_complete(&self) -> bool {
        let length = self
            .header("content-length")
            .and_then(|length| length.parse().ok());
        self.bytes.len() >= length.unwrap_or(0)
    }
}

/// Sends a request to a server's port for reverse proxies. `request` is the method and the path.
/// Returns `None` if there is no complete response in time.
///
/// The request uses HTTP/1.0, as nginx does for its backends, so the response ends with the
/// connection.
pub(crate) async fn ask(
    server: &str,
    request: &str,
    headers: &[&str],
    form: &str,
) -> Option<SimHttpMessage> {
    ask_from("192.0.2.7", server, request, headers, form).await
}

/// Like [`ask`], for a client with this IP address.
pub(crate) async fn ask_from(
    address: &str,
    server: &str,
    request: &str,
    headers: &[&str],
    form: &str,
) -> Option<SimHttpMessage> {
    let length = form.len();
    let headers: String = headers
        .iter()
        .flat_map(|header| [*header, "\r\n"])
        .collect();
    let message = format!(
        "{request} HTTP/1.0\r\nHost: id.example.org\r\nX-Forwarded-For: {address}\r\nX-Forwarded-Proto: https\r\n\
         Content-Type: application/x-www-form-urlencoded\r\nContent-Length: {length}\r\n{headers}\r\n{form}"
    );
    let exchange = async {
        let mut stream = TcpStream::connect((server, HTTP_PORT)).await?;
        stream.write_all(message.as_bytes()).await?;
        let mut answer = Vec::new();
        stream.read_to_end(&mut answer).await?;
        io::Result::Ok(answer)
    };
    let answer = timeout(RESPONSE_TIMEOUT, exchange).await.ok()?.ok()?;
    SimHttpMessage::parse(&answer).filter(SimHttpMessage::is_complete)
}

/// Receives one request on a connection.
pub(crate) async fn receive(stream: &mut TcpStream) -> io::Result<SimHttpMessage> {
    let mut received = Vec::new();
    loop {
        if stream.read_buf(&mut received).await? == 0 {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        if let Some(request) = SimHttpMessage::parse(&received).filter(SimHttpMessage::is_complete)
        {
            return Ok(request);
        }
    }
}

/// Answers with a status such as `200 OK`, and closes the connection.
pub(crate) async fn respond(
    mut stream: TcpStream,
    status: &str,
    body: impl AsRef<[u8]>,
) -> io::Result<()> {
    let body = body.as_ref();
    let length = body.len();
    let head =
        format!("HTTP/1.1 {status}\r\nContent-Length: {length}\r\nConnection: close\r\n\r\n");
    stream.write_all(&[head.as_bytes(), body].concat()).await
}
