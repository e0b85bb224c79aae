//! Commands for APIs and machines, as an initial input for the fuzz target `log_entries`.

use quorid_directory::{
    ApiAccess, Assertion, AttributeEdit, Command, NewTokenSpec, OauthAppGrant, ObjectId,
    ObjectKind, ObjectSelector, Operation, Principal, Revision, Schema, StoredHash, Time,
    TokenPurpose,
};

use super::{
    factor_commands::token,
    log_entries::{BEGINNING_MS, command},
};

const USER: ObjectId = ObjectId::from_bytes([1; 16]);
const API: ObjectId = ObjectId::from_bytes([2; 16]);
const APP: ObjectId = ObjectId::from_bytes([3; 16]);
const GROUP: ObjectId = ObjectId::from_bytes([4; 16]);
/// The P-256 key of RFC 7515, appendix A.3.
const CLIENT_KEY: &str = "MFkwEwYHKoZIzj0CAQYIKoZIzj0DAQcDQgAEf83OJ3D2xF1Bg8vub9tLe1gHMzV7\
    6e8Tus9uPHvRVEXH8UTNG72bfocs3+257rn0s2ldbqkLJK2KRiMohYjlrQ==";

/// Returns commands for an empty directory, from revision 1 on: an app gets a user's grant for an
/// API, and uses client assertions.
pub(super) fn commands() -> Vec<Command> {
    let user = [("login_name", "ana"), ("real_name", "Ana")];
    let api = [
        ("login_name", "billing"),
        ("api_address", "https://billing.example.org"),
        ("api_scope", "billing:read"),
        ("claim", "badge=title"),
        ("subject", "login_name"),
    ];
    let app = [
        ("login_name", "portal"),
        ("redirect_uri", "https://portal.example.org/callback"),
        ("open_to", "everybody"),
        ("calls_api", "billing"),
        ("client_alias", "Portal"),
        ("client_key", CLIENT_KEY),
    ];
    let group = [("group_name", "staff"), ("grants", "billing:read")];
    let session = token(1, TokenPurpose::Session);
    let by_password = Principal::Account {
        id: USER,
        password: Revision(1),
    };
    let in_session = Principal::Token {
        id: session.id,
        account: USER,
    };
    let scopes = "openid".to_owned();
    let grant = NewTokenSpec {
        grant: Some(OauthAppGrant::new(APP, session.id, scopes, Time(0))),
        api: Some(ApiAccess {
            is_optional: true,
            api: API,
            scopes: vec!["billing:read".to_owned()],
        }),
        ..token(2, TokenPurpose::Grant)
    };
    let create_token = |number, principal, token| {
        let account = ObjectSelector::AccountId(USER);
        Command {
            principal,
            ..command(number, Operation::CreateToken { account, token })
        }
    };
    // The time of a command is its number, in ms after the beginning.
    let use_assertion = |number, jti, expires_ms| {
        let assertion = Assertion::new(&APP, jti, Time(BEGINNING_MS + expires_ms));
        command(number, Operation::UseAssertion(assertion))
    };
    vec![
        command(1, create(USER, ObjectKind::User, &user)),
        command(2, create(API, ObjectKind::Service, &api)),
        command(3, create(APP, ObjectKind::Service, &app)),
        command(4, create(GROUP, ObjectKind::Group, &group)),
        create_token(5, by_password, session),
        create_token(6, in_session, grant),
        use_assertion(7, "a", 10),
        use_assertion(8, "b", 10),
        use_assertion(9, "a", 99),
        use_assertion(10, "c", 10),
        use_assertion(11, "a", 99),
        use_assertion(12, "b", 99),
    ]
}

fn create(id: ObjectId, kind: ObjectKind, attributes: &[(&str, &str)]) -> Operation {
    let edits = attributes.iter().map(|(name, text)| {
        let attribute = Schema::builtin().by_name(name).expect("an attribute");
        let value = attribute.syntax.parse(text).expect("a valid value");
        AttributeEdit::set(attribute.number, value)
    });
    let hash = StoredHash::parse("$argon2id$v=19$m=8,t=1,p=1$c2FsdA$aGFzaA");
    Operation::Create {
        id,
        kind,
        edits: edits.collect(),
        verifier: (kind == ObjectKind::User).then(|| hash.expect("a password hash")),
        members: Vec::new(),
    }
}

#[test]
fn only_the_replayed_and_the_expired_assertion_are_refused() {
    let mut memory = quorid_directory::MemoryState::new();
    let refused = (1..).zip(commands()).filter_map(|(revision, command)| {
        let reply = memory.execute(Revision(revision), &command);
        reply.outcome.result.is_err().then_some(revision)
    });
    assert_eq!(refused.collect::<Vec<_>>(), [9, 10]);
}
