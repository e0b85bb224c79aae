//! Audit lines for the invitations of accounts. The line of a request is cut after a few names, but
//! the leader's rounds are so small that their lines name every account.

use quorid_directory::{DeliveryOutcome, InvitationStep};
use quorid_runtime::audit::AuditLine;

use super::named_first;

/// Returns the action and the details of a step.
pub(super) fn line(step: &InvitationStep) -> (&'static str, AuditLine) {
    let mut line = AuditLine::default();
    let action = match step {
        InvitationStep::Request { accounts, again: _ } => {
            line.added = named_first(accounts.iter());
            "invite_accounts"
        }
        InvitationStep::Cancel(accounts) => {
            line.removed = named_first(accounts.iter());
            "cancel_invitations"
        }
        InvitationStep::Issue(links) => {
            let links = links.iter();
            line.added = named_first(
                links.map(|link| format!("token {} of account {}", link.id, link.account)),
            );
            "create_invitation_links"
        }
        InvitationStep::Report(deliveries) => {
            line.added = named_first(deliveries.iter().map(|delivery| {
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
