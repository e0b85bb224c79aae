//! The user whom a provider has logged in.
//!
//! A user is *admitted* if their claims satisfy the `CLAIM=VALUE` rules in [`Settings::admits`],
//! which admins know as `provider_admits`.

use std::collections::BTreeMap;

use serde_json::Value;

use super::{Claims, Error, Preset, Settings, invalid, quoted, settings::CONSUMER_TENANT, text};

/// Longest subject, in bytes (OpenID Connect Core 1.0, section 2).
const SUBJECT_BYTES_MAX: usize = 255;
/// Longest name of a nested object that is flattened, in bytes. The name is repeated for each of
/// its members.
const PATH_BYTES_MAX: usize = 128;

/// The verified claims of a user, as lists of texts.
#[derive(Debug, Clone)]
pub struct Identity {
    /// The provider's stable id of the user.
    pub subject: String,
    /// The email address, if the provider has verified it.
    pub mail: Option<String>,
    /// Whether the provider says that it has not verified the address.
    pub has_unverified_email: bool,
    /// Members of an object have names such as `realm_access.roles`.
    claims: BTreeMap<String, Vec<String>>,
}

impl Identity {
    /// Reads verified claims.
    pub fn new(settings: &Settings, claims: &Claims) -> Result<Self, Error> {
        let is_entra = settings.preset == Preset::Entra;
        // The `sub` of Entra ID differs for each client, so registering a new client would break
        // the links between its users and local accounts. Its `oid` stays the same.
        let subject = text(claims, if is_entra { "oid" } else { "sub" });
        if subject.is_empty() || subject.len() > SUBJECT_BYTES_MAX {
            return invalid("the token has no subject, or its subject is longer than 255 bytes");
        }
        if is_entra && settings.tenant() != Some(text(claims, "tid")) {
            return invalid(format!(
                "the token is from the tenant {}, not from the configured tenant",
                quoted(text(claims, "tid"))
            ));
        }
        let mut flat = BTreeMap::new();
        for (name, value) in claims {
            flatten(name, value, &mut flat);
        }
        let is_verified = is_email_verified(settings, &flat);
        let address = Some(text(claims, "email")).filter(|email| !email.is_empty());
        let mail = if is_verified == Some(true) {
            address.map(str::to_owned)
        } else {
            None
        };
        let domain = mail
            .as_deref()
            .and_then(|email| email.split_once('@'))
            .map(|(_, domain)| domain.to_ascii_lowercase());
        // Only a verified address counts for admission, so these two claims replace whatever the
        // provider has sent. Without such an address, both exist but have no values.
        flat.insert("email_domain".to_owned(), domain.into_iter().collect());
        flat.insert("email".to_owned(), mail.iter().cloned().collect());
        Ok(Self {
            subject: subject.to_owned(),
            mail,
            has_unverified_email: address.is_some() && is_verified == Some(false),
            claims: flat,
        })
    }

    /// The values of a claim; `None` if the provider has not sent it.
    pub fn values(&self, claim: &str) -> Option<&[String]> {
        self.claims.get(claim).map(Vec::as_slice)
    }

    /// Whether the provider has left out a claim because it is too long, as Entra ID does with many
    /// groups.
    pub fn withholds(&self, claim: &str) -> bool {
        // `_claim_names` lists the claims that must be fetched elsewhere. Entra ID may instead
        // replace `groups` with `hasgroups`.
        self.values(&format!("_claim_names.{claim}")).is_some()
            || (claim == "groups" && self.has("hasgroups", "true"))
    }

    /// The value of a claim that has exactly one; otherwise empty.
    pub fn text(&self, claim: &str) -> &str {
        match self.values(claim) {
            Some([value]) => value,
            Some(_) | None => "",
        }
    }

    /// Whether a claim has this value.
    pub fn has(&self, claim: &str, value: &str) -> bool {
        self.values(claim)
            .is_some_and(|all| all.iter().any(|other| other == value))
    }

    /// Each value with the name of its claim.
    pub fn pairs(&self) -> impl Iterator<Item = (&str, &str)> {
        self.claims.iter().flat_map(|(name, values)| {
            values
                .iter()
                .map(move |value| (name.as_str(), value.as_str()))
        })
    }

    /// The name by which the user knows the account at the provider; may be empty.
    pub fn label(&self) -> &str {
        let names = ["preferred_username", "email", "nickname"].map(|claim| self.text(claim));
        let name = names.into_iter().find(|name| !name.is_empty());
        name.unwrap_or_default()
    }

    /// Checks that the user has one of the admitted values of each claim in `provider_admits`.
    pub fn check_admitted(&self, settings: &Settings) -> Result<(), Error> {
        let Some(claim) = self.unmet_claims(settings).next() else {
            return Ok(());
        };
        Err(Error::NotAdmitted(match self.values(claim) {
            None => {
                format!("the identity provider sent no claim `{claim}`, which provider_admits requires")
            }
            Some([]) if ["email", "email_domain"].contains(&claim) => {
                "the identity provider sent no verified email address, which provider_admits requires"
                    .to_owned()
            }
            Some(values) => format!(
                "the claim `{claim}` is {}, which is not in provider_admits",
                quoted(&values.join(", "))
            ),
        }))
    }

    /// Whether the claims prove that the user is not admitted. A claim that the provider
    /// [withholds](Self::withholds) proves nothing, so it is ignored.
    pub fn is_excluded(&self, settings: &Settings) -> bool {
        self.unmet_claims(settings)
            .any(|claim| !self.withholds(claim))
    }

    /// The claims in `provider_admits` of which the user has no admitted value.
    fn unmet_claims<'a>(&self, settings: &'a Settings) -> impl Iterator<Item = &'a str> {
        let rules = settings.admits.iter();
        let rules = rules.map(|rule| rule.split_once('=').unwrap_or((rule, "")));
        let restricted_claims = rules.clone().map(|(claim, _)| claim);
        // Rules for the same claim are alternatives: one match is enough.
        restricted_claims.filter(move |claim| {
            let mut alternatives = rules.clone().filter(|(name, _)| name == claim);
            !alternatives.any(|(name, value)| self.has(name, value))
        })
    }

    /// Whether the user is a guest in a tenant of Entra ID. `tid` cannot tell, because guests get
    /// the same one as members.
    pub fn is_guest(&self, settings: &Settings) -> bool {
        let tenant = self.text("tid");
        if !settings.is_entra() || tenant == CONSUMER_TENANT {
            return false;
        }
        if self.values("acct").is_some() {
            // This optional claim is 0 for a member of the tenant.
            return self.text("acct") != "0";
        }
        // `idp` names who authenticated the user. For a member it is missing, or is the tenant's
        // own issuer in one of its two forms.
        let home_issuer = self.text("idp");
        self.values("idp").is_some()
            && home_issuer != settings.issuer
            && home_issuer != format!("https://sts.windows.net/{tenant}/")
    }

    /// Whether the provider reports an authentication method (`amr`) that an admin trusts as MFA.
    pub fn is_trusted(&self, settings: &Settings) -> bool {
        settings
            .trusted_amr
            .iter()
            .any(|method| self.has("amr", method))
    }
}

/// Whether the provider has verified the user's email address; `None` if it does not say.
fn is_email_verified(settings: &Settings, claims: &BTreeMap<String, Vec<String>>) -> Option<bool> {
    if settings.preset == Preset::Entra {
        // The name stands for *email domain owner verified*.
        let values = claims.get("xms_edov")?;
        return Some(*values == ["true"] || *values == ["1"]);
    }
    Some(*claims.get("email_verified")? == ["true"])
}

/// Adds the strings, numbers and booleans within a value. `null` adds no claim, while an empty list
/// adds a claim without values.
fn flatten(name: &str, value: &Value, flat: &mut BTreeMap<String, Vec<String>>) {
    let scalar = |value: &Value| match value {
        Value::String(text) => Some(text.clone()),
        Value::Bool(_) | Value::Number(_) => Some(value.to_string()),
        Value::Null | Value::Array(_) | Value::Object(_) => None,
    };
    match value {
        Value::Null => {}
        Value::Object(members) if name.len() <= PATH_BYTES_MAX => {
            for (member, value) in members {
                flatten(&format!("{name}.{member}"), value, flat);
            }
        }
        Value::Object(_) => {}
        Value::Array(values) => flat
            .entry(name.to_owned())
            .or_default()
            .extend(values.iter().filter_map(scalar)),
        Value::String(_) | Value::Bool(_) | Value::Number(_) => flat
            .entry(name.to_owned())
            .or_default()
            .extend(scalar(value)),
    }
}
