//! `quorid demo --port` and `--seed`: one temporary server for the integration tests of apps.

use std::{collections::BTreeMap, path::Path, pin::pin, time::Duration};

use quorid_api::ChangeSsoRequest;
use serde_json::json;
use tokio::time::sleep;

use super::{commands::variables, gateway::Port, seed::Seed};
use crate::{
    error::{IoErrorContextExt as _, LabError, LabResult},
    interrupted,
    terminal::Printer,
    testbed::{Testbed, TestbedBuilder},
};

/// Interval at which the test server checks that its server process still runs.
const PROCESS_POLL: Duration = Duration::from_millis(100);

/// Runs a test server until SIGINT or SIGTERM. Dropping the testbed removes its process and files.
pub(super) async fn run(
    builder: TestbedBuilder,
    program: &Path,
    port: Option<u16>,
    seed: Option<&Path>,
    out: Printer,
) -> LabResult {
    let mut interrupted = pin!(interrupted());
    let mut cluster = tokio::select! {
        // The signal handlers must be installed before the first file is created.
        biased;
        () = &mut interrupted => return Err(LabError::Interrupted),
        started = start(builder, program, port, seed, out) => started?,
    };
    loop {
        tokio::select! {
            () = &mut interrupted => return Ok(()),
            () = sleep(PROCESS_POLL) => {}
        }
        if let Some((_, status)) = cluster.take_ended()?.first() {
            return Err(LabError::fault(format!("the server has ended: {status}")));
        }
    }
}

/// Starts and seeds the server. Only then does it answer requests and print its line.
async fn start(
    builder: TestbedBuilder,
    program: &Path,
    port: Option<u16>,
    seed: Option<&Path>,
    out: Printer,
) -> LabResult<Testbed> {
    let port = Port::bind(port)
        .await
        .or_fail("cannot listen on the port")?;
    let issuer = format!("http://localhost:{}", port.number);
    let mut cluster = builder
        .servers(1)
        .setting("url", issuer.as_str())
        // The passwords are in the seed file anyway, so a slow hash would protect nothing.
        .setting("password.memory_kib", 64)
        .setting("password.iterations", 1)
        .create()?;
    let seed = seed
        .map(|path| Seed::read(path, program, &cluster))
        .transpose()?;
    cluster.start_all().await?;

    // Generating the RSA key is the slowest step, so the users are imported meanwhile.
    let admin = cluster.admin()?;
    let request = ChangeSsoRequest {
        issuer: issuer.clone(),
        ..ChangeSsoRequest::default()
    };
    let set_up_sso = async { admin.change_sso(request).await.map_err(LabError::from) };
    if let Some(seed) = &seed {
        tokio::try_join!(set_up_sso, seed.import_users())?;
        seed.apply().await?;
    } else {
        set_up_sso.await?;
    }

    port.open(&cluster)?;
    if out.json {
        let environment: BTreeMap<_, _> = variables(&cluster).into_iter().collect();
        out.write_json(&json!({
            "issuer": issuer,
            "environment": environment,
            "directory": cluster.directory(),
        }))?;
    } else {
        out.line(format!("The test server is ready at {issuer}"))?;
    }
    Ok(cluster)
}
