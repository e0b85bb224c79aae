//! Orders the public certificate from an ACME CA (RFC 8555).
//!
//! Each step stores its result before the next begins, so another leader can continue the order.
//! `quorid_directory::Acme` decides when an attempt is due.
//!
//! The private keys of the account and the order are stored encrypted with the cluster secret. The
//! `secret` field next to each is only the fingerprint of that secret.

mod failure;
mod transport;

use std::time::Duration;

use instant_acme::{
    Account, AuthorizationStatus, ChallengeStatus, ChallengeType, ExternalAccountKey, Identifier,
    NewAccount, NewOrder, Order, OrderStatus,
};
use quorid_directory::{Acme, AcmeAccount, AcmeOrder, AcmeSettings, PublicCertificate};
use quorid_net::tls::acme::{AcmeCertificate, generate_key, signing_request};
use quorid_runtime::http_client::Client;
use quorid_service::{AcmeKeys, DirectoryService, IfNotLeader};
use rustls_pki_types::PrivatePkcs8KeyDer;
use tokio::time::{sleep, timeout};
use tracing::{info, warn};

use self::{failure::Failure, transport::Transport};

/// URL of the default CA's ACME directory.
pub const LETS_ENCRYPT: &str = instant_acme::LetsEncrypt::Production.url();

/// Time limit of an attempt. The next one continues its order.
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(180);
/// First and longest pause between two requests for the state of an order.
const POLL_MIN: Duration = Duration::from_millis(250);
const POLL_MAX: Duration = Duration::from_secs(5);

/// Whether this server's state says that the leader should contact the CA.
#[must_use]
pub fn is_due(service: &DirectoryService, acme: &Acme) -> bool {
    let keys = service.certificates().acme_keys();
    keys.is_ok_and(|keys| acme.is_due(keys.host(), &keys.secret(), service.time()))
}

/// Makes one attempt to get a certificate, if this server leads and one is due.
pub async fn attempt(service: &DirectoryService, http: &Client) {
    let certificates = service.certificates();
    // An empty update acts as a read barrier that only the leader passes.
    let Ok(stored) = certificates.update(IfNotLeader::Refuse, |_| {}).await else {
        return;
    };
    let (Some(acme), Ok(keys)) = (stored.acme, certificates.acme_keys()) else {
        return;
    };
    if !is_due(service, &acme) {
        return;
    }
    let mut attempt = Attempt {
        service,
        keys,
        transport: Transport::new(http, &acme.settings.root),
        settings: acme.settings.clone(),
        acme,
        validating_port: None,
    };
    let result = timeout(ATTEMPT_TIMEOUT, attempt.run()).await;
    let timeout_failure = match attempt.validating_port {
        Some(port) => Failure::Unvalidated { port },
        None => Failure::TimedOut,
    };
    match result.unwrap_or(Err(timeout_failure)) {
        Ok(()) | Err(Failure::Superseded) => {}
        Err(failure) => attempt.record(&failure).await,
    }
}

/// One attempt of the leader to get a certificate.
struct Attempt<'a> {
    service: &'a DirectoryService,
    /// The host to certify, and the cluster secret: `wrap` encrypts a key, and `open` decrypts it.
    keys: AcmeKeys<'a>,
    transport: Transport,
    /// The settings at the start. The attempt ends if they change.
    settings: AcmeSettings,
    /// The state after the last stored step.
    acme: Acme,
    /// The port of the challenge, while the CA is validating it. If the attempt times out
    /// meanwhile, the failure names this port.
    validating_port: Option<u16>,
}

impl Attempt<'_> {
    async fn run(&mut self) -> Result<(), Failure> {
        let host = self.keys.host().to_owned();
        let fingerprint = self.keys.secret();
        let now = self.service.time();
        self.store(|acme| acme.begin(&host, &fingerprint, now))
            .await?;
        let account = self.account().await?;
        let (mut order, stored) = self.order(&account).await?;
        let key = self.keys.open(&stored.key).ok_or(Failure::KeyLost)?;
        let chain = self.complete(&mut order, &key).await?;

        let parsed = AcmeCertificate::parse(&host, &chain, &key)?;
        let now = self.service.time();
        if parsed.expires < now.after(Acme::LIFETIME_MIN_MS) {
            return Err(Failure::Expired);
        }
        let certificate = PublicCertificate {
            host: host.clone(),
            chain,
            key: stored.key,
            secret: fingerprint,
            received: now,
            expires: parsed.expires,
            is_outdated: false,
        };
        self.store(|acme| acme.succeed(certificate.clone())).await?;
        info!(
            event = "acme_issued",
            host, "obtained a certificate for {host}"
        );
        Ok(())
    }

    /// Returns the account at the CA. Creates it, or brings it up to date, if necessary.
    async fn account(&mut self) -> Result<Account, Failure> {
        let contact = format!("mailto:{}", self.settings.email);
        let mut contacts = Vec::new();
        if !self.settings.email.is_empty() {
            contacts.push(contact.as_str());
        }
        // An account whose key can no longer be decrypted is replaced with a new one.
        let (account, encrypted_key) = if let Some(stored) = self.acme.account.clone()
            && let Some(key) = self.keys.open(&stored.key)
        {
            self.restore_account(stored, &key, &contacts).await?
        } else {
            self.create_account(&contacts).await?
        };
        let stored = AcmeAccount {
            url: account.id().to_owned(),
            key: encrypted_key,
            email: self.settings.email.clone(),
            secret: self.keys.secret(),
        };
        self.store(|acme| acme.account = Some(stored.clone()))
            .await?;
        Ok(account)
    }

    /// Resumes the stored account with its decrypted `key`, and updates its contacts and key at the
    /// CA if they are outdated. Returns the account and its current key, encrypted.
    async fn restore_account(
        &self,
        stored: AcmeAccount,
        key: &[u8],
        contacts: &[&str],
    ) -> Result<(Account, Vec<u8>), Failure> {
        let directory = self.settings.directory.clone();
        let mut account = Account::builder_with_http(Box::new(self.transport.clone()))
            .from_parts(stored.url, PrivatePkcs8KeyDer::from(key), directory)
            .await?;
        if stored.email != self.settings.email {
            account.update_contacts(contacts).await?;
        }
        if stored.secret == self.keys.secret() {
            return Ok((account, stored.key));
        }
        // The cluster secret was rotated, so rotate the account's key too: with a stolen old key,
        // an attacker could use the account's cached authorizations.
        let rotated = account.update_key().await;
        let credentials = rotated.map_err(Failure::from_key_change)?;
        let encrypted_key = self.keys.wrap(credentials.private_key().secret_pkcs8_der());
        Ok((account, encrypted_key))
    }

    /// Registers a new account. Returns it and its key, encrypted.
    async fn create_account(&self, contacts: &[&str]) -> Result<(Account, Vec<u8>), Failure> {
        let settings = self.settings.clone();
        let request = NewAccount {
            contact: contacts,
            terms_of_service_agreed: true,
            only_return_existing: false,
        };
        // Some CAs require an external account binding (EAB): a key that the admin got from them.
        let binding = self.keys.open(&settings.eab_key);
        let binding = binding.map(|key| ExternalAccountKey::new(settings.eab_id, &key));
        let (account, credentials) = Account::builder_with_http(Box::new(self.transport.clone()))
            .create(&request, settings.directory, binding.as_ref())
            .await?;
        let encrypted_key = self.keys.wrap(credentials.private_key().secret_pkcs8_der());
        Ok((account, encrypted_key))
    }

    /// Returns the stored order, or else a new one.
    async fn order(&mut self, account: &Account) -> Result<(Order, AcmeOrder), Failure> {
        if let Some(stored) = self.acme.order.clone() {
            return Ok((account.order(stored.url.clone()).await?, stored));
        }
        let identifiers = [Identifier::Dns(self.keys.host().to_owned())];
        let mut request = NewOrder::new(&identifiers);
        let profile = &self.settings.profile;
        if !profile.is_empty() {
            // A CA without profiles would silently ignore it.
            if !account.profiles().any(|offered| offered.name == *profile) {
                return Err(Failure::NoProfile(profile.clone()));
            }
            request = request.profile(profile);
        }
        let order = account.new_order(&request).await?;
        let stored = AcmeOrder {
            url: order.url().to_owned(),
            key: self.keys.wrap(&generate_key()?),
            secret: self.keys.secret(),
            key_authorization: String::new(),
        };
        self.store(|acme| acme.order = Some(stored.clone())).await?;
        Ok((order, stored))
    }

    /// Takes an order from any state to its certificate chain.
    async fn complete(&mut self, order: &mut Order, key: &[u8]) -> Result<String, Failure> {
        if order.state().status == OrderStatus::Pending {
            self.answer_challenge(order).await?;
        }
        let mut pause = POLL_MIN;
        loop {
            if order.state().status != OrderStatus::Pending {
                self.validating_port = None;
            }
            match order.state().status {
                OrderStatus::Pending | OrderStatus::Processing => {}
                OrderStatus::Ready => {
                    let request = signing_request(self.keys.host(), key)?;
                    order.finalize_csr(&request).await?;
                }
                OrderStatus::Valid => return order.certificate().await?.ok_or(Failure::TimedOut),
                OrderStatus::Invalid => return Err(invalid_order(order).await),
            }
            sleep(pause.max(self.transport.retry_after())).await;
            pause = POLL_MAX.min(2 * pause);
            order.refresh().await?;
        }
    }

    /// Publishes the answer to a challenge for all servers, and then asks the CA to validate it.
    async fn answer_challenge(&mut self, order: &mut Order) -> Result<(), Failure> {
        // The order is for one host, so it has at most one authorization.
        let mut authorizations = order.authorizations();
        let Some(mut authorization) = authorizations.next().await.transpose()? else {
            return Ok(());
        };
        // An earlier leader may already have requested the validation.
        let mut challenges = authorization.challenges.iter();
        let started = challenges.find(|challenge| challenge.status != ChallengeStatus::Pending);
        self.validating_port = started.map(|challenge| port_of(&challenge.r#type));
        if authorization.status != AuthorizationStatus::Pending || started.is_some() {
            return Ok(());
        }
        // Alternate the challenge types, in case one of the two ports is blocked.
        let mut kinds = [ChallengeType::TlsAlpn01, ChallengeType::Http01];
        kinds.rotate_left(self.acme.attempts.failed_validations as usize % 2);
        let offered = &authorization.challenges;
        let kind = kinds
            .into_iter()
            .find(|kind| offered.iter().any(|offer| offer.r#type == *kind));
        let challenge = kind.and_then(|kind| authorization.challenge(kind));
        let mut challenge = challenge.ok_or(Failure::NoChallenge)?;
        let answer = challenge.key_authorization();
        self.store(|acme| {
            if let Some(order) = &mut acme.order {
                answer.as_str().clone_into(&mut order.key_authorization);
            }
        })
        .await?;
        // Set the port before the request: some CAs validate before they respond, so the attempt
        // may time out in `set_ready`.
        let port = port_of(&challenge.r#type);
        self.validating_port = Some(port);
        let validated = challenge.set_ready().await;
        validated.map_err(|error| Failure::from_challenge(error, port))
    }

    /// Stores and logs why the attempt failed.
    async fn record(&mut self, failure: &Failure) {
        let error = failure.describe(self.keys.host(), &self.settings.directory);
        let retry_after_ms = self.transport.retry_after().as_millis() as u64;
        let now = self.service.time();
        let stored = self.store(|acme| {
            failure.discard_from(acme);
            acme.fail(error.clone(), retry_after_ms, now);
        });
        if stored.await.is_ok() {
            let seconds = self.acme.attempts.retry_at.0.saturating_sub(now.0) / 1_000;
            warn!(event = "acme_failed", %error, "failed to obtain a certificate: {error}; next \
                attempt in {seconds} s");
        }
    }

    /// Stores a step. Fails if this server no longer leads, or an admin has changed the settings.
    async fn store(&mut self, step: impl Fn(&mut Acme)) -> Result<(), Failure> {
        let has_same_settings = |acme: &Acme| acme.settings == self.settings;
        let certificates = self.service.certificates();
        let stored = certificates.update(IfNotLeader::Refuse, |all| {
            if let Some(acme) = all.acme.as_mut().filter(|acme| has_same_settings(acme)) {
                step(acme);
            }
        });
        // If the settings differ, the update succeeded without the step, so check them again.
        let stored = stored.await.ok().and_then(|all| all.acme);
        self.acme = stored
            .filter(has_same_settings)
            .ok_or(Failure::Superseded)?;
        Ok(())
    }
}

/// Finds out why an order is invalid. CAs put the reason into the challenge.
async fn invalid_order(order: &mut Order) -> Failure {
    let order_error = order.state().error.clone();
    let mut authorizations = order.authorizations();
    if let Some(Ok(mut authorization)) = authorizations.next().await
        && let Ok(state) = authorization.refresh().await
    {
        for challenge in &state.challenges {
            if let Some(problem) = challenge.error.clone() {
                let port = port_of(&challenge.r#type);
                return Failure::Validation { port, problem };
            }
        }
    }
    Failure::InvalidOrder(order_error)
}

fn port_of(kind: &ChallengeType) -> u16 {
    if *kind == ChallengeType::Http01 {
        80
    } else {
        443
    }
}
