//! Tests of the pages for the sources of users.

use quorid_api::proto::{RecordFileSyncRequest, SourceRun, sources_client::SourcesClient};
use quorid_runtime::access::AccessMode;

use super::{OWN, create_ana, hidden, lifecycle::give_ana, log_in, status};
use crate::support::TestServer;

/// Creates the file source `hr`, with a failed sync whose texts contain HTML.
pub(crate) async fn record_failed_sync(server: &TestServer) {
    let request = RecordFileSyncRequest {
        name: "hr".to_owned(),
        run: Some(SourceRun {
            error: "no column <b>email".to_owned(),
            details: vec!["rejected <b>ben".to_owned()],
            ..SourceRun::default()
        }),
    };
    let mut sources = SourcesClient::new(server.connect_as_admin().await);
    sources.record_file_sync(request).await.expect("recorded");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_admin_sees_changes_and_removes_a_source() {
    let server = TestServer::start(AccessMode::Closed).await;
    create_ana(&server).await;
    give_ana(&server, "operator").await;
    record_failed_sync(&server).await;
    let cookie = log_in(&server, "sesame").await.expect("logged in");
    let show = async || server.get_with("/console/sources/hr", &[&cookie]).await;
    let page = show().await;
    for text in [">failing<", "No column", "ben<"] {
        assert!(page.contains(text), "{text}: {page}");
    }
    assert!(!page.contains("<b>"), "{page}");

    let seal = hidden(&page, "seal");
    let post = async |path: &str, form: &str| {
        let path = format!("/console/{path}");
        let form = format!("seal={seal}&{form}");
        server.post(&path, &[&cookie, OWN], &form).await
    };
    let edit = server
        .get_with("/console/sources/hr/edit", &[&cookie])
        .await;
    let version = hidden(&edit, "version");
    let first = format!("version={version}&every=2h&password=sesame");
    let outdated = format!("version={version}&every=3h&password=sesame");
    let duplicate = "name=HR&urls=ldaps://localhost:1&skip_test=yes&password=sesame";
    for (path, form, expected) in [
        ("sources/hr/edit", first.as_str(), "303"),
        ("sources/hr/edit", outdated.as_str(), "409"),
        ("sources/hr/edit", "every=soon&password=sesame", "422"),
        ("sources/hr/edit", "every=5m&password=wrong", "403"),
        ("sources/hr/remove", "", "403"),
        ("new-source", duplicate, "409"),
        ("new-source", "name=ad&password=sesame", "422"),
        ("sources/hr/sync", "", "404"),
        ("sources/hr", "do=pause", "303"),
    ] {
        let answer = post(path, form).await;
        assert_eq!(status(&answer), expected, "{path} {form}: {answer}");
    }
    let page = show().await;
    assert!(
        page.contains(">2 hours<") && page.contains(">paused<"),
        "{page}"
    );

    post("sources/hr/remove", "password=sesame").await;
    assert_eq!(status(&show().await), "404");
}
