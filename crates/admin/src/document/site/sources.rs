//! The tables `[[source]]` of a file. No run removes a source, because its users would lose their
//! passwords.
//!
//! A *source* is an LDAP server or an HR file from which users are synced.

use std::time::Duration;

use quorid_api::{
    Client,
    proto::{SetSourceRequest, Source, SourceSettings},
};

use super::{
    Request, Step,
    operation::{compare, new_secret, reveal},
};
use crate::{
    Change, Error, Files, Result,
    document::{
        difference::{Action, Difference},
        file::{Document, Whole},
        resource::Resource,
    },
    model::entry::{Entry, non_default},
    sources::spec,
};

/// The differences between the sources of a file and the stored ones.
#[derive(Default)]
pub(in crate::document) struct Sources {
    pub(in crate::document) steps: Vec<Step>,
    /// Stored sources that a file with `whole = "directory"` does not list. They are only
    /// reported.
    pub(in crate::document) surplus: Vec<Difference>,
}

impl Sources {
    pub(in crate::document) async fn compare(
        document: &Document,
        client: &Client,
        files: &dyn Files,
    ) -> Result<Self> {
        let mut sources = Self::default();
        let is_whole = document.whole == Some(Whole::Directory);
        if document.source.is_empty() && !is_whole {
            return Ok(sources);
        }
        let stored = client.sources().await?;
        for entry in &document.source {
            let step = step(entry, find(&stored, &entry.value.name), files);
            let step = step.map_err(|error| error.context(&entry.place))?;
            sources.steps.extend(step);
        }
        if !is_whole {
            return Ok(sources);
        }
        for SourceSettings { name, .. } in configured(stored) {
            let mut listed = document.source.iter();
            if !listed.any(|entry| entry.value.name.eq_ignore_ascii_case(&name)) {
                let difference = Difference::one_sided(Action::Delete, "source", &name);
                sources.surplus.push(difference);
            }
        }
        Ok(sources)
    }

    /// Lets the leader validate the settings, without contacting an LDAP server.
    pub(in crate::document) async fn validate(&self, client: &Client) -> Result {
        for step in &self.steps {
            let Request::Source(request) = &step.request else {
                continue;
            };
            let mut settings = request.settings.clone().unwrap_or_default();
            // Validate without the bind DN and its new password: storing a password needs single
            // sign-on, which this run may not have set up yet.
            if let Some(ldap) = &mut settings.ldap
                && !request.bind_password.is_empty()
            {
                ldap.bind_dn.clear();
            }
            let request = SetSourceRequest {
                settings: Some(settings),
                bind_password: String::new(),
                skip_test: true,
                test_only: true,
                create: false,
            };
            let validated = client.set_source(request).await;
            validated.map_err(|error| Error::from(error).context(&step.place))?;
        }
        Ok(())
    }

    /// Adds the stored sources to a document, without their passwords.
    pub(in crate::document) async fn export(document: &mut Document, client: &Client) -> Result {
        let entries = configured(client.sources().await?).map(to_entry);
        document.source = entries.map(Entry::from).collect();
        Ok(())
    }
}

/// The step that creates or changes a source. `None` if the `stored` one matches the entry.
fn step(
    entry: &Entry<Resource<Source>>,
    stored: Option<&Source>,
    files: &dyn Files,
) -> Result<Option<Step>> {
    let request = request(&entry.value, stored, files)?;
    let before = stored.and_then(|source| source.settings.clone());
    let old = to_entry(before.unwrap_or_default());
    let new = to_entry(request.settings.clone().unwrap_or_default());
    let mut changes = compare(&old, &new);
    // Certificates are too long to show.
    if let Some(change) = changes.iter_mut().find(|change| change.name == "ca") {
        *change = Change::without_values("ca");
    }
    changes.extend(changed_secret(&entry.value, stored));
    let difference = Difference::new("source", &new.name, stored.is_none(), changes);
    Ok(difference.map(|difference| Step {
        difference,
        warnings: Vec::new(),
        place: entry.place.clone(),
        request: Request::Source(Box::new(request)),
    }))
}

/// Builds the request that stores an entry. The server is asked to test the source only if the LDAP
/// settings or the password change, so that it can be paused while its replicas are down.
fn request(
    entry: &Resource<Source>,
    stored: Option<&Source>,
    files: &dyn Files,
) -> Result<SetSourceRequest> {
    let stored_settings = stored.and_then(|source| source.settings.as_ref());
    let base = match stored_settings {
        Some(settings) if entry.keeps_omitted => settings.clone(),
        Some(_) | None => SourceSettings::default(),
    };
    let base_urls = base.ldap.clone().unwrap_or_default().urls;
    let source = entry.merged_with(&to_entry(base).message);
    let mut settings = source.settings.unwrap_or_default();
    settings.name =
        quorid_directory::SourceSettings::check_name(&entry.name).map_err(Error::invalid)?;
    if let Some(every) = source.every {
        let every = Duration::try_from(every).unwrap_or_default();
        settings.every_minutes = spec::interval_minutes(every)?;
    }
    let mut ldap = settings.ldap.unwrap_or_default();
    if ldap.urls.is_empty() {
        ldap.urls = base_urls;
    }
    if let Some(path) = &entry.ca_file {
        if entry.has("ca") {
            return Err(Error::invalid("specify either ca or ca_file"));
        }
        let name = files.describe("the CA file", path);
        let text = files.read(path);
        ldap.ca = text.map_err(|why| Error::input(format!("cannot read {name}: {why}")))?;
        spec::check_ca(&ldap.ca, &name)?;
    }
    settings.ldap = spec::ldap_or_file(ldap, entry.secret.is_some())?;
    let is_same_ldap = stored_settings.is_some_and(|stored| stored.ldap == settings.ldap);
    Ok(SetSourceRequest {
        settings: Some(settings),
        bind_password: reveal(entry.secret.as_ref()),
        skip_test: is_same_ldap && changed_secret(entry, stored).is_none(),
        ..SetSourceRequest::default()
    })
}

fn changed_secret(entry: &Resource<Source>, stored: Option<&Source>) -> Option<Change> {
    let fingerprint = stored.map_or("", |source| &source.bind_password_fingerprint);
    new_secret(entry.secret.as_ref(), fingerprint)
}

fn to_entry(settings: SourceSettings) -> Resource<Source> {
    let every = non_default(settings.every_minutes).map(|minutes| prost_types::Duration {
        seconds: i64::from(minutes) * 60,
        nanos: 0,
    });
    Resource {
        name: settings.name.clone(),
        ..Resource::new(Source {
            settings: Some(settings),
            every,
            ..Source::default()
        })
    }
}

/// Finds a source by its name, in any case.
fn find<'a>(sources: &'a [Source], name: &str) -> Option<&'a Source> {
    sources.iter().find(|source| {
        let settings = source.settings.as_ref();
        settings.is_some_and(|settings| settings.name.eq_ignore_ascii_case(name))
    })
}

/// Leaves out file sources with default settings, which every `quorid import --sync` creates.
fn configured(sources: Vec<Source>) -> impl Iterator<Item = SourceSettings> {
    let all = sources.into_iter().filter_map(|source| source.settings);
    all.filter(|settings| settings.ldap.is_some() || settings.every_minutes > 0 || settings.paused)
}

#[cfg(test)]
mod tests {
    use quorid_api::Password;
    use quorid_service::secret_fingerprint;

    use super::*;
    use crate::files::NoFiles;

    fn parse(keys: &str) -> Resource<Source> {
        toml::from_str(&format!("name = 'corp'\n{keys}")).expect("an entry")
    }

    fn stored() -> Source {
        let entry = parse("urls = ['ldaps://a.example']\nbind_dn = 'cn=a'\nevery = '2h'");
        Source {
            settings: request(&entry, None, &NoFiles).expect("valid").settings,
            bind_password_fingerprint: secret_fingerprint(b"old"),
            ..Source::default()
        }
    }

    #[test]
    fn omitted_settings_are_reset_unless_the_entry_keeps_them() {
        for (keeps_omitted, every_minutes, bind_dn) in [(true, 120, "cn=a"), (false, 0, "")] {
            let entry = Resource {
                keeps_omitted,
                ..parse("urls = ['ldaps://b.example']")
            };
            let request = request(&entry, Some(&stored()), &NoFiles).expect("valid");
            let settings = request.settings.expect("settings");
            assert_eq!(settings.every_minutes, every_minutes);
            assert_eq!(settings.ldap.expect("LDAP").bind_dn, bind_dn);
        }
    }

    #[test]
    fn only_new_ldap_settings_or_a_new_password_are_tested() {
        for (keys, secret, is_tested) in [
            ("paused = true", None, false),
            ("every = '1d'", Some("old"), false),
            ("", Some("new"), true),
            ("base = 'dc=example'", None, true),
        ] {
            let entry = Resource {
                secret: secret.map(Password::from),
                keeps_omitted: true,
                ..parse(keys)
            };
            let request = request(&entry, Some(&stored()), &NoFiles).expect("valid");
            assert_eq!(request.skip_test, !is_tested, "{keys}");
        }
    }

    #[test]
    fn the_order_of_urls_and_the_whitespace_of_a_ca_are_significant() {
        let old = parse("urls = ['ldaps://a.example', 'ldaps://b.example']\nca = 'x'");
        let stored = Source {
            settings: request(&old, None, &NoFiles).expect("valid").settings,
            ..Source::default()
        };
        let new = parse("urls = ['ldaps://b.example', 'ldaps://a.example']\nca = 'x '");
        let step = step(&new.into(), Some(&stored), &NoFiles).expect("valid");
        let changes = step.expect("a step").difference.changes;
        assert_eq!(changes, ["ca", "urls"].map(Change::without_values));
    }

    #[test]
    fn invalid_entries_are_rejected() {
        for (keys, part) in [
            ("every = '90s'", "whole minutes"),
            ("every = '0m'", "whole minutes"),
            ("every = '2y'", "up to a year"),
            ("base = 'dc=example'", "cannot have LDAP settings"),
            ("ca = 'x'\nca_file = 'ca.pem'", "either ca or ca_file"),
            ("ca_file = 'ca.pem'", "cannot read the CA file"),
        ] {
            let error = request(&parse(keys), None, &NoFiles).map(drop);
            let message = error.expect_err(keys).message;
            assert!(message.contains(part), "{keys}: {message}");
        }
    }
}
