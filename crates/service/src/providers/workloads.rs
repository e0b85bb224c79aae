//! Workloads: M2M applications that present a provider's token instead of a client secret.

use data_encoding::HEXLOWER;
use quorid_directory::{DirectoryObject, Time, WORKLOAD};
use quorid_oidc::{OauthError, OauthErrorCode, provider::WorkloadToken};
use quorid_state::ReadView;
use quorid_storage::Fault;
use sha2::{Digest as _, Sha256};

use super::{Provider, Providers, State, remote::Source};
use crate::{GrantError, Issuer};

/// A value of a service's attribute `workload`, which has the form `PROVIDER:SUBJECT`.
struct Workload<'a> {
    provider: Provider,
    subject: &'a str,
}

impl Workload<'_> {
    /// Id by which access tokens name this credential. It changes with the provider's issuer, which
    /// invalidates those tokens.
    fn id(&self) -> String {
        let Provider {
            account, settings, ..
        } = &self.provider;
        let digest = Sha256::digest(format!(
            "{} {} {}",
            account.id, settings.issuer, self.subject
        ));
        format!("workload-{}", HEXLOWER.encode(&digest[..12]))
    }
}

impl Providers<'_> {
    /// Verifies the token of a workload. Returns the id of the credential. `issuer` is Quorid's
    /// own, not that of the token.
    pub(crate) async fn verify_workload(
        self,
        issuer: &Issuer,
        service: &DirectoryObject,
        token: &WorkloadToken<'_>,
    ) -> Result<String, GrantError> {
        // The error if no workload matches. Otherwise that of the last match replaces it.
        let mut refusal = OauthError::new(
            OauthErrorCode::InvalidClient,
            "The client has no workload with the iss and sub of this token, or its identity provider is disabled.",
        );
        let workloads = self.workloads(&self.service.node.read()?, service)?;
        // Try every match, because Kubernetes clusters can share an issuer but have different keys.
        for workload in workloads {
            let settings = &workload.provider.settings;
            if workload.subject != token.subject || !settings.is_issuer(&token.issuer) {
                continue;
            }
            let verify =
                |keys: &_| token.verify(settings, keys, &issuer.url, self.service.clock.now().0);
            let source = Source::Provider(&workload.provider);
            match self.with_keys(source, verify).await {
                Ok(_) => return Ok(workload.id()),
                Err(why) => refusal = why.for_client("The workload token"),
            }
        }
        Err(refusal.into())
    }

    /// The time at which the provider of a workload expires; `None` if the service no longer has
    /// the workload.
    pub(crate) fn workload_end(
        self,
        view: &ReadView,
        service: &DirectoryObject,
        id: &str,
    ) -> Result<Option<Time>, Fault> {
        let workloads = self.workloads(view, service)?;
        let workload = workloads.iter().find(|workload| workload.id() == id);
        Ok(workload.map(|workload| workload.provider.account.expires()))
    }

    /// The workloads of a service whose providers exist, and are neither disabled nor invalid.
    fn workloads<'a>(
        self,
        view: &ReadView,
        service: &'a DirectoryObject,
    ) -> Result<Vec<Workload<'a>>, Fault> {
        let mut workloads = Vec::new();
        for (name, subject) in service
            .texts(WORKLOAD)
            .filter_map(|workload| workload.split_once(':'))
        {
            let provider = Provider::find(view, name)?.filter(|provider| {
                !matches!(self.state(provider), State::Disabled | State::Invalid(_))
            });
            workloads.extend(provider.map(|provider| Workload { provider, subject }));
        }
        Ok(workloads)
    }
}
