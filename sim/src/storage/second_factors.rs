//! Generates commands of second factors, which refer to each other: a new user logs in and adds
//! factors. Then these are used, get wrong codes, and are replaced or removed.

use quorid_directory::{
    AttributeEdit, CommonName, FactorCredential, FullName, NewSecondFactor, NewTokenSpec, ObjectId,
    ObjectKind, ObjectSelector, Operation, Principal, Revision,
    SecondFactorKind::{self, Passkey, RecoveryCode, Totp},
    SecondFactorLogin, SecondFactorProof, StoredHash, TokenId, TokenLabel, TokenPurpose, Username,
};
use quorid_history::chance::SeededRandomGenerator;

use super::{
    app_logins::{digest, new_token},
    commands::random_id,
};

/// Names of the report's counters for accepted commands of second factors.
pub(super) const FIGURES: [&str; 4] = [
    "second factors: additions",
    "second factors: logins",
    "second factors: wrong codes",
    "second factors: removals",
];

/// Returns the name of the report's counter for an operation. `None` if it does not concern second
/// factors.
pub(super) fn figure_of(operation: &Operation) -> Option<&'static str> {
    let is_counted = [
        matches!(operation, Operation::AddFactors(_)),
        matches!(operation, Operation::LogIn(_)),
        matches!(operation, Operation::CountWrongCode { .. }),
        matches!(operation, Operation::RemoveFactors { .. }),
    ];
    let mut figures = FIGURES.into_iter().zip(is_counted);
    figures.find_map(|(figure, is_counted)| is_counted.then_some(figure))
}

/// Generator of commands of second factors. It often begins again with a new user, because a power
/// cut may have removed a command on which all later ones depend.
#[derive(Default)]
pub(super) struct SecondFactorCommandGenerator {
    user: Option<SimUserWithFactors>,
}

/// User in the generated commands of second factors, with the tokens that these commands created if
/// they succeeded.
struct SimUserWithFactors {
    id: ObjectId,
    /// Log index of the command that created the user with a password.
    password: Revision,
    session: Option<TokenId>,
    /// Ids of all second factors and remembered devices, including removed ones.
    factors: Vec<TokenId>,
    /// Id of the newest authenticator app.
    totp: Option<TokenId>,
}

impl SecondFactorCommandGenerator {
    /// Generates the next command of second factors, for the Raft log entry at this index.
    pub(super) fn next(
        &mut self,
        index: Revision,
        chance: &mut SeededRandomGenerator,
    ) -> (Principal, Operation) {
        let Some(user) = &mut self.user else {
            let id = random_id(chance);
            self.user = Some(SimUserWithFactors {
                id,
                password: index,
                session: None,
                factors: Vec::new(),
                totp: None,
            });
            return (admin(), create_user(id, chance));
        };
        let account = ObjectSelector::AccountId(user.id);
        let by_password = Principal::Account {
            id: user.id,
            password: user.password,
        };
        let Some(session) = user.session else {
            let token = browser_token(TokenPurpose::Session, chance);
            user.session = Some(token.id);
            return (by_password, Operation::CreateToken { account, token });
        };
        let in_session = Principal::Token {
            id: session,
            account: user.id,
        };
        let Some(totp) = user.totp else {
            let kinds = [Totp, Passkey, RecoveryCode, RecoveryCode];
            return (in_session, user.add(&kinds, chance));
        };
        let factor = *chance.choose(&user.factors);
        match chance.in_range(0..=15) {
            0..=1 => (by_password, user.log_in(totp, index, chance)),
            2..=5 => (by_password, user.log_in(factor, index, chance)),
            6..=9 => (by_password, Operation::CountWrongCode { factor: totp }),
            10..=11 => {
                let kind = *chance.choose(&[Totp, Passkey, RecoveryCode]);
                (in_session, user.add(&[kind], chance))
            }
            12..=13 => {
                let factor = Some(factor);
                (in_session, Operation::RemoveFactors { account, factor })
            }
            14 => {
                self.user = None;
                let factor = None;
                (admin(), Operation::RemoveFactors { account, factor })
            }
            _ => {
                self.user = None;
                let delete = Operation::Delete {
                    target: account,
                    expected_version: None,
                };
                (admin(), delete)
            }
        }
    }
}

impl SimUserWithFactors {
    fn add(&mut self, kinds: &[SecondFactorKind], chance: &mut SeededRandomGenerator) -> Operation {
        let factors: Vec<_> = kinds.iter().map(|kind| new_factor(*kind, chance)).collect();
        self.factors.extend(factors.iter().map(|factor| factor.id));
        let totp = factors.iter().find(|factor| factor.kind == Totp);
        self.totp = totp.map(|totp| totp.id).or(self.totp);
        Operation::AddFactors(factors)
    }

    /// Generates a login with a second factor or a remembered device. Its time step and signature
    /// counter usually rise with the log index. Otherwise the login looks like a replay.
    fn log_in(
        &mut self,
        token: TokenId,
        index: Revision,
        chance: &mut SeededRandomGenerator,
    ) -> Operation {
        let step = if chance.percent(80) { index.0 } else { 0 };
        let remembers = chance.percent(40);
        let device = remembers.then(|| browser_token(TokenPurpose::RememberedDevice, chance));
        self.factors.extend(device.iter().map(|device| device.id));
        Operation::LogIn(Box::new(SecondFactorLogin {
            account: self.id,
            proof: SecondFactorProof {
                token,
                step,
                sign_count: u32::try_from(step).expect("the log is short"),
            },
            session: browser_token(TokenPurpose::Session, chance),
            device,
            confirms: false,
            link: None,
        }))
    }
}

fn new_factor(kind: SecondFactorKind, chance: &mut SeededRandomGenerator) -> NewSecondFactor {
    let mut credential = FactorCredential::default();
    match kind {
        Passkey => {
            // The records of some passkeys are longer than several disk sectors.
            credential.verifier = vec![0; *chance.choose(&[130, 2000])];
            credential.is_synced = chance.percent(50);
        }
        Totp => {
            credential.verifier = vec![0; 68];
            // Ten wrong codes lock an authenticator app. It begins close to that limit, so that
            // locks are stored too.
            credential.wrong_codes = *chance.choose(&[0, 8, 9]);
        }
        RecoveryCode => {}
    }
    chance.fill(&mut credential.verifier);
    NewSecondFactor {
        id: TokenId::from_bytes(chance.next().to_be_bytes()),
        kind,
        label: TokenLabel::parse(kind.as_str()).expect("a valid label"),
        digest: digest(chance),
        credential,
    }
}

pub(super) fn create_user(id: ObjectId, chance: &mut SeededRandomGenerator) -> Operation {
    let name = format!("person{}", chance.in_range(0..=999_999));
    let hash = format!("$argon2id$v=19$x${:016x}", chance.next());
    Operation::Create {
        id,
        kind: ObjectKind::User,
        edits: vec![
            AttributeEdit::username(&Username::parse(&name).expect("a valid name")),
            AttributeEdit::full_name(&FullName::parse(&name).expect("a valid name")),
        ],
        verifier: Some(StoredHash::parse(&hash).expect("a valid verifier")),
        members: Vec::new(),
    }
}

fn browser_token(purpose: TokenPurpose, chance: &mut SeededRandomGenerator) -> NewTokenSpec {
    new_token(purpose, digest(chance), chance)
}

fn admin() -> Principal {
    Principal::Admin(CommonName::from_certificate("olga"))
}
