//! Parts of a page that show a state at a glance: avatars, badges, figures, cards and tasks.

use strum::IntoStaticStr;

use super::PageLink;
use crate::html::icons::Icon;

/// Number of colours that the style sheet has for avatars.
const HUES: u32 = 8;

/// Small picture of a user, a group or an app. Its colour follows from the name.
#[derive(Debug, Clone)]
pub(crate) struct Avatar {
    /// URL of an uploaded icon.
    pub(super) image: Option<String>,
    /// SVG path, which is shown if there is no image.
    pub(super) drawing: Option<&'static str>,
    /// Letters that are shown if there is no drawing either.
    pub(super) initials: String,
    pub(super) hue: u32,
    pub(super) is_round: bool,
}

impl Avatar {
    pub(crate) fn for_user(name: &str) -> Self {
        let words = name.split([' ', '.', '_', '-']);
        let mut letters = words.filter_map(|word| word.chars().find(|c| c.is_alphabetic()));
        let initials = letters.next().into_iter().chain(letters.next_back());
        Self {
            image: None,
            drawing: None,
            initials: initials
                .filter_map(|initial| initial.to_uppercase().next())
                .collect(),
            hue: crc32fast::hash(name.as_bytes()) % HUES,
            is_round: true,
        }
    }

    /// Uses the username for an account without a full name.
    pub(crate) fn for_account(username: &str, full_name: &str) -> Self {
        Self::for_user(if full_name.is_empty() {
            username
        } else {
            full_name
        })
    }

    /// Shows the app's own icon, or else that of a known app with this name.
    pub(crate) fn for_app(name: &str, image: Option<String>) -> Self {
        Self {
            image,
            drawing: quorid_presets::icon(name),
            is_round: false,
            ..Self::for_user(name)
        }
    }

    pub(crate) fn with_icon(name: &str, icon: Icon) -> Self {
        Self {
            drawing: Some(icon.path()),
            ..Self::for_user(name)
        }
    }
}

/// Short state of something, such as `disabled`, on a coloured background.
#[derive(Debug, Clone)]
pub(crate) struct Badge {
    pub(crate) text: String,
    pub(crate) tone: Tone,
}

/// Colour of a badge. The text says the same, for users who cannot tell colours apart.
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
    pub(crate) to: String,
}

/// Box with the state of a server.
#[derive(Debug)]
pub(crate) struct Card {
    pub(crate) link: PageLink,
    pub(crate) badge: Badge,
    pub(crate) lines: Vec<String>,
}

/// An open task, with the link to the page that completes it.
#[derive(Debug)]
pub(crate) struct Step {
    pub(crate) title: String,
    pub(crate) text: String,
    /// Instructions for the command line, if no page completes the task.
    pub(crate) fix: Option<String>,
    pub(crate) action: PageLink,
    pub(crate) tone: Tone,
}
