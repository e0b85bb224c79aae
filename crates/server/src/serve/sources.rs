//! The leader's syncs of LDAP sources: on their schedules, and when an admin asks. Each source has
//! a task of its own, so that a slow one delays no other.
//!
//! A *source* is an LDAP server from which users and groups are imported.

use std::{
    collections::HashMap,
    sync::{Arc, Weak},
    time::Duration,
};

use quorid_admin::sources::Client;
use quorid_directory::{ClientAddress, SourceRun, SourceSettings, SourceStep, SyncSource};
use quorid_frontend::Frontend;
use quorid_service::{Caller, IfNotLeader};
use tokio::{
    runtime::Handle,
    sync::oneshot,
    task::{AbortHandle, JoinSet, spawn_blocking},
    time::sleep,
};
use tracing::{info, warn};

/// Interval at which the clock and the state are checked. A long timer would miss a clock change.
const TICK: Duration = Duration::from_secs(1);
/// Pause after a sync whose result could not be stored, and which therefore stays due.
const RETRY_AFTER: Duration = Duration::from_secs(10);

/// How a sync has ended.
#[derive(PartialEq, Eq)]
enum Outcome {
    /// Its result is stored, whether that is a success or a failure.
    Stored,
    /// It was stopped on purpose, and has no result. If the source is still due, this leader or the
    /// next one starts again without a pause.
    Abandoned,
    /// It produced no result, or the result could not be stored.
    NotStored,
}

/// Change of a source that stops its running sync.
enum Interruption {
    Paused,
    Removed,
    /// Its LDAP settings have changed. It remains due, and so is synced with the new ones.
    SettingsChanged,
}

/// Runs until the server stops.
pub(super) async fn run(frontend: Weak<Frontend>, client: Client) {
    // Dropping the set ends all syncs.
    let mut tasks = JoinSet::new();
    let mut running = HashMap::<String, AbortHandle>::new();
    while let Some(frontend) = frontend.upgrade() {
        // Forget the finished tasks, so that their sources can be synced again.
        while tasks.try_join_next().is_some() {}
        running.retain(|_, task| !task.is_finished());
        for source in due_sources(&frontend) {
            running
                .entry(source.settings.name.clone())
                .or_insert_with(|| {
                    let frontend = Arc::clone(&frontend);
                    let client = client.clone();
                    tasks.spawn(async move {
                        let outcome = sync(&frontend, &client, source).await;
                        drop(frontend);
                        // While this task sleeps, no other starts for its source.
                        if outcome == Outcome::NotStored {
                            sleep(RETRY_AFTER).await;
                        }
                    })
                });
        }
        drop(frontend);
        sleep(TICK).await;
    }
}

fn due_sources(frontend: &Frontend) -> Vec<SyncSource> {
    let service = &frontend.service;
    if !service.cluster().watch().borrow().leads() {
        return Vec::new();
    }
    let mut sources = service.sources().stored().unwrap_or_default();
    sources.retain(|source| source.is_due(frontend.clock.now()));
    sources
}

/// Syncs one source and stores the result.
async fn sync(frontend: &Arc<Frontend>, client: &Client, source: SyncSource) -> Outcome {
    let settings = source.settings.clone();
    let request = source.request.clone();
    let mut caller = Caller::new(ClientAddress::server());
    caller.admin = Some(settings.author());
    caller.if_not_leader = IfNotLeader::Refuse;
    // Dropping the sender ends the sync, also if this task is aborted.
    let (cancel_on_drop, cancelled) = oneshot::channel::<()>();
    let make_future = sync_job(Arc::clone(frontend), client.clone(), caller.clone(), source);
    // Converting and comparing the entries is CPU-bound and can take seconds.
    let runtime = Handle::current();
    let job = spawn_blocking(move || {
        runtime.block_on(async {
            tokio::select! {
                run = make_future() => run,
                _ = cancelled => None,
            }
        })
    });
    let mut cluster = frontend.service.cluster().watch();
    let leadership_lost = async { cluster.wait_for(|cluster| !cluster.leads()).await.map(drop) };
    let run = tokio::select! {
        joined = job => match joined {
            Ok(Some(run)) => run,
            // The source has no LDAP settings, or the job has panicked.
            Ok(None) | Err(_) => return Outcome::NotStored,
        },
        interruption = wait_for_interruption(frontend, &settings) => match interruption {
            Interruption::Paused => failure("the source was paused during the sync"),
            Interruption::Removed | Interruption::SettingsChanged => return Outcome::Abandoned,
        },
        _ = leadership_lost => return Outcome::Abandoned,
    };
    drop(cancel_on_drop);
    let run = SourceRun {
        request: request.as_ref().map(|request| request.revision),
        is_dry_run: request.is_some_and(|request| request.is_dry_run),
        ..run
    };
    let name = settings.name;
    if !run.is_dry_run {
        log_result(&name, &run);
    }
    let step = SourceStep::Record {
        name,
        is_file: false,
        run,
    };
    match frontend.service.sources().change(&caller, step, None).await {
        Ok(_) => Outcome::Stored,
        Err(_) => Outcome::NotStored,
    }
}

fn log_result(name: &str, run: &SourceRun) {
    let SourceRun { error, summary, .. } = run;
    if error.is_empty() {
        info!(
            event = "source_synced",
            source = name,
            "synced {name}: {summary}"
        );
    } else {
        warn!(
            event = "source_failed",
            source = name,
            "cannot sync {name}: {error}"
        );
    }
}

/// Waits for a reason to stop a sync that began with these settings. A pause that was already in
/// effect then is no such reason.
async fn wait_for_interruption(frontend: &Frontend, settings: &SourceSettings) -> Interruption {
    let mut was_paused = settings.is_paused;
    loop {
        sleep(TICK).await;
        let Ok(sources) = frontend.service.sources().stored() else {
            continue;
        };
        let mut all = sources.into_iter().map(|source| source.settings);
        let Some(current) = all.find(|other| other.name == settings.name) else {
            return Interruption::Removed;
        };
        if current.is_paused && !was_paused {
            return Interruption::Paused;
        }
        if current.ldap != settings.ldap {
            return Interruption::SettingsChanged;
        }
        was_paused = current.is_paused;
    }
}

/// Returns the sync as a closure. The closure can move to the blocking thread, and creates its
/// future there, so the future need not be `Send`. It yields `None` if the source has no LDAP
/// settings.
fn sync_job(
    frontend: Arc<Frontend>,
    client: Client,
    caller: Caller,
    source: SyncSource,
) -> impl AsyncFnOnce() -> Option<SourceRun> + Send {
    async move || {
        let ldap = source.settings.ldap.as_ref()?;
        Some(match frontend.service.sources().bind_password(ldap) {
            Ok(secret) => {
                let directory = quorid_admin::client(&frontend, caller);
                Box::pin(client.sync(directory, &source, ldap, &secret)).await
            }
            Err(why) => failure(why),
        })
    }
}

fn failure(why: &str) -> SourceRun {
    SourceRun {
        error: why.to_owned(),
        ..SourceRun::default()
    }
}
