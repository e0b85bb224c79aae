use quorid_directory::Schema;

use super::*;
use crate::{columns::mapping, ldif::LdifReader};

pub(super) struct ConvertedLdif {
    accounts: Vec<ParsedImportLine>,
    pub(super) others: LdifRemainder,
}

/// Creates a converter. Options with `=` are those of `--map`, the others those of `--ignore`.
pub(super) fn converter(options: &[&str]) -> LdifImportConverter<'static> {
    let (maps, ignored): (Vec<&str>, Vec<&str>) =
        options.iter().partition(|option| option.contains('='));
    let maps = maps
        .into_iter()
        .map(|text| mapping(text).expect("a mapping"));
    let ignored = ignored.into_iter().map(str::to_owned).collect();
    let columns = ImportColumnRules::new(Schema::builtin(), maps.collect(), ignored, true);
    let storage = Box::<ImportBlocksInMemory>::default();
    LdifImportConverter::new(columns.expect("valid options"), storage)
}

fn read(text: &str, options: &[&str]) -> Result<ConvertedLdif, String> {
    let mut reader = LdifReader::new(text.as_bytes());
    let mut entries = converter(options);
    while let Some(record) = reader.next_record().expect("readable") {
        let position = FilePosition {
            line: record.line,
            bytes: 0,
        };
        entries.add(position, record.content);
    }
    finish(entries)
}

pub(super) fn finish(entries: LdifImportConverter<'_>) -> Result<ConvertedLdif, String> {
    let LdifContent {
        accounts,
        remainder,
    } = entries.finish()?;
    let accounts = accounts.into_lines().flatten().collect();
    Ok(ConvertedLdif {
        accounts,
        others: remainder,
    })
}

/// Formats each account of an LDIF file as a line of text. An invalid account becomes its error
/// message.
pub(super) fn accounts(found: &ConvertedLdif) -> Vec<String> {
    let lines = found.accounts.iter().map(|line| match &line.content {
        Ok(line) => {
            let attributes = line.attributes.iter();
            let attributes = attributes
                .map(|attribute| format!("{}={}", attribute.name, attribute.values.join("+")));
            let full_name = line.real_name.clone().unwrap_or_default();
            let names = [line.login_name.clone(), full_name];
            let password = line.password.iter().chain(&line.password_hash).cloned();
            let all: Vec<_> = names
                .into_iter()
                .chain(attributes)
                .chain(password)
                .collect();
            all.join("|")
        }
        Err(bad) => bad.message.clone(),
    });
    lines.collect()
}

/// Formats each group of an LDIF file as `name|members|member groups|unknown members`.
pub(super) fn groups(found: &ConvertedLdif) -> Vec<String> {
    let groups = found.others.groups.iter().map(|group| {
        let ParsedGroup {
            group_name,
            members,
            member_groups,
            ..
        } = &group.line;
        let lists = [members, member_groups, &group.members].map(|names| names.join("+"));
        format!("{group_name}|{}", lists.join("|"))
    });
    groups.collect()
}

const OPENLDAP: &str = "\
dn: dc=example,dc=org
objectClass: domain
dc: example
entryUUID: 1

dn: cn=admin,dc=example,dc=org
objectClass: organizationalRole
objectClass: simpleSecurityObject
cn: admin
userPassword: x

dn: uid=ana,ou=people,dc=example,dc=org
objectClass: inetOrgPerson
objectClass: posixAccount
objectClass: shadowAccount
uid: ana
cn: Ana Lima
cn: A. Lima
surname: Lima
telephoneNumber: +351 1
manager: cn=Ben Okri,ou=people,dc=example,dc=org
uidNumber: 1001
gidNumber: 100
homeDirectory: /home/ana
userPassword:: e1NTSEF9eA==
shadowExpire: 20000
entryCSN: 1

dn: cn=Ben Okri,ou=people,dc=example,dc=org
objectClass: inetOrgPerson
objectClass: posixAccount
uid: ben
cn: Ben Okri
displayName: Ben
sn: Okri
uidNumber: 1002
gidNumber: 1002
nsAccountLock: TRUE
userPassword: {crypt}x

dn: cn=ben,ou=groups,dc=example,dc=org
objectClass: posixGroup
cn: ben
gidNumber: 1002

dn: cn=users,ou=groups,dc=example,dc=org
objectClass: posixGroup
cn: users
gidNumber: 100
memberUid: ben

dn: cn=staff,ou=groups,dc=example,dc=org
objectClass: groupOfNames
cn: staff
member: CN=ben okri, ou=People,dc=example,dc=org
member: cn=users,ou=groups,dc=example,dc=org
member: uid=zoe,ou=elsewhere,dc=example,dc=org
member: cn=admin,dc=example,dc=org
";

#[test]
fn openldap_export_is_converted_to_accounts_and_groups() {
    let found = read(OPENLDAP, &[]).expect("known attributes");
    assert_eq!(
        accounts(&found),
        [
            "ana|Ana Lima|family_name=Lima|phone=+351 1|manager=ben|posix_number=1001|home=/home/ana|\
             expires=2024-10-04T00:00:00Z|{SSHA}x",
            "ben|Ben|family_name=Okri|posix_number=1002|disabled=true",
        ]
    );
    assert_eq!(
        groups(&found),
        [
            "users|ben+ana||",
            "staff|ben+zoe|users|cn=admin,dc=example,dc=org"
        ]
    );
    let IgnoredLdifItemCounts { entries, values } = &found.others.ignored;
    assert_eq!(*entries, 2);
    let values: Vec<_> = values.keys().map(String::as_str).collect();
    let expected = ["further values of cn", "private groups of accounts"];
    assert_eq!(values, expected);
}

#[test]
fn unknown_ldif_attributes_are_listed_and_can_be_ignored_or_mapped() {
    let text = "\
dn: cn=Ana,dc=org
objectClass: person
cn: Ana
ou: Sales
sAMAccountName: ana
jpegPhoto:: /9j/

dn: cn=x,dc=org
objectClass: group
cn: x
owner: cn=Ana,dc=org
member: cn=Ana,dc=org
";
    let why = read(text, &["sAMAccountName=login_name"]).err();
    let why = why.expect("unknown attributes");
    assert!(why.contains("`jpegphoto`, `ou`, `owner`"), "{why}");
    assert!(why.ends_with("(--ignore, --ignore-others)"), "{why}");
    let options = [
        "samaccountname=login_name",
        "ou=department",
        "jpegPhoto",
        "owner",
    ];
    let found = read(text, &options).expect("known attributes");
    assert_eq!(accounts(&found), ["ana|Ana|department=Sales"]);
    assert_eq!(groups(&found), ["x|ana||"]);
    let found = read(text, &["ou", "jpegPhoto", "owner", "sAMAccountName"]);
    let nameless = accounts(&found.expect("known attributes"));
    assert!(nameless[0].contains("has no uid"), "{nameless:?}");
}

#[test]
fn duplicate_names_in_lldap_exports_are_read_once() {
    let text = "\
dn: uid=bob,ou=people,dc=example,dc=org
cn: Bob Stone
entryuuid: ebccde20-ea0b-33cb-b407-cef08eb5f2de
first_name: Bob
givenname: Bob
last_name: Stone
objectclass: posixAccount
objectclass: mailAccount
objectclass: person
sn: Stone
uid: bob
";
    let found = read(text, &[]).expect("known attributes");
    assert_eq!(
        accounts(&found),
        ["bob|Bob Stone|given_name=Bob|family_name=Stone"]
    );
}

#[test]
fn entries_of_class_account_are_services_only_below_ou_services() {
    let text = "\
dn: uid=gitea,ou=services,dc=org
objectClass: account
uid: gitea
description: Code
cn: gitea

dn: uid=ana,ou=people,dc=org
objectClass: account
uid: ana
cn: Ana
";
    let found = read(text, &[]).expect("known attributes");
    let kinds = found.accounts.iter().map(|line| {
        let line = line.content.as_ref().expect("an account");
        (line.login_name.as_str(), line.service)
    });
    let kinds: Vec<_> = kinds.collect();
    assert_eq!(kinds, [("gitea", Some(true)), ("ana", Some(false))]);
    assert_eq!(accounts(&found)[0], "gitea||description=Code");
}
