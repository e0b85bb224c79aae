//! The navigation around a page.

use quorid_languages::Language;

use super::{Avatar, PageLink};
use crate::html::icons::Icon;

#[derive(Debug)]
pub(crate) struct NavigationBar {
    /// Username of the visitor.
    pub(crate) name: String,
    pub(crate) avatar: Avatar,
    /// Whether the visitor gets the sidebar, the search and the user menu.
    pub(crate) is_staff: bool,
    pub(crate) entries: Vec<NavigationEntry>,
    /// Links of the user menu.
    pub(crate) user_menu: Vec<PageLink>,
    /// Links to all pages that share a navigation entry with this page, if there are several.
    pub(crate) tabs: Vec<PageLink>,
    /// The pages above this one.
    pub(crate) breadcrumb: Vec<PageLink>,
    /// Text in the search field.
    pub(crate) search: String,
    pub(crate) language: Language,
    /// CSRF token of the session. Every form of the web console contains it.
    pub(crate) csrf_token: String,
}

#[derive(Debug)]
pub(crate) struct NavigationEntry {
    pub(crate) icon: Icon,
    pub(crate) link: PageLink,
    /// Number of items that wait for the visitor.
    pub(crate) count: usize,
}
