//! The calls of the API. The type of a request identifies its call.

use std::any::Any;

use futures_util::future::BoxFuture;
use prost::Message as _;
use tokio::time::Instant;
use tonic::{Request, Response, Status, Streaming};

use crate::{
    connection::Http2Connection,
    failure::CallTryFailure,
    proto::{
        self, account_invitations_client::AccountInvitationsClient as AccountInvitations,
        accounts_client::AccountsClient as Accounts,
        certificates_client::CertificatesClient as Certificates,
        changes_client::ChangesClient as Changes, cluster_client::ClusterClient as Cluster,
        deleted_client::DeletedClient as Deleted,
        deliveries_client::DeliveriesClient as Deliveries, doctor_client::DoctorClient as Doctor,
        exchange_request::Request as Asked, exchange_response::Answer,
        factors_client::FactorsClient as Factors, groups_client::GroupsClient as Groups,
        imports_client::ImportsClient as Imports,
        invitations_client::InvitationsClient as Invitations,
        logins_client::LoginsClient as Logins, mail_client::MailClient as Mail,
        providers_client::ProvidersClient as Providers, reports_client::ReportsClient as Reports,
        requests_client::RequestsClient as Requests, schema_client::SchemaClient as Schema,
        site_client::SiteClient as Site, sources_client::SourcesClient as Sources,
        sso_client::SsoClient as Sso, tokens_client::TokensClient as Tokens,
        validate_request::Request as Change, validate_response::Result as Validated,
    },
    session::revision_in,
};

/// Maximum size of a request on the request stream, in bytes. A server ends the stream if a message
/// exceeds 64 KiB, but refuses only the call if the request is sent separately. The difference
/// leaves room for the message that contains the request.
const STREAM_REQUEST_BYTES_MAX: usize = 60 * 1024;

/// Maximum page size of `ListAccounts` on the stream `Requests/Exchange`, which many requests
/// share. The client fetches larger pages by separate gRPC calls.
pub const SHORT_PAGE: i32 = 16;

/// Request type of an API call with a single response.
pub(crate) trait UnaryRpcRequest: Clone + Send + Sync {
    /// Type of the response to this request.
    type Answer: Send + 'static;
    /// Name of the API method, for logs.
    const NAME: &'static str;

    /// Sends the request and waits for the response until the time limit. Dropping the future
    /// cancels the request at the server.
    fn ask(
        self,
        via: Http2Connection,
        until: Instant,
    ) -> impl Future<Output = RpcResponseWithRevision<Self::Answer>> + Send;
}

/// A request without its type, so that the retry loop is compiled once and not for each call of the
/// API.
pub(crate) trait AnyRequest: Sync {
    fn name(&self) -> &'static str;

    /// Whether the client must learn the server's revision before it sends the request.
    fn needs_revision(&self) -> bool {
        false
    }

    /// Sends a copy of the request by [`UnaryRpcRequest::ask`].
    fn send(
        &self,
        via: Http2Connection,
        until: Instant,
    ) -> BoxFuture<'_, RpcResponseWithRevision<AnyAnswer>>;
}

/// The [`UnaryRpcRequest::Answer`] of an [`AnyRequest`].
pub(crate) type AnyAnswer = Box<dyn Any + Send>;

impl<R: UnaryRpcRequest> AnyRequest for R {
    fn name(&self) -> &'static str {
        R::NAME
    }

    fn send(
        &self,
        via: Http2Connection,
        until: Instant,
    ) -> BoxFuture<'_, RpcResponseWithRevision<AnyAnswer>> {
        Box::pin(async move { self.clone().ask(via, until).await.boxed() })
    }
}

/// Response of a server, with the revision of the directory.
pub(crate) struct RpcResponseWithRevision<T> {
    /// Revision of the directory from which the response was made; `None` if the server sent no
    /// revision.
    pub(crate) revision: Option<u64>,
    pub(crate) result: Result<T, CallTryFailure>,
}

impl<T: Send + 'static> RpcResponseWithRevision<T> {
    pub(crate) fn boxed(self) -> RpcResponseWithRevision<AnyAnswer> {
        RpcResponseWithRevision {
            revision: self.revision,
            result: self.result.map(|answer| Box::new(answer) as AnyAnswer),
        }
    }
}

impl<T> From<Result<Response<T>, Status>> for RpcResponseWithRevision<T> {
    fn from(answered: Result<Response<T>, Status>) -> Self {
        match answered {
            Ok(answer) => Self {
                revision: revision_in(answer.metadata()),
                result: Ok(answer.into_inner()),
            },
            Err(status) => Self {
                revision: revision_in(status.metadata()),
                result: Err(status.into()),
            },
        }
    }
}

fn with_timeout<R>(request: R, until: Instant) -> Request<R> {
    let mut request = Request::new(request);
    request.set_timeout(until.saturating_duration_since(Instant::now()));
    request
}

/// Request type of a call that can use the request stream of a connection.
pub(crate) trait MultiplexableRpcRequest: UnaryRpcRequest {
    /// Whether this request and its response are short enough for the request stream.
    fn fits_stream(&self) -> bool;

    fn on_stream(self) -> Asked;

    /// Extracts the response to this type of request; `None` if it has another type.
    fn answer(answer: Answer) -> Option<Self::Answer>;

    /// Sends the request as a separate gRPC call.
    fn call(
        self,
        via: Http2Connection,
        until: Instant,
    ) -> impl Future<Output = RpcResponseWithRevision<Self::Answer>> + Send;
}

/// Sends a request on the request stream of the connection, or as a separate call if it does
/// not fit.
async fn send_on_stream<R: MultiplexableRpcRequest>(
    request: R,
    via: Http2Connection,
    until: Instant,
) -> RpcResponseWithRevision<R::Answer> {
    if !request.fits_stream() {
        return request.call(via, until).await;
    }
    let response = match via.request_stream().ask(request.on_stream(), until).await {
        Ok(response) => response,
        Err(failure) => {
            return RpcResponseWithRevision {
                revision: None,
                result: Err(failure),
            };
        }
    };
    let answer = response.answer.map(|answer| answer.and_then(R::answer));
    RpcResponseWithRevision {
        revision: Some(response.revision),
        result: match answer {
            Ok(Some(answer)) => Ok(answer),
            Ok(None) => {
                Err(Status::internal("the server responded to a different type of request").into())
            }
            Err(status) => Err(status.into()),
        },
    }
}

/// Request type of a call that changes data and has a request id.
pub(crate) trait WriteRpcRequest: UnaryRpcRequest<Answer: Default> {
    /// The field of the request that contains its request id.
    fn request_id(&mut self) -> &mut String;

    /// Returns the request for a dry run of this change. `None` if the change has no dry run.
    fn validation(&self) -> Option<Change> {
        None
    }

    /// Extracts the response to this type of request from the result of a dry run. `None` if the
    /// result belongs to another type of request.
    fn validated(_: Validated) -> Option<Self::Answer> {
        None
    }
}

/// Maximum size of one message in a backup stream, in bytes. A message contains a few rows, and one
/// row can be as long as a request.
const BACKUP_PART_BYTES_MAX: usize = 32 << 20;

impl UnaryRpcRequest for proto::BackupRequest {
    type Answer = Streaming<proto::BackupPart>;
    const NAME: &'static str = "backup";

    /// Requests a backup without a time limit for the server, because the whole stream may take
    /// long. The caller limits the time until the response begins.
    async fn ask(self, via: Http2Connection, _: Instant) -> RpcResponseWithRevision<Self::Answer> {
        let mut client = Cluster::new(via).max_decoding_message_size(BACKUP_PART_BYTES_MAX);
        client.backup(self).await.into()
    }
}

/// Defines API calls that never use the request stream, because they are rare or have long
/// responses.
macro_rules! rpcs {
    ($($client:ident.$method:ident($request:ident) -> $answer:ty;)*) => {$(
        impl UnaryRpcRequest for proto::$request {
            type Answer = $answer;
            const NAME: &'static str = stringify!($method);

            async fn ask(self, via: Http2Connection, until: Instant) -> RpcResponseWithRevision<$answer> {
                $client::new(via).$method(with_timeout(self, until)).await.into()
            }
        }
    )*};
}

/// Defines API calls that use the request stream if `fits_stream` returns true for the request.
macro_rules! exchanged {
    ($($client:ident.$method:ident($request:ident) -> $answer:ty: $asked:ident, $answered:ident, $fits_stream:expr;)*) => {$(
        impl UnaryRpcRequest for proto::$request {
            type Answer = $answer;
            const NAME: &'static str = stringify!($method);

            async fn ask(self, via: Http2Connection, until: Instant) -> RpcResponseWithRevision<$answer> {
                send_on_stream(self, via, until).await
            }
        }

        impl MultiplexableRpcRequest for proto::$request {
            fn fits_stream(&self) -> bool {
                let fits: fn(&Self) -> bool = $fits_stream;
                fits(self) && self.encoded_len() <= STREAM_REQUEST_BYTES_MAX
            }

            fn on_stream(self) -> Asked {
                Asked::$asked(self)
            }

            fn answer(answer: Answer) -> Option<$answer> {
                match answer {
                    Answer::$answered(answer) => Some(answer),
                    _ => None,
                }
            }

            async fn call(self, via: Http2Connection, until: Instant) -> RpcResponseWithRevision<$answer> {
                $client::new(via).$method(with_timeout(self, until)).await.into()
            }
        }
    )*};
}

/// Allows the request stream for every request of a type, because its responses are always short.
fn always<T>(_: &T) -> bool {
    true
}

/// Allows the request stream only for lists with a short page, because a long response delays all
/// others on the stream.
fn has_short_page(request: &proto::ListAccountsRequest) -> bool {
    (1..=SHORT_PAGE).contains(&request.page_size)
}

exchanged! {
    Accounts.list_accounts(ListAccountsRequest) -> proto::ListAccountsResponse: ListAccounts, Accounts, has_short_page;
    Accounts.get_account(GetAccountRequest) -> proto::Account: GetAccount, Account, always;
    Accounts.create_account(CreateAccountRequest) -> proto::Account: CreateAccount, Account, always;
    Accounts.update_account(UpdateAccountRequest) -> proto::Account: UpdateAccount, Account, always;
    Accounts.delete_account(DeleteAccountRequest) -> (): DeleteAccount, Deleted, always;
    Accounts.check_password(CheckPasswordRequest) -> proto::Account: CheckPassword, Account, always;
    Groups.get_group(GetGroupRequest) -> proto::Group: GetGroup, Group, always;
    Groups.create_group(CreateGroupRequest) -> proto::Group: CreateGroup, Group, always;
    Groups.update_group(UpdateGroupRequest) -> proto::Group: UpdateGroup, Group, always;
    Groups.delete_group(DeleteGroupRequest) -> (): DeleteGroup, Deleted, always;
    Groups.change_members(ChangeMembersRequest) -> proto::Group: ChangeMembers, Group, always;
}

rpcs! {
    Requests.validate(ValidateRequest) -> proto::ValidateResponse;
    Groups.list_groups(ListGroupsRequest) -> proto::ListGroupsResponse;
    Groups.list_members(ListMembersRequest) -> proto::ListMembersResponse;
    Groups.add_timed_members(AddTimedMembersRequest) -> proto::Group;
    Groups.request_membership(RequestMembershipRequest) -> ();
    Groups.withdraw_request(WithdrawRequestRequest) -> ();
    Groups.answer_request(AnswerRequestRequest) -> ();
    Groups.list_membership_requests(ListMembershipRequestsRequest) -> proto::ListMembershipRequestsResponse;
    Deliveries.list_receivers(ListReceiversRequest) -> proto::ListReceiversResponse;
    Deliveries.control_receiver(ControlReceiverRequest) -> proto::Receiver;
    Deliveries.test_receiver(TestReceiverRequest) -> proto::TestReceiverResponse;
    Deliveries.preview_deliveries(PreviewDeliveriesRequest) -> proto::PreviewDeliveriesResponse;
    Deliveries.get_receipt(GetReceiptRequest) -> proto::Receipt;
    Deliveries.tick_off(TickOffRequest) -> proto::Receipt;
    Accounts.list_dormant_accounts(ListDormantAccountsRequest) -> proto::ListDormantAccountsResponse;
    Schema.list_attributes(ListAttributesRequest) -> proto::ListAttributesResponse;
    Schema.add_attribute(AddAttributeRequest) -> proto::AttributeDefinition;
    Imports.import_credentials(ImportCredentialsRequest) -> proto::Account;
    Imports.import_client_secret(ImportClientSecretRequest) -> ();
    Providers.list_providers(ListProvidersRequest) -> proto::ListProvidersResponse;
    Providers.save_provider(SaveProviderRequest) -> proto::Provider;
    Providers.test_provider(TestProviderRequest) -> proto::TestProviderResponse;
    Providers.list_provider_links(ListProviderLinksRequest) -> proto::ListProviderLinksResponse;
    Providers.remove_provider_link(RemoveProviderLinkRequest) -> proto::ListProviderLinksResponse;
    Site.get_site(GetSiteRequest) -> proto::SiteSettings;
    Site.change_site(ChangeSiteRequest) -> proto::SiteSettings;
    Certificates.get_certificates(GetCertificatesRequest) -> proto::CertificateStatus;
    Certificates.change_certificates(ChangeCertificatesRequest) -> proto::CertificateStatus;
    Doctor.run_checks(RunChecksRequest) -> proto::RunChecksResponse;
    Sources.list_sources(ListSourcesRequest) -> proto::SourceList;
    Sources.set_source(SetSourceRequest) -> proto::SourceList;
    Sources.remove_source(RemoveSourceRequest) -> proto::SourceList;
    Sources.sync_source(SyncSourceRequest) -> proto::SourceList;
    Sources.record_file_sync(RecordFileSyncRequest) -> proto::SourceList;
    Sso.get_sso(GetSsoRequest) -> proto::SsoConfiguration;
    Sso.change_sso(ChangeSsoRequest) -> proto::SsoConfiguration;
    Sso.preview_claims(PreviewClaimsRequest) -> proto::ClaimsPreview;
    Tokens.create_token(CreateTokenRequest) -> proto::CreateTokenResponse;
    Tokens.create_password_link(CreatePasswordLinkRequest) -> proto::CreatePasswordLinkResponse;
    Tokens.list_tokens(ListTokensRequest) -> proto::ListTokensResponse;
    Tokens.revoke_tokens(RevokeTokensRequest) -> ();
    Factors.list_factors(ListFactorsRequest) -> proto::ListFactorsResponse;
    Factors.reset_factors(ResetFactorsRequest) -> proto::ResetFactorsResponse;
    Reports.list_access(ListAccessRequest) -> proto::ListAccessResponse;
    Reports.list_access_changes(ListAccessChangesRequest) -> proto::ListAccessChangesResponse;
    Reports.preview_access(PreviewAccessRequest) -> proto::AccessEffects;
    Logins.list_logins(ListLoginsRequest) -> proto::ListLoginsResponse;
    Logins.list_all_logins(ListAllLoginsRequest) -> proto::ListAllLoginsResponse;
    Logins.count_logins(CountLoginsRequest) -> proto::CountLoginsResponse;
    AccountInvitations.send_invitations(SendInvitationsRequest) -> proto::InvitationResults;
    AccountInvitations.cancel_invitations(CancelInvitationsRequest) -> proto::InvitationResults;
    AccountInvitations.list_invitations(ListInvitationsRequest) -> proto::ListInvitationsResponse;
    Changes.list_changes(ListChangesRequest) -> proto::ListChangesResponse;
    Changes.get_change(GetChangeRequest) -> proto::Change;
    Changes.revert_change(RevertChangeRequest) -> proto::Change;
    Changes.list_history(ListHistoryRequest) -> proto::ListHistoryResponse;
    Deleted.list_deleted(ListDeletedRequest) -> proto::ListDeletedResponse;
    Deleted.restore(RestoreRequest) -> proto::RestoreResponse;
    Deleted.purge(PurgeRequest) -> ();
    Deleted.list_reserved_names(ListReservedNamesRequest) -> proto::ListReservedNamesResponse;
    Deleted.free_name(FreeNameRequest) -> ();
    Cluster.get_cluster(GetClusterRequest) -> proto::ClusterView;
    Cluster.get_server(GetServerRequest) -> proto::ServerStatus;
    Cluster.add_server(AddServerRequest) -> proto::ClusterView;
    Cluster.remove_server(RemoveServerRequest) -> proto::ClusterView;
    Cluster.replace_server(ReplaceServerRequest) -> proto::ClusterView;
    Cluster.move_server(MoveServerRequest) -> proto::ClusterView;
    Cluster.transfer_leadership(TransferLeadershipRequest) -> proto::ClusterView;
    Cluster.get_settings(GetSettingsRequest) -> proto::Settings;
    Cluster.change_settings(ChangeSettingsRequest) -> proto::Settings;
    Cluster.revoke_certificates(RevokeCertificatesRequest) -> proto::Revocations;
    Cluster.list_revocations(ListRevocationsRequest) -> proto::Revocations;
    Cluster.raise_level(RaiseLevelRequest) -> proto::RaiseLevelResponse;
    Mail.send_test_mail(SendTestMailRequest) -> proto::SendTestMailResponse;
    Invitations.hold(HoldRequest) -> proto::HoldResponse;
    Invitations.take(TakeRequest) -> proto::TakeResponse;
}

macro_rules! changes {
    ($($request:ident $(: $change:ident -> $validated:ident)?,)*) => {$(
        impl WriteRpcRequest for proto::$request {
            fn request_id(&mut self) -> &mut String {
                &mut self.request_id
            }

            $(
                fn validation(&self) -> Option<Change> {
                    Some(Change::$change(self.clone()))
                }

                fn validated(result: Validated) -> Option<Self::Answer> {
                    match result {
                        Validated::$validated(answer) => Some(answer),
                        _ => None,
                    }
                }
            )?
        }
    )*};
}

changes! {
    CreateAccountRequest: CreateAccount -> Account,
    UpdateAccountRequest: UpdateAccount -> Account,
    DeleteAccountRequest: DeleteAccount -> Deleted,
    CreateGroupRequest: CreateGroup -> Group,
    UpdateGroupRequest: UpdateGroup -> Group,
    DeleteGroupRequest: DeleteGroup -> Deleted,
    ChangeMembersRequest: ChangeMembers -> Group,
    AddTimedMembersRequest: AddTimedMembers -> Group,
    RequestMembershipRequest,
    WithdrawRequestRequest,
    AnswerRequestRequest,
    ControlReceiverRequest,
    TickOffRequest,
    ImportCredentialsRequest,
    ResetFactorsRequest: ResetFactors -> FactorsReset,
    SendInvitationsRequest: SendInvitations -> Invitations,
    CancelInvitationsRequest: CancelInvitations -> Invitations,
    AddAttributeRequest,
    RevertChangeRequest,
    RestoreRequest,
    PurgeRequest,
    FreeNameRequest,
    ChangeSettingsRequest,
    RevokeCertificatesRequest,
    CreateTokenRequest,
    CreatePasswordLinkRequest,
    RevokeTokensRequest,
}
