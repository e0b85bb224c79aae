//! Tests that `--check` of an export sees each change by hand. The lists of attributes and settings
//! come from the schema.

use quorid_admin::site::settings;
use quorid_directory::{DirectorySetting, ObjectKind, Schema, SchemaAttribute};
use quorid_test_support::app::text;
use serde_json::Value;

use super::SECRET;
use crate::{attributes::samples, directory::CliTestCluster};

/// Attributes in which the servers, SCIM clients and migrations keep their state. The manual names
/// them as not compared.
const STATE: [&str; 6] = [
    "external_id",
    "locked_until",
    "source_id",
    "migrated_values",
    "tried_redirect_uri",
    "tried_logout_uri",
];

impl CliTestCluster {
    /// Applies the usual file, with a SAML app and a SCIM target besides. Returns the path of an
    /// export.
    async fn exported() -> (Self, String) {
        let (directory, file) = Self::for_file().await;
        directory.apply(&file, &[]);
        let more = "managed_by = 'git'\n[[group]]\nname = 'operators'\nattributes = { role = 'operator' }\n\
                    [[app]]\nname = 'sp'\neverybody = true\nsaml_entity = 'https://sp.example.org'\nredirect_uris = ['https://sp.example.org/acs']\n\
                    [[receiver]]\napp = 'backup'\nscim = 'https://127.0.0.1:1/scim'\nsecret_file = 'wiki.secret'";
        directory.apply(&directory.write_file("more.toml", more), &[]);
        let export = directory.succeed(&["export", "--format", "toml"]);
        let file =
            directory.write_file("before.toml", &export.replace("# managed_by", "managed_by"));
        (directory, file)
    }

    fn export_to(&self, name: &str) -> String {
        self.write_file(name, &self.succeed(&["export", "--format", "toml"]))
    }

    fn exit_of_check(&self, file: &str) -> Option<i32> {
        self.run(&["apply", file, "--check"]).status.code()
    }
}

/// A value that differs from the stored one, and whose references exist.
fn other_value(row: &SchemaAttribute) -> String {
    let value = match &*row.name {
        "login_name" | "group_name" => "renamed",
        "manager" | "owned_by" => "ana",
        "opens_app" => "wiki",
        "calls_api" => "orders",
        "may_join" | "owned_by_group" => "staff",
        "member_rule" => "department=Sales",
        "grants" => "orders:read",
        "open_to" => "everybody",
        "follows_claim" => "github:groups=acme",
        "workload" => "github:repo:acme/web",
        "provider_links_by" => "sub=backup",
        "allows_registration" | "public_client" => "true",
        _ => {
            return samples(row)
                .into_iter()
                .map(|sample| sample.replace("false", "true"))
                .next()
                .expect("a sample");
        }
    };
    value.to_owned()
}

/// The command that changes an attribute at an object for which it has a meaning.
fn modify(kind: ObjectKind, attribute: &str) -> Vec<&'static str> {
    match attribute.split('_').next() {
        _ if kind == ObjectKind::Group => vec!["group", "modify", "writers"],
        Some("provider") => vec!["modify", "github"],
        Some("saml") => vec!["modify", "sp"],
        Some("scim" | "login") => vec!["modify", "backup"],
        Some("api") => vec!["modify", "orders"],
        _ if attribute == "allows_registration" => {
            vec!["modify", "wiki", "--set=public_client=true"]
        }
        Some(_) | None => vec!["modify", "wiki"],
    }
}

/// Sets each attribute of groups and services, and undoes that. With `removes`, an export from
/// between must then differ too.
async fn each_attribute_is_compared(removes: bool) {
    let (directory, before) = CliTestCluster::exported().await;
    for kind in [ObjectKind::Group, ObjectKind::Service] {
        let rows = Schema::builtin().rows().iter();
        for row in rows.filter(|row| {
            row.kinds.contains(&kind) && !row.is_read_only() && !STATE.contains(&&*row.name)
        }) {
            let assignment = format!("{}={}", row.name, other_value(row));
            let changed = directory.succeed(
                &[
                    &modify(kind, &row.name)[..],
                    &["--set", &assignment, "--output", "json"],
                ]
                .concat(),
            );
            assert_ne!(directory.exit_of_check(&before), Some(0), "{assignment}");
            // Some values make no sense by themselves, so a file cannot have them.
            let between = removes.then(|| directory.export_to("between.toml"));
            let between = between.filter(|file| {
                row.name != "managed_by" && directory.exit_of_check(file) == Some(0)
            });
            let changed: Value = serde_json::from_str(&changed).expect("JSON");
            let revision =
                u64::from_str_radix(text(&changed, "etag"), 16).expect("an etag is a revision");
            directory.succeed(&["revert", &revision.to_string()]);
            if let Some(file) = between {
                assert_ne!(
                    directory.exit_of_check(&file),
                    Some(0),
                    "without {assignment}"
                );
            }
        }
    }
    assert_eq!(directory.apply(&before, &["--check"]), (0, Vec::new()));
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow: make long-tests"]
async fn a_check_sees_each_attribute_that_is_set() {
    each_attribute_is_compared(false).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "takes a minute: make long-tests"]
async fn a_check_sees_each_attribute_that_is_removed() {
    each_attribute_is_compared(true).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_check_sees_each_setting() {
    let (directory, before) = CliTestCluster::exported().await;
    let admin = directory.cluster.admin().expect("a client");
    let stored = admin.settings().await.expect("the settings");
    for known in DirectorySetting::offered() {
        let setting = stored
            .iter()
            .find(|setting| setting.name == known.as_str())
            .expect("the setting");
        let other = [known.min_value(), known.max_value()]
            .into_iter()
            .find(|value| *value != setting.value);
        for (value, exit) in [(other.expect("two values"), 1), (setting.value, 0)] {
            directory.succeed(&[
                "cluster",
                "settings",
                "--set",
                &format!("{known}={}", settings::format_value(setting, value)),
            ]);
            assert_eq!(
                directory.exit_of_check(&before),
                Some(exit),
                "{known}={value}"
            );
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_check_sees_new_members_objects_and_secrets() {
    let (directory, _) = CliTestCluster::exported().await;
    let key = directory.write_file("other.secret", &SECRET.to_lowercase());
    for command in [
        "group add operators ana",
        "group add operators ben --for 3650d",
        "group add operators backup --for 3650d",
        "group create inner",
        "group add operators --group inner",
        "group add inner cleo",
        "group create desk --set role=help_desk",
        "service create robot --set managed_by=other",
        "group create pushed --set external_id=okta:1 --set shared_role=/admin",
        "app secret wiki",
        "app modify wiki --role editor=staff",
        "schema create badge",
        "sso modify --name Other",
        &format!("provisioning create orders --scim https://127.0.0.1:1/scim --secret-file {key}"),
    ] {
        let before = directory.export_to("before.toml");
        assert_eq!(
            directory.apply(&before, &["--check"]),
            (0, Vec::new()),
            "before {command}"
        );
        directory.succeed(&command.split(' ').collect::<Vec<_>>());
        assert_eq!(directory.exit_of_check(&before), Some(1), "{command}");
    }
}
