//! Defaults for changing the backup settings.

use quorid_api::proto::SiteSettings;

/// The configured recipients, or else those of a server's local backup directory. The key from
/// `quorid init` can then also decrypt the backups in the bucket.
#[must_use]
pub fn recipients(site: &SiteSettings) -> Vec<String> {
    let stored = site.backups.iter().map(|backups| &backups.recipients);
    let places = site.report.iter().flat_map(|report| &report.places);
    let mut all = stored.chain(places.map(|place| &place.recipients));
    all.find(|recipients| !recipients.is_empty())
        .cloned()
        .unwrap_or_default()
}
