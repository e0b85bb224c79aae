//! `quorid keepalived`: prints or installs the configuration for a floating IP.

use std::{net::Ipv4Addr, path::PathBuf};

use clap::Args;
use serde_json::json;

use crate::commands::health::wait_ready_for_browsers;
use crate::shared::{
    errors::{CommandFailure, CommandResult, IntoCommandFailure as _},
    installation::{SYSTEM_DIR, keepalived::FloatingIp},
    run::runtime,
    terminal::CliOutputWriter,
};

pub(crate) const EXAMPLES: &str = "\
Examples:
  quorid keepalived 10.0.0.100 --install     as root, on each host
  quorid keepalived 10.0.0.100               only prints the configuration

Point your DNS record to the floating IP. keepalived moves the IP to a host whose server is ready.";

#[derive(Args, Debug)]
pub(crate) struct KeepalivedArgs {
    /// The floating IP: an unused IPv4 address in the hosts' subnet
    address: Ipv4Addr,
    /// Network interface for the floating IP [default: the interface on the same subnet]
    #[arg(long, value_name = "NAME")]
    interface: Option<String>,
    /// Directory with the server's configuration
    #[arg(long, value_name = "DIR", default_value = SYSTEM_DIR)]
    dir: PathBuf,
    /// Write /etc/keepalived/keepalived.conf, and start keepalived
    #[arg(long)]
    install: bool,
}

pub(crate) fn run(args: &KeepalivedArgs, out: CliOutputWriter) -> CommandResult {
    let floating = FloatingIp::new(args.address, args.interface.clone())?;
    let config = std::path::absolute(args.dir.join("quorid.toml"));
    let config = config.or_failure(CommandFailure::usage, args.dir.display())?;
    let text = floating.configuration(&config)?;
    let json = json!({ "configuration": text, "installed": args.install });
    if !args.install {
        return out.result(&json, text.trim_end());
    }
    if !config.exists() {
        let why = format!(
            "there is no server on this host: {} does not exist",
            config.display()
        );
        return Err(CommandFailure::usage(why).hint("--dir DIR"));
    }
    floating.install(&config)?;
    let has_floating_ip = true;
    let checked = runtime()?.block_on(wait_ready_for_browsers(&config, has_floating_ip));
    checked.map_err(|failure| failure.after("keepalived is configured"))?;
    out.result(
        &json,
        format!(
            "started keepalived for {}; once it is running on all hosts, run: quorid doctor",
            args.address
        ),
    )
}
