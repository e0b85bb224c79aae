//! Revokes the lost servers, the CA or the backup key in a restored state.

use quorid_directory::{HolderName, HolderRevocation, StateChangeEvent, StateView as _};
use quorid_state::DirectoryStore;
use quorid_storage::Fault;

use super::Revocations;

pub(super) fn revoke(state: &DirectoryStore, revocations: &Revocations) -> Result<(), Fault> {
    let view = state.read()?;
    let mut events: Vec<_> = revocations
        .servers
        .map(|issued_until| {
            StateChangeEvent::Revoked(HolderRevocation {
                holder: HolderName::all_servers(),
                issued_until,
            })
        })
        .into_iter()
        .collect();
    let mut certificates = view.certificates()?;
    if revocations.drops_ca && certificates != Default::default() {
        certificates.ca_key.clear();
        certificates.is_only_ca_key = false;
        certificates.renewals.clear();
        certificates.admins.clear();
        events.push(StateChangeEvent::CertificatesStored(Box::new(certificates)));
    }
    if let (Some(recipients), Some(mut sso)) = (&revocations.recipients, view.sso_configuration()?)
        && !sso.site.backups.recipients.is_empty()
    {
        sso.site.backups.recipients.clone_from(recipients);
        events.push(StateChangeEvent::SsoConfigured(Box::new(sso)));
    }
    let applied = view.position()?.applied.unwrap_or_default();
    drop(view);
    if events.is_empty() {
        return Ok(());
    }
    state.write(|batch| {
        events.iter().try_for_each(|event| batch.record(event))?;
        batch.applied(applied);
        Ok(())
    })
}
