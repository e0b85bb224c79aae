//! Tests of email addresses as arguments, and of the attribute spellings `email`, `username` and
//! `full_name`.

use serde_json::json;

use crate::directory::{CliTestCluster, words};

async fn with_ana() -> CliTestCluster {
    let directory = CliTestCluster::start().await;
    directory.succeed(&words("user create ana Ana --set email=ana@example.org"));
    directory
}

#[tokio::test(flavor = "multi_thread")]
async fn commands_take_an_email_address_for_a_user() {
    let directory = with_ana().await;
    directory.set_up_sso();
    let run = |line: &str| directory.succeed(&words(line));
    run("app create wiki --redirect-uri https://wiki.example.org/back --everybody");

    run("group create staff --member ANA@example.org");
    assert_eq!(directory.groups_of("ana"), ["staff"]);
    run("group remove staff ana@example.org");
    assert_eq!(directory.groups_of("ana"), [""; 0]);
    run("group add staff ana@example.org --for 1h");
    assert_eq!(directory.groups_of("ana"), ["staff"]);
    for line in [
        "user show ana@example.org",
        "user modify ana@example.org --set title=Head",
        "history ana@example.org",
        "access ana@example.org",
        "app preview wiki ana@example.org",
        "logins ana@example.org",
        "mfa list ana@example.org",
        "password-link ana@example.org",
        "provider links ana@example.org",
        "provisioning status ana@example.org",
        "token create ana@example.org",
        "token list ana@example.org",
        "token revoke --all ana@example.org",
        "user enable ana@example.org",
        "user disable ana@example.org",
    ] {
        run(line);
    }
    assert_eq!(
        run("user list --where disabled=true"),
        "USERNAME  FULL NAME  EMAIL            STATUS\nana       Ana        ana@example.org  disabled\n"
    );

    run("user create Zoe Zoe");
    run("user create abe Abe");
    let users = run("user list");
    let names = users.lines().filter_map(|row| row.split(' ').next());
    assert!(names.eq(["USERNAME", "abe", "ana", "zoe"]), "{users}");

    run("group modify staff --set role=admin");
    let staff = run("group show staff");
    let mut rows = staff.lines();
    assert!(
        rows.any(|row| row.split_whitespace().eq(["role", "admin"])),
        "{staff}"
    );
    assert!(run("history group:staff").contains("\n  role: admin\n"));
    assert_eq!(
        directory.group("staff")["attributes"]["role"],
        json!(["admin"])
    );
    for object in ["user modify ana", "group modify staff"] {
        let output = directory.run(&words(&format!("{object} --set description=")));
        let errors = String::from_utf8_lossy(&output.stderr);
        assert!(errors.contains("--clear description"), "{errors}");
    }
    run("user delete ana@example.org");
    let (code, _) = directory.refuse(&words("user disable ana@example.org"));
    assert_eq!(code, Some(3));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_username_wins_over_another_users_email_address() {
    let directory = with_ana().await;
    directory.succeed(&words("user create ana@example.org Other"));

    directory.succeed(&words("user disable ana@example.org"));

    let disabled = directory.succeed(&words("get users --where disabled=true"));
    assert_eq!(disabled, "ana@example.org\n");
}

#[tokio::test(flavor = "multi_thread")]
async fn commands_that_authenticate_a_name_take_no_email_address() {
    let directory = with_ana().await;
    let password = directory.write_file("password", "four words of her own");
    directory.succeed(&["modify", "ana", "--new-password-file", &password]);

    for (name, is_accepted) in [("ana", true), ("ana@example.org", false)] {
        let checked = directory.run(&["check-password", name, "--password-file", &password]);
        assert_eq!(checked.status.success(), is_accepted, "{checked:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_custom_attribute_keeps_a_name_that_is_also_a_spelling() {
    let directory = with_ana().await;
    let run = |line: &str| directory.succeed(&words(line));
    for condition in ["email=ana@example.org", "username=ana", "full_name=Ana"] {
        assert_eq!(run(&format!("get users --where {condition}")), "ana\n");
    }
    // Users can choose their addresses at an identity provider.
    run("group create staff");
    let rule = directory.run(&words("group rule staff email=*"));
    let errors = String::from_utf8_lossy(&rule.stderr);
    assert!(errors.contains("`email` cannot be in a rule"), "{errors}");
    directory.refuse(&words("group create all --set member_rule=email=*"));
    run("service create wiki --set claim=contact=email --set subject=username");
    run("service modify wiki --set mapped_claim=person.name={first:full_name}");

    run("schema create email");
    run("user modify ana --set email=private");

    let attributes = &directory.lookup("ana")["attributes"];
    assert_eq!(attributes["mail"], json!(["ana@example.org"]));
    assert_eq!(attributes["email"], "private");
    assert_eq!(run("get users --where email=ana@example.org"), "");

    for (command, key) in [("schema list", "name"), ("history ana", "attribute")] {
        let json = run(&format!("{command} --output json"));
        for name in ["username", "mail", "email"] {
            assert!(
                json.contains(&format!(r#""{key}":"{name}""#)),
                "{name}: {json}"
            );
        }
    }

    // The earlier claim keeps its meaning.
    run("service modify wiki --add claim=private=email");
    let wiki = &directory.lookup("wiki")["attributes"];
    assert_eq!(wiki["claim"], json!(["contact=mail", "private=email"]));
    assert_eq!(
        wiki["mapped_claim"],
        json!(["person.name={first:real_name}"])
    );
    assert_eq!(wiki["subject"], "login_name");
    run("service modify wiki --set api_address=urn:wiki --set open_to=everybody");
    let app: serde_json::Value =
        serde_json::from_str(&run("app show wiki --output json")).expect("JSON");
    assert_eq!(
        app["claims"],
        json!({"contact": "mail", "private": "email"})
    );
    assert_eq!(app["subject"], "username");
}

#[tokio::test(flavor = "multi_thread")]
async fn files_and_mappings_take_the_standard_names() {
    let directory = with_ana().await;
    directory.set_up_sso();
    let text = "[[service]]\nname = 'backup'\nattributes = { email = 'backup@example.org' }\n\
                [[app]]\nname = 'wiki'\nredirect_uris = ['https://wiki.example.org/back']\n\
                everybody = true\nsubject = 'email'\nclaims = { contact = 'email' }\n";
    let file = directory.write_file("site.toml", text);
    directory.succeed(&["apply", &file]);
    directory.succeed(&["apply", &file, "--check"]);
    assert_eq!(
        directory.lookup("wiki")["attributes"]["claim"],
        json!(["contact=mail"])
    );
    let found = directory.lookup("backup");
    assert_eq!(found["attributes"]["email"], json!(["backup@example.org"]));

    let file = directory.write_file("users.csv", "A,B,C\nben,Ben Okri,ben@example.org\n");
    let mut import = words("import --map A=username --map B=full_name --map C=email");
    import.push(&file);
    directory.succeed(&import);
    let ben = directory.lookup("ben");
    assert_eq!(ben["full_name"], "Ben Okri");
    assert_eq!(ben["email"], "ben@example.org");

    directory.succeed(&words("schema create badge --changed-by admin"));
}
