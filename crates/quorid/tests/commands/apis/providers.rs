//! Tests of `quorid provider`, and of machines that are workloads.

use std::fs;

use quorid_api::{
    Code, Error,
    proto::{CreateProviderRequest, UpdateProviderRequest},
};
use serde_json::json;

use super::BILLING;
use crate::directory::CliTestCluster;

/// The preset `github` has no discovery, so nobody needs to answer at this address.
const GITHUB: &str = "provider create github --issuer http://127.0.0.1:9 --client-id id";

#[tokio::test(flavor = "multi_thread")]
async fn a_provider_keeps_the_settings_that_a_later_command_leaves_out() {
    let (directory, folder) = (
        CliTestCluster::with_groups().await,
        tempfile::tempdir().expect("a folder"),
    );
    let secret = folder.path().join("secret");
    fs::write(&secret, "\u{feff}s3cret\r\n").expect("written");
    let added = directory.printed(&format!(
        "{GITHUB} --secret-file {} --organization Acme",
        secret.display()
    ));
    assert!(
        added.contains("/login/callback/github") && !added.contains("s3cret"),
        "{added}"
    );

    let changed = directory.object("provider modify github --domain example.org --create-accounts");
    assert_eq!(
        changed["admits"],
        json!(["email_domain=example.org", "organisation=acme"])
    );
    assert_eq!(
        (&changed["state"], &changed["create_accounts"]),
        (&json!("active"), &json!(true))
    );
    assert_eq!(directory.object("provider list")["id"], changed["id"]);

    let history = directory.printed("history github");
    directory.printed("provider modify github");
    // A second creation that has passed the command's own check must not replace the first.
    let client = directory.cluster.admin().expect("a client");
    let mut stored = client.providers(Some("github")).await.expect("listed");
    let request = CreateProviderRequest {
        provider: stored.pop(),
        client_secret: "other".to_owned(),
        ..CreateProviderRequest::default()
    };
    let second = client.call(request).await;
    assert!(
        matches!(&second, Err(Error::Rejected(why)) if why.code == Code::AlreadyExists),
        "{second:?}"
    );
    assert_eq!(directory.printed("history github"), history);

    // An update ignores the values outside its mask.
    let mut provider = client
        .providers(Some("github"))
        .await
        .expect("listed")
        .remove(0);
    provider.settings.get_or_insert_default().admits = vec!["organisation=other".to_owned()];
    let mut request = UpdateProviderRequest {
        provider: Some(provider),
        ..UpdateProviderRequest::default()
    };
    request.update_mask.get_or_insert_default().paths = vec!["label".to_owned()];
    client.call(request).await.expect("updated");
    assert_eq!(
        directory.object("provider show github")["admits"],
        changed["admits"]
    );

    // An empty value before others replaces the list.
    directory.printed("provider modify github --quirk no_userinfo");
    let replaced = directory.object(
        "provider modify github --admit= --admit organisation=other --quirk= --quirk form_post",
    );
    assert_eq!(replaced["admits"], json!(["organisation=other"]));
    assert_eq!(replaced["quirks"], json!(["form_post"]));

    assert!(
        directory
            .errors("modify github hub")
            .1
            .contains("cannot be renamed")
    );
    let moved = "provider modify github --issuer http://127.0.0.1:7";
    assert!(directory.errors(moved).1.contains("secret is missing"));

    directory.printed("provider delete github");
    assert_eq!(directory.errors("provider show github").0, Some(3));
    directory.printed("restore github");
    assert_eq!(
        directory.object("provider show github")["state"],
        "no_secret"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_mistake_names_its_cause_and_changes_nothing() {
    let directory = CliTestCluster::with_groups().await;
    directory.printed(BILLING);
    let revision = directory.revision();
    for (command, cause) in [
        ("provider create google", "/login/callback/google"),
        (
            "provider create entra --tenant common --client-id id",
            "one tenant",
        ),
        ("provider create acme --tenant common", "only Entra ID"),
        (
            "provider create ci --issuer http://ci.example.org",
            "https://",
        ),
        (GITHUB, "secret is missing"),
        ("provider unlink github ana", "is not linked to"),
        (
            "app create reports --calls billing --workload ci:repo:shop",
            "no identity provider `ci`",
        ),
        (
            "app create reports --calls billing --workload ci",
            "an identity provider and a subject",
        ),
    ] {
        let (_, errors) = directory.errors(command);
        assert!(errors.contains(cause), "{command}: {errors}");
    }
    assert_eq!(directory.revision(), revision);
}

#[tokio::test(flavor = "multi_thread")]
async fn options_and_files_set_the_permissions_of_a_provider() {
    let directory = CliTestCluster::with_groups().await;
    let folder = tempfile::tempdir().expect("a folder");
    fs::write(folder.path().join("secret"), "s3cret").expect("written");
    let file = folder.path().join("site.json");
    let entry = json!({
        "name": "github", "issuer": "http://127.0.0.1:9", "client_id": "id", "secret_file": "secret", "confirm_names": true,
    });
    fs::write(&file, json!({ "provider": [entry] }).to_string()).expect("written");
    let apply = format!("apply {}", file.display());
    let permissions = || {
        let shown = directory.object("provider show github");
        ["allow_local_logins", "allow_guests", "confirm_names"].map(|key| shown[key] == true)
    };

    directory.printed(&apply);
    assert_eq!(permissions(), [false, false, true]);
    directory.printed("provider modify github --allow-local-logins --allow-guests");
    assert_eq!(permissions(), [true; 3]);
    directory.printed("provider modify github --allow-guests=false");
    assert_eq!(permissions(), [true, false, true]);
    let plan = directory.printed(&format!("{apply} --dry-run"));
    assert!(plan.contains("allow_local_logins: removes true"), "{plan}");
    directory.printed(&apply);
    assert_eq!(permissions(), [false, false, true]);
    directory.printed(&format!("{apply} --check"));

    assert!(
        directory
            .printed("provider test github")
            .contains("nothing was fetched")
    );
}
