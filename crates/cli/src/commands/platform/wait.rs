//! `quorid platform wait`: blocks until the cluster is ready for the next commands of a script or
//! job.

use clap::Args;
use quorid_api::Client;
use serde_json::json;
use tokio::time::timeout;

use super::{Poll, kubernetes::api::Api};
use crate::shared::{
    context::Context,
    errors::{Cause, CommandFailure, CommandResult},
};

pub(super) const EXAMPLES: &str = "\
Examples:
  quorid platform wait --sso --timeout 5m";

#[derive(Args, Debug)]
pub(crate) struct WaitArgs {
    /// Also wait for single sign-on and the backup key
    #[arg(long)]
    sso: bool,
    /// In a Kubernetes pod: also wait until every pod of this StatefulSet is a cluster member and
    /// has the current settings
    #[arg(long, value_name = "NAME")]
    statefulset: Option<String>,
    /// Also wait until the StatefulSet's `checksum/values` annotation has this value, so that a job
    /// from an earlier Helm release never runs
    #[arg(long, value_name = "HASH", requires = "statefulset")]
    values_hash: Option<String>,
}

pub(super) async fn run(args: WaitArgs, context: &Context) -> CommandResult {
    let mut poll = Poll::new(context.out);
    let set_up = async {
        // Until the cluster forms, a request can fail in many ways, such as by an unknown host
        // name.
        while let Err(failure) = check(&args, &context.client).await {
            poll.pause(format!("waiting: {}", failure.message)).await;
        }
    };
    let result = timeout(context.deadline(), set_up).await;
    result.map_err(|_| not_ready("the cluster is not set up yet"))?;
    let json = json!({ "ready": true });
    context.out.result(&json, "the cluster is set up")
}

async fn check(args: &WaitArgs, client: &Client) -> CommandResult {
    if let Some(name) = &args.statefulset {
        let set = Api::in_pod()?.statefulset(name).await?;
        if args.values_hash.is_some() && args.values_hash != set.values_hash {
            return Err(not_ready("the StatefulSet's values differ from this job's"));
        }
        if !set.is_updated {
            return Err(not_ready("the servers are being restarted"));
        }
        let members = client.cluster().await?.servers;
        let pods = members
            .iter()
            .filter(|member| member.voter && member.name.starts_with(name));
        if pods.count() != set.replicas {
            return Err(not_ready("servers are being added or removed"));
        }
    }
    let site = client.site().await?;
    // The backup key is set last, after single sign-on, so it shows that both are set up.
    if args.sso && quorid_admin::site::backups::recipients(&site).is_empty() {
        return Err(not_ready("there is no backup key yet"));
    }
    Ok(())
}

fn not_ready(why: &str) -> CommandFailure {
    CommandFailure::unavailable(Cause::NotReady, why)
}
