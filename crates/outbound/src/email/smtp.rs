//! The conversation with the SMTP server. It does not use the transport of the email library,
//! `lettre`, which does not tell which command has failed.

use std::{
    collections::VecDeque,
    sync::{Arc, Weak},
    time::Duration,
};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use lettre::{
    Address,
    transport::smtp::{
        self,
        authentication::{Credentials, DEFAULT_MECHANISMS, Mechanism},
        client::{AsyncSmtpConnection as Connection, TlsParameters},
        commands::{Data, Mail as MailFrom, Rcpt, Rset},
        extension::{ClientId, Extension, MailBodyParameter, MailParameter},
        response::{Response, Severity},
    },
};
use quorid_api::race_addresses;
use quorid_runtime::{http_client::Client, timeout::AdaptiveTimeout};
use tokio::{
    sync::Mutex,
    time::{Instant, sleep, timeout},
};
use zeroize::Zeroizing;

use super::{EmailError, EmailSettings, MailTlsMode};
use crate::oauth::{self, TokenSource};

/// Base of the [`AdaptiveTimeout`] for a whole email. The email library would wait forever for a
/// reply.
const EMAIL_TIMEOUT: Duration = Duration::from_secs(60);
/// Time-out for connecting, and for finding out whether a kept connection still works.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(20);
/// Head start of one of the server's addresses. It is long, because the email library connects,
/// negotiates TLS and waits for the greeting in one step.
const ATTEMPT_DELAY: Duration = Duration::from_secs(2);
/// Time for which a connection is kept for the next email.
const IDLE_TIMEOUT: Duration = Duration::from_secs(10);
const IDLE_CONNECTIONS_MAX: usize = 3;
/// Maximum length of a command (RFC 5321, section 4.5.3.1.4).
const COMMAND_BYTES_MAX: usize = 512;

/// The part of the conversation in which an email has failed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, strum::Display)]
#[strum(serialize_all = "lowercase")]
pub enum Step {
    /// The connection, TLS and `EHLO`.
    Connection,
    /// `AUTH`.
    Login,
    /// `MAIL FROM`.
    Sender,
    /// `RCPT TO`.
    Recipient,
    /// `DATA`.
    #[strum(to_string = "start of the text")]
    Data,
    /// The text and its final dot. Only from here on can the email have arrived.
    #[strum(to_string = "end of the text")]
    Text,
}

/// An email with its envelope.
pub(super) struct OutgoingEmail<'a> {
    pub(super) from: &'a Address,
    pub(super) to: &'a Address,
    pub(super) text: &'a [u8],
}

/// Sends emails, and keeps a few connections between them.
pub(super) struct Transport {
    host: String,
    port: u16,
    hello: ClientId,
    implicit_tls: Option<TlsParameters>,
    starttls: Option<TlsParameters>,
    login: Option<Login>,
    http: Client,
    timeout: parking_lot::Mutex<AdaptiveTimeout>,
    /// Idle connections, the oldest first.
    idle: Arc<Mutex<VecDeque<IdleConnection>>>,
}

enum Login {
    Password(Credentials),
    Oauth {
        user: String,
        tokens: Box<Mutex<TokenSource>>,
    },
}

struct IdleConnection {
    connection: Connection,
    idle_since: Instant,
    /// Whether the last email was refused, so that its transaction may still be open.
    needs_reset: bool,
}

impl Transport {
    /// Reads the file of CAs. `http` fetches tokens, and `domain` is this side's name in `EHLO`.
    pub(super) fn new(
        settings: &EmailSettings,
        secret: &str,
        domain: &str,
        http: Client,
    ) -> Result<Self, EmailError> {
        let tls_if_mode_is = |mode| {
            (settings.tls == mode)
                .then(|| settings.tls_parameters())
                .transpose()
        };
        Ok(Self {
            host: settings.bare_host().to_owned(),
            port: settings.port,
            hello: ClientId::Domain(domain.to_owned()),
            implicit_tls: tls_if_mode_is(MailTlsMode::Implicit)?,
            starttls: tls_if_mode_is(MailTlsMode::Starttls)?,
            login: Login::new(settings, secret, http.clone()),
            http,
            timeout: parking_lot::Mutex::default(),
            idle: Arc::default(),
        })
    }

    /// Returns once the SMTP server has accepted the email.
    pub(super) async fn send(&self, email: &OutgoingEmail<'_>) -> Result<(), EmailError> {
        // These two live outside the conversation, so that they survive its failure or timeout.
        let mut step = Step::Connection;
        let mut open_connection = None;
        let conversation = async {
            let connection = match self.begin_on_idle(email).await {
                Some(connection) => open_connection.insert(connection),
                None => {
                    let connection = open_connection.insert(self.connect().await?);
                    step = Step::Login;
                    self.log_in(connection).await?;
                    step = Step::Sender;
                    begin(connection, email).await?;
                    connection
                }
            };
            step = Step::Recipient;
            let reply = connection
                .command(Rcpt::new(email.to.clone(), Vec::new()))
                .await;
            check_reply(step, reply, Severity::PositiveCompletion)?;
            step = Step::Data;
            let reply = connection.command(Data).await;
            check_reply(step, reply, Severity::PositiveIntermediate)?;
            step = Step::Text;
            let reply = connection.message(email.text).await;
            check_reply(step, reply, Severity::PositiveCompletion)
        };
        let limit = self.timeout.lock().limit(EMAIL_TIMEOUT);
        let started = Instant::now();
        // The future is large. Boxing it keeps it out of the futures of all requests that may send
        // email.
        let sent = timeout(limit, Box::pin(conversation)).await;
        self.timeout.lock().record(EMAIL_TIMEOUT, started.elapsed());
        let sent = sent.unwrap_or(Err(EmailError::Timeout(step, limit)));
        // A connection without a final reply is in an unknown state, and is dropped. Otherwise it
        // is kept for the next email if the server has accepted the login and the sender.
        let has_reply = match &sent {
            Ok(()) => true,
            Err(error) => error.status().is_some(),
        };
        if let Some(connection) = open_connection
            && has_reply
        {
            if matches!(step, Step::Recipient | Step::Data | Step::Text) {
                self.release(connection, sent.is_err()).await;
            } else {
                close(connection);
            }
        }
        sent
    }

    /// Runs the conversation up to `MAIL FROM`, then closes the connection.
    pub(super) async fn test(&self, from: &Address) -> Result<(), EmailError> {
        let mut connection = self.connect().await?;
        self.log_in(&mut connection).await?;
        let email = OutgoingEmail {
            from,
            to: from,
            text: &[],
        };
        let result = begin(&mut connection, &email).await;
        close(connection);
        result
    }

    /// Starts an email on an idle connection. On any failure, returns `None` so that the caller
    /// retries on a new connection: SMTP servers close sessions that are idle, have sent too many
    /// emails, or whose token has expired.
    async fn begin_on_idle(&self, email: &OutgoingEmail<'_>) -> Option<Connection> {
        let mut idle = self.idle.lock().await.pop_back()?;
        let attempt = async {
            if idle.needs_reset {
                idle.connection.command(Rset).await.ok()?;
            }
            begin(&mut idle.connection, email).await.ok()
        };
        timeout(CONNECT_TIMEOUT, attempt).await.ok().flatten()?;
        Some(idle.connection)
    }

    async fn connect(&self) -> Result<Connection, EmailError> {
        let unreachable = |error: std::io::Error| EmailError::Server {
            step: Step::Connection,
            status: None,
            text: error.to_string(),
        };
        self.http.network().check_egress().map_err(unreachable)?;
        let failed = |error| server_error(Step::Connection, &error);
        let connect = |address| {
            let tls = self.implicit_tls.clone();
            Connection::connect_tokio1(address, Some(CONNECT_TIMEOUT), &self.hello, tls, None)
        };
        let raced = race_addresses((self.host.as_str(), self.port), ATTEMPT_DELAY, connect);
        let mut connection = raced.await.map_err(unreachable)?.map_err(failed)?;
        if let Some(tls) = self.starttls.clone() {
            connection
                .starttls(tls, &self.hello)
                .await
                .map_err(failed)?;
        }
        Ok(connection)
    }

    async fn log_in(&self, connection: &mut Connection) -> Result<(), EmailError> {
        match &self.login {
            None => Ok(()),
            Some(Login::Password(credentials)) => {
                let reply = connection.auth(DEFAULT_MECHANISMS, credentials).await;
                check_reply(Step::Login, reply, Severity::PositiveCompletion)
            }
            Some(Login::Oauth { user, tokens }) => {
                if !connection
                    .server_info()
                    .supports_auth_mechanism(Mechanism::Xoauth2)
                {
                    return Err(EmailError::Unsupported("XOAUTH2"));
                }
                let token = tokens
                    .lock()
                    .await
                    .token()
                    .await
                    .map_err(EmailError::Token)?;
                let result = xoauth2(connection, user, &token).await;
                if result.as_ref().is_err_and(EmailError::is_login_refused) {
                    tokens.lock().await.forget();
                }
                result
            }
        }
    }

    /// Keeps a connection for the next email, or closes it if enough are idle.
    async fn release(&self, connection: Connection, needs_reset: bool) {
        let mut idle = self.idle.lock().await;
        if idle.len() == IDLE_CONNECTIONS_MAX {
            return close(connection);
        }
        idle.push_back(IdleConnection {
            connection,
            idle_since: Instant::now(),
            needs_reset,
        });
        tokio::spawn(close_when_idle(Arc::downgrade(&self.idle)));
    }
}

impl Login {
    fn new(settings: &EmailSettings, secret: &str, http: Client) -> Option<Self> {
        let user = settings.user.clone()?;
        let Some(oauth) = &settings.oauth else {
            return Some(Self::Password(Credentials::new(user, secret.to_owned())));
        };
        let credentials = oauth::Credentials {
            token_address: oauth.token_address.clone(),
            client_id: oauth.client_id.clone(),
            client_secret: secret.to_owned().into(),
            scope: oauth.scope.clone(),
        };
        let tokens = Box::new(Mutex::new(TokenSource::new(http, credentials)));
        Some(Self::Oauth { user, tokens })
    }
}

/// Begins an email: sends `MAIL FROM`, with the extensions that it needs (RFC 6531, RFC 6152).
async fn begin(connection: &mut Connection, email: &OutgoingEmail<'_>) -> Result<(), EmailError> {
    let supports = |extension| connection.server_info().supports_feature(extension);
    let is_international = |address: &Address| !address.user().is_ascii();
    let mut parameters = Vec::new();
    if is_international(email.from) || is_international(email.to) {
        if !supports(Extension::SmtpUtfEight) {
            return Err(if is_international(email.from) {
                EmailError::Unsupported("SMTPUTF8")
            } else {
                EmailError::InternationalAddress
            });
        }
        parameters.push(MailParameter::SmtpUtfEight);
    }
    if !email.text.is_ascii() {
        if !supports(Extension::EightBitMime) {
            return Err(EmailError::Unsupported("8BITMIME"));
        }
        parameters.push(MailParameter::Body(MailBodyParameter::EightBitMime));
    }
    let reply = connection
        .command(MailFrom::new(Some(email.from.clone()), parameters))
        .await;
    check_reply(Step::Sender, reply, Severity::PositiveCompletion)
}

/// Authenticates with XOAUTH2. The email library would mistake the challenge that explains a
/// rejection for a protocol error, and would put a token of any length into the command (RFC 4954,
/// section 4).
async fn xoauth2(connection: &mut Connection, user: &str, token: &str) -> Result<(), EmailError> {
    let plain = Zeroizing::new(format!("user={user}\x01auth=Bearer {token}\x01\x01"));
    let response = Zeroizing::new(STANDARD.encode(&*plain));
    let exchange = async {
        let mut line = Zeroizing::new(format!("AUTH XOAUTH2 {}\r\n", *response));
        if line.len() > COMMAND_BYTES_MAX {
            connection.command("AUTH XOAUTH2\r\n").await?;
            line = Zeroizing::new(format!("{}\r\n", *response));
        }
        let reply = connection.command(line.as_str()).await?;
        // A challenge at this point explains a rejection. The server sends its final error only
        // after an empty line.
        if reply.has_code(334) {
            return connection.command("\r\n").await;
        }
        Ok(reply)
    };
    let mut result = check_reply(Step::Login, exchange.await, Severity::PositiveCompletion);
    if let Err(EmailError::Server { text, .. }) = &mut result {
        // The server may quote the token, encoded or not.
        *text = text.replace(response.as_str(), "...").replace(token, "...");
    }
    result
}

/// Fails unless the reply is of the `expected` class. The error has a status only if the server has
/// rejected the command. A positive reply of the wrong class has none, like a broken connection.
fn check_reply(
    step: Step,
    reply: Result<Response, smtp::Error>,
    expected: Severity,
) -> Result<(), EmailError> {
    let code = reply.map_err(|error| server_error(step, &error))?.code();
    if code.severity == expected {
        return Ok(());
    }
    Err(EmailError::Server {
        step,
        status: None,
        text: format!("unexpected reply {code}"),
    })
}

fn server_error(step: Step, error: &smtp::Error) -> EmailError {
    EmailError::Server {
        step,
        status: error.status().map(u16::from),
        text: error.to_string(),
    }
}

/// Waits for [`IDLE_TIMEOUT`], then closes the connections that have been idle for that long.
async fn close_when_idle(idle: Weak<Mutex<VecDeque<IdleConnection>>>) {
    sleep(IDLE_TIMEOUT).await;
    let Some(idle) = idle.upgrade() else {
        return;
    };
    let mut idle = idle.lock().await;
    while let Some(expired) =
        idle.pop_front_if(|oldest| oldest.idle_since.elapsed() >= IDLE_TIMEOUT)
    {
        close(expired.connection);
    }
}

/// Sends `QUIT` in the background, so that no email waits for the reply.
fn close(mut connection: Connection) {
    tokio::spawn(async move { timeout(CONNECT_TIMEOUT, connection.abort()).await });
}

#[cfg(test)]
mod tests {
    use quorid_languages::Language;
    use quorid_runtime::seams::TcpNetwork;
    use tokio::{
        io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader},
        net::TcpListener,
        task::JoinHandle,
    };

    use super::*;

    /// Beginnings of the expected lines, each with its reply. `.` is a whole text. The connection
    /// ends after the last one.
    type Script = Vec<(&'static str, &'static str)>;

    const MAIL: [(&str, &str); 4] = [
        ("MAIL FROM:<id@example.org>", "250 well"),
        ("RCPT TO:<ana@example.org>", "250 well"),
        ("DATA", "354 go on"),
        (".", "250 taken"),
    ];

    /// Returns a transport, and the listener that it connects to.
    async fn listen() -> (Transport, TcpListener) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let settings = EmailSettings {
            host: "127.0.0.1".to_owned(),
            port: listener.local_addr().unwrap().port(),
            tls: MailTlsMode::None,
            from: "id@example.org".parse().unwrap(),
            user: None,
            secret_file: None,
            oauth: None,
            authorities: None,
            invitations_per_minute: 1,
            language: Language::ENGLISH,
        };
        let http = Client::new(Arc::new(TcpNetwork), None);
        let transport = Transport::new(&settings, "", "example.org", http).unwrap();
        (transport, listener)
    }

    /// Starts an SMTP server that follows a script for each connection. Its task ends after the
    /// last one.
    async fn start(scripts: Vec<Script>) -> (Transport, JoinHandle<()>) {
        let (transport, listener) = listen().await;
        let server = tokio::spawn(async move {
            for script in scripts {
                let mut stream = BufReader::new(listener.accept().await.unwrap().0);
                stream.write_all(b"220 mail\r\n").await.unwrap();
                let hello = ("EHLO example.org", "250-mail\r\n250 AUTH XOAUTH2");
                for (expected, reply) in [hello].into_iter().chain(script) {
                    let mut text = String::new();
                    while text.is_empty() || expected == "." && !text.ends_with("\r\n.\r\n") {
                        assert!(
                            stream.read_line(&mut text).await.unwrap() > 0,
                            "no {expected}"
                        );
                    }
                    assert!(
                        expected == "." || text.starts_with(expected),
                        "{text} for {expected}"
                    );
                    if !reply.is_empty() {
                        stream
                            .write_all(format!("{reply}\r\n").as_bytes())
                            .await
                            .unwrap();
                    }
                }
            }
        });
        (transport, server)
    }

    async fn send(transport: &Transport, to: &str) -> Result<(), String> {
        let email = OutgoingEmail {
            from: &"id@example.org".parse().unwrap(),
            to: &to.parse().unwrap(),
            text: b"Subject: a\r\n\r\nb",
        };
        transport
            .send(&email)
            .await
            .map_err(|error| error.to_string())
    }

    #[tokio::test]
    async fn a_connection_is_kept_also_after_a_refused_recipient() {
        let refusal = [MAIL[0], ("RCPT TO:<gone@", "550 no"), ("RSET", "250 well")];
        let (transport, server) = start(vec![[&MAIL[..], &refusal, &MAIL].concat()]).await;
        assert_eq!(send(&transport, "ana@example.org").await, Ok(()));
        assert!(send(&transport, "gone@example.org").await.is_err());
        assert_eq!(send(&transport, "ana@example.org").await, Ok(()));
        server.await.unwrap();
    }

    #[tokio::test]
    async fn a_kept_connection_that_has_ended_fails_no_email() {
        let tired = [&MAIL[..], &[("MAIL", "421 too many mails")]].concat();
        let (transport, server) = start(vec![MAIL.into(), tired, MAIL.into()]).await;
        for _ in 0..3 {
            assert_eq!(send(&transport, "ana@example.org").await, Ok(()));
        }
        server.await.unwrap();
    }

    #[tokio::test]
    async fn an_idle_connection_is_closed() {
        let (transport, server) = start(vec![[&MAIL[..], &[("QUIT", "221 bye")]].concat()]).await;
        assert_eq!(send(&transport, "ana@example.org").await, Ok(()));
        tokio::time::pause();
        server.await.unwrap();
    }

    #[tokio::test]
    async fn a_slow_server_gets_more_time_for_the_next_attempt() {
        let (transport, listener) = listen().await;
        for limit_s in [60, 120, 240, 240] {
            let stall = async {
                let mut stream = BufReader::new(listener.accept().await.unwrap().0);
                stream.write_all(b"220 mail\r\n").await.unwrap();
                // After `EHLO`, only the limit for the whole email is running.
                stream.read_line(&mut String::new()).await.unwrap();
                tokio::time::pause();
                stream
            };
            let (sent, _stream) = tokio::join!(send(&transport, "ana@example.org"), stall);
            tokio::time::resume();
            let expected =
                format!("the mail server did not respond within {limit_s} s (connection)");
            assert_eq!(sent, Err(expected));
        }
    }

    #[tokio::test]
    async fn an_error_names_its_step_and_has_the_reply_once() {
        for (index, reply, expected) in [
            (0, "550 no", "(sender): permanent error (550): no"),
            (1, "450 no", "(recipient): transient error (450): no"),
            (2, "250 no", "(start of the text): unexpected reply 250"),
            (3, "554 no", "(end of the text): permanent error (554): no"),
            (
                3,
                "",
                "(end of the text): response error: incomplete response",
            ),
        ] {
            let mut script = MAIL[..=index].to_vec();
            script[index].1 = reply;
            let (transport, server) = start(vec![script]).await;
            let expected = format!("cannot deliver the message to the mail server {expected}");
            assert_eq!(send(&transport, "ana@example.org").await, Err(expected));
            server.await.unwrap();
        }
    }

    #[tokio::test]
    async fn a_long_token_follows_its_command_and_a_refusal_does_not_quote_it() {
        let (transport, server) = start(vec![
            vec![(
                "AUTH XOAUTH2 dXNlcj1pZAFhdXRoPUJlYXJlciB2aW9sZXQBAQ==\r\n",
                "235 welcome",
            )],
            vec![
                ("AUTH XOAUTH2\r\n", "334 "),
                ("dXNlcj1pZAFh", "235 welcome"),
            ],
            vec![
                ("AUTH XOAUTH2 ", "334 e30="),
                ("\r\n", "535 5.7.8 violet has expired"),
            ],
        ])
        .await;
        let log_in =
            async |token: &str| xoauth2(&mut transport.connect().await?, "id", token).await;
        log_in("violet").await.unwrap();
        log_in(&"x".repeat(2_000)).await.unwrap();
        let error = log_in("violet").await.unwrap_err();
        assert!(error.is_login_refused(), "{error}");
        assert!(
            error.to_string().ends_with("(535): 5.7.8 ... has expired"),
            "{error}"
        );
        server.await.unwrap();
    }
}
