//! Test that sets, shows, exports, imports and clears every attribute of the schema through all
//! interfaces.

use std::{collections::BTreeMap, path::Path};

use quorid_admin::json::to_value;
use quorid_api::proto::GetUserRequest;
use quorid_directory::{
    AttributeNumber, AttributeProperties, AttributeSyntax, Definition, OauthSyntax, ObjectKind,
    ReadAccess, Schema, SchemaAttribute, WriteAccess,
};
use quorid_lab::testbed::Testbed;
use quorid_node::RaftTimingPreset;
use serde_json::{Map, Value};

use crate::{
    apis::CLIENT_KEY,
    directory::{CliTestCluster, program, testbed},
};

const SSH_KEY: &str =
    "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIOMqqnkVzrm0SdG6UOoqKLsabgH5C9okWi0dh2l9GKJl ana@laptop";

const OTHER_CLIENT_KEY: &str = "MFkwEwYHKoZIzj0CAQYIKoZIzj0DAQcDQgAEtnmbXl7Jn6A7S/oYcKxk5DbJCE+H1S6exiV7cg3fUyXfE3c+QwveUMydGtY7wFK2tWa3v2ZZI3JPQyvQ+ryYLA==";

/// Account ids of the test accounts to which reference attributes refer, by username.
struct TestAccountIdsByUsername(BTreeMap<String, String>);

impl TestAccountIdsByUsername {
    fn made(directory: &CliTestCluster) -> Self {
        let ids = ["boss", "chief"].map(|name| {
            let id = directory.succeed(&["create", name, "Boss"]);
            (name.to_owned(), id.trim().to_owned())
        });
        Self(ids.into())
    }

    /// Form of an attribute value in JSON and in exported files. References are account ids there,
    /// not usernames.
    fn id_of(&self, attribute: &SchemaAttribute, sample: &str) -> String {
        let refers = attribute.syntax == AttributeSyntax::Reference;
        let id = self.0.get(sample).filter(|_| refers);
        id.map_or(sample, String::as_str).to_owned()
    }
}

/// Two valid test values of an attribute, in normal form; they differ if the attribute can have
/// several values. Values of a reference attribute are usernames.
pub(crate) fn samples(attribute: &SchemaAttribute) -> Vec<String> {
    let key: String = CLIENT_KEY
        .lines()
        .filter(|line| !line.starts_with("--"))
        .collect();
    let samples = match attribute.syntax {
        AttributeSyntax::LoginName => ["ana", "ana"],
        AttributeSyntax::RealName => ["Ana Lima", "Ana Lima"],
        AttributeSyntax::GroupName | AttributeSyntax::GroupReference => {
            ["Head office", "Head office"]
        }
        AttributeSyntax::Line { bytes_max: ..20 } => ["short, a comma", "another"],
        AttributeSyntax::Line { .. } => ["a line, with a comma", "another"],
        AttributeSyntax::Text { .. } => ["two\nlines", "one"],
        AttributeSyntax::Mail => ["Ana.Lima@example.org", "ana+b@example.org"],
        AttributeSyntax::Phone => ["+351 21 000 0000", "112"],
        AttributeSyntax::Language => ["pt-BR", "en"],
        AttributeSyntax::Zone => ["Europe/Lisbon", "UTC"],
        AttributeSyntax::PosixNumber => ["70001", "70001"],
        AttributeSyntax::Flag => ["false", "true"],
        AttributeSyntax::Role => ["reader", "help_desk"],
        AttributeSyntax::Time => ["2026-12-31T18:00:00Z", "2027-01-01T00:00:00Z"],
        AttributeSyntax::Path => ["/home/ana", "/"],
        AttributeSyntax::Gecos => ["Ana Lima,,", "Ana"],
        AttributeSyntax::SshKey => [SSH_KEY, SSH_KEY.split_at(80).0],
        AttributeSyntax::Reference => ["boss", "chief"],
        AttributeSyntax::RedirectUri => ["https://a.example.org/x?y=z", "app.b:///callback"],
        AttributeSyntax::WebAddress => ["https://a.example.org/", "http://localhost:8000/a"],
        AttributeSyntax::TokenLifetime => ["8h", "90m"],
        AttributeSyntax::SigningAlgorithm => ["ES256", "RS256"],
        AttributeSyntax::Oauth(syntax) => match syntax {
            OauthSyntax::ApiAddress => ["https://api.example.org/a,b", "urn:example:api"],
            OauthSyntax::Scope => ["billing:read", "Write"],
            OauthSyntax::Grant => ["billing:read", "notes:mcp:tools"],
            OauthSyntax::Claim => ["dept=department", "https://example.org/title=title"],
            OauthSyntax::Flow => ["device_code", "refresh_token"],
            OauthSyntax::OpenTo => ["groups", "everybody"],
            OauthSyntax::SamlConsumer => ["0=https://a.example/acs", "1=https://b.example/acs"],
            OauthSyntax::SamlScope => ["example.org", "example.net"],
            OauthSyntax::ProviderQuirk => ["form_post", "no_userinfo"],
            OauthSyntax::RefreshLifetime => ["8h", "90d"],
            OauthSyntax::MappedClaim => ["realm_access.roles={roles}", "tenant=acme"],
            OauthSyntax::SecureAddress => ["https://a.example/keys", "https://b.example/keys"],
            OauthSyntax::ScimFeature => ["groups", "member_filter"],
            OauthSyntax::Subject | OauthSyntax::ScimUserName => ["mail", "login_name"],
            OauthSyntax::ClientId => ["CloudDesktop", "https://a.example.org/client.json"],
            OauthSyntax::SamlAttribute => ["mail={email}", "urn:role=a,{roles}"],
            OauthSyntax::PublicKey => [&key, OTHER_CLIENT_KEY],
            OauthSyntax::ProviderPreset => ["google", "gitlab"],
            OauthSyntax::ClaimValue => ["hd=example.org", "groups=a, b"],
            OauthSyntax::LinkingClaim => ["oid=entra-scim", "sub=okta"],
            OauthSyntax::ProviderClaim => ["gitlab:groups=acme/web", "entra:roles=a, b"],
            OauthSyntax::Workload => ["k8s:system:serviceaccount:a:b", "ci:repo:Acme/web"],
            OauthSyntax::TokenFormat => ["keycloak", "keycloak"],
            OauthSyntax::Verbatim => ["Orders, All", "a=b"],
            OauthSyntax::AcrLevel => ["gold=mfa:300", "urn:level:3=phr"],
            OauthSyntax::EventType => ["app_login", "login"],
            OauthSyntax::Link => panic!("no client sets a link"),
        },
    };
    let number = if attribute.values_max == 1 { 1 } else { 2 };
    let samples = samples.iter().take(number);
    samples.map(|sample| (*sample).to_owned()).collect()
}

/// Attributes that clients can give to the accounts of users.
fn of_accounts(schema: &Schema) -> impl Iterator<Item = &SchemaAttribute> {
    let of_accounts = |attribute: &&SchemaAttribute| attribute.kinds.contains(&ObjectKind::User);
    let writable = schema.rows().iter().filter(|row| !row.is_read_only());
    // These two also change `disabled` and the password, and have tests of their own.
    let is_plain = |row: &&SchemaAttribute| !["holds", "password_source"].contains(&&*row.name);
    writable.filter(of_accounts).filter(is_plain)
}

/// Adds one custom attribute of each allowed syntax to the test cluster, and returns the resulting
/// schema.
fn with_attributes_of_site(directory: &CliTestCluster) -> Schema {
    let mut schema = Schema::default();
    for (number, syntax) in (1000..).zip(AttributeSyntax::for_custom_attributes()) {
        let name = format!("site_{}", syntax.name());
        let values_max = if syntax.name() == "text" { 1 } else { 2 };
        directory.succeed(&[
            "schema",
            "create",
            &name,
            "--syntax",
            syntax.name(),
            "--multi",
            &values_max.to_string(),
            "--of",
            "accounts,groups",
        ]);
        let definition = Definition::new(AttributeProperties {
            name,
            accounts: true,
            groups: true,
            syntax: syntax.name().to_owned(),
            values_max,
            unique: false,
            indexed: false,
            changed_by: WriteAccess::Manager,
            read_by: ReadAccess::Everyone,
        });
        let row = definition.expect("a site may add it");
        schema = schema.with(row.numbered(AttributeNumber(number)));
    }
    schema
}

/// Value of an attribute in the JSON output of `quorid lookup`.
fn shown(account: &Value, attribute: &SchemaAttribute) -> Value {
    match &*attribute.name {
        "login_name" => account["username"].clone(),
        "real_name" => account["full_name"].clone(),
        "mail" => account["attributes"]["email"].clone(),
        "disabled" => account["disabled"].clone(),
        name => account["attributes"][name].clone(),
    }
}

/// The JSON value that an attribute has with its samples.
fn typed_samples(attribute: &SchemaAttribute, bosses: &TestAccountIdsByUsername) -> Value {
    let typed = |sample: &String| {
        if [AttributeSyntax::Flag, AttributeSyntax::PosixNumber].contains(&attribute.syntax) {
            serde_json::from_str(sample).expect("a boolean or a number")
        } else {
            Value::from(bosses.id_of(attribute, sample))
        }
    };
    let mut values: Vec<Value> = samples(attribute).iter().map(typed).collect();
    if attribute.values_max == 1 {
        values.remove(0)
    } else {
        Value::from(values)
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn every_attribute_of_the_schema_works_in_every_interface() {
    let directory = CliTestCluster::start().await;
    let schema = with_attributes_of_site(&directory);
    let of_accounts = || of_accounts(&schema);
    assert!(of_accounts().any(|row| row.number.is_custom()));
    let bosses = TestAccountIdsByUsername::made(&directory);
    directory.succeed(&["create", "ana", "Ana Lima"]);
    for attribute in of_accounts() {
        for value in samples(attribute) {
            let assignment = format!("{}={value}", attribute.name);
            directory.succeed(&["modify", "ana", "--add", &assignment]);
        }
        let account = directory.lookup("ana");
        let expected = typed_samples(attribute, &bosses);
        assert_eq!(shown(&account, attribute), expected, "{}", attribute.name);
    }
    let text = directory.succeed(&["lookup", "ana"]);
    for value in of_accounts().flat_map(samples) {
        let first_line = value.lines().next().expect("a line");
        assert!(text.contains(first_line), "{first_line} in {text}");
    }

    let before = directory.lookup("ana");
    let admin = directory.cluster.admin().expect("a client");
    let request = GetUserRequest {
        name: "accounts/login:ana".to_owned(),
        read: None,
    };
    let mut of_api = to_value(&admin.call(request).await.expect("the user"));
    of_api["revision"] = before["revision"].clone();
    assert_eq!(before, of_api, "the command prints the API's object");
    for format in ["csv", "jsonl"] {
        let file = directory.file(&format!("accounts.{format}"));
        export(&directory, &file);
        directory.succeed(&["import", &file.to_string_lossy()]);
        directory.erase("ana");
        directory.succeed(&["import", &file.to_string_lossy()]);
        let after = directory.lookup("ana");
        for attribute in of_accounts() {
            let (after, before) = (shown(&after, attribute), shown(&before, attribute));
            assert_eq!(after, before, "{} in {format}", attribute.name);
        }
    }

    for attribute in of_accounts().filter(|attribute| !attribute.required) {
        directory.succeed(&["modify", "ana", "--clear", &attribute.name]);
        let account = directory.lookup("ana");
        let cleared = (attribute.name == "disabled").then_some(false);
        assert_eq!(
            shown(&account, attribute),
            Value::from(cleared),
            "{}",
            attribute.name
        );
    }
}

fn export(directory: &CliTestCluster, file: &Path) {
    directory.succeed(&["export", "--out", &file.to_string_lossy()]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_service_is_an_account_without_what_only_users_have() {
    let directory = CliTestCluster::start().await;
    let password = directory.write_file("password", "open millet");
    directory.succeed(&["create", "ana", "Ana"]);
    let words = [
        "create",
        "gitea",
        "--service",
        "--set",
        "description=Code",
        "--posix",
    ];
    directory.succeed(&[&words[..], &["--password-file", &password]].concat());
    let gitea = directory.lookup("gitea");
    assert_eq!(gitea["name"], "gitea");
    assert_eq!(gitea.get("full_name"), None);
    assert_eq!(directory.lookup("ana").get("name"), None);
    assert!(directory.succeed(&["lookup", "gitea"]).contains("service"));
    for (what, expected) in [("users", "ana\n"), ("services", "gitea\n")] {
        assert_eq!(directory.succeed(&["get", what]), expected);
    }
    assert_eq!(directory.succeed(&["get", "uuids"]).lines().count(), 2);
    let found = directory.succeed(&["get", "users", "--where", "login_name=gitea"]);
    assert_eq!(found, "");
    directory.succeed(&["check-password", "gitea", "--password-file", &password]);
    directory.succeed(&["group", "create", "bots"]);
    directory.succeed(&["group", "add", "bots", "gitea", "ana"]);
    let shown = directory.succeed(&["group", "show", "bots", "--output", "json"]);
    let shown: Value = serde_json::from_str(&shown).expect("JSON");
    let names = shown["members"].as_array().expect("members").iter();
    let names: Vec<_> = names.map(|account| account["name"].as_str()).collect();
    assert_eq!(names, [Some("ana"), Some("gitea")]);

    for (words, reason) in [
        (&["create", "Gitea", "Gi Tea"][..], "LOGIN_NAME_TAKEN"),
        (&["create", "ana", "--service"], "LOGIN_NAME_TAKEN"),
        (
            &["modify", "gitea", "--set", "title=Boss"],
            "SCHEMA_VIOLATION",
        ),
        (
            &["modify", "gitea", "--set", "real_name=Gi Tea"],
            "SCHEMA_VIOLATION",
        ),
    ] {
        assert_eq!(directory.refuse(words).1, reason, "{words:?}");
    }
    assert_eq!(directory.lookup("gitea")["etag"], gitea["etag"]);

    for format in ["csv", "jsonl"] {
        let file = directory.file(&format!("services.{format}"));
        export(&directory, &file);
        let file = file.to_string_lossy();
        let again = directory.run(&["import", &file]);
        assert!(
            again.status.success(),
            "{}",
            String::from_utf8_lossy(&again.stderr)
        );
        directory.erase("gitea");
        directory.succeed(&["import", &file, "--dry-run"]);
        directory.succeed(&["import", &file]);
        let after = directory.lookup("gitea");
        for key in ["name", "disabled", "attributes"] {
            assert_eq!(after[key], gitea[key], "{key} in {format}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_attributes_of_apps_and_apis_are_exported_and_imported() {
    export_and_import_service(&["provider_issuer"]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_attributes_of_providers_are_exported_and_imported() {
    export_and_import_service(&["redirect_uri", "api_address", "calls_api", "token_format"]).await;
}

/// Tries all attributes of services but the omitted ones, since none is both a client and a
/// provider.
async fn export_and_import_service(omitted: &[&str]) {
    let directory = CliTestCluster::start().await;
    let bosses = TestAccountIdsByUsername::made(&directory);
    let rows = Schema::builtin().rows().iter();
    let of_services =
        rows.filter(|row| row.kinds == [ObjectKind::Service] && !omitted.contains(&&*row.name));
    let mut expected = Map::new();
    let mut create = ["service", "create", "billing"].map(str::to_owned).to_vec();
    for attribute in of_services {
        let samples = samples(attribute);
        create.extend(
            samples
                .iter()
                .map(|sample| format!("--set={}={sample}", attribute.name)),
        );
        expected.insert(
            attribute.name.to_string(),
            typed_samples(attribute, &bosses),
        );
    }
    assert!(expected.contains_key("client_key"));
    let expected = Value::from(expected);
    directory.succeed(&create.iter().map(String::as_str).collect::<Vec<_>>());
    directory.succeed(&[
        "group",
        "create",
        "staff",
        "--set",
        "grants=notes:mcp:tools",
    ]);
    for format in ["csv", "jsonl", "ldif"] {
        let exported = directory.succeed(&["export", "--format", format]);
        let file = directory.write_file(&format!("services.{format}"), &exported);
        directory.erase("billing");
        directory.succeed(&["import", &file]);
        assert_eq!(
            directory.lookup("billing")["attributes"],
            expected,
            "{format}"
        );
    }
    for format in ["csv", "jsonl"] {
        let file = directory.file(&format!("groups.{format}"));
        let file = file.to_string_lossy();
        directory.succeed(&["group", "export", "--out", &file]);
        directory.erase_group("staff");
        directory.succeed(&["group", "import", &file]);
        let shown = directory.succeed(&["group", "show", "staff"]);
        assert!(shown.contains(" notes:mcp:tools\n"), "{format}: {shown}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn groups_have_attributes_of_the_site_and_files_of_groups_too() {
    let directory = CliTestCluster::start().await;
    let schema = with_attributes_of_site(&directory);
    let of_site = || schema.rows().iter().filter(|row| row.number.is_custom());
    let bosses = TestAccountIdsByUsername::made(&directory);
    directory.succeed(&["group", "create", "staff"]);
    for attribute in of_site() {
        for value in samples(attribute) {
            let assignment = format!("{}={value}", attribute.name);
            directory.succeed(&["group", "modify", "staff", "--add", &assignment]);
        }
    }
    let show = || {
        let shown = directory.succeed(&["group", "show", "staff", "--output", "json"]);
        let shown: Value = serde_json::from_str(&shown).expect("JSON");
        shown["attributes"].clone()
    };
    let before = show();
    for attribute in of_site() {
        assert_eq!(
            before[&*attribute.name],
            typed_samples(attribute, &bosses),
            "{}",
            attribute.name
        );
    }
    for format in ["csv", "jsonl"] {
        let file = directory.file(&format!("groups.{format}"));
        let file = file.to_string_lossy();
        directory.succeed(&["group", "export", "--out", &file]);
        directory.erase_group("staff");
        directory.succeed(&["group", "import", &file]);
        assert_eq!(show(), before, "{format}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_attribute_of_the_site_is_listed_searched_mapped_and_judged_like_others() {
    let directory = CliTestCluster::start().await;
    let add = [
        "schema",
        "create",
        "badge_number",
        "--unique",
        "--changed-by",
        "operator",
        "--read-by",
        "staff",
        "--output",
        "json",
    ];
    let added: Value = serde_json::from_str(&directory.succeed(&add)).expect("JSON");
    assert_eq!(added["number"], 1000);
    assert_eq!(added["changed_by"], "admin");
    let listed = directory.succeed(&["schema", "list", "--output", "json"]);
    let rows: Vec<Value> = listed
        .lines()
        .map(|line| serde_json::from_str(line).expect("JSON"))
        .collect();
    assert_eq!(rows.len(), Schema::builtin().rows().len() + 1);
    let mut expected = added.clone();
    expected
        .as_object_mut()
        .expect("an object")
        .remove("revision");
    assert_eq!(rows.last(), Some(&expected));
    assert!(
        directory
            .succeed(&["schema", "list"])
            .contains("badge_number")
    );

    directory.succeed(&["create", "ana", "Ana", "--set", "badge-number=A7"]);
    directory.succeed(&["create", "ben", "Ben"]);
    let found = directory.succeed(&["get", "users", "--where", "badge_number=a7"]);
    assert_eq!(found, "ana\n");
    let taken = directory.refuse(&["modify", "ben", "--set", "badge_number=a7"]);
    assert_eq!(taken, (Some(1), "VALUE_TAKEN".to_owned()));
    let refused = directory.run(&[
        "modify",
        "ben",
        "--add",
        "badge_number=1",
        "--add",
        "badge_number=2",
    ]);
    let errors = String::from_utf8_lossy(&refused.stderr);
    assert!(
        errors.contains("badge number cannot be changed like that"),
        "{errors}"
    );

    let file = directory.write_file("badges.csv", "Badge,login_name\nB1,ben\nA7,cleo\n");
    let maps = ["import", &file, "--map", "Badge=badge_number", "--update"];
    let plan = directory.run(&[&maps[..], &["--dry-run"]].concat());
    assert_eq!(plan.status.code(), Some(7), "cleo has no real name");
    assert_eq!(directory.lookup("ben")["attributes"], serde_json::json!({}));
    assert_eq!(directory.run(&maps).status.code(), Some(7));
    assert_eq!(directory.lookup("ben")["attributes"]["badge_number"], "B1");

    for (words, reason) in [
        (
            &["schema", "create", "badge_number"][..],
            "ATTRIBUTE_EXISTS",
        ),
        (&["schema", "create", "mail"], "ATTRIBUTE_EXISTS"),
        (&["schema", "create", "Badge"], "INVALID_ATTRIBUTE"),
        (
            &["schema", "create", "x", "--syntax", "role"],
            "INVALID_ATTRIBUTE",
        ),
        (
            &["schema", "create", "x", "--syntax", "text", "--unique"],
            "INVALID_ATTRIBUTE",
        ),
        (
            &["schema", "create", "x", "--multi", "257"],
            "INVALID_ATTRIBUTE",
        ),
        (
            &["schema", "create", "x", "--read-by", "nobody"],
            "INVALID_ATTRIBUTE",
        ),
        (
            &["schema", "create", "x", "--changed-by", "server"],
            "INVALID_ATTRIBUTE",
        ),
        (
            &["schema", "create", "x", "--changed-by", "staff"],
            "INVALID_ATTRIBUTE",
        ),
    ] {
        assert_eq!(
            directory.refuse(words),
            (Some(1), reason.to_owned()),
            "{words:?}"
        );
    }
    assert_eq!(
        directory.succeed(&["schema", "list", "--output", "json"]),
        listed
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn edits_replace_add_and_remove_and_a_new_account_may_have_attributes() {
    let directory = CliTestCluster::start().await;
    directory.succeed(&[
        "create",
        "ana",
        "Ana",
        "--set",
        "mail=a@example.org",
        "--set",
        "mail=b@example.org",
    ]);
    for (options, emails) in [
        (vec!["--add", "mail=c@example.org"], vec!["a", "b", "c"]),
        (vec!["--remove", "mail=B@EXAMPLE.org"], vec!["a", "c"]),
        (
            vec!["--set", "mail=d@example.org", "--set", "mail=e@example.org"],
            vec!["d", "e"],
        ),
        (
            vec![
                "--remove",
                "mail=d@example.org",
                "--add",
                "mail=f@example.org",
            ],
            vec!["e", "f"],
        ),
    ] {
        directory.succeed(&[&["modify", "ana"], options.as_slice()].concat());
        let expected: Vec<_> = emails
            .iter()
            .map(|name| format!("{name}@example.org"))
            .collect();
        assert_eq!(
            directory.lookup("ana")["attributes"]["email"],
            Value::from(expected)
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn bad_input_is_refused_by_its_own_reason_and_changes_nothing() {
    let directory = CliTestCluster::start().await;
    directory.succeed(&["create", "ana", "Ana", "--set", "mail=ana@example.org"]);
    directory.succeed(&["create", "ben", "Ben"]);
    let before = directory.lookup("ben");
    let many: Vec<_> = (10..27).map(|n| format!("phone={n}")).collect();
    let many: Vec<_> = many
        .iter()
        .flat_map(|value| ["--add", value.as_str()])
        .collect();
    for (options, exit, reason) in [
        (
            vec!["--set", "title=x", "--set", "mail=ana"],
            1,
            "INVALID_VALUE",
        ),
        (
            vec!["--set", "title=x", "--set", "mail=ANA@example.org"],
            1,
            "VALUE_TAKEN",
        ),
        (
            vec!["--set", "title=x", "--set", "title=y"],
            1,
            "SCHEMA_VIOLATION",
        ),
        (many, 1, "SCHEMA_VIOLATION"),
        (vec!["--clear", "real_name"], 1, "SCHEMA_VIOLATION"),
        (vec!["--set", "login_name=ana"], 1, "LOGIN_NAME_TAKEN"),
        (vec!["--set", "login_name=a b"], 1, "INVALID_LOGIN_NAME"),
        (vec!["--set", "title="], 1, "INVALID_VALUE"),
    ] {
        let refused = directory.refuse(&[&["modify", "ben"], options.as_slice()].concat());
        assert_eq!(refused, (Some(exit), reason.to_owned()), "{options:?}");
        assert_eq!(
            directory.lookup("ben")["etag"],
            before["etag"],
            "{options:?}"
        );
    }
    for option in ["--set", "--add", "--remove", "--clear"] {
        let refused = directory.refuse(&["modify", "ben", option, "shoe_size=41"]);
        assert_eq!(
            refused,
            (Some(1), "UNKNOWN_ATTRIBUTE".to_owned()),
            "{option}"
        );
        assert_eq!(directory.lookup("ben")["etag"], before["etag"]);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn accounts_and_groups_are_given_numbers_for_posix_systems() {
    let directory = CliTestCluster::start().await;
    directory.succeed(&["create", "ana", "Ana Lima", "--posix"]);
    directory.succeed(&["group", "create", "staff", "--posix"]);
    directory.succeed(&["create", "ben", "Ben Okri"]);
    directory.succeed(&["modify", "ben", "--posix"]);
    directory.succeed(&["modify", "ben", "--posix"]);
    let group = directory.succeed(&["group", "show", "staff", "--output", "json"]);
    let group: Value = serde_json::from_str(&group).expect("JSON");
    let numbers = [directory.lookup("ana"), group, directory.lookup("ben")]
        .map(|object| object["attributes"]["posix_number"].clone());
    assert_eq!(numbers, [65536, 65537, 65538].map(Value::from));

    directory.succeed(&["delete", "ana"]);
    directory.succeed(&["create", "cleo", "Cleo", "--posix"]);
    let cleo = &directory.lookup("cleo")["attributes"]["posix_number"];
    assert_eq!(*cleo, 65539, "none is given twice");
    for (words, exit, reason) in [
        (
            &["modify", "ben", "--set", "posix_number=65537"][..],
            1,
            "VALUE_TAKEN",
        ),
        (
            &["modify", "ben", "--set", "posix_number=0"],
            1,
            "INVALID_VALUE",
        ),
        (&["modify", "ben", "ben+okri"], 1, "SCHEMA_VIOLATION"),
        (&["create", "νίκος", "N", "--posix"], 1, "SCHEMA_VIOLATION"),
    ] {
        let refused = directory.refuse(words);
        assert_eq!(refused, (Some(exit), reason.to_owned()), "{words:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_account_refers_to_another_by_name_or_id_and_is_found_by_that() {
    let directory = CliTestCluster::start().await;
    let bob = directory.succeed(&["create", "bob", "Bob"]);
    let bob = bob.trim();
    let by_id = format!("manager={bob}");
    directory.succeed(&["create", "ana", "Ana", "--set", "manager=Bob"]);
    directory.succeed(&["create", "gitea", "--service", "--set", &by_id]);
    assert_eq!(directory.lookup("ana")["attributes"]["manager"], bob);
    assert!(
        directory
            .succeed(&["lookup", "ana"])
            .contains("manager    bob\n")
    );
    for (condition, expected) in [
        ("manager=bob", "ana\n"),
        (&by_id, "ana\n"),
        ("manager=ana", ""),
    ] {
        let found = directory.succeed(&["get", "users", "--where", condition]);
        assert_eq!(found, expected, "{condition}");
    }
    directory.succeed(&["group", "create", "staff"]);
    for words in [
        &["modify", "ana", "--set", "manager=staff"][..],
        &["create", "eve", "Eve", "--set", "manager=eve"],
        &[
            "modify",
            "ana",
            "--add",
            "manager=01890a5d-ac96-774b-bcce-b302099a8057",
        ],
    ] {
        assert_eq!(
            directory.refuse(words),
            (Some(1), "REFERENCE_INVALID".to_owned())
        );
    }
    directory.succeed(&["modify", "bob", "robert"]);
    assert!(
        directory
            .succeed(&["lookup", "ana"])
            .contains("manager    robert\n")
    );
    directory.succeed(&["delete", "robert"]);
    let text = directory.succeed(&["lookup", "ana"]);
    assert!(text.contains(&format!("manager    {bob}\n")), "{text}");
    assert_eq!(
        directory.succeed(&["get", "users", "--where", &by_id]),
        "ana\n"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn accounts_are_searched_by_conditions() {
    let directory = CliTestCluster::start().await;
    for (name, title) in [
        ("ana", "Head of Sales"),
        ("ben", "Admin"),
        ("cleo", "Admin"),
    ] {
        let email = format!("mail={name}@example.org");
        let title = format!("title={title}");
        directory.succeed(&["create", name, "Some One", "--set", &email, "--set", &title]);
    }
    directory.succeed(&["group", "create", "Admin"]);
    for (condition, expected) in [
        ("mail=BEN@example.org", "ben\n"),
        ("title=admin", "ben\ncleo\n"),
        ("title=Admin and not mail=ben@example.org", "cleo\n"),
        ("title=head* or login_name=cleo", "ana\ncleo\n"),
        ("mail=none@example.org", ""),
        ("group_name=Admin", ""),
    ] {
        let found = directory.succeed(&["get", "users", "--where", condition]);
        assert_eq!(found, expected, "{condition}");
    }
    for condition in ["title", "e-mail=x", "mail=ana", "(title=a"] {
        let refused = directory.refuse(&["get", "users", "--where", condition]);
        assert_eq!(
            refused,
            (Some(1), "INVALID_FILTER".to_owned()),
            "{condition}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_disabled_account_cannot_log_in_until_it_is_enabled_again() {
    let directory = CliTestCluster::start().await;
    let password = directory.file("password");
    std::fs::write(&password, "open millet").expect("written");
    let password = password.to_string_lossy();
    directory.succeed(&["create", "eve", "Eve", "--password-file", &password]);
    let tries: [&[&str]; 3] = [
        &["lookup", "eve"],
        &[
            "modify",
            "eve",
            "--set",
            "phone=112",
            "--password-file",
            &password,
        ],
        &["check-password", "eve", "--password-file", &password],
    ];
    let codes = || tries.map(|words| directory.run_as("eve", "open millet", words).status.code());
    assert_eq!(codes(), [Some(0); 3]);
    for (set, clear) in [
        ("disabled=true", "disabled"),
        ("valid_from=2999-01-01", "valid_from"),
        ("expires=2020-01-01", "expires"),
    ] {
        directory.succeed(&["modify", "eve", "--set", set]);
        assert_eq!(codes(), [Some(4); 3], "{set}");
        assert_eq!(
            directory.lookup("eve")["username"],
            "eve",
            "it stays visible"
        );
        directory.succeed(&["modify", "eve", "--clear", clear]);
        assert_eq!(codes(), [Some(0); 3], "{clear} is taken back");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn weak_passwords_are_refused_and_change_nothing() {
    let directory = CliTestCluster::start().await;
    let password = |name: &str, text: &str| {
        let file = directory.file(name);
        std::fs::write(&file, text).expect("written");
        file.to_string_lossy().into_owned()
    };
    let (short, common) = (
        password("short", "1234567"),
        password("common", "Password1"),
    );
    let good = password("good", "open millet");
    directory.succeed(&["create", "ben", "Ben", "--password-file", &good]);
    let before = directory.lookup("ben");
    for weak in [&short, &common] {
        let refused = directory.refuse(&["create", "ana", "Ana", "--password-file", weak]);
        assert_eq!(refused, (Some(1), "WEAK_PASSWORD".to_owned()));
        let refused = directory.refuse(&["modify", "ben", "--new-password-file", weak]);
        assert_eq!(refused, (Some(1), "WEAK_PASSWORD".to_owned()));
    }
    assert_eq!(directory.lookup("ben"), before);
    let missing = directory.refuse(&["lookup", "ana"]);
    assert_eq!(missing, (Some(3), "ACCOUNT_NOT_FOUND".to_owned()));
}

#[tokio::test(flavor = "multi_thread")]
async fn an_import_leaves_out_weak_passwords_and_digests() {
    const DIGEST: &str = "5f4dcc3b5aa765d61d8327deb882cf99";
    const SEED: &str = "QUORID23QUORID23QUORID23QUORID23";
    let cluster = Testbed::builder(program()).timing(RaftTimingPreset::Busy);
    let cluster = cluster
        .servers(1)
        .setting("access", "closed")
        .start()
        .await
        .expect("a cluster");
    let directory = CliTestCluster { cluster };
    directory.succeed(&["sso", "init", "https://id.example.org"]);
    directory.succeed(&["create", "olga", "Olga"]);
    let users = format!(
        "login_name,password,totp_seed\nolga,four words of Olga,\nvera,open millet,\nben,{DIGEST},\n\
         mia,four words of her own,{SEED}\nana,correct horse battery,\n"
    );
    let users = directory.write_file("users.csv", &users);
    for dry_run in [&["--dry-run"][..], &[]] {
        let output = directory.run(&[&["import", &users, "--update"], dry_run].concat());
        let text = String::from_utf8_lossy(&output.stderr);
        assert_eq!(text.matches("password was left out").count(), 3, "{text}");
        for why in ["contains the username", "at least 15", "looks like a hash"] {
            assert!(text.contains(why), "{text}");
        }
        assert!(!text.contains(DIGEST) && !text.contains("millet"), "{text}");
    }
    for (name, has_password) in [
        ("olga", false),
        ("vera", false),
        ("ben", false),
        ("mia", true),
        ("ana", true),
    ] {
        assert_eq!(
            directory.lookup(name)["has_password"],
            has_password,
            "{name}"
        );
    }
    // With MFA, eight characters are enough.
    let short = directory.write_file("short", "open barley");
    directory.succeed(&["modify", "mia", "--new-password-file", &short]);
    let refused = directory.refuse(&["modify", "ana", "--new-password-file", &short]);
    assert_eq!(refused, (Some(1), "WEAK_PASSWORD".to_owned()));

    directory.succeed(&["service", "create", "hr"]);
    directory.succeed(&["group", "create", "managers", "--set", "role=user_manager"]);
    directory.succeed(&["group", "add", "managers", "hr"]);
    let token = directory.succeed(&["token", "create", "hr", "--scope", "write"]);
    let users = directory.write_file("new.csv", "login_name,password\nnina,short\n");
    let output = directory.run_as("hr", token.trim(), &["import", &users]);
    let text = String::from_utf8_lossy(&output.stderr);
    assert!(text.contains("password was left out"), "{text}");
    assert_eq!(directory.lookup("nina")["has_password"], false);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_import_creates_no_user_without_their_password_in_an_open_directory() {
    let cluster = testbed().servers(1).setting("access", "open");
    let cluster = cluster.start().await.expect("a cluster");
    let directory = CliTestCluster { cluster };
    let users = "login_name,password\nana,correct horse battery\nvera,short\n\
                 ben,5f4dcc3b5aa765d61d8327deb882cf99\n";
    let output = directory.run(&["import", &directory.write_file("users.csv", users)]);
    let errors = String::from_utf8_lossy(&output.stderr);
    assert_eq!(errors.matches("WEAK_PASSWORD").count(), 2, "{errors}");
    assert_eq!(directory.succeed(&["get", "users"]), "ana\n");
}
