//! Sends mail through the configured mail server. Without one, no mail is sent.

pub mod invitations;
pub mod notices;
mod smtp;

use std::{
    fs, io,
    net::IpAddr,
    path::{Path, PathBuf},
    sync::Arc,
    time::{Duration, SystemTime},
};

use lettre::{
    Address, Message,
    address::AddressError,
    message::{
        Mailbox,
        header::{ContentType, HeaderName, HeaderValue},
    },
    transport::smtp::client::{Certificate, CertificateStore, TlsParameters},
};
use quorid_api::{pem, pem::PemError};
use quorid_directory::Time;
use quorid_languages::Language;
use quorid_runtime::{
    http_client::Client,
    seams::{Clock, RandomByteSource},
};
use quorid_service::{DirectoryService, SsoAvailability};
use serde::Deserialize;
use strum::IntoStaticStr;
use tokio::sync::{Semaphore, SemaphorePermit};
use zeroize::Zeroizing;

pub use self::smtp::Step;
use self::smtp::{Mail, Transport};
use crate::oauth;

/// Time-out for a whole mail. The mail library would wait forever for a reply.
const MAIL_TIMEOUT: Duration = Duration::from_secs(60);

/// Pauses between the attempts to send a mail while the mail server is busy or unreachable.
pub const PAUSES: [Duration; 3] = [
    Duration::from_secs(1),
    Duration::from_secs(10),
    Duration::from_secs(60),
];

/// Maximum number of mails that are sent at the same time.
const PLACES: usize = 16;

/// Start of TLS on a connection to the mail server: from the beginning, by the command STARTTLS, or never.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, Default, Deserialize, clap::ValueEnum, IntoStaticStr,
)]
#[serde(rename_all = "lowercase")]
#[strum(serialize_all = "snake_case")]
pub enum MailTlsMode {
    /// TLS begins after the command STARTTLS on an unencrypted connection to the mail server, as on
    /// port 587.
    #[default]
    Starttls,
    /// TLS begins as soon as the connection to the mail server opens, as on port 465.
    Implicit,
    /// No TLS, for a relay on the same machine.
    None,
}

impl MailTlsMode {
    /// Returns the value that the configuration file has for this TLS mode.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        self.into()
    }
}

/// Address and login of the mail server, and the sender address of mails.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MailSettings {
    /// Host name of the mail server. The server's certificate must be valid for this name.
    pub host: String,
    /// Port of the mail server.
    pub port: u16,
    /// Start of TLS on a connection to the mail server. Mail leaves this machine only with TLS.
    pub tls: MailTlsMode,
    /// Sender address of the mails that the server sends.
    pub from: Mailbox,
    /// User name for the login at the mail server; none if no login is needed.
    pub user: Option<String>,
    /// Path of the file with the password for the mail server; none without a login by password.
    pub password_file: Option<PathBuf>,
    /// Source of the tokens for a login by XOAUTH2.
    pub oauth: Option<OauthSettings>,
    /// Path of a PEM file with certificate authorities that are trusted for the mail server; none
    /// to trust those of the system.
    pub authorities: Option<PathBuf>,
    /// Maximum number of invitations that are mailed in a minute.
    pub invitations_per_minute: u32,
    /// Language of mails to accounts that have none with a catalogue.
    pub language: Language,
}

/// The client that gets tokens for the mail server, by client credentials.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OauthSettings {
    /// URL of the token endpoint.
    pub token_address: String,
    /// Id of the client.
    pub client_id: String,
    /// Path of the file with the client's secret.
    pub client_secret_file: PathBuf,
    /// Scopes to ask for, separated by spaces. May be empty.
    pub scope: String,
}

impl MailSettings {
    /// Address of the mail server, `host:port`.
    #[must_use]
    pub fn server(&self) -> String {
        format!("{}:{}", self.host, self.port)
    }

    /// Whether the mail server is on this machine.
    #[must_use]
    pub fn is_local(&self) -> bool {
        let host = self.bare_host();
        host.eq_ignore_ascii_case("localhost")
            || host.parse().is_ok_and(|ip: IpAddr| ip.is_loopback())
    }

    /// The host without the brackets of an IPv6 address.
    fn bare_host(&self) -> &str {
        self.host.trim_matches(['[', ']'])
    }

    fn tls_parameters(&self) -> Result<TlsParameters, MailError> {
        let mut tls = TlsParameters::builder(self.bare_host().to_owned());
        if let Some(file) = &self.authorities {
            tls = tls.certificate_store(CertificateStore::None);
            for authority in pem::authorities(file)? {
                let authority = Certificate::from_der(authority.to_vec());
                tls = tls.add_root_certificate(authority.map_err(MailError::Tls)?);
            }
        }
        tls.build().map_err(MailError::Tls)
    }
}

/// Reason why a mail could not be sent.
#[derive(Debug, thiserror::Error)]
pub enum MailError {
    /// A file that the mail settings name cannot be read.
    #[error("cannot read {}: {error}", path.display())]
    File {
        /// Path of the unreadable file that the mail settings name.
        path: PathBuf,
        /// Error of the operating system while reading the file that the mail settings name.
        error: io::Error,
    },
    /// The file with trusted certificate authorities is invalid.
    #[error(transparent)]
    Pem(#[from] PemError),
    /// The recipient's mail address is invalid.
    #[error("the mail address of the account is not valid: {0}")]
    Address(#[from] AddressError),
    /// The mail message could not be created.
    #[error("cannot write the message: {0}")]
    Message(#[from] lettre::error::Error),
    /// The trusted authorities or the name of the mail server are unusable.
    #[error("cannot set up TLS: {0}")]
    Tls(lettre::transport::smtp::Error),
    /// There is no token for the login.
    #[error("{0}")]
    Token(oauth::Error),
    /// The mail server lacks an extension that the settings need.
    #[error("the mail server does not offer {0}")]
    Lacks(&'static str),
    /// The recipient's address needs an extension that the mail server lacks.
    #[error(
        "the mail address has characters outside of ASCII, and the mail server does not offer SMTPUTF8"
    )]
    InternationalAddress,
    /// The mail server refused the message or is unreachable.
    #[error("cannot deliver the message to the mail server ({step}): {text}")]
    Server {
        /// The part of the conversation that has failed.
        step: Step,
        /// Code of the refusal, from 400 to 599; none if there was no such reply.
        status: Option<u16>,
        /// The reply, or the error of the connection.
        text: String,
    },
    /// The mail server has stopped answering.
    #[error("the mail server has not answered within {} s ({})", MAIL_TIMEOUT.as_secs(), .0)]
    Timeout(Step),
}

impl MailError {
    /// Returns true if sending the same mail later may succeed, because the mail server is busy or
    /// unreachable.
    #[must_use]
    pub fn may_pass(&self) -> bool {
        match self {
            Self::Server { status, .. } => status.is_none_or(|status| status < 500),
            Self::Token(error) => error.may_pass(),
            Self::Timeout(_) => true,
            Self::File { .. }
            | Self::Pem(_)
            | Self::Address(_)
            | Self::Message(_)
            | Self::Tls(_)
            | Self::Lacks(_)
            | Self::InternationalAddress => false,
        }
    }

    /// Whether the password, the token or the client's secret was refused. Further attempts can lock the mailbox.
    fn is_login_refused(&self) -> bool {
        matches!(
            self,
            Self::Server {
                step: Step::Login,
                ..
            } | Self::Token(_)
        ) && !self.may_pass()
    }

    /// The code of the mail server's refusal.
    fn status(&self) -> Option<u16> {
        let Self::Server { status, .. } = self else {
            return None;
        };
        *status
    }
}

/// Client that sends mails through the configured mail server.
pub struct MailClient {
    transport: Transport,
    from: Mailbox,
    language: Language,
    invitations_per_minute: u32,
    places: Semaphore,
    clock: Arc<dyn Clock>,
    entropy: Arc<dyn RandomByteSource>,
}

impl MailClient {
    /// Creates a client for the mail server. Reads the files that the settings name, but does not
    /// connect yet. `http` fetches the tokens for a login by XOAUTH2.
    pub fn new(
        settings: &MailSettings,
        http: Client,
        clock: Arc<dyn Clock>,
        entropy: Arc<dyn RandomByteSource>,
    ) -> Result<Self, MailError> {
        let from = Mailbox::new(
            settings.from.name.clone(),
            with_ascii_domain(&settings.from.email)?,
        );
        Ok(Self {
            transport: Transport::new(settings, from.email.domain(), http)?,
            from,
            language: settings.language,
            invitations_per_minute: settings.invitations_per_minute,
            places: Semaphore::new(PLACES),
            clock,
            entropy,
        })
    }

    /// Returns the language of mails to an account with this `locale`.
    #[must_use]
    pub fn language(&self, locale: &str) -> Language {
        Language::find(locale).unwrap_or(self.language)
    }

    /// Returns the name by which mails call the site: that of the login page, or else that of the sender.
    #[must_use]
    pub fn site(&self, service: &DirectoryService) -> String {
        if let Ok(SsoAvailability::Ready(sso)) = service.sso().availability() {
            return sso.organisation().to_owned();
        }
        let name = self.from.name.as_deref();
        name.unwrap_or(self.from.email.domain()).to_owned()
    }

    /// Reserves a slot for sending one mail. Returns none if too many mails are being sent. The
    /// caller keeps the slot until the mail is sent.
    pub fn place(&self) -> Option<SemaphorePermit<'_>> {
        self.places.try_acquire().ok()
    }

    /// Sends a plain text mail. Returns once the mail server has accepted it.
    pub async fn send(&self, to: &str, subject: &str, text: String) -> Result<(), MailError> {
        let mut random = [0; 16];
        self.entropy.fill(&mut random);
        let id = u128::from_be_bytes(random);
        let now = Duration::from_millis(self.clock.now().0);
        // This header prevents automatic replies, such as vacation notices.
        let automatic = HeaderName::new_from_ascii_str("Auto-Submitted");
        let to = with_ascii_domain(&to.parse()?)?;
        let message = Message::builder()
            .from(self.from.clone())
            .to(Mailbox::new(None, to.clone()))
            .subject(subject)
            .date(SystemTime::UNIX_EPOCH + now)
            .message_id(Some(format!("<{id:032x}@{}>", self.from.email.domain())))
            .raw_header(HeaderValue::new(automatic, "auto-generated".to_owned()))
            .header(ContentType::TEXT_PLAIN)
            .body(text)?;
        let mail = Mail {
            from: &self.from.email,
            to: &to,
            text: &message.formatted(),
        };
        self.transport.send(&mail).await
    }
}

/// Formats a time for a mail, in UTC and without seconds.
#[must_use]
pub fn time(language: Language, time: Time) -> String {
    let time = jiff::Timestamp::from_millisecond(time.0.cast_signed()).unwrap_or_default();
    let time = jiff::tz::Offset::UTC.to_datetime(time);
    let date = language.date(time.year(), time.month(), time.day());
    format!("{date} {} UTC", time.strftime("%H:%M"))
}

/// Converts an international domain to its form with `xn--`, for which a mail server needs no SMTPUTF8 (RFC 6531, 3.2).
fn with_ascii_domain(address: &Address) -> Result<Address, AddressError> {
    if address.domain().is_ascii() {
        return Ok(address.clone());
    }
    let domain = idna::domain_to_ascii(address.domain())
        .ok()
        .ok_or(AddressError::InvalidDomain)?;
    Address::new(address.user(), domain)
}

fn read_secret(path: &Path) -> Result<Zeroizing<String>, MailError> {
    let bytes = fs::read(path).map_err(|error| MailError::File {
        path: path.to_owned(),
        error,
    })?;
    let bytes = Zeroizing::new(bytes);
    Ok(Zeroizing::new(
        String::from_utf8_lossy(&bytes).trim_end().to_owned(),
    ))
}
