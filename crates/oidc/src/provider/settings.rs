//! The settings of a provider, and the presets for well-known ones.
//!
//! A provider logs in users, or issues tokens to *workloads*, such as CI jobs and pods, which
//! present them instead of a client secret.
//!
//! A *plain* preset (AD FS, Okta, Keycloak) only fills in settings, and is then stored as
//! `Preset::Oidc`. The others are stored, and change how a login works. A *quirk* is a single
//! deviation that an admin can set for any provider. `provider_admits` is the name by which admins
//! know [`Settings::admits`].

use core::net::IpAddr;

use strum::IntoStaticStr;

use super::{Error, KeySet, Quirk, invalid};

/// Tenant of all personal Microsoft accounts.
pub(super) const CONSUMER_TENANT: &str = "9188040d-6c67-4c5b-b112-36a304b66dad";

/// Hosts of the issuers of Entra ID.
const ENTRA_HOSTS: [&str; 4] = [
    "login.microsoftonline.com",
    "login.microsoftonline.us",
    "login.partner.microsoftonline.cn",
    "sts.windows.net",
];

/// The differences of a provider from plain OpenID Connect.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum Preset {
    /// Any provider of OpenID Connect.
    #[default]
    Oidc,
    /// Google and Google Workspace.
    Google,
    /// One tenant of Microsoft Entra ID.
    Entra,
    /// GitLab, hosted or self-managed.
    Gitlab,
    /// GitHub and GitHub Enterprise Server.
    Github,
    /// Active Directory Federation Services. Like the next two, it only fills in the settings of a
    /// plain provider.
    Adfs,
    /// The authorization server of an organisation at Okta.
    Okta,
    /// A realm of Keycloak.
    Keycloak,
}

impl Preset {
    /// All presets.
    pub const ALL: [Self; 8] = [
        Self::Google,
        Self::Entra,
        Self::Gitlab,
        Self::Github,
        Self::Adfs,
        Self::Okta,
        Self::Keycloak,
        Self::Oidc,
    ];

    /// Name on the command line and in the API.
    pub fn as_str(self) -> &'static str {
        self.into()
    }

    /// The preset with this name.
    pub fn parse(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|preset| preset.as_str() == name)
    }

    /// The preset that a provider's name implies, such as `google`. A plain preset is never
    /// implied.
    pub fn for_name(name: &str) -> Option<Self> {
        Self::parse(name).filter(|preset| !preset.is_plain())
    }

    /// Whether a provider with this preset is stored as one of plain OpenID Connect.
    pub const fn is_plain(self) -> bool {
        matches!(self, Self::Oidc | Self::Adfs | Self::Okta | Self::Keycloak)
    }

    /// The quirk that every provider with this preset has.
    pub fn quirk(self) -> Option<Quirk> {
        (self == Self::Adfs).then_some(Quirk::NoUserinfo)
    }

    /// The preset of a well-known issuer. Other issuers may be self-managed servers of any kind.
    pub fn for_issuer(issuer: &str) -> Option<Self> {
        match host(issuer) {
            "accounts.google.com" => Some(Self::Google),
            "gitlab.com" => Some(Self::Gitlab),
            "github.com" => Some(Self::Github),
            "token.actions.githubusercontent.com" => Some(Self::Oidc),
            host if ENTRA_HOSTS.contains(&host) => tenant(issuer).map(|_| Self::Entra),
            _ => None,
        }
    }

    /// Name that users know, or nothing for [`Oidc`](Self::Oidc).
    pub const fn label(self) -> &'static str {
        match self {
            Self::Oidc => "",
            Self::Adfs => "AD FS",
            Self::Okta => "Okta",
            Self::Keycloak => "Keycloak",
            Self::Google => "Google",
            Self::Entra => "Microsoft",
            Self::Gitlab => "GitLab",
            Self::Github => "GitHub",
        }
    }

    /// The usual issuer; empty if there is none.
    pub const fn issuer(self) -> &'static str {
        match self {
            Self::Oidc | Self::Entra | Self::Adfs | Self::Okta | Self::Keycloak => "",
            Self::Google => "https://accounts.google.com",
            Self::Gitlab => "https://gitlab.com",
            Self::Github => "https://github.com",
        }
    }

    /// The place at which an admin gets a client id and a secret.
    pub const fn registration(self) -> &'static str {
        match self {
            Self::Oidc => {
                "At the identity provider, register a confidential client for the authorization code flow."
            }
            Self::Google => {
                "In the Google Cloud console, create an OAuth client of type Web application."
            }
            Self::Entra => {
                "In the Entra admin center, register a single-tenant application with the Web platform and a client \
                 secret. New users get an email address only if you add the optional claims email and xms_edov."
            }
            Self::Gitlab => {
                "In GitLab, add a confidential application with the scopes openid, profile and email."
            }
            Self::Github => {
                "In the developer settings of your GitHub organization, register an OAuth app."
            }
            Self::Adfs => {
                "In AD FS, add an application group with a server application and a web API that has the client id as its identifier. \
                 Permit the scopes openid, profile, email and allatclaims. The issuer ends with /adfs."
            }
            Self::Okta => {
                "In the Okta admin console, create an OIDC web application, and give it a filter for the groups \
                 claim. The issuer is your organization's URL, without a path."
            }
            Self::Keycloak => {
                "In the realm, create a client with client authentication and the standard flow. For groups, add a \
                 Group Membership mapper without full paths. The issuer ends with /realms/NAME."
            }
        }
    }

    /// The value of `provider_admits` for a domain. Anybody can have a Google account with an
    /// address of any domain, so only the claim `hd` counts there.
    pub fn domain(self, domain: &str) -> String {
        let claim = if self == Self::Google {
            "hd"
        } else {
            "email_domain"
        };
        format!(
            "{claim}={}",
            domain.trim_start_matches('@').to_ascii_lowercase()
        )
    }

    /// The value of `provider_admits` for an organisation of GitHub, or for a group of another
    /// provider.
    pub fn organisation(self, name: &str) -> String {
        if self == Self::Github {
            format!("organisation={}", name.to_ascii_lowercase())
        } else {
            format!("groups={name}")
        }
    }

    /// The issuer of a tenant of Entra ID.
    pub fn tenant_issuer(tenant: &str) -> String {
        format!(
            "https://login.microsoftonline.com/{}/v2.0",
            tenant.trim().to_ascii_lowercase()
        )
    }
}

/// All that an admin sets for a provider, except its secret.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Settings {
    /// Username of the provider's service account.
    pub name: String,
    /// Name on the login page.
    pub label: String,
    /// Differences from plain OpenID Connect.
    pub preset: Preset,
    /// The provider's issuer, exactly as in its tokens.
    pub issuer: String,
    /// Client id at the provider; empty if it is for workloads only.
    pub client_id: String,
    /// Scopes in addition to those for name and email address.
    pub scopes: Vec<String>,
    /// Rules of the form `CLAIM=VALUE` for who may log in (`provider_admits`). For each claim that
    /// they name, a user needs one of the listed values.
    pub admits: Vec<String>,
    /// Whether an admitted user without an account gets one.
    pub creates: bool,
    /// `CLAIM=CLIENT`: a login is linked to the user whose external id, as set by this SCIM client,
    /// equals the claim. May be empty.
    pub links_by: String,
    /// Values of `amr` that count as a second factor.
    pub trusted_amr: Vec<String>,
    /// JSON Web Key Set that replaces discovery; empty to fetch the keys.
    pub keys: String,
    /// The ways in which the provider differs from others.
    pub quirks: Vec<Quirk>,
}

impl Settings {
    /// Fills in what the preset implies.
    pub fn complete(&mut self) {
        if self.issuer.is_empty() {
            self.preset.issuer().clone_into(&mut self.issuer);
        }
        if self.label.is_empty() {
            self.preset.label().clone_into(&mut self.label);
        }
        self.expand_plain_preset();
        self.correct_preset();
        // Entra ID admits the users of the issuer's tenant. The tenant of personal accounts gets no
        // such rule, because anybody can have an account there.
        if let Some(tenant) = self
            .tenant()
            .filter(|tenant| *tenant != CONSUMER_TENANT)
            .map(str::to_owned)
        {
            self.admits.retain(|rule| !rule.starts_with("tid="));
            self.admits.push(format!("tid={tenant}"));
        }
    }

    /// Replaces a preset that only fills in settings with the scope and the quirk that it implies.
    fn expand_plain_preset(&mut self) {
        let scope = match self.preset {
            // Otherwise the claim rules of the web API do not reach the ID token.
            Preset::Adfs => Some("allatclaims"),
            Preset::Okta => Some("groups"),
            Preset::Oidc
            | Preset::Google
            | Preset::Entra
            | Preset::Gitlab
            | Preset::Github
            | Preset::Keycloak => None,
        };
        if let Some(scope) = scope.map(str::to_owned)
            && !self.scopes.contains(&scope)
        {
            self.scopes.push(scope);
        }
        self.quirks.extend(self.preset.quirk());
        // Remove duplicates, and put the quirks in a fixed order.
        self.quirks = Quirk::ALL
            .into_iter()
            .filter(|quirk| self.has(*quirk))
            .collect::<Vec<_>>();
        if self.preset.is_plain() {
            self.preset = Preset::Oidc;
        }
    }

    /// Whether the provider has a quirk.
    pub fn has(&self, quirk: Quirk) -> bool {
        self.quirks.contains(&quirk)
    }

    /// Replaces a preset that contradicts the issuer, in two cases: Google's issuer with another
    /// preset, and the GitHub preset where it does not fit.
    ///
    /// An Entra ID issuer with a plain preset is left alone: the Entra preset uses a different
    /// subject claim, which would break the links between its users and local accounts.
    pub fn correct_preset(&mut self) {
        let known = Preset::for_issuer(&self.issuer);
        if known == Some(Preset::Google) && self.preset != Preset::Google {
            self.preset = Preset::Google;
            // At Google, only the claim `hd` proves a domain, so rules for `email_domain` are
            // rewritten.
            for admitted in &mut self.admits {
                if let Some(domain) = admitted.strip_prefix("email_domain=") {
                    *admitted = Preset::Google.domain(domain);
                }
            }
        } else if self.preset == Preset::Github && (known.is_some() || self.client_id.is_empty()) {
            // The GitHub preset fits neither another well-known issuer, nor a provider for
            // workloads (no client id): their tokens need signing keys, which GitHub's login does
            // not have.
            self.preset = known.unwrap_or(Preset::Oidc);
        }
    }

    /// Whether the provider is Entra ID, with whichever preset.
    pub(super) fn is_entra(&self) -> bool {
        self.preset == Preset::Entra || ENTRA_HOSTS.contains(&host(&self.issuer))
    }

    /// Checks the settings against each other. Admins can also edit single attributes, so each use
    /// repeats this.
    pub fn check(&self) -> Result<(), Error> {
        if self.issuer.is_empty() && self.preset != Preset::Entra {
            return invalid("the identity provider's issuer is missing");
        }
        if self.preset == Preset::Entra && self.tenant().is_none() {
            return invalid(
                "Entra ID needs the id of one tenant, which is a UUID; `common` and `organizations` would admit every tenant",
            );
        }
        if !is_protected(&self.issuer) || self.issuer.contains('?') {
            return invalid(
                "the issuer must begin with https://, unless it is on this host, and must not have a query",
            );
        }
        if self.issuer.contains("/.well-known/") {
            return invalid("the issuer is the part of the URL before /.well-known/");
        }
        if self.creates && self.admits.is_empty() {
            return invalid(
                "an identity provider that creates users needs a restriction: a domain, an organization or another \
                 claim",
            );
        }
        if self.preset == Preset::Google && self.restricts("email_domain") {
            return invalid(
                "at Google, an email address does not prove membership in a domain; admit users by \
                 hd=DOMAIN instead",
            );
        }
        // `complete` adds a `tid` rule for Entra ID, so rules alone do not show that such a
        // provider is meant for users.
        let restricts_users = !self.admits.is_empty() && self.preset != Preset::Entra;
        let is_for_users = self.creates || !self.links_by.is_empty() || restricts_users;
        if is_for_users && self.client_id.is_empty() {
            return invalid(
                "users cannot log in without a client id; to restrict a workload, use its subject instead",
            );
        }
        if !self.keys.is_empty() {
            if !self.client_id.is_empty() {
                return invalid(
                    "stored keys are only for workloads; an identity provider with a client id publishes its own keys",
                );
            }
            KeySet::parse(self.keys.as_bytes())?;
        }
        Ok(())
    }

    /// The tenant id in the issuer; `None` unless the preset is Entra, even if [`Self::is_entra`].
    pub(super) fn tenant(&self) -> Option<&str> {
        if self.preset != Preset::Entra {
            return None;
        }
        tenant(&self.issuer)
    }

    /// Whether a token or a response with this `iss` names the provider.
    pub fn is_issuer(&self, claimed: &str) -> bool {
        if claimed == self.issuer {
            return true;
        }
        // Google may leave out the scheme, and GitHub adds a path.
        if self.preset == Preset::Google {
            let without_scheme = self.issuer.split_once("://").map(|(_, host)| host);
            return without_scheme == Some(claimed);
        }
        self.preset == Preset::Github && claimed.strip_suffix("/login/oauth") == Some(self.base())
    }

    /// Whether `admits` has a rule for this claim.
    fn restricts(&self, claim: &str) -> bool {
        let mut rules = self.admits.iter().filter_map(|rule| rule.split_once('='));
        rules.any(|(name, _)| name == claim)
    }

    /// The issuer without a slash at its end.
    pub(super) fn base(&self) -> &str {
        self.issuer.trim_end_matches('/')
    }

    /// All scopes that a login asks for.
    pub(super) fn all_scopes(&self) -> Vec<&str> {
        let mut scopes = Vec::new();
        if self.preset == Preset::Github {
            // GitHub has scopes of its own instead of those of OpenID Connect.
            scopes.push("user:email");
            scopes.extend(self.restricts("organisation").then_some("read:org"));
        } else {
            scopes.push("openid");
            scopes.extend((!self.has(Quirk::NoProfileScope)).then_some("profile"));
            scopes.extend((!self.has(Quirk::NoEmailScope)).then_some("email"));
        }
        for scope in &self.scopes {
            if !scopes.contains(&scope.as_str()) {
                scopes.push(scope);
            }
        }
        scopes
    }
}

/// The host, with any port, in `scheme://host/path`; empty if there is none.
fn host(issuer: &str) -> &str {
    issuer.split('/').nth(2).unwrap_or_default()
}

/// The tenant id in an issuer that ends with `/TENANT/v2.0`; `None` unless it is a UUID.
fn tenant(issuer: &str) -> Option<&str> {
    let (_, tenant) = issuer.strip_suffix("/v2.0")?.rsplit_once('/')?;
    let is_uuid = tenant.split('-').map(str::len).eq([8, 4, 4, 4, 12])
        && tenant
            .bytes()
            .all(|byte| byte.is_ascii_hexdigit() || byte == b'-');
    is_uuid.then_some(tenant)
}

/// Whether others on the network cannot read or change a request to this URL: it uses HTTPS, or
/// HTTP to a loopback address. User info and unusual characters are rejected.
pub(super) fn is_protected(url: &str) -> bool {
    let (scheme, rest) = url.split_once("://").unwrap_or_default();
    let authority = rest.split(['/', '?']).next().unwrap_or_default();
    let host = match authority.rsplit_once(':') {
        Some((host, port)) if port.bytes().all(|byte| byte.is_ascii_digit()) => host,
        Some(_) | None => authority,
    };
    let is_local = host == "localhost"
        || host
            .trim_matches(['[', ']'])
            .parse()
            .is_ok_and(|ip: IpAddr| ip.is_loopback());
    let has_safe_chars = url
        .bytes()
        .all(|byte| byte.is_ascii_graphic() && !b"#\\\"<>".contains(&byte));
    has_safe_chars
        && !host.is_empty()
        && !authority.contains('@')
        && (scheme == "https" || (scheme == "http" && is_local))
}
