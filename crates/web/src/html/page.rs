//! Content of web console pages, which one template converts to HTML. So all pages have labels, work by keyboard and
//! fit a telephone. Values from the directory are escaped.

use std::fmt::Display;

use askama::Template;
use http::StatusCode;
use quorid_directory::{Revision, Time};
use quorid_factors::QrCodeImage;
use quorid_service::{Fault, PasskeyPrompt, ServiceError, SsoAvailability};

use super::{
    chart::{self, LastHourMetricChart},
    local_time::VisitorTimeZone,
    prefix::ProxyPathPrefix,
};
use crate::{Web, url::Url};

/// Content of a web console page, without the navigation bar.
#[derive(Debug, Default)]
pub(crate) struct Page {
    pub(crate) title: String,
    /// Sentence below the title of a web console page.
    pub(crate) lead: Option<String>,
    /// Message on a web console page about the result of an action, or about an error.
    pub(crate) notice: Option<WebPageNotice>,
    pub(crate) sections: Vec<PageSection>,
    /// Links that are shown below the title of a web console page.
    pub(crate) links: Vec<PageLink>,
    /// Whether browsers that have the page open update it when its content changes.
    pub(crate) is_live: bool,
    /// Revision of the directory that a live page shows, if the page depends on nothing else.
    pub(crate) revision: Option<Revision>,
    /// URL to which the page redirects the browser automatically. `None` for no redirect.
    pub(crate) next: Option<String>,
    /// Organisation whose name, logo and colour the page shows.
    pub(crate) brand: WebPageBranding,
    pub(crate) status: StatusCode,
}

/// Branding of the login pages: the organisation's name, logo and colour.
#[derive(Debug, Default)]
pub(crate) struct WebPageBranding {
    /// Name of the organisation in the page header. Without one, "Quorid" is shown.
    pub(crate) name: Option<String>,
    pub(crate) has_logo: bool,
    pub(crate) has_color: bool,
    /// Checksum of the logo and the colour. It is part of their URLs, so that browsers do not keep old ones.
    pub(crate) version: u32,
}

/// Message at the top of a web console page, such as an error.
#[derive(Debug)]
pub(crate) struct WebPageNotice {
    pub(crate) text: String,
    pub(crate) is_error: bool,
}

/// Section of a web console page, with an optional heading.
#[derive(Debug, Default)]
pub(crate) struct PageSection {
    pub(crate) title: Option<String>,
    pub(crate) lead: Option<String>,
    /// Short texts that the page section shows as a list.
    pub(crate) items: Vec<String>,
    pub(crate) facts: Vec<LabeledWebPageValue>,
    pub(crate) tiles: Vec<AppLinkTile>,
    pub(crate) qr_code: Option<QrCodeImage>,
    pub(crate) charts: Vec<LastHourMetricChart>,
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
pub(crate) struct LabeledWebPageValue {
    pub(crate) name: String,
    pub(crate) value: String,
    /// Whether the page shows a button that copies the value to the clipboard.
    pub(crate) is_copied: bool,
}

/// Link to an app, as a tile with the first letter of its name.
#[derive(Debug)]
pub(crate) struct AppLinkTile {
    pub(crate) name: String,
    pub(crate) to: String,
}

impl AppLinkTile {
    fn initial(&self) -> String {
        let first = self.name.chars().next();
        first.map_or_else(String::new, |first| first.to_uppercase().collect())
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
    pub(crate) is_here: bool,
}

/// Table on a page of the web console. On small screens, each cell is shown with its column heading.
#[derive(Debug, Default)]
pub(crate) struct HtmlTable {
    pub(crate) head: Vec<HtmlTableHeading>,
    pub(crate) rows: Vec<Vec<HtmlTableCell>>,
    /// Text that is shown if the table has no rows.
    pub(crate) empty: &'static str,
    /// Link to the next rows of the table.
    pub(crate) more: Option<PageLink>,
    pub(crate) unfinished: Option<UnfinishedSearchNotice>,
    /// Form for an action on the rows whose boxes are ticked.
    pub(crate) selection: Option<PageForm>,
}

/// Heading of a column of a table.
#[derive(Debug, Default)]
pub(crate) struct HtmlTableHeading {
    pub(crate) name: &'static str,
    /// URL of the page with the rows sorted by this column. `None` if they cannot be.
    pub(crate) sort_to: Option<String>,
    /// `ascending` or `descending` if the rows are sorted by this column.
    pub(crate) order: Option<&'static str>,
}

/// Notice that a table is the result of a search which has not examined the whole directory.
#[derive(Debug)]
pub(crate) struct UnfinishedSearchNotice {
    pub(crate) text: &'static str,
    /// Link to the complete result. The page's script follows it by itself.
    pub(crate) link: PageLink,
}

/// Cell of a table on a page of the web console.
#[derive(Debug, Default)]
pub(crate) struct HtmlTableCell {
    pub(crate) column: &'static str,
    pub(crate) lines: Vec<String>,
    /// URL to which the text of the table cell links. `None` if the text is no link.
    pub(crate) to: Option<String>,
    /// Button in the table cell, for an action on the object of its row.
    pub(crate) button: Option<ButtonForm>,
    /// Id and name of the row's object, if the cell has the box that selects it.
    pub(crate) checkbox: Option<(String, String)>,
}

/// HTML form that consists only of a button.
#[derive(Debug)]
pub(crate) struct ButtonForm {
    pub(crate) name: &'static str,
    /// Name of the object that the button acts on, for screen readers.
    pub(crate) about: String,
    pub(crate) to: String,
    pub(crate) hidden: Vec<(&'static str, String)>,
}

/// HTML form on a page of the web console.
#[derive(Debug, Default)]
pub(crate) struct PageForm {
    /// Id of the form's element, by which inputs outside of it belong to it. `None` if there are none.
    pub(crate) id: Option<&'static str>,
    pub(crate) to: String,
    /// Whether the browser sends the form by GET, so that the entered values are part of the URL.
    pub(crate) is_search: bool,
    pub(crate) hidden: Vec<(&'static str, String)>,
    /// Login name of the account whose password the form sets, under which password managers store the password. `None`
    /// if the form sets none, or has a field for the login name.
    pub(crate) username: Option<String>,
    pub(crate) fields: Vec<HtmlFormField>,
    pub(crate) submit: &'static str,
    /// Whether the form has a destructive action, such as deleting an account. Its button is red then.
    pub(crate) is_danger: bool,
    /// Whether the form's submit button has a less prominent style.
    pub(crate) is_quiet: bool,
    /// Whether the page's script submits the form automatically.
    pub(crate) is_automatic: bool,
    /// Request for a passkey. A browser with scripts sends the passkey's response with the form.
    pub(crate) passkey: Option<(PasskeyFormAction, PasskeyPrompt)>,
}

/// Use that a form makes of a passkey.
#[derive(Debug, Clone, Copy)]
pub(crate) enum PasskeyFormAction {
    /// The browser creates a passkey.
    Register,
    /// A passkey replaces login name and password.
    LogIn,
    /// A passkey is the second factor after a password.
    Confirm,
}

impl PasskeyFormAction {
    /// Value of the form's attribute `data-passkey`, which `script.js` reads.
    fn as_str(self) -> &'static str {
        match self {
            Self::Register => "register",
            Self::LogIn => "log-in",
            Self::Confirm => "confirm",
        }
    }
}

/// Input field of a form on a page of the web console.
#[derive(Debug, Default)]
pub(crate) struct HtmlFormField {
    pub(crate) name: String,
    pub(crate) label: String,
    pub(crate) value: String,
    pub(crate) help: Option<String>,
    pub(crate) error: Option<String>,
    pub(crate) input: FormInputType,
    pub(crate) autocomplete: Option<&'static str>,
    pub(crate) is_required: bool,
    /// Minimum length of the new password that the field takes, in characters. `None` for other fields.
    pub(crate) password_length_min: Option<usize>,
    /// Whether the visitor can type into the field at once after the page has loaded.
    pub(crate) has_focus: bool,
    /// Fingerprint of the form field's original value, with which the server detects an unchanged field. `None` if the
    /// server need not detect that.
    pub(crate) was: Option<String>,
    /// Heading of the group of fields that begins with this one. `None` if the field continues a group.
    pub(crate) legend: Option<&'static str>,
    /// Values that the page's script suggests while the visitor types.
    pub(crate) suggestions: Option<SuggestionKind>,
}

/// The values that a form field takes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum SuggestionKind {
    Accounts,
    Groups,
    /// Accounts and groups.
    Members,
    Departments,
    /// Time zones, which the browser knows itself.
    TimeZones,
}

impl SuggestionKind {
    /// Value of the field's attribute `data-suggest`, and of the parameter `kind`.
    pub(crate) fn as_str(self) -> &'static str {
        match self {
            Self::Accounts => "accounts",
            Self::Groups => "groups",
            Self::Members => "members",
            Self::Departments => "departments",
            Self::TimeZones => "time-zones",
        }
    }
}

/// Type of the HTML input element of a form field.
#[derive(Debug, Default)]
pub(crate) enum FormInputType {
    #[default]
    Line,
    Lines,
    Password,
    /// Input for a new password, with an indicator of the password's strength.
    NewPassword,
    /// Input for a file upload, which changes the encoding of the form.
    File,
    /// Box that the visitor can tick. The browser sends its value only then.
    Checkbox {
        is_checked: bool,
    },
    /// Selection from a list of choices, which are pairs of value and label.
    Choice(Vec<(String, String)>),
    /// Picker for a date and a time of day, without a time zone.
    DateTime,
    Color,
}

impl FormInputType {
    /// Creates a selection from pairs of value and label.
    pub(crate) fn choice<'a>(choices: impl IntoIterator<Item = (&'a str, &'a str)>) -> Self {
        let choices = choices.into_iter();
        Self::Choice(
            choices
                .map(|(value, label)| (value.to_owned(), label.to_owned()))
                .collect(),
        )
    }
}

impl PageForm {
    /// The fields in groups, each with its heading. The first group may have none.
    fn groups(&self) -> Vec<(Option<&'static str>, &[HtmlFormField])> {
        let groups = self.fields.chunk_by(|_, next| next.legend.is_none());
        groups.map(|fields| (fields[0].legend, fields)).collect()
    }

    fn has_file(&self) -> bool {
        let mut fields = self.fields.iter();
        fields.any(|field| matches!(field.input, FormInputType::File))
    }
}

impl HtmlFormField {
    pub(crate) fn new(name: &str, label: &str, value: impl Into<String>) -> Self {
        Self {
            name: name.to_owned(),
            label: label.to_owned(),
            value: value.into(),
            ..Self::default()
        }
    }

    /// Value of the HTML attribute `type` for the form field's `input` element. `None` if the field is another element.
    fn kind(&self) -> Option<&'static str> {
        match self.input {
            FormInputType::Line => Some("text"),
            FormInputType::Password | FormInputType::NewPassword => Some("password"),
            FormInputType::File => Some("file"),
            FormInputType::DateTime => Some("datetime-local"),
            FormInputType::Color => Some("color"),
            FormInputType::Checkbox { .. } => Some("checkbox"),
            FormInputType::Lines | FormInputType::Choice(_) => None,
        }
    }

    /// Whether the field is for a login name or a code, whose letters a phone must not change.
    fn is_verbatim(&self) -> bool {
        self.autocomplete
            .is_some_and(|it| it.starts_with("username") || it == "one-time-code")
    }

    fn is_checked(&self) -> bool {
        matches!(self.input, FormInputType::Checkbox { is_checked: true })
    }

    fn is_new_password(&self) -> bool {
        matches!(self.input, FormInputType::NewPassword)
    }

    fn choices(&self) -> &[(String, String)] {
        match &self.input {
            FormInputType::Choice(choices) => choices,
            FormInputType::Line
            | FormInputType::Lines
            | FormInputType::Password
            | FormInputType::NewPassword
            | FormInputType::Checkbox { .. }
            | FormInputType::DateTime
            | FormInputType::Color
            | FormInputType::File => &[],
        }
    }

    fn is_chosen(&self, value: &str) -> bool {
        self.value == value
    }

    /// Ids of the HTML elements that describe the form field, for the attribute `aria-describedby`.
    fn described_by(&self) -> String {
        let help = self.help.as_ref().map(|_| format!("{}-help", self.name));
        let error = self.error.as_ref().map(|_| format!("{}-error", self.name));
        let all: Vec<_> = help.into_iter().chain(error).collect();
        all.join(" ")
    }

    fn rows(&self) -> usize {
        self.value.lines().count().clamp(1, 8) + 1
    }
}

impl HtmlTableCell {
    /// Creates a table cell with several lines of text.
    pub(crate) fn lines(lines: Vec<String>) -> Self {
        Self {
            lines,
            ..Self::default()
        }
    }

    pub(crate) fn text(text: impl Into<String>) -> Self {
        Self::lines(vec![text.into()])
    }

    pub(crate) fn link(text: impl Into<String>, to: String) -> Self {
        Self {
            to: Some(to),
            ..Self::text(text)
        }
    }

    pub(crate) fn button(button: Option<ButtonForm>) -> Self {
        Self {
            button,
            ..Self::default()
        }
    }
}

impl HtmlTable {
    pub(crate) fn new(
        head: &[&'static str],
        empty: &'static str,
        rows: impl Iterator<Item = Vec<HtmlTableCell>>,
    ) -> Self {
        let named = |row: Vec<HtmlTableCell>| {
            let columns = head.iter().zip(row);
            let named = columns.map(|(column, cell)| HtmlTableCell { column, ..cell });
            named.collect()
        };
        Self {
            head: head
                .iter()
                .map(|name| HtmlTableHeading {
                    name,
                    ..HtmlTableHeading::default()
                })
                .collect(),
            rows: rows.map(named).collect(),
            empty,
            ..Self::default()
        }
    }

    fn is_sortable(&self) -> bool {
        self.head.iter().any(|it| it.sort_to.is_some())
    }
}

impl PageSection {
    pub(crate) fn new(title: &str) -> Self {
        Self {
            title: non_empty(title),
            ..Self::default()
        }
    }

    pub(crate) fn fact(mut self, name: &str, value: impl ToString) -> Self {
        self.facts.push(LabeledWebPageValue {
            name: name.to_owned(),
            value: value.to_string(),
            is_copied: false,
        });
        self
    }

    /// Adds a labelled value to the page section, with a button that copies it to the clipboard.
    pub(crate) fn setting(mut self, name: &str, value: impl ToString) -> Self {
        self.facts.push(LabeledWebPageValue {
            name: name.to_owned(),
            value: value.to_string(),
            is_copied: true,
        });
        self
    }

    pub(crate) fn lead(mut self, lead: impl Into<String>) -> Self {
        self.lead = non_empty(lead);
        self
    }

    pub(crate) fn item(mut self, text: impl Into<String>) -> Self {
        self.items.push(text.into());
        self
    }

    pub(crate) fn form(mut self, form: PageForm) -> Self {
        self.form = Some(form);
        self
    }

    pub(crate) fn table(mut self, table: HtmlTable) -> Self {
        self.table = Some(table);
        self
    }

    pub(crate) fn action(mut self, action: PageAction) -> Self {
        self.action = Some(action);
        self
    }
}

impl PageLink {
    pub(crate) fn new(name: &str, to: impl Into<String>) -> Self {
        Self {
            name: name.to_owned(),
            to: to.into(),
            is_here: false,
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

    /// Adds the organisation's name, logo and colour to the page, if they are configured for single
    /// sign-on.
    pub(crate) fn with_branding(mut self, web: &Web) -> Self {
        if let Ok(SsoAvailability::Ready(sso)) = web.service.sso().availability() {
            self.brand = WebPageBranding {
                name: non_empty(&sso.appearance.name),
                has_logo: !sso.appearance.logo.is_empty(),
                has_color: !sso.appearance.color.is_empty(),
                version: crc32fast::hash(&sso.appearance.logo)
                    ^ crc32fast::hash(sso.appearance.color.as_bytes()),
            };
        }
        self
    }

    pub(crate) fn section(mut self, section: PageSection) -> Self {
        self.sections.push(section);
        self
    }

    pub(crate) fn link(mut self, name: &str, to: impl Into<String>) -> Self {
        self.links.push(PageLink::new(name, to));
        self
    }

    pub(crate) fn error(mut self, status: StatusCode, text: impl Into<String>) -> Self {
        self.status = status;
        self.notice = Some(WebPageNotice {
            text: text.into(),
            is_error: true,
        });
        self
    }

    pub(crate) fn with_success(mut self, text: &str) -> Self {
        if !text.is_empty() {
            self.notice = Some(WebPageNotice {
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
        let whole = WebConsolePageTemplate {
            page: self,
            frame,
            prefix,
        };
        let html = whole.render();
        Ok(html.map_err(|error| Fault::new("writing a page", error))?)
    }
}

/// Creates a page that forwards the browser to `address` automatically.
pub(crate) fn moving(address: String) -> Page {
    Page {
        next: Some(address.clone()),
        ..Page::new("One moment").link("Continue", address)
    }
}

/// Returns a text unless it is empty.
pub(crate) fn non_empty(text: impl Into<String>) -> Option<String> {
    Some(text.into()).filter(|text| !text.is_empty())
}

/// Formats a duration for web console pages in the largest unit that fits, such as `90 minutes` or `12 hours`.
pub(crate) fn duration(ms: u64) -> String {
    let minutes = (ms / 60_000).max(1);
    let (number, unit) = match minutes {
        _ if minutes.is_multiple_of(24 * 60) => (minutes / (24 * 60), "day"),
        _ if minutes.is_multiple_of(60) => (minutes / 60, "hour"),
        _ => (minutes, "minute"),
    };
    let plural = if number == 1 { "" } else { "s" };
    format!("{number} {unit}{plural}")
}

/// Formats a time in UTC, for pages without a visitor and for comparisons with the servers' logs.
pub(crate) fn time(time: Time) -> String {
    VisitorTimeZone::UTC.format(time)
}

/// Formats the day of a time, in UTC.
pub(crate) fn day(at: Time) -> String {
    at.to_string()
        .split('T')
        .next()
        .unwrap_or_default()
        .to_owned()
}

/// Cuts a long text off after `chars_max` characters.
pub(crate) fn shortened(text: &str, chars_max: usize) -> String {
    match text.char_indices().nth(chars_max) {
        Some((end, _)) => format!("{}...", &text[..end]),
        None => text.to_owned(),
    }
}

/// Navigation bar of the web console, with the visitor's name.
#[derive(Debug)]
pub(crate) struct NavigationBar {
    pub(crate) name: String,
    pub(crate) links: Vec<PageLink>,
    /// CSRF token of the session. Every form of the web console contains it.
    pub(crate) seal: String,
}

#[derive(Template)]
#[template(path = "console.html")]
struct WebConsolePageTemplate<'a> {
    page: &'a Page,
    frame: Option<NavigationBar>,
    prefix: Option<&'a ProxyPathPrefix>,
}

impl WebConsolePageTemplate<'_> {
    /// Returns a URL as the browser must request it. Every URL in the templates passes through here.
    fn url(&self, url: impl Display) -> String {
        let url = url.to_string();
        match self.prefix {
            Some(prefix) => prefix.add_to_url(&url),
            None => url,
        }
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
    fn seal(&self) -> Option<&str> {
        self.frame.as_ref().map(|frame| frame.seal.as_str())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_have_the_largest_unit_that_fits() {
        for (minutes, expected) in [
            (0, "1 minute"),
            (10, "10 minutes"),
            (60, "1 hour"),
            (90, "90 minutes"),
            (12 * 60, "12 hours"),
            (24 * 60, "1 day"),
            (30 * 24 * 60, "30 days"),
        ] {
            assert_eq!(duration(minutes * 60_000), expected);
        }
    }

    #[test]
    fn every_url_in_the_templates_gets_the_prefix() {
        let templates = concat!(
            include_str!("../../templates/console.html"),
            include_str!("../../templates/form.html")
        );
        for attribute in [" href=\"", " action=\"", " src=\"", "; url="] {
            assert!(templates.contains(attribute), "{attribute}");
            for value in templates.split(attribute).skip(1) {
                assert!(
                    value.starts_with("{{ self.url(") || value.starts_with('#'),
                    "{value:.40}"
                );
            }
        }
    }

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
            .table(HtmlTable::new(&["A", "B"], "", [row].into_iter()))
            .form(PageForm {
                to: "/console".to_owned(),
                fields: vec![
                    field(FormInputType::Line),
                    field(FormInputType::Lines),
                    field(FormInputType::Password),
                ],
                ..PageForm::default()
            });
        let page = Page::new(hostile).section(section).link(hostile, hostile);
        let page = page.error(StatusCode::NOT_FOUND, hostile);
        let html = page.html(None, None).expect("a page");
        assert!(html.contains("alert(1)"));
        assert!(
            !html.contains("<script>") && !html.contains("\" onfocus"),
            "{html}"
        );
    }
}
