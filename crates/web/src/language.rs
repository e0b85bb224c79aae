//! Choice of the language of a page.

use http::{HeaderMap, header};
use quorid_directory::{DirectoryObject, LOCALE};
use quorid_languages::{Language, Preferences};
use quorid_service::SsoAvailability;

use crate::{Web, html::forms::FormValues, login::session};

/// Maximum depth to which `next` parameters are followed. Each has a URL whose query may have
/// another: from a login to an MFA enrolment, and from there to the app's request.
const NESTING_MAX: usize = 3;

impl Web {
    /// Returns the language for a request without a session.
    pub(crate) fn language(&self, headers: &HeaderMap) -> Language {
        self.choose_language(&self.ui_locales_of_link(headers), None, headers)
    }

    /// Returns the language for a request by the owner of an account.
    pub(crate) fn language_of(&self, account: &DirectoryObject, headers: &HeaderMap) -> Language {
        self.choose_language(&self.ui_locales_of_link(headers), Some(account), headers)
    }

    pub(crate) fn choose_language(
        &self,
        ui_locales: &str,
        account: Option<&DirectoryObject>,
        headers: &HeaderMap,
    ) -> Language {
        let browser = headers.get(header::ACCEPT_LANGUAGE);
        let preferences = Preferences {
            ui_locales,
            account: account.map_or("", |account| account.text(LOCALE)),
            browser: browser
                .and_then(|value| value.to_str().ok())
                .unwrap_or_default(),
        };
        preferences.choose().unwrap_or(self.default_language)
    }

    /// Like [`ui_locales`](Self::ui_locales), for an emailed password reset link, whose return path
    /// is in a cookie.
    fn ui_locales_of_link(&self, headers: &HeaderMap) -> String {
        let back = session::return_path(headers).and_then(|path| path.split_once('?'));
        back.map_or_else(String::new, |(_, query)| {
            self.ui_locales(&FormValues::parse(query.as_bytes()))
        })
    }

    /// Returns `ui_locales` of the app's request that a query or a form continues, or an empty
    /// text.
    ///
    /// Every page of a login carries that request, as `request` or within `next`. A cookie would
    /// instead give the app's language to other tabs too.
    pub(crate) fn ui_locales(&self, parameters: &FormValues) -> String {
        // Descend to the query of the innermost `next`.
        let mut nested;
        let mut parameters = parameters;
        for _ in 0..NESTING_MAX {
            let Some((_, query)) = parameters.get("next").split_once('?') else {
                break;
            };
            nested = FormValues::parse(query.as_bytes());
            parameters = &nested;
        }
        let sso = self.service.sso();
        if let Some(sealed) = parameters.find("request")
            && let Ok(SsoAvailability::Ready(issuer)) = sso.availability()
            && let Some(pending) = sso.open_authorization(&issuer, sealed)
        {
            return pending.request.ui_locales.join(" ");
        }
        String::new()
    }
}
