//! `quorid source add` and `quorid source modify`.

use std::{io, path::PathBuf};

use clap::Args;
use quorid_admin::json::Json;
use quorid_api::proto::{CreateSourceRequest, Source, UpdateSourceRequest};

use super::{failure, read};
use crate::shared::{
    context::Context, errors::CommandResult, flags::Flags, password, terminal::escape_lines,
};

pub(super) const PASSWORD_OPTIONS: &str = "--bind-password-file or --bind-password-stdin";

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

Only the settings you specify are changed. A list is replaced. If you change the URL, CA or
bind DN, you must provide the bind password again. A file source accepts only --every, --pause and --resume.";

#[derive(Args, Debug)]
pub(crate) struct AddArgs {
    /// Name of the source, such as corp
    name: String,
    /// URLs of the directory's replicas, tried in order: ldaps://HOST, or ldap://HOST with StartTLS
    #[arg(required = true, value_name = "URL")]
    urls: Vec<String>,
    /// Do not start scheduled syncs until you run `quorid source modify NAME --resume`
    #[arg(long)]
    paused: bool,
    #[command(flatten)]
    flags: Flags<CreateSourceRequest>,
    #[command(flatten)]
    password: BindPassword,
}

#[derive(Args, Debug)]
pub(crate) struct ModifyArgs {
    /// Name of the source
    name: String,
    /// LDAP server; repeat for replicas. Replaces all stored URLs
    #[arg(long = "url", value_name = "URL")]
    urls: Vec<String>,
    /// Stop scheduled syncs and overdue alerts; passwords are still checked
    #[arg(long, conflicts_with = "resume")]
    pause: bool,
    /// Resume scheduled syncs and overdue alerts
    #[arg(long)]
    resume: bool,
    #[command(flatten)]
    flags: Flags<UpdateSourceRequest>,
    #[command(flatten)]
    password: BindPassword,
}

#[derive(Args, Debug)]
struct BindPassword {
    /// File with the password of the service account [default: ask for it]
    #[arg(long, value_name = "FILE")]
    bind_password_file: Option<PathBuf>,
    /// Read the password of the service account from standard input
    #[arg(long, conflicts_with = "bind_password_file")]
    bind_password_stdin: bool,
}

pub(super) async fn add(args: AddArgs, context: &Context) -> CommandResult {
    let name = &args.name;
    let (mut request, _) = args.flags.read()?;
    let source = request.source.get_or_insert_default();
    let settings = source.settings.get_or_insert_default();
    settings.name.clone_from(name);
    settings.paused = args.paused;
    let ldap = settings.ldap.get_or_insert_default();
    ldap.urls = args.urls;
    request.bind_password = args.password.read(&ldap.bind_dn, "")?;
    let added = context.client.call(request).await;
    report(
        "added",
        &added.map_err(|error| failure(error, name))?,
        context,
    )?;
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
    let name = &args.name;
    let (mut request, mut given) = args.flags.read()?;
    if !args.urls.is_empty() {
        given.paths.push("urls".to_owned());
    }
    if args.pause || args.resume {
        given.paths.push("paused".to_owned());
    }
    let stored = read(name, context).await?;
    let stored_ldap = stored.settings.unwrap_or_default().ldap.unwrap_or_default();
    let source = request.source.get_or_insert_default();
    let settings = source.settings.get_or_insert_default();
    settings.name.clone_from(name);
    settings.paused = args.pause;
    let ldap = settings.ldap.get_or_insert_default();
    ldap.urls = args.urls;
    request.bind_password = args.password.read(&ldap.bind_dn, &stored_ldap.bind_dn)?;
    request.update_mask = Some(given);
    request.etag = stored.etag;
    let updated = context.client.call(request).await;
    report(
        "updated",
        &updated.map_err(|error| failure(error, name))?,
        context,
    )
}

fn report(done: &str, source: &Source, context: &Context) -> CommandResult {
    let name = source.settings.clone().unwrap_or_default().name;
    let summary = format!("{done} source {name}");
    let text = escape_lines(source.test_results.iter().chain([&summary]));
    context.show(&Json(source), text)
}

impl BindPassword {
    /// Reads the password; empty if there is none. Prompts for it only if the bind DN is new.
    fn read(&self, bind_dn: &str, stored_bind_dn: &str) -> CommandResult<String> {
        let password = if let Some(file) = &self.bind_password_file {
            password::from_file(file)?
        } else if self.bind_password_stdin {
            password::from_line(&mut io::stdin().lock())?
        } else if !bind_dn.is_empty() && bind_dn != stored_bind_dn {
            password::ask("Bind password: ", PASSWORD_OPTIONS)?
        } else {
            return Ok(String::new());
        };
        Ok(password.reveal().to_owned())
    }
}
