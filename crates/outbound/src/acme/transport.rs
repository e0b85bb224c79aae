//! Sends the requests of `instant-acme` through the server's HTTP client.

use std::{error::Error, sync::Arc, time::Duration};

use bytes::Bytes;
use futures_util::future::BoxFuture;
use http::{HeaderMap, Method, Request, Response, header};
use http_body_util::{BodyExt as _, Full};
use instant_acme::{BodyWrapper, BytesResponse, HttpClient};
use jiff::fmt::rfc2822::DateTimeParser;
use parking_lot::Mutex;
use quorid_net::tls::acme::client_trusting;
use quorid_runtime::http_client::Client;

#[derive(Clone)]
pub(super) struct Transport {
    client: Client,
    /// `Retry-After` of the last response, which `instant-acme` does not report for errors.
    retry_after: Arc<Mutex<Duration>>,
}

impl Transport {
    /// `roots` is a PEM text that replaces the trusted CAs, unless it is empty.
    pub(super) fn new(client: &Client, roots: &str) -> Self {
        Self {
            client: match client_trusting(roots) {
                Ok(tls) => client.clone().with_tls(tls),
                Err(_) => client.clone(),
            },
            retry_after: Arc::default(),
        }
    }

    pub(super) fn retry_after(&self) -> Duration {
        *self.retry_after.lock()
    }

    async fn send(
        self,
        request: Request<BodyWrapper<Bytes>>,
    ) -> Result<BytesResponse, Box<dyn Error + Send + Sync>> {
        let (parts, body) = request.into_parts();
        // Only the directory is fetched with GET, and `instant-acme` ignores its status.
        let is_directory = parts.method == Method::GET;
        let mut head = Request::builder().method(parts.method).uri(parts.uri);
        for (name, value) in &parts.headers {
            head = head.header(name, value);
        }
        let body = body.collect().await?.to_bytes();
        let received = self.client.session().send(head, body).await?;
        *self.retry_after.lock() = retry_after(&received.headers).unwrap_or_default();
        let body = received.body?;
        // Report the status of a 5xx response here, unless its body is a JSON problem document that
        // `instant-acme` will read.
        if received.status.is_server_error() && (is_directory || !body.starts_with(b"{")) {
            return Err(format!("it returned {}", received.status).into());
        }
        let mut response = Response::new(Full::new(Bytes::from(body)));
        *response.status_mut() = received.status;
        *response.headers_mut() = received.headers;
        Ok(response.into())
    }
}

impl HttpClient for Transport {
    fn request(
        &self,
        request: Request<BodyWrapper<Bytes>>,
    ) -> BoxFuture<'static, Result<BytesResponse, instant_acme::Error>> {
        let sent = self.clone().send(request);
        Box::pin(async { sent.await.map_err(instant_acme::Error::Other) })
    }
}

/// Reads `Retry-After`. A date counts from the response's own `Date`.
fn retry_after(headers: &HeaderMap) -> Option<Duration> {
    let text = |name| headers.get(name)?.to_str().ok();
    if let Ok(seconds) = text(header::RETRY_AFTER)?.trim().parse::<u32>() {
        return Some(Duration::from_secs(seconds.into()));
    }
    let time = |name| DateTimeParser::new().parse_timestamp(text(name)?).ok();
    let pause = time(header::RETRY_AFTER)?.duration_since(time(header::DATE)?);
    pause.try_into().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn retry_after_is_seconds_or_a_date() {
        for (value, seconds) in [
            ("120", Some(120)),
            ("Mon, 04 Jan 2027 11:00:00 GMT", Some(3_600)),
            ("Mon, 04 Jan 2027 09:00:00 GMT", None),
            ("soon", None),
        ] {
            let headers = HeaderMap::from_iter([
                (header::RETRY_AFTER, value.parse().unwrap()),
                (
                    header::DATE,
                    "Mon, 04 Jan 2027 10:00:00 GMT".parse().unwrap(),
                ),
            ]);
            assert_eq!(retry_after(&headers), seconds.map(Duration::from_secs));
        }
    }
}
