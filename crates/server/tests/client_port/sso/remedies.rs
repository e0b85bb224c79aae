//! Runs every cell of the table of credentials and remedies against a server.

use ldap3_proto::proto::LdapResultCode;
use quorid_api::proto::{
    Account, ChangeSsoRequest, CreatePasswordLinkRequest, CreateTokenRequest, DeleteAccountRequest,
    GetAccountRequest, RemoveProviderLinkRequest, ResetFactorsRequest, RestoreRequest,
    RevokeTokensRequest, UpdateAccountRequest, deleted_client::DeletedClient,
    factors_client::FactorsClient, providers_client::ProvidersClient, revoke_tokens_request,
    sso_client::SsoClient, tokens_client::TokensClient,
};
use quorid_directory::{Credential, Fate, PresentedToken, Remedy, admin_api};
use serde_json::{Value, json};
use tonic::Code;

use super::{
    browser::{SsoTestBrowser, TestBrowserRedirectEnd},
    factors::{TestTotpApp, assert_page, restore::restore_server},
    forward_auth::{self, PAGE, Visitor},
    providers::{LOGIN, Site, groups, upstream_user, with},
    testbed,
};
use crate::{
    console::email,
    ldap::client::LdapTestClient,
    support::{LDAP_BASE, accounts, change_setting, wait_until, with_login},
};

const PASSWORD: &str = "sesame";
const NEW_PASSWORD: &str = "four more plain words";
const KEY: &str =
    "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEB";
const ADD_APP: &str = "/console/factors/totp";

/// Which user a remedy is tried on.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Setup {
    Password,
    Mfa,
    /// A user with MFA who replaces the authenticator app, so that MFA is still asked for.
    MfaReplaced,
    /// A user whose password changes at a source.
    Source,
}

fn setups(remedy: Remedy) -> &'static [Setup] {
    match remedy {
        Remedy::PasswordChanged => &[Setup::Password, Setup::Mfa, Setup::Source],
        Remedy::MfaAdded => &[Setup::Password],
        Remedy::MfaRemoved => &[Setup::Mfa, Setup::MfaReplaced],
        Remedy::MfaRequired
        | Remedy::RoleGained
        | Remedy::EmailRemoved
        | Remedy::Revoked
        | Remedy::Disabled
        | Remedy::Deleted
        | Remedy::ProviderUnlinked
        | Remedy::ProviderDenied
        | Remedy::ProviderDisabled
        | Remedy::Rekeyed
        | Remedy::Restored => &[Setup::Password, Setup::Mfa],
    }
}

/// A user with every credential that the setup allows.
struct Holder {
    name: String,
    setup: Setup,
    password: &'static str,
    browser: SsoTestBrowser,
    online: Value,
    offline: Value,
    visitor: Visitor,
    password_token: Option<String>,
    trusted_token: String,
    link: String,
    bind: LdapTestClient,
    totp: Option<TestTotpApp>,
}

impl Holder {
    /// The session begins at the provider if the remedy concerns it. `desk` is the help desk's
    /// login.
    async fn new(site: &Site, remedy: Remedy, setup: Setup, desk: &str) -> Self {
        let name = format!("{remedy:?}-{setup:?}").to_lowercase();
        site.create_user(&name).await;
        site.set(&name, "mail", &format!("{name}@example.org"))
            .await;
        site.set(&name, "ssh_public_key", KEY).await;
        if setup == Setup::Source {
            site.set(&name, "password_source", "ad:1").await;
            set_password(site, &name, PASSWORD).await;
            site.set(&name, "source_password_time", "1").await;
        }
        let mut browser = site.browser();
        assert_page(browser.log_in(LOGIN, &name).await, 200, "Log out");
        let via_provider = [
            Remedy::ProviderUnlinked,
            Remedy::ProviderDenied,
            Remedy::ProviderDisabled,
        ]
        .contains(&remedy);
        if via_provider {
            let linked = site.link(&mut browser, &upstream_user(&name)).await;
            assert_page(linked, 200, "The account is linked");
        }
        let mut totp = None;
        if matches!(setup, Setup::Mfa | Setup::MfaReplaced) {
            totp = Some(TestTotpApp::add(site, &mut browser, ADD_APP).await.0);
        }

        let mut browser = site.browser();
        let mut end = if via_provider {
            site.log_in_at(&mut browser, LOGIN, &upstream_user(&name))
                .await
        } else {
            browser.log_in(LOGIN, &name).await
        };
        if let Some(totp) = &totp {
            let fields = [("code", &*totp.next_code(site)), ("remember", "yes")];
            end = browser.press(&end.page().1, "Continue", &fields).await;
        }
        assert_page(end, 200, "Log out");
        site.set("gitea", "redirect_uri", testbed::CALLBACK).await;
        site.set("gitea", "calls_api", admin_api::NAME).await;
        let scope = [("scope", "openid admin:read")];
        let online = site.tokens(&site.gitea, &mut browser, &scope).await;
        let scope = [("scope", "openid offline_access admin:read")];
        let offline = site.tokens(&site.gitea, &mut browser, &scope).await;
        site.set("gitea", "redirect_uri", forward_auth::CALLBACK)
            .await;
        let mut visitor = Visitor::new(browser.clone());
        visitor.log_in(PAGE).await;

        let mut stranger = TokensClient::new(site.servers[0].connect_without_certificate().await);
        let own = with_login(&format!("{name}:{PASSWORD}"), token_request(&name, "read"));
        let password_token = stranger.create_token(own).await.ok();
        assert_eq!(password_token.is_some(), totp.is_none(), "{name}");
        let link = CreatePasswordLinkRequest {
            account: resource(&name),
            ..CreatePasswordLinkRequest::default()
        };
        let link = stranger.create_password_link(with_login(desk, link)).await;
        let mut bind = LdapTestClient::stranger(&site.servers[0]).await;
        let dn = format!("uid={name},ou=people,{LDAP_BASE}");
        assert_eq!(bind.bind(&dn, PASSWORD).await, LdapResultCode::Success);
        Self {
            setup,
            password: PASSWORD,
            browser,
            online,
            offline,
            visitor,
            password_token: password_token.map(|created| created.into_inner().text),
            trusted_token: admin_token(site, &name, "read").await,
            link: email::link(&link.expect("created").into_inner().url).to_owned(),
            bind,
            totp,
            name,
        }
    }

    /// Uses a credential. `None` if this user does not have it.
    async fn uses(&mut self, site: &Site, credential: Credential) -> Option<bool> {
        let http = site.http();
        self.browser.http = http.clone();
        self.visitor.browser.http = http.clone();
        let name = self.name.clone();
        let refreshes = async |tokens: &Value| {
            let works = site.gitea.refresh(http, &tokens["refresh_token"]).await.0 == 200;
            let reads = http.user_info(&tokens["access_token"]).await.0 == 200;
            assert_eq!(reads, works, "the access token follows its login");
            let is_admitted = calls_admin_api(site, &name, &tokens["access_token"]).await;
            assert_eq!(is_admitted, works, "so does its use at the admin API");
            works
        };
        Some(match credential {
            Credential::Session => {
                let login = site.cli.authorization(&[]);
                let end = self.browser.clone().open(&login).await;
                matches!(end, TestBrowserRedirectEnd::App { parameters, .. } if parameters.contains_key("code"))
            }
            Credential::AppLogin => refreshes(&self.online).await,
            Credential::OfflineToken => refreshes(&self.offline).await,
            Credential::ForwardAuth => self.visitor.clone().passes(PAGE).await,
            Credential::RememberedDevice => {
                let mut device = site.browser();
                device.device = Some(self.browser.device.clone()?);
                let page = self.give_password(&mut device).await;
                self.has_mfa(site).await && page.contains("Log out")
            }
            Credential::PasswordToken => self.reads(site, self.password_token.as_ref()?).await,
            Credential::TrustedToken => self.reads(site, &self.trusted_token).await,
            Credential::Link => {
                let (_, page) = site.browser().open(&self.link).await.page();
                page.contains("Set password and log in")
            }
            Credential::Bind => self.bind.may_search().await,
            Credential::MfaMethod => {
                let code = self.totp.as_ref()?.next_code(site);
                let mut browser = site.browser();
                let page = self.give_password(&mut browser).await;
                page.contains("Confirm your identity") && {
                    let end = browser.press(&page, "Continue", &[("code", &code)]).await;
                    end.page().1.contains("Log out")
                }
            }
            Credential::SshKey => site.values(&self.name, "ssh_public_key").await == [KEY],
        })
    }

    async fn has_mfa(&self, site: &Site) -> bool {
        !site.values(&self.name, "second_factors").await.is_empty()
    }

    async fn give_password(&self, browser: &mut SsoTestBrowser) -> String {
        let (_, page) = browser.open(LOGIN).await.page();
        let fields = [("name", &*self.name), ("password", self.password)];
        browser.press(&page, "Log in", &fields).await.page().1
    }

    async fn reads(&self, site: &Site, token: &str) -> bool {
        let request = GetAccountRequest {
            name: resource(&self.name),
            ..GetAccountRequest::default()
        };
        let request = with_login(&format!("{}:{token}", self.name), request);
        let mut accounts = accounts(&site.servers[0].connect_without_certificate().await);
        accounts.get_account(request).await.is_ok()
    }

    /// Applies a remedy that concerns this user alone.
    async fn undergo(&mut self, site: &Site, remedy: Remedy) {
        let name = &self.name;
        let account = resource(name);
        let admin = site.admin.clone();
        match remedy {
            Remedy::PasswordChanged if self.setup == Setup::Source => {
                site.set(name, "source_password_time", "2").await;
            }
            Remedy::PasswordChanged => {
                set_password(site, name, NEW_PASSWORD).await;
                self.password = NEW_PASSWORD;
            }
            Remedy::MfaRemoved if self.setup == Setup::Mfa => {
                let reset = ResetFactorsRequest {
                    account,
                    ..ResetFactorsRequest::default()
                };
                let reset = FactorsClient::new(admin).reset_factors(reset).await;
                reset.expect("reset");
            }
            Remedy::MfaAdded | Remedy::MfaRemoved => {
                let mut other = site.browser();
                let page = self.give_password(&mut other).await;
                if let Some(totp) = &self.totp {
                    let code = totp.next_code(site);
                    other.press(&page, "Continue", &[("code", &code)]).await;
                }
                TestTotpApp::add(site, &mut other, ADD_APP).await;
                assert_page(other.open("/console/account").await, 200, "Log out");
            }
            Remedy::MfaRequired => {
                site.create_group(name, None, name).await;
                let required = groups::set(site, name, "needs_second_factor", "true").await;
                required.expect("set");
            }
            Remedy::RoleGained => {
                site.create_group(name, Some("reader"), name).await;
                change_setting(&admin, "roles_need_second_factor", None).await;
            }
            Remedy::EmailRemoved => {
                site.set(name, "mail", &format!("{name}@example.com")).await;
            }
            Remedy::Revoked if self.setup == Setup::Mfa => {
                let mut browser = self.browser.clone();
                let (_, page) = browser.open("/console/sessions").await.page();
                let button = "Revoke all sessions and tokens, including this session";
                browser.press(&page, button, &[]).await;
            }
            Remedy::Revoked => {
                let all = RevokeTokensRequest {
                    tokens: Some(revoke_tokens_request::Tokens::Account(account)),
                    ..RevokeTokensRequest::default()
                };
                let revoked = TokensClient::new(admin).revoke_tokens(all).await;
                revoked.expect("revoked");
            }
            Remedy::Disabled => {
                site.set(name, "disabled", "true").await;
                site.set(name, "disabled", "false").await;
            }
            Remedy::Deleted => {
                let delete = DeleteAccountRequest {
                    name: account.clone(),
                    ..DeleteAccountRequest::default()
                };
                let deleted = accounts(&admin).delete_account(delete).await;
                deleted.expect("deleted");
                let restore = RestoreRequest {
                    name: account,
                    ..RestoreRequest::default()
                };
                let restored = DeletedClient::new(admin).restore(restore).await;
                restored.expect("restored");
            }
            Remedy::ProviderUnlinked => {
                let unlink = RemoveProviderLinkRequest {
                    account,
                    provider_id: site.account("acme").await.expect("a provider").id,
                };
                let removed = ProvidersClient::new(admin)
                    .remove_provider_link(unlink)
                    .await;
                removed.expect("removed");
            }
            Remedy::ProviderDenied => {
                let left = with(upstream_user(name), json!({ "email": "left@example.net" }));
                assert_page(site.log_in(&left).await, 403, "not allowed to log in");
            }
            Remedy::ProviderDisabled | Remedy::Rekeyed | Remedy::Restored => {}
        }
    }
}

/// Applies a remedy that concerns all users.
async fn apply_to_site(site: &mut Site, remedy: Remedy, holders: &mut [Holder]) {
    if remedy == Remedy::ProviderDisabled {
        site.set("acme", "disabled", "true").await;
        for holder in holders {
            assert_eq!(holder.uses(site, Credential::Session).await, Some(false));
            let cookie = holder.browser.cookie.as_deref().expect("a cookie");
            let (_, text) = cookie.split_once('=').expect("a value");
            let id = PresentedToken::parse(text).expect("a token").id;
            let sessions = site.servers[0].server.service().sessions();
            let is_gone = async || sessions.stored_session(&id).expect("read").is_none();
            wait_until("the leader has removed the session", is_gone).await;
        }
        site.set("acme", "disabled", "false").await;
    } else if remedy == Remedy::Rekeyed {
        let rekey = ChangeSsoRequest {
            renew_keys: true,
            ..ChangeSsoRequest::default()
        };
        let replaced = SsoClient::new(site.admin.clone()).change_sso(rekey).await;
        replaced.expect("replaced");
    } else if remedy == Remedy::Restored {
        restore_server(&mut site.testbed).await;
    }
}

/// A requirement ends only what rests on the password alone. LDAP never has more than that.
fn meets_requirement(remedy: Remedy, setup: Setup, credential: Credential) -> bool {
    matches!(remedy, Remedy::MfaRequired | Remedy::RoleGained)
        && setup == Setup::Mfa
        && ![Credential::Bind, Credential::Link].contains(&credential)
}

#[tokio::test(flavor = "multi_thread")]
async fn every_remedy_ends_exactly_the_credentials_of_its_column() {
    for &remedy in Remedy::ALL {
        // A server slows down an address that has sent many ended tokens.
        let mut site = Site::start().await;
        testbed::create(&site.admin, "service", "desk", &[]).await;
        site.create_group("desks", Some("help_desk"), "desk").await;
        let desk = format!("desk:{}", admin_token(&site, "desk", "write").await);
        let mut holders = Vec::new();
        for &setup in setups(remedy) {
            holders.push(Holder::new(&site, remedy, setup, &desk).await);
        }
        let mut held = Vec::new();
        for (index, holder) in holders.iter_mut().enumerate() {
            for &credential in Credential::ALL {
                if let Some(works) = holder.uses(&site, credential).await {
                    assert!(works, "{credential:?} of {} works before", holder.name);
                    held.push((index, credential));
                }
            }
            holder.undergo(&site, remedy).await;
        }
        apply_to_site(&mut site, remedy, &mut holders).await;

        for &credential in Credential::ALL {
            let is_held = held.iter().any(|(_, other)| *other == credential);
            let is_absent = remedy.fate(credential) == Fate::Absent;
            assert_eq!(is_held, !is_absent, "{remedy:?} is tried on {credential:?}");
        }
        for (index, credential) in held {
            let holder = &mut holders[index];
            let stays = matches!(remedy.fate(credential), Fate::Stays(_))
                || meets_requirement(remedy, holder.setup, credential);
            let works = holder.uses(&site, credential).await;
            assert_eq!(works, Some(stays), "{credential:?} of {}", holder.name);
        }
    }
}

fn resource(name: &str) -> String {
    format!("accounts/login:{name}")
}

fn token_request(name: &str, scope: &str) -> CreateTokenRequest {
    CreateTokenRequest {
        account: resource(name),
        scope: scope.to_owned(),
        ..CreateTokenRequest::default()
    }
}

#[tokio::test]
async fn expired_admin_access_tokens_do_not_count_as_guesses() {
    let site = testbed::SsoTestbed::start().await;
    site.set("gitea", "calls_api", admin_api::NAME).await;
    let mut browser = site.browser();
    let login = site.gitea.authorization(&[("scope", "openid admin:read")]);
    let code = browser.log_in(&login, "ana").await.code();
    let (_, mut latest) = site.gitea.redeem(site.http(), &code).await;
    // Delays for an address begin at its 21st failure.
    let mut tokens = Vec::new();
    for _ in 0..30 {
        let token = latest["access_token"].clone();
        assert_eq!(admin_api_code(&site, "ana", &token).await, Code::Ok);
        tokens.push(token);
        latest = site
            .gitea
            .refresh(site.http(), &latest["refresh_token"])
            .await
            .1;
    }

    site.pass_s(11 * 60);
    for token in &tokens {
        assert_eq!(
            admin_api_code(&site, "ana", token).await,
            Code::Unauthenticated
        );
    }

    let mut last = Code::Ok;
    for token in &tokens {
        let forged = json!(format!("{}A", token.as_str().expect("a token")));
        last = admin_api_code(&site, "ana", &forged).await;
    }
    assert_eq!(last, Code::ResourceExhausted, "forged tokens still count");
}

/// Whether the admin API accepts an access token.
async fn calls_admin_api(site: &Site, name: &str, token: &Value) -> bool {
    admin_api_code(site, name, token).await == Code::Ok
}

/// Reads an account with an access token, and returns the gRPC status code.
async fn admin_api_code(site: &testbed::SsoTestbed, name: &str, token: &Value) -> Code {
    let mut request = tonic::Request::new(GetAccountRequest {
        name: resource(name),
        ..GetAccountRequest::default()
    });
    let bearer = format!("Bearer {}", token.as_str().expect("a token"));
    let bearer = bearer.parse().expect("ASCII");
    request.metadata_mut().insert("authorization", bearer);
    let mut accounts = accounts(&site.servers[0].connect_without_certificate().await);
    let response = accounts.get_account(request).await;
    response.map_or_else(|status| status.code(), |_| Code::Ok)
}

async fn admin_token(site: &Site, name: &str, scope: &str) -> String {
    let mut tokens = TokensClient::new(site.admin.clone());
    let created = tokens.create_token(token_request(name, scope)).await;
    created.expect("created").into_inner().text
}

async fn set_password(site: &Site, name: &str, password: &str) {
    let change = UpdateAccountRequest {
        account: Some(Account {
            name: resource(name),
            ..Account::default()
        }),
        new_password: password.to_owned(),
        ..UpdateAccountRequest::default()
    };
    let changed = accounts(&site.admin).update_account(change).await;
    changed.expect("changed");
}
