//! Test that a server's memory contains no passwords, because others may read the memory: in a core
//! dump, in a swap file, or from another process.

use std::{
    fs::{self, File},
    os::unix::fs::FileExt as _,
    time::{Duration, Instant},
};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use bytes::BytesMut;
use ldap3_proto::{
    LdapCodec,
    proto::{
        LdapBindCred, LdapBindRequest, LdapDerefAliases, LdapFilter, LdapMsg, LdapOp,
        LdapSearchRequest, LdapSearchScope,
    },
};
use memchr::memmem;
use quorid_test_support::http::connect;
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::TcpStream,
    time::sleep,
};
use tokio_rustls::client::TlsStream;
use tokio_util::codec::Encoder as _;

use crate::directory::{CliTestCluster, testbed};

const PATIENCE: Duration = Duration::from_secs(60);

const PAGE_BYTES: u64 = 4096;
/// Flag in an entry of `/proc/*/pagemap`: the page is in physical memory.
const IS_PRESENT: u64 = 1 << 63;

/// Content of the writable memory of a process.
fn memory(process: u32) -> Vec<u8> {
    let file = |name| File::open(format!("/proc/{process}/{name}")).expect("it may be read");
    let (memory, pages) = (file("mem"), file("pagemap"));
    let maps = fs::read_to_string(format!("/proc/{process}/maps")).expect("its parts");
    let mut written = Vec::new();
    for part in maps.lines().filter(|line| line.contains(" rw")) {
        let (range, _) = part.split_once(' ').expect("a range");
        let (start, end) = range.split_once('-').expect("two ends");
        let [start, end] =
            [start, end].map(|hex| u64::from_str_radix(hex, 16).expect("an address"));
        for page in start / PAGE_BYTES..end / PAGE_BYTES {
            let mut entry = [0; 8];
            // Some pages of the process's memory cannot be read, and others no longer exist.
            let known = pages.read_exact_at(&mut entry, page * 8);
            if known.is_err() || u64::from_ne_bytes(entry) & IS_PRESENT == 0 {
                continue;
            }
            let mut bytes = [0; PAGE_BYTES as usize];
            if memory.read_exact_at(&mut bytes, page * PAGE_BYTES).is_ok() {
                written.extend(bytes);
            }
        }
    }
    written
}

const LDAP_BASE: &str = "dc=example,dc=org";

type TestClientTlsStream = TlsStream<TcpStream>;

/// Sends an LDAP bind request, and then a search for the root entry. Returns the result code of the
/// bind.
async fn bind(connection: &mut TestClientTlsStream, password: &str) -> u8 {
    let bind = LdapBindRequest {
        version: 3,
        dn: format!("uid=ana,ou=people,{LDAP_BASE}"),
        cred: LdapBindCred::Simple(password.to_owned()),
    };
    let search = LdapSearchRequest {
        base: String::new(),
        scope: LdapSearchScope::Base,
        aliases: LdapDerefAliases::Never,
        sizelimit: 0,
        timelimit: 0,
        typesonly: false,
        filter: LdapFilter::Present("objectClass".to_owned()),
        attrs: vec!["1.1".to_owned()],
    };
    let mut result = 0;
    for (id, request) in [LdapOp::BindRequest(bind), LdapOp::SearchRequest(search)]
        .into_iter()
        .enumerate()
    {
        let mut bytes = BytesMut::new();
        let message = LdapMsg::new(i32::try_from(id).expect("small") + 1, request);
        let mut codec = LdapCodec::default();
        codec.encode(message, &mut bytes).expect("encoded");
        connection.write_all(&bytes).await.expect("sent");
        let mut answer = [0; 512];
        let size = connection.read(&mut answer).await.expect("answered");
        if id == 0 {
            // Byte 9 of an LDAP bind response is its result code.
            result = answer[..size][9];
        }
    }
    result
}

/// Creates an account by SCIM, with a login in the HTTP header and a password in the body. Returns
/// the status line.
async fn create_by_scim(
    connection: &mut TestClientTlsStream,
    login: &str,
    password: &str,
) -> String {
    let body = format!(
        r#"{{"schemas":["urn:ietf:params:scim:schemas:core:2.0:User"],"userName":"ben","displayName":"Ben","password":"{password}"}}"#
    );
    let request = format!(
        "POST /scim/v2/Users HTTP/1.1\r\nHost: localhost\r\nAuthorization: Basic {login}\r\n\
         Content-Type: application/scim+json\r\nContent-Length: {}\r\n\r\n{body}",
        body.len()
    );
    connection
        .write_all(request.as_bytes())
        .await
        .expect("sent");
    let mut answer = vec![0; 4096];
    let size = connection.read(&mut answer).await.expect("answered");
    let answer = String::from_utf8_lossy(&answer[..size]).into_owned();
    answer.lines().next().unwrap_or_default().to_owned()
}

#[tokio::test(flavor = "multi_thread")]
async fn no_password_stays_in_the_memory_of_a_server() {
    let cluster = testbed()
        .servers(1)
        .setting("ldap.base", LDAP_BASE)
        .start()
        .await
        .expect("a cluster");
    let directory = CliTestCluster { cluster };
    let process = directory.cluster.process_id(0).expect("it runs here");
    let passwords = [
        "amber-lantern-41",
        "copper-kettle-86",
        "velvet-anchor-17",
        "silver-meadow-52",
    ];
    let [first, second, wrong, of_ben] = passwords;
    let password = directory.write_file("first", first);
    directory.succeed(&["create", "ana", "Ana Lima", "--password-file", &password]);
    let password = directory.write_file("second", second);
    directory.succeed(&["modify", "ana", "--new-password-file", &password]);
    for password in [first, second, wrong] {
        directory.run_as("ana", password, &["lookup", "ana"]);
    }
    directory.succeed(&[
        "group",
        "create",
        "managers",
        "--set",
        "role=user_manager",
        "--member",
        "ana",
    ]);

    // These connections stay open while the test searches the server's memory for passwords.
    let ldap = directory.cluster.ldap_address(0).expect("it speaks LDAP");
    let mut bound = connect(&directory.cluster, ldap).await;
    assert_eq!(bind(&mut bound, second).await, 0, "the bind succeeds");
    let mut scim = connect(&directory.cluster, directory.cluster.client_address(0)).await;
    let login = STANDARD.encode(format!("ana:{second}"));
    let created = create_by_scim(&mut scim, &login, of_ben).await;
    assert_eq!(created, "HTTP/1.1 201 Created");

    let found = |memory: &[u8], text: &str| memmem::find_iter(memory, text).count();
    let before = memory(process);
    assert!(found(&before, "Ana Lima") > 0, "this test can find a text");

    let start = Instant::now();
    loop {
        let memory = memory(process);
        let left = passwords.map(|password| {
            // Also search the server's memory for the password in base64, as HTTP Basic
            // authentication sends it.
            let login = STANDARD.encode(format!("ana:{password}"));
            found(&memory, password) + found(&memory, &login)
        });
        if left == [0; 4] {
            break;
        }
        // Wait and search the memory again: the server closes a connection a moment after its
        // client has exited.
        assert!(start.elapsed() < PATIENCE, "{left:?}");
        sleep(Duration::from_millis(100)).await;
    }
}
