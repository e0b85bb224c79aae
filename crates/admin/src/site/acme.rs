//! The rule for changing the ACME CA.

use quorid_api::proto::AcmeSettings;
use quorid_outbound::acme::LETS_ENCRYPT;

/// Returns the settings that remain with the CA at `directory`, which is empty for Let's Encrypt.
/// The root certificate, the account binding and the profile belong to one CA, so another CA
/// inherits only the email address.
#[must_use]
pub fn inherited(stored: AcmeSettings, directory: &str) -> AcmeSettings {
    let directory = match directory {
        "" => LETS_ENCRYPT,
        directory => directory,
    };
    if directory == stored.directory {
        return stored;
    }
    AcmeSettings {
        directory: directory.to_owned(),
        email: stored.email,
        ..AcmeSettings::default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn another_ca_inherits_only_the_email_address() {
        let stored = AcmeSettings {
            directory: LETS_ENCRYPT.to_owned(),
            email: "it@example.org".to_owned(),
            root: "PEM".to_owned(),
            eab_id: "example".to_owned(),
            profile: "shortlived".to_owned(),
        };
        for same in ["", LETS_ENCRYPT] {
            assert_eq!(inherited(stored.clone(), same), stored);
        }
        let expected = AcmeSettings {
            directory: "https://ca.example.org".to_owned(),
            email: stored.email.clone(),
            ..AcmeSettings::default()
        };
        assert_eq!(inherited(stored, "https://ca.example.org"), expected);
    }
}
