//! Tests of output files: existing links, devices and pipes are written to and not replaced.

use std::{
    fs::{self, File},
    os::unix::fs::{FileTypeExt as _, symlink},
    process::Command,
    thread,
};

use crate::directory::CliTestCluster;

const HEADER: &str = "login_name,real_name,";

#[tokio::test(flavor = "multi_thread")]
async fn an_export_goes_through_links_and_into_devices_and_pipes() {
    let directory = CliTestCluster::start().await;
    directory.succeed(&["create", "ana", "Ana"]);
    let path = |name: &str| directory.file(name).to_string_lossy().into_owned();
    let export = |name: &str| directory.succeed(&["export", "--out", &path(name)]);

    directory.write_file("target.csv", "old");
    symlink("target.csv", path("link.csv")).expect("a link");
    export("link.csv");
    assert_eq!(
        fs::read_link(path("link.csv")).expect("a link").to_str(),
        Some("target.csv")
    );
    let exported = fs::read_to_string(path("target.csv")).expect("a file");
    assert!(exported.starts_with(HEADER), "{exported}");

    symlink("/dev/null", path("null")).expect("a link");
    export("null");
    let null = fs::metadata(path("null")).expect("a device");
    assert!(null.file_type().is_char_device());
    directory.succeed(&["backup", &path("null"), "--unencrypted"]);

    let made = Command::new("mkfifo").arg(path("pipe")).status();
    assert!(made.expect("mkfifo runs").success());
    let pipe = path("pipe");
    let reader = thread::spawn(move || fs::read_to_string(pipe).expect("read"));
    export("pipe");
    let pipe = fs::metadata(path("pipe")).expect("a pipe");
    assert!(pipe.file_type().is_fifo());
    assert_eq!(reader.join().expect("no panic"), exported);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_hyphen_is_standard_output_and_so_is_its_name_under_dev() {
    let directory = CliTestCluster::start().await;
    directory.succeed(&["create", "ana", "Ana"]);
    directory.succeed(&["group", "create", "staff"]);
    for (command, begins) in [
        (&["export"][..], HEADER),
        (&["group", "export"], "{\"group_name\":\"staff\""),
    ] {
        let mut export = directory.admin(&[command, &["--out", "-"]].concat());
        let output = export.current_dir(directory.cluster.directory()).output();
        let text = String::from_utf8(output.expect("the command runs").stdout);
        assert!(
            text.as_ref().is_ok_and(|text| text.starts_with(begins)),
            "{text:?}"
        );
    }
    assert!(!directory.file("-").exists());

    // Exporting to /dev/stdout must keep the existing content of a file that standard output
    // appends to.
    directory.write_file("log", "before\n");
    let log = File::options().append(true).open(directory.file("log"));
    let mut export = directory.admin(&["export", "--out", "/dev/stdout"]);
    let status = export.stdout(log.expect("a file")).status();
    assert!(status.expect("the command runs").success());
    let log = fs::read_to_string(directory.file("log")).expect("a file");
    assert!(log.starts_with(&format!("before\n{HEADER}")), "{log}");

    let bad = directory.write_file("bad.csv", "login_name,real_name\nb d,Bad\n");
    let output = directory.run(&["import", &bad, "--rejected", "-"]);
    let rejected = String::from_utf8_lossy(&output.stdout);
    assert!(
        rejected.starts_with("line,username,reason,message\n2,b d,"),
        "{rejected}"
    );
    assert_eq!(rejected.lines().count(), 2);
    assert!(String::from_utf8_lossy(&output.stderr).contains("0 created"));
}

#[tokio::test(flavor = "multi_thread")]
async fn rejected_lines_are_never_written_over_the_file_that_is_imported() {
    const USERS: &str = "login_name,real_name\nana,Ana\nb d,Bad\n";
    let directory = CliTestCluster::start().await;
    let users = directory.write_file("people.csv", USERS);
    let path = |name: &str| directory.file(name).to_string_lossy().into_owned();
    symlink("people.csv", path("link.csv")).expect("a link");
    fs::hard_link(&users, path("same.csv")).expect("a link");
    fs::hard_link(&users, path("new.csv.partial")).expect("a link");
    for (file, rejected) in [
        (users.as_str(), users.as_str()),
        (&users, &path("link.csv")),
        (&path("link.csv"), &users),
        (&users, &path("same.csv")),
        ("-", &users),
        // The file for rejected lines has the extension `.partial` until the import is complete.
        (&path("new.csv.partial"), &path("new.csv")),
    ] {
        let mut import = directory.admin(&["import", file, "--rejected", rejected]);
        let output = import.stdin(File::open(&users).expect("a file")).output();
        let output = output.expect("the command runs");
        let errors = String::from_utf8_lossy(&output.stderr);
        assert_eq!(output.status.code(), Some(2), "{errors}");
        assert!(
            errors.contains("would overwrite the input file"),
            "{errors}"
        );
    }
    assert_eq!(fs::read_to_string(&users).expect("a file"), USERS);
    assert_eq!(directory.succeed(&["get", "users"]), "");

    // A terminal or /dev/null may be the input and the output of the same command.
    let output = directory.run(&[
        "import",
        "/dev/null",
        "--format",
        "csv",
        "--rejected",
        "/dev/null",
    ]);
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(errors.contains("ends before its header line"), "{errors}");
}
