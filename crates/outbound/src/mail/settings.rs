//! The address of the mail server, and the login there.

use std::{fs, net::IpAddr, path::PathBuf};

use clap::ValueEnum as _;
use lettre::{
    message::Mailbox,
    transport::smtp::client::{Certificate, CertificateStore, TlsParameters},
};
use quorid_api::pem;
use quorid_directory::{AttributeSyntax, SiteMail};
use quorid_languages::Language;
use quorid_net::named_server::check_reachable;
use quorid_runtime::http_client::is_local;
use serde::Deserialize;
use strum::IntoStaticStr;
use zeroize::Zeroizing;

use super::MailError;

/// Highest rate of invitations.
pub const INVITATIONS_PER_MINUTE_MAX: u32 = 60_000;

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
    /// Path of the file with the password or the client secret; none without a login, and for the site's settings.
    pub secret_file: Option<PathBuf>,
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
    /// Scopes to ask for, separated by spaces. May be empty.
    pub scope: String,
}

/// A mail setting that is invalid.
#[derive(Debug, thiserror::Error)]
#[error("{key}: {why}")]
pub struct InvalidMailSetting {
    /// Name of the setting, such as `mail.server`.
    pub key: &'static str,
    /// Reason why it is not valid.
    pub why: String,
}

fn invalid(key: &'static str, why: impl ToString) -> InvalidMailSetting {
    InvalidMailSetting {
        key,
        why: why.to_string(),
    }
}

impl MailSettings {
    /// Validates the settings of the site, or those of a configuration file without its paths.
    pub fn parse(mail: &SiteMail, language: Language) -> Result<Self, InvalidMailSetting> {
        let SiteMail { server, from, .. } = mail;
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
            tls: MailTlsMode::from_str(&mail.tls, false).map_err(|why| invalid("mail.tls", why))?,
            user: Some(mail.user.clone()).filter(|user| !user.is_empty()),
            secret_file: None,
            oauth: OauthSettings::parse(mail)?,
            authorities: None,
            invitations_per_minute: match mail.invitations_per_minute {
                // Exchange Online accepts no more from one mailbox.
                0 if host.eq_ignore_ascii_case("smtp.office365.com") => 30,
                0 => 600,
                rate @ ..=INVITATIONS_PER_MINUTE_MAX => rate,
                _ => {
                    return Err(invalid(
                        "mail.invitations_per_minute",
                        format!("it exceeds {INVITATIONS_PER_MINUTE_MAX}"),
                    ));
                }
            },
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
    pub fn read_secret(&self) -> Result<Zeroizing<String>, MailError> {
        let Some(path) = &self.secret_file else {
            return Ok(Zeroizing::default());
        };
        let bytes = fs::read(path).map_err(|error| MailError::File {
            path: path.clone(),
            error,
        })?;
        let bytes = Zeroizing::new(bytes);
        Ok(Zeroizing::new(
            String::from_utf8_lossy(&bytes).trim_end().to_owned(),
        ))
    }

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
    pub(super) fn bare_host(&self) -> &str {
        self.host.trim_matches(['[', ']'])
    }

    pub(super) fn tls_parameters(&self) -> Result<TlsParameters, MailError> {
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

impl OauthSettings {
    fn parse(mail: &SiteMail) -> Result<Option<Self>, InvalidMailSetting> {
        const ADDRESS: &str = "mail.token_address";
        if mail.token_address.is_empty() {
            return Ok(None);
        }
        let address = AttributeSyntax::WebAddress.parse(&mail.token_address);
        let address = address.map_err(|why| invalid(ADDRESS, why))?.to_string();
        if !address.to_ascii_lowercase().starts_with("https://") && !is_local(&address) {
            return Err(invalid(
                ADDRESS,
                "the client secret is sent to this URL, so it must begin with https://",
            ));
        }
        if mail.user.is_empty() || mail.client_id.is_empty() {
            return Err(invalid(
                ADDRESS,
                "OAuth authentication needs a user and a client id",
            ));
        }
        Ok(Some(Self {
            token_address: address,
            client_id: mail.client_id.clone(),
            scope: mail.scope.clone(),
        }))
    }
}
