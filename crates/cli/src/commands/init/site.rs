//! Options of `quorid init` for the public URL and for email.

use clap::{ArgGroup, Args};
use quorid_api::{
    ChangeSsoRequest,
    proto::{ChangeSiteRequest, MailSettings, SharedMailSettings},
};
use quorid_directory::{AttributeSyntax, SsoConfiguration};
use quorid_oidc::OidcIssuerUrl;
use quorid_outbound::email::MailTlsMode;
use quorid_server::config::MailConfigSection;

use crate::shared::{
    errors::{CommandFailure, CommandResult},
    installation::{DOMAIN_HEADING, EMAIL_HEADING, ServerInstallOptions},
};

// The group `way_in` is the choice of how HTTPS is served, and `source_of_name` is where the public
// URL comes from.
#[derive(Args, Debug)]
#[command(group(ArgGroup::new("way_in").args(["acme", "behind_proxy", "public_cert"]).requires("source_of_name")))]
#[command(group(ArgGroup::new("source_of_name").args(["url", "from_backup"])))]
pub(super) struct DomainOptions {
    /// Public URL for browsers and apps, such as https://id.example.org; sets up single sign-on at
    /// this URL. Requires --acme, --behind-proxy or --public-cert
    #[arg(long, value_parser = url, requires = "way_in", help_heading = DOMAIN_HEADING)]
    url: Option<GivenUrl>,
    /// Run behind a reverse proxy on this host, and print the configuration for Caddy and nginx.
    /// The proxy must have the certificate for --url
    #[arg(long, help_heading = DOMAIN_HEADING)]
    pub(super) behind_proxy: bool,
    /// Name of your organization, for the login page and emails
    #[arg(long, value_name = "TEXT", value_parser = site_name, requires = "url", conflicts_with = "no_start",
        help_heading = DOMAIN_HEADING)]
    site_name: Option<String>,
}

/// The value of `--url`. An empty value is rejected only when the URL is needed, because a Compose
/// file passes an empty value if the server is already installed.
#[derive(Clone, Debug)]
struct GivenUrl(Option<OidcIssuerUrl>);

fn url(text: &str) -> Result<GivenUrl, String> {
    let url = (!text.is_empty()).then(|| OidcIssuerUrl::normalize(text));
    url.transpose().map(GivenUrl).map_err(|why| why.to_string())
}

impl DomainOptions {
    pub(super) fn url(&self) -> CommandResult<Option<&OidcIssuerUrl>> {
        let empty = || CommandFailure::usage("--url is empty").hint("--url https://id.example.org");
        let url = self.url.as_ref();
        url.map(|GivenUrl(url)| url.as_ref().ok_or_else(empty))
            .transpose()
    }

    /// Request that sets up single sign-on; none without a domain.
    pub(super) fn sso(&self) -> CommandResult<Option<ChangeSsoRequest>> {
        Ok(self.url()?.map(|url| ChangeSsoRequest {
            issuer: url.to_string(),
            name: self.site_name.clone(),
            ..ChangeSsoRequest::default()
        }))
    }
}

/// Checks the name before anything is installed.
pub(crate) fn site_name(text: &str) -> Result<String, String> {
    let bytes_max = SsoConfiguration::APPEARANCE_BYTES_MAX;
    let name = AttributeSyntax::Line { bytes_max }.parse(text);
    name.map(|name| name.to_string())
        .map_err(|why| why.to_string())
}

#[derive(Args, Debug)]
pub(super) struct EmailOptions {
    /// Mail server for invitations and password resets, such as mail.example.org:587
    #[arg(long, value_name = "HOST:PORT", requires = "mail_from", help_heading = EMAIL_HEADING)]
    mail_server: Option<String>,
    /// Sender email address, such as id@example.org
    #[arg(long, value_name = "ADDRESS", requires = "mail_server", help_heading = EMAIL_HEADING)]
    mail_from: Option<String>,
    /// `starttls` for port 587, `implicit` for port 465, `none` for a relay on this host [default:
    /// starttls]
    #[arg(long, value_enum, requires = "mail_server", help_heading = EMAIL_HEADING)]
    mail_tls: Option<MailTlsMode>,
    /// Username for the mail server
    #[arg(long, value_name = "NAME", requires_all = ["mail_server", "mail_password_file"], help_heading = EMAIL_HEADING)]
    mail_user: Option<String>,
}

impl EmailOptions {
    /// Request that stores validated settings for all servers. It skips the connection test,
    /// because the SMTP server may not be up yet.
    pub(super) fn request(email: SharedMailSettings, password: String) -> ChangeSiteRequest {
        ChangeSiteRequest {
            mail: Some(MailSettings {
                server: email.server,
                from: email.from,
                tls: email.tls,
                user: email.user,
                ..MailSettings::default()
            }),
            mail_secret: password,
            skip_test: true,
            ..ChangeSiteRequest::default()
        }
    }

    /// Validates the options as the server will. Returns none without an SMTP server.
    pub(super) fn settings(
        &self,
        install_options: &ServerInstallOptions,
    ) -> CommandResult<Option<SharedMailSettings>> {
        let section = MailConfigSection {
            server: self.mail_server.clone(),
            from: self.mail_from.clone(),
            tls: self.mail_tls,
            user: self.mail_user.clone(),
            password_file: install_options.files.mail_password_file.clone(),
            ..MailConfigSection::default()
        };
        Ok(section
            .validated()?
            .as_ref()
            .map(quorid_admin::shared_email))
    }
}
