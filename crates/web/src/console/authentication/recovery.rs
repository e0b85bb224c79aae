//! The warning for users whom one lost passkey or phone would lock out.

use quorid_directory::RecoveryGap;
use quorid_service::ServiceError;

use crate::{console::visit::Visit, html::page::PageSection, url::Url};

/// Creates the warning, with a link to the fix. `None` if the visitor needs none.
pub(crate) fn warning(visit: &Visit) -> Result<Option<PageSection>, ServiceError> {
    let language = visit.language;
    let (lead, fix_label, fix_url) = match visit.web.working_methods(&visit.visitor.account.id)?.gap
    {
        Some(RecoveryGap::SingleFactor) => {
            ("factors-second-way-lead", "factors-title", Url::Factors)
        }
        Some(RecoveryGap::NoPassword) => {
            ("factors-no-password", "password-first", Url::OwnPassword)
        }
        // The user can do nothing about a site without reset emails.
        Some(RecoveryGap::NoReset) | None => return Ok(None),
    };
    let section = PageSection::new(language.text("factors-second-way")).lead(language.text(lead));
    Ok(Some(section.action(language.text(fix_label), fix_url)))
}
