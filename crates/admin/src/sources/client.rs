//! A server's client for stored LDAP sources: connects to the first replica that answers, tests
//! settings, and checks passwords. A replica is one of the LDAP servers in the source's `urls`.
//!
//! `secret` is always the password of the source's service account, and `key` is the immutable ID
//! of a user's entry.

use std::{
    collections::HashMap,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use futures_util::future::{BoxFuture, join_all};
use ldap3_proto::LdapFilter;
use parking_lot::Mutex;
use quorid_directory::{LdapSource, Schema};
use quorid_formats::columns::{ImportColumnRules, mapping};
use quorid_runtime::seams::Network;
use quorid_service::{BindOutcome, SourceClient};
use rustls_pki_types::{CertificateDer, pem::PemObject as _};
use tokio::time::{Instant, timeout};
use tokio_rustls::rustls::RootCertStore;

use super::{
    connection::{LdapConnection, LdapServerAddress},
    reader::{GROUPS, Query, USERS, parse_filter},
};
use crate::{Error, ErrorKind, Result};

/// Time that one replica gets to find a user, to check a password, or to accept a connection.
const REPLICA_TIMEOUT: Duration = Duration::from_secs(4);
/// Time limit for a test. It stays below a client's default deadline.
const TEST_TIMEOUT: Duration = Duration::from_secs(12);
/// How long a failed replica stays at the end of the order.
const FAILURE_BACKOFF: Duration = Duration::from_secs(60);

/// The client. Clones share the list of failed replicas.
#[derive(Clone)]
pub struct Client {
    network: Arc<dyn Network>,
    system_roots: Arc<RootCertStore>,
    /// The time of the last failure, by URL.
    failures: Arc<Mutex<HashMap<String, Instant>>>,
}

impl Client {
    /// Creates a client that trusts these CAs for sources without their own.
    #[must_use]
    pub fn new(network: Arc<dyn Network>, system_roots: &[CertificateDer<'static>]) -> Self {
        let mut roots = RootCertStore::empty();
        roots.add_parsable_certificates(system_roots.iter().cloned());
        Self {
            network,
            system_roots: Arc::new(roots),
            failures: Arc::default(),
        }
    }

    /// Connects to the first replica that answers, and binds as the service account. Also returns
    /// the replica's name: the host name in its root DSE, or else its URL.
    pub(super) async fn connect(
        &self,
        source: &LdapSource,
        secret: &str,
    ) -> Result<(LdapConnection, String)> {
        let connect = async |url| {
            let mut server = self.open(source, url, secret).await?;
            // Without a bind, this is the first request that the replica has to answer.
            let host = server.root_dse().await?.host;
            let name = host.unwrap_or_else(|| server.name().to_owned());
            Ok((server, name))
        };
        self.first_answer(source, connect).await
    }

    /// Runs `attempt` on each replica in turn until one succeeds. Those that have failed recently
    /// come last. The error lists the failure of each.
    async fn first_answer<'a, T, F: Future<Output = Result<T>>>(
        &self,
        source: &'a LdapSource,
        attempt: impl Fn(&'a str) -> F,
    ) -> Result<T> {
        let mut urls: Vec<_> = source.urls.iter().collect();
        {
            let mut failures = self.failures.lock();
            failures.retain(|_, failed| failed.elapsed() < FAILURE_BACKOFF);
            urls.sort_by_key(|url| failures.contains_key(*url));
        }
        let mut causes = Vec::new();
        for url in urls {
            match with_timeout(REPLICA_TIMEOUT, url, attempt(url)).await {
                Ok(answer) => return Ok(answer),
                Err(error) => causes.push(error_text(&error)),
            }
            self.failures.lock().insert(url.clone(), Instant::now());
        }
        Err(Error::new(ErrorKind::Unreachable, causes.join("; ")))
    }

    /// Connects to one replica, and binds as the service account if the source has one.
    async fn open(&self, source: &LdapSource, url: &str, secret: &str) -> Result<LdapConnection> {
        let address: LdapServerAddress = url.parse().map_err(Error::invalid)?;
        let roots = if !address.needs_tls(source.without_tls) {
            None
        } else if source.ca.is_empty() {
            Some(Arc::clone(&self.system_roots))
        } else {
            Some(Arc::new(parse_roots(&source.ca).map_err(Error::invalid)?))
        };
        let mut server = LdapConnection::open(&*self.network, &address, roots).await?;
        if !source.bind_dn.is_empty() {
            server.bind(&source.bind_dn, secret).await?;
        }
        Ok(server)
    }

    /// Checks that a replica accepts the bind and has users. Returns a line for the admin.
    async fn test_replica(&self, source: &LdapSource, url: &str, secret: &str) -> Result<String> {
        let mut server = self.open(source, url, secret).await?;
        let query = query(source)?;
        let root = server.root_dse().await?;
        let base = query.base(&root, url)?;
        if server.find(&base, query.users).await?.is_empty() {
            let why = format!("{url} returned no users under `{base}`");
            return Err(Error::invalid(why).hint("check the base, the user filter and the bind DN"));
        }
        let kind = if root.is_active_directory {
            "Active Directory"
        } else {
            "LDAP server"
        };
        Ok(format!("{url}: {kind}, with users under {base}"))
    }

    /// Looks up the user with this ID at one replica. Returns the connection, on which the password
    /// can be checked, and the user's DN. `None` if the replica has no such user.
    async fn find_user(
        &self,
        source: &LdapSource,
        url: &str,
        secret: &str,
        key: &str,
    ) -> Result<Option<(LdapConnection, String)>> {
        let mut server = self.open(source, url, secret).await?;
        let query = query(source)?;
        let root = server.root_dse().await?;
        let base = query.base(&root, url)?;
        let equal =
            |name: &str, value: &str| LdapFilter::Equality(name.to_owned(), value.to_owned());
        let identity = if root.is_active_directory {
            // `objectGUID` is binary, so the entry is read by its GUID form (MS-ADTS,
            // 3.1.1.3.1.2.4).
            let Ok(guid) = uuid::Uuid::try_parse(key) else {
                return Ok(None);
            };
            match server.resolve(&format!("<GUID={guid}>")).await? {
                Some(dn) => equal("distinguishedName", &dn),
                None => return Ok(None),
            }
        } else {
            LdapFilter::Or(vec![equal("entryUUID", key), equal("nsUniqueId", key)])
        };
        let filter = LdapFilter::And(vec![identity, query.users]);
        // Exactly one entry must match. Otherwise the user counts as not found.
        let found = <[String; 1]>::try_from(server.find(&base, filter).await?);
        Ok(found.ok().map(|[dn]| (server, dn)))
    }
}

impl SourceClient for Client {
    fn validate(&self, source: &LdapSource, schema: &Schema) -> Result<(), (&'static str, String)> {
        for url in &source.urls {
            let address = url.parse::<LdapServerAddress>();
            let address =
                address.map_err(|why| ("urls", format!("`{url}` is not an LDAP URL; {why}")))?;
            if !address.needs_tls(source.without_tls) && !address.is_loopback() {
                let why = format!(
                    "{url} would receive passwords without TLS, which is allowed only for loopback addresses"
                );
                return Err(("without_tls", why));
            }
        }
        if !source.ca.is_empty() {
            parse_roots(&source.ca).map_err(|why| ("ca", why.to_owned()))?;
        }
        for (setting, filter) in [
            ("user_filter", &source.user_filter),
            ("group_filter", &source.group_filter),
        ] {
            if !filter.is_empty() {
                parse_filter(filter).map_err(|error| (setting, error_text(&error)))?;
            }
        }
        if let Some(name) = source.ignored.iter().find(|name| name.contains('_')) {
            let why = format!(
                "`{name}` is not an LDAP attribute; use the name in the source, such as uidNumber"
            );
            return Err(("ignored", why));
        }
        columns(source, schema).map_err(|error| ("mappings", error.message))?;
        Ok(())
    }

    fn test<'a>(
        &'a self,
        source: &'a LdapSource,
        secret: &'a str,
    ) -> BoxFuture<'a, Result<Vec<String>, String>> {
        let test = |url: &'a String| {
            with_timeout(TEST_TIMEOUT, url, self.test_replica(source, url, secret))
        };
        let tests = join_all(source.urls.iter().map(test));
        Box::pin(async {
            let results = tests.await;
            let all_passed = results.iter().all(Result::is_ok);
            let line = |result: Result<String>| result.unwrap_or_else(|error| error_text(&error));
            let lines: Vec<_> = results.into_iter().map(line).collect();
            if all_passed {
                Ok(lines)
            } else {
                Err(lines.join(". "))
            }
        })
    }

    fn bind<'a>(
        &'a self,
        source: &'a LdapSource,
        secret: &'a str,
        key: &'a str,
        password: &'a str,
        is_sent: &'a AtomicBool,
    ) -> BoxFuture<'a, Result<BindOutcome, String>> {
        let checked = async move {
            let find = |url: &'a str| self.find_user(source, url, secret, key);
            let Some((mut server, dn)) = self.first_answer(source, find).await? else {
                return Ok(BindOutcome::Denied);
            };
            // Do not try another replica from here on: each could count the wrong password toward a
            // lockout.
            // `is_sent` tells the caller that the source may have seen the password.
            is_sent.store(true, Ordering::Relaxed);
            let url = server.name().to_owned();
            with_timeout(REPLICA_TIMEOUT, &url, server.check_password(&dn, password)).await
        };
        Box::pin(async { checked.await.map_err(|error| error_text(&error)) })
    }
}

/// The rules by which a source's entries become users.
pub(super) fn columns<'a>(
    source: &LdapSource,
    schema: &'a Schema,
) -> Result<ImportColumnRules<'a>> {
    let mappings = source.mappings.iter();
    let mappings = mappings
        .map(|text| mapping(text).map_err(|why| Error::invalid(format!("`{text}`: {why}"))));
    // Users can write their own `userPassword`, and an invalid value would make their entries
    // unreadable, so it is never read.
    let mut ignored = vec!["userPassword".to_owned()];
    ignored.extend_from_slice(&source.ignored);
    let mappings = mappings.collect::<Result<_, _>>()?;
    // `true`: like an import with `--update`, a sync updates existing accounts.
    let rules = ImportColumnRules::new(schema, mappings, ignored, true).map_err(Error::invalid)?;
    Ok(rules.ignoring_others(true))
}

/// The base DN and the filters of a source. An empty setting stands for its default.
pub(super) fn query(source: &LdapSource) -> Result<Query> {
    let or_default =
        |text: &str, default: &str| if text.is_empty() { default } else { text }.to_owned();
    Query::stored(
        Some(source.base.clone()).filter(|base| !base.is_empty()),
        &or_default(&source.user_filter, USERS),
        &or_default(&source.group_filter, GROUPS),
    )
}

/// Formats an error and its hints as one string.
pub(super) fn error_text(error: &Error) -> String {
    match error.hints.as_slice() {
        [] => error.message.clone(),
        hints => format!("{} (try: {})", error.message, hints.join(", or ")),
    }
}

async fn with_timeout<T>(
    limit: Duration,
    url: &str,
    work: impl Future<Output = Result<T>>,
) -> Result<T> {
    timeout(limit, work).await.unwrap_or_else(|_| {
        let why = format!("{url} did not respond within {} s", limit.as_secs());
        Err(Error::new(ErrorKind::Unreachable, why))
    })
}

fn parse_roots(pem: &str) -> Result<RootCertStore, &'static str> {
    let mut roots = RootCertStore::empty();
    let certificates = CertificateDer::pem_slice_iter(pem.as_bytes());
    let (added, _) = roots.add_parsable_certificates(certificates.flatten());
    if added == 0 {
        return Err("the CA must be a certificate in PEM format");
    }
    Ok(roots)
}
