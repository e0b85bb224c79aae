//! The options that give access to an S3 bucket.

use std::{path::PathBuf, sync::Arc};

use clap::{
    Args,
    builder::{PossibleValuesParser, TypedValueParser as _},
};
use quorid_directory::{Bucket, BucketRole};
use quorid_outbound::bucket::{Access, Client, Credentials};
use quorid_runtime::{
    http_client,
    seams::{SystemClock, TcpNetwork},
};
use quorid_server::config::proxy;
use zeroize::Zeroizing;

use super::{
    errors::{CommandFailure, CommandResult, IntoCommandFailure as _},
    files, password,
};

#[derive(Args, Debug, Default)]
pub(crate) struct BucketOptions {
    /// Region of the bucket, if it is not us-east-1
    #[arg(long, value_name = "NAME")]
    pub(crate) region: Option<String>,
    /// Access key ID for the bucket
    #[arg(long, value_name = "ID")]
    pub(crate) access_key: Option<String>,
    /// File containing the secret access key
    #[arg(long, value_name = "FILE")]
    secret_file: Option<PathBuf>,
    /// Use the temporary credentials of an IAM role instead of an access key
    #[arg(long, conflicts_with_all = ["access_key", "secret_file"], hide_possible_values = false,
        value_parser = PossibleValuesParser::new(BucketRole::ALL.map(BucketRole::as_str))
            .map(|name| BucketRole::from_name(&name).expect("clap has checked the name")))]
    pub(crate) role: Option<BucketRole>,
    /// Use virtual-hosted-style URLs, where the hostname includes the bucket; detected
    /// automatically for Amazon S3
    #[arg(long)]
    pub(crate) virtual_hosted: bool,
}

impl BucketOptions {
    /// Reads the secret of the access key, if a file is given.
    pub(crate) fn secret(&self) -> CommandResult<Option<Zeroizing<String>>> {
        let secret = password::from_optional_file(self.secret_file.as_deref())?;
        Ok(secret.map(|secret| secret.reveal().trim().to_owned().into()))
    }

    pub(crate) fn are_given(&self) -> bool {
        self.region.is_some()
            || self.access_key.is_some()
            || self.secret_file.is_some()
            || self.role.is_some()
            || self.virtual_hosted
    }

    /// Creates a client that runs in this process.
    pub(crate) fn client(&self, url: &str) -> CommandResult<Client> {
        let settings = Bucket {
            url: url.to_owned(),
            region: self.region.clone().unwrap_or_default(),
            is_virtual_hosted: self.virtual_hosted,
            ..Bucket::default()
        };
        // A host without CA certificates can still use plain HTTP.
        let tls = if url.starts_with("https:") {
            Some(files::tls()?)
        } else {
            files::tls().ok()
        };
        let http = http_client::Client::new(Arc::new(TcpNetwork), tls)
            .with_proxy(proxy::from_environment());
        Client::new(&settings, self.access()?, &http, Arc::new(SystemClock))
            .or_failure(CommandFailure::usage, "cannot use the bucket")
    }

    fn access(&self) -> CommandResult<Access> {
        if let Some(role) = self.role {
            return Ok(Access::Role(role));
        }
        let credentials = match (&self.access_key, self.secret()?) {
            (Some(key), Some(secret)) => Some(Credentials::new(key, secret.as_str())),
            (Some(key), None) if password::can_ask() => {
                let secret = password::ask("Secret access key: ", "--secret-file FILE")?;
                Some(Credentials::new(key, secret.reveal().trim()))
            }
            (Some(_), None) | (None, Some(_)) => None,
            (None, None) => Credentials::from_env(),
        };
        credentials.map(Access::Key).ok_or_else(|| {
            CommandFailure::usage("the bucket needs credentials")
                .hint("--access-key ID --secret-file FILE, or --role")
                .hint("the environment variables AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY")
        })
    }
}
