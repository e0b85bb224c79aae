//! Temporary credentials of an IAM role. The environment variables are those of Amazon's SDKs.

use std::env;

use bytes::Bytes;
use http::{Request, header, request::Builder};
use quorid_directory::{BucketRole, Time};
use quorid_runtime::http_client::{Client, Session};
use rusty_s3::Credentials;
use serde::Deserialize;

use super::{Error, child_text, error_for_status, text};

const METADATA_SERVICE: &str = "http://169.254.169.254";
const METADATA_TOKEN: &str = "x-aws-ec2-metadata-token";

#[derive(Clone)]
pub(super) struct TemporaryCredentials {
    pub(super) credentials: Credentials,
    pub(super) expires: Time,
}

/// Credentials as AWS sends them.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct RoleCredentials {
    access_key_id: String,
    secret_access_key: String,
    token: String,
    expiration: String,
}

/// Fetches new credentials for a role.
pub(super) async fn assume(
    role: BucketRole,
    region: &str,
    http: &Client,
) -> Result<TemporaryCredentials, Error> {
    let issued = match role {
        BucketRole::Instance => from_instance(http).await,
        BucketRole::WebIdentity => from_web_identity(region, http).await,
    };
    let parsed = issued.and_then(|issued| {
        let expires: jiff::Timestamp = issued
            .expiration
            .parse()
            .map_err(|_| Error::InvalidResponse)?;
        let credentials = Credentials::new_with_token(
            issued.access_key_id,
            issued.secret_access_key,
            issued.token,
        );
        let expires = Time(expires.as_millisecond().max(0).cast_unsigned());
        Ok(TemporaryCredentials {
            credentials,
            expires,
        })
    });
    parsed.map_err(|error| Error::Role(role.as_str(), Box::new(error)))
}

/// Asks the instance metadata service, version 2.
async fn from_instance(http: &Client) -> Result<RoleCredentials, Error> {
    if variable("AWS_EC2_METADATA_DISABLED").is_some_and(|flag| flag.eq_ignore_ascii_case("true")) {
        return Err(Error::Environment(
            "AWS_EC2_METADATA_DISABLED is true".to_owned(),
        ));
    }
    let endpoint = variable("AWS_EC2_METADATA_SERVICE_ENDPOINT");
    let endpoint = endpoint
        .as_deref()
        .unwrap_or(METADATA_SERVICE)
        .trim_end_matches('/');
    // A proxy would answer with the role of its own host.
    let mut session = http.clone().with_proxy(None).session();
    let request = Request::put(format!("{endpoint}/latest/api/token"))
        .header(header::CONTENT_LENGTH, 0)
        .header("x-aws-ec2-metadata-token-ttl-seconds", 300);
    let token = fetch_text(&mut session, request, Bytes::new()).await?;
    let roles_url = format!("{endpoint}/latest/meta-data/iam/security-credentials/");
    let get = |name: &str| {
        Request::get(format!("{roles_url}{name}")).header(METADATA_TOKEN, token.trim())
    };
    // Without a role name, the service returns the name of the instance's role.
    let name = fetch_text(&mut session, get(""), Bytes::new()).await?;
    let issued = error_for_status(session.send(get(name.trim()), Bytes::new()).await?)?;
    serde_json::from_slice(&issued.body?).map_err(|_| Error::InvalidResponse)
}

/// Calls `AssumeRoleWithWebIdentity`. The token file is read each time, because it is rotated.
async fn from_web_identity(region: &str, http: &Client) -> Result<RoleCredentials, Error> {
    let required =
        |name| variable(name).ok_or_else(|| Error::Environment(format!("{name} is not set")));
    let role = required("AWS_ROLE_ARN")?;
    let file = required("AWS_WEB_IDENTITY_TOKEN_FILE")?;
    let token = tokio::fs::read_to_string(&file).await;
    let token =
        token.map_err(|error| Error::Environment(format!("cannot read {file}: {error}")))?;
    let session_name = variable("AWS_ROLE_SESSION_NAME");
    let session_name = session_name.as_deref().unwrap_or("quorid");
    let form = form_urlencoded::Serializer::new(String::new())
        .append_pair("Action", "AssumeRoleWithWebIdentity")
        .append_pair("Version", "2011-06-15")
        .append_pair("RoleArn", &role)
        .append_pair("RoleSessionName", session_name)
        .append_pair("WebIdentityToken", token.trim())
        .finish();
    let endpoint = sts_endpoint(region)?;
    let request =
        Request::post(endpoint).header(header::CONTENT_TYPE, "application/x-www-form-urlencoded");
    let response = fetch_text(&mut http.session(), request, form.into()).await?;
    let document = roxmltree::Document::parse(&response).map_err(|_| Error::InvalidResponse)?;
    let field = |name| {
        child_text(document.root(), name)
            .map(str::to_owned)
            .ok_or(Error::InvalidResponse)
    };
    Ok(RoleCredentials {
        access_key_id: field("AccessKeyId")?,
        secret_access_key: field("SecretAccessKey")?,
        token: field("SessionToken")?,
        expiration: field("Expiration")?,
    })
}

/// The URL of the Security Token Service.
fn sts_endpoint(region: &str) -> Result<String, Error> {
    if let Some(endpoint) = variable("AWS_ENDPOINT_URL_STS") {
        return Ok(endpoint);
    }
    // The region comes from the API, and must not be able to send the token to another host.
    let is_safe = |byte: u8| byte.is_ascii_alphanumeric() || byte == b'-';
    if !region.bytes().all(is_safe) {
        return Err(Error::Environment("the region is not valid".to_owned()));
    }
    let china = if region.starts_with("cn-") { ".cn" } else { "" };
    Ok(format!("https://sts.{region}.amazonaws.com{china}/"))
}

async fn fetch_text(session: &mut Session, head: Builder, body: Bytes) -> Result<String, Error> {
    text(error_for_status(session.send(head, body).await?)?)
}

fn variable(name: &str) -> Option<String> {
    env::var(name).ok().filter(|value| !value.is_empty())
}
