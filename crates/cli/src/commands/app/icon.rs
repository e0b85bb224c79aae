//! `quorid app icon`: sets or removes the image on an app's tile.

use std::path::{Path, PathBuf};

use clap::Args;
use quorid_admin::apps::stored::find;
use quorid_api::{ChangeSsoRequest, Read, proto::AppIcon};
use quorid_directory::LoginPageAppearance;
use serde_json::json;

use crate::shared::{
    context::Context,
    errors::{CommandFailure, CommandResult, IntoCommandFailure as _},
    files::read_bounded,
    terminal::escape,
};

#[derive(Args, Debug)]
pub(crate) struct IconArgs {
    /// Name (client ID) of the app
    name: String,
    /// A PNG, JPEG, WebP or SVG file of up to 32 KiB
    #[arg(required_unless_present = "remove")]
    file: Option<PathBuf>,
    /// Remove the icon, so that the tile shows a letter
    #[arg(long, conflicts_with = "file")]
    remove: bool,
}

pub(super) async fn run(args: IconArgs, context: &Context) -> CommandResult {
    let image = args.file.as_deref().map(read).transpose()?;
    let app = find(&args.name, Read::Linearizable, &context.client).await?;
    let change = ChangeSsoRequest {
        app_icon: Some(AppIcon {
            app_id: app.id.clone(),
            image: image.unwrap_or_default(),
        }),
        ..ChangeSsoRequest::default()
    };
    let sso = context.client.change_sso(change).await?;
    let has_icon = sso.apps_with_icon.contains(&app.id);
    let json = json!({
        "name": app.login_name,
        "has_icon": has_icon,
        "revision": context.client.session_revision(),
    });
    let done = if has_icon { "set" } else { "removed" };
    let text = format!("{done} the icon of {}", escape(&app.login_name));
    context.out.result(&json, text)
}

fn read(path: &Path) -> CommandResult<Vec<u8>> {
    const BYTES_MAX: usize = LoginPageAppearance::ICON_BYTES_MAX;
    let name = path.display();
    let image = read_bounded(path, BYTES_MAX).or_cannot_read(format!("`{name}`"))?;
    match image.len() {
        0 => Err(CommandFailure::input(format!("`{name}` is empty"))),
        1..=BYTES_MAX => Ok(image),
        _ => Err(CommandFailure::input(format!(
            "`{name}` is larger than {} KiB",
            BYTES_MAX / 1024
        ))
        .hint("use an SVG file, or resize the image to 128 by 128 pixels")),
    }
}
