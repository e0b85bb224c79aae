//! The routes of the web console: who may use each path, and the page or form that answers it.

use http::{HeaderMap, StatusCode};
use quorid_directory::{ObjectId, ObjectKind, ObjectSelector, Role, app::Kind};
use quorid_frontend::route_table::HttpRouteTable;
use quorid_runtime::seams::BoxFuture;
use quorid_service::ServiceError;

use super::{
    Reply,
    accounts::{account, importing, inactive, invitations},
    apps::{self, reports},
    authentication::{
        confirmation, factor_reset,
        factors::{self, FactorPage},
        links, requirements, tokens,
    },
    cluster::{
        self,
        members::{self, ClusterAction},
    },
    events, for_admins_only,
    groups::{joining, memberships, requests, review, rule},
    history::{changes, deleted},
    model::{
        lists::{self, ListKind},
        objects, suggestions,
    },
    navigation::{self, Home},
    not_found_page, overview, permissions, providers, provisioning, search,
    self_service::{own, own_apps, own_links, profile},
    site::{appearance, backups, domain, email, sources},
    visit::Visit,
};
use crate::{
    html::page::Page,
    login::{self, enrolment},
    url::{CONSOLE, Path, Url},
};

/// One method of one path.
#[derive(Clone, Copy)]
pub(super) struct Route {
    pub(super) path: Path,
    visitors: Visitors,
    answer: fn(RouteRequest<'_>) -> BoxFuture<'_, Result<Reply, ServiceError>>,
}

/// The visitors who get to a route. The service then decides what each of them may see and change.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Visitors {
    /// Includes users who must first set up MFA.
    All,
    /// Every logged-in user, except those who must first set up MFA.
    Admitted,
    /// Auditors, user managers and admins.
    Auditors,
    Admins,
}

struct RouteRequest<'a> {
    visit: &'a Visit,
    headers: &'a HeaderMap,
    /// The path segment that matches `{name}`.
    name: &'a str,
    /// The id that matches `{id}`, or else the visitor's account id.
    id: ObjectId,
    /// Selects the object with `id`: a group on the paths of a group, and an account on all others.
    selector: &'a ObjectSelector,
}

/// Declares `ROUTES`. The first line of its input names the fields of [`RouteRequest`], which each
/// handler may use. Each entry after it reads `PATH for VISITORS { METHOD: handler }`, with a
/// variant of [`Path`] and one of [`Visitors`].
macro_rules! routes {
    (
        $request:pat =>
        $($path:ident for $visitors:ident { $($($method:ident)|+: $answer:expr),+ $(,)? })*
    ) => {
        /// Browsers read pages by `GET`, and send forms by `POST`.
        #[allow(unused_variables, clippy::useless_conversion, reason = "the answers differ")]
        pub(super) const ROUTES: HttpRouteTable<Route> = HttpRouteTable(&[$(
            (Path::$path.pattern(), &[$($(
                (stringify!($method), Route {
                    path: Path::$path,
                    visitors: Visitors::$visitors,
                    answer: |$request| Box::pin(async move { Ok(Reply::from($answer)) }),
                }),
            )+)+]),
        )*]);
    };
}

// Order matters: a path with a literal segment must precede one with `{id}` in that position.
routes! {
    RouteRequest { visit, headers, name, id, selector } =>

    // `console::respond` answers these before it asks for a session. Their entries only make the
    // paths known, so the handlers are placeholders.
    Style for Admitted { GET: not_found_page(visit) }
    Script for Admitted { GET: not_found_page(visit) }
    Forgotten for Admitted { GET | POST: not_found_page(visit) }
    NewPassword for Admitted { GET | POST: not_found_page(visit) }
    NewPasswordWith for Admitted { GET | POST: not_found_page(visit) }
    Welcome for Admitted { GET | POST: not_found_page(visit) }
    WelcomeWith for Admitted { GET | POST: not_found_page(visit) }

    Console for Admitted { GET: home(visit).await? }
    ConsoleLogin for Admitted { GET | POST: Reply::To(login::safe_next_path(visit.query.get("next")).to_owned()) }
    ConsoleLogout for All { POST: own::log_out(&visit.web, &visit.caller, headers, false).await? }
    Profile for Admitted { GET: profile::page(visit).await?, POST: objects::change(visit, selector).await? }
    EditProfile for Admitted { GET: profile::form_page(visit, None).await? }
    OwnPassword for Admitted { GET: own::password_page(visit)?, POST: own::change_password(visit, headers).await? }
    Sessions for Admitted { GET: own::sessions(visit, headers).await?, POST: own::end_sessions(visit, headers).await? }
    OwnApps for Admitted { GET: own_apps::show(visit).await?, POST: own_apps::end_access(visit).await? }
    OwnLinks for Admitted { GET | POST: own_links::answer(visit, headers).await? }
    Access for Admitted { GET | POST: joining::route(visit).await? }
    Requests for Admitted { GET: requests::page(visit).await?, POST: requests::submit(visit).await? }
    Review for Admitted { GET | POST: review::route(visit, id).await? }

    Factors for All { GET: factors::answer(visit, FactorPage::Overview).await? }
    AddTotp for All { GET | POST: factors::answer(visit, FactorPage::AddTotp).await? }
    AddPasskey for All { GET | POST: factors::answer(visit, FactorPage::AddPasskey).await? }
    RemoveFactor for All { POST: factors::answer(visit, FactorPage::Remove).await? }
    RecoveryCodes for All { POST: factors::answer(visit, FactorPage::RenewRecoveryCodes).await? }
    ForgetDevice for All { POST: factors::answer(visit, FactorPage::ForgetDevice).await? }

    Accounts for Admitted { GET: lists::search(visit, ListKind::Users).await? }
    NewAccount for Admitted {
        GET: objects::new(visit, ObjectKind::User).await?,
        POST: objects::create(visit, ObjectKind::User).await?,
    }
    Selection for Admitted { POST: lists::selection::act(visit, ListKind::Users).await? }
    ServiceAccounts for Admitted { GET: lists::search(visit, ListKind::ServiceAccounts).await? }
    ServiceAccountSelection for Admitted { POST: lists::selection::act(visit, ListKind::ServiceAccounts).await? }
    Account for Admitted { GET: objects::show(visit, selector).await?, POST: objects::change(visit, selector).await? }
    EditAccount for Admitted { GET: objects::form_page(visit, selector, None).await? }
    AccountHistory for Admitted { GET: changes::history(visit, selector).await? }
    DeleteAccount for Admitted {
        GET: objects::deletion_page(visit, selector, Url::DeleteAccount(id)).await?,
        POST: objects::delete(visit, selector).await?,
    }
    DisableAccount for Admitted { GET: account::disable_page(visit, selector).await? }
    GroupsOf for Admitted { POST: objects::after_form(visit, selector, memberships::change_groups(visit, selector).await?).await? }
    SetPassword for Admitted {
        GET: account::password_page(visit, selector).await?,
        POST: objects::set_password(visit, selector).await?,
    }
    PasswordLink for Admitted { POST: links::create(visit, selector).await? }
    Tokens for Admitted { GET: tokens::show(visit, selector).await?, POST: tokens::change(visit, selector).await? }
    ResetFactors for Admitted {
        GET: account::reset_page(visit, selector).await?,
        POST: factor_reset::reset(visit, selector).await?,
    }
    Deprovisioning for Admitted { GET | POST: provisioning::receipt::page(visit, id).await? }
    SessionsOf for Admitted { POST: account::end_sessions(visit, selector).await? }
    Invitation for Admitted { POST: objects::after_form(visit, selector, invitations::change(visit, selector).await?).await? }
    LinksOf for Admitted { POST: providers::unlink(visit, selector).await? }

    Groups for Admitted { GET: lists::search(visit, ListKind::Groups).await? }
    NewGroup for Admitted {
        GET: objects::new(visit, ObjectKind::Group).await?,
        POST: objects::create(visit, ObjectKind::Group).await?,
    }
    Group for Admitted { GET: objects::show(visit, selector).await?, POST: objects::change(visit, selector).await? }
    EditGroup for Admitted { GET: objects::form_page(visit, selector, None).await? }
    GroupHistory for Admitted { GET: changes::history(visit, selector).await? }
    GroupRule for Admitted { GET | POST: rule::answer(visit, id).await? }
    DeleteGroup for Admitted {
        GET: objects::deletion_page(visit, selector, Url::DeleteGroup(id)).await?,
        POST: objects::delete(visit, selector).await?,
    }
    Members for Admitted { POST: objects::after_form(visit, selector, memberships::change_members(visit, selector).await?).await? }

    Search for Admitted { GET: search::page(visit).await? }
    Suggestions for Admitted { GET: suggestions::list(visit).await? }
    Import for Admitted { GET | POST: importing::route(visit).await? }
    Inactive for Admitted { GET | POST: inactive::answer(visit).await? }
    Offboardings for Admitted { GET: provisioning::offboardings::page(visit).await? }
    Invitations for Admitted { GET | POST: invitations::route(visit).await? }
    Deleted for Admitted { GET: deleted::list(visit).await? }
    Restore for Admitted { POST: deleted::restore(visit).await? }
    Report for Auditors { GET: reports::page(visit).await? }
    Events for Auditors { GET: events::page(visit).await? }
    Changes for Admitted { GET: changes::latest(visit).await? }
    Revert for Admitted { POST: changes::revert(visit).await? }

    AllApps for Auditors { GET: apps::list(visit).await? }
    NewApp for Admins { GET: apps::new::show(visit, Kind::App).await?, POST: apps::new::create(visit, Kind::App).await? }
    NewApi for Admins { GET: apps::new::show(visit, Kind::Api).await?, POST: apps::new::create(visit, Kind::Api).await? }
    NewMachine for Admins {
        GET: apps::new::show(visit, Kind::Machine).await?,
        POST: apps::new::create(visit, Kind::Machine).await?,
    }
    App for Admins { GET: objects::show(visit, selector).await?, POST: objects::change(visit, selector).await? }
    Secrets for Admins { POST: apps::change_secrets(visit, selector).await? }
    AppGroups for Admins { POST: apps::access::change(visit, selector).await? }
    RedirectUris for Admins { POST: apps::tried::change(visit, selector).await? }
    Grants for Admins { POST: apps::grants::change(visit, selector).await? }
    Preview for Admins { POST: apps::preview::show(visit, selector).await? }
    SetIcon for Admins { GET | POST: apps::icon::show(visit)? }
    DeleteApp for Admins {
        GET: objects::deletion_page(visit, selector, Url::DeleteApp(id)).await?,
        POST: objects::delete(visit, selector).await?,
    }

    Provisioning for Admins { GET: provisioning::list(visit).await? }
    NewTarget for Admins { GET | POST: provisioning::actions::add(visit).await? }
    Targets for Admins {
        GET: provisioning::app_page(visit, id).await?,
        POST: provisioning::actions::control(visit, id).await?,
    }
    TargetSecret for Admins { GET | POST: provisioning::actions::replace_secret(visit, id).await? }
    TargetHeader for Admins { GET | POST: provisioning::actions::replace_header(visit, id).await? }
    TargetPlan for Admins { GET: provisioning::actions::plan(visit, id).await? }

    Providers for Admins { GET: providers::or_error_page(providers::list(visit).await)? }
    NewProvider for Admins { GET | POST: providers::or_error_page(providers::new(visit).await)? }
    Provider for Admins { GET | POST: providers::or_error_page(providers::show(visit, name).await)? }

    Sources for Admins { GET: sources::list(visit).await? }
    NewSource for Admins { GET | POST: sources::form::add(visit).await? }
    Source for Admins { GET | POST: sources::show(visit, name).await? }
    EditSource for Admins { GET | POST: sources::form::edit(visit, name).await? }
    SyncSource for Admins { GET | POST: sources::sync(visit, name).await? }
    RemoveSource for Admins { GET | POST: sources::remove(visit, name).await? }

    Roles for Admins { GET: permissions::page(visit).await?, POST: permissions::change(visit).await? }
    Requirements for Admins { GET: requirements::page(visit).await?, POST: requirements::change(visit).await? }
    Appearance for Admins { GET | POST: appearance::show(visit)? }
    Email for Admins { GET | POST: email::answer(visit).await? }
    SmtpServer for Admins { GET | POST: email::settings(visit).await? }
    Backups for Admins { GET | POST: backups::answer(visit).await? }
    BackupSettings for Admins { GET | POST: backups::settings(visit).await? }
    Domain for Admins { GET | POST: domain::answer(visit).await? }

    Cluster for Admitted { GET: cluster::show(visit).await? }
    Elections for Admitted { GET: cluster::elections(visit) }
    Server for Admitted { GET: cluster::server(visit, name).await? }
    Invite for Admins { GET | POST: members::invite(visit)? }
    LeadServer for Admins { GET | POST: members::change(visit, name, ClusterAction::Lead).await? }
    RemoveServer for Admins { GET | POST: members::change(visit, name, ClusterAction::Remove).await? }
}

async fn home(visit: &Visit) -> Result<Reply, ServiceError> {
    match navigation::home(visit) {
        Home::Overview => overview::page(visit).await.map(Reply::Page),
        Home::Apps => own_apps::show(visit).await,
        Home::Profile => profile::page(visit).await.map(Reply::Page),
    }
}

/// Finds the route of a URL path, given without `/console/`. Also returns the id, name or code that
/// the path contains.
pub(super) fn find(is_form: bool, path: &str) -> Option<(Route, &str)> {
    let method = if is_form { "POST" } else { "GET" };
    let segments: Vec<_> = path.split('/').collect();
    ROUTES.find(method, &segments).ok()
}

/// Whether a path is that of a password reset link.
pub(super) fn is_password_link(path: Path) -> bool {
    matches!(
        path,
        Path::NewPassword | Path::NewPasswordWith | Path::Welcome | Path::WelcomeWith
    )
}

/// Executes the form of a request, and creates the page or redirect that answers it.
pub(super) async fn answer(visit: &Visit, headers: &HeaderMap) -> Result<Reply, ServiceError> {
    let Some((route, name)) = find(visit.is_form_submission(), &visit.path) else {
        return Ok(not_found_page(visit).into());
    };
    if visit.visitor.must_add_factor && route.visitors != Visitors::All {
        return Ok(Reply::To(enrolment::path(CONSOLE)));
    }
    if let Some(login) = confirmation::reauthentication_url(visit, route.path) {
        return Ok(Reply::To(login));
    }
    if route.visitors == Visitors::Admins && !visit.has(Role::Operator) {
        return Ok(for_admins_only(Page::new("Not allowed")).into());
    }
    if route.visitors == Visitors::Auditors && !visit.has(Role::Auditor) {
        let why = format!("This page is for {}.", Role::Auditor);
        return Ok(Page::new("Not allowed")
            .error(StatusCode::FORBIDDEN, why)
            .into());
    }
    let pattern = route.path.pattern();
    let id = if !pattern.contains("{id}") {
        visit.visitor.account.id
    } else if let Ok(id) = name.parse() {
        id
    } else {
        return Ok(not_found_page(visit).into());
    };
    let selector = if pattern.starts_with(Path::Group.pattern()) {
        ObjectSelector::GroupId(id)
    } else {
        ObjectSelector::AccountId(id)
    };
    (route.answer)(RouteRequest {
        visit,
        headers,
        name,
        id,
        selector: &selector,
    })
    .await
}

#[cfg(test)]
mod tests {
    use quorid_frontend::links::{NEW_PASSWORD, WELCOME};

    use super::*;

    #[test]
    fn links_for_a_new_password_are_told_from_pages_by_a_whole_step() {
        for (path, expected) in [
            (NEW_PASSWORD, true),
            ("new-password/quorid_1", true),
            (WELCOME, true),
            ("welcome/quorid_1", true),
            ("new-passwords", false),
            ("accounts/welcome", false),
            ("", false),
        ] {
            let is_link = find(false, path).is_some_and(|(route, _)| is_password_link(route.path));
            assert_eq!(is_link, expected, "{path}");
        }
    }
}
