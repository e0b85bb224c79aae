//! Sends the clients and providers of a migration.
//!
//! `source` is the record in Keycloak, and `client` is the API client. `previous` is the
//! *baseline*: the values that the last run has set, as opposed to those of an admin.

use std::time::UNIX_EPOCH;

use quorid_api::{Client, Password};
use quorid_directory::{
    CLIENT_ALIAS, DISABLED, FeatureLevel, OPEN_TO, PresentedToken, REDIRECT_URI, TOKEN_FORMAT,
    access::EVERYBODY, client::KEYCLOAK,
};
use quorid_formats::keycloak::{self, Provider, Secret};

use super::{
    Migration,
    baseline::Baseline,
    matching::Match,
    values::{Spec, has_new_restriction},
};
use crate::{
    Change, Result,
    document::{
        directory::{Directory, Kind, StoredObject},
        providers::ProviderUpdate,
        secrets::Secrets,
    },
    model::names::{builtin_row, default_name},
};

/// Baseline key for the expiry of the client secret.
const SECRET_EXPIRY: &str = "end of the secret";
/// Baseline key for a provider's issuer and admission rules.
const ADMISSION: &str = "admission";

impl Migration<'_> {
    /// Returns the changes. `warnings` gets the reasons why the client is disabled, or needs a new
    /// secret.
    pub(super) async fn send_client(
        &self,
        source: &keycloak::Client,
        matched: &Match,
        client: &Client,
        warnings: &mut Vec<String>,
    ) -> Result<Vec<Change>> {
        let name = &matched.name;
        let stored = self.stored(matched);
        let mut previous = stored.map_or_else(Baseline::default, |stored| {
            self.baseline(stored)
                .unwrap_or_else(|| self.legacy_baseline(source, stored))
        });
        let mut spec = Spec::new(Kind::Service, name, &source.record);
        if let Some(alias) = &source.alias
            && alias != name
        {
            spec.values.insert(CLIENT_ALIAS, vec![alias.clone()]);
        }
        spec.apply_restrictions(source);
        // A new restriction overrides an admin who has enabled the client: without `disabled` in
        // the baseline, the merge takes it for a new value of the source, and sets it again.
        if has_new_restriction(source, &previous) {
            previous.remove(default_name(DISABLED), "true");
        }
        // Warn about what affects access: restrictions, and redirect URIs that are kept.
        let was_disabled = stored.is_some_and(|stored| self.directory.is_set(stored, DISABLED));
        if !source.restrictions.is_empty() {
            let reasons = source.restrictions.join(", and ");
            // If the baseline has `disabled` but the service is enabled, an admin has enabled it,
            // and it stays so.
            warnings.push(if was_disabled || !previous.has(default_name(DISABLED), "true") {
                format!("is disabled, because {reasons}; once you have restricted access to it in Quorid, run: \
                    quorid service enable {name}")
            } else {
                format!("was enabled in Quorid, although {reasons}")
            });
        }
        // Without a stored baseline (before version 0.4), a URI may be an admin's, so it is kept
        // with a warning.
        if let Some(stored) = stored.filter(|stored| self.baseline(stored).is_none()) {
            for uri in self.directory.values(stored, REDIRECT_URI) {
                if !previous.has(default_name(REDIRECT_URI), uri)
                    && !source.record.values(REDIRECT_URI).contains(uri)
                {
                    warnings.push(format!(
                        "keeps the redirect URI `{uri}`, which Keycloak does not list"
                    ));
                }
            }
        }
        // Compare the secret in Keycloak with the stored ones.
        let secret = match &source.secret {
            Secret::Known(text, _) => Some(Password::from(text.as_str())),
            Secret::None | Secret::Hidden => None,
        };
        let mut secrets = Secrets::read(client, stored, secret.as_ref()).await?;
        if let Secret::Known(_, expiry_s) = &source.secret {
            let expiry = expiry_s.unwrap_or_default().to_string();
            spec.facts.add(SECRET_EXPIRY, &expiry);
        }
        let lifetime_s = self.plan_secret(source, &mut secrets, &previous, name, warnings);
        let mut object = self.merged_object(spec, stored, &previous)?;
        // Keycloak admits every user of the realm. Later runs leave the access to the admins.
        if stored.is_none()
            && source.has_logins
            && self.options.level >= FeatureLevel::SAFE_DEFAULTS
        {
            let open_to = builtin_row(&self.directory.schema, OPEN_TO);
            object.set(open_to, &[EVERYBODY.to_owned()])?;
        }
        // Revoking a secret changes the service's etag, so read the service again afterwards.
        let reloaded: Directory;
        let mut stored = stored;
        if !client.is_dry_run() && !secrets.outdated.is_empty() {
            secrets.revoke_outdated(client).await?;
            reloaded = Directory::read(client).await?;
            stored = matched.id().and_then(|id| reloaded.by_id(id));
        }
        // A dry run cannot validate a client that depends on a deletion or a rename.
        let depends_on_earlier_step = self.waits_for_deletion(source) || self.has_renames();
        let mut changes = if client.is_dry_run() && depends_on_earlier_step {
            self.describe(&object, stored)
        } else {
            self.send(&object, stored, client).await?
        };
        changes.extend((!secrets.is_up_to_date()).then(|| Change::without_values("secret")));
        if !client.is_dry_run()
            && let Some(mut request) = secrets.addition(name, secret.as_ref())
        {
            // The API takes 0 for a secret that never expires.
            request.lifetime_s = lifetime_s.unwrap_or(0);
            request.allow_short = self.options.allows_short_secrets;
            client.import_client_secret(request).await?;
        }
        Ok(changes)
    }

    /// Decides which secrets are added and revoked. Returns the lifetime of a new one in seconds,
    /// if it expires.
    ///
    /// In `secrets`, `current` is the stored secret that equals Keycloak's, the `outdated` ones
    /// will be revoked, and `is_missing` means that Keycloak's will be imported.
    fn plan_secret(
        &self,
        source: &keycloak::Client,
        secrets: &mut Secrets,
        previous: &Baseline,
        name: &str,
        warnings: &mut Vec<String>,
    ) -> Option<u64> {
        // An admin has replaced the migrated secret with a generated one.
        let is_replaced = !secrets.generated.is_empty()
            && secrets.outdated.is_empty()
            && secrets.current.is_none();
        let (text, expiry_s) = match &source.secret {
            Secret::Known(text, expiry_s) if !is_replaced => (text, *expiry_s),
            // The client no longer has a secret, so the `outdated` ones are revoked.
            Secret::None => return None,
            Secret::Known(..) | Secret::Hidden => {
                // The secret was replaced, or the export hides it: add and revoke nothing.
                *secrets = Secrets::default();
                return None;
            }
        };
        let unix_time = self.options.now.duration_since(UNIX_EPOCH);
        let now_s = unix_time.unwrap_or_default().as_secs();
        let was_stored = secrets.current.is_some();
        let expiry = expiry_s.unwrap_or_default().to_string();
        let has_expired = expiry_s.is_some_and(|expiry_s| expiry_s <= now_s);
        // If Keycloak has no expiry, remove a stored one only if a run has recorded the baseline.
        // A baseline that was reconstructed for version 0.3 has no expiry either way, so a stored
        // one may be an admin's. Only a recorded baseline has the token format.
        let is_baseline_recorded = previous.has(default_name(TOKEN_FORMAT), KEYCLOAK);
        let had_expiry = is_baseline_recorded && secrets.has_expiry;
        let expiry_changed =
            !previous.has(SECRET_EXPIRY, &expiry) && (expiry_s.is_some() || had_expiry);
        // Revoke the stored secret. Unless it has expired, import it again with its new expiry.
        if has_expired || expiry_changed {
            secrets.outdated.extend(secrets.current.take());
            secrets.is_missing = !has_expired;
        }
        if has_expired {
            warnings.push(format!(
                "needs a new secret, because the original has expired: quorid app secret {name}"
            ));
        } else if !PresentedToken::can_be_chosen(text) {
            // A weak secret is imported only with `--short-secrets`. A stored one stays, unless it
            // was revoked above.
            let min_chars = PresentedToken::CHOSEN_CHARS_MIN;
            let is_kept = self.options.allows_short_secrets || (was_stored && !secrets.is_missing);
            if !is_kept {
                secrets.is_missing = false;
            }
            warnings.push(if is_kept {
                format!("has a secret that can be guessed; replace it soon: quorid app secret {name}")
            } else {
                format!("needs a new secret, because the original has fewer than {min_chars} characters: quorid app \
                    secret {name}; or keep it with the short_secrets option")
            });
        }
        expiry_s.map(|expiry_s| expiry_s.saturating_sub(now_s))
    }

    /// Sends a provider. Admins may later change whom it admits and whether it creates accounts, so
    /// its stored settings are kept until the client id, issuer or domain changes in Keycloak.
    pub(super) async fn send_provider(
        &self,
        source: &Provider,
        matched: &Match,
        client: &Client,
    ) -> Result<Vec<Change>> {
        let current = client.providers(Some(&matched.name)).await?.pop();
        let mut settings = source.settings.clone();
        settings.name.clone_from(&matched.name);
        let stored = self.stored(matched);
        let previous = stored.and_then(|stored| self.baseline(stored));
        let mut spec = Spec::new(Kind::Service, &matched.name, &source.record);
        let admission = format!("{} {}", settings.issuer, settings.admits.join(" "));
        spec.facts.add(ADMISSION, &admission);
        let is_same_admission = previous
            .as_ref()
            .is_none_or(|previous| previous.has(ADMISSION, &admission));
        let stored_settings = current
            .as_ref()
            .and_then(|provider| provider.settings.clone());
        let kept =
            stored_settings.filter(|old| old.client_id == settings.client_id && is_same_admission);
        // Keycloak has no equivalent of the permissions and quirks, so they stay as they are.
        let mut provider = current.clone().unwrap_or_default();
        provider.settings = Some(kept.unwrap_or(settings));
        let secret = Password::from(source.secret.as_str());
        let update = ProviderUpdate::new(&provider, Some(&secret), current.as_ref())?;
        let mut changes = update
            .as_ref()
            .map(|update| update.changes.clone())
            .unwrap_or_default();
        // Saving the provider creates or changes its service account, so read that again.
        let reloaded: Directory;
        let mut stored: Option<&StoredObject> = stored;
        if !client.is_dry_run()
            && let Some(update) = update
        {
            update.send(client).await?;
            reloaded = Directory::read(client).await?;
            stored = reloaded.get(Kind::Service, &matched.name);
        }
        let object = self.merged_object(spec, stored, &previous.unwrap_or_default())?;
        changes.extend(self.send(&object, stored, client).await?);
        Ok(changes)
    }
}
