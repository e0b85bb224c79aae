//! Converts a Keycloak user to an account, and finds what has changed since the last migration.
//!
//! A migration can be run repeatedly. Each run stores digests of the user in the account's
//! `migrated_state` (see `MigratedState`). The next run compares them, and updates only the parts
//! that have changed in Keycloak.

use std::{collections::BTreeMap, sync::Arc};

use quorid_api::{
    Attribute,
    proto::{ImportedCredentials, ImportedLink},
};
use quorid_directory::{
    AttributeSyntax, DirectoryLimit, FORMER_SUBJECT, FullName, MANAGED_BY, MIGRATED_STATE, is_true,
};
use serde_json::Value;
use sha2::{Digest as _, Sha256};

use super::{Password, Site, User, credentials::Credential};
use crate::{
    account::{Credentials, ParsedAccount, left_out},
    columns::{AccountField, ImportColumnRules},
};

/// Attributes that are removed in Quorid when the Keycloak user no longer has them. Their first
/// letters must differ, because `migrated_state` identifies them by that letter.
const MIRRORED: [&str; 3] = ["given_name", "family_name", "mail"];

/// Required actions that affect how an account is migrated.
const TRANSLATED_ACTIONS: [&str; 4] = [
    "VERIFY_EMAIL",
    "UPDATE_PASSWORD",
    "CONFIGURE_TOTP",
    "webauthn-register",
];
/// Prefix of the names of the attributes that are added for claims.
pub(super) const ADDED_PREFIX: &str = "keycloak_";
/// Maximum number of values of such an attribute.
pub const CLAIMED_VALUES_MAX: usize = 64;

/// The rules for converting users to accounts.
pub struct UserRules<'s> {
    /// The translated realm.
    pub site: Arc<Site>,
    /// The schema, and the options `--map` and `--ignore` for the attributes of users.
    pub columns: ImportColumnRules<'s>,
    /// Value of `managed_by`, which marks the accounts as maintained by this migration.
    pub owner: String,
    /// Whether email addresses are imported even if Keycloak has not verified them.
    pub trusts_addresses: bool,
    /// The WebAuthn RP IDs of the realm, as `[security keys, passwordless passkeys]`. `Some` means
    /// that the ID is not the issuer's host, so keys of that kind cannot be imported.
    pub other_passkey_hosts: [Option<String>; 2],
    /// The Keycloak user attributes that claims need, each with its custom attribute in Quorid.
    /// Unlike in `Site::claimed_attributes`, a dry run omits those that the schema does not have
    /// yet.
    pub claimed_attributes: BTreeMap<String, String>,
    /// Names of the providers that exist here, by their aliases.
    pub providers: BTreeMap<String, String>,
}

/// A user, translated.
pub struct TranslatedUser {
    /// The user's id in Keycloak.
    pub subject: String,
    /// The account. Its `left_out` says what the user loses.
    pub account: ParsedAccount,
    /// Indexes into [`Site::groups`].
    pub groups: Vec<usize>,
    /// Whether the user had a second factor or had to add one, and has none here.
    pub needs_factor: bool,
    /// Descriptions of the user's attributes and required actions that are not migrated.
    pub unread: Vec<String>,
    is_enabled: bool,
    credentials: ImportedCredentials,
}

impl User {
    /// Whether the user has a security key, and whether a passkey that replaces the password.
    pub fn passkey_kinds(&self) -> [bool; 2] {
        ["webauthn", "webauthn-passwordless"].map(|kind| {
            self.credentials
                .iter()
                .any(|credential| credential.kind() == kind)
        })
    }
}

impl UserRules<'_> {
    /// Whether a custom attribute was added for a claim, by this run or an earlier one.
    fn is_claim_attribute(&self, name: &str) -> bool {
        let row = self.columns.schema.by_name(name);
        name.starts_with(ADDED_PREFIX) && row.is_ok_and(|row| row.values_max == CLAIMED_VALUES_MAX)
    }

    /// Translates a user.
    pub fn translate(&self, user: &User) -> TranslatedUser {
        let mut account = ParsedAccount {
            login_name: user.username.clone(),
            service: Some(false),
            ..ParsedAccount::default()
        };
        // A username must not look like the id of an account.
        if uuid::Uuid::try_parse(&user.username).is_ok() {
            account.login_name = format!("user-{}", user.username);
            account.left_out.push(format!(
                "the username is `{}`, because a username cannot be a UUID in Quorid",
                account.login_name
            ));
        }
        let groups = self.site.memberships(user, &mut account.left_out);
        let mut unread = self.put_attributes(user, &mut account);
        let others = user
            .required_actions
            .iter()
            .filter(|action| !TRANSLATED_ACTIONS.contains(&action.as_str()));
        unread.extend(others.map(|action| format!("the required action {action}")));
        account.real_name = Some(full_name(&mut account));
        match user.password() {
            Ok(Some(Password::Hash(hash))) => account.password_hash = Some(hash),
            Ok(Some(Password::Clear(text))) => account.password = Some(text),
            Ok(None) => {}
            Err(why) => account.left_out.push(why),
        }
        let credentials = self.credentials(user, &mut account.left_out);
        // Anyone could have registered an unverified account, so it must be disabled here too.
        let is_unverified = self.awaits_email_verification(user);
        if is_unverified {
            let note = "the user is disabled: email verification was pending in Keycloak";
            account.left_out.push(note.to_owned());
        }
        let wants_factor = user.has_factor()
            || user.requires("CONFIGURE_TOTP")
            || user.requires("webauthn-register");
        TranslatedUser {
            subject: user.id.clone(),
            needs_factor: wants_factor
                && credentials.totp_seed.is_empty()
                && credentials.passkeys.is_empty(),
            is_enabled: user.enabled && !is_unverified && !is_mapped_to_disabled(&account),
            account,
            groups,
            unread,
            credentials,
        }
    }

    /// Whether Keycloak blocks an enabled user until the email address is verified.
    fn awaits_email_verification(&self, user: &User) -> bool {
        let has_email = user.email.as_ref().is_some_and(|email| !email.is_empty());
        let must_verify = self.site.verifies_email || user.requires("VERIFY_EMAIL");
        user.enabled && !user.email_verified && has_email && must_verify
    }

    /// Adds the user's attributes to `account`. Returns descriptions of those that have no
    /// destination.
    fn put_attributes(&self, user: &User, account: &mut ParsedAccount) -> Vec<String> {
        let schema = self.columns.schema;
        let mut put = |field, texts: Vec<String>| {
            if let Err(why) = account.put(field, texts) {
                account
                    .left_out
                    .push(format!("a value was left out: {why}"));
            }
        };
        let is_trusted = user.email_verified || self.trusts_addresses;
        let mail = user.email.as_ref().filter(|email| !email.is_empty());
        // The values are in the order of `MIRRORED`: given name, family name, email address.
        for (name, value) in MIRRORED.iter().zip([
            user.first_name.as_ref(),
            user.last_name.as_ref(),
            if is_trusted { mail } else { None },
        ]) {
            put(
                AccountField::Attribute(schema.by_name(name).expect("it is built in")),
                value.cloned().into_iter().collect::<Vec<_>>(),
            );
        }
        let mut unread = Vec::new();
        let mut claimed = Vec::new();
        for (name, value) in &user.attributes {
            if self.columns.ignores(name) {
                continue;
            }
            let texts = non_empty_strings(value);
            let fields = self.fields_for(name);
            // An attribute that a claim needs is also copied to its custom attribute. One that
            // neither a claim nor a field uses is reported.
            if let Some(added) = self.claimed_attributes.get(name) {
                claimed.push((added, texts.clone()));
            } else if fields.is_empty() && !self.site.claimed_attributes.contains_key(name) {
                unread.push(format!("the attribute {name}"));
            }
            if !texts.is_empty() {
                for field in fields {
                    put(field, texts.clone());
                }
            }
        }
        for (name, texts) in claimed {
            put_claimed(name, texts, account);
        }
        if mail.is_some() && !is_trusted {
            account.left_out.push(
                "the email address was left out: it is not verified; add --trust-emails to import it"
                    .to_owned(),
            );
        }
        unread
    }

    /// The account fields that receive the values of a Keycloak user attribute.
    ///
    /// Users can edit their own attributes in Keycloak. So unless `--map` names the attribute, it
    /// gets a field only if it is one of a few that cannot affect access.
    fn fields_for(&self, name: &str) -> Vec<AccountField<'_>> {
        let mut fields = self.columns.mapped(name);
        let harmless = match name {
            "phoneNumber" => "phone",
            "locale" | "phone" | "title" | "department" | "description" => name,
            _ => return fields,
        };
        if fields.is_empty() {
            let definition = self.columns.schema.by_name(harmless).ok();
            fields.extend(definition.map(AccountField::Attribute));
        }
        fields
    }

    /// Converts the MFA methods and the links to identity providers. `left_out` gets a message for
    /// each that is lost.
    fn credentials(&self, user: &User, left_out: &mut Vec<String>) -> ImportedCredentials {
        let mut imported = ImportedCredentials::default();
        let mut factors: Vec<_> = user
            .credentials
            .iter()
            .filter(|credential| credential.is_factor())
            .collect();
        // Newest first: an account has one TOTP seed and a limited number of passkeys.
        factors.sort_by_key(|factor| std::cmp::Reverse(factor.number("createdDate")));
        for factor in factors {
            let (what, result) = match factor.kind() {
                "otp" | "totp" => ("an authenticator app", add_seed(&mut imported, factor)),
                "webauthn" | "webauthn-passwordless" => {
                    ("a passkey", self.add_passkey(&mut imported, user, factor))
                }
                other => (other, Err("it is not supported".to_owned())),
            };
            if let Err(why) = result {
                left_out.push(format!("loses an MFA method ({what}): {why}"));
            }
        }
        for link in &user.federated_identities {
            match self.providers.get(&link.identity_provider) {
                Some(provider) => imported.links.push(ImportedLink {
                    provider: provider.clone(),
                    subject: link.user_id.clone(),
                    label: link.user_name.clone().unwrap_or_default(),
                }),
                None => left_out.push(format!(
                    "the link to `{}` was left out, along with that identity provider",
                    link.identity_provider
                )),
            }
        }
        imported
    }

    fn add_passkey(
        &self,
        imported: &mut ImportedCredentials,
        user: &User,
        factor: &Credential,
    ) -> Result<(), String> {
        let is_passwordless = factor.kind() != "webauthn";
        if let Some(host) = &self.other_passkey_hosts[usize::from(is_passwordless)] {
            return Err(format!(
                "it is registered for {host}, but Quorid passkeys are bound to the issuer's host"
            ));
        }
        if imported.passkeys.len() == DirectoryLimit::Passkeys.max() {
            return Err("the user has too many passkeys".to_owned());
        }
        imported.passkeys.push(factor.passkey(&user.id)?);
        Ok(())
    }
}

/// The non-empty strings in the value of a user attribute, which is an array or a single value.
fn non_empty_strings(value: &Value) -> Vec<String> {
    value
        .as_array()
        .map_or(std::slice::from_ref(value), Vec::as_slice)
        .iter()
        .filter_map(Value::as_str)
        .filter(|text| !text.is_empty())
        .map(str::to_owned)
        .collect()
}

fn add_seed(imported: &mut ImportedCredentials, factor: &Credential) -> Result<(), String> {
    if !imported.totp_seed.is_empty() {
        return Err("only the newest one is kept".to_owned());
    }
    imported.totp_seed = factor.seed()?.expose().to_vec();
    Ok(())
}

/// Whether an attribute that `--map` assigns to `disabled` has any value but false.
fn is_mapped_to_disabled(account: &ParsedAccount) -> bool {
    let flags = account.attributes.iter();
    let flags = flags.filter(|attribute| attribute.name == "disabled");
    flags.flat_map(|flag| &flag.values).any(|text| {
        let flag = AttributeSyntax::Flag.parse(text);
        flag.map_or(true, |flag| is_true(&flag.to_string()))
    })
}

/// The parts of a `migrated_state`, which are separated by spaces. The first four are digests, and
/// `None` if the text does not have them. [`TranslatedUser::state`] writes this format.
struct MigratedState<'a> {
    /// Covers the username, the full name and the attributes.
    profile: Option<&'a str>,
    enabled: Option<&'a str>,
    password: Option<&'a str>,
    /// Covers the MFA methods and the links to identity providers.
    credentials: Option<&'a str>,
    /// The first letter of each `MIRRORED` attribute that the user did not have.
    missing_letters: &'a str,
}

impl<'a> MigratedState<'a> {
    fn parse(text: &'a str) -> Self {
        let mut parts = text.split(' ');
        Self {
            profile: parts.next(),
            enabled: parts.next(),
            password: parts.next(),
            credentials: parts.next(),
            missing_letters: parts.next().unwrap_or_default(),
        }
    }
}

/// Whether the run that stored this `migrated_state` left the user disabled or deleted.
pub fn was_disabled(stored: &str) -> bool {
    let enabled = MigratedState::parse(stored).enabled;
    enabled.is_some_and(|enabled| enabled != digest(serde_json::to_vec(&true)))
}

/// One digest of a `migrated_state`: the first four bytes of the SHA-256 of `json`, in hex.
fn digest(json: serde_json::Result<Vec<u8>>) -> String {
    let digest = Sha256::digest(json.expect("texts and lists are JSON"));
    format!(
        "{:08x}",
        u32::from_be_bytes([digest[0], digest[1], digest[2], digest[3]])
    )
}

/// Sets the values of a custom attribute that exists for a claim. Invalid, duplicate and excess
/// values are left out.
fn put_claimed(name: &str, texts: Vec<String>, account: &mut ParsedAccount) {
    let mut values = Vec::new();
    for text in texts {
        let is_known = |value: &String| value.eq_ignore_ascii_case(&text);
        match (AttributeSyntax::Line { bytes_max: 256 }).parse(&text) {
            Ok(_) if values.len() < CLAIMED_VALUES_MAX && !values.iter().any(is_known) => {
                values.push(text)
            }
            Ok(_) => account.left_out.push(left_out(
                name,
                &text,
                "it is a duplicate, or there are too many values",
            )),
            Err(why) => account.left_out.push(left_out(name, &text, why)),
        }
    }
    if !values.is_empty() {
        let name = name.to_owned();
        account.attributes.push(Attribute { name, values });
    }
}

/// The user's full name. If it is invalid, tries it without the characters that join emojis, and
/// then falls back to the username.
fn full_name(account: &mut ParsedAccount) -> String {
    let stated = account.new_full_name();
    let plain = stated.replace(['\u{200d}', '\u{fe0f}'], "");
    for name in [&stated, &plain] {
        if FullName::parse(name).is_ok() {
            return name.clone();
        }
    }
    if stated != account.login_name {
        let why = "it contains characters that are not allowed in names";
        account.left_out.push(left_out("real_name", &stated, why));
    }
    account.login_name.clone()
}

impl TranslatedUser {
    /// Keeps the username that the account has here, because another account has the new one.
    pub fn keep_name(&mut self, username: &str, why: &str) {
        let new = std::mem::replace(&mut self.account.login_name, username.to_owned());
        let message = format!("the new username `{new}` was left out: {why}");
        self.account.left_out.push(message);
    }

    /// The email address, if the account gets one.
    pub fn email(&self) -> Option<&str> {
        let mail = self.account.attribute("mail")?;
        mail.values.first().map(String::as_str)
    }

    /// Leaves out the email address, because another account has it.
    pub fn drop_email(&mut self, why: &str) {
        self.account.remove("mail");
        let message = format!("the email address was left out: {why}");
        self.account.left_out.push(message);
    }

    /// Value of `migrated_state`: short digests of the names and attributes, of `enabled`, of the
    /// password, and of the other credentials. A password in clear text is not in it, because the
    /// digest would help to guess it. A fifth part has the first letter of each `MIRRORED`
    /// attribute that the user does not have.
    pub fn state(&self) -> String {
        let account = &self.account;
        let credentials = &self.credentials;
        let mut passkeys: Vec<_> = credentials
            .passkeys
            .iter()
            .map(|passkey| &passkey.id)
            .collect();
        let mut links: Vec<_> = credentials
            .links
            .iter()
            .map(|link| [&link.provider, &link.subject])
            .collect();
        passkeys.sort();
        links.sort();
        let attributes: BTreeMap<_, _> = account
            .attributes
            .iter()
            .map(|attribute| (&attribute.name, &attribute.values))
            .collect();
        let parts = [
            serde_json::to_vec(&(&account.login_name, &account.real_name, attributes)),
            serde_json::to_vec(&self.is_enabled),
            serde_json::to_vec(&(&account.password_hash, account.password.is_some())),
            serde_json::to_vec(&(&credentials.totp_seed, passkeys, links)),
        ];
        let missing = MIRRORED
            .iter()
            .filter(|name| account.attribute(name).is_none());
        let missing_letters: String = missing.map(|name| &name[..1]).collect();
        format!("{} {missing_letters}", parts.map(digest).join(" "))
            .trim_end()
            .to_owned()
    }

    /// The import line that creates the account, or that updates an existing one. `stored` is the
    /// existing account's `migrated_state`. A part that has not changed in Keycloak is not sent, so
    /// changes that were made in Quorid survive.
    pub fn into_line(self, rules: &UserRules<'_>, stored: Option<&str>) -> ParsedAccount {
        let state = self.state();
        let mut line = self.account;
        let mut credentials = self.credentials;
        let was_migrated = stored.is_some_and(|stored| !stored.is_empty());
        // Without an earlier run, every part counts as changed.
        let previous = MigratedState::parse(stored.unwrap_or_default());
        let current = MigratedState::parse(&state);
        let password_changed = previous.password != current.password;
        let credentials_changed = previous.credentials != current.credentials;

        if previous.profile == current.profile {
            (line.login_name, line.real_name, line.attributes) = Default::default();
        } else if was_migrated {
            // Clear what the user no longer has in Keycloak. Keep a `MIRRORED` attribute that the
            // last run did not set: its value comes from elsewhere, such as LDAP.
            let was_set = |name: &&str| !previous.missing_letters.contains(&name[..1]);
            let custom = rules.columns.schema.custom_attributes().iter();
            let custom = custom.map(|row| &*row.name);
            line.cleared = MIRRORED
                .into_iter()
                .filter(was_set)
                .chain(custom.filter(|name| rules.is_claim_attribute(name)))
                .filter(|name| line.attribute(name).is_none())
                .map(str::to_owned)
                .collect();
        }

        // Each writer has its own hold, that is, its own reason to disable a user. `false` lifts
        // only the migration's hold, so it is always sent. `true` is sent only after a change. A
        // value from `--map` is dropped, because `is_enabled` already reflects it.
        line.remove("disabled");
        if previous.enabled != current.enabled || self.is_enabled {
            line.limit_logins("disabled", (!self.is_enabled).to_string());
        }
        line.is_foreign = true;
        line.has_lost_factor = self.needs_factor;

        line.replaces_password = password_changed && was_migrated;
        if !password_changed {
            line.password = None;
            line.password_hash = None;
        } else if was_migrated && line.password.is_none() && line.password_hash.is_none() {
            line.cleared.push("password".to_owned());
        }

        if credentials_changed && was_migrated {
            for provider in rules.providers.values() {
                let links = &mut credentials.links;
                if links.iter().all(|link| link.provider != *provider) {
                    // A link without a subject removes the existing one.
                    links.push(ImportedLink {
                        provider: provider.clone(),
                        ..ImportedLink::default()
                    });
                }
            }
        }
        // Empty credentials are sent only to replace those of an earlier run.
        let sends_credentials =
            credentials_changed && (was_migrated || credentials != ImportedCredentials::default());
        line.credentials = sends_credentials.then_some(Credentials {
            values: credentials,
            replace: true,
        });

        for (number, value) in [
            (FORMER_SUBJECT, self.subject),
            (MANAGED_BY, rules.owner.clone()),
            (MIGRATED_STATE, state),
        ] {
            line.attributes.push(Attribute {
                name: rules.columns.schema.name(number).name.into_owned(),
                values: vec![value],
            });
        }
        line
    }
}
