//! Generates Rust types and services from the protobuf files in `proto/`. Needs no `protoc`.

use std::{env, error::Error, fs, path::PathBuf};

use prost::Message as _;

fn main() -> Result<(), Box<dyn Error>> {
    println!("cargo:rerun-if-changed=proto");
    let files = protox::compile(
        [
            "quorid/v1/account_invitations.proto",
            "quorid/v1/accounts.proto",
            "quorid/v1/changes.proto",
            "quorid/v1/cluster.proto",
            "quorid/v1/deleted.proto",
            "quorid/v1/deliveries.proto",
            "quorid/v1/factors.proto",
            "quorid/v1/groups.proto",
            "quorid/v1/imports.proto",
            "quorid/v1/invitations.proto",
            "quorid/v1/logins.proto",
            "quorid/v1/mail.proto",
            "quorid/v1/providers.proto",
            "quorid/v1/requests.proto",
            "quorid/v1/schema.proto",
            "quorid/v1/sso.proto",
            "quorid/v1/tokens.proto",
        ],
        ["proto"],
    )?;
    let out = PathBuf::from(env::var("OUT_DIR")?);
    fs::write(out.join("descriptors.bin"), files.encode_to_vec())?;
    tonic_prost_build::configure()
        .bytes(".quorid.v1.BackupRows")
        // The protobuf messages in this list contain secrets, so they get no `Debug`
        // implementation, which would print them.
        .skip_debug([
            ".quorid.v1.BackupSecret",
            ".quorid.v1.ControlReceiverRequest",
            ".quorid.v1.ControlReceiverRequest.control",
            ".quorid.v1.ImportClientSecretRequest",
            ".quorid.v1.ImportCredentialsRequest",
            ".quorid.v1.ImportCredentialsRequest.person",
            ".quorid.v1.ImportedCredentials",
            ".quorid.v1.Invitation",
            ".quorid.v1.SaveProviderRequest",
            ".quorid.v1.CreateTokenRequest",
            ".quorid.v1.CreateTokenResponse",
            ".quorid.v1.CreatePasswordLinkRequest",
            ".quorid.v1.CreatePasswordLinkResponse",
        ])
        .compile_fds(files)?;
    Ok(())
}
