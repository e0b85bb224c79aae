//! The options of a target, shared by the API, files and the console.

use quorid_directory::{
    AttributeNumber, SCIM_ADOPTS, SCIM_BRAKES_CREATION, SCIM_CLIENT_ID, SCIM_DELETES, SCIM_LACKS,
    SCIM_SCOPE, SCIM_TOKEN_ADDRESS, SCIM_USER_NAME, Schema, WEBHOOK_EVENTS,
    provisioning::{Feature, UserName},
};
use quorid_presets::SCIM_PRESETS;

use crate::{Error, Result, model::names::builtin_row};

/// Values of `user_name`: each in the manual's words, and as it is stored.
const USER_NAMES: [(&str, &str); 2] = [("username", "login_name"), ("email", "mail")];

/// Options of a SCIM target. Each is an attribute of its app.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct ScimOptions {
    /// A known app, whose `userName` format and request types are used. Implies `brake_creation`.
    pub preset: Option<String>,
    /// Whether the app's active users and groups are taken over if their names match.
    pub adopt: bool,
    /// Whether users and groups are deleted from the app once they can no longer be restored.
    pub delete: bool,
    /// Attribute to send as `userName`.
    pub user_name: Option<String>,
    /// Whether only users are sent.
    pub no_groups: bool,
    /// SCIM features that are never used.
    pub lacks: Vec<String>,
    /// Whether creating many users at once needs approval too.
    pub brake_creation: bool,
    /// OAuth token URL. The secret is then the client secret.
    pub token_address: Option<String>,
    /// Client ID at the token URL.
    pub client_id: Option<String>,
    /// Scopes of the access tokens.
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
            .map(stored_user_name)
            .or(needs_email.then(|| UserName::Mail.into()));
        // The SCIM features that are never used: those of the preset, `no_groups` and `lacks`.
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

/// Checks the types of events that a webhook subscribes to, and returns them as they are stored.
pub(crate) fn event_types(names: &[String]) -> Result<Vec<String>> {
    let (_, values) = attribute(WEBHOOK_EVENTS, names.iter().map(String::as_str))?;
    Ok(values)
}

fn stored_user_name(name: &str) -> &str {
    let found = USER_NAMES.iter().find(|(standard, _)| *standard == name);
    found.map_or(name, |&(_, stored)| stored)
}

pub(super) fn standard_user_name(name: &str) -> &str {
    let found = USER_NAMES.iter().find(|(_, stored)| *stored == name);
    found.map_or(name, |&(standard, _)| standard)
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

#[cfg(test)]
mod tests {
    use quorid_api::proto::CreateTargetRequest;
    use quorid_directory::events::EventKind;

    use super::*;
    use crate::json::shape::Object;

    #[test]
    fn the_api_offers_every_preset() {
        let request = Object::for_message::<CreateTargetRequest>();
        let ui = request.field("preset").and_then(|field| field.ui.clone());
        assert_eq!(
            ui.expect("a flag").choice,
            SCIM_PRESETS.map(|preset| preset.name)
        );
    }

    #[test]
    fn the_api_offers_every_type_of_events_but_changes() {
        let target = Object::for_message::<quorid_api::Receiver>();
        let ui = target.field("events").and_then(|field| field.ui.clone());
        let offered = event_types(&ui.expect("a flag").choice).expect("valid types");
        assert_eq!(offered.len(), EventKind::ALL.len() - 1);
        assert!(event_types(&["change".to_owned()]).is_err());
    }
}
