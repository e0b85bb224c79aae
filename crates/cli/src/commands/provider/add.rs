//! `quorid provider create` and `modify`.

use clap::Args;
use quorid_admin::{
    json::Json,
    providers::{find, keep_other_claims},
};
use quorid_api::{
    Provider,
    proto::{CreateProviderRequest, UpdateProviderRequest},
};
use quorid_service::providers::{Preset, redirect_uri};

use super::show;
use crate::shared::{
    context::Context,
    errors::{CommandFailure, CommandResult},
    expectation,
    flags::Flags,
    terminal::escape,
};

#[derive(Args, Debug)]
pub(crate) struct SaveArgs<F: Args> {
    /// Name of the identity provider, used as the last part of the redirect URI
    name: String,
    #[command(flatten)]
    flags: F,
}

pub(super) async fn create(
    args: SaveArgs<Flags<CreateProviderRequest>>,
    context: &Context,
) -> CommandResult {
    let (mut request, _) = args.flags.read()?;
    let name = args.name.to_ascii_lowercase();
    let quorid_issuer = context.client.sso().await?.issuer;
    if quorid_issuer.is_empty() {
        let why = "identity providers need single sign-on, which is not set up";
        return Err(CommandFailure::usage(why).hint("quorid sso init --help"));
    }
    // An empty name lists all providers, so it is no sign of a duplicate.
    if !name.is_empty() && !context.client.providers(Some(&name)).await?.is_empty() {
        return Err(expectation::exists("provider", &name));
    }
    let provider = request.provider.get_or_insert_default();
    let settings = provider.settings.get_or_insert_default();
    if settings.client_id.is_empty() && settings.issuer.is_empty() && provider.tenant.is_empty() {
        let preset = Preset::parse(&settings.preset).or(Preset::for_name(&name));
        return Err(explain_registration(
            preset.unwrap_or_default(),
            &quorid_issuer,
            &name,
        ));
    }
    settings.name = name;
    report("created", &context.client.call(request).await?, context)
}

pub(super) async fn modify(
    args: SaveArgs<Flags<UpdateProviderRequest>>,
    context: &Context,
) -> CommandResult {
    let (mut request, given) = args.flags.read()?;
    let stored = find(&args.name.to_ascii_lowercase(), &context.client).await?;
    let old = stored.settings.unwrap_or_default();
    let provider = request.provider.get_or_insert_default();
    let settings = provider.settings.get_or_insert_default();
    settings.name = old.name;
    let replaced = args.flags.replaced();
    let adds_to = |list: &str| !replaced.iter().any(|name| name == list);
    if !settings.admits.is_empty() {
        // Unlike the API's list, `--admit` replaces only the rules for the claims that it names.
        let preset = Preset::parse(&old.preset).unwrap_or_default();
        settings.admits.extend(
            provider
                .domains
                .drain(..)
                .map(|domain| preset.domain(&domain)),
        );
        settings.admits.extend(
            provider
                .organisations
                .drain(..)
                .map(|name| preset.organisation(&name)),
        );
        if adds_to("admits") {
            keep_other_claims(&mut settings.admits, &old.admits);
        }
    }
    if !provider.quirks.is_empty() && adds_to("quirks") {
        provider.quirks.extend(stored.quirks);
    }
    request.update_mask = Some(given);
    request.etag = stored.etag;
    let saved = context.client.call(request).await?;
    if stored.links > 0
        && saved
            .settings
            .as_ref()
            .is_some_and(|new| new.issuer != old.issuer)
    {
        context.out.warn(&format!(
            "{} linked accounts work only with the previous issuer, {}",
            stored.links, old.issuer
        ));
    }
    report("updated", &saved, context)
}

fn report(done: &str, provider: &Provider, context: &Context) -> CommandResult {
    let name = provider.settings.clone().unwrap_or_default().name;
    let rows = show::rows(provider).to_text();
    let text = format!("{done} identity provider {}\n\n{rows}", escape(&name));
    context.show(&Json(provider), text)
}

/// The failure that tells how to register Quorid at the provider, and which options to add.
fn explain_registration(preset: Preset, quorid_issuer: &str, name: &str) -> CommandFailure {
    let why = format!(
        "the identity provider needs a client ID. {} Its redirect URI is {}",
        preset.registration(),
        redirect_uri(quorid_issuer, name)
    );
    let issuer_option = match preset {
        Preset::Oidc | Preset::Adfs | Preset::Okta | Preset::Keycloak => " --issuer URL",
        Preset::Entra => " --tenant UUID",
        Preset::Google | Preset::Gitlab | Preset::Github => "",
    };
    let hint = format!("the same command with{issuer_option} --client-id ID --secret-file FILE");
    CommandFailure::usage(why).hint(hint)
}
