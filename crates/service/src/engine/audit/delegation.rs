//! Audit lines for requests for membership.

use quorid_directory::delegation::Step;
use quorid_runtime::audit::AuditLine;

use super::operations::{adding, removing, selector_line};

/// Returns the action and the details of a step.
pub(super) fn line(step: &Step) -> (&'static str, AuditLine) {
    match step {
        Step::Ask { group, reason } => {
            let mut line = selector_line(group);
            line.set_reason(reason);
            ("request_membership", line)
        }
        Step::Withdraw(group) => ("withdraw_request", selector_line(group)),
        Step::Answer {
            group,
            account,
            approves,
        } => {
            let line = selector_line(group);
            if *approves {
                ("approve_request", adding(vec![account.to_string()], line))
            } else {
                ("refuse_request", removing(account.to_string(), line))
            }
        }
        Step::Emailed(_) => ("note_group_mail", AuditLine::default()),
    }
}
