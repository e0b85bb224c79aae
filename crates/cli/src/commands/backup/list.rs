//! `quorid backup list`: lists the scheduled backups, as reported by the servers or found in a
//! directory or bucket.

use std::process::ExitCode;

use clap::Args;
use indicatif::HumanBytes;
use quorid_lab::table::TextTable;
use quorid_server::backup::names::Point;
use serde_json::{Value, json};

use super::archive;
use crate::shared::{
    bucket::BucketOptions,
    context::Context,
    errors::{CommandFailure, CommandResult},
    options::ConnectionOptions,
    record::time_of_ms,
    run::{ClientArgs, client, local},
    terminal::{CliOutputWriter, escape},
};

pub(super) const EXAMPLES: &str = "\
Examples:
  quorid backup list                         asks the servers
  quorid backup list /var/backups/quorid
  quorid backup list https://s3.example.org/backups/quorid --access-key ID --secret-file secret.txt

If you specify a location, the command needs neither a server nor the backup key. It also shows the periods that can
be restored, based on the file names. Only a restore drill proves that the files are intact.";

#[derive(Args, Debug)]
pub(crate) struct ListArgs {
    /// A directory or a bucket URL [default: the locations that the servers use]
    #[arg(value_name = "PLACE")]
    place: Option<String>,
    #[command(flatten)]
    bucket: BucketOptions,
}

pub(super) fn run(outer: ConnectionOptions, command: ClientArgs<ListArgs>) -> ExitCode {
    match &command.args.place {
        Some(place) => local(&command.options.over(outer), None, |out| {
            list_location(place, &command.args.bucket, out)
        }),
        None => client(outer, command, list_from_servers),
    }
}

async fn list_from_servers(args: ListArgs, context: &Context) -> CommandResult {
    if args.bucket.are_given() {
        return Err(
            CommandFailure::usage("the bucket options require a bucket URL")
                .hint("quorid backup list URL ..."),
        );
    }
    let site = context.client.site().await?;
    let mut table = TextTable::new(&["server", "place", "backup", "time", "revision", "size"]);
    let mut rows = Vec::new();
    for place in site.report.unwrap_or_default().places {
        for backup in &place.backups {
            let time = time_of_ms(backup.time_ms);
            table.row([
                &*escape(&place.server),
                &escape(&place.location),
                &escape(&backup.name),
                &time,
                &backup.revision.to_string(),
                &HumanBytes(backup.bytes).to_string(),
            ]);
            rows.push(json!({
                "server": place.server,
                "place": place.location,
                "name": backup.name,
                "time": time,
                "revision": backup.revision,
                "bytes": backup.bytes,
            }));
        }
    }
    let text = if rows.is_empty() {
        "no scheduled backups; `quorid backup show` says why".to_owned()
    } else {
        table.to_string()
    };
    context.out.result(&json!({ "backups": rows }), text)
}

fn list_location(place: &str, options: &BucketOptions, out: CliOutputWriter) -> CommandResult {
    let (_, lineages) = archive::open(place, options)?;
    if lineages.is_empty() {
        return Err(archive::without_backups(place));
    }
    let mut backup_table = TextTable::new(&["cluster", "backup", "time", "revision", "size"]);
    let mut window_table = TextTable::new(&["cluster", "recoverable from", "until"]);
    let mut backups = Vec::new();
    let mut windows = Vec::new();
    for lineage in &lineages {
        let cluster = &lineage.label();
        for backup in &lineage.backups {
            let time = time_of_ms(backup.time.0);
            backup_table.row([
                cluster.as_str(),
                &escape(&backup.name),
                &time,
                &backup.revision.to_string(),
                &HumanBytes(backup.bytes).to_string(),
            ]);
            backups.push(json!({
                "cluster": cluster,
                "place": place,
                "name": backup.name,
                "time": time,
                "revision": backup.revision,
                "bytes": backup.bytes,
            }));
        }
        for (start, end) in lineage.windows() {
            window_table.row([cluster, &start.to_string(), &end.to_string()]);
            windows
                .push(json!({ "cluster": cluster, "from": to_json(start), "until": to_json(end) }));
        }
        if let Some((_, last)) = lineage.windows().pop()
            && last.revision < lineage.end().revision
        {
            out.warn(&format!(
                "the log of cluster {cluster} has a gap after {last}, and then continues to {}",
                lineage.end()
            ));
        }
    }
    let json = json!({ "backups": backups, "recoverable": windows });
    out.result(&json, format!("{backup_table}\n\n{window_table}"))
}

fn to_json(point: Point) -> Value {
    json!({ "revision": point.revision, "time": time_of_ms(point.time.0) })
}
