//! Links between users and their accounts at providers.
//!
//! A link is a value of the unique attribute `provider_link`, not a token. So the index of unique
//! values finds it, the history records it, and a deleted user keeps it, instead of getting a new
//! account at the next login.

use std::fmt;

use sha2::{Digest as _, Sha256};

use crate::{
    engine::view::ObjectView,
    model::{
        Time,
        id::ObjectId,
        object::{DirectoryObject, UniqueValueKey},
        schema::{PROVIDER_ISSUER, PROVIDER_LINK},
        syntax::AttributeSyntax,
        value::AttributeValue,
    },
};

const LABEL_BYTES_MAX: usize = 128;

/// An account at a provider. Its text form is `PROVIDER/ISSUER/SUBJECT LABEL`, with the digests of
/// issuer and subject in hexadecimal.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Link {
    /// Id of the provider's service account.
    pub provider: ObjectId,
    /// First 8 bytes of the issuer's SHA-256. Another issuer may have the same subjects for other
    /// users.
    issuer: u64,
    /// SHA-256 of provider, issuer and subject, as its high and its low half.
    subject: [u128; 2],
    /// Name at the provider when the link was made, for display only. May be empty.
    pub label: String,
}

impl Link {
    /// Describes the account with this subject at the provider's present issuer. An invalid label
    /// is left out.
    pub fn new(provider: &DirectoryObject, subject: &str, label: &str) -> Self {
        let issuer = Sha256::digest(provider.text(PROVIDER_ISSUER));
        let digest = Sha256::new_with_prefix(provider.id.as_bytes())
            .chain_update(issuer)
            .chain_update(subject)
            .finalize();
        let half_at =
            |start: usize| u128::from_be_bytes(std::array::from_fn(|at| digest[start + at]));
        let bytes_max = LABEL_BYTES_MAX;
        Self {
            provider: provider.id,
            issuer: issuer_digest(provider),
            subject: [half_at(0), half_at(16)],
            label: AttributeSyntax::Line { bytes_max }
                .normal(label)
                .unwrap_or_default(),
        }
    }

    /// Reads the text form.
    pub fn parse(text: &str) -> Option<Self> {
        let (key, label) = text.split_once(' ').unwrap_or((text, ""));
        let (provider, digests) = key.split_once('/')?;
        let (issuer, subject) = digests.split_once('/')?;
        let (high, low) = subject.split_at_checked(32)?;
        let link = Self {
            provider: provider.parse().ok()?,
            issuer: u64::from_str_radix(issuer, 16).ok()?,
            subject: [
                u128::from_str_radix(high, 16).ok()?,
                u128::from_str_radix(low, 16).ok()?,
            ],
            label: label.to_owned(),
        };
        let is_label = label.len() <= LABEL_BYTES_MAX && !label.contains(char::is_control);
        // Only the canonical spelling is accepted, so that a link has exactly one key.
        (is_label && link.to_string() == text).then_some(link)
    }

    /// The common prefix of all links to the present issuer of a provider.
    pub fn prefix(provider: &DirectoryObject) -> String {
        format!("{}/{:016x}/", provider.id, issuer_digest(provider))
    }

    /// Whether the link was made for this provider with its present issuer.
    pub fn is_to(&self, provider: &DirectoryObject) -> bool {
        self.provider == provider.id && self.issuer == issuer_digest(provider)
    }

    /// Id of the user who has this link, even if that user is deleted.
    pub fn owner<O: ObjectView>(&self, objects: &O) -> Result<Option<ObjectId>, O::Error> {
        let key = self.key().into_bytes();
        objects.unique_value_owner(&UniqueValueKey {
            attribute: PROVIDER_LINK,
            key,
        })
    }

    /// The link's provider, if it is enabled and still has the link's issuer.
    pub fn active_provider<O: ObjectView>(
        &self,
        objects: &O,
        now: Time,
    ) -> Result<Option<DirectoryObject>, O::Error> {
        // A provider is a service account, so it is enabled while that account may log in.
        Ok(objects
            .object(&self.provider)?
            .filter(|object| self.is_to(object) && object.may_log_in(now)))
    }

    /// The text form without the label. It identifies the link in the index of unique values.
    pub(crate) fn key(&self) -> String {
        let [high, low] = self.subject;
        format!(
            "{}/{:016x}/{high:032x}{low:032x}",
            self.provider, self.issuer
        )
    }

    pub(crate) fn value(&self) -> AttributeValue {
        AttributeValue::Text(self.to_string())
    }
}

impl fmt::Display for Link {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.label.as_str() {
            "" => f.write_str(&self.key()),
            label => write!(f, "{} {label}", self.key()),
        }
    }
}

fn issuer_digest(provider: &DirectoryObject) -> u64 {
    let digest = Sha256::digest(provider.text(PROVIDER_ISSUER));
    u64::from_be_bytes(std::array::from_fn(|at| digest[at]))
}

/// The links of an account, also those whose provider is gone.
pub fn links(account: &DirectoryObject) -> impl Iterator<Item = Link> {
    account.texts(PROVIDER_LINK).filter_map(Link::parse)
}

/// Whether an account has a link, even one whose provider is gone.
pub fn has_link(account: &DirectoryObject) -> bool {
    account.has(PROVIDER_LINK)
}

/// Whether one of these links leads to an active provider.
pub(crate) fn has_usable_link<O: ObjectView>(
    objects: &O,
    now: Time,
    links: impl IntoIterator<Item = Link>,
) -> Result<bool, O::Error> {
    for link in links {
        if link.active_provider(objects, now)?.is_some() {
            return Ok(true);
        }
    }
    Ok(false)
}
