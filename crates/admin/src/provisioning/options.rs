//! The options of a SCIM target, shared by the CLI, files and the console.

use clap::{Args, builder::PossibleValuesParser};
use quorid_directory::{
    AttributeNumber, SCIM_ADOPTS, SCIM_BRAKES_CREATION, SCIM_CLIENT_ID, SCIM_DELETES, SCIM_LACKS,
    SCIM_SCOPE, SCIM_TOKEN_ADDRESS, SCIM_USER_NAME, Schema,
    provisioning::{Feature, UserName},
};
use quorid_presets::SCIM_PRESETS;

use crate::{Error, Result, model::names::builtin_row};

/// Options of a SCIM receiver. Each is an attribute of its app.
#[derive(Args, Debug, Default, PartialEq, Eq)]
#[group(id = "scim_options", conflicts_with = "webhook")]
pub struct ScimOptions {
    /// Use the userName format and request types that this app expects; implies --limit-creations
    #[arg(long, value_name = "NAME", value_parser = PossibleValuesParser::new(SCIM_PRESETS.map(|preset| preset.name)))]
    pub preset: Option<String>,
    /// Take over the active users and groups that already exist in the app, if their names match
    #[arg(long)]
    pub adopt: bool,
    /// Delete users and groups from the app once they can no longer be restored in Quorid
    #[arg(long)]
    pub delete: bool,
    /// Attribute to send as userName [default: mail if the app has subject=mail, otherwise
    /// login_name]
    #[arg(long, value_name = "ATTRIBUTE", value_parser = ["login_name", "mail"])]
    pub user_name: Option<String>,
    /// Send only users, not groups
    #[arg(long)]
    pub no_groups: bool,
    /// Never use this SCIM feature, such as patch or member_filter; may be repeated
    #[arg(long = "unsupported", value_name = "FEATURE")]
    pub lacks: Vec<String>,
    /// Also require approval before creating many users at once, using the same threshold as for
    /// deactivations
    #[arg(long = "limit-creations")]
    pub brake_creation: bool,
    /// Get access tokens from this OAuth token URL; the secret is then the client secret
    #[arg(long = "token-url", value_name = "URL")]
    pub token_address: Option<String>,
    /// OAuth client ID for --token-url
    #[arg(long, value_name = "ID")]
    pub client_id: Option<String>,
    /// Scope of the access tokens; may be repeated
    #[arg(long, value_name = "NAME")]
    pub scope: Vec<String>,
}

impl ScimOptions {
    /// Checks the options, and returns the values of each of their attributes.
    pub(crate) fn attributes(&self) -> Result<Vec<(AttributeNumber, Vec<String>)>> {
        let preset = self.preset.as_deref().map(|name| {
            let known = SCIM_PRESETS.iter().find(|preset| preset.name == name);
            let names = SCIM_PRESETS.map(|preset| preset.name).join(", ");
            known.ok_or_else(|| {
                Error::invalid(format!("there is no such preset; choose one of {names}"))
            })
        });
        let preset = preset.transpose()?;
        let uses_oauth =
            self.token_address.is_some() || self.client_id.is_some() || !self.scope.is_empty();
        if uses_oauth && (self.token_address.is_none() || self.client_id.is_none()) {
            return Err(Error::invalid(
                "OAuth needs both a token URL and a client ID",
            ));
        }
        let needs_email = preset.is_some_and(|preset| preset.needs_email);
        let user_name = self
            .user_name
            .as_deref()
            .or(needs_email.then(|| UserName::Mail.into()));
        // The SCIM features that are never used: those that the preset, `--no-groups` or
        // `--unsupported` rules out.
        let lacks = preset
            .into_iter()
            .flat_map(|preset| preset.lacks.iter().copied());
        let lacks = lacks.chain(self.no_groups.then(|| Feature::Groups.as_str()));
        let lacks = lacks.chain(self.lacks.iter().map(String::as_str));
        let flag = |is_set: bool| is_set.then_some("true");
        let limits_creations = self.brake_creation || preset.is_some();
        Ok(vec![
            attribute(SCIM_ADOPTS, flag(self.adopt))?,
            attribute(SCIM_DELETES, flag(self.delete))?,
            attribute(SCIM_USER_NAME, user_name)?,
            attribute(SCIM_LACKS, lacks)?,
            attribute(SCIM_BRAKES_CREATION, flag(limits_creations))?,
            attribute(SCIM_TOKEN_ADDRESS, self.token_address.as_deref())?,
            attribute(SCIM_CLIENT_ID, self.client_id.as_deref())?,
            attribute(SCIM_SCOPE, self.scope.iter().map(String::as_str))?,
        ])
    }
}

/// Parses the values of an attribute. Returns it with their normal forms, sorted and distinct.
fn attribute<'a>(
    number: AttributeNumber,
    texts: impl IntoIterator<Item = &'a str>,
) -> Result<(AttributeNumber, Vec<String>)> {
    let row = builtin_row(Schema::builtin(), number);
    let mut values = Vec::new();
    for text in texts {
        let value = row
            .syntax
            .parse(text)
            .map_err(|why| Error::invalid(format!("{}: {why}", row.name)))?;
        values.push(value.to_string());
    }
    values.sort();
    values.dedup();
    Ok((number, values))
}
