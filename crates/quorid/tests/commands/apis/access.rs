//! Tests of what `quorid app` states: who gets in, the kind of a service, and its flows.

use serde_json::json;

use super::{BILLING, files::apply};
use crate::directory::CliTestCluster;

const WIKI: &str = "app create wiki --redirect-uri https://wiki.example.org/callback";
const MODIFY_WIKI: &str = "app modify wiki --redirect-uri https://wiki.example.org/callback";

impl CliTestCluster {
    /// Whether ana and ben may open the wiki.
    fn admitted(&self) -> [bool; 2] {
        ["ana", "ben"]
            .map(|name| self.object(&format!("app preview wiki {name}"))["allowed"] == true)
    }

    fn warnings(&self, command: &str) -> String {
        let output = self.run(&command.split(' ').collect::<Vec<_>>());
        assert!(output.status.success(), "{command}: {output:?}");
        String::from_utf8(output.stderr).expect("text")
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_app_is_open_to_everybody_only_when_an_admin_says_so() {
    let directory = CliTestCluster::with_groups().await;
    for (command, admitted) in [
        (&*format!("{WIKI} --everybody"), [true, true]),
        ("app modify wiki --group staff", [true, false]),
        ("app modify wiki --group accounting", [true, true]),
        ("app modify wiki --group= --group staff", [true, false]),
        ("group modify staff --clear opens_app", [false, false]),
        (MODIFY_WIKI, [false, false]),
        ("app modify wiki --everybody", [true, true]),
        ("group modify staff --add opens_app=wiki", [true, false]),
        ("modify wiki --set open_to=everybody", [true, true]),
        ("app modify wiki --group staff", [true, false]),
    ] {
        directory.printed(command);
        assert_eq!(directory.admitted(), admitted, "{command}");
        assert_eq!(
            directory.object("app show wiki")["everybody"],
            command.ends_with("everybody"),
            "{command}"
        );
    }
    for (keys, everybody) in [
        ("everybody = true", true),
        ("groups = []\neverybody = false", false),
    ] {
        for outcome in ["changed", "unchanged"] {
            let (_, apps) = apply(&directory, &format!("[[app]]\nname = 'wiki'\n{keys}"), &[]);
            assert_eq!(apps["wiki"]["outcome"], outcome, "{keys}");
            assert_eq!(apps["wiki"]["everybody"], everybody, "{keys}");
        }
        assert_eq!(directory.admitted(), [everybody; 2], "{keys}");
    }
    assert!(directory.printed("app list").contains("nobody"));
    assert!(
        directory
            .printed("export --format toml")
            .contains("everybody = false")
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn flows_are_shown_and_replaced() {
    let directory = CliTestCluster::with_groups().await;
    let stated = || {
        let app = directory.object("app show wiki");
        json!([app["kind"], app["allowed_flows"], app["pkce"]])
    };
    directory.printed(BILLING);
    directory.printed(&format!("{WIKI} --everybody --calls billing"));
    let usual = ["authorization_code", "refresh_token"];
    assert_eq!(stated(), json!(["app", usual, false]));
    directory.printed("app modify wiki --flow device_code --pkce");
    directory.printed("app modify wiki --flow authorization_code");
    for flows in ["[]", "['password']"] {
        let (code, _) = apply(
            &directory,
            &format!("[[app]]\nname = 'wiki'\nflows = {flows}"),
            &[],
        );
        assert_ne!(code, Some(0), "{flows}");
    }
    assert_eq!(stated(), json!(["app", ["authorization_code"], true]));
    let printed = directory.printed("app modify wiki --pkce=false");
    assert!(printed.contains("pkce: true -> false"), "{printed}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_provider_does_not_become_an_app() {
    let directory = CliTestCluster::with_groups().await;
    directory.printed("service create wiki --set provider_issuer=https://id.example.org");
    let (_, errors) = directory.errors(&format!("{MODIFY_WIKI} --group staff"));
    assert!(
        errors.contains("an identity provider cannot also be an app"),
        "{errors}"
    );
    assert!(!directory.printed("group show staff").contains("opens"));
}

#[tokio::test(flavor = "multi_thread")]
async fn settings_that_are_rarely_meant_get_a_warning() {
    let directory = CliTestCluster::with_groups().await;
    directory.printed(BILLING);
    let registration = "--everybody --registration --redirect-uri http://127.0.0.1/back";
    assert!(
        !directory
            .warnings(&format!("app create first {registration}"))
            .contains("warning")
    );
    for (command, warning) in [
        (
            &*format!("app create second {registration}"),
            "`first` also allows registration",
        ),
        (
            &format!("{WIKI} --everybody --client-id https://wiki.example.org"),
            "makes `wiki` an agent",
        ),
        (
            "modify billing invoices",
            "grants=billing:read of the group `staff`",
        ),
    ] {
        let warnings = directory.warnings(command);
        assert!(warnings.contains(warning), "{command}: {warnings}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_file_with_an_empty_list_does_not_restore_an_open_app() {
    let directory = CliTestCluster::with_groups().await;
    let applies = |keys: &str| {
        let wiki = "name = 'wiki'\nredirect_uris = ['https://wiki.example.org/callback']";
        let file = format!("managed_by = 'git'\n[[app]]\n{wiki}\n{keys}");
        let file = directory.write_file("site.toml", &file);
        directory.run(&["apply", &file]).status.success()
    };
    assert!(applies("everybody = true"));
    directory.printed("app delete wiki");
    assert!(!applies("groups = []"));
    assert!(!directory.run(&["app", "show", "wiki"]).status.success());
    assert!(applies("everybody = false"));
    assert_eq!(directory.admitted(), [false, false]);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_empty_list_opens_nothing() {
    let directory = CliTestCluster::with_groups().await;
    let wiki = "[[app]]\nname = 'wiki'\nredirect_uris = ['https://wiki.example.org/callback']";
    let applies = |keys: &str| apply(&directory, &format!("{wiki}\n{keys}"), &[]).0 == Some(0);
    for command in [WIKI, "app create orders --api urn:orders"] {
        let (_, errors) = directory.errors(command);
        assert!(errors.contains("--everybody"), "{command}: {errors}");
    }
    assert!(!applies(""));
    directory.printed("service create shop");
    let callback = "--set redirect_uri=https://shop.example.org/callback";
    for (command, app) in [
        (&*format!("service create other {callback}"), "other"),
        (&format!("modify shop {callback}"), "shop"),
        ("modify shop --clear open_to", "shop"),
        ("modify shop --remove open_to=groups", "shop"),
    ] {
        directory.printed(command);
        let shown = directory.object(&format!("app show {app}"));
        assert_eq!(shown["everybody"], false, "{command}");
    }
    for (keys, is_accepted, admitted) in [
        ("groups = []", true, [false, false]),
        ("groups = ['staff']", true, [true, false]),
        ("groups = []", true, [false, false]),
        ("everybody = true", true, [true, true]),
        ("groups = []", false, [true, true]),
    ] {
        assert_eq!(applies(keys), is_accepted, "{keys}");
        assert_eq!(directory.admitted(), admitted, "{keys}");
    }

    directory.printed(BILLING);
    let without_scopes = "[[app]]\nname = 'billing'\nscopes = {}";
    assert_ne!(apply(&directory, without_scopes, &[]).0, Some(0));
}

#[tokio::test(flavor = "multi_thread")]
async fn an_export_of_version_0_3_keeps_its_open_apps_and_their_urls() {
    let directory = CliTestCluster::with_groups().await;
    let export = "# Configuration for `quorid apply`. It has no persons, secrets or images.\n\
        [[app]]\nname = 'wiki'\nredirect_uris = ['http://wiki.example.org/callback']\ngroups = []";
    let file = directory.write_file("export.toml", export);
    directory.succeed(&["apply", &file]);
    directory.succeed(&["apply", &file, "--check"]);
    assert_eq!(directory.admitted(), [true, true]);

    // A URL that is stored without the flag, as after an upgrade, does not get it.
    assert_eq!(directory.object("app show wiki")["plain_http"], true);
    directory.printed("app modify wiki --plain-http=false");
    directory.succeed(&["apply", &file, "--check"]);
    directory.succeed(&["apply", &file]);
    assert_eq!(directory.object("app show wiki")["plain_http"], false);

    directory.printed("app modify wiki --group staff");
    directory.succeed(&["app", "apply", &file]);
    assert_eq!(directory.admitted(), [false, false]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_app_inherits_neither_roles_nor_tokens() {
    let directory = CliTestCluster::with_groups().await;
    let create = "app create wiki --everybody --redirect-uri https://wiki.example.org/callback";
    directory.printed(&format!("{create} --role admin=staff"));
    assert!(directory.printed("group show staff").contains("wiki:admin"));
    directory.printed("app delete wiki");
    directory.printed("purge wiki --yes");
    directory.printed(create);
    assert!(!directory.printed("group show staff").contains("wiki:admin"));

    directory.printed("service create payroll");
    directory.printed("token create payroll");
    let options = "payroll --everybody --redirect-uri https://payroll.example.org/callback";
    let (_, errors) = directory.errors(&format!("app create {options}"));
    assert!(errors.contains("quorid app modify payroll"), "{errors}");
    assert!(!directory.printed("app list").contains("payroll"));
    directory.printed(&format!("app modify {options}"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_saml_app_is_strict_unless_its_entry_says_otherwise() {
    let directory = CliTestCluster::with_groups().await;
    for (name, keys, is_strict) in [("bank", "", true), ("crm", "saml_strict = false", false)] {
        let entry = format!(
            "[[app]]\nname = '{name}'\neverybody = true\nsaml_entity = 'urn:{name}'\n\
             redirect_uris = ['https://{name}.example.org/acs']\n{keys}"
        );
        directory.succeed(&["apply", &directory.write_file("app.toml", &entry)]);
        assert_eq!(
            directory.object(&format!("app show {name}"))["saml_strict"],
            is_strict
        );
        let export = directory.printed("export --format toml");
        assert!(
            export.contains(&format!("saml_strict = {is_strict}")),
            "{export}"
        );
    }
}
