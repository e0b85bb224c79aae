//! Parameters of requests: each at most once and of limited length.

use std::borrow::Cow;

use zeroize::Zeroizing;

use crate::{OauthError, SecretFromOauthClient, error::invalid_request};

/// Longest token, code or `id_token_hint` in bytes. An ID token contains the names of all groups of
/// a user.
pub(crate) const TOKEN_BYTES_MAX: usize = 32 * 1024;
/// Longest URL in bytes.
pub(crate) const URI_BYTES_MAX: usize = 2048;
/// Longest client id, client secret or other short value in bytes.
pub(crate) const WORD_BYTES_MAX: usize = 512;

/// Length limit for unsupported request parameters: only their presence is recorded, not their
/// value.
pub(crate) const REFUSED: usize = 0;

/// The only parameter that may be repeated (RFC 8707), and the maximum number of its values.
pub(crate) const RESOURCE: &str = "resource";
const RESOURCES_MAX: usize = 16;

/// Name of a parameter and its longest value in bytes.
pub(crate) type ParameterSpec = (&'static str, usize);

enum Value {
    Valid(Zeroizing<String>),
    Repeated,
    TooLong { bytes_max: usize },
}

/// Known parameters of an OAuth request. Unknown parameters are ignored, as RFC 6749 demands.
pub(crate) struct OauthRequestParameters(Vec<(&'static str, Value)>);

impl OauthRequestParameters {
    /// Collects the `known` parameters. This never fails: a parameter that is repeated or too long
    /// is marked, and causes an error when its value is read.
    pub(crate) fn read<'a>(
        pairs: impl Iterator<Item = (Cow<'a, str>, Cow<'a, str>)>,
        known: &[ParameterSpec],
    ) -> Self {
        let mut parameters: Vec<(&'static str, Value)> = Vec::new();
        for (name, value) in pairs {
            // A parameter without a value counts as omitted (RFC 6749, section 3.1).
            if value.is_empty() {
                continue;
            }
            let Some(&(name, bytes_max)) = known.iter().find(|(known, _)| *known == name) else {
                continue;
            };
            let count_max = if name == RESOURCE { RESOURCES_MAX } else { 1 };
            // If the parameter already has `count_max` values, the last of them is marked as
            // repeated, and no more are stored.
            let mut earlier = parameters.iter_mut().filter(|(other, _)| *other == name);
            if let Some((_, last)) = earlier.nth(count_max - 1) {
                *last = Value::Repeated;
            } else if value.len() > bytes_max {
                parameters.push((name, Value::TooLong { bytes_max }));
            } else {
                parameters.push((name, Value::Valid(Zeroizing::new(value.into_owned()))));
            }
        }
        Self(parameters)
    }

    /// Value of a parameter, `None` if the request does not have it, or the error
    /// `invalid_request`.
    pub(crate) fn get(&self, name: &str) -> Result<Option<&str>, OauthError> {
        self.all(name).next().transpose()
    }

    /// Like [`get`](Self::get), for each value of a parameter.
    pub(crate) fn all<'a>(
        &'a self,
        name: &str,
    ) -> impl Iterator<Item = Result<&'a str, OauthError>> {
        let invalid = |text: String| Err(invalid_request(&text));
        let values = self.0.iter().filter(move |(known, _)| *known == name);
        values.map(move |(name, value)| match value {
            Value::Valid(value) => Ok(value.as_str()),
            Value::Repeated if *name == RESOURCE => invalid(format!(
                "The request has the parameter {name} more than {RESOURCES_MAX} times."
            )),
            Value::Repeated => invalid(format!(
                "The request has the parameter {name} more than once."
            )),
            Value::TooLong { bytes_max } => invalid(format!(
                "The parameter {name} is longer than {bytes_max} bytes."
            )),
        })
    }

    /// Whether the request has a parameter, valid or not.
    pub(crate) fn has(&self, name: &str) -> bool {
        self.0.iter().any(|(known, _)| *known == name)
    }

    pub(crate) fn text(&self, name: &str) -> Result<Option<String>, OauthError> {
        Ok(self.get(name)?.map(str::to_owned))
    }

    /// The items of a space-separated list; none if the request does not have the parameter.
    pub(crate) fn words(&self, name: &str) -> Result<Vec<String>, OauthError> {
        let text = self.get(name)?.unwrap_or_default();
        Ok(text.split_ascii_whitespace().map(str::to_owned).collect())
    }

    pub(crate) fn secret(&self, name: &str) -> Result<Option<SecretFromOauthClient>, OauthError> {
        Ok(self.text(name)?.map(SecretFromOauthClient::new))
    }

    /// Value of a parameter that the request must have.
    pub(crate) fn required_secret(&self, name: &str) -> Result<SecretFromOauthClient, OauthError> {
        let missing = || invalid_request(&format!("The {name} parameter is missing."));
        self.secret(name)?.ok_or_else(missing)
    }
}
