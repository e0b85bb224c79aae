//! Log a person in with ldap3. `Cargo.toml` needs:
//!
//! ```toml
//! [dependencies]
//! anyhow = "1"
//! ldap3 = { version = "0.12", default-features = false, features = ["tls-rustls-ring"] }
//! rustls = { version = "0.23", default-features = false, features = ["ring", "std", "tls12"] }
//! tokio = { version = "1", features = ["macros", "rt-multi-thread"] }
//! ```

use std::{sync::Arc, time::Duration};

use ldap3::{
    LdapConnAsync, LdapConnSettings, LdapError, Scope, SearchEntry, dn_escape, ldap_escape,
};
use rustls::{
    ClientConfig, RootCertStore,
    crypto::ring,
    pki_types::{CertificateDer, pem::PemObject as _},
};

const SERVERS: [&str; 3] = ["ldaps://10.0.0.1", "ldaps://10.0.0.2", "ldaps://10.0.0.3"];

fn tls() -> anyhow::Result<ClientConfig> {
    let mut roots = RootCertStore::empty();
    roots.add(CertificateDer::from_pem_file("/etc/ssl/quorid-ca.crt")?)?;
    #[expect(deprecated, reason = "the other provider takes much longer to build")]
    let config = ClientConfig::builder_with_provider(Arc::new(ring::default_provider()))
        .with_safe_default_protocol_versions()?
        .with_root_certificates(roots);
    Ok(config.with_no_client_auth())
}

/// Logs a person in over LDAP. Returns the names of their groups, including nested ones, or `None`
/// if the login is refused.
pub async fn log_in(name: &str, password: &str) -> anyhow::Result<Option<Vec<String>>> {
    let settings = LdapConnSettings::new()
        .set_config(Arc::new(tls()?))
        .set_conn_timeout(Duration::from_secs(3));
    let mut last = None;
    for server in SERVERS {
        let connected = LdapConnAsync::with_settings(settings.clone(), server).await;
        let (connection, mut ldap) = match connected {
            Ok(connected) => connected,
            Err(error) => {
                last = Some(error);
                continue;
            }
        };
        ldap3::drive!(connection);
        let person = format!("uid={},ou=people,dc=example,dc=org", dn_escape(name));
        match ldap.simple_bind(&person, password).await?.success() {
            // LDAP result codes 49 and 53 mean invalid credentials and an empty password.
            Err(LdapError::LdapResult { result }) if [49, 53].contains(&result.rc) => {
                return Ok(None);
            }
            bound => drop(bound?),
        }
        let query = format!("(memberUid={})", ldap_escape(name));
        let below = "ou=groups,dc=example,dc=org";
        let found = ldap.search(below, Scope::OneLevel, &query, ["cn"]).await?;
        let (entries, _) = found.success()?;
        let names = entries.into_iter().map(SearchEntry::construct);
        let mut names: Vec<_> = names
            .filter_map(|mut entry| entry.attrs.remove("cn"))
            .collect();
        names.sort();
        return Ok(Some(names.concat()));
    }
    Err(last.expect("there are servers").into())
}
