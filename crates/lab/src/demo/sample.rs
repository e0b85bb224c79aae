//! The fictional company with which a new `quorid demo` starts.
//!
//! Its names differ from those in the commands that the demo and its manual page suggest.

use std::{fs, path::Path};

use quorid_api::{
    AccountName, AttributeEdit, Client, Credentials, GroupName, Password, PasswordChange,
    UpdateAccount, proto::RequestMembershipRequest,
};

use super::commands::CliRunner;
use crate::{
    error::{IoErrorContextExt as _, LabError, LabResult},
    testbed::Testbed,
};

/// The subcommand that loads each file, with the file's name and content.
const FILES: [(&str, &str, &str); 2] = [
    (
        "import",
        "sample-users.csv",
        include_str!("sample/users.csv"),
    ),
    (
        "apply",
        "sample.toml",
        include_str!("sample/directory.toml"),
    ),
];
/// The sample user who requests access to a group.
const REQUESTER: &str = "nora.jensen";
/// The sample user who is offboarded.
const LEAVER: &str = "victor.novak";

/// Adds users, groups, apps, an access request and an offboarding. Single sign-on must be set up.
pub(super) async fn load(cluster: &Testbed, program: &Path) -> LabResult {
    let cli = CliRunner::new(program, cluster);
    for (command, name, content) in FILES {
        let file = cluster.directory().join(name);
        fs::write(&file, content).or_fail(format_args!("cannot write {}", file.display()))?;
        let output = cli.run(&[command, &file.to_string_lossy()]).await?;
        if output.exit != Some(0) {
            return Err(LabError::fault(format!("{}: {}", output.line, output.text)));
        }
    }
    let admin = cluster.admin()?;
    let offboarding = UpdateAccount {
        edits: vec![AttributeEdit::replace("disabled", ["true".to_owned()])],
        ..UpdateAccount::of(AccountName::meant_by(LEAVER))
    };
    admin.update_account(offboarding).await?;
    request_access(cluster, &admin).await
}

/// Only users themselves can request access, so temporarily give the requester a random password.
async fn request_access(cluster: &Testbed, admin: &Client) -> LabResult {
    let change = |password| {
        admin.update_account(UpdateAccount {
            password,
            ..UpdateAccount::of(AccountName::meant_by(REQUESTER))
        })
    };
    let password = Password::from(format!("{:032x}", rand::random::<u128>()));
    change(PasswordChange::Set(password.clone())).await?;
    let mut config = cluster.client_config()?;
    config.credentials = Some(Credentials {
        login_name: REQUESTER.to_owned(),
        password,
    });
    let request = RequestMembershipRequest {
        name: GroupName::meant_by("Analytics").to_string(),
        reason: "I need the sales dashboards for the quarterly review".to_owned(),
        ..RequestMembershipRequest::default()
    };
    Client::new(config)?.call(request).await?;
    change(PasswordChange::Remove).await?;
    Ok(())
}
