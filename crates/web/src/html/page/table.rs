//! Tables on a page.

use super::{Avatar, Badge, ButtonForm, PageForm, PageLink};

/// Table on a page of the web console. On small screens, each cell is shown with its column
/// heading.
#[derive(Debug, Default)]
pub(crate) struct HtmlTable {
    pub(crate) head: Vec<HtmlTableHeading>,
    pub(crate) rows: Vec<Vec<HtmlTableCell>>,
    /// Text that is shown if the table has no rows.
    pub(crate) empty: &'static str,
    /// Link to the next rows of the table.
    pub(crate) more: Option<PageLink>,
    /// Link back to the first rows.
    pub(crate) first: Option<PageLink>,
    /// The positions of the shown rows, such as `41–80 of 297`.
    pub(crate) range: Option<String>,
    pub(crate) unfinished: Option<UnfinishedSearchNotice>,
    /// Form for an action on the rows whose checkboxes are selected.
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
    pub(crate) avatar: Option<Avatar>,
    pub(crate) lines: Vec<String>,
    /// Whether a line that does not fit ends in an ellipsis instead of wrapping.
    pub(crate) is_clipped: bool,
    /// State that is shown before the lines.
    pub(crate) badge: Option<Badge>,
    /// URL to which the text of the table cell links. `None` if the text is not a link.
    pub(crate) to: Option<String>,
    /// Button in the table cell, for an action on the object of its row.
    pub(crate) button: Option<ButtonForm>,
    /// Name of the row's object, and the links of its menu.
    pub(crate) menu: Option<(String, Vec<PageLink>)>,
    /// Id and name of the row's object, if the cell has the checkbox that selects it.
    pub(crate) checkbox: Option<(String, String)>,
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

    pub(crate) fn link(text: impl Into<String>, to: impl Into<String>) -> Self {
        Self {
            to: Some(to.into()),
            ..Self::text(text)
        }
    }

    pub(crate) fn with_avatar(mut self, avatar: Avatar) -> Self {
        self.avatar = Some(avatar);
        self
    }

    pub(crate) fn badge(badge: Badge) -> Self {
        Self {
            badge: Some(badge),
            ..Self::default()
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
        rows: impl IntoIterator<Item = Vec<HtmlTableCell>>,
    ) -> Self {
        let label_cells = |row: Vec<HtmlTableCell>| {
            let columns = head.iter().zip(row);
            let cells = columns.map(|(column, cell)| HtmlTableCell { column, ..cell });
            cells.collect()
        };
        let heading = |name| HtmlTableHeading {
            name,
            ..HtmlTableHeading::default()
        };
        Self {
            head: head.iter().copied().map(heading).collect(),
            rows: rows.into_iter().map(label_cells).collect(),
            empty,
            ..Self::default()
        }
    }

    pub(super) fn is_sortable(&self) -> bool {
        self.head.iter().any(|heading| heading.sort_to.is_some())
    }
}
