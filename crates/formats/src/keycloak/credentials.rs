//! Passwords, authenticator apps and passkeys of a user. No message quotes a secret.

use base64::{
    Engine as _,
    prelude::{BASE64_STANDARD_NO_PAD, BASE64_URL_SAFE_NO_PAD},
};
use quorid_api::proto::ImportedPasskey;
use quorid_factors::TotpSeed;
use quorid_passwords::import_hash;
use serde::Deserialize;
use serde_json::{Map, Value};

use super::realm::{User, is_placeholder, or_fallback, text, texts};

/// A password of a user.
pub enum Password {
    /// A hash that the servers accept.
    Hash(String),
    /// The text, which only files that were written by hand have.
    Clear(String),
}

/// One credential. Since Keycloak 8, its data is JSON within the texts `secretData` and
/// `credentialData`.
#[derive(Deserialize)]
#[serde(from = "Map<String, Value>")]
pub(super) struct Credential(Map<String, Value>);

impl From<Map<String, Value>> for Credential {
    fn from(mut all: Map<String, Value>) -> Self {
        // At the top level, `value` is a secret in clear text, and the old format has the stored
        // hash or seed in `hashedSaltedValue`. The new format has that in `secretData`, as `value`.
        // Flatten both, so that `clearValue` is the clear text and `value` is what was stored.
        if let Some(value) = all.remove("value") {
            all.insert("clearValue".to_owned(), value);
        }
        if let Some(value) = all
            .remove("hashedSaltedValue")
            .filter(|value| !value.is_null())
        {
            all.insert("value".to_owned(), value);
        }
        for key in ["secretData", "credentialData"] {
            all.extend(serde_json::from_str::<Map<_, _>>(text(&all, key)).unwrap_or_default());
        }
        Self(all)
    }
}

impl Credential {
    pub(super) fn kind(&self) -> &str {
        self.text("type")
    }

    fn text(&self, key: &str) -> &str {
        text(&self.0, key)
    }

    pub(super) fn number(&self, key: &str) -> u64 {
        self.0.get(key).and_then(Value::as_u64).unwrap_or_default()
    }

    /// Decodes either alphabet of base64, with or without padding. Empty if it is absent or
    /// invalid.
    fn bytes(&self, key: &str) -> Vec<u8> {
        let text = self.text(key).trim_end_matches('=');
        BASE64_STANDARD_NO_PAD
            .decode(text)
            .or_else(|_| BASE64_URL_SAFE_NO_PAD.decode(text))
            .unwrap_or_default()
    }

    pub(super) fn is_factor(&self) -> bool {
        !["", "password", "password-history"].contains(&self.kind())
    }

    /// Converts a password hash to a PHC string, `$ALGORITHM$PARAMETERS$SALT$HASH`. A bcrypt hash
    /// is returned as it is.
    fn hash(&self) -> Result<String, String> {
        let mut hash = self.bytes("value");
        let rounds = self.number("hashIterations");
        // Keycloak stores each additional parameter as a list of strings.
        let parameter = |name: &str| {
            self.0
                .get("additionalParameters")
                .and_then(|parameters| parameters[name][0].as_str())
                .unwrap_or_default()
        };
        let head = match self.text("algorithm") {
            "bcrypt" => return Ok(self.text("value").to_owned()),
            "argon2" => {
                // A PHC string has Argon2's versions 1.0 and 1.3 as 16 (0x10) and 19 (0x13).
                let version = if parameter("version") == "1.0" {
                    16
                } else {
                    19
                };
                let [kind, memory, lanes] = ["type", "memory", "parallelism"].map(parameter);
                format!("$argon2{kind}$v={version}$m={memory},t={rounds},p={lanes}")
            }
            name => {
                let (function, block_bytes) = match name {
                    "pbkdf2" => ("sha1", 20),
                    "pbkdf2-sha256" => ("sha256", 32),
                    "pbkdf2-sha512" => ("sha512", 64),
                    _ => return Err(format!("its algorithm `{name}` is not supported")),
                };
                // Keycloak derives 64 bytes with every function. Each block after the first only
                // repeats the work and adds no security, so keep one block.
                hash.truncate(block_bytes);
                format!("$pbkdf2-{function}$i={rounds},l={}", hash.len())
            }
        };
        let [salt, hash] =
            [self.bytes("salt"), hash].map(|bytes| BASE64_STANDARD_NO_PAD.encode(bytes));
        Ok(format!("{head}${salt}${hash}"))
    }

    /// The seed of an authenticator app. An absent setting reads as 0 or empty, and means the
    /// default.
    pub(super) fn seed(&self) -> Result<TotpSeed, &'static str> {
        let is_supported = self.text("subType") != "hotp"
            && ["HmacSHA1", ""].contains(&self.text("algorithm"))
            && [6, 0].contains(&self.number("digits"))
            && [30, 0].contains(&self.number("period"));
        if !is_supported {
            return Err("only six-digit codes with a 30 s period and SHA-1 are supported");
        }
        let value = or_fallback(self.text("value"), self.text("clearValue"));
        if is_placeholder(value) {
            return Err("the export does not include its seed");
        }
        let seed = if self.text("secretEncoding").eq_ignore_ascii_case("base32") {
            TotpSeed::parse(value)
        } else {
            TotpSeed::from_bytes(value.as_bytes())
        };
        seed.ok_or("its seed is not 10 to 64 bytes long")
    }

    /// Converts a passkey. `user_id` is the user's ID in Keycloak, which is the WebAuthn user
    /// handle.
    pub(super) fn passkey(&self, user_id: &str) -> Result<ImportedPasskey, String> {
        let transports = texts(self.0.get("transports"));
        let passkey = ImportedPasskey {
            id: self.bytes("credentialId"),
            public_key: self.bytes("credentialPublicKey"),
            user_handle: user_id.as_bytes().to_vec(),
            transports: transports.map(str::to_owned).collect(),
            sign_count: u32::try_from(self.number("counter")).unwrap_or_default(),
            passwordless: self.kind() == "webauthn-passwordless",
            label: self.text("userLabel").to_owned(),
        };
        // Registering the key only validates it; the result is discarded.
        let checked = quorid_factors::ImportedPasskey {
            id: &passkey.id,
            public_key: &passkey.public_key,
            user_handle: &passkey.user_handle,
            transports: &[],
            sign_count: 0,
            is_passwordless: false,
        };
        checked.register().map_err(|why| why.to_string())?;
        Ok(passkey)
    }
}

impl User {
    /// The password. The error is a message that says why it is left out.
    pub fn password(&self) -> Result<Option<Password>, String> {
        let left_out = |why: &str| format!("the password was left out, so invite this user: {why}");
        let Some(credential) = self
            .credentials
            .iter()
            .find(|credential| credential.kind() == "password")
        else {
            if self.federation_link.is_none() {
                return Ok(None);
            }
            let why = "it is in another directory; see `quorid migrate ldap`";
            return Err(left_out(why));
        };
        // Somebody else knows a temporary password, and no login here would ask for a new one.
        let is_temporary = credential.0.get("temporary") == Some(&Value::Bool(true));
        if self.requires("UPDATE_PASSWORD") || is_temporary {
            return Err(left_out("it is temporary"));
        }
        let clear_text = credential.text("clearValue");
        if is_placeholder(clear_text) {
            return Err(left_out("the export does not include it"));
        }
        if !clear_text.is_empty() {
            return Ok(Some(Password::Clear(clear_text.to_owned())));
        }
        let hash = credential.hash().map_err(|why| left_out(&why))?;
        // This only checks that the servers will accept the hash.
        import_hash(&hash).map_err(|why| left_out(&why.to_string()))?;
        Ok(Some(Password::Hash(hash)))
    }

    /// Whether the user has a credential besides the password.
    pub fn has_factor(&self) -> bool {
        self.credentials.iter().any(Credential::is_factor)
    }
}
