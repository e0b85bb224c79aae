//! Finds the users whom a domain change locks out, and restores their access. A passkey works only
//! on the host where it was registered, and an invitation links to the host that sent it.

use std::mem;

use futures_util::{StreamExt as _, TryStreamExt as _};
use quorid_api::{
    Account, AccountName, Client, Code, INVITATIONS_MAX, PasswordChange, Read, UpdateAccount,
    proto::{
        AccountInvitation, InvitationResult, ListFactorsRequest, ResetFactorsRequest, SecondFactor,
    },
};
use quorid_directory::{LoginBlock, MAIL, SECOND_FACTORS, SecondFactorKind};
use quorid_oidc::OidcIssuerUrl;
use quorid_runtime::seams::{Clock as _, SystemClock};

use crate::{Error, Result, change::abbreviate, model::names::Names};

/// Number of users whose MFA methods are read at the same time.
const IN_FLIGHT: usize = 16;
/// Maximum number of users that a sentence names.
const NAMES_MAX: usize = 5;
/// Sends an invitation even if the user has one already.
const RESEND: bool = true;

/// Users who have no passkey that works on a host. Excludes users who cannot log in anyway.
#[derive(Debug, Default)]
pub struct StrandedUsers {
    /// Users with neither an authenticator app nor recovery codes. They cannot log in.
    pub locked_out: Vec<LockedOutUser>,
    /// Number of users who lose their passkeys, but have an authenticator app or recovery codes.
    pub others: usize,
    /// Usernames of the `others` who have no password, without which their codes are useless.
    pub without_password: Vec<String>,
    /// Pending invitations whose link has another host.
    pub invitations: Vec<AccountInvitation>,
}

/// A user who is locked out.
#[derive(Debug)]
pub struct LockedOutUser {
    /// Id of the account.
    pub id: String,
    /// Its username.
    pub login_name: String,
    has_password: bool,
    has_email: bool,
}

/// The result of inviting one user again.
#[derive(Debug)]
pub struct Reinvitation {
    /// The user's username.
    pub login_name: String,
    /// The error says why the user got no invitation.
    pub sent: Result<(), String>,
}

impl From<InvitationResult> for Reinvitation {
    fn from(result: InvitationResult) -> Self {
        // `skipped` has the reason why the server left the account out, if it did.
        let sent = if result.skipped.is_empty() {
            Ok(())
        } else {
            Err(result.message)
        };
        Self {
            login_name: result.login_name,
            sent,
        }
    }
}

impl StrandedUsers {
    /// Finds the stranded users for the current issuer or a future one.
    pub async fn find(issuer: &str, client: &Client) -> Result<Self> {
        let issuer =
            OidcIssuerUrl::normalize(issuer).map_err(|why| Error::invalid(why.to_string()))?;
        let works_on_host = |factor: &SecondFactor| factor.host == issuer.host();
        let now = SystemClock.now();
        let names = Names::read(client, Read::Linearizable).await?;
        let passkey = SecondFactorKind::Passkey.as_str();
        let filter = format!("{}={passkey}", names.by_number(SECOND_FACTORS));
        let with_factors = |account: Account| async move {
            let request = ListFactorsRequest {
                account: AccountName::meant_by(&account.id).to_string(),
                read: Some(client.read_options(Read::Linearizable)),
            };
            let factors = client.call(request).await?;
            Ok((account, factors))
        };
        let passkey_users = client.accounts_where(&filter, Read::Linearizable);
        let mut passkey_users = passkey_users
            .map_ok(with_factors)
            .try_buffered(IN_FLIGHT)
            .boxed();
        let mut stranded = Self {
            invitations: invitations_elsewhere(issuer.host(), client).await?,
            ..Self::default()
        };
        while let Some((account, mfa)) = passkey_users.try_next().await? {
            let text = |attribute| {
                let values = names.values(&account.attributes, attribute);
                values.first().map_or("", String::as_str)
            };
            let mut passkeys = mfa.factors.iter().filter(|factor| factor.kind == passkey);
            let cannot_log_in_anyway = LoginBlock::evaluate(text, now).is_some();
            if cannot_log_in_anyway || passkeys.any(works_on_host) {
                continue;
            }
            let has_authenticator = mfa.factors.iter().any(|factor| factor.kind != passkey);
            if has_authenticator || mfa.recovery_codes_left > 0 {
                stranded.others += 1;
                if !account.has_password {
                    stranded.without_password.push(account.login_name);
                }
                continue;
            }
            stranded.locked_out.push(LockedOutUser {
                has_email: !names.values(&account.attributes, MAIL).is_empty(),
                has_password: account.has_password,
                id: account.id,
                login_name: account.login_name,
            });
        }
        stranded
            .locked_out
            .sort_by(|a, b| a.login_name.cmp(&b.login_name));
        stranded.without_password.sort();
        Ok(stranded)
    }

    /// The consequences of the domain change, as warnings.
    #[must_use]
    pub fn warnings(&self) -> Vec<String> {
        let mut warnings = vec!["all apps must be updated with the new URL".to_owned()];
        if !self.locked_out.is_empty() {
            warnings.push(format!(
                "passkeys do not work on a different domain, which locks out {}: {}",
                users(self.locked_out.len()),
                self.names()
            ));
        }
        if self.others > 0 {
            warnings.push(format!(
                "{} will need a password and a code instead of their passkeys",
                users(self.others)
            ));
        }
        if !self.without_password.is_empty() {
            warnings.push(format!(
                "some of these users have no password, and need a link from `quorid password-link`: {}",
                abbreviate(&self.without_password, NAMES_MAX)
            ));
        }
        if !self.invitations.is_empty() {
            warnings.push(format!(
                "pending invitations link to the old domain, so resend them afterwards with `quorid sso reinvite`: {}",
                self.invited_names()
            ));
        }
        warnings
    }

    /// The first few usernames of the users whose invitation has another host.
    #[must_use]
    pub fn invited_names(&self) -> String {
        let invitations = self.invitations.iter();
        abbreviate(
            invitations.map(|invitation| &invitation.login_name),
            NAMES_MAX,
        )
    }

    /// Sends the pending invitations again, with the current host. Returns a result for each.
    pub async fn resend_invitations(&self, client: &Client) -> Result<Vec<Reinvitation>> {
        let mut results = Vec::new();
        for batch in self.invitations.chunks(INVITATIONS_MAX) {
            let ids = batch.iter().map(|invitation| &invitation.account_id);
            let accounts: Vec<_> = ids.map(|id| AccountName::meant_by(id)).collect();
            results.extend(client.send_invitations(&accounts, RESEND, None).await?);
        }
        Ok(results.into_iter().map(Reinvitation::from).collect())
    }

    /// Reinvites up to `limit` locked-out users. Those who were not tried remain in `locked_out`.
    /// `caller` is the id of the account that `client` acts as, if any.
    pub async fn reinvite(
        &mut self,
        limit: usize,
        caller: Option<&str>,
        client: &Client,
    ) -> Result<Vec<Reinvitation>> {
        let mut results = Vec::new();
        let mut invited = 0;
        let mut remaining = mem::take(&mut self.locked_out).into_iter();
        while invited < limit
            && let Some(user) = remaining.next()
        {
            // The reset would revoke the caller's credential before the invitation is sent.
            let sent = if caller == Some(user.id.as_str()) {
                Err("another admin must reinvite this user".to_owned())
            } else {
                let sent = Box::pin(user.invite_again(client)).await?;
                sent.map_err(|why| why.to_string())
            };
            if sent.is_ok() {
                invited += 1;
            }
            results.push(Reinvitation {
                login_name: user.login_name,
                sent,
            });
        }
        self.locked_out = remaining.collect();
        Ok(results)
    }

    /// The first few usernames of the users who are locked out.
    #[must_use]
    pub fn names(&self) -> String {
        let names = self.locked_out.iter().map(|user| &user.login_name);
        abbreviate(names, NAMES_MAX)
    }
}

/// The invitations that were sent at another host and have not expired.
async fn invitations_elsewhere(host: &str, client: &Client) -> Result<Vec<AccountInvitation>> {
    let sent = client.invitations("sent", Read::Linearizable);
    let mut invitations: Vec<_> = match sent.try_collect().await {
        Ok(invitations) => invitations,
        // A client may preview a file without the permission to read invitations.
        Err(quorid_api::Error::Rejected(why)) if why.code == Code::PermissionDenied => Vec::new(),
        Err(error) => return Err(error.into()),
    };
    // Without single sign-on, an invitation has no host.
    invitations.retain(|invitation| {
        invitation.state == "sent" && !["", host].contains(&invitation.host.as_str())
    });
    invitations.sort_by(|one, other| one.login_name.cmp(&other.login_name));
    Ok(invitations)
}

fn users(count: usize) -> String {
    format!("{count} {}", if count == 1 { "user" } else { "users" })
}

/// Reason why a user got no new invitation.
#[derive(Debug, thiserror::Error)]
pub enum NotInvited {
    /// The invitation cannot be addressed. The account is unchanged.
    #[error("the account has no email address")]
    NoEmail,
    /// The credentials were removed, but the invitation was not sent.
    #[error(
        "{why}; the passkeys have already been removed, so run `quorid invitation send {username}`"
    )]
    NotSent {
        /// The user who can no longer log in.
        username: String,
        /// The server's message, or the error of the request.
        why: String,
    },
}

impl LockedOutUser {
    /// Removes the user's passkeys and password, and invites them by email. The inner error says
    /// why they got no invitation.
    ///
    /// The password is removed first, so that it is never the only factor.
    pub async fn invite_again(&self, client: &Client) -> Result<Result<(), NotInvited>> {
        if !self.has_email {
            return Ok(Err(NotInvited::NoEmail));
        }
        if client.sso().await?.open_access {
            return Err(Error::invalid(
                "open access is on, so anyone could take over an account that has no password and \
                 no passkey",
            )
            .hint("quorid mfa reset NAME --link, and give the link to the user immediately"));
        }
        let account = [AccountName::meant_by(&self.id)];
        // Fails without an SMTP server, before anything is removed.
        client
            .dry_run()
            .send_invitations(&account, RESEND, None)
            .await?;
        if client.is_dry_run() {
            return Ok(Ok(()));
        }
        if self.has_password {
            let change = UpdateAccount {
                password: PasswordChange::Remove,
                ..UpdateAccount::of(account[0].clone())
            };
            client.update_account(change).await?;
        }
        let request = ResetFactorsRequest {
            account: account[0].to_string(),
            reinvite: true,
            ..ResetFactorsRequest::default()
        };
        client.call(request).await?;
        // The passkeys are gone, so a later run would not find this user. A failure is therefore
        // returned as `NotSent`, which names the user.
        let why = match client.send_invitations(&account, RESEND, None).await {
            Ok(mut results) => match results.pop() {
                // `skipped` has the reason why the server left the account out, if it did.
                Some(result) if !result.skipped.is_empty() => result.message,
                Some(_) | None => return Ok(Ok(())),
            },
            Err(error) => error.to_string(),
        };
        let username = self.login_name.clone();
        Ok(Err(NotInvited::NotSent { username, why }))
    }
}
