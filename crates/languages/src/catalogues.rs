//! The compiled-in Fluent files. Those of a language are parsed at its first use.

use std::{collections::HashMap, sync::OnceLock};

use fluent_bundle::{FluentArgs, FluentResource, concurrent::FluentBundle};
use fluent_syntax::ast::Entry;

use crate::pseudo;

/// Contents of the files in a language's folder, one for each topic.
macro_rules! files {
    ($folder:literal) => {
        files!($folder:
            "access",
            "consent",
            "desk",
            "device",
            "email",
            "factors",
            "frame",
            "home",
            "invitation",
            "link",
            "login",
            "logout",
            "notice",
            "owners",
            "password",
            "problem",
            "profile",
            "providers",
            "refusal",
            "reset",
            "script",
            "sessions",
            "time",
        )
    };
    ($folder:literal: $($topic:literal,)*) => {
        &[$(include_str!(concat!("../catalogues/", $folder, "/", $topic, ".ftl"))),*]
    };
}

/// All languages. English is the first. The last is the pseudo-language: English with accented
/// letters, which has no files of its own.
pub(crate) const SOURCES: &[Source] = &[
    Source::new("en", "ltr", files!("en")),
    Source::new("de", "ltr", files!("de")),
    Source::new("es", "ltr", files!("es")),
    Source::new("fr", "ltr", files!("fr")),
    Source::new("pt", "ltr", files!("pt")),
    Source::new(pseudo::TAG, "ltr", &[]),
];

/// A language, with its files.
pub(crate) struct Source {
    pub(crate) tag: &'static str,
    pub(crate) direction: &'static str,
    files: &'static [&'static str],
}

impl Source {
    const fn new(tag: &'static str, direction: &'static str, files: &'static [&str]) -> Self {
        Self {
            tag,
            direction,
            files,
        }
    }
}

/// The messages of one language, with English as the fallback.
pub(crate) struct Catalogue {
    bundle: FluentBundle<FluentResource>,
    /// Messages without variables, by id.
    texts: HashMap<String, String>,
}

impl Catalogue {
    /// Returns the catalogue for a position in [`SOURCES`].
    pub(crate) fn get(index: usize) -> &'static Self {
        static PARSED: [OnceLock<Catalogue>; SOURCES.len()] =
            [const { OnceLock::new() }; SOURCES.len()];
        PARSED[index].get_or_init(|| Self::parse(&SOURCES[index]))
    }

    fn parse(source: &Source) -> Self {
        let locale = source.tag.parse().expect("the tags in SOURCES are valid");
        let mut bundle = FluentBundle::new_concurrent(vec![locale]);
        // Fluent's isolation marks would become part of links in emails, and of values that users
        // copy.
        bundle.set_use_isolating(false);
        if source.tag == pseudo::TAG {
            bundle.set_transform(Some(pseudo::accented));
        }
        let mut ids = Vec::new();
        // English is loaded first, so that it remains for messages that the translation does not
        // override.
        for file in SOURCES[0].files.iter().chain(source.files) {
            let resource = FluentResource::try_new((*file).to_owned());
            let resource = resource.unwrap_or_else(|(valid_part, _)| valid_part);
            for entry in resource.entries() {
                if let Entry::Message(message) = entry {
                    ids.push(message.id.name.to_owned());
                }
            }
            bundle.add_resource_overriding(resource);
        }
        let mut catalogue = Self {
            bundle,
            texts: HashMap::new(),
        };
        // Formatting without values succeeds only for messages without variables. Those are cached.
        for id in ids {
            if let Some(text) = catalogue.format(&id, &FluentArgs::new()) {
                catalogue.texts.insert(id, text);
            }
        }
        catalogue
    }

    pub(crate) fn text(&self, id: &str) -> Option<&str> {
        self.texts.get(id).map(String::as_str)
    }

    /// Formats a message. `None` if the id is unknown or a variable has no value.
    pub(crate) fn format(&self, id: &str, values: &FluentArgs<'_>) -> Option<String> {
        let pattern = self.bundle.get_message(id)?.value()?;
        let mut errors = Vec::new();
        let text = self
            .bundle
            .format_pattern(pattern, Some(values), &mut errors);
        errors.is_empty().then(|| text.into_owned())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_message_that_a_translation_lacks_is_english() {
        let catalogue = Catalogue::parse(&Source::new("de", "ltr", &["time-days = Tage"]));
        let values = [("count", 2)].into_iter().collect();
        assert_eq!(catalogue.text("time-days"), Some("Tage"));
        assert_eq!(catalogue.format("time-hours", &values).unwrap(), "2 hours");
    }

    #[test]
    fn values_are_inserted_as_they_are() {
        let catalogue = Catalogue::parse(&Source::new("de", "ltr", &["hello = Hallo { $name }!"]));
        let values = [("name", "<b>{ $name }=1+1")].into_iter().collect();
        let text = catalogue.format("hello", &values);
        assert_eq!(text.unwrap(), "Hallo <b>{ $name }=1+1!");
        assert_eq!(catalogue.text("hello"), None);
    }
}
