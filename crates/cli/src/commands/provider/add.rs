//! `quorid provider create` and `modify`: add a provider, or change the given settings of one.

use std::path::{Path, PathBuf};

use clap::{
    Args,
    builder::{PossibleValue, PossibleValuesParser},
};
use quorid_admin::{model::names::Names, providers::find};
use quorid_api::{AccountName, AttributeEdit, ProviderSettings, Read, UpdateAccount};
use quorid_directory::{PROVIDER_QUIRK, providers::Permission};
use quorid_service::providers::{Preset, Quirk, redirect_uri};

use super::show::Output;
use crate::shared::{
    context::Context,
    errors::{CommandFailure, CommandResult, IntoCommandFailure as _},
    expectation::{self, Expectation},
    files::read_file,
    password,
    terminal::escape,
};

const USERS_HEADING: &str = "Users";

#[derive(Args, Debug)]
pub(crate) struct AddArgs {
    /// Name of the identity provider, used as the last part of the redirect URI
    name: String,
    /// Type of identity provider [default: detected from a well-known issuer or from the name, or
    /// else oidc]
    #[arg(long, hide_possible_values = false, value_parser = PossibleValuesParser::new(Preset::ALL.map(Preset::as_str)))]
    preset: Option<String>,
    /// Issuer URL: the part before /.well-known/openid-configuration [default: from the preset]
    #[arg(long, value_name = "URL")]
    issuer: Option<String>,
    /// Your Entra ID tenant ID, instead of --issuer
    #[arg(long, value_name = "UUID", conflicts_with = "issuer")]
    tenant: Option<String>,
    /// Client ID issued by the identity provider; without a client ID, only workloads can use the
    /// provider
    #[arg(long, value_name = "ID")]
    client_id: Option<String>,
    /// File with the client secret
    #[arg(long, value_name = "FILE")]
    secret_file: Option<PathBuf>,
    /// Name on the login page [default: from the preset]
    #[arg(long, value_name = "TEXT")]
    display_name: Option<String>,
    /// Additional scope to request, such as groups; may be given more than once
    #[arg(long = "scope", value_name = "NAME")]
    scopes: Vec<String>,
    /// Nonstandard behavior of the identity provider; may be given more than once
    #[arg(long = "quirk", value_name = "NAME", hide_possible_values = false, value_parser = quirk_names())]
    quirks: Vec<String>,
    /// File with the identity provider's JSON Web Key Set, for workloads whose issuer the servers
    /// cannot reach
    #[arg(long, value_name = "FILE")]
    keys_file: Option<PathBuf>,
    /// Allow only users from this domain; may be given more than once
    #[arg(long = "domain", value_name = "DOMAIN", help_heading = USERS_HEADING)]
    domains: Vec<String>,
    /// Allow only members of this organization (GitHub) or group (other identity providers); may be
    /// given more than once
    #[arg(long = "organization", value_name = "NAME", help_heading = USERS_HEADING)]
    organisations: Vec<String>,
    /// Allow only users with this claim; may be given more than once
    #[arg(long = "admit", value_name = "CLAIM=VALUE", help_heading = USERS_HEADING)]
    admits: Vec<String>,
    /// Create an account when an allowed user first logs in
    #[arg(long, help_heading = USERS_HEADING)]
    create_accounts: bool,
    /// Let users created by this identity provider also log in with their own password, passkey or
    /// token
    #[arg(long, help_heading = USERS_HEADING)]
    allow_local_logins: bool,
    /// Also allow guest users of the Entra ID tenant
    #[arg(long, help_heading = USERS_HEADING)]
    allow_guests: bool,
    /// Mark the usernames of new users as confirmed, so that they can have SSH keys; use only if
    /// users cannot choose their own username at the identity provider
    #[arg(long, help_heading = USERS_HEADING)]
    confirm_names: bool,
    /// Link a login to the existing user whose external ID equals the value of CLAIM. CLIENT is the
    /// SCIM client that assigned the external IDs
    #[arg(long, value_name = "CLAIM=CLIENT", help_heading = USERS_HEADING)]
    link_by: Option<String>,
    /// Value of the amr claim that satisfies MFA in Quorid, such as mfa; may be given more than
    /// once
    #[arg(long = "trust-amr", value_name = "VALUE", help_heading = USERS_HEADING)]
    trusted_amr: Vec<String>,
}

fn quirk_names() -> PossibleValuesParser {
    PossibleValuesParser::new(
        Quirk::ALL.map(|quirk| PossibleValue::new(quirk.as_str()).help(quirk.effect())),
    )
}

impl AddArgs {
    /// The issuer from `--issuer` or `--tenant`.
    fn given_issuer(&self) -> Option<String> {
        let tenant_issuer = self.tenant.as_deref().map(Preset::tenant_issuer);
        self.issuer.clone().or(tenant_issuer)
    }

    /// Chooses the preset to store: `--preset`, or else that of a new well-known issuer, the stored
    /// one, or the one that the name suggests. An unchanged issuer does not override the stored
    /// preset, because existing links to users depend on it.
    fn preset(&self, stored: &ProviderSettings) -> Preset {
        let issuer = self.given_issuer();
        let new_issuer = issuer.filter(|issuer| *issuer != stored.issuer);
        self.preset
            .as_deref()
            .and_then(Preset::parse)
            .or(new_issuer.as_deref().and_then(Preset::for_issuer))
            .or(Preset::parse(&stored.preset))
            .or(Preset::for_name(&self.name))
            .unwrap_or_default()
    }

    fn permission_edits(&self, names: &Names) -> Vec<AttributeEdit> {
        [
            (Permission::LocalLogins, self.allow_local_logins),
            (Permission::Guests, self.allow_guests),
            (Permission::Names, self.confirm_names),
        ]
        .into_iter()
        .filter(|(_, is_given)| *is_given)
        .map(|(permission, _)| names.by_number(permission.attribute()))
        .map(|attribute| AttributeEdit::replace(attribute, ["true".to_owned()]))
        .collect()
    }

    /// Returns the stored settings, overridden by the given options.
    fn merge_into(
        self,
        stored: ProviderSettings,
        preset: Preset,
    ) -> CommandResult<ProviderSettings> {
        if self.tenant.is_some() && preset != Preset::Entra {
            return Err(CommandFailure::usage("only Entra ID uses --tenant").hint("--preset entra"));
        }
        let issuer = self.given_issuer();
        let keys = self.keys_file.as_deref().map(read_keys).transpose()?;
        let domains = self.domains.iter().map(|domain| preset.domain(domain));
        let organizations = self.organisations.iter();
        let organizations = organizations.map(|name| preset.organisation(name));
        // Each of these options becomes a `CLAIM=VALUE` rule for who may log in.
        let mut admits: Vec<_> = domains.chain(organizations).chain(self.admits).collect();
        // Replace only the rules for the given claims, so that a new domain does not lift a
        // restriction to an organization.
        let claim = |rule: &str| rule.split('=').next().map(|claim| claim.trim().to_owned());
        let is_replaced = |old: &str| admits.iter().any(|new| claim(new) == claim(old));
        let mut kept = stored.admits;
        kept.retain(|old| !is_replaced(old));
        admits.extend(kept);
        let given_or_stored =
            |given: Vec<String>, stored| if given.is_empty() { stored } else { given };
        Ok(ProviderSettings {
            name: self.name,
            label: self.display_name.unwrap_or(stored.label),
            preset: preset.as_str().to_owned(),
            issuer: issuer.unwrap_or(stored.issuer),
            client_id: self.client_id.unwrap_or(stored.client_id),
            scopes: given_or_stored(self.scopes, stored.scopes),
            admits,
            creates: self.create_accounts || stored.creates,
            links_by: self.link_by.unwrap_or(stored.links_by),
            trusted_amr: given_or_stored(self.trusted_amr, stored.trusted_amr),
            keys: keys.unwrap_or(stored.keys),
        })
    }
}

fn read_keys(path: &Path) -> CommandResult<String> {
    let error_prefix = format!("cannot read the keys in `{}`", path.display());
    let text = read_file(path).or_failure(CommandFailure::input, &error_prefix)?;
    // Reject an empty file, because empty keys would turn on discovery.
    if text.trim().is_empty() {
        return Err(CommandFailure::input(format!(
            "{error_prefix}: the file is empty"
        )));
    }
    Ok(text)
}

/// Creates or modifies a provider. `expected` says whether it must be new or must exist.
pub(super) async fn add(
    mut args: AddArgs,
    expected: Expectation,
    context: &Context,
) -> CommandResult {
    args.name.make_ascii_lowercase();
    let secret = password::from_optional_file(args.secret_file.as_deref())?;
    let quorid_issuer = context.client.sso().await?.issuer;
    if quorid_issuer.is_empty() {
        return Err(CommandFailure::usage(
            "identity providers need single sign-on, which is not set up",
        )
        .hint("quorid sso init --help"));
    }
    let existing = match expected {
        Expectation::Existing => Some(find(&args.name, &context.client).await?),
        Expectation::New => {
            let found = context.client.providers(Some(&args.name)).await?;
            // An empty name lists all providers, so it is no sign of a duplicate.
            if !args.name.is_empty() && !found.is_empty() {
                return Err(expectation::exists("provider", &args.name));
            }
            None
        }
    };
    let stored = existing
        .as_ref()
        .and_then(|provider| provider.settings.clone())
        .unwrap_or_default();
    let preset = args.preset(&stored);
    // Called with only a name, the command explains how to register Quorid at the provider.
    if existing.is_none() && args.client_id.is_none() && args.given_issuer().is_none() {
        return Err(explain_registration(preset, &quorid_issuer, &args.name));
    }
    let former_issuer = stored.issuer.clone();
    // Permissions and quirks are attributes of the provider's service account, so they are set by a
    // second request after the settings are saved.
    let names = Names::read(&context.client, Read::Linearizable).await?;
    let mut edits = args.permission_edits(&names);
    if !args.quirks.is_empty() {
        let attribute = names.by_number(PROVIDER_QUIRK);
        edits.push(AttributeEdit::add(attribute, args.quirks.clone()));
    }
    let settings = args.merge_into(stored, preset)?;
    // An empty secret keeps the stored one.
    let secret = secret.as_ref().map_or("", |secret| secret.reveal().trim());
    let saved = if existing.is_some() {
        context.client.save_provider(settings, secret).await?
    } else {
        context.client.create_provider(settings, secret).await?
    };
    if !edits.is_empty() {
        let update = UpdateAccount {
            edits,
            ..UpdateAccount::of(AccountName::meant_by(&saved.id))
        };
        context.client.update_account(update).await?;
    }
    let output = Output::read(saved, &names, context).await?;
    if let Some(existing) = &existing
        && existing.links > 0
        && former_issuer != output.settings().issuer
    {
        context.out.warn(&format!(
            "{} linked accounts work only with the previous issuer, {}",
            existing.links,
            escape(&former_issuer)
        ));
    }
    let done = if existing.is_some() {
        "updated"
    } else {
        "created"
    };
    let name = output.settings().name;
    let summary = format!("{done} identity provider {}", escape(&name));
    context.show(&output, format!("{summary}\n\n{}", output.to_text()))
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
