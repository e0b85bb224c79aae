//! Revokes the lost servers, the CA or the backup key in a restored state.

use quorid_directory::{HolderName, HolderRevocation, StateChangeEvent, StateView as _};
use quorid_state::DirectoryStore;
use quorid_storage::Fault;

use super::{Revocations, amend};

/// Applies the revocations that the admin requested. Writes nothing if none of them applies.
pub(super) fn revoke(state: &DirectoryStore, revocations: &Revocations) -> Result<(), Fault> {
    let view = state.read()?;
    let mut events = Vec::new();
    if let Some(issued_until) = revocations.servers {
        events.push(StateChangeEvent::Revoked(HolderRevocation {
            holder: HolderName::all_servers(),
            issued_until,
        }));
    }
    let mut certificates = view.certificates()?;
    if revocations.drops_ca && certificates != Default::default() {
        certificates.ca_key.clear();
        certificates.is_only_ca_key = false;
        certificates.renewals.clear();
        certificates.admins.clear();
        events.push(StateChangeEvent::CertificatesStored(Box::new(certificates)));
    }
    if let Some(mut sso) = view.sso_configuration()?
        && let Some(recipients) = &revocations.recipients
        && !sso.site.backups.recipients.is_empty()
    {
        sso.site.backups.recipients.clone_from(recipients);
        events.push(StateChangeEvent::SsoConfigured(Box::new(sso)));
    }
    drop(view);
    if events.is_empty() {
        return Ok(());
    }
    amend(state, |batch| {
        events.iter().try_for_each(|event| batch.record(event))
    })
}
