use zeroize::Zeroizing;

/// Text of a secret that a client sent, such as a client secret, a code or a token. It is wiped
/// from memory after use, and its `Debug` output does not contain it.
#[derive(Clone)]
pub struct SecretFromOauthClient(Zeroizing<String>);

impl SecretFromOauthClient {
    /// Wraps a string so that it is wiped after use and hidden in `Debug` output.
    pub fn new(text: String) -> Self {
        Self(Zeroizing::new(text))
    }

    /// Returns the secret as plain text.
    pub fn expose(&self) -> &str {
        &self.0
    }
}

impl std::fmt::Debug for SecretFromOauthClient {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("SecretText(..)")
    }
}
