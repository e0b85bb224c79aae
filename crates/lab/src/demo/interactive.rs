//! `quorid demo` without `--tour`: starts a cluster, explains its use, and runs it until Ctrl-C.

use std::{
    env,
    path::{Path, PathBuf},
    pin::pin,
    time::Duration,
};

use futures_util::TryStreamExt as _;
use prost_types::Timestamp;
use quorid_api::{GroupName, Read};
use quorid_directory::INVITED_USERNAME_PREFIX;
use serde_json::json;
use tokio::time::{MissedTickBehavior, interval};

use super::{
    app::DemoApp,
    commands::{quoted, variables},
    sample,
};
use crate::{
    error::{LabError, LabResult},
    interrupted,
    terminal::{Printer, STRONG, escape},
    testbed::{LogEvent, Testbed, TestbedBuilder},
};

/// Interval at which the demonstration reads new lines from the servers' log files.
const LOG_POLL: Duration = Duration::from_millis(100);

/// Log events that `quorid demo` prints: changes of leadership, snapshots and failures.
const PRINTED_EVENTS: [&str; 7] = [
    "leader_gone",
    "leader_lost",
    "candidate",
    "elected",
    "stepped_down",
    "snapshot_installed",
    "fault",
];

/// Base DN of the demonstration's LDAP entries.
const LDAP_BASE: &str = "dc=example,dc=org";

/// Commands that the demonstration suggests to try first.
const FIRST_COMMANDS: &str = "  quorid user create ana 'Ana Lima'  prints the new user's UUID
  quorid user show ana
  quorid user list
  quorid cluster status              shows the status of each server
  quorid cluster leader --watch      prints each new leader";

const SAMPLE_NOTICE: &str = "The users, groups and apps at example.org are fictional. None of these users has a password.\n";

/// Runs the demo until Ctrl-C. `program` is the path of the `quorid` binary, and `keeps_directory`
/// says whether the cluster's data outlives the demo.
pub(super) async fn run(
    builder: TestbedBuilder,
    program: &Path,
    keeps_directory: bool,
    out: Printer,
) -> LabResult {
    // One signal listener is used for the whole demonstration, because a signal between two
    // listeners would be lost.
    let mut interrupted = pin!(interrupted());
    let mut cluster = tokio::select! {
        started = builder.default_setting("ldap.base", LDAP_BASE).start() => started?,
        () = &mut interrupted => return Err(LabError::Interrupted),
    };
    let leader = cluster.leader(Duration::from_secs(10)).await?;
    // Invite a first admin to the web console, unless there is one. With JSON output, the demo
    // creates no accounts, because scripts expect an empty cluster.
    let invitation = if out.json || has_admin_account(&cluster).await? {
        None
    } else {
        Some(cluster.admin()?.create_operator_link(None).await?.url)
    };
    if out.json {
        print_cluster_json(&cluster, leader, out)?;
    } else {
        print_usage(&cluster, leader, program, out)?;
        let addresses = DemoApp::start(&cluster).await?;
        print_console(&addresses.issuer, invitation.as_deref(), out)?;
        print_address(
            "Then open a small app that logs you in with single sign-on:",
            &addresses.app,
            out,
        )?;
        let ca = quoted(&cluster.authority().to_string_lossy());
        print_address(
            "To run commands as that user instead, log in from a terminal without the variables:",
            &format!("quorid login {} --ca {ca}", addresses.issuer),
            out,
        )?;
        print_ldap(&cluster, out)?;
    }
    // The addresses are printed first, so that nobody waits for the sample data.
    if !out.json && !cluster.is_reused() {
        tokio::select! {
            // Check for Ctrl-C first: it also kills the commands that load the sample data, which
            // must not be reported as a failure.
            biased;
            () = &mut interrupted => return stop(cluster, keeps_directory, out).await,
            loaded = sample::load(&cluster, program) => match loaded {
                Ok(()) => out.line(SAMPLE_NOTICE)?,
                Err(error) => out.note(&format!("the sample data is incomplete: {error}")),
            },
        }
    }
    print_exit_notice(&cluster, keeps_directory, out)?;
    tokio::select! {
        failed = follow(&mut cluster, program, out) => return failed,
        () = &mut interrupted => {}
    }
    stop(cluster, keeps_directory, out).await
}

async fn stop(mut cluster: Testbed, keeps_directory: bool, out: Printer) -> LabResult {
    if keeps_directory {
        out.note("stopping the servers");
        cluster.stop_all().await?;
    }
    // Otherwise the cluster's directory is temporary, so its servers need no clean shutdown.
    Ok(())
}

/// Whether an admin account exists for the web console. A pending invitation does not count.
async fn has_admin_account(cluster: &Testbed) -> LabResult<bool> {
    let admin = cluster.admin()?;
    let mut groups = pin!(admin.groups(Read::Linearizable));
    while let Some(group) = groups.try_next().await? {
        let mut roles = group
            .attributes
            .iter()
            .filter(|attribute| attribute.name == "role")
            .flat_map(|attribute| &attribute.values);
        // The members of a group with this role are admins.
        if !roles.any(|role| role == "operator") {
            continue;
        }
        let name = GroupName::meant_by(&group.id);
        let members: Vec<_> = admin
            .members(name, Read::Linearizable)
            .try_collect()
            .await?;
        // An invitation is a placeholder account, which has this prefix until it is accepted.
        if members
            .iter()
            .any(|member| !member.login_name.starts_with(INVITED_USERNAME_PREFIX))
        {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Prints the URL of the web console, or the link with which the user becomes its first admin.
fn print_console(issuer: &str, invitation: Option<&str>, out: Printer) -> LabResult {
    // The link points to one server. Move it to the issuer's host, because passkeys work only
    // there.
    let Some((_server, path)) = invitation.and_then(|link| link.split_once("/console")) else {
        return print_address("The web console is at:", &format!("{issuer}/console"), out);
    };
    let text = "To become an admin in the web console, open this link and accept its certificate:";
    print_address(text, &format!("{issuer}/console{path}"), out)
}

/// Prints the LDAP URLs and commands to try them. Prints nothing if the servers offer no LDAP.
fn print_ldap(cluster: &Testbed, out: Printer) -> LabResult {
    let urls = (0..cluster.len()).filter_map(|server| cluster.ldap_address(server));
    let urls: Vec<_> = urls.map(|address| format!("ldaps://{address}")).collect();
    let (Some(base), Some(first)) = (cluster.ldap_base(), urls.first()) else {
        return Ok(());
    };
    let heading = format!("Apps can authenticate users via LDAP, with base DN {base}, at:");
    print_heading(&escape(&heading), out)?;
    out.line(format!("  {}\n", escape(&urls.join(" "))))?;
    let authority = quoted(&cluster.authority().to_string_lossy());
    let ana = quoted(&format!("uid=ana,ou=people,{base}"));
    let base = quoted(&base);
    out.line("  quorid user modify ana --new-password")?;
    let search =
        format!("LDAPTLS_CACERT={authority} ldapsearch -x -H {first} -D {ana} -W -b {base}");
    out.line(format!("  {}\n", escape(&search)))
}

/// Prints what a script needs to use the cluster.
fn print_cluster_json(cluster: &Testbed, leader: usize, out: Printer) -> LabResult {
    let servers = (0..cluster.len()).map(|server| {
        json!({
            "name": cluster.name(server),
            "client_address": cluster.client_address(server),
            "ldap_address": cluster.ldap_address(server),
            "process": cluster.process_id(server),
            "log": cluster.log(server),
        })
    });
    let environment = variables(cluster).into_iter();
    let environment: serde_json::Map<_, _> = environment
        .map(|(name, value)| (name.to_owned(), value.into()))
        .collect();
    out.write_json(&json!({
        "leader": cluster.name(leader),
        "servers": servers.collect::<Vec<_>>(),
        "environment": environment,
        "directory": cluster.directory(),
        "ldap_base": cluster.ldap_base(),
    }))
}

/// Prints the servers, and the commands that a user needs to try the cluster.
fn print_usage(cluster: &Testbed, leader: usize, program: &Path, out: Printer) -> LabResult {
    let count = cluster.len();
    let name = cluster.name(leader);
    let servers = if count == 1 {
        "server is running"
    } else {
        "servers are running"
    };
    let running = format!("{count} {servers} on this host. The leader is {name}.");
    print_heading(&running, out)?;
    for server in 0..count {
        out.line(format!(
            "  {}  {}  process {}  log {}",
            cluster.name(server),
            cluster.client_address(server),
            cluster.process_id(server).unwrap_or(0),
            escape(&cluster.log(server).to_string_lossy())
        ))?;
    }
    out.line("")?;
    print_heading(
        "To use the cluster as an admin, run in another terminal:",
        out,
    )?;
    if let Some(dir) = dir_to_add(program) {
        let dir = quoted(&dir.to_string_lossy());
        out.line(format!("  export PATH={dir}:\"$PATH\""))?;
    }
    for (name, value) in variables(cluster) {
        out.line(format!("  export {name}={}", quoted(&value)))?;
    }
    out.line("")?;
    let process = cluster.process_id(leader).unwrap_or(0);
    let kill = format!("kill -9 {process}");
    out.line(format!(
        "{FIRST_COMMANDS}\n  {kill:<34} kills the leader; this terminal shows the election\n"
    ))
}

fn print_heading(text: &str, out: Printer) -> LabResult {
    out.line(format!("{STRONG}{text}{STRONG:#}\n"))
}

fn print_address(text: &str, address: &str, out: Printer) -> LabResult {
    print_heading(text, out)?;
    out.line(format!("  {}\n", escape(address)))
}

fn print_exit_notice(cluster: &Testbed, keeps_directory: bool, out: Printer) -> LabResult {
    if out.json {
        return Ok(());
    }
    let dir = cluster.directory().to_string_lossy().into_owned();
    let verb = if keeps_directory { "keeps" } else { "removes" };
    out.line(format!(
        "Ctrl-C stops the servers and {verb} {}. Server events:\n",
        escape(&dir)
    ))
}

/// Directory of this program, which the user has to add to `PATH`. None if a shell already finds
/// the program by its name.
fn dir_to_add(program: &Path) -> Option<PathBuf> {
    let dir = program.parent()?.to_owned();
    let name = program.file_name()?;
    let found = env::split_paths(&env::var_os("PATH").unwrap_or_default())
        .map(|dir| dir.join(name))
        .find(|path| path.is_file());
    let is_this_binary =
        found.is_some_and(|path| path.canonicalize().ok() == program.canonicalize().ok());
    (!is_this_binary).then_some(dir)
}

/// Prints the log events of the servers, and how to restart a server whose process has ended.
/// Returns only with an error; otherwise it runs until the caller drops the future.
async fn follow(cluster: &mut Testbed, program: &Path, out: Printer) -> LabResult {
    let mut logs = cluster.follow_logs()?;
    let mut ticker = interval(LOG_POLL);
    ticker.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        ticker.tick().await;
        for event in logs.new_events()? {
            if PRINTED_EVENTS.contains(&event.event.as_str()) {
                print_event(cluster, &event, out)?;
            }
        }
        for (server, status) in cluster.take_ended()? {
            let config = cluster
                .directory()
                .join(format!("{}.toml", cluster.name(server)));
            let restart_command = format!(
                "{} serve --config {}",
                quoted(&program.to_string_lossy()),
                quoted(&config.to_string_lossy())
            );
            let ended = LogEvent::new(server, "ended", format!("ended: {status}"));
            print_event(cluster, &ended, out)?;
            out.note(&format!("to restart it, run: {restart_command}"));
        }
    }
}

fn print_event(cluster: &Testbed, event: &LogEvent, out: Printer) -> LabResult {
    let at = Timestamp::from(event.at).to_string();
    let name = cluster.name(event.server);
    if out.json {
        return out.write_json(&json!({
            "time": at,
            "server": name,
            "event": event.event,
            "term": event.number("term"),
            "message": event.message,
        }));
    }
    out.line(format!("{at}  {name}  {}", escape(&event.message)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_program_that_is_not_in_the_path_has_its_directory_added() {
        let program = Path::new("/nowhere/in/path/quorid");
        assert_eq!(dir_to_add(program), Some(PathBuf::from("/nowhere/in/path")));
        let shell = env::split_paths(&env::var_os("PATH").expect("a path"))
            .map(|dir| dir.join("sh"))
            .find(|path| path.is_file())
            .expect("a shell");
        assert_eq!(dir_to_add(&shell), None);
    }
}
