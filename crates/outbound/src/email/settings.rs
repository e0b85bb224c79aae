//! The address of the SMTP server, and the login there.

use std::{fs, net::IpAddr, path::PathBuf};

use clap::ValueEnum as _;
use lettre::{
    message::Mailbox,
    transport::smtp::client::{Certificate, CertificateStore, TlsParameters},
};
use quorid_api::pem;
use quorid_directory::{AttributeSyntax, SiteEmail};
use quorid_languages::Language;
use quorid_net::named_server::check_reachable;
use quorid_runtime::http_client::is_local;
use serde::Deserialize;
use strum::IntoStaticStr;
use zeroize::Zeroizing;

use super::EmailError;

/// Highest rate of invitations.
pub const INVITATIONS_PER_MINUTE_MAX: u32 = 60_000;

/// Start of TLS on a connection to the mail server: from the beginning, by the command STARTTLS, or
/// never.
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

/// Address and login of the SMTP server, and the sender address of emails.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EmailSettings {
    /// Host name of the SMTP server. The server's certificate must be valid for this name.
    pub host: String,
    /// Port of the SMTP server.
    pub port: u16,
    /// Start of TLS on a connection to the SMTP server. Email leaves this host only with TLS.
    pub tls: MailTlsMode,
    /// Sender address of the emails that the server sends.
    pub from: Mailbox,
    /// User name for the login at the SMTP server; none if no login is needed.
    pub user: Option<String>,
    /// Path of the file with the password or the client secret; none without a login, and for the
    /// site's settings.
    pub secret_file: Option<PathBuf>,
    /// Source of the tokens for a login by XOAUTH2.
    pub oauth: Option<OauthSettings>,
    /// Path of a PEM file with certificate authorities that are trusted for the SMTP server; none
    /// to trust those of the system.
    pub authorities: Option<PathBuf>,
    /// Maximum number of invitations that are emailed in a minute.
    pub invitations_per_minute: u32,
    /// Language of emails to accounts without a supported language.
    pub language: Language,
}

/// The client that gets tokens for the SMTP server, by client credentials.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OauthSettings {
    /// URL of the token endpoint.
    pub token_address: String,
    /// Id of the client.
    pub client_id: String,
    /// Scopes to ask for, separated by spaces. May be empty.
    pub scope: String,
}

/// An email setting that is invalid.
#[derive(Debug, thiserror::Error)]
#[error("{key}: {why}")]
pub struct InvalidEmailSetting {
    /// Name of the setting, such as `mail.server`.
    pub key: &'static str,
    /// Reason why it is not valid.
    pub why: String,
}

fn invalid(key: &'static str, why: impl ToString) -> InvalidEmailSetting {
    InvalidEmailSetting {
        key,
        why: why.to_string(),
    }
}

impl EmailSettings {
    /// Validates email settings, whether they are stored for the site or come from a configuration
    /// file. `secret_file` and `authorities` are left unset: only a configuration file has them.
    pub fn parse(email: &SiteEmail, language: Language) -> Result<Self, InvalidEmailSetting> {
        let SiteEmail { server, from, .. } = email;
        check_reachable(server).map_err(|why| invalid("mail.server", why))?;
        let address = server.rsplit_once(':');
        let address = address.and_then(|(host, port)| Some((host, port.parse().ok()?)));
        let (host, port) = address.ok_or_else(|| invalid("mail.server", "it has no port"))?;
        let settings = Self {
            host: host.to_owned(),
            port,
            from: from.parse().map_err(|why| {
                invalid(
                    "mail.from",
                    format!("`{from}` is not an email address: {why}; try: id@example.org"),
                )
            })?,
            tls: MailTlsMode::from_str(&email.tls, false)
                .map_err(|why| invalid("mail.tls", why))?,
            user: Some(email.user.clone()).filter(|user| !user.is_empty()),
            secret_file: None,
            oauth: OauthSettings::parse(email)?,
            authorities: None,
            invitations_per_minute: invitation_rate(email.invitations_per_minute, host)?,
            language,
        };
        if settings.tls == MailTlsMode::None && !settings.is_local() {
            let why = format!(
                "`none` is only for a relay on this host, such as localhost:25, because emails contain login links; \
                 use `starttls` or `implicit` for {server}"
            );
            return Err(invalid("mail.tls", why));
        }
        Ok(settings)
    }

    /// Reads the password or the client secret from its file. It is empty without one.
    pub fn read_secret(&self) -> Result<Zeroizing<String>, EmailError> {
        let Some(path) = &self.secret_file else {
            return Ok(Zeroizing::default());
        };
        let bytes = fs::read(path).map_err(|error| EmailError::File {
            path: path.clone(),
            error,
        })?;
        let bytes = Zeroizing::new(bytes);
        Ok(Zeroizing::new(
            String::from_utf8_lossy(&bytes).trim_end().to_owned(),
        ))
    }

    /// Address of the SMTP server, `host:port`.
    #[must_use]
    pub fn server(&self) -> String {
        format!("{}:{}", self.host, self.port)
    }

    /// Whether the SMTP server is on this host.
    #[must_use]
    pub fn is_local(&self) -> bool {
        let host = self.bare_host();
        host.eq_ignore_ascii_case("localhost")
            || host.parse().is_ok_and(|ip: IpAddr| ip.is_loopback())
    }

    /// The host without the brackets of an IPv6 address.
    pub(super) fn bare_host(&self) -> &str {
        self.host.trim_matches(['[', ']'])
    }

    pub(super) fn tls_parameters(&self) -> Result<TlsParameters, EmailError> {
        let mut tls = TlsParameters::builder(self.bare_host().to_owned());
        if let Some(file) = &self.authorities {
            tls = tls.certificate_store(CertificateStore::None);
            for authority in pem::authorities(file)? {
                let authority = Certificate::from_der(authority.to_vec());
                tls = tls.add_root_certificate(authority.map_err(EmailError::Tls)?);
            }
        }
        tls.build().map_err(EmailError::Tls)
    }
}

/// The number of invitations per minute. A `configured` rate of 0 selects the default for `host`.
fn invitation_rate(configured: u32, host: &str) -> Result<u32, InvalidEmailSetting> {
    match configured {
        // Exchange Online accepts no more from one mailbox.
        0 if host.eq_ignore_ascii_case("smtp.office365.com") => Ok(30),
        0 => Ok(600),
        rate @ ..=INVITATIONS_PER_MINUTE_MAX => Ok(rate),
        _ => Err(invalid(
            "mail.invitations_per_minute",
            format!("it exceeds {INVITATIONS_PER_MINUTE_MAX}"),
        )),
    }
}

impl OauthSettings {
    /// Returns `None` if no token endpoint is configured.
    fn parse(email: &SiteEmail) -> Result<Option<Self>, InvalidEmailSetting> {
        const ADDRESS: &str = "mail.token_address";
        if email.token_address.is_empty() {
            return Ok(None);
        }
        let address = AttributeSyntax::WebAddress.parse(&email.token_address);
        let address = address.map_err(|why| invalid(ADDRESS, why))?.to_string();
        if !address.to_ascii_lowercase().starts_with("https://") && !is_local(&address) {
            return Err(invalid(
                ADDRESS,
                "the client secret is sent to this URL, so it must begin with https://",
            ));
        }
        if email.user.is_empty() || email.client_id.is_empty() {
            return Err(invalid(
                ADDRESS,
                "OAuth authentication needs a user and a client id",
            ));
        }
        Ok(Some(Self {
            token_address: address,
            client_id: email.client_id.clone(),
            scope: email.scope.clone(),
        }))
    }
}
