//! `quorid source add` and `quorid source modify`.

use std::{io, path::PathBuf};

use clap::Args;
use quorid_admin::sources::{spec as source_spec, spec::SourceSpec};
use quorid_api::{Error, Password, proto::Source};
use serde_json::json;

use super::{read, show};
use crate::shared::{
    context::Context,
    errors::{CommandFailure, CommandResult},
    expectation,
    files::LocalFiles,
    password,
    terminal::escape_lines,
};

const PASSWORD_OPTIONS: &str = "--bind-password-file or --bind-password-stdin";

pub(super) const ADD_EXAMPLES: &str = "\
Examples:
  quorid source add corp ldaps://dc1.example.org ldaps://dc2.example.org --ldap-ca ca.pem \\
    --bind cn=quorid,cn=users,dc=example,dc=org --bind-password-file password.txt --paused
  quorid source add corp ldap://ldap.example.org --map departmentNumber=department --every 1h

The source is stored only if the leader can read users at each URL. The first sync starts immediately; use --paused if
you want to preview it. To store a bind password, you must first set up single sign-on.";

pub(super) const MODIFY_EXAMPLES: &str = "\
Examples:
  quorid source modify corp --resume
  quorid source modify corp --bind-password-file new.txt
  quorid source modify corp --url ldaps://dc3.example.org --bind-password-file password.txt
  quorid source modify hr --every 7d         expects the HR file once a week

Only the settings you specify are changed. If you change the URL, CA or bind DN, you must provide the bind password
again. A file source accepts only --every, --pause and --resume.";

#[derive(Args, Debug)]
pub(crate) struct AddArgs {
    /// Name of the source, such as corp
    name: String,
    /// URLs of the directory's replicas, tried in order: ldaps://HOST, or ldap://HOST with StartTLS
    #[arg(required = true, value_name = "URL")]
    urls: Vec<String>,
    #[command(flatten)]
    settings: SourceOptions,
    /// Do not start scheduled syncs until you run `quorid source modify NAME --resume`
    #[arg(long)]
    paused: bool,
}

#[derive(Args, Debug)]
pub(crate) struct ModifyArgs {
    /// Name of the source
    name: String,
    /// LDAP server; repeat for replicas. Replaces all stored URLs
    #[arg(long = "url", value_name = "URL")]
    urls: Vec<String>,
    #[command(flatten)]
    settings: SourceOptions,
    /// Stop scheduled syncs and overdue alerts; passwords are still checked
    #[arg(long, conflicts_with = "resume")]
    pause: bool,
    /// Resume scheduled syncs and overdue alerts
    #[arg(long)]
    resume: bool,
}

#[derive(Args, Debug)]
struct SourceOptions {
    /// DN of the service account used to read the directory; '' for an anonymous bind
    #[arg(long, value_name = "DN")]
    bind: Option<String>,
    /// File with the password of the service account [default: ask for it]
    #[arg(long, value_name = "FILE")]
    bind_password_file: Option<PathBuf>,
    /// Read the password of the service account from standard input
    #[arg(long, conflicts_with = "bind_password_file")]
    bind_password_stdin: bool,
    /// PEM file with the CA of the LDAP servers; '' to use the system CAs on the Quorid servers
    #[arg(long, value_name = "FILE")]
    ldap_ca: Option<String>,
    /// Use ldap:// without StartTLS; allowed only for loopback addresses
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true)]
    #[arg(default_missing_value = "true")]
    without_tls: Option<bool>,
    /// Search base; '' for the base DN that the LDAP server reports
    #[arg(long, value_name = "DN")]
    base: Option<String>,
    /// LDAP filter for users; '' for the default
    #[arg(long, value_name = "FILTER")]
    user_filter: Option<String>,
    /// LDAP filter for groups; '' for the default
    #[arg(long, value_name = "FILTER")]
    group_filter: Option<String>,
    /// Read an additional LDAP attribute; repeatable. Replaces all stored mappings; '' for none
    #[arg(long = "map", value_name = "ATTR=FIELD")]
    mappings: Option<Vec<String>>,
    /// Do not read this LDAP attribute; repeatable. Replaces the stored list; '' for none
    #[arg(long = "ignore", value_name = "ATTR")]
    ignored: Option<Vec<String>>,
    /// Interval between syncs, such as 1h [default: 15m for LDAP, 1d for a file]
    #[arg(long, value_name = "DURATION")]
    every: Option<String>,
    /// Store a password hash at each login, for use after the source is removed
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true)]
    #[arg(default_missing_value = "true")]
    store_passwords: Option<bool>,
    /// Store the settings without contacting the LDAP servers
    #[arg(long)]
    skip_test: bool,
}

pub(super) async fn add(args: AddArgs, context: &Context) -> CommandResult {
    let name = &args.name;
    if source_spec::find(&context.client.sources().await?, name).is_some() {
        return Err(expectation::exists("source", name));
    }
    let spec = SourceSpec {
        urls: args.urls,
        paused: Some(args.paused),
        ..args.settings.spec(name, "")?
    };
    save(&spec, None, args.settings.skip_test, context).await?;
    context.out.note(&if args.paused {
        format!(
            "preview the first sync with `quorid source sync {name} --dry-run`, \
             then start it with `quorid source modify {name} --resume`"
        )
    } else {
        format!("the first sync starts now; `quorid source show {name}` shows its result")
    });
    Ok(())
}

pub(super) async fn modify(args: ModifyArgs, context: &Context) -> CommandResult {
    let stored = read(&args.name, context).await?;
    let ldap = stored.settings.clone().unwrap_or_default().ldap;
    let bind_dn = ldap.unwrap_or_default().bind_dn;
    let spec = SourceSpec {
        urls: args.urls,
        paused: (args.pause || args.resume).then_some(args.pause),
        keeps_omitted: true,
        ..args.settings.spec(&args.name, &bind_dn)?
    };
    save(&spec, Some(&stored), args.settings.skip_test, context).await
}

async fn save(
    spec: &SourceSpec,
    stored: Option<&Source>,
    skip_test: bool,
    context: &Context,
) -> CommandResult {
    let mut request = spec.request(stored, &LocalFiles)?;
    request.skip_test |= skip_test;
    request.create = stored.is_none();
    let saved = context.client.set_source(request).await;
    let saved = saved.map_err(with_hint)?;
    let source = source_spec::find(&saved.sources, &spec.name);
    let source = source.cloned().unwrap_or_default();
    let mut json = show::to_json(&source);
    json["test_results"] = json!(saved.test_results);
    let verb = if stored.is_some() { "updated" } else { "added" };
    let done = format!("{verb} source {}", spec.name);
    let text = escape_lines(saved.test_results.iter().chain([&done]));
    context.out.result(&json, text)
}

fn with_hint(error: Error) -> CommandFailure {
    let is_password_missing = matches!(&error, Error::Rejected(why)
        if why.metadata.get("setting").is_some_and(|setting| setting == "bind_password"));
    CommandFailure::from(error).hints(is_password_missing.then_some(PASSWORD_OPTIONS))
}

impl SourceOptions {
    fn spec(&self, name: &str, stored_bind_dn: &str) -> CommandResult<SourceSpec> {
        let non_empty = |texts: &Vec<String>| {
            let texts = texts.iter().filter(|text| !text.is_empty());
            texts.cloned().collect()
        };
        // `--ldap-ca ''` clears the stored CA, which the spec expresses as an empty `ca`. Any other
        // value is a path.
        let ca_file = self.ldap_ca.as_ref().filter(|path| !path.is_empty());
        Ok(SourceSpec {
            name: name.to_owned(),
            ca_file: ca_file.map(PathBuf::from),
            ca: self.ldap_ca.clone().filter(String::is_empty),
            without_tls: self.without_tls,
            bind_dn: self.bind.clone(),
            secret: self.bind_password(stored_bind_dn)?,
            base: self.base.clone(),
            user_filter: self.user_filter.clone(),
            group_filter: self.group_filter.clone(),
            mappings: self.mappings.as_ref().map(non_empty),
            ignored: self.ignored.as_ref().map(non_empty),
            store_passwords: self.store_passwords,
            every: self.every.clone(),
            ..SourceSpec::default()
        })
    }

    /// Reads the bind password. Prompts for it only if the bind DN is new.
    fn bind_password(&self, stored_bind_dn: &str) -> CommandResult<Option<Password>> {
        if let Some(file) = &self.bind_password_file {
            return password::from_file(file).map(Some);
        }
        if self.bind_password_stdin {
            return password::from_line(&mut io::stdin().lock()).map(Some);
        }
        let bind_dn = self.bind.as_deref().unwrap_or_default();
        if bind_dn.is_empty() || bind_dn == stored_bind_dn {
            return Ok(None);
        }
        password::ask("Bind password: ", PASSWORD_OPTIONS).map(Some)
    }
}
