//! Content of web console pages, which one template converts to HTML. So all pages have labels,
//! work by keyboard and fit a phone screen. Values from the directory are escaped.

mod access_map;
mod binding;
mod branding;
mod field_group;
mod form;
mod frame;
mod table;
mod tabs;
mod widgets;

use std::fmt::Display;

use askama::Template;
use http::StatusCode;
use quorid_directory::{Revision, Time};
use quorid_factors::QrCodeImage;
use quorid_languages::Language;
use quorid_service::{Fault, ServiceError};

pub(crate) use self::{
    access_map::{AccessMap, Node},
    binding::BoundFields,
    branding::Branding,
    form::{ButtonForm, FormInputType, HtmlFormField, PageForm, PasskeyFormAction, SuggestionKind},
    frame::{NavigationBar, NavigationEntry},
    table::{HtmlTable, HtmlTableCell, UnfinishedSearchNotice},
    tabs::TAB,
    widgets::{Avatar, Badge, Card, Figure, Step, Tone},
};
use super::{
    chart::{self, BarChart},
    icons::Icon,
    local_time::VisitorTimeZone,
    prefix::ProxyPathPrefix,
};
use crate::{Web, url::Url};

/// Number of actions beside a title above which they need a menu.
const ACTIONS_MAX: usize = 3;
/// Number of tasks in a list that are not folded.
const STEPS_SHOWN: usize = 4;

/// Content of a web console page, without the navigation bar.
#[derive(Debug, Default)]
pub(crate) struct Page {
    pub(crate) title: String,
    pub(crate) avatar: Option<Avatar>,
    /// States that are shown beside the title.
    pub(crate) badges: Vec<Badge>,
    /// Sentence below the title of a web console page.
    pub(crate) lead: Option<String>,
    /// Message on a web console page about the result of an action, or about an error.
    pub(crate) notice: Option<Notice>,
    /// Problems of the page's object, each with a link to its details.
    pub(crate) problems: Vec<(String, PageLink)>,
    pub(crate) tabs: Vec<PageLink>,
    /// Key of the tab whose sections are shown.
    pub(crate) current_tab: Option<&'static str>,
    pub(crate) sections: Vec<PageSection>,
    /// Actions beside the title. If there are many, all but the primary one are in a menu.
    pub(crate) links: Vec<PageLink>,
    /// Actions that follow the links, and take effect at once.
    pub(crate) buttons: Vec<ButtonForm>,
    /// Whether browsers that have the page open update it when its content changes.
    pub(crate) is_live: bool,
    /// Revision of the directory that a live page shows, if the page depends on nothing else.
    pub(crate) revision: Option<Revision>,
    /// URL to which the page redirects the browser automatically. `None` for no redirect.
    pub(crate) next: Option<String>,
    /// Organisation whose name, logo and colour the page shows.
    pub(crate) brand: Branding,
    /// Whether the cluster is a restore drill: a test of a backup, cut off from external systems.
    pub(crate) is_drill: bool,
    pub(crate) status: StatusCode,
    pub(crate) language: Language,
}

/// Message at the top of a web console page, such as an error.
#[derive(Debug)]
pub(crate) struct Notice {
    pub(crate) text: String,
    pub(crate) is_error: bool,
}

/// Section of a web console page, with an optional heading.
#[derive(Debug, Default)]
pub(crate) struct PageSection {
    /// Class of the element, for the style sheet and the script.
    pub(crate) class: Option<&'static str>,
    /// Key of the tab that the section belongs to.
    pub(crate) tab: Option<&'static str>,
    pub(crate) title: Option<String>,
    /// `Some` if the section is collapsible. The value says whether it starts expanded.
    pub(crate) is_unfolded: Option<bool>,
    pub(crate) lead: Option<String>,
    /// Short texts that the page section shows as a list.
    pub(crate) items: Vec<String>,
    pub(crate) facts: Vec<Fact>,
    pub(crate) tiles: Vec<AppLinkTile>,
    /// Links that look like buttons of equal rank.
    pub(crate) choices: Vec<PageLink>,
    pub(crate) steps: Vec<Step>,
    pub(crate) figures: Vec<Figure>,
    pub(crate) cards: Vec<Card>,
    pub(crate) map: Option<AccessMap>,
    pub(crate) qr_code: Option<QrCodeImage>,
    pub(crate) charts: Vec<BarChart>,
    pub(crate) form: Option<PageForm>,
    pub(crate) table: Option<HtmlTable>,
    /// Link at the end of the section, which looks like a button.
    pub(crate) action: Option<PageAction>,
}

/// Link to the next step of a task, in the style of a button.
#[derive(Debug)]
pub(crate) struct PageAction {
    pub(crate) name: &'static str,
    pub(crate) to: String,
    /// Whether the link has the style of a less prominent button.
    pub(crate) is_quiet: bool,
}

/// Label and value that are shown as one line of a web console page.
#[derive(Debug)]
pub(crate) struct Fact {
    pub(crate) name: String,
    pub(crate) value: String,
    /// Whether the page shows a button that copies the value to the clipboard.
    pub(crate) is_copied: bool,
    /// Colour of the value if it is shown as a badge.
    pub(crate) tone: Option<Tone>,
}

/// Link to an app, shown as a tile. Its picture is the app's own icon, or else that of the catalog
/// application with the same name, or else the initials of the name.
#[derive(Debug, Default)]
pub(crate) struct AppLinkTile {
    pub(crate) name: String,
    pub(crate) to: String,
    /// URL of the app's icon at this server.
    pub(crate) icon: Option<String>,
    /// Drawing for a tile that stands for a type of app.
    pub(crate) symbol: Option<Icon>,
    /// Text below the name, instead of the host.
    pub(crate) caption: Option<&'static str>,
}

impl AppLinkTile {
    fn avatar(&self) -> Avatar {
        match self.symbol {
            Some(symbol) => Avatar::with_icon(&self.name, symbol),
            None => Avatar::for_app(&self.name, self.icon.clone()),
        }
    }

    /// Host name in the app's URL, which the tile shows below the app's name.
    fn host(&self) -> &str {
        let (_, rest) = self.to.split_once("//").unwrap_or_default();
        rest.split(['/', '?']).next().unwrap_or_default()
    }
}

/// Hyperlink on a page of the web console, with its text.
#[derive(Debug)]
pub(crate) struct PageLink {
    pub(crate) name: String,
    pub(crate) to: String,
    /// Whether the link leads to the page or tab that is shown.
    pub(crate) is_here: bool,
    /// Whether the link is the main action of its page.
    pub(crate) is_primary: bool,
    /// Whether the link leads to the confirmation of a destructive action. The script shows that
    /// page as a dialog.
    pub(crate) is_danger: bool,
}

impl PageSection {
    pub(crate) fn new(title: &str) -> Self {
        Self {
            title: non_empty(title),
            ..Self::default()
        }
    }

    fn push_fact(&mut self, name: &str, value: String) -> &mut Fact {
        self.facts.push_mut(Fact {
            name: name.to_owned(),
            value,
            is_copied: false,
            tone: None,
        })
    }

    /// Adds a labelled value.
    pub(crate) fn fact(mut self, name: &str, value: impl ToString) -> Self {
        self.push_fact(name, value.to_string());
        self
    }

    /// Adds a labelled value to the page section, with a button that copies it to the clipboard.
    pub(crate) fn setting(mut self, name: &str, value: impl ToString) -> Self {
        self.push_fact(name, value.to_string()).is_copied = true;
        self
    }

    /// Adds a labelled value that is shown as a badge.
    pub(crate) fn state(mut self, name: &str, badge: Badge) -> Self {
        self.push_fact(name, badge.text).tone = Some(badge.tone);
        self
    }

    pub(crate) fn lead(mut self, lead: impl Into<String>) -> Self {
        self.lead = non_empty(lead);
        self
    }

    /// Hides all but the title until the visitor asks for it.
    pub(crate) fn folded(self) -> Self {
        self.folded_unless(false)
    }

    pub(crate) fn folded_unless(mut self, is_needed: bool) -> Self {
        self.is_unfolded = Some(is_needed);
        self
    }

    /// Lets the section share its row with another one on wide screens.
    pub(crate) fn half(mut self) -> Self {
        self.class = Some("half");
        self
    }

    pub(crate) fn item(mut self, text: impl Into<String>) -> Self {
        self.items.push(text.into());
        self
    }

    /// Replaces the items of the section's list.
    pub(crate) fn items(self, items: Vec<String>) -> Self {
        Self { items, ..self }
    }

    pub(crate) fn form(mut self, form: PageForm) -> Self {
        self.form = Some(form);
        self
    }

    pub(crate) fn table(mut self, table: HtmlTable) -> Self {
        self.table = Some(table);
        self
    }

    /// Ends the section with a link that looks like a button.
    pub(crate) fn action(self, name: &'static str, to: impl Into<String>) -> Self {
        self.with_action(name, to.into(), false)
    }

    /// Like [`action`](Self::action), but less prominent.
    pub(crate) fn quiet_action(self, name: &'static str, to: impl Into<String>) -> Self {
        self.with_action(name, to.into(), true)
    }

    pub(crate) fn with_action(mut self, name: &'static str, to: String, is_quiet: bool) -> Self {
        self.action = Some(PageAction { name, to, is_quiet });
        self
    }
}

impl PageLink {
    pub(crate) fn new(name: &str, to: impl Into<String>) -> Self {
        Self {
            name: name.to_owned(),
            to: to.into(),
            is_here: false,
            is_primary: false,
            is_danger: false,
        }
    }

    pub(crate) fn danger(name: &str, to: impl Into<String>) -> Self {
        Self {
            is_danger: true,
            ..Self::new(name, to)
        }
    }
}

impl Page {
    pub(crate) fn new(title: impl Into<String>) -> Self {
        Self {
            title: title.into(),
            ..Self::default()
        }
    }

    pub(crate) fn lead(mut self, lead: impl Into<String>) -> Self {
        self.lead = non_empty(lead);
        self
    }

    /// Creates a page in a language, with the message `title` as its title.
    pub(crate) fn translated(language: Language, title: &'static str) -> Self {
        Self::new(language.text(title)).language(language)
    }

    pub(crate) fn language(self, language: Language) -> Self {
        Self { language, ..self }
    }

    /// Adds the organisation's name, logo and colour to the page, if they are configured for single
    /// sign-on. Also adds the banner of a drill.
    pub(crate) fn with_branding(mut self, web: &Web) -> Self {
        self.is_drill = web.service.cluster().is_drill();
        if let Some(sso) = web.issuer() {
            self.brand = Branding::new(&sso.appearance, self.language);
        }
        self
    }

    pub(crate) fn section(mut self, section: PageSection) -> Self {
        self.sections.push(section);
        self
    }

    /// Adds a section that has only a form.
    pub(crate) fn form(self, form: PageForm) -> Self {
        self.section(PageSection::default().form(form))
    }

    /// Adds a section that has only a table.
    pub(crate) fn table(self, table: HtmlTable) -> Self {
        self.section(PageSection::default().table(table))
    }

    /// Lets browsers update the page when its content changes.
    pub(crate) fn live(mut self) -> Self {
        self.is_live = true;
        self
    }

    pub(crate) fn link(mut self, name: &str, to: impl Into<String>) -> Self {
        self.links.push(PageLink::new(name, to));
        self
    }

    /// Adds the link to the main action of the page.
    pub(crate) fn button(mut self, name: &str, to: impl Into<String>) -> Self {
        self.links.push(PageLink {
            is_primary: true,
            ..PageLink::new(name, to)
        });
        self
    }

    /// Adds the link to the page that confirms a destructive action.
    pub(crate) fn danger(mut self, name: &str, to: impl Into<String>) -> Self {
        self.links.push(PageLink::danger(name, to));
        self
    }

    pub(crate) fn error(mut self, status: StatusCode, text: impl Into<String>) -> Self {
        self.status = status;
        self.notice = Some(Notice {
            text: text.into(),
            is_error: true,
        });
        self
    }

    pub(crate) fn with_success(mut self, text: &str) -> Self {
        if !text.is_empty() {
            self.notice = Some(Notice {
                text: text.to_owned(),
                is_error: false,
            });
        }
        self
    }

    /// Converts the page to HTML. Pages before the login have no navigation bar.
    pub(crate) fn html(
        &self,
        frame: Option<NavigationBar>,
        prefix: Option<&ProxyPathPrefix>,
    ) -> Result<String, ServiceError> {
        let template = PageTemplate {
            page: self,
            frame,
            prefix,
        };
        let html = template.render();
        Ok(html.map_err(|error| Fault::new("writing a page", error))?)
    }
}

/// Creates a page that forwards the browser to `address` automatically.
pub(crate) fn forwarding_page(language: Language, address: String) -> Page {
    Page {
        next: Some(address.clone()),
        ..Page::translated(language, "login-moment").link(language.text("login-continue"), address)
    }
}

/// Returns a text unless it is empty.
pub(crate) fn non_empty(text: impl Into<String>) -> Option<String> {
    Some(text.into()).filter(|text| !text.is_empty())
}

/// Formats a time in UTC, for pages without a visitor and for comparisons with the servers' logs.
pub(crate) fn time(time: Time) -> String {
    VisitorTimeZone::UTC.format(time)
}

/// Formats the day of a time, in UTC.
pub(crate) fn day(at: Time) -> String {
    let text = at.to_string();
    text.split('T').next().unwrap_or_default().to_owned()
}

/// Says that a table shows only `shown` of its `total` rows. Empty if it shows all.
pub(crate) fn truncation_notice(total: usize, shown: usize) -> String {
    if total > shown {
        format!("Showing the first {shown}.")
    } else {
        String::new()
    }
}

/// Cuts a long text off after `chars_max` characters.
pub(crate) fn shortened(text: &str, chars_max: usize) -> String {
    match text.char_indices().nth(chars_max) {
        Some((end, _)) => format!("{}...", &text[..end]),
        None => text.to_owned(),
    }
}

#[derive(Template)]
#[template(path = "console.html")]
struct PageTemplate<'a> {
    page: &'a Page,
    frame: Option<NavigationBar>,
    prefix: Option<&'a ProxyPathPrefix>,
}

impl PageTemplate<'_> {
    /// Returns a URL as the browser must request it. Every URL in the templates passes through
    /// here.
    fn url(&self, url: impl Display) -> String {
        let url = url.to_string();
        match self.prefix {
            Some(prefix) => prefix.add_to_url(&url),
            None => url,
        }
    }

    /// CSS class of the body: `console` for visitors with a role for the admin pages, `portal` for
    /// other users, and `card` for pages without navigation.
    fn layout(&self) -> &'static str {
        match &self.frame {
            Some(frame) if frame.is_staff => "console",
            Some(_) => "portal",
            None => "card",
        }
    }

    /// The page's own tabs, or else those of its part of the console.
    fn tabs(&self) -> &[PageLink] {
        match &self.frame {
            Some(frame) if self.page.tabs.is_empty() => &frame.tabs,
            Some(_) | None => &self.page.tabs,
        }
    }

    fn has_menu(&self) -> bool {
        self.layout() == "console" && self.page.links.len() + self.page.buttons.len() > ACTIONS_MAX
    }

    /// Splits the tasks of a section into those that are shown at once and the folded rest. The
    /// rest comes with the label that unfolds it. Empty lists are left out.
    fn step_lists<'s>(&self, section: &'s PageSection) -> Vec<(&'s [Step], Option<String>)> {
        let (first, rest) = section.steps.split_at(section.steps.len().min(STEPS_SHOWN));
        let language = self.page.language;
        let more = language.plural("frame-more", rest.len() as u64, &[]);
        let mut lists = vec![(first, None), (rest, Some(more))];
        lists.retain(|(steps, _)| !steps.is_empty());
        lists
    }

    fn row_label(&self, message: &'static str, name: &str) -> String {
        self.page.language.format(message, &[("name", name)])
    }

    /// Width and height of the charts on a web console page.
    fn chart_size(&self) -> String {
        chart::size()
    }

    /// Name in the page header: that of the organisation, or "Quorid".
    fn brand(&self) -> &str {
        self.page.brand.name.as_deref().unwrap_or("Quorid")
    }

    /// CSRF token of the web console session. `None` before the login.
    fn csrf_token(&self) -> Option<&str> {
        self.frame.as_ref().map(|frame| frame.csrf_token.as_str())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_of_the_directory_are_escaped() {
        let hostile = "<script>alert(1)</script>\" onfocus=\"x";
        let field = |input| HtmlFormField {
            help: Some(hostile.to_owned()),
            error: Some(hostile.to_owned()),
            input,
            ..HtmlFormField::new("a", hostile, hostile)
        };
        let button = ButtonForm {
            name: "End",
            about: hostile.to_owned(),
            to: "/console".to_owned(),
            hidden: vec![("id", hostile.to_owned())],
        };
        let row = vec![
            HtmlTableCell::link(hostile, hostile.to_owned()),
            HtmlTableCell::button(Some(button)),
        ];
        let section = PageSection::new(hostile)
            .lead(hostile)
            .fact(hostile, hostile)
            .setting(hostile, hostile)
            .table(HtmlTable::new(&["A", "B"], "", [row]))
            .form(PageForm {
                to: "/console".to_owned(),
                fields: vec![
                    field(FormInputType::Line),
                    field(FormInputType::Lines),
                    field(FormInputType::Password),
                ],
                ..PageForm::default()
            });
        let node = || Node::new(hostile, Avatar::for_user(hostile));
        let map = AccessMap::new(["A", "B", "C"], node(), vec![(node(), vec![node()])]);
        let mut page = Page::new(hostile).link(hostile, hostile);
        page.avatar = Some(Avatar::for_app(hostile, Some(hostile.to_owned())));
        page.add_tab(
            "one",
            hostile,
            [PageSection {
                map: Some(map),
                ..section
            }],
        );
        let page = page.error(StatusCode::NOT_FOUND, hostile);
        let html = page.html(None, None).expect("a page");
        assert!(html.contains("alert(1)"));
        assert!(
            !html.contains("<script>") && !html.contains("\" onfocus"),
            "{html}"
        );
    }
}
