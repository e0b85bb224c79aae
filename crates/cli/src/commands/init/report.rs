//! The output of `quorid init`.

use std::{
    net::Ipv4Addr,
    path::{Path, PathBuf},
};

use quorid_api::proto::CreatePasswordLinkResponse;
use quorid_net::{
    certs::{CertPaths, write_file},
    named_server::NamedServer,
};
use quorid_oidc::OidcIssuerUrl;
use serde_json::json;

use super::{
    ADMIN,
    proxy::ProxyLines,
    recovery::{BackupKeys, BackupSource},
};
use crate::{
    commands::{admin::BACKUP_KEY_FILE, backup::scheduled::KEY_ADVICE},
    shared::{
        errors::CommandResult,
        installation::{LaunchMethod, LocalServerInstallation},
        record::time,
        terminal::{CliOutputWriter, escape, escape_path},
    },
};

const DRILL_NEXT: &str = "check the data with `quorid user list`; to log in, point the domain to \
    this host in your hosts file, and do not change DNS";

pub(super) struct Report<'a> {
    pub(super) cluster_id: String,
    pub(super) server: NamedServer,
    pub(super) installed: &'a LocalServerInstallation,
    pub(super) admin_dir: &'a Path,
    pub(super) url: Option<&'a OidcIssuerUrl>,
    pub(super) proxy: Option<ProxyLines>,
    pub(super) floating_ip: Option<Ipv4Addr>,
    /// The backup that the cluster was restored from, if any.
    pub(super) backup: Option<&'a BackupSource<'a>>,
    pub(super) keys: BackupKeys,
    /// The file with a new backup key, which is then not printed.
    pub(super) key_file: Option<PathBuf>,
    pub(super) has_ca_file: bool,
    /// How the server was started. `None` while it is not running.
    pub(super) started: Option<LaunchMethod>,
    /// The link for the first admin's account.
    pub(super) link: Option<CreatePasswordLinkResponse>,
}

impl Report<'_> {
    pub(super) fn print(&self, out: CliOutputWriter) -> CommandResult {
        let ca_key = self
            .has_ca_file
            .then(|| CertPaths::authority(self.admin_dir).key);
        let is_drill = self.backup.is_some_and(|backup| backup.is_drill);
        let backup_dir =
            (!self.keys.recipients.is_empty() && !is_drill).then(|| self.installed.backup_dir());
        let backup_key = self.keys.generated.as_ref().map(|key| key.as_str());
        if out.is_json() {
            return out.json(&json!({
                "cluster_id": self.cluster_id,
                "server": self.server.name,
                "client_address": self.server.client_address,
                "config": self.installed.config(),
                "authority_key": ca_key,
                "process": self.started.as_ref().and_then(LaunchMethod::process),
                "admin_link": self.link.as_ref().map(|link| &link.url),
                "url": self.url.map(ToString::to_string),
                "proxy": self.proxy,
                "backup_directory": backup_dir,
                "backup_key": backup_key,
            }));
        }
        if let Some(proxy) = &self.proxy {
            out.line(proxy.to_text())?;
        }
        let mut lines = vec![format!(
            "server     {}: {}",
            escape(&self.server.name),
            self.state()
        )];
        lines.extend(
            self.backup
                .map(|backup| format!("restored   {}", backup.to_text())),
        );
        lines.push(format!(
            "admin      credentials for `{ADMIN}` saved to {}",
            escape_path(&self.admin_dir.join("client.toml"))
        ));
        lines.push(format!("browser    {}", self.browser()));
        lines.push(match ca_key {
            Some(path) => format!("CA key     {}: anyone with this file can issue server and admin certificates", escape_path(&path)),
            None => "CA key     stored in the cluster; decrypt it with the backup key to add a server or recover \
                admin access".to_owned(),
        });
        lines.extend(backup_dir.map(|dir| {
            format!(
                "backups    {}: encrypted; run `quorid backup show` to see what is left to set up",
                escape_path(&dir)
            )
        }));
        lines.extend(backup_key.map(|key| format!("backup key {key}\n           {KEY_ADVICE}")));
        lines.extend(self.key_file.as_ref().map(|path| {
            format!(
                "backup key {}: move it off this host with `quorid admin take-backup-key`",
                escape_path(path)
            )
        }));
        lines.push(format!("next       {}", self.next_step()));
        out.line(lines.join("\n"))
    }

    /// Moves a new backup key to a file, because the output of `--unattended` goes to a log.
    pub(super) fn write_key_file(&mut self) -> CommandResult {
        if let Some(key) = self.keys.generated.take() {
            let path = self.admin_dir.join(BACKUP_KEY_FILE);
            write_file(&path, &key, 0o600, true)?;
            self.key_file = Some(path);
        }
        Ok(())
    }

    /// Prints a new backup key after a failure, because the configuration already written uses it.
    pub(super) fn warn_with_new_key(&self, out: CliOutputWriter) {
        if let Some(key) = &self.keys.generated {
            out.warn(&format!(
                "the key for this server's backups is {}; {KEY_ADVICE}",
                key.as_str()
            ));
        }
    }

    fn state(&self) -> String {
        match &self.started {
            None => format!(
                "start it with: quorid serve --config {}",
                escape_path(&self.installed.config())
            ),
            Some(started) => format!(
                "serves clients at {}{}",
                self.server.client_address,
                started.as_process()
            ),
        }
    }

    fn browser(&self) -> String {
        match (&self.link, self.url) {
            (Some(link), _) => format!(
                "{}\n           creates your admin account (single-use link, valid until {})",
                escape(&link.url),
                time(link.expire_time)
            ),
            (None, Some(url)) if self.backup.is_some() => {
                format!("{}: users log in as before", url.url("/console"))
            }
            (None, _) => "quorid password-link --new-admin, once the server is running".to_owned(),
        }
    }

    fn next_step(&self) -> String {
        let target = self
            .floating_ip
            .map_or_else(|| "this host".to_owned(), |address| address.to_string());
        let dns = format!("point DNS to {target}");
        let proxy = "add the lines above to your proxy's configuration";
        match (self.url, self.backup, &self.proxy) {
            (_, Some(backup), _) if backup.is_drill => DRILL_NEXT.to_owned(),
            (None, ..) => "quorid cluster invite s2".to_owned(),
            (_, Some(_), Some(_)) => format!("{dns}, and {proxy}"),
            (_, Some(_), None) => dns,
            _ if self.started.is_none() => "quorid sso init, once the server is running".to_owned(),
            (_, None, Some(_)) => format!("{proxy}, and open the link"),
            (_, None, None) => "open the link".to_owned(),
        }
    }
}
