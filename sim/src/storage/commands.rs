//! Generates random Raft log entries. Their directory commands use few names, so that they
//! conflict, and some are retries.

use bytes::Bytes;
use quorid_directory::{
    AttributeEdit, AttributeNumber, AttributeProperties, AttributeSyntax, AttributeValue,
    ClientAddress, Command, CommonName, Definition, DirectorySetting, EditAction, FeatureLevel,
    FullName, GroupMemberEdits, GroupName, HashChange, HolderName, HolderRevocation, NUMBERS_FROM,
    NewTokenSpec, ObjectId, ObjectKind, ObjectSelector, Operation, Principal, ReadAccess,
    RequestId, Revision, Role, Schema, SchemaAttribute, SettingChange, StoredHash, Time, TokenId,
    TokenLabel, TokenPurpose, TokenScope, TokenSecretDigest, TokenSelector, Username, WriteAccess,
    events::{Event, EventKind, Step},
};
use quorid_history::chance::SeededRandomGenerator;
use quorid_state::encode_command;
use quorid_storage::LogPayload;
use uuid::Uuid;

use super::{
    app_logins::RandomSsoCommandGenerator, assertions,
    second_factors::SecondFactorCommandGenerator, staged_changes::StagedChangeCommandGenerator,
};

/// Time of the first generated command, in ms of Unix time.
const BEGINNING_MS: u64 = 1_750_000_000_000;

/// Number of different usernames in generated commands. It is small, so that commands conflict.
const NAMES: u64 = 12;
const GROUPS: u64 = 5;
const SITE_ATTRIBUTES: u64 = 3;

/// Generator of random Raft log entries. Each directory command is new or the retry of an earlier
/// one.
pub(super) struct RandomRaftLogEntryGenerator {
    chance: SeededRandomGenerator,
    made: Vec<Command>,
    /// Approximate index of the last generated log entry.
    entries: u64,
    app_logins: RandomSsoCommandGenerator,
    second_factors: SecondFactorCommandGenerator,
    staged_changes: StagedChangeCommandGenerator,
}

impl RandomRaftLogEntryGenerator {
    pub(super) fn new(chance: SeededRandomGenerator) -> Self {
        let made = Vec::new();
        Self {
            chance,
            made,
            entries: 0,
            app_logins: RandomSsoCommandGenerator::default(),
            second_factors: SecondFactorCommandGenerator::default(),
            staged_changes: StagedChangeCommandGenerator::default(),
        }
    }

    /// Generates the Raft log entry for an index. The first entry is always a cluster membership,
    /// so no change of the directory has revision 0.
    pub(super) fn payload(&mut self, index: u64) -> LogPayload {
        self.entries += 1;
        match self.chance.in_range(0..=19) {
            _ if index == 0 => LogPayload::Membership(self.membership()),
            0 => LogPayload::Blank,
            1 => LogPayload::Membership(self.membership()),
            _ => {
                let command = self.command(Revision(index));
                LogPayload::Command(Bytes::from(encode_command(&command)))
            }
        }
    }

    /// Returns random bytes as a cluster membership, because the store does not interpret them.
    /// Some are longer than several disk sectors.
    fn membership(&mut self) -> Bytes {
        let mut bytes = vec![0; *self.chance.choose(&[40, 700, 3000])];
        self.chance.fill(&mut bytes);
        Bytes::from(bytes)
    }

    fn command(&mut self, index: Revision) -> Command {
        let time = Time(BEGINNING_MS + self.made.len() as u64);
        if !self.made.is_empty() && self.chance.percent(15) {
            let mut retry = self.chance.choose(&self.made).clone();
            retry.time = time;
            // If the creation of an object is retried, the object gets another id, because the
            // leader that receives the retry generates a new one.
            if let Operation::Create { id, .. } = &mut retry.operation {
                *id = random_id(&mut self.chance);
            }
            if let Operation::CreateToken { token, .. } = &mut retry.operation {
                token.id = TokenId::from_bytes(self.chance.next().to_be_bytes());
            }
            return retry;
        }
        let admin = Principal::Admin(CommonName::from_certificate("olga"));
        let (principal, operation) = match self.chance.in_range(0..=99) {
            0..20 if !self.made.is_empty() => self.app_logins.next(index, &mut self.chance),
            20..35 if !self.made.is_empty() => self.second_factors.next(index, &mut self.chance),
            35..55 if !self.made.is_empty() => (admin, self.staged_changes.next(&mut self.chance)),
            55..60 if !self.made.is_empty() => (
                Principal::Unauthenticated,
                assertions::next(time, &mut self.chance),
            ),
            60..63 if !self.made.is_empty() => (admin, Operation::Events(self.event_step(time))),
            _ => (admin, self.operation()),
        };
        let command = Command {
            request: RequestId::new(Revision(0), self.chance.next()),
            time,
            client: ClientAddress::parse("192.0.2.1:40000").expect("a valid address"),
            principal,
            operation,
        };
        self.made.push(command.clone());
        command
    }

    fn event_step(&mut self, time: Time) -> Step {
        if self.chance.percent(30) {
            return Step::Tidy { expires: true };
        }
        let event = Event {
            account: Some(self.made_lately()),
            ..Event::new(EventKind::Login, time)
        };
        // Two large batches are enough to be packed into a block.
        Step::Record(vec![event; *self.chance.choose(&[1, 3, 600])])
    }

    fn token(&mut self) -> NewTokenSpec {
        let mut digest = [0; 32];
        self.chance.fill(&mut digest);
        NewTokenSpec {
            id: TokenId::from_bytes(self.chance.next().to_be_bytes()),
            digest: TokenSecretDigest::from_bytes(digest),
            purpose: if self.chance.percent(20) {
                TokenPurpose::PasswordLink
            } else {
                TokenPurpose::Program
            },
            scope: TokenScope::Read,
            label: TokenLabel::default(),
            lifetime_ms: self.chance.percent(50).then_some(50),
            grant: None,
            api: None,
        }
    }

    fn operation(&mut self) -> Operation {
        if self.made.is_empty() {
            // The first generated command sets short retention times. Otherwise the few usernames
            // would stay reserved for long.
            let settings = [
                DirectorySetting::Tombstones,
                DirectorySetting::ReservedNames,
            ];
            return Operation::Configure(settings.map(|setting| self.change_of(setting)).to_vec());
        }
        match self.chance.in_range(0..=30) {
            30 => Operation::DeleteUnusedInvitation {
                account: self.made_lately(),
            },
            29 => Operation::NoteLogin {
                account: self.made_lately(),
            },
            28 => Operation::NoteTokenUse {
                token: self.token_lately(),
            },
            25 | 26 => Operation::CreateToken {
                account: ObjectSelector::AccountId(self.made_lately()),
                token: self.token(),
            },
            27 => Operation::RevokeTokens {
                tokens: TokenSelector::AllOfAccount(ObjectSelector::AccountId(self.made_lately())),
            },
            24 => Operation::Lock {
                account: self.made_lately(),
                until: Time(BEGINNING_MS + self.chance.in_range(0..=99)),
            },
            19 | 20 => Operation::Restore {
                target: self.member(),
            },
            21 => Operation::Purge {
                target: self.member(),
            },
            22 => Operation::FreeName {
                name: self.username(),
            },
            23 => Operation::Revoke(HolderRevocation {
                holder: HolderName::Admin(CommonName::from_certificate("olga")),
                issued_until: Time(self.chance.in_range(0..=99)),
            }),
            17 | 18 => Operation::Revert {
                revision: self.lately(),
            },
            16 => Operation::RaiseLevel {
                to: *self
                    .chance
                    .choose(&[FeatureLevel::BASE, FeatureLevel::SUPPORTED]),
            },
            14 => Operation::Configure(vec![self.setting_change()]),
            15 => self.define(),
            10 => Operation::Create {
                id: random_id(&mut self.chance),
                kind: ObjectKind::Group,
                edits: vec![AttributeEdit::group_name(&self.group_name())],
                verifier: None,
                members: self.members(),
            },
            11..=13 => Operation::Change {
                target: ObjectSelector::GroupName(self.group_name()),
                expected_version: None,
                // Some commands that change a group's members also rename the group.
                edits: if self.chance.percent(30) {
                    vec![AttributeEdit::group_name(&self.group_name())]
                } else {
                    Vec::new()
                },
                verifier: HashChange::Keep,
                members: Some(GroupMemberEdits {
                    add: self.members(),
                    remove: self.members(),
                }),
            },
            0..=4 => Operation::Create {
                id: random_id(&mut self.chance),
                kind: if self.chance.percent(20) {
                    ObjectKind::Service
                } else {
                    ObjectKind::User
                },
                edits: vec![
                    AttributeEdit::username(&self.username()),
                    AttributeEdit::full_name(&self.full_name()),
                    self.edit(),
                ],
                verifier: self.chance.percent(30).then(|| self.verifier()),
                members: Vec::new(),
            },
            5..=7 => Operation::Change {
                target: ObjectSelector::Username(self.username()),
                expected_version: None,
                edits: (0..self.chance.in_range(0..=3))
                    .map(|_| self.edit())
                    .collect(),
                verifier: match self.chance.in_range(0..=3) {
                    0 => HashChange::Keep,
                    1 => HashChange::Remove,
                    2 => HashChange::Rehash(self.verifier()),
                    _ => HashChange::Set(self.verifier()),
                },
                members: None,
            },
            _ => Operation::Delete {
                target: self.member(),
                expected_version: None,
            },
        }
    }

    /// Returns the id of the account or group that was created last.
    fn made_lately(&mut self) -> ObjectId {
        let mut made = self.made.iter().rev();
        let newest = made.find_map(|command| {
            let Operation::Create { id, .. } = &command.operation else {
                return None;
            };
            Some(*id)
        });
        newest.unwrap_or_else(|| random_id(&mut self.chance))
    }

    fn token_lately(&mut self) -> TokenId {
        let mut made = self.made.iter().rev();
        let newest = made.find_map(|command| {
            let Operation::CreateToken { token, .. } = &command.operation else {
                return None;
            };
            Some(token.id)
        });
        newest.unwrap_or(TokenId::from_bytes([0; 8]))
    }

    /// Returns the revision of one of the last log entries. The entry may contain a command that
    /// changed nothing.
    fn lately(&mut self) -> Revision {
        let oldest = self.entries.saturating_sub(12);
        Revision(self.chance.in_range(oldest..=self.entries))
    }

    /// Changes a random setting of the directory to its default or to a random valid value.
    fn setting_change(&mut self) -> SettingChange {
        let setting = *self.chance.choose(&DirectorySetting::ALL);
        match setting {
            DirectorySetting::Tombstones | DirectorySetting::ReservedNames => {
                self.change_of(setting)
            }
            DirectorySetting::History
            | DirectorySetting::HistoryBytes
            | DirectorySetting::Lockout
            | DirectorySetting::LockoutFailures
            | DirectorySetting::SessionIdle
            | DirectorySetting::SessionLifetime
            | DirectorySetting::RememberedDevices
            | DirectorySetting::FreshLogin
            | DirectorySetting::VisibleAttributes
            | DirectorySetting::Confirmations
            | DirectorySetting::EverybodyNeedsSecondFactor
            | DirectorySetting::AccessTokenLimit
            | DirectorySetting::RefreshTokenLimit
            | DirectorySetting::DormantAfter
            | DirectorySetting::DormantLimit
            | DirectorySetting::ReadLease
            | DirectorySetting::LogArchive
            | DirectorySetting::Events
            | DirectorySetting::EventsBytes
            | DirectorySetting::RolesNeedSecondFactor
            | DirectorySetting::RolesNeedFreshLogin => {
                let value = self
                    .chance
                    .in_range(setting.min_value()..=setting.max_value());
                let value = self.chance.percent(80).then_some(value);
                SettingChange::new(setting, value).expect("a value within the setting's bounds")
            }
        }
    }

    /// Sets a retention time of at most 30 ms. It ends after a few commands, because each command
    /// is a millisecond later than the one before.
    fn change_of(&mut self, setting: DirectorySetting) -> SettingChange {
        let value = Some(self.chance.in_range(0..=30));
        SettingChange::new(setting, value).expect("a value within the setting's bounds")
    }

    /// Defines one of a few custom attributes of the schema. After some commands, most of them
    /// exist already.
    fn define(&mut self) -> Operation {
        let number = self.chance.in_range(1..=SITE_ATTRIBUTES);
        let definition = Definition::new(AttributeProperties {
            name: format!("site_{number}"),
            accounts: true,
            groups: number == 1,
            syntax: "line".to_owned(),
            values_max: 2,
            unique: number == 2,
            indexed: number == 3,
            changed_by: WriteAccess::Manager,
            read_by: ReadAccess::Everyone,
        });
        let definition = definition.expect("a site may add it");
        Operation::DefineAttribute { definition }
    }

    /// Edits a random attribute of an account or group, with one of a few values.
    fn edit(&mut self) -> AttributeEdit {
        if self.chance.percent(10) {
            let number = AttributeNumber::FIRST_CUSTOM.0;
            let number = u64::from(number) + self.chance.in_range(0..=SITE_ATTRIBUTES - 1);
            let number = AttributeNumber(u32::try_from(number).expect("small"));
            let value = format!("value {}", self.chance.in_range(1..=NAMES));
            return AttributeEdit::set(number, AttributeValue::Text(value));
        }
        let attribute = self.chance.choose(Schema::builtin().rows());
        let values: Vec<_> = (0..self.chance.in_range(1..=2))
            .map(|_| self.value(attribute))
            .collect();
        let action = match self.chance.in_range(0..=9) {
            _ if attribute.never_reused && self.chance.percent(50) => EditAction::Assign,
            0 => EditAction::Clear,
            1 | 2 => EditAction::Remove(values),
            3 | 4 => EditAction::Add(values),
            _ => EditAction::Replace(values),
        };
        AttributeEdit {
            attribute: attribute.number,
            action,
        }
    }

    fn value(&mut self, attribute: &SchemaAttribute) -> AttributeValue {
        AttributeValue::Text(match attribute.syntax {
            AttributeSyntax::PosixNumber => {
                return AttributeValue::Number(NUMBERS_FROM + self.chance.in_range(0..=NAMES));
            }
            AttributeSyntax::LoginName | AttributeSyntax::Reference => {
                self.username().as_str().to_owned()
            }
            AttributeSyntax::RealName => self.full_name().as_str().to_owned(),
            AttributeSyntax::GroupName | AttributeSyntax::GroupReference => {
                self.group_name().as_str().to_owned()
            }
            AttributeSyntax::Role => self.chance.choose(&Role::ALL).as_str().to_owned(),
            AttributeSyntax::Line { .. }
            | AttributeSyntax::Text { .. }
            | AttributeSyntax::Mail
            | AttributeSyntax::Phone
            | AttributeSyntax::Language
            | AttributeSyntax::Zone
            | AttributeSyntax::Flag
            | AttributeSyntax::Time
            | AttributeSyntax::Path
            | AttributeSyntax::Gecos
            | AttributeSyntax::SshKey
            | AttributeSyntax::RedirectUri
            | AttributeSyntax::WebAddress
            | AttributeSyntax::TokenLifetime
            | AttributeSyntax::SigningAlgorithm
            | AttributeSyntax::Oauth(_) => {
                format!("{}-{}", attribute.name, self.chance.in_range(1..=NAMES))
            }
        })
    }

    /// Chooses group members to add or remove. The list is often empty, because a change with an
    /// unknown member is refused.
    fn members(&mut self) -> Vec<ObjectSelector> {
        let members = self.chance.in_range(0..=2);
        (0..members).map(|_| self.member()).collect()
    }

    fn member(&mut self) -> ObjectSelector {
        if self.chance.percent(70) {
            ObjectSelector::Username(self.username())
        } else {
            ObjectSelector::GroupName(self.group_name())
        }
    }

    fn group_name(&mut self) -> GroupName {
        let name = format!("group {}", self.chance.in_range(1..=GROUPS));
        GroupName::parse(&name).expect("a valid name")
    }

    fn username(&mut self) -> Username {
        let name = format!("name{}", self.chance.in_range(1..=NAMES));
        Username::parse(&name).expect("a valid name")
    }

    fn full_name(&mut self) -> FullName {
        let words = usize::try_from(self.chance.in_range(1..=12)).expect("few");
        FullName::parse("Somebody ".repeat(words).trim()).expect("a valid name")
    }

    fn verifier(&mut self) -> StoredHash {
        let text = format!("$argon2id$v=19$x${:016x}", self.chance.next());
        StoredHash::parse(&text).expect("a valid verifier")
    }
}

pub(super) fn random_id(chance: &mut SeededRandomGenerator) -> ObjectId {
    let mut bytes = [0; 16];
    chance.fill(&mut bytes);
    ObjectId::new(Uuid::from_bytes(bytes))
}
