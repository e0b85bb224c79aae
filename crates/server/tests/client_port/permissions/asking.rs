//! Makes each call of the gRPC API as a given caller, for the tests of authorization.

use quorid_api::proto::{
    AccessQuery, ListAccessChangesRequest, ListAccessRequest, reports_client::ReportsClient,
};
use quorid_api::proto::{
    Account, AddAttributeRequest, AddServerRequest, AttributeDefinition, BackupRequest,
    ChangeSettingsRequest, ChangeSsoRequest, CheckPasswordRequest, CountLoginsRequest,
    CreatePasswordLinkRequest, CreateTokenRequest, DeleteAccountRequest, DeleteGroupRequest,
    FreeNameRequest, GetAccountRequest, GetChangeRequest, GetClusterRequest, GetGroupRequest,
    GetServerRequest, GetSettingsRequest, GetSsoRequest, HoldRequest, ListAccountsRequest,
    ListAttributesRequest, ListChangesRequest, ListDeletedRequest, ListFactorsRequest,
    ListGroupsRequest, ListHistoryRequest, ListLoginsRequest, ListMembersRequest,
    ListReservedNamesRequest, ListRevocationsRequest, ListTokensRequest, MoveServerRequest,
    PreviewClaimsRequest, PurgeRequest, RaiseLevelRequest, RemoveServerRequest,
    ReplaceServerRequest, ResetFactorsRequest, RestoreRequest, RevertChangeRequest, Revocation,
    RevokeCertificatesRequest, RevokeTokensRequest, SendTestMailRequest, SettingChange,
    TakeRequest, TransferLeadershipRequest, UpdateAccountRequest, UpdateGroupRequest,
    ValidateRequest, WatchChangesRequest, WatchClusterRequest, changes_client::ChangesClient,
    deleted_client::DeletedClient, exchange_request::Request as Asked,
    factors_client::FactorsClient, groups_client::GroupsClient,
    invitations_client::InvitationsClient, logins_client::LoginsClient, mail_client::MailClient,
    requests_client::RequestsClient, revocation, revoke_tokens_request,
    schema_client::SchemaClient, sso_client::SsoClient, tokens_client::TokensClient,
    validate_request::Request as Change,
};
use quorid_api::proto::{
    AddTimedMembersRequest, AnswerRequestRequest, CancelInvitationsRequest, ControlReceiverRequest,
    GetReceiptRequest, ListInvitationsRequest, ListMembershipRequestsRequest, ListReceiversRequest,
    PreviewDeliveriesRequest, RequestMembershipRequest, SendInvitationsRequest,
    TestReceiverRequest, TickOffRequest, WithdrawRequestRequest,
    account_invitations_client::AccountInvitationsClient, control_receiver_request,
    deliveries_client::DeliveriesClient,
};
use quorid_api::proto::{
    ChangeCertificatesRequest, GetCertificatesRequest, RunChecksRequest,
    certificates_client::CertificatesClient, doctor_client::DoctorClient,
};
use quorid_api::proto::{
    ChangeSiteRequest, GetSiteRequest, ImportClientSecretRequest, ImportCredentialsRequest,
    ListMembershipsRequest, ProviderSettings, SaveProviderRequest, bulk_client::BulkClient,
    import_credentials_request, imports_client::ImportsClient, providers_client::ProvidersClient,
    site_client::SiteClient,
};
use quorid_runtime::seams::{Clock as _, SystemClock};
use tonic::{Request, Status, transport::Channel};

use super::{edit, group, join, new_user};
use crate::support::{accounts, cluster, exchange, with_login};

/// How a caller sends requests about accounts and groups.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum TestGrpcCallMode {
    Single,
    /// The caller sends the request on an `Exchange` stream.
    Streamed,
    /// The caller sends the request by the gRPC call `Validate`, which changes nothing.
    Validated,
}

/// A caller of the gRPC API. Its number makes the names of its new objects unique.
pub(super) struct AuthorizationTestGrpcClient {
    pub(super) channel: Channel,
    pub(super) login: Option<&'static str>,
    pub(super) how: TestGrpcCallMode,
    pub(super) number: usize,
}

impl AuthorizationTestGrpcClient {
    pub(super) fn by<T>(&self, message: T) -> Request<T> {
        match self.login {
            Some(login) => with_login(login, message),
            None => Request::new(message),
        }
    }

    /// Sends a request as a single call, on a stream or as a validation, as this caller is
    /// configured.
    async fn ask(&self, asked: Asked) -> Result<(), Status> {
        match self.how {
            TestGrpcCallMode::Single => {}
            TestGrpcCallMode::Streamed => {
                return exchange(&self.channel, self.login, asked).await.map(drop);
            }
            TestGrpcCallMode::Validated => {
                let mut client = RequestsClient::new(self.channel.clone());
                return client.validate(self.by(validation(asked))).await.map(drop);
            }
        }
        let mut users = accounts(&self.channel);
        let mut groups = GroupsClient::new(self.channel.clone());
        match asked {
            Asked::GetAccount(request) => users.get_account(self.by(request)).await.map(drop),
            Asked::CreateAccount(request) => users.create_account(self.by(request)).await.map(drop),
            Asked::UpdateAccount(request) => users.update_account(self.by(request)).await.map(drop),
            Asked::DeleteAccount(request) => users.delete_account(self.by(request)).await.map(drop),
            Asked::CheckPassword(request) => users.check_password(self.by(request)).await.map(drop),
            Asked::ListAccounts(request) => users.list_accounts(self.by(request)).await.map(drop),
            Asked::GetGroup(request) => groups.get_group(self.by(request)).await.map(drop),
            Asked::CreateGroup(request) => groups.create_group(self.by(request)).await.map(drop),
            Asked::UpdateGroup(request) => groups.update_group(self.by(request)).await.map(drop),
            Asked::DeleteGroup(request) => groups.delete_group(self.by(request)).await.map(drop),
            Asked::ChangeMembers(request) => {
                groups.change_members(self.by(request)).await.map(drop)
            }
        }
    }

    pub(super) async fn call(&self, what: &str) -> Result<(), Status> {
        match what {
            "GetAccount" | "ListAccounts" | "CheckPassword" => self.read_accounts(what).await,
            "GetGroup" | "ListGroups" | "ListMembers" | "ListMemberships" => {
                self.read_groups(what).await
            }
            "GetSite" | "ChangeSite" => self.site(what).await,
            "SaveProvider" => self.save_provider().await,
            "ImportCredentials" | "ImportClientSecret" => self.imports(what).await,
            "ListAttributes" => {
                let request = ListAttributesRequest { read: None };
                let mut client = SchemaClient::new(self.channel.clone());
                client.list_attributes(self.by(request)).await.map(drop)
            }
            "AddAttribute" => {
                let request = AddAttributeRequest {
                    attribute: Some(AttributeDefinition {
                        name: format!("attribute{}", self.number),
                        kinds: vec!["account".to_owned()],
                        syntax: "line".to_owned(),
                        ..AttributeDefinition::default()
                    }),
                    ..AddAttributeRequest::default()
                };
                let mut client = SchemaClient::new(self.channel.clone());
                client.add_attribute(self.by(request)).await.map(drop)
            }
            "ListChanges"
            | "GetChange"
            | "ListHistory"
            | "ListHistory of oneself"
            | "WatchChanges"
            | "RevertChange" => self.changes(what).await,
            "ListDeleted"
            | "Restore"
            | "Restore of somebody with a role"
            | "Purge"
            | "ListReservedNames"
            | "FreeName" => self.deleted(what).await,
            _ if what.starts_with("ListAccess") || what == "PreviewAccess" => {
                self.reports(what).await
            }
            "ListAllLogins" => LoginsClient::new(self.channel.clone())
                .list_all_logins(self.by(Default::default()))
                .await
                .map(drop),
            "GetSso" | "ChangeSso" | "PreviewClaims" => self.sso(what).await,
            "SendTestMail" => {
                let to = "ana@example.org".to_owned();
                let mut client = MailClient::new(self.channel.clone());
                client
                    .send_test_mail(self.by(SendTestMailRequest {
                        to,
                        ..Default::default()
                    }))
                    .await
                    .map(drop)
            }
            "GetCertificates" => {
                let mut client = CertificatesClient::new(self.channel.clone());
                client
                    .get_certificates(self.by(GetCertificatesRequest::default()))
                    .await
                    .map(drop)
            }
            "ChangeCertificates" => {
                let mut client = CertificatesClient::new(self.channel.clone());
                let request = self.by(ChangeCertificatesRequest::default());
                client.change_certificates(request).await.map(drop)
            }
            "RunChecks" => {
                let mut client = DoctorClient::new(self.channel.clone());
                client
                    .run_checks(self.by(RunChecksRequest {}))
                    .await
                    .map(drop)
            }
            _ if what.contains("Source") || what == "RecordFileSync" => self.sources(what).await,
            "Hold an invitation" | "Take an invitation" => self.invitations(what).await,
            _ if what.starts_with("AddTimedMembers") => self.add_timed_members(what).await,
            _ if what.contains("Request") => self.membership_requests(what).await,
            _ if what.contains("Recei") || what.contains("Deliveries") || what == "TickOff" => {
                self.deliveries(what).await
            }
            _ if what.contains("Factors") => self.factors(what).await,
            "ListDormantAccounts" => {
                let request = self.by(quorid_api::proto::ListDormantAccountsRequest::default());
                accounts(&self.channel)
                    .list_dormant_accounts(request)
                    .await
                    .map(drop)
            }
            _ if what.contains("Logins") => self.logins(what).await,
            _ if what.ends_with("Invitations") => self.account_invitations(what).await,
            _ if what.contains("Token") || what.contains("PasswordLink") => self.tokens(what).await,
            _ if what.contains("Account") => self.change_accounts(what).await,
            _ if what.contains("Server")
                || what.contains("Leader")
                || what.to_lowercase().contains("cluster") =>
            {
                self.cluster(what).await
            }
            _ => self.change_groups(what).await,
        }
    }

    async fn site(&self, what: &str) -> Result<(), Status> {
        let mut client = SiteClient::new(self.channel.clone());
        if what == "GetSite" {
            return client.get_site(self.by(GetSiteRequest {})).await.map(drop);
        }
        let request = ChangeSiteRequest::default();
        client.change_site(self.by(request)).await.map(drop)
    }

    async fn save_provider(&self) -> Result<(), Status> {
        let request = SaveProviderRequest {
            settings: Some(ProviderSettings {
                name: "partner".to_owned(),
                ..ProviderSettings::default()
            }),
            client_secret: String::new(),
        };
        let mut client = ProvidersClient::new(self.channel.clone());
        client.save_provider(self.by(request)).await.map(drop)
    }

    async fn imports(&self, what: &str) -> Result<(), Status> {
        let mut client = ImportsClient::new(self.channel.clone());
        if what == "ImportCredentials" {
            let account = "accounts/login:nobody".to_owned();
            let request = ImportCredentialsRequest {
                person: Some(import_credentials_request::Person::Account(account)),
                ..ImportCredentialsRequest::default()
            };
            return client.import_credentials(self.by(request)).await.map(drop);
        }
        let request = ImportClientSecretRequest {
            account: "accounts/login:gitea".to_owned(),
            secret: format!("Jq4vX8mZ2tLw6RbN9cKd3HsY7fPg5AeU{}", self.number),
            ..ImportClientSecretRequest::default()
        };
        let imported = client.import_client_secret(self.by(request));
        imported.await.map(drop)
    }

    async fn sources(&self, what: &str) -> Result<(), Status> {
        use quorid_api::proto::{
            ListSourcesRequest, RecordFileSyncRequest, RemoveSourceRequest, SetSourceRequest,
            SourceSettings, SyncSourceRequest, sources_client::SourcesClient,
        };
        let mut client = SourcesClient::new(self.channel.clone());
        let name = "hr".to_owned();
        let answer = match what {
            "ListSources" => {
                client
                    .list_sources(self.by(ListSourcesRequest::default()))
                    .await
            }
            "SetSource" => {
                let settings = SourceSettings {
                    name,
                    ..Default::default()
                };
                let request = SetSourceRequest {
                    settings: Some(settings),
                    ..Default::default()
                };
                client.set_source(self.by(request)).await
            }
            "RecordFileSync" => {
                let request = RecordFileSyncRequest { name, run: None };
                client.record_file_sync(self.by(request)).await
            }
            "SyncSource" => {
                let request = SyncSourceRequest {
                    name,
                    ..Default::default()
                };
                client.sync_source(self.by(request)).await
            }
            _ => {
                client
                    .remove_source(self.by(RemoveSourceRequest { name }))
                    .await
            }
        };
        answer.map(drop)
    }

    async fn add_timed_members(&self, what: &str) -> Result<(), Status> {
        let group = if what.ends_with("role") {
            "readers"
        } else {
            "team"
        };
        let request = AddTimedMembersRequest {
            name: format!("groups/name:{group}"),
            add: vec!["accounts/login:rita".to_owned()],
            seconds: 3_600,
            ..AddTimedMembersRequest::default()
        };
        let mut client = GroupsClient::new(self.channel.clone());
        client.add_timed_members(self.by(request)).await.map(drop)
    }

    async fn membership_requests(&self, what: &str) -> Result<(), Status> {
        let group = if what.ends_with("role") {
            "readers"
        } else {
            "team"
        };
        let name = format!("groups/name:{group}");
        let mut client = GroupsClient::new(self.channel.clone());
        let result = match what {
            "ListMembershipRequests" => client
                .list_membership_requests(self.by(ListMembershipRequestsRequest::default()))
                .await
                .map(drop),
            "RequestMembership" => {
                let request = RequestMembershipRequest {
                    name,
                    ..Default::default()
                };
                client.request_membership(self.by(request)).await.map(drop)
            }
            "WithdrawRequest" => {
                let request = WithdrawRequestRequest {
                    name,
                    ..Default::default()
                };
                client.withdraw_request(self.by(request)).await.map(drop)
            }
            _ => {
                let request = AnswerRequestRequest {
                    name,
                    account: "accounts/login:otto".to_owned(),
                    ..Default::default()
                };
                client.answer_request(self.by(request)).await.map(drop)
            }
        };
        // No group takes requests here, which a caller learns only after the check of permissions.
        // For the table, that is a missing object.
        match result {
            Err(status) if status.message().starts_with("there is no such") => {
                Err(Status::not_found(status.message()))
            }
            result => result,
        }
    }

    async fn deliveries(&self, what: &str) -> Result<(), Status> {
        let mut client = DeliveriesClient::new(self.channel.clone());
        let (app, protocol) = ("accounts/login:hook".to_owned(), "webhook".to_owned());
        match what {
            "ListReceivers" => client
                .list_receivers(self.by(ListReceiversRequest { app }))
                .await
                .map(drop),
            "ControlReceiver" => {
                let control = Some(control_receiver_request::Control::Pause(()));
                let request = ControlReceiverRequest {
                    app,
                    protocol,
                    control,
                    ..ControlReceiverRequest::default()
                };
                client.control_receiver(self.by(request)).await.map(drop)
            }
            "TestReceiver" => {
                let app = "accounts/login:nobody".to_owned();
                client
                    .test_receiver(self.by(TestReceiverRequest { app, protocol }))
                    .await
                    .map(drop)
            }
            "PreviewDeliveries" => {
                let request = PreviewDeliveriesRequest {
                    app,
                    protocol,
                    ..PreviewDeliveriesRequest::default()
                };
                client.preview_deliveries(self.by(request)).await.map(drop)
            }
            "TickOff" => {
                let request = TickOffRequest {
                    account: "accounts/login:left".to_owned(),
                    app: "accounts/login:forum".to_owned(),
                    ..TickOffRequest::default()
                };
                client.tick_off(self.by(request)).await.map(drop)
            }
            _ => client
                .get_receipt(self.by(GetReceiptRequest {
                    account: app,
                    ..GetReceiptRequest::default()
                }))
                .await
                .map(drop),
        }
    }

    async fn factors(&self, what: &str) -> Result<(), Status> {
        let mut client = FactorsClient::new(self.channel.clone());
        let own = self.login.and_then(|login| login.split(':').next());
        let name = match (what, own) {
            ("ListFactors of oneself", Some(own)) => own,
            ("ResetFactors of somebody with a role", _) => "rita",
            _ => "otto",
        };
        let account = format!("accounts/login:{name}");
        if what.starts_with("List") {
            let request = ListFactorsRequest {
                account,
                read: None,
            };
            return client.list_factors(self.by(request)).await.map(drop);
        }
        let request = ResetFactorsRequest {
            account,
            ..ResetFactorsRequest::default()
        };
        client.reset_factors(self.by(request)).await.map(drop)
    }

    async fn reports(&self, what: &str) -> Result<(), Status> {
        let mut client = ReportsClient::new(self.channel.clone());
        let query = Some(AccessQuery {
            account: if what == "ListAccess" {
                ""
            } else {
                "accounts/login:otto"
            }
            .to_owned(),
            time: what.ends_with("past").then(|| prost_types::Timestamp {
                seconds: (SystemClock.now().0 / 1_000).cast_signed(),
                nanos: 999_000_000,
            }),
            ..AccessQuery::default()
        });
        match what {
            "PreviewAccess" => client
                .preview_access(self.by(Default::default()))
                .await
                .map(drop),
            "ListAccessChanges" => client
                .list_access_changes(self.by(ListAccessChangesRequest {
                    query,
                    since: Some(Default::default()),
                    ..ListAccessChangesRequest::default()
                }))
                .await
                .map(drop),
            _ => client
                .list_access(self.by(ListAccessRequest {
                    query,
                    ..ListAccessRequest::default()
                }))
                .await
                .map(drop),
        }
    }

    async fn logins(&self, what: &str) -> Result<(), Status> {
        let mut client = LoginsClient::new(self.channel.clone());
        let own = self.login.and_then(|login| login.split(':').next());
        let name = match (what, own) {
            ("CountLogins", _) => {
                let request = self.by(CountLoginsRequest {});
                return client.count_logins(request).await.map(drop);
            }
            ("ListLogins of oneself", Some(own)) => own,
            ("ListLogins of somebody with a role", _) => "rita",
            _ => "otto",
        };
        let request = ListLoginsRequest {
            account: format!("accounts/login:{name}"),
            read: None,
        };
        client.list_logins(self.by(request)).await.map(drop)
    }

    async fn account_invitations(&self, what: &str) -> Result<(), Status> {
        let mut client = AccountInvitationsClient::new(self.channel.clone());
        match what {
            "SendInvitations" => client
                .send_invitations(self.by(SendInvitationsRequest::default()))
                .await
                .map(drop),
            "CancelInvitations" => client
                .cancel_invitations(self.by(CancelInvitationsRequest::default()))
                .await
                .map(drop),
            _ => client
                .list_invitations(self.by(ListInvitationsRequest::default()))
                .await
                .map(drop),
        }
    }

    async fn tokens(&self, what: &str) -> Result<(), Status> {
        let mut client = TokensClient::new(self.channel.clone());
        let own = self.login.and_then(|login| login.split(':').next());
        let name = match (what, own) {
            ("ListTokens of oneself", Some(own)) => own,
            ("CreateToken for a person" | "CreatePasswordLink", _) => "otto",
            ("CreatePasswordLink for somebody with a role", _) => "rita",
            _ => "gitea",
        };
        let account = format!("accounts/login:{name}");
        match what {
            "CreateToken" | "CreateToken for a person" => {
                let request = CreateTokenRequest {
                    account,
                    ..CreateTokenRequest::default()
                };
                client.create_token(self.by(request)).await.map(drop)
            }
            "CreateToken as a client secret" => {
                let request = CreateTokenRequest {
                    account,
                    purpose: "client_secret".to_owned(),
                    ..CreateTokenRequest::default()
                };
                client.create_token(self.by(request)).await.map(drop)
            }
            "CreatePasswordLink" | "CreatePasswordLink for somebody with a role" => {
                let request = CreatePasswordLinkRequest {
                    account,
                    ..CreatePasswordLinkRequest::default()
                };
                let created = client.create_password_link(self.by(request));
                created.await.map(drop)
            }
            "RevokeTokens" => {
                let request = RevokeTokensRequest {
                    tokens: Some(revoke_tokens_request::Tokens::Account(account)),
                    ..RevokeTokensRequest::default()
                };
                client.revoke_tokens(self.by(request)).await.map(drop)
            }
            _ => {
                let request = ListTokensRequest {
                    account,
                    ..ListTokensRequest::default()
                };
                client.list_tokens(self.by(request)).await.map(drop)
            }
        }
    }

    async fn sso(&self, what: &str) -> Result<(), Status> {
        let mut client = SsoClient::new(self.channel.clone());
        match what {
            "GetSso" => client.get_sso(self.by(GetSsoRequest {})).await.map(drop),
            "ChangeSso" => {
                let request = ChangeSsoRequest {
                    issuer: "https://id.example.org".to_owned(),
                    name: Some(format!("Example {}", self.number)),
                    ..ChangeSsoRequest::default()
                };
                client.change_sso(self.by(request)).await.map(drop)
            }
            _ => {
                let request = PreviewClaimsRequest {
                    app: "accounts/login:gitea".to_owned(),
                    account: "accounts/login:xena".to_owned(),
                    ..PreviewClaimsRequest::default()
                };
                client.preview_claims(self.by(request)).await.map(drop)
            }
        }
    }

    async fn invitations(&self, what: &str) -> Result<(), Status> {
        let mut client = InvitationsClient::new(self.channel.clone());
        // Each caller uses a new invitation, because keeping an invitation open writes an audit log
        // line only the first time.
        let invitation_id = self.number.to_be_bytes().repeat(4);
        match what {
            "Hold an invitation" => {
                let request = HoldRequest {
                    invitation_id,
                    ..HoldRequest::default()
                };
                client.hold(self.by(request)).await.map(drop)
            }
            _ => {
                let request = TakeRequest {
                    invitation_id,
                    request: Vec::new(),
                };
                client.take(self.by(request)).await.map(drop)
            }
        }
    }

    async fn read_accounts(&self, what: &str) -> Result<(), Status> {
        let name = "accounts/login:otto".to_owned();
        match what {
            "GetAccount" => {
                let request = GetAccountRequest {
                    name,
                    ..GetAccountRequest::default()
                };
                self.ask(Asked::GetAccount(request)).await
            }
            "CheckPassword" => {
                let name = "accounts/login:mona".to_owned();
                let request = CheckPasswordRequest {
                    name,
                    password: "secret".to_owned(),
                    read: None,
                };
                self.ask(Asked::CheckPassword(request)).await
            }
            _ => {
                let request = ListAccountsRequest {
                    page_size: 1,
                    ..ListAccountsRequest::default()
                };
                self.ask(Asked::ListAccounts(request)).await
            }
        }
    }

    async fn change_accounts(&self, what: &str) -> Result<(), Status> {
        let named = |name: &str| {
            Some(Account {
                name: format!("accounts/login:{name}"),
                ..Account::default()
            })
        };
        let title = edit("title", &self.number.to_string());
        let change = match what {
            "CreateAccount" => {
                let request = new_user(&format!("new{}", self.number), "secret");
                return self.ask(Asked::CreateAccount(request)).await;
            }
            "DeleteAccount" => {
                let request = DeleteAccountRequest {
                    name: format!("accounts/login:doomed{}", self.number),
                    ..DeleteAccountRequest::default()
                };
                return self.ask(Asked::DeleteAccount(request)).await;
            }
            "UpdateAccount a password" => UpdateAccountRequest {
                account: named("otto"),
                new_password: format!("secret{}", self.number),
                ..UpdateAccountRequest::default()
            },
            "UpdateAccount" => UpdateAccountRequest {
                account: named("otto"),
                edits: title,
                ..UpdateAccountRequest::default()
            },
            _ => UpdateAccountRequest {
                account: named("rita"),
                edits: title,
                ..UpdateAccountRequest::default()
            },
        };
        self.ask(Asked::UpdateAccount(change)).await
    }

    async fn read_groups(&self, what: &str) -> Result<(), Status> {
        let mut client = GroupsClient::new(self.channel.clone());
        let name = "groups/name:team".to_owned();
        match what {
            "GetGroup" => {
                let request = GetGroupRequest {
                    name,
                    ..GetGroupRequest::default()
                };
                self.ask(Asked::GetGroup(request)).await
            }
            "ListMembers" => {
                let request = ListMembersRequest {
                    name,
                    ..ListMembersRequest::default()
                };
                client.list_members(self.by(request)).await.map(drop)
            }
            "ListMemberships" => {
                let request = ListMembershipsRequest {
                    groups: vec![name],
                    ..ListMembershipsRequest::default()
                };
                let mut client = BulkClient::new(self.channel.clone());
                client.list_memberships(self.by(request)).await.map(drop)
            }
            _ => {
                let request = ListGroupsRequest::default();
                client.list_groups(self.by(request)).await.map(drop)
            }
        }
    }

    async fn changes(&self, what: &str) -> Result<(), Status> {
        let mut client = ChangesClient::new(self.channel.clone());
        let own = self.login.and_then(|login| login.split(':').next());
        let name = match (what, own) {
            ("ListHistory of oneself", Some(own)) => own,
            _ => "otto",
        };
        match what {
            "ListChanges" => {
                let request = ListChangesRequest::default();
                client.list_changes(self.by(request)).await.map(drop)
            }
            "GetChange" => {
                let request = GetChangeRequest {
                    revision: 1,
                    read: None,
                };
                client.get_change(self.by(request)).await.map(drop)
            }
            "RevertChange" => {
                let request = RevertChangeRequest {
                    revision: 99_999,
                    request_id: String::new(),
                };
                client.revert_change(self.by(request)).await.map(drop)
            }
            "WatchChanges" => {
                let request = WatchChangesRequest::default();
                client.watch_changes(self.by(request)).await.map(drop)
            }
            _ => {
                let request = ListHistoryRequest {
                    name: format!("accounts/login:{name}"),
                    ..ListHistoryRequest::default()
                };
                client.list_history(self.by(request)).await.map(drop)
            }
        }
    }

    async fn deleted(&self, what: &str) -> Result<(), Status> {
        let mut client = DeletedClient::new(self.channel.clone());
        let name = |of: &str| format!("accounts/login:{of}{}", self.number);
        match what {
            "ListDeleted" => {
                let request = ListDeletedRequest::default();
                client.list_deleted(self.by(request)).await.map(drop)
            }
            "ListReservedNames" => {
                let request = ListReservedNamesRequest::default();
                client.list_reserved_names(self.by(request)).await.map(drop)
            }
            "Purge" => {
                let request = PurgeRequest {
                    name: name("purged"),
                    request_id: String::new(),
                };
                client.purge(self.by(request)).await.map(drop)
            }
            "FreeName" => {
                let request = FreeNameRequest {
                    login_name: format!("former{}", self.number),
                    request_id: String::new(),
                };
                client.free_name(self.by(request)).await.map(drop)
            }
            _ => {
                let of = match what {
                    "Restore" => "gone",
                    _ => "reader",
                };
                let request = RestoreRequest {
                    name: name(of),
                    request_id: String::new(),
                };
                client.restore(self.by(request)).await.map(drop)
            }
        }
    }

    async fn change_groups(&self, what: &str) -> Result<(), Status> {
        let new = format!("new {}", self.number);
        let described = |name: &str| UpdateGroupRequest {
            name: format!("groups/name:{name}"),
            edits: edit("description", &new),
            ..UpdateGroupRequest::default()
        };
        let member = format!("doomed{}", self.number);
        match what {
            "CreateGroup" => self.ask(Asked::CreateGroup(group(&new, None))).await,
            "CreateGroup with a role" => {
                let request = group(&format!("{new} role"), Some("reader"));
                self.ask(Asked::CreateGroup(request)).await
            }
            "UpdateGroup" => self.ask(Asked::UpdateGroup(described("team"))).await,
            "UpdateGroup that has a role" => {
                self.ask(Asked::UpdateGroup(described("readers"))).await
            }
            "ChangeMembers" => self.ask(Asked::ChangeMembers(join("team", &member))).await,
            "DeleteGroup" => {
                let request = DeleteGroupRequest {
                    name: format!("groups/name:doomed{}", self.number),
                    ..DeleteGroupRequest::default()
                };
                return self.ask(Asked::DeleteGroup(request)).await;
            }
            _ => {
                self.ask(Asked::ChangeMembers(join("readers", &member)))
                    .await
            }
        }
        .map(drop)
    }

    /// Makes a gRPC call about the cluster. Membership changes name a server that does not exist,
    /// so allowed ones fail after the authorization.
    async fn cluster(&self, what: &str) -> Result<(), Status> {
        let mut client = cluster(&self.channel);
        let server_name = "n9".to_owned();
        match what {
            "GetCluster" => client
                .get_cluster(self.by(GetClusterRequest {}))
                .await
                .map(drop),
            "WatchCluster" => client
                .watch_cluster(self.by(WatchClusterRequest {}))
                .await
                .map(drop),
            "AddServer" => {
                let request = AddServerRequest {
                    server_name: "n1".to_owned(),
                    client_address: "127.0.0.1:1".to_owned(),
                    peer_address: "127.0.0.1:2".to_owned(),
                    learner: false,
                };
                client.add_server(self.by(request)).await.map(drop)
            }
            "GetSettings of the cluster" => client
                .get_settings(self.by(GetSettingsRequest {}))
                .await
                .map(drop),
            "ChangeSettings of the cluster" => {
                let request = ChangeSettingsRequest {
                    changes: vec![SettingChange {
                        name: "history".to_owned(),
                        value: None,
                    }],
                    request_id: String::new(),
                };
                client.change_settings(self.by(request)).await.map(drop)
            }
            "RemoveServer" => {
                let request = RemoveServerRequest { server_name };
                client.remove_server(self.by(request)).await.map(drop)
            }
            "ReplaceServer" => {
                let request = ReplaceServerRequest {
                    server_name,
                    ..ReplaceServerRequest::default()
                };
                client.replace_server(self.by(request)).await.map(drop)
            }
            "MoveServer" => {
                let request = MoveServerRequest {
                    server_name,
                    ..MoveServerRequest::default()
                };
                client.move_server(self.by(request)).await.map(drop)
            }
            "TransferLeadership" => {
                let request = TransferLeadershipRequest { server_name };
                client.transfer_leadership(self.by(request)).await.map(drop)
            }
            "RevokeCertificates of the cluster" => {
                let holder = revocation::Holder::Operator("nobody".to_owned());
                let request = RevokeCertificatesRequest {
                    revocation: Some(Revocation {
                        holder: Some(holder),
                        issued_until_ms: 0,
                    }),
                    request_id: String::new(),
                };
                client.revoke_certificates(self.by(request)).await.map(drop)
            }
            "ListRevocations of the cluster" => client
                .list_revocations(self.by(ListRevocationsRequest {}))
                .await
                .map(drop),
            "RaiseLevel of the Cluster" => {
                let request = RaiseLevelRequest { level: 0 };
                client.raise_level(self.by(request)).await.map(drop)
            }
            "Backup" => {
                let request = BackupRequest::default();
                client.backup(self.by(request)).await.map(drop)
            }
            _ => {
                let request = GetServerRequest {
                    digest: what == "GetServer with the digest",
                    min_revision: 0,
                };
                client.get_server(self.by(request)).await.map(drop)
            }
        }
    }
}

/// Converts a request for an `Exchange` stream into a `Validate` request (a dry run) for the same
/// change.
pub(crate) fn validation(asked: Asked) -> ValidateRequest {
    ValidateRequest {
        request: Some(match asked {
            Asked::CreateAccount(request) => Change::CreateAccount(request),
            Asked::UpdateAccount(request) => Change::UpdateAccount(request),
            Asked::DeleteAccount(request) => Change::DeleteAccount(request),
            Asked::CreateGroup(request) => Change::CreateGroup(request),
            Asked::UpdateGroup(request) => Change::UpdateGroup(request),
            Asked::DeleteGroup(request) => Change::DeleteGroup(request),
            Asked::ChangeMembers(request) => Change::ChangeMembers(request),
            Asked::GetAccount(_)
            | Asked::ListAccounts(_)
            | Asked::CheckPassword(_)
            | Asked::GetGroup(_) => panic!("a request to read changes nothing"),
        }),
    }
}
