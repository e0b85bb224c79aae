//! Logs a person in as docs/integrations/examples/log_in.rs does, or tries each operation of the
//! library ldap3.
//!
//! ```text
//! with-ldap3 log-in NAME PASSWORD                 prints the groups, or `refused`
//! with-ldap3 operations CA CERT KEY PASSWORD      by an operator's certificate; prints what was tried
//! ```

#[path = "../../../../docs/integrations/examples/log_in.rs"]
mod log_in;

use std::{collections::HashSet, env, sync::Arc};

use anyhow::{Context as _, bail, ensure};
use ldap3::{
    LdapConnAsync, LdapConnSettings, LdapResult, Mod, Scope, SearchEntry,
    adapters::{Adapter, EntriesOnly, PagedResults},
    controls::{
        Assertion, MatchedValues, PostRead, PostReadResp, PreRead, PreReadResp, RawControl,
    },
    exop::{PasswordModify, WhoAmI, WhoAmIResp},
};
use rustls::{
    ClientConfig, RootCertStore,
    crypto::ring,
    pki_types::{CertificateDer, PrivateKeyDer, pem::PemObject as _},
};

const SERVER: &str = "ldap://10.0.0.2";
const PEOPLE: &str = "ou=people,dc=example,dc=org";

#[tokio::main]
async fn main() -> anyhow::Result<()> {
    let arguments: Vec<_> = env::args().skip(1).collect();
    let arguments: Vec<_> = arguments.iter().map(String::as_str).collect();
    match arguments.as_slice() {
        ["log-in", name, password] => match log_in::log_in(name, password).await? {
            Some(groups) => println!("{}", groups.join(" ")),
            None => println!("refused"),
        },
        ["operations", ca, cert, key, password] => operations(ca, cert, key, password).await?,
        _ => bail!("see src/main.rs for what it takes"),
    }
    Ok(())
}

/// Finds the control with this OID in an LDAP result, and parses it.
fn control<C: ldap3::controls::ControlParser>(result: &LdapResult, oid: &str) -> anyhow::Result<C> {
    let mut controls = result.ctrls.iter();
    let found = controls.find(|control| control.1.ctype == oid);
    Ok(found
        .with_context(|| format!("no control {oid}"))?
        .1
        .parse())
}

async fn operations(ca: &str, cert: &str, key: &str, password: &str) -> anyhow::Result<()> {
    let mut roots = RootCertStore::empty();
    roots.add(CertificateDer::from_pem_file(ca)?)?;
    #[expect(deprecated, reason = "the other provider takes much longer to build")]
    let tls = ClientConfig::builder_with_provider(Arc::new(ring::default_provider()))
        .with_safe_default_protocol_versions()?
        .with_root_certificates(roots)
        .with_client_auth_cert(
            vec![CertificateDer::from_pem_file(cert)?],
            PrivateKeyDer::from_pem_file(key)?,
        )?;
    let settings = LdapConnSettings::new()
        .set_config(Arc::new(tls))
        .set_starttls(true);
    let (connection, mut ldap) = LdapConnAsync::with_settings(settings, SERVER).await?;
    ldap3::drive!(connection);
    ldap.sasl_external_bind().await?.success()?;
    let (who, _) = ldap.extended(WhoAmI).await?.success()?;
    let who: WhoAmIResp = who.parse();
    ensure!(
        who.authzid == "dn:cn=admin,ou=operators,dc=example,dc=org",
        "{who:?}"
    );
    println!("starttls, bind, whoami");

    let rusty = format!("uid=rusty,{PEOPLE}");
    let set = |value: &'static str| HashSet::from([value]);
    let entry = vec![
        ("objectClass", set("inetOrgPerson")),
        ("cn", set("Rusty Crab")),
    ];
    ldap.add(&rusty, entry).await?.success()?;
    let title = |title: &'static str| vec![Mod::Replace("title", set(title))];
    let read = || vec![PreRead::new(vec!["title"]), PostRead::new(vec!["title"])];
    ldap.modify(&rusty, title("Crab")).await?.success()?;
    let changed = ldap
        .with_controls(read())
        .modify(&rusty, title("Mascot"))
        .await?;
    let before: PreReadResp = control(&changed, "1.3.6.1.1.13.1")?;
    let after: PostReadResp = control(&changed, "1.3.6.1.1.13.2")?;
    ensure!(before.attrs["title"] == ["Crab"], "{before:?}");
    ensure!(after.attrs["title"] == ["Mascot"], "{after:?}");
    let stale = RawControl {
        crit: true,
        ..Assertion::new("(title=Crab)")
    };
    let refused = ldap
        .with_controls(stale)
        .modify(&rusty, title("Lobster"))
        .await?;
    ensure!(refused.rc == 122, "{refused:?}");
    ensure!(
        ldap.compare(&rusty, "title", "mascot").await?.equal()?,
        "compared"
    );
    println!("add, modify, compare; pre-read, post-read, assertion");

    let passwords = PasswordModify {
        user_id: Some(&rusty),
        old_pass: None,
        new_pass: Some(password),
    };
    ldap.extended(passwords).await?.success()?;
    ldap.modifydn(&rusty, "uid=ferris", true, None)
        .await?
        .success()?;
    let ferris = format!("uid=ferris,{PEOPLE}");
    ensure!(
        log_in::log_in("ferris", password).await?.is_some(),
        "ferris logs in"
    );
    println!("password modify, modify dn");

    let only = MatchedValues::new("((objectClass=person))");
    let found =
        ldap.with_controls(only)
            .search(&ferris, Scope::Base, "(uid=*)", ["objectClass", "cn"]);
    let (found, _) = found.await?.success()?;
    let found = found.into_iter().next().context("an entry")?;
    let found = SearchEntry::construct(found);
    ensure!(found.attrs["objectClass"] == ["person"], "{found:?}");
    ensure!(!found.attrs.contains_key("cn"), "{found:?}");
    let adapters: Vec<Box<dyn Adapter<_, _>>> =
        vec![Box::new(EntriesOnly::new()), Box::new(PagedResults::new(2))];
    let mut pages = ldap
        .streaming_search_with(adapters, PEOPLE, Scope::OneLevel, "(uid=*)", vec!["uid"])
        .await?;
    let mut people = 0;
    while pages.next().await?.is_some() {
        people += 1;
    }
    pages.finish().await.success()?;
    ensure!(people >= 6, "{people} people on pages of two");
    println!("search, paged results, matched values");

    ldap.delete(&ferris).await?.success()?;
    ensure!(ldap.delete(&ferris).await?.rc == 32, "it is gone");
    let last = ldap.last_id();
    ldap.abandon(last).await?;
    ldap.unbind().await?;
    println!("delete, abandon, unbind");
    Ok(())
}
