//! Conversion between attributes and form fields of the web console. The fields come from the
//! schema, so they include attributes that an administrator added.
//!
//! A `row` is the schema's definition of one attribute. `row.field()` is not a form field: it has
//! the label and hint of a built-in attribute, and is `None` for app options and custom attributes.
//!
//! Each form field has a hidden companion, `was-NAME`, with a fingerprint of its original value, so
//! that only changed fields become edits.

use std::collections::{BTreeMap, BTreeSet};

use quorid_directory::{
    AccountType, AttributeEdit, AttributeNumber, AttributeSyntax, AttributeValue, CLIENT_FLOW,
    DEPARTMENT, DirectoryObject, EditAction, LoginRequirement, MAIL, OauthSyntax, ObjectId,
    ObjectKind, ROLE, Role, Schema, SchemaAttribute, Section,
    access::{EVERYBODY, GROUPS},
    client::Flow,
    is_true, stored_claim,
};
use quorid_languages::Language;
use quorid_service::{Reader, ServiceError};

use crate::html::{
    forms::{FormValues, fingerprint},
    local_time::VisitorTimeZone,
    page::{FormInputType, HtmlFormField, SuggestionKind, non_empty},
    problem::{InvalidInput, sentence},
};

/// Name of the hidden form field with the time zone of the form's pickers.
pub(crate) const ZONE_FIELD: &str = "zone";

/// Error messages for invalid attribute values in a web console form.
pub(crate) type FormFieldErrors = BTreeMap<AttributeNumber, String>;

/// Rejected form of the web console. The page shows the entered values again.
pub(crate) struct RejectedForm<'a> {
    pub(crate) form: &'a FormValues,
    pub(crate) errors: FormFieldErrors,
    /// Whether another client changed the object in the meantime. If so, the page shows the current
    /// values next to the entered ones.
    pub(crate) is_conflict: bool,
    pub(crate) language: Language,
}

/// Label of an attribute on pages of the web console.
pub(crate) fn label(row: &SchemaAttribute) -> String {
    // If a custom attribute has taken a built-in attribute's name, the two must not share a label.
    if let Some(field) = row.field().filter(|field| field.name == row.name) {
        return field.label.to_owned();
    }
    label_from_name(&row.name)
}

/// Turns an identifier such as `last_day` into words.
pub(crate) fn label_from_name(name: &str) -> String {
    let name = sentence(&name.replace('_', " "));
    let name = name.trim_end_matches('.');
    name.replace("Api ", "API ")
        .replace(" api", " API")
        .replace(" pkce", " PKCE")
        .replace(" dpop", " DPoP")
}

/// Formats the values of an attribute for a web console page, one per line. References to accounts
/// are shown as usernames.
pub(crate) fn format_values(
    reader: &Reader,
    row: &SchemaAttribute,
    object: &DirectoryObject,
) -> Result<String, ServiceError> {
    let values = object.values(row.number).iter();
    let lines = values.map(|value| shown_value(reader, row, value));
    Ok(lines.collect::<Result<Vec<_>, _>>()?.join("\n"))
}

/// Like [`format_values`], with times in the visitor's time zone.
pub(crate) fn readable_values(
    reader: &Reader,
    zone: &VisitorTimeZone,
    row: &SchemaAttribute,
    object: &DirectoryObject,
) -> Result<String, ServiceError> {
    let values = format_values(reader, row, object)?;
    if row.syntax != AttributeSyntax::Time {
        return Ok(values);
    }
    let lines: Vec<_> = values.lines().map(|line| zone.format_value(line)).collect();
    Ok(lines.join("\n"))
}

/// Like [`format_values`], for one value.
pub(crate) fn shown_value(
    reader: &Reader,
    row: &SchemaAttribute,
    value: &AttributeValue,
) -> Result<String, ServiceError> {
    let text = value.to_string();
    if !row.syntax.is_reference() {
        return Ok(text);
    }
    let Ok(id) = text.parse::<ObjectId>() else {
        return Ok(text);
    };
    let kind = if row.syntax == AttributeSyntax::GroupReference {
        ObjectKind::Group
    } else {
        ObjectKind::User
    };
    Ok(reader.name_of(kind, &id)?.unwrap_or(text))
}

/// Creates the form fields for the attributes that the visitor of the web console may change.
/// `submitted` is the form that was just rejected, if any.
pub(crate) fn fields(
    reader: &Reader,
    zone: &VisitorTimeZone,
    object: &DirectoryObject,
    editable: &BTreeSet<AttributeNumber>,
    submitted: Option<&RejectedForm<'_>>,
) -> Result<Vec<HtmlFormField>, ServiceError> {
    let rows = reader.schema().rows().iter();
    let rows = rows.filter(|row| {
        editable.contains(&row.number)
            && row.kinds.contains(&object.kind)
            && row.form_position().is_some()
    });
    let fields = rows.map(|row| {
        let mut field = field(row);
        if let Some(help) = requirement_help(row, object) {
            field.help = Some(help);
        }
        if has_time_picker(row) {
            field.input = FormInputType::DateTime;
            field.help = Some(format!("Time zone: {}", zone.name()));
        }
        let current = form_value(reader, zone, row, object)?;
        field.fingerprint = Some(value_fingerprint(&current));
        field.value = current;
        if let Some(submitted) = submitted {
            show_submitted(&mut field, row, submitted);
        }
        Ok::<_, ServiceError>(field)
    });
    fields.collect()
}

/// If the visitor changed a field of a rejected form, replaces its stored value by the entered one.
/// Adds the reason why that is invalid, or else, after a conflict, a note with the stored value.
fn show_submitted(field: &mut HtmlFormField, row: &SchemaAttribute, submitted: &RejectedForm<'_>) {
    let Some(sent) = changed_value(submitted.form, row) else {
        return;
    };
    let language = submitted.language;
    if let Some(error) = submitted.errors.get(&row.number) {
        field.error = Some(error.clone());
    } else if submitted.is_conflict && sent != field.value {
        field.error = Some(match field.value.as_str() {
            "" => language.text("profile-no-value").to_owned(),
            current => language.format("profile-current-value", &[("value", current)]),
        });
    }
    field.value = sent;
}

fn has_time_picker(row: &SchemaAttribute) -> bool {
    row.syntax == AttributeSyntax::Time && row.values_max == 1
}

/// The text of an attribute in its form field.
fn form_value(
    reader: &Reader,
    zone: &VisitorTimeZone,
    row: &SchemaAttribute,
    object: &DirectoryObject,
) -> Result<String, ServiceError> {
    let text = format_values(reader, row, object)?;
    if let Some(checkboxes) = checkboxes(row) {
        // Use the order of the checkboxes, as a browser does, so that an unchanged selection comes
        // back with the same fingerprint.
        let selected = checkboxes
            .into_iter()
            .map(|(value, _)| value)
            .filter(|value| text.lines().any(|line| line == *value));
        return Ok(selected.collect::<Vec<_>>().join("\n"));
    }
    if has_time_picker(row) {
        return Ok(zone.to_picker(&text));
    }
    Ok(text)
}

/// Arranges the fields of an object's *Edit* form in sections, without those that do not apply to
/// its type.
pub(crate) fn in_sections(
    schema: &Schema,
    object: &DirectoryObject,
    fields: Vec<HtmlFormField>,
) -> Vec<HtmlFormField> {
    let mut ranked = Vec::new();
    for mut field in fields {
        let Some(row) = row_of(schema, &field) else {
            continue;
        };
        let Some((section, rank)) = row.form_position() else {
            continue;
        };
        if object.values(row.number).is_empty() && !applies_to(object, row, section) {
            continue;
        }
        // An app option or a custom attribute. `as_app_option` leaves the second unchanged.
        if row.field().is_none() {
            field = as_app_option(row, field);
        } else if row.syntax == AttributeSyntax::Flag {
            // A built-in flag becomes a checkbox. A custom flag keeps its three choices, because
            // `false` may differ from no value.
            field.input = FormInputType::Checkbox {
                is_checked: is_true(&field.value),
            };
            // This is what the browser sends if the box is selected, not the current value.
            "true".clone_into(&mut field.value);
        }
        let is_common = section == Section::Name || row.number == MAIL;
        ranked.push((rank, (!is_common).then_some(section), field));
    }
    ranked.sort_by_key(|(rank, _, _)| *rank);
    let fields = ranked
        .into_iter()
        .map(|(_, section, field)| (section, field));
    fold_sections(fields.collect())
}

/// Puts the common fields first: the required ones, and those without a section. The others follow
/// in folded sections.
pub(crate) fn fold_sections(
    mut fields: Vec<(Option<Section>, HtmlFormField)>,
) -> Vec<HtmlFormField> {
    for (section, field) in &mut fields {
        if field.is_required {
            *section = None;
        }
    }
    fields.sort_by_key(|(section, _)| *section);
    let mut previous = None;
    let folded = fields.into_iter().map(|(section, mut field)| {
        if let Some(section) = section
            && previous.replace(section) != Some(section)
        {
            field.fold(section.title());
        }
        field
    });
    folded.collect()
}

/// Whether the *Edit* form offers an attribute for which the object has no value.
fn applies_to(object: &DirectoryObject, row: &SchemaAttribute, section: Section) -> bool {
    let is_type = |account_type| AccountType::from_object(object) == Some(account_type);
    // Groups can have login requirements too, but on a service they are options of an app.
    let is_requirement = LoginRequirement::ALL
        .map(LoginRequirement::attribute)
        .contains(&row.number);
    let is_app_option = (row.field().is_none() && row.app_option().is_some())
        || (is_requirement && object.kind == ObjectKind::Service);
    if is_app_option || [Section::Login, Section::Provisioning].contains(&section) {
        is_type(AccountType::App)
    } else if section == Section::Provider {
        is_type(AccountType::Provider)
    } else {
        section != Section::Migration
    }
}

/// Gives an input the label, hint and choices that its attribute has as an option of apps.
pub(crate) fn as_app_option(row: &SchemaAttribute, mut field: HtmlFormField) -> HtmlFormField {
    let Some(option) = row.app_option() else {
        return field;
    };
    option.label.clone_into(&mut field.label);
    if !option.hint.is_empty() {
        field.help = Some(option.hint.to_owned());
    }
    if let Some([unset, set]) = option.choices {
        // A boolean attribute can be off by being absent or `false`. The choice for off keeps
        // the stored variant, so that saving the form changes nothing.
        let unset_value = if field.value == "false" { "false" } else { "" };
        field.input = FormInputType::choice(vec![(unset_value, unset), ("true", set)]);
    }
    field
}

/// The attribute that an input edits.
pub(super) fn row_of<'a>(schema: &'a Schema, input: &HtmlFormField) -> Option<&'a SchemaAttribute> {
    schema.rows().iter().find(|row| name(row) == input.name)
}

/// Help text for a flag by which a group or an app sets a requirement for logins. `None` for other
/// attributes.
fn requirement_help(row: &SchemaAttribute, object: &DirectoryObject) -> Option<String> {
    let requirement = LoginRequirement::ALL
        .into_iter()
        .find(|requirement| requirement.attribute() == row.number)?;
    let consequence = consequence(requirement, object.kind != ObjectKind::Group);
    Some(format!(
        "{consequence} The Authentication policies page shows who is affected."
    ))
}

/// Creates the form field for an attribute, without a value.
#[allow(
    clippy::wildcard_enum_match_arm,
    reason = "most values are entered as plain text"
)]
pub(crate) fn field(row: &SchemaAttribute) -> HtmlFormField {
    let is_multi_valued = row.values_max > 1;
    // The hint of a built-in attribute takes precedence over that of its syntax.
    let declared = row.field().map_or("", |field| field.hint);
    let help = match row.syntax {
        _ if !declared.is_empty() => declared,
        AttributeSyntax::SshKey => "One key per line, as in the file id_ed25519.pub.",
        AttributeSyntax::Reference if is_multi_valued => "Usernames.",
        AttributeSyntax::Reference => "A username.",
        AttributeSyntax::Time => "For example 2026-12-31T18:00:00Z.",
        _ if is_multi_valued => "One per line.",
        _ => "",
    };
    let input = match row.syntax {
        AttributeSyntax::Flag => {
            FormInputType::choice(vec![("", "not set"), ("true", "yes"), ("false", "no")])
        }
        AttributeSyntax::SigningAlgorithm => FormInputType::choice(vec![
            ("", "not set: RS256"),
            ("RS256", "RS256"),
            ("ES256", "ES256"),
        ]),
        AttributeSyntax::Oauth(OauthSyntax::Subject) => FormInputType::choice(vec![
            ("", "not set: the user ID"),
            ("id", "the user ID"),
            ("mail", "the email address"),
            ("login_name", "the username"),
        ]),
        AttributeSyntax::Oauth(OauthSyntax::ScimUserName) => {
            FormInputType::choice(crate::console::provisioning::USER_NAMES)
        }
        AttributeSyntax::Oauth(OauthSyntax::OpenTo) => FormInputType::choice(vec![
            ("", "not set: all users, unless a group is assigned"),
            (EVERYBODY, "everybody"),
            (GROUPS, "the members of its groups"),
        ]),
        AttributeSyntax::Text { .. } => FormInputType::Lines,
        _ if is_multi_valued => FormInputType::Lines,
        _ => FormInputType::Line,
    };
    let suggestions = match row.syntax {
        AttributeSyntax::Reference => Some(SuggestionKind::Accounts),
        AttributeSyntax::Zone => Some(SuggestionKind::TimeZones),
        _ => (row.number == DEPARTMENT).then_some(SuggestionKind::Departments),
    };
    HtmlFormField {
        help: non_empty(help),
        input: checkboxes(row).map_or(input, FormInputType::Checkboxes),
        suggestions,
        is_required: row.required,
        ..HtmlFormField::new(&name(row), &label(row), "")
    }
}

/// The values and labels of an attribute that has a checkbox for each value.
fn checkboxes(row: &SchemaAttribute) -> Option<Vec<(&'static str, &'static str)>> {
    if row.syntax == AttributeSyntax::Role {
        return Some(
            Role::ALL
                .map(|role| (role.as_str(), role_label(Language::ENGLISH, role)))
                .into(),
        );
    }
    let label = |flow| match flow {
        Flow::AuthorizationCode => "Browser login",
        Flow::RefreshToken => "Refresh tokens",
        Flow::DeviceCode => "Device login",
        Flow::ClientCredentials => "Client credentials, without a user",
        Flow::TokenExchange => "Token exchange",
    };
    (row.number == CLIENT_FLOW).then(|| Flow::ALL.map(|flow| (flow.as_str(), label(flow))).into())
}

/// Parses a value of a built-in attribute. The error is a sentence.
pub(crate) fn parse(
    reader: &Reader,
    attribute: AttributeNumber,
    text: &str,
) -> Result<AttributeValue, InvalidInput> {
    let Some(row) = reader.schema().by_number(attribute) else {
        let text = "The directory's feature level is too low for this setting.";
        return Err(InvalidInput(text.to_owned()));
    };
    row.syntax
        .parse(text)
        .map_err(|why| InvalidInput(sentence(&why.to_string())))
}

/// Name of the form field for an attribute. The prefix `a-` avoids conflicts with other form
/// fields.
pub(crate) fn name(row: &SchemaAttribute) -> String {
    format!("a-{}", row.name)
}

/// Returns the value that the visitor entered for an attribute. `None` if the form field is missing
/// or the visitor did not change it. In the second case, the stored value must stay, because
/// another client may have changed it since the page was loaded.
fn changed_value(form: &FormValues, row: &SchemaAttribute) -> Option<String> {
    let name = name(row);
    let old_fingerprint = form.find(&format!("was-{name}"));
    let is_original = |text: &str| old_fingerprint == Some(value_fingerprint(text).as_str());
    if form.find(&name).is_none() {
        // A browser sends nothing for an unselected checkbox. So if the form had checkboxes for the
        // attribute, the visitor has cleared it, unless it is a flag that was `false` already.
        let had_checkboxes = old_fingerprint.is_some()
            && (row.syntax == AttributeSyntax::Flag || checkboxes(row).is_some());
        let is_cleared = had_checkboxes && !is_original("false");
        if !is_cleared {
            return None;
        }
    }
    let text = form
        .all(&name)
        .collect::<Vec<_>>()
        .join("\n")
        .replace("\r\n", "\n");
    (!is_original(&text)).then(|| text.trim().to_owned())
}

/// Fingerprint of a form field's original value, by which the server recognizes an unchanged field.
fn value_fingerprint(value: &str) -> String {
    fingerprint(b"quorid console field", value.trim())
}

/// Creates the edits for the form fields that the visitor changed. The inner `Err` has the error
/// messages for invalid values. `object` is `None` for an object that the form creates.
pub(crate) fn edits(
    reader: &Reader,
    object: Option<&DirectoryObject>,
    kind: ObjectKind,
    form: &FormValues,
) -> Result<Result<Vec<AttributeEdit>, FormFieldErrors>, ServiceError> {
    let mut edits = Vec::new();
    let mut errors = FormFieldErrors::new();
    let zone = VisitorTimeZone::first_known([form.get(ZONE_FIELD)]);
    let rows = reader.schema().rows().iter();
    for row in rows.filter(|row| row.kinds.contains(&kind)) {
        let Some(sent) = changed_value(form, row) else {
            continue;
        };
        // An OAuth client without a value may use every flow: the opposite of selecting none.
        if row.number == CLIENT_FLOW && sent.is_empty() {
            errors.insert(row.number, "Select at least one.".to_owned());
            continue;
        }
        let current = match object {
            Some(object) => form_value(reader, &zone, row, object)?,
            None => String::new(),
        };
        if sent == current {
            continue;
        }
        let action = match parse_values(reader.schema(), row, &zone, &sent) {
            Ok(values) if values.is_empty() => EditAction::Clear,
            Ok(values) => EditAction::Replace(values),
            Err(InvalidInput(why)) => {
                errors.insert(row.number, why);
                continue;
            }
        };
        edits.push(AttributeEdit {
            attribute: row.number,
            action,
        });
    }
    Ok(if errors.is_empty() {
        Ok(edits)
    } else {
        Err(errors)
    })
}

/// Splits the text of a form field into values, and parses them. Blank ones are skipped.
fn parse_values(
    schema: &Schema,
    row: &SchemaAttribute,
    zone: &VisitorTimeZone,
    text: &str,
) -> Result<Vec<AttributeValue>, InvalidInput> {
    let lines: Vec<&str> = match row.values_max {
        1 => vec![text],
        _ if row.syntax == AttributeSyntax::Oauth(OauthSyntax::PublicKey) => keys(text),
        _ => text.lines().collect(),
    };
    let lines = lines.into_iter().filter(|line| !line.trim().is_empty());
    let values = lines.map(|line| {
        if row.syntax == AttributeSyntax::Time {
            row.syntax.parse(&zone.picker_to_value(line))
        } else {
            row.syntax.parse(&stored_claim(schema, row.number, line))
        }
    });
    let values = values.collect::<Result<Vec<_>, _>>();
    values.map_err(|why| InvalidInput(sentence(&why.to_string())))
}

/// Splits the text of a field for public keys. A pasted PEM block is one key, and so is each line
/// outside of a block.
fn keys(text: &str) -> Vec<&str> {
    let mut keys = Vec::new();
    let mut start = 0;
    let mut end = 0;
    let mut in_block = false;
    for line in text.split_inclusive('\n') {
        end += line.len();
        // A key ends with each line outside a PEM block, with a block's END line, or with the text.
        in_block = (in_block || line.contains("-----BEGIN")) && !line.contains("-----END");
        if !in_block || end == text.len() {
            keys.push(text[start..end].trim());
            start = end;
        }
    }
    keys
}

/// Describes what a requirement means for users. It is set on an app if `is_for_app`, and otherwise
/// on a group or on roles.
pub(crate) fn consequence(requirement: LoginRequirement, is_for_app: bool) -> &'static str {
    match (requirement, is_for_app) {
        (LoginRequirement::SecondFactor, false) => {
            "Users without MFA must set it up at their next browser login. LDAP, SCIM and the API reject the \
             passwords of all affected users, who must use tokens instead."
        }
        (LoginRequirement::SecondFactor, true) => {
            "Users without MFA must set it up before they can open this app."
        }
        (LoginRequirement::FreshLogin, false) => {
            "Users must log in again to open an app, unless they have just done so. This also \
             applies on remembered devices."
        }
        (LoginRequirement::FreshLogin, true) => {
            "Users must log in again to open this app, unless they have just done so. This also \
             applies on remembered devices."
        }
    }
}

pub(crate) fn role_label(language: Language, role: Role) -> &'static str {
    language.text(match role {
        Role::Reader => "desk-role-reader",
        Role::Auditor => "desk-role-auditor",
        Role::HelpDesk => "desk-role-help-desk",
        Role::UserManager => "desk-role-user-manager",
        Role::Operator => "desk-role-admin",
    })
}

/// The labels of the roles that a group gives.
pub(crate) fn role_labels(language: Language, group: &DirectoryObject) -> Vec<String> {
    let labels = group.values(ROLE).iter().map(|value| {
        let name = value.to_string();
        let role = Role::ALL.into_iter().find(|role| role.as_str() == name);
        role.map_or(name, |role| role_label(language, role).to_owned())
    });
    labels.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pem_block_is_one_key_among_lines() {
        let block = "-----BEGIN PUBLIC KEY-----\nAA\nBB\n-----END PUBLIC KEY-----";
        let cut = "-----BEGIN PUBLIC KEY-----\nAA";
        for expected in [vec![block], vec!["AA", block, block, "BB"], vec!["AA", cut]] {
            assert_eq!(keys(&expected.join("\n")), expected);
        }
    }
}
