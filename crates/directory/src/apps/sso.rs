//! Single sign-on: its configuration, the rules for its signing keys, and back-channel logouts.
//!
//! An app is a service account with a redirect URI. The directory stores private keys only
//! encrypted, and never decrypts them.

use std::collections::{BTreeMap, BTreeSet};

use crate::{
    authentication::token::{AccountToken, TokenId},
    engine::{
        event::StateChangeEvent,
        execute::{OperationExecution, RuleResult},
        level::FeatureLevel,
        view::{ObjectView, StateView},
    },
    history::recorded::DirectoryWideChange,
    model::{
        DAY_MS, Revision, Time, id::ObjectId, schema::LOGOUT_NOTICE_ADDRESS,
        syntax::AttributeSyntax,
    },
    permissions::Action,
    site::{Site, SiteText},
};

/// Replicated configuration of single sign-on.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SsoConfiguration {
    /// OpenID Connect issuer URL, under which browsers and apps reach the cluster, such as
    /// `https://id.example.org`.
    pub issuer: String,
    /// Fingerprint of the cluster secret that encrypts the private keys.
    pub secret: [u8; 16],
    /// Earlier cluster secrets, encrypted with the current one, the oldest first. They decrypt the
    /// seeds of authenticator apps that were added before the secret was replaced. At most
    /// [`EARLIER_SECRETS_MAX`](Self::EARLIER_SECRETS_MAX).
    pub earlier_secrets: Vec<Vec<u8>>,
    /// Signing keys of all algorithms, the oldest first. At most [`KEYS_MAX`](Self::KEYS_MAX).
    pub keys: Vec<SsoSigningKey>,
    /// Keys that sign SAML, the oldest first. Their public halves are certificates. Only admins add
    /// and remove them. At most [`SAML_KEYS_MAX`](Self::SAML_KEYS_MAX).
    pub saml_keys: Vec<SsoSigningKey>,
    /// Appearance of the login page.
    pub appearance: LoginPageAppearance,
    /// Settings for email and backups, and the hosts that the issuer had earlier.
    pub site: Site,
    /// Revision of the last change of this configuration.
    pub version: Revision,
}

/// Key pair with which the servers sign the OpenID Connect tokens for apps.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SsoSigningKey {
    /// Algorithm of the signing key, such as `RS256`.
    pub algorithm: String,
    /// Encoded public half of the signing key, with which apps verify tokens.
    pub public: Vec<u8>,
    /// Private key, encrypted with the cluster secret.
    pub private: Vec<u8>,
    /// Time since which apps can fetch the public half of this signing key.
    pub published: Time,
    /// Time from which the servers sign tokens with this key; `None` if they do not use it yet.
    pub signs_from: Option<Time>,
    /// Time at which a newer signing key replaced this one; `None` if it has not been replaced.
    pub replaced: Option<Time>,
}

/// Name, colour and logo that the login page shows, so that users recognise their organisation.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct LoginPageAppearance {
    /// Name of the organisation; empty for the name of this program.
    pub name: String,
    /// Colour of buttons and links, such as `#1f5fa8`; empty for the colour of the web console.
    pub color: String,
    /// Image file of the logo: PNG, JPEG, WebP or SVG. Empty if there is none.
    pub logo: Vec<u8>,
    /// The logo for dark pages. If it is empty, they show `logo`.
    pub dark_logo: Vec<u8>,
    /// The site's own texts. None of them is empty.
    pub texts: BTreeMap<SiteText, String>,
    /// Image files for the tiles of apps. They are not attributes, so that lists, exports and the
    /// history stay small.
    pub app_icons: BTreeMap<ObjectId, Vec<u8>>,
}

impl LoginPageAppearance {
    /// Maximum size of one app's icon in bytes.
    pub const ICON_BYTES_MAX: usize = 32 * 1024;
    /// Maximum size of all icons in bytes. Each change of the configuration writes them to the log.
    pub const ALL_ICONS_BYTES_MAX: usize = 1024 * 1024;

    /// Returns one of the site's own texts.
    pub fn text(&self, text: SiteText) -> Option<&str> {
        self.texts.get(&text).map(String::as_str)
    }

    /// The target of a link to the help contact, if that is a URL or an email address.
    pub fn help_link(&self) -> Option<String> {
        let contact = self.text(SiteText::HelpContact)?;
        if AttributeSyntax::WebAddress.parse(contact).is_ok() {
            return Some(contact.to_owned());
        }
        let address = AttributeSyntax::Mail.parse(contact).ok()?;
        Some(format!("mailto:{address}"))
    }

    /// Whether the icons are within both limits.
    pub fn icons_fit(&self) -> bool {
        let sizes = self.app_icons.values().map(Vec::len);
        sizes.clone().all(|bytes| bytes <= Self::ICON_BYTES_MAX)
            && sizes.sum::<usize>() <= Self::ALL_ICONS_BYTES_MAX
    }
}

/// A back-channel logout, or *notice*, which tells an app that a user's single sign-on session has
/// ended. Servers store the notice until the app has received it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BackchannelLogout {
    /// Id of the single sign-on session that has ended.
    pub session: TokenId,
    /// Object id of the app that receives the back-channel logout.
    pub app: ObjectId,
    /// Id of the account whose session has ended.
    pub account: ObjectId,
    /// Time at which the single sign-on session ended.
    pub ended_at: Time,
    /// The user, as the app knows them.
    pub subject: NoticeSubject,
}

/// The claim `sub` of a back-channel logout.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum NoticeSubject {
    /// The notice was stored without a subject, as all are below feature level 14.
    Unrecorded,
    /// The subject that the app got in the session.
    Known(String),
    /// The app got several different subjects, so the logout names only the session.
    Several,
}

/// A step in the rotation of the signing keys for single sign-on.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SigningKeyRotationStep {
    /// A new signing key must be generated, and its public key published to apps.
    Publish,
    /// The servers must begin to sign tokens with the newest signing key.
    Activate,
    /// The oldest signing key must be removed.
    Remove,
}

impl SsoConfiguration {
    /// Maximum number of signing keys.
    pub const KEYS_MAX: usize = 8;
    /// Maximum number of keys for SAML: one and its successor.
    pub const SAML_KEYS_MAX: usize = 2;
    /// Maximum number of earlier cluster secrets that are kept.
    pub const EARLIER_SECRETS_MAX: usize = 64;
    /// Maximum size of an encoded signing key in bytes: about twice the size of a 4,096-bit RSA
    /// key.
    const KEY_BYTES_MAX: usize = 8 * 1024;
    const ISSUER_BYTES_MAX: usize = 512;
    /// Maximum length of the organisation's name and of the colour, in bytes.
    pub const APPEARANCE_BYTES_MAX: usize = 128;
    /// Maximum size of the logo in bytes.
    pub const LOGO_BYTES_MAX: usize = 64 * 1024;
    /// Time for which the servers sign tokens with one key before the next key replaces it, in ms.
    const SIGNS_FOR_MS: u64 = 90 * DAY_MS;
    /// Time for which a signing key's public key is published before its first use and after its
    /// replacement, in ms. Apps cache public keys for up to a day.
    const PUBLISHED_FOR_MS: u64 = 2 * DAY_MS;

    /// The key that signs new tokens by an algorithm, such as `RS256`.
    pub fn signing_key(&self, algorithm: &str) -> Option<&SsoSigningKey> {
        let active = |key: &&SsoSigningKey| key.signs_from.is_some() && key.replaced.is_none();
        self.keys_for(algorithm).rfind(active)
    }

    /// The change of an algorithm's signing keys that is due at this time. Each algorithm has its
    /// own schedule.
    ///
    /// A key is published, signs for `SIGNS_FOR_MS`, is replaced, and is removed. It is published
    /// for `PUBLISHED_FOR_MS` before and after it signs, so that apps can verify all tokens.
    pub fn next_rotation_step(&self, algorithm: &str, now: Time) -> Option<SigningKeyRotationStep> {
        let has_elapsed = |since: Time, ms: u64| since.after(ms) <= now;
        let oldest_replaced_at = self.keys_for(algorithm).next().and_then(|key| key.replaced);
        if oldest_replaced_at.is_some_and(|replaced| has_elapsed(replaced, Self::PUBLISHED_FOR_MS))
        {
            return Some(SigningKeyRotationStep::Remove);
        }
        let current_since = self.signing_key(algorithm).and_then(|key| key.signs_from);
        match self.keys_for(algorithm).next_back() {
            // The newest key is published, but does not sign yet.
            Some(next) if next.signs_from.is_none() => {
                let is_known_to_apps = has_elapsed(next.published, Self::PUBLISHED_FOR_MS);
                let is_needed =
                    current_since.is_none_or(|since| has_elapsed(since, Self::SIGNS_FOR_MS));
                (is_known_to_apps && is_needed).then_some(SigningKeyRotationStep::Activate)
            }
            // No key is waiting. Publish the next one early enough for apps to know it in time.
            _ => {
                let publish_after_ms = Self::SIGNS_FOR_MS - Self::PUBLISHED_FOR_MS;
                let is_due = current_since.is_none_or(|since| has_elapsed(since, publish_after_ms));
                is_due.then_some(SigningKeyRotationStep::Publish)
            }
        }
    }

    /// Publishes a new key. The first key of an algorithm signs at once, because no other one can
    /// sign meanwhile.
    pub fn publish_key(&mut self, mut key: SsoSigningKey) {
        let is_first = self.keys_for(&key.algorithm).next().is_none();
        key.signs_from = is_first.then_some(key.published);
        self.keys.push(key);
    }

    /// Makes the newest key of an algorithm sign from this time on, instead of the current one.
    pub fn activate_newest_key(&mut self, algorithm: &str, now: Time) {
        let mut keys = self
            .keys
            .iter_mut()
            .filter(|key| key.algorithm == algorithm);
        if let Some(newest) = keys.next_back() {
            newest.signs_from.get_or_insert(now);
        }
        // Only the older keys are left in `keys`.
        for key in keys {
            key.replaced.get_or_insert(now);
        }
    }

    /// Removes the oldest key of an algorithm.
    pub fn remove_oldest_key(&mut self, algorithm: &str) {
        if let Some(oldest) = self.keys.iter().position(|key| key.algorithm == algorithm) {
            self.keys.remove(oldest);
        }
    }

    fn keys_for(&self, algorithm: &str) -> impl DoubleEndedIterator<Item = &SsoSigningKey> {
        self.keys
            .iter()
            .filter(move |key| key.algorithm == algorithm)
    }

    /// Whether the two configurations differ in nothing but their signing `keys` and `version`.
    fn differs_only_in_keys(&self, other: &Self) -> bool {
        self.issuer == other.issuer
            && self.secret == other.secret
            && self.appearance == other.appearance
            && self.earlier_secrets == other.earlier_secrets
            && self.saml_keys == other.saml_keys
            && self.site == other.site
    }

    fn is_within_limits(&self) -> bool {
        let is_key_within_limit = |key: &SsoSigningKey| {
            key.public.len() <= Self::KEY_BYTES_MAX && key.private.len() <= Self::KEY_BYTES_MAX
        };
        let is_issuer_within_limit = (1..=Self::ISSUER_BYTES_MAX).contains(&self.issuer.len());
        let LoginPageAppearance {
            name,
            color,
            logo,
            dark_logo,
            texts,
            app_icons: _,
        } = &self.appearance;
        let is_appearance_within_limits = name.len().max(color.len()) <= Self::APPEARANCE_BYTES_MAX
            && logo.len().max(dark_logo.len()) <= Self::LOGO_BYTES_MAX
            && texts
                .iter()
                .all(|(text, value)| value.len() <= text.bytes_max());
        is_issuer_within_limit
            && is_appearance_within_limits
            && self.appearance.icons_fit()
            && self.keys.len() <= Self::KEYS_MAX
            && self.saml_keys.len() <= Self::SAML_KEYS_MAX
            && self
                .keys
                .iter()
                .chain(&self.saml_keys)
                .all(is_key_within_limit)
            && self.earlier_secrets.len() <= Self::EARLIER_SECRETS_MAX
    }
}

impl<V: StateView> OperationExecution<'_, V> {
    /// Stores a new configuration of single sign-on. Changes nothing if the stored one has changed
    /// since it was read. A new cluster secret ends all sessions and grants.
    pub(crate) fn configure_sso(self, new: &SsoConfiguration) -> RuleResult<V> {
        let stored = self.view.sso_configuration()?;
        // Servers rotate the signing keys by themselves. All other changes need an admin.
        let only_rotates = stored
            .as_ref()
            .is_some_and(|config| config.differs_only_in_keys(new));
        if !only_rotates {
            self.check_permissions(Action::Operate)?;
        }
        let ends_logins = stored
            .as_ref()
            .is_some_and(|config| config.secret != new.secret)
            && self.view.level()? >= FeatureLevel::GRANT_STATES;
        // `new` carries the version on which it is based; the first one has the default version.
        let (stored_version, stored_site) = stored
            .map(|stored| (stored.version, stored.site))
            .unwrap_or_default();
        // A configuration that is outdated or too large is ignored, not rejected.
        if stored_version != new.version || !new.is_within_limits() {
            return Ok(self.no_change());
        }
        let change = DirectoryWideChange::SsoConfigured {
            issuer: new.issuer.clone(),
            keys: new.keys.len(),
            settings: new.site.changed_since(&stored_site),
        };
        let event = StateChangeEvent::SsoConfigured(Box::new(SsoConfiguration {
            version: self.revision,
            ..new.clone()
        }));
        let mut events = vec![event];
        events.extend(ends_logins.then_some(StateChangeEvent::LoginEpochBegun(self.revision)));
        Ok(self.directory_result(Some(change), events))
    }

    /// Removes back-channel logouts that were delivered to their apps or cannot be delivered. Each
    /// is identified by its session and its app.
    pub(crate) fn forget_backchannel_logouts(
        self,
        notices: &[(TokenId, ObjectId)],
    ) -> RuleResult<V> {
        let mut events = Vec::new();
        // The set drops duplicates, so that no notice is removed twice.
        for (session, app) in notices.iter().copied().collect::<BTreeSet<_>>() {
            if self.view.backchannel_logout(&session, &app)?.is_some() {
                events.push(StateChangeEvent::BackchannelLogoutRemoved { session, app });
            }
        }
        Ok(self.without_record(events))
    }
}

/// The back-channel logouts to send to apps when tokens of an account end: one for each app and
/// session in which the user logged in to it. `view` must still have the `ended` tokens.
pub(crate) fn backchannel_logouts<V: StateView>(
    view: &V,
    now: Time,
    account: &ObjectId,
    ended: &[AccountToken],
) -> Result<Vec<StateChangeEvent>, V::Error> {
    let has_ended = |id: &TokenId| ended.iter().any(|token| token.id == *id);
    if !ended.iter().any(|token| token.purpose.is_login()) {
        return Ok(Vec::new());
    }
    // Below this feature level, a back-channel logout is stored without its subject.
    let stores_subjects = view.level()? >= FeatureLevel::STATED_ACCESS;
    let mut notices = BTreeMap::new();
    for token in view.tokens_of(account)? {
        let Some(grant) = token.grant else { continue };
        let is_affected = has_ended(&grant.session) || has_ended(&token.id);
        if !is_affected || !takes_backchannel_logouts(view, &grant.app)? {
            continue;
        }
        let mut notice = BackchannelLogout {
            session: grant.session,
            app: grant.app,
            account: *account,
            ended_at: now,
            subject: NoticeSubject::Unrecorded,
        };
        let key = (grant.session, grant.app);
        if stores_subjects {
            // A grant without a subject has used the account's id.
            notice.subject =
                NoticeSubject::Known(grant.subject.unwrap_or_else(|| account.to_string()));
            // Only one notice is stored per session and app. This one replaces any earlier one,
            // from this loop or from the state. If their subjects differ, it can name neither.
            let replaced = notices
                .remove(&key)
                .or(view.backchannel_logout(&grant.session, &grant.app)?);
            if replaced.is_some_and(|replaced| replaced.subject != notice.subject) {
                notice.subject = NoticeSubject::Several;
            }
        }
        notices.insert(key, notice);
    }
    Ok(notices
        .into_values()
        .map(StateChangeEvent::BackchannelLogoutStored)
        .collect())
}

/// Whether an app has an address for back-channel logouts.
pub(crate) fn takes_backchannel_logouts<O: ObjectView>(
    objects: &O,
    app: &ObjectId,
) -> Result<bool, O::Error> {
    let app = objects.object(app)?;
    Ok(app.is_some_and(|app| app.has(LOGOUT_NOTICE_ADDRESS)))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn key(published: u64, signs_from: Option<u64>, replaced: Option<u64>) -> SsoSigningKey {
        let day = |day: u64| Time(day * DAY_MS);
        SsoSigningKey {
            algorithm: "RS256".to_owned(),
            public: vec![1],
            private: vec![2],
            published: day(published),
            signs_from: signs_from.map(day),
            replaced: replaced.map(day),
        }
    }

    fn configuration(keys: Vec<SsoSigningKey>) -> SsoConfiguration {
        SsoConfiguration {
            issuer: "https://id.example.org".to_owned(),
            secret: [0; 16],
            earlier_secrets: Vec::new(),
            saml_keys: Vec::new(),
            keys,
            appearance: LoginPageAppearance::default(),
            site: Site::default(),
            version: Revision(1),
        }
    }

    #[test]
    fn a_key_is_published_two_days_before_it_signs_and_after_it_was_replaced() {
        let first = || key(0, Some(0), None);
        let replaced = || key(0, Some(0), Some(90));
        for (day, keys, expected) in [
            (0, vec![], Some(SigningKeyRotationStep::Publish)),
            (87, vec![first()], None),
            (88, vec![first()], Some(SigningKeyRotationStep::Publish)),
            (89, vec![first(), key(88, None, None)], None),
            (
                90,
                vec![first(), key(88, None, None)],
                Some(SigningKeyRotationStep::Activate),
            ),
            // A signing key that was published late is not activated before apps have had time to
            // fetch it.
            (91, vec![first(), key(90, None, None)], None),
            // A signing key that was published early is not activated before the current key is due
            // for replacement.
            (20, vec![first(), key(10, None, None)], None),
            (91, vec![replaced(), key(88, Some(90), None)], None),
            (
                92,
                vec![replaced(), key(88, Some(90), None)],
                Some(SigningKeyRotationStep::Remove),
            ),
        ] {
            let found = configuration(keys).next_rotation_step("RS256", Time(day * DAY_MS));
            assert_eq!(found, expected, "day {day}");
        }
    }

    #[test]
    fn exactly_the_newest_key_signs_after_an_activation() {
        let mut sso = configuration(vec![key(0, Some(0), None), key(88, None, None)]);
        sso.activate_newest_key("RS256", Time(90 * DAY_MS));
        assert_eq!(
            sso.keys,
            [key(0, Some(0), Some(90)), key(88, Some(90), None)]
        );
        assert_eq!(sso.signing_key("RS256"), sso.keys.last());
    }

    #[test]
    fn the_keys_of_one_algorithm_rotate_without_those_of_another() {
        let es256 = |published, signs_from| SsoSigningKey {
            algorithm: "ES256".to_owned(),
            ..key(published, signs_from, None)
        };
        let day = |day: u64| Time(day * DAY_MS);
        let rs256 = key(0, Some(0), None);
        let mut sso = configuration(vec![rs256.clone()]);
        assert_eq!(sso.signing_key("ES256"), None);
        assert_eq!(sso.next_rotation_step("RS256", day(10)), None);
        let publish = Some(SigningKeyRotationStep::Publish);
        assert_eq!(sso.next_rotation_step("ES256", day(10)), publish);

        sso.publish_key(es256(10, None));
        sso.publish_key(es256(98, None));
        assert_eq!(sso.signing_key("ES256"), Some(&es256(10, Some(10))));
        assert_eq!(sso.next_rotation_step("RS256", day(100)), publish);
        sso.activate_newest_key("ES256", day(100));
        let remove = Some(SigningKeyRotationStep::Remove);
        assert_eq!(sso.next_rotation_step("ES256", day(102)), remove);
        sso.remove_oldest_key("ES256");
        assert_eq!(sso.keys, [rs256, es256(98, Some(100))]);
    }
}
