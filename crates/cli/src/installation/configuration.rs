//! Configuration file of a newly installed server.

use clap::ValueEnum as _;
use quorid_api::proto::SharedSettings;
use quorid_net::named_server::NamedServer;
use quorid_node::RaftTimingPreset;
use quorid_passwords::{NIST_LENGTH_MIN, PasswordSettings};
use quorid_server::config::Timing;

use super::{LocalServerInstallation, ServerInstallOptions, listen::ListenAddresses};
use crate::options::value_name;

impl LocalServerInstallation {
    /// Text of the server's configuration file. `beginning` is the line for a new cluster (`initial_servers`) or for
    /// joining an existing cluster (`join`).
    pub(crate) fn configuration(
        &self,
        server: &NamedServer,
        beginning: &str,
        shared: &SharedSettings,
    ) -> String {
        let quoted = |text: &str| toml::Value::from(text).to_string();
        let listen = ListenAddresses::of(server);
        let ServerInstallOptions {
            client_port,
            peer_port,
            ..
        } = self.place;
        let SharedSettings {
            access,
            self_rename,
            heartbeat_ms: _,
            election_min_ms: _,
            election_max_ms: _,
            ldap_base,
            ldap_ports,
            password_length_min: _,
            password_nist: _,
            client_listen,
            peer_listen,
            ldap_listen,
            http_listen,
            http_proxies,
        } = shared;
        let ldap = match ldap_base.as_str() {
            "" => String::new(),
            base => {
                // Older servers name only the ports.
                let addresses = match ldap_listen.is_empty() {
                    true => ldap_ports
                        .iter()
                        .map(|port| format!("{}:{port}", listen.any))
                        .collect(),
                    false => listen.like_all(ldap_listen),
                };
                let (listen, base) = (toml::Value::from(addresses), quoted(base));
                format!("\n[ldap]\nlisten = {listen}\nbase = {base}\n")
            }
        };
        let http = match http_listen.as_str() {
            "" => String::new(),
            // This port has no TLS, so it is never opened to more networks than at the other server.
            theirs if listen.would_widen(theirs) => format!(
                "# The other servers have a port for reverse proxies. Enter this machine's address for it.\n\
                 # http_listen = {}\n# http_proxies = {}\n",
                quoted(theirs),
                toml::Value::from(http_proxies.clone())
            ),
            theirs => format!(
                "http_listen = {}\nhttp_proxies = {}\n",
                quoted(&listen.like(theirs)),
                toml::Value::from(http_proxies.clone())
            ),
        };
        let client_listen = quoted(&listen.reachable_like(client_listen, client_port));
        let peer_listen = quoted(&listen.reachable_like(peer_listen, peer_port));
        let timing = timing(shared);
        let password = password_table(shared);
        let name = &self.name;
        format!(
            "# Made by `quorid`. docs/reference/configuration.md describes all settings.\n\
             name = {}\n\
             data_dir = {}\n\
             client_address = {}\n\
             peer_address = {}\n\
             client_listen = {client_listen}\n\
             peer_listen = {peer_listen}\n\
             {http}\
             {beginning}\n\n\
             # The same on all servers.\n\
             access = {}\n\
             self_rename = {self_rename}\n\
             {timing}\n\
             [tls]\n\
             ca = \"tls/ca.crt\"\n\
             cert = \"tls/{name}.crt\"\n\
             key = \"tls/{name}.key\"\n\
             {password}{ldap}",
            quoted(name),
            quoted(&self.place.data_dir.to_string_lossy()),
            quoted(&server.client_address),
            quoted(&server.peer_address),
            quoted(access),
        )
    }
}

/// Table of the server's configuration file with the cluster's rules for new passwords. Defaults are left out, because
/// an explicit length would contradict `nist` if an operator sets that later.
fn password_table(shared: &SharedSettings) -> String {
    let (mut lines, length_default) = match shared.password_nist {
        true => ("nist = true\n".to_owned(), NIST_LENGTH_MIN),
        false => (String::new(), PasswordSettings::for_cores(1).length_min),
    };
    if ![0, length_default as u64].contains(&shared.password_length_min) {
        lines += &format!("length_min = {}\n", shared.password_length_min);
    }
    match lines.is_empty() {
        true => lines,
        false => format!("\n[password]\n{lines}"),
    }
}

/// Lines of the server's configuration file for the cluster's Raft time-outs. Time-outs that match
/// a preset are written as its name, because explicit numbers would override a
/// preset that an operator sets later.
fn timing(shared: &SharedSettings) -> String {
    let timing = Timing {
        heartbeat_ms: shared.heartbeat_ms,
        election_min_ms: shared.election_min_ms,
        election_max_ms: shared.election_max_ms,
    };
    let mut presets = RaftTimingPreset::value_variants().iter();
    match presets.find(|preset| preset.timing() == timing) {
        Some(preset) => format!("timing = \"{}\"\n", value_name(preset)),
        None => format!(
            "heartbeat_ms = {}\nelection_min_ms = {}\nelection_max_ms = {}\n",
            timing.heartbeat_ms, timing.election_min_ms, timing.election_max_ms
        ),
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use quorid_server::config::{self, ValidatedServerConfig};

    use super::*;

    #[test]
    fn a_joining_server_gets_the_rules_for_new_passwords() {
        let timing = RaftTimingPreset::Lan.timing();
        for (password_nist, password_length_min, expected_length) in [
            (false, 0, 8),
            (false, 12, 12),
            (true, 15, 15),
            (true, 20, 20),
        ] {
            let shared = SharedSettings {
                access: "closed".to_owned(),
                heartbeat_ms: timing.heartbeat_ms,
                election_min_ms: timing.election_min_ms,
                election_max_ms: timing.election_max_ms,
                password_nist,
                password_length_min,
                ..SharedSettings::default()
            };
            let installed = LocalServerInstallation::for_fuzzing("s4");
            let server = installed.server("10.0.0.4");
            let text = installed.configuration(&server, "join = true", &shared);
            let settings = config::parse(Path::new("quorid.toml"), &text);
            let config = settings.and_then(ValidatedServerConfig::from_settings);
            let password = config.expect("a valid configuration").password;
            let rules = (password.nist, password.length_min);
            assert_eq!(rules, (password_nist, expected_length), "{text}");
        }
    }
}
