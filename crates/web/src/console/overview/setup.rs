//! The checklist of what an operator has still to set up.

use quorid_directory::{ObjectKind, Role, SearchFilter, has_second_factor};
use quorid_frontend::{backups, servers::ClusterStatusReport};
use quorid_service::{Reader, ServiceError, SsoAvailability};

use crate::{
    console::{
        authentication::requirements::members_of, model::lists::scan, permissions, visit::Visit,
    },
    html::{
        page::{PageLink, PageSection, Step},
        problem,
    },
    url::Url,
};

/// Maximum number of operators whose second factors are checked.
const OPERATORS_MAX: usize = 200;
/// Maximum number of operators that a step names.
const NAMES_MAX: usize = 5;

/// Creates the checklist. `None` if everything is done. `apps` is the number of apps and APIs.
pub(super) async fn section(
    visit: &Visit,
    reading: &Reader,
    all: &ClusterStatusReport,
    apps: usize,
) -> Result<Option<PageSection>, ServiceError> {
    let has_name = match visit.service().sso().availability()? {
        SsoAvailability::Off => false,
        SsoAvailability::SecretMissing => true,
        SsoAvailability::Ready(sso) => !sso.appearance.name.is_empty(),
    };
    let persons = reading
        .all(SearchFilter::Kinds(ObjectKind::PERSONS), 2)
        .await?;
    let backup_gap = backups::gap(&all.site().places, visit.service().time());
    let voters = all.members.iter().filter(|it| it.member.voter).count();
    let step = |title, is_done, text: &str, action, url: Url<'_>| Step {
        title,
        text: text.to_owned(),
        action: PageLink::new(action, url),
        is_done,
    };
    let steps = vec![
        step(
            "Name and address",
            has_name,
            "Login pages and mails show the name of your organisation.",
            "Set the name",
            Url::Appearance,
        ),
        step(
            "Mail",
            visit.web.mail().is_some(),
            "Invitations and links for forgotten passwords need a mail server.",
            "Set up mail",
            Url::Mail,
        ),
        step(
            "People",
            persons.len() > 1,
            "Import them from a spreadsheet, and invite them.",
            "Import people",
            Url::Import,
        ),
        step(
            "First app",
            apps > 0,
            "People log in to it with their account here.",
            "Add an app",
            Url::NewApp,
        ),
        factors_of_operators(visit, reading).await?,
        step(
            "Backups",
            backup_gap.is_none(),
            &problem::sentence(backup_gap.unwrap_or_default()),
            "Set up backups",
            Url::Backups,
        ),
        step(
            "Three servers",
            voters >= 3,
            "With three, logins go on while any one of them is down.",
            "Add a server",
            Url::Invite,
        ),
    ];
    let done = steps.iter().filter(|it| it.is_done).count();
    let lead = format!("{done} of {} steps are done.", steps.len());
    Ok((done < steps.len()).then(|| PageSection {
        steps,
        ..PageSection::new("Still to set up").lead(lead)
    }))
}

async fn factors_of_operators(visit: &Visit, reading: &Reader) -> Result<Step, ServiceError> {
    let filter = members_of(&permissions::groups(reading, &[Role::Operator]).await?);
    let operators = scan::by_filter(reading, filter, OPERATORS_MAX)
        .await?
        .objects;
    let without = operators
        .iter()
        .filter(|it| !has_second_factor(it) && reading.lets_in(it));
    let names: Vec<_> = without.map(|it| it.name()).collect();
    let mut text = format!(
        "A password alone opens: {}",
        names[..names.len().min(NAMES_MAX)].join(", ")
    );
    if names.len() > NAMES_MAX {
        text += &format!(" and {} more", names.len() - NAMES_MAX);
    }
    Ok(Step {
        title: "Second factors of operators",
        text,
        action: if has_second_factor(&visit.visitor.account) {
            PageLink::new("Require them", Url::Requirements.with_query("scope=roles"))
        } else {
            PageLink::new("Add yours", Url::Factors)
        },
        is_done: names.is_empty(),
    })
}
