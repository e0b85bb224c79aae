//! Audit lines for the invitations of accounts. A request's line is truncated after a few names.
//! The leader's batches are small enough for their lines to name every account.

use quorid_directory::{DeliveryOutcome, InvitationStep};
use quorid_runtime::audit::AuditLine;

use super::operations::truncate_names;

/// Returns the action and the details of a step.
pub(super) fn line(step: &InvitationStep) -> (&'static str, AuditLine) {
    let mut line = AuditLine::default();
    let action = match step {
        InvitationStep::Request {
            accounts,
            resend: _,
        } => {
            line.added = truncate_names(accounts.iter());
            "invite_accounts"
        }
        InvitationStep::Cancel(accounts) => {
            line.removed = truncate_names(accounts.iter());
            "cancel_invitations"
        }
        InvitationStep::Issue(links) => {
            let links = links.iter();
            line.added = truncate_names(
                links.map(|link| format!("token {} of account {}", link.id, link.account)),
            );
            "create_invitation_links"
        }
        InvitationStep::Report(deliveries) => {
            line.added = truncate_names(deliveries.iter().map(|delivery| {
                let outcome = match delivery.outcome {
                    DeliveryOutcome::Accepted => "sent",
                    DeliveryOutcome::Refused(_) => "failed",
                    DeliveryOutcome::Deferred(_) | DeliveryOutcome::Unknown(_) => "deferred",
                };
                format!("account {} {outcome}", delivery.account)
            }));
            "mail_invitations"
        }
    };
    (action, line)
}
