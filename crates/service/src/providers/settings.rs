//! The operations of admins: listing, saving and testing providers.

use quorid_directory::{
    APP_NAME, AttributeEdit, AttributeNumber, DirectoryObject, EditAction, FeatureLevel,
    LOGIN_NAME, ObjectId, ObjectKind, ObjectSelector, Operation, PROVIDER_ADMITS,
    PROVIDER_CLIENT_ID, PROVIDER_CREATES, PROVIDER_ISSUER, PROVIDER_KEYS, PROVIDER_LINK,
    PROVIDER_LINKS_BY, PROVIDER_PRESET, PROVIDER_QUIRK, PROVIDER_SCOPE, PROVIDER_TRUSTED_AMR,
    RequestId, Revision, Schema, TokenId, TokenSelector,
    providers::{Link, Permission, Step},
};
use strum::IntoStaticStr;

use super::{Error, Preset, Provider, Providers, SECRET, Settings, invalid};
use crate::{AtRevision, Caller, ChangeRequest, CreateRequest, hide_fingerprint};

const MANAGING: &str = "managing providers";
const SECRET_BYTES_MAX: usize = 2_048;

/// Whether a provider is in use.
#[derive(Debug, Clone, PartialEq, Eq, IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum State {
    /// The login page offers it, and its workloads get tokens.
    Active,
    /// It has no client id, so only its workloads use it.
    WorkloadsOnly,
    /// It has a client id, but no secret yet.
    NoSecret,
    /// Its service account is disabled or has expired.
    Disabled,
    /// Its attributes contradict each other, for this reason.
    Invalid(String),
}

impl State {
    /// Name in the API and on the command line.
    #[must_use]
    pub fn as_str(&self) -> &'static str {
        self.into()
    }

    /// Text for admins.
    #[must_use]
    pub fn explanation(&self) -> &str {
        match self {
            Self::Active => "it is shown on the login page",
            Self::WorkloadsOnly => "it has no client id, so only workloads use it",
            Self::NoSecret => "users cannot log in until it has a client secret",
            Self::Disabled => "no user or workload can authenticate with it",
            Self::Invalid(why) => why,
        }
    }
}

/// A provider, as admins see it.
#[derive(Debug, Clone)]
pub struct Status {
    /// Id of its service account.
    pub id: ObjectId,
    /// Version of its service account.
    pub version: Revision,
    /// Its settings.
    pub settings: Settings,
    /// The restrictions that an admin has lifted.
    pub permissions: Vec<Permission>,
    /// Whether it is in use.
    pub state: State,
    /// The redirect URI to register there.
    pub redirect_uri: String,
    /// Fingerprint of its secret; empty if there is none, or if this server cannot decrypt it.
    pub secret_fingerprint: String,
    /// Number of linked accounts, deleted ones included, up to [`LINKS_MAX`](Self::LINKS_MAX).
    pub links: usize,
}

impl Status {
    /// Number of links at which counting stops.
    pub const LINKS_MAX: usize = 10_000;
}

/// Conditions for saving a provider.
#[derive(Debug, Clone, Copy, Default)]
pub struct SaveOptions {
    /// Whether the request fails if the name is taken, instead of replacing the provider.
    pub creates: bool,
    /// If set, a change is rejected unless the provider has this version.
    pub expected_version: Option<Revision>,
    /// Request id of the last command.
    pub request: Option<RequestId>,
}

impl SaveOptions {
    /// The request id of the command that stores the settings. If a secret follows, a creation gets
    /// an id of its own, so that a retry completes it.
    fn settings_request(self, secret_follows: bool) -> Option<RequestId> {
        let last = self.request?;
        if !secret_follows {
            return Some(last);
        }
        self.creates.then(|| {
            RequestId::from_key(&format!("creation of {last}")).expect("the text is short")
        })
    }
}

impl Providers<'_> {
    /// Lists all providers, or the one with this name.
    pub async fn list(
        self,
        caller: &Caller,
        name: Option<&str>,
    ) -> Result<AtRevision<Vec<Status>>, Error> {
        self.service.read_as_admin(caller, MANAGING).await?;
        let is_read_only = self.service.permissions().is_read_only(caller).await?;
        let view = self.service.node.read()?;
        let providers = match name {
            Some(name) => Provider::find(&view, name)?.into_iter().collect(),
            None => Provider::all(&view)?,
        };
        let mut statuses: Vec<_> = providers
            .into_iter()
            .map(|provider| self.status(provider))
            .collect::<Result<_, _>>()?;
        if is_read_only {
            for status in &mut statuses {
                hide_fingerprint(&mut status.secret_fingerprint);
            }
        }
        Ok(AtRevision::read_from(&view, statuses)?)
    }

    /// Adds a provider, or replaces all settings of the one with this name. A new issuer must be
    /// reachable before anything is stored. An empty `secret` keeps the stored one, unless the
    /// issuer changes.
    ///
    /// `permissions` also decides what happens to the quirks (workarounds for a provider's
    /// deviations from the standard):
    ///
    /// - `Some`: it replaces the stored permissions, and the given quirks replace the stored ones.
    /// - `None`: the stored permissions stay, and the given quirks are added to the stored ones.
    pub async fn save(
        self,
        caller: &Caller,
        mut settings: Settings,
        permissions: Option<&[Permission]>,
        secret: &str,
        options: SaveOptions,
    ) -> Result<AtRevision<Status>, Error> {
        let service = self.service;
        let admin = service
            .permissions()
            .authorize_admin(caller, MANAGING)
            .await?;
        // Quorid's own issuer encrypts the secret. `settings.issuer` is the provider's URL.
        let own_issuer = self.issuer()?;
        settings.complete();
        let mut edits = settings_edits(&settings)?;
        settings.check()?;
        service.read_barrier(caller).await?;
        let stored = if options.creates {
            None
        } else {
            Provider::find(&service.node.read()?, &settings.name)?
        };
        if let Some(permissions) = permissions {
            edits.extend(permission_edits(stored.as_ref(), permissions)?);
        } else if let Some(stored) = &stored {
            // The stored quirks come first, followed by the new ones.
            settings.quirks.retain(|quirk| !stored.settings.has(*quirk));
            settings.quirks.splice(..0, stored.settings.quirks.clone());
        }
        // Edit the quirks only if they change, because even clearing the attribute requires its
        // feature level.
        let stored_quirks = stored
            .as_ref()
            .map_or(&[][..], |provider| &provider.settings.quirks);
        if settings.quirks != stored_quirks {
            let names = settings.quirks.iter().map(|quirk| quirk.as_str());
            edits.push(edit(PROVIDER_QUIRK, names)?);
        }
        let request = options.settings_request(!secret.is_empty());
        let creation = |edits| CreateRequest {
            request,
            ..CreateRequest::new(ObjectKind::Service, edits)
        };
        if options.creates {
            // A name that is taken is reported first, and without contacting the provider.
            service
                .objects()
                .create(&trial(caller), creation(edits.clone()))
                .await?;
        }
        // The stored secret counts only if the issuer stays the same, because it must not be sent
        // to another one.
        let has_secret = stored.as_ref().is_some_and(|stored| {
            stored.secret.is_some() && stored.settings.issuer == settings.issuer
        });
        check_secret(&settings, secret, has_secret)?;
        let needs_fetch = stored
            .as_ref()
            .is_none_or(|stored| changes_fetch(&stored.settings, &settings));
        if needs_fetch {
            // Only proves that the provider is reachable; the documents are discarded.
            service.providers.fetch(&settings).await?;
        }
        // Store the settings in the provider's service account. The secret takes a second command.
        let saved = match stored {
            Some(stored) => {
                let target = ObjectSelector::AccountId(stored.account.id);
                let mut change = ChangeRequest {
                    expected_version: options.expected_version,
                    request,
                    ..ChangeRequest::new(target, edits)
                };
                // From this level on, the change itself revokes the secret.
                let is_old_level = service.node.read()?.level()? < FeatureLevel::SAFE_DEFAULTS;
                if let Some(old_secret) = &stored.secret
                    && is_old_level
                    && stored.settings.issuer != settings.issuer
                    && !caller.dry_run
                {
                    self.revoke_secret_before(caller, &change, old_secret.id)
                        .await?;
                    // The revocation has checked the version, and then changed it.
                    change.expected_version = None;
                }
                service.objects().modify(caller, change)
            }
            None => service.objects().create(caller, creation(edits)),
        };
        let saved = saved.await?;
        if caller.dry_run {
            let view = service.node.read()?;
            let mut status = self.status(Provider::read(&view, saved.value.object)?)?;
            if status.state == State::NoSecret && !secret.is_empty() {
                status.state = State::Active;
            }
            return Ok(AtRevision::read_from(&view, status)?);
        }
        if !secret.is_empty() {
            // The secret is stored in a token of the service account. It needs only a new id.
            let (token_id, _) = service.tokens().generate();
            // Another admin may have changed the issuer since the settings were stored.
            let checks_issuer = service.node.read()?.level()? >= FeatureLevel::SAFE_DEFAULTS;
            let step = Step::SetSecret {
                provider: saved.value.object.id,
                token: token_id,
                secret: service
                    .sso()
                    .encrypt(&own_issuer, SECRET, secret.as_bytes()),
                issuer: checks_issuer.then(|| settings.issuer.trim().to_owned()),
            };
            let operation = Operation::Provider(Box::new(step));
            service
                .check_growth(caller, options.request, &operation)
                .await?;
            service
                .propose_any(caller, admin, options.request, operation)
                .await?;
        }
        let view = service.node.read()?;
        let provider = Provider::find(&view, &settings.name)?.ok_or(Error::Unknown)?;
        Ok(AtRevision::read_from(&view, self.status(provider)?)?)
    }

    /// Revokes a provider's secret before `change` gives it another issuer, so that no login sends
    /// the secret there, even if the server stops before it has stored the new one.
    async fn revoke_secret_before(
        self,
        caller: &Caller,
        change: &ChangeRequest,
        secret: TokenId,
    ) -> Result<(), Error> {
        // A change that would be rejected must not cost the provider its secret.
        self.service
            .objects()
            .modify(&trial(caller), change.clone())
            .await?;
        let secret = TokenSelector::Id(secret);
        self.service.tokens().revoke(caller, secret, None).await?;
        Ok(())
    }

    /// Checks a provider's settings, and fetches its discovery document and its keys from this
    /// server.
    pub async fn test(self, caller: &Caller, name: &str) -> Result<(), Error> {
        let permissions = self.service.permissions();
        permissions.authorize_admin(caller, MANAGING).await?;
        let listed = self.list(caller, Some(name)).await?.value;
        let settings = &listed.first().ok_or(Error::Unknown)?.settings;
        settings.check()?;
        self.service.providers.fetch(settings).await.map(drop)
    }

    /// Whether a provider is in use, or else the first reason why it is not.
    pub(super) fn state(self, provider: &Provider) -> State {
        if !self.service.passwords().may_log_in(&provider.account) {
            State::Disabled
        } else if let Err(why) = provider.settings.check() {
            State::Invalid(why.to_string())
        } else if provider.settings.client_id.is_empty() {
            State::WorkloadsOnly
        } else if provider.secret.is_none() {
            State::NoSecret
        } else {
            State::Active
        }
    }

    fn status(self, provider: Provider) -> Result<Status, Error> {
        let prefix = Link::prefix(&provider.account);
        let view = self.service.node.read()?;
        let links = view.holders_with_prefix(PROVIDER_LINK, &prefix, Status::LINKS_MAX)?;
        let encrypted = provider
            .secret
            .as_ref()
            .and_then(|secret| secret.credential.as_ref());
        let secret = encrypted
            .and_then(|credential| self.issuer().ok()?.decrypt(SECRET, &credential.verifier));
        Ok(Status {
            secret_fingerprint: secret
                .map(|secret| crate::secret_fingerprint(&secret))
                .unwrap_or_default(),
            id: provider.account.id,
            version: provider.account.version,
            permissions: Permission::ALL
                .into_iter()
                .filter(|permission| permission.is_set_on(&provider.account))
                .collect(),
            state: self.state(&provider),
            redirect_uri: self
                .redirect_uri(&provider.settings.name)
                .unwrap_or_default(),
            links: links.len(),
            settings: provider.settings,
        })
    }
}

/// The same client, in a dry run.
fn trial(caller: &Caller) -> Caller {
    Caller {
        dry_run: true,
        ..caller.clone()
    }
}

/// Explains why testing a provider with this preset and these stored keys sends no request. `None`
/// if it does send one.
#[must_use]
pub fn untestable_reason(preset: Preset, keys: &str) -> Option<&'static str> {
    if preset == Preset::Github {
        Some(
            "GitHub publishes no endpoints or keys, so the settings can only be tested by logging \
            in",
        )
    } else if !keys.is_empty() {
        Some("the keys are stored in Quorid, so they can only be tested with a workload token")
    } else {
        None
    }
}

/// Runs the checks of completed settings that need neither the directory nor the provider.
pub fn check_settings(settings: &Settings) -> Result<(), Error> {
    settings_edits(settings)?;
    Ok(settings.check()?)
}

/// Whether a setting changes that decides what is fetched from the provider.
fn changes_fetch(old: &Settings, new: &Settings) -> bool {
    old.issuer != new.issuer
        || old.preset != new.preset
        || old.client_id.is_empty() != new.client_id.is_empty()
        || old.keys.is_empty() != new.keys.is_empty()
}

/// Validates a client secret. The error never contains the secret.
fn check_secret(settings: &Settings, secret: &str, is_stored: bool) -> Result<(), Error> {
    let has_client_id = !settings.client_id.is_empty();
    if has_client_id && secret.is_empty() && !is_stored {
        return invalid("the client secret is missing");
    }
    if !has_client_id && !secret.is_empty() {
        return invalid("a client secret requires a client id");
    }
    let is_printable = |byte: u8| byte == b' ' || byte.is_ascii_graphic();
    if secret.len() > SECRET_BYTES_MAX || !secret.bytes().all(is_printable) {
        return invalid("the client secret must be one line of up to 2,048 ASCII characters");
    }
    Ok(())
}

/// Reads the settings in the attributes of a provider.
pub(super) fn from_account(account: &DirectoryObject) -> Settings {
    let text = |attribute| account.text(attribute).to_owned();
    let list = |attribute| account.texts(attribute).map(str::to_owned).collect();
    let mut settings = Settings {
        name: text(LOGIN_NAME),
        label: text(APP_NAME),
        preset: Preset::parse(account.text(PROVIDER_PRESET)).unwrap_or_default(),
        issuer: text(PROVIDER_ISSUER),
        client_id: text(PROVIDER_CLIENT_ID),
        scopes: list(PROVIDER_SCOPE),
        admits: list(PROVIDER_ADMITS),
        creates: account.is_set(PROVIDER_CREATES),
        links_by: text(PROVIDER_LINKS_BY),
        trusted_amr: list(PROVIDER_TRUSTED_AMR),
        keys: text(PROVIDER_KEYS),
        quirks: account
            .texts(PROVIDER_QUIRK)
            .filter_map(|name| name.parse().ok())
            .collect(),
    };
    settings.correct_preset();
    settings
}

/// The edits for only those permissions that change, because any edit requires the attribute's
/// feature level.
fn permission_edits(
    stored: Option<&Provider>,
    permissions: &[Permission],
) -> Result<Vec<AttributeEdit>, Error> {
    let mut edits = Vec::new();
    for permission in Permission::ALL {
        let is_set = permissions.contains(&permission);
        if is_set != stored.is_some_and(|provider| permission.is_set_on(&provider.account)) {
            edits.push(edit(permission.attribute(), is_set.then_some("true"))?);
        }
    }
    Ok(edits)
}

/// The edits that store all settings except the quirks, which [`Providers::save`] adds.
fn settings_edits(settings: &Settings) -> Result<Vec<AttributeEdit>, Error> {
    // The name is a segment of the redirect URI.
    let name = &settings.name;
    if !name.starts_with(|first: char| first.is_ascii_alphanumeric())
        || !name
            .bytes()
            .all(|byte| byte.is_ascii_alphanumeric() || b"._-".contains(&byte))
    {
        return invalid(
            "the name of an identity provider must begin with a letter or a digit, and may also contain `.`, `_` and \
             `-`",
        );
    }
    // An empty text clears its attribute.
    let single = |attribute, text: &str| edit(attribute, (!text.is_empty()).then_some(text));
    let preset = (settings.preset != Preset::Oidc).then(|| settings.preset.as_str());
    Ok(vec![
        single(LOGIN_NAME, name)?,
        single(APP_NAME, &settings.label)?,
        edit(PROVIDER_PRESET, preset)?,
        single(PROVIDER_ISSUER, &settings.issuer)?,
        single(PROVIDER_CLIENT_ID, &settings.client_id)?,
        edit(PROVIDER_SCOPE, &settings.scopes)?,
        edit(PROVIDER_ADMITS, &settings.admits)?,
        edit(PROVIDER_CREATES, settings.creates.then_some("true"))?,
        single(PROVIDER_LINKS_BY, &settings.links_by)?,
        edit(PROVIDER_TRUSTED_AMR, &settings.trusted_amr)?,
        single(PROVIDER_KEYS, &settings.keys.replace('\r', ""))?,
    ])
}

/// The edit that gives an attribute these values, or clears it if there are none.
fn edit(
    attribute: AttributeNumber,
    texts: impl IntoIterator<Item = impl AsRef<str>>,
) -> Result<AttributeEdit, Error> {
    let row = Schema::builtin()
        .by_number(attribute)
        .expect("the attribute is built in");
    let mut values = Vec::new();
    for text in texts {
        let value = row.syntax.parse(text.as_ref());
        values.push(value.or_else(|why| invalid(format!("{}: {why}", row.name)))?);
    }
    let action = if values.is_empty() {
        EditAction::Clear
    } else {
        EditAction::Replace(values)
    };
    Ok(AttributeEdit { attribute, action })
}
