//! An SMTP server on loopback.

use std::{
    sync::{Arc, Mutex},
    time::Duration,
};

use base64::{Engine as _, prelude::BASE64_STANDARD};
use quorid_lab::testbed::{Testbed, TestbedBuilder};
use rustls_pki_types::{CertificateDer, PrivateKeyDer, pem::PemObject as _};
use tokio::{
    io::{AsyncBufReadExt as _, AsyncRead, AsyncWrite, AsyncWriteExt as _, BufReader},
    net::TcpListener,
    sync::watch,
    time::timeout,
};
use tokio_rustls::{TlsAcceptor, rustls::ServerConfig};

/// The only password that the SMTP server accepts. It also takes email without a login.
pub const EMAIL_PASSWORD: &str = "sesame-at-the-mail-server";
/// Text that only notifications for admins have.
const FOR_ADMINS: &str = "because you are an admin";

/// An SMTP server that keeps what it gets. It refuses recipients that begin with `gone`. After the
/// first email to one that begins with `cut`, it closes the connection without a reply.
#[derive(Clone)]
pub struct SmtpServer {
    emails: watch::Sender<Vec<Email>>,
    /// Notifications for admins arrive at any time, so they do not count among `emails`.
    notifications: watch::Sender<Vec<Email>>,
    /// Whether a connection has got a greeting other than 220.
    has_refused: watch::Sender<bool>,
    greeting: Arc<Mutex<&'static str>>,
    /// Number of emails from which the server keeps an email, but withholds its reply.
    silent_from: watch::Sender<usize>,
}

/// An email that the server has got.
#[derive(Debug, Clone)]
pub struct Email {
    /// Address of the recipient.
    pub to: String,
    /// Header and body, without the soft line breaks of quoted-printable.
    pub text: String,
}

impl Email {
    /// Path of the first link.
    pub fn link(&self) -> &str {
        let mut links = self
            .text
            .lines()
            .filter_map(|line| line.strip_prefix("https://"));
        let link = links.next().expect("a link");
        &link[link.find('/').expect("a path")..]
    }
}

impl SmtpServer {
    /// Starts an SMTP server, which ends with the test's runtime, and a cluster that sends its
    /// email there.
    pub async fn with_cluster(cluster: TestbedBuilder) -> (Self, Testbed) {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let address = listener.local_addr().expect("an address");
        let cluster = cluster
            .setting("mail.server", address.to_string())
            .setting("mail.from", "id@example.org")
            .setting("mail.tls", "implicit")
            .setting("mail.authorities", "certs/ca.crt");
        let cluster = cluster.start().await.expect("a cluster");
        (Self::serve(listener, Some(acceptor(&cluster))), cluster)
    }

    /// Starts an SMTP server without TLS, and returns its address.
    pub async fn plain() -> (Self, String) {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let address = listener.local_addr().expect("an address").to_string();
        (Self::serve(listener, None), address)
    }

    fn serve(listener: TcpListener, tls: Option<TlsAcceptor>) -> Self {
        let server = Self {
            emails: watch::Sender::default(),
            notifications: watch::Sender::default(),
            has_refused: watch::Sender::default(),
            greeting: Arc::new(Mutex::new("220 mail")),
            silent_from: watch::Sender::new(usize::MAX),
        };
        let accepting = server.clone();
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                let (server, tls) = (accepting.clone(), tls.clone());
                tokio::spawn(async move {
                    stream.set_nodelay(true).ok()?;
                    match tls {
                        Some(tls) => server.talk(tls.accept(stream).await.ok()?).await,
                        None => server.talk(stream).await,
                    }
                });
            }
        });
        server
    }

    /// Sets the first reply on new connections, such as `421 closed`.
    pub fn greet(&self, reply: &'static str) {
        *self.greeting.lock().expect("whole") = reply;
    }

    /// Withholds the reply to the email with this number, from 1, and to later ones, until it is
    /// called with a higher one.
    pub fn fall_silent_at(&self, number: usize) {
        self.silent_from.send_replace(number);
    }

    /// Waits for at least `count` emails, and returns all. Panics after a minute without a new one.
    pub async fn wait_for(&self, count: usize) -> Vec<Email> {
        Self::wait_in(self.emails.subscribe(), count).await
    }

    /// Like [`Self::wait_for`], for the notifications that admins get.
    pub async fn wait_for_notifications(&self, count: usize) -> Vec<Email> {
        Self::wait_in(self.notifications.subscribe(), count).await
    }

    /// Waits until a connection is refused because of [`Self::greet`]. Panics after a minute.
    pub async fn wait_for_refusal(&self) {
        let mut has_refused = self.has_refused.subscribe();
        let refused = has_refused.wait_for(|has_refused| *has_refused);
        let refused = timeout(Duration::from_secs(60), refused).await;
        drop(refused.expect("a connection in time").expect("a server"));
    }

    async fn wait_in(mut emails: watch::Receiver<Vec<Email>>, count: usize) -> Vec<Email> {
        while emails.borrow_and_update().len() < count {
            let changed = timeout(Duration::from_secs(60), emails.changed()).await;
            changed.expect("a mail in time").expect("a server");
        }
        emails.borrow().clone()
    }

    async fn talk(self, stream: impl AsyncRead + AsyncWrite + Unpin) -> Option<()> {
        let mut stream = BufReader::new(stream);
        let (mut reply, mut to) = (*self.greeting.lock().expect("whole"), String::new());
        if !reply.starts_with("220") {
            self.has_refused.send_replace(true);
        }
        loop {
            let line = format!("{reply}\r\n");
            stream.write_all(line.as_bytes()).await.ok()?;
            stream.flush().await.ok()?;
            let mut text = String::new();
            stream
                .read_line(&mut text)
                .await
                .ok()
                .filter(|length| *length > 0)?;
            reply = if reply.starts_with("354") {
                while !text.ends_with("\r\n.\r\n") {
                    stream
                        .read_line(&mut text)
                        .await
                        .ok()
                        .filter(|length| *length > 0)?;
                }
                let is_first = self.emails.borrow().iter().all(|email| email.to != to);
                self.keep(to.clone(), text.replace("=\r\n", "")).await;
                if is_first && to.starts_with("cut") {
                    return None;
                }
                "250 taken"
            } else if let Some(rest) = text.strip_prefix("RCPT TO:<") {
                to = rest.split('>').next()?.to_owned();
                if to.starts_with("gone") {
                    "550 5.1.1 no such mailbox"
                } else {
                    "250 well"
                }
            } else if let Some(login) = text.strip_prefix("AUTH PLAIN ") {
                let login = BASE64_STANDARD.decode(login.trim_end()).ok()?;
                if login.ends_with(EMAIL_PASSWORD.as_bytes()) {
                    "235 welcome"
                } else {
                    "535 wrong password"
                }
            } else {
                match text.trim_end() {
                    hello if hello.starts_with("EHLO") => "250-mail\r\n250 AUTH PLAIN",
                    "DATA" => "354 go on",
                    "QUIT" => "221 bye",
                    _ => "250 well",
                }
            };
        }
    }

    async fn keep(&self, to: String, text: String) {
        if text.contains(FOR_ADMINS) {
            self.notifications
                .send_modify(|emails| emails.push(Email { to, text }));
            return;
        }
        let mut number = 0;
        self.emails.send_modify(|emails| {
            emails.push(Email { to, text });
            number = emails.len();
        });
        let mut silent_from = self.silent_from.subscribe();
        drop(
            silent_from
                .wait_for(|first_silent| number < *first_silent)
                .await,
        );
    }
}

/// Accepts TLS with the certificate of the cluster's first server, which is valid for loopback.
fn acceptor(cluster: &Testbed) -> TlsAcceptor {
    let file = |extension| {
        cluster
            .authority()
            .with_file_name(cluster.name(0))
            .with_extension(extension)
    };
    let certificate = CertificateDer::from_pem_file(file("crt")).expect("a certificate");
    let key = PrivateKeyDer::from_pem_file(file("key")).expect("a key");
    let provider = Arc::new(quorid_api::tls::provider());
    let config = ServerConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .expect("versions of TLS")
        .with_no_client_auth()
        .with_single_cert(vec![certificate], key);
    TlsAcceptor::from(Arc::new(config.expect("a configuration")))
}
