//! Sends email through the configured SMTP server. Without one, no email is sent.

mod brand;
mod content;
pub mod groups;
pub mod invitations;
mod layout;
mod mailer;
pub mod notices;
mod settings;
mod smtp;

use std::{
    io,
    path::PathBuf,
    sync::Arc,
    time::{Duration, SystemTime},
};

use lettre::{
    Address, Message,
    address::AddressError,
    message::{
        Mailbox,
        header::{HeaderName, HeaderValue},
    },
};
use quorid_api::pem::PemError;
use quorid_directory::{LoginPageAppearance, Time};
use quorid_languages::Language;
use quorid_runtime::seams::{Clock, RandomByteSource};
use quorid_service::{DirectoryService, SsoAvailability};
use tokio::sync::{Semaphore, SemaphorePermit};

use self::smtp::{OutgoingEmail, Transport};
pub use self::{
    brand::Brand,
    content::Email,
    mailer::Mailer,
    settings::{
        EmailSettings, INVITATIONS_PER_MINUTE_MAX, InvalidEmailSetting, MailTlsMode, OauthSettings,
    },
    smtp::Step,
};
use crate::oauth;

/// Pauses between the attempts to send an email while the SMTP server is busy or unreachable.
pub const PAUSES: [Duration; 3] = [
    Duration::from_secs(1),
    Duration::from_secs(10),
    Duration::from_secs(60),
];

/// Reason why an email could not be sent.
#[derive(Debug, thiserror::Error)]
pub enum EmailError {
    /// A file that the email settings name cannot be read.
    #[error("cannot read {}: {error}", path.display())]
    File {
        /// Path of the unreadable file that the email settings name.
        path: PathBuf,
        /// Error of the operating system while reading the file that the email settings name.
        error: io::Error,
    },
    /// The file with trusted certificate authorities is invalid.
    #[error(transparent)]
    Pem(#[from] PemError),
    /// The recipient's email address is invalid.
    #[error("the account's email address is not valid: {0}")]
    Address(#[from] AddressError),
    /// The email message could not be created.
    #[error("cannot compose the message: {0}")]
    Message(#[from] lettre::error::Error),
    /// The HTML part could not be rendered.
    #[error("cannot compose the message: {0}")]
    Layout(#[from] askama::Error),
    /// The trusted CAs or the name of the SMTP server are unusable.
    #[error("cannot set up TLS: {0}")]
    Tls(lettre::transport::smtp::Error),
    /// No OAuth access token could be obtained for logging in to the SMTP server.
    #[error("{0}")]
    Token(oauth::Error),
    /// The SMTP server does not support an extension that the settings need.
    #[error("the mail server does not offer {0}")]
    Unsupported(&'static str),
    /// The recipient's address needs an extension that the SMTP server does not support.
    #[error(
        "the email address has non-ASCII characters, and the mail server does not offer SMTPUTF8"
    )]
    InternationalAddress,
    /// The SMTP server refused the message or is unreachable.
    #[error("cannot deliver the message to the mail server ({step}): {text}")]
    Server {
        /// The part of the conversation that has failed.
        step: Step,
        /// SMTP reply code, from 400 to 599; none if there was no such reply.
        status: Option<u16>,
        /// The reply, or the error of the connection.
        text: String,
    },
    /// The SMTP server has stopped answering.
    #[error("the mail server did not respond within {} s ({})", .1.as_secs(), .0)]
    Timeout(Step, Duration),
}

impl EmailError {
    /// Returns true if sending the same email later may succeed, because the SMTP server is busy or
    /// unreachable.
    #[must_use]
    pub fn is_transient(&self) -> bool {
        match self {
            Self::Server { status, .. } => status.is_none_or(|status| status < 500),
            Self::Token(error) => error.is_transient(),
            Self::Timeout(..) => true,
            Self::File { .. }
            | Self::Pem(_)
            | Self::Address(_)
            | Self::Message(_)
            | Self::Layout(_)
            | Self::Tls(_)
            | Self::Unsupported(_)
            | Self::InternationalAddress => false,
        }
    }

    /// Whether the password, the token or the client's secret was refused. Further attempts can
    /// lock the mailbox.
    #[must_use]
    pub fn is_login_refused(&self) -> bool {
        matches!(
            self,
            Self::Server {
                step: Step::Login,
                ..
            } | Self::Token(_)
        ) && !self.is_transient()
    }

    /// The code of the SMTP server's refusal.
    fn status(&self) -> Option<u16> {
        let Self::Server { status, .. } = self else {
            return None;
        };
        *status
    }
}

/// Client that sends emails through the configured SMTP server.
pub struct EmailClient {
    /// The settings in effect.
    pub settings: EmailSettings,
    transport: Transport,
    from: Mailbox,
    /// Limits the concurrent emails of callers that use [`Self::try_reserve`].
    slots: Semaphore,
    clock: Arc<dyn Clock>,
    entropy: Arc<dyn RandomByteSource>,
}

impl EmailClient {
    /// Returns the language of emails to an account with this `locale`.
    #[must_use]
    pub fn language(&self, locale: &str) -> Language {
        Language::find(locale).unwrap_or(self.settings.language)
    }

    /// Returns the site's current branding. Without single sign-on, the sender's name is used as
    /// the site name.
    #[must_use]
    pub fn brand(&self, service: &DirectoryService) -> Brand {
        if let Ok(SsoAvailability::Ready(sso)) = service.sso().availability() {
            return Brand::new(sso.organisation(), &sso.appearance);
        }
        let name = self.from.name.as_deref();
        let name = name.unwrap_or(self.from.email.domain());
        Brand::new(name, &LoginPageAppearance::default())
    }

    /// Returns the time until `expires`, in ms.
    #[must_use]
    pub fn time_left_ms(&self, expires: Time) -> u64 {
        expires.0.saturating_sub(self.clock.now().0)
    }

    /// Reserves a slot for sending one email. Returns none if too many emails are being sent. The
    /// caller keeps the slot until the email is sent.
    pub fn try_reserve(&self) -> Option<SemaphorePermit<'_>> {
        self.slots.try_acquire().ok()
    }

    /// Connects, authenticates and sends `MAIL FROM`, but sends no email.
    pub async fn test(&self) -> Result<(), EmailError> {
        self.transport.test(&self.from.email).await
    }

    /// Sends an email as text and HTML. Returns once the SMTP server has accepted it.
    pub async fn send(&self, to: &str, brand: &Brand, email: &Email) -> Result<(), EmailError> {
        let mut random = [0; 16];
        self.entropy.fill(&mut random);
        let id = u128::from_be_bytes(random);
        let now = Duration::from_millis(self.clock.now().0);
        // This header prevents automatic replies, such as vacation notices.
        let automatic = HeaderName::new_from_ascii_str("Auto-Submitted");
        let to = with_ascii_domain(&to.parse()?)?;
        let message = Message::builder()
            .from(brand.sender(&self.from))
            .to(Mailbox::new(None, to.clone()))
            .subject(&email.subject)
            .date(SystemTime::UNIX_EPOCH + now)
            .message_id(Some(format!("<{id:032x}@{}>", self.from.email.domain())))
            .raw_header(HeaderValue::new(automatic, "auto-generated".to_owned()))
            .multipart(layout::body(brand, email)?)?;
        let outgoing = OutgoingEmail {
            from: &self.from.email,
            to: &to,
            text: &message.formatted(),
        };
        self.transport.send(&outgoing).await
    }
}

/// Formats a time for an email, in UTC and without seconds: `January 11, 2027 at 22:13 UTC`.
fn time(language: Language, time: Time) -> String {
    let time = utc(time);
    // The plural mechanism selects the name of the month by its number.
    let month = language.plural("email-month", time.month().unsigned_abs().into(), &[]);
    let values = [
        ("year", &*time.year().to_string()),
        ("month", &month),
        ("day", &time.day().to_string()),
        ("clock", &time.strftime("%H:%M").to_string()),
    ];
    language.format("email-time", &values)
}

/// Converts a time to the date and the time of day in UTC.
#[must_use]
pub fn utc(time: Time) -> jiff::civil::DateTime {
    let time = jiff::Timestamp::from_millisecond(time.0.cast_signed()).unwrap_or_default();
    jiff::tz::Offset::UTC.to_datetime(time)
}

/// Converts an international domain to its form with `xn--`, for which an SMTP server needs no
/// SMTPUTF8 (RFC 6531, 3.2).
fn with_ascii_domain(address: &Address) -> Result<Address, AddressError> {
    if address.domain().is_ascii() {
        return Ok(address.clone());
    }
    let domain = idna::domain_to_ascii(address.domain())
        .ok()
        .ok_or(AddressError::InvalidDomain)?;
    Address::new(address.user(), domain)
}
