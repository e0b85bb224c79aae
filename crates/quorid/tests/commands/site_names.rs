//! Tests of a site whose attributes have the names of built-in ones.

use quorid_directory::Schema;
use serde_json::{Value, json};

use crate::directory::CliTestCluster;

fn run(directory: &CliTestCluster, command: &str) -> String {
    directory.succeed(&command.split(' ').collect::<Vec<_>>())
}

/// Adds an attribute for every name that a built-in one yields, and returns the names.
fn take_names(directory: &CliTestCluster) -> Vec<&'static str> {
    let rows = Schema::builtin()
        .rows()
        .iter()
        .filter(|row| row.number.yields_name());
    let names: Vec<_> = rows.map(|row| &*row.name).collect();
    for name in &names {
        let output = directory.run(&["schema", "create", name, "--of", "accounts,groups"]);
        let errors = String::from_utf8_lossy(&output.stderr);
        assert!(
            output.status.success() && errors.contains(&format!("quorid_{name}")),
            "{errors}"
        );
    }
    names
}

#[tokio::test(flavor = "multi_thread")]
async fn attributes_of_the_site_keep_their_names_in_searches_and_files() {
    let directory = CliTestCluster::start().await;
    let mut names = take_names(&directory);
    // Imports know these as other names of columns.
    for name in ["email", "status", "active", "groups"] {
        directory.succeed(&["schema", "create", name]);
        names.push(name);
    }
    let values: String = names
        .iter()
        .map(|name| format!(" --set {name}=ours"))
        .collect();
    run(&directory, &format!("create ana Ana{values}"));
    // A filter has a limited number of conditions.
    let filters: Vec<_> = names
        .chunks(16)
        .map(|chunk| chunk.join("=ours and ") + "=ours")
        .collect();
    for format in ["csv", "jsonl", "ldif"] {
        let exported = directory.succeed(&["export", "--format", format]);
        let file = directory.write_file(&format!("people.{format}"), &exported);
        directory.erase("ana");
        directory.succeed(&["import", &file]);
        for filter in &filters {
            assert_eq!(
                directory.succeed(&["get", "users", "--where", filter]),
                "ana\n",
                "{format}"
            );
        }
    }

    run(&directory, "schema create quoridopensapp --of groups");
    let file = directory.write_file("groups.csv", "group_name,quoridopensapp\nstaff,ours\n");
    directory.succeed(&["group", "import", &file]);
    assert!(run(&directory, "get groups --output json").contains("ours"));
}

#[tokio::test(flavor = "multi_thread")]
async fn commands_for_apps_and_factors_use_the_built_in_attributes() {
    let directory = CliTestCluster::start().await;
    let names = take_names(&directory);
    let values: String = names
        .iter()
        .map(|name| format!(" --set {name}=true"))
        .collect();
    let add = "app create git --preset gitea --url https://git.example.org --group staff";
    for command in [
        "sso init https://id.example.org",
        &format!("create ana Ana{values}"),
        "create ben Ben",
        &format!("service create other{values}"),
        &format!("group create staff{values}"),
        "group add staff ana",
        add,
    ] {
        run(&directory, command);
    }
    let json = |command: &str| -> Value {
        serde_json::from_str(&run(&directory, &format!("{command} --output json")))
            .expect("one object")
    };
    let required = json("mfa require --app git --yes");
    assert_eq!(
        required["impact"]["users"],
        json!([{"username": "ana", "has_mfa": false}])
    );
    let stored = &directory.lookup("git")["attributes"];
    assert_eq!(stored["quorid_needs_second_factor"], true);
    assert!(names.iter().all(|name| stored[name].is_null()), "{stored}");

    run(&directory, &format!("modify git{values}"));
    assert_eq!(json(add)["outcome"], "unchanged");
    for app in [json("app list"), json("app show git")] {
        assert_eq!(
            json!([app["display_name"], app["public"], app["groups"]]),
            json!(["Gitea", false, ["staff"]])
        );
    }
}
