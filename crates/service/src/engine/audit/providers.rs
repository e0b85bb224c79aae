//! Audit lines for the commands that concern identity providers, and the links between users and
//! their accounts there.

use quorid_directory::{
    ObjectKind, ObjectSelector,
    providers::{Link, Step},
};
use quorid_runtime::audit::AuditLine;

use super::operations::{account_id_line, adding, created, named, removing, selector_line};

/// Returns the action of a step, and its line.
pub(super) fn line(step: &Step) -> (&'static str, AuditLine) {
    let linking = |link: &Link, line| adding(vec![format!("link {link}")], line);
    match step {
        Step::SetSecret { provider, .. } => ("set_provider_secret", account_id_line(*provider)),
        Step::Link(link) => ("link", linking(link, AuditLine::default())),
        Step::Adopt { link, external_id } => (
            "link",
            linking(link, named(&format!("external id {external_id}"))),
        ),
        Step::Create { link, edits, .. } => {
            let name = created(ObjectKind::User, edits).display_name;
            ("create", linking(link, named(&name)))
        }
        Step::Follow {
            link,
            group,
            is_member,
        } => {
            let line = selector_line(&ObjectSelector::GroupId(*group));
            if *is_member {
                ("change_members", linking(link, line))
            } else {
                ("change_members", removing(format!("link {link}"), line))
            }
        }
        Step::LogIn {
            account, session, ..
        } => {
            let token = format!("token {}", session.id);
            (
                "provider_login",
                adding(vec![token], account_id_line(*account)),
            )
        }
        Step::Revoke(link) => ("provider_revoke", named(&format!("link {link}"))),
        Step::Unlink { account, provider } => (
            "unlink",
            removing(format!("provider {provider}"), selector_line(account)),
        ),
    }
}
