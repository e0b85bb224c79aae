//! Audit lines for the commands that concern providers and links.

use quorid_directory::{
    LOGIN_NAME, ObjectSelector,
    providers::{Link, Step},
};
use quorid_runtime::audit::AuditLine;

use super::{adding, named, removing, selector_line};

/// Returns the action of a step, and its line.
pub(super) fn line(step: &Step) -> (&'static str, AuditLine) {
    let account = |id: &_| selector_line(&ObjectSelector::AccountId(*id));
    let linking = |link: &Link, line| adding(vec![format!("link {link}")], line);
    match step {
        Step::SetSecret { provider, .. } => ("set_provider_secret", account(provider)),
        Step::Link(link) => ("link", linking(link, AuditLine::default())),
        Step::Adopt { link, external_id } => (
            "link",
            linking(link, named(&format!("external id {external_id}"))),
        ),
        Step::Create { link, edits, .. } => {
            let name = edits
                .iter()
                .find(|it| it.attribute == LOGIN_NAME)
                .and_then(|it| it.action.values().first());
            (
                "create",
                linking(
                    link,
                    named(&name.map(ToString::to_string).unwrap_or_default()),
                ),
            )
        }
        Step::Follow {
            link,
            group,
            is_member,
        } => {
            let line = selector_line(&ObjectSelector::GroupId(*group));
            (
                "change_members",
                if *is_member {
                    linking(link, line)
                } else {
                    removing(format!("link {link}"), line)
                },
            )
        }
        Step::LogIn {
            account: id,
            session,
            ..
        } => (
            "provider_login",
            adding(vec![format!("token {}", session.id)], account(id)),
        ),
        Step::Revoke(link) => ("provider_revoke", named(&format!("link {link}"))),
        Step::Unlink { account, provider } => (
            "unlink",
            removing(format!("provider {provider}"), selector_line(account)),
        ),
    }
}
