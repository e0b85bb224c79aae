//! The navigation of the console: the visitor's own pages, and below them those of the visitor's roles.

use quorid_directory::Role;

use super::{invitations, visit::Visit};
use crate::{
    html::{
        icons::Icon,
        page::{NavigationGroup, PageLink},
    },
    url::{CONSOLE, Url},
};

pub(super) fn groups(visit: &Visit) -> Vec<NavigationGroup> {
    if visit.visitor.must_add_factor {
        return Vec::new();
    }
    let (manages, operates) = (visit.has(Role::UserManager), visit.has(Role::Operator));
    let own = [
        ("My account", Icon::Person, Url::Console, true),
        ("Apps", Icon::Apps, Url::OwnApps, visit.has_apps()),
    ];
    let directory = [
        ("Accounts", Icon::List, Url::Accounts, true),
        ("Groups", Icon::Group, Url::Groups, true),
        (
            "Invitations",
            Icon::Plane,
            Url::Invitations,
            invitations::may_read(visit),
        ),
        ("Changes", Icon::Clock, Url::Changes, manages),
        ("Deleted", Icon::Bin, Url::Deleted, manages),
    ];
    let site = [
        ("Cluster", Icon::Servers, Url::Cluster, operates),
        ("Appearance", Icon::Drop, Url::Appearance, operates),
        ("Mail", Icon::Envelope, Url::Mail, operates),
    ];
    let here = format!("{CONSOLE}/{}", visit.path);
    let groups = [&own[..], &directory, &site].map(|entries| {
        let shown = entries.iter().filter(|(.., is_shown)| *is_shown);
        let links = shown.map(|(name, icon, url, _)| {
            let link = PageLink {
                is_here: url.to_string() == here.trim_end_matches('/'),
                ..PageLink::new(name, *url)
            };
            (*icon, link)
        });
        NavigationGroup {
            links: links.collect(),
        }
    });
    groups
        .into_iter()
        .filter(|it| !it.links.is_empty())
        .collect()
}
