//! One table of cases runs through options, a file and the web console, each with a directory of
//! its own. All must say the same, and leave the same.

use std::{process::Output, time::Duration};

use quorid_test_support::{
    browser::{Browser, PASSWORD, between},
    http::{Fields, Response, Server},
    receiver::Receiver,
};
use serde_json::Value;
use tokio::time::{sleep, timeout};

use crate::directory::{CliTestCluster, words};

enum Expected {
    Valid,
    Refusal(&'static str),
}

struct Case {
    options: &'static str,
    file: &'static str,
    /// The path below `/console/`, and the button.
    form: [&'static str; 2],
    fields: Fields<'static>,
    expected: Expected,
}

const APP: [&str; 2] = ["apps/new?protocol=oidc", "Create app"];
const API: [&str; 2] = ["apps/new-api", "Create API"];
const PROVIDER: [&str; 2] = ["new-provider?preset=oidc", "Add the provider"];
const CALLBACK: (&str, &str) = ("a-redirect_uri", "https://app.example/back");

const EVERYBODY: (&str, &str) = ("access", "all");

/// The console ticks the usual flows, so the options and the files name them.
const CASES: [Case; 13] = [
    Case {
        options: "app create wiki --redirect-uri https://app.example/back --group staff --flow authorization_code --flow refresh_token",
        file: "app = [{ name = 'wiki', redirect_uris = ['https://app.example/back'], groups = ['staff'], flows = ['authorization_code', 'refresh_token'] }]",
        form: APP,
        fields: &[("a-login_name", "wiki"), CALLBACK, ("groups", "staff")],
        expected: Expected::Valid,
    },
    Case {
        options: "app create Board --everybody --redirect-uri https://app.example/back --public --flow authorization_code --flow refresh_token",
        file: "app = [{ name = 'Board', everybody = true, redirect_uris = ['https://app.example/back'], public = true, flows = ['authorization_code', 'refresh_token'] }]",
        form: APP,
        fields: &[
            ("a-login_name", "Board"),
            EVERYBODY,
            CALLBACK,
            ("a-public_client", "true"),
        ],
        expected: Expected::Valid,
    },
    Case {
        options: "app create old --everybody --redirect-uri https://app.example/back --flow authorization_code --flow refresh_token",
        file: "app = [{ name = 'old', everybody = true, redirect_uris = ['https://app.example/back'], flows = ['authorization_code', 'refresh_token'] }]",
        form: APP,
        fields: &[("a-login_name", "old"), EVERYBODY, CALLBACK],
        expected: Expected::Valid,
    },
    Case {
        options: "app create shop --everybody --redirect-uri https://app.example/back",
        file: "app = [{ name = 'shop', everybody = true, redirect_uris = ['https://app.example/back'] }]",
        form: APP,
        fields: &[("a-login_name", "shop"), EVERYBODY, CALLBACK],
        expected: Expected::Refusal("shop is a client id of the app notes"),
    },
    Case {
        options: "app create bücher --everybody --redirect-uri https://app.example/back",
        file: "app = [{ name = 'bücher', everybody = true, redirect_uris = ['https://app.example/back'] }]",
        form: APP,
        fields: &[("a-login_name", "bücher"), EVERYBODY, CALLBACK],
        expected: Expected::Refusal("bücher is not a valid app name"),
    },
    Case {
        options: "app create crm --redirect-uri https://app.example/back --group sales",
        file: "app = [{ name = 'crm', redirect_uris = ['https://app.example/back'], groups = ['sales'] }]",
        form: APP,
        fields: &[("a-login_name", "crm"), CALLBACK, ("groups", "sales")],
        expected: Expected::Refusal("no group sales"),
    },
    Case {
        options: "app create billing --api https://billing.example --scope billing:read=staff --flow token_exchange",
        file: "app = [{ name = 'billing', api = 'https://billing.example', scopes = { 'billing:read' = ['staff'] }, flows = ['token_exchange'] }]",
        form: API,
        fields: &[
            ("a-login_name", "billing"),
            ("a-api_address", "https://billing.example"),
            ("scopes", "billing:read=staff"),
        ],
        expected: Expected::Valid,
    },
    Case {
        options: "app create stock --api https://stock.example --scope stock:read=staff --flow token_exchange",
        file: "app = [{ name = 'stock', api = 'https://stock.example', scopes = { 'stock:read' = ['staff'] }, flows = ['token_exchange'] }]",
        form: API,
        fields: &[
            ("a-login_name", "stock"),
            ("a-api_address", "https://stock.example"),
            ("scopes", "stock:read=staff"),
        ],
        expected: Expected::Valid,
    },
    Case {
        options: "app create copy --everybody --api https://billing.example",
        file: "app = [{ name = 'copy', everybody = true, api = 'https://billing.example' }]",
        form: API,
        fields: &[
            ("a-login_name", "copy"),
            EVERYBODY,
            ("a-api_address", "https://billing.example"),
        ],
        expected: Expected::Refusal(
            "api address https://billing.example already belongs to service account",
        ),
    },
    Case {
        options: "app create orders --api https://orders.example --scope openid=staff",
        file: "app = [{ name = 'orders', api = 'https://orders.example', scopes = { openid = ['staff'] } }]",
        form: API,
        fields: &[
            ("a-login_name", "orders"),
            ("a-api_address", "https://orders.example"),
            ("scopes", "openid=staff"),
        ],
        expected: Expected::Refusal("scope openid: the value is not valid"),
    },
    Case {
        options: "provider create forge --preset github --client-id id --secret-file SECRET --admit organisation=acme --create-accounts",
        file: "provider = [{ name = 'forge', preset = 'github', client_id = 'id', secret_file = 'secret', admits = ['organisation=acme'], create_accounts = true }]",
        form: ["new-provider?preset=github", "Add the provider"],
        fields: &[
            ("name", "forge"),
            ("client_id", "id"),
            ("client_secret", "s3cret"),
            ("admits", "organisation=acme"),
            ("create_accounts", "yes"),
        ],
        expected: Expected::Valid,
    },
    Case {
        options: "provider create open --issuer https://idp.example --client-id id --secret-file SECRET --create-accounts",
        file: "provider = [{ name = 'open', issuer = 'https://idp.example', client_id = 'id', secret_file = 'secret', create_accounts = true }]",
        form: PROVIDER,
        fields: &[
            ("name", "open"),
            ("issuer", "https://idp.example"),
            ("client_id", "id"),
            ("client_secret", "s3cret"),
            ("create_accounts", "yes"),
        ],
        expected: Expected::Refusal("an identity provider that creates users needs a restriction"),
    },
    Case {
        options: "provider create plain --issuer http://idp.example --client-id id --secret-file SECRET",
        file: "provider = [{ name = 'plain', issuer = 'http://idp.example', client_id = 'id', secret_file = 'secret' }]",
        form: PROVIDER,
        fields: &[
            ("name", "plain"),
            ("issuer", "http://idp.example"),
            ("client_id", "id"),
            ("client_secret", "s3cret"),
        ],
        expected: Expected::Refusal("the issuer must begin with https://"),
    },
];

async fn start() -> CliTestCluster {
    let site = CliTestCluster::start().await;
    site.set_up_sso();
    site.write_file("secret", "s3cret");
    site.succeed(&["user", "create", "olga", &format!("--password={PASSWORD}")]);
    for line in [
        "user modify olga --set mail=olga@example.org",
        "group create operators --set role=operator --member olga",
        "group create staff --set grants=old:admin --set grants=stock:admin",
        "app create notes --everybody --redirect-uri https://notes.example/back --client-id shop",
    ] {
        site.succeed(&words(line));
    }
    site
}

/// The answer of an interface, in small letters and without its marks for code.
#[derive(Debug)]
struct Answer {
    is_accepted: bool,
    text: String,
}

impl Answer {
    fn new(is_accepted: bool, text: &str) -> Self {
        let text = text
            .replace("&#39;", "'")
            .replace(['`', '“', '”'], "")
            .to_lowercase();
        Self { is_accepted, text }
    }

    fn of_command(output: &Output) -> Self {
        let text = [output.stdout.as_slice(), &output.stderr].concat();
        Self::new(output.status.success(), &String::from_utf8_lossy(&text))
    }

    fn of_page(page: &Response) -> Self {
        let (_, main) = page.body().split_once("<main").expect("a page");
        Self::new(page.status().is_success(), main)
    }

    fn is(&self, expected: &Expected) -> bool {
        let warns = self.text.contains("warning");
        match expected {
            Expected::Valid => self.is_accepted && !warns,
            Expected::Refusal(text) => !self.is_accepted && self.text.contains(text),
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn options_files_and_forms_make_the_same_apps_apis_and_providers() {
    let (by_options, by_file, by_form) = tokio::join!(start(), start(), start());
    let at = Server(&by_form.cluster, 0);
    let mut browser = Browser::default();
    browser.log_in(at, "olga").await;
    let secret = by_options.file("secret").display().to_string();
    let mut wrong = Vec::new();
    for case in CASES {
        let [path, button] = case.form;
        let form = browser.open(at, &format!("/console/{path}")).await;
        let fields = [case.fields, &[("password", PASSWORD)]].concat();
        let file = by_file.write_file("site.toml", case.file);
        let answers = [
            Answer::of_command(&by_options.run(&words(&case.options.replace("SECRET", &secret)))),
            Answer::of_command(&by_file.run(&["apply", &file])),
            Answer::of_page(&browser.press(at, &form, button, &fields).await),
        ];
        let others = answers.iter().filter(|answer| !answer.is(&case.expected));
        wrong.extend(others.map(|answer| format!("{}: {answer:?}", case.options)));
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n\n"));
    let [options, file, form] = [by_options, by_file, by_form].map(|site| site.portable_export());
    for name in ["wiki", "board", "old", "billing", "stock", "forge"] {
        assert!(options.contains(&format!("name = \"{name}\"")), "{options}");
    }
    assert_eq!(file, options);
    assert_eq!(form, options);
}

#[tokio::test(flavor = "multi_thread")]
async fn options_files_and_forms_make_the_same_scim_target() {
    let (by_options, by_file, by_form) = tokio::join!(start(), start(), start());
    let answer = r#"{"access_token": "t", "token_type": "Bearer", "totalResults": 0}"#;
    let app = Receiver::listen(|_| answer.to_owned()).await;
    let url = &app.url;
    let endpoint = format!("{url}/token");

    let secret = by_options.file("secret").display().to_string();
    for flags in [
        format!("--scim {url}"),
        format!("--scim nowhere --secret-file {secret}"),
        format!("--scim {url} --secret-file {secret} --user-name title"),
        format!("--webhook {url} --secret-file {secret}"),
        format!("--webhook {url} --adopt"),
    ] {
        let line = format!("provisioning create notes {flags}");
        assert_eq!(
            by_options.refuse(&words(&line)),
            (Some(2), "USAGE".into()),
            "{flags}"
        );
    }
    by_options.succeed(&words(&format!(
        "provisioning create notes --scim {url} --secret-file {secret} --preset nextcloud --user-name mail --adopt \
         --token-url {endpoint} --client-id quorid --scope read --scope write"
    )));
    let file = format!(
        "receiver = [{{ app = 'notes', scim = '{url}', secret_file = 'secret', preset = 'nextcloud', user_name = 'mail', \
         adopt = true, token_address = '{endpoint}', client_id = 'quorid', scopes = ['read', 'write'] }}]"
    );
    by_file.succeed(&["apply", &by_file.write_file("site.toml", &file)]);
    let at = Server(&by_form.cluster, 0);
    let mut browser = Browser::default();
    browser.log_in(at, "olga").await;
    let form = browser
        .open(at, "/console/deliveries/new?protocol=scim")
        .await;
    let fields = [
        ("app", "notes"),
        ("address", url),
        ("token", "s3cret"),
        ("preset", "nextcloud"),
        ("user_name", "mail"),
        ("adopt", "yes"),
        ("token_address", &endpoint),
        ("client_id", "quorid"),
        ("scope", "read write"),
        ("password", PASSWORD),
    ];
    browser.press(at, &form, "Add", &fields).await;

    let shown = by_options.succeed(&words("provisioning show notes --output json"));
    assert!(shown.contains(r#""user_name":"email""#), "{shown}");
    let exported = by_options.portable_export();
    for line in [
        r#"user_name = "mail""#,
        r#""groups""#,
        "brake_creation = true",
        r#"client_id = "quorid""#,
        r#"scopes = ["read", "write"]"#,
    ] {
        assert!(exported.contains(line), "{line}: {exported}");
    }
    assert_eq!(by_file.portable_export(), exported);
    assert_eq!(by_form.portable_export(), exported);
    // The export has `lacks` and `brake_creation` in place of the preset.
    by_file.succeed(&[
        "apply",
        "--check",
        &by_file.write_file("again.toml", &exported),
    ]);

    // Without its token URL, the target would get the client secret as its token.
    let modify = "provisioning modify notes --adopt=false --token-url= --client-id= --scope=";
    assert_eq!(by_options.refuse(&words(modify)), (Some(2), "USAGE".into()));
    let printed = by_options.succeed(&words(&format!("{modify} --secret-file {secret}")));
    assert_eq!(printed.trim(), "updated notes (scim)");
    let shown = by_options.succeed(&words("provisioning show notes --output json"));
    for field in [
        r#""adopt":false"#,
        r#""scopes":[]"#,
        r#""user_name":"email""#,
    ] {
        assert!(shown.contains(field), "{field}: {shown}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_webhook_carries_the_header_of_a_form_or_a_file() {
    let site = start().await;
    let mut hook = Receiver::listen(|_| String::new()).await;
    let url = hook.url.clone();
    let mut header_of_test = async || {
        site.succeed(&words("provisioning test notes"));
        loop {
            let request = hook.next().await.expect("a webhook");
            if request.body().contains("test") {
                return request.headers().get("x-key").cloned();
            }
        }
    };
    let at = Server(&site.cluster, 0);
    let mut browser = Browser::default();
    browser.log_in(at, "olga").await;
    let form = browser
        .open(at, "/console/deliveries/new?protocol=webhook")
        .await;
    let fields = [
        ("app", "notes"),
        ("address", &url),
        ("header", "X-Key: first"),
        ("paused", "yes"),
        ("password", PASSWORD),
    ];
    browser.press(at, &form, "Add", &fields).await;
    assert_eq!(header_of_test().await.expect("a header"), "first");

    let app = site.lookup("notes");
    let path = format!(
        "/console/deliveries/{}/header",
        app["id"].as_str().expect("an id")
    );
    for (typed, sent) in [
        ("X-Key: second", Some("second")),
        ("Host: other", Some("second")),
        ("", None),
    ] {
        let form = browser.open(at, &path).await;
        let fields = [("header", typed), ("password", PASSWORD)];
        let page = browser
            .press(at, &form, "Replace the header", &fields)
            .await;
        assert_eq!(page.status().is_success(), typed != "Host: other");
        assert!(!page.body().contains("second"), "{page:?}");
        let header = header_of_test().await;
        assert_eq!(header.as_ref().and_then(|value| value.to_str().ok()), sent);
    }

    // A form is rejected if the webhook has moved since it was opened.
    let form = browser.open(at, &path).await;
    let moved = format!("webhook_address={}", url.replace("127.0.0.1", "localhost"));
    site.succeed(&["service", "modify", "notes", "--set", &moved]);
    let fields = [("header", "X-Key: late"), ("password", PASSWORD)];
    let page = browser
        .press(at, &form, "Replace the header", &fields)
        .await;
    assert!(page.body().contains("secret was not stored"), "{page:?}");

    site.write_file("header", "X-Key: third\n");
    let file =
        format!("receiver = [{{ app = 'notes', webhook = '{url}', header_file = 'header' }}]");
    let file = site.write_file("site.toml", &file);
    site.succeed(&["apply", &file]);
    assert_eq!(header_of_test().await.expect("a header"), "third");
    site.succeed(&["apply", "--check", &file]);
}

async fn finish_import(browser: &mut Browser, at: Server<'_>, preview: &Response) -> Response {
    let mut page = browser
        .press(at, preview, "Create them", &[("create-groups", "yes")])
        .await;
    let ended = async {
        while page.body().contains("are being created") {
            sleep(Duration::from_millis(20)).await;
            page = browser.open(at, "/console/import").await;
        }
    };
    timeout(Duration::from_secs(60), ended)
        .await
        .expect("the import ends");
    assert!(page.body().contains("<p>Done.</p>"), "{page:?}");
    page
}

#[tokio::test(flavor = "multi_thread")]
async fn the_command_and_the_console_import_a_file_alike() {
    let file = "login_name,real_name,mail,groups\n\
        ana,Ana,ana@example.org,staff;new\n\
        ana,Ana,ana@example.org,staff;new\n\
        ben,Ben,,\"staff, sales\"\n\
        cleo,Cleo,no address,\n\
        dan,Dan,olga@example.org,\n\
        olga,Other,,\n";
    let (by_command, by_form) = tokio::join!(start(), start());
    let path = by_command.write_file("people.csv", file);
    let command = Answer::of_command(&by_command.run(&["import", &path]));

    let at = Server(&by_form.cluster, 0);
    let mut browser = Browser::default();
    browser.log_in(at, "olga").await;
    let preview = browser
        .upload(at, "/console/import", "people.csv", file)
        .await;
    let result = finish_import(&mut browser, at, &preview).await;

    for answer in [command, Answer::of_page(&preview), Answer::of_page(&result)] {
        for message in [
            "separate multiple groups with semicolons, or create it first",
            "email no address was left out",
            "email olga@example.org already belongs to account",
            "username olga already belongs to account",
        ] {
            assert!(answer.text.contains(message), "{message}: {answer:?}");
        }
    }
    let [command, form] = [by_command, by_form].map(|site| {
        let users = site.succeed(&words("user list --output json"));
        let users = users
            .lines()
            .map(|line| serde_json::from_str::<Value>(line).expect("JSON"));
        let mut users: Vec<_> = users
            .map(|user| {
                let name = user["username"].as_str().expect("a name");
                format!(
                    "{name} {} {:?}",
                    site.lookup(name)["full_name"],
                    site.groups_of(name)
                )
            })
            .collect();
        users.sort();
        users
    });
    assert_eq!(
        command,
        [
            r#"ana "Ana" ["new", "staff"]"#,
            r#"ben "Ben" []"#,
            r#"cleo "Cleo" []"#,
            r#"olga "olga" ["operators"]"#
        ]
    );
    assert_eq!(form, command);
}

#[tokio::test(flavor = "multi_thread")]
async fn each_dry_run_shows_old_and_new_values_and_changes_nothing() {
    let site = start().await;
    let before = site.lookup("notes");
    let file = site.write_file(
        "site.toml",
        "app = [{ name = 'notes', redirect_uris = ['https://new.example/back'] }]",
    );
    for arguments in [
        &["app", "apply", &file, "--dry-run"][..],
        &["apply", &file, "--dry-run"],
    ] {
        let plan = site.succeed(arguments);
        assert!(
            plan.contains("redirect_uri: https://notes.example/back -> https://new.example/back"),
            "{plan}"
        );
    }

    let at = Server(&site.cluster, 0);
    let mut browser = Browser::default();
    browser.log_in(at, "olga").await;
    let id = before["id"].as_str().expect("an id");
    let page = browser.open(at, &format!("/console/apps/{id}")).await;
    let fields = [
        ("a-redirect_uri", "https://new.example/back"),
        ("dry-run", "yes"),
    ];
    let plan = browser.press(at, &page, "Show changes", &fields).await;
    let rows = between(plan.body(), "<tbody>", "</tbody>");
    for (column, value) in [
        ("Property", "redirect_uri"),
        ("Old", "https://notes.example/back"),
        ("New", "https://new.example/back"),
    ] {
        assert!(
            between(rows, &format!("data-name=\"{column}\""), "</td>").contains(value),
            "{rows}"
        );
    }
    assert_eq!(site.lookup("notes")["etag"], before["etag"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_app_is_not_counted_as_a_user_and_its_access_tab_has_its_groups_and_roles() {
    let site = start().await;
    let at = Server(&site.cluster, 0);
    let mut browser = Browser::default();
    let overview = browser.log_in(at, "olga").await;
    assert_eq!(
        between(overview.body(), "<small>Users</small> <strong>", "<"),
        "1"
    );

    let path = format!(
        "/console/apps/{}",
        site.lookup("notes")["id"].as_str().expect("an id")
    );
    let page = browser.open(at, &path).await;
    let access = between(page.body(), "data-tab=\"access\"", "</section>");
    assert!(
        access.contains("Who has access") && access.contains("<option>staff</option>"),
        "{access}"
    );
    let page = browser
        .press(
            at,
            &page,
            "Grant role",
            &[("role", "admin"), ("role-group", "staff")],
        )
        .await;
    let open_tab = between(page.body(), "data-tab=\"access\">", "data-tab=");
    assert!(open_tab.contains("admin from staff"), "{open_tab}");
}

#[tokio::test(flavor = "multi_thread")]
async fn lines_that_only_admins_may_import_stop_no_import_in_the_console() {
    let site = start().await;
    site.succeed(&["user", "create", "mona", &format!("--password={PASSWORD}")]);
    site.succeed(&words(
        "group create managers --set role=user_manager --member mona",
    ));
    let file = "login_name,real_name,groups,totp_seed\n\
        ana,Ana,operators,\n\
        ben,Ben,,GEZDGNBVGY3TQOJQGEZDGNBVGY3TQOJQ\n\
        cleo,Cleo,new,\n";
    let at = Server(&site.cluster, 0);
    let import_as = async |name| {
        let mut browser = Browser::default();
        browser.log_in(at, name).await;
        let preview = browser
            .upload(at, "/console/import", "people.csv", file)
            .await;
        Answer::of_page(&finish_import(&mut browser, at, &preview).await).text
    };
    let result = import_as("mona").await;
    assert!(
        result.contains("only admins can import totp_seed") && result.contains("for admins only"),
        "{result}"
    );
    assert_eq!(site.groups_of("ana"), [""; 0]);
    assert_eq!(site.groups_of("cleo"), ["new"]);
    assert!(!site.run(&words("user show ben")).status.success());

    import_as("olga").await;
    assert_eq!(site.groups_of("ana"), ["operators"]);
    assert!(site.succeed(&words("mfa list ben")).contains("totp"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_app_in_the_console_takes_over_no_service_account() {
    let site = start().await;
    site.succeed(&words("service create backup"));
    let at = Server(&site.cluster, 0);
    let mut browser = Browser::default();
    browser.log_in(at, "olga").await;
    let form = browser.open(at, "/console/apps/new?protocol=oidc").await;
    let fields = [
        ("a-login_name", "backup"),
        EVERYBODY,
        CALLBACK,
        ("password", PASSWORD),
    ];
    let page = browser.press(at, &form, "Create app", &fields).await;
    assert!(
        Answer::of_page(&page).is(&Expected::Refusal("already belongs to an account")),
        "{page:?}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn options_and_files_make_the_same_app_from_saml_metadata() {
    let metadata = r#"<EntityDescriptor xmlns="urn:oasis:names:tc:SAML:2.0:metadata" entityID="urn:crm">
        <SPSSODescriptor protocolSupportEnumeration="urn:oasis:names:tc:SAML:2.0:protocol">
        <AssertionConsumerService index="5" Location="https://crm.example.org/acs"
            Binding="urn:oasis:names:tc:SAML:2.0:bindings:HTTP-POST"/>
        </SPSSODescriptor></EntityDescriptor>"#;
    let entry = "[[app]]\nname = 'crm'\nmetadata = 'crm.xml'\nsubject = 'mail'\neverybody = true";
    let site = CliTestCluster::start().await;
    site.succeed(&words("sso init https://id.example.org"));
    let metadata = site.write_file("crm.xml", metadata);
    let file = site.write_file("crm.toml", entry);
    let whole = site.write_file("whole.toml", &format!("whole = 'entries'\n{entry}"));
    let app_from = |command: &[&str]| {
        site.succeed(command);
        let attributes = site.lookup("crm")["attributes"].take();
        site.erase("crm");
        attributes
    };

    let mut add = words("app create crm --subject mail --everybody --metadata");
    add.push(&metadata);
    let expected = app_from(&add);
    assert_eq!(expected["saml_strict"], true);
    assert_eq!(app_from(&["app", "apply", &file]), expected);
    assert_eq!(app_from(&["apply", &file]), expected);
    assert_eq!(app_from(&["apply", &whole]), expected);
}
