//! The address at which an app takes back-channel logouts.

use crate::receiver::Receiver;

/// Listener on a local port.
pub struct Notices {
    /// Value for `--backchannel-logout`.
    pub url: String,
    receiver: Receiver,
}

impl Notices {
    /// Accepts every notice until the test ends.
    pub async fn listen() -> Self {
        let receiver = Receiver::listen(|_| String::new()).await;
        let url = format!("{}/", receiver.url);
        Self { url, receiver }
    }

    /// Waits for the next logout token.
    pub async fn next(&mut self) -> String {
        let form = self
            .receiver
            .next()
            .await
            .expect("a logout notice")
            .into_body();
        let token =
            form_urlencoded::parse(form.as_bytes()).find(|(name, _)| name == "logout_token");
        token.expect("a logout token").1.into_owned()
    }
}
