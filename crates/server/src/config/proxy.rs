//! The settings of the outgoing proxy, and their defaults in `HTTPS_PROXY` and `NO_PROXY`.
//!
//! Those variables are shared with other software, which may accept other syntax. So an invalid
//! value causes a warning and does not stop the server.

use quorid_runtime::http_client::{Proxy, ProxyAddress, ProxyException};

use super::{ServerConfigError, ServerSettings, checks::invalid_setting};

/// Value of `outgoing_proxy` for direct connections.
pub(super) const NONE: &str = "none";

/// The values of `HTTPS_PROXY` and `NO_PROXY`.
#[derive(Default)]
pub(super) struct ProxyVariables {
    proxy: Option<String>,
    exceptions: Option<String>,
}

impl ProxyVariables {
    /// Reads the variables in upper or else in lower case. An empty one counts as not set.
    pub(super) fn read(variable: impl Fn(&str) -> Option<String>) -> Self {
        let first_set = |names: [&str; 2]| {
            names
                .into_iter()
                .filter_map(&variable)
                .find(|value| !value.trim().is_empty())
        };
        Self {
            proxy: first_set(["HTTPS_PROXY", "https_proxy"]),
            exceptions: first_set(["NO_PROXY", "no_proxy"]),
        }
    }

    fn address(&self, warnings: &mut Vec<String>) -> Option<ProxyAddress> {
        match self.proxy.as_ref()?.parse() {
            Ok(address) => Some(address),
            Err(why) => {
                warnings.push(format!(
                    "HTTPS_PROXY is ignored, so this server connects directly: {why}"
                ));
                None
            }
        }
    }

    fn exceptions(&self, warnings: &mut Vec<String>) -> Vec<ProxyException> {
        let list = self.exceptions.as_deref().unwrap_or_default();
        let mut exceptions = Vec::new();
        for entry in list
            .split([',', ' '])
            .filter(|entry| !entry.trim().is_empty())
        {
            match entry.parse() {
                Ok(exception) => exceptions.push(exception),
                Err(why) => warnings.push(format!("an entry in NO_PROXY is ignored: {why}")),
            }
        }
        exceptions
    }
}

/// Returns the proxy set in the environment, for a command that runs without a server.
#[must_use]
pub fn from_environment() -> Option<Proxy> {
    let variables = ProxyVariables::read(|name| std::env::var(name).ok());
    resolve(&ServerSettings::default(), &variables, &mut Vec::new()).ok()?
}

/// Returns the proxy in effect, if there is one.
pub(super) fn resolve(
    settings: &ServerSettings,
    variables: &ProxyVariables,
    warnings: &mut Vec<String>,
) -> Result<Option<Proxy>, ServerConfigError> {
    let address = match settings.outgoing_proxy.as_deref() {
        Some(NONE | "") => None,
        Some(text) => Some(text.parse().map_err(invalid_setting("outgoing_proxy"))?),
        None => variables.address(warnings),
    };
    let Some(address) = address else {
        return Ok(None);
    };
    let exceptions = match &settings.outgoing_proxy_exceptions {
        Some(entries) => entries
            .iter()
            .filter(|entry| !entry.is_empty())
            .map(|entry| {
                entry
                    .parse()
                    .map_err(invalid_setting("outgoing_proxy_exceptions"))
            })
            .collect::<Result<_, _>>()?,
        None => variables.exceptions(warnings),
    };
    Ok(Some(Proxy {
        address,
        exceptions,
        takes_all: settings.outgoing_proxy_all.unwrap_or(false),
    }))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The proxy with its exceptions, or the error, followed by the warnings.
    fn resolved(file: &str, environment: &[(&str, &str)]) -> String {
        let variables = ProxyVariables::read(|wanted| {
            let found = environment.iter().find(|(name, _)| *name == wanted);
            found.map(|(_, value)| (*value).to_owned())
        });
        let mut lines = Vec::new();
        let result = match resolve(&toml::from_str(file).unwrap(), &variables, &mut lines) {
            Ok(Some(proxy)) => {
                let exceptions: Vec<_> = proxy.exceptions.iter().map(ToString::to_string).collect();
                format!("{} [{}]", proxy.address, exceptions.join(" "))
            }
            Ok(None) => "direct".to_owned(),
            Err(error) => error.to_string(),
        };
        lines.insert(0, result);
        lines.join("; ")
    }

    #[test]
    fn the_settings_win_over_the_variables_of_other_programs() {
        let environment = [
            ("HTTPS_PROXY", ""),
            ("https_proxy", "a:1"),
            ("NO_PROXY", "b, .c,"),
        ];
        for (file, expected) in [
            ("", "http://a:1 [b .c]"),
            ("outgoing_proxy = 'none'", "direct"),
            ("outgoing_proxy = 'http://d:2'", "http://d:2 [b .c]"),
            ("outgoing_proxy_exceptions = ['e']", "http://a:1 [e]"),
            ("outgoing_proxy_exceptions = []", "http://a:1 []"),
        ] {
            assert_eq!(resolved(file, &environment), expected, "{file}");
        }
        assert_eq!(resolved("", &[("HTTP_PROXY", "a:1")]), "direct");
    }

    #[test]
    fn only_a_wrong_setting_stops_a_server_and_no_message_has_the_password() {
        let socks = "socks5://ana:violet@a:1";
        for (text, beginning) in [
            (
                resolved("", &[("HTTPS_PROXY", socks)]),
                "direct; HTTPS_PROXY is ignored",
            ),
            (
                resolved(
                    "",
                    &[("HTTPS_PROXY", "ana:violet@a:1"), ("NO_PROXY", "10.*,b")],
                ),
                "http://...@a:1 [b]; an entry in NO_PROXY is ignored: `10.*`",
            ),
            (
                resolved(&format!("outgoing_proxy = '{socks}'"), &[]),
                "setting `outgoing_proxy`",
            ),
            (
                resolved(
                    "outgoing_proxy_exceptions = ['10.*']",
                    &[("HTTPS_PROXY", "a:1")],
                ),
                "setting `outgoing_proxy_exceptions`",
            ),
        ] {
            assert!(
                text.starts_with(beginning) && !text.contains("violet"),
                "{text}"
            );
        }
    }
}
