//! Checks whether a request can be satisfied, given the registration of its app.
//!
//! A *consumer* is the URL of an Assertion Consumer Service (ACS), to which the browser posts the
//! response.

use crate::{AuthnRequest, Comparison, NameFormat, Status, context};

/// Maximum number of characters that an error message quotes from a request.
const QUOTED_MAX: usize = 200;

/// The settings of an app that uses SAML.
#[derive(Debug, Clone)]
pub struct Registration<'a> {
    /// The app's entity id.
    pub entity_id: &'a str,
    /// ACS URLs, the default first.
    pub consumers: &'a [String],
    /// Pairs of an index in the app's metadata and the ACS URL that has this index.
    pub indexes: Vec<(&'a str, &'a str)>,
    /// Format of the `NameID` that it gets.
    pub format: NameFormat,
    /// Whether an admin has chosen the app's `NameID` with the `subject` setting. That choice
    /// overrides a request for a transient `NameID`.
    pub has_subject: bool,
    /// Whether a request is rejected if it cannot be met. Otherwise the parts that cannot be met
    /// are ignored.
    pub is_strict: bool,
    /// The `RelayState` of an IdP-initiated login; may be empty.
    pub relay_state: &'a str,
    /// The domain after the `@` in the values of scoped attributes; may be empty.
    pub scope: &'a str,
    /// Id of the key that signs the responses to this app; empty for the oldest key.
    pub key: &'a str,
    /// Names of the app's authentication levels, which it can request as authentication contexts in
    /// addition to the standard ones.
    pub levels: Vec<&'a str>,
}

/// The properties of the login that meets a request.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct LoginDemands {
    /// Acceptable authentication contexts, in the order of preference.
    pub contexts: Vec<String>,
    /// Whether the `NameID` is a random one.
    pub is_transient: bool,
    /// The `NameID` of the user who must log in.
    pub subject: Option<String>,
}

/// Reason why a request cannot be met.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum UnmetRequest {
    /// The app is set up for another format.
    #[error("the app asks for a NameID in the format {asked}, but its subject setting produces the \
        format {}", given.uri())]
    NameFormat {
        /// The format in the request.
        asked: String,
        /// The format of the app's subject.
        given: NameFormat,
    },
    /// The app asks for the name that another entity gets.
    #[error("the app asks for the NameID of another entity, {0}")]
    NameQualifier(String),
    /// No login has one of the contexts.
    #[error("no login method here satisfies the authentication context that the app requests: {0}")]
    Context(String),
}

impl UnmetRequest {
    /// The status for the app.
    pub fn status(&self) -> Status {
        match self {
            Self::NameFormat { .. } | Self::NameQualifier(_) => Status::InvalidNameIdPolicy,
            Self::Context(_) => Status::NoAuthnContext,
        }
    }
}

/// A request names its consumer by an index that is not registered.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("the app has no HTTP-POST ACS URL with the index {0}")]
pub struct UnknownIndex(String);

impl<'a> Registration<'a> {
    /// The ACS URL for the response: the one that the request names by URL or by index, or else the
    /// default. An index counts only for a strict app. The caller checks that the URL is
    /// registered.
    pub fn consumer(&self, request: &'a AuthnRequest) -> Result<&'a str, UnknownIndex> {
        let default = self.consumers.first().map_or("", String::as_str);
        if let Some(consumer) = request.consumer.as_deref() {
            return Ok(consumer);
        }
        let Some(index) = &request.consumer_index else {
            return Ok(default);
        };
        if !self.is_strict {
            return Ok(default);
        }
        // If no indexes are registered and there is only one consumer, any index means that one.
        let has_single_consumer = self.indexes.is_empty() && self.consumers.len() == 1;
        match self.indexes.iter().find(|(known, _)| known == index) {
            Some((_, url)) => Ok(url),
            None if has_single_consumer => Ok(default),
            None => Err(UnknownIndex(quoted(index))),
        }
    }

    /// Returns what a login must be like to satisfy a request.
    ///
    /// Anybody can forge a request. So a request can get only the `NameID` that is configured for
    /// the app, or a transient one.
    pub fn meet(&self, request: &AuthnRequest) -> Result<LoginDemands, UnmetRequest> {
        if !self.is_strict {
            // Only the contexts count, and none of them has to be possible.
            return Ok(LoginDemands {
                contexts: context::possible(&request.contexts, Comparison::Exact, &self.levels),
                ..LoginDemands::default()
            });
        }
        // If the request lists contexts, a login must be able to meet at least one.
        let contexts = context::possible(&request.contexts, request.comparison, &self.levels);
        if contexts.is_empty() && !request.contexts.is_empty() {
            return Err(UnmetRequest::Context(quoted(&request.contexts.join(", "))));
        }
        // Reject a request for the `NameID` of another entity. A qualifier without a colon is
        // ignored: some libraries send a word such as `Issuer`, which is not an entity id.
        if let Some(qualifier) = &request.name_qualifier
            && qualifier.contains(':')
            && qualifier != self.entity_id
        {
            return Err(UnmetRequest::NameQualifier(quoted(qualifier)));
        }
        let requested = request.name_format.as_deref().unwrap_or(self.format.uri());
        // Several libraries write the version 2.0 into the formats of SAML 1.1.
        let is_requested = |format: NameFormat| {
            requested == format.uri() || requested == format.uri().replace("1.1", "2.0")
        };
        let is_available = is_requested(self.format)
            || is_requested(NameFormat::Unspecified)
            || is_requested(NameFormat::Transient);
        if !is_available {
            return Err(UnmetRequest::NameFormat {
                asked: quoted(requested),
                given: self.format,
            });
        }
        Ok(LoginDemands {
            contexts,
            is_transient: is_requested(NameFormat::Transient) && !self.has_subject,
            subject: request.subject.clone(),
        })
    }
}

/// Shortens text from a request for an error message.
fn quoted(text: &str) -> String {
    text.chars().take(QUOTED_MAX).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    const PASSWORD: &str = "urn:oasis:names:tc:SAML:2.0:ac:classes:Password";
    const TRANSPORT: &str = "urn:oasis:names:tc:SAML:2.0:ac:classes:PasswordProtectedTransport";
    const CARD: &str = "urn:oasis:names:tc:SAML:2.0:ac:classes:SmartcardPKI";
    const MFA: &str = "https://refeds.org/profile/mfa";

    fn app(is_strict: bool, consumers: &[String]) -> Registration<'_> {
        Registration {
            entity_id: "urn:wiki",
            consumers,
            indexes: Vec::new(),
            format: NameFormat::Persistent,
            has_subject: false,
            is_strict,
            relay_state: "",
            scope: "",
            key: "",
            levels: Vec::new(),
        }
    }

    #[test]
    fn a_strict_app_gets_a_requested_context_or_a_refusal() {
        use Comparison::{Better, Exact, Maximum};
        for (asked, comparison, met) in [
            (&[][..], Exact, Some(&[][..])),
            (&[CARD, TRANSPORT, TRANSPORT], Exact, Some(&[TRANSPORT])),
            (&[CARD, MFA], Exact, Some(&[MFA])),
            (&[CARD], Exact, None),
            (&[PASSWORD], Better, Some(&[TRANSPORT])),
            (&[TRANSPORT], Better, Some(&[MFA])),
            (&[MFA], Better, None),
            (&[MFA], Maximum, Some(&[MFA, TRANSPORT])),
            (&[TRANSPORT, MFA], Maximum, Some(&[MFA, TRANSPORT])),
            (&[TRANSPORT], Maximum, Some(&[TRANSPORT])),
        ] {
            let request = AuthnRequest {
                contexts: asked.iter().map(ToString::to_string).collect(),
                comparison,
                ..AuthnRequest::default()
            };
            let contexts = app(true, &[])
                .meet(&request)
                .map(|demands| demands.contexts.join(" "));
            assert_eq!(contexts.ok(), met.map(|met| met.join(" ")), "{asked:?}");
            assert!(app(false, &[]).meet(&request).is_ok());
        }
    }

    #[test]
    fn a_request_chooses_no_other_lasting_name() {
        for (format, is_transient) in [
            (NameFormat::Persistent.uri(), Some(false)),
            (NameFormat::Unspecified.uri(), Some(false)),
            (
                "urn:oasis:names:tc:SAML:2.0:nameid-format:unspecified",
                Some(false),
            ),
            (NameFormat::Transient.uri(), Some(true)),
            (NameFormat::Email.uri(), None),
            ("urn:oasis:names:tc:SAML:2.0:nameid-format:encrypted", None),
        ] {
            let request = AuthnRequest {
                name_format: Some(format.to_owned()),
                ..AuthnRequest::default()
            };
            let met = app(true, &[]).meet(&request);
            assert_eq!(
                met.ok().map(|demands| demands.is_transient),
                is_transient,
                "{format}"
            );
            assert_eq!(app(false, &[]).meet(&request), Ok(LoginDemands::default()));
        }
    }

    #[test]
    fn an_unknown_index_leads_to_the_default_only_without_doubt_or_strictness() {
        let consumers = ["first", "second"].map(str::to_owned);
        let request = AuthnRequest {
            consumer_index: Some("7".to_owned()),
            ..AuthnRequest::default()
        };
        assert_eq!(app(true, &consumers[..1]).consumer(&request), Ok("first"));
        assert_eq!(app(false, &consumers).consumer(&request), Ok("first"));
        let mut strict = app(true, &consumers);
        assert!(strict.consumer(&request).is_err());
        strict.indexes = vec![("7", "second")];
        assert_eq!(strict.consumer(&request), Ok("second"));
    }
}
