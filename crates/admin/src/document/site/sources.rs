//! The tables `[[source]]` of a file. No run removes a source, because its users would lose their
//! passwords.
//!
//! A *source* is an LDAP server or an HR file from which users are synced.

use quorid_api::{
    Client,
    proto::{SetSourceRequest, Source, SourceSettings},
};

use super::{Request, Step, operation::compare};
use crate::{
    Change, Error, Files, Result,
    document::{
        difference::{Action, Difference},
        file::{Document, Whole},
    },
    model::entry::Entry,
    sources::{spec as source_spec, spec::SourceSpec},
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
            let step = step(entry, source_spec::find(&stored, &entry.value.name), files);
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
        let specs = configured(client.sources().await?).map(SourceSpec::from);
        document.source = specs.map(Entry::from).collect();
        Ok(())
    }
}

/// The step that creates or changes a source. `None` if the `stored` one matches the entry.
fn step(
    entry: &Entry<SourceSpec>,
    stored: Option<&Source>,
    files: &dyn Files,
) -> Result<Option<Step>> {
    let spec = &entry.value;
    let request = spec.file_request(stored, files)?;
    let before = stored.and_then(|source| source.settings.clone());
    let old = SourceSpec::from(before.unwrap_or_default());
    let new = SourceSpec::from(request.settings.clone().unwrap_or_default());
    let mut changes = compare(&old, &new);
    // Certificates are too long to show.
    if let Some(change) = changes.iter_mut().find(|change| change.name == "ca") {
        *change = Change::without_values("ca");
    }
    if spec.has_new_secret(stored) {
        changes.push(Change::without_values("secret"));
    }
    let difference = Difference::new("source", &new.name, stored.is_none(), changes);
    Ok(difference.map(|difference| Step {
        difference,
        warnings: Vec::new(),
        place: entry.place.clone(),
        request: Request::Source(Box::new(request)),
    }))
}

/// Leaves out file sources with default settings, which every `quorid import --sync` creates.
fn configured(sources: Vec<Source>) -> impl Iterator<Item = SourceSettings> {
    let all = sources.into_iter().filter_map(|source| source.settings);
    all.filter(|settings| settings.ldap.is_some() || settings.every_minutes > 0 || settings.paused)
}
