//! Names of browsers, for the lists of sessions and remembered devices. They are stored in English.

use http::{HeaderMap, header};
use quorid_directory::TokenLabel;
use quorid_languages::Language;

/// Returns the name of the browser and operating system.
pub(crate) fn name(headers: &HeaderMap) -> TokenLabel {
    let agent = headers.get(header::USER_AGENT);
    let agent = agent
        .and_then(|agent| agent.to_str().ok())
        .unwrap_or_default();
    let first_match = |names: &[(&str, &'static str)], fallback| {
        let found = names.iter().find(|(marker, _)| agent.contains(marker));
        found.map_or(fallback, |(_, name)| *name)
    };
    let browser = first_match(
        &[
            ("Firefox/", "Firefox"),
            ("Edg/", "Edge"),
            ("Chrome/", "Chrome"),
            ("Safari/", "Safari"),
        ],
        "a browser",
    );
    let system = first_match(
        &[
            ("Android", "Android"),
            ("iPhone", "an iPhone"),
            ("iPad", "an iPad"),
            ("Windows", "Windows"),
            ("Mac OS", "macOS"),
            ("Linux", "Linux"),
        ],
        "an unknown system",
    );
    TokenLabel::parse(&format!("{browser} on {system}")).unwrap_or_default()
}

/// Translates a result of [`name`].
pub(crate) fn translate(language: Language, name: &str) -> String {
    let part = |text| match text {
        "" | "a browser" => language.text("sessions-some-browser"),
        "an unknown system" => language.text("sessions-some-system"),
        "an iPhone" => language.text("sessions-iphone"),
        "an iPad" => language.text("sessions-ipad"),
        proper_name => proper_name,
    };
    let Some((browser, system)) = name.split_once(" on ") else {
        return part(name).to_owned();
    };
    let values = [("browser", part(browser)), ("system", part(system))];
    language.format("sessions-browser-on-system", &values)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stored_names_are_translated() {
        for (agent, expected) in [
            ("(X11; Linux) Chrome/1 Safari/2", "Chrome auf Linux"),
            (
                "(iPhone; like Mac OS X) Safari/2",
                "Safari auf einem iPhone",
            ),
            ("(iPad; like Mac OS X) Firefox/2", "Firefox auf einem iPad"),
            ("curl/8", "ein Browser auf einem unbekannten System"),
        ] {
            let headers = HeaderMap::from_iter([(header::USER_AGENT, agent.parse().unwrap())]);
            let german = Language::find("de").unwrap();
            assert_eq!(translate(german, name(&headers).as_str()), expected);
        }
    }
}
