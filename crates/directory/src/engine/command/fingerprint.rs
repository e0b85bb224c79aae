//! Fingerprints of requests. They distinguish a retry from a different request with the same
//! request id.

use sha2::{Digest, Sha256};

use super::{Command, GroupMemberEdits, HashChange, ObjectSelector, Operation, TokenSelector};
use crate::{
    accounts::account_invitation::InvitationStep,
    apps::sso::LoginPageAppearance,
    authentication::{
        factor::ImportedAccount,
        revocation::{HolderName, HolderRevocation},
        token::{NewTokenSpec, TokenPurpose},
    },
    groups::{delegation, staged::StagedChangeStep},
    model::{
        Revision,
        definition::AttributeProperties,
        edit::{AttributeEdit, EditAction},
        value::AttributeValue,
    },
    providers::Step,
    provisioning::Control,
};

/// Hash of the content of a client's request: the first 16 bytes of a SHA-256. A retry has the
/// fingerprint of the first attempt; a different request with the same request id does not.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct RequestFingerprint([u8; 16]);

impl RequestFingerprint {
    /// Converts the 16 stored bytes of a fingerprint.
    pub const fn from_bytes(bytes: [u8; 16]) -> Self {
        Self(bytes)
    }

    /// The 16 bytes of the fingerprint.
    pub const fn as_bytes(&self) -> &[u8; 16] {
        &self.0
    }
}

impl Command {
    /// Computes the fingerprint of the request. It covers only the fields that are equal in every
    /// retry, so it excludes the time, the ids that servers generate, the client's identity and
    /// address, and the password hash with its random salt.
    pub fn fingerprint(&self) -> RequestFingerprint {
        self.operation.fingerprint()
    }
}

impl Operation {
    /// The [fingerprint](Command::fingerprint) of a command with this operation.
    pub fn fingerprint(&self) -> RequestFingerprint {
        let mut hash = RequestFieldHasher::new();
        // A change of members alone was once an operation of its own, and keeps its tag.
        if let Some(change) = self.as_members_only() {
            hash.tag(4).selector(change.group);
            hash.version(change.expected_version)
                .members(change.members);
            return hash.finish();
        }
        // The first tag identifies the operation. A new operation takes an unused number.
        match self {
            Operation::Create {
                id: _,
                kind,
                edits,
                verifier,
                members,
            } => {
                hash.tag(1).tag(kind.byte()).edits(edits);
                hash.flag(verifier.is_some());
                // An empty list adds nothing, not even its length. Stored fingerprints depend on
                // that.
                if !members.is_empty() {
                    hash.selectors(members);
                }
                &mut hash
            }
            Operation::Change {
                target,
                expected_version,
                edits,
                verifier,
                members,
            } => {
                hash.tag(2).selector(target).version(*expected_version);
                hash.edits(edits).tag(match verifier {
                    HashChange::Keep => 0,
                    HashChange::Set(_) => 1,
                    HashChange::Remove => 2,
                    HashChange::Rehash(_) => 3,
                });
                hash.each(members, RequestFieldHasher::members)
            }
            Operation::StageMembers { step, members } => {
                hash.tag(27).staged_step(step).members(members)
            }
            Operation::CommitStaged(commit) => {
                if let Some(fingerprint) = commit.fingerprint {
                    return fingerprint;
                }
                hash.tag(28)
                    .staged_step(&commit.step)
                    .flag(commit.creates_group);
                hash.version(commit.expected_version).edits(&commit.edits);
                hash.members(&commit.subgroups)
            }
            Operation::FinishStaged { change } => hash.tag(29).number(change.0),
            Operation::Lock { account, until } => {
                let account = ObjectSelector::AccountId(*account);
                hash.tag(14).selector(&account).number(until.0)
            }
            Operation::Delete {
                target,
                expected_version,
            } => hash.tag(3).selector(target).version(*expected_version),
            Operation::Configure(changes) => hash.tag(6).list(changes, |hash, change| {
                hash.text(change.setting().as_str())
                    .optional_number(change.value())
            }),
            Operation::Restore { target } => hash.tag(7).selector(target),
            Operation::Purge { target } => hash.tag(8).selector(target),
            Operation::FreeName { name } => hash.tag(9).text(name.as_str()),
            Operation::Revert { revision } => hash.tag(11).number(revision.0),
            Operation::DefineAttribute { definition } => {
                hash.tag(5).properties(&definition.properties())
            }
            Operation::Revoke(HolderRevocation {
                holder,
                issued_until,
            }) => {
                hash.tag(13).tag(match holder {
                    HolderName::Server(_) => 0,
                    HolderName::Admin(_) => 1,
                });
                hash.text(holder.name().as_str()).number(issued_until.0)
            }
            Operation::CreateToken { account, token } => {
                hash.tag(15).selector(account).token(token)
            }
            Operation::Invitations(step) => hash.tag(40).invitations(step),
            Operation::RevokeTokens { tokens } => match tokens {
                TokenSelector::Id(id) => hash.tag(16).tag(1).bytes(id.as_bytes()),
                TokenSelector::AllOfAccount(account) => hash.tag(16).tag(2).selector(account),
                TokenSelector::LoginsOfAccount(account) => hash.tag(16).tag(3).selector(account),
            },
            Operation::NoteTokenUse { token } => hash.tag(17).bytes(token.as_bytes()),
            Operation::NoteRejectedUrl(tried) => hash
                .tag(52)
                .bytes(tried.app.as_bytes())
                .number(tried.kind.tried_attribute().0.into())
                .bytes(tried.address.as_bytes()),
            Operation::NoteLogin { account } => hash.tag(25).bytes(account.as_bytes()),
            Operation::DeleteUnusedInvitation { account } => hash.tag(26).bytes(account.as_bytes()),
            Operation::HandleInactivity { account } => hash.tag(54).bytes(account.as_bytes()),
            Operation::ReplaceRefreshToken {
                grant,
                presented,
                next,
            } => {
                hash.tag(18).bytes(grant.as_bytes());
                hash.bytes(presented.as_bytes()).bytes(next.as_bytes())
            }
            Operation::RedeemGrant { grant } => hash.tag(30).bytes(grant.as_bytes()),
            Operation::ReleaseGrant { grant } => hash.tag(31).bytes(grant.as_bytes()),
            Operation::EndStaleLogins { account } => hash.tag(32).bytes(account.as_bytes()),
            // The digest covers all claims of the token.
            Operation::IssueAdminToken(token) => hash.tag(70).bytes(token.digest.as_bytes()),
            Operation::UseAssertion(assertion) => hash
                .tag(33)
                .bytes(assertion.id.as_bytes())
                .number(assertion.expires.0),
            // The fingerprint omits the signing keys, because a server generates new ones for a
            // retry. Clients give this command no request id, so the parts of feature level 14 are
            // left out too.
            Operation::ConfigureSso(sso) => {
                let LoginPageAppearance {
                    name,
                    color,
                    logo,
                    dark_logo: _,
                    texts: _,
                    app_icons,
                } = &sso.appearance;
                hash.tag(19).text(&sso.issuer).text(name).text(color);
                hash.length(logo.len()).bytes(logo).number(sso.version.0);
                hash.each(app_icons, |hash, (app, icon)| {
                    hash.bytes(app.as_bytes()).length(icon.len()).bytes(icon)
                })
            }
            // The version is enough, because clients give this command no request id to retry with.
            Operation::ConfigureCertificates(certificates) => {
                hash.tag(55).number(certificates.version.0)
            }
            Operation::ForgetBackchannelLogouts(notices) => {
                hash.tag(20).each(notices, |hash, (session, app)| {
                    hash.bytes(session.as_bytes()).bytes(app.as_bytes())
                })
            }
            // The session's digest is part of the fingerprint, so that a second login with the same
            // code is never a retry.
            Operation::LogIn(login) => {
                hash.tag(21).bytes(login.proof.token.as_bytes());
                hash.bytes(login.session.digest.as_bytes())
            }
            Operation::CountWrongCode { factor } => hash.tag(22).bytes(factor.as_bytes()),
            Operation::AddFactors(factors) => hash
                .tag(23)
                .each(factors, |hash, factor| hash.bytes(factor.digest.as_bytes())),
            Operation::AddFirstPasskey(first) => {
                hash.tag(34).bytes(first.passkey.digest.as_bytes());
                hash.bytes(first.session.digest.as_bytes())
                    .edits(&first.edits)
            }
            Operation::RemoveFactors { account, factor } => {
                hash.tag(24).selector(account);
                hash.each(factor, |hash, id| hash.bytes(id.as_bytes()))
            }
            Operation::AddTimedMembers(addition) => {
                hash.tag(41)
                    .selector(&addition.group)
                    .version(addition.expected_version);
                hash.selectors(&addition.members)
                    .optional_number(addition.duration_ms)
                    .text(&addition.reason)
                    .each(addition.expires, |hash, expires| hash.number(expires.0))
            }
            Operation::ChangeSourceMembers(request) => {
                hash.tag(56)
                    .selector(&request.group)
                    .version(request.expected_version);
                hash.selectors(&request.members.add)
                    .selectors(&request.members.remove)
                    .text(&request.source)
            }
            // The name is enough: a server chooses the request ids of these commands, and never
            // reuses one.
            Operation::Source(step) => hash.tag(57).text(step.name()),
            Operation::Join(join) => {
                hash.tag(42).bytes(join.group.as_bytes());
                hash.number(join.duration_ms).text(&join.reason)
            }
            Operation::Delegation(step) => hash.tag(53).delegation_step(step),
            Operation::NoteSweep(cursor) => hash
                .tag(49)
                .number(cursor.revision.0)
                .number(cursor.passes.into())
                .number(cursor.last_pass_end.0)
                .bytes(cursor.account.as_bytes()),
            Operation::RecordRequest(fingerprint) => hash.tag(58).bytes(fingerprint.as_bytes()),
            Operation::RunDueTask => hash.tag(43),
            // The destination is left out, because a retry may have one only after an upgrade.
            Operation::ControlTarget(control) => {
                hash.tag(44)
                    .selector(&control.app)
                    .text(control.protocol.as_str());
                match control.control {
                    Control::Pause => hash.tag(1),
                    Control::Resume => hash.tag(2),
                    Control::Compare => hash.tag(3),
                    Control::Approve(count) => hash.tag(4).number(count),
                    Control::Rewind(to) => hash.tag(5).number(to.0),
                    // The secret is left out, because a server encrypts it anew for each retry.
                    Control::SetSecret(_) => hash.tag(6),
                    Control::SetHeader(_) => hash.tag(7),
                }
            }
            Operation::ReportDeliveries(report) => hash.tag(45).number(report.base_revision.0),
            Operation::RecheckTargets(recheck) => hash.tag(50).bytes(recheck.account.as_bytes()),
            Operation::MarkDone(mark) => hash
                .tag(51)
                .bytes(mark.account.as_bytes())
                .bytes(mark.app.as_bytes())
                .flag(mark.is_done),
            Operation::Import(import) => {
                match &import.account {
                    ImportedAccount::New {
                        edits, verifier, ..
                    } => hash.tag(47).edits(edits).flag(verifier.is_some()),
                    ImportedAccount::Existing(account) => hash.tag(48).selector(account),
                };
                hash.each(&import.credentials.factors, |hash, factor| {
                    hash.bytes(factor.digest.as_bytes())
                })
                .each(&import.credentials.links, |hash, link| {
                    hash.text(&link.key())
                })
                .each(&import.credentials.unlinked, |hash, provider| {
                    hash.bytes(provider.as_bytes())
                })
            }
            Operation::Provider(step) => hash.tag(46).provider_step(step),
            Operation::RaiseLevel { to } => hash.tag(12).bytes(to.0.to_be_bytes()),
        };
        hash.finish()
    }
}

/// Hashes the fields of a request with tags and lengths between them, so that different requests
/// never yield the same bytes. Fingerprints are stored with outcomes, so neither the order of the
/// fields nor the tags may change.
struct RequestFieldHasher(Sha256);

impl RequestFieldHasher {
    fn new() -> Self {
        Self(Sha256::new_with_prefix(b"quorid request 2\n"))
    }

    fn bytes(&mut self, bytes: impl AsRef<[u8]>) -> &mut Self {
        self.0.update(bytes);
        self
    }

    fn tag(&mut self, tag: u8) -> &mut Self {
        self.bytes([tag])
    }

    fn flag(&mut self, flag: bool) -> &mut Self {
        self.tag(u8::from(flag))
    }

    fn text(&mut self, text: &str) -> &mut Self {
        self.length(text.len()).bytes(text)
    }

    fn length(&mut self, length: usize) -> &mut Self {
        self.number(length as u64)
    }

    fn number(&mut self, number: u64) -> &mut Self {
        self.bytes(number.to_be_bytes())
    }

    fn optional_number(&mut self, number: Option<u64>) -> &mut Self {
        self.flag(number.is_some()).number(number.unwrap_or(0))
    }

    /// Hashes the items of a list without its length. An `Option` counts as a list of at most one
    /// item, so `None` adds nothing.
    fn each<T>(
        &mut self,
        items: impl IntoIterator<Item = T>,
        hash: impl Fn(&mut Self, T) -> &mut Self,
    ) -> &mut Self {
        items.into_iter().fold(self, hash)
    }

    /// Hashes the length of a list and its items.
    fn list<T>(
        &mut self,
        items: &[T],
        hash: impl for<'h> Fn(&'h mut Self, &T) -> &'h mut Self,
    ) -> &mut Self {
        items.iter().fold(self.length(items.len()), hash)
    }

    /// Hashes attribute edits sorted by attribute, because the order of edits of different
    /// attributes has no meaning.
    fn edits(&mut self, edits: &[AttributeEdit]) -> &mut Self {
        let mut sorted: Vec<_> = edits.iter().collect();
        sorted.sort_by_key(|edit| edit.attribute);
        self.list(&sorted, |hash, edit| {
            hash.bytes(edit.attribute.0.to_be_bytes());
            hash.tag(match edit.action {
                EditAction::Add(_) => 1,
                EditAction::Remove(_) => 2,
                EditAction::Replace(_) => 3,
                EditAction::Clear => 4,
                EditAction::Assign => 5,
            });
            hash.list(edit.action.values(), |hash, value| match value {
                AttributeValue::Text(text) => hash.tag(1).text(text),
                AttributeValue::Number(number) => hash.tag(2).number(*number),
            })
        })
    }

    /// Hashes a new token without its id and digest, because servers generate both anew for each
    /// retry.
    fn token(&mut self, token: &NewTokenSpec) -> &mut Self {
        let NewTokenSpec {
            id: _,
            digest: _,
            purpose,
            scope,
            label,
            lifetime_ms,
            grant,
            api,
        } = token;
        self.tag(match purpose {
            TokenPurpose::Program => 1,
            TokenPurpose::Session => 2,
            TokenPurpose::PasswordLink => 3,
            TokenPurpose::ClientSecret => 4,
            TokenPurpose::Grant => 5,
            TokenPurpose::DeviceLogin => 6,
            TokenPurpose::SecondFactor(_) => 7,
            TokenPurpose::RememberedDevice => 8,
            TokenPurpose::ProviderSecret => 9,
            TokenPurpose::AdminAccess => 10,
        });
        self.text(scope.as_str()).text(label.as_str());
        self.optional_number(*lifetime_ms);
        self.each(grant, |hash, grant| {
            hash.bytes(grant.app.as_bytes());
            hash.bytes(grant.session.as_bytes());
            if let Some(device) = grant.device {
                hash.bytes(device.as_bytes());
            }
            // These fields were added later. They are hashed only if they are set, so that stored
            // fingerprints stay valid.
            if !grant.acr.is_empty() || grant.is_transient {
                hash.text(&grant.acr).flag(grant.is_transient);
            }
            if grant.indexes_session {
                hash.flag(true);
            }
            hash.text(&grant.scopes).number(grant.logged_in.0)
        });
        let additional_apis = grant.iter().flat_map(|grant| &grant.additional_apis);
        self.each(api.iter().chain(additional_apis), |hash, api| {
            hash.bytes(api.api.as_bytes()).flag(api.is_optional);
            hash.list(&api.scopes, |hash, scope| hash.text(scope))
        })
    }

    fn invitations(&mut self, step: &InvitationStep) -> &mut Self {
        match step {
            InvitationStep::Request { accounts, resend } => {
                self.tag(1).selectors(accounts).flag(*resend)
            }
            InvitationStep::Cancel(accounts) => self.tag(2).selectors(accounts),
            InvitationStep::Issue(links) => self
                .tag(3)
                .each(links, |hash, link| hash.bytes(link.id.as_bytes())),
            InvitationStep::Report(deliveries) => self.tag(4).each(deliveries, |hash, delivery| {
                hash.bytes(delivery.link.as_bytes())
            }),
        }
    }

    fn delegation_step(&mut self, step: &delegation::Step) -> &mut Self {
        match step {
            delegation::Step::Ask { group, reason } => self.tag(1).selector(group).text(reason),
            delegation::Step::Withdraw(group) => self.tag(2).selector(group),
            delegation::Step::Answer {
                group,
                account,
                approves,
            } => self
                .tag(3)
                .selector(group)
                .selector(account)
                .flag(*approves),
            // The tag is enough: only servers propose this step, and they never reuse a request id.
            delegation::Step::Emailed(_) => self.tag(4),
        }
    }

    fn provider_step(&mut self, step: &Step) -> &mut Self {
        match step {
            Step::SetSecret { provider, .. } => self.tag(1).bytes(provider.as_bytes()),
            Step::Link(link) => self.tag(2).text(&link.key()),
            Step::Adopt { link, external_id } => self.tag(3).text(&link.key()).text(external_id),
            Step::Create { link, edits, .. } => self.tag(4).text(&link.key()).edits(edits),
            Step::Follow {
                link,
                group,
                is_member,
            } => self
                .tag(5)
                .text(&link.key())
                .bytes(group.as_bytes())
                .flag(*is_member),
            Step::LogIn { link, session, .. } => self
                .tag(6)
                .text(&link.key())
                .bytes(session.digest.as_bytes()),
            Step::Revoke(link) => self.tag(8).text(&link.key()),
            Step::Unlink { account, provider } => {
                self.tag(7).selector(account).bytes(provider.as_bytes())
            }
        }
    }

    fn properties(&mut self, properties: &AttributeProperties) -> &mut Self {
        let AttributeProperties {
            name,
            accounts,
            groups,
            syntax,
            values_max,
            unique,
            indexed,
            changed_by,
            read_by,
        } = properties;
        self.text(name).text(syntax).length(*values_max);
        self.each([*accounts, *groups, *unique, *indexed], Self::flag);
        self.text(changed_by.as_str()).text(read_by.as_str())
    }

    fn staged_step(&mut self, step: &StagedChangeStep) -> &mut Self {
        self.number(step.change.0).bytes(step.group.as_bytes());
        self.number(step.earlier_steps.into())
    }

    fn members(&mut self, members: &GroupMemberEdits) -> &mut Self {
        self.selectors(&members.add).selectors(&members.remove)
    }

    fn selectors(&mut self, selectors: &[ObjectSelector]) -> &mut Self {
        self.list(selectors, Self::selector)
    }

    fn selector(&mut self, selector: &ObjectSelector) -> &mut Self {
        match selector {
            ObjectSelector::AccountId(id) => self.tag(1).bytes(id.as_bytes()),
            ObjectSelector::Username(name) => self.tag(2).text(name.as_str()),
            ObjectSelector::GroupId(id) => self.tag(3).bytes(id.as_bytes()),
            ObjectSelector::GroupName(name) => self.tag(4).text(name.as_str()),
        }
    }

    fn version(&mut self, version: Option<Revision>) -> &mut Self {
        match version {
            Some(Revision(version)) => self.tag(1).number(version),
            None => self.tag(0),
        }
    }

    fn finish(self) -> RequestFingerprint {
        let digest = self.0.finalize();
        let (prefix, _) = digest
            .split_first_chunk::<16>()
            .expect("SHA-256 gives 32 bytes");
        RequestFingerprint(*prefix)
    }
}
