//! The user to whom an email goes.

use quorid_directory::{DirectoryObject, GIVEN_NAME, LOCALE, MAIL, REAL_NAME};

/// Recipient of an email.
#[derive(Debug, Clone, Default)]
pub struct Recipient {
    /// Username of the account.
    pub login_name: String,
    /// Name for the greeting: the given name, the full name or the username.
    pub name: String,
    /// Email address; empty if the account has none.
    pub address: String,
    /// The account's attribute `locale`; may be empty.
    pub locale: String,
}

impl Recipient {
    /// The owner of an account, with the account's first email address.
    #[must_use]
    pub fn new(account: &DirectoryObject) -> Self {
        let names = [GIVEN_NAME, REAL_NAME].map(|attribute| account.text(attribute));
        let name = names.into_iter().find(|name| !name.is_empty());
        Self {
            login_name: account.username().to_owned(),
            name: name.unwrap_or(account.username()).to_owned(),
            address: account.text(MAIL).to_owned(),
            locale: account.text(LOCALE).to_owned(),
        }
    }
}
