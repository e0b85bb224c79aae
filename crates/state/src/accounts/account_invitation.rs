//! Table of the accounts' invitations, and an index for each stage before acceptance. Separate
//! tables give the number of invitations in a stage without a scan.

use prost::Message as _;
use quorid_directory::{
    AccountInvitation, DeliveryOutcome, InvitationDelivery, InvitationFailure, InvitationLink,
    InvitationStage, InvitationState, InvitationStep, ObjectId,
};
use quorid_storage::{
    Fault, IntoStorageFault as _, StateReadView, StateTable, StateTableReader, TableWriteBatch,
};

use crate::{
    ReadView,
    codec::{ProtobufFieldCodec, encode_as, stored_oneof, stored_struct},
    field::{ensure_valid, inconsistent, missing, object_id},
    model::object,
    proto,
    scan::first_rows,
    table,
    typed_table::{Table, row_bytes},
};

/// Invitations. Key: account id (16 bytes). Value: `AccountInvitation`.
pub(crate) const TABLE: Table<ObjectId, AccountInvitation> =
    Table::new(30, "invitations", decode, check_row).with_check(check_whole);

// Indexes. Key: account id (16 bytes). Value: empty.
pub(crate) const WAITING: StateTable = table(31, "invitations_waiting", |batch, key, value| {
    check_indexed(batch, InvitationStage::Waiting, key, value)
});
pub(crate) const DEFERRED: StateTable = table(32, "invitations_deferred", |batch, key, value| {
    check_indexed(batch, InvitationStage::Deferred, key, value)
});
pub(crate) const SENT: StateTable = table(33, "invitations_sent", |batch, key, value| {
    check_indexed(batch, InvitationStage::Sent, key, value)
});
pub(crate) const FAILED: StateTable = table(34, "invitations_failed", |batch, key, value| {
    check_indexed(batch, InvitationStage::Failed, key, value)
});

/// The index of a stage. Accepted invitations (`Answered`) have none.
fn index(stage: InvitationStage) -> Option<&'static StateTable> {
    match stage {
        InvitationStage::Waiting => Some(&WAITING),
        InvitationStage::Deferred => Some(&DEFERRED),
        InvitationStage::Sent => Some(&SENT),
        InvitationStage::Failed => Some(&FAILED),
        InvitationStage::Answered => None,
    }
}

impl ReadView {
    /// Up to `limit` invitations in these stages that follow the account `after`, in the order of
    /// the accounts' ids. Accepted invitations are never listed.
    pub fn invitations(
        &self,
        stages: &[InvitationStage],
        after: Option<&ObjectId>,
        limit: usize,
    ) -> Result<Vec<AccountInvitation>, Fault> {
        let rows = self.rows();
        let after = after.map(|id| id.as_bytes().as_slice());
        // Any one index may hold the whole page, so read `limit` ids from each, and merge them.
        let mut ids = Vec::new();
        for table in stages.iter().copied().filter_map(index) {
            let id = |key: &[u8], _: &[u8]| object_id(key);
            ids.extend(first_rows(rows, table, after, limit, id)?);
        }
        ids.sort_unstable();
        let invitation = |id| TABLE.get(rows, id)?.ok_or_else(|| missing("invitation"));
        ids.iter().take(limit).map(invitation).collect()
    }

    /// Number of invitations in a stage.
    pub fn count_invitations(&self, stage: InvitationStage) -> Result<u64, Fault> {
        match index(stage) {
            Some(table) => self.rows().count(table),
            // The accepted invitations are those that are in no index.
            None => {
                let all = self.rows().count(&TABLE.raw)?;
                Ok(all.saturating_sub(count_indexed(self.rows())?))
            }
        }
    }
}

pub(crate) fn put(
    batch: &mut TableWriteBatch<'_>,
    invitation: &AccountInvitation,
) -> Result<(), Fault> {
    let key = invitation.account.as_bytes();
    remove_from_index(batch, &invitation.account)?;
    if let Some(table) = index(invitation.state.stage()) {
        batch.insert(table, key, &[])?;
    }
    TABLE.put(batch, &invitation.account, invitation)
}

pub(crate) fn remove(batch: &mut TableWriteBatch<'_>, account: &ObjectId) -> Result<(), Fault> {
    remove_from_index(batch, account)?;
    TABLE.remove(batch, account)
}

fn remove_from_index(batch: &mut TableWriteBatch<'_>, account: &ObjectId) -> Result<(), Fault> {
    let invitation = TABLE.get(batch, account)?;
    match invitation.and_then(|invitation| index(invitation.state.stage())) {
        Some(table) => batch.remove(table, account.as_bytes()),
        None => Ok(()),
    }
}

fn count_indexed(rows: &impl StateTableReader) -> Result<u64, Fault> {
    let tables = InvitationStage::UNANSWERED.into_iter().filter_map(index);
    tables.map(|table| rows.count(table)).sum()
}

/// Checks that an invitation belongs to an account. A snapshot loads the objects first.
fn check_row(batch: &TableWriteBatch<'_>, key: &[u8], value: &[u8]) -> Result<(), Fault> {
    let account = decode(value)?.account;
    let is_valid = account == object_id(key)? && object::TABLE.contains(batch, &account)?;
    let why = "an invitation belongs to no account, or is stored under another id";
    ensure_valid(is_valid, why)
}

/// Checks that a row of the index for `stage` names an invitation in that stage.
fn check_indexed(
    batch: &TableWriteBatch<'_>,
    stage: InvitationStage,
    key: &[u8],
    value: &[u8],
) -> Result<(), Fault> {
    let invitation = TABLE.get(batch, &object_id(key)?)?;
    let is_valid = invitation.is_some_and(|row| row.state.stage() == stage) && value.is_empty();
    let why = "an invitation is indexed under the wrong stage";
    ensure_valid(is_valid, why)
}

/// Checks that every pending invitation is in an index. `check_indexed` has checked the other
/// direction.
fn check_whole(view: &StateReadView) -> Result<(), Fault> {
    let indexed = count_indexed(view)?;
    let pending = TABLE.sum(view, |invitation| {
        u64::from(invitation.state.stage() != InvitationStage::Answered)
    })?;
    if pending != indexed {
        return inconsistent(format!(
            "{pending} invitations are pending, but {indexed} are indexed"
        ));
    }
    Ok(())
}

fn decode(bytes: &[u8]) -> Result<AccountInvitation, Fault> {
    let message = proto::AccountInvitation::decode(bytes);
    AccountInvitation::load(message.or_fault("reading a stored invitation")?)
}

row_bytes! { AccountInvitation: |invitation| encode_as::<proto::AccountInvitation>(invitation); }
stored_struct! { AccountInvitation as AccountInvitation { account, address, requested, revision, links, state } }
stored_struct! { InvitationLink as InvitationLink { account, id, digest } }
stored_struct! { InvitationDelivery as InvitationDelivery { account, link, outcome } }

stored_oneof! {
    InvitationState as account_invitation::State, required as "invitation.state" {
        Waiting => Waiting(proto::Nothing {}),
        Deferred { time, reason } => Deferred(proto::InvitationDeferred { time_ms: time, reason }),
        Sent { time, expires } => Sent(proto::InvitationSent { time_ms: time, expires_ms: expires }),
        Failed { time, reason } => Failed(proto::InvitationFailed { time_ms: time, reason }),
        Answered { time, revision } => Answered(proto::InvitationAnswered { time_ms: time, revision }),
    }
}

stored_oneof! {
    InvitationFailure as invitation_failed::Reason, required as "invitation.failed.reason" {
        Refused(error) => Refused(error),
        Inactive => Inactive(proto::Nothing {}),
        AddressLost => AddressLost(proto::Nothing {}),
        NotPermitted => NotPermitted(proto::Nothing {}),
        Restored => Restored(proto::Nothing {}),
    }
}

stored_oneof! {
    InvitationStep as invitation_step::Step in InvitationStep.step, required as "invitations.step" {
        Request { accounts, resend } => Request(proto::RequestInvitations { accounts, again: resend }),
        Cancel(accounts) => Cancel(proto::CancelInvitations { accounts }),
        Issue(links) => Issue(proto::IssueInvitations { links }),
        Report(deliveries) => Report(proto::ReportInvitations { deliveries }),
    }
}

stored_oneof! {
    DeliveryOutcome as invitation_delivery::Outcome, required as "invitation_delivery.outcome" {
        Accepted => Accepted(proto::Nothing {}),
        Refused(error) => Refused(error),
        Deferred(error) => Deferred(error),
        Unknown(error) => Unknown(error),
    }
}
