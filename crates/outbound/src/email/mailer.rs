//! Chooses the email settings in effect: those of the configuration file, or else those of the
//! site.
//!
//! The *site's* settings are in the replicated state, and apply to every server without its own.

use std::sync::Arc;

use lettre::message::Mailbox;
use parking_lot::Mutex;
use quorid_directory::SiteEmail;
use quorid_languages::Language;
use quorid_runtime::{
    http_client::Client,
    seams::{Clock, RandomByteSource},
};
use quorid_service::DirectoryService;
use tokio::sync::Semaphore;

use super::{EmailClient, EmailError, EmailSettings, smtp::Transport, with_ascii_domain};

/// Maximum number of emails that are sent at the same time.
const CONCURRENT_EMAILS_MAX: usize = 16;

/// Source of this server's email client.
pub struct Mailer {
    /// The client for the settings in the configuration file.
    file_client: Option<Arc<EmailClient>>,
    /// The client for the last seen settings of the site. It is reused, with its connections and
    /// tokens, until the settings change.
    site_client: Mutex<Option<(SiteEmail, Arc<EmailClient>)>>,
    language: Language,
    http: Client,
    clock: Arc<dyn Clock>,
    entropy: Arc<dyn RandomByteSource>,
}

impl Mailer {
    /// Creates the mailer, and reads the files that `file_settings` name. Those are the settings in
    /// this server's configuration file. `language` is for accounts without one.
    pub fn new(
        file_settings: Option<&EmailSettings>,
        language: Language,
        http: Client,
        clock: Arc<dyn Clock>,
        entropy: Arc<dyn RandomByteSource>,
    ) -> Result<Self, EmailError> {
        let mut mailer = Self {
            file_client: None,
            site_client: Mutex::default(),
            language,
            http,
            clock,
            entropy,
        };
        if let Some(settings) = file_settings {
            mailer.file_client = Some(Arc::new(
                mailer.client_for(settings.clone(), &settings.read_secret()?)?,
            ));
        }
        Ok(mailer)
    }

    /// Returns the client for the settings in effect; `None` if there are none, or their secret
    /// cannot be decrypted.
    pub fn client(&self, service: &DirectoryService) -> Option<Arc<EmailClient>> {
        if let Some(client) = &self.file_client {
            return Some(Arc::clone(client));
        }
        let email = service.sso().site().ok()??.mail?;
        let mut cached = self.site_client.lock();
        if cached.as_ref().is_none_or(|(known, _)| *known != email) {
            let secret = if email.user.is_empty() {
                String::new().into()
            } else {
                service.sso().site_secret(&email.secret)?
            };
            let settings = EmailSettings::parse(&email, self.language).ok()?;
            *cached = Some((email, Arc::new(self.client_for(settings, &secret).ok()?)));
        }
        cached.as_ref().map(|(_, client)| Arc::clone(client))
    }

    /// Creates a client for any settings. Reads the file of CAs, but does not connect yet.
    pub fn client_for(
        &self,
        settings: EmailSettings,
        secret: &str,
    ) -> Result<EmailClient, EmailError> {
        let address = with_ascii_domain(&settings.from.email)?;
        Ok(EmailClient {
            transport: Transport::new(&settings, secret, address.domain(), self.http.clone())?,
            from: Mailbox::new(settings.from.name.clone(), address),
            settings,
            slots: Semaphore::new(CONCURRENT_EMAILS_MAX),
            clock: Arc::clone(&self.clock),
            entropy: Arc::clone(&self.entropy),
        })
    }
}
