//! The navigation of the console. Each entry is an area with one page, or with several as tabs.

use quorid_directory::{REAL_NAME, Role};

use super::{groups::requests, visit::Visit};
use crate::{
    html::{
        icons::Icon,
        page::{Avatar, NavigationBar, NavigationEntry, PageLink},
    },
    url::{CONSOLE, Url},
};

/// An entry of the navigation. It leads to the first of its pages.
struct Area {
    /// Id of the message with the name.
    name: &'static str,
    icon: Icon,
    /// Tab label and URL of each page. Never empty.
    pages: Vec<(&'static str, Url<'static>)>,
}

impl Area {
    fn link(&self, visit: &Visit) -> PageLink {
        let (_, first_page) = self.pages[0];
        PageLink::new(visit.language.text(self.name), first_page)
    }
}

/// Creates the navigation around the current page: its entries, and its tabs or breadcrumb.
pub(super) fn frame(visit: &Visit) -> NavigationBar {
    let account = &visit.visitor.account;
    // A visitor who must set up MFA first gets no navigation.
    let must_add_factor = visit.visitor.must_add_factor;
    let mut frame = NavigationBar {
        name: account.username().to_owned(),
        avatar: Avatar::for_account(account.username(), account.text(REAL_NAME)),
        is_staff: !must_add_factor && visit.is_staff(),
        entries: Vec::new(),
        user_menu: Vec::new(),
        tabs: Vec::new(),
        breadcrumb: Vec::new(),
        search: String::new(),
        language: visit.language,
        csrf_token: visit.csrf_token.clone(),
    };
    if visit.path == "search" {
        visit.query.get("q").clone_into(&mut frame.search);
    }
    if must_add_factor {
        return frame;
    }
    let mut areas = own_areas(visit);
    // Staff are visitors with a role for the admin pages. Their own pages are in the user menu
    // instead of the main navigation.
    if frame.is_staff {
        let own = areas.drain(..);
        frame.user_menu = own.map(|area| area.link(visit)).collect();
    }
    areas.extend(shared_areas(visit));
    let listed_path = listed_path(visit);
    let current_path = format!("{CONSOLE}/{}", visit.path);
    let is_listed_page = listed_path == current_path.trim_end_matches('/');
    for area in areas {
        let tabs = area.pages.iter().map(|(name, url)| PageLink {
            is_here: url.to_string() == listed_path,
            ..PageLink::new(name, *url)
        });
        let mut tabs: Vec<_> = tabs.collect();
        let link = area.link(visit);
        let is_here = tabs.iter().any(|tab| tab.is_here);
        // A page that the area lists shows the area's tabs. A page below it shows a breadcrumb: the
        // area, and then the tab above the page, unless the area already links to that tab.
        if is_here && is_listed_page && tabs.len() > 1 {
            frame.tabs = tabs;
        } else if is_here && !is_listed_page && frame.is_staff {
            tabs.retain(|tab| tab.is_here && tab.to != link.to);
            frame.breadcrumb = vec![PageLink::new(&link.name, &link.to)];
            frame.breadcrumb.append(&mut tabs);
        }
        // Only the entry *Requests* shows a count.
        let count = match visit.waiting_requests.get() {
            Some(waiting) if link.to == Url::Requests.to_string() => *waiting,
            Some(_) | None => 0,
        };
        frame.entries.push(NavigationEntry {
            icon: area.icon,
            count,
            link: PageLink { is_here, ..link },
        });
    }
    frame
}

/// Counts the requests that the visitor may answer, and stores the number in
/// `visit.waiting_requests`. A page is worth showing without the number, so errors are ignored.
pub(super) async fn count_requests(visit: &Visit) {
    if visit.waiting_requests.get().is_some() {
        return;
    }
    if let Ok(requests) = requests::list(visit).await {
        let waiting = requests.iter().filter(|shown| shown.may_answer);
        visit.waiting_requests.get_or_init(|| waiting.count());
    }
}

/// Creates an area from its pages, each with whether the visitor may open it. `None` if there is no
/// such page.
fn area(
    name: &'static str,
    icon: Icon,
    pages: &[(&'static str, Url<'static>, bool)],
) -> Option<Area> {
    let allowed = pages.iter().filter(|(.., is_allowed)| *is_allowed);
    let pages: Vec<_> = allowed.map(|(name, url, _)| (*name, *url)).collect();
    (!pages.is_empty()).then_some(Area { name, icon, pages })
}

/// Like [`area`], for a single page.
fn page_area(name: &'static str, icon: Icon, url: Url<'static>, is_allowed: bool) -> Option<Area> {
    area(name, icon, &[("", url, is_allowed)])
}

fn own_areas(visit: &Visit) -> Vec<Area> {
    let areas = [
        page_area("frame-apps", Icon::Apps, Url::OwnApps, visit.has_apps()),
        page_area("frame-account", Icon::User, Url::Profile, true),
    ];
    areas.into_iter().flatten().collect()
}

/// The areas besides the visitor's own. Tab labels are not translated if their pages are English
/// only.
fn shared_areas(visit: &Visit) -> Vec<Area> {
    let is_help_desk = visit.has(Role::HelpDesk);
    let is_auditor = visit.has(Role::Auditor);
    let is_user_manager = visit.has(Role::UserManager);
    let is_admin = visit.has(Role::Operator);
    let delegation = visit.service().delegation();
    let has_requests = is_user_manager
        || delegation
            .has_delegated_groups(&visit.visitor.account.id)
            .unwrap_or(false);
    let text = |id| visit.language.text(id);
    let users = [
        (text("frame-all-users"), Url::Accounts, true),
        (text("desk-invitations"), Url::Invitations, is_help_desk),
        (
            text("frame-service-accounts"),
            Url::ServiceAccounts,
            is_help_desk || is_auditor,
        ),
        (text("frame-inactive"), Url::Inactive, is_user_manager),
        (
            text("frame-offboarding"),
            Url::Offboardings,
            is_user_manager,
        ),
        (text("frame-deleted"), Url::Deleted, is_auditor),
    ];
    let apps = [
        ("All applications", Url::AllApps, is_auditor),
        ("Provisioning", Url::Provisioning, is_admin),
    ];
    let logs = [
        ("Events", Url::Events, is_auditor),
        ("Activity", Url::Changes, is_auditor),
    ];
    let cluster = [
        ("Servers", Url::Cluster, is_admin),
        ("Elections", Url::Elections, is_admin),
    ];
    let settings = [
        ("Appearance", Url::Appearance, is_admin),
        ("Email", Url::Email, is_admin),
        ("Authentication policies", Url::Requirements, is_admin),
        ("Roles", Url::Roles, is_admin),
        ("Identity providers", Url::Providers, is_admin),
        ("Sources", Url::Sources, is_admin),
        ("Backups", Url::Backups, is_admin),
    ];
    let areas = [
        page_area("frame-dashboard", Icon::Gauge, Url::Console, is_help_desk),
        area("frame-users", Icon::List, &users),
        page_area("frame-groups", Icon::Group, Url::Groups, true),
        area("frame-applications", Icon::Plug, &apps),
        page_area("frame-requests", Icon::Inbox, Url::Requests, has_requests),
        page_area("frame-reports", Icon::Key, Url::Report, is_auditor),
        area("frame-logs", Icon::Clock, &logs),
        area("frame-cluster", Icon::Servers, &cluster),
        area("frame-settings", Icon::Sliders, &settings),
    ];
    areas.into_iter().flatten().collect()
}

/// The page on which a visitor lands after a login.
#[derive(PartialEq, Eq)]
pub(super) enum Home {
    Overview,
    Apps,
    Profile,
}

pub(super) fn home(visit: &Visit) -> Home {
    if visit.has(Role::HelpDesk) {
        Home::Overview
    } else if visit.has_apps() {
        Home::Apps
    } else {
        Home::Profile
    }
}

/// Returns the path under which the navigation lists the current page: its own, or that of the page
/// above it.
fn listed_path(visit: &Visit) -> String {
    let (first, rest) = visit.path.split_once('/').unwrap_or((&visit.path, ""));
    let url = match first {
        "" if home(visit) == Home::Apps => Url::OwnApps,
        "" if home(visit) == Home::Overview => Url::Console,
        "" | "password" | "factors" | "sessions" | "access" | "links" => Url::Profile,
        "new-provider" => Url::Providers,
        "new-source" => Url::Sources,
        "apps" if !rest.is_empty() => Url::AllApps,
        "import" => Url::Accounts,
        "public-name" => Url::Appearance,
        "invite" | "servers" => Url::Cluster,
        first => return format!("{CONSOLE}/{first}"),
    };
    url.into()
}
