use std::borrow::Cow;

use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde_json::{Map, Value, json};

use super::*;
use crate::{
    document::resource::Table,
    json::shape::{Count, Field, Object, Shape},
};

impl<M: Table> JsonSchema for Resource<M> {
    fn schema_name() -> Cow<'static, str> {
        M::NAME.into()
    }

    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        let object = Object::for_message::<M>().writable();
        let fields = object.keyed_fields().into_iter();
        let mut properties: Map<_, _> = fields
            .map(|field| (field.key.clone(), field_schema(field, M::REQUIRED_KEYS)))
            .collect();
        let secret_file = json!({
            "description": "File with the secret. Without one, the stored secret stays.",
            "type": ["string", "null"],
        });
        properties.insert("secret_file".to_owned(), secret_file);
        if M::EXTRA_KEYS.contains(&"ca_file") {
            let ca_file = json!({
                "description": "PEM file with the CA, instead of `ca`.",
                "type": ["string", "null"],
            });
            properties.insert("ca_file".to_owned(), ca_file);
        }
        if M::EXTRA_KEYS.contains(&"attributes") {
            let mut attributes = generator.subschema_for::<Attributes>().to_value();
            attributes["description"] = "Further attributes, such as disabled.".into();
            properties.insert("attributes".to_owned(), attributes);
        }
        let required = M::REQUIRED_KEYS;
        json_schema!({
            "description": object.description,
            "type": "object",
            "properties": properties,
            "required": required,
            "additionalProperties": false,
        })
    }
}

impl JsonSchema for AppSpec {
    fn schema_name() -> Cow<'static, str> {
        "App".into()
    }

    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        let mut object = Object::for_message::<quorid_api::proto::App>().writable();
        object.take("document_content");
        let mut properties = json!({
            "document_file": {"type": ["string", "null"]},
            "secret_file": {"type": ["string", "null"]},
            "secret_count": {"type": ["integer", "null"], "minimum": 0},
        });
        for field in &mut object.fields {
            if let Some(start) = field.description.find("\n\nIn the API") {
                field.description.truncate(start);
            }
            properties[field.key.as_str()] = field_schema(field, &["name"]);
        }
        properties["attributes"] = generator.subschema_for::<Attributes>().to_value();
        for key in ["scopes", "roles"] {
            properties[key]["additionalProperties"]["items"] = json!({"type": "string"});
        }
        for (key, description) in APP_DESCRIPTIONS {
            properties[key]["description"] = json!(description);
        }
        json_schema!({
            "description": "An app, an API or an M2M app.",
            "type": "object",
            "properties": properties,
            "required": ["name"],
            "additionalProperties": false,
        })
    }
}

/// The keys of `[[app]]` that the message `App` lacks, or has in another form.
const APP_DESCRIPTIONS: [(&str, &str); 6] = [
    (
        "attributes",
        "Other attributes, such as `needs_second_factor`.",
    ),
    (
        "document_file",
        "File with the client ID metadata document, which is then not fetched.",
    ),
    (
        "keys",
        "Files with public keys (RSA or P-256) that replace a client secret, as PEM or a JSON Web \
         Key Set.",
    ),
    ("metadata", "File with a SAML app's metadata."),
    (
        "secret_count",
        "Number of client secrets that the app may have if the file sets `whole` and the app has \
         no `secret_file`. The default is 1, or 0 if the app needs none.",
    ),
    (
        "secret_file",
        "File with the client secret, at least 32 random characters long. If omitted, a secret is \
         generated.",
    ),
];

fn field_schema(field: &Field, required: &[&str]) -> Value {
    let kind = match field.shape {
        Shape::Bool => "boolean",
        Shape::Integer(_) => "integer",
        Shape::Text | Shape::Bytes | Shape::Enum(_) | Shape::Time | Shape::Duration => "string",
        Shape::AnyList => "array",
        Shape::AnyValue | Shape::AnyObject | Shape::Object(_) => "object",
    };
    let mut value = json!({"type": kind});
    if let Shape::Integer(range) = &field.shape {
        value["minimum"] = json!(range.min);
    }
    if let Some(ui) = field.ui.as_ref().filter(|ui| !ui.choice.is_empty()) {
        value["examples"] = json!(ui.choice);
    }
    let mut schema = match field.count {
        Count::One | Count::Optional => value,
        Count::List => json!({"type": "array", "items": value}),
        Count::Map => json!({"type": "object", "additionalProperties": value}),
    };
    if !required.contains(&field.key.as_str()) {
        schema["type"] = json!([schema["type"], "null"]);
    }
    schema["description"] = json!(field.description);
    schema
}

#[test]
fn a_provider_is_written_with_all_keys_that_were_read() {
    let entry = json!({
        "name": "acme", "preset": "entra", "issuer": "https://id.example", "tenant": "t",
        "client_id": "id", "secret_file": "secret", "display_name": "Acme", "scopes": ["groups"],
        "domains": ["example.org"], "organisations": ["staff"], "admits": ["a=b"],
        "create_accounts": true, "allow_local_logins": true, "allow_guests": true,
        "confirm_names": true, "link_by": "oid=scim", "trusted_amr": ["mfa"],
        "quirks": ["form_post"], "keys": "{}", "attributes": {"disabled": true},
    });
    let text = json!({"provider": [entry]}).to_string();
    let document = Document::parse(&text, "f").expect("valid");
    let toml = toml::to_string(&document).expect("TOML");
    let again = Document::parse(&toml, "f").expect("valid");
    assert_eq!(json!(again.provider), json!([entry]));
}

#[test]
fn email_backups_and_sources_are_written_with_all_keys_that_were_read() {
    let file = json!({
        "mail": {
            "server": "mail.example:587", "from": "id@example.org", "tls": "implicit", "user": "id",
            "secret_file": "secret", "token_address": "https://id.example", "client_id": "id",
            "scope": "smtp", "invitations_per_minute": 5,
        },
        "backups": {
            "recipients": ["age1"], "every_minutes": 60, "keep": 3, "bucket": "https://s3.example",
            "region": "eu", "access_key": "id", "role": "instance", "virtual_hosted": true,
            "secret_file": "secret",
        },
        "source": [{"name": "hr"}, {
            "name": "corp", "urls": ["ldaps://a.example"], "ca_file": "ca.pem", "ca": "PEM\n",
            "without_tls": true, "bind_dn": "cn=a", "secret_file": "secret", "base": "dc=a",
            "user_filter": "(a=b)", "group_filter": "(c=d)", "mappings": ["a=b"], "ignored": ["c"],
            "store_passwords": true, "every": "90m", "paused": true,
        }],
    });
    let document = Document::parse(&file.to_string(), "f").expect("valid");
    let toml = toml::to_string(&document).expect("TOML");
    let again = json!(Document::parse(&toml, "f").expect("valid"));
    for table in ["mail", "backups", "source"] {
        assert_eq!(again[table], file[table]);
    }
}

#[test]
fn an_app_is_written_with_its_keys_in_the_order_of_exports() {
    let text = r#"[[app]]
name = "wiki"
redirect_uris = ["https://wiki.example/back"]
everybody = true
flows = ["authorization_code"]
public = false
display_name = "Wiki"
calls = ["billing"]
subject = "mail"
secret_count = 2

[app.roles]
admin = ["staff"]

[app.claims]
dept = "department"
"#;
    let document = Document::parse(text, "f").expect("valid");
    assert_eq!(
        toml::to_string(&document).expect("TOML").trim(),
        text.trim()
    );
}

#[test]
fn toml_and_json_describe_the_same_apps_with_their_lines() {
    let toml =
        "\n[[app]]\nname = \"gitea\"\nurl = \"https://git.example.org\"\ngroups = [\"dev\"]\n";
    let json = " {\"app\": [\n{\"name\": \"gitea\", \"url\": \"https://git.example.org\", \"groups\": [\"dev\"]}]}";
    let [toml, json] =
        [toml, json].map(|text| Document::parse(text, "f").expect("valid").app.remove(0));
    assert_eq!(toml.value, json.value);
    assert_eq!(toml.value.group_names().collect::<Vec<_>>(), ["dev"]);
    assert_eq!([toml.place, json.place], ["f, line 2: app `gitea`"; 2]);
}

#[test]
fn unknown_keys_missing_names_and_repeated_apps_are_refused() {
    for (text, part) in [
        (
            "[[app]]\nname = \"a\"\nredirect_uri = \"https://a.example\"\n",
            "line 3: invalid TOML: unknown field `redirect_uri`",
        ),
        ("[[app]]\nname = \"a\"\npkce = 1\n", "line 3"),
        ("[[app]]\nname = \"a\"\npkc = true\n", "`pkce`"),
        (
            r#"{"app": [{"name": "a", "pkce": true, "pkce": false}]}"#,
            "duplicate field `pkce`",
        ),
        ("[[app]]\nurl = \"https://a.example\"\n", "name"),
        (
            "[[app]]\nname = \"a\"\n[[app]]\nname = \"A\"\n",
            "line 3: app `A`: this name appears twice",
        ),
        (
            "[[app]]\nname = \"a\"\n[[service]]\nname = \"a\"\n",
            "twice",
        ),
        ("[[app]]\nname = \"a\"\nscopes = [\"read\"]\n", "map"),
        (
            "\n[[provider]]\nname = \"a\"\nscopes = \"read\"\n",
            "f, line 2: invalid TOML: scopes: expected an array",
        ),
        (
            "[[provider]]\nname = \"a\"\nstate = \"disabled\"\n",
            "unknown field `state`, expected one of `name`",
        ),
        (
            "[[provider]]\npreset = \"google\"\n",
            "missing field `name`",
        ),
        (
            r#"{"provider": [{"name": "a", "admits": ["a=b"], "admits": []}]}"#,
            "duplicate field `admits`",
        ),
        ("[mail]\nserver = \"a:25\"\n", "missing field `from`"),
        ("[backups]\nca_file = \"a\"\n", "unknown field `ca_file`"),
        (
            "[[source]]\nname = \"a\"\nevery = \"15\"\n",
            "every: expected a duration such as 20s, 90m",
        ),
        ("[settings]\nhistory = 1.5\n", "a whole number"),
        ("managed_by = \"\"\n", "needs a name"),
        ("managed_by = \"keycloak:office\"\n", "needs a name"),
        ("{\"app\": {}}", "JSON"),
        ("// our apps\n{\"app\": []}", "invalid JSON"),
        ("name,url\n", "TOML"),
        ("", "app"),
    ] {
        let failure = Document::parse(text, "f").expect_err("refused");
        assert!(
            failure.message.contains(part),
            "{text}: {}",
            failure.message
        );
    }
}

#[test]
fn the_surface_of_the_file_is_the_committed_schema() {
    let generator = schemars::generate::SchemaSettings::draft07().into_generator();
    let schema = format!(
        "{:#}\n",
        generator.into_root_schema_for::<Document>().as_value()
    );
    if std::env::var_os("UPDATE_SURFACE").is_some() {
        std::fs::write(
            concat!(env!("CARGO_MANIFEST_DIR"), "/src/document/schema.json"),
            schema,
        )
        .expect("written");
    } else {
        assert!(schema == crate::document::SCHEMA, "run `make surface`");
    }
}
