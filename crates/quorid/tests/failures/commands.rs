//! Test clients that run `quorid` commands, possibly of another version than the one under test.
//! They create accounts, log in, change names and passwords, look accounts up and delete them, and
//! compare every answer with the earlier ones.

use std::{
    collections::VecDeque,
    path::{Path, PathBuf},
    process::{Output, Stdio},
    sync::{
        Arc, Mutex, PoisonError,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
    time::{Duration, Instant},
};

use quorid_lab::testbed::Testbed;
use serde_json::Value;
use tokio::{process::Command, task::JoinSet, time::sleep};

/// Maximum number of accounts of one test client. When it has more, it deletes its oldest account.
const ACCOUNTS_MAX: usize = 5;

/// A `quorid` program, and the environment variables by which its commands connect to a cluster as
/// an admin.
#[derive(Clone)]
pub(crate) struct AdminCliTestRunner {
    program: PathBuf,
    environment: Vec<(&'static str, String)>,
}

impl AdminCliTestRunner {
    pub(crate) fn new(program: &Path, cluster: &Testbed, timeout: Duration) -> Self {
        let admin = cluster.admin_files();
        let text = |path: &Path| path.display().to_string();
        Self {
            program: program.to_owned(),
            environment: vec![
                ("QUORID_SERVERS", cluster.client_addresses().join(",")),
                ("QUORID_CA", text(&cluster.authority())),
                ("QUORID_CERT", text(&admin.certificate)),
                ("QUORID_KEY", text(&admin.key)),
                ("QUORID_TIMEOUT", format!("{}s", timeout.as_secs())),
                ("QUORID_OUTPUT", "json".to_owned()),
                ("XDG_CACHE_HOME", text(&cluster.directory().join("cache"))),
                ("XDG_CONFIG_HOME", text(cluster.directory())),
            ],
        }
    }

    /// Runs a `quorid` command and returns its output and exit code, even if it fails.
    pub(crate) async fn output(&self, arguments: &[&str]) -> Output {
        let mut command = Command::new(&self.program);
        for (name, _) in std::env::vars_os() {
            if name.to_string_lossy().starts_with("QUORID_") {
                command.env_remove(&name);
            }
        }
        command
            .args(arguments)
            .envs(self.environment.iter().cloned())
            .stdin(Stdio::null())
            .kill_on_drop(true);
        command.output().await.expect("the program can be run")
    }

    /// Runs a `quorid` command that must succeed, and returns the JSON object that it prints.
    pub(crate) async fn succeed(&self, arguments: &[&str]) -> Value {
        self.run(arguments).await.expect("the command succeeds")
    }

    /// Runs a `quorid` command and returns the JSON object that it prints, or the reason of its
    /// error.
    async fn run(&self, arguments: &[&str]) -> Result<Value, String> {
        let output = self.output(arguments).await;
        let said = || {
            let (out, err) = (&output.stdout, &output.stderr);
            let said = [out.as_slice(), err.as_slice()].concat();
            format!(
                "quorid {arguments:?}: {}: {}",
                output.status,
                String::from_utf8_lossy(&said)
            )
        };
        if !output.status.success() {
            return Err(said());
        }
        serde_json::from_slice(&output.stdout).map_err(|error| format!("{error}: {}", said()))
    }
}

/// Running test clients that use `quorid` commands. Each client has its own accounts.
pub(crate) struct BackgroundCliTestClients {
    stop: Arc<AtomicBool>,
    /// Number of accounts that each test client has created, changed and found correct so far.
    finished: Vec<Arc<AtomicU64>>,
    failures: Arc<Mutex<Vec<String>>>,
    clients: JoinSet<()>,
}

impl BackgroundCliTestClients {
    /// Starts one test client for each name. The usernames of all accounts that the client
    /// creates begin with this name.
    pub(crate) fn start(clients: impl IntoIterator<Item = (String, AdminCliTestRunner)>) -> Self {
        let mut all = Self {
            stop: Arc::default(),
            finished: Vec::new(),
            failures: Arc::default(),
            clients: JoinSet::new(),
        };
        for (name, commands) in clients {
            let finished = Arc::<AtomicU64>::default();
            all.finished.push(Arc::clone(&finished));
            let (stop, failures) = (Arc::clone(&all.stop), Arc::clone(&all.failures));
            all.clients.spawn(async move {
                if let Err(failure) = work(&name, &commands, &stop, &finished).await {
                    let mut failures = failures.lock().unwrap_or_else(PoisonError::into_inner);
                    failures.push(format!("{name}: {failure}"));
                }
            });
        }
        all
    }

    /// Waits until every test client has created, changed and checked one more account.
    pub(crate) async fn more(&self, patience: Duration) {
        let before = self.counts();
        let deadline = Instant::now() + patience;
        while self
            .counts()
            .iter()
            .zip(&before)
            .any(|(now, before)| now <= before)
        {
            self.assert_no_failure();
            assert!(
                Instant::now() < deadline,
                "a client did nothing within {patience:?}"
            );
            sleep(Duration::from_millis(20)).await;
        }
    }

    /// Stops the test clients and returns the number of accounts that they have checked. Each
    /// client deletes its accounts before it ends.
    pub(crate) async fn finish(mut self) -> u64 {
        self.stop.store(true, Ordering::Relaxed);
        while let Some(ended) = self.clients.join_next().await {
            ended.expect("a client does not panic");
        }
        self.assert_no_failure();
        self.counts().iter().sum()
    }

    fn counts(&self) -> Vec<u64> {
        let counts = self.finished.iter();
        counts.map(|count| count.load(Ordering::Relaxed)).collect()
    }

    fn assert_no_failure(&self) {
        let failures = self.failures.lock().unwrap_or_else(PoisonError::into_inner);
        assert!(failures.is_empty(), "errors at clients: {failures:#?}");
    }
}

async fn work(
    client: &str,
    commands: &AdminCliTestRunner,
    stop: &AtomicBool,
    finished: &AtomicU64,
) -> Result<(), String> {
    let mut accounts = VecDeque::new();
    for number in 1.. {
        if stop.load(Ordering::Relaxed) {
            break;
        }
        let name = format!("{client}-{number}");
        let first = format!("--password=first password, number {number}");
        let account = commands.run(&["create", &name, "A Client", &first]).await?;
        let login = commands.run(&["check-password", &name, &first]).await?;
        expect_same(&account, &login)?;

        // The server refuses this change because of its etag, if the account was changed by
        // anything except the acknowledged requests of this test client.
        let (new_name, etag) = (format!("{name}-renamed"), text(&account, "etag"));
        let second = format!("second password, number {number}");
        let new_password = format!("--new-password={second}");
        let change = ["modify", &name, &new_name, &new_password, "--etag", etag];
        let changed = commands.run(&change).await?;
        if text(&changed, "id") != text(&account, "id") {
            return Err(format!("{account} became {changed}"));
        }
        let password = format!("--password={second}");
        let login = commands
            .run(&["check-password", &new_name, &password])
            .await?;
        expect_same(&changed, &login)?;

        accounts.push_back(changed);
        if accounts.len() > ACCOUNTS_MAX
            && let Some(oldest) = accounts.pop_front()
        {
            delete(commands, &oldest).await?;
        }
        finished.fetch_add(1, Ordering::Relaxed);
    }
    for account in accounts {
        delete(commands, &account).await?;
    }
    Ok(())
}

/// Looks an account up, compares it with the content that was acknowledged, and deletes it.
async fn delete(commands: &AdminCliTestRunner, account: &Value) -> Result<(), String> {
    // The released program has the key `login_name`.
    let name = account["username"]
        .as_str()
        .unwrap_or_else(|| text(account, "login_name"));
    expect_same(account, &commands.run(&["lookup", name]).await?)?;
    let etag = text(account, "etag");
    commands.run(&["delete", name, "--etag", etag]).await?;
    Ok(())
}

/// Compares two answers about the same account, which was not changed between them.
fn expect_same(acknowledged: &Value, found: &Value) -> Result<(), String> {
    let keys = [
        "id",
        "login_name",
        "real_name",
        "username",
        "full_name",
        "attributes",
        "etag",
        "create_time",
        "update_time",
    ];
    match keys.iter().find(|key| acknowledged[**key] != found[**key]) {
        None => Ok(()),
        Some(key) => Err(format!(
            "{key} differs: acknowledged {acknowledged}, found {found}"
        )),
    }
}

fn text<'a>(account: &'a Value, key: &str) -> &'a str {
    account[key].as_str().unwrap_or_default()
}
