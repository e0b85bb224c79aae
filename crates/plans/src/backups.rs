//! Defaults for a change of the settings of backups.

use quorid_api::proto::SiteSettings;

/// The site's recipients, or else those of a server's directory. So the key from `quorid init` also
/// opens the bucket's backups.
#[must_use]
pub fn recipients(site: &SiteSettings) -> Vec<String> {
    let stored = site.backups.iter().map(|backups| &backups.recipients);
    let places = site.report.iter().flat_map(|report| &report.places);
    let mut all = stored.chain(places.map(|place| &place.recipients));
    all.find(|recipients| !recipients.is_empty())
        .cloned()
        .unwrap_or_default()
}
