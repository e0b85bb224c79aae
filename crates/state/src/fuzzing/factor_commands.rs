//! Commands of second factors, as an initial input for the fuzz target `log_entries`. The fuzzer
//! would hardly find them alone, because each needs ids from an earlier one.

use quorid_directory::{
    AttributeEdit, Command, FactorCredential, FirstPasskey, FullName, NewSecondFactor,
    NewTokenSpec, ObjectId, ObjectKind, ObjectSelector, Operation, Principal, Revision,
    SecondFactorKind, SecondFactorLogin, SecondFactorProof, StoredHash, TokenId, TokenLabel,
    TokenPurpose, TokenScope, TokenSecretDigest, Username,
};

use super::log_entries::command;

const USER: ObjectId = ObjectId::from_bytes([1; 16]);

// Each token's id and digest repeat one of these bytes.
const FIRST_SESSION: u8 = 1;
const TOTP: u8 = 2;
const PASSKEY: u8 = 3;
const RECOVERY_CODE: u8 = 4;

/// Returns commands that an empty directory accepts from revision 1 on: a user adds a second factor
/// of each kind, enters a wrong code, logs in with each factor, and removes one. Then an admin
/// resets the others.
pub(super) fn commands() -> Vec<Command> {
    let account = || ObjectSelector::AccountId(USER);
    let hash = StoredHash::parse("$argon2id$v=19$m=8,t=1,p=1$c2FsdA$aGFzaA");
    let create = Operation::Create {
        id: USER,
        kind: ObjectKind::User,
        edits: vec![
            AttributeEdit::username(&Username::parse("ana").expect("a login name")),
            AttributeEdit::full_name(&FullName::parse("Ana").expect("a real name")),
        ],
        verifier: Some(hash.expect("a password hash")),
        members: Vec::new(),
    };
    let by_password = |number, operation| Command {
        principal: Principal::Account {
            id: USER,
            password: Revision(1),
        },
        ..command(number, operation)
    };
    let in_session = |number, operation| Command {
        principal: Principal::Token {
            id: id(FIRST_SESSION),
            account: USER,
        },
        ..command(number, operation)
    };
    let begin_session = Operation::CreateToken {
        account: account(),
        token: token(FIRST_SESSION, TokenPurpose::Session),
    };
    let factors = vec![
        factor(TOTP, SecondFactorKind::Totp),
        factor(PASSKEY, SecondFactorKind::Passkey),
        factor(RECOVERY_CODE, SecondFactorKind::RecoveryCode),
    ];
    let remove = |factor| Operation::RemoveFactors {
        account: account(),
        factor,
    };
    vec![
        command(1, create),
        by_password(2, begin_session),
        in_session(3, Operation::AddFactors(factors)),
        by_password(4, Operation::CountWrongCode { factor: id(TOTP) }),
        by_password(5, log_in(TOTP)),
        by_password(6, log_in(PASSKEY)),
        by_password(7, log_in(RECOVERY_CODE)),
        in_session(8, remove(Some(id(PASSKEY)))),
        command(9, remove(None)),
        in_session(
            10,
            Operation::AddFirstPasskey(Box::new(FirstPasskey {
                edits: Vec::new(),
                passkey: factor(PASSKEY, SecondFactorKind::Passkey),
                session: token(40, TokenPurpose::Session),
            })),
        ),
    ]
}

fn log_in(factor: u8) -> Operation {
    Operation::LogIn(Box::new(SecondFactorLogin {
        account: USER,
        proof: SecondFactorProof {
            token: id(factor),
            step: 1,
            sign_count: 1,
        },
        session: token(10 + factor, TokenPurpose::Session),
        device: Some(token(20 + factor, TokenPurpose::RememberedDevice)),
        confirms: false,
        link: None,
    }))
}

fn factor(byte: u8, kind: SecondFactorKind) -> NewSecondFactor {
    NewSecondFactor {
        id: id(byte),
        kind,
        label: TokenLabel::default(),
        digest: TokenSecretDigest::from_bytes([byte; 32]),
        credential: FactorCredential {
            verifier: vec![byte; 8],
            ..FactorCredential::default()
        },
    }
}

pub(super) fn token(byte: u8, purpose: TokenPurpose) -> NewTokenSpec {
    NewTokenSpec {
        id: id(byte),
        digest: TokenSecretDigest::from_bytes([byte; 32]),
        purpose,
        scope: TokenScope::Write,
        label: TokenLabel::default(),
        lifetime_ms: Some(60_000),
        grant: None,
        api: None,
    }
}

fn id(byte: u8) -> TokenId {
    TokenId::from_bytes([byte; 8])
}
