//! Tests of what `quorid app` states: who gets in, the kind of a service, and its flows.

use serde_json::json;

use super::{BILLING, files::apply};
use crate::directory::CliTestCluster;

const WIKI: &str = "app add wiki --redirect-uri https://wiki.example.org/callback";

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
async fn an_app_is_open_to_everybody_only_when_an_operator_says_so() {
    let directory = CliTestCluster::with_groups().await;
    for (command, admitted) in [
        (WIKI, [true, true]),
        ("app add wiki --group staff", [true, false]),
        ("group modify staff --clear opens_app", [false, false]),
        (WIKI, [false, false]),
        ("app add wiki --everybody", [true, true]),
        ("group modify staff --add opens_app=wiki", [true, false]),
        ("modify wiki --set open_to=everybody", [true, true]),
        ("app add wiki --group staff", [true, false]),
    ] {
        directory.printed(command);
        assert_eq!(directory.admitted(), admitted, "{command}");
        assert_eq!(
            directory.object("app show wiki")["everybody"],
            admitted[1],
            "{command}"
        );
    }
    for (keys, everybody) in [
        ("groups = []", true),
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
        json!([app["kinds"], app["flows"], app["pkce"]])
    };
    directory.printed(BILLING);
    directory.printed(&format!("{WIKI} --calls billing"));
    let all = [
        "authorization_code",
        "refresh_token",
        "device_code",
        "client_credentials",
    ];
    assert_eq!(stated(), json!([["app", "machine"], all, false]));
    directory.printed("app add wiki --flow device_code --pkce");
    directory.printed("app add wiki --flow authorization_code");
    for flows in ["[]", "['password']"] {
        let (code, _) = apply(
            &directory,
            &format!("[[app]]\nname = 'wiki'\nflows = {flows}"),
            &[],
        );
        assert_ne!(code, Some(0), "{flows}");
    }
    assert_eq!(stated(), json!([["app"], ["authorization_code"], true]));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_provider_does_not_become_an_app() {
    let directory = CliTestCluster::with_groups().await;
    directory.printed("service create wiki --set provider_issuer=https://id.example.org");
    let (_, errors) = directory.errors(&format!("{WIKI} --group staff"));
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
    let registration = "--registration --redirect-uri http://127.0.0.1/back";
    assert!(
        !directory
            .warnings(&format!("app add first {registration}"))
            .contains("warning")
    );
    for (command, warning) in [
        (
            &*format!("app add second {registration}"),
            "`first` also allows registration",
        ),
        (
            &format!("{WIKI} --client-id https://wiki.example.org"),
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
