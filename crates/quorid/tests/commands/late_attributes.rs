//! New built-in attributes change neither what an import skips nor the positions of an export's
//! columns.

use quorid_directory::{GROUP_NAME, ObjectKind, Schema, SchemaAttribute};
use quorid_formats::{
    attributes,
    columns::{ImportColumnRules, mapping},
    groups::GroupFileColumns,
    lines::ImportLineParser,
};
use serde_json::{Value, json};

use crate::directory::CliTestCluster;

/// The attributes of version 0.3.0, except for common words.
fn is_always_read(attribute: &SchemaAttribute) -> bool {
    attribute.number.0 <= 73
        && !["claim", "managed_by", "subject", "workload"].contains(&&*attribute.name)
}

fn rules(maps: &[&str]) -> ImportColumnRules<'static> {
    let maps = maps.iter().map(|text| mapping(text).expect("a mapping"));
    let rules = ImportColumnRules::new(Schema::builtin(), maps.collect(), Vec::new(), true);
    rules.expect("valid options").ignoring_others(true)
}

fn cells(header: &str) -> Vec<String> {
    header.split(',').map(str::to_owned).collect()
}

fn spellings(name: &str) -> [String; 3] {
    [
        name.to_owned(),
        name.replace('_', "").to_uppercase(),
        name.replace('_', " "),
    ]
}

fn skipped_columns(header: &str, rules: &ImportColumnRules<'_>) -> Vec<String> {
    rules.of_header(&cells(header)).expect(header);
    rules.ignored_others()
}

fn skipped_keys(object: &Value) -> Vec<String> {
    let rules = rules(&[]);
    // Only the keys matter, not whether the account is valid.
    drop(rules.of_json(object.to_string().as_bytes()).expect("JSON"));
    rules.ignored_others()
}

#[test]
fn only_an_export_or_a_mapping_gives_accounts_a_late_attribute() {
    for attribute in attributes(Schema::builtin()) {
        let name = &*attribute.name;
        let skipped = |column: &str| {
            (!is_always_read(attribute))
                .then(|| column.to_owned())
                .into_iter()
                .collect::<Vec<_>>()
        };
        for column in &spellings(name) {
            let header = format!("id,{column}");
            assert_eq!(skipped_columns(&header, &rules(&[])), skipped(column));
            assert_eq!(skipped_keys(&json!({column: "x"})), skipped(column));
            assert_eq!(
                skipped_columns(&header, &rules(&[&format!("{column}={name}")])),
                [""; 0]
            );
            assert!(
                rules(&[])
                    .ignoring_others(false)
                    .of_header(&cells(&header))
                    .is_ok(),
                "{column}"
            );
        }
        assert_eq!(
            skipped_keys(&json!({"attributes": {name: "x"}})),
            skipped(name)
        );

        assert_eq!(
            skipped_columns(&format!("{name},id,has_password,etag"), &rules(&[])),
            [""; 0]
        );
        let exported = json!({"attributes": {name: "x"}, "has_password": false, "etag": "7"});
        assert_eq!(skipped_keys(&exported), [""; 0]);
    }
}

#[test]
fn only_an_export_gives_groups_a_late_attribute() {
    let is_read = |header: String| {
        let columns = GroupFileColumns(rules(&[]));
        columns.of_header(&cells(&header)).expect(&header);
        columns.0.ignored_others().is_empty()
    };
    let rows = Schema::builtin().rows().iter();
    for attribute in
        rows.filter(|row| row.kinds.contains(&ObjectKind::Group) && row.number != GROUP_NAME)
    {
        let name = &attribute.name;
        for column in spellings(name) {
            assert_eq!(
                is_read(format!("group_name,{column}")),
                is_always_read(attribute),
                "{column}"
            );
        }
        assert!(
            is_read(format!("group_name,{name},member_groups,id")),
            "{name}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn foreign_columns_are_skipped_and_exports_are_imported_whole() {
    let directory = CliTestCluster::start().await;
    let teachers = directory.write_file(
        "teachers.csv",
        "login_name,real_name,subject\nana,Ana,Biology\n",
    );
    directory.succeed(&["import", &teachers, "--ignore-others"]);
    assert_eq!(directory.lookup("ana")["attributes"], json!({}));
    let groups = directory.write_file("groups.csv", "group_name,ManagedBy\nsales,CN=Ana\n");
    directory.succeed(&["group", "import", &groups, "--ignore-others"]);
    assert_eq!(directory.group("sales")["attributes"], json!({}));

    directory.succeed(&[
        "modify",
        "ana",
        "--set",
        "managed_by=git",
        "--set",
        "confirmed_login_name=ana",
    ]);
    directory.succeed(&["group", "modify", "sales", "--set", "managed_by=git"]);
    let values = || {
        [directory.lookup("ana"), directory.group("sales")]
            .map(|mut object| object["attributes"].take())
    };
    let before = values();
    for format in ["csv", "jsonl"] {
        let accounts = directory.write_file(
            "accounts",
            &directory.succeed(&["export", "--format", format]),
        );
        let groups = directory.write_file(
            "groups",
            &directory.succeed(&["group", "export", "--format", format]),
        );
        directory.erase("ana");
        directory.erase_group("sales");
        directory.succeed(&["import", &accounts, "--ignore-others"]);
        directory.succeed(&["group", "import", &groups, "--ignore-others"]);
        assert_eq!(values(), before, "{format}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_custom_attribute_of_a_similar_name_keeps_its_column() {
    let directory = CliTestCluster::start().await;
    directory.succeed(&["schema", "create", "managedby", "--of", "accounts,groups"]);
    let accounts = directory.write_file(
        "accounts.csv",
        "login_name,real_name,Managed By\nana,Ana,Ben\n",
    );
    let groups = directory.write_file("groups.csv", "group_name,Managed By\nsales,Ben\n");
    directory.succeed(&["import", &accounts]);
    directory.succeed(&["group", "import", &groups]);
    for object in [directory.lookup("ana"), directory.group("sales")] {
        assert_eq!(object["attributes"], json!({"managedby": "Ben"}));
    }
}
