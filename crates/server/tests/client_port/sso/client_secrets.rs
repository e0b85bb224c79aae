//! Tests of client secrets that an admin has chosen.

use quorid_api::proto::{ImportClientSecretRequest, imports_client::ImportsClient};

use super::testbed::{SsoTestAppCredentials, SsoTestbed};

const PREFIX: &str = "Zk3vQ8wYt1LmN5xRb7HcJ2dPs9GfA4eU";

#[tokio::test(flavor = "multi_thread")]
async fn a_basic_header_may_have_the_secret_encoded_or_as_it_is() {
    let testbed = SsoTestbed::start().await;
    let mut imports = ImportsClient::new(testbed.admin.clone());
    for ending in ["+%41", "%FF"] {
        let request = ImportClientSecretRequest {
            account: "accounts/login:gitea".to_owned(),
            secret: format!("{PREFIX}{ending}"),
            ..ImportClientSecretRequest::default()
        };
        imports.import_client_secret(request).await.expect("stored");
    }
    for (ending, expected) in [
        ("+%41", 200),
        ("%2B%2541", 200),
        ("%FF", 200),
        ("%25FF", 200),
        ("+A", 401),
        ("%FE", 401),
    ] {
        let app = SsoTestAppCredentials {
            client_id: "gitea",
            secret: Some(format!("{PREFIX}{ending}")),
        };
        let http = testbed.http();
        let (status, body) = http.post_as(&app, "/oauth2/introspect", "token=t").await;
        assert_eq!(status, expected, "{ending}: {body}");
    }
}
