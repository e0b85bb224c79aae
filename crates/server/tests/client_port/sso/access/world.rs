//! A real server and the model, which take each step together.

use std::{cell::Cell, collections::BTreeMap};

use prost_types::Timestamp;
use quorid_api::proto::{
    AccessEffects, Account, AddTimedMembersRequest, ChangeMembersRequest, ChangeSettingsRequest,
    ChangeSsoRequest, DeleteAccountRequest, DeleteGroupRequest, ListMembersRequest,
    PreviewAccessRequest, RestoreRequest, RevertChangeRequest, SettingChange, UpdateAccountRequest,
    UpdateGroupRequest, ValidateRequest, changes_client::ChangesClient,
    cluster_client::ClusterClient, deleted_client::DeletedClient, groups_client::GroupsClient,
    reports_client::ReportsClient, sso_client::SsoClient, validate_request::Request as Change,
};
use serde_json::{Value, json};
use tonic::{Response, Status};

use super::{
    model::{APIS, GROUPS, Key, Model, SCOPES, Subject, USERS},
    steps::Step,
};
use crate::{
    permissions::group,
    sso::{
        apis::replacement,
        browser::SsoTestBrowser as Browser,
        factors::assert_page,
        forward_auth,
        providers::{LOGIN, Site, assert_is, upstream_user, with},
        testbed::{
            CALLBACK, SsoTestAppCredentials as Client, create, create_secret, document, encoded,
            verified,
        },
    },
    support::{accounts, revision, wait_until},
};

/// The alias that makes `agent` an agent.
pub(super) const AGENT_ALIAS: &str = "https://agent.example.org/client.json";

pub(super) struct World {
    pub(super) site: Site,
    pub(super) model: Model,
    ids: BTreeMap<Key, String>,
    secrets: BTreeMap<Key, String>,
    /// The last session of each user, which may have ended.
    browsers: BTreeMap<Key, Browser>,
    keys: Value,
    /// Unix time of the model's time 0.
    start_s: u64,
    /// Revision of the last step.
    revision: u64,
    /// The preview of the last step, if it has one.
    effects: Cell<Option<AccessEffects>>,
}

impl World {
    pub(super) async fn start() -> Self {
        let site = Site::start().await;
        let saml = ChangeSsoRequest {
            saml_keys_min: 1,
            ..ChangeSsoRequest::default()
        };
        SsoClient::new(site.admin.clone())
            .change_sso(saml)
            .await
            .expect("a key");
        let long_sessions = ["session_lifetime", "session_idle"].map(|name| SettingChange {
            name: name.to_owned(),
            value: Some(SESSION_S * 1_000),
        });
        let settings = ChangeSettingsRequest {
            changes: long_sessions.into(),
            ..ChangeSettingsRequest::default()
        };
        ClusterClient::new(site.admin.clone())
            .change_settings(settings)
            .await
            .expect("changed");
        site.servers[0].clock.stop();
        let mut world = Self {
            model: Model::default(),
            ids: BTreeMap::new(),
            secrets: BTreeMap::new(),
            browsers: BTreeMap::new(),
            keys: document(&site.http().get("/oauth2/jwks").await).1,
            start_s: site.now_s(),
            revision: 0,
            effects: Cell::default(),
            site,
        };
        for user in USERS {
            world.begin_session(user).await;
        }
        // Ben comes from the provider, and gitea is also behind a proxy.
        world.site.set("ben", "confirmed_login_name", "ben").await;
        world.create_objects().await;
        world
    }

    async fn create_objects(&mut self) {
        let admin = &self.site.admin;
        let callback = ("redirect_uri", CALLBACK);
        for (service, attributes) in [
            ("portal", &[callback][..]),
            ("agent", &[callback, ("client_alias", AGENT_ALIAS)]),
            (
                "crm",
                &[callback, ("saml_entity", "https://crm.example.org")],
            ),
            ("orders", &[("api_address", &*address("orders"))]),
            ("billing", &[("api_address", &*address("billing"))]),
            ("archive", &[("api_address", &*address("archive"))]),
            ("reports", &[]),
        ] {
            create(admin, "service", service, attributes).await;
        }
        for client in ["gitea", "portal", "agent", "orders", "billing", "reports"] {
            self.secrets
                .insert(client, create_secret(admin, client).await);
        }
        for key in self.secrets.keys().copied().chain(USERS).chain(["crm"]) {
            self.ids
                .insert(key, self.site.account(key).await.expect("an account").id);
        }
        for key in GROUPS {
            let created = GroupsClient::new(admin.clone())
                .create_group(group(key, None))
                .await;
            self.ids
                .insert(key, created.expect("created").into_inner().id);
        }
        for api in APIS {
            self.set(api, "api_scope", &SCOPES).await.expect("set");
        }
        self.set("gitea", "redirect_uri", &[CALLBACK, forward_auth::CALLBACK])
            .await
            .expect("set");
        self.set("guests", "follows_claim", &["acme:groups=guests"])
            .await
            .expect("set");
    }

    pub(super) async fn take(&mut self, step: &Step) {
        let result = self.execute(step).await;
        assert_eq!(
            result.is_err(),
            self.model.refuses(step),
            "{step:?}: {result:?}"
        );
        self.revision = result.unwrap_or(self.revision);
        let old = self.model.clone();
        self.model.apply(step);
        // Secrets end with a deletion, so a restored client gets a new one.
        for (client, secret) in &mut self.secrets {
            if self.model.exists(client) && !old.exists(client) {
                *secret = create_secret(&self.site.admin, self.model.name(client)).await;
            }
        }
        // A restored app may be told of its former logins at any time. New sessions keep its next
        // logins apart.
        let deletes_service = matches!(step, Step::Delete(key) if self.secrets.contains_key(key));
        for user in USERS {
            if self.model.has_session(user) && (!old.has_session(user) || deletes_service) {
                self.begin_session(user).await;
            }
        }
    }

    /// Returns the revision of the admin's last change.
    async fn execute(&self, step: &Step) -> Result<u64, Status> {
        let admin = self.site.admin.clone();
        let mut groups = GroupsClient::new(admin.clone());
        match *step {
            Step::Set(key, attribute @ ("opens_app" | "calls_api"), ref services) => {
                let names: Vec<_> = services
                    .iter()
                    .map(|service| self.model.name(service))
                    .collect();
                self.set(key, attribute, &names).await
            }
            Step::Set(key, attribute, ref values) => self.set(key, attribute, values).await,
            Step::Expire(account, end_s) => {
                let end = end_s.map(|end_s| {
                    Timestamp {
                        seconds: (self.start_s + end_s).cast_signed(),
                        nanos: 0,
                    }
                    .to_string()
                });
                self.set(account, "expires", end.as_deref().as_slice())
                    .await
            }
            Step::Join {
                group,
                member,
                end_s,
            } => {
                let seconds = end_s.map_or(0, |end_s| end_s - self.model.now_s);
                let request = AddTimedMembersRequest {
                    name: self.resource(group),
                    add: vec![self.resource(member)],
                    seconds: seconds.try_into().expect("a short time"),
                    permanent: end_s.is_none(),
                    ..AddTimedMembersRequest::default()
                };
                self.preview(Change::AddTimedMembers(request.clone())).await;
                groups.add_timed_members(request).await.map(to_revision)
            }
            Step::Leave { group, member } => {
                let request = ChangeMembersRequest {
                    name: self.resource(group),
                    remove: vec![self.resource(member)],
                    ..ChangeMembersRequest::default()
                };
                self.preview(Change::ChangeMembers(request.clone())).await;
                groups.change_members(request).await.map(to_revision)
            }
            Step::Delete(key) if GROUPS.contains(&key) => {
                let request = DeleteGroupRequest {
                    name: self.resource(key),
                    ..DeleteGroupRequest::default()
                };
                self.preview(Change::DeleteGroup(request.clone())).await;
                groups.delete_group(request).await.map(to_revision)
            }
            Step::Delete(key) => {
                let request = DeleteAccountRequest {
                    name: self.resource(key),
                    ..DeleteAccountRequest::default()
                };
                self.preview(Change::DeleteAccount(request.clone())).await;
                accounts(&admin)
                    .delete_account(request)
                    .await
                    .map(to_revision)
            }
            Step::Restore(key) => {
                let request = RestoreRequest {
                    name: self.resource(key),
                    ..RestoreRequest::default()
                };
                DeletedClient::new(admin)
                    .restore(request)
                    .await
                    .map(to_revision)
            }
            Step::Undo(_) => {
                let request = RevertChangeRequest {
                    revision: self.revision,
                    ..RevertChangeRequest::default()
                };
                ChangesClient::new(admin)
                    .revert_change(request)
                    .await
                    .map(to_revision)
            }
            Step::ProviderAdmits { has_claim } => {
                let end = self
                    .site
                    .log_in_at(&mut self.site.browser(), LOGIN, &ben(has_claim))
                    .await;
                assert_is(end, self.model.name("ben"));
                Ok(self.revision)
            }
            Step::ProviderRefuses => {
                let claims = with(ben(true), json!({ "email": "ben@example.net" }));
                let end = self
                    .site
                    .log_in_at(&mut self.site.browser(), LOGIN, &claims)
                    .await;
                assert_page(end, 403, "not allowed to log in");
                Ok(self.revision)
            }
            Step::Pass(seconds) => {
                self.site.pass_s(seconds);
                Ok(self.revision)
            }
        }
    }

    /// A change that is refused has no effects.
    async fn preview(&self, change: Change) {
        let changes = vec![ValidateRequest {
            request: Some(change),
        }];
        let effects = ReportsClient::new(self.site.admin.clone())
            .preview_access(PreviewAccessRequest {
                changes,
                accounts_max: 0,
            })
            .await;
        self.effects
            .set(Some(effects.map(Response::into_inner).unwrap_or_default()));
    }

    pub(super) fn take_effects(&self) -> Option<AccessEffects> {
        self.effects.take()
    }

    async fn set(&self, key: Key, attribute: &str, values: &[&str]) -> Result<u64, Status> {
        let name = self.resource(key);
        let edits = replacement(attribute, values);
        if GROUPS.contains(&key) {
            let request = UpdateGroupRequest {
                name,
                edits,
                ..UpdateGroupRequest::default()
            };
            self.preview(Change::UpdateGroup(request.clone())).await;
            return GroupsClient::new(self.site.admin.clone())
                .update_group(request)
                .await
                .map(to_revision);
        }
        let account = Some(Account {
            name,
            ..Account::default()
        });
        let request = UpdateAccountRequest {
            account,
            edits,
            ..UpdateAccountRequest::default()
        };
        self.preview(Change::UpdateAccount(request.clone())).await;
        accounts(&self.site.admin)
            .update_account(request)
            .await
            .map(to_revision)
    }

    /// Logs a user in, in a new browser. Ben brings the claim that leaves his groups as they are.
    async fn begin_session(&mut self, user: Key) {
        let mut browser = self.site.browser();
        let name = self.model.name(user);
        let end = if user == "ben" {
            let claims = ben(self.model.membership("guests", user).is_some());
            self.site.log_in_at(&mut browser, LOGIN, &claims).await
        } else {
            browser.log_in(LOGIN, name).await
        };
        assert_is(end, name);
        self.browsers.insert(user, browser);
    }

    /// Waits until the leader has removed the members whose time is over, so that the next step
    /// does not race with it.
    pub(super) async fn wait_for_ended_memberships(&self) {
        for group in GROUPS.into_iter().filter(|group| self.model.exists(group)) {
            wait_until("ended memberships are removed", async || {
                let request = ListMembersRequest {
                    name: self.resource(group),
                    ..ListMembersRequest::default()
                };
                let listed = GroupsClient::new(self.site.admin.clone())
                    .list_members(request)
                    .await;
                let members = listed.expect("listed").into_inner().members;
                members
                    .iter()
                    .filter_map(|member| member.end_time)
                    .all(|end| self.model_time(end.seconds) > self.model.now_s)
            })
            .await;
        }
    }

    pub(super) async fn post(&self, client: Key, path: &str, fields: &[(&str, &str)]) -> Value {
        let (status, answer) = self
            .site
            .http()
            .post_as(&self.client(client), path, &encoded(fields))
            .await;
        assert!(
            matches!(status, 200 | 400 | 401),
            "{path}: {status} {answer}"
        );
        answer
    }

    pub(super) fn client(&self, key: Key) -> Client {
        Client {
            client_id: self.model.name(key),
            secret: self.secrets.get(key).cloned(),
        }
    }

    pub(super) fn browser(&self, user: Key) -> Browser {
        self.browsers[user].clone()
    }

    pub(super) fn claims(&self, token: &Value) -> Value {
        verified(token, &self.keys).expect("a signed token").1
    }

    pub(super) fn resource(&self, key: Key) -> String {
        let collection = if GROUPS.contains(&key) {
            "groups"
        } else {
            "accounts"
        };
        format!("{collection}/{}", self.ids[key])
    }

    pub(super) fn sub(&self, subject: Subject) -> &str {
        match subject {
            Subject::Id(account) => &self.ids[account],
            Subject::Text(text) => text,
        }
    }

    pub(super) fn model_time(&self, unix_s: i64) -> u64 {
        unix_s.cast_unsigned() - self.start_s
    }
}

/// Lifetime of a session.
pub(super) const SESSION_S: u64 = 30 * 24 * 3_600;

pub(super) fn address(api: Key) -> String {
    format!("https://{api}.example.org")
}

/// Ben's claims at the provider.
fn ben(has_claim: bool) -> Value {
    with(
        upstream_user("ben"),
        json!({ "groups": has_claim.then_some(["guests"]) }),
    )
}

fn to_revision<T>(response: Response<T>) -> u64 {
    revision(response.metadata())
}
