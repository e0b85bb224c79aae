use super::*;

#[test]
fn toml_and_json_describe_the_same_apps_with_their_lines() {
    let toml =
        "\n[[app]]\nname = \"gitea\"\nurl = \"https://git.example.org\"\ngroups = [\"dev\"]\n";
    let json = " {\"app\": [\n{\"name\": \"gitea\", \"url\": \"https://git.example.org\", \"groups\": [\"dev\"]}]}";
    let [toml, json] =
        [toml, json].map(|text| Document::parse(text, "f").expect("valid").app.remove(0));
    assert_eq!(toml.value, json.value);
    assert_eq!(toml.value.group_names().collect::<Vec<_>>(), ["dev"]);
    assert_eq!([toml.place, json.place], ["f, line 2: app `gitea`"; 2]);
}

#[test]
fn unknown_keys_missing_names_and_repeated_apps_are_refused() {
    for (text, part) in [
        (
            "[[app]]\nname = \"a\"\nredirect_uri = \"https://a.example\"\n",
            "line 3: invalid TOML: unknown field `redirect_uri`",
        ),
        ("[[app]]\nname = \"a\"\npkce = 1\n", "line 3"),
        ("[[app]]\nname = \"a\"\npkc = true\n", "`pkce`"),
        (
            r#"{"app": [{"name": "a", "pkce": true, "pkce": false}]}"#,
            "duplicate field `pkce`",
        ),
        ("[[app]]\nurl = \"https://a.example\"\n", "name"),
        (
            "[[app]]\nname = \"a\"\n[[app]]\nname = \"A\"\n",
            "line 3: app `A`: this name appears twice",
        ),
        (
            "[[app]]\nname = \"a\"\n[[service]]\nname = \"a\"\n",
            "twice",
        ),
        ("[[app]]\nname = \"a\"\nscopes = [\"read\"]\n", "map"),
        ("[settings]\nhistory = 1.5\n", "a whole number"),
        ("managed_by = \"\"\n", "needs a name"),
        ("managed_by = \"keycloak:office\"\n", "needs a name"),
        ("{\"app\": {}}", "JSON"),
        ("// our apps\n{\"app\": []}", "invalid JSON"),
        ("name,url\n", "TOML"),
        ("", "app"),
    ] {
        let failure = Document::parse(text, "f").expect_err("refused");
        assert!(
            failure.message.contains(part),
            "{text}: {}",
            failure.message
        );
    }
}

#[test]
fn the_surface_of_the_file_is_the_committed_schema() {
    let generator = schemars::generate::SchemaSettings::draft07().into_generator();
    let schema = format!(
        "{:#}\n",
        generator.into_root_schema_for::<Document>().as_value()
    );
    if std::env::var_os("UPDATE_SURFACE").is_some() {
        std::fs::write(
            concat!(env!("CARGO_MANIFEST_DIR"), "/src/document/schema.json"),
            schema,
        )
        .expect("written");
    } else {
        assert!(schema == crate::document::SCHEMA, "run `make surface`");
    }
}
