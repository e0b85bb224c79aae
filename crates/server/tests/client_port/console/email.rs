//! Tests of password links that the server sends by email. A small SMTP server receives the emails.

use std::{
    net,
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use quorid_api::proto::{Account, Attribute, CreateAccountRequest, groups_client::GroupsClient};
use quorid_outbound::email::MailTlsMode;
use quorid_runtime::access::AccessMode;
use quorid_server::config::TlsConfigSection;
use rustls::ServerConfig;
use rustls_pki_types::{CertificateDer, PrivateKeyDer, pem::PemObject as _};
use tokio::{
    io::{AsyncBufReadExt as _, AsyncRead, AsyncWrite, AsyncWriteExt as _, BufReader},
    net::{TcpListener, TcpStream},
    sync::mpsc::{UnboundedReceiver, unbounded_channel},
    time::timeout,
};
use tokio_rustls::TlsAcceptor;

use super::{OWN, create_ana, header, hidden, links::set, log_in, page_with, status};
use crate::{
    permissions::{group, join},
    support::{TestServer, accounts},
};

/// Starts a server that sends email, and an SMTP server. Returns the server and the stream of
/// emails that the SMTP server receives, without notices of changes.
pub(crate) async fn with_email(tls: MailTlsMode) -> (TestServer, UnboundedReceiver<String>) {
    start(tls, |email| !email.contains("If you did not expect this")).await
}

/// Like [`with_email`], with the notices of changes.
pub(crate) async fn with_notices() -> (TestServer, UnboundedReceiver<String>) {
    start(MailTlsMode::Implicit, |_| true).await
}

async fn start(
    tls: MailTlsMode,
    is_wanted: fn(&str) -> bool,
) -> (TestServer, UnboundedReceiver<String>) {
    let listener = net::TcpListener::bind("127.0.0.1:0").expect("a port");
    let port = listener.local_addr().expect("an address").port();
    let files = Mutex::new(TlsConfigSection::default());
    let server = TestServer::start_changed(AccessMode::Closed, |settings| {
        let password = settings.data_dir.as_ref().expect("a directory");
        let password = password.with_extension("mail");
        std::fs::write(&password, "secret\n").expect("written");
        *files.lock().expect("whole") = settings.tls.clone();
        settings.mail.server = Some(format!("localhost:{port}"));
        settings.mail.from = Some("Quorid <id@example.org>".to_owned());
        settings.mail.tls = Some(tls);
        settings.mail.user = Some("id".to_owned());
        settings.mail.password_file = Some(password);
        settings.mail.authorities = settings.tls.ca.clone();
    })
    .await;
    let files = files.into_inner().expect("whole");
    let (taken, emails) = unbounded_channel();
    let taken = move |email: String| {
        // Notifications for admins arrive at any time.
        if is_wanted(&email) && !email.contains("because you are an admin") {
            drop(taken.send(email));
        }
    };
    listener.set_nonblocking(true).expect("set");
    let listener = TcpListener::from_std(listener).expect("a listener");
    tokio::spawn(serve(listener, acceptor(&files), tls, taken));
    (server, emails)
}

fn acceptor(files: &TlsConfigSection) -> TlsAcceptor {
    let certificate = files.cert.as_ref().expect("a certificate");
    let certificate = CertificateDer::from_pem_file(certificate).expect("a certificate");
    let key = files.key.as_ref().expect("a key");
    let key = PrivateKeyDer::from_pem_file(key).expect("a key");
    let provider = Arc::new(quorid_api::tls::provider());
    let config = ServerConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .expect("versions")
        .with_no_client_auth()
        .with_single_cert(vec![certificate], key);
    TlsAcceptor::from(Arc::new(config.expect("a configuration")))
}

async fn serve(
    listener: TcpListener,
    acceptor: TlsAcceptor,
    tls: MailTlsMode,
    taken: impl Fn(String) + Clone + Send + Sync + 'static,
) {
    let was_busy = Arc::new(AtomicBool::new(false));
    while let Ok((stream, _)) = listener.accept().await {
        let acceptor = acceptor.clone();
        let taken = taken.clone();
        let was_busy = Arc::clone(&was_busy);
        tokio::spawn(async move {
            let stream = match tls {
                MailTlsMode::Implicit => stream,
                MailTlsMode::Starttls => start_tls(stream).await,
                MailTlsMode::None => return talk(stream, true, &taken, &was_busy).await,
            };
            let stream = acceptor.accept(stream).await.expect("a handshake");
            talk(stream, tls == MailTlsMode::Implicit, &taken, &was_busy).await;
        });
    }
}

async fn start_tls(stream: TcpStream) -> TcpStream {
    let mut stream = BufReader::new(stream);
    stream.write_all(b"220 mail\r\n").await.expect("sent");
    loop {
        let mut line = String::new();
        stream.read_line(&mut line).await.expect("asked");
        let (answer, begins): (&[u8], _) = match line.trim_end() {
            "STARTTLS" => (b"220 begin\r\n", true),
            line => {
                assert!(line.starts_with("EHLO "), "{line} without TLS");
                // Keywords may be in any case (RFC 5321, section 2.4).
                (b"250-mail\r\n250 starttls\r\n", false)
            }
        };
        stream.write_all(answer).await.expect("sent");
        if begins {
            return stream.into_inner();
        }
    }
}

/// Serves one SMTP connection and passes on the emails that it receives. The first email to
/// `busy@...` is refused with a temporary error.
async fn talk(
    stream: impl AsyncRead + AsyncWrite + Unpin,
    greets: bool,
    taken: &impl Fn(String),
    was_busy: &AtomicBool,
) {
    let mut stream = BufReader::new(stream);
    if greets {
        stream.write_all(b"220 mail\r\n").await.expect("sent");
        stream.flush().await.expect("sent");
    }
    let (mut message, mut is_logged_in) = (None::<String>, false);
    loop {
        let mut line = String::new();
        if stream.read_line(&mut line).await.unwrap_or(0) == 0 {
            return;
        }
        let answer = match (&mut message, line.trim_end()) {
            (Some(_), ".") => {
                taken(message.take().expect("one"));
                "250 taken"
            }
            (Some(text), _) => {
                text.push_str(&line);
                continue;
            }
            (None, "DATA") => {
                assert!(is_logged_in);
                message = Some(String::new());
                "354 go on"
            }
            (None, "QUIT") => "221 bye",
            (None, line)
                if line.starts_with("RCPT TO:<busy@")
                    && !was_busy.swap(true, Ordering::Relaxed) =>
            {
                "450 later"
            }
            (None, line) if line.starts_with("RCPT TO:<gone@") => "550 no such mailbox",
            (None, line) if line.starts_with("EHLO ") => "250-mail\r\n250 AUTH PLAIN",
            (None, line) if line.starts_with("AUTH PLAIN ") => {
                is_logged_in = true;
                "235 welcome"
            }
            (None, _) => "250 well",
        };
        let answer = format!("{answer}\r\n");
        stream.write_all(answer.as_bytes()).await.expect("sent");
        stream.flush().await.expect("sent");
    }
}

pub(crate) async fn next(emails: &mut UnboundedReceiver<String>) -> String {
    let email = timeout(Duration::from_secs(20), emails.recv()).await;
    let email = email.expect("in time").expect("a message");
    // Joins the lines that the quoted-printable encoding of the email has broken.
    email.replace("=\r\n", "")
}

#[tokio::test(flavor = "multi_thread")]
async fn a_forgotten_password_is_reset_by_email_without_revealing_accounts() {
    let (server, mut emails) = with_email(MailTlsMode::Starttls).await;
    create_ana(&server).await;
    super::set(&server, "mail", "ana@example.org").await;
    assert!(
        server
            .get("/console/login")
            .await
            .contains("/console/forgotten")
    );
    let ask = async |name: &str| {
        let form = format!("name={name}");
        let answer = server.post("/console/forgotten", &[OWN], &form).await;
        assert_eq!(status(&answer), "200", "{answer}");
        let (_, page) = answer.split_once("\r\n\r\n").expect("a page");
        page.to_owned()
    };
    let nobody = ask("nobody").await;
    assert_eq!(ask("Ana%40Example.org").await, nobody);
    let email = next(&mut emails).await;
    assert!(email.contains("To: ana@example.org\r\n"), "{email}");
    // A second password email to the same account within a short time is not sent, whether the
    // account is given by username or by address.
    assert_eq!(ask("ana").await, nobody);
    let answer = set(&server, link(&email), "four+words").await;
    assert_eq!(status(&answer), "303", "{answer}");
    assert!(!header(&answer, "set-cookie").is_empty());
    assert!(emails.try_recv().is_err(), "more mail than was to be sent");
}

/// Returns the path of the password link in an email.
pub(crate) fn link(email: &str) -> &str {
    let mut links = email
        .lines()
        .filter_map(|line| line.strip_prefix("https://"));
    let link = links.next().expect("a link");
    &link[link.find('/').expect("a path")..]
}

async fn ask(server: &TestServer, name: &str) {
    let form = format!("name={name}");
    let answer = server.post("/console/forgotten", &[OWN], &form).await;
    assert_eq!(status(&answer), "200", "{answer}");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_emailed_link_ends_when_its_account_gets_a_role() {
    let (server, mut emails) = with_email(MailTlsMode::Starttls).await;
    create_ana(&server).await;
    super::set(&server, "mail", "ana@example.org").await;
    ask(&server, "ana").await;
    let email = next(&mut emails).await;
    let link = link(&email);
    assert_eq!(status(&server.get(link).await), "200");
    let mut groups = GroupsClient::new(server.connect_as_admin().await);
    let made = groups.create_group(group("readers", Some("reader"))).await;
    made.expect("made");
    let joined = groups.change_members(join("readers", "ana")).await;
    joined.expect("joined");
    assert_eq!(status(&server.get(link).await), "410");
    assert_eq!(status(&set(&server, link, "four+words").await), "410");
}

#[tokio::test(flavor = "multi_thread")]
async fn public_metrics_do_not_reveal_whether_an_account_exists() {
    let (server, mut emails) = with_email(MailTlsMode::Starttls).await;
    create_ana(&server).await;
    super::set(&server, "mail", "ana@example.org").await;
    let number = async |name: &str| {
        let page = server.get("/metrics").await;
        assert!(!page.contains("quorid_mail"), "{page}");
        let mut lines = page.lines().filter_map(|line| line.strip_prefix(name));
        let number = lines.next().expect("a number").trim();
        number.parse::<u64>().expect("a number")
    };
    let changes = number("quorid_changes ").await;
    // Each request for a password link adds one log entry, whether the account exists or not, and
    // whether an email is sent or not.
    for name in ["nobody", "ana", "ana"] {
        server.wait_for_events().await;
        let applied = number("quorid_log_applied_index ").await;
        ask(&server, name).await;
        let then = format!("quorid_log_applied_index {}\n", applied + 1);
        page_with(&server, "/metrics", "A: b", &then).await;
    }
    next(&mut emails).await;
    assert_eq!(number("quorid_changes ").await, changes);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_link_is_emailed_again_if_the_smtp_server_was_busy() {
    let (server, mut emails) = with_email(MailTlsMode::Starttls).await;
    create_ana(&server).await;
    super::set(&server, "mail", "busy@example.org").await;
    ask(&server, "ana").await;
    let email = next(&mut emails).await;
    assert_eq!(status(&server.get(link(&email)).await), "200");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_admin_can_send_a_password_link_to_the_owner_of_an_account() {
    let (server, mut emails) = with_email(MailTlsMode::Implicit).await;
    create_ana(&server).await;
    let admin = server.connect_as_admin().await;
    let mut groups = GroupsClient::new(admin.clone());
    let made = groups.create_group(group("admins", Some("operator"))).await;
    made.expect("made");
    let joined = groups.change_members(join("admins", "ana")).await;
    joined.expect("joined");
    let ben = CreateAccountRequest {
        account: Some(Account {
            login_name: "ben".to_owned(),
            real_name: "Ben".to_owned(),
            attributes: vec![Attribute {
                name: "mail".to_owned(),
                values: vec!["ben@example.org".to_owned()],
            }],
            ..Account::default()
        }),
        ..CreateAccountRequest::default()
    };
    let ben = accounts(&admin).create_account(ben).await;
    let ben = ben.expect("created").into_inner().id;

    let cookie = log_in(&server, "sesame").await.expect("logged in");
    let page = server.get_with("/console", &[&cookie]).await;
    let form = format!("way=mail&seal={}", hidden(&page, "seal"));
    let to = format!("/console/accounts/{ben}/password-link");
    let sent = server.post(&to, &[&cookie, OWN], &form).await;
    assert!(sent.contains("on its way to ben@example.org"), "{sent}");
    assert!(!sent.contains("/console/new-password/"), "{sent}");
    let email = next(&mut emails).await;
    assert!(email.contains("To: ben@example.org\r\n"), "{email}");
    assert!(email.contains("/console/new-password/"), "{email}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_link_reaches_an_international_domain_and_ends_with_the_address() {
    let (server, mut emails) = with_email(MailTlsMode::Starttls).await;
    create_ana(&server).await;
    super::set(&server, "mail", "ana@bücher.example").await;
    ask(&server, "ana").await;
    let email = next(&mut emails).await;
    assert!(
        email.contains("To: ana@xn--bcher-kva.example\r\n"),
        "{email}"
    );
    assert_eq!(status(&server.get(link(&email)).await), "200");
    super::set(&server, "mail", "ana@example.org").await;
    assert_eq!(
        status(&set(&server, link(&email), "four+words").await),
        "410"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn an_admin_sends_a_test_email_through_a_local_relay_and_sees_its_refusal() {
    let (server, mut emails) = with_email(MailTlsMode::None).await;
    let (cookie, seal) = super::apps::set_up(&server).await;
    let page = server.get_with("/console/mail", &[&cookie]).await;
    assert!(
        page.contains("id@example.org") && !page.contains("secret"),
        "{page}"
    );
    for (to, code, text) in [
        ("gone@example.org", "409", "no such mailbox"),
        (
            "a@example.org%0D%0ABcc:b@example.org",
            "422",
            "Nothing was sent",
        ),
        ("ana@example.org", "200", "accepted an email"),
    ] {
        let form = format!("seal={seal}&to={to}");
        let page = server.post("/console/mail", &[OWN, &cookie], &form).await;
        assert_eq!(status(&page), code, "{page}");
        assert!(page.contains(text), "{page}");
    }
    let email = next(&mut emails).await;
    assert!(
        email.contains("To: ana@example.org") && email.contains("Test email"),
        "{email}"
    );
}
