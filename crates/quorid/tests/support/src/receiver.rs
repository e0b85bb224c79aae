//! A program that servers call by HTTP: a webhook, an app with SCIM or back-channel logouts, or a
//! provider.

use std::time::Duration;

use http::Response;
use http_body_util::BodyExt as _;
use hyper::{body::Incoming, server::conn::http1, service::service_fn};
use hyper_util::rt::TokioIo;
use tokio::{net::TcpListener, sync::mpsc, time::timeout};

/// A request with its whole body.
pub type Request = http::Request<String>;

/// Listener on a local port.
pub struct Receiver {
    /// Its address, without a path.
    pub url: String,
    requests: mpsc::UnboundedReceiver<Request>,
}

impl Receiver {
    /// Answers every request with the status 200 and the body that `answer` returns, until the test
    /// ends.
    pub async fn listen(
        answer: impl Fn(&Request) -> String + Clone + Send + Sync + 'static,
    ) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let url = format!("http://{}", listener.local_addr().expect("an address"));
        let (sender, requests) = mpsc::unbounded_channel();
        let service = service_fn(move |request: http::Request<Incoming>| {
            let sender = sender.clone();
            let answer = answer.clone();
            async move {
                let (head, body) = request.into_parts();
                let body = body.collect().await?.to_bytes();
                let request =
                    Request::from_parts(head, String::from_utf8_lossy(&body).into_owned());
                let response = Response::new(answer(&request));
                let _ = sender.send(request);
                Ok::<_, hyper::Error>(response)
            }
        });
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                let stream = TokioIo::new(stream);
                tokio::spawn(http1::Builder::new().serve_connection(stream, service.clone()));
            }
        });
        Self { url, requests }
    }

    /// Waits for the next request. `None` after two minutes without one.
    pub async fn next(&mut self) -> Option<Request> {
        timeout(Duration::from_secs(120), self.requests.recv())
            .await
            .ok()?
    }
}
