//! Choice of the language of a page.

use http::{HeaderMap, header};
use quorid_directory::{DirectoryObject, LOCALE};
use quorid_languages::{Language, Preferences};

use crate::Web;

impl Web {
    /// Returns the language for a request without a session.
    #[allow(dead_code, reason = "no page is translated yet")]
    pub(crate) fn language(&self, headers: &HeaderMap) -> Language {
        self.choose_language("", headers)
    }

    /// Returns the language for a request by the owner of an account.
    pub(crate) fn language_of(&self, account: &DirectoryObject, headers: &HeaderMap) -> Language {
        self.choose_language(account.text(LOCALE), headers)
    }

    fn choose_language(&self, account: &str, headers: &HeaderMap) -> Language {
        let browser = headers.get(header::ACCEPT_LANGUAGE);
        let preferences = Preferences {
            ui_locales: "",
            account,
            browser: browser.and_then(|it| it.to_str().ok()).unwrap_or_default(),
        };
        preferences.choose().unwrap_or(self.default_language)
    }
}
