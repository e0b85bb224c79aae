//! Tests of `quorid access`, of the effects in dry runs, and of what else an auditor reads.

use std::process::Output;

use quorid_test_support::{
    app::{App, CALLBACK},
    browser::{Browser, PASSWORD},
    http::Server,
};
use serde_json::Value;

use crate::directory::{CliTestCluster, words};

/// Ana is in `team`, which is in `staff`, which opens `payroll`. Ben is in no group, and Audrey is
/// an auditor.
struct Site {
    directory: CliTestCluster,
    payroll: App,
}

impl Site {
    async fn start() -> Self {
        let directory = CliTestCluster::start().await;
        directory.set_up_sso();
        let password = directory.write_file("password", PASSWORD);
        for (name, full_name) in [("ana", "=1+<b>Ana"), ("ben", "Ben"), ("audrey", "Audrey")] {
            directory.succeed(&["create", name, full_name, "--password-file", &password]);
        }
        let mut site = Self {
            directory,
            payroll: App(Value::Null),
        };
        site.run("group create team --member ana");
        site.run("group create staff");
        site.run("group add staff --group team");
        site.run("group create auditors --set role=auditor --member audrey");
        site.payroll = App(site
            .json(&format!(
                "app create payroll --redirect-uri {CALLBACK} --group staff --role clerk=team"
            ))
            .remove(0));
        site
    }

    fn run(&self, command: &str) -> String {
        self.directory.succeed(&words(command))
    }

    fn json(&self, command: &str) -> Vec<Value> {
        let printed = self.run(&format!("{command} --output json"));
        printed
            .lines()
            .map(|line| serde_json::from_str(line).expect("JSON"))
            .collect()
    }

    /// The values at these JSON pointers, for each line.
    fn fields(&self, command: &str, pointers: &str) -> Vec<String> {
        let line = |row: Value| {
            let values = pointers.split(' ').map(|pointer| {
                row.pointer(pointer)
                    .expect("a field")
                    .to_string()
                    .replace('"', "")
            });
            values.collect::<Vec<_>>().join(" ")
        };
        self.json(command).into_iter().map(line).collect()
    }

    fn effects(&self, command: &str) -> Vec<String> {
        let output = self.directory.run(&words(&format!("{command} --dry-run")));
        assert!(output.status.success(), "{output:?}");
        errors(&output)
            .lines()
            .filter(|line| !line.starts_with("warning"))
            .map(str::to_owned)
            .collect()
    }

    fn at(&self) -> Server<'_> {
        Server(&self.directory.cluster, 0)
    }
}

fn errors(output: &Output) -> String {
    String::from_utf8_lossy(&output.stderr).into_owned()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_report_says_who_gets_in_why_and_since_when() {
    let site = Site::start().await;
    let who = |options: &str| site.fields(&format!("access {options}"), "/account/username");
    assert_eq!(
        site.fields("access ana", "/resource/name /paths /roles"),
        ["payroll [{groups:[team,staff]}] [clerk]"]
    );
    assert_eq!(
        site.fields("access ben --app payroll", "/denial"),
        ["not_in_group"]
    );
    assert_eq!(
        site.fields("access --privileged", "/account/username /resource/name")[0],
        "audrey auditor"
    );
    assert_eq!(who("--group staff"), ["ana"]);
    assert_eq!(who("--unused 30d"), ["ana"]);

    let mut browser = Browser::default();
    browser.log_in(site.at(), "ana").await;
    site.payroll
        .redeem(
            site.at(),
            &browser.open(site.at(), &site.payroll.authorization()).await,
        )
        .await;
    assert!(who("--unused 30d").is_empty());

    let then = site
        .fields("modify ana --set title=Cook", "/update_time")
        .remove(0);
    site.run("modify ana lima");
    site.run("group add staff ben --for 1d --reason ticket");
    site.run("delete lima");
    assert_eq!(who("--app payroll"), ["ben"]);
    assert_eq!(who(&format!("--app payroll --at {then}")), ["ana"]);
    assert_eq!(who(&format!("lima --at {then}")), ["ana"]);
    let period = format!("access --app payroll --since {then}");
    assert_eq!(
        site.fields(&period, "/account/username /change /reason"),
        ["lima lost null", "ben gained ticket"]
    );
    let csv = site.run(&format!("{period} --csv -"));
    assert!(
        csv.contains(",lima,'=1+<b>Ana,lost,app,payroll,team > staff,,clerk,\"admin"),
        "{csv}"
    );

    site.run("purge lima --yes");
    let output = site
        .directory
        .run(&words(&format!("access --app payroll --at {then}")));
    assert!(
        errors(&output).contains("the report is missing 1 account"),
        "{output:?}"
    );
    for (options, why) in [
        ("--at 2001-01-01", "before the start of the history"),
        ("--at 2999-01-01", "in the future"),
        ("--since 2999-01-01", "after its end"),
        ("--at March", "expected a date"),
        ("--app ben", "neither an app nor an API"),
        (&format!("lima --at {then}"), "lima"),
    ] {
        let output = site.directory.run(&words(&format!("access {options}")));
        assert!(
            !output.status.success() && errors(&output).contains(why),
            "{output:?}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn reports_show_owners_renewals_admin_certificates_and_the_authors_of_rules() {
    let site = Site::start().await;
    site.run("group modify team --set owned_by=ben");
    assert_eq!(site.fields("access ana", "/owners"), ["[ben owns team]"]);
    assert_eq!(
        site.fields("access --privileged", "/account/kind"),
        ["user", "certificate"]
    );

    let then = site
        .fields("modify ana --set title=Cook", "/update_time")
        .remove(0);
    site.run("group add staff ben --for 1d");
    site.run("group add staff ben --for 9d --reason longer");
    let period = format!("access ben --since {then}");
    assert_eq!(site.fields(&period, "/change"), ["gained"]);
    assert_eq!(
        site.fields(&format!("{period} --renewals"), "/change /reason"),
        ["gained null", "renewed longer"]
    );
    let privileged = site.fields(
        "access --privileged --since 2001-01-01",
        "/account/username",
    );
    assert_eq!(privileged, ["audrey"]);

    site.run("group create cooks");
    site.run("group add auditors --group cooks");
    site.run("group rule cooks title=Cook");
    let authors = site.fields(
        &format!("access --since {then}"),
        "/account/username /actor",
    );
    let author_of = |name| authors.iter().find_map(|line| line.strip_prefix(name));
    assert_eq!(author_of("ana "), Some(author_of("ben ").expect("a gain")));

    for command in [
        "delete ben",
        "purge ben --yes",
        "group delete team",
        "purge group:team --yes",
    ] {
        site.run(command);
    }
    let owners = site
        .fields(&format!("access ana --at {then}"), "/owners")
        .remove(0);
    assert!(
        owners.starts_with("[(purged account ") && owners.contains(") owns (purged group "),
        "{owners}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn the_user_report_has_status_roles_and_all_current_memberships() {
    let site = Site::start().await;
    site.run("group add auditors ben --for 1d");
    site.run("disable ben");

    let report = site
        .directory
        .run_as("audrey", PASSWORD, &words("export --report"));

    let report = String::from_utf8_lossy(&report.stdout);
    let row = |name| {
        report
            .lines()
            .find(|line| line.starts_with(name))
            .expect(name)
    };
    assert!(
        row("ana,").starts_with("ana,'=1+<b>Ana,,active,,,team,staff,,,,"),
        "{report}"
    );
    let ben = row("ben,");
    assert!(
        ben.starts_with("ben,Ben,,disabled (manual),,,auditors (until 2")
            && ben.contains("),,auditor,"),
        "{report}"
    );
    assert_eq!(report.lines().count(), 4, "{report}");
    let refused = site
        .directory
        .run_as("ana", PASSWORD, &words("export --report"));
    assert!(
        !refused.status.success() && refused.stdout.is_empty(),
        "{refused:?}"
    );
    site.run("group create x;auditors --member ana");
    let sheet = site.run("export --with groups,expiring-groups");
    assert!(sheet.contains("auditors (until 2"), "{sheet}");
    site.run(&format!(
        "import {} --update",
        site.directory.write_file("users.csv", &sheet)
    ));
    assert_eq!(site.fields("access ana", "/resource/name"), ["payroll"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn dry_runs_say_who_would_gain_and_lose_what() {
    let site = Site::start().await;
    let file = format!(
        "[[group]]\nname = \"team\"\nmembers = []\n[[group]]\nname = \"sales\"\nmembers = [\"ana\", \"ben\"]\n\
         [[app]]\nname = \"payroll\"\ngroups = [\"sales\"]\n\
         [[app]]\nname = \"crm\"\nredirect_uris = [\"{CALLBACK}\"]\ngroups = [\"sales\"]\n"
    );
    let apply = format!("apply {}", site.directory.write_file("site.toml", &file));
    let before = site.run("changes");
    let loses = ["ana would lose payroll (clerk)"];
    for (command, expected) in [
        ("group remove team ana", &loses[..]),
        ("group delete team", &loses),
        ("group rule team department=Sales", &loses),
        ("disable ana", &loses),
        ("app delete payroll", &loses),
        ("group add staff ana", &[]),
        (
            "group add auditors ben --for 1d",
            &["ben would gain the role auditor"],
        ),
        (
            "app modify payroll --everybody",
            &["audrey would gain payroll", "ben would gain payroll"],
        ),
        (
            &format!("app create wiki --redirect-uri {CALLBACK} --group team"),
            &["ana would gain wiki"],
        ),
        (
            &apply,
            &[
                "ana would lose clerk in payroll",
                "ana would gain crm",
                "ben would gain payroll, crm",
            ],
        ),
    ] {
        assert_eq!(site.effects(command), expected, "{command}");
    }
    assert_eq!(site.run("changes"), before);

    site.run("group create managers --set role=user_manager --member ben");
    let mut browser = Browser::default();
    browser.log_in(site.at(), "ben").await;
    let team = site.fields("group show team", "/id").remove(0);
    let page = browser
        .open(site.at(), &format!("/console/groups/{team}/delete"))
        .await;
    assert!(page.body().contains(loses[0]), "{page:?}");

    site.run(&apply);
    let after = site.fields("access ana", "/resource/name /roles");
    assert_eq!(after, ["payroll []", "crm []"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_dry_run_of_an_import_has_the_effects_for_new_users_too_or_says_that_it_has_none() {
    let site = Site::start().await;
    let import = |lines: &str| {
        let file = format!("login_name,real_name,groups,manager,description\n{lines}");
        let file = site.directory.write_file("people.csv", &file);
        let mut notes = site.effects(&format!("import --update {file}"));
        notes.retain(|note| note.contains("payroll") || note.contains("effects"));
        notes
    };
    site.run("group create managed --set member_rule=manager=*");
    site.run("group add staff --group managed");
    let before = site.run("changes");

    assert_eq!(
        import("ben,Ben,staff,,\ncleo,Cleo,team,,\ndora,Dora,,cleo,\nemil,Emil,,,\n"),
        [
            "ben would gain payroll",
            "cleo would gain payroll (clerk)",
            "dora would gain payroll"
        ]
    );
    let many = (0..200).map(|number| format!("p{number},P,team,,{}\n", "x".repeat(1_000)));
    assert_eq!(
        import(&many.collect::<String>()),
        ["cannot determine the effects on access: there are too many changes for one preview"]
    );
    assert_eq!(site.run("changes"), before);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_console_sums_up_each_app_and_pages_through_all_its_rows() {
    let site = Site::start().await;
    let lines: Vec<_> = (0..520)
        .map(|number| format!("user{number},User,team;staff"))
        .collect();
    let users = format!("login_name,real_name,groups\n{}", lines.join("\n"));
    site.directory
        .succeed(&["import", &site.directory.write_file("users.csv", &users)]);
    // A disabled member has no row, and so does not count.
    site.run("group add team ben");
    site.run("disable ben");
    let mut browser = Browser::default();
    browser.log_in(site.at(), "audrey").await;
    let summary = browser.open(site.at(), "/console/report").await;
    assert!(
        summary.body().contains(">521<") && !summary.body().contains("user0"),
        "{summary:?}"
    );

    let mut names = Vec::new();
    let mut path = "/console/report?app=payroll".to_owned();
    loop {
        let page = browser.open(site.at(), &path).await;
        let rows: Vec<_> = page.body().split("<bdi>user").skip(1).collect();
        assert!((1..=50).contains(&rows.len()), "{page:?}");
        names.extend(
            rows.iter()
                .map(|row| row.split('<').next().expect("a name").to_owned()),
        );
        let Some((before, _)) = page.body().split_once("\">Next page<") else {
            assert!(page.body().contains("521 of 521"), "{page:?}");
            break;
        };
        let (_, next) = before.rsplit_once('"').expect("a link");
        path = next.replace("&#38;", "&").replace("&amp;", "&");
    }
    assert_eq!(names.len(), 520);
    names.sort();
    names.dedup();
    assert_eq!(names.len(), 520);
    let forged = browser
        .open(site.at(), "/console/report?app=payroll&from=x&offset=9999")
        .await;
    assert!(forged.status().is_client_error(), "{forged:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_auditor_reads_reports_apps_and_exports_without_a_secret() {
    let site = Site::start().await;
    site.run("modify payroll --set webhook_address=https://hooks.example.org/hidden-path");
    let mut browser = Browser::default();
    browser.log_in(site.at(), "audrey").await;
    let payroll = site.fields("lookup payroll", "/id").remove(0);
    let mut seen = String::new();
    for (path, expected) in [
        ("report?app=payroll", "clerk"),
        ("report?app=payroll&since=2001-01-01T00:00", "gained"),
        ("report?since=2001-01-01T00:00&show=renewals", "gained"),
        ("report?show=privileged", "admin certificate"),
        ("events", "Export"),
        ("apps/all", "staff"),
        (&format!("accounts/{payroll}"), "hooks.example.org"),
        ("changes", "hooks.example.org"),
    ] {
        let page = browser.open(site.at(), &format!("/console/{path}")).await;
        assert!(
            page.status() == 200
                && page
                    .body()
                    .to_lowercase()
                    .contains(&expected.to_lowercase()),
            "{page:?}"
        );
        assert!(
            !page.body().contains("<b>") && !page.body().contains(">Undo"),
            "{page:?}"
        );
        seen += page.body();
    }
    let file = browser
        .open(site.at(), "/console/report?app=payroll&csv=yes")
        .await;
    assert!(
        file.body().contains("\nana,'=1+<b>Ana,app,payroll,"),
        "{file:?}"
    );

    for command in [
        "access",
        "app list",
        "app show payroll",
        "changes",
        "logins --all",
        "export --with groups",
    ] {
        let output = site.directory.run_as("audrey", PASSWORD, &words(command));
        assert!(output.status.success(), "{command}: {output:?}");
        seen += &String::from_utf8_lossy(&output.stdout);
    }
    let change = site
        .fields("modify ben --set title=Cook", "/revision")
        .remove(0);
    let reverted = site
        .directory
        .run_as("audrey", PASSWORD, &["revert", &change]);
    assert!(errors(&reverted).contains("user managers"), "{reverted:?}");
    let secret = site.payroll.0["client_secret"].as_str().expect("a secret");
    assert!(
        !seen.contains("hidden-path") && !seen.contains(secret),
        "{seen}"
    );

    let export = "export --with groups,factors,last-login";
    let exported = site.fields(
        export,
        "/login_name /groups /second_factors /last_login_day",
    );
    assert!(
        exported.contains(&"ana [team] [] ".to_owned()),
        "{exported:?}"
    );
    assert!(
        exported
            .iter()
            .any(|line| line.starts_with("audrey [auditors] [] 2")),
        "{exported:?}"
    );
    let file = site.directory.write_file("people.csv", &site.run(export));
    site.run("group remove team ana");
    site.run(&format!("import {file} --update"));
    assert_eq!(site.directory.groups_of("ana"), ["staff", "team"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_logins_of_all_servers_are_one_list_that_outlives_their_restart() {
    let mut directory = CliTestCluster::on_three().await;
    let password = directory.write_file("password", PASSWORD);
    for (server, name) in ["ana", "ben", "cleo"].into_iter().enumerate() {
        directory.succeed(&["create", name, name, "--password-file", &password]);
        Browser::default()
            .log_in(Server(&directory.cluster, server), name)
            .await;
    }
    assert!(
        !directory
            .run_as("ana", "wrong", &["lookup", "ana"])
            .status
            .success()
    );
    directory.erase("cleo");

    directory.cluster.stop_all().await.expect("stopped");
    directory.cluster.start_all().await.expect("started");

    let deadline = std::time::Instant::now() + std::time::Duration::from_secs(120);
    let all = loop {
        let listed: Value =
            serde_json::from_str(&directory.succeed(&words("logins --all --output json")))
                .expect("JSON");
        // A server replicates the failures that it has saved soon after its start.
        if !listed["logins"][2].is_null() {
            break listed["logins"].as_array().cloned().expect("a list");
        }
        assert!(std::time::Instant::now() < deadline, "{listed}");
    };
    let all: Vec<_> = all
        .iter()
        .map(|login| [&login["username"], &login["failure"]])
        .collect();
    let expected = serde_json::json!([["ana", "wrong_password"], ["ben", null], ["ana", null]]);
    assert_eq!(serde_json::json!(all), expected);
}
