//! The page *Authentication policies*: the groups, apps and roles that require MFA or
//! re-authentication. Before a requirement is set, the page shows whom it affects.

use http::StatusCode;
use quorid_admin::authentication::{
    policy::{Policy, PolicyError, Scope},
    requirement::{AffectedUser, Impact},
};
use quorid_directory::{LoginRequirement, REAL_NAME, has_second_factor};
use quorid_service::{Reader, ServiceError};

use crate::{
    console::{
        Reply, apps,
        model::{
            fields::consequence,
            lists::{PAGE, scan},
            subject::{find_account, find_group, path},
        },
        visit::Visit,
    },
    html::{
        forms::FormValues,
        page::{
            ButtonForm, HtmlFormField, HtmlTable, HtmlTableCell, Page, PageForm, PageSection,
            SuggestionKind, Tone,
        },
        problem,
    },
    url::Url,
};

/// Maximum number of groups and apps that the page lists for a requirement.
const OBJECTS_MAX: usize = 60;
/// Maximum number of affected users that are counted. At this number, the counts are lower bounds.
const COUNTED_MAX: usize = 1_000;
const WITHOUT_SSO: &str = "Users cannot set up MFA until single sign-on is set up.";

/// Why the fields of a form describe no policy.
#[derive(Debug, thiserror::Error)]
enum FormError {
    #[error("No app has the client ID \"{0}\".")]
    UnknownApp(String),
    #[error("There is no group named \"{0}\".")]
    UnknownGroup(String),
    #[error("{}", problem::sentence(&.0.to_string()))]
    Invalid(PolicyError),
}

/// Reads the fields `needs`, `scope` and `name`. An unknown scope means a group. The inner error is
/// for the visitor, and the outer one is a failed read.
fn parse(reader: &Reader, values: &FormValues) -> Result<Result<Policy, FormError>, ServiceError> {
    let name = values.get("name").trim();
    let scope = match values.get("scope") {
        "everybody" => Ok(Scope::Everybody),
        "roles" => Ok(Scope::Roles),
        "app" => {
            let app = find_account(reader, name)?.map(Scope::App);
            app.ok_or_else(|| FormError::UnknownApp(name.to_owned()))
        }
        _ => {
            let group = find_group(reader, name)?.map(Scope::Group);
            group.ok_or_else(|| FormError::UnknownGroup(name.to_owned()))
        }
    };
    Ok(scope.and_then(|scope| {
        let requirement = requirement(values);
        let policy = Policy { requirement, scope };
        policy.validate().map_err(FormError::Invalid)?;
        Ok(policy)
    }))
}

/// The fields from which [`parse`] reads this policy.
fn fields(policy: &Policy) -> Vec<(&'static str, String)> {
    let (scope, name) = match &policy.scope {
        Scope::Everybody => ("everybody", ""),
        Scope::Roles => ("roles", ""),
        Scope::Group(group) => ("group", group.name()),
        Scope::App(app) => ("app", app.name()),
    };
    let fields = [
        ("needs", field_value(policy.requirement)),
        ("scope", scope),
        ("name", name),
    ];
    fields.map(|(name, value)| (name, value.to_owned())).into()
}

fn description(scope: &Scope) -> String {
    match scope {
        Scope::Everybody => "everybody".to_owned(),
        Scope::Roles => "everybody with a role".to_owned(),
        Scope::Group(group) => format!("the members of {}", group.name()),
        Scope::App(app) => format!("logins to {}", app.name()),
    }
}

/// Value of the field `needs`.
fn field_value(requirement: LoginRequirement) -> &'static str {
    match requirement {
        LoginRequirement::SecondFactor => "second-factor",
        LoginRequirement::FreshLogin => "fresh-login",
    }
}

fn label(requirement: LoginRequirement) -> &'static str {
    match requirement {
        LoginRequirement::SecondFactor => "MFA",
        LoginRequirement::FreshLogin => "re-authentication",
    }
}

/// Reads the field `needs`. An unknown value means MFA.
fn requirement(values: &FormValues) -> LoginRequirement {
    let mut all = LoginRequirement::ALL.into_iter();
    let named = all.find(|requirement| field_value(*requirement) == values.get("needs"));
    named.unwrap_or(LoginRequirement::SecondFactor)
}

/// Shows the requirements that are set. With a scope in the query, shows whom a new one would
/// affect.
pub(crate) async fn page(visit: &Visit) -> Result<Page, ServiceError> {
    if visit.query.find("scope").is_none() {
        return list(visit).await;
    }
    let reader = visit.reader().await?;
    match parse(&reader, &visit.query)? {
        Ok(policy) => preview(&reader, &policy).await,
        Err(why) => Ok(list(visit)
            .await?
            .error(StatusCode::NOT_FOUND, why.to_string())),
    }
}

async fn list(visit: &Visit) -> Result<Page, ServiceError> {
    let mut page = Page::new("Authentication policies").lead(
        "Users who have a passkey or an authenticator app are always asked to use it. These policies require users \
         to set up MFA, or to log in again before they open an app.",
    );
    if visit.query.get("done") == "saved" {
        page = page.with_success("Saved.");
    }
    let policies = Policy::list(visit.service(), &visit.caller, OBJECTS_MAX).await?;
    let rows = policies.iter().map(row);
    let empty = "There are no policies: users without MFA can log in with a password alone.";
    let table = HtmlTable::new(&["For", "Required", "Action"], empty, rows);
    page = page.table(table);
    let new = PageSection::new("New policy");
    Ok(page.section(if visit.has_sso()? {
        new.form(form(&visit.query))
    } else {
        new.lead(WITHOUT_SSO)
            .action("Set up single sign-on", Url::Appearance)
    }))
}

fn row(policy: &Policy) -> Vec<HtmlTableCell> {
    let scope = &policy.scope;
    let to = match scope {
        Scope::Everybody => Url::Accounts,
        Scope::Roles => Url::Roles,
        Scope::Group(group) => path(group.kind, group.id),
        Scope::App(app) => apps::path(&app.id),
    };
    let mut remove = ButtonForm::new(Url::Requirements, "Remove")
        .about(format!("the policy for {}", description(scope)));
    remove.hidden = fields(policy);
    vec![
        HtmlTableCell::link(description(scope), to),
        HtmlTableCell::text(label(policy.requirement)),
        HtmlTableCell::button(Some(remove.hidden("waive", "yes"))),
    ]
}

fn form(values: &FormValues) -> PageForm {
    let requirements =
        LoginRequirement::ALL.map(|requirement| (field_value(requirement), label(requirement)));
    let field = |name, label| HtmlFormField::new(name, label, values.get(name));
    let scopes = [
        ("roles", "everybody with a role"),
        ("everybody", "everybody"),
        ("group", "the members of a group"),
        ("app", "logins to an app"),
    ];
    PageForm::query(Url::Requirements, "Show affected users")
        .field(field("needs", "Require").with_choices(requirements))
        .field(field("scope", "For").with_choices(scopes))
        .field(
            field("name", "Group or app")
                .with_help("The name of the group, or the client ID of the app.")
                .with_suggestions(SuggestionKind::Groups),
        )
}

/// Creates the page that lists the users whom a new requirement would affect, with the button that
/// sets it.
async fn preview(reader: &Reader, policy: &Policy) -> Result<Page, ServiceError> {
    let requirement = policy.requirement;
    let is_for_app = policy.is_for_app();
    let filter = policy.affected_users(reader).await?;
    let found = scan::by_filter(reader, filter, COUNTED_MAX).await?;
    // Users may be missing if the scan has stopped early or has reached the maximum.
    let is_partial = found.is_unfinished || found.objects.len() == COUNTED_MAX;
    let format_count = |count: usize| {
        if is_partial {
            format!("at least {count}")
        } else {
            count.to_string()
        }
    };
    let mut users = found.objects;
    // `false` sorts first, so users without MFA are at the top.
    users.sort_by_key(has_second_factor);
    let without_mfa = users.iter().filter(|user| !has_second_factor(user)).count();
    let mut summary = PageSection::default()
        .lead(consequence(requirement, is_for_app))
        .fact("Affected users", format_count(users.len()))
        .fact("Without MFA", format_count(without_mfa))
        .form(PageForm {
            hidden: fields(policy),
            ..PageForm::new(Url::Requirements, "Require it")
        });
    if !is_partial {
        let affected = users.iter().map(|user| AffectedUser {
            login_name: user.username().to_owned(),
            has_second_factor: has_second_factor(user),
        });
        let impact = Impact::among(affected.collect(), requirement, is_for_app);
        summary.items = problem::sentences(&impact.warnings());
    }
    let rows = users.iter().take(PAGE).map(|user| {
        let has_mfa = has_second_factor(user);
        let badge = if has_mfa {
            Tone::Good.badge("yes")
        } else {
            Tone::Warning.badge("no")
        };
        vec![
            HtmlTableCell::link(user.name(), path(user.kind, user.id)),
            HtmlTableCell::text(user.text(REAL_NAME)),
            HtmlTableCell::badge(badge),
        ]
    });
    let empty = if is_partial {
        "No users found so far."
    } else {
        "No users are currently affected."
    };
    let table = HtmlTable::new(&["Username", "Name", "MFA"], empty, rows);
    let mut list = PageSection::new("Affected users").table(table);
    if users.len() > PAGE {
        list = list.lead(format!(
            "Showing the first {PAGE}, starting with users without MFA."
        ));
    }
    let title = format!(
        "Require {} for {}?",
        label(requirement),
        description(&policy.scope)
    );
    Ok(Page::new(title)
        .link("Cancel", Url::Requirements)
        .section(summary)
        .section(list))
}

/// Sets a requirement, or removes it if the form has the field `waive`.
pub(crate) async fn change(visit: &Visit) -> Result<Reply, ServiceError> {
    let is_required = visit.form.find("waive").is_none();
    let parsed = parse(&visit.reader().await?, &visit.form)?;
    let why = match parsed {
        Ok(policy) => {
            let changed = policy.change(&visit.web.frontend, &visit.caller, is_required, None);
            match changed.await {
                Ok(_) => return Ok(Reply::To(Url::Requirements.done("saved"))),
                Err(PolicyError::Failed(error)) => return Err(error),
                Err(PolicyError::Plan(error)) => {
                    return Ok(list(visit).await?.plan_error(&error)?.into());
                }
                Err(why) => FormError::Invalid(why),
            }
        }
        Err(why) => why,
    };
    Ok(list(visit).await?.invalid_input(why.to_string()).into())
}
