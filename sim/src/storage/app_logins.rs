//! Generates commands of single sign-on, which refer to each other: a user logs in and opens an
//! app, the app renews its access, and the session ends.

use std::iter;

use quorid_directory::{
    ApiAccess, AttributeEdit, AttributeNumber, AttributeValue, CommonName, HashChange,
    LOGOUT_NOTICE_ADDRESS, LoginPageAppearance, NewTokenSpec, OPEN_TO, OauthAppGrant, ObjectId,
    ObjectKind, ObjectSelector, Operation, Principal, REAL_NAME, REDIRECT_URI, Revision,
    SsoConfiguration, SsoSigningKey, StoredHash, Time, TokenId, TokenLabel, TokenPurpose,
    TokenScope, TokenSecretDigest, TokenSelector, Username,
};
use quorid_history::chance::SeededRandomGenerator;

/// Ids of the only user and of the only app in the generated commands of single sign-on.
const USER: ObjectId = ObjectId::from_bytes([1; 16]);
const APP: ObjectId = ObjectId::from_bytes([2; 16]);
/// Id of the API in grants. The rules store it without looking for its account.
const API: ObjectId = ObjectId::from_bytes([3; 16]);

/// Name of the report's counter for accepted grants with an API.
pub(super) const FIGURE: &str = "logins to apps with an API";

/// Kinds of the first commands, which chance alone would seldom put in this order: the user, the
/// app, a password, a session and a grant.
const FIRST_KINDS: [u64; 5] = [0, 1, 11, 10, 7];

/// Generator of commands of single sign-on. It remembers what the earlier commands created, if they
/// succeeded.
#[derive(Default)]
pub(super) struct RandomSsoCommandGenerator {
    /// Number of commands so far.
    generated: usize,
    /// Log index of the command that set the user's password last.
    password: Revision,
    /// Log index of the command that changed the configuration of single sign-on last.
    configuration: Revision,
    session: Option<TokenId>,
    grant: Option<TokenId>,
    /// Digests of the app's last two refresh tokens, the newest last.
    refresh_tokens: [Option<TokenSecretDigest>; 2],
}

impl RandomSsoCommandGenerator {
    /// Generates the next command of single sign-on, for the Raft log entry at this index.
    pub(super) fn next(
        &mut self,
        index: Revision,
        chance: &mut SeededRandomGenerator,
    ) -> (Principal, Operation) {
        let admin = Principal::Admin(CommonName::from_certificate("olga"));
        let in_session = |session| Principal::Token {
            id: session,
            account: USER,
        };
        let first = FIRST_KINDS.get(self.generated).copied();
        let kind = first.unwrap_or_else(|| chance.in_range(0..=13));
        self.generated += 1;
        let operation = match (kind, self.session, self.grant) {
            (0, ..) => create(USER, ObjectKind::User, "sara", &[(REAL_NAME, "Sara")]),
            (1, ..) => {
                let attributes = [
                    (REDIRECT_URI, "https://wiki.example.org/callback"),
                    (LOGOUT_NOTICE_ADDRESS, "https://wiki.example.org/logout"),
                    (OPEN_TO, "everybody"),
                ];
                create(APP, ObjectKind::Service, "wiki", &attributes)
            }
            (2, ..) => self.configure(index, chance),
            (3, Some(session), _) => Operation::ForgetBackchannelLogouts(vec![(session, APP)]),
            (4, Some(session), _) => Operation::RevokeTokens {
                tokens: TokenSelector::Id(session),
            },
            (5 | 6, _, Some(grant)) => {
                let presented = chance
                    .choose(&self.refresh_tokens)
                    .unwrap_or_else(|| digest(chance));
                let next = self.refreshed(chance);
                Operation::ReplaceRefreshToken {
                    grant,
                    presented,
                    next,
                }
            }
            (12, _, Some(grant)) => Operation::ReleaseGrant { grant },
            (13, ..) => Operation::EndStaleLogins { account: USER },
            (7..=9, Some(session), _) => {
                let token = self.new_grant(session, chance);
                return (in_session(session), create_token(token));
            }
            (10, ..) if self.password > Revision(0) => {
                let by_password = Principal::Account {
                    id: USER,
                    password: self.password,
                };
                let token = new_token(TokenPurpose::Session, digest(chance), chance);
                self.session = Some(token.id);
                return (by_password, create_token(token));
            }
            _ => {
                self.password = index;
                let text = format!("$argon2id$v=19$x${:016x}", chance.next());
                let verifier = StoredHash::parse(&text).expect("a valid verifier");
                Operation::Change {
                    target: ObjectSelector::AccountId(USER),
                    expected_version: None,
                    edits: Vec::new(),
                    verifier: HashChange::Set(verifier),
                    members: None,
                }
            }
        };
        (admin, operation)
    }

    fn new_grant(&mut self, session: TokenId, chance: &mut SeededRandomGenerator) -> NewTokenSpec {
        let digest = self.refreshed(chance);
        let scopes = if chance.percent(20) {
            "openid offline_access"
        } else {
            "openid"
        };
        let api = chance.percent(70).then(|| {
            let count = *chance.choose(&[0, 1, ApiAccess::SCOPES_MAX]);
            let scopes = (0..count).map(|i| format!("billing:scope{i}")).collect();
            ApiAccess {
                api: API,
                scopes,
                is_optional: chance.percent(50),
            }
        });
        let token = NewTokenSpec {
            api,
            grant: Some(OauthAppGrant::new(APP, session, scopes.to_owned(), Time(0))),
            ..new_token(TokenPurpose::Grant, digest, chance)
        };
        self.grant = Some(token.id);
        token
    }

    /// Generates the next refresh token of the app, and returns its digest.
    fn refreshed(&mut self, chance: &mut SeededRandomGenerator) -> TokenSecretDigest {
        let next = digest(chance);
        self.refresh_tokens = [self.refresh_tokens[1], Some(next)];
        next
    }

    fn configure(&mut self, index: Revision, chance: &mut SeededRandomGenerator) -> Operation {
        let version = self.configuration;
        self.configuration = index;
        let mut bytes = vec![0; usize::try_from(chance.in_range(1..=2000)).expect("few")];
        chance.fill(&mut bytes);
        Operation::ConfigureSso(Box::new(SsoConfiguration {
            saml_keys: Vec::new(),
            site: quorid_directory::Site::default(),
            issuer: "https://id.example.org".to_owned(),
            secret: [u8::from(chance.percent(10)); 16],
            earlier_secrets: (0..chance.in_range(0..=2))
                .map(|_| digest(chance).as_bytes().to_vec())
                .collect(),
            keys: vec![SsoSigningKey {
                algorithm: "RS256".to_owned(),
                public: bytes.clone(),
                private: bytes,
                published: Time(0),
                signs_from: Some(Time(0)),
                replaced: None,
            }],
            appearance: LoginPageAppearance::default(),
            // Sometimes expects that no configuration of single sign-on exists, because a power cut
            // may have removed the command that stored it.
            version: if chance.percent(20) {
                Revision(0)
            } else {
                version
            },
        }))
    }
}

fn create(
    id: ObjectId,
    kind: ObjectKind,
    username: &str,
    attributes: &[(AttributeNumber, &str)],
) -> Operation {
    let username = Username::parse(username).expect("a valid name");
    let edits = attributes.iter().map(|(attribute, text)| {
        AttributeEdit::set(*attribute, AttributeValue::Text((*text).to_owned()))
    });
    Operation::Create {
        id,
        kind,
        edits: iter::once(AttributeEdit::username(&username))
            .chain(edits)
            .collect(),
        verifier: None,
        members: Vec::new(),
    }
}

fn create_token(token: NewTokenSpec) -> Operation {
    Operation::CreateToken {
        account: ObjectSelector::AccountId(USER),
        token,
    }
}

pub(super) fn new_token(
    purpose: TokenPurpose,
    digest: TokenSecretDigest,
    chance: &mut SeededRandomGenerator,
) -> NewTokenSpec {
    NewTokenSpec {
        id: TokenId::from_bytes(chance.next().to_be_bytes()),
        digest,
        purpose,
        scope: TokenScope::Write,
        label: TokenLabel::default(),
        lifetime_ms: None,
        grant: None,
        api: None,
    }
}

pub(super) fn digest(chance: &mut SeededRandomGenerator) -> TokenSecretDigest {
    let mut bytes = [0; 32];
    chance.fill(&mut bytes);
    TokenSecretDigest::from_bytes(bytes)
}
