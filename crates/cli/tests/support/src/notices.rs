//! The address at which an app takes logout notices.

use std::time::Duration;

use http::{Request, Response};
use http_body_util::BodyExt as _;
use hyper::{body::Incoming, server::conn::http1, service::service_fn};
use hyper_util::rt::TokioIo;
use tokio::{net::TcpListener, sync::mpsc, time::timeout};

/// Listener on a local port.
pub struct Notices {
    /// Value for `--logout-notice`.
    pub url: String,
    forms: mpsc::UnboundedReceiver<bytes::Bytes>,
}

impl Notices {
    /// Accepts every notice until the test ends.
    pub async fn listen() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let url = format!("http://{}/", listener.local_addr().expect("an address"));
        let (sender, forms) = mpsc::unbounded_channel();
        let service = service_fn(move |request: Request<Incoming>| {
            let sender = sender.clone();
            async move {
                let _ = sender.send(request.into_body().collect().await?.to_bytes());
                Ok::<_, hyper::Error>(Response::new(String::new()))
            }
        });
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                let stream = TokioIo::new(stream);
                tokio::spawn(http1::Builder::new().serve_connection(stream, service.clone()));
            }
        });
        Self { url, forms }
    }

    /// Waits for the next logout token.
    pub async fn next(&mut self) -> String {
        let form = timeout(Duration::from_secs(120), self.forms.recv()).await;
        let form = form.ok().flatten().expect("a logout notice");
        let token = form_urlencoded::parse(&form).find(|(name, _)| name == "logout_token");
        token.expect("a logout token").1.into_owned()
    }
}
