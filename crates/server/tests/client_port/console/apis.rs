//! Tests of the web console pages about APIs, machines, roles and claims.

use quorid_runtime::access::AccessMode;
use serde_json::Value;

use super::{
    OWN,
    apps::{copied, set_up, start},
    header, hidden, log_in_as, status,
};
use crate::{
    permissions::new_user,
    support::{TestServer, accounts, basic},
};

const BILLING: &[(&str, &str)] = &[
    ("a-app_name", "<i>Billing</i>"),
    ("a-login_name", "billing"),
    ("a-api_address", "https://billing.example.org"),
    (
        "scopes",
        "billing:read=operators\r\nwrite = writers\r\nexport",
    ),
];
const REPORTS: &[(&str, &str)] = &[("a-login_name", "reports"), ("a-calls_api", "billing")];
const PORTAL: &[(&str, &str)] = &[
    ("a-login_name", "portal"),
    ("access", "all"),
    ("a-redirect_uri", "https://portal.example.org/in"),
];
const PUBLIC_KEY: &str = "-----BEGIN PUBLIC KEY-----
MFkwEwYHKoZIzj0CAQYIKoZIzj0DAQcDQgAEL7ESEoj8RYC1hB5gBW4vgQj1Lpqa
W+TWSJQfzlAPj9Hr3VsbocFvEP3jo+QJ/Przfmq7XNYfarbX/QYE2xTtRg==
-----END PUBLIC KEY-----
";

/// The browser of the admin ana.
struct Console {
    server: TestServer,
    cookie: String,
    seal: String,
}

impl Console {
    /// Starts a server that has the API billing, and returns the path of that API's page too.
    async fn with_billing() -> (Self, String) {
        let (server, cookie, seal) = start().await;
        let console = Self {
            server,
            cookie,
            seal,
        };
        let billing = console.create("new-api", BILLING).await;
        (console, billing)
    }

    async fn get(&self, path: &str) -> String {
        self.server.get_with(path, &[&self.cookie]).await
    }

    async fn post(&self, path: &str, fields: &[(&str, &str)]) -> String {
        let form = form_urlencoded::Serializer::new(String::new())
            .extend_pairs(fields)
            .extend_pairs([("seal", self.seal.as_str()), ("password", "sesame")])
            .finish();
        self.server.post(path, &[&self.cookie, OWN], &form).await
    }

    /// Sends a form for a new app, API or machine. Returns the path of its page.
    async fn create(&self, form: &str, fields: &[(&str, &str)]) -> String {
        let created = self.post(&format!("/console/apps/{form}"), fields).await;
        link(&created, "I have copied it").to_owned()
    }

    /// Changes fields in the section "Details" of a page.
    async fn save(&self, path: &str, fields: &[(&str, &str)]) {
        let page = self.get(path).await;
        let version = [("version", hidden(&page, "version"))];
        let saved = self.post(path, &[fields, &version].concat()).await;
        assert_eq!(status(&saved), "303", "{saved}");
    }

    async fn preview(&self, path: &str, fields: &[(&str, &str)]) -> String {
        self.post(&format!("{path}/preview"), fields).await
    }

    /// Sends a request to the token endpoint, and returns the JSON of the answer.
    async fn token(&self, client_id: &str, secret: &str, form: &str) -> Value {
        let login = format!("Authorization: {}", basic(&format!("{client_id}:{secret}")));
        let answer = self.server.post("/oauth2/token", &[&login], form).await;
        let (_, body) = answer.split_once("\r\n\r\n").expect("a body");
        serde_json::from_str(body).expect("JSON")
    }
}

/// Returns the target of the link with this text.
fn link<'a>(page: &'a str, text: &str) -> &'a str {
    let ends = [
        format!("\">{text}</a>"),
        format!("\"><bdi>{text}</bdi></a>"),
    ];
    let found = ends.iter().find_map(|end| page.split_once(end));
    let (before, _) = found.unwrap_or_else(|| panic!("no link {text}: {page}"));
    before.rsplit('"').next().expect("a target")
}

fn id(path: &str) -> &str {
    path.rsplit('/').next().expect("an id")
}

/// Returns the texts in each row of a page's tables, joined by `|`.
fn rows(page: &str) -> Vec<String> {
    let texts = |row: &str| {
        let (row, _) = row.split_once("</tr>").expect("an end");
        let row = row.replace("<span class=\"badge good\">", "<bdi>");
        let texts = row.split("<bdi>").skip(1);
        let texts: Vec<_> = texts.filter_map(|text| text.split('<').next()).collect();
        let text = texts.join("|").replace("&#34;", "\"");
        text.replace("&#60;", "<").replace("&#62;", ">")
    };
    page.split("<tr>").skip(1).map(texts).collect()
}

#[track_caller]
fn assert_rows(page: &str, expected: &[&str]) {
    let rows = rows(page);
    for row in expected {
        assert!(
            rows.iter().any(|other| other == row),
            "{row} in {rows:#?}: {page}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_machine_gets_the_scopes_that_the_page_of_the_api_grants() {
    let (console, billing) = Console::with_billing().await;
    let page = console.get(&billing).await;
    assert_eq!(copied(&page, "Audience"), "https://billing.example.org");
    assert!(page.contains(" selected>ES256<"), "{page}");
    assert!(
        !page.contains("a-redirect_uri") && !page.contains("<i>"),
        "{page}"
    );
    assert_rows(&page, &["write|writers|write from writers", "export|none|"]);
    let writers = id(link(&page, "writers"));

    let form = [REPORTS, &[("groups", "writers")]].concat();
    let created = console.post("/console/apps/new-machine", &form).await;
    let secret = copied(&created, "Client secret");
    let reports = console.get(link(&created, "I have copied it")).await;
    assert!(!reports.contains(secret), "{reports}");
    assert_rows(&reports, &["<i>Billing</i>|https://billing.example.org"]);
    let token = || console.token("reports", secret, "grant_type=client_credentials");
    assert_eq!(token().await["scope"], "write");

    let grants = format!("{billing}/grants");
    let remove = [("remove", writers), ("grant", "billing:write")];
    console.post(&grants, &remove).await;
    assert_eq!(token().await["error"], "invalid_scope");
    let add = [("scope", "export"), ("scope-group", "writers")];
    console.post(&grants, &add).await;
    assert_eq!(token().await["scope"], "export");

    console.create("new", PORTAL).await;
    let proxied = [
        ("a-login_name", "proxied"),
        ("access", "all"),
        ("a-redirect_uri", "https://a.example.org/.quorid/callback"),
    ];
    console.post("/console/apps/new", &proxied).await;
    let expected = [
        "<i>Billing</i>|API|billing|everybody with a scope|active",
        "portal|OpenID Connect|portal|everybody|active",
        "proxied|Forward auth|proxied|everybody|active",
        "reports|M2M app|reports|active",
    ];
    assert_rows(&console.get("/console/apps/all").await, &expected);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_api_or_a_machine_with_a_mistake_is_not_created() {
    let (console, _) = Console::with_billing().await;
    let address = ("a-api_address", "https://new.example.org");
    let taken = ("a-api_address", "https://billing.example.org");
    for (form, fields, expected, text) in [
        ("api", vec![], "422", "Enter the URL"),
        ("api", vec![("a-api_address", "new")], "422", "highlighted"),
        ("api", vec![taken, ("access", "all")], "409", "already"),
        (
            "api",
            vec![address, ("scopes", "openid")],
            "422",
            "is not valid",
        ),
        (
            "api",
            vec![address, ("scopes", "<i> x")],
            "422",
            "is not allowed",
        ),
        (
            "api",
            vec![address, ("scopes", "read=<i>")],
            "404",
            "No group",
        ),
        ("machine", vec![], "422", "at least one API"),
        (
            "machine",
            vec![("a-calls_api", "nothing")],
            "404",
            "no API “nothing”",
        ),
        (
            "machine",
            vec![REPORTS[1], ("groups", "none")],
            "404",
            "no group",
        ),
        (
            "machine",
            vec![REPORTS[1], ("a-client_key", "AAAA")],
            "422",
            "highlighted",
        ),
    ] {
        let fields = [&fields[..], &[("a-login_name", "mistaken")]].concat();
        let path = format!("/console/apps/new-{form}");
        let refused = console.post(&path, &fields).await;
        assert_eq!(status(&refused), expected, "{refused}");
        assert!(
            refused.contains(text) && !refused.contains("<i>"),
            "{refused}"
        );
        assert!(refused.contains("value=\"mistaken\""), "{refused}");
    }
    for (path, listed) in [
        ("apps/all", "billing"),
        ("service-accounts", "Service accounts"),
    ] {
        let list = console.get(&format!("/console/{path}")).await;
        assert!(
            list.contains(listed) && !list.contains("mistaken"),
            "{list}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_machine_with_a_pasted_key_gets_no_secret() {
    let (console, _) = Console::with_billing().await;
    let pasted = PUBLIC_KEY.replace('\n', "\r\n");
    let form = [REPORTS, &[("a-client_key", &pasted)]].concat();
    let created = console.post("/console/apps/new-machine", &form).await;
    assert_eq!(status(&created), "303", "{created}");
    let page = console.get(header(&created, "location")).await;
    let lines = PUBLIC_KEY.lines().filter(|line| !line.starts_with('-'));
    let stored: String = lines.collect();
    assert!(page.contains(&format!("{stored}</textarea>")), "{page}");
    assert!(page.contains("No client secrets."), "{page}");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_preview_has_the_claims_that_the_page_of_an_app_sets() {
    let (console, _) = Console::with_billing().await;
    let portal = console.create("new", PORTAL).await;
    let fields = [
        ("a-subject", "login_name"),
        ("a-claim", "called=real_name"),
        ("a-group_filter", "oper*"),
        ("a-client_alias", "ThePortal"),
    ];
    console.save(&portal, &fields).await;
    let grants = format!("{portal}/grants");
    for (role, group, expected) in [
        ("<i>", "operators", "303"),
        ("editor", "writers", "303"),
        ("two words", "operators", "422"),
        ("", "operators", "422"),
        ("admin", "nobody", "404"),
    ] {
        let form = [("role", role), ("role-group", group)];
        let answer = console.post(&grants, &form).await;
        assert_eq!(status(&answer), expected, "{answer}");
    }
    let page = console.get(&portal).await;
    assert_eq!(copied(&page, "Client ID"), "ThePortal");
    assert!(page.contains("value=\"login_name\" selected>"), "{page}");
    assert_rows(&page, &["<i>|operators|<i> from operators"]);
    let writers = console.get(link(&page, "writers")).await;
    assert!(writers.contains("portal:editor</bdi></dd>"), "{writers}");

    let preview = console.preview(&portal, &[("person", "ana")]).await;
    let claims = [
        r#"sub|"ana""#,
        r#"called|"<b>Ana</b>""#,
        r#"roles|["<i>"]"#,
        r#"groups|["operators"]"#,
    ];
    assert_rows(&preview, &claims);
    assert!(
        !preview.contains("<b>") && !preview.contains("<i>"),
        "{preview}"
    );

    let unknown = console.preview(&portal, &[("person", "<i>")]).await;
    assert_eq!(status(&unknown), "404", "{unknown}");
    assert!(!unknown.contains("<i>"), "{unknown}");
    let groups = format!("{portal}/groups");
    console.post(&groups, &[("add", "writers")]).await;
    let refused = console.preview(&portal, &[("person", "ana")]).await;
    assert!(
        refused.contains("No tokens") && rows(&refused).is_empty(),
        "{refused}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn the_page_of_an_api_previews_the_tokens_of_its_callers() {
    let (console, billing) = Console::with_billing().await;
    let portal = console.create("new", PORTAL).await;
    let page = console.get(&billing).await;
    assert!(page.contains("No application calls this API"), "{page}");
    console.save(&portal, &[("a-calls_api", "billing")]).await;
    let form = [REPORTS, &[("groups", "writers")]].concat();
    let reports = console.create("new-machine", &form).await;

    let page = console.get(&billing).await;
    for (client, user, scope) in [(&portal, "ana", "billing:read"), (&reports, "", "write")] {
        let client = id(client);
        assert!(
            page.contains(&format!("<option value=\"{client}\"")),
            "{page}"
        );
        let form = [("client", client), ("person", user), ("requested", scope)];
        let preview = console.preview(&billing, &form).await;
        let scope = format!("scope|\"{scope}\"");
        assert_rows(&preview, &[r#"aud|"https://billing.example.org""#, &scope]);
    }
    assert_rows(&console.preview(&reports, &[]).await, &[r#"scope|"write""#]);
    let refused = console.preview(&reports, &[("requested", "export")]).await;
    assert!(refused.contains("No tokens"), "{refused}");
}

#[tokio::test(flavor = "multi_thread")]
async fn every_server_previews_claims() {
    let servers = TestServer::start_three(AccessMode::Closed).await;
    let (cookie, seal) = set_up(&servers[0]).await;
    let consoles = servers.into_iter().map(|server| Console {
        server,
        cookie: cookie.clone(),
        seal: seal.clone(),
    });
    let consoles: Vec<_> = consoles.collect();
    let portal = consoles[0].create("new", PORTAL).await;
    for console in &consoles {
        let preview = console.preview(&portal, &[("person", "ana")]).await;
        assert_rows(&preview, &[r#"preferred_username|"ana""#]);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_user_without_the_role_gets_no_preview_even_of_themselves() {
    let (mut console, _) = Console::with_billing().await;
    let portal = console.create("new", PORTAL).await;
    let mut admin = accounts(&console.server.connect_as_admin().await);
    let ben = admin.create_account(new_user("ben", "secret")).await;
    ben.expect("created");
    let allowed = console.preview(&portal, &[("person", "ben")]).await;
    assert_rows(&allowed, &[r#"name|"Somebody""#]);

    let cookie = log_in_as(&console.server, "ben", "secret").await;
    console.cookie = cookie.expect("logged in");
    console.seal = hidden(&console.get("/console").await, "seal").to_owned();
    let refused = console.preview(&portal, &[("person", "ben")]).await;
    assert_eq!(status(&refused), "403", "{refused}");
    assert!(
        refused.contains("Only admins") && rows(&refused).is_empty(),
        "{refused}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_connected_app_names_the_api_and_the_allowed_scopes() {
    let (console, _) = Console::with_billing().await;
    let form = [PORTAL, &[("a-calls_api", "billing")]].concat();
    let created = console.post("/console/apps/new", &form).await;
    let back = "redirect_uri=https://portal.example.org/in";
    let query =
        format!("client_id=portal&response_type=code&scope=openid+billing:read+write&{back}");
    let redirect = console.get(&format!("/oauth2/authorize?{query}")).await;
    let code = header(&redirect, "location").split(['?', '&']);
    let code = code.into_iter().find(|pair| pair.starts_with("code="));
    let code = code.unwrap_or_else(|| panic!("{redirect}"));
    let form = format!("grant_type=authorization_code&{code}&{back}");
    let secret = copied(&created, "Client secret");
    let tokens = console.token("portal", secret, &form).await;
    assert!(tokens["access_token"].is_string(), "{tokens}");

    let page = console.get("/console/apps").await;
    let access = "|Access to <i>Billing</i> on your behalf: billing:read, write|";
    assert!(rows(&page).iter().any(|row| row.contains(access)), "{page}");
    assert!(!page.contains("<i>"), "{page}");
}
