//! The few requests that the operator sends to Kubernetes, with its pod's service account.
//!
//! The crate `kube` would bring a second HTTP stack and the types of the whole API.

use std::{env, path::Path, sync::Arc};

use data_encoding::BASE64;
use http::{Method, Request, StatusCode, header};
use quorid_runtime::{http_client::Client, seams::TcpNetwork};
use serde::Deserialize as _;
use serde_json::{Map, Value, json};

use crate::{
    commands::platform::credentials::{Files, read},
    shared::{
        errors::{CommandFailure, CommandResult, IntoCommandFailure as _},
        files::tls_trusting,
        installation::with_port,
    },
};

const SERVICE_ACCOUNT_DIR: &str = "/var/run/secrets/kubernetes.io/serviceaccount";
const VALUES_HASH_ANNOTATION: &str = "checksum/values";

pub(crate) struct Api {
    http: Client,
    origin: String,
    namespace: String,
}

pub(super) struct Secret {
    pub(super) files: Files,
    /// The `resourceVersion`, with which Kubernetes rejects a write after a concurrent change.
    version: Value,
}

pub(crate) struct StatefulSet {
    /// The number of pods that it should have.
    pub(crate) replicas: usize,
    /// Whether all of them have the current template.
    pub(crate) is_updated: bool,
    /// Hash of the chart's values from which it was rendered.
    pub(crate) values_hash: Option<String>,
}

impl Api {
    pub(crate) fn in_pod() -> CommandResult<Self> {
        let variable = |name| {
            let why = format!("not running in a Kubernetes pod: {name}");
            env::var(name).or_failure(CommandFailure::usage, why)
        };
        let host = variable("KUBERNETES_SERVICE_HOST")?;
        let port = variable("KUBERNETES_SERVICE_PORT")?;
        let account = Path::new(SERVICE_ACCOUNT_DIR);
        let tls = tls_trusting(&account.join("ca.crt"))?;
        Ok(Self {
            http: Client::new(Arc::new(TcpNetwork), Some(tls)),
            origin: format!("https://{}", with_port(&host, port)),
            namespace: read(&account.join("namespace"))?,
        })
    }

    pub(super) async fn secret(&self, name: &str) -> CommandResult<Option<Secret>> {
        let path = self.core_api_path(&format!("secrets/{name}"));
        let Some(secret) = self.send(Method::GET, &path, None).await? else {
            return Ok(None);
        };
        let data = secret["data"].as_object().into_iter().flatten();
        // Skip binary values: the operator writes only text.
        let files = data.filter_map(|(name, value)| {
            let content = BASE64.decode(value.as_str()?.as_bytes()).ok()?;
            Some((name.clone(), String::from_utf8(content).ok()?))
        });
        Ok(Some(Secret {
            files: files.collect(),
            version: secret["metadata"]["resourceVersion"].clone(),
        }))
    }

    /// Adds or replaces files. Fails if the Secret was created or changed since `old` was read.
    pub(super) async fn write_secret(
        &self,
        name: &str,
        old: Option<&Secret>,
        files: &Files,
    ) -> CommandResult {
        let data = files.iter();
        let data: Map<_, _> = data
            .map(|(name, text)| (name.clone(), BASE64.encode(text.as_bytes()).into()))
            .collect();
        let written = if let Some(old) = old {
            let path = self.core_api_path(&format!("secrets/{name}"));
            let body = json!({ "metadata": { "resourceVersion": old.version }, "data": data });
            self.send(Method::PATCH, &path, Some(body)).await?
        } else {
            let path = self.core_api_path("secrets");
            let body = json!({ "metadata": { "name": name }, "data": data });
            self.send(Method::POST, &path, Some(body)).await?
        };
        written.map(drop).ok_or_else(|| {
            CommandFailure::io(format!("the Secret {name} was deleted in the meantime"))
        })
    }

    pub(crate) async fn statefulset(&self, name: &str) -> CommandResult<StatefulSet> {
        let namespace = &self.namespace;
        let path = format!("/apis/apps/v1/namespaces/{namespace}/statefulsets/{name}");
        let set = self.send(Method::GET, &path, None).await?;
        let set =
            set.ok_or_else(|| CommandFailure::io(format!("there is no StatefulSet {name}")))?;
        let replicas = &set["spec"]["replicas"];
        let status = &set["status"];
        let annotations = &set["metadata"]["annotations"];
        Ok(StatefulSet {
            replicas: usize::deserialize(replicas).unwrap_or_default(),
            values_hash: String::deserialize(&annotations[VALUES_HASH_ANNOTATION]).ok(),
            is_updated: status["observedGeneration"] == set["metadata"]["generation"]
                && status["updatedReplicas"] == *replicas,
        })
    }

    /// Deletes the volume claim of a pod, if it exists.
    pub(super) async fn delete_claim(&self, pod: &str) -> CommandResult {
        let path = self.core_api_path(&format!("persistentvolumeclaims/data-{pod}"));
        self.send(Method::DELETE, &path, None).await.map(drop)
    }

    fn core_api_path(&self, resource: &str) -> String {
        format!("/api/v1/namespaces/{}/{resource}", self.namespace)
    }

    /// Returns the object in the response, or `None` if there is no such object.
    async fn send(
        &self,
        method: Method,
        path: &str,
        body: Option<Value>,
    ) -> CommandResult<Option<Value>> {
        let what = format!("Kubernetes: {method} {path}");
        // Read the token for each request, because the kubelet rotates it.
        let token = read(&Path::new(SERVICE_ACCOUNT_DIR).join("token"))?;
        let content_type = if method == Method::PATCH {
            "application/merge-patch+json"
        } else {
            "application/json"
        };
        let request = Request::builder()
            .method(method)
            .uri(format!("{}{path}", self.origin))
            .header(header::AUTHORIZATION, format!("Bearer {}", token.trim()))
            .header(header::CONTENT_TYPE, content_type)
            .header(header::USER_AGENT, "quorid");
        let body = body.map(|body| body.to_string()).unwrap_or_default();
        let response = self.http.session().send(request, body.into()).await;
        let response = response.or_failure(CommandFailure::io, &what)?;
        if response.status == StatusCode::NOT_FOUND {
            return Ok(None);
        }
        let body = response.body.or_failure(CommandFailure::io, &what)?;
        let object = serde_json::from_slice::<Value>(&body);
        if !response.status.is_success() {
            let object = object.unwrap_or_default();
            let message = object["message"].as_str().unwrap_or_default();
            let why = format!("{what}: {}: {message}", response.status);
            return Err(CommandFailure::io(why));
        }
        object.map(Some).or_failure(CommandFailure::io, &what)
    }
}
