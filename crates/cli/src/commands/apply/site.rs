//! The parts of a file that concern the whole directory: single sign-on, attributes and settings.

use std::{collections::BTreeSet, fs};

use quorid_api::{AttributeDefinition, ChangeSsoRequest, NewAttribute, SettingChange};
use quorid_directory::{AttributeNumber, Schema};

use super::{Document, difference::Difference, document::SsoEntry};
use crate::{
    commands::{cluster::settings, factor::LoginRequirementWarnings, schema},
    shared::{
        context::Context,
        entry::Values,
        errors::{CommandFailure, CommandResult, IntoCommandFailure as _},
    },
};

/// A change of the whole directory.
pub(super) struct Step {
    pub(super) difference: Difference,
    place: String,
    request: Request,
}

enum Request {
    Sso(ChangeSsoRequest),
    Attribute(AttributeDefinition),
    Settings(Vec<SettingChange>),
}

impl Step {
    pub(super) async fn execute(&self, context: &Context) -> CommandResult {
        let client = &context.client;
        let done = match &self.request {
            Request::Sso(change) => client.change_sso(change.clone()).await.map(drop),
            Request::Attribute(attribute) => client
                .add_attribute(NewAttribute {
                    attribute: attribute.clone(),
                    request_id: None,
                })
                .await
                .map(drop),
            Request::Settings(changes) => {
                let warnings = LoginRequirementWarnings::of_settings(context, changes).await;
                client
                    .change_settings(changes.clone(), None)
                    .await
                    .map(|_| warnings.print(context.out))
            }
        };
        done.map_err(|error| CommandFailure::from(error).after(&self.place))?;
        self.difference.show(true, "", context)
    }
}

/// Compares single sign-on. Fails if the file needs it, and neither it nor the directory has an issuer.
pub(super) async fn sso(document: &Document, context: &Context) -> CommandResult<Option<Step>> {
    let is_needed = document.sso.is_some()
        || document.app.len() + document.provider.len() + document.receiver.len() > 0;
    if !is_needed {
        return Ok(None);
    }
    let stored = context.client.sso().await?;
    let (place, entry) = document.sso.as_ref().map_or(
        (
            "the file",
            &SsoEntry {
                issuer: None,
                name: None,
                accent: None,
                logo: None,
            },
        ),
        |it| (&it.place, &it.value),
    );
    let issuer = entry
        .issuer
        .as_deref()
        .map_or(stored.issuer.as_str(), |it| it.trim_end_matches('/'));
    if issuer.is_empty() {
        let failure = CommandFailure::input("single sign-on is not set up").after(place);
        return Err(
            failure.hint("issuer = \"https://id.example.org\" under [sso], or quorid sso init")
        );
    }
    if !["", issuer].contains(&stored.issuer.as_str()) {
        let failure = CommandFailure::input(format!(
            "this cluster has the issuer {}; is the file for another one?",
            stored.issuer
        ));
        return Err(failure
            .after(place)
            .hint(format!("quorid sso init {issuer} --replace")));
    }
    let logo = entry.logo.as_ref().map(|it| {
        fs::read(it).or_failure(
            CommandFailure::input,
            format!("{place}: cannot read `{}`", it.display()),
        )
    });
    let change = ChangeSsoRequest {
        issuer: if stored.issuer.is_empty() { issuer } else { "" }.to_owned(),
        name: entry.name.clone().filter(|it| it.trim() != stored.name),
        color: entry
            .accent
            .clone()
            .filter(|it| !it.eq_ignore_ascii_case(&stored.color)),
        logo: logo.transpose()?.filter(|it| *it != stored.logo),
        ..ChangeSsoRequest::default()
    };
    let fields = [
        ("name", change.name.is_some()),
        ("accent", change.color.is_some()),
        ("logo", change.logo.is_some()),
    ];
    let fields = fields
        .into_iter()
        .filter(|it| it.1)
        .map(|it| it.0.to_owned())
        .collect();
    let difference = Difference::of("single sign-on", "", stored.issuer.is_empty(), fields);
    Ok(difference.map(|difference| Step {
        difference,
        place: place.to_owned(),
        request: Request::Sso(change),
    }))
}

/// Returns the attributes to add, and the schema with them.
pub(super) fn attributes(
    document: &Document,
    stored: &Schema,
) -> CommandResult<(Vec<Step>, Schema)> {
    let (mut steps, mut schema) = (Vec::new(), stored.clone());
    for entry in &document.attribute {
        let (row, place) = (AttributeDefinition::from(&entry.value), entry.place.clone());
        let refuse = |why: String| {
            CommandFailure::input(format!("{place}: attribute `{}`: {why}", row.name))
        };
        let definition = schema::definition(row.clone()).map_err(refuse)?;
        match schema
            .by_name(&row.name)
            .ok()
            .filter(|it| it.number.is_site_attribute())
        {
            Some(present) if *present == definition.clone().numbered(present.number) => {}
            Some(_) => {
                return Err(refuse(
                    "it exists with another definition, which cannot be changed".to_owned(),
                ));
            }
            None => {
                let last = schema
                    .rows()
                    .iter()
                    .map(|it| it.number.0)
                    .max()
                    .unwrap_or_default();
                schema = schema.with(definition.numbered(AttributeNumber(last.max(999) + 1)));
                let difference =
                    Difference::of("attribute", &row.name, true, Vec::new()).expect("it is new");
                steps.push(Step {
                    difference,
                    place,
                    request: Request::Attribute(row),
                });
            }
        }
    }
    Ok((steps, schema))
}

/// The names of the attributes that these steps add.
pub(super) fn added_attributes(steps: &[Step]) -> BTreeSet<String> {
    let added = steps
        .iter()
        .filter(|it| matches!(it.request, Request::Attribute(_)));
    added.map(|it| it.difference.name.clone()).collect()
}

/// Compares the settings. They change in one request.
pub(super) async fn settings(
    document: &Document,
    context: &Context,
) -> CommandResult<Option<Step>> {
    if document.settings.is_empty() {
        return Ok(None);
    }
    let (known, mut changes, mut place) =
        (context.client.settings().await?, Vec::new(), String::new());
    for (name, entry) in &document.settings {
        let text = if let Values::Flag(flag) = entry.value {
            u8::from(flag).to_string()
        } else {
            entry.value.texts().join(",")
        };
        let value = settings::parse(name, &text, &known).map_err(|it| it.after(&entry.place))?;
        if let Ok(setting) = quorid_directory::DirectorySetting::parse(name) {
            quorid_directory::SettingChange::new(setting, Some(value))
                .or_failure(CommandFailure::input, &entry.place)?;
        }
        if known.iter().any(|it| it.name == *name && it.value != value) {
            changes.push(SettingChange {
                name: name.clone(),
                value: Some(value),
            });
            place.clone_from(&entry.place);
        }
    }
    let difference = Difference::of(
        "settings",
        "",
        false,
        changes.iter().map(|it| it.name.clone()).collect(),
    );
    Ok(difference.map(|difference| Step {
        difference,
        place,
        request: Request::Settings(changes),
    }))
}
