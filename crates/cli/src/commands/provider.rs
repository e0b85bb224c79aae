//! `quorid provider`: manages identity providers for users and workloads, and users' links to them.

mod add;
mod show;

use std::process::ExitCode;

use clap::{Args, Subcommand};
use quorid_admin::providers::find;
use quorid_api::{
    Read,
    proto::{
        CreateProviderRequest, DeleteProviderRequest, ListProviderLinksRequest,
        RemoveProviderLinkRequest, TestProviderRequest, UpdateProviderRequest,
    },
};
use quorid_service::providers::{Preset, untestable_reason};
use serde_json::json;

use self::add::SaveArgs;
use crate::shared::{
    context::Context,
    errors::{Cause, CommandFailure, CommandResult},
    flags::Flags,
    options::ConnectionOptions,
    run::{ClientArgs, NoArgs, client},
    terminal::escape,
};

const CREATE_EXAMPLES: &str = "\
Examples:
  quorid provider create google              prints what to register at Google
  quorid provider create google --client-id ID --secret-file secret --domain example.org --create-accounts
  quorid provider create entra --tenant TENANT_ID --client-id ID --secret-file secret --link-by oid=provisioning
  quorid provider create partner --issuer https://id.partner.example --client-id ID --secret-file secret
  quorid provider create k8s --issuer https://kubernetes.default.svc --keys-file jwks.json  for workloads

Accounts are never linked by a matching email address.";

const MODIFY_EXAMPLES: &str = "\
Examples:
  quorid provider modify google --secret-file new-secret

Only the settings you specify are changed. --quirk adds to the current list, and --admit keeps the rules for other claims.
To replace either list, pass '' first, as in --admit '' --admit groups=staff. `quorid service disable NAME` disables an
identity provider.";

const LIST_EXAMPLES: &str = "\
Examples:
  quorid provider list
  quorid provider list --output json | jq -r .redirect_uri";

const SHOW_EXAMPLES: &str = "\
Examples:
  quorid provider show google";

const TEST_EXAMPLES: &str = "\
Examples:
  quorid provider test google                the client secret is tested only by an actual login";

const DELETE_EXAMPLES: &str = "\
Examples:
  quorid provider delete google              `quorid restore google` brings it back with its links, but not its secret";

const LINKS_EXAMPLES: &str = "\
Examples:
  quorid provider links ana";

const UNLINK_EXAMPLES: &str = "\
Examples:
  quorid provider unlink google ana          also revokes her sessions";

#[derive(Debug, Subcommand)]
pub(crate) enum ProviderCommand {
    /// Creates an identity provider
    #[command(after_help = CREATE_EXAMPLES)]
    Create(Box<ClientArgs<SaveArgs<Flags<CreateProviderRequest>>>>),
    /// Changes the settings of an identity provider
    #[command(after_help = MODIFY_EXAMPLES)]
    Modify(Box<ClientArgs<SaveArgs<Flags<UpdateProviderRequest>>>>),
    /// Lists the identity providers with their state
    #[command(after_help = LIST_EXAMPLES)]
    List(ClientArgs<NoArgs>),
    /// Shows a provider's settings and who can log in without it
    #[command(after_help = SHOW_EXAMPLES)]
    Show(ClientArgs<NameArgs>),
    /// Tests that the leader can get a provider's endpoints and keys
    #[command(after_help = TEST_EXAMPLES)]
    Test(ClientArgs<NameArgs>),
    /// Deletes an identity provider
    #[command(after_help = DELETE_EXAMPLES)]
    Delete(ClientArgs<NameArgs>),
    /// Lists the identity providers that a user is linked to
    #[command(after_help = LINKS_EXAMPLES)]
    Links(ClientArgs<UserArgs>),
    /// Unlinks a user from an identity provider
    #[command(after_help = UNLINK_EXAMPLES)]
    Unlink(ClientArgs<UnlinkArgs>),
}

#[derive(Args, Debug)]
pub(crate) struct NameArgs {
    /// Name of the identity provider
    name: String,
}

#[derive(Args, Debug)]
pub(crate) struct UserArgs {
    /// Username, email address or UUID of the user
    #[arg(value_name = "USERNAME")]
    login_name: String,
}

#[derive(Args, Debug)]
pub(crate) struct UnlinkArgs {
    /// Name of the identity provider, or its UUID if it was deleted
    provider: String,
    #[command(flatten)]
    user: UserArgs,
}

impl ProviderCommand {
    pub(crate) fn run(self, outer: ConnectionOptions) -> ExitCode {
        match self {
            Self::Create(c) => client(outer, *c, add::create),
            Self::Modify(c) => client(outer, *c, add::modify),
            Self::List(c) => client(outer, c, show::list),
            Self::Show(c) => client(outer, c, show::show),
            Self::Test(c) => client(outer, c, test),
            Self::Delete(c) => client(outer, c, remove),
            Self::Links(c) => client(outer, c, show::links),
            Self::Unlink(c) => client(outer, c, unlink),
        }
    }
}

async fn test(NameArgs { name }: NameArgs, context: &Context) -> CommandResult {
    let provider = find(&name, &context.client).await?;
    let settings = provider.settings.unwrap_or_default();
    let request = TestProviderRequest { name: name.clone() };
    let error = context.client.call(request).await?.error;
    if !error.is_empty() {
        return Err(CommandFailure::check_failed(Cause::ProviderFailed, error));
    }
    let preset = Preset::parse(&settings.preset).unwrap_or_default();
    let untestable = untestable_reason(preset, &settings.keys);
    let result = match untestable {
        Some(why) => format!("its settings are valid, but nothing was fetched: {why}"),
        None => "the leader fetched its endpoints and keys".to_owned(),
    };
    let json = json!({"name": name, "passed": true, "fetched": untestable.is_none()});
    context.show(&json, format!("{}: {result}", escape(&name)))
}

async fn remove(NameArgs { name }: NameArgs, context: &Context) -> CommandResult {
    let provider = find(&name, &context.client).await?;
    let request = DeleteProviderRequest {
        name: provider.id,
        ..DeleteProviderRequest::default()
    };
    context.client.call(request).await?;
    let name = escape(&name);
    if provider.links > 0 {
        context.out.warn(&format!(
            "{} users were linked to this identity provider, and need another login method; to undo this: quorid \
             restore {name}",
            provider.links
        ));
    }
    let text = format!("deleted identity provider {name}");
    context.report("removed", &name, text)
}

async fn unlink(args: UnlinkArgs, context: &Context) -> CommandResult {
    let UnlinkArgs { provider, user } = args;
    let client = &context.client;
    let account = context.user(&user.login_name).await?;
    let name = escape(&user.login_name);
    let request = ListProviderLinksRequest {
        account: account.to_string(),
        read: Some(client.read_options(Read::Linearizable)),
    };
    let links = client.call(request).await?.links;
    // A link to a deleted provider has an empty name, which an empty argument must not match.
    let is_named = |key: &str| !provider.is_empty() && key.eq_ignore_ascii_case(&provider);
    let link = links
        .iter()
        .find(|link| is_named(&link.provider) || is_named(&link.provider_id));
    let Some(link) = link else {
        let why = format!("{name} is not linked to `{provider}`");
        let failure = CommandFailure::not_found(Cause::NoProvider, why);
        return Err(failure.hint(format!("quorid provider links {name}")));
    };
    let request = RemoveProviderLinkRequest {
        account: account.to_string(),
        provider_id: link.provider_id.clone(),
    };
    client.call(request).await?;
    let text = format!("unlinked {name} from {provider}, and revoked the user's sessions");
    context.report("unlinked", &user.login_name, text)
}
