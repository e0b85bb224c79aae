//! Searches that no index helps appear in the log and the metrics.

use std::time::{Duration, SystemTime};

use quorid_lab::testbed::LogEvent;
use quorid_test_support::{browser::between, http::Server};
use serde_json::Value;

use crate::directory::{CliTestCluster, words};

const TIMEOUT: Duration = Duration::from_secs(60);

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow: make long-tests"]
async fn a_slow_search_is_logged_without_its_values() {
    let directory = CliTestCluster::start().await;
    let rows: String = (0..10_000)
        .map(|n| format!("user{n},Person {n}\n"))
        .collect();
    let file = directory.write_file("users.csv", &format!("login_name,real_name\n{rows}"));
    directory.succeed(&["import", &file]);
    directory.succeed(&words("service create wiki"));
    let token = directory.succeed(&words("token create wiki --scope read --output json"));
    let token: Value = serde_json::from_str(&token).expect("JSON");
    let bearer = format!("Bearer {}", token["token"].as_str().expect("a token"));
    let server = Server(&directory.cluster, 0);
    let since = SystemTime::now();

    for (filter, results, slow_searches) in [
        ("name.formatted%20co%20%22son%209999%22", 1, 0),
        ("title%20co%20%22confidential%22", 0, 1),
    ] {
        let path = format!("/scim/v2/Users?filter={filter}");
        let list = server.send(&path, &[("authorization", &bearer)], &[]).await;
        let list: Value = serde_json::from_str(list.body()).expect("JSON");
        assert_eq!(list["totalResults"], results, "{list}");
        let metrics = server.send("/metrics", &[], &[]).await.into_body();
        let count = format!("\nquorid_slow_searches_total {slow_searches}\n");
        assert!(metrics.contains(&count), "{filter}");
        assert!(!metrics.contains("\nquorid_search_index_bytes 0\n"));
    }

    let is_slow = |line: &LogEvent| line.is("slow_search");
    let line = directory.cluster.wait_event(since, TIMEOUT, is_slow).await;
    let line = line.expect("a log line");
    assert_eq!(line.text("account"), Some("wiki"));
    assert_eq!(line.text("address"), Some("127.0.0.1"));
    let shape = line.text("shape").expect("a shape");
    assert!(shape.contains("(title=*?*)"), "{shape}");
    assert!(!format!("{line:?}").contains("confidential"));

    // The command reads page by page.
    directory.succeed(&words("get users --where phone=555*"));
    let metrics = server.send("/metrics", &[], &[]).await.into_body();
    let count = between(&metrics, "\nquorid_slow_searches_total ", "\n");
    assert_eq!(count, "2");
}
