use crate::{
    FilePosition,
    entries::tests::{ConvertedLdif, accounts, converter, finish, groups},
    ldap::RootDse,
    ldif::LdifEntry,
};

fn entry(class: &str, cn: &str, rid: u32, values: &[(&str, &str)]) -> LdifEntry {
    let mut entry = LdifEntry {
        dn: format!("CN={cn},DC=corp"),
        attributes: Vec::new(),
    };
    entry.add("objectClass", class);
    entry.add("cn", cn);
    entry.add("objectSid", [&b"domain"[..], &rid.to_le_bytes()].concat());
    for (name, value) in values {
        entry.add(name, *value);
    }
    entry
}

fn user(name: &str, rid: u32, values: &[(&str, &str)]) -> LdifEntry {
    let values = [&[("sAMAccountName", name)], values].concat();
    let values = [&values[..], &[("pwdLastSet", "7")]].concat();
    entry("person", name, rid, &values)
}

fn read(entries: &[LdifEntry], options: &[&str]) -> ConvertedLdif {
    let root = RootDse {
        is_active_directory: true,
        ..RootDse::default()
    };
    let mut converter = converter(options).for_server(&root);
    for (line, entry) in (1..).zip(entries) {
        converter.add(FilePosition { line, bytes: 0 }, Ok(entry.clone()));
    }
    finish(converter).expect("known attributes")
}

#[test]
fn users_are_members_of_their_primary_group() {
    let entries = [
        user("ana", 1100, &[("primaryGroupID", "513")]),
        user("ben", 1101, &[("primaryGroupID", "1200")]),
        user("cy", 1102, &[("primaryGroupID", "1300")]),
        entry(
            "group",
            "Domain Users",
            513,
            &[("member", "CN=ben,DC=corp")],
        ),
        entry("group", "Contractors", 1200, &[]),
    ];
    let found = read(&entries, &[]);
    assert_eq!(
        groups(&found),
        ["Domain Users|ben+ana||", "Contractors|ben||"]
    );
    let ignored = &found.others.ignored.values;
    assert_eq!(ignored["primary groups outside --base or --groups"], 1);

    let found = read(&entries, &["primaryGroupID"]);
    assert_eq!(groups(&found), ["Domain Users|ben||", "Contractors|||"]);
}

#[test]
fn system_accounts_computers_and_contacts_are_neither_users_nor_errors() {
    let members = [
        "Administrator",
        "krbtgt",
        "PC",
        "Vendor",
        "S-1-5-11",
        "Inner",
    ];
    let members = members.map(|cn| format!("CN={cn},DC=corp"));
    let members = members.each_ref().map(|dn| ("member", dn.as_str()));
    let contact = [("objectClass", "contact"), ("mail", "vendor@example.org")];
    let entries = [
        user(
            "Administrator",
            500,
            &[("msDS-SupportedEncryptionTypes", "0")],
        ),
        user("Guest", 501, &[]),
        user("krbtgt", 502, &[]),
        user("krbtgt_7", 1100, &[("msDS-SecondaryKrbTgtNumber", "7")]),
        user("EMEA$", 1101, &[("sAMAccountType", "805306370")]),
        user("PC", 1102, &[("objectClass", "computer")]),
        entry("person", "Vendor", 0, &contact),
        entry("group", "Inner", 1200, &[]),
        entry("group", "Inner", 1200, &[]),
        entry("group", "Outer", 1201, &members),
    ];
    let found = read(&entries, &[]);
    assert_eq!(
        accounts(&found),
        ["Administrator|Administrator|source_password_time=7"]
    );
    assert_eq!(groups(&found), ["Inner|||", "Outer|Administrator|Inner|"]);
    assert_eq!(found.others.ignored.entries, 6);

    let found = read(&entries[6..7], &["mail=login_name"]);
    assert_eq!(
        accounts(&found),
        ["vendor@example.org|Vendor|source_password_time=unknown"]
    );
}

#[test]
fn only_a_unix_path_becomes_the_home_directory() {
    let windows = ("homeDirectory", r"\\files\ana");
    let posix = ("homeDirectory", "/home/ana");
    let unix = ("unixHomeDirectory", "/u/ana");
    for (values, expected) in [
        (&[windows][..], "ana|ana"),
        (&[posix], "ana|ana|home=/home/ana"),
        (&[windows, unix], "ana|ana|home=/u/ana"),
        (&[posix, unix], "ana|ana|home=/u/ana"),
    ] {
        let found = read(&[user("ana", 1100, values)], &[]);
        assert_eq!(
            accounts(&found),
            [format!("{expected}|source_password_time=7")]
        );
    }
}

#[test]
fn a_user_whose_status_is_hidden_is_rejected() {
    let entries = [user("ana", 1100, &[("objectClass", "user")])];
    let why = &accounts(&read(&entries, &[]))[0];
    assert!(why.contains("userAccountControl is not readable"), "{why}");
    let found = read(&entries, &["userAccountControl"]);
    assert_eq!(accounts(&found), ["ana|ana|source_password_time=7"]);
}

#[test]
fn a_user_from_the_global_catalog_is_rejected() {
    let in_catalog = [
        ("objectClass", "user"),
        ("userAccountControl", "512"),
        ("uSNChanged", "9"),
    ];
    let why = &accounts(&read(&[user("ana", 1100, &in_catalog)], &[]))[0];
    assert!(why.contains("accountExpires is not readable"), "{why}");
    let whole = [&in_catalog[..], &[("accountExpires", "0")]].concat();
    let found = read(&[user("ana", 1100, &whole)], &[]);
    assert_eq!(accounts(&found), ["ana|ana|source_password_time=7"]);
}
