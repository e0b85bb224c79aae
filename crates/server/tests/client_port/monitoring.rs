//! Tests that the alert rules, the dashboard and the documentation match the metrics of a server.

use std::{collections::BTreeSet, fs, path::Path};

use quorid_api::proto::GetClusterRequest;
use quorid_runtime::access::AccessMode;
use quorid_server::backup::BackupPublicKey;

use crate::support::{TestServer, cluster, wait_until};

fn read(file: &str) -> String {
    let top = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
    fs::read_to_string(top.join(file)).expect("a file of the repository")
}

/// Returns the names of all metrics in a text. They are the words that begin with `quorid_`.
fn metrics(text: &str) -> BTreeSet<&str> {
    let words = text.split(|c: char| !c.is_ascii_alphanumeric() && c != '_');
    words.filter(|word| word.starts_with("quorid_")).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn rules_dashboard_and_documentation_name_metrics_that_a_server_has() {
    let backups = tempfile::tempdir().expect("a folder");
    let server = TestServer::start_changed(AccessMode::Closed, |settings| {
        settings.backup.directory = Some(backups.path().to_owned());
        settings.backup.recipients = Some(vec![BackupPublicKey::generate().0.to_string()]);
    })
    .await;
    let is_archived = async || {
        server
            .get("/metrics")
            .await
            .contains("{place=\"directory\"}")
    };
    wait_until("the archive has a metric", is_archived).await;
    // The server lists a counter with labels only after its first count, so the test makes a
    // request.
    let mut asking = cluster(&server.connect_without_certificate().await);
    let asked = asking.get_cluster(GetClusterRequest {}).await;
    asked.expect("answered");
    // Among its accounts is a provisioning target.
    crate::permissions::fill(&server.connect_as_admin().await).await;
    crate::console::sources::record_failed_sync(&server).await;
    let text = server.get("/metrics").await;
    let samples = text.lines().filter(|line| !line.starts_with('#'));
    let samples: Vec<_> = samples
        .map(|line| line.split(' ').next().unwrap_or_default())
        .collect();
    let samples = samples.join("\n");
    let told = metrics(&samples);
    for file in [
        "deploy/prometheus/alerts.yml",
        "deploy/prometheus/alerts_test.yml",
        "deploy/prometheus/dashboard.json",
        "docs/operations/monitoring.md",
        "docs/operations/audit.md",
    ] {
        let text = read(file);
        let named = metrics(&text);
        assert!(!named.is_empty(), "{file} names no metrics");
        let missing: Vec<_> = named.difference(&told).collect();
        assert!(missing.is_empty(), "{file} names {missing:?}");
    }
}

#[test]
fn every_alert_has_a_test_and_a_section_in_the_documentation() {
    const HEALTHY: &str = "a healthy cluster has no alert";
    let rules = read("deploy/prometheus/alerts.yml");
    let tests = read("deploy/prometheus/alerts_test.yml");
    let remedies = read("docs/operations/monitoring.md");
    let alerts: Vec<_> = rules.split("- alert: ").skip(1).collect();
    assert!(alerts.len() > 10);
    for alert in alerts {
        let name = alert.lines().next().expect("a name");
        assert!(tests.contains(name), "no test has {name} fire");
        let page = format!("/docs/operations/monitoring.md#{}\n", name.to_lowercase());
        assert!(alert.contains(&page), "{name} does not name its remedy");
        let heading = format!("\n### {name}\n");
        assert!(remedies.contains(&heading), "no remedy for {name}");
    }
    let mut cases = tests.split("- name: ");
    let healthy = cases.find(|case| case.starts_with(HEALTHY));
    let healthy = metrics(healthy.expect("a healthy cluster"));
    let untried: Vec<_> = metrics(&rules).into_iter().collect();
    let untried = untried.iter().filter(|name| !healthy.contains(*name));
    assert_eq!(untried.collect::<Vec<_>>(), [] as [&&str; 0]);
}
