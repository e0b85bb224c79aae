//! Tests for invalid gRPC messages and the errors that they cause.

use base64::{Engine as _, engine::general_purpose::URL_SAFE_NO_PAD};
use quorid_directory::{ObjectId, RequestEpoch, Time};
use quorid_service::AccountCursor;

use super::*;

const ID: &str = "01890a5d-ac96-774b-bcce-b302099a8057";

fn id() -> ObjectId {
    ID.parse().expect("valid")
}

#[test]
fn accounts_are_named_by_id_or_username() {
    assert_eq!(
        account_name(&format!("accounts/{ID}")),
        Ok(ObjectSelector::AccountId(id()))
    );
    let ana = ObjectSelector::Username(Username::parse("ana").expect("valid"));
    assert_eq!(account_name("accounts/login:Ana"), Ok(ana));
    for name in [
        "",
        "ana",
        "accounts",
        "accounts/",
        "accounts/ana",
        "users/x",
        "accounts/123",
    ] {
        let error = account_name(name).expect_err(name);
        assert_eq!(error.reason().as_str(), "INVALID_ACCOUNT_NAME", "{name}");
    }
    assert_eq!(
        account_name("accounts/login:")
            .expect_err("empty")
            .reason()
            .as_str(),
        "INVALID_LOGIN_NAME"
    );
}

#[test]
fn long_and_unprintable_names_are_shortened_in_errors() {
    let message = account_name(&format!("\u{7}{}", "x".repeat(500)))
        .expect_err("bad")
        .to_string();
    assert!(
        message.len() < 250 && !message.contains('\u{7}'),
        "{message}"
    );
}

#[test]
fn page_token_decodes_to_its_account() {
    assert_eq!(pages::ACCOUNTS.start(""), Ok(None));
    for is_blind in [false, true] {
        let next = Some(AccountCursor {
            after: id(),
            is_blind,
        });
        assert_eq!(
            pages::ACCOUNTS.start(&pages::ACCOUNTS.token(next)),
            Ok(next)
        );
    }
}

#[test]
fn a_tampered_page_token_is_refused() {
    let token = pages::ACCOUNTS.token(Some(AccountCursor {
        after: id(),
        is_blind: false,
    }));
    let mut bytes = URL_SAFE_NO_PAD.decode(&token).expect("base64url");
    for position in 0..bytes.len() {
        bytes[position] ^= 1;
        let tampered = URL_SAFE_NO_PAD.encode(&bytes);
        let error = pages::ACCOUNTS.start(&tampered).expect_err("tampered");
        assert_eq!(error.reason().as_str(), "INVALID_PAGE_TOKEN");
        bytes[position] ^= 1;
    }
    for token in ["x", "????", &token[1..], &format!("{token}AA"), "AQ"] {
        assert!(pages::ACCOUNTS.start(token).is_err(), "{token}");
    }
    let mut other_version = vec![2];
    other_version.extend_from_slice(id().as_bytes());
    other_version.extend_from_slice(&crc32fast::hash(&other_version).to_be_bytes());
    assert!(
        pages::ACCOUNTS
            .start(&URL_SAFE_NO_PAD.encode(other_version))
            .is_err()
    );
}

#[test]
fn page_sizes_have_a_default_and_a_maximum_and_are_not_negative() {
    assert_eq!(page_size(0), Ok(1000));
    assert_eq!(page_size(5), Ok(5));
    assert_eq!(page_size(i32::MAX), Ok(1000));
    assert_eq!(page_size(-1), Err(RequestError::PageSize(-1)));
}

#[test]
fn etags_are_versions_in_hexadecimal_quoted_or_not() {
    assert_eq!(Revision(255).etag(), "ff");
    assert_eq!(expected_version(""), Ok(None));
    for text in ["ff", "\"ff\"", "FF", "00ff"] {
        assert_eq!(expected_version(text), Ok(Some(Revision(255))), "{text}");
    }
    for text in [
        "0",
        "00",
        "\"0\"",
        "\"",
        "\"\"",
        "+ff",
        "0xff",
        "zz",
        "fffffffffffffffff",
        "\"ff",
        " ff",
    ] {
        assert_eq!(
            expected_version(text).expect_err(text).reason().as_str(),
            "INVALID_ETAG"
        );
    }
}

fn changed(mask: Option<&[&str]>, username: &str, new_password: &str) -> Result<String, String> {
    let account = proto::Account {
        login_name: username.to_owned(),
        real_name: "Ana".to_owned(),
        ..proto::Account::default()
    };
    let mask = mask.map(|paths| FieldMask {
        paths: paths.iter().map(|path| (*path).to_owned()).collect(),
    });
    let (edits, password) = update(
        Schema::builtin(),
        &account,
        &mut new_password.to_owned(),
        None,
        mask,
        &[],
    )
    .map_err(|invalid| invalid.reason().to_string())?;
    let password = match password {
        PasswordChange::Keep => "",
        PasswordChange::Set(_) => " set",
        PasswordChange::SetVerifier(_) => " set hash",
        PasswordChange::Remove => " remove",
    };
    let edited = |number| edits.iter().any(|edit| edit.attribute == number);
    let login = if edited(LOGIN_NAME) { "login" } else { "" };
    let real = if edited(REAL_NAME) { " real" } else { "" };
    Ok(format!("{login}{real}{password}").trim().to_owned())
}

/// Field mask, username and new password of an update request, with the expected changes or the
/// expected error reason.
type FieldMaskTestCase<'a> = (
    Option<&'a [&'a str]>,
    &'a str,
    &'a str,
    Result<&'a str, &'a str>,
);

#[test]
fn field_mask_selects_the_changed_fields() {
    let table: [FieldMaskTestCase<'_>; 12] = [
        (Some(&["login_name"]), "bob", "", Ok("login")),
        (
            Some(&["login_name", "real_name", "login_name"]),
            "bob",
            "",
            Ok("login real"),
        ),
        (Some(&["password"]), "", "secret", Ok("set")),
        (Some(&["password"]), "", "", Ok("remove")),
        (None, "bob", "", Ok("login real")),
        (Some(&[]), "", "secret", Ok("real set")),
        (Some(&["*"]), "bob", "", Err("INVALID_FIELD_MASK")),
        (Some(&["id"]), "bob", "", Err("INVALID_FIELD_MASK")),
        (
            Some(&["account.login_name"]),
            "bob",
            "",
            Err("INVALID_FIELD_MASK"),
        ),
        (
            Some(&["login_name"]),
            "bob",
            "secret",
            Err("INVALID_FIELD_MASK"),
        ),
        (Some(&["login_name"]), "", "", Err("INVALID_LOGIN_NAME")),
        (
            Some(&["password"]),
            "",
            "bell\u{7}",
            Err("INVALID_PASSWORD"),
        ),
    ];
    for (mask, username, new_password, expected) in table {
        let actual = changed(mask, username, new_password);
        let actual = actual.as_deref().map_err(String::as_str);
        assert_eq!(actual, expected, "{mask:?} {username} {new_password}");
    }
}

#[test]
fn an_update_of_nothing_is_refused() {
    let refused = update(
        Schema::builtin(),
        &proto::Account::default(),
        &mut String::new(),
        None,
        None,
        &[],
    );
    assert_eq!(
        refused.expect_err("nothing").reason().as_str(),
        "INVALID_FIELD_MASK"
    );
}

#[test]
fn request_ids_are_uuids_that_begin_with_a_revision_or_a_time() {
    assert_eq!(request_id(""), Ok(None));
    let key = request_id("key:create ana").expect("valid");
    assert_eq!(key.expect("an id").made_at(), RequestEpoch::Key);
    assert!(request_id("key:").is_err());
    let made = request_id("00000000-0000-83e8-bcce-b302099a8057").expect("valid");
    let seen = RequestEpoch::Revision(Revision(1000));
    assert_eq!(made.expect("an id").made_at(), seen);
    let made = request_id(ID).expect("valid");
    let time = RequestEpoch::Time(Time(0x0189_0a5d_ac96));
    assert_eq!(made.expect("an id").made_at(), time);
    for text in ["x", "01890a5d-ac96-474b-bcce-b302099a8057"] {
        assert_eq!(
            request_id(text).expect_err(text).reason().as_str(),
            "INVALID_REQUEST_ID"
        );
    }
}

#[test]
fn an_unknown_consistency_is_refused_and_none_means_linearizable() {
    assert_eq!(consistency(None), Ok(ReadConsistency::Linearizable));
    let read = |consistency| {
        Some(proto::ReadOptions {
            consistency,
            min_revision: 7,
        })
    };
    assert_eq!(
        consistency(read(2)),
        Ok(ReadConsistency::AtLeast(Revision(7)))
    );
    assert_eq!(consistency(read(3)), Ok(ReadConsistency::Stale));
    assert_eq!(consistency(read(9)), Err(RequestError::ReadOptions(9)));
}

#[test]
fn passwords_are_removed_from_their_messages() {
    let mut field = "secret".to_owned();
    assert!(password(&mut field).expect("valid").is_some());
    assert_eq!(field, "");
    assert!(required_password(&mut field).is_err());
}

#[test]
fn timestamps_have_milliseconds() {
    let time = timestamp(Time(1_234_567));
    assert_eq!((time.seconds, time.nanos), (1234, 567_000_000));
}

#[test]
fn groups_are_named_by_id_or_name() {
    let named = |name| quorid_directory::GroupName::parse(name).map(ObjectSelector::GroupName);
    assert_eq!(
        group_name(&format!("groups/{ID}")),
        Ok(ObjectSelector::GroupId(id()))
    );
    let office = named("Head office").expect("a name");
    assert_eq!(group_name("groups/name:Head office"), Ok(office));
    for wrong in [
        "",
        "staff",
        "groups/staff",
        "groups/name:",
        "groups/name:a\nb",
        "accounts/x",
    ] {
        let error = group_name(wrong).expect_err(wrong);
        assert_eq!(error.reason().as_str(), "INVALID_GROUP_NAME", "{wrong}");
    }
}

#[test]
fn member_changes_need_at_least_one_valid_name() {
    let named = |names: &[&str]| {
        names
            .iter()
            .map(|name| (*name).to_owned())
            .collect::<Vec<_>>()
    };
    let change = members(&named(&["accounts/login:ana", "groups/name:dev"]), &[]);
    assert!(matches!(
        change,
        Ok(quorid_directory::GroupMemberEdits { add, .. }) if add.len() == 2
    ));
    assert!(members(&[], &[]).is_err());
    assert!(members(&named(&["ana"]), &[]).is_err());
}

#[test]
fn password_hash_replaces_password_and_is_not_in_errors() {
    const HASH: &str = "$2b$04$abcdefghijklmnopqrstuue/RyPRbxicKsH.5AQBxpX5z1pjASeMu";
    let taken = |password: &str, hash: &str| {
        let request = proto::UpdateAccountRequest {
            account: Some(proto::Account {
                name: "accounts/login:ana".to_owned(),
                ..proto::Account::default()
            }),
            update_mask: Some(FieldMask {
                paths: vec!["password".to_owned()],
            }),
            new_password: password.to_owned(),
            new_password_hash: hash.to_owned(),
            ..proto::UpdateAccountRequest::default()
        };
        account_change(Schema::builtin(), request).map(|change| change.password)
    };
    assert!(matches!(
        taken("", HASH),
        Ok(PasswordChange::SetVerifier(_))
    ));
    let both = taken("secret", HASH).expect_err("both are given");
    assert_eq!(both.reason().as_str(), "INVALID_PASSWORD");
    for hash in [
        &HASH[..50],
        "abcdefghijklmnopqrstu",
        &HASH.replace("04", "31"),
    ] {
        let refused = taken("", hash).expect_err("no hash");
        assert_eq!(refused.reason().as_str(), "INVALID_PASSWORD_HASH");
        let message = refused.to_string();
        assert!(message.starts_with("password_hash: "), "{message}");
        assert!(!message.contains("abcdefghij"), "{message}");
    }
}
