//! Tabs of a page. The page has the sections of all its tabs, so that the script can switch between
//! them without a request.

use super::{Page, PageLink, PageSection};

/// Name of the parameter that selects a tab, in queries and forms.
pub(crate) const TAB: &str = "tab";

/// The sections of one tab, or of a page without tabs.
pub(super) struct Panel<'a> {
    pub(super) tab: Option<&'static str>,
    pub(super) is_hidden: bool,
    pub(super) sections: &'a [PageSection],
}

impl Page {
    /// Adds a tab, unless it has no sections. The first tab is shown by default, and the forms of
    /// the others return to their tab.
    pub(crate) fn add_tab(
        &mut self,
        key: &'static str,
        name: &str,
        sections: impl IntoIterator<Item = PageSection>,
    ) {
        let start = self.sections.len();
        self.sections.extend(sections);
        if self.sections.len() == start {
            return;
        }
        let is_first = *self.current_tab.get_or_insert(key) == key;
        for section in &mut self.sections[start..] {
            section.tab = Some(key);
            if is_first {
                continue;
            }
            // Each form and button of the section sends the key of its tab as a hidden field.
            let forms = section.form.iter_mut().map(|form| &mut form.hidden);
            let cells = section
                .table
                .iter_mut()
                .flat_map(|table| table.rows.iter_mut().flatten());
            let buttons = cells
                .flat_map(|cell| &mut cell.button)
                .map(|button| &mut button.hidden);
            for hidden in forms.chain(buttons) {
                hidden.push((TAB, key.to_owned()));
            }
        }
        self.tabs.push(PageLink::new(name, format!("?{TAB}={key}")));
    }

    /// Shows the tab with this key, if there is one. Call it after the last tab was added.
    ///
    /// `url` is that of the page. The tabs need it, because the page may be the answer to a form at
    /// another URL.
    pub(crate) fn open_tab(&mut self, url: &str, key: &str) {
        let mut keys = self.sections.iter().filter_map(|section| section.tab);
        self.current_tab = keys.find(|known| *known == key).or(self.current_tab);
        let current = self.current_tab.map(|key| format!("?{TAB}={key}"));
        for link in self.tabs.iter_mut().filter(|link| link.to.starts_with('?')) {
            link.is_here = Some(&link.to) == current.as_ref();
            link.to.insert_str(0, url);
        }
    }

    pub(super) fn panels(&self) -> impl Iterator<Item = Panel<'_>> {
        let panels = self.sections.chunk_by(|one, other| one.tab == other.tab);
        panels.map(|sections| {
            let tab = sections[0].tab;
            Panel {
                tab,
                is_hidden: tab.is_some() && tab != self.current_tab,
                sections,
            }
        })
    }
}
