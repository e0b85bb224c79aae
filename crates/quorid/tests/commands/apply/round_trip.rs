//! Tests that an export can be applied, and changes nothing, whatever `modify` has done to an app.

use quorid_directory::{
    AttributeSyntax, CALLS_API, LOGIN_NAME, OPEN_TO, Schema, SchemaAttribute, TOKEN_FORMAT,
    app_options::OPTIONS,
};
use rand::{RngExt as _, SeedableRng as _, rngs::StdRng, seq::IndexedRandom as _};

use crate::{
    apis::CLIENT_KEY,
    attributes::samples,
    directory::{CliTestCluster, words},
};

/// An app, an API, a machine, a SAML app and a plain service account.
const SERVICES: [&str; 5] = ["wiki", "orders", "reports", "crm", "backup"];

impl CliTestCluster {
    async fn with_services() -> Self {
        let (directory, file) = Self::for_file().await;
        directory.apply(&file, &[]);
        let more = "[[app]]\nname = 'reports'\ncalls = ['orders']\n\
                    [[app]]\nname = 'crm'\neverybody = true\nsaml_entity = 'urn:crm'\n\
                    redirect_uris = ['https://crm.example.org/acs']";
        directory.apply(&directory.write_file("more.toml", more), &[]);
        directory
    }

    #[track_caller]
    fn assert_export_changes_nothing(&self, context: &str) {
        let export = self.succeed(&["export", "--format", "toml"]);
        let file = self.write_file("export.toml", &export);
        let ended = self.run(&["apply", &file]);
        let differences = String::from_utf8_lossy(&ended.stdout);
        let notes = String::from_utf8_lossy(&ended.stderr);
        assert!(
            ended.status.success()
                && differences.is_empty()
                && !notes.contains("not in the file, but kept"),
            "{context}\n{differences}{notes}\n{export}"
        );
    }
}

/// A random option of `quorid modify` that edits an app option.
fn random_edit(random: &mut StdRng, rows: &[&SchemaAttribute]) -> String {
    let row = rows.choose(random).expect("an attribute");
    if random.random_ratio(1, 4) {
        return format!("--clear={}", row.name);
    }
    let values: Vec<_> = if row.number == CALLS_API {
        ["orders", "wiki", "ana"].map(str::to_owned).into()
    } else if row.number == OPEN_TO {
        ["everybody", "groups"].map(str::to_owned).into()
    } else if row.syntax == AttributeSyntax::Flag {
        ["true", "true", "false"].map(str::to_owned).into()
    } else {
        samples(row)
    };
    let verb = if row.values_max > 1 && random.random() {
        "add"
    } else {
        "set"
    };
    format!(
        "--{verb}={}={}",
        row.name,
        values.choose(random).expect("a value")
    )
}

async fn modify_at_random(seed: u64, rounds: usize) {
    let directory = CliTestCluster::with_services().await;
    let rows: Vec<_> = OPTIONS
        .iter()
        .map(|option| option.attribute)
        .chain([OPEN_TO, TOKEN_FORMAT])
        .filter(|attribute| *attribute != LOGIN_NAME)
        .filter_map(|attribute| Schema::builtin().by_number(attribute))
        .collect();
    let mut random = StdRng::seed_from_u64(seed);
    let mut log = format!("seed {seed}");
    let mut accepted = 0;
    let mut conflicts = 0;
    for _ in 0..rounds {
        for service in SERVICES {
            let edits: Vec<_> = (0..3).map(|_| random_edit(&mut random, &rows)).collect();
            let mut command = vec!["modify", service];
            command.extend(edits.iter().map(String::as_str));
            // The servers reject some edits, such as a second use of a unique value.
            let ended = directory.run(&command);
            if ended.status.success() {
                accepted += 1;
                log += &format!("\n{}", command.join(" "));
            }
            if String::from_utf8_lossy(&ended.stderr).contains(&format!("`{service}` ")) {
                conflicts += 1;
            }
        }
        directory.assert_export_changes_nothing(&log);
    }
    assert!(
        accepted > rounds * SERVICES.len() / 5 && conflicts > 0,
        "{log}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn an_export_changes_nothing_after_random_edits() {
    modify_at_random(1, 10).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "takes a minute: make long-tests"]
async fn an_export_changes_nothing_after_many_random_edits() {
    for seed in 2..6 {
        modify_at_random(seed, 20).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn modify_and_plans_reject_only_a_new_violation() {
    let directory = CliTestCluster::with_services().await;
    let run = |line: &str| {
        let ended = directory.run(&words(line));
        (
            ended.status.code(),
            String::from_utf8_lossy(&ended.stderr).into_owned(),
        )
    };
    let key = directory.write_file("key.pem", CLIENT_KEY);
    directory.succeed(&["app", "modify", "wiki", "--client-key", &key]);
    let violation = "cannot be public and have a client key";
    for (line, exit, part) in [
        ("app modify wiki --public", 2, violation),
        ("modify wiki --set public_client=true", 1, violation),
        ("app modify wiki --scope read", 2, "only APIs"),
        (
            "modify wiki --set saml_entity=urn:wiki",
            1,
            "both SAML and OAuth",
        ),
    ] {
        let (code, errors) = run(line);
        assert!(
            code == Some(exit) && errors.contains(part),
            "{line}: {errors}"
        );
    }
    assert_eq!(
        directory.lookup("wiki")["attributes"].get("public_client"),
        None
    );
    let key_option = format!("--set=client_key={CLIENT_KEY}");
    let create = [
        "service",
        "create",
        "old",
        "--set=redirect_uri=https://old.example.org/callback",
        "--set=open_to=groups",
        "--set=public_client=true",
        &key_option,
    ];
    assert_eq!(
        directory.refuse(&create),
        (Some(1), "SCHEMA_VIOLATION".to_owned())
    );
    // Only a migrated client can be created with a violation.
    directory.succeed(&[&create[..], &["--set=token_format=keycloak"]].concat());
    for line in [
        "app modify old --display-name Old",
        "modify old --set allows_registration=true --set open_to=everybody",
    ] {
        let (code, errors) = run(line);
        assert!(
            code == Some(0) && !errors.contains(violation),
            "{line}: {errors}"
        );
    }
    directory.assert_export_changes_nothing("an app with violations");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_file_cannot_add_a_contradiction() {
    let directory = CliTestCluster::with_services().await;
    let key = samples(Schema::builtin().by_name("client_key").expect("built in")).remove(0);
    let public_with_key = format!("public = true\nattributes = {{ client_key = '{key}' }}");
    for (keys, part) in [
        (public_with_key.as_str(), "cannot be public"),
        ("everybody = true\ngroups = ['staff']", "groups, not both"),
        (
            "registration = true\nconsent = false",
            "always asks for consent",
        ),
    ] {
        let entry =
            format!("[[app]]\nname = 'shop'\nredirect_uris = ['https://a.example/']\n{keys}");
        let file = directory.write_file("shop.toml", &entry);
        let ended = directory.run(&["apply", &file, "--dry-run"]);
        let errors = String::from_utf8_lossy(&ended.stderr);
        assert!(
            !ended.status.success() && errors.contains(part),
            "{keys}: {errors}"
        );
    }
}
