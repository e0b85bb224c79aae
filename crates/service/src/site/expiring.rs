//! Finds the certificates and secrets in the replicated state that will expire, and the admins to
//! warn about them.

use quorid_directory::{
    AttributeValue, ClientAddress, CommonName, DirectoryObject, Expiring, HolderName, ObjectKind,
    ObjectView as _, ROLE, Role, SearchFilter, StateView as _, Time, TokenPurpose,
};
use quorid_net::certs::parse_details;
use quorid_saml::Certificate;

use super::ClusterCertificates;
use crate::{Caller, ReadConsistency, Reader, ServiceError};

/// Maximum number of admins that are checked, and that get a warning.
const ADMINS_MAX: usize = 200;

impl ClusterCertificates<'_> {
    /// Returns everything in this server's state that has an expiry. The caller must authorize.
    pub async fn expiring(self) -> Result<Vec<Expiring>, ServiceError> {
        let clients = self.reader().await?.clients(usize::MAX).await?;
        let view = self.service.node.read()?;
        let mut certificates = view.certificates()?;
        self.add_seen_admins(&mut certificates);
        let mut all = Vec::new();
        for admin in certificates.admins {
            let name = admin.name;
            let revoked_until = view.revoked_until(&HolderName::Admin(name.clone()))?;
            // A revocation covers the certificates that were issued up to its time.
            let is_revoked = revoked_until.is_some_and(|until| admin.issued <= until);
            if !is_revoked {
                all.push(Expiring {
                    item: format!("the certificate of admin {name}"),
                    begins: admin.issued,
                    expires: admin.expires,
                    fix: format!(
                        "quorid admin recover {name}, on a server; or revoke the certificate if it is no longer needed"
                    ),
                });
            }
        }
        if let Some(public) = certificates.acme.and_then(|acme| acme.certificate) {
            all.push(Expiring {
                item: format!("the public certificate for {}", public.host),
                begins: public.received,
                expires: public.expires,
                fix: "quorid acme show, which explains why it was not renewed".to_owned(),
            });
        }
        let configuration = view.sso_configuration()?;
        for key in configuration.into_iter().flat_map(|sso| sso.saml_keys) {
            let Ok(details) = parse_details(&key.public) else {
                continue;
            };
            all.push(Expiring {
                item: format!("the SAML certificate {}", Certificate(key.public).id()),
                begins: key.published,
                // `not_after` is in seconds, and `Time` in ms.
                expires: Time(details.not_after.max(0).cast_unsigned() * 1_000),
                fix:
                    "quorid sso saml-key add; move the apps to the new key, and remove the old one"
                        .to_owned(),
            });
        }
        for client in clients.into_iter().filter(|client| client.is_active) {
            let mut secrets = view.tokens_at(&client.app.id, None)?;
            secrets.retain(|token| token.purpose == TokenPurpose::ClientSecret);
            // During a rotation, the older secret is meant to expire, so only the one that lasts
            // longest counts.
            let Some(last) = secrets.into_iter().max_by_key(|secret| secret.end()) else {
                continue;
            };
            let now = self.service.time();
            let will_expire = last.expires.is_some_and(|expires| expires > now);
            if !will_expire {
                continue;
            }
            let app = view.object(&client.app.id)?;
            let name = app.as_ref().map_or("", DirectoryObject::username);
            all.push(Expiring {
                item: format!("the client secret for {name}"),
                begins: last.created.time,
                expires: last.end(),
                fix: format!("quorid app secret {name}, and give the app the new secret"),
            });
        }
        Ok(all)
    }

    /// Returns the active users with the role `operator`. The caller must authorize.
    pub async fn admins(self) -> Result<Vec<DirectoryObject>, ServiceError> {
        let reader = self.reader().await?;
        let role = AttributeValue::Text(Role::Operator.as_str().to_owned());
        let groups = reader
            .groups_by_name(SearchFilter::equal(ROLE, role))
            .await?;
        let memberships = groups.iter().map(|group| SearchFilter::MemberOf {
            group: group.id,
            at_any_depth: true,
        });
        let filter = SearchFilter::And(vec![
            SearchFilter::Kinds(ObjectKind::USERS),
            SearchFilter::Or(memberships.collect()),
        ]);
        let mut admins = reader.all(filter, ADMINS_MAX).await?;
        admins.retain(|admin| reader.may_log_in(admin));
        Ok(admins)
    }

    /// Returns a reader of this server's state that sees everything. The caller must authorize.
    pub async fn reader(self) -> Result<Reader, ServiceError> {
        let caller = server_caller();
        self.service
            .objects()
            .reader(&caller, ReadConsistency::Stale)
            .await
    }
}

/// The caller for this server's own reads. It sees everything, as a client with an admin
/// certificate does.
pub(crate) fn server_caller() -> Caller {
    let mut caller = Caller::new(ClientAddress::server());
    caller.admin = Some(CommonName::from_certificate("server"));
    caller
}
