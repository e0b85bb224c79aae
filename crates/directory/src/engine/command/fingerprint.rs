//! Fingerprints of requests. They distinguish a retry from a different request with the same
//! request id.

use sha2::{Digest, Sha256};

use super::{Command, GroupMemberEdits, ObjectSelector};
use crate::{
    accounts::account_invitation::InvitationStep,
    authentication::token::{NewTokenSpec, TokenPurpose},
    groups::{delegation, staged::StagedChangeStep},
    model::{
        Revision,
        definition::AttributeProperties,
        edit::{AttributeEdit, EditAction},
        value::AttributeValue,
    },
    providers::Step,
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

/// Hashes the fields of a request with tags and lengths between them, so that different requests
/// never yield the same bytes. Fingerprints are stored with outcomes, so neither the order of the
/// fields nor the tags may change.
pub(super) struct RequestFieldHasher(Sha256);

impl RequestFieldHasher {
    pub(super) fn new() -> Self {
        Self(Sha256::new_with_prefix(b"quorid request 2\n"))
    }

    pub(super) fn bytes(&mut self, bytes: impl AsRef<[u8]>) -> &mut Self {
        self.0.update(bytes);
        self
    }

    pub(super) fn tag(&mut self, tag: u8) -> &mut Self {
        self.bytes([tag])
    }

    pub(super) fn flag(&mut self, flag: bool) -> &mut Self {
        self.tag(u8::from(flag))
    }

    pub(super) fn text(&mut self, text: &str) -> &mut Self {
        self.length(text.len()).bytes(text)
    }

    pub(super) fn length(&mut self, length: usize) -> &mut Self {
        self.number(length as u64)
    }

    pub(super) fn number(&mut self, number: u64) -> &mut Self {
        self.bytes(number.to_be_bytes())
    }

    pub(super) fn optional_number(&mut self, number: Option<u64>) -> &mut Self {
        self.flag(number.is_some()).number(number.unwrap_or(0))
    }

    /// Hashes the items of a list without its length. An `Option` counts as a list of at most one
    /// item, so `None` adds nothing.
    pub(super) fn each<T>(
        &mut self,
        items: impl IntoIterator<Item = T>,
        hash: impl Fn(&mut Self, T) -> &mut Self,
    ) -> &mut Self {
        items.into_iter().fold(self, hash)
    }

    /// Hashes the length of a list and its items.
    pub(super) fn list<T>(
        &mut self,
        items: &[T],
        hash: impl for<'h> Fn(&'h mut Self, &T) -> &'h mut Self,
    ) -> &mut Self {
        items.iter().fold(self.length(items.len()), hash)
    }

    /// Hashes attribute edits sorted by attribute, because the order of edits of different
    /// attributes has no meaning.
    pub(super) fn edits(&mut self, edits: &[AttributeEdit]) -> &mut Self {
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
    pub(super) fn token(&mut self, token: &NewTokenSpec) -> &mut Self {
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

    pub(super) fn invitations(&mut self, step: &InvitationStep) -> &mut Self {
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

    pub(super) fn delegation_step(&mut self, step: &delegation::Step) -> &mut Self {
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

    pub(super) fn provider_step(&mut self, step: &Step) -> &mut Self {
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

    pub(super) fn properties(&mut self, properties: &AttributeProperties) -> &mut Self {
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

    pub(super) fn staged_step(&mut self, step: &StagedChangeStep) -> &mut Self {
        self.number(step.change.0).bytes(step.group.as_bytes());
        self.number(step.earlier_steps.into())
    }

    pub(super) fn members(&mut self, members: &GroupMemberEdits) -> &mut Self {
        self.selectors(&members.add).selectors(&members.remove)
    }

    pub(super) fn selectors(&mut self, selectors: &[ObjectSelector]) -> &mut Self {
        self.list(selectors, Self::selector)
    }

    pub(super) fn selector(&mut self, selector: &ObjectSelector) -> &mut Self {
        match selector {
            ObjectSelector::AccountId(id) => self.tag(1).bytes(id.as_bytes()),
            ObjectSelector::Username(name) => self.tag(2).text(name.as_str()),
            ObjectSelector::GroupId(id) => self.tag(3).bytes(id.as_bytes()),
            ObjectSelector::GroupName(name) => self.tag(4).text(name.as_str()),
        }
    }

    pub(super) fn version(&mut self, version: Option<Revision>) -> &mut Self {
        match version {
            Some(Revision(version)) => self.tag(1).number(version),
            None => self.tag(0),
        }
    }

    pub(super) fn finish(self) -> RequestFingerprint {
        let digest = self.0.finalize();
        let (prefix, _) = digest
            .split_first_chunk::<16>()
            .expect("SHA-256 gives 32 bytes");
        RequestFingerprint(*prefix)
    }
}
