//! gRPC service `quorid.v1.Cluster`: status and membership of the Raft cluster, settings,
//! certificate revocations and backups.

use std::sync::Arc;

use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use quorid_api::proto::{
    self, AddServerRequest, BackupPart, BackupRequest, ChangeSettingsRequest, ClusterView,
    GetClusterRequest, GetServerRequest, GetSettingsRequest, ListRevocationsRequest,
    ListServersRequest, ListServersResponse, MoveServerRequest, RaiseLevelRequest,
    RaiseLevelResponse, RemoveServerRequest, ReplaceServerRequest, Revocations,
    RevokeCertificatesRequest, ServerStatus, Settings, TransferLeadershipRequest, revocation,
};
use quorid_directory::{
    CommonName, DirectorySetting, FeatureLevel, HolderName, Revision, SettingChange,
    SettingValueUnit, Time,
};
use quorid_frontend::{Frontend, servers::view};
use quorid_net::{
    named_server::{NamedServer, NamedServerError, check_name, check_reachable},
    ports::ShutdownPhase,
};
use quorid_service::{
    AtRevision, ObservedCluster, RevocationTimesByHolder, ServerReplacementRequest,
};
use tokio::sync::watch;
use tonic::{Request, Response, Status};

use crate::{
    call::{Call, CallResult, ResponseStream, answer, caller},
    convert,
    site::backup_stream,
    status,
    status::RequestError,
};

/// Streams the members and the leader of the cluster. Like `GetCluster`, it needs no login.
/// Streams this server's view of the cluster, whenever it changes.
pub fn watch_cluster(frontend: &Frontend) -> ResponseStream<ClusterView> {
    let watch = ClusterWatch {
        cluster: frontend.service.cluster().watch(),
        phase: frontend.phase.clone(),
        last_view: None,
    };
    Box::pin(stream::unfold(Some(watch), next_view))
}

/// Streams a backup.
pub async fn backup(
    frontend: &Frontend,
    request: Request<BackupRequest>,
) -> Result<Response<ResponseStream<BackupPart>>, Status> {
    let caller = caller(&request)?;
    let request = request.into_inner();
    let min_revision = Revision(request.min_revision);
    let cluster = frontend.service.cluster();
    let backup = cluster.backup(&caller, min_revision, request.with_cluster_secret);
    let backup = backup.await.map_err(status::to_status)?;
    let revision = backup.metadata.revision;
    // End the stream if the client stops reading the backup for several minutes.
    let stalled = Box::pin(backup.stalled());
    let parts = backup_stream::parts(backup).map_err(|fault| status::to_status(fault.into()));
    Ok(answer(Box::pin(parts.take_until(stalled)), revision))
}

impl Call<'_> {
    pub(crate) async fn get_cluster(self, _: GetClusterRequest) -> CallResult<ClusterView> {
        let cluster = Arc::clone(&self.service.cluster().watch().borrow());
        self.at_current_revision(view(&cluster))
    }

    pub(crate) async fn get_server(self, request: GetServerRequest) -> CallResult<ServerStatus> {
        let min_revision = Revision(request.min_revision);
        let cluster = self.service.cluster();
        let report = cluster
            .report(self.caller, request.digest, min_revision)
            .await?;
        let value = self.frontend.status(report);
        Ok(AtRevision {
            revision: Revision(value.applied_index),
            value,
        })
    }

    pub(crate) async fn list_servers(
        self,
        _: ListServersRequest,
    ) -> CallResult<ListServersResponse> {
        self.service
            .certificates()
            .authorize_checks(self.caller)
            .await?;
        let report = self.frontend.all_servers().await?;
        let cluster = view(&report.cluster);
        let servers = cluster.servers.into_iter().zip(&report.members);
        let servers = servers.map(|(server, member)| {
            let report = member.status_report.as_ref();
            proto::ServerReport {
                server: Some(server),
                status: report.ok().map(|report| report.status.clone()),
                error: report.err().cloned().unwrap_or_default(),
            }
        });
        let leader = report.cluster.leader_member();
        self.at_current_revision(ListServersResponse {
            cluster_id: cluster.cluster_id,
            leader: leader
                .map(|leader| leader.server.name.clone())
                .unwrap_or_default(),
            servers: servers.collect(),
        })
    }

    pub(crate) async fn add_server(self, request: AddServerRequest) -> CallResult<ClusterView> {
        let server = NamedServer {
            name: checked_field("server_name", request.server_name, check_name)?,
            client_address: checked_field(
                "client_address",
                request.client_address,
                check_reachable,
            )?,
            peer_address: checked_field("peer_address", request.peer_address, check_reachable)?,
        };
        let cluster = self.service.cluster();
        let cluster = cluster
            .add_server(self.caller, server, request.learner)
            .await?;
        self.at_current_revision(view(&cluster))
    }

    pub(crate) async fn remove_server(
        self,
        request: RemoveServerRequest,
    ) -> CallResult<ClusterView> {
        let name = required_field("server_name", request.server_name)?;
        let cluster = self.service.cluster();
        let cluster = cluster.remove_server(self.caller, &name).await?;
        self.at_current_revision(view(&cluster))
    }

    pub(crate) async fn replace_server(
        self,
        request: ReplaceServerRequest,
    ) -> CallResult<ClusterView> {
        let replacement = ServerReplacementRequest {
            lost: required_field("server_name", request.server_name)?,
            name: optional_field("new_server_name", request.new_server_name, check_name)?,
            client_address: optional_field(
                "client_address",
                request.client_address,
                check_reachable,
            )?,
            peer_address: optional_field("peer_address", request.peer_address, check_reachable)?,
        };
        let cluster = self.service.cluster();
        let cluster = cluster.replace_server(self.caller, replacement).await?;
        self.at_current_revision(view(&cluster))
    }

    pub(crate) async fn move_server(self, request: MoveServerRequest) -> CallResult<ClusterView> {
        let name = required_field("server_name", request.server_name)?;
        let client = optional_field("client_address", request.client_address, check_reachable)?;
        let peers = optional_field("peer_address", request.peer_address, check_reachable)?;
        let cluster = self.service.cluster();
        let cluster = cluster
            .move_server(self.caller, &name, client, peers)
            .await?;
        self.at_current_revision(view(&cluster))
    }

    pub(crate) async fn transfer_leadership(
        self,
        request: TransferLeadershipRequest,
    ) -> CallResult<ClusterView> {
        let name = request.server_name;
        let to = (!name.is_empty()).then_some(name.as_str());
        let cluster = self.service.cluster();
        let cluster = cluster.transfer_leadership(self.caller, to).await?;
        self.at_current_revision(view(&cluster))
    }

    pub(crate) async fn get_settings(self, _: GetSettingsRequest) -> CallResult<Settings> {
        let found = self.service.cluster().settings(self.caller).await?;
        Ok(found.map(|values| settings(&values)))
    }

    pub(crate) async fn change_settings(
        self,
        request: ChangeSettingsRequest,
    ) -> CallResult<Settings> {
        let changes = setting_changes(&request.changes)?;
        let id = convert::request_id(&request.request_id)?;
        let changed = self
            .service
            .cluster()
            .change_settings(self.caller, changes, id);
        Ok(changed.await?.map(|values| settings(&values)))
    }

    pub(crate) async fn revoke_certificates(
        self,
        request: RevokeCertificatesRequest,
    ) -> CallResult<Revocations> {
        let requested = request.revocation.unwrap_or_default();
        let holder = holder(requested.holder)?;
        let issued_until =
            (requested.issued_until_ms != 0).then_some(Time(requested.issued_until_ms));
        let id = convert::request_id(&request.request_id)?;
        let revoked = self
            .service
            .cluster()
            .revoke_certificates(self.caller, holder, issued_until, id)
            .await?;
        Ok(revoked.map(|all| revocations(&all)))
    }

    pub(crate) async fn list_revocations(
        self,
        _: ListRevocationsRequest,
    ) -> CallResult<Revocations> {
        let found = self.service.cluster().revocations(self.caller).await?;
        Ok(found.map(|all| revocations(&all)))
    }

    pub(crate) async fn raise_level(
        self,
        request: RaiseLevelRequest,
    ) -> CallResult<RaiseLevelResponse> {
        let to = (request.level != 0).then_some(FeatureLevel(request.level));
        let raised = self.service.cluster().raise_level(self.caller, to).await?;
        let mut effects = Vec::new();
        if self.caller.dry_run && raised.value == FeatureLevel::SUPPORTED {
            effects = self.service.upgrade_effects()?.unwrap_or_default();
        }
        Ok(raised.map(|level| RaiseLevelResponse {
            level: level.0,
            effects,
        }))
    }
}

/// State of a `WatchCluster` gRPC stream.
struct ClusterWatch {
    cluster: watch::Receiver<Arc<ObservedCluster>>,
    phase: watch::Receiver<ShutdownPhase>,
    /// Members and leader of the Raft cluster, as last sent to the client.
    last_view: Option<ClusterView>,
}

/// Returns the next message of a `WatchCluster` gRPC stream, which is sent when the members or the
/// leader of the cluster change. When the server shuts down, the stream ends with an error that
/// makes the client use another server.
async fn next_view(
    watch: Option<ClusterWatch>,
) -> Option<(Result<ClusterView, Status>, Option<ClusterWatch>)> {
    let mut watch = watch?;
    loop {
        let current = view(&watch.cluster.borrow_and_update());
        if watch.last_view.as_ref() != Some(&current) {
            watch.last_view = Some(current.clone());
            return Some((Ok(current), Some(watch)));
        }
        let ended = tokio::select! {
            changed = watch.cluster.changed() => changed.is_err(),
            () = ShutdownPhase::Closing.reached(&mut watch.phase) => true,
        };
        if ended {
            return Some((Err(status::shutting_down()), None));
        }
    }
}

/// Parses the server or admin whose certificates are revoked. The name must be exactly as it would
/// be read from a certificate, so one that normalization changes is rejected.
fn holder(requested: Option<revocation::Holder>) -> Result<HolderName, RequestError> {
    let (name, to_holder): (_, fn(CommonName) -> _) = match requested {
        Some(revocation::Holder::Server(name)) => (name, HolderName::Server),
        Some(revocation::Holder::Operator(name)) => (name, HolderName::Admin),
        // The empty name is rejected below.
        None => (String::new(), HolderName::Admin),
    };
    let normalized = CommonName::from_certificate(&name);
    if name.is_empty() || normalized.as_str() != name {
        let max = CommonName::CHARS_MAX;
        let why = format!(
            "revocation does not specify a certificate holder; provide a server or admin name of at most {max} \
             characters"
        );
        return Err(RequestError::CertificateHolder(why));
    }
    Ok(to_holder(normalized))
}

fn revocations(all: &RevocationTimesByHolder) -> Revocations {
    let to_message = |(holder, until): (&HolderName, &Time)| proto::Revocation {
        holder: Some(match holder {
            HolderName::Server(name) => revocation::Holder::Server(name.to_string()),
            HolderName::Admin(name) => revocation::Holder::Operator(name.to_string()),
        }),
        issued_until_ms: until.0,
    };
    Revocations {
        revocations: all.iter().map(to_message).collect(),
    }
}

fn settings(values: &[quorid_service::SettingValue]) -> Settings {
    let to_message = |quorid_service::SettingValue {
                          setting,
                          value,
                          default,
                      }: &_| proto::Setting {
        name: setting.as_str().to_owned(),
        value: *value,
        unit: match setting.unit() {
            SettingValueUnit::Milliseconds => "ms",
            SettingValueUnit::Bytes => "bytes",
            SettingValueUnit::Count => "count",
            SettingValueUnit::Categories => "categories",
        }
        .to_owned(),
        default_value: *default,
        description: setting.description().to_owned(),
    };
    Settings {
        settings: values.iter().map(to_message).collect(),
    }
}

fn setting_changes(changes: &[proto::SettingChange]) -> Result<Vec<SettingChange>, RequestError> {
    if changes.is_empty() {
        let why = "`changes` is empty; specify a setting and its value".to_owned();
        return Err(RequestError::Edit(why));
    }
    let change = |change: &proto::SettingChange| {
        let setting = DirectorySetting::parse(&change.name)?;
        Ok(SettingChange::new(setting, change.value)?)
    };
    changes.iter().map(change).collect()
}

fn required_field(field: &str, value: String) -> Result<String, RequestError> {
    if value.is_empty() {
        return Err(RequestError::ServerName(format!("{field} is missing")));
    }
    Ok(value)
}

type Validator = fn(&str) -> Result<(), NamedServerError>;

/// Checks a required text field of a gRPC request. Fails if the field is empty or invalid.
fn checked_field(field: &str, value: String, rule: Validator) -> Result<String, RequestError> {
    let value = required_field(field, value)?;
    match rule(&value) {
        Ok(()) => Ok(value),
        Err(error) => Err(RequestError::ServerName(format!("{field}: {error}"))),
    }
}

/// Checks an optional text field of a gRPC request. `None` if the field is empty.
fn optional_field(
    field: &str,
    value: String,
    rule: Validator,
) -> Result<Option<String>, RequestError> {
    if value.is_empty() {
        return Ok(None);
    }
    checked_field(field, value, rule).map(Some)
}
