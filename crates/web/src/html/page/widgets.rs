//! Parts of a page that show a state at a glance: badges, figures and checklists.

use strum::IntoStaticStr;

use super::PageLink;

/// Short state of something, such as `disabled`, on a coloured ground.
#[derive(Debug, Clone)]
pub(crate) struct Badge {
    pub(crate) text: String,
    pub(crate) tone: Tone,
}

/// Colour of a badge. The text says the same, for people who cannot tell colours apart.
#[derive(Debug, Clone, Copy, PartialEq, Eq, IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub(crate) enum Tone {
    Plain,
    Good,
    Warning,
    Bad,
}

impl Tone {
    pub(crate) fn badge(self, text: impl Into<String>) -> Badge {
        Badge {
            text: text.into(),
            tone: self,
        }
    }

    /// Class in the style sheet.
    pub(super) fn as_str(self) -> &'static str {
        self.into()
    }
}

/// Number on a card, which links to the details.
#[derive(Debug)]
pub(crate) struct Figure {
    pub(crate) name: &'static str,
    pub(crate) value: String,
    pub(crate) badge: Option<Badge>,
    pub(crate) to: String,
}

/// Entry of a checklist. Text and action are shown until it is done.
#[derive(Debug)]
pub(crate) struct Step {
    pub(crate) title: &'static str,
    pub(crate) text: String,
    pub(crate) action: PageLink,
    pub(crate) is_done: bool,
}
