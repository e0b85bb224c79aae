//! Tests of the commands for single sign-on and its apps.

use serde_json::{Value, json};

use crate::directory::CliTestCluster;

const ISSUER: &str = "https://id.example.org";

/// Runs a `quorid` command with `--output json` and returns the JSON objects that it prints.
fn json(directory: &CliTestCluster, arguments: &[&str]) -> Vec<Value> {
    let text = directory.succeed(&[arguments, &["--output", "json"]].concat());
    let lines = text.lines().map(serde_json::from_str);
    lines.collect::<Result<_, _>>().expect("JSON")
}

fn one(directory: &CliTestCluster, arguments: &[&str]) -> Value {
    let [object] = <[Value; 1]>::try_from(json(directory, arguments)).expect("one object");
    object
}

/// Starts a server with single sign-on.
async fn with_issuer() -> CliTestCluster {
    let directory = CliTestCluster::start().await;
    directory.succeed(&["sso", "init", ISSUER]);
    directory
}

#[tokio::test(flavor = "multi_thread")]
async fn single_sign_on_is_set_up_once_and_changed_later() {
    let directory = CliTestCluster::start().await;
    assert_eq!(one(&directory, &["sso", "show"])["issuer"], Value::Null);
    let refused = Some(1);
    let invalid = "INVALID_SETTING".to_owned();
    let gitea = ["app", "create", "gitea", "--url", "https://git.example.org"];
    for arguments in [
        &gitea[..],
        &["sso", "modify", "--name", "Example"],
        &["sso", "init", "http://id.example.org"],
        &["sso", "init", "https://id.example.org/login"],
        &["sso", "init", ISSUER, "--accent", "red"],
    ] {
        assert_eq!(
            directory.refuse(arguments),
            (refused, invalid.clone()),
            "{arguments:?}"
        );
    }

    let logo = directory.write_file("logo.svg", &format!("<svg>{}</svg>", " ".repeat(65_000)));
    let output = directory.run(&["sso", "init", ISSUER, "--name", "Example", "--logo", &logo]);
    let notes = String::from_utf8(output.stderr).expect("text");
    assert!(output.status.success(), "{notes}");
    assert!(notes.contains("quorid app create gitea --url"), "{notes}");
    let sso = one(&directory, &["sso", "show"]);
    let appearance = &sso["appearance"];
    assert_eq!([&sso["issuer"], &appearance["name"]], [ISSUER, "Example"]);
    assert_eq!(sso["ready"], true);
    let base64_bytes = 65_011_usize.div_ceil(3) * 4;
    assert_eq!(
        appearance["logo"].as_str().map(str::len),
        Some(base64_bytes)
    );

    directory.succeed(&["sso", "init", ISSUER]);
    let other = ["sso", "init", "https://login.example.org"];
    assert_eq!(directory.refuse(&other), (refused, invalid.clone()));
    let html = directory.write_file("logo.png", "<html>");
    assert_eq!(
        directory.refuse(&["sso", "modify", "--logo", &html]),
        (refused, invalid)
    );
    let set = one(
        &directory,
        &["sso", "modify", "--accent", "#1F5FA8", "--logo", ""],
    );
    assert_eq!([&set["name"], &set["accent"]], ["Example", "#1f5fa8"]);
    assert_eq!(set["logo"], Value::Null);
    assert_eq!(one(&directory, &["sso", "show"])["keys"], sso["keys"]);

    let rekeyed = one(&directory, &["sso", "rekey", "--yes"]);
    assert_eq!(rekeyed["keys"].as_array().map(Vec::len), Some(2));
    for (at, algorithm) in ["RS256", "ES256"].into_iter().enumerate() {
        assert_eq!(rekeyed["keys"][at]["algorithm"], algorithm);
        assert_ne!(rekeyed["keys"][at]["id"], sso["keys"][at]["id"]);
    }
    let replaced = one(&directory, &[&other[..], &["--replace"]].concat());
    assert_eq!(replaced["issuer"], "https://login.example.org");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_app_is_added_with_the_settings_to_paste_and_again_without_an_effect() {
    let directory = with_issuer().await;
    directory.succeed(&["group", "create", "engineers"]);
    let add = [
        "app",
        "create",
        "gitea",
        "--url",
        "https://git.example.org/",
        "--group",
    ];
    let add = |group| [&add[..], &[group]].concat();
    let not_found = |reason: &str| (Some(3), reason.to_owned());
    assert_eq!(
        directory.refuse(&add("nobody")),
        not_found("GROUP_NOT_FOUND")
    );
    let dry_run = [&add("engineers")[..], &["--dry-run"]].concat();
    assert_eq!(one(&directory, &dry_run)["outcome"], "created");
    assert_eq!(
        directory.refuse(&["lookup", "gitea"]),
        not_found("ACCOUNT_NOT_FOUND")
    );

    let text = directory.succeed(&add("engineers"));
    let secret = text
        .lines()
        .find_map(|line| line.strip_prefix("client secret"));
    let secret = secret.expect("a client secret").trim();
    assert!(secret.starts_with("quorid_"), "{text}");
    for part in [
        "created the app gitea; assigned to engineers",
        "https://git.example.org/user/oauth2/quorid/callback",
        &format!("--key gitea --secret {secret}"),
        &format!("--auto-discover-url {ISSUER}/.well-known/openid-configuration"),
    ] {
        assert!(text.contains(part), "{part} in {text}");
    }

    let again = one(&directory, &add("engineers"));
    assert_eq!(
        [&again["outcome"], &again["client_secret"]],
        ["unchanged", ""]
    );
    let other = [
        "app",
        "modify",
        "gitea",
        "--redirect-uri",
        "https://old.example.org/callback",
    ];
    let changed = one(&directory, &other);
    let changes = changed["plan"]["items"][0]["changes"]
        .as_array()
        .expect("changes");
    let names: Vec<_> = changes.iter().map(|change| &change["name"]).collect();
    assert_eq!(names, ["redirect_uris"]);
    assert_eq!(changed["redirect_uris"].as_array().map(Vec::len), Some(2));
    let [listed] = <[Value; 1]>::try_from(json(&directory, &["app", "list"])).expect("one app");
    assert_eq!(
        [&listed["name"], &listed["display_name"]],
        ["gitea", "Gitea"]
    );
    assert_eq!(listed["groups"], json!(["engineers"]));
    let stale = one(
        &directory,
        &["app", "show", "gitea", "--consistency", "stale"],
    );
    assert_eq!(stale["etag"], listed["etag"]);

    let help = directory.succeed(&["app", "create", "--help"]);
    let first_screen = help.lines().take(25).collect::<String>();
    for flag in [
        "--preset",
        "--url",
        "--redirect-uri",
        "--group",
        "--everybody",
        "--public",
    ] {
        assert!(first_screen.contains(flag), "{flag} in {help}");
    }

    directory.succeed(&["app", "delete", "gitea"]);
    assert_eq!(
        directory.refuse(&["app", "show", "gitea"]),
        not_found("ACCOUNT_NOT_FOUND")
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn an_interrupted_registration_is_continued() {
    let directory = with_issuer().await;
    // Simulate an interrupted `quorid app create`, which leaves a service account without redirect
    // URIs.
    directory.succeed(&["service", "create", "wiki"]);
    let add = [
        "app",
        "create",
        "wiki",
        "--everybody",
        "--redirect-uri",
        "https://wiki.example.org/callback",
    ];
    let continued = one(&directory, &add);
    assert_eq!(continued["outcome"], "changed");
    assert_ne!(continued["client_secret"], "");
    assert_eq!(one(&directory, &add)["outcome"], "unchanged");
}

#[tokio::test(flavor = "multi_thread")]
async fn wrong_apps_are_refused_before_anything_is_created() {
    let directory = with_issuer().await;
    directory.succeed(&["create", "ana", "Ana Lima"]);
    directory.succeed(&["service", "create", "mirror"]);
    let before = directory.succeed(&["export", "--format", "ldif"]);
    for arguments in [
        &["create", "gitea", "--url", "git.example.org"][..],
        &["create", "wiki", "--url", "https://wiki.example.org"],
        &[
            "create",
            "wiki",
            "--redirect-uri",
            "https://*.example.org/callback",
        ],
        &[
            "create",
            "ana",
            "--redirect-uri",
            "https://ana.example.org/callback",
        ],
        &["create", "kubelogin", "--id-token-lifetime", "25h"],
        &["create", "kubelogin", "--signing-algorithm", "HS256"],
        &["show", "mirror"],
        &["delete", "mirror"],
        &["secret", "ana"],
    ] {
        let refused = directory.refuse(&[&["app"], arguments].concat());
        assert_eq!(refused, (Some(2), "USAGE".to_owned()), "{arguments:?}");
    }
    assert_eq!(directory.succeed(&["export", "--format", "ldif"]), before);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_client_secret_is_replaced_without_an_interruption() {
    let directory = with_issuer().await;
    directory.succeed(&[
        "app",
        "create",
        "gitea",
        "--everybody",
        "--url",
        "https://git.example.org",
    ]);
    let secrets = || one(&directory, &["app", "show", "gitea"])["secrets"].clone();
    let old = secrets()[0]["id"].as_str().expect("an id").to_owned();
    let new = directory.succeed(&["app", "secret", "gitea", "--label", "web2"]);
    assert_eq!(secrets().as_array().map(Vec::len), Some(2));
    directory.succeed(&["app", "secret", "gitea", "--revoke", &old]);
    assert_eq!(secrets()[0]["label"], "web2");
    let revoke_again = ["app", "secret", "gitea", "--revoke", &old];
    assert_eq!(
        directory.refuse(&revoke_again),
        (Some(3), "TOKEN_NOT_FOUND".to_owned())
    );

    // `quorid token list` does not show the client secrets of apps.
    assert_eq!(
        directory.succeed(&["token", "list", "--output", "json"]),
        ""
    );
    let login = directory.run_as("gitea", new.trim_end(), &["lookup", "gitea"]);
    assert_eq!(login.status.code(), Some(4));

    directory.succeed(&["app", "create", "kubelogin", "--everybody"]);
    let of_public = directory.refuse(&["app", "secret", "kubelogin"]);
    assert_eq!(of_public, (Some(2), "USAGE".to_owned()));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_file_of_apps_is_applied_as_a_whole_and_again_without_an_effect() {
    let directory = with_issuer().await;
    for group in ["engineers", "sales"] {
        directory.succeed(&["group", "create", group]);
    }
    let apply = |groups: &str, uri: &str, options: &[&str]| {
        let file = format!(
            "[[app]]\nname = \"gitea\"\nurl = \"https://git.example.org\"\ngroups = {groups}\n\
             [[app]]\nname = \"wiki\"\neverybody = true\nredirect_uris = [\"{uri}\"]\n"
        );
        let file = directory.write_file("apps.toml", &file);
        let output =
            directory.run(&[&["app", "apply", &file, "--output", "json"], options].concat());
        let text = String::from_utf8(output.stdout).expect("text");
        let outcomes = text.lines().map(|line| {
            let app: Value = serde_json::from_str(line).expect("JSON");
            (
                app["outcome"].as_str().expect("an outcome").to_owned(),
                app["groups"].clone(),
            )
        });
        (output.status.code(), outcomes.collect::<Vec<_>>())
    };
    let wiki = "https://wiki.example.org/callback";
    let everybody = json!([]);
    let outcome = |text: &str, groups: &Value| (text.to_owned(), groups.clone());
    assert_eq!(apply("[\"nobody\"]", wiki, &[]), (Some(3), Vec::new()));
    assert_eq!(apply("[]", "wiki.example.org", &[]), (Some(2), Vec::new()));
    assert_eq!(json(&directory, &["app", "list"]), [] as [Value; 0]);

    let engineers = json!(["engineers"]);
    let created = vec![
        outcome("created", &engineers),
        outcome("created", &everybody),
    ];
    assert_eq!(
        apply("[\"engineers\"]", wiki, &["--dry-run"]),
        (Some(0), created.clone())
    );
    assert_eq!(apply("[\"engineers\"]", wiki, &[]), (Some(0), created));
    let same = vec![
        outcome("unchanged", &engineers),
        outcome("unchanged", &everybody),
    ];
    assert_eq!(apply("[\"engineers\"]", wiki, &[]), (Some(0), same));
    let moved = vec![
        outcome("changed", &json!(["sales"])),
        outcome("changed", &everybody),
    ];
    let new = "https://wiki.example.org/oidc";
    assert_eq!(apply("[\"sales\"]", new, &[]), (Some(0), moved));
    let shown = one(&directory, &["app", "show", "wiki"]);
    assert_eq!(shown["redirect_uris"], json!([new]));
    let shown = one(&directory, &["app", "show", "gitea"]);
    assert_eq!(shown["groups"], json!(["sales"]));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_token_options_of_an_app_win_over_its_preset() {
    let directory = with_issuer().await;
    let options = |name| {
        let app = one(&directory, &["app", "show", name]);
        [
            app["id_token_lifetime"].clone(),
            app["signing_algorithm"].clone(),
        ]
    };
    directory.succeed(&["app", "create", "kubelogin", "--everybody"]);
    assert_eq!(options("kubelogin"), [Value::Null, Value::Null]);
    let add = [
        "app",
        "create",
        "minio",
        "--everybody",
        "--url",
        "https://files.example.org",
    ];
    directory.succeed(&add);
    assert_eq!(options("minio"), [json!("8h"), Value::Null]);

    let given = [
        "--id-token-lifetime",
        "120m",
        "--signing-algorithm",
        "es256",
    ];
    directory.succeed(&[&["app", "modify"], &add[2..], &given].concat());
    assert_eq!(one(&directory, &add)["outcome"], "unchanged");
    assert_eq!(options("minio"), ["2h", "ES256"]);

    let file =
        "[[app]]\nname = \"minio\"\nid_token_lifetime = \"90m\"\nsigning_algorithm = \"RS256\"\n";
    directory.succeed(&["app", "apply", &directory.write_file("apps.toml", file)]);
    let text = directory.succeed(&["app", "show", "minio"]);
    for (name, value) in [("id token lifetime", "90m"), ("signing algorithm", "RS256")] {
        let shown = text.lines().find_map(|line| line.strip_prefix(name));
        assert_eq!(shown.map(str::trim), Some(value), "{text}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_settings_of_an_app_are_shown_again_without_its_secret() {
    let directory = with_issuer().await;
    let save = |verb, name, preset, url| {
        one(
            &directory,
            &[
                "app",
                verb,
                name,
                "--everybody",
                "--preset",
                preset,
                "--url",
                url,
            ],
        )
    };
    let text = |value: &Value| value.as_str().expect("text").to_owned();

    let added = save("create", "files", "nextcloud", "https://files.example.org");
    let shown = one(&directory, &["app", "show", "files"]);
    let hidden = text(&added["settings"]).replace(&text(&added["client_secret"]), "CLIENT_SECRET");
    assert_eq!(shown["settings"], hidden);
    assert!(hidden.contains("--mapping-uid=sub"), "{hidden}");
    save("modify", "files", "nextcloud", "https://cloud.example.org");
    let shown = directory.succeed(&["app", "show", "files"]);
    for part in [
        "https://cloud.example.org/index.php/apps/user_oidc/backchannel-logout/quorid",
        "A disabled user is logged out",
        "--mapping-uid=preferred_username`, keep that",
    ] {
        assert!(shown.contains(part), "{part} in {shown}");
    }
    directory.succeed(&["modify", "files", "--clear", "logout_notice_address"]);
    save("modify", "files", "nextcloud", "https://cloud.example.org");
    let shown = directory.succeed(&["app", "show", "files"]);
    assert!(
        shown.contains("has no back-channel logout URL yet"),
        "{shown}"
    );

    let added = save("create", "wiki", "nginx", "https://Example.org/Wiki");
    assert_eq!(
        added["redirect_uris"][0],
        "https://example.org/Wiki/.quorid/callback"
    );
    assert!(text(&added["settings"]).contains("/etc/ssl/certs/ca-certificates.crt"));
    let shown = one(&directory, &["app", "show", "wiki"]);
    assert_eq!(shown["presets"], json!(["caddy", "nginx", "traefik"]));
    assert_eq!(shown["settings"], Value::Null);
    let show = |preset| ["app", "show", "wiki", "--preset", preset];
    assert_eq!(
        one(&directory, &show("nginx"))["settings"],
        added["settings"]
    );
    assert_eq!(directory.refuse(&show("gitea")).0, Some(2));
    let errors = String::from_utf8(directory.run(&show("gitea")).stderr).expect("text");
    assert!(errors.contains("app modify wiki --preset"), "{errors}");
}

#[tokio::test(flavor = "multi_thread")]
async fn icons_are_bounded_together_and_those_of_deleted_apps_make_room() {
    let directory = CliTestCluster::start().await;
    directory.set_up_sso();
    let full = directory.write_file("full.svg", &format!("{:32768}", "<svg/>"));
    let large = directory.write_file("large.svg", &format!("{:32769}", "<svg/>"));
    let apps = (0..=32).map(|n| {
        format!("[[app]]\nname = 'app{n}'\neverybody = true\nredirect_uris = ['https://example.org/{n}']\n")
    });
    let apps = directory.write_file("apps.toml", &apps.collect::<String>());
    directory.succeed(&["app", "apply", &apps]);
    for n in 1..=32 {
        directory.succeed(&["app", "icon", &format!("app{n}"), &full]);
    }
    for (file, expected) in [
        (&full, "together are limited to 1024 KiB"),
        (&large, "larger than 32 KiB"),
        (&apps, "must be a PNG"),
    ] {
        let refused = directory.run(&["app", "icon", "app0", file]);
        let error = String::from_utf8_lossy(&refused.stderr);
        assert!(
            !refused.status.success() && error.contains(expected),
            "{error}"
        );
    }
    directory.succeed(&["app", "delete", "app1"]);
    directory.succeed(&["app", "icon", "app0", &full]);
    let removed = directory.succeed(&["app", "icon", "app0", "--remove"]);
    assert_eq!(removed, "removed the icon of app0\n");
    assert!(!directory.succeed(&["changes"]).contains("svg"));
}
