//! Tests of the web console over HTTP, as a browser uses it.

mod apis;
mod apps;
mod browsers;
pub(crate) mod email;
mod events;
mod large_directories;
mod lifecycle;
mod links;
mod lists;
mod outages;
mod passwords;
mod permissions;
pub(crate) mod sources;

use std::time::Duration;

use quorid_api::proto::{Account, groups_client::GroupsClient};
use quorid_runtime::access::AccessMode;
use tokio::{
    io::AsyncReadExt as _,
    time::{sleep, timeout},
};

use crate::{
    permissions::{group, join},
    support::{TestServer, accounts},
};

/// Header by which a browser reports that a form was sent from a page of the same site.
pub(crate) const OWN: &str = "Sec-Fetch-Site: same-origin";

/// Returns the value of a header in an HTTP response, or an empty text.
pub(crate) fn header<'a>(answer: &'a str, name: &str) -> &'a str {
    let (head, _) = answer.split_once("\r\n\r\n").expect("an answer");
    let lines = head.lines().filter_map(|line| line.split_once(": "));
    let mut found = lines.filter(|(has, _)| has.eq_ignore_ascii_case(name));
    found.next().map_or("", |(_, value)| value)
}

pub(crate) fn status(answer: &str) -> &str {
    answer.split(' ').nth(1).expect("a status")
}

/// Logs the account ana in at the web console. Returns the session cookie, or `None` if the
/// password is wrong.
async fn log_in(server: &TestServer, password: &str) -> Option<String> {
    log_in_as(server, "ana", password).await
}

pub(crate) async fn log_in_as(server: &TestServer, name: &str, password: &str) -> Option<String> {
    let form = format!("name={name}&password={password}&next=https://evil.example");
    let answer = server.post("/console/login", &[OWN], &form).await;
    let cookie = header(&answer, "set-cookie").split(';').next()?;
    assert_eq!(status(&answer) == "303", !cookie.is_empty(), "{answer}");
    assert!(["", "/console"].contains(&header(&answer, "location")));
    (!cookie.is_empty()).then(|| format!("Cookie: {cookie}"))
}

pub(crate) async fn create_ana(server: &TestServer) {
    let request = quorid_api::proto::CreateAccountRequest {
        account: Some(Account {
            login_name: "ana".to_owned(),
            real_name: "<b>Ana</b>".to_owned(),
            ..Account::default()
        }),
        password: "sesame".to_owned(),
        ..quorid_api::proto::CreateAccountRequest::default()
    };
    let created = accounts(&server.connect_as_admin().await)
        .create_account(request)
        .await;
    created.expect("created");
}

/// Changes an attribute of the account ana over gRPC, not over the web console.
async fn set(server: &TestServer, attribute: &str, value: &str) {
    crate::changes::set(&server.connect_as_admin().await, "ana", attribute, value).await;
}

/// Returns the value of a hidden field in a form of a web console page.
fn hidden<'a>(page: &'a str, name: &str) -> &'a str {
    let sign = format!("name=\"{name}\" value=\"");
    let (_, rest) = page.split_once(&sign).expect("a form");
    rest.split('"').next().expect("a value")
}

#[tokio::test(flavor = "multi_thread")]
async fn a_form_changes_only_the_fields_that_were_touched() {
    let server = TestServer::start(AccessMode::Closed).await;
    create_ana(&server).await;
    let cookie = log_in(&server, "sesame").await.expect("logged in");
    let page = server.get_with("/console/account/edit", &[&cookie]).await;
    let address = "/console/account";
    set(&server, "phone", "112").await;

    let filled = |page: &str, phone: &str| {
        let [seal, version, name, number] =
            ["seal", "version", "was-a-locale", "was-a-phone"].map(|name| hidden(page, name));
        format!(
            "seal={seal}&version={version}&was-a-locale={name}&a-locale=pt-PT\
             &was-a-phone={number}&a-phone={phone}"
        )
    };
    let headers = [cookie.as_str(), OWN];
    let refused = server.post(address, &headers, &filled(&page, "")).await;
    assert_eq!(status(&refused), "409", "{refused}");
    assert!(refused.contains("112</textarea>"), "{refused}");
    let saved = filled(&refused, "112");
    let saved = server.post(address, &headers, &saved).await;
    assert_eq!(status(&saved), "303", "{saved}");
    let page = server.get_with("/console/account/edit", &[&cookie]).await;
    assert!(
        page.contains("112</textarea>") && page.contains("<option selected>pt-PT<"),
        "{page}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_session_is_valid_at_every_server_until_a_logout_or_disabled_account_at_one() {
    let servers = TestServer::start_three(AccessMode::Closed).await;
    create_ana(&servers[0]).await;
    assert_eq!(header(&servers[1].get("/").await, "location"), "/console");
    assert_eq!(log_in(&servers[1], "wrong").await, None);

    let cookie = log_in(&servers[1], "sesame").await.expect("logged in");
    for server in &servers {
        let page = server.get_with("/console", &[&cookie]).await;
        assert_eq!(status(&page), "200", "{page}");
        assert!(page.contains("Ana") && !page.contains("<b>Ana"), "{page}");
        let policy = header(&page, "content-security-policy");
        assert!(policy.contains("frame-ancestors 'none'"), "{policy}");
    }
    let page = servers[2].get_with("/console", &[&cookie]).await;
    let form = format!("seal={}", hidden(&page, "seal"));
    for (site, form) in [
        ("X-Nothing: said", "seal=0"),
        ("Referer: https://evil.example/", form.as_str()),
        ("Sec-Fetch-Site: cross-site", form.as_str()),
        ("Origin: https://evil.example", form.as_str()),
        (OWN, "seal=0"),
    ] {
        let refused = servers[0]
            .post("/console/logout", &[&cookie, site], form)
            .await;
        assert_eq!(status(&refused), "403", "{site}");
    }
    let left = servers[2]
        .post("/console/logout", &[&cookie, OWN], &form)
        .await;
    assert_eq!(header(&left, "location"), "/console/login");
    for server in &servers {
        let page = server.get_with("/console", &[&cookie]).await;
        assert_eq!(header(&page, "location"), "/console/login?next=%2Fconsole");
    }

    let cookie = log_in(&servers[0], "sesame").await.expect("logged in");
    set(&servers[1], "disabled", "true").await;
    for server in &servers {
        let page = server.get_with("/console", &[&cookie]).await;
        assert_eq!(status(&page), "303", "{page}");
    }
}

/// Loads a page of the web console again and again until it contains a text, and returns the page.
async fn page_with(server: &TestServer, path: &str, cookie: &str, text: &str) -> String {
    let until = async {
        loop {
            let page = server.get_with(path, &[cookie]).await;
            if page.contains(text) {
                return page;
            }
            sleep(Duration::from_millis(10)).await;
        }
    };
    let page = timeout(Duration::from_secs(20), until).await;
    page.unwrap_or_else(|_| panic!("{path} never says {text}"))
}

#[tokio::test(flavor = "multi_thread")]
async fn a_live_page_ends_with_its_session() {
    let server = TestServer::start(AccessMode::Closed).await;
    create_ana(&server).await;
    let cookie = log_in(&server, "sesame").await.expect("logged in");
    let page = server.get_with("/console", &[&cookie]).await;
    let form = format!("seal={}", hidden(&page, "seal"));
    let asked = format!(
        "GET /console/cluster HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n{cookie}\r\n\
         Accept: text/event-stream\r\n\r\n"
    );
    let mut stream = server.begin_http(None, &asked).await;
    let mut followed = Vec::new();
    while !String::from_utf8_lossy(&followed).contains("data: <h1><bdi>Cluster") {
        let read = stream.read_buf(&mut followed).await.expect("it goes on");
        assert!(read > 0, "{}", String::from_utf8_lossy(&followed));
    }
    let head = String::from_utf8_lossy(&followed);
    assert_eq!(header(&head, "content-type"), "text/event-stream");
    let metrics = server.get("/metrics").await;
    assert!(metrics.contains("quorid_changes_watchers 1"), "{metrics}");
    let left = server.post("/console/logout", &[&cookie, OWN], &form).await;
    assert_eq!(status(&left), "303", "{left}");
    let rest = timeout(Duration::from_secs(20), stream.read_to_end(&mut followed));
    rest.await.expect("it ends").expect("in order");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_search_finds_all_accounts_whose_names_begin_with_the_text() {
    let server = TestServer::start(AccessMode::Closed).await;
    create_ana(&server).await;
    let names: Vec<_> = (10..51).map(|number| format!("ben{number}")).collect();
    let mut admin = accounts(&server.connect_as_admin().await);
    for name in &names {
        let request = quorid_api::proto::CreateAccountRequest {
            account: Some(Account {
                login_name: name.clone(),
                real_name: "Ben".to_owned(),
                ..Account::default()
            }),
            ..quorid_api::proto::CreateAccountRequest::default()
        };
        admin.create_account(request).await.expect("created");
    }
    let cookie = log_in(&server, "sesame").await.expect("logged in");
    let (mut next, mut found) = ("/console/accounts?q=ben".to_owned(), String::new());
    for _ in 0..3 {
        let page = server.get_with(&next, &[&cookie]).await;
        found += &page;
        let Some((_, after)) = page.split_once("after=") else {
            break;
        };
        let after = after.split('"').next().expect("a link");
        next = format!("/console/accounts?q=ben&after={after}");
    }
    for name in &names {
        assert!(found.contains(&format!(">{name}<")), "{name} in {found}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_import_has_a_preview_and_creates_nothing_twice() {
    let server = TestServer::start(AccessMode::Closed).await;
    create_ana(&server).await;
    let mut groups = GroupsClient::new(server.connect_as_admin().await);
    // Only admins can assign POSIX numbers.
    let admins = groups.create_group(group("operators", Some("operator")));
    admins.await.expect("made");
    groups
        .change_members(join("operators", "ana"))
        .await
        .expect("joined");
    let cookie = log_in(&server, "sesame").await.expect("logged in");
    let page = server.get_with("/console/import", &[&cookie]).await;
    let seal = hidden(&page, "seal");

    let kind = "Content-Type: multipart/form-data; boundary=x";
    let headers = [cookie.as_str(), OWN, kind];
    let part = "--x\r\nContent-Disposition: form-data; name=";
    let file =
        "login_name,real_name,posix_number\nben,Ben Okri,auto\nben,Somebody Else,\neva,Eva,auto\n";
    let form = format!(
        "{part}\"seal\"\r\n\r\n{seal}\r\n{part}\"file\"; filename=\"a.csv\"\r\n\r\n{file}\r\n--x--\r\n"
    );
    for (created, there) in [(2, 0), (0, 2)] {
        let sent = server.post("/console/import", &headers, &form).await;
        assert_eq!(header(&sent, "location"), "/console/import", "{sent}");
        let page = server.get_with("/console/import", &[&cookie]).await;
        for (name, number) in [("Would be created", created), ("Already exist", there)] {
            let fact = format!("{name}</dt><dd><bdi>{number}<");
            assert!(page.contains(&fact), "{fact} in {page}");
        }
        assert!(
            page.contains("<bdi>3</bdi>"),
            "the second ben is rejected: {page}"
        );
        let found = server.get_with("/console/accounts?q=ben", &[&cookie]).await;
        assert_eq!(found.contains("Ben Okri"), created == 0, "{found}");
        if created > 0 {
            let form = format!("seal={seal}&do=bring");
            server.post("/console/import", &[&cookie, OWN], &form).await;
            page_with(&server, "/console/import", &cookie, "Done.").await;
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_preview_rejects_text_that_is_not_utf8_and_offers_encodings() {
    let server = TestServer::start(AccessMode::Closed).await;
    create_ana(&server).await;
    let mut groups = GroupsClient::new(server.connect_as_admin().await);
    let managers = groups.create_group(group("managers", Some("user_manager")));
    managers.await.expect("made");
    let joined = groups.change_members(join("managers", "ana"));
    joined.await.expect("joined");
    let cookie = log_in(&server, "sesame").await.expect("logged in");
    let login = [cookie.as_str()];
    let page = || server.get_with("/console/import", &login);
    let empty = page().await;
    let seal = hidden(&empty, "seal");
    let headers = [
        cookie.as_str(),
        OWN,
        "Content-Type: multipart/form-data; boundary=x",
    ];
    let part = "--x\r\nContent-Disposition: form-data; name=";
    let head =
        format!("{part}\"seal\"\r\n\r\n{seal}\r\n{part}\"file\"; filename=\"a.csv\"\r\n\r\n");
    let upload = [
        head.as_bytes(),
        b"login_name;real_name\r\njan;Jan Dvo\xf8\xe1k\r\n\r\n--x--\r\n",
    ]
    .concat();
    let send = async |fields: &str| {
        let form = format!("seal={seal}&{fields}");
        server.post("/console/import", &headers[..2], &form).await;
    };

    server.post("/console/import", &headers, &upload).await;
    let rejected = page().await;
    assert!(
        rejected.contains("text is in another encoding"),
        "{rejected}"
    );
    assert!(
        !rejected.contains("Jan Dvo") && !rejected.contains("--encoding"),
        "{rejected}"
    );
    assert!(empty.contains("windows-1250: Central European"), "{empty}");

    send("do=encoding&encoding=windows-1250").await;
    send("do=columns").await;
    let columns = page().await;
    assert!(
        columns.contains(">Department<") && !columns.contains("saml_key"),
        "{columns}"
    );
    send("do=map").await;
    let chosen = page().await;
    assert!(
        chosen.contains("Jan Dvořák") && chosen.contains("read as windows-1250"),
        "{chosen}"
    );

    send("do=bring").await;
    page_with(&server, "/console/import", &cookie, "Done.").await;
    let found = server
        .get_with("/console/accounts?q=dvorak,+jan", &[&cookie])
        .await;
    assert!(found.contains("Jan Dvořák"), "{found}");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_import_creates_new_groups_only_if_asked_to() {
    let server = TestServer::start(AccessMode::Closed).await;
    create_ana(&server).await;
    let mut groups = GroupsClient::new(server.connect_as_admin().await);
    let managers = groups.create_group(group("managers", Some("user_manager")));
    managers.await.expect("made");
    groups
        .change_members(join("managers", "ana"))
        .await
        .expect("joined");
    let cookie = log_in(&server, "sesame").await.expect("logged in");
    let page = server.get_with("/console/import", &[&cookie]).await;
    let seal = hidden(&page, "seal");
    let headers = [
        cookie.as_str(),
        OWN,
        "Content-Type: multipart/form-data; boundary=x",
    ];
    let part = "--x\r\nContent-Disposition: form-data; name=";
    let file = "login_name,real_name,groups\nben,Ben,Sales\neva,Eva,sales\nivo,Ivo,Finance\n";
    let form = format!(
        "{part}\"seal\"\r\n\r\n{seal}\r\n{part}\"file\"; filename=\"a.csv\"\r\n\r\n{file}\r\n--x--\r\n"
    );

    for (choice, remarks, members) in [("", 2, 0), ("&create-groups=yes", 0, 2)] {
        server.post("/console/import", &headers, &form).await;
        let preview = server.get_with("/console/import", &[&cookie]).await;
        assert!(preview.contains("Finance (1), Sales (2)"), "{preview}");
        let confirmation = format!("seal={seal}&do=bring{choice}");
        server
            .post("/console/import", &[&cookie, OWN], &confirmation)
            .await;
        let done = page_with(&server, "/console/import", &cookie, "Done.").await;
        assert_eq!(done.matches("was left out").count(), remarks, "{done}");
        let list = server
            .get_with("/console/accounts?group=Sales", &[&cookie])
            .await;
        assert_eq!(list.matches("type=\"checkbox\"").count(), members, "{list}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_import_ends_with_a_button_that_invites_the_new_users() {
    let (server, mut emails) = email::with_notices().await;
    create_ana(&server).await;
    let mut groups = GroupsClient::new(server.connect_as_admin().await);
    let managers = groups.create_group(group("managers", Some("user_manager")));
    managers.await.expect("made");
    let joined = groups.change_members(join("managers", "ana"));
    joined.await.expect("joined");
    let cookie = log_in(&server, "sesame").await.expect("logged in");
    let page = server.get_with("/console/import", &[&cookie]).await;
    let (seal, part) = (
        hidden(&page, "seal"),
        "--x\r\nContent-Disposition: form-data; name=",
    );
    let file = "login_name,real_name,mail\nben,Ben,ben@example.org\n";
    let form = format!(
        "{part}\"seal\"\r\n\r\n{seal}\r\n{part}\"file\"; filename=\"a.csv\"\r\n\r\n{file}\r\n--x--\r\n"
    );
    let kind = "Content-Type: multipart/form-data; boundary=x";
    let headers = [cookie.as_str(), OWN, kind];
    server.post("/console/import", &headers, &form).await;

    for (action, text) in [("bring", "Send invitations"), ("invite", "Done.")] {
        let form = format!("seal={seal}&do={action}");
        server.post("/console/import", &headers[..2], &form).await;
        page_with(&server, "/console/import", &cookie, text).await;
    }

    let invitation = email::next(&mut emails).await;
    assert!(invitation.contains("ben@example.org"), "{invitation}");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_console_can_be_switched_off() {
    let off = |settings: &mut quorid_server::config::ServerSettings| settings.console = Some(false);
    let server = TestServer::start_changed(AccessMode::Closed, off).await;
    assert_eq!(status(&server.get("/console").await), "404");
}
