//! Conversion between attributes and form fields of the web console. The fields come from the schema, so they include
//! attributes that an administrator added.

use std::collections::{BTreeMap, BTreeSet};

use quorid_directory::{
    AttributeEdit, AttributeNumber, AttributeSyntax, AttributeValue, CLIENT_FLOW, DEPARTMENT,
    DirectoryObject, EditAction, LoginRequirement, OPENS_APP, OauthSyntax, ObjectId, ObjectKind,
    Role, Schema, SchemaAttribute,
    access::{EVERYBODY, GROUPS},
    client::Flow,
    is_true,
};
use quorid_languages::Language;
use quorid_service::{Reader, ServiceError};

use crate::html::{
    forms::{FormValues, fingerprint},
    local_time::VisitorTimeZone,
    page::{FormInputType, HtmlFormField, SuggestionKind, non_empty},
    problem::sentence,
};

/// Name of the hidden form field with the time zone of the form's pickers.
pub(crate) const ZONE_FIELD: &str = "zone";

/// The sections of the form of an account or group, each with its attributes. The last one takes all others.
const SECTIONS: [(&str, &[&str]); 11] = [
    (
        "Name",
        &[
            "login_name",
            "real_name",
            "given_name",
            "family_name",
            "group_name",
            "description",
        ],
    ),
    ("Contact", &["mail", "phone", "locale", "zone"]),
    (
        "Organisation",
        &["title", "department", "manager", "employee_number"],
    ),
    (
        "Access",
        &[
            "disabled",
            "locked_until",
            "valid_from",
            "expires",
            "never_dormant",
            "role",
            "open_to",
            "opens_app",
            "grants",
            "needs_second_factor",
            "needs_fresh_login",
            "needs_confirmed_name",
            "may_join",
            "longest_membership",
            "owned_by",
            "owned_by_group",
            "takes_requests",
            "review_period",
            "follows_claim",
            "member_rule",
        ],
    ),
    (
        "Unix",
        &[
            "posix_number",
            "gecos",
            "home",
            "shell",
            "ssh_public_key",
            "confirmed_login_name",
        ],
    ),
    (
        "OAuth",
        &[
            "api_address",
            "api_scope",
            "calls_api",
            "client_flow",
            "needs_pkce",
            "needs_dpop",
            "needs_pushed_requests",
            "client_alias",
            "client_key",
            "client_keys_address",
            "allows_endpoint_audience",
            "workload",
            "allows_registration",
            "access_token_lifetime",
            "refresh_token_lifetime",
        ],
    ),
    (
        "Claims",
        &[
            "subject",
            "claim",
            "staff_claim",
            "mapped_claim",
            "group_filter",
        ],
    ),
    (
        "Deliveries",
        &[
            "scim_address",
            "scim_adopts",
            "scim_deletes",
            "scim_user_name",
            "scim_lacks",
            "scim_brakes_creation",
            "scim_token_address",
            "scim_client_id",
            "scim_scope",
            "webhook_address",
        ],
    ),
    (
        "Provider",
        &[
            "provider_issuer",
            "provider_preset",
            "provider_client_id",
            "provider_scope",
            "provider_admits",
            "provider_creates",
            "provider_links_by",
            "provider_trusted_amr",
            "provider_keys",
            "provider_quirk",
            "provider_allows_local_logins",
            "provider_allows_guests",
            "provider_confirms_names",
        ],
    ),
    (
        "Migration",
        &[
            "token_format",
            "role_filter",
            "fixed_role",
            "default_scope",
            "optional_scope",
            "token_audience",
            "redirect_pattern",
            "logout_pattern",
            "tried_redirect_uri",
            "tried_logout_uri",
            "pkce_optional",
            "offline_token_lifetime",
            "machine_subject",
            "shared_role",
            "group_path",
            "source_id",
            "migrated_values",
        ],
    ),
    ("Other", &[]),
];

/// Error messages for invalid attribute values in a web console form.
pub(crate) type FormFieldErrors = BTreeMap<AttributeNumber, String>;

/// Rejected form of the web console. The page shows the entered values again.
pub(crate) struct WebFormWithErrors<'a> {
    pub(crate) form: &'a FormValues,
    pub(crate) wrong: FormFieldErrors,
    /// Whether another client changed the object in the meantime. If so, the page shows the current values next to the
    /// entered ones.
    pub(crate) is_conflict: bool,
    pub(crate) language: Language,
}

/// Label of an attribute on pages of the web console.
pub(crate) fn label(row: &SchemaAttribute) -> String {
    let name = match &*row.name {
        "zone" => "time zone".to_owned(),
        "locale" => "language".to_owned(),
        "calls_api" => "calls API".to_owned(),
        name => name.replace('_', " "),
    };
    let name = sentence(&name);
    let name = name.trim_end_matches('.');
    name.replace("Ssh ", "SSH ")
        .replace("Posix ", "POSIX ")
        .replace("Api ", "API ")
        .replace("Scim ", "SCIM ")
        .replace(" pkce", " PKCE")
        .replace(" dpop", " DPoP")
}

/// Formats the values of an attribute for a web console page, one on each line. References to accounts are shown as
/// login names.
pub(crate) fn format_values(
    reading: &Reader,
    row: &SchemaAttribute,
    object: &DirectoryObject,
) -> Result<String, ServiceError> {
    let values = object.values(row.number).iter();
    let lines = values.map(|value| shown_value(reading, row, value));
    Ok(lines.collect::<Result<Vec<_>, _>>()?.join("\n"))
}

/// Like [`format_values`], with times in the visitor's time zone.
pub(crate) fn readable_values(
    reading: &Reader,
    zone: &VisitorTimeZone,
    row: &SchemaAttribute,
    object: &DirectoryObject,
) -> Result<String, ServiceError> {
    let values = format_values(reading, row, object)?;
    if row.syntax != AttributeSyntax::Time {
        return Ok(values);
    }
    let lines: Vec<_> = values.lines().map(|line| zone.format_value(line)).collect();
    Ok(lines.join("\n"))
}

/// Like [`format_values`], for one value.
pub(crate) fn shown_value(
    reading: &Reader,
    row: &SchemaAttribute,
    value: &AttributeValue,
) -> Result<String, ServiceError> {
    let text = value.to_string();
    let id = text.parse::<ObjectId>().ok();
    let name = match id.filter(|_| row.syntax.is_reference()) {
        Some(id) if row.syntax == AttributeSyntax::GroupReference => {
            reading.name_of(ObjectKind::Group, &id)?
        }
        Some(id) => reading.name_of(ObjectKind::Person, &id)?,
        None => None,
    };
    Ok(name.unwrap_or(text))
}

/// Creates the form fields for the attributes that the visitor of the web console may change.
pub(crate) fn fields(
    reading: &Reader,
    zone: &VisitorTimeZone,
    object: &DirectoryObject,
    may: &BTreeSet<AttributeNumber>,
    given: Option<&WebFormWithErrors<'_>>,
) -> Result<Vec<HtmlFormField>, ServiceError> {
    let rows = reading.schema().rows().iter();
    let rows = rows.filter(|row| may.contains(&row.number) && row.kinds.contains(&object.kind));
    let fields = rows.map(|row| {
        let mut field = field(row);
        if let Some(help) = requirement_help(row, object) {
            field.help = Some(help);
        }
        if row.syntax == AttributeSyntax::Time && row.values_max == 1 {
            field.input = FormInputType::DateTime;
            field.help = Some(format!("Time zone: {}", zone.name()));
        }
        let now = in_form(reading, zone, row, object)?;
        field.value.clone_from(&now);
        field.was = Some(value_fingerprint(&now));
        let sent = given.and_then(|given| Some((given, changed_value(given.form, row)?)));
        if let Some((given, sent)) = sent {
            if given.is_conflict && sent != now {
                field.error = Some(match now.as_str() {
                    "" => given.language.text("profile-no-value").to_owned(),
                    now => given
                        .language
                        .format("profile-current-value", &[("value", now)]),
                });
            }
            if let Some(wrong) = given.wrong.get(&row.number) {
                field.error = Some(wrong.clone());
            }
            field.value = sent;
        }
        Ok::<_, ServiceError>(field)
    });
    fields.collect()
}

/// The text of an attribute in its form field.
fn in_form(
    reading: &Reader,
    zone: &VisitorTimeZone,
    row: &SchemaAttribute,
    object: &DirectoryObject,
) -> Result<String, ServiceError> {
    let text = format_values(reading, row, object)?;
    if let Some(boxes) = boxes(row) {
        // A browser sends the ticked boxes in this order.
        let ticked = boxes
            .into_iter()
            .map(|(value, _)| value)
            .filter(|value| text.lines().any(|line| line == *value));
        return Ok(ticked.collect::<Vec<_>>().join("\n"));
    }
    Ok(
        if row.syntax == AttributeSyntax::Time && row.values_max == 1 {
            zone.to_picker(&text)
        } else {
            text
        },
    )
}

/// Sorts the fields of an account or group into [`SECTIONS`], and gives each section its heading. Built-in flags
/// become boxes.
pub(crate) fn in_sections(schema: &Schema, fields: Vec<HtmlFormField>) -> Vec<HtmlFormField> {
    let row_of = |field: &HtmlFormField| schema.rows().iter().find(|row| name(row) == field.name);
    let with_box = |field: HtmlFormField| match row_of(&field) {
        // For a flag of the site, `false` may mean something else than no value.
        Some(row) if row.syntax == AttributeSyntax::Flag && row.usual_name().is_some() => {
            HtmlFormField {
                input: FormInputType::Checkbox {
                    is_checked: is_true(&field.value),
                },
                value: "true".to_owned(),
                ..field
            }
        }
        Some(_) | None => field,
    };
    let place = |field: &HtmlFormField| {
        let builtin = row_of(field).and_then(SchemaAttribute::usual_name);
        let mut sections = SECTIONS.iter().enumerate();
        let found = sections.find_map(|(section, (_, names))| {
            Some((section, names.iter().position(|it| builtin == Some(*it))?))
        });
        found.unwrap_or((SECTIONS.len() - 1, 0))
    };
    let mut fields: Vec<_> = fields
        .into_iter()
        .map(|field| (place(&field), with_box(field)))
        .collect();
    fields.sort_by_key(|(place, _)| *place);
    let mut last = None;
    let headed = fields.into_iter().map(|((section, _), field)| {
        if last.replace(section) == Some(section) {
            field
        } else {
            HtmlFormField {
                legend: Some(SECTIONS[section].0),
                ..field
            }
        }
    });
    headed.collect()
}

/// Help text for a flag by which a group or an app sets a requirement for logins. `None` for other attributes.
fn requirement_help(row: &SchemaAttribute, object: &DirectoryObject) -> Option<String> {
    let requirement = LoginRequirement::ALL
        .into_iter()
        .find(|it| it.attribute() == row.number)?;
    let consequence = consequence(requirement, object.kind != ObjectKind::Group);
    Some(format!(
        "{consequence} The page Login rules shows whom this affects."
    ))
}

/// Creates the form field for an attribute, without a value.
#[allow(
    clippy::wildcard_enum_match_arm,
    reason = "most values are entered as plain text"
)]
pub(crate) fn field(row: &SchemaAttribute) -> HtmlFormField {
    let several = row.values_max > 1;
    let help = oauth_help(row).unwrap_or(match row.syntax {
        AttributeSyntax::SshKey => "One key on each line, as in the file id_ed25519.pub.",
        _ if row.number == OPENS_APP => "Client IDs of apps, one on each line.",
        AttributeSyntax::Reference if several => "Login names, one on each line.",
        AttributeSyntax::Reference => "A login name.",
        AttributeSyntax::GroupReference => {
            "Groups whose members may join this one for a while, one on each line."
        }
        AttributeSyntax::Time => "For example 2026-12-31T18:00:00Z.",
        AttributeSyntax::Role => "Each role includes those before it.",
        AttributeSyntax::TokenLifetime => "From 1m to 24h, for example 8h.",
        AttributeSyntax::Zone => "For example Europe/Lisbon.",
        AttributeSyntax::Language => "For example pt-PT.",
        _ if several => "One on each line.",
        _ => "",
    });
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
            ("", "not set: the account's id"),
            ("id", "the account's id"),
            ("mail", "the mail address"),
            ("login_name", "the login name"),
        ]),
        AttributeSyntax::Oauth(OauthSyntax::ScimUserName) => {
            FormInputType::choice(crate::console::provisioning::USER_NAMES)
        }
        AttributeSyntax::Oauth(OauthSyntax::OpenTo) => FormInputType::choice(vec![
            ("", "not set: everybody, unless a group opens it"),
            (EVERYBODY, "everybody"),
            (GROUPS, "the members of its groups"),
        ]),
        AttributeSyntax::Text { .. } => FormInputType::Lines,
        _ if several => FormInputType::Lines,
        _ => FormInputType::Line,
    };
    let suggestions = match row.syntax {
        AttributeSyntax::Reference => Some(SuggestionKind::Accounts),
        AttributeSyntax::Zone => Some(SuggestionKind::TimeZones),
        _ => (row.number == DEPARTMENT).then_some(SuggestionKind::Departments),
    };
    HtmlFormField {
        help: non_empty(help),
        input: boxes(row).map_or(input, FormInputType::Checkboxes),
        suggestions,
        is_required: row.required,
        ..HtmlFormField::new(&name(row), &label(row), "")
    }
}

/// The values and labels of an attribute that has a box for each value.
fn boxes(row: &SchemaAttribute) -> Option<Vec<(&'static str, &'static str)>> {
    if row.syntax == AttributeSyntax::Role {
        return Some(
            Role::ALL
                .map(|role| (role.as_str(), role_label(role)))
                .into(),
        );
    }
    let label = |flow| match flow {
        Flow::AuthorizationCode => "Login in a browser",
        Flow::RefreshToken => "Refresh tokens",
        Flow::DeviceCode => "Login of a device",
        Flow::ClientCredentials => "Client credentials, without a person",
        Flow::TokenExchange => "Token exchange",
    };
    (row.number == CLIENT_FLOW).then(|| Flow::ALL.map(|flow| (flow.as_str(), label(flow))).into())
}

/// Help text for the attributes of APIs, machines and claims. `None` for other attributes.
fn oauth_help(row: &SchemaAttribute) -> Option<&'static str> {
    Some(match row.usual_name()? {
        "api_address" => "The audience of the API's tokens, such as https://billing.example.org.",
        "api_scope" => "As clients request them, such as billing:read. One on each line.",
        "calls_api" => "Client IDs of the APIs for which it may get tokens, one on each line.",
        "grants" => {
            "Scopes of APIs and roles in apps that members get, such as billing:read or grafana:admin. One on each line."
        }
        "claim" => "CLAIM=ATTRIBUTE, such as dept=department. One on each line.",
        "staff_claim" => {
            "CLAIM=ATTRIBUTE, also for attributes that only staff read, such as number=employee_number. The program \
             learns these values."
        }
        "group_filter" => {
            "Patterns such as git-*, one on each line. The claim groups has only names that match. Without a pattern, it \
             has all."
        }
        "subject" => {
            "Only the id never changes. Programs recognize people by this claim, so after a change they see new people."
        }
        "client_alias" => {
            "For a program with a built-in client ID, or the URL of a metadata document. One on each line."
        }
        "client_flow" => "Once any is ticked, it gets tokens only in these ways.",
        "client_key" => {
            "For private_key_jwt instead of a client secret: RSA or P-256. Paste blocks that begin with -----BEGIN PUBLIC \
             KEY-----."
        }
        "workload" => {
            "A provider and one exact subject, whose tokens replace the client secret, such as k8s:system:serviceaccount:shop:billing."
        }
        "follows_claim" => {
            "PROVIDER:CLAIM=VALUE, such as gitlab:groups=acme/web. People join and leave the group when they log in by that provider."
        }
        "allows_registration" => {
            "For an app without a secret, such as an MCP client. The program must use redirect URIs of this app, and each \
             person is asked."
        }
        _ => return None,
    })
}

/// Parses a value of a built-in attribute. The error is a sentence.
pub(crate) fn parse(
    reading: &Reader,
    attribute: AttributeNumber,
    text: &str,
) -> Result<AttributeValue, String> {
    let row = reading.schema().by_number(attribute);
    let row = row.ok_or("The feature level of the directory is too low for this.")?;
    row.syntax
        .parse(text)
        .map_err(|why| sentence(&why.to_string()))
}

/// Name of the form field for an attribute. The prefix `a-` avoids conflicts with other form fields.
pub(crate) fn name(row: &SchemaAttribute) -> String {
    format!("a-{}", row.name)
}

/// Returns the value that the visitor entered for an attribute. `None` if the form field is missing or the visitor did
/// not change it. In the second case, the stored value must stay, because another client may have changed it since the
/// page was loaded.
fn changed_value(form: &FormValues, row: &SchemaAttribute) -> Option<String> {
    let name = name(row);
    let was = form.find(&format!("was-{name}"));
    let was_text = |text: &str| was == Some(value_fingerprint(text).as_str());
    // A browser sends nothing for a box that is not ticked.
    let has_boxes = was.is_some() && (row.syntax == AttributeSyntax::Flag || boxes(row).is_some());
    if form.find(&name).is_none() && (!has_boxes || was_text("false")) {
        return None;
    }
    let text = form
        .all(&name)
        .collect::<Vec<_>>()
        .join("\n")
        .replace("\r\n", "\n");
    (!was_text(&text)).then(|| text.trim().to_owned())
}

/// Fingerprint of a form field's original value, by which the server recognizes an unchanged field.
fn value_fingerprint(value: &str) -> String {
    fingerprint(b"quorid console field", value.trim())
}

/// Creates the edits for the form fields that the visitor changed, or error messages for invalid values. `object` is
/// `None` for an object that the form creates.
pub(crate) fn edits(
    reading: &Reader,
    object: Option<&DirectoryObject>,
    kind: ObjectKind,
    form: &FormValues,
) -> Result<Result<Vec<AttributeEdit>, FormFieldErrors>, ServiceError> {
    let (mut edits, mut wrong) = (Vec::new(), FormFieldErrors::new());
    let zone = VisitorTimeZone::first_of([form.get(ZONE_FIELD)]);
    let rows = reading.schema().rows().iter();
    for row in rows.filter(|row| row.kinds.contains(&kind)) {
        let Some(sent) = changed_value(form, row) else {
            continue;
        };
        // Without a value, the client would have every flow.
        if row.number == CLIENT_FLOW && sent.is_empty() {
            wrong.insert(row.number, "Tick at least one.".to_owned());
            continue;
        }
        let was = match object {
            Some(object) => in_form(reading, &zone, row, object)?,
            None => String::new(),
        };
        if sent == was {
            continue;
        }
        let lines: Vec<&str> = match row.values_max {
            1 => vec![sent.as_str()],
            _ if row.syntax == AttributeSyntax::Oauth(OauthSyntax::PublicKey) => keys(&sent),
            _ => sent.lines().collect(),
        };
        let lines = lines.into_iter().filter(|line| !line.trim().is_empty());
        let values = lines.map(|line| {
            if row.syntax == AttributeSyntax::Time {
                row.syntax.parse(&zone.of_picker(line))
            } else {
                row.syntax.parse(line)
            }
        });
        let action = match values.collect::<Result<Vec<_>, _>>() {
            Ok(values) if values.is_empty() => EditAction::Clear,
            Ok(values) => EditAction::Replace(values),
            Err(why) => {
                wrong.insert(row.number, sentence(&why.to_string()));
                continue;
            }
        };
        edits.push(AttributeEdit {
            attribute: row.number,
            action,
        });
    }
    Ok(if wrong.is_empty() {
        Ok(edits)
    } else {
        Err(wrong)
    })
}

/// Splits the text of a field for public keys. A pasted PEM block is one key, and so is each line outside of a block.
fn keys(text: &str) -> Vec<&str> {
    let (mut keys, mut start, mut end, mut in_block) = (Vec::new(), 0, 0, false);
    for line in text.split_inclusive('\n') {
        end += line.len();
        in_block = (in_block || line.contains("-----BEGIN")) && !line.contains("-----END");
        if !in_block || end == text.len() {
            keys.push(text[start..end].trim());
            start = end;
        }
    }
    keys
}

/// Describes what a requirement means for people. A group or the roles set it, unless `is_of_app`.
pub(crate) fn consequence(requirement: LoginRequirement, is_of_app: bool) -> &'static str {
    match (requirement, is_of_app) {
        (LoginRequirement::SecondFactor, false) => {
            "People without a second factor must add one at their next login in a browser. LDAP, SCIM and the API \
             refuse the passwords of all affected people, who need tokens there."
        }
        (LoginRequirement::SecondFactor, true) => {
            "People without a second factor must add one before they can open this app."
        }
        (LoginRequirement::FreshLogin, false) => {
            "People must log in again to open an app, unless they have just done so. Remembered devices do not count."
        }
        (LoginRequirement::FreshLogin, true) => {
            "People must log in again to open this app, unless they have just done so. Remembered devices do not count."
        }
    }
}

pub(crate) fn role_label(role: Role) -> &'static str {
    match role {
        Role::Reader => "Reader",
        Role::Auditor => "Auditor",
        Role::HelpDesk => "Help desk",
        Role::UserManager => "User manager",
        Role::Operator => "Operator",
    }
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
