//! Sends the clients and providers of a migration.

use std::time::UNIX_EPOCH;

use quorid_api::{Client, Password};
use quorid_directory::{
    CLIENT_ALIAS, DISABLED, FeatureLevel, OPEN_TO, PresentedToken, REDIRECT_URI, access::EVERYBODY,
};
use quorid_formats::keycloak::{self, Provider, Secret};

use super::{Migration, NAME, baseline::Baseline, matching::Match, values::Wanted};
use crate::{
    Change, Result,
    document::{
        directory::{Directory, Kind, Stored},
        file::ProviderEntry,
        providers::Saving,
        secrets::Secrets,
    },
    names::usual_name,
};

/// Key of a baseline for the time at which the client secret expires.
const SECRET_END: &str = "end of the secret";
/// Key of a baseline for the issuer of a provider, and those whom it admits.
const ADMISSION: &str = "admission";

impl Migration<'_> {
    /// Returns the changes. `warnings` gets the reasons why the client is closed, or needs a new
    /// secret.
    pub(super) async fn send_client(
        &self,
        source: &keycloak::Client,
        found: &Match,
        client: &Client,
        warnings: &mut Vec<String>,
    ) -> Result<Vec<Change>> {
        let name = &found.name;
        let stored = self.stored(found);
        let mut last = stored.map_or_else(Baseline::default, |stored| {
            self.baseline(stored)
                .unwrap_or_else(|| self.former_baseline(source, stored))
        });
        let mut wanted = Wanted::new(Kind::Service, name, &source.record);
        wanted.values.extend(
            source
                .alias
                .iter()
                .filter(|alias| *alias != name)
                .map(|alias| (CLIENT_ALIAS, vec![alias.clone()])),
        );
        wanted.close(source, &mut last);
        let was_disabled = stored.is_some_and(|stored| self.directory.is_set(stored, DISABLED));
        if !source.restrictions.is_empty() {
            let reasons = source.restrictions.join(", and ");
            warnings.push(if was_disabled || !last.has(usual_name(DISABLED), "true") {
                format!("is disabled, because {reasons}; once you have restricted access to it in Quorid, run: \
                    quorid enable {name}")
            } else {
                format!("was enabled in Quorid, although {reasons}")
            });
        }
        if let Some(stored) = stored.filter(|stored| self.baseline(stored).is_none()) {
            let is_kept = |uri: &&String| {
                !last.has(usual_name(REDIRECT_URI), uri)
                    && !source.record.values(REDIRECT_URI).contains(uri)
            };
            let kept = self
                .directory
                .values(stored, REDIRECT_URI)
                .iter()
                .filter(is_kept);
            warnings.extend(kept.map(|uri| {
                format!("keeps the redirect URI `{uri}`, which Keycloak does not list")
            }));
        }
        let secret = match &source.secret {
            Secret::Known(text, _) => Some(Password::from(text.as_str())),
            Secret::None | Secret::Hidden => None,
        };
        let mut secrets = Secrets::read(client, stored, secret.as_ref()).await?;
        let lifetime_s = self.settle_secret(
            source,
            &mut secrets,
            (&last, &mut wanted.facts),
            name,
            warnings,
        );
        let mut object = self.merged(wanted, stored, &last)?;
        // Keycloak admits every user of the realm. Later runs leave the access to the admins.
        if stored.is_none()
            && source.has_logins
            && self.options.level >= FeatureLevel::SAFE_DEFAULTS
        {
            let open_to = self.directory.schema.by_number(OPEN_TO);
            object.set(
                open_to.expect("the attribute is built in"),
                &[EVERYBODY.to_owned()],
            )?;
        }
        // A revocation changes the etag.
        let after: Directory;
        let mut stored = stored;
        if !client.is_dry_run() && !secrets.outdated.is_empty() {
            secrets.revoke_outdated(client).await?;
            after = Directory::read(client).await?;
            stored = found.id().and_then(|id| after.by_id(id));
        }
        let mut changes = self
            .send(
                &object,
                stored,
                client,
                self.waits_for_deletion(source) || self.has_renames(),
            )
            .await?;
        changes.extend((!secrets.are_equal()).then(|| Change::without_values("secret")));
        if !client.is_dry_run()
            && let Some(mut request) = secrets.addition(name, secret.as_ref())
        {
            request.lifetime_s = lifetime_s;
            request.allow_short = self.options.allows_short_secrets;
            client.import_client_secret_with(request).await?;
        }
        Ok(changes)
    }

    /// Decides which secrets are added and revoked. Returns the lifetime of a new one in seconds,
    /// or 0 if it has no end.
    fn settle_secret(
        &self,
        source: &keycloak::Client,
        secrets: &mut Secrets,
        (last, next): (&Baseline, &mut Baseline),
        name: &str,
        warnings: &mut Vec<String>,
    ) -> u64 {
        if let Secret::Known(_, end_s) = &source.secret {
            next.add(SECRET_END, &end_s.unwrap_or_default().to_string());
        }
        let is_replaced = !secrets.generated.is_empty()
            && secrets.outdated.is_empty()
            && secrets.present.is_none();
        let (text, end_s) = match &source.secret {
            Secret::Known(text, end_s) if !is_replaced => (text, *end_s),
            Secret::None => return 0,
            Secret::Known(..) | Secret::Hidden => {
                *secrets = Secrets::default();
                return 0;
            }
        };
        let now_s = self
            .options
            .now
            .duration_since(UNIX_EPOCH)
            .unwrap_or_default()
            .as_secs();
        let was_accepted = secrets.present.is_some();
        let end = end_s.unwrap_or_default().to_string();
        let has_expired = end_s.is_some_and(|end_s| end_s <= now_s);
        let has_other_end = !last.has(SECRET_END, &end)
            && (end_s.is_some() || last.has(NAME, &source.record.source_name));
        if has_expired || has_other_end {
            secrets.outdated.extend(secrets.present.take());
            secrets.is_missing = !has_expired;
        }
        if has_expired {
            warnings.push(format!(
                "needs a new secret, because the original has expired: quorid app secret {name}"
            ));
        } else if !PresentedToken::can_be_chosen(text) {
            let least = PresentedToken::CHOSEN_CHARS_MIN;
            let is_kept = self.options.allows_short_secrets || was_accepted && !secrets.is_missing;
            secrets.is_missing &= is_kept;
            warnings.push(if is_kept {
                format!("has a secret that can be guessed; replace it soon: quorid app secret {name}")
            } else {
                format!("needs a new secret, because the original has fewer than {least} characters: quorid app \
                    secret {name}; or keep it with --short-secrets")
            });
        }
        end_s.map_or(0, |end_s| end_s.saturating_sub(now_s))
    }

    /// Admins decide later whom a provider admits, and whether it creates accounts. So its settings
    /// stay until Keycloak has another client id, issuer or domain.
    pub(super) async fn send_provider(
        &self,
        source: &Provider,
        found: &Match,
        client: &Client,
    ) -> Result<Vec<Change>> {
        let present = client.providers(Some(&found.name)).await?.pop();
        let mut settings = source.settings.clone();
        settings.name.clone_from(&found.name);
        let stored = self.stored(found);
        let last = stored.and_then(|stored| self.baseline(stored));
        let mut wanted = Wanted::new(Kind::Service, &found.name, &source.record);
        let admission = format!("{} {}", settings.issuer, settings.admits.join(" "));
        wanted.facts.add(ADMISSION, &admission);
        let is_unchanged = last
            .as_ref()
            .is_none_or(|last| last.has(ADMISSION, &admission));
        let kept = present
            .as_ref()
            .and_then(|provider| provider.settings.clone());
        let kept = kept.filter(|kept| kept.client_id == settings.client_id && is_unchanged);
        let entry = ProviderEntry {
            secret: Some(Password::from(source.secret.as_str())),
            ..kept.unwrap_or(settings).into()
        };
        let saving = Saving::new(&entry, present.as_ref())?;
        let mut changes = saving
            .as_ref()
            .map(|saving| saving.changes.clone())
            .unwrap_or_default();
        let saved: Directory;
        let mut stored: Option<&Stored> = stored;
        if !client.is_dry_run()
            && let Some(saving) = saving
        {
            saving.send(client).await?;
            saved = Directory::read(client).await?;
            stored = saved.get(Kind::Service, &found.name);
        }
        let object = self.merged(wanted, stored, &last.unwrap_or_default())?;
        changes.extend(self.send(&object, stored, client, false).await?);
        Ok(changes)
    }
}
