//! The page *Authentication policies*: the groups, apps and roles that require MFA or
//! re-authentication. Before a requirement is set, the page shows whom it affects.
//!
//! A *requirement* is one such policy. For everybody and for roles, it is a directory setting; for
//! a group or an app, it is a flag on that object.

use http::StatusCode;
use quorid_admin::authentication::requirement::{AffectedUser, Impact};
use quorid_directory::{
    AttributeValue, DirectoryObject, DirectorySetting, EditAction, LoginRequirement, ObjectKind,
    ObjectSelector, REAL_NAME, Role, SECOND_FACTORS, SearchFilter, SettingChange, access::OpenTo,
    has_second_factor, is_app,
};
use quorid_service::{Fault, Reader, ServiceError};

use crate::{
    console::{
        Reply, apps,
        model::{
            fields::consequence,
            lists::{PAGE, scan},
            subject::{find_account, find_group, path},
        },
        permissions,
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

/// The users to whom a requirement applies.
enum Scope {
    Everybody,
    Roles,
    Group(DirectoryObject),
    App(DirectoryObject),
}

/// Why a requirement cannot be set for a scope.
#[derive(Debug, thiserror::Error)]
enum ScopeError {
    #[error("Re-authentication can be required only for roles, a group or an app.")]
    NotForEverybody,
    #[error("No app has the client ID \"{0}\".")]
    UnknownApp(String),
    #[error("There is no group named \"{0}\".")]
    UnknownGroup(String),
    #[error("{}", WITHOUT_SSO)]
    WithoutSso,
}

impl Scope {
    /// Reads the fields `scope` and `name`. An unknown scope means a group. The inner error is for
    /// the visitor, and the outer one is a failed read.
    fn parse(
        reader: &Reader,
        values: &FormValues,
    ) -> Result<Result<Self, ScopeError>, ServiceError> {
        let name = values.get("name").trim();
        Ok(match values.get("scope") {
            "everybody" if requirement(values).setting_for_everybody().is_none() => {
                Err(ScopeError::NotForEverybody)
            }
            "everybody" => Ok(Self::Everybody),
            "roles" => Ok(Self::Roles),
            "app" => {
                let app = find_account(reader, name)?.filter(is_app).map(Self::App);
                app.ok_or_else(|| ScopeError::UnknownApp(name.to_owned()))
            }
            _ => {
                let group = find_group(reader, name)?.map(Self::Group);
                group.ok_or_else(|| ScopeError::UnknownGroup(name.to_owned()))
            }
        })
    }

    /// The fields from which [`parse`](Self::parse) and [`requirement`] read this scope and a
    /// requirement.
    fn fields(&self, requirement: LoginRequirement) -> Vec<(&'static str, String)> {
        let (scope, name) = match self {
            Self::Everybody => ("everybody", ""),
            Self::Roles => ("roles", ""),
            Self::Group(group) => ("group", group.name()),
            Self::App(app) => ("app", app.name()),
        };
        let fields = [
            ("needs", field_value(requirement)),
            ("scope", scope),
            ("name", name),
        ];
        fields.map(|(name, value)| (name, value.to_owned())).into()
    }

    fn description(&self) -> String {
        match self {
            Self::Everybody => "everybody".to_owned(),
            Self::Roles => "everybody with a role".to_owned(),
            Self::Group(group) => format!("the members of {}", group.name()),
            Self::App(app) => format!("logins to {}", app.name()),
        }
    }

    /// The setting that stores a requirement. `None` for groups and apps, which store it
    /// themselves.
    fn setting(&self, requirement: LoginRequirement) -> Option<DirectorySetting> {
        match self {
            Self::Everybody => requirement.setting_for_everybody(),
            Self::Roles => Some(requirement.setting_for_roles()),
            Self::Group(_) | Self::App(_) => None,
        }
    }

    /// Creates the filter for the users in this scope.
    async fn filter(&self, reader: &Reader) -> Result<SearchFilter, ServiceError> {
        Ok(match self {
            Self::Everybody => SearchFilter::Kinds(ObjectKind::USERS),
            Self::Roles => members_of(&permissions::groups(reader, &Role::ALL).await?),
            Self::Group(group) => members_of(std::slice::from_ref(group)),
            Self::App(app) => match reader.open_to(app).await? {
                OpenTo::Everybody => SearchFilter::Kinds(ObjectKind::USERS),
                OpenTo::Groups(groups) => members_of(&groups),
            },
        })
    }
}

/// Creates the filter for the users in any of these groups.
pub(crate) fn members_of(groups: &[DirectoryObject]) -> SearchFilter {
    let each = groups.iter().map(|group| SearchFilter::MemberOf {
        group: group.id,
        at_any_depth: true,
    });
    SearchFilter::And(vec![
        SearchFilter::Kinds(ObjectKind::USERS),
        SearchFilter::Or(each.collect()),
    ])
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
    let reader = visit.reader().await?;
    if visit.query.find("scope").is_none() {
        return list(visit, &reader).await;
    }
    match Scope::parse(&reader, &visit.query)? {
        Ok(scope) => preview(&reader, &scope, requirement(&visit.query)).await,
        Err(why) => Ok(list(visit, &reader)
            .await?
            .error(StatusCode::NOT_FOUND, why.to_string())),
    }
}

async fn list(visit: &Visit, reader: &Reader) -> Result<Page, ServiceError> {
    let mut page = Page::new("Authentication policies").lead(
        "Users who have a passkey or an authenticator app are always asked to use it. These policies require users \
         to set up MFA, or to log in again before they open an app.",
    );
    if visit.query.get("done") == "saved" {
        page = page.with_success("Saved.");
    }
    let settings = visit
        .service()
        .cluster()
        .settings(&visit.caller)
        .await?
        .value;
    let mut rows = Vec::new();
    for requirement in LoginRequirement::ALL {
        // First the requirements that are directory settings, where 0 means off.
        for scope in [Scope::Everybody, Scope::Roles] {
            let Some(setting) = scope.setting(requirement) else {
                continue;
            };
            let mut enabled = settings.iter().filter(|entry| entry.value != 0);
            if enabled.any(|entry| entry.setting == setting) {
                rows.push(row(&scope, requirement));
            }
        }
        // Then the groups and apps that have the requirement's flag.
        let is_set = SearchFilter::equal(requirement.attribute(), true_value());
        for object in reader.all(is_set, OBJECTS_MAX).await? {
            let scope = if object.kind == ObjectKind::Group {
                Scope::Group(object)
            } else {
                Scope::App(object)
            };
            rows.push(row(&scope, requirement));
        }
    }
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

fn true_value() -> AttributeValue {
    AttributeValue::Text("true".to_owned())
}

fn row(scope: &Scope, requirement: LoginRequirement) -> Vec<HtmlTableCell> {
    let to = match scope {
        Scope::Everybody => Url::Accounts,
        Scope::Roles => Url::Roles,
        Scope::Group(group) => path(group.kind, group.id),
        Scope::App(app) => apps::path(&app.id),
    };
    let mut remove = ButtonForm::new(Url::Requirements, "Remove")
        .about(format!("the policy for {}", scope.description()));
    remove.hidden = scope.fields(requirement);
    vec![
        HtmlTableCell::link(scope.description(), to),
        HtmlTableCell::text(label(requirement)),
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
async fn preview(
    reader: &Reader,
    scope: &Scope,
    requirement: LoginRequirement,
) -> Result<Page, ServiceError> {
    let is_for_app = matches!(scope, Scope::App(_));
    let mut filter = vec![scope.filter(reader).await?];
    // Users who have MFA are already asked for it at every app, so they are not affected.
    if is_for_app && requirement == LoginRequirement::SecondFactor {
        filter.push(SearchFilter::Not(Box::new(SearchFilter::Present {
            attribute: SECOND_FACTORS,
        })));
    }
    let found = scan::by_filter(reader, SearchFilter::And(filter), COUNTED_MAX).await?;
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
            hidden: scope.fields(requirement),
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
        scope.description()
    );
    Ok(Page::new(title)
        .link("Cancel", Url::Requirements)
        .section(summary)
        .section(list))
}

/// Sets a requirement, or removes it if the form has the field `waive`.
pub(crate) async fn change(visit: &Visit) -> Result<Reply, ServiceError> {
    let requirement = requirement(&visit.form);
    let is_required = visit.form.find("waive").is_none();
    let reader = visit.reader().await?;
    let scope = match Scope::parse(&reader, &visit.form)? {
        // Users could not meet a new requirement without single sign-on. Removing one always works.
        Ok(_) if is_required && !visit.has_sso()? => Err(ScopeError::WithoutSso),
        parsed => parsed,
    };
    let scope = match scope {
        Ok(scope) => scope,
        Err(why) => {
            let page = list(visit, &reader).await?;
            return Ok(page.invalid_input(why.to_string()).into());
        }
    };
    drop(reader);
    // One branch always applies: `Scope::parse` returns `Everybody` only if it has a setting.
    if let Some(setting) = scope.setting(requirement) {
        let change = SettingChange::new(setting, Some(is_required.into()));
        let change = change.map_err(|why| Fault::new("setting a requirement", why))?;
        let cluster = visit.service().cluster();
        cluster
            .change_settings(&visit.caller, vec![change], None)
            .await?;
    } else if let Scope::Group(object) | Scope::App(object) = scope {
        let target = ObjectSelector::from_id(object.kind, object.id);
        let action = if is_required {
            EditAction::Replace(vec![true_value()])
        } else {
            EditAction::Clear
        };
        visit.edit(target, requirement.attribute(), action).await?;
    }
    Ok(Reply::To(Url::Requirements.done("saved")))
}
