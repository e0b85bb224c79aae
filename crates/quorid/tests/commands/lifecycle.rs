//! Tests of joiners, movers and leavers on the command line.

use std::time::Duration;

use quorid_test_support::{app::CALLBACK, receiver::Receiver};
use serde_json::{Value, json};
use tokio::time::{Instant, sleep};

use crate::{directory::CliTestCluster, surface::outgoing::scim_app};

/// Runs a command, and returns the last line of its JSON.
fn run(directory: &CliTestCluster, command: &str) -> Value {
    let words: Vec<_> = command.split(' ').chain(["--output", "json"]).collect();
    let output = directory.succeed(&words);
    serde_json::from_str(output.lines().last().expect("a line")).expect("JSON")
}

fn assert_refused(directory: &CliTestCluster, command: &str, expected: &str) {
    let output = directory.run(&command.split(' ').collect::<Vec<_>>());
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(
        !output.status.success() && errors.contains(expected),
        "{command}: {errors}"
    );
}

/// A file of the users `p0`, `p1` and so on, who are all in Sales and in the group `lisbon`.
fn staff(count: usize) -> String {
    let lines: Vec<_> = (0..count)
        .map(|number| format!("p{number},P,e{number},Sales,lisbon\n"))
        .collect();
    format!(
        "login_name,real_name,employee_number,department,groups\n{}",
        lines.concat()
    )
}

/// Adds a column that has the same value in each line.
fn with_column(file: &str, name: &str, value: &str) -> String {
    file.replace('\n', &format!(",{value}\n"))
        .replacen(value, name, 1)
}

async fn wait_for_wiki(directory: &CliTestCluster, key: &str, count: u64) {
    let deadline = Instant::now() + Duration::from_secs(120);
    loop {
        let shown = run(directory, "provisioning show wiki");
        if shown[key] == count {
            return;
        }
        assert!(Instant::now() < deadline, "{key} is not {count}: {shown}");
        sleep(Duration::from_millis(50)).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rule_has_a_dry_run_and_a_threshold_and_its_members_reach_an_app() {
    let directory = CliTestCluster::start().await;
    let run = |command: &str| run(&directory, command);
    directory.set_up_sso();
    run(&format!(
        "import {}",
        directory.write_file("staff.csv", &staff(13))
    ));
    run("schema create floor");
    run("group create sales");
    assert_eq!(
        run("group rule sales department=Sales --dry-run")["joining"][0],
        "p0"
    );
    assert_eq!(directory.groups_of("p0"), ["lisbon"]);
    run("group rule sales department=Sales");
    assert_eq!(directory.groups_of("p0"), ["lisbon", "sales"]);
    assert_refused(
        &directory,
        "group rule sales phone=112",
        "`phone` cannot be in a rule",
    );
    assert_refused(
        &directory,
        "group rule sales department=Slaes --approve 12",
        "--approve 13",
    );
    assert_refused(&directory, "group remove sales p0", "rule decides");

    let receiver = Receiver::listen(scim_app()).await;
    let token = directory.write_file("token", "the-token-of-the-wiki");
    run(&format!(
        "app create wiki --redirect-uri {CALLBACK} --group sales"
    ));
    run(&format!(
        "provisioning create wiki --scim {} --secret-file {token}",
        receiver.url
    ));
    wait_for_wiki(&directory, "accounts", 13).await;
    run("modify p0 --set department=Support");
    wait_for_wiki(&directory, "accounts", 12).await;
    assert!(
        directory
            .succeed(&["history", "p0"])
            .contains("left group sales")
    );

    run("group modify sales --set member_rule=floor=3");
    wait_for_wiki(&directory, "held_deactivations", 12).await;
    run("modify p0 --set floor=3");
    assert_eq!(run("group rule sales floor=3")["joining"], json!([]));
    assert_eq!(run("group rule sales --clear")["staying"], 1);
    run("group remove sales p0");
}

fn sync_command(directory: &CliTestCluster, content: &str) -> String {
    format!(
        "import {} --sync hr",
        directory.write_file("staff.csv", content)
    )
}

#[tokio::test(flavor = "multi_thread")]
async fn a_synchronised_file_moves_and_disables_only_its_own_users() {
    let directory = CliTestCluster::start().await;
    let run = |command: &str| run(&directory, command);
    let is_disabled = |name| directory.lookup(name)["disabled"] == true;
    run("group create sales --set member_rule=department=Sales");
    run(&sync_command(&directory, &staff(4)));
    run("create guest Guest");
    run("group add lisbon guest");
    run("group create choir --member p0");
    run("disable p2");

    let later = sync_command(
        &directory,
        &staff(2).replace("p0,P,e0,Sales,lisbon", "ana,P,e0,,porto"),
    );
    let dry_run = format!("{later} --approve 3 --dry-run");
    let listed = directory.succeed(&dry_run.split(' ').collect::<Vec<_>>());
    assert!(
        listed.contains("p0: remove from lisbon, remove from sales")
            && listed.contains("p3: disable"),
        "{listed}"
    );
    assert!(
        listed.contains(" 1 unchanged") && !listed.contains("(p1)"),
        "{listed}"
    );
    assert!(!is_disabled("p3"));
    run(&format!("{later} --approve 3"));
    assert_eq!(directory.groups_of("ana"), ["choir", "porto"]);
    assert_eq!(directory.groups_of("guest"), ["lisbon"]);
    assert_eq!(["p1", "p3", "guest"].map(is_disabled), [false, true, false]);
    assert_eq!(run(&later)["unchanged"], 2);

    run(&sync_command(&directory, &staff(4)));
    assert_eq!(["p2", "p3"].map(is_disabled), [true, false]);
    assert_eq!(directory.groups_of("p0"), ["choir", "lisbon", "sales"]);

    // In a group of another owner, the source removes only the members that it has added.
    run("group create finance --set managed_by=git --member p1");
    run(&sync_command(
        &directory,
        &staff(4).replace("lisbon", "lisbon;finance"),
    ));
    assert_eq!(directory.groups_of("p3"), ["finance", "lisbon", "sales"]);
    run(&format!(
        "{} --approve 3",
        sync_command(&directory, &staff(4))
    ));
    assert_eq!(directory.groups_of("p3"), ["lisbon", "sales"]);
    assert_eq!(directory.groups_of("p1"), ["finance", "lisbon", "sales"]);

    // A bad value keeps neither a leaver nor a mover.
    let bad = with_column(
        &with_column(&staff(4), "mail", "no address"),
        "active",
        "true",
    )
    .replace("p0,P,e0,Sales", "p0,P,e0,")
    .replace(
        "p1,P,e1,Sales,lisbon,no address,true",
        "guest,P,e1,Sales,lisbon,,false",
    );
    let output = directory.run(
        &sync_command(&directory, &bad)
            .split(' ')
            .collect::<Vec<_>>(),
    );
    assert_eq!(output.status.code(), Some(7), "{output:?}");
    assert!(is_disabled("p1"));
    assert_eq!(directory.groups_of("p0"), ["choir", "lisbon"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_last_field_that_may_be_cut_off_lets_nobody_in() {
    let directory = CliTestCluster::start().await;
    let sync = |row: &str| {
        let content = format!("real_name,login_name,employee_number,expires\nAna,{row}");
        let command = sync_command(&directory, &content);
        let output = directory.run(&command.split(' ').collect::<Vec<_>>());
        let is_expiring = directory
            .succeed(&["user", "show", "ana"])
            .contains("2020-01-01");
        (output.status.success(), is_expiring)
    };
    assert_eq!(sync("ana,e1,2099-01-01"), (true, false));
    assert_eq!(sync("ana,e1,2020-01-01"), (true, true));

    assert_eq!(sync("ana,e1,"), (false, true));
    assert_eq!(sync("ana,e1,\n"), (true, false));

    for (groups, expected) in [("hr-auditors", "hr-auditors"), ("hr", ""), ("hr\n", "hr")] {
        let content = format!("login_name,employee_number,groups\nana,e1,{groups}");
        let command = sync_command(&directory, &content);
        directory.run(&command.split(' ').collect::<Vec<_>>());
        assert_eq!(directory.groups_of("ana").concat(), expected);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_denied_username_costs_neither_the_row_nor_references_to_its_holder() {
    let directory = CliTestCluster::start().await;
    run(
        &directory,
        "create kim Kim --set login_alias=kim@corp.example",
    );
    let header = "real_name,login_name,employee_number,manager,title";
    for rows in [
        "A,ana,e1,,\nB,bob,e2,,\nC,cy,e3,,\n",
        "A,bob,e1,,\nB,bob,e2,,\nC,kim@corp.example,e3,bob,Buyer\n",
    ] {
        let command = sync_command(&directory, &format!("{header}\n{rows}"));
        directory.run(&command.split(' ').collect::<Vec<_>>());
    }

    let shown = directory.succeed(&["user", "show", "cy"]);
    assert!(shown.contains("Buyer") && shown.contains("bob"), "{shown}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_damaged_file_is_not_synchronised() {
    let directory = CliTestCluster::start().await;
    let whole = staff(5);
    run(
        &directory,
        "group create sales --set member_rule=department=Sales",
    );
    run(
        &directory,
        "create kim Kim --set managed_by=keycloak:office",
    );
    run(&directory, &sync_command(&directory, &whole));
    let before = directory.succeed(&["changes", "--since", "0"]);
    for (content, expected) in [
        (String::new(), "ends before"),
        (staff(0), "lists no users"),
        (staff(2), "--approve 3"),
        (whole[..whole.len() - 10].to_owned(), "cut off"),
        (whole.replace("Sales", ""), "--approve 5"),
        (whole.replace("lisbon", ""), "--approve 5"),
        (whole.replace("p4,P", "p4,P,Q"), "line 6"),
        (whole.replace("e4", "e3"), "has the same user"),
        (format!("{whole}p4,P,e9,,\n"), "different employee number"),
        (format!("{whole}kim,Kim,,,\n"), "managed by keycloak:office"),
        (whole.replace("e4,Sales,lisbon", "e4"), "3 of 5 fields"),
        (whole.replace("p4,P,e4", ",P,"), "line 6"),
        (
            format!("{whole}n1,N,e7,,\nn2,N,e7,,\n"),
            "the same employee number",
        ),
        (
            format!("{whole}sam,S,e7,,\nsam,T,e8,,\n"),
            "the same username",
        ),
        (with_column(&whole, "expires", "2020-01-01"), "--approve 5"),
        (
            with_column(&whole, "valid_from", "2999-01-01"),
            "--approve 5",
        ),
    ] {
        assert_refused(&directory, &sync_command(&directory, &content), expected);
    }
    assert_eq!(directory.succeed(&["changes", "--since", "0"]), before);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_synchronised_file_gives_no_existing_account_a_role_and_takes_none_unasked() {
    let directory = CliTestCluster::start().await;
    let run = |command: &str| run(&directory, command);
    run("group create it --set role=operator --set member_rule=department=IT");
    run("group create desk --set role=help_desk");
    let prepared = run("create prepared P --set employee_number=e9");
    run(&format!(
        "group create reports --set member_rule=manager={}",
        prepared["id"].as_str().expect("an id")
    ));
    let document = directory.write_file(
        "site.toml",
        &directory.succeed(&["export", "--format", "toml"]),
    );
    let whole = format!("{}boss,B,e8,IT,\n", staff(3));
    let with_manager = |name| with_column(&whole, "manager", name);
    run(&sync_command(&directory, &with_manager("prepared")));
    assert_eq!(directory.groups_of("boss"), ["it", "reports"]);
    for (content, expected) in [
        (
            format!("{whole}otto,O,e9,IT,\n"),
            "`prepared` would join the privileged group `it`",
        ),
        (
            format!("{whole}prepared,P,,,Desk\n"),
            "`prepared` would join",
        ),
        (
            format!("{whole}nina,N,e7,,desk\n"),
            "a new account would join",
        ),
        (staff(3), "`boss` would lose a role"),
        (whole.replace("IT", "Sales"), "`boss` would lose a role"),
        (with_manager("p0"), "--approve 4"),
    ] {
        assert_refused(&directory, &sync_command(&directory, &content), expected);
    }
    directory.succeed(&["apply", &document]);

    // The new manager does not exist, so p0 keeps the one that the rule names.
    let rule = format!(
        "member_rule=department=Legal and manager={}",
        prepared["id"].as_str().expect("an id")
    );
    directory.succeed(&[
        "group",
        "create",
        "legal",
        "--set",
        "role=operator",
        "--set",
        &rule,
    ]);
    let moved =
        with_manager("prepared").replace("e0,Sales,lisbon,prepared", "e0,Legal,lisbon,gone");
    let output = directory.run(
        &sync_command(&directory, &moved)
            .split(' ')
            .collect::<Vec<_>>(),
    );
    assert!(
        format!("{output:?}").contains("`p0` would join the privileged group `legal`"),
        "{output:?}"
    );
    assert_eq!(directory.groups_of("p0"), ["lisbon", "reports"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leaver_whose_end_alone_would_give_a_role_is_disabled_until_her_line_is_written() {
    let directory = CliTestCluster::start().await;
    run(&directory, &sync_command(&directory, &staff(1)));
    let rule = "member_rule=department=Sales and expires=*";
    directory.succeed(&[
        "group",
        "create",
        "interim",
        "--set",
        "role=operator",
        "--set",
        rule,
    ]);

    let left = with_column(&staff(1).replace("Sales", "Legal"), "expires", "2020-01-01");
    run(&directory, &sync_command(&directory, &left));

    let account = directory.succeed(&["lookup", "p0"]);
    assert!(
        account.contains("2020-01-01") && !account.contains("absent"),
        "{account}"
    );
    let history = directory.succeed(&["history", "p0"]);
    assert!(
        history.contains("disabled") && !history.contains("interim"),
        "{history}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn no_file_enables_a_user_unasked() {
    let directory = CliTestCluster::start().await;
    let run = |command: &str| run(&directory, command);
    let is_disabled = |name| directory.lookup(name)["disabled"] == true;
    let sync = |rows| sync_command(&directory, &format!("login_name,real_name,active\n{rows}"));
    run(&sync("ana,A,true\nben,B,true\nboss,C,true\n"));
    run("group create admins --set role=operator --member boss");
    run(&format!(
        "{} --approve 2",
        sync("ana,A,false\nben,B,true\nboss,C,false\n")
    ));

    // The admin's return waits, and nothing else does.
    let rehire = sync("ana,A,true\nboss,C,true\n");
    assert_refused(&directory, &rehire, "--approve 2");
    assert_eq!(["ana", "ben", "boss"].map(is_disabled), [false, true, true]);
    assert_eq!(
        run(&format!("{rehire} --approve 1"))["enabled"],
        json!(["boss"])
    );
    assert!(!is_disabled("boss"));

    run("disable ana");
    for (column, value) in [
        ("active", "true"),
        ("disabled", "false"),
        ("holds", "script"),
    ] {
        let old = format!("login_name,title,{column}\nana,{column},{value}\nben,Clerk,{value}\n");
        run(&format!(
            "import {} --update",
            directory.write_file("old.csv", &old)
        ));
        let [ana, ben] = ["ana", "ben"].map(|name| directory.lookup(name)["attributes"].clone());
        assert_eq!(ana["title"], column);
        assert_eq!(["ana", "ben"].map(is_disabled), [true, true], "{column}");
        assert!(ben["holds"].to_string().contains("import:hr"), "{ben}");
    }
    assert!(
        directory.lookup("ana")["attributes"]["holds"]
            .to_string()
            .contains("manual")
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn terminations_apply_despite_bad_rows_and_rehires_are_listed() {
    let directory = CliTestCluster::start().await;
    let run = |command: &str| run(&directory, command);
    let is_disabled = |name| directory.lookup(name)["disabled"] == true;
    let sync = |content: &str| {
        let output = directory.run(
            &sync_command(&directory, content)
                .split(' ')
                .collect::<Vec<_>>(),
        );
        (output.status.code(), format!("{output:?}"))
    };
    let file = |rows: &[&str]| {
        let header = "login_name,real_name,employee_number,active,expires";
        format!("{header}\n{}\n", rows.join("\n"))
    };
    let [ana, ben, cy, boss] = [
        "ana,A,1,true,",
        "ben,B,2,true,",
        "cy,C,3,true,",
        "boss,D,4,true,",
    ];
    let ana_left = "ana,A,1,false,2020-01-01";
    run(&sync_command(&directory, &file(&[ana, ben, cy, boss])));
    run("group create admins --set role=operator --member boss");

    // A row with neither a username nor a number could be that of the missing ben.
    let (code, said) = sync(&file(&[ana_left, cy, boss, ",N,,true,"]));
    assert_eq!(code, Some(2), "{said}");
    assert_eq!(["ana", "ben"].map(is_disabled), [true, false]);

    // The missing admin needs approval, and the termination does not wait for it.
    let (code, said) = sync(&file(&[ana_left, "ben,B,2,false,", cy]));
    assert!(
        code == Some(2) && said.contains("`boss` would lose a role"),
        "{said}"
    );
    assert_eq!(["ben", "boss"].map(is_disabled), [true, false]);

    run("disable cy");
    let all = sync_command(&directory, &file(&[ana, ben, cy, boss]));
    assert_eq!(
        run(&format!("{all} --dry-run"))["enabled"],
        json!(["ana", "ben"])
    );
    let (code, said) = sync(&file(&[ana, ben, cy, boss]));
    assert!(code == Some(0) && said.contains("ana: enable"), "{said}");
    assert!(said.contains("(cy): the user stays disabled"), "{said}");
    assert_eq!(["ana", "ben", "cy"].map(is_disabled), [false, false, true]);
    assert!(directory.lookup("ana")["attributes"]["expires"].is_null());

    // An admin's hold outlasts the source's.
    run("disable ben");
    run(&sync_command(
        &directory,
        &file(&[ana, "ben,B,2,false,", cy, boss]),
    ));
    assert_eq!(
        run(&sync_command(&directory, &file(&[ana, ben, cy, boss])))["enabled"],
        json!([])
    );
    assert!(is_disabled("ben"));

    run("delete ana");
    let with_deleted = sync_command(&directory, &file(&[ana_left, ben, cy, boss]));
    assert_eq!(run(&with_deleted)["skipped"], 1);

    let json = |title: &str| {
        let row = format!(r#"{{"login_name": "eve", "real_name": "E", "title": {title}}}"#);
        let path = directory.write_file("staff.jsonl", &format!("{row}\n"));
        run(&format!("import {path} --sync json"));
        directory.lookup("eve")["attributes"]["title"].clone()
    };
    assert_eq!(
        [json(r#""Boss""#), json("null")],
        [json!("Boss"), Value::Null]
    );
}
