//! Tests that import password hashes of other programs, log in with the passwords, and replace the
//! hashes at the first login.

use crate::{
    directory::{CliTestCluster, testbed},
    import::counts,
};

const PASSWORD: &str = "Initial pw ü1";

/// Hashes of the test password, made by libxcrypt and by Python's hashlib.
const HASHES: [(&str, &str); 8] = [
    (
        "bcrypt",
        "$2b$04$abcdefghijklmnopqrstuue/RyPRbxicKsH.5AQBxpX5z1pjASeMu",
    ),
    (
        "crypt",
        "$6$saltsaltsaltsalt$CO0X3UCgIh.856CFK.aBzFZRIQx1HUqMKio6aCWVS2GpoaTN.VXQ.9JMPduWzIxATgu5KULn37hjxHgqAolsz0",
    ),
    (
        "phc",
        "\"$pbkdf2-sha256$i=1000,l=32$8PHy8/T19vf4+fr7/P3+/w$SJ645rPlqSWRsNcYL+0pcVBCdPTXXsV4/D8tWJf6udM\"",
    ),
    (
        "ldap.256",
        "{PBKDF2-SHA256}1000$8PHy8/T19vf4.fr7/P3./w$SJ645rPlqSWRsNcYL.0pcVBCdPTXXsV4/D8tWJf6udM",
    ),
    (
        "ldap.512",
        "{PBKDF2-SHA512}1000$8PHy8/T19vf4.fr7/P3./w$aZx/euNo72BYYlleOGXv.zpDCeaRNlUnzy8bWdtKFEnuPloyNPQey8Jw3UZux5NH/8NOF1T/Yl52cQjQRUHE9w",
    ),
    (
        "scrypt",
        "\"$scrypt$ln=10,r=8,p=2$8PHy8/T19vf4+fr7/P3+/w$rRUq5mmLA6w7omNeXWEQ9Lv3KdBGH5eGrvG2m9ni1Tw\"",
    ),
    ("ssha", "{SSHA}yNaOGW68ARIlHlGbjhB1nr3Q4ubw8fLz9PX29w=="),
    (
        "sha512",
        "{SHA512}N78tGH9OIYg+C0XQ47+QpvqlroT5tHG6XqVGb4AD5wh2AbqlfA+R6AWewD46OBSx5ziv9ayDz5duE2cNwApXwQ==",
    ),
];

fn csv() -> String {
    let lines = HASHES.map(|(name, hash)| format!("{name},Some One,{hash}\n"));
    format!("login_name,real_name,password_hash\n{}", lines.concat())
}

impl CliTestCluster {
    fn etag(&self, name: &str) -> String {
        self.lookup(name)["etag"].to_string()
    }

    /// Returns how many times a text occurs in the server's log file.
    fn logged(&self, text: &str) -> usize {
        let log = std::fs::read_to_string(self.file("s1.log")).expect("a log");
        log.matches(text).count()
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn imported_hashes_allow_logins_and_are_replaced_once() {
    let directory = CliTestCluster::start().await;
    let file = directory.write_file("people.csv", &csv());
    let right = directory.write_file("right", PASSWORD);
    let wrong = directory.write_file("wrong", "Initial pw ü2");
    for options in [&["--dry-run"][..], &[], &["--update"]] {
        let (exit, summary) = directory.import(&[options, &[&file]].concat());
        let [created, _, unchanged, _] = counts(&summary);
        assert_eq!((exit, created + unchanged), (Some(0), 8), "{options:?}");
    }
    for (number, (name, _)) in HASHES.iter().enumerate() {
        let hashed_anew = || directory.logged("password hashed anew");
        let check = |file: &str| {
            let output = directory.run(&["check-password", name, "--password-file", file]);
            output.status.code()
        };
        let before = directory.etag(name);
        assert_eq!(check(&wrong), Some(4), "{name}");
        assert_eq!(hashed_anew(), number, "{name}: only a login hashes anew");
        assert_eq!(check(&right), Some(0), "{name}");
        assert_eq!(hashed_anew(), number + 1, "{name} is hashed anew");
        assert_eq!((check(&right), check(&wrong)), (Some(0), Some(4)), "{name}");
        assert_eq!(hashed_anew(), number + 1, "{name} is hashed anew once");
        assert_eq!(
            directory.etag(name),
            before,
            "{name}: the account stays as it was"
        );
    }
    assert_eq!(directory.logged("password hashed anew"), HASHES.len());
    for (_, hash) in HASHES {
        assert_eq!(directory.logged(hash.trim_matches('"')), 0);
    }
    assert_eq!(directory.logged(PASSWORD), 0);

    // A login has replaced the imported password hash. Importing the file again does not restore
    // the old hash.
    let before = HASHES.map(|(name, _)| directory.etag(name));
    let (exit, summary) = directory.import(&["--update", &file]);
    assert_eq!((exit, counts(&summary)), (Some(0), [0, 0, 8, 0]));
    assert_eq!(HASHES.map(|(name, _)| directory.etag(name)), before);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_login_replaces_the_hash_and_an_update_sets_one_only_if_there_is_no_password() {
    let directory = CliTestCluster::start().await;
    directory.succeed(&["create", "ssha", "Some One"]);
    let (name, hash) = HASHES[6];
    let file = directory.write_file(
        "people.jsonl",
        &format!("{{\"login_name\":\"{name}\",\"password_hash\":\"{hash}\"}}\n"),
    );
    for expected in [[0, 1, 0, 0], [0, 0, 1, 0]] {
        let (exit, summary) = directory.import(&["--update", &file]);
        assert_eq!((exit, counts(&summary)), (Some(0), expected));
    }
    let login = |password| {
        directory
            .run_as(name, password, &["lookup", name])
            .status
            .code()
    };
    let before = directory.etag(name);
    assert_eq!((login("wrong"), login(PASSWORD)), (Some(4), Some(0)));
    assert_eq!((login(PASSWORD), login("wrong")), (Some(0), Some(4)));
    assert_eq!(directory.logged("password hashed anew"), 1);
    assert_eq!(directory.etag(name), before);
}

#[tokio::test(flavor = "multi_thread")]
async fn hashes_that_cannot_be_checked_are_refused_and_not_repeated() {
    let directory = CliTestCluster::start().await;
    let (_, bcrypt) = HASHES[0];
    let file = directory.write_file(
        "people.csv",
        &format!(
            "login_name,real_name,password_hash,password\n\
             ana,Ana,{},\nben,Ben,{},\ncleo,Cleo,5f4dcc3b5aa765d61d8327deb882cf99,\n\
             dora,Dora,{bcrypt},secret\neve,Eve,,\n",
            &bcrypt[..50],
            bcrypt.replace("$04$", "$17$"),
        ),
    );
    for options in [&["--dry-run"][..], &[]] {
        let output = directory.run(&[&["import", &file], options].concat());
        let errors = String::from_utf8_lossy(&output.stderr);
        assert_eq!(output.status.code(), Some(7), "{errors}");
        for line in [
            "line 2 (ana): INVALID_PASSWORD_HASH: password_hash: it has the prefix of bcrypt",
            "line 3 (ben): INVALID_PASSWORD_HASH: password_hash: its cost is 17, but bcrypt is supported only up to 14",
            "line 4 (cleo): INVALID_PASSWORD_HASH: password_hash: this password hash format is not supported",
            "line 5 (dora): INVALID_LINE: password and password_hash",
        ] {
            assert!(errors.contains(line), "{line} in {errors}");
        }
        assert!(
            !errors.contains("abcdefghij") && !errors.contains("5f4dcc3b"),
            "{errors}"
        );
    }
    assert_eq!(directory.succeed(&["get", "users"]), "eve\n");
}

#[tokio::test(flavor = "multi_thread")]
async fn only_admins_give_hashes_even_where_anyone_creates_accounts() {
    let cluster = testbed()
        .servers(1)
        .setting("access", "open")
        .start()
        .await
        .expect("a cluster");
    let directory = CliTestCluster { cluster };
    let password = directory.write_file("password", "open millet");
    directory.succeed(&["create", "eve", "Eve", "--password-file", &password]);
    let (_, hash) = HASHES[6];
    let file = directory.write_file(
        "people.csv",
        &format!("login_name,real_name,password_hash\nana,Ana,\nben,Ben,{hash}\n"),
    );
    let words = ["import", "--output", "json", "--in-flight", "1", &file];
    let output = directory.run_as("eve", "open millet", &words);
    let errors = String::from_utf8_lossy(&output.stderr);
    assert_eq!(output.status.code(), Some(4), "{errors}");
    assert!(errors.contains("NOT_PERMITTED"), "{errors}");
    assert_eq!(directory.succeed(&["get", "users"]), "eve\nana\n");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_replaced_hash_is_replicated_and_survives_the_leader() {
    let mut cluster = testbed().start().await.expect("a cluster");
    let patience = std::time::Duration::from_secs(90);
    let leader = cluster.leader(patience).await.expect("a leader");
    let directory = CliTestCluster { cluster };
    let file = directory.write_file("people.csv", &csv());
    let right = directory.write_file("right", PASSWORD);
    directory.succeed(&["import", &file]);
    directory.succeed(&["check-password", "ssha", "--password-file", &right]);
    let anew = directory.etag("ssha");
    let CliTestCluster { mut cluster } = directory;
    let digests = cluster.digests(patience).await.expect("digests");
    assert!(digests.equal() && digests.digests.len() == 3, "{digests:?}");
    cluster.kill9(leader).await.expect("killed");
    let directory = CliTestCluster { cluster };
    directory.succeed(&["check-password", "ssha", "--password-file", &right]);
    assert_eq!(directory.etag("ssha"), anew);
    directory.succeed(&["check-password", "bcrypt", "--password-file", &right]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_managers_first_login_may_change_accounts_and_only_admins_set_hashes() {
    let directory = CliTestCluster::start().await;
    let users = directory.write_file("people.csv", &csv());
    directory.succeed(&["import", &users]);
    for (role, name) in [("user_manager", "ssha"), ("operator", "sha512")] {
        directory.succeed(&["group", "create", role, "--set", &format!("role={role}")]);
        directory.succeed(&["group", "add", role, name]);
    }
    // A user manager's first login replaces the account's imported password hash. The command that
    // was sent with this login must still succeed.
    let created = directory.run_as("ssha", PASSWORD, &["create", "gil", "Gil"]);
    assert_eq!(created.status.code(), Some(0), "{created:?}");
    assert_eq!(directory.logged("password hashed anew"), 1);

    let (_, hash) = HASHES[6];
    for (number, (name, exit)) in [("ssha", 4), ("sha512", 0)].into_iter().enumerate() {
        let line = format!("login_name,real_name,password_hash\nnew.{number},New,{hash}\n");
        let file = directory.write_file("new.csv", &line);
        let output = directory.run_as(name, PASSWORD, &["import", &file]);
        assert_eq!(output.status.code(), Some(exit), "{name}: {output:?}");
    }
    assert!(
        directory
            .succeed(&["get", "users"])
            .ends_with("gil\nnew.1\n")
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_hash_under_the_name_password_never_becomes_the_password() {
    let directory = CliTestCluster::start().await;
    let formats = [
        ("csv", "login_name,real_name,password\nNAME,Ana,TEXT\n"),
        (
            "json",
            r#"[{"login_name":"NAME","real_name":"Ana","password":"TEXT"}]"#,
        ),
        (
            "ldif",
            "dn: uid=NAME,dc=org\nobjectClass: inetOrgPerson\ncn: Ana\nuserPassword: TEXT\n",
        ),
    ];
    let django = format!("bcrypt${}", HASHES[0].1);
    // The text in the file, and the password that it gives; none if the line is refused.
    let rows = [
        (HASHES[6].1, Some(PASSWORD)),
        (&django, Some(PASSWORD)),
        ("$md5$saltsalt$0123456789abcdefghijkl", None),
        ("!$1$saltsalt$0123456789abcdefghijkl", None),
        ("md5$salt$0123456789abcdef0123456789abcdef", None),
        ("3|$argon2id$v=19$saltsalt$0123456789abcdefghijkl", None),
        ("SCRAM-SHA-256$4096:c2FsdA==$c3RvcmVk:c2VydmVy", None),
        ("sha$ha$just a password", Some("sha$ha$just a password")),
    ];
    for (format, template) in formats {
        for (row, (text, password)) in rows.into_iter().enumerate() {
            let name = format!("{format}{row}");
            let content = template.replace("NAME", &name).replace("TEXT", text);
            let file = directory.write_file(&format!("people.{format}"), &content);
            let imported = directory.run(&["import", &file]);
            assert_eq!(
                imported.status.success(),
                password.is_some(),
                "{imported:?}"
            );
            let file = directory.write_file("password", password.unwrap_or(text));
            let checked = directory.run(&["check-password", &name, "--password-file", &file]);
            assert_eq!(checked.status.success(), password.is_some(), "{name}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_old_password_works_as_it_was_typed_and_its_weak_hash_is_replaced() {
    let directory = CliTestCluster::start().await;
    let typed = "cafe\u{301}\u{a0}over quiet water";
    // `openssl passwd -apr1` has computed it.
    directory.import_text(".htpasswd", "ana:$apr1$s4lt$CK0txCg9gzzJtYSo5McDf1\n", &[]);
    let accepts = |password| {
        directory
            .run_as("ana", password, &["lookup", "ana"])
            .status
            .success()
    };
    let normal = "caf\u{e9} over quiet water";
    assert!(!accepts(normal) && !accepts("cafe over quiet water"));
    assert!(accepts(typed));
    assert_eq!(directory.logged("password hashed anew"), 1);
    assert!(accepts(typed) && accepts(normal));
}
