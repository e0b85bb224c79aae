//! `quorid app add`: registers one app, and prints its settings.

use clap::{Args, builder::PossibleValuesParser};
use quorid_api::Read;

use super::{
    plan::{ExistingAppUpdateMode, SsoAppChangePlan},
    presets::PRESETS,
    record::AllowedGroupsByApp,
    settings::{self, SsoAppSettingsOutput},
    spec::AppSpec,
};
use crate::{context::CliClientAndOutput, errors::CommandResult};

#[derive(Args, Debug)]
pub(crate) struct AddAppArgs {
    /// Name of the app, which becomes its client id
    name: String,
    /// Program with known redirect URIs and settings [default: the one that the app is named after]
    #[arg(long, hide_possible_values = false, value_parser = preset_names())]
    preset: Option<String>,
    /// Address under which people open the app, such as https://git.example.org
    #[arg(long)]
    url: Option<String>,
    /// Address to which the browser returns after a login to the app; may be given more than once
    #[arg(long = "redirect-uri", value_name = "URI")]
    redirect_uris: Vec<String>,
    /// Address to which the browser returns after a logout from the app; may be given more than
    /// once
    #[arg(long = "logout-uri", value_name = "URI")]
    logout_uris: Vec<String>,
    /// Address at which the servers notify the app that a user's session has ended
    #[arg(long = "logout-notice", value_name = "URL")]
    logout_notice_address: Option<String>,
    /// Group whose members may open the app; may be given more than once [default: everybody may]
    #[arg(long = "group", value_name = "GROUP_NAME")]
    groups: Vec<String>,
    /// Give the app no client secret, because it cannot keep one: programs on phones, desktops and in browsers
    #[arg(long)]
    public: bool,
    /// Ask people before the app gets their data
    #[arg(long)]
    consent: bool,
    /// Name of the app for people [default: the name of the preset]
    #[arg(long, value_name = "TEXT")]
    display_name: Option<String>,
    /// Time for which the app's ID tokens are valid, from 1m to 24h [default: 1h, or that of the preset]
    #[arg(long, value_name = "TIME")]
    id_token_lifetime: Option<String>,
    /// Algorithm that signs the app's tokens: RS256 or ES256 [default: RS256]
    #[arg(long, value_name = "NAME")]
    signing_algorithm: Option<String>,
    /// Change nothing, and print what would be done
    #[arg(long)]
    dry_run: bool,
}

fn preset_names() -> PossibleValuesParser {
    PossibleValuesParser::new(PRESETS.iter().map(|preset| preset.name))
}

impl AddAppArgs {
    fn spec(self) -> AppSpec {
        AppSpec {
            name: self.name,
            preset: self.preset,
            url: self.url,
            redirect_uris: self.redirect_uris,
            logout_uris: self.logout_uris,
            logout_notice_address: self.logout_notice_address,
            groups: Some(self.groups),
            public: self.public.then_some(true),
            consent: self.consent.then_some(true),
            display_name: self.display_name,
            id_token_lifetime: self.id_token_lifetime,
            signing_algorithm: self.signing_algorithm,
        }
    }
}

pub(super) async fn run(args: AddAppArgs, context: &CliClientAndOutput) -> CommandResult {
    let dry_run = args.dry_run;
    let issuer = settings::issuer(context).await?;
    let access = AllowedGroupsByApp::read(context, Read::Linearizable).await?;
    let plan =
        SsoAppChangePlan::new(args.spec(), ExistingAppUpdateMode::Add, &access, context).await?;
    if dry_run {
        return plan.validate(context).await?.show(&plan, context);
    }
    let app = plan.execute(context).await?;
    SsoAppSettingsOutput::new(&issuer, &plan, app).show(context)
}
