//! Test of HAProxy as a load balancer for three servers, with the configuration in
//! docs/operations/balancers.md.

use std::{
    fs,
    net::TcpListener,
    os::fd::OwnedFd,
    process::{Child, Command},
    time::Duration,
};

use quorid_api::{Client, ClientConfig, NewAccount};
use quorid_lab::testbed::Testbed;

use crate::directory::testbed;

/// Time limit for every step of the test. It is long, so that a busy machine does not cause a
/// failure.
const PATIENCE: Duration = Duration::from_secs(60);
const PAGE: &str = include_str!("../../../../docs/operations/balancers.md");
/// IP address from which HAProxy connects. Servers trust the client addresses that HAProxy sends
/// from there by the PROXY protocol.
const BALANCER: &str = "127.0.0.2";

/// A running HAProxy process, which is killed when this value is dropped.
struct HaproxyTestProcess {
    process: Child,
    address: String,
}

impl Drop for HaproxyTestProcess {
    fn drop(&mut self) {
        self.process.kill().expect("it is ours");
        self.process.wait().expect("it is ours");
    }
}

/// HAProxy's configuration from the documentation, with the addresses of the test cluster's
/// servers.
fn configuration(cluster: &Testbed) -> String {
    let lines = PAGE
        .lines()
        .skip_while(|line| !line.contains("# /etc/haproxy/haproxy.cfg"));
    let lines = lines.map_while(|line| line.strip_prefix("    ").or(line.is_empty().then_some("")));
    let mut text = lines.collect::<Vec<_>>().join("\n") + "\n";
    let from = format!("default-server source {BALANCER}");
    let authority = cluster.authority().display().to_string();
    let mut replacements = vec![
        ("bind :7400".to_owned(), "bind fd@0".to_owned()),
        ("default-server".to_owned(), from),
        ("/etc/haproxy/quorid-ca.crt".to_owned(), authority),
    ];
    for server in 0..cluster.len() {
        let address = cluster.client_address(server).to_owned();
        replacements.push((format!("10.0.0.{}:7400", server + 1), address));
    }
    for (shown, real) in replacements {
        assert_eq!(text.matches(&shown).count(), 1, "{shown} in:\n{text}");
        text = text.replace(&shown, &real);
    }
    text
}

fn start(cluster: &Testbed) -> HaproxyTestProcess {
    let file = cluster.directory().join("haproxy.cfg");
    fs::write(&file, configuration(cluster)).expect("written");
    let port = TcpListener::bind("127.0.0.1:0").expect("a free port");
    let address = port.local_addr().expect("bound").to_string();
    let mut haproxy = Command::new("haproxy");
    haproxy
        .arg("-db")
        .arg("-f")
        .arg(file)
        .stdin(OwnedFd::from(port));
    HaproxyTestProcess {
        process: haproxy.spawn().expect("HAProxy is installed"),
        address,
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs HAProxy: make balancer-test"]
async fn clients_of_the_balancer_continue_when_the_leader_is_killed() {
    let cluster = testbed().setting("proxy_protocol_from", vec![BALANCER]);
    let mut cluster = cluster.start().await.expect("a cluster");
    let balancer = start(&cluster);
    let client = || {
        let config = ClientConfig {
            servers: vec![balancer.address.clone()],
            any_server: true,
            deadline: PATIENCE,
            ..cluster.admin_config().expect("a configuration")
        };
        Client::new(config).expect("a client")
    };
    // Each of the three clients opens one connection, and the load balancer passes each connection
    // to a different server.
    let clients = [client(), client(), client()];
    let create = async |client: &Client, username: String| {
        let new = NewAccount {
            login_name: username,
            real_name: "Somebody".to_owned(),
            ..NewAccount::default()
        };
        client.create_account(new).await.expect("created")
    };
    for (number, client) in clients.iter().enumerate() {
        let account = create(client, format!("before{number}")).await;
        let origin = &account.create_address;
        assert!(
            origin.starts_with("127.0.0.1:"),
            "the client's own: {origin}"
        );
    }
    let leader = cluster.leader(PATIENCE).await.expect("a leader");
    cluster.kill9(leader).await.expect("killed");
    for (number, client) in clients.iter().enumerate() {
        create(client, format!("after{number}")).await;
    }
}
