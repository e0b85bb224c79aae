//! Tests of the web console pages about apps.

use quorid_api::proto::{
    ChangeSettingsRequest, ChangeSsoRequest, SettingChange, cluster_client::ClusterClient,
    groups_client::GroupsClient, sso_client::SsoClient,
};
use quorid_runtime::access::AccessMode;

use super::{OWN, create_ana, header, hidden, log_in, status};
use crate::{
    permissions::{group, join},
    site_names::define,
    support::{TestServer, basic, change_setting},
};

/// Fields of a valid form for a new app.
const CUSTOM: &str = "/console/apps/new?protocol=oidc";
const GITEA: &str = "a-app_name=Gitea&a-login_name=gitea&a-redirect_uri=https://git.example.org/callback&password=sesame";

/// Starts a server with single sign-on, at which the admin ana is logged in. Returns her session
/// cookie and the CSRF token of her forms.
pub(super) async fn start() -> (TestServer, String, String) {
    let server = TestServer::start(AccessMode::Closed).await;
    let (cookie, seal) = set_up(&server).await;
    (server, cookie, seal)
}

/// Like [`start`], for a server that already leads.
pub(super) async fn set_up(server: &TestServer) -> (String, String) {
    let issuer = ChangeSsoRequest {
        issuer: "https://id.example.org".to_owned(),
        ..ChangeSsoRequest::default()
    };
    SsoClient::new(server.connect_as_admin().await)
        .change_sso(issuer)
        .await
        .expect("set up");
    log_in_admin(server).await
}

async fn log_in_admin(server: &TestServer) -> (String, String) {
    create_ana(server).await;
    let admin = server.connect_as_admin().await;
    change_setting(&admin, "roles_need_second_factor", Some(0)).await;
    let mut groups = GroupsClient::new(admin);
    for (name, role) in [("operators", Some("operator")), ("writers", None)] {
        groups
            .create_group(group(name, role))
            .await
            .expect("created");
    }
    groups
        .change_members(join("operators", "ana"))
        .await
        .expect("joined");
    let cookie = log_in(server, "sesame").await.expect("logged in");
    let page = server.get_with("/console", &[&cookie]).await;
    let seal = hidden(&page, "seal").to_owned();
    (cookie, seal)
}

/// Returns the value that the copy button with this name copies on a web console page.
pub(super) fn copied<'a>(page: &'a str, name: &str) -> &'a str {
    let sign = format!("data-copy=\"{name}\">");
    let (_, rest) = page
        .split_once(&sign)
        .unwrap_or_else(|| panic!("no {name}: {page}"));
    rest.split('<').next().expect("a value")
}

/// Returns the path of the app's page from the page with its new client secret.
fn app_path(created: &str) -> String {
    let (before, _) = created
        .split_once(">I have copied it<")
        .expect("a link to the app");
    let (_, link) = before.rsplit_once("href=\"").expect("an address");
    link.split('"').next().expect("a path").to_owned()
}

/// Whether the app gitea can prove its identity with this client secret.
async fn is_accepted(server: &TestServer, secret: &str) -> bool {
    let login = format!("Authorization: {}", basic(&format!("gitea:{secret}")));
    let answer = server
        .post("/oauth2/revoke", &[&login], "token=unknown")
        .await;
    match status(&answer) {
        "200" => true,
        "401" => false,
        _ => panic!("{answer}"),
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_client_secret_is_replaced_without_an_interruption() {
    let (server, cookie, seal) = start().await;
    let headers = [cookie.as_str(), OWN];
    let form = format!("{GITEA}&groups=writers&seal={seal}");
    let created = server.post("/console/apps/new", &headers, &form).await;
    assert_eq!(copied(&created, "Issuer"), "https://id.example.org");
    assert_eq!(copied(&created, "Client ID"), "gitea");
    let old = copied(&created, "Client secret");
    assert!(is_accepted(&server, old).await);

    let path = app_path(&created);
    let page = server.get_with(&path, &[&cookie]).await;
    assert!(page.contains("writers") && !page.contains(old), "{page}");
    let secrets = format!("{path}/secrets");
    let form = format!("seal={seal}&password=sesame");
    let renewed = server.post(&secrets, &headers, &form).await;
    let new = copied(&renewed, "Client secret");
    assert!(is_accepted(&server, old).await && is_accepted(&server, new).await);
    let id = old.split('_').nth(1).expect("an id");
    let revoked = server
        .post(&secrets, &headers, &format!("seal={seal}&revoke={id}"))
        .await;
    assert!(header(&revoked, "location").starts_with(&path), "{revoked}");
    assert!(!is_accepted(&server, old).await && is_accepted(&server, new).await);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_page_of_an_app_changes_the_lifetime_and_algorithm_of_its_tokens() {
    let (server, cookie, seal) = start().await;
    let headers = [cookie.as_str(), OWN];
    let form = format!("{GITEA}&access=all&seal={seal}");
    let created = server.post("/console/apps/new", &headers, &form).await;
    let path = app_path(&created);
    let page = server.get_with(&path, &[&cookie]).await;
    assert!(page.contains(">ES256</option>"), "{page}");
    let version = hidden(&page, "version").replace("&#34;", "\"");
    let form = |lifetime| {
        let fields = format!("a-id_token_lifetime={lifetime}&a-signing_algorithm=ES256");
        format!("{fields}&version={version}&seal={seal}")
    };

    let refused = server.post(&path, &headers, &form("25h")).await;
    assert_eq!(status(&refused), "422", "{refused}");
    assert!(refused.contains("such as 90m or 8h"), "{refused}");
    let saved = server.post(&path, &headers, &form("480m")).await;
    assert!(header(&saved, "location").starts_with(&path), "{saved}");
    let page = server.get_with(&path, &[&cookie]).await;
    for text in ["value=\"8h\"", " selected>ES256<"] {
        assert!(page.contains(text), "{text} in {page}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_app_with_a_mistake_is_not_created() {
    let (server, cookie, seal) = start().await;
    let headers = [cookie.as_str(), OWN];
    let without_address = GITEA.replace("a-redirect_uri", "b");
    let wrong_address = GITEA.replace("https", "javascript");
    for (form, expected, text) in [
        (without_address.as_str(), "422", "at least one redirect URI"),
        (&wrong_address, "422", "an absolute URI"),
        (
            &format!("{GITEA}&groups=writers%0Areaders"),
            "404",
            "No group “readers”",
        ),
        (
            &GITEA.replace("sesame", "wrong&access=all"),
            "403",
            "password is wrong",
        ),
    ] {
        let form = format!("{form}&seal={seal}");
        let refused = server.post("/console/apps/new", &headers, &form).await;
        assert_eq!(status(&refused), expected, "{refused}");
        assert!(
            refused.contains(text) && refused.contains("value=\"Gitea\""),
            "{refused}"
        );
    }
    let form = format!("{GITEA}&access=all&seal={seal}");
    let created = server.post("/console/apps/new", &headers, &form).await;
    assert_eq!(status(&created), "200", "{created}");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_page_about_sessions_shows_their_limits() {
    let (server, cookie, _) = start().await;
    let page = server.get_with("/console/sessions", &[&cookie]).await;
    assert!(
        page.contains("after 1 hour of inactivity, and lasts at most 12 hours"),
        "{page}"
    );
    let set = |name: &str, minutes: u64| SettingChange {
        name: name.to_owned(),
        value: Some(minutes * 60_000),
    };
    let change = ChangeSettingsRequest {
        changes: vec![
            set("session_idle", 90),
            set("session_lifetime", 7 * 24 * 60),
        ],
        ..ChangeSettingsRequest::default()
    };
    let mut cluster = ClusterClient::new(server.connect_as_admin().await);
    cluster.change_settings(change).await.expect("changed");
    let page = server.get_with("/console/sessions", &[&cookie]).await;
    assert!(
        page.contains("after 90 minutes of inactivity, and lasts at most 7 days"),
        "{page}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn the_fields_for_login_requirements_name_their_consequence() {
    let (server, cookie, seal) = start().await;
    let app =
        "access=all&a-login_name=wiki&a-redirect_uri=https://wiki.example.org/in&password=sesame";
    for (path, form) in [("apps", app), ("groups", "a-group_name=staff")] {
        let (path, form) = (
            format!("/console/{path}/new"),
            format!("seal={seal}&{form}"),
        );
        let created = server.post(&path, &[&cookie, OWN], &form).await;
        assert!(["200", "303"].contains(&status(&created)), "{created}");
    }
    for (list, kind, consequence) in [
        (
            "apps/all",
            "app",
            "must set it up before they can open this app",
        ),
        ("groups", "group", "reject the passwords of all"),
    ] {
        let list = server
            .get_with(&format!("/console/{list}"), &[&cookie])
            .await;
        let link = format!("</span><a href=\"/console/{kind}s/");
        let (_, rest) = list.split_once(&link).unwrap_or_else(|| panic!("{list}"));
        let id = rest.split('"').next().expect("an id");
        let form = if kind == "group" { "/edit" } else { "" };
        let page = server
            .get_with(&format!("/console/{kind}s/{id}{form}"), &[&cookie])
            .await;
        for text in [
            consequence,
            "Authentication policies page shows who is affected",
        ] {
            assert!(page.contains(text), "{text}: {page}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_pages_of_an_app_use_built_in_attributes_whose_names_the_site_has_taken() {
    let (server, cookie, seal) = start().await;
    let admin = server.connect_as_admin().await;
    let mut form = format!("{GITEA}&access=all&a-public_client=true&seal={seal}");
    for name in ["app_name", "redirect_uri", "public_client"] {
        define(&admin, name).await;
        form = form.replace(name, &format!("quorid_{name}"));
    }
    let page = server.get_with(CUSTOM, &[&cookie]).await;
    assert!(page.contains("a-quorid_redirect_uri"), "{page}");
    let created = server
        .post("/console/apps/new", &[&cookie, OWN], &form)
        .await;
    // A public app gets no page with a secret.
    let page = server
        .get_with(header(&created, "location"), &[&cookie])
        .await;
    assert!(
        page.contains("Gitea") && page.contains("git.example.org/callback"),
        "{page}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn every_preset_makes_an_app_and_shows_its_lines() {
    let (server, cookie, seal) = start().await;
    let list = server.get_with("/console/apps/new", &[&cookie]).await;
    for preset in quorid_presets::PRESETS {
        let name = preset.name;
        assert!(list.contains(&format!("?preset={name}\"")), "{name}");
        let form = format!(
            "seal={seal}&password=sesame&access=all&preset={name}&a-login_name=my-{name}&a-app_address=https://{name}.example.org/"
        );
        let mut page = server
            .post("/console/apps/new", &[OWN, &cookie], &form)
            .await;
        if preset.is_public {
            page = server.get_with(header(&page, "location"), &[&cookie]).await;
        }
        let lines = copied(&page, &format!("Lines for {}", preset.program()));
        assert!(lines.contains(&format!("my-{name}")), "{lines}");
        assert_eq!(page.matches("To paste into").count(), 1, "{name}");
        if preset.settings.contains("{client_secret}") {
            assert!(lines.contains(copied(&page, "Client secret")), "{lines}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_saml_preset_of_the_catalog_makes_an_app_in_three_steps() {
    let (server, cookie, seal) = start().await;
    let catalog = server.get_with("/console/apps/new", &[&cookie]).await;
    assert!(catalog.contains("Step 1 of 3"), "{catalog}");
    for preset in quorid_presets::SAML_PRESETS {
        let name = preset.name;
        let path = format!("/console/apps/new?preset={name}");
        assert!(catalog.contains(&path), "{name}");
        let page = server.get_with(&path, &[&cookie]).await;
        assert!(
            page.contains("Step 2 of 3") && !page.contains("name=\"metadata\""),
            "{page}"
        );
        let post = async |tenant| {
            let form = format!(
                "seal={seal}&password=sesame&preset={name}&a-login_name={name}&access=all&tenant={tenant}"
            );
            server
                .post("/console/apps/new", &[OWN, &cookie], &form)
                .await
        };
        let rejected = post("<b>").await;
        assert!(
            status(&rejected) == "422" && !rejected.contains("\"<b>"),
            "{rejected}"
        );
        let created = post("123456789012").await;
        let page = server
            .get_with(header(&created, "location"), &[&cookie])
            .await;
        assert!(
            page.contains("Step 3 of 3") && page.contains(&preset.steps[..11]),
            "{page}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn access_for_all_users_is_an_explicit_choice() {
    let (server, cookie, seal) = start().await;
    let page = server
        .get_with("/console/apps/new?preset=gitea", &[&cookie])
        .await;
    assert!(
        page.contains("All users") && !page.contains("authorization_code"),
        "{page}"
    );
    for (access, code, expected) in [
        ("", "422", "Enter at least one group"),
        ("access=groups", "422", "Enter at least one group"),
        ("access=all&groups=staff", "422", "Remove the groups"),
        ("access=all", "200", "Step 3 of 3"),
    ] {
        let form = format!("{GITEA}&seal={seal}&password=sesame&{access}");
        let page = server
            .post("/console/apps/new", &[OWN, &cookie], &form)
            .await;
        assert!(status(&page) == code && page.contains(expected), "{page}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_preset_takes_no_name_or_address_that_a_shell_would_interpret() {
    let (server, cookie, seal) = start().await;
    for (name, address, expected) in [
        ("git", "https://git.example.org/$(id)", "only a host"),
        ("git", "", "needs the URL of the app"),
        ("g$t", "https://git.example.org", "is not a valid app name"),
    ] {
        let form = format!(
            "seal={seal}&password=sesame&access=all&preset=gitea&a-login_name={name}&a-app_address={address}"
        );
        let page = server
            .post("/console/apps/new", &[OWN, &cookie], &form)
            .await;
        assert_eq!(status(&page), "422", "{page}");
        assert!(
            page.contains(expected) && page.contains("Add Gitea"),
            "{page}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn single_sign_on_is_set_up_in_the_console_at_the_suggested_address() {
    let server = TestServer::start_changed(AccessMode::Closed, |settings| {
        settings.console_address = Some("id.example.org:443".to_owned());
    })
    .await;
    let (cookie, seal) = log_in_admin(&server).await;
    let page = server.get_with("/console/apps/new", &[&cookie]).await;
    assert!(
        page.contains("Set up single sign-on") && !page.contains("quorid sso"),
        "{page}"
    );
    let page = server.get_with("/console/appearance", &[&cookie]).await;
    assert!(page.contains("value=\"https://id.example.org\""), "{page}");
    let fields = [("seal", &*seal), ("issuer", "https://id.example.org:443")];
    let saved = upload(&server, "/console/appearance", &cookie, &fields, "").await;
    assert_eq!(status(&saved), "303", "{saved}");
    let discovery = server.get("/.well-known/openid-configuration").await;
    assert!(
        discovery.contains("\"issuer\":\"https://id.example.org\""),
        "{discovery}"
    );
}

/// Sends a form with a file, unless that is empty.
async fn upload(
    server: &TestServer,
    path: &str,
    cookie: &str,
    fields: &[(&str, &str)],
    file: &str,
) -> String {
    let part = |name: &str, value: &str| {
        format!("--x\r\nContent-Disposition: form-data; name={name}\r\n\r\n{value}\r\n")
    };
    let mut body: String = fields
        .iter()
        .map(|(name, value)| part(&format!("\"{name}\""), value))
        .collect();
    if !file.is_empty() {
        body += &part("\"file\"; filename=\"image\"", file);
    }
    let kind = "content-type: multipart/form-data; boundary=x";
    server
        .post(path, &[OWN, cookie, kind], &(body + "--x--\r\n"))
        .await
}

#[tokio::test(flavor = "multi_thread")]
async fn an_uploaded_icon_is_on_the_tile_and_cannot_run_scripts() {
    const ICON: &str = "<svg xmlns='http://www.w3.org/2000/svg'><script>alert(1)</script></svg>";
    let (server, cookie, seal) = start().await;
    let form = format!(
        "seal={seal}&{GITEA}&access=all&a-app_address=https://git.example.org/&a-public_client=true"
    );
    let created = server
        .post("/console/apps/new", &[OWN, &cookie], &form)
        .await;
    let app = header(&created, "location").split('?').next();
    let path = format!("{}/icon", app.expect("created"));
    let icon_url = async || {
        let page = server.get_with("/console/apps", &[&cookie]).await;
        let from = page.find("/login/icon?")?;
        page[from..]
            .split('"')
            .next()
            .map(|url| url.replace("&#38;", "&"))
    };
    let own = [("seal", &*seal)];
    let large = format!("<svg>{}</svg>", " ".repeat(32 * 1024));
    for (cookie, fields, file, code) in [
        (&*cookie, &own, "<html><svg/></html>", "422"),
        (&cookie, &own, &large, "422"),
        (&cookie, &own, "", "422"),
        (&cookie, &[("seal", "other")], ICON, "403"),
        ("Cookie: none=1", &own, ICON, "303"),
    ] {
        assert_eq!(
            status(&upload(&server, &path, cookie, fields, file).await),
            code
        );
        assert_eq!(icon_url().await, None);
    }

    assert_eq!(
        status(&upload(&server, &path, &cookie, &own, ICON).await),
        "303"
    );
    let url = icon_url().await.expect("an icon");
    let image = server.get(&url).await;
    assert!(image.ends_with(ICON), "{image}");
    assert_eq!(header(&image, "content-type"), "image/svg+xml");
    assert_eq!(header(&image, "x-content-type-options"), "nosniff");
    assert!(header(&image, "content-security-policy").ends_with("sandbox"));

    upload(&server, &path, &cookie, &[own[0], ("remove", "yes")], "").await;
    assert_eq!(icon_url().await, None);
    assert_eq!(status(&server.get(&url).await), "404");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_page_of_an_app_states_who_gets_in_and_by_which_flows() {
    let (server, cookie, seal) = start().await;
    let headers = [cookie.as_str(), OWN];
    let post = async |path: &str, form: &str| {
        server
            .post(path, &headers, &format!("{form}&seal={seal}"))
            .await
    };
    let new = server.get_with(CUSTOM, &[&cookie]).await;
    for (flow, is_ticked) in [
        ("authorization_code", true),
        ("refresh_token", true),
        ("device_code", false),
        ("client_credentials", false),
    ] {
        assert_eq!(
            new.contains(&format!("value=\"{flow}\" checked")),
            is_ticked,
            "{flow}"
        );
    }
    let form = format!(
        "{GITEA}&groups=writers&has-flows={}",
        hidden(&new, "has-flows")
    );
    let path = app_path(&post("/console/apps/new", &form).await);
    let page = server.get_with(&path, &[&cookie]).await;
    assert!(
        page.contains(">authorization_code, refresh_token<"),
        "{page}"
    );
    let [version, was] = ["version", "was-a-client_flow"].map(|name| hidden(&page, name));
    let unticked = post(&path, &format!("version={version}&was-a-client_flow={was}")).await;
    assert!(unticked.contains("Select at least one"), "{unticked}");
    for (form, lead) in [
        (
            &*format!("remove={}", hidden(&page, "remove")),
            "No user has access",
        ),
        ("open=everybody", "All users have access"),
        ("add=writers", "Only members of this group"),
        ("open=everybody", "All users have access"),
    ] {
        post(&format!("{path}/groups"), form).await;
        let page = server.get_with(&path, &[&cookie]).await;
        assert!(page.contains(lead), "{form}: {page}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_console_gives_no_app_the_client_id_of_another() {
    let (server, cookie, seal) = start().await;
    let headers = [cookie.as_str(), OWN];
    let post = async |path: &str, form: &str| {
        server
            .post(path, &headers, &format!("{form}&seal={seal}"))
            .await
    };
    let create = async |name| {
        post(
            "/console/apps/new",
            &GITEA.replace("=gitea", &format!("={name}&access=all")),
        )
        .await
    };
    create("wiki").await;
    let notes = app_path(&create("notes").await);
    let page = server.get_with(&notes, &[&cookie]).await;
    let alias = async |id| {
        post(
            &notes,
            &format!("version={}&a-client_alias={id}", hidden(&page, "version")),
        )
        .await
    };
    assert_eq!(status(&alias("wiki").await), "422");
    assert_eq!(status(&alias("shop").await), "303");
    let refused = create("shop").await;
    assert!(
        status(&refused) == "422" && refused.contains("is a client ID of the app “notes”"),
        "{refused}"
    );
}
