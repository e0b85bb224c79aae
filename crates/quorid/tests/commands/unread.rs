//! Test of LDAP clients that request all members of a large group and do not read the answers.

use std::{fmt::Write as _, fs, net::SocketAddr};

use bytes::BytesMut;
use ldap3_proto::{
    LdapCodec,
    proto::{LdapDerefAliases, LdapFilter, LdapMsg, LdapOp, LdapSearchRequest, LdapSearchScope},
};
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::{TcpSocket, TcpStream},
};
use tokio_util::codec::Encoder as _;

use crate::directory::{CliTestCluster, testbed};

const BASE: &str = "dc=example,dc=org";
const MEMBERS: usize = 2_500;
const PROGRAMS: usize = 80;
/// Maximum growth of the server's memory in MiB during the test. If the server kept all unread
/// answers in memory, it would need twice as much.
const MORE_MIB: u64 = 30;

/// Returns an LDIF file with many users and a group of which all are members.
fn ldif() -> String {
    let mut text = String::new();
    for number in 0..MEMBERS {
        let class = "objectClass: inetOrgPerson";
        writeln!(text, "dn: uid=p{number},ou=people,{BASE}\n{class}\ncn: P\n").expect("memory");
    }
    let class = "objectClass: groupOfNames";
    writeln!(text, "dn: cn=all,ou=groups,{BASE}\n{class}\ncn: all").expect("memory");
    for number in 0..MEMBERS {
        writeln!(text, "member: uid=p{number},ou=people,{BASE}").expect("memory");
    }
    text
}

fn request() -> BytesMut {
    let search = LdapSearchRequest {
        base: BASE.to_owned(),
        scope: LdapSearchScope::Subtree,
        aliases: LdapDerefAliases::Never,
        sizelimit: 0,
        timelimit: 0,
        typesonly: false,
        filter: LdapFilter::Equality("cn".to_owned(), "all".to_owned()),
        attrs: Vec::new(),
    };
    let mut bytes = BytesMut::new();
    let message = LdapMsg::new(1, LdapOp::SearchRequest(search));
    LdapCodec::default()
        .encode(message, &mut bytes)
        .expect("encoded");
    bytes
}

/// Sends an LDAP search with a long answer, and reads only the first byte of the answer.
async fn ask(server: SocketAddr) -> TcpStream {
    let socket = TcpSocket::new_v4().expect("a socket");
    // The client has a small receive buffer, because otherwise the operating system would receive
    // most of the server's answer.
    socket.set_recv_buffer_size(4096).expect("an option");
    let mut stream = socket.connect(server).await.expect("connected");
    stream.write_all(&request()).await.expect("sent");
    stream.read_u8().await.expect("the answer begins");
    stream
}

/// Resident memory of a process in MiB.
fn memory(process: u32) -> u64 {
    let status = fs::read_to_string(format!("/proc/{process}/status")).expect("it runs");
    let resident = status.lines().find_map(|line| line.strip_prefix("VmRSS:"));
    let kib = resident
        .and_then(|line| line.trim().strip_suffix("kB"))
        .expect("its size");
    kib.trim().parse::<u64>().expect("a number") / 1024
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow: make long-tests"]
async fn a_large_group_that_nobody_reads_takes_no_memory() {
    let cluster = testbed()
        .servers(1)
        .setting("access", "open")
        .setting("ldap.base", BASE)
        .setting("ldap.without_tls", true)
        .start()
        .await
        .expect("a cluster");
    let directory = CliTestCluster { cluster };
    let file = directory.write_file("all.ldif", &ldif());
    directory.succeed(&["import", &file]);
    let server = directory.cluster.ldap_address(0).expect("it speaks LDAP");
    let server = server.parse().expect("an address");
    let process = directory.cluster.process_id(0).expect("it runs here");
    let mut first = ask(server).await;
    let before = memory(process);

    let mut unread = Vec::new();
    for _ in 0..PROGRAMS {
        unread.push(ask(server).await);
    }
    let after = memory(process);
    assert!(after < before + MORE_MIB, "{before} MiB, then {after} MiB");

    // The first LDAP client now reads its answer, which has three attribute values for each group
    // member.
    let (mut read, mut buffer) = (0, vec![0; 64 * 1024]);
    while read < MEMBERS * 3 * 10 {
        read += first.read(&mut buffer).await.expect("more of it");
    }
}
