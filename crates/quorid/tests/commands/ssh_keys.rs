//! Test of `quorid ssh-keys`, which sshd runs to find the keys of an account.

use crate::directory::CliTestCluster;

const KEY: &str =
    "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIOMqqnkVzrm0SdG6UOoqKLsabgH5C9okWi0dh2l9GKJl";

#[tokio::test]
async fn sshd_gets_the_keys_of_those_who_may_log_in() {
    let directory = CliTestCluster::start().await;
    let key = format!("ssh_public_key={KEY}");
    directory.succeed(&["create", "ana", "Ana Lima", "--set", &key]);
    for (change, expected) in [
        ("title=Boss", KEY),
        ("disabled=true", ""),
        ("disabled=false", KEY),
        ("expires=2020-01-01", ""),
        ("expires=2999-01-01", KEY),
        ("valid_from=2998-01-01", ""),
    ] {
        directory.succeed(&["modify", "ana", "--set", change]);
        let keys = directory.succeed(&["ssh-keys", "ana"]);
        assert_eq!(keys.trim(), expected, "{change}");
    }
    directory.succeed(&["create", "admİn", "Some One", "--set", &key]);
    for (name, expected) in [("ADMİN", KEY), ("admin", "")] {
        assert_eq!(directory.succeed(&["ssh-keys", name]).trim(), expected);
    }
    let (code, _) = directory.refuse(&["ssh-keys", "nobody"]);
    assert_eq!(code, Some(3));
}
